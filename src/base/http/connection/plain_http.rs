use super::overloaded::send_and_close;
use std::io;
use tokio::net::TcpStream;

/// The body ends with the connection.
const RESPONSE: &str = "HTTP/1.1 400 Bad Request\r\n\
    content-type: text/plain; charset=utf-8\r\n\
    connection: close\r\n\
    \r\n\
    This port requires HTTPS, but the request used plain HTTP. Begin the address with https://,\n\
    or run `mesoform ui` to open the web UI.\n";

/// Waits for the client's first byte on a port that requires TLS. If it begins a plain HTTP request, sends an
/// explanation, since HTTP clients cannot show the alert that the TLS library would send.
/// # Errors
/// The client uses plain HTTP, or the connection has failed.
pub async fn refuse_plain_http(stream: &mut TcpStream) -> io::Result<()> {
    let mut first = [0];
    stream.peek(&mut first).await?;
    // A method begins with a capital letter, and a TLS record never does.
    if !first[0].is_ascii_uppercase() {
        return Ok(());
    }
    send_and_close(stream, RESPONSE).await;
    Err(io::Error::other("the client uses plain HTTP"))
}
