//! Finds out whether safety is violated.

use synod_ledger::Height;
use synod_node::api::types::Status;

use crate::error::LocalnetError;
use crate::query::conflicts;
use crate::query::reach::ReachablePeer;
use crate::query::status::SafetyViolation;

/// A violation of safety: honest nodes have decided on blocks that conflict.
#[derive(Clone, Debug, PartialEq)]
pub enum Fork {
    /// Nodes have seen both certificates, and have halted.
    Proven(SafetyViolation),
    /// The nodes' commits conflict, but no node has both certificates, so the nodes keep running.
    /// The string describes the conflict.
    Unproven(String),
}

impl Fork {
    /// The fork that these nodes showed when they were reached, if there is one.
    pub async fn among(peers: &[&ReachablePeer]) -> Option<Self> {
        if let Some(violation) = SafetyViolation::find(peers.iter().map(|peer| &peer.status)) {
            return Some(Self::Proven(violation));
        }
        let nodes = Vec::from_iter(peers.iter().map(|peer| (&peer.client, &peer.status)));
        conflicts::find_among(&nodes).await.map(Self::Unproven)
    }

    /// Finds a fork from the statuses alone, without further requests. This cannot compare final
    /// blocks of different heights.
    pub(crate) fn find(statuses: &[&Status]) -> Option<Self> {
        let proven = SafetyViolation::find(statuses.iter().copied()).map(Self::Proven);
        proven.or_else(|| conflicts::find(statuses.iter().copied()).map(Self::Unproven))
    }

    /// The height of the two blocks. Without a proof it is unknown, because nodes report only their
    /// latest commits.
    pub const fn height(&self) -> Option<Height> {
        match self {
            Self::Proven(violation) => Some(violation.proof.height),
            Self::Unproven(_) => None,
        }
    }

    /// Advice on how to resume the chain.
    pub const fn remedy(&self) -> &'static str {
        match self {
            Self::Proven(_) => {
                "`synod switch --at BLOCK --yes` goes on from one side, and drops the other"
            }
            // A commit without a certificate is on no node's chain.
            Self::Unproven(_) => {
                "`synod switch --at BLOCK --yes` goes on from a block in `synod chain --tree`"
            }
        }
    }

    /// The fork as an error that includes the remedy.
    pub(crate) fn error(&self) -> LocalnetError {
        match self {
            Self::Proven(violation) => violation.error(),
            Self::Unproven(conflict) => {
                LocalnetError::Check { what: format!("{conflict}; {}", self.remedy()) }
            }
        }
    }
}
