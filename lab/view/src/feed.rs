//! The records of one source, as lines of JSON, which any number of pages read at their own pace.

use std::collections::{HashSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::Serialize;
use synod_peer::detail::{Detail, Detailed};
use synod_peer::observation::{Observation, ShortId};
use tokio::sync::watch;

use crate::record::{Header, Note};

/// Each class of records has a limit of its own, so that many of one class displace none of
/// another.
#[derive(Clone, Copy, Debug)]
enum Class {
    /// Messages and timers.
    Detail,
    /// The states of engines.
    Engine,
    /// Blocks, transactions and tips.
    Ledger,
    /// Connections, faults and all else that holds until a later record says otherwise.
    Lasting,
}

impl Class {
    fn of(event: &str) -> Self {
        match event {
            "clock" | "receive" | "send" | "timer" => Self::Detail,
            "engine" => Self::Engine,
            "block" | "conflict" | "payment" | "status" | "tip" => Self::Ledger,
            _ => Self::Lasting,
        }
    }

    /// The maximum number of records that are kept.
    const fn max(self) -> usize {
        match self {
            Self::Detail => 400_000,    // About 50 MB.
            Self::Engine => 200_000,    // About 60 MB.
            Self::Ledger => 2_500_000,  // The tips of 10,000 nodes in 200 blocks.
            Self::Lasting => 1_000_000, // 20,000 nodes with 40 connections each.
        }
    }
}

/// A bounded list of records. If a class of them is full, its oldest are dropped.
#[derive(Clone, Debug)]
pub struct Feed {
    lines: Arc<Mutex<Lines>>,
    /// The number of pages that are reading.
    readers: watch::Sender<usize>,
}

/// Each line has a number, in the order of writing. The first header has the number 0.
#[derive(Debug, Default)]
struct Lines {
    header: String,
    header_number: u64,
    /// By class.
    lists: [VecDeque<(u64, Box<str>)>; 4],
    last: u64,
    /// The vertices that were written. All nodes report each vertex, but the page needs it once.
    vertices: HashSet<ShortId>,
}

/// The number of written vertices that are remembered.
const VERTICES_MAX: usize = 100_000;

/// Counts as a reader of a feed until it is dropped.
#[derive(Debug)]
pub struct Reader(watch::Sender<usize>);

impl Feed {
    pub(crate) fn new(header: &Header) -> Self {
        Self::with_header(json(header))
    }

    pub(crate) fn with_header(header: String) -> Self {
        Self {
            lines: Arc::new(Mutex::new(Lines { header, ..Lines::default() })),
            readers: watch::Sender::new(0),
        }
    }

    /// Forgets all records. Readers get the new header next.
    pub(crate) fn restart(&self, header: &Header) {
        let lines = &mut *self.lock();
        let last = lines.last + 1;
        *lines = Lines { header: json(header), header_number: last, last, ..Lines::default() };
    }

    pub(crate) fn observe(&self, mut observed: Detailed<usize>) {
        if let Detail::Engine(facts) = &mut observed.what {
            let written = &mut self.lock().vertices;
            if written.len() > VERTICES_MAX {
                written.clear();
            }
            facts.description.vertices.retain(|vertex| written.insert(vertex.id));
        }
        let class = observed.what.observation().map_or(Class::Engine, |what| match what {
            Observation::Payment { submitted: false, .. }
            | Observation::Receive { .. }
            | Observation::Send { .. }
            | Observation::Timer { .. } => Class::Detail,
            Observation::Connection { .. }
            | Observation::Fault { .. }
            | Observation::View { .. } => Class::Lasting,
            _ => Class::Ledger,
        });
        self.push(json(&observed), class);
    }

    pub(crate) fn note(&self, time_ms: f64, note: &Note) {
        #[derive(Serialize)]
        struct Timed<'a> {
            time_ms: f64,
            #[serde(flatten)]
            note: &'a Note,
        }
        let class = match note {
            Note::Clock { .. } => Class::Detail,
            Note::Status(_) => Class::Ledger,
            _ => Class::Lasting,
        };
        self.push(json(&Timed { time_ms, note }), class);
    }

    /// Adds the line of a recording that has this event.
    pub(crate) fn replay(&self, line: String, event: &str) {
        self.push(line, Class::of(event));
    }

    fn push(&self, line: String, class: Class) {
        let lines = &mut *self.lock();
        let list = &mut lines.lists[class as usize];
        if list.len() >= class.max() {
            list.pop_front();
        }
        lines.last += 1;
        list.push_back((lines.last, line.into()));
    }

    /// Up to `max` lines after the one with the number `after`, or from the header on, and the
    /// number of the last of them.
    pub(crate) fn read(&self, after: Option<u64>, max: usize) -> Option<(String, u64)> {
        let lines = self.lock();
        let Some(after) = after.filter(|after| *after >= lines.header_number) else {
            return Some((lines.header.clone(), lines.header_number));
        };
        let mut lists = lines.lists.each_ref().map(|list| {
            list.range(list.partition_point(|(number, _)| *number <= after)..).peekable()
        });
        let mut text = Vec::new();
        let mut last = after;
        while text.len() < max {
            let next = lists
                .iter_mut()
                .filter_map(|list| Some((list.peek()?.0, list)))
                .min_by_key(|(number, _)| *number);
            let Some((number, line)) = next.and_then(|(_, list)| list.next()) else { break };
            text.push(&**line);
            last = *number;
        }
        (last > after).then(|| (text.join("\n"), last))
    }

    /// All records, as the text of a recording.
    pub fn text(&self) -> String {
        let header_number = self.lock().header_number;
        let parts = [None, Some(header_number)]
            .into_iter()
            .filter_map(|after| self.read(after, usize::MAX));
        parts.map(|(text, _)| text + "\n").collect()
    }

    /// The number of records that were dropped because the feed was full.
    pub fn dropped(&self) -> u64 {
        let lines = self.lock();
        lines.last
            - lines.header_number
            - lines.lists.iter().map(VecDeque::len).sum::<usize>() as u64
    }

    /// Adds a reader. Sources rest while there is none.
    pub fn reader(&self) -> Reader {
        self.readers.send_modify(|count| *count += 1);
        Reader(self.readers.clone())
    }

    pub(crate) fn readers(&self) -> watch::Receiver<usize> {
        self.readers.subscribe()
    }

    fn lock(&self) -> MutexGuard<'_, Lines> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

fn json(record: &impl Serialize) -> String {
    serde_json::to_string(record).expect("records can be written as JSON")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_goes_on_after_any_line_in_the_order_of_writing() {
        let feed = Feed::with_header("header".into());
        for (line, event) in [("a", "state"), ("b", "send"), ("c", "tip"), ("d", "state")] {
            feed.replay(line.into(), event);
        }
        assert_eq!(feed.read(None, 9), Some(("header".into(), 0)));
        assert_eq!(feed.read(Some(0), 2), Some(("a\nb".into(), 2)));
        assert_eq!(feed.read(Some(2), 9), Some(("c\nd".into(), 4)));
        assert_eq!([4, u64::MAX].map(|after| feed.read(Some(after), 9)), [None, None]);
        assert_eq!(feed.text(), "header\na\nb\nc\nd\n");
    }

    #[test]
    fn a_flood_of_details_displaces_only_details() {
        let feed = Feed::with_header("header".into());
        feed.replay("state".into(), "state");
        (0..=Class::Detail.max()).for_each(|number| feed.replay(number.to_string(), "send"));
        assert_eq!((feed.read(Some(0), 2), feed.dropped()), (Some(("state\n1".into(), 3)), 1));
    }
}
