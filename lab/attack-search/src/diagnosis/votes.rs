//! Groups messages by what they say: those about a block, which name it before any other, and those
//! that some validator has missed.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use synod_machine::Time;

use super::seconds;
use super::transcript::{Delivery, Log, SentMessage};

/// Messages that differ only in their senders.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct MessageGroup {
    /// When the first was sent.
    pub(super) seconds: f64,
    pub(super) kind: &'static str,
    pub(super) contents: String,
    pub(super) senders: BTreeSet<u32>,
    /// For each receiver, the senders that it has heard.
    pub(super) received: BTreeMap<u32, BTreeSet<u32>>,
}

/// The messages about the block `name` until `end`, the oldest first. `names` has known blocks.
pub(super) fn about_block(
    log: &Log,
    name: &str,
    names: &BTreeSet<String>,
    end: Time,
) -> Vec<MessageGroup> {
    groups(log, end, &|sent, _| first_block(&sent.traced, names) == Some(name))
}

/// The messages until `end` that name no block but the genesis, such as timeouts.
pub(super) fn about_no_block(log: &Log, names: &BTreeSet<String>, end: Time) -> Vec<MessageGroup> {
    groups(log, end, &|sent, _| {
        first_block(&sent.traced, names).is_none_or(|it| it == GENESIS_VERTEX)
    })
}

/// The messages until `end` that one of these nodes was sent, and has never heard.
pub(super) fn missed(log: &Log, nodes: &BTreeSet<u32>, end: Time) -> Vec<MessageGroup> {
    groups(log, end, &|_, delivery| {
        delivery.addressed.intersection(nodes).any(|node| !delivery.received.contains_key(node))
    })
}

/// The name that traces give the genesis of an ordering protocol.
pub(super) const GENESIS_VERTEX: &str = "r0/v0/0000";

/// The wanted messages until `end`, the oldest first.
fn groups(
    log: &Log,
    end: Time,
    is_wanted: &dyn Fn(&SentMessage, &Delivery) -> bool,
) -> Vec<MessageGroup> {
    let until_end = log.protocol_messages().filter(|(_, delivery)| delivery.first_sent <= end);
    let mut messages = Vec::from_iter(until_end.filter(|(sent, it)| is_wanted(sent, it)));
    messages.sort_by_key(|(_, delivery)| delivery.first_sent);
    let mut groups: Vec<MessageGroup> = Vec::new();
    let mut indices = BTreeMap::new();
    for (sent, delivery) in messages {
        let contents = without_first_signer(&sent.contents);
        let index = *indices.entry((sent.kind, contents.clone())).or_insert(groups.len());
        if index == groups.len() {
            groups.push(MessageGroup {
                seconds: seconds(delivery.first_sent),
                kind: sent.kind,
                contents,
                senders: BTreeSet::new(),
                received: BTreeMap::new(),
            });
        }
        let group = &mut groups[index];
        group.senders.insert(sent.from);
        for (receiver, _) in delivery.received.iter().filter(|(_, at)| **at <= end) {
            group.received.entry(*receiver).or_default().insert(sent.from);
        }
    }
    groups
}

/// The first block in the text of a message. One that no node has stored yet is not among the
/// `names`, but follows the name of its type.
fn first_block<'a>(traced: &'a str, names: &BTreeSet<String>) -> Option<&'a str> {
    let mut previous = "";
    for word in traced.split(|it: char| !it.is_ascii_alphanumeric() && it != '/') {
        let is_id = word.len() == ID_DIGITS && word.chars().all(|it| it.is_ascii_hexdigit());
        if names.contains(word) || (is_id && matches!(previous, "Block" | "BlockId")) {
            return Some(word);
        }
        previous = word;
    }
    None
}

/// The length of a ledger block's id in traces.
const ID_DIGITS: usize = 8;

/// The votes of a protocol in a subprocess name their signers, and are otherwise equal.
fn without_first_signer(contents: &str) -> String {
    if let Some((statement, rest)) = contents.split_once(" signed by [")
        && let Some((signers, rest)) = rest.split_once(']')
        && signers.parse::<u8>().is_ok()
    {
        return format!("{statement} signed by 1 validator{rest}");
    }
    contents.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vote_for_a_block_that_nobody_has_stored_is_not_one_for_its_parent() {
        let vote = "Prepare(Order { id: BlockId(db08bf14…), parent: BlockId(862214a5…) })";
        assert_eq!(first_block(vote, &["862214a5".to_owned()].into()), Some("db08bf14"));
    }
}
