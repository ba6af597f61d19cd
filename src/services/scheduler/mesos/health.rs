//! The health check that the executor runs.

use crate::model::exec_form;
use crate::model::{
    AppDefinition, AssignedPort, DEFAULT_DELAY_SECONDS, HealthCheck, HealthProtocol, IpProtocol,
};
use mesoform_endpoints::traffic::is_autoscaled;
use mesoform_mesos::{CommandInfo, Extra, HealthCheckType, HttpCheck, TcpCheck};

/// Converts the first check of `app` that the executor runs. Mesos supports only one health check
/// per task.
pub fn health_check(
    app: &AppDefinition,
    ports: &[AssignedPort<'_>],
) -> Option<mesoform_mesos::HealthCheck> {
    let mut checks = app.health_checks.iter().filter(|check| check.protocol.is_run_by_executor());
    checks.find_map(|check| convert(check, ports)).map(|check| with_labels(check, app))
}

/// Applies the labels of `app` that change its checks.
pub fn with_labels(
    mut check: mesoform_mesos::HealthCheck,
    app: &AppDefinition,
) -> mesoform_mesos::HealthCheck {
    if let Some((http, host)) = check.http.as_mut().zip(app.check_host()) {
        http.set_host(host);
    }
    // Requests may wait for a new instance of an autoscaled app, so the default delay is too long.
    let chosen_delay = check.delay_seconds.filter(|it| *it != f64::from(DEFAULT_DELAY_SECONDS));
    let from = is_autoscaled(&app.labels).then(|| chosen_delay.unwrap_or_default());
    mesoform_mesos::HealthCheck { early_checks_from_seconds: from, ..check }
}

/// A check with the times of `check`.
fn with_times(check: &HealthCheck) -> mesoform_mesos::HealthCheck {
    mesoform_mesos::HealthCheck {
        delay_seconds: Some(check.delay_seconds.into()),
        interval_seconds: Some(check.interval_seconds.into()),
        timeout_seconds: Some(check.timeout_seconds.into()),
        consecutive_failures: Some(check.max_consecutive_failures),
        grace_period_seconds: Some(check.grace_period_seconds.into()),
        ..Default::default()
    }
}

pub fn with_command(check: &HealthCheck, command: CommandInfo) -> mesoform_mesos::HealthCheck {
    let kind = Some(HealthCheckType::Command);
    mesoform_mesos::HealthCheck { kind, command: Some(command), ..with_times(check) }
}

pub fn convert(
    check: &HealthCheck,
    ports: &[AssignedPort<'_>],
) -> Option<mesoform_mesos::HealthCheck> {
    let mut info = with_times(check);
    let protocol = (check.ip_protocol == IpProtocol::V6).then(|| "IPv6".to_owned());
    let scheme = match check.protocol {
        HealthProtocol::Command => {
            let line = &check.command.as_ref()?.value;
            let without_shell = |arguments: Vec<String>| CommandInfo {
                shell: Some(false),
                value: arguments.first().cloned(),
                arguments,
                ..CommandInfo::default()
            };
            return Some(with_command(
                check,
                exec_form(line).map_or_else(|| CommandInfo::shell(line), without_shell),
            ));
        }
        HealthProtocol::MesosTcp => {
            info.kind = Some(HealthCheckType::Tcp);
            info.tcp = Some(TcpCheck { port: port(check, ports)?, protocol, extra: Extra::new() });
            return Some(info);
        }
        HealthProtocol::MesosHttps => "https",
        _ => "http",
    };
    info.kind = Some(HealthCheckType::Http);
    info.http = Some(HttpCheck {
        scheme: Some(scheme.to_owned()),
        port: port(check, ports)?,
        path: check.path.clone(),
        statuses: Vec::new(),
        protocol,
        extra: Extra::new(),
    });
    Some(info)
}

/// The port in the task's own network, where the executor runs the check.
fn port(check: &HealthCheck, ports: &[AssignedPort<'_>]) -> Option<u32> {
    let by_index = || ports.get(usize::from(check.port_index?))?.container;
    check.port.or_else(by_index).map(u32::from)
}
