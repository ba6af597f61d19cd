//! Renewal of certificates: a CA for each master, and a timer on each host.

use super::accounts::Accounts;
use super::services::{render_settings, unit_file};
use super::{HostContext, PlanBuilder};
use crate::{HostPaths, HostPlanError, Service};
use mesoform_identity::{ISSUER_RENEW_BEFORE, Role};
use mesoform_plan::Step;
use std::path::PathBuf;

const TIMER: &str = "mesoform-certificates.timer";
const SERVICE: &str = "mesoform-certificates.service";
/// In removal order: the timer comes first, since it would start the service again.
pub(super) const UNITS: [&str; 2] = [TIMER, SERVICE];

/// The CA of a master. Its key is generated on the host and belongs to the master's user.
pub(super) fn issuer(
    builder: &PlanBuilder,
    host_context: &HostContext,
    accounts: Accounts,
) -> Option<Step> {
    (host_context.renews() && host_context.host.runs(Service::Master)).then(|| Step::Certificate {
        dir: host_context.host_paths.pki.clone(),
        role: Role::Issuer.to_string(),
        owner: accounts.user_of(Service::Master).into(),
        host: host_context.host.hostname.clone(),
        dns: Vec::new(),
        ips: Vec::new(),
        ca_fingerprint: builder.ca_fingerprint.to_owned(),
        renew_before_s: ISSUER_RENEW_BEFORE.as_secs(),
    })
}

pub(super) fn issuer_files(paths: &HostPaths) -> [PathBuf; 2] {
    ["crt", "key"].map(|extension| paths.pki.join(format!("{}.{extension}", Role::Issuer)))
}

pub(super) fn steps(
    builder: &PlanBuilder,
    host_context: &HostContext,
    accounts: Accounts,
) -> Result<Vec<Step>, HostPlanError> {
    let paths = host_context.host_paths;
    let path = paths.etc.join("certificates.yml");
    let content = render_settings(builder, "certificates", &host_context.certificates(), &path)?;
    let mut steps = vec![Step::File { path, ownership: accounts.root_ownership(0o644), content }];
    for unit in UNITS {
        steps.push(unit_file(builder, host_context, unit, accounts.root(), accounts)?);
    }
    let inputs = vec![paths.units.join(TIMER)];
    steps.push(Step::Unit { name: TIMER.into(), enabled: true, inputs });
    Ok(steps)
}

pub(super) fn remove_units(paths: &HostPaths) -> impl Iterator<Item = Step> {
    UNITS.into_iter().flat_map(|unit| {
        let path = paths.units.join(unit);
        [Step::UnitAbsent { name: unit.into() }, Step::Absent { path, recursive: true }]
    })
}

impl HostContext<'_> {
    /// Whether the host renews its certificates itself. In a local cluster, `up` renews them,
    /// since it has the root CA.
    pub(super) fn renews(&self) -> bool {
        self.launcher == mesoform_settings::Launcher::Systemd
    }
}
