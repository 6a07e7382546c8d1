//! Throughput and latency of four pBFT validators on loopback, relative to the limit set by
//! signature checks.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use synod_ledger::{
    Amount, Balance, ChainId, Coin, Height, OutPoint, PaymentBuilder, PublicKey, SecretKey, State,
    Tx, Validator, VersionedGenesis,
};
use synod_node::api::client::Client;
use synod_node::api::types::ChainQuery;
use synod_node::net::Identity;
use synod_scenario::config::Founders;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::signature_limit::{NODES as VALIDATORS, SignatureLimit};
use super::{BenchReport, Figure};
use crate::control::episode::now_unix_ms;
use crate::error::LocalnetError;
use crate::nodes::standalone::{NodeOptions, StandaloneNode, addresses, write_config};
use crate::setup::files::ScratchDir;
use crate::setup::settings::{Consensus, LedgerSettings, Settings};

/// The number of the payer's coins. They are spent in turn, so that the change of a transaction is
/// confirmed before it is spent.
const COINS: u32 = 40_000;
const FEE: Amount = Amount(1_000);
/// The number of transactions in one API request.
const BATCH_PAYMENTS: usize = 250;
/// The maximum number of transactions that are sent but not yet confirmed: 16 full batches. The
/// validators decide up to 16 batches in parallel (`PIPELINE_DEPTH_MAX`), so the primary always has
/// transactions to propose.
const OUTSTANDING_MAX: usize = 16_000;
/// The maximum number of parallel requests.
const REQUESTS_MAX: usize = 8;
/// The time before throughput is measured.
const WARM_UP: Duration = Duration::from_secs(2);
/// The share of the maximum throughput at which latency is measured.
const LOAD: f64 = 0.70;
/// Transactions are signed in advance for this share of the limit. If the validators confirm more,
/// the rest is signed during the measurement.
const PRESIGNED_SHARE: f64 = 0.75;
/// The interval at which due transactions are sent and the validators' APIs are polled.
const TICK: Duration = Duration::from_millis(5);
/// The maximum time until the validators are connected, and until the last transactions are
/// confirmed.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The floor of the throughput, as a share of the signature limit.
const LIMIT_SHARE_MIN: f64 = 0.08;
/// The floor of the throughput with a silent backup, as a share of that without faults.
const SILENT_SHARE_MIN: f64 = 0.5;
/// That floor with a slow primary. pBFT does not replace it, so the view timeout sets the
/// throughput, and its share is the smaller the faster the machine is.
const SLOW_SHARE_MIN: f64 = 0.03;
/// The ceiling of the median latency, in milliseconds.
const LATENCY_MS_MAX: f64 = 1_000.0;

/// Measures the throughput relative to the limit set by signature checks, the median latency at
/// 70 % of this throughput, and the throughput with a silent backup and with a slow primary. Each
/// measurement takes `duration`.
pub async fn agree(duration: Duration, program: &Path) -> Result<[BenchReport; 4], LocalnetError> {
    let scratch = ScratchDir::new("bench")?;
    let folder = scratch.path();
    let limit_before = SignatureLimit::measure();
    let mut group = ValidatorGroup::start(&folder.join("honest"), program, None).await?;
    let honest = group.throughput(duration).await?;
    let latency = group.latency(honest * LOAD, duration).await?;
    drop(group);
    let limit = limit_before.or_higher();
    let mut group =
        ValidatorGroup::start(&folder.join("silent"), program, Some((VALIDATORS - 1, "silent")))
            .await?;
    let silent = group.throughput(duration).await?;
    drop(group);
    let mut group = ValidatorGroup::start(&folder.join("slow"), program, Some((0, "slow"))).await?;
    let slow = group.throughput(duration).await?;
    drop(group);
    let silent_note = "one backup sends no messages";
    let silent =
        compared_with_honest("agree-silent", silent, honest, SILENT_SHARE_MIN, silent_note);
    let slow_note = "the primary delays each proposal by nine tenths of the view timeout";
    let slow = compared_with_honest("agree-slow", slow, honest, SLOW_SHARE_MIN, slow_note);
    let note = "transactions are posted to the primary";
    let throughput = limit.report("agree", honest, LIMIT_SHARE_MIN, note);
    Ok([throughput, latency_report(latency, honest * LOAD), silent, slow])
}

fn latency_report((p50, p99): (Duration, Duration), rate: f64) -> BenchReport {
    let median = Figure {
        value: p50.as_secs_f64() * 1e3,
        unit: "ms",
        note: format!("p50 at {rate:.0} tx/s; p99 {:.0} ms", p99.as_secs_f64() * 1e3),
    };
    BenchReport::with_ceiling("agree-latency", median, LATENCY_MS_MAX)
}

fn compared_with_honest(
    name: &'static str,
    value: f64,
    honest: f64,
    promised: f64,
    note: &str,
) -> BenchReport {
    BenchReport {
        name,
        value,
        unit: "payments/s",
        reference: honest,
        reference_name: "four honest validators",
        ratio: value / honest,
        promised,
        at_most: false,
        note: note.into(),
    }
}

/// The total number of confirmed transactions, at each time when it was seen to grow.
type Progress = Arc<Vec<(Instant, u64)>>;

/// The validators' processes, a client of the primary, and a task that watches the chain.
struct ValidatorGroup {
    /// Dropping these ends the processes.
    _nodes: Vec<StandaloneNode>,
    primary: Client,
    payments: PaymentSource,
    /// The number of transactions sent so far.
    sent_count: u64,
    progress: watch::Receiver<Progress>,
    watcher: JoinHandle<()>,
}

impl ValidatorGroup {
    /// Starts the validators. `adversary` is the index and the behaviour of the faulty validator,
    /// if there is one.
    async fn start(
        folder: &Path,
        program: &Path,
        adversary: Option<(usize, &str)>,
    ) -> Result<Self, LocalnetError> {
        let owner = SecretKey::from_bytes([7; 32]);
        let folders: Vec<_> =
            (1..=VALIDATORS).map(|number| folder.join(format!("validator{number}"))).collect();
        let mut keys = Vec::new();
        for folder in &folders {
            let data = folder.join("data");
            std::fs::create_dir_all(&data).map_err(|error| LocalnetError::io(&data, error))?;
            let identity =
                Identity::load_or_create(&data.join("identity.key")).expect("a writable folder");
            keys.push(SecretKey::from_bytes(*identity.secret()).public());
        }
        let genesis = genesis(&owner, &keys);
        let mut nodes = Vec::new();
        let mut clients = Vec::new();
        let mut bootstrap = Vec::new();
        for (index, folder) in folders.iter().enumerate() {
            let behaviour =
                adversary.filter(|(faulty, _)| *faulty == index).map(|(_, name)| name.to_owned());
            let options = NodeOptions {
                adversary: behaviour,
                bootstrap: bootstrap.clone(),
                ..NodeOptions::default()
            };
            let mut node =
                StandaloneNode::start(program, &write_config(folder, &genesis, options)?)?;
            let run = node.ready().await?;
            bootstrap.extend(addresses(&run));
            clients.push(Client::new(&run.api.to_string()));
            nodes.push(node);
        }
        for client in &clients {
            wait_for_peers(client, VALIDATORS as u64 - 1).await?;
        }
        let (sender, progress) = watch::channel(Progress::default());
        // Transactions go to the first validator, the primary of view 0; the chain is read from a
        // backup.
        let watcher = tokio::spawn(watch_chain(clients.swap_remove(1), sender));
        let payments = PaymentSource::new(&genesis, owner);
        Ok(Self {
            _nodes: nodes,
            primary: clients.swap_remove(0),
            payments,
            sent_count: 0,
            progress,
            watcher,
        })
    }

    /// The number of confirmed transactions per second at saturation.
    async fn throughput(&mut self, duration: Duration) -> Result<f64, LocalnetError> {
        let signed_count = (SignatureLimit::measure().one_key
            * PRESIGNED_SHARE
            * (duration + WARM_UP).as_secs_f64()) as usize;
        self.payments.sign_ahead(signed_count).await;
        let started_at = Instant::now();
        let mut in_flight = FuturesUnordered::new();
        while started_at.elapsed() < WARM_UP + duration {
            let outstanding = (self.sent_count - self.confirmed()) as usize;
            let may_send =
                in_flight.len() < REQUESTS_MAX && outstanding + BATCH_PAYMENTS <= OUTSTANDING_MAX;
            if may_send {
                self.payments.sign_ahead(BATCH_PAYMENTS).await;
                let request = self.payments.take(BATCH_PAYMENTS);
                self.sent_count += request.len() as u64;
                let client = self.primary.clone();
                in_flight.push(async move { submit(&client, &request).await });
                continue;
            }
            tokio::select! {
                Some(result) = in_flight.next() => result?,
                changed = self.progress.changed() => {
                    changed.expect("the watcher runs until `self` is dropped")
                }
                () = tokio::time::sleep(TICK) => {}
            }
        }
        while let Some(result) = in_flight.next().await {
            result?;
        }
        let count = self.confirmed_at(started_at + WARM_UP + duration)
            - self.confirmed_at(started_at + WARM_UP);
        self.settle().await?;
        Ok(count as f64 / duration.as_secs_f64())
    }

    /// The median and the 99th percentile of the time from when a transaction is due until it is
    /// confirmed, if `rate` transactions are due per second.
    async fn latency(
        &mut self,
        rate: f64,
        duration: Duration,
    ) -> Result<(Duration, Duration), LocalnetError> {
        let count = (rate * duration.as_secs_f64()) as usize;
        self.payments.sign_ahead(count).await;
        let confirmed_before = self.confirmed();
        let started_at = Instant::now();
        let due_time = |index: u64| started_at + Duration::from_secs_f64(index as f64 / rate);
        let total = count as u64;
        let mut in_flight = FuturesUnordered::new();
        let mut sent = 0;
        while sent < total {
            let now = Instant::now();
            let due_count = (sent..total).take_while(|&index| due_time(index) <= now).count();
            let request = self.payments.take(due_count);
            sent += due_count as u64;
            self.sent_count += due_count as u64;
            if !request.is_empty() {
                let client = self.primary.clone();
                in_flight.push(async move { submit(&client, &request).await });
            }
            let next_tick = tokio::time::Instant::from_std(Instant::now() + TICK);
            tokio::select! {
                Some(result) = in_flight.next() => result?,
                () = tokio::time::sleep_until(next_tick) => {}
            }
        }
        while let Some(result) = in_flight.next().await {
            result?;
        }
        self.settle().await?;
        // Transactions are executed in order of arrival, so the n-th transaction that was due is
        // the n-th to be confirmed.
        let progress = Arc::clone(&self.progress.borrow());
        let mut latencies = Vec::new();
        let mut steps =
            progress.iter().filter(|(_, confirmed)| *confirmed > confirmed_before).peekable();
        for index in 0..total {
            while steps.next_if(|(_, confirmed)| *confirmed <= confirmed_before + index).is_some() {
            }
            let (at, _) = steps.peek().expect("all payments are confirmed");
            latencies.push(at.saturating_duration_since(due_time(index)));
        }
        latencies.sort_unstable();
        Ok((latencies[latencies.len() / 2], latencies[latencies.len() * 99 / 100]))
    }

    /// The number of transactions confirmed so far.
    fn confirmed(&self) -> u64 {
        self.progress.borrow().last().map_or(0, |(_, confirmed)| *confirmed)
    }

    /// The number of transactions that were confirmed at `time`.
    fn confirmed_at(&self, time: Instant) -> u64 {
        self.progress
            .borrow()
            .iter()
            .take_while(|(at, _)| *at <= time)
            .last()
            .map_or(0, |(_, confirmed)| *confirmed)
    }

    /// Waits until all sent transactions are confirmed.
    async fn settle(&mut self) -> Result<(), LocalnetError> {
        let sent = self.sent_count;
        let all = self
            .progress
            .wait_for(|progress| progress.last().is_some_and(|(_, confirmed)| *confirmed >= sent));
        let is_in_time = tokio::time::timeout(TIMEOUT, all).await.is_ok();
        if is_in_time {
            return Ok(());
        }
        let what =
            format!("only {} of {sent} transactions were confirmed in time", self.confirmed());
        Err(LocalnetError::Check { what })
    }
}

impl Drop for ValidatorGroup {
    fn drop(&mut self) {
        self.watcher.abort();
    }
}

/// Submits transactions and checks that all are accepted.
async fn submit(client: &Client, payments: &[Tx]) -> Result<(), LocalnetError> {
    let api = |source| LocalnetError::Api { peer: "the primary".into(), source };
    for result in client.submit_batch(payments).await.map_err(api)? {
        result.map_err(|error| LocalnetError::Check {
            what: format!("a transaction was refused: {}", error.message),
        })?;
    }
    Ok(())
}

/// Records how the number of confirmed transactions grows, until the task is aborted.
async fn watch_chain(client: Client, sender: watch::Sender<Progress>) {
    let mut height = 0;
    let mut total = 0;
    loop {
        tokio::time::sleep(TICK).await;
        let Ok(status) = client.status().await else { continue };
        let new_blocks = status.height.0 - height;
        if new_blocks == 0 {
            continue;
        }
        let query =
            ChainQuery { before: Some(status.height.0 + 1), limit: u32::try_from(new_blocks).ok() };
        let Ok(blocks) = client.chain(query).await else { continue };
        total += blocks.iter().map(|block| block.payments).sum::<u64>();
        height = status.height.0;
        sender.send_modify(|progress| Arc::make_mut(progress).push((Instant::now(), total)));
    }
}

/// Waits until a validator is connected to at least this number of peers.
async fn wait_for_peers(client: &Client, peer_count: u64) -> Result<(), LocalnetError> {
    let started_at = Instant::now();
    while !client.status().await.is_ok_and(|status| status.peers >= peer_count) {
        if started_at.elapsed() > TIMEOUT {
            return Err(LocalnetError::Check {
                what: "the validators did not connect to each other in time".into(),
            });
        }
        tokio::time::sleep(TICK).await;
    }
    Ok(())
}

/// Signs transactions in advance. When the coins of the genesis are spent, each transaction spends
/// the change of an earlier transaction.
struct PaymentSource {
    chain: ChainId,
    owner: SecretKey,
    /// The coins for the next transactions, the oldest first.
    coins: VecDeque<(OutPoint, Coin)>,
    /// The signed transactions that have not been sent yet.
    signed: VecDeque<Tx>,
}

impl PaymentSource {
    fn new(genesis: &VersionedGenesis, owner: SecretKey) -> Self {
        let coins = State::genesis(genesis).coins_of(&owner.address()).into();
        Self { chain: genesis.chain_id(), owner, coins, signed: VecDeque::new() }
    }

    /// Signs transactions until `count` of them are ready to be sent. Yields often, so that the
    /// caller can cancel it.
    async fn sign_ahead(&mut self, count: usize) {
        while self.signed.len() < count {
            let tx = self.pay();
            self.signed.push_back(tx);
            tokio::task::yield_now().await;
        }
    }

    /// Takes the next signed transactions.
    fn take(&mut self, count: usize) -> Vec<Tx> {
        self.signed.drain(..count.min(self.signed.len())).collect()
    }

    fn pay(&mut self) -> Tx {
        let (outpoint, coin) = self.coins.pop_front().expect("each payment leaves its change");
        let to = self.owner.address();
        let builder = PaymentBuilder::new(self.chain)
            .spend(outpoint, coin, &self.owner)
            .pay(to, Amount(1_000));
        let tx = builder.fee(FEE).build(to).expect("each coin covers thousands of payments");
        // The second output is the change.
        let change = Coin { output: tx.outputs[1], height: Height(0), coinbase: false };
        self.coins.push_back((OutPoint { tx: tx.id(), index: 1 }, change));
        tx
    }
}

fn genesis(owner: &SecretKey, keys: &[PublicKey]) -> VersionedGenesis {
    let validators = keys.iter().zip(1..);
    let validators =
        validators.map(|(key, number)| Validator { name: format!("validator{number}"), key: *key });
    let balance = Balance {
        name: "owner".into(),
        address: owner.address(),
        amount: Amount(1_000_000 * Amount::COIN),
        coins: COINS,
        stake: Amount::ZERO,
    };
    // The engine has the parameters that `synod up` gives it.
    let settings = Settings {
        consensus: Consensus::Pbft,
        nodes: keys.len(),
        ledger: LedgerSettings { subsidy: Amount::ZERO, fee_min: FEE, ..LedgerSettings::default() },
        ..Settings::default()
    };
    let scenario = settings.scenario().expect("the default parameters are valid");
    let mut founders = Founders::simulated(&scenario.chain, now_unix_ms());
    founders.name = "bench".into();
    founders.wallets = vec![balance];
    founders.nodes = validators.collect();
    scenario.chain.genesis(scenario.peers, &founders).expect("the default parameters are valid")
}
