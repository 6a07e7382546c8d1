//! Samples of the messages and records of PBFT validators.

use synod_consensus::pbft::{
    Checkpoint, Commit, Decision, Message, NewView, Order, PrePrepare, Prepare,
    PreparedCertificate, Record, RecoveryPoint, RecoveryReply, ReplicaStatus, Signed, Statement,
    ValidatorId, View, ViewChange,
};
use synod_ledger::{Block, Certificate, Height, Signature};
use synod_machine::Bytes;

use crate::samples::{block, state};

const SIGNATURE: Signature = Signature(Bytes([12; 64]));

/// Returns a message of validator 1 with an invalid signature, which decoders do not verify.
pub fn signed<T: Statement>(body: T) -> Signed<T> {
    Signed::from_parts(body, ValidatorId(1), SIGNATURE)
}

fn order() -> Order {
    Order { view: View(2), height: Height(1), id: block().id(), parent: state().tip() }
}

fn decision() -> Decision {
    let certificate = Certificate::new(2, vec![(0, SIGNATURE), (1, SIGNATURE), (3, SIGNATURE)]);
    Decision { height: Height(1), id: block().id(), certificate }
}

fn prepared() -> PreparedCertificate {
    let votes = [(ValidatorId(0), SIGNATURE), (ValidatorId(3), SIGNATURE)].into();
    PreparedCertificate { order: signed(PrePrepare(order())), votes }
}

fn view_change() -> Signed<ViewChange> {
    signed(ViewChange { view: View(3), base: decision(), prepared: vec![prepared()] })
}

fn new_view() -> Signed<NewView> {
    let orders = vec![signed(PrePrepare(order()))];
    signed(NewView { view: View(3), changes: vec![view_change(), view_change()], orders })
}

fn recovery_point() -> Signed<RecoveryPoint> {
    signed(RecoveryPoint { height: Height(300) })
}

/// Returns a sample of each message between validators.
pub fn messages() -> Vec<Message<Block>> {
    let Order { view, height, id, .. } = order();
    let status = ReplicaStatus {
        view,
        is_active: true,
        decided: height,
        stable: Height(0),
        orders: vec![true, false, true],
        is_reply: false,
    };
    vec![
        Message::Checkpoint(signed(Checkpoint { height, id })),
        Message::Commit(signed(Commit { view, height, id })),
        Message::Decided { base: decision(), proposal: Some(block()) },
        Message::Decided { base: decision(), proposal: None },
        Message::Fetch { height, id },
        Message::Mark(signed(RecoveryReply { salt: 1 << 40, base: decision() })),
        Message::NewView(new_view()),
        Message::PrePrepare { order: signed(PrePrepare(order())), proposal: block() },
        Message::Prepare(signed(Prepare(order()))),
        Message::Proposal(block()),
        Message::Recall { salt: 1 << 40 },
        Message::Status(status),
        Message::ViewChange(view_change()),
        Message::RecoveryPoint(recovery_point()),
    ]
}

/// Returns a sample of each record of a validator.
pub fn records() -> Vec<Record<Block>> {
    vec![
        Record::Active(new_view()),
        Record::Changing(view_change()),
        Record::Decided(decision()),
        Record::Executed(decision()),
        Record::Prepared(prepared()),
        Record::Proposal(block()),
        Record::Rejoining(Some(Height(300))),
        Record::Stable(Height(1), block().id()),
        Record::Voted(signed(PrePrepare(order()))),
        Record::RecoveryPoint(recovery_point()),
    ]
}
