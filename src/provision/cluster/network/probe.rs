//! Runs the functions of `probe.sh` on hosts.

use super::Need;
use futures::StreamExt as _;
use mesoform_transport::{Connection, shell_word};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

const SCRIPT: &str = include_str!("probe.sh");
/// The calls that a host runs at the same time. Each has four processes.
const MAX_PARALLEL_CALLS: usize = 64;
pub(super) const OPEN: &str = "open";
pub(super) const SILENT: &str = "silent";
const NO_ANSWER: &str = "no answer";
const REJECTED: &str = "rejected, although the port has a listener";
pub(super) const REFUSED: &str = "Connection refused";

/// A connection that cannot be opened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Blocked {
    pub need: Need,
    pub cause: String,
}

/// How a host reaches another one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Route {
    Unresolved,
    Found { address: IpAddr, source: IpAddr, device: String, mtu: u32 },
}

impl Route {
    pub(super) fn parse(line: &str) -> Option<Self> {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["unresolved"] => Some(Self::Unresolved),
            [address, source, device, mtu] => Some(Self::Found {
                address: address.parse().ok()?,
                source: source.parse().ok()?,
                device: device.to_owned(),
                mtu: mtu.parse().ok()?,
            }),
            _ => None,
        }
    }
}

pub(crate) struct Prober {
    /// By host name.
    pub connections: BTreeMap<String, Arc<Connection>>,
    pub forks: usize,
}

#[derive(Clone, Copy)]
pub(super) enum User {
    Login,
    Root,
}

/// The results for TCP connections.
#[derive(Default)]
pub(crate) struct TcpResults {
    pub open: Vec<Need>,
    pub blocked: Vec<Blocked>,
    /// The hosts that could not try their connections.
    pub untried: BTreeSet<String>,
}

impl Prober {
    /// A connection counts as blocked if it fails twice. A refusal by a host on which nothing listens at that port
    /// shows that the network works.
    pub async fn try_tcp(&self, needs: Vec<Need>) -> TcpResults {
        let connect = |need: &Need| call_at("connect", need);
        let (mut results, mut failed) = (TcpResults::default(), Vec::new());
        for (need, answer) in self.call(needs, connect).await {
            match answer.as_str() {
                "" => drop(results.untried.insert(need.source)),
                OPEN => results.open.push(need),
                _ => failed.push((need, answer)),
            }
        }
        let listening =
            self.listening(failed.iter().map(|(need, _)| need.target.clone()).collect()).await;
        let is_blocked = |(need, answer): &(Need, String)| match answer.as_str() {
            "" | OPEN => false,
            REFUSED => listening.contains(&(need.target.clone(), need.port.last)),
            _ => true,
        };
        let suspects = failed.into_iter().filter(is_blocked).map(|(need, _)| need).collect();
        let failed: Vec<_> =
            self.call(suspects, connect).await.into_iter().filter(is_blocked).collect();
        // A service may have stopped between the two attempts.
        let refusing = failed.iter().filter(|(_, answer)| answer == REFUSED);
        let listening =
            self.listening(refusing.map(|(need, _)| need.target.clone()).collect()).await;
        for (need, answer) in failed {
            let cause = match answer.as_str() {
                SILENT => NO_ANSWER.to_owned(),
                REFUSED if !listening.contains(&(need.target.clone(), need.port.last)) => continue,
                REFUSED => REJECTED.to_owned(),
                other => other.to_lowercase(),
            };
            results.blocked.push(Blocked { need, cause });
        }
        share_causes(&mut results.blocked);
        results
    }

    async fn listening(&self, hosts: BTreeSet<String>) -> BTreeSet<(String, u16)> {
        let answers = self
            .call(hosts.into_iter().collect(), |host| (host.clone(), "listening".to_owned()))
            .await;
        let ports = answers.iter().flat_map(|(host, line)| {
            line.split_whitespace()
                .filter_map(|port| Some((host.clone(), u16::from_str_radix(port, 16).ok()?)))
        });
        ports.collect()
    }

    /// Runs a call for each item, on the host that `host_and_call` names. The answer is empty if the call could not run.
    pub(super) async fn call<T>(
        &self,
        items: Vec<T>,
        host_and_call: impl Fn(&T) -> (String, String),
    ) -> Vec<(T, String)> {
        self.call_as(User::Login, items, host_and_call).await
    }

    pub(super) async fn call_as<T>(
        &self,
        user: User,
        items: Vec<T>,
        host_and_call: impl Fn(&T) -> (String, String),
    ) -> Vec<(T, String)> {
        let mut by_host = BTreeMap::<String, Vec<(T, String)>>::new();
        for item in items {
            let (host, call) = host_and_call(&item);
            by_host.entry(host).or_default().push((item, call));
        }
        let hosts = by_host.into_iter().map(|(host, items)| async move {
            let (items, calls): (Vec<T>, Vec<String>) = items.into_iter().unzip();
            let mut answers = Vec::new();
            for calls in calls.chunks(MAX_PARALLEL_CALLS) {
                answers.extend(parse_answers(
                    &self.run(&host, user, calls).await.unwrap_or_default(),
                    calls.len(),
                ));
            }
            items.into_iter().zip(answers).collect::<Vec<_>>()
        });
        futures::stream::iter(hosts).buffered(self.forks).concat().await
    }

    async fn run(&self, host: &str, user: User, calls: &[String]) -> Option<String> {
        let calls = calls
            .iter()
            .enumerate()
            .map(|(index, call)| format!("echo \"@{index} $({call})\" &\n"));
        // The empty line ends the output of the login shell.
        let script = format!("{SCRIPT}echo\n{}wait\n", calls.collect::<String>());
        let connection = self.connections.get(host)?;
        let output = match user {
            User::Login => connection.exec("sh -s", script.as_bytes()).await,
            User::Root => connection.exec_as_root("sh -s", script.as_bytes()).await,
        };
        Some(output.ok()?.text())
    }
}

/// A host limits the rate of its ICMP errors, so a firewall that rejects connections leaves most of them unanswered.
fn share_causes(blocked: &mut [Blocked]) {
    let is_rejected = |it: &&Blocked| it.cause == REJECTED || it.cause == "no route to host";
    let causes: BTreeMap<String, String> = blocked
        .iter()
        .filter(is_rejected)
        .map(|it| (it.need.target.clone(), it.cause.clone()))
        .collect();
    for Blocked { need, cause } in blocked.iter_mut().filter(|it| it.cause == NO_ANSWER) {
        if let Some(known) = causes.get(&need.target) {
            cause.clone_from(known);
        }
    }
}

/// The host and the call of a function that takes an address and a port.
pub(super) fn call_at(function: &str, need: &Need) -> (String, String) {
    (need.source.clone(), format!("{function} {} {}", shell_word(&need.address), need.port.last))
}

fn parse_answers(output: &str, count: usize) -> Vec<String> {
    let mut answers = vec![String::new(); count];
    for (index, text) in output.lines().filter_map(|line| line.strip_prefix('@')?.split_once(' ')) {
        if let Some(answer) = index.parse().ok().and_then(|index: usize| answers.get_mut(index)) {
            text.trim().clone_into(answer);
        }
    }
    answers
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Service;
    use crate::network::Port;
    use mesoform_transport::{Auth, Target};

    #[tokio::test]
    async fn port_without_a_listener_is_not_blocked() {
        let connection =
            Connection::open(&Target::local("h1"), &Auth::from_environment()).await.unwrap();
        let prober =
            Prober { connections: [("h1".to_owned(), Arc::new(connection))].into(), forks: 1 };
        let [open, closed] = [(); 2].map(|()| tokio::net::TcpSocket::new_v4().unwrap());
        let [to_open, to_closed] = [&open, &closed].map(|socket| {
            socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
            let port = Port::of(Service::Agent, socket.local_addr().unwrap().port());
            Need { source: "h1".into(), target: "h1".into(), address: "127.0.0.1".into(), port }
        });
        let _listener = open.listen(8).unwrap();
        let from_unknown = Need { source: "h2".into(), ..to_open.clone() };
        let results = prober.try_tcp(vec![to_open.clone(), to_closed, from_unknown]).await;
        assert_eq!((results.open, results.blocked), (vec![to_open], vec![]));
        assert_eq!(results.untried, ["h2".to_owned()].into());
    }

    #[test]
    fn other_output_is_ignored() {
        assert_eq!(
            parse_answers("Welcome\n@2 silent\n@9 open\n@x y\n@0 open\n", 3),
            ["open", "", "silent"]
        );
    }
}
