//! The source for a local network of real nodes. While a page is open, it follows each node's
//! observations, merges them by time, and adds what only the outside sees: processes, routing
//! tables and attacks. Observations have gaps, so it also asks the nodes for their chain and for
//! the status of transactions.

mod chain;
mod commands;
mod follow;
mod members;
mod seen;
mod statuses;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use synod_dht::OverlayKind;
use synod_ledger::ChainId;
use synod_localnet::folder::wallets::{Wallets, is_test};
use synod_localnet::network::{ChangeWatch, Network};
use synod_localnet::query::processes;

use self::chain::ChainView;
use self::members::Numbering;
use self::statuses::Followed;
use crate::Feed;
use crate::paths::Path;
use crate::record::{EraFacts, FORMAT, Header, Note, engines, success_by_theory};
use crate::sim::behaviours;

/// How long the nodes are still followed after the last page has closed. A page that is loaded
/// again misses nothing.
const LINGER: Duration = Duration::from_secs(3);
/// How long a node may take to answer about a block or a transaction.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);
/// The number of lines of a node's log that the page shows.
const LOG_LINES: usize = 40;

/// Returns the line that a person would type for these arguments of the program.
type CommandLine = Box<dyn Fn(&[OsString]) -> String + Send + Sync>;

/// A running local network.
pub struct RealNetwork {
    /// As it was last read.
    network: Mutex<Arc<Network>>,
    /// The id of its era then. Snapshots can have different eras with the same number.
    era_id: Mutex<Option<ChainId>>,
    numbering: Numbering,
    /// Tells when the chain of the first header is reset.
    chain: ChangeWatch,
    /// Whether the records must outlast a reset.
    is_recorded: AtomicBool,
    /// Whether the network runs a protocol that this process has not loaded.
    lacks_protocol: AtomicBool,
    /// The program that executes commands.
    program: PathBuf,
    /// Turns the arguments of a command into the line that a person would type.
    command_line: CommandLine,
    feed: Feed,
    /// The time at which records begin, in milliseconds since the Unix epoch.
    origin_ms: f64,
    /// The numbers of the nodes in the records, by peer id.
    numbers: Mutex<BTreeMap<String, usize>>,
    /// The time of the last observation of each node that is being followed.
    read_ms: Mutex<BTreeMap<usize, f64>>,
    merged: tokio::sync::watch::Sender<follow::Merged>,
    chain_view: Mutex<ChainView>,
    followed: Mutex<Followed>,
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
        let numbering = Numbering { attacker: network.nodes().index_end() };
        let numbers = numbering.by_peer_id(&network).collect();
        Arc::new(Self {
            feed: Feed::new(&header(&network, numbering)),
            chain: network.watch(),
            era_id: Mutex::new(era_id(&network)),
            network: Mutex::new(Arc::new(network)),
            numbering,
            is_recorded: AtomicBool::new(false),
            lacks_protocol: AtomicBool::new(false),
            program,
            command_line: Box::new(command_line),
            origin_ms: unix_ms(),
            numbers: Mutex::new(numbers),
            read_ms: Mutex::default(),
            merged: tokio::sync::watch::Sender::default(),
            chain_view: Mutex::default(),
            followed: Mutex::default(),
            running: Mutex::default(),
            path: Mutex::new(None),
            searching: tokio::sync::Mutex::new(()),
        })
    }

    /// The records.
    pub const fn feed(&self) -> &Feed {
        &self.feed
    }

    /// Keeps the nodes followed without a page. Returns at a reset, with which the records end.
    pub async fn record(&self) {
        self.is_recorded.store(true, Ordering::Relaxed);
        let _reader = self.feed.reader();
        self.chain.clone().until_reset().await;
        self.note(&Note::End { text: "The network was reset".to_owned() });
    }

    /// Follows the network, and begins the feed anew after a reset. Commands end when this future
    /// is dropped.
    pub(crate) async fn follow(&self) -> Infallible {
        let _stop_commands = commands::StopCommands(self);
        let mut chain = self.chain.clone();
        loop {
            tokio::select! {
                biased;
                () = chain.until_reset() => {}
                never = self.follow_while_read() => return never,
            }
            if self.is_recorded.load(Ordering::Relaxed) {
                return std::future::pending().await;
            }
            let network = self.network();
            self.feed.restart(&header(&network, self.numbering));
            *lock(&self.chain_view) = ChainView::default();
            *lock(&self.followed) = Followed::default();
            chain = network.watch();
        }
    }

    /// Follows the nodes whenever the feed has readers.
    async fn follow_while_read(&self) -> Infallible {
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
        let network = self.network();
        let node = self.numbering.index(node)?;
        let peer = network.nodes().get(node)?;
        let status =
            tokio::time::timeout(Duration::from_secs(1), network.client(node).status()).await;
        Some(json!({
            "api": peer.api_address().to_string(),
            "status": status.ok().and_then(Result::ok),
            "store_bytes": processes::store_bytes(&network, node),
            "log": processes::log_lines(&network, node, LOG_LINES).unwrap_or_default(),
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
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn unix_ms() -> f64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64() * 1_000.0
}

fn modes(network: &Network) -> impl Iterator<Item = OverlayKind> + use<> {
    let description = network.description();
    let joined = [description.overlays.dht.as_slice(), &description.overlays.search].concat();
    OverlayKind::all().into_iter().filter(move |mode| joined.contains(mode))
}

fn era_id(network: &Network) -> Option<ChainId> {
    network.chain().ok().map(|chain| chain.genesis().era_id())
}

/// The description stands in for a genesis that cannot be read.
fn era_facts(network: &Network) -> EraFacts {
    let described = &network.description().chain;
    let about = described.consensus.about();
    EraFacts {
        engine: about.name,
        votes: about.votes,
        block_time_ms: described.block_time.as_millis() as u64,
        ..network.chain().map(|chain| EraFacts::of(&chain)).unwrap_or_default()
    }
}

fn header(network: &Network, numbering: Numbering) -> Header {
    let description = network.description();
    let wallets = Wallets::of(network.dir());
    let mut payers = wallets.names().unwrap_or_default();
    payers.retain(|name| wallets.load(name).is_ok_and(|file| is_test(&file)));
    // Those that were funded come first.
    payers.sort_by_key(|name| description.chain.wallets.iter().all(|wallet| wallet.name != *name));
    Header {
        format: FORMAT,
        name: description.chain.name.clone(),
        about: String::new(),
        is_simulated: false,
        era: era_facts(network),
        engines: engines(),
        speed: 1.0,
        nodes: numbering.facts(network),
        wallets: payers,
        modes: modes(network).map(OverlayKind::label).collect(),
        behaviours: behaviours(),
        theory: success_by_theory(),
    }
}
