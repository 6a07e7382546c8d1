//! Signed statements, and the certificates that a quorum of them makes.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{
    Bytes, Context, Reject, Signature, SignatureList, ValidatorId, Verified, digest,
};

use crate::{Ordering, Ref, Validator, Value};

/// A [`Tally`] keeps this many of each validator's latest votes.
const VOTES_KEPT: usize = 32;

/// Something that validators sign.
pub trait Statement: Value + Copy + Ord {
    /// Tells the signatures of this type from those of the protocol's other statements.
    const DOMAIN: &'static str;
}

/// A plain vote for a vertex.
impl Statement for Ref {
    const DOMAIN: &'static str = "vote";
}

/// A statement with the signature of its sender.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Vote<S = Ref> {
    /// What is signed.
    pub statement: S,
    signature: Signature,
}

/// A statement with the signatures of a quorum. The default is the certificate of the genesis.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Quorum<S = Ref> {
    /// What is signed.
    pub statement: S,
    signatures: Arc<Signatures<S>>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(transparent, bound = "")]
struct Signatures<S> {
    votes: SignatureList,
    #[serde(skip)]
    verified: Verified<S>,
}

/// Collects votes. It forgets old ones by itself.
#[derive(Debug)]
pub struct Tally<S = Ref> {
    votes: BTreeMap<S, Votes>,
    /// What each validator has last voted for, by its index.
    latest: Vec<VecDeque<S>>,
}

#[derive(Debug, Default)]
struct Votes {
    signatures: BTreeMap<ValidatorId, Signature>,
    /// The sum of their weights.
    weight: u64,
}

impl<S: Statement> Vote<S> {
    /// This validator's vote.
    pub fn sign<P: Ordering>(statement: S, cx: &mut Validator<'_, '_, P>) -> Self {
        let digest = digest_of(statement, cx.host);
        Self { statement, signature: cx.host.sign(&digest) }
    }

    /// Checks that a validator has signed it.
    pub fn check<P: Ordering>(
        &self,
        by: ValidatorId,
        cx: &mut Validator<'_, '_, P>,
    ) -> Result<(), Reject> {
        let digest = digest_of(self.statement, cx.host);
        if cx.host.verify(by, &digest, &self.signature) {
            Ok(())
        } else {
            Err(Reject::VoteSignature)
        }
    }
}

impl<S: Statement> Quorum<S> {
    /// Checks that at least `needed` validators have signed it.
    pub fn check<P: Ordering>(
        &self,
        needed: usize,
        cx: &mut Validator<'_, '_, P>,
    ) -> Result<(), Reject> {
        self.check_if(self.signatures.votes.len() >= needed, cx)
    }

    /// Checks that validators with the stake of a quorum have signed it.
    pub fn check_quorum<P: Ordering>(&self, cx: &mut Validator<'_, '_, P>) -> Result<(), Reject> {
        let signers = self.signatures.votes.iter().map(|(by, _)| *by);
        self.check_if(signers.len() <= cx.count() && cx.stakes().is_quorum(signers), cx)
    }

    fn check_if<P: Ordering>(
        &self,
        is_enough: bool,
        cx: &mut Validator<'_, '_, P>,
    ) -> Result<(), Reject> {
        let Signatures { votes, verified } = &*self.signatures;
        if !is_enough {
            return Err(Reject::VoteCertificate);
        }
        cx.host.verify_once(verified, self.statement, |host| {
            let is_valid = votes.is_sorted_by(|one, other| one.0 < other.0)
                && host.verify_all(&digest_of(self.statement, host), votes);
            if is_valid { Ok(()) } else { Err(Reject::VoteCertificate) }
        })
    }
}

impl Quorum {
    /// The round of the certified vertex.
    pub const fn round(&self) -> u64 {
        self.statement.round
    }

    /// Checks that a quorum has voted for the vertex, unless it is the genesis.
    pub fn check_qc<P: Ordering>(&self, cx: &mut Validator<'_, '_, P>) -> Result<(), Reject> {
        if self.statement == Ref::GENESIS && self.signatures.votes.is_empty() {
            return Ok(());
        }
        self.check_quorum(cx)
    }
}

impl<S: Statement> Tally<S> {
    /// Checks and adds a vote. Returns the certificate if this is the last of `needed` votes. Later
    /// ones are ignored.
    pub fn add<P: Ordering>(
        &mut self,
        from: ValidatorId,
        vote: Vote<S>,
        needed: usize,
        cx: &mut Validator<'_, '_, P>,
    ) -> Result<Option<Quorum<S>>, Reject> {
        self.add_weighed(from, vote, 1, needed as u64, cx)
    }

    /// Like [`add`](Self::add), until the votes have the stake of a quorum.
    pub fn add_to_quorum<P: Ordering>(
        &mut self,
        from: ValidatorId,
        vote: Vote<S>,
        cx: &mut Validator<'_, '_, P>,
    ) -> Result<Option<Quorum<S>>, Reject> {
        self.add_weighed(from, vote, cx.stakes().of(from), cx.stakes().quorum(), cx)
    }

    fn add_weighed<P: Ordering>(
        &mut self,
        from: ValidatorId,
        vote: Vote<S>,
        weight: u64,
        needed: u64,
        cx: &mut Validator<'_, '_, P>,
    ) -> Result<Option<Quorum<S>>, Reject> {
        let statement = vote.statement;
        let known = self.votes.get(&statement);
        if known.is_some_and(|it| it.weight >= needed || it.signatures.contains_key(&from)) {
            return Ok(None);
        }
        if from != cx.me() {
            vote.check(from, cx)?;
        }
        self.make_room(from, statement, weight);
        let votes = self.votes.entry(statement).or_default();
        votes.add(from, vote.signature, weight);
        Ok((votes.weight >= needed).then(|| {
            let votes = votes.list();
            let signatures = Arc::new(Signatures { votes, verified: Verified::default() });
            Quorum { statement, signatures }
        }))
    }

    pub(crate) fn voters(&self, statement: S) -> impl Iterator<Item = ValidatorId> {
        self.votes.get(&statement).into_iter().flat_map(|votes| votes.signatures.keys().copied())
    }

    /// The greatest statement that has votes.
    pub(crate) fn last(&self) -> Option<S> {
        self.votes.last_key_value().map(|(statement, _)| *statement)
    }

    fn make_room(&mut self, from: ValidatorId, statement: S, weight: u64) {
        let index = usize::from(from.0);
        if self.latest.len() <= index {
            self.latest.resize_with(index + 1, VecDeque::new);
        }
        let latest = &mut self.latest[index];
        latest.push_back(statement);
        if latest.len() > VOTES_KEPT
            && let Some(oldest) = latest.pop_front()
            && let Some(votes) = self.votes.get_mut(&oldest)
        {
            votes.remove(from, weight);
            if votes.signatures.is_empty() {
                self.votes.remove(&oldest);
            }
        }
    }
}

impl Votes {
    fn add(&mut self, from: ValidatorId, signature: Signature, weight: u64) {
        self.signatures.insert(from, signature);
        self.weight += weight;
    }

    fn remove(&mut self, from: ValidatorId, weight: u64) {
        self.signatures.remove(&from);
        self.weight = self.weight.saturating_sub(weight);
    }

    fn list(&self) -> SignatureList {
        self.signatures.iter().map(|(by, signature)| (*by, *signature)).collect()
    }
}

/// No statement can pass for a signature of a ledger block, which has another domain.
fn digest_of<S: Statement>(statement: S, host: &Context<'_>) -> Bytes<32> {
    digest("statement", &(host.tip().header().chain, S::DOMAIN, statement))
}

impl<S> Default for Tally<S> {
    fn default() -> Self {
        Self { votes: BTreeMap::new(), latest: Vec::new() }
    }
}

impl<S: fmt::Debug> fmt::Debug for Vote<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.statement.fmt(f)
    }
}

impl<S: fmt::Debug> fmt::Debug for Quorum<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} votes for {:?}", self.signatures.votes.len(), self.statement)
    }
}
