//! Chained HotStuff (Yin et al., "HotStuff: BFT Consensus in the Lens of Blockchain", 2019,
//! sections 5 and 6). Rounds are compared in place of the paper's dummy blocks.
//!
//! A commit takes four rounds in a row with live leaders. If these changed with each round, one
//! crash of four would stop all commits, so by default each leads two rounds.
//!
//! The paper leaves open how validators come to the same round. Here they send their timeouts to
//! all, and amplify them as in Bracha's broadcast. Safety does not depend on that.

#![no_std]

extern crate alloc;

mod describe;
mod params;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_ordering::{
    About, Family, Mischief, Ordering, Portrait, Profile, Quorum, Reject, Shape, Tally, Validator,
    ValidatorId, Vertex, Vote, about,
};

use self::params::leader;
pub use self::params::{HotStuffParams, Leaders};

type Cx<'a, 'b> = Validator<'a, 'b, HotStuff>;

/// A validator.
#[derive(Debug, Default)]
pub struct HotStuff {
    state: State,
    votes: Tally,
    /// The last round that each validator has given up.
    given_up: BTreeMap<ValidatorId, u64>,
}

/// What a validator saves before it proposes, votes or times out.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct State {
    proposed_round: u64,
    voted_round: u64,
    given_up_round: u64,
    /// The last round that a quorum has given up.
    failed_round: u64,
    locked_round: u64,
    high_qc: Quorum,
}

/// A message between validators.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// The sender gives up all rounds to this one, and has this highest QC.
    NewView(u64, Quorum),
    /// The block of a round's leader, with the QC of its parent.
    Proposal(Vertex<Quorum>),
    /// A vote, for the next leader.
    Vote(Vote),
}

impl Ordering for HotStuff {
    const ABOUT: About = About {
        summary: "Chained HotStuff: leaders collect the votes, and three certificates in a row \
                  commit",
        votes: &["proposal", "vote"],
        // The batch, and seven from the proposal.
        message_delays: Some(8),
        ..about("hotstuff")
    };
    const PROFILE: Profile = Profile::new(Family::Chained, "2(n − 1) a round");
    const SHAPE: Shape = Shape::Chain;
    const WEIGHS_STAKES: bool = true;

    type Params = HotStuffParams;
    type Message = Message;
    type Data = Quorum;
    type Record = State;

    fn timeout(params: &HotStuffParams) -> Duration {
        params.round.timeout()
    }

    fn leader_rounds(params: &HotStuffParams) -> u64 {
        if params.leaders == Leaders::InTurn { 2 } else { 1 }
    }

    /// Random leaders form every row in the end.
    fn leaders_in_a_row(params: &HotStuffParams) -> u64 {
        if params.leaders == Leaders::InTurn { 4 } else { 1 }
    }

    fn restore(_: &HotStuffParams, mut records: Vec<State>) -> Self {
        Self { state: records.pop().unwrap_or_default(), ..Self::default() }
    }

    fn check_vertex(block: &Vertex<Quorum>, cx: &mut Cx<'_, '_>) -> Result<(), Reject> {
        if block.author != leader(block.round, cx) {
            return Err(Reject::VotePrimary);
        }
        if block.parent() != block.data.statement {
            return Err(Reject::VoteProposal);
        }
        block.data.check_qc(cx)
    }

    fn on_message(
        &mut self,
        from: ValidatorId,
        message: Message,
        cx: &mut Cx<'_, '_>,
    ) -> Result<(), Reject> {
        match message {
            Message::NewView(round, qc) => {
                if qc.round() > self.state.high_qc.round() {
                    qc.check_qc(cx)?;
                    self.raise(&qc);
                }
                self.on_given_up(from, round, cx);
            }
            Message::Proposal(block) => {
                cx.receive(from, &block)?;
                self.raise(&block.data);
            }
            Message::Vote(vote) => {
                if let Some(qc) = self.votes.add_to_quorum(from, vote, cx)? {
                    self.raise(&qc);
                }
            }
        }
        Ok(())
    }

    fn advance(&mut self, cx: &mut Cx<'_, '_>) {
        self.commit(cx);
        if self.must_propose(cx) {
            self.propose(self.state.high_qc.clone(), cx);
        }
        self.vote(cx);
        cx.set_round(self.round(), leader(self.round(), cx));
    }

    fn describe(&self, portrait: &mut Portrait<'_, Self>) {
        describe::validator(self, portrait);
    }

    fn describe_message(message: &Message) -> Option<String> {
        Some(describe::message(message))
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_, '_>) {
        self.give_up(self.round(), cx);
    }

    fn adversaries() -> Vec<(&'static str, Mischief<Self>)> {
        Vec::from([("forker", Self::propose_on_the_lock as _)])
    }
}

impl HotStuff {
    /// The round whose leader may propose.
    fn open_round(&self) -> u64 {
        self.state.high_qc.round().max(self.state.failed_round).saturating_add(1)
    }

    /// A validator leaves a round with its vote.
    fn round(&self) -> u64 {
        self.open_round().max(self.state.voted_round + 1)
    }

    fn raise(&mut self, qc: &Quorum) {
        if qc.round() > self.state.high_qc.round() {
            self.state.high_qc = qc.clone();
        }
    }

    /// The three-chain rule: certified blocks of three rounds in a row commit the first.
    fn commit(&self, cx: &mut Cx<'_, '_>) {
        let certified = self.state.high_qc.statement;
        cx.obtain(certified);
        let Some(third) = cx.vertex(certified) else { return };
        cx.report_certified(&third);
        let Some(second) = cx.vertex(third.parent()) else { return };
        if second.parent().round + 2 == third.round {
            cx.commit(second.parent());
        }
    }

    fn must_propose(&self, cx: &Cx<'_, '_>) -> bool {
        let round = self.open_round();
        self.state.proposed_round < round && cx.has_work() && leader(round, cx) == cx.me()
    }

    fn propose(&mut self, qc: Quorum, cx: &mut Cx<'_, '_>) {
        if cx.obtain(qc.statement) {
            self.state.proposed_round = self.open_round();
            cx.save(0, self.state.clone());
            let block = cx.propose(self.open_round(), Vec::from([qc.statement]), qc);
            cx.broadcast(Message::Proposal(block));
        }
    }

    /// `safeNode`, and the lock on the grandparent.
    fn vote(&mut self, cx: &mut Cx<'_, '_>) {
        let round = self.round();
        let Some(block) = cx.vertices_of(round).next().cloned() else { return };
        let is_safe = block.parent().round >= self.state.locked_round;
        if round <= self.state.given_up_round || !is_safe || !cx.is_timely(&block) {
            return;
        }
        // A parent that is deleted is no later than the last commit.
        let lock = cx.vertex(block.parent()).map_or(cx.last_committed(), |parent| parent.parent());
        self.state.locked_round = self.state.locked_round.max(lock.round);
        self.state.voted_round = round;
        self.raise(&block.data);
        cx.save(0, self.state.clone());
        cx.report_own("vote", round, block.author, Some(block.reference()));
        let vote = Vote::sign(block.reference(), cx);
        cx.send(leader(round + 1, cx), Message::Vote(vote));
    }

    fn give_up(&mut self, round: u64, cx: &mut Cx<'_, '_>) {
        self.state.given_up_round = self.state.given_up_round.max(round);
        cx.save(0, self.state.clone());
        cx.broadcast(Message::NewView(self.state.given_up_round, self.state.high_qc.clone()));
    }

    /// Joins f + 1 validators that give a round up, and leaves it with 2f + 1.
    fn on_given_up(&mut self, from: ValidatorId, round: u64, cx: &mut Cx<'_, '_>) {
        let last = self.given_up.entry(from).or_default();
        *last = round.max(*last);
        let failed = self.given_up_by(cx.stakes().quorum(), cx);
        self.state.failed_round = self.state.failed_round.max(failed);
        let doubted = self.given_up_by(cx.stakes().blocking(), cx);
        if doubted > self.state.given_up_round {
            self.give_up(doubted, cx);
        }
    }

    /// The last round that validators with this much stake have given up.
    fn given_up_by(&self, needed: u64, cx: &Cx<'_, '_>) -> u64 {
        let mut rounds = Vec::from_iter(self.given_up.iter().map(|(by, round)| (*round, *by)));
        rounds.sort_unstable();
        let mut stake = 0;
        for (round, by) in rounds.into_iter().rev() {
            stake += cx.stakes().of(by);
            if stake >= needed {
                return round;
            }
        }
        0
    }

    /// The forking attack (Gai et al. 2021): the locks allow a leader to drop the last two blocks.
    fn propose_on_the_lock(&mut self, cx: &mut Cx<'_, '_>) {
        if !self.must_propose(cx) {
            return;
        }
        let chain = cx.history(self.state.high_qc.statement);
        let oldest = chain.iter().find(|block| block.parent().round >= self.state.locked_round);
        if let Some(qc) = oldest.map(|block| block.data.clone()) {
            self.propose(qc, cx);
        }
    }
}
