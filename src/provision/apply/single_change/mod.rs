//! Makes single changes with the files and commands of a host.

pub(crate) mod certificate;
mod containers;
mod engine;
mod files;
mod images;
mod overlay;
mod packages;
mod tear_down;
mod units;
mod users;

use crate::accounts::Accounts;
use crate::{Host, PlanSecrets, Result};
use mesoform_plan::{Change, ChangeKind, Event, Plan, Step};
use std::path::Path;

pub fn make_change(
    host: &mut Host,
    plan: &Plan,
    change: &Change,
    plan_secrets: &PlanSecrets,
    on_event: &mut dyn FnMut(Event),
) -> Result<()> {
    let Some(step) = plan.steps.get(change.step) else { return Ok(()) };
    match step {
        Step::User { name, home } => users::add(host, name, home),
        Step::UserAbsent { name } => users::remove(host, name),
        Step::Directory { path, ownership } => files::create_directory(host, path, ownership),
        Step::File { path, ownership, content } => files::write(host, path, ownership, content),
        Step::Credential { path, ownership, name, sha256 } => {
            files::write(host, path, ownership, plan_secrets.secret(name, sha256)?)
        }
        Step::Link { path, target } => files::link(host, path, target),
        Step::Binary { path, sha256, .. } => files::accept_uploaded_binary(host, path, sha256),
        Step::Absent { path, recursive } => {
            // If the agent's data is removed, first remove the images that are listed there.
            images::remove_pulled(host, path)?;
            files::remove(host, path, *recursive)
        }
        Step::Certificate { dir, role, owner, .. } => {
            let owner = Accounts::read(&host.tree)?.ids_with_own_group(owner)?;
            // An update only corrects owners and modes.
            let new_pair = if change.kind == ChangeKind::Update {
                None
            } else {
                Some(plan_secrets.certified_key(change.step)?)
            };
            certificate::install(host, dir, role, owner, new_pair)
        }
        Step::Unit { name, .. } => units::enable_or_disable(host, name, change.kind),
        Step::UnitAbsent { name } => {
            if name == overlay::UNIT {
                overlay::remove(host, &plan.cluster)?;
            }
            tear_down::before_removal(host, name)?;
            units::remove(host, name)?;
            // Containers run outside the slice of the tasks, so they are removed separately.
            if name == containers::SLICE {
                containers::remove_all(host, &plan.cluster)
            } else {
                Ok(())
            }
        }
        Step::Versions { dir, .. } => files::remove_version(host, dir, Path::new(&change.subject)),
        Step::Packages { names, unless } => {
            packages::install(host, names, unless, &change.subject, on_event)
        }
        Step::EngineSettings { registries } => engine::write_settings(host, registries, change),
        Step::Engine { .. } => engine::start_or_reload(host, change, on_event),
    }
}
