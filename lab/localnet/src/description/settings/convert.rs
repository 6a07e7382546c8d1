//! Converts between settings and the description of a network.
//!
//! Settings count only the nodes that a network was created with, even if some were removed since.
//! The command that created a network therefore still works after the network has grown or shrunk.

use synod_ledger::OTHER_VALIDATORS_MAX;
use synod_scenario::config::{expand_stakes, takes_stakes};

use super::{PlaySettings, Settings};
use crate::description::chain::ChainDescription;
use crate::description::check::check_counts;
use crate::description::links::neighbours_in;
use crate::description::nodes::{Node, Nodes};
use crate::description::validators::Validators;
use crate::description::{Deployment, Description, NodeId, Overlays};
use crate::error::LocalnetError;

impl Settings {
    /// Checks the settings, and describes a new network that has them.
    pub fn describe(&self) -> Result<Description, LocalnetError> {
        check_counts(self.nodes, self.light)?;
        let graph = self.topology.as_ref().map(|it| it.graph(self.nodes)).transpose()?;
        let node = |index| Node {
            light: self.is_light(index),
            neighbours: graph.as_ref().map(|graph| neighbours_in(graph, index)),
            ..Node::new(index)
        };
        let mut description =
            self.describe_with(NodeId::all().take(self.nodes).map(node).collect());
        description.take_adversaries(self)?;
        description.check_relays()?;
        Ok(description)
    }

    /// The chain, before it has a genesis.
    pub fn chain(&self) -> ChainDescription {
        let mut chain = ChainDescription {
            id: String::new(),
            resets: 0,
            era: 1,
            is_always_private: false,
            protocol: None,
            pace: self.play().mine,
            validators_wanted: self.validators,
            name: self.name.clone(),
            consensus: self.consensus,
            params: self.params.clone(),
            block_time: self.block_time,
            slasher: self.slasher,
            lottery: self.lottery,
            stake: self.stake,
            retarget_window: self.retarget_window,
            payments: self.payments,
            ledger: self.ledger.clone(),
            wallets: self.wallets.clone(),
        };
        if takes_stakes(self.consensus.about()) {
            let full = self.nodes.saturating_sub(self.light);
            let count =
                if self.consensus.has_validators() { chain.validators_among(full) } else { full };
            // An invalid formula stays a string, which the network's check then refuses.
            let _ = expand_stakes(&mut chain.params, count);
        }
        chain
    }

    /// The overlays.
    pub fn overlays(&self) -> Overlays {
        Overlays {
            dht: self.dht.clone(),
            replicas: self.replicas,
            defences: self.defences.clone(),
            search: self.search.clone(),
            params: self.overlay.clone(),
            ..Overlays::default()
        }
    }

    /// Describes a network with these settings and nodes, without checking it.
    pub(crate) fn describe_with(&self, nodes: Nodes) -> Description {
        // Cap the count at one above the maximum, which is enough for the check to refuse it.
        let validator_count = self.validator_count().min(OTHER_VALIDATORS_MAX + 1);
        Description {
            chain: self.chain(),
            overlays: self.overlays(),
            deployment: self.deployment(),
            validators: Validators::first(validator_count, &nodes),
            nodes,
            has_scenario: false,
        }
    }

    /// Whether the settings make the node with this index a light client.
    pub(crate) fn is_light(&self, NodeId(index): NodeId) -> bool {
        (self.nodes.saturating_sub(self.light)..self.nodes).contains(&index)
    }

    pub(crate) fn validator_count(&self) -> usize {
        self.chain().validators_among(self.nodes.saturating_sub(self.light))
    }

    fn deployment(&self) -> Deployment {
        Deployment {
            transport: self.transport,
            topology: self.topology.clone(),
            gossip: self.gossip,
            regions: self.regions.clone(),
            replace_by_fee: self.replace_by_fee.clone(),
            prune: self.prune,
            hash_rate: self.hash_rate,
            seed: self.play().seed,
            first_api_port: self.play().api_port,
        }
    }
}

impl Default for ChainDescription {
    fn default() -> Self {
        Settings::default().chain()
    }
}

impl Description {
    /// Converts the description to settings, leaving out what settings cannot express.
    pub fn settings(&self) -> Settings {
        let Self { chain, overlays, deployment, nodes, .. } = self.clone();
        let founders = nodes.founder_count();
        let adversary = |(_, node): (_, &Node)| Some((node.name.clone(), node.adversary.clone()?));
        let mut settings = Settings {
            nodes: founders,
            light: (0..founders).rev().take_while(|index| nodes[NodeId(*index)].light).count(),
            adversaries: nodes.ever().filter_map(adversary).collect(),
            validators: chain.validators_wanted,
            name: chain.name,
            consensus: chain.consensus,
            params: chain.params,
            block_time: chain.block_time,
            slasher: chain.slasher,
            lottery: chain.lottery,
            stake: chain.stake,
            retarget_window: chain.retarget_window,
            payments: chain.payments,
            ledger: chain.ledger,
            wallets: chain.wallets,
            dht: overlays.dht,
            replicas: overlays.replicas,
            defences: overlays.defences,
            search: overlays.search,
            overlay: overlays.params,
            transport: deployment.transport,
            topology: deployment.topology,
            gossip: deployment.gossip,
            regions: deployment.regions,
            replace_by_fee: deployment.replace_by_fee,
            prune: deployment.prune,
            hash_rate: deployment.hash_rate,
            play: None,
        };
        settings.set_play(PlaySettings {
            mine: chain.pace,
            seed: deployment.seed,
            api_port: deployment.first_api_port,
        });
        settings
    }

    /// Like [`with_settings`](Self::with_settings), for settings that a user has chosen. If `light`
    /// equals the current number of light clients, no node changes its kind.
    pub(crate) fn with_chosen(&self, mut new: Settings) -> Result<Self, LocalnetError> {
        if new.light == self.nodes.values().filter(|node| node.light).count() {
            new.light = self.settings().light;
        }
        self.with_settings(&new)
    }

    /// The same network with the settings `new`. Settings that determine the genesis cannot change.
    /// The network keeps its nodes, and each node keeps its own hash rate. `new.nodes` may be the
    /// current or the original number of nodes.
    pub fn with_settings(&self, new: &Settings) -> Result<Self, LocalnetError> {
        let old = self.settings();
        let mut new = new.clone();
        if new.nodes == self.nodes.count() {
            new.nodes = old.nodes;
        }
        let mut checked = old.check_change(&new);
        if let Err(LocalnetError::Contradiction { is_switched, .. }) = &mut checked {
            *is_switched = self.chain.era > 1;
        }
        checked?;
        let mut changed = self.clone();
        changed.chain = ChainDescription {
            id: changed.chain.id,
            resets: changed.chain.resets,
            era: changed.chain.era,
            is_always_private: changed.chain.is_always_private,
            protocol: changed.chain.protocol,
            ..new.chain()
        };
        let has_same_servers = new.overlay.get("servers") == old.overlay.get("servers");
        changed.overlays = Overlays {
            index_server: changed.overlays.index_server.filter(|_| has_same_servers),
            round_ms: changed.overlays.round_ms,
            ..new.overlays()
        };
        changed.deployment = new.deployment();
        if changed.deployment.first_api_port != self.deployment.first_api_port {
            for (index, node) in changed.nodes.iter_mut() {
                node.api_port = changed.deployment.api_port(index).unwrap_or(node.api_port);
            }
        }
        if new.light != old.light {
            for index in NodeId::all().take(new.nodes) {
                changed.nodes[index].light = new.is_light(index);
            }
            changed.check_relays()?;
        }
        changed.take_adversaries(&new)?;
        Ok(changed)
    }

    /// Gives the nodes the behaviours that the settings name, and checks the result.
    fn take_adversaries(&mut self, settings: &Settings) -> Result<(), LocalnetError> {
        let mut unknown = settings.adversaries.clone();
        for index in NodeId::all().take(self.nodes.index_end()) {
            let node = &mut self.nodes[index];
            node.adversary = unknown.remove(&node.name);
        }
        self.check()?;
        unknown.iter().try_for_each(|(name, behaviour)| self.check_adversary(name, behaviour))
    }
}
