use super::users::RequestedAccounts;
use super::{Distro, Module, keys};
use crate::fields::Fields;
use crate::host::HostReader;
use crate::{Action, Result};

/// The default `authorized_keys` options for root's keys if root may not log in.
const LOGIN_DISABLED: &str = "no-port-forwarding,no-agent-forwarding,no-X11-forwarding,command=\"echo 'Please \
                        login as the user \\\"$USER\\\" rather than the user \\\"$DISABLE_USER\\\".';\
                        echo;sleep 10;exit 142\"";

/// Adds the document's `ssh_authorized_keys` for the default user and for root.
struct Ssh {
    keys: Vec<String>,
    accounts: RequestedAccounts,
    /// The `authorized_keys` options that keep root from logging in with its keys (`disable_root`).
    /// `None` if root may log in.
    options: Option<String>,
}

pub fn read(fields: &mut Fields<'_>, accounts: &RequestedAccounts) -> Option<Box<dyn Module>> {
    let keys = keys::read(fields);
    let disable = fields.flag("disable_root").unwrap_or(true);
    let options = fields.text("disable_root_opts").unwrap_or_else(|| LOGIN_DISABLED.to_owned());
    if keys.is_empty() {
        return None;
    }
    Some(Box::new(Ssh { keys, accounts: accounts.clone(), options: disable.then_some(options) }))
}

impl Module for Ssh {
    fn name(&self) -> &'static str {
        "ssh"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let user = self.accounts.default_user(&Distro::of(reader)?)?;
        let mut actions = Vec::new();
        // Like cloud-init, replaces `$USER` in `options` with `NONE` if there is no default user.
        let mut name = "NONE".to_owned();
        if let Some(user) = &user {
            name = user.name.clone().unwrap_or_default();
            actions.extend(keys::actions(reader, &name, &user.home(reader)?, &self.keys, None)?);
        }
        let options = self.options.as_ref();
        let options = options.map(|o| o.replace("$USER", &name).replace("$DISABLE_USER", "root"));
        actions.extend(keys::actions(reader, "root", "/root", &self.keys, options.as_deref())?);
        Ok(actions)
    }
}
