//! The report of an attack on the rewards.

use serde::Serialize;
use synod_ledger::{Amount, Height, Lottery};
use synod_node::api::types::{BlockRef, EvidenceInfo};
use synod_scenario::attack::script::{Attack, Share, TimelineEntry};
use synod_scenario::stats::Interval;

use super::RewardsOptions;
use crate::attack::attacked_network::AttackedNetwork;
use crate::attack::host::Played;
use crate::attack::report::share_fields;
use crate::error::LocalnetError;

/// What an attacker has earned.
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
    /// The attacker's share of the hash rate as it was set, or of all stake before the attack.
    pub share: f64,
    /// The share that it has had; `None` if no node has worked.
    #[serde(flatten, serialize_with = "share_fields")]
    pub measured: Option<Share>,
    /// The number of blocks by which the main chain has grown.
    pub blocks: u64,
    /// The number of these that pay the attacker.
    pub minted: u64,
    /// Their share; 0 without blocks.
    pub revenue: f64,
    /// The 95 per cent confidence interval of the revenue in the long run; `None` with too few
    /// blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval: Option<Interval>,
    /// What only a pool has.
    #[serde(flatten)]
    pub pool: Option<PoolFigures>,
    /// What only a staker has.
    #[serde(flatten)]
    pub staker: Option<StakerFigures>,
    /// What else a reader should know, in a sentence.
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
    /// The report's `share`, by its name in the papers.
    pub alpha: f64,
    /// The pool's measured share of all hashes during the attack.
    pub hash_share: f64,
    /// The number of new main-chain blocks that pay the pool.
    pub own_main: u64,
    /// The number of new main-chain blocks that pay others.
    pub others_main: u64,
    /// The number of blocks that the pool found, on any branch.
    pub own_found: u64,
    /// The number of blocks by others that its node received, on any branch.
    pub others_found: u64,
    /// The revenue of an honest miner with the same hashes: `hash_share`.
    pub fair: f64,
    /// The revenue by theory with γ = 0: in a tie, no honest miner mines on the pool's block.
    pub expected_gamma_0: Option<f64>,
    /// The revenue by theory with γ = 1: in a tie, all honest miners do.
    pub expected_gamma_1: Option<f64>,
    /// The number of the pool's hashes.
    pub hashes: u64,
    /// Their energy in joules, by the assumed energy of a hash.
    pub joules: f64,
    /// The number of messages that its node sent.
    pub messages: u64,
    /// The size of these messages in bytes.
    pub bytes: u64,
}

/// The figures of an attacker with a stake.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StakerFigures {
    /// The name of its node.
    pub peer: String,
    /// From which seeds the chain's stakes draw.
    pub lottery: Lottery,
    /// Its stake before the attack.
    pub stake: Amount,
    /// Whether all other full nodes report that the stake was slashed.
    pub lost: bool,
    /// The height of the block that slashed the stake.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_at: Option<Height>,
    /// The evidence in that block: headers of the same height that the attacker signed.
    pub evidence: Vec<EvidenceInfo>,
}

impl RewardsReport {
    /// `minter` is the attacker's node, if it has a stake.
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
