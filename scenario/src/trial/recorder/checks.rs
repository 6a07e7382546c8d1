//! Checks that must be made in the step in which a node starts, mines or enters a view. The oracles
//! read their results later.

use std::time::Duration;

use synod_consensus::pbft::{self, Signed, View, ViewChange};
use synod_ledger::{Block, BlockId, Height};
use synod_machine::{Key, PeerId};
use synod_peer::Record;
use synod_sim::NetOf;

use crate::ScenarioPlan;
use crate::trial::{FullPeers, Trial};

type VoteRecord = pbft::Record<Block>;

/// Checks that a validator that was wiped in the current era still has the marker of that after
/// its start. It has received no message yet, so without the marker it could vote twice.
pub(super) fn check_disk_loss(
    net: &NetOf<Trial>,
    plan: &ScenarioPlan,
    peer: PeerId,
) -> Result<(), String> {
    let (marker, _) = synod_consensus::Record::disk_loss_marker();
    if plan.validators().contains(peer) && net.disk(peer).get(&marker).is_none() {
        return Err(format!("node {} has forgotten that it lost its disk", peer.0));
    }
    Ok(())
}

/// Checks that a node that begins to mine has left the blocks of past eras behind.
pub(super) fn check_mining_tip(net: &NetOf<Trial>, peer: PeerId) -> Result<(), String> {
    if net.full_peer(peer).is_some_and(|host| !host.replica().has_reached_era()) {
        return Err(format!("node {} mines on a block of a past era", peer.0));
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
pub(super) fn check_view_start(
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
