//! The changes and faults that a sequence draws, and what each may do to the model.

use std::fs;

use serde_json::Value;

use super::Sequence;
use crate::outside::{list, text};

pub(super) enum Step {
    AddNode,
    /// A node's clock jumps three hours ahead.
    Clock(String),
    Crash(String),
    DownAndUp {
        has_overlays: bool,
    },
    /// Pays from several wallets.
    Fund,
    Heal,
    /// The user deletes a node's store, as the advice for a damaged one says, and restarts it.
    DeleteStore(String),
    /// Makes a block on demand, on one side of a partition.
    Mine,
    Partition(String),
    RemoveNode {
        name: String,
        is_forced: bool,
    },
    Restart(String),
    Revert,
    Save,
    /// A command that begins an era.
    Switch(String),
    Wipe(String),
}

impl Step {
    pub(super) fn draw(sequence: &mut Sequence) -> Self {
        let all = sequence.names(|_| true);
        let full = sequence.names(|node| !node.is_light);
        let any_node = sequence.one_of(&all);
        let full_node = sequence.one_of(&full);
        let has_running = !sequence.names(|node| node.api.is_some()).is_empty();
        match sequence.rng.below(27) {
            _ if !has_running => Self::Restart(full_node),
            0 => Self::AddNode,
            1 | 2 => Self::Crash(any_node),
            3 | 4 => Self::DownAndUp { has_overlays: !sequence.has_overlays },
            5 if !sequence.has_lost_store => Self::DeleteStore(full_node),
            6 if !sequence.has_lost_store => Self::Wipe(full_node),
            5 | 6 => Self::Heal,
            7..=9 => {
                let other = sequence.one_of(&all);
                let side = if other == any_node { other } else { format!("{any_node},{other}") };
                Self::Partition(side)
            }
            10..=12 => Self::RemoveNode { name: any_node, is_forced: sequence.rng.below(4) == 0 },
            13 => Self::Restart(any_node),
            14..=16 => match sequence.rng.below(4) {
                0 => Self::Switch(format!("validator remove {full_node}")),
                _ => Self::Switch(format!("switch {}", sequence.engine())),
            },
            17 | 18 if sequence.is_on_demand() => Self::Mine,
            17 | 18 => Self::Clock(full_node),
            19 => Self::Fund,
            20..=22 if sequence.is_on_demand() => Self::Switch("switch --mine continuous".into()),
            20..=22 => Self::Switch("switch --mine on-demand".into()),
            _ if sequence.has_snapshot => Self::Revert,
            _ => Self::Save,
        }
    }

    pub(super) fn take(self, sequence: &mut Sequence) {
        let nodes = sequence.nodes();
        match self {
            Self::AddNode => _ = sequence.change("node add"),
            Self::Clock(name) => _ = sequence.change(&format!("fault clock {name} --ahead 3h")),
            Self::Crash(name) => {
                sequence.model.destroy_memory(std::slice::from_ref(&name), &nodes);
                crash(sequence, &name);
            }
            Self::DownAndUp { has_overlays } => {
                sequence.model.destroy_memory(&sequence.names(|_| true), &nodes);
                sequence.must("down");
                let dht = if has_overlays { "chord" } else { "none" };
                sequence.must(&format!("up --detach --dht {dht}"));
                sequence.has_overlays = has_overlays;
            }
            Self::Fund => {
                // No later transaction can pay with the change alone, so none depends on this one.
                if let Some(receipt) = sequence.change("fund erin 1195") {
                    sequence.model.add_transaction(text(&receipt["id"]), text(&receipt["peer"]));
                }
            }
            Self::Heal => _ = sequence.must("fault heal"),
            Self::DeleteStore(name) => {
                sequence.has_lost_store = true;
                sequence.model.destroy_store(&name, &nodes);
                crash(sequence, &name);
                delete_store(sequence, &name);
                sequence.must(&format!("fault restart {name}"));
            }
            Self::Mine => _ = sequence.change("mine"),
            Self::Partition(side) => _ = sequence.change(&format!("fault partition {side}|rest")),
            Self::RemoveNode { name, is_forced } => {
                sequence.model.destroy_memory(std::slice::from_ref(&name), &nodes);
                remove(sequence, &name, is_forced);
            }
            Self::Restart(name) => {
                sequence.model.destroy_memory(std::slice::from_ref(&name), &nodes);
                sequence.must(&format!("fault restart {name}"));
            }
            Self::Revert => {
                if let Some(report) = sequence.change("snapshot revert saved") {
                    let losses = format!("{} {}", report["dropped"], report["dropped_files"]);
                    sequence.model.forget_named(&losses);
                }
            }
            Self::Save => sequence.has_snapshot = sequence.change("snapshot save saved").is_some(),
            Self::Switch(command) => switch(sequence, &command),
            Self::Wipe(name) => {
                sequence.has_lost_store = true;
                sequence.model.destroy_store(&name, &nodes);
                sequence.must(&format!("fault wipe {name}"));
            }
        }
    }
}

/// Kills a node, unless it is down already.
fn crash(sequence: &mut Sequence, name: &str) {
    if sequence.nodes().iter().any(|node| node.name == name && node.api.is_some()) {
        sequence.must(&format!("fault crash {name}"));
    }
}

fn delete_store(sequence: &Sequence, name: &str) {
    let files = fs::read_dir(sequence.net.path.join(name).join("data")).expect("a data folder");
    let mut store = Vec::from_iter(files.flatten());
    store.retain(|file| file.file_name().to_string_lossy().starts_with("store."));
    assert!(!store.is_empty(), "{name} has no store");
    store.iter().for_each(|file| fs::remove_file(file.path()).expect("the file can be deleted"));
}

fn remove(sequence: &mut Sequence, name: &str, is_forced: bool) {
    let force = if is_forced { "--force" } else { "" };
    let command = format!("node remove {name} {force} --timeout 20s");
    let Some(report) = sequence.change(&command) else { return };
    let removed = &report["removed"][0];
    for file in list(&removed["files"]) {
        sequence.model.add_file(text(&file["item"]["name"]), text(&file["to"]));
    }
    for loss in list(&removed["lost"]).iter().map(text) {
        if loss.contains("the file") {
            sequence.model.forget_named(loss);
        } else {
            sequence.model.give_up(name);
        }
    }
}

/// With blocks on demand, no block comes between the looks before and after the switch. So each
/// transaction that is no longer confirmed must be listed.
fn switch(sequence: &mut Sequence, command: &str) {
    let before = sequence.model.confirmed(&sequence.nodes());
    let was_on_demand = sequence.is_on_demand();
    let Some(report) = sequence.change(command) else { return };
    if was_on_demand && sequence.is_on_demand() {
        let after = sequence.model.confirmed(&sequence.nodes());
        for id in before.difference(&after) {
            let is_listed = list(&report["unconfirmed"]).contains(&Value::from(id.as_str()));
            assert!(is_listed, "{id} has lost its confirmation: {report}");
        }
    }
}
