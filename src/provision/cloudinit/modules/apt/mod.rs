//! `apt`: settings, mirrors, and additional repositories with their keys.

mod entries;
mod files;
mod key;
mod main_list;
mod mirrors;
mod old_keys;
mod settings;
mod source;

use super::package_manager::PackageActions;
use super::{DeferredStep, Distro, Module};
use crate::fields::Fields;
use crate::host::HostReader;
use crate::{Action, Result};
use files::RepositoryFiles;
use main_list::MainList;
use settings::Settings;
use source::Source;

struct Apt {
    settings: Settings,
    main_list: MainList,
    sources: Vec<Source>,
}

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let section = old_keys::apt_section(fields)?;
    let mut fields = Fields::of(&section, "apt", fields.errors)?;
    let apt = Apt {
        settings: Settings::read(&mut fields),
        main_list: MainList::read(&mut fields),
        sources: Source::read_all(&mut fields),
    };
    fields.finish();
    Some(Box::new(apt))
}

fn apt_of(reader: &dyn HostReader) -> Option<PackageActions> {
    reader.which("apt-get").and_then(|_| PackageActions::of(reader))
}

impl Module for Apt {
    fn name(&self) -> &'static str {
        "apt_configure"
    }

    fn changes_package_sources(&self) -> bool {
        true
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        Ok(match apt_of(reader) {
            Some(apt) => self.settings.actions(reader, apt),
            None => {
                vec![Action::Note("apt has no effect, since the host has no apt-get".to_owned())]
            }
        })
    }

    fn deferred_steps(&self) -> Vec<&dyn DeferredStep> {
        vec![self]
    }
}

/// Writes no source unless all keys are available, since a source without its key makes each `apt-get update` fail.
impl DeferredStep for Apt {
    fn resource_name(&self) -> &str {
        "repositories"
    }

    fn actions(&self, reader: &dyn HostReader, is_check: bool) -> Result<Vec<Action>> {
        let Some(apt) = apt_of(reader) else { return Ok(Vec::new()) };
        let distro = Distro::of(reader)?;
        let values = self.main_list.mirrors.values(reader, &distro)?;
        let mut files = RepositoryFiles::new(reader, self.settings.proxies(), is_check);
        self.main_list.add_to(reader, &mut files, &distro, &values)?;
        for source in &self.sources {
            source.add_to(&mut files, &values)?;
        }
        let mut actions = files.into_actions()?;
        let mut commands = Vec::new();
        for source in &self.sources {
            commands.extend(source.command(&values)?);
        }
        if !commands.is_empty() {
            actions.extend(apt.provide(reader, source::ADD_PROGRAM, "software-properties-common"));
        }
        actions.extend(commands);
        // Also without changed files, since the update may have failed in the last run.
        if !self.sources.is_empty() {
            actions.push(apt.update());
        }
        Ok(actions)
    }
}
