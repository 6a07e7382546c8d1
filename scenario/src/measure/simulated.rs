//! Fills a [`RunLog`] from the simulator, and has the formulas that need its view of all peers.

use std::collections::{BTreeMap, BTreeSet};

use synod_consensus::engine::Makers;
use synod_ledger::{Height, IdMap, TxId};
use synod_machine::{PeerId, Time};
use synod_sim::World;

use super::client::Phases;
use super::commit_rule::CommitRule;
use super::formulas::Run;
use super::outcome::{main_chain_blocks, stakes};
use super::{MeasureParams, RunLog, Throughput};
use crate::log::{LatencyPhases, LoggedBlock, LoggedEra, LoggedTx, ratio, secs};
use crate::metrics::Figure;
use crate::trial::{FullPeers, Totals};
use crate::{Acknowledged, Found, REACHES, Trial};

/// A simulated run, seen through a window.
pub(super) struct SimulatedRun<'a> {
    world: &'a World<Trial>,
    params: MeasureParams,
    /// The main chain, from the genesis on.
    main: Vec<&'a Found>,
    /// The height of each transaction on the main chain.
    heights: IdMap<TxId, usize>,
    phases: Phases,
}

impl<'a> SimulatedRun<'a> {
    pub(super) fn new(world: &'a World<Trial>, params: &MeasureParams) -> Self {
        let main = world.experiment().observed().main_chain();
        let heights = payment_heights(world);
        let phases =
            Phases::of(world.experiment(), params, &(Time::ZERO..Time::MAX), &main, &heights);
        Self { world, params: *params, main, heights, phases }
    }

    /// The run, seen through an era's part of the window.
    pub(super) fn of_era(&self, era: &LoggedEra) -> Self {
        let time = era.within(&(self.params.from..self.params.until));
        let params = MeasureParams { from: time.start, until: time.end, ..self.params };
        let Self { world, main, heights, .. } = self;
        let phases = Phases::of(world.experiment(), &params, &era.span, main, heights);
        Self { world, params, main: main.clone(), heights: heights.clone(), phases }
    }

    /// The log of the run. `totals` are those of the window.
    pub(super) fn log(&self, totals: &Totals, throughput: Throughput) -> RunLog {
        let trial = self.world.experiment();
        let depths = trial.observed().reorganisations.keys();
        let log = RunLog {
            window: self.params.from..self.params.until,
            transactions: Some(self.transactions()),
            bundling: trial.chain().bundling(),
            refused: trial.clients().refused().values().sum(),
            blocks: self.blocks(),
            reorganisation_depth: depths.max().copied().unwrap_or(0),
            throughput,
            wound_down: trial.mining().stopped_at(),
            eras: trial.recorder().eras().logged(),
            catch_ups: trial.recorder().late_nodes().catch_ups(),
            ..RunLog::default()
        };
        self.with_counters(log, totals)
    }

    /// A log with the counters of its window.
    pub(super) fn with_counters(&self, log: RunLog, totals: &Totals) -> RunLog {
        let Totals { sent, processor_time, nodes, busiest_seconds, .. } = totals;
        let busiest = busiest_seconds.since(log.window.start);
        RunLog {
            nodes: nodes.clone(),
            busiest_second_bytes: Some(busiest.unwrap_or_default() as f64),
            sent: sent.iter().map(|(kind, count)| ((*kind).to_owned(), *count)).collect(),
            rounds: self.world.experiment().recorder().engine_log().rounds_in(log.window.clone()),
            cpu_seconds: (!processor_time.is_zero()).then(|| secs(*processor_time)),
            ..log
        }
    }

    /// All transactions that were acknowledged or committed.
    fn transactions(&self) -> Vec<LoggedTx> {
        let trial = self.world.experiment();
        let acknowledged = trial.acknowledged();
        // `submitted_at` has the same ids as `acknowledged`, and finds them faster.
        let unacknowledged = self
            .heights
            .keys()
            .filter(|id| trial.clients().submitted_at(id).is_none())
            .collect::<BTreeSet<_>>();
        let net = self.world.net();
        let running = net.peers().filter_map(|peer| net.full_peer(peer));
        let mempools = Vec::from_iter(running.map(|peer| peer.replica().mempool()));
        let is_in_no_mempool =
            |id: &TxId| !mempools.is_empty() && !mempools.iter().any(|it| it.contains(id));
        let logged = |(id, payment): (&TxId, Option<&Acknowledged>)| {
            let height = self.heights.get(id);
            let phases = self.phases.of_payments.get(id).copied();
            LoggedTx {
                submitted: trial.clients().submitted_at(id),
                accepted: payment.map(|payment| payment.at),
                committed: height.and_then(|height| self.committed_at(*height)),
                node: payment.map(|payment| payment.by),
                client_latency: phases.as_ref().map(LatencyPhases::total),
                phases,
                is_dropped: height.is_none() && is_in_no_mempool(id),
                is_carried_over: false,
            }
        };
        let with_payments = acknowledged.iter().map(|(id, payment)| (id, Some(payment)));
        let all = with_payments.chain(unacknowledged.into_iter().map(|id| (id, None))).map(logged);
        all.filter(|tx| tx.accepted.or(tx.committed).is_some()).collect()
    }

    /// [`LoggedTx::committed`] for the transactions of the block at this height.
    fn committed_at(&self, height: usize) -> Option<Time> {
        let trial = self.world.experiment();
        let observed = trial.observed();
        let rule = CommitRule::at(trial, height);
        let (at_half, at_first) = match self.main.get(height + rule.blocks_above.unwrap_or(0)) {
            None => (None, None),
            Some(block) if rule.blocks_above.is_some() => (block.adopted_by_half, Some(block.at)),
            Some(block) => (observed.finality.at_half(block), observed.finality.at_first(block)),
        };
        rule.or_switch(at_half.or(at_first.filter(|_| observed.has_lost_half())))
    }

    fn blocks(&self) -> Vec<LoggedBlock> {
        let logged = |block: &Found| LoggedBlock {
            found: block.at,
            height: block.height,
            is_on_chain: self.is_on_chain(block),
            transactions: block.payments,
            bytes: block.bytes,
            maker: block.maker,
        };
        let found = self.world.experiment().observed().found()[1..].iter().map(logged);
        found.filter(|block| !(block.is_on_chain && self.is_era_block(block.height))).collect()
    }

    /// The window's blocks by nodes that have always been honest.
    pub(super) fn honest_blocks(&self) -> Vec<&Found> {
        let trial = self.world.experiment();
        let byzantine: BTreeSet<PeerId> = trial.byzantine().collect();
        let counts = |block: &&Found| {
            let begins_era = self.is_on_chain(block) && self.is_era_block(block.height);
            self.params.contains(block.at) && !begins_era && !byzantine.contains(&block.by)
        };
        trial.observed().found()[1..].iter().filter(counts).collect()
    }

    pub(super) fn honest_stale_rate(&self) -> Figure {
        let blocks = self.honest_blocks();
        let stale = blocks.iter().filter(|block| !self.is_on_chain(block)).count();
        ratio(stale as f64, blocks.len() as f64).ok_or("no honest node found a block in the window")
    }

    fn is_on_chain(&self, block: &Found) -> bool {
        self.main.get(block.height.0 as usize).is_some_and(|it| it.id == block.id)
    }

    fn is_era_block(&self, height: Height) -> bool {
        self.world.experiment().recorder().eras().is_era_block(height)
    }

    pub(super) fn first_commit_latency(&self, run: &Run<'_>) -> Figure {
        self.phases.first_commit_latency().ok_or_else(|| run.why_no_latency())
    }

    /// The mean time from finding a block until so many per cent of the peers had it, over the
    /// blocks that reached as many.
    pub(super) fn block_delay(&self, run: &Run<'_>, percent: u64) -> Figure {
        run.blocks()?;
        let delay = |block: &Found| Some(secs(reached_at(block, percent)?.since(block.at)));
        let delays: Vec<f64> = self.window_blocks().filter_map(delay).collect();
        ratio(delays.iter().sum(), delays.len() as f64).ok_or("no block reached that many peers")
    }

    pub(super) fn gossip_reach(&self) -> Figure {
        let reach = self.world.experiment().recorder().reach();
        let reach = reach.ok_or("the run did not follow the gossip of blocks")?;
        reach.share(self.world, self.window_blocks()).ok_or("no block was gossiped whole")
    }

    pub(super) fn header_bytes_per_day(&self, run: &Run<'_>) -> Figure {
        run.per_day(self.window_blocks().map(|block| block.header_bytes).sum())
    }

    /// The blocks of the main chain that were found within the window.
    fn window_blocks(&self) -> impl Iterator<Item = &Found> {
        let blocks = self.main[1..].iter().copied();
        blocks.filter(|block| self.params.contains(block.at) && !self.is_era_block(block.height))
    }

    /// Half the sum, over all peers, of the absolute difference between a peer's share of the
    /// blocks and its share of the hash power or stake.
    pub(super) fn reward_distance(&self) -> Figure {
        let plan = self.world.experiment().scenario_plan();
        let blocks = &self.main[1..];
        if blocks.is_empty() {
            return Err("the chain has no block");
        }
        let differences: Vec<f64> = match plan.chain.about().makers() {
            Makers::Miners => {
                let mut mined: BTreeMap<u32, u64> = BTreeMap::new();
                for block in blocks {
                    *mined.entry(block.by.0).or_default() += 1;
                }
                let all: f64 = plan.power.iter().map(|power| *power as f64).sum();
                let difference = |(power, peer): (&u64, u32)| {
                    let count = mined.get(&peer).copied().unwrap_or(0);
                    count as f64 / blocks.len() as f64 - *power as f64 / all.max(1.0)
                };
                plan.power.iter().zip(0..).map(difference).collect()
            }
            Makers::Stakers => {
                stakes(self.world).iter().map(|it| it.block_share - it.stake_share).collect()
            }
            _ => return Err("validators have no hash power or stake"),
        };
        Ok(differences.iter().map(|difference| difference.abs()).sum::<f64>() / 2.0)
    }
}

/// The height of each transaction on the chain.
pub(super) fn payment_heights(world: &World<Trial>) -> IdMap<TxId, usize> {
    let mut heights = IdMap::default();
    for (height, block) in main_chain_blocks(world) {
        heights.extend(block.payments().iter().map(|tx| (tx.id(), height)));
    }
    heights
}

/// When so many per cent of the peers had received a block.
fn reached_at(block: &Found, percent: u64) -> Option<Time> {
    let index = REACHES.iter().position(|reach| *reach == percent);
    block.reached_at[index.expect("this share is observed")]
}
