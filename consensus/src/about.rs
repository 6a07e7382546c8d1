//! What commands, reports and tests know about an engine. They read it here, and list no engines
//! themselves.

mod profile;

use synod_ledger::{OTHER_VALIDATORS_MAX, VALIDATORS_MAX};

pub use self::profile::{BlockRoute, Family, Profile};
use crate::behaviour::Behaviour;
use crate::contract::Engine;
use crate::pbft_engine::PbftEngine;
use crate::plugin::{EngineType, added};
use crate::pos::PosEngine;
use crate::pow::PowEngine;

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
    /// The formula of [`Engine::votes_per_block`] and its source, in words.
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

    /// See [`Engine::CHOOSES_HEAD`].
    pub fn chooses_head(&self) -> bool {
        added().any(|engine| engine.about().name == self.name && engine.chooses_head())
    }

    /// The names of the ways in which its validators can misbehave. Empty without validators.
    pub fn adversaries(&self) -> &'static [&'static str] {
        match EngineType::find(self.name) {
            Some(engine) => engine.adversaries(),
            None if self.makers() == Makers::Validators => &Behaviour::NAMES,
            None => &[],
        }
    }

    /// How many of these validators may be faulty ([`Engine::faulty_max`]).
    pub fn faulty_max(&self, validators: usize) -> usize {
        match added().find(|engine| engine.about().name == self.name) {
            Some(engine) => engine.faulty_max(validators),
            None => self.faults.faulty_max(validators),
        }
    }

    /// The maximum number of its validators, if it has any.
    pub fn validators_max(&self) -> usize {
        if self.name == PbftEngine::ABOUT.name { VALIDATORS_MAX } else { OTHER_VALIDATORS_MAX }
    }

    /// The number of validators of a small network that survives a crash: four, or more if its
    /// [quorum](Engine::quorum) takes all of those.
    pub fn small_committee(&self) -> usize {
        const USUAL: usize = 4;
        let Some(engine) = EngineType::find(self.name) else { return USUAL };
        let spares_one = |count: &usize| engine.quorum(*count).is_none_or(|it| it < *count);
        (USUAL..=self.validators_max()).find(spares_one).unwrap_or(USUAL)
    }

    /// Who makes its blocks. Every plugin engine has validators.
    pub fn makers(&self) -> Makers {
        if self.name == PowEngine::ABOUT.name {
            Makers::Miners
        } else if self.name == PosEngine::ABOUT.name {
            Makers::Stakers
        } else {
            Makers::Validators
        }
    }
}

impl Faults {
    /// How many of these validators have to agree on a block, unless the engine states another
    /// [quorum](Engine::quorum).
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

/// The engines of this program: the built-in ones, and then the added ones.
pub fn all() -> impl Iterator<Item = &'static About> {
    [&PowEngine::ABOUT, &PosEngine::ABOUT, &PbftEngine::ABOUT]
        .into_iter()
        .chain(added().map(|engine| engine.about()))
}

/// The engine of this program that has this name.
pub fn find(name: &str) -> Option<&'static About> {
    all().find(|about| about.name == name)
}
