//! Gives the API's error format to the errors of the HTTP library.
//!
//! hyper itself answers requests that are not valid HTTP, with a status and no body. There is no
//! setting for it, so this stream replaces such an answer on its way to the socket. All other bytes
//! pass unchanged.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use super::types::{ErrorBody, ErrorDetail};

/// A connection on which every error has a body.
pub(super) struct ErrorBodies {
    stream: TcpStream,
    /// The answer that replaces hyper's, and how many of its bytes have been written.
    replacement: Option<(Vec<u8>, usize)>,
}

impl ErrorBodies {
    pub(super) const fn new(stream: TcpStream) -> Self {
        Self { stream, replacement: None }
    }
}

/// The answer with a body that replaces `written`, if that is hyper's answer to an invalid request.
fn replacement(written: &[u8]) -> Option<Vec<u8>> {
    let head = written.strip_prefix(b"HTTP/1.1 ")?;
    let (code, message, hint) = match head.get(..3)? {
        b"400" => (
            "bad_request",
            "the request is not valid HTTP",
            "write special characters in the URL as %20",
        ),
        b"414" => ("uri_too_long", "the URL is too long", "send long values in the body"),
        b"431" => {
            ("headers_too_large", "the headers are too long", "send fewer or shorter headers")
        }
        _ => return None,
    };
    let has_no_body =
        head.windows(EMPTY.len()).any(|part| part == EMPTY) && head.ends_with(b"\r\n\r\n");
    if !has_no_body {
        return None;
    }
    let detail =
        ErrorDetail { code: code.into(), message: message.into(), hint: Some(hint.into()) };
    let body =
        serde_json::to_string(&ErrorBody { error: detail }).expect("the error has only texts");
    let status = String::from_utf8_lossy(head.split(|&byte| byte == b'\r').next()?);
    let head = format!(
        "HTTP/1.1 {status}\r\ncontent-type: application/json\r\ncontent-length: {}\r\n",
        body.len()
    );
    Some(format!("{head}connection: close\r\n\r\n{body}").into_bytes())
}

const EMPTY: &[u8] = b"\r\ncontent-length: 0\r\n";

impl AsyncRead for ErrorBodies {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for ErrorBodies {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let Self { stream, replacement: current } = self.get_mut();
        if current.is_none() {
            *current = replacement(bytes).map(|answer| (answer, 0));
        }
        let Some((answer, written)) = current else {
            return Pin::new(stream).poll_write(context, bytes);
        };
        while *written < answer.len() {
            *written += ready!(Pin::new(&mut *stream).poll_write(context, &answer[*written..]))?;
        }
        *current = None;
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        // hyper's own answers are one part, because they have no body.
        if let [only] = parts {
            return self.poll_write(context, only);
        }
        Pin::new(&mut self.get_mut().stream).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}
