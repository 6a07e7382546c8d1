//! Peers whose clock is wrong.

use std::sync::mpsc::channel;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use synod_consensus::{Chain, Command, Event, Limits, Params, Replica, Solution};
use synod_ledger::{Address, Height};
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::Consensus;
use synod_localnet::query::processes;
use synod_machine::{Bytes, Effect, Host, Input, Protocol, Time, wire};
use synod_node::config::load_genesis;
use synod_node::miner::{Job, Miner};
use synod_node::net::{Identity, public_key_of};
use synod_node::store::{Store, StoreIdentity, Write};

use crate::support::{Net, wait};

const DAY: Duration = Duration::from_secs(86_400);

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_whose_newest_block_is_a_day_ahead_says_until_when_it_waits() {
    let mut net = Net::create(1, |_| {});
    mine_a_day_ahead(&net, Height(12));
    net.start(&[0]).await;
    let status = net.status(0).await;
    assert_eq!(status.height, Height(12));
    let clock_wait = status.clock_wait.expect("no block can follow yet");
    let day_ms = 86_400_000;
    assert!((day_ms - 120_000..day_ms + 30_000).contains(&clock_wait.ahead_ms), "{clock_wait:?}");
    let wait_ms = clock_wait.until_unix_ms - status.time_unix_ms;
    assert!((day_ms - 180_000..day_ms).contains(&wait_ms), "{clock_wait:?}");
    let text = String::from_utf8_lossy(&net.synod(&["status"]).stdout).into_owned();
    assert!(
        text.contains("ahead of this machine's clock; the next one is possible in 23 h"),
        "{text}"
    );
    let log = processes::log_tail(&net.network, NodeId(0)).join("\n");
    assert!(log.contains("ahead of this machine's clock. No block can follow it until "), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_whose_clock_is_before_the_genesis_makes_blocks() {
    let mut net = Net::create(1, |settings| {
        settings.consensus = Consensus::of("pos");
        settings.block_time = Duration::from_secs(2);
    });
    let path = net.network.genesis_path();
    let time = load_genesis(&path).expect("a genesis").time_unix_ms;
    let text = std::fs::read_to_string(&path).expect("readable");
    let later = (time + 86_400_000).to_string();
    std::fs::write(&path, text.replacen(&time.to_string(), &later, 1)).expect("writable");
    net.start(&[0]).await;
    wait("the peer to make blocks", async || net.status(0).await.height >= Height(2)).await;
}

/// Fills the first peer's store with blocks, as the peer does while its clock is a day ahead.
fn mine_a_day_ahead(net: &Net, height: Height) {
    let genesis = load_genesis(&net.network.genesis_path()).expect("the network's genesis");
    let data = net.network.data_path(NodeId(0));
    let peer = Identity::load_or_create(&data.join("identity.key")).expect("the peer's key").peer();
    let peer = Bytes(public_key_of(&peer).expect("an ed25519 key"));
    let owner = StoreIdentity { chain: genesis.name.clone(), genesis: genesis.digest(), peer };
    let store = Store::open(&data.join("store.redb"), &owner).expect("a new store");
    let start = UNIX_EPOCH + Duration::from_millis(genesis.time_unix_ms);
    let mut now = Time::ZERO
        + (SystemTime::now() + DAY).duration_since(start).expect("a genesis in the past");
    let params = Params {
        chain: Chain::real(genesis).expect("a valid genesis"),
        limits: Limits::default(),
        miner: Some(Address(Bytes([5; 20]))),
        signer: None,
        behaviour: Default::default(),
        extra: 0,
    };
    let (sender, found) = channel();
    let miner = Miner::start(1, 100_000_000, 0, move |nonce| _ = sender.send(nonce));
    let mut effects = Vec::new();
    let mut host = Host::start(Replica::restore(params, std::iter::empty()), now, |effect| {
        effects.push(effect)
    });
    loop {
        let mut writes = Vec::new();
        for effect in effects.drain(..) {
            match effect {
                Effect::Forget(key) => writes.push(Write::Delete { key }),
                Effect::Persist { key, record } => {
                    let bytes = wire::encode(&synod_peer::Record::Replica(record));
                    writes.push(Write::Put { key, bytes });
                }
                Effect::Emit(Event::Mine(Some(job))) => miner.set_job(Some(Job {
                    id: job.id,
                    preimage: job.preimage.expect("a real chain"),
                    target: job.target.to_target().expect("a target").to_be_bytes(),
                })),
                _ => {}
            }
        }
        store.commit(&writes).expect("written");
        if host.protocol().state().height() == height {
            return;
        }
        let nonce = found.recv().expect("the miner runs");
        now = now + Duration::from_secs(1);
        let mined = Command::Mined { job: nonce.job, seen: Solution::Nonce(nonce.nonce) };
        host.step(now, Input::Command(mined), |effect| effects.push(effect));
    }
}
