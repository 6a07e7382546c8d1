//! Runs a node in the foreground: opens its files and sockets, serves until it is stopped, and
//! closes everything in reverse order. Each step that can fail has its own error.

mod faults;
mod params;
mod play;
mod reload;
mod signer;

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use nix::sys::signal::Signal;
use prometheus_client::registry::Registry;
use synod_consensus::{Chain, ChainError};
use synod_dht::OverlayKind;
use synod_dht::overlay::ProviderKey;
use synod_ledger::{BLOCK_BYTES_MAX, TX_BYTES_MAX};
use synod_machine::{Bytes, Wire};
use synod_node::config::{
    Config, ConfigError, Handshake, MiningConfig, RunFile, SABOTEUR, load_genesis, stake_key,
};
use synod_node::driver::{self, DriverError, Records};
use synod_node::handle::{NodeHandle, NodeInfo};
use synod_node::metrics::ChainMetrics;
use synod_node::miner::Miner;
use synod_node::net::{self, Identity, IdentityError, NetConfig, NetError, Network};
use synod_node::stop_report::StopReport;
use synod_node::store::{self, StoppedStore, Store, StoreError};
use synod_node::{api, damage_report};
use synod_node_http_routes::routes;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{mpsc, oneshot, watch};

use self::faults::FirstFaults;
use self::params::{check_adversary, params};
use self::reload::Reloader;
pub use self::reload::{NodeFiles, ReadFiles};
use self::signer::Signer;

/// The maximum number of events that wait between the network and the driver. While so many wait,
/// the network reads nothing from nodes.
const EVENTS_MAX: usize = 1_024;
/// The number of threads for the network and the API. The driver and the miner, which do most of
/// the work, have their own.
const WORKERS: usize = 2;

/// Why a node could not start, or ended on its own.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The configured adversary needs a role that this chain does not have.
    #[error("the node cannot be the adversary `{name}`: its chain has no {role}")]
    Adversary {
        /// The adversary's name.
        name: String,
        /// The missing role, in the plural.
        role: &'static str,
    },
    /// The API's address is taken.
    #[error("the API's address {address} is in use by another process")]
    ApiInUse {
        /// The address.
        address: SocketAddr,
    },
    /// The API cannot listen.
    #[error("the API cannot listen on {address}: {source}")]
    Api {
        /// The address.
        address: SocketAddr,
        /// The reason.
        source: io::Error,
    },
    /// The genesis is invalid.
    #[error("the genesis {} cannot be used: {source}", path.display())]
    Chain {
        /// The file.
        path: PathBuf,
        /// The reason.
        source: ChainError,
    },
    /// A configuration or genesis file cannot be read.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The store was found damaged, when it was opened or later.
    #[error("{}: {source}", path.display())]
    Damaged {
        /// The damaged file.
        path: PathBuf,
        /// The damage.
        source: StoreError,
    },
    /// The data folder cannot be made or written.
    #[error("the data folder {} cannot be used: {source}", path.display())]
    Data {
        /// The folder.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
    /// The data folder was removed, renamed or replaced while the node was running.
    #[error("the node stopped because its data folder {} was removed or renamed", path.display())]
    DataGone {
        /// The folder.
        path: PathBuf,
    },
    /// The driver ended.
    #[error("the node stopped: {0}")]
    Driver(#[from] DriverError),
    /// The protocol thread panicked, which is a bug. Acknowledged transactions are on disk.
    #[error("the node stopped because of an internal error; its log has the details")]
    Internal,
    /// The node's key cannot be read or created.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The data folder has a store, but not its owner's key.
    #[error("the key file {} is missing, but the folder has a store", path.display())]
    KeyMissing {
        /// The file.
        path: PathBuf,
    },
    /// The network could not be started.
    #[error(transparent)]
    Net(#[from] NetError),
    /// A node of a private chain would listen for other machines.
    #[error(
        "the chain has known keys or blocks on demand, so the node may only listen on this \
         machine, not at {address}"
    )]
    PlayPublic {
        /// The address.
        address: String,
    },
    /// The key of the wallet for which the node mints cannot be read.
    #[error("the wallet's key {} cannot be used: {source}", path.display())]
    StakeKey {
        /// The file.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
    /// The store could not be opened.
    #[error("the store {} cannot be opened: {source}", path.display())]
    Store {
        /// The file.
        path: PathBuf,
        /// The reason.
        source: StoreError,
    },
    /// The node cannot be a light client of this chain.
    #[error("the node cannot be light: {why}")]
    Light {
        /// The reason.
        why: String,
    },
    /// Transactions cannot take the configured route.
    #[error(transparent)]
    Route(#[from] synod_consensus::NoLeader),
    /// The operating system refused a thread, a signal handler or another resource.
    #[error("the operating system refused a resource: {0}")]
    System(io::Error),
}

impl StartError {
    /// The exit code of this error (see `docs/reference/command-line.md`).
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::Adversary { .. }
            | Self::Config(_)
            | Self::Chain { .. }
            | Self::Identity(_)
            | Self::KeyMissing { .. }
            | Self::Light { .. }
            | Self::PlayPublic { .. }
            | Self::Route(_)
            | Self::StakeKey { .. } => 3,
            Self::Store { source, .. } => match source {
                StoreError::Era(_)
                | StoreError::OtherNetwork { .. }
                | StoreError::OtherPeer { .. }
                | StoreError::NewerSchema { .. } => 3,
                _ => 4,
            },
            Self::Api { .. }
            | Self::ApiInUse { .. }
            | Self::Damaged { .. }
            | Self::Data { .. }
            | Self::DataGone { .. }
            | Self::Net(_) => 4,
            Self::Driver(_) | Self::Internal | Self::System(_) => 1,
        }
    }

    /// What the user can do about it.
    pub const fn hint(&self) -> &'static str {
        match self {
            Self::Adversary { .. } => {
                "remove `adversary` from the configuration, or create a network whose chain has \
                 that role"
            }
            Self::Api { .. } => "set `api` in the configuration to an address of this machine",
            Self::ApiInUse { .. } | Self::Net(NetError::PortInUse { .. }) => {
                "stop the other process, or set another port in the configuration; port 0 takes a \
                 free one"
            }
            Self::Chain { .. } => {
                "correct the genesis file; all nodes of a network need the same one"
            }
            Self::Config(_) => "correct the file; `synod node --help` lists its fields",
            Self::Route(_) => "remove `payments` from the configuration",
            Self::StakeKey { .. } => "restore the key file, or remove it to run without that stake",
            Self::DataGone { .. } => "start the node again where its files are now",
            Self::Data { .. } => {
                "make the folder writable, or set another `data` folder in the configuration"
            }
            Self::Driver(DriverError::Network) | Self::Internal => {
                "start the node again; no acknowledged transaction is lost"
            }
            Self::Identity(_) => "restore the key file, or remove it to start as a new node",
            Self::KeyMissing { .. } => {
                "restore the key file, or move the files store.* away to start as a new node"
            }
            Self::Light { .. } => {
                "run it as a full node: remove `light` from the configuration and do not pass \
                 --light"
            }
            Self::Net(_) => "check `listen` in the configuration",
            Self::PlayPublic { .. } => {
                "set `listen` and `api` in the configuration to addresses of 127.0.0.1"
            }
            Self::Damaged { source, .. }
            | Self::Driver(DriverError::Store(source))
            | Self::Store { source, .. } => source.hint(),
            Self::System(_) => "raise the limits on threads and open files",
        }
    }
}

/// Runs the node that `files` describe until SIGTERM or Ctrl-C. Calls `on_ready` as soon as the
/// node has read its chain from disk, and `read` whenever it reloads.
pub fn run(
    files: NodeFiles,
    read: ReadFiles,
    on_ready: &mut dyn FnMut(&RunFile),
) -> Result<(), StartError> {
    synod_ledger::verify_every_signature();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(WORKERS)
        .thread_name("synod-io")
        .enable_all()
        .build()
        .map_err(StartError::System)?;
    let data = files.config.data.clone();
    let emptied = damage_report::empty(&data);
    emptied.map_err(|source| StartError::Data { path: data.clone(), source })?;
    // The node runs without a report too, as at a first start that must still create its folder.
    let report = StopReport::reserve(&data);
    let result =
        match runtime.block_on(serve(files, read, on_ready)) {
            Err(
                StartError::Driver(DriverError::Store(source)) | StartError::Store { source, .. },
            ) if source.is_damage() => Err(report_damage(&data, source)),
            result => result,
        };
    let reason = result.as_ref().err().map(|error| match error {
        // Readers of the report say themselves that the node has stopped.
        StartError::Driver(cause) => format!("{cause}; {}", error.hint()),
        error => format!("{error}; {}", error.hint()),
    });
    if let Ok(report) = report {
        // The caller reports the error too.
        let _ = report.write(&reason.unwrap_or_default());
    }
    result
}

fn report_damage(data: &Path, source: StoreError) -> StartError {
    let error = StartError::Damaged { path: source.file(&data.join(store::FILE)), source };
    if let Err(error) = damage_report::write(data, &error.to_string()) {
        tracing::warn!(%error, "{} cannot be written", damage_report::FILE);
    }
    error
}

/// Reads the genesis, and checks that the configuration fits its chain.
fn load_chain(config: &Config) -> Result<Arc<Chain>, StartError> {
    let genesis = load_genesis(&config.genesis)?;
    let chain = Chain::real(genesis)
        .map_err(|source| StartError::Chain { path: config.genesis.clone(), source })?
        .with_payment_route(config.network.payments)?
        .with_replace_by_fee(config.network.replace_by_fee)
        .with_trusted_block(config.network.trusted_block);
    check_adversary(config, &chain)?;
    play::check(config, &chain)?;
    if let Some(era) = chain.genesis().era() {
        let engine = chain.about().name;
        tracing::info!("era {} runs {engine} from height {}", era.number(), era.height());
    }
    Ok(chain)
}

/// Opens the node's key and its store, and creates them at the first start.
fn open_data(
    config: &Config,
    chain: &Arc<Chain>,
    key_path: &Path,
) -> Result<(Identity, Arc<Store>), StartError> {
    let data_error = |source| StartError::Data { path: config.data.clone(), source };
    synod_files::create_secret_folder(&config.data).map_err(data_error)?;
    hide_secrets(&config.data, key_path).map_err(data_error)?;
    // A new key would count as unused, and so would the old one once it is restored over it.
    if !key_path.exists() && config.data.join(store::FILE).exists() {
        return Err(StartError::KeyMissing { path: key_path.to_owned() });
    }
    let identity = Identity::load_or_create(key_path)?;
    let store = open_store(config, chain, &identity, Identity::is_unused(key_path))?;
    Identity::use_up(key_path).map_err(data_error)?;
    damage_report::remove(&config.data).map_err(data_error)?;
    Ok((identity, Arc::new(store)))
}

/// Hides the keys and the token from git, whoever has put them into the data folder.
fn hide_secrets(data: &Path, key_path: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(data)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path == key_path || name == api::TOKEN_FILE || stake_key::is_file_name(&name) {
            synod_files::hide_from_git(&path)?;
        }
    }
    Ok(())
}

async fn serve(
    files: NodeFiles,
    read: ReadFiles,
    on_ready: &mut dyn FnMut(&RunFile),
) -> Result<(), StartError> {
    let resumed = signal(SignalKind::from_raw(Signal::SIGCONT as i32));
    let resumed = resumed.map_err(StartError::System)?;
    let NodeFiles { config, emulation } = files.clone();
    let chain = load_chain(&config)?.with_relay(emulation.relay);
    let data_error = |source| StartError::Data { path: config.data.clone(), source };
    let key_path = config.data.join(Identity::FILE);
    let (identity, store) = open_data(&config, &chain, &key_path)?;
    let listener = bind(config.api).await?;
    let access = api::Access::load(&config).map_err(data_error)?;
    let (stop_sender, stop) = watch::channel(false);
    let mut interrupt = signal(SignalKind::interrupt()).map_err(StartError::System)?;
    let mut terminate = signal(SignalKind::terminate()).map_err(StartError::System)?;

    let mut registry = Registry::default();
    let (net_sender, net_events) = mpsc::channel(EVENTS_MAX);
    let first = faults::load(&config)?;
    let signer = Signer::load(&config, &chain, &identity)?;
    let params = params(&config, &chain, &identity, &signer.key, &emulation)?;
    let net_config = net_config(&config, &chain, &identity, emulation.routes, &first.faults)?;
    let network = Arc::new(net::start(net_config, net_sender, &mut registry).await?);
    let (mut handle, requests) = NodeHandle::channel(Arc::new(Records(Arc::clone(&store))));
    let commands = network.commands().clone();
    let reloader =
        Reloader { read, files, chain: chain.clone(), driver: handle.clone(), network: commands };
    reloader.start(&mut handle, resumed).await.map_err(|_| DriverError::Network)?;
    let (found_sender, found) = mpsc::unbounded_channel();
    let (ready_sender, ready) = oneshot::channel();
    let parts = driver::DriverParts {
        genesis_unix_ms: chain.genesis().time_unix_ms,
        clock_ahead_ms: chain.genesis().clock_ahead_ms(),
        params,
        store: Arc::clone(&store),
        network: Arc::clone(&network),
        net_events,
        requests,
        handle: handle.clone(),
        chain_metrics: ChainMetrics::new(&mut registry),
        miner: miner(config.mining.as_ref(), &identity, move |found| {
            // This fails only if the driver has ended.
            let _ = found_sender.send(found);
        }),
        found_nonces: found,
        play: play::start(&config, &chain, first.is_restored),
        info: info(&config, &identity, &signer, first),
        overlays: config.overlays.clone().with_table_of(config.network.gossip),
        provider_key: ProviderKey::new(identity.secret(), chain.genesis().digest()),
        connections_max: config.network.connections_max,
        is_first: config.bootstrap.is_empty(),
        removed: emulation.removed,
        topology: emulation.topology,
        minting_hold: signer.hold,
        seed: (seed_of(&identity), unix_ms()),
        prune: config.prune,
        stop: stop.clone(),
        ready: ready_sender,
    };
    let has_overlays = parts.overlays.is_on();
    let (result_sender, mut driver_end) = oneshot::channel();
    let protocol_thread = spawn_driver(parts, result_sender)?;

    let api_address = listener.local_addr().map_err(StartError::System)?;
    let api_stop = Box::pin(stopped(stop));
    let server =
        tokio::spawn(api::serve(listener, routes(), handle.clone(), registry, access, api_stop));
    let run_file = run_file(&config, &chain, &network, api_address);
    let mut ready = Some(ready);
    let data_failure = data_failure(&config.data, &key_path, &identity, &store);
    tokio::pin!(data_failure);
    let result = loop {
        tokio::select! {
            error = &mut data_failure => break Err(error),
            result = &mut driver_end => {
                break result.map_err(|_| StartError::Internal).and_then(|result| Ok(result?));
            }
            _ = interrupt.recv() => break Ok(()),
            _ = terminate.recv() => {
                if has_overlays {
                    handle.leave_overlays().await;
                }
                break Ok(());
            }
            Ok(()) = async { ready.as_mut().expect("this branch needs `ready`").await },
                if ready.is_some() =>
            {
                ready = None;
                if let Err(source) = run_file.write(&config.data) {
                    break Err(StartError::Data { path: config.data.clone(), source });
                }
                on_ready(&run_file);
            }
        }
    };
    // The order matters: remove the run file first, so that no new client finds the node. Then stop
    // the API, and then the rest.
    remove_run_file(&config.data, &result);
    stop_sender.send_replace(true);
    if let Err(error) = server.await {
        tracing::warn!(%error, "the API has failed");
    }
    shut_down(protocol_thread, network).await.and(result)
}

fn remove_run_file(data: &Path, result: &Result<(), StartError>) {
    // If the folder is gone, another node may have its run file at this path.
    if !matches!(result, Err(StartError::DataGone { .. }))
        && let Err(error) = RunFile::remove(data)
    {
        tracing::warn!(%error, "the run file cannot be removed");
    }
}

async fn stopped(mut stop: watch::Receiver<bool>) {
    // Without a sender, the node is stopping, too.
    let _ = stop.wait_for(|&stop| stop).await;
}

/// Waits for the protocol thread to end, and then stops the network.
async fn shut_down(
    protocol_thread: thread::JoinHandle<()>,
    network: Arc<net::Network>,
) -> Result<(), StartError> {
    let joined = tokio::task::spawn_blocking(move || protocol_thread.join()).await;
    if let Ok(network) = Arc::try_unwrap(network) {
        network.stop().await;
    }
    match joined {
        Ok(Ok(())) => Ok(()),
        Ok(Err(_)) | Err(_) => Err(StartError::Internal),
    }
}

/// Starts the protocol thread. If it panics, `result` is dropped without a value.
fn spawn_driver(
    parts: driver::DriverParts,
    result: oneshot::Sender<Result<(), DriverError>>,
) -> Result<thread::JoinHandle<()>, StartError> {
    let driver = move || {
        let _ = result.send(driver::run(parts));
    };
    thread::Builder::new().name("synod-protocol".into()).spawn(driver).map_err(StartError::System)
}

/// Waits until a read has found the store damaged, or until the data folder no longer contains this
/// node's key. Whatever the node accepts from then on could be lost.
async fn data_failure(
    data: &Path,
    key_path: &Path,
    identity: &Identity,
    store: &Store,
) -> StartError {
    let mut checks = tokio::time::interval(DATA_CHECK_INTERVAL);
    loop {
        checks.tick().await;
        if let Some(damage) = store.damage() {
            return DriverError::Store(damage).into();
        }
        match std::fs::read(key_path) {
            Ok(key) if key == identity.secret() => {}
            // Other errors, such as too many open files, say nothing about the folder.
            Err(error)
                if !matches!(
                    error.kind(),
                    io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
                ) => {}
            Ok(_) | Err(_) => return StartError::DataGone { path: data.to_owned() },
        }
    }
}

/// The interval at which a node checks its data folder.
const DATA_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Opens the store, or creates it. A full node's UTXOs are on disk.
fn open_store(
    config: &Config,
    chain: &Arc<Chain>,
    identity: &Identity,
    is_key_unused: bool,
) -> Result<Store, StartError> {
    let path = config.data.join(store::FILE);
    if !is_key_unused && !path.exists() {
        tracing::warn!(
            path = %path.display(),
            "the store is missing; the node fetches the chain from its peers again"
        );
    }
    let open = || {
        let peer = Bytes(public_key(identity));
        let store = StoppedStore::new(&config.data, Arc::clone(chain), peer).open()?;
        // The chains of tests are short, and their blocks have to be there at once.
        if !config.light && !chain.genesis().is_on_demand() {
            store.prepare_coins(chain)?;
        }
        Ok(store)
    };
    open().map_err(|source| StartError::Store { path, source })
}

async fn bind(address: SocketAddr) -> Result<TcpListener, StartError> {
    TcpListener::bind(address).await.map_err(|source| match source.kind() {
        io::ErrorKind::AddrInUse => StartError::ApiInUse { address },
        _ => StartError::Api { address, source },
    })
}

fn net_config(
    config: &Config,
    chain: &Chain,
    identity: &Identity,
    routes: net::Routes,
    faults: &net::Faults,
) -> Result<NetConfig, StartError> {
    let Handshake { chain: name, genesis } = Handshake::of(chain.genesis(), &config.genesis)
        .map_err(|source| StartError::Data { path: config.genesis.clone(), source })?;
    Ok(NetConfig {
        keypair: identity.keypair(),
        listen: config.listen.clone(),
        bootstrap: config.bootstrap.clone(),
        chain: name,
        genesis,
        era: net::EraTag::of(chain.genesis()),
        engine_version: net::engine_version(chain.genesis()),
        agent: concat!("synod/", env!("CARGO_PKG_VERSION")).into(),
        connections_max: config.network.connections_max,
        discover: config.network.discover,
        gossip: config.network.gossip,
        // A light client needs headers only. This setting spares it the blocks that gossipsub would
        // deliver. The other gossip protocols have no subscriptions, so with them it receives
        // blocks, too.
        gossip_subscribed: !config.light,
        gossip_signed: config.network.gossip_signed,
        kad_public: config.network.kad_public,
        // Pings are most of the cost of an idle connection, and overlays keep many.
        ping_interval: 5 * config.overlays.round().max(Duration::from_secs(1)),
        kad_providers: config.overlays.dht.contains(&OverlayKind::KademliaLibp2p)
            && config.adversary.as_deref() != Some(SABOTEUR),
        frame_bytes_max: synod_peer::Message::<synod_dht::Contact>::BYTES_MAX,
        blocks_bytes_max: BLOCK_BYTES_MAX,
        transactions_bytes_max: TX_BYTES_MAX,
        routes,
        faults: faults.clone(),
    })
}

fn miner(
    config: Option<&MiningConfig>,
    identity: &Identity,
    on_found: impl Fn(synod_node::miner::Found) + Send + Sync + 'static,
) -> Miner {
    let (threads, hash_rate) = config.map_or((0, 0), |mining| (mining.threads, mining.hash_rate));
    let key = public_key(identity);
    let nonce_first = u64::from_le_bytes(key[8..16].try_into().expect("the slice has eight bytes"));
    Miner::start(threads, hash_rate, nonce_first, on_found)
}

fn info(config: &Config, identity: &Identity, signer: &Signer, first: FirstFaults) -> NodeInfo {
    NodeInfo {
        name: config.name.clone(),
        adversary: config.adversary.clone(),
        peer_id: identity.peer().to_string(),
        listen: Vec::new(),
        started: Instant::now(),
        peers: Vec::new(),
        refused: Vec::new(),
        clock_wait: None,
        clock_lead_ms: None,
        gossip: config.network.gossip,
        faults_allowed: config.faults,
        faults: first.faults,
        mining_paused: first.is_resting,
        hash_rate: 0.0,
        hashes_total: 0,
        mints_for: signer.mints_for,
    }
}

fn run_file(config: &Config, chain: &Chain, network: &Network, api: SocketAddr) -> RunFile {
    RunFile {
        pid: process::id(),
        name: config.name.clone(),
        peer_id: network.local().to_string(),
        listen: network.listen().iter().map(ToString::to_string).collect(),
        api,
        chain_id: chain.rules().chain.to_string(),
        started_unix_ms: unix_ms(),
    }
}

fn public_key(identity: &Identity) -> [u8; 32] {
    net::public_key_of(&identity.peer()).expect("our own key is an ed25519 key")
}

/// The seed of this node's random choices, derived from its key.
fn seed_of(identity: &Identity) -> u64 {
    u64::from_le_bytes(public_key(identity)[..8].try_into().expect("the slice has eight bytes"))
}

fn unix_ms() -> u64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX)
}
