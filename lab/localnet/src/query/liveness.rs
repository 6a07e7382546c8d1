//! Checks whether a network can make blocks. Every command that changes a network uses this check.
//!
//! Liveness needs either a running block producer with its key and a hash rate or stake, or a
//! quorum of validators that can reach each other. A switch and a node removal run the check before
//! they commit, and may refuse. The other commands run it afterwards, and warn.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use futures::future::join_all;
use synod_consensus::Chain;
use synod_consensus::engine::{Makers, Role, ValidatorId};
use synod_ledger::{Amount, Height};
use synod_node::api::types::{AddressQuery, Status, WaitingFor};
use synod_node::config::Config;

use crate::description::{Description, NodeId, peer_name};
use crate::error::LocalnetError;
use crate::folder::clock::now_unix_ms;
use crate::network::Network;
use crate::query::node_state::{self, NodeState};
use crate::query::partition;
use crate::query::quorum::{self, NextBlock};
use crate::query::{reach, witness};

/// The state that determines a network's liveness, now or after a planned change.
pub(crate) struct Outlook<'a> {
    pub(crate) chain: &'a Chain,
    pub(crate) description: &'a Description,
    /// The nodes that make blocks while they run.
    pub(crate) makers: &'a [NodeId],
    /// The running full nodes, grouped by side of a partition.
    pub(crate) sides: &'a [Vec<NodeId>],
    pub(crate) next_block: NextBlock,
}

/// Why a network makes no blocks, or finalises none. Each string lists nodes in the form that
/// commands accept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stall {
    /// No node has a hash rate.
    NoHashRate,
    /// No node has the key of an active stake.
    NoStake,
    /// These miners or stakers are stopped or paused, and there are no others.
    MakersDown(Makers, String),
    /// There is no quorum without some of these stopped or paused validators.
    ValidatorsDown(String),
    /// A quorum runs, but without these stopped or paused validators the engine has too few
    /// consecutive live leaders.
    LeadersDown(String),
    /// Too many validators have lost their stores or their nodes.
    ValidatorsLost,
    /// Enough validators run, but no side of the partition has a quorum.
    Partition,
    /// The last block's time is too far ahead of all nodes' clocks. No node can make a block for
    /// this long.
    TipAhead(Duration),
}

impl Outlook<'_> {
    pub(crate) fn stall(&self) -> Option<Stall> {
        if self.sides.iter().any(|side| self.are_enough(side) && self.have_leaders(side)) {
            return None;
        }
        let running = self.sides.concat();
        let mut down = self.makers.to_vec();
        down.retain(|index| !running.contains(index));
        let down = self.description.nodes.list(&down);
        if self.are_enough(&running) {
            return Some(if self.have_leaders(&running) {
                Stall::Partition
            } else if self.have_leaders(self.makers) {
                Stall::LeadersDown(down)
            } else {
                Stall::ValidatorsLost
            });
        }
        Some(match (self.chain.about().makers(), self.are_enough(self.makers)) {
            (Makers::Validators, true) => Stall::ValidatorsDown(down),
            (Makers::Validators, false) => Stall::ValidatorsLost,
            (makers, true) => Stall::MakersDown(makers, down),
            (Makers::Miners, false) => Stall::NoHashRate,
            (_, false) => Stall::NoStake,
        })
    }

    fn are_enough(&self, nodes: &[NodeId]) -> bool {
        if self.chain.about().makers() != Makers::Validators {
            return nodes.iter().any(|index| self.makers.contains(index));
        }
        quorum::can_decide(self.chain, &self.voters_among(nodes), self.next_block)
    }

    fn have_leaders(&self, nodes: &[NodeId]) -> bool {
        let voters = self.voters_among(nodes);
        self.chain.has_enough_leaders(&|validator| voters.contains(&validator))
    }

    fn voters_among(&self, nodes: &[NodeId]) -> Vec<ValidatorId> {
        let makers = nodes.iter().filter(|index| self.makers.contains(index));
        makers.filter_map(|index| self.description.validators.id_of(*index)).collect()
    }
}

impl Stall {
    /// What the user can do.
    pub fn remedy(&self) -> String {
        match self {
            Self::NoHashRate => "run `synod node set all --hash-rate 2k`".to_owned(),
            Self::NoStake => "give a node one of the stakes that `synod stake show` lists, with \
                              `synod node set NODE --miner WALLET`"
                .to_owned(),
            Self::MakersDown(_, down) => format!("run `synod fault restart {down}`"),
            Self::ValidatorsDown(down) | Self::LeadersDown(down) => format!(
                "run `synod fault restart {down}`, or choose others with `synod switch \
                 --validators NODES`"
            ),
            Self::ValidatorsLost => {
                "`synod switch --validators NODES` begins an era in which they all vote".to_owned()
            }
            Self::Partition => "`synod fault heal` ends it".to_owned(),
            Self::TipAhead(_) => {
                "`synod fault clock` sets the clocks, and `synod reset` begins a new chain"
                    .to_owned()
            }
        }
    }
}

impl fmt::Display for Stall {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoHashRate => write!(out, "no node has a hash rate"),
            Self::NoStake => write!(out, "no node has a stake to mint with"),
            Self::MakersDown(makers, _) => write!(out, "none of the {} is running", makers.name()),
            Self::ValidatorsDown(down) => {
                write!(out, "the running validators are no quorum without {down}")
            }
            Self::LeadersDown(down) => {
                write!(out, "without {down}, too few leaders in a row are running")
            }
            Self::ValidatorsLost => {
                write!(out, "too few validators still have a node and a store")
            }
            Self::Partition => write!(out, "no side of the partition has a quorum"),
            Self::TipAhead(wait) => write!(
                out,
                "its last block is ahead of the clocks of all nodes, which make none for {}",
                humantime::format_duration(*wait)
            ),
        }
    }
}

/// The full nodes that mine, according to their configuration files, which may have been edited. In
/// a devnet, every full node can make a block on demand.
pub(crate) fn miners(description: &Description, configs: &BTreeMap<NodeId, Config>) -> Vec<NodeId> {
    let mut miners = description.nodes.full();
    if !description.is_on_demand() {
        miners.retain(|index| match configs.get(index) {
            Some(config) => config.mining.as_ref().is_some_and(|mining| mining.hash_rate > 0),
            None => description.hash_rate(*index) > 0,
        });
    }
    miners
}

/// The full nodes among `running`, grouped by side of a partition.
pub(crate) fn sides(
    description: &Description,
    states: &BTreeMap<NodeId, NodeState>,
    running: &[NodeId],
) -> Vec<Vec<NodeId>> {
    let full = running.iter().filter(|index| !description.nodes[**index].light);
    let faults = full.map(|index| (*index, states[index].faults().clone()));
    partition::sides(&description.nodes, &faults.collect::<BTreeMap<_, _>>())
}

/// Why the network cannot make blocks, or `None` if it can. A stopped network is judged as
/// `synod up` would start it, except that only running nodes can report stakes and lost stores.
pub async fn stall(network: &Network) -> Result<Option<Stall>, LocalnetError> {
    stall_without(network, &[]).await
}

/// Like [`stall`], but as if the `leaving` nodes had been removed.
pub(crate) async fn stall_without(
    network: &Network,
    leaving: &[NodeId],
) -> Result<Option<Stall>, LocalnetError> {
    let description = network.description();
    let chain = network.chain()?;
    let states = node_state::node_states(network);
    let mut staying = description.nodes.full();
    staying.retain(|index| !leaving.contains(index));
    let sides = if states.values().any(NodeState::has_process) {
        let mut running = staying.clone();
        running.retain(|index| states[index].has_process() && !states[index].is_paused());
        sides(description, &states, &running)
    } else {
        vec![staying.clone()]
    };
    let statuses = statuses(network, &network.ready(&description.nodes.full())).await;
    if let Some(wait) = wait_for_clocks(&statuses) {
        return Ok(Some(Stall::TipAhead(wait)));
    }
    let mut makers = makers(network, &chain, &statuses).await?;
    makers.retain(|index| staying.contains(index));
    let height = statuses.values().map(|status| status.height).max();
    let next_block = NextBlock::Within(height.map_or(Height(u64::MAX), Height::next));
    Ok(Outlook { chain: &chain, description, makers: &makers, sides: &sides, next_block }.stall())
}

/// The nodes that have a hash rate.
pub(crate) fn mining_nodes(network: &Network) -> Vec<NodeId> {
    let config = |index| Some((index, Config::load(&network.config_path(index)).ok()?));
    miners(
        network.description(),
        &network.indices().into_iter().filter_map(config).collect::<BTreeMap<_, _>>(),
    )
}

/// The nodes that make blocks while they run, as far as `statuses` show.
async fn makers(
    network: &Network,
    chain: &Chain,
    statuses: &BTreeMap<NodeId, Status>,
) -> Result<Vec<NodeId>, LocalnetError> {
    let description = network.description();
    let mut makers = description.makers();
    match chain.about().makers() {
        Makers::Miners => makers = mining_nodes(network),
        Makers::Validators => makers.retain(|index| {
            let engine = statuses.get(index).and_then(|status| status.engine.as_ref());
            engine.is_none_or(|engine| engine.role != Role::Retired.name())
        }),
        _ if statuses.is_empty() => {}
        _ => makers = minters(network, statuses).await?,
    }
    Ok(makers)
}

/// The nodes that mint with an active stake. A new stake becomes active only after further blocks,
/// so it cannot end a stall.
async fn minters(
    network: &Network,
    statuses: &BTreeMap<NodeId, Status>,
) -> Result<Vec<NodeId>, LocalnetError> {
    let witness = witness::witness(network).await?;
    let mut minters = Vec::new();
    for index in network.nodes().full() {
        // A running node names an address only if it has the key.
        let address = match statuses.get(&index) {
            Some(status) if !network.description().is_on_demand() => status.mints_for,
            Some(_) | None => Some(network.nodes()[index].miner),
        };
        let Some(address) = address else { continue };
        let info = witness.client.address(address, AddressQuery::default()).await;
        let stake = info.map_err(|error| witness.error(error))?.stake;
        if stake.is_some_and(|stake| stake.counting > Amount::ZERO) {
            minters.push(index);
        }
    }
    Ok(minters)
}

/// The statuses of the nodes at `indices` that answer.
async fn statuses(network: &Network, indices: &[NodeId]) -> BTreeMap<NodeId, Status> {
    let ask =
        async |index: &NodeId| Some((*index, reach::reach(network, *index).await.ok()?.status));
    join_all(indices.iter().map(ask)).await.into_iter().flatten().collect()
}

/// The time until the first node can make a block, if all nodes must wait for their clocks for
/// longer than `CLOCK_WAIT_MIN`.
fn wait_for_clocks(statuses: &BTreeMap<NodeId, Status>) -> Option<Duration> {
    let until = |status: &Status| {
        status.waiting.as_ref().filter(|info| info.reason == WaitingFor::Clock)?.until_unix_ms
    };
    let times: Option<Vec<u64>> = statuses.values().map(until).collect();
    let wait = Duration::from_secs(times?.into_iter().min()?.saturating_sub(now_unix_ms()) / 1_000);
    (wait > CLOCK_WAIT_MIN).then_some(wait)
}

/// The threshold above which a wait for clocks is a stall. A shorter wait is over before the user
/// could do anything about it.
const CLOCK_WAIT_MIN: Duration = Duration::from_secs(10);

/// Suggests commands that leave only `usable` or new nodes as validators. The commands change the
/// validators in one switch, because an intermediate step could lack a quorum or have too few
/// validators.
pub(crate) fn commands_to_go_on_with(network: &Network, usable: &[NodeId]) -> String {
    let nodes = network.nodes();
    let min = network.description().chain.consensus.validators_min();
    let (mut next, leaving): (Vec<_>, Vec<_>) =
        network.validators().nodes().into_iter().partition(|index| usable.contains(index));
    if next.len() >= min {
        return format!("`synod validator remove {}`", nodes.list(&leaving));
    }
    let is_spare =
        |index: &NodeId| usable.contains(index) && !network.validators().contains(*index);
    next.extend(nodes.full().into_iter().filter(is_spare).take(min - next.len()));
    let missing = min - next.len();
    let present = next.iter().map(|index| nodes[*index].name.clone());
    let names = Vec::from_iter(
        present.chain(NodeId::all().skip(nodes.index_end()).take(missing).map(peer_name)),
    );
    let switch = format!("`synod switch --validators {}`", names.join(","));
    match add_command(missing) {
        None => switch,
        Some(add) => format!("{add} and then {switch}"),
    }
}

/// The command that adds `missing` nodes, or `None` if `missing` is 0.
pub(crate) fn add_command(missing: usize) -> Option<String> {
    match missing {
        0 => None,
        1 => Some("`synod node add`".to_owned()),
        _ => Some(format!("`synod node add --count {missing}`")),
    }
}
