//! The client and the output of one command.

use super::risks::Consent;
use crate::cli::{ApiOptions, ChangeOptions, OutputFormat, OutputOptions};
use crate::commands::api::{ApiClient, ErrorResponse, query_value};
use crate::commands::confirm::{Confirmation, confirm};
use crate::commands::ctrl_c::ctrl_c;
use crate::exit::CommandError;
use crate::render::{self, Style, one_line};
use anyhow::bail;
use axum::http::Method;
use mesoform_api::risks::OpenRisks;
use mesoform_api::{Call, Route, routes};
use serde::de::DeserializeOwned;
use serde::{Deserialize as _, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::Write as _;
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError};

/// The refusal of a change whose apps these deployments lock.
#[derive(Debug, thiserror::Error)]
#[error("a deployment of the same apps is still running; nothing was changed")]
pub struct Locked(pub Vec<String>);

pub struct Session {
    pub client: ApiClient,
    pub options: ApiOptions,
    pub output: OutputOptions,
    /// For standard output.
    pub style: Style,
    pub consent: Consent,
    /// Whether the scheduler may have accepted a release of this command, or has recorded its refusal.
    pub has_sent_release: AtomicBool,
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
    let _ = render::above_progress(|| writeln!(std::io::stderr(), "{label} {}", one_line(message)));
}

impl Session {
    pub async fn new(options: &ApiOptions) -> anyhow::Result<Self> {
        let (client, output) = (ApiClient::new(options).await?, options.output);
        let session = Self {
            client,
            options: options.clone(),
            output,
            style: Style::of_stdout(output.color),
            consent: Consent::default(),
            has_sent_release: AtomicBool::new(false),
            printed_warnings: Mutex::default(),
        };
        // The commands of the operator have the variables for their hosts.
        if !options.is_operator {
            super::unread_options::check_variables(&session).await?;
        }
        Ok(session)
    }

    /// For a command that changes apps. `is_confirmed` is its `--yes`.
    pub async fn for_change(
        options: &ApiOptions,
        change: &ChangeOptions,
        is_confirmed: bool,
    ) -> anyhow::Result<Self> {
        Ok(Self::new(options)
            .await?
            .with_consent(Consent::new(&change.risks, is_confirmed || change.force)))
    }

    pub fn with_consent(self, consent: Consent) -> Self {
        Self { consent, ..self }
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

    /// Sends a change. If it has risks, the scheduler first refuses it, so that the user can be asked.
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
        let send = self
            .with_risks(path, async |target| self.client.call(method.clone(), target, body).await);
        tokio::select! {
            result = send => result,
            _ = ctrl_c() => bail!(CommandError::Interrupted(format!(
                "interrupted; {} shows whether the change was made",
                self.command("list")
            ))),
        }
    }

    /// Repeats `request` with the risks that the user accepts.
    pub async fn with_risks<T>(
        &self,
        path: &str,
        request: impl AsyncFn(&str) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        loop {
            let allowed = self.consent.allowed().clone();
            let separator = if path.contains('?') { '&' } else { '?' };
            let kinds =
                String::from_iter(allowed.iter().map(|it| format!("&allow={}", query_value(it))));
            let target = format!("{path}{separator}risks=refuse{kinds}");
            let error = match request(&target).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let Some(ErrorResponse { body: refusal, .. }) = error.downcast_ref() else {
                return Err(error);
            };
            if let Some(locks) = refusal["deployments"].as_array() {
                bail!(Locked(
                    locks.iter().filter_map(|it| it["id"].as_str()).map(str::to_owned).collect()
                ));
            }
            match OpenRisks::deserialize(refusal) {
                Ok(open) if open.risks.iter().any(|it| !allowed.contains(&it.kind)) => {
                    self.consent.decide(open, self.output).await?
                }
                _ => return Err(error),
            }
        }
    }

    /// The setting that the cluster has stored. Version 0.4 has none.
    pub async fn has_safeguards(&self) -> anyhow::Result<bool> {
        match self.client.dry_run(routes::Release.call().body(&Default::default())).await {
            Err(error) if error.downcast_ref().is_some_and(ErrorResponse::is_unknown_route) => {
                Ok(false)
            }
            plan => Ok(plan?.safeguards),
        }
    }

    /// Asks whether the apps or groups that `lines` describe may be removed.
    pub async fn confirm_removal(&self, lines: Vec<String>) -> anyhow::Result<()> {
        self.confirm("removes from", lines).await
    }

    /// Asks whether the command may do `action` to what `lines` describe.
    pub async fn confirm(&self, action: &str, lines: Vec<String>) -> anyhow::Result<()> {
        let heading = format!("This {action} the cluster {}:", self.client.cluster());
        let lines = [heading].into_iter().chain(lines.iter().map(|line| format!("  {line}")));
        let (question, answer) = ("Enter yes to continue".to_owned(), "yes".to_owned());
        if !confirm(Confirmation { lines: lines.collect(), question, answer }).await {
            bail!("not confirmed; nothing was changed");
        }
        Ok(())
    }
}
