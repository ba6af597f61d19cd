//! Detects that a reload of the host's firewall has removed Docker's rules, which Docker writes only when it starts.
//! Whatever is unknown counts as intact, since a false alarm would keep containers from starting.

use crate::engine::{EngineInfo, REQUEST_TIMEOUT};
use mesoform_subnets::BRIDGE_INTERFACE;
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;

/// What fails without the rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    Networks,
    /// The overlay service has rules of its own for its containers.
    OtherNetworks,
}

impl Loss {
    /// Lets Docker publish ports again, if the overlay network has its bridge. Docker cannot create that without its rules.
    pub(super) async fn limit() -> Self {
        let has_bridge = Path::new("/sys/class/net").join(BRIDGE_INTERFACE).exists();
        if has_bridge && ensure_chain("filter").await && ensure_chain("nat").await {
            Self::OtherNetworks
        } else {
            Self::Networks
        }
    }

    pub(super) fn reason(self) -> &'static str {
        match self {
            Self::Networks => {
                "Docker's firewall rules are gone, which also cuts off running containers outside the host's network"
            }
            Self::OtherNetworks => {
                "Docker's firewall rules are gone, so only containers of the overlay network can start"
            }
        }
    }
}

/// Returns whether the chain exists in which Docker publishes ports. No rule leads to a new one, so this opens no port:
/// Docker's proxy serves them, and the host's firewall decides who reaches it.
async fn ensure_chain(table: &str) -> bool {
    for action in ["-S", "-N"] {
        if output("iptables", &["-w", "-t", table, action, "DOCKER"]).await.is_some() {
            return true;
        }
    }
    false
}

/// The files of the host's own Docker. A rootless one, or one in a virtual machine, has its rules elsewhere.
const SOCKETS: [&str; 2] = ["/run/docker.sock", "/var/run/docker.sock"];
const PID_FILE: &str = "/run/docker.pid";
const CONFIG_FILE: &str = "/etc/docker/daemon.json";

pub async fn has_lost_rules(engine: &EngineInfo) -> bool {
    let is_of_host = SOCKETS.iter().any(|socket| engine.socket == Path::new(socket));
    if engine.is_podman() || !is_of_host || daemon_uses_iptables() != Some(true) {
        return false;
    }
    // Unlike `iptables -S`, these programs take no lock and load no module.
    if output("iptables-save", &[]).await.is_none_or(|rules| is_intact(&rules)) {
        return false;
    }
    // Docker may use another back end than the host's default.
    for program in ["iptables-nft-save", "iptables-legacy-save"] {
        if output(program, &[]).await.is_some_and(|rules| is_intact(&rules)) {
            return false;
        }
    }
    !output("nft", &["list", "tables"]).await.is_some_and(|tables| tables.contains(" docker"))
}

/// Docker's API does not tell, so this reads the daemon's flags and settings.
fn daemon_uses_iptables() -> Option<bool> {
    let pid: u32 = fs::read_to_string(PID_FILE).ok()?.trim().parse().ok()?;
    let network = fs::read_link(format!("/proc/{pid}/ns/net")).ok()?;
    let command = fs::read_to_string(format!("/proc/{pid}/cmdline")).ok()?;
    let words: Vec<&str> = command.split(['\0', '=']).collect();
    let config = match flag(&words, "--config-file") {
        Some(path) => fs::read(path).ok()?,
        None => fs::read(CONFIG_FILE).unwrap_or_default(),
    };
    let config = match config.trim_ascii() {
        [] => Value::Null,
        json => serde_json::from_slice(json).ok()?,
    };
    Some(network == fs::read_link("/proc/self/ns/net").ok()? && uses_iptables(&words, &config))
}

fn flag<'a>(words: &[&'a str], name: &str) -> Option<&'a str> {
    words.iter().skip_while(|word| **word != name).nth(1).copied()
}

fn uses_iptables(words: &[&str], config: &Value) -> bool {
    let setting = |name: &str| flag(words, &format!("--{name}")).or(config[name].as_str());
    let is_off = config["iptables"] == false
        || setting("iptables").is_some_and(|value| value.starts_with(['f', 'F', '0']));
    words.first().is_some_and(|program| program.contains("dockerd"))
        && !is_off
        && setting("firewall-backend") != Some("nftables")
        && setting("bridge").or(flag(words, "-b")) != Some("none")
}

/// Whether the tables `nat` and `filter` lead to Docker's chains. `rules` is the output of `iptables-save`.
fn is_intact(rules: &str) -> bool {
    let mut tables = rules.split("\nCOMMIT").filter(|table| {
        table.lines().any(|line| line.starts_with("-A ") && line.trim_end().ends_with(" -j DOCKER"))
    });
    // Docker writes some rules again when it tries to create a network, but fails without this chain.
    let has_chain = rules.contains(":DOCKER-ISOLATION") || rules.contains(":DOCKER-FORWARD");
    // Only `nft` can read an incompatible table.
    tables.nth(1).is_some() && has_chain || rules.contains("incompatible")
}

/// `None`: the program is missing or has failed.
async fn output(program: &str, arguments: &[&str]) -> Option<String> {
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::null()).env_remove("NOTIFY_SOCKET").kill_on_drop(true);
    let output = tokio::time::timeout(REQUEST_TIMEOUT, command.output()).await.ok()?.ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn rules_are_expected_only_from_a_docker_that_writes_them() {
        for (command, config, is_expected) in [
            ("/usr/sbin/dockerd -H fd://", Value::Null, true),
            ("dockerd --iptables --ip6tables=false", json!({ "live-restore": true }), true),
            ("dockerd --iptables=false", Value::Null, false),
            ("dockerd", json!({ "iptables": false }), false),
            ("dockerd --firewall-backend nftables", Value::Null, false),
            ("dockerd", json!({ "firewall-backend": "nftables" }), false),
            ("dockerd -b none", Value::Null, false),
            ("sleep 1", Value::Null, false),
        ] {
            let words: Vec<&str> = command.split([' ', '=']).collect();
            assert_eq!(uses_iptables(&words, &config), is_expected, "{command} {config}");
        }
    }

    #[test]
    fn both_tables_must_have_their_rules() {
        let nat = "*nat\n-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER\nCOMMIT\n";
        let filter =
            |rule: &str| format!("*filter\n:DOCKER-ISOLATION-STAGE-1 - [0:0]\n-A {rule}\nCOMMIT\n");
        for rule in ["FORWARD -o docker0 -j DOCKER", "DOCKER-BRIDGE -o docker0 -j DOCKER"] {
            assert!(is_intact(&(filter(rule) + nat)) && !is_intact(&filter(rule)));
            assert!(!is_intact(&(filter(rule).replace("-ISOLATION-STAGE-1", "") + nat)));
        }
        assert!(!is_intact(&(filter("FORWARD -j DOCKER-USER") + nat)) && !is_intact(""));
        assert!(is_intact("# Table `filter' is incompatible, use 'nft' tool.\n"));
    }
}
