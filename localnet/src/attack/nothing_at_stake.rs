//! Nothing at stake: a staker produces blocks on every branch, because this costs nothing (Buterin
//! 2014, "Slasher"). On a chain with slashing, two headers that the staker signed at the same
//! height are evidence against it, and it loses its stake.

use std::pin::Pin;
use std::time::{Duration, Instant};

use serde::Serialize;
use synod_consensus::engine::Makers;
use synod_ledger::{Amount, Height};
use synod_node::api::types::{BlockRef, ChainQuery, EvidenceInfo};
use synod_node::config::MULTI_MINTER;

use super::attacked_network::AttackedNetwork;
use super::report::{Timeline, TimelineEntry};
use crate::error::LocalnetError;

/// The pause between two polls.
const POLL: Duration = Duration::from_millis(200);

/// The result of the attack.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NothingAtStakeReport {
    /// The attack's name.
    pub attack: &'static str,
    /// The network's directory.
    pub dir: String,
    /// The chain's id.
    pub chain_id: String,
    /// The name of the attacking peer.
    pub peer: String,
    /// The attacking peer's stake before the attack.
    pub stake: Amount,
    /// The attacking peer's share of all stake before the attack.
    pub share: f64,
    /// Whether all other full peers report that the stake was slashed.
    pub lost: bool,
    /// The height of the block that slashed the stake.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_at: Option<Height>,
    /// The evidence in that block: headers of the same height that the attacking peer signed.
    pub evidence: Vec<EvidenceInfo>,
    /// The number of blocks during the attack, at most 1,000.
    pub blocks: u64,
    /// The number of these blocks that the attacking peer produced.
    pub minted: u64,
    /// Whether the attack ran to its end; false if it was stopped.
    pub is_complete: bool,
    /// The events of the attack.
    pub timeline: Vec<TimelineEntry>,
}

/// Makes a peer produce blocks on every branch until its stake is slashed, `duration` has passed or
/// `stop` completes. Then makes the peer honest again.
pub async fn mint_on_every_branch(
    mut target: AttackedNetwork,
    index: usize,
    duration: Duration,
    stop: impl Future<Output = ()>,
) -> Result<NothingAtStakeReport, LocalnetError> {
    check_minter(&target, index)?;
    let _lock = target.lock()?;
    let (stake, total_stake) = stakes(&target, index).await?;
    let mut timeline = Timeline::start();
    let start_height = target.status(target.merchant_peer).await?.height;
    let minting = async |target: &mut AttackedNetwork, stop: Pin<&mut _>| {
        let name = target.name(index);
        timeline.record(format!(
            "{name} produces blocks on every branch with {stake} of {total_stake} staked coins"
        ));
        tokio::select! {
            lost_at = wait_until_slashed(target, index, start_height, duration) => {
                Ok((lost_at?, true))
            }
            () = stop => Ok((None, false)),
        }
    };
    let (lost_at, is_complete) =
        target.with_adversaries(&[index], MULTI_MINTER, minting, stop).await?;
    match lost_at {
        Some(height) => {
            timeline.record(format!("block {height} slashes its stake at every other peer"))
        }
        None => timeline.record("its stake was not slashed"),
    }
    let evidence = match lost_at {
        Some(height) => evidence(&target, index, height).await?,
        None => Vec::new(),
    };
    let (blocks, minted) = count_blocks(&target, index, start_height).await?;
    Ok(NothingAtStakeReport {
        attack: "nothing-at-stake",
        dir: target.network.dir().display().to_string(),
        chain_id: target.network.manifest().chain_id.clone(),
        peer: target.name(index).to_owned(),
        stake,
        share: stake.0 as f64 / (total_stake.0 as f64).max(1.0),
        lost: lost_at.is_some(),
        lost_at,
        evidence,
        blocks,
        minted,
        is_complete,
        timeline: timeline.entries,
    })
}

/// The evidence against the peer in the block at this height.
async fn evidence(
    target: &AttackedNetwork,
    index: usize,
    height: Height,
) -> Result<Vec<EvidenceInfo>, LocalnetError> {
    let block = target.client(target.merchant_peer).block(BlockRef::Height(height)).await;
    let block =
        block.map_err(|error| LocalnetError::api(target.name(target.merchant_peer), error))?;
    let owner = target.network.peers()[index].miner;
    Ok(block.evidence.into_iter().filter(|evidence| evidence.owner == owner).collect())
}

/// Checks that the chain uses proof of stake and that the peer does not observe the attack.
pub(super) fn check_minter(target: &AttackedNetwork, index: usize) -> Result<(), LocalnetError> {
    if target.network.manifest().settings.consensus.makers() != Makers::Stakers {
        let message = "this attack needs proof of stake; create a chain with `synod up \
                       --consensus pos`"
            .to_owned();
        return Err(LocalnetError::InvalidRequest { message });
    }
    if index == target.merchant_peer {
        let message = format!(
            "{} is the peer that observes the attack; choose another --peer",
            target.name(index)
        );
        return Err(LocalnetError::InvalidRequest { message });
    }
    Ok(())
}

/// The number of blocks above `start_height`, and the number of these that the peer produced.
pub(super) async fn count_blocks(
    target: &AttackedNetwork,
    index: usize,
    start_height: Height,
) -> Result<(u64, u64), LocalnetError> {
    let address = target.network.peers()[index].miner;
    let mut blocks = 0;
    let mut minted = 0;
    let mut before = None;
    loop {
        let query = ChainQuery { before, limit: Some(PAGE) };
        let page = target.client(target.merchant_peer).chain(query).await;
        let page =
            page.map_err(|error| LocalnetError::api(target.name(target.merchant_peer), error))?;
        let above: Vec<_> = page.iter().filter(|block| block.height > start_height).collect();
        blocks += above.len() as u64;
        minted += above.iter().filter(|block| block.miner == Some(address)).count() as u64;
        before = page.last().map(|block| block.height.0);
        if above.len() < PAGE as usize || blocks >= BLOCKS_MAX {
            return Ok((blocks, minted));
        }
    }
}

/// The number of blocks per request.
const PAGE: u32 = 200;
/// The maximum number of blocks to count.
const BLOCKS_MAX: u64 = 1_000;

/// The peer's stake and the total stake, as the merchant's peer reports them. A peer without stake
/// is an error.
pub(super) async fn stakes(
    target: &AttackedNetwork,
    index: usize,
) -> Result<(Amount, Amount), LocalnetError> {
    match target.stake(index).await?.filter(|stake| stake.locked > Amount::ZERO) {
        Some(stake) => Ok((stake.locked, stake.total)),
        None => {
            let message = format!("{} has no stake; choose another --minter", target.name(index));
            Err(LocalnetError::InvalidRequest { message })
        }
    }
}

/// Waits until every other peer reports that the stake was slashed in a block above `start_height`.
/// Returns the height of that block, or `None` after `duration`.
async fn wait_until_slashed(
    target: &AttackedNetwork,
    index: usize,
    start_height: Height,
    duration: Duration,
) -> Result<Option<Height>, LocalnetError> {
    let started_at = Instant::now();
    let others: Vec<usize> =
        target.full_peers.iter().copied().filter(|other| *other != index).collect();
    while started_at.elapsed() < duration {
        let mut reported = Vec::new();
        for &witness in &others {
            let lost_at =
                target.stake_reported_by(witness, index).await?.and_then(|stake| stake.lost_at);
            reported.push(lost_at.filter(|height| *height > start_height));
        }
        if reported.iter().all(Option::is_some) {
            return Ok(reported.into_iter().flatten().min());
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(None)
}
