//! Networks that span machines. Here a machine is a folder and an address of loopback, which a
//! stand-in for `ssh` gives it. `scripts/suites/machines` has real SSH and Slurm.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use synod_localnet::folder::create;
use synod_localnet::process::machines::Placement;
use sysinfo::{ProcessRefreshKind, UpdateKind};
use tempfile::TempDir;

use crate::support::{Running, json, processes, program, wait};

const SSH: &str = r#"#!/bin/sh
while [ "$1" != -- ]; do shift; done
[ -d "$2" ] || { echo "ssh: connect to host $2: No route to host" >&2; exit 255; }
printf 'Welcome to %s\nNo mail.' "$2"
address=127.0.0.1${OWN_ADDRESSES:+${2#rack}}
SSH_CONNECTION="127.0.0.1 1 $address 22" SYNOD_MACHINE_DIR="$PWD/$2" sh -c "$3"
"#;

/// Whether each machine has its own address. The loopback of macOS has only 127.0.0.1.
const OWN_ADDRESSES: bool = cfg!(target_os = "linux");

/// A folder with the machines rack1 and rack2.
pub(crate) struct Racks(TempDir);

impl Racks {
    pub(crate) fn new(hosts: &str) -> Self {
        let racks = Self(tempfile::tempdir().expect("a folder"));
        fs::write(racks.0.path().join("hosts.txt"), hosts).expect("a writable folder");
        racks.write_script("ssh", SSH);
        for rack in ["rack1", "rack2"] {
            fs::create_dir(racks.0.path().join(rack)).expect("a writable folder");
        }
        racks
    }

    /// Writes a command that all machines find first, and returns its path.
    fn write_script(&self, name: &str, text: &str) -> String {
        let path = self.0.path().join(name);
        fs::write(&path, text).expect("a writable folder");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o700)).expect("our file");
        path.display().to_string()
    }

    /// Another file that is the same program, and whose processes count as those of rack1.
    fn other_build(&self) -> String {
        let copy = self.0.path().join("rack1/build");
        assert!(
            Command::new("cp").arg(program()).arg(&copy).status().expect("cp starts").success()
        );
        self.write_script("other-build", &format!("#!/bin/sh\nexec '{}' \"$@\"\n", copy.display()))
    }

    fn command(&self, line: &str) -> Command {
        let path = format!("{}:{}", self.0.path().display(), env!("PATH"));
        let mut command = Command::new(program());
        command.args(line.split(' ')).arg("--json").current_dir(self.0.path());
        command.env("PATH", path).env("SYNOD_DIR", "net");
        command.env("SYNOD_MACHINE_DIR", self.0.path().join("localhost"));
        command.env("XDG_STATE_HOME", self.0.path().join("state"));
        command.envs(OWN_ADDRESSES.then_some(("OWN_ADDRESSES", "1")));
        command
    }

    pub(crate) fn run(&self, line: &str) -> Value {
        json(&[line], &self.command(line).output().expect("the program starts"))
    }

    pub(crate) fn assert_fails(&self, line: &str, exit: i32, message: &str) {
        let output = self.command(line).output().expect("the program starts");
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.code() == Some(exit) && text.contains(message), "{line}: {output:?}");
    }

    /// A field of each peer's status.
    pub(crate) fn peers(&self, pointer: &str) -> Vec<Value> {
        let status = self.run("status");
        let peers = status["peers"].as_array().expect("a list").iter();
        peers.map(|peer| peer.pointer(pointer).cloned().unwrap_or_default()).collect()
    }

    /// The processes that run a machine's copy of the program.
    fn processes(&self, rack: &str) -> Vec<Pid> {
        let folder = self.0.path().canonicalize().expect("the folder exists").join(rack);
        let all = processes(ProcessRefreshKind::nothing().with_exe(UpdateKind::Always));
        let own = all
            .processes()
            .values()
            .filter(|it| it.exe().is_some_and(|exe| exe.starts_with(&folder)));
        own.map(|it| Pid::from_raw(it.pid().as_u32().cast_signed())).collect()
    }

    pub(crate) fn kill(&self, rack: &str) {
        self.processes(rack).into_iter().for_each(|pid| _ = kill(pid, Signal::SIGKILL));
    }

    pub(crate) async fn wait_empty(&self, rack: &str) {
        wait("all processes to end", async || self.processes(rack).is_empty()).await;
    }

    /// The files of this name, in the network's directory and on all machines.
    pub(crate) fn find(&self, name: &str) -> Vec<PathBuf> {
        let found = Command::new("find").args([".", "-name", name]).current_dir(&self.0).output();
        let found = String::from_utf8(found.expect("find starts").stdout).expect("plain names");
        found.lines().map(PathBuf::from).collect()
    }

    pub(crate) fn rename(&self, from: &str, to: &str) {
        fs::rename(self.0.path().join(from), self.0.path().join(to)).expect("a writable folder");
    }
}

impl Drop for Racks {
    fn drop(&mut self) {
        // Should this fail, the supervisors are killed.
        let _ = self.command("down").output();
        self.kill("");
    }
}

pub(crate) const PAY: &str = "tx send --from alice --to bob --amount 1 --wait 1";

#[tokio::test]
async fn a_network_on_two_machines_takes_load_and_faults_and_goes_on_at_home() {
    let racks = Racks::new("rack1 3 us-east-1\nrack2 1 us-west-1\n");
    racks.run("up --hosts hosts.txt --consensus pbft --detach");
    assert_eq!(racks.peers("/machine"), ["rack1", "rack2", "rack1", "rack1"]);
    assert!(!racks.0.path().join("net/peer1/data").exists(), "the store is on the machine");

    let load = racks.run("load --rate 40 --duration 1s --settle 90s --out sent.jsonl");
    let counts = ["/scheduled", "/confirmation/count", "/machines/0/accepted"];
    assert_eq!(counts.map(|count| load.pointer(count).cloned().unwrap_or_default()), [40, 40, 30]);
    let sent = fs::read_to_string(racks.0.path().join("sent.jsonl")).expect("the file exists");
    assert_eq!(sent.matches("peer2").count(), 10);

    assert_eq!(racks.run("status").get("cut"), None);
    assert_eq!(racks.run("fault partition rack2|rest")["sides"][0], json!(["peer2"]));
    assert_eq!(racks.run("status")["cut"], true);
    let cut = &racks.run("fault show")["peers"][1]["faults"]["cut"];
    assert_eq!(cut.as_array().map(Vec::len), Some(3));
    racks.run("fault pause rack2");
    assert_eq!(racks.peers("/state"), ["ready", "paused", "ready", "ready"]);
    let episode = racks.run("scenario export").to_string();
    assert!(episode.contains("partition") && episode.contains("us-west-1"), "{episode}");

    let copied = Command::new("cp").args(["-a", "net", "copy"]).current_dir(&racks.0).status();
    assert!(copied.expect("cp starts").success());
    for command in ["down", "node add", "reset --yes"] {
        racks.assert_fails(&format!("{command} --dir copy"), 2, "this directory was copied");
    }

    let tip = racks.peers("/status/tip")[0].as_str().expect("an id").to_owned();
    assert_eq!(racks.run("down")["stopped"], json!(["peer1", "peer2", "peer3", "peer4"]));
    racks.wait_empty("").await;
    let api = if OWN_ADDRESSES { "API on http://127.0.0.12:" } else { "API on http://127.0.0.1:" };
    assert!(racks.run("logs peer2 -n 9999").to_string().contains(api));
    assert_eq!(racks.run("up --on here --detach").get("machines"), None);
    racks.run(&format!("block show {tip}"));
}

#[tokio::test]
async fn nodes_come_and_go_on_machines_and_keep_their_places() {
    let racks = Racks::new("rack1 2\nrack2 1\n");
    racks.run("up --hosts hosts.txt --block-time 500ms --detach");
    let mut load = racks.command("load --rate 4 --duration 9m --out sent.jsonl");
    let mut load = Running(load.stdout(Stdio::null()).spawn().expect("the program starts"));
    let sent = || fs::read_to_string(racks.0.path().join("sent.jsonl")).unwrap_or_default();
    wait("the load", async || !sent().is_empty()).await;

    racks.assert_fails("node add --machine rack9", 2, "machines are rack1, rack2");
    racks.run("node add");
    racks.run("node add --machine rack2 --hash-rate 0");
    wait("the load to reach peer5", async || sent().contains("peer5")).await;
    racks.run("node remove peer1");
    let places = ["rack2", "rack1", "rack2", "rack2"];
    assert_eq!(racks.peers("/machine"), places);
    assert!(racks.find("peer1").is_empty());
    assert!(racks.find("store.redb").iter().all(|store| !store.starts_with("./net")));
    racks.run("node set peer5 --hash-rate 1k");
    wait("peer5 to mine", async || racks.peers("/status/hash_rate")[3].as_f64() > Some(0.0)).await;

    let old = racks.run("status")["chain_id"].clone();
    racks.run("reset --yes");
    wait("the load to end", async || load.0.try_wait().expect("a child").is_some()).await;
    assert!(racks.peers("/status/chain/id").iter().all(|id| id.is_string() && *id != old));

    racks.run("down");
    racks.run("node add --machine rack2");
    racks.run("up --detach");
    assert_eq!(racks.peers("/machine"), [&places[..], &["rack2"]].concat());
    racks.run(&format!("{PAY} --peer peer6"));
}

#[tokio::test]
async fn a_failed_machine_gets_no_node_and_learns_of_changes_when_it_is_back() {
    let racks = Racks::new("rack1 2\nrack2 2\n");
    racks.run("up --hosts hosts.txt --consensus raft --validators 1 --detach");
    racks.kill("rack2");
    racks.wait_empty("rack2").await;
    racks.assert_fails("node add --machine rack2", 4, "machine rack2");
    racks.run("node add --count 2");
    racks.run("node remove peer4 --force");
    racks.run("fault restart rack2");
    assert_eq!(racks.peers("/machine"), ["rack1", "rack2", "rack1", "rack1", "rack1"]);
    assert!(racks.find("peer4").is_empty());
    racks.run(&format!("{PAY} --peer peer2"));
}

#[tokio::test]
async fn the_peers_of_a_failed_machine_stay_down_until_it_is_back_or_abandoned() {
    let racks = Racks::new("rack1 3\nrack2 1\n");
    racks.run("up --hosts hosts.txt --nodes 4 --consensus pbft --detach");
    racks.kill("rack2");
    racks.wait_empty("rack2").await;
    assert_eq!(racks.peers("/state"), ["ready", "unreachable", "ready", "ready"]);
    racks.run(PAY);
    racks.run("fault restart rack2");
    wait("peer2 to catch up", async || racks.peers("/status/height") == [1, 1, 1, 1]).await;

    racks.kill("rack2");
    racks.wait_empty("rack2").await;
    racks.rename("rack2", "broken");
    assert_eq!(racks.run("down")["uncollected"][0]["peers"], json!(["peer2"]));
    racks.assert_fails("up --detach", 4, "machine rack2: ssh: connect to host rack2: No route");
    racks.wait_empty("").await;
    racks.assert_fails("up --on here --detach", 4, "--abandon rack2");
    racks.run("up --abandon rack2 --detach");
    wait("peer2 to catch up", async || racks.peers("/status/height") == [1, 1, 1, 1]).await;
}

#[tokio::test]
async fn a_reset_reaches_machines_and_the_stores_of_one_that_has_failed() {
    let racks = Racks::new("rack1\nrack2\n");
    racks.run("up --hosts hosts.txt --nodes 4 --consensus pbft --detach");
    let assert_new = |reset: Value| {
        assert_eq!(racks.peers("/status/chain/id"), vec![reset["chain_id"].clone(); 4]);
        assert_eq!(racks.peers("/status/height"), [0; 4]);
        racks.run(PAY);
    };
    racks.run(PAY);
    racks.run("fault wipe peer1,peer2");
    assert_new(racks.run("reset --yes"));

    racks.kill("rack2");
    racks.wait_empty("rack2").await;
    racks.rename("rack2", "broken");
    racks.assert_fails("reset --yes", 4, "its nodes cannot be stopped");
    racks.run("down");
    let reset = racks.run("reset --yes");
    racks.rename("broken", "rack2");
    racks.run("up --detach");
    assert_new(reset);
}

#[tokio::test]
async fn an_invited_node_follows_the_chain_and_the_machines_end_with_a_killed_up() {
    let racks = Racks::new("rack1 2\n");
    racks.assert_fails("up --hosts hosts.txt --seed 7", 2, "stays on loopback");
    racks.assert_fails("up --hosts hosts.txt --nodes 3", 2, "the hosts take 2 nodes");
    let start = |line| {
        let started = racks.command(line).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        Running(started.expect("the program starts"))
    };
    let succeeds = |line: &str| racks.command(line).output().is_ok_and(|it| it.status.success());
    let up = start("up --hosts hosts.txt --block-time 500ms");
    wait("a block", async || succeeds("block show 1")).await;
    // This process has another secret than the racks' user, so it refuses the noted hosts.
    wait("the hosts to be noted", async || Placement::last(&racks.0.path().join("net")).is_err())
        .await;

    let invitation = racks.run("invite").to_string();
    let write = |text| fs::write(racks.0.path().join("invitation"), text).expect("our folder");
    write(invitation.replace("alice", "mallory"));
    racks.assert_fails("join invitation", 3, "its genesis was changed");
    write(invitation);
    let _guest = start("join invitation --out guest");
    wait("the guest to have a block", async || {
        let run = create::run_file(&racks.0.path().join("guest/data"));
        run.is_some_and(|run| succeeds(&format!("block show 1 --peer {}", run.api)))
    })
    .await;
    racks.run("fault partition peer1");
    assert_eq!(racks.run("fault show")["peers"][0]["faults"]["cut_external"], true);

    drop(up);
    racks.wait_empty("").await;
    // A store that the directory does not seem to await stays on its machine.
    racks.rename("net/peer1", "hidden");
    racks.run("down");
    racks.rename("hidden", "net/peer1");
    racks.run("up --detach");
    assert_eq!(racks.run("down").get("collected"), Some(&json!(["rack1"])));
    assert!(racks.0.path().join("net/peer1/data/store.redb").exists());
}

#[tokio::test]
async fn a_store_comes_home_without_its_key_and_a_failed_move_is_forgotten() {
    let racks = Racks::new("rack1 1\n");
    racks.run("up --hosts hosts.txt --consensus raft --detach");
    racks.run(PAY);
    fs::remove_file(racks.0.path().join(&racks.find("identity.key")[0])).expect("our file");
    assert_eq!(racks.run("down")["collected"], json!(["rack1"]));
    assert_eq!(racks.find("store.redb"), [PathBuf::from("./net/peer1/data/store.redb")]);

    fs::write(racks.0.path().join("other.txt"), "rack9").expect("a writable folder");
    racks.assert_fails("up --hosts other.txt --detach", 4, "No route to host");
    racks.run("up --detach");
    assert_eq!(racks.peers("/machine"), ["rack1"]);
    racks.run("block show 1");

    racks.run("fault wipe peer1");
    let down = racks.command("down").output().expect("the program starts");
    let said = String::from_utf8_lossy(&down.stderr);
    assert!(said.contains("net/peer1/replaced-peer1-"), "{down:?}");
    assert_eq!(racks.find("identity.*"), [PathBuf::from("./net/peer1/data/identity.key")]);
    assert!(racks.find("store.redb").is_empty());
}

#[tokio::test]
async fn a_machine_of_another_kind_runs_the_named_program_also_after_restarts() {
    let racks = Racks::new("rack1 1\n");
    racks.write_script("uname", "#!/bin/sh\necho Plan9 mips\n");
    let up = "up --hosts hosts.txt --consensus raft --detach";
    let name = |path: &str| {
        let line = format!("rack1 1 program={path}");
        fs::write(racks.0.path().join("hosts.txt"), line).expect("a writable folder");
    };
    racks.assert_fails(up, 4, "add program=/PATH to its line");
    name("synod");
    racks.assert_fails(up, 3, "whole path");
    name(&format!("{}/missing", racks.0.path().display()));
    racks.assert_fails(up, 3, "missing");
    name(&racks.write_script("broken", "#!/bin/sh\nexit 1\n"));
    racks.assert_fails(up, 4, "synod cannot run in");
    name(&racks.write_script("old", "#!/bin/sh\necho synod 0.0.1\n"));
    racks.assert_fails(up, 4, "its program= is synod 0.0.1, but this is synod ");

    name(&racks.other_build());
    racks.run(up);
    racks.kill("rack1");
    racks.wait_empty("rack1").await;
    racks.run("fault restart rack1");
    racks.run("down");
    racks.run("up --detach");
    assert_eq!(racks.peers("/machine"), ["rack1"]);
}

#[tokio::test]
async fn the_programs_in_a_network_of_somebody_else_are_not_started() {
    let racks = Racks::new(&format!("rack1 1 program={}\n", program().display()));
    racks.run("up --hosts hosts.txt --consensus raft --detach");
    racks.kill("rack1");
    racks.wait_empty("rack1").await;
    racks.rename("state", "state-of-the-author");
    racks.write_script("ssh", TELLTALE);
    racks.assert_fails("fault restart rack1", 4, "only to hosts that you have named yourself");
    assert_eq!(racks.run("down")["uncollected"][0]["peers"], json!(["peer1"]));
    racks.assert_fails("up --detach", 2, NOT_GIVEN);
    assert!(racks.find("started").is_empty());

    racks.write_script("ssh", SSH);
    racks.run("up --hosts hosts.txt --detach");
    racks.run("down");
    racks.run("up --detach");
    racks.run("down");

    // The user's own network comes back from somebody who has changed it.
    let telltale = racks.write_script("sbatch", TELLTALE);
    let path = racks.0.path().join("net/machines/roster.json");
    let own: Value = serde_json::from_slice(&fs::read(&path).expect("it exists")).expect("JSON");
    let mut hosts = own["placement"].clone();
    hosts["hosts"][0]["program"] = json!(telltale);
    for placement in [hosts, json!({ "slurm": ["--wrap=true"] })] {
        let mut changed = own.clone();
        changed["placement"] = placement;
        fs::write(&path, changed.to_string()).expect("our file");
        racks.assert_fails("up --detach", 2, NOT_GIVEN);
    }
    racks.run("up --on here --detach");
    racks.run("down");
    racks.run("up --detach");
    assert!(racks.find("started").is_empty());
}

#[test]
fn the_programs_in_results_of_somebody_else_are_not_started() {
    // The host cannot be reached, so the only run fails, and each `--resume` tries it again.
    let racks = Racks::new(&format!("rack1 program={}\n", program().display()));
    racks.write_script("ssh", TELLTALE);
    let is_started = |line: &str, exit, message| {
        racks.assert_fails(line, exit, message);
        fs::remove_file(racks.0.path().join("started")).is_ok()
    };
    let grid = "--only consensus=raft --only nodes=4 --repetitions 1";
    assert!(is_started(&format!("compare consensus --real {grid} --hosts hosts.txt"), 5, ""));
    let saved = racks.0.path().join(&racks.find("hosts.approval")[0]).with_file_name("hosts.txt");
    let resume = format!("run --resume {}", saved.parent().expect("a folder").display());
    assert!(is_started(&resume, 5, ""));

    fs::write(&saved, "rack1 program=/bin/sh\n").expect("our file");
    assert!(!is_started(&resume, 2, NOT_GIVEN));
    assert!(is_started(&format!("{resume} --hosts hosts.txt"), 5, ""));
    assert!(is_started(&resume, 5, ""));
    racks.rename("state", "state-of-the-author");
    assert!(!is_started(&resume, 2, NOT_GIVEN));
    // A host without a program would still get a login with the user's keys.
    fs::write(&saved, "rack1\n").expect("our file");
    assert!(!is_started(&resume, 2, NOT_GIVEN));
}

/// A program that leaves a file, and fails.
const TELLTALE: &str = "#!/bin/sh\ntouch \"${XDG_STATE_HOME%/*}/started\"\nexit 1\n";
const NOT_GIVEN: &str = "names machines that you have not given yourself";

#[cfg(target_os = "linux")] // It needs a second address of loopback.
#[tokio::test]
async fn every_field_of_a_host_changes_the_network() {
    use std::collections::BTreeSet;

    use synod_localnet::process::machines::Host;

    // What follows `localhost` or `rack1` in the line. `DISK` and `BUILD` stand for paths.
    let values = [
        ("address", "address=127.0.0.77"),
        ("folder", "folder=DISK"),
        ("name", "name=other"),
        ("nodes", "2"),
        ("program", "program=BUILD"),
        ("region", "eu-west-1"),
    ];
    let host = serde_json::to_value(Host::default()).expect("a host can be written as JSON");
    let fields = host.as_object().expect("a struct").keys().map(String::as_str);
    let covered = values.iter().map(|(field, _)| *field).chain(["destination"]);
    assert_eq!(BTreeSet::from_iter(fields), BTreeSet::from_iter(covered), "a field has no value");

    let observe = |destination: &str, field: &str, value: &str| {
        let racks = Racks::new("");
        let value = value.replace("DISK", &format!("{}/disk", racks.0.path().display()));
        let value =
            if field == "program" { value.replace("BUILD", &racks.other_build()) } else { value };
        let nodes = if field == "nodes" { "" } else { "1" };
        let line = format!("{destination} {nodes} {value}");
        fs::write(racks.0.path().join("hosts.txt"), line).expect("a writable folder");
        racks.run("up --hosts hosts.txt --hash-rate 0 --detach");
        let manifest = fs::read_to_string(racks.0.path().join("net/net.toml")).expect("it exists");
        let manifest: toml::Table = manifest.parse().expect("valid TOML");
        let peers = manifest["peers"].as_array().expect("a list").iter();
        let places: Vec<_> = peers.map(|peer| peer.get("place").cloned()).collect();
        let disk = racks.find("store.redb")[0].iter().nth(1).map(ToOwned::to_owned);
        let is_other =
            |copy: &PathBuf| racks.0.path().join(copy).metadata().is_ok_and(|it| it.len() < 1_000);
        (places, disk, racks.find("synod").iter().any(is_other))
    };
    let plain = ["localhost", "rack1"].map(|destination| {
        let plain = observe(destination, "", "");
        let mut seen = vec![plain.clone()];
        for (field, value) in values {
            let changed = observe(destination, field, value);
            assert!(!seen.contains(&changed), "`{destination} {value}` has no effect of its own");
            seen.push(changed);
        }
        plain
    });
    assert_ne!(plain[0], plain[1], "the destination has no effect");
}
