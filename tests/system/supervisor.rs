//! `synod up` and `synod down` when commands run at once, are killed, or lose the network's
//! directory.

use std::io::{BufRead as _, BufReader};
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use serde_json::Value;
use synod_localnet::description::NodeId;
use synod_localnet::network::Network;
use synod_localnet::process::system::{PeerProcess, find_peers};
use synod_localnet::query::processes;
use tempfile::TempDir;

use crate::crash::crash_at;
use crate::outside::NetDir;
use crate::support::{Net, Running, json, program, synod_in, wait};

/// A directory for a network, which is stopped when the value is dropped.
struct Scratch {
    base: TempDir,
    dir: PathBuf,
}

impl Scratch {
    fn new() -> Self {
        let base = tempfile::tempdir().expect("a temporary folder");
        let dir = base.path().join("net");
        Self { base, dir }
    }

    fn synod_json(&self, args: &[&str]) -> Value {
        json(args, &synod_in(&self.dir, &[args, &["--json"]].concat()))
    }

    fn peers(&self) -> Vec<PeerProcess> {
        find_peers(&self.base.path().canonicalize().expect("the folder exists").join("net"))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        synod_in(&self.dir, &["down"]);
    }
}

fn spawn(dir: &Path, args: &[&str], output: Stdio) -> Child {
    let mut command = Command::new(program());
    command.args(args).env("SYNOD_DIR", dir).stdout(output);
    command.spawn().expect("the program can be started")
}

/// Runs a script of `sh` with `synod` as its first argument.
fn shell(dir: &Path, script: &str) -> Output {
    let mut command = Command::new("sh");
    command.args(["-c", script, "sh"]).arg(program()).env("SYNOD_DIR", dir).env("NO_COLOR", "1");
    command.output().expect("the shell can be started")
}

#[test]
fn a_first_up_that_is_killed_leaves_no_network_or_a_whole_one() {
    for (point, exists) in [("create/drafted", false), ("start/spawned", true)] {
        let net = NetDir::new();
        crash_at(&net, "up --nodes 2 --detach", point);
        assert_eq!(net.path.exists(), exists, "killed at {point}");
        assert_eq!(net.up("--nodes 2").len(), 2);
        let dir = net.path.canonicalize().expect("the network exists");
        assert_eq!(find_peers(&dir).len(), 2, "killed at {point}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn of_several_first_ups_at_once_one_starts_the_network() {
    let scratch = Scratch::new();
    let started = [(); 3].map(|()| {
        spawn(&scratch.dir, &["up", "--nodes", "2", "--detach", "--json"], Stdio::piped())
    });
    let outputs = started.map(|up| up.wait_with_output().expect("the command ends"));
    let mut codes = outputs.each_ref().map(|output| output.status.code());
    codes.sort_unstable();
    assert_eq!(codes, [Some(0), Some(4), Some(4)], "{outputs:?}");
    assert_eq!(scratch.peers().len(), 2, "the others must not stop the network");
    assert_eq!(
        std::fs::read_dir(scratch.base.path()).expect("the folder exists").count(),
        1,
        "nothing else is left"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_end_with_a_killed_supervisor_even_if_another_command_restarted_them() {
    let scratch = Scratch::new();
    let mut up = spawn(&scratch.dir, &["up", "--nodes", "2", "--json"], Stdio::piped());
    // The first line is written when the network is ready.
    let mut output = BufReader::new(up.stdout.take().expect("a pipe"));
    output.read_line(&mut String::new()).expect("a line");
    scratch.synod_json(&["fault", "restart", "peer1"]);
    up.kill().expect("the supervisor runs");
    up.wait().expect("the supervisor ends");
    wait("the peers to end", async || scratch.peers().is_empty()).await;
    assert_eq!(scratch.synod_json(&["up", "--detach"])["created"], false);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_network_to_play_with_outlasts_its_killed_peers_until_it_is_stopped() {
    let scratch = Scratch::new();
    let args = ["up", "--nodes", "1", "--mine", "on-demand"];
    let mut up = Running(spawn(&scratch.dir, &args, Stdio::piped()));
    let mut lines = BufReader::new(up.0.stdout.take().expect("a pipe")).lines();
    lines.next().expect("the network is ready").expect("a line");
    let network = Network::open(&scratch.dir, program()).expect("the network exists");
    scratch.synod_json(&["snapshot", "save", "start"]);
    for repair in [["fault", "restart", "peer1"], ["snapshot", "revert", "start"]] {
        scratch.synod_json(&["fault", "crash", "peer1"]);
        assert!(processes::awaits_restart(&network));
        scratch.synod_json(&repair);
        assert_eq!(network.running_count(), 1, "{repair:?}");
    }
    scratch.synod_json(&["fault", "crash", "peer1"]);
    assert!(up.0.try_wait().expect("the process can be asked").is_none());
    scratch.synod_json(&["down"]);
    wait("`up` to end", async || up.0.try_wait().is_ok_and(|status| status.is_some())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_end_when_their_directory_is_gone() {
    let net = Net::up(2, |_| {}).await;
    let dir = net.network.dir().to_owned();
    std::fs::rename(&dir, net.folder.path().join("elsewhere"))
        .expect("the directory can be renamed");
    wait("the peers to end", async || find_peers(&dir).is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_network_starts_again_after_another_program_took_a_port() {
    let net = Net::create(2, |_| {});
    let _program =
        TcpListener::bind((Ipv4Addr::LOCALHOST, net.network.nodes()[NodeId(0)].api_port))
            .expect("the port is free");
    let started = net.synod_json(&["up", "--detach"]);
    assert_eq!(started["new_ports"], serde_json::json!(["peer1"]), "{started}");
    wait("the peers to agree", async || net.synod_json(&["status"])["agree"] == true).await;
    net.synod_json(&["down"]);
}

/// Five peers need more open files than the soft limit allows.
#[tokio::test(flavor = "multi_thread")]
async fn a_low_soft_limit_on_open_files_is_raised() {
    let scratch = Scratch::new();
    let output = shell(&scratch.dir, "ulimit -Sn 20; exec \"$1\" up --nodes 5 --detach --json");
    json(&["up"], &output);
}

/// Runs only where a process may have its own `/proc`.
#[test]
fn a_system_without_a_list_of_processes_is_refused_at_once() {
    let scratch = Scratch::new();
    let hide = "unshare --user --map-root-user --mount sh -c 'mount -t tmpfs none /proc && exec \
                \"$@\"' sh";
    if !shell(&scratch.dir, &format!("{hide} true")).status.success() {
        return;
    }
    let output = shell(&scratch.dir, &format!("{hide} \"$1\" up --detach --json"));
    let error: Value = serde_json::from_slice(&output.stdout).expect("the error is JSON");
    assert_eq!(
        (output.status.code(), &error["error"]["code"]),
        (Some(4), &"no_process_list".into()),
        "{error}"
    );
    assert!(!scratch.dir.exists());
}

#[test]
fn the_welcome_names_the_wallets_of_the_network() {
    let scratch = Scratch::new();
    let settings = scratch.base.path().join("settings.toml");
    let text = "nodes = 1\n[[wallets]]\nname = \"zoe\"\namount = \"20\"\ncoins = 2\n";
    std::fs::write(&settings, text).expect("a writable folder");
    let output = synod_in(
        &scratch.dir,
        &["up", "--detach", "--config", settings.to_str().expect("a path in UTF-8")],
    );
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains("synod tx send --from zoe --to miner-peer1 --amount 2 "), "{output:?}");
    assert!(!text.contains("alice"), "{text}");
}
