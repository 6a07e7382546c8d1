//! `synod sim run --spread`: a picture of how one block reached the nodes.

use std::collections::BTreeMap;

use synod_plots::{Plot, Series};
use synod_scenario::{Found, Trial};
use synod_sim::World;

/// The share of the nodes that have a typical block on their chain, over time and for each region.
/// The typical block is the one with the median of the mean delays. `None` if the chain has no
/// block that reached half of the nodes.
pub(super) fn plot(world: &World<Trial>) -> Option<Plot> {
    let net = world.net();
    let trial = world.experiment();
    let mut blocks: Vec<&Found> = trial.observed().main_chain().into_iter().skip(1).collect();
    blocks.retain(|block| block.reached_at[0].is_some());
    blocks.sort_by_key(|block| block.waited / block.reached);
    let block = *blocks.get(blocks.len() / 2)?;
    let regions = trial.scenario_plan().links.regions();
    let name_of =
        |peer| regions.map(|regions| regions.regions[usize::from(net.region(peer))].name.clone());
    let mut delays: BTreeMap<String, Vec<Option<f64>>> = BTreeMap::new();
    for peer in net.peers() {
        let delay = block.arrival(peer).map(|at| at.since(block.at).as_secs_f64());
        delays.entry(name_of(peer).unwrap_or_default()).or_default().push(delay);
    }
    let origin = name_of(block.by).map(|region| format!(" in {region}")).unwrap_or_default();
    Some(Plot {
        title: format!(
            "How block {} spread from node {}{origin} to {} nodes",
            block.height.0,
            block.by.0,
            net.len()
        ),
        x: "time since it was made [s]".to_owned(),
        y: "nodes that have it [%]".to_owned(),
        series: delays
            .into_iter()
            .map(|(name, delays)| Series { name, points: Vec::new(), line: steps(&delays) })
            .collect(),
        ..Plot::default()
    })
}

/// The corners of the line that rises with each arrival. `None` is a node that never had the block.
fn steps(delays: &[Option<f64>]) -> Vec<(f64, f64)> {
    let mut arrivals: Vec<f64> = delays.iter().flatten().copied().collect();
    arrivals.sort_by(f64::total_cmp);
    let mut line = vec![(0.0, 0.0)];
    let mut count = 0;
    let percent = |count: usize| 100.0 * count as f64 / delays.len() as f64;
    for step in arrivals.chunks(arrivals.len().div_ceil(STEPS_MAX).max(1)) {
        let at = step[step.len() - 1];
        line.extend([(at, percent(count)), (at, percent(count + step.len()))]);
        count += step.len();
    }
    line
}

/// Finer steps could not be seen.
const STEPS_MAX: usize = 300;
