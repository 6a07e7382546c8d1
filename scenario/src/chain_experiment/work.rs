//! What a peer computes in a step: the signatures that it checks and makes, and the payments that
//! it executes.
//!
//! Simulated replicas share their verdicts, so they report the signatures that a real node would
//! check. Here these get their prices, which are the same for all engines. A payment's signatures
//! are checked once: when it enters the mempool, or else in its block or proposal.

use synod_consensus::engine::EngineEvent;
use synod_consensus::{Command as ReplicaCommand, Event as ReplicaEvent, Replica};
use synod_machine::{Effect, Input};
use synod_peer::{Command, Event, Peer, Record};
use synod_sim::Work;

/// A signature that is checked alone takes as long as this many in a large batch.
const SINGLE_SIGNATURE: u64 = 3;

/// The work that an input causes.
pub(super) fn of_input(input: &Input<Peer>) -> Work {
    let mut work = Work::default();
    if let Input::Command(Command::Replica(ReplicaCommand::Submit { .. })) = input {
        work.requests = 1;
    }
    work
}

/// The work that was done for an effect.
pub(super) fn of_effect(replica: Option<&Replica>, effect: &Effect<Peer>) -> Work {
    let mut work = Work::default();
    match effect {
        Effect::Emit(Event::Replica(ReplicaEvent::Pooled(id))) => {
            let payment = replica.and_then(|replica| replica.mempool().get(id));
            work.verified = payment.map_or(1, |tx| tx.inputs.len() as u64);
            work.executed = 1;
        }
        Effect::Emit(Event::Replica(ReplicaEvent::Other(event))) => match *event {
            EngineEvent::SignatureBatch(checked) => work.verified = checked.into(),
            EngineEvent::Signatures { made, checked } => {
                work.signed = made.into();
                work.verified = SINGLE_SIGNATURE * u64::from(checked);
            }
            _ => {}
        },
        Effect::Persist {
            record: Record::Replica(synod_consensus::Record::Body(block)), ..
        } => work.executed = block.payments().len() as u64,
        Effect::Broadcast { .. }
        | Effect::Cancel(_)
        | Effect::Emit(_)
        | Effect::Forget(_)
        | Effect::Persist { .. }
        | Effect::Reject { .. }
        | Effect::Send { .. }
        | Effect::Set { .. } => {}
    }
    work
}
