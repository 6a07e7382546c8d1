//! Output that cannot be written, paths that are no valid text, and commands that are printed to be
//! copied.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use serde_json::Value;

use crate::support::{Net, program};

/// A scenario without miners, which makes no blocks.
const NO_BLOCKS: &str = "\
name = 'idle'
peers = 3
topology = { kind = 'complete' }
links = { delay = '.05 s' }
stop = { time = '1min' }
checks = []
[chain]
block-time = '1000 h'
balance = 1e3
[load]
rate = 1
";

/// Prepares a run of `synod` in `folder`, whose network is `folder/net`.
fn synod(folder: &Path, args: &[impl AsRef<OsStr>]) -> Command {
    let mut command = Command::new(program());
    command
        .current_dir(folder)
        .args(args)
        .env("SYNOD_DIR", "net")
        .env("SYNOD_PASSPHRASE", "word")
        .env("NO_COLOR", "1");
    command
}

fn run(folder: &Path, args: &[impl AsRef<OsStr>]) -> Output {
    synod(folder, args).output().expect("the program can be started")
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| {
        panic!("{error}: {}{}", String::from_utf8_lossy(&output.stdout), stderr(output))
    })
}

/// Commands that need no running network. The first one creates the wallet of the others.
const OFFLINE: [&[&str]; 9] = [
    &["wallet", "new", "alice"],
    &["wallet", "export", "alice"],
    &["wallet", "list", "--json"],
    &["sim", "schema"],
    &["sim", "list", "--json"],
    &["sim", "run", "idle.toml", "--json"],
    &["compare", "consensus", "--print"],
    &["completions", "bash"],
    &["--help"],
];

#[cfg(target_os = "linux")] // Other systems have no /dev/full.
#[test]
fn output_that_cannot_be_written_is_an_error() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("idle.toml"), NO_BLOCKS).expect("a writable folder");
    for args in OFFLINE {
        let full =
            fs::File::options().write(true).open("/dev/full").expect("Linux has this device");
        let output =
            synod(folder.path(), args).stdout(full).output().expect("the program can be started");
        assert_eq!(output.status.code(), Some(10), "{args:?}: {}", stderr(&output));
        assert!(
            stderr(&output).contains("the output could not be written: No space left"),
            "{}",
            stderr(&output)
        );
    }
    // The error that ends a command is not lost either, and decides the exit code.
    let full = fs::File::options().write(true).open("/dev/full").expect("Linux has this device");
    let output = synod(folder.path(), &["status", "--json"])
        .stdout(full)
        .output()
        .expect("the program can be started");
    assert_eq!(output.status.code(), Some(4), "{}", stderr(&output));
    assert!(stderr(&output).contains("there is no network"), "{}", stderr(&output));
}

#[test]
fn a_closed_pipe_is_no_error() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("idle.toml"), NO_BLOCKS).expect("a writable folder");
    for args in OFFLINE {
        let (reader, writer) = std::io::pipe().expect("a pipe");
        drop(reader);
        let output =
            synod(folder.path(), args).stdout(writer).output().expect("the program can be started");
        assert_eq!((output.status.code(), stderr(&output).as_str()), (Some(0), ""), "{args:?}");
    }
}

#[cfg(target_os = "linux")] // The file system of macOS refuses such names.
#[test]
fn paths_that_are_not_utf8_can_be_printed_as_json() {
    let base = tempfile::tempdir().expect("a temporary folder");
    let folder = base.path().join(OsStr::from_bytes(b"caf\xe9 1"));
    fs::create_dir(&folder).expect("a new folder");
    let scenario = folder.join(OsStr::from_bytes(b"idle\xff.toml"));
    fs::write(&scenario, NO_BLOCKS).expect("a writable folder");
    let path = |name: &str| folder.join(name).into_os_string();
    let words = |words: &[&str]| words.iter().map(std::ffi::OsString::from).collect::<Vec<_>>();
    let small = [
        "compare",
        "consensus",
        "--only",
        "peers=4",
        "--only",
        "engine=pbft",
        "--repetitions",
        "1",
        "--results",
    ];
    for args in [
        [words(&["wallet", "new", "alice", "--dir"]), vec![path("net")]].concat(),
        [words(&["wallet", "show", "alice", "--dir"]), vec![path("net")]].concat(),
        [words(&["sim", "list"]), vec![folder.clone().into_os_string()]].concat(),
        [words(&["sim", "run"]), vec![scenario.into_os_string()]].concat(),
        [words(&small), vec![path("runs")]].concat(),
    ] {
        let output = run(base.path(), &[&args[..], &["--json".into()]].concat());
        assert_eq!(output.status.code(), Some(0), "{args:?}: {}", stderr(&output));
        json(&output);
    }
}

#[test]
fn a_run_without_blocks_has_no_figures_of_blocks() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("idle.toml"), NO_BLOCKS).expect("a writable folder");
    let outcome = &json(&run(folder.path(), &["sim", "run", "idle.toml", "--json"]))["outcome"];
    assert_eq!(outcome["chain"]["found"], 0, "{outcome}");
    for figure in [
        "/spread/delay_mean",
        "/spread/delay_percentiles/50",
        "/chain/stale_rate",
        "/chain/block_bytes_mean",
    ] {
        assert_eq!(outcome.pointer(figure), Some(&Value::Null), "{figure}: {outcome}");
    }
    for args in
        [&["sim", "run", "idle.toml"][..], &["sim", "run", "idle.toml", "--seed-range", "1..=2"]]
    {
        let output = run(folder.path(), args);
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(
            output.status.success() && !text.contains("0.000") && !text.contains("NaN"),
            "{args:?}: {text}"
        );
    }
}

#[test]
fn the_highest_seed_is_run_once() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("idle.toml"), NO_BLOCKS).expect("a writable folder");
    let run = json(&run(
        folder.path(),
        &["sim", "run", "idle.toml", "--json", "--seed", "18446744073709551615"],
    ));
    assert_eq!(run["seed"], u64::MAX);
}

/// The commands that continue an experiment and replay a failure are run by a shell as they are
/// printed.
#[test]
fn printed_commands_can_be_copied_from_folders_with_spaces() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let dir = folder.path().join("it's here");
    fs::create_dir(&dir).expect("a new folder");
    // Fails, because there are no blocks.
    let hasty = NO_BLOCKS.replace("stop = {", "stop = { blocks = 3,").replace("checks = []\n", "");
    fs::write(dir.join("hasty.toml"), hasty).expect("a writable folder");
    let output = run(folder.path(), &["sim", "run", "it's here/hasty.toml"]);
    assert_eq!(
        output.status.code(),
        Some(5),
        "{}{}",
        String::from_utf8_lossy(&output.stdout),
        stderr(&output)
    );
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let replay =
        text.lines().find_map(|line| line.strip_prefix("replay: synod ")).expect("a command");
    let script = format!("\"$0\" {replay}");
    let mut shell = Command::new("bash");
    let replayed = shell
        .args(["-c", &script])
        .arg(program())
        .current_dir(folder.path())
        .output()
        .expect("bash runs");
    assert_eq!(replayed.status.code(), Some(5), "{script}: {}", stderr(&replayed));
    assert!(
        String::from_utf8_lossy(&replayed.stdout).contains("reproduced: both runs failed"),
        "{script}"
    );
}

/// Values that people mistype, and values at the limits of types. None of them is an address.
const VALUES: [&[u8]; 18] = [
    b"",
    b" ",
    b"0",
    b"-1",
    b"1",
    b".5",
    b"1e-05",
    b"1e400",
    b"100 ms",
    b"18446744073709551615",
    b"99999999999999999999",
    b"nan",
    b"..",
    b"a=b",
    b"peer1,,peer2|",
    b"all|rest",
    "\u{202e}ü".as_bytes(),
    b"\xff",
];

/// `VALUE` stands for each of [`VALUES`].
const COMMANDS: &str = "\
block show VALUE
chain --limit VALUE
chain --before VALUE
chain --tree --depth VALUE
fault bandwidth peer1 VALUE
fault delay peer1 VALUE
fault loss peer1 VALUE
fault partition VALUE
find VALUE
load --rate 20 --duration 100ms --settle 0 --amount VALUE
load --rate 20 --duration 100ms --settle 0 --fee VALUE
load --rate 20 --duration 100ms --settle 0 --wallets VALUE
logs peer1 -n VALUE
logs VALUE
mempool --limit VALUE
merchant --address bob --for 1ms --risk VALUE
merchant --address VALUE --for 1ms
put VALUE
put --remove VALUE
sim run VALUE
sim replay VALUE --seed 1
stake lock --wallet alice --amount VALUE
tx list --blocks VALUE
tx list --limit VALUE
tx send --from alice --to bob --amount VALUE
tx send --from alice --to bob --amount 1 --fee VALUE
tx send --from alice --to VALUE --amount 1
tx show VALUE
wallet balance VALUE
wallet new VALUE
wallet show VALUE";

#[tokio::test(flavor = "multi_thread")]
async fn no_argument_makes_a_command_panic() {
    assert_no_panic(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_sixth_of_the_arguments_makes_a_command_panic() {
    assert_no_panic(6).await;
}

/// Gives each command one of every `step` values, and the next command others.
async fn assert_no_panic(step: usize) {
    let net = Net::up(2, |_| {}).await;
    for (number, line) in COMMANDS.lines().enumerate() {
        for value in VALUES.into_iter().skip(number % step).step_by(step) {
            let word =
                |word| if word == "VALUE" { OsStr::from_bytes(value) } else { OsStr::new(word) };
            let args: Vec<&OsStr> =
                line.split(' ').map(word).chain([OsStr::new("--json")]).collect();
            let mut command = synod(net.folder.path(), &args);
            let output = command.stdin(Stdio::null()).output().expect("the program can be started");
            assert!(output.status.code().is_some_and(|code| code <= 10), "{args:?}: {output:?}");
            assert!(!stderr(&output).contains("panicked"), "{args:?}: {}", stderr(&output));
            let values = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
            assert!(
                values.map(|value| value.is_ok()).reduce(|one, other| one && other) == Some(true),
                "{args:?}: {output:?}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_can_be_copied_from_tables() {
    let net = Net::up(1, |_| {}).await;
    let sent = net.synod_json(&[
        "tx", "send", "--from", "alice", "--to", "bob", "--amount", "1", "--wait", "1",
    ]);
    let payment = sent["id"].as_str().expect("an id");
    let block = sent["block"].as_str().expect("an id");
    let table = net.synod(&["chain", "--limit", "200"]);
    assert!(String::from_utf8_lossy(&table.stdout).contains(&block[..12]), "{table:?}");
    assert_eq!(net.synod_json(&["block", "show", &block[..12]])["id"], block);
    assert_eq!(net.synod_json(&["tx", "show", &payment[..12]])["id"], payment);
    let unknown = net.synod(&["tx", "show", "0123456789abcdef", "--json"]);
    assert_eq!(
        (unknown.status.code(), &json(&unknown)["error"]["code"]),
        (Some(1), &"unknown_transaction".into())
    );
}
