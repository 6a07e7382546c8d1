//! Starts a scenario's peers, submits payments, and measures a span of blocks.
//!
//! Peers start one at a time, each after the previous one is connected, so that the gossip mesh
//! grows peer by peer. It does so in the simulator, too, where starts are spread over a second and
//! connections are immediate.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use synod_ledger::Amount;
use synod_node::api::client::Client;
use synod_node::api::types::{Faults, Shape, TreeQuery};
use synod_scenario::Plan;
use synod_scenario::config::Scenario;
use tokio::sync::watch;

use super::costs::{Counters, MeasuredSpan, RunParams};
use super::layout::{self, Layout};
use super::metrics_page;
use crate::create::save_config;
use crate::error::LocalnetError;
use crate::load::{self, LoadPlan, LoadProgress, LoadReport, Target};
use crate::network::Network;
use crate::reservations::Reservations;
use crate::settings::{Gossip, Settings};
use crate::wallets::Wallets;

/// Options for running a scenario with real processes.
#[derive(Clone, Debug)]
pub struct Options {
    /// The `synod` program that runs the peers.
    pub program: PathBuf,
    /// A new directory for keys, stores and logs. It is not deleted after the run.
    pub dir: PathBuf,
    /// The gossip protocol; `None` for that of the scenario.
    pub gossip: Option<Gossip>,
}

/// The time for which payments are submitted before the measurement starts. Gossip announces a new
/// item for a shorter time, so that the rate of id lists is constant by then.
pub(super) const WARM_UP: Duration = Duration::from_secs(5);

/// Runs a scenario with real processes on this machine and measures as many blocks as its stop rule
/// names. The measurement starts when all peers are connected and payments have been made for five
/// seconds. `on_stage` receives progress messages.
///
/// `plan` is the plan of the scenario, with its topology, hash power and payment rate. The
/// processes end when this function returns or the calling thread ends.
pub async fn run(
    scenario: &Scenario,
    plan: &Plan,
    options: &Options,
    mut on_stage: impl FnMut(String),
) -> Result<MeasuredSpan, LocalnetError> {
    let gossip = match options.gossip {
        Some(gossip) => gossip,
        None => layout::gossip_of(scenario)?,
    };
    let layout = Layout::new(scenario, plan, gossip)?;
    let params = RunParams {
        peers: plan.graph.peer_count(),
        block_time: layout.settings.block_time.as_secs_f64(),
        rate: layout.rate,
    };
    let measured = create_network(&layout, options)?.stop_after(async |network| {
        start(network, &layout, &mut on_stage).await?;
        let (from, to) = measure(network, &layout, &mut on_stage).await?;
        Ok(MeasuredSpan::between(params, gossip.name(), &from, &to))
    });
    measured.await
}

/// Creates the network's directory with the peers' configurations from the layout.
pub(super) fn create_network(layout: &Layout, options: &Options) -> Result<Network, LocalnetError> {
    let network = Network::create(&options.dir, &layout.settings, &options.program)?;
    for index in 0..network.peers().len() {
        save_config(&network.config_path(index), &layout.config(network.manifest(), index))?;
    }
    Ok(network)
}

/// Starts the peers in the layout's order.
pub(super) async fn start(
    network: &mut Network,
    layout: &Layout,
    on_stage: &mut impl FnMut(String),
) -> Result<(), LocalnetError> {
    let shape = Shape { delay_ms: layout.delay_ms, ..Shape::default() };
    let faults = Faults { default: shape, ..Faults::default() };
    for (count, &index) in layout.order.iter().enumerate() {
        on_stage(format!("{count} of {} peers are connected", layout.order.len()));
        network.start(index, true)?;
        network.wait_ready(&[index], START_LIMIT, |_| {}).await?;
        let client = network.client(index);
        if layout.delay_ms > 0 {
            client.set_faults(&faults).await.map_err(|error| api_error(network, index, error))?;
        }
        let deadline = Instant::now() + START_LIMIT;
        let expected = layout.dials[index].len() as u64;
        while client.status().await.map_err(|error| api_error(network, index, error))?.peers
            < expected
        {
            if Instant::now() >= deadline {
                let what = format!("connecting {}", network.peers()[index].name);
                return Err(LocalnetError::TimedOut {
                    what,
                    limit: START_LIMIT,
                    log: network.log_tail(index),
                });
            }
            tokio::time::sleep(POLL).await;
        }
    }
    Ok(())
}

/// Submits payments and takes samples at both ends of the span.
async fn measure(
    network: &Network,
    layout: &Layout,
    on_stage: &mut impl FnMut(String),
) -> Result<(Counters, Counters), LocalnetError> {
    let (stop_sender, stop) = watch::channel(false);
    let counting = async {
        on_stage("warming up".to_owned());
        tokio::time::sleep(WARM_UP).await;
        let started_at = Instant::now();
        let clients: Vec<Client> =
            (0..network.peers().len()).map(|index| network.client(index)).collect();
        let first = height(network).await? + 1;
        wait_height(network, first, |_| {}).await?;
        let from = sample(network, &clients, started_at).await?;
        let report = |height: u64| {
            on_stage(format!("{} of {} blocks", height.saturating_sub(first), layout.blocks))
        };
        wait_height(network, first + layout.blocks, report).await?;
        let to = sample(network, &clients, started_at).await?;
        stop_sender.send_replace(true);
        Ok((from, to))
    };
    if layout.rate == 0.0 {
        return counting.await;
    }
    let paying = pay(network, layout, stop);
    let (paid, counted) = tokio::join!(paying, counting);
    // Report an error of the load first, because it causes others.
    paid.and(counted)
}

async fn pay(
    network: &Network,
    layout: &Layout,
    stop: watch::Receiver<bool>,
) -> Result<(), LocalnetError> {
    load(network, layout, (RUN_LIMIT, Duration::ZERO), stop, |_| {}).await.map(|_| ())
}

/// Submits payments for `duration`, and then waits until they are confirmed. See
/// [`LoadPlan::settle`] for the limit.
pub(super) async fn load(
    network: &Network,
    layout: &Layout,
    (duration, settle): (Duration, Duration),
    stop: watch::Receiver<bool>,
    on_progress: impl FnMut(LoadProgress),
) -> Result<LoadReport, LocalnetError> {
    let key_files = Wallets::of(network.dir());
    let Settings { wallets, ledger, .. } = &layout.settings;
    let mut payers = Vec::new();
    for wallet in wallets {
        payers.push(
            key_files
                .unlock_test(&wallet.name)?
                .expect("the network was created with test wallets"),
        );
    }
    let plan = LoadPlan {
        rate: layout.rate,
        duration,
        // A client waits for each acknowledgement, which takes a disk sync or two.
        clients: wallets.len().max((layout.rate / CLIENT_RATE_MAX) as usize),
        amount: Amount(PAYMENT_UNITS),
        fee: ledger.fee_min,
        settle,
        waits_for_finality: layout.waits_for_finality,
    };
    load::run(
        plan,
        Target::all(network),
        payers,
        &Reservations::of(network.dir()),
        None,
        stop,
        on_progress,
    )
    .await
}

/// The sum of all peers' counters, which are requested at the same time.
pub(super) async fn sample(
    network: &Network,
    clients: &[Client],
    started_at: Instant,
) -> Result<Counters, LocalnetError> {
    let pages = clients.iter().enumerate().map(async |(index, client)| {
        client.metrics().await.map_err(|error| api_error(network, index, error))
    });
    let mut sample = Counters { at: started_at.elapsed().as_secs_f64(), ..Counters::default() };
    for page in try_join_all(pages).await? {
        metrics_page::add(&page, &mut sample);
    }
    let tree = clients[0].tree(TreeQuery { depth: Some(TREE_DEPTH) }).await;
    let tree = tree.map_err(|error| api_error(network, 0, error))?;
    sample.blocks = tree.iter().filter(|node| node.height.0 > 0).count() as u64;
    Ok(sample)
}

/// The height of the first peer's chain.
pub(super) async fn height(network: &Network) -> Result<u64, LocalnetError> {
    let status = network.client(0).status().await;
    Ok(status.map_err(|error| api_error(network, 0, error))?.height.0)
}

async fn wait_height(
    network: &Network,
    expected: u64,
    mut on_height: impl FnMut(u64),
) -> Result<(), LocalnetError> {
    let deadline = Instant::now() + RUN_LIMIT;
    loop {
        let height = height(network).await?;
        on_height(height);
        if height >= expected {
            return Ok(());
        }
        if Instant::now() >= deadline {
            let what = format!("block {expected}");
            return Err(LocalnetError::TimedOut {
                what,
                limit: RUN_LIMIT,
                log: network.log_tail(0),
            });
        }
        tokio::time::sleep(POLL).await;
    }
}

fn api_error(
    network: &Network,
    index: usize,
    error: synod_node::api::client::ClientError,
) -> LocalnetError {
    LocalnetError::api(&network.peers()[index].name, error)
}

/// The maximum time for a peer to start and connect. It takes about a second on an idle machine.
const START_LIMIT: Duration = Duration::from_secs(60);
/// The maximum duration of a measurement: an hour.
const RUN_LIMIT: Duration = Duration::from_secs(3_600);
/// The interval between requests for the height.
const POLL: Duration = Duration::from_millis(50);
/// The payments a second that one client of the load makes at most.
const CLIENT_RATE_MAX: f64 = 20.0;
/// The amount of each payment: a hundredth of a coin, so that one output of a wallet suffices for
/// many payments.
const PAYMENT_UNITS: u64 = Amount::COIN / 100;
/// The maximum depth of the block tree that a node reports.
pub(super) const TREE_DEPTH: u32 = 1_000;
