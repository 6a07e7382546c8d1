//! A user's request for a switch, and its translation into a scenario's `switch` action.

use std::time::Duration;

use synod_consensus::PaymentRoute;
use synod_consensus::engine::{EngineType, Makers, params_of};
use synod_ledger::{Amount, EngineFields, Genesis, Lottery, VALIDATORS_MAX};
use synod_scenario::config::{Coins, Switch};
use synod_sim::model::Span;
use synod_text::counted;

use crate::description::pace::{Feature, Pace};
use crate::description::selection::selection;
use crate::description::settings::Consensus;
use crate::description::{Description, NodeId, STAKES, check_block_time, scenario_lottery};
use crate::error::LocalnetError;
use crate::folder::node_list;
use crate::network::Network;
use crate::process::PeerState;
use crate::query::liveness::{add_command, commands_to_go_on_with};
use crate::switch::EraValidator;

/// The settings to change in a new era. Omitted settings stay as they are.
#[derive(Clone, Debug)]
pub struct SwitchRequest {
    /// The engine.
    pub consensus: Option<Consensus>,
    /// The engine's parameters. If the engine changes, omitted parameters get their defaults.
    pub params: EngineFields,
    /// The validators. Under proof of stake, the nodes that get new stake.
    pub validators: ValidatorChange,
    /// When blocks are made.
    pub pace: Option<Pace>,
    /// The target time between blocks.
    pub block_time: Option<Duration>,
    /// The hashes per second of each node without a rate of its own.
    pub hash_rate: Option<u64>,
    /// The seed of the proof-of-stake lottery.
    pub lottery: Option<Lottery>,
    /// Whether double signing costs the stake.
    pub slasher: Option<bool>,
    /// The dissemination of transactions.
    pub payments: Option<PaymentRoute>,
    /// Nodes with their new behaviours, which may be `honest`.
    pub adversaries: Vec<(String, String)>,
    /// The terminal block: its height, or a prefix of its id.
    pub at: Option<String>,
    /// The action of a scenario, which the other fields override.
    pub action: Option<Switch>,
    /// The time limit for each step.
    pub limit: Duration,
}

/// How to choose the next validators. Nodes are given as a list, such as `peer1,peer3`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ValidatorChange {
    /// Adds nodes to the current validators.
    Add {
        /// The nodes to add. If `stake` is set, they may be validators already.
        nodes: String,
        /// The weight of each node's vote, or its newly staked coins under proof of stake.
        stake: Option<u64>,
    },
    /// This many of the first full nodes; 0 for as many as possible.
    Count(usize),
    /// Keeps the current validators, or takes all full nodes if there are no validators.
    #[default]
    Keep,
    /// Replaces the validators with the listed nodes.
    List(String),
    /// Removes the listed nodes from the current validators.
    Remove(String),
}

impl Default for SwitchRequest {
    fn default() -> Self {
        Self {
            consensus: None,
            params: EngineFields::new(),
            validators: ValidatorChange::Keep,
            pace: None,
            block_time: None,
            hash_rate: None,
            lottery: None,
            slasher: None,
            payments: None,
            adversaries: Vec::new(),
            at: None,
            action: None,
            limit: Duration::from_secs(120), // As `synod up` has.
        }
    }
}

impl From<&Switch> for SwitchRequest {
    fn from(action: &Switch) -> Self {
        let payments = action.payments.map(Into::into);
        Self { action: Some(action.clone()), payments, ..Self::default() }
    }
}

impl SwitchRequest {
    /// Whether the request sets a stake, or adds a validator, which gets a default stake.
    pub fn sets_stakes(&self) -> bool {
        self.params.contains_key(STAKES) || matches!(self.validators, ValidatorChange::Add { .. })
    }

    /// Refuses `stakes` beside `--validators` that are not in ascending order. Stakes follow the
    /// numbers of the nodes, but the user may mean the order of the list.
    pub(super) fn check_order(&self, network: &Network) -> Result<(), LocalnetError> {
        let ValidatorChange::List(list) = &self.validators else { return Ok(()) };
        let listed =
            list.split(',').filter_map(|name| node_list::parse_peers(network, name).ok()).flatten();
        if !self.params.contains_key(STAKES) || listed.is_sorted() {
            return Ok(());
        }
        Err(LocalnetError::Setting {
            name: "validators",
            expected: "with `stakes`, list the nodes and their stakes in the order of the nodes' \
                       numbers, such as peer1,peer3",
        })
    }

    /// The engine of the next era.
    pub(super) fn engine(&self, current: Consensus) -> Result<Consensus, LocalnetError> {
        let named = self.action.as_ref().and_then(|action| action.engine.as_deref());
        let named = named.map(Consensus::named).transpose().map_err(LocalnetError::Parameter)?;
        Ok(self.consensus.or(named).unwrap_or(current))
    }

    /// Converts the request to a scenario's action, without the weights of added validators, which
    /// `stakes_in` supplies.
    pub(super) fn to_action(
        &self,
        network: &Network,
        engine: Consensus,
    ) -> Result<Switch, LocalnetError> {
        self.check_options(network.description(), engine)?;
        let mut action = self.action.clone().unwrap_or_default();
        action.engine = Some(engine.about().name.to_owned());
        action.params.extend(self.params.clone());
        if let Some(time) = self.block_time {
            check_block_time(time)?;
            action.block_time = Some(Span::from_millis(time.as_millis() as u64));
        }
        action.lottery = self.lottery.map(scenario_lottery).or(action.lottery);
        action.slasher = self.slasher.or(action.slasher);
        match (engine.makers(), &self.validators) {
            (_, ValidatorChange::Keep) if self.action.is_some() || !engine.has_validators() => {}
            (Makers::Miners, _) => {
                return Err(invalid(
                    "proof of work has no validators; `synod node set` changes who mines, and \
                     `synod switch pbft` gives the chain validators",
                ));
            }
            (Makers::Stakers, ValidatorChange::Remove(_)) => {
                return Err(invalid(
                    "under proof of stake, a stake is coins of its owner, which no switch takes \
                     away; use `synod stake unlock`",
                ));
            }
            (Makers::Stakers, change) => {
                action.minters = Some(selection(&change.named(network)?));
                if let ValidatorChange::Add { stake: Some(coins), .. } = change {
                    let units = coins.saturating_mul(Amount::from_coins(1).0);
                    action.stake = Some(Coins(Amount(units)));
                }
            }
            (_, change) => action.validators = Some(selection(&change.apply(network, engine)?)),
        }
        Ok(action)
    }

    /// Returns the `stakes` parameter that gives the added validators their stake, or no parameter
    /// if they already have that stake in `next`.
    pub(super) fn stakes_in(
        &self,
        network: &Network,
        next: &Genesis,
    ) -> Result<EngineFields, LocalnetError> {
        let mut params = EngineFields::new();
        if let ValidatorChange::Add { stake: Some(stake), .. } = self.validators {
            let added = self.validators.named(network)?;
            let is_added = |name| network.find(name).is_ok_and(|index| added.contains(&index));
            let validators = validators_of(next);
            let stakes =
                validators.iter().map(|it| if is_added(&it.name) { stake } else { it.stake });
            if stakes.clone().ne(validators.iter().map(|it| it.stake)) {
                if !weighs_stakes(next) {
                    return Err(invalid(format!(
                        "`--stake` has no effect on {}, which gives each validator one vote; \
                         leave it out",
                        next.engine.as_str()
                    )));
                }
                params.insert(STAKES.to_owned(), stakes.collect());
            }
        }
        Ok(params)
    }

    fn check_options(&self, network: &Description, engine: Consensus) -> Result<(), LocalnetError> {
        let name = engine.about().name;
        let has_stakers = engine.makers() == Makers::Stakers;
        for (option, is_set, has_effect) in [
            ("--block-time", self.block_time.is_some(), engine.has_block_time()),
            ("--lottery", self.lottery.is_some(), has_stakers),
            ("--no-slasher", self.slasher.is_some(), has_stakers),
        ] {
            if is_set && !has_effect {
                return Err(invalid(format!("`{option}` has no effect on {name}; leave it out")));
            }
        }
        let refusal = |feature: Feature| {
            feature.refusal(self.pace.unwrap_or(network.chain.pace), engine.about())
        };
        let spans_machines = network.nodes.values().any(|node| node.place.is_some());
        for (feature, is_used) in
            [(Feature::HashRates, self.hash_rate.is_some()), (Feature::Machines, spans_machines)]
        {
            if is_used && let Some(refusal) = refusal(feature) {
                return Err(invalid(refusal));
            }
        }
        let light = network.nodes.light();
        if !light.is_empty()
            && let Some(refusal) = refusal(Feature::LightClients)
        {
            let names = network.nodes.list(&light);
            return Err(invalid(format!("{refusal}; first run `synod node remove {names}`")));
        }
        Ok(())
    }
}

impl ValidatorChange {
    /// The next validators, in ascending order.
    fn apply(&self, network: &Network, engine: Consensus) -> Result<Vec<NodeId>, LocalnetError> {
        let named = self.named(network)?;
        let is_validator = |index: &NodeId| network.validators().contains(*index);
        let mut next = network.indices();
        match self {
            Self::Add { stake, .. } => {
                if let Some(index) = named.iter().find(|it| is_validator(it) && stake.is_none()) {
                    let name = &network.nodes()[*index].name;
                    return Err(invalid(format!(
                        "{name} is a validator already; `--stake` changes its stake, and `synod \
                         switch` lets it vote again if it has lost its disk"
                    )));
                }
                next.retain(|index| is_validator(index) || named.contains(index));
            }
            Self::Count(_) | Self::Keep | Self::List(_) => next.retain(|it| named.contains(it)),
            Self::Remove(_) => {
                if let Some(index) = named.iter().find(|index| !is_validator(index)) {
                    let name = &network.nodes()[*index].name;
                    return Err(invalid(format!(
                        "{name} is not a validator; `synod validator list` shows them"
                    )));
                }
                next.retain(|index| is_validator(index) && !named.contains(index));
            }
        }
        let min = engine.validators_min();
        if next.len() < min {
            let remedy = match self {
                Self::Remove(_) => {
                    let mut usable = network.nodes().full();
                    if network.running_count() > 0 {
                        usable.retain(|it| matches!(network.state(*it), PeerState::Ready(_)));
                    }
                    usable.retain(|index| !named.contains(index));
                    &format!("to let others vote, run {}", commands_to_go_on_with(network, &usable))
                }
                _ => &match add_command(min.saturating_sub(network.nodes().full().len())) {
                    Some(add) => format!("run {add}, and then switch with `--validators {min}`"),
                    None => {
                        let mut chosen = network.nodes().full();
                        chosen.retain(|it| !matches!(network.state(*it), PeerState::Stopped));
                        if chosen.len() < min {
                            chosen = network.nodes().full();
                        }
                        let names = network.nodes().list(&chosen[..min]);
                        format!("choose more, as with `--validators {names}`")
                    }
                },
            };
            return Err(invalid(format!(
                "{} needs at least {}, and would have {}; {remedy}",
                engine.about().name,
                counted(min, "validator"),
                next.len()
            )));
        }
        Ok(next)
    }

    /// The full nodes that this change names.
    fn named(&self, network: &Network) -> Result<Vec<NodeId>, LocalnetError> {
        let full = network.nodes().full();
        let present = network.validators().nodes();
        match self {
            Self::Keep if !present.is_empty() => Ok(present),
            Self::Count(0) | Self::Keep => Ok(full.into_iter().take(VALIDATORS_MAX).collect()),
            Self::Count(count) if *count > VALIDATORS_MAX => Err(invalid(format!(
                "`--validators {count}`: a chain has at most {VALIDATORS_MAX} validators"
            ))),
            Self::Count(count) => match add_command(count.saturating_sub(full.len())) {
                None => Ok(full[..*count].to_vec()),
                Some(add) => Err(invalid(format!(
                    "`--validators {count}`: the network has {}; first run {add}",
                    counted(full.len(), "full node")
                ))),
            },
            Self::Add { nodes, .. } | Self::List(nodes) | Self::Remove(nodes) => {
                node_list::full_nodes_in(network, nodes)
            }
        }
    }
}

/// The validators of the current era, with their stakes as the user has written them.
pub(super) fn validators_of(genesis: &Genesis) -> Vec<EraValidator> {
    let is_weighed = weighs_stakes(genesis);
    let stakes = params_of(genesis).remove(STAKES).filter(|_| is_weighed).unwrap_or_default();
    let validators = genesis.engine.validators().iter().enumerate();
    let with_stakes = validators.map(|(id, validator)| EraValidator {
        name: validator.name.clone(),
        stake: stakes[id].as_u64().unwrap_or(1),
    });
    with_stakes.collect()
}

fn weighs_stakes(genesis: &Genesis) -> bool {
    EngineType::named(genesis.engine.as_str()).is_ok_and(EngineType::weighs_stakes)
}

pub(super) fn invalid(message: impl Into<String>) -> LocalnetError {
    LocalnetError::InvalidRequest { message: message.into() }
}
