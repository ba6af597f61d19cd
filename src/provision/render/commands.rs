//! The commands that a host runs at its first boot, for the steps that do not write a file: they
//! create folders and symlinks, and enable and start units.

use crate::{BootConfig, Directory, Link, pack};
use mesoform_plan::Ownership;

/// Returns the commands in order, as argument lists. They do not wait for services, since services
/// may wait for other hosts for a long time.
pub(crate) fn commands(boot: &BootConfig) -> Vec<Vec<String>> {
    let mut all = Vec::from_iter(boot.is_packed().then(|| args(["sh", pack::SCRIPT])));
    all.extend(boot.directories.iter().map(directory));
    all.extend(boot.links.iter().map(link));
    let units: Vec<&str> = boot.enabled().collect();
    if units.is_empty() {
        return all;
    }
    all.push(args(["systemctl", "daemon-reload"]));
    all.push(args(["systemctl", "enable"].into_iter().chain(units.iter().copied())));
    // If certificates or the binary are missing, `mesoform up` starts the services later.
    let start: Vec<&str> = match boot.missing_parts.is_empty() {
        true => units,
        false => boot.fetch.iter().map(String::as_str).collect(),
    };
    if !start.is_empty() {
        all.push(args(["systemctl", "start", "--no-block"].into_iter().chain(start)));
    }
    all
}

fn directory(directory: &Directory) -> Vec<String> {
    let Ownership { user, group, mode } = &directory.ownership;
    let mut command = args(["install", "-d", "-m", &format!("{mode:04o}")]);
    for (option, name) in [("-o", user), ("-g", group)] {
        if !name.is_empty() {
            command.extend(args([option, name]));
        }
    }
    command.push(directory.path.display().to_string());
    command
}

fn link(link: &Link) -> Vec<String> {
    let (path, target) = (link.path.display().to_string(), link.target.display().to_string());
    args(["ln", "-sfn", &target, &path])
}

fn args<'a>(args: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    args.into_iter().map(str::to_owned).collect()
}
