//! `synod attack censor --sim`: one simulated network for each overlay and defence.

use comfy_table::Table;
use serde::Serialize;
use synod_dht::OverlayKind;
use synod_parallel::ParallelMap;
use synod_scenario::Watch;
use synod_scenario::log::searches::SearchResults;
use synod_scenario::overlay::censorship::CensorshipConfig;
use synod_text::counted;

use super::super::{exit, marked};
use super::{CensorArgs, Defence, Output, WITHOUT_KEYS, found, page_of, with_proof_of_work};
use crate::cli::COMMIT;
use crate::cli::signals::workers;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, render};

/// The overlays, and the defences that each run has.
const RUNS: [(OverlayKind, &[Defence]); 6] = [
    (OverlayKind::Chord, &[]),
    (OverlayKind::KademliaLab, &[]),
    (OverlayKind::KademliaLab, &[Defence::Detection]),
    (OverlayKind::KademliaLab, &[Defence::Regions]),
    (OverlayKind::Flood, &[]),
    (OverlayKind::Superpeer, &[]),
];

#[derive(Serialize)]
struct Report {
    attack: &'static str,
    commit: &'static str,
    item: String,
    nodes: u32,
    sybils: u32,
    replicas: u8,
    seed: u64,
    overlays: Vec<Row>,
    is_complete: bool,
}

/// The results of one run.
#[derive(Serialize)]
struct Row {
    overlay: &'static str,
    defences: &'static [Defence],
    searches: u64,
    found: u64,
    /// For each search.
    messages: f64,
    /// For all ids; 0 in an overlay without keys.
    tries: u64,
    /// The searches that tested the item's key, and those of them that raised an alarm.
    inspected: u64,
    alarms: u64,
    /// The tests of keys without Sybils nearby, and those of them that raised an alarm.
    clean: u64,
    false_alarms: u64,
}

pub(super) fn run(shell: Shell, args: &CensorArgs) -> Result<Exit, CommandError> {
    let configs = RUNS.map(|(overlay, defences)| config(args, overlay, defences));
    for config in &configs {
        config.scenario().map_err(|error| CommandError::usage(error.to_string()))?;
    }
    let CensorshipConfig { honest, sybils, replicas, seed, .. } = configs[0];
    let mut report = Report {
        attack: "censor",
        commit: COMMIT,
        item: args.item.as_str().to_owned(),
        nodes: honest,
        sybils,
        replicas,
        seed,
        overlays: Vec::new(),
        is_complete: false,
    };
    let cores = || std::thread::available_parallelism().map_or(1, usize::from);
    let jobs = ParallelMap::new(args.jobs.map_or_else(cores, usize::from));
    let bar = shell.bar(RUNS.len() as u64);
    let simulate =
        |(config, (_, defences)): (CensorshipConfig, (OverlayKind, &'static [Defence]))| {
            let results = config.run(&|| workers::watch() == Watch::Stop);
            results.map(|results| results.map(|results| Row::new(defences, &results)))
        };
    let mut failure = None;
    workers::map(jobs, configs.into_iter().zip(RUNS), simulate, |result| {
        bar.inc(1);
        match result {
            Ok(row) => report.overlays.extend(row),
            Err(error) => failure = Some(error),
        }
    });
    bar.finish_and_clear();
    if let Some(error) = failure {
        return Err(CommandError::usage(error.to_string()));
    }
    report.is_complete = report.overlays.len() == RUNS.len();
    let conclusion = conclusion(&report, args);
    let output = Output { report: &report, id_work_ms: args.id_work.as_millis() };
    let table = table(shell, &report.overlays);
    shell.result(&output, || format!("{}\n\n{conclusion}", render(&table)));
    let found = |it: &Row| found(&it.name(), it.found as f64, it.searches as f64);
    let values = report.overlays.iter().map(found).collect();
    args.page.write(&page_of(&report.item, conclusion, values, table), &output)?;
    Ok(exit(report.is_complete))
}

fn config(args: &CensorArgs, overlay: OverlayKind, defences: &[Defence]) -> CensorshipConfig {
    let mut config = CensorshipConfig::new(args.item.as_str(), overlay);
    config.honest = args.nodes.unwrap_or(config.honest);
    config.replicas = args.replicas.unwrap_or(config.replicas);
    config.sybils = args.sybils.unwrap_or(config.replicas.into());
    config.searches = args.searches.unwrap_or(config.searches);
    config.seed = args.seed;
    config.defences.detection = defences.contains(&Defence::Detection);
    config.defences.regions = defences.contains(&Defence::Regions);
    config
}

impl Row {
    fn new(defences: &'static [Defence], results: &SearchResults) -> Self {
        let attack = results.censorship.as_ref().expect("the run has Sybils");
        Self {
            overlay: results.overlay,
            defences,
            searches: results.asked,
            found: results.found,
            messages: results.messages,
            tries: attack.tries,
            inspected: attack.inspected,
            alarms: attack.detected,
            clean: attack.clean,
            false_alarms: attack.false_alarms,
        }
    }

    fn name(&self) -> String {
        let overlay = OverlayKind::label_of(self.overlay);
        match self.defences {
            [] => overlay.to_owned(),
            _ => format!("{overlay} with {}", self.defence_names()),
        }
    }

    fn defence_names(&self) -> String {
        Vec::from_iter(self.defences.iter().map(|defence| defence.name())).join(", ")
    }
}

fn table(shell: Shell, rows: &[Row]) -> Table {
    let mut table = shell.table(&[
        "OVERLAY",
        "DEFENCE",
        "#SEARCHES",
        "#FOUND",
        "#ALARMS",
        "#MESSAGES PER SEARCH",
        "#TRIES FOR IDS",
    ]);
    let unless = |is_missing, text: String| if is_missing { "-".to_owned() } else { text };
    for row in rows {
        table.add_row([
            OverlayKind::label_of(row.overlay).to_owned(),
            unless(row.defences.is_empty(), row.defence_names()),
            row.searches.to_string(),
            row.found.to_string(),
            unless(row.inspected == 0, row.alarms.to_string()),
            format!("{:.0}", row.messages),
            unless(row.tries == 0, row.tries.to_string()),
        ]);
    }
    table
}

fn conclusion(report: &Report, args: &CensorArgs) -> String {
    let rows = &report.overlays;
    let hidden = rows.iter().filter(|row| row.defences.is_empty() && row.found == 0);
    let hidden = Vec::from_iter(hidden.map(|row| OverlayKind::label_of(row.overlay)));
    let attackers = format!(
        "With {} of a record, {} among {} nodes",
        counted(report.replicas, "replica"),
        counted(report.sybils, "Sybil"),
        report.nodes
    );
    let outcome = match hidden.as_slice() {
        [] if rows.is_empty() => "No run has ended.".to_owned(),
        [] => format!("{attackers} did not hide the item from all searches."),
        names => format!("{attackers} hid the item in {}.", names.join(" and ")),
    };
    let mut lines = vec![marked(&outcome, report.is_complete)];
    for row in rows {
        if row.defences.contains(&Defence::Detection) {
            lines.push(format!(
                "Detection raised an alarm in {} of {} searches, and a false one in {} of {} tests \
                 of other keys.",
                row.alarms, row.searches, row.false_alarms, row.clean
            ));
        }
        if row.defences.contains(&Defence::Regions) {
            lines.push(format!(
                "With regions, which store and ask beyond the Sybils, {} of {} searches found it.",
                row.found, row.searches
            ));
        }
    }
    if report.is_complete {
        lines.push(WITHOUT_KEYS.to_owned());
    }
    // Kademlia's figure, which the paper has too. Chord's differs only by chance.
    if let Some(row) =
        rows.iter().find(|row| row.overlay == OverlayKind::KademliaLab.scenario_name())
    {
        lines.push(format!("The ids for kademlia-lab cost {} tries.", row.tries));
        lines.push(with_proof_of_work(row.tries, args.id_work));
    }
    lines.join("\n")
}
