//! Executes a schedule on a real network, each action at its time.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use futures::future::join_all;
use synod_load::scenario::{Clock, Sightings, lock};
use synod_machine::{PeerId, Time};
use synod_scenario::ScenarioPlan;
use synod_scenario::config::{Action, PeerSelection, Switch};
use synod_scenario::keys::signer;
use synod_scenario::real::{Roles, Standing};

use crate::control::change;
use crate::description::selection::indices_in;
use crate::description::{NodeId, Nodes};
use crate::error::LocalnetError;
use crate::folder::change_lock;
use crate::network::Network;
use crate::scenario::meter::Meter;
use crate::scenario::schedule::{Due, Schedule};
use crate::scenario::searcher::Searcher;
use crate::scenario::{actions, switch};

/// A schedule that is being executed.
pub(crate) struct ScheduleRunner {
    pub(crate) clock: Clock,
    /// The nodes' counters. They are read before nodes are stopped, so that no counts are lost.
    pub(crate) meter: Meter,
    /// The nodes whose behaviour an action has changed.
    pub(crate) turned: BTreeSet<NodeId>,
    /// The nodes that were started, and that no action has stopped.
    pub(crate) started: BTreeSet<NodeId>,
    /// Sends the plan's searches. The runner notifies it of which nodes can search.
    pub(crate) searcher: Option<Searcher>,
    schedule: Schedule,
    roles: Roles,
    /// The state shared with the users, who submit nothing during a switch.
    pub(super) seen: Arc<Mutex<Sightings>>,
    /// The number of the plan's switches that have been attempted.
    switches: usize,
    /// The plan as it applies to the era after the last switch.
    era_plan: Option<ScenarioPlan>,
}

impl ScheduleRunner {
    /// Creates a runner. `started` lists the running nodes.
    pub(crate) fn new(schedule: Schedule, clock: Clock, meter: Meter, started: &[NodeId]) -> Self {
        let started = started.iter().copied().collect::<BTreeSet<_>>();
        Self {
            clock,
            meter,
            turned: BTreeSet::new(),
            started,
            searcher: None,
            schedule,
            roles: Roles::default(),
            seen: Arc::default(),
            switches: 0,
            era_plan: None,
        }
    }

    pub(crate) fn is_finished(&mut self) -> bool {
        self.schedule.is_finished()
    }

    /// Executes all actions that are due up to `until`, and then waits until that time.
    pub(crate) async fn advance(
        &mut self,
        network: &mut Network,
        plan: &ScenarioPlan,
        until: Time,
    ) -> Result<(), LocalnetError> {
        while let Some(due) = self.schedule.take(until) {
            let is_churn = matches!(due, Due::Churn(_));
            let (Due::Action(mut action) | Due::Churn(mut action)) = due;
            self.clock.sleep_until(Time(action.at().nanos())).await;
            if let Action::Switch(switch) = &action {
                self.switch(network, plan, switch).await?;
                self.tell_searcher(&action);
                continue;
            }
            // An action must not start or stop a node that is being added or removed.
            let _changes = change_lock::hold_off_changes(network.dir()).await;
            network.refresh();
            if !is_churn {
                let plan = self.era_plan.as_ref().unwrap_or(plan);
                let has_roles = Roles::are_in(&action);
                let online = if has_roles { standings(network, plan).await } else { Vec::new() };
                self.roles.assign(&mut action, plan, &online);
                self.schedule.on_action(&action);
            }
            if !leave_out_removed(&mut action, network.nodes()) {
                continue;
            }
            let indices = indices_in(&action);
            match action {
                Action::Crash { .. } | Action::Wipe { .. } => {
                    self.meter.read(network, &indices).await;
                    self.started.retain(|index| !indices.contains(index));
                }
                Action::Heal { .. } => self.started.extend(network.indices()),
                Action::Pause { .. } => _ = self.meter.read(network, &indices).await,
                Action::Start { .. } => self.started.extend(indices),
                Action::Turn { .. } => self.turned.extend(indices),
                _ => {}
            }
            self.tell_searcher(&action);
            actions::execute(network, &action).await?;
        }
        self.clock.sleep_until(until).await;
        self.searcher.as_ref().map_or(Ok(()), Searcher::check)
    }

    fn tell_searcher(&mut self, action: &Action) {
        if let Some(searcher) = &mut self.searcher {
            searcher.set_running(&self.started);
            searcher.on_action(action);
        }
    }

    async fn switch(
        &mut self,
        network: &mut Network,
        plan: &ScenarioPlan,
        switch: &Switch,
    ) -> Result<(), LocalnetError> {
        let era = &plan.later_eras()[self.switches];
        self.switches += 1;
        let changes = change::lock_changes(network).await?;
        let request = switch::request(switch, era, network.nodes());
        lock(&self.seen).is_switching = true;
        self.meter.pause(network, self.clock.now()).await;
        let switched = crate::switch::run_locked(network, &changes, &request, &|_| {}).await;
        self.meter.resume(network, self.clock.now()).await;
        lock(&self.seen).is_switching = false;
        self.started.extend(switched?.started.iter().filter_map(|it| network.nodes().find(it)));
        self.turned.extend(era.adversaries.keys().map(|peer| NodeId::from(*peer)));
        self.era_plan = Some(plan.in_era_of(&era.chain));
        Ok(())
    }
}

/// Drops removed nodes from an action. Returns whether the action still has an effect.
fn leave_out_removed(action: &mut Action, nodes: &Nodes) -> bool {
    let is_present = |peer: &PeerId| nodes.contains(NodeId::from(*peer));
    if action.peers().iter().all(is_present) {
        return true;
    }
    for selection in action.selections_mut() {
        *selection = PeerSelection::of(selection.listed().filter(is_present));
    }
    match action {
        Action::Link { .. } => action.peers().len() > 1,
        Action::Partition { at, sides } => {
            sides.retain(|side| side.listed().next().is_some());
            // A partition without sides still ends the previous partition.
            if sides.is_empty() {
                *action = Action::Reconnect { at: *at };
            }
            true
        }
        _ => !action.peers().is_empty(),
    }
}

/// The plan's full nodes that answer, each with its genesis stake and the leader that it reports.
async fn standings(network: &Network, plan: &ScenarioPlan) -> Vec<(PeerId, Standing)> {
    let mut planned = network.indices();
    planned.retain(|index| !network.nodes()[*index].is_added);
    let stakes = plan.chain.genesis().created_stakes();
    let standings = network.ready(&planned).into_iter().map(async |index| {
        let status = network.client(index).status().await.ok().filter(|status| !status.light)?;
        let leader = status.engine.and_then(|engine| network.find(&engine.leader?).ok());
        let peer = index.peer();
        let standing = Standing {
            leader: leader.map(|index| index.peer()),
            stake: stakes.get(&signer(peer).address()).copied().unwrap_or_default(),
        };
        Some((peer, standing))
    });
    join_all(standings).await.into_iter().flatten().collect()
}
