//! Follows searches through the events of a simulated run, one at a time for each overlay.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_dht::OverlayKind;
use synod_dht::content_routing::{Command, Event, Message, search_key};
use synod_dht::overlay::QueryId;
use synod_dht::search::{Hit, Question, flood, index as central, superpeer};
use synod_dht::{content, kademlia};
use synod_machine::{Effect, Input, PeerId, Time};
use synod_peer::Peer;
use synod_peer::observation::MessageFacts;
use synod_sim::NetEvent;

use super::{index, millis};
use crate::paths::Path;
use crate::record::{Note, Search};

/// A search is over when it has a result, and none of its messages has arrived for this long. A
/// flood goes on after the first hit.
const QUIET_TIME: Duration = Duration::from_millis(500);

/// The searches that are being followed.
#[derive(Default)]
pub(super) struct SearchWatch {
    watched: Vec<Watched>,
    /// The searches of the page that have not begun, with their words. They displace others.
    preferred: BTreeMap<QueryId, String>,
    /// The search that the last input belonged to. Questions to holders follow from it.
    active: Option<QueryId>,
    /// The record of a search that the last input has begun.
    pub(super) begun: Option<Note>,
}

struct Watched {
    query: QueryId,
    peer: PeerId,
    mode: OverlayKind,
    question: Question,
    words: String,
    began_at: Time,
    last_message_at: Time,
    path: Path,
    /// The numbers of its questions to holders.
    asks: Vec<u32>,
    result: Option<(Time, Event)>,
}

impl SearchWatch {
    pub(super) fn prefer(&mut self, query: QueryId, words: &str) {
        self.preferred.insert(query, words.to_owned());
    }

    pub(super) fn on_event(&mut self, at: Time, event: &NetEvent<'_, Peer>) {
        use synod_peer::{Command as PeerCommand, Event as PeerEvent, Message as PeerMessage};
        match event {
            NetEvent::Crashed(peer) => self.watched.retain(|watched| watched.peer != *peer),
            NetEvent::Effect(_, Effect::Emit(PeerEvent::Discovery(event))) => {
                if let Event::Found { query, .. } = event {
                    self.find(*query)
                        .into_iter()
                        .for_each(|it| it.result = Some((at, event.clone())));
                }
            }
            NetEvent::Effect(
                _,
                Effect::Broadcast { message: PeerMessage::Discovery(message), .. }
                | Effect::Send { message: PeerMessage::Discovery(message), .. },
            ) => {
                if let Message::Content(content::Message::Ask { request, .. }) = &**message {
                    let active = self.active.and_then(|query| self.find(query));
                    active.into_iter().for_each(|watched| watched.asks.push(*request));
                }
            }
            NetEvent::Input(peer, input, _) => {
                self.active = match input {
                    Input::Command(PeerCommand::Discovery(it)) => self.on_command(at, *peer, it),
                    Input::Message { from, message: PeerMessage::Discovery(message) } => {
                        let mut watched = self.watched.iter_mut();
                        watched.find_map(|it| it.add(at, *from, *peer, message).then_some(it.query))
                    }
                    _ => None,
                };
            }
            _ => {}
        }
    }

    /// Takes the searches that are over.
    pub(super) fn take_ended(&mut self, now: Time) -> Vec<Search> {
        let is_over = |watched: &mut Watched| {
            watched.result.is_some() && now.since(watched.last_message_at) >= QUIET_TIME
        };
        self.watched.extract_if(.., is_over).filter_map(Watched::into_record).collect()
    }

    fn find(&mut self, query: QueryId) -> Option<&mut Watched> {
        self.watched.iter_mut().find(|watched| watched.query == query)
    }

    /// Returns the search that the command belongs to.
    fn on_command(&mut self, at: Time, peer: PeerId, command: &Command) -> Option<QueryId> {
        let (query, mode, question) = match command {
            Command::Find { query, mode, question, .. } => (*query, *mode, question.clone()),
            Command::Providers { query, .. } => return Some(*query),
            _ => return None,
        };
        let mode = OverlayKind::from(mode);
        let words = match (self.preferred.remove(&query), &question) {
            (Some(words), _) => words,
            (None, Question::Name(name)) if self.watched.iter().all(|it| it.mode != mode) => {
                name.as_str().to_owned()
            }
            (None, _) => return None,
        };
        self.watched.retain(|watched| watched.mode != mode);
        self.begun = Some(Note::Searching {
            node: index(peer),
            words: words.clone(),
            mode: mode.node_name(),
        });
        self.watched.push(Watched {
            query,
            peer,
            mode,
            path: Path::new(index(peer), mode, &question),
            question,
            words,
            began_at: at,
            last_message_at: at,
            asks: Vec::new(),
            result: None,
        });
        Some(query)
    }
}

impl Watched {
    /// Adds a message that has arrived, if it belongs to the search.
    fn add(&mut self, at: Time, from: PeerId, to: PeerId, message: &Message) -> bool {
        let belongs = self.may_be_about(from, to, message)
            && self.path.add(
                index(from),
                index(to),
                &MessageFacts::of_overlay(message),
                millis(at),
            );
        if belongs && self.result.as_ref().is_none_or(|(end, _)| at < *end + 10 * QUIET_TIME) {
            self.last_message_at = at;
        }
        belongs
    }

    /// Whether nothing in a message shows that it belongs to another search.
    fn may_be_about(&self, from: PeerId, to: PeerId, message: &Message) -> bool {
        let fits = |hits: &[Hit]| hits.iter().all(|hit| self.question.is_answered_by(&hit.item));
        match message {
            Message::Content(content::Message::Ask { request, .. }) => {
                from == self.peer && self.asks.contains(request)
            }
            Message::Content(content::Message::Have { request, .. }) => {
                to == self.peer && self.asks.contains(request)
            }
            Message::Flood(flood::Message::Hit { hits, .. })
            | Message::Superpeer(superpeer::Message::Hit { hits, .. }) => fits(hits),
            Message::Flood(flood::Message::Query { question, .. })
            | Message::Superpeer(superpeer::Message::Query { question, .. }) => {
                *question == self.question
            }
            Message::Index(central::Message::Ask { question, .. }) => {
                from == self.peer && *question == self.question
            }
            Message::Kademlia(kademlia::Message::FindValue { key, .. }) => {
                from == self.peer && *key == search_key(&self.question)
            }
            Message::Chord(_) | Message::Index(_) | Message::Kademlia(_) => {
                [from, to].contains(&self.peer)
            }
            Message::Content(_) | Message::Flood(_) | Message::Other(_) | Message::Superpeer(_) => {
                true
            }
        }
    }

    fn into_record(self) -> Option<Search> {
        let (ended_at, Event::Found { result, cost, .. }) = self.result? else { return None };
        Some(Search {
            node: index(self.peer),
            words: self.words,
            mode: self.mode.node_name(),
            key: self.path.key,
            holders: result.iter().flatten().map(|hit| index(hit.holder.peer)).collect(),
            failure: result.err().map(|failure| failure.to_string()),
            hops: Some(cost.hops),
            messages: self.path.messages,
            latency_ms: ended_at.since(self.began_at).as_secs_f64() * 1_000.0,
            path: self.path.hops,
        })
    }
}
