//! `machines/roster.json` in a network's directory: where its supervisors are, and their key.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_machine::Bytes;
use synod_resources::slurm::SlurmJob;

use super::approval::Approval;
use super::channel::Key;
use super::clock::ClockOffset;
use super::hosts::Host;
use super::placement::Placement;
use crate::error::LocalnetError;
use crate::folder::files;

/// The machines of a network.
#[derive(Serialize, Deserialize)]
pub(crate) struct Roster {
    /// Distinguishes the network's folders on a machine from the folders of other networks.
    pub(crate) id: Bytes<8>,
    pub(crate) key: Key,
    /// The path of the network's original directory, which serves to recognise a copy.
    dir: String,
    /// Where the network last ran. A start that fails does not change it.
    pub(crate) placement: Placement,
    /// The user's approval of `placement`.
    approval: Option<Approval>,
    /// The job that runs the supervisors, until it is cancelled.
    pub(crate) job: Option<SlurmJob>,
    /// The running machines, and the failed machines that still have nodes' files.
    pub(crate) machines: Vec<Machine>,
    /// Each machine's clock offset when its supervisor was last started.
    pub(crate) clocks: BTreeMap<String, ClockOffset>,
}

/// A machine on which a supervisor was started.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Machine {
    pub(crate) name: String,
    pub(crate) supervisor: SocketAddr,
    /// The host entry with which to restart the supervisor. `None` in a Slurm job.
    pub(crate) host: Option<Host>,
    /// The user's approval of `host`.
    approval: Option<Approval>,
}

impl Machine {
    /// A machine that this user has started.
    pub(crate) fn new(name: String, supervisor: SocketAddr, host: Option<Host>) -> Self {
        let approval = host.as_ref().and_then(Approval::of);
        Self { name, supervisor, host, approval }
    }

    /// The host on which to restart the supervisor. Fails unless this user has approved it.
    pub(crate) fn approved_host(&self) -> Result<Option<&Host>, LocalnetError> {
        let Some(host) = &self.host else { return Ok(None) };
        if self.approval.is_some_and(|approval| approval.covers(host)) {
            return Ok(Some(host));
        }
        let reason = "it does not answer, and synod logs in only to hosts that you have named \
                      yourself; run `synod down`, and `synod up --hosts FILE`";
        Err(LocalnetError::machine(&self.name, reason))
    }
}

impl Roster {
    /// A roster without machines, with a new id and key. It keeps the stored roster's placement.
    pub(crate) fn new(dir: &Path) -> Result<Self, LocalnetError> {
        let stored = Self::load(dir)?.map(|stored| (stored.placement, stored.approval));
        let (placement, approval) = stored.unwrap_or_default();
        Ok(Self {
            id: random()?,
            key: random()?,
            dir: dir.display().to_string(),
            placement,
            approval,
            job: None,
            machines: Vec::new(),
            clocks: BTreeMap::new(),
        })
    }

    /// The roster of the network in `dir`, if it was started on other machines.
    pub(crate) fn load(dir: &Path) -> Result<Option<Self>, LocalnetError> {
        let path = path(dir);
        if !path.exists() {
            return Ok(None);
        }
        let parsed = serde_json::from_str(&files::read(&path)?);
        parsed.map(Some).map_err(|error| LocalnetError::Toml { path, reason: error.to_string() })
    }

    pub(crate) fn save(&self, dir: &Path) -> Result<(), LocalnetError> {
        let text = serde_json::to_string_pretty(self).expect("a roster can be written as JSON");
        files::write_secret(&path(dir), text.as_bytes())
    }

    /// Locks the roster against other commands that start or collect the machines. Blocks until the
    /// lock is free, and holds it until the returned file is closed.
    pub(crate) fn lock(dir: &Path) -> Result<File, LocalnetError> {
        files::create_secret_dir(&folder(dir))?;
        let path = folder(dir).join(".lock");
        let locked = File::create(&path).and_then(|file| file.lock().map(|()| file));
        locked.map_err(|error| LocalnetError::io(&path, error))
    }

    /// Fails if `dir` is a copy of the directory to which the machines must return their nodes'
    /// files.
    pub(crate) fn check_original(&self, dir: &Path) -> Result<(), LocalnetError> {
        let original = Path::new(&self.dir);
        let inode = |dir: &Path| dir.metadata().ok().map(|it| (it.dev(), it.ino()));
        let exists = Self::load(original).ok().flatten().is_some_and(|it| it.id == self.id);
        if !exists || inode(original) == inode(dir) {
            return Ok(());
        }
        let message = format!(
            "this directory was copied from {} while its nodes were on other machines; stop that \
             network, and copy it again",
            self.dir
        );
        Err(LocalnetError::InvalidRequest { message })
    }

    /// Records a placement that this user has given, with its approval.
    pub(crate) fn set_placement(&mut self, placement: Placement) {
        self.approval = if placement.is_here() { None } else { Approval::of(&placement) };
        self.placement = placement;
    }

    /// Whether this user has approved the placement, or it is this machine.
    pub(super) fn is_placement_approved(&self) -> bool {
        self.placement.is_here() || self.approval.is_some_and(|it| it.covers(&self.placement))
    }

    pub(crate) fn find(&self, name: &str) -> Option<&Machine> {
        self.machines.iter().find(|machine| machine.name == name)
    }

    /// Adds a machine, or replaces the machine of the same name.
    pub(crate) fn enter(&mut self, machine: Machine, clock: ClockOffset) {
        self.machines.retain(|other| other.name != machine.name);
        self.clocks.insert(machine.name.clone(), clock);
        self.machines.push(machine);
    }
}

/// The folder with the roster and the logs of `ssh` and Slurm.
pub(super) fn folder(dir: &Path) -> PathBuf {
    dir.join("machines")
}

pub(super) fn path(dir: &Path) -> PathBuf {
    folder(dir).join(ROSTER)
}

pub(crate) fn random<const N: usize>() -> Result<Bytes<N>, LocalnetError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|_| LocalnetError::NoRandomness)?;
    Ok(Bytes(bytes))
}

const ROSTER: &str = "roster.json";
