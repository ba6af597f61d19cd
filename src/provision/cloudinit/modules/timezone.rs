use super::{Distro, Family, Module};
use crate::fields::Fields;
use crate::host::{HostReader, PathKind};
use crate::{Action, CloudInitError, FileAction, Result};
use std::path::Path;

const ZONES: &str = "/usr/share/zoneinfo";
const LOCALTIME: &str = "/etc/localtime";

struct Timezone(String);

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let line = fields.node("timezone")?.line;
    let zone = fields.required("timezone")?;
    let is_plain = |part: &str| !part.is_empty() && part != "." && part != "..";
    if zone.starts_with('/') || !zone.split('/').all(is_plain) {
        let cause = format!("the timezone {zone:?} is not valid");
        fields.errors.add(
            line,
            cause,
            "use a name from /usr/share/zoneinfo, for example Europe/Paris",
        );
        return None;
    }
    Some(Box::new(Timezone(zone)))
}

impl Module for Timezone {
    fn name(&self) -> &'static str {
        "timezone"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let zone = Path::new(ZONES).join(&self.0);
        let Some(rules) = reader.bytes(&zone)? else {
            let cause = format!("{} does not exist on this host", zone.display());
            return Err(CloudInitError::host(
                "timezone",
                cause,
                "correct the name, or install tzdata",
            ));
        };
        let distro = Distro::of(reader)?;
        let mut actions = Vec::new();
        // Red Hat distributions have only the symlink `/etc/localtime`.
        if distro.family != Family::RedHat {
            let text = format!("{}\n", self.0.trim_end());
            actions.push(Action::File(FileAction::new("/etc/timezone", text)));
        }
        let current_kind = reader.status(Path::new(LOCALTIME))?.map(|status| status.kind);
        let is_copy = current_kind == Some(PathKind::File) && distro.family != Family::RedHat;
        actions.push(match is_copy {
            true => Action::File(FileAction {
                keep_attributes: true,
                ..FileAction::new(LOCALTIME, rules)
            }),
            false => Action::Link { path: LOCALTIME.into(), target: zone },
        });
        Ok(actions)
    }
}
