//! The nodes that a load sends to. An added node becomes a target only when it has caught up, so
//! that its download is not measured as latency.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use synod_ledger::Height;
use synod_load::{ChangeProbe, Endpoint};
use synod_node::api::client::Client;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::load::machines::Site;
use crate::network::{ChangeWatch, Network};
use crate::process::machines::Machines;
use crate::query::reach::ReachablePeer;
use crate::query::witness::{self, Candidate};

/// The nodes that a load sends to.
#[derive(Clone, Debug)]
pub struct Targets {
    pub(super) present: Vec<Target>,
    /// Added nodes that are catching up.
    joining: Vec<Target>,
    /// Added nodes with this index or a higher one become targets. `None` if the user has named the
    /// target.
    pub(super) added_from: Option<NodeId>,
    /// `None` for a node that is known only by its address.
    changes: Option<ChangeWatch>,
}

/// One of the [`Targets`].
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) name: String,
    pub(super) client: Client,
    pub(super) site: Option<Site>,
    /// See [`Candidate::weight`].
    weight: u64,
    /// See [`Candidate::unlinked`].
    unlinked: BTreeSet<String>,
    /// Whether the node runs on the machine that sends the transactions.
    is_near: bool,
}

impl Targets {
    /// The node whose API listens at `address`.
    pub fn at(name: &str, address: &str) -> Self {
        let client = Client::with_timeout(address, REQUEST_TIMEOUT);
        let target = Target {
            name: name.to_owned(),
            client,
            site: None,
            weight: 0,
            unlinked: BTreeSet::new(),
            is_near: true,
        };
        Self { present: vec![target], joining: Vec::new(), added_from: None, changes: None }
    }

    /// The node at `index`. If it is removed, all others take its place.
    pub fn one(network: &Network, index: NodeId) -> Self {
        Self::of(network, &[index], None)
    }

    /// All full nodes of a network, except on failed machines. Light clients are left out, because
    /// they have no UTXO set and only relay transactions.
    pub fn all(network: &Network) -> Self {
        let nodes = network.nodes();
        Self::of(network, &network.within_reach(&nodes.full()), Some(NodeId(nodes.index_end())))
    }

    pub(super) fn of(network: &Network, indices: &[NodeId], added_from: Option<NodeId>) -> Self {
        let present = indices.iter().map(|index| Target::of(network, *index)).collect();
        Self { present, joining: Vec::new(), added_from, changes: Some(network.watch()) }
    }

    /// The targets after the changes so far. Fails if the network was reset.
    pub(super) fn now(&self) -> Result<Self, LocalnetError> {
        let mut now = self.clone();
        now.update().map(|_| now)
    }

    /// The target whose chain the load follows at first.
    pub(super) async fn witness(&self) -> Result<ReachablePeer, LocalnetError> {
        let Self { present, added_from, changes, .. } = self.now()?;
        let candidate = |Target { name, client, weight, unlinked, .. }| Candidate {
            name,
            client,
            weight,
            unlinked,
        };
        let peer = witness::choose(present.into_iter().map(candidate).collect()).await?;
        Ok(ReachablePeer { choice: peer.choice.filter(|_| added_from.is_some()), changes, ..peer })
    }

    pub(super) fn endpoints(&self) -> Vec<Endpoint> {
        let endpoint =
            |Target { name, client, is_near, .. }| Endpoint { name, client, is_preferred: is_near };
        self.present.iter().cloned().map(endpoint).collect()
    }

    /// A probe for whether a command is changing the network. It always returns false if the target
    /// is known only by its address.
    pub(super) fn change_probe(&self) -> ChangeProbe {
        let changes = self.changes.clone();
        Arc::new(move || changes.as_ref().is_some_and(ChangeWatch::is_changing))
    }

    /// Keeps `endpoints` up to date until the network is reset.
    pub(super) async fn follow(mut self, endpoints: watch::Sender<Vec<Endpoint>>) {
        while let Ok(has_changed) = self.update() {
            if (has_changed || self.admit().await) && !self.present.is_empty() {
                endpoints.send_replace(self.endpoints());
            }
            sleep(ChangeWatch::INTERVAL).await;
        }
    }

    /// Applies the network's changes to the targets, and returns whether there were any.
    fn update(&mut self) -> Result<bool, LocalnetError> {
        let Some(changes) = &mut self.changes else { return Ok(false) };
        let Some(network) = changes.poll()? else { return Ok(false) };
        let nodes = network.nodes();
        for list in [&mut self.present, &mut self.joining] {
            let remaining = list.iter().filter_map(|target| nodes.find(&target.name));
            *list = remaining.map(|index| Target::of(&network, index)).collect();
        }
        if self.present.is_empty() {
            *self = Self::all(&network);
        } else if let Some(from) = &mut self.added_from {
            let added = nodes.full().into_iter().filter(|index| *index >= *from);
            self.joining.extend(added.map(|index| Target::of(&network, index)));
            *from = NodeId(nodes.index_end());
        }
        Ok(true)
    }

    /// Moves to `present` each joining node that has caught up with a present node. Returns whether
    /// any node was moved.
    async fn admit(&mut self) -> bool {
        if self.joining.is_empty() {
            return false;
        }
        let known = join_all(self.present.iter().take(COMPARED_MAX).map(Target::height)).await;
        let bar = known.into_iter().flatten().min();
        let heights = join_all(self.joining.iter().map(Target::height)).await;
        let count = self.present.len();
        for (target, height) in std::mem::take(&mut self.joining).into_iter().zip(heights) {
            if height.is_some() && height >= bar {
                self.present.push(target);
            } else {
                self.joining.push(target);
            }
        }
        self.present.len() > count
    }
}

impl Target {
    fn of(network: &Network, index: NodeId) -> Self {
        let site = network.machine_of(index).map(|machine| Site {
            machines: Arc::new(Machines::of(network.dir())),
            machine: machine.to_owned(),
            peer: index,
        });
        let machine = network.nodes()[index].place.as_ref().map(|place| &place.machine);
        let Candidate { name, weight, unlinked, .. } = witness::candidate(network, index);
        let client = network.client_with_timeout(index, REQUEST_TIMEOUT);
        Self {
            name,
            client,
            site,
            weight,
            unlinked,
            is_near: machine.map(String::as_str) == network.share_of(),
        }
    }

    /// The height of the node's chain, if the node answers and is connected to another node.
    async fn height(&self) -> Option<Height> {
        let status = timeout(HEIGHT_TIMEOUT, self.client.status()).await.ok()?.ok()?;
        (status.settled && status.peers > 0).then_some(status.height)
    }
}

/// The time limit of a request. A node that exceeds it counts as unreachable.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of present nodes that a joining node's height is compared with.
const COMPARED_MAX: usize = 4;
/// The time limit to read a node's height. A paused node delays the next check for changes by this
/// time.
const HEIGHT_TIMEOUT: Duration = Duration::from_secs(1);
