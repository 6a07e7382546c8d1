//! Verdicts that teach nothing false, and judges that notice planted faults.

use std::collections::VecDeque;

use super::report;
use crate::exclusion::{self, EXCLUSION, Fact, Fairness, Timer};
use crate::prelude::*;
use crate::{Effort, Part, PartVerdict, Report, Verdict, examine};

/// The verdicts on the claim, on its safety and on its progress.
fn verdicts(report: &Report) -> (Verdict, PartVerdict, PartVerdict) {
    let of = |part: &Option<Part>| part.as_ref().expect("the claim has both parts").verdict;
    (report.verdict, of(&report.safety), of(&report.progress))
}

#[test]
fn a_parameter_or_a_size_leaves_the_faults_on() {
    let small = report("quorums", "--set r=1 --set w=1", 200);
    assert_eq!((small.verdict, small.seeds.random_faults), (Verdict::FailsAsItMay, true));
    let (options, _) = small.seeds.first_failure.expect("a stale read");
    assert!(options.contains("--nodes 6 --set r=1 --set w=1"), "{options}");
    assert_eq!(report("quorums", "--set r=1 --set w=3", 200).verdict, Verdict::Holds);
    // The claim allows no traitor among three, and runs without one would show nothing.
    assert_eq!(report("oral-messages", "--nodes 3", 20).verdict, Verdict::FailsAsItMay);
    // Its usual crash is that of a third node.
    assert_eq!(report("heartbeat", "--nodes 2", 5).verdict, Verdict::Holds);
}

#[test]
fn safety_is_told_from_progress() {
    use PartVerdict::{Fails, Holds, NotTried};
    for (name, options, expected) in [
        ("paxos", "--delay 10ms", (Verdict::Holds, Holds, Holds)),
        ("paxos", "--crash p2+forever --loss 20%", (Verdict::Holds, Holds, Holds)),
        ("paxos", "--crash p2,p3+forever", (Verdict::Holds, Holds, Fails)),
        ("paxos", "--partition p5+forever", (Verdict::Holds, Holds, Fails)),
        (
            "two-phase-commit",
            "--crash coordinator@after-votes+forever",
            (Verdict::Holds, Holds, Fails),
        ),
        ("quorums", "--set w=3 --crash p5+forever", (Verdict::Holds, Holds, Fails)),
        ("collectives", "--crash p3@0ms", (Verdict::FailsAsItMay, Holds, Fails)),
        ("chord", "--pause n8@8205ms+forever", (Verdict::FailsAsItMay, Holds, Fails)),
        ("ricart-agrawala", "--crash last@1ms", (Verdict::FailsAsItMay, Holds, Fails)),
        ("total-order-broadcast", "--loss 100%", (Verdict::FailsAsItMay, NotTried, Fails)),
        ("oral-messages", "--pause p1+forever", (Verdict::FailsAsItMay, Holds, Fails)),
        ("signed-messages", "--pause p1+forever", (Verdict::FailsAsItMay, Holds, Fails)),
        ("oral-messages", "--nodes 3 --byzantine p2", (Verdict::FailsAsItMay, Fails, Holds)),
    ] {
        let report = report(name, options, 10);
        assert_eq!(verdicts(&report), expected, "{name} {options}: {}", report.seen);
        assert_eq!(report.excluded.is_none(), expected.0 == Verdict::Holds, "{name} {options}");
    }
}

#[test]
fn a_crash_after_the_end_does_not_undo_progress() {
    for name in ["collectives", "ledger-snapshot", "snapshot"] {
        let report = report(name, "--crash p0,last@500ms", 6);
        let expected = (Verdict::Holds, PartVerdict::Holds, PartVerdict::Holds);
        assert_eq!(verdicts(&report), expected, "{name}");
    }
}

#[test]
fn a_claim_that_no_run_has_put_to_the_test_is_not_tried() {
    for (name, options) in [
        ("message-logging", "--delay 10ms"),
        ("cristian", "--loss 100%"),
        ("paxos", "--loss 100%"),
        ("primary-backup", "--loss 100%"),
        ("chang-roberts", "--crash p0,p1,p2,p3,p4"),
        // No node sends that.
        ("chang-roberts", "--arrivals p1:p0,p0:p1"),
    ] {
        assert_eq!(report(name, options, 10).verdict, Verdict::NotTried, "{name} {options}");
    }
}

#[test]
fn one_run_that_is_cut_off_ends_the_seeds_and_leaves_the_claim_untried() {
    static ENDLESS: Classic = Classic {
        run: |setup| {
            let is_cut_off = setup.seed == 3;
            let seen = Seen { is_cut_off, is_idle: is_cut_off, ..Seen::new("") };
            crate::Outcome { finding: Ok(seen), diagram: Default::default(), trace: Vec::new() }
        },
        ..Classic::USUAL
    };
    let report = examined(&ENDLESS);
    assert_eq!((report.verdict, report.interrupted), (Verdict::NotTried, false));
    assert_eq!((report.seeds.runs, report.seeds.cut_off), (3, 1));
}

#[test]
fn the_judge_of_mutual_exclusion_notices_a_coordinator_that_serves_the_latest_request_first() {
    static STACK: Classic = Classic { nodes: 6, run: simulate::<Stack>, ..EXCLUSION };
    let report = examined(&STACK);
    assert_eq!(verdicts(&report), (Verdict::Fails, PartVerdict::Fails, PartVerdict::Holds));
    let (_, seen) = report.seeds.first_failure.expect("a failure");
    assert!(seen.starts_with("unfair: "), "{seen}");

    // It never lets two in, and it does not follow the ring either.
    let setup = Setup::calm(&STACK, 1).with_options("--delay 2ms --set wants=p1:0,p2:5,p3:10");
    let any = simulate_with::<Stack>(&setup, |run| exclusion::judge(run, Fairness::Any));
    assert!(any.finding.is_ok_and(|seen| !seen.is_stuck));
    let ring = simulate_with::<Stack>(&setup, |run| exclusion::judge(run, Fairness::Ring));
    assert_eq!(
        ring.finding.err().as_deref(),
        Some("unfair: p3 enters before p2, whose turn it is")
    );
}

fn examined(classic: &'static Classic) -> Report {
    let effort = Effort { seeds: 50, jobs: 2, keeps_faults: false, must_fail: false };
    examine(&Setup::calm(classic, 1), effort, &|| false)
}

/// The requests that p0 has. The first is granted.
struct Stack(VecDeque<Id>);

#[derive(Clone, Debug)]
enum Message {
    Request,
    Grant,
    Release,
}

impl Process for Stack {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        exclusion::want_soon(cx);
        Self(VecDeque::new())
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        if timer == Timer::Want {
            exclusion::want(cx);
            cx.send(0, Message::Request);
        } else {
            exclusion::leave(cx);
            cx.send(0, Message::Release);
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        let inside = self.0.front().copied();
        match message {
            Message::Request => {
                exclusion::hear(from, cx);
                self.0.insert(self.0.len().min(1), from);
            }
            Message::Grant => exclusion::enter(cx),
            Message::Release => _ = self.0.pop_front(),
        }
        cx.send_to(self.0.front().copied().filter(|first| Some(*first) != inside), Message::Grant);
    }

    fn judge(run: &Run<Self>) -> Finding {
        exclusion::judge(run, Fairness::FirstCome)
    }
}
