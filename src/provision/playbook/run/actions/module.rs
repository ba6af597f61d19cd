//! Runs the module of a task, on the task's own host or on its `delegate_to` host.

use super::{Fields, Result, arguments, is_set, to_bool};
use crate::paths::expanded;
use crate::python::SYNCHRONIZE;
use crate::run::Unreachable;
use crate::run::cursor::TaskPosition;
use crate::run::interpreter::Interpreter;
use crate::run::{Answer, ControllerRequest, FileKind, ItemCall, Target};
use crate::template::{EvalError, Scope, is_template, python_text};
use crate::words::RAW;
use crate::{Action, Task};
use mesoform_modules::{
    ArgumentKind, Attachment, Call, split_words, synchronized_files, text_of, user_of_rsync,
};
use mesoform_value::Value as Typed;
use mesoform_value::stored::{is_tagged, plain};
use serde_json::{Map, Value, json};
use std::sync::Arc;

/// The largest value of `async`, `poll` and `timeout`.
const MAX_SECONDS: f64 = 1e12;

impl From<Unreachable> for EvalError {
    fn from(Unreachable(cause): Unreachable) -> Self {
        Self::Unreachable(cause)
    }
}

impl Interpreter<'_> {
    pub(super) fn run_module(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<Fields> {
        let module = module_name(&task.action);
        let args = module_arguments(task, scope)?;
        if self.needs_rsync(task, scope, &args)? {
            return self.run_plugin(SYNCHRONIZE, task, at, scope);
        }
        let scope = &match module.as_str() {
            "synchronize" => scope.with(self.rsync_connection(&args)),
            _ => Arc::clone(scope),
        };
        let lists_packages = false;
        self.run_module_with(task, at, scope, args, lists_packages)
    }

    /// Runs the module of a task with these arguments. `lists_packages`: see [`Call::lists_packages`].
    pub(super) fn run_module_with(
        &mut self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        args: Fields,
        lists_packages: bool,
    ) -> Result<Fields> {
        let attachments = match &task.action {
            Action::Module(name) if name == "synchronize" => {
                match self.files_to_synchronize(at, &args)? {
                    Some(files) => files,
                    None => {
                        return Ok(super::fields(
                            json!({ "changed": false, "rc": 0, "msg": "", "stdout_lines": [] }),
                        ));
                    }
                }
            }
            _ => self.attachments(task, at, scope, &args)?,
        };
        let call = Call { lists_packages, ..self.module_call(task, scope, args, attachments)? };
        let result = self.call_module(task, at, scope, call)?;
        self.unless_packages_are_missing(result)
    }

    /// Renders the call of a module other than `synchronize`, without making it. `None` if it does not go directly to the
    /// task's own, remote host.
    pub(in crate::run) fn remote_call(
        &self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
    ) -> Result<Option<(Target, ItemCall)>> {
        let args = module_arguments(task, scope)?;
        let attachments = self.attachments(task, at, scope, &args)?;
        let call = self.module_call(task, scope, args, attachments)?;
        match self.direct_target(task, scope)? {
            Some(target) if !target.is_local => {
                Ok(Some((target, ItemCall { call, user: self.user(task, scope)? })))
            }
            _ => Ok(None),
        }
    }

    fn module_call(
        &self,
        task: &Task,
        scope: &Arc<Scope>,
        args: Fields,
        attachments: Vec<Attachment>,
    ) -> Result<Call> {
        // Other modules in Python get no files of the operator's machine.
        let python = match attachments.is_empty() || task.action.name() == "unarchive" {
            true => self.python_call(task, scope, &args)?.map(Box::new),
            false => None,
        };
        let check = self.is_check(task, scope)?;
        let diff = task.optional_flag(scope, "diff")?.unwrap_or(self.segment.common.diff);
        let seconds = |name: &str| -> Result<Option<u64>> {
            let Some(text) = task.text_keyword(scope, name)? else { return Ok(None) };
            // A division in a template gives a number such as `30.0`.
            match text.trim().parse::<f64>() {
                Ok(seconds @ 0.0..=MAX_SECONDS) => Ok(Some(seconds as u64)),
                _ => Err(EvalError::Failed(format!(
                    "'{name}' must be 0 to {MAX_SECONDS} seconds, not {text}"
                ))),
            }
        };
        let limit = seconds("async")?.filter(|limit| *limit > 0);
        let is_async = limit.is_some();
        let is_detached = is_async && seconds("poll")? == Some(0) && !check;
        let limit = match limit {
            Some(limit) => Some(limit),
            None => seconds("timeout")?.filter(|limit| *limit > 0),
        };
        Ok(Call {
            module: module_name(&task.action),
            arguments: with_mappings_as_text(&task.action, args),
            check,
            diff,
            environment: environment(task, scope)?,
            attachments,
            predicted: Default::default(),
            limit,
            user: None,
            is_async,
            is_detached,
            results_file: None,
            lists_packages: false,
            python,
        })
    }

    /// The files of the operator's machine that a module needs.
    fn attachments(
        &self,
        task: &Task,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        args: &Fields,
    ) -> Result<Vec<Attachment>> {
        if let Action::Custom(name) = &task.action {
            return self.request_files(at, FileKind::Module, name.clone());
        }
        let source = || args.get("src").map(text_of).unwrap_or_default();
        match task.action.name() {
            "template" => Ok(vec![self.render_template(at, scope, args)?]),
            "copy" if is_set(args, "remote_src") || args.contains_key("content") => Ok(Vec::new()),
            "copy" if args.contains_key("src") => self.request_files(at, FileKind::File, source()),
            // Unlike `copy`, this module reads files of the host by default.
            "assemble" if args.get("remote_src").is_some_and(|remote| !to_bool(remote)) => {
                self.request_files(at, FileKind::File, source())
            }
            "uri" if args.contains_key("src") && !is_set(args, "remote_src") => {
                Ok(vec![self.request_file(at, source())?])
            }
            "uri" if !is_set(args, "remote_src") => self.multipart_files(at, args),
            "unarchive" if is_local_archive(args) => Ok(vec![self.request_file(at, source())?]),
            "script" => {
                let line =
                    args.get(RAW).or_else(|| args.get("cmd")).map(text_of).unwrap_or_default();
                let words =
                    split_words(&line).map_err(|error| EvalError::Failed(error.to_string()))?;
                Ok(vec![self.request_file(at, words.into_iter().next().unwrap_or(line))?])
            }
            _ => Ok(Vec::new()),
        }
    }

    /// The connection variables with which `synchronize` writes where, and as whom, rsync would.
    fn rsync_connection(&self, args: &Fields) -> Fields {
        let text = |name: &str| {
            args.get(name).filter(|it| !it.is_null()).map(text_of).filter(|it| !it.is_empty())
        };
        let user = text("rsync_path").and_then(|command| user_of_rsync(&command).ok()?);
        let key =
            text("private_key").map(|path| self.segment.program.playbook_dir.join(expanded(&path)));
        let mut vars = super::fields(json!({
            "ansible_ssh_port": text("dest_port"),
            "ansible_ssh_private_key_file": key.map(|path| path.display().to_string()),
            "ansible_ssh_host_key_checking": is_set(args, "verify_host").then_some(true),
            "ansible_become": user.is_some().then_some(true),
            "ansible_become_user": user,
        }));
        // A local copy runs no command of `rsync_path`.
        vars.retain(|_, value| !value.is_null() && !self.segment.common.is_local);
        vars
    }

    /// `None` if a rule excludes the whole source.
    fn files_to_synchronize(
        &self,
        at: &TaskPosition,
        args: &Fields,
    ) -> Result<Option<Vec<Attachment>>> {
        let name = args.get("src").map(text_of).unwrap_or_default();
        match self.answer(ControllerRequest::File { task: at.task, kind: FileKind::File, name })? {
            Answer::Files { path, files } => synchronized_files(args, path.as_ref(), files)
                .map_err(|error| EvalError::Failed(error.to_string())),
            other => Err(EvalError::Failed(text_of(&super::unexpected(&other)["msg"]))),
        }
    }

    /// The files that the fields of a `form-multipart` body name, in the order of the fields.
    fn multipart_files(&self, at: &TaskPosition, args: &Fields) -> Result<Vec<Attachment>> {
        let is_multipart =
            args.get("body_format").is_some_and(|format| text_of(format) == "form-multipart");
        let fields = args.get("body").and_then(Value::as_object).filter(|_| is_multipart);
        let mut files = Vec::new();
        for (_, field) in fields.into_iter().flatten() {
            let text = |name: &str| field.get(name).map(text_of).filter(|text| !text.is_empty());
            if let (Some(name), None) = (text("filename"), text("content")) {
                files.push(self.request_file(at, name)?);
            }
        }
        Ok(files)
    }

    /// A file of the operator's machine, for a module that accepts no folder.
    fn request_file(&self, at: &TaskPosition, name: String) -> Result<Attachment> {
        let request = ControllerRequest::File { task: at.task, kind: FileKind::File, name };
        let (_, file) = self.answer(request)?.into_file().map_err(EvalError::Failed)?;
        Ok(file)
    }

    /// A file of the operator's machine, or the contents of a folder.
    fn request_files(
        &self,
        at: &TaskPosition,
        kind: FileKind,
        name: String,
    ) -> Result<Vec<Attachment>> {
        match self.answer(ControllerRequest::File { task: at.task, kind, name })? {
            Answer::Files { files, .. } => Ok(files),
            other => Err(EvalError::Failed(text_of(&super::unexpected(&other)["msg"]))),
        }
    }
}

/// The rendered arguments, with the default shell.
fn module_arguments(task: &Task, scope: &Arc<Scope>) -> Result<Fields> {
    let mut args = arguments(task, scope)?;
    if module_name(&task.action) == "shell" && args.get("executable").is_none_or(Value::is_null) {
        args.extend(default_shell(task, scope)?.map(|shell| ("executable".to_owned(), shell)));
    }
    Ok(args)
}

/// The name by which a worker finds the module.
fn module_name(action: &Action) -> String {
    match action {
        Action::Module(name)
        | Action::Python(name)
        | Action::Plugin(name)
        | Action::Template(name) => name.clone(),
        Action::Custom(name) => format!("own:{name}"),
    }
}

/// As in Ansible, a mapping in an argument for text is written as Python prints it.
fn with_mappings_as_text(action: &Action, mut args: Fields) -> Fields {
    let Action::Module(name) = action else { return args };
    // Modules get a time with `T`, but the content of `copy` is written on the operator's machine.
    if let Some(Value::String(content)) = args.get_mut("content").filter(|_| name == "copy")
        && is_tagged(content)
        && let time @ Typed::DateTime(..) = Typed::from_stored_key(content)
    {
        *content = time.to_text().unwrap_or_default();
    }
    let declared =
        mesoform_modules::find(name).map(|module| module.arguments()).unwrap_or_default();
    for (name, value) in args.iter_mut().filter(|(_, value)| value.is_object()) {
        if declared
            .iter()
            .copied()
            .flatten()
            .any(|it| (it.kind == ArgumentKind::Text || it.name == "stdin") && it.has_name(name))
        {
            *value = python_text(&plain(value)).into();
        }
    }
    args
}

/// The shell that a variable or `ansible.cfg` names.
fn default_shell(task: &Task, scope: &Arc<Scope>) -> Result<Option<Value>> {
    const VARIABLE: &str = "ansible_shell_executable";
    let shell = scope.raw(VARIABLE).map(|_| scope.value(VARIABLE)).transpose()?;
    Ok(shell.or_else(|| task.settings.get("executable").cloned()))
}

pub(super) fn environment(task: &Task, scope: &Arc<Scope>) -> Result<Vec<(String, String)>> {
    let mut all = Map::new();
    for environment in &task.environment {
        let environment = match scope.render(environment) {
            // The environment of a play can use the facts that this task gathers.
            Err(EvalError::Undefined(_)) if task.is_implicit => scope.render_defined(environment),
            rendered => rendered,
        };
        match environment? {
            Value::Object(map) => all.extend(map),
            Value::Array(maps) => {
                all.extend(maps.iter().filter_map(Value::as_object).flat_map(|map| map.clone()));
            }
            _ => {}
        }
    }
    if let Some(name) = all.keys().find(|name| is_template(name)) {
        return Err(EvalError::Failed(format!(
            "environment: the name '{name}' is not rendered; build the whole mapping in one template"
        )));
    }
    Ok(all
        .into_iter()
        .map(|(name, value)| (python_text(&name.into()), python_text(&value)))
        .collect())
}

/// Whether the archive is on the operator's machine, and not on the host or at a URL.
fn is_local_archive(args: &Fields) -> bool {
    let source = args.get("src").map(text_of).unwrap_or_default();
    !is_set(args, "remote_src") && args.get("copy").is_none_or(to_bool) && !source.contains("://")
}
