//! [`Slab`]: a list whose indices are reused.

use crate::net::EntryKind;

/// A list of values. The index of a value does not change until the value is removed.
pub(crate) struct Slab<T> {
    slots: Vec<Option<T>>,
    free: Vec<u32>,
}

impl<T> Slab<T> {
    pub(crate) const fn new() -> Self {
        Self { slots: Vec::new(), free: Vec::new() }
    }

    /// Stores a value and returns its index.
    #[inline]
    pub(crate) fn insert(&mut self, value: T) -> u32 {
        if let Some(index) = self.free.pop() {
            self.slots[index as usize] = Some(value);
            return index;
        }
        self.slots.push(Some(value));
        let index =
            u32::try_from(self.slots.len() - 1).ok().filter(|index| *index <= EntryKind::INDEX_MAX);
        index.expect("at most 2^30 actions can be scheduled")
    }

    /// Removes and returns the value with this index.
    #[inline]
    pub(crate) fn remove(&mut self, index: u32) -> T {
        self.free.push(index);
        self.slots[index as usize].take().expect("the index is in use")
    }
}
