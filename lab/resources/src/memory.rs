//! Estimates the memory of runs before they start, and refuses those that cannot fit.
//!
//! The estimate adds up what a run keeps until its end. Its figures are the lower ends of what was
//! measured, so that a run that would fit is not refused. Messages in flight are not counted.

mod bound;

use std::collections::BTreeSet;
use std::num::NonZero;

use synod_consensus::engine::{Family, Makers};
use synod_dht::OverlayKind;
use synod_machine::Time;
use synod_scenario::config::Retarget;
use synod_scenario::keys::PEOPLE;
use synod_scenario::overlay::compare::SPAN;
use synod_scenario::plan::PlanDraft;
use synod_scenario::{Scenario, ScenarioError, ScenarioPlan};
use synod_sim::model::{Churn, Distribution, Span};

pub use self::bound::MemoryBound;

/// The estimated memory of one run.
#[derive(Clone, Debug, Default)]
pub struct MemoryNeed {
    parts: Vec<Part>,
}

/// The memory for one kind of thing.
#[derive(Clone, Copy, Debug)]
struct Part {
    /// The field that makes it smaller.
    field: &'static str,
    things: &'static str,
    count: f64,
    bytes_each: f64,
}

impl MemoryNeed {
    /// The memory in which a scenario with this many links starts.
    pub fn of_network(scenario: &Scenario, links: u64) -> Self {
        Self::with_coins(scenario, links, scenario.coins())
    }

    /// The memory in which a scenario starts, with the links and the load that its files have.
    pub fn of_start(scenario: &Scenario, draft: &PlanDraft) -> Self {
        Self::with_coins(scenario, draft.plan().graph.link_count(), draft.coins())
    }

    fn with_coins(scenario: &Scenario, links: u64, coins_per_wallet: u32) -> Self {
        // A number that the user has not set follows from the load.
        let coins_field =
            if coins_per_wallet > scenario.chain.coins { "load" } else { "chain.coins" };
        let coins = f64::from(coins_per_wallet) * f64::from(PEOPLE);
        let named = scenario.overlays.iter().flat_map(|overlays| &overlays.kinds);
        let modes =
            named.filter_map(|name| OverlayKind::in_scenarios(name)).chain(scenario.gossip.table());
        let overlays: f64 = modes.collect::<BTreeSet<_>>().into_iter().map(overlay_bytes).sum();
        let peer_bytes = overlays + if scenario.chain.enabled { PEER_BYTES } else { 0.0 };
        let searches = scenario.searches.as_ref();
        let copies = searches.and_then(|it| it.copies.or(it.items)).unwrap_or(0);
        Self::default()
            .with("peers", "nodes", scenario.peers.into(), peer_bytes)
            .with(
                "searches.count",
                "searches",
                searches.map_or(0, |it| it.count).into(),
                QUERY_BYTES,
            )
            .with("searches.copies", "copies", copies as f64, COPY_BYTES)
            .with("topology", "links", links as f64, link_bytes(scenario))
            .with(coins_field, "coins", coins, GENESIS_COIN_BYTES)
    }

    /// The memory of a scenario with this many links at its end, without the load in its files.
    pub fn of_scenario(scenario: &Scenario, links: u64) -> Self {
        Self::of_network(scenario, links).with_growth(scenario, None)
    }

    /// The memory of a scenario at its end, with the links and the load that its files have.
    pub fn of_draft(scenario: &Scenario, draft: &PlanDraft) -> Self {
        Self::of_start(scenario, draft).with_growth(scenario, Some(draft.plan()))
    }

    fn with_growth(self, scenario: &Scenario, plan: Option<&ScenarioPlan>) -> Self {
        let add = |sum: Self, (share, era): &(f64, Scenario)| {
            let Growth { blocks, payments } = Growth::of(era, plan);
            sum.with_era(era, Growth { blocks: share * blocks, payments: share * payments })
        };
        scenario.by_era().iter().fold(self, add)
    }

    fn with_era(self, scenario: &Scenario, Growth { blocks, payments }: Growth) -> Self {
        let engine = &scenario.chain.engine;
        let validators = f64::from(engine.validator_count(scenario.peers));
        let signers = if engine.about().is_final() { validators } else { 0.0 };
        let block_bytes = BLOCK_BYTES
            + BLOCK_BYTES_PER_PEER * f64::from(scenario.peers)
            + BLOCK_BYTES_PER_VALIDATOR_PAIR * signers * signers;
        let outputs = scenario.load.as_ref().map_or(0, |load| load.outputs);
        let payment_bytes = PAYMENT_BYTES
            + PAYMENT_BYTES_PER_VALIDATOR * validators
            + COIN_BYTES * f64::from(outputs);
        let has_dag = payments > 0.0 && engine.about().profile().family == Family::Dag;
        let dags = if has_dag { validators } else { 0.0 };
        let dag_bytes = DAG_BYTES_PER_VALIDATOR_PAIR * validators * validators;
        let network = self.with("peers", "DAGs", dags, dag_bytes);
        network.with("stop", "blocks", blocks, block_bytes).with(
            "load",
            "transactions",
            payments,
            payment_bytes,
        )
    }

    /// The memory of this many real nodes.
    pub fn of_real_peers(peers: usize) -> Self {
        Self::default().with("peers", "nodes", peers as f64, REAL_PEER_BYTES)
    }

    /// The memory of one chain with small transactions.
    pub fn of_chain(blocks: usize, payments: usize) -> Self {
        Self::default().with("blocks", "blocks", blocks as f64, BLOCK_BYTES).with(
            "payments",
            "transactions",
            payments as f64,
            PAYMENT_BYTES,
        )
    }

    /// The estimate in bytes.
    pub fn bytes(&self) -> f64 {
        self.parts.iter().map(Part::bytes).sum()
    }

    /// The memory of a comparison of searches.
    pub fn of_search(
        peers: u32,
        overlay: OverlayKind,
        queries: u32,
        churn: Option<&Churn>,
    ) -> Self {
        let peers = f64::from(peers);
        let peer_bytes = overlay_bytes(overlay);
        let cycles = churn.map_or(0.0, |churn| {
            SPAN.as_secs_f64() / (churn.sessions.mean_secs() + churn.gaps.mean_secs())
        });
        Self::default()
            .with("peers", "nodes", peers, peer_bytes)
            .with("queries", "queries", queries.into(), QUERY_BYTES)
            .with("churn", "sessions", peers * cycles, SESSION_BYTES)
    }

    fn with(
        mut self,
        field: &'static str,
        things: &'static str,
        count: f64,
        bytes_each: f64,
    ) -> Self {
        self.parts.push(Part { field, things, count, bytes_each });
        self
    }
}

impl Part {
    fn bytes(&self) -> f64 {
        self.count * self.bytes_each
    }
}

impl MemoryBound {
    /// Checks that one run fits. The error names the field that takes the most.
    pub fn check(&self, need: &MemoryNeed) -> Result<(), ScenarioError> {
        let largest = need.parts.iter().max_by(|one, other| one.bytes().total_cmp(&other.bytes()));
        let Some(part) = largest.filter(|_| need.bytes() > self.bytes()) else { return Ok(()) };
        let got = format!(
            "one that needs about {}, most of it for {:.0} {}; make it smaller, or set {} if the \
             estimate is wrong",
            size_text(need.bytes()),
            part.count,
            part.things,
            bound::VARIABLE,
        );
        Err(field_error(part.field, format!("a run that fits into {self}"), got))
    }

    /// The number of runs to execute at a time. `runs` has the bytes of each kind of run, and how
    /// many there are of it. Each must fit alone.
    ///
    /// A `chosen` number is refused if so many of the largest runs do not fit together. Without
    /// one, there is a run for each core, or fewer if memory would be short.
    pub fn jobs(&self, runs: &[(f64, u64)], chosen: Option<usize>) -> Result<usize, ScenarioError> {
        let cores = || std::thread::available_parallelism().map_or(1, NonZero::get);
        let jobs = chosen.unwrap_or_else(cores);
        let mut runs = runs.to_vec();
        runs.sort_by(|one, other| other.0.total_cmp(&one.0));
        let largest = runs.iter().flat_map(|&(bytes, count)| (0..count).map(move |_| bytes));
        let sums = largest.take(jobs).scan(0.0, |sum, bytes| {
            *sum += bytes;
            Some(*sum)
        });
        let sums: Vec<f64> = sums.collect();
        let room = self.bytes() / if chosen.is_some() { 1.0 } else { ESTIMATE_MARGIN };
        let Some(fitting) = sums.iter().position(|sum| *sum > room) else { return Ok(jobs) };
        if chosen.is_none() {
            return Ok(fitting.max(1));
        }
        let expected = format!("at most the {fitting} parallel runs that fit into {self}");
        let got = format!("{jobs}, which need about {}", size_text(sums[sums.len() - 1]));
        Err(field_error("--jobs", expected, got))
    }
}

/// How much a scenario's chain grows.
struct Growth {
    blocks: f64,
    /// A bundle of transactions is one transaction.
    payments: f64,
}

impl Growth {
    fn of(scenario: &Scenario, plan: Option<&ScenarioPlan>) -> Self {
        let chain = &scenario.chain;
        let hash_rate = scenario.mining.hash_rate;
        let about = chain.engine.about();
        let has_votes = about.is_final();
        let blocks_per_block_time = match (about.makers(), chain.retarget) {
            (Makers::Miners, Retarget::Off) => hash_rate,
            (Makers::Miners, Retarget::Lwma { .. }) => hash_rate.min(1.0),
            _ => 1.0,
        };
        let load_secs_until = |secs: f64| {
            let Some(load) = &scenario.load else { return 0.0 };
            let end = load.until.map_or(secs, |until| until.secs().min(secs));
            (end - load.from.secs()).max(0.0)
        };
        let payments_until = |secs: f64| {
            let end = Span::from_nanos((secs * 1e9) as u64);
            match plan {
                Some(plan) => plan.payments_until(Time(end.nanos())),
                None => scenario.load.as_ref().map_or(0.0, |load| load.payments_until(end)),
            }
        };
        let stop_secs = scenario.stop.time.secs();
        // Validators make a block when there is a transaction, but each takes a round trip at
        // least.
        let blocks_per_sec = if has_votes {
            let rate = payments_until(stop_secs) / load_secs_until(stop_secs).max(1.0);
            let delay = scenario.links.delay.as_ref().map(Distribution::mean_secs);
            let round_trip = 2.0 * delay.unwrap_or(REGIONS_DELAY_SECS);
            rate.min(1.0 / round_trip).min(VOTED_BLOCKS_PER_SEC_MAX)
        } else {
            blocks_per_block_time / chain.block_time.secs()
        };
        let blocks_max = scenario.stop.blocks.map_or(f64::INFINITY, |blocks| blocks as f64);
        let secs = stop_secs.min(blocks_max / blocks_per_sec);
        let Some(load) = &scenario.load else {
            return Self { blocks: secs * blocks_per_sec, payments: 0.0 };
        };
        let blocks = blocks_per_sec * if has_votes { load_secs_until(secs) } else { secs };
        // Transactions for which neither blocks nor mempools have room are refused and forgotten.
        let encoded_bytes = ENCODED_INPUT_BYTES + ENCODED_OUTPUT_BYTES * f64::from(load.outputs);
        let tx_bytes = load.transaction_bytes.map_or(encoded_bytes, f64::from);
        let weighed_bytes =
            tx_bytes * f64::from(plan.map_or(load.bundle_size(), |plan| plan.load.bundle));
        // Engines that only order fill their blocks by the encoded length.
        let payment_bytes = if has_votes { encoded_bytes } else { weighed_bytes };
        let room = blocks * f64::from(chain.block_bytes_max) / payment_bytes
            + f64::from(scenario.limits.payments);
        Self { blocks, payments: payments_until(secs).min(room) }
    }
}

fn field_error(field: &str, expected: String, got: String) -> ScenarioError {
    ScenarioError::Field { field: field.to_owned(), expected, got, place: None }
}

/// A number of bytes for people, such as `350 MB` or `18.2 GB`.
fn size_text(bytes: f64) -> String {
    if bytes < 1e9 { format!("{:.0} MB", bytes / 1e6) } else { format!("{:.1} GB", bytes / 1e9) }
}

/// The memory of one link.
fn link_bytes(scenario: &Scenario) -> f64 {
    let is_default_tcp = scenario.links.transport.is_none() && scenario.has_bandwidth();
    let is_tcp = is_default_tcp || scenario.links.tcp().is_some();
    if is_tcp { LINK_BYTES + TCP_LINK_BYTES } else { LINK_BYTES }
}

/// A simulated node without links and blocks.
const PEER_BYTES: f64 = 3_000.0;
/// Both ends of a connection, in the simulator and in the nodes.
const LINK_BYTES: f64 = 300.0;
/// What `tcp` adds to a link: 66 MB for the 36,000 links of the comparison `bitcoin`.
const TCP_LINK_BYTES: f64 = 1_800.0;
/// An unspent output, which all nodes share.
const COIN_BYTES: f64 = 100.0;
/// An output of the genesis, while that is being built.
const GENESIS_COIN_BYTES: f64 = 350.0;
/// An empty block, which all nodes share.
const BLOCK_BYTES: f64 = 1_500.0;
/// A block in one node's tree and on its disk.
const BLOCK_BYTES_PER_PEER: f64 = 150.0;
/// Each validator keeps a certificate of its own for a final block, with the others' signatures.
const BLOCK_BYTES_PER_VALIDATOR_PAIR: f64 = 140.0;
/// A validator of a DAG stores some rounds of vertices, each with a parent by every validator.
const DAG_BYTES_PER_VALIDATOR_PAIR: f64 = 500.0;
/// An acknowledged transaction without its outputs.
const PAYMENT_BYTES: f64 = 1_500.0;
/// What each validator keeps of a transaction.
const PAYMENT_BYTES_PER_VALIDATOR: f64 = 40.0;
/// A node's part in an overlay.
const fn overlay_bytes(mode: OverlayKind) -> f64 {
    match mode {
        OverlayKind::Chord | OverlayKind::Index | OverlayKind::Superpeer => 5_000.0,
        OverlayKind::KademliaLab | OverlayKind::KademliaLibp2p => 10_000.0,
        OverlayKind::Flood | OverlayKind::Other(_) => 2_500.0,
    }
}

/// A copy of an item at its holder.
const COPY_BYTES: f64 = 1_000.0;
/// A query of a search, and its result.
const QUERY_BYTES: f64 = 500.0;
/// The times at which a node of a search leaves and returns.
const SESSION_BYTES: f64 = 100.0;
/// What the process of an idle node does not share with others.
const REAL_PEER_BYTES: f64 = 5e6;
/// On fast links, the timers of batches set the pace of validators.
const VOTED_BLOCKS_PER_SEC_MAX: f64 = 10.0;
/// The delay between continents.
const REGIONS_DELAY_SECS: f64 = 0.1;
/// A transaction with one input in a block, without its outputs.
const ENCODED_INPUT_BYTES: f64 = 140.0;
const ENCODED_OUTPUT_BYTES: f64 = 30.0;
/// The default number of parallel runs leaves room for this many times their estimates.
const ESTIMATE_MARGIN: f64 = 2.0;

#[cfg(test)]
mod tests {
    use super::*;

    fn need(fields: &str) -> MemoryNeed {
        let text =
            format!("name = 'a'\ntopology.kind = 'complete'\nlinks.delay = '1 ms'\n{fields}");
        let scenario = Scenario::parse(&text).expect("the scenario is valid");
        MemoryNeed::of_scenario(&scenario, scenario.link_count())
    }

    #[test]
    fn a_refusal_names_the_field_that_takes_the_most() {
        let refused = |fields: &str| match MemoryBound::stated(4e9).check(&need(fields)) {
            Err(ScenarioError::Field { field, .. }) => field,
            Ok(()) | Err(_) => String::new(),
        };
        let pbft = "peers = 4\nchain.engine = { kind = 'pbft', validators = 4 }";
        for (fields, field) in [
            ("peers = 8000\nstop.time = '1 s'", "topology"),
            ("peers = 3000\nstop.time = '1 s'", ""),
            ("peers = 3000\nstop.time = '1 s'\nlinks.upload = '1 MB/s'", "topology"),
            ("peers = 1000\nstop.time = '36500 d'", "stop"),
            ("peers = 1000\nstop = { time = '36500 d', blocks = 100 }", ""),
            ("peers = 1000\nstop.time = '36500 d'\nmining.hash-rate = 0.0", ""),
            ("peers = 4\nstop.time = '1 d'\nload.rate = 1e3\nchain.block-time = '1 s'", "load"),
            ("peers = 4\nstop.time = '1 d'\nload.rate = 1e3", ""),
            (&format!("{pbft}\nstop.time = '36500 d'\nload.rate = 1e3"), "load"),
            (
                &format!("{pbft}\nstop.time = '36500 d'\nload = {{ rate = 1e3, until = '1 min' }}"),
                "",
            ),
        ] {
            assert_eq!(refused(fields), field, "{fields}");
        }
    }

    #[test]
    fn fifty_validators_need_about_what_was_measured_and_a_bundle_counts_once() {
        let megabytes = |load: &str| {
            let pbft = "chain = { coins = 200, engine = { kind = 'pbft', validators = 50 } }";
            need(&format!("peers = 50\nstop.time = '10 s'\n{pbft}\nload = {load}")).bytes() / 1e6
        };
        // With links of 50 ms, these runs take 109 and 82 MB more than an empty one.
        let busy = megabytes("{ rate = 1e3 }");
        assert!((54.0..109.0).contains(&busy), "{busy}");
        let quiet = megabytes("{ rate = 50.0 }");
        assert!((27.0..82.0).contains(&quiet), "{quiet}");
        assert_eq!(megabytes("{ rate = 5e4, bundle = 50 }"), busy);
    }

    #[test]
    fn the_transactions_of_a_file_count_like_those_of_a_rate() {
        let text = "name = 'a'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '1 ms'\n\
                    stop.time = '2002 s'\nload.times = 'a.csv'";
        let scenario = Scenario::parse(text).expect("the scenario is valid");
        let of_rate = need("peers = 4\nstop.time = '2002 s'\nload.rate = 1.0").bytes();
        let times = Vec::from_iter((0..2_000).map(|time| time.to_string())).join("\n");
        for file in [&times, "time,tps\n0,1"] {
            let draft = scenario.draft(1, |_| Ok(file.to_owned())).expect("the file is valid");
            assert_eq!(MemoryNeed::of_draft(&scenario, &draft).bytes(), of_rate);
        }
    }

    #[test]
    fn the_utxos_for_the_load_of_a_file_count_before_they_are_made() {
        let text = "name = 'a'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '1 ms'\n\
                    stop.time = '22 s'\nload.times = 'a.csv'";
        let scenario = Scenario::parse(text).expect("the scenario is valid");
        let draft = scenario.draft(1, |_| Ok("time,tps\n0,100000".to_owned())).expect("a draft");
        assert_eq!(draft.plan().chain.state().coins().len(), 800);
        let need = MemoryNeed::of_start(&scenario, &draft);
        let error = MemoryBound::stated(2.5e8).check(&need).expect_err("too large").to_string();
        assert!(error.starts_with("load: ") && error.contains("800000 coins"), "{error}");
    }

    #[test]
    fn a_run_fits_up_to_the_bound() {
        let need = MemoryNeed::of_real_peers(100);
        assert_eq!(MemoryBound::stated(5e8).check(&need), Ok(()));
        assert_eq!(
            MemoryBound::stated(4.99e8).check(&need).map_err(|error| error.to_string()),
            Err(
                "peers: expected a run that fits into the 499 MB of SYNOD_MEMORY_MB, got one that \
                 needs about 500 MB, most of it for 100 nodes; make it smaller, or set \
                 SYNOD_MEMORY_MB if the estimate is wrong"
                    .to_owned()
            )
        );
    }

    #[test]
    fn the_largest_runs_must_fit_together() {
        let bound = MemoryBound::stated(4e9);
        let runs = [(1e6, 100), (1e9, 5)];
        assert_eq!(bound.jobs(&runs, Some(4)), Ok(4));
        let error = bound.jobs(&runs, Some(5)).expect_err("five do not fit").to_string();
        assert!(error.starts_with("--jobs: expected at most the 4 parallel runs"), "{error}");
        assert_eq!(bound.jobs(&[(3e9, 1)], Some(64)), Ok(64), "there is only one run");
        assert_eq!(bound.jobs(&[(3e9, u64::MAX)], None), Ok(1));
    }

    #[test]
    fn all_bundled_scenarios_fit_into_two_gigabytes() {
        for (name, text) in synod_scenario::bundled::all() {
            let Ok(scenario) = Scenario::parse(text) else { continue };
            let need = MemoryNeed::of_scenario(&scenario, scenario.link_count());
            assert_eq!(MemoryBound::stated(2e9).check(&need), Ok(()), "{name}");
        }
    }
}
