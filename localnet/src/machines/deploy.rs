//! Starts the machines of a network, and gives each its share of the nodes.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use synod_collections::SharedSort;
use synod_experiment::slurm::SlurmCluster;
use synod_node::api::TOKEN_FILE;

use super::collect::{self, LOST};
use super::roster::{self, Machine, Roster};
use super::ssh::Launcher;
use super::{
    Deadline, Host, Keep, Placement, Request, Session, Uncollected, archive, in_parallel, lock,
    own_address_towards, placement, slurm,
};
use crate::description::Place;
use crate::error::LocalnetError;
use crate::nodes::network::Network;
use crate::scenario::{INPUTS, SCENARIO};
use crate::setup::create::{CONFIG, DATA, GENESIS};
use crate::setup::files;
use crate::setup::manifest::MANIFEST;

/// A machine whose supervisor this process holds.
struct Started {
    session: Session,
    host: Option<Host>,
}

impl Network {
    /// Brings the nodes of a prepared network to where they will run. Returns those that cannot
    /// start, because a failed machine holds them that is not `abandoned`. After an error, the
    /// network must be stopped.
    ///
    /// The machines end with this value, unless it is [detached](Self::detach).
    pub fn place(
        &mut self,
        placement: &Placement,
        abandoned: &[String],
        deadline: &Deadline<'_>,
        on_progress: &dyn Fn(String),
    ) -> Result<Vec<Uncollected>, LocalnetError> {
        let last = Roster::load(self.dir())?.map(|roster| roster.placement).unwrap_or_default();
        let mut known: Vec<&str> = self.by_machine(&self.indices()).into_keys().collect();
        known.extend(last.hosts().iter().map(|host| host.name.as_str()));
        if let Some(name) = abandoned.iter().find(|name| !known.contains(&name.as_str())) {
            let message = format!("`--abandon {name}`: the network has no machine of this name");
            return Err(LocalnetError::InvalidRequest { message });
        }
        if placement.is_here() {
            return self.place_here(abandoned).map(|()| Vec::new());
        }
        self.check_keys_may_travel()?;
        let dir = self.dir().to_owned();
        let is_as_before = Placement::last(&dir).is_ok_and(|last| last == *placement);
        let _lock = Roster::lock(&dir)?;
        let mut roster = match Roster::load(&dir)? {
            Some(roster) if !archive::away(&dir)?.is_empty() => roster,
            // With a new id, the copy of a directory does not meet its original on a machine.
            Some(_) | None => Roster::new(&dir)?,
        };
        roster.save(&dir)?;
        let mut machines = self.launch(placement, &mut roster, deadline, on_progress)?;
        roster.machines.retain(|machine| !abandoned.contains(&machine.name));
        let placed = enter(&dir, &mut roster, &mut machines).and_then(|()| {
            on_progress(format!("copying the nodes to {} machines", machines.len()));
            let sockets = machines.iter().flat_map(|it| it.session.channel.socket()).collect();
            deadline.cutting_short(sockets, || {
                self.distribute(&mut machines, is_as_before, abandoned, deadline)
            })
        });
        self.machines.holds = machines.into_iter().map(|machine| machine.session).collect();
        lock(&self.machines.survey).expire();
        placed
    }

    /// Notes that the nodes have started there, so that it is the [last](Placement::last) place.
    /// The placement must be one that the user has given.
    pub fn note_placement(&self, placement: &Placement) -> Result<(), LocalnetError> {
        let placement = if placement.is_here() { &Placement::Here } else { placement };
        if Placement::last(self.dir()).is_ok_and(|last| last == *placement) {
            return Ok(());
        }
        let _lock = Roster::lock(self.dir())?;
        let Some(mut roster) = Roster::load(self.dir())? else { return Ok(()) };
        roster.set_placement(placement.clone());
        roster.save(self.dir())
    }

    /// Gives the machines of these nodes their present configurations. Over SSH, a machine whose
    /// supervisor has ended gets a new one first.
    pub(crate) async fn renew_machines(
        &self,
        indices: &[usize],
        limit: Duration,
    ) -> Result<(), LocalnetError> {
        if !self.spans_machines() {
            return Ok(());
        }
        // On another thread, so that a signal is heard meanwhile.
        let same = Self::open(self.dir(), self.program())?;
        let indices = indices.to_vec();
        let renewed = tokio::task::spawn_blocking(move || same.renew(&indices, limit)).await;
        lock(&self.machines.survey).expire();
        renewed.expect("renewing does not panic")
    }

    fn renew(&self, indices: &[usize], limit: Duration) -> Result<(), LocalnetError> {
        for (name, peers) in self.by_machine(indices) {
            // After an interrupted `down`, a machine has copies that nobody would collect.
            let mut names = peers.iter().map(|index| &self.nodes()[*index].name);
            if let Some(peer) = names.find(|it| !archive::is_held_by(&self.dir().join(it), name)) {
                let reason = format!("it does not hold {peer}; run `synod down` and `synod up`");
                return Err(LocalnetError::machine(name, reason));
            }
            if let Err(failure) = self.check_machine(peers[0]) {
                let _lock = Roster::lock(self.dir())?;
                let Some(mut roster) = Roster::load(self.dir())? else { return Err(failure) };
                let Some(machine) = roster.find(name) else { return Err(failure) };
                let host = machine.approved_host()?.ok_or(failure)?.clone();
                let launcher = Launcher::new(
                    self.dir(),
                    &roster,
                    self.program(),
                    std::slice::from_ref(&host),
                )?;
                let never = AtomicBool::new(false);
                let session = launcher.launch(&host, &Deadline::new(limit, &never))?;
                let mut started = [Started { session, host: Some(host) }];
                enter(self.dir(), &mut roster, &mut started)?;
                started[0].session.ask::<()>(&Request::Release)?;
            }
            self.machines.ask::<()>(name, &self.configuration_of(name)?)?;
        }
        Ok(())
    }

    fn place_here(&mut self, abandoned: &[String]) -> Result<(), LocalnetError> {
        if !self.spans_machines() {
            return Ok(());
        }
        let _lock = Roster::lock(self.dir())?;
        collect::abandon(self.dir(), abandoned)?;
        if let Some(held) = collect::settle(self.dir(), &BTreeMap::new())?.first() {
            return Err(cannot_start_without(held));
        }
        self.restore_stake_keys(&self.indices())?;
        let mut description = self.description().clone();
        description.nodes.values_mut().for_each(|entry| entry.place = None);
        self.change(description)?;
        self.replace_used_ports()?;
        Roster::new(self.dir())?.save(self.dir())
    }

    fn launch(
        &self,
        placement: &Placement,
        roster: &mut Roster,
        deadline: &Deadline<'_>,
        on_progress: &dyn Fn(String),
    ) -> Result<Vec<Started>, LocalnetError> {
        match placement {
            Placement::Here => Ok(Vec::new()),
            Placement::Hosts(hosts) => {
                on_progress(format!("starting synod on {} machines", hosts.len()));
                let launcher = Launcher::new(self.dir(), roster, self.program(), hosts)?;
                launch_hosts(&launcher, hosts, deadline)
            }
            Placement::Slurm(options) => {
                let cluster = SlurmCluster {
                    program: self.program().to_owned(),
                    options: options.clone(),
                    ..SlurmCluster::default()
                };
                let sessions = slurm::launch(self.dir(), roster, &cluster, deadline, on_progress)?;
                Ok(sessions.into_iter().map(|session| Started { session, host: None }).collect())
            }
        }
    }

    /// Divides the nodes among the machines, and sends them there. A division that has come
    /// about by adding and removing nodes stays if the placement `is_as_before`.
    fn distribute(
        &mut self,
        machines: &mut [Started],
        is_as_before: bool,
        abandoned: &[String],
        deadline: &Deadline<'_>,
    ) -> Result<Vec<Uncollected>, LocalnetError> {
        check_addresses(machines)?;
        let dir = self.dir().to_owned();
        // A machine that had failed may be back, with what it held.
        let fetch = |it: &mut Started| collect::fetch(&dir, &mut it.session, Keep::All);
        in_parallel(&mut *machines, fetch).into_iter().collect::<Result<(), _>>()?;
        collect::abandon(&dir, abandoned)?;
        let reasons = machines.iter().map(|it| (it.session.machine.clone(), LOST.to_owned()));
        let uncollected = collect::settle(&dir, &reasons.collect())?;
        let present = self.without(&self.indices(), &uncollected);
        if present.is_empty() {
            return Err(cannot_start_without(&uncollected[0]));
        }
        self.restore_stake_keys(&present)?;
        self.forget_faults();
        self.begin_episode()?;
        if !dir.join(TOKEN_FILE).exists() {
            let token = format!("{}\n", roster::random::<32>()?);
            files::write_secret(&dir.join(TOKEN_FILE), token.as_bytes())?;
        }
        let names = Vec::from_iter(machines.iter().map(|it| it.session.machine.as_str()));
        let wanted = Vec::from_iter(machines.iter().map(|it| it.host.as_ref()?.nodes));
        let kept = placement::present_division(self.nodes(), &present, &names)
            .filter(|_| is_as_before && placement::has_changed(self.nodes()));
        let division = kept.unwrap_or_else(|| placement::divide(present.len(), &wanted));
        self.assign(&present, &division, machines)?;
        let shares = self.by_machine(&present);
        let sent = in_parallel(machines, |Started { session, .. }| {
            let machine = session.machine.clone();
            for index in shares.get(machine.as_str()).into_iter().flatten() {
                deadline.check_stop()?;
                let peer = &self.nodes()[*index].name;
                archive::send(&dir.join(peer), &machine, |file| session.upload(peer, file))?;
            }
            session.ask::<()>(&self.configuration_of(&machine)?)
        });
        sent.into_iter().collect::<Result<(), _>>()?;
        Ok(uncollected)
    }

    /// These nodes without those that failed machines hold.
    pub fn without(&self, indices: &[usize], uncollected: &[Uncollected]) -> Vec<usize> {
        let is_held = |name| uncollected.iter().any(|machine| machine.peers.contains(name));
        indices.iter().copied().filter(|index| !is_held(&self.nodes()[*index].name)).collect()
    }

    /// Writes the machine, address and ports of these nodes into the network's files.
    fn assign(
        &mut self,
        indices: &[usize],
        division: &[usize],
        machines: &mut [Started],
    ) -> Result<(), LocalnetError> {
        let mut description = self.description().clone();
        for (number, Started { session, host }) in machines.iter_mut().enumerate() {
            let own = indices.iter().zip(division).filter(|(_, machine)| **machine == number);
            let own: Vec<usize> = own.map(|(index, _)| *index).collect();
            let entries = own.iter().map(|index| &description.nodes[*index]);
            let wanted = entries.flat_map(|entry| [entry.port, entry.api_port]).collect();
            let reserved = description.nodes.ports().collect();
            let ports: Vec<u16> = session.ask(&Request::Ports { wanted, reserved })?;
            let place = self.place_on(&session.machine, session.address.ip(), host.as_ref());
            for (index, pair) in own.into_iter().zip(ports.chunks_exact(2)) {
                let entry = &mut description.nodes[index];
                entry.port = pair[0];
                entry.api_port = pair[1];
                entry.place = Some(place.clone());
            }
        }
        self.change(description)?;
        self.reload()
    }

    /// The place of the nodes on a machine.
    pub(super) fn place_on(&self, machine: &str, ip: IpAddr, host: Option<&Host>) -> Place {
        // A scenario has links of its own.
        let host = host.filter(|_| !self.description().has_scenario);
        Place { machine: machine.to_owned(), ip, region: host.and_then(|it| it.region.clone()) }
    }

    /// The files that a machine needs beside its peers' archives. No wallet is among them.
    pub(super) fn configuration_of(&self, machine: &str) -> Result<Request, LocalnetError> {
        let mut names = [MANIFEST, GENESIS, TOKEN_FILE].map(PathBuf::from).to_vec();
        names.extend(self.description().has_scenario.then(|| SCENARIO.into()));
        let inputs = fs::read_dir(self.dir().join(INPUTS)).into_iter().flatten().flatten();
        names.extend(inputs.map(|input| Path::new(INPUTS).join(input.file_name())));
        let token = files::read(&self.dir().join(TOKEN_FILE))?;
        let mut texts = BTreeMap::new();
        for index in self.by_machine(&self.indices()).remove(machine).unwrap_or_default() {
            let folder = Path::new(&self.nodes()[index].name);
            names.push(folder.join(CONFIG));
            texts.insert(folder.join(DATA).join(TOKEN_FILE), token.clone());
        }
        for name in names {
            texts.insert(name.clone(), files::read(&self.dir().join(name))?);
        }
        Ok(Request::Configure(texts))
    }
}

/// Starts the hosts side by side. If one fails, the others are ended.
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
    // The failure of one host interrupts others.
    let is_cause = |it: &Result<_, _>| !matches!(it, Ok(_) | Err(LocalnetError::Interrupted));
    if let Some(failed) =
        results.iter().position(is_cause).or(results.iter().position(Result::is_err))
    {
        let error = results.swap_remove(failed);
        in_parallel(results.into_iter().flatten(), |started| started.session.end());
        return error.map(|_| Vec::new());
    }
    let mut started: Vec<Started> = results.into_iter().flatten().collect();
    started.shared_sort_by_key(|it| hosts.iter().position(|host| host.name == it.session.machine));
    Ok(started)
}

/// Notes started machines in the roster, where other commands find them.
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
