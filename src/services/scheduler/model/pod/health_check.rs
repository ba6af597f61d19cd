use super::PodCommand;
use super::endpoint::Endpoint;
use crate::model::read::Object;
use crate::model::unknown_fields::warn_unknown;
use crate::model::{HealthCheck, HealthProtocol, Problems};
use serde::{Deserialize, Serialize};

const FIELDS: [&str; 8] = [
    "http",
    "tcp",
    "exec",
    "gracePeriodSeconds",
    "intervalSeconds",
    "maxConsecutiveFailures",
    "timeoutSeconds",
    "delaySeconds",
];

/// The health check of a pod's container, which its executor runs. See [`HealthCheck`] for the numbers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodHealthCheck {
    #[serde(flatten)]
    pub probe: PodProbe,
    grace_period_seconds: u32,
    interval_seconds: u32,
    max_consecutive_failures: u32,
    timeout_seconds: u32,
    delay_seconds: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum PodProbe {
    Http {
        endpoint: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        path: Option<String>,
        scheme: HttpScheme,
    },
    Tcp {
        endpoint: String,
    },
    Exec {
        command: PodCommand,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum HttpScheme {
    #[default]
    Http,
    Https,
}

impl PodHealthCheck {
    /// Reads the field `healthCheck` of a container with these endpoints.
    pub(super) fn read(
        container: &Object<'_>,
        endpoints: &[Endpoint],
        problems: &mut Problems,
    ) -> Option<Self> {
        let object = container.object("healthCheck", problems)?;
        warn_unknown(&object, &FIELDS, problems);
        if ["http", "tcp", "exec"].iter().filter(|name| object.get(name).is_some()).count() != 1 {
            problems.add(&container.path("healthCheck"), "needs exactly one of http, tcp and exec");
        }
        let probe = PodProbe::read(&object, endpoints, problems);
        let default = HealthCheck::default();
        let mut number = |name: &str, default: u32| {
            let value = object.integer(name, i32::MAX as u64, problems);
            value.and_then(|value| u32::try_from(value).ok()).unwrap_or(default)
        };
        Some(Self {
            grace_period_seconds: number("gracePeriodSeconds", default.grace_period_seconds),
            interval_seconds: number("intervalSeconds", default.interval_seconds),
            max_consecutive_failures: number(
                "maxConsecutiveFailures",
                default.max_consecutive_failures,
            ),
            timeout_seconds: number("timeoutSeconds", default.timeout_seconds),
            delay_seconds: number("delaySeconds", default.delay_seconds),
            probe: probe?,
        })
    }

    /// The name of the endpoint that is checked.
    pub fn endpoint(&self) -> Option<&str> {
        match &self.probe {
            PodProbe::Http { endpoint, .. } | PodProbe::Tcp { endpoint } => Some(endpoint),
            PodProbe::Exec { .. } => None,
        }
    }

    /// The check as that of an app, without its command. `port_index` refers to all ports of the pod.
    pub(super) fn to_common(&self, port_index: Option<u16>) -> HealthCheck {
        let (protocol, path) = match &self.probe {
            PodProbe::Http { scheme: HttpScheme::Http, path, .. } => {
                (HealthProtocol::MesosHttp, path.clone())
            }
            PodProbe::Http { path, .. } => (HealthProtocol::MesosHttps, path.clone()),
            PodProbe::Tcp { .. } => (HealthProtocol::MesosTcp, None),
            PodProbe::Exec { .. } => (HealthProtocol::Command, None),
        };
        HealthCheck {
            protocol,
            path,
            port_index,
            ignore_http_1xx: None,
            grace_period_seconds: self.grace_period_seconds,
            interval_seconds: self.interval_seconds,
            timeout_seconds: self.timeout_seconds,
            delay_seconds: self.delay_seconds,
            max_consecutive_failures: self.max_consecutive_failures,
            ..HealthCheck::default()
        }
    }
}

impl PodProbe {
    fn read(check: &Object<'_>, endpoints: &[Endpoint], problems: &mut Problems) -> Option<Self> {
        if let Some(http) = check.object("http", problems) {
            warn_unknown(&http, &["endpoint", "path", "scheme"], problems);
            return Some(Self::Http {
                path: http.string("path", problems),
                scheme: http.choice("scheme", problems).unwrap_or_default(),
                endpoint: read_endpoint(&http, endpoints, problems)?,
            });
        }
        if let Some(tcp) = check.object("tcp", problems) {
            warn_unknown(&tcp, &["endpoint"], problems);
            return Some(Self::Tcp { endpoint: read_endpoint(&tcp, endpoints, problems)? });
        }
        let exec = check.object("exec", problems)?;
        warn_unknown(&exec, &["command"], problems);
        Some(Self::Exec { command: PodCommand::read(&exec, problems)? })
    }
}

fn read_endpoint(
    probe: &Object<'_>,
    endpoints: &[Endpoint],
    problems: &mut Problems,
) -> Option<String> {
    let name = probe.required("endpoint", problems)?;
    if endpoints.iter().all(|endpoint| endpoint.name != name) {
        problems.add(&probe.path("endpoint"), "must name one of this container's endpoints");
    }
    Some(name)
}
