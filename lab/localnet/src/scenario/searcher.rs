//! Shares a scenario's items at real nodes, and sends its searches.
//!
//! A search is sent when it is due, whether or not earlier ones are answered, and its latency
//! counts from that time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use synod_dht::search::{Item, Name};
use synod_dht::{Node, OverlayKind};
use synod_load::scenario::{Clock, lock};
use synod_machine::{PeerId, Time};
use synod_node::api::client::{Client, ClientError};
use synod_node::api::types::{FindQuestion, FindRequest, LookupRequest, NewItem};
use synod_peer::Behaviour;
use synod_scenario::ScenarioPlan;
use synod_scenario::config::Action;
use synod_scenario::log::searches::{DueSearch, Ring, SearchLog};
use tokio::task::{AbortHandle, JoinSet};

use crate::description::{NodeId, peer_name};
use crate::error::LocalnetError;
use crate::network::Network;

/// Shares a plan's items and sends its searches. Dropping it aborts both.
pub(crate) struct Searcher {
    shared: Arc<Shared>,
    clock: Clock,
    tasks: JoinSet<()>,
    /// For each node that was started and not stopped, the task that shares its items.
    sharing: BTreeMap<PeerId, AbortHandle>,
    /// The sum of all nodes' online times, up to `counted_until`.
    online_time: Duration,
    counted_until: Time,
}

struct Shared {
    /// The clients of the nodes' APIs.
    apis: Vec<Client>,
    /// The nodes by their peer ids.
    peers: BTreeMap<String, PeerId>,
    sybils: BTreeSet<PeerId>,
    log: Mutex<SearchLog>,
    nodes: Mutex<NodeStates>,
}

#[derive(Default)]
struct NodeStates {
    /// The nodes that were started, and have not answered yet.
    starting: BTreeSet<PeerId>,
    up: BTreeSet<PeerId>,
    byzantine: BTreeSet<PeerId>,
    /// The nodes that have ever answered, with their ids in the overlays.
    known: BTreeSet<Node>,
    /// The error with which a node has refused an item.
    refusal: Option<LocalnetError>,
}

impl Searcher {
    /// Has the `running` nodes share their items. Returns `None` if the plan has no searches.
    pub(crate) fn new(
        network: &Network,
        plan: &ScenarioPlan,
        clock: Clock,
        running: &BTreeSet<NodeId>,
    ) -> Option<Self> {
        let log = Mutex::new(SearchLog::of(plan)?);
        let indices = NodeId::all().take(plan.graph.peer_count() as usize);
        let peer = |index: NodeId| (network.nodes()[index].peer_id.clone(), index.peer());
        let up = running.iter().map(|index| index.peer()).collect();
        let mut searcher = Self {
            shared: Arc::new(Shared {
                apis: indices.clone().map(|index| network.client(index)).collect(),
                peers: indices.map(peer).collect(),
                sybils: plan.overlays()?.sybils().collect(),
                log,
                nodes: Mutex::new(NodeStates { up, ..NodeStates::default() }),
            }),
            clock,
            tasks: JoinSet::new(),
            sharing: BTreeMap::new(),
            online_time: Duration::ZERO,
            counted_until: clock.now(),
        };
        searcher.set_running(running);
        Some(searcher)
    }

    /// Begins to send the searches, each at its time on `clock`. A `mode` overrides the overlay of
    /// every search.
    pub(crate) fn search(&mut self, clock: Clock, mode: Option<OverlayKind>) {
        self.tasks.spawn(Arc::clone(&self.shared).search_all(clock, mode));
    }

    /// Sets the nodes that should be running from now on. A node that starts shares its items
    /// again, because it may have lost them.
    pub(super) fn set_running(&mut self, running: &BTreeSet<NodeId>) {
        self.online_time = self.online_time();
        self.counted_until = self.clock.now();
        while self.tasks.try_join_next().is_some() {}
        let mut nodes = lock(&self.shared.nodes);
        for &peer in self.shared.peers.values() {
            if running.contains(&NodeId::from(peer)) {
                self.sharing.entry(peer).or_insert_with(|| {
                    nodes.starting.insert(peer);
                    self.tasks.spawn(Arc::clone(&self.shared).share(peer, self.clock))
                });
            } else if let Some(task) = self.sharing.remove(&peer) {
                task.abort();
                nodes.starting.remove(&peer);
                nodes.up.remove(&peer);
            }
        }
    }

    /// Records the nodes that an action makes Byzantine or honest.
    pub(super) fn on_action(&self, action: &Action) {
        let peers = action.peers();
        let byzantine = &mut lock(&self.shared.nodes).byzantine;
        match action {
            Action::Heal { .. } => byzantine.clear(),
            Action::Repair { .. } | Action::Turn { behaviour: Behaviour::Honest, .. } => {
                byzantine.retain(|peer| !peers.contains(peer));
            }
            Action::Turn { .. } => byzantine.extend(peers),
            _ => {}
        }
    }

    /// Fails if a node has refused an item since the last call.
    pub(super) fn check(&self) -> Result<(), LocalnetError> {
        lock(&self.shared.nodes).refusal.take().map_or(Ok(()), Err)
    }

    /// Waits until the items are shared and, if searching has begun, all searches have ended.
    pub(crate) async fn finish(&mut self) -> Result<(), LocalnetError> {
        while self.tasks.join_next().await.is_some() {}
        self.check()
    }

    pub(crate) fn log(&self) -> MutexGuard<'_, SearchLog> {
        lock(&self.shared.log)
    }

    /// The sum of all nodes' online times.
    pub(crate) fn online_time(&self) -> Duration {
        self.online_time + self.clock.now().since(self.counted_until) * self.sharing.len() as u32
    }
}

impl Shared {
    async fn share(self: Arc<Self>, peer: PeerId, clock: Clock) {
        let api = &self.apis[peer.0 as usize];
        let id = loop {
            match api.overlays().await {
                Ok(overlays) => break overlays.own.id.into(),
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
        };
        lock(&self.nodes).on_answer(Node { id, peer });
        let items: Vec<Item> = lock(&self.log).items_of(peer).cloned().collect();
        let due_at = lock(&self.log).sharing_time(peer);
        clock.sleep_until(due_at).await;
        for item in items {
            let new = NewItem { name: item.name.as_str().to_owned(), keywords: String::new() };
            let mut content = new.name.clone().into_bytes();
            content.resize(item.bytes as usize, b' ');
            while let Err(error) = api.add_item(&new, content.clone()).await {
                if matches!(&error, ClientError::Api(it) if it.status != UNAVAILABLE) {
                    let name = peer_name(peer.into());
                    lock(&self.nodes).refusal = Some(LocalnetError::api(&name, error));
                    return;
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }

    async fn search_all(self: Arc<Self>, clock: Clock, mode: Option<OverlayKind>) {
        let begun_at = clock.now();
        let mut open = JoinSet::new();
        loop {
            let Some(due_at) = lock(&self.log).next_time() else { break };
            clock.sleep_until(due_at).await;
            if let Some(search) = self.draw(due_at.max(begun_at)) {
                let mode = mode.unwrap_or(search.overlay);
                open.spawn(Arc::clone(&self).search(search, mode, clock));
            }
            while open.try_join_next().is_some() {}
            if open.len() >= OPEN_MAX {
                open.join_next().await;
            }
        }
        open.join_all().await;
    }

    fn draw(&self, now: Time) -> Option<DueSearch> {
        let nodes = lock(&self.nodes);
        let is_up = |peer| nodes.up.contains(&peer);
        let is_honest = |peer| !nodes.byzantine.contains(&peer) && !self.sybils.contains(&peer);
        lock(&self.log).draw(now, nodes.up.len() as u32, &is_up, &is_honest)
    }

    async fn search(self: Arc<Self>, search: DueSearch, mode: OverlayKind, clock: Clock) {
        match &search.item {
            Some(name) => self.find(&search, mode, name, clock).await,
            None => {
                let hops = self.look_up(&search, mode).await;
                lock(&self.log).on_end(search.number, clock.now(), hops, None);
            }
        }
    }

    /// Searches for an item by name. The search succeeds if the answer names a node that has the
    /// item.
    async fn find(&self, search: &DueSearch, mode: OverlayKind, name: &Name, clock: Clock) {
        let question = FindQuestion::Name(name.as_str().to_owned());
        let replicas = Some(lock(&self.log).replicas());
        let request = FindRequest { mode, question, ttl: 0, wanted: None, replicas, read: Some(1) };
        let Ok(answer) = self.apis[search.peer.0 as usize].find(&request).await else { return };
        let mut holders = answer.hits.iter().filter_map(|hit| self.peers.get(&hit.holder));
        let mut log = lock(&self.log);
        let is_found = holders.any(|holder| log.items_of(*holder).any(|item| item.name == *name));
        log.on_end(search.number, clock.now(), is_found.then_some(answer.cost.hops), answer.alarm);
    }

    /// Returns the hops, if the lookup ends at the node that is responsible for the key.
    async fn look_up(&self, search: &DueSearch, table: OverlayKind) -> Option<u32> {
        let request = LookupRequest { table, key: search.key.into() };
        let answer = self.apis[search.peer.0 as usize].lookup(&request).await.ok()?;
        let found = self.peers.get(answer.peers.first()?)?;
        let nodes = lock(&self.nodes);
        let ring = Ring::new(&Vec::from_iter(nodes.known.iter().copied()));
        let is_up = |peer| nodes.up.contains(&peer);
        let responsible = ring.responsible(search.overlay.table()?, search.key, &is_up)?;
        (responsible == *found).then_some(answer.cost.hops)
    }
}

impl NodeStates {
    fn on_answer(&mut self, node: Node) {
        self.known.insert(node);
        if self.starting.remove(&node.peer) {
            self.up.insert(node.peer);
        }
    }
}

/// The wait before a node that does not answer is asked again.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// The HTTP status of a node that is busy or stopping.
const UNAVAILABLE: u16 = 503;
/// The maximum number of searches that wait for an answer, each on its own connection. Further
/// searches are delayed, and the delay counts towards their latency.
const OPEN_MAX: usize = 512;
