//! [`Registry`]: the protocols that a program has added.

use alloc::boxed::Box;
use core::any::TypeId;

use once_cell::race::OnceBox;
use sha2::{Digest, Sha256};

/// A global table of added protocols, by name. It is global because a name turns up deep inside the
/// files and messages that serde reads. It only grows, and a program fills it before it does
/// anything else.
pub struct Registry<T>([OnceBox<Entry<T>>; ENTRIES_MAX]);

struct Entry<T> {
    type_id: TypeId,
    name: &'static str,
    tag: Tag,
    value: T,
}

const ENTRIES_MAX: usize = 32;

/// Stands for the name of an added protocol in its messages. With it, metrics and traces know a
/// message's kind.
pub type Tag = [u8; 2];

/// The tag of a name.
pub fn tag_of(name: &str) -> Tag {
    let hash = Sha256::digest(name);
    [hash[0], hash[1]]
}

impl<T> Registry<T> {
    /// An empty table.
    pub const fn new() -> Self {
        Self([const { OnceBox::new() }; ENTRIES_MAX])
    }

    /// Adds the protocol `P` with the value that `make` returns, unless it has been added under
    /// this name. Returns its value.
    ///
    /// # Panics
    ///
    /// If the name has other characters than lower-case letters, digits and `-`, if it is among
    /// `built_in` or another protocol has it, or if the table has 32 protocols.
    pub fn add<P: 'static>(
        &self,
        name: &'static str,
        built_in: &[&str],
        make: impl Fn() -> T,
    ) -> &T {
        let is_plain = name
            .bytes()
            .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-');
        assert!(
            is_plain && !name.is_empty(),
            "the name of a protocol has lower-case letters, digits and -, not `{name}`"
        );
        assert!(!built_in.contains(&name), "`{name}` is the name of a built-in protocol");
        let type_id = TypeId::of::<P>();
        let tag = tag_of(name);
        for slot in &self.0 {
            let entry = slot.get_or_init(|| Box::new(Entry { type_id, name, tag, value: make() }));
            if entry.type_id == type_id && entry.name == name {
                return &entry.value;
            }
            assert!(
                entry.tag != tag,
                "the protocols `{}` and `{name}` need other names",
                entry.name
            );
        }
        panic!("a program can add at most {ENTRIES_MAX} protocols of a kind");
    }

    /// Whether it has no room for another protocol.
    pub fn is_full(&self) -> bool {
        self.entries().count() == ENTRIES_MAX
    }

    /// The values, in the order in which they were added.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.entries().map(|entry| &entry.value)
    }

    /// The value of the protocol with this name.
    pub fn named(&self, name: &str) -> Option<&T> {
        self.entries().find(|entry| entry.name == name).map(|entry| &entry.value)
    }

    /// The value of the protocol with this tag.
    pub fn tagged(&self, tag: Tag) -> Option<&T> {
        self.entries().find(|entry| entry.tag == tag).map(|entry| &entry.value)
    }

    fn entries(&self) -> impl Iterator<Item = &Entry<T>> {
        self.0.iter().map_while(OnceBox::get)
    }
}

impl<T> Default for Registry<T> {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn a_protocol_is_added_once_and_found_by_name_and_tag() {
        let table = Registry::new();
        assert_eq!(
            [table.add::<u8>("one", &[], || 1), table.add::<u16>("two", &[], || 2)],
            [&1, &2]
        );
        assert_eq!(table.add::<u8>("one", &[], || 3), &1);
        assert_eq!(table.iter().collect::<Vec<_>>(), [&1, &2]);
        assert_eq!(
            [table.named("two"), table.tagged(tag_of("one")), table.named("three")],
            [Some(&2), Some(&1), None]
        );
    }

    #[test]
    #[should_panic(expected = "need other names")]
    fn two_protocols_cannot_have_one_name() {
        let table = Registry::new();
        table.add::<u8>("one", &[], || 1);
        table.add::<u16>("one", &[], || 2);
    }
}
