//! Reads the public SSH keys for new machines.

use super::variables::Variables;
use mesoform_cluster::{SpecError, resolve_path};
use mesoform_inventory::Origin;
use mesoform_transport::TargetOptions;
use russh::keys::PublicKey;
use std::path::Path;

const NAME: &str = "mesoform_authorized_keys";
const PRIVATE_KEY_VARIABLES: [&str; 2] =
    ["ansible_ssh_private_key_file", "ansible_private_key_file"];

/// Reads the files of `mesoform_authorized_keys`, or else the public key beside the inventory's private key.
pub(super) fn read(variables: &mut Variables<'_>, connection: &TargetOptions) -> Vec<String> {
    let files = variables.list(NAME);
    let folder = variables.folder;
    let origin = |names: &[&str]| {
        let var = names.iter().find_map(|name| variables.host.var(name));
        var.map_or(variables.host.origin(), |var| &var.origin).clone()
    };
    if !files.is_empty() {
        let origin = origin(&[NAME]);
        let files = files.into_iter().map(|file| resolve_path(&file, folder));
        return files.flat_map(|file| keys(&file, &origin, variables.errors)).collect();
    }
    if let Some(key) = connection.key_file() {
        let mut public = key.into_os_string();
        public.push(".pub");
        let origin = origin(&PRIVATE_KEY_VARIABLES);
        return keys(Path::new(&public), &origin, variables.errors);
    }
    let origin = origin(&["mesoform_provider"]);
    let cause = "there is no public key for the new machines".to_owned();
    let remedy = format!(
        "set {NAME} to a file with public keys, or {} to your private key",
        PRIVATE_KEY_VARIABLES[0]
    );
    variables.errors.push(SpecError { origin, cause, remedy });
    Vec::new()
}

fn keys(file: &Path, origin: &Origin, errors: &mut Vec<SpecError>) -> Vec<String> {
    let mut add_error = |cause: String| {
        let (origin, cause) = (origin.clone(), format!("{}: {cause}", file.display()));
        let remedy = "name a file with public keys; `ssh-keygen -y -f KEY > KEY.pub` writes that of a private key";
        errors.push(SpecError { origin, cause, remedy: remedy.to_owned() });
    };
    let text = match std::fs::read_to_string(file) {
        Ok(text) => text,
        Err(error) => {
            add_error(error.to_string());
            return Vec::new();
        }
    };
    let lines =
        text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let keys: Vec<String> = lines.map(str::to_owned).collect();
    if keys.is_empty() || keys.iter().any(|key| PublicKey::from_openssh(key).is_err()) {
        add_error("it is not a list of public keys".to_owned());
    }
    keys
}
