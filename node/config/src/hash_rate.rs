//! Parses and formats hash rates such as `50k` and `1.5M`.

use synod_machine::Decimal;
use synod_text::without_trailing_zeros;

/// The unit letters and their factors, smallest first.
const UNITS: [(char, u64); 4] =
    [('k', 1_000), ('M', 1_000_000), ('G', 1_000_000_000), ('T', 1_000_000_000_000)];

/// An invalid hash rate.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid hash rate {got:?}; write hashes per second as 800, 50k or 1.5M")]
pub struct ParseHashRateError {
    /// The text that is not a hash rate.
    pub got: String,
}

/// Parses hashes per second: a number, optionally with one of `k`, `M`, `G`, `T` in upper or lower
/// case, and with the unit `H/s` or `hashes/s`. The result must be a whole number.
pub fn parse_hash_rate(text: &str) -> Result<u64, ParseHashRateError> {
    parse(text).ok_or_else(|| ParseHashRateError { got: text.to_owned() })
}

/// Formats `rate` with up to three decimals, as in `1.5M`.
pub fn format_hash_rate(rate: u64) -> String {
    if rate < 1000 {
        return rate.to_string();
    }
    let thousandths =
        |unit: u64| (u128::from(rate) * 1000 + u128::from(unit) / 2) / u128::from(unit);
    // Choose the unit after rounding: 999.9996 million is `1G`, not `1000M`.
    let [.., largest] = UNITS;
    let fitting = UNITS.into_iter().find(|&(_, unit)| thousandths(unit) < 1_000_000);
    let (letter, unit) = fitting.unwrap_or(largest);
    let whole = thousandths(unit) / 1000;
    let fraction = thousandths(unit) % 1000;
    let text = format!("{whole}.{fraction:03}");
    format!("{}{letter}", without_trailing_zeros(&text))
}

fn parse(text: &str) -> Option<u64> {
    let (number, unit) = Decimal::split(text)?;
    let prefix = ["hashes/s", "H/s"]
        .into_iter()
        .find_map(|name| unit.strip_suffix(name))
        .unwrap_or(unit)
        .trim_end();
    let mut letters = prefix.chars();
    let factor = match (letters.next(), letters.next()) {
        (None, _) => 1,
        (Some(letter), None) => {
            UNITS.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(&letter))?.1
        }
        (Some(_), Some(_)) => return None,
    };
    number.exact(factor)
}
