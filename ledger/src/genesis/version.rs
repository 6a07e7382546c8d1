//! The version of the rules by which a chain's blocks are valid.

use core::fmt;

use serde::{Deserialize, Serialize};

/// A version of the rules by which blocks are valid.
///
/// A later version corrects mistakes of an earlier one. It cannot apply to existing chains, because
/// their blocks might not be valid by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub struct RulesVersion(u32);

impl RulesVersion {
    /// The first version, which applies to a genesis without a version.
    pub const FIRST: Self = Self(1);
    /// The second version. Its [retarget rule](super::Retarget::Lwma) is not misled by block times
    /// that go back, and its [`Lottery`] can be chosen.
    pub const SECOND: Self = Self(2);
    /// The version for new chains.
    pub const NEWEST: Self = Self::SECOND;

    pub(super) const fn is_first(&self) -> bool {
        self.0 == Self::FIRST.0
    }

    /// Returns the lottery of chains whose genesis names none.
    pub const fn lottery(self) -> Lottery {
        if self.is_first() { Lottery::Parent } else { Lottery::Epoch }
    }
}

impl From<RulesVersion> for u32 {
    fn from(version: RulesVersion) -> Self {
        version.0
    }
}

impl TryFrom<u32> for RulesVersion {
    type Error = UnknownRules;

    fn try_from(got: u32) -> Result<Self, UnknownRules> {
        if (Self::FIRST.0..=Self::NEWEST.0).contains(&got) {
            Ok(Self(got))
        } else {
            Err(UnknownRules { got })
        }
    }
}

impl fmt::Display for RulesVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// From which seed the stakes of a proof-of-stake chain draw. Chains of the first version of the
/// rules have [`Lottery::Parent`], and later ones [`Lottery::Epoch`] unless their genesis says
/// otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Lottery {
    /// One seed for an epoch of a third of `stake_depth` blocks. Each block of the epoch before the
    /// last one adds one bit to it, so its producer has little choice. Stakes are fixed before
    /// anybody knows the seed.
    Epoch,
    /// The parent's id. Its producer can try many variants of the parent until one lets it win the
    /// next block, too.
    Parent,
}

/// This release does not know a version of the rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown version {got} of the rules; this release knows 1 to {}", RulesVersion::NEWEST)]
pub struct UnknownRules {
    /// The version.
    pub got: u32,
}
