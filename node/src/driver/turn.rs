//! Which peer of a devnet makes the block for a transaction.
//!
//! The first peer makes it at once. The others stand by in a fixed order, each longer than those
//! before it, so that one block is made even if peers are killed, paused or cut off. A peer that
//! may have missed blocks catches up first, because its block would begin another branch.

use std::time::{Duration, Instant};

use synod_ledger::Height;

use crate::handle::NodeInfo;

/// A peer's place in the order, and the moments from which it counts.
pub struct Turn {
    /// The ids of the peers before this one.
    earlier: Vec<String>,
    /// Whether the network has no other peer.
    is_alone: bool,
    /// The peers to which a topology gives it no link. Each may lengthen a way by a hop.
    pub(super) unlinked: u32,
    started_at: Instant,
    /// When the driver last ran.
    awake_at: Instant,
    /// When the process last went on after it was paused.
    resumed_at: Option<Instant>,
}

impl Turn {
    /// The turn of a peer that starts `now`, after the peers with the ids `earlier`.
    pub const fn new(earlier: Vec<String>, is_alone: bool, now: Instant) -> Self {
        Self { earlier, is_alone, unlinked: 0, started_at: now, awake_at: now, resumed_at: None }
    }

    /// Peers have joined or left the network.
    pub(super) fn reorder(&mut self, earlier: Vec<String>, is_alone: bool) {
        self.earlier = earlier;
        self.is_alone = is_alone;
    }

    /// The driver runs. It must do so at least every [`AWAKE_INTERVAL`].
    pub(super) fn on_awake(&mut self, now: Instant) {
        if now - self.awake_at > PAUSE_MIN {
            self.resumed_at = Some(now);
        }
        self.awake_at = now;
    }

    /// Whether this node, whose tip is at `height`, makes the block for transactions that have
    /// waited for so long.
    pub(super) fn has_come(&self, waited: Duration, height: Height, node: &NodeInfo) -> bool {
        self.is_alone || !self.may_be_behind(height, node) && waited >= self.standby(node)
    }

    fn may_be_behind(&self, height: Height, node: &NodeInfo) -> bool {
        let highest = node.peers.iter().filter_map(|peer| peer.height).max();
        let is_level = highest.is_some_and(|highest| highest <= height);
        let is_recent = |at: Instant| self.awake_at - at < CATCH_UP;
        // What a resumed peer knows of its neighbours' tips is out of date.
        self.resumed_at.is_some_and(is_recent) || !is_level && is_recent(self.started_at)
    }

    /// How long this node leaves the block to those before it.
    fn standby(&self, node: &NodeInfo) -> Duration {
        let shapes = node.faults.links.values().chain([&node.faults.default]);
        let injected = shapes.map(|shape| Duration::from_millis(shape.delay_ms + shape.jitter_ms));
        let measured = node.peers.iter().filter_map(|peer| peer.rtt).map(|rtt| rtt / 2);
        let delay = injected.chain(measured).max().unwrap_or_default();
        let connected = node.peers.iter().filter(|peer| self.earlier.contains(&peer.peer_id));
        // The transaction travels to an earlier peer and the block back, with one delay to spare.
        (STANDBY_PER_PEER + 2 * delay * self.unlinked) * self.earlier.len() as u32
            + (STANDBY_PER_NEIGHBOUR + 3 * delay) * connected.count() as u32
    }
}

/// The longest sleep of the driver, by which it tells a pause from idleness.
pub(super) const AWAKE_INTERVAL: Duration = Duration::from_millis(500);
/// A longer gap was a pause. After a shorter one, no other peer has taken over.
const PAUSE_MIN: Duration = Duration::from_millis(1_500);
/// The time that a started or resumed peer gives its neighbours to send their blocks.
const CATCH_UP: Duration = Duration::from_secs(1);
/// The wait for each earlier peer: its block may come over other peers.
const STANDBY_PER_PEER: Duration = Duration::from_millis(250);
/// The further wait for each earlier peer that is connected: it is silent only if it is paused.
const STANDBY_PER_NEIGHBOUR: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::node_info;

    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    /// A node with one neighbour, which has announced this height.
    fn node(height: u64) -> NodeInfo {
        let mut node = node_info();
        node.peers[0].height = Some(Height(height));
        node.peers[0].rtt = None;
        node
    }

    #[test]
    fn a_peer_stands_by_longer_for_peers_that_are_connected_and_over_slow_links() {
        let mut node = node(0);
        let neighbour = node.peers[0].peer_id.as_str().to_owned();
        for (earlier, delay_ms, expected_ms) in [
            (vec![], 1_000, 0),
            (vec!["killed"], 1_000, 250),
            (vec![&*neighbour], 0, 2_250),
            (vec!["killed", &*neighbour], 1_000, 5_500),
        ] {
            let ids = earlier.iter().map(ToString::to_string).collect();
            node.faults.default.delay_ms = delay_ms;
            let standby = Turn::new(ids, false, Instant::now()).standby(&node);
            assert_eq!(standby, ms(expected_ms), "{earlier:?}");
        }
    }

    #[test]
    fn a_started_or_resumed_peer_catches_up_first() {
        let start = Instant::now();
        let mut turn = Turn::new(Vec::new(), false, start);
        for (now_ms, neighbours_height, expected) in [
            (0, 6, false),
            (100, 5, true),
            (1_000, 6, true),
            (4_000, 5, false),
            (4_500, 5, false),
            (5_000, 5, true),
        ] {
            turn.on_awake(start + ms(now_ms));
            let has_come = turn.has_come(Duration::ZERO, Height(5), &node(neighbours_height));
            assert_eq!(has_come, expected, "after {now_ms} ms");
        }
    }
}
