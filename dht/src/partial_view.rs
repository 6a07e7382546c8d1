//! Peer sampling: each peer has a partial view of the network, which is a short list of peers, and
//! exchanges entries of this list with other peers (Jelasity et al. 2007, "Gossip-based peer
//! sampling"). Rumour mongering and searches use partial views.
//!
//! The protocol is Cyclon's enhanced shuffle (Voulgaris, Gavidia and van Steen 2005). A peer
//! removes the oldest entry from its view and contacts the peer in that entry. The two peers then
//! swap entries one for one. No entry is lost in a swap, so in-degrees stay balanced and all peers
//! are drawn about equally often, on which push-based rumours depend. Since the oldest entry is
//! removed first, peers that are offline disappear from all views without a timeout.

use alloc::vec::Vec;

use synod_machine::Rng;

use crate::gossip::{Descriptor, shuffle_front};

/// A partial view. `P` identifies a peer.
#[derive(Debug)]
pub(crate) struct PartialView<P> {
    own: P,
    entries: Vec<Descriptor<P>>,
    entries_max: usize,
    /// The number of neighbours added so far. Until the first shuffle, the view is a uniform sample
    /// of them.
    neighbours_added: u64,
    /// The partner of the shuffle in progress.
    partner: Option<P>,
    /// The peers sent to the partner. Entries from its answer may replace them.
    sent: Vec<P>,
}

impl<P: Copy + Eq> PartialView<P> {
    pub(crate) const fn new(own: P, entries_max: usize) -> Self {
        Self {
            own,
            entries: Vec::new(),
            entries_max,
            neighbours_added: 0,
            partner: None,
            sent: Vec::new(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The peers in the view.
    pub(crate) fn peers(&self) -> impl Iterator<Item = P> {
        self.entries.iter().map(|entry| entry.peer)
    }

    /// A random peer of the view.
    pub(crate) fn pick(&self, rng: &mut Rng) -> Option<P> {
        rng.pick(&self.entries).map(|entry| entry.peer)
    }

    /// Adds a new neighbour. If the view is full, the neighbour replaces a random entry with the
    /// probability that makes the view a uniform sample of all neighbours so far (Vitter 1985,
    /// algorithm R). Otherwise every view would begin with the first neighbours.
    pub(crate) fn add_neighbour(&mut self, peer: P, rng: &mut Rng) {
        if peer == self.own || self.contains(peer) {
            return;
        }
        self.neighbours_added += 1;
        if self.entries.len() < self.entries_max {
            return self.entries.push(Descriptor { peer, age: 0 });
        }
        let index = rng.below(self.neighbours_added) as usize;
        if let Some(entry) = self.entries.get_mut(index) {
            *entry = Descriptor { peer, age: 0 };
        }
    }

    /// Gives the next new neighbours nearly the chances of the first ones, however many came
    /// before. After a partition, they are the only way to the other side.
    pub(crate) fn forget_neighbour_count(&mut self) {
        self.neighbours_added = 0;
    }

    /// Removes all peers for which `keep` returns `false`.
    pub(crate) fn retain(&mut self, mut keep: impl FnMut(P) -> bool) {
        self.entries.retain(|entry| keep(entry.peer));
    }

    /// Starts a shuffle with the peer in the oldest entry: steps 1 to 4 of the enhanced shuffle.
    /// Returns this peer and the descriptors to send to it.
    pub(crate) fn begin_shuffle(
        &mut self,
        length: usize,
        rng: &mut Rng,
    ) -> Option<(P, Vec<Descriptor<P>>)> {
        for entry in &mut self.entries {
            entry.age = entry.age.saturating_add(1);
        }
        let oldest_index = (0..self.entries.len()).max_by_key(|&index| self.entries[index].age)?;
        let oldest = self.entries.swap_remove(oldest_index).peer;
        Some((oldest, self.begin_shuffle_with(oldest, length, rng)))
    }

    /// Starts a shuffle with `peer`. Returns the descriptors to send to it. The last one is that of
    /// the view's owner.
    pub(crate) fn begin_shuffle_with(
        &mut self,
        peer: P,
        length: usize,
        rng: &mut Rng,
    ) -> Vec<Descriptor<P>> {
        let mut sent = self.sample(length.saturating_sub(1), rng);
        self.partner = Some(peer);
        self.sent = sent.iter().map(|entry| entry.peer).collect();
        sent.push(Descriptor { peer: self.own, age: 0 });
        sent
    }

    /// Answers another peer's shuffle. Returns the descriptors to send back.
    pub(crate) fn answer_shuffle(
        &mut self,
        received: &[Descriptor<P>],
        length: usize,
        rng: &mut Rng,
    ) -> Vec<Descriptor<P>> {
        let answer = self.sample(length, rng);
        self.merge(received, answer.iter().map(|entry| entry.peer).collect());
        answer
    }

    /// Adds the entries of an answer to the shuffle in progress. Returns `false` if the partner of
    /// this shuffle is not the sender, or no shuffle is in progress.
    pub(crate) fn finish_shuffle(
        &mut self,
        is_sender: impl Fn(P) -> bool,
        received: &[Descriptor<P>],
    ) -> bool {
        if !self.partner.is_some_and(is_sender) {
            return false;
        }
        self.partner = None;
        let sent = core::mem::take(&mut self.sent);
        self.merge(received, sent);
        true
    }

    /// Asserts that the view is bounded, and that no more entries were sent than a view can have.
    pub(crate) fn check(&self) {
        assert!(
            self.entries.len() <= self.entries_max,
            "the view must have at most `entries_max` entries"
        );
        assert!(self.sent.len() <= self.entries_max, "at most `entries_max` entries may be sent");
    }

    /// Steps 6 and 7 of the enhanced shuffle: adds the received entries, except those of peers that
    /// are in the view already. New entries first fill the free places, and then replace the
    /// entries that were sent.
    fn merge(&mut self, received: &[Descriptor<P>], mut sent: Vec<P>) {
        for entry in received {
            let peer = entry.peer;
            if peer == self.own || self.contains(peer) {
                continue;
            }
            if self.entries.len() >= self.entries_max && !self.make_room(&mut sent) {
                return;
            }
            self.entries.push(*entry);
        }
    }

    /// Removes one of the entries that were sent. Returns `false` if none of them is left.
    fn make_room(&mut self, sent: &mut Vec<P>) -> bool {
        while let Some(peer) = sent.pop() {
            if let Some(index) = self.entries.iter().position(|entry| entry.peer == peer) {
                self.entries.swap_remove(index);
                return true;
            }
        }
        false
    }

    fn contains(&self, peer: P) -> bool {
        self.entries.iter().any(|entry| entry.peer == peer)
    }

    /// Returns `count` different random entries, or all entries if there are fewer.
    fn sample(&mut self, count: usize, rng: &mut Rng) -> Vec<Descriptor<P>> {
        let count = count.min(self.entries.len());
        shuffle_front(rng, &mut self.entries, count);
        self.entries[..count].to_vec()
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    fn rng() -> Rng {
        Rng::new(1, 0, "view")
    }

    fn view(entries_max: usize, entries: &[(u32, u16)]) -> PartialView<u32> {
        let entries = entries.iter().map(|&(peer, age)| Descriptor { peer, age }).collect();
        PartialView { entries, ..PartialView::new(0, entries_max) }
    }

    fn sorted(view: &PartialView<u32>) -> Vec<(u32, u16)> {
        let mut entries: Vec<(u32, u16)> =
            view.entries.iter().map(|entry| (entry.peer, entry.age)).collect();
        entries.sort_unstable();
        view.check();
        entries
    }

    #[test]
    fn a_shuffle_removes_the_oldest_entry_and_sends_its_peer_other_entries() {
        let mut view = view(4, &[(1, 3), (2, 7), (3, 0)]);
        let (partner, mut sent) = view.begin_shuffle(3, &mut rng()).expect("the view is not empty");
        sent.sort_unstable();
        let descriptor = |peer, age| Descriptor { peer, age };
        assert_eq!(partner, 2);
        assert_eq!(sent, [descriptor(0, 0), descriptor(1, 4), descriptor(3, 1)]);
        assert_eq!(sorted(&view), [(1, 4), (3, 1)]);
        assert!(!view.finish_shuffle(|peer| peer == 1, &[]), "only the partner may answer");
        assert!(view.finish_shuffle(
            |peer| peer == 2,
            &[descriptor(0, 9), descriptor(3, 9), descriptor(5, 2), descriptor(6, 2)]
        ));
        assert_eq!(
            sorted(&view),
            [(1, 4), (3, 1), (5, 2), (6, 2)],
            "peers 0 and 3 must be skipped"
        );
        assert!(!view.finish_shuffle(|peer| peer == 2, &[]), "a second answer must be refused");
    }

    #[test]
    fn in_a_full_view_received_entries_replace_only_those_that_were_sent() {
        let mut view = view(3, &[(1, 9), (2, 0), (3, 0)]);
        let (partner, sent) = view.begin_shuffle(2, &mut rng()).expect("the view is not empty");
        assert_eq!(partner, 1);
        let unsent = if sent[0].peer == 2 { 3 } else { 2 };
        assert!(view.finish_shuffle(
            |peer| peer == partner,
            &[7, 8, 9].map(|peer| Descriptor { peer, age: 5 })
        ));
        // Peer 7 takes the place of the partner, and peer 8 that of the entry that was sent.
        assert_eq!(sorted(&view), [(unsent, 1), (7, 5), (8, 5)]);
    }

    #[test]
    fn an_answer_swaps_as_many_entries_as_the_shuffle_length() {
        let mut view = view(3, &[(1, 1), (2, 1), (3, 1)]);
        let answer =
            view.answer_shuffle(&[7, 8, 9].map(|peer| Descriptor { peer, age: 0 }), 2, &mut rng());
        assert_eq!(answer.len(), 2);
        let entries = sorted(&view);
        assert_eq!(entries[1..], [(7, 0), (8, 0)]);
        assert!(
            answer.iter().all(|entry| entry.peer != entries[0].0),
            "the entries sent must have left the view"
        );
    }

    #[test]
    fn an_empty_view_starts_no_shuffle_and_ages_saturate() {
        assert!(view(3, &[]).begin_shuffle(3, &mut rng()).is_none());
        let mut view = view(3, &[(1, u16::MAX), (2, u16::MAX)]);
        view.begin_shuffle(1, &mut rng());
        assert_eq!(sorted(&view).iter().map(|entry| entry.1).collect::<Vec<_>>(), vec![u16::MAX]);
    }

    #[test]
    fn a_view_is_a_uniform_sample_of_all_neighbours_added() {
        let mut rng = rng();
        let mut counts = [0_u32; 20];
        for _ in 0..4_000 {
            let mut view = view(5, &[]);
            // Peer 0 is the owner of the view, and is not added.
            for peer in 0..21 {
                view.add_neighbour(peer, &mut rng);
            }
            view.peers().for_each(|peer| counts[peer as usize - 1] += 1);
            view.check();
        }
        let is_balanced = counts.iter().all(|count| (900..1_100).contains(count));
        assert!(is_balanced, "each peer must be in about a quarter of the views: {counts:?}");
    }

    #[test]
    fn shuffles_keep_views_full_and_in_degrees_balanced() {
        let mut rng = rng();
        let mut views: Vec<PartialView<u32>> =
            (0..50).map(|own| PartialView::new(own, 6)).collect();
        for (own, view) in (0_u32..).zip(&mut views) {
            for step in 1..=6 {
                view.add_neighbour((own + step) % 50, &mut rng);
            }
        }
        for round in 0..2_000 {
            let initiator = round % 50;
            let (partner, sent) =
                views[initiator].begin_shuffle(3, &mut rng).expect("no view becomes empty");
            let answer = views[partner as usize].answer_shuffle(&sent, 3, &mut rng);
            assert!(
                views[initiator].finish_shuffle(|peer| peer == partner, &answer),
                "the partner's answer must be accepted"
            );
        }
        let mut in_degrees = [0_u32; 50];
        views.iter().flat_map(PartialView::peers).for_each(|peer| in_degrees[peer as usize] += 1);
        assert!(
            in_degrees.iter().sum::<u32>() >= 295,
            "at most 5 of the 300 places may be free: {in_degrees:?}"
        );
        assert!(
            in_degrees.iter().all(|degree| (1..=12).contains(degree)),
            "unbalanced in-degrees: {in_degrees:?}"
        );
    }
}
