//! What a merchant decides: it delivers goods when a payment has enough confirmations, and then
//! monitors the payment.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use synod_ledger::{Amount, TxId};

/// The number of confirmations after which a delivered payment is no longer monitored, or ten times
/// the number needed for delivery if that is more.
const FINAL_DEPTH: u64 = 100;

/// An event at a merchant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum MerchantEvent {
    /// The merchant delivered the goods.
    Delivered {
        /// The payment.
        id: TxId,
        /// The amount paid.
        amount: Amount,
        /// The number of confirmations at that time.
        confirmations: u64,
    },
    /// A new payment was observed.
    Seen {
        /// The payment.
        id: TxId,
        /// The amount paid.
        amount: Amount,
        /// Its number of confirmations.
        confirmations: u64,
    },
    /// After delivery, the payment lost all its confirmations. It can still be confirmed again.
    Shaken {
        /// The payment.
        id: TxId,
    },
    /// After delivery, the payment was reversed: another transaction spent the same UTXOs, or the
    /// node no longer has it.
    Undone {
        /// The payment.
        id: TxId,
        /// The amount lost.
        amount: Amount,
    },
    /// A conflicting transaction was observed: an attempted double spend.
    Warned {
        /// The payment.
        id: TxId,
        /// The conflicting transaction.
        rival: TxId,
    },
}

/// The state of a payment at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PaymentObservation {
    /// The payment.
    pub id: TxId,
    /// The amount that it pays the merchant; 0 if its output is no longer listed.
    pub amount: Amount,
    /// Its number of confirmations.
    pub confirmations: u64,
    /// Whether the payment is reversed: another transaction spent the same UTXOs, or the node no
    /// longer has it.
    pub is_lost: bool,
}

#[derive(Clone, Debug)]
struct TrackedPayment {
    amount: Amount,
    is_delivered: bool,
    /// Whether it lost all its confirmations after delivery.
    is_unconfirmed: bool,
    /// Whether it is reversed after delivery.
    is_undone: bool,
    /// Whether it has so many confirmations that it is no longer monitored.
    is_final: bool,
    /// The payments that conflict with it.
    conflicts: BTreeSet<TxId>,
}

/// Totals over all payments.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct MerchantTotals {
    /// The number of payments observed.
    pub seen: u64,
    /// The number of deliveries.
    pub delivered: u64,
    /// The number of delivered payments that are currently reversed.
    pub undone: u64,
    /// The sum of their amounts.
    pub lost: Amount,
}

/// A merchant's payments and deliveries.
#[derive(Debug)]
pub struct DeliveryBook {
    /// The number of confirmations that a payment needs for delivery.
    confirmations_min: u64,
    entries: BTreeMap<TxId, TrackedPayment>,
}

impl DeliveryBook {
    /// Creates the book of a merchant that delivers after this number of confirmations; 0 means as
    /// soon as a payment is observed.
    pub const fn new(confirmations_min: u64) -> Self {
        Self { confirmations_min, entries: BTreeMap::new() }
    }

    /// The payments that are still monitored.
    pub fn ids(&self) -> impl Iterator<Item = TxId> + '_ {
        self.entries.iter().filter(|(_, entry)| !entry.is_final).map(|(id, _)| *id)
    }

    /// Updates a payment and returns the resulting events.
    pub fn observe(&mut self, observation: PaymentObservation) -> Vec<MerchantEvent> {
        let PaymentObservation { id, amount, confirmations, is_lost } = observation;
        let mut events = Vec::new();
        let confirmations_min = self.confirmations_min;
        let entry = self.entries.entry(id).or_insert_with(|| {
            events.push(MerchantEvent::Seen { id, amount, confirmations });
            TrackedPayment {
                amount,
                is_delivered: false,
                is_unconfirmed: false,
                is_undone: false,
                is_final: false,
                conflicts: BTreeSet::new(),
            }
        });
        if !entry.is_delivered {
            if !is_lost && confirmations >= confirmations_min {
                entry.is_delivered = true;
                events.push(MerchantEvent::Delivered { id, amount: entry.amount, confirmations });
            }
            return events;
        }
        entry.is_final =
            confirmations >= FINAL_DEPTH && confirmations >= confirmations_min.saturating_mul(10);
        // A merchant that delivers without confirmations does not wait for them.
        let is_unconfirmed = !is_lost && confirmations == 0 && confirmations_min > 0;
        if is_unconfirmed && !entry.is_unconfirmed {
            events.push(MerchantEvent::Shaken { id });
        }
        if is_lost && !entry.is_undone {
            events.push(MerchantEvent::Undone { id, amount: entry.amount });
        }
        entry.is_unconfirmed = is_unconfirmed;
        entry.is_undone = is_lost;
        events
    }

    /// Records that the payment `rival` conflicts with the payment `id`. Returns an event if this
    /// is new and the book has the payment `id`.
    pub fn add_conflict(&mut self, id: TxId, rival: TxId) -> Option<MerchantEvent> {
        let entry = self.entries.get_mut(&id)?;
        entry.conflicts.insert(rival).then_some(MerchantEvent::Warned { id, rival })
    }

    /// Whether the goods of a payment were delivered.
    pub fn is_delivered(&self, id: &TxId) -> bool {
        self.entries.get(id).is_some_and(|entry| entry.is_delivered)
    }

    /// Whether a payment has so many confirmations that it is no longer monitored.
    pub fn is_final(&self, id: &TxId) -> bool {
        self.entries.get(id).is_some_and(|entry| entry.is_final)
    }

    /// Whether a payment is currently reversed after delivery.
    pub fn is_undone(&self, id: &TxId) -> bool {
        self.entries.get(id).is_some_and(|entry| entry.is_undone)
    }

    /// The current totals.
    pub fn totals(&self) -> MerchantTotals {
        let count = |keep: fn(&TrackedPayment) -> bool| {
            self.entries.values().filter(|entry| keep(entry)).count() as u64
        };
        let lost = self.entries.values().filter(|entry| entry.is_undone).map(|entry| entry.amount);
        MerchantTotals {
            seen: self.entries.len() as u64,
            delivered: count(|entry| entry.is_delivered),
            undone: count(|entry| entry.is_undone),
            lost: Amount::checked_sum(lost).unwrap_or(Amount::MAX),
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    const ID: TxId = TxId(Bytes([7; 32]));
    const AMOUNT: Amount = Amount(5);

    fn observation(confirmations: u64, is_lost: bool) -> PaymentObservation {
        PaymentObservation { id: ID, amount: AMOUNT, confirmations, is_lost }
    }

    /// The names of the events after each observation.
    fn event_names(confirmations_min: u64, observations: &[(u64, bool)]) -> Vec<Vec<&'static str>> {
        let mut book = DeliveryBook::new(confirmations_min);
        let name = |event: MerchantEvent| match event {
            MerchantEvent::Delivered { .. } => "delivered",
            MerchantEvent::Seen { .. } => "seen",
            MerchantEvent::Shaken { .. } => "shaken",
            MerchantEvent::Undone { .. } => "undone",
            MerchantEvent::Warned { .. } => "warned",
        };
        let names = observations.iter().map(|&(confirmations, is_lost)| {
            book.observe(observation(confirmations, is_lost)).into_iter().map(name).collect()
        });
        names.collect()
    }

    #[test]
    fn goods_are_delivered_once_and_a_later_reversal_is_reported() {
        type Case = (u64, &'static [(u64, bool)], &'static [&'static [&'static str]]);
        let cases: [Case; 7] = [
            (0, &[(0, false), (0, false), (1, false)], &[&["seen", "delivered"], &[], &[]]),
            (0, &[(0, false), (0, true), (0, true)], &[&["seen", "delivered"], &["undone"], &[]]),
            (
                2,
                &[(0, false), (1, false), (2, false), (3, false)],
                &[&["seen"], &[], &["delivered"], &[]],
            ),
            (2, &[(5, false), (0, true)], &[&["seen", "delivered"], &["undone"]]),
            (2, &[(2, false), (0, false), (3, false)], &[&["seen", "delivered"], &["shaken"], &[]]),
            (
                2,
                &[(2, false), (0, true), (2, false), (0, true)],
                &[&["seen", "delivered"], &["undone"], &[], &["undone"]],
            ),
            (2, &[(1, false), (0, true), (0, true)], &[&["seen"], &[], &[]]),
        ];
        for (confirmations_min, observations, expected) in cases {
            let names = event_names(confirmations_min, observations);
            assert_eq!(
                names, expected,
                "delivery after {confirmations_min} confirmations: {observations:?}"
            );
        }
    }

    #[test]
    fn a_deeply_confirmed_payment_is_no_longer_monitored() {
        for (confirmations_min, final_depth) in [(2, 100), (20, 200)] {
            let mut book = DeliveryBook::new(confirmations_min);
            book.observe(observation(confirmations_min, false));
            book.observe(observation(final_depth - 1, false));
            assert_eq!(book.ids().count(), 1);
            book.observe(observation(final_depth, false));
            assert_eq!(book.ids().count(), 0);
        }
    }

    #[test]
    fn a_conflict_is_reported_once_and_only_for_observed_payments() {
        let mut book = DeliveryBook::new(1);
        let rival = TxId(Bytes([8; 32]));
        assert_eq!(book.add_conflict(ID, rival), None);
        book.observe(observation(0, false));
        assert_eq!(book.add_conflict(ID, rival), Some(MerchantEvent::Warned { id: ID, rival }));
        assert_eq!(book.add_conflict(ID, rival), None);
    }

    #[test]
    fn totals_count_payments_that_are_currently_reverted() {
        let mut book = DeliveryBook::new(1);
        book.observe(observation(1, false));
        book.observe(PaymentObservation { id: TxId(Bytes([9; 32])), ..observation(0, false) });
        assert_eq!(
            book.totals(),
            MerchantTotals { seen: 2, delivered: 1, undone: 0, lost: Amount::ZERO }
        );
        book.observe(observation(0, true));
        assert_eq!(
            book.totals(),
            MerchantTotals { seen: 2, delivered: 1, undone: 1, lost: AMOUNT }
        );
        assert!(book.is_delivered(&ID) && book.is_undone(&ID));
    }
}
