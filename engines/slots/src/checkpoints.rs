//! Checkpoints, and the links that justify and finalize them (Buterin and Griffith, "Casper the
//! Friendly Finality Gadget", 2017, section 2). A header has the votes, so that every peer can
//! follow the rule.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{
    BlockId, BlockTree, Bytes, Header, SharedHeader, Signature, ValidatorId, digest, seal_of,
};

use crate::{Rule, slot_at, stake_of, total_stake};

/// An epoch, and the last block up to its first slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checkpoint {
    pub(crate) epoch: u64,
    pub(crate) id: BlockId,
}

/// What a validator votes for: a step from a justified checkpoint to a later one on the same chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    pub(crate) source: Checkpoint,
    pub(crate) target: Checkpoint,
}

impl Link {
    /// What a vote signs, on the chain to which `header` belongs.
    pub(crate) fn digest(&self, header: &Header) -> Bytes<32> {
        digest("checkpoint vote", &(header.chain, self))
    }
}

/// What a header says about the checkpoints of its chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Seal {
    pub(crate) justified: Checkpoint,
    pub(crate) finalized: Checkpoint,
    /// The supermajority link that this block adds, with its votes in the order of the validators.
    link: Option<(Link, Vec<(ValidatorId, Signature)>)>,
}

impl Seal {
    /// The seal of a header in the tree. The genesis is justified and final.
    pub(crate) fn of(header: &Header, tree: &BlockTree) -> Self {
        let genesis = Checkpoint { epoch: 0, id: tree.genesis().id() };
        seal_of(header).unwrap_or(Self { justified: genesis, finalized: genesis, link: None })
    }

    pub(crate) fn epochs_justified(&self) -> u64 {
        self.link
            .as_ref()
            .map_or(0, |(link, _)| link.target.epoch.saturating_sub(link.source.epoch))
    }

    /// Whether a child of `parent` in this slot may have this seal.
    pub(crate) fn follows(
        &self,
        config: &Rule,
        tree: &BlockTree,
        parent: &SharedHeader,
        slot: u64,
    ) -> bool {
        let is_proved = |(link, votes): &(Link, Vec<(ValidatorId, Signature)>)| {
            let message = link.digest(parent);
            let is_signed = |(by, signature): &(ValidatorId, Signature)| {
                config
                    .validators
                    .get(usize::from(by.0))
                    .is_some_and(|key| key.verify(message.as_slice(), signature))
            };
            open_links(config, tree, parent, slot).any(|open| open == *link)
                && votes.is_sorted_by(|one, next| one.0 < next.0)
                && is_supermajority(config, votes)
                && votes.iter().all(is_signed)
        };
        *self == Self::of(parent, tree).child(self.link.clone())
            && self.link.as_ref().is_none_or(is_proved)
    }

    /// A link justifies its target. If that is in the very next epoch, it also finalizes its
    /// source.
    fn child(self, link: Option<(Link, Vec<(ValidatorId, Signature)>)>) -> Self {
        let Some((Link { source, target }, _)) = link else { return Self { link, ..self } };
        let is_direct = target.epoch.checked_sub(source.epoch) == Some(1);
        Self { justified: target, finalized: if is_direct { source } else { self.finalized }, link }
    }
}

/// The seal for a child of `parent`, with a link if the votes suffice for one.
pub(crate) fn seal_after(
    config: &Rule,
    tree: &BlockTree,
    parent: &SharedHeader,
    slot: u64,
    votes: &BTreeMap<ValidatorId, (Link, Signature)>,
) -> Seal {
    let with_votes = |link: Link| {
        let mut votes: Vec<_> = votes
            .iter()
            .filter(|(_, vote)| vote.0 == link)
            .map(|(by, vote)| (*by, vote.1))
            .collect();
        // The largest stakes first, because a header has room for two thirds of the validators
        // only.
        votes.sort_by_key(|(by, _)| Reverse(stake_of(config, *by)));
        votes.truncate((1..=votes.len()).find(|count| is_supermajority(config, &votes[..*count]))?);
        votes.sort_by_key(|(by, _)| *by);
        Some((link, votes))
    };
    Seal::of(parent, tree).child(open_links(config, tree, parent, slot).find_map(with_votes))
}

/// The checkpoint of an epoch on the chain that ends with `tip`.
pub(crate) fn checkpoint(
    config: &Rule,
    tree: &BlockTree,
    tip: &SharedHeader,
    epoch: u64,
) -> Checkpoint {
    let first_slot = epoch * config.params.epoch_slots;
    let block = tree.ancestry(&tip.id()).find(|header| slot_at(config, header.time) <= first_slot);
    Checkpoint { epoch, id: block.map_or(tree.genesis().id(), |header| header.id()) }
}

/// The links that a child of `parent` in this slot may add: to the last checkpoint before it, or to
/// the one before that.
fn open_links(
    config: &Rule,
    tree: &BlockTree,
    parent: &SharedHeader,
    slot: u64,
) -> impl Iterator<Item = Link> {
    let source = Seal::of(parent, tree).justified;
    let last = (slot - 1) / config.params.epoch_slots;
    let epochs = (last.saturating_sub(1).max(source.epoch + 1)..=last).rev();
    epochs.map(move |epoch| Link { source, target: checkpoint(config, tree, parent, epoch) })
}

fn is_supermajority(config: &Rule, votes: &[(ValidatorId, Signature)]) -> bool {
    3 * votes.iter().map(|(by, _)| stake_of(config, *by)).sum::<u64>() > 2 * total_stake(config)
}
