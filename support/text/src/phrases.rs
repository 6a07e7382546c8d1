//! Parts of English sentences: lists, plurals and capitals.

use std::fmt::Display;

/// A list with a conjunction: `a, b and c`.
pub fn list<T: AsRef<str>>(items: &[T], conjunction: &str) -> String {
    join(&mut items.iter().map(AsRef::as_ref), conjunction)
}

/// A number with a noun whose plural ends in s: `1 block`, `2 blocks`.
pub fn counted(count: impl Display, noun: &str) -> String {
    with_noun(&count, noun)
}

/// A text with a capital first letter.
pub fn capitalised(text: &str) -> String {
    // A Greek letter is a symbol, and δ is not Δ.
    if text.starts_with(|letter| matches!(letter, 'α'..='ω' | 'µ')) {
        return text.to_owned();
    }
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

fn join(items: &mut dyn Iterator<Item = &str>, conjunction: &str) -> String {
    let items: Vec<&str> = items.collect();
    match items.split_last() {
        Some((last, others)) if !others.is_empty() => {
            format!("{} {conjunction} {last}", others.join(", "))
        }
        Some(_) | None => items.concat(),
    }
}

fn with_noun(count: &dyn Display, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_has_its_conjunction_before_the_last_item() {
        let lists = [0, 1, 2, 3].map(|length| list(&["a", "b", "c"][..length], "or"));
        assert_eq!(lists, ["", "a", "a or b", "a, b or c"]);
    }

    #[test]
    fn only_one_thing_is_in_the_singular() {
        assert_eq!([0, 1, 2].map(|count| counted(count, "peer")), ["0 peers", "1 peer", "2 peers"]);
        let counts = [0.0, 1.0, 1.5, 11.0].map(|count| counted(count, "block"));
        assert_eq!(counts, ["0 blocks", "1 block", "1.5 blocks", "11 blocks"]);
    }

    #[test]
    fn a_first_letter_becomes_a_capital_unless_it_is_a_symbol() {
        let texts = ["", "two words", "über", "4 nodes", "δ max", "µs"];
        assert_eq!(texts.map(capitalised), ["", "Two words", "Über", "4 nodes", "δ max", "µs"]);
    }
}
