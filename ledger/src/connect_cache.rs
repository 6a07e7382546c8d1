//! The cached result of connecting a block, shared by all clones of the block.
//!
//! The cache has only a weak reference to the resulting state. Blocks live long: in a simulator
//! with in-memory disks, until the simulation ends. A strong reference would keep the UTXO tables
//! of every state alive. Replicas keep strong references to the states of recent blocks.

use alloc::sync::{Arc, Weak};

use spin::Mutex;

use crate::{BlockError, State, Undo};

/// The result of connecting a valid block to the state of its parent.
#[derive(Debug, PartialEq, Eq)]
pub struct ConnectedBlock {
    /// The state after the block.
    pub state: State,
    /// The data with which the block can be disconnected again.
    pub undo: Arc<Undo>,
}

/// The cached result. The lock is held only to read or replace it, never while a block is being
/// connected.
#[derive(Default)]
pub(crate) struct ConnectCache(Mutex<CachedResult>);

#[derive(Default)]
enum CachedResult {
    #[default]
    Unknown,
    Connects(Weak<ConnectedBlock>),
    Fails(BlockError),
}

impl ConnectCache {
    /// Returns the cached result. Returns `None` if the block was not connected yet or its state
    /// was dropped.
    pub(crate) fn get(&self) -> Option<Result<Arc<ConnectedBlock>, BlockError>> {
        match &*self.0.lock() {
            CachedResult::Unknown => None,
            CachedResult::Connects(connected) => connected.upgrade().map(Ok),
            CachedResult::Fails(error) => Some(Err(*error)),
        }
    }

    /// Caches `result` and returns it. If another thread has cached a state in the meantime,
    /// returns that state instead, so that all clones of the block share one state.
    pub(crate) fn set(
        &self,
        result: Result<Arc<ConnectedBlock>, BlockError>,
    ) -> Result<Arc<ConnectedBlock>, BlockError> {
        let mut cached = self.0.lock();
        if let CachedResult::Connects(connected) = &*cached
            && let Some(connected) = connected.upgrade()
        {
            return Ok(connected);
        }
        *cached = match &result {
            Ok(connected) => CachedResult::Connects(Arc::downgrade(connected)),
            Err(error) => CachedResult::Fails(*error),
        };
        result
    }
}
