//! [`Choices`]: what a user writes behind the path of a table, as in `ours.csv#latency=p90`.

use crate::{TableError, expected};

/// Pairs of a key and a value. Most keys are the roles of columns, such as `stake`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Choices<'a>(&'a str);

impl<'a> Choices<'a> {
    /// No choice.
    pub const NONE: Self = Self("");

    /// Splits the name of a table into the path of its file and the choices.
    pub fn split(name: &'a str) -> (&'a str, Self) {
        let is_key = |key: &str| !key.is_empty() && key.bytes().all(|it| it.is_ascii_lowercase());
        let begins_choices =
            |at: &usize| name[at + 1..].split_once('=').is_some_and(|(key, _)| is_key(key));
        // A `#` up to the last extension is a part of the path, as in `run#rate=5.csv`.
        let lower = name.to_ascii_lowercase() + "#";
        let ends = EXTENSIONS.iter().filter_map(|it| lower.rfind(&format!("{it}#")));
        let path_len = ends.max().unwrap_or_default();
        let hashes = name.match_indices('#').map(|(at, _)| at);
        match hashes.filter(|at| *at >= path_len).find(begins_choices) {
            Some(at) => (&name[..at], Self(&name[at + 1..])),
            None => (name, Self::NONE),
        }
    }

    /// The value of a key.
    pub fn get(self, key: &str) -> Option<&'a str> {
        self.pairs().find(|(other, _)| *other == key).map(|(_, value)| value)
    }

    /// Checks that each choice has a value and is made once. Its key is one of these, `decimal` or
    /// `total`.
    pub(crate) fn check(self, keys: &[&str]) -> Result<(), TableError> {
        let is_right = |(key, value): (&str, &str)| {
            let is_known = match key {
                DECIMAL => ["comma", "point"].contains(&value),
                HEADER => keys.contains(&key) && value == "yes",
                TOTAL => value == "keep",
                _ => keys.contains(&key) && !value.is_empty(),
            };
            is_known && self.get(key) == Some(value)
        };
        if self.pairs().all(is_right) {
            return Ok(());
        }
        let keys = format!("`{}=…`", keys.join("=…`, `")).replace("header=…", "header=yes");
        let what = format!(
            "at most one each of {keys} and `decimal=point` or `decimal=comma` behind the path"
        );
        Err(TableError::new(1, expected(&what, self.0)))
    }

    /// The decimal mark that the user has chosen.
    pub(crate) fn decimal_mark(self) -> Option<char> {
        self.get(DECIMAL).map(|word| if word == "comma" { ',' } else { '.' })
    }

    /// Whether a choice shows that the table has more than one column.
    pub(crate) fn has_second_column(self) -> bool {
        self.pairs().any(|(key, value)| key != "largest" && value == "2")
    }

    /// Shows these choices with one more, as the user would write them.
    pub(crate) fn hint(self, key: &str, value: &str) -> String {
        let others = self.pairs().filter(|(other, _)| *other != key);
        let others: Vec<String> = others.map(|(key, value)| format!("{key}={value},")).collect();
        format!("`#{}{key}={value}` behind the path", others.concat())
    }

    fn pairs(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let pairs = self.0.split_terminator(',').map(|it| it.split_once('=').unwrap_or((it, "")));
        pairs.map(|(key, value)| (key.trim(), value.trim()))
    }
}

/// The key of the decimal mark.
pub(crate) const DECIMAL: &str = "decimal";

/// The key that says that a first row of numbers names the places of latencies.
pub(crate) const HEADER: &str = "header";

/// The key that keeps a row whose label is `Total`.
pub(crate) const TOTAL: &str = "total";

/// The extensions with which a path ends.
const EXTENSIONS: [&str; 8] =
    [".csv", ".dat", ".edgelist", ".edges", ".json", ".toml", ".tsv", ".txt"];
