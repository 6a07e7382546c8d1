//! The comparisons of consensus engines, and the parts of their grid that run by default.

use synod_consensus::engine;
use synod_scenario::metrics::MetricId;
use synod_sim::model::Span;
use synod_text::list;

use super::Preset;
use crate::Experiment;
use crate::config::AxisConfig;

/// The whole cost of consensus engines, by default at one size and load.
pub const CONSENSUS: Preset = Preset {
    name: "consensus",
    text: concat!(
        include_str!("../../presets/consensus.toml"),
        include_str!("../../presets/parts/engines.toml")
    ),
    small: &[("peers", &["16"]), ("network", &["wan"]), ("load", &["20.0"])],
};

/// How their cost grows with the load and the nodes.
pub const SCALING: Preset = Preset {
    name: "scaling",
    text: concat!(
        include_str!("../../presets/scaling.toml"),
        include_str!("../../presets/parts/engines.toml")
    ),
    small: &[("peers", &["4", "8", "16", "32", "64"]), ("network", &["wan"])],
};

/// [`CONSENSUS`] with the default grid of real nodes.
pub const CONSENSUS_REAL: Preset = Preset {
    small: &[
        ("peers", &["4"]),
        ("engine", &["pow", "pos", "pbft"]),
        ("network", &["wan"]),
        ("load", &["5.0", "20.0", "100.0"]),
    ],
    ..CONSENSUS
};

/// Gives [`CONSENSUS`] fewer and shorter runs, and sizes that fit one computer. No parameter of an
/// engine or a network changes.
pub fn shorten_for_real_nodes(experiment: &mut Experiment) {
    experiment.name += "-real";
    experiment.repetitions = 2;
    experiment.blocks_min = None;
    experiment.warm_up = Span::from_millis(10_000);
    experiment.duration = Span::from_millis(40_000);
    experiment.restrict("peers", &["4", "8", "16"].map(str::to_owned)).expect("it has this axis");
    experiment.plots.retain(|plot| {
        let metric = plot.split(' ').next().and_then(MetricId::parse);
        matches!(metric, Some(MetricId::Chain(metric)) if metric.is_real())
    });
}

/// Thins out the default sizes of [`SCALING`]. The large ones are there to show how the families
/// grow, so they run for a few engines and at one load. Returns what it leaves out, in words.
pub fn thin_out_large_sizes(experiment: &mut Experiment) -> Option<String> {
    let load = experiment.reference_load()?;
    let large = || ("peers", vec![format!("> {REFERENCE_PEERS}")]);
    let engines = labels(experiment, "engine", |it| !ENGINES_AT_LARGE_SIZES.contains(&it));
    let loads = labels(experiment, "load", |it| it != load);
    let lacks_engines = skip(experiment, [large(), engines]);
    let lacks_loads = skip(experiment, [large(), loads]);
    let kept = list(&ENGINES_AT_LARGE_SIZES, "and");
    (lacks_engines || lacks_loads)
        .then(|| format!("above {REFERENCE_PEERS} nodes, all but {kept} at load {load}"))
}

/// Thins out the default loads of [`SCALING`]. Lotteries need long windows, and their marginal
/// cost shows at low loads. Of the default sizes, only that of the answer needs several loads.
/// Returns what it leaves out, in words.
pub fn thin_out_loads(experiment: &mut Experiment, has_default_sizes: bool) -> Vec<String> {
    let mut left_out = Vec::new();
    let is_lottery = |name: &str| engine::find(name).is_some_and(|about| !about.is_final());
    let lotteries = labels(experiment, "engine", is_lottery);
    let names = list(&lotteries.1, "and");
    if skip(experiment, [lotteries, ("load", vec![format!("> {LOTTERY_LOAD_MAX}")])]) {
        left_out.push(format!("{names} above load {LOTTERY_LOAD_MAX}"));
    }
    if has_default_sizes && let Some(load) = experiment.reference_load() {
        let loads = labels(experiment, "load", |it| it != load);
        skip(experiment, [("peers", vec![format!("< {REFERENCE_PEERS}")]), loads]);
        left_out.push(format!("below {REFERENCE_PEERS} nodes, all but load {load}"));
    }
    left_out
}

const ENGINES_AT_LARGE_SIZES: [&str; 4] = ["pow", "pos", "pbft", "jolteon"];
const REFERENCE_PEERS: u32 = 16;
const LOTTERY_LOAD_MAX: u32 = 100;

/// The name of an axis, and labels or bounds on it.
type Selection = (&'static str, Vec<String>);

fn labels(experiment: &Experiment, axis: &'static str, keep: impl Fn(&str) -> bool) -> Selection {
    let axes = experiment.axes.iter().filter(|it| it.name == axis);
    (axis, axes.flat_map(AxisConfig::labels).filter(|label| keep(label)).collect())
}

/// Leaves out the cells that are in both selections. Returns `false` if one of them is empty.
fn skip(experiment: &mut Experiment, selections: [Selection; 2]) -> bool {
    if selections.iter().any(|(_, labels)| labels.is_empty()) {
        return false;
    }
    let rule = selections.map(|(axis, labels)| {
        (axis.to_owned(), Vec::from_iter(labels.into_iter().map(toml::Value::from)))
    });
    experiment.skip.push(rule.into());
    true
}
