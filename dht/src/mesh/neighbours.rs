//! The neighbours of a mesh node: which of them are in the mesh, their back-off, and how many lists
//! and requests were exchanged with each since the last heartbeat. There are few neighbours, so a
//! sorted vector is faster than a tree.

use alloc::vec::Vec;

use synod_machine::{PeerId, Time};

use crate::gossip::NEIGHBOURS_MAX;

/// The neighbours, sorted by peer.
#[derive(Debug)]
pub(super) struct MeshNeighbours {
    neighbours: Vec<MeshNeighbour>,
    degree: usize,
}

/// A neighbour.
#[derive(Debug)]
pub(super) struct MeshNeighbour {
    /// Until this time neither side may graft the other.
    pub(super) back_off_until: Time,
    /// The number of the heartbeat that `counts` belongs to.
    heartbeat: u64,
    peer: PeerId,
    counts: HeartbeatCounts,
    is_grafted: bool,
}

/// What was exchanged with a neighbour since the last heartbeat. Each count has a limit.
#[derive(Debug, Default)]
pub(super) struct HeartbeatCounts {
    /// Ids that we requested from the neighbour.
    pub(super) ids_requested: u16,
    /// `IHAVE` messages from the neighbour.
    pub(super) ihave_lists: u8,
    /// `IWANT` messages from the neighbour.
    pub(super) iwant_lists: u8,
}

impl MeshNeighbour {
    pub(super) const fn is_grafted(&self) -> bool {
        self.is_grafted
    }

    /// The counts for this heartbeat. Those of an earlier one are reset.
    pub(super) fn counts(&mut self, heartbeat: u64) -> &mut HeartbeatCounts {
        if self.heartbeat != heartbeat {
            self.heartbeat = heartbeat;
            self.counts = HeartbeatCounts::default();
        }
        &mut self.counts
    }
}

impl MeshNeighbours {
    pub(super) const fn new() -> Self {
        Self { neighbours: Vec::new(), degree: 0 }
    }

    /// The number of neighbours in the mesh.
    pub(super) const fn degree(&self) -> usize {
        self.degree
    }

    /// Whether there are neighbours outside the mesh.
    pub(super) const fn has_outside_mesh(&self) -> bool {
        self.neighbours.len() > self.degree
    }

    pub(super) fn get_mut(&mut self, peer: PeerId) -> Option<&mut MeshNeighbour> {
        let index = self.position(peer).ok()?;
        self.neighbours.get_mut(index)
    }

    /// Adds a neighbour. Returns `false` if it is known already or there is no room for it.
    pub(super) fn insert(&mut self, peer: PeerId) -> bool {
        let Err(index) = self.position(peer) else { return false };
        if self.neighbours.len() >= NEIGHBOURS_MAX {
            return false;
        }
        let back_off_until = Time::ZERO;
        let counts = HeartbeatCounts::default();
        self.neighbours.insert(
            index,
            MeshNeighbour { back_off_until, heartbeat: 0, peer, counts, is_grafted: false },
        );
        true
    }

    pub(super) fn remove(&mut self, peer: PeerId) {
        if let Ok(index) = self.position(peer)
            && self.neighbours.remove(index).is_grafted
        {
            self.degree -= 1;
        }
    }

    pub(super) fn graft(&mut self, peer: PeerId) {
        let Some(neighbour) = self.get_mut(peer) else { return };
        if !neighbour.is_grafted {
            neighbour.is_grafted = true;
            self.degree += 1;
        }
    }

    /// Removes a neighbour from the mesh, if it is there, and starts its back-off.
    pub(super) fn prune(&mut self, peer: PeerId, back_off_until: Time) {
        let Some(neighbour) = self.get_mut(peer) else { return };
        neighbour.back_off_until = neighbour.back_off_until.max(back_off_until);
        if neighbour.is_grafted {
            neighbour.is_grafted = false;
            self.degree -= 1;
        }
    }

    /// All neighbours.
    pub(super) fn all(&self) -> Vec<PeerId> {
        self.neighbours.iter().map(|neighbour| neighbour.peer).collect()
    }

    /// The neighbours in the mesh, without `except`.
    pub(super) fn in_mesh(&self, except: Option<PeerId>) -> Vec<PeerId> {
        let mut peers = Vec::with_capacity(self.degree);
        let grafted = self.neighbours.iter().filter(|neighbour| neighbour.is_grafted);
        peers.extend(grafted.map(|neighbour| neighbour.peer).filter(|peer| Some(*peer) != except));
        peers
    }

    /// The neighbours outside the mesh.
    pub(super) fn outside_mesh(&self) -> Vec<PeerId> {
        self.neighbours
            .iter()
            .filter(|neighbour| !neighbour.is_grafted)
            .map(|neighbour| neighbour.peer)
            .collect()
    }

    /// The neighbours that may be grafted now.
    pub(super) fn graftable(&self, now: Time) -> Vec<PeerId> {
        let is_graftable =
            |neighbour: &&MeshNeighbour| !neighbour.is_grafted && neighbour.back_off_until <= now;
        self.neighbours.iter().filter(is_graftable).map(|neighbour| neighbour.peer).collect()
    }

    /// The earliest time at which a neighbour outside the mesh may be grafted.
    pub(super) fn first_graftable_at(&self) -> Option<Time> {
        let outside = self.neighbours.iter().filter(|neighbour| !neighbour.is_grafted);
        outside.map(|neighbour| neighbour.back_off_until).min()
    }

    /// Asserts that the number of neighbours is bounded, and that the mesh consists of neighbours.
    pub(super) fn check(&self) {
        assert!(
            self.neighbours.len() <= NEIGHBOURS_MAX,
            "there must be at most {NEIGHBOURS_MAX} neighbours"
        );
        assert!(
            self.degree <= self.neighbours.len(),
            "the mesh must not be larger than the list of neighbours"
        );
    }

    fn position(&self, peer: PeerId) -> Result<usize, usize> {
        self.neighbours.binary_search_by_key(&peer, |neighbour| neighbour.peer)
    }
}
