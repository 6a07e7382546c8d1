//! The source for a local network of real nodes. While a page is open, it follows each node's
//! observations, merges them by time, and adds what only the outside sees: processes, routing
//! tables and attacks.

mod commands;
mod follow;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use synod_collections::SharedSort;
use synod_localnet::nodes::network::Network;
use synod_localnet::pay::wallets::{Wallets, is_test};
use synod_node::api::types::FindMode;

use crate::Feed;
use crate::paths::Path;
use crate::record::{FORMAT, Header, NodeFacts, Note, strategies, success_by_theory};
use crate::sim::behaviours;
use synod_scenario::attack::script::Target;

/// How long the nodes are still followed after the last page has closed. A page that is loaded
/// again misses nothing.
const LINGER: Duration = Duration::from_secs(3);
/// The number of lines of a node's log that the page shows.
const LOG_LINES: usize = 40;

/// Returns the line that a person would type for these arguments of the program.
type CommandLine = Box<dyn Fn(&[OsString]) -> String + Send + Sync>;

/// A running local network.
pub struct RealNetwork {
    network: Network,
    /// The program that executes commands.
    program: PathBuf,
    /// Turns the arguments of a command into the line that a person would type.
    command_line: CommandLine,
    feed: Feed,
    /// The time at which records begin, in milliseconds since the Unix epoch.
    origin_ms: f64,
    /// The indices of the nodes by peer id. The attacker's node has the last one.
    indices: Mutex<BTreeMap<String, usize>>,
    /// The time of the last observation of each node that is being followed.
    read_ms: Mutex<BTreeMap<usize, f64>>,
    merged: tokio::sync::watch::Sender<follow::Merged>,
    /// The process ids of the commands that run.
    running: Mutex<Vec<u32>>,
    /// The search that is being watched, and the time at which it began.
    path: Mutex<Option<(f64, Path)>>,
    /// Held while a search runs, because the messages of two could not be told apart.
    searching: tokio::sync::Mutex<()>,
}

impl RealNetwork {
    /// Prepares to show a network. `program` executes the page's commands, and `command_line`
    /// formats their arguments.
    pub fn new(
        network: Network,
        program: PathBuf,
        command_line: impl Fn(&[OsString]) -> String + Send + Sync + 'static,
    ) -> Arc<Self> {
        let indices = network.peers().iter().map(|peer| peer.peer_id.clone()).zip(0..).collect();
        Arc::new(Self {
            feed: Feed::new(&header(&network)),
            network,
            program,
            command_line: Box::new(command_line),
            origin_ms: unix_ms(),
            indices: Mutex::new(indices),
            read_ms: Mutex::default(),
            merged: tokio::sync::watch::Sender::default(),
            running: Mutex::default(),
            path: Mutex::new(None),
            searching: tokio::sync::Mutex::new(()),
        })
    }

    /// The records.
    pub const fn feed(&self) -> &Feed {
        &self.feed
    }

    /// Follows the nodes whenever the feed has readers. Commands end when this future is dropped.
    pub(crate) async fn follow(&self) -> Infallible {
        let _stop_commands = commands::StopCommands(self);
        let mut readers = self.feed.readers();
        loop {
            // The feed is the sender, so waiting does not fail.
            let _ = readers.wait_for(|count| *count > 0).await;
            let unread = async {
                loop {
                    let _ = readers.wait_for(|count| *count == 0).await;
                    tokio::time::sleep(LINGER).await;
                    if *readers.borrow() == 0 {
                        break;
                    }
                }
            };
            tokio::select! {
                () = self.follow_all() => {}
                () = unread => {}
            }
        }
    }

    /// What the page shows of a selected node beside the records.
    pub(crate) async fn details(&self, node: usize) -> Option<Value> {
        let peer = self.network.peers().get(node)?;
        let status =
            tokio::time::timeout(Duration::from_secs(1), self.network.client(node).status()).await;
        Some(json!({
            "api": peer.api_address().to_string(),
            "status": status.ok().and_then(Result::ok),
            "store_bytes": self.network.store_bytes(node),
            "log": self.network.log_lines(node, LOG_LINES).unwrap_or_default(),
        }))
    }

    fn now_ms(&self) -> f64 {
        self.since_origin(unix_ms())
    }

    fn since_origin(&self, unix_ms: f64) -> f64 {
        ((unix_ms - self.origin_ms) * 100.0).round() / 100.0
    }

    fn note(&self, note: &Note) {
        self.feed.note(self.now_ms(), note);
    }

    fn index_of(&self, peer_id: &str) -> Option<usize> {
        lock(&self.indices).get(peer_id).copied()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn unix_ms() -> f64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64() * 1_000.0
}

fn modes(network: &Network) -> impl Iterator<Item = FindMode> + use<> {
    let settings = &network.manifest().settings;
    let names: Vec<&str> = settings
        .dht
        .iter()
        .map(|dht| dht.name())
        .chain(settings.search.iter().map(|it| it.name()))
        .collect();
    FindMode::all().into_iter().filter(move |mode| names.contains(&mode.name()))
}

fn header(network: &Network) -> Header {
    let settings = &network.manifest().settings;
    let full = settings.nodes - settings.light;
    let validators = settings.validator_count();
    let node = |(index, peer): (usize, &synod_localnet::setup::manifest::PeerEntry)| NodeFacts {
        name: peer.name.clone(),
        address: Some(peer.miner),
        share: (index < full && validators == 0).then_some(1.0 / full as f64),
        role: if index < validators {
            Some("validator")
        } else {
            (index >= full).then_some("light")
        },
    };
    let attacker =
        NodeFacts { name: "attacker".to_owned(), role: Some("attacker"), ..NodeFacts::default() };
    let wallets = Wallets::of(network.dir());
    let mut payers = wallets.names().unwrap_or_default();
    payers.retain(|name| wallets.load(name).is_ok_and(|file| is_test(&file)));
    // Those that were funded come first.
    payers.shared_sort_by_key(|name| settings.wallets.iter().all(|wallet| wallet.name != *name));
    let block_time_ms = settings.block_time.as_millis() as u64;
    let about = settings.consensus.about();
    Header {
        format: FORMAT,
        name: settings.name.clone(),
        about: String::new(),
        is_simulated: false,
        engine: about.name,
        votes: about.votes,
        block_time_ms,
        speed: 1.0,
        nodes: network.peers().iter().enumerate().map(node).chain([attacker]).collect(),
        wallets: payers,
        modes: modes(network).map(FindMode::name).collect(),
        behaviours: behaviours(),
        strategies: network
            .chain()
            .map_or_else(|_| Vec::new(), |chain| strategies(&Target::new(chain, Vec::new(), 0))),
        theory: success_by_theory(),
    }
}
