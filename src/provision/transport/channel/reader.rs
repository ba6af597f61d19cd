use std::fmt;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, ReadBuf};

use super::end::ExitWatcher;

/// Standard output of a command. A lost connection is an error and never looks like EOF.
pub struct ChannelReader {
    pub(crate) inner: Box<dyn AsyncRead + Send + Unpin>,
    pub(crate) exit_watcher: ExitWatcher,
}

impl AsyncRead for ChannelReader {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let polled = Pin::new(&mut self.inner).poll_read(cx, buffer);
        let is_eof = matches!(polled, Poll::Ready(Ok(())))
            && buffer.filled().len() == before
            && buffer.remaining() > 0;
        match self.exit_watcher.lost() {
            Some(cause) if is_eof => {
                Poll::Ready(Err(io::Error::new(io::ErrorKind::ConnectionAborted, cause)))
            }
            _ => polled,
        }
    }
}

impl fmt::Debug for ChannelReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ChannelReader")
    }
}
