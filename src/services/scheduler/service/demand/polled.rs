//! A number that an app serves over HTTP, such as the length of a queue.

use super::{Reporter, every, metrics};
use crate::core::{Demand, Measurement, View};
use crate::model::{AppId, Metric, PolledNumber};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use mesoform_errors::cause;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(5);
const MAX_BYTES: usize = 1 << 20;

pub async fn run(reporter: &Reporter, client: &reqwest::Client) {
    let (mut ticks, mut polls) = (every(INTERVAL), FuturesUnordered::new());
    // Each app has at most one open request. After a failure, the next instance is asked.
    let (mut open, mut failures) = (BTreeSet::new(), BTreeMap::<AppId, usize>::new());
    loop {
        tokio::select! {
            _ = ticks.tick() => {
                let view = reporter.view();
                failures.retain(|id, _| view.scaled.contains_key(id));
                for (id, metric) in metrics(&view) {
                    if let Metric::Polled(number) = metric && open.insert(id.clone()) {
                        let address = address(&view, number, failures.get(id).copied().unwrap_or(0));
                        polls.push(measure(client, id.clone(), address, number.clone()));
                    }
                }
            }
            Some((id, measurement)) = polls.next() => {
                open.remove(&id);
                if matches!(measurement, Measurement::Failed(_)) {
                    *failures.entry(id.clone()).or_default() += 1;
                }
                reporter.send(vec![(id, Demand::Measured(measurement))]).await;
            }
        }
    }
}

/// `host:port` of a running instance. The oldest one has the turn 0, since it stops last.
fn address(view: &View, number: &PolledNumber, turn: usize) -> Result<String, String> {
    let PolledNumber { app, port_index, .. } = number;
    let mut running: Vec<_> = view.state.instances_of(app).filter(|it| it.is_running()).collect();
    running.sort_by_key(|instance| instance.staged_at);
    let instance = turn.checked_rem(running.len()).and_then(|index| running.get(index));
    let instance = instance.ok_or_else(|| format!("{app} has no running instance"))?;
    let launched = view.state.launched_from(instance);
    let endpoint = launched.and_then(|launched| {
        let port = *launched.assigned_ports(instance).get(*port_index)?;
        let own_address = instance.task_addresses.first().filter(|_| port.host.is_none());
        let host = own_address.or(instance.address.as_ref()).unwrap_or(&instance.host);
        Some((host, port.client_port()?))
    });
    match endpoint.ok_or_else(|| format!("{app} has no port with the index {port_index}"))? {
        (host, port) if host.contains(':') => Ok(format!("[{host}]:{port}")),
        (host, port) => Ok(format!("{host}:{port}")),
    }
}

async fn measure(
    client: &reqwest::Client,
    id: AppId,
    address: Result<String, String>,
    number: PolledNumber,
) -> (AppId, Measurement) {
    let value = async {
        let url = format!("http://{}{}", address?, number.path);
        let value = get(client, &url).await.and_then(|body| parse(&body, number.field.as_deref()));
        value.map_err(|cause| format!("{url}: {cause}"))
    };
    (id, value.await.map_or_else(Measurement::Failed, Measurement::Complete))
}

async fn get(client: &reqwest::Client, url: &str) -> Result<String, String> {
    let mut response = client.get(url).timeout(TIMEOUT).send().await.map_err(|it| cause(&it))?;
    if !response.status().is_success() {
        return Err(format!("status {}", response.status()));
    }
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(|error| cause(&error))? {
        body.extend_from_slice(&chunk);
        if body.len() > MAX_BYTES {
            return Err(format!("the body is larger than {} MiB", MAX_BYTES >> 20));
        }
    }
    Ok(String::from_utf8_lossy(&body).into_owned())
}

/// Errors do not quote the body, since read-only tokens see them.
fn parse(body: &str, field: Option<&str>) -> Result<f64, String> {
    let body = body.trim_start_matches('\u{feff}').trim();
    let value = match field {
        None => body.parse().map_err(|_| {
            "the body is not a number; for JSON or Prometheus, set MESOFORM_SCALE_FIELD".to_owned()
        })?,
        Some(field) => match serde_json::from_str(body) {
            Ok(json) => json_field(&json, field),
            Err(_) => prometheus_sum(body, field),
        }
        .ok_or_else(|| format!("the body has no number with the name {field}"))?,
    };
    let is_valid = value.is_finite() && value >= 0.0;
    is_valid.then_some(value).ok_or_else(|| "the number is negative or not finite".to_owned())
}

/// `field` has dots between the keys and indexes, such as `queues.0.length`.
fn json_field(json: &Value, field: &str) -> Option<f64> {
    let nested = || {
        field.split('.').try_fold(json, |value, key| {
            value.get(key).or_else(|| value.get(key.parse::<usize>().ok()?))
        })
    };
    let value = json.get(field).or_else(nested)?;
    value.as_f64().or_else(|| value.as_str()?.trim().parse().ok())
}

/// The sum of all series of a metric, or the one series that `field` names with its labels.
fn prometheus_sum(text: &str, field: &str) -> Option<f64> {
    let value = |line: &str| {
        let rest = line.trim_start().strip_prefix(field)?;
        let rest = if rest.starts_with('{') { rest.rsplit_once('}')?.1 } else { rest };
        rest.strip_prefix([' ', '\t'])?.split_whitespace().next()?.parse::<f64>().ok()
    };
    text.lines().filter_map(value).reduce(|sum, value| sum + value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const METRICS: &str = "# HELP jobs Waiting jobs.\n# TYPE jobs gauge\n\
        jobs{queue=\"mail\"} 3 1700000000000\njobs{queue=\"a} 9\"} 4.5\njobs_total 1e3\n";

    #[test]
    fn numbers_are_read_from_text_json_and_prometheus() {
        let json = r#"{"queues": [{"length": 7}], "a.b": "8", "name": "mail"}"#;
        for (body, field, expected) in [
            ("\u{feff}42\r\n", None, 42.0),
            (json, Some("queues.0.length"), 7.0),
            (json, Some("a.b"), 8.0),
            (METRICS, Some("jobs"), 7.5),
            (METRICS, Some(r#"jobs{queue="mail"}"#), 3.0),
            (METRICS, Some("jobs_total"), 1000.0),
        ] {
            assert_eq!(parse(body, field), Ok(expected), "{field:?}");
        }
        let invalid = [("", None), ("-1", None), ("NaN", None), (json, None), (json, Some("name"))];
        for (body, field) in invalid.into_iter().chain([(METRICS, Some("job"))]) {
            assert!(parse(body, field).is_err(), "{body} {field:?}");
        }
    }

    proptest! {
        #[test]
        fn any_body_gives_a_valid_demand_or_an_error(
            body in r#"[a{}" \n.:0-9e\-ä]{0,30}"#,
            field in prop::option::of("[a.0{}]{1,3}"),
        ) {
            if let Ok(value) = parse(&body, field.as_deref()) {
                prop_assert!(value.is_finite() && value >= 0.0);
            }
        }
    }
}
