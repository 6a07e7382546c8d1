//! [`ByValidator`]: a map whose keys are the ids of validators.

use alloc::vec::Vec;

use crate::validators::ValidatorId;

/// A value for some of the validators. Each vote is looked up in such maps, where a B-tree would
/// cost a cache miss for each level.
#[derive(Clone, Debug)]
pub(super) struct ByValidator<T> {
    values: Vec<Option<T>>,
    len: usize,
}

impl<T> ByValidator<T> {
    pub(super) const fn new() -> Self {
        Self { values: Vec::new(), len: 0 }
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) fn get(&self, validator: &ValidatorId) -> Option<&T> {
        self.values.get(usize::from(validator.0))?.as_ref()
    }

    /// The values, in the order of their validators.
    pub(super) fn values(&self) -> impl Iterator<Item = &T> {
        self.values.iter().flatten()
    }

    /// Gives a validator a value, in place of any earlier one.
    pub(super) fn insert(&mut self, validator: ValidatorId, value: T) {
        let index = usize::from(validator.0);
        if self.values.len() <= index {
            self.values.resize_with(index + 1, || None);
        }
        if self.values[index].replace(value).is_none() {
            self.len += 1;
        }
    }

    /// Removes all values, and frees their memory.
    pub(super) fn clear(&mut self) {
        *self = Self::new();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_validator_counts_once_and_keeps_its_last_value() {
        let mut map = ByValidator::new();
        for (validator, value) in [(5, 'a'), (0, 'b'), (5, 'c')] {
            map.insert(ValidatorId(validator), value);
        }
        assert_eq!(map.len(), 2);
        assert!(map.values().eq(&['b', 'c']));
        assert_eq!([4, 5, 6].map(|id| map.get(&ValidatorId(id))), [None, Some(&'c'), None]);
    }
}
