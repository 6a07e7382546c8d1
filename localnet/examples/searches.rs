//! Measures the success and the cost of searches in every mode on real nodes, over time: under a
//! load of transactions, and with silent or hostile nodes. `scripts/measure/searches` runs it.
//!
//! In each round an honest node shares a new file, and other honest nodes search for random files
//! of all rounds so far.

use std::path::PathBuf;
use std::process::{ExitCode, Stdio};
use std::time::{Duration, Instant};

use clap::Parser;
use futures::future::join_all;
use nix::sys::signal::Signal;
use synod_localnet::LocalnetError;
use synod_localnet::nodes::network::Network;
use synod_localnet::nodes::reach::ReachablePeer;
use synod_localnet::search::content::{self, SearchResult};
use synod_localnet::search::overlays::wait_published;
use synod_localnet::setup::settings::Settings;
use synod_machine::Rng;
use synod_node::api::types::{FindMode, FindQuestion, FindRequest, NewItem};
use synod_node::config::{DhtKind, SABOTEUR, SearchKind};
use synod_sim::model::Span;

/// Measure the success and the cost of searches in every mode on real nodes.
#[derive(Debug, Parser)]
#[command(name = "scripts/measure/searches")]
#[command(after_help = "\
Example:
  scripts/measure/searches --nodes 20 --rate 50 --rounds 6 --round 10m     # an hour under load
  scripts/measure/searches --nodes 100 --hostile 10")]
struct Options {
    /// The number of nodes
    #[arg(long, value_name = "N", default_value_t = 20)]
    nodes: usize,
    /// The number of nodes that sabotage the overlays
    #[arg(long, value_name = "N", default_value_t = 0)]
    hostile: usize,
    /// The number of nodes that are suspended after the files of the first round have been
    /// published
    #[arg(long, value_name = "N", default_value_t = 0)]
    silent: usize,
    /// The number of transactions per second
    #[arg(long, default_value_t = 0)]
    rate: u32,
    /// The number of rounds
    #[arg(long, value_name = "N", default_value_t = 1)]
    rounds: u32,
    /// The time from the beginning of one round to that of the next
    #[arg(long, value_name = "TIME", default_value = "1m")]
    round: Span,
    /// The number of searches of each mode in a round
    #[arg(long, value_name = "N", default_value_t = 30)]
    searches: usize,
    /// The seed of the choice of nodes and files
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// The program to test
    #[arg(long, value_name = "FILE")]
    program: PathBuf,
}

/// The number of files that are shared in each round, each by one node.
const FILES: usize = 10;
/// The time limit for all nodes to start and connect.
const START_MAX: Duration = Duration::from_secs(120);
/// The time that nodes have to publish new files. Under load, they are never done with publishing.
const PUBLISHING_TIME: Duration = Duration::from_secs(5);

#[tokio::main]
async fn main() -> ExitCode {
    let options = Options::parse();
    if options.hostile + options.silent + 2 > options.nodes {
        eprintln!("error: at least two of the {} nodes must be honest", options.nodes);
        return ExitCode::from(2);
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    // The first node is the index, so the last ones are faulty.
    let hostile =
        (options.nodes - options.hostile..options.nodes).map(|index| format!("peer{}", index + 1));
    let settings = Settings {
        nodes: options.nodes,
        dht: DhtKind::ALL.to_vec(),
        search: SearchKind::ALL.to_vec(),
        adversaries: hostile.map(|name| (name, SABOTEUR.to_owned())).collect(),
        ..Settings::default()
    };
    let run = async {
        let network = Network::create(&folder.path().join("net"), &settings, &options.program)?;
        network.stop_after(async |network| measure(network, &options).await).await
    };
    tokio::select! {
        result = run => match result {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                eprintln!("error: {error}");
                ExitCode::FAILURE
            }
        },
        // The nodes end with this process.
        _ = tokio::signal::ctrl_c() => ExitCode::from(130),
    }
}

async fn measure(network: &mut Network, options: &Options) -> Result<(), LocalnetError> {
    let started_at = Instant::now();
    network.start_all(true, START_MAX, |_| {}).await?;
    println!(
        "{} nodes are connected after {:.1} s",
        options.nodes,
        started_at.elapsed().as_secs_f64()
    );
    let honest_count = options.nodes - options.hostile - options.silent;
    let mut peers: Vec<ReachablePeer> =
        join_all((0..options.nodes).map(|index| network.reach(index)))
            .await
            .into_iter()
            .collect::<Result<_, _>>()?;
    wait_published(
        &peers[..honest_count].iter().map(|peer| peer.client.clone()).collect::<Vec<_>>(),
    )
    .await?;
    println!("they are in all overlays after {:.1} s", started_at.elapsed().as_secs_f64());
    let mut load = tokio::process::Command::new(&options.program);
    load.args(["load", "--duration", "1000h", "--rate", &options.rate.to_string(), "--dir"])
        .arg(network.dir());
    let load = (options.rate > 0).then(|| load.stdout(Stdio::null()).kill_on_drop(true).spawn());
    let _load = load
        .transpose()
        .map_err(|error| LocalnetError::Check { what: format!("no load: {error}") })?;
    let mut rng = Rng::new(options.seed, 0, "searches");
    let mut holders = Vec::new();
    let started_at = Instant::now();
    for round in 0..options.rounds {
        tokio::time::sleep_until((started_at + options.round.duration() * round).into()).await;
        for _ in 0..FILES {
            let holder = rng.below(honest_count as u64) as usize;
            let file = NewItem { name: format!("file {}", holders.len()), keywords: String::new() };
            peers[holder]
                .client
                .add_item(&file, file.name.clone().into_bytes())
                .await
                .map_err(|error| peers[holder].error(error))?;
            holders.push(holder);
        }
        tokio::time::sleep(PUBLISHING_TIME).await;
        if round == 0 {
            for index in honest_count..honest_count + options.silent {
                network.signal(&[index], Signal::SIGSTOP)?;
            }
            peers.drain(honest_count..honest_count + options.silent);
        }
        print_state(network, &peers, started_at.elapsed()).await;
        for mode in FindMode::ALL {
            let mut results = Vec::new();
            for _ in 0..options.searches {
                let file = rng.below(holders.len() as u64) as usize;
                let searcher = (holders[file] + 1 + rng.below(honest_count as u64 - 1) as usize)
                    % honest_count;
                let question = FindQuestion::Name(format!("file {file}"));
                let request = FindRequest {
                    mode,
                    question,
                    ttl: 0,
                    wanted: None,
                    replicas: None,
                    read: None,
                };
                results.push(content::search(&peers[searcher], &peers, &request).await?);
            }
            print_searches(mode, results);
        }
    }
    // A suspended process does not end when it is asked to.
    (honest_count..honest_count + options.silent)
        .try_for_each(|index| network.signal(&[index], Signal::SIGCONT))
}

/// Prints the largest tables and the most memory of any node.
async fn print_state(network: &Network, peers: &[ReachablePeer], elapsed: Duration) {
    let overlays: Vec<_> = join_all(peers.iter().map(|peer| peer.client.overlays()))
        .await
        .into_iter()
        .flatten()
        .collect();
    let chord = overlays
        .iter()
        .filter_map(|overlays| Some(overlays.chord.as_ref()?.keys))
        .max()
        .unwrap_or(0);
    let kademlia = overlays
        .iter()
        .filter_map(|overlays| Some(overlays.kademlia_lab.as_ref()?.keys))
        .max()
        .unwrap_or(0);
    let usage = network.resource_usage();
    let memory = usage.iter().map(|usage| usage.memory_bytes).max().unwrap_or(0) / 1_000_000;
    let cpu: f64 = usage.iter().map(|usage| usage.cpu_seconds).sum();
    let height = peers[0].client.status().await.map_or(0, |status| status.height.0);
    println!(
        "\nafter {} s, at height {height}: at most {chord} keys in Chord, {kademlia} in our \
         Kademlia and {memory} MB a node; {cpu:.0} s of processor time",
        elapsed.as_secs()
    );
    println!("{:<14}{:>7}{:>10}{:>9}{:>9}", "MODE", "FOUND", "MESSAGES", "P50 MS", "MAX MS");
}

fn print_searches(mode: FindMode, mut results: Vec<SearchResult>) {
    results.sort_by_key(|result| result.latency_us);
    let found =
        format!("{}/{}", results.iter().filter(|result| result.found).count(), results.len());
    let messages =
        results.iter().map(|result| result.messages).sum::<u64>() as f64 / results.len() as f64;
    let ms = |result: Option<&SearchResult>| {
        result.map_or(0.0, |result| result.latency_us as f64 / 1_000.0)
    };
    println!(
        "{:<14}{found:>7}{messages:>10.1}{:>9.1}{:>9.1}",
        mode.name(),
        ms(results.get(results.len() / 2)),
        ms(results.last())
    );
}
