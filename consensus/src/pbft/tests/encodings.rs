//! Golden tests: hashes of encoded messages and records. If one fails, the wire format or the disk
//! format has changed.

use std::vec;
use std::vec::Vec;

use synod_ledger::{Certificate, Height, Signature};
use synod_machine::Bytes;

use crate::pbft::testing::test_replica::test_proposal;
use crate::pbft::testing::{GENESIS, TestProposal};
use crate::pbft::{
    Checkpoint, Commit, Decision, Message, NewView, Order, PrePrepare, Prepare,
    PreparedCertificate, Proposal, Record, RecoveryPoint, RecoveryReply, ReplicaStatus, Signed,
    Statement, ValidatorId, View, ViewChange,
};
use crate::tests::encodings::encodings;

fn signed<T: Statement>(body: T) -> Signed<T> {
    Signed::from_parts(body, ValidatorId(2), Signature(Bytes([9; 64])))
}

fn order() -> Order {
    let proposal = test_proposal('A', 300, GENESIS);
    Order { view: View(3), height: proposal.height, id: proposal.id(), parent: proposal.parent }
}

fn decision() -> Decision {
    let votes = vec![(0, Signature(Bytes([1; 64]))), (3, Signature(Bytes([2; 64])))];
    Decision { height: Height(299), id: GENESIS, certificate: Certificate::new(2, votes) }
}

fn prepared() -> PreparedCertificate {
    let votes = vec![(ValidatorId(1), Signature(Bytes([5; 64])))];
    PreparedCertificate { order: signed(PrePrepare(order())), votes: votes.into() }
}

fn change() -> Signed<ViewChange> {
    signed(ViewChange { view: View(4), base: decision(), prepared: vec![prepared()] })
}

fn new_view() -> Signed<NewView> {
    signed(NewView {
        view: View(4),
        changes: vec![change()],
        orders: vec![signed(PrePrepare(order()))],
    })
}

fn messages() -> Vec<Message<TestProposal>> {
    let a = || test_proposal('A', 300, GENESIS);
    let Order { view, height, id, .. } = order();
    let status = ReplicaStatus {
        view,
        is_active: true,
        decided: Height(2),
        stable: Height(1),
        orders: vec![true, false],
        is_reply: false,
    };
    vec![
        Message::Checkpoint(signed(Checkpoint { height, id })),
        Message::Commit(signed(Commit { view, height, id })),
        Message::Decided { base: decision(), proposal: Some(a()) },
        Message::Decided { base: decision(), proposal: None },
        Message::Fetch { height, id },
        Message::Mark(signed(RecoveryReply { salt: 7, base: decision() })),
        Message::NewView(new_view()),
        Message::PrePrepare { order: signed(PrePrepare(order())), proposal: a() },
        Message::Prepare(signed(Prepare(order()))),
        Message::Proposal(a()),
        Message::Recall { salt: 7 },
        Message::Status(status),
        Message::ViewChange(change()),
        Message::RecoveryPoint(signed(RecoveryPoint { height: Height(300) })),
    ]
}

fn records() -> Vec<Record<TestProposal>> {
    vec![
        Record::Active(new_view()),
        Record::Changing(change()),
        Record::Decided(decision()),
        Record::Executed(decision()),
        Record::Prepared(prepared()),
        Record::Proposal(test_proposal('A', 300, GENESIS)),
        Record::Rejoining(Some(Height(7))),
        Record::Stable(Height(7), GENESIS),
        Record::Voted(signed(PrePrepare(order()))),
        Record::RecoveryPoint(signed(RecoveryPoint { height: Height(300) })),
    ]
}

#[test]
fn the_wire_format_of_messages_is_stable() {
    let expected = [
        "checkpoint 67a97a61",
        "commit 33eb499f",
        "decided cfe4cd53",
        "decided 56d6da2f",
        "fetch ffe76102",
        "mark 3fb6f1e1",
        "new_view c5510714",
        "pre_prepare 61c073a1",
        "prepare 3f896a57",
        "proposal b94caf30",
        "recall 7c7d4309",
        "status f48662a4",
        "view_change 8fe23255",
        "recovery_point baa58392",
    ];
    assert_eq!(encodings(&messages()), expected);
}

#[test]
fn the_disk_format_of_records_is_stable() {
    let expected = [
        "active 13ae83c4",
        "changing 4dfcdb7a",
        "decided 04fe2875",
        "executed f14677d9",
        "prepared 5c8b79ab",
        "proposal 28ab762f",
        "rejoining 01287699",
        "stable 9f8799b1",
        "voted e77e69c2",
        "recovery_point fd3b603d",
    ];
    assert_eq!(encodings(&records()), expected);
}
