//! The disk thread. It commits the records of a batch of effects and then returns the batch to the
//! driver.
//!
//! The driver continues while the disk syncs. One batch is in progress at a time and the next batch
//! waits, so that no effect is carried out before earlier records are durable.

use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};

use synod_machine::Effect;
use synod_peer::Peer;
use tokio::sync::{mpsc as async_mpsc, oneshot};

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
    /// Flushes that wait for the batch in progress.
    flushes: Vec<oneshot::Sender<()>>,
    /// Flushes that also wait for the next batch, if there is one.
    next_flushes: Vec<oneshot::Sender<()>>,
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
        Self {
            batches: Some(batches),
            durable,
            thread: Some(thread),
            is_busy: false,
            flushes: Vec::new(),
            next_flushes: Vec::new(),
        }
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
        self.flushes.append(&mut self.next_flushes);
    }

    /// Notifies `reply` when the batch in progress and the next one are durable.
    pub(super) fn request_flush(&mut self, reply: oneshot::Sender<()>) {
        self.next_flushes.push(reply);
    }

    /// Handles that no batch is in progress and none is waiting.
    pub(super) fn on_idle(&mut self) {
        notify(&mut self.next_flushes);
    }

    /// Waits for the batch in progress and returns it once it is durable.
    pub(super) async fn durable(&mut self) -> Result<Batch, StoreError> {
        let result =
            self.durable.recv().await.expect("the thread runs until this handle is dropped");
        self.is_busy = false;
        if result.is_ok() {
            notify(&mut self.flushes);
        }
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

fn notify(flushes: &mut Vec<oneshot::Sender<()>>) {
    for reply in flushes.drain(..) {
        // The caller may be gone.
        let _ = reply.send(());
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;
    use tempfile::TempDir;

    use super::*;
    use crate::store::StoreIdentity;

    fn start() -> (TempDir, Disk) {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let identity =
            StoreIdentity { chain: "test".into(), genesis: Bytes([7; 32]), peer: Bytes([8; 32]) };
        let store = Store::open(&folder.path().join("store.redb"), &identity).expect("a new store");
        (folder, Disk::start(Arc::new(store)))
    }

    fn request_flush(disk: &mut Disk) -> oneshot::Receiver<()> {
        let (reply, flushed) = oneshot::channel();
        disk.request_flush(reply);
        flushed
    }

    #[tokio::test]
    async fn a_flush_waits_for_the_batch_in_progress_and_for_the_next_one() {
        let (_folder, mut disk) = start();
        disk.write(Batch::new());
        let mut first = request_flush(&mut disk);
        disk.durable().await.expect("the store is writable");
        assert!(first.try_recv().is_err(), "earlier effects may wait for the next batch");

        disk.write(Batch::new());
        let mut second = request_flush(&mut disk);
        assert!(first.try_recv().is_err());
        disk.durable().await.expect("the store is writable");
        assert_eq!(first.try_recv(), Ok(()), "a disk that is never idle must not starve a flush");
        assert!(second.try_recv().is_err());

        disk.on_idle();
        assert_eq!(second.try_recv(), Ok(()));
    }
}
