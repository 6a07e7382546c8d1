//! A full node of one chain.
//!
//! A [`Replica`] owns four machines and carries what one of them does to the others: the chain's
//! store ([`store`](crate::store)), catching up with neighbours ([`sync`](crate::sync)), the pool
//! of transactions ([`pool`](crate::pool)) and the consensus engine ([`engine`](crate::engine)). If
//! the chain has validators, a fifth carries their votes, transactions and blocks
//! ([`committee`](crate::committee)).

mod blocks;
mod built_in;
mod delayed_payments;
mod engine_calls;
mod inputs;
pub mod on_demand;
mod queries;
mod restore;
mod syncing;
mod transactions;
mod tree_gossip;
mod validators;
mod waiting;

use alloc::boxed::Box;
use alloc::collections::VecDeque;

use synod_ledger::{Address, Block, SecretKey};
use synod_machine::{Input, Key, Out, Parent, Protocol, Time};

pub use self::waiting::{Waiting, WaitingFor};
use crate::chain::Params;
use crate::committee::Committee;
use crate::contract::{ChainEvent, ErasedEngine};
use crate::costs::Costs;
use crate::interface::{Command, Event, Timer, ValidatorTimer};
use crate::message::Message;
use crate::pbft::{self, Agreement};
use crate::pool::PaymentPool;
use crate::record::era::Entrance;
use crate::record::{KEYSPACE_AGREEMENT, Record};
use crate::store::ChainStore;
use crate::sync::{Announcements, BlockServer, Downloader};

/// A full node of one chain.
#[derive(Debug)]
pub struct Replica {
    store: ChainStore,
    downloader: Downloader,
    announcements: Announcements,
    pool: PaymentPool,
    engine: Box<dyn ErasedEngine>,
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
    /// See [`Command::MoreFollows`].
    more_follows: bool,
    /// Whether a header was invalidated since blocks were last requested after a read from disk.
    has_invalidated_header: bool,
    /// Inputs whose transactions spend UTXOs that are being read from disk.
    delayed: VecDeque<Input<Self>>,
    /// Blocks of the engine that wait for UTXOs. It learns the result once they are connected.
    added: VecDeque<Block>,
    /// Until the start, if the disk is from an earlier era.
    entrance: Option<Box<Entrance>>,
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
        Self::from_disk(params, disk)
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
        let is_step_over = !self.more_follows || delayed_payments::payments(&input).is_empty();
        if self.must_wait(&input, out) {
            self.delayed.push_back(input);
        } else {
            self.on_input(now, input, out);
        }
        if is_step_over {
            self.finish_step(now, out);
        }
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

impl Parent<Agreement<Block>> for Replica {
    const KEYSPACE: u8 = KEYSPACE_AGREEMENT;

    fn message(message: pbft::Message<Block>) -> Message {
        Message::Agreement(message)
    }

    fn timer(timer: pbft::Timer) -> Timer {
        Timer::Agreement(ValidatorTimer::Agreement(timer))
    }

    fn record(record: pbft::Record<Block>) -> Record {
        Record::Agreement(record)
    }
}
