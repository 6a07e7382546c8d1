//! The readers of a node's [`Observation`](synod_peer::observation::Observation)s. While there are
//! none, the driver makes no observations.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_peer::detail::Detailed;
use tokio::sync::broadcast;

/// A reader that falls further behind loses the oldest observations.
const OBSERVATIONS_MAX: usize = 4_096;

/// An observation that names nodes by their peer ids.
pub(crate) type Shared = Arc<Detailed<String>>;

/// The channel from the driver to the readers.
#[derive(Clone)]
pub(crate) struct Observers {
    sender: broadcast::Sender<Shared>,
    has_newcomer: Arc<AtomicBool>,
    engine_readers: Arc<EngineInterest>,
}

/// Each reader of the engine's state holds a clone. The state is described only while one does.
#[derive(Default)]
pub(crate) struct EngineInterest(Arc<()>);

impl Observers {
    pub(crate) fn new() -> Self {
        Self {
            sender: broadcast::channel(OBSERVATIONS_MAX).0,
            has_newcomer: Arc::default(),
            engine_readers: Arc::default(),
        }
    }

    /// Adds a reader. When the driver wakes up next, it describes the node's present state.
    pub(crate) fn subscribe(&self) -> broadcast::Receiver<Shared> {
        let receiver = self.sender.subscribe();
        self.has_newcomer.store(true, Ordering::Release);
        receiver
    }

    /// Asks for the engine's state, until the result is dropped.
    pub(crate) fn want_engine(&self) -> EngineInterest {
        EngineInterest(Arc::clone(&self.engine_readers.0))
    }

    pub(crate) fn is_engine_wanted(&self) -> bool {
        Arc::strong_count(&self.engine_readers.0) > 1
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
