//! The replica's part in catching up: neighbours' tips, and new headers.

use synod_ledger::{NodeIndex, SharedHeader};
use synod_machine::{Out, PeerId, Reject, Time};

use super::Replica;
use crate::headers::Headers;
use crate::interface::{Event, Timer};
use crate::message::{ChainTip, Message};
use crate::sync::{Announcer, CatchUp, Syncing, claim};

impl Replica {
    pub(super) fn announcer<'a>(&'a mut self, now: Time, out: &'a mut Out<Self>) -> Announcer<'a> {
        let state = &mut self.announcements;
        let neighbours = &mut self.downloader.neighbours;
        Announcer { state, store: &self.store, neighbours, now, out }
    }

    pub(super) fn on_tip(&mut self, now: Time, from: PeerId, claim: ChainTip, out: &mut Out<Self>) {
        let tip_index = self.store.tip_index();
        // The usual case: the peer has the same tip.
        let known = if claim.tip == self.tip() {
            Some(tip_index)
        } else {
            self.tree().index_of(&claim.tip)
        };
        let Some(neighbour) = self.downloader.neighbours.get_mut(from) else { return };
        let is_repeated = neighbour.set_claimed_tip(claim, known);
        if known != Some(tip_index) || is_repeated {
            self.announcer(now, out).on_claim(from, is_repeated);
        }
        if known.is_none() {
            self.catch_up(now, out).request_headers_if_behind(from);
        }
        self.catch_up(now, out).continue_download();
    }

    pub(super) fn report_violation(&self, out: &mut Out<Self>) {
        if let Some(violation) = &self.store.headers.violation {
            out.emit(Event::Violation(violation.clone()));
        }
    }
}

impl Syncing for Replica {
    const SYNC: Timer = Timer::Sync;
    const HAS_BLOCKS: bool = true;

    fn catch_up<'a>(&'a mut self, now: Time, out: &'a mut Out<Self>) -> CatchUp<'a, Self> {
        CatchUp { state: &mut self.downloader, headers: &self.store.headers, now, out }
    }

    fn headers_mut(&mut self) -> &mut Headers {
        &mut self.store.headers
    }

    fn accept_header(
        &mut self,
        now: Time,
        header: &SharedHeader,
        out: &mut Out<Self>,
    ) -> Result<NodeIndex, Reject> {
        if let Some(index) = self.store.headers.check(now, header)? {
            return Ok(index);
        }
        if self.chain().is_inherited(header) {
            let index = self.store.headers.insert(header, out);
            if self.chain().era_block_after(&header.id()).is_some() {
                self.store.derive_era_blocks(out);
                self.report_violation(out);
            }
            return Ok(index);
        }
        self.costs.add_certificate(self.store.headers.chain.rule().signatures_in(header));
        let (engine, mut cx) = self.engine(now, out);
        engine.check_new_header(header, &mut cx)?;
        let index = self.store.headers.insert(header, out);
        if self.store.headers.halt_if_violated(index) {
            self.report_violation(out);
            // The neighbours that have the other block request headers and see the violation, too.
            out.broadcast(self.peers(), Message::Tip(claim(&self.store)));
        }
        Ok(index)
    }
}
