//! What people read while a network is in trouble: the reason for which there are no blocks, and
//! what goes on meanwhile.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use synod_localnet::description::settings::{Consensus, Settings};

use crate::support::{Net, PATIENCE, program, wait};

/// Two of four validators are no quorum. The status, and the error of a payment that waits, say so.
#[tokio::test(flavor = "multi_thread")]
async fn a_network_without_a_quorum_says_how_many_validators_are_connected() {
    let mut net = Net::create(4, |settings| settings.consensus = Consensus::of("pbft"));
    net.start(&[0, 1]).await;
    wait("the validators to find each other", async || {
        status_text(&net).contains("no quorum: 2 of 4 validators connected, 3 needed")
    })
    .await;
    let send = [
        "tx",
        "send",
        "--from",
        "alice",
        "--to",
        "bob",
        "--amount",
        "1",
        "--wait",
        "1",
        "--timeout",
        "1s",
    ];
    let output = net.synod(&send);
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(9), "{error}");
    assert!(error.contains("no quorum: 2 of 4 validators connected, 3 needed"), "{error}");

    net.start(&[2, 3]).await;
    wait("the validators to confirm the payment", async || net.status(0).await.height.0 > 0).await;
    wait("the reason to go away", async || {
        let text = status_text(&net);
        text.contains("no transaction is pending") && !text.contains("no quorum")
    })
    .await;
}

/// Validators decide a block seconds before they announce it to each other.
#[tokio::test(flavor = "multi_thread")]
async fn the_peers_of_a_validator_are_listed_with_their_heights() {
    let net = Net::up(4, |settings| settings.consensus = Consensus::of("pbft")).await;
    net.synod_json(&["tx", "send", "--from", "alice", "--to", "bob", "--amount", "1"]);
    let height = net.wait_same_tip(1).await.height.0;
    let peers = net.synod_json(&["peers"]);
    let heights = peers.as_array().expect("a list").iter().map(|peer| peer["height"].as_u64());
    assert_eq!(Vec::from_iter(heights), [Some(height); 3], "{peers:#}");
}

fn status_text(net: &Net) -> String {
    String::from_utf8_lossy(&net.synod(&["status"]).stdout).into_owned()
}

/// A merchant waits while its peer is away, and then delivers payments as before.
#[tokio::test(flavor = "multi_thread")]
async fn a_merchant_goes_on_after_its_peer_has_restarted() {
    let configure = |settings: &mut Settings| settings.block_time = Duration::from_millis(500);
    let net = Net::up(3, configure).await;
    let merchant = RunningCommand::start(
        &net,
        &["merchant", "--address", "bob", "--peer", "peer2", "--confirmations", "1"],
    );
    merchant.wait_for("Watching payments");
    net.synod_json(&["fault", "crash", "peer2"]);
    merchant.wait_for("peer2 does not answer");
    net.synod_json(&[
        "tx", "send", "--from", "alice", "--to", "bob", "--amount", "3", "--peer", "peer1",
    ]);
    net.synod_json(&["fault", "restart", "peer2"]);
    merchant.wait_for("peer2 answers again");
    merchant.wait_for("delivered");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merchant_takes_its_own_change_for_no_payment() {
    let net = Net::up(1, |settings| settings.block_time = Duration::from_millis(200)).await;
    let merchant = RunningCommand::start(&net, &["merchant", "--address", "bob"]);
    merchant.wait_for("Watching payments");
    for (from, to) in [("bob", "carol"), ("alice", "bob")] {
        net.synod_json(&["tx", "send", "--from", from, "--to", to, "--amount", "3", "--wait", "3"]);
    }
    let first = merchant.wait_for("seen");
    assert!(first.contains("  3 coins"), "{first}");
}

/// A `synod` process that is killed when the value is dropped, and the lines that it prints.
struct RunningCommand {
    process: Child,
    lines: Receiver<String>,
}

impl RunningCommand {
    fn start(net: &Net, args: &[&str]) -> Self {
        let mut command = Command::new(program());
        command
            .args(args)
            .env("SYNOD_DIR", net.network.dir())
            .env("NO_COLOR", "1")
            .stdout(Stdio::piped());
        let mut process = command.spawn().expect("the program can be started");
        let output: ChildStdout = process.stdout.take().expect("the output is a pipe");
        let (send, lines) = channel();
        std::thread::spawn(move || {
            // The receiver is gone when the test has ended.
            BufReader::new(output)
                .lines()
                .map_while(Result::ok)
                .try_for_each(|line| send.send(line))
        });
        Self { process, lines }
    }

    /// Reads lines until one begins with `text`, and returns it.
    fn wait_for(&self, text: &str) -> String {
        loop {
            let line = self
                .lines
                .recv_timeout(PATIENCE)
                .unwrap_or_else(|error| panic!("no line `{text}`: {error}"));
            if line.starts_with(text) {
                return line;
            }
        }
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
