//! Tells the engine about events, and carries out what it asks for.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use synod_ledger::Bundling;
use synod_machine::{Out, PeerId, Time};

use super::Replica;
use crate::about::Makers;
use crate::contract::{ChainEvent, Context, ErasedEngine, Request};
use crate::costs::Costs;
use crate::interface::{EngineEvent, Event};
use crate::sync::Syncing;
use crate::validators::ValidatorId;

/// How many neighbours are asked for headers when the engine finds itself behind. Each answers with
/// the same certificates, which take kilobytes.
const ASKED_MAX: usize = 6;

impl Replica {
    /// The engine, and what it sees of the replica.
    pub(super) fn engine<'a>(
        &'a mut self,
        now: Time,
        out: &'a mut Out<Self>,
    ) -> (&'a mut dyn ErasedEngine, Context<'a>) {
        let store = &self.store;
        let pool = &self.pool;
        let neighbours = &self.downloader.neighbours;
        static NO_VALIDATORS: BTreeMap<PeerId, ValidatorId> = BTreeMap::new();
        let links = self.committee.as_ref().map(|it| &it.links);
        let validators = links.map_or(&NO_VALIDATORS, |links| links.reached());
        (
            &mut *self.engine,
            Context {
                now,
                extra: self.extra,
                out,
                store,
                pool,
                neighbours,
                validators,
                links,
                costs: &mut self.costs,
                requests: Vec::new(),
                validator: None,
            },
        )
    }

    /// Tells the engine about an event, and carries out what it asks for. It learns nothing of the
    /// blocks of past eras.
    pub(super) fn tell(&mut self, now: Time, event: ChainEvent<'_>, out: &mut Out<Self>) {
        let is_about_past = match event {
            ChainEvent::Build
            | ChainEvent::Connected(_)
            | ChainEvent::Disconnected(_)
            | ChainEvent::Tip => !self.has_reached_era(),
            _ => false,
        };
        if !is_about_past {
            self.consult(now, event, out);
        }
    }

    /// As [`tell`](Self::tell). Returns whether the engine asked for anything.
    pub(super) fn consult(
        &mut self,
        now: Time,
        event: ChainEvent<'_>,
        out: &mut Out<Self>,
    ) -> bool {
        let (engine, mut cx) = self.engine(now, out);
        engine.on_event(event, &mut cx);
        let requests = cx.requests;
        let has_requests = !requests.is_empty();
        for request in requests {
            self.carry_out(now, request, out);
        }
        has_requests
    }

    pub(super) fn carry_out(&mut self, now: Time, request: Request, out: &mut Out<Self>) {
        match request {
            Request::AddBlock(block) => {
                let result = self.accept_block(now, block.clone(), None, out);
                if result == Ok(true) && self.store.is_chain_waiting_for_coins() {
                    self.added.push_back(block);
                } else {
                    self.tell(now, ChainEvent::Added(block, result), out);
                }
            }
            Request::AddPayment(from, tx) => self.on_requested_payment(now, from, tx, out),
            Request::Fetch(id, from) => self.catch_up(now, out).fetch(id, from),
            Request::Headers => {
                let peers = self.peers();
                let first = (now.as_millis() as usize).checked_rem(peers.len()).unwrap_or(0);
                for peer in peers.iter().cycle().skip(first).take(ASKED_MAX.min(peers.len())) {
                    self.catch_up(now, out).request_headers(*peer);
                }
            }
            Request::LoadCoins(coins) => self.store.request_coins(&coins, out),
            Request::Invalidate(id) => {
                self.store.invalidate(&id, out);
                self.has_invalidated_header = true;
            }
            Request::PostponeDownloads(until) => self.downloader.no_blocks_until = until,
            Request::Prefer(id) => _ = self.store.headers.tree.prefer(&id),
        }
    }

    /// Lets the engine react to the step until it asks for nothing more, and then the committee.
    pub(super) fn finish_step(&mut self, now: Time, out: &mut Out<Self>) {
        // A miner has nothing to do at the end of a step.
        while self.chain().makers() != Makers::Miners && !self.store.is_reading_coins() {
            if !self.tell_step_done(now, out) {
                break;
            }
            if self.chain().chooses_head() && !self.is_settled() {
                self.continue_reorg(now, out);
            }
        }
        self.pool.send_batch(now, &self.store, &self.downloader.neighbours, out);
        if self.committee.is_some() {
            self.finish_committee_step(now, out);
        }
        let costs = core::mem::take(&mut self.costs);
        if costs != Costs::default() && self.chain().is_simulated() {
            report_costs(costs, self.chain().bundling(), out);
        }
    }

    /// Gives the engine its turn. Returns whether it asked for anything.
    pub(super) fn tell_step_done(&mut self, now: Time, out: &mut Out<Self>) -> bool {
        self.pool.refresh(&self.store);
        if self.chain().chooses_head() {
            for change in self.store.take_candidate_changes() {
                self.tell(now, change.event(), out);
            }
        }
        self.consult(now, ChainEvent::StepDone, out)
    }
}

/// Tells the host the signatures of a step.
fn report_costs(costs: Costs, bundling: Bundling, out: &mut Out<Replica>) {
    let Costs { made, checked, mut batched, certificates, votes } = costs;
    if made + checked > 0 {
        out.emit(Event::Other(EngineEvent::Signatures { made, checked }));
    }
    if !bundling.has_aggregate_certificates() {
        batched = batched.saturating_add(votes);
    } else if certificates > 0 {
        out.emit(Event::Other(EngineEvent::AggregateChecks(certificates)));
    }
    if batched > 0 {
        out.emit(Event::Other(EngineEvent::SignatureBatch(batched)));
    }
}
