//! Nodes of a network whose HTTP API answers.

use std::sync::Arc;

use futures::future::join_all;
use serde::Serialize;
use synod_ledger::BlockId;
use synod_node::api::client::{Client, ClientError, ErrorCode};
use synod_node::api::types::{BlockRef, EraInfo, Status};

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::network::{ChangeWatch, Network};
use crate::query::witness::Choice;

/// A node whose API answered.
#[derive(Clone, Debug)]
pub struct ReachablePeer {
    /// The node's name, or the API address by which it was reached.
    pub name: String,
    /// A client of the node's API.
    pub client: Client,
    /// The status that the node reported when it was reached.
    pub status: Status,
    /// Present if the node is a [witness](crate::query::witness).
    pub(crate) choice: Option<Arc<Choice>>,
    /// Watches the node's network for changes. `None` if the node was reached by its address.
    pub(crate) changes: Option<ChangeWatch>,
}

/// A node whose API did not answer.
#[derive(Clone, Debug, Serialize)]
pub struct UnreachablePeer {
    /// The node's name.
    pub peer: String,
    /// Why the node did not answer.
    pub error: String,
}

impl ReachablePeer {
    /// Reaches the node whose API listens at `address`, such as `127.0.0.1:8001`.
    pub async fn at(address: &str) -> Result<Self, LocalnetError> {
        Self::reach(address.to_owned(), Client::new(address)).await
    }

    /// Adds the node's name to an error of its API.
    pub fn error(&self, source: ClientError) -> LocalnetError {
        LocalnetError::api(&self.name, source)
    }

    /// The eras of the node's chain, the oldest first. Empty before the first switch.
    pub async fn eras(&self) -> Result<Vec<EraInfo>, LocalnetError> {
        if self.status.era.is_none() {
            return Ok(Vec::new());
        }
        self.client.eras().await.map_err(|error| self.error(error))
    }

    /// The node's present status.
    pub(crate) async fn status_now(&self) -> Result<Status, LocalnetError> {
        self.client.status().await.map_err(|error| self.error(error))
    }

    /// Whether a block is on the node's main chain.
    pub(crate) async fn has_followed(&self, id: BlockId) -> Result<bool, LocalnetError> {
        match self.client.block_summary(BlockRef::Id(id)).await {
            Ok(block) => Ok(block.active),
            Err(ClientError::Api(error)) if error.status == 404 => Ok(false),
            // A node reports a block as pruned only if the block is on its main chain.
            Err(ClientError::Api(error)) if error.is(ErrorCode::Pruned) => Ok(true),
            Err(error) => Err(self.error(error)),
        }
    }

    pub(crate) async fn reach(name: String, client: Client) -> Result<Self, LocalnetError> {
        match client.status().await {
            Ok(status) => Ok(Self { name, client, status, choice: None, changes: None }),
            Err(error) => Err(LocalnetError::api(&name, error)),
        }
    }
}

/// Reaches the node at `index`.
pub async fn reach(network: &Network, index: NodeId) -> Result<ReachablePeer, LocalnetError> {
    network.check_machine(index)?;
    network.check_not_paused(index)?;
    let name = network.nodes()[index].name.clone();
    let peer = ReachablePeer::reach(name, network.client(index)).await?;
    Ok(ReachablePeer { changes: Some(network.watch()), ..peer })
}

/// Reaches all nodes concurrently. It is an error if none of them answers.
pub async fn reach_all(
    network: &Network,
) -> Result<Vec<Result<ReachablePeer, UnreachablePeer>>, LocalnetError> {
    let answers = network.nodes().iter().map(async |(index, entry)| {
        let answer = reach(network, index).await;
        answer
            .map_err(|error| UnreachablePeer { peer: entry.name.clone(), error: error.to_string() })
    });
    let answers = join_all(answers).await;
    if answers.iter().any(Result::is_ok) {
        return Ok(answers);
    }
    let last = answers.into_iter().filter_map(Result::err).next_back();
    Err(LocalnetError::NoPeerAnswers { last: last.map_or(NO_PEERS.to_owned(), |peer| peer.error) })
}

/// The error if the network has no nodes.
pub(crate) const NO_PEERS: &str = "the network has no nodes";
