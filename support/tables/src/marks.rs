//! [`Numbers`]: reads the numbers of a table, and settles what the mark in `1.290` or `1,290` is.
//!
//! The user's choice decides, or the table's other numbers, or that one reading is absurd.
//! Otherwise such a number is refused.

use std::cell::OnceCell;

use synod_text::without_trailing_zeros;

use crate::choices::DECIMAL;
use crate::number::{DIGITS_MAX, Mark, Number, Spelling, Unit, split_scale};
use crate::rows::Separator;
use crate::table::Table;
use crate::{Choices, shown};

/// A longer latency is absurd: `12,345` is 12.345 ms.
pub(crate) const PLAUSIBLE_MS_MAX: f64 = 10_000.0;

/// Reads the numbers in some columns of a table. Each method returns `None` for a cell that is no
/// number of at least 0, and an error for one with two readings.
pub(crate) struct Numbers<'a> {
    table: Option<&'a Table<'a>>,
    columns: Vec<usize>,
    chosen_mark: Option<char>,
    /// A larger number would be absurd in these columns.
    plausible_max: f64,
    /// Found by a pass over the table, when the first number needs it.
    evidence: OnceCell<Evidence>,
}

/// What the numbers of a table show about points and about commas.
#[derive(Default)]
pub(crate) struct Evidence {
    pub(crate) point: Uses,
    pub(crate) comma: Uses,
    /// Whether some number from 1 to 999 has no mark, as it would beside grouped ones.
    has_small_whole: bool,
}

/// How some number of a table uses a mark.
#[derive(Clone, Copy, Default)]
pub(crate) struct Uses {
    as_decimal: bool,
    pub(crate) between_groups: bool,
    /// As in `1.290`.
    pub(crate) as_either: bool,
    /// As in `12.345`, if 12345 is absurd.
    as_either_but_absurd: bool,
}

impl<'a> Numbers<'a> {
    pub(crate) fn new(table: &'a Table<'a>, columns: Vec<usize>, plausible_max: f64) -> Self {
        let numbers = Self::without_table(table.choices.decimal_mark(), plausible_max);
        Self { table: Some(table), columns, ..numbers }
    }

    /// For numbers that stand alone, such as those in JSON.
    pub(crate) const fn without_table(chosen_mark: Option<char>, plausible_max: f64) -> Self {
        Self {
            table: None,
            columns: Vec::new(),
            chosen_mark,
            plausible_max,
            evidence: OnceCell::new(),
        }
    }

    /// Reads a cell without a unit.
    pub(crate) fn read(&self, cell: &str) -> Result<Option<Number>, String> {
        if let Ok(whole) = cell.parse::<u64>() {
            return Ok(Some(Number { whole: whole.into(), fraction: 0 }));
        }
        let spelling = Spelling::of(cell).filter(|it| it.unit.is_none());
        spelling.map(|spelling| self.value(cell, &spelling, 0)).transpose()
    }

    /// Reads a cell that may be shortened, as `4.0M` is.
    pub(crate) fn read_scaled(&self, cell: &str) -> Result<Option<Number>, String> {
        let (digits, power) = split_scale(cell);
        let spelling = Spelling::of(digits).filter(|it| it.unit.is_none());
        spelling.map(|spelling| self.value(cell, &spelling, power)).transpose()
    }

    /// Reads a cell in its own unit, or else in `from`, and converts it to the unit `to`.
    pub(crate) fn read_time(
        &self,
        cell: &str,
        from: Unit,
        to: Unit,
    ) -> Result<Option<Number>, String> {
        let Some(spelling) = Spelling::of(cell) else { return Ok(None) };
        self.value(cell, &spelling, spelling.unit.unwrap_or(from).0 - to.0).map(Some)
    }

    pub(crate) fn evidence(&self) -> &Evidence {
        self.evidence.get_or_init(|| {
            let mut evidence = Evidence::default();
            for row in self.table.iter().flat_map(|table| table.rows()).flatten() {
                for cell in self.columns.iter().map(|column| row.cell(*column)) {
                    // `4.5M` and `1,200,000 SUI` show their marks, too.
                    let digits = cell.trim_end_matches(|it: char| it.is_alphabetic() || it == ' ');
                    let marked = || Spelling::of(digits).filter(|_| digits.contains(['.', ',']));
                    if let Some(spelling) = Spelling::of(cell).or_else(marked) {
                        evidence.add(&spelling, self.is_absurd_in_groups(&spelling));
                    }
                }
            }
            evidence
        })
    }

    /// The number in a cell, times ten to the power of `shift`.
    fn value(&self, cell: &str, spelling: &Spelling<'_>, shift: i32) -> Result<Number, String> {
        let mark = match spelling.mark {
            Mark::Decimal(mark) => Some(mark),
            Mark::Either(mark) => match self.is_decimal(mark, spelling) {
                Some(is_decimal) => is_decimal.then_some(mark),
                None => return Err(self.both_readings(cell, spelling, mark)),
            },
            Mark::None => None,
        };
        spelling.value(mark, shift).ok_or_else(|| {
            format!("{} has more than {DIGITS_MAX} digits before or after the point", shown(cell))
        })
    }

    /// Whether a mark before three digits is a decimal mark, if that is certain.
    fn is_decimal(&self, mark: char, spelling: &Spelling<'_>) -> Option<bool> {
        if let Some(chosen) = self.chosen_mark {
            return Some(mark == chosen);
        }
        let Evidence { point, comma, has_small_whole } = self.evidence();
        let (this, other) = if mark == '.' { (point, comma) } else { (comma, point) };
        if this.between_groups {
            return (!this.as_decimal).then_some(false);
        }
        if this.as_decimal || other.as_decimal {
            return (!other.as_decimal).then_some(true);
        }
        // Spreadsheets that group with points separate with semicolons or tabs.
        let has_decimal_points = match self.table.map(|table| table.separator) {
            None | Some(Separator::Blanks | Separator::Comma) => true,
            Some(Separator::Semicolon) => false,
            Some(Separator::Tab) => !has_small_whole,
        };
        let is_absurd = this.as_either_but_absurd || self.is_absurd_in_groups(spelling);
        (is_absurd || (mark == '.' && has_decimal_points)).then_some(true)
    }

    fn is_absurd_in_groups(&self, spelling: &Spelling<'_>) -> bool {
        let max = match spelling.unit {
            // Of the tables with a bound, only those of latencies have units in their cells.
            Some(unit) if self.plausible_max.is_finite() => PLAUSIBLE_MS_MAX / unit.millis(),
            Some(_) | None => self.plausible_max,
        };
        in_groups(spelling) > max
    }

    fn both_readings(&self, cell: &str, spelling: &Spelling<'_>, mark: char) -> String {
        let grouped = spelling.mantissa.replace(mark, "");
        let decimal = spelling.mantissa.replace(mark, ".");
        let decimal = without_trailing_zeros(&decimal);
        let [this, other] = if mark == '.' { ["point", "comma"] } else { ["comma", "point"] };
        let choices = self.table.map_or(Choices::NONE, |table| table.choices);
        format!(
            "{} can be {grouped} or {decimal}; write {} for {grouped}, or `{DECIMAL}={this}` for \
             {decimal}",
            shown(cell),
            choices.hint(DECIMAL, other)
        )
    }
}

impl Evidence {
    fn add(&mut self, spelling: &Spelling<'_>, is_absurd_in_groups: bool) {
        for (mark, uses) in [('.', &mut self.point), (',', &mut self.comma)] {
            if spelling.mark == Mark::Decimal(mark) {
                uses.as_decimal = true;
            } else if spelling.mark == Mark::Either(mark) {
                uses.as_either = true;
                uses.as_either_but_absurd |= is_absurd_in_groups;
            } else if spelling.mantissa.contains(mark) {
                uses.between_groups = true;
            }
        }
        self.has_small_whole |=
            spelling.mark == Mark::None && (1.0..1000.0).contains(&in_groups(spelling));
    }
}

/// The value of a number if all its marks stand between groups.
fn in_groups(spelling: &Spelling<'_>) -> f64 {
    spelling.value(None, 0).map_or(f64::INFINITY, Number::to_f64)
}
