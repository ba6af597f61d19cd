//! SSH keys: one for the operator, and a host key for each machine.

use super::SSH_KEYGEN;
use crate::MachineError;
use crate::program::run;
use std::fs;
use std::path::Path;

/// The file with the operator's private key.
pub(super) const PRIVATE_KEY: &str = "id_ed25519";

pub(super) struct Keys {
    /// The operator's public key, which all machines accept for root.
    pub public: String,
}

impl Keys {
    /// Reads the operator's key, or generates it.
    pub async fn load_or_generate(dir: &Path) -> Result<Self, MachineError> {
        let file = dir.join(PRIVATE_KEY);
        let public = file.with_extension("pub");
        if !public.exists() {
            generate(&file, "mesoform vagrant").await?;
        }
        let text = fs::read_to_string(&public).map_err(MachineError::file(public))?;
        Ok(Self { public: text })
    }
}

/// Replaces the host keys of the machine `name`, whose disk is in `dir/root`. A copy of the public key in `dir` also
/// marks the disk as complete.
pub(super) async fn generate_host_key(dir: &Path, name: &str) -> Result<(), MachineError> {
    let ssh = dir.join("root/etc/ssh");
    for entry in fs::read_dir(&ssh).map_err(MachineError::file(&ssh))?.flatten() {
        if entry.file_name().to_string_lossy().starts_with("ssh_host_") {
            fs::remove_file(entry.path()).map_err(MachineError::file(entry.path()))?;
        }
    }
    let file = ssh.join("ssh_host_ed25519_key");
    generate(&file, name).await?;
    let copy = dir.join("ssh_host_ed25519_key.pub");
    fs::copy(file.with_extension("pub"), &copy).map(drop).map_err(MachineError::file(copy))
}

async fn generate(file: &Path, comment: &str) -> Result<(), MachineError> {
    // ssh-keygen asks before it replaces a file.
    let _ = fs::remove_file(file);
    let mut command = SSH_KEYGEN.command();
    command.args(["-q", "-t", "ed25519", "-N", "", "-C", comment, "-f"]).arg(file);
    run(&mut command).await.map(drop)
}
