//! [`Plan`] and [`RunPlan`], which convert into a [`ScenarioPlan`] on their way into a run, and the
//! functions that take or return them.

use std::collections::BTreeMap;
use std::io;
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use synod_consensus::{Chain, Limits, adversary};
use synod_machine::{PeerId, Time};
use synod_peer::{Gossip, GossipParams};
use synod_sim::model::{Graph, LinkModel};

use super::fault_action::FaultAction;
use crate::config::Action;
use crate::oracle::Oracles;
use crate::overlay::OverlayPlan;
use crate::plan::{Roster, Workload, blocks_above, with_own_stream};
use crate::real::{Roles, Standing};
use crate::{ChurnSchedule, Load, Scenario, ScenarioError, ScenarioPlan, Stop, Trial};

/// The plan of one run.
#[deprecated(note = "use `ScenarioPlan`, which `Scenario::draw` makes")]
#[derive(Clone, Debug)]
pub struct Plan {
    /// The scenario's name.
    pub name: String,
    /// The seed of all random numbers.
    pub seed: u64,
    /// The simulated chain.
    pub chain: Arc<Chain>,
    /// The gossip protocol for blocks and transactions. Each node replaces the random stream and
    /// the node id by its own.
    pub gossip: GossipParams,
    /// The limits of each replica's memory.
    pub limits: Limits,
    /// Each node's hash power, in any unit; 0 for nodes that do not mine.
    pub power: Vec<u64>,
    /// The total hash power, as a multiple of the power that finds one block per block time at the
    /// genesis's target.
    pub hash_rate: f64,
    /// The topology of links.
    pub graph: Graph,
    /// Delay, loss and bandwidth of the links.
    pub links: LinkModel,
    /// The duration of a disk sync.
    pub disk_sync: Duration,
    /// Whether every message is encoded and decoded, instead of shared in memory.
    pub codec: bool,
    /// The transactions to make.
    pub load: Load,
    /// The scheduled fault actions, in order of time.
    pub deeds: Vec<(Time, FaultAction)>,
    /// The nodes that leave and return, with their schedules.
    pub churn: Vec<(PeerId, ChurnSchedule)>,
    /// When the run ends.
    pub stop: Stop,
    /// Nodes that do not start at the beginning of the run.
    pub absent: Vec<PeerId>,
    /// The number of confirmations after which a transaction counts as committed, if the engine
    /// makes no block final.
    pub confirmations: u64,
    /// The Byzantine validators and their behaviour during the whole run.
    pub adversaries: BTreeMap<PeerId, adversary::Behaviour>,
}

impl Plan {
    /// See [`ScenarioPlan::blocks_above`].
    pub fn blocks_above(&self) -> Option<usize> {
        blocks_above(&self.chain, self.confirmations)
    }
}

/// A [`Plan`], to which it dereferences, with all else that a scenario can ask for.
#[deprecated(note = "use `ScenarioPlan`, which `Scenario::draw` makes")]
#[derive(Clone, Debug)]
pub struct RunPlan {
    base: Plan,
    roster: Roster,
    schedule: Vec<crate::config::Move>,
    stall_max: Option<Duration>,
    /// The gossip, if [`Plan::gossip`] cannot name it.
    tree: Option<Gossip>,
    overlays: Option<OverlayPlan>,
    /// The actions that [`Plan::deeds`] cannot express, each with the number of deeds before it.
    further_actions: Vec<(usize, Action)>,
    workload: Workload,
    has_real_signatures: bool,
    signatures: crate::config::SignatureScheme,
    warnings: Vec<String>,
    eras: crate::config::EraPlan,
}

impl RunPlan {
    /// Whether the nodes have a chain.
    pub const fn has_chain(&self) -> bool {
        self.roster.has_chain
    }

    /// See [`ScenarioPlan::warnings`].
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Whether a node stores and checks whole blocks.
    pub fn is_full(&self, peer: PeerId) -> bool {
        self.roster.is_full(peer)
    }

    /// The overlays and searches, if the nodes have any.
    pub const fn overlays(&self) -> Option<&OverlayPlan> {
        self.overlays.as_ref()
    }

    /// All actions, in the order in which they are due.
    pub fn actions(&self) -> Vec<Action> {
        let mut further = self.further_actions.iter().peekable();
        let mut actions = Vec::new();
        for (index, (at, deed)) in self.deeds.iter().enumerate() {
            while let Some((_, action)) = further.next_if(|(before, _)| *before <= index) {
                actions.push(action.clone());
            }
            actions.push(Action::of_deed(*at, deed));
        }
        actions.extend(further.map(|(_, action)| action.clone()));
        actions
    }

    /// The gossip of a node, with its own random stream.
    pub fn gossip_of(&self, peer: PeerId) -> Gossip {
        with_own_stream(self.any_gossip(), self.seed, peer)
    }

    fn any_gossip(&self) -> Gossip {
        self.tree.clone().unwrap_or_else(|| Gossip::Plain(self.gossip.clone()))
    }

    /// Not `From`, which would let a `ScenarioPlan` take the way through this type.
    fn of(plan: ScenarioPlan) -> Self {
        let ScenarioPlan {
            name,
            seed,
            chain,
            limits,
            power,
            hash_rate,
            graph,
            links,
            disk_sync,
            codec,
            load,
            churn,
            stop,
            absent,
            confirmations,
            adversaries,
            ..
        } = plan;
        let (gossip, tree) = match plan.gossip {
            Gossip::Plain(params) => (params, None),
            tree => (GossipParams::Host, Some(tree)),
        };
        let mut deeds = Vec::new();
        let mut further_actions = Vec::new();
        for action in plan.actions {
            match action.deed() {
                Some(deed) => deeds.push(deed),
                None => further_actions.push((deeds.len(), action)),
            }
        }
        Self {
            base: Plan {
                gossip,
                deeds,
                name,
                seed,
                chain,
                limits,
                power,
                hash_rate,
                graph,
                links,
                disk_sync,
                codec,
                load,
                churn,
                stop,
                absent,
                confirmations,
                adversaries,
            },
            roster: plan.roster,
            schedule: plan.schedule,
            stall_max: plan.stall_max,
            tree,
            overlays: plan.overlays,
            further_actions,
            workload: plan.workload,
            has_real_signatures: plan.has_real_signatures,
            signatures: plan.signatures,
            warnings: plan.warnings,
            eras: plan.eras,
        }
    }

    /// The [`Plan`], unless the scenario has a field that it cannot express.
    fn into_base(self) -> Result<Plan, ScenarioError> {
        let fields = [
            (!self.further_actions.is_empty(), "actions"),
            (!self.has_chain(), "chain.enabled"),
            (self.tree.is_some(), "gossip.kind"),
            (!self.roster.light.is_empty(), "light"),
            (self.workload != Workload::PLAIN, "load"),
            (self.overlays.is_some(), "overlays"),
            (!self.schedule.is_empty(), "schedule"),
            (self.stall_max.is_some(), "stall-max"),
        ];
        let Some((_, field)) = fields.into_iter().find(|(is_set, _)| *is_set) else {
            return Ok(self.base);
        };
        let expected = "its default, unless the program calls `Scenario::draw`";
        Err(ScenarioError::field(field, expected, "another value"))
    }
}

impl From<Plan> for RunPlan {
    fn from(base: Plan) -> Self {
        Self {
            base,
            roster: Roster::ALL_FULL,
            schedule: Vec::new(),
            stall_max: None,
            tree: None,
            overlays: None,
            further_actions: Vec::new(),
            workload: Workload::PLAIN,
            has_real_signatures: false,
            signatures: crate::config::SignatureScheme::default(),
            warnings: Vec::new(),
            eras: Default::default(),
        }
    }
}

impl<P: Into<RunPlan>> From<P> for ScenarioPlan {
    fn from(plan: P) -> Self {
        let plan: RunPlan = plan.into();
        let actions = plan.actions();
        let gossip = plan.any_gossip();
        let RunPlan {
            base,
            roster,
            schedule,
            stall_max,
            overlays,
            workload,
            has_real_signatures,
            signatures,
            warnings,
            eras,
            ..
        } = plan;
        let Plan {
            name,
            seed,
            chain,
            limits,
            power,
            hash_rate,
            graph,
            links,
            disk_sync,
            codec,
            load,
            churn,
            stop,
            absent,
            confirmations,
            adversaries,
            ..
        } = base;
        Self {
            name,
            seed,
            chain,
            limits,
            power,
            hash_rate,
            graph,
            links,
            disk_sync,
            codec,
            load,
            churn,
            stop,
            absent,
            confirmations,
            adversaries,
            gossip,
            actions,
            schedule,
            stall_max,
            roster,
            overlays,
            workload,
            has_real_signatures,
            signatures,
            warnings,
            eras,
        }
    }
}

impl Deref for RunPlan {
    type Target = Plan;

    fn deref(&self) -> &Plan {
        &self.base
    }
}

impl DerefMut for RunPlan {
    fn deref_mut(&mut self) -> &mut Plan {
        &mut self.base
    }
}

impl Scenario {
    /// Like [`Scenario::draw`], for a scenario of full nodes without overlays or trees.
    #[deprecated(note = "use `draw`")]
    pub fn plan(
        &self,
        seed: u64,
        read: impl Fn(&str) -> io::Result<String>,
    ) -> Result<Plan, ScenarioError> {
        self.run_plan(seed, read)?.into_base()
    }

    /// Like [`Scenario::draw_in`], for a scenario of full nodes without overlays or trees.
    #[deprecated(note = "use `draw_in`")]
    pub fn plan_in(&self, seed: u64, folder: &Path) -> Result<Plan, ScenarioError> {
        self.run_plan_in(seed, folder)?.into_base()
    }

    /// Like [`Scenario::draw`].
    #[deprecated(note = "use `draw`")]
    pub fn run_plan(
        &self,
        seed: u64,
        read: impl Fn(&str) -> io::Result<String>,
    ) -> Result<RunPlan, ScenarioError> {
        self.draw(seed, read).map(RunPlan::of)
    }

    /// Like [`Scenario::draw_in`].
    #[deprecated(note = "use `draw_in`")]
    pub fn run_plan_in(&self, seed: u64, folder: &Path) -> Result<RunPlan, ScenarioError> {
        self.draw_in(seed, folder).map(RunPlan::of)
    }
}

/// Caches a trial's plan as a [`RunPlan`], for the deprecated methods that return one.
#[derive(Default)]
pub(crate) struct ReleasedPlan(OnceLock<Box<RunPlan>>);

impl Trial {
    /// The part of the plan that a [`Plan`] can express.
    #[deprecated(note = "use `scenario_plan`")]
    pub fn plan(&self) -> &Plan {
        self.run_plan()
    }

    /// The whole plan.
    #[deprecated(note = "use `scenario_plan`")]
    pub fn run_plan(&self) -> &RunPlan {
        self.released_plan.0.get_or_init(|| Box::new(RunPlan::of(self.scenario_plan().clone())))
    }
}

impl Oracles {
    /// The oracles for a new run of `plan`.
    #[deprecated(note = "use `of`")]
    pub fn new(plan: &Arc<Plan>) -> Self {
        Self::for_plan(Arc::new(Plan::clone(plan).into()))
    }
}

impl Roles {
    /// Like [`assign`](Self::assign).
    #[deprecated(note = "use `assign`")]
    pub fn resolve(&mut self, action: &mut Action, plan: &Plan, online: &[(PeerId, Standing)]) {
        self.assign(action, &plan.clone().into(), online);
    }
}

/// Like [`ScenarioPlan::recovery_start`].
#[deprecated(note = "use `ScenarioPlan::recovery_start`")]
pub fn recovery_start(plan: &RunPlan) -> Option<Time> {
    ScenarioPlan::from(plan.clone()).recovery_start()
}

/// Like [`ScenarioPlan::block_messages`].
#[deprecated(note = "use `ScenarioPlan::block_messages`")]
pub fn block_messages(plan: &RunPlan) -> Option<f64> {
    ScenarioPlan::from(plan.clone()).block_messages()
}

/// Like [`ScenarioPlan::block_messages`].
#[deprecated(note = "use `ScenarioPlan::block_messages`")]
pub fn gossip_messages(plan: &Plan) -> Option<f64> {
    ScenarioPlan::from(plan.clone()).block_messages()
}

/// Like [`refused_fields`](crate::real::refused_fields).
#[deprecated(note = "use `refused_fields`")]
pub fn refusals(scenario: &Scenario, plan: &RunPlan) -> Vec<(String, &'static str)> {
    crate::real::refused_fields(scenario, &plan.clone().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Watch, run};

    const SCENARIO: &str = "
        name = 'released'
        peers = 4
        topology.kind = 'complete'
        links.delay = '20 ms'
        chain.block-time = '2 s'
        stop.time = '1 min'
        actions = [
            { at = '5 s', do = 'delay', peers = [1], delay = '1 s' },
            { at = '9 s', do = 'crash', peers = 'leader' },
            { at = '9 s', do = 'rest', peers = [2] },
            { at = '30 s', do = 'heal' },
            { at = '40 s', do = 'loss', peers = [3], share = 0.2 },
        ]";

    fn trace_hash(plan: impl Into<RunPlan>) -> String {
        run(plan, None, |_| Watch::GoOn).expect("no invariant is violated").outcome.trace_hash
    }

    #[test]
    fn a_released_plan_runs_like_its_successor_and_its_changes_take_effect() {
        let scenario = Scenario::parse(SCENARIO).expect("a valid scenario");
        let drawn = scenario.draw_in(1, ".".as_ref()).expect("a valid scenario");
        let mut released = scenario.run_plan_in(1, ".".as_ref()).expect("a valid scenario");
        assert_eq!(released.actions(), drawn.actions);
        let expected = run(drawn, None, |_| Watch::GoOn).expect("it holds").outcome.trace_hash;
        assert_eq!(trace_hash(released.clone()), expected);
        released.deeds.push((Time::from_secs(50), FaultAction::Pause { peers: vec![PeerId(0)] }));
        assert_ne!(trace_hash(released), expected);
        assert!(scenario.plan_in(1, ".".as_ref()).is_err(), "a `Plan` has no delays");
    }

    #[test]
    fn the_released_plan_of_a_trial_names_the_peers_that_had_a_role() {
        let scenario = Scenario::parse(SCENARIO).expect("a valid scenario");
        let mut world = Trial::world(scenario.draw_in(1, ".".as_ref()).expect("it is valid"));
        let crashed = |trial: &Trial| match &trial.plan().deeds[0].1 {
            FaultAction::Crash { peers, .. } => peers[0].0,
            other => panic!("{other:?}"),
        };
        assert_eq!(crashed(world.experiment()), u32::MAX);
        world.run(Time::from_secs(10), u64::MAX);
        assert!(crashed(world.experiment()) < 4);
    }
}
