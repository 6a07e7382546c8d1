//! The mapping between the validators of a simulated chain and the nodes that have their keys.

use std::sync::Arc;

use synod_consensus::Chain;
use synod_consensus::engine::ValidatorId;
use synod_machine::PeerId;

/// The node of each validator in one era. The genesis of a scenario names its first nodes, and a
/// switch any. A twin's copy is not in the mapping.
#[derive(Clone, Debug)]
pub struct ValidatorNodes {
    count: usize,
    /// The nodes in ascending order, unless they are the first.
    listed: Option<Arc<[PeerId]>>,
}

impl ValidatorNodes {
    /// The validators of a chain in its first era.
    pub(crate) fn first(chain: &Chain) -> Self {
        Self { count: chain.genesis().engine.validators().len(), listed: None }
    }

    pub(crate) fn listed(nodes: Vec<PeerId>) -> Self {
        assert!(nodes.is_sorted(), "validators are in the order of their nodes");
        Self { count: nodes.len(), listed: Some(nodes.into()) }
    }

    /// The number of validators; 0 if the engine has none.
    pub const fn count(&self) -> usize {
        self.count
    }

    /// The validators' nodes, in the order of the validators.
    pub fn nodes(&self) -> impl Iterator<Item = PeerId> + use<> {
        let mapping = self.clone();
        (0..self.count).map(move |index| mapping.node_of(ValidatorId(index as u8)))
    }

    /// The node of a validator.
    pub fn node_of(&self, id: ValidatorId) -> PeerId {
        self.listed.as_ref().map_or(PeerId(id.0.into()), |nodes| nodes[usize::from(id.0)])
    }

    /// The validator whose key a node has.
    pub fn id_of(&self, peer: PeerId) -> Option<ValidatorId> {
        let index = match &self.listed {
            Some(nodes) => nodes.binary_search(&peer).ok()?,
            None => peer.0 as usize,
        };
        (index < self.count).then_some(ValidatorId(index as u8))
    }

    /// Whether a node is a validator.
    pub fn contains(&self, peer: PeerId) -> bool {
        self.id_of(peer).is_some()
    }
}
