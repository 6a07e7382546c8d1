//! Links between nodes and the connections over them.
//!
//! The simulator opens and closes connections, and both ends learn of it after a delay.

use std::time::Duration;

use synod_machine::{PeerId, Protocol, Time};

use super::{Action, Net};
use crate::peer_state::Link;

impl<P: Protocol, A> Net<P, A> {
    /// Adds a link between two nodes, and opens a connection if both are up.
    ///
    /// # Panics
    ///
    /// If both are the same node.
    pub fn connect(&mut self, one: PeerId, other: PeerId) {
        assert!(one != other, "a link must join two different nodes, but both are {one:?}");
        for (from, to) in [(one.0, other.0), (other.0, one.0)] {
            let link = self.new_link(from, to);
            let links = &mut self.peer_states[from as usize].links;
            match links.binary_search_by_key(&to, |link| link.to) {
                Ok(index) => links[index].is_removed = false,
                Err(index) => links.insert(index, link),
            }
        }
        self.open(one.0, other.0);
    }

    /// Removes the link between two nodes and closes its connection.
    pub fn disconnect(&mut self, one: PeerId, other: PeerId) {
        self.expect_faults();
        self.close(one.0, other.0, None);
        for (from, to) in [(one.0, other.0), (other.0, one.0)] {
            if let Some(link) = self.peer_states[from as usize].link_mut(to) {
                link.is_removed = true;
            }
        }
    }

    pub(super) fn set_links(&mut self, peer: u32, neighbours: &[u32]) {
        let links = neighbours.iter().map(|&to| self.new_link(peer, to)).collect();
        self.peer_states[peer as usize].links = links;
    }

    fn new_link(&self, from: u32, to: u32) -> Link {
        Link::new(to, self.link_model.base_latency(self.link_end(from), self.link_end(to)))
    }

    /// Opens the connections of all links of a node that has started. The order is random, so that
    /// over links of equal latency the nodes with low numbers are not everybody's first neighbours.
    pub(crate) fn open_all(&mut self, peer: u32) {
        let mut others: Vec<u32> =
            self.peer_states[peer as usize].links.iter().map(|link| link.to).collect();
        self.shuffle(peer, !self.now.0, &mut others);
        for other in others {
            self.open(peer, other);
        }
    }

    /// Closes all connections of a node that has crashed.
    pub(super) fn close_all(&mut self, peer: u32) {
        let others: Vec<u32> =
            self.peer_states[peer as usize].connected().map(|other| other.0).collect();
        for other in others {
            self.close(peer, other, None);
        }
        for link in &mut self.peer_states[peer as usize].links {
            link.reported = None;
        }
    }

    /// Opens the connection of a link, unless one of its ends is down or a cut keeps the connection
    /// closed.
    pub(super) fn open(&mut self, one: u32, other: u32) {
        let both_up = self.peer_states[one as usize].host.is_some()
            && self.peer_states[other as usize].host.is_some();
        if !both_up || self.is_disconnected_by_cut(one, other) {
            return;
        }
        let sequence = self.queue.next_sequence();
        for (from, to) in [(one, other), (other, one)] {
            let link = self.peer_states[from as usize].link_mut(to);
            let Some(link) = link.filter(|link| !link.is_connected && !link.is_removed) else {
                return;
            };
            link.is_connected = true;
            link.first_sequence = sequence;
            // Messages keep their order only within a connection, so they do not wait for those of
            // earlier connections.
            link.last_arrival = Time::ZERO;
            let latency = Duration::from_nanos(link.latency);
            self.schedule(self.now + latency, from, Action::Connection { peer: from, other: to });
        }
    }

    /// Closes the connection of a link. Both ends learn of it after `notice`, or after the link's
    /// latency if `notice` is `None`.
    pub(super) fn close(&mut self, one: u32, other: u32, notice: Option<Duration>) {
        for (from, to) in [(one, other), (other, one)] {
            let link = self.peer_states[from as usize].link_mut(to);
            let Some(link) = link.filter(|link| link.is_connected) else { return };
            link.is_connected = false;
            link.closed_count += 1;
            let delay = notice.unwrap_or(Duration::from_nanos(link.latency));
            self.schedule(self.now + delay, from, Action::Connection { peer: from, other: to });
        }
        self.reset_connections(one, other);
    }
}
