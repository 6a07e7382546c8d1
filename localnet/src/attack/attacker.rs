//! The attacker of a double spend: an additional node with its own hash power, or some of the
//! network's peers with their stakes.
//!
//! The attacker's nodes run the honest program. While they are partitioned from all others, their
//! blocks form a private branch; ending the partition publishes it.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use futures::future::try_join_all;
use synod_ledger::{Address, Amount, Tx};
use synod_machine::MessageCount;
use synod_node::api::client::{Client, ClientError, ErrorCode};
use synod_node::api::types::{Faults, Status};

use super::attacked_network::{AttackedNetwork, JOIN_TIMEOUT, wait_until};
use super::attacker_node::AttackerNode;
use crate::error::LocalnetError;

/// The attacker's nodes.
pub(super) struct Attacker {
    /// All nodes, at least one. The first one answers for all when their common state is requested.
    nodes: Vec<ControlledNode>,
    /// The addresses that the rewards of their blocks go to.
    payees: BTreeSet<Address>,
    /// The process of the additional node, if there is one.
    additional_node: Option<AttackerNode>,
}

struct ControlledNode {
    /// The node's name in messages.
    name: String,
    client: Client,
    /// The node's index in the network's peers; `None` for the additional node.
    peer_index: Option<usize>,
}

/// The attacker's resources at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct AttackerResources {
    /// The number of hashes that the attacker's nodes have computed.
    pub(super) hashes: u64,
    /// The messages that they have sent.
    pub(super) sent: MessageCount,
    /// The sum of their stakes.
    pub(super) stake: Amount,
}

impl ControlledNode {
    fn api_error(&self, error: ClientError) -> LocalnetError {
        LocalnetError::api(&self.name, error)
    }

    /// Partitions the node from exactly the peers with these ids. Delays and losses of its links
    /// stay as they are.
    async fn cut(&self, cut: Vec<String>) -> Result<(), LocalnetError> {
        let faults = self.client.faults().await.map_err(|error| self.api_error(error))?;
        let result = self.client.set_faults(&Faults { cut, ..faults }).await;
        result.map(|_| ()).map_err(|error| self.api_error(error))
    }

    async fn resources(
        &self,
        target: &AttackedNetwork,
    ) -> Result<AttackerResources, LocalnetError> {
        let page = self.client.metrics().await.map_err(|error| self.api_error(error))?;
        let stake = match self.peer_index {
            Some(index) => target.stake(index).await?.map_or(Amount::ZERO, |stake| stake.locked),
            None => Amount::ZERO,
        };
        Ok(AttackerResources {
            hashes: self.status().await?.hashes_total,
            sent: crate::measure::sent(&page),
            stake,
        })
    }

    async fn status(&self) -> Result<Status, LocalnetError> {
        self.client.status().await.map_err(|error| self.api_error(error))
    }
}

impl Attacker {
    /// Starts an additional node that mines with `share` of the total hash power. The total
    /// includes the node's own.
    pub(super) async fn with_work(
        target: &AttackedNetwork,
        program: &Path,
        share: f64,
    ) -> Result<Self, LocalnetError> {
        let miner = AttackerNode::start(target, program, target.attacker(), share).await?;
        let controlled = ControlledNode {
            name: super::attacker_node::NAME.to_owned(),
            client: miner.client().clone(),
            peer_index: None,
        };
        Ok(Self {
            nodes: vec![controlled],
            payees: BTreeSet::from([target.attacker()]),
            additional_node: Some(miner),
        })
    }

    /// Takes control of some of the network's peers.
    pub(super) fn with_stakes(target: &AttackedNetwork, indices: &[usize]) -> Self {
        let controlled = |&index: &usize| ControlledNode {
            name: target.name(index).to_owned(),
            client: target.client(index),
            peer_index: Some(index),
        };
        let payees = indices.iter().map(|&index| target.network.peers()[index].miner).collect();
        Self { nodes: indices.iter().map(controlled).collect(), payees, additional_node: None }
    }

    fn first_node(&self) -> &ControlledNode {
        self.nodes.first().expect("an attacker has at least one node")
    }

    /// The client of the first node.
    pub(super) fn client(&self) -> &Client {
        &self.first_node().client
    }

    /// The addresses that the rewards of the attacker's blocks go to.
    pub(super) const fn payees(&self) -> &BTreeSet<Address> {
        &self.payees
    }

    /// The status of the first node.
    pub(super) async fn status(&self) -> Result<Status, LocalnetError> {
        self.first_node().status().await
    }

    /// The attacker's resources now.
    pub(super) async fn resources(
        &self,
        target: &AttackedNetwork,
    ) -> Result<AttackerResources, LocalnetError> {
        let mut all = AttackerResources::default();
        for resources in try_join_all(self.nodes.iter().map(|node| node.resources(target))).await? {
            let AttackerResources { hashes, sent, stake } = resources;
            all.hashes += hashes;
            all.sent.messages += sent.messages;
            all.sent.bytes += sent.bytes;
            all.stake = all.stake.checked_add(stake).unwrap_or(Amount::MAX);
        }
        Ok(all)
    }

    /// Ends the partition, waits until all the attacker's nodes have the network's tip, and resumes
    /// their mining.
    pub(super) async fn join(
        &self,
        target: &AttackedNetwork,
        limit: Duration,
    ) -> Result<(), LocalnetError> {
        self.reconnect().await?;
        if let Some(node) = &self.additional_node {
            target.wait_until_connected(super::attacker_node::NAME, node.client()).await?;
        }
        let clients: Vec<&Client> = self.nodes.iter().map(|node| &node.client).collect();
        target.wait_for_common_tip(&clients, limit).await?;
        // If mining resumed earlier, it could extend the private branch and change the result of
        // the attack.
        self.pause_mining(false).await
    }

    /// Partitions the attacker from all honest full peers except those in `except`.
    pub(super) async fn isolate(
        &self,
        target: &AttackedNetwork,
        except: &[usize],
    ) -> Result<(), LocalnetError> {
        let cut_off = target.full_peers.iter().filter(|index| !except.contains(index));
        let cut: Vec<String> = cut_off.map(|&index| target.peer_id(index)).collect();
        try_join_all(self.nodes.iter().map(|node| node.cut(cut.clone()))).await.map(|_| ())
    }

    /// Ends the partition, which publishes the private branch.
    pub(super) async fn reconnect(&self) -> Result<(), LocalnetError> {
        try_join_all(self.nodes.iter().map(|node| node.cut(Vec::new()))).await.map(|_| ())
    }

    /// Pauses or resumes mining at all the attacker's nodes.
    pub(super) async fn pause_mining(&self, paused: bool) -> Result<(), LocalnetError> {
        let requests = self.nodes.iter().map(async |node| {
            let faults = node.client.faults().await.map_err(|error| node.api_error(error))?;
            let result = node.client.set_faults(&Faults { resting: paused, ..faults }).await;
            result.map(|_| ()).map_err(|error| node.api_error(error))
        });
        try_join_all(requests).await.map(|_| ())
    }

    /// Submits a payment to all the attacker's nodes. Waits while a node reorganises.
    pub(super) async fn submit(&self, tx: &Tx) -> Result<(), LocalnetError> {
        let requests = self.nodes.iter().map(async |node| {
            wait_until("the attacker's node to reorganise", JOIN_TIMEOUT, async || {
                match node.client.submit(tx).await {
                    Ok(_) => Ok(true),
                    Err(ClientError::Api(error)) if error.is(ErrorCode::Unsettled) => Ok(false),
                    Err(error) => Err(node.api_error(error)),
                }
            })
            .await
        });
        try_join_all(requests).await.map(|_| ())
    }

    /// Whether a payment is confirmed on the first node's chain.
    pub(super) async fn has_confirmed(&self, tx: &Tx) -> Result<bool, LocalnetError> {
        let node = self.first_node();
        match node.client.transaction(tx.id()).await {
            Ok(info) => Ok(info.confirmations > 0),
            // The node is reorganising, or no longer has the payment.
            Err(ClientError::Api(_)) => Ok(false),
            Err(error) => Err(node.api_error(error)),
        }
    }
}
