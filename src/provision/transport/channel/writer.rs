use std::fmt;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncWrite, AsyncWriteExt};

/// Standard input of a command. `shutdown` closes it.
pub struct ChannelWriter {
    /// `None` after the shutdown. The writer is dropped then, since a pipe reaches EOF only when
    /// all its writers are dropped.
    inner: Option<Box<dyn AsyncWrite + Send + Unpin>>,
}

impl ChannelWriter {
    pub(crate) fn new(inner: impl AsyncWrite + Send + Unpin + 'static) -> Self {
        Self { inner: Some(Box::new(inner)) }
    }

    /// Writes `data` and closes the input. Ignores write errors, since a command may end without
    /// reading all input; its exit status determines the result.
    pub async fn finish_with(&mut self, data: &[u8]) {
        if self.write_all(data).await.is_ok() {
            let _ = self.shutdown().await;
        }
    }
}

impl AsyncWrite for ChannelWriter {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        match &mut self.inner {
            Some(inner) => Pin::new(inner).poll_write(cx, data),
            None => Poll::Ready(Err(io::ErrorKind::BrokenPipe.into())),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.inner {
            Some(inner) => Pin::new(inner).poll_flush(cx),
            None => Poll::Ready(Ok(())),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Some(inner) = &mut self.inner else { return Poll::Ready(Ok(())) };
        let result = ready!(Pin::new(inner).poll_shutdown(cx));
        self.inner = None;
        Poll::Ready(result)
    }
}

impl fmt::Debug for ChannelWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ChannelWriter")
    }
}
