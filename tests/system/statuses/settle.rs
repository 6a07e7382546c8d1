//! Waits until the nodes are in the model's state, in which they stay until the next step.

use std::collections::BTreeSet;

use synod_localnet::pay::transaction_file::TransactionFile;
use synod_node::api::client::Client;

use super::Sequence;
use crate::outside::{get, text};
use crate::support::wait;

/// Waits until the nodes have the model's blocks and mempools.
pub(super) async fn settle(sequence: &mut Sequence) {
    if sequence.model.cut_at.is_none() {
        wait("all nodes to have the same tip", async || {
            let statuses = Vec::from_iter(sequence.apis.iter().map(|api| get(api, "/v1/status")));
            statuses.iter().all(|it| it["settled"] == true && it["tip"] == statuses[0]["tip"])
        })
        .await;
    }
    if sequence.model.has_gossip() {
        exchange_mempools(sequence).await;
    }
    for (index, node) in sequence.model.nodes.iter().enumerate() {
        let expected = BTreeSet::from_iter(node.mempool.iter().map(|tx| tx.id.clone()));
        let state = format!("{} to have the mempool {:?}", sequence.name(index), node.mempool);
        wait(&state, async || mempool(sequence.api(index)) == expected).await;
    }
}

/// Submits to each node what only the other has pending. The nodes would offer it to each other
/// within 15 seconds, and so change a status between two questions.
async fn exchange_mempools(sequence: &mut Sequence) {
    loop {
        let before = sequence.model.nodes.each_ref().map(|node| node.mempool.clone());
        for (from, to) in [(0, 1), (1, 0)] {
            let nodes = &sequence.model.nodes;
            for tx in &nodes[from].mempool - &nodes[to].mempool {
                let file = TransactionFile::read(&sequence.file(tx.number)).expect("it is valid");
                // The caller compares the mempools, which shows a wrong refusal.
                let _ = Client::new(sequence.api(to)).submit(file.transaction()).await;
                sequence.model.nodes[to].submit(&tx);
            }
        }
        if sequence.model.nodes.iter().map(|node| &node.mempool).eq(&before) {
            return;
        }
    }
}

/// The ids of a node's pending transactions.
pub(super) fn mempool(api: &str) -> BTreeSet<String> {
    let listed = get(api, "/v1/mempool");
    let entries = listed["entries"].as_array().into_iter().flatten();
    entries.map(|entry| text(&entry["id"]).to_owned()).collect()
}
