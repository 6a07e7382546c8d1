//! The page of adversaries, from the schema of scenarios and the engines' declarations.

use std::collections::BTreeMap;

use synod_consensus::engine;
use synod_localnet::description::behaviours;

use super::schema::words;
use super::text::{Markdown, code_list};
use crate::cli::adversaries::describe;

pub(super) fn page() -> String {
    let schema = synod_scenario::config::schema();
    let mut page = Markdown::default();

    page.heading(2, "Validators of pBFT");
    let rows = words(&schema["$defs"]["Vice"]).into_iter();
    page.table(["Adversary", "What it does"], rows.map(|(name, does)| [format!("`{name}`"), does]));

    page.heading(2, "Validators of the other engines");
    page.table(["Adversary", "Engines", "What it does"], plugin_rows());

    page.heading(2, "Any node");
    let rows = words(&schema["$defs"]["Behaviour"]).into_iter().map(|(in_files, does)| {
        let name = behaviours::name(behaviours::named(in_files).expect("it is a behaviour"));
        [format!("`{name}`"), format!("`{in_files}`"), does]
    });
    page.table(["Adversary", "In the action `turn`", "What it does"], rows);
    page.finish()
}

fn plugin_rows() -> Vec<[String; 3]> {
    let mut engines: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for engine in engine::added() {
        for name in engine.adversaries() {
            engines.entry(name).or_default().push(engine.about().name);
        }
    }
    let row = |(name, engines): (&str, Vec<&str>)| {
        let does = describe(engines[0], name);
        let does = does.unwrap_or_else(|| panic!("describe `{name}` in cli/adversaries.rs"));
        let have_all = engines.len() == engine::added().count();
        let engines = if have_all { "all".to_owned() } else { code_list(engines) };
        [format!("`{name}`"), engines, does]
    };
    engines.into_iter().map(row).collect()
}
