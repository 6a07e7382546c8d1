//! Ids that are abbreviated to their first digits.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, TxId};
use synod_machine::Bytes;
use utoipa::ToSchema;

/// The beginning of an id: 1 to 64 hexadecimal digits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdBeginning(String);

/// A text that is not the beginning of an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected an id, or its beginning: up to 64 hexadecimal digits")]
pub struct ParseIdBeginningError;

impl IdBeginning {
    /// The id, if this is a whole one.
    pub fn whole(&self) -> Option<Bytes<32>> {
        self.0.parse().ok()
    }

    /// Whether an id begins so.
    pub fn begins(&self, id: &Bytes<32>) -> bool {
        let (first, last) = self.range();
        (first..=last).contains(id)
    }

    /// The lowest and the highest id that begin so.
    pub fn range(&self) -> (Bytes<32>, Bytes<32>) {
        let padded = |digit: char| {
            let text: String =
                self.0.chars().chain(std::iter::repeat(digit)).take(DIGITS).collect();
            text.parse().expect("64 hexadecimal digits are an id")
        };
        (padded('0'), padded('f'))
    }
}

impl fmt::Display for IdBeginning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for IdBeginning {
    type Err = ParseIdBeginningError;

    fn from_str(text: &str) -> Result<Self, ParseIdBeginningError> {
        // Texts show that digits are missing.
        let text = text.trim_end_matches(['.', '…']);
        let is_valid =
            (1..=DIGITS).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_valid.then(|| Self(text.to_ascii_lowercase())).ok_or(ParseIdBeginningError)
    }
}

/// The answer of `GET /v1/ids/{beginning}`: the ids that this node knows and that begin so. Each
/// list has the lowest ten.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MatchingIds {
    /// Blocks of any branch.
    #[schema(value_type = Vec<String>)]
    pub blocks: Vec<BlockId>,
    /// The hashes of items that this node shares.
    #[schema(value_type = Vec<String>)]
    pub items: Vec<Bytes<32>>,
    /// Transactions, including coinbases.
    #[schema(value_type = Vec<String>)]
    pub transactions: Vec<TxId>,
}

/// The number of digits of an id.
const DIGITS: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_beginning_has_up_to_64_hexadecimal_digits() {
        let parse = |text: &str| text.parse::<IdBeginning>();
        let (first, last) = parse("0A1").expect("three digits").range();
        assert_eq!(first.to_string(), format!("0a1{}", "0".repeat(61)));
        assert_eq!(last.to_string(), format!("0a1{}", "f".repeat(61)));
        assert_eq!(parse("0a1..."), parse("0a1"));
        assert_eq!(parse("0a1").expect("three digits").whole(), None);
        assert_eq!(parse(&first.to_string()).expect("64 digits").whole(), Some(first));
        for text in ["", "g", "0x1", "é", &"0".repeat(65)] {
            assert_eq!(parse(text), Err(ParseIdBeginningError), "{text:?}");
        }
    }
}
