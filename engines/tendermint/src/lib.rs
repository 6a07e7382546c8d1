//! Tendermint (Buchman, Kwon and Milosevic, "The latest gossip on BFT consensus", 2018).
//! `rounds.rs` has its Algorithm 1.
//!
//! The paper assumes that gossip brings every message to everybody in the end. Here validators send
//! their messages directly. One that waits passes on the votes of its last two rounds, and a
//! proposal carries the prevotes that it refers to. A height begins only when a transaction waits,
//! unless the parameters of `pace.rs` say otherwise.
//!
//! Votes weigh as much as their validators' stakes. Proposers take turns in proportion to stake.

#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod describe;
mod oracle;
mod pace;
mod rounds;
#[cfg(test)]
mod tests;
mod votes;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{
    About, Adversary, Block, BlockId, BlockTree, ChainEvent, Config, Context, Description, Engine,
    EngineState, EventOf, Family, Faults, HeaderError, HeaderProof, Height, Key, Oracle,
    Parameters, Params, Profile, Rng, SharedHeader, SharedParams, SwarmSetting, Time, Tx,
    ValidatorId,
};

use self::pace::Pace;
use self::votes::{Polka, Vote, Votes};

/// The parameters of Tendermint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TendermintParams {
    /// Each of the three timeouts in round 0. The default is CometBFT's for prevotes and
    /// precommits.
    pub timeout_ms: u64,
    /// What each further round adds to its timeouts. The default is CometBFT's.
    pub timeout_delta_ms: u64,
}

impl Default for TendermintParams {
    fn default() -> Self {
        Self { timeout_ms: 1_000, timeout_delta_ms: 500 }
    }
}

impl Parameters for TendermintParams {
    fn check(&self, _: usize) -> Result<(), String> {
        let mut values =
            [("timeout_ms", self.timeout_ms), ("timeout_delta_ms", self.timeout_delta_ms)]
                .into_iter();
        match values.find(|(_, value)| !(1..=TIMEOUT_MS_MAX).contains(value)) {
            Some((name, value)) => {
                Err(format!("`{name}` is {value}, but must be 1 to {TIMEOUT_MS_MAX}"))
            }
            None => Ok(()),
        }
    }

    /// With timeouts that are too short at first, validators lock and change rounds often.
    fn for_swarm(setting: &SwarmSetting, rng: &mut Rng) -> Self {
        let unit_ms = setting.block_time.as_millis() as u64;
        Self {
            timeout_ms: unit_ms / [1, 4, 20][rng.below(3) as usize],
            timeout_delta_ms: unit_ms / 8,
        }
    }
}

/// A validator.
#[derive(Debug)]
pub struct Tendermint {
    config: Config<TendermintParams>,
    pace: Pace,
    /// The end of the pause after the last commit, while it lasts.
    pause_until: Option<Time>,
    /// One cycle of proposers.
    turns: Vec<ValidatorId>,
    state: State,
    /// `validValue` and `validRound`, with the prevotes that made them so.
    valid: Option<(Block, Polka)>,
    votes: Votes,
    /// The proposals of this height and the next, by height and round.
    proposals: BTreeMap<(Height, u64), KnownProposal>,
    /// The rules of this round that apply only once, and have done so.
    done: Vec<rounds::Once>,
    /// Whether another validator has shown a greater height since the last [`Timer::Resend`].
    is_behind: bool,
    is_resend_set: bool,
    /// How often votes were sent again at this height.
    resends: u32,
    /// The validator that gets all known votes first at the next time.
    next_informed: usize,
    /// How many bytes of transactions a proposal may have. Proposals that outlast a round's timeout
    /// on slow uplinks would fail in one round after the other.
    bytes_max: usize,
}

#[derive(Debug)]
struct KnownProposal {
    proposal: Proposal,
    /// `None` until the block has been validated.
    is_valid: Option<bool>,
}

/// The variables of lines 2 to 7 that a validator saves before it votes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct State {
    height: Height,
    round: u64,
    step: Step,
    /// `lockedRound` and the id of `lockedValue`.
    locked: Option<(u64, BlockId)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Step {
    /// No transaction waits, or the pause after a commit lasts.
    Idle,
    Propose,
    Prevote,
    Precommit,
}

/// A proposal. The connection shows who has sent it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Proposal {
    round: u64,
    block: Block,
    /// The prevotes of `validRound`, if the block is proposed again.
    polka: Option<Polka>,
}

/// A message between validators.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// The answer to votes of a height that the sender has decided.
    Ahead,
    /// The sender's precommit.
    Precommit(Vote),
    /// The sender's prevote.
    Prevote(Vote),
    /// The proposal of a round.
    Proposal(Proposal),
    /// The votes that a waiting validator knows.
    Votes(Vec<Vote>),
}

/// A validator's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// `OnTimeoutPropose`. Before round 0, the end of the pause after a commit.
    Propose,
    /// `OnTimeoutPrevote`.
    Prevote,
    /// `OnTimeoutPrecommit`.
    Precommit,
    /// The height takes long, so messages may have been lost.
    Resend,
}

/// A record.
#[derive(Debug, Serialize, Deserialize)]
pub enum Record {
    /// Number 0: the state, with the votes that others may need to reach its round.
    State(State, Vec<Vote>),
    /// Number 1: the valid value. If validators are locked on it, no other can be decided.
    Valid(Block, Polka),
}

/// The longest timeout or pause: a day.
const TIMEOUT_MS_MAX: u64 = 86_400_000;
/// Messages of rounds that are further ahead only count for line 55. They come again.
const ROUNDS_AHEAD_MAX: u64 = 2;
/// How many votes of others a waiting validator passes on at a time, to all receivers together.
/// With 128 validators, all votes to all would fill its uplink for seconds.
const PASSED_ON_MAX: usize = 512;
/// The maximum number of doublings of the time between [`Timer::Resend`]s.
const RESEND_DOUBLINGS_MAX: u32 = 2;
/// The least limit of a proposal.
const PROPOSAL_BYTES_MIN: usize = 8 << 10;

impl Engine for Tendermint {
    const ABOUT: About = About {
        name: "tendermint",
        summary: "Tendermint BFT: validators propose in turn and vote twice, and decided blocks \
                  are final",
        proof: HeaderProof::Finality,
        faults: Faults::Byzantine,
        votes: &["precommit", "prevote", "proposal"],
        votes_formula: "(n − 1)(2n + 1), a proposal and two votes of each to all (Buchman et al. \
                        2018, Algorithm 1)",
        // The transaction, the proposal, prevotes and precommits.
        message_delays: Some(4),
    };
    const PROFILE: Profile = Profile::new(Family::Classic, "(n − 1)(2n + 1)");
    const SHARED_PARAMS: SharedParams = SharedParams::of::<Pace>();
    const VOTERS_DECIDE: bool = true;
    const WEIGHS_STAKES: bool = true;

    type Rule = Config<TendermintParams>;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    /// A header has the precommits that decided it.
    fn check_header(
        config: &Self::Rule,
        _: &BlockTree,
        header: &SharedHeader,
        _: Time,
    ) -> Result<(), HeaderError> {
        let is_decided =
            config.signers(header).is_some_and(|signers| config.stakes.is_quorum(signers));
        if is_decided { Ok(()) } else { Err(HeaderError::Seal) }
    }

    fn restore(config: &Self::Rule, _: &Params, _: &BlockTree, disk: Vec<(Key, Record)>) -> Self {
        let mut state = State::idle(Height::GENESIS);
        let mut valid = None;
        let mut votes = Votes::new(config.stakes.clone());
        for (_, record) in disk {
            match record {
                Record::State(stored, known) => {
                    state = stored;
                    known.into_iter().for_each(|vote| votes.insert(vote));
                }
                Record::Valid(block, polka) => valid = Some((block, polka)),
            }
        }
        let turns = config.stakes.turns(&Vec::from_iter(config.validator_ids()));
        let config = config.clone();
        let proposals = BTreeMap::new();
        let done = Vec::new();
        Self {
            pace: config.shared(),
            pause_until: None,
            config,
            turns,
            state,
            valid,
            votes,
            proposals,
            done,
            is_behind: false,
            is_resend_set: false,
            resends: 0,
            next_informed: 0,
            bytes_max: usize::MAX,
        }
    }

    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>) {
        let Some(me) = cx.me() else { return };
        match event {
            ChainEvent::Message(peer, message) => {
                let Some(from) = cx.validator_at(peer) else { return };
                self.on_message(from, message, cx);
            }
            ChainEvent::Start | ChainEvent::Tip => self.on_tip(cx),
            ChainEvent::StepDone => {
                while self.apply_a_rule(me, cx) {}
                if (self.state.step > Step::Idle || self.is_behind)
                    && !core::mem::replace(&mut self.is_resend_set, true)
                {
                    let wait = self.timeout() * (1 << self.resends.min(RESEND_DOUBLINGS_MAX));
                    cx.set_timer(Timer::Resend, cx.now + wait);
                }
                cx.set_leader(Some(self.next_proposer()));
            }
            ChainEvent::Timer(Timer::Resend) => self.resend(me, cx),
            ChainEvent::Timer(timer) => self.on_timeout(me, timer, cx),
            _ => {}
        }
    }

    fn votes_per_block(config: &Self::Rule) -> Option<f64> {
        let validators = config.validators.len() as f64;
        Some((validators - 1.0) * (2.0 * validators + 1.0))
    }

    fn empty_blocks_param(config: &Self::Rule) -> Option<&'static str> {
        let pace: Pace = config.shared();
        pace.has_empty_blocks().then_some("empty_blocks")
    }

    fn leader_timeout(config: &Self::Rule) -> Option<Duration> {
        let pace: Pace = config.shared();
        Some(pace.pause() + pace.propose_timeout(&config.params))
    }

    fn state(&self, tip: &SharedHeader) -> EngineState {
        let height = tip.height.next();
        let round = if self.state.height == height { self.state.round } else { 0 };
        EngineState::in_round("round", round, Some(self.proposer(height, round)))
    }

    fn describe(&self, description: &mut Description) {
        describe::validator(self, description);
    }

    fn transactions_in(message: &Message) -> &[Tx] {
        if let Message::Proposal(proposal) = message { proposal.block.payments() } else { &[] }
    }

    fn describe_message(message: &Message) -> Option<String> {
        describe::message(message)
    }

    fn status(&self) -> Option<String> {
        let State { height, round, step, .. } = self.state;
        (self.resends > 0 && step > Step::Idle)
            .then(|| format!("height {height} waits for the votes of two thirds, in round {round}"))
    }

    fn oracle() -> Option<Box<dyn Oracle>> {
        Some(Box::new(oracle::Lemmas::default()))
    }

    fn adversaries() -> Vec<(&'static str, Box<dyn Adversary<Self>>)> {
        Vec::from([("amnesiac", Box::new(Amnesiac) as _)])
    }
}

impl Tendermint {
    /// Line 53: a new height has no lock and no valid value. After a restart, the old height goes
    /// on.
    fn on_tip(&mut self, cx: &mut Context<'_>) {
        let height = cx.tip().height().next();
        if self.state.height != height {
            if self.state.round == 0 {
                self.bytes_max = self.bytes_max.saturating_add(self.bytes_max / 4);
            }
            self.state = State::idle(height);
            let pause = self.pace.pause();
            self.pause_until = (!pause.is_zero()).then(|| cx.now + pause);
        }
        self.valid.take_if(|(block, _)| block.height() != height);
        self.is_behind = false;
        self.is_resend_set = false;
        self.resends = 0;
        cx.cancel_timer(Timer::Resend);
        self.reset_round(cx);
    }

    fn on_message(&mut self, from: ValidatorId, message: Message, cx: &mut Context<'_>) {
        match message {
            Message::Ahead => cx.request_headers(),
            Message::Precommit(vote) | Message::Prevote(vote) => self.on_vote(vote, cx),
            Message::Proposal(proposal) => self.on_proposal(from, proposal, cx),
            Message::Votes(votes)
                if votes.first().is_some_and(|vote| vote.height < self.state.height) =>
            {
                cx.send(from, Message::Ahead);
            }
            Message::Votes(votes) => {
                let count_max = Votes::recent_max(self.config.validators.len());
                votes.into_iter().take(count_max).for_each(|vote| self.on_vote(vote, cx));
            }
        }
    }

    fn on_vote(&mut self, vote: Vote, cx: &mut Context<'_>) {
        self.is_behind |= vote.height > self.state.height;
        let Some(rounds_max) = self.rounds_max(vote.height) else { return };
        if !self.votes.has(&vote) && vote.is_signed(cx) {
            if vote.round <= rounds_max {
                self.votes.insert(vote)
            } else {
                self.votes.note_round(&vote)
            }
        }
    }

    fn on_proposal(&mut self, from: ValidatorId, proposal: Proposal, cx: &mut Context<'_>) {
        let height = proposal.block.height();
        let round = proposal.round;
        self.is_behind |= height > self.state.height;
        let is_wanted = self.rounds_max(height).is_some_and(|max| round <= max)
            && from == self.proposer(height, round)
            && !self.proposals.contains_key(&(height, round));
        // Line 28.
        let is_proved = |polka: &Polka| {
            polka.round < round && polka.proves(&proposal.block, &self.config.stakes, cx)
        };
        if is_wanted && proposal.polka.as_ref().is_none_or(is_proved) {
            self.learn_from(&proposal, cx);
            self.proposals.insert((height, round), KnownProposal { proposal, is_valid: None });
        }
    }

    /// The last round whose messages are kept, if those of this height are.
    fn rounds_max(&self, height: Height) -> Option<u64> {
        match height.0.checked_sub(self.state.height.0)? {
            0 => Some(self.state.round + ROUNDS_AHEAD_MAX),
            1 => Some(ROUNDS_AHEAD_MAX),
            _ => None,
        }
    }

    fn resend(&mut self, me: ValidatorId, cx: &mut Context<'_>) {
        let State { height, round, .. } = self.state;
        self.is_resend_set = false;
        self.resends += 1;
        if core::mem::take(&mut self.is_behind) {
            cx.request_headers();
        }
        let votes = self.votes.recent(height, round);
        if votes.is_empty() {
            return;
        }
        let own: Vec<Vote> = votes.iter().copied().filter(|vote| vote.by == me).collect();
        let mut others: Vec<ValidatorId> = cx.connected().into_iter().collect();
        let informed = (PASSED_ON_MAX / votes.len()).max(1);
        if informed >= others.len() {
            return cx.broadcast(Message::Votes(votes));
        }
        let first = (usize::from(me.0) + self.next_informed) % others.len();
        self.next_informed += informed;
        others.rotate_left(first);
        others[..informed].iter().for_each(|to| cx.send(*to, Message::Votes(votes.clone())));
        if !own.is_empty() {
            cx.broadcast(Message::Votes(own));
        }
    }

    /// The first proposer that has not proposed yet.
    fn next_proposer(&self) -> ValidatorId {
        let State { height, round, .. } = self.state;
        if self.proposals.contains_key(&(height, round)) {
            self.proposer(height.next(), 0)
        } else {
            self.proposer(height, round)
        }
    }

    fn proposer(&self, height: Height, round: u64) -> ValidatorId {
        self.turns[(height.0.wrapping_add(round) % self.turns.len() as u64) as usize]
    }

    /// `timeoutX(r) = initTimeoutX + r · timeoutDelta`.
    fn timeout(&self) -> Duration {
        Duration::from_millis(self.config.params.timeout_ms) + self.timeout_growth()
    }

    fn propose_timeout(&self) -> Duration {
        self.pace.propose_timeout(&self.config.params) + self.timeout_growth()
    }

    fn timeout_growth(&self) -> Duration {
        Duration::from_millis(self.config.params.timeout_delta_ms * self.state.round.min(1 << 16))
    }
}

impl State {
    const fn idle(height: Height) -> Self {
        Self { height, round: 0, step: Step::Idle, locked: None }
    }
}

/// Forgets its lock, and so prevotes for every proposal.
#[derive(Debug)]
struct Amnesiac;

impl Adversary<Tendermint> for Amnesiac {
    fn on_event(
        &mut self,
        engine: &mut Tendermint,
        event: EventOf<'_, Tendermint>,
        cx: &mut Context<'_>,
    ) {
        engine.state.locked = None;
        engine.valid = None;
        engine.on_event(event, cx);
    }
}
