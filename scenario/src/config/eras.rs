//! The eras of a scenario. Its switches are checked when it is read, as if no era made a block. A
//! run makes each era again, from its terminal block.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use synod_consensus::Chain;
use synod_consensus::adversary::Behaviour;
use synod_consensus::engine::{self, About};
use synod_ledger::{Amount, BlockId, Bundling, EngineFields, Height};
use synod_machine::{PeerId, Time};

use super::adversaries::Adversaries;
use super::chain::{a_thousand_coins, with_route};
use super::{
    Action, ChainConfig, EngineConfig, Founders, PeerSelection, Scenario, ScenarioError, Switch,
    SwitchContext, stakes,
};
use crate::terms::ValidatorNodes;

/// An era after the first.
#[derive(Clone, Debug)]
pub struct PlannedEra {
    /// The time of the switch.
    pub at: Time,
    /// The chain. Before the run, its terminal blocks are placeholders.
    pub chain: Arc<Chain>,
    /// The Byzantine validators, without twins.
    pub adversaries: BTreeMap<PeerId, Behaviour>,
    pub(crate) validators: ValidatorNodes,
    engine: EngineConfig,
    switch: Switch,
}

/// What a plan needs for its switches.
#[derive(Clone, Debug, Default)]
pub(crate) struct EraPlan {
    /// The scenario's chain, which has the defaults.
    config: ChainConfig,
    /// The load's bundles, with lists as certificates.
    bundling: Option<Bundling>,
    adversaries: Adversaries,
    /// The eras that the scenario's actions begin.
    pub(crate) later: Vec<PlannedEra>,
    /// The era that a run is in, unless that is the first.
    pub(crate) current: Option<PlannedEra>,
}

/// The terminal block of an era, and the time of its child.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Boundary {
    pub(crate) terminal: BlockId,
    pub(crate) height: Height,
    pub(crate) time: Time,
    /// See [`SwitchContext::staked`].
    pub(crate) staked: Option<Amount>,
}

impl Boundary {
    /// The end of the chain's current era if it makes no block.
    pub(crate) fn placeholder(chain: &Chain) -> Self {
        let first = chain.era_block();
        Self {
            terminal: first.id(),
            height: first.height(),
            time: first.header().time,
            staked: None,
        }
    }
}

impl Scenario {
    /// The first engine, and those that switches name.
    pub fn engines(&self) -> Vec<&'static About> {
        let later = self.switches().filter_map(|switch| engine::find(switch.engine.as_ref()?));
        [self.chain.engine.about()].into_iter().chain(later).collect()
    }

    /// The switches, in the order of the file.
    pub(super) fn switches(&self) -> impl Iterator<Item = &Switch> {
        self.actions.iter().filter_map(Action::as_switch)
    }

    /// For each era, its share of the run's time, and the scenario as if it had that engine
    /// throughout and no actions. That serves estimates of time and memory.
    pub fn by_era(&self) -> Vec<(f64, Self)> {
        let drawn = self.switches().next().and_then(|_| self.draw_peers(self.seed).ok());
        let mut scenario = Self { actions: Vec::new(), ..self.clone() };
        let mut eras = Vec::new();
        let mut start = 0.0;
        for era in drawn.map(|drawn| drawn.eras.later).unwrap_or_default() {
            let end = (era.switch.at.secs() / self.stop.time.secs()).min(1.0);
            eras.push((end - start, scenario.clone()));
            start = end;
            let chain = &mut scenario.chain;
            chain.engine = era.engine;
            chain.params.clear();
            chain.block_time = era.switch.block_time.unwrap_or(chain.block_time);
        }
        eras.push((1.0 - start, scenario));
        eras
    }

    /// Checks and completes the switches among `actions`, which are in the order of the file.
    /// Returns the eras, and the adversaries of the first.
    pub(super) fn draw_eras(
        &self,
        first: &Chain,
        actions: &mut [Action],
        light: &BTreeSet<PeerId>,
        seed: u64,
    ) -> Result<(EraPlan, BTreeMap<PeerId, Behaviour>), ScenarioError> {
        let config = self.chain.with_params_in_place().map_err(|it| it.within("chain"))?;
        let bundling = self.bundling(first.bundling().size());
        let mut plan = EraPlan { config, bundling, ..EraPlan::default() };
        let switches = actions.iter_mut().enumerate();
        let mut switches =
            Vec::from_iter(switches.filter_map(|(index, it)| Some((index, it.as_switch_mut()?))));
        switches.sort_by_key(|(_, switch)| switch.at);
        for (index, switch) in switches {
            let within = |error: ScenarioError| error.within(&format!("actions[{index}]"));
            check_no_schedule(self.schedule.len())?;
            // Stakes in a file that is not read yet are checked later.
            let count = switch.params.len();
            stakes::remove_file(&mut switch.params);
            // Equal stakes of the largest size could exceed a supply that has room for the file's.
            if let Some(stake) = switch.stake.as_mut().filter(|_| switch.params.len() < count) {
                stake.0.0 = stake.0.0.div_ceil(u64::from(self.peers).max(1));
            }
            let last = plan.later.last();
            let chain = last.map_or(first, |era| &era.chain);
            let context = plan.context(self.peers, light, last);
            let era = plan.next(chain, switch, &context, Boundary::placeholder(chain), seed);
            let era = era.map_err(within)?;
            self.check_room(&era.chain, first.bundling().size())?;
            switch.clone_from(&era.switch);
            plan.later.push(era);
        }

        let validators = ValidatorNodes::first(first);
        let later = plan.later.iter().map(|era| (&era.engine, &era.validators));
        let eras = Vec::from_iter([(&plan.config.engine, &validators)].into_iter().chain(later));
        plan.adversaries = Adversaries::draw(&self.adversaries, &eras, self.peers, seed)?;
        for era in &mut plan.later {
            era.adversaries = plan.adversaries.in_later_era(&era.engine, &era.validators);
        }
        let adversaries = plan.adversaries.in_era(&plan.config.engine, &validators);
        Ok((plan, adversaries))
    }
}

impl EraPlan {
    /// Sets the bundles of a load whose file has been read.
    pub(crate) fn with_bundling(self, bundling: Option<Bundling>) -> Self {
        Self { bundling, ..self }
    }

    /// The network in the era `last`, or in the first.
    pub(crate) fn context(
        &self,
        peers: u32,
        light: &BTreeSet<PeerId>,
        last: Option<&PlannedEra>,
    ) -> SwitchContext {
        let config = &self.config;
        SwitchContext {
            founders: Founders::simulated(config, 0),
            full: (0..peers).map(PeerId).filter(|peer| !light.contains(peer)).collect(),
            has_light_clients: !light.is_empty(),
            payments: last.map_or(config.payments, |era| era.switch.payments),
            block_time: config.block_time,
            retarget: config.retarget,
            stake: a_thousand_coins(),
            slasher: false,
            lottery: config.lottery,
            params: EngineFields::new(),
            staked: None,
        }
    }

    pub(crate) fn next(
        &self,
        chain: &Chain,
        switch: &Switch,
        context: &SwitchContext,
        Boundary { terminal, height, time, .. }: Boundary,
        seed: u64,
    ) -> Result<PlannedEra, ScenarioError> {
        let mut drawn = switch.clone();
        for (field, nodes) in drawn.selections_mut() {
            *nodes = PeerSelection::of(nodes.draw_full(&context.full, seed, field)?);
        }
        let next = drawn.next_era(chain.genesis(), context, terminal, height, time)?;
        let chain = Chain::simulated_with_relay(next.genesis, chain.relay());
        let chain = with_route(chain.expect("the era was checked"), next.switch.payments)?;
        let chain = chain.with_bundling(self.bundling.unwrap_or(Bundling::NONE));
        let validators = ValidatorNodes::listed(next.switch.validator_nodes().collect());
        Ok(PlannedEra {
            at: Time(switch.at.nanos()),
            chain: self.config.with_signatures(chain),
            adversaries: self.adversaries.in_later_era(&next.engine, &validators),
            validators,
            engine: next.engine,
            switch: next.switch,
        })
    }
}

pub(crate) fn check_no_schedule(moves: usize) -> Result<(), ScenarioError> {
    if moves > 0 {
        let expected = "no moves beside a `switch`, because they follow the rounds of one engine";
        return Err(ScenarioError::field("schedule", expected, moves));
    }
    Ok(())
}
