//! A client of a load: submits its share of the payments when they are due, several in parallel if
//! answers are slow.

use std::collections::VecDeque;
use std::sync::Arc;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use synod_ledger::{Amount, Coin, Height, OutPoint, Output, PaymentBuilder, Tx, TxId};
use synod_node::api::client::{ClientError, ErrorCode};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use super::coins::{CoinPool, CreatedCoins, OwnCoin, SelectedCoins};
use super::follow::ChainStep;
use super::{LoadContext, unless_stopped};

/// A payment's due time and result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PaymentOutcome {
    /// The time at which it was due.
    pub(super) due: Instant,
    /// The result.
    pub(super) result: SubmissionResult,
}

/// The result of submitting a payment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SubmissionResult {
    /// A peer acknowledged it.
    Accepted {
        /// The payment.
        id: TxId,
        /// The peer's index in the list of targets.
        peer: usize,
        /// The time of the acknowledgement.
        at: Instant,
    },
    /// It is the first of the payments that a client never sent.
    NotSent {
        /// The number of these payments. Billions of them may remain when a long load is stopped.
        count: u64,
    },
    /// A peer refused it.
    Refused {
        /// The error code.
        code: String,
    },
    /// It was sent, but not answered.
    Unknown {
        /// The payment.
        id: TxId,
    },
}

/// A peer's answer to a payment.
enum Answer {
    Accepted {
        peer: usize,
        at: Instant,
    },
    Refused {
        code: String,
    },
    /// Somebody else has spent the coins.
    Taken,
    Unknown,
    Unreachable,
}

/// A submitted payment with its answer.
struct Submission {
    /// The payment's number on the schedule.
    number: u64,
    selected: SelectedCoins,
    created: CreatedCoins,
    answer: Answer,
}

struct Sender {
    common: Arc<LoadContext>,
    pool: CoinPool,
    /// Due payments that wait for a coin or for an earlier payment's answer.
    waiting: VecDeque<u64>,
    in_flight: FuturesUnordered<BoxFuture<'static, Submission>>,
    outcomes: mpsc::UnboundedSender<PaymentOutcome>,
    stop: watch::Receiver<bool>,
}

/// The maximum number of a client's payments in flight. Further payments wait, which counts as
/// latency.
const IN_FLIGHT_MAX: usize = 64;

/// Sends the payments of the client with this index.
pub(super) async fn run(
    common: Arc<LoadContext>,
    client_index: usize,
    pool: CoinPool,
    mut steps: mpsc::UnboundedReceiver<Arc<ChainStep>>,
    outcomes: mpsc::UnboundedSender<PaymentOutcome>,
    mut stop: watch::Receiver<bool>,
) {
    // The numbers of the payments that are not due yet.
    let mut upcoming = common.schedule.of_client(client_index, common.plan.clients).peekable();
    let deadline = common.start + common.plan.duration + common.plan.settle;
    let mut sender = Sender {
        common: Arc::clone(&common),
        pool,
        waiting: VecDeque::new(),
        in_flight: FuturesUnordered::new(),
        outcomes,
        stop: stop.clone(),
    };
    loop {
        let is_done =
            upcoming.peek().is_none() && sender.waiting.is_empty() && sender.in_flight.is_empty();
        if is_done {
            return;
        }
        let next_due = upcoming.peek().map(|number| common.start + common.schedule.due(*number));
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => break,
            Some(submission) = sender.in_flight.next(), if !sender.in_flight.is_empty() => {
                sender.on_answer(submission);
            }
            Some(step) = steps.recv() => sender.on_step(&step),
            () = tokio::time::sleep_until(next_due.unwrap_or(deadline)) => match upcoming.next() {
                Some(number) => sender.waiting.push_back(number),
                None => break,
            },
        }
        sender.send_waiting();
    }
    sender.give_up(upcoming).await;
}

impl Sender {
    /// Sends due payments, as far as there are coins and the limit of payments in flight allows.
    fn send_waiting(&mut self) {
        while self.in_flight.len() < IN_FLIGHT_MAX {
            let Some(&number) = self.waiting.front() else { return };
            let needed = Amount(self.common.plan.amount.0 + self.common.plan.fee.0);
            let peer = (number % self.common.targets.len() as u64) as usize;
            let Some(selected) = self.pool.take(needed, peer, |peer| self.common.is_up(peer))
            else {
                return;
            };
            self.waiting.pop_front();
            let (tx, created) = self.common.payment(number, &selected);
            let common = Arc::clone(&self.common);
            let stop = self.stop.clone();
            let sending = async move {
                let answer = unless_stopped(common.send(&tx, &selected), stop).await;
                let answer = answer.unwrap_or(Answer::Unknown);
                Submission { number, selected, created, answer }
            };
            self.in_flight.push(Box::pin(sending));
        }
    }

    fn on_answer(&mut self, submission: Submission) {
        let Submission { number, selected, created, answer } = submission;
        let id = created.change.point.tx;
        let result = match answer {
            Answer::Accepted { peer, at } => {
                self.pool.accepted(&selected, created, peer);
                SubmissionResult::Accepted { id, peer, at }
            }
            Answer::Refused { code } => {
                self.on_refusal(&code, selected);
                SubmissionResult::Refused { code }
            }
            Answer::Taken => {
                self.pool.set_aside(selected);
                return self.waiting.push_front(number);
            }
            Answer::Unknown => {
                self.pool.add_uncertain(created);
                SubmissionResult::Unknown { id }
            }
            Answer::Unreachable => {
                self.pool.returned(selected);
                return self.waiting.push_front(number);
            }
        };
        self.report(number, result);
    }

    /// Returns the coin of a refused payment to the pool if another payment may spend it.
    fn on_refusal(&mut self, code: &str, selected: SelectedCoins) {
        match ErrorCode::named(code) {
            // The peer's mempool is full, or the peer is behind: a confirmed coin stays usable.
            Some(
                ErrorCode::TooMany
                | ErrorCode::TxFeeTooLow
                | ErrorCode::TxMissingCoin
                | ErrorCode::TxPoolFull,
            ) if selected.depth == 0 => self.pool.returned(selected),
            // The peer has not looked at the coins. It takes payments again when earlier ones are
            // final.
            Some(ErrorCode::TooManyPending) => self.pool.returned(selected),
            Some(_) | None => self.pool.set_aside(selected),
        }
    }

    fn on_step(&mut self, step: &ChainStep) {
        if let ChainStep::Connected { ids, .. } = step {
            for id in ids {
                self.pool.confirmed(id);
            }
        }
    }

    /// Waits for the answers to payments in flight and records the other payments as not sent.
    async fn give_up(mut self, upcoming: impl Iterator<Item = u64>) {
        while let Some(submission) = self.in_flight.next().await {
            self.on_answer(submission);
        }
        let mut rest = self.waiting.iter().copied().chain(upcoming);
        // The schedule knows its length without going through it.
        let count = rest.size_hint().0 as u64;
        if let Some(first) = rest.next() {
            self.report(first, SubmissionResult::NotSent { count });
        }
    }

    fn report(&self, number: u64, result: SubmissionResult) {
        let due = self.common.start + self.common.schedule.due(number);
        // The receiver is dropped only if the whole load was cancelled.
        let _ = self.outcomes.send(PaymentOutcome { due, result });
    }
}

impl LoadContext {
    /// Builds payment `number`, which spends the selected coins. Returns the payment and its
    /// outputs.
    fn payment(&self, number: u64, selected: &SelectedCoins) -> (Tx, CreatedCoins) {
        let payer_count = self.payers.len();
        let payer = selected.wallet();
        let (from, secret) = &self.payers[payer];
        // The other wallets are paid in turn. A single wallet pays itself.
        let offset = if payer_count > 1 { 1 + number as usize % (payer_count - 1) } else { 0 };
        let recipient = (payer + offset) % payer_count;
        let mut builder =
            PaymentBuilder::new(self.chain).pay(self.payers[recipient].0, self.plan.amount);
        for coin in &selected.coins {
            // Height and coinbase flag do not affect the payment.
            let spent = Coin {
                output: Output::plain(coin.amount, *from),
                height: Height(0),
                coinbase: false,
            };
            builder = builder.spend(coin.point, spent, secret);
        }
        let tx = builder
            .fee(self.plan.fee)
            .build(*from)
            .expect("the coins belong to the payer and suffice");
        let change = Amount(selected.amount().0 - self.plan.amount.0 - self.plan.fee.0);
        let output = |index, amount, wallet| OwnCoin {
            point: OutPoint { tx: tx.id(), index },
            amount,
            wallet,
        };
        let created = CreatedCoins {
            received: output(0, self.plan.amount, recipient),
            change: output(1, change, payer),
        };
        (tx, created)
    }

    /// Submits a payment to the selected peer. If that peer is unreachable or behind, tries the
    /// next one, unless the payment spends an unconfirmed coin, which only the selected peer is
    /// sure to know.
    async fn send(&self, tx: &Tx, selected: &SelectedCoins) -> Answer {
        let peer_count = self.targets.len();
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
            // No peer is reachable: wait before trying again.
            tokio::time::sleep(super::RETRY_DELAY).await;
        }
        answer
    }

    async fn send_to(&self, tx: &Tx, peer: usize) -> Answer {
        match self.targets[peer].client.submit(tx).await {
            // Another program has made the same payment with the same key.
            Ok(submitted) if submitted.known => Answer::Taken,
            Ok(_) => Answer::Accepted { peer, at: Instant::now() },
            Err(error) if error.leaves_result_unknown() => {
                self.set_down(peer);
                Answer::Unknown
            }
            Err(ClientError::Api(error)) if error.is(ErrorCode::TxConflict) => Answer::Taken,
            Err(ClientError::Api(error)) if error.status != SERVICE_UNAVAILABLE => {
                Answer::Refused { code: error.code }
            }
            Err(_) => {
                self.set_down(peer);
                Answer::Unreachable
            }
        }
    }

    /// Submits a payment again, to the next peer, because `first_peer` did not answer. The same
    /// payment cannot be confirmed twice. If the payment was lost and not repeated, its coin would
    /// stay unusable until the load ends.
    async fn submit_again(&self, tx: &Tx, first_peer: usize) {
        let peer = (first_peer + 1) % self.targets.len();
        if self.is_up(peer) {
            // Ignore the answer: the result stays unknown until the payment is confirmed.
            let _ = self.targets[peer].client.submit(tx).await;
        }
    }
}

/// The HTTP status of a node that is starting or stopping.
const SERVICE_UNAVAILABLE: u16 = 503;
