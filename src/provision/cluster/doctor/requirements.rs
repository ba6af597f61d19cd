//! Gives a command to each reason for which `up` refuses a host.

use super::Severity::Problem;
use super::diagnosis::suggested_command;
use super::{Check, Diagnosis, ExaminedHost, Finding};
use crate::preflight::overlay::OverlayProblem;
use crate::{HostSpec, PreflightProblem, RunError};
use mesoform_transport::shell_word;

pub(super) fn check(diagnosis: &mut Diagnosis, host: &ExaminedHost) {
    let facts = host.facts;
    diagnosis.observe(
        Check::System,
        format!("{} {} for {}", facts.os_id, facts.os_version, facts.arch),
        1,
    );
    for problem in &host.problems {
        use PreflightProblem::*;
        let there =
            |check, command: String| host.finding(check, Problem, problem.to_string(), command);
        let in_inventory = |check| there(check, diagnosis.edit_command()).cured_here();
        diagnosis.add(match problem {
            // `doctor` has its own, finer checks for these.
            ClockSkew(_) | UnknownNames(_) | DiskFull { .. } => continue,
            OtherCa { .. } if diagnosis.lacks_credentials => continue,
            OtherCa { .. } => there(Check::Machine, diagnosis.mesoform("adopt")).cured_here(),
            NoSystemd => there(Check::System, host.install("systemd")),
            OldSystemd(_) => there(Check::System, upgrade_command(&facts.os_id).to_owned()),
            // No command converts the system, so the host must leave the inventory.
            Userland32Bit => in_inventory(Check::System),
            NoTaskUser(user) => {
                there(Check::System, format!("useradd --system -- {}", shell_word(user)))
            }
            PortInUse { port, .. } => there(Check::Ports, stop_command(host, *port)),
            EngineSettings(error) => there(
                Check::Engine,
                format!("${{EDITOR:-vi}} {}", shell_word(error.path.display())),
            ),
            Overlay(OverlayProblem::ClosedChain { command }) => {
                there(Check::Ports, command.clone())
            }
            NoPackageManager => in_inventory(Check::Engine),
            StoreWasBundled { .. }
            | QuorumWasEtcd
            | OtherKeyPrefix { .. }
            | OtherCluster { .. }
            | Overlay(_) => in_inventory(Check::Inventory),
        });
    }
}

fn upgrade_command(os_id: &str) -> &'static str {
    match os_id {
        "ubuntu" => "do-release-upgrade",
        "debian" => "apt edit-sources && apt update && apt full-upgrade",
        _ => "leapp preupgrade",
    }
}

/// Stops the process that has a port. A process that a user has started may belong to the unit of sshd or cron.
fn stop_command(host: &ExaminedHost, port: u16) -> String {
    let is_own = |unit: &&String| {
        !["ssh", "user@", "cron", "getty", "docker", "containerd"]
            .iter()
            .any(|it| unit.starts_with(it))
    };
    match host.facts.port_listeners.get(&port).and_then(|listeners| listeners.first()) {
        Some(listener) if listener.pid == 1 => format!("systemctl list-sockets | grep :{port}"),
        Some(listener) => match listener.unit.as_ref().filter(is_own) {
            Some(unit) => format!("systemctl disable --now {}", shell_word(unit)),
            None => format!("kill {}", listener.pid),
        },
        None => format!("ss -ltnp sport = :{port}"),
    }
}

pub(crate) fn add_login_failure(diagnosis: &mut Diagnosis, host: &HostSpec, error: &RunError) {
    diagnosis.has_unreachable_hosts |= matches!(error, RunError::Unreachable(_));
    let (message, login) = (error.to_string(), &host.connection);
    let mut target: String = login.port.iter().map(|port| format!("-p {port} ")).collect();
    target.extend(login.key.iter().map(|key| format!("-i {} ", shell_word(key.display()))));
    let user = login.user.as_ref().map(|user| format!("{user}@")).unwrap_or_default();
    target += &shell_word(user + login.address.as_ref().unwrap_or(&host.name));
    // A host chooses parts of other messages, and must not choose a command for this machine.
    let is_own_text =
        ["its ", "HOST KEY", "the private key"].iter().any(|start| message.starts_with(start));
    let command = match suggested_command(&message).filter(|_| is_own_text) {
        Some(command) => command,
        None if message.starts_with("login as") => format!("ssh-copy-id {target}"),
        None if message.contains("sudo password") => diagnosis.mesoform("doctor --ask-become-pass"),
        None if message.starts_with("needs root") => diagnosis.edit_command(),
        None => format!("ssh -v {target} true"),
    };
    diagnosis.add(
        Finding::new(Check::Login, Problem, message, command).on_host(&host.name).cured_here(),
    );
}
