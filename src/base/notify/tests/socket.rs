//! Tests the messages at the service manager's socket.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use mesoform_notify::Notifier;
use std::os::unix::net::UnixDatagram;

#[test]
fn repeated_status_is_sent_once() {
    let without_socket = Notifier::default();
    without_socket.set_status("ignored");

    let dir = tempfile::tempdir().unwrap();
    let manager = UnixDatagram::bind(dir.path().join("notify")).unwrap();
    manager.set_nonblocking(true).unwrap();
    // SAFETY: this is the only test of this program, and no other thread uses the environment.
    unsafe { std::env::set_var("NOTIFY_SOCKET", dir.path().join("notify")) };
    let notifier = Notifier::default();
    for text in ["waiting", "waiting", "leading", "waiting"] {
        notifier.clone().set_status(text);
    }
    notifier.ready();
    notifier.stopping();

    let mut received = Vec::new();
    let mut buffer = [0; 256];
    while let Ok(read) = manager.recv(&mut buffer) {
        received.push(String::from_utf8_lossy(&buffer[..read]).trim_end().to_owned());
    }
    let states = ["STATUS=waiting", "STATUS=leading", "STATUS=waiting", "READY=1", "STOPPING=1"];
    assert_eq!(received, states);
}
