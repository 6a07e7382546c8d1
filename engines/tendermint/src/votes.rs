//! Prevotes and precommits, and the counting of them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{
    Block, BlockId, Bytes, Context, Height, Signature, Stakes, ValidatorId, commit_digest, digest,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Kind {
    Prevote,
    Precommit,
}

/// A signed vote for a block, or for nil.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    pub(crate) kind: Kind,
    pub(crate) height: Height,
    pub(crate) round: u64,
    pub(crate) id: Option<BlockId>,
    pub(crate) by: ValidatorId,
    pub(crate) signature: Signature,
}

impl Vote {
    /// What is signed. Precommits for a block are the votes of its certificate.
    pub(crate) fn digest(&self, cx: &Context<'_>) -> Bytes<32> {
        let chain = cx.chain().era_id();
        let Self { kind, height, round, id, .. } = *self;
        match (kind, id) {
            (Kind::Precommit, Some(id)) => commit_digest(chain, round, height, id),
            (Kind::Precommit, None) | (Kind::Prevote, _) => {
                digest("tendermint vote", &(chain, kind, height, round, id))
            }
        }
    }

    pub(crate) fn is_signed(&self, cx: &mut Context<'_>) -> bool {
        cx.verify(self.by, &self.digest(cx), &self.signature)
    }
}

/// The prevotes of a quorum for one block in one round.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Polka {
    pub(crate) round: u64,
    pub(crate) signatures: Signatures,
}

/// Signatures with the indices of their validators, in ascending order.
pub(crate) type Signatures = Vec<(u8, Signature)>;

fn signers(signatures: &Signatures) -> impl Iterator<Item = ValidatorId> + '_ {
    signatures.iter().map(|(by, _)| ValidatorId(*by))
}

impl Polka {
    pub(crate) fn proves(&self, block: &Block, stakes: &Stakes, cx: &mut Context<'_>) -> bool {
        let kind = Kind::Prevote;
        let height = block.height();
        let round = self.round;
        let id = Some(block.id());
        let vote = |&(by, signature): &(u8, Signature)| Vote {
            kind,
            height,
            round,
            id,
            by: ValidatorId(by),
            signature,
        };
        stakes.is_quorum(signers(&self.signatures))
            && self.signatures.is_sorted_by(|one, next| one.0 < next.0)
            && self.signatures.iter().all(|signature| vote(signature).is_signed(cx))
    }
}

/// The valid votes that a validator knows.
#[derive(Debug)]
pub(crate) struct Votes {
    stakes: Stakes,
    tallies: BTreeMap<Stage, Tally>,
    rounds: BTreeMap<Height, Rounds>,
}

/// The votes of a stage. The rules ask for the sums after each message.
#[derive(Debug, Default)]
struct Tally {
    votes: BTreeMap<ValidatorId, Vec<Vote>>,
    /// The stake that has voted.
    stake: u64,
    /// The stake that has voted for each block, and for nil.
    stake_for: BTreeMap<Option<BlockId>, u64>,
}

/// How far the validators have come at a height.
#[derive(Debug, Default)]
struct Rounds {
    /// The latest round in which each has voted, unless that is round 0.
    latest: BTreeMap<ValidatorId, u64>,
    /// The stake of those validators, by that round.
    stake_in: BTreeMap<u64, u64>,
}

/// The prevotes or the precommits of a round. Earlier stages are smaller.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Stage {
    height: Height,
    round: u64,
    kind: Kind,
}

impl Stage {
    const fn of(vote: &Vote) -> Self {
        Self { height: vote.height, round: vote.round, kind: vote.kind }
    }
}

/// The votes of one validator that a tally keeps. A faulty one's second vote may be the one that
/// others have counted.
const EQUIVOCATIONS_MAX: usize = 2;

impl Votes {
    pub(crate) const fn new(stakes: Stakes) -> Self {
        Self { stakes, tallies: BTreeMap::new(), rounds: BTreeMap::new() }
    }

    /// The maximum number of votes that [`recent`](Self::recent) returns.
    pub(crate) const fn recent_max(validators: usize) -> usize {
        4 * EQUIVOCATIONS_MAX * validators
    }

    pub(crate) fn has(&self, vote: &Vote) -> bool {
        let known = self.tallies.get(&Stage::of(vote)).and_then(|tally| tally.votes.get(&vote.by));
        known.is_some_and(|known| {
            known.len() == EQUIVOCATIONS_MAX || known.iter().any(|known| known.id == vote.id)
        })
    }

    pub(crate) fn insert(&mut self, vote: Vote) {
        self.note_round(&vote);
        if self.has(&vote) {
            return;
        }
        let stake = self.stakes.of(vote.by);
        let tally = self.tallies.entry(Stage::of(&vote)).or_default();
        let known = tally.votes.entry(vote.by).or_insert_with(|| Vec::with_capacity(1));
        if known.is_empty() {
            tally.stake += stake;
        }
        known.push(vote);
        *tally.stake_for.entry(vote.id).or_default() += stake;
    }

    pub(crate) fn note_round(&mut self, vote: &Vote) {
        let Rounds { latest, stake_in } = self.rounds.entry(vote.height).or_default();
        if vote.round <= latest.get(&vote.by).copied().unwrap_or(0) {
            return;
        }
        let stake = self.stakes.of(vote.by);
        if let Some(earlier) = latest.insert(vote.by, vote.round) {
            stake_in.entry(earlier).and_modify(|sum| *sum -= stake);
            stake_in.retain(|_, sum| *sum > 0);
        }
        *stake_in.entry(vote.round).or_default() += stake;
    }

    /// Forgets the votes before this round of this height.
    pub(crate) fn forget_before(&mut self, height: Height, round: u64) {
        self.tallies = self.tallies.split_off(&Stage { height, round, kind: Kind::Prevote });
        self.rounds = self.rounds.split_off(&height);
    }

    /// The votes of a round and the one before.
    pub(crate) fn recent(&self, height: Height, round: u64) -> Vec<Vote> {
        let first = Stage { height, round: round.saturating_sub(1), kind: Kind::Prevote };
        let last = Stage { height, round, kind: Kind::Precommit };
        self.tallies
            .range(first..=last)
            .flat_map(|(_, tally)| tally.votes.values().flatten().copied())
            .collect()
    }

    pub(crate) fn has_any_of(&self, height: Height) -> bool {
        self.rounds.contains_key(&height)
    }

    /// The latest round after 0 that more stake has reached than may be faulty: f + 1 in the paper.
    pub(crate) fn round_reached(&self, height: Height) -> Option<u64> {
        let mut sum = 0;
        self.rounds.get(&height)?.stake_in.iter().rev().find_map(|(round, stake)| {
            sum += stake;
            (sum > self.stakes.faulty_max()).then_some(*round)
        })
    }

    /// Who has voted, by what they have voted for.
    pub(crate) fn voters(
        &self,
        height: Height,
        round: u64,
        kind: Kind,
    ) -> BTreeMap<Option<BlockId>, Vec<ValidatorId>> {
        let mut voters: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let tally = self.tallies.get(&Stage { height, round, kind });
        for vote in tally.into_iter().flat_map(|tally| tally.votes.values()).flatten() {
            voters.entry(vote.id).or_default().push(vote.by);
        }
        voters
    }

    /// Whether a quorum has voted, for whatever.
    pub(crate) fn has_quorum(&self, height: Height, round: u64, kind: Kind) -> bool {
        self.tallies
            .get(&Stage { height, round, kind })
            .is_some_and(|tally| tally.stake >= self.stakes.quorum())
    }

    /// What a quorum has voted for, and its signatures.
    pub(crate) fn winner(
        &self,
        height: Height,
        round: u64,
        kind: Kind,
    ) -> Option<(Option<BlockId>, Signatures)> {
        let tally = self.tallies.get(&Stage { height, round, kind })?;
        let (&id, _) = tally.stake_for.iter().find(|(_, stake)| **stake >= self.stakes.quorum())?;
        let votes = tally.votes.values().flatten().filter(|vote| vote.id == id);
        let mut signatures: Signatures = votes.map(|vote| (vote.by.0, vote.signature)).collect();
        let mut stake = 0;
        signatures.retain(|(by, _)| {
            let is_needed = stake < self.stakes.quorum();
            stake += self.stakes.of(ValidatorId(*by));
            is_needed
        });
        Some((id, signatures))
    }
}
