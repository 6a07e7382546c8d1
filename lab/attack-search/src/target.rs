//! The network that is attacked: what the engine declares, and what it does without faults.

use std::path::PathBuf;
use std::sync::Arc;

use synod_consensus::Chain;
use synod_consensus::engine::{Faults, ValidatorId};
use synod_machine::{Rng, Time};
use synod_scenario::{Scenario, ScenarioPlan};
use synod_sim::model::Span;

use crate::attempt::Attempt;
use crate::run::{Length, Run};
use crate::runner::{Runner, Stage};
use crate::{Goal, Search, SearchError, liveness};

/// A search whose settings are checked.
pub(crate) struct Target {
    pub(crate) network: Scenario,
    /// The end of runs that measure. Against liveness, the network lasts longer.
    pub(crate) usual_end: Time,
    pub(crate) folder: PathBuf,
    pub(crate) goal: Goal,
    pub(crate) tries: u64,
    pub(crate) chain: Arc<Chain>,
    pub(crate) validators: u32,
    /// The number of validators that the engine tolerates with the faults of this search.
    pub(crate) tolerated: u32,
    /// Whether faulty validators may lie.
    pub(crate) is_byzantine: bool,
    /// The adversaries that a move may switch on.
    pub(crate) adversaries: Vec<&'static str>,
    /// See [`Search::faulty`].
    given: Option<u32>,
    pub(crate) seed: u64,
}

/// What a run without faults shows.
pub(crate) struct Habits {
    pub(crate) run: Run,
    /// The number of rounds from the first transaction to its commit.
    pub(crate) lag: u64,
}

impl Target {
    pub(crate) fn new(search: &Search) -> Result<Self, SearchError> {
        let network = search.network.clone();
        let plan = network.draw_in(search.seed, &search.folder)?;
        check_network(search, &plan).map_err(SearchError::Unsuitable)?;
        let chain = plan.chain;
        let about = chain.about();
        let validators = chain.genesis().engine.validators().len() as u32;
        let tolerates_lies = about.faults != Faults::Crashes;
        let is_byzantine = tolerates_lies || search.faulty.is_some_and(|count| count > 0);
        let mut adversaries = if is_byzantine {
            about.adversaries().to_vec()
        } else {
            chain.engine().tolerated_adversaries()
        };
        adversaries.retain(|name| !["honest", "twins"].contains(name));
        let mut target = Self {
            network,
            usual_end: Time(search.network.stop.time.nanos()),
            folder: search.folder.clone(),
            goal: search.goal,
            tries: search.tries,
            chain,
            validators,
            tolerated: 0,
            is_byzantine,
            adversaries,
            given: None,
            seed: search.seed,
        };
        if tolerates_lies || !is_byzantine {
            target.tolerated = target.faulty_count();
        }
        if search.goal == Goal::Liveness {
            target.network.stop.time = liveness::length_max(&target, search.network.stop.time);
        }
        target.given = search.faulty;
        target.check_faulty().map_err(SearchError::Unsuitable)?;
        Ok(target)
    }

    /// Whether the engine claims to tolerate these validators, with the faults of this search.
    pub(crate) fn tolerates(&self, faulty: &[u32]) -> bool {
        let stake = self.chain.stakes().sum(faulty.iter().map(|it| ValidatorId(*it as u8)));
        let is_other_kind = self.is_byzantine && self.chain.about().faults == Faults::Crashes;
        faulty.is_empty() || (!is_other_kind && stake <= self.chain.faulty_stake_max())
    }

    /// Whether the engine tolerates these validators, but has too few leaders in a row for commits
    /// without them.
    pub(crate) fn lacks_leaders(&self, faulty: &[u32]) -> bool {
        let is_live = |validator: ValidatorId| !faulty.contains(&u32::from(validator.0));
        self.tolerates(faulty) && !self.chain.has_enough_leaders(&is_live)
    }

    /// The greatest number of faulty validators.
    pub(crate) fn faulty_count(&self) -> u32 {
        let lightest_first = self.chain.stakes().heaviest_first().into_iter().rev();
        self.faulty_among(lightest_first.map(|it| it.0.into())).len() as u32
    }

    /// The first of these validators that may be faulty together, in the order of their numbers.
    pub(crate) fn faulty_among(&self, order: impl Iterator<Item = u32>) -> Vec<u32> {
        let stakes = self.chain.stakes();
        let mut room = self.chain.faulty_stake_max();
        let fits = |validator: &u32| {
            let left = room.checked_sub(stakes.of(ValidatorId(*validator as u8)));
            room = left.unwrap_or(room);
            left.is_some()
        };
        let mut faulty: Vec<u32> = match self.given {
            Some(count) => order.take(count as usize).collect(),
            // Against safety, the network does all that a validator without lies could do.
            None if self.goal == Goal::Safety && !self.is_byzantine => Vec::new(),
            None => order.filter(fits).collect(),
        };
        faulty.sort();
        faulty
    }

    /// The random numbers of one purpose, for the try or the run with this number.
    pub(crate) fn rng(&self, purpose: &str, number: u64) -> Rng {
        Rng::new(self.seed, number, purpose)
    }

    /// The seeds of runs with one purpose. Other purposes have others.
    pub(crate) fn seeds(&self, purpose: &str, count: u64) -> Vec<u64> {
        (0..count).map(|number| self.seed_of(purpose, number)).collect()
    }

    pub(crate) fn seed_of(&self, purpose: &str, number: u64) -> u64 {
        self.rng(purpose, number).below(SEED_MAX)
    }

    fn check_faulty(&self) -> Result<(), String> {
        let name = self.chain.about().name;
        let (validators, faulty) = (self.validators, self.faulty_count());
        // A fork needs two honest validators.
        let (min, max) = match self.goal {
            Goal::Safety => (0, validators.saturating_sub(2)),
            Goal::Liveness => (0, validators - 1),
            Goal::Fairness | Goal::Latency | Goal::Throughput => (1, validators - 1),
        };
        match self.given {
            _ if validators < 2 => Err("the search needs at least two validators".to_owned()),
            Some(given) if !(min..=max).contains(&given) => Err(format!(
                "{given} faulty validators of {validators}: with the goal `{}`, expected {min} to \
                 {max}",
                self.goal.name()
            )),
            None if faulty < min => Err(format!(
                "{name} tolerates no faulty validator among {validators}; use more nodes, or give \
                 the search a number of faulty ones"
            )),
            Some(_) | None => Ok(()),
        }
    }
}

/// A seed is short enough to be typed.
const SEED_MAX: u64 = 1_000_000_000;

fn check_network(search: &Search, plan: &ScenarioPlan) -> Result<(), String> {
    let network = &search.network;
    let chain = &plan.chain;
    let name = chain.about().name;
    let has_open_load = network.load.as_ref().is_some_and(|load| load.clients.is_none());
    if chain.genesis().engine.validators().is_empty() || !network.chain.enabled {
        Err(format!("the search needs an engine with validators, and {name} has none"))
    } else if !network.adversaries.is_empty() || !network.schedule.is_empty() {
        Err("the search chooses `adversaries` and `schedule` itself; remove them".to_owned())
    } else if !network.actions.is_empty() || network.churn.is_some() || !plan.absent.is_empty() {
        Err("the search counts only its own faults; remove `actions`, `churn` and `absent`".into())
    } else if !has_open_load {
        Err("the search needs an open load, which no attack can slow down; set `load.rate`".into())
    } else if network.stop.blocks.is_some() {
        Err("the search compares runs of equal length; remove `stop.blocks`".to_owned())
    } else if network.stall_max.is_some() {
        Err("the search allows for timeouts that have grown; remove `stall-max`".to_owned())
    } else if search.goal.is_property() && !chain.has_finality() {
        let goal = search.goal.name();
        Err(format!("{name} makes no block final, so it has no {goal} to break; use another goal"))
    } else if search.tries == 0 {
        Err("the search needs at least one try".to_owned())
    } else {
        Ok(())
    }
}

impl Habits {
    /// Runs the network without faults. `None` if the search is stopped meanwhile.
    pub(crate) fn learn(runner: &mut Runner<'_>) -> Result<Option<Self>, SearchError> {
        runner.begin(Stage::Measuring, None);
        let seeds = runner.target.seeds("habits", 1);
        let Ok(mut runs) = runner.repeat(&Attempt::default(), &seeds, Length::Whole) else {
            return Ok(None);
        };
        let run = runs.pop().expect("each seed has a run");
        if let Some(failure) = run.failure.as_ref().filter(|failure| failure.is_assertion) {
            return Err(SearchError::Broken(failure.reason.clone()));
        }
        let Some(first_commit) = run.first_commit else {
            return Err(SearchError::Unsuitable(format!(
                "no transaction is committed within {} even without an attack; raise `stop.time`",
                Span::from_nanos(runner.target.usual_end.0)
            )));
        };
        runner.limit_events(&run);
        let lag = run.round_at(first_commit.1) - run.round_at(first_commit.0);
        Ok(Some(Self { run, lag: lag.max(1) }))
    }

    /// The leader of a round, if it is the same under an attack.
    pub(crate) fn leader_of(&self, round: u64) -> Option<u32> {
        self.run.rounds.iter().find(|it| it.number == round)?.leader
    }
}
