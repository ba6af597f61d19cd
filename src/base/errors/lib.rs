//! Finds the cause of an error of a network library. These libraries wrap the cause in several errors, whose messages
//! contain type names, error codes and URLs, but do not say what happened.

use std::error::Error;
use std::io::{self, ErrorKind};

const CONNECTION_CLOSED: &str = "the connection was closed";

/// `error` and its sources, from the outermost to the innermost.
pub fn chain<'a>(
    error: &'a (dyn Error + 'static),
) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |error| (*error).source())
}

/// The message of the innermost source of `error`, or of `error` itself if it has none.
pub fn cause(error: &(dyn Error + 'static)) -> String {
    let innermost = chain(error).last().unwrap_or(error);
    let cause = match innermost.downcast_ref::<io::Error>() {
        Some(error) => io_cause(error),
        None => innermost.to_string(),
    };
    // rustls reports a connection without `close_notify` with a long message and a link. h2 keeps only the text of
    // that error, so its type cannot be checked.
    if cause.contains("close_notify") { CONNECTION_CLOSED.to_owned() } else { cause }
}

/// `connection refused` rather than `Connection refused (os error 111)`.
fn io_cause(error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::UnexpectedEof => CONNECTION_CLOSED.to_owned(),
        // Writing to a connection that the other side has reset.
        ErrorKind::BrokenPipe => ErrorKind::ConnectionReset.to_string(),
        kind @ (ErrorKind::ConnectionRefused
        | ErrorKind::ConnectionReset
        | ErrorKind::HostUnreachable
        | ErrorKind::NetworkUnreachable
        | ErrorKind::TimedOut) => kind.to_string(),
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fmt;

    #[derive(Debug)]
    struct Layer(io::Error);

    impl fmt::Display for Layer {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("transport error")
        }
    }

    impl Error for Layer {
        fn source(&self) -> Option<&(dyn Error + 'static)> {
            Some(&self.0)
        }
    }

    #[test]
    fn the_innermost_cause_has_a_short_message() {
        let rustls_message =
            "peer closed connection without sending TLS close_notify: https://docs.rs/rustls";
        for (error, message) in [
            (io::Error::from_raw_os_error(111), "connection refused"),
            (io::Error::new(ErrorKind::UnexpectedEof, rustls_message), "the connection was closed"),
            (io::Error::other(rustls_message), "the connection was closed"),
            (io::Error::other("invalid peer certificate"), "invalid peer certificate"),
        ] {
            assert_eq!(cause(&Layer(error)), message);
        }
        assert_eq!(cause(&fmt::Error), fmt::Error.to_string());
        assert_eq!(chain(&Layer(io::Error::other("x"))).count(), 2);
    }
}
