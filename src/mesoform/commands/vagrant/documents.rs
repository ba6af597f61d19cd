//! Boot documents (user data) that set up new virtual machines.

use anyhow::{Context as _, bail};
use mesoform_cloudinit::MAX_DOCUMENT_SIZE;
use mesoform_machines::Folder;
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;

/// Timeout for `mesoform render`, which usually takes less than a second.
const RENDER_TIMEOUT: Duration = Duration::from_secs(60);

/// Writes boot documents for new machines, and a symlink to the binary that applies them. The
/// Vagrantfile uses the documents and the symlink.
pub async fn write(folder: &Folder, binary: &Path) -> anyhow::Result<()> {
    let documents = folder.path().join("documents");
    render(folder, &documents, binary).await?;
    link(binary, &documents.join("mesoform"))
}

/// Runs `mesoform render` as a separate process and hides its notices, which are for production machines.
async fn render(folder: &Folder, documents: &Path, binary: &Path) -> anyhow::Result<()> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["render", "--cloud-config", "--no-token", "--inventory"]);
    command.arg(folder.inventory()).arg("--output-dir").arg(documents).arg("--binary").arg(binary);
    // The machines have the architecture of this computer.
    command.arg("--extra-vars").arg(format!("mesoform_arch={}", std::env::consts::ARCH));
    // No cloud provider limits the size of these documents, so only the limit of `mesoform apply`
    // is relevant.
    command.arg("--limit-bytes").arg(MAX_DOCUMENT_SIZE.to_string());
    command.kill_on_drop(true);
    let output = tokio::time::timeout(RENDER_TIMEOUT, command.output()).await;
    let output = output.context("`mesoform render` has not ended within a minute")??;
    if !output.status.success() {
        bail!("{}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}

fn link(binary: &Path, link: &Path) -> anyhow::Result<()> {
    let binary = std::path::absolute(binary)?;
    let _ = std::fs::remove_file(link);
    std::os::unix::fs::symlink(binary, link).with_context(|| link.display().to_string())
}
