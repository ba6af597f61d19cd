use crate::commands::first_steps;
use crate::render::{Style, printable, seconds};
use mesoform_cluster::{Health, HealthProblem, LocalCluster};
use mesoform_transport::shell_word;
use serde_json::{Value, json};
use std::fmt::Display;

const ROOT_WARNING: &str = "warning: tasks run as root, and the HTTP APIs need no authentication: every \
    user of this machine can run programs as root";

/// The warnings below the addresses. `is_root`: whether the cluster runs as root.
pub fn warnings(health: &Health, is_root: bool) -> Vec<String> {
    let line = |warning: &HealthProblem| {
        printable(&format!("warning: {}; {}", warning.message, warning.remedy))
    };
    health
        .warnings
        .iter()
        .map(line)
        .chain(health.notes.clone())
        .chain(is_root.then(|| ROOT_WARNING.to_owned()))
        .collect()
}

/// The JSON event with the addresses of the cluster.
pub fn object(cluster: &LocalCluster, millis: u64, warnings: &[String]) -> Value {
    let ports = cluster.spec.options.ports;
    json!({
        "event": "ready",
        "millis": millis,
        "scheduler": format!("http://127.0.0.1:{}", ports.scheduler),
        "master": format!("http://127.0.0.1:{}", ports.master),
        "agent": format!("http://127.0.0.1:{}", ports.agent),
        "quorum": format!("https://127.0.0.1:{}", ports.quorum_client),
        "balancer": balancer_url(cluster),
        "dns": dns_address(cluster),
        "data_dir": data_dir(cluster).to_string(),
        "warnings": warnings,
    })
}

/// Addresses of the cluster and commands to try.
pub fn text(cluster: &LocalCluster, millis: u64, warnings: &[String], style: Style) -> String {
    let dir = data_dir(cluster).to_string();
    let is_default = super::data_dir(None).is_ok_and(|default| default.as_os_str() == &*dir);
    let option =
        if is_default { String::new() } else { format!(" --data-dir {}", shell_word(&dir)) };
    let first_steps = first_steps::text(&option);
    let ports = cluster.spec.options.ports;
    let (up, startup_time, data) =
        (style.good("The cluster is running"), seconds(millis), data_dir(cluster));
    let (scheduler, master, agent, quorum) =
        (ports.scheduler, ports.master, ports.agent, ports.quorum_client);
    let balancer = balancer_url(cluster);
    let dns = dns_address(cluster).unwrap_or_else(|| "off".to_owned());
    let warning: String = warnings.iter().map(|warning| style.bad(warning) + "\n").collect();
    format!(
        r#"{up} after {startup_time}
  apps (Marathon)   http://127.0.0.1:{scheduler}
  master (Mesos)    http://127.0.0.1:{master}
  agent             http://127.0.0.1:{agent}
  quorum (etcd v3)  https://127.0.0.1:{quorum} (certificates in {data}/operator)
  load balancer     {balancer}
  DNS               {dns}
  data and logs     {data}

Ctrl-C stops the cluster; the next `mesoform up` continues with its data.
{warning}
In another terminal:
{first_steps}"#
    )
}

fn balancer_url(cluster: &LocalCluster) -> String {
    let options = &cluster.spec.options.balancer;
    format!("http://APP.{}:{}", options.domain.as_deref().unwrap_or_default(), options.http_port)
}

fn dns_address(cluster: &LocalCluster) -> Option<String> {
    let options = &cluster.spec.options.dns;
    options.is_on().then(|| format!("127.0.0.1:{}", options.local_port))
}

fn data_dir(cluster: &LocalCluster) -> impl Display {
    cluster.paths.var.parent().unwrap_or(&cluster.paths.var).display()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::ColorChoice;
    use mesoform_inventory::ExtraVars;
    use std::path::Path;

    #[test]
    fn commands_can_be_copied() {
        let extra = ExtraVars::parse(&["mesoform_scheduler_port=18080".to_owned()]).unwrap();
        let cluster = LocalCluster::new(Path::new("/data"), &extra).unwrap();
        insta::assert_snapshot!(text(&cluster, 118, &[], Style::of(ColorChoice::Never)));
    }

    #[test]
    fn warning_is_printed_if_the_cluster_runs_as_root() {
        let cluster = LocalCluster::new(Path::new("/data"), &ExtraVars::default()).unwrap();
        let warnings = |is_root| warnings(&Health::default(), is_root);
        let text = |is_root| text(&cluster, 118, &warnings(is_root), Style::of(ColorChoice::Never));
        assert!(text(true).contains(ROOT_WARNING));
        assert_eq!(text(true).replace(&format!("{ROOT_WARNING}\n"), ""), text(false));
        assert_eq!(object(&cluster, 118, &warnings(true))["warnings"], json!([ROOT_WARNING]));
        assert_eq!(object(&cluster, 118, &warnings(false))["warnings"], json!([]));
    }
}
