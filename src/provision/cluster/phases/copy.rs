//! Copies a backup of the key-value store between the operator's machine and a host.

use std::io;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

/// Bytes per read.
const CHUNK_SIZE: usize = 256 * 1024;
/// Time limit for each chunk. The whole copy may take hours over a slow connection.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(1800);

/// Why a copy is incomplete.
pub(super) enum IncompleteCopy {
    Source(io::Error),
    Sink(io::Error),
}

/// Copies `source` to `sink` until EOF.
pub(super) async fn copy_stream(
    source: &mut (impl AsyncRead + Unpin),
    sink: &mut (impl AsyncWrite + Unpin),
) -> Result<(), IncompleteCopy> {
    let mut chunk = vec![0; CHUNK_SIZE];
    loop {
        let read = with_chunk_timeout("no data arrived", source.read(&mut chunk)).await;
        match read.map_err(IncompleteCopy::Source)? {
            0 => return sink.flush().await.map_err(IncompleteCopy::Sink),
            read => with_chunk_timeout("no data was accepted", sink.write_all(&chunk[..read]))
                .await
                .map_err(IncompleteCopy::Sink)?,
        }
    }
}

/// Awaits `step`, and fails with the message `problem` if it exceeds [`CHUNK_TIMEOUT`].
async fn with_chunk_timeout<T>(
    problem: &str,
    step: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    timeout(CHUNK_TIMEOUT, step).await.unwrap_or_else(|_| {
        let message = format!("{problem} for {} s", CHUNK_TIMEOUT.as_secs());
        Err(io::Error::new(io::ErrorKind::TimedOut, message))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::Pin;
    use std::task::{Context, Poll};
    use tokio::io::ReadBuf;

    /// Simulates a full disk or a lost connection.
    struct Broken;

    impl AsyncWrite for Broken {
        fn poll_write(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
            _: &[u8],
        ) -> Poll<io::Result<usize>> {
            Poll::Ready(Err(io::ErrorKind::StorageFull.into()))
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    impl AsyncRead for Broken {
        fn poll_read(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
            _: &mut ReadBuf<'_>,
        ) -> Poll<io::Result<()>> {
            Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()))
        }
    }

    #[tokio::test]
    async fn full_disk_is_not_reported_as_lost_connection() {
        let mut received = Vec::new();
        assert!(copy_stream(&mut &b"all of it"[..], &mut received).await.is_ok());
        assert_eq!(received, b"all of it");
        let full = copy_stream(&mut &b"all of it"[..], &mut Broken).await;
        assert!(matches!(full, Err(IncompleteCopy::Sink(_))));
        let interrupted = copy_stream(&mut Broken, &mut Vec::new()).await;
        assert!(matches!(interrupted, Err(IncompleteCopy::Source(_))));
    }

    #[tokio::test(start_paused = true)]
    async fn slow_copy_continues_until_it_stalls() {
        let (mut source, mut host) = tokio::io::duplex(1);
        let send = async move {
            for _ in 0..5 {
                tokio::time::sleep(CHUNK_TIMEOUT / 2).await;
                host.write_all(b"x").await.unwrap();
            }
            // The connection stays open.
            host
        };
        let mut received = Vec::new();
        let (copied, _host) = tokio::join!(copy_stream(&mut source, &mut received), send);
        assert_eq!(received, b"xxxxx");
        let Err(IncompleteCopy::Source(error)) = copied else {
            panic!("the copy did not time out")
        };
        assert_eq!(error.to_string(), "no data arrived for 1800 s");
    }
}
