//! The names of columns, and how they are compared.

use unicode_normalization::UnicodeNormalization as _;

use crate::number::Unit;

/// What a reader looks for in a column.
pub(crate) struct Role {
    /// Its name in choices and messages.
    pub(crate) name: &'static str,
    /// Whether a name in a header is one for this role.
    pub(crate) is_name: fn(&str) -> bool,
}

/// The first node of a link.
pub(crate) const SOURCE: Role = Role {
    name: "source",
    is_name: |name| is_among(&words(name), &[&[SOURCES, OF_NODE, OF_ID], &[NODES, "1|a"], &["u"]]),
};

/// The second node of a link.
pub(crate) const TARGET: Role = Role {
    name: "target",
    is_name: |name| is_among(&words(name), &[&[TARGETS, OF_NODE, OF_ID], &[NODES, "2|b"], &["v"]]),
};

const SOURCES: &str = "from|origin|sender|source|src";
const TARGETS: &str = "dest|destination|dst|receiver|target|to";
const NODES: &str = "city|host|id|location|node|peer|place|region|site|v|vertex";
const OF_NODE: &str = "|city|dc|host|location|node|peer|place|region|server|site|zone";
const OF_ID: &str = "|id|index|ip|name";

/// Whether some words are, as a whole, one of the names. A name is a list of parts, and a part has
/// alternatives, of which one may be empty: `["from|src", "|id"]` has `src` and `from_id`.
pub(crate) fn is_among(words: &[String], names: &[&[&str]]) -> bool {
    fn consists_of(text: &str, parts: &[&str]) -> bool {
        let Some((first, others)) = parts.split_first() else { return text.is_empty() };
        let mut rests = first.split('|').filter_map(|part| text.strip_prefix(part));
        rests.any(|rest| consists_of(rest, others))
    }
    let text = words.concat();
    names.iter().any(|parts| consists_of(&text, parts))
}

/// The words of a name in lower case: `FromNodeId` and `from_node_id` have the same three.
pub(crate) fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut is_after_lower = false;
    for letter in name.chars().take(LETTERS_MAX).nfkc() {
        if is_after_lower && letter.is_uppercase() {
            spaced.push(' ');
        }
        spaced.push(letter);
        is_after_lower = letter.is_lowercase();
    }
    let words = spaced.split(|letter: char| !letter.is_alphanumeric() && letter != '\'');
    words.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

/// The number of letters of a name or a title that count.
const LETTERS_MAX: usize = 200;

/// The words of a name without the unit at its end, as in `rtt_s` or `Time in ms`.
pub(crate) fn without_unit(name: &str, is_unit: impl Fn(&str) -> bool) -> Vec<String> {
    let mut words = words(name);
    if words.pop_if(|word| is_unit(word)).is_some() {
        words.pop_if(|word| word == "in");
    }
    words
}

/// The unit of time in a name, as in `rtt_s` and `Delay (µs)`.
pub(crate) fn unit_in(name: &str) -> Option<Unit> {
    words(name).iter().rev().find_map(|word| Unit::named(word))
}

/// Whether a word is in a list such as `from|src`.
pub(crate) fn is_in(word: &str, list: &str) -> bool {
    list.split('|').any(|listed| listed.eq_ignore_ascii_case(word))
}

/// Whether a word of a name is in such a list.
pub(crate) fn has_word(name: &str, list: &str) -> bool {
    words(name).iter().any(|word| is_in(word, list))
}

/// A text with one spelling for what looks alike: accents are composed, and all blanks and control
/// characters are spaces.
pub(crate) fn normalised(text: &str) -> String {
    let is_blank = |letter: char| letter.is_whitespace() || letter.is_control();
    let plain = |letter: char| if is_blank(letter) { ' ' } else { letter };
    text.trim_matches(is_blank).nfc().map(plain).collect()
}

/// Like [`normalised`], in lower case.
pub(crate) fn folded(name: &str) -> String {
    normalised(name).to_lowercase()
}
