//! The latest blocks of each main chain, and single blocks of any branch.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use futures::{FutureExt as _, TryFutureExt as _};
use serde::Serialize;
use synod_ledger::{BlockId, Height};
use synod_machine::Bytes;
use synod_node::api::client::ClientError;
use synod_node::api::types::{
    BlockInfo, BlockQuery, BlockRef, ChainQuery, ForkInfo, HeaderInfo, NodeStatus, Validity,
};

use crate::explorer::Explorer;
use crate::explorer::poll::{Groups, Reason};
use crate::explorer::rows::{BlockName, BlockRow, Owner, PAGE_ROWS, Page, TransactionRow};
use crate::query::reach::ReachablePeer;

#[derive(Serialize)]
pub(super) struct Overview {
    wallets: Vec<Owner>,
    groups: Groups<MainChain>,
    splits: Vec<Split>,
}

/// Where the chains of two nodes part.
#[derive(Serialize)]
struct Split {
    nodes: [String; 2],
    /// The last block that both have.
    common: BlockName,
}

#[derive(Clone, PartialEq, Serialize)]
struct MainChain {
    tip: BlockName,
    /// The page's blocks. Empty if no node with this tip can list them.
    blocks: Vec<BlockRow>,
    next: Option<Height>,
}

#[derive(Serialize)]
pub(super) struct BlockReport {
    header: Option<Header>,
    block: Option<Block>,
    groups: Groups<Standing>,
}

/// The data about a block that even light clients and pruned nodes have.
#[derive(Serialize)]
struct Header {
    id: BlockId,
    height: Height,
    parent: BlockId,
    time_unix_ms: u64,
    root: Bytes<32>,
    validity: Validity,
    is_validated: bool,
    children: BTreeSet<BlockId>,
    siblings: BTreeSet<BlockId>,
    fork: Option<Fork>,
}

#[derive(Serialize)]
struct Block {
    #[serde(flatten)]
    row: BlockRow,
    coinbase: TransactionRow,
    transactions: Page<TransactionRow>,
    slashed: Vec<Owner>,
}

/// Why a stale block's branch loses at a node.
#[derive(Serialize)]
pub(super) struct Fork {
    node: String,
    engine: String,
    #[serde(flatten)]
    info: ForkInfo,
}

/// What a node says of a block.
#[derive(Serialize)]
struct Standing {
    status: Status,
    confirmations: u64,
    instead: Option<BlockId>,
}

#[derive(PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Status {
    Final,
    Invalid,
    Main,
    Stale,
    Unknown,
}

/// Each node's headers.
type Headers<'a> = Vec<(&'a ReachablePeer, Vec<HeaderInfo>)>;

impl Explorer {
    pub(super) async fn overview(&self, before: Option<Height>) -> Overview {
        let mut by_tip: BTreeMap<BlockName, Vec<&ReachablePeer>> = BTreeMap::new();
        for peer in self.poll.all() {
            let tip = BlockName { height: peer.status.height, id: peer.status.tip };
            by_tip.entry(tip).or_default().push(peer);
        }
        let firsts = Vec::from_iter(by_tip.values().map(|peers| peers[0]));
        let mut splits = Vec::new();
        if let Some((highest, others)) = firsts.split_last() {
            let found = join_all(others.iter().map(|other| self.split(other, highest))).await;
            splits.extend(found.into_iter().flatten());
        }
        let mut requests = Vec::new();
        for (tip, peers) in by_tip {
            requests.push(self.main_chain(tip, peers, before));
        }
        let chains = join_all(requests).await;
        let mut groups = Groups::new();
        for peer in self.poll.all() {
            if let Some(chain) = chains.iter().find(|chain| chain.tip.id == peer.status.tip) {
                groups.add(peer, chain.clone());
            }
        }
        Overview { wallets: self.names.wallets(), groups, splits }
    }

    /// Bisects the main chains of two nodes. `None` if the `lower` one is only behind, or if a node
    /// does not answer.
    async fn split(&self, lower: &ReachablePeer, higher: &ReachablePeer) -> Option<Split> {
        let mut differing = lower.status.height.0;
        if self.id_at(higher, differing).await? == lower.status.tip {
            return None;
        }
        let mut common =
            BlockName { height: Height::GENESIS, id: lower.status.chain.genesis_block };
        while common.height.0 + 1 < differing {
            let middle = common.height.0.midpoint(differing);
            let id = self.id_at(lower, middle).await?;
            if id == self.id_at(higher, middle).await? {
                common = BlockName { height: Height(middle), id };
            } else {
                differing = middle;
            }
        }
        Some(Split { nodes: [lower, higher].map(|peer| peer.name.clone()), common })
    }

    /// The block of a node's main chain at a height.
    async fn id_at(&self, peer: &ReachablePeer, height: u64) -> Option<BlockId> {
        let request = peer.client.headers(BlockRef::Height(Height(height))).err_into().boxed();
        let headers = self.poll.ask(peer, request).await?;
        headers.iter().find(|header| header.active).map(|header| header.id)
    }

    /// Nodes with the same tip have the same chain, so only one of `peers` reads its blocks.
    async fn main_chain(
        &self,
        tip: BlockName,
        mut peers: Vec<&ReachablePeer>,
        before: Option<Height>,
    ) -> MainChain {
        let end = tip.height.0.saturating_add(1);
        let before = before.map_or(end, |before| before.0.min(end));
        peers.retain(|peer| !peer.status.light);
        for peer in peers {
            let query = ChainQuery { before: Some(before), limit: Some(PAGE_ROWS) };
            let request = peer.client.chain(query).err_into().boxed();
            let Some(blocks) = self.poll.ask(peer, request).await else { continue };
            let blocks = Vec::from_iter(blocks.iter().map(|block| self.names.block_row(block)));
            let next = blocks.last().map(|block| block.height).filter(|height| height.0 > 0);
            return MainChain { tip, blocks, next };
        }
        MainChain { tip, blocks: Vec::new(), next: None }
    }

    pub(super) async fn block(&self, id: BlockId, skip: u32) -> BlockReport {
        let mut headers = self.headers(BlockRef::Id(id)).await;
        // Ask again by height, so that a node that has never seen the block reports what it has
        // instead.
        let height = headers.iter().find_map(|(_, headers)| Some(headers.first()?.height));
        if let Some(height) = height {
            headers = self.headers(BlockRef::Height(height)).await;
        }
        let mut groups = Groups::new();
        let mut holders = Vec::new();
        for (peer, headers) in &headers {
            groups.merge(peer, Standing::of(id, headers), Standing::absorb);
            let header = headers.iter().find(|header| header.id == id);
            holders.extend(header.filter(|_| !peer.status.light).map(|header| (*peer, header)));
        }
        // Prefer nodes that have applied the block, because they also know the amounts of its
        // inputs.
        holders.sort_by_key(|(_, it)| (!it.active, it.status != NodeStatus::Valid));
        let header = Header::of(id, &headers);
        for (peer, _) in holders {
            if let Some(Some(body)) = self.poll.ask(peer, body(peer, id, skip).boxed()).await {
                let block = Some(self.describe_block(&body, skip));
                return BlockReport { header, block, groups };
            }
        }
        BlockReport { header, block: None, groups }
    }

    pub(super) async fn headers(&self, block: BlockRef) -> Headers<'_> {
        let peers = self.poll.all();
        self.poll.ask_each(peers, |peer| peer.client.headers(block).err_into().boxed()).await
    }

    fn describe_block(&self, body: &BlockInfo, skip: u32) -> Block {
        let names = &self.names;
        let rows = (body.transactions.iter())
            .map(|tx| names.transaction_row(tx.id, &tx.payment.inputs, &tx.payment.outputs));
        Block {
            row: names.block_row(&body.summary),
            coinbase: names.transaction_row(body.coinbase.id, &[], &body.coinbase.outputs),
            transactions: Page::new(rows, skip, body.summary.payments),
            slashed: body.evidence.iter().map(|evidence| names.owner(evidence.owner)).collect(),
        }
    }
}

impl Header {
    fn of(id: BlockId, at_height: &Headers<'_>) -> Option<Self> {
        let (copies, siblings): (Vec<_>, Vec<_>) =
            at_height.iter().flat_map(|(_, headers)| headers).partition(|it| it.id == id);
        let header = copies.iter().min_by_key(|it| (it.status != NodeStatus::Valid, !it.active))?;
        Some(Self {
            id,
            height: header.height,
            parent: header.parent,
            time_unix_ms: header.time_unix_ms,
            root: header.root,
            validity: header.validity.clone(),
            is_validated: header.status == NodeStatus::Valid,
            children: copies
                .iter()
                .flat_map(|copy| &copy.children)
                .copied()
                .collect::<BTreeSet<_>>(),
            siblings: siblings.iter().map(|sibling| sibling.id).collect(),
            fork: Fork::of(id, at_height),
        })
    }
}

impl Fork {
    /// The fork as reported by the node that knows the most blocks of the branch. On a tie, the
    /// first such node is used.
    pub(super) fn of(id: BlockId, headers: &Headers<'_>) -> Option<Self> {
        let forks = headers.iter().filter_map(|(peer, headers)| {
            let header = headers.iter().find(|header| header.id == id)?;
            let engine = header.validity.engine.clone();
            Some(Self { node: peer.name.clone(), engine, info: header.fork? })
        });
        forks.rev().max_by_key(|fork| fork.info.blocks)
    }
}

/// A block with one page of its transactions, or `None` if the node has only the header.
async fn body(peer: &ReachablePeer, id: BlockId, skip: u32) -> Result<Option<BlockInfo>, Reason> {
    let query = BlockQuery { skip: Some(skip), limit: Some(PAGE_ROWS) };
    match peer.client.block_page(BlockRef::Id(id), query).await {
        Err(ClientError::Api(error)) if error.status == 404 => Ok(None),
        body => Ok(Some(body?)),
    }
}

impl Standing {
    /// The status of block `id` at a node, given all of the node's `headers` at that height.
    fn of(id: BlockId, headers: &[HeaderInfo]) -> Self {
        let instead = headers.iter().find(|it| it.active && it.id != id).map(|it| it.id);
        let header = headers.iter().find(|header| header.id == id);
        let status = match header {
            Some(header) if header.is_final => Status::Final,
            Some(header) if header.active => Status::Main,
            Some(header) if header.status == NodeStatus::Invalid => Status::Invalid,
            Some(header) if header.status == NodeStatus::Valid || instead.is_some() => {
                Status::Stale
            }
            // A node that is catching up has headers that it has not validated yet.
            Some(_) | None => Status::Unknown,
        };
        Self { status, confirmations: header.map_or(0, |header| header.confirmations), instead }
    }

    /// Merges `other` into this answer if the two agree, and returns whether they do. The number of
    /// confirmations may differ, because a node may be some blocks ahead.
    fn absorb(&mut self, other: &Self) -> bool {
        let agrees = self.status == other.status && self.instead == other.instead;
        if agrees {
            self.confirmations = self.confirmations.min(other.confirmations);
        }
        agrees
    }
}
