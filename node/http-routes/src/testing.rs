//! Helpers of the API's tests: a real replica on its own thread with a disk in memory, and requests
//! without sockets.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, Request, StatusCode, header};
use axum::response::Response;
use prometheus_client::registry::Registry;
use serde::de::DeserializeOwned;
use serde_json::Value;
use synod_consensus::{Command, Event, GossipItem, Limits, Params, Record, Replica, Solution};
use synod_dht::content_routing::Source;
use synod_dht::search::Item;
use synod_ledger::{
    Address, Amount, Block, BlockId, Coin, OutPoint, PaymentBuilder, Snapshot, Tx, TxId, Undo,
};
use synod_machine::{Bytes, Effect, Host, Input, Key, PeerId, Protocol, Time, wire};
use synod_node::api::types::ApiEvent;
use synod_node::api::{router, views};
use synod_node::handle::{
    Acknowledged, Archive, DriverRequest, NodeHandle, NodeInfo, Stopped, View,
};
use synod_node::store::{StoreError, StoreSizes};
pub(super) use synod_node::testing::{ALICE, BOB, NEIGHBOUR, address, chain, key, node_info};
use tokio::sync::{oneshot, watch};
use tower::ServiceExt;

use crate::routes;

/// The receiver of rewards.
pub(super) const MINER: u8 = 3;

/// A UTXO of `user` in the genesis.
pub(super) fn coin(user: u8, index: usize) -> (OutPoint, Coin) {
    chain().state().coins_of(&address(user))[index]
}

/// A transaction that spends one UTXO of `user`: `amount` goes to Bob, 5 are the fee, and the rest
/// returns to `user`.
pub(super) fn pay(user: u8, (outpoint, coin): (OutPoint, Coin), amount: u64) -> Tx {
    let owner = key(user);
    let payment = PaymentBuilder::new(chain().rules().chain).spend(outpoint, coin, &owner);
    let payment = payment.pay(address(BOB), Amount(amount)).fee(Amount(5));
    payment.build(owner.address()).expect("the coin covers the amount and the fee")
}

/// The body that submits `tx`.
pub(super) fn submit_body(tx: &Tx) -> Value {
    serde_json::json!({ "transaction": const_hex::encode(wire::encode(tx)) })
}

/// A disk in memory.
#[derive(Default)]
pub(super) struct Disk {
    records: Mutex<BTreeMap<Key, Record>>,
    /// The position of each transaction in each block that contains it.
    index: Mutex<BTreeMap<(TxId, BlockId), u32>>,
    /// Whether blocks, their index and undo data are missing until the next flush.
    is_behind: AtomicBool,
}

impl Disk {
    fn put(&self, key: Key, record: Record) {
        if let Record::Body(block) = &record {
            let mut index = self.index.lock().expect("no test panics while it holds the lock");
            index.insert((block.coinbase().id(), block.id()), 0);
            for (position, tx) in (1..).zip(block.payments()) {
                index.insert((tx.id(), block.id()), position);
            }
        }
        self.records.lock().expect("no test panics while it holds the lock").insert(key, record);
    }

    fn get(&self, key: Key) -> Option<Record> {
        self.records.lock().expect("no test panics while it holds the lock").get(&key).cloned()
    }
}

impl Archive for Disk {
    fn content(&self, _: &Source) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(None)
    }

    fn files(&self) -> Result<Vec<Item>, StoreError> {
        Ok(Vec::new())
    }

    fn block(&self, id: &BlockId) -> Result<Option<Block>, StoreError> {
        if self.is_behind.load(Ordering::Relaxed) {
            return Ok(None);
        }
        Ok(self
            .get(Record::body_key(*id))
            .and_then(|record| if let Record::Body(it) = record { Some(it) } else { None }))
    }

    fn coins_of(
        &self,
        snapshot: &Snapshot,
        owner: &Address,
    ) -> Result<Option<Vec<(OutPoint, Coin)>>, StoreError> {
        let records = self.records.lock().expect("no test panics while it holds the lock");
        let is_same =
            records.get(&Record::snapshot_key()) == Some(&Record::Snapshot(Box::new(*snapshot)));
        let coins = records.iter().filter_map(|(key, record)| {
            if let Record::Coin(it) = record { Some((it.outpoint(key), it.coin)) } else { None }
        });
        Ok(is_same.then(|| coins.filter(|(_, coin)| coin.output.to == *owner).collect()))
    }

    fn sizes(&self) -> Result<StoreSizes, StoreError> {
        let records =
            self.records.lock().expect("no test panics while it holds the lock").len() as u64;
        let index_entries =
            self.index.lock().expect("no test panics while it holds the lock").len() as u64;
        Ok(StoreSizes { file_bytes: 4_096, index_entries, records, ..StoreSizes::default() })
    }

    fn tx_blocks(&self, tx: &TxId) -> Result<Vec<(BlockId, u32)>, StoreError> {
        if self.is_behind.load(Ordering::Relaxed) {
            return Ok(Vec::new());
        }
        let index = self.index.lock().expect("no test panics while it holds the lock");
        let range = (*tx, BlockId(Bytes::ZERO))..=(*tx, BlockId(Bytes([0xff; 32])));
        Ok(index.range(range).map(|(&(_, block), &position)| (block, position)).collect())
    }

    fn tx_ids(&self, first: &TxId, last: &TxId, count_max: usize) -> Result<Vec<TxId>, StoreError> {
        if self.is_behind.load(Ordering::Relaxed) {
            return Ok(Vec::new());
        }
        let index = self.index.lock().expect("no test panics while it holds the lock");
        let found: BTreeSet<TxId> =
            index.keys().map(|(tx, _)| *tx).filter(|tx| (first..=last).contains(&tx)).collect();
        Ok(found.into_iter().take(count_max).collect())
    }

    fn undo(&self, id: &BlockId) -> Result<Option<Arc<Undo>>, StoreError> {
        if self.is_behind.load(Ordering::Relaxed) {
            return Ok(None);
        }
        Ok(self
            .get(Record::undo_key(*id))
            .and_then(|record| if let Record::Undo(it) = record { Some(it) } else { None }))
    }
}

enum DriverInput {
    Block(Block),
    BlocksDuringFlush(Vec<Block>),
    Mine,
    Request(DriverRequest),
    Stop,
}

/// The protocol thread's work, without a network.
struct TestDriver {
    /// `None` until `run` starts it.
    host: Option<Host<Replica>>,
    disk: Arc<Disk>,
    handle: NodeHandle,
    node: NodeInfo,
    now: Time,
    /// The id of the latest mining job.
    job: u64,
    /// The number of blocks mined so far, which gives each block a different draw.
    draws: u64,
    /// The blocks that arrive during each of the next flushes.
    late_blocks: VecDeque<Vec<Block>>,
    /// Where to send the results of submitted transactions, by ticket.
    submits:
        BTreeMap<u64, (oneshot::Sender<Result<Acknowledged, synod_consensus::SubmitError>>, bool)>,
}

impl TestDriver {
    fn run(mut self, inputs: &Receiver<DriverInput>) {
        let params = Params {
            chain: chain(),
            limits: limits(),
            miner: Some(address(MINER)),
            signer: None,
            behaviour: Default::default(),
            extra: 0,
        };
        let mut effects = Vec::new();
        for (key, record) in Record::first_snapshot(&params.chain) {
            self.disk.put(key, record);
        }
        let snapshot =
            self.disk.get(Record::snapshot_key()).map(|record| (Record::snapshot_key(), record));
        let replica = Replica::restore(params, snapshot.into_iter());
        self.host = Some(Host::start(replica, self.now, |effect| effects.push(effect)));
        self.release(effects);
        while let Ok(input) = inputs.recv() {
            self.now = self.now + Duration::from_secs(2);
            match input {
                DriverInput::Block(block) => self.receive(block),
                DriverInput::BlocksDuringFlush(blocks) => self.late_blocks.push_back(blocks),
                DriverInput::Mine => {
                    self.draws += 1;
                    self.step(Command::Mined {
                        job: self.job,
                        seen: Solution::Declared { draw: self.draws },
                    });
                }
                DriverInput::Request(request) => self.on_request(request),
                DriverInput::Stop => return,
            }
        }
    }

    fn receive(&mut self, block: Block) {
        let id = block.id().0;
        self.step(Command::Gossip { id, from: PeerId(9), item: GossipItem::Block(block) });
    }

    fn on_request(&mut self, request: DriverRequest) {
        match request {
            DriverRequest::Discovery(_) => panic!("this peer takes part in no overlay"),
            DriverRequest::Drain(_) => {} // It mines only when a test says so.
            DriverRequest::Flush(reply) => {
                self.disk.is_behind.store(!self.late_blocks.is_empty(), Ordering::Relaxed);
                for block in self.late_blocks.pop_front().unwrap_or_default() {
                    self.receive(block);
                }
                reply.send(()).expect("the caller waits");
            }
            DriverRequest::Play(_) => panic!("this chain is not for play"),
            DriverRequest::Query(question) => {
                let host = self.host.as_ref().expect("`run` has started the host");
                question(&View::full(host.protocol(), host.counters(), &self.node));
            }
            DriverRequest::Reconfigure { .. } => panic!("this peer has no files"),
            DriverRequest::SetFaults { faults, mining_paused, reply } => {
                self.node.faults = *faults;
                self.node.mining_paused = mining_paused;
                reply.send(()).expect("the caller waits");
            }
            DriverRequest::Submit { tx, reply } => {
                // The time is a unique ticket, because it advances with each transaction.
                let ticket = self.now.0;
                self.now.0 += 1;
                let replica = self.host.as_ref().expect("`run` has started the host").protocol();
                self.submits.insert(ticket, (reply, Acknowledged::is_known(replica, &tx.id())));
                self.step(Command::Submit { ticket, tx });
            }
        }
    }

    fn step(&mut self, command: Command) {
        let mut effects = Vec::new();
        let host = self.host.as_mut().expect("`run` has started the host");
        host.step(self.now, Input::Command(command), |effect| effects.push(effect));
        self.release(effects);
    }

    fn release(&mut self, effects: Vec<Effect<Replica>>) {
        for effect in effects {
            match effect {
                Effect::Persist { key, record } => self.disk.put(key, record),
                Effect::Forget(key) => {
                    self.disk
                        .records
                        .lock()
                        .expect("no test panics while it holds the lock")
                        .remove(&key);
                }
                Effect::Emit(event) => self.on_event(event),
                _ => {}
            }
        }
    }

    fn on_event(&mut self, event: Event) {
        match event {
            Event::Conflict(conflict) => {
                self.handle.publish(ApiEvent::Conflict(views::conflict(&conflict)))
            }
            Event::Load(key) => {
                let record = self.disk.get(key);
                self.step(Command::Loaded { key, record });
            }
            Event::Mine(Some(job)) => self.job = job.id,
            Event::Pooled(id) => self.handle.publish(ApiEvent::Transaction { id }),
            Event::Submitted { ticket, result } => {
                let (reply, is_known) =
                    self.submits.remove(&ticket).expect("each submit is answered once");
                reply
                    .send(result.map(|id| Acknowledged { id, is_known }))
                    .expect("the caller waits");
            }
            Event::Tip { tip, height, depth } => {
                self.handle.publish(ApiEvent::Tip { id: tip, height, reorg_depth: depth });
            }
            _ => {}
        }
    }
}

/// Limits that keep few blocks in memory, so that tests read the disk.
fn limits() -> Limits {
    Limits { bodies_max: 2, ..Limits::default() }
}

/// A node without a network, and its API.
pub(super) struct Node {
    pub(super) handle: NodeHandle,
    app: Router,
    disk: Arc<Disk>,
    inputs: Sender<DriverInput>,
    /// The API stops when this is dropped.
    _stop: watch::Sender<bool>,
    thread: Option<JoinHandle<()>>,
}

impl Node {
    pub(super) fn start() -> Self {
        Self::start_as(node_info())
    }

    pub(super) fn start_as(node: NodeInfo) -> Self {
        let (inputs, inbox) = channel();
        let disk = Arc::new(Disk::default());
        let sender = inputs.clone();
        let send = move |request| sender.send(DriverInput::Request(request)).map_err(|_| Stopped);
        let handle = NodeHandle::new(send, disk.clone());
        let driver = TestDriver {
            host: None,
            disk: Arc::clone(&disk),
            handle: handle.clone(),
            node,
            now: Time::ZERO,
            job: 0,
            draws: 0,
            late_blocks: VecDeque::new(),
            submits: BTreeMap::new(),
        };
        let thread = std::thread::spawn(move || driver.run(&inbox));
        let (app, stop) = app(handle.clone());
        Self { handle, app, disk, inputs, _stop: stop, thread: Some(thread) }
    }

    /// Mines one block on the tip.
    pub(super) async fn mine(&self) -> BlockId {
        self.inputs.send(DriverInput::Mine).expect("the driver runs");
        self.handle.query(|view| view.tip()).await.expect("the driver runs")
    }

    /// Receives a block from a neighbour.
    pub(super) async fn receive(&self, block: Block) {
        self.inputs.send(DriverInput::Block(block)).expect("the driver runs");
        self.handle.query(|_| ()).await.expect("the driver runs");
    }

    /// Receives blocks during a flush, which therefore leaves the disk behind. Each call is for one
    /// more flush.
    pub(super) fn receive_during_flush(&self, blocks: Vec<Block>) {
        self.inputs.send(DriverInput::BlocksDuringFlush(blocks)).expect("the driver runs");
    }

    /// Hides what is stored of blocks until the next flush, as if it were still being written.
    pub(super) fn delay_disk(&self) {
        self.disk.is_behind.store(true, Ordering::Relaxed);
    }

    /// Deletes the body and the undo data of a block from the disk.
    pub(super) fn prune(&self, id: BlockId) {
        let mut records = self.disk.records.lock().expect("no test panics while it holds the lock");
        records.remove(&Record::body_key(id));
        records.remove(&Record::undo_key(id));
    }

    /// Stops the protocol thread but not the API.
    pub(super) fn stop_driver(&mut self) {
        let _ = self.inputs.send(DriverInput::Stop);
        if let Some(thread) = self.thread.take() {
            thread.join().expect("the driver does not panic");
        }
    }

    pub(super) async fn get(&self, path: &str) -> (StatusCode, Value) {
        let (status, _, body) = call(&self.app, "GET", path, Body::empty(), &[]).await;
        (status, body)
    }

    /// A `GET` that must succeed.
    pub(super) async fn read<T: DeserializeOwned>(&self, path: &str) -> T {
        let (status, body) = self.get(path).await;
        assert_eq!(status, StatusCode::OK, "{path}: {body}");
        serde_json::from_value(body).expect("the answer has the expected type")
    }

    /// A request with a JSON body.
    pub(super) async fn send(&self, method: &str, path: &str, body: &Value) -> (StatusCode, Value) {
        let json = [(header::CONTENT_TYPE.as_str(), "application/json")];
        let (status, _, body) =
            call(&self.app, method, path, Body::from(body.to_string()), &json).await;
        (status, body)
    }

    /// Submits a transaction.
    pub(super) async fn submit(&self, tx: &Tx) -> (StatusCode, Value) {
        self.send("POST", "/v1/transactions", &submit_body(tx)).await
    }

    /// A request with any method, body and headers.
    pub(super) async fn raw(
        &self,
        method: &str,
        path: &str,
        body: impl Into<Body>,
        headers: &[(&str, &str)],
    ) -> (StatusCode, HeaderMap, Value) {
        call(&self.app, method, path, body.into(), headers).await
    }

    /// A `GET` whose answer is returned before its body has been read.
    pub(super) async fn response(&self, path: &str) -> Response {
        self.response_with(path, &[]).await
    }

    pub(super) async fn response_with(&self, path: &str, headers: &[(&str, &str)]) -> Response {
        let request = headers
            .iter()
            .fold(Request::get(path), |request, (name, value)| request.header(*name, *value));
        let request = request.body(Body::empty()).expect("a request");
        self.app.clone().oneshot(request).await.expect("the router always answers")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.stop_driver();
    }
}

/// The router of the API for `handle`. The API stops when the returned sender is dropped.
pub(super) fn app(handle: NodeHandle) -> (Router, watch::Sender<bool>) {
    let (stop, stopped) = watch::channel(false);
    (router(routes(), handle, Registry::default(), stopped), stop)
}

pub(super) async fn call(
    app: &Router,
    method: &str,
    path: &str,
    body: Body,
    headers: &[(&str, &str)],
) -> (StatusCode, HeaderMap, Value) {
    let request = Request::builder().method(method).uri(path);
    let request =
        headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    let request = request.body(body).expect("a request");
    let response = app.clone().oneshot(request).await.expect("the router always answers");
    let status = response.status();
    let headers = response.headers().clone();
    let bytes = axum::body::to_bytes(response.into_body(), usize::MAX).await.expect("a whole body");
    let body = serde_json::from_slice(&bytes)
        .unwrap_or_else(|_| Value::String(String::from_utf8_lossy(&bytes).into_owned()));
    (status, headers, body)
}

/// Checks the format of an error's body and returns the error's code.
pub(super) fn code(body: &Value) -> &str {
    let error =
        body["error"].as_object().unwrap_or_else(|| panic!("expected an error, got {body}"));
    assert!(
        error.keys().all(|key| ["code", "hint", "message"].contains(&key.as_str())),
        "unknown field in {body}"
    );
    assert!(
        error["message"].as_str().is_some_and(|message| !message.is_empty()),
        "no message in {body}"
    );
    error["code"].as_str().expect("a code")
}
