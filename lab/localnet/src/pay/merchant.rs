//! A merchant that delivers goods when a payment has enough confirmations or is final, and then
//! monitors the payment.
//!
//! The node says what became of each payment. `Arrivals` finds the transactions to the address,
//! `Payments` decides which of them are new payments, and [`DeliveryBook`] has the deliveries.

mod arrivals;
mod changes;
mod payments;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use synod_attacks::merchant::PaymentObservation;
pub use synod_attacks::merchant::{DeliveryBook, MerchantEvent, MerchantTotals};
use synod_ledger::{Address, TxId};
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::{
    AbandonedBlock, BlockRef, ConflictedQuery, ConflictingTransaction, MempoolQuery, NodeStatus,
    Progress, TransactionInfo, WaitState,
};

use self::arrivals::Arrivals;
use self::changes::States;
pub use self::changes::{Change, Notice};
use self::payments::Payments;
use crate::error::LocalnetError;
use crate::poll::Poll;
use crate::query::reach::ReachablePeer;

/// The maximum number of lost transactions and of double spends to request.
const LIST_MAX: u32 = 10_000;

/// How long a payment may be unknown to a node that was unavailable, before the payment counts as
/// lost. A restarted node needs time to learn of unconfirmed payments from its neighbours.
const RETURN_GRACE: Duration = Duration::from_secs(30);

/// A merchant that uses one node.
#[derive(Debug)]
pub struct Merchant {
    peer: ReachablePeer,
    address: Address,
    confirmations_min: u64,
    arrivals: Arrivals,
    /// The transactions that have arrived, and are not looked up yet.
    unread: BTreeSet<TxId>,
    payments: Payments,
    /// When the node last failed to answer.
    away_at: Option<Instant>,
    states: States,
    /// The events that no poll has returned yet.
    notices: Vec<Notice>,
    /// The merchant's payments and deliveries.
    pub book: DeliveryBook,
}

impl Merchant {
    /// Opens a merchant. Earlier payments to the address are ignored, and so are their
    /// replacements. Waits for a node that is loading its chain or reorganising.
    pub async fn open(
        peer: ReachablePeer,
        address: Address,
        confirmations: u64,
    ) -> Result<Self, LocalnetError> {
        let poll = Poll::within(RETURN_GRACE);
        loop {
            match Self::try_open(peer.clone(), address, confirmations).await {
                Err(error) if is_peer_away(&error) && poll.again().await => {}
                opened => return opened,
            }
        }
    }

    async fn try_open(
        peer: ReachablePeer,
        address: Address,
        confirmations: u64,
    ) -> Result<Self, LocalnetError> {
        let mut merchant = Self {
            peer,
            address,
            confirmations_min: confirmations,
            arrivals: Arrivals::to(address),
            unread: BTreeSet::new(),
            payments: Payments::new(address, confirmations),
            away_at: None,
            states: States::default(),
            notices: Vec::new(),
            book: DeliveryBook::new(confirmations),
        };
        for entry in merchant.arrivals.read(&merchant.peer).await? {
            if entry.height.is_some() {
                merchant.payments.add_confirmed_earlier(entry.id);
            } else if let Some(progress) = merchant.progress(entry.id).await? {
                merchant.payments.add_earlier(&progress.transaction);
            }
        }
        for info in merchant.losers(None).await? {
            merchant.payments.add_earlier(&info);
        }
        Ok(merchant)
    }

    /// Uses another node from now on. Like a restarted node, the new node gets time to learn of
    /// unconfirmed payments.
    pub fn change_peer(&mut self, peer: ReachablePeer) {
        self.peer = peer;
        self.away_at = Some(Instant::now());
    }

    /// The transaction to which a payment has lost, if it is lost and the node names one.
    pub fn winner_against(&self, id: TxId) -> Option<ConflictingTransaction> {
        self.payments.get(id)?.winner
    }

    /// Polls the node once and returns the new events. After an error the merchant can go on
    /// polling: it misses no payment while the node is unavailable ([`is_peer_away`]).
    pub async fn poll(&mut self) -> Result<Vec<Notice>, LocalnetError> {
        match self.observe_all().await {
            // The node is loading its chain or reorganising; try again with the next poll.
            Err(error) if error.code() == ErrorCode::Unsettled.name() => {}
            Err(error) => {
                if is_peer_away(&error) {
                    self.away_at = Some(Instant::now());
                }
                // The book has already recorded the events before the error, so return them. The
                // next poll gets the error again.
                if self.notices.is_empty() {
                    return Err(error);
                }
            }
            Ok(()) => {}
        }
        Ok(self.take_notices())
    }

    /// Returns the events of a poll that was cut short. The book has already recorded them.
    pub fn take_notices(&mut self) -> Vec<Notice> {
        std::mem::take(&mut self.notices)
    }

    async fn observe_all(&mut self) -> Result<(), LocalnetError> {
        self.find_payments().await?;
        for id in self.payments.ids() {
            if !self.book.is_final(&id) {
                self.observe_payment(id).await?;
            }
        }
        let mempool = self.peer.client.mempool(MempoolQuery { limit: Some(LIST_MAX) }).await;
        for conflict in mempool.map_err(|error| self.peer.error(error))?.conflicts {
            self.warn(conflict.kept, conflict.seen);
            self.warn(conflict.seen, conflict.kept);
        }
        Ok(())
    }

    /// Finds new payments, also those that have lost to a double spend between two polls.
    async fn find_payments(&mut self) -> Result<(), LocalnetError> {
        let arrived = self.arrivals.read(&self.peer).await?;
        self.unread.extend(arrived.iter().map(|entry| entry.id));
        // These are read second, so that they include whatever the arrivals have displaced.
        for info in self.losers(None).await? {
            self.payments.note_loss(&info);
            self.unread.insert(info.id);
        }
        while let Some(&id) = self.unread.first() {
            if !self.payments.knows(id)
                && let Some(progress) = self.progress(id).await?
            {
                self.payments.add(id, &progress.transaction);
            }
            self.unread.remove(&id);
        }
        Ok(())
    }

    async fn observe_payment(&mut self, id: TxId) -> Result<(), LocalnetError> {
        let Some(payment) = self.payments.get(id) else { return Ok(()) };
        let lost =
            PaymentObservation { id, amount: payment.amount, confirmations: 0, is_lost: true };
        let Some(Progress { state, transaction }) = self.progress(payment.current).await? else {
            if self.away_at.is_none_or(|at| at.elapsed() >= RETURN_GRACE) {
                self.observe(lost);
            }
            return Ok(());
        };
        self.payments.update(id, &transaction);
        let is_lost = state == WaitState::Lost;
        let is_due = state == WaitState::Done && !self.book.is_delivered(&id);
        if is_due && !self.payments.reuses_coins(id) {
            // It may have reversed an earlier payment since this poll began.
            for info in self.losers(Some(transaction.id)).await? {
                self.payments.note_loss(&info);
            }
        }
        if self.payments.reuses_coins(id) {
            // It is never delivered, so only its loss is news.
            if is_lost {
                self.observe(lost);
            }
            return Ok(());
        }
        for block in &transaction.taken_back {
            if self.states.is_new(id, block.block) {
                // The payment was in this block, although no poll may have seen that.
                let confirmations = self.depth_reached(*block).await;
                self.observe(PaymentObservation { confirmations, is_lost: false, ..lost });
                self.observe(PaymentObservation { is_lost, ..lost });
            }
        }
        let now = PaymentObservation { confirmations: transaction.confirmations, is_lost, ..lost };
        if state == WaitState::Done {
            self.observe_done(now);
        } else {
            self.observe(now);
        }
        for conflict in &transaction.conflicts {
            self.warn(id, conflict.id);
        }
        Ok(())
    }

    fn observe(&mut self, seen: PaymentObservation) {
        let events = self.book.observe(seen);
        self.report(seen, events);
    }

    /// Records a payment whose wait is over. If it is final, it may have fewer confirmations than
    /// the book asks for, and the events report the actual number.
    fn observe_done(&mut self, seen: PaymentObservation) {
        let confirmations = seen.confirmations.max(self.confirmations_min);
        let mut events = self.book.observe(PaymentObservation { confirmations, ..seen });
        for event in &mut events {
            if let MerchantEvent::Delivered { confirmations, .. }
            | MerchantEvent::Seen { confirmations, .. } = event
            {
                *confirmations = seen.confirmations;
            }
        }
        self.report(seen, events);
    }

    fn report(&mut self, seen: PaymentObservation, events: Vec<MerchantEvent>) {
        if self.book.is_delivered(&seen.id) {
            self.payments.note_delivery(seen.id);
        }
        self.notices.extend(self.states.notices(seen, events));
    }

    /// Warns of `other` if `transaction` is one of a payment, and `other` is not of the same.
    fn warn(&mut self, transaction: TxId, other: TxId) {
        let Some(id) = self.payments.payment_of(transaction) else { return };
        if self.payments.payment_of(other) != Some(id)
            && let Some(warning) = self.book.add_conflict(id, other)
        {
            // One poll can find both the conflicting transaction and its victory.
            let loss = self.notices.iter().position(|notice| notice.is_loss_of(id));
            self.notices.insert(loss.unwrap_or(self.notices.len()), Notice::Event(warning));
        }
    }

    /// `None` if the node does not know the transaction.
    async fn progress(&self, id: TxId) -> Result<Option<Progress>, LocalnetError> {
        match self.peer.client.progress(id, self.confirmations_min).await {
            Err(ClientError::Api(error)) if error.is(ErrorCode::UnknownTransaction) => Ok(None),
            progress => progress.map(Some).map_err(|error| self.peer.error(error)),
        }
    }

    /// The latest transactions from or to the address that have lost to a double spend, or to the
    /// transaction `rival_of`.
    async fn losers(&self, rival_of: Option<TxId>) -> Result<Vec<TransactionInfo>, LocalnetError> {
        let query =
            ConflictedQuery { address: Some(self.address), limit: Some(LIST_MAX), rival_of };
        let list = self.peer.client.conflicted(query).await;
        Ok(list.map_err(|error| self.peer.error(error))?.transactions)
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
                let headers = self.peer.client.headers(BlockRef::Id(id)).await.unwrap_or_default();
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
