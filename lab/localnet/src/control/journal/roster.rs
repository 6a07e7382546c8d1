//! The nodes of a network at one point in its journal.
//!
//! The journal records whole rosters, not differences. A change that is interrupted and then
//! completed by another command is therefore recorded only once.

use serde::{Deserialize, Serialize};
use synod_ledger::Address;

use crate::description::{Description, Node, NodeId};

/// The nodes of a network, with the settings that can change while they run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Roster {
    pub(crate) members: Vec<Member>,
    pub(crate) index_server: NodeId,
}

/// A node of a [`Roster`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) index: NodeId,
    pub(crate) hash_rate: u64,
    pub(crate) miner: Address,
}

impl Roster {
    pub(crate) fn of(description: &Description) -> Self {
        let member = |(index, node): (NodeId, &Node)| Member {
            index,
            hash_rate: description.hash_rate(index),
            miner: node.miner,
        };
        Self {
            members: description.nodes.iter().map(member).collect(),
            index_server: description.index_server(),
        }
    }

    pub(crate) fn get(&self, index: NodeId) -> Option<&Member> {
        self.members.iter().find(|member| member.index == index)
    }

    pub(crate) fn has(&self, index: NodeId) -> bool {
        self.get(index).is_some()
    }

    pub(crate) fn indices(&self) -> Vec<NodeId> {
        self.members.iter().map(|member| member.index).collect()
    }

    /// The indices of the nodes that are in this roster but not in `other`.
    pub(crate) fn without(&self, other: &Self) -> Vec<NodeId> {
        self.indices().into_iter().filter(|index| !other.has(*index)).collect()
    }
}

/// The states of one node in these rosters.
pub(crate) fn states_of<'a>(rosters: &[&'a Roster], index: NodeId) -> Vec<&'a Member> {
    rosters.iter().filter_map(|roster| roster.get(index)).collect()
}
