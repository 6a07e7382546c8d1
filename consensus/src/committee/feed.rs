//! Brings decided blocks to the peers that do not vote. The voters have them already.
//!
//! Each follower asks one neighbour, its feeder, to send it every new block. So it gets one copy.
//! Its other neighbours name their tips shortly afterwards. If one of them has a block that did not
//! come, the follower downloads it there, and that neighbour becomes its feeder. This is how
//! Plumtree repairs its tree (Leitão, Pereira and Rodrigues 2007).
//!
//! Where gossip has a tree of its own, there are no feeders, and only the notices remain.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{Block, NodeIndex};
use synod_machine::{PeerId, Time};

use super::links::Links;
use crate::interface::Effects;
use crate::message::Message;
use crate::message::signal::Signal;
use crate::store::ChainStore;
use crate::sync::{Neighbours, claim_of};
use crate::validators::ValidatorId;

/// The time from a new tip until followers hear of it. The feeder's copy should arrive first, also
/// from another continent.
const NOTICE_DELAY: Duration = Duration::from_millis(250);
/// The same for a block that gossip brings, over several hops.
const GOSSIP_NOTICE_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Feed {
    /// Whether gossip brings the blocks.
    is_gossiped: bool,
    /// Whether this replica does not vote.
    is_following: bool,
    feeder: Option<PeerId>,
    /// Whether the feeder was chosen for lack of a better one, and has sent no block yet.
    is_feeder_untried: bool,
    /// Whether a link has opened or closed since the last step.
    has_new_links: bool,
    /// The neighbours that have said that they follow, and whether they want blocks.
    followers: BTreeMap<PeerId, bool>,
    /// The tip of which followers hear next, and when.
    notice: Option<(NodeIndex, Time)>,
    /// A random number, different for each peer.
    extra: u64,
}

/// What a step of the feed works with.
pub(crate) struct Step<'a> {
    pub(crate) store: &'a ChainStore,
    pub(crate) links: &'a Links,
    pub(crate) neighbours: &'a Neighbours,
}

impl Feed {
    pub(super) const fn new(extra: u64) -> Self {
        Self {
            is_gossiped: false,
            is_following: false,
            feeder: None,
            is_feeder_untried: false,
            has_new_links: false,
            followers: BTreeMap::new(),
            notice: None,
            extra,
        }
    }

    pub(crate) const fn leave_blocks_to_gossip(&mut self) {
        self.is_gossiped = true;
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.notice.map(|(_, at)| at)
    }

    pub(crate) fn on_follow(&mut self, from: PeerId, wants_blocks: bool) {
        self.followers.insert(from, wants_blocks);
    }

    /// A validator has connected. If this node is one that follows, the other cannot know that.
    pub(crate) fn on_validator(&mut self, peer: PeerId, links: &Links, out: &mut Effects) {
        self.has_new_links = true;
        if self.is_following && links.me.is_some() {
            out.send(peer, follow(false));
        }
    }

    pub(crate) fn on_peer_down(&mut self, peer: PeerId) {
        self.followers.remove(&peer);
        self.has_new_links |= self.feeder.take_if(|feeder| *feeder == peer).is_some();
    }

    /// A neighbour has sent a block without a request.
    pub(crate) fn on_pushed(&mut self, from: PeerId, out: &mut Effects) {
        if self.feeder == Some(from) {
            self.is_feeder_untried = false;
        } else if self.is_following {
            out.send(from, follow(false));
        }
    }

    /// The tip had to be downloaded from this neighbour. If that is the feeder, it may have missed
    /// the request to be one.
    pub(crate) fn on_downloaded(&mut self, from: PeerId, out: &mut Effects) {
        if self.is_following {
            self.set_feeder(Some(from), out);
            self.is_feeder_untried = false;
        }
    }

    /// Sends a block that was just connected to those who want it.
    pub(crate) fn on_connected(
        &mut self,
        now: Time,
        block: &Block,
        step: &Step<'_>,
        out: &mut Effects,
    ) {
        // While this replica catches up, its followers download the blocks themselves.
        if step.store.tree().best_header().id() == block.id() {
            let wants_block = |peer: &PeerId| self.followers.get(peer) == Some(&true);
            let to = self.lacking(step.store.tip_index(), step).filter(wants_block);
            out.broadcast(to.collect(), Message::Block(block.clone()));
        }
        self.schedule_notice(now, step);
    }

    /// Chooses a feeder if this replica needs one, and sends the notice that is due.
    pub(crate) fn update(
        &mut self,
        now: Time,
        is_following: bool,
        step: &Step<'_>,
        out: &mut Effects,
    ) {
        if core::mem::replace(&mut self.is_following, is_following) != is_following {
            self.has_new_links = true;
            self.set_feeder(None, out);
            if is_following && step.links.me.is_some() {
                let validators = step.links.neighbours().map(|(peer, _)| peer);
                out.broadcast(validators.collect(), follow(false));
            }
        }
        let may_choose = self.feeder.is_none() || self.is_feeder_untried;
        if core::mem::take(&mut self.has_new_links) && is_following && may_choose {
            // Each follower has its own ranking, so that not all choose the first validator.
            let rank = |(_, validator): &(PeerId, ValidatorId)| {
                (self.extra ^ u64::from(validator.0) << 32).wrapping_mul(0x9e37_79b9_7f4a_7c15)
            };
            let chosen = step.links.neighbours().min_by_key(rank).map(|(peer, _)| peer);
            if chosen != self.feeder {
                self.set_feeder(chosen, out);
                self.is_feeder_untried = true;
            }
        }
        if let Some((index, _)) = self.notice.take_if(|(_, at)| *at <= now) {
            let to: Vec<PeerId> = self.lacking(index, step).collect();
            out.broadcast(to, Message::Tip(claim_of(step.store.tree().at(index))));
            if index != step.store.tip_index() {
                self.schedule_notice(now, step);
            }
        }
    }

    fn schedule_notice(&mut self, now: Time, step: &Step<'_>) {
        let tip = step.store.tip_index();
        if self.notice.is_none() && self.lacking(tip, step).next().is_some() {
            let delay = if self.is_gossiped { GOSSIP_NOTICE_DELAY } else { NOTICE_DELAY };
            self.notice = Some((tip, now + delay));
        }
    }

    /// The neighbours that do not vote, and may lack a block.
    fn lacking<'a>(&'a self, block: NodeIndex, step: &'a Step<'_>) -> impl Iterator<Item = PeerId> {
        let tree = step.store.tree();
        let weight = tree.at(block).weight();
        let behind = step.neighbours.iter().filter(move |it| it.known_work(tree) < weight);
        behind.map(|neighbour| neighbour.peer).filter(|peer| {
            self.followers.contains_key(peer) || !step.links.reached().contains_key(peer)
        })
    }

    fn set_feeder(&mut self, feeder: Option<PeerId>, out: &mut Effects) {
        if self.is_gossiped {
            return;
        }
        let last = core::mem::replace(&mut self.feeder, feeder);
        if let Some(last) = last.filter(|_| last != feeder) {
            out.send(last, follow(false));
        }
        if let Some(feeder) = feeder {
            out.send(feeder, follow(true));
        }
    }
}

fn follow(wants_blocks: bool) -> Message {
    Signal::Follow { wants_blocks }.into()
}
