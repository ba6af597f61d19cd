//! A blocking client for the API of Docker and Podman. Hosts may lack the command `docker`, which is a package of its own.

use crate::{ApplyError, Result};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{self, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

const SOCKETS: [&str; 2] = ["run/docker.sock", "run/podman/podman.sock"];
/// Label with the name of the cluster, on all containers that agents start.
pub const CLUSTER_LABEL: &str = "mesoform.cluster";
/// A container gets 10 s to stop, and the removal of an image takes long on a busy disk.
const TIMEOUT: Duration = Duration::from_secs(120);
const MAX_RESPONSE_BYTES: u64 = 64 << 20;

pub struct Engine {
    socket: PathBuf,
}

/// A container or a network in a list.
#[derive(Deserialize)]
struct Item {
    #[serde(rename = "Id")]
    id: String,
}

impl Engine {
    /// The engines that run below the folder `root`.
    pub fn all(root: &Path) -> Vec<Self> {
        let engines = SOCKETS.map(|socket| Self { socket: root.join(socket) });
        engines.into_iter().filter(|engine| UnixStream::connect(&engine.socket).is_ok()).collect()
    }

    /// The ids of the containers, also of stopped ones, that match all of these filters.
    pub fn containers(&self, filters: &[(&str, &str)]) -> Result<Vec<String>> {
        self.list("/containers/json?all=1&", filters)
    }

    pub fn networks(&self, filters: &[(&str, &str)]) -> Result<Vec<String>> {
        self.list("/networks?", filters)
    }

    fn list(&self, path: &str, filters: &[(&str, &str)]) -> Result<Vec<String>> {
        let filters =
            json!(BTreeMap::from_iter(filters.iter().map(|(name, value)| (name, [value]))));
        let encoded =
            String::from_iter(filters.to_string().bytes().map(|byte| format!("%{byte:02X}")));
        let items: Option<Vec<Item>> = self.get(&format!("{path}filters={encoded}"))?;
        Ok(items.into_iter().flatten().map(|item| item.id).collect())
    }

    pub fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        let body = self.call("GET", path, None)?;
        serde_json::from_str(&body).map_err(|error| self.failed(error.into()))
    }

    /// Returns the body of a successful response.
    pub fn call(&self, method: &str, path: &str, body: Option<Value>) -> Result<String> {
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        // With HTTP/1.0, the response has no chunks, and ends with the connection.
        let head =
            format!("{method} {path} HTTP/1.0\r\nHost: engine\r\nContent-Type: application/json");
        let request = format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        let response = self.exchange(&request).map_err(|error| self.failed(error))?;
        let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
        if head.split(' ').nth(1).is_some_and(|status| status.starts_with('2')) {
            return Ok(body.to_owned());
        }
        Err(self.failed(io::Error::other(format!("{method} {path}: {}", body.trim()))))
    }

    fn exchange(&self, request: &str) -> io::Result<String> {
        let (mut stream, mut response) = (UnixStream::connect(&self.socket)?, String::new());
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.set_write_timeout(Some(TIMEOUT))?;
        stream.write_all(request.as_bytes())?;
        stream.take(MAX_RESPONSE_BYTES).read_to_string(&mut response)?;
        Ok(response)
    }

    fn failed(&self, error: io::Error) -> ApplyError {
        ApplyError::io("use", &self.socket)(error)
    }
}

/// For `doctor`: a line for some running containers of mesoform, with the process id, the addresses, and
/// `PORT/PROTOCOL=HOST_PORT` for each published port.
pub fn describe_containers(limit: usize) -> Vec<String> {
    let describe = |container: Value| {
        let settings = &container["NetworkSettings"];
        let entries = |name: &str| settings[name].as_object().into_iter().flatten();
        let mut words = vec![container["State"]["Pid"].to_string()];
        words.extend(
            entries("Networks").filter_map(|(_, it)| it["IPAddress"].as_str().map(str::to_owned)),
        );
        for (port, bindings) in entries("Ports") {
            let host_ports =
                bindings.as_array().into_iter().flatten().filter_map(|it| it["HostPort"].as_str());
            words.extend(host_ports.map(|host_port| format!("{port}={host_port}")));
        }
        words.join(" ")
    };
    let mut lines = Vec::new();
    for engine in Engine::all(Path::new("/")) {
        let ids = engine
            .containers(&[("label", CLUSTER_LABEL), ("status", "running")])
            .unwrap_or_default();
        lines.extend(
            ids.iter()
                .take(limit)
                .flat_map(|id| engine.get(&format!("/containers/{id}/json")))
                .map(describe),
        );
    }
    lines
}
