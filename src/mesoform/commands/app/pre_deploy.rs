//! Shows the output of the commands that run before a release.

use super::logs;
use super::session::Session;
use crate::cli::{LogsArgs, Tail};
use mesoform_api::Route as _;
use mesoform_api::deploy::DeployPlan;
use mesoform_api::routes::ListTasks;
use serde_json::json;
use std::pin::pin;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// For the rest of the output after the deployment has ended.
const GRACE: Duration = Duration::from_secs(5);

/// Prints the output while `waiting` follows the deployment. The result does not depend on the output.
pub async fn with_output<T>(
    session: &Session,
    plan: &DeployPlan,
    waiting: impl Future<Output = T>,
) -> T {
    let ended = CancellationToken::new();
    let (mut waiting, mut printing) = (pin!(waiting), pin!(print_all(session, plan, &ended)));
    tokio::select! {
        () = &mut printing => waiting.await,
        result = &mut waiting => {
            ended.cancel();
            let _ = timeout(GRACE, printing).await;
            result
        }
    }
}

async fn print_all(session: &Session, plan: &DeployPlan, ended: &CancellationToken) {
    let mut pending = Vec::from_iter(
        plan.apps.iter().filter_map(|app| Some((&app.id, app.pre_deploy_task.as_ref()?))),
    );
    while !pending.is_empty() {
        let is_last_round = ended.is_cancelled();
        for (app, start) in std::mem::take(&mut pending) {
            let tasks = session
                .client
                .ask(ListTasks.call().with("q", start))
                .await
                .map(|list| list.page.items)
                .unwrap_or_default();
            match tasks.into_iter().find(|task| task.id.starts_with(start)) {
                Some(task) => print_one(session, app, task.id, task.host.unwrap_or_default()).await,
                None if is_last_round => {}
                None => pending.push((app, start)),
            }
        }
        ended.run_until_cancelled(sleep(POLL_INTERVAL)).await;
    }
}

async fn print_one(session: &Session, app: &str, task: String, host: String) {
    let fields = json!({ "app": app, "task": task, "host": host });
    let _ = session.say(
        &format!("{app}: the command before the release runs on {host}"),
        "pre-deploy",
        fields,
    );
    let args = LogsArgs {
        container: None,
        id: task,
        follow: true,
        tail: Some(Tail::All),
        period: Default::default(),
        timestamps: false,
        stream: None,
        ended: 1,
        no_prefix: true,
        requests: false,
        errors: false,
        separates_streams: true,
        api: session.options.clone(),
    };
    if let Err(error) = logs::run(session, &args).await {
        session.warn(&format!("the output of the command is incomplete: {error:#}"));
    }
}
