//! Finds conflicting commits for which no node holds both certificates.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use synod_consensus::engine;
use synod_ledger::{BlockId, Height};
use synod_node::api::client::Client;
use synod_node::api::types::{BlockRef, Status};
use tokio::time::timeout;

/// Like [`find`], but also compares final blocks of different heights. Every final block must be on
/// the chain of the node with the highest final block, so that node is asked for its headers.
pub(crate) async fn find_among(nodes: &[(&Client, &Status)]) -> Option<String> {
    if let Some(conflict) = find(nodes.iter().map(|(_, status)| *status)) {
        return Some(conflict);
    }
    let era = |status: &Status| status.era.as_ref().map(|era| era.number);
    let last_final = |status: &Status| status.last_final.as_ref().map(|it| (it.height, it.id));
    let honest = || nodes.iter().filter(|(_, status)| status.adversary.is_none());
    let (client, highest) = honest().max_by_key(|(_, status)| (era(status), last_final(status)))?;
    let mut lower: BTreeMap<(Height, BlockId), Vec<&str>> = BTreeMap::new();
    // A switch may have dropped the final block of a node that has not entered the new era.
    for (_, status) in honest().filter(|(_, status)| era(status) == era(highest)) {
        if let Some(block) = last_final(status).filter(|it| Some(*it) != last_final(highest)) {
            lower.entry(block).or_default().push(&status.name);
        }
    }
    let checks = lower.into_iter().map(async |((height, id), names)| {
        let headers =
            timeout(ANSWER_TIME_MAX, client.headers(BlockRef::Height(height))).await.ok()?.ok()?;
        let other = headers.iter().find(|header| header.is_final && header.id != id)?;
        Some(describe(
            height,
            &[(id, names), (other.id, vec![&*highest.name])]
                .into_iter()
                .collect::<BTreeMap<_, _>>(),
        ))
    });
    join_all(checks).await.into_iter().flatten().next()
}

/// How long to wait for a node's headers. The node has just sent its status, but a command must not
/// hang if the node then stops answering.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);

/// Describes conflicting commits of honest nodes in one sentence, if their statuses show any.
///
/// The commits that each node reports as its own are compared first. This also finds conflicts that
/// no validator can detect: one across a partition, or one with a single other validator, which
/// might be Byzantine.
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

/// Describes the conflict at the lowest height at which nodes have committed different blocks.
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
    Some(describe(height, &blocks))
}

fn describe(height: Height, blocks: &BTreeMap<BlockId, Vec<&str>>) -> String {
    let parts = blocks.iter().map(|(block, names)| format!("{block} by {}", names.join(", ")));
    let parts = Vec::from_iter(parts).join("; ");
    format!("nodes have committed conflicting blocks at height {height}: {parts}")
}

/// Whether the node's protocol is probabilistic, so that a commit without a certificate can still
/// be overruled.
fn may_be_overruled(status: &Status) -> bool {
    engine::find(&status.chain.engine).is_some_and(|about| about.profile().is_probabilistic)
}
