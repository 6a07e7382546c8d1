//! Logs when a validator loses its quorum, and when it has one again.
//!
//! Other nodes log neither, because they need no links to a quorum. The watch counts its checks
//! instead of the time, so that a pause of the process raises no alarm.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use synod_consensus::engine::{Faults, Role, ValidatorId};
use synod_consensus::{Chain, Replica, WaitingFor};
use synod_ledger::Height;
use synod_machine::Time;
use synod_peer::ChainNode;

use super::Driver;

/// What a validator has observed and logged about its quorum.
pub(super) struct QuorumWatch {
    me: ValidatorId,
    /// `None` while nothing happens, so that an idle node sleeps.
    check_at: Option<Instant>,
    last: Option<Sample>,
    /// How many checks in a row have found the same as the one before.
    repeats: u32,
    logged: Option<Quorum>,
}

/// What one check finds.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Sample {
    /// The validators that this one reaches, and itself.
    reached: BTreeSet<ValidatorId>,
    final_height: Option<Height>,
    /// `None` if few validators are connected, but the engine may not need more.
    quorum: Option<Quorum>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Quorum {
    /// Too few validators are connected.
    Missing,
    Present,
    /// Enough are connected or behind relays, but the engine waits for their votes.
    Silent,
}

impl Driver {
    /// Checks the quorum if that is due, or else plans a check.
    pub(super) fn watch_quorum(&mut self) {
        let Some(watch) = &mut self.quorum_watch else { return };
        let ChainNode::Full(replica) = self.host.protocol().chain_node() else { return };
        let now = Instant::now();
        if now < *watch.check_at.get_or_insert(now + CHECK_INTERVAL) {
            return;
        }
        watch.check_at = None;
        let Some(sample) = Sample::take(replica, watch.me, self.clock.now()) else { return };
        let is_first = watch.logged.is_none();
        if let Some(quorum) = watch.on_sample(sample.clone()) {
            let reached = describe(replica.chain(), &sample.reached);
            match quorum {
                Quorum::Missing => tracing::warn!("no quorum: {reached}"),
                Quorum::Present if is_first => tracing::info!("there is a quorum: {reached}"),
                Quorum::Present => tracing::info!("the quorum is back: {reached}"),
                Quorum::Silent => {
                    let secs = (CHECK_INTERVAL * PATIENT_CHECKS).as_secs();
                    tracing::warn!("no quorum has decided a block for {secs} s");
                }
            }
        }
        if sample.quorum.is_some() && sample.quorum != watch.logged {
            watch.check_at = Some(now + CHECK_INTERVAL);
        }
    }
}

impl QuorumWatch {
    /// The watch of a node, if that is a validator of a chain on which blocks become final.
    pub(super) fn of(node: &ChainNode) -> Option<Self> {
        let ChainNode::Full(replica) = node else { return None };
        let me = replica.chain().validator(&replica.signer()?.public())?;
        replica.chain().has_finality().then(|| Self::new(me))
    }

    /// How long the driver may sleep.
    pub(super) fn sleep_max(&self) -> Duration {
        self.check_at.map_or(Duration::MAX, |at| at.saturating_duration_since(Instant::now()))
    }

    const fn new(me: ValidatorId) -> Self {
        Self { me, check_at: None, last: None, repeats: 0, logged: None }
    }

    /// Returns what is to be logged.
    fn on_sample(&mut self, sample: Sample) -> Option<Quorum> {
        let last = self.last.as_ref();
        let has_decided = last.is_some_and(|last| last.final_height < sample.final_height);
        let quorum = sample.quorum.or(has_decided.then_some(Quorum::Present));
        self.repeats = if last == Some(&sample) { self.repeats.saturating_add(1) } else { 0 };
        self.last = Some(sample);
        let repeats_min = match (quorum?, self.logged) {
            (Quorum::Missing, Some(_)) => PROMPT_CHECKS,
            (Quorum::Missing, None) | (Quorum::Silent, _) => PATIENT_CHECKS,
            // An engine may be hopeful for a moment in each round.
            (Quorum::Present, Some(Quorum::Silent)) if !has_decided => PATIENT_CHECKS,
            (Quorum::Present, _) => 0,
        };
        if quorum == self.logged || self.repeats < repeats_min {
            return None;
        }
        self.logged = quorum;
        quorum
    }
}

impl Sample {
    /// `None` while the replica takes no part in the votes.
    fn take(replica: &Replica, me: ValidatorId, now: Time) -> Option<Self> {
        let is_passive = matches!(replica.engine_state().role, Role::Follower | Role::Retired);
        let is_behind = !replica.is_settled() || !replica.has_reached_era();
        if is_passive || is_behind || replica.violation().is_some() {
            return None;
        }
        let chain = replica.chain();
        let about = chain.about();
        let mut reached = replica.connected_validators();
        reached.insert(me);
        let quorum = if chain.stakes().sum(reached.iter().copied()) >= chain.quorum_stake() {
            let waits = replica.waiting(now).is_some_and(|it| it.reason == WaitingFor::Leader);
            Some(if waits { Quorum::Silent } else { Quorum::Present })
        } else {
            // Other engines may change their members, or get their votes with the blocks.
            let needs_links = about.is_final() && about.faults == Faults::Byzantine;
            let has_work = about.is_final() && !replica.mempool().is_empty();
            let is_held_up = has_work || replica.engine_status().is_some();
            (needs_links || is_held_up).then_some(Quorum::Missing)
        };
        Some(Self { reached, final_height: replica.last_final().map(|it| it.height()), quorum })
    }
}

/// Says how many validators are reached and needed, and names the others.
fn describe(chain: &Chain, reached: &BTreeSet<ValidatorId>) -> String {
    let validators = chain.genesis().engine.validators();
    let stakes = chain.stakes();
    let mut text = format!("{} of {} validators connected", reached.len(), validators.len());
    if !stakes.are_equal() {
        let stake = stakes.sum(reached.iter().copied());
        text += &format!(", with a stake of {stake} of {}", stakes.total());
    }
    text += &format!(", {} needed", chain.quorum_stake());
    let absent = validators.iter().zip(0..).filter(|(_, id)| !reached.contains(&ValidatorId(*id)));
    let absent: Vec<&str> = absent.map(|(validator, _)| validator.name.as_str()).collect();
    if absent.is_empty() { text } else { format!("{text}; not connected: {}", absent.join(", ")) }
}

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The checks before a lost quorum is logged. Meanwhile, relays can take over from a lost link, and
/// a network that is being stopped has ended.
const PROMPT_CHECKS: u32 = 6;
/// The checks that leave time for the other validators to start, or for some changes of leader.
const PATIENT_CHECKS: u32 = 60;

#[cfg(test)]
mod tests {
    use super::Quorum::{Missing, Present, Silent};
    use super::*;

    /// What is logged in so many equal checks, each with the number of its check.
    fn check(
        watch: &mut QuorumWatch,
        count: u32,
        height: Height,
        quorum: Option<Quorum>,
    ) -> Vec<(u32, Quorum)> {
        let sample = Sample { reached: BTreeSet::new(), final_height: Some(height), quorum };
        (0..count).filter_map(|number| Some((number, watch.on_sample(sample.clone())?))).collect()
    }

    #[test]
    fn a_lasting_loss_is_logged_once_but_neither_a_slow_start_nor_a_short_loss() {
        let watch = &mut QuorumWatch::new(ValidatorId(0));
        assert_eq!(check(watch, 60, Height(0), Some(Missing)), []);
        assert_eq!(check(watch, 9, Height(0), Some(Present)), [(0, Present)]);
        assert_eq!(check(watch, 6, Height(0), Some(Missing)), []);
        assert_eq!(check(watch, 9, Height(0), Some(Present)), []);
        assert_eq!(check(watch, 999, Height(0), Some(Missing)), [(6, Missing)]);
        assert_eq!(check(watch, 9, Height(0), Some(Present)), [(0, Present)]);
    }

    #[test]
    fn a_quorum_that_never_forms_is_logged_and_a_final_block_proves_one() {
        let watch = &mut QuorumWatch::new(ValidatorId(0));
        assert_eq!(check(watch, 99, Height(0), Some(Missing)), [(60, Missing)]);
        assert_eq!(check(watch, 99, Height(0), None), []);
        assert_eq!(check(watch, 99, Height(1), None), [(0, Present)]);
    }

    #[test]
    fn connected_validators_are_silent_only_while_no_block_becomes_final() {
        let watch = &mut QuorumWatch::new(ValidatorId(0));
        assert_eq!(check(watch, 60, Height(0), Some(Silent)), []);
        assert_eq!(check(watch, 99, Height(1), Some(Silent)), [(60, Silent)]);
        assert_eq!(check(watch, 9, Height(1), Some(Present)), []);
        assert_eq!(check(watch, 9, Height(2), Some(Present)), [(0, Present)]);
    }
}
