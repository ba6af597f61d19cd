//! Signs with the CA of a master, for operators without the key of the root CA. This gives no new
//! permissions: root on the master's host can do the same.

use crate::operator_dir::MasterFiles;
use crate::run::{HostRun, Run, RunError};
use crate::{HostPaths, Service};
use mesoform_identity::{Role, Secret};
use mesoform_settings::PkiPaths;
use std::path::Path;

/// Lets this run sign with the CA of a master, if certificates have to be signed and the key of the
/// root CA is missing. The key of the master's CA is kept in memory only.
///
/// # Errors
/// No master has a CA that can be used.
pub(super) async fn use_if_root_key_is_missing(run: &mut Run) -> Result<(), RunError> {
    let needed =
        run.hosts.iter().any(HostRun::needs_signature) || run.operator_dir.is_renewal_due();
    if run.operator_dir.authority.can_sign() || !needed {
        return Ok(());
    }
    let has_master = |host: &&HostRun| {
        host.failure.is_none() && host.spec.runs(Service::Master) && host.facts.cluster.is_some()
    };
    let mut cause = "and no master, whose CA could sign instead, can be reached".to_owned();
    for host in run.hosts.iter().filter(has_master) {
        let found = read_master_files(host).await;
        let with_master_ca = |found| {
            run.operator_dir.with_master_ca(&found).map_err(|e| RunError::Refused(e.to_string()))
        };
        match found.and_then(with_master_ca) {
            Ok(operator_dir) => {
                run.operator_dir = operator_dir;
                return Ok(());
            }
            Err(error) => cause = error.on_host(&host.spec.name).to_string(),
        }
    }
    Err(RunError::Refused(format!(
        "certificates have to be signed, but the key of the cluster's CA is not in {}; {cause}; \
         nothing was changed",
        run.operator_dir.dir.display()
    )))
}

/// Reads the root certificate and the master's CA (certificate and key) from a master's host.
/// Does not read the credentials of the HTTP APIs.
pub(super) async fn read_master_files(host: &HostRun) -> Result<MasterFiles, RunError> {
    let pki = PkiPaths::in_dir(&HostPaths::system().pki, Role::Issuer.as_str());
    Ok(MasterFiles {
        ca_pem: read_file(host, &pki.ca).await?,
        master_ca_pem: read_file(host, &pki.cert).await?,
        master_ca_key: Secret::new(read_file(host, &pki.key).await?),
        credentials: None,
        secrets_key: None,
    })
}

/// Reads a file of the master's host as root.
pub(super) async fn read_file(host: &HostRun, path: &Path) -> Result<String, RunError> {
    let command = format!("cat {}", path.display());
    let output = host.connection()?.exec_as_root(&command, b"").await?;
    if !output.exit.success() {
        let (name, stderr) = (&host.spec.name, output.stderr.trim().to_owned());
        return Err(RunError::Failed(format!(
            "{name}: a file of its master cannot be read: {stderr}"
        )));
    }
    String::from_utf8(output.stdout).map_err(|_| {
        RunError::Failed(format!("{}: {} is not a text file", host.spec.name, path.display()))
    })
}
