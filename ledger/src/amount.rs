//! Amounts of money, in units. A coin has 100,000,000 units. Arithmetic is checked: it neither
//! wraps nor rounds.

use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};
use synod_machine::Decimal;

/// An amount of money, in units.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Amount(pub u64);

impl Amount {
    /// The number of units in one coin.
    pub const COIN: u64 = 100_000_000;
    /// Zero units.
    pub const ZERO: Self = Self(0);
    /// The largest valid amount, also of a sum: 21 million coins.
    pub const MAX: Self = Self(21_000_000 * Self::COIN);

    /// Converts a number of whole coins. Panics if that is more than [`Amount::MAX`].
    pub const fn from_coins(coins: u64) -> Self {
        assert!(coins <= Self::MAX.0 / Self::COIN, "an amount must be at most 21 million coins");
        Self(coins * Self::COIN)
    }

    /// Returns the sum, or `None` if it exceeds [`Amount::MAX`].
    pub fn checked_add(self, other: Self) -> Option<Self> {
        self.0.checked_add(other.0).map(Self).filter(|sum| *sum <= Self::MAX)
    }

    /// Returns the difference, or `None` if it is negative.
    pub fn checked_sub(self, other: Self) -> Option<Self> {
        self.0.checked_sub(other.0).map(Self)
    }

    /// Returns the sum of all amounts, or `None` if it exceeds [`Amount::MAX`].
    pub fn checked_sum(amounts: impl IntoIterator<Item = Self>) -> Option<Self> {
        amounts.into_iter().try_fold(Self::ZERO, Self::checked_add)
    }
}

impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let coins = self.0 / Self::COIN;
        let mut units = self.0 % Self::COIN;
        if units == 0 {
            return write!(f, "{coins}");
        }
        let mut places = PLACES_MAX;
        while units.is_multiple_of(10) {
            units /= 10;
            places -= 1;
        }
        write!(f, "{coins}.{units:0places$}")
    }
}

/// Why a text could not be parsed as an [`Amount`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseAmountError {
    /// The text is not a [`Decimal`].
    #[error("expected a number of coins, such as 12.5")]
    Malformed,
    /// The amount exceeds [`Amount::MAX`].
    #[error("more than the maximum of {expected} coins", expected = Amount::MAX)]
    TooLarge,
    /// The text has more decimal places than an amount can have.
    #[error("{got} decimal places, but at most {expected} are allowed")]
    TooPrecise {
        /// The maximum number of decimal places allowed.
        expected: usize,
        /// The number of decimal places in the text.
        got: usize,
    },
}

impl FromStr for Amount {
    type Err = ParseAmountError;

    fn from_str(text: &str) -> Result<Self, ParseAmountError> {
        let number = Decimal::parse(text).ok_or(ParseAmountError::Malformed)?;
        if number.places() > PLACES_MAX {
            return Err(ParseAmountError::TooPrecise {
                expected: PLACES_MAX,
                got: number.places(),
            });
        }
        number
            .exact(Self::COIN)
            .map(Self)
            .filter(|total| *total <= Self::MAX)
            .ok_or(ParseAmountError::TooLarge)
    }
}

/// The number of decimal places of a coin: one unit is 0.00000001 coins.
const PLACES_MAX: usize = 8;

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn amounts_are_displayed_without_trailing_zeroes() {
        for (units, text) in [
            (0, "0"),
            (1, "0.00000001"),
            (1_250_000_000, "12.5"),
            (100_000_000, "1"),
            (1_000_000_010, "10.0000001"),
            (2_100_000_000_000_000, "21000000"),
        ] {
            assert_eq!(Amount(units).to_string(), text);
            assert_eq!(text.parse(), Ok(Amount(units)));
        }
        for text in ["12.50", " 12.5", "012.5", "1.25e1"] {
            assert_eq!(text.parse(), Ok(Amount(1_250_000_000)), "{text:?}");
        }
        assert_eq!((".5".parse(), "1e-05".parse()), (Ok(Amount(50_000_000)), Ok(Amount(1_000))));
    }

    #[test]
    fn texts_that_are_not_amounts_are_rejected() {
        for text in ["", ".", "+1", "-1", "1,5", "1 2", "1.2.3", "1 coin", "١"] {
            assert_eq!(text.parse::<Amount>(), Err(ParseAmountError::Malformed), "{text:?}");
        }
        let too_precise = ParseAmountError::TooPrecise { expected: 8, got: 9 };
        assert_eq!("0.000000001".parse::<Amount>(), Err(too_precise));
        // One unit too many, a number of coins above `u64::MAX`, and 2^64 units.
        for text in ["21000000.00000001", "99999999999999999999", "184467440737.09551616"] {
            assert_eq!(text.parse::<Amount>(), Err(ParseAmountError::TooLarge), "{text:?}");
        }
    }

    #[test]
    fn sums_above_the_maximum_and_negative_differences_are_none() {
        assert_eq!(Amount::MAX.checked_add(Amount::ZERO), Some(Amount::MAX));
        assert_eq!(Amount::MAX.checked_add(Amount(1)), None);
        assert_eq!(Amount(u64::MAX).checked_add(Amount(1)), None);
        assert_eq!(Amount(1).checked_sub(Amount(2)), None);
        assert_eq!(Amount::checked_sum([Amount(1), Amount(2)]), Some(Amount(3)));
        assert_eq!(Amount::checked_sum([Amount::MAX, Amount(1)]), None);
    }
}
