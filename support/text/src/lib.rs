//! Writes text for people: numbers, durations, lists and wrapped paragraphs. [`escape`] makes the
//! text of a user or a peer safe for each output format.

pub mod duration;
pub mod escape;
mod numbers;
mod phrases;
mod spreadsheet;
mod wrapping;

pub use numbers::{
    WITHOUT_EXPONENT, decimals_for_three_digits, grouped, number, percent, without_trailing_zeros,
};
pub use phrases::{capitalised, counted, list};
pub use spreadsheet::csv;
pub use wrapping::{wrap, wrap_words};
