//! No command writes over one of its inputs, or writes two outputs to one path.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::support::{Net, program};

/// Each line ends with an option that names an output, and with an input as its value.
const LINES: &str = "\
attack censor song --html net/net.toml
attack double-spend --passphrase-file secret --html secret
attack double-spend --sim --depth-svg net/genesis.toml
attack double-spend --sim --svg net/genesis.toml
attack equivocation --html net/peer1/node.toml
attack flood --html net/peer1/data/identity.key
attack grinding --html net/wallets/passphrase
attack grinding --sim --svg net/net.toml
attack nothing-at-stake --html net/net.toml
attack search --scenario s.toml --out s.toml
attack selfish-mining --html net/net.toml
attack selfish-mining --sim --svg net/net.toml
classic --history times.csv --svg times.csv
classic paxos --example secret --plot secret
classic vector-clocks --of s.toml --record times.csv
classic vector-clocks --of s.toml --svg s.toml
compare consensus --real --hosts secret --results secret
find song --out net/net.toml
join s.toml --out s.toml
load --rate 1 --duration 1s --passphrase-file secret --out secret
load --rate 1 --duration 1s --passphrase-file times.csv --timeline times
node init --from-dir net --out net/genesis.toml
report results --out results/experiment.toml
report results --out results/report.html
run s.toml --results s.toml
sim replay s.toml --seed 1 --set load.times=s-1.json --trace s-1.json
sim run s.toml --record s.toml
sim run s.toml --view --record times.csv
sim run s.toml --spread ./net/../s.toml
sim run s.toml --timeline times
sim run s.toml --seed 1 --set load.times=s-1.json --out .
sim run s.toml --set load.times=s-1.json --trace s-1.json
sim shrink s.toml --seed 1 --out times.csv
tour fork --export net/net.toml
tx sign --from alice --to bob --amount 1 --passphrase-file secret --out secret
view --record net/net.toml
view secret --export secret";

const SCENARIO: &str = r#"
name = "s"
peers = 4
topology.kind = "complete"
links.delay = "50 ms"
chain.engine.kind = "jolteon"
load.times = "times.csv"
stop.time = "5 s"
"#;

#[test]
fn every_option_that_names_an_output_refuses_an_input() {
    let net = prepare();
    let before = contents(net.folder.path());
    for line in LINES.lines() {
        assert_refused(&net, line, &format!("`{}` would write over", last_option(line)));
    }
    assert!(contents(net.folder.path()) == before, "a refused command has changed a file");
    let names: BTreeSet<&str> = LINES.lines().map(last_option).collect();
    let mut command = "";
    for text in include_str!("../../docs/reference/commands.md").lines() {
        if let Some((_, heading)) = text.split_once("# `synod ") {
            command = heading.trim_end_matches('`');
        } else if let Some((option, _)) = text.trim_start_matches("- `").split_once(" <")
            && names.contains(option)
        {
            let is_tried = |line: &str| line.starts_with(command) && last_option(line) == option;
            assert!(LINES.lines().any(is_tried), "no line tries `{command} {option}`");
        }
    }
}

#[test]
fn two_outputs_need_two_paths() {
    let net = prepare();
    for line in [
        "attack double-spend --sim --svg a.svg --depth-svg a.svg",
        "classic paxos --svg a --record ./a",
        "load --rate 1 --duration 1s --out a.csv --timeline a",
        "sim run s.toml --spread a-latency.svg --timeline a",
        "sim run s.toml --seed 2 --out new --trace new/s-2.json",
    ] {
        assert_refused(&net, line, "would both write");
    }
    // The outputs of an earlier command are replaced, also beside the files of a network.
    for _ in 0..2 {
        let output = synod(&net, "sim run s.toml --record net/run.jsonl --out .");
        assert!(output.status.success(), "{output:?}");
    }
}

#[test]
fn a_simulated_attack_says_at_once_what_is_wrong_with_its_files() {
    let net = prepare();
    let attack = "attack double-spend --sim --share 0.3 -z 1";
    let endless = synod(&net, &format!("{attack} --runs 10000000 --csv missing/a.csv"));
    assert!(String::from_utf8_lossy(&endless.stderr).contains("missing/a.csv"), "{endless:?}");
    let bitmap = synod(&net, &format!("{attack} --runs 10 --runs-max 10 --svg a.png"));
    assert!(String::from_utf8_lossy(&bitmap.stderr).contains("a.png will be in SVG"), "{bitmap:?}");
}

fn prepare() -> Net {
    let net = Net::create(1, |settings| settings.wallets.truncate(1));
    fs::create_dir(net.folder.path().join("results")).expect("the folder is writable");
    for (name, text) in [
        ("s.toml", SCENARIO),
        ("times.csv", "time\n1 s\n"),
        ("s-1.json", "time\n1 s\n"),
        ("secret", "open sesame"),
        ("results/experiment.toml", ""),
        ("results/manifest.json", ""),
    ] {
        fs::write(net.folder.path().join(name), text).expect("the folder is writable");
    }
    net
}

fn last_option(line: &str) -> &str {
    line.rsplit(' ').nth(1).expect("the line ends with an option and its value")
}

fn synod(net: &Net, line: &str) -> Output {
    let mut command = Command::new(program());
    command.args(line.split(' ')).current_dir(net.folder.path()).env("SYNOD_DIR", "net");
    command.output().expect("the program can be started")
}

fn assert_refused(net: &Net, line: &str, reason: &str) {
    let output = synod(net, line);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.contains(reason), "{line}: {errors}");
    assert_eq!(output.status.code(), Some(2), "{line}");
}

fn contents(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().flat_map(|entry| contents(&entry.path())).collect(),
        Err(_) => [(path.to_owned(), fs::read(path).expect("the file is readable"))].into(),
    }
}
