//! The stream of server-sent events (HTML standard, section 9.2.6) of `GET /v1/events`.

use std::time::Duration;

use axum::body::Bytes;
use futures::future::BoxFuture;
use serde::de::DeserializeOwned;
use synod_node_api_types::ApiEvent;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::ClientError;
use super::http::{HttpError, Response};

/// One node's events, in the order in which they happened.
#[derive(Debug)]
pub struct Events<T = ApiEvent> {
    stream: EventStream,
    /// A pointer, so that the parser is compiled in this crate.
    parse: fn(&str) -> serde_json::Result<T>,
}

impl<T: DeserializeOwned> Events<T> {
    pub(super) fn new(url: String, response: Response) -> Self {
        let chunks = read_ahead(response);
        let stream = EventStream { url, chunks, buffer: Vec::new(), data: String::new() };
        Self { stream, parse: |data| serde_json::from_str(data) }
    }

    /// Waits for the next event. Returns `Ok(None)` after the node has ended the stream, which it
    /// does when it stops. The stream also ends after an error of the connection.
    pub async fn next(&mut self) -> Result<Option<T>, ClientError> {
        let Some(data) = self.stream.next_data().await? else { return Ok(None) };
        (self.parse)(&data)
            .map(Some)
            .map_err(|error| self.stream.protocol_error(&error.to_string()))
    }
}

/// Splits the body of a response into the data of its events.
#[derive(Debug)]
struct EventStream {
    url: String,
    chunks: Chunks,
    buffer: Vec<u8>,
    /// The `data` lines of an event that is not complete yet.
    data: String,
}

impl EventStream {
    fn next_data(&mut self) -> BoxFuture<'_, Result<Option<String>, ClientError>> {
        Box::pin(async move {
            loop {
                while let Some(line) = self.take_line() {
                    if let Some(data) = self.on_line(&line) {
                        return Ok(Some(data));
                    }
                }
                let Some(chunk) = self.chunks.recv().await else { return Ok(None) };
                let bytes = chunk.map_err(|error| error.at(&self.url))?;
                if self.buffer.len() + self.data.len() + bytes.len() > EVENT_BYTES_MAX {
                    return Err(self.protocol_error("an event is longer than 1 MiB"));
                }
                self.buffer.extend_from_slice(&bytes);
            }
        })
    }

    fn take_line(&mut self) -> Option<String> {
        let end = self.buffer.iter().position(|&byte| byte == b'\n')?;
        let line: Vec<u8> = self.buffer.drain(..=end).collect();
        Some(String::from_utf8_lossy(&line).trim_end_matches(['\r', '\n']).to_owned())
    }

    /// An empty line ends an event. Comments, which the node sends to keep the connection alive,
    /// and the field `event`, whose value the data repeats, are ignored.
    fn on_line(&mut self, line: &str) -> Option<String> {
        if let Some(data) = line.strip_prefix("data:") {
            self.data.push_str(data.strip_prefix(' ').unwrap_or(data));
            return None;
        }
        if !line.is_empty() || self.data.is_empty() {
            return None;
        }
        Some(std::mem::take(&mut self.data))
    }

    fn protocol_error(&self, reason: &str) -> ClientError {
        ClientError::Protocol { url: self.url.clone(), reason: reason.to_owned() }
    }
}

/// The pieces of a body. An error is the last one.
type Chunks = mpsc::Receiver<Result<Bytes, HttpError>>;

/// Reads the body in a task of its own, which ends when the receiver is dropped.
///
/// Each event is a chunk, and the connection decodes the next only after the last was taken. A
/// reader on another thread would wait for the scheduler after each, and so fall far behind on a
/// busy machine.
fn read_ahead(mut response: Response) -> Chunks {
    let (sender, chunks) = mpsc::channel(CHUNKS_AHEAD_MAX);
    tokio::spawn(async move {
        let reading = async {
            while let Some(chunk) =
                response.chunk(Instant::now() + SILENCE_TIMEOUT).await.transpose()
            {
                let has_failed = chunk.is_err();
                if sender.send(chunk).await.is_err() || has_failed {
                    break;
                }
            }
        };
        tokio::select! {
            () = reading => {}
            () = sender.closed() => {}
        }
    });
    chunks
}

/// The maximum number of chunks that are read before anybody asks for them.
const CHUNKS_AHEAD_MAX: usize = 256;

/// The stream has failed if nothing arrives for this long, because the node sends a comment every
/// ten seconds.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(35);

/// The maximum size of an event. Every event of the API is much smaller.
const EVENT_BYTES_MAX: usize = 1 << 20;
