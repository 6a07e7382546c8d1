//! Signed statements. Clones share one allocation and one signature check.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use once_cell::race::OnceBox;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_ledger::{ChainId, Height, Signature};
use synod_machine::{Bytes, Out, Reject};

use super::commit::Commit;
use super::pre_prepare::PrePrepare;
use super::prepare::Prepare;
use super::types::{Proposal, VotingRules};
use super::{Agreement, Event};
use crate::validators::{ValidatorId, ValidatorIdentity};

/// A message content that a validator signs.
pub trait Statement: Clone + fmt::Debug + PartialEq {
    /// The digest to sign. It covers the kind of statement, the chain's id and the content.
    fn digest(&self, chain: ChainId) -> Bytes<32>;

    /// Checks everything but the signature: whether validator `by` may make this statement.
    ///
    /// The result must depend on the statement and the arguments alone, because [`Signed::check`]
    /// caches it.
    fn check_content(&self, by: ValidatorId, rules: &VotingRules) -> Result<(), Reject>;

    /// The number of votes in it that [`check_content`](Self::check_content) checks.
    fn votes_within(&self) -> usize {
        0
    }

    /// How many of these votes each certificate in it has.
    fn certificates_within(&self) -> Vec<usize> {
        Vec::new()
    }
}

/// A statement with its author and signature. Cloning it only increments a reference count.
///
/// The result of [`check`](Self::check) is cached with the chain's id, which determines the rules.
/// Clones share the cached result. Each decoded message is a new value, so that a peer on a real
/// network checks every message that it receives.
#[derive(Clone)]
pub struct Signed<T>(Arc<Envelope<T>>);

struct Envelope<T> {
    parts: Parts<T>,
    checked: OnceBox<(ChainId, Result<(), Reject>)>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename = "Signed")]
struct Parts<T> {
    body: T,
    by: ValidatorId,
    signature: Signature,
}

impl<T: Statement> Signed<T> {
    /// Signs `body` as `identity`.
    pub fn new(rules: &VotingRules, identity: &ValidatorIdentity, body: T) -> Self {
        let signature = identity.secret.sign(body.digest(rules.chain).as_slice());
        Self::from_parts(body, identity.id, signature)
    }

    /// Combines the parts without checking them.
    pub fn from_parts(body: T, by: ValidatorId, signature: Signature) -> Self {
        Self(Arc::new(Envelope { parts: Parts { body, by, signature }, checked: OnceBox::new() }))
    }

    /// Checks the signature and the content.
    pub fn check(&self, rules: &VotingRules) -> Result<(), Reject> {
        let (chain, verdict) =
            *self.0.checked.get_or_init(|| Box::new((rules.chain, self.check_now(rules))));
        if chain == rules.chain { verdict } else { self.check_now(rules) }
    }

    fn check_now(&self, rules: &VotingRules) -> Result<(), Reject> {
        let Parts { body, by, signature } = &self.0.parts;
        let key = rules.validators.key(*by).ok_or(Reject::VoteStranger)?;
        if !key.verify(body.digest(rules.chain).as_slice(), signature) {
            return Err(Reject::VoteSignature);
        }
        body.check_content(*by, rules)
    }
}

impl<T> Signed<T> {
    /// The statement.
    pub fn body(&self) -> &T {
        &self.0.parts.body
    }

    /// The validator that the message names as its author. Only a successful [`check`](Self::check)
    /// proves that it is.
    pub fn by(&self) -> ValidatorId {
        self.0.parts.by
    }

    /// The signature.
    pub fn signature(&self) -> Signature {
        self.0.parts.signature
    }
}

impl<T: PartialEq> PartialEq for Signed<T> {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.parts == other.0.parts
    }
}

impl<T: fmt::Debug> fmt::Debug for Signed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} by {}", self.body(), self.by().0)
    }
}

impl<T: Serialize> Serialize for Signed<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.parts.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Signed<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let parts = Parts::deserialize(deserializer)?;
        Ok(Self(Arc::new(Envelope { parts, checked: OnceBox::new() })))
    }
}

/// Two conflicting statements of one validator. An honest validator makes at most one of them.
#[derive(Clone, Debug, PartialEq)]
pub enum Equivocation {
    /// Two commits of one view and height.
    Commits(Signed<Commit>, Signed<Commit>),
    /// Two pre-prepares of one view and height.
    PrePrepares(Signed<PrePrepare>, Signed<PrePrepare>),
    /// Two prepares of one view and height.
    Prepares(Signed<Prepare>, Signed<Prepare>),
}

impl Equivocation {
    /// The validator that made both statements.
    pub fn by(&self) -> ValidatorId {
        match self {
            Self::Commits(first, _) => first.by(),
            Self::PrePrepares(first, _) => first.by(),
            Self::Prepares(first, _) => first.by(),
        }
    }
}

impl<P: Proposal> Agreement<P> {
    /// Reports an equivocation, unless the same validator was already reported at this height.
    pub(super) fn report_equivocation(
        &mut self,
        height: Height,
        evidence: Equivocation,
        out: &mut Out<Self>,
    ) {
        if self.reported.insert((height, evidence.by())) {
            out.emit(Event::Evidence(evidence));
        }
    }
}
