//! A merchant that delivers goods when a payment has enough confirmations, and then monitors the
//! payment.
//!
//! After a switch, a final payment needs no further confirmations: the required number may have
//! been chosen for another engine, and the new engine may make no blocks without transactions.
//!
//! [`DeliveryBook`] has the merchant's state and decisions, without I/O. [`Merchant`] polls one
//! node and updates the book.

mod changes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use synod_collections::Collect;
use synod_ledger::{Address, Amount, Height, TxId};
use synod_node::api::client::{Client, ClientError, ErrorCode};
use synod_node::api::types::{
    AbandonedBlock, AddressQuery, BlockRef, ConflictedQuery, MempoolQuery, NodeStatus, Status,
    TransactionInfo, TransactionStatus,
};
use synod_scenario::attack::merchant::PaymentObservation;
pub use synod_scenario::attack::merchant::{DeliveryBook, MerchantEvent, MerchantTotals};

use self::changes::States;
pub use self::changes::{Change, Notice};
use crate::error::LocalnetError;
use crate::query::transaction_report::transaction_or_bump;

/// The maximum number of UTXOs and of conflicts to request.
const LIST_MAX: u32 = 10_000;

/// How long a payment may be unknown to a node that was unavailable, before the payment counts as
/// lost. A restarted node needs time to learn of unconfirmed payments from its neighbours.
const RETURN_GRACE: Duration = Duration::from_secs(30);

/// A merchant that uses one node.
#[derive(Debug)]
pub struct Merchant {
    client: Client,
    /// The node's name.
    peer: String,
    address: Address,
    confirmations_min: u64,
    /// Whether a final payment needs no further confirmations, even before a switch.
    trusts_finality: bool,
    /// Payments from before the merchant opened, and the merchant's own transactions.
    ignored: BTreeSet<TxId>,
    /// The latest replacement of each payment that has one.
    bumps: BTreeMap<TxId, TxId>,
    /// When the node last failed to answer.
    away_at: Option<Instant>,
    states: States,
    /// The merchant's payments and deliveries.
    pub book: DeliveryBook,
}

impl Merchant {
    /// Opens a merchant. Earlier payments to the address are ignored.
    pub async fn open(
        client: Client,
        peer: &str,
        address: Address,
        confirmations: u64,
    ) -> Result<Self, LocalnetError> {
        let mut merchant = Self {
            client,
            peer: peer.to_owned(),
            address,
            confirmations_min: confirmations,
            trusts_finality: false,
            ignored: BTreeSet::new(),
            bumps: BTreeMap::new(),
            away_at: None,
            states: States::default(),
            book: DeliveryBook::new(confirmations),
        };
        merchant.ignored = merchant.paid().await?.into_keys().collect_set();
        Ok(merchant)
    }

    /// Makes the merchant deliver as soon as a payment is final. Other payments still need their
    /// confirmations.
    pub const fn trust_finality(&mut self) {
        self.trusts_finality = true;
    }

    /// Uses another node from now on. Like a restarted node, the new node gets time to learn of
    /// unconfirmed payments.
    pub fn change_peer(&mut self, client: Client, peer: &str) {
        self.client = client;
        peer.clone_into(&mut self.peer);
        self.away_at = Some(Instant::now());
    }

    /// The payments to the address with their amounts, also those that have lost to a double spend,
    /// which may have come and gone between two polls.
    async fn paid(&self) -> Result<BTreeMap<TxId, Amount>, LocalnetError> {
        let info = self.client.address(self.address, AddressQuery { coins: Some(LIST_MAX) }).await;
        let info = info.map_err(|error| LocalnetError::api(&self.peer, error))?;
        let mut paid: BTreeMap<TxId, Amount> = BTreeMap::new();
        for coin in info.coins {
            let sum = paid.entry(coin.tx).or_default();
            *sum = sum.checked_add(coin.amount).unwrap_or(Amount::MAX);
        }
        let query = ConflictedQuery { address: Some(self.address), ..ConflictedQuery::default() };
        // A node of an earlier release lacks the route, and a reorganising one answers later.
        for info in self.client.conflicted(query).await.unwrap_or_default().transactions {
            let outputs = info.payment.iter().flat_map(|payment| &payment.outputs);
            let own = outputs.filter(|output| output.to == self.address).map(|it| it.amount);
            if let Some(amount) = Amount::checked_sum(own).filter(|sum| *sum > Amount::ZERO) {
                paid.insert(info.id, amount);
            }
        }
        Ok(paid)
    }

    /// Polls the node once and returns the new events. After an error the merchant can go on
    /// polling: it misses no payment while the node is unavailable ([`is_peer_away`]).
    pub async fn poll(&mut self) -> Result<Vec<Notice>, LocalnetError> {
        let mut events = Vec::new();
        let result = self.observe_payments(&mut events).await;
        if result.as_ref().is_err_and(is_peer_away) {
            self.away_at = Some(Instant::now());
        }
        // The book has already recorded the events before an error, so return them. The next poll
        // gets the error again.
        if events.is_empty() {
            result?;
        }
        Ok(events)
    }

    async fn observe_payments(&mut self, events: &mut Vec<Notice>) -> Result<(), LocalnetError> {
        let is_back = self.away_at.is_some_and(|at| at.elapsed() < RETURN_GRACE);
        let mut paid = self.paid().await?;
        paid.retain(|id, _| !self.ignored.contains(id) && !self.book.is_final(id));
        for id in self.book.ids() {
            paid.entry(id).or_default();
        }
        let trusts_finality =
            self.trusts_finality || (!paid.is_empty() && self.status().await?.era.is_some());
        // Known payments come first, so that their replacements are not taken for new ones.
        let known = self.book.ids().collect_set();
        let (old, new): (Vec<_>, Vec<_>) = paid.into_iter().partition(|(id, _)| known.contains(id));
        for (id, amount) in old.into_iter().chain(new) {
            if self.ignored.contains(&id) {
                continue;
            }
            let info = match self.look_up(id).await {
                Ok(info) if info.id == id => Some(info),
                Ok(bump) if known.contains(&id) => {
                    self.ignored.insert(bump.id);
                    self.bumps.insert(id, bump.id);
                    Some(bump)
                }
                Ok(_) => continue,
                Err(ClientError::Api(error))
                    if error.is(ErrorCode::UnknownTransaction) && is_back =>
                {
                    continue;
                }
                Err(ClientError::Api(error)) if error.is(ErrorCode::UnknownTransaction) => None,
                // The node is loading its chain or reorganising; try again with the next poll.
                Err(ClientError::Api(error)) if error.is(ErrorCode::Unsettled) => continue,
                Err(error) => return Err(LocalnetError::api(&self.peer, error)),
            };
            if info.as_ref().is_some_and(|info| self.has_sent(info)) {
                self.ignored.insert(id);
                continue;
            }
            let is_lost =
                info.as_ref().is_none_or(|info| info.status == TransactionStatus::Conflicted);
            let is_final = trusts_finality && info.as_ref().is_some_and(|info| info.is_final);
            let confirmations = info.as_ref().map_or(0, |info| info.confirmations);
            let now = PaymentObservation { id, amount, confirmations, is_lost };
            for block in info.iter().flat_map(|info| &info.taken_back) {
                if self.states.is_new(id, block.block) {
                    // The payment was in this block, although no poll may have seen that.
                    let confirmations = self.depth_reached(*block).await;
                    let before = PaymentObservation { confirmations, is_lost: false, ..now };
                    events.extend(self.observe(before, false));
                    events.extend(
                        self.observe(PaymentObservation { confirmations: 0, ..now }, false),
                    );
                }
            }
            events.extend(self.observe(now, is_final));
        }
        let mempool = self.client.mempool(MempoolQuery { limit: Some(LIST_MAX) }).await;
        let mempool = mempool.map_err(|error| LocalnetError::api(&self.peer, error))?;
        for conflict in mempool.conflicts {
            for (id, other) in [(conflict.kept, conflict.seen), (conflict.seen, conflict.kept)] {
                if let Some(warning) = self.book.add_conflict(id, other) {
                    // One poll can find both the rival and its victory.
                    let loss = events.iter().position(|notice| notice.is_loss_of(id));
                    events.insert(loss.unwrap_or(events.len()), Notice::Event(warning));
                }
            }
        }
        Ok(())
    }

    /// Finds a payment or its replacement. A restarted node may have forgotten a replaced payment.
    async fn look_up(&self, id: TxId) -> Result<TransactionInfo, ClientError> {
        match (transaction_or_bump(&self.client, id).await, self.bumps.get(&id)) {
            (Err(ClientError::Api(error)), Some(bump))
                if error.is(ErrorCode::UnknownTransaction) =>
            {
                transaction_or_bump(&self.client, *bump).await
            }
            (found, _) => found,
        }
    }

    fn observe(&mut self, seen: PaymentObservation, is_final: bool) -> Vec<Notice> {
        let events = if is_final { self.observe_final(seen) } else { self.book.observe(seen) };
        self.states.notices(seen, events)
    }

    /// The confirmations that a block had before the node left its branch, up to those that a
    /// delivery needs. A block is valid only once the node has connected it.
    async fn depth_reached(&self, block: AbandonedBlock) -> u64 {
        let mut depth = 0;
        let mut level = vec![block.block];
        while !level.is_empty() && depth < self.confirmations_min {
            let mut children = Vec::new();
            let mut was_connected = false;
            for id in level {
                let headers = self.client.headers(BlockRef::Id(id)).await.unwrap_or_default();
                for header in headers.into_iter().filter(|it| it.status == NodeStatus::Valid) {
                    was_connected = true;
                    children.extend(header.children);
                }
            }
            depth += u64::from(was_connected);
            level = children;
        }
        depth.max(1)
    }

    /// Whether a transaction spends only the merchant's UTXOs, so that the merchant receives only
    /// change.
    fn has_sent(&self, info: &TransactionInfo) -> bool {
        let Some(payment) = &info.payment else { return false };
        payment.inputs.iter().all(|input| input.key.address() == self.address)
    }

    /// Records a payment as if it had enough confirmations. The returned events report the actual
    /// number of confirmations.
    fn observe_final(&mut self, seen: PaymentObservation) -> Vec<MerchantEvent> {
        let confirmations = seen.confirmations.max(self.confirmations_min);
        let mut events = self.book.observe(PaymentObservation { confirmations, ..seen });
        for event in &mut events {
            if let MerchantEvent::Delivered { confirmations, .. }
            | MerchantEvent::Seen { confirmations, .. } = event
            {
                *confirmations = seen.confirmations;
            }
        }
        events
    }

    /// The height of the node's chain.
    pub async fn height(&self) -> Result<Height, LocalnetError> {
        Ok(self.status().await?.height)
    }

    async fn status(&self) -> Result<Status, LocalnetError> {
        self.client.status().await.map_err(|error| LocalnetError::api(&self.peer, error))
    }
}

/// Whether an error means that the node is unavailable, for example during a restart. The node may
/// answer again later.
pub fn is_peer_away(error: &LocalnetError) -> bool {
    let LocalnetError::Api { source, .. } = error else { return false };
    match source {
        // The node is stopping, or is still loading its chain.
        ClientError::Api(error) => error.status == 503,
        ClientError::Protocol { .. } => false,
        ClientError::Unanswered { .. } | ClientError::Unreachable { .. } => true,
    }
}
