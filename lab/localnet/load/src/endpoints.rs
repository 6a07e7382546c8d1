//! The nodes that a load sends to, which can change while it runs.

use std::sync::atomic::AtomicU64;

use synod_node::api::client::Client;
use tokio::sync::mpsc;

use crate::batches::Queued;

/// The API of a node that transactions are sent to.
#[derive(Clone, Debug)]
pub struct Endpoint {
    /// The node's name.
    pub name: String,
    /// A client of the API.
    pub client: Client,
    /// Whether the node is preferred. Other nodes get transactions only while the preferred nodes
    /// do not answer.
    pub is_preferred: bool,
}

/// All nodes that have ever been targets of a load. Each keeps its index, because unconfirmed UTXOs
/// refer to nodes by index.
#[derive(Default)]
pub(crate) struct Endpoints {
    pub(crate) all: Vec<Endpoint>,
    /// The state of each node in `all`.
    pub(crate) states: Vec<EndpointState>,
    /// The indices of the nodes that get transactions in turn.
    pub(crate) turns: Vec<usize>,
}

pub(crate) struct EndpointState {
    /// The transactions that wait for the next request to the node.
    pub(crate) queue: mpsc::UnboundedSender<Queued>,
    /// The time until which the node gets no transactions, in milliseconds after the start.
    pub(crate) down_until_ms: AtomicU64,
    pub(crate) is_present: bool,
}

impl Endpoints {
    /// Makes `present` the targets. Returns the index and the queue of each new node.
    pub(crate) fn set(
        &mut self,
        present: &[Endpoint],
    ) -> Vec<(usize, mpsc::UnboundedReceiver<Queued>)> {
        assert!(!present.is_empty(), "a load needs a node");
        let has_preferred = present.iter().any(|endpoint| endpoint.is_preferred);
        let mut queues = Vec::new();
        self.turns.clear();
        self.states.iter_mut().for_each(|state| state.is_present = false);
        for endpoint in present {
            let known = self.all.iter().position(|known| known.name == endpoint.name);
            let index = known.unwrap_or(self.all.len());
            if known.is_none() {
                let (queue, queued) = mpsc::unbounded_channel();
                let down_until_ms = AtomicU64::new(0);
                self.all.push(endpoint.clone());
                self.states.push(EndpointState { queue, down_until_ms, is_present: true });
                queues.push((index, queued));
            }
            // A node that restarts can get another port.
            self.all[index] = endpoint.clone();
            self.states[index].is_present = true;
            if endpoint.is_preferred || !has_preferred {
                self.turns.push(index);
            }
        }
        queues
    }
}
