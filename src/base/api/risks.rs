//! The risks of a change: requests that somebody may mean, but that are usually accidents.
//!
//! To add a kind, name it here, report it where the change is planned, and list it in `docs/reference/risks.md`.

use serde::{Deserialize, Serialize};
use std::fmt;

names! {
    RiskKind {
        KillMigration = "kill-migration",
        BesideUnknownMigration = "beside-unknown-migration",
        RolledBackImage = "rolled-back-image",
        RegistryImage = "registry-image",
        NothingPushed = "nothing-pushed",
        RollbackPastSecret = "rollback-past-secret",
        RollbackPastJob = "rollback-past-job",
        EarlierSecret = "earlier-secret",
        SecondRollback = "second-rollback",
        JobOfOtherApp = "job-of-other-app",
        RunTwice = "run-twice",
        WipeCurrentCopy = "wipe-current-copy",
        EmptyVolumes = "empty-volumes",
        ShrunkenBackup = "shrunken-backup",
        ShorterRetention = "shorter-retention",
        OtherBackupKey = "other-backup-key",
        SecondWriter = "second-writer",
        DisableSafeguards = "disable-safeguards",
        TakeName = "take-name",
        UndoChange = "undo-change",
        DisableHttps = "disable-https",
        DisablePrivacy = "disable-privacy",
        DisableOverlay = "disable-overlay",
        DisableEncryption = "disable-encryption",
        SharedCredentials = "shared-credentials",
        RevokeAppToken = "revoke-app-token",
        FormerBackupKey = "former-backup-key",
        OtherOrigin = "other-origin",
        UnsetVariable = "unset-variable",
        SendWritable = "send-writable",
        LeaveData = "leave-data",
        ClosePorts = "close-ports",
        MissingFile = "missing-file",
        NewOverride = "new-override",
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Risk {
    /// The value of `allow` that accepts it, such as `kill-migration`. A newer cluster may have further kinds.
    pub kind: String,
    /// What would be lost.
    pub loss: String,
    pub safe_way: String,
}

impl Risk {
    pub fn new(kind: RiskKind, loss: impl Into<String>, safe_way: impl Into<String>) -> Self {
        Self { kind: kind.to_string(), loss: loss.into(), safe_way: safe_way.into() }
    }
}

impl fmt::Display for Risk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, loss, safe_way } = self;
        // Its safe way says when the option is right.
        if kind == RiskKind::RunTwice.as_str() {
            return write!(f, "{loss}. {safe_way}");
        }
        write!(f, "{loss}. {safe_way}, or accept this with --allow {kind}")
    }
}

/// The body of status 409 for a change whose risks were not allowed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenRisks {
    pub risks: Vec<Risk>,
    /// Whether the cluster has `mesoform_safeguards=yes`.
    pub safeguards: bool,
}

impl fmt::Display for OpenRisks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let risks = Vec::from_iter(self.risks.iter().map(Risk::to_string));
        write!(f, "nothing was changed, since {}", risks.join(". Also, "))
    }
}
