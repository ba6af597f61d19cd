//! The client and the output of one command.

use super::status::{self, Detail, readiness};
use crate::cli::{ApiOptions, OutputFormat, OutputOptions};
use crate::commands::api::{ApiClient, ErrorResponse};
use crate::commands::confirm::{Confirmation, confirm};
use crate::exit::CommandError;
use crate::render::{self, Style, one_line};
use anyhow::bail;
use axum::http::Method;
use mesoform_api::apps::AppStatus;
use mesoform_api::{Call, Route};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::Write as _;
use std::sync::{Mutex, PoisonError};

/// The number of apps that the message about a running deployment names.
const MAX_BLOCKERS: usize = 5;

pub struct Session {
    pub client: ApiClient,
    pub options: ApiOptions,
    pub output: OutputOptions,
    /// For standard output.
    pub style: Style,
    printed_warnings: Mutex<BTreeSet<String>>,
}

#[derive(Serialize)]
struct Event<'a, T> {
    event: &'a str,
    #[serde(flatten)]
    fields: T,
}

/// Prints an object of `--output json`.
pub fn print_event(event: &str, fields: impl Serialize) {
    render::json_line(&Event { event, fields });
}

/// The line that [`print_event`] prints.
pub fn event_line(event: &str, fields: impl Serialize) -> String {
    render::json_text(&Event { event, fields }).unwrap_or_default()
}

pub fn print_warning(output: OutputOptions, message: &str) {
    if output.output == OutputFormat::Json {
        return print_event("warning", json!({ "message": message }));
    }
    let label = Style::of(output.color).bad("warning:");
    let _ = writeln!(std::io::stderr().lock(), "{label} {}", one_line(message));
}

impl Session {
    pub async fn new(options: &ApiOptions) -> anyhow::Result<Self> {
        let (client, output) = (ApiClient::new(options).await?, options.output);
        Ok(Self {
            client,
            options: options.clone(),
            output,
            style: Style::of_stdout(output.color),
            printed_warnings: Mutex::default(),
        })
    }

    pub fn is_json(&self) -> bool {
        self.output.output == OutputFormat::Json
    }

    /// `mesoform app ARGUMENTS` for this cluster, in backticks.
    pub fn command(&self, arguments: &str) -> String {
        format!("`mesoform app {arguments}{}`", self.client.options())
    }

    /// Prints a line for people, or an event with `fields`.
    pub fn say(&self, line: &str, event: &str, fields: impl Serialize) -> anyhow::Result<()> {
        match self.is_json() {
            true => print_event(event, fields),
            false => render::print_result(&(one_line(line) + "\n"))?,
        }
        Ok(())
    }

    pub fn warn(&self, message: &str) {
        print_warning(self.output, message);
    }

    /// Same as [`Self::warn`], unless this method has printed the same message before.
    pub fn warn_once(&self, message: &str) {
        let mut printed = self.printed_warnings.lock().unwrap_or_else(PoisonError::into_inner);
        if printed.insert(message.to_owned()) {
            self.warn(message);
        }
    }

    /// Sends a request that starts a deployment.
    pub async fn change<R>(&self, call: Call<R>) -> anyhow::Result<R::Response>
    where
        R: Route<Response: DeserializeOwned>,
    {
        self.change_at(call.method, &call.target, call.body.as_ref()).await
    }

    /// Same as [`Self::change`], for a route of Marathon.
    pub async fn change_at<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> anyhow::Result<T> {
        let error = tokio::select! {
            result = self.client.call(method, path, body) => match result {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            },
            _ = tokio::signal::ctrl_c() => bail!(CommandError::Interrupted(format!(
                "interrupted; {} shows whether the change was made",
                self.command("list")
            ))),
        };
        let response = error.downcast_ref::<ErrorResponse>();
        let Some(locks) = response.and_then(|it| it.body["deployments"].as_array()) else {
            return Err(error);
        };
        let ids: Vec<String> =
            locks.iter().filter_map(|it| Some(it["id"].as_str()?.to_owned())).collect();
        bail!(self.locked_message(&self.blockers(&ids).await))
    }

    /// The apps that these deployments wait for, those with problems first.
    pub async fn blockers(&self, deployments: &[String]) -> Vec<AppStatus> {
        let mut apps = status::read(&self.client, &[], Detail::Counts).await.unwrap_or_default();
        apps.retain(|app| {
            app.blocked_by.is_empty()
                && app.deployment.as_ref().is_some_and(|id| deployments.contains(id))
        });
        apps.sort_by_key(|app| (app.problem.is_none(), app.trouble().is_none()));
        apps
    }

    pub fn locked_message(&self, blockers: &[AppStatus]) -> String {
        let mut text =
            "a deployment of the same apps is still running; nothing was changed".to_owned();
        for app in blockers.iter().take(MAX_BLOCKERS) {
            let cause = app.trouble().map_or_else(|| readiness(app), str::to_owned);
            text += &format!("\n  it waits for {}", one_line(&format!("{}: {cause}", app.id)));
        }
        if let Some(app) = blockers.iter().find(|app| app.canary.is_some()) {
            let choice = super::canary::choice(self, &one_line(&app.id));
            return format!(
                "{text}\n{choice}, or replace the canary with `--canary PERCENT --force`"
            );
        }
        text += "\nadd --force to make this change anyway";
        if let Some(app) = blockers.iter().find(|app| app.version.is_some()) {
            let undo = self.command(&format!("rollback {}", one_line(&app.id)));
            text += &format!(", or undo that deployment with {undo}");
        }
        text
    }

    /// Asks whether the apps or groups that `lines` describe may be removed.
    pub async fn confirm_removal(&self, lines: Vec<String>) -> anyhow::Result<()> {
        let heading = format!("This removes from the cluster {}:", self.client.cluster());
        let lines = [heading].into_iter().chain(lines.iter().map(|line| format!("  {line}")));
        let (question, answer) = ("Enter yes to continue".to_owned(), "yes".to_owned());
        if !confirm(Confirmation { lines: lines.collect(), question, answer }).await {
            bail!("not confirmed; nothing was changed");
        }
        Ok(())
    }
}
