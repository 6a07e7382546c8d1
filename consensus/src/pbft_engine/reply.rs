//! Replies of validators to their clients (Castro and Liskov 1999, section 4.1).
//!
//! A client is a peer that does not vote and whose user has submitted a transaction. It accepts a
//! result when f + 1 validators report the same one, because at least one of them is honest and has
//! executed the transaction.
//!
//! The paper names the client in each request. Here a transaction belongs to a client by the keys
//! that sign it: the client registers these keys once on each connection ([`Message::Client`]). A
//! validator sends one signed reply for all transactions of a client in a block.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use synod_ledger::{Block, BlockId, BlockStatus, Height, PublicKey, Tx, TxId};
use synod_machine::{PeerId, Reject};

use super::PbftEngine;
use crate::contract::Context;
use crate::interface::Event;
use crate::message::{INVENTORY_MAX, Message, Reply};
use crate::pbft::Signed;
use crate::record::TxStatus;
use crate::validators::ValidatorId;

/// The maximum number of registered keys per connection. When there are more, both ends forget the
/// oldest key.
const KEYS_MAX: usize = 256;
/// The maximum number of executed transactions whose replies can be sent again. This is enough for
/// a few full blocks.
const REPLIED_MAX: usize = 4_096;

/// The block that contains a transaction, as reported by f + 1 validators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcceptedReply {
    /// The block's height.
    pub height: Height,
    /// The block that contains the transaction.
    pub block: BlockId,
    /// The validators that reported it.
    pub validators: Vec<ValidatorId>,
}

/// The keys that are registered on each connection.
#[derive(Debug, Default)]
struct RegisteredKeys {
    by_key: BTreeSet<(PublicKey, PeerId)>,
    by_peer: BTreeMap<PeerId, VecDeque<PublicKey>>,
}

impl RegisteredKeys {
    /// Registers a key. Returns whether it is new on this connection.
    fn insert(&mut self, peer: PeerId, key: PublicKey) -> bool {
        if !self.by_key.insert((key, peer)) {
            return false;
        }
        let keys = self.by_peer.entry(peer).or_default();
        keys.push_back(key);
        if keys.len() > KEYS_MAX
            && let Some(oldest) = keys.pop_front()
        {
            self.by_key.remove(&(oldest, peer));
        }
        true
    }

    fn remove(&mut self, peer: PeerId) {
        for key in self.by_peer.remove(&peer).unwrap_or_default() {
            self.by_key.remove(&(key, peer));
        }
    }

    /// The peers that registered a key.
    fn peers(&self, key: PublicKey) -> impl Iterator<Item = PeerId> + '_ {
        self.by_key.range((key, PeerId(0))..=(key, PeerId(u32::MAX))).map(|(_, peer)| *peer)
    }
}

/// What a validator remembers of its clients.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    keys: RegisteredKeys,
    /// The transactions that were executed last, each with its block.
    executed: BTreeMap<TxId, (Height, BlockId)>,
    /// The transactions in `executed`, the oldest first.
    order: VecDeque<TxId>,
}

impl Clients {
    pub(super) fn remove(&mut self, peer: PeerId) {
        self.keys.remove(peer);
    }

    fn add_executed(&mut self, id: TxId, block: (Height, BlockId)) {
        if self.executed.insert(id, block).is_none() {
            self.order.push_back(id);
        }
        if self.order.len() > REPLIED_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.executed.remove(&oldest);
        }
    }
}

/// What a client remembers of the validators' replies.
#[derive(Debug, Default)]
pub(crate) struct Replies {
    /// The keys that this client has registered with each validator.
    registered: RegisteredKeys,
    /// For each open transaction, the block that each validator reported last.
    reported: BTreeMap<TxId, BTreeMap<ValidatorId, (Height, BlockId)>>,
    pub(crate) accepted: BTreeMap<TxId, AcceptedReply>,
}

impl Replies {
    pub(super) fn remove(&mut self, peer: PeerId) {
        self.registered.remove(peer);
    }

    /// Removes the replies about transactions that are no longer open or no longer stored.
    pub(super) fn retain(&mut self, status: impl Fn(&TxId) -> Option<TxStatus>) {
        self.reported.retain(|id, _| status(id) == Some(TxStatus::Open));
        self.accepted.retain(|id, _| status(id).is_some());
    }
}

impl PbftEngine {
    /// Registers the keys that signed these transactions with all validators, so that the
    /// validators reply to this node. If this node is a validator, it needs no replies, because it
    /// executes the transactions itself.
    pub(super) fn register_keys<'a>(
        &mut self,
        payments: impl IntoIterator<Item = &'a Tx>,
        cx: &mut Context<'_>,
    ) {
        if self.identity.is_some() {
            return;
        }
        for key in payments.into_iter().flat_map(|tx| &tx.inputs).map(|input| input.key) {
            for peer in cx.validators.keys() {
                if self.replies.registered.insert(*peer, key) {
                    cx.out.send(*peer, Message::Client(key));
                }
            }
        }
    }

    /// Registers a key of a client.
    pub(super) fn on_client(&mut self, from: PeerId, key: PublicKey, cx: &mut Context<'_>) {
        if self.identity.is_none() {
            return cx.out.reject(from, Reject::Unsolicited);
        }
        self.clients.keys.insert(from, key);
    }

    /// Replies to the clients whose transactions are in a decided block, once this validator has
    /// connected it.
    pub(super) fn reply_to_clients(&mut self, block: &Block, cx: &mut Context<'_>) {
        let height = block.height();
        let id = block.id();
        let is_connected =
            cx.tree().get(&id).is_some_and(|node| node.status() == BlockStatus::Valid);
        if !is_connected || self.identity.is_none() || self.clients.keys.by_key.is_empty() {
            return;
        }
        let mut replies: BTreeMap<PeerId, Vec<TxId>> = BTreeMap::new();
        for tx in block.payments() {
            let keys: BTreeSet<PublicKey> = tx.inputs.iter().map(|input| input.key).collect();
            let peers: BTreeSet<PeerId> =
                keys.into_iter().flat_map(|key| self.clients.keys.peers(key)).collect();
            if !peers.is_empty() {
                self.clients.add_executed(tx.id(), (height, id));
            }
            for peer in peers {
                replies.entry(peer).or_default().push(tx.id());
            }
        }
        for (peer, payments) in replies {
            for payments in payments.chunks(INVENTORY_MAX) {
                self.send_reply(peer, (height, id), payments.to_vec(), cx);
            }
        }
    }

    /// Sends the reply about an executed transaction again, because its client requested the
    /// transaction again. Returns whether the transaction was executed.
    pub(super) fn resend_reply(&self, to: PeerId, id: TxId, cx: &mut Context<'_>) -> bool {
        let Some(block) = self.clients.executed.get(&id) else { return false };
        self.send_reply(to, *block, Vec::from([id]), cx);
        true
    }

    fn send_reply(
        &self,
        to: PeerId,
        (height, block): (Height, BlockId),
        payments: Vec<TxId>,
        cx: &mut Context<'_>,
    ) {
        let Some(identity) = &self.identity else { return };
        cx.costs.made += 1;
        let reply = Reply { view: self.view(cx.store.engine_tip()), height, block, payments };
        cx.out.send(to, Message::Reply(Signed::new(self.agreement.rules(), identity, reply)));
    }

    /// Counts a reply for the validator that signed it, whichever peer sent it.
    pub(super) fn on_reply(&mut self, from: PeerId, reply: &Signed<Reply>, cx: &mut Context<'_>) {
        let replies = &mut self.replies;
        let rules = self.agreement.rules();
        let is_open = |id: &TxId| cx.tx_status(id) == Some(TxStatus::Open);
        let is_awaited = |id: &&TxId| is_open(id) && !replies.accepted.contains_key(id);
        let awaited: Vec<TxId> =
            reply.body().payments.iter().take(INVENTORY_MAX).filter(is_awaited).copied().collect();
        if awaited.is_empty() {
            return; // Usually f + 1 other validators have replied already.
        }
        cx.costs.checked += 1;
        if let Err(reason) = reply.check(rules) {
            return cx.out.reject(from, reason);
        }
        let result = (reply.body().height, reply.body().block);
        for id in awaited {
            let reported = replies.reported.entry(id).or_default();
            reported.insert(reply.by(), result);
            let matching = reported
                .iter()
                .filter(|(_, other)| **other == result)
                .map(|(validator, _)| *validator);
            let validators: Vec<ValidatorId> = matching.collect();
            if validators.len() >= rules.validators.weak_quorum() {
                let (height, block) = result;
                replies.reported.remove(&id);
                replies.accepted.insert(id, AcceptedReply { height, block, validators });
                cx.out.emit(Event::Replied { id, height, block });
            }
        }
    }
}
