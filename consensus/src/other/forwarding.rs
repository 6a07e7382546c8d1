//! Brings payments to the leader of an added engine, if they are not gossiped.
//!
//! A payment goes there as soon as it enters the mempool. If the leader changes, or the oldest
//! payment has waited for a whole interval, the oldest ones go again.

use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{Tx, TxId};
use synod_machine::{PeerId, Time};

use crate::Message;
use crate::engine::Context;
use crate::pbft::ValidatorId;

#[derive(Debug)]
pub(super) struct Forwarding {
    interval: Duration,
    /// The last leader that has got the oldest payments.
    leader: Option<ValidatorId>,
    /// When the mempool is looked at again, and its oldest payment at the last look.
    next_look: Option<(Time, TxId)>,
    /// Selects the validator that gets payments while no leader is connected.
    turn: usize,
}

impl Forwarding {
    pub(super) const fn new(interval: Duration) -> Self {
        Self { interval, leader: None, next_look: None, turn: 0 }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.next_look.map(|(at, _)| at)
    }

    /// Sends the oldest payments again if it is time to.
    pub(super) fn update(&mut self, cx: &mut Context<'_>) {
        let leader = cx.validator_mut().leader;
        let has_new_leader =
            leader.is_some() && core::mem::replace(&mut self.leader, leader) != leader;
        let oldest = cx.oldest_payments().next().map(Tx::id);
        let waited = self.next_look.take_if(|(at, _)| *at <= cx.now).map(|(_, id)| id);
        if has_new_leader || (oldest.is_some() && waited == oldest) {
            self.turn += 1;
            cx.with_parents(cx.oldest_payments()).iter().for_each(|tx| self.forward(tx, cx));
        }
        self.next_look = self.next_look.or(oldest.map(|id| (cx.now + self.interval, id)));
    }

    pub(super) fn forward(&self, tx: &Tx, cx: &mut Context<'_>) {
        let me = cx.me();
        let super::Validator { leader, peers, .. } = cx.validator_mut();
        if me.is_some() && *leader == me {
            return;
        }
        let mut to: Vec<PeerId> =
            peers.iter().filter(|(_, id)| Some(**id) == *leader).map(|(peer, _)| *peer).collect();
        if to.is_empty() {
            to.extend(peers.keys().nth(self.turn % peers.len().max(1)));
        }
        cx.out.broadcast(to, Message::Request(tx.clone()));
    }
}
