//! Measures a run within a time window: throughput, latency, traffic, and the time until payments
//! are safe from an attacker.
//!
//! The network warms up before the window. The run continues after the window, so that the window's
//! payments can be committed; the traffic of that time is not counted. In an open loop, payments
//! are made when they are due, whether or not earlier payments are committed. So a slow network
//! does not reduce its own load, which would hide its latency ("coordinated omission": Tene, "How
//! not to measure latency"). In a closed loop, a slow network does reduce its load.

mod client;
mod log;
mod metrics;
mod theory;
mod throughput;
mod traffic;
pub mod waits;

use std::collections::BTreeMap;
use std::time::Duration;

use hdrhistogram::Histogram;
use synod_consensus::engine::{Faults, Makers};
use synod_ledger::TxId;
use synod_machine::{MessageCount, Time};
use synod_sim::{RunStatus, World};

pub use self::client::{CERTIFICATE_DELAY, CLIENT_METRICS};
pub use self::log::{LoggedBlock, LoggedTx, RunLog};
pub use self::metrics::{
    COUNTS, GOSSIP_REACH, METRICS, MetricInfo, RECOVERY, SAFETY_AGAINST_PRE_MINING, VOTES,
};
pub use self::theory::THEORY_METRICS;
pub use self::throughput::{Throughput, carried_per_second};
pub use self::traffic::{TRAFFIC_METRICS, traffic_figures};
use crate::attack;
pub use crate::compat::measure::*;
use crate::energy::EnergyModel;
use crate::outcome::{main_chain_blocks, stakes};
use crate::private_mining::Wait;
use crate::reach::Reach;
use crate::run::EVENTS_PER_REPORT;
use crate::{Broken, Found, ScenarioPlan, Trial, Watch, advance};

/// The window of a measurement, and the assumptions about the attacker and about energy.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct MeasureParams {
    /// The start of the window.
    pub from: Time,
    /// The end of the window.
    pub until: Time,
    /// The attacker's assumed share of hash power, stake or validators.
    pub attacker_share: f64,
    /// The accepted probability that a payment is reverted.
    pub risk: f64,
    /// The assumed energy of a hash, in joules.
    pub joules_per_hash: f64,
}

/// A payment made within the window.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct MeasuredPayment {
    /// The time at which a peer acknowledged the payment, in seconds since the start of the run.
    pub at: f64,
    /// The time from the acknowledgement until the payment was committed, in seconds; `None` if it
    /// was not committed by the end of the run. A payment is committed when it is final at half of
    /// the peers. If the engine makes no block final, they need the block that gives it the plan's
    /// number of confirmations.
    pub took: Option<f64>,
}

/// The measurements of a run. Runs with the same plan and [`MeasureParams`] have the same
/// measurements.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Measured {
    /// Figures by their names in [`METRICS`]. Figures that are undefined for this run are missing.
    pub figures: BTreeMap<&'static str, f64>,
    /// The messages and bytes sent within the window, by kind of message.
    pub sent: BTreeMap<&'static str, MessageCount>,
    /// The window's payments, in order of time.
    pub payments: Vec<MeasuredPayment>,
}

/// Runs a plan and measures it. `watch` is called repeatedly with the completed share of the run,
/// from 0 to 1. Returns `None` if `watch` stopped the run.
///
/// # Errors
/// [`Broken`] if an invariant is violated.
pub fn measure(
    plan: impl Into<ScenarioPlan>,
    params: &MeasureParams,
    mut watch: impl FnMut(f64) -> Watch,
) -> Result<Option<(Measured, World<Trial>)>, Broken> {
    let energy = EnergyModel { joules_per_hash: params.joules_per_hash, ..EnergyModel::default() };
    measure_with_energy(plan, params, &energy, &mut watch)
}

/// Like [`measure`], with a whole energy model in place of [`MeasureParams::joules_per_hash`].
///
/// # Errors
/// [`Broken`] if an invariant is violated.
pub fn measure_with_energy(
    plan: impl Into<ScenarioPlan>,
    params: &MeasureParams,
    energy: &EnergyModel,
    watch: &mut dyn FnMut(f64) -> Watch,
) -> Result<Option<(Measured, World<Trial>)>, Broken> {
    let plan = plan.into();
    let has_payments = plan.load.rate > 0.0 || plan.load.clients.is_some();
    let end = plan.stop.time;
    let mut world = Trial::world(plan);
    world.parts_mut().0.reach = Some(Reach::default());
    if has_payments {
        let (trial, net) = world.parts_mut();
        trial.keep_arrivals();
        net.count_work();
    }
    let mut samples = Vec::new();
    let mut cpu_times = Vec::new();
    for until in [params.from, params.until, end] {
        loop {
            let status = advance(&mut world, until, EVENTS_PER_REPORT)?;
            if watch(world.net().now().0 as f64 / end.0.max(1) as f64) == Watch::Stop {
                return Ok(None);
            }
            match status {
                RunStatus::Paused => {}
                RunStatus::Idle | RunStatus::Stopped | RunStatus::Until => break,
            }
        }
        let sent = world.net().counters().traffic.by_kind();
        samples.push(
            sent.into_iter()
                .map(|traffic| (traffic.kind, traffic.sent))
                .collect::<BTreeMap<_, _>>(),
        );
        cpu_times.push(world.net().processor_time());
    }
    let sent = sent_between(&samples[0], &samples[1]);
    Ok(Some((measured(&world, (params, energy), sent, cpu_times[1] - cpu_times[0]), world)))
}

/// Measures a run from its beginning until now. The figures of clients need
/// [`Trial::keep_arrivals`], and those of processors a scenario that has them.
pub fn measure_so_far(world: &World<Trial>) -> Measured {
    let net = world.net();
    let until = Time(net.now().0 + 1);
    let params = MeasureParams {
        from: Time::ZERO,
        until,
        attacker_share: 0.1,
        risk: 0.001,
        joules_per_hash: 0.0,
    };
    let sent = net.counters().traffic.by_kind().into_iter().map(|it| (it.kind, it.sent));
    let sent = sent_between(&SentByKind::new(), &sent.collect());
    measured(world, (&params, &EnergyModel::default()), sent, net.processor_time())
}

/// The messages and bytes sent, by kind of message.
type SentByKind = BTreeMap<&'static str, MessageCount>;

/// What was sent between two samples, each of which counts from the start of the run.
fn sent_between(first: &SentByKind, second: &SentByKind) -> SentByKind {
    let difference = |(kind, count): (&&'static str, &MessageCount)| {
        let before = first.get(kind).copied().unwrap_or_default();
        (
            *kind,
            MessageCount {
                messages: count.messages - before.messages,
                bytes: count.bytes - before.bytes,
            },
        )
    };
    second.iter().map(difference).filter(|(_, count)| count.messages > 0).collect()
}

/// Computes the figures of a finished run. `sent` and `cpu_time` are those of the window.
fn measured(
    world: &World<Trial>,
    (params, energy): (&MeasureParams, &EnergyModel),
    sent: SentByKind,
    cpu_time: Duration,
) -> Measured {
    let trial = world.experiment();
    let plan = trial.scenario_plan();
    let main = trial.observed().main_chain();
    let heights = payment_heights(world);
    let phases = client::Phases::of(trial, params, &main, &heights);
    let log = RunLog {
        window: params.from..params.until,
        transactions: Some(transactions(trial, &commits(trial, &main, &heights), &phases)),
        refused: trial.refused.values().sum(),
        blocks: blocks(trial, &main),
        reorganisation_depth: trial.observed().reorganisations.keys().max().copied().unwrap_or(0),
        sent: sent.iter().map(|(kind, count)| ((*kind).to_owned(), *count)).collect(),
        cpu_seconds: secs(cpu_time),
        throughput: Throughput::InWindow,
    };
    let mut figures = Figures(log.figures(plan, energy));
    // The others need the simulator's view of all peers, or its models.
    phases.set_figures(&mut figures);
    let in_window = main.iter().filter(|block| params.contains(block.at)).copied();
    figures.set(GOSSIP_REACH.0, trial.reach.as_ref().and_then(|it| it.share(world, in_window)));
    let hashes = match plan.chain.about().makers() {
        Makers::Miners => Some(energy.hash_rate * (plan.hash_rate * params.span())),
        // A staker computes one hash a second.
        Makers::Stakers => Some(plan.chain.state().stakes().len() as f64 * params.span()),
        _ => None,
    };
    figures
        .set("hashes_per_payment", hashes.and_then(|it| ratio(it, log.committed_count() as f64)));
    set_block_figures(&mut figures, trial, params, &sent, log.votes(plan));
    figures.set("reward_distance", reward_distance(world, &main));
    let mut accepted: Vec<&LoggedTx> = log.accepted().collect();
    accepted.sort_unstable_by_key(|tx| (tx.accepted, tx.committed));
    let payment = |tx: &LoggedTx| {
        let at = secs(tx.accepted?.since(Time::ZERO));
        Some(MeasuredPayment { at, took: tx.latency().map(secs) })
    };
    Measured {
        figures: figures.0,
        sent,
        payments: accepted.into_iter().filter_map(payment).collect(),
    }
}

/// All transactions that were acknowledged or committed.
fn transactions(
    trial: &Trial,
    committed: &BTreeMap<TxId, Time>,
    phases: &client::Phases,
) -> Vec<LoggedTx> {
    let acknowledged = trial.acknowledged();
    let unacknowledged = committed.keys().filter(|id| !acknowledged.contains_key(id));
    let logged = |id: &TxId| LoggedTx {
        accepted: acknowledged.get(id).map(|payment| payment.at),
        committed: committed.get(id).copied(),
        client_latency: phases.latency(id),
    };
    acknowledged.keys().chain(unacknowledged).map(logged).collect()
}

fn blocks(trial: &Trial, main: &[&Found]) -> Vec<LoggedBlock> {
    let logged = |block: &Found| LoggedBlock {
        found: block.at,
        is_on_chain: main.get(block.height.0 as usize).is_some_and(|it| it.id == block.id),
        transactions: block.payments,
    };
    trial.observed().found()[1..].iter().map(logged).collect()
}

/// Sets those figures of the window's blocks that a [`RunLog`] lacks.
fn set_block_figures(
    figures: &mut Figures,
    trial: &Trial,
    params: &MeasureParams,
    sent: &SentByKind,
    votes: f64,
) {
    let observed = trial.observed();
    let main = observed.main_chain();
    let blocks: Vec<&&Found> = main[1..].iter().filter(|block| params.contains(block.at)).collect();
    let count = blocks.len() as f64;
    theory::set_figures(figures, &trial.plan, sent, theory::Window { votes, blocks: count });
    figures.set("block_delay_p50", mean_block_delay(&blocks, 0));
    figures.set("block_delay_p99", mean_block_delay(&blocks, 2));
    let mut heights: BTreeMap<u64, u64> = BTreeMap::new();
    for block in observed.found()[1..].iter().filter(|block| params.contains(block.at)) {
        *heights.entry(block.height.0).or_default() += 1;
    }
    let forked = heights.values().filter(|count| **count > 1).count() as f64;
    figures.set("fork_rate", ratio(forked, heights.len() as f64));
    let latency = figures.0.get("latency_p50").copied();
    let MeasureParams { attacker_share, risk, .. } = *params;
    let needed = [
        ("safety_time", attack::theory::confirmations(Wait::Raced, attacker_share, risk)),
        (
            SAFETY_AGAINST_PRE_MINING.0,
            attack::theory::confirmations_against_pre_mining(attacker_share, risk),
        ),
    ];
    for (name, confirmations) in needed {
        let blocks_time = confirmations.zip(ratio(params.span(), count));
        let blocks_time = blocks_time.map(|(count, interval)| count as f64 * interval);
        figures.set(name, safety_time(trial.scenario_plan(), params, blocks_time, latency));
    }
}

impl MeasureParams {
    fn contains(&self, at: Time) -> bool {
        self.from <= at && at < self.until
    }

    /// The length of the window, in seconds.
    fn span(&self) -> f64 {
        secs(self.until.since(self.from))
    }
}

#[derive(Default)]
struct Figures(BTreeMap<&'static str, f64>);

impl Figures {
    fn set(&mut self, name: &'static str, figure: Option<f64>) {
        if let Some(figure) = figure {
            self.0.insert(name, figure);
        }
    }
}

/// Times in microseconds, or `None` if there are none.
fn histogram(times: impl Iterator<Item = Duration>) -> Option<Histogram<u64>> {
    let mut histogram: Histogram<u64> =
        Histogram::new(4).expect("four significant digits are valid");
    times.for_each(|time| {
        histogram.record(time.as_micros() as u64).expect("the histogram resizes automatically")
    });
    (!histogram.is_empty()).then_some(histogram)
}

/// The height of each payment on the chain.
fn payment_heights(world: &World<Trial>) -> BTreeMap<TxId, usize> {
    let mut heights = BTreeMap::new();
    for (height, block) in main_chain_blocks(world) {
        heights.extend(block.payments().iter().map(|tx| (tx.id(), height)));
    }
    heights
}

/// The time at which each payment on the chain was committed, as [`MeasuredPayment::took`] defines
/// it.
fn commits(
    trial: &Trial,
    main: &[&Found],
    heights: &BTreeMap<TxId, usize>,
) -> BTreeMap<TxId, Time> {
    let committed_at = |height: usize| match trial.scenario_plan().blocks_above() {
        Some(blocks_above) => main.get(height + blocks_above)?.reached_at[0],
        None => trial.observed().finality.at_half(main.get(height)?),
    };
    heights.iter().filter_map(|(id, height)| Some((*id, committed_at(*height)?))).collect()
}

/// The mean time from finding a block until a share of the peers had it, over the blocks that
/// reached this share. `index` is the share's index in [`REACHES`](crate::REACHES).
fn mean_block_delay(blocks: &[&&Found], index: usize) -> Option<f64> {
    let spans: Vec<f64> = blocks
        .iter()
        .filter_map(|block| Some(secs(block.reached_at[index]?.since(block.at))))
        .collect();
    ratio(spans.iter().sum(), spans.len() as f64)
}

/// The time until a payment is safe, in seconds. If blocks become final, this is the time until it
/// is committed, provided that the engine tolerates lies of the attacker's share of the
/// validators. Otherwise, it is `blocks_time`, which the chain takes for the confirmations that a
/// formula requires. For proof of stake, the formulas assume that the attacker produces
/// blocks like all other stakers.
fn safety_time(
    plan: &ScenarioPlan,
    params: &MeasureParams,
    blocks_time: Option<f64>,
    latency: Option<f64>,
) -> Option<f64> {
    let about = plan.chain.about();
    if plan.chain.has_finality() {
        let is_tolerated = params.attacker_share < 1.0 / 3.0
            && (100.0 * params.attacker_share) as usize <= about.faulty_max(100);
        return latency.filter(|_| about.faults != Faults::Crashes && is_tolerated);
    }
    blocks_time
}

/// Half the sum, over all peers, of the absolute difference between a peer's share of the blocks
/// and its share of the hash power or stake. It is undefined for chains with validators.
fn reward_distance(world: &World<Trial>, main: &[&Found]) -> Option<f64> {
    let plan = world.experiment().scenario_plan();
    let count = main.len() as f64 - 1.0;
    if count < 1.0 {
        return None;
    }
    let block_share =
        |peer: u32| main[1..].iter().filter(|block| block.by.0 == peer).count() as f64 / count;
    let shares: Vec<(f64, f64)> = match plan.chain.about().makers() {
        Makers::Miners => {
            let all: f64 = plan.power.iter().map(|power| *power as f64).sum();
            let share =
                |(power, peer): (&u64, u32)| (block_share(peer), *power as f64 / all.max(1.0));
            plan.power.iter().zip(0..).map(share).collect()
        }
        Makers::Stakers => {
            stakes(world).iter().map(|stake| (stake.block_share, stake.stake_share)).collect()
        }
        _ => return None,
    };
    Some(shares.iter().map(|(blocks, power)| (blocks - power).abs()).sum::<f64>() / 2.0)
}

fn secs(span: Duration) -> f64 {
    span.as_secs_f64()
}

fn ratio(part: f64, whole: f64) -> Option<f64> {
    (whole > 0.0).then(|| part / whole)
}

/// The old name of [`MeasureParams`].
#[deprecated(note = "renamed to `MeasureParams`")]
#[doc(hidden)]
pub type Terms = MeasureParams;

/// The old name of [`MeasuredPayment`].
#[deprecated(note = "renamed to `MeasuredPayment`")]
#[doc(hidden)]
pub type Paid = MeasuredPayment;

/// The old name of [`MetricInfo`].
#[deprecated(note = "renamed to `MetricInfo`")]
#[doc(hidden)]
pub type About = MetricInfo;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{action, plan};

    fn params(from: u64, until: u64) -> MeasureParams {
        MeasureParams {
            from: Time::from_secs(from),
            until: Time::from_secs(until),
            attacker_share: 0.1,
            risk: 0.001,
            joules_per_hash: 1e-6,
        }
    }

    /// Payments are made for 1,300 seconds, and the run ends after 1,600.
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
        // The test plan has one payment per second, a block time of ten seconds, and link delays of
        // 50 ms. Payments are committed after six confirmations.
        assert!((figure("offered_per_second") - 1.0).abs() < 0.15, "{measured:?}");
        assert_eq!(
            measured.payments.len() as f64,
            (1_000.0 * figure("offered_per_second")).round()
        );
        assert_eq!(figure("unconfirmed_share"), 0.0);
        // Payments made shortly before the window starts or ends are committed after it, so the two
        // rates differ a little.
        assert!(
            (figure("payments_per_second") - figure("offered_per_second")).abs() < 0.1,
            "{measured:?}"
        );
        assert!((40.0..90.0).contains(&figure("latency_p50")), "{}", figure("latency_p50"));
        assert!(
            figure("latency_p50") <= figure("latency_p95")
                && figure("latency_p95") <= figure("latency_max")
        );
        assert!(figure("block_delay_p50") < figure("block_delay_p99"));
        // Rosenfeld: six confirmations against a tenth of the hash power, for a risk of 0.001.
        assert!((figure("safety_time") * figure("blocks_per_second") - 6.0).abs() < 1e-9);
        let hashes = figure("hashes_per_payment") * figure("offered_per_second");
        assert!((hashes / 5e20 - 1.0).abs() < 1e-9, "{hashes} hashes a second");
        assert!(
            (figure("joules_per_payment") / figure("hashes_per_payment") / 1e-6 - 1.0).abs() < 1e-9
        );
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
            !measured.figures.contains_key(RECOVERY.0),
            "a run without faults must not have this figure"
        );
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
        let recovery = measured.figures[RECOVERY.0];
        assert!(
            (20.0..300.0).contains(&recovery),
            "expected about the time of six blocks, got {recovery} s"
        );
        assert!(
            measured.figures["reorganisation_depth"] >= 1.0,
            "the blocks of one side must be reverted"
        );
    }

    #[test]
    fn every_figure_is_finite_and_described_in_metrics() {
        let measured = run(test_plan(1), &params(100, 400));
        let all = || {
            METRICS
                .iter()
                .chain(&CLIENT_METRICS)
                .chain(&COUNTS)
                .chain([&GOSSIP_REACH, &SAFETY_AGAINST_PRE_MINING])
                .chain(&THEORY_METRICS)
                .chain(&TRAFFIC_METRICS)
        };
        for (name, figure) in &measured.figures {
            assert!(all().any(|about| about.0 == *name), "{name}");
            assert!(figure.is_finite(), "{name}");
        }
        assert_eq!(
            measured.figures.len(),
            all().count() - 1,
            "all figures but `votes_per_block` must be defined"
        );
    }

    #[test]
    fn a_watcher_can_stop_a_measurement() {
        let stopped = measure(test_plan(1), &params(100, 400), |share| {
            if share > 0.1 { Watch::Stop } else { Watch::GoOn }
        });
        assert!(stopped.expect("no invariant is violated").is_none());
    }
}
