//! The command line in a pseudo-terminal, as a person uses it.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::process::Child;
use std::time::Duration;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::libc;
use nix::pty::{Winsize, openpty};
use nix::sys::signal::{Signal, kill};
use nix::sys::termios::{LocalFlags, tcgetattr};
use nix::unistd::Pid;

use crate::binary;
use crate::rig::Rig;
use crate::wait::eventually;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A running `mesoform` with a terminal of 30 rows and 90 columns. Dropping it kills the process.
pub struct Terminal {
    child: Child,
    master: File,
    slave: OwnedFd,
    /// The output after the last expected text.
    unread: String,
}

impl Terminal {
    pub fn start(rig: &Rig, arguments: &[&str]) -> Self {
        let pty = openpty(&window(30, 90), None).unwrap();
        fcntl(&pty.master, FcntlArg::F_SETFL(OFlag::O_NONBLOCK)).unwrap();
        let stream = || pty.slave.try_clone().unwrap();
        let mut command = rig.program("setsid");
        command.arg("--ctty").arg(binary::tested()).args(arguments).env("TERM", "vt100");
        let child = command.stdin(stream()).stdout(stream()).stderr(stream()).spawn().unwrap();
        Self { child, master: pty.master.into(), slave: pty.slave, unread: String::new() }
    }

    pub fn type_keys(&mut self, keys: &str) {
        self.master.write_all(keys.as_bytes()).unwrap();
    }

    pub fn resize(&self, rows: u16, columns: u16) {
        let size = window(rows, columns);
        // SAFETY: the descriptor is open, and the call only reads `size`.
        let result =
            unsafe { libc::ioctl(self.master.as_raw_fd(), libc::TIOCSWINSZ, &raw const size) };
        assert_eq!(result, 0);
    }

    #[track_caller]
    pub fn expect_output(&mut self, text: &str) {
        eventually(&format!("the terminal shows {text:?}"), TIMEOUT, || {
            let mut bytes = Vec::new();
            // This fails with `WouldBlock` after the last byte.
            let _ = self.master.read_to_end(&mut bytes);
            self.unread += &String::from_utf8_lossy(&bytes);
            self.unread.contains(text)
        });
        self.unread.drain(..self.unread.find(text).unwrap() + text.len());
    }

    pub fn terminate(&self) {
        kill(Pid::from_raw(self.child.id().try_into().unwrap()), Signal::SIGTERM).unwrap();
    }

    /// Also checks that the terminal is not left in raw mode.
    #[track_caller]
    pub fn expect_exit(mut self, code: i32) {
        eventually("the command ends", TIMEOUT, || self.child.try_wait().unwrap().is_some());
        assert_eq!(self.child.wait().unwrap().code(), Some(code));
        let flags = tcgetattr(&self.slave).unwrap().local_flags;
        assert!(flags.contains(LocalFlags::ICANON | LocalFlags::ECHO), "{flags:?}");
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- the terminal shows\n{:?}", self.unread);
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn window(rows: u16, columns: u16) -> Winsize {
    Winsize { ws_row: rows, ws_col: columns, ws_xpixel: 0, ws_ypixel: 0 }
}
