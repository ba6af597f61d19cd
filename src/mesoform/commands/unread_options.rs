//! Finds options that would have no effect. `-e` and `-u` are Ansible's, but users of Docker mean the container.

use super::session::Session;
use super::spec::load::{load_as_written, load_options};
use crate::exit::CommandError;
use anyhow::bail;

/// mesoform itself reads the variables that begin like this.
const KNOWN_PREFIXES: [&str; 3] = ["mesoform_", "ansible_", "zoo_id"];

/// A variable is read if the cluster comes from an inventory, and mesoform or this inventory knows its name.
pub async fn check_variables(session: &Session) -> anyhow::Result<()> {
    let (variables, sources) = (&session.options.extra_vars, session.client.inventories());
    if variables.is_empty() {
        return Ok(());
    }
    let mut names = Vec::from_iter(variables.iter().filter_map(|text| name_in(text)));
    if sources.is_empty() {
        // A file or JSON has no effect, either.
        names.extend(variables.iter().filter(|text| name_in(text).is_none()).map(|_| "…"));
    } else {
        names.retain(|name| !KNOWN_PREFIXES.iter().any(|prefix| name.starts_with(prefix)));
        if !names.is_empty() {
            // It may be valid only with the variables.
            let Ok(Ok(inventory)) = load_as_written(&load_options(sources, &[])?) else {
                return Ok(());
            };
            let listing = inventory.list_json();
            let words = || listing.split(|c: char| !c.is_alphanumeric() && c != '_');
            names.retain(|name| words().all(|word| word != *name));
        }
    }
    if names.is_empty() {
        return Ok(());
    }
    let cause =
        format!("-e sets variables of the inventory, and nothing reads {}", names.join(", "));
    let cure = "`mesoform compose run -e NAME=VALUE` and `compose exec -e` set a variable of a command; files take theirs from the environment";
    refuse_or_warn(session, &cause, cure).await
}

/// For the commands that run a program. The user is read only if the API is reached through SSH.
pub async fn check_user(session: &Session) -> anyhow::Result<()> {
    let Some(user) = &session.options.user else { return Ok(()) };
    if session.client.uses_ssh().await? {
        return Ok(());
    }
    let cause = format!("-u is the user for SSH, so the command would not run as {user}");
    let cure = "`mesoform compose exec -u USER` and `compose run -u` set the user in a container; for SSH, use `-e ansible_user=USER`";
    refuse_or_warn(session, &cause, cure).await
}

async fn refuse_or_warn(session: &Session, cause: &str, cure: &str) -> anyhow::Result<()> {
    // A read-only token cannot ask, and changes nothing.
    if session.has_safeguards().await.unwrap_or(false) {
        bail!(CommandError::Usage(format!("{cause}; nothing was done. {cure}")));
    }
    session.warn(&format!("{cause}. {cure}"));
    Ok(())
}

/// The name in `NAME=VALUE`, or in Docker's `NAME`. Files and JSON have none.
fn name_in(text: &str) -> Option<&str> {
    let is_other_form = text.trim_start().starts_with(['@', '{']);
    text.split('=').next().map(str::trim).filter(|_| !is_other_form)
}
