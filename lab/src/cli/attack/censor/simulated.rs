//! `synod attack censor --sim`: one simulated network for each overlay and defence.

use serde::Serialize;
use synod_dht::OverlayKind;
use synod_experiment::summary::{Answer, Summary};
use synod_parallel::ParallelMap;
use synod_scenario::Watch;
use synod_scenario::log::searches::SearchResults;
use synod_scenario::overlay::censorship::CensorshipConfig;
use synod_text::counted;

use super::super::study::{self, Cell, Value};
use super::super::{exit, marked};
use super::{CensorArgs, Defence, Output, QUESTION, WITHOUT_KEYS, with_proof_of_work};
use crate::cli::COMMIT;
use crate::cli::signals::workers;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::Shell;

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
    let summary = summary(&report, args);
    let output = Output { report: &report, id_work_ms: args.id_work.as_millis() };
    shell.result(&output, || study::text(shell, &summary));
    study::write_page(args.page.html.as_deref(), &summary)?;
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

    fn cell(&self) -> Cell {
        let mut label = OverlayKind::label_of(self.overlay).to_owned();
        for defence in self.defences {
            label += &format!(" with {}", defence.name());
        }
        let alarms = (self.inspected > 0).then_some(self.alarms as f64);
        let tries = (self.tries > 0).then_some(self.tries as f64);
        let values = vec![
            Value::new("searches", "", "the searches for the item", Some(self.searches as f64)),
            Value::new(FOUND, "", "the searches that found the item", Some(self.found as f64)),
            Value::new("alarms", "", "the searches that raised an alarm", alarms),
            Value::new("messages_per_search", "", "the cost of a search", Some(self.messages)),
            Value::new("tries_for_ids", "", "the keys that the attacker drew", tries),
        ];
        Cell { labels: vec![label], runs: 1, values }
    }
}

/// The name of the metric that the figure shows.
const FOUND: &str = "found";

fn summary(report: &Report, args: &CensorArgs) -> Summary {
    let mut answer = Answer { question: QUESTION.to_owned(), ..Answer::default() };
    answer.verdict = conclusion(report, args);
    answer.opening.sentences = answer.verdict[..1].to_vec();
    answer.opening.setting = vec![format!("the item is {}", report.item)];
    answer.panels = vec![FOUND.to_owned()];
    let cells = Vec::from_iter(report.overlays.iter().map(Row::cell));
    study::summary(report.attack, &["overlay"], &cells, answer)
}

/// The outcome, and then the sentences that explain it.
fn conclusion(report: &Report, args: &CensorArgs) -> Vec<String> {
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
    lines
}
