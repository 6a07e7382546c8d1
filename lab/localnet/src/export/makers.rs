//! Sets the hash rates and stakes of an exported scenario, in which each node has one fixed hash
//! rate and one initial stake.

use std::collections::{BTreeMap, BTreeSet};

use synod_consensus::pow::work;
use synod_ledger::{Address, Amount, PowParams};
use synod_node::config::format_hash_rate;
use synod_scenario::config::{Coins, EngineConfig, MiningConfig, PeerSelection, Power, Retarget};

use crate::control::journal::{EraState, Roster, states_of};
use crate::description::selection::selection;
use crate::description::{Description, NodeId, STAKES, peer_name};
use crate::error::LocalnetError;
use crate::export::Export;
use crate::export::description::undescribed;
use crate::export::switches::has_stakers;
use crate::folder::scenario;
use crate::network::Network;
use crate::query::witness;

/// Gives each miner its last non-zero hash rate. Returns the miners whose rate was sometimes zero.
/// `rosters` are the rosters under proof of work.
pub(super) fn set_hash_rates(
    export: &mut Export,
    network: &Network,
    rosters: &[&Roster],
    eras: &[EraState],
) -> Result<Vec<NodeId>, LocalnetError> {
    let description = network.description();
    let work = Vec::from_iter(eras.iter().map(|era| era.genesis.engine.pow()));
    // A `rest` action would also stop a node from making blocks under other engines.
    let may_rest = work.iter().all(Option::is_some);
    // Blocks on demand have the easiest target, whatever the hash rates are.
    let mut timed = eras.iter().filter(|era| !era.genesis.is_on_demand());
    let Some(pow) = timed.find_map(|era| era.genesis.engine.pow()) else {
        return Ok(Vec::new());
    };
    let mut pausing = Vec::new();
    let mut shares = Vec::new();
    for index in NodeId::all().take(export.scenario.peers as usize) {
        let rates = Vec::from_iter(states_of(rosters, index).iter().map(|it| it.hash_rate));
        let last = rates.iter().copied().rfind(|rate| *rate > 0).unwrap_or(0);
        if may_rest && last > 0 && rates.contains(&0) {
            pausing.push(index);
        }
        if let Some(other) =
            rates.into_iter().find(|rate| *rate != last && (*rate > 0 || !may_rest))
        {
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
    let has_adapted = work[0].is_some()
        && export.scenario.chain.retarget != Retarget::Off
        && !description.has_scenario;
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
    let has_light = export.scenario.light != selection(&[]);
    let full = description.nodes.ever().filter(|(_, node)| !(has_light && node.light));
    let is_equal = full.map(|(index, _)| shares[index.0]).collect::<BTreeSet<_>>().len() == 1;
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

/// Gives each node the stake with which it last minted: the amount in the genesis, or else the
/// amount that is locked now. A scenario reproduces slashing, but not the transactions that lock
/// stake.
pub(super) fn set_stakes(
    export: &mut Export,
    rosters: &[&Roster],
    eras: &[EraState],
    locked: &BTreeMap<Address, Amount>,
) {
    let Export { scenario, caveats } = export;
    let Some(last_era) = eras.iter().rfind(|era| has_stakers(era)) else { return };
    let ever_created = last_era.genesis.created_stakes();
    let planned = scenario.chain.minter_stakes().unwrap_or_default();
    let EngineConfig::Pos { minters, stake, shares, .. } = &mut scenario.chain.engine else {
        caveats.extend(changed_stakes(rosters[rosters.len() - 1], &ever_created, locked));
        return;
    };
    let created = eras[0].genesis.created_stakes();
    let mut usual = vec![0; scenario.peers.max(*minters) as usize];
    for (peer, coins) in planned {
        usual[peer as usize] = coins.0;
    }
    let mut stakes = usual.clone();
    let mut holders = BTreeMap::new();
    for (index, node) in eras[0].description.nodes.iter() {
        let states = states_of(rosters, index);
        // The stake of a node that is gone lies idle, as it does in the network.
        let Some(last) = states.last() else {
            stakes[index.0] = created.get(&node.miner).map_or(0, |stake| stake.0);
            if rosters.last().is_some_and(|it| it.members.iter().any(|it| it.miner == node.miner)) {
                stakes[index.0] = 0; // Another node has taken it over.
            }
            continue;
        };
        let name = &node.name;
        if states.iter().any(|state| state.miner != last.miner) {
            caveats
                .push(format!("{name} has minted for several stakes; the scenario has the last"));
        }
        let first = created.get(&last.miner).copied().unwrap_or_default();
        let by_switches = ever_created.get(&last.miner).map_or(0, |all| all.0 - first.0);
        let now = locked.get(&last.miner).map(|now| Amount(now.0.saturating_sub(by_switches)));
        let exported = if first > Amount::ZERO { first } else { now.unwrap_or_default() };
        match now {
            Some(now) if now != first => caveats.push(format!(
                "the stake for which {name} mints has changed from {first} to {now} coins; the \
                 scenario begins with {exported}"
            )),
            None if first == Amount::ZERO && node.miner_wallet.is_some() => caveats.push(format!(
                "the stake for which {name} mints is unknown, and the scenario has none; run \
                 `synod scenario export` while a node answers"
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
        stakes[index.0] = exported.0;
    }
    if stakes.iter().all(|it| *it == 0) {
        caveats.push("no node has a stake; the scenario has those of the genesis".to_owned());
    } else if stakes != usual {
        scenario.chain.params.remove(STAKES);
        let unit = common_unit(&stakes);
        *minters = stakes.len() as u32;
        *stake = Coins(Amount(unit));
        *shares = stakes.iter().map(|it| it.div_ceil(unit) as u32).collect();
    }
}

/// Returns a caveat for each node whose locked stake differs from the stake that switches created.
fn changed_stakes(
    roster: &Roster,
    created: &BTreeMap<Address, Amount>,
    locked: &BTreeMap<Address, Amount>,
) -> Vec<String> {
    let caveats = roster.members.iter().filter_map(|member| {
        let created = created.get(&member.miner).copied().unwrap_or_default();
        let now = locked.get(&member.miner).filter(|now| **now != created)?;
        Some(format!(
            "the stake for which {} mints has changed from {created} to {now} coins; the scenario \
             has only what switches create",
            peer_name(member.index)
        ))
    });
    caveats.collect()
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
pub(super) async fn locked_stakes(
    network: &Network,
    rosters: &[&Roster],
) -> BTreeMap<Address, Amount> {
    let mut stakes = BTreeMap::new();
    let Ok(witness) = witness::witness(network).await else { return stakes };
    let miners =
        rosters.iter().flat_map(|it| &it.members).map(|it| it.miner).collect::<BTreeSet<_>>();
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
