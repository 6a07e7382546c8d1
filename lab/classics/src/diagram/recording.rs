//! A diagram as a recording for the live page. `docs/reference/recordings.md` describes the
//! records.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use synod_machine::Time;

use super::{Diagram, Step, StepKind, millis};
use crate::card::ShownState;
use crate::words;

/// The factor on time at which a message of 10 ms takes half a second.
const SPEED: f64 = 0.02;

/// A node answers for other keys: those that begin with these bits.
#[derive(Clone, Debug)]
pub(crate) struct ZoneChange {
    pub(crate) at: Time,
    pub(crate) node: usize,
    pub(crate) zones: Vec<String>,
}

/// A node shows another state on its card.
#[derive(Clone, Debug)]
pub(crate) struct CardChange {
    pub(crate) at: Time,
    pub(crate) node: usize,
    pub(crate) state: ShownState,
}

impl Diagram {
    /// The lines of a recording with this name and description.
    pub fn recording(&self, name: &str, about: &str) -> String {
        let mut records = vec![self.network_record(name, about)];
        for node in 0..self.lanes() {
            let record =
                json!({ "event": "state", "time_ms": 0, "node": node, "state": "running" });
            records.push(record);
        }
        records.extend(self.connection_records());
        let zones = self.zones.iter().filter(|change| change.node < self.lanes());
        records.extend(zones.map(ZoneChange::record));
        records.extend(self.cards.iter().map(CardChange::record));
        records.extend(self.steps.iter().map(|step| self.step_record(step)));
        let end_ms = self.steps.last().map_or(0.0, |step| step.time_ms) + 1.0;
        records.push(json!({ "event": "end", "time_ms": end_ms, "text": "The run is over" }));
        records.iter().map(|record| format!("{record}\n")).collect()
    }

    fn network_record(&self, name: &str, about: &str) -> Value {
        let mut nodes = Vec::new();
        for (node, name) in self.names[..self.lanes()].iter().enumerate() {
            let role = self.traitors.contains(&node).then_some("traitor");
            nodes.push(json!({ "name": name, "role": role }));
        }
        json!({
            "event": "network",
            "format": 1,
            "name": name,
            "about": about,
            "is_simulated": true,
            "engine": "none",
            "block_time_ms": 0,
            "speed": SPEED,
            "nodes": nodes,
            "wallets": [],
            "modes": [],
            "behaviours": [],
            "scenario": "",
            "theory": [],
        })
    }

    /// A connection from each sender to each of its receivers, which is up from the start.
    fn connection_records(&self) -> impl Iterator<Item = Value> {
        let links: BTreeSet<(usize, usize)> =
            self.steps.iter().filter_map(|step| step.sender().zip(step.node)).collect();
        links.into_iter().filter(|(from, to)| from != to).map(|(from, to)| {
            json!({ "event": "connection", "time_ms": 0, "node": from, "peer": to, "up": true })
        })
    }

    fn step_record(&self, step: &Step) -> Value {
        let Step { time_ms, node, text, .. } = step;
        let state = |state: &str| {
            json!({
                "event": "state",
                "time_ms": time_ms,
                "node": node,
                "state": state,
            })
        };
        let story = |caption: String| {
            json!({
                "event": "story",
                "time_ms": time_ms,
                "node": node.filter(|node| *node < self.lanes()),
                "from": step.sender(),
                "text": caption,
                "label": text,
            })
        };
        match step.kind {
            StepKind::Crash => state("stopped"),
            StepKind::Lost { from } => story(format!("From {}: {text}", self.names[from])),
            StepKind::Message { from, sent_ms } => {
                let kind = if step.is_quiet { "upkeep" } else { words::message_kind(text) };
                json!({
                    "event": "receive",
                    "time_ms": time_ms,
                    "node": node,
                    "from": from,
                    "sent_ms": sent_ms,
                    "kind": kind,
                    "text": text,
                    "bytes": 0,
                })
            }
            StepKind::Restart => state("running"),
            StepKind::Story => story(self.caption(step)),
        }
    }
}

impl CardChange {
    fn record(&self) -> Value {
        json!({
            "event": "engine",
            "time_ms": millis(self.at),
            "node": self.node,
            "role": self.state.role,
            "values": self.state.values,
        })
    }
}

impl ZoneChange {
    fn record(&self) -> Value {
        json!({
            "event": "tables",
            "time_ms": millis(self.at),
            "node": self.node,
            "id": "0",
            "is_superpeer": false,
            "keys": 0,
            "roles": {},
            "zones": self.zones,
        })
    }
}
