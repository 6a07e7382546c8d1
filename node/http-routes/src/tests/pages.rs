//! Blocks and the mempool in pages.

use synod_ledger::{Amount, Coin, Height};
use synod_node::api::types::{BlockInfo, MempoolInfo};

use crate::testing::{ALICE, BOB, Node, coin, pay};

#[tokio::test]
async fn a_page_of_a_block_has_the_positions_and_amounts_of_the_whole() {
    let node = Node::start();
    let parent = pay(ALICE, coin(ALICE, 0), 30);
    let (outpoint, output) = parent.created_outputs().next().expect("an output");
    let child = pay(BOB, (outpoint, Coin { output, height: Height(1), coinbase: false }), 20);
    node.submit(&parent).await;
    node.submit(&child).await;
    node.mine().await;
    let whole: BlockInfo = node.read("/v1/blocks/1").await;
    assert_eq!(whole.transactions[1].payment.inputs[0].amount, Some(Amount(30)));
    for (query, range) in
        [("limit=0", 0..0), ("limit=1", 0..1), ("skip=1&limit=9", 1..2), ("skip=4294967295", 0..0)]
    {
        let page: BlockInfo = node.read(&format!("/v1/blocks/1?{query}")).await;
        let transactions = whole.transactions[range].to_vec();
        assert_eq!(page, BlockInfo { transactions, ..whole.clone() }, "{query}");
    }
}

#[tokio::test]
async fn the_mempool_and_its_conflicts_have_pages_of_their_own() {
    let node = Node::start();
    for index in 0..3 {
        node.submit(&pay(ALICE, coin(ALICE, index), 30)).await;
        node.submit(&pay(ALICE, coin(ALICE, index), 31)).await;
    }
    let whole: MempoolInfo = node.read("/v1/mempool").await;
    let page: MempoolInfo = node.read("/v1/mempool?limit=1&skip=1&skip_conflicts=2").await;
    assert_eq!(page.entries, whole.entries[1..2]);
    assert_eq!(page.conflicts, whole.conflicts[2..3]);
    assert_eq!((page.payments, page.conflicts_total, &page.entries[0].payment), (3, 3, &None));
    let page: MempoolInfo = node.read("/v1/mempool?content=true").await;
    let payment = page.entries[0].payment.as_ref().expect("the content");
    assert_eq!(payment.inputs[0].amount, Some(Amount(100)));
}
