//! [`Numbers`]: reads the numbers of a table, and settles what the mark in `1.290` or `1,290` is.
//!
//! The user's choice decides, or the table's other numbers, or that one reading is absurd.
//! Otherwise such a number is refused.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use synod_text::without_trailing_zeros;

use crate::choices::DECIMAL;
use crate::number::{DIGITS_MAX, Mark, Number, Spelling, Unit, is_number, scale, split_word};
use crate::rows::Separator;
use crate::shown;
use crate::table::Table;

/// A longer latency is absurd: `12,345` is 12.345 ms.
const PLAUSIBLE_MS_MAX: f64 = 10_000.0;

/// Reads the numbers in some columns of a table. Each method returns `None` for a cell that is no
/// number of at least 0, and an error for one with two readings.
pub(crate) struct Numbers<'a> {
    table: &'a Table<'a>,
    columns: Vec<usize>,
    /// The unit of the columns, if they have latencies.
    latency_unit: Option<Unit>,
    /// Found by a pass over the table, when the first number needs them.
    clues: OnceCell<BTreeSet<Clue>>,
}

/// What some number of a table shows about a point or a comma.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Clue {
    /// As in `12.345`, if 12345 is absurd.
    AbsurdInGroups(char),
    BetweenGroups(char),
    /// The last mark of a number.
    Last(Mark),
    /// A number from 1 to 999 has no mark, as it would beside grouped ones.
    SmallWhole,
}

impl<'a> Numbers<'a> {
    pub(crate) const fn new(table: &'a Table<'a>, columns: Vec<usize>) -> Self {
        Self { table, columns, latency_unit: None, clues: OnceCell::new() }
    }

    pub(crate) fn of_latencies(table: &'a Table<'a>, columns: Vec<usize>, unit: Unit) -> Self {
        Self { latency_unit: Some(unit), ..Self::new(table, columns) }
    }

    /// Reads a cell without a unit.
    pub(crate) fn read(&self, cell: &str) -> Result<Option<Number>, String> {
        if let Ok(whole) = cell.parse::<u64>() {
            return Ok(Some(Number { whole: whole.into(), fraction: 0 }));
        }
        self.value(cell, cell, 0)
    }

    /// Reads a cell that may be shortened, as `4.0M` is.
    pub(crate) fn read_scaled(&self, cell: &str) -> Result<Option<Number>, String> {
        let (digits, power) = split_word(cell, scale);
        self.value(cell, digits, power.unwrap_or(0))
    }

    /// Reads a cell in its own unit, or else in `from`, and converts it to the unit `to`.
    pub(crate) fn read_time(
        &self,
        cell: &str,
        from: Unit,
        to: Unit,
    ) -> Result<Option<Number>, String> {
        let (digits, unit) = split_word(cell, Unit::named);
        self.value(cell, digits, unit.unwrap_or(from).0 - to.0)
    }

    /// Whether some number in the columns gives this clue.
    pub(crate) fn has(&self, clue: Clue) -> bool {
        let all_clues = || {
            let mut clues = BTreeSet::new();
            for row in self.table.rows().flatten() {
                for column in &self.columns {
                    self.add_clues(row.cell(*column), &mut clues);
                }
            }
            clues
        };
        self.clues.get_or_init(all_clues).contains(&clue)
    }

    fn add_clues(&self, cell: &str, clues: &mut BTreeSet<Clue>) {
        // `4.5M` and `1,200,000 SUI` show their marks, too.
        let digits = cell.trim_end_matches(|it: char| it.is_alphabetic() || it == ' ');
        let Some(spelling) = Spelling::of(digits) else { return };
        clues.insert(Clue::Last(spelling.mark));
        for mark in ['.', ','].into_iter().filter(|mark| spelling.mantissa.contains(*mark)) {
            let is_either = spelling.mark == Mark::Either(mark);
            if is_either && self.is_absurd_in_groups(cell, &spelling) {
                clues.insert(Clue::AbsurdInGroups(mark));
            } else if !is_either && spelling.mark != Mark::Decimal(mark) {
                clues.insert(Clue::BetweenGroups(mark));
            }
        }
        let is_whole = spelling.mark == Mark::None && is_number(cell);
        if is_whole && (1.0..1000.0).contains(&in_groups(&spelling)) {
            clues.insert(Clue::SmallWhole);
        }
    }

    /// The number in the digits of a cell, times ten to the power of `shift`.
    fn value(&self, cell: &str, digits: &str, shift: i32) -> Result<Option<Number>, String> {
        let Some(spelling) = &Spelling::of(digits) else { return Ok(None) };
        let mark = match spelling.mark {
            Mark::Decimal(mark) => Some(mark),
            Mark::Either(mark) => match self.is_decimal(mark, cell, spelling) {
                Some(is_decimal) => is_decimal.then_some(mark),
                None => return Err(self.both_readings(cell, spelling, mark)),
            },
            Mark::None => None,
        };
        spelling.value(mark, shift).map(Some).ok_or_else(|| {
            format!("{} has more than {DIGITS_MAX} digits before or after the point", shown(cell))
        })
    }

    /// Whether a mark before three digits is a decimal mark, if that is certain.
    fn is_decimal(&self, mark: char, cell: &str, spelling: &Spelling<'_>) -> Option<bool> {
        if let Some(chosen) = self.table.choices.decimal_mark() {
            return Some(mark == chosen);
        }
        let is_decimal = self.has(Clue::Last(Mark::Decimal(mark)));
        if self.has(Clue::BetweenGroups(mark)) {
            return (!is_decimal).then_some(false);
        }
        if self.has(Clue::Last(Mark::Decimal(if mark == '.' { ',' } else { '.' }))) {
            return None;
        }
        // Spreadsheets that group with points separate with semicolons or tabs.
        let has_decimal_points = match self.table.separator {
            Separator::Blanks | Separator::Comma => true,
            Separator::Semicolon => false,
            Separator::Tab => !self.has(Clue::SmallWhole),
        };
        let is_absurd =
            self.is_absurd_in_groups(cell, spelling) || self.has(Clue::AbsurdInGroups(mark));
        (is_decimal || is_absurd || (mark == '.' && has_decimal_points)).then_some(true)
    }

    fn is_absurd_in_groups(&self, cell: &str, spelling: &Spelling<'_>) -> bool {
        let Some(unit) = self.latency_unit else { return false };
        let (_, own_unit) = split_word(cell, Unit::named);
        in_groups(spelling) > PLAUSIBLE_MS_MAX / own_unit.unwrap_or(unit).millis()
    }

    fn both_readings(&self, cell: &str, spelling: &Spelling<'_>, mark: char) -> String {
        let grouped = spelling.mantissa.replace(mark, "");
        let decimal = spelling.mantissa.replace(mark, ".");
        let decimal = without_trailing_zeros(&decimal);
        let [this, other] = if mark == '.' { ["point", "comma"] } else { ["comma", "point"] };
        format!(
            "{} can be {grouped} or {decimal}; write {} for {grouped}, or `{DECIMAL}={this}` for \
             {decimal}",
            shown(cell),
            self.table.choices.hint(DECIMAL, other)
        )
    }
}

/// The value of a number if all its marks stand between groups.
fn in_groups(spelling: &Spelling<'_>) -> f64 {
    spelling.value(None, 0).map_or(f64::INFINITY, Number::to_f64)
}
