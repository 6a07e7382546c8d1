//! Injected link faults.

use super::*;

fn cut(peer: PeerId) -> Faults {
    Faults { cut: BTreeSet::from([peer]), ..Faults::default() }
}

fn everywhere(shape: Shape) -> Faults {
    Faults { default: shape, ..Faults::default() }
}

#[tokio::test]
async fn peers_disconnected_by_a_long_cut_reconnect_after_it() {
    let (mut first, mut second) = pair().await;
    first.command(NetCommand::Shape(Box::new(cut(second.peer())))).await;
    first.finish_commands().await;
    second.send(&first, b"never delivered").await;
    let down = |node: &'static str| {
        move |event| match event {
            NetEvent::Down { .. } => Some(()),
            NetEvent::Frame { .. } => panic!("the {node} node received a frame across the cut"),
            _ => None,
        }
    };
    tokio::join!(
        first.wait("a disconnection", down("first")),
        second.wait("a disconnection", down("second"))
    );

    second.dial(&first).await;
    second
        .wait("a failed dial", |event| matches!(event, NetEvent::DialFailed { .. }).then_some(()))
        .await;
    first.dial(&second).await;
    let error = first
        .wait("a failed dial", |event| match event {
            NetEvent::DialFailed { error, .. } => Some(error),
            _ => None,
        })
        .await;
    assert!(error.contains("cut"), "{error}");

    first.command(NetCommand::Shape(Box::default())).await;
    both_up(&mut first, &mut second).await;
    second.send(&first, b"and back").await;
    assert_eq!(first.wait_frame().await, b"and back");
}

#[tokio::test]
async fn external_nodes_are_cut_off_from_the_first_dial_and_dialled_when_that_ends() {
    let mut member = Node::new(&[]).await;
    let mut external = Node::new(&[]).await;
    let routes = Routes { members: [member.peer()].into(), ..Routes::default() };
    let faults = Faults { cut_external: true, ..Faults::default() };
    let mut node = Node::with(NetConfig { routes, faults, ..config(&[&member]) }).await;
    both_up(&mut node, &mut member).await;
    let has_failed = |event| match event {
        NetEvent::DialFailed { .. } => Some(()),
        NetEvent::Up { peer, .. } => panic!("{peer} has connected across the cut"),
        _ => None,
    };
    external.dial(&node).await;
    external.wait("a failed dial", has_failed).await;
    node.dial(&external).await;
    node.wait("a failed dial", has_failed).await;

    node.command(NetCommand::Shape(Box::default())).await;
    both_up(&mut node, &mut external).await;
}

#[tokio::test]
async fn a_saboteur_hands_out_no_provider_records_until_it_is_healed() {
    let mut node = Node::with(NetConfig { kad_providers: true, ..config(&[]) }).await;
    // It stores no records itself.
    let mut searcher = Node::new(&[&node]).await;
    both_up(&mut node, &mut searcher).await;
    let key = Bytes([7; 32]);
    node.command(NetCommand::Provide { key, is_provided: true, is_ledger: true }).await;
    for (behaviour, expected) in [(Some(synod_peer::Behaviour::Sabotage), 0), (None, 1)] {
        node.command(NetCommand::Shape(Box::new(Faults { behaviour, ..Faults::default() }))).await;
        node.finish_commands().await;
        searcher.command(NetCommand::FindProviders { query: 1, key, is_complete: true }).await;
        let found = searcher.wait("providers", |event| match event {
            NetEvent::Providers { peers, .. } => Some(peers),
            _ => None,
        });
        assert_eq!(found.await.len(), expected, "{behaviour:?}");
    }
}

#[tokio::test]
async fn a_short_cut_only_delays_frames() {
    let (mut first, second) = pair().await;
    for number in 0..10 {
        first.command(NetCommand::Shape(Box::new(cut(second.peer())))).await;
        second.send(&first, &[number]).await;
        first.command(NetCommand::Shape(Box::default())).await;
        // This panics if the peer disconnects in the meantime.
        assert_eq!(first.wait_frame().await, [number]);
    }
}

#[tokio::test]
async fn a_ping_has_the_delays_of_both_ends() {
    let mut first = Node::new(&[]).await;
    let mut second = Node::new(&[]).await;
    for node in [&first, &second] {
        let shape = Shape { delay_ms: 60, ..Shape::default() };
        node.command(NetCommand::Shape(Box::new(everywhere(shape)))).await;
    }
    second.dial(&first).await;
    both_up(&mut first, &mut second).await;
    for node in [&mut first, &mut second] {
        let rtt = node
            .wait("a ping", |event| match event {
                NetEvent::Rtt { rtt, .. } => Some(rtt),
                _ => None,
            })
            .await;
        assert!(rtt >= Duration::from_millis(2 * 60), "{rtt:?}");
        assert_eq!(node.network.peers()[0].rtt.map(|rtt| rtt.as_micros()), Some(rtt.as_micros()));
    }
}

#[tokio::test]
async fn a_link_with_all_faults_delivers_everything_in_order_and_with_the_expected_delay() {
    let (first, mut second) = pair().await;
    let shape = Shape { delay_ms: 5, jitter_ms: 5, loss: 0.01, bandwidth_bytes_per_s: 400_000 };
    let links = BTreeMap::from([(second.peer(), shape)]);
    first.command(NetCommand::Shape(Box::new(Faults { links, ..Faults::default() }))).await;
    let started_at = Instant::now();
    for number in 0..20 {
        first.send(&second, &[number; 10_000]).await;
    }
    for number in 0..20 {
        assert_eq!(second.wait_frame().await, [number; 10_000]);
    }
    let elapsed = started_at.elapsed();
    assert!(
        elapsed >= Duration::from_millis(490),
        "200 kB at 400 kB/s must take about 500 ms, not {elapsed:?}"
    );
}

#[tokio::test]
async fn tcp_replaces_quic_on_links_with_faults() {
    let tcp_and_quic = || NetConfig {
        listen: ["/ip4/127.0.0.1/udp/0/quic-v1", TCP]
            .map(|address| address.parse().expect("the address is valid"))
            .into(),
        ..config(&[])
    };
    let mut first = Node::with(tcp_and_quic()).await;
    let mut second = Node::with(tcp_and_quic()).await;
    let quic_address = first.network.listen().iter().find(|address| shape::is_quic(address));
    let quic_address = quic_address.expect("the node listens by QUIC").clone();
    second.command(NetCommand::Dial { peer: first.peer(), addresses: vec![quic_address] }).await;
    second.wait_up(first.peer()).await;
    assert!(shape::is_quic(&second.network.peers()[0].address));

    second
        .command(NetCommand::Shape(Box::new(everywhere(Shape { delay_ms: 1, ..Shape::default() }))))
        .await;
    second
        .wait("a disconnection", |event| matches!(event, NetEvent::Down { .. }).then_some(()))
        .await;
    let address = second
        .wait("a new connection", |event| match event {
            NetEvent::Up { address, .. } => Some(address),
            _ => None,
        })
        .await;
    assert!(!shape::is_quic(&address), "{address}");
    first.wait_up(second.peer()).await;
}
