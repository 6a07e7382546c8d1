//! A simulation that is computed while a page shows it, at the pace that the page asks for.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use synod_dht::search::Question;
use synod_machine::{PeerId, Time};
use synod_peer::observation::{ShortId, short_id};
use synod_scenario::checked_run::{self, RunOptions};
use synod_scenario::config::{Action, Check};
use synod_scenario::oracle::Oracles;
use synod_scenario::{Broken, Scenario, ScenarioPlan, Trial, Watch, advance};
use synod_sim::model::Span;
use synod_sim::{RunStatus, World};
use tokio::sync::oneshot;

use super::attack::Attack;
use super::{Recorder, millis, modes, name, speed};
use crate::Feed;
use crate::command::{Command, actions_text};
use crate::record::Note;

/// The real time between two steps of the simulation.
const TICK: Duration = Duration::from_millis(50);
/// The maximum number of events between two checks for commands.
const EVENTS_MAX: u64 = 50_000;
/// An attacker looks at the chains this many times per block.
const LOOKS_PER_BLOCK: u32 = 50;

type Answer = Result<Option<ShortId>, String>;

/// The handle of a simulation's thread. The thread ends when the handle is dropped.
pub struct LiveRun {
    feed: Feed,
    commands: mpsc::Sender<(Command, oneshot::Sender<Answer>)>,
}

pub(super) struct Simulation {
    world: World<Trial>,
    recorder: Recorder,
    speed: f64,
    attack: Option<Attack>,
    /// The scenario's oracles, until the page adds a fault that they do not know of.
    oracles: Option<Oracles>,
    /// The number of their checks so far.
    checks: u64,
    /// The run's scenario, with the actions that were pressed.
    scenario: Scenario,
    ending: Option<Ending>,
}

/// How a run has ended.
enum Ending {
    /// A check has failed, for this reason.
    Failed(String),
    /// The run is over, as this sentence says.
    Over(String),
}

impl LiveRun {
    /// Starts the thread. The run advances while the recorder's feed has readers.
    pub fn start(scenario: &Scenario, plan: ScenarioPlan, recorder: Recorder) -> Self {
        let scenario = scenario.clone();
        let (commands, received) = mpsc::channel::<(Command, oneshot::Sender<Answer>)>();
        let feed = recorder.feed().clone();
        std::thread::spawn(move || {
            let readers = recorder.feed().readers();
            let mut simulation = Simulation::new(scenario, plan, recorder);
            let mut stepped_at = Instant::now();
            loop {
                match received.recv_timeout(TICK.saturating_sub(stepped_at.elapsed())) {
                    // The page may be gone.
                    Ok((command, answer)) => _ = answer.send(simulation.execute(&command)),
                    Err(RecvTimeoutError::Disconnected) => return,
                    Err(RecvTimeoutError::Timeout) => {
                        stepped_at = Instant::now();
                        if *readers.borrow() > 0 && simulation.ending.is_none() {
                            simulation.step();
                        }
                    }
                }
            }
        });
        Self { feed, commands }
    }

    pub(crate) const fn feed(&self) -> &Feed {
        &self.feed
    }

    pub(crate) async fn execute(&self, command: Command) -> Answer {
        let (sender, answer) = oneshot::channel();
        // If the thread has ended, the answer tells.
        let _ = self.commands.send((command, sender));
        answer.await.unwrap_or_else(|_| Err("the simulation has failed".to_owned()))
    }
}

impl Simulation {
    pub(super) fn new(scenario: Scenario, plan: ScenarioPlan, recorder: Recorder) -> Self {
        let scenario = Scenario { seed: plan.seed, ..scenario };
        let speed = speed(&plan);
        let mut world = Trial::world(plan);
        let oracles =
            (scenario.checks.contains(&Check::Oracles)).then(|| Oracles::of(world.experiment()));
        recorder.attach(world.net_mut());
        Self { world, recorder, speed, attack: None, oracles, checks: 0, scenario, ending: None }
    }

    /// Advances the run by the time of one tick, or as far as it gets in that time.
    fn step(&mut self) {
        let started_at = Instant::now();
        self.run(self.now() + TICK.mul_f64(self.speed), |_| started_at.elapsed() < TICK);
        if matches!(self.ending, Some(Ending::Over(_)))
            && let Some(broken) = self.check_end()
        {
            self.ending = Some(Ending::Failed(broken.to_string()));
        }
        if let Some(ending) = &self.ending {
            self.note_ending(ending);
        } else if self.speed > 0.0 {
            self.note(&Note::Clock { speed: self.speed });
        }
    }

    /// Makes the checks that a run without a page has at its end.
    fn check_end(&self) -> Option<Broken> {
        let checks = &self.scenario.checks;
        if self.oracles.is_none() {
            return checked_run::check_end(&self.world, checks);
        }
        // To check liveness, the oracles steer the run: they stop its miners, and go on past its
        // end. So they get a run of their own, from the same plan.
        let plan = self.world.experiment().scenario_plan().clone();
        let options = RunOptions { checks: checks.clone(), ..RunOptions::default() };
        checked_run::examine(plan, &options, |_| Watch::GoOn).broken
    }

    /// Advances the run to a time or to its end, as long as `goes_on` holds.
    pub(super) fn run(&mut self, target: Time, goes_on: impl Fn(&Self) -> bool) {
        let plan = self.world.experiment().scenario_plan();
        let end = plan.stop.time;
        let look = plan.chain.block_time() / LOOKS_PER_BLOCK;
        let target = end.min(target);
        while self.ending.is_none() && self.now() < target && goes_on(self) {
            let until = if self.attack.is_some() { target.min(self.now() + look) } else { target };
            let ending = match advance(&mut self.world, until, EVENTS_MAX) {
                Err(broken) => Some(Ending::Failed(broken.to_string())),
                Ok(RunStatus::Idle) => Some(Ending::Over("Nothing more happens".to_owned())),
                Ok(RunStatus::Stopped) => {
                    let reason = self.world.stopped().unwrap_or_default();
                    Some(Ending::Over(format!("The run has ended: {reason}")))
                }
                Ok(RunStatus::Paused | RunStatus::Until) => {
                    (self.now() >= end).then(|| Ending::Over("The run's time is over".to_owned()))
                }
            };
            self.recorder.note_moves(self.world.experiment());
            let fork = self.world.experiment().conflicting_commits();
            let fork = fork.filter(|_| self.scenario.checks.contains(&Check::Agreement));
            let ending = fork.map(Ending::Failed).or(ending);
            let verdict = self.oracles.as_mut().and_then(|oracles| match ending {
                Some(_) => oracles.check(&self.world).err(),
                None => oracles.check_in_row(&self.world, self.checks).err(),
            });
            self.checks += 1;
            self.ending = verdict.map(|verdict| Ending::Failed(verdict.to_string())).or(ending);
            if self.ending.is_some() {
                return;
            }
            self.attack =
                self.attack.take().and_then(|attack| attack.go_on(&mut self.world, &self.recorder));
        }
    }

    /// Notes how the run has ended, or ends it with `text`.
    pub(super) fn end(mut self, text: &str) {
        let ending = self.ending.take().unwrap_or_else(|| Ending::Over(text.to_owned()));
        self.note_ending(&ending);
    }

    fn note_ending(&self, ending: &Ending) {
        match ending {
            Ending::Failed(reason) => self.recorder.fail(self.now(), reason),
            Ending::Over(text) => self.recorder.finish(self.now(), text),
        }
    }

    /// Begins the attack that `new` makes for the run's plan.
    pub(super) fn attack(
        &mut self,
        new: impl FnOnce(&ScenarioPlan) -> Result<Attack, String>,
    ) -> Result<(), String> {
        if self.attack.is_some() {
            return Err("an attack is running".to_owned());
        }
        self.attack = Some(new(self.world.experiment().scenario_plan())?);
        Ok(())
    }

    pub(super) const fn is_attacked(&self) -> bool {
        self.attack.is_some()
    }

    fn now(&self) -> Time {
        self.world.net().now()
    }

    fn note(&self, note: &Note) {
        self.recorder.feed().note(millis(self.now()), note);
    }

    fn execute(&mut self, command: &Command) -> Answer {
        command.check(self.world.net().len())?;
        if let Command::Pace { speed } = *command {
            self.speed = speed;
            self.note(&Note::Clock { speed });
            return Ok(None);
        }
        if self.ending.is_some() {
            return Err("the run has ended".to_owned());
        }
        let payment = self.act(command)?;
        let actions = command.actions(Span::from_millis(millis(self.now()) as u64));
        let (trial, net) = self.world.parts_mut();
        for action in &actions {
            let drawn = action.draw(self.scenario.peers, self.scenario.seed);
            match drawn.map_err(|error| error.to_string())? {
                Action::Switch(_) if self.attack.is_some() => {
                    return Err("an attack is running".to_owned());
                }
                Action::Switch(switch) => trial.switch(net, &switch)?,
                drawn => trial.execute(net, &drawn),
            }
            self.scenario.actions.push(action.clone());
        }
        if !matches!(command, Command::Pay { .. } | Command::Search { .. }) {
            self.oracles = None;
        }
        // Both end the cut that hides the attacker.
        if let (Command::Cut { .. } | Command::Heal, Some(attack)) = (command, &mut self.attack) {
            attack.end_early();
        }
        self.note(&Note::Command {
            text: command.text(name),
            line: None,
            action: actions_text(&actions),
            scenario: Some(self.scenario.to_toml()),
        });
        Ok(payment)
    }

    /// Does what a command means besides its actions.
    pub(super) fn act(&mut self, command: &Command) -> Answer {
        let peers: Vec<PeerId> = command.nodes().iter().copied().map(super::peer).collect();
        let (trial, net) = self.world.parts_mut();
        match command {
            Command::Attack { strategy, share, confirmations, tries } => {
                self.attack(|plan| Attack::new(plan, strategy, *share, *confirmations, *tries))?;
            }
            Command::Devnet { .. } => {
                return Err("that needs real nodes; run `synod up`".to_owned());
            }
            Command::Link { cut: true, .. }
                if net.neighbours(peers[0]).all(|other| other != peers[1]) =>
            {
                return Err("these two nodes have no link".to_owned());
            }
            Command::Pay { .. } => {
                let payment = trial
                    .pay_at(net, peers[0])
                    .ok_or("this node is down, or no wallet has a UTXO to spend yet")?;
                self.recorder.lock().traced.insert(short_id(payment.id().0));
                return Ok(Some(short_id(payment.id().0)));
            }
            Command::Search { node, words } => {
                let question = Question::words(words).map_err(|error| error.to_string())?;
                let overlays = modes(trial.scenario_plan()).to_vec();
                if overlays.is_empty() {
                    return Err("this scenario has no `overlays`; the scenario `overlays` shows \
                                how to add them"
                        .to_owned());
                }
                for overlay in overlays {
                    let query = trial.search(net, peers[0], overlay, question.clone());
                    let query = query.ok_or_else(|| format!("{} is not running", name(*node)))?;
                    self.recorder.lock().searches.prefer(query, words);
                }
            }
            _ => {}
        }
        Ok(None)
    }
}
