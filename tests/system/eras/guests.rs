//! Nodes that have joined by an invitation, when their network is switched.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::Value;
use synod_localnet::folder::create::run_file;

use super::{confirm, switch};
use crate::outside::{NetDir, get, text};
use crate::support::{Running, program, wait};

/// The folder of a guest.
struct Guest(PathBuf);

impl Guest {
    fn of(net: &NetDir) -> Self {
        Self(net.path.with_file_name("guest"))
    }

    /// Saves an invitation, and returns the command that follows it.
    fn command(&self, invitation: &str) -> String {
        let file = self.0.with_extension("json");
        fs::write(&file, invitation).expect("a writable folder");
        format!("join {} --out {}", file.display(), self.0.display())
    }

    fn start(&self, invitation: &str) -> Running {
        let log = File::create(self.0.with_extension("log")).expect("a writable folder");
        let mut command = Command::new(program());
        command.args(self.command(invitation).split(' ')).env("SYNOD_DIR", self.0.join("none"));
        Running(command.stdout(Stdio::null()).stderr(log).spawn().expect("the program starts"))
    }

    fn api(&self) -> String {
        run_file(&self.0.join("data")).map(|run| run.api.to_string()).unwrap_or_default()
    }

    fn status(&self) -> Value {
        get(&self.api(), "/v1/status")
    }

    async fn wait_confirmed(&self, id: &str) {
        let path = format!("/v1/transactions/{id}");
        wait("the guest to confirm", async || get(&self.api(), &path)["status"] == "confirmed")
            .await;
    }
}

#[tokio::test]
async fn a_guest_is_told_of_a_switch_and_follows_with_its_data_and_a_new_invitation() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus raft");
    let guest = Guest::of(&net);
    let old = net.run("invite").to_string();
    let running = guest.start(&old);
    guest.wait_confirmed(&confirm(&net)).await;
    let peer_id = guest.status()["peer_id"].clone();

    switch(&net, "tendermint");
    let log = || fs::read_to_string(guest.0.with_extension("log")).unwrap_or_default();
    wait("the guest to be told", async || log().contains("needs a new invitation")).await;
    wait("its status to say so", async || guest.status()["waiting"]["for"] == "era").await;
    let sent = net.run(&format!("tx send --from bob --to alice --amount 1 --peer {}", guest.api()));
    drop(running);
    confirm(&net);
    switch(&net, "raft");

    let new = net.run("invite").to_string();
    let changed = guest.command(&new.replace("tendermint", "simplex"));
    assert!(net.refuse(&changed).contains("its eras were changed"));
    let running = guest.start(&new);
    guest.wait_confirmed(text(&sent["id"])).await;
    assert_eq!(guest.status()["peer_id"], peer_id);
    assert_eq!(guest.status()["era"]["number"], 3);
    drop(running);
    assert!(net.refuse(&guest.command(&old)).contains("is in era 3, and cannot go back to era 1"));
}

#[tokio::test]
async fn a_guest_refuses_an_era_that_drops_its_final_block() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus raft");
    let guest = Guest::of(&net);
    let running = guest.start(&net.run("invite").to_string());
    guest.wait_confirmed(&confirm(&net)).await;
    drop(running);
    let genesis = || fs::read(guest.0.join("genesis.toml")).expect("the guest has one");
    let before = genesis();
    net.run("fault wipe peer1");
    assert_eq!(switch(&net, "--at 0 --yes")["terminal_height"], 0);
    let refusal = net.refuse(&guest.command(&net.run("invite").to_string()));
    assert!(refusal.contains("holds block 1 final"), "{refusal}");
    assert_eq!(genesis(), before);
}
