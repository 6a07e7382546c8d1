//! The genesis of the chain that a reset begins.
//!
//! The new genesis is the stored one with a new time, so a network of an earlier release keeps its
//! rules and parameters. The stakes and the initial difficulty are adjusted to the current nodes.
//! After a switch, the engine, the pace and the validators are those of the last era.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_consensus::pow;
use synod_ledger::{Amount, Balance, Engine, Genesis};
use synod_node::config::load_genesis;

use crate::description::{Description, Node, miner_wallet};
use crate::error::LocalnetError;
use crate::folder::clock::now_unix_ms;
use crate::folder::create::{PLAY_START_UNIX_MS, check_route, make_genesis};
use crate::folder::scenario;
use crate::folder::wallets::Wallets;
use crate::network::Network;

/// The stored genesis, unless it is missing, damaged or another chain's.
pub(super) fn intact_genesis(network: &Network) -> Option<Genesis> {
    let genesis = load_genesis(&network.genesis_path()).ok()?;
    (genesis.chain_id().to_string() == network.description().chain.id).then_some(genesis)
}

/// The genesis that a new network with the same settings and keys would get.
pub(super) fn genesis_from_settings(network: &Network) -> Result<Genesis, LocalnetError> {
    let mut founded = network.description().clone();
    let founders = network.nodes().ever().filter(|(_, node)| !node.is_added);
    founded.nodes = founders.map(|(_, node)| node.clone()).collect();
    let stored = founded.has_scenario.then(|| scenario::stored(network.dir())).transpose()?;
    let engine = founded.chain.consensus.about().name;
    let validators = founded.validators.nodes().into_iter();
    // An earlier reset may have kept what a switch had changed.
    let is_switched = founded.chain.era > 1
        || validators.filter(|it| founded.nodes.contains(*it)).count() < founded.validators.count()
        || stored.as_ref().is_some_and(|it| it.chain.engine.about().name != engine);
    if is_switched {
        // Only the lost genesis recorded the validators, so treat all full nodes as founders.
        let full = network.nodes().values().filter(|node| !node.light);
        founded.nodes = full.map(|node| Node { is_added: false, ..node.clone() }).collect();
    }
    let chain = match stored {
        Some(stored) if !is_switched => stored.chain,
        Some(_) | None => founded.chain_config()?,
    };
    let mut balances = Vec::new();
    for wallet in &founded.chain.wallets {
        balances.push(Balance {
            name: wallet.name.clone(),
            address: Wallets::of(network.dir()).resolve(&wallet.name)?.address,
            amount: wallet.amount,
            coins: wallet.coins,
            stake: Amount::ZERO,
        });
    }
    make_genesis(&founded, &chain, balances)
}

/// The genesis that replaces `old`. The description already counts this reset.
pub(super) fn successor(old: &Genesis, network: &Description) -> Result<Genesis, LocalnetError> {
    let Genesis { name, time_unix_ms, engine, ledger, balances, .. } = old.clone();
    let mut genesis = Genesis::new(old.version(), name, time_unix_ms, engine, ledger, balances)
        .with_lottery(old.lottery());
    genesis.time_unix_ms = if old.is_on_demand() {
        // Ignore the clock, so that a seed still determines all ids.
        PLAY_START_UNIX_MS + 1_000 * u64::from(network.chain.resets)
    } else {
        now_unix_ms()
    };
    if genesis.time_unix_ms == old.time_unix_ms {
        genesis.time_unix_ms += 1;
    }
    genesis.balances.retain(|balance| balance.stake == Amount::ZERO);
    if old.engine.stake_rules().is_some() {
        genesis.balances.extend(stakes(old, network));
    }
    // With blocks on demand, every attempt makes a block.
    if !old.is_on_demand() {
        set_difficulty(&mut genesis, network.total_hash_rate());
    }
    genesis.check().map_err(|error| LocalnetError::Genesis { reason: error.to_string() })?;
    let genesis = if old.is_on_demand() { genesis.on_demand() } else { genesis };
    let genesis = if network.has_known_keys() { genesis.private() } else { genesis };
    check_route(&genesis, network.chain.payments).map(|()| genesis)
}

/// Returns the stakes of the current nodes, each owned by the address for which its node mints. A
/// node to which a scenario gave no stake gets none, unless no node could then make a block.
fn stakes(old: &Genesis, network: &Description) -> Vec<Balance> {
    let first = old.balances.iter().map(|balance| (&balance.name, balance.stake));
    let later = old.eras().iter().flat_map(|era| &era.stakes).map(|it| (&it.name, it.amount));
    let mut old_stakes: BTreeMap<&String, Amount> = BTreeMap::new();
    for (name, stake) in first.chain(later).filter(|(_, stake)| *stake > Amount::ZERO) {
        // The ledger has checked that the supply does not overflow.
        old_stakes.entry(name).or_default().0 += stake.0;
    }
    let smallest = old_stakes.values().copied().min();
    let usual_stake = |node: &Node| {
        let own = old_stakes.get(&miner_wallet(&node.name)).copied();
        own.or(smallest.filter(|_| node.is_added))
    };
    let has_staker = network.nodes.values().any(|node| !node.light && usual_stake(node).is_some());
    let balance = |node: &Node| {
        let stake = if has_staker { usual_stake(node) } else { smallest }?;
        let name = miner_wallet(&node.name);
        Some(Balance { name, address: node.miner, amount: stake, coins: 1, stake })
    };
    network.nodes.values().filter_map(balance).collect()
}

/// Sets the difficulty so that all miners or stakes together make one block per block time, on
/// average.
fn set_difficulty(genesis: &mut Genesis, hash_rate: u64) {
    match &mut genesis.engine {
        Engine::Pos(params) => {
            let total: u128 = genesis.balances.iter().map(|it| u128::from(it.stake.0)).sum();
            let difficulty = total * u128::from(params.block_time_ms) / 1_000;
            params.difficulty = u64::try_from(difficulty).unwrap_or(u64::MAX);
        }
        Engine::Pow(params) if hash_rate > 0 => {
            params.target = pow::target_for(hash_rate, Duration::from_millis(params.block_time_ms));
        }
        Engine::Other(_) | Engine::Pbft(_) | Engine::Pow(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use crate::description::NodeId;
    use synod_consensus::engine;

    use super::*;
    use crate::description::settings::{Consensus, Settings};

    fn create(consensus: Consensus, nodes: usize) -> (tempfile::TempDir, Network) {
        let base = tempfile::tempdir().expect("a directory");
        let settings = Settings { consensus, nodes, ..Settings::default() };
        let network = Network::create(&base.path().join("net"), &settings, "-".as_ref());
        (base, network.expect("valid settings"))
    }

    fn undated(genesis: &Genesis) -> toml::Table {
        let mut table = toml::Table::try_from(genesis).expect("a genesis is a table");
        table.remove("time_unix_ms");
        table
    }

    #[test]
    fn with_the_same_nodes_only_the_time_and_the_id_change() {
        for about in engine::all() {
            let (_base, network) = create(Consensus::named(about.name).expect("an engine"), 4);
            let old = intact_genesis(&network).expect("a new network");
            let new = successor(&old, network.description()).expect("a valid genesis");
            assert_ne!(new.chain_id(), old.chain_id(), "{}", about.name);
            assert_eq!(undated(&new), undated(&old));
            let rebuilt = genesis_from_settings(&network).expect("all wallets exist");
            assert_eq!(undated(&rebuilt), undated(&old));
        }
    }

    #[test]
    fn the_stake_of_a_light_client_is_never_the_only_one() {
        let (_base, network) = create(Consensus::of("pos"), 2);
        let mut changed = network.description().clone();
        changed.nodes[NodeId(0)].name = "stakeless".to_owned();
        changed.nodes[NodeId(1)].light = true;
        let stakes = stakes(&intact_genesis(&network).expect("a new network"), &changed);
        assert!(stakes.iter().any(|stake| stake.address == changed.nodes[NodeId(0)].miner));
    }

    #[test]
    fn the_difficulty_is_that_of_a_new_network_with_the_present_nodes() {
        for consensus in [Consensus::of("pos"), Consensus::of("pow")] {
            let (_base, network) = create(consensus, 3);
            let mut changed = network.description().clone();
            changed.nodes.remove(NodeId(0));
            changed.nodes.remove(NodeId(1));
            changed.nodes.add();
            let old = intact_genesis(&network).expect("a new network");
            let new = successor(&old, &changed).expect("a valid genesis");
            let (_base, pair) = create(consensus, 2);
            assert_eq!(new.engine, intact_genesis(&pair).expect("a new network").engine);
        }
    }
}
