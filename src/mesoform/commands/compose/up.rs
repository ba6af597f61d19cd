//! `mesoform compose up`.

use super::project::{Deployed, Files, Service};
use super::{change_options, instances, logs};
use crate::cli::{ApiOptions, ComposeLogsArgs, ComposeUpArgs, DeployArgs, Tail};
use crate::commands::app;
use crate::commands::find_cluster::note;
use crate::commands::session::Session;
use crate::exit::Exit;
use std::collections::BTreeSet;

/// The number of earlier lines of each instance, before the new ones.
const TAIL: Tail = Tail::Lines(100);

pub async fn run(files: &Files, api: ApiOptions, args: ComposeUpArgs) -> anyhow::Result<Exit> {
    let change = change_options(&args.change, args.wait.wait_timeout);
    let mut options = files.options_for(&args.services, !args.no_deps);
    (options.publish, options.open) = (args.publish, args.open);
    options.docker.replicas = args.scale.into_iter().collect();
    (options.docker.skips_build, options.docker.is_build_quiet) = (args.no_build, args.quiet_build);
    let deploy = DeployArgs {
        files: files.paths()?.to_vec(),
        file: Vec::new(),
        example: None,
        check: args.dry_run,
        suspended: false,
        push: args.push,
        canary: None,
        canary_app: None,
        keep_trying: false,
        substitute: false,
        yes: args.yes,
        change: change.clone(),
        api: api.clone(),
        compose: options,
        remove_orphans: args.remove_orphans,
        pull: args.pull.is_some_and(|policy| policy == "always"),
    };
    let read =
        async || Deployed::read(files, Session::for_change(&api, &change, args.yes).await?).await;
    let before = if args.force_recreate { read().await?.services } else { Vec::new() };
    let exit = app::deploy_files(deploy, true).await?;
    let follows = !args.detach && !args.wait.wait;
    if exit != Exit::Success || !args.force_recreate && (args.dry_run || !follows) {
        return Ok(exit);
    }
    let project = &read().await?;
    let names = not_replaced(project, &before, &args.services)?;
    if args.dry_run {
        note(&format!("--force-recreate would also restart: {}", names.join(", ")));
        return Ok(exit);
    }
    if !names.is_empty() {
        instances::restart(project, &names, &change).await?;
    }
    if !follows {
        return Ok(exit);
    }
    let following = ComposeLogsArgs {
        services: args.services,
        follow: true,
        tail: TAIL,
        period: Default::default(),
        timestamps: args.timestamps,
        index: None,
        style: args.style,
    };
    note("following the output; Ctrl-C ends that, and the services keep running");
    logs::run(project, &following).await
}

/// The selected services that still have an instance from `before`.
fn not_replaced(
    project: &Deployed,
    before: &[Service],
    named: &[String],
) -> anyhow::Result<Vec<String>> {
    let old = BTreeSet::from_iter(before.iter().flat_map(|it| it.app.instances()).map(|it| &it.id));
    let mut services = project.named_or_active(&[])?;
    if !named.is_empty() {
        services =
            project.services.iter().filter(|service| named.contains(&service.name)).collect();
    }
    services.retain(|service| service.app.instances().iter().any(|it| old.contains(&it.id)));
    Ok(services.into_iter().map(|service| service.name.clone()).collect())
}
