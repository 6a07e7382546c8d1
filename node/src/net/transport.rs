//! The node's transports: TCP with Noise, Yamux and injectable faults, and QUIC.

use std::io;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::Either;
use libp2p::core::muxing::StreamMuxerBox;
use libp2p::core::transport::{Boxed, ListenerId};
use libp2p::core::upgrade::Version;
use libp2p::identity::Keypair;
use libp2p::multiaddr::Protocol;
use libp2p::swarm::SwarmEvent;
use libp2p::{Multiaddr, PeerId, Swarm, Transport as _, metrics, noise, quic, tcp, yamux};
use prometheus_client::registry::Registry;

use super::NetError;
use super::behaviour::{Behaviour, BehaviourEvent};
use super::shape::Links;

/// Builds the transport that combines TCP and QUIC.
pub(super) fn build(
    keypair: &Keypair,
    links: Arc<Links>,
    registry: &mut Registry,
) -> Result<Boxed<(PeerId, StreamMuxerBox)>, NetError> {
    let noise = noise::Config::new(keypair)
        .map_err(|error| NetError::Config { reason: format!("noise: {error}") })?;
    let tcp = tcp::tokio::Transport::new(tcp::Config::default())
        .map(move |stream, point| links.wrap(stream, &point))
        .upgrade(Version::V1Lazy)
        .authenticate(noise)
        .multiplex(yamux::Config::default())
        .timeout(HANDSHAKE_TIMEOUT)
        .map(|(peer, muxer), _| (peer, StreamMuxerBox::new(muxer)));
    let quic = quic::tokio::Transport::new(quic::Config::new(keypair))
        .map(|(peer, muxer), _| (peer, StreamMuxerBox::new(muxer)));
    let both = tcp.or_transport(quic).map(|either, _| match either {
        Either::Left(connection) | Either::Right(connection) => connection,
    });
    Ok(metrics::BandwidthTransport::new(both, registry)
        .map(|(peer, muxer), _| (peer, StreamMuxerBox::new(muxer)))
        .boxed())
}

/// The result of [`listen`].
#[derive(Default)]
pub(super) struct Listening {
    /// The addresses at which the swarm listens. An unspecified address such as `0.0.0.0` is
    /// replaced by the addresses of all interfaces.
    pub(super) addresses: Vec<Multiaddr>,
    /// Other events that arrived before all addresses were confirmed.
    pub(super) early_events: Vec<Event>,
}

/// An event of the node's swarm.
pub(super) type Event = SwarmEvent<BehaviourEvent>;

/// Listens at the addresses and waits until the swarm has confirmed them.
pub(super) async fn listen(
    swarm: &mut Swarm<Behaviour>,
    addresses: &[Multiaddr],
) -> Result<Listening, NetError> {
    let mut pending = Vec::new();
    for address in addresses {
        check_port(address)?;
        let id =
            swarm.listen_on(address.clone()).map_err(|error| address_error(address, &error))?;
        pending.push((id, address.clone()));
    }
    let mut listening = Listening::default();
    let confirmation = async {
        while !pending.is_empty() {
            on_listen_event(swarm.select_next_some().await, &mut pending, &mut listening)?;
        }
        Ok(())
    };
    match tokio::time::timeout(LISTEN_TIMEOUT, confirmation).await {
        Ok(result) => result.map(|()| listening),
        Err(_) => {
            let (_, address) = pending.swap_remove(0);
            Err(NetError::Address {
                address,
                reason: "no network interface has this address".into(),
            })
        }
    }
}

fn on_listen_event(
    event: Event,
    pending: &mut Vec<(ListenerId, Multiaddr)>,
    listening: &mut Listening,
) -> Result<(), NetError> {
    match event {
        SwarmEvent::NewListenAddr { listener_id, address } => {
            pending.retain(|(id, _)| *id != listener_id);
            listening.addresses.push(address);
        }
        SwarmEvent::ListenerClosed { listener_id, reason, .. } => {
            if let Some((_, address)) = pending.iter().find(|(id, _)| *id == listener_id) {
                let reason =
                    reason.err().map_or_else(|| "it was closed".into(), |error| error.to_string());
                return Err(NetError::Address { address: address.clone(), reason });
            }
        }
        SwarmEvent::ListenerError { listener_id, error } => {
            if let Some((_, address)) = pending.iter().find(|(id, _)| *id == listener_id) {
                return Err(address_error(address, &error));
            }
        }
        other => listening.early_events.push(other),
    }
    Ok(())
}

/// Checks that a port is free by binding it briefly. libp2p's own sockets cannot detect this,
/// because they allow other processes of the same user to bind the same port (`SO_REUSEPORT`).
fn check_port(address: &Multiaddr) -> Result<(), NetError> {
    let socket = socket_of(address).ok_or_else(|| {
        address_error(address, &"expected /ip4/…/tcp/… or /ip4/…/udp/…/quic-v1 (or /ip6/…)")
    })?;
    let bound = match socket {
        Socket::Tcp(socket) => TcpListener::bind(socket).map(drop),
        Socket::Udp(socket) => UdpSocket::bind(socket).map(drop),
    };
    match bound {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
            Err(NetError::PortInUse { address: address.clone() })
        }
        Err(error) => Err(address_error(address, &error)),
    }
}

fn address_error(address: &Multiaddr, reason: &dyn std::fmt::Display) -> NetError {
    NetError::Address { address: address.clone(), reason: reason.to_string() }
}

#[derive(Debug, PartialEq, Eq)]
enum Socket {
    Tcp(SocketAddr),
    Udp(SocketAddr),
}

/// The socket that a listen address needs.
fn socket_of(address: &Multiaddr) -> Option<Socket> {
    let mut parts = address.iter();
    let ip = match parts.next()? {
        Protocol::Ip4(ip) => ip.into(),
        Protocol::Ip6(ip) => ip.into(),
        _ => return None,
    };
    match (parts.next()?, parts.next(), parts.next()) {
        (Protocol::Tcp(port), None, None) => Some(Socket::Tcp(SocketAddr::new(ip, port))),
        (Protocol::Udp(port), Some(Protocol::QuicV1), None) => {
            Some(Socket::Udp(SocketAddr::new(ip, port)))
        }
        _ => None,
    }
}

/// The time limit for establishing a TCP connection, the same as libp2p's default (`SwarmBuilder`).
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The time limit for listening. Addresses are confirmed at once, unless no interface has them.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tcp_and_quic_addresses_are_accepted() {
        let socket = |text: &str| socket_of(&text.parse().expect("the address is valid"));
        assert_eq!(
            socket("/ip4/127.0.0.1/tcp/7"),
            Some(Socket::Tcp("127.0.0.1:7".parse().expect("the address is valid")))
        );
        assert_eq!(
            socket("/ip6/::1/udp/7/quic-v1"),
            Some(Socket::Udp("[::1]:7".parse().expect("the address is valid")))
        );
        for text in [
            "/ip4/127.0.0.1/udp/7",
            "/dns4/localhost/tcp/7",
            "/ip4/127.0.0.1/tcp/7/ws",
            "/ip4/127.0.0.1",
        ] {
            assert_eq!(socket(text), None, "{text}");
        }
    }
}
