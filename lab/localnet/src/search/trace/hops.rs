//! Explains the messages of a search in the terms of its protocol.

use serde::Serialize;
use synod_dht::Id;
use synod_dht::OverlayKind;
use synod_peer::detail::SearchStep;
use synod_peer::observation::short_id;

use super::directory::Directory;
use super::messages::{TracedMessage, span_ms};

/// A request with its answer, or a message that needs no answer.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Hop {
    /// The length of the chain of messages that took the query to the receiver; in a flood, the
    /// number of the wave. `None` for a message that does not take the query further.
    pub hop: Option<u32>,
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// When the message was sent, in milliseconds since the search's first message.
    pub at_ms: f64,
    /// The time until the answer arrived, or until the message arrived if it needs no answer.
    pub took_ms: Option<f64>,
    /// Why the message went to this receiver.
    #[serde(flatten)]
    pub reason: Reason,
    /// The result of the message.
    #[serde(flatten)]
    pub outcome: Outcome,
}

/// Why a message went to its receiver.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "reason", rename_all = "snake_case")]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Reason {
    /// Kademlia: the receiver is a contact of `via`, in the bucket of nodes whose ids share a
    /// prefix of `bucket` bits with `via`. The receiver shares `common_prefix` bits with the key.
    Bucket { via: String, bucket: Option<u32>, common_prefix: Option<u32> },
    /// Kademlia: the receiver lacked a record, and gets a copy to cache.
    Cache,
    /// A walker asks the searcher whether to go on.
    Check,
    /// The message carries hits at these `holders` back towards the searcher. A superpeer also
    /// answers its leaf when there are no hits.
    Hit { holders: Vec<String> },
    /// The receiver was reported to have the item.
    Holder,
    /// The receiver is an index server.
    Index,
    /// The receiver is the sender's neighbour in a flood, or among the superpeers.
    Neighbour,
    /// A plugin has sent a message of this kind.
    Plugin { kind: String },
    /// Chord: according to `via`, the receiver follows the key on the ring.
    Replica { via: String },
    /// Chord: the receiver is the `entry` in the routing table of `via` that most closely precedes
    /// the key. `left` is the fraction of the ring between the receiver and the key. The entry is
    /// unknown if the table was not read, or has changed since.
    Ring { via: String, entry: Option<ChordEntry>, left: Option<f64> },
    /// The receiver is a superpeer of the searching leaf.
    Superpeer,
    /// A walker has chosen the receiver at random.
    Walk,
}

/// An entry of Chord's routing table. Both kinds count from 1, as in the paper.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ChordEntry {
    /// The highest i for which the node is finger i: the first node at least 2^(i − 1) ahead.
    Finger(u32),
    /// The position in the successor list.
    Successor(usize),
}

/// The result of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "outcome", rename_all = "snake_case")]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Outcome {
    /// The answer names these `nodes`, and has this many `results`: records, items, or in Chord's
    /// routing the key's replicas.
    Answered { nodes: Vec<String>, results: usize },
    /// The message arrived, and needs no answer.
    Arrived,
    /// The receiver had already seen the query.
    Duplicate,
    /// No answer was seen to arrive.
    Unanswered,
    /// The message was not seen to arrive.
    Unseen,
}

/// The fraction of Chord's ring that lies clockwise from one id to another.
pub fn ring_share(from: Id, to: Id) -> f64 {
    let leading = |id| u64::from_be_bytes(short_id(id).0);
    leading(to).wrapping_sub(leading(from)) as f64 / u64::MAX as f64
}

/// Turns the messages of a search, sorted by time, into hops.
pub(super) fn explain(
    mode: OverlayKind,
    directory: &Directory,
    messages: &[TracedMessage],
) -> Vec<Hop> {
    let mut story = Story { mode, directory, messages, hops: Vec::new() };
    let mut answers = Vec::from_iter(messages.iter().filter(|it| it.facts.is_answer));
    for message in messages.iter().filter(|it| !it.facts.is_answer) {
        let place = answers.iter().position(|answer| answer.answers(message));
        let answer = place.map(|place| answers.remove(place));
        let (hop, reason) = story.reason(message);
        let (ended_ms, outcome) = story.outcome(message, answer);
        story.hops.push(Hop {
            hop,
            from: message.from.clone(),
            to: message.to.clone(),
            at_ms: message.time_ms(),
            took_ms: message.sent_ms.zip(ended_ms).map(|(sent, ended)| span_ms(sent, ended)),
            reason,
            outcome,
        });
    }
    story.hops
}

/// A search, and the hops that are explained so far.
struct Story<'a> {
    mode: OverlayKind,
    directory: &'a Directory,
    messages: &'a [TracedMessage],
    hops: Vec<Hop>,
}

impl Story<'_> {
    /// A message's hop number and reason.
    fn reason(&self, message: &TracedMessage) -> (Option<u32>, Reason) {
        match message.facts.step {
            SearchStep::Check => (None, Reason::Check),
            SearchStep::Hit => (None, Reason::Hit { holders: self.named_in(message) }),
            SearchStep::Holder => (None, Reason::Holder),
            SearchStep::Index => (Some(1), Reason::Index),
            SearchStep::Plugin => (None, Reason::Plugin { kind: message.kind.clone() }),
            SearchStep::Query => self.in_flood(message),
            SearchStep::Read | SearchStep::Route if self.mode == OverlayKind::Chord => {
                self.in_chord(message)
            }
            SearchStep::Read | SearchStep::Route => self.in_kademlia(message),
            SearchStep::Store => (None, Reason::Cache),
            SearchStep::Walk => (None, Reason::Walk),
        }
    }

    fn in_chord(&self, message: &TracedMessage) -> (Option<u32>, Reason) {
        let is_read = message.facts.step == SearchStep::Read;
        // A read follows an answer that names replicas. A further routing step follows an answer
        // that names none.
        let has_replicas =
            |hop: &Hop| matches!(hop.outcome, Outcome::Answered { results: 1.., .. });
        let referral = self.referrals(message).rfind(|hop| has_replicas(hop) == is_read);
        let (hop, via) = after(referral, message);
        if is_read {
            return (hop, Reason::Replica { via });
        }
        let entry = self.chord_entry(&via, &message.to);
        let ids = self.directory.id(&message.to).zip(message.facts.key);
        (hop, Reason::Ring { via, entry, left: ids.map(|(id, key)| ring_share(id, key)) })
    }

    fn chord_entry(&self, via: &str, node: &str) -> Option<ChordEntry> {
        let chord = self.directory.tables(via)?.chord.as_ref()?;
        if self.directory.position(&chord.fingers, node).is_some() {
            let distance = self.directory.id(via)?.clockwise(self.directory.id(node)?);
            return Some(ChordEntry::Finger(distance.log2()? + 1));
        }
        Some(ChordEntry::Successor(self.directory.position(&chord.successors, node)? + 1))
    }

    fn in_kademlia(&self, message: &TracedMessage) -> (Option<u32>, Reason) {
        let is_contact = self.bucket(&message.from, &message.to).is_some();
        let referral = if is_contact { None } else { self.referrals(message).next() };
        let (hop, via) = after(referral, message);
        let bucket = self.bucket(&via, &message.to);
        let ids = self.directory.id(&message.to).zip(message.facts.key);
        let common_prefix = ids.map(|(id, key)| id.shared_prefix(key));
        (hop, Reason::Bucket { via, bucket, common_prefix })
    }

    fn bucket(&self, via: &str, node: &str) -> Option<u32> {
        let mut buckets = self.directory.tables(via)?.kademlia_lab.as_ref()?.buckets.iter();
        Some(buckets.find(|it| self.directory.position(&it.nodes, node).is_some())?.prefix)
    }

    /// The requests whose answers named the receiver of `message` before `message` was sent.
    fn referrals(&self, message: &TracedMessage) -> impl DoubleEndedIterator<Item = &Hop> {
        self.hops.iter().filter(|hop| {
            matches!(&hop.outcome, Outcome::Answered { nodes, .. } if nodes.contains(&message.to))
                && hop.took_ms.is_some_and(|took| took <= span_ms(hop.at_ms, message.time_ms()))
        })
    }

    fn in_flood(&self, query: &TracedMessage) -> (Option<u32>, Reason) {
        let way_back = std::iter::successors(Some(query), |it| self.first_copy(it, &it.from));
        let wave = way_back.take(usize::from(u8::MAX)).count() as u32;
        let role = self.directory.tables(&query.from).and_then(|it| it.superpeer.as_ref());
        let is_leaf = self.mode == OverlayKind::Superpeer && role.is_some_and(|it| !it.superpeer);
        (Some(wave), if is_leaf { Reason::Superpeer } else { Reason::Neighbour })
    }

    /// The message from which `node` first learnt of a query. `None` for the searcher, which sent
    /// the query before receiving any copy. Only times from the node's own clock are compared.
    fn first_copy(&self, query: &TracedMessage, node: &str) -> Option<&TracedMessage> {
        let copies = self
            .messages
            .iter()
            .filter(|it| (it.to == node || it.from == node) && it.facts == query.facts);
        let seen = copies.filter_map(|copy| {
            let time_ms = if copy.to == node { copy.arrived_ms } else { copy.sent_ms };
            Some((time_ms?, copy))
        });
        let (_, first) = seen.min_by(|one, other| one.0.total_cmp(&other.0))?;
        (first.to == node).then_some(first)
    }

    /// When a hop has ended, and how.
    fn outcome(
        &self,
        message: &TracedMessage,
        answer: Option<&TracedMessage>,
    ) -> (Option<f64>, Outcome) {
        use SearchStep::{Hit, Plugin, Query, Walk};
        if let Some(answer) = answer.filter(|answer| answer.arrived_ms.is_some()) {
            let nodes = self.named_in(answer);
            return (answer.arrived_ms, Outcome::Answered { nodes, results: answer.facts.results });
        }
        if !matches!(message.facts.step, Hit | Plugin | Query | Walk) {
            return (None, Outcome::Unanswered);
        }
        if message.arrived_ms.is_none() {
            return (None, Outcome::Unseen);
        }
        let is_duplicate =
            message.facts.step == Query && self.first_copy(message, &message.to) != Some(message);
        (message.arrived_ms, if is_duplicate { Outcome::Duplicate } else { Outcome::Arrived })
    }

    fn named_in(&self, message: &TracedMessage) -> Vec<String> {
        message.facts.nodes.iter().map(|id| self.directory.name_of_id(*id)).collect()
    }
}

/// A request's hop number, and the node whose routing table supplied the receiver: the node that
/// gave the referral, or the sender if there was no referral.
fn after(referral: Option<&Hop>, request: &TracedMessage) -> (Option<u32>, String) {
    match referral {
        Some(referral) => (referral.hop.map(|hop| hop + 1), referral.to.clone()),
        None => (Some(1), request.from.clone()),
    }
}
