//! The readers of a node's [`Observation`](synod_peer::observation::Observation)s. While there are
//! none, the driver makes no observations.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_peer::detail::Detailed;
use tokio::sync::{broadcast, watch};

/// A reader that falls further behind loses the oldest observations.
const OBSERVATIONS_MAX: usize = 4_096;

/// An observation that names nodes by their peer ids.
pub(crate) type Shared = Arc<Detailed<String>>;

/// The channel from the driver to the readers.
#[derive(Clone)]
pub(crate) struct Observers {
    sender: broadcast::Sender<Shared>,
    has_newcomer: Arc<AtomicBool>,
    /// The readers of the engine's state.
    pub(crate) engine: Readers,
    /// The readers of what messages carry.
    pub(crate) items: Readers,
}

/// Counts the readers of details that are only described while somebody wants them.
#[derive(Clone, Default)]
pub(crate) struct Readers(watch::Sender<()>);

impl Readers {
    /// Counts one more reader, until the result is dropped.
    pub(crate) fn join(&self) -> watch::Receiver<()> {
        self.0.subscribe()
    }

    pub(crate) fn has_any(&self) -> bool {
        self.0.receiver_count() > 0
    }
}

impl Observers {
    pub(crate) fn new() -> Self {
        Self {
            sender: broadcast::channel(OBSERVATIONS_MAX).0,
            has_newcomer: Arc::default(),
            engine: Readers::default(),
            items: Readers::default(),
        }
    }

    /// Adds a reader. When the driver wakes up next, it describes the node's present state.
    pub(crate) fn subscribe(&self) -> broadcast::Receiver<Shared> {
        let receiver = self.sender.subscribe();
        self.has_newcomer.store(true, Ordering::Release);
        receiver
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.sender.receiver_count() == 0
    }

    /// Whether a reader was added since the last call.
    pub(crate) fn take_newcomer(&self) -> bool {
        self.has_newcomer.swap(false, Ordering::AcqRel)
    }

    pub(crate) fn publish(&self, observed: Detailed<String>) {
        // Sending fails only without readers.
        let _ = self.sender.send(Arc::new(observed));
    }
}
