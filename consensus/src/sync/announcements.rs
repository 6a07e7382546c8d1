//! Announcing the tip to neighbours, so that they notice blocks that gossip lost.
//!
//! A claim ([`Message::Tip`]) names the tip and its total work. It is sent only to neighbours that
//! may have less work: those that have neither claimed as much work nor sent a block whose chain
//! has as much. The delay depends on the tip and on the peer, so that of two neighbours usually
//! only one sends its claim.
//!
//! Gossip does not spread blocks that were downloaded on request. After such a download, the tip is
//! announced with the minimum delay. If the announcement waited a block time at each hop, other
//! branches of a large network would meanwhile grow faster than the winning one.
//!
//! While gossip loses nothing, nearly all claims are needless. After an announcement that has found
//! no neighbour behind, the next ones go to one neighbour only. Such a *sample* is also a
//! question: a replica that hears of less work than its own announces at once, and to all. So a
//! peer that has missed a block learns of it by its own claim, which on average is due before those
//! of its neighbours. Neighbours that do not ask in this way, such as light clients, get every
//! claim.
//!
//! Claims can be lost as well:
//!
//! - An unchanged tip is announced again to each neighbour that did not *claim* as much work.
//!   Blocks that the neighbour sent do not count here, because the neighbour may not have connected
//!   them.
//! - A neighbour that repeats its claim has probably not received ours, so we send ours again,
//!   unless we have just sent it. Without this exception, two peers would answer each other for
//!   ever.
//!
//! So a replica repeats its claim until each neighbour that lacks its chain has received the claim.
//! Once all neighbours have claimed as much work, the replica sends nothing and sets no timer.
//!
//! If the engine chooses the head, a heavier branch may lose. The work of a neighbour's chain then
//! counts only if that chain has our tip.

use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{BlockNode, NodeIndex, U256};
use synod_machine::{Bytes, PeerId, Time};

use super::{Neighbour, Neighbours};
use crate::interface::{Effects, Timer};
use crate::message::{ChainTip, Message};
use crate::store::ChainStore;

/// The minimum delay before a new tip is announced. It lets gossip arrive first, because a claim
/// that overtakes the block causes a needless request. Each new tip starts the delay again, because
/// a neighbour that missed a block notices this when the next block arrives.
const DELAY_MIN: Duration = Duration::from_secs(2);
/// New tips postpone the announcement by at most this many block times. Otherwise a neighbour that
/// gossip does not reach would never hear of them.
const POSTPONED_BLOCKS_MAX: u32 = 4;
/// After that, the announcement waits at most this long for [`DELAY_MIN`] without a new tip. Where
/// blocks come faster, a light client would otherwise hear of none.
const QUIET_WAIT_MAX: Duration = Duration::from_secs(6);
/// An unchanged tip is announced again after this time or after [`REPEAT_BLOCKS`] block times,
/// whichever is longer.
const REPEAT_DELAY_MIN: Duration = Duration::from_secs(30);
const REPEAT_BLOCKS: u32 = 2;
/// The same where blocks are final at once. They come only with transactions, so no later block may
/// show a neighbour what it has missed.
const REPEAT_DELAY_FINAL: Duration = Duration::from_secs(5);

/// After this many samples, an unchanged tip goes to all neighbours.
const SAMPLES_MAX: u8 = 2;
/// After a block was lost nearby, this many tips go to all neighbours. Where gossip loses blocks,
/// it loses samples too.
const WARY_TIPS: u8 = 32;

/// The last announcement and the next one.
#[derive(Debug)]
pub(crate) struct Announcements {
    /// The tip that was announced last, and when.
    last: (NodeIndex, Time),
    /// When [`Timer::Announce`] is due, if it is set.
    due: Option<Time>,
    /// When the tip first changed after the last announcement.
    postponed_since: Option<Time>,
    /// Whether the last block was downloaded on request, so that gossip does not spread it.
    pub(crate) is_tip_downloaded: bool,
    /// The number of samples of the tip that was announced last. `None` if a neighbour may be
    /// behind.
    samples: Option<u8>,
    /// See [`WARY_TIPS`].
    wary_tips: u8,
    /// A random number, different for each peer.
    extra: u64,
}

impl Announcements {
    pub(crate) const fn new(extra: u64) -> Self {
        let last = (NodeIndex::ROOT, Time::ZERO);
        Self {
            last,
            due: None,
            postponed_since: None,
            is_tip_downloaded: false,
            samples: None,
            wary_tips: 0,
            extra,
        }
    }

    /// This replica or a neighbour has missed a block.
    pub(crate) const fn note_loss(&mut self) {
        self.samples = None;
        self.wary_tips = WARY_TIPS;
    }
}

/// A step in which a replica may announce its tip.
pub(crate) struct Announcer<'a> {
    pub(crate) state: &'a mut Announcements,
    pub(crate) store: &'a ChainStore,
    pub(crate) neighbours: &'a mut Neighbours,
    pub(crate) now: Time,
    pub(crate) out: &'a mut Effects,
}

impl Announcer<'_> {
    /// Schedules the announcement of a new tip, if a neighbour may lack it.
    pub(crate) fn on_tip(&mut self) {
        let tip_work = self.store.tip().weight();
        let is_downloaded = core::mem::take(&mut self.state.is_tip_downloaded);
        if is_downloaded {
            self.state.note_loss();
        }
        let may_lack_it = |neighbour: &Neighbour| known_work(self.store, neighbour) < tip_work;
        if self.state.samples.is_some() || self.neighbours.iter().any(may_lack_it) {
            let delay = if is_downloaded { DELAY_MIN } else { self.delay() };
            let postponed_max = self.block_time() * POSTPONED_BLOCKS_MAX;
            let latest = *self.state.postponed_since.get_or_insert(self.now) + postponed_max;
            let mut at = (self.now + delay).min(latest.max(self.now + DELAY_MIN));
            // Decided blocks have notices of their own.
            if !self.store.headers.chain.rule().voters_decide() {
                at = at.min(latest + QUIET_WAIT_MAX);
            }
            self.state.due = Some(at);
            self.out.set(Timer::Announce, at);
        }
    }

    /// Sends the tip to a new neighbour, and schedules a repetition in case the neighbour does not
    /// claim as much work.
    pub(crate) fn on_peer_up(&mut self, peer: PeerId) {
        self.state.samples = None;
        self.send_tip(peer);
        if self.store.tip().weight() > U256::ZERO {
            self.set_timer(self.now + self.repeat_delay());
        }
    }

    pub(crate) fn on_timer(&mut self) {
        self.state.due = None;
        self.state.postponed_since = None;
        if !self.store.is_settled() {
            if !self.neighbours.is_empty() {
                self.set_timer(self.now + self.delay());
            }
            return;
        }
        let store = self.store;
        let tip_work = self.store.tip().weight();
        let is_repetition = self.state.last.0 == self.store.tip_index();
        let work = |neighbour: &Neighbour| {
            if is_repetition {
                claimed_work(store, neighbour)
            } else {
                known_work(store, neighbour)
            }
        };
        let have_all_claimed =
            self.neighbours.iter().all(|neighbour| claimed_work(store, neighbour) >= tip_work);
        let sample = self.next_sample(is_repetition);
        let is_receiver = |neighbour: &Neighbour| match sample {
            Some(peer) if neighbour.announces => peer == neighbour.peer,
            Some(_) | None => work(neighbour) < tip_work,
        };
        let mut receivers = Vec::new();
        for neighbour in self.neighbours.iter_mut().filter(|neighbour| is_receiver(neighbour)) {
            neighbour.tip_sent_at = self.now;
            receivers.push(neighbour.peer);
        }
        self.out.broadcast(receivers, Message::Tip(claim(self.store)));
        self.state.last = (self.store.tip_index(), self.now);
        if !have_all_claimed || sample.is_some() {
            self.set_timer(self.now + self.repeat_delay());
        }
    }

    /// Reacts to a neighbour's claim: announces our tip again, now or later, if the neighbour may
    /// not know it.
    pub(crate) fn on_claim(&mut self, from: PeerId, is_repeated: bool) {
        let tip_work = self.store.tip().weight();
        let Some(neighbour) = self.neighbours.get(from) else { return };
        let claimed_work = claimed_work(self.store, neighbour);
        if claimed_work > tip_work || tip_work == U256::ZERO {
            return;
        }
        if is_repeated && self.now.since(neighbour.tip_sent_at) >= self.repeat_delay() / 2 {
            self.send_tip(from);
        }
        if claimed_work < tip_work {
            let is_announced = self.state.last.0 == self.store.tip_index();
            if self.state.samples.is_some_and(|count| count > 0 || !is_announced) {
                self.set_timer(self.now + DELAY_MIN);
            }
            self.state.note_loss();
        }
        if claimed_work < tip_work && self.state.due.is_none() {
            let (last_tip, announced_at) = self.state.last;
            let is_repetition = last_tip == self.store.tip_index();
            let earliest =
                if is_repetition { announced_at + self.repeat_delay() } else { self.now };
            self.set_timer(earliest.max(self.now + self.delay()));
        }
    }

    /// After an answer to a request for headers: tells a neighbour our tip if the neighbour did not
    /// show the chain that it claimed. It seems to have more work than we do, so it gets no other
    /// announcements.
    pub(crate) fn on_headers(&mut self, from: PeerId) {
        let has_failed = self.neighbours.get(from).is_some_and(Neighbour::has_failed_to_show_tip);
        if has_failed && self.store.is_settled() && self.store.tip().weight() > U256::ZERO {
            self.send_tip(from);
        }
    }

    /// The one neighbour that stands for all in this announcement, if a sample is enough.
    fn next_sample(&mut self, is_repetition: bool) -> Option<PeerId> {
        let has_gossip = !self.store.headers.chain.rule().voters_decide();
        self.state.wary_tips = self.state.wary_tips.saturating_sub(u8::from(!is_repetition));
        self.state.samples = match (self.state.samples, is_repetition) {
            (None, false) => (has_gossip && self.state.wary_tips == 0).then_some(0),
            (Some(_), false) => Some(1),
            (Some(count @ 1..SAMPLES_MAX), true) => Some(count + 1),
            (_, true) => None,
        };
        let count = self.state.samples.filter(|count| *count > 0)?;
        let candidates = || self.neighbours.iter().filter(|neighbour| neighbour.announces);
        let turn = usize::from(self.hash() as u16) + usize::from(count);
        candidates().nth(turn.checked_rem(candidates().count())?).map(|neighbour| neighbour.peer)
    }

    fn send_tip(&mut self, peer: PeerId) {
        if let Some(neighbour) = self.neighbours.get_mut(peer) {
            neighbour.tip_sent_at = self.now;
            self.out.send(peer, Message::Tip(claim(self.store)));
        }
    }

    /// Sets the timer, unless it is already due before `at`.
    fn set_timer(&mut self, at: Time) {
        if self.state.due.is_none_or(|due| at < due) {
            self.state.due = Some(at);
            self.out.set(Timer::Announce, at);
        }
    }

    /// The delay before a new tip is announced: once to twice the longer of [`DELAY_MIN`] and the
    /// block time.
    fn delay(&self) -> Duration {
        let delay_min = DELAY_MIN.max(self.block_time());
        let range = u64::try_from(delay_min.as_nanos()).unwrap_or(u64::MAX);
        let additional = (u128::from(self.hash()) * u128::from(range)) >> 64;
        delay_min + Duration::from_nanos(additional as u64)
    }

    /// A random number that depends on the tip and on the peer.
    fn hash(&self) -> u64 {
        let mut bytes = [0; 8];
        bytes.copy_from_slice(&self.store.tip().id().0.0[24..]);
        // The factor is 2^64 divided by the golden ratio. It spreads the delays of peers with
        // consecutive `extra` numbers evenly.
        u64::from_le_bytes(bytes) ^ self.state.extra.wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }

    fn repeat_delay(&self) -> Duration {
        if self.store.headers.chain.about().is_final() {
            return REPEAT_DELAY_FINAL;
        }
        REPEAT_DELAY_MIN.max(self.block_time() * REPEAT_BLOCKS)
    }

    /// The time from one block to the next, or zero if blocks come with transactions.
    fn block_time(&self) -> Duration {
        let chain = &self.store.headers.chain;
        if chain.about().is_final() { Duration::ZERO } else { chain.block_time() }
    }
}

/// The claim of this replica's own tip.
pub(crate) fn claim(store: &ChainStore) -> ChainTip {
    claim_of(store.tip())
}

/// The claim of a block that this replica has connected.
pub(crate) fn claim_of(tip: &BlockNode) -> ChainTip {
    ChainTip { tip: tip.id(), height: tip.height(), work: Bytes(tip.weight().to_be_bytes()) }
}

/// The [claimed work](Neighbour::claimed_work) of a neighbour, as far as it counts.
fn claimed_work(store: &ChainStore, neighbour: &Neighbour) -> U256 {
    let tree = store.tree();
    let lacks_tip = |claimed: &BlockNode| !tree.is_on_chain(&store.tip().id(), &claimed.id());
    if store.headers.chain.chooses_head() && neighbour.claimed(tree).is_some_and(lacks_tip) {
        return U256::ZERO;
    }
    neighbour.claimed_work(tree)
}

/// The [known work](Neighbour::known_work) of a neighbour, as far as it counts.
fn known_work(store: &ChainStore, neighbour: &Neighbour) -> U256 {
    let tree = store.tree();
    if store.headers.chain.chooses_head() && !neighbour.should_have(tree, &store.tip().id()) {
        return U256::ZERO;
    }
    neighbour.known_work(tree)
}
