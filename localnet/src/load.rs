//! Submits transactions to a running network at a steady rate and counts their results.
//!
//! The load is an open loop: the schedule is fixed in advance, and latencies are measured from the
//! time at which a transaction was due. If a transaction was sent but not answered, its result is
//! unknown. A node that does not answer gets no more transactions for a short time.
//!
//! Without a rate, the loop is closed: a client pays whenever it has a UTXO and its backlog
//! is short.

mod batches;
mod client;
mod coins;
mod cores;
mod follow;
mod loan;
mod machines;
mod part;
mod prepare;
mod report;
mod schedule;
mod signing;
mod tally;

use std::io::Write;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::engine;
use synod_ledger::{Amount, TxId};
use synod_node::api::client::Client;
use synod_node::api::types::{CoinInfo, Status};
use synod_scenario::padding;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use self::loan::Loan;
use self::machines::Site;
use self::part::{ClientCoins, ReadyPart};
use self::report::Counts;
use self::signing::Payers;
use crate::error::LocalnetError;
use crate::machines::Machines;
use crate::nodes::network::Network;
use crate::nodes::reach::ReachablePeer;
use crate::nodes::witness::{self, Candidate};
use crate::pay::reservations::Reservations;
use crate::pay::wallets::UnlockedWallet;

pub use batches::BATCH_MAX;
pub use coins::{CoinPool, CreatedCoins, DEPTH_MAX, OwnCoin, SelectedCoins, distribute, group};
pub use cores::CoreWatch;
pub(crate) use machines::{LoadPart, serve};
pub use report::{Latencies, LoadLimit, LoadReport, MachineLoad};
pub use schedule::Schedule;

/// The parameters of a load.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LoadPlan {
    /// Transactions per second, of all clients together. `None` is as many as the network takes.
    pub rate: Option<f64>,
    /// The maximum number of transactions in one request, from 1 to [`BATCH_MAX`].
    pub batch_max: usize,
    /// The number of UTXOs that the payers should have at the start; see [`coins_for`].
    pub coins: usize,
    /// The time during which transactions become due.
    pub duration: Duration,
    /// The number of clients, which submit transactions in parallel. They are fewer if the payers
    /// have too few UTXOs.
    pub clients: usize,
    /// The number of temporary keys that pay, with money that the wallets lend them. With `None`,
    /// the wallets pay each other.
    #[serde(default)]
    pub payers: Option<usize>,
    /// The amount of each transaction; see [`AMOUNT_DEFAULT`].
    pub amount: Amount,
    /// The fee of each transaction.
    pub fee: Amount,
    /// The size to which each transaction is padded, within [`transaction_sizes`].
    pub transaction_bytes: Option<u32>,
    /// The maximum time after `duration` for clients to send late transactions, and then the
    /// maximum time to wait until accepted transactions are confirmed.
    pub settle: Duration,
    /// For how long the chain may confirm nothing before the report calls it stalled. With `None`,
    /// that is `settle`.
    #[serde(default)]
    pub patience: Option<Duration>,
    /// Whether a transaction counts as confirmed only when it is final, if the engine makes blocks
    /// final.
    pub waits_for_finality: bool,
    /// Whether the report has a timeline.
    #[serde(default)]
    pub has_timeline: bool,
}

/// The smallest amount. An output that a load has paid cannot pay that amount and a fee again, so a
/// larger one soon grinds the wallets' money into outputs that must be combined.
pub const AMOUNT_DEFAULT: Amount = Amount(1);
/// The maximum of [`LoadPlan::payers`].
pub const PAYERS_MAX: u16 = 10_000;

impl LoadPlan {
    /// Whether an output of this amount is not worth spending.
    fn is_dust(&self, amount: Amount) -> bool {
        amount <= self.fee.max(AMOUNT_DEFAULT)
    }

    fn schedule(&self) -> Option<Schedule> {
        self.rate.map(|rate| Schedule::new(rate, self.duration))
    }

    /// The amount that the UTXOs of one transaction must have.
    fn cost_max(&self) -> Amount {
        let padding = self.transaction_bytes.map_or(Amount::ZERO, padding::cost_max);
        Amount::checked_sum([self.amount, self.fee, padding]).unwrap_or(Amount::MAX)
    }

    /// The number of transactions that these clients send, if there is a rate.
    fn scheduled_for(&self, clients: Range<usize>) -> Option<u64> {
        let count = self.schedule()?.count();
        Some(clients.map(|it| count.saturating_sub(it as u64).div_ceil(self.clients as u64)).sum())
    }
}

/// The sizes in bytes to which a load can pad its transactions.
pub fn transaction_sizes() -> RangeInclusive<u32> {
    padding::sizes(1, 2)
}

/// The number of UTXOs with which a load keeps its rate if blocks take up to ten seconds. Each
/// pays [`DEPTH_MAX`] times before it needs one.
pub fn coins_for(rate: Option<f64>) -> usize {
    let coins = rate.map_or(COINS_MAX, |rate| (10.0 * rate) as usize / DEPTH_MAX as usize);
    coins.min(COINS_MAX)
}

/// The transactions of more UTXOs could fill a mempool.
const COINS_MAX: usize = 3_500;

/// The number of transactions that a load without a rate leaves unconfirmed. Nodes accept
/// transactions faster than they confirm them, and a longer backlog only slows them down.
fn backlog_max(status: &Status) -> usize {
    // These engines make a block as soon as transactions wait. The others take seconds.
    let is_final = engine::all().any(|it| it.name == status.chain.engine && it.is_final());
    if is_final { 4_000 } else { 30_000 }
}

/// A node that transactions are sent to.
#[derive(Clone, Debug)]
pub struct Target {
    /// Its name.
    pub name: String,
    /// Its API.
    pub client: Client,
    /// See [`Candidate::weight`].
    weight: u64,
    site: Option<Site>,
}

impl Target {
    /// The node whose API listens at `address`.
    pub fn at(name: &str, address: &str) -> Self {
        Self {
            name: name.to_owned(),
            client: Client::with_timeout(address, REQUEST_TIMEOUT),
            weight: 0,
            site: None,
        }
    }

    /// The node at `index`.
    pub fn of(network: &Network, index: usize) -> Self {
        let site = network.machine_of(index).map(|machine| Site {
            machines: Arc::new(Machines::of(network.dir())),
            machine: machine.to_owned(),
            peer: index,
        });
        let Candidate { name, weight, .. } = network.candidate(index);
        let client = network.client_with_timeout(index, REQUEST_TIMEOUT);
        Self { name, client, weight, site }
    }

    /// All full nodes of a network, but for those on failed machines. Light clients have no UTXO
    /// set and only relay transactions.
    pub fn all(network: &Network) -> Vec<Self> {
        let full = Vec::from_iter(0..network.manifest().settings.full_count());
        network.within_reach(&full).into_iter().map(|index| Self::of(network, index)).collect()
    }
}

/// A transaction that a node acknowledged: a line of the file that `--out` names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Acknowledged {
    /// The transaction.
    pub id: TxId,
    /// The node's name.
    pub peer: String,
    /// The time of the acknowledgement, in milliseconds since the Unix epoch.
    pub time_unix_ms: u64,
}

/// The progress of a load.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadProgress {
    /// Transactions with a final result: accepted, refused, unknown or not sent.
    pub done: u64,
    /// Accepted transactions.
    pub accepted: u64,
    /// Accepted transactions that are confirmed.
    pub confirmed: u64,
}

/// The state that all clients share.
struct LoadContext {
    plan: LoadPlan,
    schedule: Option<Schedule>,
    /// See [`backlog_max`].
    backlog_max: usize,
    start: Instant,
    /// The clients that run in this process.
    clients: Range<usize>,
    targets: Vec<Target>,
    /// The first this many targets get the transactions, as long as one of them answers.
    preferred: usize,
    /// For each target, the transactions that wait for its next request.
    queues: Vec<mpsc::UnboundedSender<batches::Queued>>,
    payers: Arc<Payers>,
    /// For each target, the time until which it gets no transactions, in milliseconds after the
    /// start.
    down_until_ms: Vec<AtomicU64>,
}

/// Runs a load to its end, or until `stop` becomes true. Every acknowledgement is written to `out`
/// immediately, as a line of JSON. Other transactions do not choose the UTXOs of the load
/// meanwhile.
pub async fn run(
    mut plan: LoadPlan,
    targets: Vec<Target>,
    wallets: Vec<UnlockedWallet>,
    reservations: &Reservations,
    out: Option<&mut (dyn Write + Send)>,
    stop: watch::Receiver<bool>,
    on_progress: impl FnMut(LoadProgress),
) -> Result<LoadReport, LocalnetError> {
    if plan.amount == Amount::ZERO {
        let message = "`--amount 0`: the amount must be more than 0".to_owned();
        return Err(LocalnetError::InvalidRequest { message });
    }
    if wallets.is_empty() {
        let message = "the network has no test wallets; name some with `--wallets`".to_owned();
        return Err(LocalnetError::InvalidRequest { message });
    }
    let peer = unless_stopped(witness_of(&targets), stop.clone()).await??;
    let workers = machines::workers(&targets);
    plan.clients = plan.clients.next_multiple_of(workers.len().max(1));
    let Some(payers) = plan.payers else {
        let reserving =
            prepare::reserve_coins(&plan, &peer, &targets, &wallets, reservations, stop.clone());
        let (claim, groups) = unless_stopped(reserving, stop.clone()).await??;
        plan.clients = plan.clients.min(groups.len());
        let clients = ClientCoins::new(distribute(groups, plan.clients), &wallets, &[]);
        let funded = Funded { plan: &plan, clients, witness: peer, targets, workers };
        let result = tokio::select! {
            result = funded.send(out, stop, on_progress) => result,
            never = reservations.renew(&claim) => match never {},
        };
        // Otherwise the claim ends by itself.
        let _ = reservations.end_load(&claim).await;
        return result.map(|(counts, machines)| LoadReport { machines, ..counts.report(&plan) });
    };
    let loan = Loan::new(&plan, payers, &wallets, &peer, &targets, stop.clone())?;
    let groups = loan.pay_out(reservations).await?.into_iter().map(|coin| vec![coin]).collect();
    let clients = ClientCoins::new(distribute(groups, plan.clients), &wallets, loan.keys());
    let funded =
        Funded { plan: &plan, clients, witness: peer.clone(), targets: targets.clone(), workers };
    let result = funded.send(out, stop, on_progress).await;
    if result.is_err() {
        loan.recover().await;
    }
    let (counts, machines) = result?;
    let mut unreturned = loan.pay_back(&counts.spending.left).await;
    if unreturned > Amount::ZERO || machines.iter().any(|machine| machine.error.is_some()) {
        unreturned = loan.recover().await.unwrap_or(unreturned);
    }
    Ok(LoadReport { machines, unreturned: Some(unreturned), ..counts.report(&plan) })
}

/// A load whose clients have their UTXOs.
struct Funded<'a> {
    plan: &'a LoadPlan,
    clients: ClientCoins,
    witness: ReachablePeer,
    targets: Vec<Target>,
    workers: Vec<machines::Worker>,
}

impl Funded<'_> {
    /// Runs the clients on the network's machines, or else in this process.
    async fn send(
        self,
        out: Option<&mut (dyn Write + Send)>,
        stop: watch::Receiver<bool>,
        on_progress: impl FnMut(LoadProgress),
    ) -> Result<(Counts, Vec<MachineLoad>), LocalnetError> {
        let Self { plan, clients, witness, targets, mut workers } = self;
        if workers.is_empty() {
            let ready = ReadyPart::sign(plan.clone(), clients, witness, &stop).await;
            let preferred = targets.len();
            return Ok((ready.run(targets, preferred, out, stop, on_progress).await?, Vec::new()));
        }
        machines::hand_out(&mut workers, plan, &clients, out.is_some())?;
        machines::follow(workers, plan, out, stop, on_progress).await
    }
}

impl LoadContext {
    /// The target of the transaction with this number. The transactions of this process take turns.
    fn target_of(&self, number: u64) -> usize {
        let clients = self.plan.clients as u64;
        let turn = number / clients * self.clients.len() as u64 + number % clients;
        (turn % self.preferred as u64) as usize
    }

    fn is_up(&self, index: usize) -> bool {
        let now = u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.down_until_ms[index].load(Ordering::Relaxed) <= now
    }

    fn set_down(&self, index: usize) {
        let until =
            u64::try_from((self.start.elapsed() + RETRY_DELAY).as_millis()).unwrap_or(u64::MAX);
        self.down_until_ms[index].store(until, Ordering::Relaxed);
    }
}

/// Awaits requests, but gives up [`STOP_GRACE`] after `stop` has become true. A paused node would
/// otherwise delay the end by the timeout of each request.
async fn unless_stopped<T>(
    requests: impl Future<Output = T>,
    mut stop: watch::Receiver<bool>,
) -> Result<T, LocalnetError> {
    let stopped = async {
        // The sender is gone only if the load was cancelled.
        let _ = stop.wait_for(|stop| *stop).await;
        tokio::time::sleep(STOP_GRACE).await;
    };
    tokio::select! {
        biased;
        answer = requests => Ok(answer),
        () = stopped => Err(LocalnetError::Interrupted),
    }
}

/// The target whose chain the load follows at first.
async fn witness_of(targets: &[Target]) -> Result<ReachablePeer, LocalnetError> {
    let mut candidates = Vec::new();
    for Target { name, client, weight, .. } in targets.iter().cloned() {
        candidates.push(Candidate { name, client, weight });
    }
    witness::choose(candidates).await
}

/// Whether a new transaction can spend the UTXO at every node.
pub const fn is_usable(coin: &CoinInfo) -> bool {
    coin.mature && !coin.pending && !coin.spent_by_pending
}

/// The time limit of a request. A node that exceeds it counts as unreachable.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a stopped load still waits for answers.
const STOP_GRACE: Duration = Duration::from_secs(1);
/// The delay before the first transaction.
const START_DELAY: Duration = Duration::from_millis(100);
/// The interval of progress reports.
const TICK: Duration = Duration::from_millis(200);
/// The time before an unreachable node is tried again.
const RETRY_DELAY: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test]
    async fn a_stopped_load_takes_the_answers_that_come_and_gives_up_the_others() {
        let (_sender, stop) = watch::channel(true);
        assert!(matches!(unless_stopped(ready(7), stop.clone()).await, Ok(7)));
        let unanswered = unless_stopped(pending::<()>(), stop).await;
        assert!(matches!(unanswered, Err(LocalnetError::Interrupted)));
    }
}
