//! Lengthens the window of a cell until it holds what is measured, and says if it does not.

use std::time::Duration;

use serde::Serialize;
use synod_consensus::engine::{Makers, params_of};
use synod_dht::OverlayKind;
use synod_scenario::Scenario;
use synod_scenario::metrics::{ChainMetric, MetricId, SearchMetric};
use synod_scenario::overlay::compare::KADEMLIA_CYCLE_ROUNDS;
use synod_sim::model::Span;

use crate::Experiment;
use crate::format::amount;
use crate::summary::Metric;

/// How a chain confirms transactions, unless its blocks are final at once.
#[derive(Clone, Copy)]
enum Pace {
    /// In epochs of this length, which take so long to become final.
    Epochs { epoch: Duration, to_finality: Duration },
    /// By a number of blocks that come at random.
    Lottery { block_time: Duration, confirmations: u32 },
}

impl Pace {
    fn of(scenario: &Scenario) -> Option<Self> {
        let about = scenario.chain.engine.about();
        if !scenario.chain.enabled || about.is_final() {
            return None;
        }
        let block_time = scenario.chain.block_time.duration();
        // To build a chain derives a key for each stake, and only validators make blocks final.
        let chain = (about.makers() == Makers::Validators).then(|| scenario.chain().ok()).flatten();
        let Some((to_finality, chain)) =
            chain.and_then(|it| Some((it.rule().time_to_finality()?, it)))
        else {
            let confirmations = u32::try_from(scenario.confirmations).unwrap_or(u32::MAX);
            return Some(Self::Lottery { block_time, confirmations });
        };
        let params = params_of(chain.genesis());
        let slots = params.get("epoch_slots").and_then(|it| u32::try_from(it.as_u64()?).ok());
        let epoch = slots.map_or(to_finality, |slots| block_time.saturating_mul(slots));
        Some(Self::Epochs { epoch, to_finality })
    }
}

/// The window that the experiment's `whole-epochs` and `blocks-min` ask for. A time that an axis
/// sets by its values stays.
pub(crate) fn fitted(experiment: &Experiment, scenario: &Scenario, given: Window) -> Window {
    let [warm_up, duration, settle] = match Pace::of(scenario) {
        Some(Pace::Epochs { epoch, to_finality }) if experiment.whole_epochs => {
            // Throughput counts what becomes final within the window, so that must have begun.
            let [warm_up, settle] = match counts_throughput(experiment) {
                true => [to_finality * 3 / 2, to_finality * 2],
                false => [epoch * 2, to_finality * 5 / 4],
            };
            let least = if experiment.knee.is_some() { to_finality * 5 } else { epoch };
            let epochs = given.duration.duration().max(least).div_duration_f64(epoch).ceil();
            [warm_up, epoch.saturating_mul(epochs as u32), settle]
        }
        Some(Pace::Lottery { block_time, confirmations }) => {
            let Some(blocks) = experiment.blocks_min else { return given };
            let settle = confirmations.saturating_add(3).saturating_mul(4);
            [confirmations.saturating_add(2), blocks, settle]
                .map(|it| block_time.saturating_mul(it))
        }
        Some(Pace::Epochs { .. }) | None => return given,
    };
    let at_least = |field: &str, given: Span, least: Duration| {
        let least = Span::from_millis(least.as_millis().try_into().unwrap_or(u64::MAX));
        if is_chosen(experiment, field) { given } else { given.max(least) }
    };
    // A longer warm-up would take in the scenario's faults.
    let warm_up = if scenario.actions.is_empty() { warm_up } else { Duration::ZERO };
    Window {
        warm_up: at_least("warm-up", given.warm_up, warm_up),
        duration: at_least("duration", given.duration, duration),
        settle: at_least("settle", given.settle, settle),
    }
}

/// Whether an axis sets a field by its values, as `--only` does.
pub(crate) fn is_chosen(experiment: &Experiment, field: &str) -> bool {
    experiment.axes.iter().any(|axis| axis.cases.is_empty() && axis.fields == [field])
}

fn counts_throughput(experiment: &Experiment) -> bool {
    let name = ChainMetric::PaymentsPerSecond.spec().name;
    let mut named = experiment.show.iter().chain(&experiment.headline);
    experiment.knee.is_some() || experiment.show.is_empty() || named.any(|it| it == name)
}

/// What a window lacks for the metrics that a report puts first, as the end of a sentence.
pub(crate) fn lack(scenario: &Scenario, window: Window, first: &[&Metric]) -> Option<String> {
    let has = |id: MetricId| first.iter().any(|metric| metric.id == Some(id));
    let duration = window.duration.duration();
    let time = |span: Duration| amount(span.as_secs_f64(), "s");
    // Beyond this many cycles, the part of one matters little.
    let cuts = |span: Duration, cycle: Duration| {
        span < cycle * 5 && !span.as_nanos().is_multiple_of(cycle.as_nanos().max(1))
    };
    match Pace::of(scenario) {
        Some(Pace::Epochs { epoch, .. }) if cuts(duration, epoch) => {
            return Some(format!("it does not hold whole epochs of {}", time(epoch)));
        }
        Some(Pace::Lottery { block_time, .. })
            if has(ChainMetric::PaymentsPerSecond.into())
                && duration < block_time.saturating_mul(BLOCKS_MIN) =>
        {
            return Some(format!("a lottery's throughput needs at least {BLOCKS_MIN} block times"));
        }
        _ => {}
    }
    let (overlays, searches) = scenario.overlays.as_ref().zip(scenario.searches.as_ref())?;
    let cycle = overlays.round.duration().saturating_mul(KADEMLIA_CYCLE_ROUNDS);
    let measured = scenario.stop.time.duration().saturating_sub(searches.from.duration());
    let has_kademlia = overlays
        .kinds
        .iter()
        .any(|it| OverlayKind::in_scenarios(it) == Some(OverlayKind::KademliaLab));
    (MAINTENANCE.into_iter().any(has) && has_kademlia && cuts(measured, cycle))
        .then(|| format!("Kademlia's maintenance needs whole cycles of {}", time(cycle)))
}

/// The metrics of an overlay's maintenance traffic.
const MAINTENANCE: [MetricId; 3] = [
    MetricId::Search(SearchMetric::UpkeepBytesPerPeerSecond),
    MetricId::Search(SearchMetric::UpkeepMessagesPerPeerSecond),
    MetricId::Search(SearchMetric::UpkeepMessagesPerPeerSecondSimulated),
];

/// With fewer, the blocks at both ends of the window shift the throughput by over a tenth.
const BLOCKS_MIN: u32 = 30;

/// The times of a scenario's run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Window {
    /// The time before the measurement.
    pub warm_up: Span,
    /// The measured time.
    pub duration: Span,
    /// The time afterwards, in which the last transactions can be committed.
    pub settle: Span,
}
