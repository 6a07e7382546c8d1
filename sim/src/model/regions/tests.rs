use super::*;

/// A data file with three invented regions and round numbers.
pub(in crate::model) const THREE_REGIONS: &str = r#"
name = "three"
source = "made up"
latency-is = "one-way"
latency-ms = [[10, 100, 200], [100, 20, 300], [200, 300, 30.5]]
jitter = { kind = "exponential", mean = "5 ms" }

[[regions]]
name = "north"
share = 0.5
upload = "8 Mbit/s"
download = "80 Mbit/s"

[[regions]]
name = "south"
share = 0.3
upload = "4 Mbit/s"
download = "40 Mbit/s"

[[regions]]
name = "east"
share = 0.2
upload = "2 Mbit/s"
download = "20 Mbit/s"
"#;

fn three_regions() -> Regions {
    Regions::parse(THREE_REGIONS).expect("the data file is valid")
}

/// The number of nodes that are assigned to each region.
fn counts(regions: &Regions, peers: u32, seed: u64) -> Vec<usize> {
    let assigned = regions.assign(peers, &mut Rng::new(seed, 0, "regions"));
    (0..regions.regions.len())
        .map(|index| assigned.iter().filter(|&&region| usize::from(region) == index).count())
        .collect()
}

#[test]
fn a_data_file_can_be_read_and_written() {
    let regions = three_regions();
    assert_eq!(regions.regions[1].name, "south");
    assert_eq!(regions.regions[1].upload.bytes_per_sec(), 500_000);
    let text = toml::to_string(&regions).expect("regions can be written");
    assert_eq!(Regions::parse(&text), Ok(regions));
}

#[test]
fn round_trips_are_halved() {
    let mut regions = three_regions();
    assert_eq!(regions.mean_latency(0, 1), Span::from_millis(100));
    assert_eq!(regions.mean_latency(2, 2), Span::from_nanos(30_500_000));
    regions.latency_is = LatencyKind::RoundTrip;
    assert_eq!(regions.mean_latency(0, 1), Span::from_millis(50));
}

#[test]
fn both_directions_of_a_measured_latency_get_their_mean() {
    let text = THREE_REGIONS.replacen("[[10, 100, 200], [100,", "[[10, 100.2, 200], [100.6,", 1);
    let regions = Regions::parse(&text).expect("measurements need not be symmetric");
    assert_eq!(regions.mean_latency(0, 1), Span::from_nanos(100_400_000));
    assert_eq!(regions.mean_latency(1, 0), regions.mean_latency(0, 1));
}

#[test]
fn each_region_gets_its_share_of_the_peers() {
    assert_eq!(counts(&three_regions(), 10_000, 1), [5_000, 3_000, 2_000]);
    // The exact shares are 3.5, 2.1 and 1.4. The seventh node goes to the largest remainder.
    assert_eq!(counts(&three_regions(), 7, 1), [4, 2, 1]);
    assert_eq!(counts(&three_regions(), 1, 1), [1, 0, 0]);
    assert_eq!(counts(&three_regions(), 0, 1), [0, 0, 0]);
    for peers in 0..500 {
        assert_eq!(counts(&three_regions(), peers, 1).iter().sum::<usize>(), peers as usize);
    }
}

#[test]
fn rounded_shares_are_normalised() {
    let mut regions = three_regions();
    regions.regions[0].share = 0.4991;
    assert_eq!(regions.check(), Ok(()));
    assert_eq!(counts(&regions, 1_000_000, 1), [499_550, 300_270, 200_180]);
}

#[test]
fn the_seed_determines_the_region_of_each_peer() {
    let assign = |seed| three_regions().assign(100, &mut Rng::new(seed, 0, "regions"));
    assert_eq!(assign(1), assign(1));
    assert_ne!(assign(1), assign(2));
    assert!(!assign(1).is_sorted(), "the peers must not be sorted by region");
}

#[test]
fn invalid_data_files_are_rejected_with_the_field() {
    let mistakes = [
        (
            "share = 0.5",
            "share = 0.4",
            "share: expected shares that add up to 1 over all regions, got 0.9000",
        ),
        ("share = 0.5", "share = 1.5", "north.share: expected a number from 0 to 1, got 1.5"),
        (
            "[[10, 100, 200]",
            "[[10, 100]",
            "latency-ms: expected 3 rows of 3 numbers, one for each region, got rows of [2, 3, 3]",
        ),
        (
            "[[10, 100, 200]",
            "[[10, 126, 200]",
            "latency-ms[0][1]: expected about 100, as in the other direction, got 126",
        ),
        ("[[10,", "[[-1,", "latency-ms[0][0]: expected from 0 to 60000, got -1"),
        ("[[10,", "[[nan,", "latency-ms[0][0]: expected from 0 to 60000, got NaN"),
        ("mean = \"5 ms\"", "mean = \"0 ms\"", "jitter.mean: expected a duration above 0, got 0s"),
    ];
    for (valid, invalid, message) in mistakes {
        let text = THREE_REGIONS.replacen(valid, invalid, 1);
        assert_eq!(
            Regions::parse(&text).map_err(|error| error.to_string()),
            Err(message.to_owned())
        );
    }
    let unknown = Regions::parse(&THREE_REGIONS.replacen("source", "sauce", 1))
        .map_err(|error| error.to_string());
    assert!(unknown.is_err_and(|message| message.contains("unknown field `sauce`")));
    let none = Regions { regions: vec![], latency_ms: vec![], ..three_regions() };
    let message = "regions: expected from 1 to 255 regions, got 0";
    assert_eq!(none.check().map_err(|error| error.to_string()), Err(message.to_owned()));
}

#[test]
fn bitcoins_peers_have_the_published_distribution() {
    let bitcoin = Regions::builtin("bitcoin").expect("the regions are built in");
    let names: Vec<_> = bitcoin.regions.iter().map(|region| region.name.as_str()).collect();
    assert_eq!(names, ["europe", "north-america", "asia", "oceania", "south-america"]);
    let sum: f64 = bitcoin.regions.iter().map(|region| region.share).sum();
    assert!((sum - 1.0).abs() < 1e-9, "the shares must add up to 1, not {sum}");
    // With the number of nodes that Bitnodes counted, each region has the published number of
    // nodes.
    assert_eq!(counts(&bitcoin, 7_670, 1), [4_272, 2_544, 567, 156, 131]);
}

#[test]
fn bitcoins_latencies_are_plausible() {
    let bitcoin = Regions::builtin("bitcoin").expect("the regions are built in");
    assert_eq!(bitcoin.latency_is, LatencyKind::RoundTrip);
    for from in 0..5 {
        for to in 0..5 {
            assert_eq!(bitcoin.mean_latency(from, to), bitcoin.mean_latency(to, from));
            // Every latency is far above the mean jitter of 0.5 ms.
            assert!(bitcoin.mean_latency(from, to) >= Span::from_millis(9), "from {from} to {to}");
        }
    }
    // Europe to North America has a round trip of 119.3 ms.
    assert_eq!(bitcoin.mean_latency(0, 1), Span::from_nanos(59_650_000));
}
