//! CAN (Ratnasamy et al., "A Scalable Content-Addressable Network", 2001, section 2). `zones.rs`
//! has its geometry.
//!
//! The nodes share a torus of d dimensions, and a key is a point. A node knows only the owners of
//! the zones that touch its own, about 2d, and passes a message to the one nearest the point. A new
//! node picks a random point, and gets half of the zone there. If a node fails, a neighbour takes
//! its zones over. The paper assumes a first node; here the nodes flood their lowest id for three
//! seconds, and that one begins. Joins at the same time can hide a neighbour, so a node that finds
//! a gap in its border searches for the owner. A late or lost message can also leave a zone without
//! one, so the node takes a gap over if it has searched in vain.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_dht::plugin::{Id, NODES_MAX, Prefix, Time};

use super::hash_table::{Cx, HashTable, Message, Routing, Timer, Upkeep, top};
use super::lookups::{Configured, HOPS, LOOKUPS, Node};
use super::zones::Zone;
use crate::prelude::{Bound, Classic, Cost, Param, Setup, Values, simulate};

pub(crate) const CLASSIC: Classic = Classic {
    name: "can",
    source: "Ratnasamy et al. 2001, section 2",
    file: file!(),
    claim: "every look-up finds its item, in (d/4) n^(1/d) hops on average if zones are equal, \
            and somewhat fewer if not",
    params: &[Param { name: "d", about: "the dimensions; 2", values: Values::Numbers(2..=8) }],
    costs: &[
        Cost {
            formula: "at most (d/4) n^(1/d), with d = 2",
            theory: |n| n.sqrt() / 2.0,
            bound: Bound::AtMost,
            values: SIZES,
            ..HOPS
        },
        Cost {
            formula: "at most (d/4) n^(1/d), with d = 4",
            theory: |n| libm::pow(n, 0.25),
            bound: Bound::AtMost,
            options: "--set d=4",
            values: SIZES,
            ..HOPS
        },
    ],
    run: simulate::<Node<CanRouting>>,
    ..LOOKUPS
};

const SIZES: &[usize] = &[16, 64, 256];

/// CAN as a search protocol.
pub type Can = HashTable<CanRouting>;

#[derive(Debug, Default)]
pub struct CanRouting {
    /// `None` is four, with which a route through 10,000 nodes has ten hops.
    dimensions: Option<u8>,
    /// Empty until the node has joined. More than one after a takeover.
    zones: Vec<Zone>,
    /// Each neighbour's last update, and when it came.
    neighbours: BTreeMap<Id, (Update, Time)>,
    /// The updates of neighbours that have failed, and when this node takes over unless another
    /// has.
    orphans: Vec<(Update, Time)>,
    /// The oldest point at the border whose owner is unknown, and the ticks since it was noticed.
    gap: Option<(u64, u32)>,
    /// The nodes that have been asked for an update in this tick.
    asked: BTreeSet<Id>,
    /// Peers through which a node can join, and the lowest id that it has heard of.
    contacts: BTreeSet<Id>,
    founder: Option<Id>,
    ticks: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Call {
    /// The lowest id that the sender has heard of.
    Founder(Id),
    Join {
        joiner: Id,
        point: u64,
        hops: u8,
    },
    /// The asker does not know who has this point at its border.
    Seek {
        asker: Id,
        point: u64,
        hops: u8,
    },
    /// The flag asks for an update in return.
    Update(Update, bool),
    Welcome(Zone, Update),
}

/// A node's zones, and its neighbours with theirs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Update(Vec<Zone>, Vec<(Id, Zone)>);

const TICK: Duration = Duration::from_secs(1);
/// The tick of a node that has been there for a minute, and knows all its neighbours.
const CALM_TICK: Duration = Duration::from_secs(10);
/// A node sends updates after so many ticks, and has failed if it has missed three.
const UPDATE_TICKS: u32 = 10;
/// A gap that is so many ticks old gets all searches, and is taken over after as many more.
const GAP_TICKS: u32 = 10;
/// The maximum number of contacts, zones and neighbours of a node.
const TABLE_MAX: usize = NODES_MAX;

impl Configured for CanRouting {
    fn new(setup: &Setup) -> Self {
        Self { dimensions: Some(setup.number("d").unwrap_or(2) as u8), ..Self::default() }
    }
}

impl Routing for CanRouting {
    const NAME: &str = "can";
    const SUMMARY: &str = "CAN: routes greedily through zones of a torus with four dimensions";

    type Upkeep = Call;

    fn next_hop(&self, _: Id, key: Id) -> Option<Id> {
        if self.zones.is_empty() { self.contacts.first().copied() } else { self.towards(top(key)) }
    }

    fn neighbours(&self) -> Vec<Id> {
        self.neighbours.keys().copied().collect()
    }

    fn zones(&self) -> Vec<Prefix> {
        self.zones.iter().map(|zone| zone.prefix()).collect()
    }

    fn on_event(&mut self, event: Upkeep<Call>, cx: &mut Cx<'_, Self>) {
        match event {
            Upkeep::Lost(node) => self.on_failure(node, cx),
            Upkeep::Message(from, Call::Founder(founder)) => self.on_contact(from, founder, cx),
            Upkeep::Message(_, Call::Join { joiner, point, hops }) => {
                match self.towards(point).filter(|_| hops < u8::MAX) {
                    Some(next) => send([next], Call::Join { joiner, point, hops: hops + 1 }, cx),
                    None => self.split(joiner, point, cx),
                }
            }
            Upkeep::Message(_, Call::Seek { asker, point, hops }) => {
                match self.towards(point).filter(|_| hops < u8::MAX) {
                    Some(next) => send([next], Call::Seek { asker, point, hops: hops + 1 }, cx),
                    None => send(
                        (!self.zones.is_empty()).then_some(asker).filter(|it| *it != cx.own),
                        Call::Update(self.update(), true),
                        cx,
                    ),
                }
            }
            Upkeep::Message(from, Call::Update(update, wants_reply)) => {
                let is_outdated = update
                    .1
                    .iter()
                    .any(|(node, zone)| *node == cx.own && !self.zones.contains(zone));
                self.on_update(from, update, cx);
                if !self.zones.is_empty() && (wants_reply || is_outdated) {
                    send([from], Call::Update(self.update(), false), cx);
                }
            }
            Upkeep::Message(from, Call::Welcome(zone, update)) if self.zones.len() < TABLE_MAX => {
                self.zones.push(zone);
                self.on_update(from, update, cx);
                send([from], Call::Update(self.update(), false), cx);
            }
            Upkeep::Message(_, Call::Welcome(..)) => {}
            Upkeep::Met(node) => {
                self.on_contact(node, node, cx);
                // After a partition, each side has taken over zones of the other.
                if !self.zones.is_empty() {
                    send([node], Call::Update(self.update(), true), cx);
                }
            }
            Upkeep::Tick => self.tick(cx),
        }
    }
}

impl CanRouting {
    /// Section 2.1: the neighbour that is nearest to the point, if it is nearer than this node.
    fn towards(&self, point: u64) -> Option<Id> {
        let distance = |zones: &[Zone]| {
            zones
                .iter()
                .map(|zone| zone.distance(Zone::point(point), self.dimensions.unwrap_or(4)))
                .min()
        };
        let nearest =
            self.neighbours.iter().map(|(node, (update, _))| (distance(&update.0), *node)).min()?;
        (nearest.0 < distance(&self.zones)).then_some(nearest.1)
    }

    /// Section 2.2. A node with several zones gives one away whole.
    fn split(&mut self, joiner: Id, point: u64, cx: &mut Cx<'_, Self>) {
        if let [zone] = self.zones[..] {
            self.zones = zone.halves().map_or(vec![zone], Vec::from);
        }
        if self.zones.len() > 1 && joiner != cx.own {
            let given = self.zones.remove(
                self.zones.iter().position(|zone| zone.overlaps(Zone::point(point))).unwrap_or(1),
            );
            send([joiner], Call::Welcome(given, self.update()), cx);
            self.neighbours.insert(joiner, (Update(vec![given], Vec::new()), cx.now));
            self.tell_neighbours(cx);
        }
    }

    fn on_update(&mut self, from: Id, mut update: Update, cx: &mut Cx<'_, Self>) {
        update.0.truncate(TABLE_MAX);
        update.1.truncate(TABLE_MAX);
        // If two nodes have taken over, the smaller zone stays, or else the lower id's.
        let yields = |own: &Zone, theirs: &Zone| {
            own.overlaps(*theirs) && (theirs.depth, cx.own) > (own.depth, from)
        };
        while let Some(index) =
            self.zones.iter().position(|own| update.0.iter().any(|theirs| yields(own, theirs)))
        {
            let zone = self.zones.swap_remove(index);
            self.zones.extend(
                zone.halves()
                    .filter(|_| !update.0.contains(&zone) && self.zones.len() < TABLE_MAX)
                    .into_iter()
                    .flatten(),
            );
        }
        self.orphans.retain(|(orphan, _)| {
            !orphan.0.iter().any(|zone| update.0.iter().any(|taken| taken.overlaps(*zone)))
        });
        // Nodes that split at the same time find each other's new neighbours this way.
        let is_new =
            |node: &Id| ![cx.own, from].contains(node) && !self.neighbours.contains_key(node);
        let mut strangers: Vec<Id> = update
            .1
            .iter()
            .filter(|(node, zone)| is_new(node) && self.is_near(*zone))
            .map(|it| it.0)
            .collect();
        strangers.retain(|node| self.asked.len() < TABLE_MAX && self.asked.insert(*node));
        send(strangers, Call::Update(self.update(), true), cx);
        self.neighbours.remove(&from);
        if update.0.iter().any(|zone| self.is_near(*zone)) && self.neighbours.len() < TABLE_MAX {
            self.neighbours.insert(from, (update, cx.now));
        }
    }

    /// Section 2.3. The neighbours try in the order of their ids, where the paper has that of their
    /// volumes.
    fn on_failure(&mut self, node: Id, cx: &Cx<'_, Self>) {
        self.contacts.remove(&node);
        if let Some((update, _)) = self.neighbours.remove(&node) {
            let rank = update.1.iter().filter(|(other, _)| *other < cx.own).count() as u32;
            self.orphans.push((update, cx.now + 2 * TICK * rank));
        }
    }

    fn on_contact(&mut self, node: Id, founder: Id, cx: &mut Cx<'_, Self>) {
        let is_new = self.contacts.len() < TABLE_MAX && self.contacts.insert(node);
        // A node that has joined names an id below all, so that no newcomer begins a second torus.
        let known = if self.zones.is_empty() { self.founder.unwrap_or(cx.own) } else { Id::ZERO };
        self.founder = Some(known.min(founder));
        let told: Vec<Id> = self
            .contacts
            .iter()
            .copied()
            .filter(|it| founder < known || (is_new && *it == node))
            .collect();
        send(told, Call::Founder(known.min(founder)), cx);
    }

    fn tick(&mut self, cx: &mut Cx<'_, Self>) {
        self.ticks += 1;
        self.asked.clear();
        let gap = self.gap_to_search(cx);
        let is_calm = self.ticks > 60 && self.gap.is_none() && !self.zones.is_empty();
        cx.set_timer(Timer::Upkeep, cx.now + if is_calm { CALM_TICK } else { TICK });
        let contact = cx.rng.pick(&Vec::from_iter(&self.contacts)).map(|contact| **contact);
        if let Some(point) = gap {
            send(contact, Call::Seek { asker: cx.own, point, hops: 0 }, cx);
        } else if self.zones.is_empty() && self.ticks > 3 && self.founder == Some(cx.own) {
            self.zones.push(Zone::WHOLE);
        } else if self.zones.is_empty() && self.ticks > 3 {
            send(contact, Call::Join { joiner: cx.own, point: cx.rng.next_u64(), hops: 0 }, cx);
        }
        let silent = self
            .neighbours
            .iter()
            .filter(|(_, (_, at))| cx.now.since(*at) > 3 * UPDATE_TICKS * CALM_TICK)
            .map(|(node, _)| *node);
        silent.collect::<Vec<_>>().into_iter().for_each(|node| self.on_failure(node, cx));
        for (Update(zones, theirs), _) in
            self.orphans.extract_if(.., |(_, at)| *at <= cx.now).collect::<Vec<_>>()
        {
            self.zones.extend(zones.into_iter().take(TABLE_MAX.saturating_sub(self.zones.len())));
            let others: BTreeSet<Id> =
                theirs.into_iter().map(|(node, _)| node).filter(|node| *node != cx.own).collect();
            send(others, Call::Update(self.update(), true), cx);
        }
        if self.ticks.is_multiple_of(UPDATE_TICKS.into()) {
            self.tell_neighbours(cx);
        }
    }

    /// Ages the oldest gap, and returns a point whose owner is to be searched for.
    fn gap_to_search(&mut self, cx: &mut Cx<'_, Self>) -> Option<u64> {
        let fresh = self.unknown_border(cx);
        let old = self.gap.take().filter(|(point, _)| {
            self.is_near(Zone::point(*point)) && !self.knows_owner_in(Zone::point(*point))
        });
        let (point, age) = old.or(fresh.map(|point| (point, 0)))?;
        if age >= 2 * GAP_TICKS && self.orphans.is_empty() {
            self.take_over_gap(point, cx);
        }
        self.gap = Some((point, age + 1));
        if age < GAP_TICKS { fresh } else { Some(point) }
    }

    /// Takes the largest zone around a point in which it knows no owner. If it has a hidden one,
    /// their updates settle the overlap, as after two takeovers.
    fn take_over_gap(&mut self, point: u64, cx: &mut Cx<'_, Self>) {
        let zone = Zone::around(point).find(|zone| !self.knows_owner_in(*zone));
        self.zones.extend(zone.filter(|_| self.zones.len() < TABLE_MAX));
        send(self.neighbours.keys().copied(), Call::Update(self.update(), true), cx);
    }

    fn knows_owner_in(&self, zone: Zone) -> bool {
        let theirs = self.neighbours.values().flat_map(|(update, _)| &update.0);
        self.zones.iter().chain(theirs).any(|known| known.overlaps(zone))
    }

    /// A point just outside this node's zones whose owner it does not know, if some random tries
    /// find one.
    fn unknown_border(&self, cx: &mut Cx<'_, Self>) -> Option<u64> {
        let mut tries = self
            .zones
            .iter()
            .cycle()
            .take(16)
            .map(|zone| zone.beyond(self.dimensions.unwrap_or(4), cx.rng));
        tries.find(|point| !self.knows_owner_in(Zone::point(*point)))
    }

    /// Sends an update, and then forgets those that are no neighbours any more.
    fn tell_neighbours(&mut self, cx: &mut Cx<'_, Self>) {
        send(self.neighbours.keys().copied(), Call::Update(self.update(), false), cx);
        let mut neighbours = std::mem::take(&mut self.neighbours);
        neighbours.retain(|_, (update, _)| update.0.iter().any(|zone| self.is_near(*zone)));
        self.neighbours = neighbours;
    }

    fn is_near(&self, zone: Zone) -> bool {
        self.zones
            .iter()
            .any(|own| own.adjoins(zone, self.dimensions.unwrap_or(4)) || own.overlaps(zone))
    }

    fn update(&self) -> Update {
        let neighbours = self
            .neighbours
            .iter()
            .flat_map(|(node, (update, _))| update.0.iter().map(|zone| (*node, *zone)));
        Update(self.zones.clone(), neighbours.take(TABLE_MAX).collect())
    }
}

fn send(to: impl IntoIterator<Item = Id>, call: Call, cx: &mut Cx<'_, CanRouting>) {
    cx.send(to, Message::Upkeep(call));
}

#[cfg(test)]
mod tests;
