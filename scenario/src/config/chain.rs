//! The chain of a scenario.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use synod_consensus::engine::{self, About, EngineType, Makers};
use synod_consensus::{BlockRelay, Chain, ChainError, RelayMode};
use synod_ledger::{Amount, EngineFields};
use synod_sim::model::{Span, number_or_text};

use super::{Certificates, Founders, OtherEngine, ScenarioError, SignatureScheme};

/// An amount in coins with up to eight decimals, such as `"12.5"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Coins(pub Amount);

/// The chain. Its proofs of work are simulated, and eight wallets own coins in the genesis.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct ChainConfig {
    /// Whether nodes run a chain. Without one, they have overlays only, and need much less memory.
    #[serde(skip_serializing_if = "Clone::clone")]
    pub enabled: bool,
    /// The consensus engine. `kind` may also name one that the program has added, with `validators`
    /// and its own parameters beside it.
    #[serde(with = "super::other_engine")]
    #[schemars(with = "EngineConfig")]
    pub engine: EngineConfig,
    /// Parameters of any engine, with the names that `synod up --param` takes, such as
    /// `batch_delay_ms = 10`. None by default.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
    pub params: EngineFields,
    /// The mean time between blocks, in whole milliseconds. The default is Bitcoin's ten minutes.
    pub block_time: Span,
    /// The maximum size of a block in bytes. The default is Bitcoin's 1 MB.
    pub block_bytes_max: u32,
    /// Gossip pads smaller blocks to this many bytes, as if they had transactions that are not
    /// simulated. With it, large networks with full blocks cost no more to simulate than with empty
    /// ones.
    #[serde(default, skip_serializing_if = "is_default")]
    pub block_bytes_min: u32,
    /// How blocks travel from node to node.
    #[serde(default, skip_serializing_if = "is_default")]
    pub relay: Relay,
    /// The dissemination of transactions: how they reach the nodes that make blocks. Each engine
    /// has a default; pBFT's is `leader`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payments: Option<PaymentRoute>,
    /// The form of quorum certificates, which sets their size and the time to verify one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub certificates: Certificates,
    /// The signature scheme, which sets the sizes of transactions, votes and certificates, and the
    /// times of `processor` that the file leaves out. Real nodes have only ed25519.
    #[serde(default, skip_serializing_if = "is_default")]
    pub signatures: SignatureScheme,
    /// How the proof-of-work target adapts to the hash rate, or the proof-of-stake difficulty to
    /// the online stake.
    #[serde(deserialize_with = "super::kinds::read_retarget")]
    pub retarget: Retarget,
    /// The seed of the lottery among stakes. It has no effect unless the chain uses proof of stake.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lottery: Lottery,
    /// The initial block subsidy in coins. The default is Bitcoin's.
    pub subsidy: Coins,
    /// The number of blocks between halvings of the subsidy. The default is lower than Bitcoin's
    /// 210,000, so that a part of the 21 million coins is left for the genesis.
    pub halving_interval: u64,
    /// The number of blocks after which a coinbase can be spent. The default is Bitcoin's.
    pub maturity: u64,
    /// The minimum fee of a transaction in coins. The default is Bitcoin's 1 satoshi per byte for a
    /// transaction of 1,000 bytes.
    pub fee_min: Coins,
    /// The initial balance of each of the eight wallets in coins. The default is enough for long
    /// runs, and little compared with the subsidies.
    pub balance: Coins,
    /// The number of unspent outputs (UTXOs) into which each initial balance is split. The more
    /// outputs a wallet has, the fewer of its transactions spend unconfirmed change. The simulator
    /// raises the default to what the load needs.
    pub coins: u32,
}

/// The consensus engine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    tag = "kind",
    rename_all = "kebab-case",
    rename_all_fields = "kebab-case",
    deny_unknown_fields
)]
pub enum EngineConfig {
    /// An engine that the program has added.
    #[serde(skip)]
    Other(OtherEngine),
    /// Practical Byzantine fault tolerance. The first nodes are the validators. The others accept
    /// blocks that have a certificate of the validators.
    Pbft {
        /// The number of validators, from 4 to 128.
        validators: u32,
        /// How long a transaction may wait before the validators replace the primary. Doubles with
        /// each view without progress. The default is enough for a few round trips between
        /// continents. Rounded up to milliseconds, like `batch-delay`.
        #[serde(default = "defaults::view_timeout")]
        view_timeout: Span,
        /// How long the primary collects transactions for a proposal while another proposal is in
        /// progress.
        #[serde(default = "defaults::batch_delay")]
        batch_delay: Span,
        /// The maximum number of transactions in a proposal.
        #[serde(default = "defaults::batch_max")]
        batch_max: u32,
        /// The number of blocks between checkpoints. The default is from Castro and Liskov (TOCS
        /// 2002, section 8).
        #[serde(default = "defaults::checkpoint_interval")]
        checkpoint_interval: u64,
        /// The number of blocks after the last checkpoint that validators may vote on, at least
        /// `checkpoint-interval`. The default is from the same article.
        #[serde(default = "defaults::watermark_window")]
        watermark_window: u64,
    },
    /// Proof of stake. The first nodes have a stake, which changes during the run only if it is
    /// slashed.
    Pos {
        /// The number of nodes with a stake, at most 100,000.
        minters: u32,
        /// The stake of each of these nodes in coins, unless `shares` multiplies it. With
        /// `chain.params.stakes`, it is the largest, and the others are in proportion.
        #[serde(default = "a_thousand_coins")]
        stake: Coins,
        /// The factor by which `stake` is multiplied for each of these nodes, in the order of their
        /// numbers. By default 1 for each. With 0, the node has no stake.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        shares: Vec<u32>,
        /// Whether a stake is slashed if its owner signs two blocks with the same height or time.
        #[serde(default)]
        slasher: bool,
        /// The share of a slashed stake that goes to the producer of the block with the evidence,
        /// in 256ths. The default is the same as in a genesis file.
        #[serde(default = "defaults::finder_share")]
        finder_share: u8,
        /// The depth in blocks below a block's parent at which stakes are read.
        #[serde(default = "defaults::stake_depth")]
        stake_depth: u32,
        /// The number of blocks between the unlocking of a stake and the first block in which it
        /// can be spent.
        #[serde(default = "defaults::unbonding")]
        unbonding: u64,
    },
    /// Proof of work.
    #[default]
    Pow,
}

impl EngineConfig {
    /// An engine with its default parameters. Under proof of stake, the `makers` have the `stake`
    /// and may be slashed. Otherwise they are the validators, if the engine has any.
    pub fn of(engine: &'static EngineType, makers: u32, stake: Coins, slasher: bool) -> Self {
        match engine.makers() {
            Makers::Miners => Self::Pow,
            Makers::Stakers => Self::pos(makers, stake, slasher),
            _ if engine.is_plugin() => {
                let params = engine.complete(&EngineFields::new()).unwrap_or_default();
                Self::Other(OtherEngine { engine, validators: Some(makers), params })
            }
            _ => Self::pbft(makers),
        }
    }

    /// pBFT with its default parameters.
    pub fn pbft(validators: u32) -> Self {
        Self::Pbft {
            validators,
            view_timeout: defaults::view_timeout(),
            batch_delay: defaults::batch_delay(),
            batch_max: defaults::batch_max(),
            checkpoint_interval: defaults::checkpoint_interval(),
            watermark_window: defaults::watermark_window(),
        }
    }

    /// Proof of stake with equal stakes and its default parameters.
    pub fn pos(minters: u32, stake: Coins, slasher: bool) -> Self {
        Self::Pos {
            minters,
            stake,
            shares: Vec::new(),
            slasher,
            finder_share: defaults::finder_share(),
            stake_depth: defaults::stake_depth(),
            unbonding: defaults::unbonding(),
        }
    }
}

pub(super) const fn a_thousand_coins() -> Coins {
    Coins(Amount::from_coins(1_000))
}

/// The defaults that the engines themselves have.
mod defaults {
    use serde::de::DeserializeOwned;
    use synod_consensus::engine;
    use synod_ledger::EngineFields;
    use synod_sim::model::Span;

    pub(super) fn view_timeout() -> Span {
        Span::from_millis(of("pbft", "view_timeout_ms"))
    }

    pub(super) fn batch_delay() -> Span {
        Span::from_millis(of("pbft", "batch_delay_ms"))
    }

    pub(super) fn batch_max() -> u32 {
        of("pbft", "batch_max")
    }

    pub(super) fn checkpoint_interval() -> u64 {
        of("pbft", "checkpoint_interval")
    }

    pub(super) fn watermark_window() -> u64 {
        of("pbft", "watermark_window")
    }

    pub(super) fn finder_share() -> u8 {
        of("pos", "finder_share")
    }

    pub(super) fn stake_depth() -> u32 {
        of("pos", "stake_depth")
    }

    pub(super) fn unbonding() -> u64 {
        of("pos", "unbonding")
    }

    fn of<T: DeserializeOwned>(engine: &str, name: &str) -> T {
        let about = engine::find(engine).expect("the engine is built in");
        let defaults = about.complete_params(&EngineFields::new()).expect("defaults are valid");
        T::deserialize(&defaults[name]).expect("the parameter has this type")
    }
}

/// How the proof-of-work target adapts to the hash rate, or the proof-of-stake difficulty to the
/// online stake.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "rule", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Retarget {
    /// By the linearly weighted moving average (LWMA) of the last block intervals.
    Lwma {
        /// The number of intervals in the average, from 1 to 2016. The author of LWMA
        /// recommends 60.
        window: u32,
    },
    /// The target or difficulty is constant, so that runs of a scenario differ by chance only.
    #[default]
    Off,
}

/// The seed of the lottery among the stakes of a proof-of-stake chain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Lottery {
    /// One seed for a third of `stake-depth` blocks. Each of as many earlier blocks adds one bit to
    /// it.
    #[default]
    Epoch,
    /// The parent's id, which its producer can choose among many.
    Parent,
}

impl From<Lottery> for synod_ledger::Lottery {
    fn from(lottery: Lottery) -> Self {
        match lottery {
            Lottery::Epoch => Self::Epoch,
            Lottery::Parent => Self::Parent,
        }
    }
}

/// What a node sends to the peers that gossip chooses, when it has a new block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Relay {
    /// Its id, and the block on request, as Bitcoin did until 2016.
    Announce,
    /// Its header and short ids of its transactions, and on request the transactions that a peer
    /// lacks (BIP 152).
    Compact,
    /// Its header, and the block on request (BIP 130). A peer with a longer chain does not
    /// request it.
    Headers,
    /// The block, as real synod nodes do.
    #[default]
    Push,
}

/// The dissemination of transactions: how they reach the nodes that make blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PaymentRoute {
    /// They are gossiped to all nodes.
    Gossip,
    /// They are sent to the leader. Proof of work and proof of stake have none.
    Leader,
    /// They go from neighbour to neighbour, many in one message.
    Batches,
    /// Neighbours announce their ids, and each node fetches a transaction once, as in Bitcoin.
    Announce,
}

impl From<PaymentRoute> for synod_consensus::PaymentRoute {
    fn from(route: PaymentRoute) -> Self {
        match route {
            PaymentRoute::Announce => Self::Announce,
            PaymentRoute::Batches => Self::Batches,
            PaymentRoute::Gossip => Self::Gossip,
            PaymentRoute::Leader => Self::Leader,
        }
    }
}

/// Whether to leave a field out of a scenario file.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Default for ChainConfig {
    fn default() -> Self {
        Self {
            enabled: true,
            engine: EngineConfig::Pow,
            params: EngineFields::new(),
            block_time: Span::from_millis(600_000),
            block_bytes_max: 1_000_000,
            block_bytes_min: 0,
            relay: Relay::Push,
            payments: None,
            certificates: Certificates::List,
            signatures: SignatureScheme::Ed25519,
            retarget: Retarget::Off,
            lottery: Lottery::Epoch,
            subsidy: Coins(Amount::from_coins(50)),
            halving_interval: 200_000,
            maturity: 100,
            fee_min: Coins(Amount(1_000)),
            balance: Coins(Amount::from_coins(10_000)),
            coins: 100,
        }
    }
}

impl ChainConfig {
    /// The chain for a seed. With proof of stake and added engines, the genesis determines who may
    /// produce blocks and when. The seed is therefore used as the genesis's timestamp, and the
    /// scenario's name is no part of the genesis.
    pub(super) fn chain(&self, peers: u32, seed: u64) -> Result<Arc<Chain>, ScenarioError> {
        check_block_time(self.block_time)?;
        self.engine.check(peers)?;
        let has_lots = matches!(self.engine, EngineConfig::Other(_) | EngineConfig::Pos { .. });
        let founders = Founders::simulated(self, if has_lots { seed } else { 0 });
        let genesis = self.without_files().genesis(peers, &founders)?;
        let chain = Chain::simulated_with_relay(genesis, self.block_relay()?);
        let chain = chain.map_err(|error| match error {
            ChainError::Engine(_) | ChainError::OnDemand { .. } => {
                ScenarioError::field("engine", "parameters that the engine accepts", error)
            }
            ChainError::Genesis(error) => ScenarioError::Genesis(error),
            ChainError::Declared => {
                unreachable!("`Chain::simulated` must accept simulated proofs of work")
            }
        })?;
        with_route(chain, self.payments)
    }

    fn block_relay(&self) -> Result<BlockRelay, ScenarioError> {
        if self.block_bytes_min > self.block_bytes_max {
            let expected = format!("at most block-bytes-max, which is {}", self.block_bytes_max);
            return Err(ScenarioError::field("block-bytes-min", expected, self.block_bytes_min));
        }
        let mode = match self.relay {
            Relay::Announce => RelayMode::Announce,
            Relay::Compact => RelayMode::Compact,
            Relay::Headers => RelayMode::Headers,
            Relay::Push => RelayMode::Push,
        };
        Ok(BlockRelay { mode, bytes_min: self.block_bytes_min })
    }
}

pub(super) fn check_block_time(time: Span) -> Result<(), ScenarioError> {
    if time == Span::ZERO || !time.nanos().is_multiple_of(NANOS_PER_MILLI) {
        return Err(ScenarioError::field("block-time", "whole milliseconds, at least one", time));
    }
    Ok(())
}

/// The same chain with this dissemination of transactions, or with the engine's own.
pub(super) fn with_route(
    chain: Arc<Chain>,
    route: Option<PaymentRoute>,
) -> Result<Arc<Chain>, ScenarioError> {
    chain.with_payment_route(route.map(Into::into)).map_err(|error| {
        let expected = format!("`gossip`, because {} has no leader", error.engine);
        ScenarioError::field("payments", expected, "`leader`")
    })
}

/// The maximum number of stakes. Each has a key to derive, and draws in every second of a run.
pub(super) const MINTERS_MAX: u32 = 100_000;

impl EngineConfig {
    /// Checks what [`Genesis::check`](synod_ledger::Genesis::check) does not cover.
    fn check(&self, peers: u32) -> Result<(), ScenarioError> {
        match self {
            Self::Other(other) if other.validator_count(peers) > peers => {
                Err(ScenarioError::field(
                    "engine.validators",
                    format!("at most the {peers} nodes"),
                    other.validator_count(peers),
                ))
            }
            Self::Other(_) | Self::Pbft { .. }
                if self.validator_count(peers) as usize > self.about().validators_max() =>
            {
                let expected = format!("at most {}", self.about().validators_max());
                Err(ScenarioError::field(
                    "engine.validators",
                    expected,
                    self.validator_count(peers),
                ))
            }
            Self::Pos { minters, .. } if *minters > MINTERS_MAX => Err(ScenarioError::field(
                "engine.minters",
                format!("at most {MINTERS_MAX}"),
                minters,
            )),
            Self::Pos { minters, shares, .. }
                if !shares.is_empty() && shares.len() != *minters as usize =>
            {
                let expected = format!("one share for each of the {minters} minters");
                Err(ScenarioError::field("engine.shares", expected, shares.len()))
            }
            Self::Other(_) | Self::Pbft { .. } | Self::Pos { .. } | Self::Pow => Ok(()),
        }
    }

    /// The engine's description.
    pub fn about(&self) -> &'static About {
        let name = match self {
            Self::Other(other) => return other.engine.about(),
            Self::Pbft { .. } => "pbft",
            Self::Pos { .. } => "pos",
            Self::Pow => "pow",
        };
        engine::find(name).expect("the engine is built in")
    }

    /// The parameters of an engine that the program has added.
    pub const fn added_params(&self) -> Option<&EngineFields> {
        if let Self::Other(other) = self { Some(&other.params) } else { None }
    }

    /// The number of validators in a network of this many nodes. They are the first nodes.
    pub fn validator_count(&self, peers: u32) -> u32 {
        match self {
            Self::Other(other) => other.validator_count(peers),
            Self::Pbft { validators, .. } => *validators,
            Self::Pos { .. } | Self::Pow => 0,
        }
    }
}

pub(super) const NANOS_PER_MILLI: u64 = 1_000_000;

impl fmt::Display for Coins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<'de> Deserialize<'de> for Coins {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = number_or_text(deserializer)?;
        let wrong = |error| de::Error::custom(format!("expected {COINS}, got `{text}`: {error}"));
        text.parse().map(Self).map_err(wrong)
    }
}

impl Serialize for Coins {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl JsonSchema for Coins {
    fn schema_name() -> Cow<'static, str> {
        "Coins".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": ["string", "number"],
            "description": COINS,
            "examples": ["50", "12.5"]
        })
    }
}

const COINS: &str = "an amount in coins with up to eight decimals, such as \"12.5\"";
