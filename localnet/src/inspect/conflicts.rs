//! Finds conflicting commits that no two certificates prove, in the statuses of nodes.

use std::collections::BTreeMap;

use synod_consensus::engine;
use synod_ledger::{BlockId, Height};
use synod_node::api::types::Status;

/// A sentence that names conflicting commits of honest nodes, if there are any.
///
/// Each node's word about its own commits is compared first. That also finds what no validator can
/// know: a conflict across a partition, or with a single other validator, which might be Byzantine.
pub(crate) fn find<'a>(statuses: impl Iterator<Item = &'a Status>) -> Option<String> {
    let honest = Vec::from_iter(statuses.filter(|status| status.adversary.is_none()));
    let reported = |status: &&Status| {
        Some(format!(
            "{} reports that {}",
            status.name,
            status.commits.as_ref()?.conflict.as_ref()?
        ))
    };
    compare(&honest).or_else(|| honest.iter().find_map(reported))
}

/// Names the lowest height at which nodes have committed different blocks.
fn compare(statuses: &[&Status]) -> Option<String> {
    let mut heights: BTreeMap<Height, BTreeMap<BlockId, Vec<&str>>> = BTreeMap::new();
    for status in statuses {
        let uncertified = status.commits.iter().flat_map(|commits| &commits.uncertified);
        let binding = uncertified.filter(|_| !may_be_overruled(status));
        for block in status.last_final.iter().chain(binding) {
            let blocks = heights.entry(block.height).or_default();
            blocks.entry(block.id).or_default().push(&status.name);
        }
    }
    let (height, blocks) = heights.into_iter().find(|(_, blocks)| blocks.len() > 1)?;
    let parts = blocks.iter().map(|(block, names)| format!("{block} by {}", names.join(", ")));
    let parts = Vec::from_iter(parts).join("; ");
    Some(format!("nodes have committed conflicting blocks at height {height}: {parts}"))
}

/// Under a probabilistic protocol, a commit without a certificate can still lose.
fn may_be_overruled(status: &Status) -> bool {
    engine::find(&status.chain.engine).is_some_and(|about| about.profile().is_probabilistic)
}
