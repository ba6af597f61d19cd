//! The keys that are options of `docker run`, and those that have no effect.

use super::draft::Draft;
use crate::node::{Fields, Value};
use serde_json::json;

/// The key and the option. A list gives one option for each item.
const TEXTS: [(&str, &str); 24] = [
    ("cap_add", "cap-add"),
    ("cap_drop", "cap-drop"),
    ("cgroup", "cgroupns"),
    ("cgroup_parent", "cgroup-parent"),
    ("cpu_period", "cpu-period"),
    ("cpu_quota", "cpu-quota"),
    ("cpu_shares", "cpu-shares"),
    ("cpuset", "cpuset-cpus"),
    ("dns", "dns"),
    ("dns_opt", "dns-option"),
    ("dns_search", "dns-search"),
    ("domainname", "domainname"),
    ("group_add", "group-add"),
    ("ipc", "ipc"),
    ("mem_swappiness", "memory-swappiness"),
    ("oom_score_adj", "oom-score-adj"),
    ("pid", "pid"),
    ("runtime", "runtime"),
    ("security_opt", "security-opt"),
    ("stop_signal", "stop-signal"),
    ("user", "user"),
    ("userns_mode", "userns"),
    ("uts", "uts"),
    ("working_dir", "workdir"),
];
const WITHOUT_EFFECT: &str = "annotations attach blkio_config cpu_count cpu_percent cpu_rt_period cpu_rt_runtime credential_spec develop \
    device_cgroup_rules external_links isolation label_file mac_address models oom_kill_disable pull_refresh_after";

pub fn read<'a>(draft: &mut Draft<'a>, fields: &mut Fields<'a>) {
    let remarks = draft.context.remarks;
    for (key, option) in TEXTS {
        for node in fields.items(key) {
            match node.text(remarks) {
                Some(text) if text.starts_with("service:") => remarks
                    .error(&node.at, "services cannot share a namespace; use a pod for these two"),
                Some("") | None => {}
                Some(text) => draft.parameter(option, text),
            }
        }
    }
    // As in Compose, the command is process 1. A service that version 0.4 has deployed keeps its init.
    let default_init = (draft.deployed().is_null() || draft.had_parameter("init")).then_some(false);
    fields
        .flag("init")
        .or(default_init)
        .into_iter()
        .for_each(|is_set| draft.parameter("init", is_set.to_string()));
    for (key, option) in [("read_only", "read-only"), ("tty", "tty")] {
        fields
            .flag(key)
            .filter(|is_set| *is_set)
            .into_iter()
            .for_each(|is_set| draft.parameter(option, is_set.to_string()));
    }
    if fields.flag("privileged") == Some(true) {
        draft.set("container/docker/privileged", json!(true));
    }
    for (key, option) in [("shm_size", "shm-size"), ("memswap_limit", "memory-swap")] {
        let size = fields.take(key).and_then(|node| {
            if node.as_text() == Some("-1") {
                Some("-1".to_owned())
            } else {
                Some(node.bytes(remarks)?.to_string())
            }
        });
        size.into_iter().for_each(|size| draft.parameter(option, size));
    }
    let mut logging = fields.inner("logging");
    logging.text("driver").into_iter().for_each(|driver| draft.parameter("log-driver", driver));
    let labels = fields.entries("labels");
    if let Some((_, node)) = labels.iter().find(|(name, _)| {
        ["traefik.", "HAPROXY_", "MESOFORM_"].iter().any(|it| name.starts_with(it))
    }) {
        remarks.warn(
            &node.at,
            "the cluster reads no labels of containers; set `host` and `labels` in `x-mesoform`",
        );
    }
    for (option, entries) in [
        ("label", labels),
        ("sysctl", fields.entries("sysctls")),
        ("storage-opt", fields.entries("storage_opt")),
        ("log-opt", logging.entries("options")),
    ] {
        entries.into_iter().for_each(|(name, node)| {
            draft.parameter(option, format!("{name}={}", node.as_text().unwrap_or_default()))
        });
    }
    for (name, node) in fields.entries("ulimits") {
        let limits = node
            .as_text()
            .map(str::to_owned)
            .or_else(|| Some(format!("{}:{}", node.text_at("soft")?, node.text_at("hard")?)));
        let limits =
            remarks.check(&node.at, limits.ok_or("must be a number, or have `soft` and `hard`"));
        limits.into_iter().for_each(|limits| draft.parameter("ulimit", format!("{name}={limits}")));
    }
    for node in fields.items("devices") {
        let mut parts =
            node.as_text().unwrap_or_default().split(':').filter(|part| !part.is_empty());
        let [source, target, permissions] =
            ["source", "target", "permissions"].map(|key| node.text_at(key).or(parts.next()));
        draft.parameter(
            "device",
            [source, target.or(source), permissions.or(Some("rwm"))]
                .map(Option::unwrap_or_default)
                .join(":"),
        );
    }
    extra_hosts(draft, fields);
    if let Some(node) = fields.take("stdin_open").filter(|node| node.flag(remarks) == Some(true)) {
        remarks.warn(
            &node.at,
            "has no effect: a container has no input; `mesoform app exec` opens a shell in it",
        );
    }
    fields.ignore(WITHOUT_EFFECT, "has no effect");
    fields.ignore("gpus", "has no effect: the service gets no GPU");
    for (key, cure) in [
        ("volumes_from", "name the volumes in both services"),
        (
            "use_api_socket",
            "the engine of one host knows only a part of the cluster; remove the service",
        ),
        ("provider", "run the provider's service yourself"),
        (
            "pre_start",
            "make it a service, and wait for it with `condition: service_completed_successfully`",
        ),
        ("post_start", "put the command into the entry point"),
        ("pre_stop", "let the entry point run the command at its stop signal"),
    ] {
        fields
            .take(key)
            .into_iter()
            .for_each(|node| remarks.error(&node.at, format!("is not supported; {cure}")));
    }
}

fn extra_hosts<'a>(draft: &mut Draft<'a>, fields: &mut Fields<'a>) {
    let (remarks, Some(node)) = (draft.context.remarks, fields.take("extra_hosts")) else { return };
    let mut pairs: Vec<_> = match &node.value {
        Value::Map(map) => map
            .iter()
            .flat_map(|(name, it)| {
                it.items().iter().filter_map(|it| Some((name.as_str(), it.text(remarks)?)))
            })
            .collect(),
        _ => node
            .items()
            .iter()
            .filter_map(|it| {
                remarks.check(
                    &it.at,
                    it.text(remarks)?
                        .split_once(['=', ':'])
                        .ok_or("must have the form NAME=ADDRESS"),
                )
            })
            .collect(),
    };
    pairs.sort_unstable();
    pairs.into_iter().for_each(|(name, address)| {
        draft.parameter("add-host", format!("{name}:{}", address.trim_matches(['[', ']'])))
    });
}
