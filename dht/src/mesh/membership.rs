//! Chooses the members of a mesh at random, regardless of the order in which neighbours connect and
//! graft. The nearest neighbours do both first, and a mesh of those is several times as fast as the
//! random one that the specification describes.
//!
//! A link is in the mesh while at least one of its ends has chosen it. `Graft` announces a choice,
//! and `Withdraw` takes it back. Unlike `Prune`, that leaves the other end's choice alone and
//! starts no back-off.
//!
//! Both a peer's own choices and the grafts that a full mesh keeps are reservoir samples (Vitter
//! 1985, algorithm R). They need no timer, and n neighbours cause O(degree · log n) changes.
//!
//! Only a neighbour that raises the number of neighbours to a new maximum may displace a member.
//! Otherwise a few peers could connect again and again until they had won every place.

use core::cmp::Ordering;

use synod_machine::{Out, PeerId, Reject, Time};

use super::{Mesh, keep_random};
use crate::gossip::{GossipItem, Message};

impl<T: GossipItem> Mesh<T> {
    /// Up to `degree` neighbours, a new one is grafted at once if the mesh is too small, as
    /// rust-libp2p does when a peer subscribes. Otherwise a peer that has just joined would receive
    /// and forward nothing until its first heartbeat. With more neighbours, chance decides.
    pub(super) fn on_peer_up(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        if self.neighbours.insert(peer) {
            let earlier_count = self.neighbours.count() - 1;
            let is_additional =
                earlier_count <= self.params.degree || earlier_count >= self.neighbours.count_max;
            if is_additional {
                self.neighbours.count_max = earlier_count + 1;
                self.neighbours.get_mut(peer).expect("it was inserted").has_draw = true;
            }
            match earlier_count.cmp(&self.params.degree) {
                Ordering::Less if self.degree() < self.params.degree_low => self.graft(peer, out),
                Ordering::Less => {}
                Ordering::Equal => self.choose_anew(now, out),
                // A mesh that has lost most of its members takes any neighbour.
                Ordering::Greater if self.degree() < self.choice_count() => self.graft(peer, out),
                Ordering::Greater if is_additional => self.sample_new_neighbour(peer, out),
                Ordering::Greater => {}
            }
            self.refuse_surplus(now, out);
        }
        self.schedule_heartbeat(now, out);
    }

    /// v1.1, "Prune Backoff": a `GRAFT` during the back-off is answered by another `PRUNE`, and the
    /// back-off begins again. An honest peer sends such a `GRAFT` only if it crosses our `PRUNE`.
    pub(super) fn on_graft(&mut self, now: Time, from: PeerId, out: &mut Out<Self>) {
        let is_full = self.degree() >= self.params.degree_high;
        let Some(neighbour) = self.neighbours.get_mut(from) else { return };
        if neighbour.is_grafted() {
            return self.neighbours.admit(from);
        }
        if now < neighbour.back_off_until {
            neighbour.back_off_until = now + self.params.back_off;
            out.reject(from, Reject::TooMany);
            return out.send(from, Message::Prune);
        }
        if is_full {
            // A neighbour has one draw, or its retries would change the mesh for ever.
            let has_draw = core::mem::take(&mut neighbour.has_draw) && !neighbour.is_refused;
            let replaced = if has_draw { self.draw_guest_to_replace() } else { None };
            let Some(replaced) = replaced else { return self.refuse(now, from, out) };
            self.refuse(now, replaced, out);
        }
        self.neighbours.admit(from);
        self.schedule_heartbeat(now, out);
    }

    pub(super) fn on_withdraw(&mut self, now: Time, from: PeerId, out: &mut Out<Self>) {
        self.neighbours.release(from);
        self.schedule_heartbeat(now, out);
    }

    /// Replaces the choices, which were the first neighbours, by random ones.
    fn choose_anew(&mut self, now: Time, out: &mut Out<Self>) {
        let old = self.neighbours.chosen();
        let mut new = self.neighbours.without_back_off(now);
        let count = self.choice_count();
        keep_random(&mut self.params.rng, &mut new, count);
        for &peer in new.iter().filter(|peer| !old.contains(peer)) {
            self.graft(peer, out);
        }
        for &peer in old.iter().filter(|peer| !new.contains(peer)) {
            self.withdraw(peer, out);
        }
    }

    /// Makes a new neighbour as likely to be chosen as every other, in the place of a random
    /// choice.
    fn sample_new_neighbour(&mut self, peer: PeerId, out: &mut Out<Self>) {
        let place = self.params.rng.below(self.neighbours.count() as u64) as usize;
        if let Some(&replaced) = self.neighbours.chosen().get(place) {
            self.graft(peer, out);
            self.withdraw(replaced, out);
        }
    }

    /// The number of members that a peer with many neighbours chooses. About as many choose it, and
    /// the heartbeat fills a mesh that remains too small.
    fn choice_count(&self) -> usize {
        self.params.degree.div_ceil(2).min(self.params.degree_low)
    }

    /// The guest whose place a new `Graft` takes in a full mesh, if any. All neighbours that have
    /// asked are equally likely to have a place.
    fn draw_guest_to_replace(&mut self) -> Option<PeerId> {
        let guests = self.neighbours.guests();
        let asked_count = guests.len() + self.neighbours.refused_count() + 1;
        guests.get(self.params.rng.below(asked_count as u64) as usize).copied()
    }

    /// Makes room for new choices in a full mesh, at the expense of random guests.
    fn refuse_surplus(&mut self, now: Time, out: &mut Out<Self>) {
        let surplus = self.degree().saturating_sub(self.params.degree_high);
        if surplus == 0 {
            return;
        }
        let mut guests = self.neighbours.guests();
        keep_random(&mut self.params.rng, &mut guests, surplus);
        for guest in guests {
            self.refuse(now, guest, out);
        }
    }

    fn graft(&mut self, peer: PeerId, out: &mut Out<Self>) {
        self.neighbours.choose(peer);
        out.send(peer, Message::Graft);
    }

    fn withdraw(&mut self, peer: PeerId, out: &mut Out<Self>) {
        self.neighbours.withdraw(peer);
        out.send(peer, Message::Withdraw);
    }

    fn refuse(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        self.neighbours.refuse(peer, now + self.params.back_off);
        out.send(peer, Message::Prune);
    }
}
