//! Authorizes the keys of accounts at GitHub and Launchpad. Hosts need no program `ssh-import-id`.

use super::key_owner::{KEY, KeyOwner};
use super::user::User;
use super::users::RequestedAccounts;
use super::{DeferredStep, Distro, Module, keys};
use crate::fields::Fields;
use crate::host::HostReader;
use crate::{Action, CloudInitError, Result};

struct SshImportId(Vec<Import>);

struct Import {
    user: User,
    owner: KeyOwner,
}

pub fn read(fields: &mut Fields<'_>, accounts: &RequestedAccounts) -> Option<Box<dyn Module>> {
    let for_default_user = KeyOwner::read_all(fields);
    if !accounts.has_default_user() && !for_default_user.is_empty() {
        fields.ignored(KEY, "add default to users, or move the key into an entry of users");
    }
    let mut imports = Vec::new();
    for user in accounts.users() {
        if user.is_default && !user.key_owners.is_empty() {
            let cause = "ssh_import_id has no effect in the settings of the default user";
            fields.errors.warn(fields.line, cause, "move it to the top level");
        }
        let owners = if user.is_default { &for_default_user } else { &user.key_owners };
        if user.no_home && !owners.is_empty() {
            fields.invalid(
                KEY,
                "needs a home folder",
                "remove system or no_create_home from the user",
            );
        }
        imports
            .extend(owners.iter().map(|owner| Import { user: user.clone(), owner: owner.clone() }));
    }
    (!imports.is_empty()).then(|| Box::new(SshImportId(imports)) as _)
}

impl Module for SshImportId {
    fn name(&self) -> &'static str {
        KEY
    }

    fn actions(&self, _: &dyn HostReader) -> Result<Vec<Action>> {
        Ok(Vec::new())
    }

    fn deferred_steps(&self) -> Vec<&dyn DeferredStep> {
        self.0.iter().map(|import| import as _).collect()
    }
}

impl DeferredStep for Import {
    fn resource_name(&self) -> &str {
        self.user.name.as_deref().unwrap_or("default")
    }

    fn actions(&self, reader: &dyn HostReader, is_check: bool) -> Result<Vec<Action>> {
        let KeyOwner(id) = &self.owner;
        let lines = match self.owner.download(reader) {
            Ok(lines) => lines,
            // The server may need a CA or a name that the document adds.
            Err(cause) if is_check => {
                let text = format!(
                    "{KEY} fails unless earlier changes give access to the keys of {id}: {cause}"
                );
                return Ok(vec![Action::Note(text)]);
            }
            Err(cause) => {
                let remedy = "check the name and the host's network, or write the keys into ssh_authorized_keys";
                return Err(CloudInitError::host(id, cause, remedy));
            }
        };
        let user = match self.user.is_default {
            true => self.user.clone().with_defaults_of(&Distro::of(reader)?)?,
            false => self.user.clone(),
        };
        // With empty options, a key that is already authorized keeps its restrictions.
        keys::actions(
            reader,
            user.name.as_deref().unwrap_or_default(),
            &user.home(reader)?,
            &lines,
            Some(""),
        )
    }
}
