//! The parts of a plan that a new host gets when it joins the cluster.
//!
//! Such a host is set up by a boot document: its user data, such as a `#cloud-config`.

use crate::{Plan, PlanError, Secret, Step, paths};
use mesoform_identity::APP_SECRET;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// Prefix of placeholders for names and addresses that are not known when a document is rendered.
pub const PLACEHOLDER: &str = "mesoform-unknown";

/// The content of [`crate::paths::JOIN_FILE`], which a boot document writes: everything that a new
/// host needs to join its cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JoinConfig {
    /// Format of the plan.
    pub format: u32,
    /// Join token. It is valid for the new host, once, for a limited time.
    pub token: Secret,
    /// Servers that may accept the token (`https://host:port`), tried in this order. Stored as
    /// `places`.
    #[serde(rename = "places")]
    pub endpoints: Vec<String>,
    /// Whether the host sends its own name and address, since they were unknown when its document
    /// was rendered. Stored as `guest`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "guest")]
    pub sends_own_name: bool,
    /// Settings files that the document does not contain. The server that signs the certificates
    /// sends them. Stored as `settings`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "settings")]
    pub missing_settings: Vec<PathBuf>,
    /// The steps whose results must not be in a boot document (certificates, credentials), and the
    /// unit steps. After joining, the host records the fingerprints of the units' input files.
    pub plan: Plan,
}

impl JoinConfig {
    /// Selects the steps of `plan` that a host completes by joining. With `servers_send_settings`,
    /// or if the host's name is a placeholder, the boot document has no settings files, and the
    /// server sends them. The CA certificate is left out, since the host has it already.
    pub fn new(
        plan: &Plan,
        servers_send_settings: bool,
        token: Secret,
        endpoints: Vec<String>,
    ) -> Self {
        let sends_own_name = has_placeholder(&plan.host);
        let mut plan = plan.join_part();
        let mut missing_settings = Vec::new();
        plan.steps.retain(|step| match step {
            Step::File { path, .. } => {
                missing_settings.push(path.clone());
                false
            }
            _ => true,
        });
        if !sends_own_name && !servers_send_settings {
            missing_settings.clear();
        }
        let plan = Plan::new(plan.cluster, plan.host, plan.steps);
        Self { format: plan.format, token, endpoints, sends_own_name, missing_settings, plan }
    }

    /// Parses and validates the file.
    ///
    /// # Errors
    /// The JSON is not valid, or its format is newer than this version supports.
    pub fn parse(json: &str) -> Result<Self, PlanError> {
        crate::plan::parse_known_format(json)
    }

    /// Returns one line of JSON.
    ///
    /// # Errors
    /// A path is not UTF-8.
    pub fn to_json(&self) -> Result<String, PlanError> {
        let json = serde_json::to_string(self);
        json.map(|json| json + "\n").map_err(|e| PlanError::InvalidJson { cause: e.to_string() })
    }
}

impl Plan {
    /// Returns the steps that a host may receive when it joins: certificates, credentials, settings
    /// of the cluster, and units.
    #[must_use]
    pub fn join_part(&self) -> Self {
        let is_allowed = |step: &&Step| match step {
            Step::Certificate { .. } | Step::Unit { .. } => true,
            Step::Credential { name, .. } => !name.starts_with(APP_SECRET),
            Step::File { path, .. } => is_setting(path),
            _ => false,
        };
        let steps = self.steps.iter().filter(is_allowed).cloned().collect();
        Self::new(&self.cluster, &self.host, steps)
    }

    /// Parses a plan that a server has sent to a joining host, and keeps only the steps that
    /// [`Plan::join_part`] allows.
    ///
    /// # Errors
    /// The JSON is not valid, or its format is newer than this version supports.
    pub fn parse_join_part(json: &str) -> Result<Self, PlanError> {
        crate::plan::parse_known_format(json).map(|plan: Self| plan.join_part())
    }
}

/// Whether the path is a settings file: any file directly in `/etc/mesoform` except `cluster`.
/// Settings are the only files whose content may depend on the other hosts of the cluster.
fn is_setting(path: &Path) -> bool {
    let cluster_file = Path::new(paths::CLUSTER_FILE);
    path.parent() == cluster_file.parent() && path != cluster_file
}

/// Whether a string contains a placeholder for a name or an address.
pub fn has_placeholder(text: &str) -> bool {
    text.contains(PLACEHOLDER)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Ownership;

    fn file(path: &str) -> Step {
        let ownership = Ownership::root(0o600);
        Step::File { path: path.into(), ownership, content: "x".into() }
    }

    fn steps() -> [Step; 5] {
        let unit = Step::Unit { name: "a.service".into(), enabled: true, inputs: Vec::new() };
        let credential = Step::Credential {
            path: "/etc/c".into(),
            ownership: Ownership::root(0o600),
            name: "credentials".into(),
            sha256: "00".repeat(32),
        };
        let files = ["/etc/mesoform/master.yml", "/etc/mesoform/pki/ca.crt", "/etc/f"];
        let [settings, ca, other] = files.map(file);
        [ca, credential, settings, unit, other]
    }

    const SERVERS_SEND_SETTINGS: bool = true;
    const DOCUMENT_HAS_SETTINGS: bool = false;

    fn join_config(host: &str, servers_send_settings: bool) -> JoinConfig {
        let plan = Plan::new("c", host, steps().into());
        JoinConfig::new(&plan, servers_send_settings, Secret::new("t"), vec!["https://h".into()])
    }

    #[test]
    fn join_config_contains_only_the_steps_that_the_boot_document_lacks() {
        let config = join_config("h", DOCUMENT_HAS_SETTINGS);
        let [_, credential, settings, unit, _] = steps();
        assert_eq!(config.plan.steps, [credential.clone(), unit.clone()]);
        assert!(!config.sends_own_name && config.missing_settings.is_empty());
        let json = config.to_json().unwrap();
        assert_eq!(JoinConfig::parse(&json).unwrap(), config);
        assert!(!format!("{config:?}").contains("\"t\""));
        let newer = json.replacen("\"format\":1", "\"format\":99", 1);
        assert!(matches!(JoinConfig::parse(&newer), Err(PlanError::Format { found: 99, .. })));

        // The server sends the settings if requested, and always to a host whose name was unknown.
        for (other, sends_own_name) in [
            (join_config("h", SERVERS_SEND_SETTINGS), false),
            (join_config("mesoform-unknown-1", DOCUMENT_HAS_SETTINGS), true),
        ] {
            assert_eq!(
                (other.sends_own_name, &other.plan.steps),
                (sends_own_name, &config.plan.steps)
            );
            assert_eq!(other.missing_settings, [PathBuf::from("/etc/mesoform/master.yml")]);
        }
        let sent = Plan::new("c", "h", steps().into()).to_json().unwrap();
        let sent = Plan::parse_join_part(&sent).unwrap();
        assert_eq!(sent.steps, [credential, settings, unit]);
    }
}
