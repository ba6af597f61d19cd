//! Asks the hosts' engines which containers of the histories run.

use crate::files::MARKER;
use crate::words::Service;
use mesoform_tests::Host;
use serde_json::Value;

#[derive(Debug, Clone)]
pub struct Container {
    pub id: String,
    /// The number of the host, from 1.
    pub host: usize,
    pub project: String,
    pub service: Service,
    pub version: usize,
}

/// Empty while Docker does not answer, as during a boot.
pub fn running_on(host: &Host, number: usize) -> Vec<Container> {
    let list =
        host.run("curl -s -m 20 --unix-socket /run/docker.sock http://docker/containers/json");
    let containers: Vec<Value> = serde_json::from_str(&list.stdout).unwrap_or_default();
    containers.iter().filter_map(|container| parse(container, number)).collect()
}

/// `None` for migrations and jobs.
fn parse(container: &Value, host: usize) -> Option<Container> {
    let (_, marked) = container["Command"].as_str()?.split_once(MARKER)?;
    let mut words = marked.split_whitespace();
    Some(Container {
        id: container["Id"].as_str()?.to_owned(),
        host,
        project: words.next()?.to_owned(),
        service: Service::from_word(words.next()?)?,
        version: words.next()?.parse().ok()?,
    })
}
