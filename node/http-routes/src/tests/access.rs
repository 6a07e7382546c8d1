//! Who may use the API, and what the server itself answers.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use axum::http::Request;
use prometheus_client::registry::Registry;
use synod_node::api::client::Client;
use synod_node::api::types::HEADER_TIME_MAX;
use synod_node::api::{Access, Ends, serve_with_limit};
use synod_node::config::Config;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;

use crate::testing::{Node, code};

const TOKEN: (&str, &str) = ("authorization", "Bearer secret");
const PAGE: (&str, &str) = ("origin", "http://localhost:3000");
const STRANGE_PAGE: (&str, &str) = ("origin", "http://attacker.example");

/// The client's address, the method, the headers, and the error's code.
type Case =
    (&'static str, &'static str, &'static [(&'static str, &'static str)], Option<&'static str>);

fn access() -> Access {
    Access::new(&["node.example".into()], &["http://localhost:3000".into()], Some("secret"))
}

#[test]
fn programs_on_this_machine_need_nothing_and_all_others_a_token() {
    let here = "127.0.0.1";
    let there = "10.0.0.7";
    const LOCAL: (&str, &str) = ("host", "127.0.0.1:8001");
    let cases: &[Case] = &[
        // Without an origin, everything on loopback works.
        (here, "GET", &[LOCAL], None),
        (here, "POST", &[LOCAL], None),
        (here, "DELETE", &[("host", "localhost")], None),
        (here, "POST", &[("host", "LOCALHOST.:8001")], None),
        (here, "POST", &[("host", "127.8.8.8")], None),
        ("::1", "POST", &[("host", "[::1]:8001")], None),
        ("::ffff:127.0.0.1", "POST", &[LOCAL], None),
        (here, "GET", &[], None), // HTTP/1.0 has no `Host`, and no browser uses it.
        // Other hosts must be allowed by name.
        (here, "GET", &[("host", "attacker.example:8001")], Some("host_forbidden")),
        (here, "GET", &[("host", "127.0.0.1.attacker.example")], Some("host_forbidden")),
        (here, "GET", &[("host", "localhost.attacker.example")], Some("host_forbidden")),
        (here, "GET", &[("host", "192.168.0.9")], Some("host_forbidden")),
        (here, "GET", &[("host", "")], Some("host_forbidden")),
        (here, "GET", &[LOCAL, ("host", "attacker.example")], Some("host_forbidden")),
        (here, "GET", &[("host", "attacker.example"), TOKEN], Some("host_forbidden")),
        (here, "GET", &[("host", "Node.Example:80")], None),
        // Pages of allowed origins may read, and their commands need the token.
        (here, "GET", &[LOCAL, PAGE], None),
        (here, "OPTIONS", &[LOCAL, PAGE, ("access-control-request-method", "POST")], None),
        (here, "POST", &[LOCAL, PAGE], Some("token_required")),
        (here, "OPTIONS", &[LOCAL, PAGE], Some("token_required")),
        (here, "POST", &[LOCAL, PAGE, ("authorization", "Bearer wrong")], Some("token_required")),
        (here, "POST", &[LOCAL, PAGE, TOKEN], None),
        (here, "GET", &[LOCAL, STRANGE_PAGE], Some("origin_forbidden")),
        (here, "POST", &[LOCAL, STRANGE_PAGE, TOKEN], Some("origin_forbidden")),
        (here, "POST", &[LOCAL, ("origin", "null")], Some("origin_forbidden")),
        (
            here,
            "OPTIONS",
            &[LOCAL, STRANGE_PAGE, ("access-control-request-method", "POST")],
            Some("origin_forbidden"),
        ),
        // Other machines need the token for everything.
        (there, "GET", &[("host", "node.example")], Some("token_required")),
        (there, "GET", &[("host", "10.0.0.5:8001")], Some("token_required")),
        (there, "GET", &[("host", "10.0.0.5:8001"), TOKEN], None),
        (there, "POST", &[("host", "node.example"), TOKEN], None),
        (there, "GET", &[("host", "attacker.example"), TOKEN], Some("host_forbidden")),
    ];
    for (remote, method, headers, expected) in cases {
        let remote: IpAddr = remote.parse().expect("an address");
        let local = if remote.to_canonical().is_loopback() { remote } else { [10, 0, 0, 5].into() };
        let request =
            headers.iter().fold(Request::builder().method(*method), |request, (name, value)| {
                request.header(*name, *value)
            });
        let result = access().check(Ends { local, remote }, &request.body(()).expect("a request"));
        let got = result.as_ref().err().map(|failure| failure.code());
        assert_eq!(got, *expected, "{method} from {remote} with {headers:?}");
    }
    let without_token = Access::new(&[], &["http://localhost:3000".into()], None);
    let request =
        Request::post("/").header(PAGE.0, PAGE.1).header("authorization", "Bearer ").body(());
    let ends = Ends { local: [127, 0, 0, 1].into(), remote: [127, 0, 0, 1].into() };
    assert!(
        without_token.check(ends, &request.expect("a request")).is_err(),
        "no token is never the right one"
    );
}

#[test]
fn a_token_is_made_once_and_only_if_something_needs_it() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("api.token");
    let load = |settings: &str| {
        let text = format!("name = \"a\"\ngenesis = \"g\"\ndata = \".\"\n{settings}");
        Access::load(
            &Config::parse(&text, &folder.path().join("node.toml")).expect("a configuration"),
        )
    };
    load("").expect("the default needs no token");
    assert!(!path.exists());
    load("api = \"0.0.0.0:0\"").expect("a new token");
    let token = std::fs::read_to_string(&path).expect("a token");
    assert_eq!(token.trim().len(), 64);
    load("[network]\napi_origins = [\"http://localhost:3000\"]").expect("the same token");
    assert_eq!(std::fs::read_to_string(&path).expect("a token"), token);
    std::fs::write(&path, "\n").expect("written");
    let error = load("api = \"0.0.0.0:0\"").expect_err("an empty token would let everybody in");
    assert!(
        error.to_string().ends_with("api.token is empty; remove it to get a new token"),
        "{error}"
    );
}

/// Starts a server on loopback. It stops when the sender is dropped.
async fn serve(node: &Node, header_time_max: Duration) -> (SocketAddr, oneshot::Sender<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    let (stop, stopped) = oneshot::channel::<()>();
    let stop_signal = async {
        let _ = stopped.await;
    };
    let handle = node.handle.clone();
    tokio::spawn(serve_with_limit(
        listener,
        crate::routes(),
        handle,
        Registry::default(),
        access(),
        Box::pin(stop_signal),
        header_time_max,
    ));
    (address, stop)
}

/// Sends bytes and reads until the server closes the connection. Returns the head and the body of
/// the answer.
async fn exchange(address: SocketAddr, request: &str) -> (String, String) {
    let mut stream = TcpStream::connect(address).await.expect("connected");
    stream.write_all(request.as_bytes()).await.expect("sent");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.expect("the server closes the connection in order");
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
    (head.to_owned(), body.to_owned())
}

#[tokio::test]
async fn requests_on_a_socket_are_checked_and_all_errors_have_the_common_format() {
    let node = Node::start();
    let (address, _stop) = serve(&node, HEADER_TIME_MAX).await;
    let long = "x".repeat(70_000);
    let cases = [
        ("GET /health HTTP/1.1\r\nhost: attacker.example".to_owned(), "403", "host_forbidden"),
        (
            "POST /v1/items?name=x HTTP/1.1\r\nhost: localhost\r\n\
             origin: http://attacker.example\r\ncontent-type: text/plain"
                .to_owned(),
            "403",
            "origin_forbidden",
        ),
        (
            "POST /v1/find HTTP/1.1\r\nhost: localhost\r\norigin: http://localhost:3000".to_owned(),
            "401",
            "token_required",
        ),
        ("GET /v2 HTTP/1.1\r\nhost: localhost".to_owned(), "404", "not_found"),
        (
            "GET /v1/items?name=two words HTTP/1.1\r\nhost: localhost".to_owned(),
            "400",
            "bad_request",
        ),
        (format!("GET /{long} HTTP/1.1\r\nhost: localhost"), "414", "uri_too_long"),
        (
            format!("GET / HTTP/1.1\r\n{}host: localhost", "x: y\r\n".repeat(200)),
            "431",
            "headers_too_large",
        ),
    ];
    for (request, status, expected) in cases {
        let (head, body) =
            exchange(address, &format!("{request}\r\nconnection: close\r\n\r\n")).await;
        let line = request.lines().next().unwrap_or_default().chars().take(60).collect::<String>();
        assert_eq!(head.split(' ').nth(1), Some(status), "{line}: {head}");
        assert_eq!(code(&serde_json::from_str(&body).expect("JSON")), expected, "{line}");
        assert!(head.contains("\r\ncontent-type: application/json"), "{line}: {head}");
    }
}

#[tokio::test]
async fn pages_of_allowed_origins_can_read_answers_and_ask_for_permission() {
    let node = Node::start();
    let (address, _stop) = serve(&node, HEADER_TIME_MAX).await;
    let page = "host: localhost\r\nconnection: close\r\norigin: http://localhost:3000";
    let allowed = "\r\naccess-control-allow-origin: http://localhost:3000\r\n";
    let (head, _) = exchange(address, &format!("GET /health HTTP/1.1\r\n{page}\r\n\r\n")).await;
    assert!(head.starts_with("HTTP/1.1 200 ") && head.contains(allowed), "{head}");
    let request = format!(
        "OPTIONS /v1/transactions HTTP/1.1\r\n{page}\r\naccess-control-request-method: \
         POST\r\n\r\n"
    );
    let (head, _) = exchange(address, &request).await;
    assert!(head.starts_with("HTTP/1.1 204 ") && head.contains(allowed), "{head}");
    assert!(
        head.contains(
            "\r\naccess-control-allow-headers: authorization, content-type, last-event-id"
        ),
        "{head}"
    );
    let (head, _) =
        exchange(address, "GET /health HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n")
            .await;
    assert!(head.starts_with("HTTP/1.1 200 ") && !head.contains("access-control"), "{head}");
}

#[tokio::test]
async fn a_connection_without_complete_headers_is_closed() {
    let node = Node::start();
    let (address, _stop) = serve(&node, Duration::from_millis(50)).await;
    let answer = exchange(address, "GET /health HTTP/1.1\r\nhost: localhost\r\n").await;
    assert_eq!(answer, (String::new(), String::new()));
    // The limit is for headers only: a client that has sent them may wait for events.
    let mut events =
        Client::new(&address.to_string()).with_token("secret").events().await.expect("a stream");
    exchange(address, "GET /health HTTP/1.1\r\n").await;
    node.mine().await;
    assert!(events.next().await.is_ok_and(|event| event.is_some()));
}
