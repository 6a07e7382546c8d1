//! The mapping between the validators of a chain and the nodes that have their keys.

use synod_consensus::engine::ValidatorId;
use synod_ledger::Validator;
use synod_node::net::peer_of;

use crate::description::NodeId;
use crate::description::nodes::Nodes;

/// The node of each validator. It is empty if the engine has no validators.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Validators(Vec<Option<NodeId>>);

impl Validators {
    /// Finds the nodes that have the keys of a genesis's validators.
    pub(crate) fn by_keys(validators: &[Validator], nodes: &Nodes) -> Self {
        let node_of = |it: &Validator| nodes.find_id(&peer_of(&it.key.0.0)?.to_string());
        Self(validators.iter().map(node_of).collect())
    }

    /// The names of the genesis validators that have no node.
    pub(crate) fn missing(&self, validators: &[Validator]) -> Vec<String> {
        let missing = validators.iter().zip(&self.0).filter(|(_, node)| node.is_none());
        missing.map(|(validator, _)| validator.name.clone()).collect()
    }

    /// Makes the first `count` nodes the validators, as a new genesis does.
    pub(crate) fn first(count: usize, nodes: &Nodes) -> Self {
        Self(
            NodeId::all().take(count).map(|index| nodes.contains(index).then_some(index)).collect(),
        )
    }

    /// The number of validators.
    pub const fn count(&self) -> usize {
        self.0.len()
    }

    /// Whether there are no validators.
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The indices of the validators' nodes, in the order of the validators.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.0.iter().copied().flatten().collect()
    }

    /// The index of a validator's node.
    pub fn node_of(&self, id: ValidatorId) -> Option<NodeId> {
        *self.0.get(usize::from(id.0))?
    }

    /// The validator whose key a node has.
    pub fn id_of(&self, index: NodeId) -> Option<ValidatorId> {
        self.0.iter().position(|node| *node == Some(index)).map(|id| ValidatorId(id as u8))
    }

    /// Whether a node is a validator.
    pub fn contains(&self, index: NodeId) -> bool {
        self.id_of(index).is_some()
    }
}
