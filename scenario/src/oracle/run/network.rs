//! Questions about all nodes of a network at once.

use synod_consensus::{Record, Replica};
use synod_ledger::{Amount, SharedHeader};
use synod_machine::{Host, PeerId, Time};
use synod_peer::Peer;
use synod_sim::World;

use crate::Trial;
use crate::config::Action;
use crate::keys::signer;
use crate::oracle::tip_of;
use crate::trial::FullPeers;

/// The time from which all nodes can take part again after their clocks were corrected.
///
/// If a clock was fast, the node's time stands still until the true time has caught up. Until then
/// its timers wait, and its blocks are too far in the future for other nodes. Chains may contain
/// such blocks from a group of fast clocks, and other nodes refuse these chains until then.
pub(super) fn clocks_agree_at(world: &World<Trial>) -> Time {
    let net = world.net();
    let clocks = net.peers().filter_map(|peer| net.host(peer)).map(Host::now);
    let replicas = net.peers().filter_map(|peer| net.full_peer(peer)).map(Peer::replica);
    let newest_block = |replica: &Replica| {
        let headers = replica.tree().ancestry(&replica.tip());
        headers.map(|header| header.time).max().unwrap_or_default()
    };
    let era_time = world.experiment().chain().era_block().header().time;
    clocks.chain(replicas.map(newest_block)).fold(net.now().max(era_time), Time::max)
}

/// Whether the chain has reached the height at which the plan stops.
pub(super) fn has_planned_height(world: &World<Trial>) -> bool {
    let trial = world.experiment();
    trial.observed().height() >= trial.scenario_plan().stop.blocks
}

/// The highest view of any validator, including views that it is changing to.
pub(super) fn highest_view(world: &World<Trial>) -> u64 {
    let hosts = honest(world).filter_map(|peer| world.net().full_peer(peer));
    hosts
        .filter_map(|host| host.replica().agreement())
        .map(|agreement| agreement.view().0)
        .max()
        .unwrap_or(0)
}

/// The number of transactions in the mempools of validators.
pub(super) fn pending_payments(world: &World<Trial>) -> usize {
    validators(world).map(|replica| replica.mempool().len()).sum()
}

/// The honest validators that are online. One of an added engine that has lost its disk is no
/// validator any more.
pub(super) fn validators(world: &World<Trial>) -> impl Iterator<Item = &Replica> {
    let nodes = world.experiment().scenario_plan().validators();
    let is_added = world.experiment().chain().engine().is_plugin();
    let is_retired = move |peer: PeerId| {
        is_added && world.net().disk(peer).get(&Record::disk_loss_marker().0).is_some()
    };
    let validators = honest(world).filter(move |peer| nodes.contains(*peer) && !is_retired(*peer));
    validators.filter_map(|peer| world.net().full_peer(peer)).map(Peer::replica)
}

/// All full nodes except the validators that are faulty during the whole era.
pub(super) fn honest(world: &World<Trial>) -> impl Iterator<Item = PeerId> + '_ {
    let plan = world.experiment().scenario_plan();
    world.net().peers().filter(|peer| plan.is_full(*peer) && !plan.adversaries.contains_key(peer))
}

/// Whether the tip of an honest node is higher than that of `peer`.
pub(super) fn is_behind(world: &World<Trial>, peer: PeerId) -> bool {
    let height = |peer| world.net().full_peer(peer).map(|host| host.replica().state().height());
    honest(world).any(|other| height(other) > height(peer))
}

/// Whether all honest nodes are settled on the same tip.
pub(super) fn is_agreed(world: &World<Trial>) -> bool {
    let net = world.net();
    let tip =
        |peer: PeerId| net.protocol(peer).filter(|host| host.chain_node().is_settled()).map(tip_of);
    let mut tips = honest(world)
        .chain(world.experiment().scenario_plan().roster.light.iter().copied())
        .map(tip);
    let first = tips.next().flatten();
    first.is_some() && tips.all(|tip| tip == first)
}

/// Whether no node can make a block any more, after most stakes were slashed or all wallets were
/// Byzantine. The oracles check that the slashed ones deserved it.
///
/// A node without stake on the chain that it follows cannot make a block, although it may have
/// stake on another node's. Neither can one that signed the next height on a branch that lost,
/// because it would be slashed. Usually others make that block, but here there may be no others.
pub(super) fn has_no_minter(world: &World<Trial>) -> bool {
    let minters = || {
        let replicas =
            honest(world).filter_map(|peer| Some((peer, world.net().full_peer(peer)?.replica())));
        replicas.filter(|(peer, replica)| {
            replica.state().stake_of(&signer(*peer).address()) > Amount::ZERO
        })
    };
    let can_mint = |replica: &Replica| {
        replica
            .last_signed()
            .is_some_and(|last_signed| replica.state().height() >= last_signed.height)
    };
    let created = world.experiment().chain().genesis().created_stakes();
    let created = Amount(created.values().map(|stake| stake.0).sum());
    let has_slashed = |replica: &Replica| replica.state().stake_total() < created;
    let was_dishonest = |peer: PeerId| {
        let mut actions = world.experiment().scenario_plan().actions.iter();
        actions.any(|it| matches!(it, Action::Turn { .. }) && it.peers().contains(&peer))
    };
    !minters().any(|(_, replica)| can_mint(replica))
        && minters().all(|(peer, replica)| has_slashed(replica) || was_dishonest(peer))
}

/// The time of the last block that the chains of all honest nodes have in common.
pub(super) fn last_common_block(world: &World<Trial>) -> Option<Time> {
    let replicas = honest(world).map(|peer| world.net().full_peer(peer).map(Peer::replica));
    let replicas: Vec<&Replica> = replicas.collect::<Option<_>>()?;
    let (first, others) = replicas.split_first()?;
    let is_shared = |header: &&SharedHeader| {
        others.iter().all(|other| other.tree().is_on_chain(&header.id(), &other.tip()))
    };
    first.tree().ancestry(&first.tip()).find(is_shared).map(|header| header.time)
}

/// Whether all nodes are settled, but on different tips of equal weight.
pub(super) fn is_tied(world: &World<Trial>) -> bool {
    let net = world.net();
    let weight = |peer: PeerId| {
        let replica = net.full_peer(peer)?.replica();
        replica
            .tree()
            .get(&replica.tip())
            .filter(|_| replica.is_settled())
            .map(synod_ledger::BlockNode::weight)
    };
    let mut weights =
        net.peers().filter(|it| world.experiment().scenario_plan().is_full(*it)).map(weight);
    let first = weights.next().flatten();
    !is_agreed(world) && first.is_some() && weights.all(|weight| weight == first)
}
