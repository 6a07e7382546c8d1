//! A client of a load: submits its part of the transactions when they are due, several in parallel
//! if answers are slow.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use synod_ledger::{IdMap, Tx, TxId};
use synod_node::api::client::{ApiError, ClientError, ErrorCode};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::batches::Queued;
use crate::coins::{CoinPool, CreatedCoins, SelectedCoins};
use crate::context::{LoadContext, Pace, RETRY_DELAY};
use crate::follow::ChainStep;
use crate::signing::SignedAhead;
use crate::{Schedule, Spending, unless_stopped};

/// A transaction's due time and result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PaymentOutcome {
    /// The time at which the transaction was due.
    pub(crate) due: Instant,
    /// Whether the transaction waited for a block, because the client had no UTXO.
    pub(crate) lacked_coin: bool,
    /// The result.
    pub(crate) result: SubmissionResult,
}

/// The result of submitting a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SubmissionResult {
    /// A node acknowledged the transaction.
    Accepted {
        /// The transaction.
        id: TxId,
        /// The node's index in the list of targets.
        peer: usize,
        /// The time of the acknowledgement.
        at: Instant,
    },
    /// The client never sent this transaction, nor any of its later ones.
    NotSent {
        /// The number of unsent transactions. Billions may remain when a long load is stopped.
        count: u64,
    },
    /// A node refused the transaction.
    Refused {
        /// The error code.
        code: String,
    },
    /// The transaction was sent, but not answered.
    Unknown {
        /// The transaction.
        id: TxId,
    },
}

/// A node's answer to a transaction.
enum Answer {
    Accepted {
        peer: usize,
        at: Instant,
    },
    Refused {
        code: String,
    },
    /// Another program has spent the UTXOs.
    Taken,
    Unknown,
    Unreachable,
}

/// A transaction that is due.
#[derive(Clone, Copy)]
struct Due {
    /// Its number in the load.
    number: u64,
    at: Instant,
}

/// A submitted transaction with its answer.
struct Submission {
    due: Due,
    tx: Tx,
    selected: SelectedCoins,
    created: CreatedCoins,
    answer: Answer,
}

struct Sender {
    common: Arc<LoadContext>,
    pool: CoinPool,
    signed: SignedAhead,
    spending: Spending,
    /// Due transactions that wait for a UTXO or for an earlier transaction's answer.
    waiting: VecDeque<Due>,
    /// When the client last had no UTXO although all its transactions were answered.
    lacked_coin_at: Option<Instant>,
    /// When a node last refused a transaction.
    refused_at: Option<Instant>,
    in_flight: FuturesUnordered<BoxFuture<'static, Submission>>,
    /// For each transaction in flight, whether its block has arrived before the node's answer.
    is_confirmed: IdMap<TxId, bool>,
    /// The transactions that are neither answered nor confirmed, each with its node. Each ties up a
    /// UTXO.
    unanswered: IdMap<TxId, (Tx, usize)>,
    /// The requests that resubmit unanswered transactions after a switch.
    repeats: JoinSet<Answer>,
    /// The last [`Pace::origin`] that the client has used. A different origin means a switch.
    origin: Instant,
    steps: mpsc::UnboundedReceiver<Arc<ChainStep>>,
    outcomes: mpsc::UnboundedSender<PaymentOutcome>,
    stop: watch::Receiver<bool>,
}

/// The maximum number of a client's transactions in flight, unless one request holds more. Further
/// transactions wait, which counts as latency.
const IN_FLIGHT_MAX: usize = 64;
/// A client without a rate counts as short of UTXOs for this long after it last had none.
const CATCH_UP: Duration = Duration::from_secs(1);
/// How long a client without a rate pauses after a refusal.
const PAUSE: Duration = Duration::from_millis(50);
/// The interval at which a held client checks whether it may resume.
const HOLD_INTERVAL: Duration = Duration::from_millis(10);

/// Sends the transactions of the client with this index.
pub(crate) async fn run(
    common: Arc<LoadContext>,
    client_index: usize,
    (pool, signed): (CoinPool, SignedAhead),
    steps: mpsc::UnboundedReceiver<Arc<ChainStep>>,
    outcomes: mpsc::UnboundedSender<PaymentOutcome>,
    stop: watch::Receiver<bool>,
) -> Spending {
    let (schedule, clients) = (common.schedule, common.plan.clients);
    let mut sender = Sender {
        origin: common.start,
        common,
        pool,
        signed,
        spending: Spending::default(),
        waiting: VecDeque::new(),
        lacked_coin_at: None,
        refused_at: None,
        in_flight: FuturesUnordered::new(),
        is_confirmed: IdMap::default(),
        unanswered: IdMap::default(),
        repeats: JoinSet::new(),
        steps,
        outcomes,
        stop,
    };
    match schedule {
        Some(schedule) => sender.follow(schedule, schedule.of_client(client_index, clients)).await,
        None => sender.saturate((client_index as u64..).step_by(clients)).await,
    }
    if sender.common.plan.payers.is_some() {
        sender.spending.left = sender.pool.into_unspent();
    }
    sender.spending
}

impl Sender {
    /// Sends the transactions with these numbers when the schedule says so.
    async fn follow(&mut self, schedule: Schedule, numbers: impl Iterator<Item = u64>) {
        let time_max = self.common.plan.duration + self.common.plan.settle;
        let due = |number, pace: Pace| Due { number, at: pace.origin + schedule.due(number) };
        let mut pace = self.pace();
        let mut upcoming = numbers.peekable();
        while upcoming.peek().is_some() || !self.waiting.is_empty() || !self.in_flight.is_empty() {
            let next = match upcoming.peek() {
                _ if pace.is_held => Instant::now() + HOLD_INTERVAL,
                Some(number) => due(*number, pace).at,
                None => pace.origin + time_max,
            };
            if !self.wait_until(next).await {
                break;
            }
            pace = self.pace();
            let now = Instant::now();
            let is_over = now >= pace.origin + time_max && !pace.awaits_change;
            if is_over && (pace.is_held || upcoming.peek().is_none()) {
                break;
            }
            if pace.is_held {
                continue;
            }
            while let Some(number) = upcoming.next_if(|number| due(*number, pace).at <= now) {
                self.waiting.push_back(due(number, pace));
            }
            self.send_waiting();
        }
        self.await_answers().await;
        let mut rest = self.waiting.iter().copied().chain(upcoming.map(|number| due(number, pace)));
        // Use `size_hint`, which is exact here, because counting could take billions of steps.
        let count = rest.size_hint().0 as u64;
        if let Some(first) = rest.next() {
            self.report(first, SubmissionResult::NotSent { count });
        }
    }

    /// Sends as many transactions as it can, for the load's duration.
    async fn saturate(&mut self, mut numbers: impl Iterator<Item = u64>) {
        let mut next = self.common.start;
        while self.wait_until(next).await {
            let pace = self.pace();
            let end = pace.origin + self.common.plan.duration;
            let at = Instant::now();
            // Do not end the load yet: if this hold is the pause of a switch, the end is postponed.
            if pace.awaits_change || pace.is_held && at < end + self.common.plan.settle {
                next = at + HOLD_INTERVAL;
                continue;
            }
            if at >= end {
                break;
            }
            let paused_until = self.refused_at.map(|at| at + PAUSE).filter(|until| at < *until);
            next = paused_until.unwrap_or(end);
            while paused_until.is_none() && self.wants_more(pace) {
                self.waiting.extend(numbers.next().map(|number| Due { number, at }));
                self.send_waiting();
            }
            self.send_waiting();
        }
        self.await_answers().await;
    }

    /// Returns the current pace. After a switch, also resubmits the transactions that the stopping
    /// nodes left unanswered, because the load would otherwise lose their UTXOs in the new era.
    fn pace(&mut self) -> Pace {
        let pace = self.common.pace();
        if !pace.is_held && pace.origin != self.origin {
            self.origin = pace.origin;
            for (tx, peer) in std::mem::take(&mut self.unanswered).into_values() {
                let common = Arc::clone(&self.common);
                self.repeats.spawn(async move { common.send_to(&tx, peer).await });
            }
        }
        pace
    }

    /// Handles the next answer or block, if it comes before `time`. Returns whether the load goes
    /// on.
    async fn wait_until(&mut self, time: Instant) -> bool {
        tokio::select! {
            biased;
            _ = self.stop.wait_for(|stop| *stop).map(drop) => return false,
            Some(submission) = self.in_flight.next(), if !self.in_flight.is_empty() => {
                self.on_answer(submission);
                // Answers arrive in batches of hundreds, so handle all that are ready.
                while let Some(Some(submission)) = self.in_flight.next().now_or_never() {
                    self.on_answer(submission);
                }
            }
            Some(step) = self.steps.recv() => self.on_step(&step),
            () = tokio::time::sleep_until(time) => {}
        }
        true
    }

    /// Whether a client without a schedule should make another transaction.
    fn wants_more(&self, pace: Pace) -> bool {
        let backlog = self.pool.unconfirmed_payments() + self.in_flight.len();
        let is_short = backlog * self.common.plan.clients < pace.backlog_max;
        is_short && self.waiting.is_empty() && self.has_room()
    }

    fn has_room(&self) -> bool {
        self.in_flight.len() < IN_FLIGHT_MAX.max(self.common.plan.batch_max / 2)
    }

    /// Sends due transactions until the UTXOs run out or too many transactions are in flight.
    fn send_waiting(&mut self) {
        while self.has_room() {
            let Some(&due) = self.waiting.front() else { return };
            let needed = self.common.plan.cost_max();
            let peer = self.common.target_of(due.number);
            let Some(selected) = self.pool.take(needed, peer, |peer| self.common.is_up(peer))
            else {
                if self.in_flight.is_empty() {
                    self.lacked_coin_at = Some(Instant::now());
                }
                return;
            };
            self.waiting.pop_front();
            let (tx, created) = self.common.payers.pay(&selected.coins, &mut self.signed);
            self.is_confirmed.insert(created.change.point.tx, false);
            let common = Arc::clone(&self.common);
            let stop = self.stop.clone();
            let sending = async move {
                let answer = unless_stopped(common.send(&tx, &selected), stop).await;
                let answer = answer.unwrap_or(Answer::Unknown);
                Submission { due, tx, selected, created, answer }
            };
            self.in_flight.push(Box::pin(sending));
        }
    }

    fn on_answer(&mut self, submission: Submission) {
        let Submission { due, tx, selected, created, answer } = submission;
        let id = created.change.point.tx;
        let is_confirmed = self.is_confirmed.remove(&id) == Some(true);
        let result = match answer {
            Answer::Accepted { peer, at } => {
                self.pool.accepted(&selected, created, peer);
                self.spending.payers.insert(selected.wallet());
                self.spending.combined += u64::from(selected.coins.len() > 1);
                SubmissionResult::Accepted { id, peer, at }
            }
            Answer::Refused { code } => {
                self.refused_at = Some(Instant::now());
                self.on_refusal(&code, selected);
                SubmissionResult::Refused { code }
            }
            Answer::Taken => {
                self.pool.set_aside(selected);
                return self.waiting.push_front(due);
            }
            Answer::Unknown => {
                self.pool.add_uncertain(created);
                if !is_confirmed {
                    self.unanswered.insert(id, (tx, selected.peer));
                }
                SubmissionResult::Unknown { id }
            }
            Answer::Unreachable => {
                self.pool.returned(selected);
                return self.waiting.push_front(due);
            }
        };
        if is_confirmed {
            self.pool.confirmed(&id);
        }
        self.report(due, result);
    }

    /// Returns the UTXO of a refused transaction to the pool if another transaction may spend it.
    fn on_refusal(&mut self, code: &str, selected: SelectedCoins) {
        match ErrorCode::named(code) {
            // The node's mempool is full, or the node is behind: a confirmed UTXO stays usable.
            Some(
                ErrorCode::TooMany
                | ErrorCode::TxFeeTooLow
                | ErrorCode::TxMissingCoin
                | ErrorCode::TxPoolFull,
            ) if selected.depth == 0 => self.pool.returned(selected),
            // The node has not checked the UTXOs, so they stay usable. The node accepts
            // transactions again once earlier ones are final.
            Some(ErrorCode::TooManyPending) => self.pool.returned(selected),
            Some(_) | None => self.pool.set_aside(selected),
        }
    }

    fn on_step(&mut self, step: &ChainStep) {
        if let ChainStep::Connected { ids, .. } = step {
            for id in ids {
                if !self.unanswered.is_empty() {
                    self.unanswered.remove(id);
                }
                match self.is_confirmed.get_mut(id) {
                    Some(is_confirmed) => *is_confirmed = true,
                    None => self.pool.confirmed(id),
                }
            }
        }
    }

    async fn await_answers(&mut self) {
        while let Some(submission) = self.in_flight.next().await {
            self.on_answer(submission);
        }
    }

    fn report(&self, due: Due, result: SubmissionResult) {
        // Without a schedule, no transaction is due during a shortage of UTXOs, so count the
        // transactions made just after it.
        let after = if self.common.schedule.is_some() { Duration::ZERO } else { CATCH_UP };
        let lacked_coin = self.lacked_coin_at.is_some_and(|at| due.at <= at + after);
        // The receiver is dropped only if the whole load was cancelled.
        let _ = self.outcomes.send(PaymentOutcome { due: due.at, lacked_coin, result });
    }
}

impl LoadContext {
    /// Submits a transaction to the selected node. If that node is unreachable or behind, tries the
    /// next one, unless the transaction spends an unconfirmed UTXO, which only the selected node is
    /// sure to know.
    async fn send(&self, tx: &Tx, selected: &SelectedCoins) -> Answer {
        let peer_count = self.targets().all.len();
        let mut answer = Answer::Unreachable;
        for offset in 0..peer_count {
            let peer = (selected.peer + offset) % peer_count;
            if !self.is_up(peer) {
                continue;
            }
            answer = self.send_to(tx, peer).await;
            let missing_coin = ErrorCode::TxMissingCoin.name();
            let is_behind = matches!(&answer, Answer::Refused { code } if code == missing_coin);
            let may_retry =
                selected.depth == 0 && (is_behind || matches!(answer, Answer::Unreachable));
            if matches!(answer, Answer::Unknown) {
                self.submit_again(tx, peer).await;
            }
            if !may_retry {
                return answer;
            }
        }
        if matches!(answer, Answer::Unreachable) {
            // No node is reachable: wait before trying again.
            tokio::time::sleep(RETRY_DELAY).await;
        }
        answer
    }

    async fn send_to(&self, tx: &Tx, peer: usize) -> Answer {
        let result = if self.plan.batch_max > 1 {
            let (reply, answer) = oneshot::channel();
            // The queue is closed only if the whole load was cancelled.
            let _ = self.targets().states[peer].queue.send(Queued { tx: tx.clone(), reply });
            let Ok(result) = answer.await else { return Answer::Unreachable };
            result
        } else {
            self.client(peer).submit(tx).await
        };
        match result {
            // Another program has made the same transaction with the same key.
            Ok(submitted) if submitted.known => Answer::Taken,
            Ok(_) => Answer::Accepted { peer, at: Instant::now() },
            Err(error) if error.leaves_result_unknown() => {
                self.set_down(peer);
                Answer::Unknown
            }
            Err(ClientError::Api(error)) if error.is(ErrorCode::TxConflict) => Answer::Taken,
            Err(ClientError::Api(error)) if !is_unavailable(&error) => {
                Answer::Refused { code: error.code }
            }
            Err(_) => {
                self.set_down(peer);
                Answer::Unreachable
            }
        }
    }

    /// Submits a transaction again, to the next node, because `first_peer` did not answer. The same
    /// transaction cannot be confirmed twice. If the transaction were lost and not resubmitted, its
    /// UTXO would stay unusable until the load ends.
    async fn submit_again(&self, tx: &Tx, first_peer: usize) {
        let peer_count = self.targets().all.len();
        let mut others = (1..peer_count).map(|offset| (first_peer + offset) % peer_count);
        if let Some(peer) = others.find(|peer| self.is_up(*peer)) {
            // Ignore the answer: the result stays unknown until the transaction is confirmed.
            self.send_to(tx, peer).await;
        }
    }
}

/// Whether the error means that the node accepts no transactions at all.
fn is_unavailable(error: &ApiError) -> bool {
    [ErrorCode::Halted, ErrorCode::Stopping, ErrorCode::Unsettled]
        .into_iter()
        .any(|it| error.is(it))
}
