use crate::render::{Style, printable};
use mesoform_cluster::{Auth, ClusterSpec, EtcdSpec, RunSummary};
use mesoform_settings::Scheme;

const NO_AUTHENTICATION: &str = "warning: the HTTP APIs need no authentication (mesoform_auth=none): everybody \
    with network access can run programs on the hosts";
const NO_ENCRYPTION: &str = "warning: the HTTP APIs are not encrypted (mesoform_http=plain): passwords \
    and data can be read on the network";
const TASKS_AS_ROOT: &str = "warning: tasks run as root (mesoform_task_user=root): each task has full \
    control of its host, and can read the keys of the cluster";

const UNFINISHED_ROTATION: &str =
    "warning: `mesoform rotate` has not finished, so the old keys may still work; run it again";
const INSECURE_ETCD: &str = "warning: the connection to the external etcd uses no TLS or no client \
    certificate (mesoform_quorum_insecure): everybody with access to it can control the cluster";

/// The warnings about the cluster's insecure settings.
pub fn of(spec: &ClusterSpec) -> Vec<&'static str> {
    let options = &spec.options;
    let insecure_settings = [
        (options.auth == Auth::None, NO_AUTHENTICATION),
        (options.scheme == Scheme::Http, NO_ENCRYPTION),
        (options.task_user == "root", TASKS_AS_ROOT),
        (mesoform_cluster::Rotation::is_unfinished(&spec.state_dir), UNFINISHED_ROTATION),
        (spec.etcd.as_ref().is_some_and(EtcdSpec::lacks_client_certificate), INSECURE_ETCD),
    ];
    insecure_settings
        .into_iter()
        .filter(|(applies, _)| *applies)
        .map(|(_, message)| message)
        .collect()
}

/// Warnings and notes about the cluster's health at the end of a run, one per line.
pub fn of_health(summary: &RunSummary, style: Style) -> String {
    let warnings = summary.health.iter().flat_map(|health| &health.warnings);
    let line = |message: String| format!("{}\n", style.bad(&format!("warning: {message}")));
    let notes = summary.health.iter().flat_map(|health| &health.notes).map(|it| format!("{it}\n"));
    warnings.map(|warning| line(printable(&warning.to_string()))).chain(notes).collect()
}

/// mesoform has not written these files, so it leaves the rules of git to the operator.
pub fn of_secrets_in_git(spec: &ClusterSpec) -> Option<String> {
    let folder = spec.secrets.as_ref()?;
    let git = std::process::Command::new("git")
        .args(["ls-files", "--others", "--exclude-standard"])
        .current_dir(&folder.path)
        .output()
        .ok()?;
    let is_visible =
        String::from_utf8_lossy(&git.stdout).lines().any(|name| folder.files.contains_key(name));
    is_visible.then(|| {
        format!(
            "`git add` would take the secrets in {}; add that folder to .gitignore",
            folder.path.display()
        )
    })
}
