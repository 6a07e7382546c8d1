//! [`OverlayKind`]: the overlays and search protocols, by name.
//!
//! There are two Kademlias. The bare name `kademlia` means libp2p's on real nodes, and synod's own
//! in scenarios, which have no other. So each backend has its parser, and its names for files and
//! JSON. The [labels](OverlayKind::label) mean the same in both.

use alloc::format;
use alloc::vec::Vec;
use core::{fmt, iter};

use serde::de::{self, DeserializeSeed, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::content_routing::{Dht, Message, SearchMode};
use crate::plugin;

/// An overlay or a search protocol. Serde reads and writes the names of real nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OverlayKind {
    /// Chord.
    Chord,
    /// Searches by flooding.
    Flood,
    /// Searches at an index server.
    Index,
    /// libp2p's Kademlia, which runs on real nodes only.
    KademliaLibp2p,
    /// synod's own Kademlia.
    KademliaLab,
    /// The plugin with this name.
    Other(&'static str),
    /// Searches at superpeers.
    Superpeer,
}

impl OverlayKind {
    /// The built-in overlays.
    pub const BUILT_IN: [Self; 6] = [
        Self::Chord,
        Self::KademliaLibp2p,
        Self::KademliaLab,
        Self::Flood,
        Self::Superpeer,
        Self::Index,
    ];
    /// The built-in distributed hash tables.
    pub const DHTS: [Self; 3] = [Self::Chord, Self::KademliaLibp2p, Self::KademliaLab];
    /// The built-in unstructured searches.
    pub const SEARCHES: [Self; 3] = [Self::Flood, Self::Index, Self::Superpeer];
    /// The built-in overlays that run in the simulator.
    pub const SIMULATED: [Self; 5] =
        [Self::Chord, Self::Flood, Self::Index, Self::KademliaLab, Self::Superpeer];

    /// The overlays of this program: the built-in ones, and then the plugins.
    pub fn all() -> Vec<Self> {
        Self::with_plugins(&Self::BUILT_IN)
    }

    /// These overlays, and then the plugins of this program.
    pub fn with_plugins(built_in: &[Self]) -> Vec<Self> {
        let plugins = plugin::all().map(|overlay| Self::Other(overlay.about().name));
        built_in.iter().copied().chain(plugins).collect()
    }

    /// The name in text for people.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Chord => "chord",
            Self::Flood => "flood",
            Self::Index => "index",
            Self::KademliaLab => "kademlia-lab",
            Self::KademliaLibp2p => "kademlia-libp2p",
            Self::Other(name) => name,
            Self::Superpeer => "superpeer",
        }
    }

    /// The name in the files and the API of real nodes.
    pub const fn node_name(self) -> &'static str {
        if matches!(self, Self::KademliaLibp2p) { KADEMLIA } else { self.label() }
    }

    /// The name in scenarios and in their results.
    pub const fn scenario_name(self) -> &'static str {
        if matches!(self, Self::KademliaLab) { KADEMLIA } else { self.label() }
    }

    /// The overlay that real nodes know by this name or label.
    pub fn on_nodes(text: &str) -> Option<Self> {
        Self::all().into_iter().find(|kind| kind.node_name() == text || kind.label() == text)
    }

    /// The overlay that scenarios know by this name or label.
    pub fn in_scenarios(text: &str) -> Option<Self> {
        let mut kinds = Self::with_plugins(&Self::SIMULATED).into_iter();
        kinds.find(|kind| kind.scenario_name() == text || kind.label() == text)
    }

    /// The label of the overlay that scenarios know by this name. Any other text stays as it is.
    pub fn label_of(name: &str) -> &str {
        Self::in_scenarios(name).map_or(name, |kind| kind.label())
    }

    /// The distributed hash table, if this is one of synod's own.
    pub const fn table(self) -> Option<Dht> {
        match self {
            Self::Chord => Some(Dht::Chord),
            Self::KademliaLab => Some(Dht::Kademlia),
            Self::Flood | Self::Index | Self::KademliaLibp2p | Self::Other(_) | Self::Superpeer => {
                None
            }
        }
    }

    /// The overlay of a message, or `None` for the exchange of content.
    pub fn of_message<N>(message: &Message<N>) -> Option<Self> {
        match message {
            Message::Chord(_) => Some(Self::Chord),
            Message::Content(_) => None,
            Message::Flood(_) => Some(Self::Flood),
            Message::Index(_) => Some(Self::Index),
            Message::Kademlia(_) => Some(Self::KademliaLab),
            Message::Other(message) => Some(Self::Other(message.overlay()?.about().name)),
            Message::Superpeer(_) => Some(Self::Superpeer),
        }
    }

    /// Reads a list of distributed hash tables, for serde's `deserialize_with`.
    pub fn dhts<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Self>, D::Error> {
        deserializer.deserialize_seq(ListOf(&Self::DHTS))
    }

    /// Reads a list of unstructured searches and plugins, for serde's `deserialize_with`.
    pub fn searches<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Self>, D::Error> {
        deserializer.deserialize_seq(ListOf(&Self::with_plugins(&Self::SEARCHES)))
    }
}

/// Reads the name of one of these overlays. It refuses others while they are read, so that the
/// error has their position.
#[derive(Clone, Copy)]
struct OneOf<'a>(&'a [OverlayKind]);

impl<'de> DeserializeSeed<'de> for OneOf<'_> {
    type Value = OverlayKind;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<OverlayKind, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for OneOf<'_> {
    type Value = OverlayKind;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<OverlayKind, E> {
        OverlayKind::on_nodes(name).filter(|kind| self.0.contains(kind)).ok_or_else(|| {
            let known = Vec::from_iter(self.0.iter().map(|kind| format!("`{kind}`"))).join(", ");
            E::custom(format!("unknown variant `{name}`, expected one of {known}"))
        })
    }
}

/// Reads a list of such names.
struct ListOf<'a>(&'a [OverlayKind]);

impl<'de> Visitor<'de> for ListOf<'_> {
    type Value = Vec<OverlayKind>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a sequence")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        iter::from_fn(|| list.next_element_seed(OneOf(self.0)).transpose()).collect()
    }
}

const KADEMLIA: &str = "kademlia";

impl fmt::Display for OverlayKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.label())
    }
}

impl From<Dht> for OverlayKind {
    fn from(table: Dht) -> Self {
        match table {
            Dht::Chord => Self::Chord,
            Dht::Kademlia => Self::KademliaLab,
        }
    }
}

impl From<SearchMode> for OverlayKind {
    fn from(mode: SearchMode) -> Self {
        match mode {
            SearchMode::Flood { .. } => Self::Flood,
            SearchMode::Index => Self::Index,
            SearchMode::Other(name) => Self::Other(name),
            SearchMode::Superpeer { .. } => Self::Superpeer,
            SearchMode::Table(table, _) => table.into(),
        }
    }
}

impl Serialize for OverlayKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.node_name())
    }
}

impl<'de> Deserialize<'de> for OverlayKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        OneOf(&Self::all()).deserialize(deserializer)
    }
}

#[cfg(test)]
mod tests {
    use super::OverlayKind::{self, KademliaLab, KademliaLibp2p};

    #[test]
    fn the_bare_name_kademlia_depends_on_the_backend_and_the_labels_do_not() {
        let table = [
            ("kademlia", Some(KademliaLibp2p), Some(KademliaLab)),
            ("kademlia-lab", Some(KademliaLab), Some(KademliaLab)),
            ("kademlia-libp2p", Some(KademliaLibp2p), None),
            ("gnutella", None, None),
        ];
        for (name, on_nodes, in_scenarios) in table {
            assert_eq!(OverlayKind::on_nodes(name), on_nodes, "{name}");
            assert_eq!(OverlayKind::in_scenarios(name), in_scenarios, "{name}");
        }
    }

    #[test]
    fn each_backend_reads_the_names_that_it_writes() {
        for kind in OverlayKind::BUILT_IN {
            assert_eq!(OverlayKind::on_nodes(kind.node_name()), Some(kind));
        }
        for kind in OverlayKind::SIMULATED {
            assert_eq!(OverlayKind::in_scenarios(kind.scenario_name()), Some(kind));
        }
    }
}
