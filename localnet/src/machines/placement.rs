//! Where a network runs, and which machine gets which peer.

use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_experiment::memory::{MemoryBound, MemoryNeed};

use super::{Host, Roster};
use crate::error::LocalnetError;
use crate::settings::{Settings, Transport};

/// Where the peers of a network run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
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
    /// Where the network in `dir` was last asked to run.
    pub fn last(dir: &Path) -> Result<Self, LocalnetError> {
        Ok(Roster::load(dir)?.map(|roster| roster.placement).unwrap_or_default())
    }

    /// The same without some machines, whose peers the others share.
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

    /// The number of nodes that the hosts ask for, if each has a number.
    pub fn nodes(&self) -> Option<usize> {
        let Self::Hosts(hosts) = self else { return None };
        hosts.iter().map(|host| host.nodes).sum()
    }

    /// Whether the network stays on this machine's loopback.
    pub fn is_here(&self) -> bool {
        match self {
            Self::Here => true,
            Self::Hosts(hosts) => {
                matches!(&hosts[..], [it] if it.is_local() && it.address.is_none())
            }
            Self::Slurm(_) => false,
        }
    }

    /// Checks that a network with these settings can run there.
    pub(crate) fn check(&self, settings: &Settings) -> Result<(), LocalnetError> {
        let refuse = |message: &str| Err(LocalnetError::InvalidRequest { message: message.into() });
        if self.is_here() {
            return check_memory(settings.nodes);
        }
        if settings.play.is_some() {
            return refuse(
                "a network to play with stays on loopback, because anybody may know its keys; \
                 leave out `--seed` and `--mine`, or run it on this machine",
            );
        }
        if let Some(room) = self.nodes().filter(|room| *room < settings.nodes) {
            return refuse(&format!(
                "the hosts take {room} nodes, but the network has {}; raise their numbers, or \
                 leave one out",
                settings.nodes
            ));
        }
        let has_regions =
            matches!(self, Self::Hosts(hosts) if hosts.iter().any(|it| it.region.is_some()));
        if has_regions && !settings.regions.is_empty() {
            return refuse("the hosts have regions, and so has the network; use `--regions none`");
        }
        if has_regions && settings.transport != Transport::Tcp {
            return refuse("the regions of the hosts need `--transport tcp`");
        }
        Ok(())
    }
}

/// Checks that this many peers fit into this machine's memory.
pub(super) fn check_memory(peers: usize) -> Result<(), LocalnetError> {
    MemoryBound::of_processes()
        .check(&MemoryNeed::of_real_peers(peers))
        .map_err(|error| LocalnetError::InvalidRequest { message: error.to_string() })
}

/// The index of each peer's machine. The machines take peers in turn, so that the validators, which
/// are the first, lie apart. A machine takes its `wanted` number, and those without one the rest.
pub(super) fn divide(peers: usize, wanted: &[Option<usize>]) -> Vec<usize> {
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
}
