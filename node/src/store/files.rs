//! The store's files: their names, how they are opened, and what is checked before.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use redb::backends::{FileBackend, InMemoryBackend};
use redb::{Builder, Database, StorageBackend};

use super::damage::FirstDamage;
use super::hot::HotBytes;
use super::identity::check_identity;
use super::layer::Layers;
use super::log::Log;
use super::pages::{self, CheckedPages};
use super::preview::Preview;
use super::tables::{log_generation, schema};
use super::{StoreError, StoreIdentity, storage};

/// The name of the store in a node's data folder.
pub const FILE: &str = "store.redb";

/// The size of redb's page cache. With redb's default of 1 GiB, an idle node could use more than
/// its 40 MB of memory (see `idle` in `docs/results.md`). A small cache suffices: blocks are
/// read rarely, and other records only at the start.
const CACHE_BYTES_MAX: usize = 16 << 20;

/// A store up to this size is checked whole whenever it is opened. The pages of a larger one are
/// checked when they are read, so that a restart does not grow with the chain.
const CHECKED_WHOLE_BYTES_MAX: u64 = 32 << 20;

/// The first bytes of a plain redb file.
const PLAIN_MARK: &[u8] = b"redb\x1A\x0A\xA9\x0D\x0A";

/// The files of the log of the store at `path`. They exist while it is open, and after a crash.
pub fn log_paths(path: &Path) -> [PathBuf; 2] {
    ["log0", "log1"].map(|extension| path.with_extension(extension))
}

/// How redb's pages lie in a store's file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    /// With [checksums](super::pages).
    Checked,
    /// As redb writes them, up to schema 7.
    Plain,
}

/// The layout of the file at `path`, which must be a store.
pub(super) fn layout(path: &Path) -> Result<Layout, StoreError> {
    let mut mark = Vec::new();
    let file = File::open(path).map_err(StoreError::from_io)?;
    file.take(pages::MARK.len() as u64).read_to_end(&mut mark).map_err(StoreError::from_io)?;
    match mark.as_slice() {
        [] => Err(StoreError::Empty),
        pages::MARK => Ok(Layout::Checked),
        mark if mark.starts_with(PLAIN_MARK) => Ok(Layout::Plain),
        _ => Err(StoreError::Foreign),
    }
}

/// How much of a store [`check`] reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Depth {
    /// All pages of a small store, and of a large one those that a node reads when it starts.
    Bounded,
    /// All pages.
    Whole,
}

/// Checks the store at `path` without changing it: whether it is a store, whose it is, and whether
/// its pages and its log are whole. Returns a preview of its tables, which keeps the file locked.
pub(super) fn check(
    path: &Path,
    identity: &StoreIdentity,
    depth: Depth,
    damage: &FirstDamage,
) -> Result<Database, StoreError> {
    let layout = layout(path)?;
    let file = Preview::open(path)?;
    let is_small = file.len().map_err(StoreError::from_io)? <= CHECKED_WHOLE_BYTES_MAX;
    damage.catch(|| {
        let mut database = match layout {
            Layout::Checked => open_tables(CheckedPages::new(file, damage.clone()))?,
            Layout::Plain => open_tables(file)?,
        };
        // This comes first, because damage could make a plain file look like another node's.
        if is_small || depth == Depth::Whole {
            database.check_integrity().map_err(storage)?;
        }
        check_identity(&database, identity)?;
        if let Some(first) = log_generation(&database)? {
            check_log_exists(path)?;
            preview_log(path)?.commits(first, schema(&database)?)?;
        }
        HotBytes::new(&database, &Layers::default())?.try_for_each(|entry| entry.map(drop))?;
        damage.get().map_or(Ok(database), Err)
    })
}

/// Checks that a store which was not closed has both files of its log.
pub(super) fn check_log_exists(path: &Path) -> Result<(), StoreError> {
    match log_paths(path).iter().position(|log| !log.exists()) {
        Some(file) => Err(StoreError::LogMissing { file }),
        None => Ok(()),
    }
}

/// Opens the tables in a file that has some.
pub(super) fn open_tables(file: impl StorageBackend) -> Result<Database, StoreError> {
    // redb would take the file for a new one.
    if file.len().map_err(StoreError::from_io)? == 0 {
        return Err(StoreError::Corrupt("the file was cut short".into()));
    }
    builder().create_with_backend(file).map_err(storage)
}

/// Opens or creates the log of the store at `path`.
pub(super) fn open_log(path: &Path) -> Result<Log, StoreError> {
    let open = |path: PathBuf| open_file(&path).map(|file| Box::new(file) as _);
    let [first, second] = log_paths(path).map(open);
    Log::new([first?, second?])
}

/// Removes the log of a store whose tables have all commits. If this fails, the next open
/// ignores the log.
pub(super) fn remove_log(path: &Path) -> io::Result<()> {
    log_paths(path).iter().try_for_each(fs::remove_file)
}

/// The log of the store at `path`. Its changes stay in memory.
pub(super) fn preview_log(path: &Path) -> Result<Log, StoreError> {
    let preview = |path: PathBuf| -> Result<Box<dyn StorageBackend>, StoreError> {
        if is_absent(&path)? {
            return Ok(Box::new(InMemoryBackend::new()));
        }
        Ok(Box::new(Preview::open(&path)?))
    };
    let [first, second] = log_paths(path).map(preview);
    Log::new([first?, second?])
}

/// Opens or creates a file.
pub(super) fn open_file(path: &Path) -> Result<FileBackend, StoreError> {
    let file = File::options().read(true).write(true).create(true).truncate(false).open(path);
    FileBackend::new(file.map_err(StoreError::from_io)?).map_err(storage)
}

/// Opens the folder that contains `path`, to lock or sync it.
pub(super) fn open_folder(path: &Path) -> Result<File, StoreError> {
    File::open(synod_files::folder_of(path)).map_err(StoreError::from_io)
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
