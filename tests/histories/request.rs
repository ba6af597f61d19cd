//! One HTTP request to a balancer. It starts no program, since the clients send many.

use crate::files::CREDENTIALS;
use mesoform_tests::{Host, Rig};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Generous, since the machine may be busy.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Caller {
    Stranger,
    /// Sends the password.
    Staff,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Answer {
    /// 0 if there was no answer.
    pub status: u16,
    /// Only that of a success, since the balancer's own texts may change.
    pub body: String,
}

impl Answer {
    pub fn success(body: String) -> Self {
        Self { status: 200, body }
    }

    pub fn error(status: u16) -> Self {
        Self { status, body: String::new() }
    }

    pub fn is_success(&self) -> bool {
        self.status == 200
    }
}

pub fn send(rig: &Rig, balancer: &Host, caller: Caller, domain: &str, path: &str) -> Answer {
    send_within(ANSWER_TIMEOUT, rig, balancer, caller, domain, path)
}

pub fn send_within(
    timeout: Duration,
    rig: &Rig,
    balancer: &Host,
    caller: Caller,
    domain: &str,
    path: &str,
) -> Answer {
    let address = SocketAddr::from((balancer.address(), 80));
    let mut request = format!("GET {path} HTTP/1.0\r\nHost: {domain}\r\n");
    if caller == Caller::Staff {
        request += &format!("Authorization: Basic {CREDENTIALS}\r\n");
    }
    rig.inside(move || exchange(address, &(request + "\r\n"), timeout)).unwrap_or(Answer::error(0))
}

fn exchange(address: SocketAddr, request: &str, timeout: Duration) -> Option<Answer> {
    let mut stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).ok()?;
    stream.set_read_timeout(Some(timeout)).ok()?;
    stream.write_all(request.as_bytes()).ok()?;
    let mut response = String::new();
    stream.take(1 << 16).read_to_string(&mut response).ok()?;
    let (head, body) = response.split_once("\r\n\r\n")?;
    Some(match head.split(' ').nth(1)?.parse().ok()? {
        200 => Answer::success(body.trim().to_owned()),
        status => Answer::error(status),
    })
}
