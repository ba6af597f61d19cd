//! Checks certificate chains: the certificate of a host, followed by its issuers.

use crate::state::{StateDir, make_folder, write_file};
use crate::{ApplyError, CertifiedKey, Result};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use mesoform_identity::{Identity, inspect};
use mesoform_plan::{Plan, Step, sha256_hex};
use mesoform_settings::PkiPaths;

/// Refuses a chain that does not match the certificate step, or does not belong to the key.
pub fn check(state: &StateDir, plan: &Plan, step: usize, pair: &CertifiedKey) -> Result<()> {
    let refuse = |cause: String| ApplyError::InvalidChain { step, cause };
    let (Some(Step::Certificate { role, host, ca_fingerprint, .. }), Some(ca)) =
        (plan.steps.get(step), ca_of(plan, step))
    else {
        return Err(refuse("the plan does not contain its CA certificate".into()));
    };
    if fingerprint(ca).as_ref() != Some(ca_fingerprint) {
        return Err(refuse(
            "the CA certificate in the plan has another fingerprint than the step requires".into(),
        ));
    }
    let info = inspect(&pair.chain_pem, ca).map_err(|error| refuse(error.to_string()))?;
    let found = (info.cluster.as_str(), info.role.as_str(), info.host.as_str());
    if found != (plan.cluster.as_str(), role.as_str(), host.as_str()) {
        return Err(refuse(format!("it was issued for {}/{}/{}", found.0, found.1, found.2)));
    }
    check_key(state, ca, pair).map_err(|error| match error {
        // An IO error, for example a full disk, is a problem of the host and not of the chain.
        ApplyError::Io { .. } => error,
        _ => refuse(error.to_string()),
    })
}

/// Checks that key and certificate match by loading them as a service would, from a folder that only
/// root can read.
fn check_key(state: &StateDir, ca: &str, pair: &CertifiedKey) -> Result<()> {
    state.prepare()?;
    let folder = tempfile::Builder::new()
        .prefix(".pair-")
        .tempdir_in(state.runs_folder())
        .map_err(ApplyError::io("create", state.runs_folder()))?;
    make_folder(folder.path(), 0o700)?;
    let paths = PkiPaths::in_dir(folder.path(), "new");
    write_file(&paths.ca, ca, 0o600)?;
    write_file(&paths.cert, &pair.chain_pem, 0o600)?;
    write_file(&paths.key, pair.key_pem.expose(), 0o600)?;
    Ok(Identity::load(&paths).map(drop)?)
}

/// Returns the SHA-256 of the first certificate in DER encoding.
pub(crate) fn fingerprint(pem: &str) -> Option<String> {
    let (_, rest) = pem.split_once("-----BEGIN CERTIFICATE-----")?;
    let (body, _) = rest.split_once("-----END CERTIFICATE-----")?;
    let body: String = body.split_whitespace().collect();
    STANDARD.decode(body).ok().map(sha256_hex)
}

fn ca_of(plan: &Plan, step: usize) -> Option<&str> {
    let Step::Certificate { dir, .. } = plan.steps.get(step)? else { return None };
    let ca_path = dir.join("ca.crt");
    plan.steps.iter().find_map(|step| match step {
        Step::File { path, content, .. } if *path == ca_path => Some(content.as_str()),
        _ => None,
    })
}
