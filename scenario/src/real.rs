//! What real nodes make of a scenario: the fields that they refuse, and those that they only
//! approximate. `synod-localnet` runs the rest.

use synod_consensus::engine::Makers;
use synod_dht::content_routing::Wiring;
use synod_peer::Behaviour;
use synod_sim::model::Span;

use crate::config::{
    Action, Certificates, Check, GossipConfig, PeerSelection, Relay, SCHEDULED, SignatureScheme,
    Tail, ValidatorBehaviour,
};
pub use crate::plan::by_role::{Roles, Standing};
use crate::terms::TWINS;
pub use crate::trial::START_SPREAD;
use crate::{Scenario, ScenarioPlan, padding};

/// The maximum number of nodes on one machine. Each needs about 40 MB of memory.
pub const PEERS_MAX: usize = 500;

/// The length of Chord's successor lists on real nodes that store a record at `replicas` nodes.
pub fn successors(replicas: u8) -> usize {
    Wiring::usual_successors(replicas)
}

/// All fields of a scenario that real nodes cannot run, each with the reason. `plan` is the
/// scenario's.
pub fn refused_fields(scenario: &Scenario, plan: &ScenarioPlan) -> Vec<(String, &'static str)> {
    let chain = &scenario.chain;
    let fields = [
        (scenario.peers as usize > PEERS_MAX, "peers", "a network has at most 500 nodes"),
        (
            scenario.links.tcp().is_some_and(|tcp| !tcp.lanes.is_empty()),
            "links.transport.lanes",
            "two nodes have one connection",
        ),
        (
            !chain.enabled && plan.chain.about().makers() != Makers::Miners,
            "chain.engine",
            "nodes without a chain keep a genesis on which nobody mines; remove the field",
        ),
        (!is_real_block_time(chain.block_time), "chain.block-time", BLOCK_TIMES),
        (
            chain.relay != Relay::Push && scenario.light != PeerSelection::of([]),
            "chain.relay",
            "light clients take only blocks that are pushed whole",
        ),
        (
            chain.certificates != Certificates::List,
            "chain.certificates",
            "nodes have no aggregate signatures",
        ),
        (
            chain.signatures != SignatureScheme::Ed25519,
            "chain.signatures",
            "nodes sign with ed25519",
        ),
        (chain.block_bytes_min > 0, "chain.block-bytes-min", "nodes do not pad blocks"),
        (
            matches!(scenario.gossip, GossipConfig::Rumour(_)),
            "gossip.kind",
            "rumours need connections between all nodes",
        ),
        (
            plan.load.bundle > 1,
            "load.bundle",
            "nodes take single transactions; remove the field, and set a rate that they can take",
        ),
        (
            scenario.overlays.as_ref().is_some_and(|it| !is_real_round(it.round)),
            "overlays.round",
            "nodes take from 100 ms to 1 min",
        ),
        (
            plan.overlays()
                .is_some_and(|it| it.sybils().any(|it| plan.adversaries.contains_key(&it))),
            "adversaries",
            "a Sybil cannot also be a Byzantine validator; choose one of the first nodes",
        ),
        (!scenario.schedule.is_empty(), "schedule", "only the simulator sees all rounds at once"),
        (scenario.stall_max.is_some(), "stall-max", "only the simulator sees all nodes at once"),
    ];
    let fields = fields.into_iter().filter(|(is_set, ..)| *is_set);
    let mut refusals: Vec<_> =
        fields.map(|(_, field, reason)| (field.to_owned(), reason)).collect();
    refusals.extend(refused_size(scenario, plan));
    for (index, adversary) in scenario.adversaries.iter().enumerate() {
        if adversary.behaviour == ValidatorBehaviour::Other(TWINS) {
            refusals.push((format!("adversaries[{index}]"), "two nodes cannot share a key"));
        }
        if adversary.behaviour == ValidatorBehaviour::Other(SCHEDULED) {
            refusals.push((format!("adversaries[{index}]"), "only the simulator plays a schedule"));
        }
    }
    for (index, action) in scenario.actions.iter().enumerate() {
        if let Some(reason) = action.why_only_simulated() {
            refusals.push((format!("actions[{index}]"), reason));
        }
        let block_time = action.as_switch().and_then(|switch| switch.block_time);
        if !block_time.is_none_or(is_real_block_time) {
            refusals.push((format!("actions[{index}].block-time"), BLOCK_TIMES));
        }
    }
    refusals
}

/// Whether real nodes can maintain their overlays at this interval.
pub fn is_real_round(round: Span) -> bool {
    (0.1..=60.0).contains(&round.secs())
}

fn is_real_block_time(time: Span) -> bool {
    (0.1..=86_400.0).contains(&time.secs())
}

const BLOCK_TIMES: &str = "nodes take from 100 ms to 24 h";

/// The bound that `load.transaction-bytes` violates, if transactions cannot be padded to it.
fn refused_size(scenario: &Scenario, plan: &ScenarioPlan) -> Option<(String, &'static str)> {
    let bytes = plan.load.transaction_bytes?;
    let (min, max) = padding::sizes(plan.load.inputs, plan.load.outputs).into_inner();
    let coin = scenario.chain.balance.0.0 / u64::from(scenario.chain.coins.max(1));
    let (bound, reason) = if bytes < min {
        (format!("< {min}"), "a real transaction with these inputs and outputs has that size")
    } else if bytes > max {
        (format!("> {max}"), "a real transaction cannot be padded further")
    } else if coin / (plan.load.outputs as u64) < padding::cost_max(bytes).0 {
        (format!("= {bytes}"), "the UTXOs are too small to pay for padding; raise `chain.balance`")
    } else {
        return None;
    };
    Some((format!("load.transaction-bytes {bound}"), reason))
}

/// The ways in which real nodes only approximate a scenario. Each begins with the field or action.
pub fn approximations(scenario: &Scenario) -> Vec<&'static str> {
    let has = |is_it: fn(&Action) -> bool| scenario.actions.iter().any(is_it);
    let has_processors =
        scenario.processor.is_some() || scenario.places.iter().any(|it| it.processor.is_some());
    let has_downloads = scenario.links.download.is_some()
        || scenario.places.iter().any(|place| place.download.is_some())
        || scenario
            .links
            .regions
            .as_ref()
            .is_some_and(|it| it.starts_with("bitcoin") || it.ends_with(".toml"));
    let approximations = [
        (
            has(|action| matches!(action, Action::Crash { tail: Tail::Lost, .. })),
            "crash: a killed process loses none of the writes that the system has taken",
        ),
        (
            has(|action| matches!(action, Action::Cut { notice: Some(_), .. })),
            "cut with a notice: it holds in both directions, and is noticed after 15 s at the \
             latest",
        ),
        (
            has(|action| {
                matches!(action, Action::Link { cut: true, .. } | Action::Partition { .. })
            }),
            "partition and cut links: what was sent arrives after all if they end within 15 s",
        ),
        (
            has(|action| matches!(action, Action::Pause { .. })),
            "pause: the others close their connections to a paused node after 15 s",
        ),
        (
            has(|action| matches!(action, Action::Clock { .. })),
            "clock: a clock that is set back runs a quarter slower, instead of standing still",
        ),
        (
            has(|it| {
                matches!(it, Action::Turn { behaviour: Behaviour::Accuse | Behaviour::Corrupt, .. })
            }),
            "turn: nodes disconnect from a peer after ten invalid messages, until it dials again",
        ),
        (
            has(|action| action.at().duration() < START_SPREAD),
            "actions before 1 s: they take place at 1 s, when all nodes run and are connected; \
             only a node that is listed in a crash or wipe at 0 s does not start",
        ),
        (
            has(|action| action.as_switch().is_some()),
            "switch: nodes take some time to restart, in which they get no transactions",
        ),
        (has(has_fine_times), "times within actions: they are rounded to whole milliseconds"),
        (
            has(is_stalling),
            "long delays, heavy losses and low bandwidths: nodes close connections that stall for \
             15 s",
        ),
        (
            !scenario.adversaries.is_empty(),
            "adversaries: which peers get which of two messages depends on the order of \
             connections",
        ),
        (
            scenario.load.as_ref().is_some_and(|load| load.transaction_bytes.is_some()),
            "transaction-bytes: small outputs pad a transaction and stay in the UTXO set; with \
             fewer than 276 bytes of padding, it can be up to 22 bytes too short",
        ),
        (has_downloads, "download: the limit holds for each link of a node, not for all together"),
        (
            scenario.links.tcp().is_some(),
            "transport: nodes have this machine's TCP, whose window does not see the links' delay",
        ),
        (
            scenario.links.reorder > 0.0,
            "links.reorder: such a message is held back by a second draw of the jitter",
        ),
        (
            has_processors || scenario.disk.sync.nanos() > 0,
            "processor and disk: nodes have those of this machine",
        ),
        (
            scenario.checks.contains(&Check::Oracles),
            "oracles: the run fails only if honest nodes have conflicting final blocks",
        ),
    ];
    let all = approximations.into_iter().chain(overlay_approximations(scenario));
    all.filter_map(|(applies, text)| applies.then_some(text)).collect()
}

/// The approximations of overlays and searches, and whether each applies.
fn overlay_approximations(scenario: &Scenario) -> Vec<(bool, &'static str)> {
    vec![
        (
            scenario.overlays.as_ref().is_some_and(|it| it.doubling > Span::ZERO),
            "overlays.doubling: all nodes start at once",
        ),
        (
            scenario.overlays.is_some(),
            "overlays.timeout and overlays.hop: nodes wait longer if their round trips take 25 ms \
             or more",
        ),
        (
            scenario.searches.is_some(),
            "search latency: it includes a request to the node's API, and opening connections",
        ),
        (
            scenario.searches.as_ref().is_some_and(|it| it.censorship.is_some())
                && scenario
                    .actions
                    .iter()
                    .any(|action| matches!(action, Action::Heal { .. } | Action::Repair { .. })),
            "Sybils: no `heal` or `repair` makes them honest",
        ),
    ]
}

/// Whether an action may keep a node's pings from being answered in time.
fn is_stalling(action: &Action) -> bool {
    match *action {
        Action::Bandwidth { rate, .. } => rate.is_some_and(|rate| rate.bytes_per_sec() < 20_000),
        Action::Delay { delay, jitter, .. } => delay.secs() + jitter.secs() > 2.0,
        Action::Link { delay, loss, .. } => delay.secs() > 2.0 || loss > 0.3,
        Action::Loss { share, .. } => share > 0.3,
        _ => false,
    }
}

/// Whether an action has a duration that is finer than the milliseconds of a node's faults.
fn has_fine_times(action: &Action) -> bool {
    let spans = match *action {
        Action::Clock { ahead, behind, .. } => vec![ahead, behind],
        Action::Cut { notice, .. } => Vec::from_iter(notice),
        Action::Delay { delay, jitter, .. } => vec![delay, jitter],
        Action::Link { delay, .. } => vec![delay],
        _ => Vec::new(),
    };
    spans.iter().any(|span| span.nanos() % 1_000_000 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bundled;

    fn refused(text: &str) -> Vec<String> {
        let scenario = Scenario::parse(text).expect("a valid scenario");
        let plan = scenario.draw_in(1, ".".as_ref()).expect("a valid scenario");
        refused_fields(&scenario, &plan).into_iter().map(|(field, _)| field).collect()
    }

    #[test]
    fn real_nodes_take_every_shipped_scenario_with_up_to_25_peers() {
        for (name, text) in bundled::all() {
            if Scenario::parse(text).expect("a valid scenario").peers <= 25 {
                assert_eq!(refused(text), [""; 0], "{name}");
            }
        }
    }

    #[test]
    fn all_fields_that_real_nodes_cannot_run_are_named_at_once() {
        let text = "
            name = 'unreal'
            peers = 4
            overlays = { kinds = ['index'], servers = [1, 2], round = '2 min' }
            gossip.kind = 'rumour'
            topology.kind = 'complete'
            links.delay = '1 ms'
            stop.time = '1 min'
            actions = [
                { at = '1 s', do = 'heal' },
                { at = '2 s', do = 'reap', peers = [0], most = 1 },
            ]";
        assert_eq!(refused(text), ["gossip.kind", "overlays.round", "actions[1]"]);
    }

    #[test]
    fn any_real_node_can_be_a_light_client_or_the_index_server() {
        let text = "
            name = 'anywhere'
            peers = 4
            light = [1]
            overlays = { kinds = ['index'], servers = [2] }
            topology.kind = 'complete'
            links.delay = '1 ms'
            stop.time = '1 min'";
        assert_eq!(refused(text), [""; 0]);
    }

    #[test]
    fn real_nodes_refuse_aggregate_certificates() {
        let text = "
            name = 'aggregate'
            peers = 4
            chain = { certificates = 'aggregate', engine = { kind = 'pbft', validators = 4 } }
            topology.kind = 'complete'
            links.delay = '1 ms'
            stop.time = '1 min'";
        assert_eq!(refused(text), ["chain.certificates"]);
    }
}
