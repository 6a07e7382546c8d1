//! Raft (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", extended
//! version, 2014). Sections and figures are that paper's. It tolerates crashes only: validators
//! believe each other.
//!
//! An entry of the log is a block, and its index is the block's height. The state machine is the
//! replica's chain. The leader has one block with transactions under way at a time, because the
//! next one needs the UTXOs after it.
//!
//! Two additions are from Ongaro's thesis ("Consensus: Bridging Theory and Practice", 2014): a
//! leader that hears no majority steps down (section 6.2), and a candidate first asks whether it
//! could win (section 9.6).

#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod describe;
mod election;
mod log;
mod members;
mod oracle;
mod pace;
mod replication;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{
    self, About, Block, BlockTree, ChainEvent, Config, Context, Description, Engine, EngineState,
    EventOf, Family, Faults, HeaderError, HeaderProof, Height, Key, Oracle, Parameters, Params,
    PlannedQuorum, Profile, Rng, SharedHeader, SwarmSetting, Time, Tx, ValidatorId, ValidatorSet,
    seal_of,
};

use self::log::{Entry, Log, Position};
pub use self::members::Change;
use self::replication::{Append, AppendReply, Progress};

/// The parameters of Raft.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftParams {
    /// A follower that hears no leader starts an election after one to two times this (section
    /// 5.2). The default is etcd's. It must be far above a round trip (section 5.6).
    pub election_timeout_ms: u64,
    /// The changes of members (section 6), each with a `height` and the new `members`, in the order
    /// of their heights. Until the first, all validators are members.
    pub changes: Vec<Change>,
}

impl Default for RaftParams {
    fn default() -> Self {
        Self { election_timeout_ms: 1_000, changes: Vec::new() }
    }
}

impl Parameters for RaftParams {
    fn check(&self, validators: usize) -> Result<(), String> {
        if !(HEARTBEATS_PER_TIMEOUT.into()..=86_400_000).contains(&self.election_timeout_ms) {
            let got = self.election_timeout_ms;
            return Err(format!(
                "`election_timeout_ms` is {got}, but must be {HEARTBEATS_PER_TIMEOUT} to 86400000"
            ));
        }
        members::check(&self.changes, validators)
    }

    fn for_swarm(setting: &SwarmSetting, rng: &mut Rng) -> Self {
        let election_timeout_ms = setting.block_time.as_millis() as u64 * (1 + rng.below(2));
        Self { election_timeout_ms, changes: members::draw(setting, rng) }
    }
}

/// A server.
#[derive(Debug)]
pub struct Raft {
    config: Config<RaftParams>,
    me: Option<ValidatorId>,
    rng: Rng,
    ballot: Ballot,
    log: Log,
    /// The highest entry that is known to be committed.
    commit: Height,
    role: Role,
    /// The leader of the current term, and when it was last heard.
    leader: Option<(ValidatorId, Time)>,
    /// The last request whose entry did not fit. It may fit once the replica has caught up.
    unfit: Option<(ValidatorId, Append)>,
}

/// The persistent state of figure 2, besides the log.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Ballot {
    term: u64,
    voted_for: Option<ValidatorId>,
}

#[derive(Debug)]
enum Role {
    Candidate {
        votes: ValidatorSet,
    },
    Follower,
    Leader(Progress),
    /// It has asked the others whether they would vote for it.
    PreCandidate {
        votes: ValidatorSet,
    },
}

/// The calls of figures 2 and 13, and their results.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Message {
    /// `AppendEntries` with one entry.
    AppendEntries(Append),
    /// Its result.
    Appended(AppendReply),
    /// `AppendEntries` without an entry.
    Heartbeat(Append),
    /// Its result.
    HeartbeatReply(AppendReply),
    /// The leader has discarded entries that the receiver lacks. The snapshot is the chain, which
    /// replicas fetch from each other.
    InstallSnapshot { term: u64 },
    /// A candidate asks for a vote, and names the last entry of its log. With the term 0, which has
    /// no election, it only asks whether it would get one.
    RequestVote { term: u64, last: Position },
    /// Its result.
    Vote { term: u64, is_granted: bool },
}

/// A server's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// No leader was heard. A leader checks that it has heard a majority.
    Election,
    /// The leader has sent nothing for a while.
    Heartbeat,
}

/// A record. The ballot has the number 0, and an entry its index.
#[derive(Debug, Serialize, Deserialize)]
pub enum Record {
    /// The current term and the vote in it.
    Ballot(Ballot),
    /// An entry that is not in the chain yet.
    Entry(Block),
}

/// A follower may miss four heartbeats in a row.
const HEARTBEATS_PER_TIMEOUT: u32 = 5;
/// The term of a pre-vote. It is below all others, so it makes no server change its own.
const PRE_VOTE_TERM: u64 = 0;

impl Engine for Raft {
    const ABOUT: About = About {
        name: "raft",
        summary: "Raft: a leader replicates final blocks to a majority; tolerates crashes, but no \
                  Byzantine faults",
        proof: HeaderProof::Finality,
        faults: Faults::Crashes,
        votes: &["append_entries", "appended"],
        votes_formula: "2(n − 1), one round of calls (Ongaro and Ousterhout 2014, section 5.3)",
        // To the leader, to the followers, back, and the news of the commit.
        message_delays: Some(4),
    };
    const PROFILE: Profile = Profile::new(Family::Classic, "2(n − 1)");
    const VOTERS_DECIDE: bool = true;

    type Rule = Config<RaftParams>;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    /// The word of one validator shows that a block is committed.
    fn check_header(
        config: &Self::Rule,
        _: &BlockTree,
        header: &SharedHeader,
        _: Time,
    ) -> Result<(), HeaderError> {
        let is_signed = config.signers(header).is_some_and(|signers| !signers.is_empty());
        if is_signed && seal_of::<Entry>(header).is_some() {
            Ok(())
        } else {
            Err(HeaderError::Seal)
        }
    }

    fn planned_quorums(config: &Self::Rule) -> Vec<PlannedQuorum> {
        config.params.changes.iter().map(Change::quorum).collect()
    }

    fn restore(
        config: &Self::Rule,
        params: &Params,
        _: &BlockTree,
        disk: Vec<(Key, Record)>,
    ) -> Self {
        let mut ballot = Ballot::default();
        let mut entries = Vec::new();
        for (_, record) in disk {
            match record {
                Record::Ballot(stored) => ballot = stored,
                Record::Entry(block) => entries.push(block),
            }
        }
        let genesis = params.chain.era_block().shared_header();
        Self {
            config: config.clone(),
            rng: Rng::new(u64::from_le_bytes(genesis.chain.0.0), params.extra, "raft"),
            ballot,
            log: Log::new(genesis.clone(), entries, config.validators.len()),
            commit: Height::GENESIS,
            role: Role::Follower,
            leader: None,
            unfit: None,
            me: params.signer.as_ref().and_then(|signer| params.chain.validator(&signer.public())),
        }
    }

    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>) {
        let Some(me) = cx.me() else { return };
        match event {
            ChainEvent::Message(peer, message) => {
                let Some(from) = cx.validator_at(peer) else { return };
                self.on_message(me, from, message, cx);
            }
            ChainEvent::Start => {
                self.on_tip(cx);
                self.reset_election_timer(cx);
            }
            ChainEvent::StepDone => {
                self.lead(me, cx);
                self.apply(cx);
            }
            ChainEvent::Timer(Timer::Election) => self.on_election_timeout(me, cx),
            ChainEvent::Timer(Timer::Heartbeat) => self.send_heartbeats(me, cx),
            ChainEvent::Tip => self.on_tip(cx),
            _ => {}
        }
        cx.set_leader(self.leader.map(|(leader, _)| leader));
    }

    /// Clients send their requests to the leader (section 8).
    fn request_interval(config: &Self::Rule) -> Option<Duration> {
        Some(Duration::from_millis(config.params.election_timeout_ms))
    }

    fn votes_per_block(config: &Self::Rule) -> Option<f64> {
        Some(2.0 * (config.validators.len() as f64 - 1.0))
    }

    /// A server that is no member gets no entries, and follows the chain.
    fn state(&self, tip: &SharedHeader) -> EngineState {
        let term = self.ballot.term.max(self.log.entry(tip).term);
        let state = EngineState::in_round("term", term, self.leader.map(|(leader, _)| leader));
        match self.role {
            _ if !self.me.is_some_and(|me| self.is_member(me)) => {
                state.with_role(engine::Role::Follower)
            }
            Role::Candidate { .. } | Role::PreCandidate { .. } => {
                state.with_role(engine::Role::Candidate)
            }
            Role::Follower | Role::Leader(_) => state,
        }
    }

    fn describe(&self, description: &mut Description) {
        describe::server(self, description);
    }

    fn transactions_in(message: &Message) -> &[Tx] {
        let Message::AppendEntries(Append { entry: Some(block), .. }) = message else { return &[] };
        block.payments()
    }

    fn describe_message(message: &Message) -> Option<String> {
        Some(describe::message(message))
    }

    fn status(&self) -> Option<String> {
        matches!(self.role, Role::Candidate { .. } | Role::PreCandidate { .. })
            .then(|| format!("term {}: no leader has been elected", self.ballot.term))
    }

    fn oracle() -> Option<Box<dyn Oracle>> {
        Some(Box::new(oracle::Figure3::default()))
    }
}

impl Raft {
    fn on_message(
        &mut self,
        me: ValidatorId,
        from: ValidatorId,
        message: Message,
        cx: &mut Context<'_>,
    ) {
        // Section 6: a server that was removed must not depose a leader that works.
        if matches!(message, Message::RequestVote { .. }) && self.has_live_leader(cx.now) {
            return;
        }
        self.see_term(message.term(), cx);
        let is_current = message.term() == self.ballot.term;
        match message {
            Message::AppendEntries(append) | Message::Heartbeat(append) => {
                self.on_append(from, append, cx)
            }
            Message::Appended(reply) | Message::HeartbeatReply(reply) if is_current => {
                self.on_append_reply(from, reply, cx);
            }
            Message::InstallSnapshot { .. } if is_current => cx.request_headers(),
            Message::RequestVote { term: PRE_VOTE_TERM, last } => {
                self.on_request_pre_vote(from, last, cx);
            }
            Message::RequestVote { term, last } => self.on_request_vote(from, term, last, cx),
            Message::Vote { term: PRE_VOTE_TERM, is_granted: true } => {
                self.on_pre_vote(me, from, cx);
            }
            Message::Vote { is_granted: true, .. } if is_current => self.on_vote(me, from, cx),
            Message::Appended(_)
            | Message::HeartbeatReply(_)
            | Message::InstallSnapshot { .. }
            | Message::Vote { .. } => {}
        }
    }

    /// Figure 2, all servers: a later term makes a follower.
    fn see_term(&mut self, term: u64, cx: &mut Context<'_>) {
        if term > self.ballot.term {
            self.set_ballot(Ballot { term, voted_for: None }, cx);
            self.step_down(cx);
        }
    }

    fn step_down(&mut self, cx: &mut Context<'_>) {
        self.leader = None;
        if let Role::Leader(_) = core::mem::replace(&mut self.role, Role::Follower) {
            cx.cancel_timer(Timer::Heartbeat);
            self.reset_election_timer(cx);
        }
    }

    fn set_ballot(&mut self, ballot: Ballot, cx: &mut Context<'_>) {
        self.ballot = ballot;
        cx.save(0, &Record::Ballot(ballot));
    }

    const fn election_timeout(&self) -> Duration {
        Duration::from_millis(self.config.params.election_timeout_ms)
    }
}

impl Message {
    const fn term(&self) -> u64 {
        match self {
            Self::AppendEntries(Append { term, .. })
            | Self::Appended(AppendReply { term, .. })
            | Self::Heartbeat(Append { term, .. })
            | Self::HeartbeatReply(AppendReply { term, .. })
            | Self::InstallSnapshot { term }
            | Self::RequestVote { term, .. }
            | Self::Vote { term, .. } => *term,
        }
    }
}
