//! Selects the nodes that a setting or action applies to.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::MapAccessDeserializer;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use synod_machine::{PeerId, Rng};

use super::ScenarioError;
use crate::terms::roles::{FOLLOWER_FIRST, FOLLOWERS_MAX, LEADER, is_role};

/// A selection of nodes: `"all"`; a list of node numbers and ranges, as in `[3, "10-19"]`; or a
/// random selection, as in `{ share = 0.3 }` or `{ count = 5 }`.
///
/// A random selection takes the first nodes of a random order that depends on the seed and a group
/// name. Within a group, the same selection always means the same nodes, and a larger share
/// includes the nodes of a smaller one. Another group, as in `{ share = 0.3, group = "b" }`, has
/// its own order.
///
/// An action can also name nodes by their role at its time: `"leader"`, or a list such as
/// `["leader", "3 followers"]`.
#[derive(Clone, Debug, PartialEq)]
pub enum PeerSelection {
    /// All nodes.
    All,
    /// A number of random nodes.
    Count {
        /// The number of nodes.
        count: u32,
        /// The group whose random order is used.
        group: String,
    },
    /// The listed nodes.
    Listed(Vec<PeerRange>),
    /// A random share of all nodes, from 0 to 1, rounded to the nearest number of nodes.
    Share {
        /// The share.
        share: f64,
        /// The group whose random order is used.
        group: String,
    },
}

/// A range of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PeerRange {
    /// The number of the first node.
    pub first: u32,
    /// The number of the last node, at least `first`.
    pub last: u32,
}

impl PeerSelection {
    /// All nodes.
    pub(super) const fn all_peers() -> Self {
        Self::All
    }

    /// No nodes.
    pub(super) const fn no_peers() -> Self {
        Self::Listed(Vec::new())
    }

    /// The given nodes.
    pub fn of(peers: impl IntoIterator<Item = PeerId>) -> Self {
        let peers: BTreeSet<u32> = peers.into_iter().map(|peer| peer.0).collect();
        let mut ranges: Vec<PeerRange> = Vec::new();
        for peer in peers {
            match ranges.last_mut() {
                Some(range) if range.last + 1 == peer => range.last = peer,
                Some(_) | None => ranges.push(PeerRange { first: peer, last: peer }),
            }
        }
        Self::Listed(ranges)
    }

    /// The nodes that are listed by their numbers.
    pub fn listed(&self) -> impl Iterator<Item = PeerId> + '_ {
        let ranges = if let Self::Listed(ranges) = self { &ranges[..] } else { &[] };
        ranges.iter().flat_map(|range| range.first..=range.last).map(PeerId)
    }

    /// The number of selected nodes in a network with `peers` nodes. A node counts as often as it
    /// is listed.
    pub(super) fn count(&self, peers: u32) -> u64 {
        let existing = |range: &PeerRange| match range.is_role() {
            true => range.last - range.first + 1,
            false => range.last.saturating_add(1).min(peers).saturating_sub(range.first),
        };
        match self {
            Self::All => peers.into(),
            Self::Count { count, .. } => (*count).into(),
            Self::Listed(ranges) => ranges.iter().map(existing).map(u64::from).sum(),
            Self::Share { share, .. } => (f64::from(peers) * share).round() as u64,
        }
    }

    /// The number of nodes that [`Self::draw`] goes through.
    pub(super) fn visited(&self, peers: u32) -> u64 {
        match self {
            Self::All | Self::Listed(_) => self.count(peers),
            Self::Count { .. } | Self::Share { .. } => peers.into(),
        }
    }

    /// The selected nodes of a network with `peers` nodes, in ascending order.
    pub fn draw(&self, peers: u32, seed: u64, field: &str) -> Result<Vec<PeerId>, ScenarioError> {
        if let Some(role) = self.first_role() {
            let expected = "node numbers, because only actions can name a role";
            return Err(ScenarioError::field(field, expected, role));
        }
        self.draw_with_roles(peers, seed, field)
    }

    /// Like [`Self::draw`], but a random selection is a count or a share of the `candidates`, which
    /// are in ascending order. `noun` says what they are.
    pub(super) fn draw_among(
        &self,
        peers: u32,
        candidates: &[PeerId],
        noun: &str,
        seed: u64,
        field: &str,
    ) -> Result<Vec<PeerId>, ScenarioError> {
        let drawn = self.draw(peers, seed, field)?;
        let is_candidate = |peer: &PeerId| candidates.binary_search(peer).is_ok();
        let max = candidates.len() as u32;
        let (count, group) = match self {
            Self::All | Self::Listed(_) => {
                return match drawn.iter().find(|peer| !is_candidate(peer)) {
                    Some(peer) => {
                        Err(ScenarioError::field(field, noun, format!("node {}", peer.0)))
                    }
                    None => Ok(drawn),
                };
            }
            Self::Count { count, group } => (*count, group),
            Self::Share { share, group } => ((f64::from(max) * share).round() as u32, group),
        };
        if count > max {
            let expected = format!("at most {max}, the number of {noun}");
            return Err(ScenarioError::field(field, expected, count));
        }
        let order = order(peers, seed, group).into_iter().filter(is_candidate);
        Ok(Vec::from_iter(order.take(count as usize).collect::<BTreeSet<_>>()))
    }

    /// Draws among the `full` nodes, which are in ascending order. `"all"` means only these.
    pub(super) fn draw_full(
        &self,
        full: &[PeerId],
        seed: u64,
        field: &str,
    ) -> Result<Vec<PeerId>, ScenarioError> {
        if *self == Self::All {
            return Ok(full.to_vec());
        }
        if let Some(role) = self.first_role() {
            return Err(ScenarioError::field(field, "node numbers", role));
        }
        let peers = full.last().map_or(0, |last| last.0 + 1);
        self.draw_among(peers, full, "full nodes", seed, field)
    }

    fn first_role(&self) -> Option<&PeerRange> {
        let Self::Listed(ranges) = self else { return None };
        ranges.iter().find(|range| range.is_role())
    }

    /// Like [`Self::draw`]. Roles become the ids that [stand for them](crate::terms::roles).
    pub(super) fn draw_with_roles(
        &self,
        peers: u32,
        seed: u64,
        field: &str,
    ) -> Result<Vec<PeerId>, ScenarioError> {
        match self {
            Self::All => Ok((0..peers).map(PeerId).collect()),
            Self::Count { count, group } => {
                if *count > peers {
                    return Err(ScenarioError::field(
                        field,
                        format!("at most {peers}, the number of nodes"),
                        count,
                    ));
                }
                Ok(first_of(peers, *count, seed, group))
            }
            Self::Listed(ranges) => {
                if let Some(wrong) = ranges.iter().find(|it| it.last >= peers && !it.is_role()) {
                    let expected = format!("node numbers from 0 to {}", peers.saturating_sub(1));
                    return Err(ScenarioError::field(field, expected, wrong));
                }
                let mut followers = ranges.iter().filter(|it| it.first == FOLLOWER_FIRST.0);
                if let Some(second) = followers.nth(1) {
                    return Err(ScenarioError::field(field, "one number of followers", second));
                }
                let all: BTreeSet<u32> =
                    ranges.iter().flat_map(|range| range.first..=range.last).collect();
                Ok(all.into_iter().map(PeerId).collect())
            }
            Self::Share { share, group } => {
                if !(0.0..=1.0).contains(share) {
                    return Err(ScenarioError::field(field, "a share from 0 to 1", share));
                }
                Ok(first_of(peers, (f64::from(peers) * share).round() as u32, seed, group))
            }
        }
    }
}

/// The first `count` nodes of a group's random order, sorted by number.
fn first_of(peers: u32, count: u32, seed: u64, group: &str) -> Vec<PeerId> {
    let mut order = order(peers, seed, group);
    order.truncate(count as usize);
    order.shrink_to_fit();
    order.sort_unstable();
    order
}

/// All nodes in a group's random order.
fn order(peers: u32, seed: u64, group: &str) -> Vec<PeerId> {
    let mut order: Vec<PeerId> = (0..peers).map(PeerId).collect();
    Rng::new(seed, 0, &format!("group {group}")).shuffle(&mut order);
    order
}

impl PeerRange {
    /// The nodes that a text such as `leader` or `3 followers` stands for.
    fn of_role(text: &str) -> Option<Self> {
        if text == "leader" {
            return Some(Self { first: LEADER.0, last: LEADER.0 });
        }
        let (count, noun) = text.split_once(' ')?;
        let count = count.parse().ok().filter(|count| (1..=FOLLOWERS_MAX).contains(count))?;
        let first = FOLLOWER_FIRST.0;
        matches!(noun, "follower" | "followers").then(|| Self { first, last: first + count - 1 })
    }

    fn is_role(self) -> bool {
        let is_small = self.last.checked_sub(self.first).is_some_and(|rest| rest < FOLLOWERS_MAX);
        is_small && [self.first, self.last].into_iter().all(|end| is_role(PeerId(end)))
    }
}

impl fmt::Display for PeerRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_role() && self.first == LEADER.0 {
            f.write_str("leader")
        } else if self.is_role() {
            write!(f, "{} followers", self.last - self.first + 1)
        } else if self.first == self.last {
            write!(f, "{}", self.first)
        } else {
            write!(f, "{}-{}", self.first, self.last)
        }
    }
}

/// A random selection by either `count` or `share`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[schemars(rename = "Drawn")]
struct RandomSelection {
    /// The number of nodes; either this or `share`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    count: Option<u32>,
    /// The share of all nodes, from 0 to 1; either this or `count`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    share: Option<f64>,
    /// The group name. Selections with the same name use the same random order.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    group: String,
}

struct SelectionVisitor;

const SELECTION_FORMS: &str = "\"all\", \"leader\", a list such as [3, \"10-19\"], or a random \
                               selection such as { share = 0.3 }";

impl<'de> de::Visitor<'de> for SelectionVisitor {
    type Value = PeerSelection;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(SELECTION_FORMS)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<PeerSelection, E> {
        match PeerRange::of_role(text) {
            Some(role) => Ok(PeerSelection::Listed(vec![role])),
            None if text == "all" => Ok(PeerSelection::All),
            None => Err(E::invalid_value(de::Unexpected::Str(text), &self)),
        }
    }

    fn visit_seq<A: de::SeqAccess<'de>>(self, mut list: A) -> Result<PeerSelection, A::Error> {
        let mut ranges = Vec::new();
        while let Some(range) = list.next_element()? {
            ranges.push(range);
        }
        Ok(PeerSelection::Listed(ranges))
    }

    fn visit_map<A: de::MapAccess<'de>>(self, map: A) -> Result<PeerSelection, A::Error> {
        let RandomSelection { count, share, group } =
            RandomSelection::deserialize(MapAccessDeserializer::new(map))?;
        match (count, share) {
            (Some(count), None) => Ok(PeerSelection::Count { count, group }),
            (None, Some(share)) => Ok(PeerSelection::Share { share, group }),
            (None, None) | (Some(_), Some(_)) => {
                Err(de::Error::custom("expected either `count` or `share`"))
            }
        }
    }
}

impl<'de> Deserialize<'de> for PeerSelection {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(SelectionVisitor)
    }
}

impl Serialize for PeerSelection {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::All => serializer.serialize_str("all"),
            Self::Count { count, group } => {
                RandomSelection { count: Some(*count), share: None, group: group.clone() }
                    .serialize(serializer)
            }
            Self::Listed(ranges) => ranges.serialize(serializer),
            Self::Share { share, group } => {
                RandomSelection { count: None, share: Some(*share), group: group.clone() }
                    .serialize(serializer)
            }
        }
    }
}

struct PeerRangeVisitor;

impl de::Visitor<'_> for PeerRangeVisitor {
    type Value = PeerRange;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "a node number such as 3, a range such as \"10-19\", \"leader\", or \"3 followers\"",
        )
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<PeerRange, E> {
        let wrong = || E::invalid_value(de::Unexpected::Signed(number), &self);
        let peer = u32::try_from(number).map_err(|_| wrong())?;
        Ok(PeerRange { first: peer, last: peer })
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<PeerRange, E> {
        let wrong = || E::invalid_value(de::Unexpected::Unsigned(number), &self);
        let peer = u32::try_from(number).map_err(|_| wrong())?;
        Ok(PeerRange { first: peer, last: peer })
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<PeerRange, E> {
        if let Ok(peer) = text.parse::<u32>() {
            return Ok(PeerRange { first: peer, last: peer });
        }
        let range = text.split_once('-').and_then(|(first, last)| {
            Some(PeerRange { first: first.trim().parse().ok()?, last: last.trim().parse().ok()? })
        });
        let valid_range =
            range.filter(|range| range.first <= range.last).or(PeerRange::of_role(text));
        valid_range.ok_or_else(|| E::invalid_value(de::Unexpected::Str(text), &self))
    }
}

impl<'de> Deserialize<'de> for PeerRange {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PeerRangeVisitor)
    }
}

impl Serialize for PeerRange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.first == self.last && !self.is_role() {
            serializer.serialize_u32(self.first)
        } else {
            serializer.collect_str(self)
        }
    }
}

impl JsonSchema for PeerSelection {
    fn schema_name() -> Cow<'static, str> {
        "Who".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let random_selection = generator.subschema_for::<RandomSelection>();
        json_schema!({
            "description": "All nodes, a list, or a random selection. A random selection takes \
                the first nodes of an order that depends on the seed and the group's name, so the \
                same selection means the same nodes in all actions.",
            "oneOf": [
                { "const": "all", "description": "All nodes." },
                { "const": "leader", "description": "In an action: the leader at its time." },
                {
                    "type": "array",
                    "description": "Numbers from 0, and ranges. In an action also `leader`, and \
                        other nodes that make blocks, as in `3 followers`.",
                    "items": { "oneOf": [
                        { "type": "integer", "minimum": 0 },
                        { "type": "string", "pattern": "^(\\d+(-\\d+)?|leader|\\d+ followers?)$" }
                    ] },
                },
                random_selection,
            ],
            "examples": ["all", [3, "10-19"], { "share": 0.3 }, { "count": 5, "group": "b" }],
        })
    }
}
