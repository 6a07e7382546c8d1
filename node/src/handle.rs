//! The interface of the protocol thread for the rest of the process.
//!
//! The protocol thread owns the peer. A query is a closure over a [`View`] that runs between two
//! steps and must be short. Longer work, such as reading blocks or iterating over all UTXOs, uses a
//! cheap clone or the [`Archive`] on another thread.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use synod_consensus::engine::EngineState;
use synod_consensus::{AcceptedReply, Chain, Light, Replica, SafetyViolation, TxStatus};
use synod_dht::content_routing::Source;
use synod_dht::search::Item;
use synod_dht::{ContentRouting, Node};
use synod_ledger::{
    Address, Block, BlockId, BlockNode, BlockTree, Coin, Height, Mempool, OutPoint, Snapshot,
    State, Tx, TxId, Undo,
};
use synod_machine::{Counters, PeerId as Handle, Time};
use tokio::sync::{Semaphore, broadcast, mpsc, oneshot};

use crate::api::types::{
    ApiEvent, ClockWait, CommitsInfo, ConnectionRole, RefusedPeer, Reloaded, WaitingInfo,
};
use crate::config::GossipKind;
use crate::content_requests::ContentRequest;
use crate::driver::OverlayTraffic;
use crate::net::{Faults, PeerId};
use crate::observers::Observers;
use crate::play::PlayRequest;
use crate::reload::{DriverUpdate, ReloadError, ReloadRequest};
use crate::store::{StoreError, StoreSizes};

/// A request to the protocol thread.
pub enum DriverRequest {
    /// Find, fetch or share content.
    Discovery(ContentRequest),
    /// Stop making blocks because the node is [drained](crate::api::drain), or go on.
    Drain(bool),
    /// Reply when the records of all earlier steps are on disk.
    Flush(oneshot::Sender<()>),
    /// Make blocks or move the time of a devnet.
    Play(PlayRequest),
    /// Run a query between two steps.
    Query(Box<dyn FnOnce(&View<'_>) + Send>),
    /// Apply reloaded files.
    Reconfigure {
        /// What they say.
        update: Box<DriverUpdate>,
        /// Notified when that is in effect.
        reply: oneshot::Sender<()>,
    },
    /// Replace the injected faults. The reply is sent once the network has them.
    SetFaults {
        /// The faults.
        faults: Box<Faults>,
        /// Whether mining is paused.
        mining_paused: bool,
        /// Notified when the faults are in place.
        reply: oneshot::Sender<()>,
    },
    /// Submit a transaction. The reply is sent when the transaction is durable or refused.
    Submit {
        /// The transaction.
        tx: Tx,
        /// Receives the result.
        reply: oneshot::Sender<Result<Acknowledged, synod_consensus::SubmitError>>,
    },
}

impl fmt::Debug for DriverRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Discovery(request) => write!(f, "{request:?}"),
            Self::Drain(is_drained) => write!(f, "drained: {is_drained}"),
            Self::Flush(_) => f.write_str("flush"),
            Self::Play(request) => write!(f, "{request:?}"),
            Self::Query(_) => f.write_str("query"),
            Self::Reconfigure { update, .. } => write!(f, "{update:?}"),
            Self::SetFaults { faults, mining_paused, .. } => {
                write!(f, "set {faults:?}, mining paused: {mining_paused}")
            }
            Self::Submit { tx, .. } => write!(f, "submit {:?}", tx.id()),
        }
    }
}

/// The state of the peer between two steps, for queries.
pub struct View<'a> {
    /// The genesis and rules of the peer's chain.
    pub chain: &'a Arc<Chain>,
    /// The numbers of messages, bytes and rejected messages.
    pub counters: &'a Counters,
    /// The round, its leader and the peer's part. `None` for a light client.
    pub engine: Option<EngineState>,
    /// The peer's part of the chain.
    pub chain_view: ChainView<'a>,
    /// The node and its connected peers.
    pub node: &'a NodeInfo,
    /// The overlays, or `None` if the node takes part in none.
    pub overlays: Option<OverlaysView<'a>>,
    /// Whether the state is that of the best block. It is not while the chain is being loaded or
    /// reorganised.
    pub settled: bool,
    /// All headers.
    pub tree: &'a BlockTree,
    /// Two certified blocks of the same height, if the peer has stopped because of them.
    pub violation: Option<&'a SafetyViolation>,
    /// The commits that the chain does not show.
    pub commits: Option<CommitsInfo>,
    /// Tells what the next block waits for, if the host knows.
    pub waiting: Option<&'a dyn Fn() -> Option<WaitingInfo>>,
}

/// What a peer stores of its chain.
#[derive(Clone, Copy)]
pub enum ChainView<'a> {
    /// A full node: blocks and unspent outputs.
    Full(FullChainView<'a>),
    /// A light client: headers.
    Light(&'a Light),
}

/// The state of a full node.
#[derive(Clone, Copy)]
pub struct FullChainView<'a> {
    /// The unconfirmed transactions.
    pub mempool: &'a Mempool,
    /// Recent blocks and the status of recent transactions.
    pub recent: &'a dyn RecentBlocks,
    /// The unspent outputs after the main chain's last block.
    pub state: &'a State,
    /// Whether the peer has started and has not connected all stored blocks yet. `state` then means
    /// nothing to users.
    pub is_loading: bool,
    /// The time of the next block, at the earliest, if the chain is a devnet.
    pub on_demand_time: Option<Time>,
}

impl FullChainView<'_> {
    /// Clones the unconfirmed transactions, in any order, for use on another thread.
    pub fn pending(&self) -> Vec<Tx> {
        self.mempool.unordered().cloned().collect()
    }
}

impl<'a> View<'a> {
    /// The view of a full node.
    pub fn full(replica: &'a Replica, counters: &'a Counters, node: &'a NodeInfo) -> Self {
        let state = replica.state();
        let on_demand_time =
            replica.chain().genesis().is_on_demand().then(|| replica.on_demand_time());
        let full = FullChainView {
            mempool: replica.mempool(),
            recent: replica,
            state,
            is_loading: false,
            on_demand_time,
        };
        Self {
            chain: replica.chain(),
            counters,
            engine: Some(replica.engine_state()),
            chain_view: ChainView::Full(full),
            node,
            overlays: None,
            settled: replica.is_settled(),
            tree: replica.tree(),
            violation: replica.violation(),
            commits: CommitsInfo::of(replica),
            waiting: None,
        }
    }

    /// The view of a light client.
    pub fn light(light: &'a Light, counters: &'a Counters, node: &'a NodeInfo) -> Self {
        Self {
            chain: light.chain(),
            counters,
            engine: None,
            chain_view: ChainView::Light(light),
            node,
            overlays: None,
            settled: true,
            tree: light.tree(),
            violation: light.violation(),
            commits: None,
            waiting: None,
        }
    }
}

impl<'a> View<'a> {
    /// Replaces the state of a full node that is connecting blocks by the last one for which it was
    /// settled, if there was any since the start. Otherwise queries would see states on the way to
    /// the new tip.
    pub(crate) fn at_last_settled(mut self, last: Option<&'a State>) -> Self {
        if let ChainView::Full(full) = &mut self.chain_view
            && !self.settled
        {
            full.is_loading = last.is_none();
            full.state = last.unwrap_or(full.state);
        }
        self
    }
}

impl View<'_> {
    /// The main chain's last block. For a light client, the best header.
    pub fn tip(&self) -> BlockId {
        match &self.chain_view {
            // The blocks that are being connected.
            ChainView::Full(full) if full.is_loading => self.tree.best().id(),
            ChainView::Full(full) => full.state.tip(),
            ChainView::Light(light) => light.tree().best_header().id(),
        }
    }

    /// The height of the tip.
    pub fn height(&self) -> Height {
        match &self.chain_view {
            ChainView::Full(full) if full.is_loading => self.tree.best().height(),
            ChainView::Full(full) => full.state.height(),
            ChainView::Light(light) => light.tree().best_header().height(),
        }
    }

    /// The main chain's last final block. `None` if neither the engine nor a switch makes any.
    pub fn last_final(&self) -> Option<&BlockNode> {
        self.chain.last_final(self.tree, &self.tip())
    }

    /// Whether the main chain's block at this height is final. The genesis needs no finality.
    pub fn is_final(&self, height: Height) -> bool {
        height > Height::GENESIS && self.last_final().is_some_and(|last| height <= last.height())
    }

    /// The height of the best known header, which is at least the tip's. A longer branch that the
    /// engine has seen and not chosen does not count.
    pub(crate) fn best_header_height(&self) -> Height {
        if self.chain.chooses_head() && self.settled {
            let unseen = self.tree.tips().filter(|tip| tip.completed().is_none());
            return unseen.map(BlockNode::height).fold(self.height(), Height::max);
        }
        self.tree.best_header().height().max(self.height())
    }

    /// A block, or `None` if it is not in memory. The genesis always is.
    pub fn recent_block(&self, id: &BlockId) -> Option<Block> {
        match &self.chain_view {
            ChainView::Full(_) if *id == self.chain.id() => Some(self.chain.block().clone()),
            ChainView::Full(full) => full.recent.recent_block(id),
            ChainView::Light(_) => None,
        }
    }
}

/// The state of the overlays.
pub struct OverlaysView<'a> {
    /// The overlays' protocol.
    pub machine: &'a ContentRouting,
    /// Whether provider records are also published in libp2p's Kademlia.
    pub libp2p: bool,
    /// The peers behind the protocol's handles.
    pub names: &'a dyn PeerNames,
    /// The overlays' messages.
    pub traffic: &'a OverlayTraffic,
}

/// Resolves the protocols' handles for peers.
pub trait PeerNames {
    /// This peer's overlay node.
    fn own(&self) -> Node;

    /// The overlay node of a handle.
    fn node(&self, handle: Handle) -> Option<Node>;

    /// The libp2p peer id of a handle.
    fn peer(&self, handle: Handle) -> Option<PeerId>;
}

/// The recent blocks and transactions that are in memory.
pub trait RecentBlocks {
    /// The transactions that this node acknowledged, and that wait for a block.
    fn open_transactions(&self) -> Vec<Tx>;

    /// The status of a transaction that this node acknowledged, until it is deep in the chain.
    fn tx_status(&self, id: &TxId) -> Option<TxStatus>;

    /// A transaction that this node acknowledged, until it is deep in the chain.
    fn acknowledged_transaction(&self, id: &TxId) -> Option<&Tx>;

    /// The transactions that this node acknowledged, and that are neither confirmed nor in its
    /// mempool.
    fn displaced_transactions(&self) -> Vec<Tx>;

    /// A block, or `None` if it is not in memory.
    fn recent_block(&self, id: &BlockId) -> Option<Block>;

    /// The matching replies of f + 1 validators for a transaction that this node acknowledged.
    fn accepted_reply(&self, id: &TxId) -> Option<AcceptedReply>;

    /// Whether a transaction is in a block that is decided, but has no certificate yet.
    fn is_decided(&self, id: &TxId) -> bool;

    /// Why a transaction does not replace those with which it conflicts.
    fn replacement_refusal(&self, tx: &Tx) -> Option<synod_ledger::ReplacementError>;
}

impl RecentBlocks for Replica {
    fn replacement_refusal(&self, tx: &Tx) -> Option<synod_ledger::ReplacementError> {
        Self::replacement_refusal(self, tx)
    }

    fn open_transactions(&self) -> Vec<Tx> {
        Self::open_transactions(self)
    }

    fn tx_status(&self, id: &TxId) -> Option<TxStatus> {
        Self::tx_status(self, id)
    }

    fn acknowledged_transaction(&self, id: &TxId) -> Option<&Tx> {
        Self::acknowledged_transaction(self, id)
    }

    fn displaced_transactions(&self) -> Vec<Tx> {
        Self::displaced_transactions(self)
    }

    fn recent_block(&self, id: &BlockId) -> Option<Block> {
        self.block(id)
    }

    fn accepted_reply(&self, id: &TxId) -> Option<AcceptedReply> {
        Self::accepted_reply(self, id).cloned()
    }

    fn is_decided(&self, id: &TxId) -> bool {
        self.decided().iter().flat_map(|block| block.payments()).any(|tx| tx.id() == *id)
    }
}

/// The node itself, as the API reports it. The protocol thread keeps it up to date.
#[derive(Clone, Debug)]
pub struct NodeInfo {
    /// The node's name.
    pub name: String,
    /// The adversary's name, if the node is not honest.
    pub adversary: Option<String>,
    /// The libp2p peer id.
    pub peer_id: String,
    /// The addresses at which it listens, each ending in `/p2p/<peer id>`.
    pub listen: Vec<String>,
    /// When it started.
    pub started: Instant,
    /// The connected peers, sorted by id.
    pub peers: Vec<PeerInfo>,
    /// Refused peers, each with the reason.
    pub refused: Vec<RefusedPeer>,
    /// Why no block can follow the newest one, if that lies ahead of the node's clock.
    pub clock_wait: Option<ClockWait>,
    /// How far the node's time is ahead of a clock that was set back.
    pub clock_lead_ms: Option<u64>,
    /// Its gossip protocol.
    pub gossip: GossipKind,
    /// Whether the API may inject faults.
    pub faults_allowed: bool,
    /// The injected faults of links.
    pub faults: Faults,
    /// Whether its miner is paused.
    pub mining_paused: bool,
    /// The recent hash rate, in hashes per second.
    pub hash_rate: f64,
    /// Hashes since the start.
    pub hashes_total: u64,
    /// Under proof of stake: the address with whose key it signs blocks.
    pub mints_for: Option<Address>,
}

impl NodeInfo {
    /// The number of connected peers, without those that only overlays use.
    pub fn link_count(&self) -> u64 {
        self.peers.iter().filter(|peer| peer.role != ConnectionRole::Overlay).count() as u64
    }
}

/// A connected peer.
#[derive(Clone, Debug)]
pub struct PeerInfo {
    /// Its libp2p peer id.
    pub peer_id: String,
    /// The remote address of the connection.
    pub address: String,
    /// Whether this node opened the connection.
    pub outbound: bool,
    /// What the connection carries.
    pub role: ConnectionRole,
    /// The program and version that it announced.
    pub agent: String,
    /// When the connection was established.
    pub connected: Instant,
    /// The height that the peer announced last.
    pub height: Option<Height>,
    /// The round-trip time of the last ping.
    pub rtt: Option<Duration>,
    /// Bytes of frames sent to it.
    pub sent_bytes: u64,
    /// Bytes of frames received from it.
    pub received_bytes: u64,
    /// Frames that were dropped because its queue was full.
    pub dropped_frames: u64,
}

/// Read access to all committed records, from any thread.
pub trait Archive: Send + Sync + 'static {
    /// The folder of the records, if they are in one.
    fn folder(&self) -> Option<PathBuf> {
        None
    }

    /// The content of a shared item, or a part of it.
    fn content(&self, source: &Source) -> Result<Option<Vec<u8>>, StoreError>;

    /// The files that the node has stored to share them.
    fn files(&self) -> Result<Vec<Item>, StoreError>;

    /// The UTXOs of `owner` on disk, or `None` if the disk has another snapshot than `snapshot`.
    fn coins_of(
        &self,
        snapshot: &Snapshot,
        owner: &Address,
    ) -> Result<Option<Vec<(OutPoint, Coin)>>, StoreError>;

    /// A block's body.
    fn block(&self, id: &BlockId) -> Result<Option<Block>, StoreError>;

    /// The size of the store.
    fn sizes(&self) -> Result<StoreSizes, StoreError>;

    /// The blocks of any branch that contain a transaction, with its position in each.
    fn tx_blocks(&self, tx: &TxId) -> Result<Vec<(BlockId, u32)>, StoreError>;

    /// The indexed transactions from `first` to `last` in order, at most `count_max`.
    fn tx_ids(&self, first: &TxId, last: &TxId, count_max: usize) -> Result<Vec<TxId>, StoreError>;

    /// The undo data of a block.
    fn undo(&self, id: &BlockId) -> Result<Option<Arc<Undo>>, StoreError>;
}

/// A transaction that is on this node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acknowledged {
    /// The transaction.
    pub id: TxId,
    /// Whether this node had the transaction already: another caller submitted the same one, or it
    /// came from a peer.
    pub is_known: bool,
}

impl Acknowledged {
    /// Whether the replica has the transaction before it is submitted.
    pub fn is_known(replica: &Replica, id: &TxId) -> bool {
        replica.tx_status(id).is_some() || replica.mempool().contains(id)
    }
}

/// The protocol thread has ended or is ending, and has not answered the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the node is stopping")]
pub struct Stopped;

/// Why a transaction was not acknowledged.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum SubmitError {
    /// The peer refuses it.
    #[error(transparent)]
    Refused(#[from] synod_consensus::SubmitError),
    /// The node is stopping and did not examine it.
    #[error(transparent)]
    Stopped(#[from] Stopped),
    /// The node stopped in the meantime. The transaction may be on disk or not.
    #[error("the node stopped before it could say whether the transaction is on its disk")]
    Unknown,
}

/// A handle of the protocol thread. Clones are cheap.
#[derive(Clone)]
pub struct NodeHandle {
    inner: Arc<Inner>,
    pub(crate) observers: Observers,
    /// `None` if the node does not reload its files.
    reloads: Option<mpsc::Sender<ReloadRequest>>,
}

struct Inner {
    send: Box<dyn Fn(DriverRequest) -> Result<(), Stopped> + Send + Sync>,
    events: broadcast::Sender<ApiEvent>,
    archive: Arc<dyn Archive>,
    slots: Semaphore,
}

impl NodeHandle {
    /// A handle that passes requests to `send`, which must not block. At most [`REQUESTS_MAX`]
    /// requests are open at a time; further callers wait.
    pub fn new(
        send: impl Fn(DriverRequest) -> Result<(), Stopped> + Send + Sync + 'static,
        archive: Arc<dyn Archive>,
    ) -> Self {
        let (events, _) = broadcast::channel(EVENTS_MAX);
        let slots = Semaphore::new(REQUESTS_MAX);
        Self {
            inner: Arc::new(Inner { send: Box::new(send), events, archive, slots }),
            observers: Observers::new(),
            reloads: None,
        }
    }

    /// A handle, and the channel in which its requests arrive.
    pub fn channel(archive: Arc<dyn Archive>) -> (Self, mpsc::UnboundedReceiver<DriverRequest>) {
        let (sender, requests) = mpsc::unbounded_channel();
        (Self::new(move |request| sender.send(request).map_err(|_| Stopped), archive), requests)
    }

    /// Runs `query` on the protocol thread between two steps and returns its result. The query must
    /// be short.
    pub async fn query<T: Send + 'static>(
        &self,
        query: impl FnOnce(&View<'_>) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        let request = |reply: oneshot::Sender<T>| {
            DriverRequest::Query(Box::new(move |view: &View<'_>| {
                // The caller may be gone.
                let _ = reply.send(query(view));
            }))
        };
        self.ask(request).await
    }

    /// Waits until the [`Archive`] has all that earlier queries have seen. The protocol thread does
    /// not wait for the disk, so it can be many blocks ahead of it.
    pub async fn flush(&self) -> Result<(), Stopped> {
        self.ask(DriverRequest::Flush).await
    }

    /// Submits a transaction. `Ok` means that it is on this node's disk.
    pub async fn submit(&self, tx: Tx) -> Result<Acknowledged, SubmitError> {
        let mut results = self.submit_all(vec![tx]).await;
        results.pop().expect("one transaction has one result")
    }

    /// Submits transactions in order, without waiting between them, so that they share one sync of
    /// the disk. Returns one result for each transaction, in order.
    pub async fn submit_all(&self, txs: Vec<Tx>) -> Vec<Result<Acknowledged, SubmitError>> {
        let slots =
            u32::try_from(txs.len().min(REQUESTS_MAX)).expect("`REQUESTS_MAX` fits into 32 bits");
        let Ok(_slots) = self.inner.slots.acquire_many(slots).await else {
            return txs.iter().map(|_| Err(Stopped.into())).collect();
        };
        let answers: Vec<_> = txs
            .into_iter()
            .map(|tx| {
                let (reply, answer) = oneshot::channel();
                (self.inner.send)(DriverRequest::Submit { tx, reply }).map(|()| answer)
            })
            .collect();
        let mut results = Vec::with_capacity(answers.len());
        for answer in answers {
            results.push(match answer {
                Ok(answer) => match answer.await {
                    Ok(result) => result.map_err(SubmitError::Refused),
                    Err(_) => Err(SubmitError::Unknown),
                },
                Err(stopped) => Err(stopped.into()),
            });
        }
        results
    }

    /// Sends a content request and waits for its result.
    pub async fn request_content<T>(
        &self,
        request: impl FnOnce(oneshot::Sender<T>) -> ContentRequest,
    ) -> Result<T, Stopped> {
        self.ask(|reply| DriverRequest::Discovery(request(reply))).await
    }

    /// Sends a request about a devnet and waits for its result.
    pub async fn play<T>(
        &self,
        request: impl FnOnce(oneshot::Sender<T>) -> PlayRequest,
    ) -> Result<T, Stopped> {
        self.ask(|reply| DriverRequest::Play(request(reply))).await
    }

    /// Replaces the injected faults of this node.
    pub async fn set_faults(&self, faults: Faults, mining_paused: bool) -> Result<(), Stopped> {
        let faults = faults.into();
        self.ask(|reply| DriverRequest::SetFaults { faults, mining_paused, reply }).await
    }

    /// Waits for a free slot, sends a request, and waits for its reply.
    async fn ask<T>(
        &self,
        request: impl FnOnce(oneshot::Sender<T>) -> DriverRequest,
    ) -> Result<T, Stopped> {
        let _slot = self.inner.slots.acquire().await.map_err(|_| Stopped)?;
        let (reply, answer) = oneshot::channel();
        (self.inner.send)(request(reply))?;
        answer.await.map_err(|_| Stopped)
    }

    /// Stops or resumes the making of blocks, without waiting for the driver.
    pub(crate) fn set_drained(&self, is_drained: bool) {
        // A driver that has ended makes no blocks.
        let _ = (self.inner.send)(DriverRequest::Drain(is_drained));
    }

    /// Allows this handle and its later clones to [`reload`](Self::reload). Returns the channel in
    /// which their requests arrive, one at a time.
    pub fn allow_reloads(&mut self) -> mpsc::Receiver<ReloadRequest> {
        let (sender, requests) = mpsc::channel(1);
        self.reloads = Some(sender);
        requests
    }

    /// Makes the node read its files again, and waits until the changes are in effect.
    pub async fn reload(&self) -> Result<Reloaded, ReloadError> {
        let reloads = self.reloads.as_ref().ok_or(ReloadError::Forbidden)?;
        let (reply, answer) = oneshot::channel();
        reloads.send(reply).await.map_err(|_| Stopped)?;
        answer.await.map_err(|_| Stopped)?
    }

    /// Gives the driver its part of the reloaded files.
    pub async fn reconfigure(&self, update: DriverUpdate) -> Result<(), Stopped> {
        let (reply, answer) = oneshot::channel();
        (self.inner.send)(DriverRequest::Reconfigure { update: update.into(), reply })?;
        answer.await.map_err(|_| Stopped)
    }

    /// Subscribes to events. A reader that falls more than [`EVENTS_MAX`] events behind loses the
    /// oldest.
    pub fn subscribe(&self) -> broadcast::Receiver<ApiEvent> {
        self.inner.events.subscribe()
    }

    /// Publishes an event to all subscribers. Called by the driver.
    pub fn publish(&self, event: ApiEvent) {
        // Sending fails only without subscribers.
        let _ = self.inner.events.send(event);
    }

    /// Read access to committed records.
    pub fn archive(&self) -> Arc<dyn Archive> {
        Arc::clone(&self.inner.archive)
    }
}

/// The number of events that are buffered for slow readers: enough for some seconds under heavy
/// load.
pub const EVENTS_MAX: usize = 4_096;

/// The maximum number of requests that wait for the protocol thread: more than one batch, but a
/// bounded amount of memory.
pub const REQUESTS_MAX: usize = 4_096;
