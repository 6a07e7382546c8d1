//! Edge cases of samples, and a simulation of how often intervals and tests are wrong.

use synod_machine::Rng;

use super::*;

/// A record for each value, with seeds from 0. Each has `trials` of every kind.
fn records(metric: &str, values: &[f64], trials: u32) -> Vec<RunRecord> {
    let record = |(seed, value): (u64, &f64)| {
        let counts = ["asked", "attack_blocks", "attack_tries", "blocks_found"];
        let figures = counts.map(|name| (name, f64::from(trials))).into_iter();
        RunRecord {
            seed,
            figures: figures.chain([(metric, *value)]).map(|it| (it.0.to_owned(), it.1)).collect(),
            payments: vec![(0.0, None); trials as usize],
            ..RunRecord::default()
        }
    };
    (0..).zip(values).map(record).collect()
}

fn sample(metric: &str, values: &[f64], trials: u32) -> Sample {
    Sample::of(&records(metric, values, trials), metric)
}

fn paired(metric: &str, one: &[f64], other: &[f64], trials: u32) -> Contrast {
    let [one, other] = [one, other].map(|values| sample(metric, values, trials));
    Contrast::paired(&one, &other, Scale::Ratio)
}

#[test]
fn every_share_of_successes_has_the_interval_of_its_counts_when_runs_are_alike() {
    for metric in [
        "attack_success",
        "fork_rate",
        "refused_share",
        "revenue_share",
        "stale_rate",
        "success",
        "unconfirmed_share",
    ] {
        // None of ten trials, by Clopper and Pearson.
        for (values, trials) in [(&[0.0, 0.0][..], 5), (&[0.0], 10)] {
            let Estimate { low, high, .. } = sample(metric, values, trials).estimate(0.05);
            assert!(low == 0.0 && (high - 0.3085).abs() < 1e-4, "{metric}: {low} to {high}");
        }
    }
}

#[test]
fn intervals_of_shares_and_of_their_differences_stay_within_what_is_possible() {
    for metric in ["success", "load_top_share", "reward_distance", "wait_share"] {
        let Estimate { low, high, .. } = sample(metric, &[0.1, 0.9], 10).estimate(0.05);
        assert_eq!((low, high), (0.0, 1.0), "{metric}");
        let difference = paired(metric, &[0.1, 0.9], &[0.9, 0.1], 10).difference(0.05);
        assert_eq!((difference.low, difference.high), (-1.0, 1.0), "{metric}");
    }
}

#[test]
fn alike_runs_prove_a_difference_of_shares_only_with_enough_trials() {
    let few = paired("success", &[1.0; 3], &[0.9; 3], 10);
    assert!(few.p_value() > Some(0.2), "30 of 30 against 27 of 30");
    assert!(few.difference(0.05).low < 0.0);
    let many = paired("success", &[1.0; 3], &[0.9; 3], 1_000);
    assert!(many.p_value() < Some(1e-9) && many.difference(0.05).low > 0.08);
}

#[test]
fn constants_differ_unless_only_rounding_parts_them() {
    let [eight, nine] = [8.0, 9.0].map(|value| sample("votes", &[value; 2], 0));
    assert_eq!(Contrast::paired(&eight, &nine, Scale::Difference).p_value(), Some(0.0));
    assert_eq!(Contrast::unpaired(&eight, &nine).p_value(), Some(0.0));
    let rounded = paired("time", &[0.1 + 0.2; 3], &[0.3; 3], 0);
    assert_eq!((rounded.p_value(), rounded.is_tie()), (Some(1.0), true));
    assert_eq!(paired("time", &[1.0], &[2.0], 0).p_value(), None);
    assert_eq!(estimate(&[0.1; 3], 0.05), Estimate { mean: 0.1, low: 0.1, high: 0.1, runs: 3 });
}

/// Three searches that end between `knee` and 1.25 times that. `noise` parts their latencies.
fn capacity(knee: f64, noise: f64) -> Sample {
    let mut records = records("knee", &[knee; 3], 0);
    for record in &mut records {
        let latency = 1.0 + noise * record.seed as f64;
        record.curve = vec![(2.0 * knee, 9.0), (knee, latency), (1.25 * knee, 8.0)];
    }
    Sample::of(&records, "knee")
}

#[test]
fn capacities_differ_only_beyond_the_steps_of_their_searches() {
    let base = capacity(96.0, 0.1);
    assert_eq!(base.estimate(0.05), Estimate { mean: 96.0, low: 96.0, high: 120.0, runs: 3 });
    let against = |knee| Contrast::paired(&base, &capacity(knee, 0.1), Scale::Ratio);
    for close in [90.0, 96.0, 100.0, 120.0].map(against) {
        assert_eq!(close.p_value(), Some(1.0));
        let Estimate { low, high, .. } = close.difference(0.05);
        assert!(low <= 0.0 && high >= 0.0, "{low} to {high}");
    }
    for far in [60.0, 150.0].map(against) {
        assert!(far.p_value().is_some_and(|it| it < 0.001));
    }
}

#[test]
fn seeds_that_give_the_same_run_count_as_one() {
    assert_eq!(capacity(96.0, 0.0).estimate(0.05).runs, 1);
    let mut same = records("stale_rate", &[0.0; 5], 10);
    for record in &mut same {
        record.sent.entry("block".to_owned()).or_default().messages = 30;
    }
    let [one, five] = [&same[..1], &same[..]].map(|it| Sample::of(it, "stale_rate").estimate(0.05));
    assert_eq!(one, five);
}

/// A distribution of the values of runs.
struct Shape {
    name: &'static str,
    metric: &'static str,
    /// The trials of a run, for a share.
    trials: u32,
    mean: f64,
    draw: fn(&mut Rng) -> f64,
}

const SHAPES: [Shape; 7] = [
    Shape { name: "normal", metric: "time", trials: 0, mean: 10.0, draw: |rng| 10.0 + normal(rng) },
    // Log-normal, with a mean of e^0.5.
    Shape {
        name: "skewed",
        metric: "time",
        trials: 0,
        mean: 1.648_721,
        draw: |rng| normal(rng).exp(),
    },
    Shape { name: "constant", metric: "time", trials: 0, mean: 0.1, draw: |_| 0.1 },
    Shape {
        name: "rare, 1 trial",
        metric: "success",
        trials: 1,
        mean: 0.05,
        draw: |rng| binary(rng, 0.05),
    },
    Shape {
        name: "rare, 20 trials",
        metric: "success",
        trials: 20,
        mean: 0.05,
        draw: |rng| (0..20).map(|_| binary(rng, 0.05)).sum::<f64>() / 20.0,
    },
    Shape {
        name: "rare, no counts",
        metric: "depth",
        trials: 0,
        mean: 0.05,
        draw: |rng| binary(rng, 0.05),
    },
    Shape {
        name: "even, no counts",
        metric: "depth",
        trials: 0,
        mean: 0.5,
        draw: |rng| binary(rng, 0.5),
    },
];

/// Where false findings are not below 7.5 %: the shape, the runs, the procedure, and the per cent.
/// `docs/concepts/accuracy.md` has the same figures.
const EXCEPTIONS: [(&str, usize, &str, f64); 10] = [
    ("skewed", 2, "interval", 9.7),
    ("skewed", 5, "interval", 17.4),
    ("skewed", 30, "interval", 12.0),
    ("rare, no counts", 2, "interval", 90.5),
    ("rare, no counts", 5, "interval", 76.5),
    ("rare, no counts", 30, "interval", 21.8),
    ("even, no counts", 2, "interval", 50.8),
    ("even, no counts", 2, "verdict", 12.6),
    ("even, no counts", 2, "paired diff", 12.6),
    ("even, no counts", 2, "unpaired diff", 12.6),
];

/// Run with `--nocapture` to see all figures.
#[test]
fn false_findings_stay_below_7_5_per_cent_except_where_the_manual_says() {
    let mut exceptions = Vec::new();
    for (shape, runs) in SHAPES.iter().flat_map(|shape| [2, 5, 30].map(|runs| (shape, runs))) {
        let procedures = ["interval", "verdict", "paired diff", "unpaired diff"];
        for (procedure, percent) in procedures.into_iter().zip(false_findings(shape, runs)) {
            println!("{}, {runs} runs, {procedure}: {percent} %", shape.name);
            exceptions.extend((percent >= 7.5).then_some((shape.name, runs, procedure, percent)));
        }
    }
    assert_eq!(exceptions, EXCEPTIONS, "seed {SEED}");
}

/// How often, in per cent and at a stated 5 %, the interval misses the mean, and each of the three
/// tests tells two samples of the same shape apart.
fn false_findings(shape: &Shape, runs: usize) -> [f64; 4] {
    let mut rng = Rng::new(SEED, runs as u64, shape.name);
    let mut records = records(shape.metric, &vec![0.0; runs], shape.trials);
    let mut draw = || {
        for record in &mut records {
            *record.figures.get_mut(shape.metric).expect("it was set") = (shape.draw)(&mut rng);
        }
        Sample::of(&records, shape.metric)
    };
    let mut counts = [0_u32; 4];
    for _ in 0..EXPERIMENTS {
        let [one, other] = [draw(), draw()];
        let Estimate { low, high, .. } = one.estimate(0.05);
        let finds = |contrast: Contrast| contrast.p_value() <= Some(0.05);
        let findings = [
            !(low..=high).contains(&shape.mean),
            finds(Contrast::paired(&one, &other, Scale::Ratio)),
            finds(Contrast::paired(&one, &other, Scale::Difference)),
            finds(Contrast::unpaired(&one, &other)),
        ];
        counts.iter_mut().zip(findings).for_each(|(count, found)| *count += u32::from(found));
    }
    counts.map(|count| (1_000.0 * f64::from(count) / f64::from(EXPERIMENTS)).round() / 10.0)
}

const SEED: u64 = 1;
/// A figure near 5 % then has a standard error of 0.5 %.
const EXPERIMENTS: u32 = 2_000;

/// A number between 0 and 1, without both.
fn uniform(rng: &mut Rng) -> f64 {
    (rng.below(1 << 52) as f64 + 0.5) / (1_u64 << 52) as f64
}

/// By Box and Muller.
fn normal(rng: &mut Rng) -> f64 {
    (-2.0 * uniform(rng).ln()).sqrt() * (std::f64::consts::TAU * uniform(rng)).cos()
}

fn binary(rng: &mut Rng, probability: f64) -> f64 {
    f64::from(uniform(rng) < probability)
}
