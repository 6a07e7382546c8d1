//! `synod up` creates and starts a network and shows its status.

mod args;
mod overlay_param;
mod start;
mod watch;
mod welcome;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::OptionFuture;
use nix::sys::signal::{Signal, raise};
use serde::Serialize;
use synod_consensus::PaymentRoute;
use synod_localnet::control::down;
use synod_localnet::control::up::{self, PreparedNetwork};
use synod_localnet::description::settings::{Gossip, Settings, SettingsFile};
use synod_localnet::folder::{change_lock, manifest};
use synod_localnet::network::Network;
use synod_localnet::process::machines::Placement;
use synod_localnet::query::stakes;
use synod_localnet::query::status::NetworkStatus;
use synod_localnet::{LocalnetError, snapshot};
use synod_view::{Server, Source};
use tokio::runtime::Handle;

pub(super) use self::args::UpArgs;
use self::start::start;
pub(super) use self::start::{progress_text, wait_for_leader, wait_usable};
use self::watch::watch_status;
use self::welcome::welcome;
use super::context::{Context, program};
use super::signals::{unless_interrupted, wait_for_signal, workers};
use super::stall;
use super::{machines, sim, view};
use crate::error::CommandError;
use crate::shell::{path_text, warn_once, write_remark};

/// The result of `up`.
#[derive(Debug, Serialize)]
struct UpReport {
    /// Whether this command created the network.
    created: bool,
    #[serde(serialize_with = "path_text")]
    dir: PathBuf,
    /// The nodes whose ports were replaced, because other programs use the old ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    new_ports: Vec<String>,
    /// The address of the live page, while this command runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    page: Option<String>,
    #[serde(flatten)]
    network: NetworkStatus,
}

pub(super) async fn run(context: &Context, mut args: UpArgs) -> Result<(), CommandError> {
    let placement = args.machines.placement(context)?;
    let from_file = read_files(context, &mut args, &placement)?;
    let args = Arc::new(args);
    let program = program()?;
    if let Some(original) = &args.copy_of {
        // The lock is taken again below.
        let copying = async { Ok(snapshot::create(original, &context.dir, &program).await?) };
        drop(unless_interrupted(copying).await?);
    }
    let parent = std::os::unix::process::parent_id();
    let real_scenario =
        args.scenario.as_deref().map(|it| sim::real_scenario(it, &args.set)).transpose()?;
    let PreparedNetwork { mut network, mut lock, changes, created, new_ports } = match real_scenario
        .clone()
    {
        Some(real_scenario) => {
            let dir = context.dir.clone();
            let placement = placement.clone();
            workers::compute(move || {
                up::prepare_scenario(&dir, &program, &placement, &real_scenario)
            })??
        }
        None => {
            prepare(context.dir.clone(), program, placement.clone(), Arc::clone(&args), from_file)?
        }
    };
    remark_on_options(context, &args, &network, created);
    let signal = wait_for_signal();
    if args.with_parent {
        tokio::spawn(stop_after(parent));
    }
    tokio::pin!(signal);
    lock.note_start(!args.detach).map_err(|error| CommandError::io(network.dir(), error))?;
    let ready = tokio::select! {
        biased; // After a signal, no further node starts.
        () = &mut signal => Err(LocalnetError::Interrupted),
        result = start(context, &mut network, &args, &placement, real_scenario.as_ref()) => result,
    };
    let damage = match ready {
        Ok(damage) => damage.map(CommandError::from),
        Err(error) => {
            // Stop the nodes that did start. If that fails too, only the first error is reported.
            let _ = stop(&mut network).await;
            return Err(error.into());
        }
    };
    drop(changes);
    warn_of_blocked_ports(&network);
    // A scenario may start its other nodes later.
    if real_scenario.is_none() {
        stall::warn(&network).await;
    }
    let server = if args.detach { None } else { page_server(context).await };
    let page = server.as_ref().map(Server::url);
    let started = UpReport {
        created,
        dir: network.dir().to_owned(),
        new_ports,
        page,
        network: stakes::status_with_stakes(&network).await,
    };
    if args.detach {
        // The network has started. To print can end this process, and a killed `up` would leave an
        // abandoned network.
        drop(lock);
        damage.map_or(Ok(()), Err)?;
        context.shell.result(&started, || welcome(&network, &started, args.detach));
        return Ok(());
    }
    if context.shell.json {
        context.shell.json_line(&started);
    } else {
        context.shell.print(&welcome(&network, &started, args.detach));
    }
    if let Some(damage) = &damage {
        write_remark("warning", &damage.to_string());
        write_remark("hint", &damage.hint().unwrap_or_default());
    }
    let _redirect = match &server {
        Some(server) if args.open => view::browser::open(server, ""),
        Some(_) | None => None,
    };
    let violation = tokio::select! {
        Some(never) = OptionFuture::from(server.map(Server::serve)) => match never {},
        violation = watch_status(context, &mut network, &lock) => violation,
        () = signal => {
            if !context.shell.json {
                context.shell.print_progress("\nStopping ...");
            }
            None
        }
    };
    if !lock.is_in(network.dir()) {
        // The nodes of a removed directory end on their own, and another network may have taken its
        // place.
        return Ok(());
    }
    let stopped = stop(&mut network).await;
    // A reset has deleted the damaged stores.
    let damage = damage.filter(|_| network.description().chain.id == started.network.chain_id);
    match violation {
        Some(violation) => Err(violation.error().into()),
        None => damage.map_or(Ok(stopped?), Err),
    }
}

/// Reads the file of `--config`, and the tables that it or the options name.
fn read_files(
    context: &Context,
    args: &mut UpArgs,
    placement: &Placement,
) -> Result<Option<SettingsFile>, CommandError> {
    let mut from_file = args.config.as_deref().map(SettingsFile::load).transpose()?;
    args.read_stakes(from_file.as_mut())?;
    args.has_pace_from_file = from_file.as_ref().is_some_and(|file| file.settings.play.is_some());
    let stored = manifest::load(&context.dir).ok().flatten().map(|it| it.settings());
    let nodes = base_settings(args, from_file.as_ref(), placement, stored.as_ref()).nodes;
    args.read_topology(from_file.as_mut(), nodes)?;
    Ok(from_file)
}

fn remark_on_options(context: &Context, args: &UpArgs, network: &Network, is_new: bool) {
    let description = network.description();
    warn_once(args.warnings(description));
    if !description.deployment.replace_by_fee.is_none()
        && network.chain().is_ok_and(|chain| !chain.can_replace())
    {
        let engine = description.chain.consensus.about().name;
        warn_once([format!(
            "`--replace-by-fee` has no effect on {engine}, which takes each transaction at once"
        )]);
    }
    if !is_new || args.scenario.is_some() {
        return;
    }
    warn_once(description.validators_warning());
    if !context.shell.json
        && let Some(note) = args.implied_pace(description)
    {
        write_remark("note", &note);
    }
}

fn warn_of_blocked_ports(network: &Network) {
    for peer in network.nodes().values() {
        view::warn_if_blocked(peer.api_port, &format!("the API of {}", peer.name), "in net.toml");
    }
}

/// The server of the live page. The network is of use without it, so errors are ignored.
async fn page_server(context: &Context) -> Option<Server> {
    Server::bind(Source::Network(view::real_network(context).ok()?), 0).await.ok()
}

async fn stop(network: &mut Network) -> Result<(), LocalnetError> {
    // A change that is under way could start nodes after they have been stopped.
    let _changes = change_lock::hold_off_changes(network.dir()).await;
    // Nodes may have been added since the last look.
    network.refresh();
    machines::warn_of(&down::stop_all(network).await?.uncollected);
    machines::note_set_aside(network.dir());
    Ok(())
}

/// Creates or opens the network. To write the files of hundreds of nodes takes seconds, so a worker
/// does it. If a signal cuts it short, the next `up` removes or completes what it has left.
fn prepare(
    dir: PathBuf,
    program: PathBuf,
    placement: Placement,
    args: Arc<UpArgs>,
    from_file: Option<SettingsFile>,
) -> Result<PreparedNetwork, CommandError> {
    let is_new = matches!(manifest::load(&dir), Ok(None));
    if is_new && from_file.is_none() && args.consensus.is_none() {
        super::protocols::check_default_engine()?;
    }
    let runtime = Handle::current();
    let prepared = workers::compute(move || {
        let choose = |current: Option<&Settings>| {
            let base = base_settings(&args, from_file.as_ref(), &placement, current);
            let keeps_timed_blocks = current.is_some_and(|it| it.play().mine.is_timed());
            let mut settings = args.apply(base, !keeps_timed_blocks);
            // A stored network without a route keeps the engine's own.
            let route = current.map_or(Some(PaymentRoute::Batches), |current| current.payments);
            settings.payments = settings.payments.or(route);
            settings
        };
        runtime.block_on(up::prepare(&dir, &program, &placement, choose))
    })?;
    Ok(prepared?)
}

/// The settings to which the options apply: those of the file, of the stored network, or the
/// defaults.
fn base_settings(
    args: &UpArgs,
    from_file: Option<&SettingsFile>,
    placement: &Placement,
    stored: Option<&Settings>,
) -> Settings {
    let mut settings = match (from_file, stored) {
        (Some(file), _) => file.settings_for(stored),
        (None, Some(stored)) => return stored.clone(),
        (None, None) => {
            let defaults = Settings::default();
            Settings { nodes: placement.default_nodes(defaults.nodes), ..defaults }
        }
    };
    // Only a flood uses every link of a topology, and no other connection.
    let has_topology = args.names_topology() || settings.topology.is_some();
    if has_topology && from_file.and_then(SettingsFile::gossip).is_none() {
        settings.gossip = Gossip::Flood;
    }
    settings
}

/// Signals this process when the one that started it has ended. Then another one is the parent.
async fn stop_after(parent: u32) {
    while std::os::unix::process::parent_id() == parent {
        tokio::time::sleep(PARENT_CHECK_INTERVAL).await;
    }
    raise(Signal::SIGTERM).expect("a process can signal itself");
}

/// The interval at which a network that ends with the command's parent looks for it.
const PARENT_CHECK_INTERVAL: Duration = Duration::from_millis(200);
