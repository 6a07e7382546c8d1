//! Throughput and latency second by second, with the faults that happened meanwhile.
//!
//! A [`Timeline`] is made from the log of a simulated run, a real run or a load. A transaction
//! counts for throughput when it is committed, and for latency when it is sent. So latency has no
//! gap during an outage, and shows how long the transactions of that time had to wait. The pause
//! of a switch counts in no latency.

mod plots;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_machine::Time;
use synod_scenario::config::Action;
use synod_scenario::log::RunLog;
use synod_scenario::metrics::EraSpan;

pub use self::plots::{columns, plots};

/// The whole seconds of a measurement window, of one run or of several runs together.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Timeline {
    /// In seconds since the start of the run.
    span: Range<u64>,
    runs: u32,
    /// The seconds in which something happened, in order.
    seconds: Vec<(u64, Counts)>,
    /// The time in seconds and the kind of each action, in order of time.
    faults: Vec<(f64, String)>,
    /// The eras, if the run has a switch. Several runs have the times of the first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    eras: Vec<EraSpan>,
}

/// The transactions of some time, in a form that can be added up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Counts {
    committed: u64,
    sent: u64,
    /// Those of `sent` that were committed by the end of the run.
    completed: u64,
    /// The sum of their latencies, in seconds.
    latency_sum: f64,
    latency_max: f64,
}

impl Timeline {
    /// The timeline of a log's window.
    pub fn of(log: &RunLog) -> Self {
        let second = |at: Time| at.since(Time::ZERO).as_secs();
        let start = log.window.start.0.div_ceil(Time::from_secs(1).0);
        let span = start..second(log.window.end).max(start);
        let size = u64::from(log.bundling.size());
        let mut seconds: BTreeMap<u64, Counts> = BTreeMap::new();
        for tx in log.transactions.iter().flatten() {
            if let Some(at) = tx.committed {
                seconds.entry(second(at)).or_default().committed += size;
            }
            let Some(sent_at) = tx.submitted.or(tx.accepted) else { continue };
            let counts = seconds.entry(second(sent_at)).or_default();
            counts.sent += size;
            if let Some(at) = tx.committed {
                let latency = log.unpaused(at).since(log.unpaused(sent_at)).as_secs_f64();
                counts.completed += size;
                counts.latency_sum += latency * size as f64;
                counts.latency_max = counts.latency_max.max(latency);
            }
        }
        seconds.retain(|second, _| span.contains(second));
        let eras = log.measured_eras().map(|era| log.span_of(era)).collect();
        Self { span, runs: 1, seconds: Vec::from_iter(seconds), faults: Vec::new(), eras }
    }

    /// Marks those of these actions that happened within the timeline.
    #[must_use]
    pub fn with_faults(mut self, actions: &[Action]) -> Self {
        for action in actions.iter().filter(|it| self.span.contains(&it.at().duration().as_secs()))
        {
            let fields = serde_json::to_value(action).expect("all keys are strings");
            let kind = fields["do"].as_str().expect("an action has a tag");
            self.faults.push((action.at().secs(), kind.to_owned()));
        }
        self.faults.sort_by(|one, other| one.0.total_cmp(&other.0));
        self
    }

    /// Adds the transactions of other clients in the same run.
    pub fn add(&mut self, other: &Self) {
        self.span = self.span.start.min(other.span.start)..self.span.end.max(other.span.end);
        let mut seconds = self.seconds.iter().copied().collect::<BTreeMap<_, _>>();
        for (second, counts) in &other.seconds {
            seconds.entry(*second).or_default().add(counts);
        }
        self.seconds = Vec::from_iter(seconds);
        if self.eras.len() < other.eras.len() {
            self.eras.clone_from(&other.eras);
        }
    }

    /// Whether its run has a switch.
    pub const fn has_eras(&self) -> bool {
        !self.eras.is_empty()
    }

    /// Whether no transaction was sent or committed within it.
    pub const fn is_empty(&self) -> bool {
        self.seconds.is_empty()
    }

    /// The mean of runs with the same faults, over the seconds that all of them have.
    pub fn mean_of<'a>(mut runs: impl Iterator<Item = &'a Self>) -> Option<Self> {
        let mut mean = runs.next()?.clone();
        for run in runs {
            let common = mean.span.start.max(run.span.start)..mean.span.end.min(run.span.end);
            mean.add(run);
            mean.span = common;
            mean.runs = mean.runs.saturating_add(run.runs);
        }
        Some(mean)
    }

    /// The pauses of the switches, in seconds.
    fn pauses(&self) -> impl Iterator<Item = Range<f64>> {
        let pause = |era: &EraSpan| {
            (era.from_seconds - era.pause_seconds).max(self.span.start as f64)..era.from_seconds
        };
        self.eras.iter().map(pause).filter(|pause| !pause.is_empty())
    }

    /// The shortest of [`STEPS`], or else of any whole seconds, with at most so many steps.
    fn step_for(&self, steps_max: u64) -> u64 {
        let needed = self.span.end.saturating_sub(self.span.start).div_ceil(steps_max);
        STEPS.into_iter().find(|step| *step >= needed).unwrap_or(needed)
    }

    /// The timeline in steps of so many seconds. The last one may be shorter.
    fn steps(&self, length: u64) -> impl Iterator<Item = Step> {
        let index_of = |at: u64| self.seconds.partition_point(|(second, _)| *second < at);
        self.span.clone().step_by(length as usize).map(move |start| {
            let end = start.saturating_add(length).min(self.span.end);
            let mut counts = Counts::default();
            for (_, of_second) in self.seconds.iter().take(index_of(end)).skip(index_of(start)) {
                counts.add(of_second);
            }
            let mut paused_seconds = 0.0;
            for pause in self.pauses() {
                paused_seconds +=
                    (pause.end.min(end as f64) - pause.start.max(start as f64)).max(0.0);
            }
            Step {
                start,
                length: Duration::from_secs(end - start),
                paused_seconds,
                runs: self.runs,
                counts,
            }
        })
    }
}

/// Round lengths of steps, in seconds.
const STEPS: [u64; 10] = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600];

impl Counts {
    fn add(&mut self, other: &Self) {
        self.committed = self.committed.saturating_add(other.committed);
        self.sent = self.sent.saturating_add(other.sent);
        self.completed = self.completed.saturating_add(other.completed);
        self.latency_sum += other.latency_sum;
        self.latency_max = self.latency_max.max(other.latency_max);
    }
}

/// A point of a plot, or a row of a table.
struct Step {
    start: u64,
    length: Duration,
    paused_seconds: f64,
    runs: u32,
    counts: Counts,
}

impl Step {
    /// A count of this step, per second and run.
    fn rate(&self, count: u64) -> f64 {
        count as f64 / self.length.as_secs_f64() / f64::from(self.runs.max(1))
    }

    fn latency_mean(&self) -> Option<f64> {
        let Counts { completed, latency_sum, .. } = self.counts;
        (completed > 0).then(|| latency_sum / completed as f64)
    }
}

#[cfg(test)]
mod tests {
    use synod_scenario::log::{LoggedEra, LoggedTx};

    use super::*;

    /// Transactions with the times in milliseconds at which they were sent and committed.
    fn timeline(window_ms: Range<u64>, times: &[(u64, Option<u64>)]) -> Timeline {
        let time = |millis| Time::ZERO + Duration::from_millis(millis);
        let logged = |&(sent, committed): &(u64, Option<u64>)| {
            let mut tx = LoggedTx::default();
            tx.submitted = Some(time(sent));
            tx.committed = committed.map(time);
            tx
        };
        let log = RunLog {
            window: time(window_ms.start)..time(window_ms.end),
            transactions: Some(times.iter().map(logged).collect()),
            ..RunLog::default()
        };
        Timeline::of(&log)
    }

    fn rows(timeline: &Timeline) -> Vec<String> {
        timeline.csv().lines().skip(1).map(str::to_owned).collect()
    }

    #[test]
    fn an_outage_has_no_throughput_and_the_latency_of_the_transactions_that_waited() {
        let times = [(500, Some(1_000)), (1_500, Some(3_500)), (1_500, Some(4_500)), (2_000, None)];
        let actions = ["at = '2.5 s'\ndo = 'heal'", "at = '4 s'\ndo = 'reconnect'"];
        let actions = actions.map(|text| toml::from_str(text).expect("the action is valid"));
        let timeline = timeline(500..4_900, &times).with_faults(&actions);
        assert_eq!(rows(&timeline), ["1,1,2,1,0,2.5,3,", "2,1,1,0,1,,,heal", "3,1,0,1,0,,,"]);
        let [throughput, latency] = timeline.plots();
        assert_eq!(throughput.series[0].line, [(1.5, 1.0), (2.5, 0.0), (3.5, 1.0)]);
        assert_eq!(latency.series[0].line, [(1.5, 2.5)]);
        assert_eq!(latency.series[1].name, "heal");
        assert_eq!(latency.marks, [(1, 2.5)]);
    }

    #[test]
    fn the_pause_of_a_switch_is_a_gap_and_counts_in_no_latency() {
        let mut tx = LoggedTx::default();
        tx.submitted = Some(Time::ZERO);
        tx.committed = Some(Time::from_secs(3));
        let mut log = RunLog {
            window: Time::ZERO..Time::from_secs(4),
            transactions: Some(vec![tx]),
            eras: vec![
                LoggedEra::new(1, "pow", Time::ZERO),
                LoggedEra::new(2, "pos", Time::from_secs(2)),
            ],
            ..RunLog::default()
        };
        log.eras[0].span.end = Time::from_secs(1);
        let timeline = Timeline::of(&log);
        let expected = ["0,1,1,0,0,2,2,,1,pow,0", "1,1,0,0,0,,,,1,pow,1", "2,1,0,0,0,,,,2,pos,0"];
        assert_eq!(rows(&timeline)[..3], expected);
        let [throughput, _] = timeline.plots();
        assert_eq!(throughput.series[0].line, [(0.5, 0.0), (2.5, 0.0), (3.5, 1.0)]);
        assert_eq!(throughput.gaps.first(), Some(&(1.0..2.0)));
        let name = |&(series, at): &(usize, f64)| (throughput.series[series].name.as_str(), at);
        assert_eq!(
            Vec::from_iter(throughput.marks.iter().map(name)),
            [("era 1: pow", 0.0), ("era 2: pos", 2.0)]
        );
    }

    #[test]
    fn the_clients_of_a_run_add_up_and_runs_are_averaged() {
        let mut first = timeline(0..1_000, &[(0, Some(250))]);
        let second = timeline(0..2_000, &[(0, Some(750))]);
        let mean = Timeline::mean_of([&first, &second].into_iter()).expect("there are runs");
        assert_eq!(rows(&mean), ["0,1,1,1,0,0.5,0.75,"]);
        first.add(&second);
        assert_eq!(rows(&first), ["0,1,2,2,0,0.5,0.75,", "1,1,0,0,0,,,"]);
    }

    #[test]
    fn a_long_run_has_longer_steps_of_which_the_last_may_be_short() {
        let line = |seconds: u64| {
            let [throughput, _] = timeline(0..1_000 * seconds, &[(0, Some(120_000))]).plots();
            throughput.series[0].line.clone()
        };
        assert_eq!(line(120).len(), 120);
        assert_eq!((line(121).len(), line(121)[60]), (61, (120.5, 1.0)));
        assert_eq!(line(1_200_000_000).len(), 120);
    }
}
