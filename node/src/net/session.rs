//! The exchange of frames with one peer. A task opens this node's stream, waits for the peer's, and
//! transfers frames until the peer disconnects. Only this task sends the driver the peer's
//! [`NetEvent::Up`], [`NetEvent::Frame`] and [`NetEvent::Down`], so that they arrive in this order.
//!
//! Each direction has a stream of its own. If a stream breaks while the connection is intact, a new
//! one is opened; frames in transit are lost.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::io::{AsyncReadExt as _, AsyncWriteExt as _};
use libp2p::{PeerId, Stream, StreamProtocol};
use libp2p_stream::Control;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

use super::frame::{self, BUFFER_BYTES_KEPT, PREFIX_BYTES};
use super::metrics::Metrics;
use super::table::{PeerEntry, Table};
use super::{FrameRefusal, NetEvent};

/// The state of a session.
pub(super) struct Session {
    pub(super) entry: Arc<PeerEntry>,
    pub(super) protocol: StreamProtocol,
    pub(super) frame_bytes_max: usize,
    pub(super) control: Control,
    pub(super) events: mpsc::Sender<NetEvent>,
    pub(super) metrics: Metrics,
    pub(super) table: Table,
    /// Tells the network task that the peer is up, just before the driver receives
    /// [`NetEvent::Up`].
    pub(super) up_notifications: mpsc::UnboundedSender<PeerId>,
    pub(super) channels: SessionChannels,
}

/// The session's ends of the channels to its [`SessionHandle`].
pub(super) struct SessionChannels {
    /// The number of connections to the peer that have closed.
    closed_connections: watch::Receiver<u64>,
    /// Streams that the peer opened.
    inbound: mpsc::Receiver<Stream>,
    outbox: mpsc::Receiver<Arc<[u8]>>,
    queued_bytes: Arc<AtomicUsize>,
}

/// The network task's handle of a session. Dropping it ends the session.
pub(super) struct SessionHandle {
    pub(super) entry: Arc<PeerEntry>,
    pub(super) is_up: bool,
    closed_connections: watch::Sender<u64>,
    inbound: mpsc::Sender<Stream>,
    outbox: mpsc::Sender<Arc<[u8]>>,
    queued_bytes: Arc<AtomicUsize>,
}

/// Why a session ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SessionEnd {
    /// The connection closed.
    Closed,
    /// The connection is intact, but no frame stream works.
    NoStream(&'static str),
}

impl SessionHandle {
    /// Creates a handle and the channel ends for its session.
    pub(super) fn new(entry: Arc<PeerEntry>) -> (Self, SessionChannels) {
        let (closed_connections_sender, closed_connections) = watch::channel(0);
        let (inbound_sender, inbound) = mpsc::channel(INBOUND_STREAMS_MAX);
        let (outbox_sender, outbox) = mpsc::channel(QUEUE_FRAMES_MAX);
        let queued_bytes = Arc::new(AtomicUsize::new(0));
        let channels = SessionChannels {
            closed_connections,
            inbound,
            outbox,
            queued_bytes: queued_bytes.clone(),
        };
        let handle = Self {
            entry,
            is_up: false,
            closed_connections: closed_connections_sender,
            inbound: inbound_sender,
            outbox: outbox_sender,
            queued_bytes,
        };
        (handle, channels)
    }

    /// Queues a frame and returns true, or drops the frame and returns false if the queue is full.
    pub(super) fn send(&self, frame: &Arc<[u8]>) -> bool {
        let bytes_waiting = self.queued_bytes.fetch_add(frame.len(), Ordering::Relaxed);
        // An empty queue accepts a frame of any length, so that even the longest can be sent.
        let fits = bytes_waiting == 0 || bytes_waiting + frame.len() <= QUEUE_BYTES_MAX;
        let queued = fits && self.outbox.try_send(frame.clone()).is_ok();
        if !queued {
            self.queued_bytes.fetch_sub(frame.len(), Ordering::Relaxed);
            self.entry.dropped_frames.fetch_add(1, Ordering::Relaxed);
        }
        queued
    }

    /// Passes a stream that the peer opened to the session.
    pub(super) fn accept(&self, stream: Stream) {
        // If the peer opens streams too fast, the newest are dropped.
        let _ = self.inbound.try_send(stream);
    }

    /// Notes that one of the connections to the peer closed.
    pub(super) fn note_closed(&self) {
        self.closed_connections.send_modify(|count| *count += 1);
    }
}

impl Session {
    /// Runs until the peer disconnects.
    pub(super) async fn run(mut self) -> (PeerId, SessionEnd) {
        let peer = self.entry.peer;
        let mut closed_connections = self.channels.closed_connections.clone();
        let result = tokio::select! {
            biased;
            () = all_connections_closed(&mut closed_connections) => Err(SessionEnd::Closed),
            result = timeout(OPEN_TIMEOUT, self.open_both()) => {
                let reason = "the peer did not open its frame stream in time";
                result.unwrap_or(Err(SessionEnd::NoStream(reason)))
            }
        };
        let (outbound, inbound) = match result {
            Ok(streams) => streams,
            Err(end) => return (peer, end),
        };
        let events = self.events.clone();
        let metrics = self.metrics.clone();
        let table = self.table.clone();
        // The network task must know first, because the driver may answer the event with a frame at
        // once.
        let _ = self.up_notifications.send(peer);
        if events.send(self.up_event()).await.is_err() {
            return (peer, SessionEnd::Closed);
        }
        table.insert(self.entry.clone());
        metrics.peers.inc();
        let end = self.transfer_frames(outbound, inbound).await;
        metrics.peers.dec();
        table.remove(&peer);
        let _ = events.send(NetEvent::Down { peer }).await;
        (peer, end)
    }

    fn up_event(&self) -> NetEvent {
        NetEvent::Up {
            peer: self.entry.peer,
            address: self.entry.address.clone(),
            agent: self.entry.agent.clone(),
            outbound: self.entry.outbound,
        }
    }

    /// Opens this node's stream and waits for the peer's. If the peer closes this node's stream
    /// before it opens its own, starts again.
    async fn open_both(&mut self) -> Result<(Stream, Stream), SessionEnd> {
        let peer = self.entry.peer;
        let mut byte = [0];
        loop {
            let mut outbound =
                open(&mut self.control, peer, &self.protocol, OPEN_ATTEMPTS_MAX).await?;
            let inbound = tokio::select! {
                biased;
                inbound = self.channels.inbound.recv() => Some(inbound.ok_or(SessionEnd::Closed)?),
                _ = outbound.read(&mut byte) => None,
            };
            if let Some(inbound) = inbound {
                return Ok((outbound, inbound));
            }
            sleep(OPEN_RETRY_DELAY).await;
        }
    }

    async fn transfer_frames(self, outbound: Stream, inbound: Stream) -> SessionEnd {
        let Self { entry, protocol, frame_bytes_max, control, events, metrics, channels, .. } =
            self;
        let mut closed_connections = channels.closed_connections.clone();
        let writer = Writer {
            entry: entry.clone(),
            protocol,
            control,
            events: events.clone(),
            metrics: metrics.clone(),
            outbox: channels.outbox,
            queued_bytes: channels.queued_bytes,
        };
        let reader = Reader {
            entry,
            frame_bytes_max,
            events,
            metrics,
            closed_connections: channels.closed_connections,
            inbound: channels.inbound,
        };
        tokio::select! {
            biased;
            () = all_connections_closed(&mut closed_connections) => SessionEnd::Closed,
            end = writer.run(outbound) => end,
            end = reader.run(inbound) => end,
        }
    }
}

/// Waits until the network task drops the session's handle, which it does when the last connection
/// has closed.
async fn all_connections_closed(closed_connections: &mut watch::Receiver<u64>) {
    while closed_connections.changed().await.is_ok() {}
}

async fn open(
    control: &mut Control,
    peer: PeerId,
    protocol: &StreamProtocol,
    attempts_max: u32,
) -> Result<Stream, SessionEnd> {
    for attempt in 0..attempts_max {
        // The first attempt may fail because it used a connection that is being closed as
        // redundant.
        if attempt > 0 {
            sleep(OPEN_RETRY_DELAY * 2_u32.pow(attempt - 1)).await;
        }
        match timeout(OPEN_TIMEOUT, control.open_stream(peer, protocol.clone())).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => tracing::debug!(%peer, %error, "no frame stream"),
            Err(_) => tracing::debug!(%peer, "no frame stream in time"),
        }
    }
    Err(SessionEnd::NoStream("the peer does not accept a frame stream"))
}

struct Writer {
    entry: Arc<PeerEntry>,
    protocol: StreamProtocol,
    control: Control,
    events: mpsc::Sender<NetEvent>,
    metrics: Metrics,
    outbox: mpsc::Receiver<Arc<[u8]>>,
    queued_bytes: Arc<AtomicUsize>,
}

impl Writer {
    async fn run(mut self, mut stream: Stream) -> SessionEnd {
        let mut buffer = Vec::new();
        for _ in 0..REOPENS_MAX {
            while let Some(frame) = self.next(&mut stream).await {
                let frame_count = self.combine_frames(&frame, &mut buffer);
                if write(&mut stream, &buffer).await.is_err() {
                    self.metrics.frames_dropped.inc_by(frame_count);
                    self.entry.dropped_frames.fetch_add(frame_count, Ordering::Relaxed);
                    break;
                }
                let bytes = buffer.len() as u64 - frame_count * PREFIX_BYTES as u64;
                self.metrics.frames_sent.inc_by(frame_count);
                self.metrics.frames_sent_bytes.inc_by(bytes);
                self.entry.sent_bytes.fetch_add(bytes, Ordering::Relaxed);
                if buffer.capacity() > BUFFER_BYTES_KEPT {
                    buffer = Vec::new();
                }
            }
            sleep(OPEN_RETRY_DELAY).await;
            stream =
                match open(&mut self.control, self.entry.peer, &self.protocol, OPEN_ATTEMPTS_MAX)
                    .await
                {
                    Ok(stream) => stream,
                    Err(end) => return end,
                };
            let _ = self.events.send(NetEvent::FramesLost { peer: self.entry.peer }).await;
        }
        SessionEnd::NoStream("the peer's frame streams keep breaking")
    }

    /// Waits for the next frame, or returns `None` when the stream is closed. The peer never writes
    /// to this stream, so a read ends only when the stream is closed.
    async fn next(&mut self, stream: &mut Stream) -> Option<Arc<[u8]>> {
        let mut byte = [0];
        tokio::select! {
            biased;
            frame = self.outbox.recv() => match frame {
                Some(frame) => Some(frame),
                // The handle was dropped, which ends the session at once.
                None => std::future::pending().await,
            },
            _ = stream.read(&mut byte) => None,
        }
    }

    /// Fills the buffer with the first frame and those waiting in the queue, so that many small
    /// frames need only one write. Returns the number of frames.
    fn combine_frames(&mut self, first: &[u8], buffer: &mut Vec<u8>) -> u64 {
        buffer.clear();
        self.append_frame(first, buffer);
        let mut frame_count = 1;
        while buffer.len() < BUFFER_BYTES_KEPT
            && let Ok(frame) = self.outbox.try_recv()
        {
            self.append_frame(&frame, buffer);
            frame_count += 1;
        }
        frame_count
    }

    fn append_frame(&self, frame: &[u8], buffer: &mut Vec<u8>) {
        let len =
            u32::try_from(frame.len()).expect("the network task refuses frames above the limit");
        buffer.extend_from_slice(&len.to_le_bytes());
        buffer.extend_from_slice(frame);
        self.queued_bytes.fetch_sub(frame.len(), Ordering::Relaxed);
    }
}

async fn write(stream: &mut Stream, bytes: &[u8]) -> std::io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

struct Reader {
    entry: Arc<PeerEntry>,
    frame_bytes_max: usize,
    events: mpsc::Sender<NetEvent>,
    metrics: Metrics,
    closed_connections: watch::Receiver<u64>,
    inbound: mpsc::Receiver<Stream>,
}

impl Reader {
    async fn run(mut self, mut stream: Stream) -> SessionEnd {
        for _ in 0..REOPENS_MAX {
            self.closed_connections.mark_unchanged();
            let refusal = tokio::select! {
                biased;
                refusal = read_all(
                    &self.entry,
                    self.frame_bytes_max,
                    &self.events,
                    &self.metrics,
                    &mut stream,
                ) => refusal,
                // The peer may notice first that this stream is broken, and then opens a new one.
                newer = self.inbound.recv() => match newer {
                    Some(newer) => { stream = newer; continue }
                    None => return SessionEnd::Closed,
                },
            };
            // Drop the stream at once, so that the rest of an oversized frame does not fill the
            // receive window.
            drop(stream);
            self.report_refusal(refusal).await;
            stream = match timeout(OPEN_TIMEOUT, self.inbound.recv()).await {
                Ok(Some(stream)) => stream,
                Ok(None) => return SessionEnd::Closed,
                Err(_) => return SessionEnd::NoStream("the peer closed its frame stream"),
            };
        }
        SessionEnd::NoStream("the peer's frame streams keep breaking")
    }

    async fn report_refusal(&mut self, refusal: Option<FrameRefusal>) {
        let Some(reason) = refusal else { return };
        // When a connection breaks, its streams may end within a frame, which is not the peer's
        // fault. Yamux does not say why a stream ended, so give the swarm time to report a closed
        // connection.
        if reason == FrameRefusal::Malformed
            && timeout(CLOSE_REPORT_TIMEOUT, self.closed_connections.changed()).await.is_ok()
        {
            return;
        }
        self.metrics.refuse(match reason {
            FrameRefusal::Malformed => "frame_malformed",
            FrameRefusal::Oversized => "frame_oversized",
        });
        let _ = self.events.send(NetEvent::FrameRefused { peer: self.entry.peer, reason }).await;
    }
}

/// Passes frames to the driver until the stream ends. If the stream is invalid, returns the reason.
async fn read_all(
    entry: &PeerEntry,
    frame_bytes_max: usize,
    events: &mpsc::Sender<NetEvent>,
    metrics: &Metrics,
    stream: &mut Stream,
) -> Option<FrameRefusal> {
    loop {
        let bytes = match frame::read(stream, frame_bytes_max).await {
            Ok(Some(bytes)) => bytes,
            Ok(None) => return None,
            Err(reason) => return Some(reason),
        };
        metrics.frames_received.inc();
        metrics.frames_received_bytes.inc_by(bytes.len() as u64);
        entry.received_bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        // While the driver is busy, this waits and the stream is not read, which slows the sender
        // down.
        events.send(NetEvent::Frame { peer: entry.peer, bytes }).await.ok()?;
    }
}

/// The timeout for opening a stream, the same as libp2p's default (`SubstreamProtocol`).
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay before the second attempt to open a stream. It doubles with each further attempt.
const OPEN_RETRY_DELAY: Duration = Duration::from_millis(50);
/// The maximum number of attempts to open a stream. The delays between them add up to about 1.5
/// seconds.
const OPEN_ATTEMPTS_MAX: u32 = 6;
/// How often a session's streams may break in each direction. An honest peer's streams break only
/// when the connection does.
pub(super) const REOPENS_MAX: u32 = 16;
/// The time within which the swarm reports a broken connection after the connection's streams have
/// ended.
const CLOSE_REPORT_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of streams opened by one peer that wait for its session.
const INBOUND_STREAMS_MAX: usize = 2;
/// The maximum number of frames that wait for one peer: more than the blocks in flight and some
/// seconds of small messages.
pub(super) const QUEUE_FRAMES_MAX: usize = 1_024;
/// The maximum number of bytes that wait for one peer. With 64 connections this is half a gigabyte
/// at worst.
pub(super) const QUEUE_BYTES_MAX: usize = 8 * 1_024 * 1_024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_drops_frames_and_counts_them() {
        let address = "/ip4/127.0.0.1/tcp/1".parse().expect("the address is valid");
        let entry = Arc::new(PeerEntry::new(PeerId::random(), address, true, String::new()));
        let (handle, _channels) = SessionHandle::new(entry);
        let longer_than_queue: Arc<[u8]> = vec![0; QUEUE_BYTES_MAX + 1].into();
        assert!(
            handle.send(&longer_than_queue),
            "an empty queue must accept a frame of any length"
        );
        assert!(!handle.send(&vec![0].into()), "a full queue must refuse a frame");
        assert_eq!(handle.entry.dropped_frames.load(Ordering::Relaxed), 1);

        let (handle, _channels) = SessionHandle::new(handle.entry);
        let empty: Arc<[u8]> = Vec::new().into();
        assert_eq!(
            (0..=QUEUE_FRAMES_MAX).filter(|_| handle.send(&empty)).count(),
            QUEUE_FRAMES_MAX
        );
    }
}
