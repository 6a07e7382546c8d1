//! The JSON types of the HTTP API, for the server and its clients.
//!
//! Amounts are in base units (100,000,000 are one coin), hashes and keys in lower-case hexadecimal,
//! addresses in bech32m, times in milliseconds since the Unix epoch, and peer ids in libp2p's text
//! form. Fields that do not apply are left out. Readers ignore unknown fields, so that older
//! clients can talk to newer nodes.

mod chain;
mod commits;
mod conflicted;
mod discovery;
mod drain;
mod eras;
mod error_code;
pub mod fault_files;
mod headers;
mod ids;
mod node;
mod outcome;
mod play;
mod records;
mod spenders;
mod transactions;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, Height, TxId};
use utoipa::ToSchema;

pub use chain::{
    BlockIds, BlockInfo, BlockQuery, BlockRef, BlockSummary, BlockTransaction, ChainEvent,
    ChainQuery, ChangedBlock, CoinbaseInfo, EventsQuery, EvidenceInfo, NodeStatus,
    ParseBlockRefError, SealInfo, SealKind, StakeHeader, TreeNode, TreeQuery,
};
pub use commits::CommitsInfo;
pub use conflicted::{ConflictedList, ConflictedQuery};
pub use discovery::{
    BucketInfo, ChordInfo, CostInfo, FetchRequest, FindAnswer, FindQuestion, FindRequest, HitInfo,
    IndexInfo, ItemInfo, ItemsQuery, KademliaInfo, LookupAnswer, LookupRequest, NewItem, NodeRef,
    OverlaysInfo, PublishRequest, SuperpeerInfo, TrafficInfo,
};
pub use drain::{DrainInfo, DrainQuery};
pub use eras::EraInfo;
pub use error_code::ErrorCode;
pub use headers::{ForkInfo, HeaderInfo, Lead, SealProof, StakeDraw, Validity, Voter};
pub use ids::{IdBeginning, MatchingIds, ParseIdBeginningError};
pub use node::{
    CertifiedBlock, ChainInfo, ClockError, ClockWait, ConnectedPeer, ConnectionRole, Direction,
    EngineInfo, Faults, FinalBlock, Health, MempoolSize, RefusedPeer, Reloaded, RoundInfo, Shape,
    Status, ViolationInfo, VoteInfo, WaitingFor, WaitingInfo,
};
pub use outcome::{
    ConflictingTransaction, Progress, ProgressQuery, TransactionOutcome, TransactionStatus,
    WaitState,
};
pub use play::{ChainTime, MineRequest, Mined, MinedBlock};
pub use records::{RecordRef, StoredRecords};
pub use spenders::{Spender, Spenders};
pub use transactions::{
    AbandonedBlock, AddressInfo, AddressQuery, BatchOutcome, BatchRequest, CheckedPayment,
    CoinInfo, CoinPage, CoinRef, ConflictInfo, HistoryEntry, HistoryPage, HistoryQuery, InputInfo,
    MempoolEntry, MempoolInfo, MempoolPage, MempoolQuery, OutputInfo, PaymentInfo, ProofInfo,
    RawTransaction, RepliesInfo, StakeInfo, SubmitQuery, SubmitRequest, Submitted, TransactionInfo,
};

/// The time limit for a request's headers, from the start of the connection or the end of the
/// request before. It is hyper's default. Clients must not reuse connections that were idle for so
/// long.
pub const HEADER_TIME_MAX: Duration = Duration::from_secs(30);

/// The body of every error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ErrorBody {
    /// The error.
    pub error: ErrorDetail,
}

/// An error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ErrorDetail {
    /// A stable name, such as `unknown_transaction` or `tx_conflict`.
    pub code: String,
    /// The message for users.
    pub message: String,
    /// What the user can do about it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
}

/// The data of a server-sent event of `GET /v1/events`. The field `event` repeats the event's name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "event", rename_all = "lowercase")]
pub enum ApiEvent {
    /// A double spend was seen.
    Conflict(ConflictInfo),
    /// The validator has decided a block by an ordering protocol. The block joins its chain once a
    /// quorum has endorsed it. Only with `with_decided=true`.
    Decided {
        /// The block.
        #[schema(value_type = String)]
        id: BlockId,
    },
    /// The client was too slow and missed events.
    Lagged {
        /// The number of missed events.
        missed: u64,
    },
    /// A peer connected or disconnected.
    Peer {
        /// The peer's id.
        peer_id: String,
        /// Whether it is connected.
        up: bool,
    },
    /// A peer was refused because it uses another chain or another gossip protocol.
    Refused {
        /// The peer's id.
        peer_id: String,
        /// The reason, as text for users.
        reason: String,
    },
    /// The main chain has a new tip.
    Tip {
        /// The block.
        #[schema(value_type = String)]
        id: BlockId,
        /// Its height.
        #[schema(value_type = u64)]
        height: Height,
        /// The number of disconnected blocks, or 0 if the chain only grew.
        reorg_depth: u64,
    },
    /// A transaction entered the mempool.
    Transaction {
        /// Its id.
        #[schema(value_type = String)]
        id: TxId,
    },
    /// Two blocks of one height are certified, and the node has stopped.
    Violation(ViolationInfo),
}

impl ApiEvent {
    /// The event's name.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Conflict(_) => "conflict",
            Self::Decided { .. } => "decided",
            Self::Lagged { .. } => "lagged",
            Self::Peer { .. } => "peer",
            Self::Refused { .. } => "refused",
            Self::Tip { .. } => "tip",
            Self::Transaction { .. } => "transaction",
            Self::Violation(_) => "violation",
        }
    }
}
