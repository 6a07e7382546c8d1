//! Discovery, frames and addresses.

use super::*;

#[tokio::test]
async fn without_discovery_nodes_learn_only_of_their_own_peers() {
    let config = |bootstrap: &[&Node]| NetConfig { discover: false, ..config(bootstrap) };
    let mut first = Node::with(config(&[])).await;
    let mut second = Node::with(config(&[&first])).await;
    let mut third = Node::with(config(&[&second])).await;
    second.dial(&first).await;
    third.dial(&second).await;
    both_up(&mut first, &mut second).await;
    third.wait_up(second.peer()).await;
    // Give these nodes twice the time that other nodes need to discover each other.
    for _ in 0..2 {
        discover_across_a_node().await;
    }
    let connected_peers =
        |node: &Node| node.network.peers().into_iter().map(|info| info.peer).collect::<Vec<_>>();
    assert_eq!(connected_peers(&first), [second.peer()]);
    assert_eq!(connected_peers(&third), [second.peer()]);
    while let Ok(event) = first.events.try_recv() {
        let is_third = matches!(event, NetEvent::Discovered { peer, .. } if peer == third.peer());
        assert!(!is_third, "the first node must not learn of the third");
    }
}

/// Starts a line of three nodes with discovery, and waits until the first has learnt of the third.
async fn discover_across_a_node() {
    let mut first = Node::new(&[]).await;
    let second = Node::new(&[&first]).await;
    let third = Node::new(&[&second]).await;
    let is_third = |event| {
        matches!(event, NetEvent::Discovered { peer, .. } if peer == third.peer()).then_some(())
    };
    first.wait("the third node to be discovered", is_third).await;
}

#[tokio::test]
async fn five_nodes_find_each_other_from_one_address() {
    let first = Node::new(&[]).await;
    let mut nodes = Vec::new();
    for _ in 0..4 {
        nodes.push(Node::new(&[&first]).await);
    }
    nodes.push(first);
    let all_peers: BTreeSet<_> = nodes.iter().map(Node::peer).collect();
    let searches = nodes.into_iter().map(|mut node| {
        let mut missing = all_peers.clone();
        missing.remove(&node.peer());
        tokio::spawn(async move {
            let commands = node.network.commands().clone();
            node.wait(missing.clone(), |event| {
                match event {
                    NetEvent::Discovered { peer, addresses, .. } => {
                        commands
                            .try_send(NetCommand::Dial { peer, addresses })
                            .expect("the command queue has room");
                    }
                    NetEvent::Up { peer, agent, .. } => {
                        assert_eq!(agent, "synod/test");
                        assert!(missing.remove(&peer), "a peer must come up only once");
                    }
                    NetEvent::Down { peer } => panic!("{peer} disconnected"),
                    _ => {}
                }
                missing.is_empty().then_some(())
            })
            .await;
            node
        })
    });
    // Start all searches at once, and keep all nodes running until the last search is done.
    let searches: Vec<_> = searches.collect();
    let mut finished_nodes = Vec::new();
    for search in searches {
        finished_nodes.push(search.await.expect("the node found all others"));
    }
}

#[tokio::test]
async fn frames_of_all_lengths_arrive_in_order() {
    let (first, mut second) = pair().await;
    let frames: Vec<Vec<u8>> = [0, 1, 3, 4, 5, 65_535, 65_536, FRAME_BYTES_MAX]
        .into_iter()
        .chain((0..500).map(|number| number % 97))
        .enumerate()
        .map(|(number, len)| (0..len).map(|index| (number + index) as u8).collect())
        .collect();
    for frame in &frames {
        first.send(&second, frame).await;
    }
    for (number, frame) in frames.iter().enumerate() {
        assert_eq!(second.wait_frame().await, *frame, "frame {number}");
    }
    let [info] = &second.network.peers()[..] else { panic!("expected exactly one peer") };
    assert_eq!(info.peer, first.peer());
    assert!(!info.outbound || info.address == first.address());
    assert_eq!(info.received_bytes, frames.iter().map(Vec::len).sum::<usize>() as u64);
}

#[tokio::test]
async fn crossing_dials_leave_one_connection_and_lose_no_frame() {
    for round in 0..10 {
        let mut first = Node::new(&[]).await;
        let mut second = Node::new(&[]).await;
        tokio::join!(first.dial(&second), second.dial(&first));
        both_up(&mut first, &mut second).await;
        for number in 0..20 {
            first.send(&second, &[number]).await;
            second.send(&first, &[number]).await;
            assert_eq!(first.wait_frame().await, [number], "round {round}");
            assert_eq!(second.wait_frame().await, [number], "round {round}");
        }
        assert_eq!(first.network.peers().len(), 1);
    }
}

#[tokio::test]
async fn frames_work_over_quic() {
    let quic = |bootstrap: &[&Node]| NetConfig {
        listen: vec!["/ip4/127.0.0.1/udp/0/quic-v1".parse().expect("the address is valid")],
        ..config(bootstrap)
    };
    let mut first = Node::with(quic(&[])).await;
    let mut second = Node::with(quic(&[&first])).await;
    second.wait_up(first.peer()).await;
    first.wait_up(second.peer()).await;
    second.send(&first, b"by datagrams").await;
    assert_eq!(first.wait_frame().await, b"by datagrams");
}

#[tokio::test]
async fn failed_dials_and_disconnections_are_reported() {
    let (mut first, second) = pair().await;
    let peer = second.peer();
    let address = second.address();
    second.network.stop().await;
    let is_down =
        |event| matches!(event, NetEvent::Down { peer: gone } if gone == peer).then_some(());
    first.wait("a disconnection", is_down).await;
    assert!(first.network.peers().is_empty());
    first.command(NetCommand::Dial { peer, addresses: vec![address] }).await;
    let error = first.wait("a failed dial", failed_dial(peer)).await;
    assert!(error.contains("refused"), "{error}");
    let own = first.peer();
    first.command(NetCommand::Dial { peer: own, addresses: vec![] }).await;
    assert_eq!(first.wait("a failed dial", failed_dial(own)).await, "it is this node itself");
}

#[tokio::test]
async fn a_banned_peer_stays_disconnected_until_it_is_unbanned() {
    let (mut first, mut second) = pair().await;
    let peer = second.peer();
    first.command(NetCommand::Ban { peer }).await;
    first
        .wait("a disconnection", |event| matches!(event, NetEvent::Down { .. }).then_some(()))
        .await;
    first.dial(&second).await;
    first.wait("a failed dial", failed_dial(peer)).await;
    first.command(NetCommand::Unban { peer }).await;
    first.dial(&second).await;
    first.wait_up(peer).await;
    second.wait_up(first.peer()).await;
}

#[tokio::test]
async fn ports_in_use_and_invalid_addresses_are_reported() {
    let first = Node::new(&[]).await;
    let (used_address, _) = shape::split_peer_id(&first.address());
    let second_config = NetConfig { listen: vec![used_address.clone()], ..config(&[]) };
    let begin =
        |config| async { start(config, mpsc::channel(1).0, &mut Registry::default()).await };
    let error = begin(second_config.clone()).await.expect_err("listening at a used port must fail");
    assert!(
        matches!(&error, NetError::PortInUse { address } if *address == used_address),
        "{error}"
    );
    first.network.stop().await;
    begin(second_config).await.expect("a stopped network frees its port");

    for invalid_address in ["/ip4/127.0.0.1/tcp/0/ws", "/ip4/192.0.2.1/tcp/0"] {
        let invalid_address = invalid_address.parse().expect("the syntax is valid");
        let invalid_config = NetConfig { listen: vec![invalid_address], ..config(&[]) };
        let error =
            begin(invalid_config).await.expect_err("listening at an invalid address must fail");
        assert!(matches!(error, NetError::Address { .. }), "{error}");
    }
}

#[tokio::test]
async fn a_busy_driver_delays_only_frames() {
    let mut first = Node::new(&[]).await;
    let second = Node::with_room_for(config(&[&first]), 1).await;
    first.wait_up(second.peer()).await;
    // The second driver reads nothing from here on, although far more arrives than fits into its
    // queue.
    for number in 0_u32..2_000 {
        first.send(&second, &[&number.to_le_bytes()[..], &[0; 10_000]].concat()).await;
    }
    second
        .command(NetCommand::Publish { topic: Topic::Transactions, bytes: b"still here".to_vec() })
        .await;
    assert_eq!(first.wait_gossip().await.2, b"still here");
    first.finish_commands().await;
    let [info] = &first.network.peers()[..] else { panic!("expected exactly one peer") };
    assert!(info.dropped_frames > 0, "frames above the queue's limit must be dropped and counted");
    // The remaining frames arrive in order once the second driver reads again.
    let mut second = second;
    let mut last_number = None;
    let remaining = 2_000 - info.dropped_frames;
    for _ in 0..remaining {
        let frame = second.wait_frame().await;
        let number = u32::from_le_bytes(frame[..4].try_into().expect("four bytes"));
        assert!(last_number < Some(number));
        last_number = Some(number);
    }
}

fn failed_dial(dialled: PeerId) -> impl FnMut(NetEvent) -> Option<String> {
    move |event| match event {
        NetEvent::DialFailed { peer, error, .. } if peer == dialled => Some(error),
        _ => None,
    }
}
