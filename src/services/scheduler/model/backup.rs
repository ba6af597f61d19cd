//! How an app wants its volumes to be backed up.

use super::{AppDefinition, Problems, Volume, VolumeMode};
use mesoform_api::labels::{
    BACKUP, BACKUP_COMMAND, BACKUP_TIMEOUT_SECONDS, BACKUP_VOLUMES, RESTORE_COMMAND,
};
use mesoform_api::volumes::OF_IMAGE;
use std::collections::BTreeMap;
use std::path::Path;

/// Apps mount these paths of a host for its devices, its sockets or its state, and not for their own data.
const SYSTEM_PATHS: [&str; 8] =
    ["/dev", "/etc/localtime", "/proc", "/run", "/sys", "/tmp", "/var/log", "/var/run"];

/// Of one volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupMethod {
    Snapshot,
    Stop,
    Live,
    Dump,
    None,
    /// The app says nothing, so the schedule decides between a snapshot and no backup.
    Default,
    /// The app has a dump and several volumes, and does not say which the dump covers.
    Unstated,
}

/// What writes or reads a dump.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DumpTool {
    Postgres,
    Mysql,
    Command(String),
}

impl BackupMethod {
    fn parse(word: &str) -> Option<Self> {
        let all = [
            ("snapshot", Self::Snapshot),
            ("stop", Self::Stop),
            ("live", Self::Live),
            ("dump", Self::Dump),
            ("none", Self::None),
        ];
        all.into_iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(word.trim()))
            .map(|(_, method)| method)
    }
}

impl AppDefinition {
    /// Whether a label names a method that saves something.
    pub fn wants_backups(&self) -> bool {
        let saves = |method| !matches!(method, BackupMethod::None | BackupMethod::Default);
        self.backup_methods().into_values().any(saves)
            || self.shares_own_volumes() && saves(self.default_backup_method())
    }

    /// The method for the volumes of which the app says nothing else.
    pub fn default_backup_method(&self) -> BackupMethod {
        match BACKUP.text(&self.labels).and_then(BackupMethod::parse) {
            Some(method) if method != BackupMethod::Dump => method,
            _ if self.dump_tool().is_some() => BackupMethod::Unstated,
            _ => BackupMethod::Default,
        }
    }

    /// By the paths of its persistent volumes.
    pub fn backup_methods(&self) -> BTreeMap<&str, BackupMethod> {
        let mut all = BTreeMap::from_iter(
            self.volume_sizes().into_keys().map(|path| (path, self.default_backup_method())),
        );
        all.extend(self.stated_methods().flatten());
        // The user has not asked for the volumes of the image, which may have the data.
        for (path, method) in &mut all {
            if path.starts_with(OF_IMAGE) && *method == BackupMethod::Unstated {
                *method = BackupMethod::Dump;
            }
        }
        let open = all.iter_mut().filter(|(path, method)| {
            !path.starts_with(OF_IMAGE)
                && matches!(method, BackupMethod::Dump | BackupMethod::Unstated)
        });
        if let [(_, only)] = &mut Vec::from_iter(open)[..] {
            **only = BackupMethod::Dump;
        }
        all
    }

    /// The paths in the container at which it writes to its host or to an external volume, unless it says `none` for them.
    pub fn unsaved_mounts(&self) -> Vec<&str> {
        let is_data = |volume: &&Volume| match volume {
            Volume::Host { host_path, mode: VolumeMode::Rw, .. } => {
                host_path.starts_with('/')
                    && !host_path.ends_with(".sock")
                    && !SYSTEM_PATHS.iter().any(|system| Path::new(host_path).starts_with(system))
            }
            Volume::External { mode, .. } => *mode == VolumeMode::Rw,
            _ => false,
        };
        let mounts = self.container.iter().flat_map(|container| &container.volumes).filter(is_data);
        let mut paths = Vec::from_iter(mounts.map(Volume::container_path));
        paths.retain(|path| {
            self.default_backup_method() != BackupMethod::None
                && !self
                    .statements()
                    .flatten()
                    .any(|(stated, _)| Path::new(stated) == Path::new(path))
        });
        paths
    }

    /// The words of the label for single volumes. `None` for an invalid one.
    fn statements(&self) -> impl Iterator<Item = Option<(&str, BackupMethod)>> {
        let words = BACKUP_VOLUMES.text(&self.labels).unwrap_or_default().split_whitespace();
        words.flat_map(|word| word.split_terminator(',')).map(|word| {
            let (path, method) = word.rsplit_once('=')?;
            Some((path, BackupMethod::parse(method)?))
        })
    }

    /// By the paths of persistent volumes. `None` for an invalid word. Any other mount may only say `none`.
    fn stated_methods(&self) -> impl Iterator<Item = Option<(&str, BackupMethod)>> {
        let is_mounted = |path: &str| {
            let mut mounts = self.container.iter().flat_map(|container| &container.volumes);
            mounts.any(|mount| Path::new(mount.container_path()) == Path::new(path))
        };
        self.statements().filter_map(move |statement| {
            let Some((path, method)) = statement else { return Some(None) };
            match self.persistent_volume_at(path) {
                None if method == BackupMethod::None && is_mounted(path) => None,
                volume => Some(volume.map(|volume| (volume, method))),
            }
        })
    }

    /// The volume that has this path, or that a second entry mounts there.
    fn persistent_volume_at(&self, path: &str) -> Option<&str> {
        let is_path = |other: &str| other.trim_end_matches('/') == path.trim_end_matches('/');
        let mounted =
            self.container.iter().flat_map(|it| &it.volumes).find_map(|volume| match volume {
                Volume::Host { container_path, host_path, .. } if is_path(container_path) => {
                    host_path.trim_start_matches("./").split('/').next()
                }
                _ => None,
            });
        self.volume_sizes().into_keys().find(|it| is_path(it) || mounted == Some(it))
    }

    pub fn dump_tool(&self) -> Option<DumpTool> {
        self.database().or_else(|| self.command_in(BACKUP_COMMAND.name))
    }

    pub fn restore_tool(&self) -> Option<DumpTool> {
        self.command_in(RESTORE_COMMAND.name).or_else(|| self.database())
    }

    fn command_in(&self, label: &str) -> Option<DumpTool> {
        self.labels.get(label).filter(|it| !it.trim().is_empty()).cloned().map(DumpTool::Command)
    }

    fn database(&self) -> Option<DumpTool> {
        match BACKUP.text(&self.labels)?.trim().to_lowercase().as_str() {
            "postgres" | "postgresql" => Some(DumpTool::Postgres),
            "mysql" | "mariadb" => Some(DumpTool::Mysql),
            _ => None,
        }
    }

    /// Whether version 0.5 would save less than the app asks for.
    pub fn asks_for_snapshots(&self) -> bool {
        let stated = self.statements().flatten().map(|(_, method)| method);
        stated.chain([self.default_backup_method()]).any(|method| method == BackupMethod::Snapshot)
    }

    /// Whether version 0.4 would save less than the app asks for.
    pub fn has_newer_backup_labels(&self) -> bool {
        self.database().is_some() || self.labels.contains_key(BACKUP_VOLUMES.name)
    }
}

pub(super) fn validate(app: &AppDefinition, problems: &mut Problems) {
    super::labels::check(&BACKUP_TIMEOUT_SECONDS, app, problems);
    validate_volumes(app, problems);
    let [has_method, has_command, has_restore] =
        [BACKUP.name, BACKUP_COMMAND.name, RESTORE_COMMAND.name]
            .map(|name| app.labels.contains_key(name));
    let message = match app.default_backup_method() {
        _ if !has_method && !has_command => return,
        _ if has_method && has_command => {
            format!(
                "excludes {BACKUP_COMMAND}; {BACKUP_VOLUMES} gives single volumes another method"
            )
        }
        _ if has_restore && app.database().is_some() => {
            format!("reads its dumps itself; remove {RESTORE_COMMAND}")
        }
        BackupMethod::Default if has_method => {
            format!(
                "must be snapshot, postgres, mysql, stop, live or none; or set {BACKUP_COMMAND} instead"
            )
        }
        BackupMethod::Default => "must not be empty".to_owned(),
        BackupMethod::None => return,
        BackupMethod::Snapshot | BackupMethod::Stop | BackupMethod::Live
            if app.shares_own_volumes() =>
        {
            return;
        }
        _ if !app.is_resident() => {
            "needs persistent volumes; set it on the app that has them".to_owned()
        }
        _ if has_command && app.restore_tool().is_none() => {
            format!("needs {RESTORE_COMMAND}, which reads the dump from standard input")
        }
        _ => return,
    };
    problems.add(
        &format!("/labels/{}", if has_method { BACKUP.name } else { BACKUP_COMMAND.name }),
        message,
    );
}

fn validate_volumes(app: &AppDefinition, problems: &mut Problems) {
    let (label, methods) = (format!("/labels/{BACKUP_VOLUMES}"), app.backup_methods());
    let paths_with = |method| {
        Vec::from_iter(methods.iter().filter(|(_, it)| **it == method).map(|(path, _)| *path))
            .join(", ")
    };
    let (dumped, unstated) = (paths_with(BackupMethod::Dump), paths_with(BackupMethod::Unstated));
    if app.stated_methods().any(|it| it.is_none()) {
        let all = Vec::from_iter(methods.keys());
        problems
            .add(&label, format!("must have words of the form PATH=METHOD, with snapshot, dump, stop, live or none; the app's volumes are {all:?}"));
    } else if !unstated.is_empty() {
        problems.warn(
            &label,
            &format!("the import of a dump would empty {unstated}; say for each volume how it is saved, as in `data=dump uploads=snapshot`"),
        );
    } else if app.is_resident() && dumped.is_empty() == app.dump_tool().is_some() {
        problems.add(
            &label,
            "must give a volume the method dump if the app makes a dump, and only then",
        );
    }
}
