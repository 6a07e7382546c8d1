//! The lock of a network's directory. Whoever creates, starts or reconfigures a network holds it.
//!
//! `synod up` keeps a note in the lock file until it releases the lock, so that the next command
//! can detect a killed `synod up`. In the foreground, `synod up` holds the lock until the network
//! stops, and the note is its process id. Nodes that other commands restart meanwhile can therefore
//! end with that process, too.

use std::fs::{self, File, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The file that is locked, in the network's directory.
pub(crate) const LOCK: &str = "lock";

/// The note in the lock file after a `synod up` was killed. The note stays until another `synod up`
/// has stopped the leftover nodes.
const ABANDONED: &str = "abandoned";

/// The lock of a network's directory. It is released when this value is dropped.
#[derive(Debug)]
pub struct NetworkLock {
    file: File,
    is_abandoned: bool,
}

impl NetworkLock {
    /// Locks the directory `dir`; `None` if another command holds the lock, or has just renamed the
    /// directory.
    pub(crate) fn acquire(dir: &Path) -> io::Result<Option<Self>> {
        let path = dir.join(LOCK);
        let mut file =
            match File::options().create(true).truncate(false).read(true).write(true).open(&path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
                opened => opened?,
            };
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
            Ok(()) => {}
        }
        let is_abandoned = !read_note(&mut file).is_empty();
        let mut lock = Self { file, is_abandoned };
        if is_abandoned {
            // Replace the old note, so that its process id is not mistaken for the new holder's.
            lock.write_note(ABANDONED)?;
        }
        Ok(Some(lock).filter(|lock| lock.is_in(dir)))
    }

    /// Whether this is the lock of the directory `dir`. False if the directory was removed, renamed
    /// or replaced.
    pub fn is_in(&self, dir: &Path) -> bool {
        match (fs::metadata(dir.join(LOCK)), self.file.metadata()) {
            (Ok(found), Ok(ours)) => (found.dev(), found.ino()) == (ours.dev(), ours.ino()),
            _ => false,
        }
    }

    /// Whether the `synod up` that started or supervised the network was killed. Some of the
    /// network's nodes may still be running.
    pub(crate) const fn is_abandoned(&self) -> bool {
        self.is_abandoned
    }

    /// Notes that the nodes of an abandoned network have been stopped.
    pub(crate) const fn set_stopped(&mut self) {
        self.is_abandoned = false;
    }

    /// Records that this process is starting the network. If it also supervises the network, nodes
    /// that other commands start end when this process ends.
    pub fn note_start(&mut self, supervises: bool) -> io::Result<()> {
        self.is_abandoned = false;
        if supervises {
            self.write_note(&std::process::id().to_string())
        } else {
            self.write_note("starting")
        }
    }

    fn write_note(&mut self, note: &str) -> io::Result<()> {
        self.file.set_len(0)?;
        self.file.rewind()?;
        self.file.write_all(note.as_bytes())
    }
}

impl Drop for NetworkLock {
    fn drop(&mut self) {
        if !self.is_abandoned {
            // If this fails, the next `synod up` stops nodes that still run.
            let _ = self.file.set_len(0);
        }
        // Closing the file is not enough: a process that another thread is spawning at this moment
        // has a copy of the file descriptor.
        let _ = self.file.unlock();
    }
}

/// Returns the process id of the foreground `synod up` that supervises the network in `dir`.
pub(crate) fn supervisor(dir: &Path) -> Option<u32> {
    let mut file = File::open(dir.join(LOCK)).ok()?;
    // The process id is valid only while that process holds the lock.
    if file.try_lock_shared().is_ok() {
        let _ = file.unlock();
        return None;
    }
    read_note(&mut file).parse().ok()
}

fn read_note(file: &mut File) -> String {
    let mut note = String::new();
    // Treat an unreadable note as empty.
    let _ = file.read_to_string(&mut note);
    note
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_supervisor_is_known_only_while_it_holds_the_lock() {
        let dir = tempfile::tempdir().expect("a directory");
        let acquire = || NetworkLock::acquire(dir.path()).expect("a writable directory");
        let mut lock = acquire().expect("the lock is free");
        assert!(acquire().is_none(), "the lock is taken");
        lock.note_start(false).expect("a writable file");
        assert_eq!(
            supervisor(dir.path()),
            None,
            "a command that does not supervise holds the lock"
        );
        lock.file.set_len(0).expect("a writable file");
        lock.note_start(true).expect("a writable file");
        assert_eq!(supervisor(dir.path()), Some(std::process::id()));
        drop(lock);
        assert!(
            !acquire().expect("the lock is free").is_abandoned(),
            "the supervisor has ended in order"
        );
        fs::write(dir.path().join(LOCK), "1").expect("a writable directory");
        assert_eq!(supervisor(dir.path()), None, "a killed supervisor holds no lock");
        for _ in 0..2 {
            let lock = acquire().expect("the lock is free");
            assert!(lock.is_abandoned(), "until somebody has stopped the peers");
            assert_eq!(supervisor(dir.path()), None);
        }
        acquire().expect("the lock is free").set_stopped();
        assert!(!acquire().expect("the lock is free").is_abandoned());
    }

    #[test]
    fn a_directory_that_was_renamed_while_it_was_locked_is_not_locked_again() {
        let base = tempfile::tempdir().expect("a directory");
        let draft = base.path().join("draft");
        let dir = base.path().join("net");
        fs::create_dir(&draft).expect("a new directory");
        let lock = NetworkLock::acquire(&draft)
            .expect("a writable directory")
            .expect("nobody holds the lock");
        fs::rename(&draft, &dir).expect("the directory can be renamed");
        assert!(NetworkLock::acquire(&draft).expect("a missing directory is no error").is_none());
        assert!(
            NetworkLock::acquire(&dir).expect("a writable directory").is_none(),
            "the lock moves with it"
        );
        assert!(lock.is_in(&dir) && !lock.is_in(&draft));
        drop(lock);
    }
}
