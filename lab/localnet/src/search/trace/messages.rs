//! Picks the messages of one search out of the nodes' observations, and matches each message's
//! sending with its arrival.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use synod_dht::Id;
use synod_dht::OverlayKind;
use synod_dht::content_routing::attribution::explores;
use synod_peer::detail::{Detail, Detailed, SearchFacts, SearchStep};
use synod_peer::observation::Observation;

use super::directory::Directory;
use crate::search::overlays::search_message_kinds;

/// A message of a search. Times are in milliseconds since the search's first message.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct TracedMessage {
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// The message's kind, as named in the metrics.
    pub kind: String,
    /// When it was sent, if the sender was observed.
    pub sent_ms: Option<f64>,
    /// When it arrived, if that was observed.
    pub arrived_ms: Option<f64>,
    /// Its size, if its arrival was observed.
    pub bytes: Option<usize>,
    #[serde(skip)]
    pub(super) facts: SearchFacts,
}

impl TracedMessage {
    /// When it was first seen.
    pub(super) fn time_ms(&self) -> f64 {
        self.sent_ms.or(self.arrived_ms).unwrap_or_default()
    }

    pub(super) fn answers(&self, request: &Self) -> bool {
        self.facts.is_answer
            && (self.facts.step, self.facts.number) == (request.facts.step, request.facts.number)
            && (&self.from, &self.to) == (&request.to, &request.from)
    }
}

/// The observed messages that may belong to a search.
pub(super) struct Log {
    kinds: Vec<&'static str>,
    searcher: String,
    key: Id,
    /// The messages from each sender to each receiver, in their order on the connection.
    links: BTreeMap<(String, String), Vec<TracedMessage>>,
}

impl Log {
    pub(super) fn new(mode: OverlayKind, searcher: String, key: Id) -> Self {
        let mut kinds = search_message_kinds(mode);
        // Maintenance traffic has these kinds too, but for other keys.
        if mode == OverlayKind::Chord {
            kinds.extend(["chord_step", "chord_next", "chord_owner", "chord_helpless"]);
        } else if mode == OverlayKind::KademliaLab {
            kinds.extend(["kad_find_node", "kad_nodes", "kad_store", "kad_stored"]);
        }
        Self { kinds, searcher, key, links: BTreeMap::new() }
    }

    /// Adds an observation. Each node's observations must be added in order.
    pub(super) fn add(&mut self, directory: &Directory, observed: Detailed<String>) {
        let Detail::Observation { what, search: Some(facts), .. } = observed.what else {
            return;
        };
        let node = directory.name(&observed.node);
        let time_ms = Some(observed.time_ms - directory.clock_ahead_ms(&node));
        if let Observation::Send { to, message } = what {
            for to in to {
                self.join(TracedMessage {
                    from: node.clone(),
                    to: directory.name(&to),
                    kind: message.kind.to_string(),
                    sent_ms: time_ms,
                    arrived_ms: None,
                    bytes: None,
                    facts: (*facts).clone(),
                });
            }
        } else if let Observation::Receive { from, message, bytes } = what {
            self.join(TracedMessage {
                from: directory.name(&from),
                to: node,
                kind: message.kind.into_owned(),
                sent_ms: None,
                arrived_ms: time_ms,
                bytes: Some(bytes),
                facts: *facts,
            });
        }
    }

    /// Adds the sender's or the receiver's observation of a message, and merges it with the other
    /// end's observation if that is already logged.
    fn join(&mut self, half: TracedMessage) {
        if !self.kinds.contains(&half.kind.as_str()) {
            return;
        }
        let link = self.links.entry((half.from.clone(), half.to.clone())).or_default();
        let other_half = link.iter_mut().find(|other| {
            let end = if half.sent_ms.is_some() { other.sent_ms } else { other.arrived_ms };
            end.is_none() && other.kind == half.kind && other.facts == half.facts
        });
        match other_half {
            Some(message) => {
                message.sent_ms = message.sent_ms.or(half.sent_ms);
                message.arrived_ms = message.arrived_ms.or(half.arrived_ms);
                message.bytes = message.bytes.or(half.bytes);
            }
            None => link.push(half),
        }
    }

    /// The messages of the search so far: the searcher's messages for the key, and all messages
    /// that they caused.
    pub(super) fn messages(&self) -> Vec<TracedMessage> {
        let all = || self.links.values().flatten();
        let own = Vec::from_iter(all().filter(|message| self.is_own(message)));
        let is_query = |step| matches!(step, SearchStep::Query | SearchStep::Walk);
        let queries: BTreeSet<u32> =
            own.iter().filter(|it| is_query(it.facts.step)).map(|it| it.facts.number).collect();
        let belongs = |message: &&TracedMessage| match message.facts.step {
            SearchStep::Check | SearchStep::Hit | SearchStep::Query | SearchStep::Walk => {
                queries.contains(&message.facts.number)
            }
            SearchStep::Holder
            | SearchStep::Index
            | SearchStep::Read
            | SearchStep::Route
            | SearchStep::Store => {
                self.is_own(message) || own.iter().any(|request| message.answers(request))
            }
            SearchStep::Plugin => true,
        };
        let mut messages = Vec::from_iter(all().filter(belongs).cloned());
        messages.sort_by(|one, other| one.time_ms().total_cmp(&other.time_ms()));
        let began_ms = messages.first().map_or(0.0, TracedMessage::time_ms);
        for message in &mut messages {
            message.sent_ms = message.sent_ms.map(|time_ms| span_ms(began_ms, time_ms));
            message.arrived_ms = message.arrived_ms.map(|time_ms| span_ms(began_ms, time_ms));
        }
        messages
    }

    fn is_own(&self, message: &TracedMessage) -> bool {
        message.from == self.searcher
            && message.facts.key.is_some_and(|key| explores(key, self.key))
    }
}

/// The time between two observations, rounded to their precision of one microsecond.
pub(super) fn span_ms(begin_ms: f64, end_ms: f64) -> f64 {
    ((end_ms - begin_ms) * 1_000.0).round() / 1_000.0
}
