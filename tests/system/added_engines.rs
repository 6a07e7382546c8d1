//! The engines of `engines/` on real nodes. They are used through the command line alone, as a
//! user's engine would be.

use std::path::PathBuf;

use serde_json::Value;

use crate::support::{json, synod_in, wait};

#[tokio::test]
async fn raft_survives_load_a_kill_a_partition_and_a_restart() {
    survive("raft", &["--param", "election-timeout-ms=500"]).await;
}

#[tokio::test]
async fn tendermint_survives_load_a_kill_a_partition_and_a_restart() {
    survive("tendermint", &["--param", "timeout_ms=300"]).await;
}

#[tokio::test]
async fn slots_survive_load_a_kill_a_partition_and_a_restart() {
    let net = survive("slots", &["--block-time", "500ms", "--param", "epoch-slots=3"]).await;
    wait("a final checkpoint", async || {
        let text = String::from_utf8_lossy(&synod_in(&net.dir(), &["status"]).stdout).into_owned();
        text.contains("are final") && !text.contains("height 0 are final")
    })
    .await;
}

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
    net.run(&["fault", "kill", "peer2,peer3"]);
    net.pay("bob", "peer1", "0");
    let status = || String::from_utf8_lossy(&synod_in(&net.dir(), &["status"]).stdout).into_owned();
    wait("the reason", async || status().contains("waits for the votes of two thirds")).await;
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

async fn survive(engine: &str, options: &[&str]) -> Net {
    let net = Net(tempfile::tempdir().expect("a temporary folder"));
    net.run(&[&["up", "--detach", "--nodes", "4", "--consensus", engine], options].concat());
    let load = net.run(&["load", "--rate", "40", "--duration", "3s"]);
    assert!(
        load["accepted"].as_u64() > Some(60) && load["confirmed"] == load["accepted"],
        "{load}"
    );

    // One of them is the leader.
    let mut payments = Vec::new();
    for (killed, other) in
        [("peer1", "peer2"), ("peer2", "peer3"), ("peer3", "peer4"), ("peer4", "peer1")]
    {
        net.run(&["fault", "kill", killed]);
        payments.push(net.pay("alice", other, "1"));
        net.run(&["fault", "restart", killed]);
        net.wait_confirmed(&payments).await;
    }

    net.run(&["fault", "partition", "peer4|rest"]);
    payments.extend([net.pay("bob", "peer4", "0"), net.pay("alice", "peer1", "1")]);
    assert!(!net.is_confirmed(&payments[5], "peer4"), "a payment must not cross the partition");
    net.run(&["fault", "heal"]);
    net.wait_confirmed(&payments).await;

    net.run(&["down"]);
    assert_eq!(net.run(&["up", "--detach"])["consensus"], engine);
    payments.push(net.pay("carol", "peer2", "1"));
    net.wait_confirmed(&payments).await;
    net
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

    fn is_confirmed(&self, id: &str, peer: &str) -> bool {
        let output = synod_in(&self.dir(), &["tx", "show", id, "--peer", peer, "--json"]);
        serde_json::from_slice::<Value>(&output.stdout)
            .is_ok_and(|shown| shown["status"] == "confirmed")
    }

    async fn wait_confirmed(&self, ids: &[String]) {
        for (id, peer) in
            ids.iter().flat_map(|id| ["peer1", "peer2", "peer3", "peer4"].map(|peer| (id, peer)))
        {
            wait(&format!("{peer} to confirm {id}"), async || self.is_confirmed(id, peer)).await;
        }
    }
}

impl Drop for Net {
    fn drop(&mut self) {
        synod_in(&self.dir(), &["down"]);
    }
}
