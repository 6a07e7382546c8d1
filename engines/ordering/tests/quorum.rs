//! A protocol with n − f votes of n = 5f + 1, which states that or not. It has a program of its
//! own, because other tests try all engines of theirs.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_attacks::script::{Attack, Ended, Outcome, Params, Strategy, simulated};
use synod_consensus::engine::{EngineType, register};
use synod_ordering::{
    About, Ordered, Ordering, Ref, Reject, Shape, Tally, TimeoutParams, Validator, ValidatorId,
    Vertex, Vote, about,
};
use synod_scenario::check::run;

#[test]
fn the_faults_that_an_engine_tolerates_follow_from_its_quorum() {
    let sizes = [5, 6, 10, 11, 101];
    assert_eq!(sizes.map(|count| stating().about().faulty_max(count)), [0, 1, 1, 2, 20]);
    assert_eq!(sizes.map(|count| silent().about().faulty_max(count)), [1, 1, 3, 3, 33]);
}

#[test]
fn five_of_six_validators_make_blocks_and_four_do_not() {
    let name = stating().about().name;
    let confirmed = |absent: &str| {
        run(&format!("peers = 6\nchain.engine.kind = '{name}'\nabsent = {absent}"))
            .payments
            .confirmed
    };
    assert!(confirmed("[5]") > 10);
    assert_eq!(confirmed("[4, 5]"), 0);
}

#[test]
fn a_seal_has_room_for_the_stated_quorum() {
    let seal_bytes_max = |validators| {
        let scenario = simulated::validators(stating().about(), validators, Duration::from_secs(2));
        let chain = scenario.expect("the network is valid").chain().expect("the chain is valid");
        chain.rule().seal_bytes_max().expect("a plugin")
    };
    // The quorums are 94, 96 and 205.
    assert_eq!([117, 119, 255].map(seal_bytes_max), [6_400, 7_060, 14_254]);
}

#[test]
fn a_double_spend_takes_the_validators_that_two_stated_quorums_share() {
    for (validators, needed) in [(6, 4), (11, 7)] {
        let ended = double_spend(stating(), validators, None);
        assert_eq!(ended.outcome, Outcome::Undone, "{ended:#?}");
        assert_eq!(ended.culprits, Vec::from_iter(0..needed));

        let ended = double_spend(stating(), validators, Some(needed - 1));
        assert_eq!(ended.outcome, Outcome::GaveUp, "{ended:#?}");
    }
}

#[test]
fn a_double_spend_gives_up_on_an_unstated_quorum_and_names_colluders_that_suffice() {
    let ended = double_spend(silent(), 6, None);
    assert_eq!(ended.outcome, Outcome::Undelivered);
    let told = Vec::from_iter(ended.timeline.iter().map(|entry| entry.what.as_str()));
    assert_eq!(
        told[3..6],
        [
            "the attacker gives up after 32 s: neither side has a final block, with 4 and 4 votes",
            "silent states no quorum, so the attack has assumed 4 votes",
            "if it needs more, state its quorum in its code, or try `--colluders 4`",
        ]
    );
    for (validators, colluders) in [(6, 4), (11, 7)] {
        assert_eq!(double_spend(silent(), validators, Some(colluders)).outcome, Outcome::Undone);
    }
}

fn stating() -> &'static EngineType {
    register::<Ordered<OneLeader<true>>>()
}

fn silent() -> &'static EngineType {
    register::<Ordered<OneLeader<false>>>()
}

fn double_spend(engine: &EngineType, validators: usize, colluders: Option<usize>) -> Ended {
    let scenario = simulated::validators(engine.about(), validators, Duration::from_secs(2));
    let scenario = scenario.expect("the network is valid");
    let target = simulated::target(&scenario, validators - 1).expect("the chain is valid");
    let mut params = Params::of(&target.chain);
    params.colluders = colluders;
    let attack = Attack::new(Strategy::TWINS, target, params).expect("it applies");
    let ended = simulated::play(&scenario, &attack, 1, &|| false);
    ended.expect("the run holds").expect("nothing stops it")
}

/// Validator 0 proposes each block, and n − f votes commit it.
#[derive(Debug, Default)]
struct OneLeader<const STATES_QUORUM: bool> {
    /// The proposal and the vote of the last round, to send them again.
    sent: Vec<Message>,
    proposed_round: u64,
    voted_round: u64,
    votes: Tally,
    certified: Option<Ref>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Message {
    Proposal(Vertex),
    Vote(Vote),
}

const LEADER: ValidatorId = ValidatorId(0);

const fn all_but_f(validators: usize) -> usize {
    validators - (validators - 1) / 5
}

impl<const STATES_QUORUM: bool> Ordering for OneLeader<STATES_QUORUM> {
    const ABOUT: About = about(if STATES_QUORUM { "stating" } else { "silent" });
    const SHAPE: Shape = Shape::Chain;

    type Params = TimeoutParams;
    type Message = Message;
    type Data = ();
    type Record = ();

    fn quorum(validators: usize) -> Option<usize> {
        STATES_QUORUM.then(|| all_but_f(validators))
    }

    fn timeout(params: &TimeoutParams) -> Duration {
        params.timeout()
    }

    fn restore(_: &TimeoutParams, _: Vec<()>) -> Self {
        Self::default()
    }

    fn check_vertex(block: &Vertex, _: &mut Validator<'_, '_, Self>) -> Result<(), Reject> {
        if block.author == LEADER { Ok(()) } else { Err(Reject::VoteProposal) }
    }

    fn on_message(
        &mut self,
        from: ValidatorId,
        message: Message,
        cx: &mut Validator<'_, '_, Self>,
    ) -> Result<(), Reject> {
        match message {
            Message::Proposal(block) => cx.receive(from, &block)?,
            Message::Vote(vote) => {
                let needed = if STATES_QUORUM { cx.quorum() } else { all_but_f(cx.count()) };
                if let Some(certificate) = self.votes.add(from, vote, needed, cx)? {
                    self.certified = Some(certificate.statement);
                }
            }
        }
        Ok(())
    }

    fn advance(&mut self, cx: &mut Validator<'_, '_, Self>) {
        if let Some(block) = self.certified.take_if(|block| cx.obtain(*block)) {
            cx.commit(block);
            self.sent.clear();
        }
        let parent = cx.last_committed();
        let round = parent.round + 1;
        cx.set_round(round, LEADER);
        if cx.me() == LEADER && self.proposed_round < round && cx.has_work() {
            self.proposed_round = round;
            let proposal = Message::Proposal(cx.propose(round, vec![parent], ()));
            self.sent.push(proposal.clone());
            cx.broadcast(proposal);
        }
        let block = cx.vertices_of(round).next().map(Vertex::reference);
        if let Some(block) = block.filter(|_| self.voted_round < round) {
            self.voted_round = round;
            let vote = Message::Vote(Vote::sign(block, cx));
            self.sent.push(vote.clone());
            cx.broadcast(vote);
        }
    }

    fn on_timeout(&mut self, cx: &mut Validator<'_, '_, Self>) {
        for message in &self.sent {
            cx.broadcast(message.clone());
        }
    }
}
