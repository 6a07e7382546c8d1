//! The explorer's queries: what each node reports about a block, a transaction, an address or the
//! mempool.
//!
//! A query asks the nodes concurrently, groups the nodes that give the same answer, and lists the
//! nodes that do not answer. `lab/view/page/ledger.d.ts` describes the JSON of the answers.

mod address;
mod block;
mod mempool;
mod poll;
mod rows;
mod search;
mod transaction;

use futures::future::BoxFuture;
use serde::Serialize;
use serde_json::Value;
use synod_ledger::{BlockId, Height, TxId};

use self::poll::Poll;
use self::rows::Names;
use self::transaction::Skip;
use crate::error::LocalnetError;
use crate::folder::wallets::Wallets;
use crate::network::Network;

/// A question to the nodes of a network.
#[derive(Clone, Debug)]
pub enum Query {
    /// The balance, UTXOs and history of an address.
    Address {
        /// The address, or a wallet's name.
        owner: String,
        /// The number of UTXOs on earlier pages.
        skip: u32,
        /// The `next` cursor from the previous page of the history.
        before: Option<String>,
    },
    /// A block of any branch.
    Block {
        /// Its id.
        id: BlockId,
        /// The number of transactions on earlier pages.
        skip: u32,
    },
    /// The pending transactions, and the double spends that the nodes have noticed.
    Mempool {
        /// The only node to ask.
        node: Option<String>,
        /// The number of transactions on earlier pages.
        skip: u32,
        /// The number of double spends on earlier pages.
        skip_conflicts: u32,
    },
    /// The wallets, and the latest blocks of each node's main chain.
    Overview {
        /// If set, only blocks below this height are listed.
        before: Option<Height>,
    },
    /// A search by height, id, id prefix, address, or the name of a wallet or a node.
    Search(String),
    /// A transaction, and the transactions that conflict with it.
    Transaction {
        /// Its id.
        id: TxId,
        /// The number of inputs on earlier pages.
        skip_inputs: u32,
        /// The number of outputs on earlier pages.
        skip_outputs: u32,
    },
}

/// Answers a query. An unknown wallet or node in the query is an error, but a node that fails to
/// answer is not.
pub fn answer(network: &Network, query: Query) -> BoxFuture<'_, Result<Value, LocalnetError>> {
    Box::pin(async move {
        let indices = if let Query::Mempool { node: Some(node), .. } = &query {
            vec![network.find(node)?]
        } else {
            network.indices()
        };
        let names = Names::of(network);
        let explorer = Explorer { names, poll: Poll::begin(network, &indices).await };
        let mut answer = match query {
            Query::Address { owner, skip, before } => {
                let address = Wallets::of(network.dir()).resolve(&owner)?.address;
                json(&explorer.address(address, skip, before).await)
            }
            Query::Block { id, skip } => json(&explorer.block(id, skip).await),
            Query::Mempool { skip, skip_conflicts, .. } => {
                json(&explorer.mempool(skip, skip_conflicts).await)
            }
            Query::Overview { before } => json(&explorer.overview(before).await),
            Query::Search(text) => json(&explorer.search(network.nodes(), text.trim()).await),
            Query::Transaction { id, skip_inputs, skip_outputs } => {
                let skip = Skip { inputs: skip_inputs, outputs: skip_outputs };
                json(&explorer.transaction(id, skip).await)
            }
        };
        answer["absent"] = json(&explorer.poll.into_absent(network));
        Ok(answer)
    })
}

/// The state of one query.
struct Explorer {
    names: Names,
    poll: Poll,
}

fn json(answer: &impl Serialize) -> Value {
    serde_json::to_value(answer).expect("answers have only strings as keys")
}
