use crate::model::{
    AppDefinition, ContainerKind, HealthCheck, HealthProtocol, IpProtocol, PortMapping, Problems,
};

/// Validates the health checks.
pub fn check(app: &AppDefinition, problems: &mut Problems) {
    let ports = app.ports().count();
    for (index, check) in app.health_checks.iter().enumerate() {
        let path = format!("/healthChecks({index})");
        if check.protocol != HealthProtocol::Command {
            check_port(check, ports, &path, problems);
        }
        let port = check.port_index.and_then(|index| app.ports().nth(index.into()));
        let takes_port_from_image =
            port.and_then(|port| port.mapping).is_some_and(PortMapping::takes_port_from_image);
        if takes_port_from_image && is_mesos_network_check(check) {
            let message =
                "must specify a port, since only the agent knows which one the image exposes";
            problems.add(&path, message);
        }
        let is_docker = app.container.as_ref().is_some_and(|c| c.kind == ContainerKind::Docker);
        if check.ip_protocol == IpProtocol::V6 && !(is_docker && is_mesos_network_check(check)) {
            let message = "IPv6 can only be used for container type DOCKER and Mesos http/https/tcp \
                           health checks";
            problems.add(&path, message);
        }
    }
    // Several checks with commands are allowed, since earlier versions of Marathon accepted them.
    // The executor runs only the first check.
    if app.health_checks.iter().filter(|check| is_mesos_network_check(check)).count() > 1 {
        problems.add("/", "AppDefinition can contain at most one Mesos health check");
    }
}

/// Whether the protocol is `MESOS_TCP`, `MESOS_HTTP` or `MESOS_HTTPS`.
fn is_mesos_network_check(check: &HealthCheck) -> bool {
    check.protocol.is_run_by_executor() && check.protocol != HealthProtocol::Command
}

fn check_port(check: &HealthCheck, ports: usize, path: &str, problems: &mut Problems) {
    if check.port.is_some() && check.port_index.is_some() {
        problems.add(path, "HealthCheck must specify either a port or a portIndex");
    }
    if check.port_index.is_some_and(|index| usize::from(index) >= ports) {
        let message = "Health check port indices must address an element of the ports array or \
                       container port mappings.";
        problems.add(path, message);
    }
}
