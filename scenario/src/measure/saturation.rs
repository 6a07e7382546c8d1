//! Finds the [`Saturation`] of a simulated run.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Deserialize;
use synod_consensus::Chain;
use synod_consensus::engine::params_of;
use synod_machine::PeerId;
use synod_sim::{BusyShare, Resource, World};

use super::Saturation;
use crate::log::{Bound, Busiest, ratio};
use crate::measure::{RunLog, log_so_far};
use crate::trial::{LimitLog, Sample};
use crate::{Found, Trial};

impl Saturation {
    /// That of a run until now, without the idle time before and after its load.
    pub fn so_far(world: &World<Trial>) -> Self {
        Self::under_load(world, &log_so_far(world))
    }

    pub(super) fn under_load(world: &World<Trial>, log: &RunLog) -> Self {
        let samples = world.experiment().recorder().load_samples();
        let start = Sample::default();
        let now = world.experiment().recorder().sample(world.net());
        let end = log.under_load().map_or(now.at, |time| time.end);
        let is_nearer = |last: &&Sample| last.at.0.abs_diff(end.0) < now.at.0.abs_diff(end.0);
        let first = samples.first.as_ref().unwrap_or(&start);
        let last = samples.last.as_ref().filter(is_nearer).unwrap_or(&now);
        // A bound may be the reason why the run is idle.
        let bounds = bounds(&start.limits, &now.limits);
        Self { bounds, ..Self::between(world, first, last) }.with_backlog(log)
    }

    pub(super) fn between(world: &World<Trial>, first: &Sample, last: &Sample) -> Self {
        let chain = world.experiment().chain();
        let shares = last.busy.shares_since(&first.busy);
        let leader = leader(first, last);
        let kinds = shares.chunk_by(|one, other| one.resource == other.resource);
        let mut busy = Vec::from_iter(kinds.map(|shares| busiest(world, shares, leader)));
        busy.sort_by(|one, other| other.share.total_cmp(&one.share));

        let mut blocks = world.experiment().observed().main_chain().split_off(1);
        blocks.retain(|block| (first.at..=last.at).contains(&block.at));
        let count = blocks.len();
        blocks.retain(|block| block.payments > 0);
        let share_of = |is_full: &dyn Fn(&Found) -> bool| {
            let full = blocks.iter().filter(|block| is_full(block)).count();
            ratio(full as f64, count as f64).unwrap_or(0.0)
        };
        Self {
            in_turn: busy.iter().filter_map(|overall| in_turn(overall, first, last)).collect(),
            busy,
            full_blocks: if last.limits.has_derived_blocks {
                0.0
            } else {
                share_of(&|block| has_most_bytes(block, chain))
            },
            full_batches: batch_max(chain).map_or(0.0, |max| {
                share_of(&|block| block.payments + chain.bundling().transactions(1) > max)
            }),
            bounds: bounds(&first.limits, &last.limits),
            carried_share: None,
            cores: None,
        }
    }
}

/// How busy a kind of resource was at the leaders in their turns, if that is at least twice the
/// share of any one node, and if turns fill most of the time.
fn in_turn(overall: &Busiest, first: &Sample, last: &Sample) -> Option<Busiest> {
    let [before, after] = [first, last].map(|sample| &sample.limits.turns);
    let Busiest { resource, peer, .. } = *overall;
    let seconds = after.seconds - before.seconds;
    let busy_before = before.busy_seconds.get(&resource).copied().unwrap_or(0.0);
    let share = ratio(after.busy_seconds.get(&resource)? - busy_before, seconds)?.min(1.0);
    let has_turns = 2.0 * seconds > last.at.since(first.at).as_secs_f64();
    let place = format!("each leader's {} in its turn", resource.name());
    (has_turns && share > 2.0 * overall.share).then_some(Busiest { resource, peer, place, share })
}

/// Whether a block has no room for one more transaction like its own.
fn has_most_bytes(block: &Found, chain: &Chain) -> bool {
    let payments = (block.payments / chain.bundling().transactions(1)).max(1);
    block.bytes + block.bytes / payments > chain.rules().payload_bytes_max()
}

/// The most transactions of a proposal, if the engine has this parameter.
fn batch_max(chain: &Chain) -> Option<usize> {
    usize::deserialize(params_of(chain.genesis()).get("batch_max")?).ok()
}

/// The peer that has led for most of the time.
fn leader(first: &Sample, last: &Sample) -> Option<PeerId> {
    let before: BTreeMap<PeerId, Duration> = first.limits.terms(first.at);
    let mut terms = last.limits.terms(last.at).into_iter();
    let term = terms.find(|(peer, term)| {
        let term = term.saturating_sub(before.get(peer).copied().unwrap_or_default());
        2 * term > last.at.since(first.at)
    });
    term.map(|(peer, _)| peer)
}

/// Names the greatest of the shares of one kind, which are sorted by peer.
fn busiest(world: &World<Trial>, shares: &[BusyShare], leader: Option<PeerId>) -> Busiest {
    let greater =
        |one: BusyShare, other: BusyShare| if other.share > one.share { other } else { one };
    let mut top = shares.iter().copied().fold(shares[0], greater);
    let alike = Vec::from_iter(shares.iter().filter(|it| it.share >= ALIKE * top.share));
    let find = |peer: PeerId| {
        let index = alike.binary_search_by_key(&peer, |it| it.peer).ok()?;
        Some(*alike[index])
    };
    let net = world.net();
    let are_alike = |is_meant: &dyn Fn(PeerId) -> bool| {
        let online = || net.peers().filter(|peer| is_meant(*peer) && net.is_up(*peer));
        online().count() > 1 && online().all(|peer| find(peer).is_some())
    };
    let validators = world.experiment().scenario_plan().validators();
    let name = top.resource.name();
    let place = if top.resource == Resource::SharedCores {
        format!("the {name}")
    } else if validators.count() < net.len() && are_alike(&|_| true) {
        format!("all nodes' {name}s")
    } else if are_alike(&|peer| validators.contains(peer)) {
        format!("all validators' {name}s")
    } else if let Some(of_leader) = leader.and_then(find).filter(|it| it.share >= top.share - TIE) {
        top = of_leader;
        format!("the leader's {name}")
    } else if alike.len() > 1 {
        format!("the {name}s of node {} and {} more", top.peer.0, alike.len() - 1)
    } else {
        format!("the {name} of node {}", top.peer.0)
    };
    Busiest { resource: top.resource, peer: top.peer.0, place, share: top.share }
}

/// A resource with this part of the greatest share is as busy.
const ALIKE: f64 = 0.9;
/// The leader is named even if another peer's share is greater by so little.
const TIE: f64 = 0.01;

fn bounds(first: &LimitLog, last: &LimitLog) -> Vec<Bound> {
    let due = last.due - first.due;
    let is_limit = |(bound, count): &(&Bound, &u64)| {
        let stopped = **count - first.stopped.get(*bound).copied().unwrap_or(0);
        stopped > 0 && 100 * stopped >= due
    };
    last.stopped.iter().filter(is_limit).map(|(bound, _)| *bound).collect()
}
