//! Runs the clients of a load that are in this process: all of them, or one machine's part.

use std::io::Write;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use serde::{Deserialize, Serialize};
use synod_ledger::SecretKey;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use zeroize::Zeroize as _;

use super::report::Counts;
use super::signing::{self, Payers, SignedAhead};
use super::{
    CoinPool, LoadContext, LoadPlan, LoadProgress, OwnCoin, START_DELAY, TICK, Target, backlog_max,
    batches, client, follow, tally,
};
use crate::error::LocalnetError;
use crate::nodes::reach::ReachablePeer;
use crate::pay::wallets::UnlockedWallet;

/// The UTXOs of some clients, and the secret keys of all wallets of the load.
#[derive(Serialize, Deserialize)]
pub(super) struct ClientCoins {
    clients: Range<usize>,
    coins: Vec<Vec<OwnCoin>>,
    keys: Vec<[u8; 32]>,
}

impl ClientCoins {
    /// Those of all clients.
    pub(super) fn new(
        pools: Vec<CoinPool>,
        wallets: &[UnlockedWallet],
        temporary: &[SecretKey],
    ) -> Self {
        let keys = wallets.iter().map(|wallet| &wallet.secret).chain(temporary);
        Self {
            clients: 0..pools.len(),
            coins: pools.iter().map(CoinPool::confirmed_coins).collect(),
            keys: keys.map(|key| *key.to_bytes()).collect(),
        }
    }

    pub(super) fn part(&self, clients: Range<usize>) -> Self {
        Self { coins: self.coins[clients.clone()].to_vec(), clients, keys: self.keys.clone() }
    }
}

impl Drop for ClientCoins {
    fn drop(&mut self) {
        self.keys.zeroize();
    }
}

/// Clients that can start.
pub(super) struct ReadyPart {
    plan: LoadPlan,
    clients: Range<usize>,
    pools: Vec<(CoinPool, SignedAhead)>,
    payers: Arc<Payers>,
    /// The witness before the load.
    witness: ReachablePeer,
}

impl ReadyPart {
    /// Signs transactions in advance.
    pub(super) async fn sign(
        plan: LoadPlan,
        own: ClientCoins,
        witness: ReachablePeer,
        stop: &watch::Receiver<bool>,
    ) -> Self {
        let mut pools: Vec<CoinPool> = own.coins.iter().cloned().map(CoinPool::new).collect();
        if plan.rate.is_none_or(|rate| rate > signing::RATE_MIN) {
            pools.iter_mut().for_each(CoinPool::spare_small_coins);
        }
        let keys = own.keys.iter().map(|key| SecretKey::from_bytes(*key)).collect();
        let payers = Arc::new(Payers::new(witness.status.chain.id, keys, &plan));
        let clients = own.clients.clone();
        let share = clients.len() as f64 / plan.clients as f64;
        let own_plan = LoadPlan { rate: plan.rate.map(|rate| share * rate), ..plan.clone() };
        let signing = tokio::task::spawn_blocking({
            let (payers, stop) = (Arc::clone(&payers), stop.clone());
            move || payers.sign_ahead(&own.coins, &own_plan, &stop)
        });
        let pools = pools.into_iter().zip(signing.await.expect("signing does not panic")).collect();
        Self { plan, clients, pools, payers, witness }
    }

    /// Sends the transactions to the first `preferred` targets, or to others while those are down.
    pub(super) async fn run(
        self,
        targets: Vec<Target>,
        preferred: usize,
        out: Option<&mut (dyn Write + Send)>,
        stop: watch::Receiver<bool>,
        on_progress: impl FnMut(LoadProgress),
    ) -> Result<Counts, LocalnetError> {
        let Self { plan, clients, pools, payers, witness } = self;
        let (queues, queued): (_, Vec<_>) =
            targets.iter().map(|_| mpsc::unbounded_channel()).unzip();
        let common = Arc::new(LoadContext {
            schedule: plan.schedule(),
            backlog_max: backlog_max(&witness.status),
            queues,
            // Start slightly later, so that the first transaction is not late.
            start: Instant::now() + START_DELAY,
            down_until_ms: targets.iter().map(|_| AtomicU64::new(0)).collect(),
            payers,
            clients,
            targets,
            preferred,
            plan,
        });
        // These tasks end when the set is dropped.
        let mut senders = JoinSet::new();
        for (peer, queue) in queued.into_iter().enumerate() {
            senders.spawn(batches::run(Arc::clone(&common), peer, queue));
        }
        run_clients(common, witness, pools, out, stop, on_progress).await
    }
}

async fn run_clients(
    common: Arc<LoadContext>,
    witness: ReachablePeer,
    pools: Vec<(CoinPool, SignedAhead)>,
    mut out: Option<&mut (dyn Write + Send)>,
    stop: watch::Receiver<bool>,
    mut on_progress: impl FnMut(LoadProgress),
) -> Result<Counts, LocalnetError> {
    let (outcome_sender, mut outcomes) = mpsc::unbounded_channel();
    let (listener, mut steps) = mpsc::unbounded_channel();
    let mut listeners = vec![listener];
    let mut tasks = JoinSet::new();
    for (client_index, pool) in common.clients.clone().zip(pools) {
        let (listener, client_steps) = mpsc::unbounded_channel();
        listeners.push(listener);
        let common = Arc::clone(&common);
        let outcome_sender = outcome_sender.clone();
        tasks.spawn(client::run(
            common,
            client_index,
            pool,
            client_steps,
            outcome_sender,
            stop.clone(),
        ));
    }
    // Only the clients keep senders, so that the channel closes when the last client ends.
    drop(outcome_sender);
    let follower = tokio::spawn(follow::run(Arc::clone(&common), witness, listeners));
    let mut tally = tally::LoadTally::new(common.start);
    let processor_time = processor_time_used();
    let mut tick = tokio::time::interval(TICK);
    let mut settle_until = None;
    while settle_until
        .is_none_or(|until| Instant::now() < until && !tally.is_settled() && !*stop.borrow())
    {
        tokio::select! {
            biased;
            outcome = outcomes.recv(), if settle_until.is_none() => match outcome {
                Some(outcome) => tally.count_outcome(outcome, &common.targets, &mut out)?,
                None => settle_until = Some(Instant::now() + common.plan.settle),
            },
            Some(step) = steps.recv() => tally.apply_step(&step),
            _ = tick.tick() => on_progress(tally.progress()),
        }
    }
    follower.abort();
    on_progress(tally.progress());
    let times = tally::Times {
        interrupted_after: stop.borrow().then(|| common.start.elapsed()),
        processor: processor_time_used().saturating_sub(processor_time),
    };
    let mut counts =
        tally.counts(&common.plan, common.plan.scheduled_for(common.clients.clone()), times);
    for spending in tasks.join_all().await {
        counts.spending.add(spending);
    }
    Ok(counts)
}

/// The processor time that this process has used.
fn processor_time_used() -> Duration {
    let Ok(usage) = getrusage(UsageWho::RUSAGE_SELF) else { return Duration::ZERO };
    Duration::from_micros(
        (usage.user_time() + usage.system_time()).num_microseconds().unsigned_abs(),
    )
}
