//! Reorganisations on demand, with or without a double spend.

use serde::Serialize;
use synod_ledger::{Amount, Coin, Height, OutPoint, Output, PaymentBuilder, Tx, TxId};
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::{BlockRef, IdBeginning, MineRequest, MinedBlock, TransactionInfo};

use crate::control::handover;
use crate::error::LocalnetError;
use crate::folder::wallets::Wallets;
use crate::mine::wait_followed;
use crate::query::reach::ReachablePeer;
use crate::query::side::Side;

/// The result of [`reorganise`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Reorganised {
    /// The new blocks, the lowest first.
    pub blocks: Vec<MinedBlock>,
    /// The replaced blocks, the lowest first.
    pub replaced: Vec<MinedBlock>,
    /// The id of the conflicting transaction in the new branch, if a double spend was requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub double_spend: Option<TxId>,
}

/// Replaces the last `depth` blocks with a longer branch that omits their transactions, which
/// become pending again. If `replaced` names a transaction, the new branch contains a conflicting
/// one that returns the same UTXOs to their owner.
pub async fn reorganise(
    side: &Side,
    wallets: &Wallets,
    depth: u64,
    replaced: Option<&IdBeginning>,
) -> Result<Reorganised, LocalnetError> {
    let first = side.first();
    if replaced.is_some() {
        handover::gather(side, first).await?;
    }
    let height = first.status_now().await?.height;
    if let Some(era) = &first.status.era
        && height.0.saturating_sub(depth) < era.height.0
    {
        let what = format!(
            "`--depth {depth}`: block {} begins era {} and is final, and the chain's height is \
             {height}; `synod mine` makes blocks that can be replaced",
            era.height, era.number
        );
        return Err(LocalnetError::Check { what });
    }
    let block_at = async |height: u64| {
        let block = first.client.block(BlockRef::Height(Height(height))).await;
        let block = block.map_err(|error| first.error(error))?.summary;
        Ok::<_, LocalnetError>(MinedBlock { id: block.id, height: block.height })
    };
    let Some(fork) = height.0.checked_sub(depth).filter(|_| depth > 0) else {
        let what = match height.0 {
            0 => "the chain has no block to replace yet; `synod mine` makes some".to_owned(),
            _ => format!("`--depth` must be 1 to {height}, the chain's height"),
        };
        return Err(LocalnetError::Check { what });
    };
    let mut old = Vec::new();
    for height in fork + 1..=height.0 {
        old.push(block_at(height).await?);
    }
    let double_spend = match replaced {
        Some(beginning) => {
            let info = replaceable(first, beginning, Height(fork)).await?;
            Some(spend_again(first, wallets, &info)?)
        }
        None => None,
    };
    let mut payments: Vec<Tx> = double_spend.iter().cloned().collect();
    let mut parent = block_at(fork).await?;
    let mut blocks = Vec::new();
    loop {
        let request = MineRequest::branch(parent.id, &std::mem::take(&mut payments));
        parent = mine_at_any(side, side.peers(), &request).await?[0];
        blocks.push(parent);
        // With `--mine payments`, the old branch may have grown meanwhile.
        if parent.height > first.status_now().await?.height || first.has_followed(parent.id).await?
        {
            break;
        }
    }
    wait_followed(side, &blocks).await?;
    Ok(Reorganised { blocks, replaced: old, double_spend: double_spend.map(|tx| tx.id()) })
}

/// Finds a transaction, and checks that the block after `fork` can spend its UTXOs.
async fn replaceable(
    peer: &ReachablePeer,
    beginning: &IdBeginning,
    fork: Height,
) -> Result<TransactionInfo, LocalnetError> {
    let find = async |id| peer.client.transaction(id).await.map_err(|error| peer.error(error));
    let id = peer.transaction_id(beginning).await?;
    let info = find(id).await?;
    if let Some(height) = info.height.filter(|height| *height <= fork) {
        let what = format!(
            "transaction {id} is in block {height}, below the blocks that are replaced; choose a \
             higher --depth"
        );
        return Err(LocalnetError::Check { what });
    }
    for input in info.payment.iter().flat_map(|payment| &payment.inputs) {
        if find(input.coin.tx).await?.height.is_none_or(|height| height > fork) {
            let what = format!(
                "transaction {id} spends a UTXO that the replaced blocks have created; choose a \
                 lower --depth"
            );
            return Err(LocalnetError::Check { what });
        }
    }
    Ok(info)
}

/// Makes blocks at the first of `makers` that is able to, and returns at least one. Under proof of
/// stake, the node's wallet must have a stake and must not have signed another block at this
/// height.
pub(super) async fn mine_at_any(
    side: &Side,
    makers: &[ReachablePeer],
    request: &MineRequest,
) -> Result<Vec<MinedBlock>, LocalnetError> {
    let mut refusal = None;
    for peer in makers {
        if let Some(parent) = request.parent {
            let has_parent =
                async || Ok(peer.client.block_summary(BlockRef::Id(parent)).await.is_ok());
            side.wait(peer, "the parent of the next block", has_parent).await?;
        }
        match peer.client.mine(request).await {
            Ok(mined) if mined.blocks.is_empty() => break,
            Ok(mined) => return Ok(mined.blocks),
            Err(ClientError::Api(error)) if error.is(ErrorCode::AlreadySigned) => {
                refusal = Some(peer.error(error.into()));
            }
            // Keep any earlier refusal: one from a node with a stake is more informative.
            Err(ClientError::Api(error)) if error.is(ErrorCode::NoStake) => {
                refusal.get_or_insert_with(|| peer.error(error.into()));
            }
            Err(error) => return Err(peer.error(error)),
        }
    }
    Err(refusal.unwrap_or_else(|| LocalnetError::Check { what: "no block was made".to_owned() }))
}

/// Builds a conflicting transaction that returns the same UTXOs to their owner.
fn spend_again(
    peer: &ReachablePeer,
    wallets: &Wallets,
    info: &TransactionInfo,
) -> Result<Tx, LocalnetError> {
    let not_possible = |what: &str| LocalnetError::Check {
        what: format!("transaction {} cannot be replaced: {what}", info.id),
    };
    let payment =
        info.payment.as_ref().ok_or_else(|| not_possible("it is the reward of a block"))?;
    let names = wallets.names()?;
    let mut coins = Vec::new();
    for input in &payment.inputs {
        let address = input.key.address();
        let amount =
            input.amount.ok_or_else(|| not_possible("the amounts of its UTXOs are unknown"))?;
        let name =
            names.iter().find(|name| wallets.load(name).is_ok_and(|file| file.address == address));
        let wallet = name.map(|name| wallets.unlock_test(name)).transpose()?.flatten();
        let wallet =
            wallet.ok_or_else(|| not_possible("its sender is no test wallet of this network"))?;
        let output = Output::plain(amount, address);
        coins.push((OutPoint { tx: input.coin.tx, index: input.coin.index }, output, wallet));
    }
    let owner = coins.first().map(|(_, output, _)| output.to).unwrap_or_default();
    let build = |fee| {
        let mut builder = PaymentBuilder::new(peer.status.chain.id).fee(fee);
        for (outpoint, output, wallet) in &coins {
            let coin = Coin { output: *output, height: Height::default(), coinbase: false };
            builder = builder.spend(*outpoint, coin, &wallet.secret);
        }
        builder.build(owner)
    };
    let fee_min = peer.status.chain.fee_min;
    let tx = build(fee_min)?;
    // If the original is this very transaction, raise the fee to get a different id.
    Ok(if tx.id() == info.id { build(Amount(fee_min.0 + 1))? } else { tx })
}
