use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

const RESPONSE: &str = "HTTP/1.1 503 Service Unavailable\r\n\
    content-type: application/json\r\n\
    content-length: 60\r\n\
    retry-after: 5\r\n\
    connection: close\r\n\
    \r\n\
    {\"message\":\"too many connections are open; try again later\"}";
/// Time limit for sending the response.
const TIMEOUT: Duration = Duration::from_secs(1);
/// Bytes of the request that are read and discarded.
const MAX_DISCARDED: u64 = 64 << 10;

/// Sends status 503 to a client for which the server has no slot; if `http1` is false, only closes
/// the connection.
pub(super) async fn send_overloaded<S>(stream: S, http1: bool)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    send_and_close(stream, if http1 { RESPONSE } else { "" }).await;
}

/// Sends `response`, and reads the request: closing a socket with unread data resets the
/// connection, and the client would not see the response.
pub(super) async fn send_and_close<S>(mut stream: S, response: &str)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let response = async {
        stream.write_all(response.as_bytes()).await?;
        stream.shutdown().await?;
        tokio::io::copy(&mut stream.take(MAX_DISCARDED), &mut tokio::io::sink()).await
    };
    // Ignore errors and timeouts, since the connection is closed anyway.
    drop(timeout(TIMEOUT, response).await);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_response_is_complete() {
        let (mut caller, server_end) = tokio::io::duplex(1 << 16);
        let http1 = true;
        let sent = tokio::spawn(send_overloaded(server_end, http1));
        caller.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
        let mut message = String::new();
        caller.read_to_string(&mut message).await.unwrap();
        drop(caller);
        sent.await.unwrap();
        let (head, body) = message.split_once("\r\n\r\n").unwrap();
        assert!(head.contains(&format!("content-length: {}\r\n", body.len())), "{head}");
        assert!(serde_json::from_str::<serde_json::Value>(body).unwrap()["message"].is_string());
    }
}
