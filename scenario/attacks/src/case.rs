//! The parameters of simulated attacks.

use std::fmt;
use std::ops::RangeInclusive;

use serde::Serialize;
use synod_consensus::engine::About;
use synod_ledger::Lottery;
use synod_scenario::theory::{DuelParams, Wait};

use super::stake::Branches;

/// One combination of parameters. A [`Model`](super::Model) reads only those that it lists.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Case {
    /// The attacker's share of the hash rate, the stake or the validators. It is rounded to
    /// millionths.
    pub share: f64,
    /// The number of confirmations after which the merchant delivers.
    pub confirmations: u64,
    /// After delivery, the attacker gives up when its branch is this many blocks behind.
    pub give_up: u64,
    /// The number of blocks that the attacker has mined before it pays.
    pub in_hand: u64,
    /// How honest blocks are timed until the payment has its confirmations.
    pub wait: Wait,
    /// The delay of honest blocks, in block times.
    pub delay: f64,
    /// The duration of an eclipse or a partition, in block times.
    pub span: f64,
    /// The share of the honest hash rate that is on the merchant's side.
    pub merchant_share: f64,
    /// The share of the honest hash rate that mines on the attacker's block in a tie.
    pub gamma: f64,
    /// The share of the hash rate that replaces by fee.
    pub replacing: f64,
    /// The branches on which a staker mints.
    pub branches: Branches,
    /// Whether stakes that sign two blocks of one height are slashed.
    pub slasher: bool,
    /// From which seeds stakes draw.
    pub lottery: Lottery,
    /// The number of variants of each block that a grinding attacker tries.
    pub variants: u64,
    /// The number of blocks in a run that measures revenue.
    pub blocks: u64,
    /// Whether a new node knows a recent block of the honest chain.
    pub has_trusted_block: bool,
    /// The engine of an attack on validators.
    pub engine: Option<&'static About>,
    /// The number of its validators.
    pub validators: u64,
}

impl Default for Case {
    fn default() -> Self {
        Self {
            share: 0.1,
            confirmations: 6,
            // With a share of 0.3, one attacker in ten thousand would catch up from there.
            give_up: 10,
            // Rosenfeld 2014, section 4.
            in_hand: 1,
            wait: Wait::Raced,
            delay: 0.0,
            span: 0.0,
            merchant_share: 0.0,
            gamma: 0.0,
            replacing: 0.0,
            branches: Branches::Secret,
            slasher: true,
            lottery: Lottery::Epoch,
            variants: 1,
            blocks: 2_000,
            has_trusted_block: false,
            engine: None,
            // The fewest at which shares of 10, 20 and 30 % are whole validators.
            validators: 10,
        }
    }
}

impl Case {
    /// The number of validators that the attacker's share gives it, rounded down.
    pub fn colluders(&self) -> u64 {
        self.attacker() * self.validators / PARTS
    }

    /// The attacker's share in [`PARTS`].
    pub(crate) fn attacker(&self) -> u64 {
        parts(self.share)
    }

    /// The share that the attacker gets, after rounding.
    pub(crate) fn rounded_share(&self) -> f64 {
        self.attacker() as f64 / PARTS as f64
    }

    pub(crate) fn duel(&self) -> DuelParams {
        DuelParams {
            honest: PARTS - self.attacker(),
            attacker: self.attacker(),
            confirmations: self.confirmations,
            in_hand: self.in_hand,
            wait: self.wait,
            behind_max: self.give_up,
        }
    }
}

/// Shares are stored as integers, in units of 1 / `PARTS`.
pub(crate) const PARTS: u64 = 1_000_000;

pub(crate) fn parts(share: f64) -> u64 {
    (share * PARTS as f64).round() as u64
}

/// A field of a [`Case`] that a model reads, with the values that it accepts.
#[derive(Clone, Debug)]
pub struct Parameter {
    /// Its name in reports.
    pub name: &'static str,
    /// Reads it.
    pub value: fn(&Case) -> Value,
    pub(crate) range: RangeInclusive<f64>,
}

impl Parameter {
    pub(crate) const ALPHA: Self = Self::new("alpha", |it| Value::Number(it.share));
    pub(crate) const BLOCKS: Self = Self::new("blocks", |it| Value::Count(it.blocks));
    pub(crate) const BRANCHES: Self = Self::new("branches", |it| Value::Name(it.branches.name()));
    pub(crate) const CONFIRMATIONS: Self =
        Self::new("confirmations", |it| Value::Count(it.confirmations));
    pub(crate) const DELAY: Self = Self::new("delay", |it| Value::Number(it.delay));
    pub(crate) const GAMMA: Self = Self::new("gamma", |it| Value::Number(it.gamma));
    pub(crate) const GIVE_UP: Self = Self::new("give_up", |it| Value::Count(it.give_up));
    pub(crate) const IN_HAND: Self = Self::new("in_hand", |it| Value::Count(it.in_hand));
    pub(crate) const LOTTERY: Self = Self::new("lottery", |it| match it.lottery {
        Lottery::Epoch => Value::Name("epoch"),
        Lottery::Parent => Value::Name("parent"),
    });
    pub(crate) const MERCHANT_SHARE: Self =
        Self::new("merchant_share", |it| Value::Number(it.merchant_share));
    pub(crate) const REPLACING: Self = Self::new("replacing", |it| Value::Number(it.replacing));
    /// All of the hash rate would leave the honest side without blocks.
    pub(crate) const SHARE: Self =
        Self::new("share", |it| Value::Number(it.share)).within(0.0, 0.999_999);
    pub(crate) const SLASHER: Self = Self::new("slasher", |it| Value::Flag(it.slasher));
    pub(crate) const SPAN: Self = Self::new("span", |it| Value::Number(it.span));
    pub(crate) const TRUSTED_BLOCK: Self =
        Self::new("has_trusted_block", |it| Value::Flag(it.has_trusted_block));
    pub(crate) const VALIDATORS: Self = Self::new("validators", |it| Value::Count(it.validators));
    pub(crate) const VARIANTS: Self = Self::new("variants", |it| Value::Count(it.variants));
    pub(crate) const WAIT: Self = Self::new("wait", |it| match it.wait {
        Wait::Held => Value::Name("held"),
        Wait::Raced => Value::Name("raced"),
    });

    /// A parameter from 0 to 1.
    const fn new(name: &'static str, value: fn(&Case) -> Value) -> Self {
        Self { name, value, range: 0.0..=1.0 }
    }

    pub(crate) const fn within(self, min: f64, max: f64) -> Self {
        Self { range: min..=max, ..self }
    }
}

/// The value of a [`Parameter`].
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub enum Value {
    /// A whole number.
    Count(u64),
    /// Yes or no.
    Flag(bool),
    /// One of several choices.
    Name(&'static str),
    /// Any number.
    Number(f64),
}

impl Value {
    /// The value if it is numeric.
    pub const fn number(self) -> Option<f64> {
        match self {
            Self::Count(count) => Some(count as f64),
            Self::Number(number) => Some(number),
            Self::Flag(_) | Self::Name(_) => None,
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Count(count) => write!(f, "{count}"),
            Self::Flag(flag) => f.write_str(if flag { "yes" } else { "no" }),
            Self::Name(name) => f.write_str(name),
            Self::Number(number) => write!(f, "{}", (number * PARTS as f64).round() / PARTS as f64),
        }
    }
}
