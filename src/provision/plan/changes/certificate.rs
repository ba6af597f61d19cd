//! Compares steps for certificates with the [`ExpectedState`], and updates it.

use super::files::ownership_differences;
use super::{Difference, ExpectedState};
use crate::{ChangeKind, FileKind, PathState, ResourceKind, Step};
use jiff::{SignedDuration, Timestamp};
use mesoform_identity::{CertInfo, inspect};
use std::collections::BTreeSet;
use std::path::Path;

/// Permission bits.
const KEY_MODE: u32 = 0o600;
const CERTIFICATE_MODE: u32 = 0o644;

impl ExpectedState<'_> {
    /// Compares a certificate and its key, which are always replaced together.
    pub(super) fn apply_certificate(
        &mut self,
        step: &Step,
        dir: &Path,
        role: &str,
    ) -> Vec<Difference> {
        let Step::Certificate { owner, .. } = step else { return Vec::new() };
        let [key, certificate, renewal_marker] = Step::certificate_paths(dir, role);
        let is_new = !self.host.paths.contains_key(&certificate);
        let difference =
            |kind| Difference::new(kind, ResourceKind::Certificate, certificate.display());
        let replacement = self.replacement_reasons(step, [&key, &certificate, &renewal_marker]);
        let change = if !replacement.is_empty() {
            let change = if is_new {
                difference(ChangeKind::Create)
            } else {
                difference(ChangeKind::Renew).with_reasons(replacement)
            };
            self.host.paths.remove(&renewal_marker);
            // The content of the new certificate is not known yet, so every unit that reads it
            // restarts.
            self.put_file(&certificate, owner, CERTIFICATE_MODE);
            change
        } else {
            let reasons = self.ownership_reasons(&key, &certificate, owner);
            if reasons.is_empty() {
                return Vec::new();
            }
            difference(ChangeKind::Update).with_reasons(reasons)
        };
        self.put_file(&key, owner, KEY_MODE);
        vec![change]
    }

    /// Adds a file with unknown content to the expected state.
    fn put_file(&mut self, path: &Path, owner: &str, mode: u32) {
        let user = owner.to_owned();
        let state = PathState {
            kind: FileKind::File,
            group: user.clone(),
            user,
            mode,
            sha256: None,
            target: None,
            text: None,
        };
        self.host.paths.insert(path.to_owned(), state);
    }

    /// Reasons to replace the key and the certificate; empty if both can stay.
    fn replacement_reasons(
        &self,
        step: &Step,
        [key, certificate, renewal_marker]: [&Path; 3],
    ) -> Vec<String> {
        let is_file = |path| self.host.paths.get(path).is_some_and(|s| s.kind == FileKind::File);
        if !is_file(key) {
            return vec!["the key is missing".to_owned()];
        }
        if self.host.paths.contains_key(renewal_marker) {
            return vec!["an earlier renewal was interrupted".to_owned()];
        }
        let Some(pem) = self.host.certificates.get(certificate) else {
            return vec!["the certificate is missing".to_owned()];
        };
        let Some(ca) = self.ca(step) else { return vec!["its CA is unknown".to_owned()] };
        match inspect(pem, ca) {
            Err(error) => vec![error.to_string()],
            Ok(info) => mismatches(step, &self.plan.cluster, &info, self.now),
        }
    }

    /// The content of the `ca.crt` file step in the same plan.
    fn ca(&self, wanted: &Step) -> Option<&str> {
        let Step::Certificate { dir, .. } = wanted else { return None };
        let ca_path = dir.join("ca.crt");
        self.plan.steps.iter().find_map(|step| match step {
            Step::File { path, content, .. } if *path == ca_path => Some(content.as_str()),
            _ => None,
        })
    }

    fn ownership_reasons(&self, key: &Path, certificate: &Path, owner: &str) -> Vec<String> {
        let any_group = "";
        let mut reasons = Vec::new();
        for (path, mode) in [(key, KEY_MODE), (certificate, CERTIFICATE_MODE)] {
            if let Some(state) = self.host.paths.get(path) {
                reasons.extend(ownership_differences(state, owner, any_group, mode));
            }
        }
        reasons
    }
}

/// Differences between a certificate and its step.
fn mismatches(step: &Step, cluster: &str, info: &CertInfo, now: Timestamp) -> Vec<String> {
    let Step::Certificate { role, host, dns, ips, renew_before_s, .. } = step else {
        return Vec::new();
    };
    let mut reasons = Vec::new();
    let issued_for = [info.cluster.as_str(), info.role.as_str(), info.host.as_str()];
    if issued_for != [cluster, role.as_str(), host.as_str()] {
        reasons.push(format!("it was issued for {}", issued_for.join("/")));
    }
    let set = |names: &[String]| names.iter().cloned().collect::<BTreeSet<_>>();
    let addresses: BTreeSet<_> = ips.iter().collect();
    if set(&info.dns) != set(dns) || info.ips.iter().collect::<BTreeSet<_>>() != addresses {
        reasons.push("its names or addresses differ".to_owned());
    }
    let renewal_period =
        SignedDuration::from_secs(i64::try_from(*renew_before_s).unwrap_or(i64::MAX));
    if info.not_after.duration_since(now) <= renewal_period {
        reasons.push(format!("it expires on {}", info.not_after.strftime("%Y-%m-%d")));
    }
    reasons
}
