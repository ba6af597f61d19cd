//! Compares where a new instance of a Compose service listens with where an old one does. The definition of a private
//! service has no port, and most files name none, so the agents report the ports.

use mesoform_api::labels::MIN_RUN_SECONDS;
use mesoform_streams::agent::Listeners;
use std::collections::BTreeSet;

/// From here on, the kernel may have chosen a port, and the next instance gets another one.
const FIRST_EPHEMERAL_PORT: u16 = 32_768;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListenerCheck {
    pub task: AgentTask,
    pub predecessors: Vec<AgentTask>,
    /// The main port in the Compose file. It decides, so that a release can change the port.
    pub listed_port: Option<u16>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentTask {
    pub agent_id: String,
    pub task_id: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch {
    pub cause: String,
    /// It has a socket that the old instance lacks, so it is not merely slow to start.
    pub listens_elsewhere: bool,
}

impl ListenerCheck {
    /// The ports of an old instance, one of which a new one must have, too.
    pub fn expected(&self, old: &Listeners) -> BTreeSet<u16> {
        let is_expected = |port: &u16| match self.listed_port {
            Some(listed) => *port == listed,
            None => *port < FIRST_EPHEMERAL_PORT,
        };
        old.open.iter().copied().filter(is_expected).collect()
    }

    pub fn compare(&self, new: &Listeners, old: &Listeners) -> Option<Mismatch> {
        let expected = self.expected(old);
        let port = expected.first().filter(|_| expected.is_disjoint(&new.open))?;
        let is_lasting = |port: &&u16| **port < FIRST_EPHEMERAL_PORT || expected.contains(port);
        let on_loopback = new.on_loopback.intersection(&expected).next();
        let other = new.open.difference(&old.open).find(is_lasting);
        let cause = match (on_loopback, other) {
            (Some(port), _) => {
                format!(
                    "it listens on the port {port} only at 127.0.0.1, unlike the old instances; listen on 0.0.0.0"
                )
            }
            (None, Some(other)) => format!(
                "it listens on the port {other}, and the old instances on {port}; to change the port, put the new one into `expose` or `ports`"
            ),
            (None, None) => format!(
                "it does not listen on the port {port}, unlike the old instances; if it should not, set the label {MIN_RUN_SECONDS} to 0"
            ),
        };
        Some(Mismatch { cause, listens_elsewhere: on_loopback.or(other).is_some() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_instance_must_share_a_port_with_the_old_one_unless_the_file_changes_it() {
        let listeners = |open: &[u16], on_loopback: &[u16]| Listeners {
            open: open.iter().copied().collect(),
            on_loopback: on_loopback.iter().copied().collect(),
        };
        let (passes, waits, fails) = (None, Some(false), Some(true));
        for (old, listed_port, new, expected) in [
            (&[8000, 9229][..], None, listeners(&[8000], &[]), passes),
            (&[8000], None, listeners(&[], &[53, 41_000]), waits),
            (&[8000], None, listeners(&[41_000], &[]), waits),
            (&[8000], None, listeners(&[], &[8000]), fails),
            (&[8000], None, listeners(&[9000], &[]), fails),
            (&[8000], Some(9000), listeners(&[9000], &[]), passes),
            (&[8000, 9229], Some(8000), listeners(&[9229], &[]), waits),
            (&[50_051], Some(50_051), listeners(&[], &[50_051]), fails),
            (&[41_000], None, listeners(&[42_000], &[]), passes),
            (&[], None, listeners(&[], &[8000]), passes),
        ] {
            let task = AgentTask { agent_id: "agent".into(), task_id: "task".into() };
            let check = ListenerCheck { task, predecessors: Vec::new(), listed_port };
            let mismatch = check.compare(&new, &listeners(old, &[]));
            assert_eq!(mismatch.map(|it| it.listens_elsewhere), expected, "{old:?}, {new:?}");
        }
    }
}
