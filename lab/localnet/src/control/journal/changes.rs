//! Converts fault changes made through a node's API into the equivalent scenario actions.

use std::collections::BTreeSet;

use synod_node::api::types::{Faults, Shape};
use synod_node::fault_files::FaultChange;
use synod_peer::Behaviour;
use synod_scenario::config::Action;
use synod_sim::model::{Rate, Span};

use crate::description::selection::selection;
use crate::description::{Node, NodeId, Nodes};

/// The actions equivalent to a fault change at the node `index`, all with time zero. An action
/// affects both directions of a link, even if the client changed only one.
pub(crate) fn actions(peers: &Nodes, index: NodeId, change: &FaultChange) -> Vec<Action> {
    let (at, own) = (Span::ZERO, || selection(&[index]));
    let after = &change.after;
    // `Repair` is the only action that makes a resting node produce blocks again.
    let is_repaired = *after == Faults::default() || change.before.resting && !after.resting;
    let before = if is_repaired { &Faults::default() } else { &change.before };
    let mut actions = Vec::from_iter(is_repaired.then(|| Action::Repair { at, peers: own() }));
    let (old, new) = (before.default, after.default);
    if (old.delay_ms, old.jitter_ms) != (new.delay_ms, new.jitter_ms) {
        let [delay, jitter] = [new.delay_ms, new.jitter_ms].map(Span::from_millis);
        actions.push(Action::Delay { at, peers: own(), delay, jitter });
    }
    if old.loss != new.loss {
        actions.push(Action::Loss { at, peers: own(), share: new.loss });
    }
    if old.bandwidth_bytes_per_s != new.bandwidth_bytes_per_s {
        let rate = Rate::from_bytes_per_sec(new.bandwidth_bytes_per_s);
        actions.push(Action::Bandwidth { at, peers: own(), rate });
    }
    let (sent, received) = (after.omit_sent, after.omit_received);
    if (before.omit_sent, before.omit_received) != (sent, received) {
        actions.push(Action::Omit { at, peers: own(), sent, received });
    }
    if before.clock != after.clock {
        let error = |faults: &Faults| faults.clock.unwrap_or_default();
        let ahead_ms = |faults| error(faults).ahead_ms_at(change.time_unix_ms as f64);
        let step = ahead_ms(after) - ahead_ms(before);
        let [ahead, behind] = [step, -step].map(|ms| Span::from_millis(ms.max(0.0) as u64));
        let drift_ppm = error(after).drift_ppm;
        actions.push(Action::Clock { at, peers: own(), ahead, behind, drift_ppm });
    }
    if before.behaviour != after.behaviour {
        let behaviour = serde_json::from_value(after.behaviour.clone().into());
        let behaviour = behaviour.unwrap_or(Behaviour::Honest);
        actions.push(Action::Turn { at, peers: own(), behaviour });
    }
    actions.extend((after.resting && !before.resting).then(|| Action::Rest { at, peers: own() }));
    let (cut_before, cut_after) = (cut_ids(before), cut_ids(after));
    for (other, Node { peer_id, .. }) in peers.ever().filter(|it| it.0 != index) {
        let cut = cut_after.contains(peer_id);
        let shape = after.links.get(peer_id);
        if (cut, shape) != (cut_before.contains(peer_id), before.links.get(peer_id)) {
            let Shape { delay_ms, loss, .. } = shape.copied().unwrap_or_default();
            let delay = Span::from_millis(delay_ms);
            actions.push(Action::Link { at, peers: selection(&[index, other]), cut, delay, loss });
        }
    }
    actions
}

fn cut_ids(faults: &Faults) -> BTreeSet<&String> {
    faults.cut.iter().chain(&faults.lost_to).chain(&faults.lost_from).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_change_becomes_the_actions_for_what_differs() {
        let node =
            |(index, id): (NodeId, &str)| Node { peer_id: id.to_owned(), ..Node::new(index) };
        let peers: Nodes = NodeId::all().zip(["a", "b"]).map(node).collect();
        let delayed = json!({ "default": { "delay_ms": 80 } });
        let table: [(Value, Value, &[&str]); 5] = [
            (json!({}), delayed.clone(), &["delay"]),
            (delayed.clone(), json!({ "default": { "delay_ms": 80, "loss": 0.1 } }), &["loss"]),
            (delayed.clone(), json!({}), &["repair"]),
            (
                json!({ "resting": true, "default": { "delay_ms": 80 } }),
                delayed,
                &["repair", "delay"],
            ),
            (json!({}), json!({ "cut": ["b", "stranger"], "resting": true }), &["rest", "link"]),
        ];
        for (before, after, expected) in table {
            let change = json!({ "time_unix_ms": 1, "before": before, "after": after });
            let found =
                actions(&peers, NodeId(0), &serde_json::from_value(change.clone()).expect("valid"));
            let kinds: Vec<Value> =
                found.iter().map(|action| json!(action)["do"].clone()).collect();
            assert_eq!(kinds, expected, "{change}");
        }
    }
}
