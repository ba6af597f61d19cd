//! Lists the apps that `up` is about to expose through the load balancer.

use super::api::{ApiClient, ErrorResponse};
use crate::cli::{ApiOptions, UpArgs};
use crate::render::printable;
use axum::http::StatusCode;
use mesoform_api::Route as _;
use mesoform_api::apps::AddressList;
use mesoform_api::routes::ListAddresses;
use mesoform_cluster::{ClusterSpec, RunEvent, RunObserver};
use mesoform_endpoints::routes::describe_all;
use mesoform_endpoints::{App, Port, Protocol};
use mesoform_settings::RouteSettings;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// `up` also repairs clusters whose schedulers do not answer.
const TIMEOUT: Duration = Duration::from_secs(10);
const OPT_OUT: &str = "the label MESOFORM_EXPOSE=false keeps an app unexposed";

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
}

/// Reports each running app that gets a URL which it does not have yet.
pub async fn report(args: &UpArgs, spec: &ClusterSpec, observer: &dyn RunObserver) {
    let Some(routes) = spec.discovery().routes else { return };
    let asked = tokio::time::timeout(TIMEOUT, ask(args)).await;
    let messages = match asked.unwrap_or_else(|_| Err(anyhow::anyhow!("no scheduler answers"))) {
        Ok((definitions, current)) => messages(&definitions.apps, &current, &routes, args.check),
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

async fn ask(args: &UpArgs) -> anyhow::Result<(Definitions, AddressList)> {
    let options = ApiOptions {
        output: args.output,
        inventory: args.hosts.inventory.clone(),
        extra_vars: args.hosts.extra_vars.clone(),
        data_dir: None,
        url: Vec::new(),
        ca_file: None,
        token_file: None,
        user: args.hosts.login.user.clone(),
        private_key: args.hosts.login.private_key.clone(),
        ask_pass: false,
    };
    let client = ApiClient::new(&options).await?;
    let definitions = client.get("/v2/apps").await?;
    let is_unknown_route = |error: &anyhow::Error| {
        error.downcast_ref().is_some_and(|e: &ErrorResponse| e.status == StatusCode::NOT_FOUND)
    };
    match client.ask(ListAddresses.call()).await {
        // A version without this route has no balancer.
        Err(error) if is_unknown_route(&error) => Ok((definitions, AddressList::default())),
        current => Ok((definitions, current?)),
    }
}

fn messages(
    definitions: &[Definition],
    current: &AddressList,
    routes: &RouteSettings,
    is_check: bool,
) -> Vec<String> {
    let apps: Vec<App> = definitions.iter().map(Definition::to_app).collect();
    let exposures = describe_all(&Vec::from_iter(&apps), Some(routes));
    let verb = if is_check { "would be" } else { "will be" };
    let running = definitions.iter().zip(exposures).filter(|(app, _)| app.instances > 0);
    let lines = running.filter_map(|(app, mut exposure)| {
        let known = current.apps.get(&app.id);
        exposure.urls.retain(|url| known.is_none_or(|known| !known.urls.contains(url)));
        let urls = exposure.urls.join(", ");
        (!urls.is_empty()).then(|| format!("the app {} {verb} exposed at {urls}", app.id))
    });
    let mut messages: Vec<String> = lines.collect();
    if !messages.is_empty() {
        messages.push(OPT_OUT.to_owned());
    }
    messages
}

impl Definition {
    fn to_app(&self) -> App {
        let mappings = self.container.iter().flat_map(|container| &container.port_mappings);
        let ports = self.port_definitions.iter().chain(mappings).map(|port| Port {
            service_port: port.service_port,
            protocol: port.protocol,
            ..Port::default()
        });
        let (id, labels) = (self.id.as_str().into(), self.labels.clone());
        App { id, labels, ports: ports.collect(), ..App::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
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
        ]);
        let current = json!({ "apps": { "/known": { "urls": ["http://known.example.com"] } } });
        let domain = Some("example.com".to_owned());
        let routes = RouteSettings { domain, groups: Vec::new(), http_port: 80, https_port: None };
        let apps: Vec<Definition> = serde_json::from_value(apps).unwrap();
        assert_eq!(
            messages(&apps, &serde_json::from_value(current).unwrap(), &routes, true),
            ["the app /shop/web would be exposed at http://web-shop.example.com", OPT_OUT]
        );
    }
}
