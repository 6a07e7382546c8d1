//! Checks of single validators: whom they take for a validator, and how they enter a view.

use std::time::Duration;

use synod_consensus::pbft::{self, Signed, View, ViewChange};
use synod_ledger::{Block, BlockId, Height};
use synod_machine::{Key, PeerId};
use synod_peer::{Peer, Record};
use synod_sim::{NetOf, World};

use super::{CheckResult, Oracle, Verdict};
use crate::Trial;
use crate::run::chain_experiment::FullPeers;

type VoteRecord = pbft::Record<Block>;

/// Checks that a validator recognises the other validators. A node that passes for one of them gets
/// votes, and is asked about lost ones.
pub(super) fn check_identities(world: &World<Trial>, peer: PeerId, host: &Peer) -> CheckResult {
    let Some(agreement) = host.replica().agreement() else { return Ok(()) };
    let validators = world.experiment().scenario_plan().validators();
    for neighbour in world.net().neighbours(peer) {
        let original = world.experiment().twins.original(neighbour);
        if let Some(validator) =
            agreement.validator_at(neighbour).filter(|id| validators.node_of(*id) != original)
        {
            let reason =
                format!("node {} takes node {} for validator {}", peer.0, neighbour.0, validator.0);
            return Err(Verdict::Unsafe(Oracle::Agreement, reason));
        }
    }
    Ok(())
}

/// Checks a validator that has just entered a view:
///
/// 1. It keeps each proposal that it voted for until the height is decided, because it may be the
///    only one that has it.
/// 2. If it is the primary, the proposals that it orders are on its disk.
/// 3. The view was not started by a view change from before its author lost its disk. An exception
///    is a view in which a block is decided, because a quorum has entered that. This is checked
///    only if the disk syncs at once: otherwise it may have records of later steps.
pub(crate) fn check_view_start(
    net: &NetOf<Trial>,
    peer: PeerId,
    disk_sync: Duration,
) -> Result<(), String> {
    let Some(agreement) = net.full_peer(peer).and_then(|host| host.replica().agreement()) else {
        return Ok(());
    };
    let decided = agreement.decided();
    for height in (decided.height.next().0..=agreement.high_watermark().0).map(Height) {
        let Some(VoteRecord::Voted(vote)) = vote_record(net, peer, VoteRecord::voted_key(height))
        else {
            continue;
        };
        let id = vote.body().0.id;
        if agreement.proposal(height, &id).is_none() {
            return Err(describe_loss("voted for", height, id));
        }
    }
    let Some(VoteRecord::Active(new_view)) = vote_record(net, peer, VoteRecord::VIEW) else {
        return Ok(());
    };
    let orders = new_view.body().orders.iter().map(|order| order.body().0);
    for order in orders
        .filter(|order| agreement.my_id() == Some(new_view.by()) && order.height > decided.height)
    {
        if vote_record(net, peer, VoteRecord::proposal_key(order.id)).is_none() {
            return Err(describe_loss("ordered", order.height, order.id));
        }
    }
    let is_void = |change: &&Signed<ViewChange>| {
        let point = vote_record(net, peer, VoteRecord::recovery_point_key(change.by()));
        matches!(
            point,
            Some(VoteRecord::RecoveryPoint(point))
                if change.body().base.height < point.body().height
        )
    };
    match new_view.body().changes.iter().find(is_void).filter(|_| disk_sync.is_zero()) {
        Some(change) if new_view.body().view > View(decided.certificate.view()) => Err(format!(
            "it entered view {} by a view change of validator {} from before a disk loss",
            new_view.body().view,
            change.by().0
        )),
        Some(_) | None => Ok(()),
    }
}

fn describe_loss(what: &str, height: Height, id: BlockId) -> String {
    format!("it does not have block {:?}, which it {what} at height {height}", id.0)
}

/// A record of the PBFT protocol on a node's disk.
fn vote_record(net: &NetOf<Trial>, peer: PeerId, key: Key) -> Option<&VoteRecord> {
    match net.disk(peer).get(&synod_consensus::Record::agreement_key(key))? {
        Record::Replica(synod_consensus::Record::Agreement(record)) => Some(record),
        Record::Discovery(_) | Record::Neighbours(_) | Record::Replica(_) => None,
    }
}
