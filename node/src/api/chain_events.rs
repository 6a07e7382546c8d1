//! `GET /v1/events?after=…`: the blocks that have joined or left the main chain since another one
//! was its last.
//!
//! A reader names the last block that it knows. The events lead from there to the present tip:
//! first the blocks that the chain has left, newest first, then those that have taken their place.
//! The id of each event is the chain's last block after it. So a reader that was interrupted can go
//! on from there, also if the node has restarted, and at another peer that has this block.
//!
//! A devnet can return to a snapshot, which its reader does not notice: the peer then
//! knows the later blocks only from files in its data folder, and takes them back first
//! ([`DROPPED`]).

use std::collections::VecDeque;
use std::convert::Infallible;

use axum::response::sse::Event;
use futures::stream::{self, Stream};
use synod_ledger::{Address, Block, BlockId, BlockNode, Tx, TxId};
use synod_machine::wire;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::watch;

use super::Api;
use super::error::Failure;
use super::lookup::BlockPosition;
use super::types::{ApiEvent, BlockRef, ChainEvent, ChangedBlock};
use crate::handle::{ChainView, View};

/// A block that joins or leaves the main chain.
#[derive(Clone, Debug)]
struct Step {
    joins: bool,
    block: BlockPosition,
    /// The chain's last block afterwards.
    tip: BlockId,
}

/// What a reader gets next.
struct Reader {
    api: Api,
    /// The last block that the reader knows.
    last: BlockId,
    /// Only transactions of this address are listed.
    address: Option<Address>,
    /// Blocks that a return to a snapshot has dropped, the last of the chain first.
    dropped: VecDeque<Block>,
    /// The next steps.
    steps: VecDeque<Step>,
    events: Receiver<ApiEvent>,
    stop: watch::Receiver<bool>,
}

/// The events after the block `after`, or after the present tip.
pub(super) async fn stream(
    api: Api,
    after: Option<BlockRef>,
    address: Option<Address>,
) -> Result<impl Stream<Item = Result<Event, Infallible>>, Failure> {
    // Subscribed before the first look at the chain, so that no new block is missed.
    let events = api.handle.subscribe();
    let stop = api.stop.clone();
    let dropped = find_dropped(&api, after).await?;
    let after = dropped.back().map(|block| BlockRef::Id(block.header().parent)).or(after);
    let find = move |view: &View<'_>| match (&view.chain_view, after) {
        (ChainView::Light(_), _) => Err(Failure::light("the contents of blocks")),
        (ChainView::Full(_), None) => Ok(view.tip()),
        (ChainView::Full(_), Some(after)) => BlockPosition::find(view, after)
            .map(|block| block.id)
            .ok_or_else(|| Failure::unknown_block(after)),
    };
    let last = api.handle.query(find).await??;
    let mut reader = Reader { api, last, address, dropped, steps: VecDeque::new(), events, stop };
    // A pruned block is an error that the reader can understand only before the stream begins.
    if reader.find_steps().await
        && let Some(Step { block, .. }) = reader.steps.front()
        && block.load(&reader.api).await?.is_none()
    {
        // Of a branch that was never its own, a node may only have the headers.
        return Err(match block.confirmations {
            0 => Failure::unknown_block(BlockRef::Id(block.id)),
            _ => block.missing(Failure::unsettled),
        });
    }
    Ok(stream::unfold(reader, |mut reader| async move {
        let event = reader.next().await?;
        let id = reader.last.to_string();
        let data = serde_json::to_string(&event).expect("events can be serialised");
        Some((Ok(Event::default().event(event.name()).id(id).data(data)), reader))
    }))
}

impl Reader {
    /// The next event, or `None` at the end: the node stops, or a block was pruned. The reader
    /// learns which when it goes on.
    async fn next(&mut self) -> Option<ChainEvent> {
        if let Some(block) = self.dropped.pop_front() {
            self.last = block.header().parent;
            return Some(ChainEvent::Disconnected(self.describe(&block)));
        }
        loop {
            if let Some(Step { joins, block: position, tip }) = self.steps.pop_front() {
                let block = position.load(&self.api).await.ok()??;
                self.last = tip;
                let changed = self.describe(&block);
                return Some(if joins {
                    ChainEvent::Connected(changed)
                } else {
                    ChainEvent::Disconnected(changed)
                });
            }
            if !self.find_steps().await {
                return None;
            }
            if self.steps.is_empty() && !self.wait_for_tip().await {
                return None;
            }
        }
    }

    /// Looks up the next steps. Returns false if the node stops.
    async fn find_steps(&mut self) -> bool {
        let last = self.last;
        let Ok(steps) = self.api.handle.query(move |view| steps(view, last)).await else {
            return false;
        };
        self.steps = steps;
        true
    }

    /// Returns false if the node stops.
    async fn wait_for_tip(&mut self) -> bool {
        loop {
            tokio::select! {
                event = self.events.recv() => match event {
                    Ok(ApiEvent::Tip { .. }) | Err(RecvError::Lagged(_)) => return true,
                    Ok(_) => {}
                    Err(RecvError::Closed) => return false,
                },
                _ = self.stop.wait_for(|&stop| stop) => return false,
            }
        }
    }

    fn describe(&self, block: &Block) -> ChangedBlock {
        let concerns = |tx: &&Tx| {
            self.address.is_none_or(|address| {
                tx.outputs.iter().any(|output| output.to == address)
                    || tx.inputs.iter().any(|input| input.key.address() == address)
            })
        };
        let coinbase = block.coinbase();
        let is_paid = |address| coinbase.outputs.iter().any(|output| output.to == address);
        let coinbase = self.address.is_none_or(is_paid).then(|| coinbase.id());
        let payments = block.payments().iter().filter(concerns).map(Tx::id);
        let transactions: Vec<TxId> = coinbase.into_iter().chain(payments).collect();
        ChangedBlock {
            id: block.id(),
            height: block.header().height,
            parent: block.header().parent,
            transactions,
        }
    }
}

/// The blocks from `after` down to one that the node knows, if a return to a snapshot has dropped
/// them.
async fn find_dropped(api: &Api, after: Option<BlockRef>) -> Result<VecDeque<Block>, Failure> {
    let mut dropped = VecDeque::new();
    let mut next = after;
    let Some(folder) = api.handle.archive().folder().map(|folder| folder.join(DROPPED)) else {
        return Ok(dropped);
    };
    while let Some(BlockRef::Id(id)) = next
        && !api.handle.query(move |view| view.tree.contains(&id)).await?
    {
        let path = folder.join(id.to_string());
        let read = move || {
            Ok(std::fs::read(path).ok().and_then(|bytes| wire::decode::<Block>(&bytes).ok()))
        };
        // A damaged file may hold another block, whose parents could lead in a circle.
        let Some(block) = api.read(read).await?.filter(|block| block.id() == id) else {
            return Ok(VecDeque::new()); // The block is unknown.
        };
        next = Some(BlockRef::Id(block.header().parent));
        dropped.push_back(block);
    }
    Ok(dropped)
}

/// The first steps from the block `last` to the tip.
fn steps(view: &View<'_>, last: BlockId) -> VecDeque<Step> {
    let mut steps = VecDeque::new();
    let ChainView::Full(full) = &view.chain_view else { return steps };
    if full.is_loading {
        return steps; // The blocks up to the tip are not connected yet.
    }
    let mut node = view.tree.get(&last);
    while let Some(current) = node.filter(|node| node.id() != view.tip() && steps.len() < STEPS_MAX)
    {
        let at =
            |height| view.tree.ancestor(&view.tip(), height).filter(|_| height <= view.height());
        let is_active = at(current.height()).is_some_and(|node| node.id() == current.id());
        node = if is_active {
            at(current.height().next())
        } else {
            view.tree.get(&current.header().parent)
        };
        let (Some(tip), changed) =
            (node.map(BlockNode::id), if is_active { node } else { Some(current) })
        else {
            break;
        };
        let Some(block) = changed.and_then(|changed| BlockPosition::by_id(view, changed.id()))
        else {
            break;
        };
        steps.push_back(Step { joins: is_active, block, tip });
    }
    steps
}

/// The folder in a node's data folder with the blocks that returns to snapshots have dropped, each
/// under its id.
pub const DROPPED: &str = "dropped";
/// The number of steps that are looked up at once.
const STEPS_MAX: usize = 64;
