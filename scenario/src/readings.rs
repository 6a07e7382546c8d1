//! [`Readings`]: keeps the stored copies of tables as an earlier release read them.
//!
//! Releases up to 0.1.6 guessed columns and decimal marks. A folder of copies without [`FILE`] is
//! theirs, and gets that file when it is first opened. Later releases write it before their copies.
//! The copies and the scenario stay as they are, because the digests of runs cover both.

use std::collections::BTreeMap;
use std::io;

use serde::{Deserialize, Serialize};
use synod_sim::model::{Regions, Topology};
use synod_tables::Choices;
use synod_tables::former::{self, Kind};

use crate::input::SETTINGS_BYTES_MAX;
use crate::{Scenario, network};

/// The name of the file of readings, which lies beside the copies.
pub const FILE: &str = "readings.json";

/// For each kind of table: its names in scenarios, and the same with the choices of its reading.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readings(BTreeMap<String, BTreeMap<String, String>>);

impl Readings {
    /// Adds the former readings of a scenario's tables. `read` returns the text of a file.
    pub fn add_former(
        &mut self,
        scenario: &Scenario,
        read: &dyn Fn(&str) -> io::Result<String>,
    ) -> io::Result<()> {
        for (kind, name) in tables_mut(&mut scenario.clone()) {
            let names = self.0.entry(key(kind).to_owned()).or_default();
            if names.contains_key(name) {
                continue;
            }
            let (path, choices) = Choices::split(name);
            let text = read(path)?;
            let is_toml = text.len() as u64 <= SETTINGS_BYTES_MAX && Regions::parse(&text).is_ok();
            let added = if is_toml { Vec::new() } else { former::choices(kind, &text, choices) };
            let mut settled = name.trim_end_matches(',').to_owned();
            for choice in added {
                settled.push(if settled == path { '#' } else { ',' });
                settled.push_str(&choice);
            }
            names.insert(name.clone(), settled);
        }
        Ok(())
    }

    /// Gives the tables of a scenario their recorded choices.
    pub fn apply(&self, scenario: &mut Scenario) {
        for (kind, name) in tables_mut(scenario) {
            if let Some(settled) = self.0.get(key(kind)).and_then(|names| names.get(name)) {
                name.clone_from(settled);
            }
        }
    }

    /// Parses the text of [`FILE`].
    pub fn parse(text: &str) -> io::Result<Self> {
        serde_json::from_str(text).map_err(io::Error::other)
    }

    /// The text of [`FILE`].
    pub fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).expect("all keys are strings")
    }
}

/// The names of [`Scenario::files_mut`], each with its kind.
fn tables_mut(scenario: &mut Scenario) -> impl Iterator<Item = (Kind, &mut String)> {
    let is_file = |name: &str| network::built_in_names().all(|known| known != name);
    let kinds = [
        scenario.links.regions.as_deref().is_some_and(is_file).then_some(Kind::Latencies),
        matches!(scenario.topology, Topology::File { .. }).then_some(Kind::Edges),
        scenario.load.as_ref().is_some_and(|load| load.times.is_some()).then_some(Kind::Arrivals),
    ];
    kinds.into_iter().flatten().chain(std::iter::repeat(Kind::Stakes)).zip(scenario.files_mut())
}

const fn key(kind: Kind) -> &'static str {
    match kind {
        Kind::Arrivals => "arrivals",
        Kind::Edges => "edges",
        Kind::Latencies => "latencies",
        Kind::Stakes => "stakes",
    }
}
