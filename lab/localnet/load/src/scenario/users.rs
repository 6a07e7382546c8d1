//! Submits a scenario's transactions to real nodes. The transactions and their times come from the
//! same models as in the simulator.

use std::sync::{Arc, Mutex};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use synod_consensus::Chain;
use synod_ledger::{SecretKey, Tx};
use synod_machine::{Rng, Time};
use synod_node::api::client::Client;
use synod_scenario::keys::PEOPLE;
use synod_scenario::payer::{CONFLICT_DELAY, Payer, PaymentOrder, SUBMISSION_DRAWS};
use synod_scenario::trial::START_SPREAD;
use synod_scenario::{ArrivalSchedule, ClosedLoop, Load, ScenarioPlan};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::Clock;
use super::sightings::{Payment, Sightings, lock};

/// The maximum number of transactions that wait for an answer, each on its own connection. Further
/// transactions are delayed, and the delay counts towards their latency.
const UNANSWERED_MAX: usize = 4_096;

/// The users of a scenario, who make its transactions.
pub struct Users {
    load: Load,
    arrivals: ArrivalSchedule,
    chain: Arc<Chain>,
    payer: Mutex<Payer>,
    rng: Mutex<Rng>,
    /// The clients of the nodes' APIs.
    apis: Vec<Client>,
    seen: Arc<Mutex<Sightings>>,
    clock: Clock,
}

impl Users {
    /// Creates the users with these keys. `apis` has a client for each node.
    pub fn new(
        plan: &ScenarioPlan,
        chain: Arc<Chain>,
        keys: [SecretKey; PEOPLE as usize],
        apis: Vec<Client>,
        seen: Arc<Mutex<Sightings>>,
        clock: Clock,
    ) -> Self {
        let payer = Payer::with_keys(keys, plan.seed, &chain, &plan.load)
            .with_replacements(plan.load.replacements);
        Self {
            load: plan.load.clone(),
            arrivals: ArrivalSchedule::of(plan),
            payer: Mutex::new(payer.padded_to(plan.load.transaction_bytes)),
            chain,
            rng: Mutex::new(Rng::new(plan.seed, 0, "load")),
            apis,
            seen,
            clock,
        }
    }

    /// Submits transactions until the load ends or the task is aborted.
    #[inline(never)]
    pub fn pay(self) -> BoxFuture<'static, ()> {
        Arc::new(self).pay_all().boxed()
    }

    async fn pay_all(self: Arc<Self>) {
        let mut tasks = JoinSet::new();
        let start = self.load.from.max(self.clock.now());
        if let Some(clients) = self.load.clients {
            for _ in 0..clients.count {
                let delay = lock(&self.rng).below(START_SPREAD.as_nanos() as u64);
                tasks.spawn(Arc::clone(&self).pay_in_turn(clients, Time(start.0 + delay)).boxed());
            }
        }
        let mut arrivals = self.arrivals.clone();
        let mut next = arrivals.first(&mut lock(&self.rng)).map(|first| first.max(start));
        while let Some(due_at) = next.filter(|due_at| *due_at <= self.load.until) {
            self.clock.sleep_until(due_at).await;
            let order = lock(&self.payer).next_payment(&self.chain);
            if let Some(PaymentOrder { tx, conflicting, .. }) = order {
                let conflicting = conflicting.map(|tx| (tx, due_at + CONFLICT_DELAY));
                for (tx, due_at) in [(tx, due_at)].into_iter().chain(conflicting) {
                    let users = Arc::clone(&self);
                    tasks.spawn(async move { _ = users.submit(tx, due_at).await }.boxed());
                }
            }
            while tasks.try_join_next().is_some() {}
            if tasks.len() >= UNANSWERED_MAX {
                tasks.join_next().await;
            }
            next = arrivals.after(due_at, &mut lock(&self.rng));
        }
        tasks.join_all().await;
    }

    /// Runs a closed-loop client, which waits for each commit before its next transaction.
    async fn pay_in_turn(self: Arc<Self>, clients: ClosedLoop, mut due_at: Time) {
        while due_at <= self.load.until {
            self.clock.sleep_until(due_at).await;
            let retry_at = due_at + clients.retry;
            let Some(PaymentOrder { tx, .. }) = lock(&self.payer).next_payment(&self.chain) else {
                due_at = retry_at;
                continue;
            };
            let (sender, committed) = oneshot::channel();
            let id = tx.id();
            lock(&self.seen).waiting.insert(id, sender);
            let is_accepted = tokio::select! {
                is_accepted = self.submit(tx, due_at) => is_accepted,
                () = self.clock.sleep_until(retry_at) => false,
            };
            due_at = if is_accepted {
                // The sender is dropped at the commit.
                let _ = committed.await;
                self.clock.now() + self.load.draw_wait(&mut lock(&self.rng))
            } else {
                lock(&self.seen).waiting.remove(&id);
                retry_at
            };
        }
    }

    /// Submits a transaction to a random full node that is online, and returns whether it was
    /// accepted.
    async fn submit(&self, tx: Tx, due_at: Time) -> bool {
        if due_at > self.clock.now() {
            self.clock.sleep_until(due_at).await;
        }
        let Some(peer) = self.draw_peer() else {
            lock(&self.payer).on_refused(&tx.id());
            return false;
        };
        let answer = self.apis[peer].submit(&tx).await;
        match &answer {
            Ok(_) => {
                let payment = Payment { peer, due_at, accepted_at: self.clock.now() };
                lock(&self.seen).payments.entry(tx.id()).or_insert(payment);
                lock(&self.payer).on_accepted(&tx);
            }
            // The transaction may still be confirmed, so its UTXOs stay reserved.
            Err(error) if error.leaves_result_unknown() => {}
            Err(_) => {
                lock(&self.payer).on_refused(&tx.id());
                let mut seen = lock(&self.seen);
                if !seen.is_switching {
                    seen.refused += 1;
                }
            }
        }
        answer.is_ok()
    }

    fn draw_peer(&self) -> Option<usize> {
        let count = self.apis.len() as u64;
        let draws = [(); SUBMISSION_DRAWS].map(|()| lock(&self.rng).below(count) as usize);
        let seen = lock(&self.seen);
        if seen.is_switching {
            return None;
        }
        draws.into_iter().find(|peer| seen.tips.get(*peer).is_some_and(Option::is_some))
    }
}
