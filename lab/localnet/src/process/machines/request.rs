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

/// A request to a supervisor. A `NodeId` is a node's index, and a `String` on its own is a node's
/// name.
#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    /// Replace these files, given by their paths relative to the supervisor's folder.
    Configure(BTreeMap<PathBuf, String>),
    /// Why these nodes have stopped by themselves.
    Failures(Vec<NodeId>),
    /// Delete the folders of these nodes, whose files have been collected.
    Discard(Vec<String>),
    /// Execute an action as far as it concerns this machine's nodes.
    Execute(Action),
    /// The last lines of a log. Each further message asks for the lines added since the last
    /// answer.
    FollowLog { peer: NodeId, lines_max: usize },
    /// The nodes whose folders the machine has.
    Held,
    /// Hold the supervisor: when this connection closes, the supervisor stops its nodes and exits.
    Hold,
    /// Prepare a part of a load. Further messages run it.
    Load(Box<LoadPart>),
    /// The last lines of a log.
    Log { peer: NodeId, lines_max: usize },
    /// The lines of a log that an error quotes.
    LogTail(NodeId),
    /// Check that the machine has memory for one node per two `wanted` ports, and return the ports.
    /// A port in use is replaced by a free port that is not `reserved`.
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
    /// Stop all nodes, and refuse to start nodes until the next `Configure`.
    Stop,
    /// Run a task of a consensus switch in a node's data folder.
    Store(NodeId, StoreTask),
    /// The size of a node's store.
    StoreBytes(NodeId),
    /// The machine's time, in milliseconds since the Unix epoch.
    Time,
    /// The traces of faults in these nodes' files.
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

    /// Like [`open`](Self::open), but also holds the supervisor, which then ends with the session.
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

    /// Sends a message that the supervisor can answer at once, and so uses the short timeout.
    pub(crate) fn poll<T: DeserializeOwned>(
        &mut self,
        message: &impl Serialize,
    ) -> Result<T, LocalnetError> {
        self.exchange(SILENCE_MAX, |channel| channel.send(message))
    }

    /// Uploads a node's archive. On success, the node's files are on the machine's disk.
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

    /// Closes a session that holds a supervisor, and waits for the supervisor to exit.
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

/// The time limit of a request: enough to start hundreds of nodes, or to sync a large store.
const WORK_TIME_MAX: Duration = Duration::from_secs(180);

/// A machine's part of a load.
#[derive(Serialize, Deserialize)]
pub(crate) struct LoadPart {
    pub(crate) plan: LoadPlan,
    pub(crate) clients: ClientCoins,
    /// The targets on this machine.
    pub(crate) peers: Vec<NodeId>,
    /// The targets on other machines. They get the transactions while none of `peers` answers.
    pub(crate) others: Vec<NodeId>,
    /// See [`Targets::added_from`](crate::load::Targets::added_from).
    pub(crate) added_from: Option<NodeId>,
    pub(crate) lists_acknowledged: bool,
}
