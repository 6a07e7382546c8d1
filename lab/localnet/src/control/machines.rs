//! Chooses machines for added nodes, and notifies the machines of a change.
//!
//! A change is committed only in the network's directory, and machines are notified afterwards. A
//! machine that misses the change is recorded in `UNTOLD`, and a later command notifies it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::control::deploy;
use crate::control::reload::StaleNode;
use crate::description::{DATA, LOOPBACK, NodeId, Place};
use crate::error::LocalnetError;
use crate::folder::{files, ports};
use crate::network::Network;
use crate::process::machines::{self, Placement, Request, Roster, in_parallel};

/// The file with the names of the machines that have missed a change, one per line.
const UNTOLD: &str = ".untold";

/// Where a new node runs.
pub(crate) struct NodeSite {
    pub(crate) place: Option<Place>,
    pub(crate) port: u16,
    pub(crate) api_port: u16,
}

/// Fails if the directory is a copy of one whose nodes are on other machines. Changing the copy
/// would affect the original's nodes.
pub(crate) fn check_original(network: &Network) -> Result<(), LocalnetError> {
    match Roster::load(network.dir())? {
        Some(roster) if !machines::away(network.dir())?.is_empty() => {
            roster.check_original(network.dir())
        }
        Some(_) | None => Ok(()),
    }
}

/// Chooses a machine and free ports for each of `count` new nodes. Each node goes to `machine` if
/// given, or else to the machine that has the fewest nodes so far.
pub(crate) fn find_sites(
    network: &Network,
    count: usize,
    machine: Option<&str>,
) -> Result<Vec<NodeSite>, LocalnetError> {
    let places = open_places(network, machine)?;
    if !network.spans_machines() {
        machines::check_memory(network.nodes().count() + count)?;
    }
    let mut reserved = network.nodes().ports().collect::<BTreeSet<_>>();
    let free = ports::free(2 * count, &reserved)?;
    reserved.extend(&free);
    let shares = network.by_machine(&network.indices());
    let mut sites: Vec<NodeSite> = Vec::new();
    for pair in free.chunks_exact(2) {
        let node_count = |place: &&Place| {
            let new = sites.iter().filter(|site| site.place.as_ref() == Some(place));
            shares.get(place.machine.as_str()).map_or(0, Vec::len) + new.count()
        };
        let place = places.iter().min_by_key(node_count).cloned();
        sites.push(NodeSite { place, port: pair[0], api_port: pair[1] });
    }
    // On a stopped network, the next `up` asks the machines for ports instead.
    for place in places.iter().filter(|place| network.machines().answers(&place.machine)) {
        let own = sites.iter_mut().filter(|site| site.place.as_ref() == Some(place));
        let own = Vec::from_iter(own.flat_map(|site| [&mut site.port, &mut site.api_port]));
        let wanted = own.iter().map(|port| **port).collect();
        let request = Request::Ports { wanted, reserved: reserved.iter().copied().collect() };
        let granted: Vec<u16> = network.machines().ask(&place.machine, &request)?;
        reserved.extend(&granted);
        own.into_iter().zip(granted).for_each(|(port, granted)| *port = granted);
    }
    Ok(sites)
}

/// Sends each reachable machine its new nodes and the current configurations. The machines delete
/// the removed nodes. Returns the nodes on machines that missed the update. Idempotent.
pub(crate) fn update_machines(network: &Network) -> Result<Vec<StaleNode>, LocalnetError> {
    if !network.spans_machines() {
        return Ok(Vec::new());
    }
    check_original(network)?;
    let _lock = Roster::lock(network.dir())?;
    let Some(roster) = Roster::load(network.dir())? else { return Ok(Vec::new()) };
    network.machines().expire();
    let away = machines::away(network.dir())?;
    let shares = network.by_machine(&network.indices());
    let names = roster.machines.iter().map(|machine| machine.name.as_str());
    let update = |machine: &str| {
        if !network.machines().answers(machine) {
            // The machines of a stopped network get all files from the next `up`.
            let silent = LocalnetError::machine(machine, "it does not answer".to_owned());
            return if away.is_empty() { Ok(()) } else { Err(silent) };
        }
        let mut session = network.machines().session(machine)?;
        for index in shares.get(machine).into_iter().flatten() {
            let peer = &network.nodes()[*index].name;
            let folder = network.dir().join(peer);
            if !away.values().flatten().any(|sent| sent == peer) {
                machines::send(&folder, machine, |file| session.upload(peer, file))?;
            }
        }
        session.ask::<()>(&deploy::configuration_of(network, machine)?)
    };
    let failures = in_parallel(names, |machine| Some((machine, update(machine).err()?)));
    network.machines().expire();
    note_untold(network, &Vec::from_iter(failures.into_iter().flatten()))
}

/// Whether a machine that has missed a change answers now.
pub(crate) fn has_machine_to_tell(network: &Network) -> bool {
    let names = files::read(&network.dir().join(UNTOLD)).unwrap_or_default();
    names.lines().any(|machine| network.machines().answers(machine))
}

/// Records that exactly these machines have missed a change, and returns their nodes.
fn note_untold(
    network: &Network,
    failures: &[(&str, LocalnetError)],
) -> Result<Vec<StaleNode>, LocalnetError> {
    let path = network.dir().join(UNTOLD);
    if failures.is_empty() {
        return files::remove(&path).map(|()| Vec::new());
    }
    let names = Vec::from_iter(failures.iter().map(|(machine, _)| *machine));
    files::write(&path, names.join("\n").as_bytes())?;
    let stale = network.nodes().iter().filter_map(|(index, node)| {
        let own = network.machine_of(index)?;
        let (_, error) = failures.iter().find(|(machine, _)| *machine == own)?;
        let has_ended = machines::has_returned(&network.dir().join(&node.name), own);
        (!has_ended).then(|| StaleNode {
            index,
            name: node.name.clone(),
            reason: error.to_string(),
        })
    });
    Ok(stale.collect())
}

/// Writes a secret file to a node's data folder, on whichever machine has the folder.
pub(crate) fn write_data_file(
    network: &Network,
    index: NodeId,
    name: &str,
    text: &str,
) -> Result<(), LocalnetError> {
    machines::unpack_returned(network, index)?;
    let Some(machine) = machines::holder_of(network, index) else {
        return files::write_secret(&network.data_path(index).join(name), text.as_bytes());
    };
    let path = Path::new(&network.nodes()[index].name).join(DATA).join(name);
    network.machines().ask(machine, &Request::Configure(BTreeMap::from([(path, text.to_owned())])))
}

/// The machines that may receive a new node. Empty unless the network spans machines.
fn open_places(network: &Network, wanted: Option<&str>) -> Result<Vec<Place>, LocalnetError> {
    let roster = if network.spans_machines() { Roster::load(network.dir())? } else { None };
    let mut places = places(network, roster.as_ref());
    let is_running = places.iter().any(|place| network.machines().answers(&place.machine));
    let Some(name) = wanted else {
        places.retain(|place| !is_running || network.machines().answers(&place.machine));
        return Ok(places);
    };
    let refuse = |reason: &str| {
        Err(LocalnetError::InvalidRequest { message: format!("`--machine {name}`: {reason}") })
    };
    if places.is_empty() {
        return refuse("the network runs on this machine alone; leave the option out");
    }
    if !is_running && roster.is_some_and(|it| matches!(it.placement, Placement::Slurm(_))) {
        return refuse("the next job of Slurm may get other machines; run `synod up` first");
    }
    let Some(place) = places.iter().find(|place| place.machine == name) else {
        let known = Vec::from_iter(places.iter().map(|place| place.machine.as_str()));
        return refuse(&format!("the network's machines are {}", known.join(", ")));
    };
    if is_running {
        network.machines().session(name)?;
    }
    Ok(vec![place.clone()])
}

/// One place for each machine, including machines without nodes, sorted by name.
fn places(network: &Network, roster: Option<&Roster>) -> Vec<Place> {
    let used = network.nodes().values().filter_map(|node| node.place.clone());
    let mut places = used.map(|place| (place.machine.clone(), place)).collect::<BTreeMap<_, _>>();
    if let Some(roster) = roster {
        let started = roster.machines.iter();
        let started = started.map(|it| (&it.name, it.supervisor.ip(), it.host.as_ref()));
        // A stopped host gets a placeholder address; the next `up` finds the real one.
        let stopped = roster.placement.hosts().iter().map(|it| (&it.name, LOOPBACK, Some(it)));
        for (name, ip, host) in started.chain(stopped) {
            places.entry(name.clone()).or_insert_with(|| deploy::place_on(network, name, ip, host));
        }
    }
    places.into_values().collect()
}
