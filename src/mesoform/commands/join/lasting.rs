//! `mesoform join --master`, which lasting user data runs after it has downloaded the binary from that master.
//! If this fails, the user data tries the next master.

use super::local_identity::name_and_address;
use super::{message_of, print_once};
use crate::commands::certificate_request;
use crate::exit::Exit;
use crate::{log, render};
use anyhow::{Context as _, anyhow};
use mesoform_apply::JoiningAgent;
use mesoform_backoff::Backoff;
use mesoform_identity::{
    JoinResponse, LASTING_JOIN_PATH, Role, Root, inspect_ca_file, pinned_client_config,
};
use mesoform_settings::PrivacySettings;
use std::time::{Duration, Instant};

/// Requests at the longest pause stay within the master's rate limit.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(12));
/// How long refusals are retried, such as while the replaced agent counts as alive. Then the binary may be outdated.
const PATIENCE: Duration = Duration::from_secs(600);
/// The same for a master that cannot answer.
const PATIENCE_WITH_FAULTS: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_secs(60);
/// The plan has the operator's extra files.
const MAX_RESPONSE_BYTES: usize = 64 << 20;

pub async fn run(master: String) -> anyhow::Result<Exit> {
    log::start();
    let (began, mut backoff, mut last_message) = (Instant::now(), BACKOFF, String::new());
    while let Some(agent) = JoiningAgent::of_this_machine().map_err(message_of)? {
        let (error, patience) = match ask(&agent, &master).await {
            Ok(Ok(answer)) => {
                match tokio::task::spawn_blocking(move || agent.install(answer)).await? {
                    Ok(()) => break,
                    Err(error) => (message_of(error), PATIENCE),
                }
            }
            Ok(Err(refusal)) => (anyhow!("{master} refuses: {refusal}"), PATIENCE),
            Err(error) => (error.context(master.clone()), PATIENCE_WITH_FAULTS),
        };
        if began.elapsed() > patience {
            return Err(error);
        }
        print_once(&mut last_message, &format!("{error:#}"));
        tokio::time::sleep(backoff.next_pause()).await;
    }
    render::print_result("this host has joined its cluster\n")?;
    Ok(Exit::Success)
}

/// The inner error is a refusal that each master would give.
async fn ask(agent: &JoiningAgent, master: &str) -> anyhow::Result<Result<JoinResponse, String>> {
    let (name, address) = name_and_address(&[master.to_owned()])?;
    let request = serde_json::to_string(&agent.request(name, address).map_err(message_of)?)?;
    let cluster = inspect_ca_file(PrivacySettings::LASTING_USER_DATA.as_ref())?.cluster;
    let root = Root::all(&agent.ca_pem).into_iter().next().context("the user data has no CA")?;
    let tls = pinned_client_config(
        &root.pem,
        &root.fingerprint,
        &cluster,
        &[Role::Master],
        &[b"http/1.1"],
    )?;
    let (client, url) = (
        certificate_request::client(&tls, TIMEOUT)?,
        format!("https://{master}{LASTING_JOIN_PATH}"),
    );
    let (status, body) =
        certificate_request::post(&client, &url, request, MAX_RESPONSE_BYTES).await?;
    if status.is_success() {
        return Ok(Ok(serde_json::from_slice(&body).context("the response is invalid")?));
    }
    let message = String::from_utf8_lossy(&body).trim().to_owned();
    if status.is_client_error() { Ok(Err(message)) } else { Err(anyhow!(message)) }
}
