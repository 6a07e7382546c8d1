//! Grinding: a staker tries many variants of each block, and publishes the one after which its
//! stake wins again first. On a chain whose stakes draw from the parent's id, it soon makes almost
//! all blocks. A seed for an epoch prevents that.

use std::pin::Pin;
use std::time::Duration;

use serde::Serialize;
use synod_ledger::{Amount, Lottery};
use synod_node::config::GRINDER;
use synod_scenario::stats::{Interval, probability};

use super::attacked_network::AttackedNetwork;
use super::nothing_at_stake::{check_minter, count_blocks, stakes};
use super::report::{Timeline, TimelineEntry};
use crate::error::LocalnetError;

/// The result of the attack.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct GrindingReport {
    /// The attack's name.
    pub attack: &'static str,
    /// The network's directory.
    pub dir: String,
    /// The chain's id.
    pub chain_id: String,
    /// The name of the attacking peer.
    pub peer: String,
    /// From which seeds the chain's stakes draw.
    pub lottery: Lottery,
    /// The attacking peer's stake before the attack.
    pub stake: Amount,
    /// The attacking peer's share of all stake before the attack.
    pub share: f64,
    /// The number of blocks during the attack, at most 1,000.
    pub blocks: u64,
    /// The number of these blocks that the attacking peer produced.
    pub minted: u64,
    /// The 95 per cent confidence interval of the peer's share of the blocks; absent without
    /// blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval: Option<Interval>,
    /// Whether the attack ran to its end; false if it was stopped.
    pub is_complete: bool,
    /// The events of the attack.
    pub timeline: Vec<TimelineEntry>,
}

/// Makes a peer grind the lottery for `duration`, or until `stop` completes. Then makes the peer
/// honest again.
pub async fn grind(
    mut target: AttackedNetwork,
    index: usize,
    duration: Duration,
    stop: impl Future<Output = ()>,
) -> Result<GrindingReport, LocalnetError> {
    check_minter(&target, index)?;
    let _lock = target.lock()?;
    let (stake, total_stake) = stakes(&target, index).await?;
    let mut timeline = Timeline::start();
    let minting = async |target: &mut AttackedNetwork, stop: Pin<&mut _>| {
        let start_height = target.status(target.merchant_peer).await?.height;
        let name = target.name(index);
        timeline.record(format!(
            "{name} tries variants of its blocks with {stake} of {total_stake} staked coins"
        ));
        let is_complete = tokio::time::timeout(duration, stop).await.is_err();
        Ok((count_blocks(target, index, start_height).await?, is_complete))
    };
    let ((blocks, minted), is_complete) =
        target.with_adversaries(&[index], GRINDER, minting, stop).await?;
    timeline.record(format!("it made {minted} of {blocks} blocks"));
    Ok(GrindingReport {
        attack: "grinding",
        dir: target.network.dir().display().to_string(),
        chain_id: target.network.manifest().chain_id.clone(),
        peer: target.name(index).to_owned(),
        lottery: target.genesis().lottery(),
        stake,
        share: stake.0 as f64 / total_stake.0 as f64,
        blocks,
        minted,
        interval: (blocks > 0).then(|| probability(minted, blocks, 0.05)),
        is_complete,
        timeline: timeline.entries,
    })
}
