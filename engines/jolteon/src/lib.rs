//! Jolteon (Gelashvili et al., "Jolteon and Ditto", 2021, section 3): HotStuff with a commit after
//! two certificates, at the price of a quadratic view change.
//!
//! Votes go to the next leader alone. A crashed leader therefore costs two timeouts: its own round,
//! and the one before it, whose votes it would have collected.

#![no_std]

extern crate alloc;

mod describe;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_ordering::{
    About, Family, Mischief, Ordering, Portrait, Profile, Quorum, Reject, Shape, Statement, Tally,
    TimeoutParams, Validator, ValidatorId, Vertex, Vote, about,
};

type Cx<'a, 'b> = Validator<'a, 'b, Jolteon>;

/// A validator.
#[derive(Debug, Default)]
pub struct Jolteon {
    state: State,
    votes: Tally,
    /// The latest timeout of each validator.
    timeouts: BTreeMap<ValidatorId, Vote<Timeout>>,
}

/// What a validator saves before it proposes, votes or times out.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct State {
    proposed_round: u64,
    voted_round: u64,
    /// The certificates by which it has entered its round. The QC is its lock.
    highest: Certificates,
}

/// The highest QC, and a TC if that is of a later round.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Certificates {
    qc: Quorum,
    /// The timeouts of a quorum, or none.
    tc: Vec<(ValidatorId, Vote<Timeout>)>,
}

/// The signer votes no more in this round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Timeout {
    round: u64,
    high_qc_round: u64,
}

impl Statement for Timeout {
    const DOMAIN: &'static str = "timeout";
}

/// A message between validators.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// The block of a round's leader.
    Proposal(Vertex<Certificates>),
    /// A timeout, with the certificates that bring others to its round.
    Timeout(Vote<Timeout>, Certificates),
    /// A vote, for the next leader.
    Vote(Vote),
}

impl Ordering for Jolteon {
    const ABOUT: About = About {
        summary: "Jolteon: leaders in turn collect the votes, and two certificates in a row commit",
        votes: &["proposal", "vote"],
        // The batch, and five from the proposal.
        message_delays: Some(6),
        ..about("jolteon")
    };
    const PROFILE: Profile = Profile::new(Family::Chained, "2(n − 1) a round");
    const SHAPE: Shape = Shape::Chain;
    const WEIGHS_STAKES: bool = true;

    type Params = TimeoutParams;
    type Message = Message;
    type Data = Certificates;
    type Record = State;

    fn timeout(params: &TimeoutParams) -> Duration {
        params.timeout()
    }

    fn leaders_in_a_row(_: &TimeoutParams) -> u64 {
        3
    }

    fn restore(_: &TimeoutParams, mut records: Vec<State>) -> Self {
        Self { state: records.pop().unwrap_or_default(), ..Self::default() }
    }

    fn check_vertex(block: &Vertex<Certificates>, cx: &mut Cx<'_, '_>) -> Result<(), Reject> {
        if block.author != cx.in_turn(block.round) {
            return Err(Reject::VotePrimary);
        }
        if block.parent() != block.data.qc.statement || block.round != block.data.next_round() {
            return Err(Reject::VoteProposal);
        }
        block.data.check(cx)
    }

    fn on_message(
        &mut self,
        from: ValidatorId,
        message: Message,
        cx: &mut Cx<'_, '_>,
    ) -> Result<(), Reject> {
        match message {
            Message::Proposal(block) => {
                cx.receive(from, &block)?;
                self.state.highest.raise(&block.data);
            }
            Message::Timeout(timeout, certificates) => {
                self.on_timeout_of(from, timeout, &certificates, cx)?
            }
            Message::Vote(vote) => {
                if let Some(qc) = self.votes.add_to_quorum(from, vote, cx)? {
                    self.state.highest.raise(&Certificates { qc, tc: Vec::new() });
                }
            }
        }
        Ok(())
    }

    fn advance(&mut self, cx: &mut Cx<'_, '_>) {
        let round = self.state.highest.next_round();
        cx.set_round(round, cx.in_turn(round));
        self.commit(cx);
        if self.must_propose(round, cx) {
            self.propose(round, self.state.highest.clone(), cx);
        }
        self.vote(round, cx);
    }

    fn describe(&self, portrait: &mut Portrait<'_, Self>) {
        describe::validator(self, portrait);
    }

    fn describe_message(message: &Message) -> Option<String> {
        Some(describe::message(message))
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_, '_>) {
        let highest = self.state.highest.clone();
        let timeout = Timeout { round: highest.next_round(), high_qc_round: highest.qc.round() };
        self.state.voted_round = timeout.round;
        cx.save(0, self.state.clone());
        let timeout = Vote::sign(timeout, cx);
        cx.broadcast(Message::Timeout(timeout, highest));
    }

    fn adversaries() -> Vec<(&'static str, Mischief<Self>)> {
        Vec::from([("forker", Self::propose_on_an_old_block as _)])
    }
}

impl Jolteon {
    /// The two-chain rule: a certified block commits its parent of the round just before.
    fn commit(&self, cx: &mut Cx<'_, '_>) {
        let certified = self.state.highest.qc.statement;
        cx.obtain(certified);
        let Some(block) = cx.vertex(certified) else { return };
        cx.report_certified(&block);
        if block.parent().round + 1 == block.round {
            cx.commit(block.parent());
        }
    }

    fn must_propose(&self, round: u64, cx: &Cx<'_, '_>) -> bool {
        cx.in_turn(round) == cx.me() && self.state.proposed_round < round && cx.has_work()
    }

    fn propose(&mut self, round: u64, certificates: Certificates, cx: &mut Cx<'_, '_>) {
        let parent = certificates.qc.statement;
        if cx.obtain(parent) {
            self.state.proposed_round = round;
            cx.save(0, self.state.clone());
            let block = cx.propose(round, Vec::from([parent]), certificates);
            cx.broadcast(Message::Proposal(block));
        }
    }

    fn vote(&mut self, round: u64, cx: &mut Cx<'_, '_>) {
        let Some(block) = cx.vertices_of(round).next().cloned() else { return };
        if round > self.state.voted_round && cx.is_timely(&block) {
            self.state.highest.raise(&block.data);
            self.state.voted_round = round;
            cx.save(0, self.state.clone());
            cx.report_own("vote", round, block.author, Some(block.reference()));
            let vote = Vote::sign(block.reference(), cx);
            cx.send(cx.in_turn(round + 1), Message::Vote(vote));
            cx.depend_on(cx.in_turn(round + 1));
        }
    }

    fn on_timeout_of(
        &mut self,
        from: ValidatorId,
        timeout: Vote<Timeout>,
        certificates: &Certificates,
        cx: &mut Cx<'_, '_>,
    ) -> Result<(), Reject> {
        let Timeout { round, high_qc_round } = timeout.statement;
        if round != certificates.next_round() || high_qc_round != certificates.qc.round() {
            return Err(Reject::VoteChange);
        }
        let highest = &mut self.state.highest;
        if round > highest.next_round() || high_qc_round > highest.qc.round() {
            certificates.check(cx)?;
            highest.raise(certificates);
        }
        if round == highest.next_round() {
            timeout.check(from, cx)?;
            self.timeouts.retain(|_, earlier| earlier.statement.round == round);
            self.timeouts.insert(from, timeout);
            if cx.stakes().is_quorum(self.timeouts.keys().copied()) {
                highest.tc = core::mem::take(&mut self.timeouts).into_iter().collect();
            }
        }
        Ok(())
    }

    /// The forking attack, which works against HotStuff. Here the gap in the rounds gives it away,
    /// or the TC that would explain the gap.
    fn propose_on_an_old_block(&mut self, cx: &mut Cx<'_, '_>) {
        let Certificates { qc, tc } = &self.state.highest;
        let round = self.state.highest.next_round();
        if self.must_propose(round, cx)
            && let Some(oldest) = cx.history(qc.statement).first()
        {
            let old = &oldest.data.qc;
            // Who overlooks what the TC reports would also vote for a block that drops commits.
            let is_given_away = tc.iter().any(|(_, it)| it.statement.high_qc_round > old.round());
            let is_odd_turn = round / cx.count() as u64 % 2 == 1;
            let qc = if is_given_away && is_odd_turn { Quorum::default() } else { old.clone() };
            self.propose(round, Certificates { qc, tc: tc.clone() }, cx);
        }
    }
}

impl Certificates {
    fn tc_round(&self) -> u64 {
        self.tc.first().map_or(0, |(_, timeout)| timeout.statement.round)
    }

    /// The round that they open.
    fn next_round(&self) -> u64 {
        self.qc.round().max(self.tc_round()).saturating_add(1)
    }

    fn raise(&mut self, other: &Self) {
        if other.qc.round() > self.qc.round() {
            self.qc = other.qc.clone();
        }
        if other.tc_round() > self.tc_round() {
            self.tc = other.tc.clone();
        }
        if self.tc_round() <= self.qc.round() {
            self.tc.clear();
        }
    }

    /// The rule for votes: the QC is at least as high as every one that the TC reports.
    fn check(&self, cx: &mut Cx<'_, '_>) -> Result<(), Reject> {
        let is_safe = self.tc.iter().all(|(_, it)| it.statement.high_qc_round <= self.qc.round());
        let signers = self.tc.iter().map(|(by, _)| *by);
        let has_form = self.tc.is_sorted_by(|one, other| one.0 < other.0)
            && (self.tc.is_empty() || cx.stakes().is_quorum(signers))
            && self.tc.iter().all(|(_, timeout)| timeout.statement.round == self.tc_round());
        if !has_form || !is_safe {
            return Err(Reject::VoteCertificate);
        }
        self.tc.iter().try_for_each(|(by, timeout)| timeout.check(*by, cx))?;
        self.qc.check_qc(cx)
    }
}
