//! The workload of a comparison, which is the same for all protocols: content, churn and queries.
//! This module also decides which results are valid.

use std::iter::Peekable;
use std::time::Duration;

use synod_machine::{PeerId, Rng, Time};

use super::super::search::{Content, SearchKind, Zipf};
use super::networks::{ReportedHolder, StoredCopy};
use super::{ComparisonConfig, ComparisonSettings, SPAN};

/// A query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Query {
    /// The time since the start of the script.
    pub(super) at: Duration,
    /// The querying peer.
    pub(super) peer: PeerId,
    /// The rank of the item.
    pub(super) item: usize,
}

/// An event of the script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ScriptEvent {
    Query(Query),
    Online(PeerId),
    Offline(PeerId),
}

/// The first valid result of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FirstHit {
    pub(super) hops: u32,
    pub(super) took: Duration,
}

/// The content, the churn and the queries of a run. Times count from the start of the script, when
/// all peers are online.
#[derive(Debug)]
pub(super) struct Script {
    pub(super) settings: ComparisonSettings,
    pub(super) content: Content,
    /// The time at which the queries start.
    pub(super) queries_start: Duration,
    pub(super) queries: Vec<Query>,
    /// By peer: the times at which it leaves, returns, leaves, and so on.
    churn: Vec<Vec<Duration>>,
    /// By rank: the peers that have the item.
    holders: Vec<Vec<PeerId>>,
}

/// If there is churn, the queries start this long after the script. The peers that are offline by
/// then leave one after the other within this time, so that hash tables can repair themselves as
/// usual.
const DEPARTURE_TIME: Duration = Duration::from_secs(900);
/// The time that remains for results after the last query.
const RESPONSE_TIME: Duration = Duration::from_secs(60);
/// The maximum number of random peers that are tried in order to find one that can send a query.
const DRAWS_MAX: u32 = 1_000;

impl Script {
    pub(super) fn draw(config: &ComparisonConfig, settings: ComparisonSettings) -> Self {
        let content = config.search_config(SearchKind::Flood).content();
        let mut holders = vec![Vec::new(); config.things];
        for (peer, ranks) in (0..).zip(&content.holdings) {
            ranks.iter().for_each(|rank| holders[*rank as usize].push(PeerId(peer)));
        }
        let queries_start = config.churn.as_ref().map_or(Duration::ZERO, |_| DEPARTURE_TIME);
        let mut churn = churn_times(config, queries_start);
        if settings.stable_servers {
            settings.servers().for_each(|server| churn[server.0 as usize].clear());
        }
        let mut script =
            Self { settings, content, queries_start, queries: Vec::new(), churn, holders };
        script.draw_queries(config);
        script
    }

    fn draw_queries(&mut self, config: &ComparisonConfig) {
        let popularity = Zipf::new(config.things, config.popularity);
        let mut rng = Rng::new(config.seed, 0, "questions");
        let first_client = 1 + u32::from(self.settings.replicas);
        let interval = (SPAN - RESPONSE_TIME) / config.queries;
        for index in 0..config.queries {
            let at = self.queries_start + interval / 2 + interval * index;
            let item = popularity.draw(&mut rng);
            let mut candidates = (0..DRAWS_MAX).filter_map(|_| {
                let peer =
                    PeerId(first_client + rng.below(u64::from(config.peers - first_client)) as u32);
                (self.is_online(peer, at) && !self.holders[item].contains(&peer)).then_some(peer)
            });
            let Some(peer) = candidates.next() else { continue };
            if self.holders[item].iter().any(|holder| self.is_online(*holder, at)) {
                self.queries.push(Query { at, peer, item });
            }
        }
    }

    fn is_online(&self, peer: PeerId, at: Duration) -> bool {
        let event_count = self.churn[peer.0 as usize].partition_point(|event_at| *event_at <= at);
        event_count.is_multiple_of(2)
    }

    /// All copies of all items.
    pub(super) fn copies(&self) -> impl Iterator<Item = StoredCopy> + '_ {
        let copy_of = |item| move |&holder: &PeerId| StoredCopy { holder, item };
        self.holders
            .iter()
            .enumerate()
            .flat_map(move |(item, holders)| holders.iter().map(copy_of(item)))
    }

    /// All events, ordered by time.
    pub(super) fn events(&self) -> Peekable<impl Iterator<Item = (Duration, ScriptEvent)> + use<>> {
        let mut events: Vec<(Duration, ScriptEvent)> =
            self.queries.iter().map(|query| (query.at, ScriptEvent::Query(*query))).collect();
        for (peer, times) in (0..).map(PeerId).zip(&self.churn) {
            let alternating =
                [ScriptEvent::Offline(peer), ScriptEvent::Online(peer)].into_iter().cycle();
            events.extend(times.iter().copied().zip(alternating));
        }
        events.sort_by_key(|(at, _)| *at);
        events.into_iter().peekable()
    }

    /// The total online time of all peers during the queries.
    pub(super) fn online_time(&self) -> Duration {
        let queries_start = self.queries_start;
        let queries_end = self.queries_start + SPAN;
        let online_time_of_peer = |times: &Vec<Duration>| {
            let ends = times.iter().copied().chain([queries_end]);
            let mut is_online = true;
            let mut since = Duration::ZERO;
            let mut online_time = Duration::ZERO;
            for at in ends {
                if is_online {
                    online_time += at.clamp(queries_start, queries_end)
                        - since.clamp(queries_start, queries_end);
                }
                is_online = !is_online;
                since = at;
            }
            online_time
        };
        self.churn.iter().map(online_time_of_peer).sum()
    }

    /// The first valid result of each successful query. A result is valid if it names a peer that
    /// has the item and is online at that moment. `script_start` is when the script started, and
    /// `results` lists the reported holders by query, in order of arrival.
    pub(super) fn first_hits(
        &self,
        script_start: Time,
        results: &[Vec<ReportedHolder>],
    ) -> Vec<FirstHit> {
        assert_eq!(results.len(), self.queries.len(), "every query must have been sent");
        let first_hit = |(query, results): (&Query, &Vec<ReportedHolder>)| {
            let is_valid = |result: &&ReportedHolder| {
                self.is_online(result.holder, result.at.since(script_start))
                    && self.holders[query.item].contains(&result.holder)
            };
            let first = results.iter().find(is_valid)?;
            Some(FirstHit { hops: first.hops, took: first.at.since(script_start + query.at) })
        };
        self.queries.iter().zip(results).filter_map(first_hit).collect()
    }
}

/// By peer: the times at which it leaves and returns, until the queries end. See [`Script::churn`].
fn churn_times(config: &ComparisonConfig, queries_start: Duration) -> Vec<Vec<Duration>> {
    let Some(churn) = &config.churn else { return vec![Vec::new(); config.peers as usize] };
    let model = churn.compile().expect("the churn model has been checked");
    let times_of_peer = |peer: u32| {
        if peer == 0 {
            return Vec::new();
        }
        let mut rng = Rng::new(config.seed, u64::from(peer), "parting");
        let schedule = model
            .process(Time::ZERO + queries_start, Rng::new(config.seed, u64::from(peer), "churn"));
        let departure = Duration::from_nanos(rng.below(queries_start.as_nanos() as u64));
        let early_departure = (!schedule.starts_online()).then_some(departure);
        let times = schedule.map(|(at, _)| at.since(Time::ZERO));
        early_departure
            .into_iter()
            .chain(times.take_while(|at| *at < queries_start + SPAN))
            .collect()
    };
    (0..config.peers).map(times_of_peer).collect()
}

#[cfg(test)]
mod tests {
    use synod_sim::model::{Churn, Distribution, Span};

    use super::super::Mode;
    use super::*;

    const fn secs(secs: u64) -> Duration {
        Duration::from_secs(secs)
    }

    fn draw(config: &ComparisonConfig) -> Script {
        Script::draw(config, ComparisonSettings::default())
    }

    fn config_with_churn(mode: Mode) -> ComparisonConfig {
        let exponential = |mean_secs: u64| Distribution::Exponential {
            mean: Span::from_millis(mean_secs * 1_000),
        };
        let churn = Some(Churn { sessions: exponential(1_800), gaps: exponential(600) });
        ComparisonConfig { churn, ..ComparisonConfig::new(mode, 100, 400, 3) }
    }

    /// Peers 0 and 1 have the only item. Peer 1 is offline from second 1,000 to 1,060. Peer 2 sends
    /// two queries for the item, and leaves at second 4,000.
    fn script() -> Script {
        let query = |at| Query { at: secs(at), peer: PeerId(2), item: 0 };
        Script {
            settings: ComparisonSettings::default(),
            content: Content { things: Vec::new(), holdings: Vec::new() },
            queries_start: secs(900),
            queries: vec![query(950), query(1_010)],
            churn: vec![vec![], vec![secs(1_000), secs(1_060)], vec![secs(4_000)]],
            holders: vec![vec![PeerId(0), PeerId(1)]],
        }
    }

    #[test]
    fn a_result_is_valid_if_it_names_an_online_holder() {
        let script_start = Time::from_secs(50);
        let result = |at_millis, holder, hops| ReportedHolder {
            at: script_start + Duration::from_millis(at_millis),
            holder: PeerId(holder),
            hops,
        };
        // The queries are sent at 950,000 and 1,010,000 ms.
        let first_hits = |first: Vec<ReportedHolder>, second: Vec<ReportedHolder>| {
            script().first_hits(script_start, &[first, second])
        };
        let hit = |hops, millis| FirstHit { hops, took: Duration::from_millis(millis) };
        assert_eq!(first_hits(vec![], vec![]), []);
        assert_eq!(first_hits(vec![result(950_200, 1, 4)], vec![]), [hit(4, 200)]);
        assert_eq!(
            first_hits(vec![result(950_200, 2, 4)], vec![]),
            [],
            "peer 2 does not have the item"
        );
        assert_eq!(first_hits(vec![], vec![result(1_010_200, 1, 4)]), [], "peer 1 is offline");
        assert_eq!(
            first_hits(vec![], vec![result(1_060_000, 1, 4)]),
            [hit(4, 50_000)],
            "peer 1 has returned"
        );
        let results =
            vec![result(1_010_200, 1, 4), result(1_010_300, 0, 5), result(1_010_400, 0, 1)];
        assert_eq!(first_hits(vec![result(950_001, 0, 1)], results), [hit(1, 1), hit(5, 300)]);
    }

    #[test]
    fn online_time_is_counted_during_the_queries() {
        // Queries last from second 900 to 4,500. Peer 0 is online all the time, peer 1 except for a
        // minute, and peer 2 for 3,100 s.
        assert_eq!(script().online_time(), secs(3_600 + 3_540 + 3_100));
    }

    #[test]
    fn events_are_ordered_and_peers_leave_and_return_alternately() {
        let [first, second] = script().queries[..] else {
            panic!("the script must have two queries")
        };
        let events: Vec<_> = script().events().map(|(at, event)| (at.as_secs(), event)).collect();
        let expected = [
            (950, ScriptEvent::Query(first)),
            (1_000, ScriptEvent::Offline(PeerId(1))),
            (1_010, ScriptEvent::Query(second)),
            (1_060, ScriptEvent::Online(PeerId(1))),
            (4_000, ScriptEvent::Offline(PeerId(2))),
        ];
        assert_eq!(events, expected);
    }

    #[test]
    fn all_overlays_get_the_same_queries_and_every_query_can_succeed() {
        let script = draw(&config_with_churn(Mode::Chord));
        assert!((350..=400).contains(&script.queries.len()), "{} queries", script.queries.len());
        for query in &script.queries {
            let holders = &script.holders[query.item];
            assert!(script.is_online(query.peer, query.at), "{query:?}");
            assert!(!holders.contains(&query.peer), "{query:?}");
            assert!(holders.iter().any(|holder| script.is_online(*holder, query.at)), "{query:?}");
        }
        assert!(script.churn[0].is_empty(), "peer 0 must stay online");
        assert!(
            script.queries.iter().all(|query| query.peer > PeerId(3)),
            "servers must not send queries"
        );
        for mode in Mode::ALL {
            let other = draw(&config_with_churn(mode));
            assert_eq!(
                (&other.queries, &other.churn, &other.holders),
                (&script.queries, &script.churn, &script.holders)
            );
        }
        // Peers are online for three quarters of the time on average. The mean session is half as
        // long as the run, so this fraction varies: five standard deviations are 0.2.
        let online_fraction = script.online_time().as_secs_f64() / (100.0 * SPAN.as_secs_f64());
        assert!((online_fraction - 0.75).abs() < 0.2, "{online_fraction}");
    }

    #[test]
    fn about_a_quarter_of_the_peers_are_offline_from_the_first_query_to_the_last() {
        let script = draw(&config_with_churn(Mode::Chord));
        let online_count = |at| (0..100).filter(|peer| script.is_online(PeerId(*peer), at)).count();
        assert_eq!(
            online_count(Duration::ZERO),
            100,
            "all peers must be online when the script starts"
        );
        // A quarter of the peers are offline. Five standard deviations of 100 draws are 22.
        for at in
            [script.queries_start, script.queries_start + SPAN / 2, script.queries_start + SPAN]
        {
            assert!(
                (53..=97).contains(&online_count(at)),
                "{} peers are online at {at:?}",
                online_count(at)
            );
        }
    }

    #[test]
    fn queries_follow_the_popularity_of_items() {
        let queries_for_top_item = |popularity| {
            let config = ComparisonConfig {
                popularity,
                things: 10,
                queries: 2_000,
                ..ComparisonConfig::new(Mode::Chord, 400, 0, 1)
            };
            draw(&config).queries.iter().filter(|query| query.item == 0).count() as i64
        };
        // Item 0 gets a tenth of the 2,000 queries if all ten items are equally popular. By Zipf's
        // law it is the most popular item, and gets 1 / 2.929 of them (2.929 = 1 + 1/2 + … + 1/10).
        // Five standard deviations are 67 and 106 queries.
        let uniform = queries_for_top_item(0.0);
        let zipf = queries_for_top_item(1.0);
        assert!((uniform - 200).abs() < 67, "{uniform}");
        assert!((zipf - 683).abs() < 106, "{zipf}");
    }

    #[test]
    fn each_copy_is_listed_once() {
        let script = script();
        let copies: Vec<(PeerId, usize)> =
            script.copies().map(|copy| (copy.holder, copy.item)).collect();
        assert_eq!(copies, [(PeerId(0), 0), (PeerId(1), 0)]);
        let drawn = draw(&config_with_churn(Mode::Flood));
        let copy_count: usize = drawn.content.holdings.iter().map(Vec::len).sum();
        assert_eq!(drawn.copies().count(), copy_count);
    }
}
