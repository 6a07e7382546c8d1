use futures::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::io::{DuplexStream, duplex};
use tokio::time::timeout;

use super::*;
use crate::net::Shape;

/// Tokio's in-memory pipe with futures' traits.
struct Pipe(DuplexStream);

impl AsyncRead for Pipe {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let mut buffer = tokio::io::ReadBuf::new(bytes);
        ready!(tokio::io::AsyncRead::poll_read(Pin::new(&mut self.0), cx, &mut buffer))?;
        Poll::Ready(Ok(buffer.filled().len()))
    }
}

impl AsyncWrite for Pipe {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        tokio::io::AsyncWrite::poll_write(Pin::new(&mut self.0), cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        tokio::io::AsyncWrite::poll_flush(Pin::new(&mut self.0), cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        tokio::io::AsyncWrite::poll_shutdown(Pin::new(&mut self.0), cx)
    }
}

fn path(default: Shape) -> Path {
    Faults { default, ..Faults::default() }.path(&Routes::default(), &PeerId::random())
}

/// Creates a pipe and returns its near end, which has faults, the near end's link and the far end.
fn shaped(shape: Shape) -> (ShapedStream<Pipe>, Arc<Link>, Pipe) {
    let (near, far) = duplex(1_000_000);
    let link = Arc::new(Link::new());
    link.set(path(shape), Flow::Open);
    (
        ShapedStream {
            inner: Pipe(near),
            link: link.clone(),
            line: Arc::default(),
            pacer: None,
            rng: Rng::new(1, 0, "test"),
        },
        link,
        Pipe(far),
    )
}

async fn transfer_time(shape: Shape, bytes: usize) -> Duration {
    let (mut near, _, mut far) = shaped(shape);
    let sent: Vec<u8> = (0..bytes).map(|index| index as u8).collect();
    let mut received = vec![0; bytes];
    let started_at = Instant::now();
    let write = async {
        near.write_all(&sent).await.expect("the pipe is open");
        near.flush().await.expect("the pipe is open");
    };
    let (_, read) = tokio::join!(write, far.read_exact(&mut received));
    read.expect("the pipe is open");
    assert_eq!(received, sent);
    started_at.elapsed()
}

#[tokio::test]
async fn a_link_without_faults_has_no_queue() {
    let (mut near, _, mut far) = shaped(Shape::default());
    near.write_all(b"through").await.expect("the pipe is open");
    assert!(near.pacer.is_none());
    let mut received_by_far = [0; 7];
    far.read_exact(&mut received_by_far).await.expect("the pipe is open");
    far.write_all(b"back").await.expect("the pipe is open");
    let mut received_by_near = [0; 4];
    near.read_exact(&mut received_by_near).await.expect("the pipe is open");
    assert_eq!((&received_by_far, &received_by_near), (b"through", b"back"));
}

#[tokio::test]
async fn delay_and_bandwidth_take_the_configured_time() {
    let no_faults = Shape::default();
    let delayed = transfer_time(Shape { delay_ms: 80, ..no_faults }, 100_000).await;
    assert!(delayed >= Duration::from_millis(80), "{delayed:?}");
    let narrow =
        transfer_time(Shape { bandwidth_bytes_per_s: 500_000, ..no_faults }, 100_000).await;
    // 200 ms, except for rounding.
    assert!(narrow >= Duration::from_millis(199), "{narrow:?}");
    let jittery = transfer_time(Shape { delay_ms: 80, jitter_ms: 50, ..no_faults }, 100_000).await;
    assert!(jittery >= Duration::from_millis(80 - 50), "{jittery:?}");
}

#[test]
fn all_links_share_the_limit_of_the_line() {
    let line = Line::default();
    let now = Instant::now();
    let passed = [(); 2].map(|()| line.transmit(now, 500, Some(1_000)) - now);
    assert_eq!(passed, [500, 1_000].map(Duration::from_millis));
    assert_eq!(line.transmit(now, 500, None), now);
}

#[tokio::test]
async fn a_cut_stops_both_directions_and_loses_nothing() {
    let (mut near, link, mut far) = shaped(Shape { delay_ms: 10, ..Shape::default() });
    near.write_all(b"on its way").await.expect("the pipe is open");
    link.set(Path::default(), Flow::Cut);
    far.write_all(b"answer").await.expect("the pipe is open");
    let mut received_by_far = [0; 10];
    let mut received_by_near = [0; 6];
    let transfer = async {
        tokio::select! {
            _ = near.read_exact(&mut received_by_near) => "in",
            _ = far.read_exact(&mut received_by_far) => "out",
        }
    };
    timeout(Duration::from_millis(100), transfer)
        .await
        .expect_err("a cut link must not transfer bytes");
    link.set(Path::default(), Flow::Open);
    near.read_exact(&mut received_by_near).await.expect("the pipe is open");
    near.flush().await.expect("the pipe is open");
    far.read_exact(&mut received_by_far).await.expect("the pipe is open");
    assert_eq!((&received_by_far, &received_by_near), (b"on its way", b"answer"));
}

#[tokio::test]
async fn killing_a_link_ends_pending_operations() {
    let (mut near, link, _far) = shaped(Shape::default());
    let fill = vec![0; 2_000_000];
    let (written, ()) = tokio::join!(near.write_all(&fill), async { link.kill() });
    assert_eq!(
        written.expect_err("a write to a dead link must fail").kind(),
        io::ErrorKind::ConnectionAborted
    );
    let closed = near.close().await;
    assert_eq!(
        closed.expect_err("closing a dead link must fail").kind(),
        io::ErrorKind::ConnectionAborted
    );
    link.set(Path::default(), Flow::Open);
    assert!(link.is_stopped(), "a dead link must stay dead");
}

#[tokio::test]
async fn a_link_queues_no_more_than_its_window() {
    let shape = Shape { delay_ms: 1_000, bandwidth_bytes_per_s: 10_000, ..Shape::default() };
    assert_eq!(window_bytes(&path(shape)), 20_000 + SOCKET_BYTES);
    let (mut near, _, _far) = shaped(shape);
    let fill = vec![0; 1_000_000];
    timeout(Duration::from_millis(50), near.write_all(&fill))
        .await
        .expect_err("a full queue must block the sender");
    let queued = near.pacer.as_ref().expect("bytes are queued").queued_bytes;
    assert!(
        (20_000 + SOCKET_BYTES..20_000 + SOCKET_BYTES + SEGMENT_BYTES_MAX).contains(&queued),
        "{queued}"
    );
}

#[test]
fn connections_are_assigned_to_streams_by_their_remote_address() {
    let links = Links::new(1, Routes::default(), Faults::default());
    let peer = PeerId::random();
    let cut = Faults { cut: [peer].into(), ..Faults::default() };
    links.replace(cut);
    let inbound_from = |port: u16| ConnectedPoint::Listener {
        local_addr: "/ip4/127.0.0.1/tcp/1".parse().expect("the address is valid"),
        send_back_addr: format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("the address is valid"),
    };
    let streams = [7, 8].map(|port| links.wrap((), &inbound_from(port)));
    assert!(!streams[0].link.is_stopped(), "a link must have no faults before its peer is known");
    let bound = links.bind(&peer, &inbound_from(7)).expect("a stream from this address is open");
    assert!(Arc::ptr_eq(&bound, &streams[0].link));
    assert!(bound.is_stopped());
    assert!(!streams[1].link.is_stopped());
    assert!(links.bind(&peer, &inbound_from(7)).is_none(), "a stream must not be assigned twice");
    drop(streams);
    assert!(links.bind(&peer, &inbound_from(8)).is_none(), "a closed stream must not be assigned");
}

#[test]
fn faults_still_apply_after_one_of_two_streams_from_an_address_closes() {
    let point = ConnectedPoint::Listener {
        local_addr: "/ip4/127.0.0.1/tcp/1".parse().expect("the address is valid"),
        send_back_addr: "/ip4/127.0.0.1/tcp/7".parse().expect("the address is valid"),
    };
    for remaining in [0, 1] {
        let links = Links::new(1, Routes::default(), Faults::default());
        let peer = PeerId::random();
        let mut streams = [0, 1].map(|_| Some(links.wrap((), &point)));
        // The handshakes can end in either order.
        let mut bound = [0, 1].map(|_| links.bind(&peer, &point));
        assert!(bound.iter().all(Option::is_some) && links.bind(&peer, &point).is_none());
        // Close the other connection. The link that was assigned to it is the remaining stream's.
        streams[1 - remaining] = None;
        bound[1 - remaining] = None;
        links.replace(Faults { cut: [peer].into(), ..Faults::default() });
        let stream = streams[remaining].as_ref().expect("only the other stream was closed");
        assert!(stream.link.is_stopped(), "{remaining}");
        links.replace(Faults::default());
        assert!(!stream.link.is_stopped(), "{remaining}");
    }
}
