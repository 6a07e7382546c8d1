//! Parameters whose value is a list. With these, users enter the example from their own slides.

use super::Setup;
use super::parse::ValueError;
use crate::classic::Param;
use crate::process::Id;

/// The maximum number of items in a list.
const ITEMS_MAX: usize = 256;
/// The maximum number of characters in an item.
const LETTERS_MAX: usize = 48;

/// The values of a parameter that is a list.
#[derive(Debug)]
pub(crate) struct List {
    /// What the parameter can be instead of a list. The first is the default.
    pub(crate) words: &'static [&'static str],
    /// The number of nodes, if these items determine it.
    pub(crate) size: fn(&[&str]) -> Option<usize>,
    /// Whether the list describes faults, which take the place of all that are not the user's.
    pub(crate) is_fault: bool,
    /// Checks the items once all options are set, and adds what follows from them.
    pub(crate) read: fn(&mut Setup) -> Result<(), Mistake>,
}

impl List {
    pub(crate) const USUAL: Self =
        Self { words: &[], size: |_| None, is_fault: false, read: |_| Ok(()) };
    /// A list with one item for each node.
    pub(crate) const OF_NODES: Self = Self { size: |items| Some(items.len()), ..Self::USUAL };
}

/// What is wrong with a parameter.
#[derive(Debug)]
pub(crate) struct Mistake {
    pub(super) param: &'static str,
    /// The item of a list that is wrong.
    pub(super) item: Option<String>,
    pub(super) expected: String,
}

impl Setup {
    /// Refuses the value of a parameter, unless the condition holds.
    pub(crate) fn require(
        &self,
        param: &'static str,
        holds: bool,
        expected: impl FnOnce() -> String,
    ) -> Result<(), Mistake> {
        if holds { Ok(()) } else { Err(Mistake { param, item: None, expected: expected() }) }
    }

    /// Reads each item of a list. There are none if the parameter is not set, or is one of its
    /// words. The error of `read` says what was expected.
    pub(crate) fn items<'a, T>(
        &'a self,
        param: &'static str,
        mut read: impl FnMut(&'a str) -> Result<T, String>,
    ) -> Result<Vec<T>, Mistake> {
        let Some(value) = self.params.get(param) else { return Ok(Vec::new()) };
        let list = self.classic.param(param).and_then(Param::list);
        if list.is_some_and(|list| list.words.contains(&value.as_str())) {
            return Ok(Vec::new());
        }
        let read = |item: &'a str| {
            read(item).map_err(|expected| Mistake { param, item: Some(item.to_owned()), expected })
        };
        value.split(',').map(read).collect()
    }

    /// The node with this name, or `last`. The error says what was expected.
    pub(crate) fn node(&self, name: &str) -> Result<Id, String> {
        let last = self.nodes - 1;
        if let Some(node) = (0..=last).find(|&node| self.name(node) == name) {
            return Ok(node);
        }
        if name == "last" {
            return Ok(last);
        }
        // All roles, and the first node without one.
        let examples = self.names(0..last.min(self.classic.roles.len() + 1), ", ");
        Err(format!("nodes among {examples} … {}", self.name(last)))
    }

    /// The lists among the parameters that are set.
    pub(super) fn lists(&self) -> impl Iterator<Item = (&'static str, &'static List)> {
        let set = self.classic.params.iter().filter(|param| self.params.contains_key(param.name));
        set.filter_map(|param| Some((param.name, param.list()?)))
    }
}

/// Reads a whole number up to `max`. The error says what was expected.
pub(crate) fn number(text: &str, max: usize) -> Result<usize, String> {
    let number = text.parse().ok().filter(|number| *number <= max);
    number.ok_or_else(|| format!("a whole number from 0 to {max}"))
}

/// The items of a list as people write it: separated by commas, semicolons or blanks, and with
/// colons or arrows between the parts of an item. They come back with colons, so that a shell needs
/// no quotes around them.
pub(crate) fn split_items(text: &str) -> Vec<String> {
    let text = text.to_lowercase().replace("->", ":").replace(['→', '>'], ":");
    let text = text.split(':').map(str::trim).collect::<Vec<_>>().join(":");
    let is_separator = |letter: char| letter.is_whitespace() || ",;[]".contains(letter);
    text.split(is_separator).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

/// The list in the form in which it is kept and printed.
pub(super) fn normalised(text: &str) -> Result<String, ValueError> {
    let items = split_items(text);
    let is_plain = |item: &&String| {
        item.chars().count() <= LETTERS_MAX
            && !item.contains("--")
            && item.chars().all(|letter| letter.is_alphanumeric() || ":-_.".contains(letter))
    };
    if let Some(wrong) = items.iter().find(|item| !is_plain(item)) {
        let expected = format!("items of up to {LETTERS_MAX} letters, digits and : - _ .");
        return Err(ValueError { item: Some(wrong.clone()), expected });
    }
    if !(1..=ITEMS_MAX).contains(&items.len()) {
        return Err(format!("a list of 1 to {ITEMS_MAX} items").into());
    }
    Ok(items.join(","))
}
