//! Reads the logs of nodes, and what they use of their machines, wherever they run.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use synod_collections::Collect;
use synod_node::damage_report;

use super::{LOG_TAIL_LINES, Network};
use crate::error::{DamagedPeer, LocalnetError};
use crate::machines::{Request, Session};
use crate::nodes::logs::{self, LogFollower};
use crate::nodes::process::ResourceUsage;
use crate::setup::create::STORE;

impl Network {
    /// The last lines of a node's log, with one that is not complete yet.
    pub fn log_lines(&self, peer: usize, lines_max: usize) -> Result<Vec<String>, LocalnetError> {
        self.unpack_returned(peer)?;
        if let Some(machine) = self.holder_of(peer) {
            return self.machines.ask(machine, &Request::Log { peer, lines_max });
        }
        let path = self.log_path(peer);
        fs::File::open(&path).map_err(|error| LocalnetError::io(&path, error))?;
        Ok(logs::tail(&path, 0, lines_max))
    }

    /// Follows a node's log from its last lines on.
    pub fn follow_log(&self, peer: usize, lines_max: usize) -> Result<FollowedLog, LocalnetError> {
        self.unpack_returned(peer)?;
        if let Some(machine) = self.holder_of(peer) {
            let mut session = self.machines.session(machine)?;
            let unread = session.ask(&Request::FollowLog { peer, lines_max })?;
            return Ok(FollowedLog { unread, source: Source::Machine(Box::new(session)) });
        }
        let path = self.log_path(peer);
        let opened = LogFollower::after_tail(&path, lines_max);
        let (follower, unread) = opened.map_err(|error| LocalnetError::io(&path, error))?;
        Ok(FollowedLog { unread, source: Source::File(path, follower) })
    }

    /// The lines of a node's log that an error shows. If this process or a supervisor has started
    /// the node, earlier lines are left out.
    pub fn log_tail(&self, index: usize) -> Vec<String> {
        if let Some(machine) = self.holder_of(index) {
            return self.machines.ask(machine, &Request::LogTail(index)).unwrap_or_default();
        }
        let start = self.log_starts.get(&index).copied().unwrap_or(0);
        logs::tail(&self.log_path(index), start, LOG_TAIL_LINES)
    }

    /// The error for a node that has stopped by itself, or with its machine.
    pub(crate) fn stopped_error(&self, index: usize) -> LocalnetError {
        if let Err(error) = self.check_machine(index) {
            return error;
        }
        let name = self.nodes()[index].name.clone();
        match self.damage_report(index) {
            Some(report) => LocalnetError::StoresDamaged {
                peers: vec![DamagedPeer { name, report }],
                running: self.running_count(),
                timeout: None,
            },
            None => LocalnetError::PeerStopped { peer: name, log: self.log_tail(index) },
        }
    }

    /// What a node has said about its damaged store.
    pub(crate) fn damage_report(&self, index: usize) -> Option<String> {
        match self.holder_of(index) {
            Some(machine) => self.machines.ask(machine, &Request::Damage(index)).ok()?,
            None => damage_report::read(&self.data_path(index)),
        }
    }

    /// The size of a node's store.
    pub fn store_bytes(&self, index: usize) -> Option<u64> {
        match self.holder_of(index) {
            Some(machine) => self.machines.ask(machine, &Request::StoreBytes(index)).ok()?,
            None => fs::metadata(self.data_path(index).join(STORE)).ok().map(|file| file.len()),
        }
    }

    /// The resource usage of the running nodes.
    pub fn resource_usage(&self) -> Vec<ResourceUsage> {
        self.usage_of(&self.indices()).into_values().collect()
    }

    /// The resource usage of those of these nodes that run, by their indices.
    pub(crate) fn usage_of(&self, indices: &[usize]) -> BTreeMap<usize, ResourceUsage> {
        let usage = |index| Some((index, ResourceUsage::of(self.state(index).pid()?)?));
        let others = self.ask_each::<BTreeMap<_, _>>(&self.within_reach(indices), Request::Usage);
        let others = others.unwrap_or_default().into_iter().flatten();
        self.own(indices).into_iter().filter_map(usage).chain(others).collect_map()
    }
}

/// A node's log that is read while it grows.
#[derive(Debug)]
#[non_exhaustive]
pub struct FollowedLog {
    unread: Vec<String>,
    source: Source,
}

#[derive(Debug)]
enum Source {
    File(PathBuf, LogFollower),
    Machine(Box<Session>),
}

impl FollowedLog {
    /// The complete lines that no earlier call has returned.
    pub fn new_lines(&mut self) -> Result<Vec<String>, LocalnetError> {
        self.unread.extend(match &mut self.source {
            Source::File(path, file) => {
                file.new_lines().map_err(|it| LocalnetError::io(path, it))?
            }
            Source::Machine(session) => session.poll(&())?,
        });
        Ok(std::mem::take(&mut self.unread))
    }
}
