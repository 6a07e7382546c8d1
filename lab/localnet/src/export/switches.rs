//! The switches of an exported scenario.
//!
//! The scenario's chain begins in the era in which the network was started. Each later era is a
//! `switch` that names all its settings, because the backends have different defaults.

use std::collections::BTreeMap;

use synod_consensus::engine::{self, EngineType, Makers, params_of};
use synod_ledger::{Address, Amount, FieldValue, Genesis};
use synod_scenario::config::{Coins, Switch};

use crate::control::journal::{EraNote, EraState};
use crate::description::selection::selection;
use crate::description::{
    Description, Node, NodeId, STAKES, miner_wallet, peer_name, scenario_lottery,
};
use crate::error::LocalnetError;
use crate::export::Export;

/// The eras of a fault history; at least one.
#[derive(Default)]
pub(super) struct Eras {
    pub(super) states: Vec<EraState>,
    /// When each era began, in milliseconds since the Unix epoch.
    pub(super) times: Vec<u64>,
    pub(super) caveats: Vec<String>,
}

impl Eras {
    /// Collects the journal's eras that the chain still has. Each begins at the time of its first
    /// entry.
    pub(super) fn new(
        notes: &[(u64, EraNote)],
        present: &Description,
        genesis: &Genesis,
    ) -> Result<Self, LocalnetError> {
        let mut eras = Self::default();
        let mut last = 0;
        for (time_unix_ms, note) in notes {
            if let Some(number) = note.number_in(genesis).filter(|number| *number > last) {
                last = number;
                eras.states.push(note.state(present, genesis));
                eras.times.push(*time_unix_ms);
            }
        }
        if eras.states.len() < notes.len() {
            let caveat = "the network has returned to a snapshot of another era; the scenario has \
                          only the eras that the chain still has";
            eras.caveats.push(caveat.to_owned());
        } else if (1..genesis.era_number()).contains(&last) {
            let caveat = "the network was switched while it was stopped; the scenario repeats its \
                          last run, without that switch";
            eras.caveats.push(caveat.to_owned());
        }
        if eras.states.is_empty() {
            eras.states.push(EraNote::of(present, genesis).state(present, genesis));
            eras.times.push(0);
        }
        let mut names = eras.states.iter().map(|era| era.genesis.engine.as_str());
        if let Some(name) = names.find(|name| engine::find(name).is_none()) {
            let message = format!("an era had the engine `{name}`; load it with `--protocol`");
            return Err(LocalnetError::InvalidRequest { message });
        }
        Ok(eras)
    }
}

/// Returns the switch that begins each era. A scenario's chain starts with its first nodes as
/// validators, so the first era needs a switch only if it has other validators.
pub(super) fn of(
    export: &mut Export,
    eras: &[EraState],
) -> Result<Vec<Option<Switch>>, LocalnetError> {
    make_light_clients_full(export, eras);
    note_changed_adversaries(export, eras);
    let validators = eras[0].description.validators.nodes();
    let are_first = validators.iter().copied().eq(NodeId::all().take(validators.len()));
    let mut switches = vec![if are_first { None } else { Some(switch_to(&eras[0], &eras[0])?) }];
    let mut created = BTreeMap::new();
    if has_stakers(&eras[0]) {
        created = eras[0].genesis.created_stakes();
    }
    for (before, era) in eras.iter().zip(&eras[1..]) {
        let mut switch = switch_to(before, era)?;
        if has_stakers(era) {
            set_minters(&mut switch, era, &created);
            created = era.genesis.created_stakes();
        }
        switches.push(Some(switch));
    }
    Ok(switches)
}

pub(super) fn has_stakers(era: &EraState) -> bool {
    era.description.chain.consensus.makers() == Makers::Stakers
}

/// Builds the switch from `before` to `era`, without its time and its new stakes.
fn switch_to(before: &EraState, era: &EraState) -> Result<Switch, LocalnetError> {
    let EraState { genesis, description } = era;
    let chain = description.chain_config()?;
    let mut switch = Switch {
        engine: Some(genesis.engine.as_str().to_owned()),
        params: params_of(genesis),
        ..Switch::default()
    };
    switch.params.retain(|_, value| !value.is_null());
    // Without the parameter, validators would keep their stakes.
    if EngineType::named(genesis.engine.as_str()).is_ok_and(EngineType::weighs_stakes)
        && params_of(&before.genesis).contains_key(STAKES)
    {
        switch.params.entry(STAKES.to_owned()).or_insert(FieldValue::Array(Vec::new()));
    }
    switch.block_time = description.chain.consensus.has_block_time().then_some(chain.block_time);
    switch.payments = chain.payments;
    if description.validators.is_empty() {
        switch.retarget = Some(chain.retarget);
    } else {
        switch.validators = Some(selection(&description.validators.nodes()));
    }
    if has_stakers(era) {
        switch.slasher = Some(description.chain.slasher);
        switch.lottery = Some(scenario_lottery(genesis.lottery()));
    }
    Ok(switch)
}

/// Makes `switch` create the stakes that the chain has in `era`, minus the stakes that the scenario
/// has already `created`.
fn set_minters(switch: &mut Switch, era: &EraState, created: &BTreeMap<Address, Amount>) {
    let genesis = &era.genesis;
    let total = genesis.created_stakes();
    let first = genesis.balances.iter().map(|it| (&it.name, it.address));
    let later = genesis.eras().iter().flat_map(|era| &era.stakes).map(|it| (&it.name, it.address));
    let addresses = first.chain(later).collect::<BTreeMap<_, _>>();
    let new_stake = |(index, node): (NodeId, &Node)| {
        let address = addresses.get(&miner_wallet(&node.name))?;
        let new = total.get(address)?.0 - created.get(address).map_or(0, |stake| stake.0);
        (new > 0).then_some((index, Amount(new)))
    };
    let (minters, stakes): (Vec<NodeId>, Vec<Amount>) =
        era.description.nodes.iter().filter_map(new_stake).unzip();
    let Some(&largest) = stakes.iter().max() else { return };
    switch.minters = Some(selection(&minters));
    switch.stake = Some(Coins(largest));
    if stakes.iter().any(|stake| *stake != largest) {
        switch.params.insert(STAKES.to_owned(), stakes.iter().map(|stake| stake.0).collect());
    }
}

/// Turns the light clients into full nodes if some era cannot have them, because a scenario has the
/// same nodes in all eras.
fn make_light_clients_full(export: &mut Export, eras: &[EraState]) {
    let Description { nodes, validators, .. } = &eras[0].description;
    let light = nodes.light();
    let Some(first) = light.first() else { return };
    let reason = if eras.iter().any(has_stakers) {
        "proof of stake has none"
    } else if first.0 < validators.count() {
        "its first nodes begin as validators"
    } else {
        return;
    };
    export.scenario.light = selection(&[]);
    export.caveats.push(format!(
        "the scenario has full nodes in place of light clients ({}), because {reason}",
        nodes.list(&light)
    ));
}

/// Adds a caveat for each node whose behaviour a switch changed. In a scenario, a node has its last
/// Byzantine behaviour in every era whose engine supports that behaviour.
fn note_changed_adversaries(export: &mut Export, eras: &[EraState]) {
    for index in eras[0].description.nodes.indices() {
        let networks = || eras.iter().map(|era| &era.description);
        let Some(last) = networks().rev().find_map(|it| it.nodes[index].adversary.as_ref()) else {
            continue;
        };
        let name = peer_name(index);
        let differs = |network: &Description| match &network.nodes[index].adversary {
            Some(behaviour) => behaviour != last,
            None => network.check_adversary(&name, last).is_ok(),
        };
        if networks().any(differs) {
            export.caveats.push(format!(
                "a switch has changed the behaviour of {name}; the scenario has only `{last}`"
            ));
        }
    }
}
