//! A disk in memory that logs every operation, and can fail or lose power at any of them.
//!
//! Power loss is modelled on a journalling file system. A sync makes all earlier operations
//! durable. Of the later writes, any subset may have reached the disk, some of them partially;
//! overlapping writes are applied in order. The file system journals changes of the length, so if
//! one of them is lost, all later ones are lost, too.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use redb::StorageBackend;
use synod_machine::Rng;

const PAGE_BYTES: usize = 4096;

/// The bytes of a disk. Copies share the pages that they have not changed.
#[derive(Clone, Default)]
pub(super) struct Image {
    pages: Vec<Arc<[u8; PAGE_BYTES]>>,
    len: usize,
}

impl Image {
    fn set_len(&mut self, len: usize) {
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

/// An operation that changes the disk or syncs it.
pub(super) enum Op {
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
        match &op {
            Op::SetLen(len) => state.image.set_len(*len),
            Op::Sync => {}
            Op::Write { offset, bytes } => {
                assert!(
                    offset + bytes.len() <= state.image.len,
                    "redb must write within the length that it has set"
                );
                state.image.write(*offset, bytes);
            }
        }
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

impl StorageBackend for Disk {
    fn len(&self) -> io::Result<u64> {
        Ok(self.state().image.len as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let state = self.state();
        if to_usize(offset) + out.len() > state.image.len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        state.image.read(to_usize(offset), out);
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.run(Op::SetLen(to_usize(len)))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.run(Op::Sync)
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.run(Op::Write { offset: to_usize(offset), bytes: bytes.to_vec() })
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
        if matches!(op, Op::Sync) {
            self.durable = self.image(Surviving::All);
            self.unsynced.clear();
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
            match op {
                Op::SetLen(_) => {
                    lengths_survive &= rng.below(4) < survival_quarters;
                    if lengths_survive {
                        apply(image, op);
                    }
                }
                Op::Sync => {}
                Op::Write { offset, bytes } => {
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
    match op {
        Op::SetLen(len) => image.set_len(*len),
        Op::Sync => {}
        Op::Write { offset, bytes } => image.write(*offset, bytes),
    }
}
