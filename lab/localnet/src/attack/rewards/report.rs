//! The report of an attack on the rewards.

use serde::Serialize;
use synod_attacks::script::{Attack, Share, TimelineEntry};
use synod_ledger::{Amount, Height, Lottery};
use synod_node::api::types::{BlockRef, EvidenceInfo};
use synod_scenario::stats::Interval;

use super::RewardsOptions;
use crate::attack::attacked_network::AttackedNetwork;
use crate::attack::host::Played;
use crate::attack::report::share_fields;
use crate::error::LocalnetError;

/// The report of an attack on the rewards: what the attacker earned.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct RewardsReport {
    /// The attack's name.
    pub attack: &'static str,
    /// The network's directory.
    pub dir: String,
    /// The chain's id.
    pub chain_id: String,
    /// The number of honest full nodes.
    pub peers: usize,
    /// The attacker's configured share of the hash rate, or its share of all stake before the
    /// attack.
    pub share: f64,
    /// The attacker's measured share; `None` if no node did any work.
    #[serde(flatten, serialize_with = "share_fields")]
    pub measured: Option<Share>,
    /// The number of blocks by which the main chain has grown.
    pub blocks: u64,
    /// The number of new main-chain blocks that pay the attacker.
    pub minted: u64,
    /// `minted / blocks`; 0 without blocks.
    pub revenue: f64,
    /// The 95 per cent confidence interval of the revenue in the long run; `None` with too few
    /// blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval: Option<Interval>,
    /// The figures that only a mining pool has.
    #[serde(flatten)]
    pub pool: Option<PoolFigures>,
    /// The figures that only a staker has.
    #[serde(flatten)]
    pub staker: Option<StakerFigures>,
    /// A sentence with further remarks for the reader.
    #[serde(skip)]
    pub remark: String,
    /// Whether the attack ran to its end.
    pub is_complete: bool,
    /// The events of the attack.
    pub timeline: Vec<TimelineEntry>,
}

/// The figures of an attacker with hash power.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct PoolFigures {
    /// The report's `share`, under the name that the papers use.
    pub alpha: f64,
    /// The pool's measured share of all hashes during the attack.
    pub hash_share: f64,
    /// The number of new main-chain blocks that pay the pool.
    pub own_main: u64,
    /// The number of new main-chain blocks that pay others.
    pub others_main: u64,
    /// The number of blocks that the pool found, on any branch.
    pub own_found: u64,
    /// The number of other miners' blocks that the pool's node received, on any branch.
    pub others_found: u64,
    /// The revenue of an honest miner with the same hashes: `hash_share`.
    pub fair: f64,
    /// The theoretical revenue with γ = 0: in a tie, no honest miner mines on the pool's block.
    pub expected_gamma_0: Option<f64>,
    /// The theoretical revenue with γ = 1: in a tie, all honest miners mine on the pool's block.
    pub expected_gamma_1: Option<f64>,
    /// The number of the pool's hashes.
    pub hashes: u64,
    /// The energy of these hashes in joules, at the assumed energy per hash.
    pub joules: f64,
    /// The number of messages that the pool's node sent.
    pub messages: u64,
    /// The size of these messages in bytes.
    pub bytes: u64,
}

/// The figures of an attacker with a stake.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StakerFigures {
    /// The name of the attacker's node.
    pub peer: String,
    /// The source of the seeds for the chain's stake lottery.
    pub lottery: Lottery,
    /// The attacker's stake before the attack.
    pub stake: Amount,
    /// Whether all other full nodes report that the stake was slashed.
    pub lost: bool,
    /// The height of the block that slashed the stake.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_at: Option<Height>,
    /// The evidence in the slashing block: headers of the same height that the attacker signed.
    pub evidence: Vec<EvidenceInfo>,
}

impl RewardsReport {
    /// Builds the report. `minter` is the number of the attacker's node, if the attacker is a
    /// staker.
    pub(super) async fn new(
        network: &AttackedNetwork,
        attack: &Attack,
        minter: Option<usize>,
        options: &RewardsOptions,
        played: Played,
    ) -> Result<Self, LocalnetError> {
        let staker = match minter {
            Some(minter) => Some(StakerFigures::new(network, minter, &played).await?),
            None => None,
        };
        let pool = staker.is_none().then(|| PoolFigures::new(options, &played));
        let rewards = played.rewards;
        Ok(Self {
            attack: attack.strategy.family.name(),
            dir: network.network.dir().display().to_string(),
            chain_id: network.network.description().chain.id.clone(),
            peers: network.full_peers.len(),
            share: rewards.stake.map_or(options.share, |stake| stake.share()),
            measured: rewards.share,
            blocks: rewards.blocks,
            minted: rewards.own_blocks,
            revenue: rewards.revenue(),
            interval: rewards.interval,
            pool,
            staker,
            remark: rewards.remark,
            is_complete: rewards.is_complete,
            timeline: rewards.timeline,
        })
    }
}

impl PoolFigures {
    fn new(options: &RewardsOptions, Played { rewards, costs }: &Played) -> Self {
        let found = rewards.found.unwrap_or_default();
        let hash_share = rewards.share.map_or(0.0, |share| share.measured);
        Self {
            alpha: options.share,
            hash_share,
            own_main: rewards.own_blocks,
            others_main: rewards.blocks - rewards.own_blocks,
            own_found: found.own,
            others_found: found.others,
            fair: hash_share,
            expected_gamma_0: rewards.expected.map(|revenue| revenue.low),
            expected_gamma_1: rewards.expected.map(|revenue| revenue.high),
            hashes: costs.hashes,
            joules: costs.hashes as f64 * options.joules_per_hash,
            messages: costs.messages,
            bytes: costs.bytes,
        }
    }
}

impl StakerFigures {
    async fn new(
        network: &AttackedNetwork,
        minter: usize,
        Played { rewards, .. }: &Played,
    ) -> Result<Self, LocalnetError> {
        let lost_at = rewards.slashed_at.map(Height);
        let mut evidence = Vec::new();
        if let Some(height) = lost_at {
            let witness = network.merchant_peer;
            let block = network.client(witness).block(BlockRef::Height(height)).await;
            evidence = block.map_err(|it| LocalnetError::api(network.name(witness), it))?.evidence;
            evidence.retain(|it| it.owner == network.node(minter).miner);
        }
        Ok(Self {
            peer: network.name(minter).to_owned(),
            lottery: network.genesis().lottery(),
            stake: rewards.stake.unwrap_or_default().locked,
            lost: lost_at.is_some(),
            lost_at,
            evidence,
        })
    }
}
