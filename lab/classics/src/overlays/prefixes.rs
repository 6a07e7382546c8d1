//! The tables of Pastry and Tapestry, in which ids are numbers with digits of base 16.
//!
//! Row r of the table has, for each digit, a node that shares r digits with this one and then has
//! that digit. The leaf set has the nodes with the nearest ids. In the papers, nodes join one by
//! one, and prefer near ones. Here all may start at once, so they gossip their tables instead
//! (Jelasity, Montresor and Babaoglu, "The Bootstrapping Service", 2006). A node enters a table
//! only when it has been heard itself.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_dht::plugin::{Id, NODES_MAX, Time};

use super::hash_table::{Cx, Message, Routing, Timer, Upkeep, top};

/// The digits of an id.
pub(super) const DIGITS: u32 = 16;
/// The leaves on each side: half of Pastry's |L| = 16.
const SIDE: usize = 8;
/// Gossip slows down from the first interval to the second while nothing changes.
const INTERVALS: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(128)];
/// A node that has been silent for this long is pinged, and dropped if it does not answer.
const SILENCE: Duration = Duration::from_secs(600);

#[derive(Clone, Debug, Default)]
pub(super) struct Table {
    /// By row and digit.
    pub(super) slots: BTreeMap<(u32, u64), Id>,
    /// By their distance from this node, clockwise.
    pub(super) leaves: BTreeMap<u64, Id>,
}

#[derive(Debug, Default)]
pub(super) struct Gossiper {
    pub(super) table: Table,
    heard: BTreeMap<Id, Time>,
    pinged: BTreeSet<Id>,
    interval: Duration,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Gossip {
    Ask(Vec<Id>),
    Ping,
    Tell(Vec<Id>),
}

pub(super) fn digit(id: Id, row: u32) -> u64 {
    top(id) >> (4 * (DIGITS - 1 - row)) & 15
}

pub(super) fn shared_digits(one: Id, other: Id) -> u32 {
    (top(one) ^ top(other)).leading_zeros() / 4
}

impl Table {
    /// Returns whether the node is new in the table.
    pub(super) fn insert(&mut self, own: Id, node: Id) -> bool {
        let row = shared_digits(own, node);
        let distance = top(node).wrapping_sub(top(own));
        if row == DIGITS {
            return false;
        }
        let slots = self.slots.len();
        self.slots.entry((row, digit(node, row))).or_insert(node);
        let is_new = self.leaves.insert(distance, node).is_none();
        let farthest =
            self.leaves.keys().nth(SIDE).copied().filter(|_| self.leaves.len() > 2 * SIDE);
        farthest.inspect(|farthest| _ = self.leaves.remove(farthest));
        self.slots.len() > slots || (is_new && farthest != Some(distance))
    }

    /// Whether a key lies between the farthest leaves.
    pub(super) fn leaves_cover(&self, own: Id, key: Id) -> bool {
        let mut ends = self.leaves.keys().skip(SIDE - 1);
        let distance = top(key).wrapping_sub(top(own));
        self.leaves.len() < 2 * SIDE
            || ends.next() >= Some(&distance)
            || ends.next() <= Some(&distance)
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = Id> + '_ {
        self.leaves.values().chain(self.slots.values().rev()).copied()
    }

    fn remove(&mut self, node: Id) {
        self.slots.retain(|_, known| *known != node);
        self.leaves.retain(|_, known| *known != node);
    }
}

impl Gossiper {
    pub(super) fn on_event<R: Routing<Upkeep = Gossip>>(
        &mut self,
        event: Upkeep<Gossip>,
        cx: &mut Cx<'_, R>,
    ) {
        match event {
            Upkeep::Lost(node) => self.table.remove(node),
            Upkeep::Message(from, gossip) => {
                self.hear(from, cx);
                match &gossip {
                    Gossip::Ask(_) => cx.send([from], Message::Upkeep(Gossip::Tell(self.news()))),
                    Gossip::Ping => cx.send([from], Message::Upkeep(Gossip::Tell(Vec::new()))),
                    Gossip::Tell(_) => {}
                }
                if let Gossip::Ask(nodes) | Gossip::Tell(nodes) = gossip
                    && !nodes.is_empty()
                {
                    let mut trial = self.table.clone();
                    let useful: Vec<Id> = nodes
                        .into_iter()
                        .take(NODES_MAX)
                        .filter(|node| trial.insert(cx.own, *node))
                        .collect();
                    cx.send(useful, Message::Upkeep(Gossip::Ping));
                }
            }
            Upkeep::Met(node) => self.hear(node, cx),
            Upkeep::Tick => self.tick(cx),
        }
    }

    fn hear<R: Routing>(&mut self, node: Id, cx: &mut Cx<'_, R>) {
        self.heard.insert(node, cx.now);
        self.pinged.remove(&node);
        if self.table.insert(cx.own, node) && std::mem::take(&mut self.interval) > INTERVALS[0] {
            cx.set_timer(Timer::Upkeep, cx.now + INTERVALS[0]);
        }
    }

    fn tick<R: Routing<Upkeep = Gossip>>(&mut self, cx: &mut Cx<'_, R>) {
        std::mem::take(&mut self.pinged).into_iter().for_each(|node| self.table.remove(node));
        let known: BTreeSet<Id> = self.table.nodes().collect();
        self.heard.retain(|node, _| known.contains(node));
        self.pinged = self
            .heard
            .iter()
            .filter(|(_, at)| cx.now.since(**at) > SILENCE)
            .map(|(node, _)| *node)
            .collect::<BTreeSet<_>>();
        cx.send(self.pinged.iter().copied(), Message::Upkeep(Gossip::Ping));
        let leaves: Vec<Id> = self.table.leaves.values().copied().collect();
        let known: Vec<Id> = known.into_iter().collect();
        let partners: BTreeSet<Id> =
            [cx.rng.pick(&leaves), cx.rng.pick(&known)].into_iter().flatten().copied().collect();
        cx.send(partners, Message::Upkeep(Gossip::Ask(self.news())));
        self.interval = (2 * self.interval).clamp(INTERVALS[0], INTERVALS[1]);
        cx.set_timer(Timer::Upkeep, cx.now + self.interval);
    }

    fn news(&self) -> Vec<Id> {
        self.table.nodes().take(NODES_MAX).collect()
    }
}
