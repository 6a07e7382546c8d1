//! Keys of the records on a peer's disk.

use core::fmt;

use crate::Bytes;

/// The key of a record. A peer's disk is an ordered map from keys to records.
///
/// The first byte is the *keyspace*: a prefix that stands for one kind of record. Keyspaces from
/// [`Key::COLD`] on are *cold*: [`Protocol::restore`](crate::Protocol::restore) does not receive
/// their records, and the protocol asks the host for one record at a time. Block bodies and undo
/// data are cold.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    /// The keyspace, which was once called a shelf. A parent protocol adds an offset
    /// ([`Parent::KEYSPACE`](crate::Parent::KEYSPACE)) to the keyspaces of its child.
    pub shelf: u8,
    /// The name of the record within its keyspace, usually a hash.
    pub name: Bytes<32>,
}

impl Key {
    /// The first cold keyspace.
    pub const COLD: u8 = 0x80;

    /// The key of the record `name` in `keyspace`.
    pub const fn new(keyspace: u8, name: Bytes<32>) -> Self {
        Self { shelf: keyspace, name }
    }

    /// Whether the keyspace is cold, so that the record is read only on demand.
    pub const fn is_cold(&self) -> bool {
        self.shelf >= Self::COLD
    }

    /// The encoding under which a host stores the record. Encodings sort in the same order as keys.
    pub fn to_bytes(self) -> [u8; 33] {
        let mut bytes = [self.shelf; 33];
        bytes[1..].copy_from_slice(&self.name.0);
        bytes
    }

    /// Decodes the result of [`to_bytes`](Self::to_bytes). Returns `None` if the length is wrong.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (&keyspace, name) = bytes.split_first()?;
        Some(Self::new(keyspace, Bytes(name.try_into().ok()?)))
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:02x}/{:?}", self.shelf, self.name)
    }
}
