//! The page of the engines' parameters. The names and defaults are those that `synod up` gives each
//! engine, and the meanings are the doc comments of its `Parameters`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use serde_json::Value;
use synod_consensus::engine::{self, EngineType};
use synod_ledger::{EngineFields, Lottery};
use synod_localnet::description::settings::{Consensus, Settings};

use super::root;
use super::text::{Markdown, escape};

pub(super) fn page() -> String {
    let mut page = Markdown::default();
    for about in engine::all() {
        page.heading(2, &format!("`{}`", about.name));
        let rows = rows(about.name);
        let mut further = accepted_names(about.name);
        further.retain(|name| rows.iter().all(|row| row[0] != *name));
        if rows.is_empty() {
            page.paragraph("It has no parameters of its own.");
        } else {
            page.table(["Parameter", "Default", "Meaning"], rows);
        }
        if !further.is_empty() {
            let names = synod_text::list(&further, "and");
            page.paragraph(&format!("It also takes {names}: see the top of this page."));
        }
    }
    page.finish()
}

/// All parameters of a plugin as code spans. Only its error for an unknown one lists them.
fn accepted_names(engine: &str) -> Vec<String> {
    let Some(engine) = EngineType::find(engine).filter(|it| it.is_plugin()) else {
        return Vec::new();
    };
    let unknown = EngineFields::from([("x".to_owned(), Value::from(1))]);
    let error = engine.check(&unknown, 4).expect_err("no engine has `x`").to_string();
    let (_, names) = error.split_once("; it has ").expect("the error lists the parameters");
    names.split(", ").filter(|name| *name != "none").map(|name| format!("`{name}`")).collect()
}

/// The name, the default and the meaning of each parameter of an engine.
fn rows(engine: &str) -> Vec<[String; 3]> {
    let folders = [format!("consensus/src/{engine}"), format!("engines/{engine}/src")];
    let folder = folders.iter().map(|it| root().join(it)).find(|it| it.is_dir());
    // The protocols that only order share a timeout.
    let mut meanings = meanings_of(&root().join("engines/ordering/src"));
    meanings.extend(meanings_of(&folder.expect("the engine has a folder with its name")));
    let row = |(name, default): (String, String)| {
        let meaning = meanings.get(&name).filter(|meaning| !meaning.is_empty());
        let meaning = meaning.unwrap_or_else(|| panic!("{engine}: `{name}` has no comment"));
        [format!("`{name}`"), default, escape(meaning)]
    };
    defaults_of(engine).into_iter().map(row).collect()
}

/// The default of each parameter, in words.
fn defaults_of(engine: &str) -> BTreeMap<String, String> {
    let consensus = Consensus::named(engine).expect("the program has the engine");
    let usual = Settings { consensus, ..Settings::default() };
    let with_parent = Settings { lottery: Lottery::Parent, ..usual.clone() };
    let [usual, with_parent]: [EngineFields; 2] =
        [usual, with_parent].map(|it| it.chain().all_params().expect("the defaults are valid"));
    let default_of = |(name, value): (String, Value)| {
        let mut text = value_text(&value);
        if with_parent[&name] != value {
            text += &format!("; {} with `--lottery parent`", value_text(&with_parent[&name]));
        }
        (name, text)
    };
    usual.into_iter().map(default_of).collect()
}

fn value_text(value: &Value) -> String {
    match value {
        Value::Array(items) if items.is_empty() => "empty".to_owned(),
        Value::String(text) => format!("`{text}`"),
        other => other.to_string(),
    }
}

/// The meanings of the parameters that the files in this folder define.
fn meanings_of(folder: &Path) -> BTreeMap<String, String> {
    let entries = fs::read_dir(folder).expect("the folder can be read");
    let paths = entries.map(|entry| entry.expect("the folder can be read").path());
    let sources = BTreeSet::from_iter(paths)
        .into_iter()
        .filter(|path| path.extension().is_some_and(|it| it == "rs"));
    sources
        .flat_map(|path| meanings_in(&fs::read_to_string(path).expect("the file can be read")))
        .collect()
}

/// The fields of the struct that implements `Parameters` in this source, with their doc comments.
fn meanings_in(source: &str) -> Vec<(String, String)> {
    let body = || {
        let (_, rest) = source.split_once("impl Parameters for ")?;
        let (name, _) = rest.split_once(' ')?;
        let (_, rest) = source.split_once(&format!("struct {name} {{"))?;
        Some(rest.split_once("\n}")?.0)
    };
    let mut meanings = Vec::new();
    let mut comment = Vec::new();
    for line in body().unwrap_or_default().lines().map(str::trim) {
        if let Some(words) = line.strip_prefix("/// ") {
            comment.push(words);
        } else if let Some((field, _)) = line.split_once(": ") {
            let name = field.rsplit(' ').next().unwrap_or(field);
            meanings.push((name.to_owned(), comment.join(" ")));
            comment.clear();
        }
    }
    meanings
}

#[test]
fn a_meaning_is_the_doc_comment_of_a_field_of_parameters() {
    let source = "struct Other {\n    /// No.\n    other: u8,\n}\n\
                  struct Mine {\n    /// One\n    /// two.\n    #[serde(default)]\n    \
                  pub first: u8,\n    /// Three.\n    second: Vec<u8>,\n}\n\
                  impl Parameters for Mine {}";
    let expected = [("first", "One two."), ("second", "Three.")];
    assert_eq!(meanings_in(source), expected.map(|(name, text)| (name.into(), text.into())));
}
