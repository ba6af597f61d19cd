use crate::Diff;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The kind of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ChangeKind {
    Create,
    Update,
    Remove,
    /// Replace a certificate and its key.
    Renew,
    Enable,
    Disable,
    /// Start a unit. The operator's machine requests this with [`crate::Request::Start`]. The job
    /// that applies the plan on the host starts no unit except the container engine.
    Start,
    /// Restart a unit. Requested in the same way as `Start`.
    Restart,
    Install,
    Run,
}

impl ChangeKind {
    /// Whether [`crate::Request::Start`] makes this change, and not the job that applies the plan.
    pub fn is_start(self) -> bool {
        matches!(self, Self::Start | Self::Restart)
    }

    /// The name in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Update => "update",
            Self::Remove => "remove",
            Self::Renew => "renew",
            Self::Enable => "enable",
            Self::Disable => "disable",
            Self::Start => "start",
            Self::Restart => "restart",
            Self::Install => "install",
            Self::Run => "run",
        }
    }
}

/// The kind of resource that a change affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ResourceKind {
    User,
    Directory,
    File,
    Link,
    Binary,
    Certificate,
    Credential,
    Unit,
    /// Anything at a path that should not exist.
    Path,
    Package,
    // The kinds from here on occur only in `#cloud-config` documents.
    Command,
    FileSystem,
    Group,
    Hostname,
    Locale,
    Partition,
    Password,
}

impl ResourceKind {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Directory => "directory",
            Self::File => "file",
            Self::Link => "link",
            Self::Binary => "binary",
            Self::Certificate => "certificate",
            Self::Credential => "credential",
            Self::Unit => "unit",
            Self::Path => "path",
            Self::Package => "package",
            Self::Command => "command",
            Self::FileSystem => "file-system",
            Self::Group => "group",
            Self::Hostname => "hostname",
            Self::Locale => "locale",
            Self::Partition => "partition",
            Self::Password => "password",
        }
    }
}

/// One change that `up` makes to a host, so that the host matches its plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Index of the step in the plan, from 0.
    pub step: usize,
    /// Serialized as `what`.
    #[serde(rename = "what")]
    pub kind: ChangeKind,
    /// Serialized as `thing`.
    #[serde(rename = "thing")]
    pub resource: ResourceKind,
    /// A path, a unit name or a user name.
    pub subject: String,
    /// Human-readable reasons, for example `mode 0644 → 0640` or `content`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<String>,
    /// Set for files with known old content, never for secrets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diff: Option<Diff>,
}

/// The entry in [`Change::reasons`] that means that a file's content changes.
pub(crate) const CONTENT: &str = "content";

/// Same as [`Change::changes_content`], for a change with this kind and these reasons.
pub(crate) fn changes_content(kind: ChangeKind, reasons: &[String]) -> bool {
    kind == ChangeKind::Create || reasons.iter().any(|reason| reason == CONTENT)
}

impl Change {
    /// Whether the change creates a resource or replaces its content, not only its mode or owner.
    pub fn changes_content(&self) -> bool {
        changes_content(self.kind, &self.reasons)
    }

    pub fn unified_diff(&self) -> Option<String> {
        self.diff.as_ref().map(|diff| diff.unified(&self.subject))
    }

    /// Returns a copy without the diff, for journals and events.
    pub fn without_diff(&self) -> Self {
        Self { diff: None, ..self.clone() }
    }

    /// The object for `--output json`, with the diff as unified text.
    pub fn to_json(&self) -> serde_json::Value {
        let mut value = serde_json::json!({
            "step": self.step,
            "what": self.kind.as_str(),
            "thing": self.resource.as_str(),
            "subject": self.subject,
            "reasons": self.reasons,
        });
        if let Some(diff) = self.unified_diff() {
            value["diff"] = diff.into();
        }
        value
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.kind.as_str(), self.resource.as_str(), self.subject)?;
        if !self.reasons.is_empty() {
            write!(f, " ({})", self.reasons.join(", "))?;
        }
        Ok(())
    }
}
