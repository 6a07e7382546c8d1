//! What a validator has committed beyond its chain.

use serde::{Deserialize, Serialize};
use synod_consensus::Replica;
use utoipa::ToSchema;

use super::FinalBlock;

/// What a validator of an ordering protocol knows of commits that its chain does not show.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CommitsInfo {
    /// The blocks after the tip that it has committed, and that wait for their certificates.
    pub uncertified: Vec<FinalBlock>,
    /// The first conflicting commits that it has found since its start, as text for users. They
    /// violate safety, but do not stop the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflict: Option<String>,
}

impl CommitsInfo {
    /// `None` if there is nothing to tell.
    #[inline] // A node calls this for each query.
    pub fn of(replica: &Replica) -> Option<Self> {
        let decided = replica.decided().into_iter();
        let info = Self {
            uncertified: decided
                .map(|it| FinalBlock { id: it.id(), height: it.height() })
                .collect(),
            conflict: replica.commit_conflict().map(str::to_owned),
        };
        (info != Self::default()).then_some(info)
    }
}
