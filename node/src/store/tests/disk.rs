//! A disk in memory that logs every operation, and can fail or lose power at any of them.
//!
//! Power loss is modelled on a journalling file system. A sync makes all earlier operations
//! on its file durable. Of the later writes, any subset may have reached the disk, some of them
//! partially; overlapping writes are applied in order. The file system journals changes of the
//! length, so if one of them is lost, all later ones are lost, too.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use redb::StorageBackend;
use synod_machine::Rng;

use crate::store::damage::FirstDamage;
use crate::store::files::{builder, open_tables};
use crate::store::identity::initialise;
use crate::store::log::Log;
use crate::store::pages::CheckedPages;
use crate::store::tables::Tables;
use crate::store::{Store, StoreError, storage};

const PAGE_BYTES: usize = 4096;

/// The files of a disk: the tables, and the two of the log.
pub(super) type Image = [FileImage; 3];

/// The bytes of a file. Copies share the pages that they have not changed.
#[derive(Clone, Default)]
pub(super) struct FileImage {
    pages: Vec<Arc<[u8; PAGE_BYTES]>>,
    len: usize,
}

impl FileImage {
    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) fn set_len(&mut self, len: usize) {
        if len < self.len && !len.is_multiple_of(PAGE_BYTES) {
            // Bytes beyond the new length become zero.
            Arc::make_mut(&mut self.pages[len / PAGE_BYTES])[len % PAGE_BYTES..].fill(0);
        }
        self.pages.resize_with(len.div_ceil(PAGE_BYTES), || Arc::new([0; PAGE_BYTES]));
        self.len = len;
    }

    /// Writes `bytes` at `offset`, without the part beyond the disk's length.
    fn write(&mut self, offset: usize, bytes: &[u8]) {
        let mut index = offset;
        let end = (offset + bytes.len()).min(self.len);
        while index < end {
            let page = index / PAGE_BYTES;
            let start = index % PAGE_BYTES;
            let count = (PAGE_BYTES - start).min(end - index);
            let source = &bytes[index - offset..index - offset + count];
            Arc::make_mut(&mut self.pages[page])[start..start + count].copy_from_slice(source);
            index += count;
        }
    }

    /// The offsets of all bytes that are not zero.
    pub(super) fn used_bytes(&self) -> Vec<usize> {
        let bytes = self.pages.iter().flat_map(|page| page.iter());
        bytes.enumerate().filter(|(_, byte)| **byte != 0).map(|(offset, _)| offset).collect()
    }

    /// Flips a bit.
    pub(super) fn flip(&mut self, bit: usize) {
        let index = bit / 8;
        assert!(index < self.len, "the bit must be on the disk");
        Arc::make_mut(&mut self.pages[index / PAGE_BYTES])[index % PAGE_BYTES] ^= 1 << (bit % 8);
    }

    fn read(&self, offset: usize, out: &mut [u8]) {
        let mut done = 0;
        while done < out.len() {
            let page = (offset + done) / PAGE_BYTES;
            let start = (offset + done) % PAGE_BYTES;
            let count = (PAGE_BYTES - start).min(out.len() - done);
            out[done..done + count].copy_from_slice(&self.pages[page][start..start + count]);
            done += count;
        }
    }
}

/// An operation on the file with this index.
pub(super) struct Op {
    file: usize,
    change: Change,
}

/// What changes a file or syncs it.
enum Change {
    SetLen(usize),
    Sync,
    Write { offset: usize, bytes: Vec<u8> },
}

/// Which operations after the last sync survive.
#[derive(Clone, Copy, Debug)]
pub(super) enum Surviving {
    All,
    Nothing,
    /// A random subset, which depends on `seed`. With `torn`, some writes survive partially.
    Some {
        seed: u64,
        torn: bool,
    },
}

/// When and how a disk fails.
#[derive(Clone, Copy, Debug)]
pub(super) struct Failure {
    /// The index of the first operation that fails.
    pub(super) index: usize,
    pub(super) kind: io::ErrorKind,
    /// Whether all later operations fail, too.
    pub(super) is_permanent: bool,
}

struct State {
    failure: Option<Failure>,
    image: Image,
    ops: Vec<Op>,
    /// The number of operations so far, including failed ones.
    attempt_count: usize,
}

/// A disk. Copies refer to the same disk.
#[derive(Clone)]
pub(super) struct Disk(Arc<Mutex<State>>);

/// The file of a disk with this index.
#[derive(Debug)]
struct File(Disk, usize);

impl Disk {
    pub(super) fn new(image: Image) -> Self {
        Self(Arc::new(Mutex::new(State {
            failure: None,
            image,
            ops: Vec::new(),
            attempt_count: 0,
        })))
    }

    pub(super) fn failing(image: Image, failure: Failure) -> Self {
        let disk = Self::new(image);
        disk.state().failure = Some(failure);
        disk
    }

    /// Opens the disk's store. An empty disk gets one in place, which a crash can leave incomplete.
    pub(super) fn open(&self) -> Result<Store, StoreError> {
        let file = |index| File(self.clone(), index);
        let damage = FirstDamage::default();
        damage.catch(|| {
            let is_new = self.state().image[0].len == 0;
            let database = if is_new {
                let pages = CheckedPages::create(file(0)).map_err(StoreError::from_io)?;
                let database = builder().create_with_backend(pages).map_err(storage)?;
                let tables = Tables::new(database, damage.clone())?;
                initialise(&tables, &super::identity())?;
                tables.database
            } else {
                open_tables(CheckedPages::new(file(0), damage.clone()))?
            };
            let log = Log::new([Box::new(file(1)), Box::new(file(2))])?;
            Store::resume(database, log, &super::identity(), &damage, None)
        })
    }

    /// The current contents.
    pub(super) fn image(&self) -> Image {
        self.state().image.clone()
    }

    /// The number of logged operations.
    pub(super) fn op_count(&self) -> usize {
        self.state().ops.len()
    }

    /// Removes the logged operations and returns them.
    pub(super) fn take_ops(&self) -> Vec<Op> {
        std::mem::take(&mut self.state().ops)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no thread panicked while it held the lock")
    }

    fn run(&self, op: Op) -> io::Result<()> {
        let mut state = self.state();
        let op_index = state.attempt_count;
        state.attempt_count += 1;
        if let Some(Failure { index, kind, is_permanent }) = state.failure
            && (op_index == index || is_permanent && op_index > index)
        {
            return Err(kind.into());
        }
        if let Change::Write { offset, bytes } = &op.change {
            assert!(
                offset + bytes.len() <= state.image[op.file].len,
                "a write must be within the length that was set"
            );
        }
        apply(&mut state.image, &op);
        state.ops.push(op);
        Ok(())
    }
}

impl std::fmt::Debug for Disk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Disk")
    }
}

fn to_usize(value: u64) -> usize {
    usize::try_from(value).expect("the test's disks fit into memory")
}

impl StorageBackend for File {
    fn len(&self) -> io::Result<u64> {
        Ok(self.0.state().image[self.1].len as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let image = &self.0.state().image[self.1];
        if to_usize(offset) + out.len() > image.len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        image.read(to_usize(offset), out);
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.run(Op { file: self.1, change: Change::SetLen(to_usize(len)) })
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.run(Op { file: self.1, change: Change::Sync })
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let change = Change::Write { offset: to_usize(offset), bytes: bytes.to_vec() };
        self.0.run(Op { file: self.1, change })
    }
}

/// Replays a log of operations and computes the disk's contents after a crash at any point.
pub(super) struct Crashes<'a> {
    durable: Image,
    unsynced: Vec<&'a Op>,
}

impl<'a> Crashes<'a> {
    pub(super) fn new(start: Image) -> Self {
        Self { durable: start, unsynced: Vec::new() }
    }

    /// Replays one operation.
    pub(super) fn advance(&mut self, op: &'a Op) {
        self.unsynced.push(op);
        if matches!(op.change, Change::Sync) {
            for synced in self.unsynced.extract_if(.., |other| other.file == op.file) {
                apply(&mut self.durable, synced);
            }
        }
    }

    /// The number of operations that a crash can lose.
    pub(super) fn unsynced_count(&self) -> usize {
        self.unsynced.len()
    }

    /// The disk's contents after a crash at this point.
    pub(super) fn image(&self, surviving: Surviving) -> Image {
        let mut image = self.durable.clone();
        match surviving {
            Surviving::All => self.unsynced.iter().for_each(|op| apply(&mut image, op)),
            Surviving::Nothing => {}
            Surviving::Some { seed, torn } => {
                self.apply_some(&mut image, &mut super::rng(seed), torn)
            }
        }
        image
    }

    fn apply_some(&self, image: &mut Image, rng: &mut Rng, torn: bool) {
        // The probability, in quarters, that an operation survives unless it is torn. Each crash
        // has its own: with one half for all, nearly every crash would lose about half of a long
        // log.
        let survival_quarters = rng.below(5);
        let mut lengths_survive = true;
        for op in &self.unsynced {
            match &op.change {
                Change::SetLen(_) => {
                    lengths_survive &= rng.below(4) < survival_quarters;
                    if lengths_survive {
                        apply(image, op);
                    }
                }
                Change::Sync => {}
                Change::Write { offset, bytes } => {
                    let image = &mut image[op.file];
                    let is_torn = torn && rng.below(3) == 0;
                    if is_torn {
                        let cut = to_usize(rng.below(bytes.len() as u64 + 1));
                        if rng.below(2) == 0 {
                            image.write(*offset, &bytes[..cut]);
                        } else {
                            image.write(offset + cut, &bytes[cut..]);
                        }
                    } else if rng.below(4) < survival_quarters {
                        image.write(*offset, bytes);
                    }
                }
            }
        }
    }
}

fn apply(image: &mut Image, op: &Op) {
    let image = &mut image[op.file];
    match &op.change {
        Change::SetLen(len) => image.set_len(*len),
        Change::Sync => {}
        Change::Write { offset, bytes } => image.write(*offset, bytes),
    }
}
