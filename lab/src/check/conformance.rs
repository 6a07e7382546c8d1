//! The conformance suite: what every engine must do on real nodes, and what it may lack.

use std::collections::BTreeMap;
use std::path::Path;

use synod_consensus::engine::{self, About};
use synod_localnet::description::{NodeId, peer_name};
use synod_node::api::types::{BlockSummary, EngineInfo, WaitingFor};

use super::network::Network;

/// Something that a network can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Feature {
    /// All nodes confirm a load, also those that make no blocks.
    Payments,
    /// The chain goes on after all nodes were stopped.
    Restart,
    /// A node gets the blocks that it missed while it was cut off, or has lost with its disk.
    CatchingUp,
    /// The chain goes on without its leader, or without the first node if it has none.
    CrashOfTheLeader,
    /// The chain goes on while one node is Byzantine.
    Adversaries,
    /// A node that stores only headers follows the chain and its final blocks.
    LightPeers,
    /// The API says which blocks and transactions are final.
    Finality,
    /// `status` names the round and its leader, and the API the maker of each block.
    LeaderInStatus,
    /// Transactions can be sent to the leader instead of being gossiped.
    PaymentsToTheLeader,
    /// Blocks are made when `mine` asks for them.
    BlocksOnDemand,
    /// A devnet returns to a saved state.
    Snapshots,
}

impl Feature {
    /// Its name in the manual.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Payments => "transactions",
            Self::Restart => "restart",
            Self::CatchingUp => "catching up",
            Self::CrashOfTheLeader => "crash of the leader",
            Self::Adversaries => "adversaries",
            Self::LightPeers => "light clients",
            Self::Finality => "finality in the API",
            Self::LeaderInStatus => "leader in `status`",
            Self::PaymentsToTheLeader => "transactions to the leader",
            Self::BlocksOnDemand => "blocks on demand",
            Self::Snapshots => "snapshots",
        }
    }
}

/// What the suite has seen.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Conformance {
    /// For each feature: that it works, or why the engine cannot have it.
    pub features: BTreeMap<Feature, Result<(), String>>,
}

impl Conformance {
    /// Whether the engine has a feature.
    pub fn has(&self, feature: Feature) -> bool {
        self.features.get(&feature).is_some_and(Result::is_ok)
    }
}

/// Runs small networks of real nodes with an engine, and tries each [`Feature`]. `program` has the
/// engine; an integration test finds it with `env!("CARGO_BIN_EXE_…")`. `options` go to its `up`,
/// such as a short `--block-time`.
///
/// The networks have four validators. If the engine states a quorum that takes more to survive a
/// crash, [register](crate::engine::register) it in the calling process, too.
///
/// # Panics
///
/// If the program offers a feature that then does not work.
pub fn conformance(program: &Path, engine: &str, options: &[&str]) -> Conformance {
    let validators = engine::find(engine).map_or(4, About::small_committee);
    let count = validators.to_string();
    let options = [&["--consensus", engine, "--validators", &count], options].concat();
    let names: Vec<String> = NodeId::all().take(validators + 2).map(peer_name).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut suite = Suite {
        net: Network::new(program),
        seen: Conformance::default(),
        validators: &names[..validators],
        full_peers: &names[..=validators],
        follower: names[validators],
        light_peer: names[validators + 1],
    };
    suite.start(&options);
    suite.payments();
    suite.finality();
    suite.crash_of_the_leader();
    suite.partition();
    suite.routes_and_restart();
    suite.adversary();
    suite.lost_disk();
    suite.net = Network::new(program);
    suite.play(&options);
    suite.seen
}

struct Suite<'a> {
    net: Network<'a>,
    seen: Conformance,
    /// The first nodes, which are the validators if the engine has any.
    validators: &'a [&'a str],
    /// Those and the follower.
    full_peers: &'a [&'a str],
    /// With validators, it makes no blocks.
    follower: &'a str,
    light_peer: &'a str,
}

impl Suite<'_> {
    fn start(&mut self, options: &[&str]) {
        let full = self.full_peers.len().to_string();
        let all = (self.full_peers.len() + 1).to_string();
        let light =
            self.net.try_up(&[options, &["--nodes", &all, "--light-clients", "1"]].concat());
        if light.is_err() {
            self.net.up(&[options, &["--nodes", &full]].concat());
        }
        self.note(Feature::LightPeers, light);
    }

    fn payments(&mut self) {
        let load = self.net.run(&["load", "--rate", "20", "--duration", "2s"]);
        assert!(load["accepted"].as_u64() > Some(0), "{load}");
        assert_eq!(load["confirmed"], load["accepted"], "{load}");
        self.note(Feature::Payments, Ok(()));
    }

    /// Follows a payment from the node that makes no blocks until it is final at all nodes.
    fn finality(&mut self) {
        let net = &self.net;
        let id = net.pay("alice", self.follower);
        net.wait_confirmed(&id, self.full_peers);
        let has_finality = net.status("peer1").is_some_and(|status| status.last_final.is_some());
        let mut height = None;
        for peer in self.full_peers {
            height = net.wait(&format!("{peer} to say whether {id} is final"), || {
                let info = net.payment(&id, peer).filter(|info| info.is_final == has_finality)?;
                info.height.map(Some)
            });
        }
        if self.seen.has(Feature::LightPeers) {
            net.wait("the light client to follow", || {
                let status = net.status(self.light_peer)?;
                let last_final = status.last_final.map(|last| last.height);
                (Some(status.height) >= height && (!has_finality || last_final >= height))
                    .then_some(())
            });
        }
        self.note_if(Feature::Finality, has_finality, "a heavier branch can replace any block");
    }

    fn crash_of_the_leader(&mut self) {
        let net = &self.net;
        let round = self.engine("peer1").round;
        let has_rounds = round.is_some();
        let leader = has_rounds.then(|| net.wait("a leader", || self.engine("peer1").leader));
        let killed = leader.as_deref().unwrap_or("peer1");
        let others = self.all_but(killed);
        net.run(&["fault", "crash", killed]);
        let id = net.pay("bob", others[0]);
        net.wait_confirmed(&id, &others);
        if has_rounds {
            // Where leaders take turns, the network may come to rest at the killed one's next.
            net.wait("another leader or round", || {
                let engine = self.engine(others[0]);
                engine.leader.filter(|leader| leader != killed || engine.round != round)
            });
            let chain = net.run(&["chain", "--peer", others[0]]);
            let newest: BlockSummary =
                serde_json::from_value(chain["blocks"][0].clone()).expect("a block");
            let maker = newest.maker.expect("a validator has made the block");
            let is_live = maker != killed && self.validators.contains(&maker.as_str());
            assert!(is_live, "{maker} cannot have made the block");
        }
        net.run(&["fault", "restart", killed]);
        net.wait_confirmed(&id, &[killed]);
        self.note(Feature::CrashOfTheLeader, Ok(()));
        self.note_if(Feature::LeaderInStatus, has_rounds, "nobody knows who makes the next block");
    }

    fn partition(&self) {
        let net = &self.net;
        net.run(&["fault", "partition", "peer4|rest"]);
        let inside = net.pay("carol", "peer4");
        let outside = net.pay("erin", "peer1");
        net.wait_confirmed(&outside, &["peer1"]);
        assert!(!net.is_confirmed(&outside, "peer4"), "a transaction has crossed the partition");
        net.run(&["fault", "heal"]);
        net.wait_confirmed(&inside, self.full_peers);
        net.wait_confirmed(&outside, self.full_peers);
    }

    /// Starts the network again with the route of transactions that it has not used yet.
    fn routes_and_restart(&mut self) {
        let net = &self.net;
        let other = if self.engine("peer1").payments == "leader" { "gossip" } else { "leader" };
        net.run(&["down"]);
        let routed = net.try_up(&["--payments", other]);
        match routed {
            Ok(()) => assert_eq!(self.engine("peer1").payments, other),
            Err(_) => net.up(&[]),
        }
        net.wait_confirmed(&net.pay("alice", self.follower), self.full_peers);
        self.note(Feature::Restart, Ok(()));
        self.note(Feature::PaymentsToTheLeader, routed);
    }

    fn adversary(&mut self) {
        let net = &self.net;
        let behaviour = match self.engine("peer2").role.as_str() {
            "miner" => "peer2=selfish-miner",
            "staker" => "peer2=grinder",
            _ => "peer2=silent",
        };
        net.run(&["down"]);
        net.up(&["--adversary", behaviour]);
        net.wait_confirmed(&net.pay("bob", "peer3"), &self.all_but("peer2"));
        self.note(Feature::Adversaries, Ok(()));
    }

    /// The Byzantine node loses its disk, so that the others are still enough.
    fn lost_disk(&mut self) {
        let net = &self.net;
        let is_validator = !["miner", "staker"].contains(&self.engine("peer2").role.as_str());
        let height = net.wait("a status", || net.status("peer1")).height;
        net.run(&["fault", "crash", "peer2"]);
        net.wipe("peer2");
        net.run(&["fault", "restart", "peer2"]);
        net.wait("peer2 to catch up, and to say that it has lost its disk", || {
            let status = net.status("peer2").filter(|status| status.height >= height)?;
            let says_so = status.waiting.is_some_and(|it| it.reason == WaitingFor::Disk);
            (says_so == is_validator).then_some(())
        });
        self.note(Feature::CatchingUp, Ok(()));
    }

    fn play(&mut self, options: &[&str]) {
        let net = &self.net;
        let nodes = self.validators.len().to_string();
        let started = net.try_up(&[options, &["--nodes", &nodes, "--mine", "on-demand"]].concat());
        if started.is_ok() {
            net.run(&["snapshot", "save", "start"]);
            let id = net.pay("alice", "peer1");
            assert!(!net.is_confirmed(&id, "peer1"), "a block was made without a demand");
            net.run(&["mine"]);
            net.wait_confirmed(&id, self.validators);
            net.run(&["snapshot", "revert", "start"]);
            assert!(!net.is_confirmed(&id, "peer1"), "the transaction has outlived the snapshot");
            let id = net.pay("bob", "peer2");
            net.run(&["mine"]);
            net.wait_confirmed(&id, self.validators);
        }
        self.note(Feature::BlocksOnDemand, started.clone());
        self.note(Feature::Snapshots, started);
    }

    fn all_but(&self, name: &str) -> Vec<&str> {
        self.full_peers.iter().copied().filter(|peer| *peer != name).collect()
    }

    fn engine(&self, peer: &str) -> EngineInfo {
        self.net.wait(&format!("the state of {peer}"), || self.net.status(peer)?.engine)
    }

    fn note(&mut self, feature: Feature, result: Result<(), String>) {
        self.seen.features.insert(feature, result);
    }

    fn note_if(&mut self, feature: Feature, has_it: bool, reason: &str) {
        self.note(feature, if has_it { Ok(()) } else { Err(reason.to_owned()) });
    }
}
