//! What a peer computes in a step: the signatures that it checks and makes, and the payments that
//! it executes.
//!
//! Simulated replicas share their verdicts, so their work cannot be counted where it is done. It
//! follows from inputs and effects instead, by the rules of a real node: a payment's signatures are
//! checked once, when it enters the mempool or else in its block.

use synod_consensus::engine::EngineEvent;
use synod_consensus::{
    Command as ReplicaCommand, Event as ReplicaEvent, Message as ReplicaMessage, Replica, pbft,
};
use synod_dht::gossip;
use synod_ledger::{Block, Tx};
use synod_machine::{Effect, Input};
use synod_peer::{Command, Event, Item, Message, Peer, Record, relay};
use synod_sim::Work;

/// The work that an input causes.
pub(super) fn of_input(replica: &Replica, input: &Input<Peer>) -> Work {
    let mut work = Work::default();
    match input {
        Input::Command(Command::Replica(ReplicaCommand::Submit { .. })) => work.requests = 1,
        Input::Message { message, .. } => {
            work.verified = SINGLE_SIGNATURE * u64::from(is_signed(message));
            let is_new = |block: &&Block| {
                !block.payments().is_empty() && replica.block(&block.id()).is_none()
            };
            let payments = match message {
                Message::Relay(relay::Message::Payments(_, payments)) => payments,
                _ => block_in(message).filter(is_new).map_or(&[][..], Block::payments),
            };
            let unchecked = payments.iter().filter(|tx| !replica.mempool().contains(&tx.id()));
            work.verified += unchecked.map(signatures).sum::<u64>();
        }
        Input::Command(_) | Input::PeerDown(_) | Input::PeerUp(_) | Input::Timer(_) => {}
    }
    work
}

/// The work that was done for an effect.
pub(super) fn of_effect(replica: &Replica, effect: &Effect<Peer>) -> Work {
    let mut work = Work::default();
    match effect {
        Effect::Emit(Event::Replica(ReplicaEvent::Pooled(id))) => {
            work.verified = replica.mempool().get(id).map_or(1, signatures);
            work.executed = 1;
        }
        Effect::Emit(Event::Replica(ReplicaEvent::Other(EngineEvent::Signatures {
            made,
            checked,
        }))) => {
            work.signed = u64::from(*made);
            work.verified = u64::from(*checked);
        }
        Effect::Persist {
            record: Record::Replica(synod_consensus::Record::Body(block)), ..
        } => {
            work.executed = block.payments().len() as u64;
        }
        Effect::Broadcast { message, .. } | Effect::Send { message, .. } => {
            work.signed = is_signed(message).into()
        }
        Effect::Cancel(_)
        | Effect::Emit(_)
        | Effect::Forget(_)
        | Effect::Persist { .. }
        | Effect::Reject { .. }
        | Effect::Set { .. } => {}
    }
    work
}

/// A signature that is checked alone takes as long as this many in a large batch.
const SINGLE_SIGNATURE: u64 = 3;

fn signatures(tx: &Tx) -> u64 {
    tx.inputs.len() as u64
}

/// Whether a message is a validator's signed word.
const fn is_signed(message: &Message) -> bool {
    use pbft::Message::{Checkpoint, Commit, NewView, PrePrepare, Prepare, ViewChange};
    match message {
        Message::Replica(ReplicaMessage::Agreement(message)) => {
            matches!(
                message,
                Checkpoint(_)
                    | Commit(_)
                    | NewView(_)
                    | PrePrepare { .. }
                    | Prepare(_)
                    | ViewChange(_)
            )
        }
        _ => matches!(message, Message::Replica(ReplicaMessage::Reply(_))),
    }
}

const fn block_in(message: &Message) -> Option<&Block> {
    use pbft::Message::{Decided, PrePrepare, Proposal};
    match message {
        Message::Gossip(gossip::Message::Push(Item::Block(block)))
        | Message::Relay(relay::Message::Block(block, _) | relay::Message::Download(block, _))
        | Message::Replica(
            ReplicaMessage::Block(block)
            | ReplicaMessage::Agreement(
                Decided { proposal: Some(block), .. }
                | PrePrepare { proposal: block, .. }
                | Proposal(block),
            ),
        ) => Some(block),
        _ => None,
    }
}
