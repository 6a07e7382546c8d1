//! [`Choices`]: what a user writes behind the path of a table, as in `ours.csv#latency=p90`.

use crate::{TableError, shown};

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
        let is_path = EXTENSIONS.iter().any(|it| name.to_lowercase().ends_with(it));
        match name.match_indices('#').map(|(at, _)| at).find(begins_choices) {
            Some(at) if !is_path => (&name[..at], Self(&name[at + 1..])),
            Some(_) | None => (name, Self::NONE),
        }
    }

    /// The value of a key.
    pub fn get(self, key: &str) -> Option<&'a str> {
        self.pairs().find(|(other, _)| *other == key).map(|(_, value)| value)
    }

    /// Checks that each choice has one of these keys and a value, and is made once.
    pub(crate) fn check(self, keys: &[&str]) -> Result<(), TableError> {
        let is_right = |(key, value): (&str, &str)| {
            keys.contains(&key) && !value.is_empty() && self.get(key) == Some(value)
        };
        if self.pairs().all(is_right) {
            return Ok(());
        }
        let reason = format!(
            "expected at most one each of `{}=…` behind the path, got {}",
            keys.join("=…`, `"),
            shown(self.0)
        );
        Err(TableError { line: 1, reason })
    }

    fn pairs(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let pairs = self.0.split_terminator(',').map(|it| it.split_once('=').unwrap_or((it, "")));
        pairs.map(|(key, value)| (key.trim(), value.trim()))
    }
}

/// A name that ends so is a path as a whole, as `run#rate=5.csv` is.
const EXTENSIONS: [&str; 8] =
    [".csv", ".dat", ".edgelist", ".edges", ".json", ".toml", ".tsv", ".txt"];
