//! Adds what only the simulator sees to the results of searches.

use synod_dht::{Id, Kademlia, OverlayKind};
use synod_machine::PeerId;
use synod_sim::NetOf;

use super::{OverlayHost, online_count, routing};
use crate::log::searches::{CensorshipResults, OverlayCounts, SearchResults, Superpeers};
use crate::trial::Trial;

impl OverlayHost {
    /// The results of the plan's searches so far, for each overlay.
    pub(crate) fn results(&self, net: &NetOf<Trial>) -> Vec<SearchResults> {
        let modes = self.plan.modes.iter().filter(|_| self.plan.searches.is_some());
        modes.map(|mode| self.results_of(net, &[*mode])).collect()
    }

    /// The same for all overlays together.
    pub(crate) fn pooled_results(&self, net: &NetOf<Trial>) -> SearchResults {
        self.results_of(net, &self.plan.modes)
    }

    pub(crate) fn superpeers(&self, net: &NetOf<Trial>) -> Superpeers {
        Superpeers::of(&self.plan, &leaves(net), online_count(net))
    }

    fn results_of(&self, net: &NetOf<Trial>, modes: &[OverlayKind]) -> SearchResults {
        let ends: usize = net.peers().map(|peer| net.neighbours(peer).count()).sum();
        let counts = OverlayCounts {
            online: online_count(net),
            leaves: leaves(net),
            degree: ends as f64 / net.len() as f64,
            tallies: self.attribution.tallies.clone(),
            records: self.attribution.records,
        };
        let results = self.searches.results(modes, &counts);
        let censorship = results.censorship.and_then(|it| self.censorship_results(net, modes, it));
        SearchResults { censorship, ..results }
    }

    /// Adds what only the simulator sees of a censorship in these overlays.
    fn censorship_results(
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

/// The number of leaves of each superpeer.
pub(crate) fn leaves(net: &NetOf<Trial>) -> Vec<u32> {
    let all = net.peers().filter_map(|peer| routing(net, peer)?.superpeer());
    all.filter(|it| it.is_superpeer()).map(|it| it.leaves().len() as u32).collect()
}
