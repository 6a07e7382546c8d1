//! The event queue of the simulator: a calendar queue (Brown 1988), ordered by time and sequence
//! number.
//!
//! Insertion and removal take a few nanoseconds, whatever the number of entries. A heap would cost
//! a cache miss for each of its levels.
//!
//! Time is divided into *days*, and 4,096 days make a *year*. Each day of the current year has a
//! bucket, and each later year has one bucket for all its entries. The bucket of a day is sorted
//! when the day begins, or earlier if [`Queue::ahead`] needs its entries. The length of a day is
//! adjusted to the number of entries per day.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};

use synod_machine::Time;

/// A scheduled event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    pub(crate) at: Time,
    /// Orders entries with the same time: the one that was scheduled first comes first.
    pub(crate) sequence: u64,
    pub(crate) peer: u32,
    /// A packed [`EntryKind`](crate::net::EntryKind).
    pub(crate) kind: u32,
}

impl Entry {
    /// Stands for the absence of an entry. No node has its number.
    pub(crate) const NONE: Self =
        Self { at: Time::ZERO, sequence: 0, peer: u32::MAX, kind: u32::MAX };
}

/// The event queue.
pub(crate) struct Queue {
    /// The entries that the current day had when it began, latest first.
    today: Vec<Entry>,
    /// Entries that were scheduled for the current day after it had begun.
    late: BinaryHeap<Reverse<Entry>>,
    /// The number of the current year.
    year: u64,
    /// How many days of the current year have begun, including the current day.
    days_begun: u64,
    /// The buckets of the current year.
    days: Vec<Vec<Entry>>,
    /// The next days with entries. Each was sorted when it was added here; entries scheduled since
    /// then follow unsorted.
    upcoming: VecDeque<u64>,
    /// Empty buckets, for reuse. The last one used is likely to be in the cache.
    spare: Vec<Vec<Entry>>,
    /// A bit for each day of the year: whether its bucket has entries.
    busy: [u64; DAYS_PER_YEAR as usize / 64],
    /// The entries of later years, unsorted.
    years: BTreeMap<u64, Vec<Entry>>,
    /// A day has 2^`day_shift` nanoseconds.
    day_shift: u32,
    len: usize,
    next_sequence: u64,
    /// Since [`Self::adjust_day_length`] was last called.
    load: Load,
}

#[derive(Debug, Default)]
struct Load {
    entries: u64,
    /// The number of days with entries.
    days: u64,
}

/// How many entries [`Queue::ahead`] can see, if the current year has that many.
pub(crate) const LOOKAHEAD_MAX: usize = 16;
const DAYS_PER_YEAR: u64 = 4_096;
/// The initial length of a day: 2^17 ns, about an eighth of a millisecond.
const DAY_SHIFT_FIRST: u32 = 17;
/// A day lasts from a microsecond to a millisecond. With longer days, idle periods would be skipped
/// faster. But when a burst of entries ends an idle period, all of them would be due on the current
/// day, and would go into the slow heap ([`Queue::late`]).
const DAY_SHIFTS: std::ops::RangeInclusive<u32> = 10..=20;
/// While the average number of entries per busy day is in this range, the length of a day stays the
/// same.
const ENTRIES_PER_DAY: std::ops::RangeInclusive<u64> = 4..=64;

impl Queue {
    pub(crate) fn new() -> Self {
        Self {
            today: Vec::new(),
            late: BinaryHeap::new(),
            year: 0,
            days_begun: 0,
            days: vec![Vec::new(); DAYS_PER_YEAR as usize],
            upcoming: VecDeque::new(),
            spare: Vec::new(),
            busy: [0; DAYS_PER_YEAR as usize / 64],
            years: BTreeMap::new(),
            day_shift: DAY_SHIFT_FIRST,
            len: 0,
            next_sequence: 0,
            load: Load::default(),
        }
    }

    /// The number of entries.
    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    /// The sequence number of the entry that is scheduled next. All entries scheduled so far have a
    /// lower one.
    pub(crate) const fn next_sequence(&self) -> u64 {
        self.next_sequence
    }

    /// Uses up a sequence number without an entry.
    pub(crate) const fn skip(&mut self) {
        self.next_sequence += 1;
    }

    /// Schedules an entry. Its time must not be earlier than that of the last entry taken.
    #[inline]
    pub(crate) fn push(&mut self, at: Time, peer: u32, kind: u32) {
        let sequence = self.next_sequence;
        self.next_sequence += 1;
        self.len += 1;
        self.insert(at, sequence, peer, kind);
    }

    /// Schedules an entry that was just taken again, for another time and with another kind. It
    /// keeps its sequence number.
    pub(crate) fn push_again(&mut self, at: Time, entry: Entry, kind: u32) {
        self.len += 1;
        self.insert(at, entry.sequence, entry.peer, kind);
    }

    /// Removes and returns the next entry, if it is due at or before `end`.
    #[inline(always)]
    pub(crate) fn pop(&mut self, end: Time) -> Option<Entry> {
        while self.today.is_empty() && self.late.is_empty() {
            if !self.advance(end) {
                return None;
            }
        }
        let next = match (self.today.last(), self.late.peek()) {
            (Some(early), Some(Reverse(late))) => early.min(late),
            (Some(early), None) => early,
            (None, late) => &late?.0,
        };
        if next.at > end {
            return None;
        }
        self.len -= 1;
        if self.today.last() == Some(next) {
            self.today.pop()
        } else {
            self.late.pop().map(|Reverse(late)| late)
        }
    }

    /// The entry that follows the next `count` entries. `count` must be less than
    /// [`LOOKAHEAD_MAX`].
    ///
    /// The answer is a guess: entries that were scheduled at short notice may be missing or out of
    /// order. It is `None` if the current year has too few entries.
    #[inline]
    pub(crate) fn ahead(&self, count: usize) -> Option<&Entry> {
        let mut day = &self.today;
        let mut remaining = count + 1;
        let mut upcoming = self.upcoming.iter();
        while day.len() < remaining {
            remaining -= day.len();
            day = &self.days[*upcoming.next()? as usize];
        }
        Some(&day[day.len() - remaining])
    }

    /// Puts an entry into its bucket. The fields are passed separately, so that the entry is built
    /// in its final place: a copy of freshly written fields would make the processor wait (see
    /// `World` in world.rs).
    #[inline]
    fn insert(&mut self, at: Time, sequence: u64, peer: u32, kind: u32) {
        let entry = Entry { at, sequence, peer, kind };
        let day = at.0 >> self.day_shift;
        let year = day / DAYS_PER_YEAR;
        let day = day % DAYS_PER_YEAR;
        if (year, day) < (self.year, self.days_begun) {
            self.late.push(Reverse(entry));
        } else if year == self.year {
            let bucket = &mut self.days[day as usize];
            if bucket.capacity() == 0 {
                *bucket = self.spare.pop().unwrap_or_default();
            }
            bucket.push(entry);
            self.busy[day as usize / 64] |= 1 << (day % 64);
        } else {
            self.years.entry(year).or_default().push(entry);
        }
    }

    /// Makes the next busy day of this year the current day or, if there is none, the next busy
    /// year the current year. Returns false if that day or year begins after `end`, or if there are
    /// no entries.
    fn advance(&mut self, end: Time) -> bool {
        let end_day = end.0 >> self.day_shift;
        let Some(day) = self.next_busy_day(self.days_begun) else {
            let is_due = self
                .years
                .first_key_value()
                .is_some_and(|(&year, _)| year <= end_day / DAYS_PER_YEAR);
            if is_due {
                self.begin_next_year();
            }
            return is_due;
        };
        if self.year * DAYS_PER_YEAR + day > end_day {
            return false;
        }
        self.days_begun = day + 1;
        self.busy[day as usize / 64] &= !(1 << (day % 64));
        let next = std::mem::take(&mut self.days[day as usize]);
        self.spare.push(std::mem::replace(&mut self.today, next));
        sort(&mut self.today);
        self.sort_upcoming();
        self.load.entries += self.today.len() as u64;
        self.load.days += 1;
        true
    }

    /// Distributes the entries of the next busy year to its days.
    fn begin_next_year(&mut self) {
        self.adjust_day_length();
        let (year, entries) = self.years.pop_first().expect("a later year has entries");
        self.year = year;
        self.days_begun = 0;
        self.upcoming.clear();
        for Entry { at, sequence, peer, kind } in entries {
            self.insert(at, sequence, peer, kind);
        }
    }

    /// Sorts upcoming days until the sorted ones have [`LOOKAHEAD_MAX`] entries.
    fn sort_upcoming(&mut self) {
        while self.upcoming.front().is_some_and(|day| *day < self.days_begun) {
            self.upcoming.pop_front();
        }
        let mut known: usize = self.upcoming.iter().map(|day| self.days[*day as usize].len()).sum();
        while known < LOOKAHEAD_MAX {
            let first = self.upcoming.back().map_or(self.days_begun, |day| day + 1);
            let Some(day) = self.next_busy_day(first) else { return };
            let bucket = &mut self.days[day as usize];
            sort(bucket);
            known += bucket.len();
            self.upcoming.push_back(day);
        }
    }

    /// The first day of this year, from `first` on, that has entries.
    fn next_busy_day(&self, first: u64) -> Option<u64> {
        let mut word = first as usize / 64;
        let mut bits = self.busy.get(word)? & (u64::MAX << (first % 64));
        while bits == 0 {
            word += 1;
            bits = *self.busy.get(word)?;
        }
        Some(word as u64 * 64 + u64::from(bits.trailing_zeros()))
    }

    /// Halves the length of a day if days have too many entries, and doubles it if they have too
    /// few. The current year must be over, because its buckets would no longer fit.
    fn adjust_day_length(&mut self) {
        let Load { entries, days } = std::mem::take(&mut self.load);
        let Some(average) = entries.checked_div(days) else { return };
        let day_shift = if average > *ENTRIES_PER_DAY.end() {
            self.day_shift - 1
        } else if average < *ENTRIES_PER_DAY.start() {
            self.day_shift + 1
        } else {
            return;
        };
        if !DAY_SHIFTS.contains(&day_shift) {
            return;
        }
        self.day_shift = day_shift;
        let waiting = std::mem::take(&mut self.years);
        for entry in waiting.into_values().flatten() {
            self.years.entry((entry.at.0 >> day_shift) / DAYS_PER_YEAR).or_default().push(entry);
        }
    }
}

/// Sorts entries, latest first.
fn sort(entries: &mut [Entry]) {
    if !entries.is_sorted_by(|one, other| one > other) {
        entries.sort_unstable_by(|one, other| other.cmp(one));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use synod_machine::Rng;

    use super::*;

    /// A random delay from zero to more than an hour. Its distribution changes every 20,000 rounds,
    /// so that the length of a day is both halved and doubled.
    fn delay(rng: &mut Rng, round: u64) -> u64 {
        let bits = match round / 20_000 % 3 {
            0 => 12,
            1 => 24,
            _ => 43,
        };
        rng.next_u64() & ((1 << rng.below(bits)) - 1)
    }

    #[test]
    fn entries_come_out_in_the_order_of_a_sorted_set() {
        let mut rng = Rng::new(1, 0, "queue");
        let mut queue = Queue::new();
        let mut model = BTreeSet::new();
        let mut now = 0;
        for round in 0..120_000 {
            let burst = if rng.below(100) == 0 { 500 } else { rng.below(3) };
            for _ in 0..burst {
                let at = now + delay(&mut rng, round);
                model.insert((at, queue.next_sequence(), round as u32));
                queue.push(Time(at), round as u32, 7);
            }
            let end = now + delay(&mut rng, round);
            for _ in 0..rng.below(8) {
                let expected = model.first().copied().filter(|&(at, ..)| at <= end);
                let got =
                    queue.pop(Time(end)).map(|entry| (entry.at.0, entry.sequence, entry.peer));
                assert_eq!(got, expected, "round {round}");
                let Some((at, ..)) = got else {
                    now = now.max(end);
                    break;
                };
                model.pop_first();
                now = at;
                // The lookahead may miss late entries, but it returns only entries that are still
                // queued.
                let ahead = queue.ahead(rng.below(LOOKAHEAD_MAX as u64) as usize);
                assert!(ahead.is_none_or(|entry| model.contains(&(
                    entry.at.0,
                    entry.sequence,
                    entry.peer
                ))));
            }
            assert_eq!(queue.len(), model.len());
        }
        assert!(queue.next_sequence() > 100_000, "the test must schedule many entries");
        while let Some(expected) = model.pop_first() {
            let got = queue.pop(Time::MAX).map(|entry| (entry.at.0, entry.sequence, entry.peer));
            assert_eq!(got, Some(expected));
        }
        assert_eq!(queue.pop(Time::MAX), None);
    }

    #[test]
    fn the_lookahead_is_exact_while_no_entries_are_added() {
        let mut rng = Rng::new(1, 0, "ahead");
        let mut queue = Queue::new();
        let mut now = 0;
        let mut complete = 0;
        let mut several_days = 0;
        let mut cut_by_year = 0;
        for round in 0..300 {
            let mut model = BTreeSet::new();
            // Begin at least a day after the last entry, so that none is late.
            let begin = now + (1 << (DAY_SHIFTS.end() + 1));
            for _ in 0..rng.below(400) {
                let at = begin + delay(&mut rng, round * 200);
                model.insert((at, queue.next_sequence()));
                queue.push(Time(at), 0, 0);
            }
            while let Some(taken) = queue.pop(Time::MAX) {
                now = taken.at.0;
                model.pop_first();
                let day = |at: u64| at >> queue.day_shift;
                let this_year =
                    model.iter().filter(|(at, _)| day(*at) / DAYS_PER_YEAR == queue.year);
                let expected: Vec<(u64, u64)> = this_year.take(LOOKAHEAD_MAX).copied().collect();
                let ahead = (0..LOOKAHEAD_MAX).map_while(|count| queue.ahead(count));
                let ahead: Vec<(u64, u64)> =
                    ahead.map(|entry| (entry.at.0, entry.sequence)).collect();
                assert_eq!(ahead, expected, "round {round}");
                complete += u32::from(expected.len() == LOOKAHEAD_MAX);
                let days: BTreeSet<u64> = expected.iter().map(|(at, _)| day(*at)).collect();
                several_days += u32::from(days.len() > 2);
                cut_by_year += u32::from(expected.len() < LOOKAHEAD_MAX.min(model.len()));
            }
            assert!(model.is_empty());
        }
        assert!(complete > 1_000, "too few complete lookaheads: {complete}");
        assert!(several_days > 1_000, "too few lookaheads over several days: {several_days}");
        assert!(cut_by_year > 1_000, "too few lookaheads that end with the year: {cut_by_year}");
    }

    #[test]
    fn entries_after_the_end_time_stay_queued() {
        let mut queue = Queue::new();
        queue.push(Time::from_secs(3_600), 1, 0);
        assert_eq!(queue.pop(Time::from_secs(3_599)), None);
        queue.push(Time::from_secs(3_599), 2, 0);
        assert_eq!(queue.pop(Time::from_secs(3_600)).map(|entry| entry.peer), Some(2));
        assert_eq!(queue.pop(Time::from_secs(3_600)).map(|entry| entry.peer), Some(1));
        assert_eq!(queue.len(), 0);
    }

    #[test]
    fn days_become_shorter_under_load_and_longer_when_entries_are_sparse() {
        let mut queue = Queue::new();
        for event in 0..2_000_000_u64 {
            queue.push(Time(event * 1_000), 0, 0);
        }
        while queue.pop(Time::MAX).is_some() {}
        assert!(queue.day_shift < DAY_SHIFT_FIRST, "{}", queue.day_shift);
        for event in 1..20_000_u64 {
            queue.push(Time::from_secs(event * 10), 0, 0);
        }
        while queue.pop(Time::MAX).is_some() {}
        assert!(queue.day_shift > DAY_SHIFT_FIRST, "{}", queue.day_shift);
    }
}
