//! Runs on the operator's machine, and answers the requests of tasks for files, variables, included
//! tasks and lookups.

mod expected_files;
mod file_lookups;
mod lookups;
mod password;

use super::{Answer, ControllerRequest, FileKind};
use crate::load::{
    LoadOptions, add_included_role, add_included_tasks, expanded, files_below, module_name,
    read_vars,
};
use crate::{Program, Role, Task};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mesoform_modules::{Attachment, Pattern, text_of, to_bool};
use serde_json::{Map, Value, json};
use std::fs;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Maximum depth of folders that are sent to hosts.
const MAX_DEPTH: usize = 64;

/// The index of an including task, its arguments, and the index of the block with the included
/// tasks.
type Included = (usize, Map<String, Value>, usize);

/// The operator's machine, which answers the requests of tasks for all hosts of a play.
pub struct Controller<'a> {
    options: &'a LoadOptions,
    /// The play's tasks, extended by the files that were included so far.
    program: Mutex<Arc<Program>>,
    included: Mutex<Vec<Included>>,
    /// Returns the hosts that match a pattern.
    select: &'a (dyn Fn(&str) -> Vec<String> + Sync),
}

type Result<T> = std::result::Result<T, String>;

impl<'a> Controller<'a> {
    pub fn new(
        options: &'a LoadOptions,
        program: Arc<Program>,
        select: &'a (dyn Fn(&str) -> Vec<String> + Sync),
    ) -> Self {
        Self { options, program: Mutex::new(program), included: Mutex::default(), select }
    }

    pub fn program(&self) -> Arc<Program> {
        Arc::clone(&lock(&self.program))
    }

    /// Answers a request that does not depend on other hosts.
    pub fn answer(&self, request: &ControllerRequest) -> Answer {
        let answer = match request {
            ControllerRequest::File { task, kind, name } => self.read_files(*task, *kind, name),
            ControllerRequest::Vars { task, args } => self.include_vars(*task, args),
            ControllerRequest::VarsFiles { files } => self.read_vars_files(files),
            ControllerRequest::Include { task, args } => self.add_included(*task, args),
            ControllerRequest::Lookup { task, plugin, terms, options } => {
                self.lookup(*task, plugin, terms, options).map(Answer::Value)
            }
            ControllerRequest::StoreFetchedFile { path, content } => {
                store_fetched(&self.program().playbook_dir.join(expanded(path)), content)
                    .map(Answer::Value)
            }
            // `Run` answers these, since it has the connections to all hosts.
            ControllerRequest::HostVars { .. }
            | ControllerRequest::RunModule { .. }
            | ControllerRequest::RebootOrWait { .. }
            | ControllerRequest::GlobalAction { .. } => Err("it depends on other hosts".to_owned()),
        };
        answer.unwrap_or_else(Answer::Failed)
    }

    /// Adds an included file or role to the program, once for all hosts.
    fn add_included(&self, task: usize, args: &Map<String, Value>) -> Result<Answer> {
        let mut included = lock(&self.included);
        let name = args.get("file").or_else(|| args.get("name")).map(text_of).unwrap_or_default();
        let existing =
            included.iter().find(|(id, known_args, _)| *id == task && known_args == args);
        if let Some((.., block)) = existing {
            return Ok(Answer::Block { block: *block, path: self.display_path(task, &name) });
        }
        let mut program = lock(&self.program);
        let mut new = (**program).clone();
        let is_role = new.tasks.get(task).is_some_and(|task| task.action.name() == "include_role");
        let block = match is_role {
            true => add_included_role(&mut new, task, args, self.options),
            false => add_included_tasks(&mut new, task, name.trim(), self.options),
        };
        let block = block.map_err(|errors| errors.to_string())?;
        *program = Arc::new(new);
        drop(program);
        included.push((task, args.clone(), block));
        Ok(Answer::Block { block, path: self.display_path(task, &name) })
    }

    /// The path of an included file, or the name of a role, for the output.
    fn display_path(&self, task: usize, name: &str) -> String {
        let program = self.program();
        let Some(including) = program.tasks.get(task) else { return name.to_owned() };
        if including.action.name() == "include_role" {
            return name.to_owned();
        }
        let folders = search_folders(&program, including, "tasks");
        let found = folders.iter().map(|folder| folder.join(name)).find(|path| path.is_file());
        let found = found.and_then(|path| path.canonicalize().ok());
        found.map_or_else(|| name.to_owned(), |path| path.display().to_string())
    }

    fn task(&self, task: usize) -> Option<Arc<Task>> {
        lock(&self.program).tasks.get(task).cloned()
    }

    /// The folders that are searched for the files of a task. `kind`: such as `files` or `templates`.
    fn folders(&self, task: usize, kind: &str) -> Vec<PathBuf> {
        let program = self.program();
        let task = program.tasks.get(task);
        task.map(|task| search_folders(&program, task, kind)).unwrap_or_default()
    }

    /// The path of a file or folder. `kind`: see [`Self::folders`].
    fn find_path(&self, task: usize, kind: &str, name: &str) -> Result<PathBuf> {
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
        let program = self.program();
        let Some(task) = program.tasks.get(task) else { return json!([]) };
        let roles = roles_of(&program, task).into_iter().map(|role| role.path.clone());
        let others = [task.location.folder().to_owned(), program.playbook_dir.clone()];
        // The path of the working directory can be empty, which `canonicalize` refuses.
        let absolute =
            |folder: PathBuf| Path::new(".").join(&folder).canonicalize().unwrap_or(folder);
        let folders = without_duplicates(roles.chain(others).map(absolute).collect());
        folders.iter().map(|folder| folder.display().to_string()).collect()
    }

    fn read_files(&self, task: usize, kind: FileKind, name: &str) -> Result<Answer> {
        let path = match kind {
            FileKind::File => self.find_path(task, "files", name)?,
            FileKind::Template => self.find_path(task, "templates", name)?,
            FileKind::Module => self.find_module(task, name)?,
        };
        let task = self.task(task);
        let is_on = |name: &str| {
            let value = task.as_ref().and_then(|task| task.args.get(name));
            value.and_then(to_bool) != Some(false)
        };
        // `decrypt: no` copies Vault files encrypted. `local_follow: no` copies symlinks in folders as symlinks.
        let mut files = self.attachments(&path, is_on("decrypt"), is_on("local_follow"))?;
        // The first attachment is the folder itself.
        if path.is_dir() {
            files.remove(0);
        }
        Ok(Answer::Files { path: path.display().to_string(), files })
    }

    fn find_module(&self, task: usize, name: &str) -> Result<PathBuf> {
        let program = self.program();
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

    /// Reads a file, or a folder with its contents. `decrypts`: whether files of Ansible Vault are decrypted.
    /// `follows_links`: whether symlinks in the folder are replaced by their targets.
    fn attachments(
        &self,
        path: &Path,
        decrypts: bool,
        follows_links: bool,
    ) -> Result<Vec<Attachment>> {
        let mut files = Vec::new();
        self.attach(path, "", &mut files, decrypts, follows_links, 0)?;
        Ok(files)
    }

    /// Adds a file, or a folder with its contents, to `files`. `relative_path` is relative to the requested folder.
    fn attach(
        &self,
        path: &Path,
        relative_path: &str,
        files: &mut Vec<Attachment>,
        decrypts: bool,
        follows_links: bool,
        depth: usize,
    ) -> Result<()> {
        let fail = |error: std::io::Error| format!("{} cannot be read: {error}", path.display());
        if depth > MAX_DEPTH {
            return Err(format!(
                "{} is nested too deep; check for a loop of symbolic links",
                path.display()
            ));
        }
        if !follows_links
            && depth > 0
            && let Ok(target) = fs::read_link(path)
        {
            let link = target.into_os_string().into_string().map_err(|_| {
                format!("{} cannot be copied, since its target is not UTF-8 text", path.display())
            })?;
            let (path, link) = (relative_path.to_owned(), Some(link));
            files.push(Attachment { path, content: None, mode: 0o777, is_secret: false, link });
            return Ok(());
        }
        let found = fs::metadata(path).map_err(fail)?;
        let mode = found.permissions().mode() & 0o7777;
        if !found.is_dir() {
            let (content, is_secret) = self.read(path, decrypts)?;
            let (path, content) = (relative_path.to_owned(), Some(content));
            files.push(Attachment { path, content, mode, is_secret, link: None });
            return Ok(());
        }
        files.push(Attachment {
            path: relative_path.to_owned(),
            content: None,
            mode,
            is_secret: false,
            link: None,
        });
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
            self.attach(&path, &inner, files, decrypts, follows_links, depth + 1)?;
        }
        Ok(())
    }

    /// The content of a file, and whether it was decrypted. `decrypts`: see [`Self::attachments`].
    fn read(&self, path: &Path, decrypts: bool) -> Result<(Vec<u8>, bool)> {
        let content = fs::read(path);
        let content = content.map_err(|e| format!("{} cannot be read: {e}", path.display()))?;
        if !decrypts || !is_encrypted(&content) {
            return Ok((content, false));
        }
        let text = self.options.secrets.decrypt(&String::from_utf8_lossy(&content))?;
        Ok((text.into_bytes(), true))
    }

    /// `include_vars`: a file, or all files of a folder.
    fn include_vars(&self, task: usize, args: &Map<String, Value>) -> Result<Answer> {
        let text = |name: &str| args.get(name).map(text_of).filter(|text| !text.is_empty());
        let files = match text("dir") {
            Some(folder) => files_with_vars(&self.find_path(task, "vars", &folder)?, args)?,
            None => {
                let name = text("file").or_else(|| text(crate::words::RAW));
                let name = name.ok_or("include_vars needs a file or a dir")?;
                vec![self.find_path(task, "vars", name.trim())?]
            }
        };
        let mut vars = Map::new();
        for file in &files {
            vars.extend(read_vars(file, self.options).map_err(|errors| errors.to_string())?);
        }
        if let Some(name) = text("name") {
            vars = Map::from_iter([(name, Value::Object(vars))]);
        }
        let shown = |path: &PathBuf| {
            path.canonicalize().unwrap_or_else(|_| path.clone()).display().to_string()
        };
        Ok(Answer::Vars { vars, files: files.iter().map(shown).collect() })
    }

    fn read_vars_files(&self, files: &[Value]) -> Result<Answer> {
        let program = self.program();
        let mut vars = Map::new();
        let mut read = Vec::new();
        for names in files {
            let names: Vec<String> = names.as_array().into_iter().flatten().map(text_of).collect();
            let paths = names.iter().flat_map(|name| {
                let name = expanded(name);
                [program.playbook_dir.join(&name), program.playbook_dir.join("vars").join(name)]
            });
            let Some(path) = paths.into_iter().find(|path| path.is_file()) else {
                read.push(String::new());
                continue;
            };
            vars.extend(read_vars(&path, self.options).map_err(|errors| errors.to_string())?);
            read.push(path.display().to_string());
        }
        Ok(Answer::Vars { vars, files: read })
    }
}

/// The files of a folder that the arguments of `include_vars` select.
fn files_with_vars(folder: &Path, args: &Map<String, Value>) -> Result<Vec<PathBuf>> {
    if !folder.is_dir() {
        return Err(format!("{} is not a directory", folder.display()));
    }
    let words = |name: &str| -> Vec<String> {
        match args.get(name) {
            Some(Value::Array(words)) => words.iter().map(text_of).collect(),
            Some(words) => text_of(words).split_whitespace().map(str::to_owned).collect(),
            None => Vec::new(),
        }
    };
    let pattern = |text: &str| Pattern::new(text).map_err(|error| error.to_string());
    let wanted = args.get("files_matching").map(|text| pattern(&text_of(text))).transpose()?;
    let ignored = words("ignore_files").into_iter().map(|text| pattern(&format!("{text}$")));
    let ignored = ignored.collect::<Result<Vec<_>>>()?;
    let mut extensions = words("extensions");
    if extensions.is_empty() {
        extensions = ["yaml", "yml", "json"].map(str::to_owned).to_vec();
    }
    // A missing depth, or 0, means all subfolders.
    let depth: Option<usize> = args.get("depth").and_then(|depth| text_of(depth).parse().ok());
    let depth = depth.filter(|depth| *depth > 0).unwrap_or(MAX_DEPTH);
    Ok(files_below(folder, depth, &|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let extension = path.extension().unwrap_or_default().to_string_lossy();
        extensions.iter().any(|allowed| *allowed == extension)
            && wanted.as_ref().is_none_or(|pattern| pattern.is_match(&name))
            && !ignored.iter().any(|pattern| pattern.is_match(&name))
    }))
}

/// The role of a task, and the roles that depend on it or include it.
fn roles_of<'p>(program: &'p Program, task: &Task) -> Vec<&'p Arc<Role>> {
    let own = task.role.and_then(|role| program.roles.get(role));
    let parents = own.into_iter().flat_map(|role| &role.parents);
    own.into_iter().chain(parents.filter_map(|role| program.roles.get(*role))).collect()
}

/// The folders that are searched for a task's files: its role, the roles that depend on this role, and the playbook.
fn search_folders(program: &Program, task: &Task, kind: &str) -> Vec<PathBuf> {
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

/// Stores a file that was fetched from a host. `path` can be a symlink to a file, or a device.
fn store_fetched(path: &Path, content: &str) -> Result<Value> {
    let content = STANDARD.decode(content).map_err(|error| error.to_string())?;
    let fail = |error: std::io::Error| format!("{}: {error}", path.display());
    let is_changed = !path.is_file() || fs::read(path).ok().as_deref() != Some(&*content);
    if is_changed {
        fs::create_dir_all(path.parent().unwrap_or(Path::new("."))).map_err(fail)?;
        // A new file has the permissions that the umask allows.
        let mut file = fs::OpenOptions::new().create(true).append(true).open(path).map_err(fail)?;
        let found = file.metadata().map_err(fail)?;
        if found.is_file() {
            let target = path.canonicalize().map_err(fail)?;
            let mode = found.permissions().mode() & 0o7777;
            mesoform_files::write_atomic(&target, &content, mode).map_err(fail)?;
        } else {
            file.write_all(&content).map_err(fail)?;
        }
    }
    let dest = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let sum = mesoform_modules::sha1_hex(&content);
    Ok(json!({
        "changed": is_changed, "dest": dest.display().to_string(), "checksum": sum, "remote_checksum": sum,
        "md5sum": mesoform_modules::md5_hex(&content), "remote_md5sum": null,
    }))
}

/// Whether Ansible Vault has encrypted a file.
fn is_encrypted(content: &[u8]) -> bool {
    content.starts_with(b"$ANSIBLE_VAULT;")
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
