//! The φ accrual failure detector (Hayashibara, Défago, Yared and Katayama 2004, section 4).
//!
//! The monitor does not ask whether a node is late, but how unlikely its silence is. It keeps the
//! last times between heartbeats, takes them for normally distributed, and computes φ = −log₁₀ of
//! the chance that a heartbeat comes still later. A user that suspects at φ = 2 is wrong about one
//! heartbeat in a hundred, on a quiet network as on a restless one, without tuning a timeout. This
//! holds only as far as the times are normal: lost heartbeats are a tail that the detector does not
//! expect.

use std::collections::VecDeque;

use statrs::statistics::Statistics;
use synod_sim::model::normal_quantile;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "phi-accrual",
    source: "Hayashibara, Défago, Yared and Katayama 2004",
    file: file!(),
    claim: "once it has learnt from 100 heartbeats, suspecting at φ is wrong about one heartbeat \
            in 10^φ, and a crash is noticed",
    safety: "false alarms are as rare as φ says",
    progress: "a crash is noticed",
    model: Model {
        failures: Failures::Stop(Tolerated::One),
        spared: 1,
        fault_window: ms(60_000),
        ..Model::SYNCHRONOUS
    },
    params: &[Param { name: "phi", about: "the threshold; 2", values: Values::Numbers(1..=12) }],
    roles: &["monitor"],
    nodes: 2,
    sizes: 2..=2,
    until: ms(61_000),
    quiet: &["heartbeat"],
    shown: "--crash p1@50s",
    broken: "--loss 8%",
    broken_by: "lost heartbeats, which are far from normal",
    costs: &[Cost {
        figure: "false alarms in 1,000 heartbeats",
        formula: "1000 / 10^φ",
        theory: |phi| 1000.0 / libm::pow(10.0, phi),
        bound: Bound::About(0.25),
        axis: Axis::Param("phi"),
        values: &[1, 2, 3],
        against: Some("ms to notice a crash"),
        options: "--crash p1@60s",
        seeds: 100,
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const MONITOR: Id = 0;
/// The monitor judges once it has so many times between heartbeats, and keeps the paper's 1,000.
const WINDOW: std::ops::RangeInclusive<usize> = 100..=1_000;

#[derive(Default)]
struct Node {
    last_heard: Option<Time>,
    /// In seconds.
    intervals: VecDeque<f64>,
    is_suspecting: bool,
}

#[derive(Clone, Debug)]
struct Heartbeat;

enum Fact {
    /// A heartbeat has come that the monitor was waiting for, and whether it had suspected the
    /// sender by then.
    Heard {
        was_suspected: bool,
    },
    Suspects,
}

fn threshold(setup: &Setup) -> i32 {
    setup.number("phi").unwrap_or(2) as i32
}

impl Process for Node {
    type Message = Heartbeat;
    /// At the monitor: φ reaches the threshold. At the other node: it is time for a heartbeat.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me != MONITOR {
            cx.set((), ms(0));
        }
        Self::default()
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        if cx.me == MONITOR {
            self.is_suspecting = true;
            let silence = span(cx.now.since(self.last_heard.unwrap_or(Time::ZERO)));
            cx.say(format!(
                "has heard nothing for {silence}: φ reaches {}, and it suspects p1",
                threshold(cx.setup)
            ));
            return cx.report(Fact::Suspects);
        }
        cx.send(MONITOR, Heartbeat);
        // A busy sender: 100 ms, give or take 10, and nearly normal as a sum of twelve random
        // times.
        let pause = ms(40) + (0..12).map(|_| cx.up_to(ms(10))).sum::<Duration>();
        cx.set((), pause);
    }

    fn on_message(&mut self, _: Id, _: Heartbeat, cx: &mut Context<'_, Self>) {
        let was_suspected = std::mem::take(&mut self.is_suspecting);
        if was_suspected {
            cx.say("hears p1 again: a false alarm");
        }
        if WINDOW.contains(&self.intervals.len()) {
            cx.report(Fact::Heard { was_suspected });
        }
        self.intervals.truncate(WINDOW.end() - 1);
        self.last_heard
            .replace(cx.now)
            .into_iter()
            .for_each(|last| self.intervals.push_front(cx.now.since(last).as_secs_f64()));
        if WINDOW.contains(&self.intervals.len()) {
            // Equations 2 and 3, solved for the time.
            let deviations = normal_quantile(1.0 - libm::exp10(-f64::from(threshold(cx.setup))));
            let wait = self.intervals.iter().mean() + self.intervals.iter().std_dev() * deviations;
            cx.set((), Duration::from_secs_f64(wait));
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me == MONITOR {
            card.value("suspects", if self.is_suspecting { "yes" } else { "no" });
            card.value("intervals measured", self.intervals.len());
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let heard = || {
            run.facts.iter().filter_map(|Reported { fact, .. }| {
                if let Fact::Heard { was_suspected } = fact { Some(*was_suspected) } else { None }
            })
        };
        let heartbeats = heard().count();
        let false_alarms = heard().filter(|was_suspected| *was_suspected).count();
        let Some(last) = run.facts.last().filter(|_| heartbeats > 0) else {
            return Ok(Seen::idle("the monitor is still learning"));
        };
        let expected = heartbeats as f64 * libm::exp10(-f64::from(threshold(&run.setup)));
        let mut seen = Seen::new(format!(
            "{} in {heartbeats} heartbeats after 100 to learn from, where {expected:.1} are \
             expected",
            count(false_alarms, "false alarm")
        ));
        if !run.crashes().is_empty() && !matches!(last.fact, Fact::Suspects) {
            seen.text += "; the crash is not noticed";
            seen.is_stuck = true;
        } else if let Some(crash) = run.crashes().first() {
            seen.text += &format!(
                "; the crash is noticed {} after it happens",
                span(last.at.since(crash.at))
            );
            seen = seen.with("ms to notice a crash", last.at.since(crash.at).as_secs_f64() * 1e3);
        }
        // A count of rare events is almost never five standard deviations and three above its mean.
        let is_plausible = false_alarms as f64 <= expected + 5.0 * expected.sqrt() + 3.0;
        seen.with(CLASSIC.costs[0].figure, 1e3 * false_alarms as f64 / heartbeats as f64)
            .holds_if(is_plausible)
    }
}
