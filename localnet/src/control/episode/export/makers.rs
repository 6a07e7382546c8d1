//! The hash rates and stakes of an exported scenario, which has one of each for a node.

use std::collections::BTreeMap;

use synod_collections::Collect;
use synod_consensus::pow::work;
use synod_ledger::{Address, Amount, PowParams};
use synod_node::config::{format_hash_rate, load_genesis};
use synod_scenario::config::{Coins, EngineConfig, MiningConfig, PeerSelection, Power, Retarget};

use super::Export;
use crate::control::episode::description::undescribed;
use crate::control::episode::roster::{Roster, states_of};
use crate::description::{Description, peer_name};
use crate::error::LocalnetError;
use crate::nodes::network::Network;
use crate::scenario;

/// Gives each miner its last hash rate other than zero. Returns those that had zero at times.
pub(super) fn set_hash_rates(
    export: &mut Export,
    network: &Network,
    rosters: &[&Roster],
) -> Result<Vec<usize>, LocalnetError> {
    let description = network.description();
    let genesis = load_genesis(&network.genesis_path())?;
    let Some(pow) = genesis.engine.pow().filter(|_| !description.is_play()) else {
        return Ok(Vec::new());
    };
    let mut pausing = Vec::new();
    let mut shares = Vec::new();
    for index in 0..export.scenario.peers as usize {
        let rates = Vec::from_iter(states_of(rosters, index).iter().map(|it| it.hash_rate));
        let last = rates.iter().copied().rfind(|rate| *rate > 0).unwrap_or(0);
        if last > 0 && rates.contains(&0) {
            pausing.push(index);
        }
        if let Some(other) = rates.into_iter().find(|rate| ![0, last].contains(rate)) {
            let [other, last] = [other, last].map(format_hash_rate);
            export.caveats.push(format!(
                "the hash rate of {} has changed from {other} to {last}; in the scenario it is \
                 always {last}",
                peer_name(index)
            ));
        }
        shares.push(last);
    }
    if description.has_scenario && shares == rates_of_own_scenario(network)? {
        return Ok(pausing);
    }
    let total: f64 = shares.iter().map(|rate| *rate as f64).sum();
    let first_total: f64 = rosters[0].members.iter().map(|it| it.hash_rate as f64).sum();
    // A chain that retargets has adapted to the miners with which it starts.
    let has_adapted = export.scenario.chain.retarget != Retarget::Off && !description.has_scenario;
    let expected = match has_adapted {
        true if first_total > 0.0 => first_total,
        true => total.max(1.0),
        false => rate_of_first_target(pow),
    };
    let factor = (total / expected * PRECISION).round() / PRECISION;
    if factor > FACTOR_MAX {
        export.caveats.push(format!(
            "the miners have {factor:.0} times the hash rate that the target expects; the \
             scenario has the maximum of {FACTOR_MAX}"
        ));
    }
    let full = description.nodes.ever().filter(|(_, node)| !node.light);
    let is_equal = full.map(|(index, _)| shares[index]).collect_set().len() == 1;
    export.scenario.mining = MiningConfig {
        miners: PeerSelection::All,
        power: if is_equal { Power::Equal {} } else { Power::Listed { shares } },
        hash_rate: factor.min(FACTOR_MAX),
    };
    Ok(pausing)
}

/// A compact target is exact to about one part in this many.
const PRECISION: f64 = 10_000.0;
/// The highest `mining.hash-rate` of a scenario.
const FACTOR_MAX: f64 = 1_000.0;

/// Gives each node the stake for which it has minted last: as the genesis has it, or else as it is
/// locked now. A scenario repeats slashing itself, but no transaction that locks stake.
pub(super) async fn set_stakes(
    export: &mut Export,
    network: &Network,
    rosters: &[&Roster],
) -> Result<(), LocalnetError> {
    let Export { scenario, caveats } = export;
    let EngineConfig::Pos { minters, stake, shares, .. } = &mut scenario.chain.engine else {
        return Ok(());
    };
    let genesis = load_genesis(&network.genesis_path())?;
    let locked = locked_stakes(network, rosters).await;
    let share = |index: usize| u64::from(shares.get(index).copied().unwrap_or(1));
    let mut usual =
        Vec::from_iter((0..*minters as usize).map(|it| stake.0.0.saturating_mul(share(it))));
    usual.resize(usual.len().max(scenario.peers as usize), 0);
    let mut stakes = usual.clone();
    let mut holders = BTreeMap::new();
    for (index, node) in network.nodes().ever() {
        let states = states_of(rosters, index);
        // The stake of a node that is gone lies idle, as it does in the network.
        let Some(last) = states.last() else {
            if rosters.last().is_some_and(|it| it.members.iter().any(|it| it.miner == node.miner)) {
                stakes[index] = 0; // Another node has taken it over.
            }
            continue;
        };
        let name = &node.name;
        if states.iter().any(|state| state.miner != last.miner) {
            caveats
                .push(format!("{name} has minted for several stakes; the scenario has the last"));
        }
        let own = genesis.balances.iter().filter(|balance| balance.address == last.miner);
        let first = Amount(own.map(|balance| balance.stake.0).sum());
        let now = locked.get(&last.miner).copied();
        let exported = if first > Amount::ZERO { first } else { now.unwrap_or_default() };
        match now {
            Some(now) if now != first => caveats.push(format!(
                "the stake for which {name} mints has changed from {first} to {now} coins; the \
                 scenario begins with {exported}"
            )),
            None if first == Amount::ZERO && node.miner_wallet.is_some() => caveats.push(format!(
                "no node answers, so the stake for which {name} mints is unknown, and the scenario \
                 has none; export while the network runs"
            )),
            Some(_) | None => {}
        }
        if exported > Amount::ZERO
            && let Some(other) = holders.insert(last.miner, name)
        {
            caveats.push(format!(
                "{other} and {name} have minted for the same stake; in the scenario each has \
                 {exported} coins, so it counts twice"
            ));
        }
        stakes[index] = exported.0;
    }
    if stakes.iter().all(|it| *it == 0) {
        caveats.push("no node has a stake; the scenario has those of the genesis".to_owned());
    } else if stakes != usual {
        let unit = common_unit(&stakes);
        *minters = stakes.len() as u32;
        *stake = Coins(Amount(unit));
        *shares = stakes.iter().map(|it| it.div_ceil(unit) as u32).collect();
    }
    Ok(())
}

/// The hash rates with which a network was made from its scenario.
fn rates_of_own_scenario(network: &Network) -> Result<Vec<u64>, LocalnetError> {
    let stored = scenario::stored(network.dir())?;
    let plan = stored.draw_in(stored.seed, network.dir()).map_err(undescribed)?;
    let made = Description::from_scenario(&stored, &plan, network.description().deployment.gossip);
    Ok(made.nodes.iter().map(|(index, _)| made.hash_rate(index)).collect())
}

/// The hashes per second that find one block per block time at the genesis's target.
fn rate_of_first_target(pow: &PowParams) -> f64 {
    let hashes: u128 = work(pow.target).saturating_to();
    hashes as f64 * 1_000.0 / pow.block_time_ms as f64
}

/// The locked stake of each address for which a node has minted. Empty if no node answers.
async fn locked_stakes(network: &Network, rosters: &[&Roster]) -> BTreeMap<Address, Amount> {
    let mut stakes = BTreeMap::new();
    let Ok(witness) = network.witness().await else { return stakes };
    let miners = rosters.iter().flat_map(|it| &it.members).map(|it| it.miner).collect_set();
    for miner in miners {
        let Ok(balance) = witness.balance(miner).await else { break };
        stakes.insert(miner, balance.staked.unwrap_or_default());
    }
    stakes
}

/// The greatest common divisor of the stakes, or a larger unit if shares would not fit 32 bits.
fn common_unit(stakes: &[u64]) -> u64 {
    fn gcd(one: u64, other: u64) -> u64 {
        if other == 0 { one } else { gcd(other, one % other) }
    }
    let largest = stakes.iter().copied().max().unwrap_or_default();
    stakes.iter().copied().fold(0, gcd).max(largest.div_ceil(u32::MAX.into()))
}
