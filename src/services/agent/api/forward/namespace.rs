//! Creates a socket in the network namespace of another process.

use nix::errno::Errno;
use nix::sched::{CloneFlags, clone, setns};
use nix::sys::wait::{WaitStatus, waitpid};
use std::fs::File;
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsRawFd as _, OwnedFd};
use tokio::net::TcpSocket;

const STACK_SIZE: usize = 64 << 10;

/// A socket for a connection to `address`, which stays in the network of the process `pid`.
///
/// The network of a rootless engine can only be entered from its user namespace, which the kernel denies to a process
/// with threads. So a child process creates the socket, in the table of descriptors that it shares with this one.
pub fn tcp_socket(pid: i32, address: IpAddr) -> io::Result<TcpSocket> {
    let open = |name: &str| File::open(format!("/proc/{pid}/ns/{name}"));
    let (network, users) = (open("net")?, open("user").ok());
    // The child replaces this descriptor with the socket.
    let descriptor = OwnedFd::from(network.try_clone()?);
    let family = if address.is_ipv4() { libc::AF_INET } else { libc::AF_INET6 };
    let create = || {
        setns(&network, CloneFlags::CLONE_NEWNET).or_else(|error| {
            setns(users.as_ref().ok_or(error)?, CloneFlags::CLONE_NEWUSER).map_err(|_| error)?;
            setns(&network, CloneFlags::CLONE_NEWNET)
        })?;
        let kind = libc::SOCK_STREAM | libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;
        // SAFETY: the calls take no pointers, and change only the new descriptor and `descriptor`.
        unsafe {
            let socket = Errno::result(libc::socket(family, kind, 0))?;
            let moved = Errno::result(libc::dup3(socket, descriptor.as_raw_fd(), libc::O_CLOEXEC));
            libc::close(socket);
            moved
        }
    };
    let child = Box::new(|| create().map_or_else(|errno| errno as isize, |_| 0));
    let mut stack = vec![0; STACK_SIZE];
    // SAFETY: the child has its own copy of the memory, only makes system calls, and needs little stack.
    let child = unsafe { clone(child, &mut stack, CloneFlags::CLONE_FILES, Some(libc::SIGCHLD)) }?;
    loop {
        return match waitpid(child, None) {
            Err(Errno::EINTR) => continue,
            Ok(WaitStatus::Exited(_, 0)) => Ok(TcpSocket::from_std_stream(descriptor.into())),
            Ok(WaitStatus::Exited(_, errno)) => Err(io::Error::from_raw_os_error(errno)),
            other => Err(io::Error::other(format!("the helper process has failed: {other:?}"))),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;
    use std::process::{Command, Stdio};

    #[tokio::test]
    async fn the_socket_is_in_the_network_of_a_rootless_process() {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--net", "sh", "-c", "echo; exec cat"]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        if child.stdout.as_mut().unwrap().read_exact(&mut [0]).is_ok() {
            let any = IpAddr::from([0, 0, 0, 0]);
            let socket = tcp_socket(child.id().cast_signed(), any).unwrap();
            socket.bind((any, 0).into()).unwrap();
            let listener = socket.listen(1).unwrap();
            let inside = crate::sockets::tcp_listeners(&child.id().to_string());
            assert_eq!(Vec::from_iter(inside.map(|it| it.local)), [listener.local_addr().unwrap()]);
        } else {
            mesoform_skip::skip("this machine allows no user namespaces");
        }
        child.wait().unwrap();
    }
}
