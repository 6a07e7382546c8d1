//! Reads the tables that users bring: [`latencies`], [`edges`], [`stakes`], [`recipients`],
//! the times of [`arrivals`] and the calls of a [`history`].
//!
//! One reader settles separators, titles, headers, gaps and numbers for all of them. It goes
//! through a text row by row, and a kind of table keeps only what it needs. What can be read in two
//! ways is an error that says how to choose.
//! `docs/reference/tables.md` has the rules.
//!
//! The texts come from `synod_machine::text::decode`, which settles encodings.

pub mod arrivals;
mod choices;
mod columns;
pub mod edges;
pub mod former;
pub mod history;
pub mod latencies;
mod marks;
mod names;
mod number;
pub mod recipients;
mod rows;
pub mod stakes;
mod table;
#[cfg(test)]
mod tests;

pub use choices::Choices;

/// Why a text is not the table that was expected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct TableError {
    /// The line, counted from 1.
    pub line: u64,
    /// What is wrong, and what to do.
    pub reason: String,
}

impl TableError {
    fn new(line: u64, reason: impl Into<String>) -> Self {
        Self { line, reason: reason.into() }
    }
}

/// Whether this many more bytes can be allocated. A failed allocation would abort the program.
pub fn has_memory_for(bytes: usize) -> bool {
    let mut probe = Vec::<u8>::new();
    let has_memory = probe.try_reserve_exact(bytes).is_ok();
    // The compiler may remove an allocation that nobody uses.
    std::hint::black_box(&probe);
    has_memory
}

/// Keeps the item of a row, unless the memory is used up.
fn keep<T>(items: &mut Vec<T>, item: T) -> Result<(), String> {
    items.try_reserve(1).map_err(|_| "the rows up to here fill the memory; use a smaller file")?;
    items.push(item);
    Ok(())
}

/// The reason why a cell or a line is refused.
fn expected(what: &str, got: &str) -> String {
    format!("expected {what}, got {}", shown(got))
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
