//! Measures a run within a time window: throughput, latency, traffic, and the time until
//! transactions are safe from an attacker.
//!
//! The network warms up before the window. The run continues after the window, so that the window's
//! transactions can be committed; the traffic of that time is not counted. In an open loop,
//! transactions are made when they are due, whether or not earlier transactions are committed. So a
//! slow network does not reduce its own load, which would hide its latency ("coordinated omission":
//! Tene, "How not to measure latency"). In a closed loop, a slow network does reduce its load.

mod bill;
mod client;
mod commit_rule;
mod formulas;
mod memory_peak;
mod outcome;
mod saturation;
mod search;
mod search_meter;
mod simulated;
mod theory;
pub mod waits;

use std::collections::BTreeMap;

use synod_machine::{MessageCount, Time};
use synod_sim::{RunStatus, World};

use self::formulas::Run;
pub(crate) use self::outcome::peer_at_common_tip;
pub use self::outcome::{ChainFigures, Cost, KindFigures, Outcome, Payments, Spread, StakeFigures};
pub(crate) use self::search_meter::SearchMeter;
use self::simulated::SimulatedRun;
use crate::assumptions::Assumptions;
use crate::drive::{EVENTS_PER_REPORT, wait_if_idle};
use crate::log::{MeasuredPayment, MeteredEra, RunLog, Saturation, Stall, Throughput};
use crate::metrics::{ChainMetric, EraFigures, Figures};
use crate::trial::{SentByKind, Totals};
use crate::{Broken, ScenarioPlan, Trial, Watch, advance};

/// The window of a measurement, and what it assumes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct MeasureParams {
    /// The start of the window.
    pub from: Time,
    /// The end of the window.
    pub until: Time,
    /// What the calculated metrics assume.
    pub assumed: Assumptions,
}

/// The log of a simulated run, and its figures. Runs with the same plan and [`MeasureParams`] have
/// the same measurement.
#[derive(Clone, Debug)]
pub struct Measurement {
    /// What has happened.
    pub log: RunLog,
    /// The figure of each metric that the simulator has.
    pub figures: Figures,
    sent: SentByKind,
}

impl Measurement {
    /// Runs a plan and measures its window. `watch` is called repeatedly with the completed share
    /// of the run, from 0 to 1. Returns `None` if `watch` stopped the run. The plan's searches
    /// count from the first to the last, wherever the window is.
    ///
    /// # Errors
    /// [`Broken`] if an invariant is violated.
    pub fn of_window(
        plan: ScenarioPlan,
        params: &MeasureParams,
        watch: &mut dyn FnMut(f64) -> Watch,
    ) -> Result<Option<(Self, World<Trial>)>, Broken> {
        let has_payments = plan.load.rate > 0.0 || plan.load.clients.is_some();
        let end = plan.stop.time;
        let has_chain = plan.has_chain();
        let mut meter = SearchMeter::of(&plan);
        let mut world = Trial::world(plan);
        world.parts_mut().0.recorder_mut().keep_reach();
        if has_payments {
            let (trial, net) = world.parts_mut();
            trial.keep_arrivals();
            net.count_work();
            net.value_work_at(trial.scenario_plan().signatures.processor());
        }
        let mut samples = Vec::new();
        let mut loads = Vec::new();
        for until in [params.from, params.until, end] {
            while let Some(meter) = &mut meter
                && let Some(at) = meter.next_sample().filter(|at| *at <= until)
            {
                if run_until(&mut world, at, watch)? == Watch::Stop {
                    return Ok(None);
                }
                meter.sample(world.net());
            }
            if run_until(&mut world, until, watch)? == Watch::Stop {
                return Ok(None);
            }
            samples.push(Totals::so_far(&world));
            loads.push(world.experiment().recorder().sample(world.net()));
        }
        if let Some(reason) = world.experiment().refused_switch().map(str::to_owned) {
            return Err(Broken { step: world.net().stats().steps, at: world.net().now(), reason });
        }
        let ends = samples.first_chunk().expect("both ends of the window have a sample");
        let mut measurement = Self::new(&world, params, ends, Throughput::InWindow);
        let saturation = Saturation::between(&world, &loads[0], &loads[1]);
        measurement.log.saturation = Some(saturation.with_backlog(&measurement.log));
        if let Some(searches) = meter.and_then(|meter| meter.finish(&world)) {
            measurement.figures.add_searches(&searches, has_chain);
        }
        Ok(Some((measurement, world)))
    }

    /// Measures a run from its beginning until now. The figures of clients need
    /// [`Trial::keep_arrivals`], and those of processors a scenario that has them. Rates are those
    /// of the [time under load](RunLog::under_load).
    pub fn so_far(world: &World<Trial>) -> Self {
        let ends = [Totals::default(), Totals::so_far(world)];
        let params = MeasureParams::so_far(world);
        let mut measurement = Self::new(world, &params, &ends, Throughput::UnderLoad);
        measurement.log.saturation = Some(Saturation::under_load(world, &measurement.log));
        measurement
    }

    /// Whether the run of this plan had stopped confirming at the end of the window. After a
    /// switch, it needs [`Trial::scenario_plan`], which has the last era's chain.
    pub fn stall(&self, plan: &ScenarioPlan) -> Option<Stall> {
        // Without miners nothing is confirmed, but validators go on.
        let wound_down = self.log.wound_down.filter(|_| !plan.chain.about().is_final());
        let end = wound_down.unwrap_or(self.log.window.end);
        self.log.stall(end, Stall::patience(&plan.chain, plan.confirmations))
    }

    /// The window's transactions, in order of time. A bundle is one of them.
    pub fn payments(&self) -> Vec<MeasuredPayment> {
        self.log.payments().into_iter().map(|(payment, _)| payment).collect()
    }

    /// `ends` has the totals at both ends of the window.
    fn new(
        world: &World<Trial>,
        params: &MeasureParams,
        ends: &[Totals; 2],
        throughput: Throughput,
    ) -> Self {
        let trial = world.experiment();
        let simulated = SimulatedRun::new(world, params);
        let totals = ends[1].since(&ends[0]);
        let log = simulated.log(&totals, throughput);
        let run = Run::new(&log, trial.scenario_plan(), &params.assumed);
        let mut figures = Figures::of_simulated_run(&run, &simulated, totals.signatures);
        let of_era = |era: &MeteredEra<Totals>| {
            let [first, last] = era.counters(&log.window, ends)?;
            let totals = last.since(first);
            let mut own = simulated.with_counters(log.of_era(&era.logged), &totals);
            // Only the engines of other eras may count rounds.
            own.rounds = own.rounds.filter(|rounds| *rounds > 0);
            let plan = era.plan(trial.scenario_plan());
            let run = Run::new(&own, &plan, &params.assumed);
            let simulated = simulated.of_era(&era.logged);
            let figures = Figures::of_simulated_run(&run, &simulated, totals.signatures);
            Some(EraFigures::new(log.span_of(&era.logged), own.carried_over_count(), figures))
        };
        figures.set_eras(trial.recorder().eras().eras().iter().filter_map(of_era).collect());
        Self { log, figures, sent: totals.sent }
    }
}

/// A [`Measurement`] with its figures by name.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Measured {
    /// The values by the names of their [metrics](crate::metrics), as far as they were measured.
    /// Processor time that was not counted is 0 here.
    pub figures: BTreeMap<&'static str, f64>,
    /// The messages and bytes sent within the window, by kind of message.
    pub sent: BTreeMap<&'static str, MessageCount>,
    /// The window's transactions, in order of time.
    pub payments: Vec<MeasuredPayment>,
}

impl From<Measurement> for Measured {
    fn from(measurement: Measurement) -> Self {
        let payments = measurement.payments();
        let mut figures = measurement.figures.values();
        // Programs index this map, which has always had the key once a transaction is committed.
        if measurement.log.committed_count() > 0 {
            figures.entry(ChainMetric::CpuSecondsPerPayment.spec().name).or_default();
        }
        Self { figures, sent: measurement.sent, payments }
    }
}

/// Like [`Measurement::of_window`], with the figures by name.
///
/// # Errors
/// [`Broken`] if an invariant is violated.
pub fn measure(
    plan: ScenarioPlan,
    params: &MeasureParams,
    mut watch: impl FnMut(f64) -> Watch,
) -> Result<Option<(Measured, World<Trial>)>, Broken> {
    let run = Measurement::of_window(plan, params, &mut watch)?;
    Ok(run.map(|(measurement, world)| (measurement.into(), world)))
}

/// Like [`Measurement::so_far`], with the figures by name.
pub fn measure_so_far(world: &World<Trial>) -> Measured {
    Measurement::so_far(world).into()
}

/// The log of a run from its beginning until now.
pub(crate) fn log_so_far(world: &World<Trial>) -> RunLog {
    let params = MeasureParams::so_far(world);
    SimulatedRun::new(world, &params).log(&Totals::so_far(world), Throughput::UnderLoad)
}

/// Runs until a time, and tells `watch` which share of the whole run is done.
fn run_until(
    world: &mut World<Trial>,
    until: Time,
    watch: &mut dyn FnMut(f64) -> Watch,
) -> Result<Watch, Broken> {
    let end = world.experiment().scenario_plan().stop.time;
    loop {
        let status = advance(world, until, EVENTS_PER_REPORT)?;
        if watch(world.net().now().0 as f64 / end.0.max(1) as f64) == Watch::Stop {
            return Ok(Watch::Stop);
        }
        match wait_if_idle(world, status, until) {
            RunStatus::Paused => {}
            RunStatus::Idle | RunStatus::Stopped | RunStatus::Until => return Ok(Watch::GoOn),
        }
    }
}

/// The message kinds of PBFT's three phases.
pub const VOTES: [&str; 3] = ["commit", "pre_prepare", "prepare"];

impl MeasureParams {
    /// A window with the default assumptions.
    pub fn between(from: Time, until: Time) -> Self {
        Self { from, until, assumed: Assumptions::default() }
    }

    /// A window over a run until now.
    fn so_far(world: &World<Trial>) -> Self {
        Self::between(Time::ZERO, Time(world.net().now().0 + 1))
    }

    fn contains(&self, at: Time) -> bool {
        self.from <= at && at < self.until
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Scenario;
    use crate::metrics::NEVER_SAFE;
    use crate::security::Security;
    use crate::testing::{action, plan};

    fn params(from: u64, until: u64) -> MeasureParams {
        let mut params = MeasureParams::between(Time::from_secs(from), Time::from_secs(until));
        params.assumed.energy.hash_rate = Some(5e20);
        params.assumed.energy.joules_per_hash = 1e-6;
        params
    }

    /// Transactions are made for 1,300 seconds, and the run ends after 1,600.
    fn test_plan(seed: u64) -> ScenarioPlan {
        let mut plan = plan(seed, 8, u64::MAX);
        plan.load.until = Time::from_secs(1_300);
        plan.stop.time = Time::from_secs(1_600);
        plan
    }

    fn run(plan: ScenarioPlan, params: &MeasureParams) -> Measured {
        measure(plan, params, |_| Watch::GoOn)
            .expect("no invariant is violated")
            .expect("the run is not stopped")
            .0
    }

    #[test]
    fn the_figures_match_the_load_and_the_chain() {
        let measured = run(test_plan(1), &params(300, 1_300));
        let figure = |name: &str| measured.figures[name];
        // The test plan has one transaction per second, a block time of ten seconds, and link
        // delays of 50 ms. Transactions are committed after six confirmations.
        assert!((figure("offered_per_second") - 1.0).abs() < 0.15, "{measured:?}");
        assert_eq!(
            measured.payments.len() as f64,
            (1_000.0 * figure("offered_per_second")).round()
        );
        assert_eq!(figure("unconfirmed_share"), 0.0);
        // Transactions made shortly before the window starts or ends are committed after it, so the
        // two rates differ a little.
        assert!(
            (figure("payments_per_second") - figure("offered_per_second")).abs() < 0.1,
            "{measured:?}"
        );
        assert!((40.0..90.0).contains(&figure("latency_p50")), "{}", figure("latency_p50"));
        assert!(
            figure("latency_p50") <= figure("latency_p95")
                && figure("latency_p95") <= figure("latency_max")
        );
        // All nodes are linked, so a block takes one hop.
        for name in ["block_delay_p50", "block_delay_p99"] {
            assert!((figure(name) - 0.05).abs() < 0.005, "{name}: {}", figure(name));
        }
        // Rosenfeld: six confirmations against a tenth of the hash power, for a risk of 0.001.
        assert!((figure("safety_time") * figure("blocks_per_second") - 6.0).abs() < 1e-9);
        let hashes = figure("hashes_per_payment") * figure("offered_per_second");
        assert!((hashes / 5e20 - 1.0).abs() < 1e-9, "{hashes} hashes a second");
        assert!(
            (figure("joules_per_payment") / figure("hashes_per_payment") / 1e-6 - 1.0).abs() < 1e-9
        );
        // Each of the eight nodes checks the one or two inputs of a transaction. Miners sign
        // nothing.
        let checked = figure("signatures_checked_per_payment");
        assert!((7.9..16.0).contains(&checked), "{checked}");
        assert_eq!(figure("signatures_made_per_payment"), 0.0);
        let sent: u64 = measured.sent.values().map(|count| count.messages).sum();
        assert!(
            (figure("messages_per_payment") * measured.payments.len() as f64 - sent as f64).abs()
                < 1e-3
        );
        // The client waits for a block, which takes one block time on average, and then for five
        // more.
        assert!((figure("client_latency_mean") - figure("latency_mean")).abs() < 0.2);
        assert!(
            (0.1..0.25).contains(&figure("wait_share")) && figure("agree_share") < 0.01,
            "{:?}",
            measured.figures
        );
        let shares = ["accept_share", "wait_share", "agree_share", "confirm_share"].map(figure);
        assert!((shares.iter().sum::<f64>() - 1.0).abs() < 1e-9);
        assert!(
            !measured.figures.contains_key("recovery_time"),
            "a run without faults must not have this figure"
        );
    }

    #[test]
    fn forks_lengthen_the_time_until_safe_until_the_attacker_outruns_the_chain() {
        let figures = |block_time: &str, seconds: u64| {
            let scenario = Scenario::parse(&format!(
                "name = 'forks'\npeers = 16\ntopology.kind = 'complete'\nlinks.delay = '500 ms'\n\
                 chain.block-time = '{block_time}'\nstop.time = '{} s'",
                seconds + 5
            ));
            let plan = scenario.and_then(|it| it.draw_in(1, ".".as_ref())).expect("it is valid");
            let mut params = params(2, seconds);
            params.assumed.attacker.share = 0.25;
            let run = Measurement::of_window(plan, &params, &mut |_| Watch::GoOn);
            run.expect("no invariant is violated").expect("it is not stopped").0.figures
        };
        let forked = figures("2 s", 200);
        let value = |metric: ChainMetric| forked.get(metric).expect("it is measured");
        // Without forks, 20 confirmations are enough.
        let blocks = value(ChainMetric::SafetyTime) * value(ChainMetric::BlocksPerSecond);
        assert!((22.0..35.0).contains(&blocks), "{blocks}");
        let outrun = figures("50 ms", 10);
        assert_eq!(outrun.get(ChainMetric::SafetyTime), Err(NEVER_SAFE));
        assert_eq!(outrun.get(ChainMetric::SafetyTimePreMining), Err(NEVER_SAFE));
    }

    #[test]
    fn the_bill_of_a_mined_chain_follows_from_its_stale_rate_and_its_growth() {
        let mut params = MeasureParams::between(Time::from_secs(300), Time::from_secs(1_300));
        assert!(!run(test_plan(1), &params).figures.contains_key("joules_per_payment"));
        params.assumed.security = Some(Security::default());
        let figures = run(test_plan(1), &params).figures;
        let held = figures["capital_held"];
        assert_eq!(held > 2e6, figures["stale_rate"] > 0.0);
        assert!((figures["mining_cost"] / held - 1.029_383).abs() < 1e-6, "{figures:?}");
        assert_eq!(figures["resource_cost"], figures["mining_cost"] + figures["server_cost"]);
        assert!(!figures.contains_key("stake_interest"));
        // Eight servers with one core each cost $2,803.20, and this load adds little.
        assert!((2_803.2..3_100.0).contains(&figures["server_cost"]), "{figures:?}");
        let transactions = figures["chain_bytes_per_day"] / figures["chain_bytes_per_payment"];
        assert!((transactions / 86_400.0 - 1.0).abs() < 0.15, "{figures:?}");
        let header = figures["header_bytes_per_day"] / 86_400.0 / figures["blocks_per_second"];
        assert!((header - 100.0).abs() < 1e-6, "{header}");
    }

    #[test]
    fn a_late_node_receives_about_the_chain_until_it_has_caught_up() {
        let mut plan = test_plan(1);
        plan.absent = vec![synod_machine::PeerId(7)];
        plan.actions = vec![action("at = '1300 s', do = 'start', peers = [7]")];
        let figures = run(plan, &params(0, 1_300)).figures;
        let chain = figures["chain_bytes_per_day"] / 86_400.0 * 1_300.0;
        assert!((1.0..1.6).contains(&(figures["catch_up_bytes"] / chain)), "{figures:?}");
        assert!((0.1..10.0).contains(&figures["catch_up_time"]), "{figures:?}");
    }

    #[test]
    fn measurements_are_reproducible_from_the_seed() {
        let measured = run(test_plan(1), &params(100, 400));
        assert_eq!(measured, run(test_plan(1), &params(100, 400)));
        assert_ne!(measured, run(test_plan(2), &params(100, 400)));
    }

    #[test]
    fn recovery_is_measured_from_the_end_of_the_last_partition() {
        let mut plan = test_plan(3);
        plan.actions = vec![
            action("at = '500 s', do = 'cut', peers = [0, 1, 2, 3]"),
            action("at = '700 s', do = 'reconnect'"),
        ];
        let measured = run(plan, &params(300, 1_300));
        let recovery = measured.figures["recovery_time"];
        assert!(
            (20.0..300.0).contains(&recovery),
            "expected about the time of six blocks, got {recovery} s"
        );
        assert!(
            measured.figures["reorganisation_depth"] >= 1.0,
            "the blocks of one side must be dropped"
        );
    }

    #[test]
    fn a_mined_chain_without_faults_has_all_figures_but_those_of_votes_and_faults() {
        let run = Measurement::of_window(test_plan(1), &params(100, 400), &mut |_| Watch::GoOn);
        let (measurement, _) = run.expect("no invariant is violated").expect("it is not stopped");
        for (name, value) in measurement.figures.values() {
            assert!(value.is_finite(), "{name}");
        }
        let expected = [
            ("catch_up_bytes", "no node begins late"),
            ("catch_up_time", "no node begins late"),
            ("certificate_delay", "no commit was observed ahead of its certificate"),
            ("honest_stale_rate_theory", "the run has no Byzantine validator"),
            ("payment_copies", "`load.transaction-bytes` is not set"),
            ("recovery_time", "the run has no fault to recover from"),
            ("consensus_bytes_per_round", "the engine sent no message of its own"),
            ("consensus_messages_per_round", "the engine sent no message of its own"),
            ("votes_per_block", "no proposals or votes were sent"),
        ];
        assert_eq!(measurement.figures.unmeasured(), expected.into());
    }

    #[test]
    fn a_watcher_can_stop_a_measurement() {
        let stopped = measure(test_plan(1), &params(100, 400), |share| {
            if share > 0.1 { Watch::Stop } else { Watch::GoOn }
        });
        assert!(stopped.expect("no invariant is violated").is_none());
    }
}
