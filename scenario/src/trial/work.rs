//! What a peer computes in a step: the signatures that it checks and makes, and the transactions
//! that it executes.
//!
//! Simulated replicas share their verdicts, so they report the signatures that a real node would
//! check. Here these get their prices, which are the same for all engines. A transaction's
//! signatures are checked once: when it enters the mempool, or else in its block or proposal. A
//! bundle costs as much as its transactions, with the messages and records that each of them would
//! have had.

use synod_consensus::engine::EngineEvent;
use synod_consensus::{Command as ReplicaCommand, Event as ReplicaEvent, Replica};
use synod_ledger::{Bundling, Payload, TxId};
use synod_machine::{Effect, Input, Wire};
use synod_peer::{Command, Event, Message, Peer, Record};
use synod_sim::Work;

use crate::log::traffic::is_sent_per_transaction;

/// The work that an input causes.
pub(super) fn of_input(replica: Option<&Replica>, input: &Input<Peer>) -> Work {
    let mut work = Work::default();
    let bundle = bundle_size(replica);
    match input {
        Input::Command(Command::Replica(ReplicaCommand::Submit { .. })) => work.requests = bundle,
        Input::Message { message, .. } => work.messages = further_messages(message, bundle),
        Input::Command(_) | Input::PeerDown(_) | Input::PeerUp(_) | Input::Timer(_) => {}
    }
    work
}

/// The work that was done for an effect.
pub(super) fn of_effect(replica: Option<&Replica>, effect: &Effect<Peer>) -> Work {
    let mut work = Work::default();
    let bundle = bundle_size(replica);
    match effect {
        Effect::Emit(Event::Replica(ReplicaEvent::Pooled(id))) => {
            let payment = replica.and_then(|replica| replica.mempool().get(id));
            work.verified = bundle * payment.map_or(1, |tx| tx.inputs.len() as u64);
            work.executed = bundle;
        }
        Effect::Emit(Event::Replica(ReplicaEvent::Other(event))) => match *event {
            EngineEvent::AggregateChecks(checked) => work.aggregates = checked.into(),
            EngineEvent::SignatureBatch(checked) => work.verified = checked.into(),
            EngineEvent::Signatures { made, checked } => {
                work.signed = made.into();
                work.verified_singly = checked.into();
            }
            _ => {}
        },
        Effect::Persist {
            record: Record::Replica(synod_consensus::Record::Body(block)), ..
        } => work.executed = bundle * block.payments().len() as u64,
        Effect::Forget(key) | Effect::Persist { key, .. }
            if key.shelf == synod_consensus::Record::payment_key(TxId::default()).shelf =>
        {
            work.records = bundle - 1;
        }
        Effect::Broadcast { to, message } => {
            work.messages = to.len() as u64 * further_messages(message, bundle)
        }
        Effect::Send { message, .. } => work.messages = further_messages(message, bundle),
        Effect::Cancel(_)
        | Effect::Emit(_)
        | Effect::Forget(_)
        | Effect::Persist { .. }
        | Effect::Reject { .. }
        | Effect::Set { .. } => {}
    }
    work
}

/// The bytes that say of which kind a replica's record is.
const RECORD_TAGS_LEN: usize = 2;

/// The bytes that a record takes on a disk, with all that a bundle stands for.
pub(super) fn stored_len(record: &Record, bundling: Bundling) -> usize {
    use synod_consensus::Record::{Body, Coin, Payment, Undo};
    match record {
        // These know their lengths.
        Record::Replica(Body(block)) => RECORD_TAGS_LEN + bundling.block_len(block),
        Record::Replica(Payment(tx)) => {
            RECORD_TAGS_LEN + bundling.weigh(tx.len(), || Payload::of(tx))
        }
        Record::Replica(Coin(_) | Undo(_)) => bundling.transactions(record.encoded_len()),
        _ => bundling.weigh(record.encoded_len(), || Payload::of(record)),
    }
}

fn bundle_size(replica: Option<&Replica>) -> u64 {
    replica.map_or(1, |replica| replica.chain().bundling().size().into())
}

/// The number of messages that a message stands for, beside itself.
fn further_messages(message: &Message, bundle: u64) -> u64 {
    if bundle > 1 && is_sent_per_transaction(message.kind()) { bundle - 1 } else { 0 }
}
