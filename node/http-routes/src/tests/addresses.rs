//! The transactions of an address: pages, reorganisations and pruned blocks.

use synod_ledger::{Height, STAKE_HISTORY_BLOCKS};
use synod_node::api::types::{BlockSummary, HistoryPage};

use super::history::block_by_bob;
use crate::testing::{ALICE, BOB, Node, address, chain, coin, pay};

async fn page(node: &Node, user: u8, query: &str) -> HistoryPage {
    node.read(&format!("/v1/addresses/{}/transactions?{query}", address(user))).await
}

/// The height and the amount of each transaction.
fn amounts(page: &HistoryPage) -> Vec<(Option<u64>, i64)> {
    let entries = page.transactions.iter();
    entries.map(|entry| (entry.height.map(|height| height.0), entry.amount)).collect()
}

#[tokio::test]
async fn pages_follow_each_other_and_a_reorganisation() {
    let node = Node::start();
    node.submit(&pay(ALICE, coin(ALICE, 0), 30)).await;
    node.mine().await;
    node.submit(&pay(ALICE, coin(ALICE, 1), 40)).await;
    let first = page(&node, ALICE, "limit=1").await;
    assert_eq!(amounts(&first), [(None, -45), (Some(1), -35)]);
    assert_eq!(first.transactions[1].others, [address(BOB)]);
    assert_eq!((first.next.as_deref(), first.pruned_up_to), (Some("1:1"), None));
    let second = page(&node, ALICE, "limit=1&before=1:1").await;
    assert_eq!((amounts(&second), second.next), (vec![(Some(0), 1_000)], None));

    let block = block_by_bob(chain().id(), 1, vec![pay(ALICE, coin(ALICE, 0), 31)]);
    node.receive(block.clone()).await;
    node.receive(block_by_bob(block.id(), 2, Vec::new())).await;
    assert_eq!(
        amounts(&page(&node, BOB, "").await),
        [(None, 40), (Some(2), 50), (Some(1), 31), (Some(1), 50), (Some(0), 1_000)]
    );
}

#[tokio::test]
async fn a_page_reads_no_block() {
    let node = Node::start();
    node.submit(&pay(ALICE, coin(ALICE, 0), 30)).await;
    let block = node.mine().await;
    for _ in 0..3 {
        node.mine().await;
    }
    let before = page(&node, BOB, "").await;
    node.prune(block);
    assert_eq!(page(&node, BOB, "").await, before);
    assert_eq!(amounts(&before), [(Some(1), 30), (Some(0), 1_000)]);
}

#[tokio::test]
async fn lists_that_lack_pruned_blocks_say_so() {
    let node = Node::start();
    node.submit(&pay(ALICE, coin(ALICE, 0), 30)).await;
    let pruned = [node.mine().await, node.mine().await];
    node.submit(&pay(ALICE, coin(ALICE, 1), 40)).await;
    for _ in 0..STAKE_HISTORY_BLOCKS {
        node.mine().await;
    }
    pruned.into_iter().for_each(|block| node.prune(block));
    let path = format!("/v1/addresses/{}/transactions", address(BOB));
    while node.get(&path).await.1["error"]["code"] == "indexing" {}
    let list = page(&node, BOB, "").await;
    assert_eq!(amounts(&list), [(Some(3), 40), (Some(0), 1_000)]);
    assert_eq!(list.pruned_up_to, Some(Height(2)));

    let (_, headers, body) = node.raw("GET", "/v1/chain?before=5", "", &[]).await;
    let blocks: Vec<BlockSummary> = serde_json::from_value(body).expect("a list of blocks");
    assert_eq!(blocks.len(), 2);
    assert_eq!(headers["synod-pruned-up-to"], "2");
}
