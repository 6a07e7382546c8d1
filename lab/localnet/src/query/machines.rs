//! The states and clocks of the machines of a network.

use std::net::IpAddr;

use serde::Serialize;

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::process::machines::{self, ClockOffset, Roster, in_parallel};
use crate::query::processes;

/// How far ahead the clock of a node's machine was when the network started on that machine, in
/// milliseconds.
pub fn clock_ahead_ms(network: &Network, index: NodeId) -> f64 {
    let ahead_ms = |machine| {
        let roster = Roster::load(network.dir()).ok()??;
        roster.clocks.get(machine).map(|clock| clock.ahead_ms)
    };
    network.machine_of(index).and_then(ahead_ms).unwrap_or(0.0)
}

/// The state of a machine.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct MachineStatus {
    /// Its name.
    pub name: String,
    /// `running`, `failed`, or `stopped` once its nodes' files have been collected.
    pub state: &'static str,
    /// The address at which its nodes listen.
    pub address: IpAddr,
    /// The names of its nodes.
    pub peers: Vec<String>,
    /// Its clock, if it runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock: Option<ClockOffset>,
    /// Why it counts as failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// Fails if the network is running and a machine does not answer, because that machine's nodes
/// could not be stopped with the others.
pub(crate) fn check_machines_answer(network: &Network) -> Result<(), LocalnetError> {
    match network.silent_machines().first() {
        Some(machine) if processes::is_up(network) => Err(LocalnetError::machine(
            machine,
            "it does not answer, so its nodes cannot be stopped; run `synod down` first",
        )),
        Some(_) | None => Ok(()),
    }
}

/// The states of all machines. There are none unless the network spans machines.
pub(crate) fn machine_statuses(network: &Network) -> Vec<MachineStatus> {
    in_parallel(network.by_machine(&network.indices()), |(name, indices)| {
        let peers: Vec<_> = indices.iter().map(|it| network.nodes()[*it].name.clone()).collect();
        let is_held = |peer: &String| machines::is_held_by(&network.dir().join(peer), name);
        let session =
            network.check_machine(indices[0]).and_then(|()| network.machines().session(name));
        let (state, clock, error) = match session.and_then(|mut session| session.clock()) {
            Ok(clock) => ("running", Some(clock), None),
            Err(error) if peers.iter().any(is_held) => ("failed", None, Some(error.reason())),
            Err(_) => ("stopped", None, None),
        };
        let address = network.nodes()[indices[0]].ip();
        MachineStatus { name: name.to_owned(), state, address, peers, clock, error }
    })
}
