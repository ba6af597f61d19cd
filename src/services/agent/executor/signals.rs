use super::ExecutorError;
use nix::sys::signal::{SigSet, SigmaskHow, Signal, sigprocmask};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use std::os::fd::{AsFd, BorrowedFd};

/// The signals of the executor, as a file descriptor.
pub struct Signals {
    fd: SignalFd,
}

/// What a signal means to the executor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignalKind {
    /// A child has ended.
    ChildEnded,
    /// The host stops the executor.
    Terminate,
}

impl Signals {
    /// Blocks the signals, so that they are only received through a signalfd, and creates that
    /// signalfd.
    pub fn block() -> Result<Self, ExecutorError> {
        let mut set = SigSet::empty();
        for signal in [Signal::SIGCHLD, Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP] {
            set.add(signal);
        }
        let failed = |source| ExecutorError::SystemCall { action: "receive signals", source };
        sigprocmask(SigmaskHow::SIG_BLOCK, Some(&set), None).map_err(failed)?;
        let flags = SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC;
        SignalFd::with_flags(&set, flags).map(|fd| Self { fd }).map_err(failed)
    }

    /// The next signal, if there is one. SIGHUP is ignored.
    pub fn next(&self) -> Option<SignalKind> {
        loop {
            let info = self.fd.read_signal().ok()??;
            match i32::try_from(info.ssi_signo).ok()? {
                nix::libc::SIGCHLD => return Some(SignalKind::ChildEnded),
                nix::libc::SIGTERM | nix::libc::SIGINT => return Some(SignalKind::Terminate),
                _ => {}
            }
        }
    }
}

impl AsFd for Signals {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.fd.as_fd()
    }
}
