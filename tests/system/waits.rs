//! Scripts wait for states with `synod wait`, and people follow them with `synod logs`.

use std::net::TcpListener;
use std::process::Stdio;

use serde_json::json;

use crate::outside::{NetDir, list, text};
use crate::support::{synod_in, wait};

/// The messages of all nodes' logs, each after its node's name.
fn log_of(net: &NetDir, options: &str) -> Vec<String> {
    let log = net.run(&format!("logs -n 9999 {options}"));
    let line = |entry: &serde_json::Value| {
        let message = text(&entry["line"]).split_once(": ").unwrap_or_default().1;
        format!("{} {message}", text(&entry["peer"]))
    };
    list(&log["entries"]).iter().map(line).collect()
}

#[tokio::test]
async fn a_partition_is_mined_on_both_sides_healed_awaited_and_logged() {
    let net = NetDir::new();
    net.up("--nodes 4 --mine on-demand");
    net.run("mine");
    net.run("fault partition peer1,peer2|rest");
    net.run("mine 2");
    let mined = net.run("mine 3 --peer peer4");
    let missing = net.refuse("wait agreement --timeout 0s");
    assert!(missing.contains("peer1 is on another branch than peer3"), "{missing}");
    let missing = net.refuse("wait height 4 --timeout 0s");
    assert!(missing.contains("peer2 has the height 3; blocks are made on demand"), "{missing}");
    assert_eq!(net.run("wait height 4 --peer peer3,peer4")["peers"], json!(["peer3", "peer4"]));

    net.run("fault heal");
    let agreed = net.run("wait agreement");
    assert_eq!((&agreed["height"], &agreed["tip"]), (&json!(4), &mined["blocks"][2]["id"]));

    let log = log_of(&net, "");
    let position = |start: &str, part: &str| {
        let found = log.iter().position(|line| line.starts_with(start) && line.contains(part));
        found.unwrap_or_else(|| panic!("no `{start}` in {log:#?}"))
    };
    let cut = position("peer1 faults: cut off from", "peer3");
    let mined = position("peer4 new tip", "height=");
    assert!(cut < position("peer1 reorganised", "blocks 2 to 3"), "{log:#?}");
    assert!(mined < position("peer4 all faults have ended", ""), "{log:#?}");
    assert!(!log_of(&net, "--level warn").iter().any(|line| line.contains("new tip")));
    // The last of several quick tips is logged, although no further event comes.
    let has_last_tip = |line: &String| line.starts_with("peer4 new tip height=4");
    wait("the last tip in the log", async || log_of(&net, "").iter().any(has_last_tip)).await;
}

#[test]
fn validators_are_awaited_through_a_lost_quorum_and_a_switch() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft");
    net.run("wait quorum");
    assert!(net.refuse("wait quorum --peer peer1").contains("leave out `--peer`"));
    net.run("fault crash peer3,peer4");
    let missing = net.refuse("wait quorum --timeout 0s");
    assert!(missing.contains("synod fault restart peer3,peer4"), "{missing}");
    let sent = net.run("tx send --from alice --to bob --amount 1");
    let id = &text(&sent["id"])[..12];
    let missing = net.refuse(&format!("wait tx {id} --timeout 0s --peer peer1,peer3"));
    assert!(missing.contains("peer3"), "{missing}");

    net.run("fault restart peer3,peer4");
    assert_eq!(list(&net.run(&format!("wait tx {id}"))["peers"]).len(), 4);
    net.run("wait final 1");
    let mut waiting = net.command("wait height 4 --timeout 90s").spawn().expect("it starts");
    net.run("switch pow --block-time 500ms");
    assert!(waiting.wait().expect("it ends").success());
    assert!(net.refuse("wait final 1").contains("no block becomes final"));
    assert!(net.refuse("wait quorum").contains("needs no quorum"));
}

#[test]
fn a_wait_ends_at_once_if_its_state_cannot_come() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine payments");
    let sent = net.run("tx send --from alice --to bob --amount 1 --wait 1");
    let id = text(&sent["id"]);
    net.run(&format!("reorg --depth 1 --replace {id}"));
    let output = synod_in(&net.path, &["wait", "tx", id, "--timeout", "1h", "--json"]);
    assert!(String::from_utf8_lossy(&output.stdout).contains("conflict"), "{output:?}");

    assert!(net.refuse("wait height 99 --timeout 1h --peer peer9").contains("peer9"));
    net.run("down");
    let mut waiting = net.command("wait height 99 --timeout 1h");
    assert_eq!(waiting.stderr(Stdio::null()).status().expect("it runs").code(), Some(6));
}

#[test]
fn validators_with_blocks_on_demand_say_what_a_transaction_waits_for() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft --mine on-demand");
    let sent = net.run("tx send --from alice --to bob --amount 1");
    let missing = net.refuse(&format!("wait tx {} --timeout 1s", text(&sent["id"])));
    assert!(missing.contains("run `synod mine`"), "{missing}");
    net.run("fault wipe peer2");
    assert!(net.refuse("snapshot save wiped").contains("synod fault restart peer2"));
}

#[test]
fn an_address_is_funded_from_several_wallets_at_any_pace() {
    for options in [
        "--nodes 3 --light-clients 1 --block-time 500ms",
        "--nodes 4 --consensus pbft",
        "--nodes 2 --mine on-demand",
    ] {
        let net = NetDir::new();
        net.up(options);
        assert_eq!(net.run("fund bob 100")["from"], "alice", "{options}");
        let receipt = net.run("fund bob 2500");
        assert_eq!(receipt["status"], "confirmed", "{options}");
        assert!(text(&receipt["from"]).split(", ").count() >= 3, "{options}: {receipt}");
        let refusal = net.refuse("fund bob 2500");
        assert!(refusal.contains("the test wallets can spend 1399.99998 coins"), "{refusal}");
    }
}

#[test]
fn a_fixed_port_that_is_taken_is_reported_and_kept() {
    let net = NetDir::new();
    // The second port is given to a network that exists already.
    for port in synod_localnet::folder::ports::free(2, &[].into()).expect("free ports") {
        let apis = net.up(&format!("--nodes 1 --mine on-demand --api-port {port}"));
        assert_eq!(apis, [format!("127.0.0.1:{port}")]);
        net.run("down");
        let other = TcpListener::bind(&apis[0]).expect("the port is free");
        assert!(net.refuse("up --detach").contains(&port.to_string()));
        drop(other);
        assert_eq!(net.up(""), apis);
        net.run("down");
    }
}

#[test]
fn shared_files_are_listed_with_their_holders() {
    let net = NetDir::new();
    net.up("--nodes 3 --dht chord");
    let path = net.path.with_file_name("notes.txt");
    std::fs::write(&path, "notes").expect("the folder is writable");
    for node in ["peer1", "peer3"] {
        net.run(&format!("put {} --peer {node}", path.display()));
    }
    net.run("fault crash peer2");
    let report = net.run("files");
    let [file] = list(&report["files"]) else { panic!("{report}") };
    assert_eq!(
        (&file["name"], &file["holders"]),
        (&json!("notes.txt"), &json!(["peer1", "peer3"]))
    );
    assert_eq!(report["left_out"][0]["peer"], "peer2");
}
