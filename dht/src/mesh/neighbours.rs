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
    /// The greatest number of neighbours since there were few.
    pub(super) count_max: usize,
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
    /// Whether we have grafted the neighbour.
    is_chosen: bool,
    /// Whether the neighbour has grafted us.
    has_chosen_us: bool,
    /// Whether the neighbour's `GRAFT` found no place in a full mesh, or has lost it.
    pub(super) is_refused: bool,
    /// Whether the neighbour may still draw for a guest's place in a full mesh.
    pub(super) has_draw: bool,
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
    /// Whether the neighbour is in the mesh.
    pub(super) const fn is_grafted(&self) -> bool {
        self.is_chosen || self.has_chosen_us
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
        Self { neighbours: Vec::new(), degree: 0, count_max: 0 }
    }

    /// The number of neighbours.
    pub(super) const fn count(&self) -> usize {
        self.neighbours.len()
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
        let neighbour = MeshNeighbour {
            back_off_until: Time::ZERO,
            heartbeat: 0,
            peer,
            counts: HeartbeatCounts::default(),
            is_chosen: false,
            has_chosen_us: false,
            is_refused: false,
            has_draw: false,
        };
        self.neighbours.insert(index, neighbour);
        true
    }

    pub(super) fn remove(&mut self, peer: PeerId) {
        if let Ok(index) = self.position(peer)
            && self.neighbours.remove(index).is_grafted()
        {
            self.degree -= 1;
        }
    }

    /// Records our `GRAFT`.
    pub(super) fn choose(&mut self, peer: PeerId) {
        self.update(peer, |neighbour| {
            neighbour.is_chosen = true;
            neighbour.is_refused = false;
        });
    }

    /// Takes our `GRAFT` back.
    pub(super) fn withdraw(&mut self, peer: PeerId) {
        self.update(peer, |neighbour| neighbour.is_chosen = false);
    }

    /// Records the neighbour's `GRAFT`.
    pub(super) fn admit(&mut self, peer: PeerId) {
        self.update(peer, |neighbour| {
            neighbour.has_chosen_us = true;
            neighbour.is_refused = false;
        });
    }

    /// Forgets the neighbour's `GRAFT`, whether it was admitted or refused.
    pub(super) fn release(&mut self, peer: PeerId) {
        self.update(peer, |neighbour| {
            neighbour.has_chosen_us = false;
            neighbour.is_refused = false;
        });
    }

    /// Removes a neighbour from the mesh, if it is there, and starts its back-off.
    pub(super) fn prune(&mut self, peer: PeerId, back_off_until: Time) {
        self.update(peer, |neighbour| {
            neighbour.back_off_until = neighbour.back_off_until.max(back_off_until);
            neighbour.is_chosen = false;
            neighbour.has_chosen_us = false;
        });
    }

    /// Prunes a neighbour for whose `GRAFT` there is no room.
    pub(super) fn refuse(&mut self, peer: PeerId, back_off_until: Time) {
        self.prune(peer, back_off_until);
        self.update(peer, |neighbour| neighbour.is_refused = true);
    }

    /// All neighbours.
    pub(super) fn all(&self) -> Vec<PeerId> {
        self.neighbours.iter().map(|neighbour| neighbour.peer).collect()
    }

    /// The neighbours in the mesh, without `except`.
    pub(super) fn in_mesh(&self, except: Option<PeerId>) -> Vec<PeerId> {
        let mut peers = Vec::with_capacity(self.degree);
        let grafted = self.neighbours.iter().filter(|neighbour| neighbour.is_grafted());
        peers.extend(grafted.map(|neighbour| neighbour.peer).filter(|peer| Some(*peer) != except));
        peers
    }

    /// The neighbours outside the mesh.
    pub(super) fn outside_mesh(&self) -> Vec<PeerId> {
        self.select(|neighbour| !neighbour.is_grafted())
    }

    /// The neighbours that we have grafted.
    pub(super) fn chosen(&self) -> Vec<PeerId> {
        self.select(|neighbour| neighbour.is_chosen)
    }

    /// The guests: the neighbours that are in the mesh only because they have grafted us.
    pub(super) fn guests(&self) -> Vec<PeerId> {
        self.select(|neighbour| neighbour.has_chosen_us && !neighbour.is_chosen)
    }

    pub(super) fn refused_count(&self) -> usize {
        self.neighbours.iter().filter(|neighbour| neighbour.is_refused).count()
    }

    /// The neighbours, in the mesh or not, that have no back-off now.
    pub(super) fn without_back_off(&self, now: Time) -> Vec<PeerId> {
        self.select(|neighbour| neighbour.back_off_until <= now)
    }

    /// The neighbours outside the mesh that may be grafted now.
    pub(super) fn graftable(&self, now: Time) -> Vec<PeerId> {
        self.select(|neighbour| !neighbour.is_grafted() && neighbour.back_off_until <= now)
    }

    /// The earliest time at which a neighbour outside the mesh may be grafted.
    pub(super) fn first_graftable_at(&self) -> Option<Time> {
        let outside = self.neighbours.iter().filter(|neighbour| !neighbour.is_grafted());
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

    /// Changes a neighbour, and keeps `degree` true.
    fn update(&mut self, peer: PeerId, change: impl FnOnce(&mut MeshNeighbour)) {
        let Ok(index) = self.position(peer) else { return };
        let neighbour = &mut self.neighbours[index];
        self.degree -= usize::from(neighbour.is_grafted());
        change(neighbour);
        self.degree += usize::from(neighbour.is_grafted());
    }

    fn select(&self, is_wanted: impl Fn(&MeshNeighbour) -> bool) -> Vec<PeerId> {
        let wanted = self.neighbours.iter().filter(|neighbour| is_wanted(neighbour));
        wanted.map(|neighbour| neighbour.peer).collect()
    }

    fn position(&self, peer: PeerId) -> Result<usize, usize> {
        self.neighbours.binary_search_by_key(&peer, |neighbour| neighbour.peer)
    }
}
