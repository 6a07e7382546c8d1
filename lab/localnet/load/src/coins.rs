//! The UTXOs of a load's clients. Each client has its own UTXOs, so that no two clients spend the
//! same one. A client also spends the change of its own unconfirmed transactions, and the outputs
//! that its confirmed transactions paid to wallets of the load. UTXOs that are too small for a
//! transaction are combined.
//!
//! An unconfirmed UTXO can be spent only at the node that accepted its transaction, and only up to
//! a maximum chain length, because mempools limit chains of unconfirmed transactions. A confirmed
//! UTXO can be spent at any node.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use synod_ledger::{Amount, INPUTS_MAX, IdMap, OutPoint, TxId};

/// A UTXO that a client may spend.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnCoin {
    /// The output, which identifies the UTXO.
    pub point: OutPoint,
    /// Its amount. The UTXO does not exist if this is zero.
    pub amount: Amount,
    /// Its owner's index in the load's list of wallets.
    pub wallet: usize,
}

/// An unconfirmed UTXO, and where it can be spent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Unconfirmed {
    coin: OwnCoin,
    /// The index of the node that accepted its transaction.
    peer: usize,
    /// The number of unconfirmed transactions that the UTXO depends on; [`UNCERTAIN`] if the UTXO
    /// may not exist.
    depth: u32,
}

/// Selected UTXOs and the node to spend them at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SelectedCoins {
    /// The UTXOs, at least one. All belong to the same wallet.
    pub coins: Vec<OwnCoin>,
    /// The node to send the transaction to.
    pub peer: usize,
    /// The number of unconfirmed transactions that the UTXO depends on; 0 if the UTXOs are
    /// confirmed. Only confirmed UTXOs are combined.
    pub depth: u32,
}

impl SelectedCoins {
    /// The owner's index in the load's list of wallets.
    pub fn wallet(&self) -> usize {
        self.coins[0].wallet
    }

    /// The sum of the UTXOs.
    pub fn amount(&self) -> Amount {
        Amount::checked_sum(self.coins.iter().map(|coin| coin.amount))
            .expect("the supply fits into an amount")
    }
}

/// The outputs of a load's transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CreatedCoins {
    /// The recipient's output. Its amount is recorded as zero if the load will not spend it.
    pub received: OwnCoin,
    /// The payer's change.
    pub change: OwnCoin,
}

/// The UTXOs of one client.
#[derive(Clone, Debug, Default)]
pub struct CoinPool {
    confirmed: VecDeque<OwnCoin>,
    /// The confirmed UTXOs that are too small for a transaction, by wallet.
    small: BTreeMap<usize, SmallCoins>,
    /// The change of unconfirmed transactions, by transaction id.
    unconfirmed: IdMap<TxId, Unconfirmed>,
    /// The spendable entries of `unconfirmed`, keyed by node and sorted by depth.
    spendable: BTreeMap<usize, BTreeSet<(u32, TxId)>>,
    /// The outputs that unconfirmed transactions paid to a wallet of the load, by transaction id.
    received: IdMap<TxId, OwnCoin>,
    /// See [`spare_small_coins`](Self::spare_small_coins).
    spares_small_coins: bool,
}

/// The small UTXOs of one wallet.
#[derive(Clone, Debug, Default)]
struct SmallCoins {
    coins: BTreeSet<(Amount, OutPoint)>,
    sum: Amount,
}

/// The maximum length of a chain of unconfirmed transactions. It is below the default limit of
/// mempools, which is 25 (`MempoolLimits::ancestors_max`).
pub const DEPTH_MAX: u32 = 20;
/// The depth of a UTXO that may not exist. It exceeds [`DEPTH_MAX`], so that the UTXO is not spent.
const UNCERTAIN: u32 = u32::MAX;
/// The maximum number of a wallet's small UTXOs that a client remembers. The smallest are dropped
/// first.
const SMALL_MAX: usize = 10_000;

impl SmallCoins {
    fn add(&mut self, coin: OwnCoin) {
        let smallest = self.coins.first().filter(|_| self.coins.len() >= SMALL_MAX);
        let is_useful = coin.amount > smallest.map_or(Amount::ZERO, |(amount, _)| *amount);
        if !is_useful || !self.coins.insert((coin.amount, coin.point)) {
            return;
        }
        self.sum.0 += coin.amount.0;
        if self.coins.len() > SMALL_MAX
            && let Some((amount, _)) = self.coins.pop_first()
        {
            self.sum.0 -= amount.0;
        }
    }

    /// How many UTXOs, taken largest first, a transaction of `amount` needs; `None` if they do not
    /// suffice.
    fn count_for(&self, amount: Amount) -> Option<usize> {
        if self.sum < amount {
            return None;
        }
        let mut got = 0;
        let mut largest = self.coins.iter().rev().take(INPUTS_MAX);
        largest
            .position(|(coin, _)| {
                got += coin.0;
                got >= amount.0
            })
            .map(|index| index + 1)
    }

    fn take(&mut self, count: usize, wallet: usize) -> Vec<OwnCoin> {
        let taken = std::iter::from_fn(|| self.coins.pop_last()).take(count);
        let taken: Vec<_> =
            taken.map(|(amount, point)| OwnCoin { point, amount, wallet }).collect();
        self.sum.0 -= taken.iter().map(|coin| coin.amount.0).sum::<u64>();
        taken
    }
}

impl CoinPool {
    /// Creates the pool of a client's UTXOs.
    pub fn new(coins: impl IntoIterator<Item = OwnCoin>) -> Self {
        Self { confirmed: coins.into_iter().collect(), ..Self::default() }
    }

    /// Makes the pool wait for a block instead of combining small UTXOs, as long as it has
    /// unconfirmed change. Transactions that combine UTXOs are not signed ahead and cost the nodes
    /// more, so in a fast load they would worsen the backlog that caused them.
    pub(crate) const fn spare_small_coins(&mut self) {
        self.spares_small_coins = true;
    }

    /// The confirmed UTXOs that have not been found too small.
    pub(crate) fn confirmed_coins(&self) -> Vec<OwnCoin> {
        self.confirmed.iter().copied().collect()
    }

    /// All UTXOs that the client's transactions have left as change, confirmed or not, and those
    /// that it has never spent.
    pub(crate) fn into_unspent(self) -> Vec<OwnCoin> {
        let mut coins = Vec::from(self.confirmed);
        coins.extend(self.unconfirmed.values().map(|unconfirmed| unconfirmed.coin));
        for (wallet, mut small) in self.small {
            coins.extend(small.take(usize::MAX, wallet));
        }
        coins.retain(|coin| coin.amount > Amount::ZERO);
        coins
    }

    /// Takes UTXOs worth at least `amount`, to spend at `peer` if possible and otherwise at another
    /// node. Prefers a confirmed UTXO, then an unconfirmed UTXO at `peer`, then the UTXO with the
    /// shortest chain, then several small UTXOs. Returns `None` if the client must wait for a
    /// block.
    pub fn take(
        &mut self,
        amount: Amount,
        peer: usize,
        is_up: impl Fn(usize) -> bool,
    ) -> Option<SelectedCoins> {
        while let Some(coin) = self.confirmed.pop_front() {
            if coin.amount >= amount {
                return Some(SelectedCoins { coins: vec![coin], peer, depth: 0 });
            }
            self.small.entry(coin.wallet).or_default().add(coin);
        }
        let shallowest = |(&at, coins): (&usize, &BTreeSet<(u32, TxId)>)| {
            let suffices = |(_, id): &&(u32, TxId)| self.unconfirmed[id].coin.amount >= amount;
            let (depth, id) = coins.iter().find(suffices)?;
            Some((at != peer, *depth, *id))
        };
        let best = self.spendable.iter().filter(|(at, _)| is_up(**at)).filter_map(shallowest).min();
        if let Some(Unconfirmed { coin, peer, depth }) =
            best.and_then(|(_, _, id)| self.remove_unconfirmed(&id))
        {
            return Some(SelectedCoins { coins: vec![coin], peer, depth });
        }
        if self.spares_small_coins && !self.unconfirmed.is_empty() {
            return None;
        }
        let (&wallet, small) = self.small.iter_mut().max_by_key(|(_, small)| small.sum)?;
        let coins = small.take(small.count_for(amount)?, wallet);
        Some(SelectedCoins { coins, peer, depth: 0 })
    }

    /// Records that `peer` accepted the transaction that spends `spent` and creates `created`.
    pub fn accepted(&mut self, spent: &SelectedCoins, created: CreatedCoins, peer: usize) {
        let CreatedCoins { received, change } = created;
        self.add_unconfirmed(Unconfirmed { coin: change, peer, depth: spent.depth + 1 });
        self.received.insert(received.point.tx, received);
    }

    /// Records an unanswered transaction: its outputs can be spent only after it is confirmed.
    pub(crate) fn add_uncertain(&mut self, created: CreatedCoins) {
        self.received.insert(created.received.point.tx, created.received);
        self.add_uncertain_coin(created.change);
    }

    fn add_uncertain_coin(&mut self, coin: OwnCoin) {
        self.add_unconfirmed(Unconfirmed { coin, peer: 0, depth: UNCERTAIN });
    }

    fn add_unconfirmed(&mut self, unconfirmed: Unconfirmed) {
        let Unconfirmed { coin, peer, depth } = unconfirmed;
        self.remove_unconfirmed(&coin.point.tx);
        self.unconfirmed.insert(coin.point.tx, unconfirmed);
        if depth < DEPTH_MAX {
            self.spendable.entry(peer).or_default().insert((depth, coin.point.tx));
        }
    }

    fn remove_unconfirmed(&mut self, id: &TxId) -> Option<Unconfirmed> {
        let removed = self.unconfirmed.remove(id)?;
        if let Some(coins) = self.spendable.get_mut(&removed.peer) {
            coins.remove(&(removed.depth, *id));
        }
        Some(removed)
    }

    /// Puts back the UTXOs of a transaction that was refused or not sent.
    pub fn returned(&mut self, selected: SelectedCoins) {
        let SelectedCoins { coins, peer, depth } = selected;
        if depth == 0 {
            return self.confirmed.extend(coins);
        }
        for coin in coins {
            self.add_unconfirmed(Unconfirmed { coin, peer, depth });
        }
    }

    /// Records that a transaction that spends these UTXOs was refused. If the UTXO is unconfirmed,
    /// it can be spent once the transaction that created it is confirmed. Confirmed UTXOs are
    /// removed.
    pub fn set_aside(&mut self, selected: SelectedCoins) {
        if selected.depth > 0 {
            selected.coins.into_iter().for_each(|coin| self.add_uncertain_coin(coin));
        }
    }

    /// Records that transaction `id` is confirmed: its outputs can be spent at any node.
    pub fn confirmed(&mut self, id: &TxId) {
        let change = self.remove_unconfirmed(id);
        self.confirmed.extend(change.map(|found| found.coin));
        self.confirmed.extend(self.received.remove(id));
    }

    /// The number of this client's transactions that wait for a block.
    pub(crate) fn unconfirmed_payments(&self) -> usize {
        self.received.len()
    }
}

/// Groups UTXOs so that each group belongs to one wallet and covers a transaction of `amount`.
/// Leftover UTXOs join the first group. Returns no groups if no wallet covers `amount` within the
/// limit on a transaction's inputs.
pub fn group(coins: impl IntoIterator<Item = OwnCoin>, amount: Amount) -> Vec<Vec<OwnCoin>> {
    let mut groups: Vec<Vec<OwnCoin>> = Vec::new();
    let mut unfinished: BTreeMap<usize, (u64, Vec<OwnCoin>)> = BTreeMap::new();
    let mut rest = Vec::new();
    for coin in coins {
        let (sum, group) = unfinished.entry(coin.wallet).or_default();
        *sum += coin.amount.0;
        group.push(coin);
        if *sum >= amount.0 {
            groups.push(std::mem::take(group));
            *sum = 0;
        } else if group.len() == INPUTS_MAX {
            rest.append(group);
            *sum = 0;
        }
    }
    if let Some(first) = groups.first_mut() {
        first.extend(unfinished.into_values().flat_map(|(_, coins)| coins).chain(rest));
    }
    groups
}

/// Distributes groups of UTXOs to clients in turn, so that each client gets UTXOs of every wallet.
pub fn distribute(groups: Vec<Vec<OwnCoin>>, clients: usize) -> Vec<CoinPool> {
    assert!(clients > 0, "a load must have at least one client");
    let mut pools = vec![Vec::new(); clients];
    for (index, coins) in groups.into_iter().enumerate() {
        pools[index % clients].extend(coins);
    }
    pools.into_iter().map(CoinPool::new).collect()
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    fn coin(number: u8, amount: u64) -> OwnCoin {
        let point = OutPoint { tx: TxId(Bytes([number; 32])), index: 1 };
        OwnCoin { point, amount: Amount(amount), wallet: 0 }
    }

    /// The outputs of transaction `number`, which pays 3.
    fn created(number: u8, change: u64) -> CreatedCoins {
        let change = coin(number, change);
        let point = OutPoint { index: 0, ..change.point };
        CreatedCoins { received: OwnCoin { point, amount: Amount(3), wallet: 1 }, change }
    }

    fn selected(coin: OwnCoin, peer: usize, depth: u32) -> SelectedCoins {
        SelectedCoins { coins: vec![coin], peer, depth }
    }

    fn all_up(_: usize) -> bool {
        true
    }

    #[test]
    fn each_coin_is_distributed_to_one_client() {
        let groups = group((0..10).map(|number| coin(number, 5)), Amount(5));
        let pools = distribute(groups, 3);
        assert_eq!(pools.iter().map(|pool| pool.confirmed.len()).collect::<Vec<_>>(), [4, 3, 3]);
        let all: BTreeSet<_> =
            pools.iter().flat_map(|pool| pool.confirmed.iter().map(|coin| coin.point)).collect();
        assert_eq!(all.len(), 10, "a coin must not belong to two clients");
    }

    #[test]
    fn small_coins_of_one_wallet_are_grouped_until_they_suffice() {
        let other = OwnCoin { wallet: 1, ..coin(9, 6) };
        let coins = [coin(1, 5), other, coin(2, 4), coin(3, 3), coin(4, 2), coin(5, 1)];
        let groups = group(coins, Amount(5)).into_iter();
        let amounts: Vec<Vec<u64>> =
            groups.map(|group| group.into_iter().map(|coin| coin.amount.0).collect()).collect();
        assert_eq!(
            amounts,
            [vec![5, 2, 1], vec![6], vec![4, 3]],
            "the rest must join the first group"
        );
        assert!(group(coins, Amount(16)).is_empty());
        let many =
            |count: usize| group((0..count).map(|_| coin(1, 1)), Amount(INPUTS_MAX as u64 + 1));
        assert!(many(2 * INPUTS_MAX).is_empty(), "a payment has a maximum of inputs");
    }

    #[test]
    fn a_taken_coin_is_not_taken_again() {
        let mut pool = CoinPool::new([coin(1, 10), coin(2, 10)]);
        assert_eq!(pool.take(Amount(3), 4, all_up), Some(selected(coin(1, 10), 4, 0)));
        assert_eq!(pool.take(Amount(3), 4, all_up), Some(selected(coin(2, 10), 4, 0)));
        assert_eq!(pool.take(Amount(3), 4, all_up), None);
    }

    #[test]
    fn confirmed_coins_that_are_too_small_are_combined() {
        let mut pool = CoinPool::new([
            coin(1, 4),
            coin(2, 5),
            coin(3, 2),
            OwnCoin { wallet: 1, ..coin(4, 6) },
        ]);
        let taken = pool.take(Amount(8), 2, all_up).expect("wallet 0 has 11");
        assert_eq!(taken, SelectedCoins { coins: vec![coin(2, 5), coin(1, 4)], peer: 2, depth: 0 });
        assert_eq!((taken.amount(), taken.wallet()), (Amount(9), 0));
        assert_eq!(
            pool.take(Amount(8), 2, all_up),
            None,
            "coins of different wallets must not be combined"
        );
        pool.accepted(&taken, created(7, 0), 2);
        assert_eq!(pool.take(Amount(8), 2, all_up), None);
        pool.confirmed(&created(7, 0).change.point.tx);
        let taken = pool.take(Amount(8), 2, all_up).expect("wallet 1 has 6 and received 3");
        assert_eq!((taken.amount(), taken.wallet(), taken.coins.len()), (Amount(9), 1, 2));
        let many = (0..=INPUTS_MAX as u32).map(|index| {
            let coin = coin(1, 1);
            OwnCoin { point: OutPoint { index, ..coin.point }, ..coin }
        });
        let mut pool = CoinPool::new(many);
        assert_eq!(
            pool.take(Amount(INPUTS_MAX as u64 + 1), 0, all_up),
            None,
            "a payment has a maximum of inputs"
        );
        let taken = pool
            .take(Amount(INPUTS_MAX as u64), 0, all_up)
            .expect("a payment can spend as many coins");
        assert_eq!(taken.coins.len(), INPUTS_MAX);
    }

    #[test]
    fn unconfirmed_change_is_spent_only_at_the_peer_that_accepted_its_payment() {
        let mut pool = CoinPool::new([coin(1, 10)]);
        let spent = pool.take(Amount(3), 2, all_up).expect("a coin");
        pool.accepted(&spent, created(9, 7), 2);
        assert_eq!(
            pool.take(Amount(3), 0, |peer| peer != 2),
            None,
            "the coin's peer must be reachable"
        );
        assert_eq!(
            pool.take(Amount(8), 0, all_up),
            None,
            "a coin that is too small must not be taken"
        );
        assert_eq!(pool.take(Amount(3), 0, all_up), Some(selected(coin(9, 7), 2, 1)));
    }

    #[test]
    fn coins_at_the_requested_peer_are_preferred_and_then_those_with_the_shortest_chain() {
        let mut pool = CoinPool::default();
        let at = |depth| selected(coin(1, 10), 0, depth);
        pool.accepted(&at(4), created(5, 7), 1);
        pool.accepted(&at(2), created(6, 7), 0);
        pool.accepted(&at(0), created(7, 7), 0);
        assert_eq!(
            pool.take(Amount(3), 1, all_up).map(|taken| taken.coins),
            Some(vec![coin(5, 7)])
        );
        assert_eq!(
            pool.take(Amount(3), 1, all_up).map(|taken| taken.coins),
            Some(vec![coin(7, 7)])
        );
    }

    #[test]
    fn unconfirmed_chains_are_limited_until_a_block_confirms_them() {
        let mut pool = CoinPool::default();
        pool.accepted(&selected(coin(1, 10), 0, DEPTH_MAX - 2), created(2, 9), 0);
        let last = pool.take(Amount(4), 0, all_up).expect("the chain may grow by one more payment");
        assert_eq!(last.depth, DEPTH_MAX - 1);
        pool.accepted(&last, created(3, 8), 0);
        assert_eq!(pool.take(Amount(4), 0, all_up), None);
        pool.confirmed(&coin(3, 8).point.tx);
        assert_eq!(pool.take(Amount(4), 5, all_up), Some(selected(coin(3, 8), 5, 0)));
    }

    #[test]
    fn an_uncertain_coin_can_be_spent_only_after_its_payment_is_confirmed() {
        let mut pool = CoinPool::default();
        pool.add_uncertain(created(2, 9));
        assert_eq!(pool.take(Amount(4), 0, all_up), None);
        pool.confirmed(&coin(2, 9).point.tx);
        let taken = pool.take(Amount(4), 0, all_up).expect("the coin is confirmed");
        pool.returned(taken.clone());
        assert_eq!(pool.take(Amount(4), 0, all_up), Some(taken.clone()));
        pool.set_aside(taken.clone());
        assert_eq!(
            pool.take(Amount(4), 0, all_up),
            None,
            "a confirmed coin that cannot be spent must be removed"
        );
        pool.set_aside(SelectedCoins { depth: 1, ..taken });
        pool.confirmed(&coin(2, 9).point.tx);
        assert!(pool.take(Amount(4), 0, all_up).is_some());
    }
}
