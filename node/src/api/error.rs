//! The API's errors: an HTTP status and one JSON format for all of them.

use axum::Json;
use axum::extract::rejection::{BytesRejection, JsonRejection, PathRejection, QueryRejection};
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use synod_consensus::on_demand::DraftError;
use synod_dht::search::TextError;
use synod_ledger::{Height, ReplacementError, TxError};
use synod_machine::{Reject, WireError};

use super::client::ErrorCode;
use super::types::{BlockRef, ErrorBody, ErrorDetail};
use crate::handle::{Stopped, SubmitError};
use crate::play::MineError;
use crate::store::{self, StoreError};

/// The code of the error for bodies that are longer than a route accepts.
pub const BODY_TOO_LARGE: &str = "body_too_large";

/// The error that answers a failed request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    status: StatusCode,
    detail: ErrorDetail,
}

impl Failure {
    /// Explains a conflict by the rule of replacement that the transaction has missed.
    pub(super) fn unreplaced(mut self, refusal: ReplacementError) -> Self {
        if refusal != ReplacementError::Off {
            self.detail.message += &format!("; {refusal}");
            self.detail.hint = Some("one with other UTXOs would be a second payment".to_owned());
        }
        self
    }

    /// An error without a hint.
    pub fn new(status: StatusCode, code: &str, message: impl Into<String>) -> Self {
        Self {
            status,
            detail: ErrorDetail { code: code.to_owned(), message: message.into(), hint: None },
        }
    }

    /// Adds what the user can do about it.
    pub fn hint(mut self, hint: &str) -> Self {
        self.detail.hint = Some(hint.to_owned());
        self
    }

    /// The stable name of the error.
    pub fn code(&self) -> &str {
        &self.detail.code
    }

    /// Whether the error has this code.
    pub fn is(&self, code: ErrorCode) -> bool {
        self.code() == code.name()
    }

    /// The body of the answer.
    pub fn into_body(self) -> ErrorBody {
        ErrorBody { error: self.detail }
    }

    /// The error of a light client for data that needs blocks or UTXOs.
    pub fn light(what: &str) -> Self {
        let message = format!("this node stores headers only and does not know {what}");
        Self::new(StatusCode::CONFLICT, ErrorCode::Light.name(), message).hint("ask a full node")
    }

    /// The error for a block that this node does not have.
    pub fn unknown_block(block: BlockRef) -> Self {
        Self::new(StatusCode::NOT_FOUND, "unknown_block", format!("this node has no block {block}"))
            .hint("it may be above this node's chain, or this node may only know its header")
    }

    /// The error for an old block that this node has deleted.
    pub(crate) fn pruned(height: Height) -> Self {
        let message =
            format!("this node has pruned block {height}: it keeps only the headers of old blocks");
        Self::new(StatusCode::GONE, ErrorCode::Pruned.name(), message)
            .hint("ask a node that runs without `prune`")
    }

    /// The error while the node loads its chain or reorganises.
    pub fn unsettled() -> Self {
        Self::new(
            StatusCode::SERVICE_UNAVAILABLE,
            ErrorCode::Unsettled.name(),
            "the node is loading its chain or reorganising",
        )
        .hint("try again in a moment")
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        (self.status, Json(ErrorBody { error: self.detail })).into_response()
    }
}

impl From<Stopped> for Failure {
    fn from(stopped: Stopped) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, ErrorCode::Stopping.name(), stopped.to_string())
    }
}

impl From<SubmitError> for Failure {
    fn from(error: SubmitError) -> Self {
        match error {
            SubmitError::Refused(error) => error.into(),
            SubmitError::Stopped(stopped) => stopped.into(),
            SubmitError::Unknown => Self::new(
                StatusCode::SERVICE_UNAVAILABLE,
                ErrorCode::UnknownResult.name(),
                error.to_string(),
            )
            .hint(
                "look the transaction up when the node is back, or submit the same transaction \
                 again",
            ),
        }
    }
}

impl From<synod_consensus::SubmitError> for Failure {
    fn from(error: synod_consensus::SubmitError) -> Self {
        use synod_consensus::SubmitError;
        match error {
            SubmitError::Halted { .. } => Self::new(
                StatusCode::SERVICE_UNAVAILABLE,
                ErrorCode::Halted.name(),
                error.to_string(),
            ),
            SubmitError::Loading => Self::unsettled(),
            SubmitError::TooMany { .. } => Self::new(
                StatusCode::TOO_MANY_REQUESTS,
                ErrorCode::TooManyPending.name(),
                error.to_string(),
            ),
            SubmitError::Tx(error) => error.into(),
        }
    }
}

impl From<TxError> for Failure {
    fn from(error: TxError) -> Self {
        // A transaction that contradicts this node's current state may be valid later or elsewhere
        // (409). One that breaks a rule is never valid (422).
        let (status, hint) = match error {
            TxError::Ancestors { .. } => (
                StatusCode::CONFLICT,
                Some("wait until the transactions whose outputs it spends are confirmed"),
            ),
            TxError::Conflict { .. } => (
                StatusCode::CONFLICT,
                Some(
                    "a node keeps the transaction that it saw first, unless it runs with \
                     `--replace-by-fee`; one with other UTXOs would be a second payment",
                ),
            ),
            TxError::Full { .. } => {
                (StatusCode::CONFLICT, Some("the mempool is full; pay a higher fee or wait"))
            }
            TxError::Immature { .. } => (
                StatusCode::CONFLICT,
                Some("wait until the coinbase is mature, or spend another UTXO"),
            ),
            TxError::MissingCoin { .. } => (
                StatusCode::CONFLICT,
                Some("the output may be spent already, or this node may not know it yet"),
            ),
            TxError::FeeTooLow { .. } => {
                (StatusCode::UNPROCESSABLE_ENTITY, Some("pay at least the chain's `fee_min`"))
            }
            TxError::ForeignChain { .. } => (
                StatusCode::UNPROCESSABLE_ENTITY,
                Some("the transaction was signed for another network"),
            ),
            TxError::AmountOverflow
            | TxError::InputCount { .. }
            | TxError::Key { .. }
            | TxError::OutputCount { .. }
            | TxError::Overspend { .. }
            | TxError::Signature { .. }
            | TxError::Size { .. }
            | TxError::StakeForeign { .. }
            | TxError::StakeShared { .. }
            | TxError::StakeSpent { .. }
            | TxError::StakeUnknown { .. }
            | TxError::StakeUnlock { .. }
            | TxError::Twice { .. }
            | TxError::ZeroOutput { .. } => (StatusCode::UNPROCESSABLE_ENTITY, None),
        };
        let failure = Self::new(status, error.reason().name(), error.to_string());
        match hint {
            Some(hint) => failure.hint(hint),
            None => failure,
        }
    }
}

impl From<WireError> for Failure {
    fn from(error: WireError) -> Self {
        match error {
            WireError::Malformed => {
                let message = "the bytes are not the canonical encoding of a transaction";
                Self::new(StatusCode::UNPROCESSABLE_ENTITY, Reject::Malformed.name(), message)
            }
            WireError::Oversized { .. } => Self::new(
                StatusCode::PAYLOAD_TOO_LARGE,
                Reject::Oversized.name(),
                error.to_string(),
            ),
        }
    }
}

impl Failure {
    /// A read has broken an assertion. Its records have matched their checksums, so this is a bug.
    pub(super) fn panicked(error: &tokio::task::JoinError) -> Self {
        tracing::error!(%error, "a read of the store has failed");
        let message = format!("an internal error ended a read of the store: {error}");
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "store", message)
            .hint("the node's log has the details")
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        tracing::error!(%error, "the store cannot be read");
        let message = format!("{}: {error}", error.file(store::FILE.as_ref()).display());
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "store", message).hint(error.hint())
    }
}

impl From<MineError> for Failure {
    fn from(error: MineError) -> Self {
        let (status, code, hint) = match error {
            MineError::Draft(DraftError::NotOnDemand) => (
                StatusCode::CONFLICT,
                "no_play",
                "`synod switch --mine on-demand` changes that, and keeps the ledger",
            ),
            MineError::Draft(DraftError::Signed { .. }) => (
                StatusCode::CONFLICT,
                ErrorCode::AlreadySigned.name(),
                "ask another node for this block",
            ),
            MineError::Draft(DraftError::Stake) => {
                (StatusCode::CONFLICT, ErrorCode::NoStake.name(), "ask a node with a stake")
            }
            MineError::Draft(DraftError::Votes) => (
                StatusCode::CONFLICT,
                "votes",
                "ask without a count or options, while a transaction waits; or use pow or pos",
            ),
            MineError::Draft(DraftError::Parent) => (
                StatusCode::UNPROCESSABLE_ENTITY,
                "unknown_block",
                "it may not have reached this node yet",
            ),
            MineError::Draft(DraftError::Work) => (
                StatusCode::CONFLICT,
                "target",
                "create the network with `synod up --mine on-demand`",
            ),
            MineError::Invalid { .. } | MineError::Draft(DraftError::Invalid { .. }) => (
                StatusCode::UNPROCESSABLE_ENTITY,
                ErrorCode::BlockInvalid.name(),
                "`POST /v1/transactions/check` tells what is wrong with a transaction",
            ),
            MineError::PastEra { .. } => {
                (StatusCode::UNPROCESSABLE_ENTITY, "past_era", "choose a later parent")
            }
            MineError::Future => {
                (StatusCode::UNPROCESSABLE_ENTITY, "time_future", "choose an earlier time")
            }
            MineError::Light => return Self::light("the UTXOs that a block needs"),
            MineError::Loading => return Self::unsettled(),
            MineError::NoPayments => (
                StatusCode::CONFLICT,
                ErrorCode::NoPayments.name(),
                "submit a transaction first, here or at a node that reaches this one",
            ),
            MineError::Past => (
                StatusCode::UNPROCESSABLE_ENTITY,
                "time_past",
                "`GET /v1/time` has the earliest possible time",
            ),
        };
        Self::new(status, code, error.to_string()).hint(hint)
    }
}

impl From<DraftError> for Failure {
    fn from(error: DraftError) -> Self {
        MineError::from(error).into()
    }
}

impl From<TextError> for Failure {
    fn from(error: TextError) -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, "invalid_body", error.to_string())
    }
}

impl From<BytesRejection> for Failure {
    fn from(rejection: BytesRejection) -> Self {
        from_status(rejection.status(), rejection.body_text())
    }
}

impl From<JsonRejection> for Failure {
    fn from(rejection: JsonRejection) -> Self {
        let failure = from_status(rejection.status(), rejection.body_text());
        match rejection {
            JsonRejection::MissingJsonContentType(_) => {
                failure.hint("send `content-type: application/json`")
            }
            _ => failure,
        }
    }
}

impl From<PathRejection> for Failure {
    fn from(rejection: PathRejection) -> Self {
        from_status(rejection.status(), rejection.body_text())
    }
}

impl From<QueryRejection> for Failure {
    fn from(rejection: QueryRejection) -> Self {
        from_status(rejection.status(), rejection.body_text())
    }
}

/// The answer for unknown paths.
pub(crate) async fn not_found(uri: Uri) -> Failure {
    Failure::new(StatusCode::NOT_FOUND, "not_found", format!("unknown path {}", uri.path()))
        .hint("GET /openapi.json lists all paths")
}

/// The answer for known paths with an unsupported method.
pub(crate) async fn method_not_allowed(method: Method, uri: Uri) -> Failure {
    let message = format!("{} does not support {method}", uri.path());
    Failure::new(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", message)
        .hint("the header `allow` lists the supported methods")
}

fn from_status(status: StatusCode, message: String) -> Failure {
    let code = match status {
        StatusCode::PAYLOAD_TOO_LARGE => BODY_TOO_LARGE,
        StatusCode::UNPROCESSABLE_ENTITY => "invalid_body",
        StatusCode::UNSUPPORTED_MEDIA_TYPE => "unsupported_media_type",
        _ => "bad_request",
    };
    Failure::new(status, code, message)
}
