//! Sorting, and collecting into B-trees, with little code for the compiler to generate.
//!
//! The standard library compiles its whole sort, several kilobytes of machine code, again for each
//! closure that is passed to `sort_by` or `sort_by_key`. It does the same for each type of iterator
//! that is collected into a `BTreeMap`, and for each type of item of a `BTreeSet`, because
//! `collect`, `from_iter` and `from` sort first.
//!
//! | In place of | Write |
//! |---|---|
//! | `items.collect::<BTreeMap<_, _>>()` | [`items.collect_map()`](Collect::collect_map) |
//! | `items.collect::<BTreeSet<_>>()` | [`items.collect_set()`](Collect::collect_set) |
//! | `BTreeSet::from([a, b])` | `[a, b].collect_set()` |
//! | `items.sort_by_key(key)` | [`items.shared_sort_by_key(key)`](SharedSort) |
//!
//! These run slower, and trees that grow by insertion take more memory. Keep the standard library's
//! methods on hot paths and for large inputs.

#![no_std]

extern crate alloc;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cmp::Ordering;

/// Collects into B-trees by inserting one item after the other, which needs no sort.
pub trait Collect: IntoIterator + Sized {
    /// Collects pairs into a map. Of equal keys, the first stays, with the value of the last.
    fn collect_map<K: Ord, V>(self) -> BTreeMap<K, V>
    where
        Self: IntoIterator<Item = (K, V)>,
    {
        let mut map = BTreeMap::new();
        for (key, value) in self {
            map.insert(key, value);
        }
        map
    }

    /// Collects items into a set. Of equal items, the first stays.
    fn collect_set(self) -> BTreeSet<Self::Item>
    where
        Self::Item: Ord,
    {
        let mut set = BTreeSet::new();
        for item in self {
            set.insert(item);
        }
        set
    }
}

impl<I: IntoIterator> Collect for I {}

/// Stable sorts whose machine code all callers share.
///
/// They order the items as the methods of slices without `shared_` do. They allocate an index for
/// each item, and compare through a trait object.
pub trait SharedSort<T> {
    /// Sorts the items by `compare`, which must be a total order.
    fn shared_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Sorts the items by their keys, which it computes for each comparison.
    fn shared_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.shared_sort_by(|a, b| key(a).cmp(&key(b)));
    }

    /// Sorts the items in ascending order.
    fn shared_sort(&mut self)
    where
        T: Ord,
    {
        self.shared_sort_by(T::cmp);
    }
}

impl<T> SharedSort<T> for [T] {
    fn shared_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        if self.len() < 2 {
            return;
        }
        let swaps = sorting_swaps(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        for (index, &other) in swaps.iter().enumerate() {
            self.swap(index, other);
        }
    }
}

/// Returns, for each index in turn, the index to swap it with so that the items end up sorted.
#[inline(never)]
fn sorting_swaps(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut sources: Vec<usize> = (0..len).collect();
    sources.sort_by(|&a, &b| compare(a, b));
    for index in 0..len {
        // An earlier swap has moved the item away, so follow it. Each swap is followed only once.
        while sources[index] < index {
            sources[index] = sources[sources[index]];
        }
    }
    sources
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_keeps_the_last_value_of_a_key_as_collect_does() {
        let pairs = [(2, 'a'), (1, 'b'), (2, 'c')];
        assert_eq!(Vec::from_iter(pairs.collect_map()), [(1, 'b'), (2, 'c')]);
        assert_eq!(pairs.collect_map(), BTreeMap::from(pairs));
    }

    #[test]
    fn a_set_has_each_item_once() {
        assert_eq!(Vec::from_iter("synods".chars().collect_set()), ['d', 'n', 'o', 's', 'y']);
        assert!("".chars().collect_set().is_empty());
    }

    #[test]
    fn every_list_of_up_to_five_keys_is_sorted_as_the_stable_sort_does() {
        for len in 0..=5 {
            for number in 0..5_u32.pow(len) {
                let digits = (0..len).map(|place| (number / 5_u32.pow(place) % 5, place));
                let mut items: Vec<(u32, u32)> = digits.collect();
                let mut expected = items.clone();
                expected.sort_by_key(|(digit, _)| *digit);
                items.shared_sort_by_key(|(digit, _)| *digit);
                assert_eq!(items, expected, "{len} digits of {number}");
            }
        }
    }

    #[test]
    fn equal_items_of_a_long_list_keep_their_order() {
        let mut items: Vec<u32> = (0..1_000).collect();
        items.shared_sort_by(|a, b| (b % 2).cmp(&(a % 2)));
        let odd_then_even = (1..1_000).step_by(2).chain((0..1_000).step_by(2));
        assert_eq!(items, Vec::from_iter(odd_then_even));
        items.shared_sort();
        assert_eq!(items, Vec::from_iter(0..1_000));
    }
}
