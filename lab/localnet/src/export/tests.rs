use serde_json::{Value, json};
use synod_machine::{PeerId, Time};
use synod_scenario::Trial;
use synod_scenario::config::Power;
use synod_sim::model::Topology;
use tempfile::TempDir;

use super::*;
use crate::control::up;
use crate::description::settings::{Consensus, Settings};
use crate::description::{Description, NodeId};
use crate::folder::create::make_key;
use crate::folder::manifest;
use crate::folder::manifest::MANIFEST;
use crate::folder::scenario::RealScenario;

/// A network without processes, whose journal gets an event every ten seconds.
struct Script {
    network: Network,
    time_unix_ms: u64,
    _folder: TempDir,
}

impl Script {
    fn new(settings: &Settings) -> Self {
        let folder = tempfile::tempdir().expect("a directory");
        let network = Network::create(&folder.path().join("net"), settings, "-".as_ref());
        Self::begin(network.expect("the directory is new"), folder)
    }

    fn begin(network: Network, folder: TempDir) -> Self {
        let mut script = Self { network, time_unix_ms: 0, _folder: folder };
        script.up();
        script
    }

    fn up(&mut self) {
        self.time_unix_ms = 0;
        journal::begin(&self.network).expect("written");
        let connected = Entry::Connected { time_unix_ms: 1_000, absent: Vec::new() };
        journal::append(&self.network, &connected).expect("written");
    }

    fn act(&mut self, mut action: Value) {
        action["at"] = "0 s".into();
        self.time_unix_ms += 10_000;
        let action = serde_json::from_value(action).expect("a valid action");
        journal::note(&self.network, self.time_unix_ms, &action).expect("written");
    }

    fn change(&mut self, change: impl FnOnce(&mut Description)) {
        let mut description = self.network.description().clone();
        change(&mut description);
        manifest::save(&description, &self.network.dir().join(MANIFEST)).expect("written");
        self.network = Network::open(self.network.dir(), "-".as_ref()).expect("a network");
        self.time_unix_ms += 10_000;
        let roster = Roster::of(&description);
        journal::append(&self.network, &Entry::Roster { time_unix_ms: self.time_unix_ms, roster })
            .expect("written");
    }

    fn add(&mut self) {
        let dir = self.network.dir().to_owned();
        self.change(|description| {
            let index = description.nodes.add();
            make_key(&dir, &mut description.nodes[index], None).expect("written");
        });
    }

    fn remove(&mut self, index: NodeId) {
        self.change(|description| description.nodes.remove(index));
    }

    fn set_hash_rate(&mut self, index: NodeId, rate: u64) {
        self.change(|description| description.nodes[index].own_hash_rate = Some(rate));
    }

    /// Exports the network. Also returns the description that real nodes get from the exported
    /// file.
    async fn export(&self) -> (Export, Description) {
        let export = run(&self.network).await.expect("a scenario");
        let scenario = Scenario::parse(&export.to_toml()).expect("a valid file");
        let real = RealScenario::new(&scenario, 1, |_| unreachable!("there are no files"));
        (export, real.expect("real nodes can run it").description())
    }
}

fn three() -> Settings {
    Settings { nodes: 3, hash_rate: 1_000, ..Settings::default() }
}

/// Formats each action as its time in seconds, its kind and its groups of nodes.
fn actions(export: &Export) -> Vec<String> {
    let line = |mut action: Action| {
        let groups = action.selections_mut().iter();
        let groups = Vec::from_iter(groups.map(|group| json!(group).to_string())).join("|");
        format!("{} {} {groups}", action.at().secs(), json!(action)["do"]).replace('"', "")
    };
    export.scenario.actions.iter().cloned().map(line).collect()
}

#[tokio::test]
async fn a_heal_starts_no_node_before_it_was_added_or_after_it_was_removed() {
    let mut script = Script::new(&three());
    script.act(json!({ "do": "crash", "peers": [1] }));
    script.act(json!({ "do": "heal" }));
    script.add();
    script.remove(NodeId(0));
    script.act(json!({ "do": "heal" }));
    script.act(json!({ "do": "start", "peers": [0] }));
    let (export, _) = script.export().await;
    assert_eq!(export.caveats, [""; 0]);
    let mut world = Trial::world(export.scenario.draw_in(1, ".".as_ref()).expect("a plan"));
    let expected: [(u64, &[u32]); 5] =
        [(15, &[0, 2]), (25, &[0, 1, 2]), (35, &[0, 1, 2, 3]), (45, &[1, 2, 3]), (65, &[1, 2, 3])];
    for (second, expected) in expected {
        world.run(Time::from_secs(second), u64::MAX);
        let up = Vec::from_iter((0..4).filter(|peer| world.net().is_up(PeerId(*peer))));
        assert_eq!(up, expected, "after {second} s");
    }
}

#[tokio::test]
async fn an_added_node_has_the_cuts_of_its_side_until_all_are_repaired() {
    let mut script = Script::new(&three());
    script.act(json!({ "do": "partition", "sides": [[0]] }));
    script.act(json!({ "do": "repair", "peers": [0, 1, 2] }));
    script.act(json!({ "do": "partition", "sides": [[0, 2], [1]] }));
    script.act(json!({ "do": "link", "peers": [0, 1] }));
    journal::note_side(&script.network, NodeId(3), NodeId(1)).expect("written");
    script.add();
    let expected = [
        "10 partition [0]",
        "20 repair all",
        "30 partition [0,2]|[1,3]",
        "40 link [0,3]",
        "40 link [0,1]",
        "50 start [3]",
    ];
    assert_eq!(actions(&script.export().await.0), expected);
}

#[tokio::test]
async fn a_miner_has_its_last_hash_rate_and_rests_while_it_has_none() {
    let mut script = Script::new(&three());
    script.set_hash_rate(NodeId(1), 4_000);
    script.set_hash_rate(NodeId(2), 0);
    script.act(json!({ "do": "repair", "peers": [0, 1, 2] }));
    script.set_hash_rate(NodeId(2), 1_000);
    let (export, _) = script.export().await;
    assert_eq!(export.scenario.mining.power, Power::Listed { shares: vec![1_000, 4_000, 1_000] });
    assert_eq!(export.scenario.mining.hash_rate, 2.0);
    assert_eq!(
        actions(&export),
        ["20 rest [2]", "30 repair [0-2]", "30 rest [2]", "40 repair [2]"]
    );
    let caveat =
        "the hash rate of peer2 has changed from 1k to 4k; in the scenario it is always 4k";
    assert_eq!(export.caveats, [caveat]);
}

#[tokio::test]
async fn without_retargeting_the_hash_rate_is_measured_by_the_genesis() {
    let mut script = Script::new(&Settings { retarget_window: 0, ..three() });
    script.set_hash_rate(NodeId(1), 4_000);
    script.up();
    let (export, _) = script.export().await;
    assert_eq!(export.scenario.mining.hash_rate, 2.0);
    assert_eq!(export.caveats, [""; 0]);
}

#[tokio::test]
async fn nodes_keep_their_numbers_and_roles_around_a_gap() {
    let mut script =
        Script::new(&Settings { light: 1, search: vec![OverlayKind::Index], ..three() });
    script.add();
    script.remove(NodeId(0));
    let (export, _) = script.export().await;
    assert!(export.to_toml().starts_with("# Note: the index server has moved from peer1 to peer2"));
    script.up();
    let (export, real) = script.export().await;
    assert_eq!(export.scenario.absent, selection(&[NodeId(0)]));
    assert_eq!(export.scenario.actions, []);
    assert_eq!(export.scenario.mining.hash_rate, 1.0);
    assert_eq!(real.nodes.light(), [NodeId(2)]);
    assert_eq!(real.index_server(), NodeId(1));
    assert!(matches!(&export.caveats[..], [only] if only.contains("has run without peer1")));
}

#[tokio::test]
async fn a_network_that_was_small_at_times_stays_connected() {
    let mut script = Script::new(&Settings { nodes: 14, ..three() });
    script.remove(NodeId(0));
    assert_eq!(script.export().await.0.scenario.topology, Topology::RandomRegular { degree: 8 });
    script.remove(NodeId(1));
    assert_eq!(script.export().await.0.scenario.topology, Topology::Complete {});
}

#[tokio::test]
async fn an_added_node_has_no_stake_but_the_one_that_it_takes_over() {
    let mut script = Script::new(&Settings { consensus: Consensus::of("pos"), ..three() });
    script.add();
    script.add();
    script.remove(NodeId(0));
    script.change(|description| {
        description.nodes[NodeId(4)].miner = description.nodes[NodeId(0)].miner
    });
    let (export, _) = script.export().await;
    assert_eq!(json!(export.scenario.chain.engine)["shares"], json!([1, 1, 1, 0, 1]));
    let caveats = [
        "peer5 has minted for several stakes; the scenario has the last",
        "peer1 and peer5 have minted for the same stake; in the scenario each has 1000 coins, so \
         it counts twice",
    ];
    assert_eq!(export.caveats, caveats);
}

#[tokio::test]
async fn a_node_that_is_added_to_a_scenario_follows_and_moves_no_other() {
    let scenario = Scenario::parse(
        "name = 'ring'
        peers = 6
        topology = { kind = 'ring', neighbours = 1 }
        links.regions = 'bitcoin'
        chain.engine = { kind = 'pbft', validators = 4 }
        mining.power = { kind = 'listed', shares = [6, 1, 1, 1, 1, 1] }
        stop.time = '1 min'",
    );
    let real = |scenario: &Scenario| {
        RealScenario::new(scenario, 1, |_| unreachable!("there are no files")).expect("valid")
    };
    let first = real(&scenario.expect("a valid scenario"));
    let folder = tempfile::tempdir().expect("a directory");
    let dir = folder.path().join("net");
    let prepared = up::prepare_scenario(&dir, "-".as_ref(), &Default::default(), &first);
    let mut script = Script::begin(prepared.expect("the directory is new").network, folder);
    script.add();
    let (export, again) = script.export().await;
    assert_eq!((again.nodes.count(), again.validators.count()), (7, 4));
    assert_eq!(real(&export.scenario).locations()[..6], first.locations());
    assert!(matches!(&export.caveats[..], [only] if only.contains("topology is for 6 nodes")));
}
