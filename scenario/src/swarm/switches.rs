//! Adds switches of the consensus to a generated scenario. They have a random stream of their own,
//! so the rest of the scenario stays as it is.
//!
//! The last era has the tested engine again, because the network was drawn so that this engine can
//! make progress. The eras before it may have a built-in engine. They never have another plugin, so
//! that a seed means the same in every program.

use std::collections::BTreeSet;

use synod_consensus::engine::{self, About, EngineType, Makers, SwarmSetting, params_of};
use synod_ledger::{Amount, EngineFields, STAKE_BLOCK_TIME_MIN_MS};
use synod_machine::{PeerId, Rng};
use synod_sim::model::Span;

use super::Swarm;
use super::fixed::Fixed;
use super::pow::Sampler;
use super::validators::peers_of;
use crate::config::{
    Action, Coins, Forgery, PaymentRoute, PeerSelection, STAKES, Scenario, Switch, Tail,
};

/// One in this many scenarios has switches, unless their number is given.
const ONE_IN: u64 = 5;

/// Adds `count` switches, or else a random number, which is mostly zero.
pub(super) fn add(mut scenario: Scenario, count: Option<u8>, fixed: Fixed) -> Scenario {
    let mut sampler = Sampler::new(scenario.seed, "switches");
    let drawn = if sampler.one_in(ONE_IN) { sampler.one_of(&[1, 2, 2, 3]) } else { 0 };
    let mut generator =
        SwitchGenerator { sampler, scenario: &scenario, fixed, actions: Vec::new() };
    let mut times = BTreeSet::new();
    while times.len() < usize::from(count.unwrap_or(drawn)) {
        times.insert(generator.time());
    }
    while let Some(at) = times.pop_first() {
        generator.add_era(at, times.first().copied());
    }
    let actions = generator.actions;
    scenario.actions.splice(..0, actions);
    scenario
}

struct SwitchGenerator<'a> {
    sampler: Sampler,
    /// The scenario without switches.
    scenario: &'a Scenario,
    fixed: Fixed,
    actions: Vec<Action>,
}

impl SwitchGenerator<'_> {
    /// A time before the network heals, in nanoseconds. Half of them are close to a fault.
    fn time(&mut self) -> u64 {
        let Scenario { actions, chain, stop, .. } = self.scenario;
        let heal = actions.iter().find(|action| matches!(action, Action::Heal { .. }));
        let last = heal.map_or(stop.time, Action::at).nanos() - 1;
        if actions.is_empty() || self.sampler.one_in(2) {
            return self.sampler.within(1..=last);
        }
        let fault = self.sampler.one_of(actions).at().nanos().min(last);
        let distance = chain.block_time.nanos() / self.sampler.one_of(&[1, 10, 1_000]);
        self.sampler.within(fault.saturating_sub(distance).max(1)..=(fault + distance).min(last))
    }

    /// Adds an era that begins at `start`. The last one has no `end`.
    fn add_era(&mut self, start: u64, end: Option<u64>) {
        let at = Span::from_nanos(start);
        let other = end.and_then(|end| self.other_engine(at, end));
        let switch = other.unwrap_or_else(|| self.tested_engine(at));
        self.add_outage(start);
        self.actions.push(Action::Switch(Box::new(switch)));
    }

    /// Before some switches, up to half of the nodes crash or lose their disks. That may be more
    /// than the ending engine tolerates.
    fn add_outage(&mut self, switch_at: u64) {
        let at = Span::from_nanos(switch_at - 1);
        let full = self.full_count();
        let peers = PeerSelection::of(self.sampler.random_peers(full, full / 2));
        match self.sampler.within(1..=8) {
            1 => self.actions.push(Action::Crash { at, peers, tail: Tail::Lost }),
            // A switch is refused if only a light client still knows a final block.
            2 if full == self.scenario.peers => self.actions.push(Action::Wipe { at, peers }),
            _ => {}
        }
    }

    /// A switch to the engine of the first era, in half of the cases with other validators or
    /// further stakes. What the user has fixed stays.
    fn tested_engine(&mut self, at: Span) -> Switch {
        let config = &self.scenario.chain;
        let chain = self.scenario.chain().expect("a generated scenario is valid");
        let about = chain.about();
        let mut switch = Switch {
            at,
            engine: Some(about.name.to_owned()),
            params: params_of(chain.genesis()),
            block_time: chain.genesis().engine.block_time_ms().map(Span::from_millis),
            payments: config.payments,
            ..Switch::default()
        };
        let is_changed = self.sampler.one_in(2) && self.fixed.is_nothing();
        if about.makers() == Makers::Stakers && is_changed {
            self.add_stakes(&mut switch);
        }
        if about.makers() != Makers::Validators {
            return switch;
        }
        let plugin = EngineType::find(about.name).filter(|engine| engine.is_plugin());
        if is_changed
            && let Some(validators) = self.validators(about, at)
            && let Some(params) = match plugin {
                Some(plugin) => self.plugin_params(plugin, &validators, &switch),
                None => Some(switch.params.clone()),
            }
        {
            switch.params = params;
            switch.validators = Some(PeerSelection::of(validators));
        } else {
            let count = config.engine.validator_count(self.scenario.peers);
            switch.validators = Some(PeerSelection::of((0..count).map(PeerId)));
            if plugin.is_some_and(EngineType::weighs_stakes) {
                switch.params.entry(STAKES.into()).or_insert(vec![1; count as usize].into());
            }
        }
        switch
    }

    /// A switch to a random built-in engine, unless that is the tested one or does not fit.
    fn other_engine(&mut self, at: Span, end: u64) -> Option<Switch> {
        let config = &self.scenario.chain;
        let name = self.sampler.one_of(&Swarm::built_in()).name();
        let about = engine::find(name).filter(|_| name != config.engine.about().name)?;
        let mut switch = Switch { at, engine: Some(name.to_owned()), ..Switch::default() };
        if about.makers() == Makers::Validators {
            switch.validators = Some(PeerSelection::of(self.validators(about, at)?));
            let timeout_ms = config.block_time.duration().as_millis() as u64;
            switch.params.insert("view_timeout_ms".into(), timeout_ms.into());
            return Some(switch);
        }
        switch.block_time = Some(config.block_time.max(Span::from_millis(STAKE_BLOCK_TIME_MIN_MS)));
        if config.payments == Some(PaymentRoute::Leader) {
            switch.payments = Some(PaymentRoute::Gossip);
        }
        if about.makers() == Makers::Stakers {
            if self.full_count() < self.scenario.peers {
                return None;
            }
            self.add_stakes(&mut switch);
            switch.slasher = Some(true);
            let at = Span::from_nanos(self.sampler.within(at.nanos()..=end));
            let peers = PeerSelection::of(self.sampler.random_peers(self.scenario.peers, 1));
            self.actions.push(Action::Forge { at, peers, what: Forgery::Twice });
        }
        Some(switch)
    }

    fn add_stakes(&mut self, switch: &mut Switch) {
        let full = self.full_count();
        switch.minters = Some(PeerSelection::of(self.sampler.random_peers(full, full)));
        switch.stake = Some(Coins(Amount(1_000_003)));
    }

    /// Most full nodes in ascending order, with no more faulty ones than the engine tolerates.
    /// `None` if too few remain.
    fn validators(&mut self, about: &About, at: Span) -> Option<Vec<PeerId>> {
        let faulty = self.faulty_from(at);
        let full = (0..self.full_count()).map(PeerId);
        let mut validators = Vec::from_iter(full.filter(|_| !self.sampler.one_in(6)));
        while validators.len() >= about.small_committee() {
            let mut places = (0..validators.len()).filter(|it| faulty.contains(&validators[*it]));
            match places.nth(about.faulty_max(validators.len())) {
                Some(one_too_many) => validators.remove(one_too_many),
                None => return Some(validators),
            };
        }
        None
    }

    /// New parameters of a plugin. Faulty validators get the smallest stake. `None` if they have
    /// other names than those of `first`, because an era would then inherit a mix of two draws.
    fn plugin_params(
        &mut self,
        plugin: &EngineType,
        validators: &[PeerId],
        first: &Switch,
    ) -> Option<EngineFields> {
        let at = first.at;
        let faulty = self.faulty_from(at);
        let faulty_count = validators.iter().filter(|peer| faulty.contains(peer)).count();
        let block_time = self.scenario.chain.block_time.duration();
        let setting = SwarmSetting::new(validators.len(), faulty_count, block_time);
        let mut params = plugin.params_for_swarm(&setting, &mut Rng::new(at.nanos(), 0, "switch"));
        let names = |params: &EngineFields| {
            let all = plugin.genesis(plugin.complete(params).ok()?, Vec::new(), 0).params;
            Some(Vec::from_iter(all.into_iter().filter(|it| !it.1.is_array()).map(|it| it.0)))
        };
        if names(&params) != names(&first.params) {
            return None;
        }
        if plugin.weighs_stakes() {
            let stake_max = self.sampler.one_of(&[1, 3]);
            let stake_of =
                |peer| if faulty.contains(peer) { 1 } else { self.sampler.within(1..=stake_max) };
            params.insert(STAKES.into(), validators.iter().map(stake_of).collect());
        }
        Some(params)
    }

    /// The adversaries, and the nodes that the scenario wipes from this time on.
    fn faulty_from(&self, at: Span) -> BTreeSet<PeerId> {
        let later = self.scenario.actions.iter().filter(|action| action.at() >= at);
        let wipes = later.filter(|action| matches!(action, Action::Wipe { .. }));
        peers_of(&self.scenario.adversaries).chain(wipes.flat_map(Action::peers)).collect()
    }

    /// The number of full nodes. A light client comes after them.
    fn full_count(&self) -> u32 {
        self.scenario.peers - self.scenario.light.listed().count() as u32
    }
}
