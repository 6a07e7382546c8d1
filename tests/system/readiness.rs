//! When a command says that something is ready, the next command can use it.

use std::fs::{self, File};
use std::process::Command;

use crate::outside::{NetDir, get};
use crate::support::{Running, program, synod_in, wait};

#[test]
fn every_overlay_finds_an_item_right_after_a_start_and_after_each_kind_of_restart() {
    let net = NetDir::new();
    net.up("--nodes 4 --dht all --search all,can,pastry,tapestry");
    let file = net.path.join("drawing");
    fs::write(&file, "a drawing").expect("the folder is writable");
    net.run(&format!("put {} --peer peer2", file.display()));
    net.run("find drawing");
    net.run("fault restart all");
    net.run("find drawing");
    net.run("down");
    net.run("up --detach");
    net.run("find drawing");
}

#[test]
fn restarted_nodes_are_connected_to_their_side_when_the_command_returns() {
    let net = NetDir::new();
    let apis = net.up("--nodes 4 --consensus pbft");
    let peers = || Vec::from_iter(apis.iter().map(|api| get(api, "/v1/status")["peers"].clone()));
    net.run("fault restart all");
    assert_eq!(peers(), [3; 4]);
    net.run("fault partition peer4");
    net.run("fault restart all");
    assert_eq!(peers(), [2, 2, 2, 0]);
}

#[test]
fn every_dht_finds_old_and_new_blocks_right_after_a_restart_of_one_node_or_all() {
    let net = NetDir::new();
    net.up("--nodes 5 --dht all --mine on-demand");
    net.run("mine 40");
    for nodes in ["all", "peer2"] {
        net.run(&format!("fault restart {nodes}"));
        net.run("find block 1");
        net.run("find block 40");
    }
}

#[tokio::test]
async fn a_guest_is_ready_only_when_it_has_reached_a_peer_and_says_why_it_has_not() {
    let net = NetDir::new();
    net.up("--nodes 1 --hash-rate 0");
    let invitation = String::from_utf8(synod_in(&net.path, &["invite"]).stdout).expect("text");
    let join = |name: &str, invitation: &str| {
        let folder = net.path.with_file_name(name);
        fs::create_dir(&folder).expect("the folder is new");
        fs::write(folder.join("invitation"), invitation).expect("the folder is writable");
        let output = File::create(folder.join("output")).expect("the folder is writable");
        let mut command = Command::new(program());
        command.args(["join", "invitation"]).current_dir(&folder);
        command.stderr(output.try_clone().expect("the file is open")).stdout(output);
        Running(command.spawn().expect("the program starts"))
    };
    let output = |name| {
        fs::read_to_string(net.path.with_file_name(name).join("output")).expect("it was created")
    };
    let _stale = join("stale", &invitation.replace("gossipsub", "mesh"));
    let _current = join("current", &invitation);
    wait("a guest to be ready", async || output("current").contains("guest is ready")).await;
    wait("the reason", async || output("stale").contains("has reached no peer")).await;
    let said = output("stale");
    let (_, warning) = said.split_once("has reached no peer").expect("it was just seen");
    assert!(warning.contains("it uses gossipsub for gossip"), "{said}");
    assert!(!said.contains("guest is ready"), "{said}");
}

#[test]
fn the_lines_that_up_suggests_can_be_pasted_into_a_shell() {
    for options in ["--nodes 3 --consensus raft", "--nodes 1 --mine on-demand"] {
        let mut net = NetDir::new();
        net.path.set_file_name("it's a net");
        // The second start continues the network of the first.
        for _ in 0..2 {
            let arguments =
                Vec::from_iter(["up", "--detach"].into_iter().chain(options.split(' ')));
            let welcome = String::from_utf8(synod_in(&net.path, &arguments).stdout).expect("text");
            let (_, lines) = welcome.split_once("Try next:\n").expect("suggestions");
            let lines = lines.replace("--duration 60s", "--duration 100ms");
            let script = format!("synod() {{ \"$0\" \"$@\"; }}\n{lines}");
            let mut shell = Command::new("sh");
            shell.args(["-exc", &script]).arg(program()).env_remove("SYNOD_DIR");
            let output = shell.output().expect("the shell runs");
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        }
    }
}
