//! Merges the actions and the churn of a plan into one sequence of actions.

use std::collections::{BTreeSet, VecDeque};
use std::iter::Peekable;

use synod_machine::{PeerId, Time};
use synod_scenario::ChurnSchedule;
use synod_scenario::config::{Action, PeerSelection, Tail};
use synod_sim::model::{ChurnEvent, Span};

/// The actions that are not executed yet.
pub(crate) struct Schedule {
    actions: VecDeque<Action>,
    churn: Vec<(PeerId, Peekable<ChurnSchedule>)>,
    /// The nodes that an action has stopped. Churn does not start them.
    kept_down: BTreeSet<PeerId>,
}

/// An action that is due, by its origin.
#[derive(Debug, PartialEq)]
pub(super) enum Due {
    /// An action of the plan. It may name roles.
    Action(Action),
    /// A node leaves or returns.
    Churn(Action),
}

impl Schedule {
    /// Creates a schedule. `actions` must already be drawn, and sorted by time.
    pub(crate) fn new(actions: Vec<Action>, churn: &[(PeerId, ChurnSchedule)]) -> Self {
        let churn = churn.iter().map(|(peer, events)| (*peer, events.clone().peekable()));
        Self { actions: actions.into(), churn: churn.collect(), kept_down: BTreeSet::new() }
    }

    pub(super) fn is_finished(&mut self) -> bool {
        self.actions.is_empty() && self.next_churn().is_none()
    }

    /// Removes and returns the next action, unless it is due after `until`.
    pub(super) fn take(&mut self, until: Time) -> Option<Due> {
        loop {
            let churn = self.next_churn().filter(|(at, _)| *at <= until);
            let action_limit = churn.map_or(until, |(at, _)| at);
            if self.actions.front().is_some_and(|action| action.at().nanos() <= action_limit.0) {
                return self.actions.pop_front().map(Due::Action);
            }
            let (peer, events) = &mut self.churn[churn?.1];
            let (time, event) = events.next()?;
            let (at, peers) = (Span::from_nanos(time.0), PeerSelection::of([*peer]));
            match event {
                ChurnEvent::Down => {
                    return Some(Due::Churn(Action::Crash { at, peers, tail: Tail::Kept }));
                }
                ChurnEvent::Up if self.kept_down.contains(peer) => {}
                ChurnEvent::Up => return Some(Due::Churn(Action::Start { at, peers })),
            }
        }
    }

    /// Updates the churn for an action of the plan. The action's roles must already be resolved to
    /// nodes.
    pub(super) fn on_action(&mut self, action: &Action) {
        match action {
            Action::Crash { .. } | Action::Wipe { .. } => self.kept_down.extend(action.peers()),
            Action::Heal { .. } => self.churn.clear(),
            Action::Start { .. } => {
                action.peers().iter().for_each(|it| _ = self.kept_down.remove(it))
            }
            _ => {}
        }
    }

    /// The time of the next churn event, and the index of its schedule.
    fn next_churn(&mut self) -> Option<(Time, usize)> {
        let schedules = self.churn.iter_mut().enumerate();
        schedules.filter_map(|(index, (_, events))| Some((events.peek()?.0, index))).min()
    }
}

#[cfg(test)]
mod tests {
    use synod_scenario::Scenario;

    use super::*;

    #[test]
    fn churn_returns_no_crashed_peer_and_ends_with_a_heal() {
        let scenario = Scenario::parse(
            "name = 'churn'
            peers = 2
            topology.kind = 'complete'
            links.delay = '1 ms'
            churn = { peers = [1], sessions = '2 s', gaps = '2 s', from = '1 s' }
            actions = [
                { at = '20 s', do = 'crash', peers = [1] },
                { at = '40 s', do = 'start', peers = [1] },
                { at = '60 s', do = 'heal' },
            ]
            stop.time = '2 min'",
        );
        let plan = scenario.and_then(|it| it.draw_in(1, ".".as_ref())).expect("a valid scenario");
        let mut schedule = Schedule::new(plan.actions.clone(), &plan.churn);
        assert_eq!(schedule.take(Time::ZERO), None);
        let mut times = Vec::new();
        let mut returns_by_period = [0; 3];
        while let Some(due) = schedule.take(Time::from_secs(120)) {
            match &due {
                Due::Action(action) => schedule.on_action(action),
                Due::Churn(Action::Start { at, .. }) => {
                    returns_by_period[at.secs() as usize / 20] += 1
                }
                Due::Churn(_) => {}
            }
            let (Due::Action(action) | Due::Churn(action)) = due;
            times.push(action.at());
        }
        assert!(times.is_sorted() && times.last() == Some(&Span::from_millis(60_000)), "{times:?}");
        assert!(matches!(returns_by_period, [4..=5, 0, 5]), "{returns_by_period:?}");
        assert!(schedule.is_finished());
    }
}
