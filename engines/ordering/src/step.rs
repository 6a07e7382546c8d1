//! The state and the steps of a validator, as far as they need none of its protocol's types.
//!
//! Generic code is compiled again for each protocol, so all that can be is a method of [`Step`].
//! Other modules add the methods for their subjects.

use alloc::collections::BTreeMap;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use synod_consensus::engine::{
    Block, Certificate, Context, Height, Rng, Stakes, Time, ValidatorId, ValidatorSet, seal_of,
};

use crate::adapter::Timer;
use crate::availability::{Incomplete, Item, Urgency};
use crate::batches::{BatchId, Batches, Maker, Pace};
use crate::blocks::{Blocks, Position};
use crate::conflicts::Conflicts;
use crate::dag::Dag;
use crate::dissemination::Spreading;
use crate::endorsements::Endorsements;
use crate::leaders::Leaders;
use crate::message::{AdapterMessage, Message};
use crate::pacemaker::Pacemaker;
use crate::records::Numbers;
use crate::served::Served;
use crate::settings::{Dissemination, Policy};
use crate::typed::Border;
use crate::{Ref, Shape};

/// A validator that hears of another's wait works for this many ticks, or until its next commit.
const AWAKE_TICKS: u32 = 6;
/// A validator that goes on waiting says so once in this many ticks.
const REMINDER_TICKS: u32 = 3;
/// How many batches it then names.
pub(crate) const NAMED_MAX: usize = 4;
/// A validator that is behind downloads blocks only if it has made no progress for this many
/// timeouts. Until then it is only late, and the blocks would repeat the batches that are on their
/// way.
const STUCK_TIMEOUTS: u32 = 2;
/// New rounds count as progress only for this many timeouts after the validator's last own block,
/// because a Byzantine leader can make some up.
const POSTPONED_TIMEOUTS_MAX: u32 = 8;

/// A validator while it handles an event.
pub(crate) struct Step<'a, 'b> {
    pub(crate) me: ValidatorId,
    pub(crate) core: &'a mut Core,
    pub(crate) border: &'a mut dyn Border,
    pub(crate) host: &'a mut Context<'b>,
}

/// All of a validator but its protocol and [what has its types](crate::typed::Typed).
#[derive(Debug)]
pub(crate) struct Core {
    /// The number of validators.
    pub(crate) validators: usize,
    pub(crate) stakes: Stakes,
    /// The quorum among as many validators with equal stakes.
    pub(crate) quorum: usize,
    pub(crate) policy: Policy,
    pub(crate) leaders: Leaders,
    pub(crate) smallest_quorum: usize,
    pub(crate) rng: Rng,
    pub(crate) maker: Maker,
    pub(crate) spreading: Spreading,
    pub(crate) batches: Batches,
    pub(crate) incomplete: Incomplete,
    pub(crate) served: BTreeMap<ValidatorId, Served>,
    pub(crate) dag: Dag,
    pub(crate) blocks: Blocks,
    pub(crate) endorsements: Endorsements,
    pub(crate) conflicts: Conflicts,
    pub(crate) pacemaker: Pacemaker,
    pub(crate) numbers: Numbers,
    /// The last committed vertices, for the live page.
    pub(crate) recent_commits: VecDeque<Ref>,
    /// Whether anything has changed since the protocol last advanced.
    pub(crate) has_news: bool,
    pub(crate) has_work: bool,
    /// Whether one of the protocol's own adversaries handles this event.
    pub(crate) has_mischief: bool,
    /// The other validators that have sent a message since the last tick.
    pub(crate) heard: ValidatorSet,
    /// See [`AWAKE_TICKS`].
    pub(crate) awake_ticks: u32,
    /// The state when [`Timer::Tick`] was set, if it is.
    at_tick: Option<Progress>,
    /// For how many ticks in a row this validator has waited.
    waited_ticks: u32,
    /// See [`STUCK_TIMEOUTS`]. Also, many validators say that they are ahead, but one request is
    /// enough.
    no_headers_until: Time,
    /// See [`POSTPONED_TIMEOUTS_MAX`].
    postponed_until_max: Time,
}

#[derive(Clone, Copy, Debug)]
struct Progress {
    commits: u64,
    height: Height,
}

impl Core {
    /// `quorum_of` gives the protocol's quorum among a number of validators.
    pub(crate) fn new(
        policy: Policy,
        validators: usize,
        stakes: &Stakes,
        quorum_of: fn(usize) -> usize,
        seed: u64,
    ) -> Self {
        let leaders = Leaders::of(&policy, validators, stakes);
        let rounds_until_turn = rounds_until_turn(&policy, &leaders);
        let smallest_quorum = stakes.votes_needed(&[]);
        Self {
            validators,
            stakes: stakes.clone(),
            quorum: if stakes.are_equal() { smallest_quorum } else { quorum_of(validators) },
            policy,
            leaders,
            smallest_quorum,
            rng: Rng::new(seed, 0, "ordering"),
            maker: Maker::new(policy.limits),
            spreading: Spreading::default(),
            batches: Batches::new(policy.limits),
            incomplete: Incomplete::default(),
            served: BTreeMap::new(),
            dag: Dag::default(),
            blocks: Blocks::default(),
            endorsements: Endorsements::default(),
            conflicts: Conflicts::default(),
            pacemaker: Pacemaker::new(policy.timeout, policy.timeouts_grow, rounds_until_turn),
            numbers: Numbers::new(),
            recent_commits: VecDeque::new(),
            has_news: true,
            has_work: false,
            has_mischief: false,
            heard: ValidatorSet::default(),
            awake_ticks: 0,
            at_tick: None,
            waited_ticks: 0,
            no_headers_until: Time::ZERO,
            postponed_until_max: Time::ZERO,
        }
    }

    /// For how many rounds a transaction may have to wait until its validator proposes.
    pub(crate) fn rounds_until_turn(&self) -> u64 {
        rounds_until_turn(&self.policy, &self.leaders)
    }

    /// Whether transactions that are in no batch would leave with a proposal of their validator.
    pub(crate) fn has_payments_for_a_proposal(&self) -> bool {
        self.policy.batches_on_proposal > 0 && self.maker.is_ready()
            || self.spreading.is_turn_awaited()
    }

    pub(crate) fn is_commit_awaited(&self) -> bool {
        self.has_unordered_payments() || self.awake_ticks > 0
    }

    fn has_unordered_payments(&self) -> bool {
        !self.batches.open().is_empty()
            || self.dag.has_unordered_batches()
            || self.has_payments_for_a_proposal()
    }
}

fn rounds_until_turn(policy: &Policy, leaders: &Leaders) -> u64 {
    let must_lead =
        policy.shape == Shape::Chain && policy.dissemination == Dissemination::InProposal;
    if must_lead { leaders.wait_max } else { 0 }
}

impl Step<'_, '_> {
    pub(crate) fn send(&mut self, to: ValidatorId, message: AdapterMessage) {
        self.border.send(Some(to), message, self.host);
    }

    pub(crate) fn broadcast(&mut self, message: AdapterMessage) {
        self.border.send(None, message, self.host);
    }

    /// Another validator has blocks that this one lacks.
    pub(crate) fn on_ahead(&mut self) {
        if self.host.now >= self.core.no_headers_until {
            self.core.no_headers_until = self.host.now + self.core.pacemaker.base / 4;
            self.host.request_headers();
        }
    }

    /// Postpones downloads when the DAG reaches a new round, because commits will follow. A
    /// validator whose own blocks wait for their certificates may need the download, and keeps it.
    pub(crate) fn on_new_round(&mut self) {
        if self.core.blocks.uncertified().next().is_none() {
            let until = self.host.now + self.core.pacemaker.base * STUCK_TIMEOUTS;
            self.host.postpone_downloads(until.min(self.core.postponed_until_max));
        }
    }

    /// Another validator cannot go on alone. The next commit tells it of those that it has missed.
    pub(crate) fn on_waiting(&mut self, from: ValidatorId, height: Height, batches: Vec<BatchId>) {
        self.resend_endorsements(from, height);
        if height < self.host.tip().height() {
            return self.send(from, Message::Ahead);
        }
        self.core.awake_ticks = AWAKE_TICKS;
        for id in batches {
            self.core.has_news |= self.core.batches.open_up(id);
            self.want(Item::Batch(id), from, Urgency::Now);
        }
    }

    pub(crate) fn on_tip(&mut self) {
        let position: Position = seal_of(self.host.tip().header()).unwrap_or_default();
        self.core.endorsements.on_tip(self.host.tip().height());
        let overruled = self.core.blocks.on_tip(&position, self.host);
        if let Some((height, own)) = overruled {
            self.on_overruled(height, own);
        }
        let frontier = position.frontier;
        let decided = self.core.dag.decided();
        if overruled.is_some() || frontier.commits >= decided.commits && frontier != *decided {
            self.core.dag.decide(frontier.clone());
            self.core.batches.propose_only_own();
        }
        for (handle, stored) in self.core.dag.certify(frontier) {
            self.border.set_vertex(handle, None);
            self.host.forget(stored.record);
            self.core.batches.release(stored.vertex.batches(), self.host);
        }
        self.store_complete_vertices();
        self.host.set_leader(Some(self.me));
        self.core.has_news = true;
    }

    pub(crate) fn on_tick(&mut self) {
        let now = self.progress();
        let before = self.core.at_tick.take().unwrap_or(now);
        let core = &mut *self.core;
        core.awake_ticks = core.awake_ticks.saturating_sub(1);
        core.batches.on_tick(self.host);
        // What was under way on a closed connection is lost.
        let connected = self.host.connected();
        core.served.retain(|asker, _| connected.contains(asker));
        for batch in core.batches.close_needless(self.host) {
            core.maker.on_done(&batch, self.host);
        }
        let is_ordering_stuck = core.has_unordered_payments() && now.commits == before.commits;
        let is_chain_stuck =
            core.blocks.uncertified().next().is_some() && now.height == before.height;
        let pace = Pace {
            is_stuck: is_ordering_stuck || is_chain_stuck,
            round: core.dag.decided().leader.round,
            // No rounds pass in an idle network, so waiting for a turn would never end.
            rounds_until_turn: if core.is_commit_awaited() { core.rounds_until_turn() } else { 0 },
        };
        let heard = core::mem::take(&mut core.heard);
        core.maker.set_silent(core.validators.saturating_sub(1 + heard.len()));
        core.maker.on_tick(pace, &core.batches, self.host);
        let is_waiting = pace.is_stuck || core.batches.overdue().next().is_some();
        core.waited_ticks = if is_waiting { core.waited_ticks.wrapping_add(1) } else { 0 };
        if core.waited_ticks % REMINDER_TICKS == 1 {
            self.remind();
        }
        self.spread_overdue(now.commits > before.commits);
        self.want_all_missing(Urgency::Now);
    }

    /// Wakes the others, and names batches that they may have missed.
    fn remind(&mut self) {
        // In a DAG, the others get them with the vertex that refers to them.
        let is_chain = self.core.policy.shape == Shape::Chain;
        let overdue = self.core.batches.overdue().filter(|_| is_chain).take(NAMED_MAX).collect();
        let height = self.host.tip().height();
        self.broadcast(Message::Waiting(height, overdue));
    }

    fn progress(&self) -> Progress {
        Progress { commits: self.core.dag.decided().commits, height: self.host.tip().height() }
    }

    /// Takes the new transactions from the mempool, before the protocol advances.
    pub(crate) fn take_payments(&mut self) {
        let validators = self.core.validators;
        let height = self.host.tip().height();
        for batch in self.core.blocks.take_done(height) {
            self.core.maker.on_done(&batch, self.host);
        }
        let held_back = self.core.maker.held_back_count();
        self.core.maker.take_new_payments(self.me, validators, self.host);
        // By this name, reports tell that a bound of ours was the limit.
        (held_back..self.core.maker.held_back_count()).for_each(|_| self.host.count("held back"));
    }

    /// Makes blocks of the commits and sets the timers, after the protocol has advanced.
    pub(crate) fn finish(&mut self) {
        let executed =
            Vec::from_iter(core::iter::from_fn(|| self.core.blocks.execute_next(self.host)));
        self.endorse(&executed);
        if let Some(block) = self.next_certified() {
            debug_assert!(self.is_certified(&block), "a validator must verify each endorsement");
            self.host.add_block(block);
            let timeout = self.core.pacemaker.base;
            self.core.no_headers_until = self.host.now + timeout * STUCK_TIMEOUTS;
            self.core.postponed_until_max = self.host.now + timeout * POSTPONED_TIMEOUTS_MAX;
        }
        self.core.pacemaker.set_running(self.core.has_work, self.host);
        let is_busy = self.core.is_commit_awaited()
            || self.core.blocks.uncertified().next().is_some()
            || !self.host.mempool().is_empty();
        match (self.core.at_tick, is_busy) {
            (None, true) => {
                self.host.set_timer(Timer::Tick, self.host.now + self.core.pacemaker.base)
            }
            (Some(_), false) => self.host.cancel_timer(Timer::Tick),
            (None, false) | (Some(_), true) => return,
        }
        self.core.at_tick = is_busy.then_some(self.progress());
        if !is_busy {
            self.core.waited_ticks = 0;
        }
    }

    /// Verifies a certificate of this validator, as a peer would that has decoded it.
    fn is_certified(&self, block: &Block) -> bool {
        let votes = block.header().seal.certificate().map(|it| it.votes().to_vec());
        let decoded = block.with_certificate(Certificate::new(0, votes.unwrap_or_default()));
        self.border.has_valid_signatures(decoded.shared_header())
    }
}
