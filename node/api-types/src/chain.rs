//! Blocks: the main chain, the block tree, single blocks.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use synod_ledger::{Address, BlockId, ChainId, Coinbase, Height, Signature, TxId};
use synod_machine::Bytes;
use utoipa::{IntoParams, ToSchema};

use super::transactions::{OutputInfo, PaymentInfo, to_outputs};

/// The query of `GET /v1/chain`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct ChainQuery {
    /// List only blocks below this height. Starts at the tip by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<u64>,
    /// The number of blocks (default 20, at most 200).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
}

/// An element of `GET /v1/chain`: a block of the main chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlockSummary {
    /// The block's id.
    #[schema(value_type = String)]
    pub id: BlockId,
    /// Its height.
    #[schema(value_type = u64)]
    pub height: Height,
    /// The parent block.
    #[schema(value_type = String)]
    pub parent: BlockId,
    /// Its timestamp.
    pub time_unix_ms: u64,
    /// The number of its era. Left out before the chain's first switch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub era: Option<u32>,
    /// The number of transactions, without the coinbase.
    pub payments: u64,
    /// Its encoded length.
    pub bytes: u64,
    /// The address of the coinbase's first output. Left out if there is none, and for the first
    /// block of an era.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub miner: Option<Address>,
    /// The name of the validator that has made it. Left out if its era has no validators.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maker: Option<String>,
    /// Whether it can never leave the main chain.
    #[serde(default)]
    pub is_final: bool,
    /// Its seal.
    pub seal: SealInfo,
}

/// The kind of a header's seal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum SealKind {
    /// Votes of validators.
    Agreed,
    /// A simulated proof of work.
    Declared,
    /// No proof, because the block is the genesis or begins a later era.
    Genesis,
    /// The seal of an engine that is not built in.
    Other,
    /// A proof of stake: the signature of a producer whose stake won the right to the block.
    Stake,
    /// A proof of work.
    Work,
}

/// A header's seal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SealInfo {
    /// The kind.
    pub kind: SealKind,
    /// The target as 64 hexadecimal digits. With a real proof of work, the block's id must not
    /// exceed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The nonce, or the random draw of a simulated proof of work.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nonce: Option<u64>,
    /// The nonce as text, because JavaScript and jq round numbers above 2^53.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nonce_text: Option<String>,
}

/// The query of `GET /v1/events`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct EventsQuery {
    /// Send the blocks that have joined or left the main chain since this one was its last: an id,
    /// or a height of the main chain. The header `Last-Event-ID` takes precedence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// Send such blocks, from the present one on unless `after` is given, and list only the
    /// transactions of this address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(value_type = Option<String>)]
    pub address: Option<Address>,
    /// Send observations of these kinds instead, separated by commas, or `all`: block, connection,
    /// fault, message, payment, search, timer, tip, vote. The kinds `engine` and `item` must be
    /// named besides `all`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kinds: Option<String>,
    /// Leave out the event `transaction`, of which a busy node has thousands a second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without_transactions: Option<bool>,
    /// Add the event `decided`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_decided: Option<bool>,
}

/// A server-sent event of `GET /v1/events?after=…`. Its id is the main chain's last block after it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "event", rename_all = "lowercase")]
pub enum ChainEvent {
    /// The block joined the main chain, as its last.
    Connected(ChangedBlock),
    /// The main chain's last block left it.
    Disconnected(ChangedBlock),
}

impl ChainEvent {
    /// The event's name.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Connected(_) => "connected",
            Self::Disconnected(_) => "disconnected",
        }
    }
}

/// A block that joined or left the main chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChangedBlock {
    /// The block.
    #[schema(value_type = String)]
    pub id: BlockId,
    /// Its height.
    #[schema(value_type = u64)]
    pub height: Height,
    /// The block below it.
    #[schema(value_type = String)]
    pub parent: BlockId,
    /// Its coinbase and its transactions, in order.
    #[schema(value_type = Vec<String>)]
    pub transactions: Vec<TxId>,
}

/// The query of `GET /v1/tree`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct TreeQuery {
    /// The number of heights, from the best header down (default 20, at most 1,000).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub depth: Option<u32>,
}

/// How much of a block this node has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum NodeStatus {
    /// The whole block, which has not been validated yet.
    Body,
    /// The header only.
    Header,
    /// The block or one of its ancestors is invalid.
    Invalid,
    /// The block is valid.
    Valid,
}

/// An element of `GET /v1/tree`: a block of any branch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TreeNode {
    /// The block's id.
    #[schema(value_type = String)]
    pub id: BlockId,
    /// The parent block.
    #[schema(value_type = String)]
    pub parent: BlockId,
    /// Its height.
    #[schema(value_type = u64)]
    pub height: Height,
    /// How much of it this node has.
    pub status: NodeStatus,
    /// Whether it is on the main chain.
    pub active: bool,
    /// The cumulative weight, in hexadecimal without leading zeros.
    pub weight: String,
}

/// A reference to a block by id or by height on the main chain. In text, 64 hexadecimal digits are
/// an id, and fewer decimal digits a height.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockRef {
    /// The main chain's block at this height.
    Height(Height),
    /// The block with this id, on any branch.
    Id(BlockId),
}

/// An invalid reference to a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a block's height or the 64 hexadecimal digits of its id")]
pub struct ParseBlockRefError;

impl fmt::Display for BlockRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Height(height) => write!(f, "{}", height.0),
            Self::Id(id) => write!(f, "{id}"),
        }
    }
}

impl FromStr for BlockRef {
    type Err = ParseBlockRefError;

    fn from_str(text: &str) -> Result<Self, ParseBlockRefError> {
        if text.len() == 64 {
            return text.parse().map(Self::Id).map_err(|_| ParseBlockRefError);
        }
        if !text.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(ParseBlockRefError);
        }
        text.parse().map(|height| Self::Height(Height(height))).map_err(|_| ParseBlockRefError)
    }
}

/// The answer of `GET /v1/blocks/{id or height}/ids`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlockIds {
    /// The block's id.
    #[schema(value_type = String)]
    pub id: BlockId,
    /// The id of its parent.
    #[schema(value_type = String)]
    pub parent: BlockId,
    /// Its height.
    #[schema(value_type = u64)]
    pub height: Height,
    /// The ids of its transactions, in the block's order.
    #[schema(value_type = Vec<String>)]
    pub transactions: Vec<TxId>,
}

/// The query of `GET /v1/blocks/{id or height}`: which transactions to list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct BlockQuery {
    /// The number of transactions to leave out, which were on earlier pages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skip: Option<u32>,
    /// The number of transactions to list, without the coinbase (default all).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
}

/// The answer of `GET /v1/blocks/{id or height}`: a block with its content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlockInfo {
    /// The fields that `GET /v1/chain` has, too.
    #[serde(flatten)]
    pub summary: BlockSummary,
    /// The Merkle root over the coinbase and the transactions.
    #[schema(value_type = String)]
    pub root: Bytes<32>,
    /// The number of blocks from this one to the tip, both included, or 0 if this one is not on the
    /// main chain.
    pub confirmations: u64,
    /// Whether it is on the main chain.
    pub active: bool,
    /// The coinbase.
    pub coinbase: CoinbaseInfo,
    /// The transactions that were asked for, in the block's order. `payments` counts all.
    pub transactions: Vec<BlockTransaction>,
    /// Evidence for which the block slashes stakes. Left out if there is none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<EvidenceInfo>,
}

/// Evidence of double signing: two conflicting headers signed with the same key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EvidenceInfo {
    /// The owner of the slashed stake.
    #[schema(value_type = String)]
    pub owner: Address,
    /// The two headers.
    pub headers: Vec<StakeHeader>,
}

/// A header signed by a stake's owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StakeHeader {
    /// The block's id.
    #[schema(value_type = String)]
    pub id: BlockId,
    /// Its height.
    #[schema(value_type = u64)]
    pub height: Height,
    /// The parent block.
    #[schema(value_type = String)]
    pub parent: BlockId,
    /// Its timestamp.
    pub time_unix_ms: u64,
    /// The Merkle root over the coinbase and the transactions.
    #[schema(value_type = String)]
    pub root: Bytes<32>,
    /// The owner's signature.
    #[schema(value_type = String)]
    pub signature: Signature,
}

/// A block's coinbase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CoinbaseInfo {
    /// Its transaction id.
    #[schema(value_type = String)]
    pub id: TxId,
    /// Its block's height.
    #[schema(value_type = u64)]
    pub height: Height,
    /// A number that makes coinbases unique.
    pub extra: u64,
    /// This number as text, because JavaScript and jq round numbers above 2^53.
    #[serde(default)]
    pub extra_text: String,
    /// Its outputs.
    pub outputs: Vec<OutputInfo>,
}

/// A transaction within a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlockTransaction {
    /// Its transaction id.
    #[schema(value_type = String)]
    pub id: TxId,
    /// Its position in the block; the coinbase is at 0.
    pub index: u32,
    /// Its encoded length.
    pub bytes: u64,
    /// Its inputs and outputs.
    #[serde(flatten)]
    pub payment: PaymentInfo,
}

impl CoinbaseInfo {
    /// Converts it to a coinbase, so that clients can compute its id and leaf themselves.
    pub fn to_coinbase(&self, chain: ChainId) -> Coinbase {
        Coinbase {
            chain,
            height: self.height,
            extra: self.extra,
            outputs: to_outputs(&self.outputs),
        }
    }
}
