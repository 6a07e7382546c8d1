//! Splits the traffic of a run by its purpose, in the same way for all engines and both backends.

use synod_consensus::engine::About;
use synod_machine::MessageCount;

/// What messages are for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Blocks,
    /// All that the engine's protocol sends.
    Consensus,
    /// What certifies the blocks of an ordering protocol. No paper has it.
    Endorsements,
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

/// The kinds of messages that consist of whole transactions.
pub(crate) const WITH_TRANSACTIONS: [&str; 5] =
    ["batch", "block_payments", "payments", "push_payment", "request"];

/// The kinds that are named here are synod's own: those of replicas, of gossip, and of the adapter
/// around ordering protocols.
fn purpose_of(engine: &About, kind: &str) -> Purpose {
    match kind {
        _ if engine.votes.contains(&kind) => Purpose::Consensus,
        "batch_acknowledgement"
        | "batch_available"
        | "batch"
        | "client"
        | "get_payments"
        | "gossipsub_payment"
        | "payments"
        | "pool"
        | "push_payment"
        | "turn_request"
        | "reply"
        | "request" => Purpose::Payments,
        "announce_block" | "announce_header" | "block" | "block_payments" | "compact_block"
        | "decided" | "fetched" | "fetch" | "get_block" | "get_block_payments" | "get_blocks"
        | "get_headers" | "gossipsub_block" | "headers" | "missing" | "padded_block"
        | "push_block" | "relay_block" => Purpose::Blocks,
        "endorsed_block" | "endorsement" | "late_endorsement" => Purpose::Endorsements,
        "ahead" | "waiting" => Purpose::Upkeep,
        _ if engine.has_message_kind(kind) => Purpose::Consensus,
        // pBFT's answer to `fetch`.
        "proposal" => Purpose::Blocks,
        _ => Purpose::Upkeep,
    }
}

#[cfg(test)]
mod tests {
    use synod_consensus::engine;

    use super::*;

    #[test]
    fn the_view_changes_and_checkpoints_of_pbft_are_consensus_but_its_downloads_are_not() {
        let pbft = engine::find("pbft").expect("it is built in");
        for (kind, purpose) in [
            ("checkpoint", Purpose::Consensus),
            ("new_view", Purpose::Consensus),
            ("view_change", Purpose::Consensus),
            ("proposal", Purpose::Blocks),
            ("request", Purpose::Payments),
            ("tip", Purpose::Upkeep),
        ] {
            assert_eq!(purpose_of(pbft, kind), purpose, "{kind}");
        }
    }
}
