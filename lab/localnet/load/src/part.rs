//! Runs this process's clients of a load: all clients, or the clients assigned to one machine.

use std::io::{self, Write};
use std::ops::Range;
use std::sync::{Arc, Mutex, RwLock};
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use serde::{Deserialize, Serialize};
use synod_ledger::SecretKey;
use synod_machine::Time;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use zeroize::Zeroize as _;

use crate::context::LoadContext;
use crate::eras::{self, ChangeProbe, Eras};
use crate::signing::{self, Payers, SignedAhead};
use crate::{
    CoinPool, Counts, Endpoint, LoadPlan, LoadProgress, OwnCoin, Witness, client, follow, tally,
};

/// The UTXOs of some clients, and the secret keys of all wallets of the load.
#[derive(Serialize, Deserialize)]
pub struct ClientCoins {
    clients: Range<usize>,
    coins: Vec<Vec<OwnCoin>>,
    keys: Vec<[u8; 32]>,
}

impl ClientCoins {
    /// The UTXOs of all clients. `keys` lists the wallets' keys, followed by the temporary keys.
    pub fn new(pools: Vec<CoinPool>, keys: &[&SecretKey]) -> Self {
        Self {
            clients: 0..pools.len(),
            coins: pools.iter().map(CoinPool::confirmed_coins).collect(),
            keys: keys.iter().map(|key| *key.to_bytes()).collect(),
        }
    }

    /// A copy with only the UTXOs of `clients`, and all keys.
    pub fn part(&self, clients: Range<usize>) -> Self {
        Self { coins: self.coins[clients.clone()].to_vec(), clients, keys: self.keys.clone() }
    }
}

impl Drop for ClientCoins {
    fn drop(&mut self) {
        self.keys.zeroize();
    }
}

/// The clients of this process, ready to start.
pub struct ReadyPart {
    plan: LoadPlan,
    clients: Range<usize>,
    pools: Vec<(CoinPool, SignedAhead)>,
    payers: Payers,
    /// The witness, with its status from before the load.
    witness: Witness,
}

impl ReadyPart {
    /// Signs transactions in advance, on all cores. This can block for a long time.
    pub fn sign(
        plan: LoadPlan,
        own: &ClientCoins,
        witness: Witness,
        stop: &watch::Receiver<bool>,
    ) -> Self {
        let mut pools: Vec<CoinPool> = own.coins.iter().cloned().map(CoinPool::new).collect();
        if plan.rate.is_none_or(|rate| rate > signing::RATE_MIN) {
            pools.iter_mut().for_each(CoinPool::spare_small_coins);
        }
        let keys = own.keys.iter().map(|key| SecretKey::from_bytes(*key)).collect();
        let payers = Payers::new(witness.status.chain.id, keys, &plan);
        let clients = own.clients.clone();
        let share = clients.len() as f64 / plan.clients as f64;
        let own_plan = LoadPlan { rate: plan.rate.map(|rate| share * rate), ..plan.clone() };
        let pools = pools.into_iter().zip(payers.sign_ahead(&own.coins, &own_plan, stop)).collect();
        Self { plan, clients, pools, payers, witness }
    }

    /// Sends the transactions to `targets`, which may change, but must never be empty. Writes each
    /// acknowledgement to `out` as a line of JSON, and fails only if that write fails.
    #[inline(never)]
    pub fn run<'a, 'out: 'a>(
        self,
        mut targets: watch::Receiver<Vec<Endpoint>>,
        is_changing: ChangeProbe,
        out: Option<&'out mut (dyn Write + Send)>,
        stop: watch::Receiver<bool>,
        on_progress: &'a mut (dyn FnMut(LoadProgress) + Send),
    ) -> BoxFuture<'a, io::Result<Counts>> {
        let Self { plan, clients, pools, payers, witness } = self;
        let common = Arc::new(LoadContext {
            schedule: plan.schedule(),
            eras: Mutex::new(Eras::new((&witness.status).into())),
            // Start slightly later, so that the first transaction is not late.
            start: Instant::now() + START_DELAY,
            payers,
            clients,
            targets: RwLock::default(),
            plan,
        });
        Box::pin(async move {
            // These tasks end when the set is dropped.
            let mut senders = JoinSet::new();
            common.set_targets(&targets.borrow_and_update(), &mut senders);
            let running = run_clients(
                Arc::clone(&common),
                witness,
                is_changing,
                pools,
                out,
                stop,
                on_progress,
            );
            tokio::pin!(running);
            loop {
                tokio::select! {
                    counts = &mut running => return counts,
                    Ok(()) = targets.changed() => {
                        common.set_targets(&targets.borrow(), &mut senders);
                    }
                }
            }
        })
    }
}

/// The delay before the first transaction.
const START_DELAY: Duration = Duration::from_millis(100);
/// The interval of progress reports.
pub const TICK: Duration = Duration::from_millis(200);

async fn run_clients(
    common: Arc<LoadContext>,
    witness: Witness,
    is_changing: ChangeProbe,
    pools: Vec<(CoinPool, SignedAhead)>,
    mut out: Option<&mut (dyn Write + Send)>,
    stop: watch::Receiver<bool>,
    on_progress: &mut (dyn FnMut(LoadProgress) + Send),
) -> io::Result<Counts> {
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
    // The tasks end when the set is dropped.
    let mut follower = JoinSet::new();
    follower.spawn(follow::run(Arc::clone(&common), witness, listeners).boxed());
    follower.spawn(eras::watch(Arc::clone(&common), is_changing).boxed());
    let mut tally = tally::LoadTally::new(common.start);
    let processor_time = processor_time_used();
    let mut tick = tokio::time::interval(TICK);
    let elapsed = || common.pace().origin.elapsed();
    let progress = |tally: &tally::LoadTally| LoadProgress {
        paused: common.eras().paused(),
        ..tally.progress()
    };
    let is_before = |until| common.pace().awaits_change || elapsed() < until;
    let mut settle_until = None;
    while settle_until
        .is_none_or(|until| is_before(until) && !tally.is_settled() && !*stop.borrow())
    {
        tokio::select! {
            biased;
            outcome = outcomes.recv(), if settle_until.is_none() => match outcome {
                Some(outcome) => tally.count_outcome(outcome, &common.targets().all, &mut out)?,
                None => settle_until = Some(elapsed() + common.plan.settle),
            },
            Some(step) = steps.recv() => tally.apply_step(&step),
            _ = tick.tick() => on_progress(progress(&tally)),
        }
    }
    drop(follower);
    on_progress(progress(&tally));
    // If the load ends during a pause, do not count that pause against the old engine.
    let end = common.eras().stopped_since().unwrap_or(common.now());
    let paused = common.eras().paused();
    let times = tally::Times {
        end,
        interrupted_after: stop.borrow().then(|| end.since(Time::ZERO + paused)),
        processor: processor_time_used().saturating_sub(processor_time),
    };
    tally.eras = common.eras().logged();
    let patience = common.eras().patience().or(common.plan.patience);
    let plan = LoadPlan { patience, ..common.plan.clone() };
    let mut counts = tally.counts(&plan, plan.scheduled_for(common.clients.clone()), times);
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
