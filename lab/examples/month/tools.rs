//! Wrong clocks and small disks, with tools of Linux. Where a tool is missing, its kind of event is
//! left out.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use synod_files::{DEFAULT_MODE, Durability};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

use crate::resources::folder_bytes;

/// libfaketime, which shifts the clock of the programs that load it.
#[derive(Clone, Debug)]
pub(crate) struct FakeTime {
    library: PathBuf,
}

impl FakeTime {
    /// Finds the library, if it is installed.
    pub(crate) fn find() -> Option<Self> {
        let folders = fs::read_dir("/usr/lib").ok()?.filter_map(|entry| Some(entry.ok()?.path()));
        let libraries = folders.map(|folder| folder.join("faketime/libfaketimeMT.so.1"));
        libraries.into_iter().find(|library| library.exists()).map(|library| Self { library })
    }

    /// What starts a program whose clock is ahead by the number of seconds in `file`, now and
    /// whenever it changes. As with a real clock that is set, timers go on as before.
    pub(crate) fn runner(&self, file: &Path) -> Vec<String> {
        let library = self.library.display();
        let file = file.display();
        [
            "env".to_owned(),
            format!("LD_PRELOAD={library}"),
            format!("FAKETIME_TIMESTAMP_FILE={file}"),
            "FAKETIME_CACHE_DURATION=1".to_owned(),
            "FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned(),
        ]
        .into()
    }
}

/// Writes how far a clock is ahead.
pub(crate) fn set_clock(file: &Path, ahead_seconds: i64) -> Result<(), String> {
    // The file is replaced at once, because the library may read it at any time.
    let text = format!("{ahead_seconds:+}\n");
    let written = synod_files::write(file, text.as_bytes(), DEFAULT_MODE, Durability::Unsynced);
    written.map_err(|error| format!("{}: {error}", file.display()))
}

/// A small file system in memory in place of a peer's data folder. Only programs that are started
/// through [`runner`](Self::runner) see it. It outlives this process, so that an interrupted run
/// can copy the data back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SmallDisk {
    /// The process that keeps the name spaces.
    keeper: u32,
    /// The peer's data folder.
    data: PathBuf,
    /// Where the file system is mounted as well, so that the data can be copied back.
    mount: PathBuf,
}

/// The beginning of a command in new name spaces, in which this user may mount file systems.
const UNSHARE: [&str; 4] = ["unshare", "--user", "--map-root-user", "--mount"];

impl SmallDisk {
    /// Whether this system allows it.
    pub(crate) async fn is_possible() -> bool {
        let mut command = Command::new(UNSHARE[0]);
        command.args(&UNSHARE[1..]).args(["mount", "-t", "tmpfs", "tmpfs", "/tmp"]);
        command.stdout(Stdio::null()).stderr(Stdio::null());
        command.status().await.is_ok_and(|status| status.success())
    }

    /// Moves the data folder of a stopped peer to a file system with `bytes_free` of free space.
    pub(crate) async fn mount(data: &Path, mount: &Path, bytes_free: u64) -> Result<Self, String> {
        let failed = |error: std::io::Error| format!("a small disk cannot be mounted: {error}");
        fs::create_dir_all(mount).map_err(failed)?;
        let script = "mount -t tmpfs -o size=$3 tmpfs \"$2\" && cp -a \"$1/.\" \"$2\" && mount \
                      --bind \"$2\" \"$1\" && echo ready && exec sleep infinity > /dev/null";
        let mut command = Command::new(UNSHARE[0]);
        command.args(&UNSHARE[1..]).args(["sh", "-c", script, "sh"]).args([data, mount]);
        command.arg((bytes_free + folder_bytes(data)).to_string());
        let mut keeper = command.process_group(0).stdout(Stdio::piped()).spawn().map_err(failed)?;
        let mut line = String::new();
        let output = keeper.stdout.take().expect("the output is a pipe");
        BufReader::new(output).read_line(&mut line).await.map_err(failed)?;
        match keeper.id() {
            Some(keeper) if line == "ready\n" => {
                Ok(Self { keeper, data: data.to_owned(), mount: mount.to_owned() })
            }
            _ => Err("a small disk cannot be mounted".to_owned()),
        }
    }

    /// Fills the disk.
    pub(crate) async fn fill(&self) -> Result<(), String> {
        self.shell("! cat /dev/zero > \"$2/ballast\" 2> /dev/null").await
    }

    /// Frees the space that [`fill`](Self::fill) took.
    pub(crate) async fn free(&self) -> Result<(), String> {
        self.shell("rm \"$2/ballast\"").await
    }

    /// Copies the data of the peer, which must be stopped, to where it was before. The threads of a
    /// killed process hold its files for a moment longer.
    pub(crate) async fn unmount(&self) -> Result<(), String> {
        let unmount = "for _ in $(seq 50); do umount \"$1\" && break; sleep 0.1; done; ! \
                       mountpoint -q \"$1\"";
        self.shell(&format!("rm -f \"$2/ballast\" && {{ {unmount}; }} && cp -a \"$2/.\" \"$1\""))
            .await?;
        let pid = i32::try_from(self.keeper).map_err(|error| error.to_string())?;
        kill(Pid::from_raw(pid), Signal::SIGKILL)
            .map_err(|error| format!("the small disk is still there: {error}"))
    }

    /// What starts a program that sees the small disk.
    pub(crate) fn runner(&self) -> Vec<String> {
        let options = ["nsenter", "--preserve-credentials", "--user", "--mount", "--target"];
        options.map(str::to_owned).into_iter().chain([self.keeper.to_string()]).collect()
    }

    /// Runs a script that sees the small disk. Its arguments are the data folder and the file
    /// system.
    async fn shell(&self, script: &str) -> Result<(), String> {
        let runner = self.runner();
        let mut command = Command::new(&runner[0]);
        command.args(&runner[1..]).args(["sh", "-c", script, "sh"]).args([&self.data, &self.mount]);
        match command.output().await {
            Ok(output) if output.status.success() => Ok(()),
            Ok(output) => Err(format!(
                "the small disk failed: {}",
                String::from_utf8_lossy(&output.stderr).trim()
            )),
            Err(error) => Err(format!("the small disk failed: {error}")),
        }
    }
}
