//! Injected link faults between the TCP socket and Noise: delay, jitter, loss, a bandwidth limit,
//! and a cut.
//!
//! Sent bytes wait in a queue until they are due. Received bytes are not delayed, because the
//! sender delays them. A lost packet delays the stream by a retransmission timeout, which doubles
//! if the retransmission is lost as well (RFC 6298). A cut stops the stream in both directions
//! without losing bytes; the stream continues afterwards, unless unanswered pings have closed it. A
//! link without faults costs one atomic load for each read and write.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use futures::io::{AsyncRead, AsyncWrite, IoSlice};
use libp2p::core::ConnectedPoint;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId};
use synod_machine::Rng;
use tokio::time::{Instant, Sleep};

use super::{Faults, Shape};

/// The injected faults and the streams they apply to.
pub(super) struct Links {
    inner: Mutex<Inner>,
}

struct Inner {
    faults: Faults,
    rng: Rng,
    streams: Vec<Stream>,
}

/// A TCP stream. It is open as long as its [`Link`] exists.
struct Stream {
    remote: Multiaddr,
    /// The remote peer, once it is known.
    peer: Option<PeerId>,
    /// Whether a connection has been assigned to this stream.
    is_bound: bool,
    link: Weak<Link>,
}

/// The state of one stream, shared by the stream and the network task.
pub(super) struct Link {
    /// Whether the stream has no faults, so that reads and writes need no lock.
    no_faults: AtomicBool,
    state: Mutex<State>,
}

struct State {
    shape: Shape,
    flow: Flow,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Flow {
    /// Reads and writes wait.
    Cut,
    /// Reads and writes fail, for good.
    Dead,
    Open,
}

impl Faults {
    /// Whether the peer is cut off.
    pub fn is_cut(&self, peer: &PeerId) -> bool {
        self.cut.contains(peer)
    }

    /// The faults of the link to a peer.
    pub fn shape(&self, peer: &PeerId) -> Shape {
        self.links.get(peer).copied().unwrap_or(self.default)
    }
}

impl Shape {
    /// Whether there are no faults.
    pub fn has_no_faults(&self) -> bool {
        *self == Self::default()
    }
}

impl Links {
    /// Creates links without faults. `seed` determines jitter and losses.
    pub(super) fn new(seed: u64) -> Self {
        let inner = Inner {
            faults: Faults::default(),
            rng: Rng::new(seed, 0, "links"),
            streams: Vec::new(),
        };
        Self { inner: Mutex::new(inner) }
    }

    /// Wraps a new socket. If the dialled address names the peer, its faults apply at once,
    /// otherwise only after [`Links::bind`].
    pub(super) fn wrap<S>(&self, socket: S, point: &ConnectedPoint) -> ShapedStream<S> {
        let mut inner = self.lock();
        let (remote, peer) = split_peer_id(remote(point));
        let link = Arc::new(Link::new());
        if let Some(peer) = peer {
            link.apply(&inner.faults, &peer);
        }
        inner.streams.retain(|stream| stream.link.strong_count() > 0);
        inner.streams.push(Stream { remote, peer, is_bound: false, link: Arc::downgrade(&link) });
        let rng = Rng::new(inner.rng.next_u64(), 0, "link");
        ShapedStream { inner: socket, link, pacer: None, rng }
    }

    /// Assigns an established connection to its stream, applies the peer's faults and returns the
    /// stream's link, or `None` for QUIC.
    ///
    /// Simultaneous dials of the same address cannot be told apart, but all reach the same peer, so
    /// all get its faults. The connection is assigned to the newest stream, which is least likely
    /// to hang.
    pub(super) fn bind(&self, peer: &PeerId, point: &ConnectedPoint) -> Option<Arc<Link>> {
        let mut inner = self.lock();
        let (remote, _) = split_peer_id(remote(point));
        let Inner { faults, streams, .. } = &mut *inner;
        streams.retain(|stream| stream.link.strong_count() > 0);
        for stream in streams.iter_mut().filter(|stream| stream.remote == remote) {
            stream.peer = Some(*peer);
            stream.apply(faults);
        }
        let stream =
            streams.iter_mut().rfind(|stream| !stream.is_bound && stream.remote == remote)?;
        stream.is_bound = true;
        stream.link.upgrade()
    }

    /// Whether a peer is cut off.
    pub(super) fn is_cut(&self, peer: &PeerId) -> bool {
        self.lock().faults.is_cut(peer)
    }

    /// Whether the link to a peer has any faults.
    pub(super) fn is_shaped(&self, peer: &PeerId) -> bool {
        let inner = self.lock();
        inner.faults.is_cut(peer) || !inner.faults.shape(peer).has_no_faults()
    }

    /// Whether a connection at this address would bypass the peer's faults, as QUIC does.
    pub(super) fn bypasses_faults(&self, peer: &PeerId, address: &Multiaddr) -> bool {
        is_quic(address) && self.is_shaped(peer)
    }

    /// Replaces the faults of all current and future links. Returns the old faults.
    pub(super) fn replace(&self, faults: Faults) -> Faults {
        let mut inner = self.lock();
        inner.streams.iter().for_each(|stream| stream.apply(&faults));
        std::mem::replace(&mut inner.faults, faults)
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Stream {
    fn apply(&self, faults: &Faults) {
        if let (Some(peer), Some(link)) = (self.peer, self.link.upgrade()) {
            link.apply(faults, &peer);
        }
    }
}

/// Whether an address is a QUIC address.
pub(super) fn is_quic(address: &Multiaddr) -> bool {
    address.iter().any(|part| matches!(part, Protocol::Quic | Protocol::QuicV1))
}

/// The remote address of a connection: the dialled address, or the source address if it is inbound.
pub(super) fn remote(point: &ConnectedPoint) -> &Multiaddr {
    match point {
        ConnectedPoint::Dialer { address, .. } => address,
        ConnectedPoint::Listener { send_back_addr, .. } => send_back_addr,
    }
}

/// Splits an address into the part before `/p2p/…` and the peer id.
pub(super) fn split_peer_id(address: &Multiaddr) -> (Multiaddr, Option<PeerId>) {
    let peer = address
        .iter()
        .find_map(|part| if let Protocol::P2p(peer) = part { Some(peer) } else { None });
    (address.iter().filter(|part| !matches!(part, Protocol::P2p(_))).collect(), peer)
}

impl Link {
    fn new() -> Self {
        let state = State { shape: Shape::default(), flow: Flow::Open, reader: None, writer: None };
        Self { no_faults: AtomicBool::new(true), state: Mutex::new(state) }
    }

    /// Applies the faults configured for the peer. A dead link stays dead.
    fn apply(&self, faults: &Faults, peer: &PeerId) {
        let flow = if faults.is_cut(peer) { Flow::Cut } else { Flow::Open };
        self.set(faults.shape(peer), flow);
    }

    /// Makes every operation fail, so that closing the connection cannot hang on a stopped stream.
    pub(super) fn kill(&self) {
        self.set(Shape::default(), Flow::Dead);
    }

    /// Whether the link is cut or dead.
    pub(super) fn is_stopped(&self) -> bool {
        self.lock().flow != Flow::Open
    }

    fn set(&self, shape: Shape, flow: Flow) {
        let mut state = self.lock();
        if state.flow == Flow::Dead {
            return;
        }
        state.shape = shape;
        state.flow = flow;
        self.no_faults.store(flow == Flow::Open && shape.has_no_faults(), Ordering::Release);
        let wakers = [state.reader.take(), state.writer.take()];
        drop(state);
        wakers.into_iter().flatten().for_each(Waker::wake);
    }

    fn has_no_faults(&self) -> bool {
        self.no_faults.load(Ordering::Acquire)
    }

    /// Waits until reads are possible, then returns the current faults.
    fn poll_reader(&self, cx: &Context<'_>) -> Poll<io::Result<Shape>> {
        let mut state = self.lock();
        state.reader = Some(cx.waker().clone());
        state.poll()
    }

    /// Waits until writes are possible, then returns the current faults.
    fn poll_writer(&self, cx: &Context<'_>) -> Poll<io::Result<Shape>> {
        let mut state = self.lock();
        state.writer = Some(cx.waker().clone());
        state.poll()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn poll(&self) -> Poll<io::Result<Shape>> {
        match self.flow {
            Flow::Cut => Poll::Pending,
            Flow::Dead => Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into())),
            Flow::Open => Poll::Ready(Ok(self.shape)),
        }
    }
}

/// A socket whose traffic has the faults of its [`Link`].
pub(super) struct ShapedStream<S> {
    inner: S,
    link: Arc<Link>,
    pacer: Option<Box<Pacer>>,
    rng: Rng,
}

/// The queue of delayed bytes.
struct Pacer {
    queue: VecDeque<Segment>,
    queued_bytes: usize,
    /// When all queued bytes have been transmitted at the limited bandwidth.
    free_at: Instant,
    timer: Pin<Box<Sleep>>,
}

struct Segment {
    due: Instant,
    bytes: Vec<u8>,
    sent_bytes: usize,
}

impl<S: AsyncWrite + Unpin> ShapedStream<S> {
    /// Sends the segments that are due. Returns `Ready` if the queue is empty; otherwise the task
    /// is woken when the next segment is due.
    fn poll_drain(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Some(pacer) = &mut self.pacer else { return Poll::Ready(Ok(())) };
        while let Some(head) = pacer.queue.front_mut() {
            ready!(self.link.poll_writer(cx))?;
            if head.due > Instant::now() {
                pacer.timer.as_mut().reset(head.due);
                ready!(pacer.timer.as_mut().poll(cx));
            }
            let sent =
                ready!(Pin::new(&mut self.inner).poll_write(cx, &head.bytes[head.sent_bytes..]))?;
            if sent == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            head.sent_bytes += sent;
            if head.sent_bytes == head.bytes.len() {
                pacer.queued_bytes -= head.sent_bytes;
                pacer.queue.pop_front();
            }
        }
        self.pacer = None;
        Poll::Ready(Ok(()))
    }

    fn poll_write_shaped(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let is_queued = match self.poll_drain(cx) {
            Poll::Ready(Err(error)) => return Poll::Ready(Err(error)),
            Poll::Ready(Ok(())) => false,
            Poll::Pending => true,
        };
        let shape = ready!(self.link.poll_writer(cx))?;
        if !is_queued && shape.has_no_faults() {
            return Pin::new(&mut self.inner).poll_write(cx, bytes);
        }
        let pacer = self.pacer.get_or_insert_with(Pacer::new);
        if pacer.queued_bytes >= window_bytes(&shape) {
            return Poll::Pending;
        }
        let bytes = &bytes[..bytes.len().min(SEGMENT_BYTES_MAX)];
        pacer.push(bytes, &shape, &mut self.rng);
        // This call sets the timer that wakes the task when the new segment is due.
        match self.poll_drain(cx) {
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            Poll::Ready(Ok(())) | Poll::Pending => Poll::Ready(Ok(bytes.len())),
        }
    }

    /// Whether reads and writes can go directly to the socket.
    fn has_no_faults(&self) -> bool {
        self.pacer.is_none() && self.link.has_no_faults()
    }

    /// Registers the waker of a pending write, so that [`Link::kill`] can end it.
    fn register_writer<T>(
        &self,
        cx: &Context<'_>,
        poll: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if poll.is_pending() {
            // This call stores the waker. Its result matters only if the link is dead.
            if let Poll::Ready(Err(error)) = self.link.poll_writer(cx) {
                return Poll::Ready(Err(error));
            }
        }
        poll
    }
}

impl Pacer {
    fn new() -> Box<Self> {
        let now = Instant::now();
        let timer = Box::pin(tokio::time::sleep_until(now));
        Box::new(Self { queue: VecDeque::new(), queued_bytes: 0, free_at: now, timer })
    }

    fn push(&mut self, bytes: &[u8], shape: &Shape, rng: &mut Rng) {
        self.free_at = self.free_at.max(Instant::now())
            + transmission_time(bytes.len(), shape.bandwidth_bytes_per_s);
        let due =
            self.free_at + random_delay(shape, rng) + retransmission_delay(bytes.len(), shape, rng);
        // Segments must not overtake each other.
        let due = self.queue.back().map_or(due, |last| due.max(last.due));
        self.queued_bytes += bytes.len();
        self.queue.push_back(Segment { due, bytes: bytes.to_vec(), sent_bytes: 0 });
    }
}

fn transmission_time(bytes: usize, bytes_per_s: u64) -> Duration {
    if bytes_per_s == 0 {
        return Duration::ZERO;
    }
    Duration::from_micros(bytes as u64 * 1_000_000 / bytes_per_s)
}

fn random_delay(shape: &Shape, rng: &mut Rng) -> Duration {
    let delay_us = capped_delay(shape.delay_ms) * 1_000;
    let jitter_us = capped_delay(shape.jitter_ms) * 1_000;
    Duration::from_micros((delay_us + rng.below(2 * jitter_us + 1)).saturating_sub(jitter_us))
}

/// How long lost packets delay a segment. Packets are retransmitted independently, so only the one
/// that is lost most often counts.
fn retransmission_delay(bytes: usize, shape: &Shape, rng: &mut Rng) -> Duration {
    if shape.loss <= 0.0 {
        return Duration::ZERO;
    }
    // A packet is lost if a random 64-bit number is below this bound.
    let lost_below = (shape.loss.min(1.0) * u64::MAX as f64) as u64;
    let timeout = RETRANSMISSION_MIN + Duration::from_millis(2 * capped_delay(shape.delay_ms));
    let losses_max = (0..bytes.div_ceil(PACKET_BYTES))
        .map(|_| {
            (0..RETRANSMISSIONS_MAX).take_while(|_| rng.next_u64() < lost_below).count() as u32
        })
        .max();
    // The sum of the timeouts, each twice as long as the one before.
    timeout * ((1 << losses_max.unwrap_or(0)) - 1)
}

fn capped_delay(ms: u64) -> u64 {
    ms.min(DELAY_MS_MAX)
}

/// How many bytes a link queues before it blocks the sender: those transmitted in one round trip,
/// and a socket's send buffer.
fn window_bytes(shape: &Shape) -> usize {
    if shape.bandwidth_bytes_per_s == 0 {
        return WINDOW_BYTES_MAX;
    }
    let round_trip_bytes = shape
        .bandwidth_bytes_per_s
        .saturating_mul(2 * capped_delay(shape.delay_ms + shape.jitter_ms))
        / 1_000;
    usize::try_from(round_trip_bytes)
        .unwrap_or(WINDOW_BYTES_MAX)
        .saturating_add(SOCKET_BYTES)
        .min(WINDOW_BYTES_MAX)
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for ShapedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        if !self.has_no_faults() {
            // Queued bytes must be sent here as well, because an idle connection is only polled for
            // reading.
            if let Poll::Ready(Err(error)) = self.poll_drain(cx) {
                return Poll::Ready(Err(error));
            }
            ready!(self.link.poll_reader(cx))?;
        }
        Pin::new(&mut self.inner).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ShapedStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if !self.has_no_faults() {
            return self.poll_write_shaped(cx, bytes);
        }
        let poll = Pin::new(&mut self.inner).poll_write(cx, bytes);
        self.register_writer(cx, poll)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if !self.has_no_faults() {
            let bytes =
                slices.iter().find(|slice| !slice.is_empty()).map_or(&[][..], |slice| slice);
            return self.poll_write_shaped(cx, bytes);
        }
        let poll = Pin::new(&mut self.inner).poll_write_vectored(cx, slices);
        self.register_writer(cx, poll)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.has_no_faults() {
            ready!(self.link.poll_writer(cx))?;
            ready!(self.poll_drain(cx))?;
        }
        let poll = Pin::new(&mut self.inner).poll_flush(cx);
        self.register_writer(cx, poll)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.has_no_faults() {
            ready!(self.link.poll_writer(cx))?;
            ready!(self.poll_drain(cx))?;
        }
        let poll = Pin::new(&mut self.inner).poll_close(cx);
        self.register_writer(cx, poll)
    }
}

/// The longest delay: an hour.
const DELAY_MS_MAX: u64 = 3_600_000;
/// The payload of a TCP packet on Ethernet.
const PACKET_BYTES: usize = 1_460;
/// Linux's smallest retransmission timeout (`TCP_RTO_MIN`).
const RETRANSMISSION_MIN: Duration = Duration::from_millis(200);
/// The maximum number of retransmissions of a packet. More would delay it until the connection is
/// closed for unanswered pings.
const RETRANSMISSIONS_MAX: u32 = 6;
/// The longest segment. Noise frames can be longer and become several segments.
const SEGMENT_BYTES_MAX: usize = 16 * 1_024;
/// The size of a socket's send buffer: four times Linux's default (`tcp_wmem`).
const SOCKET_BYTES: usize = 64 * 1_024;
/// Linux's largest automatic send buffer (`tcp_wmem`).
const WINDOW_BYTES_MAX: usize = 4 * 1_024 * 1_024;

#[cfg(test)]
#[path = "shape_tests.rs"]
mod tests;
