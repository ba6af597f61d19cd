//! Ends this process when the supervisor of a cluster on one machine (`mesoform up` without an
//! inventory) has exited. Each service inherits a socket whose other end only the supervisor holds,
//! so the socket closes no matter how the supervisor ends.

use mesoform_supervise::SUPERVISOR_FD;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::os::fd::{FromRawFd, OwnedFd, RawFd};

/// Starts a thread that ends this process when the socket closes. Does nothing without a supervisor.
pub fn exit_when_gone() {
    let fd = std::env::var(SUPERVISOR_FD).ok().and_then(|fd| fd.parse::<RawFd>().ok());
    let Some(fd) = fd else { return };
    std::thread::spawn(move || {
        // SAFETY: the supervisor passed this descriptor to this process, and no other code uses it.
        let mut socket = File::from(unsafe { OwnedFd::from_raw_fd(fd) });
        // The supervisor writes nothing, so the read returns when it has closed its end.
        while matches!(socket.read(&mut [0]), Err(error) if error.kind() == ErrorKind::Interrupted)
        {
        }
        std::process::exit(0);
    });
}
