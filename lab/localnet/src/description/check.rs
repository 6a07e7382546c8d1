//! Checks that real nodes can run a network.

use std::time::Duration;

use synod_consensus::engine::Makers;
use synod_dht::OverlayKind;
use synod_dht::overlay::Quorum;
use synod_ledger::{Address, STAKE_BLOCK_TIME_MIN_MS, VALIDATORS_MIN};
use synod_node::config::{GRINDER, MULTI_MINTER, SABOTEUR, SELFISH_MINER};
use synod_scenario::network::link_model;

use crate::description::pace::Feature;
use crate::description::settings::{NODES_MAX, Replacing, Transport};
use crate::description::{Description, NodeId, links_between};
use crate::error::LocalnetError;

impl Description {
    /// Returns a warning if the default would make all full nodes validators, but there are too
    /// many.
    pub fn validators_warning(&self) -> Option<String> {
        let is_default = self.chain.consensus.has_validators() && self.chain.validators_wanted == 0;
        let founders = self.nodes.values().filter(|node| !node.light && !node.is_added);
        synod_scenario::config::validator_limit_warning(founders.count(), "--validators")
            .filter(|_| is_default)
    }

    /// Checks a new or changed network. Errors name the settings that are wrong.
    pub fn check(&self) -> Result<(), LocalnetError> {
        let setting = |name, expected| Err(LocalnetError::Setting { name, expected });
        check_counts(self.nodes.count(), self.nodes.light().len())?;
        check_block_time(self.chain.block_time)?;
        self.check_features()?;
        self.check_engine()?;
        self.check_adversaries()?;
        self.check_seed_and_ports()?;
        self.check_regions()?;
        self.check_replacing()?;
        self.check_dht()?;
        self.check_gossip_keeps_links()?;
        self.check_overlay_params()?;
        let mut names: Vec<&str> =
            self.chain.wallets.iter().map(|wallet| wallet.name.as_str()).collect();
        names.sort();
        if names.windows(2).any(|pair| pair[0] == pair[1]) {
            return setting("wallets", "two wallets have the same name; rename one");
        }
        names.into_iter().try_for_each(check_name)
    }

    fn check_dht(&self) -> Result<(), LocalnetError> {
        let setting = |name, expected| Err(LocalnetError::Setting { name, expected });
        if self.overlays.replicas.is_some_and(|count| !(1..=Quorum::REPLICAS_MAX).contains(&count))
        {
            return setting("replicas", "it must be from 1 to 20");
        }
        if self.overlays.replicas.is_some()
            && self.overlays.missing_reader("replicas", self.deployment.gossip).is_some()
        {
            return setting(
                "replicas",
                "it applies to chord and kademlia-lab; add one of them with `--dht`",
            );
        }
        if !self.overlays.defences.is_empty()
            && !self.overlays.dht.contains(&OverlayKind::KademliaLab)
        {
            return setting(
                "defences",
                "only kademlia-lab has them; add it with `--dht`, or use `--defences none`",
            );
        }
        Ok(())
    }

    /// Checks that the engine can run this network.
    fn check_engine(&self) -> Result<(), LocalnetError> {
        let setting = |name, expected| Err(LocalnetError::Setting { name, expected });
        let validators = self.validators.count();
        // An existing chain may have more validators than full nodes: a snapshot can restore an era
        // with a validator whose node was removed.
        let has_room = validators <= self.chain.consensus.about().validators_max()
            && (validators <= self.nodes.full().len() || !self.chain.id.is_empty())
            && self.validators.nodes().iter().all(|index| !self.nodes[*index].light);
        let engine = self.chain.consensus.engine();
        match engine.makers() {
            _ if engine.is_plugin() && !has_room => setting(
                "validators",
                "there can be at most 255 validators, and each must be a full node; change \
                 `--validators` or `--nodes`",
            ),
            _ if engine.is_plugin() => engine
                .check(&self.chain.params, validators)
                .map_err(|error| LocalnetError::InvalidRequest { message: error.to_string() }),
            Makers::Validators if !has_room || validators < VALIDATORS_MIN => setting(
                "validators",
                "pbft needs from 4 to 128 validators, and each must be a full node; change \
                 `--validators` or `--nodes`",
            ),
            Makers::Stakers
                if self.chain.block_time.as_millis() < u128::from(STAKE_BLOCK_TIME_MIN_MS) =>
            {
                setting(
                    "block_time",
                    "proof of stake needs 2s or more, because stakers have one attempt per second",
                )
            }
            _ => self.chain_config().map(drop),
        }
    }

    fn check_replacing(&self) -> Result<(), LocalnetError> {
        let Replacing::Nodes(names) = &self.deployment.replace_by_fee else { return Ok(()) };
        match names.iter().find(|name| self.nodes.ever().all(|(_, node)| node.name != **name)) {
            Some(name) => Err(LocalnetError::InvalidRequest {
                message: format!("`--replace-by-fee`: there is no node `{name}`"),
            }),
            None => Ok(()),
        }
    }

    fn check_regions(&self) -> Result<(), LocalnetError> {
        let Some(links) = links_between(self.deployment.regions.clone()) else { return Ok(()) };
        if self.deployment.transport != Transport::Tcp {
            return Err(LocalnetError::Setting {
                name: "regions",
                expected: "only links over TCP have latencies; use `--transport tcp`",
            });
        }
        match link_model(&links, 0, |_| unreachable!("the regions are built in")) {
            Ok(_) => Ok(()),
            Err(error) => Err(LocalnetError::InvalidRequest {
                message: format!(
                    "`regions`: {error}; for a file with latencies, use `--scenario` with \
                     `links.regions`"
                ),
            }),
        }
    }

    /// Checks that the pace and the engine allow what the network has.
    fn check_features(&self) -> Result<(), LocalnetError> {
        for (name, feature, is_used) in [
            ("consensus", Feature::BlocksOnDemand, self.is_on_demand()),
            ("light", Feature::LightClients, !self.nodes.light().is_empty()),
            ("prune", Feature::Pruning, self.deployment.prune),
            (
                "adversaries",
                Feature::Adversaries,
                self.nodes.values().any(|it| it.adversary.is_some()),
            ),
        ] {
            if is_used && let Some(expected) = self.refusal(feature) {
                return Err(LocalnetError::Setting { name, expected });
            }
        }
        Ok(())
    }

    fn check_seed_and_ports(&self) -> Result<(), LocalnetError> {
        let setting = |name, expected| Err(LocalnetError::Setting { name, expected });
        if self.deployment.seed.is_some_and(|seed| i64::try_from(seed).is_err()) {
            return setting("play.seed", "it must be from 0 to 9223372036854775807");
        }
        match self.deployment.first_api_port {
            Some(port)
                if usize::from(port) + self.nodes.index_end() > usize::from(u16::MAX) + 1
                    || port == 0 =>
            {
                setting(
                    "play.api_port",
                    "the nodes take consecutive ports from this one, and all must be from 1 to \
                     65535",
                )
            }
            Some(_) | None => Ok(()),
        }
    }

    fn check_adversaries(&self) -> Result<(), LocalnetError> {
        for node in self.nodes.values() {
            if let Some(behaviour) = &node.adversary {
                self.check_adversary(&node.name, behaviour)?;
            }
        }
        Ok(())
    }

    /// Checks that there is a node with this name, and that it can have this behaviour.
    pub(crate) fn check_adversary(&self, name: &str, behaviour: &str) -> Result<(), LocalnetError> {
        let index = self.nodes.find(name);
        if behaviour == SABOTEUR && index.is_some() {
            if self.overlays.dht.is_empty() && self.overlays.search.is_empty() {
                return Err(LocalnetError::Setting {
                    name: "dht",
                    expected: "a saboteur needs an overlay to attack; add `--dht` or `--search`",
                });
            }
            return Ok(());
        }
        let about = self.chain.consensus.about();
        let makers = self.makers();
        if !index.is_some_and(|index| makers.contains(&index)) {
            let expected = format!("the {} {}", about.makers().name(), self.names_of(&makers));
            return Err(LocalnetError::Adversary { expected, got: name.to_owned() });
        }
        let behaviours: &[&str] = match about.makers() {
            Makers::Miners => &[SELFISH_MINER],
            Makers::Stakers => &[GRINDER, MULTI_MINTER],
            _ => about.adversaries(),
        };
        if !behaviours.contains(&behaviour) {
            let expected = behaviours.join(", ");
            return Err(LocalnetError::Adversary { expected, got: behaviour.to_owned() });
        }
        Ok(())
    }

    /// The names of these nodes, such as `peer2 to peer4, peer6`.
    fn names_of(&self, indices: &[NodeId]) -> String {
        let name = |index: NodeId| &self.nodes[index].name;
        let ranges = indices.chunk_by(|one, next| one.0 + 1 == next.0).map(|range| match *range {
            [first, .., last] => format!("{} to {}", name(first), name(last)),
            _ => name(range[0]).clone(),
        });
        Vec::from_iter(ranges).join(", ")
    }
}

/// Checks the target time between blocks.
pub(crate) fn check_block_time(time: Duration) -> Result<(), LocalnetError> {
    if (Duration::from_millis(100)..=Duration::from_secs(86_400)).contains(&time) {
        return Ok(());
    }
    Err(LocalnetError::Setting { name: "block_time", expected: "it must be from 100ms to 24h" })
}

/// Checks the number of nodes, and how many of them are light clients.
pub(crate) fn check_counts(nodes: usize, light: usize) -> Result<(), LocalnetError> {
    let setting = |name, expected| Err(LocalnetError::Setting { name, expected });
    if nodes == 0 || nodes > NODES_MAX {
        return setting("nodes", "a network must have from 1 to 500 nodes");
    }
    if light >= nodes {
        return setting(
            "light",
            "at least one node must store the blocks; use fewer light clients than `nodes`",
        );
    }
    Ok(())
}

/// The maximum length of a wallet's name, in bytes.
const NAME_BYTES_MAX: usize = 32;

/// Checks a wallet's name. The name is also a file name, and must not look like an address.
pub(crate) fn check_name(name: &str) -> Result<(), LocalnetError> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    let is_valid = !name.is_empty() && name.len() <= NAME_BYTES_MAX && name.bytes().all(is_plain);
    if is_valid && name.parse::<Address>().is_err() {
        return Ok(());
    }
    Err(LocalnetError::WalletName { name: name.to_owned() })
}
