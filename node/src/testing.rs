//! A chain and a node's description, for the tests of this crate and of the HTTP routes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use synod_consensus::Chain;
use synod_ledger::{
    Address, Amount, Balance, CompactTarget, Engine, Genesis, LedgerParams, PowParams, Retarget,
    RulesVersion, SecretKey,
};

use crate::handle::{NodeInfo, PeerInfo};
use crate::net::Faults;

/// The first user.
pub const ALICE: u8 = 1;
/// The second user.
pub const BOB: u8 = 2;

/// A valid peer ID, which the node and its only neighbour share.
pub const NEIGHBOUR: &str = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";

/// A user's key.
pub fn key(user: u8) -> SecretKey {
    SecretKey::from_bytes([user; 32])
}

/// A user's address.
pub fn address(user: u8) -> Address {
    key(user).address()
}

/// Alice and Bob each own 1,000 units in ten UTXOs; blocks pay 50 to the miner.
pub fn chain() -> Arc<Chain> {
    let balance = |user: u8| Balance {
        name: user.to_string(),
        address: address(user),
        amount: Amount(1_000),
        coins: 10,
        stake: Amount::ZERO,
    };
    let pow = PowParams {
        target: CompactTarget::MAX,
        block_time_ms: 2_000,
        retarget: Retarget::Off,
        declared: true,
    };
    let ledger = LedgerParams {
        subsidy: Amount(50),
        halving_interval: 1_000,
        maturity: 3,
        block_bytes_max: 100_000,
        fee_min: Amount(2),
    };
    let engine = Engine::Pow(pow);
    let balances = vec![balance(ALICE), balance(BOB)];
    Chain::simulated(Genesis::new(
        RulesVersion::FIRST,
        "test".to_owned(),
        1_700_000_000_000,
        engine,
        ledger,
        balances,
    ))
    .expect("a valid genesis")
}

/// The description of an honest node.
pub fn node_info() -> NodeInfo {
    NodeInfo {
        name: "peer1".to_owned(),
        adversary: None,
        peer_id: NEIGHBOUR.to_owned(),
        listen: vec![format!("/ip4/127.0.0.1/tcp/4001/p2p/{NEIGHBOUR}")],
        started: Instant::now(),
        peers: vec![PeerInfo {
            peer_id: NEIGHBOUR.to_owned(),
            address: "/ip4/127.0.0.1/tcp/4002".to_owned(),
            outbound: true,
            role: crate::api::types::ConnectionRole::Link,
            agent: "synod/0.1.0".to_owned(),
            connected: Instant::now(),
            height: None,
            rtt: Some(Duration::from_micros(1_500)),
            sent_bytes: 7,
            received_bytes: 8,
            dropped_frames: 9,
        }],
        refused: Vec::new(),
        clock_wait: None,
        clock_lead_ms: None,
        gossip: crate::config::GossipKind::Mesh,
        faults_allowed: true,
        faults: Faults::default(),
        mining_paused: false,
        hash_rate: 12.5,
        mints_for: None,
        hashes_total: 99,
    }
}
