//! What git finds in a repository in which synod has made keys.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::outside::NetDir;
use crate::support::{Running, wait};

#[test]
fn git_finds_only_the_users_own_files_beside_a_network_and_its_copy() {
    let net = NetDir::new();
    let repository = net.path.parent().expect("a temporary folder");
    net.up("--nodes 1 --mine on-demand");
    net.run("node add");
    net.run("tx send --from alice --to bob --amount 1");
    net.run("snapshot save first");
    let mut copy = NetDir::new();
    copy.path = repository.join("copy");
    copy.up(&format!("--copy-of {}", net.path.display()));
    write(repository, &["net/notes.md", "net/peer2peer/notes.md"]);
    assert_eq!(untracked(repository), ["net/notes.md", "net/peer2peer/notes.md"]);
}

#[test]
fn an_older_network_hides_its_keys_at_its_next_start_and_keeps_the_users_gitignore() {
    let net = NetDir::new();
    let repository = net.path.parent().expect("a temporary folder");
    net.up("--nodes 1 --mine on-demand");
    let restart_without_hiding = |own: Option<&str>| {
        net.run("down");
        for folder in [".", "peer1", "peer1/data", "wallets"] {
            fs::remove_file(net.path.join(folder).join(".gitignore")).expect("synod wrote it");
        }
        if let Some(text) = own {
            fs::write(net.path.join(".gitignore"), text).expect("a writable folder");
        }
        net.up("");
        untracked(repository)
    };
    assert_eq!(restart_without_hiding(None), [""; 0]);

    let found = restart_without_hiding(Some("*.bak\n"));
    assert!(found.iter().any(|path| path == "net/.gitignore"), "{found:?}");
    assert!(!found.iter().any(|path| path.contains("peer1") || path.contains("wallets")));
    assert_eq!(fs::read_to_string(net.path.join(".gitignore")).expect("it stays"), "*.bak\n");
}

#[tokio::test]
async fn an_external_node_hides_its_keys_but_not_the_users_files() {
    let net = NetDir::new();
    let repository = net.path.parent().expect("a temporary folder");
    net.up("--nodes 1 --consensus pos");
    write(repository, &["own/data/prices.csv"]);
    for (folder, miner) in [("new", "alice"), ("own", "bob")] {
        net.run(&format!("node init --miner {miner} --out {}", repository.join(folder).display()));
    }
    let expected = [
        "new/genesis.toml",
        "new/node.toml",
        "own/data/prices.csv",
        "own/genesis.toml",
        "own/node.toml",
    ];
    assert_eq!(untracked(repository), expected);

    // A node hides the keys that it finds at its start.
    let data = repository.join("own/data");
    fs::remove_file(data.join(".gitignore")).expect("synod wrote it");
    let line = format!("node --config {}", repository.join("own/node.toml").display());
    let _node = Running(net.command(&line).spawn().expect("the program can be started"));
    wait("the node to start", async || data.join("run.json").exists()).await;
    let found = untracked(repository);
    assert!(!found.iter().any(|path| path.ends_with(".key")), "{found:?}");
}

fn write(repository: &Path, names: &[&str]) {
    for path in names.iter().map(|name| repository.join(name)) {
        fs::create_dir_all(path.with_file_name("")).expect("a writable folder");
        fs::write(path, "mine").expect("a writable folder");
    }
}

/// The files that `git add -A` would stage, without the settings of the user who runs the test.
fn untracked(repository: &Path) -> Vec<String> {
    let git = |args: &[&str]| {
        let output = Command::new("git").args(args).current_dir(repository).output();
        let output = output.expect("git is installed");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect::<Vec<_>>()
    };
    git(&["init", "--quiet"]);
    git(&["ls-files", "--others", "--exclude-per-directory=.gitignore"])
}
