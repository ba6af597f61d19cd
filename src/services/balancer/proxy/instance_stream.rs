//! The socket of an HTTP connection to an instance.

use socket2::{SockRef, TcpKeepalive};
use std::io::{self, ErrorKind, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Sleep, sleep};

/// A host that has lost its power closes no connection. The kernel gives up when the host has
/// acknowledged neither data nor probes for this time.
const DEAD_HOST_TIME: Duration = Duration::from_secs(4);
const READ_AFTER_CLOSE: Duration = Duration::from_millis(250);

pub(super) struct InstanceStream {
    stream: TcpStream,
    /// The kernel would also apply its limit for data to an instance that reads slowly.
    may_fill_window: Arc<AtomicBool>,
    /// Before that, the connection may be waiting in front of a full listen queue.
    has_answered: bool,
    has_limit_for_data: bool,
    grace: Option<Pin<Box<Sleep>>>,
}

impl InstanceStream {
    pub fn new(stream: TcpStream, may_fill_window: Arc<AtomicBool>) -> Self {
        Self {
            stream,
            may_fill_window,
            has_answered: false,
            has_limit_for_data: false,
            grace: None,
        }
    }

    pub fn probe_host(&self) -> io::Result<()> {
        let probes =
            TcpKeepalive::new().with_time(DEAD_HOST_TIME / 2).with_interval(DEAD_HOST_TIME / 4);
        SockRef::from(&self.stream).set_tcp_keepalive(&probes.with_retries(2))
    }

    fn write(
        &mut self,
        cx: &mut Context<'_>,
        write: impl FnOnce(Pin<&mut TcpStream>, &mut Context<'_>) -> Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        let needs_limit = self.has_answered && !self.may_fill_window.load(Relaxed);
        if std::mem::replace(&mut self.has_limit_for_data, needs_limit) != needs_limit {
            SockRef::from(&self.stream)
                .set_tcp_user_timeout(needs_limit.then_some(DEAD_HOST_TIME))?;
        }
        let error = match ready!(write(Pin::new(&mut self.stream), cx)) {
            Err(error)
                if matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset) =>
            {
                error
            }
            result => return Poll::Ready(result),
        };
        // An instance may refuse a body and close. hyper must read that answer before it sees the error.
        let grace = self.grace.get_or_insert_with(|| Box::pin(sleep(READ_AFTER_CLOSE)));
        grace.as_mut().poll(cx).map(|()| Err(error))
    }
}

impl AsyncRead for InstanceStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let result = ready!(Pin::new(&mut self.stream).poll_read(cx, buf));
        self.has_answered = true;
        Poll::Ready(result)
    }
}

impl AsyncWrite for InstanceStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.write(cx, |stream, cx| stream.poll_write(cx, buf))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match bufs {
            // `send` takes less time than `writev`.
            [only] => self.poll_write(cx, only),
            _ => self.write(cx, |stream, cx| stream.poll_write_vectored(cx, bufs)),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
