//! Picks the messages of one search out of all that the nodes receive.

use std::collections::BTreeSet;

use serde::Serialize;
use synod_dht::OverlayKind;
use synod_dht::content_routing::search_key;
use synod_dht::search::Question;
use synod_localnet::search::overlays::search_message_kinds;
use synod_peer::observation::{MessageFacts, ShortId, short_id};

/// The longest path that is recorded. A flood among a thousand nodes is cut short.
const HOPS_MAX: usize = 4_000;

/// A message of a search: its sender, receiver, kind, and the time of its arrival.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Hop(usize, usize, String, f64);

/// The messages of a search so far.
#[derive(Debug)]
pub(crate) struct Path {
    searcher: usize,
    mode: OverlayKind,
    pub(crate) key: ShortId,
    /// The nodes that Chord's lookup has asked and that have not answered. Maintenance uses the
    /// same kinds of messages.
    asked: BTreeSet<usize>,
    /// The number of records that Kademlia's reader has cached, and that are not confirmed yet.
    cached: usize,
    pub(crate) hops: Vec<Hop>,
    /// The number of the search's messages. Cache writes are among the hops, but do not count.
    pub(crate) messages: u64,
}

impl Path {
    pub(crate) fn new(searcher: usize, mode: OverlayKind, question: &Question) -> Self {
        let key = short_id(search_key(question));
        Self {
            searcher,
            mode,
            key,
            asked: BTreeSet::new(),
            cached: 0,
            hops: Vec::new(),
            messages: 0,
        }
    }

    /// Adds a received message if it belongs to the search. Messages must be added in the order of
    /// their arrival.
    pub(crate) fn add(
        &mut self,
        from: usize,
        to: usize,
        message: &MessageFacts,
        time_ms: f64,
    ) -> bool {
        let belongs = match &*message.kind {
            "chord_step"
                if self.mode == OverlayKind::Chord
                    && from == self.searcher
                    && message.about == Some(self.key) =>
            {
                self.asked.insert(to);
                true
            }
            "chord_next" | "chord_owner" => to == self.searcher && self.asked.remove(&from),
            "kad_store"
                if self.mode == OverlayKind::KademliaLab
                    && from == self.searcher
                    && message.about == Some(self.key) =>
            {
                self.cached += 1;
                true
            }
            "kad_stored" if to == self.searcher && self.cached > 0 => {
                self.cached -= 1;
                true
            }
            kind => search_message_kinds(self.mode).contains(&kind),
        };
        let is_cache_write = matches!(&*message.kind, "kad_store" | "kad_stored");
        self.messages += u64::from(belongs && !is_cache_write);
        if belongs && self.hops.len() < HOPS_MAX {
            self.hops.push(Hop(from, to, message.kind.to_string(), time_ms));
        }
        belongs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_steps_of_a_chord_search_are_told_from_those_of_upkeep() {
        let mut path = Path::new(0, OverlayKind::Chord, &Question::words("fox").expect("a word"));
        let key = Some(path.key);
        let other = Some(ShortId::ZERO);
        let table = [
            (0, 1, "chord_step", other, false),
            (1, 0, "chord_next", None, false),
            (0, 2, "chord_step", key, true),
            (2, 0, "chord_owner", None, true),
            (2, 0, "chord_owner", None, false),
            (0, 3, "chord_fetch", None, true),
            (4, 5, "flood_query", None, false),
        ];
        for (from, to, kind, about, expected) in table {
            assert_eq!(
                path.add(from, to, &MessageFacts { kind: kind.into(), about }, 0.0),
                expected,
                "{kind} to {to}"
            );
        }
    }
}
