//! The sentence of each kind of caution.

use synod_text::{capitalised, list, percent};

use super::energy;
use crate::findings::cautions::{Caution, Kind};
use crate::findings::{Evidence, Findings, LOSS_MAX};
use crate::folder::Origin;
use crate::format::{self, title};
use crate::precision::RUNS_MAX;
use crate::summary::Summary;

/// The cautions that change the answer and stand beside it, and those about the method.
pub(super) fn sentences(
    evidence: Evidence<'_>,
    findings: &Findings<'_>,
) -> (Vec<String>, Vec<String>) {
    let (mut open, mut folded) = (Vec::new(), Vec::new());
    for caution in &findings.cautions {
        let sentences = match &caution.kind {
            Kind::Unmeasured { metrics, .. } => {
                let headline = evidence.experiment.headline_among(&evidence.manifest.metrics);
                if headline.contains(&metrics[0].name) { &mut open } else { &mut folded }
            }
            // In a built-in comparison, the user has chosen only the labels that `--only` names.
            Kind::Skipped { axis, .. } => {
                let Origin { command, named, .. } = &evidence.manifest.origin;
                let name = &evidence.summary.axes[*axis].name;
                if command.is_empty() || named.contains(name) { &mut open } else { &mut folded }
            }
            Kind::Approximated(_)
            | Kind::BlockDelayOfCommits
            | Kind::Endorsements
            | Kind::Epochs(_)
            | Kind::Saturated(_)
            | Kind::SingleRuns
            | Kind::StakeTies
            | Kind::ThroughputOfWindow => &mut folded,
            _ => &mut open,
        };
        sentences.push(sentence(caution, evidence));
    }
    (open, folded)
}

#[expect(clippy::too_many_lines, reason = "a table of templates")]
fn sentence(caution: &Caution<'_>, Evidence { summary, experiment, .. }: Evidence<'_>) -> String {
    let place = place(summary, &caution.cells);
    match &caution.kind {
        Kind::Approximated(part) => format!("Real nodes only approximate {part}."),
        Kind::AssumedEnergy => {
            format!("Energy is assumed, not measured: {}.", energy::prices(&experiment.energy))
        }
        Kind::BlockDelayOfCommits => format!(
            "The block delay{place} counts from the first commit of a block. It is the spread of \
             the nodes' commits, not the time that a proposal travels."
        ),
        Kind::CapacityByWait => format!(
            "The capacity{place} is where the wait passed its limit, before anything was seen to \
             be saturated. A longer `knee.wait-max` may find more."
        ),
        Kind::CapacityIsLowerBound => format!(
            "The capacity is a lower bound{place}: at higher rates, the wait neither settled nor \
             reached its limit."
        ),
        Kind::CapacityOfWindow => {
            "With `knee.committed`, a capacity depends on the window's length.".to_owned()
        }
        Kind::Endorsements => format!(
            "The traffic{place} includes synod's own certificates of blocks \
             (`endorsement_bytes`), which the papers do not have."
        ),
        Kind::Epochs(slots) => format!(
            "The latency{place} is in proportion to the length of an epoch (`epoch_slots`), which \
             is {slots} slots by default, and 32 in Ethereum."
        ),
        Kind::FailedRuns => format!("Runs failed{place}. The figures leave them out."),
        Kind::FixedTransactionSize => {
            "`load.transaction-bytes` fixes the size of transactions under every scheme.".to_owned()
        }
        Kind::FloodsCutShort => {
            format!(
                "Floods end before they reach every node{place}, which lowers cost and success."
            )
        }
        Kind::LackOfCores => format!(
            "The machine lacked processor time{place}: nodes waited for a core, so their times \
             are too long. Use fewer nodes or an idle machine."
        ),
        Kind::LostTransactions => format!(
            "More than {} of the transactions were refused or never confirmed{place}. Latencies \
             leave them out.",
            percent(LOSS_MAX)
        ),
        Kind::MissingRuns => format!("Runs are missing{place}; `synod run --resume` adds them."),
        Kind::NeverSafe(share) => format!(
            "Transactions are never safe{place}: in at least one run, an attacker with {} of the \
             hash rate or stake would keep up with the honest chain.",
            percent(*share)
        ),
        Kind::NothingConfirmed => format!("No transaction was confirmed{place}."),
        Kind::OtherModels => {
            "Another release began these runs, with other models of the network.".to_owned()
        }
        Kind::OwnBound(reason) => format!("The figures are not the protocol's{place}: {reason}."),
        Kind::PluginReplicas => {
            "Plugins do not follow `replicas`. Those that come with synod keep \
                                 one unsigned copy of a record, which makes them cheaper, and \
                                 makes them lose more under churn."
                .to_owned()
        }
        Kind::PrecisionMissed => {
            format!("{RUNS_MAX} runs were too few for the precision that was asked{place}.")
        }
        Kind::Repeated => format!(
            "All seeds gave the same run{place}, so they count as one. Give the links random \
             delays to see how much it varies."
        ),
        Kind::Saturated(what) => {
            let when = if experiment.knee.is_some() { " just above the capacity" } else { "" };
            format!("Saturated{when}{place}: {what}.")
        }
        Kind::ShortWindow(lack) => format!("The window is too short{place}: {lack}."),
        Kind::SingleRuns => {
            "Single runs have no intervals, so no difference can be told from chance.".to_owned()
        }
        Kind::Skipped { axis, labels } => format!(
            "Not run, because the experiment's `skip` excludes it in this setting: {} {}.",
            summary.axes[*axis].name,
            list(labels, "and")
        ),
        Kind::StaleBlocks => format!(
            "Stale blocks lower the capacity{place}. A longer `chain.block-time` makes fewer stale."
        ),
        Kind::StakeTies => format!(
            "The stale rate{place} includes ties: stakers draw once a second, and two can win in \
             the same second, however fast the links are. A longer `chain.block-time` makes ties \
             rarer."
        ),
        Kind::ThroughputOfWindow => format!(
            "The throughput differs from the offered load{place}, because transactions are \
             confirmed a block or an epoch at a time. That says nothing about capacity."
        ),
        Kind::Unmeasured { metrics, reason } => {
            let titles = Vec::from_iter(metrics.iter().map(|metric| title(metric)));
            format!("There is no figure for {}{place}, because {reason}.", list(&titles, "or"))
        }
        Kind::UntimedSignatures => {
            "Without `processor`, signatures take no time; `compare signatures` has one.".to_owned()
        }
        Kind::Zero(metric) => format!("{}: 0 in all these cases.", capitalised(&title(metric))),
    }
}

/// Some cells in words, after a space. Empty if they are all cells.
fn place(summary: &Summary, cells: &[usize]) -> String {
    let all = summary.cells.iter().enumerate();
    let marked = Vec::from_iter(all.map(|(at, cell)| (&cell.values[..], cells.contains(&at))));
    match format::group(&summary.axes, &marked).into_iter().find(|group| group.value) {
        Some(group) if !group.place.is_empty() => {
            format!(" {}", group.place.replace("otherwise", "in most cells"))
        }
        Some(_) | None => String::new(),
    }
}
