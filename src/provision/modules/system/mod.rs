//! Modules read and change the machine through [`System`]. In check mode, `System` records file
//! changes in memory instead of making them, and later modules see the recorded changes.

mod accounts;
mod attributes;
mod command;
mod extended;
mod file_changes;
mod files;
mod packages;
mod predicted;
mod private;
mod replacement;
mod streamed;
mod terminal;
mod xattrs;

pub use accounts::{current_user, group_name, user_name};
pub use attributes::{Attributes, Mode};
pub use command::{CHANGE_TIMEOUT, Command, MAX_OUTPUT, Output};
pub use extended::Context;
pub use file_changes::{WriteResult, mode_limit, set_file_times, time_spec, umask};
pub use files::{FileKind, FileState, file_id};
pub use mesoform_hostfiles::User as Account;
pub use predicted::PredictedFiles;
pub use private::private_folder;
pub use replacement::{MAX_DIFF, validate, validate_file};
pub use streamed::{MAX_INLINE, StreamedFile, large_temporary_file};
pub(crate) use terminal::attach_terminal;
pub use terminal::{TerminalEvent, TerminalProcess};

use crate::error::Result;
use crate::{OfferedFiles, OperatorFiles};
use mesoform_apply::RootFs;
use mesoform_value::text::{from_bytes, to_bytes};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A file from the operator's machine that a task needs, such as the source of `copy`, `script` or `unarchive`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    /// The path relative to the task's source folder. Empty if the source is a single file.
    pub path: String,
    /// `None` for a folder, a symlink or a streamed file.
    #[serde(with = "content")]
    pub content: Option<Vec<u8>>,
    pub mode: u32,
    /// Whether the source was encrypted with Ansible Vault. If so, diffs do not show the content.
    #[serde(default)]
    pub is_secret: bool,
    /// The target of a symlink that `copy` does not follow.
    #[serde(default)]
    pub link: Option<String>,
    #[serde(default)]
    pub streamed: Option<StreamedFile>,
    /// Set only for `synchronize`.
    #[serde(default)]
    pub origin: Option<Origin>,
}

/// The time and the owner of a file on the operator's machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// Seconds since 1970, and nanoseconds.
    pub modified: (i64, i64),
    /// The id, and the name if there is one.
    pub user: (u32, Option<String>),
    pub group: (u32, Option<String>),
}

impl Origin {
    pub fn of(file: &std::fs::Metadata) -> Self {
        Self {
            modified: (file.mtime(), file.mtime_nsec()),
            user: (file.uid(), user_name(file.uid())),
            group: (file.gid(), group_name(file.gid())),
        }
    }
}

impl Attachment {
    /// Whether this is neither a folder nor a symlink.
    pub fn is_file(&self) -> bool {
        self.content.is_some() || self.streamed.is_some()
    }
}

/// This machine, as one module call sees it.
pub struct System {
    /// Check mode: predict changes instead of making them.
    pub check: bool,
    /// Whether results contain diffs of changed files.
    pub diff: bool,
    /// Added to the environment of the commands that a module runs.
    pub environment: Vec<(String, String)>,
    /// The home folder, which replaces `~` in paths.
    pub home: String,
    /// Total time limit for all commands and HTTP requests of the module. Each command or request
    /// can also have its own timeout.
    pub time_limit: Option<Duration>,
    created_at: Instant,
    pub attachments: Vec<Attachment>,
    pub(crate) operator: Arc<dyn OperatorFiles>,
    /// The files as earlier tasks would have left them, for check mode.
    pub predicted: PredictedFiles,
    /// Whether SELinux is enabled (enforcing or permissive).
    pub has_selinux: bool,
    tree: RootFs,
    /// Files that were written, but not yet synced to disk.
    unflushed: BTreeSet<PathBuf>,
}

impl System {
    /// This machine, without check mode and diffs.
    ///
    /// # Errors
    /// `/` cannot be opened.
    pub fn new() -> Result<Self> {
        let home = accounts::current_user().map_or_else(|| "/".to_owned(), |user| user.home);
        Ok(Self {
            check: false,
            diff: false,
            environment: Vec::new(),
            home,
            time_limit: None,
            created_at: Instant::now(),
            attachments: Vec::new(),
            operator: Arc::new(OfferedFiles::default()),
            predicted: PredictedFiles::default(),
            has_selinux: Path::new("/sys/fs/selinux/enforce").exists(),
            tree: RootFs::for_playbooks()?,
            unflushed: BTreeSet::new(),
        })
    }

    /// Returns the files that the caller has to flush to the disk.
    pub fn take_unflushed(&mut self) -> BTreeSet<PathBuf> {
        std::mem::take(&mut self.unflushed)
    }

    /// Flushes all written files to the disk.
    ///
    /// # Errors
    /// A file cannot be flushed.
    pub fn flush(&mut self) -> Result<()> {
        let paths = self.take_unflushed();
        Ok(self.tree.flush(&paths)?)
    }
}

/// The absolute path without `..`, with a leading `~` and the variables of this process expanded.
pub fn expand_path(text: &str, home: &str) -> PathBuf {
    absolute(&path_of(&expand_text(text, home, &[])))
}

/// A text as the system takes it, with its escaped bytes restored.
pub fn path_of(text: &str) -> PathBuf {
    OsStr::from_bytes(&to_bytes(text)).into()
}

/// A path for a result, which later tasks can use even if it is not UTF-8.
pub fn text_of_path(path: impl AsRef<OsStr>) -> String {
    from_bytes(path.as_ref().as_bytes()).into_owned()
}

/// The text with variables and a leading `~` expanded. `environment` has priority over the variables of this process.
pub fn expand_text(text: &str, home: &str, environment: &[(String, String)]) -> String {
    let Some(rest) = text.strip_prefix('~') else {
        return expand_variables(text, home, environment);
    };
    let (user, below) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let home_of_user = match user {
        "" => Some(home.to_owned()),
        user => accounts::local_user(user).map(|user| user.home),
    };
    let text = home_of_user.map_or_else(|| text.to_owned(), |home| format!("{home}{below}"));
    expand_variables(&text, home, environment)
}

/// Replaces `$NAME` and `${NAME}` by the values of variables. Names of unknown variables stay as they are.
fn expand_variables(text: &str, home: &str, environment: &[(String, String)]) -> String {
    let value = |name: &str| {
        let variable = environment.iter().rev().find(|(key, _)| key == name);
        match (variable, name) {
            (Some((_, value)), _) => Some(value.clone()),
            (None, "HOME") => Some(home.to_owned()),
            (None, name) => std::env::var(name).ok(),
        }
    };
    let mut out = String::new();
    let mut rest = text;
    while let Some(at) = rest.find('$') {
        out.push_str(&rest[..at]);
        let after = &rest[at + 1..];
        let (name, length) = match after.strip_prefix('{').and_then(|inner| inner.split_once('}')) {
            Some((name, _)) => (name, name.len() + 2),
            None => {
                let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
                let end = after.find(|c: char| !is_name(c)).unwrap_or(after.len());
                (&after[..end], end)
            }
        };
        match value(name).filter(|_| !name.is_empty()) {
            Some(value) => out.push_str(&value),
            None => out.push_str(&rest[at..=at + length]),
        }
        rest = &after[length..];
    }
    out.push_str(rest);
    out
}

/// An absolute path without `.` and `..`.
pub fn absolute(path: &Path) -> PathBuf {
    let base = match path.is_absolute() {
        true => PathBuf::new(),
        false => std::env::current_dir().unwrap_or_else(|_| PathBuf::from("/")),
    };
    let mut clean = PathBuf::from("/");
    for part in base.join(path).components() {
        match part {
            Component::Normal(name) => clean.push(name),
            Component::ParentDir => drop(clean.pop()),
            _ => {}
        }
    }
    clean
}

/// Serializes the contents of files as base64.
mod content {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    pub fn serialize<S: Serializer>(bytes: &Option<Vec<u8>>, to: S) -> Result<S::Ok, S::Error> {
        bytes.as_ref().map(|bytes| STANDARD.encode(bytes)).serialize(to)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Vec<u8>>, D::Error> {
        let text = Option::<String>::deserialize(from)?;
        let decode = |text: String| STANDARD.decode(text).map_err(serde::de::Error::custom);
        text.map(decode).transpose()
    }
}
