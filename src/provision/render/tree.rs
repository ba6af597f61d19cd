//! Renders a plan as a tree of files, for images, packages and other tools.

use crate::boot::HOSTNAME_FILE;
use crate::{BootConfig, File, Link};
use mesoform_plan::{Ownership, paths, unit_file, wants_link};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// Configuration of systemd-sysusers and systemd-tmpfiles, since copying the tree does not preserve
/// file owners.
const SYSUSERS: &str = "/etc/sysusers.d/mesoform.conf";
const TMPFILES: &str = "/etc/tmpfiles.d/mesoform.conf";

/// Entries by their path on the host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileTree(pub Vec<(PathBuf, Entry)>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    File { ownership: Ownership, content: String },
    Link { target: PathBuf },
}

/// Files, links and enabled units. systemd creates users and folders at boot.
pub fn tree(boot: &BootConfig) -> FileTree {
    let mut entries: Vec<(PathBuf, Entry)> = Vec::new();
    let mut file = |path: PathBuf, ownership: Ownership, content: String| {
        entries.push((path, Entry::File { ownership, content }));
    };
    if let Some(hostname) = &boot.hostname {
        file(HOSTNAME_FILE.into(), Ownership::root(0o644), format!("{hostname}\n"));
    }
    if !boot.users.is_empty() {
        file(SYSUSERS.into(), Ownership::root(0o644), sysusers(boot));
    }
    file(TMPFILES.into(), Ownership::root(0o644), tmpfiles(boot));
    // A copy of the tree would overwrite the settings of an engine in the image, so the host writes them.
    let settings = boot.docker_settings();
    let install_unit = boot.engine.as_ref().map(|engine| match settings {
        Some((for_new, for_existing)) => engine.install_with_settings(for_new, for_existing),
        None => engine.install.clone(),
    });
    for source in own_files(boot).chain(&install_unit) {
        file(source.path.clone(), source.ownership.clone(), source.content.clone());
    }
    let links =
        boot.links.iter().cloned().chain(boot.enabled().flat_map(|unit| install_links(boot, unit)));
    let install_unit_link = boot.engine.iter().map(|_| Link {
        path: wants_link(paths::PACKAGES_UNIT),
        target: unit_file(paths::PACKAGES_UNIT),
    });
    let links = links.chain(install_unit_link);
    entries.extend(links.map(|link| (link.path, Entry::Link { target: link.target })));
    FileTree(entries)
}

fn own_files(boot: &BootConfig) -> impl Iterator<Item = &File> {
    let settings = boot.docker_settings().map(|(for_new, _)| &for_new.path);
    boot.files.iter().filter(move |file| Some(&file.path) != settings)
}

fn sysusers(boot: &BootConfig) -> String {
    let mut text = heading(boot);
    for user in &boot.users {
        let _ = writeln!(text, "u {} - \"mesoform\" {}", user.name, user.home.display());
    }
    text
}

/// Creates the folders, and sets the owners and modes of the files.
fn tmpfiles(boot: &BootConfig) -> String {
    let mut text = heading(boot);
    let name = |name: &str| if name.is_empty() { "root".to_owned() } else { name.to_owned() };
    for directory in &boot.directories {
        let Ownership { user, group, mode } = &directory.ownership;
        let (path, user, group) = (quoted(&directory.path), name(user), name(group));
        let _ = writeln!(text, "d {path} {mode:04o} {user} {group}");
    }
    for file in own_files(boot) {
        let Ownership { user, group, mode } = &file.ownership;
        let (path, user, group) = (quoted(&file.path), name(user), name(group));
        let _ = writeln!(text, "z {path} {mode:04o} {user} {group}");
    }
    text
}

fn heading(boot: &BootConfig) -> String {
    format!("# {} of the cluster {}, rendered by mesoform.\n", boot.host, boot.cluster)
}

/// Quotes a path for systemd-tmpfiles.
fn quoted(path: &Path) -> String {
    let path = path.display().to_string().replace('%', "%%");
    let plain = |c: char| !c.is_whitespace() && !matches!(c, '"' | '\'' | '\\');
    if path.chars().all(plain) {
        return path;
    }
    format!("\"{}\"", path.replace('\\', "\\\\").replace('"', "\\\""))
}

/// The links that `systemctl enable` would create.
fn install_links(boot: &BootConfig, unit: &str) -> Vec<Link> {
    let file = Path::new(paths::SYSTEMD_UNIT_DIR).join(unit);
    let Some(source) = boot.files.iter().find(|source| source.path == file) else {
        return Vec::new();
    };
    // `key` is a key of the section `[Install]`; `folder` is the suffix of the folder for its links.
    let links_for = |key: &str, folder: &str| {
        let settings = source.content.lines().filter_map(|line| line.split_once('='));
        let values = settings.filter(|(name, _)| name.trim() == key).map(|(_, value)| value);
        let targets = values.flat_map(str::split_whitespace);
        let link = |target: &str| Link {
            path: Path::new(paths::SYSTEMD_UNIT_DIR).join(format!("{target}.{folder}")).join(unit),
            target: file.clone(),
        };
        targets.map(link).collect::<Vec<_>>()
    };
    [links_for("WantedBy", "wants"), links_for("RequiredBy", "requires")].concat()
}
