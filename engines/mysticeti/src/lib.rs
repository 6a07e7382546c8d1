//! Mysticeti-C (Babel et al., "Mysticeti: Reaching the Limits of Latency with Uncertified DAGs",
//! 2023, sections II and III). This file builds the DAG, and `decide.rs` reads the commits from it.
//!
//! If validators that are behind jump to the latest round, there are endless runs without a commit
//! (Qiu, Xiao and Shao 2026). Here a validator skips only rounds up to the one after its last
//! committed leader, and makes the blocks of all others.

#![no_std]

extern crate alloc;

mod decide;
mod describe;

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_ordering::{
    About, Family, Ordering, Portrait, Profile, Ref, Reject, Shape, TimeoutParams, Validator,
    ValidatorId, Vertex, about,
};

use self::decide::{has_quorum, leaders};

type Cx<'a, 'b> = Validator<'a, 'b, Mysticeti>;

/// A validator.
#[derive(Debug)]
pub struct Mysticeti {
    /// Its own last block, which it saves before it sends it.
    last: Ref,
}

/// A message between validators.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// The sender's block of a round.
    Vertex(Vertex),
}

impl Ordering for Mysticeti {
    const ABOUT: About = About {
        summary: "Mysticeti: all make a block in each round, and the DAG's edges are the votes",
        votes: &["vertex"],
        // Most blocks are no leader's, and wait for one of the next round.
        message_delays: Some(5),
        ..about("mysticeti")
    };
    const PROFILE: Profile = Profile::new(Family::Dag, "n(n − 1) a round");
    const SHAPE: Shape = Shape::Dag;
    const WEIGHS_STAKES: bool = true;
    const IS_PACED: bool = true;
    const WAITS_FOR_DISCONNECTED: bool = false;

    type Params = TimeoutParams;
    type Message = Message;
    type Data = ();
    type Record = Ref;

    fn timeout(params: &TimeoutParams) -> Duration {
        params.timeout()
    }

    fn restore(_: &TimeoutParams, mut records: Vec<Ref>) -> Self {
        Self { last: records.pop().unwrap_or_default() }
    }

    fn check_vertex(block: &Vertex, cx: &mut Cx<'_, '_>) -> Result<(), Reject> {
        let has_quorum = block.round == 1 || cx.stakes().has_quorum_in(block.strong_authors());
        if has_quorum { Ok(()) } else { Err(Reject::VoteProposal) }
    }

    fn on_message(
        &mut self,
        from: ValidatorId,
        Message::Vertex(block): Message,
        cx: &mut Cx<'_, '_>,
    ) -> Result<(), Reject> {
        cx.receive(from, &block)
    }

    fn advance(&mut self, cx: &mut Cx<'_, '_>) {
        decide::commit_leaders(cx);
        let committed = cx.last_committed().round;
        let round =
            if committed == 0 { self.last.round } else { self.last.round.max(committed + 1) };
        let leader = leaders(round, cx).find(|leader| cx.waits_for(*leader));
        cx.set_round(round, leader.unwrap_or(cx.in_turn(round)));
        // Without work it only follows the others, so that all come to rest in the same round.
        let has_reason = cx.has_work() || cx.highest_round() > round;
        // With a delay for each block, a validator that is behind would never catch up.
        let is_due = cx.may_propose() || cx.highest_round() > round + 1;
        if has_reason && is_due && may_leave(round, cx) {
            if round > self.last.round {
                cx.report_skipped(round);
            }
            let parents = cx.latest_before(round + 1, |block| cx.is_timely(block));
            let block = cx.propose(round + 1, parents, ());
            self.last = block.reference();
            cx.save(0, self.last);
            cx.report_own("block", block.round, block.author, Some(self.last));
            cx.broadcast(Message::Vertex(block));
        }
    }

    fn describe(&self, portrait: &mut Portrait<'_, Self>) {
        describe::validator(self.last, portrait);
    }

    fn describe_message(message: &Message) -> Option<String> {
        Some(describe::message(message))
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_, '_>) {
        cx.vertex(self.last).into_iter().for_each(|block| cx.broadcast(Message::Vertex(block)));
    }
}

/// A round ends with the blocks of a quorum and of its leaders. A validator waits for no leader
/// after a timeout, or when a quorum has gone on. By default, it waits only for connected ones.
fn may_leave(round: u64, cx: &Cx<'_, '_>) -> bool {
    let is_full = |round| has_quorum(round, |block| cx.is_timely(block), cx);
    let is_awaited = |leader| {
        leader != cx.me() && cx.vertices_at(round, leader).next().is_none() && cx.waits_for(leader)
    };
    let has_waited =
        || !leaders(round, cx).any(is_awaited) || cx.timeouts() > 0 || is_full(round + 1);
    round == 0 || has_waited() && is_full(round)
}
