//! Snowman (Team Rocket et al. 2019, section 3; for chains Buchwald et al., "Frosty", 2024).
//! Validators ask random samples which chain they prefer, until the answers have been the same for
//! long enough. `snowball.rs` has that rule, and `polls.rs` the sampling.
//!
//! A vertex's round is its height. As in Snowman++, validators take turns to propose, so that
//! conflicts are rare. Safety is a probability.

#![no_std]

extern crate alloc;

mod describe;
mod params;
mod polls;
mod snowball;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_ordering::{
    About, Family, Ordering, Portrait, Profile, Ref, Reject, Shape, Validator, ValidatorId, Vertex,
    about,
};

pub use self::params::SnowmanParams;
use self::polls::Polls;
pub use self::snowball::Snowball;

type Cx<'a, 'b> = Validator<'a, 'b, Snowman>;

/// No block is proposed on a longer chain of undecided ones.
const UNDECIDED_MAX: u64 = 8;

/// A validator.
#[derive(Debug, Default)]
pub struct Snowman {
    /// The contest among the children of each undecided block, and of the last accepted one.
    contests: BTreeMap<Ref, Snowball>,
    polls: Polls,
    saved: State,
    /// Whether it has taken up the saved state after its start.
    has_resumed: bool,
}

/// What a validator saves before it tells others.
///
/// AvalancheGo saves no preference. But if many validators restart at once, they may then turn
/// against a block that another has accepted on their word, and no poll succeeds any more.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct State {
    accepted: Ref,
    preferred: Ref,
}

/// A message between validators.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// The answer to the poll with this number: the tip that the sender prefers.
    Chits(u64, Ref),
    /// A new block.
    Proposal(Vertex),
    /// The poll with this number, and the tip that the sender prefers.
    Query(u64, Ref),
}

impl Ordering for Snowman {
    const ABOUT: About = About {
        summary: "Snowman (Avalanche): validators poll random samples until these agree; a tenth \
                  may be faulty",
        votes: &["chits", "proposal", "query"],
        // The batch, the proposal, and twenty polls of two delays, four at once.
        message_delays: Some(12),
        ..about("snowman")
    };
    const PROFILE: Profile = Profile::new(Family::Sampling, "2kn a poll");
    const SHAPE: Shape = Shape::Chain;
    const IS_PROBABILISTIC: bool = true;
    const WAITS_FOR_DISCONNECTED: bool = false;

    type Params = SnowmanParams;
    type Message = Message;
    type Data = ();
    type Record = State;

    fn timeout(params: &SnowmanParams) -> Duration {
        params.round.timeout()
    }

    /// If a tenth answer wrongly, twenty polls in a row succeed with a probability of 0.8. With a
    /// fifth it is 0.01.
    fn faulty_max(validators: usize) -> usize {
        validators / 10
    }

    fn restore(_: &SnowmanParams, mut records: Vec<State>) -> Self {
        Self { saved: records.pop().unwrap_or_default(), ..Self::default() }
    }

    fn check_vertex(block: &Vertex, _: &mut Cx<'_, '_>) -> Result<(), Reject> {
        if block.round == block.parent().round + 1 { Ok(()) } else { Err(Reject::VoteProposal) }
    }

    fn on_message(
        &mut self,
        from: ValidatorId,
        message: Message,
        cx: &mut Cx<'_, '_>,
    ) -> Result<(), Reject> {
        match message {
            Message::Chits(poll, tip) => self.polls.on_answer(from, poll, tip),
            Message::Proposal(block) => cx.receive(from, &block)?,
            Message::Query(poll, tip) => {
                cx.obtain_from(from, tip);
                let preferred = self.preferred_tip(cx);
                cx.send(from, Message::Chits(poll, preferred));
            }
        }
        Ok(())
    }

    fn advance(&mut self, cx: &mut Cx<'_, '_>) {
        let tip = self.preferred_tip(cx);
        let timeouts = cx.timeouts();
        let mut has_polled = false;
        while let Some(votes) = self.polls.take_finished(tip, cx) {
            self.record(&votes, cx);
            has_polled = true;
        }
        let accepted = cx.last_committed();
        self.contests.retain(|parent, _| parent.round >= accepted.round);
        cx.set_round(accepted.round + 1, proposer(accepted.round + 1, cx));
        let tip =
            if has_polled || cx.timeouts() != timeouts { self.preferred_tip(cx) } else { tip };
        // A turn that has passed without a block goes to the next validator.
        let passed = if tip == accepted { cx.timeouts() } else { 0 };
        let proposer = proposer(tip.round + 1 + u64::from(passed), cx);
        let is_due = proposer == cx.me() && tip.round < accepted.round + UNDECIDED_MAX;
        if is_due && cx.has_work() && (passed > 0 || cx.has_payments_after(&[tip])) {
            let block = cx.propose(tip.round + 1, Vec::from([tip]), ());
            cx.broadcast(Message::Proposal(block));
        } else if tip != accepted {
            self.polls.start(tip, cx);
        }
    }

    fn describe(&self, portrait: &mut Portrait<'_, Self>) {
        describe::validator(self, portrait);
    }

    fn describe_message(message: &Message) -> Option<String> {
        Some(describe::message(message))
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_, '_>) {
        if self.polls.are_fruitless(cx) {
            self.contests.values_mut().for_each(Snowball::fade);
        }
        let tip = self.preferred_tip(cx);
        self.polls.on_timeout(tip, cx);
    }
}

impl Snowman {
    /// Commits again what is not certified yet, and prefers the same chain as before the restart.
    fn resume(&mut self, cx: &mut Cx<'_, '_>) {
        let State { accepted, preferred } = self.saved;
        if cx.history(accepted).first().is_some_and(|it| it.parent() == cx.last_committed()) {
            cx.commit(accepted);
        }
        for block in cx.history(preferred) {
            self.contests.entry(block.parent()).or_default().prefer(&[block.reference()]);
        }
        self.has_resumed = true;
    }

    fn preferred_tip(&mut self, cx: &mut Cx<'_, '_>) -> Ref {
        if !self.has_resumed {
            self.resume(cx);
        }
        let mut tip = cx.last_committed();
        while let Some(child) = self.contests.entry(tip).or_default().prefer(&children(tip, cx)) {
            tip = child;
        }
        if tip != self.saved.preferred {
            self.saved.preferred = tip;
            cx.save(0, self.saved);
        }
        tip
    }

    /// A vote for a tip counts for all its ancestors. A block is accepted only after its parent.
    fn record(&mut self, tips: &BTreeMap<Ref, u32>, cx: &mut Cx<'_, '_>) {
        cx.count_event("polls");
        let mut votes: BTreeMap<Ref, BTreeMap<Ref, u32>> = BTreeMap::new();
        for (tip, weight) in tips {
            for block in cx.history(*tip) {
                *votes.entry(block.parent()).or_default().entry(block.reference()).or_default() +=
                    weight;
            }
        }
        for parent in votes.keys() {
            self.contests.entry(*parent).or_default();
        }
        for (parent, contest) in &mut self.contests {
            contest.record(&votes.remove(parent).unwrap_or_default(), cx.params().alpha);
        }
        let beta = cx.params().beta;
        while let Some(block) =
            self.contests.get(&cx.last_committed()).and_then(|it| it.decided(beta))
        {
            self.polls.fruitless = 0;
            self.saved.accepted = block;
            cx.save(0, self.saved);
            cx.commit(block);
        }
    }
}

/// The children that may be preferred. Until a timeout, that takes the proposer's turn.
fn children(parent: Ref, cx: &Cx<'_, '_>) -> Vec<Ref> {
    let is_open = parent == cx.last_committed() && cx.timeouts() > 0;
    let has_turn = |block: &Vertex| is_open || block.author == proposer(block.round, cx);
    let is_child =
        |block: &&Vertex| block.parent() == parent && cx.is_timely(block) && has_turn(block);
    cx.vertices_of(parent.round + 1).filter(is_child).map(Vertex::reference).collect()
}

/// The validator with this turn, or the next that is waited for.
fn proposer(turn: u64, cx: &Cx<'_, '_>) -> ValidatorId {
    cx.leaders_from(turn).find(|validator| cx.waits_for(*validator)).unwrap_or(cx.me())
}
