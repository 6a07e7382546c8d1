//! Submits transactions to a running network at a steady rate and counts their results.
//!
//! This module gives the clients their UTXOs, spreads them over the network's machines, and makes
//! the report. The clients themselves are in [`synod_load`].

mod cores;
mod deaths;
mod loan;
mod machines;
mod prepare;
mod repay;
mod report;
mod targets;

use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use synod_ledger::Amount;
pub use synod_load::{
    AMOUNT_DEFAULT, BATCH_MAX, LoadLimit, LoadPlan, LoadProgress, PAYERS_MAX, Schedule, coins_for,
    transaction_sizes,
};
use synod_load::{
    ChangeProbe, ClientCoins, Counts, ReadyPart, Witness, distribute, unless_stopped,
};
use synod_node::api::types::CoinInfo;
use tokio::sync::watch;
use tokio::task::JoinSet;

pub use self::cores::CoreWatch;
pub use self::deaths::{StoppedNode, running_nodes, stopped_nodes};
use self::loan::Loan;
use self::machines::Worker;
pub(crate) use self::machines::serve;
pub use self::repay::{Debt, Repaid, repay};
pub use self::report::{EraLoad, Latencies, LoadReport, MachineLoad};
pub use self::targets::Targets;
use crate::error::LocalnetError;
use crate::folder::loans::Loans;
use crate::folder::reservations::Reservations;
use crate::folder::wallets::UnlockedWallet;
use crate::query::reach::ReachablePeer;

/// Runs a load to its end, or until `stop` becomes true. Every acknowledgement is written to `out`
/// immediately, as a line of JSON. The load's UTXOs are reserved meanwhile, so that other
/// transactions of the wallets in `dir` do not spend them. Fails if the network is reset.
pub async fn run(
    mut plan: LoadPlan,
    targets: Targets,
    wallets: Vec<UnlockedWallet>,
    dir: &Path,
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
    let reservations = &Reservations::of(dir);
    let reached = unless_stopped(targets.witness(), stop.clone()).await;
    let peer = reached.ok_or(LocalnetError::Interrupted)??;
    let mut keys: Vec<_> = wallets.iter().map(|wallet| &wallet.secret).collect();
    let workers = machines::workers(&targets.present);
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
        // If this fails, the claim expires by itself.
        let _ = reservations.end_load(&claim).await;
        return result
            .map(|(counts, machines)| LoadReport { machines, ..LoadReport::of(counts, &plan) });
    };
    let mut loan =
        Loan::new(&Loans::of(dir), &plan, payers, &wallets, &peer, &targets, stop.clone())?;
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
    synod_crash::point("load/sent");
    let loan::PaidBack { mut unreturned, is_confirmed } =
        loan.pay_back(&counts.spending.left).await;
    let knows_all_coins = counts.unknown == 0
        && counts.refused.is_empty()
        && machines.iter().all(|machine| machine.error.is_none());
    if !knows_all_coins || unreturned > Amount::ZERO {
        unreturned = loan.recover().await.unwrap_or(unreturned);
    } else if is_confirmed {
        // Pending repayments can be lost with a disk, so a later command closes such a loan.
        loan.close();
    }
    Ok(LoadReport { machines, unreturned: Some(unreturned), ..LoadReport::of(counts, &plan) })
}

/// A load whose clients have their UTXOs.
struct Funded<'a> {
    plan: &'a LoadPlan,
    clients: ClientCoins,
    witness: ReachablePeer,
    targets: Targets,
    workers: Vec<Worker>,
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
        let mut reset = JoinSet::new();
        reset.spawn(witness.clone().until_reset());
        let is_changing = targets.change_probe();
        let sending = async {
            if workers.is_empty() {
                let ready = sign(plan.clone(), clients, witness, stop.clone()).await;
                let counts =
                    send_from_here(ready, targets, is_changing, out, stop, on_progress).await?;
                return Ok((counts, Vec::new()));
            }
            machines::hand_out(&mut workers, plan, &clients, targets.added_from, out.is_some())?;
            machines::follow(workers, plan, is_changing, out, stop, on_progress).await
        };
        tokio::select! {
            _ = reset.join_next() => Err(LocalnetError::WasReset),
            result = sending => result,
        }
    }
}

/// Runs the clients that are in this process.
async fn send_from_here(
    ready: ReadyPart,
    targets: Targets,
    is_changing: ChangeProbe,
    out: Option<&mut (dyn Write + Send)>,
    stop: watch::Receiver<bool>,
    on_progress: &mut (dyn FnMut(LoadProgress) + Send),
) -> Result<Counts, LocalnetError> {
    let (updates, endpoints) = watch::channel(targets.endpoints());
    // Follow the targets in a separate task, because the current task is woken for each
    // transaction. Dropping the `JoinSet` ends the separate task.
    let mut following = JoinSet::new();
    following.spawn(targets.follow(updates));
    ready.run(endpoints, is_changing, out, stop, on_progress).await.map_err(out_error)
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
            successor: Box::pin(async move {
                match peer.successor(LAG_MAX).await {
                    Ok(next) => next.into(),
                    // The reset ends the whole load.
                    Err(_) => std::future::pending().await,
                }
            }),
        }
    }
}

/// How long the witness, the node whose chain the load follows, may lag before it is replaced. Its
/// lag counts as latency, so this is short.
const LAG_MAX: Duration = Duration::from_millis(100);

fn out_error(error: io::Error) -> LocalnetError {
    LocalnetError::io("--out".as_ref(), error)
}

/// Whether a new transaction can spend the UTXO at every node.
pub const fn is_usable(coin: &CoinInfo) -> bool {
    coin.mature && !coin.pending && !coin.spent_by_pending
}
