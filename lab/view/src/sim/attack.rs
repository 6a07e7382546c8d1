//! Double spends inside a run that a page shows. Some of the run's nodes are the attacker. Twins
//! would halt the run for good, so they attack a copy of its validators.

use synod_attacks::script::simulated::{self, News, SimulatedTry};
use synod_attacks::script::{Attack as Script, Outcome, Params, Strategy, Target};
use synod_localnet::attack::AttackStep;
use synod_scenario::{Scenario, ScenarioPlan, Trial};
use synod_sim::World;

use super::{Recorder, millis, name};
use crate::record::Note;

/// The merchant's node.
const MERCHANT: usize = 0;
/// The time limit of a try, in block times.
const BLOCKS_MAX: u32 = 1_000;

/// A series of tries.
pub(super) struct Attack {
    script: Script,
    /// The nodes that make the attacker's blocks.
    attackers: Vec<usize>,
    /// The network that twins attack.
    copy: Option<Scenario>,
    step: AttackStep,
    tries_left: u64,
    current: Option<SimulatedTry>,
}

impl Attack {
    pub(super) fn new(
        plan: &ScenarioPlan,
        strategy: &str,
        share: f64,
        confirmations: u64,
        tries: u64,
    ) -> Result<Self, String> {
        let strategy = Strategy::named(strategy).ok_or("there is no such strategy")?;
        let mut params = Params::of(&plan.chain);
        params.share = share;
        params.confirmations = confirmations;
        Self::with_params(plan, strategy, params, tries)
    }

    /// One try by so many validators.
    pub(super) fn twins(plan: &ScenarioPlan, colluders: usize) -> Result<Self, String> {
        let mut params = Params::of(&plan.chain);
        params.colluders = Some(colluders);
        Self::with_params(plan, Strategy::TWINS, params, 1)
    }

    fn with_params(
        plan: &ScenarioPlan,
        strategy: &'static Strategy,
        mut params: Params,
        tries: u64,
    ) -> Result<Self, String> {
        let peers = (0..plan.power.len()).take_while(|peer| plan.is_full(super::peer(*peer)));
        let mut target = Target::new(plan.chain.clone(), peers.map(name).collect(), MERCHANT);
        target.replacing =
            (0..target.names.len()).filter(|it| plan.replaces_by_fee(super::peer(*it))).collect();
        if target.names.len() < 2 {
            return Err("the first two nodes need the whole chain; one is the merchant".to_owned());
        }
        let mut copy = None;
        if strategy.name == Strategy::TWINS.name && plan.chain.has_finality() {
            let chain = &plan.chain;
            let scenario =
                simulated::validators(chain.about(), target.validators(), chain.block_time());
            let scenario = copy.insert(scenario.map_err(|error| error.to_string())?);
            // As on the command line, the merchant is last, so the attacker has the first leader.
            let merchant = target.validators() - 1;
            target = simulated::target(scenario, merchant).map_err(|error| error.to_string())?;
        }
        params.limit = params.limit.max(plan.chain.block_time() * BLOCKS_MAX);
        let mut script = Script::new(strategy, target, params)?;
        let mut attackers = Vec::new();
        if script.needs.makes_blocks {
            let power = simulated::planned_power(plan);
            (attackers, script.params.share) =
                with_share(&power, script.target.names.len(), script.params.share)?;
        }
        let step = AttackStep::of(&script, &attackers, copy.is_some());
        Ok(Self { script, attackers, copy, step, tries_left: tries, current: None })
    }

    /// Looks at the chains and acts. Returns `None` after the last try.
    pub(super) fn go_on(mut self, world: &mut World<Trial>, recorder: &Recorder) -> Option<Self> {
        let steps = if self.copy.is_some() { self.attack_copy() } else { self.attack_run(world) };
        for step in steps {
            recorder.lock().traced.extend([step.payment, step.rival]);
            self.tries_left -= u64::from(step.is_undone.is_some());
            recorder.feed().note(millis(world.net().now()), &Note::Attack(step));
        }
        (self.tries_left > 0).then_some(self)
    }

    /// Makes this try the last, and lets the attacker give up, because it is no longer hidden.
    pub(super) fn end_early(&mut self) {
        self.tries_left = 1;
        self.current.iter_mut().for_each(SimulatedTry::call_off);
    }

    fn attack_run(&mut self, world: &mut World<Trial>) -> Vec<AttackStep> {
        let current = self.current.get_or_insert_with(|| {
            let is_other = |peer: &usize| *peer != MERCHANT && !self.attackers.contains(peer);
            let witness = (0..self.script.target.names.len()).find(is_other);
            let watched = [MERCHANT].into_iter().chain(witness).collect();
            SimulatedTry::new(&self.script, self.attackers.clone(), watched, world.net().now())
        });
        let mut steps = Vec::new();
        while let Some(news) = current.go_on(world) {
            current.payments().into_iter().for_each(|payments| self.step.set_payments(payments));
            match news {
                News::Told(text) => steps.push(self.step.telling(text)),
                News::Ended(ended) => {
                    match ended {
                        Ok(ended) => steps.extend(self.step.closing(&ended)),
                        Err(timeout) => {
                            steps.push(self.step.telling(format!("time has run out {timeout}")));
                            steps.push(self.step.ending(Outcome::GaveUp));
                        }
                    }
                    self.current = None;
                    break;
                }
                _ => {}
            }
        }
        steps
    }

    /// Plays a whole try at once.
    fn attack_copy(&mut self) -> Vec<AttackStep> {
        let scenario = self.copy.as_ref().expect("twins have a copy");
        let Ok(Some(ended)) = simulated::play(scenario, &self.script, self.tries_left, &|| false)
        else {
            return vec![self.step.ending(Outcome::Undelivered)];
        };
        self.step.set_payments(ended.payments);
        let mut steps = Vec::new();
        for entry in ended.timeline.clone() {
            self.step.split = entry.split;
            steps.push(self.step.telling(entry.what));
        }
        steps.extend(self.step.closing(&ended));
        steps
    }
}

/// The last of the first `peers` that together come closest to `share` of the power, and their
/// share. The merchant and one more node stay honest.
fn with_share(power: &[u64], peers: usize, share: f64) -> Result<(Vec<usize>, f64), String> {
    let total = power.iter().sum::<u64>() as f64;
    let mut attackers = Vec::new();
    let mut reached = 0.0;
    for peer in (2..peers).rev() {
        let more = reached + power[peer] as f64 / total;
        if (more - share).abs() < (reached - share).abs() {
            attackers.push(peer);
            reached = more;
        }
    }
    if attackers.is_empty() || reached > 0.999 {
        return Err("no group of this run's nodes has about that share".to_owned());
    }
    Ok((attackers, reached))
}
