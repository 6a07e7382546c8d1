//! Text files in the encodings in which people save them, and passphrases.

use std::fs::{self, File};
use std::process::{Command, Stdio};

use nix::pty::openpty;
use nix::sys::signal::{Signal, kill};
use nix::sys::termios::{LocalFlags, tcgetattr};
use nix::unistd::Pid;
use serde_json::Value;
use sysinfo::{ProcessRefreshKind, UpdateKind};

use crate::support::{Net, json, processes, program, synod_in, wait};

const SCENARIO: &str = "\
name = 'encoded'
about = 'Grüße'
peers = 3
topology = { kind = 'file', path = 'links.csv' }
links = { regions = 'regions.toml' }
stop = { blocks = 3, time = '10 h' }
";
const LINKS: &str = "Source,Target,Label\n0,1,Grüße\n1,0,\n1,2,\n";
const REGIONS: &str = "\
name = 'grüße'
source = 'made up'
latency-is = 'round-trip'
latency-ms = [[10, 100.2], [100.4, 20]]
jitter = { kind = 'exponential', mean = '5 ms' }
regions = [
  { name = 'north', share = 0.5, upload = '8 Mbit/s', download = '80 Mbit/s' },
  { name = 'south', share = 0.5, upload = '4 Mbit/s', download = '40 Mbit/s' },
]
";

fn utf8(text: &str) -> Vec<u8> {
    text.into()
}

fn marked_utf8(text: &str) -> Vec<u8> {
    format!("\u{feff}{}", text.replace('\n', "\r\n")).into()
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn old_mac(text: &str) -> Vec<u8> {
    text.replace('\n', "\r").into()
}

fn latin(text: &str) -> Vec<u8> {
    text.chars().map(|char| u8::try_from(char).expect("a Latin character")).collect()
}

#[test]
fn a_scenario_and_its_data_files_run_the_same_in_every_encoding() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let run = |encode: fn(&str) -> Vec<u8>| {
        for (name, text) in
            [("scenario.toml", SCENARIO), ("links.csv", LINKS), ("regions.toml", REGIONS)]
        {
            fs::write(folder.path().join(name), encode(text)).expect("the file can be written");
        }
        let file = folder.path().join("scenario.toml");
        let args = ["sim", "run", file.to_str().expect("a path in UTF-8"), "--json"];
        json(&args, &synod_in(folder.path(), &args))["outcome"]["trace_hash"].clone()
    };
    let plain = run(utf8);
    assert!(plain.is_string(), "{plain}");
    for encode in [marked_utf8, utf16, old_mac] {
        assert_eq!(run(encode), plain);
    }
}

#[test]
fn an_experiment_runs_the_same_in_every_encoding() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = |name: &str| folder.path().join(name).to_str().expect("a path in UTF-8").to_owned();
    let printed = synod_in(folder.path(), &["compare", "consensus", "--print"]);
    let experiment = String::from_utf8(printed.stdout).expect("UTF-8 text") + "# Grüße\n";
    let file = path("mine.toml");
    let runs = path("runs");
    let run = |encode: fn(&str) -> Vec<u8>| {
        fs::write(&file, encode(&experiment)).expect("the file can be written");
        let small = [
            "--only",
            "peers=4",
            "--only",
            "engine=pbft",
            "--only",
            "load=5",
            "--repetitions",
            "1",
            "--json",
        ];
        let args = [&["run", &file, "--results", &runs], &small[..]].concat();
        json(&args, &synod_in(folder.path(), &args))["summary"]["cells"].clone()
    };
    let plain = run(utf8);
    assert_eq!(plain.as_array().map(Vec::len), Some(1), "{plain}");
    for encode in [marked_utf8, utf16, old_mac] {
        assert_eq!(run(encode), plain);
    }
}

#[test]
fn files_in_windows_1252_are_refused_with_the_encoding_and_the_promised_exit_code() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = |name: &str| folder.path().join(name).to_str().expect("a path in UTF-8").to_owned();
    fs::write(path("scenario.toml"), SCENARIO).expect("the file can be written");
    fs::write(path("regions.toml"), REGIONS).expect("the file can be written");
    for name in ["latin.toml", "links.csv"] {
        fs::write(path(name), latin("# Grüße\n")).expect("the file can be written");
    }
    let file = path("latin.toml");
    let scenario = path("scenario.toml");
    let cases: [(&[&str], i32); 7] = [
        (&["sim", "run", &file], 3),
        (&["sim", "run", &scenario], 3),
        (&["run", &file], 3),
        (&["up", "--config", &file, "--detach"], 3),
        (&["node", "--config", &file], 3),
        (&["wallet", "import", "frank", "--key-file", &file], 7),
        (&["wallet", "new", "frank", "--passphrase-file", &file], 7),
    ];
    for (args, exit_code) in cases {
        let output = synod_in(&folder.path().join("net"), &[args, &["--json"]].concat());
        assert_eq!(output.status.code(), Some(exit_code), "{args:?}: {output:?}");
        let value: Value =
            serde_json::from_slice(&output.stdout).expect("an error is a JSON value");
        let message = value["error"]["message"].as_str().expect("an error has a message");
        assert!(message.contains("not UTF-8; save it as UTF-8"), "{args:?}: {message}");
    }
}

#[test]
fn an_exported_test_wallet_opens_elsewhere_with_its_new_passphrase() {
    let net = Net::create(1, |_| {});
    let elsewhere = tempfile::tempdir().expect("a temporary folder");
    let path =
        |name: &str| elsewhere.path().join(name).to_str().expect("a path in UTF-8").to_owned();
    let own = path("own.txt");
    let copy = path("alice.json");
    fs::write(&own, "open sesame\n").expect("the file can be written");
    let exported = net.synod(&["wallet", "export", "alice", "--passphrase-file", &own]);
    assert!(exported.status.success(), "{exported:?}");
    fs::write(&copy, exported.stdout).expect("the file can be written");

    let import = ["wallet", "import", "ally", "--key-file", &copy, "--json"];
    json(&import, &synod_in(elsewhere.path(), &import));
    let export = ["wallet", "export", "ally", "--secret", "--passphrase-file", &own, "--json"];
    let secret = json(&export, &synod_in(elsewhere.path(), &export));
    let original = net.synod_json(&["wallet", "export", "alice", "--secret"]);
    assert_eq!(secret["secret_key"], original["secret_key"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_passphrase_prompt_leaves_the_terminal_with_echo() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let terminal = openpty(None, None).expect("the system has terminals");
    let has_echo =
        || tcgetattr(&terminal.slave).expect("a terminal").local_flags.contains(LocalFlags::ECHO);
    assert!(has_echo());
    let input = File::from(terminal.slave.try_clone().expect("the terminal is open"));
    let mut command = Command::new(program());
    command
        .args(["wallet", "new", "frank"])
        .env("SYNOD_DIR", folder.path())
        .env_remove("SYNOD_PASSPHRASE");
    let mut child =
        command.stdin(input).stderr(Stdio::null()).spawn().expect("the program can be started");
    wait("the prompt to hide its input", async || !has_echo()).await;
    kill(Pid::from_raw(child.id() as i32), Signal::SIGINT).expect("the prompt waits");
    let mut code = None;
    wait("the program to end", async || {
        code = child.try_wait().expect("the program was started").map(|status| status.code());
        code.is_some()
    })
    .await;
    assert_eq!(code, Some(Some(8)));
    assert!(has_echo());
}

#[test]
fn nodes_do_not_inherit_the_passphrase() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let synod = |args: &[&str]| {
        let mut command = Command::new(program());
        command
            .args(args)
            .env("SYNOD_DIR", folder.path().join("net"))
            .env("SYNOD_PASSPHRASE", "open sesame");
        json(args, &command.output().expect("the program can be started"))
    };
    let status = synod(&["up", "--nodes", "1", "--detach", "--json"]);
    let all = processes(ProcessRefreshKind::nothing().with_environ(UpdateKind::Always));
    synod(&["down", "--json"]);
    let node = all.processes().values().find(|it| status["peers"][0]["pid"] == it.pid().as_u32());
    let environment = format!("{:?}", node.expect("the node ran").environ());
    assert!(
        environment.contains("SYNOD_DIR=") && !environment.contains("open sesame"),
        "{environment}"
    );
}
