//! Sets real chains side by side. Each has its own size, load and promise, so none is ranked.

use synod_consensus::engine::{Faults, Makers};
use synod_scenario::Scenario;
use synod_scenario::metrics::ChainMetric;
use synod_scenario::theory::{rosenfeld, share_with_forks};
use synod_text::{counted, number, percent};

use super::conditions;
use super::engines::awaited;
use crate::config::RealChain;
use crate::findings::Evidence;
use crate::grid::GridCell;
use crate::summary::{
    Answer, CellSummary, Column, Entry, Metric, PointVerdict, Reproduction, Row, Summary, Table,
};
use crate::{Experiment, format};

/// Opens an answer with the experiment's real chains, if any of them has a result.
pub(super) fn open_with(
    answer: &mut Answer,
    Evidence { summary, experiment, cells, .. }: Evidence<'_>,
) {
    let mut chains = Vec::new();
    for (cell, results) in cells.iter().zip(&summary.cells).filter(|(_, it)| it.runs > 0) {
        let real = experiment.chains.iter().find(|it| Some(&it.case) == cell.values.first());
        if let Some((real, scenario)) = real.zip(cell.scenario()) {
            chains.push(SimulatedChain { real, cell, scenario, results });
        }
    }
    if chains.is_empty() {
        return;
    }
    let runs = conditions::runs(summary, &Vec::from_iter(chains.iter().map(|it| it.cell)));
    answer.chains = chains.iter().map(|chain| chain.real.case.clone()).collect();
    answer.opening.setting = vec!["each chain with its own size, links and load".to_owned()];
    answer.opening.table = Some(overview(summary, experiment, &chains, &answer.published));
    answer.opening.conditions = format!("{CONDITIONS} {}", runs.unwrap_or_default());
    answer.tables.insert(0, traffic(summary, &chains));
}

const CONDITIONS: &str = "Each chain has its own size, links and load, so the table ranks no \
                          protocols. Our figures hold for the nodes that ran, and none is scaled \
                          to the real size.";

/// A cell that stands for a real chain.
struct SimulatedChain<'a> {
    real: &'a RealChain,
    cell: &'a GridCell,
    scenario: &'a Scenario,
    results: &'a CellSummary,
}

const FINALITY: ChainMetric = ChainMetric::ClientLatencyMean;

fn overview(
    summary: &Summary,
    experiment: &Experiment,
    chains: &[SimulatedChain<'_>],
    published: &[Reproduction],
) -> Table {
    let columns = [
        Column::figure("time to finality"),
        Column::essential_text("published"),
        Column::text("waits for"),
        Column::figure("sent by a node"),
        Column::figure("at a load of"),
        Column::figure("our nodes"),
        Column::text("real size"),
        Column::text("an attacker needs"),
        Column::figure("published energy a year"),
    ];
    let entries = |chain: &SimulatedChain<'_>| {
        let rate = chain.scenario.load.as_ref().and_then(|load| load.rate);
        let load = rate.map(|rate| format::payments_per_second(&number(rate)));
        let energy = chain.real.energy.as_ref().map(|it| energy(it.gwh_per_year));
        vec![
            chain.figure(FINALITY),
            Entry::text(&chain.published_finality(published).unwrap_or_default()),
            Entry::text(&awaited(chain.cell).unwrap_or_default()),
            chain.figure(ChainMetric::BytesPerPeerSecond),
            Entry::text(&load.unwrap_or_default()),
            Entry::text(&chain.scenario.peers.to_string()),
            Entry::text(&chain.real.size),
            Entry::text(&chain.attacker()),
            Entry::text(&energy.unwrap_or_default()),
        ]
    };
    Table {
        name: "chains".to_owned(),
        caption: "Real chains".to_owned(),
        notes: notes(experiment, chains),
        ..table(summary, chains, &columns, &entries)
    }
}

/// What limits each row, and where the columns come from that were not measured.
fn notes(experiment: &Experiment, chains: &[SimulatedChain<'_>]) -> Vec<String> {
    let differences = chains.iter().map(|it| it.real).filter(|real| !real.note.is_empty());
    let mut notes = Vec::from_iter(differences.map(|it| format!("{}: {}", it.case, it.note)));
    notes.push(
        "An attacker's need is the protocol's bound for reversing a transaction, and is not \
         measured here."
            .to_owned(),
    );
    let share = experiment.attacker.share;
    for chain in
        chains.iter().filter(|it| it.scenario.chain.engine.about().makers() == Makers::Miners)
    {
        let Some(stale_rate) = chain.results.figure(ChainMetric::StaleRate) else { continue };
        let counts_as = share_with_forks(share, stale_rate.mean);
        notes.push(format!(
            "With {} of the hash power, it still reverses a transaction with {} in {} of its tries \
             (Rosenfeld 2014, at the measured stale rate).",
            percent(share),
            counted(chain.scenario.confirmations, "confirmation"),
            percent(rosenfeld(counts_as, chain.scenario.confirmations)),
        ));
    }
    for energy in chains.iter().filter_map(|chain| chain.real.energy.as_ref()) {
        notes.push(format!(
            "Energy is of the whole real network, as estimated by {}.",
            energy.source
        ));
    }
    notes.dedup();
    notes
}

/// What a node's traffic consists of.
fn traffic(summary: &Summary, chains: &[SimulatedChain<'_>]) -> Table {
    let purposes = [
        ("transactions and their ids", ChainMetric::PaymentBytes),
        ("blocks", ChainMetric::BlockBytes),
        ("proposals and votes", ChainMetric::ConsensusBytes),
        ("synod's certificates", ChainMetric::EndorsementBytes),
        ("maintenance", ChainMetric::UpkeepBytes),
    ];
    let mut columns = Vec::from(purposes.map(|(title, _)| Column::figure(title)));
    columns.push(Column::figure("copies of a transaction"));
    let entries = |chain: &SimulatedChain<'_>| {
        let mean = |metric: ChainMetric| chain.results.figure(metric).map(|it| it.mean);
        let all = mean(ChainMetric::BytesPerPayment).filter(|all| *all > 0.0);
        let share = |metric| Some(format!("{:.0} %", 100.0 * mean(metric)? / all?));
        let shares = purposes.map(|(_, metric)| Entry::text(&share(metric).unwrap_or_default()));
        shares.into_iter().chain([chain.figure(ChainMetric::PaymentCopies)]).collect()
    };
    let note = "Copies are those that a node gets outside of whole blocks and proposals. Messages \
                have synod's encoding, without the headers of TCP and IP.";
    Table {
        name: "traffic".to_owned(),
        caption: "What a node sends".to_owned(),
        notes: vec![note.to_owned()],
        ..table(summary, chains, &columns, &entries)
    }
}

/// A row for each chain, with its labels before its `entries`.
fn table(
    summary: &Summary,
    chains: &[SimulatedChain<'_>],
    columns: &[Column],
    entries: &dyn Fn(&SimulatedChain<'_>) -> Vec<Entry>,
) -> Table {
    let row = |chain: &SimulatedChain<'_>| {
        let labels = chain.cell.values.iter().map(|label| Entry::text(label));
        Row { family: None, entries: labels.chain(entries(chain)).collect() }
    };
    let labels = summary.axes.iter().map(|axis| Column::label(&axis.name));
    Table {
        columns: labels.chain(columns.iter().cloned()).collect(),
        rows: chains.iter().map(row).collect(),
        ..Table::default()
    }
}

impl SimulatedChain<'_> {
    /// It has no short form, because the table would not fit a terminal without intervals either.
    fn figure(&self, id: ChainMetric) -> Entry {
        let Some(figure) = self.results.figure(id) else { return Entry::text("") };
        Entry {
            text: format::estimate(&Metric::of(id), figure),
            mean: Some(figure.mean),
            ..Entry::default()
        }
    }

    /// The published time, and whether ours misses it. Without one, any other miss of the cell.
    fn published_finality(&self, published: &[Reproduction]) -> Option<String> {
        let mut other_miss = None;
        for group in published {
            for point in group.points.iter().filter(|point| point.cell == self.cell.values) {
                let is_missed = point.verdict == PointVerdict::Missed;
                if group.metric == FINALITY.spec().name && group.saturation.is_none() {
                    let derived = if group.derived { " (derived)" } else { "" };
                    let time = format::quantity(&Metric::of(FINALITY), point.published) + derived;
                    return Some(if is_missed { format!("{time}, missed") } else { time });
                } else if is_missed {
                    other_miss = Some("none; other checks fail".to_owned());
                }
            }
        }
        other_miss
    }

    fn attacker(&self) -> String {
        let about = self.scenario.chain.engine.about();
        let percent_max = about.faulty_max(100);
        match (about.makers(), about.faults) {
            (Makers::Miners, _) => "1/2 of the hash power".to_owned(),
            (_, Faults::Crashes) => "one validator".to_owned(),
            (_, faults) if percent_max < faults.faulty_max(100) => {
                format!("over {percent_max} % of the stake")
            }
            (Makers::Stakers, _) | (_, Faults::Minority) => "1/2 of the stake".to_owned(),
            (_, Faults::Byzantine) => "1/3 of the stake".to_owned(),
        }
    }
}

fn energy(gwh: f64) -> String {
    if gwh < 1e3 { format!("{} GWh", number(gwh)) } else { format!("{} TWh", number(gwh / 1e3)) }
}
