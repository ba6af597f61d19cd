//! An app as the table of endpoints has it.

use super::{AppDefinition, HealthProtocol};
use mesoform_endpoints::names::Naming;
use mesoform_endpoints::{App, Port, Privacy, Protocol};

impl AppDefinition {
    /// The parts that every host may know. Whether the app is private depends on the cluster, too.
    pub fn published(&self) -> App {
        let docker = self.container.as_ref().and_then(|container| container.docker.as_ref());
        let parameters = docker.iter().flat_map(|docker| &docker.parameters);
        let env = self.env.iter().filter_map(|(name, value)| Some((name.as_str(), value.text()?)));
        let port = |(index, port): (usize, super::AppPort)| Port {
            name: port.name.map(str::to_owned),
            protocol: match port.protocol {
                super::Protocol::Tcp => Protocol::Tcp,
                super::Protocol::Udp => Protocol::Udp,
                super::Protocol::Both => Protocol::Both,
            },
            service_port: port.service_port,
            container_port: port.mapping.map(|m| m.container_port).filter(|port| *port != 0),
            labels: port.labels.clone(),
            has_http_check: self.health_checks.iter().any(|check| {
                matches!(check.protocol, HealthProtocol::Http | HealthProtocol::MesosHttp)
                    && check.port.is_none()
                    && usize::from(check.port_index.unwrap_or(0)) == index
            }),
        };
        App {
            id: self.id.as_str().into(),
            labels: self.labels.clone(),
            ports: self.ports().enumerate().map(port).collect(),
            naming: Naming::new(
                docker.map(|docker| docker.image.as_str()),
                parameters.map(|parameter| (parameter.key.as_str(), parameter.value.as_str())),
                env,
            ),
            has_health_checks: !self.health_checks.is_empty(),
            privacy: Privacy::Public,
            ..App::default()
        }
    }
}
