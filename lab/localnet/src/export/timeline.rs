//! Writes the actions of a network whose nodes change, for a scenario whose nodes are fixed.
//!
//! An added node becomes a node that starts late, and a removed node becomes one that crashes. No
//! other action may start a node before it is added or after it is removed.

use std::collections::BTreeMap;

use synod_scenario::config::{Action, PeerSelection, Switch, Tail};
use synod_sim::model::Span;

use crate::control::journal::Roster;
use crate::description::selection::{indices_in, selection};
use crate::description::{NodeId, peer_name};
use crate::export::Export;

/// Appends actions to a scenario, in the order of their times.
pub(super) struct Timeline<'a> {
    export: &'a mut Export,
    /// The nodes that the network has at this time.
    roster: &'a Roster,
    /// The actions that turn the configured adversaries Byzantine.
    configured: Vec<Action>,
    /// The miners that get a `rest` action, which stops their mining, while their hash rate is
    /// zero.
    pausing: Vec<NodeId>,
    /// The position of the first action whose cut links may still be cut.
    cuts_from: usize,
    /// Whether there may be a fault that a repair would end.
    has_faults: bool,
}

impl<'a> Timeline<'a> {
    pub(super) fn new(export: &'a mut Export, roster: &'a Roster, pausing: Vec<NodeId>) -> Self {
        let configured = export.scenario.actions.clone();
        let mut timeline =
            Self { export, roster, configured, pausing, cuts_from: 0, has_faults: false };
        timeline.rest_idle(Span::ZERO, &roster.indices());
        timeline
    }

    pub(super) fn on_action(&mut self, action: Action) {
        let present = self.roster.indices();
        let mut named = indices_in(&action);
        named.retain(|index| present.contains(index));
        match action {
            Action::Heal { at } if self.has_all() => {
                self.push(action);
                self.on_repaired(at, &present);
            }
            Action::Heal { at } => {
                self.repair(at, &present);
                self.push(Action::Resume { at, peers: selection(&present) });
                self.push(Action::Start { at, peers: selection(&present) });
            }
            Action::Partition { .. } | Action::Reconnect { .. } => {
                self.cuts_from = self.export.scenario.actions.len();
                self.has_faults = true;
                self.push(action);
            }
            // A network's own scenario still names the nodes that were removed.
            _ if named.is_empty() => {}
            Action::Repair { at, .. } => self.repair(at, &named),
            Action::Start { at, .. } => self.push(Action::Start { at, peers: selection(&named) }),
            Action::Crash { .. }
            | Action::Pause { .. }
            | Action::Resume { .. }
            | Action::Wipe { .. } => self.push(action),
            _ => {
                self.has_faults = true;
                self.push(action);
            }
        }
    }

    pub(super) fn on_era(&mut self, at: Span, switch: Option<&Switch>) {
        if let Some(switch) = switch {
            self.push(Action::Switch(Box::new(switch.clone())).with_time(at));
        }
    }

    /// Appends the actions for a change to `roster`. `sides` maps each added node to the node whose
    /// cut links it copied.
    pub(super) fn on_roster(
        &mut self,
        at: Span,
        roster: &'a Roster,
        sides: &BTreeMap<NodeId, NodeId>,
    ) {
        let before = std::mem::replace(&mut self.roster, roster);
        let joined = roster.without(before);
        for index in &joined {
            if let Some(beside) = sides.get(index).or(before.indices().first()) {
                self.copy_cuts(*index, *beside);
            }
        }
        let [was_idle, is_idle] = [before, roster].map(|it| self.idle_in(it));
        let mut stopping = is_idle.clone();
        stopping.retain(|index| !was_idle.contains(index));
        self.rest_idle(at, &stopping);
        let mut resuming = was_idle;
        resuming.retain(|index| roster.has(*index) && !is_idle.contains(index));
        self.end_rest(at, &resuming);
        if !joined.is_empty() {
            self.push(Action::Start { at, peers: selection(&joined) });
        }
        let left = before.without(roster);
        if !left.is_empty() {
            self.push(Action::Crash { at, peers: selection(&left), tail: Tail::Kept });
        }
    }

    /// Adds node `index`, which is about to start, to the earlier actions that cut off `beside`.
    /// Cutting the links again would reset the time that the other nodes take to notice the cut.
    fn copy_cuts(&mut self, index: NodeId, beside: NodeId) {
        let [own, beside] = [index, beside].map(|it| it.peer());
        for mut action in self.export.scenario.actions.split_off(self.cuts_from) {
            match action {
                _ if !action.peers().contains(&beside) || action.peers().contains(&own) => {}
                Action::Cut { .. } | Action::Partition { .. } | Action::Repair { .. } => {
                    for peers in action.selections_mut() {
                        if peers.listed().any(|peer| peer == beside) {
                            *peers = PeerSelection::of(peers.listed().chain([own]));
                        }
                    }
                }
                Action::Link { at, ref peers, cut, .. } => {
                    let ends = peers.listed().map(|end| if end == beside { own } else { end });
                    let peers = PeerSelection::of(ends);
                    self.push(Action::Link { at, peers, cut, delay: Span::ZERO, loss: 0.0 });
                }
                _ => {}
            }
            self.push(action);
        }
    }

    fn repair(&mut self, at: Span, indices: &[NodeId]) {
        // A cut link is restored only when both its ends are repaired, and one end may not have
        // joined yet.
        let needs_all = indices.len() == self.roster.members.len() && !self.has_all();
        let peers = if needs_all { PeerSelection::All } else { selection(indices) };
        self.push(Action::Repair { at, peers });
        self.on_repaired(at, indices);
    }

    /// Repeats the adversary and `rest` actions after a repair. A repair restores a real node's
    /// configured behaviour and hash rate, but makes a simulated node honest and lets it mine.
    fn on_repaired(&mut self, at: Span, indices: &[NodeId]) {
        if indices.len() == self.roster.members.len() {
            self.cuts_from = self.export.scenario.actions.len();
            self.has_faults = false;
        }
        let turns = self.configured.iter().filter(|turn| indices.contains(&indices_in(turn)[0]));
        self.export.scenario.actions.extend(turns.map(|turn| turn.clone().with_time(at)));
        self.rest_idle(at, indices);
    }

    /// Appends a `rest` action for the nodes among `indices` whose hash rate is now zero.
    fn rest_idle(&mut self, at: Span, indices: &[NodeId]) {
        let mut idle = self.idle_in(self.roster);
        idle.retain(|index| indices.contains(index));
        if !idle.is_empty() {
            self.push(Action::Rest { at, peers: selection(&idle) });
        }
    }

    fn end_rest(&mut self, at: Span, indices: &[NodeId]) {
        if indices.is_empty() {
            return;
        }
        if self.has_faults {
            let names = Vec::from_iter(indices.iter().copied().map(peer_name)).join(", ");
            self.export.caveats.push(format!(
                "the `repair` at {at} lets {names} mine, but also ends any other fault there"
            ));
        }
        self.repair(at, indices);
    }

    fn idle_in(&self, roster: &Roster) -> Vec<NodeId> {
        let is_idle = |index: &NodeId| roster.get(*index).is_some_and(|it| it.hash_rate == 0);
        self.pausing.iter().copied().filter(is_idle).collect()
    }

    /// Whether the network has all nodes of the scenario at this time.
    fn has_all(&self) -> bool {
        self.roster.members.len() == self.export.scenario.peers as usize
    }

    fn push(&mut self, action: Action) {
        self.export.scenario.actions.push(action);
    }
}
