//! Notices a cluster that has come up empty in place of one with apps, as after Terraform has replaced its only master.
//!
//! The new hosts cannot know that. So the operator's folder has the framework id under which the cluster had apps. A restore
//! brings that id back.

use super::api::ApiClient;
use crate::cli::ApiOptions;
use mesoform_cluster::{Health, HealthProblem};
use std::path::Path;
use std::time::Duration;

const FILE: &str = "framework-with-apps";
const TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the problem, or brings the folder up to date.
pub fn check(folder: &Path, health: &Health) -> Option<HealthProblem> {
    let (framework, apps) = health.stored_apps.as_ref()?;
    if *apps > 0 {
        remember(folder, framework);
        return None;
    }
    if std::fs::read_to_string(folder.join(FILE)).ok()? == *framework {
        // Somebody has removed the apps.
        forget(folder);
        return None;
    }
    let problem = HealthProblem::new(
        "this cluster had apps, but its masters have started again without their data",
        "`mesoform restore BACKUP --overwrite` brings the apps back; without a backup, deploy them again",
    );
    Some(HealthProblem { permanent: true, ..problem })
}

pub async fn remember_deployment(options: &ApiOptions) {
    let ask = async {
        let client = ApiClient::new(options).await.ok()?;
        let folder = client.state_folder().filter(|folder| !folder.join(FILE).exists())?;
        let info: serde_json::Value = client.get("/v2/info").await.ok()?;
        remember(folder, info["frameworkId"].as_str()?);
        Some(())
    };
    let _ = tokio::time::timeout(TIMEOUT, ask).await;
}

/// For an operator who has chosen an empty cluster.
pub fn forget(folder: &Path) {
    let _ = std::fs::remove_file(folder.join(FILE));
}

fn remember(folder: &Path, framework: &str) {
    if !std::fs::read_to_string(folder.join(FILE)).is_ok_and(|known| known == framework) {
        // A pipeline may have a folder that it can only read.
        let _ = mesoform_identity::write_public(&folder.join(FILE), framework.as_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_empty_cluster_with_another_framework_has_lost_its_apps() {
        let folder = tempfile::tempdir().unwrap();
        let is_lost = |framework: &str, apps| {
            let health =
                Health { stored_apps: Some((framework.to_owned(), apps)), ..Health::default() };
            check(folder.path(), &health).is_some()
        };
        assert!(!is_lost("first", 0) && !is_lost("first", 2));
        assert!(is_lost("second", 0) && is_lost("second", 0));
        assert!(!is_lost("first", 2), "after a restore");
        assert!(!is_lost("first", 0) && !is_lost("third", 0), "after the removal of all apps");
    }
}
