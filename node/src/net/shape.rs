//! Injected link faults between the TCP socket and Noise: delay, jitter, loss, a bandwidth limit,
//! and a cut.
//!
//! Sent bytes wait in a queue until they are due. Received bytes are not delayed, because the
//! sender delays them. A cut stops the stream in both directions without losing bytes; the stream
//! continues afterwards, unless unanswered pings have closed it. A link without faults costs one
//! atomic load for each read and write.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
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
use synod_machine::shaping::{random_delay, retransmission_delay};
use tokio::time::{Instant, Sleep};

use super::faults::{Fate, Faults, Path, Route, Routes};

/// The injected faults and the streams they apply to.
pub(super) struct Links {
    inner: Mutex<Inner>,
    line: Arc<Line>,
    /// Whether messages need no draw, and so no lock.
    spares_messages: AtomicBool,
}

struct Inner {
    faults: Faults,
    routes: Routes,
    rng: Rng,
    streams: Vec<Stream>,
}

/// What all streams of a node share.
#[derive(Default)]
struct Line {
    /// See [`Routes::jitter`].
    jitter: Vec<Duration>,
    /// When all queued bytes have been transmitted at the limit of all links together.
    free_at: Mutex<Option<Instant>>,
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
    path: Path,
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

impl std::fmt::Debug for Links {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.lock().faults.fmt(f)
    }
}

impl Links {
    /// `seed` determines jitter and losses.
    pub(super) fn new(seed: u64, routes: Routes, faults: Faults) -> Self {
        Self {
            spares_messages: AtomicBool::new(!faults.harm_messages(&routes)),
            line: Arc::new(Line { jitter: routes.jitter.clone(), ..Line::default() }),
            inner: Mutex::new(Inner {
                faults,
                routes,
                rng: Rng::new(seed, 0, "links"),
                streams: Vec::new(),
            }),
        }
    }

    /// Draws what happens to a frame for a peer.
    pub(super) fn draw_fate(&self, to: &PeerId) -> Fate {
        if self.spares_messages.load(Ordering::Acquire) {
            return Fate::UNHARMED;
        }
        let Inner { faults, routes, rng, .. } = &mut *self.lock();
        faults.draw_fate(routes, to, rng)
    }

    /// Draws whether a frame from a peer is lost.
    pub(super) fn draw_loss(&self, from: &PeerId) -> bool {
        if self.spares_messages.load(Ordering::Acquire) {
            return false;
        }
        let Inner { faults, rng, .. } = &mut *self.lock();
        faults.draw_loss(from, rng)
    }

    /// Draws whether a message is lost that gossipsub would publish or forward.
    pub(super) fn draw_sent_gossip_loss(&self) -> bool {
        if self.spares_messages.load(Ordering::Acquire) {
            return false;
        }
        let Inner { faults, rng, .. } = &mut *self.lock();
        faults.draw_sent_gossip_loss(rng)
    }

    /// Draws whether a gossipsub message from a peer is lost.
    pub(super) fn draw_received_gossip_loss(&self, from: &PeerId) -> bool {
        if self.spares_messages.load(Ordering::Acquire) {
            return false;
        }
        let Inner { faults, routes, rng, .. } = &mut *self.lock();
        faults.draw_received_gossip_loss(routes, from, rng)
    }

    /// Wraps a new socket. If the dialled address names the peer, its faults apply at once,
    /// otherwise only after [`Links::bind`].
    pub(super) fn wrap<S>(&self, socket: S, point: &ConnectedPoint) -> ShapedStream<S> {
        let mut inner = self.lock();
        let (remote, peer) = split_peer_id(remote(point));
        let link = Arc::new(Link::new());
        if let Some(peer) = peer {
            link.apply(&inner.faults, &inner.routes, &peer);
        }
        inner.streams.retain(|stream| stream.link.strong_count() > 0);
        inner.streams.push(Stream { remote, peer, is_bound: false, link: Arc::downgrade(&link) });
        let rng = Rng::new(inner.rng.next_u64(), 0, "link");
        ShapedStream { inner: socket, link, line: self.line.clone(), pacer: None, rng }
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
        let Inner { faults, routes, streams, .. } = &mut *inner;
        streams.retain(|stream| stream.link.strong_count() > 0);
        for stream in streams.iter_mut().filter(|stream| stream.remote == remote) {
            stream.peer = Some(*peer);
            stream.apply(faults, routes);
        }
        let stream =
            streams.iter_mut().rfind(|stream| !stream.is_bound && stream.remote == remote)?;
        stream.is_bound = true;
        stream.link.upgrade()
    }

    /// Whether a peer is cut off.
    pub(super) fn is_cut(&self, peer: &PeerId) -> bool {
        let inner = self.lock();
        inner.faults.is_cut(&inner.routes, peer)
    }

    /// Whether the link to a peer has any faults.
    pub(super) fn is_shaped(&self, peer: &PeerId) -> bool {
        let Inner { faults, routes, .. } = &*self.lock();
        faults.is_cut(routes, peer) || faults.path(routes, peer) != Path::default()
    }

    /// Whether a connection at this address would bypass the peer's faults, as QUIC does.
    pub(super) fn bypasses_faults(&self, peer: &PeerId, address: &Multiaddr) -> bool {
        is_quic(address) && self.is_shaped(peer)
    }

    /// Replaces the faults of all current and future links. Returns the old faults.
    pub(super) fn replace(&self, faults: Faults) -> Faults {
        let mut inner = self.lock();
        inner.streams.iter().for_each(|stream| stream.apply(&faults, &inner.routes));
        self.spares_messages.store(!faults.harm_messages(&inner.routes), Ordering::Release);
        if faults.default.bandwidth_bytes_per_s != inner.faults.default.bandwidth_bytes_per_s {
            // Bytes that were booked at the old rate do not hold up new ones.
            *self.line.free_at.lock().unwrap_or_else(PoisonError::into_inner) = None;
        }
        std::mem::replace(&mut inner.faults, faults)
    }

    /// Replaces the devnet's nodes and the route to each, for current and future links.
    pub(super) fn set_routes(&self, members: BTreeSet<PeerId>, to: BTreeMap<PeerId, Route>) {
        let mut inner = self.lock();
        inner.routes.members = members;
        inner.routes.to = to;
        inner.streams.iter().for_each(|stream| stream.apply(&inner.faults, &inner.routes));
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Stream {
    fn apply(&self, faults: &Faults, routes: &Routes) {
        if let (Some(peer), Some(link)) = (self.peer, self.link.upgrade()) {
            link.apply(faults, routes, &peer);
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
        let state = State { path: Path::default(), flow: Flow::Open, reader: None, writer: None };
        Self { no_faults: AtomicBool::new(true), state: Mutex::new(state) }
    }

    /// Applies the faults configured for the peer. A dead link stays dead.
    fn apply(&self, faults: &Faults, routes: &Routes, peer: &PeerId) {
        let flow = if faults.is_cut(routes, peer) { Flow::Cut } else { Flow::Open };
        self.set(faults.path(routes, peer), flow);
    }

    /// Makes every operation fail, so that closing the connection cannot hang on a stopped stream.
    pub(super) fn kill(&self) {
        self.set(Path::default(), Flow::Dead);
    }

    /// Whether the link is cut or dead.
    pub(super) fn is_stopped(&self) -> bool {
        self.lock().flow != Flow::Open
    }

    fn set(&self, path: Path, flow: Flow) {
        let mut state = self.lock();
        if state.flow == Flow::Dead {
            return;
        }
        state.path = path;
        state.flow = flow;
        self.no_faults.store(flow == Flow::Open && path == Path::default(), Ordering::Release);
        let wakers = [state.reader.take(), state.writer.take()];
        drop(state);
        wakers.into_iter().flatten().for_each(Waker::wake);
    }

    fn has_no_faults(&self) -> bool {
        self.no_faults.load(Ordering::Acquire)
    }

    /// Waits until reads are possible, then returns the current faults.
    fn poll_reader(&self, cx: &Context<'_>) -> Poll<io::Result<Path>> {
        let mut state = self.lock();
        state.reader = Some(cx.waker().clone());
        state.poll()
    }

    /// Waits until writes are possible, then returns the current faults.
    fn poll_writer(&self, cx: &Context<'_>) -> Poll<io::Result<Path>> {
        let mut state = self.lock();
        state.writer = Some(cx.waker().clone());
        state.poll()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn poll(&self) -> Poll<io::Result<Path>> {
        match self.flow {
            Flow::Cut => Poll::Pending,
            Flow::Dead => Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into())),
            Flow::Open => Poll::Ready(Ok(self.path)),
        }
    }
}

/// A socket whose traffic has the faults of its [`Link`].
pub(super) struct ShapedStream<S> {
    inner: S,
    link: Arc<Link>,
    line: Arc<Line>,
    pacer: Option<Box<Pacer>>,
    rng: Rng,
}

/// The queue of delayed bytes.
struct Pacer {
    queue: VecDeque<Segment>,
    queued_bytes: usize,
    /// When all queued bytes have been transmitted at the link's bandwidth.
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
        let path = ready!(self.link.poll_writer(cx))?;
        if !is_queued && path == Path::default() {
            return Pin::new(&mut self.inner).poll_write(cx, bytes);
        }
        let pacer = self.pacer.get_or_insert_with(Pacer::new);
        if pacer.queued_bytes >= window_bytes(&path) {
            return Poll::Pending;
        }
        let bytes = &bytes[..bytes.len().min(SEGMENT_BYTES_MAX)];
        pacer.push(bytes, &path, &self.line, &mut self.rng);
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

    fn push(&mut self, bytes: &[u8], path: &Path, line: &Line, rng: &mut Rng) {
        let now = Instant::now();
        self.free_at = self.free_at.max(now) + transmission_time(bytes.len(), path.bandwidth);
        let sent_at = self.free_at.max(line.transmit(now, bytes.len(), path.upload));
        let jitter = rng.pick(&line.jitter).filter(|_| path.is_routed).copied();
        let due = sent_at
            + jitter.unwrap_or_default()
            + random_delay(path.delay, path.jitter, rng)
            + retransmission_delay(bytes.len(), path.delay, path.loss, rng);
        // Segments must not overtake each other.
        let due = self.queue.back().map_or(due, |last| due.max(last.due));
        self.queued_bytes += bytes.len();
        self.queue.push_back(Segment { due, bytes: bytes.to_vec(), sent_bytes: 0 });
    }
}

impl Line {
    /// Returns when these bytes have passed the line, after those of all links before them.
    fn transmit(&self, now: Instant, bytes: usize, bytes_per_s: Option<u64>) -> Instant {
        if bytes_per_s.is_none() {
            return now;
        }
        let mut free_at = self.free_at.lock().unwrap_or_else(PoisonError::into_inner);
        let begin = free_at.map_or(now, |free_at| free_at.max(now));
        *free_at.insert(begin + transmission_time(bytes, bytes_per_s))
    }
}

fn transmission_time(bytes: usize, bytes_per_s: Option<u64>) -> Duration {
    Duration::from_nanos(bytes_per_s.map_or(0, |rate| bytes as u64 * 1_000_000_000 / rate))
}

/// How many bytes a link queues before it blocks the sender: those transmitted in one round trip,
/// and a socket's send buffer.
fn window_bytes(path: &Path) -> usize {
    let Some(bytes_per_s) = path.bandwidth.into_iter().chain(path.upload).min() else {
        return WINDOW_BYTES_MAX;
    };
    let round_trip_bytes = bytes_per_s as f64 * 2.0 * (path.delay + path.jitter).as_secs_f64();
    (round_trip_bytes as usize).saturating_add(SOCKET_BYTES).min(WINDOW_BYTES_MAX)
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

/// The longest segment. Noise frames can be longer and become several segments.
const SEGMENT_BYTES_MAX: usize = 16 * 1_024;
/// The size of a socket's send buffer: four times Linux's default (`tcp_wmem`).
const SOCKET_BYTES: usize = 64 * 1_024;
/// Linux's largest automatic send buffer (`tcp_wmem`).
const WINDOW_BYTES_MAX: usize = 4 * 1_024 * 1_024;

#[cfg(test)]
#[path = "shape_tests.rs"]
mod tests;
