//! Scenarios are read strictly, the seed determines all random choices, and a written scenario can
//! be read back.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use synod_consensus::Limits;
use synod_machine::{PeerId, Rng};

use super::*;
use crate::{ScenarioPlan, Stop};

const MINIMAL: &str = "\
name = 'minimal'
peers = 12
topology = { kind = 'random-regular', degree = 4 }
links = { delay = '20 ms' }
stop = { blocks = 5, time = '1 h' }
";

fn parse(text: &str) -> Result<Scenario, String> {
    Scenario::parse(text).map_err(|error| error.to_string())
}

fn minimal_scenario() -> Scenario {
    parse(MINIMAL).expect("the minimal scenario is valid")
}

fn no_file(path: &str) -> io::Result<String> {
    Err(io::Error::new(io::ErrorKind::NotFound, format!("no file {path} in this test")))
}

fn plan(scenario: &Scenario, seed: u64) -> ScenarioPlan {
    scenario.draw(seed, no_file).expect("the scenario is valid")
}

/// The error message for the minimal scenario with the additional lines `more`.
fn error_message(more: &str) -> String {
    parse(&format!("{MINIMAL}{more}")).expect_err(more)
}

#[test]
fn omitted_fields_have_their_defaults() {
    let scenario = minimal_scenario();
    assert_eq!(scenario.seed, 1);
    assert_eq!(scenario.confirmations, 6);
    assert_eq!(scenario.chain, ChainConfig::default());
    assert_eq!(scenario.gossip, GossipConfig::Mesh(MeshConfig::default()));
    assert_eq!(scenario.mining.power, Power::Equal {});
    assert_eq!(scenario.churn, None);
    assert_eq!(
        format!("{:?}", scenario.limits.limits()),
        format!("{:?}", Ok::<_, ()>(Limits::default()))
    );
    assert_eq!(scenario.outputs, OutputsConfig { outcome: true, blocks: false, nodes: false });
    let plan = plan(&scenario, 1);
    assert_eq!(plan.power, [1; 12]);
    assert_eq!(
        plan.load.rate.to_bits(),
        0.0_f64.to_bits(),
        "without a load there must be no payments"
    );
    assert_eq!(plan.chain.block_time(), Duration::from_secs(600));
    assert_eq!(plan.stop, Stop { blocks: 5, time: Time::from_secs(3_600) });
    assert!(plan.absent.is_empty());
}

#[test]
fn gossip_defaults_are_those_of_the_protocols() {
    let seed = 7;
    let rng = || Rng::new(seed, 0, "gossip");
    let mesh =
        GossipConfig::Mesh(MeshConfig::default()).params(seed).expect("the defaults are valid");
    let protocol = synod_peer::GossipParams::Mesh(synod_dht::mesh::Params::new(rng()));
    assert_eq!(format!("{mesh:?}"), format!("Plain({protocol:?})"));
    let rumour =
        GossipConfig::Rumour(RumourConfig::default()).params(seed).expect("the defaults are valid");
    let protocol =
        synod_peer::GossipParams::Rumour(synod_dht::rumour::Params::new(PeerId(0), rng()));
    assert_eq!(format!("{rumour:?}"), format!("Plain({protocol:?})"));
}

#[test]
fn fractions_of_units_reach_the_genesis() {
    let engine = |text: &str| {
        let scenario = parse(&format!("{MINIMAL}[chain]\n{text}")).expect("the scenario is valid");
        plan(&scenario, 1).chain.genesis().engine.clone()
    };
    let pos = engine("block-time = '2500 ms'\nengine = { kind = 'pos', minters = 4, stake = '1' }");
    // Four stakes of 10^8 units for 2.5 seconds.
    assert!(matches!(pos, synod_ledger::Engine::Pos(params) if params.difficulty == 1_000_000_000));
    let pbft = engine("engine = { kind = 'pbft', validators = 4, batch-delay = '500 us' }");
    assert!(matches!(pbft, synod_ledger::Engine::Pbft(params) if params.batch_delay_ms == 1));
}

#[test]
fn a_scenario_is_read_back_as_it_was_written() {
    let full = "\
name = 'full'
about = 'Everything that there is.'
seed = 9
peers = 12
codec = true
confirmations = 3
absent = [1]
actions = [
  { do = 'clock', at = '1 s', peers = [0, '2-4'], ahead = '3 s', drift-ppm = -100 },
  { do = 'crash', at = '2 s', peers = { share = 0.25 }, tail = 'kept' },
  { do = 'cut', at = '3 s', peers = { count = 3, group = 'b' }, direction = 'in', notice = '1 s' },
  { do = 'omit', at = '4 s', peers = 'all', sent = 0.5 },
  { do = 'forge', at = '4 s', peers = [4], what = 'double-spend' },
  { do = 'reap', at = '4 s', peers = [4], most = 2 },
  { do = 'pause', at = '5 s', peers = [5] },
  { do = 'reconnect', at = '6 s' },
  { do = 'resume', at = '7 s', peers = [5] },
  { do = 'start', at = '8 s', peers = [1] },
  { do = 'wipe', at = '9 s', peers = [6] },
  { do = 'heal', at = '10 s' },
]
[chain]
retarget = { rule = 'lwma', window = 60 }
subsidy = '12.5'
[mining]
miners = ['0-2']
power = { kind = 'listed', shares = [5, 3, 2] }
[gossip]
kind = 'rumour'
interest = { kind = 'rounds', rounds = 9 }
shuffle-length = 0
[topology]
kind = 'ring'
neighbours = 2
[links]
regions = 'bitcoin'
transport.kind = 'tcp'
[disk]
sync = '5 ms'
[churn]
sessions = { kind = 'weibull', scale = '1 h', shape = 0.5 }
gaps = '10 min'
peers = ['7-11']
until = '1 h'
[load]
rate = 0.5
conflicts = 0.1
[stop]
time = '2 h'
[outputs]
blocks = true
";
    let scenario = parse(full).expect("the scenario is valid");
    let text = scenario.to_toml();
    assert_eq!(parse(&text), Ok(scenario.clone()), "{text}");
    let minimal = minimal_scenario();
    assert_eq!(parse(&minimal.to_toml()), Ok(minimal.clone()), "{}", minimal.to_toml());

    let plan = plan(&scenario, 9);
    let [clock @ Action::Clock { drift_ppm: -100, .. }, crash, ..] = &plan.actions[..] else {
        panic!("{:?}", plan.actions)
    };
    assert_eq!((plan.actions.len(), clock.at().secs()), (12, 1.0));
    assert_eq!(clock.peers(), [0, 2, 3, 4].map(PeerId));
    assert!(matches!(crash, Action::Crash { tail: Tail::Kept, .. }), "{crash:?}");
    assert_eq!(crash.peers().len(), 3, "a quarter of the twelve peers must crash");
    assert_eq!(plan.power[..4], [5, 3, 2, 0]);
    assert_eq!(plan.churn.iter().map(|(peer, _)| peer.0).collect::<Vec<_>>(), [7, 8, 9, 10, 11]);
    assert_eq!(plan.absent, [PeerId(1)]);
    assert_eq!(plan.stop.blocks, u64::MAX);
}

#[test]
fn the_seed_determines_the_topology_and_the_groups() {
    let mut scenario = minimal_scenario();
    let share = |share, group: &str| PeerSelection::Share { share, group: group.to_owned() };
    let crash = |peers| Action::Crash { at: synod_sim::model::Span::ZERO, peers, tail: Tail::Lost };
    scenario.actions = [share(0.25, ""), share(0.5, ""), share(0.5, "b")].map(crash).into();
    let groups = |seed| {
        let actions = plan(&scenario, seed).actions;
        let groups = actions.iter().map(|action| BTreeSet::from_iter(action.peers()));
        groups.collect::<Vec<_>>()
    };
    let first = groups(1);
    assert_eq!(first.iter().map(BTreeSet::len).collect::<Vec<_>>(), [3, 6, 6]);
    assert!(first[0].is_subset(&first[1]), "a smaller share must be part of a larger one");
    assert_ne!(first[1], first[2], "another group must have other peers");
    assert_eq!(first, groups(1));
    assert_ne!(first, groups(2));
    assert_eq!(plan(&scenario, 1).graph, plan(&scenario, 1).graph);
    assert_ne!(plan(&scenario, 1).graph, plan(&scenario, 2).graph);
}

#[test]
fn listed_peers_are_written_as_ranges() {
    let listed = PeerSelection::of([7, 3, 4, 5, 7, 0].map(PeerId));
    let toml = |selection: &PeerSelection| {
        toml::Value::try_from(selection)
            .map(|value| value.to_string())
            .expect("a selection can be written as TOML")
    };
    assert_eq!(toml(&listed), "[0, \"3-5\", 7]");
    assert_eq!(listed.draw(8, 1, "peers"), Ok([0, 3, 4, 5, 7].map(PeerId).into()));
    assert_eq!(toml(&PeerSelection::All), "\"all\"");
    assert_eq!(PeerSelection::All.draw(2, 1, "peers"), Ok([0, 1].map(PeerId).into()));
}

#[test]
fn hash_power_is_distributed_among_the_miners() {
    let mut scenario = minimal_scenario();
    scenario.mining = MiningConfig {
        miners: PeerSelection::of([2, 5, 9].map(PeerId)),
        power: Power::Zipf { exponent: 1.0 },
        hash_rate: 1.0,
    };
    let power = plan(&scenario, 1).power;
    assert_eq!(power.iter().filter(|share| **share > 0).count(), 3);
    let ratio = |index: usize| power[2] as f64 / power[index] as f64;
    assert!((ratio(5) - 2.0).abs() < 1e-6, "{power:?}");
    assert!((ratio(9) - 3.0).abs() < 1e-6, "{power:?}");
}

#[test]
fn syntax_errors_name_the_line() {
    assert!(
        error_message("peer = 3\n")
            .starts_with("line 6, column 1: unknown field `peer`, expected one of")
    );
    assert!(
        error_message("[gossip]\nkind = 'mesh'\ndegre = 3\n").contains("unknown field `degre`")
    );
    assert!(
        error_message("[gossip]\nkind = 'pigeon'\n")
            .contains("unknown variant `pigeon`, expected one of `chord`")
    );
    let duration = error_message("[[actions]]\nat = '5'\ndo = 'heal'\n");
    assert!(
        duration.contains("expected a duration of at most 100 years with its unit"),
        "{duration}"
    );
    assert!(duration.starts_with("line 6"), "{duration}");
    let number = error_message("[load]\nrate = 'fast'\n");
    assert_eq!(number, "line 7, column 8: invalid type: string \"fast\", expected a number");
    let percentage = error_message("[load]\nrate = '5%'\n");
    assert!(percentage.ends_with("such as 0.05 for 5 %"), "{percentage}");
    let absent = |list: &str| parse(&format!("{MINIMAL}absent = {list}")).expect(list).absent;
    assert_eq!(absent("['3']"), absent("[3]"));
    let range = error_message("absent = ['5-2']\n");
    assert_eq!(
        range,
        "line 6, column 11: invalid value: string \"5-2\", expected a node number such as 3, a \
         range such as \"10-19\", \"leader\", or \"3 followers\""
    );
    let coins = error_message("[chain]\nsubsidy = '1,5'\n");
    assert!(coins.starts_with("line 7, column 11: expected an amount in coins"), "{coins}");
    assert!(
        parse("name = 'a'\npeers = 3\n")
            .expect_err("fields are missing")
            .contains("missing field `topology`")
    );
}

#[test]
fn invalid_values_name_the_field_and_the_line() {
    let actions = "[[actions]]\nat = '1 s'\ndo = 'heal'\n[[actions]]\nat = '1 s'\ndo = \
                   'pause'\npeers = [12]\n";
    for (more, expected) in [
        (
            actions,
            "line 12, column 9: actions[1].peers: expected node numbers from 0 to 11, got 12",
        ),
        (
            "absent = { share = 1.5 }\n",
            "line 6, column 10: absent: expected a share from 0 to 1, got 1.5",
        ),
        (
            "absent = { count = 13 }\n",
            "line 6, column 10: absent: expected at most 12, the number of nodes, got 13",
        ),
        (
            "[chain]\nblock-time = '1 us'\n",
            "line 7, column 14: chain.block-time: expected whole milliseconds, at least one, got \
             1us",
        ),
        (
            "[[adversaries]]\npeers = [3]\nbehaviour = 'silent'\n",
            "line 8, column 13: adversaries[0].behaviour: expected a chain with validators, such \
             as a PBFT chain, got silent",
        ),
        (
            "[chain]\nengine = { kind = 'pbft', validators = 4 }\n[[adversaries]]\npeers = \
             [4]\nbehaviour = 'silent'\n",
            "line 9, column 9: adversaries[0].peers: expected validators, got node 4",
        ),
        ("[chain]\ncoins = 0\n", "chain: the balance of \"person0\" cannot be split into 0 UTXOs"),
        (
            "[mining]\npower = { kind = 'listed', shares = [1, 2] }\n",
            "line 7, column 37: mining.power.shares: expected one share for each of the 12 \
             miners, got 2",
        ),
        (
            "[gossip]\nkind = 'mesh'\ndegree = 3\n",
            "line 8, column 10: gossip.degree: expected at least degree-low, which is 5, got 3",
        ),
        (
            "[gossip]\nkind = 'rumour'\nview-max = 0\n",
            "line 8, column 12: gossip.view-max: expected from 1 to 4096, got 0",
        ),
        (
            "[load]\nrate = 0.0\n",
            "line 7, column 8: load.rate: expected a number of transactions per second above 0 and \
             at most 1000000, got 0",
        ),
        (
            "[load]\nhot = 1.0\n",
            "line 6, column 1: load.rate: expected `rate` or `times` (open loop), or `clients` \
             (closed loop), got none of them",
        ),
        (
            "[load]\nrate = 1.0\nclients = { count = 3 }\n",
            "line 7, column 8: load.rate: expected either `rate` (open loop) or `clients` (closed \
             loop), got both",
        ),
        (
            "[load]\nclients = { count = 0 }\n",
            "line 7, column 21: load.clients.count: expected from 1 to 100000, got 0",
        ),
        (
            "[load.clients]\ncount = 3\nretry = '0 s'\n",
            "line 8, column 9: load.clients.retry: expected at least 1us, got 0s",
        ),
        (
            "[load.clients]\ncount = 3\nretry = '5 ms'\n[disk]\nsync = '5 ms'\n",
            "line 8, column 9: load.clients.retry: expected longer than disk.sync, because a \
             client would otherwise send another transaction before it gets an answer, got 5ms",
        ),
        (
            "[load]\nconflicts = 0.5\nclients = { count = 3 }\n",
            "line 7, column 13: load.conflicts: expected 0 with `clients`, because a client would \
             wait for a transaction that is never confirmed, got 0.5",
        ),
        (
            "[load]\nrate = 1.0\noutputs = 1\n",
            "line 8, column 11: load.outputs: expected from 2 to 2048, got 1",
        ),
        (
            "[limits]\norphans = 0\n",
            "line 7, column 11: limits.orphans: expected at least 1, got 0",
        ),
        (
            "[churn]\nsessions = '1 h'\ngaps = { kind = 'pareto', scale = '1 s', shape = 1.0 }\n",
            "line 8, column 8: churn.gaps: expected a finite mean (a `shape` above 1, or a \
             maximum in `most`), got an infinite one",
        ),
        (
            "[churn]\nsessions = '1 h'\ngaps = '1 h'\nfrom = '2 h'\nuntil = '1 h'\n",
            "line 10, column 9: churn.until: expected a time after `from`, which is 2h, got 1h",
        ),
    ] {
        assert_eq!(error_message(more), expected);
    }
}

#[test]
fn invalid_values_of_required_fields_name_the_field_and_the_line() {
    let error_after_replacing =
        |from: &str, to: &str| parse(&MINIMAL.replace(from, to)).expect_err(to);
    assert_eq!(
        error_after_replacing("12", "0"),
        "line 2, column 9: peers: expected 1 to 1000000, got 0"
    );
    assert_eq!(
        error_after_replacing("'minimal'", "'a b'"),
        "line 1, column 8: name: expected 1 to 64 letters, digits, - and _, got `a b`"
    );
    assert_eq!(
        error_after_replacing("blocks = 5", "blocks = 0"),
        "line 5, column 19: stop.blocks: expected at least 1; omit the field for no limit, got 0"
    );
    assert_eq!(
        error_after_replacing("delay = '20 ms'", "loss = 0.1"),
        "line 4, column 9: links.delay: expected exactly one of `delay` and `regions`, got neither"
    );
}

#[test]
fn errors_in_files_and_in_the_graph_are_reported_by_plan() {
    let mut scenario = minimal_scenario();
    scenario.topology = Topology::RandomRegular { degree: 12 };
    let error = scenario.draw(1, no_file).expect_err("a peer cannot have links to 12 of 11 others");
    assert!(error.to_string().starts_with("topology.degree: expected"), "{error}");
    scenario.topology = Topology::File { path: "links.txt".into() };
    let error = scenario.draw(1, no_file).expect_err("the file does not exist");
    assert_eq!(error.to_string(), "links.txt: no file links.txt in this test");
    let read = |_: &str| Ok((1..12).map(|peer| format!("0 {peer}\n")).collect());
    assert_eq!(scenario.draw(1, read).map(|plan| plan.graph.link_count()), Ok(11));
}

/// Adds the paths of a schema's fields without a description to `found`.
fn undocumented(schema: &serde_json::Value, path: &str, found: &mut Vec<String>) {
    let children: Vec<(String, &serde_json::Value)> = match schema {
        serde_json::Value::Array(all) => {
            all.iter().enumerate().map(|(index, one)| (index.to_string(), one)).collect()
        }
        serde_json::Value::Object(all) => {
            all.iter().map(|(name, one)| (name.clone(), one)).collect()
        }
        _ => return,
    };
    for (name, child) in children {
        let path = format!("{path}/{name}");
        let is_field = path.rsplit('/').nth(1) == Some("properties");
        if is_field && child.get("const").is_none() && child.get("description").is_none() {
            found.push(path.clone());
        }
        undocumented(child, &path, found);
    }
}

#[test]
fn every_field_is_documented() {
    let mut found = Vec::new();
    undocumented(&schema(), "", &mut found);
    assert!(found.is_empty(), "fields without a description: {found:#?}");
}

#[test]
fn the_reference_shows_types_defaults_and_forms() {
    let reference = reference();
    for part in [
        "# The number of nodes, from 1 to 1,000,000.\npeers = <whole number>  # required\n",
        "# The blockchain: its consensus engine, blocks and genesis.\n[chain]\n",
        "block-time = \"10m\"  # duration\n",
        "\n[[actions]]  # one of:\n",
        "    kind = \"mesh\"\n",
        "mode = \"push-pull\"  # \"pull\" | \"push\" | \"push-pull\"\n",
        "# delay = <distribution, see below>\n",
        "# --- distribution ---\n",
        "    kind = \"weibull\"\n",
    ] {
        assert!(reference.contains(part), "{part:?} is not in\n{reference}");
    }
    assert!(reference.lines().all(|line| line.chars().count() <= 120), "{reference}");
}

#[test]
fn a_kind_without_fields_allows_only_those_of_other_kinds() {
    let idle = "chain.engine = { kind = 'pow', validators = 4 }
        chain.retarget = { rule = 'off', window = 60 }";
    assert_eq!(parse(&format!("{MINIMAL}{idle}")), Ok(minimal_scenario()));
    assert_eq!(
        error_message("[chain.engine]\nkind = 'pow'\nblock-time = '2 s'\n"),
        "line 6, column 1: unknown field `block-time` in `chain.engine`"
    );
}

#[test]
fn a_replica_needs_room_for_two_blocks() {
    assert!(parse(&format!("{MINIMAL}limits.bodies = 2")).is_ok());
    assert!(error_message("limits.bodies = 1").ends_with("expected at least 2, got 1"));
}

#[test]
fn an_adversary_that_later_ones_replace_is_refused() {
    let with = |first: &str| {
        parse(&format!(
            "{MINIMAL}chain.engine = {{ kind = 'pbft', validators = 4 }}
            adversaries = [
                {{ peers = {first}, behaviour = 'silent' }},
                {{ peers = [1], behaviour = 'slow' }},
            ]"
        ))
    };
    assert!(with("[0, 1]").is_ok());
    let error = with("[1]").expect_err("no peer would be silent");
    assert!(error.contains("adversaries[0].peers: expected a node that no later"), "{error}");
}

#[test]
fn an_absent_peer_starts_when_an_action_says_so() {
    let text = "absent = [2]\n[chain]\nblock-time = '10 s'\n[[actions]]\nat = '30 s'\ndo = \
                'start'\npeers = [2]\n";
    let scenario = parse(&format!("{MINIMAL}{text}")).expect("the scenario is valid");
    let mut world = crate::Trial::world(plan(&scenario, 1));
    world.run(Time::from_secs(29), u64::MAX);
    let up: Vec<u32> =
        world.net().peers().filter(|peer| world.net().is_up(*peer)).map(|peer| peer.0).collect();
    assert_eq!(up, [0, 1, 3, 4, 5, 6, 7, 8, 9, 10, 11]);
    world.run(Time::from_secs(31), u64::MAX);
    assert!(world.net().is_up(PeerId(2)), "the action must start the peer");
}

#[test]
fn peers_that_are_offline_by_churn_are_not_counted_for_agreement() {
    let text = "\
[chain]
block-time = '5 s'
[churn]
sessions = { kind = 'exponential', mean = '20 s' }
gaps = { kind = 'exponential', mean = '20 s' }
[[actions]]
at = '50 s'
do = 'heal'
";
    let scenario = parse(&format!("{MINIMAL}{text}").replace("blocks = 5", "blocks = 40"))
        .expect("the scenario is valid");
    let ended =
        crate::run(plan(&scenario, 3), None, |_| crate::Watch::GoOn).expect("no invariant breaks");
    assert_eq!(ended.outcome.chain.height, 40);
    assert!(ended.outcome.chain.is_agreed, "{:#?}", ended.outcome);
    let up = ended.world.net().peers().filter(|peer| ended.world.net().is_up(*peer)).count();
    assert_eq!(up, 12, "`heal` must end churn and start all peers");
}

#[test]
fn dishonest_validators_are_selected_like_other_groups() {
    let engine = "[chain]\nengine = { kind = 'pbft', validators = 7, view-timeout = '1 s' }\n";
    let adversaries = "[[adversaries]]\npeers = ['0-1']\nbehaviour = \
                       'slow'\n[[adversaries]]\npeers = [5]\nbehaviour = 'colluder'\n";
    let scenario =
        parse(&format!("{MINIMAL}{engine}{adversaries}")).expect("the scenario is valid");
    // Nine tenths of the view timeout.
    let slow = adversary::Behaviour::Slow(Duration::from_millis(900));
    let expected =
        [(PeerId(0), slow), (PeerId(1), slow), (PeerId(5), adversary::Behaviour::Colluder)];
    assert_eq!(plan(&scenario, 1).adversaries, BTreeMap::from(expected));
    assert_eq!(parse(&scenario.to_toml()), Ok(scenario));
}

#[test]
fn only_the_parameters_of_overlays_that_run_are_checked() {
    for (fields, reader, other) in [
        ("replicas = 20", "chord", "kademlia-lab"),
        ("replicas = 0", "kademlia", "flood"),
        ("k = 2", "kademlia-lab", "chord"),
        ("leaves = 0", "superpeer", "flood"),
        ("flood-degree = 65", "flood", "superpeer"),
        ("ttl = 0", "superpeer", "index"),
        ("hop = '0 s'", "flood", "chord"),
        ("servers = []", "index", "chord"),
    ] {
        let with = |kind| parse(&format!("{MINIMAL}overlays = {{ kinds = ['{kind}'], {fields} }}"));
        assert!(with(reader).is_err(), "{reader}: {fields}");
        assert_eq!(with(other).err(), None, "{other}: {fields}");
    }
}

#[test]
fn errors_of_overlays_and_searches_name_their_field() {
    let chord = "overlays.kinds = ['chord']\n";
    for (fields, field) in [
        ("overlays.kinds = ['gnutella']".to_owned(), "overlays.kinds"),
        ("overlays = { kinds = ['chord'], replicas = 0 }".to_owned(), "overlays.replicas"),
        ("searches.count = 5".to_owned(), "searches"),
        (format!("{chord}searches.from = '2 h'"), "searches.from"),
        (format!("{chord}searches.until = '2 h'"), "searches.until"),
        (format!("{chord}searches.items = 30000"), "searches.copies"),
        ("overlays.kinds = ['flood']\nsearches.target = 'keys'".to_owned(), "searches.target"),
        (format!("{chord}chain.enabled = false"), "chain.enabled"),
        ("gossip = { kind = 'kadcast', beta = 0 }".to_owned(), "gossip.beta"),
        ("light = 'all'".to_owned(), "light"),
    ] {
        let error = parse(&format!("{MINIMAL}{fields}")).expect_err(&fields);
        assert!(error.contains(&format!("{field}: expected")), "{fields}: {error}");
    }
}
