//! Appends commits to the log, and has them follow to the tables in the background.
//!
//! The log has two files, which its generations use in turn. When a generation is full, a thread
//! writes it to the tables in one transaction, a *checkpoint*, while the next one fills. The tables
//! name the first generation that they lack, so a crash at any point replays just what is missing.

use std::sync::Arc;
use std::thread::{self, JoinHandle};

use super::layer::Layer;
use super::log::{FrameId, Log};
use super::tables::Tables;
use super::{StoreError, Write};

/// A generation is full with once to twice this many bytes. Memory holds two, and a restart reads
/// them.
const GENERATION_BYTES_MIN: usize = 4 << 20;
/// It is also full with this many commits, so that an idle node keeps little in memory.
const GENERATION_COMMITS: usize = if cfg!(test) { 7 } else { 1_024 };
/// When a generation is full this many times over, commits wait for the last checkpoint.
const OVERFILL_MAX: usize = 3;

/// The store's only writer.
#[derive(Debug)]
pub(super) struct Writer {
    tables: Arc<Tables>,
    log: Log,
    next: FrameId,
    /// It is random, so that nodes which share a machine have their checkpoints at different times.
    generation_bytes: usize,
    checkpoint: Option<JoinHandle<Result<(), StoreError>>>,
    has_failed: bool,
}

impl Writer {
    /// Writes what a crash has left in the log to the tables, and begins a new log.
    pub(super) fn resume(tables: Arc<Tables>, mut log: Log) -> Result<Self, StoreError> {
        if let Some(layer) = tables.missing_commits(&log)? {
            tables.write(&layer, None)?;
        }
        synod_crash::point("store/log-replayed");
        log.prepare()?;
        // A random number sets the new frames apart from all that these files may hold.
        let generation = getrandom::u64().map_err(|error| {
            StoreError::Io(std::io::Error::other(format!("no random numbers: {error}")))
        })?;
        let next = FrameId { generation, position: 0 };
        let generation_bytes = GENERATION_BYTES_MIN + generation as usize % GENERATION_BYTES_MIN;
        let mut writer =
            Self { tables, log, next, generation_bytes, checkpoint: None, has_failed: false };
        writer.begin_generation(generation)?;
        synod_crash::point("store/log-begun");
        writer.tables.write(&Layer::default(), Some(generation))?;
        synod_crash::point("store/schema-raised");
        Ok(writer)
    }

    /// Makes an [encoded](super::layer::encode) commit durable, and then visible.
    pub(super) fn commit(&mut self, commit: Vec<u8>) -> Result<(), StoreError> {
        self.unless_failed(|writer| {
            writer.make_room()?;
            writer.append(&commit)?;
            writer.tables.layers_mut().active.add(commit)
        })
    }

    /// Waits until the tables have all commits, and then writes `writes` to them without the log.
    pub(super) fn write_through(&mut self, writes: &[Write]) -> Result<(), StoreError> {
        self.unless_failed(|writer| {
            writer.finish_checkpoint()?;
            if writer.tables.layers().active.commit_count() > 0 {
                writer.begin_checkpoint()?;
                writer.finish_checkpoint()?;
            }
            if writes.is_empty() {
                return Ok(());
            }
            writer.tables.write(&Layer::of(writes)?, Some(writer.next.generation))
        })
    }

    /// Writes all commits to the tables, which need no log afterwards.
    pub(super) fn close(&mut self) -> Result<(), StoreError> {
        let checkpoint = self.finish_checkpoint();
        self.unless_failed(|writer| {
            checkpoint?;
            writer.tables.write(&writer.tables.layers().active, None)
        })
    }

    fn unless_failed(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        if std::mem::replace(&mut self.has_failed, true) {
            return Err(StoreError::Failed);
        }
        work(self)?;
        self.has_failed = false;
        Ok(())
    }

    /// A generation begins with an empty frame, before the tables name it. So a log that was
    /// emptied or belongs to another moment is noticed.
    fn begin_generation(&mut self, generation: u64) -> Result<(), StoreError> {
        self.next.generation = generation;
        self.log.rewind(generation);
        self.append(&[])
    }

    fn append(&mut self, content: &[u8]) -> Result<(), StoreError> {
        self.log.append(self.next, content)?;
        self.next.position += 1;
        Ok(())
    }

    fn make_room(&mut self) -> Result<(), StoreError> {
        let fill = {
            let active = &self.tables.layers().active;
            (active.bytes() / self.generation_bytes).max(active.commit_count() / GENERATION_COMMITS)
        };
        if fill >= OVERFILL_MAX || self.checkpoint.as_ref().is_some_and(JoinHandle::is_finished) {
            self.finish_checkpoint()?;
        }
        if fill > 0 && self.checkpoint.is_none() { self.begin_checkpoint() } else { Ok(()) }
    }

    fn begin_checkpoint(&mut self) -> Result<(), StoreError> {
        let frozen = {
            let mut layers = self.tables.layers_mut();
            let active = std::mem::take(&mut layers.active);
            Arc::clone(layers.frozen.insert(Arc::new(active)))
        };
        let generation = self.next.generation.wrapping_add(1);
        self.begin_generation(generation)?;
        let tables = Arc::clone(&self.tables);
        let work = move || {
            tables.write(&frozen, Some(generation))?;
            tables.layers_mut().frozen = None;
            Ok(())
        };
        let thread = thread::Builder::new().name("synod-tables".into()).spawn(work);
        self.checkpoint = Some(thread.map_err(StoreError::Io)?);
        Ok(())
    }

    fn finish_checkpoint(&mut self) -> Result<(), StoreError> {
        let Some(thread) = self.checkpoint.take() else { return Ok(()) };
        thread.join().unwrap_or(Err(StoreError::Failed))
    }
}
