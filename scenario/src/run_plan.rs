//! A [`RunPlan`] is a [`Plan`] with all else that a scenario can ask for.

use std::collections::BTreeSet;
use std::ops::{Deref, DerefMut};

use synod_ledger::SecretKey;
use synod_machine::{PeerId, Rng};
use synod_peer::{Gossip, GossipParams};

use crate::Plan;
use crate::config::Action;
use crate::overlay::OverlayPlan;

/// The plan of one run. It dereferences to the part that is a [`Plan`].
#[derive(Clone, Debug)]
pub struct RunPlan {
    pub(crate) base: Plan,
    /// If not, the plan's chain stays at its genesis, and no peer has it.
    pub(crate) has_chain: bool,
    /// The peers that store headers only.
    pub(crate) light: BTreeSet<PeerId>,
    /// The gossip, if [`Plan::gossip`] cannot name it.
    pub(crate) tree: Option<Gossip>,
    pub(crate) overlays: Option<OverlayPlan>,
    /// The actions that [`Plan::deeds`] cannot express, each with the number of deeds before it.
    pub(crate) further_actions: Vec<(usize, Action)>,
    /// See [`Scenario::real_signatures`](crate::Scenario::real_signatures).
    pub(crate) has_real_signatures: bool,
    pub(crate) warnings: Vec<String>,
}

impl RunPlan {
    /// Whether the peers have a chain.
    pub const fn has_chain(&self) -> bool {
        self.has_chain
    }

    /// What the scenario's files have and is not used, such as a column of a table.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Whether a peer stores and checks whole blocks.
    pub fn is_full(&self, peer: PeerId) -> bool {
        self.has_chain && !self.light.contains(&peer)
    }

    /// The overlays and searches, if the peers have any.
    pub const fn overlays(&self) -> Option<&OverlayPlan> {
        self.overlays.as_ref()
    }

    /// All actions, in the order in which they are due.
    pub fn actions(&self) -> Vec<Action> {
        self.action_numbers().into_iter().map(|number| self.action(number)).collect()
    }

    /// The gossip of a peer, with its own random stream.
    pub fn gossip_of(&self, peer: PeerId) -> Gossip {
        let rng = Rng::new(self.seed, u64::from(peer.0), "gossip");
        let mut gossip = self.tree.clone().unwrap_or_else(|| Gossip::Plain(self.gossip.clone()));
        match &mut gossip {
            Gossip::Broadcast(params) => params.rng = rng,
            Gossip::Plain(GossipParams::Flood(params)) => params.rng = rng,
            Gossip::Plain(GossipParams::Mesh(params)) => params.rng = rng,
            Gossip::Plain(GossipParams::Rumour(params)) => {
                params.rng = rng;
                params.own = peer;
            }
            Gossip::Plumtree(params) => params.rng = rng,
            _ => {}
        }
        gossip
    }

    /// A key as it signs in the simulator.
    pub(crate) fn simulated(&self, key: SecretKey) -> SecretKey {
        if self.has_real_signatures { key } else { key.simulated() }
    }

    /// Adds a drawn action, which is due after all others.
    pub(crate) fn add_action(&mut self, action: Action) {
        match action.deed() {
            Some(deed) => self.base.deeds.push(deed),
            None => self.further_actions.push((self.base.deeds.len(), action)),
        }
    }

    /// The numbers of all actions, in the order in which they are due. A deed's number is its
    /// index, and those of the further actions follow.
    pub(crate) fn action_numbers(&self) -> Vec<usize> {
        let deeds = self.deeds.len();
        let mut numbers: Vec<usize> = (0..deeds + self.further_actions.len()).collect();
        numbers.sort_by_key(|&number| match number.checked_sub(deeds) {
            Some(index) => (self.further_actions[index].0, false),
            None => (number, true),
        });
        numbers
    }

    pub(crate) fn action(&self, number: usize) -> Action {
        match self.deeds.get(number) {
            Some((at, deed)) => Action::of_deed(*at, deed),
            None => self.further_actions[number - self.deeds.len()].1.clone(),
        }
    }

    /// Replaces an action by one of the same kind.
    pub(crate) fn replace_action(&mut self, number: usize, action: Action) {
        match action.deed() {
            Some(deed) => self.base.deeds[number] = deed,
            None => self.further_actions[number - self.base.deeds.len()].1 = action,
        }
    }

    /// The number of full peers.
    pub(crate) fn full_count(&self) -> u32 {
        if self.has_chain { self.graph.peer_count() - self.light.len() as u32 } else { 0 }
    }

    /// The first field of the scenario that a [`Plan`] cannot express, if any.
    pub(crate) fn field_beyond_base(&self) -> Option<&'static str> {
        let fields = [
            (!self.further_actions.is_empty(), "actions"),
            (!self.has_chain, "chain.enabled"),
            (self.tree.is_some(), "gossip.kind"),
            (!self.light.is_empty(), "light"),
            (self.overlays.is_some(), "overlays"),
        ];
        fields.into_iter().find_map(|(is_set, field)| is_set.then_some(field))
    }
}

impl From<Plan> for RunPlan {
    fn from(base: Plan) -> Self {
        Self {
            base,
            has_chain: true,
            light: BTreeSet::new(),
            tree: None,
            overlays: None,
            further_actions: Vec::new(),
            has_real_signatures: false,
            warnings: Vec::new(),
        }
    }
}

impl Deref for RunPlan {
    type Target = Plan;

    fn deref(&self) -> &Plan {
        &self.base
    }
}

impl DerefMut for RunPlan {
    fn deref_mut(&mut self) -> &mut Plan {
        &mut self.base
    }
}
