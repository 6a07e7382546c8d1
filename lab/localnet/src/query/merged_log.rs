//! Merges the logs of several nodes in the order of time, and filters them by level.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::query::processes::{self, FollowedLog};

/// The importance of a line, from the lowest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Everything, also the lines of `RUST_LOG=trace`.
    Debug,
    /// What has happened, such as a new tip.
    Info,
    /// Something is wrong, but the node goes on.
    Warn,
    /// The node, or the chain, cannot go on.
    Error,
}

/// A line of a node's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    /// The node's name.
    pub peer: String,
    /// The line as the node has written it.
    pub text: String,
    /// The time of this line, or of the last line before it that has one. It sorts as text.
    time: String,
}

/// The last lines of these nodes' logs that have at least `level`, oldest first.
pub fn last_lines(
    network: &Network,
    nodes: &[NodeId],
    level: Level,
    lines_max: usize,
) -> Result<Vec<LogLine>, LocalnetError> {
    let mut lines = Vec::new();
    for &node in nodes {
        let read = processes::log_lines(network, node, searched(level, lines_max));
        if let Some(texts) = unless_absent(read, nodes)? {
            lines.extend(Reader::new(&network.nodes()[node].name, level).read(texts));
            lines = latest(lines, lines_max);
        }
    }
    Ok(lines)
}

/// The logs of several nodes, which are read while they grow.
#[derive(Debug)]
pub struct MergedLog {
    level: Level,
    /// How many of the lines that were written before the first read are returned.
    lines_max: usize,
    is_first_read: bool,
    logs: BTreeMap<NodeId, (FollowedLog, Reader)>,
}

impl MergedLog {
    /// Begins with the last `lines_max` lines that have at least `level`.
    pub const fn new(level: Level, lines_max: usize) -> Self {
        Self { level, lines_max, is_first_read: true, logs: BTreeMap::new() }
    }

    /// The lines that no earlier call has returned, oldest first. Begins to follow those of `nodes`
    /// that are new. A node that is no longer in the network is read for the last time.
    pub fn new_lines(
        &mut self,
        network: &Network,
        nodes: &[NodeId],
    ) -> Result<Vec<LogLine>, LocalnetError> {
        let lines_max = if self.is_first_read { self.lines_max } else { SEARCHED_MAX };
        for &node in nodes {
            if let Entry::Vacant(entry) = self.logs.entry(node) {
                let log = processes::follow_log(network, node, searched(self.level, lines_max));
                if let Some(log) = unless_absent(log, nodes)? {
                    entry.insert((log, Reader::new(&network.nodes()[node].name, self.level)));
                }
            }
        }
        let mut lines = Vec::new();
        for (log, reader) in self.logs.values_mut() {
            lines.extend(reader.read(log.new_lines()?));
        }
        self.logs.retain(|node, _| network.nodes().contains(*node));
        let lines = latest(lines, if self.is_first_read { self.lines_max } else { usize::MAX });
        self.is_first_read = false;
        Ok(lines)
    }
}

/// The number of lines at the end of a log among which the last `lines_max` of a level are sought.
fn searched(level: Level, lines_max: usize) -> usize {
    if level == Level::Debug { lines_max } else { lines_max.max(SEARCHED_MAX) }
}

const SEARCHED_MAX: usize = 100_000;

/// A node that has never run has no log. That is an error only if no other node is read.
fn unless_absent<T>(
    log: Result<T, LocalnetError>,
    nodes: &[NodeId],
) -> Result<Option<T>, LocalnetError> {
    match log {
        Err(LocalnetError::Io { source, .. })
            if nodes.len() > 1 && source.kind() == std::io::ErrorKind::NotFound =>
        {
            Ok(None)
        }
        log => log.map(Some),
    }
}

fn latest(mut lines: Vec<LogLine>, lines_max: usize) -> Vec<LogLine> {
    lines.sort_by_key(|line| line.time.clone());
    lines.split_off(lines.len().saturating_sub(lines_max))
}

/// Reads the lines of one node.
#[derive(Debug)]
struct Reader {
    peer: String,
    level: Level,
    /// The latest time so far. A clock that is set back must not reorder a node's lines.
    time: String,
}

impl Reader {
    fn new(peer: &str, level: Level) -> Self {
        Self { peer: peer.to_owned(), level, time: String::new() }
    }

    /// A line without a level is always kept, because it may be the message of a panic.
    fn read(&mut self, texts: Vec<String>) -> Vec<LogLine> {
        let mut lines = Vec::new();
        for text in texts {
            if let Some((time, level)) = time_and_level(&text) {
                if *time > *self.time {
                    time.clone_into(&mut self.time);
                }
                if level < self.level {
                    continue;
                }
            }
            lines.push(LogLine { peer: self.peer.clone(), text, time: self.time.clone() });
        }
        lines
    }
}

/// Parses the beginning of a line such as `2027-01-04T23:08:16.856677Z  INFO …`.
fn time_and_level(line: &str) -> Option<(&str, Level)> {
    let mut words = line.split_whitespace();
    let time = words.next().filter(|word| humantime::parse_rfc3339(word).is_ok())?;
    let level = match words.next()? {
        "DEBUG" | "TRACE" => Level::Debug,
        "INFO" => Level::Info,
        "WARN" => Level::Warn,
        "ERROR" => Level::Error,
        _ => return None,
    };
    Some((time, level))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The last word of each line.
    fn merged(level: Level, lines_max: usize) -> Vec<String> {
        let at = |second: u8, rest: &str| format!("2027-01-04T10:00:0{second}.000000Z  {rest}");
        let first = vec![at(1, "INFO a"), at(4, "WARN b"), "panicked".into(), at(2, "INFO c")];
        let second = vec!["banner".into(), at(3, "DEBUG d"), at(5, "ERROR e")];
        let mut lines = Reader::new("peer1", level).read(first);
        lines.extend(Reader::new("peer2", level).read(second));
        let last_word = |line: LogLine| line.text.rsplit(' ').take(1).collect();
        latest(lines, lines_max).into_iter().map(last_word).collect()
    }

    #[test]
    fn lines_are_ordered_by_time_and_each_node_keeps_its_own_order() {
        assert_eq!(merged(Level::Debug, 9), ["banner", "a", "d", "b", "panicked", "c", "e"]);
        assert_eq!(merged(Level::Debug, 2), ["c", "e"]);
    }

    #[test]
    fn a_level_hides_lower_ones_but_no_line_without_a_level() {
        assert_eq!(merged(Level::Warn, 9), ["banner", "b", "panicked", "e"]);
    }
}
