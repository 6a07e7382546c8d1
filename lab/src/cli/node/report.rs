//! What `synod node add` and `synod node set` say about a node.

use serde::Serialize;
use synod_consensus::engine::Makers;
use synod_localnet::description::NodeId;
use synod_localnet::network::Network;
use synod_localnet::search::census::MovedRecords;
use synod_node::config::format_hash_rate;

/// A node that was added or changed.
#[derive(Debug, Serialize)]
pub(super) struct NodeReport {
    pub(super) name: String,
    peer_id: String,
    pub(super) api: String,
    light: bool,
    /// The wallet or address for which it mines or mints.
    miner: Option<String>,
    /// Its hashes per second, under proof of work.
    hash_rate: Option<u64>,
    pub(super) machine: Option<String>,
    /// Its height when it had caught up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) height: Option<u64>,
}

impl NodeReport {
    pub(super) fn of_each(network: &Network, indices: &[NodeId]) -> Vec<Self> {
        let description = network.description();
        let consensus = description.chain.consensus;
        let report = |&index: &NodeId| {
            let node = &description.nodes[index];
            let makes_blocks = !node.light && !consensus.has_validators();
            let mines = makes_blocks && consensus.makers() == Makers::Miners;
            Self {
                name: node.name.clone(),
                peer_id: node.peer_id.clone(),
                api: node.api_address(),
                light: node.light,
                miner: makes_blocks.then(|| node.wallet()),
                hash_rate: mines.then(|| description.hash_rate(index)),
                machine: node.place.as_ref().map(|place| place.machine.clone()),
                height: None,
            }
        };
        indices.iter().map(report).collect()
    }

    /// What the node does, as the rest of a sentence.
    pub(super) fn role(&self, network: &Network) -> String {
        match (&self.miner, self.hash_rate) {
            (None, _) if self.light => "is a light client".to_owned(),
            (None, _) => "follows the validators".to_owned(),
            (Some(miner), None) => format!("mints with any stake that {miner} locks"),
            (Some(miner), Some(_)) if network.description().is_on_demand() => {
                format!("mines on demand for {miner}")
            }
            (Some(_), Some(0)) => "does not mine".to_owned(),
            (Some(miner), Some(rate)) => {
                format!("mines for {miner} at {} hashes/s", format_hash_rate(rate))
            }
        }
    }
}

/// The names of these nodes.
pub(super) fn names(network: &Network, indices: &[NodeId]) -> Vec<String> {
    indices.iter().map(|index| network.nodes()[*index].name.clone()).collect()
}

/// Says how many records of a DHT a change of the nodes has moved.
pub(super) fn moved_line(count: &MovedRecords) -> String {
    let records = synod_text::counted(count.records, "provider record");
    format!("{}: {} of {records} moved", count.overlay.label(), count.moved)
}
