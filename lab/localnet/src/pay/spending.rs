//! Spends a wallet's UTXOs: chooses UTXOs that no other transaction spends, and chooses again if
//! another transaction takes them first.

mod backoff;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::pin::Pin;

use synod_ledger::{
    Amount, Coin, INPUTS_MAX, OutPoint, Output, OutputKind, PaymentBuilder, PaymentError, Tx, TxId,
};
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::{CoinInfo, Submitted};
use tokio::time::Instant;

use self::backoff::Backoff;
use crate::error::LocalnetError;
use crate::folder::reservations::{Reservations, Reserved, outpoint};
use crate::folder::wallets::UnlockedWallet;
use crate::pay::sweep::{Quantity, Remainder};
use crate::query::reach::ReachablePeer;
use crate::query::utxos::COINS_MAX;

/// A wallet that pays through a node.
#[derive(Clone, Copy)]
pub(crate) struct Spender<'a> {
    pub(crate) peer: &'a ReachablePeer,
    pub(crate) wallet: &'a UnlockedWallet,
    pub(crate) reservations: &'a Reservations,
    /// The fee of a transaction that combines UTXOs.
    pub(crate) fee: Amount,
}

/// A transaction that a [`Spender`] has made.
pub(crate) struct Spending {
    pub(crate) tx: Tx,
    /// The total fee of the transactions that first combined small UTXOs, if there were any.
    pub(crate) combining_fees: Option<Amount>,
    /// What stays in the wallet, if the transaction is a sweep.
    pub(crate) remainder: Option<Remainder>,
}

/// Which UTXOs a transaction needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    /// All UTXOs that are not reserved.
    All,
    /// Any UTXOs that cover the amount.
    Enough,
}

impl From<Quantity> for Need {
    fn from(quantity: Quantity) -> Self {
        match quantity {
            Quantity::All => Self::All,
            Quantity::Exactly(_) => Self::Enough,
        }
    }
}

/// Why a node refused a transaction, which decides whether to retry.
pub(super) enum Refusal {
    /// Too many unconfirmed transactions depend on each other: the UTXOs cannot be spent before the
    /// next block.
    ChainTooLong,
    /// The transaction itself is unacceptable, so a retry would not help.
    Final,
    /// The UTXOs that the node listed have changed meanwhile.
    Outdated,
}

impl Spender<'_> {
    /// Submits the transaction that `build` makes from the wallet's UTXOs, sorted largest first. If
    /// other transactions are spending the UTXOs, retries with other UTXOs, and waits for the
    /// change of those transactions as long as new change keeps arriving.
    ///
    /// If `interrupt` completes, the error is [`LocalnetError::Interrupted`] if nothing was sent,
    /// and [`LocalnetError::UnknownResult`] before the node answered.
    pub(crate) async fn spend(
        self,
        need: Need,
        build: impl Fn(&[CoinInfo]) -> Result<Tx, LocalnetError>,
        interrupt: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<Spending, LocalnetError> {
        let sent = Cell::new(None);
        let mut combining = BTreeSet::new();
        let result = tokio::select! {
            result = self.try_until_accepted(need, build, &sent, &mut combining) => result,
            () = interrupt => Err(sent.get().map_or(LocalnetError::Interrupted, unanswered)),
        };
        if combining.is_empty() {
            return result;
        }
        let fees = Amount(self.fee.0.saturating_mul(combining.len() as u64));
        match result {
            Ok(spending) => Ok(Spending { combining_fees: Some(fees), ..spending }),
            // These are about the transaction itself, and callers act on them.
            Err(
                error @ (LocalnetError::Funds { .. }
                | LocalnetError::Interrupted
                | LocalnetError::UnknownResult { .. }
                | LocalnetError::WasReset),
            ) => Err(error),
            Err(error) => Err(LocalnetError::AfterCombining { fees, cause: Box::new(error) }),
        }
    }

    /// Makes the transaction that [`spend`](Self::spend) would try first, but reserves nothing and
    /// submits nothing.
    pub(crate) async fn sign(
        self,
        need: Need,
        build: impl Fn(&[CoinInfo]) -> Result<Tx, LocalnetError>,
    ) -> Result<Spending, LocalnetError> {
        let unspent = self.unspent_coins(need).await?;
        let reserved = self.reservations.current().await?;
        let built = build(&self.free_coins(&unspent, &reserved)).and_then(|tx| self.fitting(tx));
        let tx = built.map_err(|error| self.explain_shortage(error, || build(&unspent)))?;
        let remainder = (need == Need::All).then(|| self.remainder(&tx, &unspent, &reserved));
        Ok(Spending { tx, combining_fees: None, remainder })
    }

    /// Builds and submits transactions until the node accepts the requested one. `sent` holds that
    /// transaction's id while the node's answer is outstanding. `combining` gets the transactions
    /// that have combined UTXOs.
    async fn try_until_accepted(
        self,
        need: Need,
        build: impl Fn(&[CoinInfo]) -> Result<Tx, LocalnetError>,
        sent: &Cell<Option<TxId>>,
        combining: &mut BTreeSet<TxId>,
    ) -> Result<Spending, LocalnetError> {
        let mut backoff = Backoff::new(Instant::now());
        // Unconfirmed UTXOs whose chain of unconfirmed transactions has reached the node's limit.
        let mut chain_ends = BTreeSet::new();
        loop {
            let unspent = self.unspent_coins(need).await?;
            let choose = |reserved: &Reserved| {
                let mut free = self.free_coins(&unspent, reserved);
                let must_wait =
                    |coin: &CoinInfo| coin.pending && chain_ends.contains(&outpoint(coin));
                if need == Need::All && free.iter().any(must_wait) {
                    return Err(self.coins_in_use());
                }
                free.retain(|coin| !must_wait(coin));
                let (tx, is_last) = self.build_or_combine(&build, &free, combining)?;
                let remainder =
                    (need == Need::All).then(|| self.remainder(&tx, &unspent, reserved));
                Ok((spent_coins(&tx), (tx, is_last, remainder)))
            };
            let error = match self.reservations.reserve(choose).await {
                Ok((tx, is_last, remainder)) => {
                    // A transaction that only combines UTXOs pays nobody, so its result does not
                    // matter.
                    sent.set(Some(tx.id()).filter(|_| is_last));
                    let answer = match submit_reserved(self.peer, self.reservations, &tx).await {
                        Err(LocalnetError::UnknownResult { reason, .. }) if !is_last => {
                            Err(LocalnetError::NoPeerAnswers { last: reason })
                        }
                        answer => answer,
                    };
                    match answer? {
                        Ok(is_new) => {
                            sent.set(None);
                            if is_new && is_last {
                                return Ok(Spending { tx, combining_fees: None, remainder });
                            }
                            if is_new {
                                combining.insert(tx.id());
                            }
                            // Either UTXOs were only combined, or another program has made the same
                            // transaction with this key, so that ours needs different UTXOs.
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
                    // The change of the other transactions will arrive soon, so retry.
                    error @ LocalnetError::CoinsInUse { .. } => error,
                    error => return Err(error),
                },
            };
            let coins = unspent.iter().filter(|coin| is_spendable(coin)).map(outpoint).collect();
            tokio::time::sleep(backoff.next_pause(coins, Instant::now()).ok_or(error)?).await;
        }
    }

    /// Returns the transaction that `build` makes, with `true`. If that has too many inputs,
    /// returns a transaction that combines UTXOs, with `false`.
    fn build_or_combine(
        &self,
        build: &dyn Fn(&[CoinInfo]) -> Result<Tx, LocalnetError>,
        free: &[CoinInfo],
        combining: &BTreeSet<TxId>,
    ) -> Result<(Tx, bool), LocalnetError> {
        // Stake cannot be combined, so combining does not always reduce the number of inputs.
        let can_combine = || free.iter().filter(|coin| is_spendable(coin)).count() > 1;
        match build(free).and_then(|tx| self.fitting(tx)) {
            Err(LocalnetError::Payment(PaymentError::TooManyInputs { .. })) if can_combine() => {
                // Outputs of earlier combining come last, because a chain of unconfirmed
                // transactions has a limit.
                let (combined, mut coins): (Vec<_>, Vec<_>) =
                    free.iter().partition(|coin| combining.contains(&coin.tx));
                coins.extend(combined);
                Ok((self.combine(&coins, inputs_max(self.peer))?, false))
            }
            result => Ok((result?, true)),
        }
    }

    /// Refuses a transaction whose inputs make it too long for the chain's blocks.
    fn fitting(&self, tx: Tx) -> Result<Tx, LocalnetError> {
        let bytes_max = self.peer.status.chain.transaction_bytes_max;
        let expected = inputs_max(self.peer);
        if tx.len() as u64 > bytes_max && tx.inputs.len() > expected {
            return Err(PaymentError::TooManyInputs { expected, got: tx.inputs.len() }.into());
        }
        Ok(tx)
    }

    /// The wallet's UTXOs that no transaction known to the node spends.
    async fn unspent_coins(&self, need: Need) -> Result<Vec<CoinInfo>, LocalnetError> {
        let limit = if need == Need::All { usize::MAX } else { COINS_MAX as usize };
        let mut coins = self.peer.utxos(self.wallet.secret.address(), limit).await?.utxos;
        // A UTXO that arrives between two page requests shifts the list, so another UTXO may appear
        // on both pages.
        let mut seen = BTreeSet::new();
        coins.retain(|coin| !coin.spent_by_pending && seen.insert(outpoint(coin)));
        Ok(coins)
    }

    /// The funds that stay in the wallet after `tx`.
    fn remainder(&self, tx: &Tx, unspent: &[CoinInfo], reserved: &Reserved) -> Remainder {
        let owner = self.wallet.secret.address();
        let spent = spent_coins(tx).into_iter().collect::<BTreeSet<_>>();
        let mut remainder = Remainder::default();
        for coin in unspent.iter().filter(|coin| !spent.contains(&outpoint(coin))) {
            remainder.count(coin, !reserved.is_free(&owner, coin));
        }
        remainder
    }

    /// The UTXOs in `unspent` that no other command has reserved.
    fn free_coins(&self, unspent: &[CoinInfo], reserved: &Reserved) -> Vec<CoinInfo> {
        let owner = self.wallet.secret.address();
        unspent.iter().filter(|coin| reserved.is_free(&owner, coin)).copied().collect()
    }

    /// Turns an error about insufficient funds into [`LocalnetError::CoinsInUse`] if the reserved
    /// UTXOs would cover the shortfall.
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

    /// A transaction from the wallet to itself that combines the first `count` of `coins`. That
    /// is the most that one transaction can spend.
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

/// Submits a transaction whose UTXOs are reserved. Returns whether it is new to the node, or the
/// node's refusal.
pub(super) async fn submit_reserved(
    peer: &ReachablePeer,
    reservations: &Reservations,
    tx: &Tx,
) -> Result<Result<bool, (Refusal, LocalnetError)>, LocalnetError> {
    match submit(peer, reservations, tx).await {
        Ok(submitted) => Ok(Ok(!submitted.known)),
        Err(error @ LocalnetError::UnknownResult { .. }) => Err(error),
        Err(error) => {
            // If the release fails, the reservation expires by itself.
            let _ = reservations.release(&spent_coins(tx)).await;
            Ok(Err((refusal(&error), error)))
        }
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
            // The transaction is accepted even if its reservation cannot be extended.
            let _ = reservations.keep(tx).await;
            Ok(submitted)
        }
        Err(error) if error.leaves_result_unknown() => {
            Err(LocalnetError::UnknownResult { id: tx.id(), reason: error.to_string() })
        }
        Err(error) => Err(peer.error(error)),
    }
}

/// The maximum number of inputs with which a wallet's transaction is sure to fit into a block of
/// the node's chain.
pub(crate) fn inputs_max(peer: &ReachablePeer) -> usize {
    let bytes_max = peer.status.chain.transaction_bytes_max;
    let fitting = bytes_max.saturating_sub(OTHER_BYTES_MAX) / INPUT_BYTES_MAX;
    (fitting as usize).clamp(2, INPUTS_MAX)
}

/// The encoded size of an input: a transaction's id, an index, a key and a signature.
const INPUT_BYTES_MAX: u64 = 32 + 5 + 32 + 64;
/// An upper bound on the size of a transaction with three outputs, not counting its inputs.
const OTHER_BYTES_MAX: u64 = 128;

/// The error of a command that is interrupted after it has sent transaction `id`.
pub(crate) fn unanswered(id: TxId) -> LocalnetError {
    LocalnetError::UnknownResult { id, reason: "interrupted before the node answered".to_owned() }
}

/// Whether a transaction can spend the UTXO, at least at the node that listed it.
pub(crate) fn is_spendable(coin: &CoinInfo) -> bool {
    !coin.spent_by_pending && (coin.mature || (coin.pending && coin.kind == OutputKind::Plain))
}

/// Takes the first UTXOs that are together worth at least `needed`. Fails with the sum of all UTXOs
/// if that is too little.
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

/// Converts a listed UTXO of `owner` for [`PaymentBuilder::spend`].
pub(crate) fn to_coin(coin: &CoinInfo, owner: synod_ledger::Address) -> Coin {
    let output = Output { amount: coin.amount, to: owner, kind: coin.kind };
    Coin { output, height: coin.height.unwrap_or_default(), coinbase: coin.coinbase }
}

pub(crate) fn spent_coins(tx: &Tx) -> Vec<OutPoint> {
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
