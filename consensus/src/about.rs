//! What commands, reports and tests know about an engine. They read it here, and list no engines
//! themselves.

mod profile;

pub use self::profile::{BlockRoute, Family, Profile};

/// The description of an engine. Build it with `..About::named("name")`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct About {
    /// Its name in commands and files: lower-case letters, digits and `-`.
    pub name: &'static str,
    /// One line for help texts.
    pub summary: &'static str,
    /// What a valid header proves without its block.
    pub proof: HeaderProof,
    /// The faults that it tolerates. Reports say so, and the swarm injects no worse ones.
    pub faults: Faults,
    /// The kinds of messages that decide a block.
    pub votes: &'static [&'static str],
    /// The formula of [`votes_per_block`](crate::engine::Engine::votes_per_block) and its source,
    /// in words.
    pub votes_formula: &'static str,
    /// If blocks are final: the number of message delays from a transaction's submission until its
    /// peer has the block.
    pub message_delays: Option<u32>,
}

/// What a valid header proves without its block. It determines how peers catch up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeaderProof {
    /// Its block is final. Two valid headers of one height are a safety violation, and blocks are
    /// made for transactions only.
    Finality,
    /// Nothing that costs its maker anything. Blocks come at a pace, and a heavier branch can
    /// replace them.
    Nothing,
    /// The work that its weight stands for.
    Work,
}

/// The faults that an engine tolerates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Faults {
    /// Fewer than a third of the validators may do anything.
    Byzantine,
    /// Fewer than half of the validators may crash, be slow or lose messages. None may be
    /// Byzantine.
    Crashes,
    /// Fewer than half of those who make blocks may do anything, by their hash rate, stake or
    /// number.
    Minority,
}

/// Who may make the blocks of a chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Makers {
    /// Anybody, by hashing.
    Miners,
    /// The owners of stakes, which the ledger knows.
    Stakers,
    /// The validators that the genesis names.
    Validators,
}

impl Makers {
    /// Their name in messages, such as `miners`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Miners => "miners",
            Self::Stakers => "stakers",
            Self::Validators => "validators",
        }
    }
}

impl About {
    /// An engine without votes, whose longest chain wins.
    pub const fn named(name: &'static str) -> Self {
        Self {
            name,
            summary: "",
            proof: HeaderProof::Nothing,
            faults: Faults::Minority,
            votes: &[],
            votes_formula: "",
            message_delays: None,
        }
    }

    /// Whether a block is final at once.
    pub const fn is_final(&self) -> bool {
        matches!(self.proof, HeaderProof::Finality)
    }
}

impl Faults {
    /// How many of these validators have to agree on a block, unless the engine states another
    /// [quorum](crate::engine::Engine::quorum).
    pub const fn quorum(self, validators: usize) -> usize {
        match self {
            Self::Byzantine => synod_ledger::quorum(validators),
            Self::Crashes | Self::Minority => validators / 2 + 1,
        }
    }

    /// How many of these validators may be faulty.
    pub const fn faulty_max(self, validators: usize) -> usize {
        match self {
            Self::Byzantine => validators.saturating_sub(1) / 3,
            Self::Crashes | Self::Minority => validators.saturating_sub(1) / 2,
        }
    }
}
