//! Tests of interrupted changes, and of changes that run concurrently with other commands.

use futures::FutureExt as _;

use super::*;
use crate::description::NodeId;
use crate::description::settings::Settings;
use crate::folder::change_lock::{self, ATTACK_LOCK};
use crate::folder::manifest;
use crate::folder::wallets::Wallets;
use crate::membership::add::{self, NewNodes};

fn network() -> (tempfile::TempDir, Network) {
    let base = tempfile::tempdir().expect("a directory");
    let settings = Settings { nodes: 2, ..Settings::default() };
    let network = Network::create(&base.path().join("net"), &settings, Path::new("unused"));
    (base, network.expect("the settings are valid"))
}

fn reopen(network: &Network) -> Network {
    Network::open(network.dir(), Path::new("unused")).expect("the network exists")
}

#[tokio::test]
async fn an_interrupted_change_is_discarded_before_its_commit_and_completed_after_it() {
    for done in 0..=6 {
        let (_base, mut network) = network();
        let dir = network.dir().to_owned();
        let staging = dir.join(STAGING);
        let lock = super::lock_changes(&mut network).await.expect("the lock is free");
        let (mut new, added) =
            add::describe_added(&network, &NewNodes::default()).expect("there is room");
        new.nodes.remove(NodeId(0));
        add::stage_nodes(&network, &lock, &mut new, &added, &[]).expect("a writable directory");
        let steps: [&dyn Fn() -> bool; 6] = [
            &|| manifest::save(&new, &dir.join(PENDING)).is_ok(),
            &|| fs::rename(staging.join("peer3"), dir.join("peer3")).is_ok(),
            &|| move_into(&staging, &dir).is_ok(),
            &|| configs::update_configs(&network, &new).is_ok(),
            &|| remove(&dir.join("peer1")).is_ok(),
            &|| fs::rename(dir.join(PENDING), dir.join(MANIFEST)).is_ok(),
        ];
        assert!(steps[..done].iter().all(|step| step()));
        drop(lock);

        let mut next = reopen(&network);
        super::complete_abandoned_change(&mut next).await.expect("nothing is damaged");
        let is_committed = done > 0;
        let expected = if is_committed { ["peer2", "peer3"] } else { ["peer1", "peer2"] };
        assert_eq!(reopen(&network).names(), expected, "after {done} steps");
        assert!(!super::has_unfinished_change(&next));
        assert_eq!(dir.join("peer3").exists(), is_committed);
        assert_eq!(dir.join("peer1").exists(), !is_committed);
        let unlocks = |name| matches!(Wallets::of(&dir).unlock_test(name), Ok(Some(_)));
        assert_eq!(["alice", "miner-peer3"].map(unlocks), [true, is_committed]);
        for (index, config) in configs::configs(&next).expect("each node has a configuration") {
            assert_eq!(config, next.description().node_config(index), "after {done} steps");
        }
    }
}

#[tokio::test]
async fn a_change_that_is_under_way_is_awaited_and_not_discarded() {
    let (_base, mut network) = network();
    let mut other = reopen(&network);
    let _foreground = network.lock().expect("the directory is not locked");
    let lock = super::lock_changes(&mut network).await.expect("the lock is free");
    let staging = lock.staging().expect("a writable directory");
    assert!(other.is_changing());
    assert!(super::lock_changes(&mut other).now_or_never().is_none());
    assert!(change_lock::hold_off_changes(other.dir()).now_or_never().is_none());
    super::complete_abandoned_change(&mut other).await.expect("there is nothing to do");
    assert!(staging.exists());
    drop(lock);
    assert!(!other.is_changing());
    super::lock_changes(&mut other).await.expect("the lock is free again");
    assert!(!staging.exists());
}

#[tokio::test]
async fn a_network_that_is_starting_can_be_stopped_but_not_changed() {
    let (_base, mut network) = network();
    let _lock = ChangeLock::for_start(network.dir()).expect("the lock is free");
    assert!(super::lock_changes(&mut network).now_or_never().is_none());
    assert!(change_lock::hold_off_changes(network.dir()).now_or_never().is_some());
}

#[tokio::test]
async fn changes_and_attacks_exclude_each_other() {
    let (_base, mut network) = network();
    let attack = fs::File::create(network.dir().join(ATTACK_LOCK)).expect("a writable directory");
    let lock = super::lock_changes(&mut network).await.expect("the lock is free");
    assert!(attack.try_lock().is_err());
    drop(lock);
    attack.try_lock().expect("the change has ended");
    let error = super::lock_changes(&mut network).await.expect_err("an attack runs").to_string();
    assert!(error.starts_with("an attack is running"), "{error}");
}

#[tokio::test]
async fn a_change_that_cannot_be_read_back_is_not_committed() {
    let (_base, mut network) = network();
    let genesis = fs::read(network.genesis_path()).expect("a genesis");
    let lock = super::lock_changes(&mut network).await.expect("the lock is free");
    let staged = lock.staging().expect("a writable directory").join(GENESIS);
    fs::write(staged, "no genesis").expect("a writable directory");
    let new = network.description().clone();
    super::commit(&mut network, &lock, new).await.expect_err("the genesis is not valid");
    assert!(!network.has_pending_change());
    assert_eq!(fs::read(network.genesis_path()).expect("a genesis"), genesis);
}
