//! The bytes between a client and hyper. With HTTP/1, this escapes the [`RequestLine`], and gives
//! hyper's own errors a text and an entry in the access log.
//!
//! It parses no messages. hyper reads only for a body or an incomplete head, and the handler notes
//! each body. So bytes that arrive while no body is open begin within a head.

use super::Client;
use super::refusal::Refusal;
use super::request_line::RequestLine;
use bytes::{Buf as _, Bytes};
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Up to this size, a copy and `send` take less time than `writev`.
const SMALL_RESPONSE: usize = 2048;
const HTTP2_START: &[u8] = b"PRI ";

pub(super) struct ClientStream<S> {
    stream: S,
    client: Arc<Client>,
    /// `None` before the first byte.
    is_http1: Option<bool>,
    line: RequestLine,
    /// Escaped bytes that hyper has not read yet.
    unread: Bytes,
    /// The rest of the replacement for an error.
    unwritten: Bytes,
    /// The number of requests, when all their responses were last seen to be sent.
    answered: Option<usize>,
}

impl<S> ClientStream<S> {
    pub fn new(stream: S, client: Arc<Client>) -> Self {
        let (line, unread, unwritten) = Default::default();
        Self { stream, client, is_http1: None, line, unread, unwritten, answered: Some(0) }
    }

    fn awaits_head(&self) -> bool {
        self.is_http1 == Some(true) && self.client.open_bodies.load(Relaxed) == 0
    }

    /// A response that belongs to no request is hyper's answer to one that it cannot parse.
    fn replaces(&mut self, bytes: &[u8]) -> bool {
        if self.answered.is_none()
            || self.answered != self.client.finished_requests()
            || !self.awaits_head()
        {
            return false;
        }
        let refusal = match bytes.get(..12).and_then(|start| start.strip_prefix(b"HTTP/1.")) {
            Some([_, b' ', b'4', b'0', b'0']) => Refusal::Malformed,
            Some([_, b' ', b'4', ..]) => Refusal::LargeHead(self.client.state.limits.head_size),
            _ => return false,
        };
        refusal.record(&mut self.client.open_request().entry);
        self.unwritten = refusal.to_http1().into();
        true
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ClientStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            let start = buf.filled().len();
            ready!(Pin::new(&mut self.stream).poll_read(cx, buf))?;
            let new = &buf.filled()[start..];
            self.is_http1
                .get_or_insert(!HTTP2_START.starts_with(&new[..new.len().min(HTTP2_START.len())]));
            let escaped = if self.awaits_head() { self.line.escape(new) } else { None };
            let Some(escaped) = escaped else { return Poll::Ready(Ok(())) };
            buf.set_filled(start);
            self.unread = escaped.into();
        }
        let count = self.unread.len().min(buf.remaining());
        buf.put_slice(&self.unread.split_to(count));
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ClientStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.replaces(buf) {
            return Poll::Ready(Ok(buf.len()));
        }
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match bufs {
            [only] => self.poll_write(cx, only),
            [head, body] if head.len() + body.len() <= SMALL_RESPONSE => {
                Pin::new(&mut self.stream).poll_write(cx, &[&**head, &**body].concat())
            }
            _ => Pin::new(&mut self.stream).poll_write_vectored(cx, bufs),
        }
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    /// hyper calls this when it has written all that it has.
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        this.answered = this.client.finished_requests();
        while !this.unwritten.is_empty() {
            match ready!(Pin::new(&mut this.stream).poll_write(cx, &this.unwritten))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => this.unwritten.advance(count),
            }
        }
        Pin::new(&mut this.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.as_mut().poll_flush(cx))?;
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
