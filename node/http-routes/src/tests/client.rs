//! The typed client against the API on a real socket.

use std::net::SocketAddr;
use std::time::Duration;

use prometheus_client::registry::Registry;
use synod_ledger::{Amount, Height};
use synod_node::api::Access;
use synod_node::api::client::{Client, ClientError};
use synod_node::api::types::{
    AddressQuery, ApiEvent, BlockRef, ChainQuery, Faults, MempoolQuery, Shape, TransactionStatus,
    TreeQuery,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::testing::{ALICE, BOB, NEIGHBOUR, Node, address, chain, coin, pay};

struct TestServer {
    node: Node,
    client: Client,
    stop: oneshot::Sender<()>,
    server: JoinHandle<()>,
}

async fn serve() -> TestServer {
    let node = Node::start();
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let client = Client::new(&listener.local_addr().expect("bound").to_string());
    let (stop, stopped) = oneshot::channel();
    let stop_signal = async {
        let _ = stopped.await;
    };
    let handle = node.handle.clone();
    let access = Access::default();
    let server = tokio::spawn(synod_node::api::serve(
        listener,
        crate::routes(),
        handle,
        Registry::default(),
        access,
        Box::pin(stop_signal),
    ));
    TestServer { node, client, stop, server }
}

#[tokio::test]
async fn the_client_reads_the_answers_of_all_routes_that_need_no_overlay() {
    let TestServer { node, client, stop, server } = serve().await;
    let mut events = client.events().await.expect("a stream");
    let txs: Vec<_> = (0..3).map(|index| pay(ALICE, coin(ALICE, index), 10)).collect();
    assert_eq!(client.submit(&txs[0]).await.map(|submitted| submitted.id), Ok(txs[0].id()));
    let conflicting = pay(ALICE, coin(ALICE, 0), 11);
    let results = client
        .submit_batch(&[txs[1].clone(), conflicting, txs[2].clone()])
        .await
        .expect("an answer");
    let id = |index: usize| results[index].as_ref().map(|submitted| submitted.id);
    assert_eq!((id(0), id(2)), (Ok(txs[1].id()), Ok(txs[2].id())));
    assert_eq!(results[1].as_ref().map_err(|error| error.code.as_str()), Err("tx_conflict"));
    assert_eq!(events.next().await, Ok(Some(ApiEvent::Transaction { id: txs[0].id() })));

    assert_eq!(
        client.mempool(MempoolQuery::default()).await.map(|mempool| mempool.payments),
        Ok(3)
    );
    let tip = node.mine().await;
    assert!(client.health().await.is_ok_and(|health| health.settled));
    assert_eq!(client.status().await.map(|status| status.tip), Ok(tip));
    assert_eq!(client.peers().await.map(|peers| peers.len()), Ok(1));
    let query = ChainQuery { before: None, limit: Some(1) };
    assert_eq!(client.chain(query).await.map(|blocks| blocks[0].id), Ok(tip));
    assert_eq!(client.tree(TreeQuery { depth: Some(1) }).await.map(|nodes| nodes[0].id), Ok(tip));
    let block = client.block(BlockRef::Height(Height(1))).await.expect("a block");
    assert_eq!(block.transactions.len(), 3);
    assert_eq!(client.block(BlockRef::Id(tip)).await, Ok(block));
    let info = client.transaction(txs[0].id()).await.expect("a transaction");
    assert_eq!(info.status, TransactionStatus::Confirmed);
    let bob =
        client.address(address(BOB), AddressQuery { coins: Some(0) }).await.expect("an address");
    assert_eq!((bob.balance, bob.coins.len()), (Amount(1_030), 0));
    let shape = Shape { delay_ms: 5, ..Shape::default() };
    let faults = Faults { links: [(NEIGHBOUR.to_owned(), shape)].into(), ..Faults::default() };
    assert_eq!(client.set_faults(&faults).await.as_ref(), Ok(&faults));
    assert_eq!(client.faults().await, Ok(faults));
    assert!(client.metrics().await.is_ok_and(|text| text.contains("synod_chain_height 1")));
    assert!(client.openapi().await.is_ok_and(|document| document["paths"].is_object()));

    let unknown = client.transaction(synod_ledger::TxId(chain().id().0)).await;
    let Err(ClientError::Api(error)) = unknown else {
        panic!("expected an API error, got {unknown:?}")
    };
    assert_eq!(
        (error.status, error.code.as_str(), error.hint.is_some()),
        (404, "unknown_transaction", true)
    );

    // The open event stream must not delay the shutdown.
    stop.send(()).expect("the server runs");
    let ended = tokio::time::timeout(Duration::from_secs(20), server)
        .await
        .expect("the server ends in time");
    ended.expect("the server does not panic");
    while events.next().await.expect("a clean end").is_some() {}
    assert!(matches!(client.status().await, Err(ClientError::Unreachable { .. })));
}

/// A server that reads one request, sends `answer`, which may be invalid, and closes the
/// connection.
async fn serve_once(answer: &'static str) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.expect("a caller");
        let mut request = [0; 4_096];
        let read = stream.read(&mut request).await.expect("a request");
        assert!(read > 0, "the caller must send a request");
        stream.write_all(answer.as_bytes()).await.expect("the caller reads");
    });
    address
}

#[tokio::test]
async fn the_client_distinguishes_refused_unsent_and_unanswered_requests() {
    let tx = pay(ALICE, coin(ALICE, 0), 10);
    // Bound and dropped, so that the port is closed.
    let closed = TcpListener::bind("127.0.0.1:0")
        .await
        .and_then(|listener| listener.local_addr())
        .expect("a port");
    let error = Client::new(&closed.to_string()).submit(&tx).await.expect_err("the port is closed");
    assert!(matches!(error, ClientError::Unreachable { .. }), "{error:?}");
    assert!(!error.leaves_result_unknown());

    let truncated = serve_once("HTTP/1.1 202 Accepted\r\ncontent-length: 100\r\n\r\n{").await;
    let error = Client::new(&truncated.to_string())
        .submit(&tx)
        .await
        .expect_err("the answer is incomplete");
    assert!(matches!(error, ClientError::Unanswered { .. }), "{error:?}");
    assert!(error.leaves_result_unknown());

    let unanswered = serve_once("").await;
    let error =
        Client::new(&unanswered.to_string()).submit(&tx).await.expect_err("there is no answer");
    assert!(matches!(error, ClientError::Unanswered { .. }), "{error:?}");

    let foreign = serve_once("HTTP/1.1 404 Not Found\r\ncontent-length: 2\r\n\r\nno").await;
    let error = Client::new(&format!("http://{foreign}/"))
        .submit(&tx)
        .await
        .expect_err("the answer is not synod's");
    assert!(matches!(error, ClientError::Protocol { .. }), "{error:?}");

    let body = "{\"error\":{\"code\":\"unknown_result\",\"message\":\"stopped\"}}";
    let answer =
        format!("HTTP/1.1 503 Service Unavailable\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    let stopped = serve_once(answer.leak()).await;
    let error = Client::new(&stopped.to_string()).submit(&tx).await.expect_err("the node stopped");
    assert!(matches!(&error, ClientError::Api(error) if error.status == 503), "{error:?}");
    assert!(error.leaves_result_unknown());
}

#[tokio::test]
async fn the_client_gives_up_on_a_server_that_does_not_answer() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let client = Client::with_timeout(&address, Duration::from_millis(50));
    let error = client.status().await.expect_err("no answer arrives");
    assert_eq!(error.to_string(), format!("no answer from http://{address}/v1/status: timed out"));
    assert!(error.leaves_result_unknown());
}

#[tokio::test]
async fn the_client_parses_valid_events_and_refuses_invalid_ones() {
    let head = "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n";
    let cases = [
        (
            ": keep-alive\n\nevent: peer\r\ndata: {\"event\":\"peer\",\r\ndata: \
             \"peer_id\":\"p\",\"up\":false}\r\n\r\n",
            true,
        ),
        ("data: {\"event\":\"tip\"}\n\n", false),
        ("data: no json\n\n", false),
    ];
    for (text, is_valid) in cases {
        let address = serve_once(format!("{head}{text}").leak()).await;
        let mut events = Client::new(&address.to_string()).events().await.expect("a stream");
        let first = events.next().await;
        if is_valid {
            assert_eq!(first, Ok(Some(ApiEvent::Peer { peer_id: "p".to_owned(), up: false })));
            assert_eq!(events.next().await, Ok(None));
        } else {
            assert!(matches!(first, Err(ClientError::Protocol { .. })), "{text}: {first:?}");
        }
    }
}

#[tokio::test]
async fn dropping_a_stream_closes_its_connection_although_the_server_is_silent() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let client = Client::new(&listener.local_addr().expect("bound").to_string());
    let answering = async {
        let (mut socket, _) = listener.accept().await.expect("a caller");
        let read = socket.read(&mut [0; 4_096]).await.expect("a request");
        assert!(read > 0, "the caller must send a request");
        socket.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.expect("the caller reads");
        socket
    };
    let (events, mut socket) = tokio::join!(client.events(), answering);
    drop(events.expect("a stream"));

    // After 35 s, the client would end the stream because of the silence.
    let mut rest = Vec::new();
    let end = tokio::time::timeout(Duration::from_secs(30), socket.read_to_end(&mut rest)).await;
    end.expect("the client closes the connection").expect("it ends without an error");
}
