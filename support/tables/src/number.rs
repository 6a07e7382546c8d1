//! Gaps, units and exact numbers, with decimal points or commas and with grouped digits.

use std::fmt;

use synod_text::without_trailing_zeros;

use crate::names::is_in;

/// The maximum number of digits before the decimal mark, and after it.
pub(crate) const DIGITS_MAX: u32 = 38;
/// A second in nanoseconds.
pub(crate) const SECOND: u64 = 1_000_000_000;

/// A unit of time, as the power of ten of its seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Unit(pub(crate) i32);

/// An exact number of at least 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Number {
    pub(crate) whole: u128,
    /// The first [`DIGITS_MAX`] decimal places.
    pub(crate) fraction: u128,
}

/// A cell in the form of a number, without a unit.
pub(crate) struct Spelling<'a> {
    /// The digits and marks.
    pub(crate) mantissa: &'a str,
    exponent: i32,
    pub(crate) mark: Mark,
}

/// The decimal mark of a number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mark {
    Decimal(char),
    /// A decimal mark, or one between groups, as in `1.290`.
    Either(char),
    None,
}

/// Whether a cell has what people and programs write where they have no value.
pub(crate) fn is_gap(cell: &str) -> bool {
    !cell.starts_with(|first: char| first.is_ascii_digit())
        && is_in(cell, "|-|--|–|—|?|⊥|#n/a|<na>|n/a|na|nan|nil|none|nothing|null")
}

/// Whether a cell has the form of a number, even of a negative one. An IPv4 address has not.
pub(crate) fn is_number(cell: &str) -> bool {
    let (digits, _) = split_word(cell.strip_prefix(['-', '−']).unwrap_or(cell), Unit::named);
    Spelling::of(digits).is_some() && cell.bytes().filter(|byte| *byte == b'.').count() != 3
}

/// Whether a cell begins as a number does, even one that cannot be read, such as `$4 Mio`.
pub(crate) fn begins_like_value(cell: &str) -> bool {
    let signs = ['+', '-', '−', '.', '~', '(', '[', '$', '€', '£', '◎', 'Ξ', ' '];
    cell.trim_start_matches(signs).starts_with(char::is_numeric) && !cell.starts_with("0x")
}

/// Splits off the word at the end of a cell, if it has a meaning, as a unit has.
pub(crate) fn split_word<T>(cell: &str, meaning: fn(&str) -> Option<T>) -> (&str, Option<T>) {
    let digits = cell.trim_end_matches(char::is_alphabetic);
    meaning(&cell[digits.len()..]).map_or((cell, None), |it| (digits.trim_end(), Some(it)))
}

/// The power of ten that a word behind a number stands for. A small `m` can also mean thousandths.
pub(crate) fn scale(word: &str) -> Option<i32> {
    let scales = [("k", 3), ("K", 3), ("M", 6), ("B", 9), ("bn", 9), ("G", 9), ("T", 12)];
    scales.into_iter().find(|(name, _)| *name == word).map(|(_, power)| power)
}

/// The nanoseconds in the unit that a word in lower case names, which may be more than a second.
pub(crate) fn nanos_per(word: &str) -> Option<u64> {
    match word {
        "m" | "min" | "mins" | "minute" | "minutes" => Some(60 * SECOND),
        "h" | "hour" | "hours" => Some(3_600 * SECOND),
        "d" | "day" | "days" => Some(86_400 * SECOND),
        _ => Unit::named(word).map(Unit::nanos),
    }
}

impl Unit {
    pub(crate) const MILLISECONDS: Self = Self(-3);

    /// The unit that a word in lower case names.
    pub(crate) fn named(word: &str) -> Option<Self> {
        match word {
            "s" | "sec" | "secs" | "second" | "seconds" => Some(Self(0)),
            "ms" | "msec" | "msecs" | "millis" | "millisecond" | "milliseconds" => Some(Self(-3)),
            "us" | "µs" | "μs" | "usec" | "usecs" | "micros" | "microsecond" | "microseconds" => {
                Some(Self(-6))
            }
            "ns" | "nsec" | "nsecs" | "nanos" | "nanosecond" | "nanoseconds" => Some(Self(-9)),
            _ => None,
        }
    }

    /// The milliseconds in this unit.
    pub(crate) fn millis(self) -> f64 {
        self.nanos() as f64 / 1e6
    }

    /// The nanoseconds in this unit.
    pub(crate) const fn nanos(self) -> u64 {
        10_u64.pow((self.0 + 9).unsigned_abs())
    }
}

impl Number {
    /// Reads a number as programs write it, without a unit.
    pub(crate) fn plain(text: &str) -> Option<Self> {
        let spelling = Spelling::of(text).filter(|_| !text.contains(','))?;
        spelling.value(Some('.').filter(|_| spelling.mark != Mark::None), 0)
    }

    /// The product with a factor, rounded to a whole number. 15 decimal places count.
    pub(crate) fn times(self, factor: u64) -> Option<u128> {
        let factor = u128::from(factor);
        let one = 10_u128.pow(15);
        let places = self.fraction / 10_u128.pow(DIGITS_MAX - 15);
        self.whole.checked_mul(factor)?.checked_add((places * factor + one / 2) / one)
    }

    /// The nearest floating-point number.
    pub(crate) fn to_f64(self) -> f64 {
        if self.fraction == 0 {
            return self.whole as f64;
        }
        self.to_string().parse().expect("digits with a point are a number")
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { whole, fraction } = self;
        let text = format!("{whole}.{fraction:0places$}", places = DIGITS_MAX as usize);
        f.write_str(without_trailing_zeros(&text))
    }
}

impl<'a> Spelling<'a> {
    pub(crate) fn of(cell: &'a str) -> Option<Self> {
        let cell = cell.strip_prefix('+').unwrap_or(cell);
        let (mantissa, exponent) = match cell.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa.trim_end(), Some(exponent.parse().ok()?)),
            None => (cell, None),
        };
        // The last mark is the decimal one, unless it occurs twice.
        let last = mantissa.rfind(['.', ',']).map(|at| (at, char::from(mantissa.as_bytes()[at])));
        let decimal = last.filter(|(at, mark)| !mantissa[..*at].contains(*mark));
        let (whole, fraction) =
            decimal.map_or((mantissa, ""), |(at, _)| (&mantissa[..at], &mantissa[at + 1..]));
        let is_valid = (is_digits(whole) || is_grouped(whole))
            && is_digits(fraction)
            && whole.len() + fraction.len() > 0;
        let mark = match decimal {
            Some((_, mark))
                if exponent.is_none() && fraction.len() == 3 && is_first_group(whole) =>
            {
                Mark::Either(mark)
            }
            Some((_, mark)) => Mark::Decimal(mark),
            None => Mark::None,
        };
        is_valid.then_some(Self { mantissa, exponent: exponent.unwrap_or(0), mark })
    }

    /// The number with this decimal mark, times ten to the power of `shift`.
    pub(crate) fn value(&self, mark: Option<char>, shift: i32) -> Option<Number> {
        let digits = |text: &'a str| text.bytes().filter(u8::is_ascii_digit);
        let whole = mark.and_then(|mark| self.mantissa.split(mark).next()).unwrap_or(self.mantissa);
        let mut power = digits(whole).count() as i64 + i64::from(self.exponent) + i64::from(shift);
        let mut number = Number { whole: 0, fraction: 0 };
        for digit in digits(self.mantissa) {
            power -= 1;
            if digit == b'0' {
                continue;
            }
            let (part, place) = match power < 0 {
                true => (&mut number.fraction, power + i64::from(DIGITS_MAX)),
                false => (&mut number.whole, power),
            };
            let place = u32::try_from(place).ok().filter(|place| *place < DIGITS_MAX)?;
            *part += u128::from(digit - b'0') * 10_u128.pow(place);
        }
        Some(number)
    }
}

fn is_between_groups(letter: char) -> bool {
    matches!(letter, '.' | ',' | '\'' | '’' | ' ' | '\u{a0}' | '\u{2009}' | '\u{202f}')
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_first_group(text: &str) -> bool {
    (1..=3).contains(&text.len()) && is_digits(text) && !text.starts_with('0')
}

/// Whether one mark divides a text into groups of three digits.
fn is_grouped(text: &str) -> bool {
    let Some(mark) = text.chars().find(|letter| is_between_groups(*letter)) else { return false };
    let mut groups = text.split(mark);
    groups.next().is_some_and(is_first_group) && groups.all(|it| it.len() == 3 && is_digits(it))
}
