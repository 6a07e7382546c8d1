//! The next era, as far as it is known while the nodes still run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use synod_consensus::Chain;
use synod_consensus::adversary::Behaviour;
use synod_consensus::engine::{Makers, params_of};
use synod_consensus::eras::Terminal;
use synod_ledger::{Address, Amount, BlockId, EngineFields, Genesis, Height};
use synod_machine::Time;
use synod_node::config::Config;
use synod_scenario::ScenarioError;
use synod_scenario::config::{
    ChainConfig, Coins, Founders, Retarget, Switch, SwitchContext, validator_limit_warning,
};
use synod_sim::model::Span;

use crate::control::miner::mint_with_own_stake;
use crate::description::settings::Consensus;
use crate::description::{
    ChainDescription, Description, MINER_PREFIX, NodeId, STAKES, scenario_lottery,
};
use crate::error::{LocalnetError, SwitchError};
use crate::folder::clock::now_unix_ms;
use crate::folder::create::{check_route, founder};
use crate::folder::{self, actual_settings, configs, manifest};
use crate::network::Network;
use crate::process::machines::check_engine_travels;
use crate::query::machines;
use crate::query::node_state::{self, NodeState};
use crate::switch::request::{SwitchRequest, ValidatorChange, invalid};
use crate::switch::terminal::Stores;

/// A request that has passed all checks for which no node must stop.
pub(super) struct Plan {
    /// The chain in the era that ends.
    pub(super) old: Arc<Chain>,
    /// The chain in the new era, with a placeholder for the terminal block.
    pub(super) chain: Arc<Chain>,
    /// The network in the new era.
    pub(super) new: Description,
    /// The nodes' configurations in the new era, including manual edits.
    pub(super) configs: BTreeMap<NodeId, Config>,
    /// The states of the nodes before the switch, including nodes that the switch removes.
    pub(super) nodes: BTreeMap<NodeId, NodeState>,
    /// The nodes that will run, at once or after `synod up`. Some may be paused again.
    pub(super) starting: BTreeSet<NodeId>,
    /// The nodes that may make blocks in the new era.
    pub(super) makers: Vec<NodeId>,
    /// The height of the new era's first block, or the lowest that it can have.
    pub(super) first_height: Height,
    /// The stakes after the terminal block, once they are read.
    pub(super) stakes: Option<Vec<(Address, Amount)>>,
    pub(super) is_running: bool,
    /// Whether a scenario's later actions may start the nodes that the era needs.
    pub(super) is_scheduled: bool,
    pub(super) warnings: Vec<String>,
    action: Switch,
    context: SwitchContext,
}

impl Plan {
    pub(super) fn new(
        network: &Network,
        mut base: Description,
        request: &SwitchRequest,
    ) -> Result<Self, LocalnetError> {
        machines::check_machines_answer(network)?;
        configs::check_configs(network, &base.nodes.indices())?;
        let old = network.chain()?;
        let engine = request.engine(base.chain.consensus)?;
        if network.spans_machines() {
            check_engine_travels(engine.about().name)?;
        }
        let mut action = request.to_action(network, engine)?;
        if let Some(rate) = request.hash_rate {
            set_hash_rate(&mut base, rate);
        }
        base.chain.pace = request.pace.unwrap_or(base.chain.pace);
        let dropped_param =
            if base.is_on_demand() { end_empty_blocks(&old, &mut action) } else { None };
        base.chain.payments = request.payments.or(base.chain.payments);
        base.chain.lottery = request.lottery.unwrap_or(base.chain.lottery);
        let is_scheduled = base.has_scenario && request.action.is_some();
        let mut context = context(network, &base, engine, is_scheduled)?;
        context.founders.clock_ahead_ms = old.genesis().clock_ahead_ms();
        let first = old.era_block();
        let try_out = |action: &Switch| {
            next_genesis(&old, action, &context, first.id(), first.height(), first.header().time)
        };
        action.params.extend(request.stakes_in(network, &try_out(&action)?)?);
        let genesis = try_out(&action)?;
        let new = actual_settings::with_genesis(&base, &genesis);
        let chain = Chain::real(genesis.clone())?;
        check_route(&genesis, new.chain.payments)
            .map_err(|error| invalid(format!("{error}; add `--payments batches`")))?;

        let nodes = node_state::node_states(network);
        let is_running = nodes.values().any(NodeState::has_process);
        if is_running && manifest::check_protocol(&base).is_err() {
            return Err(SwitchError::ProtocolChanged { name: old.about().name }.into());
        }
        let starts = |it: &NodeId| !is_running || nodes[it].has_process() || nodes[it].is_wiped();
        let mut plan = Self {
            starting: new.nodes.indices().into_iter().filter(starts).collect(),
            configs: BTreeMap::new(),
            makers: Vec::new(),
            first_height: chain.era_block().height(),
            stakes: None,
            warnings: Vec::new(),
            old,
            chain,
            new,
            nodes,
            is_running,
            is_scheduled,
            action,
            context,
        };
        plan.set_adversaries(network, request)?;
        plan.set_minters()?;
        plan.new.check()?;
        plan.configs = configs::configs_after(network, &plan.new)?;
        if plan.new.is_on_demand() {
            configs::check_loopback(&plan.configs)?;
        }
        plan.warnings.extend(
            dropped_param.map(|name| format!("`{name}` is turned off for blocks on demand")),
        );
        request.check_order(network)?;
        plan.makers = plan.find_makers();
        plan.check_liveness()?;
        plan.warn_of_surprises(request);
        Ok(plan)
    }

    /// Completes and checks the parts of the plan that depend on the terminal block.
    pub(super) fn set_terminal(
        &mut self,
        network: &Network,
        stores: &Stores,
        terminal: &Terminal,
    ) -> Result<(), LocalnetError> {
        for (index, config) in &self.configs {
            if let Some(block) = config.network.trusted_block.filter(|id| !terminal.keeps(id)) {
                let node = self.new.nodes[*index].name.clone();
                let config = network.config_path(*index);
                return Err(SwitchError::Trusted { node, block, config }.into());
            }
        }
        self.first_height = terminal.height.next();
        if self.inherits_stakes() {
            self.set_stakes(stores.stakes_after(network, &self.old, terminal)?);
        }
        Ok(())
    }

    /// Whether stakes from earlier eras can mint blocks in the new era.
    pub(super) fn inherits_stakes(&self) -> bool {
        self.chain.about().makers() == Makers::Stakers && self.old.genesis().stake_rules().is_some()
    }

    fn set_stakes(&mut self, stakes: Vec<(Address, Amount)>) {
        self.context.staked = Amount::checked_sum(stakes.iter().map(|(_, stake)| *stake));
        self.stakes = Some(stakes);
        self.makers = self.find_makers();
        let mut idle = self.new.nodes.full();
        idle.retain(|index| !self.makers.contains(index));
        if self.old.about().makers() != Makers::Stakers && !idle.is_empty() {
            self.warnings.push(format!(
                "nodes without a stake make no blocks; `synod validator add {}` creates stakes",
                self.new.nodes.list(&idle)
            ));
        }
    }

    /// The genesis with the new era.
    pub(super) fn genesis_after(&self, last: &Terminal) -> Result<Genesis, LocalnetError> {
        let genesis = self.old.genesis();
        let mut context = self.context.clone();
        let now_ms = now_unix_ms();
        let time = match (genesis.is_on_demand(), self.new.is_on_demand()) {
            // Blocks on demand ignore the clock, so that a seed determines all ids.
            (_, true) => last.time,
            (false, false) => last.time.max(genesis.time_at(now_ms)),
            // The chain's time never goes back, so the nodes' clocks follow it if it is ahead.
            (true, false) => {
                let chain_ms = genesis.time_unix_ms.saturating_add(last.time.as_millis());
                context.founders.clock_ahead_ms = chain_ms.saturating_sub(now_ms);
                last.time.max(Time::from_millis(now_ms.saturating_sub(genesis.time_unix_ms)))
            }
        };
        next_genesis(&self.old, &self.action, &context, last.id, last.height, time)
    }

    /// Sets the requested behaviours. An existing adversary that is invalid in the new era becomes
    /// honest if its node no longer makes blocks, or if the request is a scenario's action, which
    /// cannot name behaviours. Otherwise the adversary is an error.
    fn set_adversaries(
        &mut self,
        network: &Network,
        request: &SwitchRequest,
    ) -> Result<(), LocalnetError> {
        for (name, behaviour) in &request.adversaries {
            let index = network.find(name)?;
            let is_honest = behaviour == Behaviour::Honest.name();
            if !is_honest {
                self.new.check_adversary(name, behaviour)?;
            }
            self.new.nodes[index].adversary = (!is_honest).then(|| behaviour.clone());
        }
        for index in self.new.nodes.indices() {
            let name = self.new.nodes[index].name.clone();
            let Some(behaviour) = self.new.nodes[index].adversary.clone() else { continue };
            if self.new.check_adversary(&name, &behaviour).is_ok() {
                continue;
            }
            if request.action.is_none() && self.new.makers().contains(&index) {
                return Err(invalid(format!(
                    "{name} is the adversary `{behaviour}`, which {} does not have; add \
                     `--adversary {name}=honest`",
                    self.chain.about().name
                )));
            }
            self.warnings.push(format!("{name} is no longer the adversary `{behaviour}`"));
            self.new.nodes[index].adversary = None;
        }
        Ok(())
    }

    /// Under proof of stake, makes each node mint for its own wallet, unless it has another
    /// wallet's key from an earlier era. Minting needs the wallet's key, which mining did not.
    fn set_minters(&mut self) -> Result<(), LocalnetError> {
        if self.chain.about().makers() != Makers::Stakers {
            return Ok(());
        }
        let had_stake = self.old.genesis().stake_rules().is_some();
        let was_minting = self.old.about().makers() == Makers::Stakers;
        let created = &self.chain.genesis().era().expect("an era was added").stakes;
        let all = self.new.nodes.clone();
        for (index, node) in self.new.nodes.iter_mut() {
            let own = self.context.founders.nodes[index.0].key.address();
            if node.miner == own {
                continue;
            }
            let wallet = node.wallet();
            // A stake with which two nodes mint gets slashed.
            let is_shared = all.iter().any(|(other, it)| {
                let its_own = self.context.founders.nodes[other.0].key.address();
                other != index && [it.miner, its_own].contains(&node.miner)
            });
            let has_key = had_stake && self.nodes[&index].folder.has_stake_key;
            if !was_minting && (is_shared || !has_key) {
                self.warnings.push(mint_with_own_stake(node));
            } else if created.iter().any(|stake| stake.address == own) {
                return Err(invalid(format!(
                    "{} mints with the stake of {wallet}; add to that with `synod stake lock`",
                    node.name
                )));
            }
        }
        Ok(())
    }

    fn warn_of_surprises(&mut self, request: &SwitchRequest) {
        let [old, new] = [&self.old, &self.chain].map(|chain| chain.genesis());
        let is_listed =
            matches!(request.validators, ValidatorChange::Count(_) | ValidatorChange::List(_));
        let names_stakes = is_listed || request.params.contains_key(STAKES);
        if names_stakes && self.new.validators.is_empty() && old.stake_rules().is_some() {
            self.warnings.push("the stakes of earlier eras stay, and make blocks too".to_owned());
        }
        if !is_listed && old.engine.validators().is_empty() && !self.new.validators.is_empty() {
            self.warnings.extend(validator_limit_warning(self.context.full.len(), "--validators"));
        }
        if let Some(rate) = request.hash_rate {
            let mut others = self.new.nodes.full();
            others.retain(|index| self.new.hash_rate(*index) != rate);
            if !others.is_empty() {
                self.warnings.push(format!(
                    "`--hash-rate` does not apply to nodes with a rate of their own ({}); `synod \
                     node set` changes that",
                    self.new.nodes.list(&others)
                ));
            }
        }
        // Warn of list parameters that the new era drops. They may refer to heights, or to
        // validators by position.
        let [before, after] = [old, new].map(params_of);
        let has_items = |params: &EngineFields, name: &str| {
            params.get(name).and_then(|it| it.as_array()).is_some_and(|list| !list.is_empty())
        };
        for name in before.keys().filter(|name| !self.action.params.contains_key(*name)) {
            if has_items(&before, name) && !has_items(&after, name) {
                self.warnings.push(format!("the parameter `{name}` ends with the old era"));
            }
        }
    }
}

/// Turns off the inherited parameter that makes blocks without transactions, because blocks on
/// demand do not allow it. Returns its name.
fn end_empty_blocks(old: &Chain, action: &mut Switch) -> Option<&'static str> {
    let name = old.empty_blocks_param()?;
    if action.engine.as_deref() != Some(old.about().name) || action.params.contains_key(name) {
        return None;
    }
    action.params.insert(name.to_owned(), false.into());
    Some(name)
}

/// Sets the default hash rate. Nodes keep their own rates, unless no node would then mine:
/// `synod node set` cannot change those rates until the network runs proof of work.
fn set_hash_rate(network: &mut Description, rate: u64) {
    network.deployment.hash_rate = rate;
    if network.total_hash_rate() == 0 {
        for node in network.nodes.values_mut() {
            node.own_hash_rate = None;
        }
    }
}

/// Collects the facts about the network that are not in the genesis, and the defaults of
/// `synod up`.
fn context(
    network: &Network,
    base: &Description,
    consensus: Consensus,
    is_scheduled: bool,
) -> Result<SwitchContext, LocalnetError> {
    let mut founders = Founders::simulated(&ChainConfig::default(), 0);
    for (index, node) in base.nodes.ever() {
        folder::stores::public_key(network, index)?;
        founders.nodes.push(founder(node));
    }
    founders.stake_prefix = MINER_PREFIX;
    founders.is_devnet = base.is_on_demand();
    founders.hash_rate =
        Some(if is_scheduled { base.scenario_hash_rate() } else { base.total_hash_rate() });
    let chain = ChainDescription { consensus, params: EngineFields::new(), ..base.chain.clone() };
    Ok(SwitchContext {
        founders,
        full: base.nodes.full().into_iter().map(|index| index.peer()).collect(),
        has_light_clients: !base.nodes.light().is_empty(),
        // Dissemination is not part of the genesis. `check_route` checks it separately, so that the
        // error can name `--payments`.
        payments: None,
        block_time: Span::from_millis(chain.block_time.as_millis() as u64),
        retarget: match chain.retarget_window {
            0 => Retarget::Off,
            window => Retarget::Lwma { window },
        },
        stake: Coins(chain.stake),
        slasher: chain.slasher,
        lottery: scenario_lottery(chain.lottery),
        params: chain.chosen_params(),
        staked: None,
    })
}

fn next_genesis(
    old: &Chain,
    action: &Switch,
    context: &SwitchContext,
    terminal: BlockId,
    height: Height,
    time: Time,
) -> Result<Genesis, LocalnetError> {
    match action.next_era(old.genesis(), context, terminal, height, time) {
        Ok(next) => Ok(next.genesis),
        Err(ScenarioError::Field { field, expected, got, .. }) => Err(match field.as_str() {
            // `got` is already a complete message from the ledger or the engine.
            "engine" | "params" => invalid(got),
            "block-time" | "stake" => invalid(format!("`--{field}` must be {expected}, not {got}")),
            _ => invalid(format!("{field}: expected {expected}, got {got}")),
        }),
        Err(error) => Err(invalid(error.to_string())),
    }
}
