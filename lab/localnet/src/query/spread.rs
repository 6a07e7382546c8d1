//! Traces how a transaction or a block spreads, from what the nodes observe.
//!
//! A [`Tracer`] must begin before the item is sent, because nodes keep no record of their messages.

mod sightings;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use serde::Serialize;
use synod_ledger::{BlockId, TxId};
use synod_node::api::client::ClientError;
use synod_node::api::types::BlockRef;
use synod_peer::observation::short_id;
use tokio::time::Instant;

use self::sightings::Sightings;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::query::machines;
use crate::query::observations::Watch;
use crate::query::reach::ReachablePeer;

/// What a trace follows.
#[derive(Clone, Copy, Debug)]
pub enum Item {
    /// A block.
    Block(BlockId),
    /// A transaction.
    Transaction(TxId),
}

/// How an item has spread. Nodes are identified by name, or by peer id if the name is unknown.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Spread {
    /// The nodes that got the item, in the order of time.
    pub arrivals: Vec<Arrival>,
    /// Whether gossipsub carried the item. It reports only the first copy at each node.
    pub hides_duplicates: bool,
    /// The full nodes that lacked the item when the trace ended.
    pub not_reached: Vec<String>,
    /// The nodes that are down, whose observations broke off, or that had the item before.
    pub unobserved: Vec<String>,
}

/// When and how a node first got an item.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Arrival {
    /// The node.
    pub node: String,
    /// The milliseconds since the first node had the item.
    pub at_ms: f64,
    /// How it came.
    #[serde(flatten)]
    pub source: Source,
    /// The number of links since the first node, if all of them were observed.
    pub hops: Option<u32>,
    /// The further copies that the node got. A transaction in a later block is none.
    pub duplicates: usize,
    /// Whether the node has refused the transaction, because it has one that conflicts.
    pub is_refused: bool,
}

/// How a node got an item.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "source", rename_all = "lowercase")]
pub enum Source {
    /// By a message.
    Message {
        /// The sender.
        from: String,
        /// The message's kind.
        kind: String,
        /// Whether the item was part of a block or proposal in the message.
        is_included: bool,
    },
    /// It was submitted to this node, or made by it.
    Origin,
    /// No message was seen to carry it, as when validators each assemble a block.
    Unknown,
}

/// Reads the nodes' observations, in order to trace an item that is about to be sent.
pub struct Tracer {
    watch: Watch,
    peers: Vec<ReachablePeer>,
    /// The network's nodes by peer id.
    members: BTreeMap<String, Member>,
    /// The longest round trip that a node has measured.
    round_trip: Duration,
}

/// A node of the network.
struct Member {
    name: String,
    /// The order of the nodes.
    position: usize,
    is_light: bool,
    clock_ahead_ms: f64,
}

impl Tracer {
    /// Begins to observe `first`, which must answer, and `all` nodes. `network` provides the nodes'
    /// names and the offsets of their machines' clocks.
    pub async fn begin(
        network: Option<&Network>,
        first: &ReachablePeer,
        all: Vec<ReachablePeer>,
    ) -> Result<Self, LocalnetError> {
        let watch = Watch::begin("block,fault,item,payment,tip", first, &all).await?;
        let mut members = BTreeMap::new();
        if let Some(network) = network {
            for (index, node) in network.nodes().iter() {
                let member = Member {
                    name: node.name.clone(),
                    position: index.0,
                    is_light: node.light,
                    clock_ahead_ms: machines::clock_ahead_ms(network, index),
                };
                members.insert(node.peer_id.clone(), member);
            }
        }
        let connections = join_all(all.iter().map(|peer| peer.client.peers())).await;
        let round_trips = connections.into_iter().flatten().flatten().filter_map(|it| it.rtt_ms);
        let round_trip = Duration::from_millis(round_trips.fold(0.0, f64::max) as u64);
        Ok(Self { watch, peers: all, members, round_trip })
    }

    /// Waits until the item has stopped spreading, and returns its way.
    pub async fn follow(mut self, item: Item) -> Spread {
        let mut sightings = Sightings::of(match item {
            Item::Block(id) => short_id(id.0),
            Item::Transaction(id) => short_id(id.0),
        });
        let began_at = Instant::now();
        let mut changed_at = began_at;
        loop {
            for mut observed in self.watch.read().await {
                let member = self.members.get(&observed.node);
                observed.time_ms -= member.map_or(0.0, |it| it.clock_ahead_ms);
                if sightings.add(observed) {
                    changed_at = Instant::now();
                }
            }
            let watched = self.watch.peer_ids();
            let mut awaited = watched.iter().filter(|id| !self.is_light(id));
            let has_spread =
                awaited.all(|id| sightings.has(id)) && !sightings.is_under_way(watched);
            let quiet = if has_spread { QUIET_TIME } else { LOST_AFTER };
            let quiet = quiet + self.round_trip.max(2 * sightings.injected_delay());
            if changed_at.elapsed() > quiet || began_at.elapsed() > WAIT_MAX {
                return self.conclude(item, &sightings).await;
            }
        }
    }

    async fn conclude(&self, item: Item, sightings: &Sightings) -> Spread {
        let name = |id: &str| self.members.get(id).map_or(id, |it| it.name.as_str()).to_owned();
        let mut spread = sightings.spread(&name);
        let mut members = Vec::from_iter(&self.members);
        members.sort_by_key(|(_, member)| member.position);
        let asked = members.iter().map(async |(id, member)| {
            if member.is_light || sightings.has(id) {
                return None;
            }
            if !self.watch.peer_ids().contains(*id) {
                return Some(Absence::Unobserved);
            }
            let peer = self.peers.iter().find(|peer| peer.status.peer_id == **id)?;
            Some(if lacks(peer, item).await { Absence::NotReached } else { Absence::Unobserved })
        });
        for (absence, (_, member)) in join_all(asked).await.into_iter().zip(&members) {
            match absence {
                Some(Absence::NotReached) => spread.not_reached.push(member.name.clone()),
                Some(Absence::Unobserved) => spread.unobserved.push(member.name.clone()),
                None => {}
            }
        }
        spread
    }

    fn is_light(&self, peer_id: &str) -> bool {
        self.members.get(peer_id).is_some_and(|member| member.is_light)
    }
}

enum Absence {
    NotReached,
    Unobserved,
}

/// Whether a node says that it does not have the item.
async fn lacks(peer: &ReachablePeer, item: Item) -> bool {
    let answer = match item {
        Item::Block(id) => peer.client.block_ids(BlockRef::Id(id)).await.map(drop),
        Item::Transaction(id) => peer.client.transaction(id).await.map(drop),
    };
    matches!(answer, Err(ClientError::Api(error)) if error.status == 404)
}

/// After all nodes have an item, the last of them may still be about to pass it on.
const QUIET_TIME: Duration = Duration::from_millis(300);
/// An item has stopped spreading after this time without a message. Nodes that repair a gossip
/// tree, or wait for a block with the item, need less.
const LOST_AFTER: Duration = Duration::from_secs(3);
/// The longest trace, in case nodes never stop sending the item.
const WAIT_MAX: Duration = Duration::from_secs(120);
