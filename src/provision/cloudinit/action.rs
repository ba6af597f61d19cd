use crate::accounts::Accounts;
use crate::host_state::{FileStatus, HostReader, PathKind};
use crate::symlinks::resolve_links;
use crate::{CloudInitError, Record, Result};
use mesoform_plan::{Change, ChangeKind, Diff, ResourceKind, Secret};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Maximum file size in bytes for which a diff is shown.
const MAX_TEXT: usize = 64 * 1024;
/// Maximum file size in bytes that a [`HostReader`] reads.
const MAX_FILE: usize = 64 * 1024 * 1024;

/// A change that a module requests. It is skipped if the host is already in this state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    File(FileAction),
    /// A file in [`crate::host::STATE_DIR`], such as a script that a command of the module runs. It
    /// is not reported as a change.
    StateFile(FileAction),
    /// With `keep_existing`, an existing folder keeps its mode and owner.
    Folder {
        path: PathBuf,
        mode: u32,
        owner: Owner,
        keep_existing: bool,
    },
    Link {
        path: PathBuf,
        target: PathBuf,
    },
    Rename {
        from: PathBuf,
        to: PathBuf,
    },
    /// Removes a file.
    Remove(PathBuf),
    /// Sets the name of the running host.
    Hostname(String),
    /// Information for the operator.
    Note(String),
    Run(Command),
}

/// A file with its content and owner.
#[derive(Clone, PartialEq, Eq)]
pub struct FileAction {
    pub path: PathBuf,
    pub content: Vec<u8>,
    pub mode: u32,
    pub owner: Owner,
    /// Missing parent folders get the owner of the file, and not root.
    pub owns_new_folders: bool,
    /// An existing file keeps its mode and owner.
    pub keep_attributes: bool,
    /// If set, the content is appended, unless the [`Record`] lists this id as already appended.
    pub append_id: Option<String>,
    /// There is no diff if the old or the new content seems to have a password.
    pub may_have_passwords: bool,
}

/// Owner of a file. An unspecified user or group is left unchanged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Owner {
    Names {
        user: Option<String>,
        group: Option<String>,
    },
    /// A user and the user's primary group.
    User(String),
}

/// A program to run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    pub kind: ChangeKind,
    pub resource: ResourceKind,
    pub subject: String,
    pub reasons: Vec<String>,
    pub program: String,
    pub args: Vec<String>,
    pub env: Vec<(String, String)>,
    pub input: Option<Secret>,
    pub timeout: Duration,
    /// If set, a failure is only a warning, as in cloud-init.
    pub may_fail: bool,
    /// After a failure, later actions with this flag still run. The module fails at the end.
    pub continue_on_error: bool,
    /// Run only if an earlier action has changed something, for example to reload a service. Not
    /// reported as a change.
    pub only_after_changes: bool,
}

impl Action {
    /// Returns the pending change, or `None` if the host is already in this state.
    ///
    /// # Errors
    /// The state of the host cannot be read.
    pub fn change(&self, reader: &dyn HostReader, record: &Record) -> Result<Option<Change>> {
        match self {
            Self::File(file) => file.change(reader, record),
            Self::StateFile(file) => Ok(file.change(reader, record)?.map(|c| c.without_diff())),
            Self::Note(_) => Ok(None),
            Self::Folder { path, mode, owner, keep_existing } => {
                let status = reader.status(path)?;
                let is_folder =
                    status.as_ref().is_some_and(|status| status.kind == PathKind::Folder);
                if is_folder && *keep_existing {
                    return Ok(None);
                }
                let reasons = reasons(reader, status.as_ref(), *mode, owner)?;
                Ok(match (is_folder, reasons.is_empty()) {
                    (true, true) => None,
                    (true, false) => {
                        Some(change(ChangeKind::Update, ResourceKind::Directory, path, reasons))
                    }
                    _ => {
                        Some(change(ChangeKind::Create, ResourceKind::Directory, path, Vec::new()))
                    }
                })
            }
            Self::Link { path, target } => {
                let existing = reader.status(path)?.map(|status| status.kind);
                let kind = if existing.is_some() { ChangeKind::Update } else { ChangeKind::Create };
                let same = existing == Some(PathKind::Link(target.clone()));
                let reasons = vec![format!("to {}", target.display())];
                Ok((!same).then(|| change(kind, ResourceKind::Link, path, reasons)))
            }
            Self::Rename { from, to } => {
                let reasons = vec![format!("renamed to {}", to.display())];
                let exists = reader.status(from)?.is_some();
                Ok(exists.then(|| change(ChangeKind::Update, ResourceKind::File, from, reasons)))
            }
            Self::Remove(path) => {
                let exists = reader.status(path)?.is_some();
                Ok(exists.then(|| change(ChangeKind::Remove, ResourceKind::File, path, Vec::new())))
            }
            Self::Hostname(name) => {
                let current =
                    reader.text(Path::new("/proc/sys/kernel/hostname"))?.unwrap_or_default();
                let reasons = vec![format!("{} → {name}", current.trim())];
                let change = change(ChangeKind::Update, ResourceKind::Hostname, name, reasons);
                Ok((current.trim() != name).then_some(change))
            }
            Self::Run(command) => Ok(Some(command.change())),
        }
    }

    /// Whether the change is reported and counted.
    pub fn is_reported(&self) -> bool {
        !matches!(self, Self::StateFile(_)) && !self.runs_only_after_changes()
    }

    pub fn updates_package_lists(&self) -> bool {
        matches!(
            self,
            Self::Run(Command { kind: ChangeKind::Update, resource: ResourceKind::Package, .. })
        )
    }

    /// Whether the action must not be repeated after it has run.
    pub fn runs_once(&self) -> bool {
        match self {
            // `bootcmd`, `runcmd` and shutdowns run once. Other commands, such as the installation
            // of packages, can be repeated.
            Self::Run(command) => {
                command.resource == ResourceKind::Command && !command.only_after_changes
            }
            Self::File(file) => file.append_id.is_some(),
            _ => false,
        }
    }

    /// Whether the action has the flag `continue_on_error`: if one action with this flag fails,
    /// later actions with this flag still run.
    pub fn continues_on_error(&self) -> bool {
        matches!(self, Self::Run(Command { continue_on_error: true, .. }))
    }

    /// Whether the action is skipped if no earlier one has changed something.
    pub fn runs_only_after_changes(&self) -> bool {
        matches!(self, Self::Run(Command { only_after_changes: true, .. }))
    }
}

impl FileAction {
    pub fn new(path: impl Into<PathBuf>, content: impl Into<Vec<u8>>) -> Self {
        let (path, content) = (path.into(), content.into());
        Self {
            path,
            content,
            mode: 0o644,
            owner: Owner::root(),
            owns_new_folders: false,
            keep_attributes: false,
            append_id: None,
            may_have_passwords: false,
        }
    }

    /// A settings file of a package manager. All users can read it, but it may have the password of a repository or proxy.
    pub fn package_settings(path: impl Into<PathBuf>, content: impl Into<Vec<u8>>) -> Self {
        Self { keep_attributes: true, may_have_passwords: true, ..Self::new(path, content) }
    }

    /// The new content of the file, whose current content is `present`.
    ///
    /// # Errors
    /// The file would exceed the size limit for reading.
    pub fn new_content(&self, present: Option<Vec<u8>>) -> Result<Vec<u8>> {
        let mut new_content = present.filter(|_| self.append_id.is_some()).unwrap_or_default();
        if new_content.len().saturating_add(self.content.len()) > MAX_FILE {
            let error = std::io::Error::other("the file would have more than 64 MiB");
            return Err(CloudInitError::io("appending", &self.path)(error));
        }
        new_content.extend_from_slice(&self.content);
        Ok(new_content)
    }

    fn change(&self, reader: &dyn HostReader, record: &Record) -> Result<Option<Change>> {
        if self.append_id.as_ref().is_some_and(|id| record.has_appended(id)) {
            return Ok(None);
        }
        let target = resolve_links(reader, &self.path)?;
        let status = reader.status(&target)?;
        let Some(old) = reader.bytes(&target)? else {
            let mut change = change(ChangeKind::Create, ResourceKind::File, &self.path, Vec::new());
            change.diff = self.diff(None, &[], &self.content);
            return Ok(Some(change));
        };
        let mut reasons = match self.keep_attributes {
            true => Vec::new(),
            false => reasons(reader, status.as_ref(), self.mode, &self.owner)?,
        };
        let new = self.new_content(Some(old.clone()))?;
        let differs = old != new;
        if differs {
            reasons.insert(0, "content".to_owned());
        }
        if reasons.is_empty() {
            return Ok(None);
        }
        let mut change = change(ChangeKind::Update, ResourceKind::File, &self.path, reasons);
        change.diff = if differs { self.diff(status.as_ref(), &old, &new) } else { None };
        Ok(Some(change))
    }

    /// Returns `None` unless both the old and the new file are world-readable, small, and UTF-8.
    fn diff(&self, status: Option<&FileStatus>, old: &[u8], new: &[u8]) -> Option<Diff> {
        // A file that only its group can read may contain secrets.
        let readable_by_all = |mode: u32| mode & 0o004 != 0;
        let new_mode =
            status.filter(|_| self.keep_attributes).map_or(self.mode, |status| status.mode);
        let is_public =
            readable_by_all(new_mode) && status.is_none_or(|status| readable_by_all(status.mode));
        if !is_public || old.len().max(new.len()) > MAX_TEXT {
            return None;
        }
        let is_shown = |text: &String| !(self.may_have_passwords && has_password(text));
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_owned()).ok().filter(is_shown);
        Some(Diff { old: text(old)?, new: text(new)? })
    }
}

/// Whether settings seem to have a password or token: as a setting, or in a URL.
pub(crate) fn has_password(text: &str) -> bool {
    let text = text.to_lowercase();
    let has_user = |word: &str| word.contains("://") && word.replace("/@", "").contains('@');
    text.contains("password") || text.contains("token") || text.split_whitespace().any(has_user)
}

/// Omits the content, which may be secret.
impl std::fmt::Debug for FileAction {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut debug = f.debug_struct("FileAction");
        debug.field("path", &self.path).field("mode", &format_args!("{:04o}", self.mode));
        debug.field("owner", &self.owner).field("bytes", &self.content.len()).finish()
    }
}

impl Owner {
    pub fn root() -> Self {
        Self::Names { user: Some("root".into()), group: Some("root".into()) }
    }

    /// The kind (user or group) and name of each account that does not exist.
    pub(crate) fn missing_accounts(&self, accounts: &Accounts) -> Vec<(&'static str, String)> {
        let (user, group) = match self {
            Self::User(name) => (Some(name), None),
            Self::Names { user, group } => (user.as_ref(), group.as_ref()),
        };
        let user = user.filter(|name| accounts.user(name).is_none());
        let group = group.filter(|name| accounts.group(name).is_none());
        let missing = [("user", user), ("group", group)].into_iter();
        missing.filter_map(|(kind, name)| Some((kind, name?.clone()))).collect()
    }

    /// # Errors
    /// The kind of the unknown name (user or group), and the name.
    #[allow(clippy::type_complexity, reason = "a type for one caller would not be clearer")]
    pub fn owner_ids(
        &self,
        accounts: &Accounts,
    ) -> Result<(Option<u32>, Option<u32>), (&'static str, String)> {
        let user = |name: &String| accounts.user(name).ok_or(("user", name.clone()));
        match self {
            Self::User(name) => user(name).map(|user| (Some(user.uid), Some(user.gid))),
            Self::Names { user: name, group } => {
                let uid = name.as_ref().map(user).transpose()?.map(|user| user.uid);
                let group =
                    group.as_ref().map(|name| accounts.group(name).ok_or(("group", name.clone())));
                Ok((uid, group.transpose()?.map(|group| group.gid)))
            }
        }
    }
}

/// Differences in mode and owner.
fn reasons(
    reader: &dyn HostReader,
    status: Option<&FileStatus>,
    mode: u32,
    owner: &Owner,
) -> Result<Vec<String>> {
    let Some(status) = status else { return Ok(Vec::new()) };
    let mut reasons = Vec::new();
    if status.mode != mode {
        reasons.push(format!("mode {:04o} → {mode:04o}", status.mode));
    }
    let same_owner = match owner.owner_ids(&Accounts::of(reader)?) {
        Ok((uid, gid)) => {
            uid.is_none_or(|uid| uid == status.uid) && gid.is_none_or(|gid| gid == status.gid)
        }
        // The owner does not exist yet.
        Err(_) => false,
    };
    if !same_owner {
        reasons.push("owner".to_owned());
    }
    Ok(reasons)
}

fn change(
    kind: ChangeKind,
    resource: ResourceKind,
    subject: impl AsRef<Path>,
    reasons: Vec<String>,
) -> Change {
    Change {
        // The step number is set when the document is applied.
        step: 0,
        kind,
        resource,
        subject: subject.as_ref().display().to_string(),
        reasons,
        diff: None,
    }
}

impl Command {
    pub fn new(kind: ChangeKind, resource: ResourceKind, subject: impl Into<String>) -> Self {
        Self {
            kind,
            resource,
            subject: subject.into(),
            reasons: Vec::new(),
            program: String::new(),
            args: Vec::new(),
            env: Vec::new(),
            input: None,
            timeout: Duration::from_secs(60),
            may_fail: false,
            continue_on_error: false,
            only_after_changes: false,
        }
    }

    /// A command such as `systemctl daemon-reload`, which is only needed after changes. It is not reported, so it has
    /// no subject. Its failure is only a warning.
    pub fn after_changes<S: AsRef<str>>(program: &str, args: &[S]) -> Self {
        let command = Self::new(ChangeKind::Run, ResourceKind::Command, "").program(program, args);
        command.allow_failure().only_after_changes()
    }

    #[must_use]
    pub fn program<S: AsRef<str>>(mut self, program: &str, args: &[S]) -> Self {
        self.program = program.to_owned();
        self.args = args.iter().map(|arg| arg.as_ref().to_owned()).collect();
        self
    }

    #[must_use]
    pub fn with_reason(mut self, reason: impl Into<String>) -> Self {
        self.reasons.push(reason.into());
        self
    }

    #[must_use]
    pub fn with_env(mut self, name: &str, value: &str) -> Self {
        self.env.push((name.to_owned(), value.to_owned()));
        self
    }

    #[must_use]
    pub fn with_timeout(self, limit: Duration) -> Self {
        Self { timeout: limit, ..self }
    }

    #[must_use]
    pub fn with_input(self, input: String) -> Self {
        Self { input: Some(Secret::new(input)), ..self }
    }

    #[must_use]
    pub fn allow_failure(self) -> Self {
        Self { may_fail: true, ..self }
    }

    /// Lets later actions with the same flag run even if this command fails.
    #[must_use]
    pub fn continue_on_error(self) -> Self {
        Self { continue_on_error: true, ..self }
    }

    /// Skips this command unless an earlier action has changed something.
    #[must_use]
    pub fn only_after_changes(self) -> Self {
        Self { only_after_changes: true, ..self }
    }

    /// Name for errors, without arguments, which may be secret.
    pub fn title(&self) -> String {
        match self.subject.is_empty() {
            true => self.program.clone(),
            false => format!("{} ({})", self.program, self.subject),
        }
    }

    fn change(&self) -> Change {
        let (subject, reasons) = (self.subject.clone(), self.reasons.clone());
        Change { step: 0, kind: self.kind, resource: self.resource, subject, reasons, diff: None }
    }
}
