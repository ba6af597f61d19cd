use crate::rootfs::OwnerIds;
use crate::{CertifiedKey, Host, Result};
use mesoform_plan::Step;
use std::path::Path;

/// Recovers from a crash during the replacement of a key and its certificate. If the key was
/// already replaced (`key_is_new`), installs the new certificate, too. Otherwise deletes the new
/// certificate.
pub fn finish_replacement(host: &mut Host, dir: &Path, role: &str, key_is_new: bool) -> Result<()> {
    let [_, certificate, staged_cert] = Step::certificate_paths(dir, role);
    match key_is_new {
        true => host.tree.rename(&staged_cert, &certificate),
        false => host.tree.remove(&staged_cert),
    }
}

/// Installs a new key and its certificate. Without `new_pair`, only corrects the owners and modes of
/// the existing files.
///
/// Two files cannot be replaced atomically. So the new certificate is written beside the old one
/// first, then the key is replaced, then the certificate. If a run ends in between, the file with
/// the new certificate still exists, and `mesoform_plan::changes` reports that a new key and
/// certificate are needed.
pub fn install(
    host: &mut Host,
    dir: &Path,
    role: &str,
    owner: OwnerIds,
    new_pair: Option<&CertifiedKey>,
) -> Result<()> {
    let [key, certificate, staged_cert] = Step::certificate_paths(dir, role);
    if let Some(pair) = new_pair {
        let old_hash = host.tree.sha256(&key).ok();
        host.tree.write(&staged_cert, pair.chain_pem.as_bytes(), 0o644, owner)?;
        let write_result = host.tree.write(&key, pair.key_pem.expose().as_bytes(), 0o600, owner);
        if write_result.is_err() && host.tree.sha256(&key).ok() == old_hash {
            // The old pair is still complete.
            drop(host.tree.remove(&staged_cert));
        }
        write_result?;
        return host.tree.rename(&staged_cert, &certificate);
    }
    host.tree.set_mode_and_owner(&key, 0o600, owner)?;
    host.tree.set_mode_and_owner(&certificate, 0o644, owner)
}
