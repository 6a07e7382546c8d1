//! One hostile text in every field that takes free text. Each output is read by a real parser,
//! which must find the text again, as text.

#[path = "hostile_text/parsers.rs"]
mod parsers;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;
use synod_dht::OverlayKind;
use synod_localnet::description::NodeId;
use synod_localnet::description::pace::Pace;
use synod_localnet::description::settings::{PlaySettings, Settings};
use synod_localnet::network::Network;
use tempfile::TempDir;

use crate::support::{Net, program};

/// A formula, the markup of every format, four scripts, and control characters.
const HOSTILE: &str = "=1+1,\"a\" '|[b](c) <img src=x> ]]></script> *d* $e$ \\ ßδж节 \
                       \x1b[31m\x07\r\nforged\u{9b}\u{202e}\u{ffff}";
/// What remains for names that are short and have no control codes.
const NAME: &str = "=1 \"<img src=x>\\ ßδж节\u{202e}";
/// Axes are named in any script, with the marks that it needs.
const AXIS: &str = "größe-δ-сеть-节点-नेटवर्क";

/// A folder with a hostile name, in which commands run.
struct Folder {
    path: PathBuf,
    _parent: TempDir,
}

impl Folder {
    fn new() -> Self {
        let parent = tempfile::tempdir().expect("the folder can be created");
        // The file system of macOS refuses code points that are not assigned.
        let path = parent.path().join(HOSTILE.replace(['/', '\u{ffff}'], ""));
        fs::create_dir(&path).expect("the folder can be created");
        Self { path, _parent: parent }
    }

    fn file(&self, name: &str) -> String {
        self.path.join(name).display().to_string()
    }

    /// Writes a file in which `TEXT` stands for the hostile text in quotes, and returns its path.
    fn write(&self, name: &str, text: &str) -> String {
        let text = text.replace("TEXT", &json!(HOSTILE).to_string()).replace("AXIS", AXIS);
        fs::write(self.file(name), text).expect("the file can be written");
        self.file(name)
    }

    /// Runs a command, and returns its exit code and all that it printed, which a terminal must
    /// take as text.
    fn try_run(&self, args: &[&str]) -> (Option<i32>, String) {
        let mut command = Command::new(program());
        command.args(args).current_dir(&self.path).env("SYNOD_DIR", self.file("net"));
        let output = command.env("SYNOD_PASSPHRASE", NAME).output().expect("the program starts");
        let printed = parsers::terminal(&output.stdout);
        if args.contains(&"--json") {
            parsers::json(&printed);
        }
        (output.status.code(), printed + &parsers::terminal(&output.stderr))
    }

    fn run(&self, args: &[&str]) -> String {
        let (code, printed) = self.try_run(args);
        assert_eq!(code, Some(0), "{args:?}: {printed}");
        printed
    }
}

/// Parses a file by its extension, and returns its texts.
fn parse(path: impl AsRef<Path>) -> Vec<String> {
    let path = path.as_ref();
    let bytes = fs::read(path).unwrap_or_else(|error| panic!("{path:?}: {error}"));
    let text = String::from_utf8_lossy(&bytes).into_owned();
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("csv") => parsers::csv(&text),
        Some("html") => parsers::html(&text),
        Some("ipynb") => {
            let notebook: serde_json::Value = serde_json::from_str(&text).expect("it is JSON");
            parsers::markdown(notebook["cells"][0]["source"].as_str().expect("a first cell"))
        }
        Some("json" | "jsonl") => parsers::json(&text),
        Some("md") => parsers::markdown(&text),
        Some("pdf") => parsers::pdf(bytes),
        Some("svg") => parsers::svg(&text),
        Some("toml") => {
            let table: toml::Table = text.parse().expect("the file is TOML");
            parsers::json(&json!(table).to_string())
        }
        _ => Vec::new(),
    }
}

/// Parses all files in a folder and below it.
fn parse_all(folder: &Path) {
    for entry in fs::read_dir(folder).expect("the folder can be read") {
        let path = entry.expect("the folder can be read").path();
        if path.is_dir() { parse_all(&path) } else { drop(parse(&path)) }
    }
}

/// Checks that people can read the hostile text, wherever its lines are broken.
fn assert_shown(place: &str, texts: &[String]) {
    let seen: String = texts.concat().split_whitespace().collect();
    let start = r#"=1+1,"a"'|[b](c)<imgsrc=x>]]></script>*d*$e$\ßδж节\u001b[31m\u0007\r"#;
    assert!(seen.contains(start), "{place} must show the text: {texts:?}");
    assert!(seen.contains(r"forged\u009b\u202e\uffff"), "{place} must show its end: {texts:?}");
}

fn assert_kept(place: &str, texts: &[String], original: &str) {
    assert!(texts.iter().any(|text| text == original), "{place} must have {original:?}: {texts:?}");
}

const EXPERIMENT: &str = "
name = 'hostile'
about = TEXT
repetitions = 2
duration = '10 s'
[scenario]
peers = 4
confirmations = 1
topology = { kind = 'complete' }
links = { delay = '50 ms' }
chain = { block-time = '2 s' }
load = { rate = 1.0 }
places = [{ name = TEXT, peers = [0] }]
[[axes]]
name = 'AXIS'
fields = ['peers']
values = [4, 5]
[[axes]]
name = '-variant'
cases = [{ name = '-1' }, { name = TEXT }]
";

#[test]
fn the_texts_of_an_experiment_stay_text_in_all_its_files() {
    let folder = Folder::new();
    let file = folder.write("experiment.toml", EXPERIMENT);
    let printed = folder.run(&["run", &file, "--jobs", "1", "--results", &folder.file("runs")]);
    assert_shown("the terminal", std::slice::from_ref(&printed));
    let results = folder.file("runs/hostile/latest");
    let page = folder.file("both.html");
    let again = folder.run(&["report", &results, &results, "--record-pages", "--out", &page]);
    for printed in [printed, again] {
        let warning = printed.lines().find(|line| line.starts_with("warning: the font"));
        assert!(
            warning.is_some_and(|line| line.contains('节') && !line.contains('ж')),
            "{printed}"
        );
    }
    assert_shown("the combined page", &parse(&page));
    parse_all(results.as_ref());
    let texts = |name: &str| parse(format!("{results}/{name}"));
    for name in ["costs.csv", "payments.csv", "records.csv", "traffic.csv", "records.jsonl"]
        .into_iter()
        .chain(["experiment.toml", "report.html", "summary.json"])
    {
        for original in [HOSTILE, AXIS, "-variant", "-1"] {
            assert_kept(name, &texts(name), original);
        }
    }
    for name in ["notebook.ipynb", "report.html", "summary.md"]
        .into_iter()
        .chain(["plots/figure-1.pdf", "plots/figure-1.svg"])
    {
        assert_shown(name, &texts(name));
    }
    let is_label = |cell: &String| cell.starts_with("=1+1") && cell.ends_with("\\uffff");
    let labels = texts("summary.md").into_iter().filter(is_label).count();
    assert!(labels >= 3, "the description and two cells of the table must be whole");

    // A comparison names the cells that only one side has.
    let other = folder.file("other");
    folder.run(&["run", &file, "--only=-variant=-1", "--results", &other]);
    let (_, printed) = folder.try_run(&["diff", &results, &format!("{other}/hostile/latest")]);
    assert_shown("the comparison", &[printed]);
}

const SCENARIO: &str = "
name = 'hostile'
about = TEXT
peers = 4
topology = { kind = 'complete' }
links = { regions = 'data/regions.toml' }
places = [{ name = TEXT, peers = [0], region = TEXT }]
stop = { blocks = 3, time = '10 h' }
outputs = { outcome = true, blocks = true }
";
const REGIONS: &str = "
name = TEXT
source = TEXT
latency-is = 'round-trip'
latency-ms = [[10]]
jitter = { kind = 'exponential', mean = '5 ms' }
regions = [{ name = TEXT, share = 1.0, upload = '8 Mbit/s', download = '80 Mbit/s' }]
";

#[test]
fn the_texts_of_a_scenario_stay_text_in_plots_traces_and_recordings() {
    let folder = Folder::new();
    fs::create_dir(folder.file("data")).expect("the folder can be created");
    folder.write("data/regions.toml", REGIONS);
    let file = folder.write("scenario.toml", SCENARIO);
    let [svg, pdf, trace, recording, page, out] =
        ["a.svg", "a.pdf", "trace.json", "run.jsonl", "run.html", "out"].map(|it| folder.file(it));
    assert_shown("the list", &[folder.run(&["sim", "list", &folder.file("")])]);
    folder.run(&["sim", "run", &file, "--json", "--trace", &trace, "--out", &out]);
    folder.run(&["sim", "run", &file, "--spread", &svg, "--record", &recording]);
    let printed = folder.run(&["sim", "run", &file, "--spread", &pdf]);
    assert!(printed.contains("cannot show 节;"), "{printed}");
    folder.run(&["view", &recording, "--export", &page]);
    parse_all(&folder.path);
    for picture in [svg, pdf] {
        assert_shown(&picture, &parse(&picture));
    }
    for file in [recording, page] {
        assert_kept(&file, &parse(&file), HOSTILE);
    }
}

#[test]
fn the_names_of_a_history_stay_text() {
    let folder = Folder::new();
    let cell = format!("\"{}\"", HOSTILE.replace('"', "\"\""));
    let rows = "process,operation,key,value,begin,end\nCELL,write,CELL,CELL,0,1\nb,read,CELL,0,2,3";
    let file = folder.write("history.csv", &rows.replace("CELL", &cell));
    // Nobody has written what is read, so the verdict names the key.
    for format in ["--color=always", "--json"] {
        let (_, printed) = folder.try_run(&["classic", "--history", &file, format]);
        assert!(printed.contains("<img src=x> ]]></script>"), "{printed}");
    }
}

#[test]
fn errors_show_a_refused_text_without_obeying_it() {
    let folder = Folder::new();
    let field = folder.write("field.toml", "TEXT = 1");
    let name = folder.write("name.toml", "name = TEXT\npeers = 4\nstop = { time = '1 s' }");
    let axis = folder.write("axis.toml", &EXPERIMENT.replace("'AXIS'", "TEXT"));
    let lines: [&[&str]; 15] = [
        &[HOSTILE],
        &["classic", HOSTILE],
        &["classic", "paxos", "--set", HOSTILE],
        &["compare", HOSTILE],
        &["diff", HOSTILE, HOSTILE],
        &["new", "engine", HOSTILE],
        &["node", "--config", &field],
        &["run", &axis],
        &["run", &field],
        &["sim", "run", HOSTILE],
        &["sim", "run", &field],
        &["sim", "run", &name],
        &["status"],
        &["up", "--nodes", HOSTILE],
        &["view", HOSTILE, "--export", "page.html"],
    ];
    for line in lines {
        for format in [&["--color", "always"][..], &["--json"]] {
            let (code, printed) = folder.try_run(&[format, line].concat());
            assert!(matches!(code, Some(1..=4)), "{line:?} ended with {code:?}: {printed}");
            assert!(printed.contains("forged"), "{line:?} must name the text: {printed}");
        }
    }
}

#[tokio::test]
async fn the_names_of_peers_items_wallets_and_snapshots_stay_text() {
    let folder = Folder::new();
    let dir = folder.file("net");
    let play = PlaySettings { mine: Pace::OnDemand, seed: None, api_port: None };
    let settings = Settings {
        nodes: 2,
        play: Some(play),
        search: OverlayKind::SEARCHES.to_vec(),
        ..Settings::default()
    };
    let network = Network::create(dir.as_ref(), &settings, program());
    let network = network.expect("the settings are valid");
    let config = fs::read_to_string(network.config_path(NodeId(0))).expect("the file can be read");
    let renamed = config.replace("name = \"peer1\"", &format!("name = {}", json!(NAME)));
    assert_ne!(config, renamed);
    fs::write(network.config_path(NodeId(0)), renamed).expect("the file can be written");
    // Dropping it ends the peers, also if the test fails.
    let _net = Net { network, folder: tempfile::tempdir().expect("the folder can be created") };
    folder.run(&["up", "--detach"]);

    let item = folder.write("item", "content");
    let printed = folder.run(&["put", &item, "--name", NAME, "--keywords", "ßδж节"]);
    assert!(printed.contains("<img src=x>\\ ßδж节\\u202e"), "{printed}");
    let found = folder.run(&["find", "--name", NAME, "--mode", "flood", "--json"]);
    assert_kept("the search", &parsers::json(&found), NAME);
    folder.run(&["find", "--name", NAME, "--mode", "flood"]);
    folder.run(&["wallet", "new", "carl"]);
    folder.run(&["wallet", "show", "carl"]);
    for line in ["status", "peers", "peers --peer peer2", "overlay", "overlay --dot", "logs peer1"]
    {
        folder.run(&line.split(' ').collect::<Vec<_>>());
    }
    let refused: [&[&str]; 7] = [
        &["fault", "pause", HOSTILE],
        &["find", "--name", HOSTILE],
        &["logs", HOSTILE],
        &["put", &item, "--name", HOSTILE],
        &["snapshot", "save", HOSTILE],
        &["tx", "send", "--from", "alice", "--to", HOSTILE, "--amount", "1"],
        &["wallet", "new", HOSTILE],
    ];
    for line in refused {
        let (code, printed) = folder.try_run(line);
        assert!(matches!(code, Some(1..=7)), "{line:?} ended with {code:?}: {printed}");
    }
    folder.run(&["down"]);
}
