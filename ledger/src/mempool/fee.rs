//! Fee rates: the order in which transactions are selected for blocks and evicted.

use core::cmp::Ordering;

use crate::Amount;

/// The fee rate of a transaction, with its order of arrival as a tie-breaker. Higher rates are
/// sorted first: they are less than lower rates.
#[derive(Clone, Copy, Debug)]
pub(super) struct FeeRate {
    fee: Amount,
    bytes: u64,
    arrival: u64,
}

impl FeeRate {
    /// Creates a fee rate. `arrival` must be unique in the mempool.
    pub(super) const fn new(fee: Amount, bytes: usize, arrival: u64) -> Self {
        Self { fee, bytes: bytes as u64, arrival }
    }

    pub(super) const fn fee(&self) -> Amount {
        self.fee
    }

    /// The fee rate of this transaction together with an ancestor.
    pub(super) const fn with(self, ancestor: Self) -> Self {
        Self {
            fee: Amount(self.fee.0.saturating_add(ancestor.fee.0)),
            bytes: self.bytes + ancestor.bytes,
            arrival: self.arrival,
        }
    }
}

impl Ord for FeeRate {
    fn cmp(&self, other: &Self) -> Ordering {
        // Cross-multiplication compares the fractions without rounding.
        let this = u128::from(self.fee.0) * u128::from(other.bytes);
        let that = u128::from(other.fee.0) * u128::from(self.bytes);
        that.cmp(&this).then(self.arrival.cmp(&other.arrival))
    }
}

impl PartialOrd for FeeRate {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for FeeRate {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for FeeRate {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn higher_fee_rates_come_first_and_equal_ones_in_order_of_arrival() {
        let rates = [
            FeeRate::new(Amount(30), 10, 9),
            FeeRate::new(Amount(2), 1, 3),
            FeeRate::new(Amount(4), 2, 5),
            FeeRate::new(Amount(3), 2, 1),
            FeeRate::new(Amount(0), 2, 0),
        ];
        assert!(rates.is_sorted());
        assert!(rates.windows(2).all(|pair| pair[0] != pair[1]));
        let huge = FeeRate::new(Amount(u64::MAX), 1, 0);
        assert!(
            huge < FeeRate::new(Amount(u64::MAX), usize::MAX, 0),
            "the products must fit into 128 bits"
        );
    }
}
