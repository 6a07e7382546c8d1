use super::super::regions::tests::THREE_REGIONS;
use super::*;

/// One millisecond in nanoseconds.
const MILLI: u64 = 1_000_000;

fn links(text: &str) -> Links {
    toml::from_str(text).expect("the links parse")
}

fn three_regions(_: &str) -> Result<Atlas, ModelError> {
    Atlas::of_described(Regions::parse(THREE_REGIONS)?, &[])
}

fn compile(text: &str, seed: u64) -> LinkModel {
    links(text).compile_with(seed, three_regions).expect("the links are valid")
}

fn compile_error(text: &str) -> String {
    links(text).compile_with(0, three_regions).map(|_| ()).expect_err(text).to_string()
}

const fn end(peer: u32, region: u8) -> LinkEnd {
    LinkEnd { peer, region }
}

#[test]
fn with_a_constant_delay_all_messages_take_the_same_time() {
    let model = compile("delay = '50 ms'", 1);
    for random in [0, 1, u64::MAX] {
        assert_eq!(model.latency(end(1, 0), end(2, 0), random), 50 * MILLI);
    }
    assert_eq!(model.upload(0), None);
    assert_eq!(model.download(0), None);
    assert!(model.loss().is_never());
    assert!(model.duplicate().is_never());
    assert!(model.reorder().is_never());
    assert_eq!(model.assign_regions(3, &mut Rng::new(1, 0, "regions")), [0, 0, 0]);
    assert!(model.regions().is_none());
}

#[test]
fn a_link_has_a_constant_latency_that_is_equal_in_both_directions() {
    let text = "delay = { kind = 'log-normal', median = '50 ms', sigma = 0.5 }";
    let model = compile(text, 1);
    let latency = model.base_latency(end(1, 0), end(2, 0));
    assert_eq!(model.base_latency(end(1, 0), end(2, 0)), latency);
    assert_eq!(model.base_latency(end(2, 0), end(1, 0)), latency);
    assert_ne!(model.base_latency(end(1, 0), end(3, 0)), latency);
    assert_ne!(compile(text, 2).base_latency(end(1, 0), end(2, 0)), latency);
    let below = (0..10_000)
        .filter(|&peer| model.base_latency(end(peer, 0), end(10_000, 0)) < 50 * MILLI)
        .count();
    // Half of the 10,000 latencies are expected below the median. The tolerance is five standard
    // deviations of 50 each.
    assert!((4_750..5_250).contains(&below), "{below} of 10,000 latencies are below the median");
}

#[test]
fn jitter_is_added_for_each_message() {
    let model =
        compile("delay = '50 ms'\njitter = { kind = 'uniform', least = '0 s', most = '10 ms' }", 1);
    assert_eq!(model.base_latency(end(1, 0), end(2, 0)), 50 * MILLI);
    // The random number 2^63 selects the quantile 0.5, and 3 * 2^62 the quantile 0.75.
    assert_eq!(model.jitter(1 << 63), 5 * MILLI);
    assert_eq!(model.latency(end(1, 0), end(2, 0), 1 << 63), 55 * MILLI);
    assert_eq!(model.latency(end(1, 0), end(2, 0), 3 << 62), 57 * MILLI + MILLI / 2);
}

#[test]
fn delays_between_regions_have_the_published_mean() {
    let model = compile("regions = 'three.toml'", 1);
    // The mean delay in the data file is 100 ms, of which 5 ms are jitter.
    assert_eq!(model.base_latency(end(1, 0), end(2, 1)), 95 * MILLI);
    assert_eq!(model.base_latency(end(2, 1), end(1, 0)), 95 * MILLI);
    assert_eq!(model.base_latency(end(7, 2), end(9, 2)), 25 * MILLI + MILLI / 2);
    let count = 100_000;
    let sum: u64 =
        (0..count).map(|n| model.latency(end(1, 0), end(2, 1), CounterRng::at(1, 2, n))).sum();
    let mean = sum as f64 / count as f64 / MILLI as f64;
    // Five standard deviations of the mean are 5 * 5 ms / sqrt(100,000) = 0.08 ms.
    assert!((99.9..100.1).contains(&mean), "{mean}");
    assert_eq!(model.upload(1), Some(500_000));
    assert_eq!(model.download(2), Some(2_500_000));
    assert_eq!(
        model
            .assign_regions(10, &mut Rng::new(1, 0, "regions"))
            .iter()
            .filter(|&&region| region == 0)
            .count(),
        5
    );
}

#[test]
fn built_in_regions_need_no_file() {
    let model = links("regions = 'bitcoin'").compile(1).expect("the links are valid");
    // Half of the round trip of 119.3 ms, minus a mean jitter of 0.5 ms.
    assert_eq!(model.base_latency(end(1, 0), end(2, 1)), 59_150_000);
    assert_eq!(model.upload(4), Some(1_625_000));
}

#[test]
fn with_a_spread_latencies_differ_by_link_and_keep_their_mean() {
    let model = compile("regions = 'three.toml'\nspread = 0.3\njitter = '0 s'", 1);
    let count = 100_000;
    let latency_of = |peer| model.base_latency(end(peer, 0), end(count, 1));
    assert_ne!(latency_of(1), latency_of(2));
    let mean = (0..count).map(latency_of).sum::<u64>() as f64 / f64::from(count) / MILLI as f64;
    // The factor has a standard deviation of 0.31, so five standard deviations of the mean are
    // 5 * 0.31 * 100 ms / sqrt(100,000) = 0.5 ms.
    assert!((99.5..100.5).contains(&mean), "{mean}");
}

#[test]
fn jitter_above_the_mean_delay_leaves_a_latency_of_zero() {
    let model = compile("regions = 'three.toml'\njitter = '15 ms'", 1);
    assert_eq!(model.base_latency(end(1, 0), end(2, 0)), 0);
    assert_eq!(model.latency(end(1, 0), end(2, 0), 7), 15 * MILLI);
}

#[test]
fn bandwidths_of_the_scenario_override_those_of_the_regions() {
    let model = compile("regions = 'three.toml'\nupload = '1 MB/s'\ndownload = '2 MB/s'", 1);
    assert_eq!(model.upload(2), Some(1_000_000));
    assert_eq!(model.download(0), Some(2_000_000));
    let model = compile("delay = '1 ms'\nupload = '1 MB/s'", 1);
    assert_eq!(model.upload(0), Some(1_000_000));
    assert_eq!(model.download(0), None);
}

#[test]
fn probabilities_are_compiled() {
    let model = compile("delay = '1 ms'\nloss = 0.5\nduplicate = 1\nreorder = 0.25", 1);
    assert_eq!(model.loss(), Chance::new(0.5));
    assert_eq!(model.duplicate(), Chance::new(1.0));
    assert_eq!(model.reorder(), Chance::new(0.25));
}

#[test]
fn invalid_and_contradictory_fields_are_rejected() {
    let mistakes = [
        ("", "delay: expected exactly one of `delay` and `regions`, got neither"),
        (
            "delay = '1 s'\nregions = 'three.toml'",
            "delay: expected exactly one of `delay` and `regions`, got both",
        ),
        (
            "delay = { kind = 'exponential', mean = '0 s' }",
            "delay.mean: expected a duration above 0, got 0s",
        ),
        (
            "delay = '1 s'\nspread = 0.1",
            "spread: expected no value without `regions` (to vary `delay`, use a distribution), \
             got 0.1",
        ),
        ("regions = 'three.toml'\nspread = 3.0", "spread: expected a number from 0 to 2, got 3"),
        (
            "regions = 'three.toml'\njitter = { kind = 'pareto', scale = '1 ms', shape = 1 }",
            "jitter: expected a finite mean (a `shape` above 1, or a maximum in `most`), got an \
             infinite one",
        ),
        ("delay = '1 s'\nloss = 1.5", "loss: expected a probability from 0 to 1, got 1.5"),
        ("delay = '1 s'\nreorder = nan", "reorder: expected a probability from 0 to 1, got NaN"),
    ];
    for (text, message) in mistakes {
        assert_eq!(compile_error(text), message);
    }
    let unknown =
        toml::from_str::<Links>("dealy = '1 s'").map_err(|error| error.message().to_owned());
    assert!(unknown.is_err_and(|message| message.contains("unknown field `dealy`")));
}

#[test]
fn the_schema_describes_every_field() {
    let schema = schemars::schema_for!(Links).to_value();
    let properties = schema["properties"].as_object().expect("links have fields");
    assert_eq!(properties.len(), 12);
    for (name, property) in properties {
        assert!(property["description"].is_string(), "{name} must have a description");
    }
    assert_eq!(schema["additionalProperties"], false);
}
