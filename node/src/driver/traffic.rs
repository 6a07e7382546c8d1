//! Counts the messages of the overlays, and tells those of searches by their [`Role`].
//!
//! Only the searching node knows what its requests are for, so it counts their answers, too. The
//! sum over all nodes is what the simulator counts.

use std::collections::{BTreeMap, VecDeque};

use synod_dht::OverlayKind;
use synod_dht::content_routing::attribution::{Role, explores};
use synod_dht::content_routing::{Command, Event, Message, search_key};
use synod_dht::overlay::QueryId;
use synod_dht::{Id, chord};
use synod_machine::{MessageCount, Wire};

/// What a node has sent for its overlays.
#[derive(Debug, Default)]
pub struct OverlayTraffic {
    /// The messages that this node has sent, by kind.
    pub sent: BTreeMap<&'static str, MessageCount>,
    /// This node's part of the messages of all searches and lookups, without cache writes.
    pub searches: BTreeMap<OverlayKind, MessageCount>,
    /// Among these, the steps in Chord of this node's searches, and their answers.
    pub chord_search_steps: MessageCount,
    /// The cache writes of this node's searches, and their answers.
    pub cache_writes: BTreeMap<OverlayKind, MessageCount>,
    /// The overlays end each of them, and refuse too many at once.
    open: BTreeMap<QueryId, OpenSearch>,
    /// The latest first.
    unanswered: VecDeque<Request>,
}

#[derive(Debug)]
struct OpenSearch {
    mode: OverlayKind,
    key: Id,
    is_lookup: bool,
}

/// A request of a search.
#[derive(Clone, Copy, Debug)]
struct Request {
    /// The overlay that has numbered it, or `None` for the exchange of content.
    part: Option<OverlayKind>,
    number: u32,
    mode: OverlayKind,
    is_search_step: bool,
    is_cache_write: bool,
}

/// The maximum number of requests whose answers are expected: four for each search that may be
/// open.
const UNANSWERED_MAX: usize = 1_024;

impl OverlayTraffic {
    /// Notes the beginning of a search or lookup.
    pub(super) fn on_command(&mut self, command: &Command) {
        if let Command::Find { query, mode, question, .. } = command {
            let key = search_key(question);
            self.open.insert(
                *query,
                OpenSearch { mode: OverlayKind::from(*mode), key, is_lookup: false },
            );
        } else if let Command::Lookup { query, table, key } = *command {
            self.open
                .insert(query, OpenSearch { mode: OverlayKind::from(table), key, is_lookup: true });
        }
    }

    /// Notes its end. Answers that are still under way belong to it.
    pub(super) fn on_event(&mut self, event: &Event) {
        if let Event::Found { query, .. } | Event::LookedUp { query, .. } = event {
            self.open.remove(query);
        }
    }

    /// Counts a message of `bytes` bytes to some receivers.
    pub(super) fn on_sent<N: Wire>(
        &mut self,
        message: &Message<N>,
        receivers: usize,
        bytes: usize,
    ) {
        let all_bytes = (receivers * bytes) as u64;
        self.sent.entry(message.kind()).or_default().add(receivers as u64, all_bytes);
        let part = OverlayKind::of_message(message);
        let role = Role::of(message);
        match (role, part) {
            (Role::Request(key, number) | Role::Store(key, number), _) => {
                let Some(search) = self.open.values().rfind(|it| it.asks(part, key)) else {
                    return;
                };
                let is_step = matches!(message, Message::Chord(chord::Message::Step { .. }));
                let is_search_step = is_step && !search.is_lookup;
                let is_cache_write = matches!(role, Role::Store(..));
                let request =
                    Request { part, number, mode: search.mode, is_search_step, is_cache_write };
                for _ in 0..receivers {
                    self.count(request, bytes);
                    self.unanswered.push_front(request);
                }
                self.unanswered.truncate(UNANSWERED_MAX);
            }
            (Role::Search, Some(mode)) => {
                self.searches.entry(mode).or_default().add(receivers as u64, all_bytes);
            }
            (Role::Answer(_) | Role::Search | Role::Upkeep, _) => {}
        }
    }

    pub(super) fn on_received<N: Wire>(&mut self, message: &Message<N>, bytes: usize) {
        let Role::Answer(number) = Role::of(message) else { return };
        let part = OverlayKind::of_message(message);
        let index = self.unanswered.iter().position(|it| it.number == number && it.part == part);
        if let Some(request) = index.and_then(|index| self.unanswered.remove(index)) {
            self.count(request, bytes);
        }
    }

    /// Counts a request or its answer.
    fn count(&mut self, request: Request, bytes: usize) {
        let counts =
            if request.is_cache_write { &mut self.cache_writes } else { &mut self.searches };
        counts.entry(request.mode).or_default().add(1, bytes as u64);
        if request.is_search_step {
            self.chord_search_steps.add(1, bytes as u64);
        }
    }
}

impl OpenSearch {
    /// Whether it sends requests for this key, in this DHT or else to holders.
    fn asks(&self, table: Option<OverlayKind>, key: Id) -> bool {
        match table {
            Some(table @ OverlayKind::KademliaLab) => self.mode == table && explores(key, self.key),
            Some(table) => self.mode == table && self.key == key,
            None => self.mode != OverlayKind::Flood && self.key == key,
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_dht::content_routing::QUORUM;
    use synod_dht::content_routing::{Dht, SearchMode};
    use synod_dht::overlay::Cost;
    use synod_dht::search::Question;
    use synod_machine::Bytes;

    use super::*;

    fn step(number: u32, key: Id) -> Message {
        Message::Chord(chord::Message::Step { number, key, count: 3, avoid: Vec::new() })
    }

    fn answer(number: u32) -> Message {
        Message::Chord(chord::Message::Helpless { number })
    }

    #[test]
    fn only_the_steps_of_searches_and_their_answers_count_as_their_cost() {
        let mut traffic = OverlayTraffic::default();
        let query = QueryId(1);
        let question = Question::Hash(Bytes([7; 32]));
        let key = search_key(&question);
        let mode = SearchMode::Table(Dht::Chord, QUORUM);
        traffic.on_command(&Command::Find { query, mode, question, wanted: 1 });
        traffic.on_sent(&step(1, Id::ZERO), 1, 40);
        traffic.on_sent(&step(2, key), 1, 40);
        traffic.on_event(&Event::Found { query, result: Ok(Vec::new()), cost: Cost::default() });
        traffic.on_sent(&step(3, key), 1, 40);
        for number in [1, 2, 2, 3] {
            traffic.on_received(&answer(number), 4);
        }
        assert_eq!(traffic.sent["chord_step"], MessageCount { messages: 3, bytes: 120 });
        assert_eq!(traffic.chord_search_steps, MessageCount { messages: 2, bytes: 44 });
        assert_eq!(traffic.searches[&OverlayKind::Chord], MessageCount { messages: 2, bytes: 44 });
    }

    #[test]
    fn the_stores_of_a_search_and_their_answers_count_as_cache_writes() {
        let mut traffic = OverlayTraffic::default();
        let question = Question::Hash(Bytes([7; 32]));
        let key = search_key(&question);
        let mode = SearchMode::Table(Dht::Chord, QUORUM);
        traffic.on_command(&Command::Find { query: QueryId(1), mode, question, wanted: 1 });
        let store: Message =
            Message::Chord(chord::Message::Store { number: 2, key, entries: Vec::new() });
        let stored: Message = Message::Chord(chord::Message::Stored { number: 2, kept: true });
        traffic.on_sent(&step(1, key), 1, 40);
        traffic.on_received(&answer(1), 4);
        traffic.on_sent(&store, 1, 200);
        traffic.on_received(&stored, 3);
        let chord = OverlayKind::Chord;
        assert_eq!(traffic.searches[&chord], MessageCount { messages: 2, bytes: 44 });
        assert_eq!(traffic.cache_writes[&chord], MessageCount { messages: 2, bytes: 203 });
    }

    #[test]
    fn the_oldest_of_too_many_unanswered_requests_is_forgotten() {
        let mut traffic = OverlayTraffic::default();
        traffic.on_command(&Command::Lookup { query: QueryId(1), table: Dht::Chord, key: Id::MAX });
        for number in 0..=UNANSWERED_MAX as u32 {
            traffic.on_sent(&step(number, Id::MAX), 1, 0);
        }
        traffic.on_received(&answer(0), 100);
        traffic.on_received(&answer(1), 4);
        assert_eq!(
            traffic.searches[&OverlayKind::Chord],
            MessageCount { messages: 1_026, bytes: 4 }
        );
    }
}
