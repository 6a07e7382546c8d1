//! Checkpoints, and the links that justify and finalize them (Buterin and Griffith, "Casper the
//! Friendly Finality Gadget", 2017, section 2). A header has the votes, so that every peer can
//! follow the rule. If they do not fit into one, several headers share them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cmp::Reverse;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{
    BlockId, BlockTree, Bytes, Header, SharedHeader, Signature, ValidatorId, digest, era_ancestry,
    seal_of,
};

use crate::{Rule, slot_at, stake_of, total_stake};

/// The votes that fit into a seal.
const VOTES_MAX: usize = 90;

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
    /// Votes for a link, in the order of the validators. With those of earlier blocks they are a
    /// supermajority, or else they fill the seal.
    link: Option<(Link, Votes)>,
}

type Votes = Vec<(ValidatorId, Signature)>;

impl Seal {
    /// The seal of a header in the tree. The first block of the era has none, and is justified and
    /// final.
    pub(crate) fn of(header: &SharedHeader) -> Self {
        let first = Checkpoint { epoch: 0, id: header.id() };
        seal_of(header).unwrap_or(Self { justified: first, finalized: first, link: None })
    }

    pub(crate) fn epochs_justified(&self) -> u64 {
        let link = self.link.as_ref().filter(|(link, _)| link.target == self.justified);
        link.map_or(0, |(link, _)| link.target.epoch.saturating_sub(link.source.epoch))
    }

    pub(crate) fn vote_count(&self) -> usize {
        self.link.as_ref().map_or(0, |(_, votes)| votes.len())
    }

    /// Whether a child of `parent` in this slot may have this seal.
    pub(crate) fn follows(
        &self,
        config: &Rule,
        tree: &BlockTree,
        parent: &SharedHeader,
        slot: u64,
    ) -> bool {
        let before = Self::of(parent);
        let Some((link, votes)) = &self.link else { return *self == Self { link: None, ..before } };
        if !open_links(config, tree, parent, slot).any(|open| open == *link) {
            return false;
        }
        let message = link.digest(parent);
        let is_signed = |(by, signature): &(ValidatorId, Signature)| {
            let key = config.validators.get(usize::from(by.0));
            key.is_some_and(|key| key.verify(message.as_slice(), signature))
        };
        let mut voters = earlier_voters(config, tree, parent, *link);
        voters.extend(votes.iter().map(|(by, _)| *by));
        let is_complete = is_supermajority(config, &voters);
        *self == before.child(*link, votes.clone(), is_complete)
            && (is_complete || votes.len() == VOTES_MAX)
            && votes.is_sorted_by(|one, next| one.0 < next.0)
            && votes.iter().all(is_signed)
    }

    /// A complete link justifies its target. If that is in the very next epoch, it also finalizes
    /// its source.
    fn child(self, link: Link, votes: Votes, is_complete: bool) -> Self {
        let Link { source, target } = link;
        let is_direct = target.epoch.checked_sub(source.epoch) == Some(1);
        Self {
            justified: if is_complete { target } else { self.justified },
            finalized: if is_complete && is_direct { source } else { self.finalized },
            link: Some((link, votes)),
        }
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
    let before = Seal::of(parent);
    let with_votes = |link: Link| {
        let mut voters = earlier_voters(config, tree, parent, link);
        let new = votes.iter().filter(|(by, vote)| vote.0 == link && !voters.contains(by));
        let mut new: Votes = new.map(|(by, vote)| (*by, vote.1)).collect();
        // The largest stakes first, because they need the least room.
        new.sort_by_key(|(by, _)| Reverse(stake_of(config, *by)));
        let needed = 1 + new.iter().position(|(by, _)| {
            voters.insert(*by);
            is_supermajority(config, &voters)
        })?;
        new.truncate(needed.min(VOTES_MAX));
        new.sort_by_key(|(by, _)| *by);
        Some(before.clone().child(link, new, needed <= VOTES_MAX))
    };
    let seal = open_links(config, tree, parent, slot).find_map(with_votes);
    seal.unwrap_or(Seal { link: None, ..before })
}

/// The validators whose votes for a link are in the chain that ends with `tip`.
fn earlier_voters(
    config: &Rule,
    tree: &BlockTree,
    tip: &SharedHeader,
    link: Link,
) -> BTreeSet<ValidatorId> {
    let first_slot = link.target.epoch * config.params.epoch_slots;
    let headers = era_ancestry(tree, &tip.id());
    let since_target = headers.take_while(|header| slot_at(config, header.time) > first_slot);
    let links = since_target.filter_map(|header| Seal::of(header).link);
    links
        .filter(|(other, _)| *other == link)
        .flat_map(|(_, votes)| votes)
        .map(|(by, _)| by)
        .collect()
}

/// The checkpoint of an epoch on the chain that ends with `tip`.
pub(crate) fn checkpoint(
    config: &Rule,
    tree: &BlockTree,
    tip: &SharedHeader,
    epoch: u64,
) -> Checkpoint {
    let first_slot = epoch * config.params.epoch_slots;
    let headers = || era_ancestry(tree, &tip.id());
    let block = headers().find(|header| slot_at(config, header.time) <= first_slot);
    // An era may begin in the middle of an epoch.
    let block = block.or_else(|| headers().last()).expect("the tip is in the tree");
    Checkpoint { epoch, id: block.id() }
}

/// The links that a child of `parent` in this slot may add: to the last checkpoint before it, or to
/// the one before that.
fn open_links(
    config: &Rule,
    tree: &BlockTree,
    parent: &SharedHeader,
    slot: u64,
) -> impl Iterator<Item = Link> {
    let source = Seal::of(parent).justified;
    let last = (slot - 1) / config.params.epoch_slots;
    let epochs = (last.saturating_sub(1).max(source.epoch + 1)..=last).rev();
    epochs.map(move |epoch| Link { source, target: checkpoint(config, tree, parent, epoch) })
}

fn is_supermajority(config: &Rule, voters: &BTreeSet<ValidatorId>) -> bool {
    3 * voters.iter().map(|by| stake_of(config, *by)).sum::<u64>() > 2 * total_stake(config)
}
