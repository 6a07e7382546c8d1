//! Inputs with transactions wait until the UTXOs that these spend were read from disk. Later ones
//! wait behind them, because a transaction may spend the change of an earlier one. They also wait
//! while a block waits for its UTXOs.
//!
//! The host bounds their number ([`Replica::delayed_inputs`]).

use alloc::vec::Vec;

use synod_ledger::Tx;
use synod_machine::{Input, Key, Out, Time};

use super::Replica;
use crate::interface::{Command, GossipItem};
use crate::record::Record;

impl Replica {
    /// The number of inputs that wait for UTXOs. They go on once the host has answered
    /// [`Event::Load`](super::Event::Load).
    pub fn delayed_inputs(&self) -> usize {
        self.delayed.len()
    }

    /// Whether an input has to wait for UTXOs on disk. Requests them at once, so that the disk
    /// reads those of many inputs together.
    pub(super) fn must_wait(&mut self, input: &Input<Self>, out: &mut Out<Self>) -> bool {
        // While the replica starts, it takes no transactions.
        if !self.store.has_coins_on_disk() || payments(input).is_empty() || self.store.is_starting()
        {
            return false;
        }
        if let Input::Message { from, message } = input
            && (!self.downloader.neighbours.contains(*from) || message.is_too_long())
        {
            return false;
        }
        if self.delayed.is_empty() && !self.store.is_reading_coins() {
            self.store.limit_loaded(self.pool.mempool());
        }
        if self.delayed.is_empty() && !self.store.is_waiting_for_coins() {
            return !self.load_coins_of(input, out);
        }
        let missing = self.store.unloaded_coins(self.pool.mempool(), payments(input));
        self.store.request_coins(&missing, out);
        true
    }

    /// Handles what has waited for a UTXO.
    pub(super) fn on_coin_loaded(
        &mut self,
        now: Time,
        key: Key,
        record: Option<Record>,
        out: &mut Out<Self>,
    ) {
        if self.store.on_coin_loaded(key, record) {
            self.continue_reorg(now, out);
        }
        if !self.store.is_reading_coins() && self.delayed.len() > 1 {
            let payments: Vec<Tx> = self.delayed.iter().flat_map(payments).cloned().collect();
            self.check_signatures_ahead(&payments);
        }
        while !self.store.is_waiting_for_coins()
            && let Some(input) = self.delayed.pop_front()
        {
            if !self.load_coins_of(&input, out) {
                return self.delayed.push_front(input);
            }
            self.on_input(now, input, out);
        }
    }

    /// Requests the UTXOs that the transactions of an input spend. Returns whether all of them are
    /// in memory.
    fn load_coins_of(&mut self, input: &Input<Self>, out: &mut Out<Self>) -> bool {
        let missing = self.store.unloaded_coins(self.pool.mempool(), payments(input));
        self.store.load_for_payments(missing, out)
    }
}

/// The transactions that an input asks the replica to check.
pub(super) fn payments(input: &Input<Replica>) -> &[Tx] {
    match input {
        Input::Command(
            Command::Gossip { item: GossipItem::Payment(tx), .. } | Command::Submit { tx, .. },
        ) => core::slice::from_ref(tx),
        Input::Message { message, .. } => message.payments(),
        Input::Command(_) | Input::PeerDown(_) | Input::PeerUp(_) | Input::Timer(_) => &[],
    }
}
