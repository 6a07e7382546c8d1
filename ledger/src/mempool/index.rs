//! A hash table from short keys to slots, with linear probing (Knuth, volume 3, section 6.4).
//!
//! Unlike a library's table, it can tell which memory a lookup will read, so that a simulator can
//! prefetch it.

use alloc::vec::Vec;

/// Slots by key. A key may have several.
#[derive(Clone, Debug)]
pub(super) struct Index {
    /// Their number is zero or a power of two. At most three quarters are used.
    places: Vec<Place>,
    len: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Place {
    key: u32,
    slot: u32,
}

const FREE: Place = Place { key: 0, slot: u32::MAX };
/// So many places fill a cache line.
const PLACES_MIN: usize = 8;

impl Index {
    pub(super) const fn new() -> Self {
        Self { places: Vec::new(), len: 0 }
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    /// The first slot of a key that is wanted.
    #[inline]
    pub(super) fn find(&self, key: u32, is_wanted: impl Fn(u32) -> bool) -> Option<u32> {
        let at = self.position(key, is_wanted)?;
        Some(self.places[at].slot)
    }

    /// The address that a lookup of a key reads first.
    pub(super) fn address(&self, key: u32) -> *const u8 {
        self.places.as_ptr().wrapping_add(self.wrap(key as usize)).cast()
    }

    pub(super) fn insert(&mut self, key: u32, slot: u32) {
        self.len += 1;
        if 4 * self.len > 3 * self.places.len() {
            let larger = alloc::vec![FREE; (2 * self.places.len()).max(PLACES_MIN)];
            let old = core::mem::replace(&mut self.places, larger);
            old.into_iter().filter(|place| *place != FREE).for_each(|place| self.put(place));
        }
        self.put(Place { key, slot });
    }

    /// Removes a slot of a key, and closes the gap (Knuth's algorithm R).
    pub(super) fn remove(&mut self, key: u32, slot: u32) {
        let mut gap = self.position(key, |it| it == slot).expect("the slot was inserted");
        let mut at = self.wrap(gap + 1);
        while self.places[at] != FREE {
            let from_home = self.wrap(at.wrapping_sub(self.places[at].key as usize));
            if from_home >= self.wrap(at.wrapping_sub(gap)) {
                self.places[gap] = self.places[at];
                gap = at;
            }
            at = self.wrap(at + 1);
        }
        self.places[gap] = FREE;
        self.len -= 1;
    }

    #[inline]
    fn position(&self, key: u32, is_wanted: impl Fn(u32) -> bool) -> Option<usize> {
        let mut at = self.wrap(key as usize);
        while let Some(place) = self.places.get(at).filter(|place| **place != FREE) {
            if place.key == key && is_wanted(place.slot) {
                return Some(at);
            }
            at = self.wrap(at + 1);
        }
        None
    }

    fn put(&mut self, place: Place) {
        let mut at = self.wrap(place.key as usize);
        while self.places[at] != FREE {
            at = self.wrap(at + 1);
        }
        self.places[at] = place;
    }

    const fn wrap(&self, position: usize) -> usize {
        position & self.places.len().saturating_sub(1)
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Few keys, so that they collide and their runs wrap around.
        #[test]
        fn an_index_has_what_a_set_of_pairs_has(
            pairs in prop::collection::vec((0_u32..40, 0_u32..3), 0..200),
        ) {
            let mut index = Index::new();
            let mut expected = BTreeSet::new();
            for (key, slot) in pairs {
                if expected.remove(&(key, slot)) {
                    index.remove(key, slot);
                } else {
                    expected.insert((key, slot));
                    index.insert(key, slot);
                }
                let all = (0..40).flat_map(|key| (0..3).map(move |slot| (key, slot)));
                let found = all.filter(|(key, slot)| index.find(*key, |it| it == *slot).is_some());
                prop_assert!(found.eq(expected.iter().copied()));
                prop_assert_eq!(index.len(), expected.len());
            }
        }
    }
}
