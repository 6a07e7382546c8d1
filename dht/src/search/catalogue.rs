//! An index of the items that other peers have registered. A superpeer has one for its leaves, an
//! index server one for all clients.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use synod_machine::{Bytes, PeerId, Reject, Time};

use super::{HITS_MAX, Hit, ITEMS_MAX, Item, PAGE_MAX, Question, range_of};
use crate::overlay::{FNV_BASIS, Node, fnv};

/// Registered items by hash, name, word and holder.
#[derive(Debug, Default)]
pub(super) struct Catalogue {
    /// The items by entry number. `None` marks a free number.
    entries: Vec<Option<Hit>>,
    free: Vec<u32>,
    /// The inverted index.
    terms: BTreeSet<Posting>,
    holders: BTreeMap<PeerId, Holder>,
}

/// A hashed search term and the number of an entry that it finds.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Posting {
    term: u64,
    number: u32,
}

/// A peer that has registered its items.
#[derive(Debug)]
struct Holder {
    node: Node,
    last_heard: Time,
    /// The wrapping sum of the hash prefixes of all items.
    digest: u64,
    /// The hashes and entry numbers of the items, sorted by hash.
    items: Vec<(Bytes<32>, u32)>,
}

/// The maximum number of steps of one search. If more are needed, the hits found by then are the
/// answer.
const SEARCH_STEPS_MAX: usize = 4_096;

impl Catalogue {
    pub(super) fn holder_count(&self) -> usize {
        self.holders.len()
    }

    pub(super) fn contains(&self, peer: PeerId) -> bool {
        self.holders.contains_key(&peer)
    }

    pub(super) fn peers(&self) -> impl Iterator<Item = PeerId> {
        self.holders.keys().copied()
    }

    pub(super) fn item_count(&self) -> usize {
        self.entries.len() - self.free.len()
    }

    /// Registers a page of a holder's items. The first page replaces everything that the holder had
    /// registered.
    pub(super) fn register(
        &mut self,
        now: Time,
        node: Node,
        is_first: bool,
        items: Vec<Item>,
    ) -> Result<(), Reject> {
        if is_first {
            self.remove(node.peer);
        }
        let new = Holder { node, last_heard: now, digest: 0, items: Vec::new() };
        self.holders.entry(node.peer).or_insert(new).last_heard = now;
        for item in items {
            self.add_item(node.peer, item)?;
        }
        Ok(())
    }

    /// Records that a message arrived from a holder. Returns the digest of the holder's items, or
    /// `None` if the peer has not registered.
    pub(super) fn record_contact(&mut self, now: Time, peer: PeerId) -> Option<u64> {
        let holder = self.holders.get_mut(&peer)?;
        holder.last_heard = now;
        Some(holder.digest)
    }

    /// Removes a holder's items with this hash.
    pub(super) fn withdraw(&mut self, peer: PeerId, hash: &Bytes<32>) {
        let Some(holder) = self.holders.get(&peer) else { return };
        for index in range_of(&holder.items, hash, |(hash, _)| hash).rev() {
            self.remove_item(peer, index);
        }
    }

    /// Removes a holder and all its items. Returns `false` if the peer has not registered.
    pub(super) fn remove(&mut self, peer: PeerId) -> bool {
        let Some(holder) = self.holders.remove(&peer) else { return false };
        for (_, number) in holder.items {
            self.remove_entry(number);
        }
        true
    }

    /// Removes the holders whose last message arrived before `since`, except for `own`, this peer.
    pub(super) fn expire(&mut self, since: Time, own: PeerId) {
        let expired =
            self.holders.iter().filter(|(peer, holder)| holder.last_heard < since && **peer != own);
        let expired: Vec<PeerId> = expired.map(|(peer, _)| *peer).collect();
        for peer in expired {
            self.remove(peer);
        }
    }

    /// The hits for a question, [`HITS_MAX`] at most: the intersection of the sorted entry lists of
    /// all search terms.
    pub(super) fn hits(&self, question: &Question) -> Vec<Hit> {
        let terms = terms_of(question);
        let mut hits = Vec::new();
        let mut number = 0;
        if terms.is_empty() {
            return hits;
        }
        for _ in 0..SEARCH_STEPS_MAX {
            let Some(candidate) = self.next_candidate(&terms, number) else { break };
            if candidate > number {
                number = candidate;
                continue;
            }
            let entry = self.entries[number as usize].as_ref().expect("indexed entries are in use");
            if question.is_answered_by(&entry.item) {
                hits.push(entry.clone());
            }
            if hits.len() >= HITS_MAX {
                break;
            }
            number += 1;
        }
        hits
    }

    /// The lowest entry number from `number` on that can match all terms, or `None` if a term has
    /// no further entries. If the result is `number` itself, that entry matches all terms.
    fn next_candidate(&self, terms: &[u64], number: u32) -> Option<u32> {
        let first_entry = |term: &u64| {
            let next = self.terms.range(Posting { term: *term, number }..).next()?;
            (next.term == *term).then_some(next.number)
        };
        terms.iter().map(first_entry).try_fold(number, |greatest, first| Some(greatest.max(first?)))
    }

    fn add_item(&mut self, peer: PeerId, item: Item) -> Result<(), Reject> {
        if let Some(index) = self.position(peer, &item) {
            self.remove_item(peer, index);
        }
        let holder = self.holders.get_mut(&peer).expect("`register` has added the holder");
        if holder.items.len() >= ITEMS_MAX {
            return Err(Reject::TooMany);
        }
        let number = self.free.pop().unwrap_or(self.entries.len() as u32);
        let index = holder.items.partition_point(|(hash, _)| *hash < item.hash);
        holder.items.insert(index, (item.hash, number));
        holder.digest = holder.digest.wrapping_add(hash_prefix(&item.hash));
        for term in terms_of_item(&item) {
            self.terms.insert(Posting { term, number });
        }
        if self.entries.len() == number as usize {
            self.entries.push(None);
        }
        self.entries[number as usize] = Some(Hit { item, holder: holder.node });
        Ok(())
    }

    /// The position among a holder's items of the one with the same hash and name.
    fn position(&self, peer: PeerId, item: &Item) -> Option<usize> {
        let items = &self.holders.get(&peer)?.items;
        range_of(items, &item.hash, |(hash, _)| hash).find(|index| {
            let (_, number) = items[*index];
            self.entries[number as usize].as_ref().is_some_and(|hit| hit.item.name == item.name)
        })
    }

    fn remove_item(&mut self, peer: PeerId, index: usize) {
        let holder = self.holders.get_mut(&peer).expect("the holder has this item");
        let (hash, number) = holder.items.remove(index);
        holder.digest = holder.digest.wrapping_sub(hash_prefix(&hash));
        self.remove_entry(number);
    }

    fn remove_entry(&mut self, number: u32) {
        let entry =
            self.entries[number as usize].take().expect("each item of a holder has an entry");
        for term in terms_of_item(&entry.item) {
            self.terms.remove(&Posting { term, number });
        }
        self.free.push(number);
    }
}

/// What is wrong with a page of items that `from` has sent to register them for `node`.
pub(super) fn page_fault(from: PeerId, node: Node, items: &[Item]) -> Option<Reject> {
    (node.peer != from)
        .then_some(Reject::NodeForeign)
        .or((items.len() > PAGE_MAX).then_some(Reject::QueryList))
}

/// The first 8 bytes of a hash, from which digests are made.
pub(crate) const fn hash_prefix(hash: &Bytes<32>) -> u64 {
    let b = &hash.0;
    u64::from_le_bytes([b[0], b[1], b[2], b[3], b[4], b[5], b[6], b[7]])
}

/// The search terms of a question.
fn terms_of(question: &Question) -> Vec<u64> {
    match question {
        Question::Hash(hash) => [term(0, &hash.0)].into(),
        Question::Name(name) => [term(1, name.as_str().as_bytes())].into(),
        Question::Words(words) => words.iter().map(|word| term(2, word.as_bytes())).collect(),
    }
}

/// The search terms that find an item.
fn terms_of_item(item: &Item) -> impl Iterator<Item = u64> + use<'_> {
    let own = [term(0, &item.hash.0), term(1, item.name.as_str().as_bytes())];
    own.into_iter().chain(item.keywords.iter().map(|word| term(2, word.as_bytes())))
}

/// The FNV-1a hash of a search term and its kind: 0 for a hash, 1 for a name, 2 for a word.
/// Different terms may have the same hash, so a search also compares the text of each hit.
fn term(kind: u8, text: &[u8]) -> u64 {
    fnv(fnv(FNV_BASIS, &[kind]), text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{item, node, words};

    fn names(catalogue: &Catalogue, text: &str) -> Vec<(u32, alloc::string::String)> {
        let hits = catalogue.hits(&words(text)).into_iter();
        hits.map(|hit| (hit.holder.peer.0, hit.item.name.as_str().into())).collect()
    }

    #[test]
    fn a_search_finds_items_with_all_its_words_until_their_holder_is_removed() {
        let mut catalogue = Catalogue::default();
        catalogue
            .register(Time::ZERO, node(1), true, [item(1, "red fox"), item(2, "red hen")].into())
            .expect("room");
        catalogue
            .register(Time::ZERO, node(2), true, [item(1, "red fox"), item(3, "grey fox")].into())
            .expect("room");
        assert_eq!(names(&catalogue, "red fox"), [(1, "red fox".into()), (2, "red fox".into())]);
        assert_eq!(names(&catalogue, "fox grey"), [(2, "grey fox".into())]);
        assert_eq!(names(&catalogue, "grey hen"), []);
        assert_eq!(catalogue.hits(&Question::Hash(Bytes([1; 32]))).len(), 2);
        assert_eq!(catalogue.hits(&Question::Name(item(3, "grey fox").name)).len(), 1);
        catalogue.withdraw(PeerId(1), &Bytes([1; 32]));
        assert_eq!(names(&catalogue, "red fox"), [(2, "red fox".into())]);
        assert!(catalogue.remove(PeerId(2)));
        assert_eq!(names(&catalogue, "fox"), []);
        assert_eq!(
            (catalogue.item_count(), catalogue.terms.len()),
            (1, 4),
            "one item must be left, with its hash, its name and its two words"
        );
    }

    #[test]
    fn the_first_page_replaces_all_items_and_the_digest_tells_whether_all_are_registered() {
        let mut catalogue = Catalogue::default();
        let all = [item(1, "a"), item(2, "b"), item(3, "c")];
        let mut shared = crate::search::SharedItems::default();
        all.iter().for_each(|item| assert!(shared.insert(item.clone()), "there is room"));
        catalogue.register(Time::ZERO, node(1), true, all[2..].into()).expect("room");
        assert_ne!(catalogue.record_contact(Time::ZERO, PeerId(1)), Some(shared.digest()));
        catalogue.register(Time::ZERO, node(1), true, all[..2].into()).expect("room");
        catalogue.register(Time::ZERO, node(1), false, all[1..].into()).expect("room");
        assert_eq!(catalogue.record_contact(Time::ZERO, PeerId(1)), Some(shared.digest()));
        assert_eq!(catalogue.item_count(), 3);
        assert_eq!(catalogue.record_contact(Time::ZERO, PeerId(9)), None);
    }

    #[test]
    fn each_name_of_one_content_is_found_and_counts_in_the_digest() {
        let mut catalogue = Catalogue::default();
        let empty = crate::search::SharedItems::default().digest();
        let items = [item(1, "red fox"), item(1, "grey fox"), item(1, "red fox")];
        catalogue.register(Time::ZERO, node(1), true, items.into()).expect("room");
        assert_eq!(names(&catalogue, "fox"), [(1, "red fox".into()), (1, "grey fox".into())]);
        assert_ne!(catalogue.record_contact(Time::ZERO, PeerId(1)), Some(empty));
        catalogue.withdraw(PeerId(1), &Bytes([1; 32]));
        assert_eq!(catalogue.item_count(), 0);
        assert_eq!(catalogue.record_contact(Time::ZERO, PeerId(1)), Some(empty));
    }

    #[test]
    fn holders_that_send_nothing_expire() {
        let mut catalogue = Catalogue::default();
        for peer in 1..=3 {
            catalogue
                .register(Time::from_secs(u64::from(peer)), node(peer), true, Vec::new())
                .expect("room");
        }
        catalogue.record_contact(Time::from_secs(9), PeerId(1));
        catalogue.expire(Time::from_secs(5), PeerId(3));
        assert_eq!(catalogue.peers().collect::<Vec<_>>(), [PeerId(1), PeerId(3)]);
    }

    #[test]
    fn the_items_of_a_holder_and_the_hits_of_a_search_are_bounded() {
        let mut catalogue = Catalogue::default();
        let many = (0..=ITEMS_MAX as u32).map(|number| {
            let mut hash = Bytes::ZERO;
            hash.0[..4].copy_from_slice(&number.to_le_bytes());
            Item { hash, ..item(0, "same") }
        });
        assert_eq!(
            catalogue.register(Time::ZERO, node(1), true, many.collect()),
            Err(Reject::TooMany)
        );
        assert_eq!(catalogue.item_count(), ITEMS_MAX);
        assert_eq!(names(&catalogue, "same").len(), HITS_MAX);
    }
}
