//! Keeps listening sockets in systemd's file descriptor store, so that clients wait during a restart instead of being
//! refused. The unit needs `FileDescriptorStoreMax=`. systemd closes the sockets when the unit stops.

use nix::sys::socket::{ControlMessage, MsgFlags, sendmsg};
use std::collections::BTreeMap;
use std::io::IoSlice;
use std::os::fd::{AsRawFd as _, BorrowedFd, FromRawFd as _, OwnedFd};
use std::os::unix::net::UnixDatagram;
use std::sync::Once;

/// Stores `socket` under `name`, in place of an earlier one. A name must not contain `:`.
pub fn keep_socket(name: &str, socket: BorrowedFd<'_>) {
    forget_socket(name);
    send(
        &format!("FDSTORE=1\nFDNAME={name}\n"),
        &[ControlMessage::ScmRights(&[socket.as_raw_fd()])],
    );
}

/// Removes a socket from the store, so that its port becomes free when this process closes it.
pub fn forget_socket(name: &str) {
    send(&format!("FDSTOREREMOVE=1\nFDNAME={name}\n"), &[]);
}

/// The sockets that the previous process stored, by name. Only the first call returns them.
pub fn take_kept_sockets() -> BTreeMap<String, OwnedFd> {
    static TAKEN: Once = Once::new();
    let mut sockets = BTreeMap::new();
    TAKEN.call_once(|| {
        for (fd, name) in sd_notify::listen_fds_with_names().into_iter().flatten() {
            // SAFETY: systemd passed this descriptor to this process, and only this call takes it.
            sockets.insert(name, unsafe { OwnedFd::from_raw_fd(fd) });
        }
    });
    sockets
}

/// The messages are described in sd_notify(3).
fn send(message: &str, descriptors: &[ControlMessage<'_>]) {
    let Some(path) = std::env::var_os("NOTIFY_SOCKET") else { return };
    let sent = UnixDatagram::unbound().and_then(|socket| {
        socket.connect(path)?;
        let message = [IoSlice::new(message.as_bytes())];
        Ok(sendmsg::<()>(socket.as_raw_fd(), &message, descriptors, MsgFlags::empty(), None)?)
    });
    if let Err(error) = sent {
        tracing::debug!(%error, "the service manager could not be told about a socket");
    }
}
