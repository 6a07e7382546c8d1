//! The attacker in a script: either an additional node with its own hash power, or some of the
//! network's nodes with their stakes.
//!
//! In a double spend, the attacker's nodes run the honest program. While they are partitioned from
//! all other nodes, their blocks form a private branch; ending the partition publishes the branch.

use std::collections::BTreeSet;

use futures::future::try_join_all;
use synod_ledger::{Address, Amount};
use synod_machine::MessageCount;
use synod_node::api::client::{Client, ClientError};
use synod_node::api::types::Status;
use synod_node::config::{GRINDER, MULTI_MINTER, SELFISH_MINER};
use synod_peer::Behaviour;

use crate::attack::attacked_network::AttackedNetwork;
use crate::attack::attacker_node::{AttackerNode, NAME};
use crate::error::LocalnetError;
use crate::scenario::metrics_page;

/// The attacker's nodes.
pub(super) struct Attacker {
    /// The attacker's running nodes.
    nodes: Vec<ControlledNode>,
    /// The addresses that receive the rewards of the attacker's blocks.
    payees: BTreeSet<Address>,
    /// The process of the additional node, if there is one.
    additional_node: Option<AttackerNode>,
    /// The resources that the additional node used before its last restart, which reset its
    /// counters.
    used_earlier: AttackerResources,
}

struct ControlledNode {
    /// The node's name in messages.
    name: String,
    client: Client,
    /// The node's number in the attack; `None` for the additional node.
    peer_number: Option<usize>,
}

/// The attacker's resources at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct AttackerResources {
    /// The number of hashes that the attacker's nodes have computed.
    pub(super) hashes: u64,
    /// The messages that the attacker's nodes have sent.
    pub(super) sent: MessageCount,
    /// The total stake of the attacker's nodes.
    pub(super) stake: Amount,
}

impl ControlledNode {
    fn additional(node: &AttackerNode) -> Self {
        let name = NAME.to_owned();
        Self { name, client: node.client().clone(), peer_number: None }
    }

    fn api_error(&self, error: ClientError) -> LocalnetError {
        LocalnetError::api(&self.name, error)
    }

    async fn resources(
        &self,
        target: &AttackedNetwork,
    ) -> Result<AttackerResources, LocalnetError> {
        let page = self.client.metrics().await.map_err(|error| self.api_error(error))?;
        let stake = match self.peer_number {
            Some(number) => target.stake(number).await?.map_or(Amount::ZERO, |stake| stake.locked),
            None => Amount::ZERO,
        };
        Ok(AttackerResources {
            hashes: self.status().await?.hashes_total,
            sent: metrics_page::sent(&page),
            stake,
        })
    }

    async fn status(&self) -> Result<Status, LocalnetError> {
        self.client.status().await.map_err(|error| self.api_error(error))
    }
}

impl Attacker {
    /// An attacker with an additional node. If the node does not run yet, [`Self::turn`] starts it.
    pub(super) fn with_work(target: &AttackedNetwork, node: AttackerNode) -> Self {
        Self {
            nodes: Vec::from_iter(node.is_running().then(|| ControlledNode::additional(&node))),
            payees: BTreeSet::from([target.attacker()]),
            additional_node: Some(node),
            used_earlier: AttackerResources::default(),
        }
    }

    /// Takes control of some of the network's nodes.
    pub(super) fn with_stakes(target: &AttackedNetwork, numbers: &[usize]) -> Self {
        let controlled = |&number: &usize| ControlledNode {
            name: target.name(number).to_owned(),
            client: target.client(number),
            peer_number: Some(number),
        };
        let payees =
            numbers.iter().map(|&number| target.node(number).miner).collect::<BTreeSet<_>>();
        Self {
            nodes: numbers.iter().map(controlled).collect(),
            payees,
            additional_node: None,
            used_earlier: AttackerResources::default(),
        }
    }

    /// Restarts the attacker's nodes with a behaviour.
    pub(super) async fn turn(
        &mut self,
        target: &mut AttackedNetwork,
        behaviour: Behaviour,
    ) -> Result<(), LocalnetError> {
        let adversary = match behaviour {
            Behaviour::Grind => Some(GRINDER),
            Behaviour::Honest => None,
            Behaviour::MultiMint => Some(MULTI_MINTER),
            Behaviour::Selfish => Some(SELFISH_MINER),
            other => unreachable!("no script asks for {other:?}, which real nodes lack"),
        };
        let used = self.resources(target).await?;
        if let Some(node) = &mut self.additional_node {
            node.restart(target, adversary).await?;
            self.nodes = vec![ControlledNode::additional(node)];
            self.used_earlier = used;
            return Ok(());
        }
        match adversary {
            Some(name) => target.corrupt(&self.peers(), name).await,
            None => target.restore(&self.peers()).await,
        }
    }

    /// The numbers of the network's nodes that the attacker controls.
    pub(super) fn peers(&self) -> Vec<usize> {
        self.nodes.iter().filter_map(|node| node.peer_number).collect()
    }

    /// The numbers of the attacker's nodes. The additional node has the number `own`.
    pub(super) fn nodes(&self, own: usize) -> Vec<usize> {
        if self.additional_node.is_some() { vec![own] } else { self.peers() }
    }

    /// The client of the additional node, if there is one.
    pub(super) fn own_node(&self) -> Option<&Client> {
        self.additional_node.as_ref().map(AttackerNode::client)
    }

    /// The addresses that receive the rewards of the attacker's blocks.
    pub(super) const fn payees(&self) -> &BTreeSet<Address> {
        &self.payees
    }

    /// The attacker's resources now.
    pub(super) async fn resources(
        &self,
        target: &AttackedNetwork,
    ) -> Result<AttackerResources, LocalnetError> {
        let mut all = self.used_earlier;
        for resources in try_join_all(self.nodes.iter().map(|node| node.resources(target))).await? {
            let AttackerResources { hashes, sent, stake } = resources;
            all.hashes += hashes;
            all.sent.messages += sent.messages;
            all.sent.bytes += sent.bytes;
            all.stake = all.stake.checked_add(stake).unwrap_or(Amount::MAX);
        }
        Ok(all)
    }
}
