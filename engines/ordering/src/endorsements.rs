//! Collects a quorum's signatures for each ledger block. They are no part of the protocol.
//!
//! A validator sends its endorsement to the block's *collector*, which is the author of the
//! committed vertex, and that sends the certificate to all. If none comes, the endorsement goes to
//! all.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{
    Block, BlockId, Bytes, Certificate, Context, Height, Reject, Signature, SignatureList, Time,
    ValidatorId, Verified, commit_digest,
};

use crate::adapter::Timer;
use crate::blocks::{NewBlock, UNCERTIFIED_MAX};
use crate::message::Message;
use crate::step::Step;

/// The most endorsements of a message.
const ENDORSEMENTS_MAX: usize = 8;

/// A validator's signature of a block that it has executed.
#[derive(Clone, Serialize, Deserialize)]
pub struct Endorsement(Arc<Signed<Signature, ValidatorId>>);

/// The endorsements of a quorum.
#[derive(Clone, Serialize, Deserialize)]
pub struct Certified(Arc<Signed<SignatureList, ()>>);

#[derive(Serialize, Deserialize)]
#[serde(bound(serialize = "T: Serialize", deserialize = "T: Deserialize<'de>"))]
struct Signed<T, S> {
    height: Height,
    id: BlockId,
    by: T,
    #[serde(skip)]
    verified: Verified<S>,
}

#[derive(Debug, Default)]
pub(crate) struct Endorsements {
    /// What is known of the blocks after the tip.
    heights: BTreeMap<Height, Collection>,
    /// This validator's latest, the newest first. Others may need them after it has the
    /// certificate.
    own: VecDeque<Endorsement>,
    is_timer_set: bool,
}

#[derive(Debug, Default)]
struct Collection {
    endorsements: BTreeMap<ValidatorId, Endorsement>,
    certificate: Option<Certified>,
    /// Whether this validator is the collector, and has not sent the certificate.
    is_owed: bool,
    /// When its own endorsement goes to all.
    due: Option<Time>,
    /// Whether an endorsement has differed from this validator's own.
    has_conflict: bool,
}

impl Endorsements {
    pub(crate) fn on_tip(&mut self, tip: Height) {
        self.heights = self.heights.split_off(&tip.next());
    }
}

impl Step<'_, '_> {
    /// Signs the blocks that this validator has just executed.
    pub(crate) fn endorse(&mut self, blocks: &[NewBlock]) {
        let mut by_collector: BTreeMap<Option<ValidatorId>, Vec<Endorsement>> = BTreeMap::new();
        for &NewBlock { height, id, collector } in blocks {
            let by = self.host.sign(&digest_of(height, id, self.host));
            let own = Endorsement(Signed::new(height, id, by));
            let endorsements = &mut self.core.endorsements;
            endorsements.own.truncate(UNCERTIFIED_MAX - 1);
            endorsements.own.push_front(own.clone());
            let collection = endorsements.heights.entry(height).or_default();
            collection.is_owed = collector == self.me;
            collection.due = Some(self.host.now + self.core.pacemaker.patience());
            self.collect(self.me, &own);
            if collector != self.me {
                let to = Some(collector).filter(|collector| self.host.is_connected(*collector));
                by_collector.entry(to).or_default().push(own);
            }
        }
        for (to, endorsements) in by_collector {
            self.send_endorsements(to, &endorsements);
        }
        if !blocks.is_empty() {
            self.set_endorsement_timer();
        }
    }

    pub(crate) fn on_endorsements(
        &mut self,
        from: ValidatorId,
        endorsements: &[Endorsement],
    ) -> Result<(), Reject> {
        if endorsements.len() > ENDORSEMENTS_MAX {
            return Err(Reject::TooMany);
        }
        for endorsement in endorsements {
            let Signed { height, id, ref by, ref verified } = *endorsement.0;
            let collection = self.core.endorsements.heights.get(&height);
            let known = collection.and_then(|it| it.endorsements.get(&from)).map(|it| it.0.id);
            if self.lacks_certificate(height) && known != Some(id) {
                self.host.verify_once(verified, from, |host| {
                    let is_signed = host.verify(from, &digest_of(height, id, host), by);
                    if is_signed { Ok(()) } else { Err(Reject::VoteSignature) }
                })?;
                self.collect(from, endorsement);
            }
        }
        Ok(())
    }

    /// The sender has waited for its collector in vain. Those that have not will not send their
    /// endorsements to all, so they answer.
    pub(crate) fn on_uncertified(
        &mut self,
        from: ValidatorId,
        endorsements: &[Endorsement],
    ) -> Result<(), Reject> {
        let is_answered = |own: &&Endorsement| {
            !self.lacks_certificate(own.0.height)
                && endorsements.iter().take(ENDORSEMENTS_MAX).any(|it| it.0.id == own.0.id)
        };
        let answer = Vec::from_iter(self.core.endorsements.own.iter().filter(is_answered).cloned());
        self.on_endorsements(from, endorsements)?;
        self.send_endorsements(Some(from), &answer);
        Ok(())
    }

    pub(crate) fn on_certified(&mut self, certificate: Certified) -> Result<(), Reject> {
        let Signed { height, id, ref by, ref verified } = *certificate.0;
        if !self.lacks_certificate(height) {
            return Ok(());
        }
        let stakes = &self.core.stakes;
        self.host.verify_once(verified, (), |host| {
            let is_valid = by.is_sorted_by(|one, other| one.0 < other.0)
                && stakes.is_quorum(by.iter().map(|(signer, _)| *signer))
                && host.verify_all(&digest_of(height, id, host), by);
            if is_valid { Ok(()) } else { Err(Reject::VoteCertificate) }
        })?;
        self.core.endorsements.heights.entry(height).or_default().certificate = Some(certificate);
        Ok(())
    }

    pub(crate) fn on_endorsement_timer(&mut self) {
        let now = self.host.now;
        let mut overdue = Vec::new();
        for collection in self.core.endorsements.heights.values_mut() {
            if collection.due.take_if(|due| *due <= now).is_some()
                && collection.certificate.is_none()
            {
                overdue.extend(collection.endorsements.get(&self.me).cloned());
            }
        }
        for part in overdue.chunks(ENDORSEMENTS_MAX) {
            self.broadcast(Message::LateEndorsement(part.into()));
        }
        self.core.endorsements.is_timer_set = false;
        self.set_endorsement_timer();
    }

    /// Sends a validator that waits the endorsements of its next blocks again.
    pub(crate) fn resend_endorsements(&mut self, to: ValidatorId, its_tip: Height) {
        let own = self.core.endorsements.own.iter().rev().filter(|own| own.0.height > its_tip);
        let next = Vec::from_iter(own.take(ENDORSEMENTS_MAX).cloned());
        self.send_endorsements(Some(to), &next);
    }

    /// The block after the tip, if a quorum has signed it.
    pub(crate) fn next_certified(&self) -> Option<Block> {
        let block = self.core.blocks.uncertified().next()?;
        let collection = self.core.endorsements.heights.get(&block.height())?;
        let certificate = collection.certificate.as_ref().filter(|it| it.0.id == block.id())?;
        // A collector may have sent more signatures than a seal holds.
        let mut missing = self.core.stakes.quorum();
        let needed = certificate.0.by.iter().take_while(|(signer, _)| {
            let is_needed = missing > 0;
            missing = missing.saturating_sub(self.core.stakes.of(*signer));
            is_needed
        });
        let votes = needed.map(|(signer, signature)| (signer.0, *signature)).collect();
        let certificate = Certificate::of_verified_votes(0, block.height(), block.id(), votes);
        Some(block.with_certificate(certificate))
    }

    /// Adds a valid endorsement. A collector sends the certificate as soon as it has one.
    fn collect(&mut self, from: ValidatorId, endorsement: &Endorsement) {
        let Signed { height, id, .. } = *endorsement.0;
        let smallest_quorum = self.core.smallest_quorum;
        let collection = self.core.endorsements.heights.entry(height).or_default();
        collection.endorsements.insert(from, endorsement.clone());
        let matching = collection.endorsements.iter().filter(|(_, it)| it.0.id == id);
        if collection.certificate.is_none()
            && collection.endorsements.len() >= smallest_quorum
            && self.core.stakes.is_quorum(matching.clone().map(|(signer, _)| *signer))
        {
            let by = matching.map(|(signer, it)| (*signer, it.0.by)).collect();
            collection.certificate = Some(Certified(Signed::new(height, id, by)));
        }
        if let Some(certificate) = collection.certificate.as_ref().filter(|_| collection.is_owed) {
            collection.is_owed = false;
            self.border.send(None, Message::EndorsedBlock(certificate.clone()), self.host);
        }
        let Some(own) = collection.endorsements.get(&self.me).map(|it| it.0.id) else { return };
        let differs = if from == self.me {
            collection.endorsements.values().any(|it| it.0.id != own)
        } else {
            id != own
        };
        if differs && !collection.has_conflict {
            collection.has_conflict = true;
            self.host.count(if self.core.policy.is_probabilistic {
                "conflicting commits"
            } else {
                "conflicting endorsements"
            });
        }
        if collection.has_conflict {
            let all = collection.endorsements.iter().map(|(signer, it)| (*signer, it.0.id));
            let all = all.collect::<BTreeMap<_, _>>();
            self.check_endorsements(height, own, &all);
        }
    }

    /// Whether a height is after the tip, not too far, and has no certificate yet.
    fn lacks_certificate(&self, height: Height) -> bool {
        let ahead = height.0.saturating_sub(self.host.tip().height().0);
        (1..=2 * UNCERTIFIED_MAX as u64).contains(&ahead)
            && self.core.endorsements.heights.get(&height).is_none_or(|it| it.certificate.is_none())
    }

    fn send_endorsements(&mut self, to: Option<ValidatorId>, endorsements: &[Endorsement]) {
        for part in endorsements.chunks(ENDORSEMENTS_MAX) {
            self.border.send(to, Message::Endorsement(part.into()), self.host);
        }
    }

    fn set_endorsement_timer(&mut self) {
        let endorsements = &mut self.core.endorsements;
        if !endorsements.is_timer_set
            && let Some(due) = endorsements.heights.values().filter_map(|it| it.due).min()
        {
            endorsements.is_timer_set = true;
            self.host.set_timer(Timer::Endorsement, due);
        }
    }
}

impl<T, S> Signed<T, S> {
    fn new(height: Height, id: BlockId, by: T) -> Arc<Self> {
        Arc::new(Self { height, id, by, verified: Verified::default() })
    }
}

impl fmt::Debug for Endorsement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "block {:?} at height {}", self.0.id, self.0.height.0)
    }
}

impl fmt::Debug for Certified {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} endorsements at height {}", self.0.by.len(), self.0.height.0)
    }
}

fn digest_of(height: Height, id: BlockId, cx: &Context<'_>) -> Bytes<32> {
    commit_digest(cx.tip().header().chain, 0, height, id)
}
