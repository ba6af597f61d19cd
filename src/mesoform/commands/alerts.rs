//! `mesoform alerts`.

use super::app::status::age;
use super::session::Session;
use crate::cli::AlertsArgs;
use crate::exit::Exit;
use anyhow::bail;
use mesoform_api::monitoring::{Problem, ReceiverStatus};
use mesoform_api::routes::{ForgetHost, ListProblems, TestReceivers};
use mesoform_api::{Route as _, Timestamp};
use serde_json::json;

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

async fn list(session: &Session) -> anyhow::Result<bool> {
    let list = session.client.ask(ListProblems.call()).await?;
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
        let Problem { cause, cure, .. } = &current.problem;
        session.say(&format!("warning: {cause}; {cure}"), "early-warning", current)?;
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
