//! Runs a plan under the oracles: first with faults, then in a healed network that must make
//! progress and agree.
//!
//! If the last action of a plan heals the network, its run has two phases, as in TigerBeetle's
//! simulator. In the first, safety is checked, and progress only while the engine claims to
//! tolerate the faults. In the second, the chain must grow within a bounded time, and all nodes
//! must reach one tip when mining ends. Any other plan has only the first phase.
//!
//! At the height [`Stop::blocks`](crate::Stop::blocks), mining and transactions stop. In the first
//! phase, the run then ends as soon as the nodes agree. In the second, they must agree and settle.
//!
//! Validators produce blocks only when there are transactions. On their chains, the second phase
//! therefore requires that a new transaction is confirmed at all nodes, within a bounded time and
//! number of views. If too few live leaders follow each other for the engine to commit, only safety
//! is checked. The same holds after a partition so long that the engine lets both sides finalise.
//!
//! Safety is also checked just before each switch. The second phase is that of the last engine.
//!
//! If the plan has searches, the overlays are checked last.

mod network;
mod overlays;
pub(super) mod tolerance;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use synod_consensus::engine::Makers;
use synod_consensus::{Chain, Replica};
use synod_ledger::{Mempool, Retarget};
use synod_machine::Time;
use synod_peer::Peer;
use synod_sim::{RunStatus, World};

use self::network::{
    clocks_agree_at, has_no_minter, has_planned_height, highest_view, honest, is_agreed, is_behind,
    is_tied, last_common_block, pending_payments, validators,
};
pub(crate) use self::tolerance::stretch_min;
use super::eras::is_past_lost;
use super::votes::faulty_max;
use super::{CheckResult, Oracle, Oracles, Verdict, has_expected_fork, is_idle, never_rests};
use crate::config::Action;
use crate::keys::signer;
use crate::measure::peer_at_common_tip;
use crate::trial::FullPeers;
use crate::{Broken, ScenarioPlan, Trial, advance};

/// The result of a run under the oracles.
#[derive(Clone, Debug)]
pub struct RunReport {
    /// The verdict.
    pub verdict: Verdict,
    /// The number of steps of all nodes.
    pub step: u64,
    /// The virtual time at the end.
    pub at: Time,
    /// A hash of all events. Two runs with equal digests had the same events.
    pub digest: u64,
    /// The number of events.
    pub events: u64,
    /// The height of the highest block.
    pub height: u64,
    /// The number of blocks.
    pub blocks: u64,
    /// The number of acknowledged transactions.
    pub payments: u64,
    /// The depth of the deepest reorganisation.
    pub deepest: u64,
    /// The number of forged items that nodes rejected.
    pub refused: u64,
    /// The counts of other notable events, such as crashes, by name. Swarm runs without such events
    /// test little.
    pub met: BTreeMap<&'static str, u64>,
}

impl RunReport {
    /// The report of a run that could not start.
    pub(crate) const fn not_started(verdict: Verdict) -> Self {
        Self {
            verdict,
            step: 0,
            at: Time::ZERO,
            digest: 0,
            events: 0,
            height: 0,
            blocks: 0,
            payments: 0,
            deepest: 0,
            refused: 0,
            met: BTreeMap::new(),
        }
    }
}

/// The maximum number of events of a run under the oracles. The longest runs of the swarm have a
/// few million.
const EVENTS_MAX: u64 = 1 << 30;
/// How often in a row an oracle may run a simulation without an event. One that waits longer waits
/// for ever, because the simulation's time stands still.
const IDLE_RUNS_MAX: u32 = 1 << 14;
/// The number of checks during the faults.
const CHECKS: u64 = 24;
/// The number of blocks by which the chain must grow after the faults.
const GROWTH: u64 = 5;
/// After a fault of the clocks, a block can take this many block times.
const SLOW_BLOCK_TIMES: u32 = 10;
/// The time limit for the growth, in such slow blocks. The difficulty recovers only after several.
const GROWTH_SLOW_BLOCKS: u32 = 40;
/// After the growth, all nodes must agree within this time plus [`AGREEMENT_BLOCK_TIMES`]. A node
/// announces its tip every half minute, and announcements can be lost.
const AGREEMENT: Duration = Duration::from_secs(900);
const AGREEMENT_BLOCK_TIMES: u32 = 30;
/// The maximum number of times that mining resumes for a block that decides between branches of
/// equal work.
const TIES_MAX: u32 = 10;
/// After this many checks in a row that find branches of equal work, only another block can decide
/// between them.
const TIED_CHECKS_MAX: u32 = 10;
/// The time in which nodes that agree finish their exchanges, such as offers of transactions.
const SETTLE_TIME: Duration = Duration::from_secs(60);
/// The interval between checks for a common tip. It is shorter than a second because stakes win
/// blocks at full seconds. A tip that lasts this long has reached all disks.
const TIP_CHECK_INTERVAL: Duration = Duration::from_millis(700);
/// The mean block interval is checked only for at least this many blocks. The mean of this many
/// exponential times is outside of [`PACE`] in one of a hundred thousand runs (the tails of the
/// Erlang distribution at 0.3 and 3).
const PACE_BLOCKS: usize = 20;
/// The allowed mean block intervals, in block times.
const PACE: std::ops::RangeInclusive<f64> = 0.3..=3.0;
/// The minimum retarget window for which the mean block interval is checked. With a shorter window,
/// targets fluctuate as much as intervals do.
const PACE_WINDOW_MIN: u32 = 10;

/// A transaction must be confirmed within this many times the duration of the faults plus
/// [`PAYMENT_TIMEOUTS`]. The timeouts of views double, and may have become as long as the faults.
const PAYMENT_HEALING_TIMES: u32 = 8;
/// See [`PAYMENT_HEALING_TIMES`]; in initial view timeouts.
const PAYMENT_TIMEOUTS: u32 = 60;
/// The additional time for transactions that are pending when the plan's time is over, per block
/// that they need, in initial view timeouts.
const PAYMENT_TIMEOUTS_PER_BLOCK: u32 = 8;
/// The number of views that may pass until the pending transactions are confirmed, in addition to
/// twice the number of faulty validators. Timeouts may be too short at first.
const BACKLOG_VIEWS: u64 = 12;
/// One more view may pass for each group of this many blocks, because an undisturbed view shortens
/// the timeout again.
const BACKLOG_BLOCKS_PER_VIEW: u64 = 4;
/// The maximum number of attempts to have a transaction confirmed. Its UTXO may have been spent by
/// another transaction.
const PAYMENT_ATTEMPTS: u32 = 20;
/// The number of views that a new transaction may take, in addition to twice the number of faulty
/// validators.
const PAYMENT_VIEWS: u64 = 4;

/// Runs a plan until it ends or an oracle finds a violation.
pub fn run_with_oracles(plan: ScenarioPlan) -> RunReport {
    run_with_budget(plan, u64::MAX)
}

/// Like [`run_with_oracles`], but a run that has had `budget` events ends once its chain has grown
/// again. It then passes, and has [`CUT_SHORT`] among its notable events.
pub(crate) fn run_with_budget(plan: ScenarioPlan, budget: u64) -> RunReport {
    run_with_limit(plan, budget, EVENTS_MAX)
}

/// The notable event of a run that has used up its budget.
pub(crate) const CUT_SHORT: &str = "cut short";

/// Runs a plan, and ends with [`Verdict::OverBounds`] after `events_max` events.
pub(super) fn run_with_limit(plan: ScenarioPlan, budget: u64, events_max: u64) -> RunReport {
    judge(&mut world(plan), budget, events_max)
}

/// Like [`run_with_oracles`]. Also returns whether the run has failed because two blocks of one
/// height are final.
pub(crate) fn run_to_fork(plan: ScenarioPlan) -> (Verdict, bool) {
    let mut world = world(plan);
    let verdict = judge(&mut world, u64::MAX, EVENTS_MAX).verdict;
    let trial = world.experiment();
    let observed = trial.observed();
    // If every block is final, a second one of a height is a fork, whichever node has it.
    let has_siblings = observed.found().len() as u64 > observed.height() + 1;
    let has_fork = observed.finality.has_conflicting_blocks
        || observed.finality.fork.is_some()
        || has_siblings && trial.chain().about().is_final();
    let is_fork = has_fork && matches!(verdict, Verdict::Unsafe(Oracle::Agreement, _));
    (verdict, is_fork)
}

fn judge(world: &mut World<Trial>, budget: u64, events_max: u64) -> RunReport {
    let mut is_cut_short = false;
    let mut height = 0;
    let mut verdict = run_world_with_oracles(world, |world, until| {
        // An engine that is busy without making blocks must get its verdict. And the cut adds no
        // check, so that a replay, which runs whole, finds the same failures.
        let before = std::mem::replace(&mut height, world.experiment().observed().height());
        is_cut_short = world.net().stats().events >= budget && height > before;
        if is_cut_short {
            return Ok(None);
        }
        let status = advance(world, until, events_max.saturating_sub(world.net().stats().events))?;
        Ok(Some(status).filter(|status| *status != RunStatus::Paused))
    });
    if world.net().stats().events >= events_max {
        verdict = Verdict::OverBounds(format!("the run has not ended after {events_max} events"));
    }
    let mut report = report(world, verdict);
    report.met.extend(is_cut_short.then_some((CUT_SHORT, 1)));
    report
}

/// Creates the simulation of a plan for [`run_world_with_oracles`].
pub fn world(plan: ScenarioPlan) -> World<Trial> {
    Trial::world(plan)
}

/// Runs a simulation made by [`world`] until its plan ends or an oracle finds a violation. `go`
/// must run the simulation up to the given time. If `go` returns `Ok(None)`, the run is
/// interrupted, and its verdict is [`Verdict::Pass`].
pub fn run_world_with_oracles(
    world: &mut World<Trial>,
    mut go: impl FnMut(&mut World<Trial>, Time) -> Result<Option<RunStatus>, Broken>,
) -> Verdict {
    run_world(world, &mut go)
}

/// Runs a simulation up to a time.
type Advance<'a> = &'a mut dyn FnMut(&mut World<Trial>, Time) -> Result<Option<RunStatus>, Broken>;

/// Like [`run_world_with_oracles`], but compiled once, in this crate.
fn run_world(world: &mut World<Trial>, go: Advance<'_>) -> Verdict {
    let plan = world.experiment().shared_plan();
    let oracles = Oracles::of(world.experiment());
    let switches = plan.actions.iter().rev().filter_map(Action::as_switch);
    let switches = switches.map(|switch| Time(switch.at.nanos())).collect();
    let mut run =
        OracleRun { world, switches, oracles, plan, advance: go, idle_runs: 0, checks_in_row: 0 };
    run.run().err().unwrap_or(Verdict::Pass)
}

/// A simulation and its oracles.
struct OracleRun<'a> {
    world: &'a mut World<Trial>,
    oracles: Oracles,
    plan: Arc<ScenarioPlan>,
    /// The times of the switches to come, the next one last.
    switches: Vec<Time>,
    advance: Advance<'a>,
    /// How often in a row the simulation was run without an event.
    idle_runs: u32,
    /// The number of checks since the run began to wait for something.
    checks_in_row: u64,
}

fn report(world: &World<Trial>, verdict: Verdict) -> RunReport {
    let net = world.net();
    let trial = world.experiment();
    let observed = trial.observed();
    let peer_count = net.len() as u32;
    // The sender of forged items is none of the nodes.
    let refused = trial
        .rejects()
        .iter()
        .filter(|((sender, _), _)| sender.0 >= peer_count)
        .map(|(_, count)| count);
    RunReport {
        verdict,
        step: net.stats().steps,
        at: net.now(),
        digest: net.digest(),
        events: net.stats().events,
        height: observed.height(),
        blocks: observed.found().len() as u64 - 1,
        payments: trial.chain().bundling().transactions(trial.acknowledged().len()) as u64,
        deepest: observed.reorganisations.keys().next_back().copied().unwrap_or_default(),
        refused: refused.sum(),
        met: notable_events(world),
    }
}

/// The notable events of a run and their numbers.
fn notable_events(world: &World<Trial>) -> BTreeMap<&'static str, u64> {
    let net = world.net();
    let trial = world.experiment();
    let observed = trial.observed();
    let mut heights: BTreeMap<u64, u64> = BTreeMap::new();
    for block in &observed.found()[1..] {
        *heights.entry(block.height.0).or_default() += 1;
    }
    let mut met: BTreeMap<&'static str, u64> = BTreeMap::new();
    for behaviour in trial.scenario_plan().adversaries.values() {
        *met.entry(behaviour.name()).or_default() += 1;
    }
    // State transfers: blocks that nodes requested, and certified decisions that validators had
    // missed.
    let received = |kind| net.counters().traffic.of(kind).received.messages;
    let starts = net.stats().starts;
    let peer_count = net.len() as u64;
    met.extend([
        ("crashes", net.stats().crashes),
        ("forks", heights.values().filter(|count| **count > 1).count() as u64),
        ("recoveries", starts.saturating_sub(peer_count)),
        ("reorganisations", observed.reorganisations.values().sum()),
        ("stakes lost", slashed_stakes(world)),
        ("state transfers", received("block") + received("decided")),
        ("view changes", observed.view.0),
    ]);
    if !tolerance::has_enough_leaders_after_healing(trial.scenario_plan()) {
        met.insert("too few leaders for liveness", 1);
    }
    for era in observed.eras() {
        *met.entry("switches").or_default() += 1;
        *met.entry("blocks dropped").or_default() += era.dropped as u64;
    }
    met.extend(trial.refused_switch().map(|_| ("switches refused", 1)));
    met.extend(has_expected_fork(trial).then_some(("final on both sides of a partition", 1)));
    met.extend(&trial.recorder().engine_log().counts);
    met.extend(overlays::counts(world));
    met
}

/// The number of nodes whose stakes are slashed in the chain of the most common tip.
fn slashed_stakes(world: &World<Trial>) -> u64 {
    let net = world.net();
    let at_tip = peer_at_common_tip(world);
    let Some(replica) = at_tip.and_then(|it| net.full_peer(it)).map(Peer::replica) else {
        return 0;
    };
    net.peers()
        .filter(|peer| replica.state().last_slashed_at(&signer(*peer).address()).is_some())
        .count() as u64
}

/// The unit of time limits: the block time or, with validators, the initial timeout of a view.
fn time_unit(chain: &Chain) -> Duration {
    chain.view_timeout().unwrap_or(chain.block_time())
}

impl OracleRun<'_> {
    fn run(&mut self) -> CheckResult {
        let last = self.plan.actions.last();
        let heal = last.filter(|action| matches!(action, Action::Heal { .. }));
        let healed_at = heal.map(|action| Time(action.at().nanos()));
        let has_chain = self.plan.has_chain();
        if let Some(healed_at) = healed_at.filter(|_| has_chain) {
            self.check_progress_under_faults(healed_at)?;
        }
        if self.check_safety(healed_at.unwrap_or(self.plan.stop.time))? == RunStatus::Stopped {
            return Ok(());
        }
        let Some(healed_at) = healed_at else { return Ok(()) };
        self.world.parts_mut().0.mining_mut().keep_run_going();
        if has_chain {
            self.check_healed_chain(healed_at)?;
        }
        self.check_healed_overlays(healed_at)
    }

    /// Runs the second phase.
    fn check_healed_chain(&mut self, healed_at: Time) -> CheckResult {
        let chain = Arc::clone(&self.plan.chain);
        if !tolerance::has_enough_leaders_after_healing(&self.plan)
            || has_expected_fork(self.world.experiment())
            || is_past_lost(self.world)
        {
            return self.check_safety(self.plan.stop.time).map(drop);
        }
        if chain.about().is_final() {
            self.check_payments_progress(healed_at)?;
            return self.agree();
        }
        let highest = self.height().max(self.world.experiment().observed().height());
        let growth = GROWTH.min(self.plan.stop.blocks.saturating_sub(highest));
        match self.grow(healed_at, growth) {
            // Without stake there are no more blocks, so a tie between two tips is never broken.
            Err(Verdict::NoProgress(_))
                if chain.makers() == Makers::Stakers && has_no_minter(self.world) =>
            {
                return self.check_all();
            }
            Err(Verdict::NoProgress(_)) if has_expected_fork(self.world.experiment()) => {
                return self.check_all();
            }
            grown => grown?,
        }
        let retarget = chain.genesis().engine.retarget();
        check_pace(self.world, &self.plan, retarget.unwrap_or(Retarget::Off), healed_at)?;
        if never_rests(&chain) { self.agree_between_blocks() } else { self.agree() }
    }

    /// Runs the first phase, up to the time `end` or to the planned height. The checks are spread
    /// over one time unit for each planned block, and then over twice as much.
    fn check_safety(&mut self, end: Time) -> Result<RunStatus, Verdict> {
        let end = u128::from(end.0);
        let unit = time_unit(&self.plan.chain).as_nanos().max(1);
        let mut from = 0;
        let mut until = end.min(unit.saturating_mul(self.plan.stop.blocks.max(1).into()));
        loop {
            for number in 1..=u128::from(CHECKS) {
                let at = from + (until - from) * number / u128::from(CHECKS);
                if Time(at as u64) < self.now() {
                    continue;
                }
                let status = self.run_to(Time(at as u64))?;
                if status == RunStatus::Stopped {
                    return self.check_all().map(|()| status);
                }
                self.check()?;
            }
            if until == end {
                return self.check_all().map(|()| RunStatus::Until);
            }
            from = until;
            until = end.min(2 * until);
        }
    }

    /// Checks that validators make progress. Transactions are made until the plan stops them. The
    /// transactions that are pending at that time must be confirmed. Then a new transaction must be
    /// confirmed at all nodes within a few views.
    fn check_payments_progress(&mut self, healed_at: Time) -> CheckResult {
        let is_high_enough =
            self.run_until(self.plan.stop.time, |_, world| has_planned_height(world))?;
        self.set_mining(false);
        let faults_end = healed_at.max(clocks_agree_at(self.world));
        let time_limit = faults_end.since(Time::ZERO) * PAYMENT_HEALING_TIMES
            + time_unit(&self.plan.chain) * PAYMENT_TIMEOUTS;
        let planned_end = if is_high_enough { self.now() } else { self.plan.stop.time };
        let payments_end = self.now().max(planned_end).max(faults_end);
        self.run_to(payments_end)?;
        self.check_all()?;
        let blocks = self.backlog_blocks();
        let backlog_time = time_unit(&self.plan.chain) * (PAYMENT_TIMEOUTS_PER_BLOCK * blocks);
        let first_view = highest_view(self.world);
        if !self.run_until(payments_end + time_limit + backlog_time, |_, world| {
            pending_payments(world) == 0
        })? {
            let pending = pending_payments(self.world);
            let reason = format!(
                "{pending} transactions from before {payments_end} are still pending at validators"
            );
            return Err(Verdict::NoProgress(reason));
        }
        let views = highest_view(self.world) - first_view;
        let views_max = BACKLOG_VIEWS
            + 2 * faulty_max(self.validator_count()) as u64
            + u64::from(blocks) / BACKLOG_BLOCKS_PER_VIEW;
        if views > views_max {
            let reason = format!(
                "{blocks} blocks of pending transactions took {views} views, at most {views_max} \
                 are allowed"
            );
            return Err(Verdict::NoProgress(reason));
        }
        let mut peers = honest(self.world).collect::<Vec<_>>().into_iter().cycle();
        let mut has_paid = false;
        for _ in 0..PAYMENT_ATTEMPTS {
            let first_view = highest_view(self.world);
            let Some(peer) = peers.next() else { break };
            let (trial, net) = self.world.parts_mut();
            let Some(tx) = trial.pay_at(net, peer) else { continue };
            // A node that is behind may spend a UTXO that is gone.
            has_paid |= !is_behind(self.world, peer);
            let until = self.now() + time_limit;
            let payment = tx.clone();
            let is_done = move |oracles: &Oracles, world: &World<Trial>| {
                oracles.is_everywhere(world, &payment)
                    || oracles.cannot_be_confirmed(world, &payment)
            };
            self.run_until(until, is_done)?;
            if self.oracles.is_everywhere(self.world, &tx) {
                let views = highest_view(self.world) - first_view;
                let views_max = 2 * faulty_max(self.validator_count()) as u64 + PAYMENT_VIEWS;
                let late = || {
                    Verdict::NoProgress(format!(
                        "a transaction took {views} views, at most {views_max} are allowed"
                    ))
                };
                return if views > views_max { Err(late()) } else { Ok(()) };
            }
        }
        if !has_paid && self.run_until(self.now() + time_limit, |_, world| is_agreed(world))? {
            return Ok(()); // All UTXOs are spent, too small, or rewards that cannot be spent yet.
        }
        Err(Verdict::NoProgress("no new transaction was confirmed at all nodes".to_string()))
    }

    /// Runs the simulation and checks it after each time unit, until `is_done` returns true or the
    /// time `until` is reached. Returns whether `is_done` returned true.
    fn run_until(
        &mut self,
        until: Time,
        is_done: impl Fn(&Oracles, &World<Trial>) -> bool,
    ) -> Result<bool, Verdict> {
        let step = time_unit(&self.plan.chain);
        let mut at = self.now();
        self.checks_in_row = 0;
        while at < until {
            at = at + step;
            self.run_to(at)?;
            self.check()?;
            if is_done(&self.oracles, self.world) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The minimum number of blocks for the transactions that are pending at validators.
    fn backlog_blocks(&self) -> u32 {
        let batch_max = self.plan.chain.batch_max().unwrap_or(u32::MAX).max(1);
        let pools = || validators(self.world).map(Replica::mempool);
        let pending_max = pools().map(Mempool::len).max().unwrap_or_default();
        let payments_max = (batch_max / self.plan.chain.bundling().size()).max(1);
        let by_count = u32::try_from(pending_max).unwrap_or(u32::MAX).div_ceil(payments_max);
        // A long transaction may leave half of a block empty.
        let bytes_max = 2 * pools().map(Mempool::room_needed).max().unwrap_or_default();
        by_count.max(bytes_max.div_ceil(self.plan.chain.rules().payload_bytes_max()) as u32)
    }

    fn validator_count(&self) -> usize {
        self.plan.chain.genesis().engine.validators().len()
    }

    fn now(&self) -> Time {
        self.world.net().now()
    }

    /// Runs the simulation until the chain has grown by `growth` blocks, but at least until the
    /// plan's time is over or its height is reached. The time limit of the growth starts at
    /// `start`.
    fn grow(&mut self, start: Time, growth: u64) -> CheckResult {
        let block_time = self.plan.chain.block_time();
        let height_min = self.height() + growth;
        let start = start.max(clocks_agree_at(self.world));
        // While the clocks stand still, all blocks have the same time. The retarget then raises the
        // difficulty until a block takes about as long as the standstill.
        let slow_block = (block_time * SLOW_BLOCK_TIMES).max(start.since(self.now()));
        let deadline = start + slow_block * GROWTH_SLOW_BLOCKS;
        // The simulation's own time stands still once no event is scheduled.
        let mut now = self.now();
        self.checks_in_row = 0;
        while (now < self.plan.stop.time && !has_planned_height(self.world))
            || self.height() < height_min
        {
            if now >= deadline && self.height() < height_min {
                let reason = format!(
                    "the chain has height {} at {now}, expected {height_min}",
                    self.height()
                );
                return Err(Verdict::NoProgress(reason));
            }
            now = now + block_time;
            self.run_to(now)?;
            self.check()?;
        }
        Ok(())
    }

    /// Checks that all nodes reach one tip and become idle.
    fn agree(&mut self) -> CheckResult {
        for _ in 0..TIES_MAX {
            self.set_mining(false);
            let block_time = self.plan.chain.block_time();
            let deadline =
                clocks_agree_at(self.world) + AGREEMENT + block_time * AGREEMENT_BLOCK_TIMES;
            let mut tied_checks = 0;
            while !is_agreed(self.world)
                && tied_checks < TIED_CHECKS_MAX
                && self.world.net().now() < deadline
            {
                let now = self.world.net().now();
                if self.run_to(now + Duration::from_secs(10))? == RunStatus::Idle {
                    break; // No further event will ever occur.
                }
                tied_checks = if is_tied(self.world) { tied_checks + 1 } else { 0 };
            }
            if !is_tied(self.world) {
                break;
            }
            // A node stays on the first of two equal branches until the next block.
            self.set_mining(true);
            self.grow(self.world.net().now(), 1)?;
        }
        let deadline = self.now() + AGREEMENT;
        self.run_to(self.now() + SETTLE_TIME)?;
        // Slow uplinks may still be sending the blocks and transactions that nodes forwarded before
        // they agreed.
        while !is_idle(self.world) && self.now() < deadline {
            self.run_to(self.now() + SETTLE_TIME)?;
        }
        let oracles = &mut self.oracles;
        let world = &*self.world;
        catch_panic(|| oracles.check_final(world))
    }

    /// The same check where the nodes never stop producing blocks. All nodes must have the same tip
    /// for a while between two blocks. On a slow network that may never happen. Then their chains
    /// must share a block that is younger than the beginning of this check (the common prefix
    /// property of Garay, Kiayias and Leonardos 2015, section 3.2).
    fn agree_between_blocks(&mut self) -> CheckResult {
        self.set_mining(false);
        let start = self.now();
        let mut now = start;
        let deadline = clocks_agree_at(self.world)
            + AGREEMENT
            + time_unit(&self.plan.chain) * AGREEMENT_BLOCK_TIMES;
        let mut previous_tip = None;
        while now < deadline {
            let tip =
                is_agreed(self.world).then(|| self.world.experiment().observed().common_tip().id);
            if tip.is_some() && tip == previous_tip {
                break;
            }
            previous_tip = tip;
            now = now + TIP_CHECK_INTERVAL;
            self.run_to(now)?;
        }
        if !is_agreed(self.world) && last_common_block(self.world).is_some_and(|time| time > start)
        {
            return self.check_all();
        }
        let oracles = &mut self.oracles;
        let world = &*self.world;
        catch_panic(|| oracles.check_final(world))
    }

    /// Stops or restarts mining. While it is stopped, no transactions are made either.
    fn set_mining(&mut self, is_on: bool) {
        let (trial, net) = self.world.parts_mut();
        trial.mining_mut().set_running(net, is_on);
    }

    /// The height of the highest tip, also while a node that has just started connects its stored
    /// blocks again. It starts again at 0 if all disks are lost.
    fn height(&self) -> u64 {
        let net = self.world.net();
        let replicas = net.peers().filter_map(|peer| net.full_peer(peer)).map(Peer::replica);
        replicas.map(|replica| replica.tree().best().height().0).max().unwrap_or_default()
    }

    /// Runs the simulation up to a time. It is checked only at the end of each era, while the
    /// nodes still have that engine's state.
    fn run_to(&mut self, until: Time) -> Result<RunStatus, Verdict> {
        while let Some(at) = self.switches.pop_if(|at| *at <= until) {
            if at > self.now() {
                self.run_unchecked(Time(at.0 - 1))?;
                self.check_all()?;
            }
        }
        let status = self.run_unchecked(until);
        let trial = self.world.experiment();
        if !Arc::ptr_eq(trial.chain(), &self.plan.chain) {
            self.plan = trial.shared_plan();
        }
        status
    }

    fn run_unchecked(&mut self, until: Time) -> Result<RunStatus, Verdict> {
        let events = self.world.net().stats().events;
        let result = (self.advance)(self.world, until);
        self.idle_runs =
            if self.world.net().stats().events == events { self.idle_runs + 1 } else { 0 };
        if self.idle_runs > IDLE_RUNS_MAX {
            return Err(Verdict::OverBounds(format!(
                "the run has not ended, but no event follows {}",
                self.now()
            )));
        }
        match result {
            Ok(Some(status)) => Ok(status),
            Ok(None) => Err(Verdict::Pass),
            Err(broken) => Err(Verdict::Broken(broken.reason)),
        }
    }

    /// Makes the next of a row of checks.
    fn check(&mut self) -> CheckResult {
        let number = self.checks_in_row;
        self.checks_in_row += 1;
        catch_panic(|| self.oracles.check_in_row(self.world, number))
    }

    fn check_all(&mut self) -> CheckResult {
        catch_panic(|| self.oracles.check(self.world))
    }
}

/// Runs a check. If it panics, a node is in a state that should be impossible.
fn catch_panic(check: impl FnOnce() -> CheckResult) -> CheckResult {
    let result = catch_unwind(AssertUnwindSafe(check));
    result.unwrap_or_else(|panic| {
        Err(Verdict::Broken(format!("during a check: {}", crate::drive::reason_of(&*panic))))
    })
}

/// Checks the mean interval of the blocks after the faults. The first retarget window is left out,
/// because the targets of its blocks still depend on earlier blocks.
fn check_pace(
    world: &World<Trial>,
    plan: &ScenarioPlan,
    retarget: Retarget,
    healed_at: Time,
) -> CheckResult {
    let window = match retarget {
        Retarget::Lwma { window } if window >= PACE_WINDOW_MIN => window as usize,
        Retarget::Lwma { .. } | Retarget::Off => return Ok(()),
    };
    if plan.actions.iter().any(|action| matches!(action, Action::Clock { .. })) {
        return Ok(()); // The targets depend on block times that are wrong.
    }
    let main = world.experiment().observed().main_chain();
    let times: Vec<Time> =
        main.iter().map(|block| block.at).filter(|at| *at >= healed_at).skip(window).collect();
    let (Some(first), Some(last)) = (times.first(), times.last()) else { return Ok(()) };
    let count = times.len() - 1;
    let mean =
        last.since(*first).as_secs_f64() / count as f64 / plan.chain.block_time().as_secs_f64();
    if count >= PACE_BLOCKS && !PACE.contains(&mean) {
        let reason =
            format!("the mean interval of {count} blocks without faults is {mean:.2} block times");
        return Err(Verdict::Unsafe(Oracle::Pace, reason));
    }
    Ok(())
}
