//! Writes the JSON of answers that can list many blocks, transactions or UTXOs.

use axum::Json;
use axum::response::{IntoResponse, Response};

use super::types::{
    AddressInfo, BlockIds, BlockInfo, BlockSummary, HistoryPage, MempoolInfo, TreeNode,
};

/// A JSON answer. Unlike [`Json`] it is not generic, so optimised code writes it.
pub enum LongAnswer {
    /// The UTXOs of an address.
    Address(AddressInfo),
    /// A block with its transactions.
    Block(Box<BlockInfo>),
    /// The ids of a block's transactions.
    BlockIds(BlockIds),
    /// Blocks of the main chain.
    Chain(Vec<BlockSummary>),
    /// The transactions of an address.
    History(HistoryPage),
    /// Unconfirmed transactions.
    Mempool(MempoolInfo),
    /// Blocks of all branches.
    Tree(Vec<TreeNode>),
}

impl IntoResponse for LongAnswer {
    fn into_response(self) -> Response {
        match self {
            Self::Address(info) => Json(info).into_response(),
            Self::Block(info) => Json(info).into_response(),
            Self::BlockIds(ids) => Json(ids).into_response(),
            Self::Chain(blocks) => Json(blocks).into_response(),
            Self::History(page) => Json(page).into_response(),
            Self::Mempool(info) => Json(info).into_response(),
            Self::Tree(blocks) => Json(blocks).into_response(),
        }
    }
}
