//! The disk thread. It commits the records of a batch of effects and then returns the batch to the
//! driver.
//!
//! The driver continues while the disk syncs. One batch is in progress at a time and the next batch
//! waits, so that no effect is carried out before earlier records are durable.

use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};

use synod_machine::Effect;
use synod_peer::Peer;
use tokio::sync::mpsc as async_mpsc;

use super::release;
use crate::store::{Store, StoreError};

/// The effects of one or more steps, in order.
pub(super) type Batch = Vec<Effect<Peer>>;

/// The driver's handle of the disk thread. Dropping the handle ends the thread.
pub(super) struct Disk {
    batches: Option<mpsc::Sender<Batch>>,
    durable: async_mpsc::UnboundedReceiver<Result<Batch, StoreError>>,
    thread: Option<JoinHandle<()>>,
    is_busy: bool,
}

impl Disk {
    pub(super) fn start(store: Arc<Store>) -> Self {
        let (batches, to_commit) = mpsc::channel::<Batch>();
        let (done, durable) = async_mpsc::unbounded_channel();
        let work = move || {
            for batch in to_commit {
                let result = store.commit(batch.iter().flat_map(release::writes));
                // The receiver is gone when the node stops.
                if done.send(result.map(|()| batch)).is_err() {
                    return;
                }
            }
        };
        let thread = thread::Builder::new().name("synod-disk".into()).spawn(work);
        let thread = thread.expect("the system must be able to start another thread");
        Self { batches: Some(batches), durable, thread: Some(thread), is_busy: false }
    }

    /// Whether a batch is being committed.
    pub(super) const fn is_busy(&self) -> bool {
        self.is_busy
    }

    /// Starts to commit a batch.
    ///
    /// # Panics
    ///
    /// If the disk is busy.
    pub(super) fn write(&mut self, batch: Batch) {
        assert!(!self.is_busy, "a batch must not be written before the previous one is durable");
        let batches = self.batches.as_ref().expect("the sender is only taken on drop");
        batches.send(batch).expect("the thread runs until this handle is dropped");
        self.is_busy = true;
    }

    /// Waits for the batch in progress and returns it once it is durable.
    pub(super) async fn durable(&mut self) -> Result<Batch, StoreError> {
        let result =
            self.durable.recv().await.expect("the thread runs until this handle is dropped");
        self.is_busy = false;
        result
    }
}

impl Drop for Disk {
    /// Waits for the commit in progress, so that the store is closed afterwards.
    fn drop(&mut self) {
        drop(self.batches.take());
        if let Some(thread) = self.thread.take() {
            // The driver has already seen a panic of the thread as a closed channel.
            let _ = thread.join();
        }
    }
}
