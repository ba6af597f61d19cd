//! A running command on a host.

mod end;
mod reader;
mod tail;
mod writer;

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

pub use end::ChannelEnd;
pub(crate) use end::ExitSender;
pub use reader::ChannelReader;
pub(crate) use tail::StderrTail;
pub use writer::ChannelWriter;

/// A running command. Reads return its standard output, writes go to its standard input, and both
/// apply back-pressure. The parts can be used in separate tasks. Dropping `end` kills a local
/// command, and closes the SSH channel of a remote one.
#[derive(Debug)]
pub struct Channel {
    pub stdin: ChannelWriter,
    pub stdout: ChannelReader,
    pub end: ChannelEnd,
}

impl AsyncRead for Channel {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stdout).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Channel {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stdin).poll_write(cx, data)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stdin).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stdin).poll_shutdown(cx)
    }
}
