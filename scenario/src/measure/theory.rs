//! The messages that decide a block and the latency of a payment, as the engines' papers have them.

use synod_dht::content_routing::Dht;
use synod_machine::Rng;
use synod_peer::{Gossip, GossipParams};
use synod_sim::model::LinkEnd;

use super::{Figures, MetricInfo, SentByKind, ratio};
use crate::ScenarioPlan;

/// The figures that stand beside theory, and those of theory.
pub const THEORY_METRICS: [MetricInfo; 3] = [
    (
        "messages_to_decide",
        "",
        Some(false),
        "messages per block that decide on it: proposals and votes, and the block's gossip unless \
         it is final",
    ),
    (
        "messages_to_decide_theory",
        "",
        None,
        "those messages by the engine's formula, without faults; for a gossip mesh, an upper bound",
    ),
    (
        "latency_theory",
        "s",
        None,
        "the client's latency by the engine's formula: mean link delays if blocks are final, \
         otherwise block times",
    ),
];

/// The numbers of votes and blocks in the measured window.
pub(super) struct Window {
    pub(super) votes: f64,
    pub(super) blocks: f64,
}

/// Sets the figures of a window.
pub(super) fn set_figures(
    figures: &mut Figures,
    plan: &ScenarioPlan,
    sent: &SentByKind,
    Window { votes, blocks }: Window,
) {
    let about = plan.chain.about();
    let votes_theory = plan.chain.rule().votes_per_block();
    if about.is_final() {
        figures.set("messages_to_decide", ratio(votes, blocks));
        figures.set("messages_to_decide_theory", votes_theory);
        figures.set(
            "latency_theory",
            about.message_delays.map(|count| f64::from(count) * mean_delay(plan)),
        );
    } else {
        let pushes = sent.get(BLOCK_PUSH).map(|count| count.messages as f64);
        figures.set("messages_to_decide", pushes.and_then(|pushes| ratio(votes + pushes, blocks)));
        figures.set(
            "messages_to_decide_theory",
            plan.block_messages().map(|it| it + votes_theory.unwrap_or(0.0)),
        );
        let latency = match plan.blocks_above() {
            Some(blocks_above) => plan
                .chain
                .block_time()
                .checked_mul(u32::try_from(blocks_above + 1).unwrap_or(u32::MAX)),
            None => plan.chain.rule().time_to_finality(),
        };
        figures.set("latency_theory", latency.map(|latency| latency.as_secs_f64()));
    }
}

const BLOCK_PUSH: &str = "push_block";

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
    let validators = plan.chain.genesis().engine.validators().len() as u32;
    let regions =
        plan.links.assign_regions(plan.graph.peer_count(), &mut Rng::new(plan.seed, 0, "regions"));
    let end = |peer: u32| LinkEnd { peer, region: regions[peer as usize] };
    let pairs = (0..validators).flat_map(|one| (0..one).map(move |other| (one, other)));
    let delays: Vec<f64> = pairs
        .map(|(one, other)| plan.links.base_latency(end(one), end(other)) as f64 / 1e9)
        .collect();
    ratio(delays.iter().sum(), delays.len() as f64).unwrap_or(0.0)
}
