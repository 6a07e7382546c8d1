//! What each action does on real nodes: to their processes, and to the faults of each node.

use std::collections::BTreeSet;

use synod_node::api::types::{ClockError, Faults, Shape};
use synod_scenario::config::{Action, Direction, PeerSelection};
use synod_sim::model::{Rate, Span};

use super::processes;
use crate::description::selection::indices_in;
use crate::description::settings::Gossip;
use crate::description::{Description, NodeId};
use crate::error::LocalnetError;
use crate::folder::clock::now_unix_ms;
use crate::network::Network;

/// Executes an action on the nodes of this machine.
pub(crate) async fn apply(network: &mut Network, action: &Action) -> Result<(), LocalnetError> {
    let indices = network.own(&indices_in(action));
    match action {
        Action::Crash { .. } => network.kill_all(&indices).await?,
        Action::Forge { .. } | Action::Reap { .. } => {
            return Err(LocalnetError::unreal("actions", "it needs a simulated node's memory"));
        }
        Action::Heal { .. } => {
            super::change_faults(network, action).await?;
            let all = network.own(&network.indices());
            processes::resume(network, &all).await?;
            processes::start_stopped(network, &all).await?;
        }
        Action::Pause { .. } => processes::pause(network, &indices).await?,
        Action::Resume { .. } => processes::resume(network, &indices).await?,
        Action::Start { .. } => processes::start_stopped(network, &indices).await?,
        Action::Switch(_) => {
            let message = "a switch changes the whole network; use `synod switch`".to_owned();
            return Err(LocalnetError::InvalidRequest { message });
        }
        Action::Wipe { .. } => processes::wipe(network, &indices).await?,
        Action::Bandwidth { .. }
        | Action::Clock { .. }
        | Action::Cut { .. }
        | Action::Delay { .. }
        | Action::Link { .. }
        | Action::Loss { .. }
        | Action::Omit { .. }
        | Action::Partition { .. }
        | Action::Reconnect { .. }
        | Action::Repair { .. }
        | Action::Rest { .. }
        | Action::Turn { .. } => super::change_faults(network, action).await?,
    }
    Ok(())
}

/// An action, with the facts about the network that are needed to compute each node's faults.
pub(super) struct Effect<'a> {
    action: &'a Action,
    /// The peer id of each node, with its index.
    ids: Vec<(NodeId, &'a str)>,
    /// The nodes that the action names.
    named: BTreeSet<NodeId>,
    /// Whether the network uses gossipsub. It cannot lose its messages to single peers, so a cut
    /// stalls the connections instead.
    has_gossipsub: bool,
    now_unix_ms: u64,
}

impl<'a> Effect<'a> {
    pub(super) fn new(action: &'a Action, description: &'a Description) -> Self {
        Self {
            action,
            ids: description
                .nodes
                .iter()
                .map(|(index, node)| (index, node.peer_id.as_str()))
                .collect(),
            named: indices_in(action).into_iter().collect(),
            has_gossipsub: description.deployment.gossip == Gossip::Gossipsub,
            now_unix_ms: now_unix_ms(),
        }
    }

    /// The faults of the node at `index` after the action.
    pub(super) fn on(&self, index: NodeId, mut faults: Faults) -> Faults {
        let is_named = self.named.contains(&index);
        match *self.action {
            Action::Cut { direction, notice, .. } => {
                let others = self.ids_where(|other| self.named.contains(&other) != is_named);
                // External nodes are among the others.
                faults.cut_external |= is_named;
                if notice.is_some() || self.has_gossipsub {
                    faults.notice_ms = notice.map(millis);
                    add(&mut faults.cut, &others);
                    return faults;
                }
                let (outwards, inwards) = match is_named {
                    true => (&mut faults.lost_to, &mut faults.lost_from),
                    false => (&mut faults.lost_from, &mut faults.lost_to),
                };
                add(outwards, if direction == Direction::In { &[] } else { &others });
                add(inwards, if direction == Direction::Out { &[] } else { &others });
            }
            Action::Heal { .. } => return Faults::default(),
            Action::Partition { ref sides, .. } => {
                let has =
                    |side: &PeerSelection, peer| side.listed().any(|it| NodeId::from(it) == peer);
                let side_of = |peer| sides.iter().position(|side| has(side, peer));
                let own_side = side_of(index);
                reconnect(&mut faults);
                add(&mut faults.cut, &self.ids_where(|other| side_of(other) != own_side));
                // External nodes are on the last side. Unlisted nodes form a side after all others.
                let has_unlisted = self.ids.iter().any(|(other, _)| side_of(*other).is_none());
                let last_side = if has_unlisted { None } else { sides.len().checked_sub(1) };
                faults.cut_external = own_side != last_side;
            }
            Action::Reconnect { .. } => reconnect(&mut faults),
            _ if is_named => self.on_named(index, &mut faults),
            _ => {}
        }
        faults
    }

    /// Whether the action can change the faults of a node.
    pub(super) fn concerns(&self, index: NodeId) -> bool {
        use Action::{Cut, Heal, Partition, Reconnect};
        self.named.contains(&index)
            || matches!(self.action, Cut { .. } | Heal { .. } | Partition { .. } | Reconnect { .. })
    }

    /// Whether the action ends all faults of a node.
    pub(super) fn is_repair_of(&self, index: NodeId) -> bool {
        matches!(self.action, Action::Heal { .. })
            || matches!(self.action, Action::Repair { .. }) && self.named.contains(&index)
    }

    fn on_named(&self, index: NodeId, faults: &mut Faults) {
        match *self.action {
            Action::Bandwidth { rate, .. } => {
                faults.default.bandwidth_bytes_per_s = rate.map_or(0, Rate::bytes_per_sec);
            }
            Action::Clock { ahead, behind, drift_ppm, .. } => {
                let now = self.now_unix_ms;
                let so_far = faults.clock.map_or(0.0, |clock| clock.ahead_ms_at(now as f64));
                let ahead_ms = so_far as i64 + millis(ahead) as i64 - millis(behind) as i64;
                faults.clock = Some(ClockError { ahead_ms, drift_ppm, since_unix_ms: now });
            }
            Action::Delay { delay, jitter, .. } => {
                faults.default.delay_ms = millis(delay);
                faults.default.jitter_ms = millis(jitter);
            }
            Action::Link { cut, delay, loss, .. } => {
                let shape = Shape { delay_ms: millis(delay), loss, ..Shape::default() };
                for other in self.ids_where(|other| other != index && self.named.contains(&other)) {
                    let was_cut_external = faults.cut_external;
                    faults.retain_cuts(|peer| peer != other);
                    faults.notice_ms = None;
                    if cut {
                        faults.cut.push(other.to_owned());
                        faults.cut_external = was_cut_external;
                    }
                    faults.links.remove(other);
                    faults
                        .links
                        .extend((shape != Shape::default()).then(|| (other.to_owned(), shape)));
                }
            }
            Action::Loss { share, .. } => faults.default.loss = share,
            Action::Omit { sent, received, .. } => {
                faults.omit_sent = sent;
                faults.omit_received = received;
            }
            Action::Repair { .. } => *faults = Faults::default(),
            Action::Rest { .. } => faults.resting = true,
            Action::Turn { behaviour, .. } => {
                let name = serde_json::to_value(behaviour).unwrap_or_default();
                faults.behaviour = name.as_str().map(str::to_owned);
            }
            _ => {}
        }
    }

    fn ids_where(&self, is_meant: impl Fn(NodeId) -> bool) -> Vec<&'a str> {
        self.ids.iter().filter(|(index, _)| is_meant(*index)).map(|(_, id)| *id).collect()
    }
}

fn reconnect(faults: &mut Faults) {
    faults.cut.clear();
    faults.cut_external = false;
    faults.lost_to.clear();
    faults.lost_from.clear();
    faults.notice_ms = None;
}

/// Adds ids to a list, and keeps the list sorted and free of duplicates.
fn add(list: &mut Vec<String>, ids: &[&str]) {
    list.extend(ids.iter().map(|id| (*id).to_owned()));
    list.sort();
    list.dedup();
}

/// Converts a span to milliseconds, rounding to the nearest.
fn millis(span: Span) -> u64 {
    span.nanos().saturating_add(500_000) / 1_000_000
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// The faults of the nodes a, b and c after these actions, without the fields that are unset.
    fn after(actions: &[Value]) -> Value {
        let mut faults = vec![Faults::default(); 3];
        for action in actions {
            let mut action = action.clone();
            action["at"] = "0 s".into();
            let action: Action = serde_json::from_value(action).expect("a valid action");
            let named = indices_in(&action).into_iter().collect();
            let ids = NodeId::all().zip(["a", "b", "c"]).collect();
            let effect =
                Effect { action: &action, ids, named, has_gossipsub: false, now_unix_ms: 7 };
            faults = NodeId::all().zip(faults).map(|(index, it)| effect.on(index, it)).collect();
        }
        let unset = json!(Faults::default());
        let set_fields = |faults: Faults| {
            let Value::Object(mut fields) = json!(faults) else { unreachable!() };
            fields.retain(|name, value| unset[name] != *value);
            Value::Object(fields)
        };
        faults.into_iter().map(set_fields).collect()
    }

    #[test]
    fn each_action_changes_the_faults_of_both_ends() {
        let cut = json!({ "do": "cut", "peers": [0], "direction": "out" });
        let partition = json!({ "do": "partition", "sides": [[1]] });
        let clock = json!({ "do": "clock", "peers": [2], "ahead": "2 s" });
        let lost = json!({ "lost_from": ["a"] });
        let parted = json!({ "cut": ["b"] });
        let first_side = json!({ "cut": ["b"], "cut_external": true });
        let table = [
            (
                vec![cut.clone()],
                json!([{ "lost_to": ["b", "c"], "cut_external": true }, lost, lost]),
            ),
            (
                vec![cut.clone(), partition.clone()],
                json!([parted, { "cut": ["a", "c"], "cut_external": true }, parted]),
            ),
            (
                vec![json!({ "do": "partition", "sides": [[0, 2], [1]] })],
                json!([first_side, { "cut": ["a", "c"] }, first_side]),
            ),
            (
                vec![
                    json!({ "do": "partition", "sides": [[0, 2], [1]] }),
                    json!({ "do": "link", "peers": [0, 1] }),
                    json!({ "do": "link", "peers": [1, 2], "cut": true }),
                ],
                json!([{}, { "cut": ["c"] }, first_side]),
            ),
            (
                vec![cut.clone(), json!({ "do": "link", "peers": [0, 1] })],
                json!([{ "lost_to": ["c"], "cut_external": true }, {}, lost]),
            ),
            (vec![cut, json!({ "do": "reconnect" })], json!([{}, {}, {}])),
            (
                vec![partition.clone(), json!({ "do": "link", "peers": [0, 1] })],
                json!([{}, { "cut": ["c"], "cut_external": true }, parted]),
            ),
            (vec![partition, json!({ "do": "repair", "peers": [1, 2] })], json!([parted, {}, {}])),
            (
                vec![clock.clone(), clock],
                json!([{}, {}, { "clock": { "ahead_ms": 4000, "drift_ppm": 0, "since_unix_ms": 7 } }]),
            ),
            (
                vec![json!({ "do": "turn", "peers": [0], "behaviour": "multi-mint" })],
                json!([{ "behaviour": "multi-mint" }, {}, {}]),
            ),
        ];
        for (actions, expected) in table {
            assert_eq!(after(&actions), expected, "{actions:?}");
        }
    }
}
