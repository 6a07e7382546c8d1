//! Ethereum's proof of stake: Gasper (Buterin et al., "Combining GHOST and Casper", 2020), by the
//! rules of Ethereum's consensus specification for Altair.
//!
//! Each slot has a proposer, and a committee that attests to the head (`schedule.rs`, `duties.rs`).
//! The latest attestations choose the head (`fork_choice.rs`). Those in blocks also make
//! checkpoints final (`finality.rs`), and while they do not, absent validators lose their weight
//! (`balances.rs`).
//!
//! It has no deposits, exits, rewards, sync committees or RANDAO. `docs/concepts/gasper.md` lists
//! each departure.

#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod attestation;
mod balances;
mod describe;
mod duties;
mod finality;
mod fork_choice;
mod node;
mod oracle;
mod params;
mod pool;
mod schedule;
mod seal;
mod state;
mod store;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod traces;
mod withholder;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{
    About, Adversary, BlockId, BlockTree, Config, Context, Description, Engine, EngineState,
    EventOf, Family, Faults, Header, HeaderError, Height, Key, Oracle, Params, Payload, Profile,
    SealReader, SharedHeader, Time, ValidatorId, seal_of,
};

use self::attestation::{AttestationData, Gossiped};
use self::duties::{Duties, LastSigned};
pub use self::params::GasperParams;
use self::pool::Pool;
use self::schedule::Schedule;
use self::seal::Seal;
use self::state::{EPOCHS_BEFORE_LEAK, State};
use self::store::{Store, Votes};
use self::withholder::{Collusion, Withholder};

/// A node of Gasper. One that is no validator knows only the attestations in blocks.
#[derive(Debug)]
pub struct Gasper {
    config: Rule,
    store: Store,
    /// The state after the head.
    head: Arc<State>,
    is_head_stale: bool,
    /// Blocks that wait for their slots, parents first.
    early_blocks: Vec<BlockId>,
    /// Votes that wait for their blocks or for the end of their slots, by epoch and attester.
    waiting_votes: BTreeMap<(u64, ValidatorId), AttestationData>,
    pool: Pool,
    duties: Duties,
    signed: LastSigned,
    saved_votes: Votes,
    final_height: Height,
}

type Rule = Config<GasperParams>;

/// A message between validators.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// A validator's vote for a head and a checkpoint.
    Attestation(Arc<Gossiped>),
    /// A message between the adversaries `withholder`.
    Collusion(Collusion),
}

/// A timer. It only wakes the engine, which reads its duties from the clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The validator's committee attests.
    Attest,
    /// The adversary `withholder` publishes what it has withheld.
    Release,
    /// The next slot begins.
    Slot,
}

/// What a validator stores, one of each kind.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Record {
    /// What it has signed last.
    Signed(LastSigned),
    /// The latest votes, as they were during the last fork.
    Votes(Votes),
}

impl Record {
    fn save(&self, cx: &mut Context<'_>) {
        let number = match self {
            Self::Signed(_) => 0,
            Self::Votes(_) => 1,
        };
        cx.save(number, self);
    }
}

impl Engine for Gasper {
    const ABOUT: About = About {
        summary: "Ethereum's proof of stake: committees attest in each slot, LMD GHOST chooses \
                  the head, and Casper FFG makes it final",
        faults: Faults::Byzantine,
        votes: &["attestation"],
        votes_formula: "n(n − 1) an epoch, an attestation of each to all (Buterin et al. 2020)",
        ..About::named("gasper")
    };
    const PROFILE: Profile = Profile::new(Family::Lottery, "n(n − 1) an epoch");
    const CHOOSES_HEAD: bool = true;
    const SEAL_READER: Option<SealReader> = Some(Payload::of_encoded::<seal::Seal>);
    const WEIGHS_STAKES: bool = true;
    const DRAWS_LEADERS: bool = true;

    type Rule = Rule;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn check_header(
        config: &Rule,
        tree: &BlockTree,
        header: &SharedHeader,
        _: Time,
    ) -> Result<(), HeaderError> {
        let parent = State::of(config, tree, &header.parent);
        let schedule = &parent.schedule;
        let slot = schedule.slot_at(header.time);
        if slot <= parent.slot {
            let expected = Time(schedule.start_of(parent.slot + 1).0 - 1);
            return Err(HeaderError::Past { expected, got: header.time });
        }
        let is_valid = header.has_valid_seal(|| {
            let proposer = schedule.proposer(slot);
            !parent.slashed.contains(proposer)
                && config.signers(header).is_some_and(|signers| signers == [proposer])
                && seal_of(header).is_some_and(|seal: Seal| {
                    seal.fits(&parent.advanced(slot))
                        && seal.is_signed(schedule, &config.validators)
                })
        });
        if is_valid { Ok(()) } else { Err(HeaderError::Seal) }
    }

    fn finalized(config: &Rule, tree: &BlockTree, header: &SharedHeader) -> Option<BlockId> {
        Some(State::of(config, tree, &header.id()).finality.finalized.root)
    }

    /// The proposer's, and those of the attestations.
    fn signatures_in(_: &Rule, header: &SharedHeader) -> usize {
        1 + Seal::of(header).all_signed().count()
    }

    fn restore(config: &Rule, params: &Params, _: &BlockTree, disk: Vec<(Key, Record)>) -> Self {
        let mut signed = LastSigned::default();
        let mut saved_votes = Votes::default();
        for (_, record) in disk {
            match record {
                Record::Signed(last) => signed = last,
                Record::Votes(votes) => saved_votes = votes,
            }
        }
        let first = params.chain.era_block();
        let head = Arc::new(State::first(Schedule::new(config, first.header()), first.id()));
        Self {
            config: config.clone(),
            store: Store::new(Arc::clone(&head), &saved_votes),
            head,
            is_head_stale: false,
            early_blocks: Vec::new(),
            waiting_votes: BTreeMap::new(),
            pool: Pool::new(config.validators.len()),
            duties: Duties::default(),
            signed,
            saved_votes,
            final_height: first.height(),
        }
    }

    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>) {
        self.observe(event, cx);
        self.do_duties(cx);
    }

    fn slot_proposer(config: &Rule, first: &Header, time: Time) -> Option<ValidatorId> {
        let schedule = Schedule::new(config, first);
        Some(schedule.proposer(schedule.slot_at(time)))
    }

    fn votes_per_block(config: &Rule) -> Option<f64> {
        let validators = config.validators.len() as f64;
        Some(validators * (validators - 1.0) / config.params.epoch_slots as f64)
    }

    /// A transaction that misses its slot goes to the proposer of the next one anyway.
    fn leader_timeout(config: &Rule) -> Option<Duration> {
        Some(config.block_time * 2)
    }

    /// Half an epoch until the next checkpoint, one to justify that, and one to justify the next.
    fn time_to_finality(config: &Rule) -> Option<Duration> {
        Some(config.block_time * (5 * config.params.epoch_slots as u32) / 2)
    }

    /// One half has two thirds when the other has lost over 45 % of its balance. In k epochs, the
    /// leak takes less than (k + 1)² / 2 parts of the quotient.
    fn partition_time_max(config: &Rule) -> Option<Duration> {
        let params = &config.params;
        let epochs = EPOCHS_BEFORE_LEAK + (params.inactivity_quotient / 10 * 9).isqrt() - 1;
        let slots = u32::try_from(epochs * params.epoch_slots).unwrap_or(u32::MAX);
        Some(config.block_time.saturating_mul(slots))
    }

    fn state(&self, _: &SharedHeader) -> EngineState {
        let in_slot = |proposer| EngineState::in_round("slot", self.store.slot, Some(proposer));
        self.duties.proposer.map(in_slot).unwrap_or_default()
    }

    fn describe(&self, description: &mut Description) {
        describe::describe(self, description);
    }

    fn describe_message(message: &Message) -> Option<String> {
        match message {
            Message::Attestation(gossiped) => {
                let AttestationData { slot, source, target, .. } = gossiped.attestation.data;
                Some(format!("slot {slot}, checkpoint {} to {}", source.epoch, target.epoch))
            }
            Message::Collusion(collusion) => collusion.describe(),
        }
    }

    fn status(&self) -> Option<String> {
        describe::status(self)
    }

    /// 1. The store begins with the final block.
    /// 2. No later checkpoint is final than is justified.
    fn check(&self) {
        let Store { blocks, justified, finalized, .. } = &self.store;
        assert_eq!(blocks[0].id(), finalized.root, "the store must begin with the final block");
        assert!(finalized.epoch <= justified.epoch, "a final checkpoint must be justified");
    }

    fn oracle() -> Option<Box<dyn Oracle>> {
        Some(Box::new(oracle::Slasher::default()))
    }

    fn adversaries() -> Vec<(&'static str, Box<dyn Adversary<Self>>)> {
        Vec::from([("withholder", Box::<Withholder>::default() as _)])
    }
}
