//! The timers of a plugin engine.

use alloc::vec::Vec;

use synod_machine::Time;

/// The deadlines of each twin. Each step reads them all, so a B-tree would only take more code.
#[derive(Debug)]
pub(super) struct Timers<T> {
    /// Sorted by twin and timer.
    deadlines: Vec<((u8, T), Time)>,
}

impl<T: Copy + Ord> Timers<T> {
    pub(super) const fn new() -> Self {
        Self { deadlines: Vec::new() }
    }

    /// Sets a timer in place of any earlier deadline. `None` cancels it.
    pub(super) fn set(&mut self, twin: u8, timer: T, deadline: Option<Time>) {
        let key = (twin, timer);
        match (self.deadlines.binary_search_by_key(&key, |(key, _)| *key), deadline) {
            (Ok(index), Some(at)) => self.deadlines[index].1 = at,
            (Ok(index), None) => drop(self.deadlines.remove(index)),
            (Err(index), Some(at)) => self.deadlines.insert(index, (key, at)),
            (Err(_), None) => {}
        }
    }

    pub(super) fn earliest(&self) -> Option<Time> {
        self.deadlines.iter().map(|(_, at)| *at).min()
    }

    /// Removes the least of a twin's timers that have this deadline.
    pub(super) fn take(&mut self, twin: u8, due: Time) -> Option<T> {
        let index = self.deadlines.iter().position(|((of, _), at)| *of == twin && *at == due)?;
        let ((_, timer), _) = self.deadlines.remove(index);
        Some(timer)
    }
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use super::*;

    #[test]
    fn timers_that_are_due_together_fire_in_their_own_order_unless_moved_or_cancelled() {
        let [soon, later] = [1, 2].map(|seconds| Time::ZERO + Duration::from_secs(seconds));
        let mut timers = Timers::new();
        for (twin, timer) in [(0, 'd'), (1, 'a'), (0, 'b'), (0, 'c'), (0, 'a')] {
            timers.set(twin, timer, Some(soon));
        }
        timers.set(0, 'a', Some(later));
        timers.set(0, 'c', None);
        assert_eq!(timers.earliest(), Some(soon));
        let fired = [0, 0, 0, 1].map(|twin| timers.take(twin, soon));
        assert_eq!(fired, [Some('b'), Some('d'), None, Some('a')]);
        assert_eq!(timers.earliest(), Some(later));
    }
}
