//! Counts the results of a running load.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::{Duration, SystemTime};

use synod_ledger::{IdMap, IdSet, TxId};
use synod_machine::Time;
use synod_records::timeline::Timeline;
use synod_scenario::log::{LoggedEra, LoggedTx, RunLog, Throughput};
use tokio::time::Instant;

use crate::client::{PaymentOutcome, SubmissionResult};
use crate::follow::ChainStep;
use crate::{
    Acknowledged, Counts, Endpoint, EraCounts, LoadLimit, LoadPlan, LoadProgress, Spending, TICK,
    eras,
};

/// The counts so far.
pub(crate) struct LoadTally {
    /// The start of the schedule.
    start: Instant,
    /// The time from the start to the last acknowledgement.
    accepted_until: Duration,
    accepted: IdMap<TxId, Accepted>,
    /// The accepted transactions that are not on the active chain.
    unconfirmed: IdSet<TxId>,
    /// All transactions in the blocks that were connected since the start, even if this load did
    /// not send them, with the time at which they were confirmed.
    in_chain: IdMap<TxId, Instant>,
    /// The number of refused transactions by error code.
    refused: BTreeMap<String, u64>,
    /// The transactions that were sent but not answered.
    unknown: IdSet<TxId>,
    not_sent: u64,
    /// The number of transactions that waited for a UTXO.
    lacked_coin: u64,
    /// See [`RunLog::eras`].
    pub(crate) eras: Vec<LoggedEra>,
}

/// When a transaction was due, and when a node acknowledged it.
struct Accepted {
    due: Instant,
    at: Instant,
}

/// How long a load has run.
#[derive(Clone, Copy)]
pub(crate) struct Times {
    /// The end of the load, including completed pauses.
    pub(crate) end: Time,
    pub(crate) interrupted_after: Option<Duration>,
    /// The processor time that the load itself has used.
    pub(crate) processor: Duration,
}

/// A load was short of UTXOs if more than one in this many transactions waited for a UTXO.
const LACKING_ONE_IN: u64 = 20;
/// A load was short of processor time if it used more than this fraction of a core.
const PROCESSOR_SHARE_MAX: f64 = 0.8;

impl LoadTally {
    pub(crate) fn new(start: Instant) -> Self {
        Self {
            start,
            accepted_until: Duration::ZERO,
            accepted: IdMap::default(),
            unconfirmed: IdSet::default(),
            in_chain: IdMap::default(),
            refused: BTreeMap::new(),
            unknown: IdSet::default(),
            not_sent: 0,
            lacked_coin: 0,
            eras: Vec::new(),
        }
    }

    /// Counts a transaction's result. If the transaction was acknowledged, writes that to `out`
    /// first.
    pub(crate) fn count_outcome(
        &mut self,
        outcome: PaymentOutcome,
        targets: &[Endpoint],
        out: &mut Option<&mut (dyn Write + Send)>,
    ) -> io::Result<()> {
        self.lacked_coin += match outcome.result {
            _ if !outcome.lacked_coin => 0,
            SubmissionResult::NotSent { count } => count,
            _ => 1,
        };
        match outcome.result {
            SubmissionResult::Accepted { id, peer, at } => {
                if let Some(out) = out {
                    write_line(
                        *out,
                        &Acknowledged {
                            id,
                            peer: targets[peer].name.clone(),
                            time_unix_ms: unix_ms(),
                        },
                    )?;
                }
                self.accepted_until =
                    self.accepted_until.max(at.saturating_duration_since(self.start));
                self.accepted.insert(id, Accepted { due: outcome.due, at });
                if !self.in_chain.contains_key(&id) {
                    self.unconfirmed.insert(id);
                }
            }
            SubmissionResult::NotSent { count } => self.not_sent += count,
            SubmissionResult::Refused { code } => *self.refused.entry(code).or_default() += 1,
            SubmissionResult::Unknown { id } => {
                self.unknown.insert(id);
            }
        }
        Ok(())
    }

    /// Updates the counts for a connected or disconnected block.
    pub(crate) fn apply_step(&mut self, step: &ChainStep) {
        match step {
            ChainStep::Connected { ids, at } => {
                for id in ids {
                    self.in_chain.entry(*id).or_insert(*at);
                    self.unconfirmed.remove(id);
                }
            }
            ChainStep::Disconnected { ids } => {
                for id in ids {
                    self.in_chain.remove(id);
                    if self.accepted.contains_key(id) {
                        self.unconfirmed.insert(*id);
                    }
                }
            }
        }
    }

    /// Whether every accepted transaction is in the active chain.
    pub(crate) fn is_settled(&self) -> bool {
        self.unconfirmed.is_empty()
    }

    pub(crate) fn progress(&self) -> LoadProgress {
        let accepted = self.accepted.len() as u64;
        let refused: u64 = self.refused.values().sum();
        LoadProgress {
            done: accepted + refused + self.unknown.len() as u64 + self.not_sent,
            accepted,
            confirmed: accepted - self.unconfirmed.len() as u64,
            ..LoadProgress::default()
        }
    }

    pub(crate) fn counts(
        &self,
        plan: &LoadPlan,
        scheduled: Option<u64>,
        Times { end, interrupted_after, processor }: Times,
    ) -> Counts {
        let scheduled_for =
            interrupted_after.map_or(plan.duration, |time| time.max(TICK).min(plan.duration));
        let mut log = self.log();
        let accepted_until = log.unpaused(Time::ZERO + self.accepted_until);
        let elapsed = scheduled_for.max(accepted_until.since(Time::ZERO));
        log.window.end = self.with_pauses(Time::ZERO + scheduled_for);
        let eras = self.eras.iter().filter_map(|era| era_counts(&mut log, era, end)).collect();
        let stall = log.stall(end, plan.patience.unwrap_or(plan.settle));
        let timeline = plan.has_timeline.then(|| {
            // Extend the timeline to include the second in which the last commit happened.
            let commits = log.transactions.iter().flatten().filter_map(|tx| tx.committed);
            let last = commits.max().map_or(Time::ZERO, |at| at + Duration::from_secs(1));
            log.window.end = log.window.end.max(last);
            Timeline::of(&log)
        });
        if let Cow::Owned(unpaused) = log.without_pauses() {
            log = unpaused;
        }
        // The rate covers only the schedule. All other figures also count late acknowledgements.
        let warm_up = if plan.warm_up < scheduled_for { plan.warm_up } else { Duration::ZERO };
        log.window = Time::ZERO + warm_up..Time::ZERO + scheduled_for;
        let confirmed_rate = log.throughput_by(Throughput::InWindow);
        log.window = Time::ZERO..Time::MAX;
        let scheduled = scheduled.unwrap_or(self.progress().done);
        let limit = if processor > elapsed.mul_f64(PROCESSOR_SHARE_MAX) {
            Some(LoadLimit::Processor)
        } else {
            (self.lacked_coin * LACKING_ONE_IN > scheduled).then_some(LoadLimit::Coins)
        };
        Counts {
            scheduled,
            accepted: log.accepted_count() as u64,
            unknown: self.unknown.len() as u64,
            not_sent: self.not_sent,
            confirmed: log.committed_count() as u64,
            unknown_confirmed: self
                .unknown
                .iter()
                .filter(|id| self.in_chain.contains_key(*id))
                .count() as u64,
            elapsed,
            confirmed_rate,
            limit,
            stall,
            acceptance: log.acceptance_latencies(),
            confirmation: log.client_latencies(),
            refused: self.refused.clone(),
            interrupted: interrupted_after.is_some(),
            timeline,
            spending: Spending::default(),
            eras,
        }
    }

    /// Converts a time on the schedule, which stops during pauses, to the time since the start.
    fn with_pauses(&self, mut at: Time) -> Time {
        for pair in self.eras.windows(2) {
            if pair[0].span.end < at {
                at = at + pair[1].span.start.since(pair[0].span.end);
            }
        }
        at
    }

    /// The accepted transactions, with times from the start of the schedule.
    fn log(&self) -> RunLog {
        let time = |at: Instant| Time::ZERO + at.saturating_duration_since(self.start);
        let logged = |(id, accepted): (&TxId, &Accepted)| {
            let confirmed = self.in_chain.get(id).copied();
            let mut tx = LoggedTx::default();
            tx.submitted = Some(time(accepted.due));
            tx.accepted = Some(time(accepted.at));
            tx.committed = confirmed.map(time);
            tx.client_latency = confirmed.map(|at| at.saturating_duration_since(accepted.due));
            tx
        };
        let mut log = RunLog {
            transactions: Some(self.accepted.iter().map(logged).collect()),
            ..RunLog::default()
        };
        log.eras.clone_from(&self.eras);
        log
    }
}

/// The results of one era. The window of `log` must be the schedule, and is restored on return. An
/// era that begins after the schedule is measured up to the load's `end`.
fn era_counts(log: &mut RunLog, era: &LoggedEra, end: Time) -> Option<EraCounts> {
    let schedule_end = log.window.end;
    if era.span.start >= schedule_end {
        log.window.end = end;
    }
    let span = log.span_of(era);
    let mut own = log.of_era(era);
    log.window.end = schedule_end;
    if own.window.is_empty() {
        return None;
    }
    let confirmed_rate = own.throughput_by(Throughput::InWindow);
    own.window = era.span.clone();
    Some(EraCounts {
        span,
        is_final: eras::is_final(&era.engine),
        accepted: own.accepted_count() as u64,
        carried_over: own.carried_over_count() as u64,
        confirmed_rate,
        acceptance: own.acceptance_latencies(),
        confirmation: own.client_latencies(),
    })
}

fn write_line(out: &mut dyn Write, line: &Acknowledged) -> io::Result<()> {
    let mut text = serde_json::to_string(line).expect("the values can be written as JSON");
    text.push('\n');
    out.write_all(text.as_bytes())
}

fn unix_ms() -> u64 {
    let since_epoch = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use synod_ledger::Amount;
    use synod_machine::Bytes;

    use super::*;

    fn id(number: u8) -> TxId {
        TxId(Bytes([number; 32]))
    }

    fn plan() -> LoadPlan {
        LoadPlan::new(Some(2.0), Duration::from_secs(2), Amount(1))
    }

    fn times(interrupted_after: Option<Duration>) -> Times {
        Times { end: Time::ZERO, interrupted_after, processor: Duration::ZERO }
    }

    fn count(tally: &mut LoadTally, due: Instant, result: SubmissionResult) {
        tally
            .count_outcome(PaymentOutcome { due, lacked_coin: false, result }, &[], &mut None)
            .expect("nothing is written");
    }

    #[test]
    fn every_payment_is_counted_once_and_never_as_accepted_if_its_result_is_unknown() {
        let due = Instant::now();
        let mut tally = LoadTally::new(due);
        let at = due + Duration::from_millis(30);
        count(&mut tally, due, SubmissionResult::Accepted { id: id(1), peer: 0, at });
        count(&mut tally, due, SubmissionResult::Unknown { id: id(2) });
        count(&mut tally, due, SubmissionResult::Refused { code: "tx_pool_full".into() });
        count(&mut tally, due, SubmissionResult::NotSent { count: 1 });
        assert!(!tally.is_settled());
        tally.apply_step(&ChainStep::Connected {
            ids: vec![id(1), id(2), id(7)],
            at: due + Duration::from_secs(1),
        });
        assert!(tally.is_settled());
        assert_eq!(
            tally.progress(),
            LoadProgress { done: 4, accepted: 1, confirmed: 1, paused: Duration::ZERO }
        );
        let counts = tally.counts(&plan(), Some(4), times(None));
        assert_eq!((counts.accepted, counts.unknown, counts.not_sent), (1, 1, 1));
        assert_eq!((counts.confirmed, counts.unknown_confirmed), (1, 1));
        assert_eq!(counts.refused, BTreeMap::from([("tx_pool_full".to_owned(), 1)]));
        assert!(counts.acceptance.quantile_micros(0.5).is_some_and(|it| (it - 30e3).abs() < 100.0));
        assert!(counts.confirmation.max_micros().is_some_and(|it| (it - 1e6).abs() < 1e3));
        assert_eq!(counts.elapsed, Duration::from_secs(2));
        let interrupted = tally.counts(&plan(), Some(4), times(Some(Duration::from_millis(500))));
        assert_eq!((interrupted.accepted, interrupted.elapsed), (1, Duration::from_millis(500)));
    }

    #[test]
    fn the_rate_of_payments_that_outlast_their_schedule_is_divided_by_the_time_that_they_took() {
        let due = Instant::now();
        let mut tally = LoadTally::new(due);
        for (number, seconds) in [(1, 1), (2, 8), (3, 5), (4, 2)] {
            let at = due + Duration::from_secs(seconds);
            count(&mut tally, due, SubmissionResult::Accepted { id: id(number), peer: 0, at });
        }
        for interrupted_after in [None, Some(Duration::from_secs(9))] {
            let counts = tally.counts(&plan(), Some(4), times(interrupted_after));
            assert_eq!((counts.accepted, counts.elapsed), (4, Duration::from_secs(8)));
        }
    }

    #[test]
    fn a_load_without_a_rate_reports_what_was_confirmed_in_time_and_what_it_lacked() {
        let due = Instant::now();
        let mut tally = LoadTally::new(due);
        for (number, millis) in [(1, 1_000), (2, 1_999), (3, 2_001)] {
            count(&mut tally, due, SubmissionResult::Accepted { id: id(number), peer: 0, at: due });
            let at = due + Duration::from_millis(millis);
            tally.apply_step(&ChainStep::Connected { ids: vec![id(number)], at });
        }
        let counts = tally.counts(&plan(), None, times(None));
        assert_eq!((counts.scheduled, counts.confirmed_rate, counts.limit), (3, 1.0, None));
        let warmed_up = LoadPlan { warm_up: Duration::from_millis(1_500), ..plan() };
        let late = tally.counts(&warmed_up, None, times(None));
        assert_eq!((late.confirmed, late.confirmed_rate), (3, 2.0));
        tally.lacked_coin = 1;
        assert_eq!(tally.counts(&plan(), None, times(None)).limit, Some(LoadLimit::Coins));
        let busy = Times { processor: Duration::from_millis(1_900), ..times(None) };
        assert_eq!(tally.counts(&plan(), None, busy).limit, Some(LoadLimit::Processor));
    }

    #[test]
    fn the_pause_of_a_switch_lengthens_neither_the_schedule_nor_a_latency() {
        let start = Instant::now();
        let mut tally = LoadTally::new(start);
        tally.eras = vec![
            LoggedEra::new(1, "pow", Time::ZERO),
            LoggedEra::new(2, "pbft", Time::from_secs(9)),
        ];
        tally.eras[0].span.end = Time::from_secs(1);
        for (number, due_ms) in [(1, 995), (2, 9_000)] {
            let at = start + Duration::from_millis(due_ms);
            count(&mut tally, at, SubmissionResult::Accepted { id: id(number), peer: 0, at });
        }
        let at = start + Duration::from_millis(9_010);
        tally.apply_step(&ChainStep::Connected { ids: vec![id(1), id(2)], at });
        let counts = tally.counts(&plan(), Some(2), times(None));
        assert_eq!((counts.elapsed.as_secs(), counts.confirmed_rate), (2, 1.0));
        assert_eq!(counts.confirmation.max_micros(), Some(15e3));
        let eras = counts
            .eras
            .iter()
            .map(|era| (era.carried_over, era.confirmed_rate, era.confirmation.max_micros()));
        assert_eq!(Vec::from_iter(eras), [(1, 0.0, None), (0, 2.0, Some(10e3))]);
    }

    #[test]
    fn an_era_that_begins_after_the_schedule_is_listed_with_its_pause() {
        let start = Instant::now();
        let mut tally = LoadTally::new(start);
        tally.eras = vec![
            LoggedEra::new(1, "pow", Time::ZERO),
            LoggedEra::new(2, "pbft", Time::from_secs(9)),
        ];
        tally.eras[0].span.end = Time::from_secs(4);
        count(&mut tally, start, SubmissionResult::Accepted { id: id(1), peer: 0, at: start });
        let at = start + Duration::from_secs(10);
        tally.apply_step(&ChainStep::Connected { ids: vec![id(1)], at });
        let times = Times { end: Time::from_secs(11), ..times(None) };
        let eras = tally.counts(&plan(), Some(1), times).eras.into_iter().map(|era| {
            (era.span.pause_seconds, era.span.until_seconds, era.carried_over, era.confirmed_rate)
        });
        assert_eq!(Vec::from_iter(eras), [(0.0, 2.0, 1, 0.0), (5.0, 11.0, 0, 0.5)]);
    }

    #[test]
    fn payments_of_a_disconnected_block_are_unconfirmed_again() {
        let due = Instant::now();
        let mut tally = LoadTally::new(due);
        tally.apply_step(&ChainStep::Connected { ids: vec![id(1)], at: due });
        count(&mut tally, due, SubmissionResult::Accepted { id: id(1), peer: 0, at: due });
        assert!(
            tally.is_settled(),
            "a payment whose block came before the answer must count as confirmed"
        );
        tally.apply_step(&ChainStep::Disconnected { ids: vec![id(1)] });
        assert!(!tally.is_settled());
        let counts = tally.counts(&plan(), Some(1), times(None));
        assert_eq!(counts.confirmed, 0);
        assert_eq!((counts.acceptance.count(), counts.confirmation.count()), (1, 0));
    }

    #[test]
    fn an_acknowledged_payment_is_written_as_one_line() {
        let mut bytes = Vec::new();
        let line = Acknowledged { id: id(0xab), peer: "peer2".into(), time_unix_ms: 7 };
        write_line(&mut bytes, &line).expect("written");
        let text = String::from_utf8(bytes).expect("text");
        assert_eq!(
            text,
            format!("{{\"id\":\"{}\",\"peer\":\"peer2\",\"time_unix_ms\":7}}\n", "ab".repeat(32))
        );
    }
}
