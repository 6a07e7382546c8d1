//! A replica's neighbours: what each of them has announced, sent and been asked for.
//!
//! A simulation has tens of thousands of replicas with several neighbours each. To save memory, the
//! part of a neighbour's state that is usually empty is allocated only when it is needed.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{BlockId, BlockNode, BlockTree, NodeIndex, TxId, U256};
use synod_machine::{Bytes, PeerId, Time};

use super::Presync;
use crate::message::ChainTip;

/// How long a neighbour gets no requests after a failure: it did not answer, or did not have what
/// it announced. The pause doubles with each further failure in a row. It always ends, because all
/// neighbours may have been unreachable for a while.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// The maximum number of doublings. The longest pause is therefore 40 s.
const RETRY_DOUBLINGS_MAX: u32 = 3;

/// The state of one neighbour.
#[derive(Debug)]
pub(crate) struct Neighbour {
    pub(crate) peer: PeerId,
    /// The tip that the neighbour last announced, if that block was in the tree.
    claimed_tip: Option<NodeIndex>,
    /// The best header or block that the neighbour sent. The neighbour has all its ancestors, too.
    received_tip: Option<NodeIndex>,
    /// When this replica last announced its own tip to the neighbour.
    pub(crate) tip_sent_at: Time,
    /// The number of blocks that were requested from the neighbour and have not arrived.
    pub(crate) requested_blocks: u32,
    /// Whether the neighbour has announced a tip since the one with which it greeted.
    pub(crate) announces: bool,
    rare: Option<Box<RareState>>,
}

/// The part of a neighbour's state that is usually empty.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct RareState {
    /// The tip that the neighbour last announced, if that block was not in the tree.
    unknown_tip: Option<ChainTip>,
    /// When the pending request for headers was sent.
    pub(crate) headers_requested_at: Option<Time>,
    /// Whether a request for headers has expired, whose answer may still arrive.
    pub(super) owes_headers: bool,
    /// The number of failures in a row.
    failures: u32,
    /// The neighbour gets no requests before this time.
    paused_until: Time,
    /// The number of new headers that the neighbour has sent since the connection opened, where
    /// they cost nothing.
    pub(crate) free_headers: u64,
    /// A branch of the neighbour that has to show its work before its headers are stored.
    pub(super) presync: Option<Presync>,
    /// A block that the neighbour announced and did not send in time. Until the neighbour sends a
    /// block, it gets no more requests for headers.
    pub(crate) withheld_block: Option<BlockId>,
    /// Transactions that were requested from the neighbour and have not arrived.
    pub(crate) requested_payments: BTreeSet<TxId>,
}

impl Neighbour {
    /// The state that is usually empty.
    pub(crate) fn rare(&self) -> &RareState {
        const EMPTY: &RareState = &RareState {
            unknown_tip: None,
            headers_requested_at: None,
            owes_headers: false,
            failures: 0,
            paused_until: Time::ZERO,
            free_headers: 0,
            presync: None,
            withheld_block: None,
            requested_payments: BTreeSet::new(),
        };
        self.rare.as_deref().unwrap_or(EMPTY)
    }

    /// The state that is usually empty. Allocates it if necessary.
    pub(crate) fn rare_mut(&mut self) -> &mut RareState {
        self.rare.get_or_insert_default()
    }

    /// Records the tip that the neighbour announced. `index` is the block's index, if the block is
    /// in the tree. Returns whether the neighbour's previous announcement had the same tip.
    pub(crate) fn set_claimed_tip(&mut self, tip: ChainTip, index: Option<NodeIndex>) -> bool {
        let is_repeated = match index {
            Some(_) => self.claimed_tip == index,
            None => self.unknown_tip().is_some_and(|previous| previous.tip == tip.tip),
        };
        self.announces |= self.claimed_tip.is_some();
        self.claimed_tip = index;
        if index.is_none() {
            self.rare_mut().unknown_tip = Some(tip);
        } else if let Some(rare) = &mut self.rare {
            rare.unknown_tip = None;
            if **rare == RareState::default() {
                self.rare = None;
            }
        }
        is_repeated
    }

    /// Records a header or block that the neighbour sent, if it is better than the recorded one.
    pub(crate) fn raise_received_tip(&mut self, tree: &BlockTree, index: NodeIndex) {
        if self
            .received_tip
            .is_none_or(|previous| tree.at(previous).weight() < tree.at(index).weight())
        {
            self.received_tip = Some(index);
        }
    }

    /// Records a header or block that the neighbour sent, even if it is worse than the recorded
    /// one.
    pub(crate) fn set_received_tip(&mut self, index: NodeIndex) {
        self.received_tip = Some(index);
    }

    /// The tip that the neighbour last announced, if that block was not in the tree.
    pub(crate) fn unknown_tip(&self) -> Option<&ChainTip> {
        self.rare().unknown_tip.as_ref()
    }

    /// The best tip that the neighbour has, judging by its last announcement and by what it sent.
    /// An announced tip that is not in the tree takes precedence.
    pub(crate) fn best_tip(&self, tree: &BlockTree) -> Option<ChainTip> {
        if let Some(tip) = self.unknown_tip() {
            return Some(*tip);
        }
        let best = self.tip_indices().max_by_key(|&index| tree.at(index).weight())?;
        let node = tree.at(best);
        Some(ChainTip {
            tip: node.id(),
            height: node.height(),
            work: Bytes(node.weight().to_be_bytes()),
        })
    }

    /// The total weight of the chain that the neighbour last announced.
    pub(crate) fn claimed_work(&self, tree: &BlockTree) -> U256 {
        match (self.unknown_tip(), self.claimed_tip) {
            (Some(tip), _) => U256::from_be_bytes(tip.work.0),
            (None, Some(index)) => tree.at(index).weight(),
            (None, None) => U256::ZERO,
        }
    }

    /// The total weight of the chain that the neighbour last announced or of the chain that it
    /// sent, whichever is greater.
    pub(crate) fn known_work(&self, tree: &BlockTree) -> U256 {
        let received = self.received_tip.map_or(U256::ZERO, |index| tree.at(index).weight());
        received.max(self.claimed_work(tree))
    }

    /// Whether the neighbour should have a block, judging by its last announcement and by what it
    /// sent.
    pub(crate) fn should_have(&self, tree: &BlockTree, id: &BlockId) -> bool {
        self.tips(tree).any(|tip| tree.is_on_chain(id, &tip.id()))
    }

    /// The tip that the neighbour last announced, if it is in the tree by now.
    pub(super) fn claimed<'a>(&self, tree: &'a BlockTree) -> Option<&'a BlockNode> {
        match self.claimed_tip {
            Some(index) => Some(tree.at(index)),
            None => tree.get(&self.unknown_tip()?.tip),
        }
    }

    /// The known ends of the chains that the neighbour has announced and sent.
    pub(super) fn tips<'a>(
        &self,
        tree: &'a BlockTree,
    ) -> impl Iterator<Item = &'a BlockNode> + use<'a> {
        self.claimed(tree).into_iter().chain(self.received_tip.map(|index| tree.at(index)))
    }

    /// Whether the neighbour gets no requests at the moment because of its failures.
    pub(crate) fn is_paused(&self, now: Time) -> bool {
        now < self.rare().paused_until
    }

    /// Pauses requests to the neighbour, unless they are paused already.
    pub(crate) fn note_failure(&mut self, now: Time) {
        if !self.is_paused(now) {
            let rare = self.rare_mut();
            rare.paused_until = now + RETRY_DELAY * (1 << rare.failures.min(RETRY_DOUBLINGS_MAX));
            rare.failures = rare.failures.saturating_add(1);
        }
    }

    /// Whether the neighbour has claimed a chain that it did not show when it was asked.
    pub(crate) fn has_failed_to_show_tip(&self) -> bool {
        self.unknown_tip().is_some() && self.rare().failures > 0
    }

    /// Forgets the neighbour's failures, because it has answered a request.
    pub(crate) fn clear_failures(&mut self) {
        if let Some(rare) = &mut self.rare {
            rare.failures = 0;
        }
    }

    /// Replaces the set of transactions that are requested from the neighbour.
    pub(crate) fn set_requested_payments(&mut self, payments: BTreeSet<TxId>) {
        if self.rare.is_some() || !payments.is_empty() {
            self.rare_mut().requested_payments = payments;
        }
    }

    fn tip_indices(&self) -> impl Iterator<Item = NodeIndex> {
        [self.claimed_tip, self.received_tip].into_iter().flatten()
    }
}

/// All neighbours, sorted by peer. There are few, so a vector takes less memory than a tree.
#[derive(Debug, Default)]
pub(crate) struct Neighbours(Vec<Neighbour>);

impl Neighbours {
    pub(crate) fn get(&self, peer: PeerId) -> Option<&Neighbour> {
        self.find(peer).ok().map(|position| &self.0[position])
    }

    pub(crate) fn get_mut(&mut self, peer: PeerId) -> Option<&mut Neighbour> {
        self.find(peer).ok().map(|position| &mut self.0[position])
    }

    pub(crate) fn contains(&self, peer: PeerId) -> bool {
        self.find(peer).is_ok()
    }

    /// Adds a neighbour, unless it exists.
    pub(crate) fn insert(&mut self, peer: PeerId) {
        if let Err(position) = self.find(peer) {
            let neighbour = Neighbour {
                peer,
                claimed_tip: None,
                received_tip: None,
                tip_sent_at: Time::ZERO,
                requested_blocks: 0,
                announces: false,
                rare: None,
            };
            self.0.insert(position, neighbour);
        }
    }

    /// Removes a neighbour. Returns whether it existed.
    pub(crate) fn remove(&mut self, peer: PeerId) -> bool {
        let position = self.find(peer);
        if let Ok(position) = position {
            self.0.remove(position);
        }
        position.is_ok()
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Neighbour> {
        self.0.iter()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Neighbour> {
        self.0.iter_mut()
    }

    /// The cache lines of the list, or of as much as a peer with a usual number of neighbours has.
    pub(crate) fn hot_memory(&self) -> impl Iterator<Item = *const u8> {
        synod_machine::cache_lines(&self.0).take(10)
    }

    pub(crate) fn peers(&self) -> Vec<PeerId> {
        self.iter().map(|neighbour| neighbour.peer).collect()
    }

    /// The position of a neighbour, or `Err` with the position at which to insert it.
    fn find(&self, peer: PeerId) -> Result<usize, usize> {
        // In a simulated committee all other nodes are neighbours, and a search would miss the
        // cache several times for each vote.
        let number = peer.0 as usize;
        for guess in [number, number.wrapping_sub(1)] {
            if self.0.get(guess).is_some_and(|neighbour| neighbour.peer == peer) {
                return Ok(guess);
            }
        }
        self.0.binary_search_by_key(&peer, |neighbour| neighbour.peer)
    }
}
