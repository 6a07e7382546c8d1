//! What makes a genesis valid.

use alloc::collections::BTreeSet;
use alloc::string::String;

use super::{Engine, Genesis};
use crate::certificate::CERTIFICATE_BYTES_MAX;
use crate::rules::BLOCK_OVERHEAD;
use crate::{Amount, BLOCK_BYTES_MAX, ChainId, CompactTarget, Height};

/// Why a genesis is not valid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GenesisError {
    /// `batch_max` is zero.
    #[error("`batch_max` is 0; a batch needs at least one transaction")]
    BatchMax,
    /// `block_bytes_max` is too small for a transaction, or larger than nodes accept.
    #[error("`block_bytes_max` is {got}, but must be {least} to {most}")]
    BlockBytes {
        /// The lowest valid value.
        least: usize,
        /// The highest valid value.
        most: usize,
        /// The value in the genesis.
        got: usize,
    },
    /// `block_time_ms` is zero.
    #[error("`block_time_ms` is 0")]
    BlockTime,
    /// `block_time_ms` is too short for proof of stake, where each stake gets one chance per
    /// second.
    #[error("`block_time_ms` is {got}, but proof of stake needs at least {expected}")]
    BlockTimeShort {
        /// The lowest valid value.
        expected: u64,
        /// The value in the genesis.
        got: u64,
    },
    /// The balances have too many UTXOs.
    #[error("the balances have {got} UTXOs in total, but at most {expected} are allowed")]
    CoinCount {
        /// The maximum number of UTXOs allowed.
        expected: u64,
        /// The number of UTXOs in the genesis.
        got: u64,
    },
    /// The spendable part of a balance cannot be split into `got` UTXOs, because `got` is zero or
    /// larger than the number of units.
    #[error("the balance of \"{name}\" cannot be split into {got} UTXOs")]
    CoinSplit {
        /// The name of the balance.
        name: String,
        /// The number of UTXOs.
        got: u32,
    },
    /// The longest block with the votes of all validators would be longer than nodes accept.
    #[error(
        "`block_bytes_max` and the validators' votes take {got} bytes, but at most {expected} are \
         allowed"
    )]
    CertificateBytes {
        /// The maximum number of bytes that nodes accept.
        expected: usize,
        /// `block_bytes_max` plus the length of the longest certificate.
        got: usize,
    },
    /// `difficulty` is zero.
    #[error("`difficulty` is 0")]
    Difficulty,
    /// `halving_interval` is zero.
    #[error(
        "`halving_interval` is 0; for a chain that issues no coins, set `subsidy` to 0 instead"
    )]
    HalvingInterval,
    /// The initial balances and all future subsidies exceed the maximum supply.
    #[error(
        "balances of {balances} and future subsidies of {subsidies} exceed the maximum supply of \
         {expected}"
    )]
    Money {
        /// The maximum supply.
        expected: Amount,
        /// The sum of the balances, saturated at `u64::MAX`.
        balances: Amount,
        /// The sum of all future subsidies, saturated at `u64::MAX`.
        subsidies: Amount,
    },
    /// A name is empty or too long.
    #[error("the name \"{got}\" must be 1 to {expected} bytes long")]
    Name {
        /// The maximum number of bytes allowed.
        expected: usize,
        /// The name.
        got: String,
    },
    /// Two balances have the same name.
    #[error("two balances are named \"{got}\"")]
    NameTwice {
        /// The name.
        got: String,
    },
    /// A stake is larger than its balance, or the chain does not use proof of stake.
    #[error("the balance of \"{name}\" has a stake of {got}, but at most {expected} is allowed")]
    Stake {
        /// The name of the balance.
        name: String,
        /// The largest valid stake; zero unless the chain uses proof of stake.
        expected: Amount,
        /// The stake in the genesis.
        got: Amount,
    },
    /// `stake_depth` is zero or too large.
    #[error("`stake_depth` is {got}, but must be 1 to {expected}")]
    StakeDepth {
        /// The highest valid value.
        expected: u32,
        /// The value in the genesis.
        got: u32,
    },
    /// The proof-of-work target is not in canonical compact form.
    #[error("the target {got} is not in canonical compact form, as Bitcoin's `nBits`")]
    Target {
        /// The target in the genesis.
        got: CompactTarget,
    },
    /// The chain uses proof of stake, but no balance has a stake.
    #[error("no balance has a stake, so nobody could produce the first block")]
    StakeNone,
    /// Stake could be spent while it may still win blocks.
    #[error("`unbonding` is {got}, but must be more than the `stake_depth` of {expected}")]
    Unbonding {
        /// The value of `stake_depth`.
        expected: u64,
        /// The value of `unbonding`.
        got: u64,
    },
    /// There are too few validators to tolerate a faulty one, or too many.
    #[error("{got} validators, but {least} to {most} are required")]
    ValidatorCount {
        /// The fewest validators allowed.
        least: usize,
        /// The maximum number of validators allowed.
        most: usize,
        /// The number of validators in the genesis.
        got: usize,
    },
    /// Two validators have the same name or the same key.
    #[error("validator \"{got}\" has the same name or key as another validator")]
    ValidatorTwice {
        /// The name of the second validator.
        got: String,
    },
    /// `view_timeout_ms` is zero.
    #[error("`view_timeout_ms` is 0")]
    ViewTimeout,
    /// `checkpoint_interval` is zero or larger than `watermark_window`.
    #[error(
        "`checkpoint_interval` must be at least 1, and `watermark_window` at least {expected}, \
         but got {got}"
    )]
    Watermarks {
        /// The value of `checkpoint_interval`, but at least 1.
        expected: u64,
        /// The lower of `checkpoint_interval` and `watermark_window`.
        got: u64,
    },
    /// The window of the retarget rule is zero or too large.
    #[error("the retarget `window` is {got}, but must be 1 to {expected} blocks")]
    Window {
        /// The highest valid value.
        expected: u32,
        /// The value in the genesis.
        got: u32,
    },
}

impl Genesis {
    /// Checks that the genesis is valid. Later eras are checked when they are added.
    pub fn check(&self) -> Result<(), GenesisError> {
        let first = self.first_era();
        check_name(&first.name)?;
        first.engine.check()?;
        first.check_ledger(&first.engine)?;
        first.check_balances()?;
        first.check_supply(Amount::ZERO)
    }

    /// Checks that the balances, the stakes of later eras and all subsidies fit into the supply.
    pub(super) fn check_supply(&self, stake_from_eras: Amount) -> Result<(), GenesisError> {
        let amounts = self.balances.iter().map(|balance| balance.amount.0);
        let balances = amounts.fold(stake_from_eras.0, u64::saturating_add);
        let subsidies = self.rules_of(ChainId::default()).issued(Height(u64::MAX));
        if Amount(balances).checked_add(subsidies).is_none() {
            return Err(GenesisError::Money {
                expected: Amount::MAX,
                balances: Amount(balances),
                subsidies,
            });
        }
        Ok(())
    }

    pub(super) fn check_ledger(&self, engine: &Engine) -> Result<(), GenesisError> {
        if self.ledger.halving_interval == 0 {
            return Err(GenesisError::HalvingInterval);
        }
        let got = self.ledger.block_bytes_max as usize;
        if !(BLOCK_BYTES_MIN..=BLOCK_BYTES_MAX).contains(&got) {
            return Err(GenesisError::BlockBytes {
                least: BLOCK_BYTES_MIN,
                most: BLOCK_BYTES_MAX,
                got,
            });
        }
        let certificate_bytes =
            if engine.validators().is_empty() { 0 } else { CERTIFICATE_BYTES_MAX };
        if got + certificate_bytes > BLOCK_BYTES_MAX {
            return Err(GenesisError::CertificateBytes {
                expected: BLOCK_BYTES_MAX,
                got: got + certificate_bytes,
            });
        }
        Ok(())
    }

    fn check_balances(&self) -> Result<(), GenesisError> {
        let is_proof_of_stake = self.engine.stake_rules().is_some();
        if is_proof_of_stake && self.balances.iter().all(|balance| balance.stake == Amount::ZERO) {
            return Err(GenesisError::StakeNone);
        }
        let mut names = BTreeSet::new();
        for balance in &self.balances {
            let expected = if is_proof_of_stake { balance.amount } else { Amount::ZERO };
            if balance.stake > expected {
                return Err(GenesisError::Stake {
                    name: balance.name.clone(),
                    expected,
                    got: balance.stake,
                });
            }
            check_name(&balance.name)?;
            if !names.insert(&balance.name) {
                return Err(GenesisError::NameTwice { got: balance.name.clone() });
            }
            let is_all_staked = balance.stake == balance.amount && balance.stake > Amount::ZERO;
            if balance.coins == 0
                || (!is_all_staked && balance.unstaked().0 < u64::from(balance.coins))
            {
                return Err(GenesisError::CoinSplit {
                    name: balance.name.clone(),
                    got: balance.coins,
                });
            }
        }
        let got = self.balances.iter().map(|balance| u64::from(balance.coins)).sum();
        if got > GENESIS_COINS_MAX {
            return Err(GenesisError::CoinCount { expected: GENESIS_COINS_MAX, got });
        }
        Ok(())
    }
}

pub(super) fn check_name(name: &str) -> Result<(), GenesisError> {
    if name.is_empty() || name.len() > NAME_BYTES_MAX {
        return Err(GenesisError::Name { expected: NAME_BYTES_MAX, got: String::from(name) });
    }
    Ok(())
}

/// The longest name of a chain, balance or validator, in bytes. A name of this length fits into a
/// table column.
const NAME_BYTES_MAX: usize = 64;

/// The maximum number of UTXOs in a genesis. This many UTXOs need about a gigabyte of memory.
const GENESIS_COINS_MAX: u64 = 1 << 22;

/// The smallest valid block size, in bytes. It leaves room for a transaction.
const BLOCK_BYTES_MIN: usize = 2 * BLOCK_OVERHEAD;
