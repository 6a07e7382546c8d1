//! A `synod merchant` for bob at the first node, which is paused and restarted at random.
//!
//! It must never deliver twice for the same coins. It must count and deliver once each payment that
//! begins and gets its confirmations within one run, unless goods may be gone for its coins.

use std::collections::BTreeSet;

use nix::sys::signal::Signal;

use super::model::{Model, Tx};
use super::{Sequence, digits};
use crate::membership::watchers::Watcher;
use crate::support::wait;

pub(super) struct Merchant {
    confirmations: usize,
    run: Run,
    /// The deliveries of earlier runs.
    delivered_earlier: Vec<Tx>,
}

/// One process of the merchant. It prints text, because only that says when it has opened.
struct Run {
    process: Watcher,
    is_paused: bool,
    /// The transactions that were submitted before its start.
    earlier: BTreeSet<Tx>,
}

impl Merchant {
    pub(super) async fn open(sequence: &mut Sequence) -> Self {
        let confirmations = sequence.one_of(&[0, 0, 1, 2]);
        let run = Run::start(sequence, confirmations).await;
        Self { confirmations, run, delivered_earlier: Vec::new() }
    }

    /// Pauses, resumes or restarts the merchant, or leaves it alone.
    pub(super) async fn disturb(&mut self, sequence: &mut Sequence) {
        match sequence.rng.below(6) {
            0 => {
                self.close(&sequence.model).await;
                self.delivered_earlier.extend(self.run.events("delivered", &sequence.model));
                // The merchant keeps no file, so it knows only what its node knows.
                self.delivered_earlier.retain(|tx| sequence.model.nodes[0].must_know(tx));
                self.run = Run::start(sequence, self.confirmations).await;
            }
            1 | 2 if self.run.is_paused => {
                sequence.log.push("the merchant resumes".to_owned());
                self.run.resume();
            }
            1 => {
                sequence.log.push("the merchant is paused".to_owned());
                self.run.process.signal(Signal::SIGSTOP);
                self.run.is_paused = true;
            }
            _ => {}
        }
    }

    /// Waits for the deliveries that are due, and checks all deliveries so far.
    pub(super) async fn check(&self, model: &Model) {
        if !self.run.is_paused {
            let is_paid = |tx: &&Tx| model.is_done(0, tx, self.confirmations);
            for tx in model.transactions.iter().filter(is_paid) {
                wait(&format!("the delivery for {tx:?}"), async || !self.owes(tx, model)).await;
            }
        }
        let delivered = self.run.events("delivered", model);
        let seen = self.run.events("seen", model);
        for (index, tx) in delivered.iter().enumerate() {
            let mut before = self.delivered_earlier.iter().chain(&delivered[..index]);
            let first = before.find(|other| *other == tx || other.conflicts_with(tx));
            assert_eq!(first, None, "a second delivery, for {tx:?}:\n{}", self.run.output());
            let count = seen.iter().filter(|other| other.payment == tx.payment).count();
            assert_eq!(count, 1, "{tx:?} must be counted once:\n{}", self.run.output());
            let was_confirmed =
                model.nodes[0].once_confirmed.iter().any(|other| other.payment == tx.payment);
            assert!(was_confirmed || self.confirmations == 0, "{tx:?} was never confirmed");
        }
    }

    /// Ends the run, and checks its totals.
    pub(super) async fn close(&mut self, model: &Model) {
        self.run.resume();
        self.check(model).await;
        self.run.process.signal(Signal::SIGTERM);
        assert_eq!(self.run.process.exit_code().await, Some(0), "{}", self.run.output());
        self.check(model).await;
        let output = self.run.output();
        let words = output.lines().last().unwrap_or_default().split(' ');
        let totals = Vec::from_iter(words.filter_map(|word| word.parse::<usize>().ok()));
        let events = ["seen", "delivered"].map(|event| self.run.events(event, model).len());
        assert_eq!(totals[..2], events, "the totals are not those of the events:\n{output}");
    }

    /// Whether the merchant has yet to deliver for a transaction that has its confirmations.
    fn owes(&self, tx: &Tx, model: &Model) -> bool {
        let is_related = |other: &Tx| other == tx || other.conflicts_with(tx);
        // The merchant cannot know whether an earlier run has delivered for such a transaction.
        let may_be_delivered = |other: &Tx| {
            let could_suffice =
                self.confirmations == 0 || model.nodes[0].once_confirmed.contains(other);
            other.payment == tx.payment || other.payment.is_some() && could_suffice
        };
        tx.payment.is_some()
            && !self.run.earlier.iter().any(|other| is_related(other) && may_be_delivered(other))
            && !self.run.events("delivered", model).iter().any(is_related)
    }
}

impl Run {
    async fn start(sequence: &mut Sequence, confirmations: usize) -> Self {
        let command =
            format!("merchant --address bob --confirmations {confirmations} --peer peer1");
        sequence.log.push(format!("synod {command}"));
        let process = Watcher::start_text(&sequence.net, &command);
        process.prints("Watching").await;
        Self { process, is_paused: false, earlier: sequence.model.submitted.clone() }
    }

    fn resume(&mut self) {
        self.process.signal(Signal::SIGCONT);
        self.is_paused = false;
    }

    fn output(&self) -> String {
        self.process.printed()
    }

    /// The transactions of the lines that begin with `event`.
    fn events(&self, event: &str, model: &Model) -> Vec<Tx> {
        let transaction = |line: &str| {
            let id = line.strip_prefix(event)?.split_whitespace().next()?;
            let tx = model.transactions.iter().find(|tx| digits(tx) == id);
            Some(tx.expect("the merchant names one of our transactions").clone())
        };
        self.output().lines().filter_map(transaction).collect()
    }
}
