//! `mesoform alerts`.

use super::app::status::age;
use super::session::Session;
use crate::cli::AlertsArgs;
use crate::exit::Exit;
use anyhow::bail;
use mesoform_api::cluster::Health;
use mesoform_api::monitoring::{Problem, ProblemList, ReceiverStatus};
use mesoform_api::routes::{ForgetHost, ListProblems, ShowHealth, TestReceivers};
use mesoform_api::{Route as _, Timestamp};
use serde_json::json;
use std::convert::Infallible;
use std::time::Duration;

/// A leader answers sooner.
const PATIENCE: Duration = Duration::from_millis(500);
const NO_RECEIVERS: &str = "nobody is notified of problems; `mesoform secret set mesoform/webhook` takes the URL of a receiver";

pub async fn run(args: AlertsArgs) -> anyhow::Result<Exit> {
    let session = Session::new(&args.api).await?;
    if let Some(host) = &args.forget {
        session.client.ask(ForgetHost.at(&[host])).await?;
        session.say(
            &format!("{host} is no problem until its agent has connected again"),
            "forgotten",
            json!({ "host": host }),
        )?;
        return Ok(Exit::Success);
    }
    let is_well = if args.test { test(&session).await? } else { list(&session).await? };
    Ok(if is_well { Exit::Success } else { Exit::HostFailed })
}

async fn test(session: &Session) -> anyhow::Result<bool> {
    let receivers = session.client.ask(TestReceivers.call()).await?.receivers;
    if receivers.is_empty() {
        bail!(NO_RECEIVERS);
    }
    print_receivers(session, &receivers, "has accepted the test")?;
    Ok(receivers.iter().all(|receiver| receiver.error.is_none()))
}

/// Fails at once if `health` shows no leader. The request would wait for one.
pub async fn current_list(session: &Session, health: &Health) -> anyhow::Result<ProblemList> {
    if !has_leader(health) {
        bail!("no scheduler leads");
    }
    session.client.ask(ListProblems.call()).await
}

fn has_leader(health: &Health) -> bool {
    health.schedulers.iter().any(|scheduler| scheduler.leader && scheduler.reachable)
}

async fn list(session: &Session) -> anyhow::Result<bool> {
    // The list waits for the next leader. Until then, the operator learns what is known without one.
    let explain_wait = async {
        tokio::time::sleep(PATIENCE).await;
        let health = session.client.ask(ShowHealth.call()).await.ok();
        if let Some(health) = health.filter(|health| !has_leader(health)) {
            session.warn(&format!("{}; waiting for a leader", health.problems.join("; ")));
        }
        std::future::pending::<Infallible>().await
    };
    let list = tokio::select! {
        list = session.client.ask(ListProblems.call()) => list?,
        never = explain_wait => match never {},
    };
    for current in &list.problems {
        let (Problem { cause, cure, .. }, seconds) =
            (&current.problem, current.since.seconds_until(Timestamp::now()));
        session.say(
            &format!("for {}: {cause}; {cure}", age(seconds as u64)),
            "problem",
            current,
        )?;
    }
    for current in &list.warnings {
        let Problem { cause, cure, happened, .. } = &current.problem;
        let label = if happened.is_some() { "earlier" } else { "warning" };
        session.say(&format!("{label}: {cause}; {cure}"), "early-warning", current)?;
    }
    if list.problems.is_empty() {
        session.say("the cluster knows of no problem", "well", json!({}))?;
    }
    print_receivers(session, &list.receivers, "is set")?;
    if list.receivers.is_empty() {
        session.warn(NO_RECEIVERS);
    }
    Ok(list.problems.is_empty())
}

fn print_receivers(
    session: &Session,
    receivers: &[ReceiverStatus],
    success: &str,
) -> anyhow::Result<()> {
    receivers.iter().try_for_each(|receiver| {
        let result =
            receiver.error.as_ref().map_or(success.to_owned(), |error| format!("fails: {error}"));
        session.say(&format!("the {} {result}", receiver.name), "receiver", receiver)
    })
}
