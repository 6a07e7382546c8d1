//! Checks the overlays of a network that has healed: all searches have ended, Chord has one ring,
//! lookups end at the right node, searches find all holders, and superpeers are not too many.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use synod_dht::content_routing::Dht;
use synod_dht::overlay::PROVIDER_INTERVAL;
use synod_dht::search::flood::Strategy;
use synod_dht::search::{HITS_MAX, Question};
use synod_dht::{Id, Node, OverlayKind, plugin};
use synod_machine::{PeerId, Rng, Time};
use synod_sim::{NetOf, World};

use super::OracleRun;
use super::network::clocks_agree_at;
use crate::Trial;
use crate::log::searches::Search;
use crate::oracle::{CheckResult, Verdict};
use crate::plan::OverlayPlan;
use crate::trial::overlays::{OverlayHost, routing};

/// Overlays must recover within this many rounds, and added ones within this time.
const RECOVERY_ROUNDS: u32 = 150;
const RECOVERY_TIME_MIN: Duration = Duration::from_secs(100);
/// The number of searches and lookups in each overlay.
const EXAMS: usize = 6;
/// Without faults, a search ends within this many timeouts, after all hops of a flood.
const SEARCH_TIMEOUTS: u32 = 30;
/// The time between two looks at a search, and at the neighbours of all nodes.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);
/// There may be this many times as many superpeers as are needed, and two more.
const SUPERPEER_EXCESS: f64 = 1.5;

/// The numbers of searches, for a report.
pub(super) fn counts(world: &World<Trial>) -> Vec<(&'static str, u64)> {
    let Some(host) = world.experiment().overlays.as_ref().filter(|it| it.plan.searches.is_some())
    else {
        return Vec::new();
    };
    let (planned, exams): (Vec<_>, Vec<_>) =
        host.searches.all.iter().partition(|search| search.setting.is_some());
    let failed = planned.iter().filter(|it| it.end.as_ref().is_some_and(|end| !end.is_found));
    let hits = exams.iter().filter_map(|search| search.end.as_ref()).map(|end| end.peers.len());
    vec![
        ("failed searches", failed.count() as u64),
        ("hits after healing", hits.sum::<usize>() as u64),
        ("lost messages", world.net().stats().lost),
        ("searches", planned.len() as u64),
        ("searches after healing", exams.len() as u64),
    ]
}

impl OracleRun<'_> {
    pub(super) fn check_healed_overlays(&mut self, healed_at: Time) -> CheckResult {
        let overlays = self.world.experiment().overlays.as_ref();
        let Some(plan) = overlays.map(|host| host.plan.clone()) else { return Ok(()) };
        let Some(searches) = &plan.searches else { return Ok(()) };
        let mut recovery = RECOVERY_TIME_MIN.max(plan.wiring.round * RECOVERY_ROUNDS);
        // A record whose replicas have all crashed, or which went to the wrong ones while messages
        // were lost, is back when it is published again.
        let has_tables = plan.modes.iter().any(|mode| mode.table().is_some());
        let stats = self.world.net().stats();
        if has_tables && plan.catalogue().is_some() && stats.crashes + stats.lost > 0 {
            recovery += PROVIDER_INTERVAL;
        }
        let recovered_at = healed_at.max(clocks_agree_at(self.world)) + recovery;
        self.run_to(recovered_at.max(searches.until + search_time(&plan)))?;
        self.check_all()?;
        check_ended(self.world)?;
        // Where links go on losing messages, any search may fail.
        if !self.plan.links.loss().is_never() {
            return Ok(());
        }
        check_ring(self.host(), self.world.net())?;
        check_superpeers(self.host(), self.world.net())?;
        let mut rng = Rng::new(self.plan.seed, 0, "exams");
        for mode in plan.modes.iter().flat_map(|mode| [*mode; EXAMS]) {
            if let Some(table) = mode.table() {
                self.check_lookup(&plan, table, &mut rng)?;
            }
            self.check_search(&plan, mode, &mut rng)?;
        }
        self.check_all()
    }

    fn host(&self) -> &OverlayHost {
        self.world.experiment().overlays.as_ref().expect("the plan has overlays")
    }

    fn check_lookup(&mut self, plan: &OverlayPlan, table: Dht, rng: &mut Rng) -> CheckResult {
        let (trial, net) = self.world.parts_mut();
        let peer = PeerId(rng.below(net.len() as u64) as u32);
        let key = Id::random(rng);
        let host = trial.overlays.as_mut().expect("the plan has overlays");
        let number = host.look_up(net, peer, table, key);
        let search = self.await_end(plan, number, |_| {})?;
        match search.end.filter(|end| !end.is_found) {
            Some(end) => Err(Verdict::Diverged(format!(
                "in {}, node {} finds {:?} for {key:?}, but another node is responsible",
                search.mode, peer.0, end.peers
            ))),
            None => Ok(()),
        }
    }

    fn check_search(
        &mut self,
        plan: &OverlayPlan,
        mode: OverlayKind,
        rng: &mut Rng,
    ) -> CheckResult {
        let Some(catalogue) = plan.catalogue() else { return Ok(()) };
        let Some((peer, rank)) = catalogue.draw_search(rng, |_| true) else { return Ok(()) };
        let item = &catalogue.content.things[rank];
        let question = match rng.below(3) {
            0 => Question::Hash(item.hash),
            1 => Question::Name(item.name.clone()),
            _ => Question::Words(item.keywords.clone()),
        };
        let (trial, net) = self.world.parts_mut();
        let host = trial.overlays.as_mut().expect("the plan has overlays");
        let number = host.search(net, peer, mode, question, u16::MAX);
        // Views are shuffled meanwhile.
        let mut lasting = flood_neighbours(self.world.net());
        let search = self.await_end(plan, number, |net| {
            for (peer, now) in flood_neighbours(net) {
                lasting.entry(peer).or_default().retain(|neighbour| now.contains(neighbour));
            }
        })?;
        let reached = must_reach(self.host(), self.world.net(), &search, &lasting);
        let holders = &catalogue.holders[rank];
        let found = search.end.map(|end| end.peers).unwrap_or_default();
        let missed = holders.iter().find(|it| reached.contains(it) && !found.contains(it));
        // A server or superpeer names only so many.
        match missed.filter(|_| holders.len() <= HITS_MAX) {
            Some(missed) => Err(Verdict::NoProgress(format!(
                "in {mode}, node {} finds {} at {found:?}, and misses it at node {}",
                peer.0,
                item.name.as_str(),
                missed.0
            ))),
            None => Ok(()),
        }
    }

    /// Runs until a search has ended, and lets `look` see the network now and then.
    fn await_end(
        &mut self,
        plan: &OverlayPlan,
        number: usize,
        mut look: impl FnMut(&NetOf<Trial>),
    ) -> Result<Search, Verdict> {
        let deadline = self.now() + search_time(plan);
        let mut now = self.now();
        while self.host().searches.all[number].end.is_none() && now < deadline {
            now = now + LOOK_INTERVAL;
            self.run_to(now)?;
            look(self.world.net());
        }
        check_ended(self.world)?;
        Ok(self.host().searches.all[number].clone())
    }
}

fn search_time(plan: &OverlayPlan) -> Duration {
    /// An expanding ring waits for each of its floods, and walkers take up to 1,024 steps.
    const HOPS_MAX: u32 = 4_096;
    let flood = if plan.wiring.flood || plan.wiring.superpeer { HOPS_MAX } else { 0 };
    plan.wiring.timeout * SEARCH_TIMEOUTS + plan.wiring.hop * flood + plugin::SEARCH_TIME_MAX
}

fn check_ended(world: &World<Trial>) -> CheckResult {
    let Some(host) = &world.experiment().overlays else { return Ok(()) };
    match host.searches.all.iter().find(|search| host.is_open(world.net(), search)) {
        Some(Search { peer, mode, at, .. }) => Err(Verdict::NoProgress(format!(
            "the search of node {} in {mode}, which began at {at}, has not ended",
            peer.0
        ))),
        None => Ok(()),
    }
}

/// Checks the predecessor and all successors of each node.
fn check_ring(host: &OverlayHost, net: &NetOf<Trial>) -> CheckResult {
    let mut ring: Vec<Node> = net.peers().map(|peer| host.node(peer)).collect();
    ring.sort();
    for (index, node) in ring.iter().enumerate() {
        let Some(chord) = routing(net, node.peer).and_then(|it| it.chord()) else { continue };
        let others = || ring[index + 1..].iter().chain(&ring[..index]).copied();
        let expected =
            (others().next_back(), Vec::from_iter(others().take(host.plan.wiring.successors)));
        let got = (chord.predecessor(), chord.successors().to_vec());
        if got != expected {
            return Err(Verdict::Diverged(format!(
                "the predecessor and successors of {node:?} are {got:?}, expected {expected:?}"
            )));
        }
    }
    Ok(())
}

fn check_superpeers(host: &OverlayHost, net: &NetOf<Trial>) -> CheckResult {
    let superpeers = host.superpeers(net);
    if f64::from(superpeers.count) > SUPERPEER_EXCESS * superpeers.needed + 2.0 {
        return Err(Verdict::OverBounds(format!(
            "{} nodes are superpeers, and {:.1} are needed",
            superpeers.count, superpeers.needed
        )));
    }
    Ok(())
}

fn flood_neighbours(net: &NetOf<Trial>) -> BTreeMap<PeerId, Vec<PeerId>> {
    net.peers().filter_map(|peer| Some((peer, routing(net, peer)?.flood()?.neighbours()))).collect()
}

/// The nodes whose items a search must find. A query that takes a detour first may end early, so
/// only one with a hop for each node must reach all.
fn must_reach(
    host: &OverlayHost,
    net: &NetOf<Trial>,
    search: &Search,
    flood_neighbours: &BTreeMap<PeerId, Vec<PeerId>>,
) -> BTreeSet<PeerId> {
    let ttl = host.plan.wiring.ttl;
    let is_exhaustive = match search.mode {
        OverlayKind::Chord
        | OverlayKind::Index
        | OverlayKind::KademliaLab
        | OverlayKind::KademliaLibp2p => true,
        OverlayKind::Flood if host.plan.strategy == Strategy::flood(ttl) => {
            let hops = if usize::from(ttl) >= net.len() { usize::MAX } else { 1 };
            return within(hops, search.peer, flood_neighbours);
        }
        OverlayKind::Flood => false,
        OverlayKind::Other(name) => plugin::find(name).is_some_and(|it| it.about().is_exhaustive),
        OverlayKind::Superpeer => u32::from(ttl) >= host.superpeers(net).count,
    };
    if is_exhaustive { net.peers().collect() } else { BTreeSet::new() }
}

/// The nodes within so many hops of one.
fn within(hops: usize, from: PeerId, next: &BTreeMap<PeerId, Vec<PeerId>>) -> BTreeSet<PeerId> {
    let mut reached = BTreeSet::from([from]);
    let mut queue = VecDeque::from([(from, 0)]);
    while let Some((peer, distance)) = queue.pop_front().filter(|(_, distance)| *distance < hops) {
        let new = next.get(&peer).into_iter().flatten().filter(|other| reached.insert(**other));
        queue.extend(new.map(|other| (*other, distance + 1)));
    }
    reached
}
