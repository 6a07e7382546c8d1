//! Spends a wallet's UTXOs: chooses those that no other transaction spends, and others if somebody
//! was faster.

mod backoff;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::pin::Pin;

use synod_ledger::{
    Amount, Coin, OutPoint, Output, OutputKind, PaymentBuilder, PaymentError, Tx, TxId,
};
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::{AddressQuery, CoinInfo, Submitted};
use tokio::time::Instant;

use self::backoff::Backoff;
use crate::error::LocalnetError;
use crate::nodes::reach::ReachablePeer;
use crate::pay::reservations::{Reservations, Reserved};
use crate::pay::wallets::UnlockedWallet;

/// A wallet that pays through a node.
#[derive(Clone, Copy)]
pub(crate) struct Spender<'a> {
    pub(crate) peer: &'a ReachablePeer,
    pub(crate) wallet: &'a UnlockedWallet,
    pub(crate) reservations: &'a Reservations,
    /// The fee of a transaction that combines UTXOs.
    pub(crate) fee: Amount,
}

/// What follows from a node's refusal.
enum Refusal {
    /// Too many unconfirmed transactions depend on each other: the UTXOs cannot be spent before the
    /// next block.
    ChainTooLong,
    /// The transaction itself is refused.
    Final,
    /// The UTXOs that the node listed have changed meanwhile.
    Outdated,
}

impl Spender<'_> {
    /// Submits the transaction that `build` makes of the wallet's UTXOs, which are sorted,
    /// largest first. If other transactions are spending the UTXOs, tries again with other UTXOs,
    /// and waits for change while that keeps coming.
    ///
    /// If `interrupt` completes, the error is [`LocalnetError::Interrupted`] if nothing was sent,
    /// and [`LocalnetError::UnknownResult`] before the node answered.
    pub(crate) async fn spend(
        self,
        build: impl Fn(&[CoinInfo]) -> Result<Tx, LocalnetError>,
        interrupt: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<Tx, LocalnetError> {
        let sent = Cell::new(None);
        tokio::select! {
            result = self.try_until_accepted(build, &sent) => result,
            () = interrupt => Err(sent.get().map_or(LocalnetError::Interrupted, unanswered)),
        }
    }

    /// Makes the transaction that [`spend`](Self::spend) would try first, but reserves nothing and
    /// submits nothing.
    pub(crate) async fn sign(
        self,
        build: impl Fn(&[CoinInfo]) -> Result<Tx, LocalnetError>,
    ) -> Result<Tx, LocalnetError> {
        let unspent = self.unspent_coins().await?;
        let free = self.free_coins(&unspent, &self.reservations.current().await?);
        build(&free).map_err(|error| self.explain_shortage(error, || build(&unspent)))
    }

    /// `sent` is the transaction that the node has not answered yet.
    async fn try_until_accepted(
        self,
        build: impl Fn(&[CoinInfo]) -> Result<Tx, LocalnetError>,
        sent: &Cell<Option<TxId>>,
    ) -> Result<Tx, LocalnetError> {
        let mut backoff = Backoff::new(Instant::now());
        // Unconfirmed UTXOs at the end of a chain that must not grow.
        let mut chain_ends = BTreeSet::new();
        loop {
            let unspent = self.unspent_coins().await?;
            let choose = |reserved: &Reserved| {
                let mut free = self.free_coins(&unspent, reserved);
                free.retain(|coin| !(coin.pending && chain_ends.contains(&outpoint(coin))));
                let (tx, is_last) = match build(&free) {
                    Err(LocalnetError::Payment(PaymentError::TooManyInputs {
                        expected, ..
                    })) => (self.combine(&free, expected)?, false),
                    result => (result?, true),
                };
                Ok((spent_coins(&tx), (tx, is_last)))
            };
            let error = match self.reservations.reserve(choose).await {
                Ok((tx, is_last)) => {
                    // A transaction that only combines UTXOs pays nobody, so its result does not
                    // matter.
                    sent.set(Some(tx.id()).filter(|_| is_last));
                    let answer = match self.submit(&tx).await {
                        Err(LocalnetError::UnknownResult { reason, .. }) if !is_last => {
                            Err(LocalnetError::NoPeerAnswers { last: reason })
                        }
                        answer => answer,
                    };
                    match answer? {
                        Ok(is_new) => {
                            sent.set(None);
                            if is_new && is_last {
                                return Ok(tx);
                            }
                            // The UTXOs were combined. Or another program has made the same
                            // transaction with this key, so this one needs UTXOs of its own.
                            continue;
                        }
                        Err((Refusal::Final, error)) => return Err(error),
                        Err((Refusal::Outdated, error)) => {
                            sent.set(None);
                            error
                        }
                        Err((Refusal::ChainTooLong, _)) => {
                            sent.set(None);
                            chain_ends.extend(spent_coins(&tx));
                            self.coins_in_use()
                        }
                    }
                }
                Err(error) => match self.explain_shortage(error, || build(&unspent)) {
                    // The change of the other transactions will soon be there.
                    error @ LocalnetError::CoinsInUse { .. } => error,
                    error => return Err(error),
                },
            };
            let coins = unspent.iter().filter(|coin| is_spendable(coin)).map(outpoint).collect();
            tokio::time::sleep(backoff.next_pause(coins, Instant::now()).ok_or(error)?).await;
        }
    }

    /// The wallet's UTXOs that no transaction known to the node spends.
    async fn unspent_coins(&self) -> Result<Vec<CoinInfo>, LocalnetError> {
        let query = AddressQuery { coins: Some(COINS_MAX) };
        let info = self.peer.client.address(self.wallet.secret.address(), query).await;
        let coins = info.map_err(|error| self.peer.error(error))?.coins;
        Ok(coins.into_iter().filter(|coin| !coin.spent_by_pending).collect())
    }

    /// Those of the wallet's UTXOs that no other command has reserved.
    fn free_coins(&self, unspent: &[CoinInfo], reserved: &Reserved) -> Vec<CoinInfo> {
        let owner = self.wallet.secret.address();
        unspent.iter().filter(|coin| reserved.is_free(&owner, coin)).copied().collect()
    }

    /// Replaces a lack of funds by [`LocalnetError::CoinsInUse`] if the reserved UTXOs would make
    /// up for it.
    fn explain_shortage(
        &self,
        error: LocalnetError,
        build_with_reserved: impl FnOnce() -> Result<Tx, LocalnetError>,
    ) -> LocalnetError {
        if is_shortage(&error) && !build_with_reserved().is_err_and(|error| is_shortage(&error)) {
            return self.coins_in_use();
        }
        error
    }

    /// Submits a transaction whose UTXOs are reserved. Returns whether it is new to the node, or
    /// the node's refusal.
    async fn submit(
        &self,
        tx: &Tx,
    ) -> Result<Result<bool, (Refusal, LocalnetError)>, LocalnetError> {
        match submit(self.peer, self.reservations, tx).await {
            Ok(submitted) => Ok(Ok(!submitted.known)),
            Err(error @ LocalnetError::UnknownResult { .. }) => Err(error),
            Err(error) => {
                // Otherwise the reservation ends by itself.
                let _ = self.reservations.release(&spent_coins(tx)).await;
                Ok(Err((refusal(&error), error)))
            }
        }
    }

    /// A transaction of the wallet to itself that combines its `count` largest UTXOs, because a
    /// transaction cannot spend more.
    fn combine(&self, coins: &[CoinInfo], count: usize) -> Result<Tx, LocalnetError> {
        let owner = self.wallet.secret.address();
        let mut builder = PaymentBuilder::new(self.peer.status.chain.id).fee(self.fee);
        for coin in coins.iter().filter(|coin| is_spendable(coin)).take(count) {
            builder = builder.spend(outpoint(coin), to_coin(coin, owner), &self.wallet.secret);
        }
        Ok(builder.build(owner)?)
    }

    fn coins_in_use(&self) -> LocalnetError {
        LocalnetError::CoinsInUse { wallet: self.wallet.name.clone() }
    }
}

/// Submits a signed transaction. Once the node has accepted it, other commands avoid its UTXOs.
pub(crate) async fn submit(
    peer: &ReachablePeer,
    reservations: &Reservations,
    tx: &Tx,
) -> Result<Submitted, LocalnetError> {
    match peer.client.submit(tx).await {
        Ok(submitted) => {
            // The transaction is accepted, whether or not this can be noted.
            let _ = reservations.keep(tx).await;
            Ok(submitted)
        }
        Err(error) if error.leaves_result_unknown() => {
            Err(LocalnetError::UnknownResult { id: tx.id(), reason: error.to_string() })
        }
        Err(error) => Err(peer.error(error)),
    }
}

/// The error of a command that is interrupted after it has sent transaction `id`.
pub(crate) fn unanswered(id: TxId) -> LocalnetError {
    LocalnetError::UnknownResult { id, reason: "interrupted before the node answered".to_owned() }
}

/// Whether a transaction can spend the UTXO, at least at the node that listed it.
pub(crate) fn is_spendable(coin: &CoinInfo) -> bool {
    !coin.spent_by_pending && (coin.mature || (coin.pending && coin.kind == OutputKind::Plain))
}

/// Takes the first UTXOs that are together worth at least `needed`, or returns the sum of all.
pub(crate) fn take_until<'a>(
    coins: impl Iterator<Item = &'a CoinInfo>,
    needed: Amount,
) -> Result<Vec<&'a CoinInfo>, Amount> {
    let mut taken = Vec::new();
    let mut got = Amount::ZERO;
    for coin in coins {
        got = got.checked_add(coin.amount).unwrap_or(Amount::MAX);
        taken.push(coin);
        if got >= needed {
            return Ok(taken);
        }
    }
    Err(got)
}

/// The outpoint of a listed UTXO.
pub(crate) const fn outpoint(coin: &CoinInfo) -> OutPoint {
    OutPoint { tx: coin.tx, index: coin.index }
}

/// Converts a listed UTXO of `owner` for [`PaymentBuilder::spend`].
pub(crate) fn to_coin(coin: &CoinInfo, owner: synod_ledger::Address) -> Coin {
    let output = Output { amount: coin.amount, to: owner, kind: coin.kind };
    Coin { output, height: coin.height.unwrap_or_default(), coinbase: coin.coinbase }
}

fn spent_coins(tx: &Tx) -> Vec<OutPoint> {
    tx.inputs.iter().map(|input| input.coin).collect()
}

fn is_shortage(error: &LocalnetError) -> bool {
    matches!(error, LocalnetError::Funds { .. } | LocalnetError::Stake { .. })
}

fn refusal(error: &LocalnetError) -> Refusal {
    let LocalnetError::Api { source: ClientError::Api(error), .. } = error else {
        return Refusal::Final;
    };
    match error.known_code() {
        Some(ErrorCode::TooMany) => Refusal::ChainTooLong,
        Some(
            ErrorCode::TxConflict
            | ErrorCode::TxImmature
            | ErrorCode::TxMissingCoin
            | ErrorCode::Unsettled,
        ) => Refusal::Outdated,
        Some(_) | None => Refusal::Final,
    }
}

/// The maximum number of UTXOs that the API lists.
pub(crate) const COINS_MAX: u32 = 10_000;

#[cfg(test)]
mod tests {
    use synod_ledger::Height;

    use super::*;

    #[test]
    fn small_coins_are_combined_until_they_suffice() {
        let coin = |amount: u64| CoinInfo {
            tx: TxId::default(),
            index: 0,
            amount: Amount(amount),
            height: Some(Height(1)),
            coinbase: false,
            mature: true,
            kind: OutputKind::Plain,
            pending: false,
            spent_by_pending: false,
        };
        let coins = [coin(5), coin(3), coin(2)];
        let amounts = |needed: u64| {
            take_until(coins.iter(), Amount(needed))
                .map(|taken| taken.iter().map(|coin| coin.amount.0).collect())
        };
        assert_eq!(amounts(5), Ok(vec![5]));
        assert_eq!(amounts(6), Ok(vec![5, 3]));
        assert_eq!(amounts(10), Ok(vec![5, 3, 2]));
        assert_eq!(amounts(11), Err(Amount(10)));
    }
}
