//! Which overlays read each parameter, and which values it can have. Parameters have the names of a
//! scenario's fields.

use alloc::format;
use alloc::string::String;

use super::Wiring;
use crate::chord::SUCCESSORS_MAX;
use crate::gossip::DESCRIPTORS_MAX;
use crate::overlay::Quorum;
use crate::search::flood::TTL_MAX;
use crate::search::superpeer;

/// A parameter whose value is not allowed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutOfRange {
    /// The parameter.
    pub name: &'static str,
    /// The values that it can have.
    pub expected: String,
    /// Its value.
    pub got: usize,
}

impl Wiring {
    /// The overlays that would read a parameter, if none of them runs.
    pub fn missing_reader(&self, name: &str) -> Option<&'static str> {
        let (runs, readers) = match name {
            "alpha" | "detection" | "k" | "regions" => (self.kademlia, "kademlia-lab"),
            "fingers-per-round" | "shortcut" | "successors" => (self.chord, "chord"),
            "flood-degree" | "flood-strategy" => (self.flood, "flood"),
            "hop" | "ttl" => (self.flood || self.superpeer, "flood or superpeer"),
            "leaves" | "redundancy" | "superpeer-degree" => (self.superpeer, "superpeer"),
            "replicas" => (self.chord || self.kademlia, "chord or kademlia-lab"),
            "servers" => (self.index.is_some(), "index"),
            _ => return None,
        };
        (!runs).then_some(readers)
    }

    /// Checks the counts among the parameters of the overlays that run.
    pub fn check(&self) -> Result<(), OutOfRange> {
        let replicas = usize::from(self.replicas);
        let replicas_max = usize::from(Quorum::REPLICAS_MAX);
        for (name, got, min, max) in [
            ("replicas", replicas, 1, replicas_max),
            ("successors", self.successors, replicas.max(2) - 1, SUCCESSORS_MAX),
            ("fingers-per-round", self.fingers_per_round.into(), 1, 256),
            ("k", self.k.into(), replicas, replicas_max),
            ("alpha", self.alpha.into(), 1, replicas_max),
            ("leaves", self.leaves.into(), 1, u16::MAX.into()),
            ("redundancy", self.redundancy, 1, superpeer::REDUNDANCY_MAX),
            ("superpeer-degree", self.superpeer_degree, 1, superpeer::DEGREE_MAX),
            ("flood-degree", self.flood_degree.unwrap_or(0), 0, DESCRIPTORS_MAX),
            ("ttl", self.ttl.into(), 1, TTL_MAX.into()),
        ] {
            if self.missing_reader(name).is_some() || (min..=max).contains(&got) {
                continue;
            }
            let mut expected = format!("{min} to {max}");
            // Only the replicas raise a minimum above 1.
            if (1..min).contains(&got) {
                expected += &format!(", or fewer `replicas` than {replicas}");
            }
            return Err(OutOfRange { name, expected, got });
        }
        Ok(())
    }
}
