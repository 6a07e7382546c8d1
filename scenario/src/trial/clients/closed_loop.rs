//! A closed loop of clients: each submits a transaction, waits until it is committed, thinks, and
//! submits the next.
//!
//! A transaction is committed as in [`measure`](crate::measure::MeasuredPayment::took). A later,
//! deeper reorganisation does not change that for the client. A client whose transaction every node
//! has lost waits until the end of the run.

use std::time::Duration;

use synod_ledger::TxId;
use synod_machine::PeerId;
use synod_sim::NetOf;

use super::{Alarm, Trial};
use crate::payer::PaymentOrder;
use crate::trial::{START_SPREAD, body};

impl Trial {
    /// Schedules the clients' first transactions at random times within [`START_SPREAD`].
    pub(in crate::trial) fn begin_clients(&mut self, net: &mut NetOf<Self>) {
        let Some(clients) = self.plan.load.clients else { return };
        for client in 0..clients.count {
            let delay = Duration::from_nanos(self.rng.below(START_SPREAD.as_nanos() as u64));
            net.alarm(self.plan.load.from + delay, Alarm::Client(client));
        }
    }

    /// Submits a client's next transaction.
    pub(in crate::trial) fn on_client(&mut self, net: &mut NetOf<Self>, client: u32) {
        let Some(clients) = self.plan.load.clients else { return };
        if net.now() > self.plan.load.until || self.over_at.is_some() {
            return;
        }
        let retry_at = net.now() + clients.retry;
        let Some(PaymentOrder { tx, .. }) = self.next_payment() else {
            return net.alarm(retry_at, Alarm::Client(client));
        };
        let id = tx.id();
        let Some(ticket) = self.submit(net, tx) else {
            return net.alarm(retry_at, Alarm::Client(client));
        };
        self.waiting.insert(id, client);
        net.alarm(retry_at, Alarm::Unheard(ticket));
    }

    /// After a refused transaction, schedules another transaction by the same client.
    pub(in crate::trial) fn retry_client(&mut self, net: &mut NetOf<Self>, id: &TxId) {
        let Some(clients) = self.plan.load.clients else { return };
        if let Some(client) = self.waiting.remove(id) {
            net.alarm(net.now() + clients.retry, Alarm::Client(client));
        }
    }

    /// Called at the deadline for the answer to a submission. If there is no answer, the client
    /// makes another transaction. The UTXOs of the unanswered transaction stay reserved, because
    /// that transaction may still be confirmed.
    pub(in crate::trial) fn on_client_timeout(&mut self, net: &mut NetOf<Self>, ticket: u64) {
        let client = self.submitted.get(&ticket).and_then(|(tx, _)| self.waiting.remove(&tx.id()));
        if let Some(client) = client {
            self.on_client(net, client);
        }
    }

    /// Schedules the next transactions of the clients whose transactions were committed when `peer`
    /// received a block.
    pub(in crate::trial) fn on_committed_blocks(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        let committed = self.observed.take_committed(self.plan.blocks_above());
        if self.plan.load.clients.is_none() {
            return;
        }
        for id in committed {
            let Some(block) = body(net, peer, id) else { continue };
            for tx in block.payments() {
                let Some(client) = self.waiting.remove(&tx.id()) else { continue };
                let think_time = self.plan.load.draw_wait(&mut self.rng);
                net.alarm(net.now() + think_time, Alarm::Client(client));
            }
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
        let params =
            MeasureParams { from, until, attacker_share: 0.1, risk: 0.001, joules_per_hash: 0.0 };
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
        assert!(world.experiment().waiting.is_empty(), "all payments must be committed");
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
        assert!(!world.experiment().submitted.is_empty(), "some payments must remain unanswered");
        let first_of_last_12 =
            measured.payments.iter().rev().take(12).map(|paid| paid.at).fold(f64::MAX, f64::min);
        assert!(
            first_of_last_12 > 1_150.0,
            "all twelve clients must pay until the end, but the last twelve payments began at \
             {first_of_last_12} s"
        );
    }
}
