//! The view timer and the timer for status messages (sections 4.4 and 4.5.2).
//!
//! The view timer runs while the replica waits for its oldest request, or for a height that others
//! are working on. It starts again only when that wait is over. A primary that serves all requests
//! but the oldest is therefore replaced.
//!
//! The view timeout doubles with each view. Progress in a view undoes most of the doublings, and
//! enough progress undoes all. The doublings are counted from a view that is the same at all
//! replicas with the same history, so that their timeouts match.
//!
//! A replica that sees no progress sends a status message. How long it waits first follows from how
//! long progress has taken lately, as TCP's timeout follows from round trips (RFC 6298), so that
//! long links cause no needless messages. Further status messages come at doubling intervals, until
//! the replica reaches another phase: then it needs other messages, which may be lost as well.

use core::time::Duration;

use synod_ledger::Height;
use synod_machine::{Out, Time};

use super::types::{Proposal, RequestId, View};
use super::{Agreement, Stage, Timer};
use crate::validators::ValidatorId;

/// The maximum number of doublings of the view timeout. They increase a timeout of two seconds to
/// nine hours.
const DOUBLINGS_MAX: u64 = 14;
/// The maximum number of doublings of the interval between status messages.
const RESEND_DOUBLINGS_MAX: u32 = 5;
/// With each decision, the longest recent wait shrinks by one part in this many.
const WAIT_DECAY: u32 = 64;

/// The number of doublings that remain after progress in a view. If none remained, a network that
/// is a little too slow for the initial timeout would change its view at every other decision.
const DOUBLINGS_AFTER_PROGRESS: u64 = 2;
/// The number of completed waits in one view after which no doublings remain. If some always
/// remained, a faulty primary could delay each request by almost the longer timeout.
const RESET_AFTER: u32 = 16;

/// How long the views of so many faulty primaries in a row can last. The view before them has the
/// doublings that progress leaves, or those of a disturbance, and each of theirs is twice as long.
pub(crate) fn failover_time(view_timeout: Duration, faulty: u32, disturbed: Duration) -> Duration {
    let before = view_timeout * (1 << DOUBLINGS_AFTER_PROGRESS) + disturbed;
    before.saturating_mul(2_u32.saturating_pow(faulty + 1) - 2)
}

/// What the view timer runs for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Awaited {
    /// A height that other replicas are working on.
    Height(Height),
    /// The oldest request that the host has not executed.
    Request(RequestId),
}

/// How far a replica has come with the next height.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Phase {
    view: u64,
    is_active: bool,
    is_ordered: bool,
    is_prepared: bool,
}

/// The state of the view timer and of the timer for status messages.
#[derive(Clone, Debug)]
pub(super) struct Timeouts {
    awaited: Option<Awaited>,
    /// The view from which the doublings of the view timeout are counted.
    doubling_start: View,
    /// The number of waits that ended with a decision of the current view.
    completed_in_view: u32,
    /// The height that other replicas had decided when the view timeout was first extended for
    /// `awaited`.
    catch_up_goal: Option<Height>,
    /// Whether the view timer must start again for the same `awaited`.
    is_extended: bool,
    /// The last decided height when the timers were last updated.
    last_decided: Height,
    /// Whether a height was decided since the view timer started.
    has_progress: bool,
    /// Whether the view timer runs for the view that the replica is changing to.
    is_new_view_timer_set: bool,
    /// Since when the replica has waited without progress, if the timer for status messages runs.
    waiting_since: Option<Time>,
    /// The longest recent wait for progress.
    wait_max: Duration,
    /// The current number of doublings of the interval between status messages.
    resend_doublings: u32,
    /// The phase when the timers were last updated.
    phase: Option<Phase>,
    /// The number of attempts to fetch missing proposals. Each attempt asks the next validator.
    pub(super) fetch_attempts: usize,
    /// The last decided height when this replica last asked for more decisions.
    pub(super) more_requested_above: Height,
}

impl Timeouts {
    pub(super) const fn new(view: View, last_decided: Height) -> Self {
        Self {
            awaited: None,
            doubling_start: view,
            completed_in_view: 0,
            catch_up_goal: None,
            is_extended: false,
            last_decided,
            has_progress: false,
            is_new_view_timer_set: false,
            waiting_since: None,
            wait_max: Duration::ZERO,
            resend_doublings: 0,
            phase: None,
            fetch_attempts: 0,
            more_requested_above: Height::GENESIS,
        }
    }

    /// Forgets the progress in the view that the replica leaves.
    pub(super) const fn leave_view(&mut self) {
        self.is_new_view_timer_set = false;
        self.has_progress = false;
    }

    /// Starts a new wait in a new view.
    pub(super) const fn enter_view(&mut self, view: View) {
        assert!(
            view.0 >= self.doubling_start.0,
            "a new view must not be below the start of the doublings"
        );
        self.awaited = None;
        self.completed_in_view = 0;
        self.is_new_view_timer_set = false;
        self.has_progress = false;
    }

    /// Counts a completed wait, and undoes doublings of the view timeout.
    fn note_completion(&mut self, view: View) {
        self.completed_in_view = self.completed_in_view.saturating_add(1);
        let doublings =
            if self.completed_in_view >= RESET_AFTER { 0 } else { DOUBLINGS_AFTER_PROGRESS };
        self.doubling_start = self.doubling_start.max(View(view.0.saturating_sub(doublings)));
    }

    /// Lets the view timer run once more for the same wait, instead of changing the view.
    pub(super) const fn extend(&mut self) {
        self.is_extended = true;
        self.has_progress = false;
    }

    /// Whether a height was decided since the view timer started, but the goal is not reached yet.
    /// The goal is the height that others had decided (`highest`) in the first call during the
    /// current wait.
    pub(super) fn is_catching_up(&mut self, decided: Height, highest: Height) -> bool {
        self.has_progress && decided < *self.catch_up_goal.get_or_insert(highest)
    }
}

impl<P: Proposal> Agreement<P> {
    /// Records the highest view and height in which a validator has voted.
    pub(super) fn note_vote(&mut self, by: ValidatorId, view: View, height: Height) {
        let last = self.last_votes.get(&by).copied().unwrap_or_default();
        self.last_votes.insert(by, last.max((view, height)));
        self.highest_vote = self.highest_vote.max((view, height));
    }

    /// Whether the replica will leave its view if nothing happens.
    pub(crate) const fn is_view_timer_set(&self) -> bool {
        match self.stage {
            Stage::Active => self.timeouts.awaited.is_some(),
            Stage::Changing => self.timeouts.is_new_view_timer_set,
        }
    }

    /// Sets or cancels the timers after an input.
    pub(super) fn update_timers(&mut self, now: Time, out: &mut Out<Self>) {
        let has_progress = self.decided.height > self.timeouts.last_decided;
        self.timeouts.last_decided = self.decided.height;
        self.timeouts.has_progress |= has_progress;
        if !self.is_behind() {
            self.decided_elsewhere = None;
        }
        let awaited = self.awaited();
        let is_extended = core::mem::take(&mut self.timeouts.is_extended);
        if self.stage == Stage::Active && (is_extended || awaited != self.timeouts.awaited) {
            if !is_extended {
                self.timeouts.catch_up_goal = None;
            }
            if core::mem::take(&mut self.timeouts.has_progress)
                && self.decided.certificate.view() == self.view.0
            {
                self.timeouts.note_completion(self.view);
            }
            match awaited {
                Some(_) => out.set(Timer::View, now + self.view_timeout()),
                None => out.cancel(Timer::View),
            }
        }
        self.timeouts.awaited = awaited;
        self.start_new_view_timer(now, out);
        self.update_resend_timer(now, has_progress, out);
    }

    fn update_resend_timer(&mut self, now: Time, has_progress: bool, out: &mut Out<Self>) {
        let is_waiting = self.timeouts.awaited.is_some();
        let view_timeout = self.view_timeout();
        let phase = Some(self.phase());
        let timeouts = &mut self.timeouts;
        let was_waiting = timeouts.waiting_since.is_some();
        let is_new_phase = core::mem::replace(&mut timeouts.phase, phase) != phase;
        let was_backing_off = timeouts.resend_doublings > 0;
        if has_progress || is_new_phase {
            timeouts.resend_doublings = 0;
        }
        if has_progress {
            // A wait that outlasts the view timeout shows a fault, and not how long the links are.
            let wait = timeouts
                .waiting_since
                .map(|since| now.since(since))
                .filter(|wait| *wait < view_timeout);
            timeouts.wait_max =
                (timeouts.wait_max - timeouts.wait_max / WAIT_DECAY).max(wait.unwrap_or_default());
        }
        if is_waiting && (has_progress || !was_waiting) {
            timeouts.waiting_since = Some(now);
            out.set(Timer::Resend, now + self.first_resend_interval());
        } else if is_waiting && is_new_phase && was_backing_off {
            out.set(Timer::Resend, now + self.first_resend_interval());
        } else if !is_waiting && was_waiting {
            timeouts.waiting_since = None;
            out.cancel(Timer::Resend);
        }
    }

    fn phase(&self) -> Phase {
        let slot = self.log.get(self.decided.height.next());
        let prepared = slot.and_then(|slot| slot.prepared.as_ref());
        Phase {
            view: self.view.0,
            is_active: self.stage == Stage::Active,
            is_ordered: slot.is_some_and(|slot| slot.pre_prepare.is_some()),
            is_prepared: prepared.is_some_and(|it| it.order().view == self.view),
        }
    }

    /// What this replica waits for: the oldest request, or else the next height if there is work on
    /// it.
    fn awaited(&self) -> Option<Awaited> {
        if let Some(request) = self.batching.oldest {
            return Some(Awaited::Request(request));
        }
        let next = self.decided.height.next();
        let is_ordered =
            self.log.above(self.decided.height).any(|(_, slot)| slot.pre_prepare.is_some());
        let is_ahead = |vote: (View, Height)| vote >= (self.view, next);
        let are_others_ahead = || {
            let ahead = self.last_votes.values().filter(|vote| is_ahead(**vote));
            is_ahead(self.highest_vote) && ahead.count() >= self.rules.validators.weak_quorum()
        };
        let is_view_incomplete = self.next_orders().is_some();
        let has_work = is_view_incomplete
            || is_ordered
            || are_others_ahead()
            || self.is_waiting_for_replies()
            || self.is_behind();
        has_work.then_some(Awaited::Height(next))
    }

    /// The timeout of the current view.
    fn view_timeout(&self) -> Duration {
        let doublings = (self.view.0 - self.timeouts.doubling_start.0).min(DOUBLINGS_MAX);
        self.settings.view_timeout * (1 << doublings)
    }

    /// The time until the first status message of a wait: half as much again as the longest recent
    /// wait.
    ///
    /// Lost messages lengthen waits as long links do. So the initial view timeout bounds this time,
    /// and further status messages do not depend on it. Otherwise a doubled view timeout would
    /// allow no more attempts than before.
    fn first_resend_interval(&self) -> Duration {
        (self.timeouts.wait_max * 3 / 2)
            .min(self.settings.view_timeout * 3 / 4)
            .max(self.settings.resend)
    }

    /// Starts the view timer for the new view once a quorum is changing to it. An earlier start
    /// could end the view before slow replicas reach it (section 4.5.2, first rule).
    fn start_new_view_timer(&mut self, now: Time, out: &mut Out<Self>) {
        let is_quorum = self.count_in_view_or_later() >= self.rules.validators.quorum();
        if self.stage == Stage::Changing && is_quorum && !self.timeouts.is_new_view_timer_set {
            self.timeouts.is_new_view_timer_set = true;
            out.set(Timer::View, now + self.view_timeout());
        }
    }

    /// Sets the timer for another status message. These intervals double, starting from the
    /// shortest one.
    pub(super) fn back_off_resending(&mut self, now: Time, out: &mut Out<Self>) {
        self.timeouts.resend_doublings =
            (self.timeouts.resend_doublings + 1).min(RESEND_DOUBLINGS_MAX);
        out.set(Timer::Resend, now + self.settings.resend * (1 << self.timeouts.resend_doublings));
    }
}
