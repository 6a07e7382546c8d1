//! The header rule of a chain whose validators vote with PBFT: a header needs the commits of a
//! quorum, and is final with them.
//!
//! [`Agreement`](crate::pbft::Agreement) is the protocol by which the validators vote. A peer that
//! only follows the chain needs nothing but the validators' keys.
//!
//! All headers have the same weight. While fewer than 2q − n validators are faulty, there is only
//! one branch, because any two quorums share an honest validator.

use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{BlockTree, Header, PbftParams, PublicKey, Seal, SharedHeader, U256};
use synod_machine::Time;

use crate::chain::Chain;
use crate::pbft::{self, Settings, Validators};
use crate::rule::{FUTURE_MIN, HeaderError, check_successor};

/// The header rule, with the parameters of a chain.
#[derive(Clone, Debug)]
pub struct PbftRule {
    params: PbftParams,
    validators: Vec<PublicKey>,
}

impl PbftRule {
    /// The rule for a valid genesis.
    pub fn new(params: PbftParams) -> Self {
        Self { validators: params.keys(), params }
    }

    /// The settings of the chain's replicas.
    pub(super) const fn settings(&self) -> Settings {
        Settings::of(&self.params)
    }

    /// The chain's parameters.
    pub const fn params(&self) -> &PbftParams {
        &self.params
    }

    /// The validators' public keys, in the order of the genesis.
    pub fn validators(&self) -> &[PublicKey] {
        &self.validators
    }

    /// The number of votes that a certificate needs.
    pub fn quorum(&self) -> usize {
        self.params.quorum()
    }

    /// Checks a header with its certificate. The header's parent must be in the tree.
    ///
    /// The header's time is not compared with the clock, because the quorum has done that.
    pub fn check(&self, tree: &BlockTree, header: &SharedHeader) -> Result<(), HeaderError> {
        let parent = tree.get(&header.parent).expect("the parent is in the tree").header();
        check_child(parent, header)?;
        let Seal::Agreed { certificate } = &header.seal else { return Err(HeaderError::Seal) };
        let is_signed = certificate.verify(
            &self.validators,
            self.quorum(),
            header.chain,
            header.height,
            header.id(),
        );
        if is_signed { Ok(()) } else { Err(HeaderError::Seal) }
    }

    /// Checks the header of a proposal, which has no votes yet, on top of `parent`.
    ///
    /// Its time may be at most [`FUTURE_MIN`] ahead of `now`, unless its parent permits no earlier
    /// time. Otherwise one decided block from the future would stop the chain until its time has
    /// come.
    pub(crate) fn check_proposal(
        parent: &Header,
        header: &Header,
        now: Time,
    ) -> Result<(), HeaderError> {
        check_child(parent, header)?;
        match &header.seal {
            Seal::Agreed { certificate } if certificate.is_empty() => {}
            _ => return Err(HeaderError::Seal),
        }
        let latest = (now + FUTURE_MIN).max(Self::earliest_time(parent));
        if header.time > latest {
            return Err(HeaderError::Future { expected: latest, got: header.time });
        }
        Ok(())
    }

    /// The earliest time that a child of `parent` may have.
    pub fn earliest_time(parent: &Header) -> Time {
        parent.time + Duration::from_nanos(1)
    }

    /// The weight of every header except the genesis.
    pub fn weight() -> U256 {
        U256::from(1)
    }
}

fn check_child(parent: &Header, header: &Header) -> Result<(), HeaderError> {
    check_successor(parent, header)?;
    if header.time <= parent.time {
        return Err(HeaderError::Past { expected: parent.time, got: header.time });
    }
    Ok(())
}

impl Chain {
    /// The PBFT rule, if the chain uses it.
    pub fn pbft(&self) -> Option<&PbftRule> {
        self.rule().downcast()
    }

    /// The initial timeout of a view, if the genesis has a field for it.
    pub fn view_timeout(&self) -> Option<Duration> {
        Some(Duration::from_millis(self.pbft()?.params.view_timeout_ms))
    }

    /// The maximum number of transactions in a block, if the genesis has a field for it.
    pub fn batch_max(&self) -> Option<u32> {
        Some(self.pbft()?.params.batch_max)
    }

    /// What the signatures of validators are checked against, if the chain has validators.
    pub fn voting_rules(&self) -> Option<pbft::VotingRules> {
        let validators = Validators::new(self.pbft()?.validators());
        let validators = validators.expect("a valid genesis has a valid set of validators");
        let first = self.era_block();
        Some(pbft::VotingRules {
            chain: self.era_id,
            genesis: first.id(),
            first_height: first.height(),
            validators,
        })
    }
}
