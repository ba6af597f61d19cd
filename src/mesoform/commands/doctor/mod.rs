//! `mesoform doctor`: checks this machine, the inventory and the hosts, and changes nothing.

mod machine;
mod output;

use super::run::{OperatorDirUse, RunSettings, until_interrupted};
use super::{find_cluster, warnings};
use crate::cli::DoctorArgs;
use crate::exit::Exit;
use crate::render::{self, count};
use mesoform_cluster::doctor::{Check, Diagnosis, Finding, Severity};
use mesoform_cluster::{ClusterSpec, diagnose};
use std::path::Path;

pub async fn run(mut args: DoctorArgs) -> anyhow::Result<Exit> {
    let has_inventory = !args.hosts.inventory.is_empty()
        || args.hosts.limit.is_some()
        || !find_cluster::inventories().is_empty();
    if has_inventory {
        find_cluster::find_inventory(&mut args.hosts.inventory)?;
    }
    // A list of hosts has no file, so the operator has to create one.
    let file = args.hosts.inventory.iter().find(|source| !source.contains(','));
    let mut diagnosis = Diagnosis::new(
        Path::new(file.map_or("hosts.ini", String::as_str)),
        args.hosts.for_messages(),
    );
    match has_inventory {
        true => check_cluster(&args, &mut diagnosis).await?,
        false => machine::check_alone(&args, &mut diagnosis).await?,
    }
    let findings = diagnosis.findings();
    output::print(&diagnosis, &findings, args.output)?;
    let problems: Vec<&Finding> =
        findings.iter().filter(|it| it.severity == Severity::Problem).collect();
    Ok(match problems.as_slice() {
        [] => Exit::Success,
        _ if diagnosis.has_unreachable_hosts => Exit::Unreachable,
        _ if problems.iter().all(|problem| problem.hosts.is_empty()) => Exit::Refused,
        _ => Exit::HostFailed,
    })
}

async fn check_cluster(args: &DoctorArgs, diagnosis: &mut Diagnosis) -> anyhow::Result<()> {
    let observer = render::observer(args.output);
    let scope = match crate::commands::joined_agents::scope(&args.hosts, &*observer).await {
        Ok(scope) => scope,
        Err(error) => {
            diagnosis.add_error(Check::Inventory, &format!("{error:#}"));
            return Ok(());
        }
    };
    check_inventory(&scope.spec, diagnosis);
    machine::check(&scope.spec, diagnosis);
    let dir_use = if diagnosis.lacks_credentials {
        OperatorDirUse::Adopt
    } else {
        OperatorDirUse::MayBeMissing
    };
    // With `check`, new host keys are not recorded.
    let mut run = scope.run(
        &args.hosts,
        observer,
        RunSettings { check: true, ..RunSettings::new(dir_use) },
    )?;
    let architectures =
        until_interrupted(&mut run, async |run| diagnose(run, diagnosis).await).await?;
    for arch in architectures {
        let url = run.spec.options.artifact_url.as_ref();
        let can_download = mesoform_cluster::download_url(&arch, url).is_some();
        machine::check_binary(&args.binary, &arch, can_download, Severity::Problem, diagnosis)
            .await;
    }
    Ok(())
}

fn check_inventory(spec: &ClusterSpec, diagnosis: &mut Diagnosis) {
    let voters = spec.voters().len();
    diagnosis.observe(
        Check::Inventory,
        format!("{}, {}", count(spec.hosts.len(), "host"), count(voters, "voter")),
        0,
    );
    let mut messages = warnings::of(spec);
    if voters == 1 && spec.hosts.len() >= 3 {
        messages.push("the cluster cannot change while its only voter is down; three masters tolerate one failure");
    }
    for message in messages {
        let message = message.trim_start_matches("warning: ");
        diagnosis.add(Finding::new(
            Check::Inventory,
            Severity::Warning,
            message,
            diagnosis.edit_command(),
        ));
    }
}

/// `mesoform containers`, on a host.
pub fn print_containers() -> anyhow::Result<Exit> {
    const LIMIT: usize = 20;
    let lines = mesoform_apply::describe_containers(LIMIT);
    crate::render::print_result(&String::from_iter(lines.iter().map(|line| format!("{line}\n"))))?;
    Ok(Exit::Success)
}
