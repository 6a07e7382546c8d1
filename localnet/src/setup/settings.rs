//! The settings of a local network: the format of `--config`, and of the section `settings` in
//! `net.toml`. Every setting has a default. To create a network, they are converted to a scenario
//! and a deployment.

mod actual;
mod consensus;
mod recording;
mod scenario;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_collections::SharedSort;
use synod_consensus::PaymentRoute;
use synod_consensus::engine::Makers;
use synod_dht::overlay::Quorum;
use synod_ledger::{Amount, EngineFields, LedgerParams, Lottery, RulesVersion, VALIDATORS_MAX};
use synod_machine::Bytes;
pub use synod_node::config::GossipKind as Gossip;
use synod_node::config::{
    ConfigError, Defence, DhtKind, GRINDER, MULTI_MINTER, MineWhen, SABOTEUR, SELFISH_MINER,
    SearchKind,
};
use synod_scenario::{input, real};
use synod_sim::model::Links;
use synod_text::duration::DurationForm;

pub use self::consensus::Consensus;
use crate::error::LocalnetError;
use crate::setup::files;

/// The maximum number of nodes of a network. Each needs about 40 MB of memory.
pub const NODES_MAX: usize = real::PEERS_MAX;

/// The transport of the nodes' connections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Transport {
    /// TCP and QUIC.
    Both,
    /// QUIC only. Its links cannot have delays, losses or bandwidth limits.
    Quic,
    /// TCP only. It supports all faults.
    #[default]
    Tcp,
}

/// The settings of a network.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// The network's name, which is part of the genesis.
    pub name: String,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of light clients, which store only headers. They are the last nodes.
    pub light: usize,
    /// Whether the full nodes delete old blocks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub prune: bool,
    /// The number of validators, which are the first nodes. 0 means all full nodes, but at
    /// most 128.
    pub validators: usize,
    /// The consensus protocol.
    pub consensus: Consensus,
    /// The hashes per second of each node, such as `50k`; 0 disables mining.
    #[serde(with = "hash_rate")]
    pub hash_rate: u64,
    /// The target time between blocks, such as `2s`.
    #[serde(with = "duration")]
    pub block_time: Duration,
    /// Whether a staker that signs two blocks at the same height loses its stake (proof of stake
    /// only).
    pub slasher: bool,
    /// From which seed stakes draw (proof of stake only).
    pub lottery: Lottery,
    /// Each node's stake in the genesis, in coins (proof of stake only).
    #[serde(with = "coins")]
    pub stake: Amount,
    /// The number of blocks that the difficulty adjustment (LWMA) considers; 0 disables it.
    pub retarget_window: u32,
    /// The transport of connections.
    pub transport: Transport,
    /// Regions of Amazon Web Services, which the nodes take in turn. Links get their latencies.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub regions: Vec<String>,
    /// The gossip protocol for blocks and transactions.
    pub gossip: Gossip,
    /// How transactions reach those who make blocks. `None` leaves it to the engine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payments: Option<PaymentRoute>,
    /// The distributed hash tables that all nodes join.
    pub dht: Vec<DhtKind>,
    /// The number of nodes that store a provider record in `chord` and `kademlia-lab`, from 1 to
    /// 20; 5 by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u8>,
    /// The defences of `kademlia-lab` against Sybils.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub defences: Vec<Defence>,
    /// The search protocols that all nodes join. The first node is the server of the central index.
    pub search: Vec<SearchKind>,
    /// The Byzantine validators, stakers or miners by node name, with their behaviour.
    pub adversaries: BTreeMap<String, String>,
    /// The parameters of the engine. Those that are left out have the engine's defaults.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub params: EngineFields,
    /// What a devnet with blocks on demand needs. Other networks have no such section.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub play: Option<PlaySettings>,
    /// The parameters of the ledger.
    pub ledger: LedgerSettings,
    /// The wallets with UTXOs in the genesis.
    pub wallets: Vec<WalletSettings>,
}

/// The file of `--config`.
#[derive(Clone, Debug)]
pub struct SettingsFile {
    /// Its settings, with defaults for those that it leaves out.
    pub settings: Settings,
    has_hash_rate: bool,
}

/// The settings of a devnet whose blocks are made on demand. Everybody may know
/// its keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PlaySettings {
    /// When blocks are made.
    pub mine: MineWhen,
    /// The seed of all keys. With the same seed, the same transactions have the same ids, and so
    /// have blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// The API's port of the first node. The others have the next ones. Without it, the ports are
    /// random.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub api_port: Option<u16>,
}

/// The parameters of the ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LedgerSettings {
    /// The initial block subsidy, in coins.
    #[serde(with = "coins")]
    pub subsidy: Amount,
    /// The number of blocks after which the subsidy halves.
    pub halving_interval: u64,
    /// The number of blocks before a coinbase may be spent.
    pub maturity: u64,
    /// The maximum block size, in bytes.
    pub block_bytes_max: u32,
    /// The minimum fee of a transaction, in coins.
    #[serde(with = "coins")]
    pub fee_min: Amount,
}

/// A wallet with UTXOs in the genesis.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WalletSettings {
    /// Its name.
    pub name: String,
    /// Its amount, in coins.
    #[serde(with = "coins")]
    pub amount: Amount,
    /// The number of outputs that this amount is split into.
    #[serde(default = "one")]
    pub coins: u32,
    /// Its secret key in hexadecimal, in a devnet with blocks on demand. By default, a new key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Bytes<32>>,
}

impl Default for Settings {
    fn default() -> Self {
        let wallet = |name: &str| WalletSettings {
            name: name.to_owned(),
            // Enough for many transactions; as much as 20 block subsidies.
            amount: Amount::from_coins(1_000),
            key: None,
            // The number of small transactions that a wallet can make before it must spend
            // unconfirmed change.
            coins: 100,
        };
        Self {
            name: "local".to_owned(),
            light: 0,
            prune: false,
            validators: 0,
            nodes: 5,
            consensus: Consensus::Pow,
            // The target follows from the rate, so a higher one gives the same lottery. One node
            // with the shortest block time still needs 200 hashes for a block.
            hash_rate: 2_000,
            block_time: Duration::from_secs(2),
            slasher: true,
            lottery: RulesVersion::NEWEST.lottery(),
            stake: Amount::from_coins(1_000), // The same amount as each wallet has.
            // Recommended by LWMA's author; two minutes with the default block time.
            retarget_window: 60,
            transport: Transport::Tcp, // Delays, losses and bandwidth limits need TCP.
            gossip: Gossip::Gossipsub, // Other libp2p programs support it.
            payments: None,
            regions: Vec::new(),
            dht: Vec::new(), // Overlays cost maintenance traffic, so they are optional.
            replicas: None,
            defences: Vec::new(),
            search: Vec::new(),
            adversaries: BTreeMap::new(),
            params: EngineFields::new(),
            play: None,
            ledger: LedgerSettings::default(),
            wallets: ["alice", "bob", "carol", "dave", "erin"].map(wallet).into(),
        }
    }
}

impl Default for PlaySettings {
    fn default() -> Self {
        Self { mine: MineWhen::Payments, seed: None, api_port: None }
    }
}

impl Default for LedgerSettings {
    fn default() -> Self {
        Self {
            subsidy: Amount::from_coins(50), // Bitcoin's first subsidy.
            // Total subsidies of 20 million UTXOs leave 1 million of Bitcoin's 21 million for the
            // genesis.
            halving_interval: 200_000,
            // Bitcoin has 100. In a local network, reorganisations deeper than ten occur only in
            // attacks.
            maturity: 10,
            block_bytes_max: 1 << 20, // Bitcoin's 1 MB: about 3,000 transactions per block.
            // 0.00001 coins: about 1 unit per byte of a small transaction, Bitcoin's default.
            fee_min: Amount(1_000),
        }
    }
}

impl LedgerSettings {
    /// The ledger parameters of the genesis.
    pub fn params(&self) -> LedgerParams {
        LedgerParams {
            subsidy: self.subsidy,
            halving_interval: self.halving_interval,
            maturity: self.maturity,
            block_bytes_max: self.block_bytes_max,
            fee_min: self.fee_min,
        }
    }
}

impl SettingsFile {
    /// Reads a settings file. Options may override it, so it is checked only when a network gets
    /// the settings.
    pub fn load(path: &Path) -> Result<Self, LocalnetError> {
        let bytes = input::read(path, input::SETTINGS_BYTES_MAX)
            .map_err(|source| ConfigError::Read { path: path.to_owned(), source })?;
        let text = files::decode(path, &bytes)?;
        input::check_nesting(&text).map_err(|error| LocalnetError::Toml {
            path: path.to_owned(),
            reason: error.to_string(),
        })?;
        let settings =
            synod_formats::from_toml(&text).map_err(|error| LocalnetError::toml(path, &error))?;
        let has_hash_rate =
            text.parse::<toml::Table>().is_ok_and(|table| table.contains_key("hash_rate"));
        Ok(Self { settings, has_hash_rate })
    }

    /// The settings for a new network, or for a `stored` one. That keeps its hash rate unless the
    /// file has one, because the target of its blocks was made for that rate.
    pub fn settings_for(&self, stored: Option<&Settings>) -> Settings {
        match stored {
            Some(stored) if !self.has_hash_rate => {
                Settings { hash_rate: stored.hash_rate, ..self.settings.clone() }
            }
            Some(_) | None => self.settings.clone(),
        }
    }
}

impl Settings {
    /// The number of full nodes, which are the first ones.
    pub const fn full_count(&self) -> usize {
        self.nodes.saturating_sub(self.light)
    }

    /// The number of validators; 0 if the engine has none.
    pub fn validator_count(&self) -> usize {
        match (self.consensus.has_validators(), self.validators) {
            (false, _) => 0,
            (true, 0) => self.full_count().min(VALIDATORS_MAX),
            (true, count) => count,
        }
    }

    /// Says so if all full nodes would be validators by default, but there are too many.
    pub fn validators_warning(&self) -> Option<String> {
        let is_default = self.consensus.has_validators() && self.validators == 0;
        synod_scenario::config::validator_limit_warning(self.full_count(), "--validators")
            .filter(|_| is_default)
    }

    /// Checks the settings of a new network.
    pub fn check(&self) -> Result<(), LocalnetError> {
        let setting = |name, expected| Err(LocalnetError::Setting { name, expected });
        if self.nodes == 0 || self.nodes > NODES_MAX {
            return setting("nodes", "a network must have from 1 to 500 nodes");
        }
        if self.light >= self.nodes {
            return setting(
                "light",
                "at least one node must store the blocks; use fewer light clients than `nodes`",
            );
        }
        if self.block_time < Duration::from_millis(100)
            || self.block_time > Duration::from_secs(86_400)
        {
            return setting("block_time", "it must be from 100ms to 24h");
        }
        self.check_engine()?;
        self.check_adversaries()?;
        self.check_play()?;
        self.check_regions()?;
        self.check_dht()?;
        let mut names: Vec<&str> = self.wallets.iter().map(|wallet| wallet.name.as_str()).collect();
        names.shared_sort();
        if names.windows(2).any(|pair| pair[0] == pair[1]) {
            return setting("wallets", "two wallets have the same name; rename one");
        }
        names.into_iter().try_for_each(crate::pay::wallets::check_name)
    }

    fn check_dht(&self) -> Result<(), LocalnetError> {
        let setting = |name, expected| Err(LocalnetError::Setting { name, expected });
        if self.replicas.is_some_and(|count| !(1..=Quorum::REPLICAS_MAX).contains(&count)) {
            return setting("replicas", "it must be from 1 to 20");
        }
        if self.replicas.is_some() && !self.has_own_dht() {
            return setting(
                "replicas",
                "it applies to chord and kademlia-lab; add one of them with `--dht`",
            );
        }
        if !self.defences.is_empty() && !self.dht.contains(&DhtKind::KademliaLab) {
            return setting(
                "defences",
                "only kademlia-lab has them; add it with `--dht`, or use `--defences none`",
            );
        }
        Ok(())
    }

    /// Whether the nodes join one of synod's own DHTs.
    pub fn has_own_dht(&self) -> bool {
        self.dht.iter().any(|kind| *kind != DhtKind::Kademlia)
    }

    fn check_regions(&self) -> Result<(), LocalnetError> {
        let Some(links) = links_between(self.regions.clone()) else { return Ok(()) };
        if self.transport != Transport::Tcp {
            return Err(LocalnetError::Setting {
                name: "regions",
                expected: "only links over TCP have latencies; use `--transport tcp`",
            });
        }
        match links.compile(0, |_| unreachable!("the regions are built in")) {
            Ok(_) => Ok(()),
            Err(error) => Err(LocalnetError::InvalidRequest {
                message: format!(
                    "`regions`: {error}; for a file with latencies, use `--scenario` with \
                     `links.regions`"
                ),
            }),
        }
    }

    fn check_play(&self) -> Result<(), LocalnetError> {
        let setting = |name, expected| Err(LocalnetError::Setting { name, expected });
        let Some(play) = &self.play else {
            return match self.wallets.iter().any(|wallet| wallet.key.is_some()) {
                true => setting(
                    "wallets.key",
                    "only a devnet with blocks on demand accepts a given key; remove the key, or \
                     add a section [play]",
                ),
                false => Ok(()),
            };
        };
        if self.light > 0 {
            return setting(
                "light",
                "a devnet with blocks on demand cannot have light clients; set it to 0",
            );
        }
        if self.prune {
            return setting(
                "prune",
                "a devnet with blocks on demand keeps all blocks, so that it can return to any of \
                 them; turn pruning off",
            );
        }
        if !self.adversaries.is_empty() {
            return setting(
                "adversaries",
                "a devnet with blocks on demand cannot have adversaries; remove them",
            );
        }
        if play.seed.is_some_and(|seed| i64::try_from(seed).is_err()) {
            return setting("play.seed", "it must be from 0 to 9223372036854775807");
        }
        match play.api_port {
            Some(port)
                if usize::from(port) + self.nodes > usize::from(u16::MAX) + 1 || port == 0 =>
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
        let about = self.consensus.about();
        let role = about.makers().name();
        let (count, behaviours): (usize, &[&str]) = match about.makers() {
            Makers::Miners => (self.full_count(), &[SELFISH_MINER]),
            Makers::Stakers => (self.nodes, &[GRINDER, MULTI_MINTER]),
            _ => (self.validator_count(), about.adversaries()),
        };
        let names_allowed: Vec<String> = (0..count).map(peer_name).collect();
        let has_overlays = !self.dht.is_empty() || !self.search.is_empty();
        for (peer, behaviour) in &self.adversaries {
            if behaviour == SABOTEUR && (0..self.nodes).any(|index| peer_name(index) == *peer) {
                if has_overlays {
                    continue;
                }
                return Err(LocalnetError::Setting {
                    name: "dht",
                    expected: "a saboteur needs an overlay to attack; add `--dht` or `--search`",
                });
            }
            if !names_allowed.contains(peer) {
                let expected = format!(
                    "the {role} {} to {}",
                    names_allowed[0],
                    names_allowed[names_allowed.len() - 1]
                );
                return Err(LocalnetError::Adversary { expected, got: peer.clone() });
            }
            if !behaviours.contains(&behaviour.as_str()) {
                return Err(LocalnetError::Adversary {
                    expected: behaviours.join(", "),
                    got: behaviour.clone(),
                });
            }
        }
        Ok(())
    }

    /// Checks that an existing network with these settings can change to the settings `new`.
    /// Settings that determine the genesis or the number of nodes are fixed.
    pub fn check_change(&self, new: &Self) -> Result<(), LocalnetError> {
        new.check()?;
        let contradiction = |option: &str, expected, got| {
            Err(LocalnetError::Contradiction { option: option.to_owned(), expected, got })
        };
        if new.nodes != self.nodes {
            return contradiction("nodes", self.nodes.to_string(), new.nodes.to_string());
        }
        let is_play =
            |settings: &Self| if settings.play.is_some() { "yes" } else { "no" }.to_owned();
        if is_play(self) != is_play(new) {
            return contradiction("play", is_play(self), is_play(new));
        }
        // The genesis names the validators.
        if new.consensus == self.consensus && new.validator_count() != self.validator_count() {
            return contradiction(
                "validators",
                self.validator_count().to_string(),
                new.validator_count().to_string(),
            );
        }
        // Some defaults follow from other settings, whose changes are reported below.
        let with_new_params = Self { params: new.params.clone(), ..self.clone() };
        if new.consensus == self.consensus && with_new_params.all_params() != self.all_params() {
            let show = |settings: &Self| {
                synod_formats::to_json(&settings.all_params().unwrap_or_default())
                    .expect("they are JSON values")
            };
            return contradiction("params", show(self), show(&with_new_params));
        }
        if new.block_time != self.block_time {
            let show = |duration| DurationForm::Argument.format(duration);
            return contradiction("block_time", show(self.block_time), show(new.block_time));
        }
        // The new settings, except that those that may change have their current values.
        let new_fixed = Self {
            adversaries: self.adversaries.clone(),
            defences: self.defences.clone(),
            dht: self.dht.clone(),
            gossip: self.gossip,
            hash_rate: self.hash_rate,
            light: self.light,
            params: self.params.clone(),
            payments: self.payments,
            play: match (&self.play, &new.play) {
                (Some(play), Some(new)) => Some(PlaySettings { mine: play.mine, ..new.clone() }),
                _ => new.play.clone(),
            },
            prune: self.prune,
            regions: self.regions.clone(),
            replicas: self.replicas,
            search: self.search.clone(),
            transport: self.transport,
            validators: self.validators,
            ..new.clone()
        };
        let table = |settings| {
            toml::Value::Table(
                synod_formats::to_toml_table(settings).expect("settings are a table"),
            )
        };
        match first_difference("", &table(self), &table(&new_fixed)) {
            Some((option, [expected, got])) => contradiction(&option, expected, got),
            None => Ok(()),
        }
    }
}

/// The links between nodes that take these regions in turn, if there are any.
pub(crate) fn links_between(locations: Vec<String>) -> Option<Links> {
    let regions = Some("aws".to_owned());
    (!locations.is_empty()).then(|| Links { regions, locations, ..Links::default() })
}

/// The path of the first value that differs, such as `ledger.subsidy` or `wallets.alice.coins`, and
/// both values.
fn first_difference(
    path: &str,
    left: &toml::Value,
    right: &toml::Value,
) -> Option<(String, [String; 2])> {
    use toml::Value::{Array, Table};
    let below =
        |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
    match (left, right) {
        (Table(left), Table(right)) if left.keys().eq(right.keys()) => left
            .iter()
            .find_map(|(name, value)| first_difference(&below(name), value, &right[name])),
        (Array(left), Array(right)) if left.iter().map(label).eq(right.iter().map(label)) => left
            .iter()
            .zip(right)
            .find_map(|(left, right)| first_difference(&below(&label(left)), left, right)),
        _ => (left != right).then(|| (path.to_owned(), [left, right].map(label))),
    }
}

/// A short text for a value: the name of a table, the names in a list, or the value itself.
fn label(value: &toml::Value) -> String {
    match value {
        toml::Value::Array(items) if items.is_empty() => "none".to_owned(),
        toml::Value::Array(items) => items.iter().map(label).collect::<Vec<_>>().join(", "),
        toml::Value::String(text) => text.clone(),
        toml::Value::Table(table) => table.get("name").map_or_else(|| value.to_string(), label),
        other => other.to_string(),
    }
}

/// The name of the node with this index.
pub fn peer_name(index: usize) -> String {
    format!("peer{}", index + 1)
}

fn one() -> u32 {
    1
}

mod coins {
    use serde::{Deserializer, Serializer, de};
    use synod_ledger::Amount;
    use synod_sim::model::number_or_text;

    pub(super) fn serialize<S: Serializer>(
        amount: &Amount,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_str(amount)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Amount, D::Error> {
        number_or_text(deserializer)?.parse().map_err(de::Error::custom)
    }
}

mod duration {
    use std::time::Duration;

    use serde::{Deserialize, Deserializer, Serializer};
    use synod_sim::model::Span;
    use synod_text::duration::DurationForm;

    pub(super) fn serialize<S: Serializer>(
        duration: &Duration,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&DurationForm::Millis.format(*duration))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Duration, D::Error> {
        Span::deserialize(deserializer).map(Span::duration)
    }
}

mod hash_rate {
    use serde::{Deserializer, Serializer, de};
    use synod_node::config::parse_hash_rate;
    use synod_sim::model::number_or_text;

    pub(super) fn serialize<S: Serializer>(rate: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        // Write all digits, because the short form, such as `50k`, is rounded.
        serializer.collect_str(rate)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        parse_hash_rate(&number_or_text(deserializer)?).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_nodes_than_validators_get_a_warning() {
        let devnet = Settings { consensus: Consensus::Pbft, nodes: 129, ..Settings::default() };
        assert!(
            devnet.validators_warning().is_some_and(|it| it.starts_with("only 128 of the 129"))
        );
    }

    #[test]
    fn an_empty_file_means_the_default_settings() {
        let settings: Settings = synod_formats::from_toml("").expect("every setting has a default");
        assert_eq!(settings, Settings::default());
        assert_eq!(settings.check().map_err(|error| error.to_string()), Ok(()));
    }

    #[test]
    fn settings_can_be_written_and_read_back() {
        let mut settings = Settings { nodes: 7, hash_rate: 1_234_567, ..Settings::default() };
        settings.ledger.fee_min = Amount(123);
        let text = synod_formats::to_toml(&settings).expect("settings can be serialised");
        assert_eq!(
            synod_formats::from_toml::<Settings>(&text).expect("the settings are valid"),
            settings,
            "{text}"
        );
    }

    #[test]
    fn rates_durations_and_amounts_have_units() {
        let text = "hash_rate = \"1.5M\"\nblock_time = \"500ms\"\n[[wallets]]\nname = \
                    \"zoe\"\namount = \"12.5\"\n";
        let settings: Settings = synod_formats::from_toml(text).expect("the settings are valid");
        assert_eq!(settings.hash_rate, 1_500_000);
        assert_eq!(settings.block_time, Duration::from_millis(500));
        let zoe = WalletSettings {
            name: "zoe".into(),
            amount: Amount(1_250_000_000),
            coins: 1,
            key: None,
        };
        assert_eq!(settings.wallets, [zoe]);
        let numbers = "hash_rate = 1500000\nblock_time = \".5 s\"\n[[wallets]]\nname = \
                       \"zoe\"\namount = 12.5\n";
        assert_eq!(
            synod_formats::from_toml::<Settings>(numbers).expect("the settings are valid"),
            settings
        );
        assert!(synod_formats::from_toml::<Settings>("nodez = 4").is_err());
        assert!(synod_formats::from_toml::<Settings>("block_time = \"2\"").is_err());
    }

    #[test]
    fn an_invalid_setting_is_named_in_the_error() {
        let twice =
            vec![Settings::default().wallets[0].clone(), Settings::default().wallets[0].clone()];
        for (settings, name) in [
            (Settings { nodes: 0, ..Settings::default() }, "nodes"),
            (Settings { nodes: 501, ..Settings::default() }, "nodes"),
            (
                Settings { block_time: Duration::from_millis(99), ..Settings::default() },
                "block_time",
            ),
            (Settings { wallets: twice, ..Settings::default() }, "wallets"),
        ] {
            let error = settings.check().expect_err("a setting is invalid").to_string();
            assert!(error.contains(name), "{error}");
        }
    }

    #[test]
    fn settings_that_determine_the_chain_cannot_change() {
        let current = Settings::default();
        let faster = Settings {
            hash_rate: 9,
            transport: Transport::Both,
            gossip: Gossip::Mesh,
            ..current.clone()
        };
        assert!(current.check_change(&faster).is_ok());
        let mut richer = current.clone();
        let mut fewer = current.clone();
        let mut cheaper = current.clone();
        richer.wallets[0].coins = 7;
        fewer.wallets.truncate(2);
        cheaper.ledger.fee_min = Amount(0);
        for (new, expected) in [
            (Settings { nodes: 6, ..current.clone() }, "nodes = 5, not 6"),
            (
                Settings { block_time: Duration::from_secs(3), ..current.clone() },
                "block_time = 2s, not 3s",
            ),
            (
                Settings { consensus: Consensus::Pbft, ..current.clone() },
                "consensus = pow, not pbft",
            ),
            (Settings { slasher: false, ..current.clone() }, "slasher = true, not false"),
            (richer, "wallets.alice.coins = 100, not 7"),
            (fewer, "wallets = alice, bob, carol, dave, erin, not alice, bob"),
            (cheaper, "ledger.fee_min = 0.00001, not 0"),
        ] {
            let error = current.check_change(&new).expect_err(expected).to_string();
            assert_eq!(error, format!("this network was created with {expected}"));
        }
        let voters = Settings { consensus: Consensus::Pbft, ..current };
        let named = Settings { validators: 5, ..voters.clone() };
        voters.check_change(&named).expect("all five peers are validators already");
    }
}
