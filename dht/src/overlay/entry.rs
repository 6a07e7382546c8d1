//! Entries, which publishers store under a key, and quorums of replicas.

use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};
use synod_machine::Wire;

use super::Id;

/// One publisher's value under a key.
///
/// Under each key a replica stores one entry per publisher, the one with the highest version. Each
/// publisher orders its own writes, and never overwrites the entries of others. The entries under a
/// key are like the parallel versions in Dynamo (DeCandia et al. 2007, section 4.4), but each has
/// only one writer.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Entry {
    /// The publisher's identifier.
    pub publisher: Id,
    /// The time of its publication, in nanoseconds. A later entry replaces an earlier one.
    pub version: u64,
    /// The value, at most [`ENTRY_BYTES_MAX`] bytes long.
    #[serde(with = "serde_bytes")]
    pub value: Vec<u8>,
}

/// The maximum length of an entry's value, in bytes. The value is meant to be a reference to an
/// item (its name, hash and provider), not the item's content.
pub const ENTRY_BYTES_MAX: usize = 1_024;
/// The maximum number of entries in one message, and in the result of one read: a page of the
/// entries under a key.
pub const ENTRIES_MAX: usize = 20; // As many as Kademlia's k.

impl Entry {
    /// Whether this entry replaces `other`, an entry of the same publisher. Only a publisher that
    /// has lost its disk writes two values with the same version. The greater value then wins, so
    /// that all replicas store the same value.
    pub(crate) fn supersedes(&self, other: &Self) -> bool {
        (self.version, &self.value) > (other.version, &other.value)
    }
}

impl fmt::Debug for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}'s version {} of {} bytes", self.publisher, self.version, self.value.len())
    }
}

impl Wire for Entry {
    const BYTES_MAX: usize = 33 + 9 + 3 + ENTRY_BYTES_MAX;

    fn kind(&self) -> &'static str {
        "entry"
    }
}

/// The number of replicas of a key, and how many of them must answer before a read or write
/// succeeds (N, and R or W, in Dynamo, section 4.5). If R + W > N, a read sees the last successful
/// write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum {
    replicas: u8,
    needed: u8,
}

/// The error for a quorum that no request can reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a quorum of {needed} out of {replicas} is impossible; a key has 1 to {} replicas",
    Quorum::REPLICAS_MAX
)]
pub struct QuorumError {
    /// The number of replicas.
    pub replicas: u8,
    /// The number of replicas that must answer.
    pub needed: u8,
}

impl Quorum {
    /// The maximum number of replicas of one key.
    pub const REPLICAS_MAX: u8 = 20; // Kademlia's k (Maymounkov and Mazières 2002, section 2.2).

    /// Creates a quorum of `needed` out of `replicas` replicas.
    pub const fn new(needed: u8, replicas: u8) -> Result<Self, QuorumError> {
        if needed == 0 || needed > replicas || replicas > Self::REPLICAS_MAX {
            return Err(QuorumError { replicas, needed });
        }
        Ok(Self { replicas, needed })
    }

    /// The same number of answers, out of at least as many replicas as `other` has.
    pub(crate) fn widened_to(self, other: Self) -> Self {
        Self { replicas: self.replicas.max(other.replicas), ..self }
    }

    /// Returns the number of replicas.
    pub const fn replicas(self) -> u8 {
        self.replicas
    }

    /// Returns the number of replicas that must answer.
    pub const fn needed(self) -> u8 {
        self.needed
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    fn entry(version: u64, value: &[u8]) -> Entry {
        Entry { publisher: Id::ZERO, version, value: value.to_vec() }
    }

    #[test]
    fn the_later_version_wins_and_the_greater_value_decides_between_equal_versions() {
        assert!(entry(2, &[]).supersedes(&entry(1, &[9])));
        assert!(!entry(1, &[9]).supersedes(&entry(2, &[])));
        assert!(entry(1, &[9]).supersedes(&entry(1, &[8])));
        assert!(!entry(1, &[8]).supersedes(&entry(1, &[9])));
        assert!(!entry(1, &[8]).supersedes(&entry(1, &[8])));
    }

    #[test]
    fn impossible_quorums_are_rejected() {
        for (needed, replicas) in [(0, 0), (0, 3), (4, 3), (1, 21)] {
            let error =
                Quorum::new(needed, replicas).expect_err("an impossible quorum must be rejected");
            assert_eq!(error, QuorumError { replicas, needed });
        }
        let error =
            Quorum::new(4, 3).expect_err("an impossible quorum must be rejected").to_string();
        assert_eq!(error, "a quorum of 4 out of 3 is impossible; a key has 1 to 20 replicas");
        let quorum = Quorum::new(20, 20).expect("a quorum of all replicas is possible");
        assert_eq!((quorum.needed(), quorum.replicas()), (20, 20));
    }
}
