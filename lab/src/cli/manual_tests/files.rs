//! Checks the files that the manual shows with the parsers that read them.

use std::path::Path;

use synod_experiment::{Experiment, grid};
use synod_localnet::description::settings::Settings;
use synod_node::config::{Config, parse_genesis};
use synod_scenario::Scenario;
use toml::{Table, Value};

/// Checks that the text is JSON: one value, or several as `--json` prints them for a stream.
pub(super) fn check_json(text: &str) -> Result<(), String> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<serde_json::Value>();
    values.try_for_each(|value| value.map(drop).map_err(|error| format!("not JSON: {error}")))
}

/// Checks that the text is a file of one of the [`FORMATS`], or a part of one that begins with a
/// comment such as `# Part of a scenario`.
pub(super) fn check_toml(text: &str) -> Result<(), String> {
    let table: Table = text.parse().map_err(|error| format!("not TOML: {error}"))?;
    let is_marked =
        |format: &&Format| text.trim_start().starts_with(&format!("# Part of {}", format.name));
    if let Some(format) = FORMATS.iter().find(is_marked) {
        return check_part(format, &table);
    }
    let mut reasons = "no whole file, and no comment `# Part of ...` at its start".to_owned();
    for format in &FORMATS {
        let Err(reason) = (format.parse)(text) else { return Ok(()) };
        reasons += &format!("\n    as {}: {}", format.name, reason.trim().replace('\n', " "));
    }
    Err(reasons)
}

/// A kind of TOML file that the program reads.
struct Format {
    name: &'static str,
    parse: fn(&str) -> Result<(), String>,
    /// Minimal files. A part must fit into one of them.
    minimal: &'static [&'static str],
}

const FORMATS: [Format; 5] = [
    Format {
        name: "a scenario",
        parse: check_scenario,
        minimal: &[SMALL_SCENARIO, LARGE_SCENARIO, SCENARIO_WITH_REGIONS],
    },
    Format {
        name: "an experiment",
        parse: |text| {
            let experiment = Experiment::parse(text).map_err(|error| error.to_string())?;
            grid::cells(&experiment, text).map(drop).map_err(|error| error.to_string())
        },
        // A part with a `[search]` or an `[attack]` cannot have a `[scenario]`.
        minimal: &[EXPERIMENT, "name = 'minimal'"],
    },
    Format {
        name: "a node's configuration",
        parse: |text| {
            Config::parse(text, Path::new("node.toml")).map(drop).map_err(|error| error.to_string())
        },
        minimal: &["name = 'minimal'\ngenesis = 'genesis.toml'"],
    },
    Format {
        name: "a genesis",
        parse: |text| {
            parse_genesis(text, Path::new("genesis.toml"))
                .map(drop)
                .map_err(|error| error.to_string())
        },
        minimal: &[""],
    },
    Format {
        name: "a network's settings",
        parse: |text| toml::from_str::<Settings>(text).map(drop).map_err(|error| error.to_string()),
        minimal: &[""],
    },
];

const SMALL_SCENARIO: &str = "
name = 'minimal'
peers = 20
links.delay = '50 ms'
stop.time = '24 h'
topology.kind = 'complete'
";

/// For parts that name many peers.
const LARGE_SCENARIO: &str = "
name = 'minimal'
peers = 500
links.delay = '50 ms'
stop.time = '24 h'
topology.kind = 'complete'
";

/// For parts that need regions, which exclude `links.delay`.
const SCENARIO_WITH_REGIONS: &str = "
name = 'minimal'
peers = 500
links.regions = 'bitcoin'
stop.time = '24 h'
topology.kind = 'complete'
";

const EXPERIMENT: &str = "
name = 'minimal'
duration = '10 min'
scenario.peers = 20
scenario.links.delay = '50 ms'
scenario.topology.kind = 'complete'
";

/// Parses a scenario and plans a run, which also checks the names of regions. A scenario that needs
/// other files, or many peers, is only parsed.
fn check_scenario(text: &str) -> Result<(), String> {
    let mut scenario = Scenario::parse(text).map_err(|error| error.to_string())?;
    let needs_file = scenario.files_mut().next().is_some();
    if needs_file || scenario.peers > PLANNED_PEERS_MAX {
        return Ok(());
    }
    scenario.draw_in(scenario.seed, Path::new("")).map(drop).map_err(|error| error.to_string())
}

/// Planning a larger network would slow the test down.
const PLANNED_PEERS_MAX: u32 = 1_000;

fn check_part(format: &Format, part: &Table) -> Result<(), String> {
    let mut reasons = format!("no part of {}", format.name);
    for minimal in format.minimal {
        let mut whole: Table = minimal.parse().expect("the minimal file is TOML");
        merge(&mut whole, part);
        let Err(reason) = (format.parse)(&whole.to_string()) else { return Ok(()) };
        reasons += &format!("\n    {reason}");
    }
    Err(reasons)
}

/// Sets the fields of `part` in `whole`, and keeps the other fields of tables that both have.
fn merge(whole: &mut Table, part: &Table) {
    for (name, value) in part {
        if let (Some(Value::Table(whole)), Value::Table(part)) = (whole.get_mut(name), value) {
            merge(whole, part);
        } else {
            whole.insert(name.clone(), value.clone());
        }
    }
}
