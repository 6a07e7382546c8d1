//! The stream of server-sent events (HTML standard, section 9.2.6) of `GET /v1/events`.

use std::marker::PhantomData;
use std::time::Duration;

use serde::de::DeserializeOwned;
use tokio::time::Instant;

use super::ClientError;
use super::http::Response;
use crate::api::types::ApiEvent;

/// One node's events, in the order in which they happened.
#[derive(Debug)]
pub struct Events<T = ApiEvent> {
    url: String,
    response: Response,
    buffer: Vec<u8>,
    /// The `data` lines of an event that is not complete yet.
    data: String,
    event: PhantomData<fn() -> T>,
}

impl<T: DeserializeOwned> Events<T> {
    pub(super) const fn new(url: String, response: Response) -> Self {
        Self { url, response, buffer: Vec::new(), data: String::new(), event: PhantomData }
    }

    /// Waits for the next event. Returns `Ok(None)` after the node has ended the stream, which it
    /// does when it stops.
    pub async fn next(&mut self) -> Result<Option<T>, ClientError> {
        loop {
            while let Some(line) = self.take_line() {
                if let Some(event) = self.on_line(&line)? {
                    return Ok(Some(event));
                }
            }
            let bytes = self
                .response
                .chunk(Instant::now() + SILENCE_TIMEOUT)
                .await
                .map_err(|error| error.at(&self.url))?;
            let Some(bytes) = bytes else { return Ok(None) };
            if self.buffer.len() + self.data.len() + bytes.len() > EVENT_BYTES_MAX {
                return Err(self.protocol_error("an event is longer than 1 MiB"));
            }
            self.buffer.extend_from_slice(&bytes);
        }
    }

    fn take_line(&mut self) -> Option<String> {
        let end = self.buffer.iter().position(|&byte| byte == b'\n')?;
        let line: Vec<u8> = self.buffer.drain(..=end).collect();
        Some(String::from_utf8_lossy(&line).trim_end_matches(['\r', '\n']).to_owned())
    }

    /// An empty line ends an event. Comments, which the node sends to keep the connection alive,
    /// and the field `event`, whose value the data repeats, are ignored.
    fn on_line(&mut self, line: &str) -> Result<Option<T>, ClientError> {
        if let Some(data) = line.strip_prefix("data:") {
            self.data.push_str(data.strip_prefix(' ').unwrap_or(data));
            return Ok(None);
        }
        if !line.is_empty() || self.data.is_empty() {
            return Ok(None);
        }
        let data = std::mem::take(&mut self.data);
        serde_json::from_str(&data)
            .map(Some)
            .map_err(|error| self.protocol_error(&error.to_string()))
    }

    fn protocol_error(&self, reason: &str) -> ClientError {
        ClientError::Protocol { url: self.url.clone(), reason: reason.to_owned() }
    }
}

/// The stream has failed if nothing arrives for this long, because the node sends a comment every
/// ten seconds.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(35);

/// The maximum size of an event. Every event of the API is much smaller.
const EVENT_BYTES_MAX: usize = 1 << 20;
