//! Collects what `doctor` evaluates. Installs and writes nothing, here or on the hosts.

use super::status::WithoutFailures;
use super::{connect, etcd, host_plans, preflight};
use crate::doctor::{self, Check, Diagnosis, ExaminedHost, SystemState};
use crate::network::{self, Need, Purpose, Survey};
use crate::run::{HostRun, Run, RunError};
use crate::{Service, clock};
use async_recursion::async_recursion as boxed;
use futures::StreamExt as _;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Adds the findings about the run's hosts to `diagnosis`. Returns their architectures.
///
/// # Errors
/// None: unreachable hosts are part of the result.
#[boxed(?Send)]
pub async fn diagnose(
    run: &mut Run,
    diagnosis: &mut Diagnosis,
) -> Result<BTreeSet<String>, RunError> {
    run.observer = Arc::new(WithoutFailures(Arc::clone(&run.observer)));
    let files = etcd::read_files(&run.spec).map(|files| run.etcd = files);
    if let Err(error) = files.and_then(|()| host_plans::create_without_binary(run)) {
        diagnosis.add_error(Check::Inventory, &error.to_string());
        return Ok(BTreeSet::new());
    }
    let systems = run.phase("connect", "Connect and inspect", inspect).await?;
    let problems = preflight::find_problems(run).await;
    let survey = run
        .phase("network", "Try the network", async |run| Ok(survey(run, &systems).await))
        .await?;

    let mut examined = BTreeMap::new();
    for (host, problems) in run.hosts.iter().zip(problems) {
        let HostRun { spec, facts, observed, .. } = host;
        if let Some(error) = &host.failure {
            doctor::add_login_failure(diagnosis, spec, error);
        } else if let Some(system) = systems.get(&spec.name) {
            examined.insert(
                spec.name.as_str(),
                ExaminedHost { spec, facts, observed, system, problems },
            );
        }
    }
    doctor::evaluate(diagnosis, &run.spec, &examined, &survey);
    Ok(examined.values().map(|host| host.facts.arch.clone()).collect())
}

async fn inspect(run: &mut Run) -> Result<BTreeMap<String, SystemState>, RunError> {
    connect::inspect_for_diagnosis(run).await;
    let queries = run.hosts.iter_mut().filter(|host| host.failure.is_none()).map(|host| async {
        let system = query_system(host).await.map_err(|error| host.fail(error, &*run.observer));
        Some((host.spec.name.clone(), system.ok()?))
    });
    let results = futures::stream::iter(queries).buffer_unordered(run.options.forks);
    Ok(results.filter_map(std::future::ready).collect().await)
}

async fn query_system(host: &HostRun) -> Result<SystemState, RunError> {
    let connection = host.connection()?;
    let output = connection.exec_as_root("sh -s", SystemState::SCRIPT.as_bytes()).await?;
    Ok(SystemState {
        clock_offset: clock::offset(connection).await,
        ..SystemState::parse(&output.text())
    })
}

async fn survey(run: &Run, systems: &BTreeMap<String, SystemState>) -> Survey {
    let hosts: BTreeMap<&String, &HostRun> =
        run.hosts.iter().map(|host| (&host.spec.name, host)).collect();
    // A service that is starting, or that another run may start, must find its port free.
    let may_listen = |need: &Need| {
        let service = match need.port.purpose {
            Purpose::Service(service) => service,
            Purpose::Tasks => Service::Agent,
            Purpose::ExternalEtcd => return false,
        };
        hosts.get(&need.target).is_some_and(|host| {
            let is_locked =
                host.facts.lock.as_ref().is_some_and(|lock| lock.is_valid_at(host.facts.epoch_ms));
            !is_locked && !host.observed.units.get(&service.unit()).is_some_and(|unit| unit.is_up())
        })
    };
    let overlay =
        systems.iter().filter_map(|(name, system)| Some((name.clone(), system.overlay_address?)));
    network::survey(&run.prober(), run.needed_connections(), may_listen, &overlay.collect()).await
}
