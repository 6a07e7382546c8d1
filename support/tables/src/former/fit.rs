//! How well the name of a column fitted a role, by the words that it has.

use crate::latencies::LATENCY_WORDS;
use crate::names::{has_word, is_in, unit_in, words};
use crate::number::nanos_per;

/// From worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fit {
    /// It names something else, as `rank` does for a stake.
    Other,
    Unknown,
    /// It has a word for the role, but names something else, as `Self Stake` does.
    Doubtful,
    Weak,
    Likely,
    Known,
    /// The name of the role itself.
    Exact,
}

/// For the source of a link, which is end 0, or for its target.
pub(super) fn end(name: &str, end: usize) -> Fit {
    let names = ["from|origin|sender|source|src|u", "dest|destination|dst|receiver|target|to|v"];
    let beginnings = [["source", "src", "fromnode"], ["target", "dst", "tonode"]];
    let first = words(name).into_iter().next().unwrap_or_default();
    let begins_so = beginnings[end].iter().any(|beginning| first.starts_with(beginning));
    first_of([
        (Fit::Exact, is_in(name, names[end])),
        (Fit::Known, begins_so || (first.len() > 1 && is_in(&first, names[end]))),
    ])
}

pub(super) fn latency(name: &str) -> Fit {
    let others = "age|bandwidth|bps|count|date|dev|deviation|distance|epoch|errors|gbit|gbps|hops|\
        id|index|interval|jitter|kbit|kbps|km|latitude|lon|longitude|loss|lost|mbit|mbps|mdev|\
        miles|num|percent|port|price|rank|received|sd|sent|seq|std|stddev|stdev|temperature|\
        throughput|timeout|timestamp|ts|ttl|uptime|var|variance";
    let has_unit = unit_in(name).is_some();
    let is_method = has_word(name, "bytes|n|packets|probes|samples|size")
        && (!has_unit || name.contains("/s") || has_word(name, "per"));
    let has_percentile = words(name).iter().any(|word| {
        word.strip_prefix('p').is_some_and(|rank| rank != "50" && rank.parse::<u16>().is_ok())
    });
    first_of([
        (Fit::Other, has_word(name, others) || is_method),
        (Fit::Weak, has_word(name, "best|max|maximum|min|minimum|worst") || has_percentile),
        (Fit::Known, has_word(name, LATENCY_WORDS)),
        (Fit::Likely, has_word(name, "average|avg|mean|median|p50") || has_unit),
    ])
}

pub(super) fn time(name: &str) -> Fit {
    let times = "arrival|arrivals|at|epoch|offset|submitted|t|time|times|timestamp|ts|unix";
    let others = "count|cpu|duration|execution|latency|per|processing|rate|response|rtt|service|\
        tps|wait|waiting|zone";
    let others_alone = "amount|block|bytes|fee|gas|height|id|index|no|nonce|nr|number|port|price|\
        quantity|rank|seq|size|stake|user|volume|weight";
    let words = words(name);
    let is_plain = |word: &String| is_in(word, times) || word == "in" || nanos_per(word).is_some();
    let is_unit = matches!(&words[..], [word] if nanos_per(word).is_some());
    first_of([
        (Fit::Exact, is_in(name, "time")),
        (Fit::Known, has_word(name, times) && words.iter().all(is_plain)),
        (Fit::Doubtful, has_word(name, times) && has_word(name, others)),
        (Fit::Other, has_word(name, others) || name == "#"),
        (Fit::Likely, has_word(name, times)),
        (Fit::Weak, is_unit || has_word(name, "date|datetime|elapsed")),
        (Fit::Other, has_word(name, others_alone) && unit_in(name).is_none()),
    ])
}

pub(super) fn names_rates(name: &str) -> bool {
    let plain = "1|arrival|arrivals|avg|in|load|mean|offered|ops|per|rate|req|request|requests|s|\
        sec|second|target|throughput|transaction|transactions|tx|txn|txns|txs";
    let is_per_second =
        (name.contains('/') || has_word(name, "per")) && has_word(name, "s|sec|second");
    let is_rate = is_per_second || has_word(name, "rate|throughput");
    has_word(name, "qps|rps|tps") || (is_rate && has_only_words(name, plain))
}

pub(super) fn stake(name: &str) -> Fit {
    let plain = "activated|active|amount|bonded|effective|power|stake|staked|stakes|tokens|total|\
        validator|voting|weight|weights";
    let others = "24h|30d|7d|accounts|age|apr|apy|change|commission|cumulative|deactivating|\
        delegators|delta|fee|fees|id|inactive|index|limit|max|min|minimum|nominators|pending|rank|\
        reward|rewards|stakers|unbonding|uptime|yield";
    let others_alone = "block|blocks|count|date|delay|epoch|height|jitter|latency|ms|no|nr|num|\
        number|own|ping|port|pos|position|price|rate|rtt|score|seconds|self|slot|time|timestamp|\
        version|year";
    let is_plain = has_only_words(name.split(['(', '[']).next().unwrap_or_default(), plain);
    let has_stake = has_word(name, "bonded|power|stake|staked|stakes|tokens|weight|weights");
    first_of([
        (Fit::Exact, is_in(name, "stake")),
        (Fit::Other, has_word(name, others) || words(name) == ["stake", "count"] || name == "#"),
        (Fit::Doubtful, has_stake && has_word(name, "own|self")),
        (Fit::Known, is_plain && names_stakes(name)),
        (Fit::Likely, is_plain && has_stake),
        (Fit::Weak, has_stake),
        (Fit::Other, has_word(name, others_alone)),
    ])
}

pub(super) fn names_stakes(name: &str) -> bool {
    is_in(name, "stakes|weights")
        || (words(name).len() <= 3 && has_word(name, "power|stake|tokens|weight"))
}

/// The fit of the first rule that applies.
fn first_of<const RULES: usize>(rules: [(Fit, bool); RULES]) -> Fit {
    rules.into_iter().find(|(_, applies)| *applies).map_or(Fit::Unknown, |(fit, _)| fit)
}

fn has_only_words(name: &str, list: &str) -> bool {
    words(name).iter().all(|word| is_in(word, list))
}
