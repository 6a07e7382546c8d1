//! The values on the messages that searches use, from which a reader can retrace a search.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_dht::content_routing::{Message, search_key};
use synod_dht::search::{Hit, Question, flood, index, superpeer};
use synod_dht::{Id, Node, chord, content, kademlia};
use synod_machine::Wire as _;

use crate::observation::{ShortId, short_id};

/// The kind by which a reader asks for the messages that have [`SearchFacts`].
pub const SEARCH_KIND: &str = "search";

/// What a message tells about a search. A DHT sends the same messages for its maintenance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchFacts {
    /// What the message does.
    pub step: SearchStep,
    /// Whether it answers a request of its receiver.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_answer: bool,
    /// The number that a request shares with its answer, and a query with its copies and hits.
    pub number: u32,
    /// The key that a request or query is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Id>,
    /// The overlay ids of the nodes that an answer or hit names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<ShortId>,
    /// The number of records or items in an answer or hit; in Chord's routing, of the key's
    /// replicas.
    pub results: usize,
}

/// What a message of a search does. An answer has the step of its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SearchStep {
    /// A random walker asks whether to go on.
    Check,
    /// Brings what a query or walker has found towards the searching node.
    Hit,
    /// Asks a holder for its matching items.
    Holder,
    /// Asks the server of an index.
    Index,
    /// A message of a plugin's search.
    Plugin,
    /// A query that is flooded.
    Query,
    /// Reads provider records in a DHT.
    Read,
    /// Asks a node of a DHT for nodes that are closer to the key.
    Route,
    /// Stores a provider record in Kademlia, as a reader does to cache it.
    Store,
    /// A query that walks at random.
    Walk,
}

impl SearchFacts {
    /// Describes a message, unless no search sends its kind.
    pub fn of(message: &Message) -> Option<Self> {
        Some(match message {
            Message::Chord(message) => Self::of_chord(message)?,
            Message::Content(content::Message::Ask { request, question }) => {
                Self::request(SearchStep::Holder, *request, search_key(question))
            }
            Message::Content(content::Message::Have { request, items }) => {
                Self::answer(SearchStep::Holder, *request, &[], items.len())
            }
            Message::Flood(flood::Message::Check { id }) => {
                Self::new(SearchStep::Check, *id as u32)
            }
            Message::Flood(flood::Message::Checked { id, goes_on }) => {
                Self::answer(SearchStep::Check, *id as u32, &[], usize::from(!goes_on))
            }
            Message::Flood(flood::Message::Hit { id, hits, .. })
            | Message::Superpeer(superpeer::Message::Hit { id, hits, .. }) => {
                Self { is_answer: false, ..Self::hits(SearchStep::Hit, *id as u32, hits) }
            }
            Message::Flood(flood::Message::Query { id, question, .. })
            | Message::Superpeer(superpeer::Message::Query { id, question, .. }) => {
                Self::query(SearchStep::Query, *id, question)
            }
            Message::Flood(flood::Message::Walk(walk)) => {
                Self::query(SearchStep::Walk, walk.id, &walk.question)
            }
            Message::Index(index::Message::Answer { request, hits }) => {
                Self::hits(SearchStep::Index, *request, hits)
            }
            Message::Index(index::Message::Ask { request, question }) => {
                Self::request(SearchStep::Index, *request, search_key(question))
            }
            Message::Kademlia(message) => Self::of_kademlia(message)?,
            Message::Other(message) => {
                let kinds = message.overlay()?.about().search_messages;
                kinds.contains(&message.kind()).then(|| Self::new(SearchStep::Plugin, 0))?
            }
            Message::Content(_) | Message::Flood(_) | Message::Index(_) | Message::Superpeer(_) => {
                return None;
            }
        })
    }

    fn of_chord(message: &chord::Message) -> Option<Self> {
        use SearchStep::{Read, Route};
        use chord::Message as M;
        Some(match message {
            M::Fetch { number, key } | M::FetchAfter { number, key, .. } => {
                Self::request(Read, *number, *key)
            }
            M::Fetched { number, entries } => Self::answer(Read, *number, &[], entries.len()),
            M::Helpless { number } => Self::answer(Route, *number, &[], 0),
            M::Next { number, node } => Self::answer(Route, *number, &[*node], 0),
            M::Owner { number, node, more } => {
                let replicas = [&[*node], &more[..]].concat();
                Self::answer(Route, *number, &replicas, replicas.len())
            }
            M::Step { number, key, .. } => Self::request(Route, *number, *key),
            _ => return None,
        })
    }

    fn of_kademlia(message: &kademlia::Message) -> Option<Self> {
        use SearchStep::{Read, Route, Store};
        use kademlia::Message as M;
        Some(match message {
            M::FindNode { request, target, .. } => Self::request(Route, *request, *target),
            M::FindValue { request, key, .. } | M::FindValueAfter { request, key, .. } => {
                Self::request(Read, *request, *key)
            }
            M::Nodes { request, nodes } => Self::answer(Route, *request, nodes, 0),
            M::Ping { .. } | M::Pong { .. } => return None,
            M::Store { request, key, .. } => Self::request(Store, *request, *key),
            M::Stored { request, is_kept } => {
                Self::answer(Store, *request, &[], usize::from(*is_kept))
            }
            M::Values { request, values, nodes } => {
                Self::answer(Read, *request, nodes, values.len())
            }
        })
    }

    const fn new(step: SearchStep, number: u32) -> Self {
        Self { step, is_answer: false, number, key: None, nodes: Vec::new(), results: 0 }
    }

    fn request(step: SearchStep, number: u32, key: Id) -> Self {
        Self { key: Some(key), ..Self::new(step, number) }
    }

    /// Half of a query's random id is enough to tell it from others, and fits a number of JSON.
    fn query(step: SearchStep, id: u64, question: &Question) -> Self {
        Self::request(step, id as u32, search_key(question))
    }

    fn answer(step: SearchStep, number: u32, nodes: &[Node], results: usize) -> Self {
        let nodes = nodes.iter().map(|node| short_id(node.id)).collect();
        Self { is_answer: true, nodes, results, ..Self::new(step, number) }
    }

    fn hits(step: SearchStep, number: u32, hits: &[Hit]) -> Self {
        let mut holders = Vec::new();
        for hit in hits {
            if !holders.contains(&hit.holder) {
                holders.push(hit.holder);
            }
        }
        Self::answer(step, number, &holders, hits.len())
    }
}
