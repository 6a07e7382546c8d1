//! The results of a run, as figures.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use serde::Serialize;
use synod_ledger::{Block, BlockId};
use synod_machine::{MessageCount, PeerId};
use synod_peer::Record;
use synod_sim::{RunStatus, World};

use crate::keys::signer;
use crate::measure::{RunLog, Throughput, log_so_far};
use crate::trial::{FullPeers, sent_by_kind};
use crate::{Found, REACHES, Trial};

/// The results of a run. A figure that the run does not have, such as the delay of blocks in a run
/// without blocks, is [`f64::NAN`], which is `null` in JSON.
#[derive(Clone, Debug, Serialize)]
pub struct Outcome {
    /// The scenario's name.
    pub scenario: String,
    /// The seed.
    pub seed: u64,
    /// The number of nodes.
    pub peers: u32,
    /// Why the run ended.
    pub ended: String,
    /// A hash over all events in order, as 16 hexadecimal digits. Two runs with the same events
    /// have the same hash.
    pub trace_hash: String,
    /// The virtual duration, in seconds.
    pub virtual_seconds: f64,
    /// The resources that the simulation used.
    pub cost: Cost,
    /// The chain.
    pub chain: ChainFigures,
    /// The stakers and their blocks; empty without proof of stake.
    pub stakes: Vec<StakeFigures>,
    /// Block propagation.
    pub spread: Spread,
    /// Transactions.
    pub payments: Payments,
    /// Messages by kind.
    pub messages: Vec<KindFigures>,
    /// The number of protocol violations that nodes reported, by reason.
    pub rejects: BTreeMap<String, u64>,
    /// The number of messages lost to links and faults.
    pub messages_lost: u64,
    /// What an added engine has counted, summed over all nodes.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub engine_events: BTreeMap<&'static str, u64>,
}

/// The resources that a simulation used. Only these figures differ between two runs with the same
/// seed.
#[derive(Clone, Debug, Serialize)]
pub struct Cost {
    /// Wall time, in seconds.
    pub wall_seconds: f64,
    /// The number of events: messages, timers and commands.
    pub events: u64,
    /// Events per second of wall time.
    pub events_per_second: f64,
    /// The number of messages delivered.
    pub delivered: u64,
    /// Delivered messages per second of wall time.
    pub delivered_per_second: f64,
    /// The number of nodes times the height of the highest block.
    pub node_blocks: u64,
    /// `node_blocks` per second of wall time.
    pub node_blocks_per_second: f64,
    /// The process's peak resident memory, in bytes, if the operating system reports it.
    pub memory_peak_bytes: Option<u64>,
}

/// The chain at the end of a run.
#[derive(Clone, Debug, Serialize)]
pub struct ChainFigures {
    /// The id of the most common tip among the online nodes.
    pub tip: String,
    /// The height of this tip.
    pub height: u64,
    /// Whether all online nodes have this tip.
    pub is_agreed: bool,
    /// The number of blocks found, without the genesis.
    pub found: u64,
    /// The number of blocks found that are not on the chain of this tip.
    pub stale: u64,
    /// The share of stale blocks among the blocks found.
    pub stale_rate: f64,
    /// The share of heights at which more than one block was found.
    pub fork_rate: f64,
    /// The mean time between two successive blocks of the chain, in seconds.
    pub interval_mean_seconds: f64,
    /// The number of reorganisations by depth in blocks, over all nodes.
    pub reorganisations: BTreeMap<u64, u64>,
    /// The mean encoded length of the chain's blocks, in bytes.
    pub block_bytes_mean: f64,
}

/// A node with a stake in the genesis.
#[derive(Clone, Debug, Serialize)]
pub struct StakeFigures {
    /// The node's number.
    pub peer: u32,
    /// Its share of the total stake in the genesis.
    pub stake_share: f64,
    /// The number of blocks that it produced.
    pub found: u64,
    /// The number of its blocks on the chain.
    pub blocks: u64,
    /// Its share of the chain's blocks, and therefore of the rewards.
    pub block_share: f64,
    /// The height at which its stake was last slashed, if ever.
    pub lost_at: Option<u64>,
}

/// Block propagation delays, in seconds.
#[derive(Clone, Debug, Serialize)]
pub struct Spread {
    /// The mean delay from finding a block to receiving it, over all blocks and nodes.
    pub delay_mean: f64,
    /// Percentiles of this delay. The keys are the percentages, such as "50" and "99.9".
    pub delay_percentiles: BTreeMap<String, f64>,
    /// The mean time from finding a block of the chain until a given share of the nodes had it. The
    /// keys are the shares, in per cent.
    pub reach_mean: BTreeMap<String, f64>,
}

/// Transactions, by result.
#[derive(Clone, Debug, Serialize)]
pub struct Payments {
    /// The number acknowledged by a node.
    pub acknowledged: u64,
    /// The number of acknowledged transactions that are committed: final at half of the nodes, or,
    /// if the engine makes no block final, as deep there as the scenario's `confirmations`.
    pub confirmed: u64,
    /// The number refused, by reason.
    pub refused: BTreeMap<String, u64>,
    /// The number of reports of double spends; every node that detects one reports it.
    pub conflicts_seen: u64,
    /// The number of committed transactions, acknowledged or not, per second of the
    /// [time under load](RunLog::under_load).
    pub confirmed_per_second: f64,
}

/// The traffic of one kind of message.
#[derive(Clone, Debug, Serialize)]
pub struct KindFigures {
    /// The kind of message.
    pub kind: &'static str,
    /// The number of messages sent.
    pub messages: u64,
    /// Their total encoded size, in bytes.
    pub bytes: u64,
    /// Messages sent per node and per block of the chain.
    pub per_node_block: f64,
}

impl Outcome {
    /// Computes the results of a world in its current state.
    pub fn of(world: &World<Trial>, status: RunStatus, wall: Duration) -> Self {
        let net = world.net();
        let trial = world.experiment();
        let ended = match (world.stopped(), status) {
            (Some(reason), _) => reason.to_string(),
            (None, RunStatus::Idle) => "nothing was left to happen".to_string(),
            (None, RunStatus::Paused | RunStatus::Stopped) => "interrupted".to_string(),
            (None, RunStatus::Until) => "the time was over".to_string(),
        };
        let mut rejects: BTreeMap<String, u64> = BTreeMap::new();
        for ((_, reason), count) in trial.rejects() {
            *rejects.entry(reason.name().to_string()).or_default() += count;
        }
        let log = log_so_far(world);
        Self {
            scenario: trial.scenario_plan().name.clone(),
            seed: trial.scenario_plan().seed,
            peers: net.len() as u32,
            ended,
            trace_hash: format!("{:016x}", net.digest()),
            virtual_seconds: seconds(Duration::from_nanos(net.now().0)),
            cost: cost(world, wall),
            chain: chain(trial, &log),
            stakes: stakes(world),
            spread: spread(trial),
            payments: payments(trial, &log),
            messages: messages(world),
            rejects,
            messages_lost: net.stats().lost,
            engine_events: world.experiment().recorder().engine_log().counts.clone(),
        }
    }
}

fn cost(world: &World<Trial>, wall: Duration) -> Cost {
    let stats = world.net().stats();
    let secs = wall.as_secs_f64().max(1e-9);
    let node_blocks = world.net().len() as u64 * world.experiment().observed().height();
    Cost {
        wall_seconds: seconds(wall),
        events: stats.events,
        events_per_second: (stats.events as f64 / secs).round(),
        delivered: stats.delivered,
        delivered_per_second: (stats.delivered as f64 / secs).round(),
        node_blocks,
        node_blocks_per_second: (node_blocks as f64 / secs).round(),
        memory_peak_bytes: super::memory_peak::bytes(),
    }
}

fn chain(trial: &Trial, log: &RunLog) -> ChainFigures {
    let observed = trial.observed();
    let main = observed.main_chain();
    let found = observed.found().len() as u64 - 1;
    let height = main.len() as u64 - 1;
    // Validators make no blocks while they are idle.
    let under_load = log.under_load().filter(|_| trial.chain().about().is_final());
    let time = under_load.unwrap_or_else(|| log.window.clone());
    let timed = || main[1..].iter().filter(|block| time.contains(&block.at));
    let span = timed().next_back().map_or(0.0, |last| seconds(last.at.since(time.start)));
    let bytes: usize = main[1..].iter().map(|block| block.bytes).sum();
    ChainFigures {
        tip: observed.common_tip().id.to_string(),
        height,
        is_agreed: observed.is_agreed(),
        found,
        stale: found - height,
        stale_rate: log.stale_rate().unwrap_or(f64::NAN),
        fork_rate: log.fork_rate().unwrap_or(f64::NAN),
        interval_mean_seconds: ratio(span, timed().count() as f64),
        reorganisations: observed.reorganisations.clone(),
        block_bytes_mean: ratio(bytes as f64, height as f64),
    }
}

pub(crate) fn stakes(world: &World<Trial>) -> Vec<StakeFigures> {
    let net = world.net();
    let trial = world.experiment();
    let observed = trial.observed();
    let stakes = trial.chain().genesis().created_stakes();
    let host_at_tip = peer_at_common_tip(world).and_then(|peer| net.full_peer(peer));
    let total: u64 = stakes.values().map(|stake| stake.0).sum();
    let found = || observed.found().iter().filter(|block| block.is_minted);
    let mut main = observed.main_chain();
    main.retain(|block| block.is_minted);
    let of_peer = |peer: PeerId| {
        let address = signer(peer).address();
        let stake = stakes.get(&address)?;
        let blocks = main.iter().filter(|block| block.by == peer).count() as u64;
        Some(StakeFigures {
            peer: peer.0,
            stake_share: ratio(stake.0 as f64, total as f64),
            found: found().filter(|block| block.by == peer).count() as u64,
            blocks,
            block_share: ratio(blocks as f64, main.len() as f64),
            lost_at: host_at_tip
                .and_then(|host| host.replica().state().last_slashed_at(&address))
                .map(|height| height.0),
        })
    };
    if stakes.is_empty() { Vec::new() } else { net.peers().filter_map(of_peer).collect() }
}

fn spread(trial: &Trial) -> Spread {
    let observed = trial.observed();
    let delays = &observed.delays;
    let delay = |micros: f64| if delays.is_empty() { f64::NAN } else { micros / 1e6 };
    let percentiles = [50.0, 90.0, 99.0, 99.9, 100.0];
    let main = observed.main_chain();
    let mean_time = |index: usize| {
        let spans = main[1..]
            .iter()
            .filter_map(|block: &&Found| Some(seconds(block.reached_at[index]?.since(block.at))));
        let (count, sum) = spans.fold((0_u32, 0.0), |(count, sum), span| (count + 1, sum + span));
        ratio(sum, f64::from(count))
    };
    Spread {
        delay_mean: delay(delays.mean()),
        delay_percentiles: percentiles
            .map(|percentile| {
                (format!("{percentile}"), delay(delays.value_at_percentile(percentile) as f64))
            })
            .into(),
        reach_mean: REACHES
            .iter()
            .enumerate()
            .map(|(index, share)| (share.to_string(), mean_time(index)))
            .collect::<BTreeMap<_, _>>(),
    }
}

fn payments(trial: &Trial, log: &RunLog) -> Payments {
    Payments {
        acknowledged: log.accepted_count() as u64,
        confirmed: log.committed_count() as u64,
        refused: trial
            .clients()
            .refused()
            .iter()
            .map(|(reason, count)| (reason.to_string(), *count))
            .collect::<BTreeMap<_, _>>(),
        conflicts_seen: trial.observed().conflicts * u64::from(log.bundling.size()),
        confirmed_per_second: log.throughput_by(Throughput::UnderLoad),
    }
}

/// A node that has the most common tip. A report of a tip waits for the processor and the disk, so
/// all such nodes may be a step further by now. Then it is one of these.
pub(crate) fn peer_at_common_tip(world: &World<Trial>) -> Option<PeerId> {
    let observed = world.experiment().observed();
    let tip = observed.common_tip().id;
    let has_left =
        |peer: &PeerId| world.net().full_peer(*peer).is_none_or(|it| it.replica().tip() != tip);
    observed.peers_at(tip).min_by_key(has_left)
}

/// The blocks of the chain of the most common tip with their heights, read from a node that has it.
/// If all nodes are down, their disks still have the blocks.
pub(crate) fn main_chain_blocks(world: &World<Trial>) -> impl Iterator<Item = (usize, Block)> + '_ {
    let net = world.net();
    let trial = world.experiment();
    let peer_at_tip = peer_at_common_tip(world);
    let holders = net.peers().filter(|peer| peer_at_tip.is_none_or(|at_tip| at_tip == *peer));
    let records = holders.flat_map(|peer| net.disk(peer).records());
    let stored: HashMap<BlockId, &Block> = records
        .filter_map(|(_, record)| match record {
            Record::Replica(synod_consensus::Record::Body(block)) => Some((block.id(), block)),
            Record::Discovery(_) | Record::Neighbours(_) | Record::Replica(_) => None,
        })
        .collect();
    let body = move |id| {
        stored
            .get(&id)
            .copied()
            .cloned()
            .or_else(|| net.full_peer(peer_at_tip?)?.replica().block(&id))
    };
    let main = trial.observed().main_chain().into_iter().enumerate().skip(1);
    main.filter_map(move |(height, block)| Some((height, body(block.id)?)))
}

fn messages(world: &World<Trial>) -> Vec<KindFigures> {
    let node_blocks = world.net().len() as f64 * world.experiment().observed().height() as f64;
    let figures = |(kind, sent): (&'static str, MessageCount)| KindFigures {
        kind,
        messages: sent.messages,
        bytes: sent.bytes,
        per_node_block: ratio(sent.messages as f64, node_blocks),
    };
    sent_by_kind(world).map(figures).collect()
}

fn seconds(span: Duration) -> f64 {
    span.as_secs_f64()
}

/// A share or a mean. Not a number if there is nothing to divide by.
fn ratio(part: f64, whole: f64) -> f64 {
    if whole > 0.0 { part / whole } else { f64::NAN }
}
