//! Checks that a network can go on without some of its nodes.

use serde::Serialize;
use synod_consensus::engine::Makers;
use synod_ledger::Amount;
use synod_node::api::types::AddressQuery;

use super::Plan;
use crate::description::{Description, NodeId};
use crate::error::{LocalnetError, Refusal};
use crate::network::Network;
use crate::query::liveness::{self, Stall};
use crate::query::partition::groups;
use crate::query::witness;
use crate::switch;

/// A stake that stays locked after the node that mints with it is removed.
#[derive(Debug, Serialize)]
pub struct IdleStake {
    /// The wallet that owns the stake.
    pub wallet: String,
    /// The locked amount.
    pub locked: Amount,
    /// The sum of all stakes.
    pub total: Amount,
}

/// Checks that an era can begin without the leaving validators.
pub(super) fn check_validators(network: &Network, plan: &Plan) -> Result<(), LocalnetError> {
    let Some(request) = plan.switch(network) else { return Ok(()) };
    let mut rest = network.description().clone();
    for &index in &plan.leaving {
        rest.nodes.remove(index);
    }
    match switch::check(network, rest, &request) {
        Err(LocalnetError::InvalidRequest { message }) => {
            let node = network.nodes()[plan.validators(network)[0]].name.clone();
            Err(Refusal::Validator { node, reason: message }.into())
        }
        checked => checked,
    }
}

/// Checks that a full node and any needed miner remain, and that the remaining nodes stay
/// connected. Needs no running node.
pub(super) fn check_roles(description: &Description, plan: &Plan) -> Result<(), Refusal> {
    let name = |index: NodeId| description.nodes[index].name.clone();
    let nodes = leaving_names(description, plan);
    let Some(&full) = plan.staying.iter().find(|index| !description.nodes[**index].light) else {
        return Err(Refusal::LastFullNode { nodes });
    };
    let mines = |index: &NodeId| description.hash_rate(*index) > 0;
    if needs_work(description) && plan.leaving.iter().any(mines) && !plan.staying.iter().any(mines)
    {
        return Err(Refusal::LastMiner { nodes, other: name(full) });
    }
    match separated(description, plan) {
        Some([one, other]) => Err(Refusal::OnlyLink { nodes, one: name(one), other: name(other) }),
        None => Ok(()),
    }
}

/// Checks that blocks are still made without the removed miners or minters. Returns the stakes that
/// become idle.
pub(super) async fn check_makers(
    network: &Network,
    plan: &Plan,
) -> Result<Vec<IdleStake>, LocalnetError> {
    let description = network.description();
    let idle = idle_stakes(network, plan).await?;
    let loses_miner = needs_work(description)
        && liveness::mining_nodes(network).iter().any(|index| plan.leaving.contains(index));
    if idle.is_empty() && !loses_miner {
        return Ok(idle);
    }
    let nodes = leaving_names(description, plan);
    let refusal = match liveness::stall_without(network, &plan.leaving).await? {
        Some(Stall::NoHashRate) => {
            let mut staying = plan.staying.iter().map(|index| &description.nodes[*index]);
            let full = staying.find(|node| !node.light).expect("a full node stays");
            Refusal::LastMiner { nodes, other: full.name.clone() }
        }
        Some(Stall::NoStake) => Refusal::LastMinter { nodes },
        Some(Stall::MakersDown(_, other)) if !plan.force => Refusal::LastRunning { nodes, other },
        Some(
            Stall::MakersDown(..)
            | Stall::ValidatorsDown(_)
            | Stall::LeadersDown(_)
            | Stall::ValidatorsLost
            | Stall::Partition
            | Stall::TipAhead(_),
        )
        | None => return Ok(idle),
    };
    Err(refusal.into())
}

/// The stakes with which the leaving nodes mint.
async fn idle_stakes(network: &Network, plan: &Plan) -> Result<Vec<IdleStake>, LocalnetError> {
    let description = network.description();
    let mut idle = Vec::new();
    if description.chain.consensus.about().makers() != Makers::Stakers {
        return Ok(idle);
    }
    let witness = witness::witness(network).await?;
    for node in plan.leaving.iter().map(|index| &description.nodes[*index]) {
        let info = witness.client.address(node.miner, AddressQuery::default()).await;
        let stake = info.map_err(|error| witness.error(error))?.stake;
        if let Some(stake) = stake.filter(|stake| stake.locked > Amount::ZERO) {
            idle.push(IdleStake {
                wallet: node.wallet(),
                locked: stake.locked,
                total: stake.total,
            });
        }
    }
    Ok(idle)
}

fn needs_work(description: &Description) -> bool {
    description.chain.consensus.about().makers() == Makers::Miners && !description.is_on_demand()
}

/// Finds two remaining nodes that are connected only through the nodes to remove.
fn separated(description: &Description, plan: &Plan) -> Option<[NodeId; 2]> {
    let nodes = &description.nodes;
    if !nodes.has_topology() {
        return None;
    }
    // A node that discovers peers may find more, but only these links are certain.
    let dials = |one, other| description.known_nodes(one).contains(&other);
    let are_linked = |one, other| dials(one, other) || dials(other, one);
    let stays = |index: &NodeId| plan.staying.contains(index);
    // Light clients relay nothing, so each needs a full neighbour.
    let full = nodes.full();
    for group in groups(full.iter().copied(), are_linked) {
        if let [one, other, ..] = &groups(group.into_iter().filter(stays), are_linked)[..] {
            return Some([one[0], other[0]]);
        }
    }
    let is_stranded = |light: &NodeId| {
        let mut servers = full.iter().filter(|other| are_linked(*light, **other)).peekable();
        servers.peek().is_some() && !servers.any(stays)
    };
    let stranded = nodes.light().into_iter().filter(stays).find(is_stranded)?;
    Some([stranded, full.into_iter().find(stays)?])
}

fn leaving_names(description: &Description, plan: &Plan) -> String {
    let names = plan.leaving.iter().map(|index| &description.nodes[*index].name);
    synod_text::list(&Vec::from_iter(names), "and")
}
