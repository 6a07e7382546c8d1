//! [Observations](crate::observation) with what only the engine can tell: the values on its
//! messages, and its own state. Hosts ask for these only while somebody watches.

mod items;
mod search;

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::Description;

pub use self::items::{Carried, ITEM_KIND};
pub use self::search::{SEARCH_KIND, SearchFacts, SearchStep};
use crate::observation::{MessageFacts, Observation, Observed, ShortId};
use crate::{Message, Peer};

/// A [`Detail`] with its time and place. `N` names a node.
pub type Detailed<N> = Observed<N, Detail<N>>;

/// An observation, or the state of an engine. `N` names a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Detail<N> {
    /// Something has happened.
    Observation {
        /// What has happened.
        #[serde(flatten)]
        what: Observation<N>,
        /// The values on a message that has arrived.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        text: Option<String>,
        /// The values on a message that searches use. Only real nodes tell them.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        search: Option<Box<SearchFacts>>,
        /// The blocks and transactions in a message. Only real nodes tell them.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        carries: Option<Box<Carried>>,
    },
    /// The engine's state has changed.
    Engine(EngineFacts),
}

/// The state of a node's engine.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "event", rename = "engine")]
pub struct EngineFacts {
    /// The node's [role](synod_consensus::engine::Role).
    pub role: Cow<'static, str>,
    /// What the engine calls a round, and the round's number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<(Cow<'static, str>, u64)>,
    /// The index of the round's leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<u8>,
    /// The rest. Of the vertices and marks, it has only the new ones.
    #[serde(flatten)]
    pub description: Description,
}

/// The kind by which a reader asks for [`EngineFacts`].
pub const ENGINE_KIND: &str = "engine";

impl<N> Detail<N> {
    /// Describes a message that has arrived.
    pub fn received(from: N, message: &Message, bytes: usize) -> Self {
        let text = if let Message::Replica(message) = message { message.describe() } else { None };
        let message = MessageFacts::of(message);
        Self::Observation {
            what: Observation::Receive { from, message, bytes },
            text,
            search: None,
            carries: None,
        }
    }

    /// Describes a message that is sent.
    pub fn sent(to: Vec<N>, message: &Message) -> Self {
        Observation::Send { to, message: MessageFacts::of(message) }.into()
    }

    /// Adds what the observed message tells about a search.
    pub fn with_search(mut self, message: &Message) -> Self {
        if let (Self::Observation { search, .. }, Message::Discovery(message)) =
            (&mut self, message)
        {
            *search = SearchFacts::of(message).map(Box::new);
        }
        self
    }

    /// Adds the blocks and transactions that the observed message carries.
    pub fn carrying(mut self, carried: Option<Carried>) -> Self {
        if let Self::Observation { carries, .. } = &mut self {
            *carries = carried.map(Box::new);
        }
        self
    }

    /// The observation, if it is one.
    pub const fn observation(&self) -> Option<&Observation<N>> {
        if let Self::Observation { what, .. } = self { Some(what) } else { None }
    }

    /// See [`Observation::is_of_kind`] and [`ENGINE_KIND`].
    pub fn is_of_kind(&self, kind: &str) -> bool {
        match self {
            Self::Observation { what, search, carries, .. } => {
                what.is_of_kind(kind)
                    || (search.is_some() && kind == SEARCH_KIND)
                    || (carries.is_some() && kind == ITEM_KIND)
            }
            Self::Engine(_) => kind == ENGINE_KIND,
        }
    }

    /// See [`Observation::rename`].
    pub fn rename<M>(self, f: impl Fn(N) -> Option<M>) -> Option<Detail<M>> {
        Some(match self {
            Self::Observation { what, text, search, carries } => {
                Detail::Observation { what: what.rename(f)?, text, search, carries }
            }
            Self::Engine(facts) => Detail::Engine(facts),
        })
    }
}

impl<N> From<Observation<N>> for Detail<N> {
    fn from(what: Observation<N>) -> Self {
        Self::Observation { what, text: None, search: None, carries: None }
    }
}

/// Looks at one peer's engine after each step, and tells what has changed.
#[derive(Clone, Debug, Default)]
pub struct EngineWatch {
    /// The last state, without vertices and marks.
    last: Option<EngineFacts>,
    vertices: BTreeSet<ShortId>,
    marks: BTreeSet<(ShortId, String)>,
}

impl EngineWatch {
    /// The engine's state, unless it is the same as at the last call, or the peer has no engine.
    pub fn look_at(&mut self, peer: &Peer) -> Option<EngineFacts> {
        let replica = peer.full_replica()?;
        let state = replica.engine_state();
        self.news(EngineFacts {
            role: state.role.name().into(),
            round: state.round.map(|round| (round.name.into(), round.number)),
            leader: state.leader.map(|leader| leader.0),
            description: replica.describe(),
        })
    }

    fn news(&mut self, mut facts: EngineFacts) -> Option<EngineFacts> {
        let mut vertices = core::mem::take(&mut facts.description.vertices);
        let known =
            core::mem::replace(&mut self.vertices, vertices.iter().map(|it| it.id).collect());
        vertices.retain(|vertex| !known.contains(&vertex.id));

        let mut marks = core::mem::take(&mut facts.description.marks);
        let all = marks.iter().map(|mark| (mark.id, mark.label.clone())).collect();
        let mut known = core::mem::replace(&mut self.marks, all);
        marks.retain(|mark| known.insert((mark.id, mark.label.clone())));

        if vertices.is_empty() && marks.is_empty() && self.last.as_ref() == Some(&facts) {
            return None;
        }
        self.last = Some(facts.clone());
        facts.description.vertices = vertices;
        facts.description.marks = marks;
        Some(facts)
    }
}
