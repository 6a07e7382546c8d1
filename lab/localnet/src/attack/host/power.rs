//! Reads what each real node contributes to making blocks.

use std::time::Duration;

use futures::future::join_all;
use synod_attacks::script::Power;
use synod_consensus::adversary::Behaviour;
use synod_consensus::engine::{Makers, ValidatorId};
use synod_node::api::client::ClientError;
use synod_node::api::types::AddressQuery;

use super::Host;

/// The time limit for a node's answer, so that a frozen node does not hold up the attack.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

impl Host<'_> {
    /// The power of each full node, followed by that of the attacker's additional node, if any.
    pub(super) async fn powers(&self) -> Vec<Power> {
        let has_own_node = self.attacker.as_ref().is_some_and(|it| it.own_node().is_some());
        let nodes = 0..self.attack.target.names.len() + usize::from(has_own_node);
        let answers = nodes.map(|node| tokio::time::timeout(ANSWER_TIMEOUT, self.power(node)));
        let answers = join_all(answers).await.into_iter();
        answers.map(|answer| answer.ok().and_then(Result::ok).unwrap_or(Power::Unknown)).collect()
    }

    async fn power(&self, node: usize) -> Result<Power, ClientError> {
        let target = &self.attack.target;
        let client = self.client(node);
        let (status, faults) = tokio::try_join!(client.status(), client.faults())?;
        let weight = match target.chain.about().makers() {
            // The blocks and votes of a mute or silent node reach no other node.
            _ if faults.behaviour.as_deref() == Some("mute") => 0,
            _ if status.adversary.as_deref() == Some(Behaviour::Silent.name()) => 0,
            Makers::Miners => return Ok(Power::Hashes(status.hashes_total)),
            Makers::Stakers if faults.resting => 0,
            Makers::Stakers => {
                let address = self.network.node(node).miner;
                let info = client.address(address, AddressQuery { coins: Some(1) }).await?;
                info.stake.map_or(0, |stake| stake.counting.0)
            }
            _ if node < target.validators() => target.chain.stakes().of(ValidatorId(node as u8)),
            _ => 0,
        };
        Ok(Power::Weight(weight))
    }
}
