//! The settings of a run, as texts that can be compared. Files and secrets appear only as digests.

use crate::spec::shared::{Variables, is_path};
use crate::{Auth, ClusterSpec, OperatorDir};
use mesoform_plan::sha256_hex;
use std::collections::BTreeMap;
use std::path::Path;

/// By a name for messages, such as `mesoform_domain` or `mesoform_mem of h1`.
pub(crate) type Values = BTreeMap<String, String>;

const DIGEST: &str = "digest:";
const SECRET: &str = "the secret ";
const VERSION: &str = "the version of mesoform";

pub(crate) fn current_values(spec: &ClusterSpec, operator_dir: &OperatorDir) -> Values {
    let mut values = Values::from_iter(compared(&spec.shared.variables));
    values.insert(VERSION.to_owned(), env!("CARGO_PKG_VERSION").to_owned());
    for (host, shared) in spec.hosts.iter().zip(&spec.shared.hosts) {
        values.extend(
            compared(&shared.variables)
                .map(|(name, value)| (format!("{name} of {}", host.name), value)),
        );
        values.insert(
            format!("the host {}", host.name),
            format!("{} at {}", shared.groups.join("+"), host.address),
        );
    }
    // Without the key, which only operators and schedulers have, a digest does not help to guess a secret.
    let Some(key) = operator_dir.secrets_key() else { return values };
    for (name, content) in contents(spec, operator_dir) {
        let digest = sha256_hex([key.expose(), &name, &content].join("\0"));
        values.insert(name, DIGEST.chars().chain(digest.chars().take(16)).collect());
    }
    values
}

/// Logins and paths may differ between operators.
fn compared(variables: &Variables) -> impl Iterator<Item = (String, String)> {
    let own = variables.iter().filter(|(name, _)| !name.starts_with("ansible_"));
    own.map(|(name, value)| {
        (
            name.clone(),
            value.clone().filter(|_| !is_path(name)).unwrap_or_else(|| DIGEST.to_owned()),
        )
    })
}

fn contents(spec: &ClusterSpec, operator_dir: &OperatorDir) -> Vec<(String, String)> {
    let tls = spec.options.balancer.tls.as_ref();
    let of_cluster = [
        (
            "the admin password",
            (spec.options.auth == Auth::Basic).then(|| operator_dir.credential.line()),
        ),
        (
            "mesoform_balancer_certificates",
            tls.and_then(|it| Some(it.bundle.as_ref()?.expose().to_owned())),
        ),
        (
            "mesoform_registry_config",
            spec.registry_config.as_ref().map(|it| it.content.expose().to_owned()),
        ),
        (
            "mesoform_libmesos_credentials",
            spec.frameworks.credentials.as_ref().map(|(_, it)| it.expose().to_owned()),
        ),
        ("mesoform_templates", spec.templates.as_deref().map(templates)),
    ];
    let mut all = Vec::from_iter(
        of_cluster.into_iter().filter_map(|(name, content)| Some((name.to_owned(), content?))),
    );
    let secrets = spec.secrets.iter().flat_map(|folder| &folder.files);
    all.extend(secrets.map(|(name, value)| (format!("{SECRET}{name}"), value.expose().to_owned())));
    for host in spec.hosts.iter().filter(|host| !host.has_joined) {
        let files = String::from_iter(host.extras.files.iter().flat_map(serde_json::to_string));
        let units = String::from_iter(
            host.extras.units.iter().map(|it| format!("{} {} {}", it.name, it.enabled, it.content)),
        );
        let extras = [("files", files), ("units", units)]
            .into_iter()
            .filter(|(_, content)| !content.is_empty());
        all.extend(
            extras.map(|(kind, content)| {
                (format!("mesoform_extra_{kind} of {}", host.name), content)
            }),
        );
    }
    all
}

fn templates(folder: &Path) -> String {
    let entries = ["etc", "units"]
        .into_iter()
        .flat_map(|kind| std::fs::read_dir(folder.join(kind)))
        .flatten()
        .flatten();
    let visible = entries.filter(|it| !it.file_name().to_string_lossy().starts_with('.'));
    let mut files = Vec::from_iter(visible.flat_map(|it| std::fs::read_to_string(it.path())));
    files.sort();
    files.concat()
}

/// `up` does not delete the files of secrets.
pub(super) fn is_kept_if_omitted(name: &str) -> bool {
    name.starts_with(SECRET)
}

pub(super) fn shown(name: &str, stored: Option<&str>, wanted: Option<&str>) -> String {
    match (stored, wanted) {
        (_, None) => format!("{name} is missing here"),
        (None, _) => format!("{name} was removed"),
        (Some(stored), _) if stored.starts_with(DIGEST) => format!("{name} is older here"),
        (Some(stored), Some(wanted)) => format!("{name} would go from {stored} back to {wanted}"),
    }
}
