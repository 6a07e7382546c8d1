//! Submits transactions to a running network at a steady rate and counts their results.
//!
//! This module gives the clients their UTXOs, spreads them over the network's machines, and makes
//! the report. The clients themselves are in [`synod_load`].

mod cores;
mod loan;
mod machines;
mod prepare;
mod report;

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use synod_ledger::Amount;
use synod_load::{ClientCoins, Counts, Endpoint, ReadyPart, Witness, distribute, unless_stopped};
use synod_node::api::client::Client;
use synod_node::api::types::CoinInfo;
use tokio::sync::watch;

use self::loan::Loan;
use self::machines::Site;
use crate::error::LocalnetError;
use crate::machines::Machines;
use crate::nodes::network::Network;
use crate::nodes::reach::ReachablePeer;
use crate::nodes::witness::{self, Candidate};
use crate::pay::reservations::Reservations;
use crate::pay::wallets::UnlockedWallet;

pub use cores::CoreWatch;
pub(crate) use machines::{LoadPart, serve};
pub use report::{Latencies, LoadReport, MachineLoad};
pub use synod_load::{
    AMOUNT_DEFAULT, BATCH_MAX, LoadLimit, LoadPlan, LoadProgress, PAYERS_MAX, Schedule, coins_for,
    transaction_sizes,
};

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
    mut on_progress: impl FnMut(LoadProgress) + Send,
) -> Result<LoadReport, LocalnetError> {
    if plan.amount == Amount::ZERO {
        let message = "`--amount 0`: the amount must be more than 0".to_owned();
        return Err(LocalnetError::InvalidRequest { message });
    }
    if wallets.is_empty() {
        let message = "the network has no test wallets; name some with `--wallets`".to_owned();
        return Err(LocalnetError::InvalidRequest { message });
    }
    let reached = unless_stopped(witness_of(&targets), stop.clone()).await;
    let peer = reached.ok_or(LocalnetError::Interrupted)??;
    let mut keys: Vec<_> = wallets.iter().map(|wallet| &wallet.secret).collect();
    let workers = machines::workers(&targets);
    plan.clients = plan.clients.next_multiple_of(workers.len().max(1));
    let Some(payers) = plan.payers else {
        let reserving =
            prepare::reserve_coins(&plan, &peer, &targets, &wallets, reservations, stop.clone());
        let reserved = unless_stopped(reserving, stop.clone()).await;
        let (claim, groups) = reserved.ok_or(LocalnetError::Interrupted)??;
        plan.clients = plan.clients.min(groups.len());
        let clients = ClientCoins::new(distribute(groups, plan.clients), &keys);
        let funded = Funded { plan: &plan, clients, witness: peer, targets, workers };
        let result = tokio::select! {
            result = funded.send(out, stop, &mut on_progress) => result,
            never = reservations.renew(&claim) => match never {},
        };
        // Otherwise the claim ends by itself.
        let _ = reservations.end_load(&claim).await;
        return result
            .map(|(counts, machines)| LoadReport { machines, ..LoadReport::of(counts, &plan) });
    };
    let loan = Loan::new(&plan, payers, &wallets, &peer, &targets, stop.clone())?;
    let groups = loan.pay_out(reservations).await?.into_iter().map(|coin| vec![coin]).collect();
    keys.extend(loan.keys());
    let clients = ClientCoins::new(distribute(groups, plan.clients), &keys);
    let funded =
        Funded { plan: &plan, clients, witness: peer.clone(), targets: targets.clone(), workers };
    let result = funded.send(out, stop, &mut on_progress).await;
    if result.is_err() {
        loan.recover().await;
    }
    let (counts, machines) = result?;
    let mut unreturned = loan.pay_back(&counts.spending.left).await;
    if unreturned > Amount::ZERO || machines.iter().any(|machine| machine.error.is_some()) {
        unreturned = loan.recover().await.unwrap_or(unreturned);
    }
    Ok(LoadReport { machines, unreturned: Some(unreturned), ..LoadReport::of(counts, &plan) })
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
        on_progress: &mut (dyn FnMut(LoadProgress) + Send),
    ) -> Result<(Counts, Vec<MachineLoad>), LocalnetError> {
        let Self { plan, clients, witness, targets, mut workers } = self;
        if workers.is_empty() {
            let ready = sign(plan.clone(), clients, witness, stop.clone()).await;
            let preferred = targets.len();
            let counts = ready.run(endpoints(targets), preferred, out, stop, on_progress).await;
            return Ok((counts.map_err(out_error)?, Vec::new()));
        }
        machines::hand_out(&mut workers, plan, &clients, out.is_some())?;
        machines::follow(workers, plan, out, stop, on_progress).await
    }
}

/// Signs the transactions of the clients that run in this process.
async fn sign(
    plan: LoadPlan,
    clients: ClientCoins,
    witness: ReachablePeer,
    stop: watch::Receiver<bool>,
) -> ReadyPart {
    let signing = move || ReadyPart::sign(plan, &clients, witness.into(), &stop);
    tokio::task::spawn_blocking(signing).await.expect("signing does not panic")
}

impl From<ReachablePeer> for Witness {
    fn from(peer: ReachablePeer) -> Self {
        Self {
            client: peer.client.clone(),
            status: peer.status.clone(),
            successor: Box::pin(async move { peer.successor(LAG_MAX).await.into() }),
        }
    }
}

/// How long the witness may lag. Its lag counts as latency, so this is short.
const LAG_MAX: Duration = Duration::from_millis(100);

fn endpoints(targets: Vec<Target>) -> Vec<Endpoint> {
    targets.into_iter().map(|Target { name, client, .. }| Endpoint { name, client }).collect()
}

fn out_error(error: io::Error) -> LocalnetError {
    LocalnetError::io("--out".as_ref(), error)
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
