//! Switches in the simulator, under its oracles. They are tested here, because only this crate has
//! all engines.

use std::collections::{BTreeMap, BTreeSet};

use synod_consensus::Replica;
use synod_consensus::engine::{self, About, Makers, params_of};
use synod_ledger::{Block, BlockId, Engine, TxId};
use synod_machine::{PeerId, Time};
use synod_peer::Record;
use synod_scenario::oracle::run_world_with_oracles;
use synod_scenario::{Scenario, ScenarioPlan, Trial, advance};
use synod_sim::World;

#[test]
fn every_engine_takes_over_from_every_engine() {
    synod_engines::register_all();
    let pairs = engine::all().flat_map(|old| engine::all().map(move |new| [old.name, new.name]));
    let pairs = Vec::from_iter(pairs);
    assert_eq!(pairs.len(), 169);
    assert_pairs_pass(&pairs);
}

#[test]
fn work_stake_and_votes_take_over_from_each_other() {
    assert_pairs_pass(&[["pow", "pos"], ["pos", "pbft"], ["pbft", "jolteon"], ["slots", "pow"]]);
}

#[test]
fn an_engine_that_chooses_the_head_takes_over_and_hands_over() {
    assert_pairs_pass(&[["pow", "gasper"], ["gasper", "pbft"]]);
}

#[test]
fn a_switch_revives_a_chain_that_has_lost_two_of_four_disks() {
    for engine in ["pbft", "simplex"] {
        let world = passing(&format!(
            "chain.engine = {{ kind = '{engine}', validators = 4 }}
            actions = [
                {{ at = '4 s', do = 'wipe', peers = [0, 1] }},
                {{ at = '6 s', do = 'switch' }},
            ]"
        ));
        assert!(has_grown(&world, 0) && has_grown(&world, 3), "{engine}");
    }
}

#[test]
fn transactions_of_a_wiped_node_stay_if_others_have_them_in_memory() {
    let world = passing(
        "chain.engine = { kind = 'pbft', validators = 4 }
        actions = [
            { at = '1 s', do = 'wipe', peers = [0, 1] },
            { at = '6 s', do = 'wipe', peers = [2, 4, 5] },
            { at = '7 s', do = 'switch' },
        ]",
    );
    let block = |id| stored_block(&world, 3, id);
    let tip = block(replica(&world, 3).tip());
    let chain = std::iter::successors(tip, |child| block(child.header().parent));
    let confirmed = BTreeSet::from_iter(chain.flat_map(Block::payments).map(|tx| tx.id()));
    let stall = Time::from_millis(1_000)..Time::from_millis(5_000);
    let mut waiting = Vec::from_iter(world.experiment().acknowledged().values());
    waiting.retain(|it| it.by != PeerId(3) && stall.contains(&it.at));
    assert!(!waiting.is_empty() && waiting.iter().all(|it| confirmed.contains(&it.tx.id())));
}

#[test]
fn the_best_block_stays_although_only_crashed_nodes_have_it() {
    let world = passing(
        "chain.engine = { kind = 'pbft', validators = 4 }
        actions = [
            { at = '1 s', do = 'cut', peers = [4, 5] },
            { at = '5 s', do = 'crash', peers = ['0-3'] },
            { at = '6 s', do = 'switch', engine = 'raft', validators = [4, 5] },
        ]",
    );
    assert!(world.experiment().observed().eras()[0].height.0 > 1);
    assert!(has_grown(&world, 5));
    assert!(!world.net().is_up(PeerId(0)));
}

#[test]
fn light_paused_and_byzantine_nodes_pass_through_several_eras() {
    let world = passing(
        "light = [2]
        adversaries = [{ peers = [5], behaviour = 'equivocator' }]
        actions = [
            { at = '3 s', do = 'pause', peers = [0] },
            { at = '4 s', do = 'switch', engine = 'raft' },
            { at = '4 s', do = 'switch', engine = 'pbft', validators = [1, '3-5'] },
            { at = '8 s', do = 'switch', engine = 'pow' },
            { at = '9 s', do = 'heal' },
        ]",
    );
    assert_eq!(world.experiment().observed().eras().len(), 3);
    assert!(has_grown(&world, 0) && has_grown(&world, 5));
}

#[test]
fn validators_keep_their_stakes_and_a_new_one_gets_the_smallest() {
    let plan = short_plan(
        "chain.engine = { kind = 'tendermint', validators = 3, stakes = [5, 2, 9] }
        actions = [
            { at = '1 s', do = 'switch', validators = [0, 2, 4] },
            { at = '2 s', do = 'switch', engine = 'slots' },
            { at = '3 s', do = 'switch', block-time = '5 s' },
        ]",
    );
    let params = params_of(plan.later_eras()[2].chain.genesis());
    assert_eq!(params["stakes"].to_string(), "[5,9,2]");
    assert_eq!(params["early_max_ms"], 500, "it is a tenth of the block time");
}

#[test]
fn slashed_stake_does_not_count_for_the_next_difficulty() {
    let slasher = include_str!("../../../scenario/scenarios/slasher.toml");
    let switch = "[[actions]]\ndo = 'switch'\nat = '8 min'\n[stop]\ntime = '9 min'";
    let (start, _) = slasher.split_once("[stop]").expect("the scenario ends");
    let mut world = Trial::world(plan(&format!("{start}{switch}")));
    advance(&mut world, Time::from_secs(481), u64::MAX).expect("the run goes on");
    let chain = world.experiment().chain();
    let left = replica(&world, 2).state().stake_total();
    assert!(left < chain.state().stake_total());
    let Engine::Pos(params) = &chain.genesis().engine else { panic!("the engine stays") };
    assert_eq!(params.difficulty, 10 * left.0);
}

/// Runs each pair until a seed makes all faults matter. The seeds before it must pass, too.
fn assert_pairs_pass(pairs: &[[&str; 2]]) {
    synod_engines::register_all();
    let mut failures = Vec::new();
    for (first_seed, names) in (0..).step_by(SEEDS_MAX).zip(pairs) {
        let [old, new] = names.map(|name| engine::find(name).expect("the engine exists"));
        let texts = (first_seed..).take(SEEDS_MAX).map(|seed| pair_scenario(old, new, seed));
        let mut runs = texts.map(|text| run_pair(&text).map_err(|it| format!("{it}\n{text}")));
        let decisive = runs.find(|run| *run != Ok(Faults::Harmless));
        if let Err(reason) = decisive.unwrap_or(Err("the faults never matter".to_owned())) {
            failures.push(format!("{} to {}: {reason}", old.name, new.name));
        }
    }
    assert!(failures.is_empty(), "{} pairs fail:\n{}", failures.len(), failures.join("\n"));
}

const SEEDS_MAX: usize = 10;

/// Node 0, an old validator, is down at the switch. Node 6, a new one, has never run. The partition
/// lasts from one era into the next, and has validators of both on each side.
fn pair_scenario(old: &About, new: &About, seed: u64) -> String {
    let makers = match old.makers() {
        Makers::Miners => "",
        Makers::Stakers => ", minters = 6",
        _ => ", validators = 5",
    };
    let validators = if new.makers() == Makers::Validators { ", validators = ['2-6']" } else { "" };
    // With short epochs, checkpoints become final before the switch.
    let params = if ["gasper", "slots"].contains(&old.name) { "epoch_slots = 3" } else { "" };
    // Gasper needs four epochs for its first, and proof of stake a block time of 2 s.
    let block_time = if old.name == "gasper" { "1 s" } else { "2 s" };
    let pace = if new.makers() == Makers::Stakers { ", block-time = '2 s'" } else { "" };
    let [old, new] = [old.name, new.name];
    format!(
        "name = 'pair'
        seed = {seed}
        peers = 7
        absent = [6]
        checks = ['oracles']
        topology.kind = 'complete'
        gossip.kind = 'flood'
        links.delay = {{ kind = 'log-normal', median = '40 ms', sigma = 0.4 }}
        disk.sync = '2 ms'
        load = {{ rate = 1.5, conflicts = 0.1, until = '50 s' }}
        stop.time = '100 s'
        chain.engine = {{ kind = '{old}'{makers} }}
        chain.params = {{ {params} }}
        chain.block-time = '{block_time}'
        chain.coins = 16
        actions = [
            {{ at = '14 s', do = 'crash', peers = [0] }},
            {{ at = '24 s', do = 'partition', sides = [[4, 5]] }},
            {{ at = '30 s', do = 'switch', engine = '{new}'{validators}{pace} }},
            {{ at = '34 s', do = 'start', peers = [0, 6] }},
            {{ at = '38 s', do = 'heal' }},
        ]"
    )
}

/// What the faults of a run have done to its switch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Faults {
    Harmless,
    /// The crashed node was behind, the sides differed, transactions were pending, and there were
    /// final blocks to lose if the engine makes any.
    Serious,
}

fn run_pair(text: &str) -> Result<Faults, String> {
    let mut world = Trial::world(plan(text));
    let mut faults = Faults::Harmless;
    let mut final_blocks = Vec::new();
    let verdict = run_world_with_oracles(&mut world, |world, until| {
        let status = advance(world, until, u64::MAX)?;
        // The oracles stop here for their last check of the first era.
        if until == Time(Time::from_secs(30).0 - 1) {
            faults = faults_at_switch(world);
            final_blocks.extend((1..=5).filter_map(|peer| last_final(replica(world, peer))));
        }
        Ok(Some(status))
    });
    if !verdict.is_pass() {
        return Err(verdict.to_string());
    }
    let late = replica(&world, 6);
    if world.experiment().observed().eras().len() != 1 || !has_grown(&world, 6) {
        return Err("the new era has no blocks".to_owned());
    }
    if let Some(left) = final_blocks.iter().find(|id| !late.tree().is_on_chain(id, &late.tip())) {
        return Err(format!("the final block {left} is not on the chain"));
    }
    check_transactions(&world, 6).map(|()| faults)
}

fn faults_at_switch(world: &World<Trial>) -> Faults {
    let [one, other] = [1, 4].map(|peer| replica(world, peer));
    let pending = |replica: &Replica| BTreeSet::from_iter(replica.mempool().ids());
    let is_serious = one.state().height().0 > 0
        && stored_block(world, 0, one.tip()).is_none()
        && pending(one) != pending(other)
        && (one.chain().about().is_final() || one.tip() != other.tip())
        && last_final(one) != Some(one.chain().id());
    if is_serious { Faults::Serious } else { Faults::Harmless }
}

/// Checks that a node's chain has each acknowledged transaction once, or one that conflicts.
fn check_transactions(world: &World<Trial>, peer: u32) -> Result<(), String> {
    let replica = replica(world, peer);
    let mut counts: BTreeMap<TxId, u32> = BTreeMap::new();
    let mut spent = BTreeSet::new();
    let chain = replica.tree().ancestry(&replica.tip());
    for block in chain.filter_map(|header| stored_block(world, peer, header.id())) {
        for tx in block.payments() {
            *counts.entry(tx.id()).or_default() += 1;
            spent.extend(tx.inputs.iter().map(|input| input.coin));
        }
    }
    for (id, acknowledged) in world.experiment().acknowledged() {
        let count = counts.get(id).copied().unwrap_or(0);
        let is_spent = acknowledged.tx.inputs.iter().any(|input| spent.contains(&input.coin));
        if count > 1 || !is_spent {
            let (node, at) = (acknowledged.by.0, acknowledged.at);
            return Err(format!("{id}, which node {node} took at {at}, is in {count} blocks"));
        }
    }
    Ok(())
}

/// Runs a [short plan](short_plan), which must pass the oracles.
fn passing(fields: &str) -> World<Trial> {
    let mut world = Trial::world(short_plan(fields));
    let verdict =
        run_world_with_oracles(&mut world, |world, end| advance(world, end, u64::MAX).map(Some));
    assert!(verdict.is_pass(), "{verdict}");
    assert_eq!(world.experiment().refused_switch(), None);
    world
}

/// Six nodes under load for 15 s.
fn short_plan(fields: &str) -> ScenarioPlan {
    plan(&format!(
        "name = 'short'\npeers = 6\ntopology.kind = 'complete'\nlinks.delay = '20 ms'\n\
         load.rate = 2.0\nstop.time = '15 s'\nchain.block-time = '1 s'\n{fields}"
    ))
}

fn plan(text: &str) -> ScenarioPlan {
    synod_engines::register_all();
    let plan = Scenario::parse(text).and_then(|it| it.draw_in(it.seed, ".".as_ref()));
    plan.unwrap_or_else(|error| panic!("{error}\n{text}"))
}

fn replica(world: &World<Trial>, peer: u32) -> &Replica {
    world.net().protocol(PeerId(peer)).expect("the node is up").replica()
}

/// Whether a node has a block that the current engine has made.
fn has_grown(world: &World<Trial>, peer: u32) -> bool {
    replica(world, peer).state().height() > world.experiment().chain().era_block().height()
}

fn last_final(replica: &Replica) -> Option<BlockId> {
    replica.chain().last_final(replica.tree(), &replica.tip()).map(|block| block.id())
}

fn stored_block(world: &World<Trial>, peer: u32, id: BlockId) -> Option<&Block> {
    match world.net().disk(PeerId(peer)).get(&synod_consensus::Record::body_key(id))? {
        Record::Replica(synod_consensus::Record::Body(block)) => Some(block),
        _ => None,
    }
}
