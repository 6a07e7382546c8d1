//! What a search should cost in each overlay, without faults. The formulas take only the settings,
//! the number N of online peers, and the number h of those that have the item.
//!
//! Every search but a flood ends by asking up to three holders, which takes two messages each.

use std::collections::BTreeMap;

use serde::Serialize;
use synod_dht::OverlayKind;
use synod_dht::content_routing::Wiring;
use synod_dht::search::flood::Strategy;

use super::Search;
use crate::plan::OverlayPlan;

/// The figures of [`SearchResults`](super::SearchResults), as formulas have them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct SearchTheory {
    /// The messages of a search.
    pub messages: f64,
    /// The hops to the first peer that knows a holder.
    pub hops: f64,
    /// The messages of a search that go to the busiest peer.
    pub busiest: f64,
}

/// The number of holders that a search asks at once.
const ASKED: f64 = 3.0;

impl SearchTheory {
    /// The mean over these searches. `links` is the mean degree of the topology.
    pub(super) fn of(
        plan: &OverlayPlan,
        mode: OverlayKind,
        searches: &[&Search],
        links: f64,
    ) -> Option<Self> {
        let settings: Vec<_> = searches.iter().filter_map(|search| search.setting).collect();
        let count = settings.len() as f64;
        let peers = settings.iter().map(|it| f64::from(it.online)).sum::<f64>() / count;
        let mut by_holders: BTreeMap<u32, f64> = BTreeMap::new();
        settings.iter().for_each(|it| *by_holders.entry(it.holders).or_default() += 1.0 / count);
        let mut mean = (count > 0.0).then(Self::default)?;
        for (holders, share) in by_holders {
            let one = Self::of_one(plan, mode, peers, holders.into(), links)?;
            mean.messages += share * one.messages;
            mean.hops += share * one.hops;
            mean.busiest += share * one.busiest;
        }
        // All searches for an item meet at the same replicas and the same holders.
        if mode.table().is_some() {
            mean.busiest += top_share(searches);
        }
        Some(mean)
    }

    fn of_one(
        plan: &OverlayPlan,
        mode: OverlayKind,
        peers: f64,
        holders: f64,
        links: f64,
    ) -> Option<Self> {
        let wiring = &plan.wiring;
        let asking = 2.0 * holders.min(ASKED);
        let spread_evenly = |messages: f64, hops: f64, over: f64| {
            Some(Self { messages, hops, busiest: messages / over })
        };
        match mode {
            OverlayKind::Chord => {
                // Half of log2 N hops lead to the key's predecessor (Stoica et al. 2003, section
                // V-C). A successor list of length r saves half of log2 r.
                let saved = if wiring.shortcut { wiring.successors as f64 } else { 1.0 };
                let steps = libm::log2(peers / saved).max(0.0) / 2.0;
                if holders == 0.0 {
                    return spread_evenly(2.0 * steps, steps, peers);
                }
                let reading = 2.0 * f64::from(wiring.replicas);
                spread_evenly(2.0 * steps + reading + asking, steps + 1.0, peers)
            }
            OverlayKind::Flood => {
                let is_plain = plan.strategy == Strategy::flood(wiring.ttl);
                let flood = match wiring.flood_degree.filter(|_| is_plain) {
                    Some(degree) => Flooding::to_views(peers, degree as f64, wiring.ttl),
                    None if is_plain => Flooding::on_links(peers, links, wiring.ttl),
                    None => return None,
                };
                let messages = flood.queries + flood.hits(holders);
                spread_evenly(messages, flood.hops_to_first(holders), peers)
            }
            // All ask the first server.
            OverlayKind::Index => Some(Self { messages: 2.0 + asking, hops: 1.0, busiest: 1.0 }),
            OverlayKind::KademliaLab => {
                // Each hop gains log2 k bits and one more (Cai and Devroye 2013), with α requests.
                let k = f64::from(wiring.k);
                let hops = (libm::log2(peers) / (libm::log2(k) + 1.0)).max(1.0);
                let parallel = f64::from(wiring.alpha) * hops;
                // A lookup then asks all of the k closest. A read ends at the first records
                // (Maymounkov and Mazières 2002, section 2.3). Its cache writes are counted apart.
                let requests = if holders == 0.0 {
                    (parallel + k - f64::from(wiring.alpha)).min(peers - 1.0)
                } else {
                    parallel
                };
                spread_evenly(2.0 * requests + asking, hops, peers)
            }
            OverlayKind::KademliaLibp2p | OverlayKind::Other(_) => None,
            OverlayKind::Superpeer => {
                // (N/c)(d − 1) queries among the superpeers (Yang and Garcia-Molina 2003), and one
                // hit from each that knows a holder, which its superpeer passes to the leaf.
                let count = superpeers_needed(wiring, peers);
                let degree = (wiring.superpeer_degree as f64).min(count - 1.0).max(0.0);
                let flood = Flooding::on_links(count, degree, wiring.ttl);
                let attachments = holders * wiring.redundancy as f64;
                let knowing = count * (1.0 - libm::pow(1.0 - 1.0 / count, attachments));
                let among = flood.queries + flood.hits(knowing);
                let is_leaf = 1.0 - count / peers;
                let to_others = 1.0 - knowing / count;
                Some(Self {
                    messages: among + is_leaf * (1.0 + knowing) + asking,
                    hops: is_leaf + to_others * flood.hops_to_first(knowing),
                    busiest: (among + 1.0) / count,
                })
            }
        }
    }
}

/// S full superpeers have c·S attachments, and the other N − S peers need r each.
pub(super) fn superpeers_needed(wiring: &Wiring, peers: f64) -> f64 {
    let redundancy = wiring.redundancy as f64;
    (peers * redundancy / (f64::from(wiring.leaves) + redundancy)).max(redundancy.min(peers))
}

/// The share of the searches that are for the most popular key.
fn top_share(searches: &[&Search]) -> f64 {
    let mut keys: Vec<_> = searches.iter().map(|search| search.key).collect();
    keys.sort_unstable();
    let longest = keys.chunk_by(|one, next| one == next).map(<[_]>::len).max();
    longest.unwrap_or(0) as f64 / searches.len().max(1) as f64
}

/// A flood in a random graph.
struct Flooding {
    peers: f64,
    /// By hop, from the first: the number of peers that it reaches for the first time.
    reached: Vec<f64>,
    queries: f64,
}

impl Flooding {
    /// Each peer forwards the query to the `degree` peers of its view.
    fn to_views(peers: f64, degree: f64, ttl: u8) -> Self {
        let degree = degree.min(peers - 1.0);
        Self::spread(peers, degree, degree, ttl)
    }

    /// Each peer forwards the query on all its links but the one on which it came.
    fn on_links(peers: f64, degree: f64, ttl: u8) -> Self {
        Self::spread(peers, degree, (degree - 1.0).max(0.0), ttl)
    }

    /// q queries to random peers miss a given one with a probability of e^(−q/N).
    fn spread(peers: f64, degree: f64, fanout: f64, ttl: u8) -> Self {
        let mut reached = vec![degree];
        let mut queries = degree;
        let mut left = (peers - 1.0 - degree).max(0.0);
        for _ in 1..ttl {
            let sent = fanout * reached[reached.len() - 1];
            let new = left * (1.0 - libm::exp(-sent / peers));
            queries += sent;
            left -= new;
            reached.push(new);
        }
        Self { peers, reached, queries }
    }

    /// The messages of the hits, each of which returns on the path of its query.
    fn hits(&self, holders: f64) -> f64 {
        let hops = (1..).zip(&self.reached).map(|(hop, count)| f64::from(hop) * count);
        holders * hops.sum::<f64>() / self.peers
    }

    /// The mean distance of the nearest holder, if the flood reaches any.
    fn hops_to_first(&self, holders: f64) -> f64 {
        let mut unreached = 1.0;
        let mut missed = 1.0;
        let mut sum = 0.0;
        for (hop, count) in (1..).zip(&self.reached) {
            unreached = (unreached - count / (self.peers - 1.0).max(1.0)).max(0.0);
            let still_missed = libm::pow(unreached, holders);
            sum += f64::from(hop) * (missed - still_missed);
            missed = still_missed;
        }
        sum / (1.0 - missed).max(f64::MIN_POSITIVE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_sends_a_query_on_each_link_of_a_tree_and_twice_on_most_links_of_a_graph() {
        let tree = Flooding::on_links(1e12, 4.0, 3);
        assert_eq!(tree.queries.round(), 4.0 + 12.0 + 36.0);
        let whole = Flooding::on_links(1_000.0, 8.0, 64);
        assert!((whole.queries - 7_001.0).abs() < 10.0, "{}", whole.queries);
        let complete = Flooding::on_links(5.0, 4.0, 7);
        assert_eq!((complete.queries, complete.hops_to_first(1.0)), (16.0, 1.0));
    }
}
