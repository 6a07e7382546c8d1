//! Reads the tables that users bring: [`latencies`], [`edges`], [`stakes`], the times of
//! [`arrivals`] and the calls of a [`history`].
//!
//! One reader settles separators, titles, headers, gaps and numbers for all of them. It goes
//! through a text row by row, and a kind of table keeps only what it needs. What can be read in two
//! ways is an error, and what is left out is named in a warning.
//! `docs/how-to/bring-your-own-data.md` has the rules.
//!
//! The texts come from `synod_machine::text::decode`, which settles encodings. This crate is a part
//! of synod, and its names may change.

pub mod arrivals;
pub mod edges;
mod header;
pub mod history;
pub mod latencies;
mod number;
mod rows;
pub mod stakes;
mod table;
#[cfg(test)]
mod tests;
mod unused;

/// Why a text is not the table that was expected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct TableError {
    /// The line, counted from 1.
    pub line: u64,
    /// What is wrong, and what to do.
    pub reason: String,
}

/// The beginning of a user's text in backticks, as messages show it.
fn shown(text: &str) -> String {
    let mut shown = String::from("`");
    for letter in text.chars().take(SHOWN_MAX) {
        if letter.is_control() && letter != '\t' {
            shown.extend(letter.escape_default());
        } else {
            shown.push(letter);
        }
    }
    if text.chars().nth(SHOWN_MAX).is_some() {
        shown.push('…');
    }
    shown + "`"
}

/// The number of characters of a line or a cell that a message shows.
const SHOWN_MAX: usize = 80;
