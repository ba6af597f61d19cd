//! Renews the certificates of this host, without a session of the operator.

#[cfg(test)]
mod tests;

use crate::local::create_signing_requests;
use crate::plan_changes::make_changes;
use crate::session::{HeldLock, chains};
use crate::single_change::certificate;
use crate::state::{StateDir, write_file};
use crate::{ApplyError, CertifiedKey, Host, Machine, PlanSecrets, Result};
use jiff::Timestamp;
use mesoform_identity::{CertInfo, Identity, Role, inspect, is_renewal_due, renewal_time};
use mesoform_plan::{
    Change, ChangeKind, HostState, Outcome, Ownership, PathDetail, Plan, SigningRequest,
    StateQuery, Step, changes, state_query,
};
use mesoform_settings::PkiPaths;
use std::path::{Path, PathBuf};

/// `renew_before_s` of a step that always replaces its certificate. It exceeds the lifetime of any
/// certificate.
const ALWAYS_RENEW_S: u64 = 100 * 365 * 24 * 3600;

/// The owner name in the host's lock during a renewal.
const OWNER: &str = "the renewal of certificates";

/// Result for one certificate that was due.
#[derive(Debug)]
pub struct RenewedCertificate {
    pub role: Role,
    /// When the new certificate expires.
    pub result: Result<Timestamp>,
}

/// Result for all certificates of a host.
#[derive(Debug, Default)]
pub struct RenewalResult {
    /// The certificates that were due, including those that could not be renewed.
    pub renewed: Vec<RenewedCertificate>,
    /// The earliest renewal time among the certificates that were not due.
    pub next: Option<(Timestamp, Role)>,
}

/// State of one certificate.
enum CertificateState {
    Missing,
    /// The certificate is not due for renewal until this time.
    DueAt(Timestamp),
    /// The certificate was renewed. The new one expires at this time.
    Renewed(Timestamp),
}

/// Renews the certificates in one folder of a host.
pub struct CertificateRenewal<'a> {
    host: Host,
    state: StateDir,
    cluster: &'a str,
    /// The folder with the certificates.
    pki: &'a Path,
}

impl<'a> CertificateRenewal<'a> {
    /// The certificates of this machine.
    ///
    /// # Errors
    /// `/` cannot be opened.
    pub fn of_this_machine(cluster: &'a str, pki: &'a Path) -> Result<Self> {
        Ok(Self {
            host: Host::of_this_machine()?,
            state: StateDir::new(Path::new("/")),
            cluster,
            pki,
        })
    }

    #[cfg(test)]
    fn on_host(host: Host, state: StateDir, cluster: &'a str, pki: &'a Path) -> Self {
        Self { host, state, cluster, pki }
    }

    /// Renews each certificate that is due at `now`. `sign` gets a signing request and the files
    /// that authenticate the host, and returns the certificate chain in PEM format.
    pub fn renew<E: std::fmt::Display>(
        &mut self,
        now: Timestamp,
        mut sign: impl FnMut(&SigningRequest, &PkiPaths) -> std::result::Result<String, E>,
    ) -> RenewalResult {
        let mut result = RenewalResult::default();
        for role in Role::RENEWABLE {
            match self.renew_one(role, now, &mut sign) {
                Ok(CertificateState::Missing) => {}
                Ok(CertificateState::DueAt(due)) => {
                    let next = (due, role);
                    result.next = Some(result.next.map_or(next, |first| first.min(next)));
                }
                Ok(CertificateState::Renewed(expires_at)) => {
                    result.renewed.push(RenewedCertificate { role, result: Ok(expires_at) })
                }
                Err(error) => result.renewed.push(RenewedCertificate { role, result: Err(error) }),
            }
        }
        result
    }

    fn renew_one<E: std::fmt::Display>(
        &mut self,
        role: Role,
        now: Timestamp,
        sign: &mut impl FnMut(&SigningRequest, &PkiPaths) -> std::result::Result<String, E>,
    ) -> Result<CertificateState> {
        let observed = self.host.observe(&self.query(role))?;
        let Some(installed) = self.installed(role, &observed)? else {
            return Ok(CertificateState::Missing);
        };
        if let Some(key_is_new) = installed.interrupted {
            let (pki, name) = (self.pki, role.as_str());
            self.change_locked(role, &observed, |host| {
                certificate::finish_replacement(host, pki, name, key_is_new)
            })?;
            return self.renew_one(role, now, sign);
        }
        if !is_renewal_due(&installed.info, now) {
            return Ok(CertificateState::DueAt(renewal_time(&installed.info)));
        }
        let plan = installed.plan(self.cluster, self.pki);
        plan.validate()?;
        let todo = self.renewal_changes(&plan, now)?;
        let Some((request, key_pem)) = create_signing_requests(&plan, &todo)?.pop() else {
            // The certificate was removed in the meantime.
            return Ok(CertificateState::Missing);
        };
        let signing_error = |cause: String| ApplyError::Signing { role: role.to_string(), cause };
        let chain_pem =
            sign(&request, &installed.paths).map_err(|e| signing_error(e.to_string()))?;
        let pair = CertifiedKey { key_pem, chain_pem };
        chains::check(&self.state, &plan, request.step, &pair)?;
        let expires_at = installed.verified_expiry(&pair.chain_pem).map_err(signing_error)?;
        let keys = [(request.step, pair)].into();
        let plan_secrets = PlanSecrets { keys, ..PlanSecrets::default() };
        self.change_locked(role, &observed, |host| {
            match make_changes(host, &plan, &todo, &plan_secrets, &mut drop) {
                Outcome::Failed { failure, .. } => Err(ApplyError::Step { failure }),
                _ => Ok(()),
            }
        })?;
        Ok(CertificateState::Renewed(expires_at))
    }

    /// Makes a change while holding the host's lock. Fails if the state differs from `observed`.
    fn change_locked(
        &mut self,
        role: Role,
        observed: &HostState,
        change: impl FnOnce(&mut Host) -> Result<()>,
    ) -> Result<()> {
        let run_id = format!("renew-{}", uuid::Uuid::new_v4());
        let held_lock = HeldLock::take_without_operator(&self.state, OWNER, &run_id)?;
        let changed = self.host.observe(&self.query(role)).and_then(|found| {
            if found != *observed {
                let cause = "another process changed it during the renewal".to_owned();
                return Err(ApplyError::Signing { role: role.to_string(), cause });
            }
            change(&mut self.host)
        });
        let released = held_lock.release();
        changed.and(released)
    }

    fn renewal_changes(&self, plan: &Plan, now: Timestamp) -> Result<Vec<Change>> {
        let mut todo = changes(plan, &self.host.observe(&state_query(plan))?, now);
        // Only `up` makes other changes, for example of modes.
        todo.retain(|change| change.kind == ChangeKind::Renew);
        Ok(todo)
    }

    fn query(&self, role: Role) -> StateQuery {
        let [key, certificate, staged_cert] = Step::certificate_paths(self.pki, role.as_str());
        let mut query = StateQuery::default();
        query.add_path(&key, PathDetail::Hash);
        for path in [certificate, staged_cert, self.pki.join("ca.crt")] {
            query.add_path(&path, PathDetail::Certificate);
        }
        query
    }

    /// The certificate that identifies this host: the installed one, or one whose installation was
    /// interrupted.
    fn installed(&self, role: Role, observed: &HostState) -> Result<Option<InstalledCertificate>> {
        let [key, certificate, staged_cert] = Step::certificate_paths(self.pki, role.as_str());
        let Some(owner) = observed.paths.get(&key).map(|state| state.user.clone()) else {
            return Ok(None);
        };
        let ca = self.pki.join("ca.crt");
        let (Some(ca_pem), Some(ca_state)) =
            (observed.certificates.get(&ca), observed.paths.get(&ca))
        else {
            return Ok(None);
        };
        let ca_ownership =
            Ownership::new(ca_state.user.clone(), ca_state.group.clone(), ca_state.mode);
        let interrupted = observed.paths.contains_key(&staged_cert);
        let mut cause = None;
        for (cert, key_is_new) in [(certificate, false), (staged_cert, true)] {
            let Some(pem) = observed.certificates.get(&cert) else { continue };
            let paths = self.paths(&ca, cert, &key);
            match Identity::load(&paths) {
                Ok(_) => {
                    let (info, ca_pem) = (inspect(pem, ca_pem)?, ca_pem.clone());
                    let interrupted = interrupted.then_some(key_is_new);
                    let installed = InstalledCertificate {
                        info,
                        paths,
                        owner,
                        ca_pem,
                        ca_ownership,
                        interrupted,
                    };
                    return Ok(Some(installed));
                }
                Err(error) => cause = cause.or(Some(error)),
            }
        }
        cause.map_or(Ok(None), |error| Err(error.into()))
    }

    /// Resolves the host's paths against the root folder, so that this process can open them.
    fn paths(&self, ca: &Path, cert: PathBuf, key: &Path) -> PkiPaths {
        let at = |path: &Path| self.state.at_root(path);
        PkiPaths { ca: at(ca), cert: at(&cert), key: at(key) }
    }
}

/// A usable certificate and its key.
struct InstalledCertificate {
    info: CertInfo,
    /// The files that authenticate the host.
    paths: PkiPaths,
    /// The user who owns the key.
    owner: String,
    ca_pem: String,
    ca_ownership: Ownership,
    /// Set if an earlier renewal was interrupted. `true` if it had already replaced the key, in
    /// which case the other fields describe the new certificate.
    interrupted: Option<bool>,
}

impl InstalledCertificate {
    /// A plan that replaces the certificate by one with the same names.
    fn plan(&self, cluster: &str, pki: &Path) -> Plan {
        let info = &self.info;
        // A certificate step needs the CA certificate in the same plan.
        let ca = Step::File {
            path: pki.join("ca.crt"),
            ownership: self.ca_ownership.clone(),
            content: self.ca_pem.clone(),
        };
        let certificate = Step::Certificate {
            dir: pki.to_owned(),
            role: info.role.to_string(),
            owner: self.owner.clone(),
            host: info.host.clone(),
            dns: info.dns.clone(),
            ips: info.ips.clone(),
            ca_fingerprint: chains::fingerprint(&self.ca_pem).unwrap_or_default(),
            renew_before_s: ALWAYS_RENEW_S,
        };
        let steps = vec![ca, certificate];
        Plan::new(cluster, &info.host, steps)
    }

    /// Returns when the new certificate expires. Fails unless the new certificate has the same
    /// names and addresses as the old one, and expires later.
    fn verified_expiry(&self, chain_pem: &str) -> std::result::Result<Timestamp, String> {
        let new = inspect(chain_pem, &self.ca_pem).map_err(|e| e.to_string())?;
        if (&new.dns, &new.ips) != (&self.info.dns, &self.info.ips) {
            return Err("the DNS names or IP addresses of the new certificate differ".to_owned());
        }
        if new.not_after <= self.info.not_after {
            return Err("the new certificate expires no later than the old one".to_owned());
        }
        Ok(new.not_after)
    }
}

/// Writes the file with the results of renewals, which `mesoform report` reads.
///
/// # Errors
/// The file cannot be written.
pub fn write_renewal_results(path: &Path, text: &str) -> Result<()> {
    write_file(path, text, 0o644)
}
