//! A protocol that only orders, after PaLa (Chan, Pass and Shi 2018). Leaders take turns, all send
//! their votes to all, and certified blocks of two rounds in a row commit the first.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod::ordering::{
    About, Ordering, Quorum, Reject, Shape, Statement, Tally, TimeoutParams, Validator,
    ValidatorId, Vertex, Vote, about,
};

type Cx<'a, 'b> = Validator<'a, 'b, Baton>;

/// A validator.
#[derive(Debug, Default)]
pub struct Baton {
    state: State,
    votes: Tally,
    complaints: Tally<Complaint>,
}

/// What a validator saves before it sends anything.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct State {
    proposed_round: u64,
    voted_round: u64,
    /// The freshest certified block. It votes for none on an older parent.
    freshest: Quorum,
    /// The last round that a quorum has given up.
    failed: Quorum<Complaint>,
}

/// This round takes too long.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Complaint(u64);

impl Statement for Complaint {
    const DOMAIN: &'static str = "complaint";
}

/// A message between validators.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// A complaint, with the certificates that bring others to its round.
    Complaint(Vote<Complaint>, Quorum, Quorum<Complaint>),
    /// A block, with the certificate of its parent.
    Proposal(Vertex<Quorum>),
    /// A vote for a block.
    Vote(Vote),
}

impl Ordering for Baton {
    const ABOUT: About = About {
        summary: "Leaders take turns, and two certified blocks in a row commit",
        votes: &["proposal", "vote"],
        ..about("baton")
    };
    const SHAPE: Shape = Shape::Chain;

    type Params = TimeoutParams;
    type Message = Message;
    type Data = Quorum;
    type Record = State;

    fn timeout(params: &TimeoutParams) -> Duration {
        params.timeout()
    }

    fn restore(_: &TimeoutParams, mut records: Vec<State>) -> Self {
        Self { state: records.pop().unwrap_or_default(), ..Self::default() }
    }

    fn check_vertex(block: &Vertex<Quorum>, cx: &mut Cx<'_, '_>) -> Result<(), Reject> {
        if block.author != cx.in_turn(block.round) || block.parent() != block.data.statement {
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
            Message::Complaint(complaint, freshest, failed) => {
                freshest.check_qc(cx)?;
                self.on_certified(freshest);
                let failed =
                    self.complaints.add(from, complaint, cx.quorum(), cx)?.unwrap_or(failed);
                if failed.statement > self.state.failed.statement {
                    failed.check(cx.quorum(), cx)?;
                    self.state.failed = failed;
                }
            }
            Message::Proposal(block) => {
                cx.receive(from, &block)?;
                self.on_certified(block.data.clone());
            }
            Message::Vote(vote) => {
                if let Some(certificate) = self.votes.add(from, vote, cx.quorum(), cx)? {
                    self.on_certified(certificate);
                }
            }
        }
        Ok(())
    }

    fn advance(&mut self, cx: &mut Cx<'_, '_>) {
        let round = self.round();
        cx.set_round(round, cx.in_turn(round));
        if cx.obtain(self.state.freshest.statement) {
            self.commit(cx);
            self.propose(round, cx);
        }
        self.vote(round, cx);
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_, '_>) {
        cx.save(0, self.state.clone());
        let complaint = Vote::sign(Complaint(self.round()), cx);
        let State { freshest, failed, .. } = self.state.clone();
        cx.broadcast(Message::Complaint(complaint, freshest, failed));
    }
}

impl Baton {
    fn round(&self) -> u64 {
        self.state.freshest.round().max(self.state.failed.statement.0) + 1
    }

    fn on_certified(&mut self, certificate: Quorum) {
        if certificate.round() > self.state.freshest.round() {
            self.state.freshest = certificate;
        }
    }

    fn commit(&self, cx: &mut Cx<'_, '_>) {
        let Some(block) = cx.vertex(self.state.freshest.statement) else { return };
        cx.report_certified(&block);
        if block.parent().round + 1 == block.round {
            cx.commit(block.parent());
        }
    }

    fn propose(&mut self, round: u64, cx: &mut Cx<'_, '_>) {
        if cx.in_turn(round) == cx.me() && self.state.proposed_round < round && cx.has_work() {
            self.state.proposed_round = round;
            cx.save(0, self.state.clone());
            let parent = self.state.freshest.clone();
            let block = cx.propose(round, vec![parent.statement], parent);
            cx.broadcast(Message::Proposal(block));
        }
    }

    fn vote(&mut self, round: u64, cx: &mut Cx<'_, '_>) {
        let Some(block) = cx.vertices_of(round).next().cloned() else { return };
        let is_fresh = block.parent().round >= self.state.freshest.round();
        if self.state.voted_round < round && is_fresh && cx.is_timely(&block) {
            self.on_certified(block.data.clone());
            self.state.voted_round = round;
            cx.save(0, self.state.clone());
            cx.report_own("vote", round, block.author, Some(block.reference()));
            let vote = Vote::sign(block.reference(), cx);
            cx.broadcast(Message::Vote(vote));
        }
    }
}

#[cfg(test)]
mod tests {
    use synod::ordering::Ordered;

    use super::*;

    /// Random networks with crashes, partitions, wrong clocks and dishonest validators.
    #[test]
    fn the_swarm_finds_no_failure() {
        let met = synod::check::swarm(synod::engine::register::<Ordered<Baton>>(), 10);
        assert!(met.contains_key("timeouts"), "{met:?}");
    }
}
