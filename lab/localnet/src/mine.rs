//! Devnet commands that mine blocks, fund addresses, advance the chain's time and reorganise.
//!
//! Commands hold the [`lock`], so that they run one at a time. They act on a [`Side`], a group of
//! nodes that can reach each other, once its nodes are in sync.

mod chosen;
mod fund;
mod reorg;

use std::fs::File;
use std::time::{Duration, UNIX_EPOCH};

use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::{ChainTime, MineRequest, MinedBlock};

pub use self::chosen::{find_transaction, mine_chosen};
pub use self::fund::fund;
pub use self::reorg::{Reorganised, reorganise};
use crate::control::{change, handover};
use crate::description::pace::{Feature, Pace};
use crate::error::LocalnetError;
use crate::network::Network;
use crate::query::reach;
use crate::query::side::Side;

/// Waits until other commands have made their blocks or changes, and reloads the network. Fails
/// unless it then allows `feature`.
pub async fn lock(network: &mut Network, feature: Feature) -> Result<File, LocalnetError> {
    let lock = change::lock_blocks(network).await?;
    network.refresh();
    match network.description().refusal(feature) {
        None => Ok(lock),
        Some(what) if network.description().is_on_demand() => {
            Err(LocalnetError::Check { what: what.to_owned() })
        }
        Some(reason) => {
            let engine = network.description().chain.consensus.about();
            let refuses = |it: &Feature| it.refusal(Pace::OnDemand, engine).is_some();
            let needs_other_engine = [feature, Feature::BlocksOnDemand].iter().any(refuses);
            Err(LocalnetError::NoPlay { reason, needs_other_engine })
        }
    }
}

/// Makes blocks with the transactions that are pending at any node of the side. Returns before all
/// of the side's nodes have the blocks; see [`wait_followed`].
pub async fn mine(
    network: &Network,
    side: &Side,
    request: &MineRequest,
) -> Result<Vec<MinedBlock>, LocalnetError> {
    side.check_quorum(network)?;
    // Without validators, one node makes the blocks. With validators, every node is asked, so that
    // each releases its own pending transactions.
    let has_validators = !network.validators().is_empty();
    let mut blocks = Vec::new();
    let mut refusal = None;
    for peer in side.makers() {
        if !has_validators {
            handover::gather(side, peer).await?;
        }
        match peer.client.mine(request).await {
            Ok(mined) => blocks.extend(mined.blocks),
            Err(ClientError::Api(error))
                if error.is(ErrorCode::AlreadySigned) || error.is(ErrorCode::NoPayments) =>
            {
                refusal = Some(peer.error(error.into()));
                continue;
            }
            // Keep any earlier refusal: one from a node with a stake is more informative.
            Err(ClientError::Api(error)) if error.is(ErrorCode::NoStake) => {
                refusal.get_or_insert_with(|| peer.error(error.into()));
                continue;
            }
            Err(error) => return Err(peer.error(error)),
        }
        if !has_validators {
            break;
        }
    }
    blocks.sort_unstable_by_key(|block| (block.height, block.id));
    blocks.dedup();
    match refusal {
        Some(refusal) if blocks.is_empty() => Err(refusal),
        Some(_) | None => Ok(blocks),
    }
}

/// Moves the time of the next block forward on all nodes, or on none. Returns the new time.
pub async fn forward_time(network: &Network, by: Duration) -> Result<ChainTime, LocalnetError> {
    let mut peers = Vec::new();
    for index in network.indices() {
        peers.push(reach::reach(network, index).await?);
    }
    let mut times = Vec::new();
    for peer in &peers {
        times.push(peer.client.chain_time().await.map_err(|error| peer.error(error))?);
    }
    let latest = times.iter().map(|time| time.time_unix_ms).max().unwrap_or_default();
    let by = u64::try_from(by.as_millis()).unwrap_or(u64::MAX);
    let new = ChainTime { time_unix_ms: latest.saturating_add(by) };
    let mut next = new;
    for (done, peer) in peers.iter().enumerate() {
        match peer.client.set_chain_time(new).await {
            Ok(time) => next = time,
            Err(error) => {
                for (peer, time) in peers.iter().zip(&times).take(done) {
                    // The first error is the one to report.
                    let _ = peer.client.set_chain_time(*time).await;
                }
                return Err(peer.error(error));
            }
        }
    }
    Ok(next)
}

/// The time as text, such as `2026-01-01T01:00:00Z`.
pub fn format_time(time: ChainTime) -> String {
    let time = UNIX_EPOCH + Duration::from_millis(time.time_unix_ms);
    humantime::format_rfc3339_seconds(time).to_string()
}

/// Waits until `blocks` are on every node's main chain. The last block must be the highest.
pub async fn wait_followed(side: &Side, blocks: &[MinedBlock]) -> Result<(), LocalnetError> {
    let Some(block) = blocks.last() else { return Ok(()) };
    let what = format!("block {}, which was made,", block.height);
    side.wait_all(&what, async |peer| peer.has_followed(block.id).await).await
}
