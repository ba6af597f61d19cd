use crate::plan_changes::make_changes;
use crate::{ApplyError, CertifiedKey, Host, Machine, PlanSecrets, Result};
use mesoform_identity::KeyRequest;
use mesoform_plan::{
    Change, ChangeKind, Outcome, Plan, Secret, SigningRequest, Step, changes, state_query,
};
use std::collections::BTreeMap;

/// Applies a plan as the current user, for a cluster on one machine.
///
/// Supports the steps Directory, File, Link, Certificate, Credential and Absent. `sign` gets a
/// signing request and returns the certificate chain in PEM format. Returns the changes.
///
/// # Errors
/// A step needs root or systemd, fails the validation, or cannot be applied; or `sign` failed.
pub fn apply_local<E: std::fmt::Display>(
    plan: &Plan,
    secrets: &BTreeMap<String, Secret>,
    mut sign: impl FnMut(&SigningRequest) -> std::result::Result<String, E>,
) -> Result<Vec<Change>> {
    plan.validate()?;
    refuse_privileged_steps(plan)?;
    let mut host = Host::of_this_machine()?;
    let todo = changes(plan, &host.observe(&state_query(plan))?, jiff::Timestamp::now());
    let mut plan_secrets = PlanSecrets { secrets: secrets.clone(), ..PlanSecrets::default() };
    for (request, key_pem) in create_signing_requests(plan, &todo)? {
        let signing_error =
            |cause: E| ApplyError::Signing { role: request.role.clone(), cause: cause.to_string() };
        let chain_pem = sign(&request).map_err(signing_error)?;
        plan_secrets.keys.insert(request.step, CertifiedKey { key_pem, chain_pem });
    }
    match make_changes(&mut host, plan, &todo, &plan_secrets, &mut drop) {
        Outcome::Failed { failure, .. } => Err(ApplyError::Step { failure }),
        _ => Ok(todo),
    }
}

/// Generates a key and its signing request for each certificate that `todo` creates or renews. The
/// keys never leave the host.
pub fn create_signing_requests(
    plan: &Plan,
    todo: &[Change],
) -> Result<Vec<(SigningRequest, Secret)>> {
    let needed =
        todo.iter().filter(|change| matches!(change.kind, ChangeKind::Create | ChangeKind::Renew));
    let mut all = Vec::new();
    for step in needed.map(|change| change.step) {
        let Some(Step::Certificate { role, host, dns, ips, .. }) = plan.steps.get(step) else {
            continue;
        };
        let key_request = KeyRequest::generate()?;
        let request = SigningRequest {
            step,
            role: role.clone(),
            host: host.clone(),
            dns: dns.clone(),
            ips: ips.clone(),
            csr_pem: key_request.csr_pem,
        };
        all.push((request, key_request.key_pem));
    }
    Ok(all)
}

fn refuse_privileged_steps(plan: &Plan) -> Result<()> {
    for (step, wanted) in plan.steps.iter().enumerate() {
        let action = match wanted {
            Step::User { .. } | Step::UserAbsent { .. } => "create and remove users",
            Step::Unit { .. } | Step::UnitAbsent { .. } => "change systemd units",
            Step::Binary { .. } | Step::Versions { .. } => "install and remove binaries of root",
            Step::Packages { .. } => "install packages",
            Step::EngineSettings { .. } | Step::Engine { .. } => "configure the container engine",
            _ => continue,
        };
        return Err(ApplyError::NeedsRoot { step, action });
    }
    Ok(())
}
