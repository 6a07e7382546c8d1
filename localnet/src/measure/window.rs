//! Measures a chain of real peers within a window of wall time.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use synod_consensus::engine::{About, Makers};
use synod_experiment::grid::Window;
use synod_experiment::knee::carried_per_second;
use synod_experiment::summary::{Better, MetricSpec};
use synod_node::api::client::Client;
use synod_scenario::config::Scenario;
use synod_scenario::energy::{EnergyModel, Usage};
use synod_scenario::measure::traffic_figures;
use tokio::sync::{Notify, watch};

use super::Options;
use super::costs::Counters;
use super::experiment::{Measured, cpu_seconds, difference, memory_peak_mean};
use super::layout::{self, Layout};
use super::scenario::{TREE_DEPTH, create_network, height, load, sample, start};
use crate::error::LocalnetError;
use crate::load::{LoadProgress, LoadReport};
use crate::network::Network;

/// All figures. Those that the simulator also reports have the same meaning, except that all
/// latencies are the client's. `wire_bytes_per_payment` also includes other traffic of the sockets.
pub(super) const METRICS: [MetricSpec; 29] = [
    MetricSpec {
        name: "payments_per_second",
        unit: "1/s",
        better: Better::More,
        about: "payments carried: those that were confirmed within the window, per second",
    },
    MetricSpec {
        name: "offered_per_second",
        unit: "1/s",
        better: Better::Neither,
        about: "the window's payments that were accepted, per second of the time that this took",
    },
    MetricSpec {
        name: "unconfirmed_share",
        unit: "",
        better: Better::Less,
        about: "the share of the window's payments that were not confirmed by the end",
    },
    MetricSpec {
        name: "latency_mean",
        unit: "s",
        better: Better::Less,
        about: "mean time from when a payment was due until the client saw it committed",
    },
    MetricSpec {
        name: "latency_p50",
        unit: "s",
        better: Better::Less,
        about: "median time from when a payment was due until the client saw it committed",
    },
    MetricSpec {
        name: "latency_p95",
        unit: "s",
        better: Better::Less,
        about: "95th percentile of the time from when a payment was due until the client saw it \
                committed",
    },
    MetricSpec {
        name: "latency_p99",
        unit: "s",
        better: Better::Less,
        about: "99th percentile of the time from when a payment was due until the client saw it \
                committed",
    },
    MetricSpec {
        name: "latency_max",
        unit: "s",
        better: Better::Less,
        about: "longest time from when a payment was due until the client saw it committed",
    },
    MetricSpec {
        name: "messages_per_payment",
        unit: "",
        better: Better::Less,
        about: "messages sent by all peers per confirmed payment",
    },
    MetricSpec {
        name: "bytes_per_payment",
        unit: "B",
        better: Better::Less,
        about: "bytes of all messages, without framing, per confirmed payment",
    },
    MetricSpec {
        name: "wire_bytes_per_payment",
        unit: "B",
        better: Better::Less,
        about: "bytes sent by all sockets per confirmed payment",
    },
    MetricSpec {
        name: "messages_per_block",
        unit: "",
        better: Better::Less,
        about: "messages sent by all peers per block of the chain",
    },
    MetricSpec {
        name: "votes_per_block",
        unit: "",
        better: Better::Less,
        about: "proposals and votes sent by all validators per block of the chain",
    },
    MetricSpec {
        name: "bytes_per_block",
        unit: "B",
        better: Better::Less,
        about: "bytes of all messages, without framing, per block of the chain",
    },
    MetricSpec {
        name: "bytes_per_peer_second",
        unit: "B/s",
        better: Better::Less,
        about: "bytes sent by a peer per second",
    },
    MetricSpec {
        name: "blocks_per_second",
        unit: "1/s",
        better: Better::Neither,
        about: "blocks of the chain within the window, per second",
    },
    MetricSpec {
        name: "payments_per_block",
        unit: "",
        better: Better::Neither,
        about: "payments confirmed per block of the chain",
    },
    MetricSpec {
        name: "stale_rate",
        unit: "",
        better: Better::Less,
        about: "the share of the first peer's blocks that are not on its chain",
    },
    MetricSpec {
        name: "signatures_made_per_payment",
        unit: "",
        better: Better::Less,
        about: "signatures made by all peers per confirmed payment, without the payer's own",
    },
    MetricSpec {
        name: "signatures_checked_per_payment",
        unit: "",
        better: Better::Less,
        about: "signatures verified by all peers per confirmed payment, singly or in batches",
    },
    MetricSpec {
        name: "cpu_cores_per_peer",
        unit: "",
        better: Better::Less,
        about: "processor cores used by a peer, on average; miners hash at a toy rate",
    },
    MetricSpec {
        name: "memory_peak",
        unit: "B",
        better: Better::Less,
        about: "the peak memory of a peer, on average",
    },
    MetricSpec {
        name: "client_latency_mean",
        unit: "s",
        better: Better::Less,
        about: "mean time from when a payment was due until the client saw it committed",
    },
    MetricSpec {
        name: "client_latency_p50",
        unit: "s",
        better: Better::Less,
        about: "median time from when a payment was due until the client saw it committed",
    },
    MetricSpec {
        name: "client_latency_p99",
        unit: "s",
        better: Better::Less,
        about: "99th percentile of the time from when a payment was due until the client saw it \
                committed",
    },
    MetricSpec {
        name: "blocks_found",
        unit: "",
        better: Better::Neither,
        about: "blocks that the first peer received within the window, on its chain or not",
    },
    MetricSpec {
        name: "cpu_seconds_per_payment",
        unit: "s",
        better: Better::Less,
        about: "processor time of all peers per confirmed payment; miners hash at a toy rate",
    },
    MetricSpec {
        name: "joules_per_payment",
        unit: "J",
        better: Better::Less,
        about: "energy of mining, processor time and traffic per confirmed payment, by the energy \
                model",
    },
    MetricSpec {
        name: "payments_accepted",
        unit: "",
        better: Better::Neither,
        about: "the window's payments that were accepted",
    },
];

/// Runs a scenario with a seed, and with payments at another rate if one is given. Its processes
/// end when this function returns or the calling thread ends.
pub(super) async fn measure(
    scenario: &Scenario,
    seed: u64,
    rate: Option<f64>,
    window: Window,
    energy: &EnergyModel,
    options: &Options,
) -> Result<Measured, LocalnetError> {
    let no_files = |name: &str| {
        Err(std::io::Error::other(format!("an experiment cannot read files such as `{name}`")))
    };
    let invalid =
        |error| LocalnetError::InvalidRequest { message: format!("{}: {error}", scenario.name) };
    let mut plan = scenario.run_plan(seed, no_files).map_err(invalid)?;
    plan.load.rate = rate.unwrap_or(plan.load.rate);
    let layout = Layout::windowed(scenario, &plan, layout::gossip_of(scenario)?)?;
    let observed = create_network(&layout, options)?.stop_after(async |network| {
        start(network, &layout, &mut |_| {}).await?;
        observe(network, &layout, window).await
    });
    let mining_rate =
        if plan.chain.about().makers() == Makers::Miners { plan.hash_rate } else { 0.0 };
    Ok(observed.await?.measured(f64::from(scenario.peers), plan.chain.about(), mining_rate, energy))
}

/// The state of a network at one end of the window.
struct Sample {
    counters: Counters,
    height: u64,
    cpu_seconds: f64,
}

/// What happened within the window.
struct Observed {
    from: Sample,
    to: Sample,
    report: Option<LoadReport>,
    /// The number of confirmed payments each time that it grew, with the seconds since the window
    /// began.
    confirmed: Vec<(f64, u64)>,
    memory_peak: Option<f64>,
}

/// Submits payments through the warm-up and the window.
async fn observe(
    network: &Network,
    layout: &Layout,
    window: Window,
) -> Result<Observed, LocalnetError> {
    let clients: Vec<Client> =
        (0..network.peers().len()).map(|index| network.client(index)).collect();
    let warm_up = window.warm_up.duration();
    let span = window.duration.duration();
    let settle = window.settle.duration();
    // Keep the sender alive: without a sender, the load would stop at once.
    let (_stop_sender, stop) = watch::channel(false);
    if layout.rate > 0.0 && !warm_up.is_zero() {
        load(network, layout, (warm_up, Duration::ZERO), stop.clone(), |_| {}).await?;
    } else {
        tokio::time::sleep(warm_up).await;
    }
    let origin = Instant::now();
    let has_begun = Notify::new();
    let take_sample = async || -> Result<Sample, LocalnetError> {
        let counters = sample(network, &clients, origin).await?;
        Ok(Sample { counters, height: height(network).await?, cpu_seconds: cpu_seconds(network) })
    };
    let counting = async {
        has_begun.notified().await;
        let (from, ()) = tokio::join!(take_sample(), tokio::time::sleep(span));
        Ok((from?, take_sample().await?))
    };
    let mut began_at = None;
    let mut confirmed = Vec::new();
    // A load first splits coins for its clients. The window begins with its first payment.
    let on_progress = |progress: LoadProgress| {
        has_begun.notify_one();
        let at = began_at.get_or_insert_with(Instant::now).elapsed();
        if at <= span && progress.confirmed > confirmed.last().map_or(0, |(_, count)| *count) {
            confirmed.push((at.as_secs_f64(), progress.confirmed));
        }
    };
    let paying = async {
        if layout.rate == 0.0 {
            has_begun.notify_one();
            return Ok(None);
        }
        load(network, layout, (span, settle), stop, on_progress).await.map(Some)
    };
    let (report, (from, to)) = tokio::try_join!(paying, counting)?;
    Ok(Observed { from, to, report, confirmed, memory_peak: memory_peak_mean(network) })
}

impl Observed {
    /// `mining_rate` is the network's hash rate as a multiple of the model's.
    fn measured(
        &self,
        peers: f64,
        engine: &About,
        mining_rate: f64,
        energy: &EnergyModel,
    ) -> Measured {
        let from = &self.from.counters;
        let to = &self.to.counters;
        let seconds = to.at - from.at;
        let cpu_seconds = self.to.cpu_seconds - self.from.cpu_seconds;
        let sent = difference(&from.sent, &to.sent);
        let messages = sent.values().map(|count| count.messages).sum::<u64>() as f64;
        let bytes = sent.values().map(|count| count.bytes).sum::<u64>() as f64;
        let votes = engine
            .votes
            .iter()
            .filter_map(|kind| sent.get(*kind))
            .map(|count| count.messages)
            .sum::<u64>() as f64;
        let wire_bytes =
            to.wire_bytes.zip(from.wire_bytes).map_or(0, |(to, from)| to - from) as f64;
        let blocks = self.to.height.saturating_sub(self.from.height) as f64;
        // A peer reports only the last `TREE_DEPTH` heights of its block tree, so a longer chain
        // has no stale rate.
        let found = if self.to.height <= u64::from(TREE_DEPTH) {
            to.blocks.saturating_sub(from.blocks)
        } else {
            0
        } as f64;
        let paid =
            self.report.as_ref().map_or(0, |report| report.confirmed + report.unknown_confirmed)
                as f64;
        let joules =
            energy.joules(Usage { mining_seconds: mining_rate * seconds, cpu_seconds, bytes });
        let mut ratios = vec![
            ("messages_per_payment", messages, paid),
            ("bytes_per_payment", bytes, paid),
            ("wire_bytes_per_payment", wire_bytes, paid),
            ("messages_per_block", messages, blocks),
            ("votes_per_block", votes, if votes > 0.0 { blocks } else { 0.0 }),
            ("bytes_per_block", bytes, blocks),
            ("bytes_per_peer_second", bytes, seconds * peers),
            ("blocks_per_second", blocks, seconds),
            ("blocks_found", found, found.min(1.0)),
            ("payments_per_block", paid, blocks),
            // Blocks from before the window can become stale within it, so the difference may be
            // negative.
            ("stale_rate", (found - blocks).max(0.0), found),
            (
                "signatures_made_per_payment",
                to.signatures.made.saturating_sub(from.signatures.made) as f64,
                paid,
            ),
            (
                "signatures_checked_per_payment",
                to.signatures.checked.saturating_sub(from.signatures.checked) as f64,
                paid,
            ),
            ("cpu_cores_per_peer", cpu_seconds, seconds * peers),
            ("cpu_seconds_per_payment", cpu_seconds, paid),
            ("joules_per_payment", joules, paid),
        ];
        let mut figures = BTreeMap::from_iter(self.memory_peak.map(|peak| ("memory_peak", peak)));
        if let Some(report) = &self.report {
            let accepted = report.accepted as f64;
            let span = report.duration_ms as f64 / 1_000.0;
            figures.insert("payments_per_second", carried_per_second(&self.confirmed, span));
            figures.insert("offered_per_second", report.accepted_rate);
            figures.insert("payments_accepted", accepted);
            ratios.push((
                "unconfirmed_share",
                (accepted - report.confirmed as f64).max(0.0),
                accepted,
            ));
            figures.extend(latencies(report));
        }
        figures.extend(
            ratios
                .into_iter()
                .filter(|(_, _, whole)| *whole > 0.0)
                .map(|(name, part, whole)| (name, part / whole)),
        );
        let by_kind = sent.iter().map(|(kind, count)| (kind.as_str(), *count));
        figures.extend(traffic_figures(engine, by_kind, paid));
        Measured { figures, sent, cpu_seconds }
    }
}

fn latencies(report: &LoadReport) -> impl Iterator<Item = (&'static str, f64)> {
    let latencies = report.confirmation;
    let all = [
        ("latency_mean", latencies.mean_ms),
        ("latency_p50", latencies.p50_ms),
        ("latency_p95", latencies.p95_ms),
        ("latency_p99", latencies.p99_ms),
        ("latency_max", latencies.max_ms),
        ("client_latency_mean", latencies.mean_ms),
        ("client_latency_p50", latencies.p50_ms),
        ("client_latency_p99", latencies.p99_ms),
    ];
    all.into_iter()
        .filter(move |_| latencies.count > 0)
        .map(|(name, millis)| (name, millis / 1_000.0))
}
