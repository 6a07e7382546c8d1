//! Simplex (Chan and Pass, "Simplex Consensus", 2023, section 2). The paper's vote for the dummy
//! block is called `nullify`, as in Commonware's form of it.
//!
//! There is no lock. No honest validator sends both `finalize` and `nullify` in one view, and a
//! block may skip only views that are nullified. So no block can skip a finalized one.

#![no_std]

extern crate alloc;

mod certificates;
mod describe;

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_ordering::{
    About, Family, Mischief, Ordering, Portrait, Profile, Quorum, Ref, Reject, Shape, Tally,
    TimeoutParams, Validator, ValidatorId, Vertex, Vote, about,
};

use self::certificates::{Ballot, Certificates};

type Cx<'a, 'b> = Validator<'a, 'b, Simplex>;

/// A validator.
#[derive(Debug, Default)]
pub struct Simplex {
    state: State,
    votes: Tally<Ballot>,
    /// The last view in which it has asked for certificates.
    asked_view: u64,
}

/// What a validator saves before it votes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct State {
    /// The last view in which it has voted for a block.
    voted_view: u64,
    /// The last view in which it has timed out.
    nullified_view: u64,
    known: Certificates,
}

/// A message between validators.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// A certificate that is passed on.
    Certificate(Quorum<Ballot>),
    /// The sender has seen the block notarized before its timer fired.
    Finalize(Vote<Ballot>),
    /// The sender lacks certificates from this view on.
    GetCertificates(u64),
    /// A vote for the leader's block.
    Notarize(Vote<Ballot>),
    /// The sender's timer has fired.
    Nullify(Vote<Ballot>),
    /// The block of a view's leader, with its own vote.
    Proposal(Vertex, Vote<Ballot>),
}

impl Ordering for Simplex {
    const ABOUT: About = About {
        summary: "Simplex: all vote to notarize a block, and to finalize it unless they have \
                  timed out",
        votes: &["finalize", "notarize", "proposal"],
        // The batch, and three from the proposal.
        message_delays: Some(4),
        ..about("simplex")
    };
    const PROFILE: Profile = Profile::new(Family::Chained, "2n(n − 1) a round");
    const SHAPE: Shape = Shape::Chain;
    const WEIGHS_STAKES: bool = true;

    type Params = TimeoutParams;
    type Message = Message;
    type Data = ();
    type Record = State;

    fn timeout(params: &TimeoutParams) -> Duration {
        params.timeout()
    }

    fn restore(_: &TimeoutParams, mut records: Vec<State>) -> Self {
        Self { state: records.pop().unwrap_or_default(), ..Self::default() }
    }

    fn check_vertex(block: &Vertex, cx: &mut Cx<'_, '_>) -> Result<(), Reject> {
        if block.author == cx.in_turn(block.round) { Ok(()) } else { Err(Reject::VotePrimary) }
    }

    fn on_message(
        &mut self,
        from: ValidatorId,
        message: Message,
        cx: &mut Cx<'_, '_>,
    ) -> Result<(), Reject> {
        match message {
            Message::Certificate(certificate) => {
                if self.state.known.lacks(certificate.statement) {
                    certificate.check_quorum(cx)?;
                    self.on_certificate(certificate, cx);
                }
            }
            Message::GetCertificates(view) => {
                for certificate in self.state.known.since(view) {
                    cx.send(from, Message::Certificate(certificate.clone()));
                }
            }
            Message::Finalize(vote) | Message::Notarize(vote) | Message::Nullify(vote) => {
                self.on_vote(from, vote, cx)?
            }
            Message::Proposal(block, vote) => {
                cx.receive(from, &block)?;
                self.on_vote(from, vote, cx)?;
            }
        }
        Ok(())
    }

    fn advance(&mut self, cx: &mut Cx<'_, '_>) {
        let view = self.state.known.view();
        cx.set_round(view, cx.in_turn(view));
        cx.commit(self.state.known.finalized());
        if self.state.voted_view.max(self.state.nullified_view) >= view {
            return;
        }
        if cx.in_turn(view) != cx.me() {
            self.notarize(view, cx);
        } else if cx.has_work() {
            self.propose(view, cx);
        }
    }

    fn describe(&self, portrait: &mut Portrait<'_, Self>) {
        describe::validator(self, portrait);
    }

    fn describe_message(message: &Message) -> Option<String> {
        Some(describe::message(message))
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_, '_>) {
        let view = self.state.known.view();
        self.state.nullified_view = view;
        cx.report_own("last vote", view, cx.in_turn(view), None);
        let vote = self.sign(Ballot::Nullify(view), cx);
        cx.broadcast(Message::Nullify(vote));
        for certificate in self.state.known.since(view - 1) {
            cx.broadcast(Message::Certificate(certificate.clone()));
        }
    }

    fn adversaries() -> Vec<(&'static str, Mischief<Self>)> {
        Vec::from([("forker", Self::propose_on_the_finalized_block as _)])
    }
}

impl Simplex {
    fn propose(&mut self, view: u64, cx: &mut Cx<'_, '_>) {
        let parent = self.state.known.last_notarized();
        if !self.state.known.allows(parent, view) {
            self.ask(parent.round, view, cx);
        } else {
            self.propose_on(parent, view, cx);
        }
    }

    /// The forking attack, which works against HotStuff. Here it lacks the nullifications.
    fn propose_on_the_finalized_block(&mut self, cx: &mut Cx<'_, '_>) {
        let view = self.state.known.view();
        if cx.in_turn(view) == cx.me() && self.state.voted_view < view && cx.has_work() {
            self.propose_on(self.state.known.finalized(), view, cx);
        }
    }

    fn propose_on(&mut self, parent: Ref, view: u64, cx: &mut Cx<'_, '_>) {
        if cx.obtain(parent) {
            let block = cx.propose(view, Vec::from([parent]), ());
            let vote = self.vote_for(&block, cx);
            cx.broadcast(Message::Proposal(block, vote));
        }
    }

    fn notarize(&mut self, view: u64, cx: &mut Cx<'_, '_>) {
        let Some(block) = cx.vertices_of(view).next().cloned() else { return };
        if !self.state.known.allows(block.parent(), view) {
            self.ask(block.parent().round, view, cx);
        } else if cx.is_timely(&block) {
            let vote = self.vote_for(&block, cx);
            cx.broadcast(Message::Notarize(vote));
        }
    }

    fn on_vote(
        &mut self,
        from: ValidatorId,
        vote: Vote<Ballot>,
        cx: &mut Cx<'_, '_>,
    ) -> Result<(), Reject> {
        if self.state.known.lacks(vote.statement)
            && let Some(certificate) = self.votes.add_to_quorum(from, vote, cx)?
        {
            self.on_certificate(certificate, cx);
        }
        Ok(())
    }

    /// A certificate that ends the view is passed on, so that all leave it within one delay.
    fn on_certificate(&mut self, certificate: Quorum<Ballot>, cx: &mut Cx<'_, '_>) {
        let ballot = certificate.statement;
        let ends_view = ballot.view() >= self.state.known.view();
        self.state.known.insert(certificate.clone());
        if let Ballot::Notarize(block) = ballot {
            cx.vertex(block).iter().for_each(|block| cx.report_certified(block));
            if ends_view && self.state.nullified_view < block.round {
                cx.report_own("last vote", block.round, block.author, Some(block));
                let vote = self.sign(Ballot::Finalize(block), cx);
                cx.broadcast(Message::Finalize(vote));
            }
        }
        if ends_view {
            cx.broadcast(Message::Certificate(certificate));
        }
    }

    fn ask(&mut self, since: u64, view: u64, cx: &mut Cx<'_, '_>) {
        if core::mem::replace(&mut self.asked_view, view) < view {
            cx.broadcast(Message::GetCertificates(since));
        }
    }

    fn vote_for(&mut self, block: &Vertex, cx: &mut Cx<'_, '_>) -> Vote<Ballot> {
        self.state.voted_view = block.round;
        cx.report_own("first vote", block.round, block.author, Some(block.reference()));
        self.sign(Ballot::Notarize(block.reference()), cx)
    }

    fn sign(&self, ballot: Ballot, cx: &mut Cx<'_, '_>) -> Vote<Ballot> {
        cx.save(0, self.state.clone());
        Vote::sign(ballot, cx)
    }
}
