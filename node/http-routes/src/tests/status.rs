//! What became of a transaction, and when a wait for it is over.

use synod_ledger::{Amount, PaymentBuilder, Tx};
use synod_node::api::types::{
    MempoolInfo, Progress, TransactionInfo, TransactionOutcome as Outcome, WaitState,
};

use super::forks::reorganise;
use crate::testing::{ALICE, BOB, Node, address, chain, coin, key, pay, submit_body};

/// Pays Bob 30 from these UTXOs of Alice.
fn spend(indices: &[usize], fee: u64) -> Tx {
    let owner = key(ALICE);
    let mut builder = PaymentBuilder::new(chain().rules().chain);
    for index in indices {
        let (outpoint, coin) = coin(ALICE, *index);
        builder = builder.spend(outpoint, coin, &owner);
    }
    let builder = builder.pay(address(BOB), Amount(30)).fee(Amount(fee));
    builder.build(owner.address()).expect("the UTXOs cover the amount and the fee")
}

async fn progress(node: &Node, tx: &Tx, confirmations: u64) -> Progress {
    node.read(&format!("/v1/transactions/{}/progress?confirmations={confirmations}", tx.id())).await
}

async fn status(node: &Node, tx: &Tx) -> TransactionInfo {
    let (_, body) = node.send("POST", "/v1/transactions/status", &submit_body(tx)).await;
    serde_json::from_value(body).expect("the answer is a transaction")
}

#[tokio::test]
async fn a_loser_names_all_transactions_to_which_it_has_lost() {
    let node = Node::start();
    let loser = spend(&[0, 1], 5);
    let winners = [0, 1].map(|index| pay(ALICE, coin(ALICE, index), 31));
    node.submit(&loser).await;
    node.mine().await;
    reorganise(&node, winners.to_vec()).await;
    let info = status(&node, &loser).await;
    let mut named = Vec::from_iter(info.conflicts.iter().map(|conflict| conflict.id));
    named.sort_by_key(|id| *id != winners[0].id());
    assert_eq!((info.outcome, named), (Outcome::Reversed, winners.map(|tx| tx.id()).to_vec()));
    assert_eq!(progress(&node, &loser, 1).await.state, WaitState::Lost);
}

#[tokio::test]
async fn a_wait_follows_a_replacement_until_that_has_its_confirmations() {
    let node = Node::start();
    let [original, replacement] = [5, 9].map(|fee| spend(&[0], fee));
    node.submit(&original).await;
    assert_eq!(progress(&node, &original, 0).await.state, WaitState::Done);
    assert_eq!(progress(&node, &original, 1).await.state, WaitState::Waiting);
    node.mine().await;
    reorganise(&node, vec![replacement.clone()]).await;
    for (confirmations, expected) in [(2, WaitState::Done), (3, WaitState::Waiting)] {
        let Progress { state, transaction } = progress(&node, &original, confirmations).await;
        assert_eq!((state, transaction.id), (expected, replacement.id()), "{confirmations}");
    }
}

#[tokio::test]
async fn an_unseen_transaction_is_unknown_until_another_spends_its_utxo() {
    let node = Node::start();
    let [unseen, other] = [30, 31].map(|amount| pay(ALICE, coin(ALICE, 0), amount));
    assert_eq!(status(&node, &unseen).await.outcome, Outcome::Unknown);
    node.submit(&other).await;
    node.mine().await;
    let info = status(&node, &unseen).await;
    let winner = info.conflicts_with.map(|conflict| conflict.id);
    assert_eq!((info.outcome, winner), (Outcome::Conflicted, Some(other.id())));
}

#[tokio::test]
async fn a_double_spend_is_listed_once_with_its_last_winner() {
    let node = Node::start();
    let [first, second] = [30, 31].map(|amount| pay(ALICE, coin(ALICE, 0), amount));
    node.submit(&first).await;
    node.submit(&second).await;
    node.mine().await;
    reorganise(&node, vec![second.clone()]).await;
    let mempool: MempoolInfo = node.read("/v1/mempool").await;
    let listed = Vec::from_iter(mempool.conflicts.iter().map(|it| (it.kept, it.seen)));
    assert_eq!((listed, mempool.conflicts_total), (vec![(second.id(), first.id())], 1));
}
