//! Decimal numbers as people type them and programs print them. Amounts, durations and rates are
//! read with this parser, in options and in files.

use alloc::format;

/// An exact decimal number of at least 0: `12.5`, `.5`, `1e-05` or `10 000`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decimal {
    /// The significant digits, without trailing zeros.
    digits: u128,
    /// The power of ten by which the digits are multiplied.
    exponent: i32,
}

impl Decimal {
    /// Parses a text that is a number and nothing else. Returns `None` if it is not.
    pub fn parse(text: &str) -> Option<Self> {
        let (number, rest) = Self::split(text)?;
        rest.is_empty().then_some(number)
    }

    /// Parses the number at the beginning of a text. Returns it and the rest of the text, which may
    /// start with a unit. Neither has spaces around it.
    pub fn split(text: &str) -> Option<(Self, &str)> {
        let text = text.trim();
        let mut number = Self { digits: 0, exponent: 0 };
        let mut has_digits = false;
        let mut has_point = false;
        let mut end = 0;
        for (at, letter) in text.char_indices() {
            match letter {
                '0'..='9' => {
                    has_digits = true;
                    number.push(letter as u8 - b'0', has_point);
                }
                '.' if !has_point => has_point = true,
                _ if letter.is_whitespace()
                    && has_digits
                    && !has_point
                    && is_group(&text[at..]) =>
                {
                    continue;
                }
                _ => break,
            }
            end = at + 1;
        }
        if !has_digits {
            return None;
        }
        let (power, rest) = exponent(&text[end..]);
        number.exponent = number.exponent.saturating_add(power);
        Some((number.normalised(), rest.trim_start()))
    }

    /// The number times `factor`, or `None` if that is not a whole number of 64 bits.
    pub fn exact(self, factor: u64) -> Option<u64> {
        let Fraction { numerator, denominator } = self.fraction(factor)?;
        let is_whole = numerator.is_multiple_of(denominator);
        u64::try_from(numerator / denominator).ok().filter(|_| is_whole)
    }

    /// The number times `factor`, rounded to a whole number. Returns `None` if that exceeds 64
    /// bits, or if a number above 0 would become 0.
    pub fn rounded(self, factor: u64) -> Option<u64> {
        let Fraction { numerator, denominator } = self.fraction(factor)?;
        let rounded = numerator.checked_add(denominator / 2)? / denominator;
        u64::try_from(rounded).ok().filter(|rounded| *rounded > 0 || self.digits == 0)
    }

    /// The number of decimal places.
    pub fn places(self) -> usize {
        self.exponent.min(0).unsigned_abs() as usize
    }

    /// The nearest floating-point number, or `None` if the number is too large for one.
    pub fn to_f64(self) -> Option<f64> {
        let Self { digits, exponent } = self;
        format!("{digits}e{exponent}").parse().ok().filter(|number: &f64| number.is_finite())
    }

    fn push(&mut self, digit: u8, is_fraction: bool) {
        let is_kept = self.digits < DIGITS_MAX;
        if is_kept {
            self.digits = self.digits * 10 + u128::from(digit);
        }
        self.exponent = self.exponent.saturating_add(i32::from(!is_kept) - i32::from(is_fraction));
    }

    fn normalised(mut self) -> Self {
        if self.digits == 0 {
            return Self { digits: 0, exponent: 0 };
        }
        while self.digits.is_multiple_of(10) {
            self.digits /= 10;
            self.exponent = self.exponent.saturating_add(1);
        }
        self
    }

    /// The number times `factor` as a fraction, or `None` if that exceeds 128 bits.
    fn fraction(self, factor: u64) -> Option<Fraction> {
        let numerator = self.digits.checked_mul(u128::from(factor))?;
        let power = 10_u128.checked_pow(self.exponent.unsigned_abs())?;
        if self.exponent < 0 {
            Some(Fraction { numerator, denominator: power })
        } else {
            Some(Fraction { numerator: numerator.checked_mul(power)?, denominator: 1 })
        }
    }
}

struct Fraction {
    numerator: u128,
    denominator: u128,
}

/// Whether a text starts with a space and a group of three digits, as in `10 000`.
fn is_group(text: &str) -> bool {
    text.trim_start().bytes().take_while(u8::is_ascii_digit).count() == 3
}

/// Parses an exponent such as `e-05` at the beginning of a text. Returns 0 if there is none, and
/// the rest of the text.
fn exponent(text: &str) -> (i32, &str) {
    let none = (0, text);
    let Some(power) = text.strip_prefix(['e', 'E']) else { return none };
    let digits = power.strip_prefix(['-', '+']).unwrap_or(power);
    let rest = digits.trim_start_matches(|letter: char| letter.is_ascii_digit());
    power[..power.len() - rest.len()].parse().map_or(none, |power| (power, rest))
}

/// More digits than this number has are ignored. It has 20, as many as `u64::MAX`.
const DIGITS_MAX: u128 = 10_u128.pow(19);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_as_people_and_programs_write_them() {
        let cases = [
            ("12.5", 12.5),
            (" 12.50 ", 12.5),
            (".5", 0.5),
            ("5.", 5.0),
            ("007", 7.0),
            ("1e-05", 0.000_01),
            ("2.5E+3", 2_500.0),
            ("10 000", 10_000.0),
            ("1 234 567.25", 1_234_567.25),
            ("0.1", 0.1),
            ("0.30000000000000004", 0.300_000_000_000_000_04),
            ("0.0000000000000000000000000000000000", 0.0),
        ];
        for (text, number) in cases {
            assert_eq!(Decimal::parse(text).and_then(Decimal::to_f64), Some(number), "{text:?}");
        }
        for text in [
            "", " ", ".", "-1", "+1", "1,5", "1.2.3", "1e", "1e+", "1 2", "1 0000", "inf", "nan",
            "0x10", "١",
        ] {
            assert_eq!(Decimal::parse(text), None, "{text:?}");
        }
        assert_eq!(Decimal::parse("1e999").and_then(Decimal::to_f64), None);
    }

    #[test]
    fn a_unit_may_follow_a_number() {
        for (text, unit) in [
            ("200 ms", "ms"),
            ("1e3s", "s"),
            ("1 m 35 s", "m 35 s"),
            ("5 eggs", "eggs"),
            ("5e", "e"),
        ] {
            assert_eq!(Decimal::split(text).map(|(_, rest)| rest), Some(unit), "{text:?}");
        }
    }

    #[test]
    fn a_scaled_number_is_exact_or_rounded() {
        let number = |text: &str| Decimal::parse(text).expect(text);
        assert_eq!(number("18446744073709551615").exact(1), Some(u64::MAX));
        assert_eq!(number("18446744073709551616").exact(1), None);
        assert_eq!(number("1.5").exact(1_000), Some(1_500));
        assert_eq!(
            (number("0.0015").exact(1_000), number("0.0015").rounded(1_000)),
            (None, Some(2))
        );
        assert_eq!((number("0").rounded(1), number("0.1").rounded(1)), (Some(0), None));
        assert_eq!(number("0.50000000000000000000000000").exact(2), Some(1));
        for text in
            ["1e2147483647", "1e-2147483648", "99999999999999999999999999999999999999999999"]
        {
            assert_eq!(
                (number(text).exact(u64::MAX), number(text).rounded(u64::MAX)),
                (None, None),
                "{text}"
            );
        }
    }

    #[test]
    fn decimal_places_are_counted_without_trailing_zeros() {
        for (text, places) in [("1", 0), ("1.50", 1), ("1e-9", 9), ("100", 0)] {
            assert_eq!(Decimal::parse(text).map(Decimal::places), Some(places), "{text}");
        }
    }
}
