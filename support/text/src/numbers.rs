//! Rounds and writes numbers.

use std::ops::Range;

/// A number with at most three significant digits, or all digits of a longer integer part.
pub fn number(value: f64) -> String {
    if value == 0.0 || !value.is_finite() {
        return value.abs().to_string();
    }
    if !WITHOUT_EXPONENT.contains(&value.abs()) {
        let text = format!("{value:.2e}");
        return text.replace(".00e", "e").replace("0e", "e");
    }
    let decimals = decimals_for_three_digits(value);
    without_trailing_zeros(&format!("{value:.decimals$}")).to_owned()
}

/// The magnitudes that [`number`] writes without an exponent.
pub const WITHOUT_EXPONENT: Range<f64> = 1e-4..1e7;

/// A share in per cent: `12.5 %`.
pub fn percent(share: f64) -> String {
    format!("{} %", number(share * 100.0))
}

/// The number of decimals with which a value shows three significant digits. Zero needs none.
pub fn decimals_for_three_digits(value: f64) -> usize {
    if value == 0.0 { 0 } else { (2.0 - libm::log10(value.abs()).floor()).max(0.0) as usize }
}

/// Removes the zeros that end the decimals of a number, and the point if no decimal is left. The
/// number must have no exponent.
pub fn without_trailing_zeros(number: &str) -> &str {
    if number.contains('.') { number.trim_end_matches('0').trim_end_matches('.') } else { number }
}

/// The digits of a natural number, with commas between its thousands: `1,234,567`.
pub fn grouped(digits: &str) -> String {
    let mut text = String::new();
    for (at, digit) in digits.char_indices() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_short() {
        let numbers = [1e-4, 9.999_999_999e-5, 0.1 + 0.2, 1_234.5, 2.5e9, 100.0].map(number);
        assert_eq!(numbers, ["0.0001", "1e-4", "0.3", "1234", "2.5e9", "100"]);
        assert_eq!([-0.0, -1.5, 99.99, f64::NAN].map(number), ["0", "-1.5", "100", "NaN"]);
        assert_eq!([0.0, 0.123_4, 1.0].map(percent), ["0 %", "12.3 %", "100 %"]);
    }

    #[test]
    fn each_power_of_ten_takes_one_decimal_less() {
        let values = [0.001, 0.01, 0.1, 1.0, -9.9, 10.0, 100.0, 1e6, 0.0, f64::NAN];
        assert_eq!(values.map(decimals_for_three_digits), [5, 4, 3, 2, 2, 1, 0, 0, 0, 0]);
    }

    #[test]
    fn only_decimals_lose_their_zeros() {
        let numbers = ["1.50", "10.00", "0.0", "100", "0"];
        assert_eq!(numbers.map(without_trailing_zeros), ["1.5", "10", "0", "100", "0"]);
    }

    #[test]
    fn digits_are_grouped_from_the_right() {
        let digits = ["0", "999", "1000", "123456", "1234567"];
        assert_eq!(digits.map(grouped), ["0", "999", "1,000", "123,456", "1,234,567"]);
    }
}
