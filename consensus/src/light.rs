//! A light client: it stores block headers only, and uses them to check which blocks and
//! transactions are in the chain (simplified transaction verification; Nakamoto 2008, section 8).
//!
//! A light client follows the best chain of headers by the same rule and with the same messages as
//! a replica, so replicas need no extra code for light clients. A light client never claims a tip,
//! because a claim says that its sender has the blocks. So no peer asks it for blocks, and its
//! neighbours keep repeating their own claims to it. It does not forward blocks or transactions,
//! because it has no UTXOs to validate them.
//!
//! A light client trusts the best headers: if a chain has the most work or the certificates of the
//! validators, its transactions count as valid. It cannot follow a proof-of-stake chain, whose
//! headers prove nothing without the UTXOs. It runs no engine, so where that chooses the head, its
//! tip after the last final block may differ from the replicas' until their branch is the heaviest.
//!
//! The records on its disk are those of a replica without blocks. A light client can start from the
//! disk of a replica, and a replica from the disk of a light client.

mod proofs;
#[cfg(test)]
mod tests;
mod tx_relay;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use synod_ledger::{
    Block, BlockId, BlockStatus, BlockTree, Height, NodeIndex, PublicKey, SharedHeader, Tx, TxId,
};
use synod_machine::{Input, Key, Out, PeerId, Protocol, Reject, Time};

pub use self::proofs::{HeaderInfo, Inclusion, LightError};
use self::tx_relay::TxRelay;
use crate::about::Makers;
use crate::chain::Chain;
use crate::headers::Headers;
use crate::interface::{GossipId, GossipItem, GossipVerdict, SafetyViolation, SubmitError};
use crate::message::{ChainTip, INVENTORY_MAX, Message};
use crate::pool::send_payments;
use crate::record::Record;
use crate::record::era::{DiskEra, Entrance};
use crate::store::check_size_and_root;
use crate::sync::{CatchUp, Downloader, Syncing, is_stale};

/// Limits on the transactions that a light client sends to full nodes.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The number of full nodes to which a transaction is sent at the same time. If transactions go
    /// to the leader, at least f + 1 validators are used, even if this number is lower.
    pub helpers: usize,
    /// The maximum number of submitted transactions that the light client keeps and sends again.
    pub payments_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            // One of them may be faulty, and another may have just lost its connections.
            helpers: 3,
            // Half of the ids that fit into one message. A wallet has few transactions.
            payments_max: INVENTORY_MAX / 2,
        }
    }
}

/// A light client's parameters.
#[derive(Clone, Debug)]
pub struct Params {
    chain: Arc<Chain>,
    limits: Limits,
}

/// The error for a chain of proof of stake, which light clients cannot follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a light client cannot follow a proof-of-stake chain: a header proves nothing there without \
     the UTXOs"
)]
pub struct LightUnsupported;

impl Params {
    /// Parameters for a chain with miners or validators. `limits.payments_max` is reduced to
    /// [`INVENTORY_MAX`], because one message names all transactions.
    pub fn new(chain: Arc<Chain>, limits: Limits) -> Result<Self, LightUnsupported> {
        let limits = Limits { payments_max: limits.payments_max.min(INVENTORY_MAX), ..limits };
        let is_supported = chain.makers() != Makers::Stakers;
        if is_supported { Ok(Self { chain, limits }) } else { Err(LightUnsupported) }
    }
}

/// A command from the host.
#[derive(Clone, Debug)]
pub enum Command {
    /// A connected peer has this key, as the transport has proved. The host sends this after
    /// [`Input::PeerUp`].
    Authenticated {
        /// The peer.
        peer: PeerId,
        /// The peer's public key.
        key: PublicKey,
    },
    /// Checks an item that arrived by gossip; answered by [`Event::Verdict`], which never says to
    /// forward the item.
    Gossip {
        /// The item's content hash, repeated in the verdict.
        id: GossipId,
        /// The peer that sent the item.
        from: PeerId,
        /// The item.
        item: GossipItem,
    },
    /// Submits a transaction of this node's user; answered by [`Event::Submitted`].
    Submit {
        /// A number that the answer repeats.
        ticket: u64,
        /// The transaction.
        tx: Tx,
    },
}

/// An event for the host.
#[derive(Clone, Debug)]
pub enum Event {
    /// Answers [`Command::Submit`]. The form and signatures of an accepted transaction are valid,
    /// and it is sent to full nodes for some minutes. It is not stored on disk, and the host has to
    /// find out whether it is confirmed.
    Submitted {
        /// The number given with the command.
        ticket: u64,
        /// The transaction's id, or why it was refused.
        result: Result<TxId, SubmitError>,
    },
    /// There is a new best header. Emitted at the start too, unless only the genesis is known.
    Tip {
        /// The best header.
        tip: BlockId,
        /// Its height.
        height: Height,
        /// How many headers of the previous best chain are not on the new best chain.
        depth: u64,
    },
    /// Answers [`Command::Gossip`].
    Verdict {
        /// The item's content hash.
        id: GossipId,
        /// What to do with the item.
        verdict: GossipVerdict,
    },
    /// Two blocks of one height are final, so too many validators are faulty. This node
    /// stops at that height. It emits the event again after each restart.
    Violation(Box<SafetyViolation>),
}

/// A replica emits the same events, and others.
impl From<Event> for crate::Event {
    fn from(event: Event) -> Self {
        match event {
            Event::Submitted { ticket, result } => Self::Submitted { ticket, result },
            Event::Tip { tip, height, depth } => Self::Tip { tip, height, depth },
            Event::Verdict { id, verdict } => Self::Verdict { id, verdict },
            Event::Violation(violation) => Self::Violation(violation),
        }
    }
}

/// A light client's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Send the transactions to full nodes again.
    Offer,
    /// Retry the requests that were not answered in time.
    Sync,
}

/// A light client.
#[derive(Debug)]
pub struct Light {
    headers: Headers,
    downloader: Downloader,
    tx_relay: TxRelay,
    /// The best header that was reported to the host.
    reported_tip: NodeIndex,
    /// Until the start, if the disk is from an earlier era.
    entrance: Option<Box<Entrance>>,
}

impl Light {
    /// The chain that the peer follows.
    pub const fn chain(&self) -> &Arc<Chain> {
        &self.headers.chain
    }

    /// All known block headers.
    pub const fn tree(&self) -> &BlockTree {
        &self.headers.tree
    }

    /// The connected neighbours.
    pub fn peers(&self) -> Vec<PeerId> {
        self.downloader.neighbours.peers()
    }

    /// The best block that a peer has, judging by its last claim and by what it sent.
    pub fn claim(&self, peer: PeerId) -> Option<ChainTip> {
        self.downloader.neighbours.get(peer).and_then(|neighbour| neighbour.best_tip(self.tree()))
    }

    /// The safety violation at which the peer stopped, if any.
    pub fn violation(&self) -> Option<&SafetyViolation> {
        self.headers.violation.as_deref()
    }

    fn on_command(&mut self, now: Time, command: Command, out: &mut Out<Self>) {
        match command {
            Command::Authenticated { peer, key } => self.on_authenticated(peer, &key),
            Command::Gossip { id, from, item } => {
                let verdict = match item {
                    GossipItem::Block(block) => self.on_gossiped_block(now, from, &block, out),
                    GossipItem::Payment(_) => GossipVerdict::Ignore,
                };
                out.emit(Event::Verdict { id, verdict });
            }
            Command::Submit { ticket, tx } => {
                let result = self.submit(now, tx, out);
                out.emit(Event::Submitted { ticket, result });
            }
        }
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message, out: &mut Out<Self>) {
        if !self.downloader.neighbours.contains(from) {
            return; // The connection closed after the message was sent.
        }
        if message.is_too_long() {
            return out.reject(from, Reject::TooMany);
        }
        match message {
            // A light client follows certificates, and needs neither votes nor signals.
            Message::Agreement(_) => {}
            Message::Other(signal) if signal.is_signal() => {}
            // A light client never requests blocks or transactions.
            Message::Batch(_) | Message::Block(_) | Message::Payments(_) => {
                out.reject(from, Reject::Unsolicited)
            }
            // These messages are for validators only.
            Message::Client(_) | Message::Other(_) => out.reject(from, Reject::Unsolicited),
            Message::Evidence(_) => out.reject(from, Reject::BlockEvidenceOff),
            Message::GetBlocks(ids) if ids.is_empty() => {}
            Message::GetBlocks(ids) => out.send(from, Message::Missing(ids)),
            // A peer that sends a header is expected to have the block.
            Message::GetHeaders(_) => out.send(from, Message::Headers(Vec::new())),
            Message::GetPayments(ids) => send_payments(from, &ids, |id| self.tx_relay.get(id), out),
            Message::Headers(headers) => self.on_headers(now, from, headers, out),
            // On sparse links, transactions for the leader go to all neighbours.
            Message::Missing(_) | Message::Pool(_) | Message::Request(_) => {}
            // A light client registers no keys. But a validator also replies to a repeated request
            // if another client has registered the transaction's key.
            Message::Reply(_) if self.chain().pbft().is_some() => {}
            Message::Reply(_) => out.reject(from, Reject::Unsolicited),
            Message::Tip(claim) => self.on_tip(now, from, claim, out),
        }
    }

    fn on_tip(&mut self, now: Time, from: PeerId, claim: ChainTip, out: &mut Out<Self>) {
        let known = self.tree().index_of(&claim.tip);
        let Some(neighbour) = self.downloader.neighbours.get_mut(from) else { return };
        neighbour.set_claimed_tip(claim, known);
        if known.is_none() {
            self.catch_up(now, out).request_headers_if_behind(from);
        }
    }

    /// Accepts the header of a gossiped block. The block itself is dropped.
    fn on_gossiped_block(
        &mut self,
        now: Time,
        from: PeerId,
        block: &Block,
        out: &mut Out<Self>,
    ) -> GossipVerdict {
        match self.accept_gossiped_header(now, from, block, out) {
            Ok(()) => GossipVerdict::Ignore,
            Err(reason) => GossipVerdict::refuse(from, reason, out),
        }
    }

    fn accept_gossiped_header(
        &mut self,
        now: Time,
        from: PeerId,
        block: &Block,
        out: &mut Out<Self>,
    ) -> Result<(), Reject> {
        let header = block.shared_header();
        let rules = self.chain().rules();
        if is_stale(block.height(), self.tree().best_header().height()) || self.headers.is_halted()
        {
            return Ok(());
        }
        if self.chain().is_foreign(header) {
            return Err(Reject::BlockForeignChain);
        }
        if self.tree().contains(&header.id()) || self.chain().is_inherited(header) {
            return Ok(());
        }
        // A peer that sends a header with another block's body is faulty, even if the header is
        // valid.
        check_size_and_root(block, rules)?;
        if self.tree().contains(&header.parent) && self.headers.is_allowed_alone(header) {
            self.accept_header(now, header, out)?;
        } else {
            // The sender validated the block, so it has the headers below it.
            self.catch_up(now, out).request_headers(from);
        }
        Ok(())
    }

    /// Stores the headers of the era blocks whose terminal blocks are known.
    fn derive_era_headers(&mut self, out: &mut Out<Self>) {
        for index in self.headers.derive_era_headers() {
            self.headers.persist(index, out);
            if !self.headers.is_halted() {
                self.headers.follow(index);
            }
        }
    }

    /// Reports the best header to the host, if it has changed.
    fn report_tip(&mut self, out: &mut Out<Self>) {
        let reported = self.tree().at(self.reported_tip);
        let best = self.tree().best_header();
        let tip = best.id();
        let height = best.height();
        if reported.id() == tip {
            return;
        }
        let depth =
            reported.height().0 - self.tree().common_ancestor(&reported.id(), &tip).height().0;
        self.reported_tip = self.tree().index_of(&tip).expect("the best header is in the tree");
        out.emit(Event::Tip { tip, height, depth });
    }

    fn report_violation(&self, out: &mut Out<Self>) {
        if let Some(violation) = &self.headers.violation {
            out.emit(Event::Violation(violation.clone()));
        }
    }
}

impl Syncing for Light {
    const SYNC: Timer = Timer::Sync;
    const HAS_BLOCKS: bool = false;

    fn catch_up<'a>(&'a mut self, now: Time, out: &'a mut Out<Self>) -> CatchUp<'a, Self> {
        CatchUp { state: &mut self.downloader, headers: &self.headers, now, out }
    }

    fn headers_mut(&mut self) -> &mut Headers {
        &mut self.headers
    }

    fn accept_header(
        &mut self,
        now: Time,
        header: &SharedHeader,
        out: &mut Out<Self>,
    ) -> Result<NodeIndex, Reject> {
        if let Some(index) = self.headers.check(now, header)? {
            return Ok(index);
        }
        let index = self.headers.insert(header, out);
        if self.chain().era_block_after(&header.id()).is_some() {
            self.derive_era_headers(out);
            self.report_violation(out);
        } else if self.headers.halt_if_violated(index) {
            self.report_violation(out);
        } else {
            self.headers.follow(index);
        }
        Ok(index)
    }
}

impl Protocol for Light {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    /// Restores the block tree and the relayed transactions. All other records of a replica are
    /// left on disk unchanged, except those of a past era's engine.
    fn restore(params: Params, disk: impl Iterator<Item = (Key, Record)>) -> Self {
        let Params { chain, limits } = params;
        let mut headers = Vec::new();
        let mut tx_relay = TxRelay::new(limits);
        let mut era = DiskEra::default();
        for (key, record) in disk {
            era.read(&key, &record);
            if let Record::Header(stored) = record {
                headers.push(stored);
            } else if let Record::Payment(tx) = record
                && key == Record::relayed_key(tx.id())
            {
                tx_relay.restore(tx);
            }
        }
        let is_followed = |status| status != BlockStatus::Invalid;
        Self {
            tx_relay,
            headers: Headers::restore(chain.clone(), headers, &era, is_followed),
            entrance: era.entrance(&chain),
            downloader: Downloader::default(),
            reported_tip: NodeIndex::ROOT,
        }
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        if let Some(entrance) = self.entrance.take() {
            entrance.persist(out);
        }
        self.derive_era_headers(out);
        self.report_tip(out);
        self.report_violation(out);
        self.resume_relaying(now, out);
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => {
                self.downloader.remove_peer(peer);
                self.tx_relay.remove_peer(peer);
            }
            // A second connection to the same neighbour changes nothing.
            Input::PeerUp(peer) => self.downloader.neighbours.insert(peer),
            Input::Timer(Timer::Offer) => self.on_offer(now, out),
            Input::Timer(Timer::Sync) => self.catch_up(now, out).on_timer(),
        }
        self.report_tip(out);
    }

    /// 1. The best header has been reported to the host.
    /// 2. If a header request is pending, the timer that retries it is set.
    /// 3. The number of relayed transactions is limited, and if there are any, the timer that sends
    ///    them again is set.
    fn check(&self) {
        let best_header = self.tree().best_header().id();
        assert!(
            self.tree().at(self.reported_tip).id() == best_header,
            "the best header was not reported to the host"
        );
        self.downloader.check();
        self.tx_relay.check();
    }
}
