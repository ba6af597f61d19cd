//! Runs on the operator's machine, and answers the requests of tasks for files, variables, included
//! tasks and lookups.

use super::{Answer, ControllerRequest};
use crate::Program;
use crate::load::{
    LoadOptions, add_included_role, add_included_tasks, files_below, is_supported, read_vars,
};
use crate::local::{LocalMachine, MAX_DEPTH};
use crate::paths::expanded;
use crate::python::MissingModule;
use mesoform_modules::{Pattern, text_of, to_bool};
use serde_json::{Map, Value, json};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A file or role that a task has included. See [`ControllerRequest::Include`] and [`Answer::Block`].
struct Included {
    task: usize,
    args: Map<String, Value>,
    inclusion: usize,
    block: usize,
    handlers: Range<usize>,
}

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

    /// Gives access to the local files and lookups, for the current version of the program.
    fn local(&self) -> LocalMachine<'a> {
        LocalMachine { options: self.options, program: self.program(), select: self.select }
    }

    /// Answers a request that does not depend on other hosts.
    pub fn answer(&self, request: &ControllerRequest) -> Answer {
        let answer = match request {
            ControllerRequest::File { task, kind, name } => {
                self.local().read_files(*task, *kind, name)
            }
            ControllerRequest::Vars { task, args } => self.include_vars(*task, args),
            ControllerRequest::VarsFiles { files } => self.read_vars_files(files),
            ControllerRequest::Include { task, args, inclusion } => {
                self.add_included(*task, args, *inclusion)
            }
            ControllerRequest::Lookup { task, plugin, terms, options } => {
                self.local().lookup(*task, plugin, terms, options).map(Answer::Value)
            }
            ControllerRequest::Repeated { request, .. } => Ok(self.answer(request)),
            ControllerRequest::Plugin(call) => {
                Ok(Answer::of_plugin(self.options.python.call_plugin(call)))
            }
            ControllerRequest::HasActionPlugin(name) => {
                let python = &self.options.python;
                let is_in_collection = || {
                    !is_supported(name)
                        && !matches!(
                            python.find_action(name, &[]),
                            Ok(None) | Err(MissingModule::NoAnsible(_))
                        )
                };
                Ok(Answer::Value(json!(python.own_action(name).is_some() || is_in_collection())))
            }
            ControllerRequest::PythonModule(query) => {
                Ok(Answer::Value(json!(self.options.python.pack_module(query))))
            }
            ControllerRequest::PythonArchives(digests) => {
                Ok(Answer::Value(json!(self.options.python.archives(digests))))
            }
            // `Run` answers these, since it has the connections to all hosts.
            ControllerRequest::HostVars { .. }
            | ControllerRequest::RunModule { .. }
            | ControllerRequest::RunOnHost { .. }
            | ControllerRequest::GlobalAction { .. } => Err("it depends on other hosts".to_owned()),
        };
        answer.unwrap_or_else(Answer::Failed)
    }

    /// Adds an included file or role to the program, once for all hosts.
    fn add_included(
        &self,
        task: usize,
        args: &Map<String, Value>,
        inclusion: usize,
    ) -> Result<Answer> {
        let mut included = lock(&self.included);
        let name = args.get("file").or_else(|| args.get("name")).map(text_of).unwrap_or_default();
        let is_same = |known: &&Included| known.task == task && known.args == *args;
        let is_reusable =
            |known: &&Included| known.inclusion == inclusion || known.handlers.is_empty();
        if let Some(known) = included.iter().filter(is_same).find(is_reusable) {
            let (block, handlers) = (known.block, known.handlers.clone());
            let (path, warnings) = (self.display_path(task, &name), Vec::new());
            return Ok(Answer::Block { block, handlers, path, warnings });
        }
        let mut program = lock(&self.program);
        let mut new = (**program).clone();
        let is_role = new.tasks.get(task).is_some_and(|task| task.action.name() == "include_role");
        let added = match included.iter().find(is_same) {
            Some(known) => {
                new.handlers.extend_from_within(known.handlers.clone());
                Ok((known.block, Vec::new()))
            }
            None if is_role => add_included_role(&mut new, task, args, self.options),
            None => add_included_tasks(&mut new, task, name.trim(), self.options),
        };
        let (block, warnings) = added.map_err(|errors| errors.to_string())?;
        let handlers = program.handlers.len()..new.handlers.len();
        *program = Arc::new(new);
        drop(program);
        included.push(Included {
            task,
            args: args.clone(),
            inclusion,
            block,
            handlers: handlers.clone(),
        });
        Ok(Answer::Block { block, handlers, path: self.display_path(task, &name), warnings })
    }

    /// The path of an included file, or the name of a role, for the output.
    fn display_path(&self, task: usize, name: &str) -> String {
        let program = self.program();
        let Some(including) = program.tasks.get(task) else { return name.to_owned() };
        if including.action.name() == "include_role" {
            return name.to_owned();
        }
        let folders = self.local().folders(task, "tasks");
        let found = folders.iter().map(|folder| folder.join(name)).find(|path| path.is_file());
        let found = found.and_then(|path| path.canonicalize().ok());
        found.map_or_else(|| name.to_owned(), |path| path.display().to_string())
    }

    /// `include_vars`: a file, or all files of a folder.
    fn include_vars(&self, task: usize, args: &Map<String, Value>) -> Result<Answer> {
        let text = |name: &str| args.get(name).map(text_of).filter(|text| !text.is_empty());
        let files = match text("dir") {
            Some(folder) => files_with_vars(&self.local().find_path(task, "vars", &folder)?, args)?,
            None => {
                let name = text("file").or_else(|| text(crate::words::RAW));
                let name = name.ok_or("include_vars needs a file or a dir")?;
                vec![self.local().find_path(task, "vars", name.trim())?]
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
            std::path::absolute(path).unwrap_or_else(|_| path.clone()).display().to_string()
        };
        let mut texts = files
            .iter()
            .filter_map(|file| mesoform_inventory::decode_text(&std::fs::read(file).ok()?));
        let has_secrets = texts.any(|text| text.contains("$ANSIBLE_VAULT;"));
        Ok(Answer::Vars { vars, files: files.iter().map(shown).collect(), has_secrets })
    }

    fn read_vars_files(&self, files: &[Value]) -> Result<Answer> {
        let program = self.program();
        let mut vars = Map::new();
        let mut read = Vec::new();
        for names in files {
            let names: Vec<String> = names.as_array().into_iter().flatten().map(text_of).collect();
            let paths = names.iter().flat_map(|name| {
                let name = expanded(name);
                [program.playbook_dir.join("vars").join(&name), program.playbook_dir.join(name)]
            });
            let Some(path) = paths.into_iter().find(|path| path.is_file()) else {
                read.push(String::new());
                continue;
            };
            vars.extend(read_vars(&path, self.options).map_err(|errors| errors.to_string())?);
            read.push(path.display().to_string());
        }
        Ok(Answer::Vars { vars, files: read, has_secrets: false })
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
    let files = files_below(folder, depth, &|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        wanted.as_ref().is_none_or(|pattern| pattern.is_match(&name))
            && !ignored.iter().any(|pattern| pattern.is_match(&name))
    });
    let (known, others): (Vec<_>, Vec<_>) = files.into_iter().partition(|path| {
        extensions.iter().any(|allowed| path.extension().unwrap_or_default() == &**allowed)
    });
    match others
        .first()
        .filter(|_| args.get("ignore_unknown_extensions").and_then(to_bool) != Some(true))
    {
        Some(path) => Err(format!(
            "{} has none of the extensions {}; set ignore_unknown_extensions to pass over such files",
            path.display(),
            extensions.join(", ")
        )),
        None => Ok(known),
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
