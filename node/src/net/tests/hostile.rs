//! A node of the same chain that violates the protocols.

use futures::io::AsyncWriteExt as _;
use futures::{AsyncReadExt as _, StreamExt as _};
use libp2p::swarm::{NetworkBehaviour, SwarmEvent};
use libp2p::{StreamProtocol, SwarmBuilder, identify, noise, tcp, yamux};
use synod_machine::Rng;

use super::*;

#[derive(NetworkBehaviour)]
struct HostileBehaviour {
    identify: identify::Behaviour,
    streams: libp2p_stream::Behaviour,
}

/// Connects to the node as a peer of its chain and returns a control that opens streams.
async fn hostile_peer(node: &Node) -> libp2p_stream::Control {
    peer_with_gossip(node).await.0
}

/// Like [`hostile_peer`], and also returns the streams on which the node sends gossip.
async fn peer_with_gossip(node: &Node) -> (libp2p_stream::Control, libp2p_stream::IncomingStreams) {
    let mut swarm = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .expect("the TCP configuration is valid")
        .with_behaviour(|key| HostileBehaviour {
            identify: identify::Behaviour::new(identify::Config::new(
                format!("/synod/{GENESIS}/gossipsub/6"),
                key.public(),
            )),
            streams: libp2p_stream::Behaviour::new(),
        })
        .expect("the behaviour is valid")
        .build();
    let mut control = swarm.behaviour().streams.new_control();
    let mut accepted = control.accept(FRAMES).expect("the protocol is accepted only once");
    let gossip = control.accept(GOSSIPSUB).expect("the protocol is accepted only once");
    swarm.dial(node.address()).expect("the address is valid");
    while !matches!(swarm.select_next_some().await, SwarmEvent::ConnectionEstablished { .. }) {}
    // Accept the node's streams, and keep each open until a frame arrives.
    tokio::spawn(async move {
        loop {
            tokio::select! {
                _ = swarm.select_next_some() => {}
                Some((_, mut stream)) = accepted.next() => {
                    tokio::spawn(async move { stream.read(&mut [0]).await });
                }
            }
        }
    });
    (control, gossip)
}

/// Opens a stream, writes these bytes and closes it.
async fn send_bytes(
    control: &mut libp2p_stream::Control,
    peer: PeerId,
    protocol: StreamProtocol,
    bytes: &[u8],
) {
    // The node may have stopped supporting the protocol for this peer.
    let opened = timeout(TIMEOUT, control.open_stream(peer, protocol))
        .await
        .expect("the node answers in time");
    let Ok(mut stream) = opened else { return };
    // The node may drop the stream before all bytes are written.
    let _ = stream.write_all(bytes).await;
    let _ = stream.close().await;
}

/// Waits until the node refuses a frame, and returns the reason.
async fn refusal(node: &mut Node) -> FrameRefusal {
    node.wait("a refusal", |event| match event {
        NetEvent::FrameRefused { reason, .. } => Some(reason),
        NetEvent::Frame { bytes, .. } => {
            panic!("the node accepted a frame of {} bytes", bytes.len())
        }
        _ => None,
    })
    .await
}

#[tokio::test]
async fn invalid_frames_are_refused_and_valid_ones_still_accepted() {
    let mut node = Node::new(&[]).await;
    let mut control = hostile_peer(&node).await;
    let peer = node.peer();
    let length_above_limit = u32::try_from(FRAME_BYTES_MAX + 1).expect("it fits").to_le_bytes();
    send_bytes(&mut control, peer, FRAMES, &length_above_limit).await;
    assert_eq!(refusal(&mut node).await, FrameRefusal::Oversized);
    send_bytes(&mut control, peer, FRAMES, &u32::MAX.to_le_bytes()).await;
    assert_eq!(refusal(&mut node).await, FrameRefusal::Oversized);
    send_bytes(&mut control, peer, FRAMES, &[9, 0, 0, 0, 1, 2, 3]).await;
    assert_eq!(refusal(&mut node).await, FrameRefusal::Malformed);
    send_bytes(&mut control, peer, FRAMES, &[9, 0]).await;
    assert_eq!(refusal(&mut node).await, FrameRefusal::Malformed);
    send_bytes(&mut control, peer, FRAMES, &[2, 0, 0, 0, 7, 8]).await;
    assert_eq!(node.wait_frame().await, [7, 8]);
}

#[tokio::test]
async fn the_driver_learns_that_frames_may_be_lost() {
    let mut node = Node::new(&[]).await;
    let mut control = hostile_peer(&node).await;
    let _stream = control.open_stream(node.peer(), FRAMES).await.expect("a stream");
    let up = |event| if let NetEvent::Up { peer, .. } = event { Some(peer) } else { None };
    let other = node.wait("the peer to be up", up).await;
    node.command(NetCommand::Send { to: vec![other], frame: [7].into() }).await;
    let is_lost = |event| matches!(event, NetEvent::FramesLost { peer } if peer == other);
    node.wait("a broken stream", |event| is_lost(event).then_some(())).await;
}

#[tokio::test]
async fn a_peer_whose_streams_keep_breaking_is_disconnected() {
    let mut node = Node::new(&[]).await;
    let mut control = hostile_peer(&node).await;
    let peer = node.peer();
    let sending = tokio::spawn(async move {
        while let Ok(mut stream) = control.open_stream(peer, FRAMES).await {
            let _ = stream.write_all(&u32::MAX.to_le_bytes()).await;
            // Wait until the node closes the stream.
            let _ = stream.read(&mut [0]).await;
        }
    });
    let mut refusal_count = 0;
    let mut count_refusals = |event: NetEvent| {
        refusal_count += u32::from(matches!(event, NetEvent::FrameRefused { .. }));
        matches!(event, NetEvent::Down { .. }).then_some(())
    };
    node.wait("a disconnection", &mut count_refusals).await;
    assert_eq!(refusal_count, session::REOPENS_MAX);
    sending.abort();
}

#[tokio::test]
async fn random_bytes_on_any_protocol_do_no_harm() {
    let (mut node, other) = pair().await;
    let peer = node.peer();
    let mut rng = Rng::new(1, 0, "random bytes");
    let protocols = [
        "/synod/0123456789abcdef/frames/1",
        "/synod/0123456789abcdef/kad",
        "/ipfs/kad/1.0.0",
        "/meshsub/1.1.0",
        "/meshsub/1.2.0",
        "/ipfs/id/1.0.0",
        "/ipfs/id/push/1.0.0",
        "/ipfs/ping/1.0.0",
    ];
    let mut control = hostile_peer(&node).await;
    for round in 0..8 {
        for protocol in protocols {
            // From 1 to 4096 bytes.
            let bytes: Vec<u8> = (0..1 << (2 * round % 14)).map(|_| rng.next_u64() as u8).collect();
            send_bytes(&mut control, peer, StreamProtocol::new(protocol), &bytes).await;
        }
    }
    other.send(&node, b"all is well").await;
    let frame = node.wait("a frame", |event| match event {
        NetEvent::Frame { peer, bytes } => (peer == other.peer()).then_some(bytes),
        NetEvent::Down { peer } if peer == other.peer() => {
            panic!("the node disconnected an honest peer")
        }
        _ => None,
    });
    assert_eq!(frame.await, b"all is well");
}

#[tokio::test]
async fn an_ihave_with_as_many_ids_as_other_programs_send_is_answered() {
    // Protocol Buffers: a length of up to three bytes and the content, after the tag of a field.
    let sized = |bytes: &[u8]| {
        let len = bytes.len();
        let head = [len as u8 | 0x80, (len >> 7) as u8 | 0x80, (len >> 14) as u8];
        if len < 0x80 { [&[len as u8], bytes].concat() } else { [&head, bytes].concat() }
    };
    let field = |number: u8, bytes: &[u8]| [vec![number << 3 | 2], sized(bytes)].concat();
    let ids = (0..5_000).flat_map(|number| field(2, format!("announced {number:022}").as_bytes()));
    let ihave: Vec<u8> = field(1, b"/synod/0123456789abcdef/tx").into_iter().chain(ids).collect();
    let node = Node::new(&[]).await;
    let (mut control, mut gossip) = peer_with_gossip(&node).await;
    let answer = async {
        let mut from_node = gossip.next().await.expect("the node opens a stream").1;
        let mut to_node =
            control.open_stream(node.peer(), GOSSIPSUB).await.expect("the node gossips");
        to_node.write_all(&sized(&field(3, &field(1, &ihave)))).await.expect("the node reads it");
        to_node.flush().await.expect("the node reads it");
        let mut received = Vec::<u8>::new();
        let mut buffer = [0; 1_024];
        while !received.windows(9).any(|bytes| bytes == b"announced") {
            let count = from_node.read(&mut buffer).await.expect("the stream is open");
            assert!(count > 0, "the node has closed its stream");
            received.extend(&buffer[..count]);
        }
    };
    timeout(TIMEOUT, answer).await.expect("the node must request announced messages");
}

const GOSSIPSUB: StreamProtocol = StreamProtocol::new("/meshsub/1.1.0");
const FRAMES: StreamProtocol = StreamProtocol::new("/synod/0123456789abcdef/frames/1");
