//! Chain, tree and blocks, also during reorganisations and while the node is not settled.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::body::Body;
use serde_json::Value;
use synod_consensus::{AcceptedReply, TxStatus};
use synod_ledger::{
    Block, BlockId, BlockTree, Coinbase, CompactTarget, Header, Height, Mempool, MempoolLimits,
    Output, Seal, Tx, TxId, U256,
};
use synod_machine::{Bytes, Counters, Time};
use synod_node::api::PRUNED_CONFIRMATIONS_MIN;
use synod_node::api::types::{
    AbandonedBlock, ApiEvent, BlockIds, BlockInfo, BlockSummary, ConflictedList, DrainInfo,
    MatchingIds, MempoolInfo, NodeStatus, SealKind, Status, TransactionInfo, TransactionStatus,
    TreeNode,
};
use synod_node::handle::{
    ChainView, DriverRequest, FullChainView, NodeHandle, RecentBlocks, Stopped, View,
};

use crate::testing::{
    ALICE, BOB, Disk, MINER, Node, address, app, call, chain, code, coin, node_info, pay,
};

/// A block at `height` on `parent` that Bob has mined.
pub(super) fn block_by_bob(parent: BlockId, height: u64, payments: Vec<Tx>) -> Block {
    let rules = *chain().rules();
    let outputs = vec![Output::plain(rules.subsidy(Height(height)), address(BOB))];
    let coinbase = Coinbase { chain: rules.chain, height: Height(height), extra: 1, outputs };
    let root = Block::root_of(&coinbase, &payments);
    let seal = Seal::Declared { target: CompactTarget::MAX, draw: 1_000 + height };
    let time = Time::from_millis(height);
    let header = Header { chain: rules.chain, parent, height: Height(height), time, root, seal };
    Block::new(header, coinbase, payments)
}

#[tokio::test]
async fn the_chain_is_listed_newest_first_in_pages() {
    let node = Node::start();
    let mut ids = vec![chain().id()];
    for _ in 0..5 {
        ids.push(node.mine().await);
    }
    ids.reverse();
    let all: Vec<BlockSummary> = node.read("/v1/chain").await;
    assert_eq!(all.iter().map(|block| block.id).collect::<Vec<_>>(), ids);
    let newest = &all[0];
    assert_eq!((newest.height, newest.parent, newest.payments), (Height(5), ids[1], 0));
    assert_eq!(newest.miner, Some(address(MINER)));
    assert_eq!(newest.seal.kind, SealKind::Declared);
    assert_eq!(newest.seal.target.as_deref().map(str::len), Some(64));
    assert_eq!(newest.seal.nonce_text, newest.seal.nonce.map(|nonce| nonce.to_string()));
    assert!(newest.seal.nonce_text.is_some());
    assert!(newest.time_unix_ms > 1_700_000_000_000);
    let genesis = &all[5];
    assert_eq!(
        (genesis.miner, genesis.seal.kind, genesis.seal.nonce),
        (None, SealKind::Genesis, None)
    );

    let page: Vec<BlockSummary> = node.read("/v1/chain?before=4&limit=2").await;
    assert_eq!(page.iter().map(|block| block.height.0).collect::<Vec<_>>(), [3, 2]);
    for (query, len) in [
        ("before=0", 0),
        ("limit=0", 0),
        ("before=99", 6),
        ("limit=4294967295", 6),
        ("before=1", 1),
    ] {
        let page: Vec<BlockSummary> = node.read(&format!("/v1/chain?{query}")).await;
        assert_eq!(page.len(), len, "{query}");
    }
}

/// A node that connects a long branch at once is many blocks ahead of its disk.
#[tokio::test]
async fn blocks_on_their_way_to_the_disk_are_neither_unknown_nor_pruned() {
    let node = Node::start();
    for _ in 0..=PRUNED_CONFIRMATIONS_MIN {
        node.mine().await;
    }
    let reward = node.read::<BlockInfo>("/v1/blocks/1").await.coinbase.id.to_string();
    for path in [
        "/v1/chain",
        "/v1/chain?before=3",
        "/v1/blocks/1",
        "/v1/blocks/1/ids",
        &format!("/v1/blocks/{}", PRUNED_CONFIRMATIONS_MIN - 5),
        &format!("/v1/transactions/{reward}"),
        &format!("/v1/ids/{}", &reward[..12]),
    ] {
        let written: Value = node.read(path).await;
        node.delay_disk();
        assert_eq!(node.read::<Value>(path).await, written, "{path}");
    }
}

#[tokio::test]
async fn a_double_spend_is_judged_by_blocks_on_their_way_to_the_disk() {
    let node = Node::start();
    let both = pay(BOB, coin(BOB, 0), 30);
    let loser = pay(ALICE, coin(ALICE, 0), 30);
    let winner = pay(ALICE, coin(ALICE, 0), 40);
    for tx in [&both, &loser, &winner] {
        node.submit(tx).await;
    }
    node.mine().await;
    let first = block_by_bob(chain().id(), 1, vec![both.clone(), winner.clone()]);
    let second = block_by_bob(first.id(), 2, Vec::new());
    node.receive(first).await;
    node.receive(second).await;
    for _ in 0..3 {
        node.mine().await;
    }

    node.delay_disk();
    let info: TransactionInfo = node.read(&format!("/v1/transactions/{}", both.id())).await;
    assert_eq!(info.status, TransactionStatus::Confirmed);
    node.delay_disk();
    let list: ConflictedList = node.read("/v1/conflicted").await;
    assert_eq!(Vec::from_iter(list.transactions.iter().map(|info| info.id)), [loser.id()]);
    node.delay_disk();
    let mempool: MempoolInfo = node.read("/v1/mempool").await;
    assert_eq!(mempool.conflicts[0].kept, winner.id());
}

/// A chain whose first block confirms `tx`. The node keeps only two blocks in memory.
fn branch_with(tx: &Tx, length: u64) -> Vec<Block> {
    let mut blocks = vec![block_by_bob(chain().id(), 1, vec![tx.clone()])];
    for height in 2..=length {
        let parent = blocks.last().expect("the first block").id();
        blocks.push(block_by_bob(parent, height, Vec::new()));
    }
    blocks
}

#[tokio::test]
async fn a_transaction_is_found_in_a_branch_that_arrives_during_the_lookup() {
    let node = Node::start();
    let tx = pay(ALICE, coin(ALICE, 0), 30);
    node.mine().await;
    node.receive_during_flush(branch_with(&tx, 6));
    let info: TransactionInfo = node.read(&format!("/v1/transactions/{}", tx.id())).await;
    assert_eq!((info.status, info.confirmations), (TransactionStatus::Confirmed, 6));
}

#[tokio::test]
async fn a_transaction_is_not_listed_as_conflicted_if_a_branch_confirms_it_meanwhile() {
    let node = Node::start();
    let refused = pay(ALICE, coin(ALICE, 0), 40);
    node.submit(&pay(ALICE, coin(ALICE, 0), 30)).await;
    node.submit(&refused).await;
    let is_listed = async || {
        let list: ConflictedList = node.read("/v1/conflicted").await;
        list.transactions.iter().any(|info| info.id == refused.id())
    };
    assert!(is_listed().await);
    node.receive_during_flush(branch_with(&refused, 6));
    assert!(!is_listed().await);
}

#[tokio::test]
async fn a_conflict_names_the_winner_of_a_block_that_arrives_meanwhile() {
    let node = Node::start();
    let refused = pay(ALICE, coin(ALICE, 0), 40);
    node.submit(&pay(ALICE, coin(ALICE, 0), 30)).await;
    node.submit(&refused).await;
    node.receive_during_flush(branch_with(&refused, 1));
    let mempool: MempoolInfo = node.read("/v1/mempool").await;
    assert_eq!(mempool.conflicts[0].kept, refused.id());
}

#[tokio::test]
async fn a_node_whose_blocks_keep_overtaking_its_disk_gives_no_verdict() {
    let refused = pay(ALICE, coin(ALICE, 0), 40);
    for path in ["/v1/conflicted", &format!("/v1/transactions/{}", refused.id())] {
        let node = Node::start();
        node.submit(&pay(ALICE, coin(ALICE, 0), 30)).await;
        node.submit(&refused).await;
        for blocks in branch_with(&pay(BOB, coin(BOB, 0), 30), 12).chunks(3) {
            node.receive_during_flush(blocks.to_vec());
        }
        let (status, body) = node.get(path).await;
        assert_eq!((status.as_u16(), code(&body)), (503, "unsettled"), "{path}");
        assert_eq!(node.get(path).await.0.as_u16(), 200, "{path}");
    }
}

#[tokio::test]
async fn a_node_that_leaves_names_a_tip_that_is_on_its_disk() {
    let node = Node::start();
    let tip = node.mine().await;
    node.delay_disk();
    let info: DrainInfo = node.read("/v1/drain").await;
    assert_eq!(info.tip, tip);
    assert!(node.handle.archive().block(&tip).expect("the disk is readable").is_some());
}

#[tokio::test]
async fn a_block_is_found_by_id_and_by_height_in_memory_and_on_disk() {
    let node = Node::start();
    for _ in 0..5 {
        node.mine().await;
    }
    for (height, confirmations) in [(0, 6), (1, 5), (5, 1)] {
        let block: BlockInfo = node.read(&format!("/v1/blocks/{height}")).await;
        assert_eq!(
            (block.summary.height.0, block.confirmations, block.active),
            (height, confirmations, true)
        );
        let ids: BlockIds = node.read(&format!("/v1/blocks/{height}/ids")).await;
        assert_eq!((ids.id, ids.parent), (block.summary.id, block.summary.parent));
        assert!(block.transactions.iter().map(|tx| tx.id).eq(ids.transactions));
        let same: BlockInfo = node.read(&format!("/v1/blocks/{}", block.summary.id)).await;
        assert_eq!(same, block);
    }
    for unknown in ["6".to_owned(), "18446744073709551615".to_owned(), "00".repeat(32)] {
        let (status, body) = node.get(&format!("/v1/blocks/{unknown}")).await;
        assert_eq!((status.as_u16(), code(&body)), (404, "unknown_block"), "{unknown}");
    }
}

#[tokio::test]
async fn ids_are_found_by_their_first_digits() {
    let node = Node::start();
    let confirmed = pay(ALICE, coin(ALICE, 0), 30);
    let pending = pay(ALICE, coin(ALICE, 1), 30);
    node.submit(&confirmed).await;
    let block = node.mine().await;
    node.submit(&pending).await;
    for (id, kind) in
        [(block.0, "blocks"), (confirmed.id().0, "transactions"), (pending.id().0, "transactions")]
    {
        let digits = id.to_string();
        for beginning in [&digits[..12], &digits.to_uppercase()] {
            let matches: serde_json::Value = node.read(&format!("/v1/ids/{beginning}")).await;
            assert_eq!(matches[kind], serde_json::json!([digits]), "{matches}");
        }
    }
    let none: MatchingIds = node.read("/v1/ids/0123456789abcdef").await;
    assert_eq!(none, MatchingIds::default());
    let (status, body) = node.get("/v1/ids/xyz").await;
    assert_eq!((status.as_u16(), code(&body)), (400, "bad_request"));
}

#[tokio::test]
async fn the_genesis_transaction_is_found_in_a_long_chain() {
    let node = Node::start();
    let genesis: BlockInfo = node.read("/v1/blocks/0").await;
    for _ in 0..70 {
        node.mine().await;
    }
    let id = genesis.coinbase.id.to_string();
    let info: TransactionInfo = node.read(&format!("/v1/transactions/{id}")).await;
    assert_eq!((info.status, info.confirmations), (TransactionStatus::Confirmed, 71));
    assert_eq!(info.coinbase, Some(genesis.coinbase));
    let matches: MatchingIds = node.read(&format!("/v1/ids/{}", &id[..12])).await;
    assert_eq!(matches.transactions, [info.id]);
}

#[tokio::test]
async fn unknown_parameters_are_refused() {
    let node = Node::start();
    for path in [
        "/v1/chain?after=5",
        "/v1/tree?limit=5",
        "/v1/mempool?after=5",
        "/v1/addresses/syn1?limit=5",
    ] {
        let path = path.replace("syn1", &address(ALICE).to_string());
        let (status, body) = node.get(&path).await;
        assert_eq!((status.as_u16(), code(&body)), (400, "bad_request"), "{path}");
        assert!(body.to_string().contains("unknown field"), "{body}");
    }
}

#[tokio::test]
async fn a_reorganisation_moves_payments_and_shows_both_branches() {
    let node = Node::start();
    // The other branch spends the UTXO of `lost`, but not that of `kept`.
    let kept = pay(ALICE, coin(ALICE, 0), 30);
    let lost = pay(ALICE, coin(ALICE, 1), 30);
    let conflicting = pay(ALICE, coin(ALICE, 1), 31);
    node.submit(&kept).await;
    node.submit(&lost).await;
    let ours = node.mine().await;
    let path = |tx: &Tx| format!("/v1/transactions/{}", tx.id());
    let info: TransactionInfo = node.read(&path(&lost)).await;
    assert_eq!((info.status, info.taken_back), (TransactionStatus::Confirmed, Vec::new()));

    let first = block_by_bob(chain().id(), 1, vec![conflicting.clone()]);
    node.receive(first.clone()).await;
    // Bob's branch is as heavy as ours but arrived later, so the tip stays.
    let info: TransactionInfo = node.read(&path(&conflicting)).await;
    assert_eq!((info.status, info.block, info.proof), (TransactionStatus::Conflicted, None, None));
    let mut events = node.handle.subscribe();
    let second = block_by_bob(first.id(), 2, Vec::new());
    node.receive(second.clone()).await;

    let event = loop {
        let event = events.recv().await.expect("the node publishes a new tip");
        if event.name() == "tip" {
            break event;
        }
    };
    let tip = ApiEvent::Tip { id: second.id(), height: Height(2), reorg_depth: 1 };
    assert_eq!(event, tip);
    let info: TransactionInfo = node.read(&path(&conflicting)).await;
    assert_eq!((info.status, info.confirmations), (TransactionStatus::Confirmed, 2));
    let info: TransactionInfo = node.read(&path(&kept)).await;
    assert_eq!((info.status, info.confirmations), (TransactionStatus::Pending, 0));
    assert_eq!(info.taken_back, [AbandonedBlock { height: Height(1), block: ours }]);
    let info: TransactionInfo = node.read(&path(&lost)).await;
    assert_eq!(
        (info.status, info.confirmations, info.proof),
        (TransactionStatus::Conflicted, 0, None)
    );
    assert_eq!(info.taken_back, [AbandonedBlock { height: Height(1), block: ours }]);

    let tree: Vec<TreeNode> = node.read("/v1/tree").await;
    let shown: Vec<_> = tree.iter().map(|node| (node.id, node.height.0, node.active)).collect();
    let expected =
        [(second.id(), 2, true), (first.id(), 1, true), (ours, 1, false), (chain().id(), 0, true)];
    assert_eq!(shown, expected);
    assert!(tree.iter().all(|node| node.status == NodeStatus::Valid), "{tree:?}");
    let short: Vec<TreeNode> = node.read("/v1/tree?depth=1").await;
    assert_eq!(short.iter().map(|node| node.id).collect::<Vec<_>>(), [second.id()]);
    let block: BlockInfo = node.read(&format!("/v1/blocks/{ours}")).await;
    assert_eq!((block.active, block.confirmations), (false, 0));
}

#[tokio::test]
async fn an_acknowledged_payment_whose_coin_was_spent_is_conflicted_and_not_unknown() {
    let node = Node::start();
    let lost = pay(ALICE, coin(ALICE, 0), 30);
    let conflicting = pay(ALICE, coin(ALICE, 0), 31);
    assert_eq!(node.submit(&lost).await.0.as_u16(), 202);
    node.receive(block_by_bob(chain().id(), 1, vec![conflicting.clone()])).await;
    let info: TransactionInfo = node.read(&format!("/v1/transactions/{}", conflicting.id())).await;
    assert_eq!(info.status, TransactionStatus::Confirmed);
    let info: TransactionInfo = node.read(&format!("/v1/transactions/{}", lost.id())).await;
    assert_eq!((info.status, info.payment.is_some()), (TransactionStatus::Conflicted, true));
}

#[tokio::test]
async fn the_status_has_height_tip_and_peers() {
    let node = Node::start();
    let tip = node.mine().await;
    let status: Status = node.read("/v1/status").await;
    assert_eq!((status.name.as_str(), status.height, status.tip), ("peer1", Height(1), tip));
    assert_eq!((status.settled, status.syncing, status.peers), (true, Height(1), 1));
    assert_eq!(status.chain.genesis, chain().genesis().digest());
    assert_eq!(
        (status.chain.id, status.chain.genesis_block),
        (chain().rules().chain, chain().id())
    );
    assert_eq!((status.block_time_ms, status.hashes_total), (2_000, 99));
    let node_of_tip: Vec<TreeNode> = node.read("/v1/tree?depth=1").await;
    assert_eq!(status.work, node_of_tip[0].weight);
    let peers = node.get("/v1/peers").await.1;
    assert_eq!(peers[0]["rtt_ms"], 1.5);
    assert!(peers[0].get("height").is_none(), "an unknown height must be left out: {peers}");
}

/// A full node's recent blocks and transactions when it has none in memory.
struct NoRecentBlocks;

impl RecentBlocks for NoRecentBlocks {
    fn open_transactions(&self) -> Vec<synod_ledger::Tx> {
        Vec::new()
    }

    fn tx_status(&self, _: &TxId) -> Option<TxStatus> {
        None
    }

    fn acknowledged_transaction(&self, _: &TxId) -> Option<&synod_ledger::Tx> {
        None
    }

    fn displaced_transactions(&self) -> Vec<synod_ledger::Tx> {
        Vec::new()
    }

    fn recent_block(&self, _: &BlockId) -> Option<Block> {
        None
    }

    fn replacement_refusal(&self, _: &synod_ledger::Tx) -> Option<synod_ledger::ReplacementError> {
        None
    }

    fn is_decided(&self, _: &TxId) -> bool {
        false
    }

    fn accepted_reply(&self, _: &TxId) -> Option<AcceptedReply> {
        None
    }
}

/// A handle whose driver is settled from the `first_settled`-th query on, and the number of queries
/// so far.
fn unsettled_until(first_settled: usize) -> (NodeHandle, Arc<AtomicUsize>) {
    let chain = chain();
    let state = chain.state().clone();
    let tree = BlockTree::new(chain.block().header().clone(), U256::from(1));
    let mempool = Mempool::new(MempoolLimits::default());
    let queries = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&queries);
    let send = move |request| {
        let question = match request {
            DriverRequest::Flush(reply) => return reply.send(()).map_err(|()| Stopped),
            DriverRequest::Query(question) => question,
            request => panic!("unexpected request {request:?}"),
        };
        question(&View {
            chain: &chain,
            engine: None,
            counters: &Counters::default(),
            chain_view: ChainView::Full(FullChainView {
                mempool: &mempool,
                recent: &NoRecentBlocks,
                state: &state,
                is_loading: false,
                on_demand_time: None,
            }),
            node: &node_info(),
            overlays: None,
            settled: counter.fetch_add(1, Ordering::Relaxed) + 1 >= first_settled,
            tree: &tree,
            violation: None,
            commits: None,
            waiting: None,
        });
        Ok(())
    };
    (NodeHandle::new(send, Arc::new(Disk::default())), queries)
}

#[tokio::test]
async fn a_transaction_is_reported_as_unknown_only_by_a_settled_node() {
    let path = format!("/v1/transactions/{}", TxId(Bytes::ZERO));
    let (handle, queries) = unsettled_until(3);
    let (router, _stop) = app(handle);
    let (status, _, body) = call(&router, "GET", &path, Body::empty(), &[]).await;
    assert_eq!((status.as_u16(), code(&body)), (404, "unknown_transaction"));
    assert_eq!(
        queries.load(Ordering::Relaxed),
        4,
        "the lookup must repeat its query until the node has settled, and once after a flush"
    );

    let (handle, _) = unsettled_until(usize::MAX);
    let (router, _stop) = app(handle);
    let (status, _, body) = call(&router, "GET", &path, Body::empty(), &[]).await;
    assert_eq!((status.as_u16(), code(&body)), (503, "unsettled"));
}
