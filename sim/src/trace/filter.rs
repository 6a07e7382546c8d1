//! [`TraceFilter`]: which events of a run are recorded.

use synod_machine::{PeerId, Time};

use crate::model::ModelError;

/// Selects the events that a trace records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TraceFilter {
    /// The traced nodes, or an empty list for all nodes. Causes are followed through the other
    /// nodes, too.
    pub peers: Vec<PeerId>,
    /// The names ([`TraceEvent::name`](super::TraceEvent::name)) of the recorded events, or an
    /// empty list for all.
    pub kinds: Vec<String>,
    /// Earlier events are not recorded.
    pub from: Time,
    /// Later events are not recorded.
    pub until: Time,
    /// The maximum number of recorded events ("happenings"). Further events are counted and
    /// dropped.
    pub happenings_max: usize,
}

impl Default for TraceFilter {
    /// Records all events, up to 250,000.
    fn default() -> Self {
        Self {
            peers: Vec::new(),
            kinds: Vec::new(),
            from: Time::ZERO,
            until: Time::MAX,
            happenings_max: EVENTS_MAX,
        }
    }
}

impl TraceFilter {
    /// Checks that the filter suits a network of `peers` nodes.
    ///
    /// The error names the invalid field as it is written in the `trace` section of a scenario.
    pub fn check(&self, peers: usize) -> Result<(), ModelError> {
        if let Some(unknown) = self.peers.iter().find(|peer| peer.0 as usize >= peers) {
            return Err(invalid("peers", format!("numbers below {peers}"), unknown.0));
        }
        if self.peers.is_empty() && peers > TRACED_PEERS_MAX {
            let expected = format!(
                "a list of up to {TRACED_PEERS_MAX} nodes, because the network has {peers}"
            );
            return Err(invalid("peers", expected, "an empty list"));
        }
        let traced = self.traced(peers).len();
        if traced > TRACED_PEERS_MAX {
            return Err(invalid("peers", format!("up to {TRACED_PEERS_MAX} nodes"), traced));
        }
        if self.from > self.until {
            return Err(invalid(
                "from",
                format!("a time up to {}, the end of the trace", self.until),
                self.from,
            ));
        }
        if self.happenings_max == 0 {
            return Err(invalid("happenings-max", "at least 1", 0));
        }
        Ok(())
    }

    /// The traced nodes, in ascending order.
    pub(super) fn traced(&self, peers: usize) -> Vec<PeerId> {
        let mut traced = self.peers.clone();
        if traced.is_empty() {
            traced.extend((0..peers as u32).map(PeerId));
        }
        traced.sort();
        traced.dedup();
        traced
    }

    pub(super) fn passes_time(&self, at: Time) -> bool {
        (self.from..=self.until).contains(&at)
    }

    pub(super) fn passes_kind(&self, name: &str) -> bool {
        self.kinds.is_empty() || self.kinds.iter().any(|kind| kind == name)
    }
}

/// The maximum number of traced nodes.
///
/// Each vector clock has a component for each traced node, and each message in transit has a vector
/// clock. Diagrams with more nodes would not be readable.
pub const TRACED_PEERS_MAX: usize = 64;
/// The default limit of recorded events. An event takes at most about 750 bytes (a clock with 64
/// components and a text of 200 characters), so this is about 200 MB.
const EVENTS_MAX: usize = 250_000;

fn invalid(field: &str, expected: impl Into<String>, got: impl ToString) -> ModelError {
    ModelError::Value {
        field: format!("trace.{field}"),
        expected: expected.into(),
        got: got.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_must_select_existing_peers_and_not_too_many() {
        let peers = |numbers: &[u32]| TraceFilter {
            peers: numbers.iter().copied().map(PeerId).collect(),
            ..TraceFilter::default()
        };
        let error = |filter: TraceFilter, peers| {
            filter.check(peers).expect_err("it must be invalid").to_string()
        };
        assert_eq!(peers(&[]).check(64), Ok(()));
        let expected = "trace.peers: expected a list of up to 64 nodes, because the network has \
                        65, got an empty list";
        assert_eq!(error(peers(&[]), 65), expected);
        assert_eq!(peers(&[9_999, 3, 3]).check(10_000), Ok(()));
        assert_eq!(
            error(peers(&[10_000]), 10_000),
            "trace.peers: expected numbers below 10000, got 10000"
        );
        let many: Vec<u32> = (0..65).collect();
        assert_eq!(peers(&many[1..]).check(100), Ok(()));
        assert_eq!(error(peers(&many), 100), "trace.peers: expected up to 64 nodes, got 65");
    }

    #[test]
    fn a_filter_that_records_nothing_is_invalid() {
        let error =
            |filter: TraceFilter| filter.check(3).expect_err("it must be invalid").to_string();
        let backwards = TraceFilter {
            from: Time::from_secs(2),
            until: Time::from_secs(1),
            ..TraceFilter::default()
        };
        let expected = "trace.from: expected a time up to 1.000000000s, the end of the trace, got \
                        2.000000000s";
        assert_eq!(error(backwards), expected);
        let nothing = TraceFilter { happenings_max: 0, ..TraceFilter::default() };
        assert_eq!(error(nothing), "trace.happenings-max: expected at least 1, got 0");
    }
}
