//! Lists the apps that `up` is about to expose, to make private, or to disturb by encryption.

use super::api::{ApiClient, ErrorResponse};
use crate::cli::{ApiOptions, UpArgs};
use crate::render::printable;
use axum::http::StatusCode;
use mesoform_api::Route as _;
use mesoform_api::apps::AddressList;
use mesoform_api::routes::ListAddresses;
use mesoform_cluster::{ClusterSpec, RunEvent, RunObserver};
use mesoform_endpoints::routes::{PrivacyRules, describe_all};
use mesoform_endpoints::{App, Port, Privacy, Protocol};
use mesoform_settings::{DiscoverySettings, Expose};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::time::Duration;

/// `up` also repairs clusters whose schedulers do not answer.
const TIMEOUT: Duration = Duration::from_secs(10);
const OPT_OUT: &str = "the label MESOFORM_EXPOSE=false keeps an app unexposed";
const OPT_IN: &str =
    "the label MESOFORM_EXPOSE=true keeps an app public, unless other labels restrict access";

/// `GET /v2/apps`, which schedulers of all versions answer.
#[derive(Deserialize)]
struct Definitions {
    apps: Vec<Definition>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Definition {
    id: String,
    instances: u32,
    labels: BTreeMap<String, String>,
    port_definitions: Vec<PortJson>,
    container: Option<Container>,
    /// The remaining fields are those of pods.
    scaling: Scaling,
    containers: Vec<PodContainer>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Scaling {
    instances: u32,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PodContainer {
    endpoints: Vec<Endpoint>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Endpoint {
    protocol: Vec<String>,
    labels: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Job {
    id: String,
    active_runs: Vec<IgnoredAny>,
}

/// The cluster before `up`.
struct Before {
    definitions: Vec<Definition>,
    addresses: AddressList,
    jobs: Vec<Job>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Container {
    port_mappings: Vec<PortJson>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PortJson {
    #[serde(alias = "port")]
    service_port: u16,
    protocol: Protocol,
    labels: BTreeMap<String, String>,
}

/// Reports each running app that gets a URL which it does not have yet, or whose privacy changes.
pub async fn report(args: &UpArgs, spec: &ClusterSpec, observer: &dyn RunObserver) {
    let settings = spec.discovery();
    let asked = tokio::time::timeout(TIMEOUT, ask(args)).await;
    let messages = match asked.unwrap_or_else(|_| Err(anyhow::anyhow!("no scheduler answers"))) {
        Ok(before) => messages(&before, &settings, args.check),
        Err(_) if settings.routes.is_none() => Vec::new(),
        Err(error) => {
            vec![format!(
                "the apps that the balancer exposes cannot be listed: {error:#}; {OPT_OUT}"
            )]
        }
    };
    for message in messages {
        observer.on_event(RunEvent::Notice { message: printable(&message) });
    }
}

/// Names the apps that a switch to WireGuard may break.
pub async fn report_encryption(args: &UpArgs, observer: &dyn RunObserver) {
    let apps = match tokio::time::timeout(TIMEOUT, ask(args)).await {
        Ok(Ok(before)) => {
            let apps = before.definitions.iter().filter(|it| it.has_udp_on_host());
            Vec::from_iter(apps.map(|it| printable(&it.id))).join(", ")
        }
        _ => "apps".to_owned(),
    };
    if !apps.is_empty() {
        let message = format!(
            "with encryption, other hosts reach the UDP host ports of {apps} only if these listen on all addresses (0.0.0.0), not just on $HOST"
        );
        observer.on_event(RunEvent::Notice { message });
    }
}

async fn ask(args: &UpArgs) -> anyhow::Result<Before> {
    let options = ApiOptions { ask_pass: false, ..args.hosts.api(args.output) };
    let client = ApiClient::new(&options).await?;
    let Definitions { apps } = client.get("/v2/apps").await?;
    let pods: Vec<Definition> = if_offered(client.get("/v2/pods").await)?;
    Ok(Before {
        definitions: apps.into_iter().chain(pods).collect(),
        addresses: if_offered(client.ask(ListAddresses.call()).await)?,
        jobs: if_offered(client.get("/v1/jobs?embed=activeRuns").await)?,
    })
}

/// Earlier versions lack some routes.
fn if_offered<T: Default>(answer: anyhow::Result<T>) -> anyhow::Result<T> {
    let is_unknown = |e: &ErrorResponse| e.status == StatusCode::NOT_FOUND;
    match answer {
        Err(error) if error.downcast_ref().is_some_and(is_unknown) => Ok(T::default()),
        answer => answer,
    }
}

fn messages(before: &Before, settings: &DiscoverySettings, is_check: bool) -> Vec<String> {
    let Before { definitions, addresses: current, jobs } = before;
    let was_private = |id: &str| current.apps.get(id).is_some_and(|known| known.private);
    // Without the variable, only a cluster that has always enforced privacy has private apps.
    let rules = PrivacyRules::new(settings, current.apps.values().any(|known| known.private));
    let apps: Vec<App> = definitions.iter().map(|it| rules.apply(it.to_app())).collect();
    let exposures = describe_all(&Vec::from_iter(&apps), settings.routes.as_ref());
    let verb = if is_check { "would be" } else { "will be" };
    let (mut exposed, mut closed, mut guarded) = (Vec::new(), Vec::new(), Vec::new());
    for ((definition, app), mut exposure) in definitions.iter().zip(&apps).zip(exposures) {
        let (id, known) = (&definition.id, current.apps.get(&definition.id));
        exposure.urls.retain(|url| known.is_none_or(|known| !known.urls.contains(url)));
        let urls = exposure.urls.join(", ");
        match (was_private(id), app.privacy == Privacy::Private) {
            _ if definition.instances.max(definition.scaling.instances) == 0
                || app.ports.is_empty() => {}
            _ if !urls.is_empty() => exposed.push(format!("the app {id} {verb} exposed at {urls}")),
            (true, false) => exposed.push(format!("the app {id} {verb} exposed at its host ports")),
            (false, true) => {
                let lost = known.and_then(|known| known.urls.first());
                let lost = lost.map(|url| format!(", without {url}")).unwrap_or_default();
                closed.push(format!("the app {id} {verb} private{lost}"));
            }
            (false, false)
                if app.privacy == Privacy::Guarded
                    && settings.guards_host_ports
                    && !current.guards_host_ports =>
            {
                guarded.push(format!("the host ports of {id} {verb} only for the cluster, unless it gets the label MESOFORM_OPEN_HOST_PORTS=true"));
            }
            _ => {}
        }
    }
    exposed.extend((!exposed.is_empty()).then(|| OPT_OUT.to_owned()));
    closed.extend((!closed.is_empty()).then(|| OPT_IN.to_owned()));
    let unprotected = apps.iter().filter(|app| app.privacy == Privacy::Unprotected);
    let unprotected = unprotected.map(|app| {
        format!(
            "the host ports of the app {} answer everyone until you set mesoform_expose",
            app.id
        )
    });
    // No table of endpoints tells the agents about runs.
    let is_change = settings.expose == Some(Expose::Labelled) && !current.is_labelled;
    let running = jobs.iter().filter(|job| is_change && !job.active_runs.is_empty()).map(|job| {
        format!(
            "the job {} is private from its next run on; the current one keeps its open ports",
            job.id
        )
    });
    exposed.into_iter().chain(closed).chain(guarded).chain(unprotected).chain(running).collect()
}

impl Definition {
    /// Port mappings work at any address.
    fn has_udp_on_host(&self) -> bool {
        let mut of_pod =
            self.containers.iter().flat_map(|it| &it.endpoints).flat_map(|it| &it.protocol);
        self.port_definitions.iter().any(|it| it.protocol.has_udp()) || of_pod.any(|it| it == "udp")
    }

    fn to_app(&self) -> App {
        let mappings = self.container.iter().flat_map(|container| &container.port_mappings);
        let ports = self.port_definitions.iter().chain(mappings).map(|port| Port {
            service_port: port.service_port,
            protocol: port.protocol,
            labels: port.labels.clone(),
            ..Port::default()
        });
        let endpoints = self.containers.iter().flat_map(|container| &container.endpoints);
        let ports = ports.chain(endpoints.map(|endpoint| Port {
            protocol: if endpoint.protocol == ["udp"] { Protocol::Udp } else { Protocol::Tcp },
            labels: endpoint.labels.clone(),
            ..Port::default()
        }));
        let (id, labels) = (self.id.as_str().into(), self.labels.clone());
        App { id, labels, ports: ports.collect(), ..App::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_settings::RouteSettings;
    use serde_json::json;

    #[test]
    fn only_running_apps_with_new_urls_are_listed() {
        let ports = json!([{ "port": 10_000, "protocol": "tcp" }]);
        let mappings = json!({ "portMappings": [{ "containerPort": 80, "servicePort": 10_001 }] });
        let apps = json!([
            { "id": "/shop/web", "instances": 1, "container": mappings },
            { "id": "/known", "instances": 1, "portDefinitions": ports },
            { "id": "/stopped", "instances": 0, "portDefinitions": ports },
            { "id": "/worker", "instances": 1, "portDefinitions": [] },
            { "id": "/db", "instances": 1, "portDefinitions": ports, "labels": { "MESOFORM_EXPOSE": "false" } },
            { "id": "/pod", "scaling": { "instances": 1 }, "containers": [{ "endpoints": [{ "protocol": ["tcp"] }] }] },
        ]);
        let current = json!({ "apps": { "/known": { "urls": ["http://known.example.com"] } } });
        let domain = Some("example.com".to_owned());
        let routes = RouteSettings { domain, http_port: 80, ..RouteSettings::default() };
        let jobs =
            json!([{ "id": "dump", "activeRuns": [{}] }, { "id": "idle", "activeRuns": [] }]);
        let before = Before {
            definitions: serde_json::from_value(apps).unwrap(),
            addresses: serde_json::from_value(current).unwrap(),
            jobs: serde_json::from_value(jobs).unwrap(),
        };
        let mut settings = DiscoverySettings { routes: Some(routes), ..Default::default() };
        assert_eq!(
            messages(&before, &settings, true),
            [
                "the app /shop/web would be exposed at http://web-shop.example.com",
                "the app /pod would be exposed at http://pod.example.com",
                OPT_OUT,
                "the host ports of the app /db answer everyone until you set mesoform_expose"
            ]
        );
        settings.expose = Some(Expose::Labelled);
        assert_eq!(
            messages(&before, &settings, false),
            [
                "the app /shop/web will be private",
                "the app /known will be private, without http://known.example.com",
                "the app /db will be private",
                "the app /pod will be private",
                OPT_IN,
                "the job dump is private from its next run on; the current one keeps its open ports",
            ]
        );
    }
}
