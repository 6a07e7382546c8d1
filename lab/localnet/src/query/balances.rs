//! The balances of addresses, as nodes see them.

use futures::future::join_all;
use serde::Serialize;
use synod_ledger::{Address, Amount, BlockId, Height};
use synod_node::api::types::{AddressInfo, AddressQuery};

use crate::error::LocalnetError;
use crate::query::reach::{ReachablePeer, UnreachablePeer};

/// An address's balance as one node sees it.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Balance {
    /// The node's name.
    pub peer: String,
    /// The height of the node's chain.
    pub height: Height,
    /// The tip of the node's chain.
    pub tip: BlockId,
    /// The sum of the confirmed UTXOs, including immature ones.
    pub balance: Amount,
    /// The part of `balance` that a new transaction can spend.
    pub spendable: Amount,
    /// The part of `balance` that cannot be spent yet, such as recent mining rewards and locked
    /// stake.
    pub immature: Amount,
    /// The part of `immature` that is locked as stake. `None` on a chain without stakes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub staked: Option<Amount>,
    /// The part of `immature` that is stake being unlocked. `None` on a chain without stakes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unlocking: Option<Amount>,
    /// The sum that unconfirmed transactions pay to the address, including change.
    pub pending_in: Amount,
    /// The part of `balance` that unconfirmed transactions spend.
    pub pending_out: Amount,
    /// The number of UTXOs, confirmed and unconfirmed.
    pub coins_total: u64,
}

/// A node's answer to [`balances`].
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub enum BalanceAnswer {
    /// The balance that the node sees.
    Known(Balance),
    /// The node did not answer.
    Missing(UnreachablePeer),
}

impl Balance {
    pub(crate) fn of(peer: &ReachablePeer, info: &AddressInfo) -> Self {
        Self {
            peer: peer.name.clone(),
            height: peer.status.height,
            tip: peer.status.tip,
            balance: info.balance,
            spendable: info.spendable,
            immature: info.immature,
            staked: info.stake.map(|stake| stake.locked),
            unlocking: info.stake.map(|stake| stake.unlocking),
            pending_in: info.pending_in,
            pending_out: info.pending_out,
            coins_total: info.coins_total,
        }
    }

    /// The part of `immature` that is not stake.
    pub fn immature_rewards(&self) -> Amount {
        let stake: u64 = self.staked.iter().chain(&self.unlocking).map(|amount| amount.0).sum();
        Amount(self.immature.0.saturating_sub(stake))
    }
}

impl ReachablePeer {
    /// An address's balance at this node.
    pub async fn balance(&self, address: Address) -> Result<Balance, LocalnetError> {
        let info = self.client.address(address, AddressQuery { coins: Some(1) }).await;
        let info = info.map_err(|error| self.error(error))?;
        Ok(Balance::of(self, &info))
    }
}

/// An address's balance at each of several nodes, which are asked concurrently.
pub async fn balances(
    peers: &[Result<ReachablePeer, UnreachablePeer>],
    address: Address,
) -> Vec<BalanceAnswer> {
    let requests = peers.iter().map(async |peer| match peer {
        Ok(peer) => match peer.balance(address).await {
            Ok(balance) => BalanceAnswer::Known(balance),
            Err(error) => BalanceAnswer::Missing(UnreachablePeer {
                peer: peer.name.clone(),
                error: error.to_string(),
            }),
        },
        Err(missing) => BalanceAnswer::Missing(missing.clone()),
    });
    join_all(requests).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn balances_have_stable_names_in_json() {
        let balance = Balance {
            peer: "peer1".into(),
            height: Height(3),
            tip: BlockId::default(),
            balance: Amount(7),
            spendable: Amount(6),
            immature: Amount(1),
            staked: None,
            unlocking: None,
            pending_in: Amount(0),
            pending_out: Amount(2),
            coins_total: 4,
        };
        let value = serde_json::to_value(balance).expect("JSON");
        assert_eq!(value["balance"], 7);
        assert_eq!(value["pending_out"], 2);
        assert_eq!(value["height"], 3);
        assert_eq!(value["tip"], "00".repeat(32));
    }
}
