//! The consensus engines that a genesis can choose, and their parameters.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::other::canonical_params;
use super::{GenesisError, OtherParams, check_name};
use crate::{CompactTarget, PublicKey, StakeRules, VOTES_MAX};

/// The longest window of [`Retarget::Lwma`], in blocks. Bitcoin's retarget period has the same
/// length.
pub const RETARGET_WINDOW_MAX: u32 = 2_016;

/// The minimum number of validators. With four, one may be faulty (Castro and Liskov 1999: 3f + 1).
pub const VALIDATORS_MIN: usize = 4;

/// The maximum number of validators of pBFT, whose new-view message grows with their square. No
/// engine has more by default, but plugins can have up to
/// [`OTHER_VALIDATORS_MAX`](crate::OTHER_VALIDATORS_MAX).
pub const VALIDATORS_MAX: usize = VOTES_MAX;

/// The highest valid `stake_depth`. Nodes keep the stakes after each of the last `stake_depth` + 1
/// blocks in memory.
pub const STAKE_DEPTH_MAX: u32 = 1_024;

/// The shortest block time with proof of stake. Each stake gets one chance per second, so an
/// average of one block per second would require a winner in every second.
pub const STAKE_BLOCK_TIME_MIN_MS: u64 = 2_000;

/// A consensus engine and its parameters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self", tag = "name", rename_all = "lowercase")]
pub enum Engine {
    /// An engine that a program has added.
    #[serde(skip)]
    Other(OtherParams),
    /// Byzantine fault tolerant agreement of known validators (PBFT).
    Pbft(PbftParams),
    /// Proof of stake.
    Pos(PosParams),
    /// Proof of work.
    Pow(PowParams),
}

impl Engine {
    /// The names of the engines that every program has.
    pub const BUILT_IN: [&'static str; 3] = ["pbft", "pos", "pow"];

    /// Returns the name of the engine in a genesis file.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Other(other) => &other.name,
            Self::Pbft(_) => "pbft",
            Self::Pos(_) => "pos",
            Self::Pow(_) => "pow",
        }
    }

    /// Returns the validators. Proof of work and proof of stake have none.
    pub fn validators(&self) -> &[Validator] {
        match self {
            Self::Other(OtherParams { validators, .. })
            | Self::Pbft(PbftParams { validators, .. }) => validators,
            Self::Pos(_) | Self::Pow(_) => &[],
        }
    }

    /// Returns the parameters of proof of work, if the chain uses it.
    pub const fn pow(&self) -> Option<&PowParams> {
        if let Self::Pow(pow) = self { Some(pow) } else { None }
    }

    /// Returns the mutable parameters of proof of work, if the chain uses it.
    pub const fn pow_mut(&mut self) -> Option<&mut PowParams> {
        if let Self::Pow(pow) = self { Some(pow) } else { None }
    }

    /// Returns whether blocks may declare their proof of work, as only simulations allow.
    pub const fn has_declared_work(&self) -> bool {
        matches!(self, Self::Pow(PowParams { declared: true, .. }))
    }

    /// Returns how the target or the difficulty adapts. Validators have neither.
    pub const fn retarget(&self) -> Option<Retarget> {
        match self {
            Self::Other(_) | Self::Pbft(_) => None,
            Self::Pos(pos) => Some(pos.retarget),
            Self::Pow(pow) => Some(pow.retarget),
        }
    }

    /// Returns the rules for stakes, if the chain uses proof of stake.
    pub const fn stake_rules(&self) -> Option<StakeRules> {
        let Self::Pos(PosParams { stake_depth, unbonding, slasher, finder_share, .. }) = *self
        else {
            return None;
        };
        Some(StakeRules { depth: stake_depth, unbonding, slasher, finder_share })
    }

    /// Returns the intended time between blocks. Returns `None` for PBFT, which produces a block
    /// when there are transactions.
    pub const fn block_time_ms(&self) -> Option<u64> {
        match self {
            Self::Other(other) => Some(other.block_time_ms),
            Self::Pbft(_) => None,
            Self::Pos(pos) => Some(pos.block_time_ms),
            Self::Pow(pow) => Some(pow.block_time_ms),
        }
    }
}

/// The parameters of proof of work.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PowParams {
    /// The target of the first block.
    pub target: CompactTarget,
    /// The intended average time between blocks.
    pub block_time_ms: u64,
    /// How the target adapts to the hash rate.
    pub retarget: Retarget,
    /// Whether simulated proofs of work ([`Seal::Declared`](crate::Seal::Declared)) are valid. Only
    /// for simulations.
    #[serde(default)]
    pub declared: bool,
}

/// The parameters of proof of stake.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PosParams {
    /// The difficulty of the first block. A stake equal to the difficulty wins every second. The
    /// right value is the sum of all stakes multiplied by the block time in seconds.
    pub difficulty: u64,
    /// The intended average time between blocks.
    pub block_time_ms: u64,
    /// How the difficulty adapts to the stakes that are online.
    pub retarget: Retarget,
    /// The number of blocks for which stake must have been locked, up to the parent, before it can
    /// win a block.
    #[serde(default = "stake_depth")]
    pub stake_depth: u32,
    /// The number of blocks after which unbonding stake can be spent. Until then it can be slashed.
    #[serde(default = "unbonding")]
    pub unbonding: u64,
    /// How far the time of a block may be ahead of the receiver's clock.
    #[serde(default = "future_max_ms")]
    pub future_max_ms: u64,
    /// Whether stake is slashed if its owner signs two blocks with the same height or time.
    #[serde(default = "slasher")]
    pub slasher: bool,
    /// The share of a slashed stake that the producer of the block with the evidence may claim, in
    /// 256ths.
    #[serde(default = "finder_share")]
    pub finder_share: u8,
}

/// The parameters of PBFT.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PbftParams {
    /// The validators. Votes identify them by their index in this list.
    pub validators: Vec<Validator>,
    /// How long a transaction may wait before validators replace the primary. The timeout doubles
    /// with each further view change until a primary makes progress.
    #[serde(default = "view_timeout_ms")]
    pub view_timeout_ms: u64,
    /// How long the primary waits for more transactions before it proposes a small block.
    #[serde(default = "batch_delay_ms")]
    pub batch_delay_ms: u64,
    /// The number of waiting transactions at which the primary proposes a block at once.
    #[serde(default = "batch_max")]
    pub batch_max: u32,
    /// The number of blocks between checkpoints, at which validators compare their states and
    /// delete older votes.
    #[serde(default = "checkpoint_interval")]
    pub checkpoint_interval: u64,
    /// The number of blocks after the last checkpoint that validators may vote on.
    #[serde(default = "watermark_window")]
    pub watermark_window: u64,
}

/// A validator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Validator {
    /// The name of the validator.
    pub name: String,
    /// The public key that verifies the validator's signatures.
    pub key: PublicKey,
}

/// How the target adapts to the hash rate, or the difficulty to the stakes that are online.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "rule", rename_all = "lowercase", deny_unknown_fields)]
pub enum Retarget {
    /// By the linearly weighted moving average of the last block intervals (LWMA).
    Lwma {
        /// The number of intervals, at most [`RETARGET_WINDOW_MAX`].
        window: u32,
    },
    /// Not at all: the first value stays.
    Off,
}

/// The parameters of an engine in the form that is hashed. It omits the tags of enums, which only
/// the file format needs.
#[derive(Serialize)]
pub(super) enum Canonical<'a> {
    Pow {
        target: CompactTarget,
        block_time_ms: u64,
        retarget: CanonicalRetarget,
        declared: bool,
    },
    Pos {
        difficulty: u64,
        block_time_ms: u64,
        retarget: CanonicalRetarget,
        stake_depth: u32,
        unbonding: u64,
        future_max_ms: u64,
        slasher: bool,
        finder_share: u8,
    },
    Pbft(&'a PbftParams),
    Other {
        name: &'a str,
        block_time_ms: u64,
        validators: &'a [Validator],
        params: String,
    },
}

#[derive(Serialize)]
pub(super) enum CanonicalRetarget {
    Lwma { window: u32 },
    Off,
}

impl Engine {
    pub(super) fn canonical(&self) -> Canonical<'_> {
        match self {
            Self::Other(OtherParams { name, block_time_ms, validators, params }) => {
                Canonical::Other {
                    name,
                    block_time_ms: *block_time_ms,
                    validators,
                    params: canonical_params(params),
                }
            }
            Self::Pbft(pbft) => Canonical::Pbft(pbft),
            Self::Pos(pos) => Canonical::Pos {
                difficulty: pos.difficulty,
                block_time_ms: pos.block_time_ms,
                retarget: pos.retarget.canonical(),
                stake_depth: pos.stake_depth,
                unbonding: pos.unbonding,
                future_max_ms: pos.future_max_ms,
                slasher: pos.slasher,
                finder_share: pos.finder_share,
            },
            Self::Pow(pow) => Canonical::Pow {
                target: pow.target,
                block_time_ms: pow.block_time_ms,
                retarget: pow.retarget.canonical(),
                declared: pow.declared,
            },
        }
    }

    /// Checks that the parameters are valid.
    pub(super) fn check(&self) -> Result<(), GenesisError> {
        match self {
            Self::Other(other) => other.check(),
            Self::Pbft(pbft) => pbft.check(),
            Self::Pos(pos) => pos.check(),
            Self::Pow(pow) => pow.check(),
        }
    }
}

impl PowParams {
    fn check(&self) -> Result<(), GenesisError> {
        if !self.target.is_canonical() {
            return Err(GenesisError::Target { got: self.target });
        }
        check_block_time(self.block_time_ms)?;
        self.retarget.check()
    }
}

impl PosParams {
    /// Returns [`future_max_ms`](Self::future_max_ms) for a new chain, real or simulated: half a
    /// second, which is less than the time between two draws, and at most a quarter of the block
    /// time.
    pub fn future_max_ms_for(block_time_ms: u64) -> u64 {
        future_max_ms().min(block_time_ms / 4)
    }

    fn check(&self) -> Result<(), GenesisError> {
        if self.difficulty == 0 {
            return Err(GenesisError::Difficulty);
        }
        check_block_time(self.block_time_ms)?;
        if self.block_time_ms < STAKE_BLOCK_TIME_MIN_MS {
            return Err(GenesisError::BlockTimeShort {
                expected: STAKE_BLOCK_TIME_MIN_MS,
                got: self.block_time_ms,
            });
        }
        if self.stake_depth == 0 || self.stake_depth > STAKE_DEPTH_MAX {
            return Err(GenesisError::StakeDepth {
                expected: STAKE_DEPTH_MAX,
                got: self.stake_depth,
            });
        }
        if self.unbonding <= u64::from(self.stake_depth) {
            return Err(GenesisError::Unbonding {
                expected: u64::from(self.stake_depth),
                got: self.unbonding,
            });
        }
        self.retarget.check()
    }
}

/// Returns the maximum number of faulty validators that a chain tolerates: f = ⌊(n − 1) / 3⌋
/// (Castro and Liskov 1999, section 3).
pub const fn faulty_max(validators: usize) -> usize {
    (validators - 1) / 3
}

/// Returns the number of votes that decide: q = ⌊(n + f) / 2⌋ + 1, which is 2f + 1 if n = 3f + 1.
///
/// Two quorums have at least 2q − n > f validators in common, so at least one is honest. The honest
/// validators alone are a quorum, because n − f ≥ q. For other n, 2f + 1 votes would not be safe:
/// with n = 8, two quorums of 5 could have only the two faulty validators in common.
pub const fn quorum(validators: usize) -> usize {
    (validators + faulty_max(validators)) / 2 + 1
}

impl PbftParams {
    /// Returns the validators' keys, in order.
    pub fn keys(&self) -> Vec<PublicKey> {
        self.validators.iter().map(|validator| validator.key).collect()
    }

    /// Returns the number of votes that decide.
    pub const fn quorum(&self) -> usize {
        quorum(self.validators.len())
    }

    fn check(&self) -> Result<(), GenesisError> {
        check_validators(&self.validators, VALIDATORS_MIN..=VALIDATORS_MAX)?;
        if self.view_timeout_ms == 0 {
            return Err(GenesisError::ViewTimeout);
        }
        if self.batch_max == 0 {
            return Err(GenesisError::BatchMax);
        }
        if self.checkpoint_interval == 0 || self.watermark_window < self.checkpoint_interval {
            return Err(GenesisError::Watermarks {
                expected: self.checkpoint_interval.max(1),
                got: self.watermark_window.min(self.checkpoint_interval),
            });
        }
        Ok(())
    }
}

impl Retarget {
    const fn canonical(self) -> CanonicalRetarget {
        match self {
            Self::Lwma { window } => CanonicalRetarget::Lwma { window },
            Self::Off => CanonicalRetarget::Off,
        }
    }

    const fn check(self) -> Result<(), GenesisError> {
        match self {
            Self::Lwma { window } if window == 0 || window > RETARGET_WINDOW_MAX => {
                Err(GenesisError::Window { expected: RETARGET_WINDOW_MAX, got: window })
            }
            Self::Lwma { .. } | Self::Off => Ok(()),
        }
    }
}

pub(super) fn check_validators(
    validators: &[Validator],
    counts: RangeInclusive<usize>,
) -> Result<(), GenesisError> {
    let got = validators.len();
    if !counts.contains(&got) {
        let (least, most) = counts.into_inner();
        return Err(GenesisError::ValidatorCount { least, most, got });
    }
    let mut names = BTreeSet::new();
    let mut keys = BTreeSet::new();
    for validator in validators {
        check_name(&validator.name)?;
        if !names.insert(&validator.name) || !keys.insert(validator.key) {
            return Err(GenesisError::ValidatorTwice { got: validator.name.clone() });
        }
    }
    Ok(())
}

pub(super) const fn check_block_time(block_time_ms: u64) -> Result<(), GenesisError> {
    if block_time_ms == 0 { Err(GenesisError::BlockTime) } else { Ok(()) }
}

/// With this many confirmations, an attacker with 30 % of the stake rewrites history less often
/// than once in a thousand attempts (Rosenfeld 2014).
const fn stake_depth() -> u32 {
    32
}

/// Eight times the default `stake_depth`, which leaves time to find and include evidence. Ethereum
/// uses 256 epochs (`MIN_VALIDATOR_WITHDRAWABILITY_DELAY`).
const fn unbonding() -> u64 {
    256
}

/// Ethereum's `MAXIMUM_GOSSIP_CLOCK_DISPARITY`. A higher value would let producers try seconds that
/// are still in the future.
const fn future_max_ms() -> u64 {
    500
}

const fn slasher() -> bool {
    true
}

/// About a twenty-fifth, as in the contract of Casper FFG (EIP-1011).
const fn finder_share() -> u8 {
    10
}

/// The request timeout in BFT-SMaRt's sample configuration (`system.totalordermulticast.timeout`).
const fn view_timeout_ms() -> u64 {
    2_000
}

/// Long enough for a primary under load to collect several transactions, and short compared to
/// three message delays in a wide-area network.
const fn batch_delay_ms() -> u64 {
    10
}

/// About BFT-SMaRt's `maxbatchsize` of 1,024. A thousand transactions with one input and two
/// outputs take 250 kB.
const fn batch_max() -> u32 {
    1_000
}

/// The example in Castro and Liskov 1999, section 4.3.
const fn checkpoint_interval() -> u64 {
    100
}

/// Twice the checkpoint interval, as in Castro and Liskov 1999, section 4.3, so that validators do
/// not wait for a checkpoint.
const fn watermark_window() -> u64 {
    200
}
