//! Checks the expiry of certificates.

use super::{Health, HealthProblem, Kind, RESTART_QUORUM, Reports};
use crate::report::{CA, CertificateView, RenewalView};
use jiff::{SignedDuration, Timestamp};
use mesoform_identity::Role;
use mesoform_problems::rules;
use std::time::Duration;

/// Hosts renew certificates a month before they expire. A shorter remaining time means that the
/// renewal failed.
const WARNING_PERIOD: Duration = Duration::from_secs(20 * 24 * 3600);

const SEE_RENEWAL_LOGS: &str = "see `journalctl -u mesoform-certificates` there; `mesoform up` renews expiring certificates \
     in the meantime";

const RUN_UP: &str = "`mesoform up` renews it without downtime";

/// Replaces [`RESTART_QUORUM`], since voters without valid certificates do not start.
const RENEW_CERTIFICATES_FIRST: &str = "`mesoform up` renews the certificates that have expired";

/// When a certificate has expired, or will expire within its warning period.
enum Expiry {
    Expired(Timestamp),
    ExpiresSoon(Timestamp),
}

impl Health {
    /// Checks the certificates of the hosts, and those in the operator's folder.
    /// Certificate problems come first, since services without valid certificates do not start.
    #[must_use]
    pub fn with_certificates(
        mut self,
        reports: &Reports,
        operator_certs: &[CertificateView],
        now: Timestamp,
    ) -> Self {
        let mut other_problems = std::mem::take(&mut self.problems);
        let other_warnings = self.warnings.len();
        let hosts = reports.iter().filter_map(|(host, report)| Some((host, report.as_ref().ok()?)));
        let mut root = operator_certs.iter().find(|view| view.role == CA);
        for (host, report) in hosts {
            self.check_certificates(Some(host), &report.certificates, now);
            self.check_renewal(host, report.renewal.as_ref());
            root = root.or_else(|| report.certificates.iter().find(|view| view.role == CA));
            if has_expired_voter_certificate(&report.certificates, now) {
                suggest_renewal_instead_of_restart(&mut other_problems);
            }
        }
        self.check_certificates(None, operator_certs, now);
        self.check_etcd_certificate(reports, now);
        if let Some(found) =
            root.and_then(|root| rules::of_root_ca(root.not_after?.into(), now.into()))
        {
            self.add(found);
        }
        for problem in self.problems.iter_mut().chain(self.warnings.iter_mut().skip(other_warnings))
        {
            problem.kind = Kind::Certificate;
        }
        self.problems.append(&mut other_problems);
        self
    }

    /// Adjusts the suggested fixes for an operator without the key of the root CA, whose `up` cannot renew
    /// the CAs of masters.
    #[must_use]
    pub fn without_ca_key(mut self) -> Self {
        let all = self.problems.iter_mut().chain(&mut self.warnings);
        for problem in all.filter(|problem| problem.needs_ca_key) {
            rules::RENEW_ISSUER.clone_into(&mut problem.remedy);
        }
        self
    }

    #[must_use]
    pub(crate) fn with_other_rotation(mut self) -> Self {
        let message =
            "another operator's `mesoform rotate` has not finished, so the old keys still work";
        let remedy =
            "that operator runs it again, or you run `mesoform adopt` and `mesoform rotate`";
        self.problems.push(HealthProblem::new(message, remedy).made_permanent());
        self
    }

    /// Combines the certificates of a host into one message, since they usually expire together.
    /// `host` is `None` for the certificates in the operator's folder.
    fn check_certificates(
        &mut self,
        host: Option<&String>,
        all: &[CertificateView],
        now: Timestamp,
    ) {
        let all = || all.iter().filter(|view| view.role != CA);
        for broken in all().filter(|view| view.not_after.is_none()) {
            let cause = broken.error.as_deref().unwrap_or("the file cannot be read");
            let message = format!("the certificate of the {} is not valid: {cause}", broken.role);
            self.push_problem(host, message, "`mesoform up` creates a new one");
        }
        let expiries =
            || all().filter_map(|view| Some((view, expiry_of(view, warning_period(view), now)?)));
        let expired: Vec<_> =
            expiries().filter(|(_, expiry)| matches!(expiry, Expiry::Expired(_))).collect();
        let expiring: Vec<_> =
            expiries().filter(|(_, expiry)| matches!(expiry, Expiry::ExpiresSoon(_))).collect();
        let describe = |found: &[(&CertificateView, Expiry)]| {
            let needs_ca_key = found.iter().any(|(view, _)| view.role == Role::Issuer.as_str());
            let problem = HealthProblem::new(expiry_message(found, now)?, RUN_UP);
            Some(HealthProblem { host: host.cloned(), needs_ca_key, ..problem })
        };
        self.problems.extend(describe(&expired).map(HealthProblem::made_permanent));
        self.warnings.extend(describe(&expiring));
    }

    fn check_renewal(&mut self, host: &str, renewal: Option<&RenewalView>) {
        let Some(since) = renewal.and_then(|renewal| renewal.failing_since) else { return };
        let errors = renewal.map(|renewal| renewal.errors.join("; ")).unwrap_or_default();
        let since = since.strftime("%Y-%m-%d");
        let message = format!("its certificates have not been renewed since {since}: {errors}");
        self.warnings.push(HealthProblem::new(message, SEE_RENEWAL_LOGS).on_host(host));
    }

    /// Adds a permanent problem, since waiting never fixes a certificate.
    fn push_problem(&mut self, host: Option<&String>, message: String, remedy: &str) {
        let problem = HealthProblem::new(message, remedy).made_permanent();
        self.problems.push(HealthProblem { host: host.cloned(), ..problem });
    }
}

fn has_expired_voter_certificate(all: &[CertificateView], now: Timestamp) -> bool {
    let is_expired =
        |view: &CertificateView| view.not_after.is_some_and(|expires_at| expires_at <= now);
    all.iter().any(|view| view.role == Role::Quorum.as_str() && is_expired(view))
}

fn suggest_renewal_instead_of_restart(problems: &mut [HealthProblem]) {
    for problem in problems.iter_mut().filter(|problem| problem.remedy == RESTART_QUORUM) {
        RENEW_CERTIFICATES_FIRST.clone_into(&mut problem.remedy);
    }
}

fn warning_period(view: &CertificateView) -> Duration {
    if view.role == Role::Issuer.as_str() {
        return Duration::from_secs(u64::from(rules::ISSUER_WARNING_DAYS) * 24 * 3600);
    }
    WARNING_PERIOD
}

fn expiry_of(view: &CertificateView, warning_period: Duration, now: Timestamp) -> Option<Expiry> {
    let expires_at = view.not_after?;
    let warning_period = SignedDuration::try_from(warning_period).unwrap_or(SignedDuration::MAX);
    if expires_at <= now {
        return Some(Expiry::Expired(expires_at));
    }
    (expires_at.duration_since(now) <= warning_period).then_some(Expiry::ExpiresSoon(expires_at))
}

/// For example "the certificates of quorum and agent expire on 2026-12-03 (in 13 days)", with the
/// earliest date.
fn expiry_message(found: &[(&CertificateView, Expiry)], now: Timestamp) -> Option<String> {
    let (first, is_expired) = found
        .iter()
        .map(|(_, expiry)| match expiry {
            Expiry::Expired(expires_at) => (*expires_at, true),
            Expiry::ExpiresSoon(expires_at) => (*expires_at, false),
        })
        .min()?;
    let mut roles: Vec<&str> = found.iter().map(|(view, _)| view.role.as_str()).collect();
    let last = roles.pop()?;
    let (roles, is_single) = match roles.as_slice() {
        [] => (last.to_owned(), true),
        others => (format!("{} and {last}", others.join(", ")), false),
    };
    let day = first.strftime("%Y-%m-%d");
    let noun = if is_single { "certificate of the" } else { "certificates of" };
    if is_expired {
        return Some(format!("the {noun} {roles} expired on {day}"));
    }
    let expires = if is_single { "expires" } else { "expire" };
    let days = match first.duration_since(now).as_hours() / 24 {
        1 => "one day".to_owned(),
        days => format!("{days} days"),
    };
    Some(format!("the {noun} {roles} {expires} on {day} (in {days})"))
}
