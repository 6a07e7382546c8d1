//! The figures by which overlays are compared, on both backends.

use serde::Serialize;
use synod_machine::MessageCount;

use super::results::{Latency, SearchResults};

/// All results of a comparison run.
#[derive(Clone, Debug, PartialEq)]
pub struct Comparison {
    /// Those of the whole network.
    pub figures: ComparisonFigures,
    /// Those of the searches, with their formulas.
    pub searches: SearchResults,
}

/// The results of a comparison run. They depend only on its parameters.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ComparisonFigures {
    /// The number of queries. None is sent for an item that no other online peer has.
    pub asked: u64,
    /// The number of queries in which another peer has said that it has the item.
    pub found: u64,
    /// `found` divided by `asked`, from 0 to 1.
    pub success: f64,
    /// See [`SearchResults::hops`].
    pub hops: Option<f64>,
    /// The time from a query until a holder has answered.
    pub latency: Option<Latency>,
    /// The number of messages per query, including responses and the questions to holders, but
    /// not the [cache writes](SearchResults::cache_messages).
    pub messages_per_question: f64,
    /// The encoded bytes of these messages per query, without framing.
    pub bytes_per_question: f64,
    /// The distribution of received messages over the peers.
    pub load: MessageLoad,
    /// The messages sent from the first search on that are neither of searches nor of their cache
    /// writes, per online peer and second: maintenance of tables, catalogues and views, including
    /// repairs and republication.
    pub upkeep_messages_per_peer_s: f64,
    /// The encoded bytes of this maintenance traffic, per online peer and second.
    pub upkeep_bytes_per_peer_s: f64,
    /// The mean number of messages that it took to publish a provider record before the queries.
    /// `None` for overlays that are no tables.
    pub publish_messages_per_copy: Option<f64>,
    /// A hash of all events. Two runs with equal digests had the same events.
    pub digest: u64,
}

/// The distribution over all peers, including offline ones, of the messages received from the first
/// search on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct MessageLoad {
    /// The mean number of messages per peer.
    pub mean: f64,
    /// The number of messages at the busiest peer, divided by the mean.
    pub max_over_mean: f64,
    /// The fraction of all messages that the busiest 1 % of the peers received (at least one peer),
    /// from 0 to 1.
    pub top_share: f64,
}

impl Comparison {
    /// The results of either backend. From the first search on, all nodes together have `sent`
    /// these messages, each has `received` so many, and together they were online for this time.
    pub fn new(
        searches: SearchResults,
        sent: MessageCount,
        received: Vec<u64>,
        online_secs: f64,
    ) -> Self {
        let asked = searches.asked as f64;
        let upkeep = |all: u64, per_search: f64| {
            (all as f64 - (per_search * asked).round()).max(0.0) / online_secs.max(1.0)
        };
        let figures = ComparisonFigures {
            asked: searches.asked,
            found: searches.found,
            success: searches.found as f64 / asked.max(1.0),
            hops: searches.hops,
            latency: searches.latency,
            messages_per_question: searches.messages,
            bytes_per_question: searches.bytes,
            load: MessageLoad::of(received),
            upkeep_messages_per_peer_s: upkeep(
                sent.messages,
                searches.messages + searches.cache_messages,
            ),
            upkeep_bytes_per_peer_s: upkeep(sent.bytes, searches.bytes + searches.cache_bytes),
            publish_messages_per_copy: searches.publishing,
            digest: 0,
        };
        Self { figures, searches }
    }
}

impl MessageLoad {
    /// The distribution of the number of received messages by peer.
    pub(crate) fn of(mut received: Vec<u64>) -> Self {
        received.sort_unstable_by(|a, b| b.cmp(a));
        let all = received.iter().sum::<u64>() as f64;
        if all == 0.0 {
            return Self::default();
        }
        let mean = all / received.len() as f64;
        let top: u64 = received[..received.len().div_ceil(100)].iter().sum();
        Self { mean, max_over_mean: received[0] as f64 / mean, top_share: top as f64 / all }
    }
}
