//! Waits until validators that have just started have elected a leader.
//!
//! An election is under way if a validator reports a round without a leader. Engines with rotating
//! leaders always report a leader, so they need no wait.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use synod_consensus::Chain;
use synod_consensus::engine::Role;
use synod_node::api::types::{EngineInfo, Faults};

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::poll::Poll;
use crate::query::partition;

/// Waits until a quorum of validators knows its leader. Returns at once if no election is under
/// way, or if an election might never end because too few honest, fault-free validators can reach
/// each other.
pub async fn wait_for_leader(network: &Network, limit: Duration) -> Result<(), LocalnetError> {
    let validators = network.validators().nodes();
    if validators.is_empty() {
        return Ok(());
    }
    let chain = network.chain()?;
    let poll = Poll::within(limit).for_nodes(validators.len());
    while is_electing(network, &chain, &validators).await {
        if !poll.again().await {
            let what = "electing a leader".to_owned();
            return Err(poll.timed_out(what, Vec::new()));
        }
    }
    Ok(())
}

async fn is_electing(network: &Network, chain: &Chain, validators: &[NodeId]) -> bool {
    let answers =
        join_all(network.ready(validators).into_iter().map(|it| voter(network, it))).await;
    let mut cuts = BTreeMap::new();
    let mut engines = BTreeMap::new();
    for Voter { index, engine, faults } in answers.into_iter().flatten() {
        cuts.insert(index, faults);
        engines.insert(index, engine);
    }
    let is_quorum = |indices: &[NodeId]| {
        let ids = indices.iter().filter_map(|index| network.validators().id_of(*index));
        chain.stakes().sum(ids) >= chain.quorum_stake()
    };
    let lacks_leader = |engine: &EngineInfo| {
        engine.round.is_some() && engine.leader.is_none() && engine.role != Role::Follower.name()
    };
    // After a leader restarts, the other validators still report it as leader until they time out.
    let has_leader = |index: &NodeId| {
        let engine = &engines[index];
        let leader = engine.leader.as_ref().and_then(|name| engines.get(&network.find(name).ok()?));
        !lacks_leader(engine) && !leader.is_some_and(lacks_leader)
    };
    partition::sides(network.nodes(), &cuts).iter().any(|side| {
        is_quorum(side) && !is_quorum(&Vec::from_iter(side.iter().copied().filter(has_leader)))
    })
}

/// The validator at `index`, if an election can count on its vote.
async fn voter(network: &Network, index: NodeId) -> Option<Voter> {
    let client = network.client(index);
    let (status, faults) = futures::try_join!(client.status(), client.faults()).ok()?;
    let engine = status.engine?;
    let has_lost_disk = [Role::Recovering, Role::Retired].iter().any(|it| it.name() == engine.role);
    let only_cuts =
        Faults { cut: faults.cut.clone(), cut_external: faults.cut_external, ..Faults::default() };
    let is_reliable = status.adversary.is_none()
        && status.violation.is_none()
        && !has_lost_disk
        && faults == only_cuts;
    is_reliable.then_some(Voter { index, engine, faults })
}

struct Voter {
    index: NodeId,
    engine: EngineInfo,
    faults: Faults,
}
