//! Asks about the risks of a change, refuses them, or warns of them.

use super::confirm::{Confirmation, confirm, has_terminal};
use super::session::{print_event, print_warning};
use crate::cli::{OutputFormat, OutputOptions, RiskOptions};
use anyhow::ensure;
use mesoform_api::risks::OpenRisks;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The user or the safeguards have not accepted a risk.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Declined(String);

/// The risks that the user of one command accepts.
#[derive(Default)]
pub struct Consent {
    allowed: Mutex<Vec<String>>,
    /// With `--yes` or `--force`. They skip the question, but accept nothing.
    is_unattended: bool,
}

impl Consent {
    pub fn new(options: &RiskOptions, is_unattended: bool) -> Self {
        Self { allowed: Mutex::new(options.allow.clone()), is_unattended }
    }

    /// The names of kinds.
    pub fn allowed(&self) -> MutexGuard<'_, Vec<String>> {
        self.allowed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Shows the risks that are not allowed, for `--check`. Returns whether the safeguards would refuse them.
    pub fn preview(&self, open: OpenRisks, output: OutputOptions) -> bool {
        let open = self.without_allowed(open, output);
        open.risks.iter().for_each(|risk| print_warning(output, &risk.to_string()));
        open.safeguards && !open.risks.is_empty()
    }

    /// Fails unless the change may go on. Then its risks are allowed.
    pub async fn decide(&self, open: OpenRisks, output: OutputOptions) -> anyhow::Result<()> {
        let open = self.without_allowed(open, output);
        if open.risks.is_empty() {
            return Ok(());
        }
        if has_terminal() && !self.is_unattended {
            let lines = open.risks.iter().map(|risk| format!("Risk: {risk}")).collect();
            let (question, answer) = ("Enter yes to accept this".to_owned(), "yes".to_owned());
            ensure!(
                confirm(Confirmation { lines, question, answer }).await,
                Declined("not confirmed; nothing was changed".to_owned())
            );
        } else {
            ensure!(!open.safeguards, Declined(open.to_string()));
            for risk in &open.risks {
                print_warning(
                    output,
                    &format!("{}; mesoform_safeguards=yes would refuse this", risk.loss),
                );
            }
        }
        self.allowed().extend(open.risks.into_iter().map(|risk| risk.kind));
        Ok(())
    }

    /// Whether `up` may go on with these risks. With `--check`, only shows them.
    pub async fn accepts(&self, open: &OpenRisks, is_check: bool, output: OutputOptions) -> bool {
        if is_check {
            self.preview(open.clone(), output);
        }
        is_check || self.decide(open.clone(), output).await.is_ok()
    }

    fn without_allowed(&self, mut open: OpenRisks, output: OutputOptions) -> OpenRisks {
        if output.output == OutputFormat::Json {
            open.risks.iter().for_each(|risk| print_event("risk", risk));
        }
        open.risks.retain(|risk| !self.allowed().contains(&risk.kind));
        open
    }
}
