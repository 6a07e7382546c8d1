//! The settings that a stored network really has.
//!
//! `net.toml` only records the settings, and users may edit it. The nodes follow the genesis and
//! their own configurations, so those files take precedence wherever `net.toml` differs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use synod_consensus::engine::params_of;
use synod_ledger::{Amount, Balance, EngineFields, Genesis, LedgerParams, Retarget, RulesVersion};
use synod_node::config::{Config, load_genesis};
use synod_scenario::config::staked_coins;
use synod_subprocess::protocols::Fingerprint;

use crate::description::settings::{
    Consensus, LedgerSettings, PlaySettings, Settings, Transport, WalletSettings, first_difference,
};
use crate::description::{ChainDescription, Description, NodeId, STAKES, Validators, miner_wallet};
use crate::folder::Folder;
use crate::folder::manifest::{MANIFEST, Manifest};

impl Manifest {
    /// Overwrites the fixed settings with the values in the genesis. Returns a warning for each
    /// setting that differed.
    pub(crate) fn follow_genesis(&mut self, genesis: &Genesis) -> Vec<String> {
        let mut actual = self.settings.clone();
        actual.name.clone_from(&genesis.name);
        actual.nodes = self.founders().count();
        if !genesis.until_era(1).is_private() {
            actual.set_play(PlaySettings { seed: None, ..actual.play() });
        }
        let LedgerParams { subsidy, halving_interval, maturity, block_bytes_max, fee_min } =
            genesis.ledger;
        actual.ledger =
            LedgerSettings { subsidy, halving_interval, maturity, block_bytes_max, fee_min };
        actual.follow_engine(genesis);
        let wallets = genesis.balances.iter().filter(|balance| balance.stake == Amount::ZERO);
        actual.wallets = wallets.map(|it| self.settings.wallet_of(it)).collect();
        // The settings of a scenario's network say nothing of its stakes.
        if let Some(rules) = genesis.engine.stake_rules()
            && self.layout.is_none()
        {
            actual.slasher = rules.slasher;
            let mut chain = self.settings.chain();
            chain.follow_stakes(genesis);
            actual.stake = chain.stake;
            actual.params.extend(chain.params.remove_entry(STAKES));
        }
        let recorded = std::mem::replace(&mut self.settings, actual);
        let source = genesis.era().map_or("the network was created with", |_| "the network has");
        let remedy = "use `synod switch` if it concerns the engine, or else another --dir";
        recorded.warnings(&self.settings, source, remedy)
    }
}

/// Removes the parameter `stakes` from `chosen` if it only repeats the stakes in the genesis, and
/// the stored settings lack it. Under proof of stake, they lack it after a switch, and after a
/// reset with other nodes.
pub(crate) fn without_first_stakes(folder: &Folder, mut chosen: Settings) -> Settings {
    if chosen.params.contains_key(STAKES)
        && !folder.description().chain.params.contains_key(STAKES)
        && has_first_stakes_of(folder, &chosen.chain())
    {
        chosen.params.remove(STAKES);
    }
    chosen
}

fn has_first_stakes_of(folder: &Folder, chain: &ChainDescription) -> bool {
    let Ok(genesis) = load_genesis(&folder.genesis_path()) else { return false };
    let founders = Vec::from_iter(folder.nodes().ever().filter(|(_, node)| !node.is_added));
    let Ok(coins) = staked_coins(&chain.params, founders.len(), chain.stake) else {
        return false;
    };
    genesis.engine.stake_rules().is_some()
        && founders.into_iter().zip(coins).all(|((index, node), stake)| {
            let name = miner_wallet(&node.name);
            !folder.nodes().contains(index)
                || genesis.balances.iter().any(|it| it.name == name && it.stake == stake)
        })
}

/// Returns `description` updated to the current era of `genesis`, with the fingerprint of the
/// engine's code that this process has loaded.
pub(crate) fn with_genesis(description: &Description, genesis: &Genesis) -> Description {
    let validators = genesis.engine.validators();
    let mut settings = description.settings();
    settings.params.clear();
    settings.follow_engine(genesis);
    if validators.is_empty() {
        settings.validators = 0;
    }
    settings.slasher = genesis.stake_rules().map_or(settings.slasher, |rules| rules.slasher);
    let defaults = settings.chain().all_params().unwrap_or_default();
    settings.params = params_of(genesis);
    settings.params.retain(|name, value| !value.is_null() && defaults.get(name) != Some(value));
    let chain = ChainDescription {
        id: description.chain.id.clone(),
        resets: description.chain.resets,
        era: genesis.era_number(),
        is_always_private: description.chain.is_always_private,
        protocol: Fingerprint::of(genesis.engine.as_str()),
        ..settings.chain()
    };
    Description {
        chain,
        validators: Validators::by_keys(validators, &description.nodes),
        ..description.clone()
    }
}

/// Overwrites the changeable settings with the values in the nodes' configurations, as far as
/// settings can express these values. Returns a warning for each setting that differed.
pub(crate) fn follow_nodes(
    description: &mut Description,
    configs: &BTreeMap<NodeId, Config>,
) -> Vec<String> {
    let recorded = description.settings();
    let mut actual = recorded.clone();
    let all = || configs.values();
    let full = || all().filter(|config| !config.light);
    let usual = configs.iter().filter(|(index, config)| {
        !config.light && description.nodes[**index].own_hash_rate.is_none()
    });
    let rates = usual.map(|(_, it)| it.mining.as_ref().map_or(0, |mining| mining.hash_rate));
    set_if_same(&mut actual.hash_rate, rates);
    set_if_same(&mut actual.prune, full().map(|it| it.prune));
    set_if_same(&mut actual.transport, all().filter_map(transport_of));
    set_if_same(&mut actual.gossip, all().map(|it| it.network.gossip));
    set_if_same(&mut actual.payments, all().map(|it| it.network.payments));
    set_if_same(&mut actual.dht, all().map(|it| it.overlays.dht.clone()));
    set_if_same(&mut actual.replicas, all().map(|it| it.overlays.replicas));
    set_if_same(&mut actual.defences, all().map(|it| it.overlays.defences.clone()));
    set_if_same(&mut actual.search, all().map(|it| it.overlays.search.clone()));
    set_if_same(&mut actual.overlay, all().map(|it| description.overlay_params_with(&it.overlays)));
    if let Some(play) = &mut actual.play
        && !play.mine.is_timed()
    {
        set_if_same(&mut play.mine, all().map(|it| it.mine.into()));
    }
    let is_light =
        |index: &NodeId| configs.get(index).map_or(description.nodes[*index].light, |it| it.light);
    actual.light = (0..actual.nodes).rev().map(NodeId).take_while(is_light).count();
    for (index, config) in configs {
        let name = description.nodes[*index].name.clone();
        match config.adversary.clone() {
            Some(behaviour) => actual.adversaries.insert(name, behaviour),
            None => actual.adversaries.remove(&name),
        };
    }
    // Users may configure nodes in ways that no option of `up` allows. Then keep the description.
    let Ok(corrected) = description.with_settings(&actual) else { return Vec::new() };
    *description = corrected;
    recorded.warnings(&actual, "the nodes have", "use an option of `synod up`, or its --config")
}

impl Settings {
    /// Returns a warning for each recorded setting in `self` that differs from `actual`.
    fn warnings(&self, actual: &Self, source: &str, remedy: &str) -> Vec<String> {
        if self == actual {
            return Vec::new();
        }
        let [recorded, actual] = [self, actual].map(Self::to_table);
        let none = toml::Value::from("none");
        let warning = |name: &String| {
            let [left, right] = [&recorded, &actual].map(|table| table.get(name).unwrap_or(&none));
            let (path, [left, right]) = first_difference(name, left, right)?;
            Some(format!(
                "{path} = {left} in {MANIFEST} is ignored, because {source} {right}; to change \
                 it, {remedy}"
            ))
        };
        let names = recorded.keys().chain(actual.keys()).collect::<BTreeSet<_>>();
        names.into_iter().filter_map(warning).collect()
    }

    /// Copies the engine, its pace and the settings that it uses from the genesis. Other settings
    /// are unchanged.
    fn follow_engine(&mut self, genesis: &Genesis) {
        let play = self.play();
        self.set_play(PlaySettings { mine: play.mine.in_era(genesis.is_on_demand()), ..play });
        let engine = &genesis.engine;
        self.consensus = Consensus::named(engine.as_str()).unwrap_or(self.consensus);
        if self.validator_count() != engine.validators().len() {
            self.validators = engine.validators().len();
        }
        self.block_time = engine.block_time_ms().map_or(self.block_time, Duration::from_millis);
        if let Some(retarget) = engine.retarget()
            && !genesis.is_on_demand()
        {
            self.retarget_window = match retarget {
                Retarget::Lwma { window } => window,
                Retarget::Off => 0,
            };
        }
        // The first version of the rules has no choice of lottery, so its networks record no
        // lottery.
        if engine.stake_rules().is_some() && genesis.version() != RulesVersion::FIRST {
            self.lottery = genesis.lottery();
        }
        self.params = self.params_in(genesis);
    }

    /// Returns the parameters that are set in `self`, with their values from the genesis. Unset
    /// parameters are left out, because the release that made the genesis may have had other
    /// defaults.
    fn params_in(&self, genesis: &Genesis) -> EngineFields {
        if self.params.is_empty() {
            return EngineFields::new();
        }
        let given = params_of(genesis);
        // `complete_params` normalises the values, and adds the defaults that a genesis leaves out.
        let actual = self.consensus.about().complete_params(&given).unwrap_or(given);
        let recorded = self.chain().all_params().ok();
        let params = self.params.iter().filter_map(|(name, value)| {
            let key = name.replace('-', "_");
            let is_same = recorded.as_ref().is_some_and(|it| it.get(&key) == actual.get(&key));
            let value =
                if is_same { value } else { actual.get(&key).filter(|it| !it.is_null())? };
            Some((name.clone(), value.clone()))
        });
        params.collect()
    }

    fn wallet_of(&self, balance: &Balance) -> WalletSettings {
        let recorded = self.wallets.iter().find(|wallet| wallet.name == balance.name);
        WalletSettings {
            name: balance.name.clone(),
            amount: balance.amount,
            coins: balance.coins,
            key: recorded.and_then(|wallet| wallet.key),
        }
    }
}

/// Sets `setting` to the value that all nodes have, if there is one.
fn set_if_same<T: PartialEq>(setting: &mut T, mut values: impl Iterator<Item = T>) {
    if let Some(first) = values.next()
        && values.all(|value| value == first)
    {
        *setting = first;
    }
}

fn transport_of(config: &Config) -> Option<Transport> {
    let has = |tag: &str| config.listen.iter().flatten().any(|protocol| protocol.tag() == tag);
    match (has("tcp"), has("udp")) {
        (true, true) => Some(Transport::Both),
        (true, false) => Some(Transport::Tcp),
        (false, true) => Some(Transport::Quic),
        (false, false) => None,
    }
}

#[cfg(test)]
mod tests {
    use synod_dht::OverlayKind;

    use std::path::Path;

    use synod_consensus::{PaymentRoute, engine};
    use synod_ledger::Lottery;

    use super::*;
    use crate::control::up;
    use crate::description::settings::Gossip;
    use crate::network::Network;
    use crate::process::machines::Placement;

    type Edit = fn(&mut Settings);

    fn create(base: &Path, settings: &Settings) -> Network {
        Network::create(&base.join("net"), settings, "-".as_ref()).expect("valid settings")
    }

    fn save_edited(network: &Network, edit: Edit) {
        let mut manifest = Manifest::from(network.description());
        edit(&mut manifest.settings);
        manifest.save(&network.dir().join(MANIFEST)).expect("a writable directory");
    }

    fn assert_ignored(network: &Network, name: &str, settings: &Settings) {
        assert_eq!(&network.description().settings(), settings, "{name}");
        let warnings = network.ignored_settings();
        assert!(matches!(warnings, [only] if only.starts_with(name)), "{name}: {warnings:?}");
    }

    #[test]
    fn an_unedited_network_of_any_engine_keeps_its_settings() {
        for about in engine::all() {
            let base = tempfile::tempdir().expect("a directory");
            let consensus = Consensus::named(about.name).expect("the engine exists");
            let mut settings = Settings { consensus, nodes: 4, ..Settings::default() };
            settings.params = settings.chain().all_params().expect("the defaults are valid");
            settings.params.retain(|_, value| !value.is_null());
            assert_eq!(create(base.path(), &settings).description().settings(), settings);
        }
    }

    #[test]
    fn the_genesis_counts_where_a_fixed_setting_was_edited() {
        let base = tempfile::tempdir().expect("a directory");
        let params = [("finder_share".to_owned(), 7.into())].into();
        let settings = Settings { consensus: Consensus::of("pos"), params, ..Settings::default() };
        let network = create(base.path(), &settings);
        let edits: [(&str, Edit); 12] = [
            ("block_time", |it| it.block_time *= 2),
            ("consensus = pbft", |it| it.consensus = Consensus::of("pbft")),
            ("ledger.maturity", |it| it.ledger.maturity = 1),
            ("lottery", |it| it.lottery = Lottery::Parent),
            ("name", |it| it.name.push('x')),
            ("nodes", |it| it.nodes = 9),
            ("params.finder_share", |it| it.params.extend([("finder_share".into(), 8.into())])),
            ("play", |it| it.play = Some(PlaySettings::default())),
            ("retarget_window", |it| it.retarget_window = 0),
            ("slasher", |it| it.slasher = false),
            ("stake", |it| it.stake = Amount(1)),
            ("wallets.bob.amount", |it| it.wallets[1].amount = Amount(1)),
        ];
        for (name, edit) in edits {
            save_edited(&network, edit);
            let opened = Network::open(network.dir(), "-".as_ref()).expect("a network");
            assert_ignored(&opened, name, &settings);
        }
    }

    #[tokio::test]
    async fn the_nodes_count_where_another_setting_was_edited() {
        let base = tempfile::tempdir().expect("a directory");
        let settings =
            Settings { nodes: 2, search: vec![OverlayKind::Superpeer], ..Settings::default() };
        let network = create(base.path(), &settings);
        let edits: [(&str, Edit); 10] = [
            ("adversaries", |it| it.adversaries.extend([("peer1".into(), "selfish-miner".into())])),
            ("dht", |it| it.dht.push(OverlayKind::Chord)),
            ("gossip", |it| it.gossip = Gossip::Mesh),
            ("hash_rate", |it| it.hash_rate = 7),
            ("light", |it| it.light = 1),
            ("overlay", |it| it.overlay.extend([("ttl".into(), 3.into())])),
            ("payments", |it| it.payments = Some(PaymentRoute::Batches)),
            ("prune", |it| it.prune = true),
            ("search", |it| it.search.push(OverlayKind::Flood)),
            ("transport", |it| it.transport = Transport::Quic),
        ];
        for (name, edit) in edits {
            save_edited(&network, edit);
            let keep = |current: Option<&Settings>| current.expect("a network").clone();
            let prepared = up::prepare(network.dir(), "-".as_ref(), &Placement::Here, keep);
            assert_ignored(&prepared.await.expect(name).network, name, &settings);
        }
    }
}
