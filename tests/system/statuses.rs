//! In seeded sequences of transactions and faults on real nodes, every command and the explorer
//! report the status that a small [`Model`] predicts, and a merchant delivers once.
//!
//! `SYNOD_STATUS_SEEDS=200..250` or `SYNOD_STATUS_SEEDS=107` chooses the seeds of the long test.
//! An even seed runs under proof of work, and an odd one under pBFT.

#[path = "statuses/choices.rs"]
mod choices;
#[path = "statuses/merchant.rs"]
mod merchant;
#[path = "statuses/model.rs"]
mod model;
#[path = "statuses/questions.rs"]
mod questions;
#[path = "statuses/settle.rs"]
mod settle;
#[path = "statuses/steps.rs"]
mod steps;

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Mutex;
use std::{panic, thread};

use serde_json::Value;
use synod_machine::Rng;

use self::merchant::Merchant;
use self::model::{Engine, Model, NodeIndex, Transaction};
use crate::outside::NetDir;
use crate::support::synod_in;

#[test]
fn all_commands_agree_in_a_sequence_under_work() {
    // This seed has a reversed transaction, and one with two inputs.
    run(100);
}

#[test]
fn all_commands_agree_in_a_sequence_under_pbft() {
    // This seed submits a replaced transaction again, and restarts a node after its loss.
    run(129);
}

#[test]
fn all_commands_agree_in_fifty_sequences() {
    let seeds = Mutex::new(seeds());
    let next = || seeds.lock().expect("no thread panics with the lock").next();
    let failures = || {
        let fails = |seed: &u64| panic::catch_unwind(|| run(*seed)).is_err();
        Vec::from_iter(std::iter::from_fn(next).filter(fails))
    };
    let failed: Vec<u64> = thread::scope(|scope| {
        let threads = [(); 3].map(|()| scope.spawn(failures));
        threads.into_iter().flat_map(|it| it.join().expect("panics are caught")).collect()
    });
    assert!(failed.is_empty(), "these seeds have failed: {failed:?}");
}

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("SYNOD_STATUS_SEEDS") else { return 100..150 };
    let number = |word: &str| word.parse::<u64>().expect("a seed is a number");
    match text.split_once("..") {
        Some((first, end)) => number(first)..number(end),
        None => number(&text)..number(&text) + 1,
    }
}

fn run(seed: u64) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime can be built").block_on(async {
        let mut sequence = Sequence::begin(seed);
        let mut merchant = Merchant::open(&mut sequence).await;
        for steps_left in (0..STEPS).rev() {
            let step = choices::draw(&mut sequence, steps_left);
            let node = step.take(&mut sequence).await;
            questions::ask_all(&mut sequence, node).await;
            merchant.check(&sequence.model).await;
            merchant.disturb(&mut sequence).await;
        }
        merchant.close(&sequence.model).await;
    });
}

/// The length of a sequence. Each step starts the program about ten times.
const STEPS: usize = 13;

/// A network, and what the test knows of it.
struct Sequence {
    seed: u64,
    rng: Rng,
    net: NetDir,
    /// The address of each node's API, also of the validators that are not in the model.
    apis: Vec<String>,
    model: Model,
    /// The steps so far, for the report of a failure.
    log: Vec<String>,
}

impl Sequence {
    fn begin(seed: u64) -> Self {
        let (engine, options) = match seed % 2 {
            0 => (Engine::Work, "--consensus pow --nodes 2"),
            _ => (Engine::Pbft, "--consensus pbft --nodes 4"),
        };
        let options = format!("{options} --mine on-demand --replace-by-fee --seed {seed}");
        let net = NetDir::new();
        Self {
            seed,
            rng: Rng::new(seed, 0, "statuses"),
            apis: net.up(&options),
            net,
            model: Model::new(engine),
            log: vec![format!("synod up {options}")],
        }
    }

    /// The model has the network's first node and its last.
    fn position(&self, node: NodeIndex) -> usize {
        node * (self.apis.len() - 1)
    }

    fn name(&self, node: NodeIndex) -> String {
        format!("peer{}", self.position(node) + 1)
    }

    fn api(&self, node: NodeIndex) -> &str {
        &self.apis[self.position(node)]
    }

    /// The signed file of the transaction with this number.
    fn file(&self, number: usize) -> PathBuf {
        self.net.path.with_file_name(format!("{number}.tx"))
    }

    fn one_of<T: Clone>(&mut self, choices: &[T]) -> T {
        self.rng.pick(choices).expect("there is a choice").clone()
    }

    /// Runs a command, and returns its JSON, which may be that of an error.
    fn ask(&self, command: &str) -> Value {
        let args: Vec<&str> = command.split_whitespace().chain(["--json"]).collect();
        let output = synod_in(&self.net.path, &args);
        let answer: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        assert_eq!(output.status.success(), answer["error"].is_null(), "`{command}`: {output:?}");
        answer
    }

    /// Logs and runs a command, which must succeed.
    fn must(&mut self, command: &str) -> Value {
        self.log.push(format!("synod {command}"));
        self.net.run(command)
    }
}

impl Drop for Sequence {
    fn drop(&mut self) {
        if thread::panicking() {
            let Self { seed, log, model, .. } = self;
            let [first, last] = &model.nodes;
            eprintln!("seed {seed} has failed after:\n{}\n{first:?}\n{last:?}", log.join("\n"));
        }
    }
}

/// The digits of an id that synod prints.
fn digits(tx: &Transaction) -> &str {
    &tx.id[..12]
}
