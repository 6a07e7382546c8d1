//! A look at a store's file that leaves the file as it is.
//!
//! redb writes to every file that it opens, and repairs a file after a crash. [`Preview`] keeps
//! these writes in memory.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io;
use std::ops::Bound;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};

use super::StoreError;
use super::error::storage;

const PAGE_BYTES: usize = 4_096;

/// A file and the changes to it that exist only in memory.
#[derive(Debug)]
pub(super) struct Preview {
    file: FileBackend,
    changes: Mutex<Changes>,
}

#[derive(Debug)]
struct Changes {
    /// The length of the unchanged beginning of the file. Behind it, all bytes are zero until they
    /// are written.
    file_len: u64,
    len: u64,
    /// The pages that have been written, by their numbers.
    pages: BTreeMap<u64, Vec<u8>>,
}

impl Preview {
    pub(super) fn open(path: &Path) -> Result<Self, StoreError> {
        // The locks need write access.
        let file =
            OpenOptions::new().read(true).write(true).open(path).map_err(StoreError::from_io)?;
        let file = FileBackend::new(file).map_err(storage)?;
        let len = file.len().map_err(StoreError::from_io)?;
        Ok(Self {
            file,
            changes: Mutex::new(Changes { file_len: len, len, pages: BTreeMap::new() }),
        })
    }
}

impl Changes {
    /// Reads bytes within one page.
    fn read(&self, file: &FileBackend, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let (page, start) = place(offset);
        if let Some(page) = self.pages.get(&page) {
            out.copy_from_slice(&page[start..start + out.len()]);
            return Ok(());
        }
        let stored = usize::try_from(self.file_len.saturating_sub(offset))
            .unwrap_or(usize::MAX)
            .min(out.len());
        out[stored..].fill(0);
        if stored == 0 { Ok(()) } else { file.read(offset, &mut out[..stored]) }
    }
}

/// The number of the page at `offset`, and the place of the byte within the page.
fn place(offset: u64) -> (u64, usize) {
    let page_bytes = PAGE_BYTES as u64;
    (offset / page_bytes, usize::try_from(offset % page_bytes).expect("less than a page"))
}

/// Splits a range of bytes at the borders of pages: the offset of each part, and its place within
/// the range.
fn parts(offset: u64, len: usize) -> impl Iterator<Item = (u64, std::ops::Range<usize>)> {
    let mut done = 0;
    std::iter::from_fn(move || {
        let offset = offset + done as u64;
        let part = done..len.min(done + PAGE_BYTES - place(offset).1);
        done = part.end;
        (!part.is_empty()).then_some((offset, part))
    })
}

impl StorageBackend for Preview {
    fn len(&self) -> io::Result<u64> {
        Ok(self.changes.lock().unwrap_or_else(PoisonError::into_inner).len)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let changes = self.changes.lock().unwrap_or_else(PoisonError::into_inner);
        if offset.saturating_add(out.len() as u64) > changes.len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        parts(offset, out.len())
            .try_for_each(|(offset, part)| changes.read(&self.file, offset, &mut out[part]))
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut changes = self.changes.lock().unwrap_or_else(PoisonError::into_inner);
        changes.file_len = changes.file_len.min(len);
        changes.len = len;
        let (last, used) = place(len);
        changes.pages.retain(|page, _| *page <= last);
        if let Some(page) = changes.pages.get_mut(&last) {
            page[used..].fill(0);
        }
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let mut changes = self.changes.lock().unwrap_or_else(PoisonError::into_inner);
        for (offset, part) in parts(offset, data.len()) {
            let (number, start) = place(offset);
            let mut page = vec![0; PAGE_BYTES];
            changes.read(&self.file, offset - start as u64, &mut page)?;
            page[start..start + part.len()].copy_from_slice(&data[part]);
            changes.pages.insert(number, page);
        }
        Ok(())
    }

    fn close(&self) -> io::Result<()> {
        self.file.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.query_lock_range(start, end)
    }
}
