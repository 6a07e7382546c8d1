//! Proposals, views, validators and their quorums, and decisions.

use alloc::sync::Arc;
use core::fmt;

use serde::{Deserialize, Serialize};
use synod_ledger::{
    Block, BlockId, Certificate, ChainId, Height, PublicKey, Seal, SecretKey, VOTES_MAX,
    faulty_max, quorum,
};
use synod_machine::{Bytes, Wire};

use crate::validators::{ValidatorId, ValidatorIdentity};

/// A value that the validators agree on. It names its parent, so that proposals form a chain.
///
/// Two proposals with the same id must be equal.
pub trait Proposal: Wire + PartialEq {
    /// The proposal's id, a digest of its content: the paper's d.
    fn id(&self) -> BlockId;

    /// The id of the proposal that this one continues.
    fn parent(&self) -> BlockId;

    /// The proposal's sequence number: the parent's height plus one. The genesis has height 0.
    fn height(&self) -> Height;

    /// Whether the content matches [`id`](Self::id). Without this check, a relay could attach other
    /// content to a valid id.
    fn matches_id(&self) -> bool;
}

/// A view number. Each view has one primary (section 4).
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct View(pub u64);

impl View {
    /// The view in which every chain starts.
    pub const FIRST: Self = Self(0);

    /// The next view. `u64::MAX` is followed by itself.
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The minimum number of validators. Fewer validators would not tolerate a faulty one.
pub const VALIDATORS_MIN: usize = 4;
/// The maximum number of validators. It follows from the maximum number of votes in a certificate.
pub const VALIDATORS_MAX: usize = VOTES_MAX;

/// The public keys of a chain's validators, in the order of the genesis.
#[derive(Clone, Debug)]
pub struct Validators {
    keys: Arc<[PublicKey]>,
}

/// Why a list of keys is not a valid set of validators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ValidatorsError {
    /// The number of keys is out of range.
    #[error("{got} validators; a chain needs {VALIDATORS_MIN} to {VALIDATORS_MAX}")]
    Count {
        /// The number of keys.
        got: usize,
    },
    /// A key appears twice.
    #[error("validator {second} has the same key as validator {first}")]
    Twice {
        /// The position where the key appears first.
        first: usize,
        /// The position where it appears again.
        second: usize,
    },
}

impl Validators {
    /// The set of validators with these keys. Fails if the number of keys is out of range, or if a
    /// key appears twice.
    pub fn new(keys: &[PublicKey]) -> Result<Self, ValidatorsError> {
        if !(VALIDATORS_MIN..=VALIDATORS_MAX).contains(&keys.len()) {
            return Err(ValidatorsError::Count { got: keys.len() });
        }
        for (second, key) in keys.iter().enumerate() {
            if let Some(first) = keys[..second].iter().position(|other| other == key) {
                return Err(ValidatorsError::Twice { first, second });
            }
        }
        Ok(Self { keys: keys.into() })
    }

    /// The number of validators: the paper's |R|.
    pub fn count(&self) -> usize {
        self.keys.len()
    }

    /// The maximum number of validators that may be faulty: f.
    pub fn faulty_max(&self) -> usize {
        faulty_max(self.count())
    }

    /// The number of votes that a decision needs: q. Any two quorums share an honest validator.
    pub fn quorum(&self) -> usize {
        quorum(self.count())
    }

    /// f + 1: any group of this many validators includes an honest one.
    pub(crate) fn weak_quorum(&self) -> usize {
        self.faulty_max() + 1
    }

    /// The primary of a view: p = v mod |R| (section 4).
    pub fn primary(&self, view: View) -> ValidatorId {
        ValidatorId((view.0 % self.keys.len() as u64) as u8)
    }

    /// The public key of a validator, or `None` if the id is out of range.
    pub fn key(&self, id: ValidatorId) -> Option<PublicKey> {
        self.keys.get(usize::from(id.0)).copied()
    }

    /// All public keys, in the order of the genesis.
    pub fn keys(&self) -> &[PublicKey] {
        &self.keys
    }

    /// The validator with this public key.
    pub fn find(&self, key: &PublicKey) -> Option<ValidatorId> {
        self.keys.iter().position(|other| other == key).map(|position| ValidatorId(position as u8))
    }
}

/// What signatures and certificates are checked against: the chain's id, its genesis block and its
/// validators.
///
/// Signed digests include the chain's id, so that a signature is valid on one chain only. In a
/// later era, the era's id and first block take the place of the chain's.
#[derive(Clone, Debug)]
pub struct VotingRules {
    /// The chain's id, a digest of the genesis.
    pub chain: ChainId,
    /// The id of the genesis block, which is decided without votes.
    pub genesis: BlockId,
    /// The height of that block.
    pub first_height: Height,
    /// The validators.
    pub validators: Validators,
}

impl VotingRules {
    /// Whether `certificate` has valid commits of a quorum for the block `id` at this height.
    pub fn is_certified(&self, height: Height, id: BlockId, certificate: &Certificate) -> bool {
        let keys = self.validators.keys();
        let quorum = self.validators.quorum();
        certificate.verify(keys, quorum, self.chain, height, id)
    }
}

/// A decided block with its commit certificate: the paper's C. The genesis block needs no
/// certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// The block's height.
    pub height: Height,
    /// The block's id.
    pub id: BlockId,
    /// The commits of a quorum.
    pub certificate: Certificate,
}

impl Decision {
    /// The decision for the genesis block with this id.
    pub fn genesis(id: BlockId) -> Self {
        Self { height: Height::GENESIS, id, certificate: Certificate::none() }
    }

    /// The decision for the block with which the validators begin.
    pub fn first(rules: &VotingRules) -> Self {
        Self { height: rules.first_height, ..Self::genesis(rules.genesis) }
    }

    /// Whether the certificate proves the decision.
    pub fn verify(&self, rules: &VotingRules) -> bool {
        let first_height = rules.first_height;
        if self.height <= first_height {
            return self.height == first_height
                && self.id == rules.genesis
                && self.certificate.is_empty();
        }
        rules.is_certified(self.height, self.id, &self.certificate)
    }
}

impl ValidatorIdentity {
    /// The identity that belongs to `secret`, or `None` if no validator has that key.
    pub fn from_secret(secret: &SecretKey, validators: &Validators) -> Option<Self> {
        validators.find(&secret.public()).map(|id| Self { id, secret: secret.clone() })
    }
}

/// The host's id for a request. The replica only compares it, to see whether the same request is
/// still waiting.
pub type RequestId = Bytes<32>;

impl Proposal for Block {
    fn id(&self) -> BlockId {
        Self::id(self)
    }

    fn parent(&self) -> BlockId {
        self.header().parent
    }

    fn height(&self) -> Height {
        Self::height(self)
    }

    /// The id covers the Merkle root, and the root covers the body. Neither covers a certificate,
    /// so a proposal must not have one.
    fn matches_id(&self) -> bool {
        let has_no_votes =
            matches!(&self.header().seal, Seal::Agreed { certificate } if certificate.is_empty());
        has_no_votes && self.merkle_root() == self.header().root
    }
}
