//! The settings of a local network: the format of `--config`, and of the section `settings` in
//! `net.toml`. Every setting has a default. Commands do not read the settings directly; they read
//! the [`Description`](crate::description::Description) built from them.

mod change;
mod consensus;
mod convert;
mod file;
mod overlay;
mod replacing;
mod topology;
mod units;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::PaymentRoute;
use synod_dht::OverlayKind;
use synod_ledger::{Amount, EngineFields, LedgerParams, Lottery, RulesVersion};
use synod_machine::Bytes;
use synod_node::config::Defence;
pub use synod_node::config::GossipKind as Gossip;
use synod_scenario::real;

pub(crate) use self::change::first_difference;
pub use self::consensus::Consensus;
pub use self::file::SettingsFile;
pub(crate) use self::file::decode;
pub use self::replacing::Replacing;
pub use self::topology::TopologySetting;
use crate::description::overlay_params::OverlayFields;
use crate::description::pace::Pace;
use crate::description::settings::units::{coins, duration, hash_rate};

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
    /// The number of nodes that the network is created with.
    pub nodes: usize,
    /// The number of light clients, which store only headers. They are the last of the initial
    /// nodes.
    pub light: usize,
    /// Whether the full nodes delete old blocks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub prune: bool,
    /// The number of validators, which are the first nodes. 0 means all full nodes, but at
    /// most 128.
    pub validators: usize,
    /// The consensus protocol.
    pub consensus: Consensus,
    /// The hashes per second of each node without its own rate, such as `50k`; 0 disables mining.
    #[serde(with = "hash_rate")]
    pub hash_rate: u64,
    /// The target time between blocks, such as `2s`.
    #[serde(with = "duration")]
    pub block_time: Duration,
    /// Whether a staker that signs two blocks at the same height loses its stake (proof of stake
    /// only).
    pub slasher: bool,
    /// The source of the seed for the stake lottery (proof of stake only).
    pub lottery: Lottery,
    /// Each node's stake in the genesis, in coins (proof of stake only). If the parameter `stakes`
    /// is set, this is the largest stake.
    #[serde(with = "coins")]
    pub stake: Amount,
    /// The number of blocks that the difficulty adjustment (LWMA) considers; 0 disables it.
    pub retarget_window: u32,
    /// The transport of connections.
    pub transport: Transport,
    /// The links between the nodes. With `None`, the nodes find their own neighbours.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topology: Option<TopologySetting>,
    /// Regions of Amazon Web Services, assigned to the nodes round-robin. Links get the latencies
    /// between these regions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub regions: Vec<String>,
    /// The gossip protocol for blocks and transactions.
    pub gossip: Gossip,
    /// How transactions reach the block producers. `None` leaves the choice to the engine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payments: Option<PaymentRoute>,
    /// The nodes that let a higher fee replace a pending transaction.
    #[serde(skip_serializing_if = "Replacing::is_none")]
    pub replace_by_fee: Replacing,
    /// The distributed hash tables that all nodes join.
    #[serde(deserialize_with = "OverlayKind::dhts")]
    pub dht: Vec<OverlayKind>,
    /// The number of nodes that store a provider record in `chord` and `kademlia-lab`, from 1 to
    /// 20; 5 by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u8>,
    /// The defences of `kademlia-lab` against Sybils.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub defences: Vec<Defence>,
    /// The search protocols that all nodes join.
    #[serde(deserialize_with = "OverlayKind::searches")]
    pub search: Vec<OverlayKind>,
    /// The other parameters of the overlays, as in a scenario's `[overlays]`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub overlay: OverlayFields,
    /// The Byzantine validators, stakers or miners by node name, with their behaviour.
    pub adversaries: BTreeMap<String, String>,
    /// The parameters of the engine. Those that are left out have the engine's defaults.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub params: EngineFields,
    /// The pace of blocks, the seed and the ports. Without this section, blocks are timed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub play: Option<PlaySettings>,
    /// The parameters of the ledger.
    pub ledger: LedgerSettings,
    /// The wallets with UTXOs in the genesis.
    pub wallets: Vec<WalletSettings>,
}

/// The settings for tests of other programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PlaySettings {
    /// When blocks are made.
    pub mine: Pace,
    /// The seed of all keys. With blocks on demand, it also determines all ids.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// The API port of the first node. The other nodes use the following ports. If unset, the ports
    /// are random.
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
    /// Its secret key in hexadecimal; by default a new one. A given key makes the chain private.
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
            consensus: Consensus::default(),
            // The target is derived from the rate, so a higher rate would give the same lottery.
            // Even a single node with the shortest block time needs 200 hashes for a block.
            hash_rate: 2_000,
            block_time: Duration::from_secs(2),
            slasher: true,
            lottery: RulesVersion::NEWEST.lottery(),
            stake: Amount::from_coins(1_000), // The same amount as each wallet has.
            // Recommended by LWMA's author; two minutes with the default block time.
            retarget_window: 60,
            transport: Transport::Tcp, // Delays, losses and bandwidth limits need TCP.
            topology: None,
            gossip: Gossip::Gossipsub, // Other libp2p programs support it.
            payments: None,
            replace_by_fee: Replacing::NONE,
            regions: Vec::new(),
            dht: Vec::new(), // Overlays cost maintenance traffic, so they are optional.
            replicas: None,
            defences: Vec::new(),
            search: Vec::new(),
            overlay: OverlayFields::new(),
            adversaries: BTreeMap::new(),
            params: EngineFields::new(),
            play: None,
            ledger: LedgerSettings::default(),
            wallets: ["alice", "bob", "carol", "dave", "erin"].map(wallet).into(),
        }
    }
}

impl Settings {
    /// The section `[play]`, or what its absence means.
    pub fn play(&self) -> PlaySettings {
        self.play.unwrap_or(PlaySettings::ABSENT)
    }

    /// Sets the section `[play]`, or leaves it out if that means the same.
    pub fn set_play(&mut self, play: PlaySettings) {
        self.play = (play != PlaySettings::ABSENT).then_some(play);
    }
}

impl PlaySettings {
    const ABSENT: Self = Self { mine: Pace::Continuous, seed: None, api_port: None };
}

impl Default for PlaySettings {
    fn default() -> Self {
        Self { mine: Pace::Payments, seed: None, api_port: None }
    }
}

impl Default for LedgerSettings {
    fn default() -> Self {
        Self {
            subsidy: Amount::from_coins(50), // Bitcoin's first subsidy.
            // The subsidies total 20 million coins, which leaves 1 million of Bitcoin's 21 million
            // for the genesis.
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

fn one() -> u32 {
    1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_nodes_than_validators_get_a_warning() {
        let devnet =
            Settings { consensus: Consensus::of("pbft"), nodes: 129, ..Settings::default() };
        let devnet = devnet.describe().expect("the settings are valid");
        assert!(
            devnet.validators_warning().is_some_and(|it| it.starts_with("only 128 of the 129"))
        );
    }

    #[test]
    fn an_empty_file_means_the_default_settings() {
        let settings: Settings = toml::from_str("").expect("every setting has a default");
        assert_eq!(settings, Settings::default());
        assert_eq!(settings.describe().map(drop).map_err(|error| error.to_string()), Ok(()));
    }

    #[test]
    fn settings_can_be_written_and_read_back() {
        let mut settings = Settings { nodes: 7, hash_rate: 1_234_567, ..Settings::default() };
        settings.ledger.fee_min = Amount(123);
        let text = toml::to_string(&settings).expect("settings can be serialised");
        assert_eq!(
            toml::from_str::<Settings>(&text).expect("the settings are valid"),
            settings,
            "{text}"
        );
    }

    #[test]
    fn rates_durations_and_amounts_have_units() {
        let text = "hash_rate = \"1.5M\"\nblock_time = \"500ms\"\n[[wallets]]\nname = \
                    \"zoe\"\namount = \"12.5\"\n";
        let settings: Settings = toml::from_str(text).expect("the settings are valid");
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
        assert_eq!(toml::from_str::<Settings>(numbers).expect("the settings are valid"), settings);
        assert!(toml::from_str::<Settings>("nodez = 4").is_err());
        assert!(toml::from_str::<Settings>("block_time = \"2\"").is_err());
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
            let error =
                settings.describe().map(drop).expect_err("a setting is invalid").to_string();
            assert!(error.contains(name), "{error}");
        }
    }
}
