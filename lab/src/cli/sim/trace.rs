//! Selects which events of a run are recorded, and writes the trace file.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use clap::Args;
use synod_machine::{PeerId, Time};
use synod_sim::model::Span;
use synod_sim::trace::{TRACED_PEERS_MAX, chrome_trace, shiviz_log};
use synod_sim::{TraceFilter, TraceRecorder};

use crate::error::CommandError;

/// The options for recording a trace.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Trace")]
pub(super) struct TraceArgs {
    /// Write a trace of all events to this file: NAME.json for Perfetto or Chrome, NAME.shiviz for
    /// ShiViz
    #[arg(id = "trace", long = "trace", value_name = "FILE", value_parser = trace_file)]
    file: Option<PathBuf>,
    /// Record only these nodes, such as 0,3,10-19; required with more than 64 nodes
    #[arg(id = "trace_peers", long = "trace-nodes", value_name = "NODES")]
    #[arg(value_parser = peer_range, value_delimiter = ',')]
    peers: Vec<RangeInclusive<u32>>,
    /// Record only messages, timers and commands with these names, such as push_block,tip
    #[arg(id = "trace_kinds", long = "trace-kinds", value_name = "NAMES", value_delimiter = ',')]
    kinds: Vec<String>,
    /// Record only events after this virtual time, such as 10min
    #[arg(id = "trace_from", long = "trace-from", value_name = "TIME")]
    from: Option<Span>,
    /// Record only events before this virtual time
    #[arg(id = "trace_until", long = "trace-until", value_name = "TIME")]
    until: Option<Span>,
}

impl TraceArgs {
    /// The trace file, if one is requested.
    pub(super) fn file(&self) -> Option<&Path> {
        self.file.as_deref()
    }

    /// Creates the filter for a network with `peers` nodes.
    pub(super) fn filter(&self, peers: u32) -> Result<TraceFilter, CommandError> {
        // The filter refuses a range with more nodes than this, however long it is.
        let ranges = self.peers.iter().map(|range| range.clone().take(TRACED_PEERS_MAX + 1));
        let selected = ranges.flatten().map(PeerId).collect();
        let filter = TraceFilter {
            peers: selected,
            kinds: self.kinds.clone(),
            from: self.from.map_or(Time::ZERO, |from| Time(from.nanos())),
            until: self.until.map_or(Time::MAX, |until| Time(until.nanos())),
            ..TraceFilter::default()
        };
        // The error names a field, such as `trace.peers`, but the user set an option, such as
        // `--trace-nodes`.
        let to_error = |error: synod_sim::model::ModelError| CommandError::Usage {
            message: error
                .to_string()
                .replacen("trace.peers", "trace.nodes", 1)
                .replacen("trace.", "--trace-", 1),
        };
        filter.check(peers as usize).map_err(to_error)?;
        Ok(filter)
    }
}

/// Writes a trace in the format that the file's extension selects.
pub(super) fn write(path: &Path, recorder: &TraceRecorder) -> Result<(), CommandError> {
    let peer_name = |peer: PeerId| format!("peer{}", peer.0);
    let to_error = |error| CommandError::io(path, error);
    let mut file = BufWriter::new(File::create(path).map_err(to_error)?);
    if path.extension().is_some_and(|extension| extension == "shiviz") {
        file.write_all(shiviz_log(recorder, peer_name).as_bytes()).map_err(to_error)?;
    } else {
        chrome_trace(recorder, peer_name, &mut file).map_err(to_error)?;
    }
    file.flush().map_err(to_error)
}

fn trace_file(text: &str) -> Result<PathBuf, String> {
    let path = PathBuf::from(text);
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("json" | "shiviz") => Ok(path),
        Some(_) | None => Err("expected a file name that ends in .json or .shiviz".to_owned()),
    }
}

fn peer_range(text: &str) -> Result<RangeInclusive<u32>, String> {
    let invalid = || format!("invalid nodes {text:?}; expected a number or a range such as 10-19");
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let first: u32 = first.parse().map_err(|_| invalid())?;
    let last: u32 = last.parse().map_err(|_| invalid())?;
    if first <= last { Ok(first..=last) } else { Err(invalid()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trace_can_be_filtered_by_peer_kind_and_time() {
        let args = TraceArgs {
            peers: vec![3..=3, 5..=6],
            kinds: vec!["tip".to_owned()],
            from: Some(Span::from_millis(1_000)),
            ..TraceArgs::default()
        };
        let filter = args.filter(10).expect("the peers exist");
        assert_eq!(filter.peers, [3, 5, 6].map(PeerId));
        assert_eq!((filter.from, filter.until), (Time::from_secs(1), Time::MAX));
        let error = args.filter(6).expect_err("there is no peer 6").to_string();
        assert_eq!(error, "--trace-nodes: expected numbers below 6, got 6");
        assert!(TraceArgs::default().filter(65).is_err(), "more than 64 peers need --trace-nodes");
    }

    #[test]
    fn option_values_are_validated_while_parsing() {
        assert_eq!(peer_range("4"), Ok(4..=4));
        assert_eq!(peer_range("4-9"), Ok(4..=9));
        assert!(peer_range("9-4").is_err());
        assert!(peer_range("x").is_err());
        assert!(trace_file("a.json").is_ok());
        assert!(trace_file("a.shiviz").is_ok());
        assert!(trace_file("a.txt").is_err());
    }
}
