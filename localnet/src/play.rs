//! Blocks on demand, the chain's time, and reorganisations, on a network to play with.

use std::time::{Duration, Instant, UNIX_EPOCH};

use serde::Serialize;
use synod_ledger::{
    Address, Amount, BlockId, Coin, Height, OutPoint, Output, PaymentBuilder, Tx, TxId,
};
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::{BlockRef, ChainTime, MineRequest, MinedBlock, TransactionInfo};
use synod_node::config::MineWhen;

use crate::error::LocalnetError;
use crate::network::{Network, POLL};
use crate::payments::{PaymentOrder, PaymentReceipt, pay};
use crate::reach::ReachablePeer;
use crate::reservations::Reservations;
use crate::settings::Consensus;
use crate::wallets::Wallets;

/// The result of [`reorganise`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Reorganised {
    /// The new blocks, the lowest first.
    pub blocks: Vec<MinedBlock>,
    /// The blocks that they have replaced, the lowest first.
    pub replaced: Vec<MinedBlock>,
    /// The payment that took the place of another one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub double_spend: Option<TxId>,
}

/// The peers that can hear of the first one's blocks: all that no partition cuts off from it.
pub async fn same_side(mut peers: Vec<ReachablePeer>) -> Vec<ReachablePeer> {
    let Some(first) = peers.first() else { return peers };
    // A peer that allows no faults has none.
    let cut = first.client.faults().await.map(|faults| faults.cut).unwrap_or_default();
    peers.retain(|peer| !cut.contains(&peer.status.peer_id));
    peers
}

/// Makes blocks and waits until all `peers` have them. With validators, every peer lets the
/// payments go that it holds.
pub async fn mine(
    peers: &[ReachablePeer],
    request: &MineRequest,
) -> Result<Vec<MinedBlock>, LocalnetError> {
    let mut blocks = Vec::new();
    let mut refusal = None;
    for peer in peers {
        match peer.client.mine(request).await {
            Ok(mined) => blocks.extend(mined.blocks),
            Err(ClientError::Api(error))
                if error.is(ErrorCode::AlreadySigned) || error.is(ErrorCode::NoPayments) =>
            {
                refusal = Some(peer.error(error.into()));
                continue;
            }
            Err(error) => return Err(peer.error(error)),
        }
        if Consensus::of(&peer.status.chain) != Some(Consensus::Pbft) {
            break;
        }
    }
    blocks.sort_unstable_by_key(|block| (block.height, block.id));
    blocks.dedup();
    match (blocks.last(), refusal) {
        (None, Some(refusal)) => Err(refusal),
        (None, None) => Ok(blocks),
        (Some(last), _) => wait_followed(peers, last.id).await.map(|()| blocks),
    }
}

/// Moves the time of the next block forward on all `peers`, or on none. Returns the new time.
pub async fn forward_time(network: &Network, by: Duration) -> Result<ChainTime, LocalnetError> {
    let _lock = network.lock_play().await?;
    let mut peers = Vec::new();
    for index in network.indices() {
        peers.push(network.reach(index).await?);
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

/// Replaces the last `depth` blocks by a longer branch without their payments, which wait for a
/// block again. With `replaced`, the branch has a payment that spends the same coins and returns
/// them to their owner.
pub async fn reorganise(
    peers: &[ReachablePeer],
    wallets: &Wallets,
    depth: u64,
    replaced: Option<TxId>,
) -> Result<Reorganised, LocalnetError> {
    let first = peers.first().ok_or(LocalnetError::TooFewPeers { wanted: 1, running: 0 })?;
    if Consensus::of(&first.status.chain) == Some(Consensus::Pbft) {
        let what =
            "the blocks of pBFT are final; use `synod snapshot revert` to go back".to_owned();
        return Err(LocalnetError::Check { what });
    }
    let tip = first.client.status().await.map_err(|error| first.error(error))?;
    let block_at = async |height: u64| {
        let block = first
            .client
            .block(BlockRef::Height(Height(height)))
            .await
            .map_err(|error| first.error(error))?;
        Ok::<_, LocalnetError>(MinedBlock { id: block.summary.id, height: block.summary.height })
    };
    let Some(fork) = tip.height.0.checked_sub(depth).filter(|_| depth > 0) else {
        return Err(LocalnetError::Check {
            what: format!("`--depth` must be 1 to {}, the chain's height", tip.height),
        });
    };
    let mut old = Vec::new();
    for height in fork + 1..=tip.height.0 {
        old.push(block_at(height).await?);
    }
    let double_spend = match replaced {
        Some(id) => {
            let info = first.client.transaction(id).await.map_err(|error| first.error(error))?;
            if info.height.is_some_and(|height| height.0 <= fork) {
                let what = format!(
                    "payment {id} is in block {}, below the blocks that are replaced",
                    info.height.unwrap_or_default()
                );
                return Err(LocalnetError::Check { what });
            }
            for input in info.payment.iter().flat_map(|payment| &payment.inputs) {
                let source = first
                    .client
                    .transaction(input.coin.tx)
                    .await
                    .map_err(|error| first.error(error))?;
                if source.height.is_none_or(|height| height.0 > fork) {
                    let what = format!(
                        "payment {id} spends a coin that the replaced blocks have created; choose \
                         a lower --depth"
                    );
                    return Err(LocalnetError::Check { what });
                }
            }
            Some(spend_again(first, wallets, &info)?)
        }
        None => None,
    };
    let mut payments: Vec<Tx> = double_spend.iter().cloned().collect();
    let mut parent = block_at(fork).await?.id;
    let mut blocks = Vec::new();
    for _ in 0..=depth {
        let block =
            mine_anywhere(peers, &MineRequest::branch(parent, &std::mem::take(&mut payments)))
                .await?;
        parent = block.id;
        blocks.push(block);
    }
    wait_followed(peers, parent).await?;
    Ok(Reorganised { blocks, replaced: old, double_spend: double_spend.map(|tx| tx.id()) })
}

/// Pays `amount` from the first test wallet that has it, and confirms the payment.
pub async fn fund(
    network: &Network,
    peers: &[ReachablePeer],
    to: Address,
    amount: Amount,
) -> Result<PaymentReceipt, LocalnetError> {
    let wallets = Wallets::of(network.dir());
    let reservations = Reservations::of(network.dir());
    let peer = peers.first().ok_or(LocalnetError::TooFewPeers { wanted: 1, running: 0 })?;
    let mut refusal = None;
    for payer in &network.manifest().settings.wallets {
        let Some(wallet) =
            wallets.unlock_test(&payer.name)?.filter(|wallet| wallet.secret.address() != to)
        else {
            continue;
        };
        let order = PaymentOrder { to, amount, fee: None };
        match pay(peer, &wallet, &reservations, order, None, std::future::pending(), |_| {}).await {
            Ok(receipt) => return confirm(network, peers, receipt).await,
            Err(error @ (LocalnetError::Funds { .. } | LocalnetError::CoinsInUse { .. })) => {
                refusal = Some(error)
            }
            Err(error) => return Err(error),
        }
    }
    Err(refusal.unwrap_or_else(|| LocalnetError::Check {
        what: "the network has no other test wallet that could pay".to_owned(),
    }))
}

async fn confirm(
    network: &Network,
    peers: &[ReachablePeer],
    receipt: PaymentReceipt,
) -> Result<PaymentReceipt, LocalnetError> {
    if network.manifest().settings.play.as_ref().is_some_and(|play| play.mine == MineWhen::OnDemand)
    {
        // Many other payments may come first.
        for _ in 0..BLOCKS_MAX {
            mine(peers, &MineRequest::default()).await?;
            if peers[0]
                .client
                .transaction(receipt.id)
                .await
                .is_ok_and(|info| info.confirmations > 0)
            {
                break;
            }
        }
    }
    for peer in peers {
        let is_confirmed = async || {
            peer.client.transaction(receipt.id).await.is_ok_and(|info| info.confirmations > 0)
        };
        wait(peer, "the payment in a block", is_confirmed).await?;
    }
    let info =
        peers[0].client.transaction(receipt.id).await.map_err(|error| peers[0].error(error))?;
    let confirmations = info.confirmations;
    let block = info.block;
    let height = info.height;
    Ok(PaymentReceipt { status: "confirmed", confirmations, block, height, ..receipt })
}

/// Makes a block at the first peer that can: with proof of stake, one whose wallet has signed no
/// other block of this height.
async fn mine_anywhere(
    peers: &[ReachablePeer],
    request: &MineRequest,
) -> Result<MinedBlock, LocalnetError> {
    let mut refusal = None;
    for peer in peers {
        if let Some(parent) = request.parent {
            wait_known(peer, parent).await?;
        }
        match peer.client.mine(request).await {
            Ok(mined) => {
                return mined
                    .blocks
                    .into_iter()
                    .next()
                    .ok_or(LocalnetError::Check { what: "no block was made".to_owned() });
            }
            Err(ClientError::Api(error)) if error.is(ErrorCode::AlreadySigned) => {
                refusal = Some(peer.error(error.into()))
            }
            Err(error) => return Err(peer.error(error)),
        }
    }
    Err(refusal.unwrap_or(LocalnetError::TooFewPeers { wanted: 1, running: 0 }))
}

/// A payment of the same coins to their owner.
fn spend_again(
    peer: &ReachablePeer,
    wallets: &Wallets,
    info: &TransactionInfo,
) -> Result<Tx, LocalnetError> {
    let not_possible = |what: &str| LocalnetError::Check {
        what: format!("payment {} cannot be replaced: {what}", info.id),
    };
    let payment =
        info.payment.as_ref().ok_or_else(|| not_possible("it is the reward of a block"))?;
    let names = wallets.names()?;
    let mut coins = Vec::new();
    for input in &payment.inputs {
        let address = input.key.address();
        let amount =
            input.amount.ok_or_else(|| not_possible("the amounts of its coins are unknown"))?;
        let name =
            names.iter().find(|name| wallets.load(name).is_ok_and(|file| file.address == address));
        let wallet = name.map(|name| wallets.unlock_test(name)).transpose()?.flatten();
        let wallet =
            wallet.ok_or_else(|| not_possible("its payer is no test wallet of this network"))?;
        let output = Output::plain(amount, address);
        coins.push((OutPoint { tx: input.coin.tx, index: input.coin.index }, output, wallet));
    }
    let mut builder = PaymentBuilder::new(peer.status.chain.id).fee(peer.status.chain.fee_min);
    for (outpoint, output, wallet) in &coins {
        let coin = Coin { output: *output, height: Height::default(), coinbase: false };
        builder = builder.spend(*outpoint, coin, &wallet.secret);
    }
    let owner = coins.first().map(|(_, output, _)| output.to).unwrap_or_default();
    Ok(builder.build(owner)?)
}

/// Waits until a peer has a block, on any branch.
async fn wait_known(peer: &ReachablePeer, id: BlockId) -> Result<(), LocalnetError> {
    wait(peer, "a block", async || peer.client.block(BlockRef::Id(id)).await.is_ok()).await
}

/// Waits until the main chain of all peers has a block.
async fn wait_followed(peers: &[ReachablePeer], id: BlockId) -> Result<(), LocalnetError> {
    for peer in peers {
        let has_followed =
            async || peer.client.block(BlockRef::Id(id)).await.is_ok_and(|block| block.active);
        wait(peer, "the new blocks", has_followed).await?;
    }
    Ok(())
}

async fn wait(
    peer: &ReachablePeer,
    what: &str,
    mut is_done: impl AsyncFnMut() -> bool,
) -> Result<(), LocalnetError> {
    let deadline = Instant::now() + FOLLOW_TIME_MAX;
    while !is_done().await {
        if Instant::now() > deadline {
            let what = format!("waiting until {} has {what}", peer.name);
            return Err(LocalnetError::TimedOut { what, limit: FOLLOW_TIME_MAX, log: Vec::new() });
        }
        tokio::time::sleep(POLL / 10).await;
    }
    Ok(())
}

/// The number of blocks that are made for a payment at most.
const BLOCKS_MAX: usize = 100;
/// How long a block may take to reach the other peers.
const FOLLOW_TIME_MAX: Duration = Duration::from_secs(30);
