//! Blocks whose transactions the user chooses.

use synod_ledger::{Tx, TxId};
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::{IdBeginning, MineRequest, MinedBlock, TransactionStatus};

use crate::control::handover;
use crate::error::LocalnetError;
use crate::mine::reorg::mine_at_any;
use crate::network::Network;
use crate::query::reach::ReachablePeer;
use crate::query::side::Side;

/// Makes the blocks of `request` on the side's tip. The first has `payments`, which no node needs
/// to know, and the others are empty. Returns before all of the side's nodes have the blocks.
pub async fn mine_chosen(
    network: &Network,
    side: &Side,
    request: &MineRequest,
    payments: &[Tx],
) -> Result<Vec<MinedBlock>, LocalnetError> {
    if !network.validators().is_empty() {
        let message = "validators choose the transactions of their blocks themselves; leave out \
                       `--tx` and `--empty`, or run `synod switch pow`";
        return Err(LocalnetError::InvalidRequest { message: message.to_owned() });
    }
    let maker = &side.makers()[0];
    // On a named parent, a node adds no pending transaction to any of the blocks.
    let on_tip = MineRequest::branch(maker.status_now().await?.tip, payments);
    let request = MineRequest { blocks: request.blocks, to: request.to, ..on_tip };
    match mine_at_any(side, side.makers(), &request).await {
        Err(error) if is_invalid_block(&error) => {
            Err(first_invalid(maker, payments).await.unwrap_or(error))
        }
        result => result,
    }
}

/// The transaction with this id, from the first node of the side that has it.
pub async fn find_transaction(side: &Side, id: &IdBeginning) -> Result<Tx, LocalnetError> {
    let mut refusal = None;
    for peer in side.peers() {
        let mut found = Vec::new();
        match peer.transaction_id(id).await {
            Ok(id) => handover::fetch(peer, &[id], &mut found).await?,
            Err(error) => _ = refusal.get_or_insert(error),
        }
        if let Some(tx) = found.pop() {
            return Ok(tx);
        }
    }
    let message = format!("no node has a transaction {id}; name the file of `synod tx sign`");
    Err(refusal.unwrap_or(LocalnetError::InvalidRequest { message }))
}

fn is_invalid_block(error: &LocalnetError) -> bool {
    matches!(error, LocalnetError::Api { source: ClientError::Api(refusal), .. } if refusal.is(ErrorCode::BlockInvalid))
}

/// Names the first of a block's transactions that cannot be in it, and the reason.
async fn first_invalid(peer: &ReachablePeer, payments: &[Tx]) -> Option<LocalnetError> {
    for (position, tx) in payments.iter().enumerate() {
        let (earlier, rest) = payments.split_at(position);
        let is_parent = |other: &Tx| tx.inputs.iter().any(|input| input.coin.tx == other.id());
        let conflicts = |other: &&Tx| {
            tx.inputs.iter().any(|input| other.inputs.iter().any(|it| it.coin == input.coin))
        };
        let reason = if let Some(other) = earlier.iter().find(conflicts) {
            format!("it spends the same UTXO as {}", other.id())
        } else if let Some(parent) = rest.iter().find(|other| is_parent(other)) {
            format!("its parent {} must come before it", parent.id())
        } else if let Some(height) = peer
            .client
            .transaction(tx.id())
            .await
            .ok()
            .filter(|it| it.confirmations > 0)
            .and_then(|it| it.height)
        {
            format!("it is in block {height} already")
        } else if let Some(parent) = pending_parent(peer, tx, earlier).await {
            format!("its parent {parent} is still pending, and must come before it")
        } else {
            let refusal = peer.client.check(tx).await.ok()?.reason;
            // The mempool's conflicts do not bind a block, and it may lack a parent in this block.
            let binds = |code: &str| ErrorCode::named(code) != Some(ErrorCode::TxConflict);
            match refusal.filter(|it| binds(&it.code)) {
                Some(refusal) if !earlier.iter().any(is_parent) => refusal.message,
                Some(_) | None => continue,
            }
        };
        let message = format!("transaction {} cannot be in this block: {reason}", tx.id());
        return Some(LocalnetError::InvalidRequest { message });
    }
    None
}

/// A parent of `tx` that is neither confirmed nor among the `earlier` transactions of its block.
async fn pending_parent(peer: &ReachablePeer, tx: &Tx, earlier: &[Tx]) -> Option<TxId> {
    let parents = tx.inputs.iter().map(|input| input.coin.tx);
    for parent in parents.filter(|id| earlier.iter().all(|it| it.id() != *id)) {
        let info = peer.client.transaction(parent).await;
        if info.is_ok_and(|info| info.status == TransactionStatus::Pending) {
            return Some(parent);
        }
    }
    None
}
