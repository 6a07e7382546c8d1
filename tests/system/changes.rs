//! Seeded sequences of changes and faults on real nodes lose nothing that was acknowledged.
//!
//! Before each step, a transaction is sent and a file may be shared. The [`Model`] lists those that
//! must survive. A refused command must change nothing. At the end the network is healed, and must
//! have all of the model and confirm a new transaction.
//!
//! `SYNOD_CHANGE_SEEDS=100..130` or `SYNOD_CHANGE_SEEDS=107` chooses the seeds of the long test.

#[path = "changes/model.rs"]
mod model;
#[path = "changes/steps.rs"]
mod steps;
#[path = "changes/warnings.rs"]
mod warnings;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Mutex;
use std::{fs, panic, thread};

use serde_json::Value;
use synod_machine::Rng;

use self::model::Model;
use self::steps::Step;
use crate::outside::{NetDir, get, list, text};
use crate::support::{synod_in, wait};

#[test]
fn a_sequence_with_timed_blocks_loses_nothing() {
    run(1);
}

#[test]
fn a_sequence_with_blocks_on_demand_loses_nothing() {
    run(3);
}

#[test]
fn thirty_sequences_lose_nothing() {
    let seeds = Mutex::new(seeds());
    let next = || seeds.lock().expect("no thread panics with the lock").next();
    let failures = || {
        let fails = |seed: &u64| panic::catch_unwind(|| run(*seed)).is_err();
        Vec::from_iter(std::iter::from_fn(next).filter(fails))
    };
    let failed: Vec<u64> = thread::scope(|scope| {
        let threads = [(); 4].map(|()| scope.spawn(failures));
        threads.into_iter().flat_map(|it| it.join().expect("panics are caught")).collect()
    });
    assert!(failed.is_empty(), "these seeds have failed: {failed:?}");
}

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("SYNOD_CHANGE_SEEDS") else { return 100..130 };
    let number = |word: &str| word.parse::<u64>().expect("a seed is a number");
    match text.split_once("..") {
        Some((first, end)) => number(first)..number(end),
        None => number(&text)..number(&text) + 1,
    }
}

const STEPS: usize = 8;

fn run(seed: u64) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime can be built").block_on(async {
        let mut sequence = Sequence::begin(seed);
        for number in 0..STEPS {
            sequence.entrust(number);
            let step = Step::draw(&mut sequence);
            step.take(&mut sequence);
        }
        sequence.heal();
        sequence.assert_whole().await;
    });
}

/// A network, and what the test knows of it.
struct Sequence {
    seed: u64,
    rng: Rng,
    net: NetDir,
    model: Model,
    /// A third of the networks have a light client, which keeps their blocks timed.
    has_light_client: bool,
    has_overlays: bool,
    has_snapshot: bool,
    /// With a second lost store, no engine promises anything.
    has_lost_store: bool,
    /// Whether a command has warned that the chain stands still until the clocks reach its time.
    is_warned_of_clocks: bool,
    /// The commands so far, for the report of a failure.
    log: Vec<String>,
}

/// A node, as `synod status` lists it.
struct Node {
    name: String,
    /// `None` unless it answers.
    api: Option<String>,
    is_light: bool,
}

impl Sequence {
    fn begin(seed: u64) -> Self {
        let mut sequence = Self {
            seed,
            rng: Rng::new(seed, 0, "changes"),
            net: NetDir::new(),
            model: Model::default(),
            has_light_client: seed % 3 == 1,
            has_overlays: true,
            has_snapshot: false,
            has_lost_store: false,
            is_warned_of_clocks: false,
            log: Vec::new(),
        };
        let engine = sequence.engine();
        let kind = ["4 --mine on-demand", "5 --light-clients 1", "4"][(seed % 3) as usize];
        sequence.must(&format!("up --detach --dht chord --nodes {kind} --consensus {engine}"));
        sequence
    }

    /// Draws an engine, with its options.
    fn engine(&mut self) -> &'static str {
        let work = "pow --block-time 500ms";
        let other = if self.has_light_client { work } else { "pos --block-time 2s" };
        self.one_of(&[work, other, "pbft", "raft"])
    }

    fn is_on_demand(&self) -> bool {
        let manifest = fs::read_to_string(self.net.path.join("net.toml"));
        manifest.expect("the file exists").contains("mine = \"on-demand\"")
    }

    fn one_of<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.rng.below(choices.len() as u64) as usize].clone()
    }

    /// Runs a command, and returns its JSON, or its error.
    fn synod(&mut self, command: &str) -> Result<Value, Value> {
        let args: Vec<&str> = command.split_whitespace().chain(["--json"]).collect();
        let output = synod_in(&self.net.path, &args);
        let answer: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let remarks = String::from_utf8_lossy(&output.stderr);
        self.is_warned_of_clocks |= remarks.contains("`synod fault clock` sets");
        let error = answer["error"]["message"].as_str().unwrap_or_default();
        self.log.push(format!("synod {command}  {error} {}", remarks.trim()));
        if output.status.success() {
            return Ok(answer);
        }
        assert!(!error.is_empty(), "`{command}` has failed without an error: {output:?}");
        Err(answer)
    }

    fn must(&mut self, command: &str) -> Value {
        self.synod(command).unwrap_or_else(|error| panic!("`{command}` has failed: {error}"))
    }

    /// Runs a command that may be refused, and then checks that it has changed nothing.
    fn change(&mut self, command: &str) -> Option<Value> {
        let before = self.fingerprint();
        let report = self.synod(command).ok();
        if report.is_none() {
            assert_eq!(self.fingerprint(), before, "`{command}` was refused");
        }
        report
    }

    /// The network's files, and which of its nodes run.
    fn fingerprint(&self) -> (Vec<String>, BTreeMap<String, bool>) {
        let read = |name| fs::read_to_string(self.net.path.join(name)).expect("the file exists");
        let nodes = self.nodes().into_iter().map(|node| (node.name, node.api.is_some()));
        (["net.toml", "genesis.toml"].map(read).to_vec(), nodes.collect())
    }

    fn status(&self) -> Value {
        let output = synod_in(&self.net.path, &["status", "--json"]);
        serde_json::from_slice(&output.stdout).expect("`status` prints JSON")
    }

    fn nodes(&self) -> Vec<Node> {
        let node = |peer: &Value| Node {
            name: text(&peer["name"]).to_owned(),
            api: peer["status"].is_object().then(|| text(&peer["api"]).to_owned()),
            is_light: self.has_light_client && peer["name"] == "peer5",
        };
        list(&self.status()["peers"]).iter().map(node).collect()
    }

    fn names(&self, is_wanted: impl Fn(&Node) -> bool) -> Vec<String> {
        self.nodes().into_iter().filter(is_wanted).map(|node| node.name).collect()
    }

    /// Gives a running node a transaction, and perhaps a file.
    fn entrust(&mut self, number: usize) {
        let full = self.names(|node| node.api.is_some() && !node.is_light);
        if full.is_empty() {
            return;
        }
        let signer = self.one_of(&full);
        let running = self.names(|node| node.api.is_some());
        let node = self.one_of(&running);
        // Each transaction spends another UTXO of the genesis, so none depends on another.
        let file = self.net.path.with_file_name(format!("{number}.tx")).display().to_string();
        let payer = ["alice", "bob", "carol", "dave"][number % 4];
        let sign = format!("tx sign --from {payer} --to erin --amount 9 --peer {signer}");
        if self.synod(&format!("{sign} --out {file}")).is_ok()
            && let Ok(receipt) = self.synod(&format!("tx submit {file} --peer {node}"))
        {
            self.model.add_transaction(text(&receipt["id"]), &node);
        }
        if self.has_overlays && self.rng.below(2) == 0 {
            let name = format!("file{number}");
            let path = self.net.path.with_file_name(&name);
            fs::write(&path, &name).expect("the folder is writable");
            if self.synod(&format!("put {} --peer {signer}", path.display())).is_ok() {
                self.model.add_file(&name, &signer);
            }
        }
    }

    /// Ends all faults. A validator that has lost its store votes again only in a new era.
    fn heal(&mut self) {
        let down = self.names(|node| node.api.is_none());
        if !down.is_empty() {
            self.must(&format!("fault restart {}", down.join(",")));
        }
        self.must("fault heal");
        if self.model.has_files() && !self.has_overlays {
            Step::DownAndUp { has_overlays: true }.take(self);
        }
        // A node stays ahead of its healed clock until it restarts.
        for peer in list(&self.must("fault show")["peers"]) {
            if peer["clock_lead_ms"].as_u64() > Some(0) {
                Step::Restart(text(&peer["peer"]).to_owned()).take(self);
            }
        }
        if self.has_lost_store && self.status()["consensus"] != "pow" {
            Step::Switch("switch pow".to_owned()).take(self);
        }
        // Most clocks were ahead, so their blocks stay. Only a warning excuses the wait.
        if self.is_warned_of_clocks {
            self.must("fault clock all --ahead 1d");
        }
    }

    async fn assert_whole(&mut self) {
        let sent = self.must("tx send --from erin --to alice --amount 1");
        let mut transactions = self.model.transactions();
        transactions.push(text(&sent["id"]).to_owned());
        let nodes = self.nodes();
        let full = nodes.iter().filter(|node| !node.is_light);
        let apis = Vec::from_iter(full.map(|node| node.api.clone().expect("all nodes run")));
        for id in transactions {
            let path = format!("/v1/transactions/{id}");
            wait(&format!("all nodes to confirm {id}"), async || {
                let is_confirmed = apis.iter().all(|api| get(api, &path)["status"] == "confirmed");
                if !is_confirmed && self.is_on_demand() {
                    synod_in(&self.net.path, &["mine"]);
                }
                is_confirmed
            })
            .await;
        }
        for name in self.model.files() {
            let args = ["find", "--name", &name, "--mode", "chord"];
            let is_found = async || synod_in(&self.net.path, &args).status.success();
            wait(&format!("{name} to be found"), is_found).await;
        }
    }
}

impl Drop for Sequence {
    fn drop(&mut self) {
        if thread::panicking() {
            let Self { seed, log, model, .. } = self;
            eprintln!("seed {seed} has failed after:\n{}\n{model:#?}", log.join("\n"));
        }
    }
}
