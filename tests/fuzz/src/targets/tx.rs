//! Decodes payments and validates them with the coins of the genesis. A valid payment must not
//! create money.

use std::sync::LazyLock;

use synod_ledger::{Height, Rules, State, Tx, check_payment};

use crate::{check_wire, samples};

static RULES: LazyLock<Rules> = LazyLock::new(samples::rules);
static STATE: LazyLock<State> = LazyLock::new(samples::state);
static TXS: LazyLock<[Tx; 1]> = LazyLock::new(|| {
    let tx = samples::tx();
    check_payment(&*STATE, &RULES, &tx, Height(1)).expect("the sample is valid");
    [tx]
});

pub(super) fn run(data: &[u8]) {
    check_wire(data, &*TXS, inspect);
}

fn inspect(tx: &Tx) {
    let Ok(fee) = check_payment(&*STATE, &RULES, tx, Height(1)) else { return };
    let spent = tx
        .inputs
        .iter()
        .map(|input| STATE.coin(&input.coin).expect("the payment is valid").output.amount.0);
    let paid = tx.outputs.iter().map(|output| output.amount.0);
    assert_eq!(
        spent.sum::<u64>(),
        paid.sum::<u64>() + fee.0,
        "the inputs must equal the outputs plus the fee"
    );
}
