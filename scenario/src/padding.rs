//! Gives the transactions for real nodes a chosen size.
//!
//! A transaction has no field for other data, so it gets small outputs to an address that has no
//! key. Such an output has 23, 25 or 27 bytes, depending on its amount. With room for twelve of
//! them, every size is met exactly. With less, a transaction can be up to 22 bytes too short.

use std::ops::RangeInclusive;

use synod_ledger::{Address, Amount, OutPoint, Output, Payment, TxInput};
use synod_machine::{Bytes, wire};

/// The sizes to which every transaction with these numbers of inputs and outputs can be padded.
pub fn sizes(inputs: usize, outputs: usize) -> RangeInclusive<u32> {
    // A user's UTXO is among the outputs that are not padding.
    let coin = OutPoint { index: outputs as u32, ..OutPoint::default() };
    let longest = Payment {
        inputs: vec![TxInput { coin, ..TxInput::default() }; inputs],
        outputs: vec![Output::plain(Amount::MAX, UNSPENDABLE); outputs],
        ..Payment::default()
    };
    wire::encoded_len(&longest) as u32..=BYTES_MAX
}

/// An amount that is more than the outputs of any padding to this size.
pub fn cost_max(bytes: u32) -> Amount {
    // The steps make up for less than two outputs, and the largest amount takes two steps.
    let largest = (OUTPUT_BYTES_MIN / STEP_BYTES) as u64 * LONGER_AMOUNTS[1].0;
    Amount(u64::from(bytes) / OUTPUT_BYTES_MIN as u64 + largest + 1)
}

/// Pads a transaction that is yet to be signed to at most `bytes`. Its last output pays for that,
/// and its new amount is returned. Returns `None`, and leaves the transaction as it is, if that
/// output is too small. A longer transaction stays as it is.
pub fn pad(payment: &mut Payment, bytes: u32) -> Option<Amount> {
    let own = payment.outputs.len();
    let change = payment.outputs.last()?.amount;
    let bytes = bytes.min(BYTES_MAX) as usize;
    let room = bytes.saturating_sub(wire::encoded_len(payment));
    let (count, mut steps) = layout(own, room);
    payment.outputs.resize(own + count, Output::plain(Amount(1), UNSPENDABLE));
    for amount in LONGER_AMOUNTS {
        for output in payment.outputs[own..].iter_mut().take(steps) {
            output.amount = amount;
            steps -= 1;
        }
    }
    let cost = Amount(payment.outputs[own..].iter().map(|output| output.amount.0).sum());
    let Some(rest) = change.checked_sub(cost).filter(|rest| *rest > Amount::ZERO) else {
        payment.outputs.truncate(own);
        return None;
    };
    payment.outputs[own - 1].amount = rest;
    Some(rest)
}

/// The number of outputs to add to `own` ones, and the number of steps by which their amounts grow,
/// that best fill `room` bytes.
fn layout(own: usize, room: usize) -> (usize, usize) {
    let fill = |count: usize| {
        // The number of outputs is encoded, too.
        let growth = wire::encoded_len(&(own + count)) - wire::encoded_len(&own);
        let rest = room.checked_sub(count * OUTPUT_BYTES_MIN + growth)?;
        let steps = (rest / STEP_BYTES).min(count * LONGER_AMOUNTS.len());
        Some((rest - steps * STEP_BYTES, count, steps))
    };
    let count_max = room / OUTPUT_BYTES_MIN;
    let fills = (count_max.saturating_sub(2)..=count_max).rev().filter_map(fill);
    let best = fills.min_by_key(|(missing, ..)| *missing);
    best.map_or((0, 0), |(_, count, steps)| (count, steps))
}

/// The largest size. A transaction of this size has nearly [`synod_ledger::OUTPUTS_MAX`] outputs.
const BYTES_MAX: u32 = 45_000;
/// The length of an output with an amount below 251.
const OUTPUT_BYTES_MIN: usize = 23;
/// The smallest amounts whose encodings are one and two steps longer than that of 1.
const LONGER_AMOUNTS: [Amount; 2] = [Amount(251), Amount(65_536)];
const STEP_BYTES: usize = 2;
/// An address is a hash, so no key can be found for this one.
const UNSPENDABLE: Address = Address(Bytes([0; 20]));

#[cfg(test)]
mod tests {
    use synod_ledger::OUTPUTS_MAX;

    use super::*;

    fn payment(change: Amount) -> Payment {
        let output = |amount| Output::plain(amount, Address(Bytes([7; 20])));
        Payment {
            inputs: vec![TxInput::default()],
            outputs: vec![output(Amount::from_coins(50)), output(change)],
            ..Payment::default()
        }
    }

    #[test]
    fn every_size_is_met_closely_and_the_change_pays_for_it() {
        assert_eq!(sizes(1, 2), 205..=45_000);
        let change = Amount::from_coins(50);
        // The 251st output comes at about 5,930 bytes.
        for bytes in (205..700).chain(5_850..6_050).chain(44_970..=45_000) {
            let mut padded = payment(change);
            let rest = pad(&mut padded, bytes).expect("the change suffices");
            let missing = bytes.checked_sub(wire::encoded_len(&padded) as u32);
            let missing_max = if bytes < 205 + 12 * 23 { 22 } else { 0 };
            assert!(missing.is_some_and(|it| it <= missing_max), "{bytes}: {missing:?}");
            assert!(padded.outputs.len() <= OUTPUTS_MAX, "{bytes}");
            let sum = Amount::checked_sum(padded.outputs.iter().map(|output| output.amount));
            assert_eq!(sum, Some(Amount::from_coins(100)), "{bytes}");
            assert_eq!(padded.outputs[1].amount, rest);
            assert!(change.0 - rest.0 < cost_max(bytes).0, "{bytes}");
        }
    }

    #[test]
    fn a_payment_whose_change_is_too_small_stays_as_it_is() {
        let mut poor = payment(Amount(10));
        assert_eq!(pad(&mut poor, 1_000), None);
        assert_eq!(poor, payment(Amount(10)));
    }
}
