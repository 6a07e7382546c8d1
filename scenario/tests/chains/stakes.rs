//! Proof of stake: the share of blocks of each wallet, the gain of a wallet that mints on every
//! branch (a multi-minter), and the loss of its stake with Slasher.
//!
//! Seeds are 0, 1, 2, … and were not selected by result. `SYNOD_RUNS=10` makes all tests except the
//! last use ten times as many seeds. The tables are printed with `-- --nocapture --test-threads 1`.

use std::collections::{BTreeMap, BTreeSet};

use statrs::distribution::{ChiSquared, ContinuousCDF};
use synod_ledger::{BlockTree, Header, PublicKey, Seal};
use synod_machine::PeerId;
use synod_scenario::keys::signer;
use synod_scenario::{Ended, Scenario, Watch};

/// The number of blocks before a reward can be spent. 100 is the default and Bitcoin's value. A
/// multi-minter with 30 % of the stakes signs two headers at about one height in four. A much lower
/// value is therefore enough in most runs, but not in all: with 20, the wallet is slashed one block
/// too late in the run with seed 11.
const MATURITY: u64 = 100;
/// The number of runs with Slasher and a multi-minter; the other scenarios need at most half as
/// many. `SYNOD_RUNS` multiplies it.
const RUNS: u64 = 100;
/// The stake of node 0 in per cent. Ten others share the rest.
const SHARE: u64 = 30;

fn runs() -> u64 {
    let value = std::env::var("SYNOD_RUNS").ok();
    RUNS * value.map_or(1, |value| value.parse().expect("SYNOD_RUNS must be a whole number")).max(1)
}

fn run(text: &str, seed: u64) -> Ended {
    let scenario = Scenario::parse(text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    let plan = scenario
        .draw(seed, |_| panic!("the scenario refers to no files"))
        .expect("the scenario is valid");
    synod_scenario::run(plan, None, |_| Watch::GoOn)
        .unwrap_or_else(|broken| panic!("seed {seed}: {broken}"))
}

/// A scenario with eleven wallets. That of node 0 has 30 % of all stakes, and `behaviour` is the
/// behaviour of this node; with `None`, it is honest. Half of the other nodes crash twice. Draws
/// depend on the parent: with epochs, a wallet wins the same seconds on all branches, and gains
/// nothing by minting on several.
fn scenario_text(slasher: bool, behaviour: Option<&str>) -> String {
    let turn = behaviour.map_or(String::new(), |behaviour| {
        format!(
            "[[actions]]\ndo = \"turn\"\nat = \"0 s\"\npeers = [0]\nbehaviour = \"{behaviour}\"\n"
        )
    });
    let power_failure = |at: u32| {
        format!(
            "[[actions]]\ndo = \"crash\"\nat = \"{at} s\"\npeers = [\"1-5\"]\ntail = \
             \"lost\"\n[[actions]]\ndo = \"start\"\nat = \"{} s\"\npeers = [\"1-5\"]\n",
            at + 17
        )
    };
    format!(
        "name = \"game\"\npeers = 11\n[chain]\nblock-time = \"10 s\"\nmaturity = \
         {MATURITY}\nlottery = \"parent\"\nengine = {{ kind = \"pos\", minters = 11, shares = \
         [{SHARE}, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7], stake = \"10\", stake-depth = 5, unbonding = \
         60, slasher = {slasher} }}\n[topology]\nkind = \"random-regular\"\ndegree = \
         4\n[links]\ndelay = {{ kind = \"log-normal\", median = \"400 ms\", sigma = 0.5 \
         }}\n[disk]\nsync = \"5 ms\"\n[stop]\nblocks = 60\ntime = \"1 h\"\n{turn}{}{}",
        power_failure(100),
        power_failure(250)
    )
}

/// The results of one run.
#[derive(Default)]
struct RunObservations {
    /// The headers of all branches by producer, the lowest first.
    headers: BTreeMap<PublicKey, Vec<Header>>,
    /// The heights of the main chain's blocks, by producer.
    chain: BTreeMap<PublicKey, Vec<u64>>,
    /// The owners of slashed stakes, and the heights at which they were slashed.
    lost: BTreeMap<PublicKey, u64>,
    /// The number of heights with more than one header, and of all heights.
    forked: (u64, u64),
    /// Wallets that produced a block of the main chain after one of their earlier blocks had become
    /// stale.
    minted_again: BTreeSet<PublicKey>,
}

fn key_of(header: &Header) -> Option<PublicKey> {
    match header.seal {
        Seal::Stake { key, .. } => Some(key),
        Seal::Agreed { .. }
        | Seal::Declared { .. }
        | Seal::Genesis
        | Seal::Other { .. }
        | Seal::Work { .. } => None,
    }
}

/// Reads the results from an honest node at the end of a run.
fn observe(ended: &Ended) -> RunObservations {
    let net = ended.world.net();
    let tip = ended.world.experiment().observed().common_tip().id;
    let mut hosts = (1..net.len() as u32).filter_map(|peer| net.protocol(PeerId(peer)));
    let replica = hosts
        .find(|host| host.replica().tip() == tip)
        .expect("an honest peer is on the common tip")
        .replica();
    let tree: &BlockTree = replica.tree();
    let mut observations = RunObservations::default();
    let mut heights: BTreeMap<u64, u64> = BTreeMap::new();
    for header in tree.iter().skip(1).map(|node| node.header()) {
        let key = key_of(header).expect("the engine is proof of stake");
        *heights.entry(header.height.0).or_default() += 1;
        let is_stale = !tree.is_on_chain(&header.id(), &tip);
        if !is_stale {
            observations.chain.entry(key).or_default().push(header.height.0);
        }
        let previous = observations.headers.entry(key).or_default();
        if !is_stale && previous.iter().any(|other| !tree.is_on_chain(&other.id(), &tip)) {
            observations.minted_again.insert(key);
        }
        previous.push(header.clone());
    }
    observations.forked =
        (heights.values().filter(|count| **count > 1).count() as u64, heights.len() as u64);
    observations.chain.values_mut().for_each(|heights| heights.sort_unstable());
    for peer in 0..net.len() as u32 {
        let owner = signer(PeerId(peer));
        if let Some(height) = replica.state().last_slashed_at(&owner.address()) {
            observations.lost.insert(owner.public(), height.0);
        }
    }
    observations
}

/// The totals over all runs of a scenario. Node 0's own blocks are also counted separately.
#[derive(Default)]
struct Totals {
    runs: u64,
    /// The number of blocks on the main chain.
    blocks: u64,
    own_blocks: u64,
    /// The number of headers on all branches.
    headers: u64,
    own_headers: u64,
    /// The number of heights with more than one header.
    forked_heights: u64,
    heights: u64,
    /// The number of honest wallets that minted again after one of their blocks had become stale.
    minted_again: u64,
}

impl Totals {
    fn add(&mut self, observations: &RunObservations) {
        let first = signer(PeerId(0)).public();
        self.runs += 1;
        self.blocks += observations.chain.values().map(|heights| heights.len() as u64).sum::<u64>();
        self.own_blocks += observations.chain.get(&first).map_or(0, |heights| heights.len() as u64);
        self.headers +=
            observations.headers.values().map(|headers| headers.len() as u64).sum::<u64>();
        self.own_headers +=
            observations.headers.get(&first).map_or(0, |headers| headers.len() as u64);
        self.forked_heights += observations.forked.0;
        self.heights += observations.forked.1;
        self.minted_again +=
            observations.minted_again.iter().filter(|key| **key != first).count() as u64;
    }

    /// Node 0's share of the rewards.
    fn share(&self) -> f64 {
        self.own_blocks as f64 / self.blocks as f64
    }

    fn fork_rate(&self) -> f64 {
        self.forked_heights as f64 / self.heights as f64
    }

    fn print(&self, name: &str) {
        println!(
            "{name}: {} runs, peer 0's share of rewards {:.4} with {:.2} of the stakes, headers \
             per block {:.2} (peer 0's {:.2}), forked heights {:.4}, honest wallets that minted \
             again after a reorganisation {}",
            self.runs,
            self.share(),
            SHARE as f64 / 100.0,
            self.headers as f64 / self.blocks as f64,
            self.own_headers as f64 / self.blocks as f64,
            self.fork_rate(),
            self.minted_again
        );
    }
}

#[test]
fn a_multi_minter_loses_its_stake_before_its_second_reward_matures_and_honest_wallets_lose_none() {
    let first = signer(PeerId(0)).public();
    let mut totals = Totals::default();
    let mut loss_heights = Vec::new();
    let mut delays = Vec::new();
    for seed in 0..runs() {
        let observations = observe(&run(&scenario_text(true, Some("multi-mint")), seed));
        let lost: Vec<PublicKey> = observations.lost.keys().copied().collect();
        assert_eq!(lost, [first], "seed {seed}: peer 0, and no other peer, must lose its stake");
        let lost_at = observations.lost[&first];
        let rewards = observations.chain.get(&first).cloned().unwrap_or_default();
        if let Some(second) = rewards.get(1) {
            delays.push(lost_at.saturating_sub(*second));
            assert!(
                lost_at < second + MATURITY,
                "seed {seed}: stake lost at height {lost_at}, after the second of the rewards at \
                 {rewards:?} matured"
            );
        }
        // A slashed stake produces no more blocks.
        assert!(
            rewards.iter().all(|height| *height <= lost_at),
            "seed {seed}: stake lost at height {lost_at}, but later rewards at heights {rewards:?}"
        );
        loss_heights.push(lost_at);
        totals.add(&observations);
    }
    loss_heights.sort_unstable();
    delays.sort_unstable();
    let median = loss_heights[loss_heights.len() / 2];
    let latest = loss_heights[loss_heights.len() - 1];
    println!("stake lost at height {median} (median), {latest} (latest)");
    let longest = delays.last().copied().unwrap_or_default();
    println!(
        "in {} of {} runs, the wallet had a second reward, at most {longest} blocks before the \
         loss",
        delays.len(),
        loss_heights.len()
    );
    totals.print("slasher, multi-minter");
    assert!(
        totals.minted_again >= totals.runs,
        "too few honest wallets minted again: {}",
        totals.minted_again
    );
}

#[test]
fn honest_wallets_are_not_slashed_despite_false_evidence_and_crashes() {
    for behaviour in [None, Some("accuse")] {
        let mut totals = Totals::default();
        let mut rejected = 0;
        for seed in 0..runs() / 2 {
            let ended = run(&scenario_text(true, behaviour), seed);
            let observations = observe(&ended);
            assert!(observations.lost.is_empty(), "seed {seed}: {:?}", observations.lost);
            assert_eq!(ended.world.experiment().observed().offences, 0, "seed {seed}");
            rejected += ended.outcome.rejects.get("block_evidence").copied().unwrap_or_default();
            totals.add(&observations);
        }
        totals.print(behaviour.unwrap_or("slasher, all honest"));
        assert!(
            totals.minted_again >= totals.runs / 4,
            "too few honest wallets minted again: {}",
            totals.minted_again
        );
        assert_eq!(
            rejected > 0,
            behaviour.is_some(),
            "{rejected} accusations were rejected with {behaviour:?}"
        );
    }
}

#[test]
fn without_slasher_a_wallet_gains_by_minting_on_every_branch() {
    let mut honest = Totals::default();
    let mut multi = Totals::default();
    for seed in 0..runs() / 2 {
        for (totals, behaviour) in [(&mut honest, None), (&mut multi, Some("multi-mint"))] {
            let observations = observe(&run(&scenario_text(false, behaviour), seed));
            assert!(observations.lost.is_empty(), "seed {seed}");
            totals.add(&observations);
        }
    }
    honest.print("no slasher, all honest");
    multi.print("no slasher, multi-minter");
    assert!(
        multi.share() > honest.share(),
        "the multi-minter must earn more: {}, honest {}",
        multi.share(),
        honest.share()
    );
    assert!(
        multi.fork_rate() > 2.0 * honest.fork_rate(),
        "a multi-minter must cause many forks: rate {}, honest {}",
        multi.fork_rate(),
        honest.fork_rate()
    );
}

#[test]
fn a_grinding_wallet_takes_over_a_chain_that_draws_from_the_parent_but_not_one_with_epochs() {
    let text = synod_scenario::bundled::text("grinding").expect("a bundled scenario");
    let share = |text: &str| {
        let ended = run(text, 1);
        ended
            .outcome
            .stakes
            .iter()
            .find(|stake| stake.peer == 0)
            .expect("peer 0 has a stake")
            .block_share
    };
    let parent = share(text);
    assert!(parent > 0.8, "with a tenth of the stake, peer 0 made only {parent} of the blocks");
    let epoch = share(&text.replace("lottery = \"parent\"", "lottery = \"epoch\""));
    assert!(epoch < 0.3, "with a tenth of the stake, peer 0 made {epoch} of the blocks");
}

/// The wallets' stakes in per cent.
const STAKES: [u64; 8] = [1, 2, 4, 8, 10, 15, 25, 35];
const BLOCKS: u64 = 10_000;
/// The probability that a fair chain fails the test.
const SIGNIFICANCE: f64 = 0.001;

#[test]
fn wallets_produce_blocks_in_proportion_to_their_stakes() {
    let text = format!(
        "name = \"shares\"\npeers = 8\n[chain]\nblock-time = \"30 s\"\nmaturity = \
         {MATURITY}\nretarget = {{ rule = \"lwma\", window = 60 }}\nengine = {{ kind = \"pos\", \
         minters = 8, shares = {STAKES:?}, stake = \"10\", slasher = true }}\n[topology]\nkind = \
         \"random-regular\"\ndegree = 4\n[links]\ndelay = {{ kind = \"log-normal\", median = \
         \"150 ms\", sigma = 0.4 }}\n[stop]\nblocks = {BLOCKS}\ntime = \"200 days\"\n"
    );
    let outcome = run(&text, 0).outcome;
    println!(
        "| peer | share of stakes | blocks | share of blocks | blocks on all branches \
         |\n|---|---|---|---|---|"
    );
    let mut chi_square = 0.0;
    for wallet in &outcome.stakes {
        let expected = wallet.stake_share * outcome.chain.height as f64;
        chi_square += (wallet.blocks as f64 - expected).powi(2) / expected;
        println!(
            "| {} | {:.4} | {} | {:.4} | {} |",
            wallet.peer, wallet.stake_share, wallet.blocks, wallet.block_share, wallet.found
        );
    }
    let distribution =
        ChiSquared::new((STAKES.len() - 1) as f64).expect("seven degrees of freedom");
    let p_value = 1.0 - distribution.cdf(chi_square);
    println!(
        "chi-square {chi_square:.3}, p {p_value:.4}, forked heights {:.4}",
        outcome.chain.fork_rate
    );
    assert_eq!(outcome.stakes.len(), STAKES.len());
    assert_eq!(
        outcome.stakes.iter().map(|wallet| wallet.blocks).sum::<u64>(),
        outcome.chain.height
    );
    assert!(outcome.chain.height >= BLOCKS, "{outcome:#?}");
    assert!(p_value > SIGNIFICANCE, "chi-square {chi_square}: {outcome:#?}");
    assert!((0.002..0.05).contains(&outcome.chain.fork_rate), "{outcome:#?}");
    assert!(outcome.stakes.iter().all(|wallet| wallet.lost_at.is_none()), "{outcome:#?}");
}
