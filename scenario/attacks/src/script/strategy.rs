//! The table of all attacks.
//!
//! Each strategy and model is a `static`. The code of a constant would be compiled again in every
//! crate that names it, and some of those are not optimised.

use std::pin::Pin;

use synod_consensus::Chain;
use synod_consensus::engine::Makers;

use super::stage::{End, Stage};
use super::{
    Attack, Needs, Params, Rewards, Target, Timeout, eclipse, finney, grinding, long_range,
    majority, nothing_at_stake, outbid, partition, pre_mining, race, selfish_mining, twins,
    vector76,
};
use crate::Model;

/// An attack, with its script and its models.
#[derive(Debug)]
pub struct Strategy {
    /// Its name in commands and reports.
    pub name: &'static str,
    /// What the attacker does, for help texts.
    pub about: &'static str,
    /// What the attacker is after.
    pub family: Family,
    /// The merchant's confirmations against which it is known to work, if they are particular.
    pub confirmations: Option<u64>,
    /// The models for its statistics; at most one for miners, stakers and validators each.
    pub models: &'static [&'static Model],
    pub(super) script: Script,
}

/// The strategies that share a subcommand of `synod attack`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// The attacker takes a payment back.
    DoubleSpend,
    /// A staker chooses among blocks to win later draws.
    Grinding,
    /// A staker mints on every branch.
    NothingAtStake,
    /// A miner withholds blocks.
    SelfishMining,
}

impl Family {
    /// Its name in commands and reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::DoubleSpend => "double-spend",
            Self::Grinding => "grinding",
            Self::NothingAtStake => "nothing-at-stake",
            Self::SelfishMining => "selfish-mining",
        }
    }
}

/// How a strategy is played against a whole network.
#[derive(Clone, Copy, Debug)]
pub(super) enum Script {
    DoubleSpend {
        needs: CheckNeeds,
        steps: Steps<End>,
        /// Completes the sentence "The attacker gives up".
        gives_up: fn(&Attack) -> String,
        /// The probability of success, if there is a formula.
        theory: fn(&Target, &Params) -> Option<f64>,
    },
    /// Only its models can play it.
    None { reason: &'static str },
    /// The attacker's nodes break the protocol to earn more rewards.
    Rewards { needs: CheckNeeds, steps: Steps<Rewards> },
}

/// Says what the attacker needs against a network, or why the strategy cannot apply.
type CheckNeeds = fn(&Target, &Params) -> Result<Needs, String>;

pub(super) type Steps<T> = fn(&mut Stage) -> Pin<Box<dyn Future<Output = Result<T, Timeout>> + '_>>;

impl Strategy {
    /// Every strategy. The double spends that have a script come first.
    pub(crate) const EVERY: &[&Self] = &[
        &eclipse::STRATEGY,
        &finney::STRATEGY,
        &majority::STRATEGY,
        &outbid::STRATEGY,
        &partition::STRATEGY,
        &pre_mining::STRATEGY,
        &race::STRATEGY,
        &twins::STRATEGY,
        &vector76::STRATEGY,
        &long_range::STRATEGY,
        &grinding::STRATEGY,
        &nothing_at_stake::STRATEGY,
        &selfish_mining::STRATEGY,
        &selfish_mining::OPTIMAL,
    ];

    /// All double spends that have a script.
    pub const ALL: &[&Self] = {
        let mut count = 0;
        while matches!(Self::EVERY[count].script, Script::DoubleSpend { .. }) {
            count += 1;
        }
        Self::EVERY.split_at(count).0
    };

    /// A staker chooses among variants of its blocks.
    pub const GRINDING: &Self = &grinding::STRATEGY;
    /// A secret branch outgrows the public one.
    pub const MAJORITY: &Self = &majority::STRATEGY;
    /// A staker mints on every branch.
    pub const NOTHING_AT_STAKE: &Self = &nothing_at_stake::STRATEGY;
    /// A higher fee replaces the payment.
    pub const OUTBID: &Self = &outbid::STRATEGY;
    /// A pool withholds blocks by Eyal and Sirer's algorithm.
    pub const SELFISH_MINING: &Self = &selfish_mining::STRATEGY;
    /// Validators that run twice make two conflicting blocks final.
    pub const TWINS: &Self = &twins::STRATEGY;

    /// The strategies of a family, with or without a script.
    pub fn of(family: Family) -> impl Iterator<Item = &'static Self> {
        Self::EVERY.iter().copied().filter(move |strategy| strategy.family == family)
    }

    /// The one of [`ALL`](Self::ALL) with this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        Self::ALL.iter().copied().find(|strategy| strategy.name == name)
    }

    /// The simplest strategy that takes a confirmed payment back on this chain.
    pub fn default_for(chain: &Chain) -> &'static Self {
        match chain.about().makers() {
            Makers::Validators if chain.about().is_final() => Self::TWINS,
            Makers::Validators => &partition::STRATEGY,
            _ => Self::MAJORITY,
        }
    }

    /// Whether the conflicting transaction pays a higher fee than the payment.
    pub fn outbids(&self) -> bool {
        std::ptr::eq(self, Self::OUTBID)
    }

    /// Its model for the chains whose blocks these make.
    pub fn model(&self, makers: Makers) -> Option<&'static Model> {
        self.models.iter().copied().find(|model| model.makers == makers)
    }

    /// Why no whole network can play it, if so.
    pub const fn lacks_script(&self) -> Option<&'static str> {
        match self.script {
            Script::None { reason } => Some(reason),
            Script::DoubleSpend { .. } | Script::Rewards { .. } => None,
        }
    }
}
