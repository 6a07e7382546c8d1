//! What has limited a capacity.

use synod_records::RunRecord;
use synod_scenario::log::Bottleneck;

/// Why the lowest rate above a capacity was not sustained.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The backlog grew, although nothing that is measured was saturated.
    Backlog,
    /// These kinds of things were saturated.
    Saturated(Vec<Bottleneck>),
    /// Nothing was seen to be saturated when the search's rule refused the rate.
    Search,
}

impl Cause {
    /// What most searches of a cell have found.
    pub(super) fn of_most(records: &[&RunRecord]) -> Option<Self> {
        let causes = Vec::from_iter(records.iter().copied().filter_map(Self::of));
        let count = |cause: &&Self| causes.iter().filter(|other| other == cause).count();
        causes.iter().rev().max_by_key(count).cloned()
    }

    fn of(record: &RunRecord) -> Option<Self> {
        let saturation = record.knee_saturation.as_ref()?;
        let kinds = saturation.bottlenecks();
        Some(if !kinds.is_empty() {
            Self::Saturated(kinds)
        } else if saturation.carried_share.is_some() {
            Self::Backlog
        } else {
            Self::Search
        })
    }
}
