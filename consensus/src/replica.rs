//! A full node of one chain.
//!
//! A [`Replica`] owns four machines and carries what one of them does to the others: the chain's
//! store ([`store`](crate::store)), catching up with neighbours ([`sync`](crate::sync)), the pool
//! of transactions ([`pool`](crate::pool)) and the consensus engine ([`engine`](crate::engine)). If
//! the chain has validators, a fifth carries their votes, transactions and blocks
//! ([`committee`](crate::committee)).

mod any_engine;
mod blocks;
mod delayed_payments;
mod interface;
mod params;
pub mod play;
mod tree_gossip;
mod validators;
mod waiting;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use synod_ledger::{
    Address, Block, BlockId, BlockNode, BlockStatus, BlockTree, Evidence, Mempool, NodeIndex,
    SecretKey, SharedHeader, State, Tx, TxId,
};
use synod_machine::{Input, Key, Out, PeerId, Protocol, Reject, Time};

use self::any_engine::AnyEngine;
pub use self::interface::{
    Command, Event, GossipId, GossipItem, GossipVerdict, SubmitError, Timer, ValidatorTimer,
};
pub use self::params::{Limits, Params};
pub use self::waiting::{Waiting, WaitingFor};
use crate::committee::Committee;
use crate::costs::Costs;
use crate::engine::{ChainEvent, Context, Description, EngineState, Request, Role};
use crate::eras::{DiskEra, Entrance, is_engine_record};
use crate::headers::Headers;
use crate::pbft::{AcceptedReply, Agreement, ValidatorId, View};
use crate::pool::{LocalTxs, PaymentPool, TxStatus, send_payments};
use crate::store::ChainStore;
use crate::sync::{
    Announcements, Announcer, BlockServer, CatchUp, Downloader, Syncing, answer_to, claim,
};
use crate::{
    Chain, ChainTip, LastSigned, Message, MiningJob, PaymentRoute, Record, SafetyViolation,
};

/// How many neighbours are asked for headers when the engine finds itself behind. Each answers with
/// the same certificates, which take kilobytes.
const ASKED_MAX: usize = 6;

/// A full node of one chain.
#[derive(Debug)]
pub struct Replica {
    store: ChainStore,
    downloader: Downloader,
    announcements: Announcements,
    pool: PaymentPool,
    engine: AnyEngine,
    /// `None` if the chain has no validators.
    committee: Option<Box<Committee>>,
    /// The signatures of the current step.
    costs: Costs,
    server: BlockServer,
    miner: Option<Address>,
    signer: Option<Box<SecretKey>>,
    /// See [`Params::extra`].
    extra: u64,
    /// See [`gossip_by_tree`](Self::gossip_by_tree).
    is_tree_gossip: bool,
    /// Whether a header was invalidated since blocks were last requested after a read from disk.
    has_invalidated_header: bool,
    /// Inputs whose transactions spend UTXOs that are being read from disk.
    delayed: VecDeque<Input<Self>>,
    /// Blocks of the engine that wait for UTXOs. It learns the result once they are connected.
    added: VecDeque<Block>,
    /// Until the start, if the disk is from an earlier era.
    entrance: Option<Box<Entrance>>,
}

impl Replica {
    /// The chain that the replica follows.
    pub const fn chain(&self) -> &Arc<Chain> {
        &self.store.headers.chain
    }

    /// All known block headers.
    pub const fn tree(&self) -> &BlockTree {
        self.store.tree()
    }

    /// The UTXOs after the [`tip`](Self::tip).
    pub const fn state(&self) -> &State {
        self.store.state()
    }

    /// The transactions that wait for a block.
    pub const fn mempool(&self) -> &Mempool {
        self.pool.mempool()
    }

    /// The last connected block.
    pub fn tip(&self) -> BlockId {
        self.state().tip()
    }

    /// The last final block of the chain that ends with the [`tip`](Self::tip). `None` if
    /// [no block is final](Chain::last_final). It only rises, except while the replica connects its
    /// blocks again after a restart, or has not [reached a new era](Self::has_reached_era).
    pub fn last_final(&self) -> Option<&BlockNode> {
        self.chain().last_final(self.tree(), &self.tip())
    }

    /// The round, its leader and this replica's part in making blocks.
    pub fn engine_state(&self) -> EngineState {
        let state = self.engine.state(self.store.engine_tip());
        let has_stake = |signer: &SecretKey| self.state().eligible_stake(&signer.address()).0 > 0;
        match &self.engine {
            AnyEngine::Pos(_) if self.signer().is_some_and(has_stake) => {
                state.with_role(Role::Staker)
            }
            AnyEngine::Pow(_) if self.miner.is_some() => state.with_role(Role::Miner),
            _ => state.of(self.committee.as_ref().and_then(|committee| committee.links.me)),
        }
    }

    /// What the engine knows, for the live page. Without votes, that is the weight of the chain.
    pub fn describe(&self) -> Description {
        let mut description = Description::default();
        self.engine.describe(&mut description);
        if self.committee.is_none() {
            let first = self.tree().get(&self.chain().era_block().id());
            let since =
                |first: &BlockNode| self.store.tip().weight().saturating_sub(first.weight());
            description.value("chain's weight", first.map(since).unwrap_or_default());
        }
        if let (AnyEngine::Pos(_), Some(signer)) = (&self.engine, self.signer()) {
            description.value("stake", self.state().eligible_stake(&signer.address()));
        }
        description
    }

    /// A block, if it is in memory.
    pub fn block(&self, id: &BlockId) -> Option<Block> {
        self.store.block(id)
    }

    /// Whether the tip is the best block that could be connected. This is false while the replica
    /// reorganises or reads blocks from disk.
    pub fn is_settled(&self) -> bool {
        self.store.is_settled()
    }

    /// Whether the first block of the current era is connected. Until then, the replica neither
    /// votes nor makes blocks.
    pub fn has_reached_era(&self) -> bool {
        self.store.has_reached_era()
    }

    /// The violation at which this replica stopped, if any.
    pub fn violation(&self) -> Option<&SafetyViolation> {
        self.store.headers.violation.as_deref()
    }

    /// The connected neighbours.
    pub fn peers(&self) -> Vec<PeerId> {
        self.downloader.neighbours.peers()
    }

    /// The best tip that a peer has, judging by its last announcement and by what it sent.
    pub fn claim(&self, peer: PeerId) -> Option<ChainTip> {
        self.downloader.neighbours.get(peer).and_then(|neighbour| neighbour.best_tip(self.tree()))
    }

    /// The status of a transaction that this node's user submitted; `None` for other transactions
    /// and for those that have been final for a long time.
    pub fn tx_status(&self, id: &TxId) -> Option<TxStatus> {
        self.pool.local().status(id)
    }

    /// The transactions of this node's user that wait for a block, by id.
    #[doc(hidden)]
    pub fn open_transactions(&self) -> Vec<Tx> {
        self.pool.local().open().cloned().collect()
    }

    /// The address that mined blocks pay.
    pub const fn miner(&self) -> Option<Address> {
        self.miner
    }

    /// The current mining job, as in the last [`Event::Mine`].
    pub const fn job(&self) -> Option<&MiningJob> {
        if let Some(engine) = self.engine.pow() { engine.job.as_ref() } else { None }
    }

    /// The header of the last block candidate.
    #[cfg(test)]
    pub(crate) fn last_candidate(&self) -> Option<synod_ledger::Header> {
        self.engine.pow()?.candidates.back().map(|(_, candidate)| candidate.header.clone())
    }

    /// The key that signs minted blocks or a validator's votes.
    pub const fn signer(&self) -> Option<&SecretKey> {
        if let Some(signer) = &self.signer { Some(signer) } else { None }
    }

    /// What this replica's wallet has signed last, if it mints on a proof-of-stake chain.
    pub fn last_signed(&self) -> Option<LastSigned> {
        self.engine.pos()?.minting.as_ref().map(|minting| minting.last_signed)
    }

    /// The evidence that waits for a block.
    pub fn offences(&self) -> impl Iterator<Item = &Evidence> + '_ {
        self.engine.pos().into_iter().flat_map(|engine| engine.slashing.pending.iter())
    }

    /// Why a plugin engine says that no block comes. [`waiting`](Self::waiting) has all reasons.
    pub fn engine_status(&self) -> Option<alloc::string::String> {
        if let AnyEngine::Other(engine) = &self.engine { engine.status() } else { None }
    }

    /// The blocks after the tip that this validator has decided, and that wait for certificates.
    pub fn decided(&self) -> Vec<&Block> {
        if let AnyEngine::Other(engine) = &self.engine { engine.decided() } else { Vec::new() }
    }

    /// The first conflicting commits that this validator has found since its start, in a sentence.
    pub fn commit_conflict(&self) -> Option<&str> {
        if let AnyEngine::Other(engine) = &self.engine { engine.conflict() } else { None }
    }

    /// The PBFT state machine, on a PBFT chain.
    pub fn agreement(&self) -> Option<&Agreement<Block>> {
        self.engine.pbft().map(|engine| &engine.agreement)
    }

    /// The current view: the one in which the tip was decided, or a later one that this validator
    /// has entered.
    pub fn view(&self) -> View {
        self.engine.pbft().map_or(View::FIRST, |engine| engine.view(self.store.engine_tip()))
    }

    /// The other validators that this replica reaches: its neighbours, or all if its messages are
    /// relayed.
    pub fn connected_validators(&self) -> BTreeSet<ValidatorId> {
        self.committee.iter().flat_map(|it| it.links.reached().values().copied()).collect()
    }

    /// What f + 1 validators replied about a transaction of this node's user.
    pub fn accepted_reply(&self, id: &TxId) -> Option<&AcceptedReply> {
        self.engine.pbft()?.replies.accepted.get(id)
    }

    /// Checks the signatures of transactions that the replica is about to receive, in one batch.
    /// This takes less than half the time of checking them one by one. A host may call this method
    /// when several inputs wait. The call only saves time; the transactions still have to be given
    /// to the replica.
    pub fn check_signatures_ahead(&self, payments: &[Tx]) {
        if self.is_settled() {
            self.mempool().check_signatures_ahead(self.state(), self.store.rules(), payments);
        }
    }

    /// The cache lines outside this value that a step with a new block reads, for
    /// [`Protocol::prefetch`].
    pub fn hot_memory(&self) -> impl Iterator<Item = *const u8> {
        self.downloader.neighbours.hot_memory().chain(self.store.hot_memory())
    }

    /// The engine, and what it sees of the replica.
    fn engine<'a>(
        &'a mut self,
        now: Time,
        out: &'a mut Out<Self>,
    ) -> (&'a mut AnyEngine, Context<'a>) {
        let store = &self.store;
        let pool = &self.pool;
        let neighbours = &self.downloader.neighbours;
        static NO_VALIDATORS: BTreeMap<PeerId, ValidatorId> = BTreeMap::new();
        let links = self.committee.as_ref().map(|it| &it.links);
        let validators = links.map_or(&NO_VALIDATORS, |links| links.reached());
        (
            &mut self.engine,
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

    fn announcer<'a>(&'a mut self, now: Time, out: &'a mut Out<Self>) -> Announcer<'a> {
        let state = &mut self.announcements;
        let neighbours = &mut self.downloader.neighbours;
        Announcer { state, store: &self.store, neighbours, now, out }
    }

    /// Tells the engine about an event, and carries out what it asks for. It learns nothing of the
    /// blocks of past eras.
    fn tell(&mut self, now: Time, event: ChainEvent<'_>, out: &mut Out<Self>) {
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
    fn consult(&mut self, now: Time, event: ChainEvent<'_>, out: &mut Out<Self>) -> bool {
        let (engine, mut cx) = self.engine(now, out);
        engine.on_event(event, &mut cx);
        let requests = cx.requests;
        let has_requests = !requests.is_empty();
        for request in requests {
            self.carry_out(now, request, out);
        }
        has_requests
    }

    fn carry_out(&mut self, now: Time, request: Request, out: &mut Out<Self>) {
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
            Request::Prefer(id) => _ = self.store.headers.tree.prefer(&id),
        }
    }

    /// Lets the engine react to the step until it asks for nothing more, and then the committee.
    fn finish_step(&mut self, now: Time, out: &mut Out<Self>) {
        while !matches!(self.engine, AnyEngine::Pow(_)) && !self.store.is_reading_coins() {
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
            costs.report(self.chain().bundling(), out);
        }
    }

    /// Gives the engine its turn. Returns whether it asked for anything.
    fn tell_step_done(&mut self, now: Time, out: &mut Out<Self>) -> bool {
        self.pool.refresh(&self.store);
        if self.chain().chooses_head() {
            for change in self.store.take_candidate_changes() {
                self.tell(now, change.event(), out);
            }
        }
        self.consult(now, ChainEvent::StepDone, out)
    }

    fn report_violation(&self, out: &mut Out<Self>) {
        if let Some(violation) = &self.store.headers.violation {
            out.emit(Event::Violation(violation.clone()));
        }
    }

    fn on_input(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(now, peer, out),
            Input::PeerUp(peer) => self.on_peer_up(now, peer, out),
            Input::Timer(timer) => self.on_timer(now, timer, out),
        }
    }

    fn on_command(&mut self, now: Time, command: Command, out: &mut Out<Self>) {
        match command {
            Command::Authenticated { peer, key } => {
                if self.downloader.neighbours.contains(peer) {
                    self.pool.on_authenticated(&self.store, peer, key);
                    self.on_authenticated(now, peer, key, out);
                }
            }
            Command::Gossip { id, from, item } => {
                let verdict = match item {
                    item if self.is_tree_gossip && self.holds(now, from, &item) => {
                        GossipVerdict::Accept
                    }
                    GossipItem::Block(block) => self.on_gossiped_block(now, from, block, out),
                    GossipItem::Payment(tx) => self.pool.on_gossiped(&self.store, from, tx, out),
                };
                out.emit(Event::Verdict { id, verdict });
            }
            Command::Loaded { key, record } => self.on_loaded(now, key, record, out),
            Command::Mined { job, seen } => self.tell(now, ChainEvent::Mined(job, seen), out),
            // With pBFT, the wrapper around the replica misbehaves.
            Command::Misbehave(behaviour) => {
                if let AnyEngine::Other(engine) = &mut self.engine {
                    engine.misbehave(behaviour, self.store.headers.chain.about().adversaries());
                }
            }
            Command::Play(command) => self.on_play_command(now, command, out),
            Command::SetMiner(miner) => self.set_miner(now, miner, out),
            Command::Submit { ticket, tx } => {
                let result = self.submit(now, tx, out);
                out.emit(Event::Submitted { ticket, result });
                self.pool.send_batch(now, &self.store, &self.downloader.neighbours, out);
                self.pool.set_offer_timer(now, &self.store, out);
            }
            Command::SuspendMinting(is_suspended) => {
                self.tell(now, ChainEvent::SuspendMinting(is_suspended), out)
            }
        }
    }

    fn set_miner(&mut self, now: Time, miner: Option<Address>, out: &mut Out<Self>) {
        let AnyEngine::Pow(engine) = &mut self.engine else { return };
        if self.miner == miner {
            return;
        }
        self.miner = miner;
        engine.address = miner;
        engine.candidates.clear();
        if engine.job.take().is_some() {
            out.emit(Event::Mine(None));
        }
        // Otherwise the job starts when the reorganisation is finished.
        if self.is_settled() {
            self.tell(now, ChainEvent::Build, out);
        }
    }

    /// Accepts a transaction of this node's user and sends it to others.
    fn submit(&mut self, now: Time, tx: Tx, out: &mut Out<Self>) -> Result<TxId, SubmitError> {
        let id = tx.id();
        if self.pool.submit(&self.store, &tx, out)? && !self.pool.is_holding() {
            self.spread(now, tx, None, out);
        }
        Ok(id)
    }

    /// Accepts a transaction that a neighbour wants to have in a block.
    fn on_requested_payment(&mut self, now: Time, from: PeerId, tx: Tx, out: &mut Out<Self>) {
        let is_ready = self.is_settled() && !self.store.headers.is_halted();
        if is_ready && !self.mempool().contains(&tx.id()) {
            match self.pool.add(&self.store, tx.clone(), false, out) {
                Ok(()) => self.spread(now, tx, Some(from), out),
                Err(error) => out.reject(from, error.reason()),
            }
        }
    }

    /// Disseminates a transaction that is new in the mempool. `from` is the neighbour that has
    /// sent it, if any.
    fn spread(&mut self, now: Time, tx: Tx, from: Option<PeerId>, out: &mut Out<Self>) {
        self.tell(now, ChainEvent::Pooled(&tx), out);
        match self.chain().payment_route() {
            PaymentRoute::Announce | PaymentRoute::Batches | PaymentRoute::Gossip => {
                self.pool.pass_on(&self.store, tx, from, out);
            }
            PaymentRoute::Leader => self.forward(&tx, from, out),
        }
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message, out: &mut Out<Self>) {
        if !self.downloader.neighbours.contains(from) {
            return; // The connection closed after the message was sent.
        }
        if message.is_too_long() {
            return out.reject(from, Reject::TooMany);
        }
        let store = &self.store;
        let neighbours = &mut self.downloader.neighbours;
        match message {
            Message::Other(signal) if signal.is_signal() => self.on_signal(now, from, &signal, out),
            Message::Agreement(_)
            | Message::Client(_)
            | Message::Evidence(_)
            | Message::Other(_)
            | Message::Reply(_)
            | Message::Request(_) => self.tell(now, ChainEvent::Message(from, message), out),
            Message::Batch(batch) => self.pool.on_batch(store, from, *batch, out),
            Message::Block(block) => self.on_block(now, from, block, out),
            Message::GetBlocks(ids) => self.server.on_get_blocks(store, from, ids, out),
            Message::GetHeaders(locator) => {
                self.announcements.note_loss();
                let answer = answer_to(store.tree(), &locator, &store.tip().id());
                out.send(from, Message::Headers(answer));
            }
            Message::GetPayments(ids) => {
                send_payments(from, &ids, |id| self.pool.mempool().get(id), out)
            }
            Message::Headers(headers) => {
                self.on_headers(now, from, headers, out);
                self.announcer(now, out).on_headers(from);
            }
            Message::Missing(ids) => self.catch_up(now, out).on_missing(from, &ids),
            Message::Payments(payments) => {
                self.pool.on_payments(store, neighbours, from, payments, out)
            }
            Message::Pool(ids) => self.pool.on_pool(now, store, neighbours, from, &ids, out),
            Message::Tip(claim) => self.on_tip(now, from, claim, out),
        }
    }

    fn on_tip(&mut self, now: Time, from: PeerId, claim: ChainTip, out: &mut Out<Self>) {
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

    fn on_peer_up(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        if self.downloader.neighbours.contains(peer) {
            return; // This is a second connection to the same neighbour.
        }
        self.downloader.neighbours.insert(peer);
        self.announcer(now, out).on_peer_up(peer);
        self.tell(now, ChainEvent::PeerUp(peer), out);
        if let Some(committee) = &mut self.committee {
            committee.links.on_peer_up(now);
        }
        if self.chain().payment_route().reaches_all() && !self.pool.is_holding() {
            self.pool.on_peer_up(peer, out);
        }
    }

    fn on_peer_down(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        if self.downloader.remove_peer(peer) {
            self.tell(now, ChainEvent::PeerDown(peer), out);
            self.tell_committee_of_peer_down(now, peer, out);
            self.pool.on_peer_down(peer);
            self.server.remove_peer(peer);
            self.catch_up(now, out).request_blocks();
        }
    }

    fn on_timer(&mut self, now: Time, timer: Timer, out: &mut Out<Self>) {
        if let (Timer::Refresh, Some(committee)) = (timer, &mut self.committee) {
            committee.on_timer(now);
            return self.update_remotes(now, out);
        }
        match timer {
            Timer::Agreement(_) | Timer::Mint | Timer::Other | Timer::Refresh => {
                self.tell(now, ChainEvent::Timer(timer), out)
            }
            Timer::Announce => self.announcer(now, out).on_timer(),
            Timer::Offer => self.on_offer(now, out),
            Timer::Sync => self.catch_up(now, out).on_timer(),
        }
    }

    /// Offers the pending transactions of this node's user again. It sends their ids to the
    /// neighbours, because gossip would drop a repeated item.
    fn on_offer(&mut self, now: Time, out: &mut Out<Self>) {
        if self.pool.on_timer() && !self.pool.is_holding() {
            self.pool.offer(self.peers(), out);
            self.publish_open_payments(out);
        }
        self.pool.send_batch(now, &self.store, &self.downloader.neighbours, out);
        self.pool.set_offer_timer(now, &self.store, out);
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

impl Protocol for Replica {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    /// Restores the block tree and the accepted transactions. [`start`](Protocol::start) begins to
    /// connect the blocks on disk again, one by one: those after the [snapshot](Record::Snapshot),
    /// or all.
    fn restore(params: Params, disk: impl Iterator<Item = (Key, Record)>) -> Self {
        let mut headers = Vec::new();
        let mut local_txs = LocalTxs::default();
        let mut engine_records = Vec::new();
        let mut snapshot = None;
        let mut stakes = None;
        let mut decided = Vec::new();
        let mut play_time = Time::ZERO;
        let mut relayed = Vec::new();
        let mut era = DiskEra::default();
        for (key, record) in disk {
            era.read(&key, &record);
            match record {
                Record::Agreement(_)
                | Record::Other(_)
                | Record::Signed(_)
                | Record::StakeHistory(_) => {
                    if is_engine_record(&key, &record) {
                        engine_records.push((key, record));
                    }
                }
                Record::Header(stored) => headers.push(stored),
                Record::Decided(stored) => decided = stored,
                Record::Payment(tx) => {
                    if !Record::is_payment_key(&key) {
                        relayed.push(tx.clone());
                    }
                    local_txs.insert(tx);
                }
                Record::PlayTime(time) => play_time = time,
                Record::Snapshot(stored) => snapshot = Some(*stored),
                Record::Stakes(stored) => stakes = Some(*stored),
                Record::Body(_) | Record::Coin(_) | Record::Undo(_) => {}
            }
        }
        local_txs.restore_decided(decided);
        let snapshot = snapshot.map(|snapshot| (snapshot, stakes));
        let is_followed = |status| status == BlockStatus::Valid;
        let headers = Headers::restore(params.chain.clone(), headers, &era, is_followed);
        let entrance = era.entrance(&params.chain);
        if entrance.is_some() {
            engine_records.clear();
        }
        let mut store = ChainStore::restore(headers, &params.limits, snapshot);
        store.play_time = play_time;
        let mempool = Mempool::new(params.limits.mempool).with_bundling(params.chain.bundling());
        let mut pool = PaymentPool::restore(mempool, local_txs, relayed);
        // The host tells when transactions may go, and none may go before.
        pool.hold(params.chain.genesis().is_play() && params.chain.about().is_final());
        Self {
            engine: AnyEngine::restore(&params, store.tree(), engine_records),
            committee: Committee::new(&params).map(Box::new),
            costs: Costs::default(),
            store,
            downloader: Downloader::default(),
            announcements: Announcements::new(params.extra),
            pool,
            server: BlockServer::default(),
            miner: params.miner,
            signer: params.signer.map(Box::new),
            extra: params.extra,
            is_tree_gossip: false,
            has_invalidated_header: false,
            delayed: VecDeque::new(),
            added: VecDeque::new(),
            entrance,
        }
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        if let Some(entrance) = self.entrance.take() {
            entrance.persist(out);
        }
        self.pool.adopt_relayed(out);
        self.store.derive_era_blocks(out);
        self.tell(now, ChainEvent::Start, out);
        self.activate_best_chain(now, out);
        self.pool.set_offer_timer(now, &self.store, out);
        self.report_violation(out);
        self.finish_step(now, out);
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        if self.must_wait(&input, out) {
            self.delayed.push_back(input);
        } else {
            self.on_input(now, input, out);
        }
        self.finish_step(now, out);
    }

    fn check(&self) {
        self.store.check();
        // To check the other machines takes longer than most steps, so only debug builds do it.
        if cfg!(debug_assertions) {
            self.downloader.check();
            self.pool.check(&self.store);
            self.engine.check();
        }
    }
}
