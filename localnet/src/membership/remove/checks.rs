//! Checks that a network can go on without some of its nodes.

use serde::Serialize;
use synod_consensus::engine::Makers;
use synod_ledger::Amount;
use synod_node::api::types::AddressQuery;
use synod_node::config::Config;

use super::{Plan, Refusal};
use crate::control::faults::groups;
use crate::description::Description;
use crate::error::LocalnetError;
use crate::nodes::network::Network;

/// A stake that stays locked, and loses the node that mints with it.
#[derive(Debug, Serialize)]
pub struct IdleStake {
    /// Its wallet.
    pub wallet: String,
    /// Its amount.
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
    match network.check_switch(rest, &request) {
        Err(LocalnetError::InvalidRequest { message }) => {
            let node = network.nodes()[plan.validators(network)[0]].name.clone();
            Err(Refusal::Validator { node, reason: message }.into())
        }
        checked => checked,
    }
}

/// The checks that need no running node.
pub(super) fn check_roles(description: &Description, plan: &Plan) -> Result<(), Refusal> {
    let name = |index: usize| description.nodes[index].name.clone();
    let nodes = leaving_names(description, plan);
    let Some(&full) = plan.staying.iter().find(|index| !description.nodes[**index].light) else {
        return Err(Refusal::LastFullNode { nodes });
    };
    let mines = |index: &usize| description.hash_rate(*index) > 0;
    if needs_work(description) && plan.leaving.iter().any(mines) && !plan.staying.iter().any(mines)
    {
        return Err(Refusal::LastMiner { nodes, other: name(full) });
    }
    match separated(description, plan) {
        Some([one, other]) => Err(Refusal::OnlyLink { nodes, one: name(one), other: name(other) }),
        None => Ok(()),
    }
}

/// Under proof of stake, checks that a node stays which can mint. Returns the stakes that go idle.
pub(super) async fn check_stakes(
    network: &Network,
    plan: &Plan,
) -> Result<Vec<IdleStake>, LocalnetError> {
    let description = network.description();
    let mut idle = Vec::new();
    if description.chain.consensus.about().makers() != Makers::Stakers {
        return Ok(idle);
    }
    let witness = network.witness().await?;
    let stake_of = async |index: usize| {
        let info = witness.client.address(description.nodes[index].miner, AddressQuery::default());
        info.await.map(|info| info.stake).map_err(|error| witness.error(error))
    };
    for &index in &plan.leaving {
        if let Some(stake) = stake_of(index).await?.filter(|stake| stake.locked > Amount::ZERO) {
            let wallet = description.nodes[index].wallet();
            idle.push(IdleStake { wallet, locked: stake.locked, total: stake.total });
        }
    }
    if idle.is_empty() {
        return Ok(idle);
    }
    let mut minters = Vec::new();
    for &index in &plan.staying {
        // A new stake counts only after further blocks, which somebody has to make.
        if stake_of(index).await?.is_some_and(|it| it.counting > Amount::ZERO) {
            minters.push(index);
        }
    }
    if minters.is_empty() {
        return Err(Refusal::LastMinter { nodes: leaving_names(description, plan) }.into());
    }
    check_one_runs(network, plan, &minters)?;
    Ok(idle)
}

/// Under proof of work, checks that a miner stays and runs. It goes by the nodes' own files, which
/// may have been edited.
pub(super) fn check_miners(network: &Network, plan: &Plan) -> Result<(), Refusal> {
    let description = network.description();
    let mines = |index: &usize| match Config::load(&network.config_path(*index)) {
        Ok(config) => config.mining.is_some_and(|mining| mining.hash_rate > 0),
        Err(_) => description.hash_rate(*index) > 0,
    };
    if !needs_work(description) || !plan.leaving.iter().any(mines) {
        return Ok(());
    }
    let miners = Vec::from_iter(plan.staying.iter().copied().filter(mines));
    let mut staying = plan.staying.iter().map(|index| &description.nodes[*index]);
    if miners.is_empty()
        && let Some(full) = staying.find(|node| !node.light)
    {
        let nodes = leaving_names(description, plan);
        return Err(Refusal::LastMiner { nodes, other: full.name.clone() });
    }
    check_one_runs(network, plan, &miners)
}

/// Checks that one of the staying `makers` of blocks runs, unless the removal is forced.
fn check_one_runs(network: &Network, plan: &Plan, makers: &[usize]) -> Result<(), Refusal> {
    let runs = |index: &usize| network.state(*index).is_active();
    match makers.first() {
        Some(&other) if !plan.force && !makers.iter().any(runs) => Err(Refusal::LastRunning {
            nodes: leaving_names(network.description(), plan),
            other: network.nodes()[other].name.clone(),
        }),
        Some(_) | None => Ok(()),
    }
}

fn needs_work(description: &Description) -> bool {
    description.chain.consensus.about().makers() == Makers::Miners && !description.is_play()
}

/// Two staying nodes that only the leaving ones connect.
fn separated(description: &Description, plan: &Plan) -> Option<[usize; 2]> {
    let nodes = &description.nodes;
    if nodes.values().all(|node| node.neighbours.is_none()) {
        return None;
    }
    // A node that discovers peers may find more, but only these links are certain.
    let dials = |one, other| description.known_nodes(one).contains(&other);
    let are_linked = |one, other| dials(one, other) || dials(other, one);
    let stays = |index: &usize| plan.staying.contains(index);
    // Light clients relay nothing, so each needs a full neighbour.
    let full = nodes.full();
    for group in groups(full.iter().copied(), are_linked) {
        if let [one, other, ..] = &groups(group.into_iter().filter(stays), are_linked)[..] {
            return Some([one[0], other[0]]);
        }
    }
    let is_stranded = |light: &usize| {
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
