//! The messages that decide a block, the latency of a transaction and the harm of an adversary, as
//! the engines' formulas have them.

use synod_dht::content_routing::Dht;
use synod_machine::Rng;
use synod_peer::{Gossip, GossipParams};
use synod_sim::model::LinkEnd;

use super::formulas::Run;
use crate::ScenarioPlan;
use crate::log::ratio;
use crate::metrics::Figure;

/// The messages per block that [`messages_to_decide`] predicts, as a run has sent them.
pub(super) fn measured_messages_to_decide(run: &Run<'_>) -> Figure {
    let votes = run.votes();
    if run.plan.chain.about().is_final() {
        return run.per_block(votes);
    }
    let pushes = BLOCK_PUSHES.iter().find_map(|kind| run.log.sent.get(*kind));
    let pushes = pushes.ok_or("no block was pushed, whole or compact")?;
    run.per_block(votes + pushes.messages)
}

/// The proposals and votes of a block, and its gossip unless it is final.
pub(super) fn messages_to_decide(plan: &ScenarioPlan) -> Figure {
    let votes = plan.chain.rule().votes_per_block();
    if plan.chain.about().is_final() {
        return votes.ok_or("the engine has no formula per block");
    }
    let gossip = plan.block_messages().ok_or("the gossip has no formula")?;
    Ok(gossip + votes.unwrap_or(0.0))
}

/// The latency of a client, in seconds.
pub(super) fn latency(plan: &ScenarioPlan) -> Figure {
    let about = plan.chain.about();
    if about.is_final() {
        return Ok(f64::from(about.message_delays.ok_or(NO_FORMULA)?) * mean_delay(plan));
    }
    let latency = match plan.blocks_above() {
        Some(blocks_above) => {
            let blocks = u32::try_from(blocks_above + 1).unwrap_or(u32::MAX);
            plan.chain.block_time().checked_mul(blocks)
        }
        None => plan.chain.rule().time_to_finality(),
    };
    Ok(latency.ok_or(NO_FORMULA)?.as_secs_f64())
}

const NO_FORMULA: &str = "the engine has no formula for it";
const BLOCK_PUSHES: [&str; 2] = ["compact_block", "push_block"];

impl ScenarioPlan {
    /// The number of messages that bring a block to all peers, if the gossip has a formula.
    ///
    /// A tree takes one for each peer but the first. In a flood or a mesh, each peer sends the
    /// block to all its neighbours except the one that it came from. With n peers and E edges, this
    /// makes 2E − (n − 1) messages.
    pub fn block_messages(&self) -> Option<f64> {
        let peers = self.graph.peer_count();
        let receivers = f64::from(peers) - 1.0;
        let degree_max = match &self.gossip {
            Gossip::Broadcast(it) if it.table == Dht::Kademlia && it.beta > 1 => return None,
            Gossip::Plain(GossipParams::Flood(_) | GossipParams::Host) => usize::MAX,
            Gossip::Plain(GossipParams::Mesh(mesh)) => mesh.degree_high,
            // Peers send a rumour to random neighbours until enough of them know it already.
            Gossip::Plain(GossipParams::Rumour(_)) => return None,
            _ => return Some(receivers),
        };
        let degrees: usize = (0..peers).map(|peer| self.graph.degree(peer).min(degree_max)).sum();
        Some(degrees as f64 - receivers)
    }
}

/// The mean delay of the links between validators, in seconds.
fn mean_delay(plan: &ScenarioPlan) -> f64 {
    let validators = || plan.validators().nodes().map(|peer| peer.0);
    let regions =
        plan.links.assign_regions(plan.graph.peer_count(), &mut Rng::new(plan.seed, 0, "regions"));
    let end = |peer: u32| LinkEnd { peer, region: regions[peer as usize] };
    let pairs = validators()
        .enumerate()
        .flat_map(|(earlier, one)| validators().take(earlier).map(move |other| (one, other)));
    let delays: Vec<f64> = pairs
        .map(|(one, other)| plan.links.base_latency(end(one), end(other)) as f64 / 1e9)
        .collect();
    ratio(delays.iter().sum(), delays.len() as f64).unwrap_or(0.0)
}

/// The share of the honest blocks that the Byzantine validators orphan.
pub(super) fn honest_stale_rate(plan: &ScenarioPlan) -> Figure {
    let mut behaviours = plan.adversaries.values();
    let first = behaviours.next().ok_or("the run has no Byzantine validator")?;
    if behaviours.any(|other| other != first) {
        return Err("the Byzantine validators have several behaviours");
    }
    let rate = plan.chain.honest_stale_rate(first.name(), plan.adversaries.len());
    rate.ok_or("the adversary has no formula for this network")
}
