//! Collects the observations of one item, and makes a tree of them. The first message that brings a
//! node the item names its parent, and later ones are duplicates.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use synod_peer::detail::{Carried, Detail, Detailed};
use synod_peer::observation::{Observation, ShortId};

use super::{Arrival, Source, Spread};

/// What the nodes have observed of one item. They are identified by their peer ids.
pub(super) struct Sightings {
    item: ShortId,
    nodes: BTreeMap<String, Sighting>,
    /// By sender and receiver: the copies that were sent, less those that have arrived.
    under_way: BTreeMap<(String, String), i64>,
    /// The nodes that have described their state. The blocks in that description are no news.
    greeted: BTreeSet<String>,
    submitted_to: Option<String>,
    hides_duplicates: bool,
    injected_delay: Duration,
}

/// What one node has observed.
struct Sighting {
    time_ms: f64,
    source: Source,
    duplicates: usize,
    is_refused: bool,
}

/// How a message carries an item.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Included,
    Whole,
}

impl Sightings {
    pub(super) fn of(item: ShortId) -> Self {
        Self {
            item,
            nodes: BTreeMap::new(),
            under_way: BTreeMap::new(),
            greeted: BTreeSet::new(),
            submitted_to: None,
            hides_duplicates: false,
            injected_delay: Duration::ZERO,
        }
    }

    /// Takes an observation, after all earlier ones of its node. Returns whether it is news of the
    /// item.
    pub(super) fn add(&mut self, observed: Detailed<String>) -> bool {
        let Detailed { time_ms, node, what: Detail::Observation { what, carries, .. } } = observed
        else {
            return false;
        };
        let form = carries.and_then(|carried| self.form_in(&carried));
        let is_first = !self.has(&node);
        let source = match what {
            Observation::Block(_) if !self.greeted.contains(&node) => return false,
            Observation::Block(block)
                if block.id == self.item || block.payments.contains(&self.item) =>
            {
                Source::Unknown
            }
            Observation::Conflict { seen, .. } if seen == self.item => {
                self.nodes.entry(node).and_modify(|sighting| sighting.is_refused = true);
                return false;
            }
            Observation::Fault { delay_ms, links, .. } => {
                let longest =
                    links.iter().map(|(_, delay_ms, _)| *delay_ms).fold(delay_ms, u64::max);
                self.injected_delay = self.injected_delay.max(Duration::from_millis(longest));
                return false;
            }
            Observation::Payment { id, submitted } if id == self.item => {
                if submitted {
                    self.submitted_to.get_or_insert_with(|| node.clone());
                }
                Source::Unknown
            }
            Observation::Receive { from, message, .. } if form.is_some() => {
                if form == Some(Form::Whole) {
                    *self.under_way.entry((from.clone(), node.clone())).or_default() -= 1;
                    self.nodes.entry(node.clone()).and_modify(|sighting| sighting.duplicates += 1);
                }
                let is_included = form == Some(Form::Included);
                Source::Message { from, kind: message.kind.into_owned(), is_included }
            }
            Observation::Send { to, .. } if form == Some(Form::Whole) => {
                self.hides_duplicates |= to.is_empty();
                for receiver in to {
                    *self.under_way.entry((node.clone(), receiver)).or_default() += 1;
                }
                Source::Unknown
            }
            Observation::Tip { .. } => {
                self.greeted.insert(node);
                return false;
            }
            _ => return false,
        };
        let first = Sighting { time_ms, source, duplicates: 0, is_refused: false };
        self.nodes.entry(node).or_insert(first);
        is_first || form == Some(Form::Whole)
    }

    fn form_in(&self, carried: &Carried) -> Option<Form> {
        if carried.items.contains(&self.item) {
            Some(Form::Whole)
        } else {
            carried.included.contains(&self.item).then_some(Form::Included)
        }
    }

    /// Whether a node was seen to have the item.
    pub(super) fn has(&self, node: &str) -> bool {
        self.nodes.contains_key(node)
    }

    /// Whether a copy was sent to one of these nodes, and has not arrived.
    pub(super) fn is_under_way(&self, watched: &BTreeSet<String>) -> bool {
        self.under_way.iter().any(|((_, to), copies)| *copies > 0 && watched.contains(to))
    }

    /// The longest delay that a fault adds to a link.
    pub(super) const fn injected_delay(&self) -> Duration {
        self.injected_delay
    }

    /// The arrivals so far. A block's origin is known if only one node had it without a message.
    pub(super) fn spread(&self, name: &dyn Fn(&str) -> String) -> Spread {
        let mut nodes = Vec::from_iter(&self.nodes);
        nodes.sort_by(|one, other| one.1.time_ms.total_cmp(&other.1.time_ms));
        let unexplained =
            Vec::from_iter(nodes.iter().filter(|(_, it)| it.source == Source::Unknown));
        let only = if let [(id, _)] = unexplained[..] { Some(*id) } else { None };
        let origin = self.submitted_to.as_ref().or(only);
        let start_ms = nodes.first().map_or(0.0, |(_, first)| first.time_ms);
        let arrival = |&(id, sighting): &(&String, &Sighting)| Arrival {
            node: name(id),
            at_ms: ((sighting.time_ms - start_ms) * 1e3).round() / 1e3,
            source: match sighting.source.clone() {
                _ if Some(id) == origin => Source::Origin,
                Source::Message { from, kind, is_included } => {
                    Source::Message { from: name(&from), kind, is_included }
                }
                other => other,
            },
            hops: origin.and_then(|origin| self.hops(origin, id)),
            duplicates: sighting.duplicates,
            is_refused: sighting.is_refused,
        };
        let arrivals = nodes.iter().map(arrival).collect();
        Spread { arrivals, hides_duplicates: self.hides_duplicates, ..Spread::default() }
    }

    fn hops(&self, origin: &str, node: &str) -> Option<u32> {
        let way = std::iter::successors(Some(node), |node| match &self.nodes.get(*node)?.source {
            Source::Message { from, .. } => Some(from.as_str()),
            Source::Origin | Source::Unknown => None,
        });
        // Nodes that had the item before the trace can name each other.
        way.take(self.nodes.len()).position(|node| node == origin).map(|hops| hops as u32)
    }
}
