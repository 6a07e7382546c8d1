//! What the ids of a run's Sybils have cost, and what the honest nodes have noticed.

use serde::Serialize;
use synod_dht::{Id, Kademlia, OverlayKind};
use synod_machine::PeerId;
use synod_sim::NetOf;

use crate::Trial;
use crate::overlay::{OverlayHost, Search, routing};
use crate::plan::OverlayPlan;

/// The figures of a censorship in one overlay. Those of alarms are 0 without Kademlia's detection.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct CensorshipResults {
    /// The number of Sybils.
    pub sybils: u32,
    /// Those whose ids are closer to the item's key than all honest ones.
    pub closest: u32,
    /// The identities that the attacker has tried. Without a DHT, it tries none.
    pub tries: u64,
    /// The searches for the item that have inspected the nodes closest to its key.
    pub inspected: u64,
    /// Those that have raised an alarm.
    pub detected: u64,
    /// The inspections of other keys, with no Sybil among their k closest nodes, that honest nodes
    /// remember at the end.
    pub clean: u64,
    /// Those that have raised an alarm.
    pub false_alarms: u64,
    /// The honest nodes' mean estimate of the number of nodes, if they have defences.
    pub network_size: Option<f64>,
}

impl CensorshipResults {
    /// What these searches tell, if the plan has a censorship.
    pub(in crate::overlay) fn of(plan: &OverlayPlan, searches: &[&Search]) -> Option<Self> {
        let alarms = || searches.iter().filter_map(|search| search.end.as_ref()?.is_alarm);
        Some(Self {
            sybils: plan.censorship()?.sybils.len() as u32,
            closest: 0,
            tries: 0,
            inspected: alarms().count() as u64,
            detected: alarms().filter(|is_alarm| *is_alarm).count() as u64,
            clean: 0,
            false_alarms: 0,
            network_size: None,
        })
    }
}

impl OverlayHost {
    /// Adds what only the simulator sees of a censorship in these overlays.
    pub(in crate::overlay) fn censorship_results(
        &self,
        net: &NetOf<Trial>,
        modes: &[OverlayKind],
        logged: CensorshipResults,
    ) -> Option<CensorshipResults> {
        let sybils = &self.plan.censorship()?.sybils;
        let key = self.plan.censored_key()?;
        let has_table = modes.iter().any(|mode| mode.table().is_some());
        let ground = || self.sybils.ground.values().filter(|_| has_table);
        let honest = if modes.contains(&OverlayKind::KademliaLab) { 0..sybils.start } else { 0..0 };
        let nodes = Vec::from_iter(honest.filter_map(|it| routing(net, PeerId(it))?.kademlia()));
        let clean: Vec<bool> = (nodes.iter().flat_map(|node| node.inspections()))
            .filter(|inspection| inspection.key != key && self.is_clean(inspection.key))
            .map(|inspection| inspection.is_alarm)
            .collect();
        let sizes = Vec::from_iter(nodes.iter().copied().filter_map(Kademlia::network_size));
        let sum: f64 = sizes.iter().map(|size| *size as f64).sum();
        Some(CensorshipResults {
            closest: ground().filter(|ground| ground.is_hit).count() as u32,
            tries: ground().map(|ground| ground.tries).sum(),
            clean: clean.len() as u64,
            false_alarms: clean.iter().filter(|is_alarm| **is_alarm).count() as u64,
            network_size: (!sizes.is_empty()).then(|| sum / sizes.len() as f64),
            ..logged
        })
    }

    /// Whether no Sybil is among the k nodes that are closest to a key.
    fn is_clean(&self, key: Id) -> bool {
        let sybil = self.plan.sybils().map(|peer| self.node(peer).id.xor(key)).min();
        let Some(sybil) = sybil else { return true };
        let mut closer = self.nodes.iter().filter(|node| node.id.xor(key) < sybil);
        closer.nth(usize::from(self.plan.wiring.k) - 1).is_some()
    }
}
