//! The mapping between the validators of a simulated chain and the nodes that have their keys.

use synod_consensus::Chain;
use synod_consensus::engine::ValidatorId;
use synod_machine::PeerId;

/// The node of each validator. The genesis of a scenario names its first nodes, which no code that
/// runs or checks a network may assume. A twin's copy is not in the mapping.
#[derive(Clone, Copy, Debug)]
pub struct ValidatorNodes {
    count: u32,
}

impl ValidatorNodes {
    pub(crate) fn of(chain: &Chain) -> Self {
        Self { count: chain.genesis().engine.validators().len() as u32 }
    }

    /// The number of validators; 0 if the engine has none.
    pub const fn count(self) -> usize {
        self.count as usize
    }

    /// The validators' nodes, in the order of the validators.
    pub fn nodes(self) -> impl Iterator<Item = PeerId> {
        (0..self.count).map(PeerId)
    }

    /// The node of a validator.
    pub fn node_of(self, id: ValidatorId) -> PeerId {
        PeerId(id.0.into())
    }

    /// The validator whose key a node has.
    pub fn id_of(self, peer: PeerId) -> Option<ValidatorId> {
        self.contains(peer).then_some(ValidatorId(peer.0 as u8))
    }

    /// Whether a node is a validator.
    pub const fn contains(self, peer: PeerId) -> bool {
        peer.0 < self.count
    }
}
