//! The engines of `engines/` on real nodes. They are used through the command line alone, as a
//! user's engine would be. `conformance.rs` has what all engines do.

use std::path::PathBuf;

use serde_json::Value;

use crate::support::{json, synod_in, wait};

#[tokio::test]
async fn twins_run_on_a_real_node_and_a_lost_quorum_is_named() {
    let net = Net(tempfile::tempdir().expect("a temporary folder"));
    net.run(&[
        "up",
        "--detach",
        "--nodes",
        "4",
        "--consensus",
        "tendermint",
        "--adversary",
        "peer2=twins",
    ]);
    net.pay("alice", "peer1", "1");
    net.run(&["fault", "crash", "peer2,peer3"]);
    net.pay("bob", "peer1", "0");
    let status = || String::from_utf8_lossy(&synod_in(&net.dir(), &["status"]).stdout).into_owned();
    wait("the reason", async || status().contains("no quorum: 2 of 4 validators connected")).await;
    net.run(&["down"]);
    // A default is no other value.
    net.run(&["up", "--detach", "--param", "timeout-ms=1000"]);
}

#[test]
fn a_wrong_engine_or_parameter_is_named_and_no_network_is_made() {
    for (args, expected) in [
        (&["--consensus", "paxos"][..], "tendermint"),
        (
            &["--consensus", "raft", "--param", "timeout=5"],
            "unknown parameter `timeout`; it has changes, election_timeout_ms",
        ),
        (
            &["--consensus", "slots", "--param", "epoch_slots=1"],
            "`epoch_slots` is 1, but must be 3 to 1024",
        ),
        (&["--consensus", "slots", "--param", "epoch_slots=many"], "`epoch_slots`: invalid type"),
        (&["--consensus", "pbft", "--param", "batch_max=0"], "`batch_max` is 0"),
        (&["--consensus", "pow", "--param", "target=1"], "unknown parameter `target`; it has none"),
    ] {
        let net = Net(tempfile::tempdir().expect("a temporary folder"));
        let output = synod_in(&net.dir(), &[&["up", "--detach"], args].concat());
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            matches!(output.status.code(), Some(2 | 3)) && errors.contains(expected),
            "{args:?}: {errors}"
        );
        assert!(!net.dir().join("net.toml").exists());
    }
}

#[test]
fn a_users_own_gasper_replaces_ours_and_its_network_never_runs_ours() {
    let net = Net(tempfile::tempdir().expect("a temporary folder"));
    let file = net.0.path().join("gasper.py");
    let example = include_str!("../../clients/python/examples/protocols/baton.py");
    std::fs::write(&file, example.replace("name = \"baton\"", "name = \"gasper\""))
        .expect("the folder is writable");
    let own = format!("--protocol={}", file.display());
    // Ours has no timeout.
    net.run(&[&own, "up", "--detach", "--nodes=1", "--consensus=gasper", "--param=timeout_ms=900"]);
    net.run(&["down"]);
    assert_eq!(net.run(&["down"])["stopped"], serde_json::json!([]));
    let refusal = synod_in(&net.dir(), &["up", "--detach"]).stderr;
    let refusal = String::from_utf8_lossy(&refusal);
    assert!(refusal.contains("needs the protocol `gasper`"), "{refusal}");
}

/// A network that `synod up` makes, and that is stopped when the value is dropped.
struct Net(tempfile::TempDir);

impl Net {
    fn dir(&self) -> PathBuf {
        self.0.path().join("net")
    }

    fn run(&self, args: &[&str]) -> Value {
        json(args, &synod_in(&self.dir(), &[args, &["--json"]].concat()))
    }

    fn pay(&self, from: &str, peer: &str, confirmations: &str) -> String {
        let args = [
            "tx",
            "send",
            "--from",
            from,
            "--to",
            "dave",
            "--amount",
            "1",
            "--peer",
            peer,
            "--timeout",
            "90s",
        ];
        self.run(&[&args[..], &["--wait", confirmations]].concat())["id"]
            .as_str()
            .expect("an id")
            .to_owned()
    }
}

impl Drop for Net {
    fn drop(&mut self) {
        synod_in(&self.dir(), &["down"]);
    }
}
