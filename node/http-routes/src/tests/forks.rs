//! Both sides of a fork and of a double spend.

use synod_ledger::{Amount, BlockId, Height, Tx};
use synod_node::api::types::{
    AbandonedBlock, ConflictedList, ForkInfo, HeaderInfo, Lead, SealProof, TransactionInfo,
};

use super::history::block_by_bob;
use crate::testing::{ALICE, BOB, MINER, Node, address, chain, coin, pay};

/// Replaces the node's only block by two, of which the first has `payments`.
pub(super) async fn reorganise(node: &Node, payments: Vec<Tx>) -> [BlockId; 2] {
    let first = block_by_bob(chain().id(), 1, payments);
    let second = block_by_bob(first.id(), 2, Vec::new());
    let ids = [first.id(), second.id()];
    node.receive(first).await;
    node.receive(second).await;
    ids
}

#[tokio::test]
async fn a_height_has_the_headers_of_all_branches_also_without_their_bodies() {
    let node = Node::start();
    let old = node.mine().await;
    let [new, child] = reorganise(&node, Vec::new()).await;
    node.prune(old);
    let [active, stale]: [HeaderInfo; 2] = node.read("/v1/headers/1").await;
    assert_eq!((active.id, active.confirmations, active.instead), (new, 2, None));
    assert_eq!((active.children, active.siblings), (vec![child], vec![old]));
    assert_eq!((stale.id, stale.active, stale.instead), (old, false, Some(new)));
    let lead = Some(Lead::Weight);
    let fork = ForkInfo { common_height: Height(0), blocks: 1, main_blocks: 2, lead };
    assert_eq!((active.fork, stale.fork), (None, Some(fork)));
    assert_eq!(node.read::<[HeaderInfo; 1]>(&format!("/v1/headers/{old}")).await, [stale]);
    let work = SealProof::Work {
        target: format!("{:0<64}", "7fffff"),
        nonce: "1001".to_owned(),
        expected_hashes: "2".to_owned(),
    };
    assert_eq!((active.validity.era, active.validity.proof), (1, work));
    let [genesis]: [HeaderInfo; 1] = node.read("/v1/headers/0").await;
    assert_eq!((genesis.validity.proof, genesis.children), (SealProof::Genesis, vec![old, new]));
    for unknown in ["3".to_owned(), u64::MAX.to_string(), "00".repeat(32)] {
        assert_eq!(node.read::<Vec<HeaderInfo>>(&format!("/v1/headers/{unknown}")).await, []);
    }
}

#[tokio::test]
async fn the_losers_of_double_spends_are_found_by_the_winner_and_by_address() {
    let node = Node::start();
    let [reversed, confirmed, pending] = [0, 1, 2].map(|index| pay(ALICE, coin(ALICE, index), 30));
    let [winner, refused] = [0, 2].map(|index| pay(ALICE, coin(ALICE, index), 31));
    for tx in [&reversed, &confirmed, &pending] {
        node.submit(tx).await;
    }
    let stale = node.mine().await;
    reorganise(&node, vec![winner.clone(), confirmed.clone()]).await;
    node.submit(&refused).await;
    let both = vec![reversed.id(), refused.id()];
    for (query, expected, is_partial) in [
        (format!("address={}", address(ALICE)), both.clone(), false),
        (format!("address={}&limit=2", address(BOB)), both, false),
        (format!("address={}", address(MINER)), vec![], false),
        (format!("rival_of={}", winner.id()), vec![reversed.id()], false),
        (format!("rival_of={}", pending.id()), vec![refused.id()], false),
        (format!("rival_of={}", reversed.id()), vec![], false),
        (format!("rival_of={}", "00".repeat(32)), vec![], false),
        ("limit=1".to_owned(), vec![reversed.id()], true),
    ] {
        let list: ConflictedList = node.read(&format!("/v1/conflicted?{query}")).await;
        let ids = Vec::from_iter(list.transactions.iter().map(|info| info.id));
        assert_eq!((ids, list.is_partial), (expected, is_partial), "{query}");
    }
    let list: ConflictedList = node.read("/v1/conflicted").await;
    let info: TransactionInfo = node.read(&format!("/v1/transactions/{}", reversed.id())).await;
    assert_eq!(info.conflicts_with.map(|other| other.id), Some(winner.id()));
    assert_eq!(
        list.transactions[0],
        TransactionInfo { conflicts: Vec::new(), conflicts_with: None, ..info.clone() }
    );
    assert_eq!(info.taken_back, [AbandonedBlock { height: Height(1), block: stale }]);
    assert_eq!(info.payment.expect("no coinbase").inputs[0].amount, Some(Amount(100)));
}
