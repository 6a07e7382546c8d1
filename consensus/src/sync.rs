//! Catching up with neighbours: from which of them headers and blocks are requested, and when the
//! own tip is announced.
//!
//! A peer that claims a heavier chain is asked for its headers. A replica then downloads the blocks
//! ([`blocks`]); a light client needs the headers only. If the engine chooses the head, the chain
//! of each neighbour is downloaded, however light it is, and votes [`fetch`] their blocks.

mod announcements;
mod answers;
mod blocks;
mod fetch;
mod neighbours;
mod presync;
mod server;
#[cfg(test)]
pub(crate) mod tests;
mod withheld;

use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{BlockId, Height, NodeIndex, SharedHeader, U256};
use synod_machine::{Out, PeerId, Protocol, Reject, Time};

pub(crate) use self::announcements::{Announcements, Announcer, claim, claim_of};
pub(crate) use self::answers::answer_to;
use self::blocks::BlockRequests;
use self::fetch::Fetches;
use self::neighbours::Neighbour;
pub(crate) use self::neighbours::Neighbours;
use self::presync::{Presync, weight_min};
pub(crate) use self::server::BlockServer;
use self::withheld::WithheldBlocks;
use crate::about::HeaderProof;
use crate::headers::Headers;
use crate::message::{ChainTip, HEADERS_MAX, Message};
use crate::record::Record;

/// The maximum number of peers that are asked for headers at the same time. They usually send the
/// same headers.
const HEADER_REQUESTS_MAX: usize = 2;
/// How often the timeouts of requests are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// After this time without an answer, a request goes to another peer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);
/// A gossiped block that lies deeper below the tip than this is neither stored nor forwarded. The
/// value is the number of blocks after which a coinbase of Bitcoin matures.
const STALE_DEPTH: u64 = 100;

/// Whether a gossiped block is too far below the tip to matter. Such blocks cost almost nothing to
/// make. A peer with a heavier branch announces its tip instead.
pub(crate) const fn is_stale(height: Height, tip: Height) -> bool {
    height.0.saturating_add(STALE_DEPTH) < tip.0
}

/// A protocol that catches up with its neighbours.
pub(crate) trait Syncing: Protocol<Message = Message, Record = Record> {
    /// The timer at which requests without an answer are retried.
    const SYNC: Self::Timer;
    /// Whether the blocks are downloaded, too.
    const HAS_BLOCKS: bool;

    fn catch_up<'a>(&'a mut self, now: Time, out: &'a mut Out<Self>) -> CatchUp<'a, Self>;

    fn headers_mut(&mut self) -> &mut Headers;

    /// Checks a header and stores it. Its parent must be known.
    fn accept_header(
        &mut self,
        now: Time,
        header: &SharedHeader,
        out: &mut Out<Self>,
    ) -> Result<NodeIndex, Reject>;

    /// Accepts the headers of an answer.
    fn on_headers(
        &mut self,
        now: Time,
        from: PeerId,
        answer: Vec<SharedHeader>,
        out: &mut Out<Self>,
    ) {
        let mut step = self.catch_up(now, out);
        if let Err(reason) = step.end_headers_request(from, answer.len()) {
            return out.reject(from, reason);
        }
        let may_have_more = answers::is_full(&answer);
        if let Some(answer) = step.with_enough_work(from, answer) {
            let count_before = step.headers.tree.len();
            let last = self.accept_headers(now, from, answer, out);
            let mut step = self.catch_up(now, out);
            let new_count = (step.headers.tree.len() - count_before) as u64;
            step.rate_answer(from, last, new_count);
            if let Some(last) = last.filter(|_| may_have_more && new_count > 0) {
                let locator = step.headers.tree.locator(&step.headers.tree.at(last).id());
                step.request_headers_after(from, locator);
            }
        }
        self.catch_up(now, out).request_blocks();
    }

    /// Accepts headers up to the first that is invalid, or has no room in its slot. Returns the
    /// last accepted header.
    fn accept_headers(
        &mut self,
        now: Time,
        from: PeerId,
        answer: Vec<SharedHeader>,
        out: &mut Out<Self>,
    ) -> Option<NodeIndex> {
        let mut last = None;
        for (position, header) in answer.iter().enumerate() {
            let headers = self.headers_mut();
            if headers.is_halted() {
                break;
            }
            let accepted = if headers.chain.is_foreign(header) {
                Err(Reject::BlockForeignChain)
            } else if !headers.tree.contains(&header.parent) {
                if last.is_none() {
                    // The sender may answer a request from before this node restarted with an empty
                    // disk.
                    break;
                }
                Err(Reject::Malformed)
            } else if headers.forsakes_trusted_block(header)
                || !headers.has_room_for(now, header, &answer[position + 1..])
            {
                break;
            } else {
                self.accept_header(now, header, out)
            };
            match accepted {
                Ok(index) => last = Some(index),
                Err(reason) => {
                    out.reject(from, reason);
                    break;
                }
            }
        }
        last
    }
}

/// What a peer knows of its neighbours, and what it has requested from them.
#[derive(Debug, Default)]
pub(crate) struct Downloader {
    pub(crate) neighbours: Neighbours,
    /// Always empty for a light client.
    requests: BlockRequests,
    withheld: WithheldBlocks,
    fetches: Fetches,
    /// See [`Context::postpone_downloads`](crate::engine::Context::postpone_downloads).
    pub(crate) no_blocks_until: Time,
    /// Whether the timer [`Syncing::SYNC`] is set.
    is_timer_set: bool,
}

impl Downloader {
    /// Whether a request is pending.
    fn is_waiting(&self) -> bool {
        self.requests.is_waiting()
            || !self.fetches.is_empty()
            || self
                .neighbours
                .iter()
                .any(|neighbour| neighbour.rare().headers_requested_at.is_some())
    }

    /// Asserts that the timer is set if a request is pending.
    pub(crate) fn check(&self) {
        assert!(self.is_timer_set || !self.is_waiting(), "a pending request must have a timer");
    }
}

/// A step in which a peer catches up with its neighbours.
pub(crate) struct CatchUp<'a, P: Protocol> {
    pub(crate) state: &'a mut Downloader,
    pub(crate) headers: &'a Headers,
    pub(crate) now: Time,
    pub(crate) out: &'a mut Out<P>,
}

impl<P: Syncing> CatchUp<'_, P> {
    /// Requests headers from a peer if it claims a heavier chain with an unknown tip.
    pub(crate) fn request_headers_if_behind(&mut self, peer: PeerId) {
        let Some(neighbour) = self.state.neighbours.get(peer) else { return };
        if self.headers.is_halted() || !self.claims_heavier_chain(neighbour) {
            return;
        }
        let is_requested = |neighbour: &&Neighbour| neighbour.rare().headers_requested_at.is_some();
        let is_free =
            self.state.neighbours.iter().filter(is_requested).count() < HEADER_REQUESTS_MAX;
        if is_free && !neighbour.is_paused(self.now) {
            self.request_headers(peer);
        }
        self.set_timer();
    }

    /// Whether a peer claims a heavier chain with an unknown tip.
    fn claims_heavier_chain(&self, neighbour: &Neighbour) -> bool {
        // If blocks become final, the headers of another chain may prove a safety violation,
        // however light it is.
        // The chain with the trusted block may be the lighter one, too, as may an engine's choice.
        let chain = &self.headers.chain;
        let takes_any = chain.has_finality() || chain.chooses_head() || self.headers.awaits_block();
        let best_weight =
            || self.state.withheld.best_available(&self.headers.tree).weight().to_be_bytes::<32>();
        let is_relevant = |claim: &&ChainTip| takes_any || claim.work.0 > best_weight();
        // A peer that has not reached the era block cannot show that its headers lead there.
        let is_in_era = |claim: &&ChainTip| {
            U256::from_be_bytes(claim.work.0) >= self.headers.chain.era_weight_min()
        };
        neighbour
            .unknown_tip()
            .filter(is_in_era)
            .filter(is_relevant)
            .is_some_and(|claim| !self.headers.tree.contains(&claim.tip))
    }

    /// Sets the timer that retries requests, unless it is set.
    fn set_timer(&mut self) {
        if !core::mem::replace(&mut self.state.is_timer_set, true) {
            self.out.set(P::SYNC, self.now + CHECK_INTERVAL);
        }
    }

    /// Requests the headers that a peer has after our best available header.
    pub(crate) fn request_headers(&mut self, peer: PeerId) {
        let tree = &self.headers.tree;
        let locator = tree.locator(&self.state.withheld.best_available(tree).id());
        self.request_headers_after(peer, locator);
    }

    /// Requests the headers that a peer has after the first block of `locator` that the peer knows.
    /// If the peer withholds a block, requests that block and no headers.
    fn request_headers_after(&mut self, peer: PeerId, locator: Vec<BlockId>) {
        let Some(neighbour) = self.state.neighbours.get_mut(peer) else { return };
        if let Some(id) = withheld::withheld_by(&self.headers.tree, neighbour) {
            return self.request_withheld_block(peer, id);
        }
        let rare = neighbour.rare_mut();
        if rare.headers_requested_at.is_some() || rare.free_headers > free_headers_max(self.headers)
        {
            return;
        }
        rare.headers_requested_at = Some(self.now);
        self.out.send(peer, Message::GetHeaders(locator));
        self.set_timer();
    }

    /// Ends the request to a peer that has sent `count` headers. A late answer counts: the only
    /// link to a better chain may be slower than [`ANSWER_TIME_MAX`].
    fn end_headers_request(&mut self, from: PeerId, count: usize) -> Result<(), Reject> {
        let rare = self.state.neighbours.get_mut(from).ok_or(Reject::Unsolicited)?.rare_mut();
        if rare.headers_requested_at.take().is_none() && !core::mem::take(&mut rare.owes_headers) {
            return Err(Reject::Unsolicited);
        }
        if count > HEADERS_MAX { Err(Reject::TooMany) } else { Ok(()) }
    }

    /// Returns the headers of an answer that may be stored, because their branch has enough work
    /// or, with proof of stake, weight. Returns `None` if the branch may still show it, and
    /// requests more headers.
    fn with_enough_work(
        &mut self,
        from: PeerId,
        mut answer: Vec<SharedHeader>,
    ) -> Option<Vec<SharedHeader>> {
        let headers = self.headers;
        let tree = &headers.tree;
        let presync = self.state.neighbours.get_mut(from)?.rare_mut().presync.take();
        let Some(first) = answer.first() else { return Some(answer) };
        let awaits_block = headers.awaits_block();
        let weight_min = if awaits_block {
            U256::MAX
        } else {
            weight_min(&headers.chain, self.state.withheld.best_available(tree))
        };
        let (mut presync, new) = match presync {
            Some(mut presync) if presync.has_enough_work && presync.start == first.parent => {
                if !presync.take_repeated(&answer) {
                    self.out.reject(from, Reject::Malformed);
                    return Some(Vec::new());
                }
                if awaits_block {
                    // Headers after the repeated ones are not known to lead to the trusted block.
                    let repeated = answer.iter().take_while(|it| it.id() != presync.start).count();
                    answer.truncate(repeated + 1);
                }
                if !presync.is_done() {
                    self.state.neighbours.get_mut(from)?.rare_mut().presync = Some(presync);
                }
                return Some(answer);
            }
            Some(presync) if !presync.has_enough_work && presync.last() == first.parent => {
                (presync, &answer[..])
            }
            Some(_) | None => {
                let known_count =
                    answer.iter().take_while(|header| tree.contains(&header.id())).count();
                let new = &answer[known_count..];
                match new.first().and_then(|first| tree.get(&first.parent)) {
                    Some(parent) if parent.weight() < weight_min => {
                        (Presync::new(parent.id(), parent.weight()), new)
                    }
                    // The branch has enough work already, or nothing will be stored.
                    Some(_) | None => return Some(answer),
                }
            }
        };
        if let Err(reason) = presync.add(&headers.chain, new, weight_min) {
            self.out.reject(from, reason);
            return Some(Vec::new());
        }
        if awaits_block {
            // The trusted blocks vouch for their branch in place of work.
            presync.has_enough_work =
                headers.awaited_blocks().all(|id| presync.trusted.contains(&id));
        }
        let mut locator = tree.locator(&presync.start);
        if !presync.has_enough_work {
            if !answers::is_full(&answer) {
                return Some(Vec::new());
            }
            locator.insert(0, presync.last());
        } else if presync.has_one_answer() {
            return Some(answer);
        }
        self.state.neighbours.get_mut(from)?.rare_mut().presync = Some(presync);
        self.request_headers_after(from, locator);
        None
    }

    /// Records what an answer says about its sender: which blocks the sender has, and whether the
    /// answer supports the tip that the sender claimed. `last` is the last accepted header and
    /// `new_count` the number of new headers.
    fn rate_answer(&mut self, peer: PeerId, last: Option<NodeIndex>, new_count: u64) {
        let claims_more = |neighbour: &Neighbour| self.claims_heavier_chain(neighbour);
        let supports_claim =
            new_count > 0 || !self.state.neighbours.get(peer).is_some_and(claims_more);
        let Some(neighbour) = self.state.neighbours.get_mut(peer) else { return };
        if let Some(last) = last {
            neighbour.set_received_tip(last);
        }
        if self.headers.chain.rule().proof() == HeaderProof::Nothing {
            let rare = neighbour.rare_mut();
            rare.free_headers = rare.free_headers.saturating_add(new_count);
            if rare.free_headers > free_headers_max(self.headers) {
                self.out.reject(peer, Reject::TooMany);
            }
        }
        if supports_claim {
            neighbour.clear_failures();
        } else {
            // The peer is asked again later, and each time after a longer pause: a header whose
            // time lies in the future may become valid.
            neighbour.note_failure(self.now);
        }
    }

    /// Handles the timer [`Syncing::SYNC`]: gives up the requests that were not answered in time,
    /// and sends them to other peers.
    pub(crate) fn on_timer(&mut self) {
        self.state.is_timer_set = false;
        self.expire_block_requests();
        for neighbour in self.state.neighbours.iter_mut() {
            if neighbour
                .rare()
                .headers_requested_at
                .is_some_and(|start| self.now.since(start) >= ANSWER_TIME_MAX)
            {
                neighbour.rare_mut().headers_requested_at = None;
                neighbour.rare_mut().owes_headers = true;
                neighbour.note_failure(self.now);
            }
        }
        self.detect_withheld_blocks();
        self.continue_fetches();
        self.state
            .neighbours
            .peers()
            .into_iter()
            .for_each(|peer| self.request_headers_if_behind(peer));
        self.request_blocks();
        if self.state.is_waiting() {
            self.set_timer();
        }
    }
}

/// How many new headers a peer may send over one connection where they cost nothing to make. An
/// honest branch with more weight is unlikely to be twice as long as ours.
fn free_headers_max(headers: &Headers) -> u64 {
    2 * headers.tree.best_header().height().0.saturating_add(HEADERS_MAX as u64)
}
