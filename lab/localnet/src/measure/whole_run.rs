//! Runs a scenario on real nodes from its beginning to its end, with its checks.

use std::collections::BTreeSet;
use std::time::Duration;

use synod_scenario::assumptions::Assumptions;
use synod_scenario::config::Check;
use synod_scenario::log::Stall;

use crate::control::up::StartProgress;
use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::scenario::RealScenario;
use crate::measure::costs::{Extent, MeasuredSpan};
use crate::measure::figures::{self, Scope, WindowCounters};
use crate::measure::{Options, on_network};
use crate::query::fork::Fork;
use crate::query::status::{self, NetworkStatus};
use crate::scenario::RunningScenario;
use crate::scenario::search_meter::RealSearches;

/// The interval between checks of whether the run has ended.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// Runs a scenario with real processes on this machine until its stop rule is met. `on_stage`
/// receives progress messages. The processes end when this function returns or the calling thread
/// ends.
pub async fn run(
    real_scenario: &RealScenario,
    options: &Options<'_>,
    on_stage: impl Fn(String),
) -> Result<MeasuredSpan, LocalnetError> {
    let plan = real_scenario.plan();
    let on_start = |progress| {
        if let StartProgress::Starting { ready } = progress {
            on_stage(format!("{ready} of {} nodes are connected", plan.graph.peer_count()));
        }
    };
    on_network(real_scenario, options, on_start, async |network| {
        // Nodes make blocks while other nodes are still starting, so count from the current height.
        let first_height = status::status(network).await.height_max.map_or(0, |height| height.0);
        let mut run = RunningScenario::begin(network, plan)?;
        run.follow_nodes();
        let before = run.runner.meter.total(run.network).await;
        let from = run.now();
        let shortfall = loop {
            run.advance(plan.stop.time.min(run.now() + LOOK_INTERVAL)).await?;
            run.check_running()?;
            let height = run.seen().height().saturating_sub(first_height);
            let seconds = run.now().0 / 1_000_000_000;
            let blocks =
                if plan.has_chain() { format!(", {height} blocks") } else { String::new() };
            on_stage(format!(
                "{seconds} of at most {} s{blocks}",
                plan.stop.time.0 / 1_000_000_000
            ));
            let shortfall = shortfall(&run, height).await;
            if shortfall.is_none() || run.now() >= plan.stop.time {
                break shortfall;
            }
        };
        let window = from..run.now();
        let ends = [before, run.runner.meter.total(run.network).await];
        let searches = RealSearches::of(&run).map(|it| it.by_overlay).unwrap_or_default();
        let counters = WindowCounters::new(&run, &window, &ends);
        let status = status::status(run.network).await;
        let violation = violation(&run, &status);
        let scope =
            Scope::Whole { is_drained: status.ready_count() > 0 && status.mempool_max() == 0 };
        let seen = run.seen();
        let extent = Extent {
            seconds: window.end.since(window.start).as_secs_f64(),
            blocks: seen.blocks.values().filter(|block| block.height > first_height).count() as u64,
            payments: seen.payments.len() as u64,
        };
        let checks = &real_scenario.scenario().checks;
        let has_height = checks.contains(&Check::Agreement) && plan.stop.blocks != u64::MAX;
        let gossip = run.network.description().deployment.gossip.name();
        let sent = counters.total.sent.iter().map(|(kind, count)| (kind.as_str(), count));
        let measured =
            figures::of_chain(plan, &seen, window, scope, &counters, &Assumptions::default());
        let patience = Stall::patience(&*run.network.chain()?, plan.confirmations);
        Ok(MeasuredSpan {
            wire_bytes: Some(counters.total.wire_bytes),
            figures: measured.figures,
            nodes: measured.log.node_costs(plan),
            searches,
            stall: measured.log.stall(measured.log.window.end, patience),
            failed: violation.filter(|_| !checks.is_empty()).or(shortfall.filter(|_| has_height)),
            ..MeasuredSpan::new(plan, gossip, extent, sent)
        })
    })
    .await
}

/// Returns the reason why the run is not finished, or `None` once the chain has its target height
/// and all honest nodes have the same tip. Ends the load at the target height. An engine that makes
/// blocks only for transactions must also confirm the pending transactions, until the stop time.
async fn shortfall(run: &RunningScenario<'_>, height: u64) -> Option<String> {
    let expected = run.plan.stop.blocks;
    if height < expected {
        return Some(format!("no progress: the chain has height {height}, expected {expected}"));
    }
    run.end_load();
    let status = status::status(run.network).await;
    let honest = NodeId::all().zip(&status.peers).filter(|(index, _)| is_honest(run, *index));
    let running: Vec<_> = honest.map(|(_, peer)| peer).filter(|peer| peer.pid.is_some()).collect();
    let full =
        || running.iter().map(|it| it.status.as_ref()).filter(|it| it.is_none_or(|it| !it.light));
    let tips = full().map(|status| status.map(|status| status.tip)).collect::<BTreeSet<_>>();
    let has_work = run.network.description().chain.consensus.about().is_final()
        && run.now() < run.plan.stop.time
        && full().flatten().any(|status| status.mempool.payments > 0);
    (tips.len() > 1 || has_work)
        .then(|| format!("no agreement: nodes have several tips, the highest at height {height}"))
}

fn violation(run: &RunningScenario<'_>, status: &NetworkStatus) -> Option<String> {
    let honest = NodeId::all().zip(&status.peers).filter(|(index, _)| is_honest(run, *index));
    let statuses = honest.filter_map(|(_, peer)| peer.status.as_ref());
    Some(match Fork::find(&Vec::from_iter(statuses))? {
        Fork::Proven(violation) => violation.error().to_string(),
        Fork::Unproven(conflict) => conflict,
    })
}

fn is_honest(run: &RunningScenario<'_>, index: NodeId) -> bool {
    !run.plan.adversaries.contains_key(&index.peer()) && !run.runner.turned.contains(&index)
}
