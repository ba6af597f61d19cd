//! Messages for interrupted runs.

use super::Run;

impl Run {
    /// Describes what an interruption at this moment leaves undone, and how to continue.
    pub fn interruption_message(&self) -> String {
        let working =
            self.hosts.iter().filter(|h| h.in_batch && h.failure.is_none() && h.session.is_some());
        let names: Vec<&str> = working.map(|host| host.spec.name.as_str()).collect();
        let (phase, title) = self.current_phase.unwrap_or_else(|| (self.last_phase(), ""));
        let hosts = if names.is_empty() { "the hosts".to_owned() } else { names.join(", ") };
        let message = remaining_work(phase, &hosts);
        let has_earlier_batches =
            self.hosts.iter().any(|h| !h.in_batch && !h.started_units.is_empty());
        let message = match has_earlier_batches {
            true => {
                format!("the hosts of earlier batches keep their changes; in this one, {message}")
            }
            false => message,
        };
        let during = if title.is_empty() { String::new() } else { format!(" during '{title}'") };
        let drained = self.drained_hosts_message().map(|message| format!("; {message}"));
        format!("interrupted{during}: {message}{}", drained.unwrap_or_default())
    }

    /// The phase that describes an interruption between or after the phases.
    fn last_phase(&self) -> &'static str {
        match self.summary.phases.last().map_or("", |(phase, ..)| *phase) {
            // After these phases, the run only reads reports and removes the locks.
            "drain" | "force" | "verify" => "done",
            phase => phase,
        }
    }

    /// Names the hosts that may still be drained, and how to undrain them; `None` if there are none.
    pub fn drained_hosts_message(&self) -> Option<String> {
        let (names, arguments) = (self.drained.join(", "), self.drained.join(" "));
        (!names.is_empty()).then(|| {
            format!(
                "{names} may still be drained; `mesoform undrain {arguments}` lets instances run \
                 there again"
            )
        })
    }
}

/// Describes the state after an interruption in `phase`. The names of the phases are part of the
/// JSON events, and cannot change.
fn remaining_work(phase: &str, hosts: &str) -> String {
    const RERUN_HINT: &str = "run the same command again to continue";
    match phase {
        // The phase that uploads the binary.
        "carry" => {
            format!("hosts may have received the binary, but do not use it yet; {RERUN_HINT}")
        }
        // Not "nothing was changed": `mesoform down` may have moved instances before this phase.
        "open" => format!("no service was changed; {RERUN_HINT}"),
        "lock" => format!("no service was changed, and the hosts are unlocked; {RERUN_HINT}"),
        "apply" => format!(
            "plans that have started on {hosts} will be completed there; no service was started \
             or restarted; {RERUN_HINT}"
        ),
        // `mesoform push`, whose phase is also named `apply`.
        "document" => format!(
            "a document that has started on {hosts} will be completed there, and may start or \
             restart services; {RERUN_HINT}"
        ),
        "remove" => format!(
            "removals that have started on {hosts} will be completed there; \
            {RERUN_HINT}"
        ),
        "start" => format!(
            "services that are starting will continue; the services of later waves were not \
             started or restarted; {RERUN_HINT}"
        ),
        "rollback" => format!(
            "some hosts may have their previous files, while their services still run with the new ones; {RERUN_HINT}"
        ),
        "restart" => format!(
            "a restart that has begun will be completed; the remaining hosts were not restarted; \
             {RERUN_HINT}"
        ),
        // `mesoform restore` starts a new quorum from a backup.
        "restore" => format!(
            "the voters on {hosts} may be stopped or joining a new quorum; no data is lost: the \
             old data is in its place or was moved aside; {RERUN_HINT}, with --overwrite"
        ),
        // `mesoform restart quorum --force-new-cluster` starts a new quorum from one voter.
        "force" => format!(
            "the voters on {hosts} may be stopped or joining a new quorum; no data is lost: the \
             old data is in its place or was moved aside; {RERUN_HINT}"
        ),
        // `mesoform restart agent --accept-quorum` makes agents accept a new quorum.
        "accept" => format!("agents may have been updated and may be restarting; {RERUN_HINT}"),
        "drain" => format!(
            "the hosts are drained, and their instances continue to move to other hosts; {RERUN_HINT}, \
             or `mesoform undrain` to let instances run there again"
        ),
        "undrain" => format!("some hosts may still be drained; {RERUN_HINT}"),
        // `mesoform backup` copies the quorum's data.
        "copy" => "no backup was written; an existing file was not changed".to_owned(),
        "verify" => "all changes were made, but the health of the cluster was not checked; see \
            `mesoform status`"
            .to_owned(),
        "done" => "all changes were made".to_owned(),
        _ => "nothing was changed".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_phase_has_a_message() {
        for phase in ["", "connect", "preflight", "plan", "ask"] {
            assert_eq!(remaining_work(phase, ""), "nothing was changed", "{phase}");
        }
        let messages = [
            "carry", "open", "lock", "apply", "document", "start", "verify", "restart", "remove",
            "restore", "force", "accept", "copy", "drain", "undrain", "done",
        ]
        .map(|phase| remaining_work(phase, "h1, h2"));
        insta::assert_snapshot!(messages.join("\n"));
    }
}
