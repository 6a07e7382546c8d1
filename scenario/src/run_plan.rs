//! A [`RunPlan`] is a [`Plan`] with all else that a scenario can ask for.

use std::collections::BTreeSet;
use std::ops::{Deref, DerefMut};

use synod_machine::PeerId;
use synod_peer::Gossip;

use crate::Plan;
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
}

impl RunPlan {
    /// Whether the peers have a chain.
    pub const fn has_chain(&self) -> bool {
        self.has_chain
    }

    /// Whether a peer stores and checks whole blocks.
    pub fn is_full(&self, peer: PeerId) -> bool {
        self.has_chain && !self.light.contains(&peer)
    }

    /// The overlays and searches, if the peers have any.
    pub const fn overlays(&self) -> Option<&OverlayPlan> {
        self.overlays.as_ref()
    }

    /// The number of full peers.
    pub(crate) fn full_count(&self) -> u32 {
        if self.has_chain { self.graph.peer_count() - self.light.len() as u32 } else { 0 }
    }

    /// The first field of the scenario that a [`Plan`] cannot express, if any.
    pub(crate) fn field_beyond_base(&self) -> Option<&'static str> {
        let fields = [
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
        Self { base, has_chain: true, light: BTreeSet::new(), tree: None, overlays: None }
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
