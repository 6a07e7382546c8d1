//! Server-sent events and metrics.

use std::time::Duration;

use axum::body::Body;
use futures::StreamExt;
use synod_ledger::Height;
use synod_node::api::types::{ApiEvent, ChainEvent};
use synod_node::handle::{EVENTS_MAX, NodeHandle};
use tokio::sync::watch;

use super::history::block_by_bob;
use crate::testing::{ALICE, BOB, NEIGHBOUR, Node, address, call, chain, code, coin, pay};

/// The next event's text, without the empty line that ends it, or `None` at the end of the stream.
async fn next(
    stream: &mut (impl StreamExt<Item = Result<axum::body::Bytes, axum::Error>> + Unpin),
) -> Option<String> {
    let wait = tokio::time::timeout(Duration::from_secs(20), stream.next());
    let bytes =
        wait.await.expect("the next event must arrive in time")?.expect("the stream must not fail");
    Some(String::from_utf8(bytes.to_vec()).expect("events are UTF-8").trim_end().to_owned())
}

#[tokio::test]
async fn events_have_a_name_and_json_data() {
    let node = Node::start();
    let response = node.response("/v1/events").await;
    assert_eq!(response.headers()["content-type"], "text/event-stream");
    let mut stream = response.into_body().into_data_stream();
    let tx = pay(ALICE, coin(ALICE, 0), 30);
    let conflicting = pay(ALICE, coin(ALICE, 0), 31);
    node.submit(&tx).await;
    node.submit(&conflicting).await;
    let tip = node.mine().await;
    let id = tx.id();
    let conflicting_id = conflicting.id();
    let outpoint = coin(ALICE, 0).0;
    let coin_tx = outpoint.tx;
    let coin_index = outpoint.index;
    let expected = [
        format!("event: transaction\ndata: {{\"event\":\"transaction\",\"id\":\"{id}\"}}"),
        format!(
            "event: conflict\ndata: \
             {{\"event\":\"conflict\",\"coin\":{{\"tx\":\"{coin_tx}\",\"index\":{coin_index}}},\"\
             kept\":\"{id}\",\"seen\":\"{conflicting_id}\"}}"
        ),
        format!(
            "event: tip\ndata: \
             {{\"event\":\"tip\",\"id\":\"{tip}\",\"height\":1,\"reorg_depth\":0}}"
        ),
    ];
    for expected in expected {
        assert_eq!(next(&mut stream).await, Some(expected));
    }
}

/// The next event's id and data.
async fn next_change(
    stream: &mut (impl StreamExt<Item = Result<axum::body::Bytes, axum::Error>> + Unpin),
) -> ChainEvent {
    let text = next(stream).await.expect("the stream goes on");
    let field = |name: &str| {
        text.lines().find_map(|line| line.strip_prefix(name)).expect("each event has this field")
    };
    let event: ChainEvent = serde_json::from_str(field("data: ")).expect("the data is JSON");
    let tip = match &event {
        ChainEvent::Connected(block) => block.id,
        ChainEvent::Disconnected(block) => block.parent,
    };
    assert_eq!((field("event: "), field("id: ")), (event.name(), tip.to_string().as_str()));
    event
}

#[tokio::test]
async fn a_reader_begins_at_a_block_that_is_still_being_written() {
    let node = Node::start();
    let first = node.mine().await;
    for _ in 0..3 {
        node.mine().await;
    }
    node.delay_disk();
    let response = node.response("/v1/events?after=0").await;
    assert_eq!(response.status().as_u16(), 200);
    let change = next_change(&mut response.into_body().into_data_stream()).await;
    assert!(matches!(change, ChainEvent::Connected(block) if block.id == first));
}

#[tokio::test]
async fn a_reader_goes_on_from_any_block_without_a_gap_or_a_repetition() {
    let node = Node::start();
    let paid = pay(ALICE, coin(ALICE, 0), 30);
    let other = pay(BOB, coin(BOB, 0), 30);
    node.submit(&paid).await;
    node.submit(&other).await;
    let ours = node.mine().await;
    let mut stream = node.response("/v1/events?after=0").await.into_body().into_data_stream();
    let ChainEvent::Connected(block) = next_change(&mut stream).await else {
        panic!("the first block was connected")
    };
    assert_eq!((block.id, block.height, block.transactions.len()), (ours, Height(1), 3));
    let first = block_by_bob(chain().id(), 1, Vec::new());
    let second = block_by_bob(first.id(), 2, Vec::new());
    node.receive(first.clone()).await;
    node.receive(second.clone()).await;
    let third = node.mine().await;

    let address = address(ALICE);
    let resumed = node.response(&format!("/v1/events?after={ours}&address={address}")).await;
    for mut stream in [stream, resumed.into_body().into_data_stream()] {
        let mut seen = Vec::new();
        for _ in 0..4 {
            seen.push(match next_change(&mut stream).await {
                ChainEvent::Connected(block) => (true, block.id),
                ChainEvent::Disconnected(block) => (false, block.id),
            });
        }
        assert_eq!(seen, [(false, ours), (true, first.id()), (true, second.id()), (true, third)]);
    }
    // A browser repeats the query and adds the last id.
    let path = format!("/v1/events?after=0&address={address}");
    let header = [("last-event-id", second.id().to_string())];
    let headers = header.each_ref().map(|(name, id)| (*name, id.as_str()));
    let mut stream = node.response_with(&path, &headers).await.into_body().into_data_stream();
    let ChainEvent::Connected(block) = next_change(&mut stream).await else {
        panic!("the third block was connected")
    };
    assert_eq!((block.id, block.transactions), (third, vec![paid.id()]));

    for (query, status, expected) in [
        ("after=9", 404, "unknown_block"),
        ("after=x", 400, "bad_request"),
        ("since=0", 400, "bad_request"),
    ] {
        let (got, body) = node.get(&format!("/v1/events?{query}")).await;
        assert_eq!((got.as_u16(), code(&body)), (status, expected), "{query}");
    }
}

#[tokio::test]
async fn a_slow_reader_learns_how_many_events_it_missed() {
    let node = Node::start();
    let mut stream = node.response("/v1/events").await.into_body().into_data_stream();
    let peer = |number: usize| ApiEvent::Peer { peer_id: number.to_string(), up: true };
    for number in 0..EVENTS_MAX + 3 {
        node.handle.publish(peer(number));
    }
    assert_eq!(
        next(&mut stream).await.as_deref(),
        Some("event: lagged\ndata: {\"event\":\"lagged\",\"missed\":3}")
    );
    let oldest_kept = "event: peer\ndata: {\"event\":\"peer\",\"peer_id\":\"3\",\"up\":true}";
    assert_eq!(next(&mut stream).await.as_deref(), Some(oldest_kept));
}

#[tokio::test]
async fn a_stream_of_events_ends_when_the_node_stops() {
    let node = Node::start();
    let (stop, stopped) = watch::channel(false);
    let handle: NodeHandle = node.handle.clone();
    let app = synod_node::api::router(
        crate::routes(),
        handle,
        prometheus_client::registry::Registry::default(),
        stopped,
    );
    let reading =
        tokio::spawn(async move { call(&app, "GET", "/v1/events", Body::empty(), &[]).await });
    stop.send_replace(true);
    let ended = tokio::time::timeout(Duration::from_secs(20), reading).await;
    let (status, _, _) =
        ended.expect("the stream must end in time").expect("the reader does not panic");
    assert_eq!(status.as_u16(), 200);
}

#[tokio::test]
async fn metrics_describe_the_node_without_peer_or_transaction_ids() {
    let node = Node::start();
    node.submit(&pay(ALICE, coin(ALICE, 0), 30)).await;
    node.mine().await;
    let tx = pay(ALICE, coin(ALICE, 1), 30);
    node.submit(&tx).await;
    let response = node.response("/metrics").await;
    let content_type = response.headers()["content-type"].to_str().expect("text").to_owned();
    assert!(content_type.starts_with("application/openmetrics-text"), "{content_type}");
    let text = node.get("/metrics").await.1.as_str().expect("text").to_owned();
    let bytes = format!("synod_mempool_bytes {}", tx.len());
    let lines = [
        "synod_chain_height 1",
        "synod_chain_header_height 1",
        "synod_chain_settled 1",
        "synod_chain_supply_units 2050",
        "synod_mempool_payments 1",
        &bytes,
        "synod_mempool_conflicts 0",
        "synod_hashes_total 99",
        "synod_hash_rate 12.5",
        "synod_peers 1",
        // Two transactions, a block, and a UTXO from disk for each transaction.
        "synod_steps_total 5",
        "synod_store_file_bytes 4096",
        "synod_submits_total{result=\"accepted\"} 2",
        "# TYPE synod_messages_sent_bytes counter",
        "# TYPE synod_rejects counter",
    ];
    for line in lines {
        assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
    }
    assert!(text.ends_with("# EOF\n"));
    assert!(!text.contains(NEIGHBOUR), "metrics must not contain a peer id:\n{text}");
    assert!(
        !text.contains(&tx.id().to_string()),
        "metrics must not contain a transaction id:\n{text}"
    );
}
