//! A checksum for each page of the store's redb file, which is compared whenever the page is read.
//!
//! redb has checksums of its own, but compares them only when it is asked to read the whole file.
//! These lie below redb, so they also cover its keys, branches and lists of free pages.
//!
//! The file's first page has the [`MARK`]. Groups follow, each of one page with 1,024 CRC-32s and
//! the 1,024 *slots* that they belong to. Slot n + 1 has redb's page n.
//!
//! redb never reads a page that a crash may have torn, except its header, which it overwrites in
//! place. So slot 0 has a copy of the header, and only one of the two is written at a time.

use std::io;
use std::ops::Bound;

use redb::{BackendError, StorageBackend};

use super::damage::FirstDamage;

/// The first bytes of the file.
pub(super) const MARK: &[u8] = b"synod store\n";

/// The size of redb's pages.
pub(super) const PAGE_BYTES: usize = 4_096;
const CHECKSUM_BYTES: usize = 4;
const GROUP_SLOTS: u64 = (PAGE_BYTES / CHECKSUM_BYTES) as u64;
const SPARE_HEADER_SLOT: u64 = 0;
const HEADER_SLOT: u64 = 1;

/// A file as redb sees it. Reading a damaged page fails with [`io::ErrorKind::InvalidData`].
#[derive(Debug)]
pub(super) struct CheckedPages {
    file: Box<dyn StorageBackend>,
    damage: FirstDamage,
}

impl CheckedPages {
    /// The pages of a file that has the [`MARK`]. A damaged one is noted in `damage`.
    pub(super) fn new(file: impl StorageBackend, damage: FirstDamage) -> Self {
        Self { file: Box::new(file), damage }
    }

    /// Gives an empty file the [`MARK`].
    pub(super) fn create(file: impl StorageBackend) -> io::Result<Self> {
        file.set_len(PAGE_BYTES as u64)?;
        file.write(0, MARK)?;
        Ok(Self::new(file, FirstDamage::default()))
    }

    /// The header, and the slot in which it is whole.
    fn read_header(&self) -> io::Result<(u64, [u8; PAGE_BYTES])> {
        let mut page = [0; PAGE_BYTES];
        match self.read_slots(HEADER_SLOT, &mut page) {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                self.read_slots(SPARE_HEADER_SLOT, &mut page).map(|()| (SPARE_HEADER_SLOT, page))
            }
            read => read.map(|()| (HEADER_SLOT, page)),
        }
    }

    /// Writes both copies of the header, and last the one that is in use.
    fn write_header(&self, header: &[u8]) -> io::Result<()> {
        let mut page = [0; PAGE_BYTES];
        page[..header.len()].copy_from_slice(header);
        let slots = match self.read_header() {
            Ok((SPARE_HEADER_SLOT, _)) => [HEADER_SLOT, SPARE_HEADER_SLOT],
            // A new file has neither.
            Ok(_) | Err(_) => [SPARE_HEADER_SLOT, HEADER_SLOT],
        };
        for slot in slots {
            self.write_slots(slot, &page)?;
            self.file.sync_data()?;
        }
        Ok(())
    }

    fn read_slots(&self, mut slot: u64, mut out: &mut [u8]) -> io::Result<()> {
        while !out.is_empty() {
            let (pages, rest) = out.split_at_mut(out.len().min(bytes_left_in_group(slot)));
            let mut checksums = vec![0; pages.len() / PAGE_BYTES * CHECKSUM_BYTES];
            self.file.read(slot_offset(slot), pages)?;
            self.file.read(checksum_offset(slot), &mut checksums)?;
            for (page, stored) in pages.chunks(PAGE_BYTES).zip(checksums.chunks(CHECKSUM_BYTES)) {
                if stored != checksum(slot, page) {
                    let offset = slot_offset(slot);
                    let reason = format!("the page at byte {offset} does not match its checksum");
                    return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
                }
                slot += 1;
            }
            out = rest;
        }
        Ok(())
    }

    fn write_slots(&self, mut slot: u64, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let (pages, rest) = bytes.split_at(bytes.len().min(bytes_left_in_group(slot)));
            let numbered = (slot..).zip(pages.chunks(PAGE_BYTES));
            let checksums: Vec<_> = numbered.map(|(slot, page)| checksum(slot, page)).collect();
            self.file.write(slot_offset(slot), pages)?;
            self.file.write(checksum_offset(slot), checksums.as_flattened())?;
            slot += checksums.len() as u64;
            bytes = rest;
        }
        Ok(())
    }
}

impl StorageBackend for CheckedPages {
    fn len(&self) -> io::Result<u64> {
        let pages = (self.file.len()? / PAGE_BYTES as u64).saturating_sub(1);
        let in_last_group = (pages % (GROUP_SLOTS + 1)).saturating_sub(1);
        let slots = pages / (GROUP_SLOTS + 1) * GROUP_SLOTS + in_last_group;
        Ok(slots.saturating_sub(HEADER_SLOT) * PAGE_BYTES as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        if is_header(offset, out.len()) {
            let (_, page) = self.read_header()?;
            out.copy_from_slice(&page[..out.len()]);
            return Ok(());
        }
        self.read_slots(first_slot(offset, out.len())?, out).inspect_err(|error| {
            if matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof) {
                self.damage.note(&error.to_string());
            }
        })
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        if is_header(offset, bytes.len()) {
            return self.write_header(bytes);
        }
        self.write_slots(first_slot(offset, bytes.len())?, bytes)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let last_slot = len.div_ceil(PAGE_BYTES as u64);
        self.file.set_len(slot_offset(last_slot) + PAGE_BYTES as u64)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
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

const fn is_header(offset: u64, len: usize) -> bool {
    offset == 0 && len <= PAGE_BYTES
}

/// The slot of the page at redb's `offset`. Beyond its header, redb uses whole pages only.
fn first_slot(offset: u64, len: usize) -> io::Result<u64> {
    let is_aligned = offset.is_multiple_of(PAGE_BYTES as u64) && len.is_multiple_of(PAGE_BYTES);
    if offset == 0 || !is_aligned {
        let reason = format!("{len} bytes at {offset} are not whole pages after the header");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
    }
    Ok(offset / PAGE_BYTES as u64 + HEADER_SLOT)
}

const fn group_offset(slot: u64) -> u64 {
    (1 + slot / GROUP_SLOTS * (GROUP_SLOTS + 1)) * PAGE_BYTES as u64
}

const fn slot_offset(slot: u64) -> u64 {
    group_offset(slot) + (1 + slot % GROUP_SLOTS) * PAGE_BYTES as u64
}

const fn checksum_offset(slot: u64) -> u64 {
    group_offset(slot) + slot % GROUP_SLOTS * CHECKSUM_BYTES as u64
}

const fn bytes_left_in_group(slot: u64) -> usize {
    (GROUP_SLOTS - slot % GROUP_SLOTS) as usize * PAGE_BYTES
}

/// It covers the slot's number, so that a group which was written to the wrong place is noticed.
fn checksum(slot: u64, page: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&slot.to_le_bytes());
    hasher.update(page);
    hasher.finalize().to_le_bytes()
}

#[cfg(test)]
mod tests {
    use redb::backends::InMemoryBackend;

    use super::*;

    const PAGE: u64 = PAGE_BYTES as u64;

    fn file(page_count: u64) -> CheckedPages {
        let pages = CheckedPages::create(InMemoryBackend::new()).expect("created");
        pages.set_len(page_count * PAGE).expect("resized");
        pages
    }

    fn flip(pages: &CheckedPages, offset: u64) {
        let mut byte = [0];
        pages.file.read(offset, &mut byte).expect("read");
        pages.file.write(offset, &[byte[0] ^ 1]).expect("written");
    }

    #[test]
    fn the_length_is_that_of_the_pages_alone() {
        for (page_count, in_file) in [(0, 3), (1, 4), (1_023, 1_026), (1_024, 1_028)] {
            let pages = file(page_count);
            assert_eq!(pages.len().expect("read"), page_count * PAGE);
            assert_eq!(pages.file.len().expect("read"), in_file * PAGE);
        }
    }

    #[test]
    fn pages_across_two_groups_are_read_as_written_unless_one_or_its_checksum_is_damaged() {
        let pages = file(1_030);
        let bytes: Vec<u8> = (0..4 * PAGE_BYTES).map(|index| (index % 251) as u8).collect();
        pages.write(1_021 * PAGE, &bytes).expect("written");
        let mut out = vec![0; bytes.len()];
        pages.read(1_021 * PAGE, &mut out).expect("read");
        assert_eq!(out, bytes);
        for offset in (1_022..1_026).flat_map(|slot| [slot_offset(slot), checksum_offset(slot)]) {
            flip(&pages, offset);
            let error = pages.read(1_021 * PAGE, &mut out).expect_err("a bit is flipped");
            assert_eq!(error.kind(), io::ErrorKind::InvalidData, "byte {offset}");
            flip(&pages, offset);
        }
        let error = pages.read(PAGE, &mut out).expect_err("zeros have a checksum, too");
        assert_eq!(error.to_string(), "the page at byte 16384 does not match its checksum");
    }

    #[test]
    fn the_header_survives_the_loss_of_either_copy() {
        let pages = file(2);
        let mut out = [0; 320];
        for (slot, value) in [(HEADER_SLOT, 7), (SPARE_HEADER_SLOT, 8)] {
            pages.write(0, &[value; 320]).expect("written");
            flip(&pages, slot_offset(slot) + 9);
            pages.read(0, &mut out).expect("the other copy is whole");
            assert_eq!(out, [value; 320]);
        }
        flip(&pages, slot_offset(HEADER_SLOT) + 9);
        pages.read(0, &mut out).expect_err("both copies are damaged");
    }
}
