//! An encrypted connection between a command and a supervisor. Both prove that they have the
//! network's key, by the pattern NNpsk0 of the Noise Protocol Framework (section 9).
//!
//! A message is a sequence of frames that ends with an empty frame. A message contains JSON or an
//! archive.

use std::io::{self, BufWriter, Read as _, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use snow::{Builder, TransportState};
use socket2::{SockRef, TcpKeepalive};
use synod_machine::Bytes;

/// The secret that the commands and the supervisors of a network share.
pub(crate) type Key = Bytes<32>;

/// One end of a connection.
#[derive(Debug)]
pub(crate) struct Channel {
    stream: TcpStream,
    noise: TransportState,
}

impl Channel {
    pub(super) fn connect(address: SocketAddr, key: &Key) -> io::Result<Self> {
        let stream = TcpStream::connect_timeout(&address, CONNECT_TIME_MAX)?;
        Self::shake_hands(stream, builder(key).and_then(Builder::build_initiator))
    }

    pub(crate) fn accept(stream: TcpStream, key: &Key) -> io::Result<Self> {
        Self::shake_hands(stream, builder(key).and_then(Builder::build_responder))
    }

    /// Sets the read and write timeouts. The default is [`SILENCE_MAX`].
    pub(crate) fn set_timeout(&self, limit: Option<Duration>) -> io::Result<()> {
        self.stream.set_read_timeout(limit)?;
        self.stream.set_write_timeout(limit)
    }

    pub(crate) fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        let bytes = serde_json::to_vec(message)?;
        self.send_with(|out| out.write_all(&bytes))
    }

    pub(crate) fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut bytes = Vec::new();
        self.receive_into(&mut bytes, JSON_BYTES_MAX)?;
        Ok(serde_json::from_slice(&bytes)?)
    }

    /// Answers a request.
    pub(crate) fn answer(
        &mut self,
        result: Result<impl Serialize, impl ToString>,
    ) -> io::Result<()> {
        self.send(&result.map_err(|error| error.to_string()))
    }

    /// Sends what `write` writes as one message.
    pub(crate) fn send_with(
        &mut self,
        write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut frames = BufWriter::with_capacity(PAYLOAD_BYTES_MAX, Frames(self));
        write(&mut frames)?;
        frames.flush()?;
        drop(frames);
        self.send_frame(&[])
    }

    /// Writes the next message to `out`.
    pub(crate) fn receive_into(&mut self, out: &mut dyn Write, bytes_max: u64) -> io::Result<()> {
        let mut payload = vec![0; FRAME_BYTES_MAX];
        let mut total = 0;
        loop {
            let frame = read_frame(&mut self.stream)?;
            let length = self.noise.read_message(&frame, &mut payload).map_err(io::Error::other)?;
            total += length as u64;
            if total > bytes_max {
                return Err(io::Error::other(format!("a message exceeds {bytes_max} bytes")));
            }
            if length == 0 {
                return Ok(());
            }
            out.write_all(&payload[..length])?;
        }
    }

    /// Whether an idle connection has neither been closed nor timed out.
    pub(super) fn is_open(&self) -> bool {
        let peeked = self.stream.set_nonblocking(true).and_then(|()| self.stream.peek(&mut [0]));
        self.stream.set_nonblocking(false).is_ok()
            && peeked.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    }

    /// The socket, which another thread can shut down to end a wait.
    pub(crate) fn socket(&self) -> io::Result<TcpStream> {
        self.stream.try_clone()
    }

    /// Shuts down the sending side, and waits until the other end has closed the connection.
    pub(super) fn close(mut self) {
        // An error also means that the connection has ended.
        let _ = self.stream.shutdown(Shutdown::Write).and_then(|()| self.stream.read(&mut [0]));
    }

    fn shake_hands(
        mut stream: TcpStream,
        handshake: Result<snow::HandshakeState, snow::Error>,
    ) -> io::Result<Self> {
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(SILENCE_MAX))?;
        stream.set_write_timeout(Some(SILENCE_MAX))?;
        let probes = TcpKeepalive::new().with_time(PROBE_INTERVAL).with_interval(PROBE_INTERVAL);
        SockRef::from(&stream).set_tcp_keepalive(&probes)?;
        let mut handshake = handshake.map_err(io::Error::other)?;
        let mut buffer = [0; HANDSHAKE_BYTES_MAX];
        while !handshake.is_handshake_finished() {
            if handshake.is_my_turn() {
                let length = handshake.write_message(&[], &mut buffer).map_err(io::Error::other)?;
                write_frame(&mut stream, &buffer[..length])?;
            } else {
                let read = handshake.read_message(&read_frame(&mut stream)?, &mut buffer);
                read.map_err(|_| io::Error::other("the other end lacks the network's key"))?;
            }
        }
        Ok(Self { stream, noise: handshake.into_transport_mode().map_err(io::Error::other)? })
    }

    fn send_frame(&mut self, payload: &[u8]) -> io::Result<()> {
        let mut frame = vec![0; payload.len() + TAG_BYTES];
        self.noise.write_message(payload, &mut frame).map_err(io::Error::other)?;
        write_frame(&mut self.stream, &frame)
    }
}

/// Sends each write as a frame.
struct Frames<'a>(&'a mut Channel);

impl Write for Frames<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = bytes.len().min(PAYLOAD_BYTES_MAX);
        if length > 0 {
            self.0.send_frame(&bytes[..length])?;
        }
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn builder(key: &Key) -> Result<Builder<'_>, snow::Error> {
    Builder::new("Noise_NNpsk0_25519_ChaChaPoly_SHA256".parse()?).psk(0, &key.0)
}

fn write_frame(stream: &mut TcpStream, frame: &[u8]) -> io::Result<()> {
    let length = u16::try_from(frame.len()).expect("Noise limits its messages");
    stream.write_all(&[&length.to_be_bytes(), frame].concat()).map_err(in_plain_words)
}

fn read_frame(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 2];
    stream.read_exact(&mut length).map_err(in_plain_words)?;
    let mut frame = vec![0; usize::from(u16::from_be_bytes(length))];
    stream.read_exact(&mut frame).map_err(in_plain_words)?;
    Ok(frame)
}

fn in_plain_words(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => io::Error::other("the connection was closed"),
        io::ErrorKind::WouldBlock => io::ErrorKind::TimedOut.into(),
        _ => error,
    }
}

/// The time limit to connect, the same as for the nodes' APIs.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(3);
/// The time limit for an answer that takes no work, even on a machine under full load.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(10);
/// The interval of TCP keepalive probes. With Linux's nine probes, an idle connection notices after
/// five minutes that the other machine is gone.
const PROBE_INTERVAL: Duration = Duration::from_secs(30);
/// The size limit of a JSON message: far above the configurations of 500 nodes, or the UTXOs of a
/// load.
const JSON_BYTES_MAX: u64 = 1 << 30;
/// The sizes that Noise specifies.
const FRAME_BYTES_MAX: usize = 65_535;
const TAG_BYTES: usize = 16;
const PAYLOAD_BYTES_MAX: usize = FRAME_BYTES_MAX - TAG_BYTES;
/// Enough for a handshake message, which has a public key and a tag.
const HANDSHAKE_BYTES_MAX: usize = 128;

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    fn ends(server_key: u8, client_key: u8) -> [io::Result<Channel>; 2] {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let address = listener.local_addr().expect("the listener has an address");
        let server =
            thread::spawn(move || Channel::accept(listener.accept()?.0, &Bytes([server_key; 32])));
        let client = Channel::connect(address, &Bytes([client_key; 32]));
        [server.join().expect("no panic"), client]
    }

    #[test]
    fn neither_end_talks_to_one_with_another_key() {
        let errors = ends(1, 2).map(|end| end.expect_err("the keys differ").to_string());
        assert_eq!(errors, ["the other end lacks the network's key", "the connection was closed"]);
    }

    #[test]
    fn a_message_of_several_frames_arrives_whole_up_to_its_limit() {
        let [mut server, mut client] = ends(1, 1).map(|end| end.expect("the keys are equal"));
        let message = vec![7; 2 * PAYLOAD_BYTES_MAX + 1];
        let sent = message.clone();
        thread::spawn(move || [(); 2].map(|()| client.send_with(|out| out.write_all(&sent))));
        let mut received = Vec::new();
        server.receive_into(&mut received, message.len() as u64).expect("it is at the limit");
        assert_eq!(received, message);
        server.receive_into(&mut received, message.len() as u64 - 1).expect_err("it is above");
    }

    #[test]
    fn a_message_that_is_cut_short_is_an_error() {
        let [mut server, mut client] = ends(1, 1).map(|end| end.expect("the keys are equal"));
        client.send_frame(b"12").expect("the connection is open");
        drop(client);
        server.receive::<u32>().expect_err("the last frame is missing");
    }
}
