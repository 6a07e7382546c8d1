//! Gossip and verdicts on its messages.

use futures::{StreamExt, stream};

use super::*;

/// Three nodes in a line. The outer nodes ban each other, because lookups would connect them
/// otherwise.
async fn line(is_signed: bool) -> [Node; 3] {
    let config = |bootstrap: &[&Node]| NetConfig { gossip_signed: is_signed, ..config(bootstrap) };
    let left = Node::with(config(&[])).await;
    let middle = Node::with(config(&[&left])).await;
    let mut right = Node::with(config(&[])).await;
    left.command(NetCommand::Ban { peer: right.peer() }).await;
    right.command(NetCommand::Ban { peer: left.peer() }).await;
    right.dial(&middle).await;
    right.wait_up(middle.peer()).await;
    [left, middle, right]
}

async fn gossip_waits_for_the_verdict(is_signed: bool) {
    let [left, mut middle, mut right] = line(is_signed).await;
    for bytes in [&b"first"[..], b"second", b"third"] {
        left.command(NetCommand::Publish { topic: Topic::Transactions, bytes: bytes.to_vec() })
            .await;
    }
    let mut messages = BTreeMap::new();
    for _ in 0..3 {
        let (id, source, bytes) = middle.wait_gossip().await;
        assert_eq!(source, left.peer());
        messages.insert(bytes, id);
    }
    for (bytes, acceptance) in [
        (&b"second"[..], MessageAcceptance::Ignore),
        (b"third", MessageAcceptance::Accept),
        // The first message is decided last.
        (b"first", MessageAcceptance::Accept),
    ] {
        let id = messages.remove(bytes).expect("the middle node received all messages");
        let is_accepted = matches!(acceptance, MessageAcceptance::Accept);
        middle.command(NetCommand::Verdict { id, source: left.peer(), acceptance }).await;
        if is_accepted {
            let (_, source, received) = right.wait_gossip().await;
            assert_eq!(source, middle.peer());
            assert_eq!(received, bytes);
        }
    }
}

#[tokio::test]
async fn signed_gossip_is_forwarded_only_when_it_is_accepted() {
    gossip_waits_for_the_verdict(true).await;
}

#[tokio::test]
async fn anonymous_gossip_is_forwarded_only_when_it_is_accepted() {
    gossip_waits_for_the_verdict(false).await;
}

async fn set_faults(node: &mut Node, faults: Faults) {
    node.command(NetCommand::Shape(Box::new(faults))).await;
    node.finish_commands().await;
}

async fn publish(node: &Node, bytes: &[u8]) {
    node.command(NetCommand::Publish { topic: Topic::Blocks, bytes: bytes.to_vec() }).await;
}

#[tokio::test]
async fn a_node_that_sends_no_gossip_neither_publishes_nor_forwards() {
    use synod_peer::Behaviour::{Hoard, Mute};
    let [left, mut middle, mut right] = line(true).await;
    gossip_until_heard(&middle, &mut right).await;
    let turned = |behaviour| Faults { behaviour: Some(behaviour), ..Faults::default() };
    let omitting = Faults { omit_sent: 1.0, ..Faults::default() };
    for (number, faults) in (0..).zip([omitting, turned(Mute), turned(Hoard)]) {
        set_faults(&mut middle, faults.clone()).await;
        publish(&middle, &[number, 0]).await;
        publish(&left, &[number, 1]).await;
        let (id, source, _) = middle.wait_gossip().await;
        let acceptance = MessageAcceptance::Accept;
        middle.command(NetCommand::Verdict { id, source, acceptance }).await;
        set_faults(&mut middle, Faults::default()).await;
        publish(&middle, &[number, 2]).await;
        assert_eq!(next_block(&mut right).await.1, [number, 2], "{faults:?}");
    }
}

#[tokio::test]
async fn a_message_that_is_lost_from_one_peer_still_arrives_from_another() {
    let [mut left, mut middle, right] = line(true).await;
    left.wait_up(middle.peer()).await;
    gossip_until_heard(&left, &mut middle).await;
    gossip_until_heard(&right, &mut middle).await;
    set_faults(&mut middle, Faults { lost_from: [left.peer()].into(), ..Faults::default() }).await;
    publish(&left, b"block").await;
    left.finish_commands().await;
    left.send(&middle, b"after the block").await;
    // It is the driver that drops frames.
    middle
        .wait("the frame", |event| match event {
            NetEvent::Gossip { topic: Topic::Blocks, .. } => panic!("the block must be lost"),
            NetEvent::Frame { .. } => Some(()),
            _ => None,
        })
        .await;
    publish(&right, b"block").await;
    assert_eq!(next_block(&mut middle).await, (right.peer(), b"block".to_vec()));
}

/// The source and the content of the next message of [`Topic::Blocks`].
async fn next_block(node: &mut Node) -> (PeerId, Vec<u8>) {
    node.wait("a block", |event| match event {
        NetEvent::Gossip { topic: Topic::Blocks, source, bytes, .. } => Some((source, bytes)),
        _ => None,
    })
    .await
}

#[tokio::test]
async fn each_topic_has_an_exact_size_limit() {
    let (first, mut second) = pair().await;
    for (topic, len) in [(Topic::Blocks, 200_000), (Topic::Transactions, 1_000)] {
        first.command(NetCommand::Publish { topic, bytes: vec![1; len + 1] }).await;
        first.command(NetCommand::Publish { topic, bytes: vec![2; len] }).await;
        let (_, _, bytes) = second.wait_gossip().await;
        assert_eq!(bytes, vec![2; len], "a message above the limit must not be published");
    }
}

#[tokio::test]
async fn a_message_published_without_subscribers_reaches_the_first_subscriber() {
    let first = Node::new(&[]).await;
    first.command(NetCommand::Publish { topic: Topic::Blocks, bytes: b"block".to_vec() }).await;
    let mut second = Node::new(&[&first]).await;
    assert_eq!(second.wait_gossip().await.2, b"block");
}

#[tokio::test]
async fn nodes_that_dial_each_other_at_the_same_time_exchange_gossip() {
    // In some pairs, the connection that closes is the first, and has the announcement of the
    // subscriptions on its way.
    let pairs = (0..CROSSED_PAIRS).map(|number| async move {
        let (mut first, mut second) = tokio::join!(Node::new(&[]), Node::new(&[]));
        let slow = Shape { delay_ms: 20, ..Shape::default() };
        for node in [&first, &second] {
            node.command(NetCommand::Shape(Box::new(Faults {
                default: slow,
                ..Faults::default()
            })))
            .await;
        }
        first.dial(&second).await;
        tokio::time::sleep(Duration::from_millis(4 * number)).await;
        second.dial(&first).await;
        both_up(&mut first, &mut second).await;
        assert_eq!(gossip_until_heard(&first, &mut second).await, first.peer());
        assert_eq!(gossip_until_heard(&second, &mut first).await, second.peer());
    });
    // All pairs share this thread. Together, their handshakes would time out on a busy machine.
    stream::iter(pairs).buffer_unordered(4).collect::<()>().await;
}

/// Publishes one message after another, because those on a connection that closes are lost. Returns
/// the source of the first that arrives.
async fn gossip_until_heard(speaker: &Node, listener: &mut Node) -> PeerId {
    let speaking = async {
        let mut ticks = tokio::time::interval(Duration::from_millis(100));
        for number in 0_u32.. {
            ticks.tick().await;
            let bytes = [&speaker.peer().to_bytes()[..], &number.to_le_bytes()].concat();
            speaker.command(NetCommand::Publish { topic: Topic::Transactions, bytes }).await;
        }
    };
    tokio::select! {
        (_, source, _) = listener.wait_gossip() => source,
        () = speaking => unreachable!("the listener gives up first"),
    }
}

/// The second dial is later in each pair, by up to the time that the first one takes.
const CROSSED_PAIRS: u64 = 32;
