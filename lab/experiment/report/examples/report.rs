//! Writes a report with made-up data, for `scripts/suites/reports` and for manual checks. Usage:
//! `cargo run -p synod-report --example report OUT.html
//! [SUFFIX]`. SUFFIX is appended to every name, to test special characters.

use std::collections::BTreeMap;

use synod_experiment::summary::{
    Answer, Axis, Better, CellSummary, Estimate, Growth, Metric, Platform, RunFailure, Summary,
};
use synod_report::page;

const PEERS: [u32; 5] = [50, 100, 200, 500, 1000];
const GOSSIPS: [&str; 3] = ["mesh", "flood", "rumour & pull"];
const LOSSES: [&str; 2] = ["0", "0.05"];

fn main() {
    let mut arguments = std::env::args().skip(1);
    let Some(out) = arguments.next() else {
        eprintln!("usage: report OUT.html [SUFFIX]");
        std::process::exit(2);
    };
    let suffix = arguments.next().unwrap_or_default();
    let runs = [
        (format!("simulated (made up){suffix}"), summary(Platform::Simulated, &suffix)),
        (format!("real (made up){suffix}"), summary(Platform::Real, &suffix)),
    ];
    if let Err(error) = std::fs::write(&out, page(&runs)) {
        eprintln!("{out}: {error}");
        std::process::exit(1);
    }
}

/// A summary with values from simple formulas. A sine adds some variation, so that the lines look
/// like measured ones.
fn summary(place: Platform, suffix: &str) -> Summary {
    let name = |text: &str| format!("{text}{suffix}");
    let (penalty, peers_max) = match place {
        Platform::Real => (1.15, 200),
        Platform::Simulated => (1.0, 1000),
    };
    let peers: Vec<u32> = PEERS.into_iter().filter(|peers| *peers <= peers_max).collect();
    let mut cells = Vec::new();
    for &peer_count in &peers {
        for (gossip_index, gossip) in GOSSIPS.into_iter().enumerate() {
            for (loss_index, loss) in LOSSES.into_iter().enumerate() {
                let size = f64::from(peer_count);
                let variation = 1.0
                    + 0.06 * (size * 0.37 + gossip_index as f64 * 1.7 + loss_index as f64).sin();
                let delay_factor = penalty * variation * (1.0 + 0.4 * loss_index as f64);
                let delay = size.log2() * [60.0, 42.0, 95.0][gossip_index];
                let copies = [6.2, size * 0.5, 3.1][gossip_index];
                let missed =
                    1e-4 * (1.0 + loss_index as f64 * 30.0) * [1.0, 0.1, 8.0][gossip_index];
                let mut figures = BTreeMap::from([
                    (name("delay_p50_ms"), estimate(delay * delay_factor, 0.05)),
                    (name("copies_per_message"), estimate(copies * penalty * variation, 0.03)),
                    (name("missed_share"), estimate(missed * variation, 0.4)),
                ]);
                if matches!(place, Platform::Real) {
                    figures.insert(name("memory_mb"), estimate(31.0 * variation, 0.02));
                }
                let failed = u32::from(peer_count == 1000 && gossip == "flood");
                cells.push(CellSummary {
                    latencies: Vec::new(),
                    values: vec![peer_count.to_string(), name(gossip), loss.into()],
                    runs: 5 - failed,
                    failed,
                    figures,
                    simulated: BTreeMap::new(),
                    unmeasured: BTreeMap::new(),
                    curve: Vec::new(),
                    carried: Vec::new(),
                    explanations: Vec::new(),
                    timeline: None,
                });
            }
        }
    }
    Summary {
        name: name("Made-up sample"),
        about: name(
            "Made-up values for gossip in networks with < 1001 nodes, to show what a report looks \
             like. Nothing was measured.",
        ),
        place,
        repetitions: 5,
        doubt: 0.05,
        answer: answer(&name),
        axes: vec![
            Axis {
                name: name("peers"),
                values: peers.iter().map(u32::to_string).collect(),
                unit: String::new(),
            },
            Axis { name: name("gossip"), values: GOSSIPS.map(name).to_vec(), unit: String::new() },
            Axis {
                name: name("loss"),
                values: LOSSES.map(String::from).to_vec(),
                unit: String::new(),
            },
        ],
        metrics: metrics(&name),
        growths: growths(&name),
        doublings: Vec::new(),
        failures: failures(place, &name),
        cells,
    }
}

/// Asks for figures with curves and with dots.
fn answer(name: &impl Fn(&str) -> String) -> Answer {
    let plots = |axis| ["delay_p50_ms", "copies_per_message"].map(|it| (name(it), name(axis)));
    Answer {
        compared: Some(name("gossip")),
        reference: vec!["100".into(), name(GOSSIPS[0]), LOSSES[0].into()],
        plots: ["peers", "gossip"].map(plots).concat(),
        ..Answer::default()
    }
}

fn estimate(mean: f64, spread: f64) -> Estimate {
    Estimate { mean, low: mean * (1.0 - spread), high: mean * (1.0 + spread), runs: 5 }
}

fn metrics(name: &impl Fn(&str) -> String) -> Vec<Metric> {
    let metric = |text, unit, about, better| Metric::new(&name(text), unit, &name(about), better);
    vec![
        metric(
            "delay_p50_ms",
            "ms",
            "The time until half of the nodes have a message.",
            Better::Less,
        ),
        metric(
            "copies_per_message",
            "",
            "The number of times that a node receives a message.",
            Better::Less,
        ),
        metric(
            "missed_share",
            "",
            "The share of nodes that never receive a message.",
            Better::Less,
        ),
        metric(
            "memory_mb",
            "MB",
            "The memory of a process. Only for real processes.",
            Better::Less,
        ),
    ]
}

fn growths(name: &impl Fn(&str) -> String) -> Vec<Growth> {
    let exponents = [
        ("copies_per_message", "mesh", 0.01, Some(0.0)),
        ("copies_per_message", "flood", 1.02, Some(1.0)),
        ("delay_p50_ms", "mesh", 0.19, None),
    ];
    let growth = |(metric, gossip, exponent, theory): (&str, &str, f64, Option<f64>)| Growth {
        metric: name(metric),
        axis: name("peers"),
        at: vec![name(gossip), "0".into()],
        over: Vec::new(),
        exponent,
        low: exponent - 0.015,
        high: exponent + 0.015,
        theory,
    };
    exponents.map(growth).to_vec()
}

fn failures(place: Platform, name: &impl Fn(&str) -> String) -> Vec<RunFailure> {
    match place {
        Platform::Real => Vec::new(),
        Platform::Simulated => LOSSES
            .into_iter()
            .enumerate()
            .map(|(index, loss)| RunFailure {
                cell: vec!["1000".into(), name("flood"), loss.into()],
                seed: 41 + index as u64,
                reason: name("more than 2^24 events within one second of virtual time"),
            })
            .collect(),
    }
}
