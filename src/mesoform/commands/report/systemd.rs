//! Reads the state of the services' units from systemd.

use jiff::Timestamp;
use mesoform_cluster::Service;
use mesoform_cluster::report::RESTART_PENDING;
use std::collections::BTreeMap;
use tokio::process::Command;

/// The state of a service in systemd.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct UnitState {
    /// `ActiveState`.
    pub active: String,
    /// `StatusText`, which the service sets itself.
    pub status: String,
    /// Start time of its process, if it runs.
    pub started_at: Option<Timestamp>,
    /// `NRestarts`: the automatic restarts since the last start by the operator.
    pub restarts: u32,
}

const PROPERTIES: &str =
    "Id,ActiveState,SubState,StatusText,ExecMainPID,ExecMainStartTimestamp,Job,After,NRestarts";
/// The target that all services are ordered after.
const NETWORK: &str = "network-online.target";

/// The state of all services, from one call of `systemctl`. Empty without systemd.
pub async fn states(services: &[Service]) -> BTreeMap<Service, UnitState> {
    if services.is_empty() {
        // Without a unit name, systemctl would show the properties of systemd itself.
        return BTreeMap::new();
    }
    let units = services.iter().map(|service| service.unit());
    let output = Command::new("systemctl")
        .args(["show", "--property", PROPERTIES])
        .envs([("TZ", "UTC"), ("LC_ALL", "C")])
        .args(units)
        .arg(NETWORK)
        .kill_on_drop(true)
        .output();
    match output.await {
        Ok(output) => parse(&String::from_utf8_lossy(&output.stdout)),
        Err(_) => BTreeMap::new(),
    }
}

/// Parses lines with `KEY=value`, and an empty line between units.
fn parse(text: &str) -> BTreeMap<Service, UnitState> {
    let value = |block: &'_ str, key: &str| {
        let found = block.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
        found.unwrap_or("").to_owned()
    };
    let blocks = || text.split("\n\n");
    // Whether a mesoform unit is active. Units that are not in the output count as active.
    let is_up = |unit: &str| {
        let describes_unit = |block: &&str| value(block, "Id") == unit;
        blocks().find(describes_unit).is_none_or(|block| value(block, "ActiveState") == "active")
    };
    let has_job = |block: &str| !matches!(value(block, "Job").as_str(), "" | "0");
    let waits_for_network = blocks().any(|block| value(block, "Id") == NETWORK && has_job(block));
    let service_state = |block: &str| {
        let value = |key: &str| value(block, key);
        let service = Service::ALL.into_iter().find(|s| s.unit() == value("Id"))?;
        let (mut active, mut status) = (value("ActiveState"), value("StatusText"));
        // After a boot, the unit waits for the units in its `After=`.
        if active == "inactive" && has_job(block) {
            let after = value("After");
            let missing = Service::ALL.into_iter().filter(|service| {
                after.split(' ').any(|unit| unit == service.unit()) && !is_up(&service.unit())
            });
            let missing: Vec<String> = missing.map(|service| format!("the {service}")).collect();
            active = "activating".to_owned();
            status = match missing.is_empty() {
                true if waits_for_network => "waits for the network".to_owned(),
                // The unit waits for a unit such as `docker.service`.
                true => "waits for other units of this host (systemctl list-jobs)".to_owned(),
                false => format!("waits for {} of this host", missing.join(" and ")),
            };
        }
        if value("SubState") == "auto-restart" {
            status = RESTART_PENDING.to_owned();
        }
        let started_at = parse_start_time(&value("ExecMainStartTimestamp"));
        let started_at = started_at.filter(|_| value("ExecMainPID") != "0");
        let restarts = value("NRestarts").parse().unwrap_or(0);
        Some((service, UnitState { active, status, started_at, restarts }))
    };
    blocks().filter_map(service_state).collect()
}

/// Parses `Fri 2026-11-20 15:04:05 UTC`. Older versions of `systemctl show` cannot print fractions of a second.
fn parse_start_time(text: &str) -> Option<Timestamp> {
    let (_, time) = text.strip_suffix(" UTC")?.split_once(' ')?;
    format!("{}Z", time.replace(' ', "T")).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_are_parsed() {
        let text = "Id=mesoform-quorum.service\nActiveState=activating\nStatusText=waiting for h2\n\
                    ExecMainPID=7\nExecMainStartTimestamp=Fri 2026-11-20 15:04:05 UTC\n\n\
                    Id=mesoform-agent.service\nActiveState=active\nStatusText=\nExecMainPID=0\n\
                    ExecMainStartTimestamp=Fri 2026-11-20 15:04:05 UTC\n";
        let states = parse(text);
        let quorum = &states[&Service::Quorum];
        assert_eq!((&*quorum.active, &*quorum.status), ("activating", "waiting for h2"));
        assert_eq!(quorum.started_at, Some("2026-11-20T15:04:05Z".parse().unwrap()));
        let active = UnitState { active: "active".into(), ..UnitState::default() };
        assert_eq!(states[&Service::Agent], active);
    }

    /// The output of systemd 252 some seconds after a boot.
    #[test]
    fn units_with_a_queued_start_job_are_reported_as_activating() {
        let quorum = "Id=mesoform-quorum.service\nActiveState=inactive\nSubState=dead\nStatusText=\n\
                      Job=57\nAfter=basic.target network-online.target\n\n";
        let master = "Id=mesoform-master.service\nActiveState=inactive\nSubState=dead\nStatusText=\n\
                      Job=58\nAfter=network-online.target mesoform-quorum.service\n\n";
        let network =
            "Id=network-online.target\nActiveState=inactive\nSubState=dead\nJob=56\nAfter=\n";
        let states = parse(&format!("{quorum}{master}{network}"));
        let state = |service| (&*states[&service].active, &*states[&service].status);
        assert_eq!(state(Service::Quorum), ("activating", "waits for the network"));
        assert_eq!(state(Service::Master), ("activating", "waits for the quorum of this host"));
        let waiting_for_docker = parse(&quorum.replace("network-online.target", "docker.service"));
        assert!(waiting_for_docker[&Service::Quorum].status.contains("other units"));
        let stopped = parse(&master.replace("Job=58\n", ""));
        assert_eq!(stopped[&Service::Master].active, "inactive");
        let failing_unit =
            master.replace("=inactive", "=activating").replace("dead", "auto-restart");
        assert!(parse(&failing_unit)[&Service::Master].status.contains("it failed"));
    }
}
