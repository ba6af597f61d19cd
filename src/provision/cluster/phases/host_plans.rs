//! Creates the plans of the run's hosts.

use crate::hostplan::{BinaryRef, PlanBuilder};
use crate::run::{HostRun, Run, RunError};
use crate::{Auth, HostPlanError, HostSpec, Service};
use mesoform_artifact::Artifact;
use mesoform_identity::Role;
use mesoform_plan::{Plan, Step};
use mesoform_template::Templates;

/// Creates a plan for each host that has none yet and whose binary has been selected.
pub(super) fn create_missing(run: &mut Run, templates: &Templates) -> Result<(), RunError> {
    for index in 0..run.hosts.len() {
        let host = &run.hosts[index];
        let (None, Some(artifact)) = (&host.plan, &host.artifact) else { continue };
        let plan = host_plan(run, templates, host, artifact);
        let plan = plan.map_err(|e| RunError::Refused(e.to_string()))?;
        run.hosts[index].plan = Some(plan);
    }
    Ok(())
}

/// Creates the plans of all hosts again, for example after a change of the CA, which they contain.
pub(super) fn recreate(run: &mut Run) -> Result<(), RunError> {
    let templates = run.spec.templates().map_err(|e| RunError::Refused(e.to_string()))?;
    run.hosts.iter_mut().for_each(|host| host.plan = None);
    create_missing(run, &templates)
}

/// Creates plans that contain only the units of each host, for restarts.
pub(super) fn create_unit_plans(run: &mut Run) -> Result<(), RunError> {
    create_all(run, |builder, host| builder.units(host))
}

/// Creates plans that can be compared with the hosts, but not applied.
pub(super) fn create_without_binary(run: &mut Run) -> Result<(), RunError> {
    create_all(run, |builder, host| {
        builder.host(host, &BinaryRef { sha256: "none".to_owned(), size: 0 })
    })
}

fn create_all(
    run: &mut Run,
    create: impl Fn(PlanBuilder<'_>, &HostSpec) -> Result<Plan, HostPlanError>,
) -> Result<(), RunError> {
    let templates = run.spec.templates().map_err(|e| RunError::Refused(e.to_string()))?;
    for index in 0..run.hosts.len() {
        let plan =
            with_plan_builder(run, &templates, |builder| create(builder, &run.hosts[index].spec));
        run.hosts[index].plan = Some(plan.map_err(|e| RunError::Refused(e.to_string()))?);
    }
    Ok(())
}

fn host_plan(
    run: &Run,
    templates: &Templates,
    host: &HostRun,
    artifact: &Artifact,
) -> Result<Plan, HostPlanError> {
    let binary =
        BinaryRef { sha256: artifact.binary.sha256().to_owned(), size: artifact.binary.size() };
    let mut plan = with_plan_builder(run, templates, |builder| builder.host(&host.spec, &binary))?;
    if host.spec.runs(Service::Master) {
        plan.steps.push(with_plan_builder(run, templates, |builder| builder.offers(&binary))?);
    }
    if !run.operator_dir.authority.has_key() {
        // Only the root CA can sign the CAs of masters. Without its key, leave them unchanged.
        plan.steps.retain(|step| !is_master_ca(step));
    }
    Ok(plan)
}

fn is_master_ca(step: &Step) -> bool {
    matches!(step, Step::Certificate { role, .. } if role == Role::Issuer.as_str())
}

/// Calls `make` with a builder for the run's cluster.
fn with_plan_builder<T>(
    run: &Run,
    templates: &Templates,
    make: impl FnOnce(PlanBuilder<'_>) -> T,
) -> T {
    let line = run.operator_dir.credential.line();
    let fingerprint = run.operator_dir.fingerprint();
    make(PlanBuilder {
        spec: &run.spec,
        templates,
        ca_pem: run.operator_dir.certificate_pem(),
        ca_fingerprint: &fingerprint,
        credentials: (run.spec.options.auth == Auth::Basic).then_some(line.as_str()),
        etcd: run.etcd.as_ref(),
        secrets_key: run.operator_dir.secrets_key(),
    })
}
