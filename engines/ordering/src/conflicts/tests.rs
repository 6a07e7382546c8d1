//! A protocol without votes, with one mistake at a time.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{PeerId, register};
use synod_scenario::checked_run::{CheckedRun, RunOptions, examine};
use synod_scenario::{Scenario, Watch};

use crate::{
    About, Mischief, Ordered, Ordering, Ref, Reject, Shape, TimeoutParams, Validator, ValidatorId,
    Vertex, about,
};

#[test]
fn different_blocks_without_a_certificate_fail_each_check_and_the_validators_name_them() {
    assert_each_check_fails::<TWO_CAMPS>(["two blocks are final at height", "unsafe (agreement)"]);
    let run = run::<TWO_CAMPS>("checks = []");
    assert_eq!(run.outcome.chain.height, 0);
    for peer in 0..4 {
        let conflict = conflict_at(&run, peer).expect("each validator has two opponents");
        assert!(conflict.contains("conflicting blocks at height 1: "), "{conflict}");
    }
}

#[test]
fn a_commit_that_does_not_extend_the_last_fails_each_check() {
    assert_each_check_fails::<ON_GENESIS>(["does not extend that of r1/v0/"; 2]);
}

#[test]
fn a_second_commit_of_a_round_fails_each_check() {
    assert_each_check_fails::<BOTH>(["neither extends the other"; 2]);
}

#[test]
fn one_false_endorsement_halts_nobody_and_is_no_violation() {
    let run = run::<NO_MISTAKE>(
        "checks = ['agreement', 'oracles']\nadversaries = [{ peers = [3], behaviour = 'hasty' }]",
    );
    assert!(run.outcome.engine_events["conflicting endorsements"] > 0);
    assert_eq!([0, 1, 2].map(|peer| conflict_at(&run, peer)), [None, None, None]);
    assert!(run.outcome.payments.confirmed > 5);
    assert_eq!(run.outcome.payments.confirmed, run.outcome.payments.acknowledged);
    assert_eq!(run.broken.map(|broken| broken.reason), None);
}

fn assert_each_check_fails<const MISTAKE: usize>(reasons: [&str; 2]) {
    for (check, reason) in ["agreement", "oracles"].into_iter().zip(reasons) {
        let broken = run::<MISTAKE>(&format!("checks = ['{check}']")).broken.expect(check);
        assert!(broken.reason.contains(reason), "{broken}");
    }
}

fn conflict_at(run: &CheckedRun, peer: u32) -> Option<String> {
    let peer = run.world.net().protocol(PeerId(peer)).expect("it is up");
    peer.replica().commit_conflict().map(String::from)
}

fn run<const MISTAKE: usize>(fields: &str) -> CheckedRun {
    let text = format!(
        "name = 'test'
        peers = 4
        topology.kind = 'complete'
        links.delay = '50 ms'
        chain.engine.kind = '{}'
        load = {{ rate = 2.0, arrivals = 'constant', from = '2 s', until = '6 s' }}
        stop.time = '20 s'
        {fields}",
        register::<Ordered<Echo<MISTAKE>>>().about().name
    );
    let scenario = Scenario::parse(&text).expect("the scenario is valid");
    let plan = scenario.draw(1, |name| panic!("no file is read: {name}")).expect("it has a plan");
    let options = RunOptions { checks: scenario.checks, ..RunOptions::default() };
    examine(plan, &options, |_| Watch::GoOn)
}

const NO_MISTAKE: usize = 0;
/// There is one round, in which validators 2 and 3 commit the opener's vertex.
const TWO_CAMPS: usize = 1;
/// All vertices have the genesis as their parent.
const ON_GENESIS: usize = 2;
/// Validators commit the opener's vertex after the leader's.
const BOTH: usize = 3;

const LEADER: ValidatorId = ValidatorId(0);
const OPENER: ValidatorId = ValidatorId(1);

/// In each round the opener proposes, then the leader does, and all commit the leader's vertex.
#[derive(Debug, Default)]
struct Echo<const MISTAKE: usize> {
    proposed_round: u64,
    /// Whether it commits the opener's vertex instead, and so sends it a false endorsement.
    is_hasty: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Message {
    Proposal(Vertex),
}

impl<const MISTAKE: usize> Ordering for Echo<MISTAKE> {
    const ABOUT: About = about(["echo", "two-camps", "on-genesis", "both"][MISTAKE]);
    const SHAPE: Shape = Shape::Chain;

    type Params = TimeoutParams;
    type Message = Message;
    type Data = ();
    type Record = ();

    fn timeout(params: &TimeoutParams) -> Duration {
        params.timeout()
    }

    fn restore(_: &TimeoutParams, _: Vec<()>) -> Self {
        Self::default()
    }

    fn check_vertex(_: &Vertex, _: &mut Validator<'_, '_, Self>) -> Result<(), Reject> {
        Ok(())
    }

    fn on_message(
        &mut self,
        from: ValidatorId,
        Message::Proposal(vertex): Message,
        cx: &mut Validator<'_, '_, Self>,
    ) -> Result<(), Reject> {
        cx.receive(from, &vertex)
    }

    fn advance(&mut self, cx: &mut Validator<'_, '_, Self>) {
        let round = cx.last_committed().round + 1;
        cx.set_round(round, LEADER);
        let [opened, led] = [OPENER, LEADER]
            .map(|author| cx.vertices_at(round, author).next().map(Vertex::reference));
        let may_open = cx.has_work() && (MISTAKE != TWO_CAMPS || round == 1);
        let is_due = cx.me() == OPENER && may_open || cx.me() == LEADER && opened.is_some();
        if is_due && self.proposed_round < round {
            self.proposed_round = round;
            let parent = if MISTAKE == ON_GENESIS { Ref::GENESIS } else { cx.last_committed() };
            let vertex = cx.propose(round, Vec::from([parent]), ());
            cx.broadcast(Message::Proposal(vertex));
        }
        let is_hasty = self.is_hasty || MISTAKE == TWO_CAMPS && cx.me().0 >= 2;
        let Some(chosen) = (if is_hasty { opened } else { led }) else { return };
        cx.commit(chosen);
        if MISTAKE == BOTH
            && let Some(opened) = opened
        {
            cx.commit(opened);
        }
    }

    fn on_timeout(&mut self, _: &mut Validator<'_, '_, Self>) {}

    fn adversaries() -> Vec<(&'static str, Mischief<Self>)> {
        let hasty: Mischief<Self> = |protocol, _| protocol.is_hasty = true;
        Vec::from([("hasty", hasty)])
    }
}
