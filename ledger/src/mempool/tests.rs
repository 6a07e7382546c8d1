//! Tests of each rule of the mempool, and a test that applies random operations. It checks the
//! invariants after each operation and compares the selection for blocks with a naive
//! implementation.

use alloc::vec;

use proptest::prelude::*;
use synod_machine::Reject;

use super::*;
use crate::testing::{
    address, block, chain, coin, created_coin, key, mine_empty_blocks, output, pay, payment,
    state_after,
};
use crate::{Block, Height, Signatures};

const HIGH_LIMITS: MempoolLimits =
    MempoolLimits { bytes_max: 1 << 20, payments_max: 1_000, ancestors_max: 25, conflicts_max: 10 };

fn pool() -> Mempool {
    Mempool::new(HIGH_LIMITS)
}

/// Returns `count` transactions, each of which spends the change of the one before.
fn payment_chain(rules: &Rules, state: &State, user: u8, count: usize) -> Vec<Tx> {
    let mut txs = vec![pay(rules, user, coin(state, user, 0), 5, 1, 1)];
    while let Some(last) = txs.last().filter(|_| txs.len() < count) {
        txs.push(pay(rules, user, created_coin(last, 1, 1), 5, 1, 1));
    }
    txs
}

#[test]
fn the_first_payment_that_spends_a_coin_stays_and_the_second_is_recorded_as_a_double_spend() {
    let (rules, state) = chain();
    let mut pool = pool();
    let spent = coin(&state, 1, 0);
    let first = pay(&rules, 1, spent, 2, 10, 1);
    let second = pay(&rules, 1, spent, 3, 10, 50);
    assert_eq!(pool.insert(&state, &rules, first.clone(), false), Ok(vec![]));
    let error = TxError::Conflict { coin: spent.0, kept: first.id() };
    for _ in 0..2 {
        assert_eq!(
            pool.insert(&state, &rules, second.clone(), true),
            Err(error),
            "a higher fee must not help"
        );
    }
    assert_eq!(error.reason(), Reject::TxConflict);
    let conflict = Conflict { coin: spent.0, kept: first.id(), seen: second.clone() };
    assert_eq!(
        pool.conflicts().collect::<Vec<_>>(),
        [&conflict],
        "the double spend must be recorded once"
    );
    assert_eq!(pool.spender(&spent.0), Some(first.id()));
    assert!(pool.contains(&first.id()));
    assert!(!pool.contains(&second.id()));
    pool.check();
}

#[test]
fn a_payment_without_a_valid_signature_of_the_owner_is_not_recorded_as_a_double_spend() {
    let (rules, state) = chain();
    let mut pool = pool();
    let spent = coin(&state, 1, 0);
    pool.insert(&state, &rules, pay(&rules, 1, spent, 2, 10, 1), false)
        .expect("the payment is valid");
    let mut forged = (*pay(&rules, 1, spent, 3, 10, 1)).clone();
    forged.inputs[0].signature.0.0[0] ^= 1;
    let error = pool
        .insert(&state, &rules, Tx::from(forged), false)
        .expect_err("the signature is not valid");
    assert_eq!(error, TxError::Signature { input: 0 });
    let stolen = payment(&rules, 3, &[spent.0], &[output(3, 10)]);
    assert_eq!(
        pool.insert(&state, &rules, stolen, false).expect_err("the key does not own the coin"),
        TxError::Key { input: 0 }
    );
    assert_eq!(pool.conflicts().count(), 0);
}

/// Returns a copy of a transaction as if received from another node: its signatures are not marked
/// as verified.
fn unverified(tx: &Tx) -> Tx {
    Tx::from((**tx).clone())
}

#[test]
fn signatures_in_a_block_are_marked_as_verified_if_the_mempool_contains_the_same_payment() {
    let (rules, state) = chain();
    let mut pool = pool();
    let tx = pay(&rules, 1, coin(&state, 1, 0), 2, 10, 1);
    pool.insert(&state, &rules, tx.clone(), false).expect("the payment is valid");
    let mut forged = (*tx).clone();
    forged.inputs[0].signature.0.0[0] ^= 1;
    assert_ne!(tx.leaf(), Tx::from(forged.clone()).leaf(), "the leaf must cover signatures");
    let unrelated = pay(&rules, 3, coin(&state, 3, 0), 2, 10, 1);
    let in_block = [unverified(&tx), Tx::from(forged), unverified(&unrelated)];
    pool.mark_verified(&in_block);
    assert_eq!(in_block.each_ref().map(Tx::has_verified_signatures), [true, false, false]);
    assert_eq!(in_block[1].id(), tx.id(), "the id must not cover signatures");
    for tx in &in_block {
        let fresh = unverified(tx);
        assert_eq!((tx.id(), tx.leaf()), (fresh.id(), fresh.leaf()), "hashes must be its own");
    }
}

#[test]
fn signatures_are_checked_ahead_only_for_payments_that_are_otherwise_valid() {
    let (rules, state) = chain();
    let pool = pool();
    let valid = [1, 3].map(|user| unverified(&pay(&rules, user, coin(&state, user, 0), 2, 10, 1)));
    let missing = (OutPoint { index: 77, ..coin(&state, 1, 0).0 }, coin(&state, 1, 0).1);
    let without_coin = unverified(&pay(&rules, 1, missing, 2, 10, 1));
    pool.check_signatures_ahead(
        &state,
        &rules,
        &[valid[0].clone(), without_coin.clone(), valid[1].clone()],
    );
    assert!(
        valid.iter().all(Tx::has_verified_signatures),
        "both valid payments must be marked as verified"
    );
    assert!(
        !without_coin.has_verified_signatures(),
        "a payment that spends a missing coin must not be verified"
    );

    let mut forged = (*valid[0]).clone();
    forged.inputs[0].signature.0.0[0] ^= 1;
    let forged = Tx::from(forged);
    pool.check_signatures_ahead(&state, &rules, &[forged.clone(), unverified(&valid[1])]);
    assert!(
        !forged.has_verified_signatures(),
        "an invalid signature must not be marked as verified"
    );
}

#[test]
fn the_oldest_double_spends_are_dropped_first() {
    let (rules, state) = chain();
    let mut pool = Mempool::new(MempoolLimits { conflicts_max: 2, ..HIGH_LIMITS });
    let spent = coin(&state, 1, 0);
    let txs: Vec<Tx> = (1..=4).map(|amount| pay(&rules, 1, spent, 2, amount, 1)).collect();
    for tx in &txs {
        let _ = pool.insert(&state, &rules, tx.clone(), false);
    }
    let seen: Vec<TxId> = pool.conflicts().map(|conflict| conflict.seen.id()).collect();
    assert_eq!(seen, [txs[2].id(), txs[3].id()]);
    let mut without_record = Mempool::new(MempoolLimits { conflicts_max: 0, ..HIGH_LIMITS });
    for tx in &txs {
        let _ = without_record.insert(&state, &rules, tx.clone(), false);
    }
    assert_eq!(without_record.conflicts().count(), 0);
    without_record.check();
}

#[test]
fn inserting_a_payment_again_can_only_pin_it() {
    let (rules, state) = chain();
    let mut pool = pool();
    let tx = pay(&rules, 1, coin(&state, 1, 0), 2, 10, 3);
    pool.insert(&state, &rules, tx.clone(), false).expect("the payment is valid");
    assert!(!pool.is_pinned(&tx.id()));
    assert_eq!(pool.insert(&state, &rules, tx.clone(), true), Ok(vec![]));
    assert_eq!(pool.insert(&state, &rules, tx.clone(), false), Ok(vec![]));
    assert!(pool.is_pinned(&tx.id()), "a later insertion must not unpin the payment");
    assert_eq!((pool.len(), pool.bytes(), pool.fee(&tx.id())), (1, tx.len(), Some(Amount(3))));
    assert_eq!(pool.get(&tx.id()), Some(&tx));
    pool.check();
}

#[test]
fn a_payment_below_the_minimum_fee_is_rejected() {
    let (mut rules, state) = chain();
    rules.params.fee_min = Amount(3);
    let mut pool = pool();
    let error = TxError::FeeTooLow { expected: Amount(3), got: Amount(2) };
    let low = pay(&rules, 1, coin(&state, 1, 0), 2, 10, 2);
    assert_eq!(pool.insert(&state, &rules, low, false), Err(error));
    assert_eq!(error.reason(), Reject::TxFeeTooLow);
    pool.insert(&state, &rules, pay(&rules, 1, coin(&state, 1, 0), 2, 10, 3), false)
        .expect("the fee is high enough");
}

#[test]
fn a_payment_may_depend_on_a_limited_number_of_unconfirmed_payments() {
    let (rules, state) = chain();
    let mut pool = Mempool::new(MempoolLimits { ancestors_max: 2, ..HIGH_LIMITS });
    let txs = payment_chain(&rules, &state, 1, 4);
    let error = pool
        .insert(&state, &rules, txs[1].clone(), false)
        .expect_err("the mempool does not contain its parent");
    assert_eq!(error, TxError::MissingCoin { coin: txs[1].inputs[0].coin });
    for tx in &txs[..3] {
        assert_eq!(pool.insert(&state, &rules, tx.clone(), false), Ok(vec![]));
    }
    let error = TxError::Ancestors { expected: 2, got: 3 };
    assert_eq!(pool.insert(&state, &rules, txs[3].clone(), false), Err(error));
    assert_eq!(error.reason(), Reject::TooMany);
    pool.check();
    // Confirmed transactions do not count towards the limit.
    let block = block(&rules, &state, 4, 50, vec![txs[0].clone()]);
    let after = state_after(&rules, &state, &block);
    assert_eq!(
        pool.remove_for_block(&block),
        RemovedPayments { confirmed: vec![txs[0].id()], conflicted: vec![] }
    );
    assert_eq!(pool.insert(&after, &rules, txs[3].clone(), false), Ok(vec![]));
    pool.check();
}

#[test]
fn a_full_mempool_evicts_the_payment_with_the_lowest_fee_rate_and_its_descendants() {
    let (rules, state) = chain();
    let mut pool = Mempool::new(MempoolLimits { payments_max: 3, ..HIGH_LIMITS });
    let parent = pay(&rules, 1, coin(&state, 1, 0), 2, 10, 2);
    let child = pay(&rules, 1, created_coin(&parent, 1, 1), 2, 10, 9);
    let other = pay(&rules, 2, coin(&state, 2, 0), 2, 10, 5);
    for tx in [&parent, &child, &other] {
        assert_eq!(pool.insert(&state, &rules, tx.clone(), false), Ok(vec![]));
    }
    let worse = pay(&rules, 3, coin(&state, 3, 0), 2, 10, 1);
    let error = TxError::Full { got: Amount(1), bytes: worse.len() };
    assert_eq!(pool.insert(&state, &rules, worse, false), Err(error));
    assert_eq!(error.reason(), Reject::TxPoolFull);
    let better = pay(&rules, 3, coin(&state, 3, 0), 2, 10, 3);
    assert_eq!(
        pool.insert(&state, &rules, better.clone(), false),
        Ok(vec![parent.id(), child.id()])
    );
    assert_eq!(pool.ids().collect::<Vec<_>>(), [other.id(), better.id()]);
    pool.check();
}

#[test]
fn payments_are_evicted_only_if_they_exceed_the_byte_limit() {
    let (rules, state) = chain();
    let [first, second] =
        [1, 2].map(|user| pay(&rules, user, coin(&state, user, 0), 4, 10, u64::from(user)));
    let both = first.len() + second.len();
    for (bytes_max, evicted) in [(both, vec![]), (both - 1, vec![first.id()])] {
        let mut pool = Mempool::new(MempoolLimits { bytes_max, ..HIGH_LIMITS });
        pool.insert(&state, &rules, first.clone(), false).expect("the payment is valid");
        assert_eq!(pool.insert(&state, &rules, second.clone(), false), Ok(evicted));
        pool.check();
    }
}

#[test]
fn pinned_payments_and_their_ancestors_are_never_evicted() {
    let (rules, state) = chain();
    let mut pool = Mempool::new(MempoolLimits { payments_max: 2, ..HIGH_LIMITS });
    let parent = pay(&rules, 1, coin(&state, 1, 0), 2, 10, 1);
    let child = pay(&rules, 1, created_coin(&parent, 1, 1), 2, 10, 1);
    pool.insert(&state, &rules, parent.clone(), false).expect("the payment is valid");
    pool.insert(&state, &rules, child.clone(), true).expect("the payment is valid");
    let better = pay(&rules, 3, coin(&state, 3, 0), 2, 10, 60);
    let error = TxError::Full { got: Amount(60), bytes: better.len() };
    assert_eq!(pool.insert(&state, &rules, better.clone(), true), Err(error));
    pool.check();
    // The parent of a pinned transaction is protected only until the pinned transaction leaves.
    let conflicting = pay(&rules, 1, created_coin(&parent, 1, 1), 3, 10, 1);
    let block = block(&rules, &state, 4, 50, vec![parent, conflicting]);
    let after = state_after(&rules, &state, &block);
    assert_eq!(pool.remove_for_block(&block).conflicted, [child.id()]);
    assert_eq!(pool.insert(&after, &rules, better, false), Ok(vec![]));
    pool.check();
}

#[test]
fn a_payment_does_not_evict_its_own_parent() {
    let (rules, state) = chain();
    let mut pool = Mempool::new(MempoolLimits { payments_max: 2, ..HIGH_LIMITS });
    let parent = pay(&rules, 1, coin(&state, 1, 0), 2, 10, 1);
    let other = pay(&rules, 2, coin(&state, 2, 0), 2, 10, 5);
    let child = pay(&rules, 1, created_coin(&parent, 1, 1), 2, 10, 9);
    pool.insert(&state, &rules, parent.clone(), false).expect("the payment is valid");
    pool.insert(&state, &rules, other.clone(), false).expect("the payment is valid");
    assert_eq!(pool.insert(&state, &rules, child, false), Ok(vec![other.id()]));
    assert!(pool.contains(&parent.id()));
    pool.check();
}

#[test]
fn a_connected_block_removes_its_own_payments_and_those_that_conflict_with_it() {
    let (rules, state) = chain();
    let mut pool = pool();
    let removed = pay(&rules, 1, coin(&state, 1, 0), 2, 10, 1);
    let removed_child = pay(&rules, 1, created_coin(&removed, 1, 1), 2, 10, 1);
    let confirmed = pay(&rules, 2, coin(&state, 2, 0), 2, 10, 1);
    let remaining = pay(&rules, 2, created_coin(&confirmed, 1, 1), 2, 10, 1);
    for tx in [&removed, &removed_child, &confirmed, &remaining] {
        pool.insert(&state, &rules, tx.clone(), true).expect("the payment is valid");
    }
    let conflicting = pay(&rules, 1, coin(&state, 1, 0), 3, 10, 1);
    let block = block(&rules, &state, 4, 50, vec![conflicting.clone(), confirmed.clone()]);
    let result = pool.remove_for_block(&block);
    let conflicted = vec![removed.id(), removed_child.id()];
    assert_eq!(result, RemovedPayments { confirmed: vec![confirmed.id()], conflicted });
    assert_eq!(pool.ids().collect::<Vec<_>>(), [remaining.id()]);
    let conflict = Conflict { coin: removed.inputs[0].coin, kept: conflicting.id(), seen: removed };
    assert_eq!(pool.conflicts().collect::<Vec<_>>(), [&conflict]);
    pool.check();
}

#[test]
fn payments_of_disconnected_blocks_return_to_the_mempool_if_they_are_still_valid() {
    let (rules, state) = chain();
    let mut pool = pool();
    let parent = pay(&rules, 1, coin(&state, 1, 0), 2, 10, 1);
    let child = pay(&rules, 1, created_coin(&parent, 1, 1), 2, 10, 1);
    let lost = pay(&rules, 2, coin(&state, 2, 0), 2, 10, 1);
    pool.insert(&state, &rules, parent.clone(), true).expect("the payment is valid");
    pool.insert(&state, &rules, child.clone(), false).expect("the payment is valid");
    let old_block = block(&rules, &state, 4, 50, vec![parent.clone(), lost.clone()]);
    let after_old = state_after(&rules, &state, &old_block);
    pool.remove_for_block(&old_block);
    let lost_child = pay(&rules, 2, created_coin(&lost, 1, 1), 3, 10, 1);
    pool.insert(&after_old, &rules, lost_child.clone(), true).expect("the payment is valid");
    // The new block replaces the old one and spends the UTXO of `lost` in another transaction.
    let conflicting = pay(&rules, 2, coin(&state, 2, 0), 3, 10, 1);
    let new_block = block(&rules, &state, 3, 50, vec![conflicting]);
    let after_new = state_after(&rules, &state, &new_block);
    pool.remove_for_block(&new_block);
    let result =
        pool.revalidate(&after_new, &rules, old_block.payments().to_vec(), |id| *id == parent.id());
    assert_eq!(result, Revalidated { returned: vec![parent.id()], dropped: vec![lost_child.id()] });
    assert!(pool.is_pinned(&parent.id()));
    assert_eq!(pool.len(), 2, "the mempool must contain the parent and its child");
    pool.check();
    // The parent is selected before its child, so the block is valid.
    let next = block(&rules, &after_new, 4, 50, pool.select(1 << 20));
    state_after(&rules, &after_new, &next);
}

#[test]
fn payments_that_spend_a_disconnected_or_immature_coinbase_are_removed() {
    let (rules, state) = chain();
    let mut pool = pool();
    let mature = mine_empty_blocks(&rules, &state, 9, 3);
    let spend = pay(&rules, 9, coin_at(&mature, 9, 1), 1, 20, 1);
    let child = pay(&rules, 9, created_coin(&spend, 1, 4), 1, 10, 1);
    pool.insert(&mature, &rules, spend.clone(), true).expect("the coinbase is mature at height 4");
    pool.insert(&mature, &rules, child.clone(), false).expect("the payment is valid");
    let original = pool.clone();
    // One block earlier, the same coinbase exists but is not mature.
    let result =
        pool.revalidate(&mine_empty_blocks(&rules, &state, 9, 2), &rules, vec![], |_| false);
    assert_eq!(result, Revalidated { returned: vec![], dropped: vec![spend.id(), child.id()] });
    assert!(pool.is_empty());
    pool.check();
    pool = original;
    let result =
        pool.revalidate(&mine_empty_blocks(&rules, &state, 8, 5), &rules, vec![], |_| false);
    assert_eq!(
        result.dropped,
        [spend.id(), child.id()],
        "the coinbase does not exist on the other chain"
    );
    pool.check();
}

/// Returns the UTXO that `user` earned for the block at `height`.
fn coin_at(state: &State, user: u8, height: u64) -> (OutPoint, Coin) {
    let coins = state.coins_of(&address(user));
    *coins
        .iter()
        .find(|(_, coin)| coin.height == Height(height))
        .expect("the user produced this block")
}

#[test]
fn returned_payments_are_evicted_beyond_the_limits_on_size_unless_they_are_pinned() {
    let (rules, state) = chain();
    let txs: Vec<Tx> = (0..4)
        .map(|index| pay(&rules, 1, coin(&state, 1, index), 2, 10, 1 + index as u64))
        .collect();
    let limits = MempoolLimits { payments_max: 2, ancestors_max: 1, ..HIGH_LIMITS };
    let mut pool = Mempool::new(limits);
    pool.insert(&state, &rules, pay(&rules, 2, coin(&state, 2, 0), 2, 10, 1), false)
        .expect("the payment is valid");
    let result = pool.revalidate(&state, &rules, txs.clone(), |id| *id == txs[0].id());
    assert!(result.returned.contains(&txs[0].id()), "the pinned payment must return");
    assert!(
        result.returned.contains(&txs[3].id()),
        "the payment with the highest fee rate must return"
    );
    assert_eq!((result.returned.len(), result.dropped.len(), pool.len()), (2, 1, 2));
    pool.check();
    // The limit on ancestors does not apply to returned transactions. All five stay, because the
    // last one is pinned and depends on the others.
    let payments = payment_chain(&rules, &state, 3, 5);
    let result = pool.revalidate(&state, &rules, payments.clone(), |id| *id == payments[4].id());
    assert_eq!(result.returned.len(), 5);
    pool.check();
}

#[test]
fn payments_are_selected_by_fee_rate_but_never_before_their_parents() {
    let (rules, state) = chain();
    let mut pool = pool();
    let parent = pay(&rules, 1, coin(&state, 1, 0), 2, 10, 1);
    let child = pay(&rules, 1, created_coin(&parent, 1, 1), 2, 10, 30);
    let grandchild = pay(&rules, 1, created_coin(&child, 1, 1), 2, 5, 40);
    let middle = pay(&rules, 2, coin(&state, 2, 0), 2, 10, 20);
    let equal = pay(&rules, 3, coin(&state, 3, 0), 2, 10, 20);
    let last = pay(&rules, 4, coin(&state, 4, 0), 2, 80, 1);
    for tx in [&parent, &child, &grandchild, &middle, &equal, &last] {
        pool.insert(&state, &rules, tx.clone(), false).expect("the payment is valid");
    }
    let expected = [&middle, &equal, &parent, &child, &grandchild, &last].map(Tx::id);
    assert_eq!(pool.select(1 << 20).iter().map(Tx::id).collect::<Vec<_>>(), expected);
    assert_eq!(pool.select(middle.len()), core::slice::from_ref(&middle));
    assert_eq!(pool.select(middle.len() - 1), []);
    let all: Vec<TxId> = pool.iter().map(Tx::id).collect();
    assert_eq!(all, pool.ids().collect::<Vec<_>>());
    assert_eq!(
        all[..2],
        [grandchild.id(), child.id()],
        "the order by fee rate must ignore dependencies"
    );
}

#[test]
fn a_child_pays_for_its_parent_if_the_block_has_no_room_for_all() {
    let (rules, state) = chain();
    let parent = pay(&rules, 1, coin(&state, 1, 0), 2, 10, 1);
    let others = [2, 3].map(|user| pay(&rules, user, coin(&state, user, 0), 2, 10, 20));
    for (child_fee, is_lifted) in [(38, false), (40, true)] {
        let mut pool = pool();
        let child = pay(&rules, 1, created_coin(&parent, 1, 1), 2, 10, child_fee);
        for tx in [&parent, &child, &others[0], &others[1]] {
            pool.insert(&state, &rules, tx.clone(), false).expect("the payment is valid");
        }
        let package = [parent.clone(), child];
        let room = package.iter().map(Tx::len).sum();
        assert_eq!(pool.select(room), if is_lifted { package } else { others.clone() });
    }
}

#[test]
fn the_coin_view_includes_outputs_of_unconfirmed_payments() {
    let (rules, state) = chain();
    let mut pool = pool();
    let tx = pay(&rules, 1, coin(&state, 1, 0), 2, 10, 1);
    pool.insert(&state, &rules, tx.clone(), false).expect("the payment is valid");
    let (outpoint, expected) = created_coin(&tx, 0, 1);
    assert_eq!(pool.coin_view(&state).coin(&outpoint), Some(expected));
    assert_eq!(pool.coin_view(&state).coin(&OutPoint { index: 2, ..outpoint }), None);
    assert_eq!(state.coin(&outpoint), None);
}

/// A slow version of [`Mempool::select`] that searches all transactions again for each transaction
/// that it selects.
fn naive_selection(pool: &Mempool, bytes_max: usize) -> BTreeSet<TxId> {
    let mut chosen = BTreeSet::new();
    let mut skipped = BTreeSet::new();
    let mut bytes_left = bytes_max;
    loop {
        let open = pool.ids().filter(|id| !chosen.contains(id) && !skipped.contains(id));
        let packages = open.filter_map(|id| {
            let Entry { tx, rate, .. } = pool.entry(&id);
            let mut ancestors = BTreeSet::new();
            let mut unvisited = vec![tx];
            while let Some(tx) = unvisited.pop() {
                let parents = pool.parents(tx).map(|parent| &parent.tx);
                let is_new = |it: &&Tx| !chosen.contains(&it.id()) && ancestors.insert(it.id());
                unvisited.extend(parents.filter(is_new));
            }
            let of_package = ancestors.iter().fold(*rate, |sum, it| sum.with(pool.entry(it).rate));
            let is_short = ancestors.len() <= pool.limits.ancestors_max;
            is_short.then(|| (of_package.max(*rate), id, ancestors))
        });
        let Some((_, id, mut package)) = packages.min() else { return chosen };
        package.insert(id);
        match bytes_left.checked_sub(package.iter().map(|it| pool.entry(it).tx.len()).sum()) {
            Some(left) => {
                bytes_left = left;
                chosen.extend(package);
            }
            None => _ = skipped.insert(id),
        }
    }
}

/// A random operation of a simulated node.
#[derive(Clone, Debug)]
enum Step {
    /// Mines a block with at most `bytes_max` bytes of transactions.
    Mine { bytes_max: usize },
    /// Disconnects at most `block_count` blocks and mines one.
    Reorganise { block_count: usize, bytes_max: usize },
    /// Makes a transaction with one of the user's UTXOs, which `pick` determines.
    Pay { user: u8, pick: u16, to: u8, fee: u8, pinned: bool },
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let pay = (1_u8..5, any::<u16>(), 1_u8..5, 1_u8..20, prop::bool::weighted(0.1));
    let step = prop_oneof![
        8 => pay.prop_map(|(user, pick, to, fee, pinned)| {
            Step::Pay { user, pick, to, fee, pinned }
        }),
        1 => (0_usize..2_000).prop_map(|bytes_max| Step::Mine { bytes_max }),
        1 => (1_usize..3, 0_usize..2_000)
            .prop_map(|(block_count, bytes_max)| Step::Reorganise { block_count, bytes_max }),
    ];
    prop::collection::vec(step, 1..60)
}

/// A simulated node, with a history of states so that it can disconnect blocks.
struct Peer {
    rules: Rules,
    pool: Mempool,
    states: Vec<State>,
    blocks: Vec<Block>,
    pinned: BTreeSet<TxId>,
    producer: u8,
}

impl Peer {
    fn state(&self) -> &State {
        self.states.last().expect("the state after the genesis always remains")
    }

    fn pay(&mut self, user: u8, pick: u16, to: u8, fee: u8, pinned: bool) {
        let state = self.state().clone();
        let mut coins = state.coins_of(&address(user));
        let unconfirmed = self
            .pool
            .iter()
            .flat_map(Tx::created_outputs)
            .filter(|(_, output)| output.to == address(user));
        let height = state.height().next();
        coins.extend(
            unconfirmed
                .map(|(outpoint, output)| (outpoint, Coin { output, height, coinbase: false })),
        );
        if coins.is_empty() {
            return;
        }
        let (outpoint, coin) = coins[usize::from(pick) % coins.len()];
        let owner = key(user);
        let amount = Amount(coin.output.amount.0 / 3 + 1);
        let builder = crate::PaymentBuilder::new(self.rules.chain).spend(outpoint, coin, &owner);
        let Ok(tx) =
            builder.pay(address(to), amount).fee(Amount(u64::from(fee))).build(owner.address())
        else {
            return;
        };
        let len_before = self.pool.len();
        match self.pool.insert(&state, &self.rules, tx.clone(), pinned) {
            Ok(evicted) => {
                assert!(
                    evicted.iter().all(|id| !self.pinned.contains(id)),
                    "pinned payments must not be evicted"
                );
                self.pinned.extend(Some(tx.id()).filter(|_| pinned));
            }
            Err(_) => {
                assert_eq!(self.pool.len(), len_before, "a rejected payment must change nothing")
            }
        }
    }

    fn mine(&mut self, bytes_max: usize) {
        let payments = self.pool.select(bytes_max);
        assert_eq!(
            payments.iter().map(Tx::id).collect::<BTreeSet<_>>(),
            naive_selection(&self.pool, bytes_max)
        );
        // The producer changes, so that a block differs from the one that it replaces.
        self.producer = 5 + (self.producer + 1) % 200;
        let block = block(&self.rules, self.state(), self.producer, 0, payments);
        let result = block.connect(self.state(), &self.rules, Signatures::Check);
        self.states.push(result.expect("the selected payments are valid").state.clone());
        let result = self.pool.remove_for_block(&block);
        assert_eq!(result.confirmed.len(), block.payments().len());
        assert_eq!(result.conflicted, []);
        self.blocks.push(block);
    }

    fn reorganise(&mut self, block_count: usize, bytes_max: usize) {
        let keep = self.blocks.len().saturating_sub(block_count);
        let disconnected = self.blocks.split_off(keep);
        self.states.truncate(keep + 1);
        let payments: Vec<Tx> =
            disconnected.iter().flat_map(|block| block.payments().to_vec()).collect();
        let all_ids: BTreeSet<TxId> = self.pool.ids().chain(payments.iter().map(Tx::id)).collect();
        let state = self.state().clone();
        let result =
            self.pool.revalidate(&state, &self.rules, payments, |id| self.pinned.contains(id));
        let lost = all_ids.iter().filter(|id| self.pinned.contains(*id) && !self.pool.contains(id));
        assert_eq!(
            lost.count(),
            0,
            "all pinned payments must return, because no other blocks conflict with them"
        );
        assert!(result.dropped.iter().all(|id| !self.pool.contains(id)));
        assert!(result.returned.iter().all(|id| self.pool.contains(id)));
        self.mine(bytes_max);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn random_operations_keep_the_invariants_and_every_selection_makes_a_valid_block(
        steps in steps(),
        payments_max in 3_usize..40,
    ) {
        let (rules, state) = chain();
        let limits =
            MempoolLimits { payments_max, ancestors_max: 5, bytes_max: 6_000, conflicts_max: 3 };
        let pinned = BTreeSet::new(); let blocks = Vec::new();
        let mut peer = Peer {
            rules,
            pool: Mempool::new(limits),
            states: vec![state],
            blocks,
            pinned,
            producer: 0,
        };
        for step in steps {
            match step {
                Step::Mine { bytes_max } => peer.mine(bytes_max),
                Step::Reorganise { block_count, bytes_max } => {
                    peer.reorganise(block_count, bytes_max)
                }
                Step::Pay { user, pick, to, fee, pinned } => peer.pay(user, pick, to, fee, pinned),
            }
            peer.pool.check();
            let mut other = peer.pool.clone();
            if other.order.take().is_none() {
                other.keep_order();
            }
            prop_assert!(other.ids().eq(peer.pool.ids()), "a kept order must be the sorted one");
            prop_assert!(other.evictable().eq(peer.pool.evictable()));
            let protected = peer.pool.entries.iter().filter(|entry| entry.is_protected()).count();
            prop_assert!(peer.pool.len() <= payments_max.max(protected));
        }
    }
}
