//! [`Header`]: the names and units of columns.

use std::borrow::Cow;

use unicode_normalization::UnicodeNormalization as _;

use crate::number::{Unit, is_gap};
use crate::rows::Row;
use crate::shown;

/// The names of the two ends of a link.
pub(crate) const SOURCES: [&str; 6] = ["from", "origin", "sender", "source", "src", "u"];
const TARGETS: [&str; 7] = ["dest", "destination", "dst", "receiver", "target", "to", "v"];

/// The row with the names of the columns.
#[derive(Clone, Debug)]
pub(crate) struct Header<'a> {
    pub(crate) row: Row<'a>,
    /// The units in the row below, if that has nothing else.
    units: Vec<Option<Unit>>,
}

impl<'a> Header<'a> {
    pub(crate) const fn new(row: Row<'a>) -> Self {
        Self { row, units: Vec::new() }
    }

    /// Takes the units from the row below the header, if it has units and nothing else.
    pub(crate) fn take_units(&mut self, row: &Row<'_>) -> bool {
        let unit =
            |cell: &str| Unit::named(&cell.trim_matches(['(', ')', '[', ']']).to_lowercase());
        // In a square table, a place may be called `s`.
        let is_place = !row.cell(0).is_empty() && self.row.cells[1..].contains(&row.cells[0]);
        let is_units = !is_place
            && row.cells.iter().all(|cell| is_gap(cell) || unit(cell).is_some())
            && !row.cells.iter().all(|cell| is_gap(cell));
        if is_units {
            self.units = row.cells.iter().map(|cell| unit(cell)).collect();
        }
        is_units
    }

    /// The unit in the row below a column's name.
    pub(crate) fn unit_below(&self, column: usize) -> Option<Unit> {
        self.units.get(column).copied().flatten()
    }

    /// The unit of a column: below its name, or in it, as in `rtt_s` and `Delay (µs)`.
    pub(crate) fn unit(&self, column: usize) -> Option<Unit> {
        let in_name = || words(self.row.cell(column)).iter().rev().find_map(|it| Unit::named(it));
        self.unit_below(column).or_else(in_name)
    }
}

/// A column as messages name it: by its name, or else by its number.
pub(crate) fn column_name(header: Option<&Header<'_>>, column: usize) -> String {
    let name = header.map(|header| header.row.cell(column)).filter(|name| !name.is_empty());
    name.map_or_else(|| (column + 1).to_string(), shown)
}

/// The words of a name in lower case: `FromNodeId` and `from_node_id` have the same three.
pub(crate) fn words(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut is_after_lower = false;
    for letter in name.chars().take(LETTERS_MAX).nfkc() {
        let is_part = letter.is_alphanumeric() || letter == '\'';
        if !is_part || (is_after_lower && letter.is_uppercase()) {
            words.push(String::new());
        }
        if is_part && let Some(word) = words.last_mut() {
            word.extend(letter.to_lowercase());
        }
        is_after_lower = letter.is_lowercase();
    }
    words.retain(|word| !word.is_empty());
    words
}

/// The number of letters of a name or a title that count.
const LETTERS_MAX: usize = 200;

/// Whether one of the words is in the list.
pub(crate) fn has_word(words: &[String], list: &[&str]) -> bool {
    words.iter().any(|word| list.contains(&word.as_str()))
}

/// Whether one of the words is in a list that spaces separate.
pub(crate) fn has_word_of(words: &[String], list: &str) -> bool {
    list.split(' ').any(|word| has_word(words, &[word]))
}

/// Whether all words are in a list that spaces separate.
pub(crate) fn has_only_words_of(words: &[String], list: &str) -> bool {
    words.iter().all(|word| list.split(' ').any(|listed| listed == word))
}

/// The columns with the two ends of a link, if the names tell. A whole name, such as `source`,
/// counts before a beginning, as in `source_id`.
pub(crate) fn ends(names: &[Cow<'_, str>]) -> Option<[usize; 2]> {
    let find = |whole: &[&str], beginnings: &[&str]| {
        let is_whole = |name: &Cow<'_, str>| whole.iter().any(|it| it.eq_ignore_ascii_case(name));
        let begins_so = |name: &Cow<'_, str>| {
            words(name).first().is_some_and(|word| {
                (word.len() > 1 && whole.contains(&word.as_str()))
                    || beginnings.iter().any(|beginning| word.starts_with(beginning))
            })
        };
        names.iter().position(is_whole).or_else(|| names.iter().position(begins_so))
    };
    let source = find(&SOURCES, &["source", "src", "fromnode"])?;
    let target = find(&TARGETS, &["target", "dst", "tonode"])?;
    Some([source, target])
}

/// A text with one spelling for what looks alike: accents are composed, and all blanks and control
/// characters are spaces.
pub(crate) fn normalised(text: &str) -> String {
    let is_blank = |letter: char| letter.is_whitespace() || letter.is_control();
    let plain = |letter: char| if is_blank(letter) { ' ' } else { letter };
    text.trim_matches(is_blank).nfc().map(plain).collect()
}
