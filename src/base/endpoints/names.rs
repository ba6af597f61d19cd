//! The DNS names of an app.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The parts of an app's container and environment that decide its names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Naming {
    pub image: Option<String>,
    pub hostnames: Vec<String>,
    pub registrator: BTreeMap<String, String>,
}

impl Naming {
    pub fn new<'a>(
        image: Option<&str>,
        parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
        env: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Self {
        let hostnames = parameters.into_iter().filter(|(key, _)| *key == "hostname");
        let env = env
            .into_iter()
            .filter(|(key, _)| key.starts_with("SERVICE_") && key.ends_with("_NAME"));
        Self {
            image: image.map(str::to_owned),
            hostnames: hostnames.map(|(_, name)| name.to_owned()).collect(),
            registrator: env.map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct NamedPort<'a> {
    pub name: Option<&'a str>,
    pub container_port: Option<u16>,
    pub tcp: bool,
    pub udp: bool,
}

#[derive(Debug, Clone)]
pub struct NamedApp<'a> {
    pub id: &'a str,
    pub labels: &'a BTreeMap<String, String>,
    pub naming: &'a Naming,
    pub ports: Vec<NamedPort<'a>>,
}

impl NamedApp<'_> {
    /// The names to show to users.
    pub fn names(&self, _zone: &str) -> Vec<String> {
        vec![format!("{}.marathon.mesos", app_label(self.id))]
    }
}

/// `/shop/web` becomes `web-shop`.
pub fn app_label(app_id: &str) -> String {
    let parts: Vec<&str> = app_id.rsplit('/').filter(|part| !part.is_empty()).collect();
    parts.join("-").replace('.', "-")
}
