//! [`Context`]: what an engine sees of its replica.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use synod_ledger::{
    Block, BlockId, BlockNode, BlockTree, Header, Mempool, OutPoint, State, Tx, TxId,
};
use synod_machine::{PeerId, Reject, Time};

use crate::chain::Chain;
use crate::committee::links::Links;
use crate::contract::plugin_state::PluginState;
use crate::costs::Costs;
use crate::interface::Effects;
use crate::message::{INVENTORY_MAX, Message};
use crate::pool::PaymentPool;
use crate::record::TxStatus;
use crate::store::{ChainStore, next_time, unloaded_coins_of};
use crate::sync::Neighbours;
use crate::validators::ValidatorId;

/// What an engine sees of its replica, and where it writes what it wants done.
pub struct Context<'a> {
    /// The local time.
    pub now: Time,
    /// A random number, different for each peer. It is part of the blocks that the peer makes.
    pub extra: u64,
    /// The effects of the replica. Built-in engines write theirs here, because their encodings are
    /// fixed. Plugin engines use [`send`](Self::send), [`set_timer`](Self::set_timer) and
    /// [`save`](Self::save).
    pub out: &'a mut Effects,
    pub(crate) store: &'a ChainStore,
    pub(crate) pool: &'a PaymentPool,
    pub(crate) neighbours: &'a Neighbours,
    /// The validators that messages reach, as neighbours or through relays.
    pub(crate) validators: &'a BTreeMap<PeerId, ValidatorId>,
    /// `None` if the chain has no validators.
    pub(crate) links: Option<&'a Links>,
    pub(crate) costs: &'a mut Costs,
    /// The replica carries them out after the effects of the same event.
    pub(crate) requests: Vec<Request>,
    /// Only while a plugin engine is called.
    pub(crate) validator: Option<Box<PluginState>>,
}

/// What an engine asks of its replica.
#[derive(Debug)]
pub(crate) enum Request {
    AddBlock(Block),
    AddPayment(PeerId, Tx),
    Fetch(BlockId, PeerId),
    Headers,
    Invalidate(BlockId),
    LoadCoins(BTreeSet<OutPoint>),
    PostponeDownloads(Time),
    Prefer(BlockId),
}

impl<'a> Context<'a> {
    /// The chain with its parameters.
    pub fn chain(&self) -> &'a Chain {
        &self.store.headers.chain
    }

    /// All known headers.
    pub const fn tree(&self) -> &'a BlockTree {
        self.store.tree()
    }

    /// The last connected block.
    pub fn tip(&self) -> &'a BlockNode {
        self.store.tip()
    }

    /// The UTXOs after the [`tip`](Self::tip).
    pub const fn state(&self) -> &'a State {
        self.store.state()
    }

    /// Whether the tip is the best block that could be connected, and belongs to the current era.
    /// Only then may the engine build on it.
    pub fn is_settled(&self) -> bool {
        self.store.is_settled() && self.store.has_reached_era()
    }

    /// Whether a block waits for UTXOs on disk, which takes some milliseconds.
    pub(crate) fn is_waiting_for_coins(&self) -> bool {
        self.store.is_chain_waiting_for_coins()
    }

    /// A state after the tip, which knows the UTXOs that the replica has read from disk since.
    pub(crate) fn with_loaded_coins(&self, state: &'a State) -> Cow<'a, State> {
        if !self.store.has_coins_on_disk() {
            return Cow::Borrowed(state);
        }
        let mut state = state.clone();
        state.build_on(self.state());
        Cow::Owned(state)
    }

    /// Whether memory has the UTXOs that `block` spends, which is a child of `state`. Requests
    /// those that are on disk. [`StepDone`](super::ChainEvent::StepDone) follows when they have
    /// arrived.
    pub(crate) fn load_coins_of(&mut self, state: &State, block: &Block) -> bool {
        if !self.store.has_coins_on_disk() {
            return true;
        }
        let missing = unloaded_coins_of(state, block);
        let is_loaded = missing.is_empty();
        if !is_loaded {
            self.requests.push(Request::LoadCoins(missing));
        }
        is_loaded
    }

    /// Whether a safety violation has stopped the replica.
    pub const fn is_halted(&self) -> bool {
        self.store.headers.is_halted()
    }

    /// The neighbours.
    pub fn peers(&self) -> Vec<PeerId> {
        self.neighbours.peers()
    }

    /// The transactions that wait for a block, without those that a devnet holds back.
    pub const fn mempool(&self) -> &'a Mempool {
        self.pool.released()
    }

    /// The transactions of the mempool, the oldest first, if the chain has validators.
    pub fn oldest_payments(&self) -> impl Iterator<Item = &'a Tx> + use<'a> {
        self.pool.oldest_first()
    }

    /// The [`oldest_payments`](Self::oldest_payments) that have arrived since the last call with
    /// this `cursor`, which begins at 0.
    pub fn new_payments(&self, cursor: &mut u64) -> impl Iterator<Item = &'a Tx> + use<'a> {
        self.pool.arrived_since(cursor)
    }

    /// The number of [`oldest_payments`](Self::oldest_payments). Those that have left the mempool
    /// count until all older ones have left it, too.
    pub fn arrivals_count(&self) -> usize {
        self.pool.arrivals_count()
    }

    /// Those `payments` that are still in the mempool, each after the unconfirmed transactions that
    /// it depends on.
    pub fn with_parents<'b>(&self, payments: impl Iterator<Item = &'b Tx>) -> Vec<Tx> {
        self.pool
            .with_parents(payments, INVENTORY_MAX)
            .iter()
            .filter_map(|id| self.mempool().get(id).cloned())
            .collect()
    }

    /// The transactions of this node's user that wait for a block.
    pub fn open_payments(&self) -> impl Iterator<Item = &'a Tx> + use<'a> {
        self.pool.local().open()
    }

    /// The status of a transaction of this node's user, as in
    /// [`Replica::tx_status`](crate::Replica::tx_status).
    pub fn tx_status(&self, id: &TxId) -> Option<TxStatus> {
        self.pool.local().status(id)
    }

    /// Adds a block that this node has made or decided on.
    /// [`ChainEvent::Added`](super::ChainEvent::Added) has the result.
    pub fn add_block(&mut self, block: Block) {
        self.requests.push(Request::AddBlock(block));
    }

    /// Adds a transaction that a neighbour sent to the mempool.
    /// [`Pooled`](super::ChainEvent::Pooled) follows if it is new and valid. If it is invalid, the
    /// neighbour is rejected.
    pub fn add_payment(&mut self, from: PeerId, tx: Tx) {
        self.requests.push(Request::AddPayment(from, tx));
    }

    /// Marks a header and all its descendants as invalid.
    pub fn invalidate(&mut self, id: BlockId) {
        self.requests.push(Request::Invalidate(id));
    }

    /// Asks some neighbours for headers, because this node is behind.
    pub fn request_headers(&mut self) {
        self.requests.push(Request::Headers);
    }

    /// Postpones the downloads of blocks until this time, because the engine is about to derive
    /// them. Headers still come, so a conflicting chain is noticed.
    pub fn postpone_downloads(&mut self, until: Time) {
        self.requests.push(Request::PostponeDownloads(until));
    }

    /// Refuses a message of another engine.
    pub(crate) fn refuse(&mut self, from: PeerId, message: &Message) {
        match message {
            Message::Evidence(_) => self.out.reject(from, Reject::BlockEvidenceOff),
            _ => self.out.reject(from, Reject::Unsolicited),
        }
    }
}

impl Context<'_> {
    /// The time of a new child of `parent`: the local time, or that of a devnet.
    pub fn time_after(&self, parent: &Header) -> Time {
        if self.chain().genesis().is_on_demand() {
            next_time(parent, self.store.on_demand_time)
        } else {
            self.now
        }
    }
}
