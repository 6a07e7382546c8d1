//! Each rule of replacement at its edge.

use alloc::vec;

use super::*;
use crate::testing::{coin, created_coin, genesis, output, pay, payment};
use crate::{MempoolLimits, OutPoint, Output};

struct Bench {
    rules: Rules,
    state: State,
    pool: Mempool,
}

impl Bench {
    fn new() -> Self {
        let mut genesis = genesis();
        genesis.ledger.fee_min = Amount(2);
        genesis.balances[0].amount = Amount(10_000);
        let (rules, state) = (genesis.rules(), State::genesis(&genesis));
        Self { rules, state, pool: Mempool::new(MempoolLimits::default()).with_replacement(true) }
    }

    /// Spends the first UTXO of user 1.
    fn pay(&self, fee: u64) -> Tx {
        pay(&self.rules, 1, coin(&self.state, 1, 0), 2, 10, fee)
    }

    /// Spends the same UTXO, to this many outputs of user 1.
    fn split(&self, count: u64, fee: u64) -> Tx {
        let (spent, coin) = coin(&self.state, 1, 0);
        let mut outputs: Vec<Output> = vec![output(1, 3); count as usize - 1];
        outputs.push(output(1, coin.output.amount.0 - 3 * (count - 1) - fee));
        payment(&self.rules, 1, &[spent], &outputs)
    }

    fn add(&mut self, tx: &Tx) -> Result<Vec<TxId>, ReplacementError> {
        let expected = self.pool.originals(&self.state, &self.rules, tx);
        let examined = self.pool.examine(&self.state, &self.rules, tx);
        let inserted = self.pool.insert(&self.state, &self.rules, tx.clone(), true);
        self.pool.check();
        assert_eq!(inserted.as_ref().ok(), expected.as_ref().ok(), "{inserted:?}");
        assert_eq!(examined.is_ok(), inserted.is_ok());
        expected
    }
}

#[test]
fn a_replacement_pays_the_fees_of_all_originals_and_the_relay_fee() {
    let mut bench = Bench::new();
    let parent = bench.pay(3);
    let child = pay(&bench.rules, 1, created_coin(&parent, 1, 1), 5, 1, 4);
    assert_eq!([bench.add(&parent), bench.add(&child)], [Ok(vec![]), Ok(vec![])]);
    let error = ReplacementError::Fee { expected: Amount(9), got: Amount(8) };
    assert_eq!(bench.add(&bench.pay(8)), Err(error));
    let replacement = bench.pay(9);
    assert_eq!(bench.add(&replacement), Ok(vec![parent.id(), child.id()]));
    assert_eq!(Vec::from_iter(bench.pool.ids()), [replacement.id()]);
    let last = bench.pool.conflicts().last().expect("the replacement is recorded");
    assert_eq!((last.kept, last.seen.id()), (replacement.id(), parent.id()));
}

#[test]
fn a_replacement_pays_more_for_each_byte() {
    let mut bench = Bench::new();
    let bytes = |count| bench.split(count, 300).len() as u64;
    let [small, large] = [bytes(2), bytes(4)];
    let original = bench.split(2, small);
    let [equal, higher] = [large, large + 1].map(|fee| bench.split(4, fee));
    assert_eq!([original.len() as u64, equal.len() as u64], [small, large]);
    assert_eq!(bench.add(&original), Ok(vec![]));
    assert_eq!(bench.add(&equal), Err(ReplacementError::FeeRate { original: original.id() }));
    assert_eq!(bench.add(&higher), Ok(vec![original.id()]));
}

#[test]
fn a_replacement_has_at_most_a_hundred_originals() {
    for (children, expected) in [(99, Ok(100)), (100, Err(ReplacementError::TooMany))] {
        let mut bench = Bench::new();
        let parent = bench.split(101, 2);
        assert_eq!(bench.add(&parent), Ok(vec![]));
        for index in 0..children {
            let spent = OutPoint { tx: parent.id(), index };
            assert_eq!(bench.add(&payment(&bench.rules, 1, &[spent], &[output(2, 1)])), Ok(vec![]));
        }
        assert_eq!(bench.add(&bench.pay(300)).map(|originals| originals.len()), expected);
    }
}

#[test]
fn a_replacement_spends_no_output_of_an_original() {
    let mut bench = Bench::new();
    let original = bench.pay(2);
    assert_eq!(bench.add(&original), Ok(vec![]));
    let spent = [coin(&bench.state, 1, 0).0, created_coin(&original, 1, 1).0];
    let error = ReplacementError::SpendsOriginal { original: original.id() };
    assert_eq!(bench.add(&payment(&bench.rules, 1, &spent, &[output(2, 1)])), Err(error));
}

#[test]
fn a_replacement_adds_no_unconfirmed_input() {
    let mut bench = Bench::new();
    let parent = bench.split(3, 2);
    let [first, second] = [0, 1].map(|index| OutPoint { tx: parent.id(), index });
    let original = payment(&bench.rules, 1, &[first], &[output(2, 1)]);
    assert_eq!([bench.add(&parent), bench.add(&original)], [Ok(vec![]), Ok(vec![])]);
    let replacement = payment(&bench.rules, 1, &[first, second], &[output(2, 1)]);
    let error = ReplacementError::NewUnconfirmedInput { parent: parent.id() };
    assert_eq!(bench.add(&replacement), Err(error));
}

#[test]
fn a_replacement_may_keep_an_unconfirmed_input() {
    let mut bench = Bench::new();
    let parent = bench.pay(2);
    let change = created_coin(&parent, 1, 1);
    let [original, replacement] = [2, 4].map(|fee| pay(&bench.rules, 1, change, 5, 1, fee));
    assert_eq!([bench.add(&parent), bench.add(&original)], [Ok(vec![]), Ok(vec![])]);
    assert_eq!(bench.add(&replacement), Ok(vec![original.id()]));
}

#[test]
fn a_full_mempool_has_room_for_a_replacement_only_if_it_replaces() {
    for (replaces, expected) in [(true, Ok(1)), (false, Err(ReplacementError::Off))] {
        let mut bench = Bench::new();
        let limits = MempoolLimits { payments_max: 1, ..MempoolLimits::default() };
        bench.pool = Mempool::new(limits).with_replacement(replaces);
        assert_eq!(bench.add(&bench.pay(2)), Ok(vec![]));
        assert_eq!(bench.add(&bench.pay(4)).map(|originals| originals.len()), expected);
    }
}
