//! Writes the manual's table of parameters from the code. The names and defaults are those that
//! `synod up` gives each engine, and the meanings are the doc comments of its `Parameters`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::Value;
use synod_consensus::engine;
use synod_ledger::{EngineFields, Lottery};
use synod_localnet::settings::{Consensus, Settings};

use super::{program, root};

/// With this environment variable, the test rewrites the table.
const WRITE: &str = "SYNOD_WRITE_PARAMETERS";
const HEADER: &str = "| Engine | Parameter | Default | Meaning |\n|---|---|---|---|\n";

#[test]
fn the_table_of_parameters_is_that_of_the_engines() {
    let path = root().join("docs/reference/command-line.md");
    let manual = fs::read_to_string(&path).expect("the manual can be read");
    let (before, rest) = manual.split_once(HEADER).expect("the manual has the table");
    let (written, after) = rest.split_once("\n\n").expect("an empty line ends the table");
    let rows = rows().iter().map(Row::text).collect::<Vec<_>>().join("\n");
    if std::env::var_os(WRITE).is_some() {
        let manual = format!("{before}{HEADER}{rows}\n\n{after}");
        fs::write(&path, manual).expect("the manual can be written");
    } else {
        assert!(
            written == rows,
            "run this test with {WRITE}=1, to write to docs/reference/command-line.md:\n{rows}"
        );
    }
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

/// A parameter, with all engines in which it has this default and this meaning.
struct Row {
    engines: Vec<&'static str>,
    name: String,
    default: String,
    meaning: String,
}

impl Row {
    fn text(&self) -> String {
        let Self { engines, name, default, meaning } = self;
        format!("| `{}` | `{name}` | {default} | {meaning} |", engines.join("`, `"))
    }
}

/// The rows, in the order of the engines' names.
fn rows() -> Vec<Row> {
    let _ = program::program();
    let mut engines: Vec<&str> = engine::all().map(|about| about.name).collect();
    engines.sort_unstable();
    let mut rows: Vec<Row> = Vec::new();
    for engine in engines {
        let folders = [format!("consensus/src/{engine}"), format!("engines/{engine}/src")];
        // Other tests may have added engines that the program lacks.
        let Some(folder) = folders.iter().find(|it| root().join(it).is_dir()) else { continue };
        // The protocols that only order share a timeout.
        let mut meanings = meanings_of(&root().join("engines/ordering/src"));
        meanings.extend(meanings_of(&root().join(folder)));
        for (name, default) in defaults_of(engine) {
            let meaning = meanings.remove(&name).filter(|meaning| !meaning.is_empty());
            let meaning = meaning.unwrap_or_else(|| panic!("{engine}: `{name}` has no comment"));
            let is_same = |row: &&mut Row| {
                row.name == name && row.default == default && row.meaning == meaning
            };
            match rows.iter_mut().find(is_same) {
                Some(row) => row.engines.push(engine),
                None => rows.push(Row { engines: vec![engine], name, default, meaning }),
            }
        }
    }
    rows
}

/// The default of each parameter, in words.
fn defaults_of(engine: &str) -> BTreeMap<String, String> {
    let consensus = Consensus::named(engine).expect("the program has the engine");
    let usual = Settings { consensus, ..Settings::default() };
    let with_parent = Settings { lottery: Lottery::Parent, ..usual.clone() };
    let [usual, with_parent]: [EngineFields; 2] =
        [usual, with_parent].map(|it| it.all_params().expect("the defaults are valid"));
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
    let sources = paths.filter(|path| path.extension().is_some_and(|it| it == "rs"));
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
