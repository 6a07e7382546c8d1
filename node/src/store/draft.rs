//! Makes a store's file, for a new store or from the plain file of an earlier schema.
//!
//! The file is written under another name, and renamed when it is complete. So a crash leaves
//! either the old state or the new one.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use redb::StorageBackend as _;

use super::damage::FirstDamage;
use super::files::{self, Depth, Layout};
use super::identity::initialise;
use super::layer::Layer;
use super::pages::{CheckedPages, PAGE_BYTES};
use super::tables::Tables;
use super::{StoreError, StoreIdentity, Write, catch_damage, storage};

/// Makes sure that `path` has a store with checksums. A new one starts with `first_writes`.
pub(super) fn create_or_upgrade(
    path: &Path,
    identity: &StoreIdentity,
    first_writes: &[Write],
) -> Result<(), StoreError> {
    // Without this lock, two processes that make the same file could replace each other's.
    let locked_folder = files::open_folder(path)?;
    locked_folder.lock().map_err(StoreError::from_io)?;
    if files::is_absent(path)? {
        return replace(path, |draft| create(draft, identity, first_writes));
    }
    if files::layout(path)? == Layout::Checked {
        return Ok(());
    }
    // A damaged page must not get a valid checksum.
    let _locked_tables = files::check(path, identity, Depth::Whole, &FirstDamage::default())?;
    tracing::info!(path = %path.display(), "adding checksums to the store");
    replace(path, |draft| copy_pages(path, &draft))
}

/// Has `fill` write a draft, which then takes the place of `path`.
fn replace(
    path: &Path,
    fill: impl FnOnce(CheckedPages) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    let draft_path = path.with_extension("draft");
    let write = || {
        let draft = File::create(&draft_path).map_err(StoreError::from_io)?;
        fill(CheckedPages::create(files::open_file(&draft_path)?).map_err(StoreError::from_io)?)?;
        draft.sync_all().map_err(StoreError::from_io)?;
        synod_crash::point("store/drafted");
        fs::rename(&draft_path, path).map_err(StoreError::from_io)
    };
    write().inspect_err(|_| {
        // This frees a full disk. A draft that stays is overwritten by the next attempt.
        let _ = fs::remove_file(&draft_path);
    })
}

fn create(
    draft: CheckedPages,
    identity: &StoreIdentity,
    first_writes: &[Write],
) -> Result<(), StoreError> {
    catch_damage(|| {
        let database = files::builder().create_with_backend(draft).map_err(storage)?;
        let tables = Tables::new(database, FirstDamage::default())?;
        initialise(&tables, identity)?;
        tables.write(&Layer::of(first_writes)?, None)
    })
}

fn copy_pages(plain: &Path, draft: &CheckedPages) -> Result<(), StoreError> {
    let copy = || {
        let plain = File::open(plain)?;
        let len = plain.metadata()?.len();
        draft.set_len(len)?;
        let mut buffer = vec![0; COPIED_BYTES_MAX];
        let mut offset = 0;
        while offset < len {
            // The header is written on its own.
            let part_len_max = if offset == 0 { PAGE_BYTES } else { COPIED_BYTES_MAX };
            let part = &mut buffer[..(len - offset).min(part_len_max as u64) as usize];
            plain.read_exact_at(part, offset)?;
            draft.write(offset, part)?;
            offset += part.len() as u64;
        }
        Ok(())
    };
    copy().map_err(StoreError::from_io)
}

/// The number of bytes that are copied at a time.
const COPIED_BYTES_MAX: usize = 1 << 20;
