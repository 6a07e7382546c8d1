//! What in the figures follows from a setting, from synod or from the way of measuring, and could
//! be taken for a property of the protocol.

use std::collections::BTreeMap;

use synod_consensus::engine::Makers;
use synod_scenario::config::GossipConfig;
use synod_scenario::metrics::ChainMetric;
use synod_text::list;

use super::lineup::{Lineup, Member};
use super::{LOSS_MAX, place_of};
use crate::grid::GridCell;
use crate::summarise::Runs;
use crate::summary::{Metric, Platform, Summary};

/// Notes on the metrics that the experiment shows.
pub(super) fn notes(lineup: &Lineup<'_>, cells: &[GridCell], shown: &[&Metric]) -> Vec<String> {
    let summary = lineup.summary;
    let notes = [
        (ChainMetric::BytesPerPayment, certificates(lineup, cells)),
        (ChainMetric::PaymentsPerSecond, short_windows(summary, cells)),
        (ChainMetric::ClientLatencyP50, epochs(summary, cells)),
        (ChainMetric::StaleRate, ties(summary, cells)),
        (ChainMetric::BlockDelayP50, spread_of_commits(summary, cells)),
    ];
    let is_shown = |id: ChainMetric| shown.iter().any(|metric| metric.id == Some(id.into()));
    notes.into_iter().filter_map(|(id, note)| note.filter(|_| is_shown(id))).collect()
}

/// The share of a gossip mesh's announcements in the traffic.
pub(super) fn announcements(lineup: &Lineup<'_>, runs: &Runs<'_>) -> Option<String> {
    let shares = shares(lineup, &|member| {
        let GossipConfig::Mesh(_) = member.cell.scenario()?.gossip else { return None };
        let (mut announced, mut all) = (0, 0);
        for record in runs.get(&member.cell.values[..])? {
            announced += record.sent.get("ihave").map_or(0, |sent| sent.bytes);
            all += record.sent.values().map(|sent| sent.bytes).sum::<u64>();
        }
        Some(announced as f64 / all as f64)
    })?;
    Some(format!(
        "Gossip also announces ids (IHAVE). {shares} The settings `gossip.gossip-beats` and \
         `gossip.degree` therefore shape these costs, their growth with the nodes, and the load at \
         which their order changes."
    ))
}

fn certificates(lineup: &Lineup<'_>, cells: &[GridCell]) -> Option<String> {
    let shares = shares(lineup, &|member| {
        let mean = |id: ChainMetric| Some(lineup.summary.cells[member.index].figure(id)?.mean);
        Some(mean(ChainMetric::EndorsementBytes)? / mean(ChainMetric::BytesPerPayment)?)
    })?;
    let mut note = format!(
        "The traffic includes synod's own certificates of blocks (endorsements), which the papers \
         do not have. {shares}"
    );
    let mut scenarios = cells.iter().filter_map(GridCell::scenario);
    if scenarios.all(|scenario| !scenario.chain.aggregates_certificates()) {
        note += " Signatures are not aggregated (`chain.certificates`).";
    }
    Some(note)
}

/// A sentence on the members' shares of the bytes. `None` if all are below one per cent.
fn shares(lineup: &Lineup<'_>, share: &dyn Fn(&Member<'_>) -> Option<f64>) -> Option<String> {
    let clause = |member: &Member<'_>| {
        let percent = 100.0 * share(member).filter(|share| *share >= 0.01)?;
        let name = lineup.compared.map(|_| format!(" for {}", member.label));
        Some(format!("{percent:.0} %{}", name.unwrap_or_default()))
    };
    let clauses = Vec::from_iter(lineup.members.iter().filter_map(clause));
    let place = lineup.place(None);
    (!clauses.is_empty())
        .then(|| format!("Their share of the bytes{place} is {}.", list(&clauses, "and")))
}

/// Where the throughput is far from a load that was confirmed in the end.
fn short_windows(summary: &Summary, cells: &[GridCell]) -> Option<String> {
    let gap = |at: usize| {
        cells[at].scenario().filter(|it| !it.chain.engine.about().is_final())?;
        let mean = |id: ChainMetric| summary.cells[at].figure(id).map(|it| it.mean);
        mean(ChainMetric::UnconfirmedShare).filter(|share| *share <= LOSS_MAX)?;
        let ratio = mean(ChainMetric::PaymentsPerSecond)? / mean(ChainMetric::OfferedPerSecond)?;
        Some((ratio - 1.0).abs()).filter(|gap| gap.is_finite() && *gap > GAP_MAX)
    };
    let percent = 100.0 * (0..cells.len()).filter_map(gap).reduce(f64::max)?;
    (summary.place == Platform::Simulated).then(|| {
        format!(
            "The throughput differs from the offered load by up to {percent:.0} % where \
             transactions are confirmed a block or an epoch at a time. A short window cuts across \
             these, so such a difference alone says nothing about capacity."
        )
    })
}

/// A throughput that is closer to the load needs no explanation.
const GAP_MAX: f64 = 0.1;

fn epochs(summary: &Summary, cells: &[GridCell]) -> Option<String> {
    let default_slots = |at: usize| {
        let about = cells[at].scenario()?.chain.engine.about();
        about.complete_params(&BTreeMap::new()).ok()?.get("epoch_slots")?.as_u64()
    };
    let slots = (0..cells.len()).find_map(default_slots)?;
    let place = place_of(summary, &|at| default_slots(at) == Some(slots))?;
    Some(format!(
        "The latency{place} is in proportion to the length of an epoch (`epoch_slots`), which is \
         {slots} slots by default, and 32 in Ethereum."
    ))
}

fn ties(summary: &Summary, cells: &[GridCell]) -> Option<String> {
    let place = place_of(summary, &|at| {
        cells[at].scenario().is_some_and(|it| it.chain.engine.about().makers() == Makers::Stakers)
    })?;
    Some(format!(
        "The stale rate{place} includes ties: stakers draw once a second, and two can win in the \
         same second, however fast the links are. A longer `chain.block-time` makes ties rarer."
    ))
}

fn spread_of_commits(summary: &Summary, cells: &[GridCell]) -> Option<String> {
    let place = place_of(summary, &|at| {
        cells[at].scenario().is_some_and(|it| it.chain.engine.about().is_final())
    })?;
    Some(format!(
        "The block delay{place} counts from the first commit of a block. It is the spread of the \
         nodes' commits, not the time that a proposal travels."
    ))
}
