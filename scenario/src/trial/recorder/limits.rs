//! What a run counts so that its report can say [what limited it](crate::log::Saturation).

use std::collections::BTreeMap;
use std::time::Duration;

use synod_consensus::SubmitError;
use synod_consensus::engine::EngineEvent;
use synod_ledger::Height;
use synod_machine::{PeerId, Reject, Time};
use synod_sim::{BusyTimes, NetOf, Resource};

use crate::ScenarioPlan;
use crate::log::Bound;
use crate::trial::{FullPeers, Trial};

/// Totals since the start of a run. They count simulated transactions.
#[derive(Clone, Debug, Default)]
pub(crate) struct LimitLog {
    /// The transactions that were due.
    pub(crate) due: u64,
    /// Those that a bound has stopped.
    pub(crate) stopped: BTreeMap<Bound, u64>,
    /// Whether blocks are derived from an order, so that their size limits nothing.
    pub(crate) has_derived_blocks: bool,
    /// How busy the leaders were while they led.
    pub(crate) turns: Turns,
    /// The busy times when the present leader became known.
    busy_before_turn: BusyTimes,
    /// For how long each earlier leader has led.
    terms: BTreeMap<PeerId, Duration>,
    /// The present leader, and when it became known.
    leader: Option<(PeerId, Time)>,
    /// The greatest height at which the leader was looked up.
    height: Height,
}

/// Sums over the turns that have ended. A turn lasts from one height to the next.
#[derive(Clone, Debug, Default)]
pub(crate) struct Turns {
    pub(crate) seconds: f64,
    /// For how many of these seconds a resource of the leader was busy.
    pub(crate) busy_seconds: BTreeMap<Resource, f64>,
}

impl LimitLog {
    /// For how long each node has led until now.
    pub(crate) fn terms(&self, now: Time) -> BTreeMap<PeerId, Duration> {
        let mut terms = self.terms.clone();
        if let Some((leader, since)) = self.leader {
            *terms.entry(leader).or_default() += now.since(since);
        }
        terms
    }

    /// `engines/ordering` counts the transactions that it holds back.
    pub(super) fn on_engine_event(&mut self, event: &EngineEvent) {
        match event {
            EngineEvent::Count("held back") => {
                *self.stopped.entry(Bound::Batches).or_default() += 1
            }
            EngineEvent::Decided(_) => self.has_derived_blocks = true,
            _ => {}
        }
    }

    pub(super) fn on_refused(&mut self, error: &SubmitError) {
        let bound = match error {
            SubmitError::TooMany { .. } => Bound::Unconfirmed,
            SubmitError::Tx(error) if error.reason() == Reject::TxPoolFull => Bound::Mempool,
            // The transaction spends the change of one that is not confirmed yet.
            SubmitError::Tx(error)
                if matches!(error.reason(), Reject::TxMissingCoin | Reject::TooMany) =>
            {
                Bound::Coins
            }
            SubmitError::Halted { .. } | SubmitError::Loading | SubmitError::Tx(_) => return,
        };
        *self.stopped.entry(bound).or_default() += 1;
    }

    /// Asks the first node that reaches a height who the leader is.
    pub(super) fn note_leader(
        &mut self,
        net: &NetOf<Trial>,
        plan: &ScenarioPlan,
        peer: PeerId,
        height: Height,
    ) {
        if height <= self.height {
            return;
        }
        self.height = height;
        let leader = net.full_peer(peer).and_then(|it| it.replica().engine_state().leader);
        if leader.is_some() || self.leader.is_some() {
            self.begin_turn(net, leader.map(|leader| plan.validators().node_of(leader)));
        }
    }

    /// Ends the present turn, and begins that of `next`.
    fn begin_turn(&mut self, net: &NetOf<Trial>, next: Option<PeerId>) {
        let busy = net.busy_times();
        if let Some((leader, since)) = self.leader {
            let turn = net.now().since(since);
            *self.terms.entry(leader).or_default() += turn;
            self.turns.seconds += turn.as_secs_f64();
            // In a chained protocol, a node learns of a round only from its proposal. The leader
            // that has sent in this turn is then known at its end.
            let mut shares = busy.shares_since(&self.busy_before_turn);
            shares.retain(|it| it.peer == leader || Some(it.peer) == next);
            for resource in [Resource::Uplink, Resource::Window] {
                let of_resource = shares.iter().filter(|it| it.resource == resource);
                let share = of_resource.map(|it| it.share).fold(0.0, f64::max);
                *self.turns.busy_seconds.entry(resource).or_default() += share * turn.as_secs_f64();
            }
        }
        self.busy_before_turn = busy;
        self.leader = next.map(|leader| (leader, net.now()));
    }
}
