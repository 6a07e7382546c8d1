//! Selfish mining (Eyal and Sirer 2014, Algorithm 1): the attacker's node withholds its blocks and
//! publishes them when this wastes the most work of the other miners. Its share of the rewards can
//! then exceed its share of the hash power.
//!
//! The strategy is part of the node ([`SELFISH_MINER`]). This module starts, monitors and stops the
//! node, and counts the main-chain blocks of each side.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use serde::Serialize;
use synod_consensus::engine::Makers;
use synod_ledger::{BlockId, Height};
use synod_machine::MessageCount;
use synod_node::api::types::{BlockRef, ChainQuery, NodeStatus, TreeQuery};
use synod_node::config::SELFISH_MINER;
use synod_scenario::attack::theory::selfish_revenue;
use synod_scenario::stats::{self, Counts, Interval};

use super::attacked_network::{AttackedNetwork, POLL, wait_until};
use super::attacker_node::AttackerNode;
use super::report::{Timeline, TimelineEntry};
use crate::error::LocalnetError;

/// The parameters of selfish mining.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct SelfishMiningParams {
    /// The attacker's share of the total hash power, above 0. The total includes the attacker's
    /// own.
    pub share: f64,
    /// The number of new main-chain blocks to wait for, at most [`BLOCKS_MAX`].
    pub blocks: u64,
    /// The time limit.
    pub limit: Duration,
    /// The assumed energy of a hash, in joules.
    pub joules_per_hash: f64,
}

/// The maximum number of blocks: twelve hours at one block per second.
pub const BLOCKS_MAX: u64 = 43_200;

/// The result of selfish mining.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SelfishMiningReport {
    /// The attack's name.
    pub attack: &'static str,
    /// The network's directory.
    pub dir: String,
    /// The chain's id.
    pub chain_id: String,
    /// The number of honest full peers.
    pub peers: usize,
    /// The attacker's intended share α of the total hash power. The total includes the attacker's
    /// own.
    pub alpha: f64,
    /// The attacker's measured share of all hashes during the attack.
    pub hash_share: f64,
    /// Whether the main chain grew by the requested number of blocks; false if the attack was
    /// stopped or exceeded its time limit.
    pub is_complete: bool,
    /// The number of new main-chain blocks that pay the attacker.
    pub own_main: u64,
    /// The number of new main-chain blocks that pay others.
    pub others_main: u64,
    /// The number of blocks that the attacker found, on any branch.
    pub own_found: u64,
    /// The number of blocks by others that the attacker's node received, on any branch.
    pub others_found: u64,
    /// The attacker's share of the new main-chain blocks; 0 if there are none.
    pub revenue: f64,
    /// The 95 per cent confidence interval of the long-run revenue, by batch means; `None` with too
    /// few blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval: Option<Interval>,
    /// The revenue of an honest miner with the same hash power: α.
    pub fair: f64,
    /// The revenue by equation 8 of Eyal and Sirer with γ = 0: in a tie, no honest miner mines on
    /// the attacker's block. It is 1 if α is one half or more.
    pub expected_gamma_0: f64,
    /// The revenue by equation 8 with γ = 1: in a tie, all honest miners mine on the attacker's
    /// block.
    pub expected_gamma_1: f64,
    /// The number of hashes of the attacker's node.
    pub hashes: u64,
    /// Their energy in joules, by the assumed energy of a hash.
    pub joules: f64,
    /// The number of messages that the attacker's node sent.
    pub messages: u64,
    /// The size of these messages in bytes.
    pub bytes: u64,
    /// The events of the attack.
    pub timeline: Vec<TimelineEntry>,
}

/// Mines selfishly until the main chain has grown by the requested number of blocks, the time limit
/// is reached, or `stop` completes. `on_grown` receives the number of new blocks so far.
pub async fn mine_selfishly(
    target: AttackedNetwork,
    program: &Path,
    params: SelfishMiningParams,
    stop: impl Future<Output = ()>,
    mut on_grown: impl FnMut(u64),
) -> Result<SelfishMiningReport, LocalnetError> {
    let settings = &target.network.manifest().settings;
    if settings.consensus.makers() != Makers::Miners {
        let message = "selfish mining needs a proof-of-work chain; create one with `synod up \
                       --consensus pow`"
            .to_owned();
        return Err(LocalnetError::InvalidRequest { message });
    }
    if settings.hash_rate == 0 {
        let message =
            "this network has no miners; create one with a `--hash-rate` above 0".to_owned();
        return Err(LocalnetError::InvalidRequest { message });
    }
    target.check_honest()?;
    let _lock = target.lock()?;
    let mut timeline = Timeline::start();
    tokio::pin!(stop);
    let (miner, start_height) = tokio::select! {
        result = begin(&target, program, params.share) => result?,
        () = &mut stop => return Err(LocalnetError::Interrupted),
    };
    let others_hashes_before = others_hashes(&target).await?;
    let own_hashes_before = miner.status().await?.hashes_total;
    timeline.record(format!(
        "the attacker's node has joined at height {start_height} and withholds its blocks"
    ));
    let mut attack = SelfishMining {
        target: &target,
        miner,
        start_height,
        own_hashes_before,
        others_hashes_before,
        params,
        known: BTreeMap::new(),
        timeline,
    };
    let end = tokio::select! {
        end = attack.grow(&mut on_grown) => end?,
        () = &mut stop => End::Stopped,
    };
    let counts = attack.finish(end, program).await?;
    attack.report(end, counts).await
}

/// Starts the attacker's node and waits until it is synchronised. Returns the height above which
/// blocks are counted.
async fn begin(
    target: &AttackedNetwork,
    program: &Path,
    share: f64,
) -> Result<(AttackerNode, Height), LocalnetError> {
    let miner =
        AttackerNode::start_as(Some(SELFISH_MINER), target, program, target.attacker(), share)
            .await?;
    let mut start_height = Height::GENESIS;
    wait_until("the attacker's node to catch up", SYNC_TIMEOUT, async || {
        let public_height = target.status(target.merchant_peer).await?.height;
        start_height = miner.status().await?.height;
        Ok(start_height >= public_height)
    })
    .await?;
    Ok((miner, start_height))
}

/// The number of hashes that the honest full peers have computed since they started.
async fn others_hashes(target: &AttackedNetwork) -> Result<u64, LocalnetError> {
    let statuses =
        try_join_all(target.full_peers.iter().map(|&index| target.status(index))).await?;
    Ok(statuses.iter().map(|status| status.hashes_total).sum())
}

/// An attack in progress.
struct SelfishMining<'a> {
    target: &'a AttackedNetwork,
    miner: AttackerNode,
    /// Blocks above this height are counted.
    start_height: Height,
    /// The number of hashes that the attacker's node had computed when the attack began.
    own_hashes_before: u64,
    /// The number of hashes that the honest full peers had computed when the attack began.
    others_hashes_before: u64,
    params: SelfishMiningParams,
    /// The counted blocks that the attacker's node has, on any branch; true for those that the
    /// attacker found.
    known: BTreeMap<BlockId, bool>,
    timeline: Timeline,
}

/// Why the attack ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// The main chain has grown, and all peers have the attacker's tip.
    Synced,
    /// The main chain has grown, but the attacker may still have a private tip.
    Finished,
    /// The time limit was reached.
    TimedOut,
    /// The caller stopped the attack.
    Stopped,
}

/// The counts at the end of the attack.
struct FinalCounts {
    /// The height of the last counted block.
    last_height: Height,
    /// The number of hashes that the attacker's node computed during the attack.
    own_hashes: u64,
    /// The number of hashes that the honest full peers computed during the attack.
    others_hashes: u64,
    /// The messages that the attacker's node sent.
    sent: MessageCount,
}

impl SelfishMining<'_> {
    /// Waits until the best chain has grown by the requested number of blocks, and then until the
    /// attacker withholds no blocks, which is a renewal point of the process. An attacker with half
    /// of the hash power or more may never reach such a point, so this does not wait for it.
    async fn grow(&mut self, on_grown: &mut impl FnMut(u64)) -> Result<End, LocalnetError> {
        let started_at = Instant::now();
        let mut recorded_at = Instant::now();
        let mut reported_progress = 0;
        loop {
            let growth = self.miner.status().await?.height.0.saturating_sub(self.start_height.0);
            on_grown(growth.min(self.params.blocks));
            if recorded_at.elapsed() > RECORD_INTERVAL {
                self.record_blocks().await?;
                recorded_at = Instant::now();
            }
            let progress =
                PROGRESS_ENTRIES.min(PROGRESS_ENTRIES * growth / self.params.blocks.max(1));
            if progress > reported_progress {
                reported_progress = progress;
                self.timeline.record(format!("the best chain has grown by {growth} blocks"));
            }
            let is_grown = growth >= self.params.blocks;
            if is_grown && self.params.share >= 0.5 {
                return Ok(End::Finished);
            }
            if is_grown && self.is_synced().await? {
                // Check again now that mining is paused: the attacker may have found and withheld a
                // block meanwhile.
                self.miner.pause_mining(true).await?;
                if self.is_synced().await? {
                    return Ok(End::Synced);
                }
                self.miner.pause_mining(false).await?;
            }
            if started_at.elapsed() > self.params.limit {
                return Ok(if is_grown { End::Finished } else { End::TimedOut });
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Whether all peers have the attacker's tip.
    async fn is_synced(&self) -> Result<bool, LocalnetError> {
        let tip = self.miner.status().await?.tip;
        let statuses =
            try_join_all(self.target.full_peers.iter().map(|&index| self.target.status(index)))
                .await?;
        Ok(statuses.into_iter().all(|status| status.tip == tip))
    }

    /// Records the blocks that are new at the attacker's node.
    async fn record_blocks(&mut self) -> Result<(), LocalnetError> {
        let client = self.miner.client().clone();
        let tree = client
            .tree(TreeQuery { depth: Some(TREE_DEPTH) })
            .await
            .map_err(AttackerNode::api_error)?;
        let is_stored = |status| matches!(status, NodeStatus::Body | NodeStatus::Valid);
        let new_blocks = tree
            .into_iter()
            .filter(|node| node.height > self.start_height && is_stored(node.status));
        for node in new_blocks {
            if !self.known.contains_key(&node.id) {
                let block =
                    client.block(BlockRef::Id(node.id)).await.map_err(AttackerNode::api_error)?;
                self.known.insert(node.id, block.summary.miner == Some(self.target.attacker()));
            }
        }
        Ok(())
    }

    /// Stops the attacker's node. Unless the caller stopped the attack, withheld blocks are
    /// published first.
    async fn finish(&mut self, end: End, program: &Path) -> Result<FinalCounts, LocalnetError> {
        self.miner.pause_mining(true).await?;
        let status = self.miner.status().await?;
        let others_hashes =
            others_hashes(self.target).await?.saturating_sub(self.others_hashes_before);
        let own_hashes = status.hashes_total.saturating_sub(self.own_hashes_before);
        let sent = self.miner.sent().await?;
        let mut counts =
            FinalCounts { last_height: status.height, own_hashes, others_hashes, sent };
        // Record blocks after reading the status, so that all blocks up to this tip are included.
        self.record_blocks().await?;
        let what = match end {
            End::Synced => "all peers have the attacker's tip, and the attack ends",
            End::Finished => "the attack ends, and the withheld blocks are published",
            End::TimedOut => "the time limit is reached, and the withheld blocks are published",
            End::Stopped => "the attack is stopped, and the withheld blocks are discarded",
        };
        self.timeline.record(format!("height {}: {what}", status.height));
        if matches!(end, End::Finished | End::TimedOut) {
            self.miner.restart_honest(self.target, program).await?;
            let sent = self.miner.sent().await?;
            counts.sent.messages += sent.messages;
            counts.sent.bytes += sent.bytes;
        }
        self.miner.stop();
        self.target.wait_for_common_tip(&[], SYNC_TIMEOUT).await?;
        self.timeline.record("all peers have the same tip");
        Ok(counts)
    }

    /// For each block of the main chain up to `last_height`, in ascending order, whether the
    /// attacker found it.
    async fn main_chain_ownership(&self, last_height: Height) -> Result<Vec<bool>, LocalnetError> {
        let client = self.target.client(self.target.merchant_peer);
        let name = self.target.name(self.target.merchant_peer);
        let mut ownership = Vec::new();
        let mut before = Some(last_height.0 + 1);
        loop {
            let page = client.chain(ChainQuery { before, limit: Some(PAGE_BLOCKS) }).await;
            let page = page.map_err(|error| LocalnetError::api(name, error))?;
            let counted = page.iter().take_while(|block| block.height > self.start_height);
            ownership.extend(counted.map(|block| block.miner == Some(self.target.attacker())));
            before = page.last().map(|block| block.height.0);
            if before.is_none_or(|lowest| lowest <= self.start_height.0 + 1) {
                ownership.reverse();
                return Ok(ownership);
            }
        }
    }

    async fn report(
        self,
        end: End,
        counts: FinalCounts,
    ) -> Result<SelfishMiningReport, LocalnetError> {
        let ownership = self.main_chain_ownership(counts.last_height).await?;
        let SelfishMiningParams { share, joules_per_hash, .. } = self.params;
        let own_main = ownership.iter().filter(|is_own| **is_own).count() as u64;
        let own_found = self.known.values().filter(|is_own| **is_own).count() as u64;
        let expected_revenue =
            |gamma| if share < 0.5 { selfish_revenue(share, gamma) } else { 1.0 };
        Ok(SelfishMiningReport {
            attack: "selfish-mining",
            dir: self.target.network.dir().display().to_string(),
            chain_id: self.target.network.manifest().chain_id.clone(),
            peers: self.target.full_peers.len(),
            alpha: share,
            hash_share: counts.own_hashes as f64
                / (counts.own_hashes + counts.others_hashes).max(1) as f64,
            is_complete: matches!(end, End::Synced | End::Finished),
            own_main,
            others_main: ownership.len() as u64 - own_main,
            own_found,
            others_found: self.known.len() as u64 - own_found,
            revenue: own_main as f64 / ownership.len().max(1) as f64,
            interval: interval(&ownership, share),
            fair: share,
            expected_gamma_0: expected_revenue(0.0),
            expected_gamma_1: expected_revenue(1.0),
            hashes: counts.own_hashes,
            joules: counts.own_hashes as f64 * joules_per_hash,
            messages: counts.sent.messages,
            bytes: counts.sent.bytes,
            timeline: self.timeline.entries,
        })
    }
}

/// The confidence interval of the revenue by batch means (Law 2015, "Simulation modeling and
/// analysis", section 9.5.3). Neighbouring blocks are often found by the same miner, so they are
/// correlated. The means of long batches hardly are.
///
/// The attacker's lead is a random walk that returns to zero within about 1/(1 - 2α)² blocks. With
/// batches twice as long, the interval contains the value of equation 8 in about 94 of 100 runs.
/// With half of the hash power or more, the lead may never return to zero, and there is no
/// interval.
fn interval(ownership: &[bool], alpha: f64) -> Option<Interval> {
    if alpha >= 0.5 {
        return None;
    }
    let batch_len_min = (2.0 / (1.0 - 2.0 * alpha).powi(2)).round();
    let batch_count = BATCHES_MAX.min((ownership.len() as f64 / batch_len_min) as usize);
    if batch_count < BATCHES_MIN {
        return None;
    }
    let batch_len = ownership.len() / batch_count;
    let count = |blocks: &[bool]| {
        Counts::new(blocks.iter().filter(|is_own| **is_own).count() as u64, batch_len as u64)
    };
    let batches: Vec<_> = ownership.chunks_exact(batch_len).take(batch_count).map(count).collect();
    Some(stats::share(&batches, SIGNIFICANCE))
}

/// The significance level of the confidence interval.
const SIGNIFICANCE: f64 = 0.05;
/// The maximum number of batches; Law recommends at most a few tens.
const BATCHES_MAX: usize = 20;
/// The minimum number of batches.
const BATCHES_MIN: usize = 10;
/// The number of progress entries in the timeline.
const PROGRESS_ENTRIES: u64 = 4;
/// The interval at which new blocks of all branches are recorded.
const RECORD_INTERVAL: Duration = Duration::from_secs(1);
/// The number of heights to request: enough for the attacker's lead and for the blocks found in one
/// `RECORD_INTERVAL`.
const TREE_DEPTH: u32 = 200;
/// The number of blocks per request.
const PAGE_BLOCKS: u32 = 200;
/// The maximum time until all peers have the same tip again.
const SYNC_TIMEOUT: Duration = Duration::from_secs(120);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_interval_is_computed_from_batch_means_if_there_are_enough_blocks() {
        assert_eq!(interval(&[true; 79], 0.25), None);
        assert_eq!(
            interval(&[true; 10_000], 0.5),
            None,
            "there must be no interval with half of the hash power"
        );
        let ten = interval(&[true; 80], 0.25).expect("80 blocks are ten batches of eight");
        assert_eq!(ten, stats::probability(80, 80, SIGNIFICANCE));
        assert_eq!(
            (interval(&[true; 499], 0.4), interval(&[true; 500], 0.4).is_some()),
            (None, true)
        );
        let same = interval(&[true, false].repeat(100), 0.25)
            .expect("there are enough blocks for ten batches");
        assert_eq!(
            same,
            stats::probability(100, 200, SIGNIFICANCE),
            "batches with equal means must give the interval of their counts"
        );
        // Ten batches of the attacker's blocks alone and ten without any: a mean of 0.5 and a
        // deviation of 0.513, so that half of the interval is 2.093 times 0.1147 (Student's t
        // distribution, 19 degrees of freedom).
        let alternating =
            interval(&[[true; 100], [false; 100]].concat(), 0.25).expect("there are enough blocks");
        assert!(
            (alternating.low - 0.2599).abs() < 1e-3 && (alternating.high - 0.7401).abs() < 1e-3,
            "{alternating:?}"
        );
        let left_over = interval(&[[true; 160].as_slice(), &[false; 7]].concat(), 0.25)
            .expect("167 blocks are enough");
        assert_eq!(
            left_over,
            stats::probability(160, 160, SIGNIFICANCE),
            "an incomplete last batch must be ignored"
        );
    }
}
