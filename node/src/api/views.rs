//! Converts the node's and the ledger's values to the API's JSON types, without I/O.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use synod_consensus::engine::{EngineState, ValidatorId};
use synod_consensus::{AcceptedReply, Chain, SafetyViolation};
use synod_dht::search::Item;
use synod_ledger::{
    Amount, Block, BlockId, BlockNode, BlockStatus, BlockTree, Coinbase, Conflict, Evidence,
    Genesis, Header, Height, Mempool, OutPoint, Output, Seal, SharedHeader, Signature, Tx, TxInput,
    Undo,
};

use super::eras;
use super::lookup::BlockPosition;
use super::types::{
    BlockIds, BlockInfo, BlockQuery, BlockSummary, BlockTransaction, CertifiedBlock, ChainInfo,
    CoinRef, CoinbaseInfo, ConflictInfo, ConnectedPeer, Direction, EngineInfo, EvidenceInfo,
    FinalBlock, InputInfo, ItemInfo, MempoolEntry, MempoolInfo, MempoolPage, MempoolSize,
    NodeStatus, OutputInfo, PaymentInfo, RepliesInfo, RoundInfo, SealInfo, SealKind, StakeHeader,
    Status, TreeNode, ViolationInfo, VoteInfo,
};
use crate::handle::{ChainView, FullChainView, PeerInfo, View};

/// Describes an item.
pub fn item(item: &Item) -> ItemInfo {
    let keywords = item.keywords.iter().collect::<Vec<_>>().join(" ");
    ItemInfo { hash: item.hash, name: item.name.as_str().to_owned(), keywords, bytes: item.bytes }
}

/// Describes the node.
pub fn status(view: &View<'_>) -> Status {
    let node = view.node;
    let tip = view.tip();
    let height = view.height();
    let (mempool, supply) = match &view.chain_view {
        ChainView::Full(full) => {
            (mempool_size(full.mempool), (!full.is_loading).then(|| full.state.supply()))
        }
        ChainView::Light(_) => (MempoolSize { payments: 0, bytes: 0, conflicts: 0 }, None),
    };
    let tip_node = view.tree.get(&tip).expect("the tip is in the tree");
    Status {
        name: node.name.clone(),
        peer_id: node.peer_id.clone(),
        listen: node.listen.clone(),
        chain: chain_info(view.chain),
        era: eras::current(view.chain),
        height,
        tip,
        work: format!("{:x}", tip_node.weight()),
        last_final: view
            .last_final()
            .map(|last| FinalBlock { id: last.id(), height: last.height() }),
        engine: view.engine.map(|state| engine_info(view.chain, state)),
        settled: view.settled,
        syncing: view.best_header_height(),
        peers: node.link_count(),
        mempool,
        supply,
        supply_scheduled: eras::scheduled_supply(view.chain, tip_node.header()),
        hash_rate: node.hash_rate,
        hashes_total: node.hashes_total,
        drained: false, // The route knows that.
        mints_for: node.mints_for,
        block_time_ms: view.chain.genesis().engine.block_time_ms().unwrap_or_default(),
        time_unix_ms: SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, to_millis),
        uptime_ms: to_millis(node.started.elapsed()),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        refused: node.refused.clone(),
        adversary: node.adversary.clone(),
        light: matches!(view.chain_view, ChainView::Light(_)),
        clock_wait: node.clock_wait,
        clock_lead_ms: node.clock_lead_ms,
        violation: view.violation.map(|found| violation(view.chain, view.tree, found)),
        commits: view.commits.clone(),
        waiting: view.waiting.and_then(|waiting| waiting()),
    }
}

fn engine_info(chain: &Chain, state: EngineState) -> EngineInfo {
    EngineInfo {
        role: state.role.name().to_owned(),
        round: state.round.map(|round| RoundInfo { name: round.name.into(), number: round.number }),
        leader: state.leader.map(|leader| validator_name(chain, leader)),
        payments: chain.payment_route().name().to_owned(),
    }
}

/// The name of a validator of the current era.
pub(crate) fn validator_name(chain: &Chain, validator: ValidatorId) -> String {
    let validators = chain.genesis().engine.validators();
    validators.get(usize::from(validator.0)).map(|it| it.name.clone()).unwrap_or_default()
}

fn mempool_size(mempool: &Mempool) -> MempoolSize {
    MempoolSize {
        payments: mempool.len() as u64,
        bytes: mempool.bytes() as u64,
        conflicts: mempool.conflicts().count() as u64,
    }
}

fn chain_info(chain: &Chain) -> ChainInfo {
    let genesis = chain.genesis();
    let rules = chain.rules();
    ChainInfo {
        name: genesis.name.clone(),
        id: rules.chain,
        genesis: genesis.digest(),
        genesis_block: chain.id(),
        engine: genesis.engine.as_str().to_owned(),
        fee_min: rules.params.fee_min,
        maturity: rules.params.maturity,
        transaction_bytes_max: synod_ledger::payment_bytes_max(chain.rules()) as u64,
        has_finality: chain.has_finality(),
    }
}

/// Describes the connected peers.
pub fn peers(view: &View<'_>) -> Vec<ConnectedPeer> {
    let peer = |peer: &PeerInfo| ConnectedPeer {
        peer_id: peer.peer_id.clone(),
        address: peer.address.clone(),
        direction: if peer.outbound { Direction::Outbound } else { Direction::Inbound },
        role: peer.role,
        height: peer.height,
        connected_ms: to_millis(peer.connected.elapsed()),
        agent: peer.agent.clone(),
        rtt_ms: peer.rtt.map(|rtt| rtt.as_secs_f64() * 1e3),
        sent_bytes: peer.sent_bytes,
        received_bytes: peer.received_bytes,
        dropped_frames: peer.dropped_frames,
    };
    view.node.peers.iter().map(peer).collect()
}

/// The blocks of all branches at the last `depth` heights, up to the best header's height, highest
/// first.
pub fn tree(view: &View<'_>, depth: u64) -> Vec<TreeNode> {
    let lowest = Height((view.best_header_height().0 + 1).saturating_sub(depth));
    let height_of = |id: &BlockId| view.tree.get(id).map(BlockNode::height);
    let active = ancestors_from(view, view.tip()).take_while(|id| height_of(id) >= Some(lowest));
    let active: BTreeSet<BlockId> = active.collect();
    let nodes_in_range =
        view.tree.iter().filter(|node| node.height() >= lowest).map(|node| TreeNode {
            id: node.id(),
            parent: node.header().parent,
            height: node.height(),
            status: node_status(node),
            active: active.contains(&node.id()),
            weight: format!("{:x}", node.weight()),
        });
    let mut nodes: Vec<TreeNode> = nodes_in_range.collect();
    nodes.sort_by_key(|node| (Reverse(node.height), Reverse(node.active), node.id));
    nodes
}

pub(super) const fn node_status(node: &BlockNode) -> NodeStatus {
    match node.status() {
        BlockStatus::Body => NodeStatus::Body,
        BlockStatus::Header => NodeStatus::Header,
        BlockStatus::Invalid => NodeStatus::Invalid,
        BlockStatus::Valid => NodeStatus::Valid,
    }
}

/// The blocks from `first` down to the genesis.
pub(super) fn ancestors_from<'a>(
    view: &'a View<'_>,
    first: BlockId,
) -> impl Iterator<Item = BlockId> + 'a {
    std::iter::successors(Some(first), |id| {
        let header = view.tree.get(id)?.header();
        (header.height > Height::GENESIS).then_some(header.parent)
    })
}

/// Describes a block without its transactions.
pub fn block_summary(chain: &Chain, block: &Block, position: &BlockPosition) -> BlockSummary {
    let genesis = chain.genesis();
    let header = block.header();
    // The first block of an era pays balances and stakes, not a miner.
    let reward = block.coinbase().outputs.first().filter(|_| header.seal != Seal::Genesis);
    let miner = reward.map(|output| output.to);
    let validators = genesis.engine_of(header.chain).validators();
    let maker = validators.iter().find(|validator| Some(validator.key.address()) == miner);
    BlockSummary {
        id: block.id(),
        height: header.height,
        parent: header.parent,
        time_unix_ms: genesis.time_unix_ms.saturating_add(header.time.as_millis()),
        era: genesis.era().map(|_| genesis.era_number_of(header.chain)),
        payments: block.payments().len() as u64,
        bytes: block.len() as u64,
        miner,
        maker: maker.map(|validator| validator.name.clone()),
        is_final: position.is_final,
        seal: seal(header),
    }
}

fn seal(header: &Header) -> SealInfo {
    let (kind, nonce) = match &header.seal {
        Seal::Agreed { .. } => (SealKind::Agreed, None),
        Seal::Declared { draw, .. } => (SealKind::Declared, Some(*draw)),
        Seal::Genesis => (SealKind::Genesis, None),
        Seal::Other { .. } => (SealKind::Other, None),
        Seal::Stake { .. } => (SealKind::Stake, None),
        Seal::Work { nonce, .. } => (SealKind::Work, Some(*nonce)),
    };
    let target = header.seal.target().and_then(|target| target.to_target());
    let nonce_text = nonce.map(|nonce| nonce.to_string());
    SealInfo { kind, target: target.map(|target| format!("{target:064x}")), nonce, nonce_text }
}

/// Describes a block, with the transactions that `query` asks for.
pub fn block_info(
    chain: &Chain,
    block: &Block,
    undo: Option<&Undo>,
    position: &BlockPosition,
    query: BlockQuery,
) -> BlockInfo {
    let genesis = chain.genesis();
    let confirmations = position.confirmations;
    let skip = query.skip.unwrap_or_default() as usize;
    let limit = query.limit.unwrap_or(u32::MAX) as usize;
    let earlier_inputs = block.payments().iter().take(skip).map(|tx| tx.inputs.len()).sum();
    let spent = undo.into_iter().flat_map(|undo| undo.spent.iter().skip(earlier_inputs));
    let mut amounts = spent.map(|(_, coin)| coin.output.amount);
    let listed = (1..).zip(block.payments()).skip(skip).take(limit);
    let transactions = listed.map(|(index, tx)| BlockTransaction {
        id: tx.id(),
        index,
        bytes: tx.len() as u64,
        payment: payment(tx, amounts.by_ref()),
    });
    BlockInfo {
        summary: block_summary(chain, block, position),
        root: block.header().root,
        confirmations,
        active: confirmations > 0,
        coinbase: coinbase(block.coinbase()),
        transactions: transactions.collect(),
        evidence: block
            .evidence()
            .iter()
            .filter_map(|evidence| evidence_info(genesis, evidence))
            .collect(),
    }
}

/// Lists the ids of a block's transactions.
pub fn block_ids(block: &Block) -> BlockIds {
    let transactions = block.payments().iter().map(Tx::id).collect();
    BlockIds { id: block.id(), parent: block.header().parent, height: block.height(), transactions }
}

fn evidence_info(genesis: &Genesis, evidence: &Evidence) -> Option<EvidenceInfo> {
    let [first, second] = [&evidence.first, &evidence.second].map(|header| match header.seal {
        Seal::Stake { signature, .. } => Some(StakeHeader {
            id: header.id(),
            height: header.height,
            parent: header.parent,
            time_unix_ms: genesis.time_unix_ms.saturating_add(header.time.as_millis()),
            root: header.root,
            signature,
        }),
        Seal::Agreed { .. }
        | Seal::Declared { .. }
        | Seal::Genesis
        | Seal::Other { .. }
        | Seal::Work { .. } => None,
    });
    Some(EvidenceInfo { owner: evidence.key()?.address(), headers: vec![first?, second?] })
}

pub(super) fn coinbase(coinbase: &Coinbase) -> CoinbaseInfo {
    CoinbaseInfo {
        id: coinbase.id(),
        height: coinbase.height,
        extra: coinbase.extra,
        extra_text: coinbase.extra.to_string(),
        outputs: coinbase.outputs.iter().map(output).collect(),
    }
}

/// Describes a transaction. `amounts` has the amounts of the UTXOs that it spends, or nothing if
/// they are unknown.
pub(super) fn payment(tx: &Tx, mut amounts: impl Iterator<Item = Amount>) -> PaymentInfo {
    let inputs = tx.inputs.iter().map(|input| InputInfo {
        coin: coin_ref(&input.coin),
        key: input.key,
        signature: input.signature,
        address: Some(input.key.address()),
        amount: amounts.next(),
    });
    PaymentInfo { inputs: inputs.collect(), outputs: tx.outputs.iter().map(output).collect() }
}

fn output(output: &Output) -> OutputInfo {
    OutputInfo { amount: output.amount, to: output.to, kind: output.kind }
}

const fn coin_ref(coin: &OutPoint) -> CoinRef {
    CoinRef { tx: coin.tx, index: coin.index }
}

/// The amounts that a pending transaction spends.
pub(super) fn pending_amounts(full: &FullChainView<'_>, tx: &Tx) -> Option<Vec<Amount>> {
    let amount = |TxInput { coin, .. }: &TxInput| match full.mempool.get(&coin.tx) {
        Some(parent) => Some(parent.outputs.get(coin.index as usize)?.amount),
        None => Some(full.state.is_loaded(coin).then(|| full.state.coin(coin))??.output.amount),
    };
    tx.inputs.iter().map(amount).collect()
}

/// The fee of a transaction that spends these amounts.
pub(super) fn fee(tx: &Tx, spent: &[Amount]) -> Option<Amount> {
    let outputs_total = Amount::checked_sum(tx.outputs.iter().map(|output| output.amount))?;
    Amount::checked_sum(spent.iter().copied())?.checked_sub(outputs_total)
}

/// Describes the mempool, with at most `limit` transactions. The caller adds the
/// [double spends](super::lookup::double_spends).
pub fn mempool(
    full: &FullChainView<'_>,
    chain: &Chain,
    page: MempoolPage,
    limit: usize,
) -> MempoolInfo {
    let mempool = full.mempool;
    let skip = page.skip.unwrap_or_default() as usize;
    let content = |tx: &Tx| payment(tx, pending_amounts(full, tx).unwrap_or_default().into_iter());
    let entry = |tx: &Tx| MempoolEntry {
        id: tx.id(),
        fee: mempool.fee(&tx.id()).expect("transactions in the mempool have a fee"),
        bytes: tx.len() as u64,
        inputs: tx.inputs.len() as u64,
        outputs: tx.outputs.len() as u64,
        pinned: mempool.is_pinned(&tx.id()),
        payment: (page.content == Some(true)).then(|| content(tx)),
    };
    MempoolInfo {
        payments: mempool.len() as u64,
        bytes: mempool.bytes() as u64,
        fee_min: chain.rules().params.fee_min,
        entries: mempool.iter().skip(skip).take(limit).map(entry).collect(),
        conflicts: Vec::new(),
        conflicts_total: 0,
    }
}

/// Describes the matching replies of validators.
pub(super) fn replies(chain: &Chain, answer: &AcceptedReply) -> RepliesInfo {
    let validators = chain.genesis().engine.validators();
    let named = answer.validators.iter().filter_map(|index| validators.get(usize::from(index.0)));
    RepliesInfo {
        block: answer.block,
        height: answer.height,
        validators: named.map(|validator| validator.name.clone()).collect(),
    }
}

/// Describes two final blocks of one height.
pub(crate) fn violation(
    chain: &Chain,
    tree: &BlockTree,
    violation: &SafetyViolation,
) -> ViolationInfo {
    let block = |(header, proof): (&SharedHeader, Option<&SharedHeader>)| {
        let validators = chain.genesis().engine_of(header.chain).validators();
        let vote = |(index, signature): &(u8, Signature)| VoteInfo {
            validator: validators
                .get(usize::from(*index))
                .map(|it| it.name.clone())
                .unwrap_or_default(),
            signature: *signature,
        };
        let certificate = header.seal.certificate().cloned().unwrap_or_default();
        CertifiedBlock {
            id: header.id(),
            parent: header.parent,
            view: certificate.view(),
            votes: certificate.votes().iter().map(vote).collect(),
            final_by: proof.map(|proof| proof.id()).filter(|id| *id != header.id()),
        }
    };
    ViolationInfo {
        height: violation.height,
        blocks: violation.headers.iter().zip(violation.proofs(chain, tree)).map(block).collect(),
    }
}

/// Describes a double spend.
pub fn conflict(conflict: &Conflict) -> ConflictInfo {
    ConflictInfo { coin: coin_ref(&conflict.coin), kept: conflict.kept, seen: conflict.seen.id() }
}

fn to_millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
