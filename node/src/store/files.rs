//! The store's files: their names, how they are created, and what is checked before they are
//! opened.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use redb::Builder;
use redb::backends::{FileBackend, InMemoryBackend};

use super::hot::HotBytes;
use super::identity::{check_identity, initialise};
use super::layer::Layer;
use super::log::LogFile;
use super::preview::Preview;
use super::tables::{Tables, log_generation};
use super::{StoreError, StoreIdentity, Write, catch_damage, storage};

/// The size of redb's page cache. With redb's default of 1 GiB, an idle peer could use more than
/// its 40 MB of memory (see `idle` in `docs/benchmarks.md`). A small cache suffices: blocks are
/// read rarely, and other records only at the start.
const CACHE_BYTES_MAX: usize = 16 << 20;

/// The first bytes of every redb file.
const FILE_MARK: [u8; 9] = *b"redb\x1A\x0A\xA9\x0D\x0A";

/// The files of the log of the store at `path`. They exist while it is open, and after a crash.
pub fn log_paths(path: &Path) -> [PathBuf; 2] {
    ["log0", "log1"].map(|extension| path.with_extension(extension))
}

/// Opens or creates a file of the log.
pub(super) fn open_log(path: &Path) -> Result<LogFile, StoreError> {
    let file = File::options().read(true).write(true).create(true).truncate(false).open(path);
    LogFile::new(FileBackend::new(file.map_err(StoreError::from_io)?).map_err(storage)?)
}

/// A file of the log whose changes stay in memory.
pub(super) fn preview_log(path: &Path) -> Result<LogFile, StoreError> {
    if is_absent(path)? {
        LogFile::new(InMemoryBackend::new())
    } else {
        LogFile::new(Preview::open(path)?)
    }
}

/// Checks the file at `path` without changing it: whether it is a store, whose it is, and whether
/// its log is there and all hot records can be read.
pub(super) fn check_file(path: &Path, identity: &StoreIdentity) -> Result<(), StoreError> {
    let mut mark = Vec::new();
    let file = File::open(path).map_err(StoreError::from_io)?;
    file.take(FILE_MARK.len() as u64).read_to_end(&mut mark).map_err(StoreError::from_io)?;
    if mark.is_empty() {
        return Err(StoreError::Empty);
    }
    if mark != FILE_MARK {
        return Err(StoreError::Foreign);
    }
    catch_damage(|| {
        let database = builder().create_with_backend(Preview::open(path)?).map_err(storage)?;
        check_identity(&database, identity)?;
        if log_generation(&database)?.is_some() && !log_paths(path).iter().all(|log| log.exists()) {
            return Err(StoreError::LogMissing);
        }
        HotBytes::new(&database)?.try_for_each(|entry| entry.map(drop))
    })
}

/// Creates a store in a temporary file and renames the complete file to `path`. If a crash
/// interrupted the creation at `path` itself, redb could not open the file afterwards.
pub(super) fn create(
    path: &Path,
    identity: &StoreIdentity,
    first_writes: &[Write],
) -> Result<(), StoreError> {
    // Without this lock, two processes that create the same store could replace each other's file.
    let locked_folder = open_folder(path)?;
    locked_folder.lock().map_err(StoreError::from_io)?;
    if !is_absent(path)? {
        return Ok(());
    }
    let temporary_path = path.with_extension("draft");
    File::create(&temporary_path).map_err(StoreError::from_io)?;
    catch_damage(|| {
        let tables = Tables::new(builder().create(&temporary_path).map_err(storage)?)?;
        initialise(&tables, identity)?;
        tables.write(&Layer::of(first_writes)?, None)
    })?;
    File::open(&temporary_path).and_then(|file| file.sync_all()).map_err(StoreError::from_io)?;
    fs::rename(&temporary_path, path).map_err(StoreError::from_io)
}

/// Opens the folder that contains `path`, to lock or sync it.
pub(super) fn open_folder(path: &Path) -> Result<File, StoreError> {
    let folder = match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        Some(_) | None => Path::new("."),
    };
    File::open(folder).map_err(StoreError::from_io)
}

/// Whether there is no file at `path`. An empty file is not absent: a store was there, and
/// something has emptied it.
pub(super) fn is_absent(path: &Path) -> Result<bool, StoreError> {
    path.try_exists().map(|exists| !exists).map_err(StoreError::from_io)
}

pub(super) fn builder() -> Builder {
    let mut builder = Builder::new();
    builder.set_cache_size(CACHE_BYTES_MAX);
    builder
}
