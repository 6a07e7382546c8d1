//! A closed loop of clients: each submits a transaction, waits until it is committed, thinks, and
//! submits the next.
//!
//! A transaction is committed as in [`measure`](crate::log::MeasuredPayment::took). A later,
//! deeper reorganisation does not change that for the client. A client whose transaction every node
//! has lost waits until the end of the run.

use std::time::Duration;

use synod_ledger::TxId;
use synod_machine::PeerId;

use super::Clients;
use crate::payer::PaymentOrder;
use crate::trial::{Alarm, Context, START_SPREAD, body};

/// Schedules the clients' first transactions at random times within [`START_SPREAD`].
pub(super) fn begin(context: &mut Context) {
    let load = &context.plan.load;
    let Some(closed_loop) = load.clients else { return };
    for client in 0..closed_loop.count {
        let delay = Duration::from_nanos(context.rng.below(START_SPREAD.as_nanos() as u64));
        context.net.alarm(load.from + delay, Alarm::Client(client));
    }
}

impl Clients {
    /// Submits a client's next transaction.
    pub(in crate::trial) fn on_client(&mut self, context: &mut Context, client: u32) {
        let Some(closed_loop) = context.plan.load.clients else { return };
        if context.net.now() > context.plan.load.until {
            return;
        }
        let retry_at = context.net.now() + closed_loop.retry;
        let Some(PaymentOrder { tx, .. }) = self.next_payment(context) else {
            return context.net.alarm(retry_at, Alarm::Client(client));
        };
        let id = tx.id();
        let Some(ticket) = self.submit(context, tx) else {
            return context.net.alarm(retry_at, Alarm::Client(client));
        };
        self.waiting.insert(id, client);
        context.net.alarm(retry_at, Alarm::ClientTimeout(ticket));
    }

    /// Gives up a submission that has no answer by its deadline, and returns its client. The UTXOs
    /// of the transaction stay reserved, because it may still be confirmed.
    pub(in crate::trial) fn give_up(&mut self, ticket: u64) -> Option<u32> {
        let (tx, _) = self.submitted.get(&ticket)?;
        self.waiting.remove(&tx.id())
    }

    /// Schedules the next transactions of the clients whose transactions were committed when `peer`
    /// received a block.
    pub(in crate::trial) fn on_tip(&mut self, context: &mut Context, peer: PeerId) {
        let Context { net, plan, rng, recorder } = context;
        let committed = recorder.take_committed(plan);
        if plan.load.clients.is_none() {
            return;
        }
        for id in committed {
            let Some(block) = body(net, peer, id) else { continue };
            for tx in block.payments() {
                let Some(client) = self.waiting.remove(&tx.id()) else { continue };
                let think_time = plan.load.draw_wait(rng);
                net.alarm(net.now() + think_time, Alarm::Client(client));
            }
        }
    }

    /// After a refused transaction, schedules another transaction by the same client.
    pub(super) fn retry_client(&mut self, context: &mut Context, id: &TxId) {
        let Some(closed_loop) = context.plan.load.clients else { return };
        if let Some(client) = self.waiting.remove(id) {
            context.net.alarm(context.net.now() + closed_loop.retry, Alarm::Client(client));
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Time;

    use super::*;
    use crate::measure::{MeasureParams, Measured, measure};
    use crate::terms::Arrivals;
    use crate::testing::{action, plan};
    use crate::trial::Trial;
    use crate::{ClosedLoop, Load, ScenarioPlan, Watch};

    fn closed_loop(seed: u64, count: u32, think: Duration) -> ScenarioPlan {
        let mut plan = plan(seed, 8, u64::MAX);
        let clients = ClosedLoop { count, think, retry: Duration::from_secs(1) };
        plan.load =
            Load { rate: 0.0, clients: Some(clients), arrivals: Arrivals::Constant, ..plan.load };
        plan.confirmations = 2;
        plan.load.until = Time::from_secs(1_300);
        plan.stop.time = Time::from_secs(1_600);
        plan
    }

    fn run(plan: ScenarioPlan) -> (Measured, synod_sim::World<Trial>) {
        let from = Time::from_secs(300);
        let until = Time::from_secs(1_300);
        let params = MeasureParams::between(from, until);
        measure(plan, &params, |_| Watch::GoOn)
            .expect("no invariant is violated")
            .expect("the run is not stopped")
    }

    /// The maximum number of transactions that were acknowledged but not yet committed at the same
    /// time.
    fn in_flight_max(measured: &Measured) -> i32 {
        // A client may submit at the instant at which its previous transaction is committed, and
        // sums of floats are inexact, so compare whole microseconds.
        let micros = |secs: f64| (secs * 1e6).round() as u64;
        let commits =
            measured.payments.iter().filter_map(|paid| Some((micros(paid.at + paid.took?), -1)));
        let mut events: Vec<(u64, i32)> =
            measured.payments.iter().map(|paid| (micros(paid.at), 1)).chain(commits).collect();
        events.sort_unstable();
        let in_flight = events.iter().scan(0, |sum, (_, step)| {
            *sum += step;
            Some(*sum)
        });
        in_flight.max().unwrap_or_default()
    }

    #[test]
    fn each_client_has_at_most_one_outstanding_payment() {
        for think in [0, 20] {
            let (measured, _) = run(closed_loop(1, 12, Duration::from_secs(think)));
            assert_eq!(in_flight_max(&measured), 12, "with a think time of {think} s");
            // Little's law: the rate of transactions times the duration of a client's loop is the
            // number of clients.
            let figure = |name: &str| measured.figures[name];
            let clients = figure("offered_per_second") * (figure("latency_mean") + think as f64);
            assert!(
                (clients - 12.0).abs() < 0.6,
                "with a think time of {think} s, expected 12 clients, got {clients}"
            );
            assert_eq!(figure("unconfirmed_share"), 0.0);
        }
    }

    #[test]
    fn payments_of_clients_are_reproducible_from_the_seed() {
        let plan = |seed| ScenarioPlan {
            load: Load {
                arrivals: Arrivals::Poisson,
                ..closed_loop(seed, 5, Duration::from_secs(3)).load
            },
            ..closed_loop(seed, 5, Duration::ZERO)
        };
        assert_eq!(run(plan(1)).0, run(plan(1)).0);
        assert_ne!(run(plan(1)).0, run(plan(2)).0);
    }

    #[test]
    fn a_client_whose_payment_is_refused_pays_again() {
        let mut plan = closed_loop(2, 12, Duration::ZERO);
        plan.limits.mempool.payments_max = 3;
        let (measured, world) = run(plan);
        assert!(measured.figures["refused_share"] > 0.1, "{:?}", measured.figures);
        // The mempool limits each block to three transactions, every ten seconds.
        assert!(
            (measured.figures["payments_per_second"] - 0.3).abs() < 0.05,
            "{:?}",
            measured.figures
        );
        assert!(in_flight_max(&measured) <= 12);
        assert!(world.experiment().clients.waiting.is_empty(), "all payments must be committed");
    }

    #[test]
    fn a_client_whose_peer_crashes_before_answering_pays_again() {
        let mut plan = closed_loop(3, 12, Duration::ZERO);
        // Answers wait for the disk sync, so some nodes crash before they answer.
        plan.disk_sync = Duration::from_millis(200);
        for round in 0..100 {
            let peers = Vec::from_iter((0..4).map(|step| (round * 3 + step * 2) % 8));
            for (second, what) in [(300 + 10 * round, "crash"), (301 + 10 * round, "start")] {
                let fields = format!("at = '{second} s', do = '{what}', peers = {peers:?}");
                plan.actions.push(action(&fields));
            }
        }
        let (measured, world) = run(plan);
        assert!(
            !world.experiment().clients.submitted.is_empty(),
            "some payments must remain unanswered"
        );
        let first_of_last_12 =
            measured.payments.iter().rev().take(12).map(|paid| paid.at).fold(f64::MAX, f64::min);
        assert!(
            first_of_last_12 > 1_150.0,
            "all twelve clients must pay until the end, but the last twelve payments began at \
             {first_of_last_12} s"
        );
    }
}
