//! The explorer's routes, which tell the live page what all nodes say of the ledger.

use serde_json::{Value, json};
use synod_node::api::client::Client;
use synod_node::api::types::MineRequest;

use crate::membership::watchers::Watcher;
use crate::outside::{NetDir, get, list, text};
use crate::support::wait;

#[tokio::test]
async fn both_halves_of_a_double_spend_are_shown_before_and_after_the_healing() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --mine on-demand");
    let explorer = Explorer::start(&net).await;
    let honest = sign(&net, 5);
    let back = sign(&net, 1);
    net.run("fault partition peer1");
    net.run(&format!("tx submit {} --peer peer1", file(&net, 5)));
    net.run(&format!("tx submit {} --peer peer2", file(&net, 1)));
    net.refuse(&format!("tx submit {} --peer peer1", file(&net, 1)));
    let pools = explorer.get("/mempool").await;
    assert_eq!(each(&pools["groups"], "/transactions/rows/0/id"), json!([honest, back]));
    assert_eq!(each(&pools["conflicts"]["rows"], "/sides/1/id"), json!([back]));

    mine(&apis[0], 1).await;
    mine(&apis[1], 2).await;
    let bob = explorer.get("/addresses/bob").await;
    assert_eq!(each(&bob["groups"], "/balance"), json!(["100500000000", "100100000000"]));
    assert_eq!(each(&explorer.get("").await["groups"], "/blocks/0/height"), json!([1, 2]));
    let shown = explorer.get(&format!("/transactions/{honest}")).await;
    let tx = &shown["transaction"];
    assert_eq!(each(&tx["to"], "/wallet"), json!(["bob"]));
    assert_eq!(tx["amount"], "500000000");
    assert_eq!(each(&tx["groups"], "/status"), json!(["confirmed", "conflicted"]));
    assert_eq!(each(&tx["groups"], "/merkle/index"), json!([1, null]));
    assert_eq!(each(&shown["rivals"], "/id"), json!([back]));
    let utxo = &shown["rivals"][0]["shared"][0]["utxo"];
    let origin = format!("/transactions/{}?outputs={}", text(&utxo["tx"]), utxo["index"]);
    let output = &explorer.get(&origin).await["transaction"]["outputs"]["rows"][0];
    assert_eq!(each(&output["spent_by"], "/id"), json!([honest, back]));
    let blocks = each(&explorer.get("/search?text=1").await["blocks"], "/id");
    let bobs_block = format!("/blocks/{}", text(&blocks[0]));
    let sides = &explorer.get(&bobs_block).await["groups"];
    assert_eq!(each(sides, "/status"), json!(["main", "unknown"]));
    assert_eq!(sides[1]["instead"], blocks[1]);

    net.run("fault heal");
    wait("the reorganisation", async || get(&apis[0], "/v1/status")["height"] == 2).await;
    let winner = explorer.get(&format!("/transactions/{back}")).await;
    assert_eq!(each(&winner["transaction"]["groups"], "/nodes"), json!([["peer1", "peer2"]]));
    assert_eq!(each(&winner["rivals"][0]["groups"], "/status"), json!(["reversed"]));
    assert_eq!(winner["rivals"][0]["was_confirmed_at"], json!(["peer1"]));
    assert_eq!(each(&winner["losses"], "/amount"), json!(["400000000"]));
    let fork = json!({
        "node": "peer1", "engine": "pow", "lead": "weight",
        "common_height": 0, "blocks": 1, "main_blocks": 2,
    });
    assert_eq!(winner["rivals"][0]["fork"], fork);
    let bob = explorer.get("/addresses/bob").await;
    assert_eq!(each(&bob["groups"], "/balance"), json!(["100100000000"]));
    assert_eq!(each(&bob["conflicted"], "/was_confirmed_at"), json!([["peer1"]]));
    assert_eq!(each(&bob["conflicted"], "/status"), json!(["reversed"]));
    let stale = explorer.get(&bobs_block).await;
    assert_eq!(stale["groups"][0]["status"], "stale");
    assert_eq!(stale["header"]["fork"], fork);
    assert_eq!(stale["header"]["is_validated"], true);
    assert_eq!(stale["block"]["producer"], "peer1");
    assert_eq!(each(&stale["block"]["transactions"]["rows"], "/id"), json!([honest]));
    let found = explorer.get(&format!("/search?text={}", &honest[..12])).await;
    assert_eq!(each(&found["transactions"], "/id"), json!([honest]));

    net.run("fault pause peer1");
    net.run("fault crash peer2");
    let silent = explorer.get("/addresses/bob").await;
    assert_eq!(each(&silent["absent"], "/reason"), json!(["paused", "down"]));
    assert_eq!(silent["groups"], json!([]));
}

#[tokio::test]
async fn lists_come_in_pages_and_bad_requests_are_refused() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    let explorer = Explorer::start(&net).await;
    net.run("mine 26 --to bob");
    assert_eq!(explorer.get("").await["groups"][0]["next"], 2);
    let oldest = &explorer.get("?before=2").await["groups"][0];
    assert_eq!(each(&oldest["blocks"], "/height"), json!([1, 0]));
    assert_eq!(oldest["next"], Value::Null);
    let first = &explorer.get("/addresses/bob").await["groups"][0];
    assert_eq!(list(&first["utxos"]["rows"]).len(), 25);
    let next = format!("/addresses/bob?skip=125&before={}", text(&first["history"]["next"]));
    let last = &explorer.get(&next).await["groups"][0];
    assert_eq!(list(&last["utxos"]["rows"]).len(), 1);
    assert_eq!(each(&last["history"]["rows"], "/height"), json!([1, 0]));

    assert_eq!(explorer.get("/search?text=Ali").await["addresses"][0]["wallet"], "alice");
    let unknown = explorer.get(&format!("/transactions/{}", "7".repeat(64))).await;
    assert_eq!(unknown.get("transaction"), Some(&Value::Null));
    for (path, code) in [
        ("/addresses/nobody", "not_found"),
        ("/addresses/..%2Fwallets%2Fbob", "not_found"),
        ("/addresses/%FF", "bad_request"),
        ("/blocks/12cd", "bad_request"),
        ("/mempool?node=peer9", "not_found"),
        ("/mempool?skip=-1", "bad_request"),
        ("?before=x", "bad_request"),
    ] {
        assert_eq!(explorer.get(path).await["error"]["code"], code, "{path}");
    }
}

/// A running `synod view`.
struct Explorer {
    address: String,
    _view: Watcher,
}

impl Explorer {
    async fn start(net: &NetDir) -> Self {
        let view = Watcher::start(net, "view --no-open");
        let address = view.page().await.address;
        Self { address, _view: view }
    }

    /// The answer at a path below `/v1/ledger`, once no node is busy.
    async fn get(&self, path: &str) -> Value {
        let mut answer = Value::Null;
        wait("the nodes to have time", async || {
            answer = get(&self.address, &format!("/v1/ledger{path}"));
            let mut absent = answer["absent"].as_array().into_iter().flatten();
            !absent.any(|node| matches!(text(&node["reason"]), "busy" | "indexing"))
        })
        .await;
        answer
    }
}

/// Signs a transaction from Alice to Bob, which always spends the same UTXO, and returns its id.
fn sign(net: &NetDir, coins: u32) -> String {
    let line = format!("tx sign --from alice --to bob --amount {coins} --out {}", file(net, coins));
    text(&net.run(&line)["id"]).to_owned()
}

fn file(net: &NetDir, coins: u32) -> String {
    net.path.with_file_name(format!("{coins}.tx")).display().to_string()
}

async fn mine(api: &str, blocks: u32) {
    let request = MineRequest { blocks: Some(blocks), ..MineRequest::default() };
    Client::new(api).mine(&request).await.expect("the node mines on demand");
}

/// What each element of a list has at a JSON pointer.
fn each(elements: &Value, pointer: &str) -> Value {
    list(elements).iter().map(|it| it.pointer(pointer).cloned().unwrap_or_default()).collect()
}
