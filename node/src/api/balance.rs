//! The balance and the UTXOs of an address: those in memory, those on disk, and pending ones.

use std::cmp::Reverse;
use std::collections::HashSet;

use foldhash::fast::RandomState;
use synod_ledger::{Address, Amount, Coin, OutPoint, Output, OutputKind, Rules, State, Tx};

use super::types::{AddressInfo, CoinInfo, StakeInfo};
use crate::handle::Archive;
use crate::store::StoreError;

/// Which UTXOs are listed, from the largest down.
#[derive(Clone, Copy, Debug)]
pub struct Listing {
    /// How many are left out at the beginning.
    pub skip: usize,
    /// The most that are listed.
    pub count: usize,
    /// Whether only those count that a new transaction can spend.
    pub is_spendable: bool,
}

/// The UTXOs of `owner` in `state`, sorted by outpoint. Returns `None` if the disk has the UTXOs of
/// another moment: the replica writes them from time to time, and its state may be a little older
/// or newer.
pub fn coins_of(
    archive: &dyn Archive,
    state: &State,
    owner: &Address,
) -> Result<Option<Vec<(OutPoint, Coin)>>, StoreError> {
    let Some(snapshot) = state.snapshot() else { return Ok(Some(state.coins_of(owner))) };
    Ok(archive.coins_of(snapshot, owner)?.map(|stored| state.all_coins_of(owner, stored)))
}

/// The balance of `address` in `state`, where it owns the UTXOs `confirmed`, and after the
/// unconfirmed transactions `pending`.
pub fn address(
    state: &State,
    rules: &Rules,
    confirmed: &[(OutPoint, Coin)],
    pending: &[Tx],
    address: Address,
    listing: Listing,
) -> AddressInfo {
    let created = pending.iter().flat_map(Tx::created_outputs);
    let created = Vec::from_iter(created.filter(|(_, output)| output.to == address));
    let own = confirmed.iter().map(|(it, _)| *it).chain(created.iter().map(|(it, _)| *it));
    let mut unspent: HashSet<OutPoint, RandomState> = own.collect();
    for input in pending.iter().flat_map(|tx| &tx.inputs) {
        unspent.remove(&input.coin);
    }
    let next = state.height().next();
    let info = |outpoint: &OutPoint, output: &Output, coin: Option<&Coin>| CoinInfo {
        tx: outpoint.tx,
        index: outpoint.index,
        amount: output.amount,
        height: coin.map(|coin| coin.height),
        coinbase: coin.is_some_and(|coin| coin.coinbase),
        // Plain outputs of unconfirmed transactions can be spent at once.
        mature: match (output.kind, coin) {
            (OutputKind::Plain, None) => true,
            (OutputKind::Plain | OutputKind::Unbonding, Some(coin)) => {
                coin.spendable_from(rules) <= next
            }
            (OutputKind::Stake, _) | (OutputKind::Unbonding, None) => false,
        },
        kind: output.kind,
        pending: coin.is_none(),
        spent_by_pending: !unspent.contains(outpoint),
    };
    let confirmed =
        confirmed.iter().map(|(outpoint, coin)| info(outpoint, &coin.output, Some(coin)));
    let created = created.iter().map(|(outpoint, output)| info(outpoint, output, None));
    let mut coins: Vec<CoinInfo> = confirmed.chain(created).collect();
    let sum = |keep: &dyn Fn(&CoinInfo) -> bool| {
        let amounts = coins.iter().filter(|coin| keep(coin)).map(|coin| coin.amount);
        Amount::checked_sum(amounts).expect("the supply fits into an amount")
    };
    let balance = sum(&|coin| !coin.pending);
    let spendable = sum(&|coin| !coin.pending && coin.mature && !coin.spent_by_pending);
    let immature = sum(&|coin| !coin.pending && !coin.mature);
    let pending_in = sum(&|coin| coin.pending && !coin.spent_by_pending);
    let pending_out = sum(&|coin| !coin.pending && coin.spent_by_pending);
    let stake = rules.stake.map(|_| StakeInfo {
        locked: state.stake_of(&address),
        counting: state.eligible_stake(&address),
        unlocking: sum(&|coin| coin.kind == OutputKind::Unbonding && !coin.pending && !coin.mature),
        total: state.stake_total(),
        lost_at: state.last_slashed_at(&address),
    });
    coins.retain(|coin| !listing.is_spendable || coin.mature && !coin.spent_by_pending);
    coins.sort_unstable_by_key(|coin| (Reverse(coin.amount), coin.tx, coin.index));
    let coins_total = coins.len() as u64;
    let coins = coins.into_iter().skip(listing.skip).take(listing.count).collect();
    let height = state.height();
    let tip = state.tip();
    AddressInfo {
        address,
        balance,
        spendable,
        immature,
        pending_in,
        pending_out,
        height,
        tip,
        coins,
        coins_total,
        stake,
    }
}
