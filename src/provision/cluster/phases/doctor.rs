//! Collects what `doctor` evaluates. Installs and writes nothing, here or on the hosts.

use super::status::WithoutFailures;
use super::{connect, etcd, host_plans, host_reports, preflight};
use crate::doctor::{self, Check, Diagnosis, ExaminedHost, SystemState};
use crate::network::{self, Need, Outside, Purpose, Survey, Target};
use crate::report::View;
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
    let problems = preflight::find_problems(run, false).await;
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
    let output = connection.exec_as_root("sh -s", SystemState::script().as_bytes()).await?;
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
            let unit = host.observed.units.get(&service.unit());
            // Before a switch, the running overlay service has another port.
            let has_started =
                service == Service::Overlay && unit.is_some_and(|it| it.active == "active");
            !is_locked && (has_started || !unit.is_some_and(|it| it.is_up()))
        })
    };
    let overlay =
        systems.iter().filter_map(|(name, system)| Some((name.clone(), system.overlay_address?)));
    let (prober, needs) = (run.prober(), run.needed_connections());
    let mut survey = network::survey(&prober, needs, may_listen, &overlay.collect()).await;
    if run.spec.options.overlay.is_encrypted {
        // The ports of tasks fail with their tunnel, and need no cure of their own.
        let pair = |need: &Need| (need.source.clone(), need.target.clone());
        let dead = BTreeSet::from_iter(
            survey.blocked.iter().filter(|it| it.need.port.is_udp()).map(|it| pair(&it.need)),
        );
        survey
            .blocked
            .retain(|it| it.need.port.purpose != Purpose::Tasks || !dead.contains(&pair(&it.need)));
    }
    let agents = run.spec.hosts_with(Service::Agent);
    let agents: Vec<_> = agents
        .filter_map(|host| Some((host, systems.get(&host.name)?.containers.as_slice())))
        .collect();
    let from_containers = network::try_from_containers(&prober, &agents, &survey.routes);
    let (from_containers, outside) = tokio::join!(from_containers, try_private_ports(run));
    Survey { from_containers, outside, ..survey }
}

async fn try_private_ports(run: &Run) -> Outside {
    let unit = Service::Agent.unit();
    let has_agent = |host: &HostRun| host.observed.units.get(&unit).is_some_and(|it| it.is_up());
    let reports = host_reports::query_where(run, has_agent).await;
    let targets = run.hosts.iter().map(async |host| {
        let report = reports.get(&host.spec.name)?.as_ref().ok()?;
        let Some(View::Agent(view)) = &report.services.get(&Service::Agent)?.view else {
            return None;
        };
        let ports = Some(view.status.private_ports.as_slice()).filter(|it| !it.is_empty())?;
        let connection = host.connection().ok()?;
        let client = connection.exec("printenv SSH_CLIENT", b"").await.ok()?.text();
        let client = client.lines().last().and_then(|line| line.split(' ').next()?.parse().ok());
        // Behind a jump host, the address may be that of another machine.
        let target = connection.target();
        let is_direct = target.jump_hosts.is_empty() && target.proxy_command.is_none();
        let address = is_direct.then_some(target.address.as_str())?;
        Some(Target { host: &host.spec.name, address, client, ports })
    });
    let targets = futures::stream::iter(targets).buffered(run.options.forks);
    let targets: Vec<_> = targets.filter_map(std::future::ready).collect().await;
    let hosts: Vec<_> = run.hosts.iter().flat_map(|host| &host.facts.addresses).copied().collect();
    network::try_from_here(&targets, &hosts, &run.spec.options.privacy.trusted_networks).await
}
