//! The eras in the journal. The genesis stores each era's engine and validators, so the journal
//! records only which era the network is in, and the other settings that a switch can change.

use serde::{Deserialize, Serialize};
use synod_consensus::PaymentRoute;
use synod_ledger::{ChainId, Genesis};
use synod_node::config::load_genesis;

use super::{Entry, journal_file, read_lines};
use crate::description::{Description, NodeId};
use crate::error::LocalnetError;
use crate::folder::actual_settings;
use crate::folder::clock::now_unix_ms;
use crate::network::Network;

/// The journal's record of an era.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct EraNote {
    pub(crate) id: ChainId,
    payments: Option<PaymentRoute>,
    /// The indices of the Byzantine nodes, with their behaviours.
    adversaries: Vec<(NodeId, String)>,
}

/// The network in one of its eras, with all nodes that it ever had.
pub(crate) struct EraState {
    pub(crate) genesis: Genesis,
    pub(crate) description: Description,
}

/// Records the current era, if it differs from the last one recorded.
pub(super) fn note_era(network: &Network) -> Result<(), LocalnetError> {
    // A damaged genesis is not an error here, so that a reset can replace it.
    let Ok(genesis) = load_genesis(&network.genesis_path()) else { return Ok(()) };
    let era = EraNote::of(network.description(), &genesis);
    let last =
        read_lines(&journal_file(network))?.into_iter().rev().find_map(|entry| match entry {
            Entry::Era { era, .. } => Some(era.id),
            _ => None,
        });
    if last == Some(era.id) {
        return Ok(());
    }
    super::append(network, &Entry::Era { time_unix_ms: now_unix_ms(), era })
}

/// Records that the user has chosen the block on which an era builds.
pub(crate) fn note_chosen_terminal(
    network: &Network,
    chosen_era: ChainId,
) -> Result<(), LocalnetError> {
    super::append(network, &Entry::Chosen { chosen_era })
}

impl EraNote {
    pub(crate) fn of(description: &Description, genesis: &Genesis) -> Self {
        let nodes = description.nodes.iter();
        Self {
            id: genesis.era_id(),
            payments: description.chain.payments,
            adversaries: nodes
                .filter_map(|(index, it)| Some((index, it.adversary.clone()?)))
                .collect(),
        }
    }

    /// The era's number, or `None` if reverting to a snapshot has removed the era from the genesis.
    pub(crate) fn number_in(&self, genesis: &Genesis) -> Option<u32> {
        let is_known = self.id == genesis.era_id() || genesis.is_past(self.id);
        is_known.then(|| genesis.era_number_of(self.id))
    }

    /// Reconstructs the network of this era from its `present` description. `genesis` must contain
    /// the era.
    pub(crate) fn state(&self, present: &Description, genesis: &Genesis) -> EraState {
        let genesis = genesis.until_era(genesis.era_number_of(self.id));
        let mut description = present.clone();
        description.nodes = present.nodes.ever().map(|(_, node)| node.clone()).collect();
        description.chain.payments = self.payments;
        for (index, node) in description.nodes.iter_mut() {
            let noted = self.adversaries.iter().find(|(other, _)| *other == index);
            node.adversary = noted.map(|(_, behaviour)| behaviour.clone());
        }
        EraState { description: actual_settings::with_genesis(&description, &genesis), genesis }
    }
}
