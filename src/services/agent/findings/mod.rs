//! Measures what apps would notice on this host: its disks, memory, kernel settings, instances, and the overlay network.

mod dns;
mod kernel;
mod links;
mod memory;
mod overlay;
mod unreplaced;

use crate::api::Api;
use crate::engine::EngineInfo;
use crate::event::Event;
use crate::live_task::LiveTask;
use futures::future::OptionFuture;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_disks::DiskWatch;
use mesoform_endpoints::Feed;
use mesoform_settings::{AgentSettings, Launcher};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(2);

/// Keeps `api.findings` current, for `mesoform status` and alerts. Never returns.
pub async fn keep_current(api: Api, settings: AgentSettings, feed: Option<Feed>) {
    let (paths, condition) = (api.paths.clone(), api.condition.clone());
    let disks = DiskWatch::start(move || {
        let of_engine = condition.borrow().last_engine.clone().unwrap_or_default().data_dirs;
        [paths.work_dir.clone(), paths.volumes()].into_iter().chain(of_engine).collect()
    });
    let (has_overlay, of_overlay) =
        (settings.containers.overlay.is_some(), watch::Sender::default());
    let (of_services, of_dns) =
        (watch::Sender::default(), watch::Sender::<Option<Problem>>::default());
    let probe = async {
        if let Some((feed, network_file)) = feed.as_ref().zip(settings.containers.overlay.as_ref())
        {
            tokio::join!(
                overlay::keep_probing(feed, &of_overlay),
                crate::services::keep_translating(feed, network_file, &of_services)
            );
        } else if feed.is_some() {
            // The overlay network may have been switched off.
            drop(
                mesoform_nftables::Connection::open()
                    .and_then(|kernel| kernel.remove(crate::services::TABLE)),
            );
        }
    };
    let collect = async {
        let mut ended = unreplaced::Watch::default();
        loop {
            let tasks = api.ask(Event::LiveTasks).await.unwrap_or_default();
            let mut found = api.condition.borrow().findings();
            found.extend(disks.warnings());
            found.extend(mesoform_notify::recent_restarts());
            // Docker closes the host to other forwarded packets only if it switches forwarding on itself, at its start.
            let forwards = has_overlay && api.condition.borrow().engine().is_some()
                || tasks.iter().any(|it| !it.addresses.is_empty());
            if forwards && settings.launcher == Launcher::Systemd {
                found.extend(kernel::restore_settings().await);
            }
            if settings.launcher == Launcher::Systemd && !tasks.is_empty() {
                found.extend(api.condition.borrow().last_engine.as_ref().and_then(fragile_engine));
            }
            found.extend(unchecked(&tasks).into_iter().chain(of_overlay.borrow().clone()));
            found.extend(
                ended.problem(
                    api.ask(Event::Unreplaced)
                        .await
                        .unwrap_or_default()
                        .iter()
                        .map(|it| it.task.to_string()),
                    Instant::now(),
                ),
            );
            found.extend(of_services.borrow().clone());
            found.extend(of_dns.borrow().clone());
            api.findings.send_modify(|all| {
                all.retain(memory::is_about_memory);
                all.extend(found);
            });
            let socket = api.condition.borrow().engine().map(|engine| engine.socket.clone());
            if let Some((feed, socket)) = feed.as_ref().zip(socket) {
                crate::services::report_unnamed(feed, &tasks, &socket).await;
            }
            sleep(INTERVAL).await;
        }
    };
    // A cluster on one machine shares it with the user's programs.
    let owns_host = settings.launcher == Launcher::Systemd;
    let of_host = OptionFuture::from(owns_host.then(|| memory::watch_host(&api)));
    let server = settings.containers.dns.as_ref().filter(|_| owns_host).map(|dns| dns.address);
    tokio::join!(
        probe,
        OptionFuture::from(server.map(|server| dns::keep_probing(&api, server, &of_dns))),
        links::keep_restoring(&api, &settings, feed.as_ref()),
        collect,
        of_host,
        memory::watch_kills(&api, owns_host)
    );
}

fn unchecked(tasks: &[LiveTask]) -> Option<Problem> {
    let (task, cause) = tasks.iter().find_map(|it| Some((&it.key.task, it.unchecked.as_ref()?)))?;
    let cause = format!("health checks cannot be run, such as that of {task}: {cause}");
    Some(Problem::new(
        Kind::Checks,
        "",
        cause,
        "repair the host or its container engine; until then, the last results count",
    ))
}

fn fragile_engine(engine: &EngineInfo) -> Option<Problem> {
    let cause = "Docker lacks `live-restore`, so each of its updates ends all containers";
    let cure = r#"add `"live-restore": true` to /etc/docker/daemon.json, and run `systemctl reload docker`, which ends none"#;
    (engine.lacks_live_restore && !engine.is_podman())
        .then(|| Problem::new(Kind::LiveRestore, "", cause, cure).into_warning())
}
