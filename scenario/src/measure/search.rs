//! The figures of searches, on both backends.

use crate::log::searches::Comparison;
use crate::metrics::{ChainMetric, Figure, Figures, SearchMetric};

impl Figures {
    /// The figures of a comparison of searches.
    pub fn of_searches(comparison: &Comparison) -> Self {
        let metrics = SearchMetric::ALL.iter().filter(|it| it.is_of_comparisons());
        metrics.map(|&metric| (metric, figure(metric, comparison))).collect()
    }

    /// Adds the searches of a scenario to the figures of its chain. Of these, a network without a
    /// chain keeps only its traffic.
    pub fn add_searches(&mut self, comparison: &Comparison, has_chain: bool) {
        if !has_chain {
            let traffic = ChainMetric::BytesPerPeerSecond;
            *self = Self::from_iter([(traffic, self.get(traffic))]);
        }
        for &metric in SearchMetric::ALL.iter().filter(|it| it.is_of_scenarios()) {
            self.set(metric, figure(metric, comparison));
        }
        if has_chain {
            let reason = "the traffic of the chain is not told from that of the overlays";
            self.set(SearchMetric::UpkeepMessagesPerPeerSecond, Err(reason));
            self.set(SearchMetric::UpkeepBytesPerPeerSecond, Err(reason));
        }
    }
}

fn figure(metric: SearchMetric, Comparison { figures, searches, .. }: &Comparison) -> Figure {
    use SearchMetric as M;
    let per_search = |value: f64| if figures.asked > 0 { Ok(value) } else { Err(NONE_ASKED) };
    let latency = figures.latency.as_ref().ok_or(NONE_FOUND);
    let theory = searches.theory.ok_or("the overlay has no formula");
    let superpeers = searches.superpeers.ok_or("the overlay has no superpeers");
    let censorship = searches.censorship.ok_or("the scenario has no censorship");
    let attack =
        censorship.and_then(|it| (it.sybils > 0).then_some(it).ok_or("there are no Sybils"));
    let alarms = |count: u64, inspections: u64| match inspections {
        0 => Err("no node has tested such a key; `overlays.detection` makes Kademlia do so"),
        _ => Ok(count as f64 / inspections as f64),
    };
    match metric {
        M::Asked => Ok(figures.asked as f64),
        M::Success => per_search(figures.success),
        M::Hops => figures.hops.ok_or(NONE_FOUND),
        M::LatencyP50 | M::SearchLatencyP50 => Ok(latency?.p50_ms / 1_000.0),
        M::LatencyP95 | M::SearchLatencyP95 => Ok(latency?.p95_ms / 1_000.0),
        M::LatencyP99 | M::SearchLatencyP99 => Ok(latency?.p99_ms / 1_000.0),
        M::MessagesPerQuestion => per_search(figures.messages_per_question),
        M::BytesPerQuestion => per_search(figures.bytes_per_question),
        M::LoadMean => Ok(figures.load.mean),
        M::LoadMaxOverMean => Ok(figures.load.max_over_mean),
        M::LoadTopShare => Ok(figures.load.top_share),
        M::UpkeepMessagesPerPeerSecond => Ok(figures.upkeep_messages_per_peer_s),
        M::UpkeepBytesPerPeerSecond => Ok(figures.upkeep_bytes_per_peer_s),
        M::PublishMessagesPerCopy => {
            figures.publish_messages_per_copy.ok_or("no publishing of a record was counted")
        }
        M::BusiestPerQuestion => per_search(searches.busiest),
        M::CacheMessagesPerQuestion => per_search(searches.cache_messages),
        M::MessagesPerQuestionTheory => Ok(theory?.messages),
        M::HopsTheory => Ok(theory?.hops),
        M::BusiestPerQuestionTheory => Ok(theory?.busiest),
        M::Superpeers => Ok(superpeers?.count.into()),
        M::SuperpeersTheory => Ok(superpeers?.needed),
        M::LeavesMean => Ok(superpeers?.leaves_mean),
        M::LeavesMax => Ok(superpeers?.leaves_max.into()),
        M::Detection => {
            let attack = attack?;
            // A search that tests nothing has missed the attack.
            alarms(attack.detected, if attack.inspected > 0 { figures.asked } else { 0 })
        }
        M::FalseAlarms => alarms(censorship?.false_alarms, censorship?.clean),
        M::SybilTries => Ok(censorship?.tries as f64),
        M::SizeEstimate => censorship?.network_size.ok_or("the nodes have no defences"),
        M::MessagesPerQuestionSimulated
        | M::HopsSimulated
        | M::SuccessSimulated
        | M::LatencyP50Simulated
        | M::UpkeepMessagesPerPeerSecondSimulated => {
            Err("only real searches have a simulation beside them")
        }
    }
}

const NONE_ASKED: &str = "no search was made";
const NONE_FOUND: &str = "no search succeeded";

#[cfg(test)]
mod tests {
    use synod_dht::OverlayKind;

    use synod_machine::Time;

    use super::*;
    use crate::measure::{MeasureParams, Measurement};
    use crate::overlay::compare::{self, ComparisonConfig, ComparisonSettings};
    use crate::{Scenario, ScenarioPlan, Watch};

    fn measure(plan: ScenarioPlan) -> Figures {
        measurement(plan).figures
    }

    fn measurement(plan: ScenarioPlan) -> Measurement {
        let params = MeasureParams::between(Time::ZERO, plan.stop.time);
        let run = Measurement::of_window(plan, &params, &mut |_| Watch::GoOn);
        run.expect("no invariant is violated").expect("it is not stopped").0
    }

    #[test]
    fn a_comparison_has_the_figures_of_the_scenario_that_it_stands_for() {
        let config = ComparisonConfig::new(OverlayKind::Index, 10, 20, 1);
        let settings = ComparisonSettings::default();
        let comparison = compare::run(&config, settings, &|| false).expect("it is not stopped");
        let figures = measure(compare::plan(&compare::scenario(&config, settings), None, false));
        for &metric in SearchMetric::ALL.iter().filter(|it| it.is_of_scenarios()) {
            assert_eq!(figures.get(metric), figure(metric, &comparison), "{metric:?}");
        }
        assert_eq!(figures.get(SearchMetric::Success), Ok(1.0));
        assert!(figures.get(ChainMetric::PaymentsPerSecond).is_err());
    }

    #[test]
    fn a_search_in_kademlia_is_not_charged_for_its_cache_writes() {
        let scenario = Scenario::parse(
            "name = 'caching'
            peers = 400
            topology = { kind = 'random-regular', degree = 4 }
            links.delay = '50 ms'
            chain.enabled = false
            overlays = { kinds = ['kademlia'], replicas = 3, doubling = '10 s' }
            searches = { count = 500, from = '5 min', shared = '3 min' }
            stop.time = '6 min'",
        );
        let plan = scenario.expect("it is valid").draw_in(1, ".".as_ref()).expect("it is valid");
        let run = measurement(plan);
        let figure = |metric: SearchMetric| run.figures.get(metric).expect("it is measured");
        let total = |metric| (figure(metric) * figure(SearchMetric::Asked)).round() as u64;
        // Only searches send these kinds.
        let kinds = ["kad_find_value", "kad_values", "content_ask", "content_have"];
        let sent: u64 = kinds.iter().map(|kind| run.sent[*kind].messages).sum();
        assert_eq!(total(SearchMetric::MessagesPerQuestion), sent);
        // About four requests to nodes, three to holders, and their answers.
        let messages = figure(SearchMetric::MessagesPerQuestion);
        assert!((13.0..15.0).contains(&messages), "{messages}");
        let cache_messages = figure(SearchMetric::CacheMessagesPerQuestion);
        assert!((11.0..15.0).contains(&cache_messages), "{cache_messages}");
    }

    #[test]
    fn byzantine_nodes_make_no_searches() {
        // All nodes are linked and have most items, so only a saboteur's own flood could fail.
        let scenario = Scenario::parse(
            "name = 'sabotage'
            peers = 20
            topology.kind = 'complete'
            links.delay = '10 ms'
            chain.enabled = false
            overlays.kinds = ['flood']
            actions = [{ at = '20 s', do = 'turn', peers = ['0-4'], behaviour = 'sabotage' }]
            stop.time = '60 s'
            [searches]
            count = 40
            from = '30 s'
            copies = 300
            free-riders = 0.0
            popularity = 0.0",
        );
        let plan = scenario.expect("it is valid").draw_in(1, ".".as_ref()).expect("it is valid");
        assert_eq!(measure(plan).get(SearchMetric::Success), Ok(1.0));
    }

    #[test]
    fn searches_in_two_overlays_are_measured_together_and_beside_the_chain() {
        let scenario = Scenario::parse(
            "name = 'both'
            peers = 10
            topology.kind = 'complete'
            links.delay = '10 ms'
            chain.block-time = '5 s'
            overlays.kinds = ['flood', 'kademlia']
            searches = { count = 20, from = '30 s' }
            stop.time = '60 s'",
        );
        let plan = scenario.expect("it is valid").draw_in(1, ".".as_ref()).expect("it is valid");
        let figures = measure(plan);
        assert!(figures.get(SearchMetric::Asked).is_ok_and(|count| count > 10.0));
        assert!(figures.get(SearchMetric::SearchLatencyP50).is_ok_and(|time| time >= 0.02));
        assert!(figures.get(ChainMetric::BlocksFound).is_ok_and(|count| count > 0.0));
        assert!(figures.get(SearchMetric::UpkeepBytesPerPeerSecond).is_err());
        assert!(!figures.values().contains_key("latency_p50"), "there are no transactions");
    }
}
