//! Splits the traffic of a run by its purpose, in the same way for all engines and both backends.

use synod_consensus::engine::About;
use synod_machine::MessageCount;

/// What messages are for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Blocks,
    /// Proposals and votes.
    Consensus,
    Payments,
    Upkeep,
}

/// What was sent for a purpose, of all that was sent by kind of message.
pub(crate) fn sent_for<'a>(
    purpose: Purpose,
    engine: &About,
    sent: impl Iterator<Item = (&'a str, MessageCount)>,
) -> MessageCount {
    let mut total = MessageCount::default();
    for (_, count) in sent.filter(|(kind, _)| purpose_of(engine, kind) == purpose) {
        total.add(count.messages, count.bytes);
    }
    total
}

/// Whether each transaction has a message of this kind for itself. With a bundle, such a message
/// stands for as many as the bundle has transactions.
pub(crate) fn is_sent_per_transaction(kind: &str) -> bool {
    matches!(kind, "push_payment" | "request")
}

fn purpose_of(engine: &About, kind: &str) -> Purpose {
    match kind {
        _ if engine.votes.contains(&kind) => Purpose::Consensus,
        "batch" | "client" | "get_payments" | "gossipsub_payment" | "payments" | "pool"
        | "push_payment" | "reply" | "request" => Purpose::Payments,
        "announce_block" | "announce_header" | "block" | "block_payments" | "compact_block"
        | "decided" | "endorsement" | "fetched" | "fetch" | "proposal" | "get_block"
        | "get_block_payments" | "get_blocks" | "get_headers" | "gossipsub_block" | "headers"
        | "missing" | "padded_block" | "push_block" | "relay_block" => Purpose::Blocks,
        _ => Purpose::Upkeep,
    }
}
