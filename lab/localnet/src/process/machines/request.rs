//! What a command can ask of a supervisor. No request names a program to run.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_load::{ClientCoins, LoadPlan};
use synod_scenario::config::Action;

use super::archive::Keep;
use super::channel::{Channel, Key, SILENCE_MAX};
use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::store_task::StoreTask;

/// A request. Numbers are the indices of nodes, and texts their names.
#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    /// Replace these files of the share, which are given by their relative paths.
    Configure(BTreeMap<PathBuf, String>),
    /// What a node has said about its damaged store.
    Damage(NodeId),
    /// Delete the folders of these nodes, which have been collected.
    Discard(Vec<String>),
    /// Execute an action as far as it concerns the share.
    Execute(Action),
    /// The last lines of a log. Each further message asks for the lines that have come since.
    FollowLog { peer: NodeId, lines_max: usize },
    /// The nodes whose folders the machine has.
    Held,
    /// Stop the nodes and end when this connection closes.
    Hold,
    /// Prepare a part of a load. Further messages run it.
    Load(Box<LoadPart>),
    /// The last lines of a log.
    Log { peer: NodeId, lines_max: usize },
    /// The lines of a log that an error shows.
    LogTail(NodeId),
    /// Check that there is room for a node for each two of the `wanted` ports, and return them.
    /// Those in use are replaced by others that are not `reserved`.
    Ports { wanted: Vec<u16>, reserved: Vec<u16> },
    /// Replace a node's folder by the archive in the next message.
    Receive(String),
    /// Undo [`Hold`](Self::Hold).
    Release,
    /// Send the archive of a node's folder.
    Send(String, Keep),
    /// Send the signal with this number to nodes.
    Signal(Vec<NodeId>, i32),
    /// Start nodes.
    Start(Vec<NodeId>),
    /// The states of the nodes' processes.
    States,
    /// Stop all nodes, and start none again.
    Stop,
    /// Do a task of a switch in a node's data folder.
    Store(NodeId, StoreTask),
    /// The size of a node's store.
    StoreBytes(NodeId),
    /// The machine's time, in milliseconds since the Unix epoch.
    Time,
    /// What the files of nodes tell about their faults.
    Traces(Vec<NodeId>),
    /// The processor time and memory of nodes.
    Usage(Vec<NodeId>),
}

/// A command's connection to a supervisor. Its errors name the machine.
#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) machine: String,
    pub(crate) address: SocketAddr,
    pub(crate) channel: Channel,
}

impl Session {
    pub(super) fn open(
        machine: &str,
        address: SocketAddr,
        key: &Key,
    ) -> Result<Self, LocalnetError> {
        let channel = Channel::connect(address, key).map_err(|error| {
            LocalnetError::machine(machine, format!("no answer at {address}: {error}"))
        })?;
        Ok(Self { machine: machine.to_owned(), address, channel })
    }

    /// Like [`open`](Self::open), and the supervisor ends with the session.
    pub(crate) fn hold(
        machine: &str,
        address: SocketAddr,
        key: &Key,
    ) -> Result<Self, LocalnetError> {
        let mut session = Self::open(machine, address, key)?;
        session.poll::<()>(&Request::Hold)?;
        Ok(session)
    }

    pub(crate) fn ask<T: DeserializeOwned>(
        &mut self,
        request: &Request,
    ) -> Result<T, LocalnetError> {
        self.exchange(WORK_TIME_MAX, |channel| channel.send(request))
    }

    /// Asks for what the supervisor knows at once.
    pub(crate) fn poll<T: DeserializeOwned>(
        &mut self,
        message: &impl Serialize,
    ) -> Result<T, LocalnetError> {
        self.exchange(SILENCE_MAX, |channel| channel.send(message))
    }

    /// Gives the machine the archive of a node. Afterwards its files are on that machine's disk.
    pub(crate) fn upload(
        &mut self,
        peer: &str,
        archive: &mut impl io::Read,
    ) -> Result<(), LocalnetError> {
        self.exchange(WORK_TIME_MAX, |channel| {
            channel.send(&Request::Receive(peer.to_owned()))?;
            channel.send_with(|out| io::copy(archive, out).map(drop))
        })
    }

    /// Writes the archive of a node to `out`.
    pub(crate) fn download(
        &mut self,
        peer: &str,
        keep: Keep,
        out: &mut dyn Write,
    ) -> Result<(), LocalnetError> {
        self.exchange(WORK_TIME_MAX, |channel| {
            channel.send(&Request::Send(peer.to_owned(), keep))?;
            channel.receive_into(out, u64::MAX)
        })
    }

    /// Waits for the end of a supervisor that this session holds.
    pub(crate) fn end(self) {
        self.channel.close();
    }

    fn exchange<T: DeserializeOwned>(
        &mut self,
        timeout: Duration,
        begin: impl FnOnce(&mut Channel) -> io::Result<()>,
    ) -> Result<T, LocalnetError> {
        let channel = &mut self.channel;
        let sent = channel.set_timeout(Some(timeout)).and_then(|()| begin(channel));
        let answer = sent.and_then(|()| channel.receive::<Result<T, String>>());
        let answer = answer.unwrap_or_else(|error| Err(error.to_string()));
        answer.map_err(|reason| LocalnetError::machine(&self.machine, reason))
    }
}

/// The time to start hundreds of nodes, or to sync a large store.
const WORK_TIME_MAX: Duration = Duration::from_secs(180);

/// A machine's part of a load.
#[derive(Serialize, Deserialize)]
pub(crate) struct LoadPart {
    pub(crate) plan: LoadPlan,
    pub(crate) clients: ClientCoins,
    /// The targets on this machine.
    pub(crate) peers: Vec<NodeId>,
    /// The targets that get its transactions while none of those answers.
    pub(crate) others: Vec<NodeId>,
    /// See [`Targets::added_from`](crate::load::Targets::added_from).
    pub(crate) added_from: Option<NodeId>,
    pub(crate) lists_acknowledged: bool,
}
