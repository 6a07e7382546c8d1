//! The costs of each node, the phases of each transaction, and signature schemes in whole runs.

use synod_scenario::log::NodeCosts;
use synod_scenario::measure::Measurement;
use synod_scenario::metrics::ChainMetric;
use synod_scenario::{Scenario, Watch};

use crate::window;

/// Measures seconds 3 to 9 of seven nodes.
fn measured(engine: &str, fields: &str) -> (Measurement, Vec<NodeCosts>) {
    synod_engines::register_all();
    let count = if engine == "pbft" { ", validators = 7" } else { "" };
    let text = format!(
        "name = 'nodes'
        peers = 7
        topology.kind = 'complete'
        links.delay = '20 ms'
        confirmations = 1
        chain.engine = {{ kind = '{engine}'{count} }}
        chain.block-time = '500 ms'
        load.from = '2 s'
        stop.time = '12 s'
        {fields}"
    );
    let plan = Scenario::parse(&text).and_then(|scenario| scenario.draw_in(1, ".".as_ref()));
    let plan = plan.unwrap_or_else(|error| panic!("{error}"));
    let run = Measurement::of_window(plan.clone(), &window(3, 9), &mut |_| Watch::GoOn);
    let (measurement, _) = run.expect("no broken peer").expect("nothing stops the run");
    let nodes = measurement.log.node_costs(&plan);
    (measurement, nodes)
}

fn figure(measurement: &Measurement, metric: ChainMetric) -> f64 {
    measurement.figures.get(metric).unwrap_or_else(|reason| panic!("{metric:?}: {reason}"))
}

#[test]
fn the_nodes_add_up_to_the_totals_and_the_phases_to_the_latency() {
    let slow = "load.rate = 30.0\ndisk.sync = '3 ms'\nprocessor.message = '200 us'
        actions = [{ at = '5 s', do = 'crash', peers = [6] }]";
    for engine in ["pow", "pbft", "raft", "jolteon", "mysticeti"] {
        for fields in ["load.rate = 30.0", "load.rate = 600.0\nload.bundle = 20", slow] {
            let (run, nodes) = measured(engine, fields);
            let case = format!("{engine} with {fields}");
            let sum = |of: fn(&NodeCosts) -> u64| nodes.iter().map(of).sum::<u64>();
            let [messages, bytes] = [sum(|it| it.messages_sent), sum(|it| it.bytes_sent)];
            assert_eq!(
                messages,
                run.log.sent.values().map(|it| it.messages).sum::<u64>(),
                "{case}"
            );
            assert_eq!(bytes, run.log.sent.values().map(|it| it.bytes).sum::<u64>(), "{case}");
            let cpu: f64 = nodes.iter().filter_map(|node| node.cpu_seconds).sum();
            assert!((cpu - run.log.cpu_seconds.expect("it is counted")).abs() < 1e-9, "{case}");
            let blocks = figure(&run, ChainMetric::BlocksFound)
                * (1.0 - figure(&run, ChainMetric::StaleRate));
            assert_eq!(sum(|it| it.blocks.unwrap_or(0)), blocks.round() as u64, "{case}");
            for node in &nodes {
                let disk = [node.syncs, node.bytes_written].map(|it| it.map(|count| count > 0));
                assert_eq!(disk, [(fields == slow).then_some(true); 2], "{case}");
            }
            if fields != slow {
                let share = sum(|it| it.messages_received) as f64 / messages as f64;
                assert!((share - 1.0).abs() < 0.03, "{case}: {share} of the messages arrived");
            }
            let mean = figure(&run, ChainMetric::ClientLatencyMean);
            let phases = Vec::from_iter(run.log.accepted().filter_map(|tx| tx.phases));
            let all = phases.iter().map(|it| it.accept + it.wait + it.agree + it.confirm);
            let all: f64 = all.map(|time| time.as_secs_f64()).sum();
            assert!((all / phases.len() as f64 / mean - 1.0).abs() < 1e-3, "{case}");
            let is_endorsed = phases.iter().any(|it| it.endorsement.is_some());
            assert_eq!(is_endorsed, ["jolteon", "mysticeti"].contains(&engine), "{case}");
        }
    }
}

#[test]
fn a_fixed_leader_sends_each_transaction_to_all_and_rotating_ones_do_so_in_bursts() {
    let heavy = "chain.payments = 'leader'
        load.rate = 4000.0
        load.bundle = 20
        load.transaction-bytes = 512";
    let (pbft, nodes) = measured("pbft", heavy);
    let copies = nodes[0].bytes_sent as f64 / (pbft.log.accepted_count() as f64 * 512.0);
    assert!((6.0..6.3).contains(&copies), "the leader has sent {copies} copies");
    assert!(figure(&pbft, ChainMetric::BusiestNodeRatio) > 5.0);
    assert!((figure(&pbft, ChainMetric::BlockEvenness) - 1.0 / 7.0).abs() < 1e-9);

    let (rotating, _) = measured("tendermint", heavy);
    let burst = figure(&rotating, ChainMetric::BusiestSecondBytes)
        / figure(&rotating, ChainMetric::BusiestNodeBytesPerSecond);
    assert!(burst > 1.15 && figure(&rotating, ChainMetric::BlockEvenness) > 0.8, "{burst}");
}

#[test]
fn larger_signatures_make_the_traffic_of_each_purpose_grow_under_every_engine() {
    synod_engines::register_all();
    for about in synod_consensus::engine::all().filter(|about| about.name != "pos") {
        let sent = |scheme: &str| {
            let fields = format!("load.rate = 5.0\nchain.signatures = '{scheme}'");
            measured(about.name, &fields).0.log.sent
        };
        let [small, large] = ["ed25519", "ml-dsa-44"].map(sent);
        let grown = |kind: &&String| large[*kind].bytes > 2 * small[*kind].bytes;
        let grown = Vec::from_iter(small.keys().filter(|it| large.contains_key(*it)).filter(grown));
        let has = |kinds: &[&str]| grown.iter().any(|kind| kinds.contains(&kind.as_str()));
        let is_signed = !["pow", "snowman"].contains(&about.name);
        assert!(!is_signed || about.votes.is_empty() || has(about.votes), "{about:?}: {grown:?}");
        assert!(!grown.is_empty(), "{}", about.name);
    }
}

#[test]
fn the_attestations_in_gaspers_headers_have_the_size_of_the_scheme() {
    let block_bytes = |scheme: &str| {
        let (run, _) =
            measured("gasper", &format!("load.rate = 0.001\nchain.signatures = '{scheme}'"));
        let pushed = run.log.sent["push_block"];
        (pushed.bytes / pushed.messages) as f64
    };
    let signatures = (block_bytes("ml-dsa-44") - block_bytes("ed25519")) / (2_420.0 - 64.0);
    assert!(signatures > 1.5, "a block must have more than its maker's: {signatures}");
}
