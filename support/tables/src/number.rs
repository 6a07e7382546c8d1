//! Gaps, units and exact numbers, with decimal points or commas and with grouped digits.
//!
//! Only a number such as `1,290` or `1.290` has two readings. The other numbers of its table may
//! show which is meant; otherwise it is refused, or read with a warning as a release has read it.

use std::cell::OnceCell;
use std::fmt;

use synod_text::without_trailing_zeros;

use crate::rows::Separator;
use crate::shown;
use crate::table::Table;

/// What people and programs write where they have no value.
const GAPS: [&str; 16] = [
    "", "-", "--", "–", "—", "?", "⊥", "#n/a", "<na>", "n/a", "na", "nan", "nil", "none",
    "nothing", "null",
];
/// The maximum number of digits before the decimal mark, and after it.
const DIGITS_MAX: u32 = 38;
/// Above this share of the largest number that makes sense, one is unlikely: 3 s for a latency.
const LIKELY_SHARE_MAX: f64 = 0.05;

/// A unit of time, as the power of ten of its seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Unit(i32);

/// An exact number of at least 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Number {
    pub(crate) whole: u128,
    /// The first [`DIGITS_MAX`] decimal places.
    pub(crate) fraction: u128,
}

/// Reads the numbers in some columns of a table.
pub(crate) struct Numbers<'a> {
    /// `None` for a text that is no table, where a point is a decimal point.
    table: Option<&'a Table<'a>>,
    columns: Vec<usize>,
    /// The largest number that makes sense in these columns.
    max: f64,
    /// Found by a pass over the table, when the first number needs it.
    evidence: OnceCell<Evidence>,
    /// See [`Self::assuming_decimal`].
    assumed_marks: &'static [char],
    /// About the first number whose mark was assumed.
    warning: OnceCell<String>,
}

/// What the numbers with one reading show about the others.
#[derive(Default)]
struct Evidence {
    decimal_marks: Vec<char>,
    group_marks: Vec<char>,
    /// Whether some number from 1 to 999 has no mark, as it would beside grouped ones.
    has_small_whole: bool,
    /// Whether some number would be unlikely large if its mark stood between groups.
    has_unlikely_groups: bool,
}

/// A cell in the form of a number.
struct Spelling<'a> {
    /// The digits and marks.
    mantissa: &'a str,
    exponent: i32,
    unit: Option<Unit>,
    mark: Mark,
}

/// The decimal mark of a number.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mark {
    Decimal(char),
    /// A decimal mark, or one between groups.
    Either(char),
    None,
}

pub(crate) fn is_gap(cell: &str) -> bool {
    GAPS.iter().any(|gap| gap.eq_ignore_ascii_case(cell))
}

/// Whether a cell has the form of a number, even of a negative one. An IPv4 address has not.
pub(crate) fn is_number(cell: &str) -> bool {
    Spelling::of(cell.strip_prefix(['-', '−']).unwrap_or(cell)).is_some()
        && cell.bytes().filter(|byte| *byte == b'.').count() != 3
}

/// A cell without the letter for thousands, millions, billions or trillions at its end, and that
/// power of ten. A small `m` can also mean thousandths, so it stays.
pub(crate) fn split_scale(cell: &str) -> (&str, i32) {
    let scales = [("k", 3), ("K", 3), ("M", 6), ("B", 9), ("bn", 9), ("G", 9), ("T", 12)];
    let split = |(letter, power)| Some((cell.strip_suffix::<&str>(letter)?.trim_end(), power));
    scales.into_iter().find_map(split).unwrap_or((cell, 0))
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

    /// The nanoseconds in this unit.
    pub(crate) const fn nanos(self) -> u64 {
        10_u64.pow((self.0 + 9).unsigned_abs())
    }

    /// How many of `other` make one of this.
    pub(crate) fn per(self, other: Self) -> f64 {
        10_f64.powi(self.0 - other.0)
    }
}

impl Number {
    /// Reads a number as programs write it, without a unit.
    pub(crate) fn plain(text: &str) -> Option<Self> {
        let spelling = Spelling::of(text).filter(|it| it.unit.is_none() && !text.contains(','))?;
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

impl<'a> Numbers<'a> {
    pub(crate) const fn new(table: Option<&'a Table<'a>>, columns: Vec<usize>, max: f64) -> Self {
        Self {
            table,
            columns,
            max,
            evidence: OnceCell::new(),
            assumed_marks: &[],
            warning: OnceCell::new(),
        }
    }

    /// Takes these marks for decimal marks where nothing speaks against that, with a warning.
    /// Releases have read them so in this kind of table.
    pub(crate) fn assuming_decimal(self, marks: &'static [char]) -> Self {
        Self { assumed_marks: marks, ..self }
    }

    /// The warning about the numbers so far that have another reading.
    pub(crate) fn warning(&self) -> Option<String> {
        self.warning.get().cloned()
    }

    /// Like [`Self::read`], for a cell that has no unit and may be shortened, as `4.0M` is.
    pub(crate) fn read_scaled(&self, cell: &str) -> Result<Option<Number>, String> {
        let (digits, power) = split_scale(cell);
        let spelling = Spelling::of(digits).filter(|it| it.unit.is_none());
        spelling.map(|spelling| self.value(cell, &spelling, power)).transpose()
    }

    /// Reads a cell, and returns `None` if it is no number of at least 0. `units` are that of its
    /// column and that of the result. Only with them may the cell have a unit of its own.
    ///
    /// # Errors
    /// Names both readings, if the cell has two.
    pub(crate) fn read(
        &self,
        cell: &str,
        units: Option<[Unit; 2]>,
    ) -> Result<Option<Number>, String> {
        if units.is_none_or(|[from, to]| from == to)
            && let Ok(whole) = cell.parse::<u64>()
        {
            return Ok(Some(Number { whole: whole.into(), fraction: 0 }));
        }
        let Some(spelling) = Spelling::of(cell) else { return Ok(None) };
        let shift = match (units, spelling.unit) {
            (Some([of_column, to]), own) => own.unwrap_or(of_column).0 - to.0,
            (None, None) => 0,
            (None, Some(_)) => return Ok(None),
        };
        self.value(cell, &spelling, shift).map(Some)
    }

    /// The number in a cell, times ten to the power of `shift`.
    fn value(&self, cell: &str, spelling: &Spelling<'_>, shift: i32) -> Result<Number, String> {
        let mark = match spelling.mark {
            Mark::Decimal(mark) => Some(mark),
            Mark::Either(mark) => match self.is_decimal(mark) {
                Some(is_decimal) => is_decimal.then_some(mark),
                None if self.may_assume_decimal(mark) => {
                    self.warning.get_or_init(|| {
                        format!(
                            "took `{mark}` as the decimal mark, but {}",
                            spelling.both(cell, mark)
                        )
                    });
                    Some(mark)
                }
                None => return Err(spelling.both(cell, mark)),
            },
            Mark::None => None,
        };
        let too_long = || {
            format!("{} has more than {DIGITS_MAX} digits before or after the point", shown(cell))
        };
        spelling.value(mark, shift).ok_or_else(too_long)
    }

    /// Whether a mark before three digits is a decimal mark, if the table shows that.
    fn is_decimal(&self, mark: char) -> Option<bool> {
        let Evidence { decimal_marks, group_marks, has_small_whole, .. } =
            self.evidence.get_or_init(|| self.gather());
        if group_marks.contains(&mark) {
            return (!decimal_marks.contains(&mark)).then_some(false);
        }
        if !decimal_marks.is_empty() {
            return (decimal_marks[..] == [mark]).then_some(true);
        }
        // Spreadsheets that group with points separate with semicolons or tabs.
        let is_usual = match self.table.map(Table::separator) {
            None | Some(Separator::Blanks | Separator::Comma) => true,
            Some(Separator::Semicolon) => false,
            Some(Separator::Tab) => !has_small_whole,
        };
        (mark == '.' && is_usual).then_some(true)
    }

    fn may_assume_decimal(&self, mark: char) -> bool {
        let Evidence { decimal_marks, group_marks, has_unlikely_groups, .. } =
            self.evidence.get_or_init(|| self.gather());
        let has_other_mark = !decimal_marks.is_empty() && !decimal_marks.contains(&mark);
        // Spreadsheets that separate with commas mostly group with them, too.
        let is_separator =
            mark == ',' && self.table.map(Table::separator) == Some(Separator::Comma);
        self.assumed_marks.contains(&mark)
            && !group_marks.contains(&mark)
            && (*has_unlikely_groups || !(has_other_mark || is_separator))
    }

    fn gather(&self) -> Evidence {
        let mut evidence = Evidence::default();
        for row in self.table.iter().flat_map(|table| table.rows()).flatten() {
            let cells = self.columns.iter().filter_map(|column| row.cells.get(*column));
            for cell in cells {
                // `4.5M` and `1,200,000 SUI` show their marks, too.
                let digits =
                    cell.trim_end_matches(|it: char| it.is_uppercase() || " k".contains(it));
                let marked = || Spelling::of(digits).filter(|_| digits.contains(['.', ',']));
                if let Some(spelling) = Spelling::of(cell).or_else(marked) {
                    evidence.add(&spelling, self.max);
                }
            }
        }
        evidence
    }
}

impl Evidence {
    fn add(&mut self, spelling: &Spelling<'_>, max: f64) {
        let add = |marks: &mut Vec<char>, mark| {
            if !marks.contains(&mark) {
                marks.push(mark);
            }
        };
        let grouped = || spelling.value(None, 0).map_or(f64::INFINITY, Number::to_f64);
        match spelling.mark {
            Mark::Decimal(mark) => add(&mut self.decimal_marks, mark),
            Mark::Either(mark) if spelling.unit.is_none() && grouped() > max => {
                return add(&mut self.decimal_marks, mark);
            }
            Mark::Either(_) => {
                self.has_unlikely_groups |= grouped() > LIKELY_SHARE_MAX * max;
                return;
            }
            Mark::None => self.has_small_whole |= (1.0..1000.0).contains(&grouped()),
        }
        for mark in ['.', ','] {
            if spelling.mark != Mark::Decimal(mark) && spelling.mantissa.contains(mark) {
                add(&mut self.group_marks, mark);
            }
        }
    }
}

impl<'a> Spelling<'a> {
    fn of(cell: &'a str) -> Option<Self> {
        let cell = cell.strip_prefix('+').unwrap_or(cell);
        let is_part = |it: char| it.is_ascii_digit() || is_between_groups(it);
        let (mantissa, rest) = cell.split_at(cell.find(|it| !is_part(it)).unwrap_or(cell.len()));
        let (exponent, rest) = exponent(rest).map_or((None, rest), |(it, rest)| (Some(it), rest));
        let unit = match rest.trim_start() {
            "" => None,
            word => Some(Unit::named(word)?),
        };
        let mantissa = mantissa.trim_end();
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
        is_valid.then_some(Self { mantissa, exponent: exponent.unwrap_or(0), unit, mark })
    }

    /// The number with this decimal mark, times ten to the power of `shift`.
    fn value(&self, mark: Option<char>, shift: i32) -> Option<Number> {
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

    /// The error for a cell with two readings.
    fn both(&self, cell: &str, mark: char) -> String {
        let grouped = self.mantissa.replace(mark, "");
        let decimal = self.mantissa.replace(mark, ".");
        format!(
            "{} can be {grouped} or {}; write {grouped} or {decimal}0",
            shown(cell),
            without_trailing_zeros(&decimal)
        )
    }
}

/// The exponent at the beginning of a text, such as `e-05`, and the rest.
fn exponent(text: &str) -> Option<(i32, &str)> {
    let power = text.strip_prefix(['e', 'E'])?;
    let digits = power.strip_prefix(['-', '+']).unwrap_or(power);
    let rest = digits.trim_start_matches(|letter: char| letter.is_ascii_digit());
    Some((power[..power.len() - rest.len()].parse().ok()?, rest))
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
