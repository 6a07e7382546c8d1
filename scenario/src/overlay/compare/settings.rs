//! [`ComparisonSettings`]: what the papers of the overlays choose differently, and a fair
//! comparison must not.

use std::time::Duration;

use synod_dht::search::{flood, index, superpeer};
use synod_machine::PeerId;
use synod_sim::model::ModelError;

/// The settings that all overlays of a comparison share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ComparisonSettings {
    /// How long a peer waits for the answer to a request. Floods allow half of it for each hop.
    pub timeout: Duration,
    /// The number of peers that know who has an item: replicas in a hash table, or index servers.
    pub replicas: u8,
    /// The number of superpeers of a leaf. With `None` it is `replicas`.
    pub redundancy: Option<u8>,
    /// The maximum number of leaves of a superpeer.
    pub leaves: u16,
    /// The number of other superpeers to which a superpeer forwards a query.
    pub superpeer_degree: u8,
    /// The number of hops after which a flood ends, among all peers or among superpeers.
    pub ttl: u8,
    /// Whether peers that flood shuffle their neighbours, and so replace those that they lose, as
    /// the other overlays repair their tables.
    pub replace_neighbours: bool,
    /// Whether the index servers stay online. Otherwise they leave and return like all peers.
    pub stable_servers: bool,
}

impl Default for ComparisonSettings {
    fn default() -> Self {
        Self {
            // TCP's first timeout (RFC 6298), and five of the longest round trips.
            timeout: Duration::from_secs(1),
            replicas: 3, // The usual N in DeCandia et al. 2007, "Dynamo", section 6.
            redundancy: None,
            leaves: 30, // The limit of LimeWire's ultrapeers.
            superpeer_degree: 8,
            ttl: 7, // Gnutella's default (Ripeanu, Foster and Iamnitchi 2002).
            replace_neighbours: true,
            stable_servers: false,
        }
    }
}

impl ComparisonSettings {
    /// Checks the settings for a network of this size.
    pub fn check(&self, peers: u32) -> Result<(), ModelError> {
        let invalid = |field: &str, expected: String, got: String| {
            Err(ModelError::Value { field: field.to_owned(), expected, got })
        };
        if !(TIMEOUT_MIN..=TIMEOUT_MAX).contains(&self.timeout) {
            return invalid(
                "timeout",
                format!("{TIMEOUT_MIN:?} to {TIMEOUT_MAX:?}"),
                format!("{:?}", self.timeout),
            );
        }
        // Peer 0 and the servers send no queries.
        let replicas_max = (index::SERVERS_MAX as u32).min(peers.saturating_sub(2));
        if !(1..=replicas_max).contains(&u32::from(self.replicas)) {
            return invalid("replicas", format!("1 to {replicas_max}"), self.replicas.to_string());
        }
        if !(1..=flood::TTL_MAX).contains(&self.ttl) {
            return invalid("ttl", format!("1 to {}", flood::TTL_MAX), self.ttl.to_string());
        }
        for (field, got, max) in [
            ("redundancy", self.redundancy.map_or(1, usize::from), superpeer::REDUNDANCY_MAX),
            ("leaves", self.leaves.into(), u16::MAX.into()),
            ("superpeer-degree", self.superpeer_degree.into(), superpeer::DEGREE_MAX),
        ] {
            if !(1..=max).contains(&got) {
                return invalid(field, format!("1 to {max}"), got.to_string());
            }
        }
        Ok(())
    }

    /// The index servers.
    pub(super) fn servers(&self) -> impl Iterator<Item = PeerId> + use<> {
        (1..=u32::from(self.replicas)).map(PeerId)
    }
}

/// The longest round trip of a comparison takes 180 ms.
const TIMEOUT_MIN: Duration = Duration::from_millis(200);
/// A longer timeout would outlast the time that remains after the last query.
const TIMEOUT_MAX: Duration = Duration::from_secs(30);
