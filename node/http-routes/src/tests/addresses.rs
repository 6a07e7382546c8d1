//! The transactions of an address and the spenders of outputs: pages, reorganisations and pruning.

use synod_ledger::{Amount, Coin, Height, PaymentBuilder, STAKE_HISTORY_BLOCKS, TxId};
use synod_node::api::types::{BlockSummary, HistoryPage, Spender, Spenders};

use super::history::block_by_bob;
use crate::testing::{ALICE, BOB, Node, address, chain, coin, key, pay};

async fn page(node: &Node, user: u8, query: &str) -> HistoryPage {
    node.read(&format!("/v1/addresses/{}/transactions?{query}", address(user))).await
}

async fn spenders(node: &Node, id: TxId) -> Spenders {
    node.read(&format!("/v1/transactions/{id}/spenders")).await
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
async fn the_spender_of_an_output_follows_the_mempool_and_a_reorganisation() {
    let node = Node::start();
    let (outpoint, _) = coin(ALICE, 0);
    let spent_by = |tx, height| Spender { output: outpoint.index, tx, height };
    assert_eq!(spenders(&node, outpoint.tx).await.spenders, []);
    let first = pay(ALICE, coin(ALICE, 0), 30);
    node.submit(&first).await;
    assert_eq!(spenders(&node, outpoint.tx).await.spenders, [spent_by(first.id(), None)]);
    node.mine().await;
    let list = spenders(&node, outpoint.tx).await;
    assert_eq!(list.spenders, [spent_by(first.id(), Some(Height(1)))]);

    let rival = pay(ALICE, coin(ALICE, 0), 31);
    let block = block_by_bob(chain().id(), 1, Vec::new());
    node.receive(block.clone()).await;
    node.receive(block_by_bob(block.id(), 2, vec![rival.clone()])).await;
    let list = spenders(&node, outpoint.tx).await;
    assert_eq!(list.spenders, [spent_by(rival.id(), Some(Height(2)))]);
    assert_eq!(spenders(&node, first.id()).await.spenders, []);
}

#[tokio::test]
async fn a_chain_of_transactions_in_one_block_has_pages_and_spenders() {
    let node = Node::start();
    let owner = key(ALICE);
    let mut unspent = coin(ALICE, 0);
    let mut txs = Vec::new();
    for _ in 0..40 {
        let (outpoint, coin) = unspent;
        let payment = PaymentBuilder::new(chain().rules().chain).spend(outpoint, coin, &owner);
        let payment = payment.pay(address(ALICE), Amount(coin.output.amount.0 - 2)).fee(Amount(2));
        let tx = payment.build(address(ALICE)).expect("the UTXO covers the fee");
        let (outpoint, output) = tx.created_outputs().next().expect("one output");
        unspent = (outpoint, Coin { output, ..coin });
        txs.push(tx);
    }
    node.receive(block_by_bob(chain().id(), 1, txs.clone())).await;
    for pair in txs.windows(2) {
        let expected = Spender { output: 0, tx: pair[1].id(), height: Some(Height(1)) };
        assert_eq!(spenders(&node, pair[0].id()).await.spenders, [expected]);
    }
    let first = page(&node, ALICE, "limit=25").await;
    assert_eq!(first.next.as_deref(), Some("1:16"));
    let second = page(&node, ALICE, "limit=15&before=1:16").await;
    let listed = first.transactions.iter().chain(&second.transactions).map(|entry| entry.id);
    assert!(listed.eq(txs.iter().rev().map(|tx| tx.id())));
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
    assert_eq!(spenders(&node, list.transactions[0].id).await.pruned_up_to, None);
    let of_genesis = spenders(&node, list.transactions[1].id).await;
    assert_eq!((of_genesis.spenders.len(), of_genesis.pruned_up_to), (1, Some(Height(2))));

    let (_, headers, body) = node.raw("GET", "/v1/chain?before=5", "", &[]).await;
    let blocks: Vec<BlockSummary> = serde_json::from_value(body).expect("a list of blocks");
    assert_eq!(blocks.len(), 2);
    assert_eq!(headers["synod-pruned-up-to"], "2");
}
