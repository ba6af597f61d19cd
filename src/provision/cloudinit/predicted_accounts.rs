//! Predicts in a dry run whether the owners of files will exist.

use crate::accounts::Accounts;
use crate::host::{HostReader, is_kernel_file};
use crate::{Action, CloudInitError, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use std::collections::BTreeSet;
use std::path::Path;

/// What the earlier actions of a dry run would have done to users and groups.
#[derive(Debug, Default)]
pub struct PredictedAccounts {
    /// Users and groups in one set, since `useradd` also creates a group with the name of the user.
    created: BTreeSet<String>,
    /// Whether an action may have created other accounts, as scripts and packages do.
    is_incomplete: bool,
}

impl PredictedAccounts {
    /// Records an action that would change the host.
    pub fn record(&mut self, action: &Action) {
        match action {
            Action::Run(command) => match (command.kind, command.resource) {
                (ChangeKind::Create, ResourceKind::User | ResourceKind::Group) => {
                    self.created.insert(command.subject.clone());
                }
                (_, ResourceKind::Command | ResourceKind::Package) => self.is_incomplete = true,
                _ => {}
            },
            Action::File(file) => {
                let is_account_file = |path: &&str| file.path == Path::new(path);
                self.is_incomplete |= ["/etc/passwd", "/etc/group"].iter().any(is_account_file);
            }
            _ => {}
        }
    }

    /// Returns a warning if the owner of the action's file may be missing.
    ///
    /// # Errors
    /// The owner will be missing. The error is the same as that of a real run.
    pub fn check_owner(&self, reader: &dyn HostReader, action: &Action) -> Result<Option<String>> {
        let Action::File(file) = action else { return Ok(None) };
        if file.keep_attributes || is_kernel_file(&file.path) {
            return Ok(None);
        }
        let missing = file.owner.missing_accounts(&Accounts::of(reader)?);
        let Some((kind, name)) = missing.iter().find(|(_, name)| !self.created.contains(name))
        else {
            return Ok(None);
        };
        if !self.is_incomplete {
            return Err(CloudInitError::missing_owner(&file.path, kind, name));
        }
        Ok(Some(format!(
            "{} cannot be written unless an earlier command or package creates the {kind} {name:?}",
            file.path.display()
        )))
    }
}
