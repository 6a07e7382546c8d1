//! Chooses the witness: the node that a command asks if the user names none.
//!
//! When it is chosen, the witness has a chain at least as good as any other node's. If several
//! nodes qualify, the side of a partition with the most block producers wins. The order of the
//! nodes only breaks ties, so that consecutive commands on a healthy network ask the same node.
//!
//! If the engine chooses the head, a longer branch may lose. Nodes are then ranked by their final
//! blocks first, then by their side, and only then by the weight of their chain.

mod successor;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use synod_consensus::engine::{self, About};
use synod_load::ChainRank;
use synod_node::api::client::Client;
use synod_node::api::types::Faults;
use tokio::time::{Instant, timeout, timeout_at};

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::poll::Poll;
use crate::query::fork::Fork;
use crate::query::partition::{self, End, Separator};
use crate::query::reach::{NO_PEERS, ReachablePeer};
use crate::query::side;

/// A node that can be the witness.
#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    pub(crate) name: String,
    pub(crate) client: Client,
    /// A validator's stake, 1 for a full node of a chain without validators, and otherwise 0.
    pub(crate) weight: u64,
    /// The names of the nodes to which a topology gives it no link.
    pub(crate) unlinked: BTreeSet<String>,
}

/// The nodes among which a witness was chosen, and their state at that time.
#[derive(Clone, Debug)]
pub(crate) struct Choice {
    candidates: Vec<Candidate>,
    /// The names of the nodes on the witness's side of any partition.
    side: BTreeSet<String>,
    fork: Option<Fork>,
}

/// Reaches the witness. It is an error if no node answers.
pub async fn witness(network: &Network) -> Result<ReachablePeer, LocalnetError> {
    let peer = choose(candidates(network).await?).await?;
    Ok(ReachablePeer { changes: Some(network.watch()), ..peer })
}

/// The nodes that can be the witness now, at least one.
async fn candidates(network: &Network) -> Result<Vec<Candidate>, LocalnetError> {
    let mut indices = network.indices();
    let description = network.description();
    if description.is_on_demand() && description.validators.is_empty() {
        // In a devnet without validators, the user decides which side wins. Use the side that
        // `synod mine` extends.
        let side = side::reach_sides(network).await?.swap_remove(0);
        indices.retain(|index| side.has(&network.nodes()[*index].name));
    }
    let mut candidates = Vec::new();
    let mut last = NO_PEERS.to_owned();
    for index in indices {
        match network.check_machine(index).and_then(|()| network.check_not_paused(index)) {
            Ok(()) => candidates.push(candidate(network, index)),
            Err(error) => last = error.to_string(),
        }
    }
    if candidates.is_empty() {
        return Err(LocalnetError::NoPeerAnswers { last });
    }
    Ok(candidates)
}

pub(crate) fn candidate(network: &Network, index: NodeId) -> Candidate {
    let description = network.description();
    let node = &network.nodes()[index];
    let stake = |id: usize| description.chain.params.get("stakes")?.get(id)?.as_u64();
    let weight = match network.validators().id_of(index) {
        Some(id) => stake(id.0.into()).unwrap_or(1),
        None => u64::from(network.validators().is_empty() && !node.light),
    };
    let name = node.name.clone();
    let unlinked =
        network.nodes().iter().filter(|(other, _)| !network.nodes().can_link(index, *other));
    let unlinked = unlinked.map(|(_, other)| other.name.clone()).collect();
    Candidate { name, client: network.client(index), weight, unlinked }
}

/// Reaches the witness among these nodes. It is an error if none answers.
pub(crate) async fn choose(candidates: Vec<Candidate>) -> Result<ReachablePeer, LocalnetError> {
    let mut answers = ask_all(&candidates).await?;
    // A drained node is about to leave, and takes no transactions.
    if answers.iter().any(|answer| !answer.peer.status.drained && !answer.peer.status.light) {
        answers.retain(|answer| !answer.peer.status.drained);
    }
    let sides = sides(&answers);
    let mut standings = Vec::new();
    for side in &sides {
        let producers = side.iter().map(|index| u128::from(answers[*index].weight)).sum();
        standings.extend(side.iter().map(|&index| {
            let status = &answers[index].peer.status;
            let has_neighbours = status.peers > 0;
            Standing { index, chain: ChainRank::of(status), producers, has_neighbours }
        }));
    }
    if answers.iter().all(|answer| answer.peer.chooses_head()) {
        ignore_weights_of_smaller_sides(&mut standings);
    }
    let Shortlist { best, usual } = shortlist(&standings);
    let bar = ChainRank::of(&answers[best].peer.status);
    let mut peer = answers[usual].peer.clone();
    let mut index = usual;
    if !catches_up(&mut peer, &bar, CATCH_UP_TIME).await {
        peer = answers[best].peer.clone();
        index = best;
    }
    let side = sides.iter().filter(|side| side.contains(&index)).flatten();
    let side = side.map(|index| answers[*index].peer.name.clone()).collect();
    let fork = Fork::among(&Vec::from_iter(answers.iter().map(|answer| &answer.peer))).await;
    peer.choice = Some(Arc::new(Choice { candidates, side, fork }));
    Ok(peer)
}

impl ReachablePeer {
    /// Whether the node called `name` was unreachable from this witness when the witness was
    /// chosen.
    pub fn is_apart_from(&self, name: &str) -> bool {
        self.choice.as_ref().is_some_and(|choice| !choice.side.contains(name))
    }

    /// The fork that this node reports. For a witness, a fork found by comparing all candidates
    /// takes precedence.
    pub fn fork(&self) -> Option<Fork> {
        let of_all = self.choice.as_ref().and_then(|choice| choice.fork.clone());
        of_all.or_else(|| Fork::find(&[&self.status]))
    }

    fn chooses_head(&self) -> bool {
        engine::find(&self.status.chain.engine).is_some_and(About::chooses_head)
    }
}

/// How long a node may lag and still be the witness: several times the time that a block takes to
/// travel around the world.
pub const CATCH_UP_TIME: Duration = Duration::from_millis(500);

/// Groups the nodes that can reach each other. Nodes that do not answer are left out.
pub(crate) async fn connected_groups(candidates: &[Candidate]) -> Vec<Vec<ReachablePeer>> {
    let answers = ask_all(candidates).await.unwrap_or_default();
    let peers = |side: Vec<usize>| side.into_iter().map(|it| answers[it].peer.clone()).collect();
    sides(&answers).into_iter().map(peers).collect()
}

/// A candidate that has answered.
struct Answer {
    peer: ReachablePeer,
    weight: u64,
    unlinked: BTreeSet<String>,
    faults: Faults,
}

/// Asks all candidates and returns their answers in order. A node that hangs is left out. It is an
/// error if no node answers.
async fn ask_all(candidates: &[Candidate]) -> Result<Vec<Answer>, LocalnetError> {
    let mut asked = FuturesUnordered::new();
    for (index, candidate) in candidates.iter().enumerate() {
        asked.push(ask(index, candidate));
    }
    let mut answers = Vec::new();
    let mut last = NO_PEERS.to_owned();
    let mut deadline = None;
    loop {
        let next = match deadline {
            Some(deadline) => timeout_at(deadline, asked.next()).await.ok().flatten(),
            None => asked.next().await,
        };
        match next {
            Some(Ok(answer)) => {
                answers.push(answer);
                deadline.get_or_insert_with(|| Instant::now() + ANSWER_SPREAD_MAX);
            }
            Some(Err(error)) => last = error.to_string(),
            None if answers.is_empty() => return Err(LocalnetError::NoPeerAnswers { last }),
            None => break,
        }
    }
    answers.sort_by_key(|(index, _)| *index);
    Ok(answers.into_iter().map(|(_, answer)| answer).collect())
}

/// How long to wait for the other nodes after the first answer.
const ANSWER_SPREAD_MAX: Duration = Duration::from_secs(2);

async fn ask(index: usize, candidate: &Candidate) -> Result<(usize, Answer), LocalnetError> {
    let Candidate { name, client, weight, unlinked } = candidate.clone();
    let peer = ReachablePeer::reach(name, client).await?;
    // A node that does not allow fault injection has no faults.
    let faults = peer.client.faults().await.unwrap_or_default();
    Ok((index, Answer { peer, weight, unlinked, faults }))
}

/// The sides of a partition, as positions in `answers`. A link that loses all messages counts as
/// cut, because a node that receives nothing cannot keep up with its side.
fn sides(answers: &[Answer]) -> Vec<Vec<usize>> {
    let end = |position: usize| {
        let Answer { peer, faults, .. } = &answers[position];
        End { peer_id: &peer.status.peer_id, faults }
    };
    let are_linked = |one: usize, other: usize| {
        !answers[one].unlinked.contains(&answers[other].peer.name)
            && !Separator::CutOrLoss.separates(end(one), end(other))
    };
    partition::groups(0..answers.len(), are_linked)
}

/// The criteria by which a candidate is ranked.
struct Standing {
    index: usize,
    chain: ChainRank,
    /// The weight of the block producers on its side.
    producers: u128,
    has_neighbours: bool,
}

fn ignore_weights_of_smaller_sides(standings: &mut [Standing]) {
    let most = standings.iter().map(|it| it.producers).max().unwrap_or(0);
    for standing in standings.iter_mut().filter(|it| it.producers < most) {
        standing.chain.weight_digits = 0;
        standing.chain.weight.clear();
    }
}

/// The indices of the two nodes that can become the witness. They are often the same.
#[derive(Debug, PartialEq, Eq)]
struct Shortlist {
    /// The node with the best chain.
    best: usize,
    /// The node that would be chosen if all nodes had the best chain.
    usual: usize,
}

fn shortlist(standings: &[Standing]) -> Shortlist {
    let place = |it: &Standing| (it.producers, it.has_neighbours, Reverse(it.index));
    let best = standings.iter().max_by_key(|it| (&it.chain, place(it)));
    let usual = standings.iter().max_by_key(|it| (it.chain.is_full, it.chain.is_honest, place(it)));
    let [best, usual] = [best, usual].map(|it| it.expect("a node has answered").index);
    Shortlist { best, usual }
}

/// Waits up to `grace` for a node's chain to be as good as `bar`, and returns whether it is.
/// Updates the node's status.
async fn catches_up(peer: &mut ReachablePeer, bar: &ChainRank, grace: Duration) -> bool {
    let poll = Poll::endless().every(CATCH_UP_POLL);
    let catching_up = async {
        while ChainRank::of(&peer.status) < *bar {
            if let Ok(status) = peer.client.status().await {
                peer.status = status;
            }
            if ChainRank::of(&peer.status) < *bar {
                poll.again().await;
            }
        }
    };
    timeout(grace, catching_up).await.is_ok()
}

/// The interval between requests to a node that is behind.
const CATCH_UP_POLL: Duration = Duration::from_millis(20);

#[cfg(test)]
mod tests {
    use synod_ledger::Height;

    use super::*;

    fn chain(weight: &str) -> ChainRank {
        ChainRank {
            is_full: true,
            is_honest: true,
            is_settled: true,
            era: 1,
            final_height: None,
            weight_digits: weight.len(),
            weight: weight.to_owned(),
        }
    }

    #[test]
    fn where_votes_choose_the_head_a_longer_branch_of_a_smaller_side_does_not_count() {
        let mut standings =
            [(0, "10", 1), (1, "e", 3), (2, "f", 3)].map(|(index, weight, producers)| Standing {
                index,
                chain: chain(weight),
                producers,
                has_neighbours: true,
            });
        ignore_weights_of_smaller_sides(&mut standings);
        assert_eq!(shortlist(&standings), Shortlist { best: 2, usual: 1 });
    }

    #[test]
    fn the_chain_decides_then_the_side_and_last_the_order() {
        let light = ChainRank { is_full: false, ..chain("ff") };
        let byzantine = ChainRank { is_honest: false, ..chain("ff") };
        let loading = ChainRank { is_settled: false, ..chain("ff") };
        let finalised = ChainRank { final_height: Some(Height(8)), ..chain("1") };
        let table = [
            ("equal", [(chain("f"), 2), (chain("f"), 2)], 0, 0),
            ("behind", [(chain("f"), 2), (chain("10"), 2)], 1, 0),
            ("just cut off", [(chain("f"), 1), (chain("f"), 3)], 1, 1),
            ("cut off and ahead", [(chain("10"), 1), (chain("f"), 3)], 0, 1),
            ("light", [(light, 2), (chain("f"), 2)], 1, 1),
            ("Byzantine", [(byzantine, 2), (chain("f"), 2)], 1, 1),
            ("loading", [(loading, 2), (chain("f"), 2)], 1, 0),
            ("not final", [(chain("ff"), 2), (finalised, 2)], 1, 0),
        ];
        for (case, peers, best, usual) in table {
            let standing = |(index, (chain, producers))| Standing {
                index,
                chain,
                producers,
                has_neighbours: true,
            };
            let standings: Vec<Standing> = peers.into_iter().enumerate().map(standing).collect();
            assert_eq!(shortlist(&standings), Shortlist { best, usual }, "the first is {case}");
        }
    }
}
