//! Fills in what a [`Switch`] leaves out, and refuses what the next engine has no use for.

use synod_consensus::engine::{self, About, EngineType, Makers, params_of};
use synod_ledger::{
    Amount, Engine, EngineFields, Era, FieldValue, Genesis, STAKE_BLOCK_TIME_MIN_MS, VALIDATORS_MAX,
};
use synod_machine::PeerId;
use synod_sim::model::Span;

use super::{Switch, SwitchContext};
use crate::config::chain::{MINTERS_MAX, check_block_time};
use crate::config::{
    Lottery, PeerSelection, Retarget, STAKES, ScenarioError, expand_stakes, takes_stakes,
};

impl Switch {
    /// The next engine, and the request with all fields that it has.
    pub(super) fn complete(
        &self,
        genesis: &Genesis,
        context: &SwitchContext,
    ) -> Result<(&'static About, Self), ScenarioError> {
        let about = find_engine(self.engine.as_deref().unwrap_or(genesis.engine.as_str()))?;
        self.check_fields(about, context)?;
        let past = Past { genesis, first: genesis.until_era(1), context };
        let mut switch = self.clone();
        switch.engine = Some(about.name.to_owned());
        switch.payments = self.payments.or(context.payments);
        if has_block_time(about) {
            check_block_time(*switch.block_time.get_or_insert_with(|| past.block_time()))?;
        }
        if about.makers() == Makers::Validators {
            switch.complete_validators(about, &past)?;
        } else {
            switch.retarget.get_or_insert_with(|| past.retarget());
        }
        if about.makers() == Makers::Stakers {
            switch.complete_stake(&past)?;
        }
        switch.complete_params(about, &past)?;
        Ok((about, switch))
    }

    fn check_fields(&self, about: &About, context: &SwitchContext) -> Result<(), ScenarioError> {
        let has_validators = about.makers() == Makers::Validators;
        let has_stakers = about.makers() == Makers::Stakers;
        for (field, is_set, has_effect) in [
            ("block-time", self.block_time.is_some(), has_block_time(about)),
            ("validators", self.validators.is_some(), has_validators),
            ("minters", self.minters.is_some(), has_stakers),
            ("stake", self.stake.is_some(), has_stakers),
            ("slasher", self.slasher.is_some(), has_stakers),
            ("lottery", self.lottery.is_some(), has_stakers),
            ("retarget", self.retarget.is_some(), !has_validators),
        ] {
            if is_set && !has_effect {
                let expected = format!("no value, because it has no effect on {}", about.name);
                return Err(ScenarioError::field(field, expected, "one"));
            }
        }
        if context.founders.is_devnet && self.retarget.is_some_and(|rule| rule != Retarget::Off) {
            let expected = "off, because blocks are made on demand";
            return Err(ScenarioError::field("retarget", expected, "lwma"));
        }
        Ok(())
    }

    fn complete_validators(&mut self, about: &About, past: &Past<'_>) -> Result<(), ScenarioError> {
        let full = &past.context.full;
        let present = Vec::from_iter(past.validators().into_iter().flatten());
        let nodes = match &self.validators {
            Some(selection) => selection.draw_full(full, 0, "validators")?,
            None if present.is_empty() => full.iter().copied().take(VALIDATORS_MAX).collect(),
            None => present,
        };
        let min = EngineType::find(about.name).map_or(1, |it| *it.validator_counts().start());
        let max = about.validators_max();
        if !(min..=max).contains(&nodes.len()) {
            let expected = format!("{min} to {max} full nodes for {}", about.name);
            return Err(ScenarioError::field("validators", expected, nodes.len()));
        }
        self.validators = Some(PeerSelection::of(nodes));
        Ok(())
    }

    fn complete_stake(&mut self, past: &Past<'_>) -> Result<(), ScenarioError> {
        let context = past.context;
        if context.has_light_clients {
            let expected = "an engine whose headers the light clients can check";
            return Err(ScenarioError::field("engine", expected, "proof of stake"));
        }
        let block_time_min = Span::from_millis(STAKE_BLOCK_TIME_MIN_MS);
        if let Some(short) = self.block_time.filter(|time| *time < block_time_min) {
            let expected = format!("at least {block_time_min} for proof of stake");
            return Err(ScenarioError::field("block-time", expected, short));
        }
        let rules = past.genesis.stake_rules();
        self.slasher.get_or_insert(rules.map_or(context.slasher, |rules| rules.slasher));
        self.lottery.get_or_insert_with(|| past.lottery());
        if rules.is_some() && self.minters.is_none() && self.stake.is_none() {
            let Some(stakes) = self.params.get(STAKES) else { return Ok(()) };
            if stakes.as_array().is_some_and(Vec::is_empty) {
                let expected = "the stakes to add, because staked coins stay with their owners";
                return Err(ScenarioError::field("params.stakes", expected, "an empty list"));
            }
        }
        let minters = self.minters.as_ref().unwrap_or(&PeerSelection::All);
        let minters = minters.draw_full(&context.full, 0, "minters")?;
        if !(1..=MINTERS_MAX as usize).contains(&minters.len()) {
            let expected = format!("1 to {MINTERS_MAX} nodes");
            return Err(ScenarioError::field("minters", expected, minters.len()));
        }
        if self.stake.get_or_insert(context.stake).0 == Amount::ZERO {
            return Err(ScenarioError::field("stake", "more than 0", 0));
        }
        self.minters = Some(PeerSelection::of(minters));
        Ok(())
    }

    fn complete_params(&mut self, about: &About, past: &Past<'_>) -> Result<(), ScenarioError> {
        let mut params = past.params(about, &Vec::from_iter(self.validator_nodes()));
        for (written, value) in &self.params {
            let name = written.replace('-', "_");
            if self.params.get(&name).is_some_and(|other| other != value) {
                let expected = format!("the value of `{name}`");
                return Err(ScenarioError::field(format!("params.{written}"), expected, value));
            }
            params.retain(|known, _| known.replace('-', "_") != name);
            params.insert(name, value.clone());
        }
        if takes_stakes(about) {
            let owners =
                self.validators.iter().chain(&self.minters).flat_map(PeerSelection::listed);
            expand_stakes(&mut params, owners.count()).map_err(|error| error.within("params"))?;
        }
        self.drop_useless(about, &mut params);
        self.params = about
            .complete_params(&params)
            .map_err(|error| ScenarioError::field("params", "parameters of the engine", error))?;
        // An engine leaves out the empty list, which here ends unequal stakes.
        self.params.extend(params.remove_entry(STAKES));
        Ok(())
    }

    /// Drops inherited parameters that no longer have an effect. The plugin would refuse them,
    /// although the user has not set them.
    fn drop_useless(&self, about: &About, params: &mut EngineFields) {
        let Ok(engine) = EngineType::named(about.name) else { return };
        let count = Vec::from_iter(self.validator_nodes()).len();
        let is_given = |name: &str| self.params.keys().any(|it| it.replace('-', "_") == name);
        while let Some(name) = engine.param_without_effect(params, count) {
            if is_given(&name) || params.remove(&name).is_none() {
                return;
            }
        }
    }
}

/// The eras so far, from which a switch takes what it leaves out.
struct Past<'a> {
    genesis: &'a Genesis,
    /// The genesis without later eras.
    first: Genesis,
    context: &'a SwitchContext,
}

impl Past<'_> {
    /// The engine of each era, the newest first.
    fn engines(&self) -> impl Iterator<Item = &Engine> {
        self.genesis.eras().iter().rev().map(|era| &era.engine).chain([&self.first.engine])
    }

    fn block_time(&self) -> Span {
        let last = self.engines().find_map(Engine::block_time_ms);
        last.map_or(self.context.block_time, Span::from_millis)
    }

    fn retarget(&self) -> Retarget {
        if self.context.founders.is_devnet {
            return Retarget::Off;
        }
        let later = self.genesis.eras().iter().rev().map(Era::is_on_demand);
        let eras = self.engines().zip(later.chain([self.first.is_on_demand()]));
        let mut timed = eras.filter(|(_, is_on_demand)| !is_on_demand);
        let last = timed.find_map(|(engine, _)| engine.retarget());
        match last {
            Some(synod_ledger::Retarget::Lwma { window }) => Retarget::Lwma { window },
            Some(synod_ledger::Retarget::Off) => Retarget::Off,
            None => self.context.retarget,
        }
    }

    /// The genesis as it was in the last era with proof of stake.
    fn last_with_stake(&self) -> Option<Genesis> {
        let age = self.engines().position(|engine| engine.stake_rules().is_some())?;
        Some(self.genesis.until_era(self.genesis.era_number() - age as u32))
    }

    fn lottery(&self) -> Lottery {
        // The first version of the rules keeps its only lottery.
        let with_default = || self.first.clone().with_lottery(self.context.lottery.into());
        match self.last_with_stake().unwrap_or_else(with_default).lottery() {
            synod_ledger::Lottery::Epoch => Lottery::Epoch,
            synod_ledger::Lottery::Parent => Lottery::Parent,
        }
    }

    /// The node of each current validator, unless it is gone.
    fn validators(&self) -> Vec<Option<PeerId>> {
        let SwitchContext { founders, full, .. } = self.context;
        self.genesis.engine.validators().iter().map(|it| founders.find(it, full)).collect()
    }

    /// The parameters that an era with this engine and these validators inherits.
    fn params(&self, about: &About, validators: &[PeerId]) -> EngineFields {
        if about.makers() == Makers::Stakers
            && let Some(earlier) = self.last_with_stake()
        {
            return params_of(&earlier);
        }
        let mut params = match about.name == self.genesis.engine.as_str() {
            true => params_of(self.genesis),
            false => self.context.params.clone(),
        };
        let plugin = EngineType::find(about.name).filter(|engine| engine.is_plugin());
        let Some(engine) = plugin else { return params };
        // What followed from the old block time follows from the new one.
        if let Some(block_time_ms) = self.genesis.engine.block_time_ms() {
            let derived = engine.genesis(EngineFields::new(), Vec::new(), block_time_ms).params;
            params.retain(|name, value| derived.get(name) != Some(value));
        }
        // An era begins with all its validators, so what was planned for heights ends.
        let is_planned = |item: &FieldValue| item.get("height").is_some();
        params.retain(|_, value| !value.as_array().is_some_and(|it| it.iter().any(is_planned)));
        // A list may name validators by their places.
        if self.validators().into_iter().ne(validators.iter().copied().map(Some)) {
            params.retain(|_, value| !value.is_array());
        }
        if engine.weighs_stakes()
            && let Some(stakes) = self.stakes_of(validators)
        {
            params.insert(STAKES.into(), stakes.into());
        }
        params
    }

    /// The stakes of the next validators, if the current ones have a list of stakes.
    fn stakes_of(&self, validators: &[PeerId]) -> Option<Vec<u64>> {
        EngineType::named(self.genesis.engine.as_str()).ok().filter(|it| it.weighs_stakes())?;
        let list = params_of(self.genesis).remove(STAKES)?;
        let stakes = Vec::from_iter(list.as_array()?.iter().filter_map(FieldValue::as_u64));
        let smallest = *stakes.iter().min()?;
        let current = self.validators();
        let stake_of = |peer: &PeerId| {
            let kept = current.iter().zip(&stakes).find(|(node, _)| **node == Some(*peer));
            kept.map_or(smallest, |(_, stake)| *stake)
        };
        Some(validators.iter().map(stake_of).collect())
    }
}

fn find_engine(name: &str) -> Result<&'static About, ScenarioError> {
    engine::find(name).ok_or_else(|| {
        let known = Vec::from_iter(engine::all().map(|about| about.name)).join(", ");
        ScenarioError::field("engine", format!("one of {known}"), format!("`{name}`"))
    })
}

/// Whether a genesis has a block time for the engine, as for all but pBFT.
fn has_block_time(about: &About) -> bool {
    EngineType::find(about.name).is_some_and(EngineType::has_block_time)
}
