//! Failure detection by heartbeats (Chen, Toueg and Aguilera, "On the Quality of Service of Failure
//! Detectors", 2002, section 1.2).
//!
//! Each node sends a heartbeat every 100 ms, and the monitor suspects a node that it has not heard
//! for the timeout. If messages are never lost or late, a timeout above the interval and the
//! greatest delay is never wrong. Otherwise there is a trade: each further interval of patience
//! makes false alarms rarer by the share of messages that are lost, and makes the monitor notice a
//! crash that much later.
//!
//! This is the paper's "common algorithm", on which it then improves.

use crate::model::DELAY_MIN;
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "heartbeat",
    source: "Chen, Toueg and Aguilera 2002",
    file: file!(),
    claim: "without loss or lateness, every crash is noticed within the timeout and one delay, \
            and there is no false alarm",
    safety: "no live node is suspected",
    progress: "every crash is noticed in time",
    model: Model {
        failures: Failures::Stop(Tolerated::All),
        spared: 1,
        fault_window: ms(2_000),
        ..Model::SYNCHRONOUS
    },
    excluded: |setup| {
        (timeout(setup) <= INTERVAL + DELAY_MAX - DELAY_MIN).then_some("such a short timeout")
    },
    worst_faults: Some(|_, _| "--delay 2ms..20ms".to_owned()),
    params: &[Param {
        name: "timeout",
        about: "in milliseconds; 150",
        values: Values::Numbers(1..=5_000),
    }],
    roles: &["monitor"],
    nodes: 3,
    until: ms(10_000),
    shown: "--crash p2@330ms",
    broken: "--loss 20%",
    broken_by: "lost heartbeats look like a crash",
    costs: &[Cost {
        figure: "false alarms in 1,000 heartbeats",
        formula: "1000 (1 − p) pᵏ, if k heartbeats fit into the timeout and p = 20 % are lost",
        theory: |timeout| 1000.0 * 0.8 * libm::pow(0.2, (timeout / 100.0).floor()),
        bound: Bound::About(0.1),
        axis: Axis::Param("timeout"),
        values: &[150, 250, 350, 450],
        against: Some("ms to notice a crash"),
        options: "--nodes 21 --loss 20% --crash last@5050ms",
        seeds: 100,
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const MONITOR: Id = 0;
const INTERVAL: Duration = ms(100);

fn timeout(setup: &Setup) -> Duration {
    ms(setup.number("timeout").unwrap_or(150) as u64)
}

#[derive(Default)]
struct Node {
    suspected: BTreeSet<Id>,
}

#[derive(Clone, Debug)]
struct Heartbeat;

impl Process for Node {
    type Message = Heartbeat;
    /// At the monitor: this node is overdue. At another node: it is time for a heartbeat.
    type Timer = Id;
    /// The monitor begins to suspect this node.
    type Fact = Id;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me == MONITOR {
            cx.others().for_each(|node| cx.set(node, timeout(cx.setup)))
        } else {
            cx.set(cx.me, ms(0))
        }
        Self::default()
    }

    fn on_timer(&mut self, node: Id, cx: &mut Context<'_, Self>) {
        if cx.me == MONITOR {
            self.suspected.insert(node);
            cx.say(format!("suspects {}", cx.name(node)));
            cx.report(node);
        } else {
            cx.send(MONITOR, Heartbeat);
            cx.set(node, INTERVAL);
        }
    }

    fn on_message(&mut self, from: Id, _: Heartbeat, cx: &mut Context<'_, Self>) {
        if self.suspected.remove(&from) {
            cx.say(format!("hears {} again: a false alarm", cx.name(from)));
        }
        cx.set(from, timeout(cx.setup));
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me == MONITOR {
            card.nodes("suspects", &self.suspected);
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let false_alarms =
            run.facts.iter().filter(|alarm| !run.has_crashed(alarm.fact, alarm.at)).count();
        // A node that is under suspicion when it crashes is noticed at once.
        let notice = |crash: &Crash| {
            let alarm = run.facts.iter().rfind(|alarm| alarm.fact == crash.node)?;
            Some(alarm.at.since(crash.at))
        };
        let noticed: Vec<Duration> = run.crashes().iter().filter_map(notice).collect();
        let slowest = noticed.iter().copied().max().unwrap_or_default();
        let text = format!(
            "{} of {} crashes noticed, within {}; {}",
            noticed.len(),
            run.crashes().len(),
            span(slowest),
            count(false_alarms, "false alarm")
        );
        let is_stuck =
            noticed.len() < run.crashes().len() || slowest > timeout(&run.setup) + DELAY_MAX;
        let seen = Seen { is_stuck, ..Seen::new(text) }
            .with(CLASSIC.costs[0].figure, 1e3 * false_alarms as f64 / run.messages() as f64);
        seen.with("ms to notice a crash", slowest.as_secs_f64() * 1e3).holds_if(false_alarms == 0)
    }
}
