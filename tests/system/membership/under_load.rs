//! Nodes come and go during a load, and each acknowledged transaction is confirmed once.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use synod_ledger::{BlockId, TxId};
use synod_node::api::client::Client;
use synod_node::api::types::BlockRef;

use super::{api, names, spawn};
use crate::chaos::acknowledged_ids;
use crate::outside::NetDir;
use crate::support::wait;

#[tokio::test]
async fn miners_come_and_go() {
    check("--nodes 3 --block-time 1s", "peer1").await;
}

#[tokio::test]
async fn minters_come_and_go() {
    check("--nodes 3 --consensus pos --block-time 2s", "peer2").await;
}

#[tokio::test]
async fn followers_of_validators_come_and_go() {
    check("--nodes 5 --consensus pbft --validators 4", "peer5").await;
}

async fn check(options: &str, leaver: &str) {
    let net = NetDir::new();
    let count = net.up(options).len();
    let out = net.path.with_file_name("acknowledged.jsonl");
    let line = format!("load --rate 40 --duration 1h --clients 4 --out {}", out.display());
    let mut load = spawn(&net, &line);
    let goes_on = async || {
        let before = acknowledged_ids(&out).len();
        wait("the load to go on", async || acknowledged_ids(&out).len() > before + 30).await;
    };
    goes_on().await;
    for command in ["node add", &format!("node remove {leaver}"), "node add"] {
        net.run(command);
        goes_on().await;
    }
    kill(Pid::from_raw(load.0.id() as i32), Signal::SIGINT).expect("the load runs");
    assert_eq!(load.0.wait().expect("a child").code(), Some(8));

    let ids = acknowledged_ids(&out);
    let names = names(&net);
    assert_eq!(names.len(), count + 1, "{names:?}");
    for name in names {
        let client = Client::new(&api(&net, &name));
        let mut last_tip = None;
        wait(&format!("{name} to have each transaction once"), async || {
            let tip = client.status().await.expect("the node answers").tip;
            if last_tip == Some(tip) {
                return false;
            }
            last_tip = Some(tip);
            let mut confirmed = confirmed_up_to(&client, tip).await;
            confirmed.retain(|id| ids.contains(id));
            confirmed.sort_unstable();
            confirmed.iter().eq(&ids)
        })
        .await;
    }
}

/// The transactions of the chain that ends with this block.
pub(crate) async fn confirmed_up_to(client: &Client, mut id: BlockId) -> Vec<TxId> {
    let mut confirmed = Vec::new();
    loop {
        let block = client.block_ids(BlockRef::Id(id)).await.expect("the node has the block");
        if block.height.0 == 0 {
            return confirmed;
        }
        confirmed.extend(block.transactions);
        id = block.parent;
    }
}
