//! Lookups that run on the operator's machine. Those that search and parse files are in `file_lookups`.

use super::password::password;
use super::{LocalMachine, Result, expanded, is_encrypted};
use crate::template::is_truthy;
use mesoform_hostfiles::Mount;
use mesoform_inventory::expand_env_vars;
use mesoform_modules::{Call, Command, System, Worker, text_of, user_name};
use mesoform_value::text::{from_bytes, is_space};
use serde_json::{Map, Value, json};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

impl LocalMachine<'_> {
    /// Evaluates a lookup. To add a lookup, add an arm to the `match` below. Plugin names with a
    /// space are internal: they implement filters, tests and variables.
    pub fn lookup(
        &self,
        task: usize,
        plugin: &str,
        terms: &[Value],
        options: &Map<String, Value>,
    ) -> Result<Value> {
        let terms_text: Vec<String> = terms.iter().map(text_of).collect();
        let each = |find: &dyn Fn(&str) -> Result<Value>| -> Result<Value> {
            terms_text.iter().map(|term| find(term)).collect::<Result<Vec<_>>>().map(Value::Array)
        };
        match plugin {
            "env" => each(&|name| {
                let default = options.get("default").cloned().unwrap_or_else(|| json!(""));
                Ok(std::env::var_os(name)
                    .map_or(default, |it| from_bytes(it.as_encoded_bytes()).into()))
            }),
            "file" | "unvault" => each(&|name| {
                let decrypts = true;
                let (content, _) = self.read(&self.find_path(task, "files", name)?, decrypts)?;
                let text = from_bytes(&content);
                if plugin == "unvault" {
                    return Ok(text.into());
                }
                let is_stripped = options.get("rstrip").is_none_or(is_truthy);
                let text = if is_stripped { text.trim_end_matches(is_space) } else { &text };
                let is_stripped = options.get("lstrip").is_some_and(is_truthy);
                Ok(if is_stripped { text.trim_start_matches(is_space).into() } else { text.into() })
            }),
            "pipe" => each(&|line| Ok(self.command(line)?.trim_end_matches(is_space).into())),
            "lines" => {
                let mut lines = Vec::new();
                for line in &terms_text {
                    lines.extend(self.command(line)?.lines().map(|line| json!(line)));
                }
                Ok(lines.into())
            }
            "fileglob" => Ok(self.glob(task, &terms_text)),
            "first_found" => self.first_found(task, terms, options),
            "password" => each(&|term| password(term, options, &self.program.playbook_dir)),
            "ini" => {
                let found = terms_text.iter().map(|term| self.ini(task, term, options));
                Ok(found.collect::<Result<Vec<_>>>()?.into_iter().flatten().collect())
            }
            "csvfile" if terms.is_empty() => Err("it takes a key".to_owned()),
            "csvfile" => {
                let found = terms_text.iter().map(|term| self.csv(task, term, options));
                Ok(found.collect::<Result<Vec<_>>>()?.into_iter().flatten().collect())
            }
            "url" => {
                let texts = terms_text.iter().map(|url| fetch(url, options));
                let texts = texts.collect::<Result<Vec<String>>>()?;
                Ok(match options.get("split_lines").is_none_or(is_truthy) {
                    true => texts.iter().flat_map(|text| text.lines()).collect(),
                    false => texts.into(),
                })
            }
            "inventory_hostnames" => {
                let hosts = terms_text.iter().flat_map(|pattern| (self.select)(pattern));
                Ok(hosts.map(Value::String).collect())
            }
            "expanduser" => each(&|path| Ok(expanded(path).display().to_string().into())),
            "expandvars" => each(&|text| Ok(expand_env_vars(text).into())),
            "realpath" => each(&|path| {
                let path = PathBuf::from(path);
                Ok(path.canonicalize().unwrap_or(path).display().to_string().into())
            }),
            "now" => Ok(local_time(None)),
            "local time" => Ok(local_time(terms.first().and_then(Value::as_f64))),
            "search path" => Ok(self.search_path(task)),
            "template file" => template_file_vars(&terms_text),
            "ansible version" => Ok(self.options.python.ansible_version(self.program.dialect)),
            "operator python" => {
                let path = self.options.python.interpreter().unwrap_or_default();
                Ok(path.display().to_string().into())
            }
            "config" if !options.is_empty() => Err("its options are not supported".to_owned()),
            "config" => each(&|name| {
                let value = self.options.settings.get(name);
                value.ok_or_else(|| format!("the setting {name} is not supported"))
            }),
            "is file" => test_path(&terms_text, |path| path.is_file()),
            "is dir" | "is directory" => test_path(&terms_text, |path| path.is_dir()),
            "is link" => test_path(&terms_text, |path| path.is_symlink()),
            "is link_exists" => test_path(&terms_text, |path| path.symlink_metadata().is_ok()),
            "is exists" => test_path(&terms_text, |path| path.exists()),
            "is mount" => test_path(&terms_text, |path| {
                Mount::current().iter().any(|mount| Path::new(&mount.mount_point) == path)
            }),
            "is same_file" => {
                let found = terms_text.iter().map(|path| fs::metadata(expanded(path)));
                let found = found.collect::<io::Result<Vec<_>>>().map_err(|e| e.to_string())?;
                let ids: Vec<_> = found.iter().map(|file| (file.dev(), file.ino())).collect();
                Ok((ids.first() == ids.get(1)).into())
            }
            "is vaulted_file" => {
                let path = expanded(terms_text.first().map_or("", String::as_str));
                let content = fs::read(&path).map_err(|e| format!("{}: {e}", path.display()))?;
                Ok(is_encrypted(&content).into())
            }
            other => Err(format!("lookup plugin ({other}) not found")),
        }
    }

    fn command(&self, line: &str) -> Result<String> {
        let system = System::new().map_err(|error| error.to_string())?;
        let mut command = Command::new("/bin/sh").args(["-c", line]);
        command.folder = Some(self.program.playbook_dir.clone()).filter(|folder| folder.is_dir());
        let output = system.run(&command).map_err(|error| error.to_string())?;
        match output.is_success() {
            true => Ok(from_bytes(&output.stdout).into_owned()),
            false => Err(format!("lookup_plugin.pipe({line}) returned {}", output.code)),
        }
    }
}

/// A Unix timestamp (by default the current time), and this machine's UTC offset at that time in seconds.
fn local_time(second: Option<f64>) -> Value {
    let now = jiff::Timestamp::now();
    let second = second.unwrap_or(now.as_microsecond() as f64 / 1e6);
    let time = jiff::Timestamp::from_second(second as i64).unwrap_or(now);
    let offset = jiff::tz::TimeZone::system().to_offset(time).seconds();
    json!({ "second": second, "offset": offset })
}

/// The variables that describe a template's source file. `terms`: the path, and the setting
/// `ansible_managed`, in which `{file}` is replaced later, when the template is rendered.
fn template_file_vars(terms: &[String]) -> Result<Value> {
    // In this error, "a text" means the value of `ansible_managed`.
    let [path, managed] = terms else { return Err("a path and a text are needed".to_owned()) };
    let file = fs::metadata(path).map_err(|error| format!("{path}: {error}"))?;
    let time = jiff::Timestamp::from_second(file.mtime()).map_err(|error| error.to_string())?;
    let time = time.to_zoned_datetime(jiff::tz::TimeZone::system());
    let managed = jiff::fmt::strtime::format(managed, &time);
    let managed = managed.map_err(|error| format!("ansible_managed in ansible.cfg: {error}"))?;
    let host = mesoform_platform::host_name();
    let owner = user_name(file.uid()).unwrap_or_else(|| file.uid().to_string());
    let managed = managed.replace("{host}", &host).replace("{uid}", &owner);
    Ok(json!({
        "ansible_managed": managed,
        "template_host": host,
        "template_mtime": file.mtime() as f64 + file.mtime_nsec() as f64 / 1e9,
        "template_uid": owner,
    }))
}

fn test_path(paths: &[String], test: impl Fn(&Path) -> bool) -> Result<Value> {
    Ok(paths.first().is_some_and(|path| test(&expanded(path))).into())
}

/// Downloads the text at a URL.
fn fetch(url: &str, options: &Map<String, Value>) -> Result<String> {
    let mut arguments = options.clone();
    arguments.remove("split_lines");
    arguments.insert("url".to_owned(), url.into());
    arguments.insert("return_content".to_owned(), true.into());
    let call = Call { module: "uri".to_owned(), arguments, ..Call::default() };
    let (result, _) = Worker::default().run(call, None);
    match result.get("content") {
        Some(content) if !result.get("failed").is_some_and(is_truthy) => Ok(text_of(content)),
        _ => Err(result.get("msg").map(text_of).unwrap_or_default()),
    }
}
