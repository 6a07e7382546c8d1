//! Waits until new nodes have caught up with the chain on their side of any partition.

use std::time::Duration;

use futures::future::join_all;
use synod_ledger::Height;
use synod_node::api::types::Status;

use super::{Addition, Goal};
use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::poll::Poll;
use crate::query::{processes, reach};

/// How far new nodes have caught up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CatchUp {
    /// The height of the slowest new node.
    pub height: Height,
    /// The height that all new nodes must reach.
    pub goal: Height,
}

/// Waits until each new node has a peer and has reached the height that its side had when the node
/// was added. Returns the nodes' heights, or an empty list if they were not started. A chain can
/// have any length, so `limit` applies to the time without progress.
pub async fn wait_caught_up(
    network: &mut Network,
    addition: &Addition,
    limit: Duration,
    mut on_progress: impl FnMut(CatchUp),
) -> Result<Vec<Height>, LocalnetError> {
    let Some(mut goal) = addition.goal else { return Ok(Vec::new()) };
    let indices = &addition.indices;
    let mut progress = 0;
    let pace = Poll::endless().for_nodes(indices.len());
    let mut poll = Poll::within(limit);
    let mut next_check = Poll::within(Duration::ZERO);
    loop {
        // A revert or a reset makes the chain shorter.
        if let Some(status) = status_of(network, goal.node).await.filter(|it| it.settled) {
            goal.height = goal.height.min(status.height);
        }
        let statuses = join_all(indices.iter().map(|index| status_of(network, *index))).await;
        let height =
            |status: &Option<Status>| status.as_ref().map_or(Height::GENESIS, |it| it.height);
        let heights = Vec::from_iter(statuses.iter().map(height));
        let lowest = heights.iter().copied().fold(goal.height, Height::min);
        on_progress(CatchUp { height: lowest, goal: goal.height });
        let is_done = |it: &Status| it.settled && it.peers > 0 && it.height >= goal.height;
        let late = statuses.iter().position(|status| !status.as_ref().is_some_and(is_done));
        let Some(late) = late.map(|position| indices[position]) else { return Ok(heights) };
        // Another change may be restarting the node.
        if network.has_ended(late) && !network.is_changing() {
            return Err(processes::stopped_error(network, late));
        }
        if next_check.is_overdue() {
            next_check = Poll::within(CHECK_INTERVAL);
            let fetched = fetched(network, goal, &statuses).await;
            if fetched > progress {
                progress = fetched;
                poll = Poll::within(limit);
            } else if poll.is_overdue() {
                let name = &network.nodes()[late].name;
                let what = format!("waiting until {name} has a peer and block {}", goal.height.0);
                return Err(poll.timed_out(what, processes::log_tail(network, late)));
            }
        }
        pace.pause().await;
    }
}

/// The time between two checks for progress, each of which reads a block.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The number of the goal's headers and blocks that the new nodes have. A node that cannot download
/// the chain may mine its own, and such blocks do not count.
async fn fetched(network: &Network, goal: Goal, statuses: &[Option<Status>]) -> u64 {
    let source = reach::reach(network, goal.node).await;
    let mut count = 0;
    for status in statuses.iter().flatten() {
        count += status.syncing.min(goal.height).0;
        let is_own_branch = match &source {
            Ok(source) => matches!(source.has_followed(status.tip).await, Ok(false)),
            Err(_) => false,
        };
        if !is_own_branch {
            count += status.height.min(goal.height).0;
        }
    }
    count
}

async fn status_of(network: &Network, index: NodeId) -> Option<Status> {
    Some(reach::reach(network, index).await.ok()?.status)
}
