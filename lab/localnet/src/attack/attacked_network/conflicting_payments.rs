//! Makes pairs of payments that spend the same UTXOs.

use std::time::Duration;

use synod_ledger::Tx;
use synod_node::api::types::{AddressQuery, CoinInfo};
use synod_scenario::forge::Order;

use super::{AttackedNetwork, POLL};
use crate::error::LocalnetError;
use crate::folder::reservations::{Reservations, Reserved, outpoint};
use crate::load::is_usable;
use crate::pay::spending::{take_until, to_coin};
use crate::poll::Poll;
use crate::query::utxos::COINS_MAX;

/// Two payments that spend the same UTXOs.
#[derive(Clone, Debug)]
pub struct ConflictingPayments {
    /// The payment to the merchant.
    pub payment: Tx,
    /// The conflicting payment, back to the attacker.
    pub rival: Tx,
}

impl AttackedNetwork {
    /// Creates two payments that spend the same confirmed UTXOs, which no other transaction spends.
    /// Waits up to `limit` if the wallet has enough UTXOs but they need another block to be usable.
    pub async fn conflicting_payments(
        &self,
        order: Order,
        limit: Duration,
    ) -> Result<ConflictingPayments, LocalnetError> {
        let chain = self.status(self.merchant_peer).await?.chain;
        let reservations = Reservations::of(self.network.dir());
        let wallet = &self.roles.attacker;
        let owner = wallet.secret.address();
        let poll = Poll::within(limit).every(POLL);
        loop {
            let listed = self.attacker_coins().await?;
            let choose = |reserved: &Reserved| {
                let free =
                    listed.iter().filter(|coin| is_usable(coin) && reserved.is_free(&owner, coin));
                let coins = self.coins_for(order, free)?;
                let inputs =
                    coins.iter().map(|it| (outpoint(it), to_coin(it, owner), &wallet.secret));
                let [payment, rival] =
                    order.sign(chain.id, &Vec::from_iter(inputs), self.roles.merchant)?;
                let pair = ConflictingPayments { payment, rival };
                Ok((coins.iter().map(|coin| outpoint(coin)).collect(), pair))
            };
            match reservations.reserve(choose).await {
                Ok(pair) => {
                    reservations.keep(&pair.payment).await?;
                    reservations.keep(&pair.rival).await?;
                    return Ok(pair);
                }
                Err(error @ LocalnetError::Funds { .. }) => {
                    if self.coins_for(order, unspent(&listed)).is_err() || !poll.again().await {
                        return Err(error);
                    }
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Fails if the attacker's wallet cannot pay for the order, however long it waits.
    pub(crate) async fn check_funds(&self, order: Order) -> Result<(), LocalnetError> {
        let listed = self.attacker_coins().await?;
        self.coins_for(order, unspent(&listed)).map(drop)
    }

    fn coins_for<'a>(
        &self,
        order: Order,
        coins: impl Iterator<Item = &'a CoinInfo>,
    ) -> Result<Vec<&'a CoinInfo>, LocalnetError> {
        let expected = order.cost();
        take_until(coins, expected).map_err(|got| {
            let wallet = self.roles.attacker.name.clone();
            LocalnetError::Funds { wallet, expected, got }
        })
    }

    async fn attacker_coins(&self) -> Result<Vec<CoinInfo>, LocalnetError> {
        let owner = self.roles.attacker.secret.address();
        let query = AddressQuery { coins: Some(COINS_MAX) };
        let info = self.client(self.merchant_peer).address(owner, query).await;
        Ok(info.map_err(|error| LocalnetError::api(self.name(self.merchant_peer), error))?.coins)
    }
}

fn unspent(coins: &[CoinInfo]) -> impl Iterator<Item = &CoinInfo> {
    coins.iter().filter(|coin| !coin.spent_by_pending)
}
