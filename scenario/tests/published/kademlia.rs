//! Measures Kademlia (Maymounkov and Mazières 2002): the requests and steps of a lookup, the effect
//! of α and k, lookups after many nodes fail at once, and the preference for long-lived contacts.
//!
//! Networks are built through the protocol, with a delay of 50 ms between nodes. Random nodes look
//! up uniformly distributed keys. The hops of a lookup are the nodes on its path to the closest
//! node. Its steps are its duration divided by the round-trip time of 100 ms. Student's confidence
//! intervals cover the lookups in one network, not the variation between networks.

use std::time::Duration;

use synod_dht::content_routing::Dht;
use synod_dht::overlay::{Cost, Id};
use synod_machine::{PeerId, Rng, Time};
use synod_scenario::stats::{Interval, mean, moments};
use synod_sim::model::{Churn, ChurnEvent, Distribution, Span};

use crate::network::{Answer, Network};
use crate::{SIGNIFICANCE, sample_multiplier, show};

const SEED: u64 = 1;
/// The round-trip time between two nodes, in seconds.
const ROUND_TRIP: f64 = 0.1;

fn network(seed: u64, peers: u32, k: u8, alpha: u8) -> Network {
    let fields = format!(
        "overlays.kinds = ['kademlia']
        overlays.round = '1 h'
        overlays.timeout = '5 s'
        overlays.k = {k}
        overlays.alpha = {alpha}"
    );
    Network::of_table(seed, peers, &fields)
}

/// The number of lookups that have found the closest online node.
fn count_correct(network: &Network, answers: &[(Id, Answer)]) -> u64 {
    let live = network.live();
    let closest = |key| *live.iter().min_by_key(|node| node.id.xor(key)).expect("a node is up");
    answers.iter().filter(|(key, answer)| answer.begins_with(closest(*key))).count() as u64
}

fn lookups(network: &mut Network, count: u64) -> Vec<(Id, Answer)> {
    network.lookups(Dht::Kademlia, count as usize, Duration::from_millis(20))
}

/// The confidence interval of a mean cost per lookup.
fn mean_cost(answers: &[(Id, Answer)], significance: f64, cost: impl Fn(&Cost) -> u32) -> Interval {
    let figures: Vec<f64> =
        answers.iter().map(|(_, answer)| f64::from(cost(&answer.cost))).collect();
    mean(&figures, significance)
}

/// The confidence interval of the mean number of steps.
fn steps(answers: &[(Id, Answer)], significance: f64) -> Interval {
    let steps = answers.iter().map(|(_, answer)| answer.took.as_secs_f64() / ROUND_TRIP);
    mean(&Vec::from_iter(steps), significance)
}

/// The number of nodes, and the requests per lookup of other implementations: libp2p's kad 0.49 on
/// loopback with 50 and 100 nodes, and another simulator with 1,000.
const SIZES: [(u32, Interval); 3] = [
    (50, Interval { low: 22.0, high: 25.0 }),
    (100, Interval { low: 27.0, high: 29.0 }),
    (1_000, Interval { low: 24.9, high: 24.9 }),
];

/// Section 3: a lookup takes "log n + c" steps for some small c. The proof does not give this
/// constant. The base of the logarithm depends on the tables: with k-buckets, each step comes
/// closer by about log2 k bits. The test checks the bound with base 2 and c = 1, and that hops grow
/// by less than log2 of the growth in nodes. Our lookups send fewer requests than the other
/// implementations. They begin with the k closest contacts of a table that earlier lookups have
/// filled, and end as soon as the k closest nodes have responded, so almost all requests go to
/// these.
#[test]
fn lookups_send_little_more_than_k_requests_and_take_at_most_log2_n_plus_one_hops() {
    let significance = SIGNIFICANCE / (3 * SIZES.len()) as f64;
    let mut previous: Option<(u32, Interval)> = None;
    println!(
        "\n| peers | requests of other implementations | requests | hops | steps \
         |\n|---|---|---|---|---|"
    );
    for (peers, others) in SIZES {
        let mut network = network(SEED, peers, 20, 3);
        let count = 400 * sample_multiplier();
        let answers = lookups(&mut network, count);
        assert_eq!(count_correct(&network, &answers), count, "lookups must find the closest node");
        let requests = mean_cost(&answers, significance, |cost| cost.messages);
        let hops = mean_cost(&answers, significance, |cost| cost.hops);
        println!(
            "| {peers} | {} | {} | {} | {} |",
            show(others),
            show(requests),
            show(hops),
            show(steps(&answers, significance))
        );
        assert!(
            requests.low >= 19.0,
            "all k closest nodes except the node itself must be contacted: {requests:?}"
        );
        assert!(
            requests.high <= others.low,
            "lookups must not send more requests than other implementations: {requests:?}"
        );
        assert!(
            requests.low >= 0.65 * others.low,
            "lookups must not send far fewer requests than others: {requests:?}"
        );
        assert!(
            hops.high < libm::log2(f64::from(peers)) + 1.0,
            "too many hops with {peers} peers: {hops:?}"
        );
        if let Some((previous_peers, previous_hops)) = previous {
            let doublings = libm::log2(f64::from(peers / previous_peers));
            assert!(
                hops.high - previous_hops.low < doublings,
                "hops must grow by less than one per doubling: {previous_hops:?} with \
                 {previous_peers} peers, {hops:?} with {peers}"
            );
        }
        previous = Some((peers, hops));
    }
}

/// Section 2.3: of α concurrent requests, some turn out to be unnecessary, and the k closest nodes
/// must respond whatever α is. A larger α saves time only if requests time out (see the next test).
/// Without failures, even α = 1 contacts all of the k closest nodes at once as soon as a response
/// contains no closer node, which happens here after one or two steps.
#[test]
fn a_larger_alpha_or_k_needs_more_requests_and_a_larger_k_saves_hops() {
    const PEERS: u32 = 300;
    let significance = SIGNIFICANCE / 10.0;
    println!("\n| k | α | requests | hops | steps |\n|---|---|---|---|---|");
    let mut rows = Vec::new();
    for (k, alpha) in [(20, 1), (20, 3), (20, 10), (5, 3), (10, 3)] {
        let mut network = network(SEED, PEERS, k, alpha);
        // The paper assumes full buckets. A node refreshes a far one with only α contacts, and
        // leaves the rest to lookups, so a new network with α = 1 needs more requests, not fewer.
        lookups(&mut network, 10 * u64::from(PEERS));
        // α = 1 and α = 3 then differ little, which takes a large sample.
        let answers = lookups(&mut network, 3_000 * sample_multiplier());
        let requests = mean_cost(&answers, significance, |cost| cost.messages);
        let hops = mean_cost(&answers, significance, |cost| cost.hops);
        let steps = steps(&answers, significance);
        println!("| {k} | {alpha} | {} | {} | {} |", show(requests), show(hops), show(steps));
        rows.push((requests, hops, steps));
    }
    let [alpha_1, standard, alpha_10, k_5, k_10] = rows[..] else {
        unreachable!("the table has five rows")
    };
    assert!(
        alpha_1.0.high < standard.0.low && standard.0.high < alpha_10.0.low,
        "a larger α must need more requests"
    );
    assert!(
        k_5.0.high < k_10.0.low && k_10.0.high < standard.0.low,
        "a larger k must need more requests"
    );
    assert!(
        k_5.1.low > standard.1.high,
        "k = 20 must need fewer hops than k = 5, because responses are larger"
    );
}

/// There are no published figures to compare with. Section 2.2: if each node fails with the
/// probability p, all k contacts of a bucket fail with a probability of only p^k. Lookups therefore
/// still find the closest online node after half of all nodes have failed at once, before any
/// bucket is repaired. Each request to a failed node costs a timeout of 5 s; with a larger α, more
/// of these timeouts run at the same time.
#[test]
fn lookups_find_the_closest_online_node_after_half_of_the_nodes_fail_and_a_larger_alpha_saves_time()
{
    const PEERS: u32 = 400;
    let significance = SIGNIFICANCE / 15.0;
    println!(
        "\n| failed | α | found the closest node | requests | timeouts | seconds \
         |\n|---|---|---|---|---|---|"
    );
    let mut durations = Vec::new();
    for (percent, alpha) in [(10, 3), (30, 1), (30, 3), (30, 10), (50, 3)] {
        let mut network = network(SEED, PEERS, 20, alpha);
        let mut peers: Vec<PeerId> = network.net().peers().collect();
        Rng::new(SEED, percent, "failures").shuffle(&mut peers);
        for &peer in &peers[..(u64::from(PEERS) * percent / 100) as usize] {
            network.crash(peer);
        }
        let count = 200 * sample_multiplier();
        // All lookups run at once, so that none profits from what others learn.
        let answers = network.lookups(Dht::Kademlia, count as usize, Duration::ZERO);
        let correct = count_correct(&network, &answers);
        let requests = mean_cost(&answers, significance, |cost| cost.messages);
        let timeouts = mean_cost(&answers, significance, |cost| cost.timeouts);
        let seconds = steps(&answers, significance);
        let seconds = Interval { low: seconds.low * ROUND_TRIP, high: seconds.high * ROUND_TRIP };
        println!(
            "| {percent} % | {alpha} | {correct} of {count} | {} | {} | {} |",
            show(requests),
            show(timeouts),
            show(seconds)
        );
        assert_eq!(
            correct, count,
            "every lookup must find the closest node after {percent} % of the nodes fail"
        );
        assert!(timeouts.low > 0.0, "some requests must go to failed nodes");
        durations.push(seconds);
    }
    let alpha_1 = durations[1];
    let alpha_10 = durations[3];
    assert!(
        alpha_1.low > alpha_10.high,
        "α = 10 must take less time than α = 1: {alpha_10:?}, {alpha_1:?}"
    );
}

/// By section 2.2 and figure 1, the longer a node has been online, the longer it is likely to
/// remain, so contacts are replaced only when they fail. Online and offline times have a Pareto
/// distribution with shape 1.5; the paper's figure shows Gnutella sessions. The test checks the
/// consequence: contacts have been online longer than the average node, and more of them are still
/// online an hour later.
#[test]
fn contacts_have_been_online_longer_than_the_average_node_and_more_of_them_stay() {
    const PEERS: u32 = 150;
    let runs = 6 * sample_multiplier();
    let mut uptime_ratios = Vec::new();
    let mut stay_ratios = Vec::new();
    for seed in 0..runs {
        let (uptime_ratio, stay_ratio) = contact_advantage(seed, PEERS);
        uptime_ratios.push(uptime_ratio);
        stay_ratios.push(stay_ratio);
    }
    let uptime = mean(&uptime_ratios, SIGNIFICANCE / 2.0);
    let stay = mean(&stay_ratios, SIGNIFICANCE / 2.0);
    println!(
        "\nuptime of contacts relative to all nodes: {}; share online an hour later relative to \
         all nodes: {}",
        show(uptime),
        show(stay)
    );
    assert!(
        uptime.low > 1.0,
        "contacts must have longer uptimes than the average node: {uptime:?}"
    );
    assert!(stay.low > 1.0, "contacts must stay more often than the average node: {stay:?}");
}

/// Compares contacts with all nodes. Returns the ratio of the mean uptimes, and the ratio of the
/// shares that are still online an hour later.
fn contact_advantage(seed: u64, peers: u32) -> (f64, f64) {
    let distribution = |minutes: u64| Distribution::Pareto {
        scale: Span::from_millis(minutes * 60_000),
        shape: 1.5,
        most: None,
    };
    let churn = Churn { sessions: distribution(20), gaps: distribution(20) }
        .compile()
        .expect("the churn model is valid");
    // With k = 20, few buckets would become full in such a small network.
    let mut network = network(seed, peers, 5, 3);
    let start = network.net().now();
    let sampled_at = start + Duration::from_secs(4 * 3_600);
    let end = start + Duration::from_secs(5 * 3_600);
    let mut events: Vec<(Time, PeerId, ChurnEvent)> = Vec::new();
    for peer in network.net().peers() {
        let schedule = churn.process(start, Rng::new(seed, u64::from(peer.0), "churn"));
        if !schedule.starts_online() {
            events.push((start, peer, ChurnEvent::Down));
        }
        events
            .extend(schedule.take_while(|(at, _)| *at < end).map(|(at, event)| (at, peer, event)));
    }
    events.sort();
    let mut up_since = vec![Some(start); peers as usize];
    let mut contacts = Vec::new();
    let mut all = Vec::new();
    let mut uptime_ratio = 0.0;
    for (at, peer, event) in events {
        if at >= sampled_at && all.is_empty() {
            network.run_until(sampled_at);
            (contacts, all, uptime_ratio) = sample_contacts(&network, sampled_at, &up_since);
        }
        network.run_until(at);
        up_since[peer.0 as usize] = match event {
            ChurnEvent::Down => {
                network.crash(peer);
                None
            }
            ChurnEvent::Up => {
                network.start(peer);
                Some(at)
            }
        };
    }
    // A node that has left and returned did not stay.
    let stayed = |peers: &[PeerId]| {
        let stayed = peers
            .iter()
            .filter(|peer| up_since[peer.0 as usize].is_some_and(|since| since < sampled_at));
        stayed.count() as f64 / peers.len() as f64
    };
    (uptime_ratio, stayed(&contacts) / stayed(&all))
}

/// Returns the online contacts in full buckets, all online nodes, and the ratio of the mean uptimes
/// of these two groups. A node is a contact once for each full bucket that contains it.
fn sample_contacts(
    network: &Network,
    now: Time,
    up_since: &[Option<Time>],
) -> (Vec<PeerId>, Vec<PeerId>, f64) {
    let is_up = |peer: &PeerId| up_since[peer.0 as usize].is_some();
    let full = network
        .net()
        .peers()
        .filter_map(|peer| network.routing(peer)?.kademlia())
        .flat_map(|protocol| protocol.buckets())
        .filter(|bucket| bucket.contacts().len() == 5);
    let contacts: Vec<PeerId> = full
        .flat_map(|bucket| bucket.contacts())
        .map(|contact| contact.peer)
        .filter(is_up)
        .collect();
    let all: Vec<PeerId> = network.net().peers().filter(is_up).collect();
    let mean_age = |peers: &[PeerId]| {
        let ages: Vec<f64> = peers
            .iter()
            .filter_map(|peer| up_since[peer.0 as usize])
            .map(|since| now.since(since).as_secs_f64())
            .collect();
        moments(&ages).0
    };
    let ratio = mean_age(&contacts) / mean_age(&all);
    (contacts, all, ratio)
}
