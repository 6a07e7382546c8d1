//! Reproduces Stoica et al. 2001 ("Chord: a scalable peer-to-peer lookup service for Internet
//! applications", SIGCOMM), section 6.5: lookups under churn.
//!
//! The setup follows the paper: 500 nodes at first, lookups as a Poisson process of one per second,
//! joins and silent failures as Poisson processes of equal rate, two hours, a stabilisation round
//! every 30 seconds on average that refreshes all fingers, and iterative lookups by fingers. The
//! paper shows its results only as a plot, figure 12, but explains them: if k nodes fail within 30
//! seconds, a lookup meets one of them with a probability of about 5k/500, and the plot is "in this
//! ball-park, but slightly worse".
//!
//! In the paper's simulator, a lookup fails when it meets a failed node. This implementation routes
//! around it. The test therefore counts both the lookups that met a failed node, which are the
//! paper's failures, and those with a wrong result. The paper does not give the length of the
//! successor lists (here 20), the message delay (50 ms) or the distribution of the stabilisation
//! interval (uniform from 15 to 45 s). A lookup is correct if it returns the node that owned the
//! key when the lookup started or when it completed, which is checked every tenth of a second.

use std::time::Duration;

use synod_dht::content_routing::Dht;
use synod_dht::overlay::{Id, Node, QueryId};
use synod_machine::{PeerId, Rng};
use synod_scenario::stats::probability;

use crate::network::Network;
use crate::ring::{owner, ring};
use crate::{SIGNIFICANCE, sample_multiplier, show};

const NODES: u32 = 500;
/// Joins per second, and failures per second: both ends of the figure's axis, and a value between.
const RATES: [f64; 3] = [0.01, 0.03, 0.1];
/// The number of networks for each rate. The paper has ten.
const NETWORKS: u64 = 3;
/// The duration of the churn.
const SPAN: Duration = Duration::from_secs(7_200);
/// The interval at which completed lookups are checked.
const STEP: Duration = Duration::from_millis(100);
/// Every lookup must complete within this time, unless the requesting node fails.
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(60);

/// The results of lookups whose requesting nodes stayed online until the lookups completed.
#[derive(Default)]
struct LookupCounts {
    answered: u64,
    hops: u64,
    /// The paper's failures: lookups that met a failed node or returned a wrong result.
    paper_failures: u64,
    timeouts: u64,
    wrong: u64,
}

/// A lookup that has not completed.
struct OutstandingLookup {
    query: QueryId,
    requester: PeerId,
    key: Id,
    /// The node that owned the key when the lookup started.
    owner: Node,
    started_at: Duration,
}

/// A ring under churn.
struct Churn {
    ring: Network,
    rng: Rng,
    /// The number of nodes that have started.
    started: u32,
    outstanding: Vec<OutstandingLookup>,
    counts: LookupCounts,
}

impl Churn {
    fn build(seed: u64, rate: f64) -> Self {
        // Far more than the expected number of joins.
        let spare = (1.5 * rate * SPAN.as_secs_f64()) as u32 + 50;
        let peers = NODES + spare;
        let fields = format!("overlays.shortcut = false\nabsent = ['{NODES}-{}']", peers - 1);
        Self {
            ring: ring(seed, peers, 20, &fields),
            rng: Rng::new(seed, 0, "churn"),
            started: NODES,
            outstanding: Vec::new(),
            counts: LookupCounts::default(),
        }
    }

    /// Draws the time to the next event of a Poisson process with this rate per second.
    fn draw_interval(&mut self, rate: f64) -> Duration {
        let unit = (self.rng.next_u64() >> 11) as f64 / (1_u64 << 53) as f64;
        Duration::from_secs_f64(-libm::log(1.0 - unit) / rate)
    }

    fn run(mut self, rate: f64) -> LookupCounts {
        let mut now = Duration::ZERO;
        let mut next_lookup = Duration::ZERO;
        let mut next_join = self.draw_interval(rate);
        let mut next_failure = self.draw_interval(rate);
        while now < SPAN || !self.outstanding.is_empty() {
            let next = next_join.min(next_failure).min(next_lookup).min(now + STEP);
            self.ring.run_for(next - now);
            now = next;
            self.count_completed(now);
            if now == next_join {
                self.ring.start(PeerId(self.started));
                self.started += 1;
                next_join += self.draw_interval(rate);
            } else if now == next_failure {
                let live = self.ring.live();
                let node = self.rng.pick(&live).expect("at least one node is online");
                self.ring.crash(node.peer);
                next_failure += self.draw_interval(rate);
            } else if now == next_lookup {
                self.start_lookup(now);
                next_lookup =
                    if now < SPAN { now + self.draw_interval(1.0) } else { Duration::MAX };
            }
        }
        self.counts
    }

    fn start_lookup(&mut self, now: Duration) {
        let key = Id::random(&mut self.rng);
        let live = self.ring.live();
        let owner = owner(&live, key);
        let requester = self.rng.pick(&live).expect("at least one node is online").peer;
        let query = self.ring.look_up(requester, Dht::Chord, key);
        self.outstanding.push(OutstandingLookup { query, requester, key, owner, started_at: now });
    }

    /// Counts the lookups that have completed, and removes those whose requesting node has failed.
    fn count_completed(&mut self, now: Duration) {
        let Self { ring, outstanding, counts, .. } = self;
        outstanding.retain(|lookup| {
            let Some(answer) = ring.answer(lookup.query) else {
                let is_in_time = now - lookup.started_at < LOOKUP_TIME_MAX;
                let requester = lookup.requester;
                let has_failed = !ring.net().is_up(requester);
                assert!(
                    is_in_time || has_failed,
                    "a lookup by {requester:?} did not complete in {LOOKUP_TIME_MAX:?}"
                );
                return is_in_time && !has_failed;
            };
            let is_right = answer.begins_with(lookup.owner)
                || answer.begins_with(owner(&ring.live(), lookup.key));
            counts.answered += 1;
            counts.hops += u64::from(answer.cost.hops);
            counts.timeouts += u64::from(answer.cost.timeouts);
            counts.wrong += u64::from(!is_right);
            counts.paper_failures += u64::from(!is_right || answer.cost.timeouts > 0);
            false
        });
    }
}

#[test]
fn lookups_find_the_owner_and_meet_failed_nodes_about_as_often_as_published() {
    println!(
        "\n| rate | lookups | hops | published | paper's failures | interval | timeouts per \
         lookup | wrong |"
    );
    println!("|---|---|---|---|---|---|---|---|");
    let mut previous_high = 0.0;
    for rate in RATES {
        let mut all = LookupCounts::default();
        for seed in 0..NETWORKS * sample_multiplier() {
            let counts = Churn::build(seed, rate).run(rate);
            all.answered += counts.answered;
            all.hops += counts.hops;
            all.paper_failures += counts.paper_failures;
            all.timeouts += counts.timeouts;
            all.wrong += counts.wrong;
        }
        // 5k/500, where k is the number of nodes that fail within 30 seconds.
        let published = 5.0 * 30.0 * rate / f64::from(NODES);
        let interval =
            probability(all.paper_failures, all.answered, SIGNIFICANCE / RATES.len() as f64);
        let per_lookup = |sum: u64| sum as f64 / all.answered as f64;
        println!(
            "| {rate} | {} | {:.2} | {published:.4} | {:.4} | {} | {:.4} | {} |",
            all.answered,
            per_lookup(all.hops),
            per_lookup(all.paper_failures),
            show(interval),
            per_lookup(all.timeouts),
            all.wrong
        );
        assert!(
            interval.low > previous_high,
            "with more churn, lookups must meet more failed nodes: at rate {rate}, {interval:?}"
        );
        let is_near_published = interval.high > published / 2.0 && interval.low < published * 1.5;
        assert!(is_near_published, "rate {rate}: expected about {published}, got {interval:?}");
        // The paper assumes that a finger to a failed node is repaired after 30 seconds. Here, this
        // takes 16.25 seconds on average, and a lookup visits 5.3 nodes, including the owner:
        // 5.3 · 16.25 / 500 = 0.172.
        let derived = 0.172 * rate;
        let is_near_derived = interval.high > derived * 0.9 && interval.low < derived * 1.2;
        assert!(is_near_derived, "rate {rate}: expected about {derived}, got {interval:?}");
        assert!(
            all.wrong * 10_000 <= all.answered,
            "rate {rate}: {} of {} lookups returned a wrong result",
            all.wrong,
            all.answered
        );
        previous_high = interval.high;
    }
}
