//! Messages between replicas.

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, Height};
use synod_machine::Wire;

use super::checkpoint::Checkpoint;
use super::commit::Commit;
use super::new_view::NewView;
use super::pre_prepare::PrePrepare;
use super::prepare::Prepare;
use super::recovery::{RecoveryPoint, RecoveryReply};
use super::signed::Signed;
use super::status::ReplicaStatus;
use super::types::{Decision, Proposal};
use super::view_change::ViewChange;

/// A message between replicas.
///
/// Most contents are signed by their author, so that any replica may forward them. The others need
/// no signature: they are requests, or can be checked against an id or a certificate.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message<P> {
    /// The sender has executed all blocks up to a height.
    Checkpoint(Signed<Checkpoint>),
    /// The author votes to commit a proposal that it has prepared.
    Commit(Signed<Commit>),
    /// A decision, with the proposal if the receiver lacks it.
    Decided {
        /// The decision and its certificate.
        base: Decision,
        /// The decided proposal.
        proposal: Option<P>,
    },
    /// Requests a proposal by its id.
    Fetch {
        /// The proposal's height.
        height: Height,
        /// The proposal's id.
        id: BlockId,
    },
    /// The response to `Recall`: the sender's last decision. The paper's REPLY-STABLE (TOCS 2002,
    /// section 4.3.2).
    Mark(Signed<RecoveryReply>),
    /// The primary starts a view.
    NewView(Signed<NewView>),
    /// The primary assigns a height to the proposal that comes with it.
    PrePrepare {
        /// The signed assignment.
        order: Signed<PrePrepare>,
        /// The proposal.
        proposal: P,
    },
    /// A backup votes for a pre-prepare.
    Prepare(Signed<Prepare>),
    /// The response to `Fetch`.
    Proposal(P),
    /// A validator that lost its disk asks for the receiver's last decision. The paper's
    /// QUERY-STABLE (TOCS 2002, section 4.3.2).
    Recall {
        /// A random number that the response must repeat.
        salt: u64,
    },
    /// A summary of what the sender has.
    Status(ReplicaStatus),
    /// The author leaves its view for a later one.
    ViewChange(Signed<ViewChange>),
    /// The author lost its disk, and votes again from a later height on. Others store this
    /// announcement and return it.
    RecoveryPoint(Signed<RecoveryPoint>),
}

/// The maximum size of a message in bytes, without the proposal that it may contain.
///
/// The largest message is a new view of 128 validators: the view changes of a quorum of 86, each
/// with a decision and 16 prepared certificates of 6 kB.
pub const PROOFS_BYTES_MAX: usize = 9 << 20;

/// The kinds of the papers' messages. The others move blocks.
pub(crate) const PROTOCOL_KINDS: [&str; 10] = [
    "checkpoint",
    "commit",
    "mark",
    "new_view",
    "pre_prepare",
    "prepare",
    "recall",
    "recovery_point",
    "status",
    "view_change",
];

impl<P: Proposal> Wire for Message<P> {
    const BYTES_MAX: usize = P::BYTES_MAX + PROOFS_BYTES_MAX;

    fn kind(&self) -> &'static str {
        match self {
            Self::Checkpoint(_) => "checkpoint",
            Self::Commit(_) => "commit",
            Self::Decided { .. } => "decided",
            Self::Fetch { .. } => "fetch",
            Self::Mark(_) => "mark",
            Self::NewView(_) => "new_view",
            Self::PrePrepare { .. } => "pre_prepare",
            Self::Prepare(_) => "prepare",
            Self::Proposal(_) => "proposal",
            Self::Recall { .. } => "recall",
            Self::RecoveryPoint(_) => "recovery_point",
            Self::Status(_) => "status",
            Self::ViewChange(_) => "view_change",
        }
    }

    fn encoded_len(&self) -> usize {
        match self {
            // A proposal may know its length without being encoded. One byte is the variant's tag,
            // another the `Option`'s.
            Self::PrePrepare { order, proposal } => {
                1 + synod_machine::wire::encoded_len(order) + proposal.encoded_len()
            }
            Self::Proposal(proposal) => 1 + proposal.encoded_len(),
            Self::Decided { base, proposal: Some(proposal) } => {
                2 + synod_machine::wire::encoded_len(base) + proposal.encoded_len()
            }
            Self::Checkpoint(_)
            | Self::Commit(_)
            | Self::Decided { .. }
            | Self::Fetch { .. }
            | Self::Mark(_)
            | Self::NewView(_)
            | Self::Prepare(_)
            | Self::Recall { .. }
            | Self::RecoveryPoint(_)
            | Self::Status(_)
            | Self::ViewChange(_) => synod_machine::wire::encoded_len(self),
        }
    }
}
