//! Drains a node: it takes nothing new that would be lost if it left its network.
//!
//! A drain lasts as long as the connection that has asked for it. So a command that is killed
//! leaves no node drained, and one that is slow is never overtaken by a time limit.

use axum::http::StatusCode;
use axum::response::Response;
use futures::future::BoxFuture;
use futures::stream;
use synod_ledger::{Height, Tx};
use synod_machine::wire;

use super::client::ErrorCode;
use super::error::Failure;
use super::types::{DrainInfo, DrainQuery};
use super::{Api, events, views};
use crate::handle::{ChainView, View};

/// Drains the node, and waits for the admitted requests. The drain ends with the response.
pub async fn begin(api: Api) -> Result<Response, Failure> {
    let mut gate = api.gate.subscribe();
    let drain = Drain::new(api);
    gate.wait_for(|gate| gate.admitted == 0).await.expect("the drain has a sender");
    // The driver takes requests in order, so it has stopped its miner when it answers.
    drain.0.handle.query(|_| ()).await?;
    Ok(events::respond(stream::unfold(drain, |mut drain| async move {
        // An error also means that the server stops.
        let _ = drain.0.stop.wait_for(|&stop| stop).await;
        None
    })))
}

/// The node's tip and pending transactions at one moment.
pub fn info(api: &Api, query: DrainQuery) -> BoxFuture<'_, Result<DrainInfo, Failure>> {
    let read_view = move |view: &View<'_>| match view.chain_view {
        ChainView::Full(_) if !view.settled => Err(Failure::unsettled()),
        ChainView::Full(full) => {
            let txs = query.transactions.then(|| full.recent.open_transactions());
            Ok((view.tip(), view.height(), txs))
        }
        ChainView::Light(light) => {
            let txs = query.transactions.then(|| light.relayed_transactions());
            Ok((view.chain.id(), Height::GENESIS, txs))
        }
    };
    Box::pin(async move {
        let (tip, height, txs) = api.handle.query(read_view).await??;
        // A block is connected before it is on disk, from where other nodes fetch it.
        api.handle.flush().await?;
        let encode = |tx: &Tx| const_hex::encode(wire::encode(tx));
        let list = move || Ok(txs.iter().flatten().map(encode).collect());
        let transactions = api.read(list).await?;
        let mut files = Vec::new();
        if query.transactions {
            let archive = api.handle.archive();
            files =
                api.read(move || Ok(archive.files()?.iter().map(views::item).collect())).await?;
        }
        Ok(DrainInfo { tip, height, transactions, files })
    })
}

impl Api {
    /// Whether the node is drained.
    pub fn is_drained(&self) -> bool {
        self.gate.borrow().drains > 0
    }

    /// Admits a request that gives the node something to keep, unless the node is drained.
    pub fn admit(&self) -> Result<Admission<'_>, Failure> {
        let is_admitted = self.gate.send_if_modified(|gate| {
            let is_open = gate.drains == 0;
            // Rust 1.95 and 1.96 can miscompile the addition of a converted `bool`.
            if is_open {
                gate.admitted += 1;
            }
            is_open
        });
        if is_admitted {
            return Ok(Admission(self));
        }
        let message = "the node is leaving its network";
        Err(Failure::new(StatusCode::SERVICE_UNAVAILABLE, ErrorCode::Stopping.name(), message)
            .hint("ask another node"))
    }
}

/// An admitted request. A drain waits until this is dropped.
#[must_use]
pub struct Admission<'a>(&'a Api);

impl Drop for Admission<'_> {
    fn drop(&mut self) {
        self.0.gate.send_modify(|gate| gate.admitted -= 1);
    }
}

/// The numbers of open requests on both sides of the gate.
#[derive(Default)]
pub(super) struct Gate {
    admitted: usize,
    drains: usize,
}

/// One caller's drain. The driver is told under the gate's lock, so that both agree.
struct Drain(Api);

impl Drain {
    fn new(api: Api) -> Self {
        api.gate.send_modify(|gate| {
            gate.drains += 1;
            api.handle.set_drained(true);
        });
        Self(api)
    }
}

impl Drop for Drain {
    fn drop(&mut self) {
        // A server that stops still answers the requests that are on their way.
        if *self.0.stop.borrow() {
            return;
        }
        self.0.gate.send_modify(|gate| {
            gate.drains -= 1;
            self.0.handle.set_drained(gate.drains > 0);
        });
    }
}
