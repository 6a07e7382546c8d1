//! Tags each message of a distributed hash table with the purpose for which it was sent. Queries
//! and maintenance use the same kinds of messages, so their costs could not be told apart
//! otherwise.
//!
//! [`Tagged`] wraps the protocol and adds the purpose to its messages. The purpose is not encoded
//! and does not count in a message's length. A request gets the purpose of the host's latest
//! outstanding command for the same key. A response gets the purpose of its request.

use std::borrow::Borrow;

use serde::{Deserialize, Serialize};
use synod_dht::overlay::QueryId;
use synod_dht::{Chord, Id, Kademlia, chord, kademlia};
use synod_machine::{Effect, Input, Key, Out, Protocol, Time, Wire};

/// The purpose of a message: [`STORE_KIND`], [`QUERY_KIND`], or `None` for maintenance of tables
/// and replicas.
type Purpose = Option<&'static str>;

/// How the purpose of a message is determined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MessageRole {
    /// A response has the purpose of its request.
    Response,
    /// A request has the purpose of the host's command for this key.
    Request(Id),
    /// The message belongs to maintenance.
    Other,
}

/// A request that the host has made.
pub(super) struct HostRequest {
    query: QueryId,
    key: Id,
    purpose: Purpose,
}

/// A protocol whose messages can be tagged.
pub(super) trait Classify: Protocol {
    /// The request that a command begins.
    fn started_request(command: &Self::Command) -> Option<HostRequest>;

    /// The request that an event completes.
    fn finished_request(event: &Self::Event) -> Option<QueryId>;

    /// How the purpose of a message is determined.
    fn role(message: &Self::Message) -> MessageRole;
}

impl Classify for Chord {
    fn started_request(command: &chord::Command) -> Option<HostRequest> {
        match command {
            chord::Command::Get { query, key, .. } => {
                Some(HostRequest { query: *query, key: *key, purpose: Some(QUERY_KIND) })
            }
            chord::Command::Put { query, key, .. } => {
                Some(HostRequest { query: *query, key: *key, purpose: Some(STORE_KIND) })
            }
            chord::Command::Join { .. } | chord::Command::Leave | chord::Command::Lookup { .. } => {
                None
            }
        }
    }

    fn finished_request(event: &chord::Event) -> Option<QueryId> {
        match event {
            chord::Event::Got { query, .. } | chord::Event::Put { query, .. } => Some(*query),
            chord::Event::Joined { .. } | chord::Event::Left | chord::Event::LookedUp { .. } => {
                None
            }
        }
    }

    fn role(message: &chord::Message) -> MessageRole {
        use chord::Message as M;
        match message {
            M::Fetch { key, .. } | M::FetchAfter { key, .. } | M::Store { key, .. } => {
                MessageRole::Request(*key)
            }
            M::Route { key, .. } | M::Step { key, .. } => MessageRole::Request(*key),
            M::Fetched { .. } | M::Stored { .. } => MessageRole::Response,
            M::Helpless { .. } | M::Next { .. } | M::Owner { .. } | M::Routed { .. } => {
                MessageRole::Response
            }
            M::Between { .. } | M::Hello { .. } | M::Leave | M::Ping { .. } | M::Pong { .. } => {
                MessageRole::Other
            }
            M::Same { .. } | M::Stable { .. } | M::Stabilise { .. } => MessageRole::Other,
            M::Offer { .. } | M::Table { .. } | M::Tabled { .. } | M::Wanted { .. } => {
                MessageRole::Other
            }
        }
    }
}

impl Classify for Kademlia {
    fn started_request(command: &kademlia::Command) -> Option<HostRequest> {
        match command {
            kademlia::Command::Get { query, key, .. } => {
                Some(HostRequest { query: *query, key: *key, purpose: Some(QUERY_KIND) })
            }
            kademlia::Command::Put { query, key, .. } => {
                Some(HostRequest { query: *query, key: *key, purpose: Some(STORE_KIND) })
            }
            kademlia::Command::Join { .. } | kademlia::Command::Lookup { .. } => None,
        }
    }

    fn finished_request(event: &kademlia::Event) -> Option<QueryId> {
        match event {
            kademlia::Event::Got { query, .. } | kademlia::Event::Stored { query, .. } => {
                Some(*query)
            }
            kademlia::Event::Found { .. } | kademlia::Event::Joined { .. } => None,
        }
    }

    fn role(message: &kademlia::Message) -> MessageRole {
        use kademlia::Message as M;
        match message {
            M::FindNode { target: key, .. }
            | M::FindValue { key, .. }
            | M::FindValueAfter { key, .. }
            | M::Store { key, .. } => MessageRole::Request(*key),
            M::Nodes { .. } | M::Stored { .. } | M::Values { .. } => MessageRole::Response,
            M::Ping { .. } | M::Pong { .. } => MessageRole::Other,
        }
    }
}

/// A message with its purpose. In the statistics, the purpose replaces the message's kind, except
/// for maintenance.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "M: Wire")]
pub(super) struct TaggedMessage<M> {
    message: M,
    #[serde(skip)]
    purpose: Purpose,
}

/// The kind of all messages that are sent to store an entry.
pub(super) const STORE_KIND: &str = "publication";
/// The kind of all messages that are sent to read entries.
pub(super) const QUERY_KIND: &str = "question";

impl<M: Wire> Wire for TaggedMessage<M> {
    const BYTES_MAX: usize = M::BYTES_MAX;

    fn kind(&self) -> &'static str {
        self.purpose.unwrap_or_else(|| self.message.kind())
    }
}

/// A protocol whose messages are tagged.
pub(super) struct Tagged<P: Classify> {
    inner: P,
    /// The host's outstanding requests, the latest last.
    outstanding: Vec<HostRequest>,
    /// The effects of the inner protocol.
    effects: Out<P>,
}

impl<P: Classify> Borrow<P> for Tagged<P> {
    fn borrow(&self) -> &P {
        &self.inner
    }
}

impl<P: Classify> Tagged<P> {
    /// Tags a message that the inner protocol sends. `handled` is the purpose of the message that
    /// it is handling.
    fn tag(&self, message: P::Message, handled: Purpose) -> TaggedMessage<P::Message> {
        let purpose = match P::role(&message) {
            MessageRole::Response => handled,
            MessageRole::Request(key) => {
                let request = self.outstanding.iter().rfind(|request| request.key == key);
                request.and_then(|request| request.purpose)
            }
            MessageRole::Other => None,
        };
        TaggedMessage { message, purpose }
    }

    /// Forwards the effects of the inner protocol. `handled` is the purpose of the message that
    /// caused them.
    fn forward_effects(&mut self, handled: Purpose, out: &mut Out<Self>) {
        let mut effects = std::mem::take(&mut self.effects);
        for effect in effects.drain() {
            match effect {
                Effect::Broadcast { to, message } => out.broadcast(to, self.tag(message, handled)),
                Effect::Cancel(timer) => out.cancel(timer),
                Effect::Emit(event) => {
                    let finished = P::finished_request(&event);
                    self.outstanding.retain(|request| Some(request.query) != finished);
                    out.emit(event);
                }
                Effect::Forget(key) => out.forget(key),
                Effect::Persist { key, record } => out.persist(key, record),
                Effect::Reject { peer, reason } => out.reject(peer, reason),
                Effect::Send { to, message } => out.send(to, self.tag(message, handled)),
                Effect::Set { timer, at } => out.set(timer, at),
            }
        }
        self.effects = effects;
    }
}

impl<P: Classify> Protocol for Tagged<P> {
    type Params = P::Params;
    type Message = TaggedMessage<P::Message>;
    type Timer = P::Timer;
    type Command = P::Command;
    type Event = P::Event;
    type Record = P::Record;

    fn restore(params: P::Params, disk: impl Iterator<Item = (Key, P::Record)>) -> Self {
        Self { inner: P::restore(params, disk), outstanding: Vec::new(), effects: Out::new() }
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        self.inner.start(now, &mut self.effects);
        self.forward_effects(None, out);
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        let mut handled = None;
        let input = match input {
            Input::Command(command) => {
                self.outstanding.extend(P::started_request(&command));
                Input::Command(command)
            }
            Input::Message { from, message } => {
                handled = message.purpose;
                Input::Message { from, message: message.message }
            }
            Input::PeerDown(peer) => Input::PeerDown(peer),
            Input::PeerUp(peer) => Input::PeerUp(peer),
            Input::Timer(timer) => Input::Timer(timer),
        };
        self.inner.handle(now, input, &mut self.effects);
        self.forward_effects(handled, out);
    }

    fn check(&self) {
        self.inner.check();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(byte: u8) -> Id {
        Id::from(synod_machine::Bytes([byte; 32]))
    }

    #[test]
    fn requests_and_their_responses_get_the_purpose_of_the_command() {
        use synod_dht::Node;
        use synod_dht::overlay::Quorum;
        use synod_machine::{PeerId, Rng};
        let own = Node { id: id(1), peer: PeerId(1) };
        let disk = std::iter::empty();
        let mut node =
            Tagged::<Chord>::restore(chord::Params::new(own, Rng::new(1, 0, "test")), disk);
        let quorum = Quorum::new(1, 3).expect("one of three is a quorum");
        let get = chord::Command::Get { query: QueryId(7), key: id(9), quorum };
        node.outstanding.extend(Chord::started_request(&get));
        let step = |key| chord::Message::Step { number: 1, key, count: 3, avoid: vec![] };
        assert_eq!(node.tag(step(id(9)), None).kind(), QUERY_KIND);
        assert_eq!(
            node.tag(step(id(8)), Some(QUERY_KIND)).kind(),
            "chord_step",
            "no command has this key"
        );
        let next = chord::Message::Next { number: 1, node: own };
        assert_eq!(node.tag(next.clone(), Some(QUERY_KIND)).kind(), QUERY_KIND);
        assert_eq!(node.tag(next.clone(), None).kind(), "chord_next");
        assert_eq!(
            node.tag(chord::Message::Ping { number: 1 }, Some(QUERY_KIND)).kind(),
            "chord_ping"
        );
        assert_eq!(node.tag(next.clone(), Some(QUERY_KIND)).encoded_len(), next.encoded_len());
        // A node that has not joined a ring completes the request at once.
        let mut out = Out::new();
        node.handle(Time::ZERO, Input::Command(get), &mut out);
        assert!(node.outstanding.is_empty());
        assert_eq!(node.tag(step(id(9)), None).kind(), "chord_step");
    }
}
