//! Joining the overlays: a peer joins Chord and Kademlia via the peers that it is connected to.
//!
//! Some peer must start each overlay. If a peer cannot join, because none of its connected peers
//! has joined yet, it starts the overlay itself if its identifier is smaller than all of theirs. If
//! several peers do so, their overlays merge later. After a longer time any peer starts an overlay,
//! because the peer with the smallest identifier may have failed.
//!
//! Now and then a peer that has joined asks a random known peer for its own successor in Chord. If
//! the two are on different rings, as after a network partition, the rings merge
//! (`chord/merge.rs`). It also looks up its neighbours in Kademlia and, if it has defences against
//! Sybils, a random id. A new connection causes none of this: lookups open connections themselves,
//! so joining would cost the more, the more peers join.

use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Bytes, Input, Out, PeerId, Rng, Time};

use super::{ContentRouting, Dht, Timer};
use crate::overlay::{Failure, Node};
use crate::{chord, kademlia, search};

/// The maximum number of connected peers that are remembered.
const KNOWN_MAX: usize = 256;
/// The maximum number of peers via which this peer tries to join. While it knows fewer, it checks
/// each new one soon.
const VIA_MAX: usize = chord::LOST_NODES_MAX;
/// The delay between a new connection and the attempt to join, so that several new connections are
/// used together.
const GATHER_DELAY: Duration = Duration::from_millis(100);
/// The delay before a failed attempt to join is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The interval between two checks for other parts of the overlays doubles while the ring stays the
/// same, from one round up to this many.
const CHECK_ROUNDS_MAX: u32 = 32;

/// The progress of joining the overlays.
#[derive(Debug)]
pub(super) struct Joining {
    /// See [`Params::begin_after`](super::Params::begin_after).
    begin_after: Duration,
    /// The time at which this peer starts the overlays if it has no connections.
    begin_at: Time,
    /// The most recently connected peers, the latest last.
    known: Vec<Node>,
    /// Whether [`Timer::Join`] is set for an attempt to join, and not only for `begin_at`.
    is_timer_set: bool,
    chord: Membership,
    kademlia: Membership,
    round: Duration,
    /// The rounds between the last check for other parts of the overlays and the next one.
    check_rounds: u32,
    /// This peer's successor in Chord at the last check.
    successor: Option<PeerId>,
}

/// The state of this peer in one overlay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Membership {
    Joining,
    Left,
    Member,
    Outside { has_failed: bool },
}

impl Joining {
    pub(super) const fn new(begin_after: Duration, round: Duration) -> Self {
        Self {
            begin_after,
            begin_at: Time::ZERO,
            known: Vec::new(),
            is_timer_set: false,
            chord: Membership::Outside { has_failed: false },
            kademlia: Membership::Outside { has_failed: false },
            round,
            check_rounds: 1,
            successor: None,
        }
    }

    pub(super) const fn stay_out_of_chord(&mut self) {
        self.chord = Membership::Left;
    }

    pub(super) fn forget(&mut self, node: Node) {
        self.known.retain(|known| known.id != node.id);
    }
}

impl ContentRouting {
    pub(super) fn start_joining(&mut self, now: Time, out: &mut Out<Self>) {
        self.joining.begin_at = now + self.joining.begin_after;
        if self.tables().next().is_some() {
            out.set(Timer::Join, self.joining.begin_at);
            out.set(Timer::Tell, now + self.joining.round);
        }
    }

    /// A connection to a peer has opened.
    pub(super) fn on_met(&mut self, now: Time, node: Node, out: &mut Out<Self>) {
        if node.id == self.own.id {
            return;
        }
        self.step_flood(now, Input::Command(search::Command::Meet(node)), out);
        self.step_superpeer(now, Input::Command(search::Command::Meet(node)), out);
        self.step_all_added(now, || Input::Command(search::Command::Meet(node)), out);
        if self.tables().next().is_none() {
            return;
        }
        if self.joining.kademlia == Membership::Member {
            self.with_kademlia(now, out, |kademlia, out| kademlia.meet(now, node, out));
        }
        let joining = &mut self.joining;
        if joining.known.len() < VIA_MAX
            && !joining.known.contains(&node)
            && joining.check_rounds > 1
        {
            joining.check_rounds = 1;
            out.set(Timer::Tell, now + joining.round);
        }
        joining.known.retain(|known| known.id != node.id);
        if joining.known.len() >= KNOWN_MAX {
            joining.known.remove(0);
        }
        // Simulations have many peers, and most of them know few.
        joining.known.reserve_exact(1);
        joining.known.push(node);
        if !joining.is_timer_set {
            joining.is_timer_set = true;
            out.set(Timer::Join, now + GATHER_DELAY);
        }
    }

    /// Tries to join each overlay that this peer is not in.
    pub(super) fn join(&mut self, now: Time, out: &mut Out<Self>) {
        let joining = &mut self.joining;
        joining.is_timer_set = false;
        if joining.known.is_empty() && now < joining.begin_at {
            return out.set(Timer::Join, joining.begin_at);
        }
        let own = self.own.id;
        let is_late = joining.known.is_empty() || now >= joining.begin_at + joining.begin_after;
        let has_smallest_id = joining.known.iter().all(|known| own < known.id);
        let recent: Vec<Node> = joining.known.iter().rev().take(VIA_MAX).copied().collect();
        // Returns the peers to join via, or `None` if there is nothing to do. An empty list starts
        // a new overlay.
        let via = |membership: &mut Membership| {
            let Membership::Outside { has_failed } = *membership else { return None };
            *membership = Membership::Joining;
            Some(if is_late || (has_failed && has_smallest_id) {
                Vec::new()
            } else {
                recent.clone()
            })
        };
        let chord = via(&mut joining.chord);
        let kademlia = via(&mut joining.kademlia);
        if let Some(via) = chord {
            self.step_chord(now, Input::Command(chord::Command::Join { via }), out);
        }
        if let Some(via) = kademlia {
            self.step_kademlia(now, Input::Command(kademlia::Command::Join { via }), out);
        }
    }

    pub(super) fn on_joined(
        &mut self,
        now: Time,
        table: Dht,
        result: Result<(), Failure>,
        out: &mut Out<Self>,
    ) {
        let joining = &mut self.joining;
        let membership = match table {
            Dht::Chord => &mut joining.chord,
            Dht::Kademlia => &mut joining.kademlia,
        };
        if matches!(membership, Membership::Left | Membership::Member) {
            return;
        }
        if result.is_ok() {
            *membership = Membership::Member;
            return self.publish_waiting(now, table, out);
        }
        *membership = Membership::Outside { has_failed: true };
        if !joining.is_timer_set {
            joining.is_timer_set = true;
            out.set(Timer::Join, now + RETRY_DELAY);
        }
    }

    /// Checks whether a random known peer is in another part of the overlays.
    pub(super) fn check_known_peer(&mut self, now: Time, out: &mut Out<Self>) {
        let successor = self.chord().and_then(|chord| Some(chord.successors().first()?.peer));
        let joining = &mut self.joining;
        let is_stable = core::mem::replace(&mut joining.successor, successor) == successor;
        joining.check_rounds =
            if is_stable { CHECK_ROUNDS_MAX.min(2 * joining.check_rounds) } else { 1 };
        out.set(Timer::Tell, now + joining.check_rounds * joining.round);
        let seed = search::hash_prefix(&Bytes::from(self.own.id));
        let Some(&node) = Rng::new(seed, now.0, "known peer").pick(&joining.known) else { return };
        // While the ring is changing, checks are frequent. Kademlia needs fewer, and each costs
        // many requests.
        let is_kademlia_due = joining.kademlia == Membership::Member && is_stable;
        if joining.chord == Membership::Member {
            self.step_chord(now, Input::Command(chord::Command::Join { via: [node].into() }), out);
        }
        if is_kademlia_due {
            self.with_kademlia(now, out, |kademlia, out| {
                kademlia.meet(now, node, out);
                kademlia.refresh_neighbourhood(now, out);
                kademlia.sample_network_size(now, out);
            });
            self.publish_if_grown(now, out);
        }
    }
}
