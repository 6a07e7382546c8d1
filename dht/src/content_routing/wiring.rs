//! How a peer's overlays are configured. Real nodes and simulated peers both take their parameters
//! from a [`Wiring`], in which one interval, the *round*, sets the pace of all maintenance traffic.

mod bounds;

use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_machine::Rng;

pub use self::bounds::OutOfRange;
use super::Params;
use crate::OverlayKind;
use crate::overlay::{Node, ProviderKey, Quorum};
use crate::plugin::OverlayType;
use crate::search::flood::Strategy;
use crate::search::superpeer::ElectionRule;
use crate::search::{Sampling, flood, index, superpeer};
use crate::{Contact, chord, kademlia, plugin};

/// The overlays of a network, and the settings that all its peers share.
#[derive(Clone, Debug)]
pub struct Wiring {
    /// The added overlays.
    pub added: Vec<&'static OverlayType>,
    /// Whether peers run Chord.
    pub chord: bool,
    /// Whether peers search by flooding.
    pub flood: bool,
    /// The servers of the index, if peers use one.
    pub index: Option<Vec<Node>>,
    /// Whether peers run Kademlia.
    pub kademlia: bool,
    /// Kademlia's defences against Sybils.
    pub defences: kademlia::Defences,
    /// Whether peers search at superpeers.
    pub superpeer: bool,
    /// The interval of Chord's maintenance. The others are multiples of it.
    pub round: Duration,
    /// The time after which an unanswered request has failed.
    pub timeout: Duration,
    /// The longest delay from one peer to the next.
    pub hop: Duration,
    /// The number of nodes of a DHT that store a provider record. One must confirm it.
    pub replicas: u8,
    /// The length of Chord's successor lists. They are longer if the replicas need that.
    pub successors: usize,
    /// Whether Chord's lookups use the whole successor list, and not only the fingers.
    pub shortcut: bool,
    /// The number of fingers that Chord checks in a round.
    pub fingers_per_round: u16,
    /// The size of Kademlia's buckets.
    pub k: u8,
    /// The number of parallel requests of a lookup in Kademlia.
    pub alpha: u8,
    /// The maximum number of leaves of a superpeer.
    pub leaves: u16,
    /// The number of superpeers of a leaf.
    pub redundancy: usize,
    /// The number of other superpeers to which a superpeer forwards a query.
    pub superpeer_degree: usize,
    /// The number of random peers to which a peer forwards a flood. With `None`, it uses its
    /// connections instead, and does not replace them.
    pub flood_degree: Option<usize>,
    /// The greatest time to live of a query, in hops.
    pub ttl: u8,
    /// How a flood spreads.
    pub spread: Spread,
}

/// The strategies of a flood that users can choose by name (Lv et al. 2002).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Spread {
    /// To all neighbours.
    Flood,
    /// In an expanding ring.
    Ring,
    /// By random walkers.
    Walks,
}

/// What sets one peer apart from the others of its network.
#[derive(Clone, Debug)]
pub struct Member {
    /// This peer.
    pub own: Node,
    /// Its public key and addresses.
    pub contact: Contact,
    /// Its capacity as a superpeer, in kilobytes a second.
    pub capacity: u32,
    /// Whether it begins the overlays at once, because it knows nobody to join.
    pub is_first: bool,
    /// The seed of its random choices. It must be new at each start.
    pub seed: (u64, u64),
}

/// All that content routing needs to start.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The built-in overlays.
    pub parts: Params,
    /// The added overlays.
    pub added: Vec<plugin::Params>,
    /// Kademlia's defences against Sybils.
    pub defences: kademlia::Defences,
    /// The key with which this peer signs its provider records. With one, it takes only signed
    /// records from others.
    pub key: Option<ProviderKey>,
    /// The shortest interval between two checks for other parts of the overlays.
    pub round: Duration,
    /// How a flood spreads whose search names no time to live.
    pub strategy: Strategy,
    /// How long a search waits for the holders that it asks.
    pub timeout: Duration,
}

impl Default for Wiring {
    /// No overlays, and the settings of real nodes.
    fn default() -> Self {
        Self {
            added: Vec::new(),
            chord: false,
            flood: false,
            index: None,
            kademlia: false,
            defences: kademlia::Defences::default(),
            superpeer: false,
            round: ROUND,
            timeout: TIMEOUT,
            hop: Duration::from_millis(100),
            // If five of twenty peers are killed at once, all five replicas are lost in one of
            // 15,504 cases. With three replicas, all would be lost in one of 114 cases.
            replicas: 5,
            successors: SUCCESSORS,
            shortcut: true, // As in `chord::Params`.
            fingers_per_round: 2,
            k: 20,    // Kademlia's paper, section 2.2.
            alpha: 3, // Section 2.3.
            // Testbeds have some ten peers. With thirty leaves there would be only one superpeer.
            leaves: 8,
            redundancy: 2,         // Yang and Garcia-Molina 2003, section 5.1.
            superpeer_degree: 8,   // As in `superpeer::Params`.
            flood_degree: Some(8), // As in `Sampling`.
            ttl: TTL,
            spread: Spread::Flood,
        }
    }
}

/// In Chord's paper it is 30 s, but the user of a testbed waits for the repair.
const ROUND: Duration = Duration::from_secs(1);
/// Enough for a peer that must be dialled first.
const TIMEOUT: Duration = Duration::from_secs(2);
/// As in `chord::Params`.
const SUCCESSORS: usize = 8;
/// As in Gnutella 0.4.
const TTL: u8 = 7;
/// A peer starts an overlay itself if it has no connection after this many rounds, or has not been
/// admitted to the overlay after twice as many.
const BEGIN_AFTER_ROUNDS: u32 = 5;
/// The rounds between two shuffles of a view.
const SHUFFLE_ROUNDS: u32 = 10;
/// The rounds between two heartbeats of a superpeer or leaf.
const SUPERPEER_BEAT_ROUNDS: u32 = 2;
/// The rounds between two heartbeats of an index's client.
const INDEX_BEAT_ROUNDS: u32 = 5;
/// The rounds between two repairs of the entries in Chord.
const REPAIR_ROUNDS: u32 = 60;

impl Member {
    /// A peer with a household's uplink of 8 Mbit/s, which joins others.
    pub const fn new(own: Node, contact: Contact, seed: (u64, u64)) -> Self {
        Self { own, contact, capacity: 1_000, is_first: false, seed }
    }

    fn rng(&self, purpose: &str) -> Rng {
        Rng::new(self.seed.0, self.seed.1, purpose)
    }
}

impl Wiring {
    /// Turns an overlay on. An index has no servers yet, and libp2p's Kademlia is up to the host.
    pub fn join(&mut self, overlay: OverlayKind) {
        match overlay {
            OverlayKind::Chord => self.chord = true,
            OverlayKind::Flood => self.flood = true,
            OverlayKind::Index => self.index = Some(Vec::new()),
            OverlayKind::KademliaLab => self.kademlia = true,
            OverlayKind::KademliaLibp2p => {}
            OverlayKind::Other(name) => self.added.extend(crate::plugin::find(name)),
            OverlayKind::Superpeer => self.superpeer = true,
        }
    }

    /// The setup of one peer.
    ///
    /// # Panics
    ///
    /// If `replicas` is 0 or above [`Quorum::REPLICAS_MAX`].
    pub fn setup(&self, member: &Member) -> Setup {
        let Self { defences, round, timeout, ttl, .. } = *self;
        let own = member.own;
        let parts = Params {
            begin_after: if member.is_first { Duration::ZERO } else { BEGIN_AFTER_ROUNDS * round },
            chord: self.chord.then(|| self.chord_params(member)),
            contact: member.contact.clone(),
            flood: self.flood.then(|| flood::Params {
                hop_wait: self.hop,
                sampling: self.flood_degree.map(|degree| self.sampling(degree)),
                ttl_max: ttl,
                ..flood::Params::new(own, member.rng("flood"))
            }),
            index: self.index.as_ref().map(|servers| index::Params {
                answer_wait: timeout,
                beat: INDEX_BEAT_ROUNDS * round,
                ..index::Params::new(own, servers.clone(), member.rng("index"))
            }),
            kademlia: self.kademlia.then(|| kademlia::Params {
                alpha: self.alpha,
                k: self.k,
                request_time: timeout,
                ..kademlia::Params::new(own, member.rng("kademlia"))
            }),
            own,
            records: Quorum::new(1, self.replicas).expect("`replicas` must be within its bounds"),
            superpeer: self.superpeer.then(|| self.superpeer_params(member)),
        };
        let added = |overlay: &&'static OverlayType| {
            let seed = member.rng("added").next_u64();
            let tag = synod_machine::registry::tag_of(overlay.about().name);
            plugin::Params {
                overlay,
                own,
                rng: Rng::new(seed, u16::from_le_bytes(tag).into(), "added"),
            }
        };
        let added = self.added.iter().map(added).collect();
        Setup { parts, added, defences, key: None, round, strategy: self.strategy(), timeout }
    }

    /// How a flood spreads whose search names no time to live.
    pub fn strategy(&self) -> Strategy {
        match self.spread {
            Spread::Flood => Strategy::flood(self.ttl),
            Spread::Ring => Strategy::ring(1, 2, self.ttl),
            Spread::Walks => Strategy::walks(),
        }
    }

    /// The length of Chord's successor lists if only the number of replicas is chosen.
    pub fn usual_successors(replicas: u8) -> usize {
        SUCCESSORS.max(usize::from(replicas).saturating_sub(1))
    }

    fn chord_params(&self, member: &Member) -> chord::Params {
        let usual = chord::Params::new(member.own, member.rng("chord"));
        chord::Params {
            fingers_per_round: self.fingers_per_round,
            repair: usual.repair.min(REPAIR_ROUNDS * self.round).max(2 * self.round),
            replicas: self.replicas,
            round: self.round,
            shortcut: self.shortcut,
            successors: self.successors.max(usize::from(self.replicas).saturating_sub(1)),
            time_out: self.timeout,
            ..usual
        }
    }

    fn superpeer_params(&self, member: &Member) -> superpeer::Params {
        let beat = SUPERPEER_BEAT_ROUNDS * self.round;
        let rule = ElectionRule {
            claim_wait: self.round,
            leaves_low: (self.leaves / 6).max(2),
            // Long enough to meet its neighbours. If they have room, it was not needed.
            role_min: 2 * beat,
            uptime_min: Duration::ZERO,
            ..ElectionRule::DEFAULT
        };
        let usual = superpeer::Params::new(member.own, member.capacity, member.rng("superpeer"));
        superpeer::Params {
            beat,
            degree: self.superpeer_degree,
            election: rule,
            hop_wait: self.hop,
            leaves_max: self.leaves,
            redundancy: self.redundancy,
            sampling: Some(self.sampling(Sampling::new(Vec::new()).view_max)),
            ttl_max: self.ttl,
            ..usual
        }
    }

    fn sampling(&self, view_max: usize) -> Sampling {
        let usual = Sampling::new(Vec::new());
        let length = usual.length.min(view_max.div_ceil(2));
        Sampling { length, period: SHUFFLE_ROUNDS * self.round, view_max, ..usual }
    }
}

impl From<Params> for Setup {
    fn from(parts: Params) -> Self {
        Self {
            parts,
            added: Vec::new(),
            defences: kademlia::Defences::default(),
            key: None,
            round: ROUND,
            strategy: Strategy::flood(TTL),
            timeout: TIMEOUT,
        }
    }
}
