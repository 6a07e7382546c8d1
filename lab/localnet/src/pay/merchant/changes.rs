//! The changes of a payment's state for which the delivery book has no event.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use synod_attacks::merchant::{MerchantEvent, PaymentObservation};
use synod_ledger::{Amount, BlockId, TxId};

/// Something that a merchant reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Notice {
    /// A change that neither causes nor loses a delivery.
    Change(Change),
    /// An event of the delivery book.
    Event(MerchantEvent),
}

/// A payment's new state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Change {
    /// It is in a block, for the first time or again.
    Confirmed {
        /// The payment.
        id: TxId,
        /// Its confirmations.
        confirmations: u64,
    },
    /// It has lost to a double spend before the delivery, so the goods are safe.
    Foiled {
        /// The payment.
        id: TxId,
        /// What it would have paid.
        amount: Amount,
    },
    /// It waits for a block again.
    Pending {
        /// The payment.
        id: TxId,
    },
}

impl Notice {
    /// Whether it says that a double spend has won against this payment.
    pub(super) fn is_loss_of(&self, payment: TxId) -> bool {
        match self {
            Self::Change(Change::Foiled { id, .. })
            | Self::Event(MerchantEvent::Undone { id, .. }) => *id == payment,
            _ => false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Confirmed,
    Lost,
    Pending,
}

/// What was last reported of each payment.
#[derive(Debug, Default)]
pub(super) struct States {
    /// The state and the amount.
    payments: BTreeMap<TxId, (State, Amount)>,
    /// The abandoned blocks in which each payment was seen.
    abandoned: BTreeSet<(TxId, BlockId)>,
}

impl States {
    /// Notes that a payment was in an abandoned block. Returns whether that is news.
    pub(super) fn is_new(&mut self, id: TxId, block: BlockId) -> bool {
        self.abandoned.insert((id, block))
    }

    /// Returns the book's `events` for an observation, and the change if they do not tell it.
    pub(super) fn notices(
        &mut self,
        seen: PaymentObservation,
        events: Vec<MerchantEvent>,
    ) -> Vec<Notice> {
        let PaymentObservation { id, confirmations, .. } = seen;
        let state = match confirmations {
            _ if seen.is_lost => State::Lost,
            0 => State::Pending,
            _ => State::Confirmed,
        };
        let (old, amount) = self.payments.entry(id).or_insert((State::Pending, seen.amount));
        let is_told = events.iter().any(|event| match event {
            MerchantEvent::Seen { .. } => state != State::Lost,
            MerchantEvent::Delivered { .. }
            | MerchantEvent::Shaken { .. }
            | MerchantEvent::Undone { .. } => true,
            MerchantEvent::Warned { .. } => false,
        });
        let mut notices = Vec::from_iter(events.into_iter().map(Notice::Event));
        if *old != state && !is_told {
            notices.push(Notice::Change(match state {
                State::Confirmed => Change::Confirmed { id, confirmations },
                State::Lost => Change::Foiled { id, amount: *amount },
                State::Pending => Change::Pending { id },
            }));
        }
        *old = state;
        notices
    }
}
