//! Starts the machines of a network, and distributes the nodes among them.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use synod_node::api::TOKEN_FILE;
use synod_resources::slurm::SlurmCluster;

use crate::control::collect::{self, LOST, Uncollected};
use crate::control::{change, journal, miner, reconfigure};
use crate::description::{DATA, GENESIS, NodeId, Place};
use crate::error::LocalnetError;
use crate::folder::manifest::MANIFEST;
use crate::folder::names::{CONFIG, INPUTS, SCENARIO};
use crate::folder::{fault_files, files};
use crate::network::Network;
use crate::process::machines::{
    self, Deadline, Host, Keep, Launcher, Machine, Placement, Request, Roster, Session,
    in_parallel, own_address_towards,
};

/// A started machine, with this process's session to its supervisor.
struct Started {
    session: Session,
    host: Option<Host>,
}

/// Moves the nodes of a prepared network to the machines where they will run. Returns the nodes
/// that cannot start because their files are on a failed machine not listed in `abandoned`. After
/// an error, the caller must stop the network.
///
/// The supervisors exit when `network` is dropped, unless it is [detached](Network::detach).
pub fn place(
    network: &mut Network,
    placement: &Placement,
    abandoned: &[String],
    deadline: &Deadline<'_>,
    on_progress: &dyn Fn(String),
) -> Result<Vec<Uncollected>, LocalnetError> {
    let last = Roster::load(network.dir())?.map(|roster| roster.placement).unwrap_or_default();
    let mut known: Vec<&str> = network.by_machine(&network.indices()).into_keys().collect();
    known.extend(last.hosts().iter().map(|host| host.name.as_str()));
    if let Some(name) = abandoned.iter().find(|name| !known.contains(&name.as_str())) {
        let message = format!("`--abandon {name}`: the network has no machine of this name");
        return Err(LocalnetError::InvalidRequest { message });
    }
    if placement.is_here() {
        return place_here(network, abandoned).map(|()| Vec::new());
    }
    miner::check_keys_may_travel(network)?;
    let dir = network.dir().to_owned();
    let is_as_before = Placement::last(&dir).is_ok_and(|last| last == *placement);
    let _lock = Roster::lock(&dir)?;
    let mut roster = match Roster::load(&dir)? {
        Some(roster) if !machines::away(&dir)?.is_empty() => roster,
        // Use a new id, so that a copied directory does not collide with its original on a machine.
        Some(_) | None => Roster::new(&dir)?,
    };
    roster.save(&dir)?;
    let mut machines = launch(network, placement, &mut roster, deadline, on_progress)?;
    roster.machines.retain(|machine| !abandoned.contains(&machine.name));
    let placed = enter(&dir, &mut roster, &mut machines).and_then(|()| {
        on_progress(format!("copying the nodes to {} machines", machines.len()));
        let sockets = machines.iter().flat_map(|it| it.session.channel.socket()).collect();
        deadline.cutting_short(sockets, || {
            distribute(network, &mut machines, is_as_before, abandoned, deadline)
        })
    });
    network.processes.machines.set_holds(machines.into_iter().map(|it| it.session).collect());
    network.machines().expire();
    placed
}

/// Records `placement` as the [last](Placement::last) one, after the nodes have started there. The
/// placement must be one that the user has given.
pub fn note_placement(network: &Network, placement: &Placement) -> Result<(), LocalnetError> {
    let placement = if placement.is_here() { &Placement::Here } else { placement };
    if Placement::last(network.dir()).is_ok_and(|last| last == *placement) {
        return Ok(());
    }
    let _lock = Roster::lock(network.dir())?;
    let Some(mut roster) = Roster::load(network.dir())? else { return Ok(()) };
    roster.set_placement(placement.clone());
    roster.save(network.dir())
}

/// Sends the current configurations to the machines of these nodes. Over SSH, first restarts any
/// supervisor that has exited.
pub(crate) async fn renew_machines(
    network: &Network,
    indices: &[NodeId],
    limit: Duration,
) -> Result<(), LocalnetError> {
    if !network.spans_machines() {
        return Ok(());
    }
    // Run on another thread, so that signals are still handled.
    let same = Network::open(network.dir(), network.program())?;
    let indices = indices.to_vec();
    let renewed = tokio::task::spawn_blocking(move || renew(&same, &indices, limit)).await;
    network.machines().expire();
    renewed.expect("renewing does not panic")
}

fn renew(network: &Network, indices: &[NodeId], limit: Duration) -> Result<(), LocalnetError> {
    for (name, peers) in network.by_machine(indices) {
        // After an interrupted `down`, a machine has leftover copies of nodes. If these ran, their
        // files would never be collected.
        let mut names = peers.iter().map(|index| &network.nodes()[*index].name);
        if let Some(peer) = names.find(|it| !machines::is_held_by(&network.dir().join(it), name)) {
            let reason = format!("it does not hold {peer}; run `synod down` and `synod up`");
            return Err(LocalnetError::machine(name, reason));
        }
        if let Err(failure) = network.check_machine(peers[0]) {
            let _lock = Roster::lock(network.dir())?;
            let Some(mut roster) = Roster::load(network.dir())? else { return Err(failure) };
            let Some(machine) = roster.find(name) else { return Err(failure) };
            let host = machine.approved_host()?.ok_or(failure)?.clone();
            let launcher = Launcher::new(
                network.dir(),
                &roster,
                network.program(),
                std::slice::from_ref(&host),
            )?;
            let never = AtomicBool::new(false);
            let session = launcher.launch(&host, &Deadline::new(limit, &never))?;
            let mut started = [Started { session, host: Some(host) }];
            enter(network.dir(), &mut roster, &mut started)?;
            started[0].session.ask::<()>(&Request::Release)?;
        }
        network.machines().ask::<()>(name, &configuration_of(network, name)?)?;
    }
    Ok(())
}

fn place_here(network: &mut Network, abandoned: &[String]) -> Result<(), LocalnetError> {
    if !network.spans_machines() {
        return Ok(());
    }
    let _lock = Roster::lock(network.dir())?;
    collect::abandon(network.dir(), abandoned)?;
    if let Some(held) = collect::settle(network.dir(), &BTreeMap::new())?.first() {
        return Err(cannot_start_without(held));
    }
    miner::restore_stake_keys(network, &network.indices())?;
    let mut description = network.description().clone();
    description.nodes.values_mut().for_each(|entry| entry.place = None);
    change::commit_stopped(network, description)?;
    reconfigure::replace_used_ports(network)?;
    Roster::new(network.dir())?.save(network.dir())
}

fn launch(
    network: &Network,
    placement: &Placement,
    roster: &mut Roster,
    deadline: &Deadline<'_>,
    on_progress: &dyn Fn(String),
) -> Result<Vec<Started>, LocalnetError> {
    match placement {
        Placement::Here => Ok(Vec::new()),
        Placement::Hosts(hosts) => {
            on_progress(format!("starting synod on {} machines", hosts.len()));
            let launcher = Launcher::new(network.dir(), roster, network.program(), hosts)?;
            launch_hosts(&launcher, hosts, deadline)
        }
        Placement::Slurm(options) => {
            let cluster = SlurmCluster {
                program: network.program().to_owned(),
                options: options.clone(),
                ..SlurmCluster::default()
            };
            let sessions =
                machines::launch(network.dir(), roster, &cluster, deadline, on_progress)?;
            Ok(sessions.into_iter().map(|session| Started { session, host: None }).collect())
        }
    }
}

/// Divides the nodes among the machines, and sends them there. If `is_as_before` (the placement is
/// unchanged), keeps a division that resulted from adding and removing nodes.
fn distribute(
    network: &mut Network,
    machines: &mut [Started],
    is_as_before: bool,
    abandoned: &[String],
    deadline: &Deadline<'_>,
) -> Result<Vec<Uncollected>, LocalnetError> {
    check_addresses(machines)?;
    let dir = network.dir().to_owned();
    // A machine that had failed may be back, and still have its nodes' files.
    let fetch = |it: &mut Started| collect::fetch(&dir, &mut it.session, Keep::All);
    in_parallel(&mut *machines, fetch).into_iter().collect::<Result<(), _>>()?;
    collect::abandon(&dir, abandoned)?;
    let reasons = machines.iter().map(|it| (it.session.machine.clone(), LOST.to_owned()));
    let uncollected = collect::settle(&dir, &reasons.collect())?;
    let present = without(network, &network.indices(), &uncollected);
    if present.is_empty() {
        return Err(cannot_start_without(&uncollected[0]));
    }
    miner::restore_stake_keys(network, &present)?;
    fault_files::forget(network);
    journal::begin(network)?;
    if !dir.join(TOKEN_FILE).exists() {
        let token = format!("{}\n", machines::random::<32>()?);
        files::write_secret(&dir.join(TOKEN_FILE), token.as_bytes())?;
    }
    let names = Vec::from_iter(machines.iter().map(|it| it.session.machine.as_str()));
    let wanted = Vec::from_iter(machines.iter().map(|it| it.host.as_ref()?.nodes));
    let kept = machines::present_division(network.nodes(), &present, &names)
        .filter(|_| is_as_before && machines::has_changed(network.nodes()));
    let division = kept.unwrap_or_else(|| machines::divide(present.len(), &wanted));
    assign(network, &present, &division, machines)?;
    let shares = network.by_machine(&present);
    let sent = in_parallel(machines, |Started { session, .. }| {
        let machine = session.machine.clone();
        for index in shares.get(machine.as_str()).into_iter().flatten() {
            deadline.check_stop()?;
            let peer = &network.nodes()[*index].name;
            machines::send(&dir.join(peer), &machine, |file| session.upload(peer, file))?;
        }
        session.ask::<()>(&configuration_of(network, &machine)?)
    });
    sent.into_iter().collect::<Result<(), _>>()?;
    Ok(uncollected)
}

/// These nodes, except those whose files are on failed machines.
pub fn without(network: &Network, indices: &[NodeId], uncollected: &[Uncollected]) -> Vec<NodeId> {
    let is_held = |name| uncollected.iter().any(|machine| machine.peers.contains(name));
    indices.iter().copied().filter(|index| !is_held(&network.nodes()[*index].name)).collect()
}

/// Writes the machine, address and ports of these nodes into the network's files.
fn assign(
    network: &mut Network,
    indices: &[NodeId],
    division: &[usize],
    machines: &mut [Started],
) -> Result<(), LocalnetError> {
    let mut description = network.description().clone();
    for (number, Started { session, host }) in machines.iter_mut().enumerate() {
        let own = indices.iter().zip(division).filter(|(_, machine)| **machine == number);
        let own: Vec<NodeId> = own.map(|(index, _)| *index).collect();
        let entries = own.iter().map(|index| &description.nodes[*index]);
        let wanted = entries.flat_map(|entry| [entry.port, entry.api_port]).collect();
        let reserved = description.nodes.ports().collect();
        let ports: Vec<u16> = session.ask(&Request::Ports { wanted, reserved })?;
        let place = place_on(network, &session.machine, session.address.ip(), host.as_ref());
        for (index, pair) in own.into_iter().zip(ports.chunks_exact(2)) {
            let entry = &mut description.nodes[index];
            entry.port = pair[0];
            entry.api_port = pair[1];
            entry.place = Some(place.clone());
        }
    }
    change::commit_stopped(network, description)?;
    network.reload()
}

/// The place of the nodes on a machine.
pub(super) fn place_on(network: &Network, machine: &str, ip: IpAddr, host: Option<&Host>) -> Place {
    // A scenario defines its own links, so ignore the host's region.
    let host = host.filter(|_| !network.description().has_scenario);
    Place { machine: machine.to_owned(), ip, region: host.and_then(|it| it.region.clone()) }
}

/// The request with the files that a machine needs besides its nodes' archives. It contains no
/// wallet.
pub(super) fn configuration_of(network: &Network, machine: &str) -> Result<Request, LocalnetError> {
    let mut names = [MANIFEST, GENESIS, TOKEN_FILE].map(PathBuf::from).to_vec();
    names.extend(network.description().has_scenario.then(|| SCENARIO.into()));
    let inputs = fs::read_dir(network.dir().join(INPUTS)).into_iter().flatten().flatten();
    names.extend(inputs.map(|input| Path::new(INPUTS).join(input.file_name())));
    let token = files::read(&network.dir().join(TOKEN_FILE))?;
    let mut texts = BTreeMap::new();
    for index in network.by_machine(&network.indices()).remove(machine).unwrap_or_default() {
        let folder = Path::new(&network.nodes()[index].name);
        names.push(folder.join(CONFIG));
        texts.insert(folder.join(DATA).join(TOKEN_FILE), token.clone());
    }
    for name in names {
        texts.insert(name.clone(), files::read(&network.dir().join(name))?);
    }
    Ok(Request::Configure(texts))
}

/// Starts the hosts in parallel. If one fails, stops the others.
fn launch_hosts(
    launcher: &Launcher<'_>,
    hosts: &[Host],
    deadline: &Deadline<'_>,
) -> Result<Vec<Started>, LocalnetError> {
    let launch = |host: Host| {
        launcher.launch(&host, deadline).map(|session| Started { session, host: Some(host) })
    };
    let (local, remote): (Vec<Host>, Vec<Host>) = hosts.iter().cloned().partition(Host::is_local);
    let mut results = in_parallel(remote, launch);
    // This machine listens where the others can reach it.
    let other = results.iter().flatten().next().map(|other| other.session.address.ip());
    let own =
        other.and_then(|it| own_address_towards(it).ok()).or(Some(Ipv4Addr::LOCALHOST.into()));
    if results.iter().all(Result::is_ok) {
        let local = local.into_iter().map(|host| Host { address: host.address.or(own), ..host });
        results.extend(in_parallel(local, launch));
    }
    // The failure of one host interrupts the others, so prefer the error that caused it.
    let is_cause = |it: &Result<_, _>| !matches!(it, Ok(_) | Err(LocalnetError::Interrupted));
    if let Some(failed) =
        results.iter().position(is_cause).or(results.iter().position(Result::is_err))
    {
        let error = results.swap_remove(failed);
        in_parallel(results.into_iter().flatten(), |started| started.session.end());
        return error.map(|_| Vec::new());
    }
    let mut started: Vec<Started> = results.into_iter().flatten().collect();
    started.sort_by_key(|it| hosts.iter().position(|host| host.name == it.session.machine));
    Ok(started)
}

/// Records started machines in the roster, where other commands find them.
fn enter(dir: &Path, roster: &mut Roster, machines: &mut [Started]) -> Result<(), LocalnetError> {
    let clocks = in_parallel(&mut *machines, |machine| machine.session.clock());
    for (Started { session, host }, clock) in machines.iter().zip(clocks) {
        let name = session.machine.clone();
        roster.enter(Machine::new(name, session.address, host.clone()), clock?);
    }
    roster.save(dir)
}

fn check_addresses(machines: &[Started]) -> Result<(), LocalnetError> {
    let is_on_loopback = |machine: &&Started| machine.session.address.ip().is_loopback();
    match machines.iter().find(is_on_loopback) {
        Some(hidden) if !machines.iter().all(|it| is_on_loopback(&it)) => {
            let reason =
                "it listens on loopback, where the others cannot reach it; add `address=IP`";
            Err(LocalnetError::machine(&hidden.session.machine, reason))
        }
        Some(_) | None => Ok(()),
    }
}

fn cannot_start_without(held: &Uncollected) -> LocalnetError {
    let Uncollected { machine, peers, reason } = held;
    LocalnetError::machine(
        machine,
        format!(
            "it held {}, and {reason}; start the network with it, or with `--abandon {machine}`",
            peers.join(", ")
        ),
    )
}
