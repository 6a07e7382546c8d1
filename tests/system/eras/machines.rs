//! A switch of a network on two machines.

use serde_json::json;

use crate::machines::{PAY, Racks};
use crate::outside::text;

#[test]
fn a_switch_reads_fills_and_creates_the_stores_on_machines() {
    let racks = Racks::new("rack1 2\nrack2 2\n");
    racks.run("up --hosts hosts.txt --consensus raft --validators 1 --detach");
    // Only a crashed node on rack1 has the block.
    racks.run("fault partition peer1");
    let paid = racks.run(&format!("{PAY} --peer peer1"));
    for fault in ["crash peer1", "wipe peer2", "pause peer3"] {
        racks.run(&format!("fault {fault}"));
    }
    let switched = racks.run("switch tendermint --validators rack2");
    assert_eq!(switched["terminal_height"], 1);
    assert_eq!(racks.peers("/state"), ["stopped", "ready", "paused", "ready"]);
    assert!(racks.find("store.redb").iter().all(|store| !store.starts_with("./net")));
    racks.run(&format!("tx show {} --peer peer2", text(&paid["id"])));
    racks.run(&format!("{PAY} --peer peer2"));

    for command in ["fault heal", "node add", "validator add peer5", "node remove peer2", "down"] {
        racks.run(command);
    }
    assert_eq!(racks.run("switch pbft --validators all")["running"], false);
    racks.run("up --detach");
    assert_eq!(racks.peers("/status/era/number"), [5; 4]);
    racks.run(PAY);
}

#[tokio::test]
async fn a_switch_goes_on_without_a_failed_machine_only_at_a_chosen_block() {
    let racks = Racks::new("rack1 1\nrack2 1\n");
    racks.run("up --hosts hosts.txt --consensus raft --detach");
    racks.run(&format!("{PAY} --peer peer1"));
    racks.kill("rack2");
    racks.wait_empty("rack2").await;
    racks.rename("rack2", "broken");
    let switch = "switch tendermint --validators peer1";
    racks.assert_fails(switch, 4, "its nodes cannot be stopped");
    assert_eq!(racks.run("down")["uncollected"][0]["peers"], json!(["peer2"]));
    racks.assert_fails(switch, 4, "the store of peer2 may have a final block");
    racks.run(&format!("{switch} --at 1 --yes"));

    racks.rename("broken", "rack2");
    racks.run("up --detach");
    assert_eq!(racks.peers("/status/era/number"), [2; 2]);
    racks.run(&format!("{PAY} --peer peer2"));
}
