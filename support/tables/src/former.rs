//! How releases up to 0.1.6 read the tables that networks and experiments have stored.
//!
//! They took the column whose name fitted best, and a mark before three digits for a decimal mark.
//! [`choices`] returns the choices that give today's reader the same reading. A stored table was
//! accepted once, so nothing is checked here. Only migrations call this module.

mod fit;

use std::collections::BTreeSet;

use self::fit::Fit;
use crate::choices::{DECIMAL, HEADER, TOTAL};
use crate::latencies::layout::Layout;
use crate::marks::{Clue, Numbers};
use crate::names::{Role, SOURCE, TARGET, folded, has_word, words};
use crate::number::{Mark, begins_like_value, is_gap, is_number};
use crate::table::{Format, Table};
use crate::{Choices, arrivals, edges, latencies, stakes};

/// A kind of table that is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Times of arrivals, or rates.
    Arrivals,
    /// An edge list.
    Edges,
    /// Latencies.
    Latencies,
    /// Stakes.
    Stakes,
}

/// The choices to add to those of the user, such as `latency=3` and `decimal=point`.
pub fn choices(kind: Kind, text: &str, choices: Choices<'_>) -> Vec<String> {
    if kind == Kind::Latencies && latencies::is_json(text) {
        // Numbers in strings had either mark.
        let has_decimal_comma = |part: &str| part.contains(',') && is_number(part.trim());
        let has_commas = text.split('"').skip(1).step_by(2).any(has_decimal_comma);
        return Vec::from_iter(has_commas.then(|| format!("{DECIMAL}=comma")));
    }
    let format = match kind {
        Kind::Arrivals => &ARRIVALS,
        Kind::Edges => &EDGES,
        Kind::Latencies => &LATENCIES,
        Kind::Stakes => &STAKES,
    };
    let Ok(mut table) = Table::open(text, format, choices) else {
        // A header of two words, above rows such as `1 500`, was one column.
        return vec![format!("{}=1", format.roles[0].name)];
    };
    let layout = (kind == Kind::Latencies).then(|| Layout::settle(&mut table));
    if table.take_chosen(&["rate", "region"]).is_err() {
        return Vec::new();
    }
    let mut reading = Reading { table: &table, taken: Vec::new(), added: Vec::new() };
    let numbers = match (kind, &layout) {
        (Kind::Arrivals, _) => reading.arrivals(),
        (Kind::Edges, _) => reading.edges(),
        (Kind::Latencies, Some(Ok(Layout::Pairs))) => reading.pairs(),
        (Kind::Latencies, layout) => {
            if matches!(layout, Some(Err(_))) {
                reading.added.push(format!("{HEADER}=yes"));
            }
            (0..=reading.width()).collect()
        }
        (Kind::Stakes, _) => Vec::from_iter(reading.take_best("stake", fit::stake)),
    };
    let is_square = matches!(layout, Some(Ok(Layout::Square { .. }) | Err(_)));
    if (kind == Kind::Stakes || is_square) && table.rows().flatten().any(|row| table.is_total(&row))
    {
        reading.added.push(format!("{TOTAL}=keep"));
    }
    let numbers = Numbers::new(&table, numbers);
    let decimal = [("point", '.'), ("comma", ',')].into_iter().filter(|&(_, mark)| {
        numbers.has(Clue::Last(Mark::Either(mark))) && !numbers.has(Clue::BetweenGroups(mark))
    });
    // With both marks, either choice would change some numbers by a factor of 1,000.
    if let [(mark, _)] = decimal.collect::<Vec<_>>()[..] {
        reading.added.push(format!("{DECIMAL}={mark}"));
    }
    reading.added
}

const ENDS: [Role; 3] = [
    Role { is_name: |name| fit::end(name, 0) > Fit::Unknown, ..SOURCE },
    Role { is_name: |name| fit::end(name, 1) > Fit::Unknown, ..TARGET },
    Role { name: "latency", is_name: |name| fit::latency(name) > Fit::Unknown },
];
const TIME: Role = Role { name: "time", is_name: |name| fit::time(name) >= Fit::Known };
const STAKE: Role = Role { name: "stake", is_name: fit::names_stakes };

const ARRIVALS: Format = Format { roles: &[TIME], ..arrivals::FORMAT };
const EDGES: Format = Format { roles: ENDS.split_at(2).0, ..edges::FORMAT };
const LATENCIES: Format = Format { roles: &ENDS, ..latencies::FORMAT };
const STAKES: Format = Format { roles: &[STAKE], ..stakes::FORMAT };

/// The columns that were taken. The method for each kind returns those that have numbers.
struct Reading<'a> {
    table: &'a Table<'a>,
    taken: Vec<usize>,
    added: Vec<String>,
}

impl Reading<'_> {
    fn arrivals(&mut self) -> Vec<usize> {
        let table = self.table;
        let is_bare = |column: usize| words(table.name(column)) == ["rate"];
        let is_wide = table.header.iter().flat_map(|header| header.contents()).count() > 2;
        let has_equal_times = |rate: usize| {
            let mut times = BTreeSet::new();
            let mut rows = table.rows().flatten();
            rows.any(|mut row| {
                row.cells.truncate(if rate == 0 { 2 } else { rate });
                !times.insert(row.cells.pop())
            })
        };
        let is_rate = |column: &usize| {
            fit::names_rates(table.name(*column))
                && !(is_bare(*column) && (is_wide || has_equal_times(*column)))
        };
        let mut rate = self.table.column("rate");
        if table.choices.get("rate").is_none() {
            let named = self.table.free().find(is_rate);
            match named {
                Some(column) => rate = Some(self.take("rate", column)),
                None => self.added.push("rate=none".to_owned()),
            }
        }
        self.take_best("time", fit::time).into_iter().chain(rate).collect()
    }

    fn edges(&mut self) -> Vec<usize> {
        if self.table.header.is_none() {
            return vec![0, 1];
        }
        let named: Vec<usize> =
            (0..self.width()).filter(|it| !self.table.name(*it).is_empty()).collect();
        let [source, target] = self.named_ends().or(named.try_into().ok()).unwrap_or([0, 1]);
        vec![self.take("source", source), self.take("target", target)]
    }

    fn pairs(&mut self) -> Vec<usize> {
        let table = self.table;
        let (Some(header), Some(first)) = (&table.header, table.sample().first()) else {
            return vec![self.take("latency", 2)];
        };
        // A first column may number, date or group the rows.
        let has_third_name = latencies::is_name(first.cell(2));
        let is_numbered = is_number(first.cell(0))
            && (has_third_name || (header.cell(0).is_empty() && header.filled().len() > 3));
        let is_dated = has_word(header.cell(0), "date|datetime|day|time|timestamp|ts");
        let [one, other] = [1, 2].map(|column| header.cell(column).to_lowercase());
        let has_twins = [('1', '2'), ('a', 'b')].into_iter().any(|(first, second)| {
            one.strip_suffix(first).is_some_and(|stem| other.strip_suffix(second) == Some(stem))
        });
        let from = usize::from(is_numbered || (is_dated && has_third_name) || has_twins);
        let [source, target] = self.named_ends().unwrap_or([from, from + 1]);
        self.take("source", source);
        self.take("target", target);
        Vec::from_iter(self.take_best("latency", fit::latency))
    }

    fn named_ends(&self) -> Option<[usize; 2]> {
        let best = |end: usize| {
            let fit = |column: &usize| fit::end(self.table.name(*column), end);
            (0..self.width()).rev().max_by_key(fit).filter(|column| fit(column) > Fit::Unknown)
        };
        Some([best(0)?, best(1)?])
    }

    /// Takes the first of the columns that fit a role best.
    fn take_best(&mut self, role: &str, fit: fn(&str) -> Fit) -> Option<usize> {
        let table = self.table;
        let rank = |column: &usize| {
            let cells = || table.sample().iter().map(|row| row.cell(*column));
            let values = cells().filter(|cell| begins_like_value(cell)).count();
            let filled = cells().filter(|cell| !is_gap(cell)).count();
            // Beside `1A`, `1B` is no billion.
            let has_labels = cells().any(|cell| cell.len() == 2 && cell.ends_with('A'));
            let has_values = values > 0 && 2 * values >= filled && !has_labels;
            let unit = if table.unit_below(*column).is_some() { " ms" } else { "" };
            let fit = fit(&format!("{}{unit}", table.name(*column)));
            let is_named = fit > Fit::Doubtful && role != "latency";
            let is_timestamp = cells().all(|cell| cell.len() > 8);
            let breaks_tie = fit == Fit::Doubtful && is_timestamp;
            (fit != Fit::Other, fit >= Fit::Known, is_named, has_values, fit, breaks_tie)
        };
        let free: Vec<usize> = self.table.free().filter(|it| !self.taken.contains(it)).collect();
        let best = self.table.column(role).or(free.into_iter().rev().max_by_key(rank))?;
        Some(self.take(role, best))
    }

    /// Records the column of a role, unless the user has chosen one. Returns the role's column.
    fn take(&mut self, role: &str, column: usize) -> usize {
        if let Some(chosen) = self.table.column(role) {
            return chosen;
        }
        // A name also shows which row is the header, but not every name can be a choice.
        let name = self.table.name(column);
        let is_same = |other: &usize| folded(self.table.name(*other)) == folded(name);
        let is_usable = name.contains(char::is_alphabetic)
            && !name.contains([',', '.', '/', '#'])
            && name != "none"
            && (0..self.width()).filter(is_same).count() == 1;
        // In the text, the hidden columns count too.
        let hidden = if self.table.header.is_some() { &self.table.hidden[..] } else { &[] };
        let place = hidden.iter().fold(column, |place, it| place + usize::from(*it <= place));
        let choice = if is_usable { name.to_owned() } else { (place + 1).to_string() };
        self.added.push(format!("{role}={choice}"));
        self.taken.push(column);
        column
    }

    fn width(&self) -> usize {
        let rows = self.table.header.iter().chain(self.table.sample());
        rows.map(|row| row.cells.len()).max().unwrap_or_default()
    }
}
