//! The overlays and search protocols, which are selected by name.

use std::fmt;
use std::str::FromStr;

use synod_dht::added;
use synod_dht::content_routing::Dht;
use synod_sim::model::ModelError;

use crate::Scenario;
use crate::swarm::overlay;

/// An overlay or a search protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Overlay {
    /// Chord.
    Chord,
    /// Searches by flooding.
    Flood,
    /// Searches at an index server.
    Index,
    /// Kademlia.
    Kademlia,
    /// The added overlay with this name.
    Other(&'static str),
    /// Searches at superpeers.
    Superpeer,
}

impl Overlay {
    /// The built-in overlays and search protocols.
    pub const ALL: [Self; 5] =
        [Self::Chord, Self::Flood, Self::Index, Self::Kademlia, Self::Superpeer];

    /// The overlays of this program: the built-in ones, and then the added ones.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().chain(added::all().map(|overlay| Self::Other(overlay.about().name)))
    }

    /// The name in JSON and in files.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Chord => "chord",
            Self::Flood => "flood",
            Self::Index => "index",
            Self::Kademlia => "kademlia",
            Self::Other(name) => name,
            Self::Superpeer => "superpeer",
        }
    }

    /// The name in text for people. Unlike `kademlia`, it means the same on real nodes.
    pub const fn label(self) -> &'static str {
        if matches!(self, Self::Kademlia) { "kademlia-lab" } else { self.name() }
    }

    /// The label of the overlay with this name. Any other text stays as it is.
    pub fn label_of(name: &str) -> &str {
        if name == Self::Kademlia.name() { Self::Kademlia.label() } else { name }
    }

    /// The distributed hash table, if this is one.
    pub const fn table(self) -> Option<Dht> {
        match self {
            Self::Chord => Some(Dht::Chord),
            Self::Kademlia => Some(Dht::Kademlia),
            Self::Flood | Self::Index | Self::Other(_) | Self::Superpeer => None,
        }
    }

    /// Generates the scenario that the [swarm](crate::swarm) runs for a seed.
    pub fn scenario(self, seed: u64) -> Scenario {
        overlay::draw(self, seed)
    }
}

impl FromStr for Overlay {
    type Err = ModelError;

    fn from_str(name: &str) -> Result<Self, ModelError> {
        let found = Self::all().find(|overlay| overlay.label() == Self::label_of(name));
        let expected = match added::all().next() {
            Some(_) => "chord, flood, index, kademlia-lab, superpeer or an added overlay",
            None => "chord, flood, index, kademlia-lab or superpeer",
        };
        found.ok_or_else(|| ModelError::Form { expected, got: name.to_owned() })
    }
}

impl fmt::Display for Overlay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_overlay_has_a_name() {
        for overlay in Overlay::ALL {
            assert_eq!(overlay.name().parse(), Ok(overlay));
            assert_eq!(overlay.label().parse(), Ok(overlay));
        }
        let error = "gnutella".parse::<Overlay>().map_err(|error| error.to_string());
        assert_eq!(
            error,
            Err("expected chord, flood, index, kademlia-lab or superpeer, got `gnutella`"
                .to_owned())
        );
    }
}
