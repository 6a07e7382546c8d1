//! Waits for a newly started node to reach its network, and diagnoses why if it does not.

use std::net::SocketAddr;
use std::time::Duration;

use futures::future::join_all;
use synod_node::api::client::Client;
use synod_node::api::types::RefusedPeer;
use synod_node::net::Multiaddr;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::description::settings::Transport;
use crate::folder::create::ip_of;
use crate::poll::Poll;

/// How long a node may have no connection before that is reported. The node dials four times in
/// this period.
pub const CONTACT_TIME: Duration = Duration::from_secs(10);

/// Waits until the node behind `client` is connected to another node. If that takes longer than
/// [`CONTACT_TIME`], calls `on_alone` once with a diagnosis for each bootstrap address.
pub async fn wait_for_contact(
    client: &Client,
    bootstrap: &[Multiaddr],
    on_alone: impl FnOnce(Vec<String>),
) {
    let patience = Poll::within(CONTACT_TIME);
    let poll = Poll::endless().every(POLL);
    let mut on_alone = Some(on_alone);
    loop {
        match client.status().await {
            Ok(status) if status.peers > 0 => return,
            Ok(status) if patience.is_overdue() => {
                if let Some(on_alone) = on_alone.take() {
                    let lines = bootstrap.iter().map(|it| explain(it, &status.refused));
                    on_alone(join_all(lines).await);
                }
            }
            Ok(_) | Err(_) => {}
        }
        poll.again().await;
    }
}

/// The interval between requests to the node.
const POLL: Duration = Duration::from_millis(250);

/// Returns the socket address and transport of `address`; `None` if a node cannot dial it.
pub(crate) fn endpoint(address: &Multiaddr) -> Option<(SocketAddr, Transport)> {
    let text = address.to_string();
    let parts: Vec<&str> = text.split("/p2p/").next()?.split('/').skip(3).collect();
    let (port, transport) = match parts[..] {
        ["tcp", port] => (port, Transport::Tcp),
        ["udp", port, "quic-v1"] => (port, Transport::Quic),
        _ => return None,
    };
    let port = port.parse().ok().filter(|port| *port != 0)?;
    Some((SocketAddr::new(ip_of(address)?, port), transport))
}

async fn explain(address: &Multiaddr, refused: &[RefusedPeer]) -> String {
    let text = address.to_string();
    let Some((socket, transport)) = endpoint(address) else { return format!("{text}: no answer") };
    let is_meant = |peer: &&RefusedPeer| text.ends_with(&peer.peer_id) || !text.contains("/p2p/");
    if let Some(peer) = refused.iter().find(is_meant) {
        return format!("{socket}: {}", peer.reason);
    }
    if transport == Transport::Quic {
        return format!("{socket}: the expected node does not answer over QUIC");
    }
    let reason = match timeout(CONNECT_TIME_MAX, TcpStream::connect(socket)).await {
        Ok(Ok(_)) => "something listens there, but not the expected node, or it admits no more",
        Ok(Err(_)) if socket.ip().is_loopback() => "nothing listens there on this machine",
        Ok(Err(error)) => return format!("{socket}: {error}"),
        Err(_) => "no answer; a firewall may be in the way",
    };
    format!("{socket}: {reason}")
}

/// The time limit of a connection that only tests an address.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_stranger_at_an_address_is_told_from_a_peer_that_was_refused() {
        let stranger = std::net::TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let socket = stranger.local_addr().expect("it listens");
        let address = format!("/ip4/127.0.0.1/tcp/{}", socket.port()).parse().expect("an address");
        let line = explain(&address, &[]).await;
        assert!(line.starts_with(&format!("{socket}: something listens there")), "{line}");
        let reason = "it is on another chain".to_owned();
        let refused = RefusedPeer { peer_id: "12D3".to_owned(), reason, count: 1, era: None };
        assert_eq!(
            explain(&address, &[refused]).await,
            format!("{socket}: it is on another chain")
        );
    }
}
