//! Runs a scenario on its network, either for a measurement or in a separate process.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use synod_consensus::Chain;
use synod_load::scenario::{Clock, Sightings, Users, follow, lock};
use synod_machine::{PeerId, Rng, Time};
use synod_node::config::load_genesis;
use synod_scenario::ScenarioPlan;
use synod_scenario::config::Action;
use synod_scenario::keys::PEOPLE;
use synod_scenario::trial::START_SPREAD;
use synod_sim::model::Span;
use tokio::task::{AbortHandle, JoinSet};

use crate::control::journal;
use crate::description::{NodeId, wallet_name};
use crate::error::LocalnetError;
use crate::folder::clock::now_unix_ms;
use crate::folder::files;
use crate::folder::names::{PLAYER_PID, SCENARIO};
use crate::folder::wallets::Wallets;
use crate::network::{self, Network};
use crate::process::system::{self, scenario_player};
use crate::query::processes;
use crate::scenario::meter::Meter;
use crate::scenario::schedule::Schedule;
use crate::scenario::schedule_runner::ScheduleRunner;
use crate::scenario::search_meter::SearchMeter;
use crate::scenario::searcher::Searcher;

/// The log file of the process that runs the scenario.
const PLAYER_LOG: &str = "scenario.log";
/// The interval at which the scenario's process checks that the network still exists.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// A running plan, with its actions, transactions and searches.
pub(crate) struct RunningScenario<'a> {
    pub(crate) network: &'a mut Network,
    pub(crate) plan: &'a ScenarioPlan,
    pub(crate) runner: ScheduleRunner,
    /// The tasks that follow nodes and submit transactions. Dropping the set aborts them.
    tasks: JoinSet<()>,
    load: AbortHandle,
}

/// The indices of the nodes that start at the beginning, in a random order. A node that an action
/// stops at time 0 is left out, because it would make blocks while the other nodes start.
pub fn first_peers(plan: &ScenarioPlan) -> Vec<NodeId> {
    let offline = plan.churn.iter().filter(|(_, it)| !it.starts_online()).map(|(peer, _)| peer);
    let mut late: BTreeSet<PeerId> = offline.chain(&plan.absent).copied().collect();
    for action in plan.actions.iter().take_while(|action| action.at() == Span::ZERO) {
        if matches!(action, Action::Crash { .. } | Action::Wipe { .. }) {
            late.extend(action.peers());
        }
    }
    let peers = (0..plan.graph.peer_count()).filter(|peer| !late.contains(&PeerId(*peer)));
    let mut order: Vec<NodeId> = peers.map(|peer| NodeId(peer as usize)).collect();
    let mut rng = Rng::new(plan.seed, 0, "starts");
    for index in (1..order.len()).rev() {
        order.swap(index, rng.below(index as u64 + 1) as usize);
    }
    order
}

impl<'a> RunningScenario<'a> {
    /// Starts the scenario on a network whose [`first_peers`] are connected. Simulated nodes are
    /// connected after [`START_SPREAD`], so the moment of connection gets that scenario time.
    pub(crate) fn begin(
        network: &'a mut Network,
        plan: &'a ScenarioPlan,
    ) -> Result<Self, LocalnetError> {
        let late_ms =
            journal::connected_unix_ms(network)?.map_or(0, |it| now_unix_ms().saturating_sub(it));
        let clock = Clock::new(Time::ZERO + START_SPREAD + Duration::from_millis(late_ms));
        let peers = 0..plan.graph.peer_count() as usize;
        let full_peers = Vec::from_iter(peers.filter(|peer| plan.is_full(PeerId(*peer as u32))));
        let seen = Arc::new(Mutex::new(Sightings::new(&full_peers, plan)));
        let mut tasks = JoinSet::new();
        for peer in full_peers {
            tasks.spawn(follow(Arc::clone(&seen), peer, network.client(NodeId(peer)), clock));
        }
        let users = users(network, plan, Arc::clone(&seen), clock)?;
        let load = tasks.spawn(users.pay());
        let schedule = Schedule::new(plan.actions.clone(), &plan.churn);
        let mut runner = ScheduleRunner::new(schedule, clock, Meter::new(), &first_peers(plan));
        runner.seen = seen;
        runner.searcher = Searcher::new(network, plan, clock, &runner.started);
        if let Some(searcher) = &mut runner.searcher {
            runner.meter.searches = Some(SearchMeter::new(searcher));
            searcher.search(clock, None);
        }
        Ok(Self { network, plan, runner, tasks, load })
    }

    /// From now on, follows what each node of a chain sends in each second, and how late nodes
    /// catch up.
    pub(crate) fn follow_nodes(&mut self) {
        if !self.plan.has_chain() {
            return;
        }
        for index in self.network.indices() {
            let bursts = self.runner.meter.bursts.clone();
            self.tasks.spawn(bursts.follow(self.network.client(index), self.runner.clock));
            if self.plan.absent.contains(&index.peer()) && self.plan.is_full(index.peer()) {
                let late_nodes = self.runner.meter.late_nodes.clone();
                let (client, seen) = (self.network.client(index), Arc::clone(&self.runner.seen));
                self.tasks.spawn(late_nodes.follow(index, client, seen, self.runner.clock));
            }
        }
    }

    pub(crate) fn now(&self) -> Time {
        self.runner.clock.now()
    }

    pub(crate) fn seen(&self) -> MutexGuard<'_, Sightings> {
        lock(&self.runner.seen)
    }

    /// Runs the scenario up to the time `until`.
    pub(crate) async fn advance(&mut self, until: Time) -> Result<(), LocalnetError> {
        let runner = &mut self.runner;
        let start = runner.meter.searches.as_ref().and_then(SearchMeter::start_time);
        if let Some(start) = start.filter(|start| *start <= until) {
            runner.advance(self.network, self.plan, start).await?;
            runner.meter.read(self.network, &self.network.indices()).await;
            if let (Some(meter), Some(searcher)) = (&mut runner.meter.searches, &runner.searcher) {
                meter.start(searcher);
            }
        }
        runner.advance(self.network, self.plan, until).await
    }

    pub(crate) fn end_load(&self) {
        self.load.abort();
    }

    /// Fails if a full node has exited although no action stopped it.
    pub(crate) fn check_running(&mut self) -> Result<(), LocalnetError> {
        let is_silent =
            |index: &NodeId| !self.plan.has_chain() || self.seen().tips.get(index.0) == Some(&None);
        let silent: Vec<NodeId> = self.runner.started.iter().copied().filter(is_silent).collect();
        match silent.into_iter().find(|index| self.network.has_ended(*index)) {
            Some(index) => Err(processes::stopped_error(self.network, index)),
            None => Ok(()),
        }
    }
}

/// The users of a plan, with the keys of the network's wallets.
fn users(
    network: &Network,
    plan: &ScenarioPlan,
    seen: Arc<Mutex<Sightings>>,
    clock: Clock,
) -> Result<Users, LocalnetError> {
    let chain = Chain::real(load_genesis(&network.genesis_path())?)?;
    let wallets = Wallets::of(network.dir());
    let mut keys = Vec::new();
    for name in (0..PEOPLE).map(wallet_name) {
        keys.push(wallets.unlock_test(&name)?.ok_or(LocalnetError::UnknownWallet { name })?.secret);
    }
    let keys = keys.try_into().unwrap_or_else(|_| unreachable!("each user has a key"));
    let api = |index| network.client_with_timeout(index, ANSWER_TIME_MAX);
    let apis = NodeId::all().take(plan.graph.peer_count() as usize).map(api).collect();
    Ok(Users::new(plan, chain, keys, apis, seen, clock))
}

/// The timeout of the users' requests. It is long, because a paused node answers once it resumes.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(120);

/// Runs the scenario of a newly started network, for as long as the network runs and is not reset.
/// If an action fails, for example because a node's files are gone, calls `on_error`.
pub async fn play(
    network: &mut Network,
    mut on_error: impl FnMut(LocalnetError),
) -> Result<(), LocalnetError> {
    let (_, plan) = super::stored_plan(network.dir())?;
    let mut reset = std::pin::pin!(network.watch().until_reset());
    let mut running = RunningScenario::begin(network, &plan)?;
    loop {
        tokio::select! {
            biased;
            () = &mut reset => return Ok(()),
            done = running.advance(running.now() + LOOK_INTERVAL) => {
                done.unwrap_or_else(&mut on_error);
            }
        }
        if running.load.is_finished() {
            running.tasks.abort_all();
        }
        // Outlive the nodes: a paused child process would get `SIGHUP` if this process exited.
        let network = &mut *running.network;
        network.refresh();
        // A switch by another command stops all nodes for a moment, which is not the end.
        let has_ended = network
            .indices()
            .into_iter()
            .all(|it| network.has_ended(it) && network::is_down(network, it));
        let is_gone = scenario_player(network).is_none_or(|it| it.pid != std::process::id());
        if is_gone || has_ended && running.runner.is_finished() {
            return Ok(());
        }
    }
}

/// Starts a process that runs [`play`]. The process ends with the network.
pub fn start_scenario_player(network: &Network, attached: bool) -> Result<(), LocalnetError> {
    let supervisor = attached.then(std::process::id);
    let [scenario, log] = [SCENARIO, PLAYER_LOG].map(|name| network.dir().join(name));
    let child =
        system::spawn(network.program(), &["scenario", "play"], &scenario, &log, supervisor);
    let pid = child.map_err(|error| LocalnetError::io(network.program(), error))?.id();
    files::write(&network.dir().join(PLAYER_PID), format!("{pid}\n").as_bytes())
}

#[cfg(test)]
mod tests {
    use synod_scenario::Scenario;

    use super::*;

    #[test]
    fn a_peer_that_is_stopped_at_time_zero_does_not_start() {
        let scenario = Scenario::parse(
            "name = 'zero'
            peers = 4
            topology.kind = 'complete'
            links.delay = '1 ms'
            absent = [0]
            actions = [
                { at = '5 s', do = 'crash', peers = [3] },
                { at = '0 s', do = 'crash', peers = [1] },
                { at = '0 s', do = 'wipe', peers = [2] },
            ]
            stop.time = '1 min'",
        );
        let plan = scenario.and_then(|it| it.draw_in(1, ".".as_ref()));
        assert_eq!(first_peers(&plan.expect("a valid scenario")), [NodeId(3)]);
    }
}
