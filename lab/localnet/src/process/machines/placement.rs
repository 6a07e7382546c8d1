//! Where a network runs, and which machine gets which node.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_resources::memory::{MemoryBound, MemoryNeed};
use synod_subprocess::protocols::Fingerprint;

use super::approval::Approval;
use super::hosts::Host;
use super::roster::{self, Roster};
use crate::description::pace::Feature;
use crate::description::settings::Transport;
use crate::description::{Description, NodeId, Nodes};
use crate::error::LocalnetError;
use crate::folder::names::PENDING;
use crate::folder::{files, manifest};

/// Where the nodes of a network run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Placement {
    /// On this machine, on loopback.
    #[default]
    Here,
    /// On machines that SSH reaches.
    Hosts(Vec<Host>),
    /// On the machines of a job, with these options for `sbatch`.
    Slurm(Vec<String>),
}

impl Placement {
    /// Where the network in `dir` last ran. Fails unless this user has approved the stored hosts
    /// or Slurm options.
    pub fn last(dir: &Path) -> Result<Self, LocalnetError> {
        let Some(roster) = Roster::load(dir)? else { return Ok(Self::Here) };
        if roster.is_placement_approved() {
            return Ok(roster.placement.fitted_to(dir));
        }
        let message = format!(
            "{} names machines that you have not given yourself, and they could start any \
             program; say where the nodes run: `--on here`, `--hosts FILE` or `--on slurm`",
            roster::path(dir).display()
        );
        Err(LocalnetError::InvalidRequest { message })
    }

    /// Copies `file`, from which these hosts were read, into a folder of results, and stores the
    /// user's approval beside it.
    pub fn save_hosts(&self, file: &Path, results: &Path) -> Result<(), LocalnetError> {
        files::write(&results.join(HOSTS), files::read(file)?.as_bytes())?;
        let approval = serde_json::to_vec(&Approval::of(self)).expect("it can be written as JSON");
        files::write(&results.join(APPROVAL), &approval)
    }

    /// The file of hosts in a folder of results, if there is one. Fails unless this user has
    /// [saved](Self::save_hosts) the hosts.
    pub fn saved_hosts(results: &Path) -> Result<Option<PathBuf>, LocalnetError> {
        let file = results.join(HOSTS);
        if !file.exists() {
            return Ok(None);
        }
        let hosts = Self::Hosts(Host::load_all(&file)?);
        let text = files::read(&results.join(APPROVAL)).unwrap_or_default();
        let is_approved = serde_json::from_str(&text).is_ok_and(|it: Approval| it.covers(&hosts));
        if is_approved {
            return Ok(Some(file));
        }
        let message = format!(
            "{} names machines that you have not given yourself, and they could start any \
             program; name yours with `--hosts FILE`, or remove the file to run on this machine",
            file.display()
        );
        Err(LocalnetError::InvalidRequest { message })
    }

    /// This placement without `machines`. Their nodes are divided among the remaining hosts.
    #[must_use]
    pub fn without(self, machines: &[String]) -> Self {
        let Self::Hosts(mut hosts) = self else { return self };
        let count = hosts.len();
        hosts.retain(|host| !machines.contains(&host.name));
        if hosts.len() < count && hosts.iter().all(|host| host.nodes.is_some()) {
            hosts.iter_mut().for_each(|host| host.nodes = None);
        }
        if hosts.is_empty() { Self::Here } else { Self::Hosts(hosts) }
    }

    /// The number of nodes of a new network. If every host has a node count, this is their sum.
    /// Otherwise it is `usual`, raised if necessary so that each host gets its count, or at least
    /// one node.
    pub fn default_nodes(&self, usual: usize) -> usize {
        let least = self.hosts().iter().map(|host| host.nodes.unwrap_or(1)).sum();
        self.room().unwrap_or(usual.max(least))
    }

    /// Warns about node counts and regions that the hosts ask for but do not get in this network.
    pub fn warnings(&self, description: &Description) -> Vec<String> {
        let mut warnings = Vec::from_iter(self.shortfall(description.nodes.count()));
        if self.has_regions() && description.has_scenario {
            let text = "the regions of the hosts are not used; a scenario has links of its own";
            warnings.push(text.to_owned());
        }
        warnings
    }

    /// Whether the network stays on this machine's loopback.
    pub fn is_here(&self) -> bool {
        match self {
            Self::Here => true,
            Self::Hosts(hosts) => matches!(&hosts[..], [host] if host.is_plainly_local()),
            Self::Slurm(_) => false,
        }
    }

    /// Checks that a network can run with this placement.
    pub(crate) fn check(&self, description: &Description) -> Result<(), LocalnetError> {
        let refuse = |message: &str| Err(LocalnetError::InvalidRequest { message: message.into() });
        if let Some(room) = self.room().filter(|room| *room < description.nodes.count()) {
            return refuse(&format!(
                "the hosts take {room} nodes, but the network has {}; raise their numbers, or \
                 leave one out",
                description.nodes.count()
            ));
        }
        if self.is_here() {
            return check_memory(description.nodes.count());
        }
        check_engine_travels(description.chain.consensus.about().name)?;
        if let Some(refusal) = description.refusal(Feature::Machines) {
            return refuse(refusal);
        }
        if description.is_private() {
            return refuse(
                "a devnet that was created with `--seed`, given keys or blocks on demand stays on \
                 loopback, because anybody may know its keys; run it on this machine",
            );
        }
        if description.deployment.first_api_port.is_some() {
            return refuse("`--api-port` fixes ports of this machine; leave it out");
        }
        let has_regions = self.has_regions();
        if has_regions && !description.deployment.regions.is_empty() {
            return refuse("the hosts have regions, and so has the network; use `--regions none`");
        }
        if has_regions && description.deployment.transport != Transport::Tcp {
            return refuse("the regions of the hosts need `--transport tcp`");
        }
        Ok(())
    }

    pub(crate) fn hosts(&self) -> &[Host] {
        if let Self::Hosts(hosts) = self { hosts } else { &[] }
    }

    /// This placement with the hosts' node counts updated for added and removed nodes.
    fn fitted_to(mut self, dir: &Path) -> Self {
        let Self::Hosts(hosts) = &mut self else { return self };
        // Prefer the description of a pending change, and ignore errors: the command that starts
        // the network completes the change, and reports a damaged file.
        let pending = manifest::load_file(&dir.join(PENDING)).ok().flatten();
        let description = pending.or_else(|| manifest::load(dir).ok()?);
        let Some(nodes) = description.map(|it| it.nodes).filter(has_changed) else { return self };
        let names = Vec::from_iter(hosts.iter().map(|host| host.name.as_str()));
        let division = present_division(&nodes, &nodes.indices(), &names);
        for (machine, host) in hosts.iter_mut().enumerate() {
            let count = |all: &Vec<usize>| all.iter().filter(|it| **it == machine).count();
            host.nodes = host.nodes.and(division.as_ref().map(count));
        }
        self
    }

    fn has_regions(&self) -> bool {
        self.hosts().iter().any(|host| host.region.is_some())
    }

    /// The sum of the hosts' node counts, if every host has one.
    fn room(&self) -> Option<usize> {
        let Self::Hosts(hosts) = self else { return None };
        hosts.iter().map(|host| host.nodes).sum()
    }

    /// A warning that names the hosts that get fewer nodes than they ask for, or none.
    fn shortfall(&self, nodes: usize) -> Option<String> {
        let wanted: Vec<_> = self.hosts().iter().map(|host| host.nodes).collect();
        let division = divide(nodes, &wanted);
        let mut short = Vec::new();
        for (machine, Host { name, nodes, .. }) in self.hosts().iter().enumerate() {
            let count = division.iter().filter(|it| **it == machine).count();
            match nodes {
                Some(wanted) if count < *wanted => {
                    short.push(format!("{name} gets {count} instead of {wanted}"));
                }
                None if count == 0 => short.push(format!("{name} gets none")),
                Some(_) | None => {}
            }
        }
        let short = (!short.is_empty()).then(|| short.join(", "))?;
        Some(format!("the hosts ask for more nodes than the network's {nodes}: {short}"))
    }
}

/// Checks that other machines have the code of an engine.
pub(crate) fn check_engine_travels(engine: &str) -> Result<(), LocalnetError> {
    if Fingerprint::of(engine).is_none() {
        return Ok(());
    }
    let message =
        "a protocol of `--protocol` is not copied to other machines; run the network on this one";
    Err(LocalnetError::InvalidRequest { message: message.to_owned() })
}

/// Checks that this many nodes fit into this machine's memory.
pub(crate) fn check_memory(peers: usize) -> Result<(), LocalnetError> {
    MemoryBound::of_processes()
        .check(&MemoryNeed::of_real_peers(peers))
        .map_err(|error| LocalnetError::InvalidRequest { message: error.to_string() })
}

/// Assigns nodes to machines, and returns the index of each node's machine. The machines take nodes
/// in turn, which spreads out the validators, as they come first. A machine takes its `wanted`
/// count; machines without a count share the remaining nodes.
pub(crate) fn divide(peers: usize, wanted: &[Option<usize>]) -> Vec<usize> {
    let mut rest = peers.checked_sub(wanted.iter().flatten().sum()).unwrap_or(peers);
    let mut machines = Vec::new();
    for round in 0..peers {
        for (machine, wanted) in wanted.iter().enumerate() {
            if wanted.map_or(rest > 0, |wanted| round < wanted) {
                rest -= usize::from(wanted.is_none());
                machines.push(machine);
            }
        }
    }
    machines.truncate(peers);
    machines
}

/// For each node in `indices`, the position of its current machine in `machines`. `None` if any of
/// the nodes is not on one of `machines`.
pub(crate) fn present_division(
    nodes: &Nodes,
    indices: &[NodeId],
    machines: &[&str],
) -> Option<Vec<usize>> {
    let machine_of = |index: &NodeId| {
        let place = nodes[*index].place.as_ref()?;
        machines.iter().position(|name| *name == place.machine)
    };
    indices.iter().map(machine_of).collect()
}

/// Whether a node was ever added or removed.
pub(crate) fn has_changed(nodes: &Nodes) -> bool {
    nodes.ever().any(|(index, node)| node.is_added || !nodes.contains(index))
}

/// In a folder of results, the copy of the file that `--hosts` has named.
const HOSTS: &str = "hosts.txt";
/// In a folder of results, the approval of the hosts in `HOSTS`.
const APPROVAL: &str = "hosts.approval";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machines_take_peers_in_turn_until_they_have_their_number() {
        assert_eq!(divide(5, &[None, None]), [0, 1, 0, 1, 0]);
        assert_eq!(divide(2, &[None, None, None]), [0, 1]);
        assert_eq!(divide(5, &[Some(1), None]), [0, 1, 1, 1, 1]);
        assert_eq!(divide(5, &[None, Some(4)]), [0, 1, 1, 1, 1]);
        assert_eq!(divide(4, &[Some(9), Some(1), None]), [0, 1, 2, 0], "too few for all");
    }

    fn hosts(numbers: &[Option<usize>]) -> Placement {
        let host = |(nodes, number): (&Option<usize>, u32)| Host {
            name: format!("rack{number}"),
            nodes: *nodes,
            ..Host::default()
        };
        Placement::Hosts(numbers.iter().zip(1..).map(host).collect())
    }

    #[test]
    fn a_new_network_has_enough_nodes_for_every_host() {
        let cases: [(&[Option<usize>], usize); 4] = [
            (&[Some(1), Some(2)], 3),
            (&[Some(2), None], 5),
            (&[Some(6), None], 7),
            (&[None; 8], 8),
        ];
        for (numbers, nodes) in cases {
            assert_eq!(hosts(numbers).default_nodes(5), nodes, "{numbers:?}");
            assert_eq!(hosts(numbers).shortfall(nodes), None);
        }
        assert_eq!(Placement::Here.default_nodes(5), 5);
    }

    #[test]
    fn hosts_that_get_too_few_nodes_are_named() {
        let begin = "the hosts ask for more nodes than the network's";
        let shortfall = |nodes| hosts(&[Some(6), None]).shortfall(nodes).expect("too few");
        assert_eq!(shortfall(5), format!("{begin} 5: rack1 gets 3 instead of 6"));
        assert_eq!(shortfall(6), format!("{begin} 6: rack2 gets none"));
    }
}
