//! The Sybils of a censorship, and the ids that they grind.

use std::collections::BTreeMap;
use std::ops::Range;

use synod_dht::Id;
use synod_dht::content_routing::{Dht, search_key};
use synod_dht::search::Question;
use synod_machine::PeerId;

use super::OverlayPlan;
use super::grinding::{Ground, Target};
use crate::keys::{identity, node_of};

/// The attack in a run.
#[derive(Clone, Debug)]
pub(crate) struct Censorship {
    /// The numbers of the Sybils.
    pub(crate) sybils: Range<u32>,
    /// The rank of the item.
    pub(crate) item: usize,
}

/// The identities that the attacker of a run has ground.
#[derive(Debug, Default)]
pub(crate) struct Sybils {
    /// The id of each Sybil, with the nonce of its identity.
    pub(crate) ground: BTreeMap<PeerId, Ground<u64>>,
}

/// The attacker gives up on an id after this many times the tries that one usually takes. That
/// happens for about one key in as many, which has an honest node very close to it.
const EFFORT_MAX: u64 = 100_000;

impl OverlayPlan {
    /// The nodes that sabotage searches from their start.
    pub fn sybils(&self) -> impl Iterator<Item = PeerId> + use<> {
        self.censorship().map_or(0..0, |censorship| censorship.sybils.clone()).map(PeerId)
    }

    /// The ids that Sybils need among honest nodes with these. `None` without a censorship, and
    /// without a DHT, where no id is better than another.
    pub fn sybil_target(&self, honest: &[Id]) -> Option<Target> {
        let tables: Vec<Dht> = self.modes.iter().filter_map(|mode| mode.table()).collect();
        let key = self.censored_key().filter(|_| !tables.is_empty())?;
        Some(Target::new(key, &tables, honest.iter().copied()))
    }

    pub(crate) fn censorship(&self) -> Option<&Censorship> {
        self.catalogue()?.censorship.as_ref()
    }

    /// The key that searches for the censored item read.
    pub(crate) fn censored_key(&self) -> Option<Id> {
        let item = &self.catalogue()?.content.things[self.censorship()?.item];
        Some(search_key(&Question::Name(item.name.clone())))
    }
}

impl Sybils {
    /// Grinds the ids of a plan's Sybils.
    pub(crate) fn grind(plan: &OverlayPlan, seed: u64) -> Self {
        let honest = plan.censorship().map_or(0, |censorship| censorship.sybils.start);
        let ids = Vec::from_iter((0..honest).map(|it| node_of(seed, PeerId(it)).id));
        let Some(target) = plan.sybil_target(&ids) else { return Self::default() };
        let grind = |peer| {
            let make = |nonce| (nonce, identity(seed, peer, nonce).id());
            (peer, target.grind(EFFORT_MAX * u64::from(honest), make))
        };
        // All nodes know the servers of an index by their ids.
        let is_server = |peer: &PeerId| plan.wiring.index.is_some() && plan.servers.contains(peer);
        Self {
            ground: plan
                .sybils()
                .filter(|peer| !is_server(peer))
                .map(grind)
                .collect::<BTreeMap<_, _>>(),
        }
    }

    /// The nonce of a node's identity.
    pub(crate) fn nonce(&self, peer: PeerId) -> u64 {
        self.ground.get(&peer).map_or(0, |ground| ground.value)
    }
}
