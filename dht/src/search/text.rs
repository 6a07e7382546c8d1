//! Names and keywords of shared items, in a canonical form, so that they can be compared byte by
//! byte.
//!
//! The same letter can have several encodings: macOS writes the "ü" of a file's name as "u" with a
//! combining mark. Text from users is therefore brought into Unicode's Normalization Form C (UAX
//! #15), which is what keyboards produce.
//!
//! Both are immutable and reference-counted, so that a query can be flooded to 100,000 simulated
//! peers without copying its text.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use unicode_normalization::UnicodeNormalization as _;

/// The maximum length of a name, in bytes.
pub const NAME_BYTES_MAX: usize = 128; // Half of what most file systems allow.
/// The maximum length of a list of words, in bytes, including the spaces between them.
pub const WORDS_BYTES_MAX: usize = 250; // The greatest length that is encoded in one byte.

/// The name of an item: 1 to [`NAME_BYTES_MAX`] bytes without control characters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name(Arc<str>);

/// A set of words, which may be empty. A word is a run of letters and digits in lower case. Words
/// are sorted and unique.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Words(Arc<str>);

/// A text that is not a valid name or list of words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    /// The text is empty, or a search has no words.
    #[error("the text is empty or has no letters or digits")]
    Empty,
    /// A name has control characters, or a list of words is not in its canonical form.
    #[error("the text contains control characters")]
    Form,
    /// The text is too long.
    #[error("the name or the keywords have {got} bytes, at most {expected} are allowed")]
    TooLong {
        /// The limit, in bytes.
        expected: usize,
        /// The length, in bytes.
        got: usize,
    },
}

impl Name {
    /// The longest encoding, in bytes: the length and the text.
    pub(super) const LEN_MAX: usize = 1 + NAME_BYTES_MAX;

    /// Checks a name, and composes its letters.
    pub fn new(text: &str) -> Result<Self, TextError> {
        Self::check(&compose(text))
    }

    /// Checks a name and leaves it as it is, because signatures cover the bytes of a name from
    /// another peer.
    fn check(text: &str) -> Result<Self, TextError> {
        if text.is_empty() {
            return Err(TextError::Empty);
        }
        if text.len() > NAME_BYTES_MAX {
            return Err(TextError::TooLong { expected: NAME_BYTES_MAX, got: text.len() });
        }
        if text.chars().any(char::is_control) {
            return Err(TextError::Form);
        }
        Ok(Self(text.into()))
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Words {
    /// The longest encoding, in bytes: the length and the text.
    pub(super) const LEN_MAX: usize = 1 + WORDS_BYTES_MAX;

    /// The words of all these texts, with composed letters.
    pub fn of(texts: &[&str]) -> Result<Self, TextError> {
        // At the end of a word, the lower-case form of the Greek letter Σ differs from that
        // elsewhere.
        let texts: Vec<String> = texts.iter().map(|text| compose(text).replace('ς', "σ")).collect();
        Self::split(&texts.iter().map(String::as_str).collect::<Vec<_>>())
    }

    fn split(texts: &[&str]) -> Result<Self, TextError> {
        let lower = |text: &&str| text.chars().flat_map(char::to_lowercase).collect::<String>();
        let texts: Vec<String> = texts.iter().map(lower).collect();
        let split = texts.iter().flat_map(|text| text.split(|c: char| !c.is_alphanumeric()));
        let mut words: Vec<&str> = split.filter(|word| !word.is_empty()).collect();
        words.sort_unstable();
        words.dedup();
        let text = words.join(" ");
        if text.len() > WORDS_BYTES_MAX {
            return Err(TextError::TooLong { expected: WORDS_BYTES_MAX, got: text.len() });
        }
        Ok(Self(text.into()))
    }

    /// The words, separated by spaces.
    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether there are no words.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The words, sorted.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.split(' ').filter(|word| !word.is_empty())
    }

    /// Whether these words contain all of `others`. Both lists are sorted, so one pass is enough.
    pub fn contain_all(&self, others: &Self) -> bool {
        let mut own = self.iter();
        others.iter().all(|other| own.by_ref().find(|word| *word >= other) == Some(other))
    }
}

/// The text in Normalization Form C. Most names are ASCII, which is the same in all forms.
fn compose(text: &str) -> String {
    if text.is_ascii() { text.into() } else { text.nfc().collect() }
}

impl Serialize for Name {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::check(&String::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

impl Serialize for Words {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Words {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        // The sender normalises the text. Words that are not normalised match fewer items.
        let words = Self::split(&[&text]).map_err(de::Error::custom)?;
        if *words.0 == *text { Ok(words) } else { Err(de::Error::custom(TextError::Form)) }
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::wire;

    use super::*;
    use crate::search::{Item, Question};
    use synod_machine::{Bytes, Wire, WireError};

    #[test]
    fn words_are_lower_case_sorted_and_unique() {
        let words =
            Words::of(&["Zebra, ant-Ant", "BEE zebra 7"]).expect("the text is short enough");
        assert_eq!(words.iter().collect::<Vec<_>>(), ["7", "ant", "bee", "zebra"]);
        assert!(Words::of(&[" ,. "]).expect("the text is short enough").is_empty());
    }

    #[test]
    fn an_item_is_found_by_its_words_its_name_and_its_hash() {
        let item = Item::new(Bytes([7; 32]), "Song of Songs.ogg", "choir 1920", 9)
            .expect("the item is valid");
        let finds = |text| Question::words(text).expect("the text has words").is_answered_by(&item);
        assert!(["song", "SONGS of", "ogg choir", "1920"].into_iter().all(finds));
        assert!(!["son", "song bird", "zzz", "a"].into_iter().any(finds));
        assert!(Question::Hash(Bytes([7; 32])).is_answered_by(&item));
        assert!(!Question::Hash(Bytes([8; 32])).is_answered_by(&item));
        assert!(
            Question::Name(Name::new("Song of Songs.ogg").expect("the name is valid"))
                .is_answered_by(&item)
        );
        assert!(
            !Question::Name(Name::new("song of songs.ogg").expect("the name is valid"))
                .is_answered_by(&item)
        );
        assert_eq!(Question::words("--"), Err(TextError::Empty), "a search must have words");
    }

    #[test]
    fn composed_and_decomposed_letters_are_the_same() {
        // As macOS and as most keyboards write it.
        let decomposed = "U\u{308}bersicht Ma\u{308}rz.txt";
        let composed = "\u{dc}bersicht M\u{e4}rz.txt";
        let items = [decomposed, composed]
            .map(|name| Item::new(Bytes([7; 32]), name, "", 9).expect("a valid item"));
        assert_eq!(items[0], items[1]);
        assert_eq!(
            items[0].keywords.iter().collect::<Vec<_>>(),
            ["m\u{e4}rz", "txt", "\u{fc}bersicht"]
        );
        for query in ["M\u{e4}rz", "Ma\u{308}rz", "\u{fc}bersicht"] {
            assert!(
                Question::words(query).expect("the text has words").is_answered_by(&items[0]),
                "{query}"
            );
        }
        let name = Name::new(decomposed).expect("a valid name");
        assert!(Question::Name(name).is_answered_by(&items[1]));
    }

    #[test]
    fn an_item_of_an_earlier_release_keeps_its_bytes() {
        let name = Name::check("Ma\u{308}rz").expect("a valid name");
        let keywords = Words::split(&["Ma\u{308}rz"]).expect("the text is short enough");
        let item = Item { hash: Bytes([7; 32]), name, keywords, bytes: 9 };
        let bytes = wire::encode(&item);
        let decoded: Item = wire::decode(&bytes).expect("a valid encoding");
        assert_eq!(wire::encode(&decoded), bytes);
        assert_eq!(
            decoded.composed().keywords.iter().collect::<Vec<_>>(),
            ["ma", "m\u{e4}rz", "rz"]
        );
    }

    #[test]
    fn names_and_words_are_bounded() {
        assert!(Name::new(&"n".repeat(NAME_BYTES_MAX)).is_ok());
        let error = TextError::TooLong { expected: NAME_BYTES_MAX, got: NAME_BYTES_MAX + 1 };
        assert_eq!(Name::new(&"n".repeat(NAME_BYTES_MAX + 1)), Err(error));
        assert_eq!(Name::new(""), Err(TextError::Empty));
        assert_eq!(Name::new("a\nb"), Err(TextError::Form));
        assert!(Words::of(&[&"w".repeat(WORDS_BYTES_MAX)]).is_ok());
        assert!(Words::of(&[&"w".repeat(WORDS_BYTES_MAX + 1)]).is_err());
    }

    #[test]
    fn items_have_a_fixed_encoding_and_words_are_only_decoded_from_their_canonical_form() {
        let item = Item::new(Bytes([7; 32]), "B a", "", 300).expect("the item is valid");
        let mut bytes = alloc::vec![32];
        bytes.extend([7; 32]);
        bytes.extend(*b"\x03B a\x03a b");
        bytes.extend([251, 44, 1]);
        assert_eq!(wire::encode(&item), bytes);
        assert_eq!(item.encoded_len(), bytes.len());
        assert_eq!(wire::decode(&bytes), Ok(item));
        // Bytes 38 to 40 are the words "a b".
        for wrong in [b"b a", b"a a", b"A b", b"a  "] {
            bytes[38..41].copy_from_slice(wrong);
            assert_eq!(wire::decode::<Item>(&bytes), Err(WireError::Malformed), "{wrong:?}");
        }
    }

    #[test]
    fn bytes_max_is_the_length_of_the_longest_item() {
        let name = "n".repeat(NAME_BYTES_MAX);
        let words = "w".repeat(WORDS_BYTES_MAX - NAME_BYTES_MAX - 1);
        let item = Item::new(Bytes::ZERO, &name, &words, u64::MAX).expect("the item is valid");
        assert_eq!(wire::encode(&item).len(), Item::BYTES_MAX);
        assert_eq!(item.encoded_len(), Item::BYTES_MAX);
        assert_eq!(wire::decode(&wire::encode(&item)), Ok(item));
    }
}
