use mesoform_identity::IdentityError;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::PathBuf;
use thiserror::Error;

/// Reasons why an HTTP server cannot start.
#[derive(Debug, Error)]
pub enum HttpError {
    #[error("cannot listen on {addr}: {source}{}", listen_advice(*addr, source))]
    Listen { addr: SocketAddr, source: std::io::Error },
    #[error("cannot start the threads of the HTTP server on {addr}: {source}")]
    Threads { addr: SocketAddr, source: std::io::Error },
    #[error("HTTPS on {addr} needs a certificate; set `pki`, or `scheme: http`")]
    NoIdentity { addr: SocketAddr },
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("cannot read {}: {source}", path.display())]
    CredentialsRead { path: PathBuf, source: std::io::Error },
    #[error("{}:{line}: {cause}; a line is `user:salt:hash`, salt and hash in hex", path.display())]
    CredentialsLine { path: PathBuf, line: usize, cause: &'static str },
    #[error("{}: the file is readable by other users (mode {mode:04o}); run: chmod 640 {}", path.display(), path.display())]
    CredentialsReadableByAll { path: PathBuf, mode: u32 },
}

/// How to find or remove the cause of a failed `bind`.
fn listen_advice(addr: SocketAddr, cause: &std::io::Error) -> String {
    match cause.kind() {
        ErrorKind::AddrInUse => {
            format!("; `ss -ltnp 'sport = :{}'` shows which process uses the port", addr.port())
        }
        ErrorKind::AddrNotAvailable => "; `ip address` shows the addresses of this host".to_owned(),
        ErrorKind::PermissionDenied => "; ports below 1024 are reserved for root".to_owned(),
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_depends_on_why_the_server_cannot_listen() {
        let addr = SocketAddr::from(([10, 0, 0, 1], 80));
        for (kind, advice) in [
            (ErrorKind::AddrInUse, "; `ss -ltnp 'sport = :80'`"),
            (ErrorKind::AddrNotAvailable, "; `ip address`"),
            (ErrorKind::PermissionDenied, "; ports below 1024"),
        ] {
            let message = HttpError::Listen { addr, source: kind.into() }.to_string();
            assert!(message.contains(advice), "{message}");
        }
    }
}
