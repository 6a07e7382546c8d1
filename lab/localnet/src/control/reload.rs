//! Notifies the running nodes that their files have changed.

use std::fmt;
use std::time::Duration;

use futures::future::join_all;
use synod_node::api::client::ClientError;

use crate::description::NodeId;
use crate::network::Network;
use crate::poll::{POLL, Poll};
use crate::process::PeerState;

/// A running node that has not applied a change to its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaleNode {
    /// Its index.
    pub index: NodeId,
    /// Its name.
    pub name: String,
    /// Why the node has not applied the change.
    pub reason: String,
}

impl fmt::Display for StaleNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, reason, .. } = self;
        write!(f, "{name} has not confirmed the change: {reason}; run `synod fault restart {name}`")
    }
}

/// Makes all running nodes reload their files, and returns those that have not confirmed it.
/// A stopped node reads its files when it starts, and a paused one when it is resumed.
pub async fn reload_nodes(network: &Network) -> Vec<StaleNode> {
    // A new index server must know its role before the other nodes register with it.
    let server = network.description().index_server();
    let first = reload_node(network, server).await;
    let others = network.indices().into_iter().filter(|index| *index != server);
    let others = join_all(others.map(|index| reload_node(network, index))).await;
    first.into_iter().chain(others.into_iter().flatten()).collect()
}

async fn reload_node(network: &Network, index: NodeId) -> Option<StaleNode> {
    let poll = Poll::within(RELOAD_TIME_MAX).every(POLL);
    let client = network.client_with_timeout(index, RELOAD_TIME_MAX);
    while network.state(index).is_active() {
        let result = tokio::select! {
            result = client.reload() => result,
            () = until_paused(network, index) => return None,
        };
        let reason = match result {
            Ok(reloaded) if reloaded.needs_restart.iter().any(|field| field == "mining") => {
                "it still has its earlier miner".to_owned()
            }
            Ok(_) => return None,
            Err(ClientError::Api(error)) if error.status != UNAVAILABLE => error.to_string(),
            Err(error) if poll.is_overdue() => error.to_string(),
            // Retry: the node is stopping, or it is starting and may have read the old files.
            Err(_) => {
                poll.again().await;
                continue;
            }
        };
        return Some(StaleNode { index, name: network.nodes()[index].name.clone(), reason });
    }
    None
}

async fn until_paused(network: &Network, index: NodeId) {
    let poll = Poll::endless().every(PAUSE_POLL);
    // Sleep first: most nodes answer before the first check.
    poll.again().await;
    poll.until(|| matches!(network.state(index), PeerState::Paused { .. })).await;
}

/// The time limit for one node, which may have to open its store first.
const RELOAD_TIME_MAX: Duration = Duration::from_secs(60);
/// The interval for checking whether a node that does not answer has been paused.
const PAUSE_POLL: Duration = Duration::from_secs(1);
const UNAVAILABLE: u16 = 503;
