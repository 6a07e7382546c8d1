//! Casper FFG on the longest chain (Buterin and Griffith, "Casper the Friendly Finality Gadget",
//! 2017).
//!
//! Time is cut into slots of one block time, and each slot has a leader, drawn by stake. Once an
//! epoch, all validators vote on a checkpoint (`checkpoints.rs`). The chain with the latest
//! justified checkpoint wins, and of those the longest.
//!
//! Unlike Ethereum, it has fixed stakes, leaders that everybody knows in advance, no committees,
//! the longest chain instead of LMD GHOST, and no penalties. So with a third of the stake offline
//! the chain grows, but nothing becomes final.

#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod checkpoints;
mod oracle;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{
    About, BlockId, BlockTree, ChainEvent, Config, Context, Description, Engine, EngineState,
    EventOf, Family, Faults, Header, HeaderError, Key, Oracle, Parameters, Params, Profile, Rng,
    SharedHeader, Signature, SwarmSetting, Time, U256, ValidatorId, digest, seal_of,
};

use self::checkpoints::{Link, Seal, checkpoint, seal_after};

/// The parameters of a chain of slots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotsParams {
    /// The number of slots in an epoch. Ethereum has 32; with the default, a local network has
    /// final blocks in a minute.
    pub epoch_slots: u64,
    /// The stake of each validator. By default, all have the same.
    pub stakes: Vec<u32>,
}

impl Default for SlotsParams {
    fn default() -> Self {
        Self { epoch_slots: 8, stakes: Vec::new() }
    }
}

impl Parameters for SlotsParams {
    fn check(&self, validators: usize) -> Result<(), String> {
        // The checkpoint, the votes, and a block with them.
        if !(3..=1_024).contains(&self.epoch_slots) {
            return Err(format!("`epoch_slots` is {}, but must be 3 to 1024", self.epoch_slots));
        }
        if !self.stakes.is_empty() && (self.stakes.len() != validators || self.stakes.contains(&0))
        {
            return Err(format!(
                "`stakes` is {:?}, but needs a stake above 0 for each of {validators} validators",
                self.stakes
            ));
        }
        Ok(())
    }

    /// The swarm draws the stakes itself.
    fn for_swarm(_: &SwarmSetting, rng: &mut Rng) -> Self {
        Self { epoch_slots: 3 + rng.below(3), ..Self::default() }
    }
}

type Rule = Config<SlotsParams>;

/// A validator.
#[derive(Debug)]
pub struct Slots {
    config: Rule,
    signed: LastSigned,
    /// The latest vote of each validator.
    votes: BTreeMap<ValidatorId, (Link, Signature)>,
    /// The last final block.
    finalized: SharedHeader,
    /// The current slot and its leader. `None` until the engine has started.
    slot: Option<(u64, ValidatorId)>,
}

/// Without faults, the last final block is at most this many epochs old.
const EPOCHS_TO_FINALITY_MAX: u64 = 3;

/// What a validator has signed last. It must not contradict that, also after a restart.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct LastSigned {
    slot: u64,
    source_epoch: u64,
    target_epoch: u64,
}

/// A message between validators.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// The sender's vote for a link between two checkpoints.
    CheckpointVote(Link, Signature),
}

impl Engine for Slots {
    const ABOUT: About = About {
        summary: "Casper FFG on the longest chain: a leader by stake for each slot, and votes of \
                  two thirds for final checkpoints",
        faults: Faults::Byzantine,
        votes: &["checkpoint_vote"],
        votes_formula: "n(n − 1) an epoch, a vote of each to all (Buterin and Griffith 2017)",
        ..About::named("slots")
    };
    const PROFILE: Profile = Profile::new(Family::Lottery, "n(n − 1) an epoch");
    /// It reads them from its own parameter, because the draw of leaders depends on their unit.
    const WEIGHS_STAKES: bool = true;
    const DRAWS_LEADERS: bool = true;

    type Rule = Rule;
    type Message = Message;
    /// The next slot begins.
    type Timer = ();
    type Record = LastSigned;

    fn check_header(
        config: &Rule,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError> {
        let parent = tree.get(&header.parent).expect("the parent is in the tree").shared_header();
        let slot = slot_at(config, header.time);
        if slot <= slot_at(config, parent.time) {
            return Err(HeaderError::Past { expected: parent.time, got: header.time });
        }
        // A block that comes early would take the slots before it from their owners. The replica
        // has checked a closer limit, unless an earlier release has made the genesis.
        if header.time > now + config.block_time {
            return Err(HeaderError::Future {
                expected: now + config.block_time,
                got: header.time,
            });
        }
        let is_leader =
            config.signers(header).is_some_and(|signers| signers == [leader(config, header, slot)]);
        let is_valid = is_leader
            && seal_of(header).is_some_and(|seal: Seal| seal.follows(config, tree, parent, slot));
        if is_valid { Ok(()) } else { Err(HeaderError::Seal) }
    }

    /// The weights of a chain add up to the epoch of its justified checkpoint, times 2⁶⁴, plus its
    /// length.
    fn weight(_: &Rule, header: &SharedHeader) -> U256 {
        (U256::from(seal_of(header).map_or(0, |seal: Seal| seal.epochs_justified())) << 64)
            + U256::from(1)
    }

    fn finalized(_: &Rule, _: &BlockTree, header: &SharedHeader) -> Option<BlockId> {
        Some(Seal::of(header).finalized.id)
    }

    /// The leader's, and the votes.
    fn signatures_in(_: &Rule, header: &SharedHeader) -> usize {
        1 + seal_of(header).map_or(0, |seal: Seal| seal.vote_count())
    }

    fn restore(
        config: &Rule,
        params: &Params,
        _: &BlockTree,
        disk: Vec<(Key, LastSigned)>,
    ) -> Self {
        let signed = disk.first().map(|(_, signed)| *signed).unwrap_or_default();
        let finalized = params.chain.era_block().shared_header().clone();
        Self { config: config.clone(), signed, votes: BTreeMap::new(), finalized, slot: None }
    }

    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>) {
        let slot = slot_at(&self.config, cx.now);
        match (event, cx.me()) {
            (ChainEvent::Message(peer, Message::CheckpointVote(link, signature)), _) => {
                let Some(from) = cx.validator_at(peer) else { return };
                let is_newer = self
                    .votes
                    .get(&from)
                    .is_none_or(|(known, _)| known.target.epoch < link.target.epoch);
                if is_newer && cx.verify(from, &link.digest(cx.tip().header()), &signature) {
                    self.votes.insert(from, (link, signature));
                }
            }
            (ChainEvent::Start, _) => {
                self.finalize(cx);
                self.enter(slot, cx);
            }
            (ChainEvent::Timer(()), me) => {
                if let Some(me) = me {
                    self.vote(me, slot, cx);
                    self.propose(me, slot, cx);
                }
                self.enter(slot, cx);
            }
            (ChainEvent::Tip, _) => self.finalize(cx),
            _ => {}
        }
    }

    fn slot_proposer(config: &Rule, first: &Header, time: Time) -> Option<ValidatorId> {
        Some(leader(config, first, slot_at(config, time)))
    }

    /// A checkpoint takes more than two thirds, although the chain grows with less.
    fn quorum(stake: usize) -> Option<usize> {
        Some(2 * stake / 3 + 1)
    }

    fn votes_per_block(config: &Rule) -> Option<f64> {
        let validators = config.validators.len() as f64;
        Some(validators * (validators - 1.0) / config.params.epoch_slots as f64)
    }

    /// A transaction that misses its slot goes to the leader of the next one anyway.
    fn leader_timeout(config: &Rule) -> Option<Duration> {
        Some(config.block_time * 2)
    }

    /// Half an epoch until the next checkpoint, one until the checkpoint after it, a slot until the
    /// votes, and one until a block has them.
    fn time_to_finality(config: &Rule) -> Option<Duration> {
        Some(config.block_time * (3 * config.params.epoch_slots as u32 + 4) / 2)
    }

    fn state(&self, _: &SharedHeader) -> EngineState {
        let in_slot = |(slot, leader)| EngineState::in_round("slot", slot, Some(leader));
        self.slot.map(in_slot).unwrap_or_default()
    }

    /// A quorum is two thirds of the stake, so the votes that it takes depend on who has voted.
    fn describe(&self, description: &mut Description) {
        if let Some(epoch) = self.votes.values().map(|(link, _)| link.target.epoch).max() {
            let votes = self.votes.iter().filter(|(_, (link, _))| link.target.epoch == epoch);
            let voters: Vec<ValidatorId> = votes.map(|(by, _)| *by).collect();
            let others = self.config.validator_ids().filter(|it| !voters.contains(it));
            let mut stake = 0;
            let needed = voters.iter().copied().chain(others).take_while(|voter| {
                let is_lacking = 3 * stake <= 2 * total_stake(&self.config);
                stake += stake_of(&self.config, *voter);
                is_lacking
            });
            let needed = needed.count();
            description.tally(format_args!("votes for checkpoint {epoch}"), voters, needed);
        }
        description.value("final", format_args!("block {}", self.finalized.height));
    }

    fn describe_message(Message::CheckpointVote(link, _): &Message) -> Option<String> {
        Some(format!("checkpoint {} to {}", link.source.epoch, link.target.epoch))
    }

    fn status(&self) -> Option<String> {
        let slots = self.slot?.0.saturating_sub(slot_at(&self.config, self.finalized.time));
        let epochs = slots / self.config.params.epoch_slots;
        (epochs > EPOCHS_TO_FINALITY_MAX).then(|| {
            let height = self.finalized.height;
            format!("no block after height {height} is final: that takes two thirds of the stake")
        })
    }

    fn oracle() -> Option<Box<dyn Oracle>> {
        Some(Box::new(oracle::Casper::default()))
    }
}

impl Slots {
    /// Notes the current slot, and waits for the next one.
    fn enter(&mut self, slot: u64, cx: &mut Context<'_>) {
        let tip = cx.tip().header();
        self.slot = Some((slot, leader(&self.config, tip, slot)));
        cx.set_leader(Some(leader(&self.config, tip, slot + 1)));
        cx.set_timer((), Time((slot + 1) * self.config.block_time.as_nanos() as u64));
    }

    /// Votes once in an epoch, after its checkpoint has had a slot to arrive.
    fn vote(&mut self, me: ValidatorId, slot: u64, cx: &mut Context<'_>) {
        let epoch = slot / self.config.params.epoch_slots;
        let tip = cx.tip().shared_header();
        let source = Seal::of(tip).justified;
        let is_due = !slot.is_multiple_of(self.config.params.epoch_slots) && source.epoch < epoch;
        // Casper's two commandments: no two votes for one epoch, and no vote that surrounds
        // another.
        let is_allowed =
            self.signed.target_epoch < epoch && self.signed.source_epoch <= source.epoch;
        if !is_due || !is_allowed {
            return;
        }
        let link = Link { source, target: checkpoint(&self.config, cx.tree(), tip, epoch) };
        let signature = cx.sign(&link.digest(tip));
        self.signed.source_epoch = source.epoch;
        self.signed.target_epoch = epoch;
        self.votes.insert(me, (link, signature));
        cx.save(0, &self.signed);
        cx.broadcast(Message::CheckpointVote(link, signature));
        cx.report(link);
    }

    fn propose(&mut self, me: ValidatorId, slot: u64, cx: &mut Context<'_>) {
        let tip = cx.tip().shared_header();
        if leader(&self.config, tip, slot) != me
            || slot <= self.signed.slot.max(slot_at(&self.config, tip.time))
        {
            return;
        }
        self.signed.slot = slot;
        cx.save(0, &self.signed);
        let block =
            cx.signed(&cx.propose(&seal_after(&self.config, cx.tree(), tip, slot, &self.votes)));
        cx.add_block(block);
    }

    /// Notes the last block that the new tip makes final.
    fn finalize(&mut self, cx: &mut Context<'_>) {
        let last = cx.tree().get(&Seal::of(cx.tip().shared_header()).finalized.id);
        if let Some(last) = last.filter(|last| last.height() > self.finalized.height) {
            self.finalized = last.shared_header().clone();
            cx.count("final checkpoints");
        }
    }
}

fn slot_at(config: &Rule, time: Time) -> u64 {
    time.0 / config.block_time.as_nanos() as u64
}

fn stake_of(config: &Rule, validator: ValidatorId) -> u64 {
    config.params.stakes.get(usize::from(validator.0)).map_or(1, |stake| (*stake).into())
}

fn total_stake(config: &Rule) -> u64 {
    config.validator_ids().map(|validator| stake_of(config, validator)).sum()
}

/// The leader of a slot on the chain to which `header` belongs.
fn leader(config: &Rule, header: &Header, slot: u64) -> ValidatorId {
    let draw = U256::from_be_bytes(digest("slot leader", &(header.chain, slot)).0)
        % U256::from(total_stake(config));
    let mut sum = 0;
    let winner = config.validator_ids().find(|validator| {
        sum += stake_of(config, *validator);
        draw < U256::from(sum)
    });
    winner.expect("the draw is below the total stake")
}
