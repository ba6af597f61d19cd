//! Reads files and evaluates lookups on the operator's machine, while playbooks are loaded and while they run.

mod early;
mod file_lookups;
mod ini;
mod lookups;
mod password;

pub use early::{Lookups, render_early, replaced_plugins};

use crate::paths::{expanded, module_name};
use crate::request::{Answer, FileKind};
use crate::{LoadOptions, Program, Role, Task};
use mesoform_modules::{Attachment, MAX_INLINE, Origin, StreamedFile, sha1_hex, to_bool};
use serde_json::{Value, json};
use std::fs;
use std::io::Read as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Maximum depth of folders that are sent to hosts.
pub const MAX_DEPTH: usize = 64;

/// The small files of a folder are sent with the task, up to this number of bytes. The host asks for the others if it
/// needs them.
const MAX_INLINE_TOTAL: u64 = 8 * 1024 * 1024;

/// The attachments of a file or folder, while they are collected.
struct Collected {
    files: Vec<Attachment>,
    /// Whether files of Ansible Vault are decrypted.
    decrypts: bool,
    /// Whether symlinks in the folder are replaced by their targets.
    follows_links: bool,
    /// Whether the attachments get times and owners.
    has_origins: bool,
    /// The rest of [`MAX_INLINE_TOTAL`]. `None`: no file is streamed.
    inline_bytes: Option<u64>,
}

/// The files and lookups of the operator's machine, for the tasks of one program.
pub struct LocalMachine<'a> {
    pub options: &'a LoadOptions,
    pub program: Arc<Program>,
    /// Returns the hosts that match a pattern.
    pub select: &'a (dyn Fn(&str) -> Vec<String> + Sync),
}

type Result<T> = std::result::Result<T, String>;

impl LocalMachine<'_> {
    fn task(&self, task: usize) -> Option<Arc<Task>> {
        self.program.tasks.get(task).cloned()
    }

    /// The folders that are searched for the files of a task. `kind` is the name of the subfolder,
    /// such as `files` or `templates`.
    pub fn folders(&self, task: usize, kind: &str) -> Vec<PathBuf> {
        let program = &self.program;
        let task = program.tasks.get(task);
        task.map(|task| search_folders(program, task, kind)).unwrap_or_default()
    }

    /// Searches the [`Self::folders`] of a task for a file or folder.
    pub fn find_path(&self, task: usize, kind: &str, name: &str) -> Result<PathBuf> {
        let mut tried = Vec::new();
        for folder in self.folders(task, kind) {
            let path = folder.join(expanded(name));
            if path.exists() {
                return Ok(path);
            }
            tried.push(format!("\t{}", path.display()));
        }
        Err(format!("Could not find or access '{name}'\nSearched in:\n{}", tried.join("\n")))
    }

    /// `ansible_search_path`: the folders of the task's roles, of its file, and of the playbook.
    fn search_path(&self, task: usize) -> Value {
        let program = &self.program;
        let Some(task) = program.tasks.get(task) else { return json!([]) };
        let roles = roles_of(program, task).into_iter().map(|role| role.path.clone());
        let others = [task.location.folder().to_owned(), program.playbook_dir.clone()];
        // The path of the working directory can be empty, which `canonicalize` refuses.
        let absolute =
            |folder: PathBuf| Path::new(".").join(&folder).canonicalize().unwrap_or(folder);
        let folders = without_duplicates(roles.chain(others).map(absolute).collect());
        folders.iter().map(|folder| folder.display().to_string()).collect()
    }

    pub fn read_files(&self, task: usize, kind: FileKind, name: &str) -> Result<Answer> {
        let path = match kind {
            // The search would find the whole folder `files`.
            _ if name.is_empty() => return Err("src (or content) is required".to_owned()),
            FileKind::File => self.find_path(task, "files", name)?,
            FileKind::Template => self.find_path(task, "templates", name)?,
            FileKind::Module => self.find_module(task, name)?,
        };
        let task = self.task(task);
        let flag = |name: &str| to_bool(task.as_ref()?.args.get(name)?);
        let is_rsync = task.as_ref().is_some_and(|task| task.action.name() == "synchronize");
        // `decrypt: no` copies Vault files encrypted. `local_follow: no` copies symlinks in folders as symlinks.
        let mut collected = Collected {
            files: Vec::new(),
            decrypts: flag("decrypt").unwrap_or(!is_rsync),
            follows_links: flag("local_follow").or(flag("copy_links")).unwrap_or(!is_rsync),
            has_origins: is_rsync,
            inline_bytes: (kind == FileKind::File).then_some(MAX_INLINE_TOTAL),
        };
        self.attach(&path, "", &mut collected, 0)?;
        let mut files = collected.files;
        // For a folder, the first attachment is the folder itself. Send only its contents.
        if path.is_dir() {
            files.remove(0);
        }
        Ok(Answer::Files { path: path.display().to_string(), files })
    }

    fn find_module(&self, task: usize, name: &str) -> Result<PathBuf> {
        let program = &self.program;
        let role = self
            .task(task)
            .and_then(|task| task.role)
            .and_then(|role| program.roles.get(role).cloned());
        let folders =
            role.map(|role| role.path.clone()).into_iter().chain([program.playbook_dir.clone()]);
        let folders = folders.map(|folder| folder.join("library"));
        // As in Ansible, all tasks can use the modules of a role.
        let of_roles = program.roles.iter().map(|role| role.path.join("library"));
        for folder in folders.chain(self.options.module_path.iter().cloned()).chain(of_roles) {
            let files = fs::read_dir(&folder).into_iter().flatten().flatten();
            let files = files.map(|entry| entry.path());
            if let Some(file) = files.filter(|file| module_name(file) == Some(name)).min() {
                return Ok(file);
            }
        }
        Err(format!("there is no module {name} in library/"))
    }

    /// Adds a file, or a folder with its contents, to `to`. `relative_path` is relative to the requested folder.
    fn attach(
        &self,
        path: &Path,
        relative_path: &str,
        to: &mut Collected,
        depth: usize,
    ) -> Result<()> {
        let fail = |error: std::io::Error| format!("{} cannot be read: {error}", path.display());
        if depth > MAX_DEPTH {
            return Err(format!(
                "{} is nested too deep; check for a loop of symbolic links",
                path.display()
            ));
        }
        if depth > 0
            && let Ok(target) = fs::read_link(path)
            && !(to.follows_links && can_follow(path))
        {
            let link = target.into_os_string().into_string().map_err(|_| {
                format!("{} cannot be copied, since its target is not UTF-8 text", path.display())
            })?;
            let origin =
                path.symlink_metadata().ok().filter(|_| to.has_origins).map(|it| Origin::of(&it));
            let (path, link) = (relative_path.to_owned(), Some(link));
            to.files.push(Attachment { path, mode: 0o777, link, origin, ..Attachment::default() });
            return Ok(());
        }
        let found = fs::metadata(path).map_err(fail)?;
        let mode = found.permissions().mode() & 0o7777;
        let origin = to.has_origins.then(|| Origin::of(&found));
        let mut attachment =
            Attachment { path: relative_path.to_owned(), mode, origin, ..Attachment::default() };
        if !found.is_dir() {
            attachment.streamed = to.streamed(path, found.len()).map_err(fail)?;
            if attachment.streamed.is_none() {
                let (content, is_secret) = self.read(path, to.decrypts)?;
                (attachment.content, attachment.is_secret) = (Some(content), is_secret);
            }
            to.files.push(attachment);
            return Ok(());
        }
        to.files.push(attachment);
        let mut names = Vec::new();
        for entry in fs::read_dir(path).map_err(fail)? {
            let name = entry.map_err(fail)?.file_name().into_string();
            names.push(name.map_err(|name| {
                let path = path.join(name);
                format!("{} cannot be copied, since its name is not UTF-8 text", path.display())
            })?);
        }
        names.sort();
        for name in names {
            let inner = if relative_path.is_empty() {
                name.clone()
            } else {
                format!("{relative_path}/{name}")
            };
            let path = path.join(&name);
            self.attach(&path, &inner, to, depth + 1)?;
        }
        Ok(())
    }

    /// The content of a file, and whether it was decrypted. `decrypts`: see [`Collected::decrypts`].
    fn read(&self, path: &Path, decrypts: bool) -> Result<(Vec<u8>, bool)> {
        let content = fs::read(path);
        let content = content.map_err(|e| format!("{} cannot be read: {e}", path.display()))?;
        if !decrypts || !is_encrypted(&content) {
            return Ok((content, false));
        }
        let plaintext = self.options.secrets.decrypt_bytes(&String::from_utf8_lossy(&content));
        Ok((plaintext.map_err(|cause| format!("{}: {cause}", path.display()))?, true))
    }
}

impl Collected {
    /// Returns `None` if the content of the file is sent with the task.
    fn streamed(&mut self, path: &Path, size: u64) -> std::io::Result<Option<StreamedFile>> {
        let (Some(inline_bytes), Some(name)) = (&mut self.inline_bytes, path.to_str()) else {
            return Ok(None);
        };
        if size <= MAX_INLINE.min(*inline_bytes) {
            *inline_bytes -= size;
            return Ok(None);
        }
        let mut start = Vec::new();
        fs::File::open(path)?.take(MAX_INLINE).read_to_end(&mut start)?;
        // Files of Ansible Vault can only be decrypted as a whole.
        if self.decrypts && is_encrypted(&start) {
            return Ok(None);
        }
        let sha1 = (size <= MAX_INLINE).then(|| sha1_hex(&start));
        Ok(Some(StreamedFile { path: name.to_owned(), size, sha1, is_on_host: false }))
    }
}

/// The role of a task, and the roles that depend on it or include it.
fn roles_of<'p>(program: &'p Program, task: &Task) -> Vec<&'p Arc<Role>> {
    let own = task.role.and_then(|role| program.roles.get(role));
    let parents = own.into_iter().flat_map(|role| &role.parents);
    own.into_iter().chain(parents.filter_map(|role| program.roles.get(*role))).collect()
}

/// The folders that are searched for a task's files: its role, the roles that depend on this role, and the playbook.
pub fn search_folders(program: &Program, task: &Task, kind: &str) -> Vec<PathBuf> {
    let mut folders = Vec::new();
    for role in roles_of(program, task) {
        folders.extend([role.path.join(kind), role.path.clone()]);
        folders.extend([role.path.join("tasks").join(kind), role.path.join("tasks")]);
    }
    let task_dir = task.location.folder();
    folders.extend([task_dir.join(kind), task_dir.to_owned()]);
    folders.extend([program.playbook_dir.join(kind), program.playbook_dir.clone()]);
    without_duplicates(folders)
}

fn without_duplicates(folders: Vec<PathBuf>) -> Vec<PathBuf> {
    let mut unique = Vec::new();
    for folder in folders {
        if !unique.contains(&folder) {
            unique.push(folder);
        }
    }
    unique
}

/// Whether Ansible Vault has encrypted a file.
fn is_encrypted(content: &[u8]) -> bool {
    content.starts_with(b"$ANSIBLE_VAULT;")
}

/// Whether a link leads to a file, or to a folder that does not contain the link. Other links are copied as links.
fn can_follow(link: &Path) -> bool {
    let Ok(target) = fs::canonicalize(link) else { return false };
    let mut folders = link.ancestors().skip(1).filter_map(|folder| fs::canonicalize(folder).ok());
    !folders.any(|folder| folder.starts_with(&target))
}
