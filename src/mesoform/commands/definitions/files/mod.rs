//! Lets the files beside a definition travel with it.
//!
//! Each `./path` becomes an entry of `fetch` whose `uri` has the digest of its content. A read-only mount stays as it
//! is: it names a path in the sandbox, where that entry puts the file. So the scheduler needs no further field.

mod pack;

use crate::commands::definitions::read::{Definition, Mistake};
use crate::commands::image::upload::{Blob, size};
use crate::commands::session::Session;
use mesoform_api::labels::FILL;
use mesoform_api::labels::VOLUMES_OF;
use mesoform_mesos::Fill;
use mesoform_oci::file_uri;
use pack::{Folder, Packed, relative};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const ARCHIVES: [&str; 10] =
    [".tar.gz", ".tar.bz2", ".tar.xz", ".tar.zst", ".tar", ".gz", ".tgz", ".tbz2", ".txz", ".zip"];

/// Where a mount of `./` is in the sandbox, which has other files, too.
const WHOLE_FOLDER: &str = "sent-folder";

/// The files that definitions name.
#[derive(Default)]
pub struct LocalFiles {
    /// By the path on this machine, and that in the sandbox.
    packed: BTreeMap<(PathBuf, String), Packed>,
    pub mistakes: Vec<Mistake>,
}

/// An app, a job, or a container of a pod.
struct Task<'a> {
    definition: &'a Definition,
    folder: &'a Folder,
    /// A JSON pointer into the definition.
    at: String,
    list: &'static str,
    /// The pointer and the path of each mount, and whether it is read-only.
    mounts: Vec<(String, String, bool)>,
    /// The relative paths of volumes in the sandbox.
    volumes: Vec<String>,
}

impl LocalFiles {
    /// Rewrites `definitions`, and prints the warnings.
    pub fn attach(&mut self, session: &Session, definitions: &mut [Definition]) {
        for definition in definitions {
            let Some(folder) = definition
                .folder
                .as_ref()
                .and_then(|it| Folder::new(it, session.client.secrets_folder()))
            else {
                continue;
            };
            let mut tasks = Vec::new();
            find_tasks(definition, &folder, String::new(), &mut tasks);
            let mut renamed = Vec::new();
            let lists = Vec::from_iter(tasks.iter().filter_map(|task| {
                Some((task.at.clone(), task.list, self.fetch_list(session, task, &mut renamed)?))
            }));
            for at in renamed {
                definition
                    .value
                    .pointer_mut(&at)
                    .into_iter()
                    .for_each(|path| *path = WHOLE_FOLDER.into());
            }
            for (at, list, items) in lists {
                if let Some(Value::Object(fields)) = definition.value.pointer_mut(&at) {
                    fields.shift_remove("uris");
                    fields.insert(list.to_owned(), items.into());
                }
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.packed.is_empty()
    }

    /// Sends those that the cluster lacks, or only names them.
    pub async fn upload(&self, session: &Session, is_check: bool) -> anyhow::Result<()> {
        for ((path, _), Packed { blob, files, .. }) in &self.packed {
            let (name, Blob { size: bytes, digest, .. }) = (path.display().to_string(), blob);
            let travels = if is_check {
                !blob.is_stored(session).await?
            } else {
                blob.upload(session, &name).await? > 0
            };
            if travels {
                let (verb, files_text) = (
                    if is_check { "would be sent" } else { "sent" },
                    crate::render::count(*files, "file"),
                );
                let fields = json!({ "path": name, "digest": digest, "files": files, "bytes": bytes, "check": is_check });
                session.say(
                    &format!("{name}: {verb} ({files_text}, {})", size(*bytes)),
                    "file",
                    fields,
                )?;
            }
        }
        Ok(())
    }

    /// The task's new list; `None` if it names no local file. `renamed` gets the pointers of the mounts of `./`.
    fn fetch_list(
        &mut self,
        session: &Session,
        task: &Task,
        renamed: &mut Vec<String>,
    ) -> Option<Vec<Value>> {
        let fields = task.definition.value.pointer(&task.at)?;
        let (field, mut items) = match (items_of(fields, task.list), items_of(fields, "uris")) {
            ([], uris) => ("uris", Vec::from_iter(uris.iter().map(|uri| json!({ "uri": uri })))),
            (items, _) => (task.list, items.to_vec()),
        };
        let (fetched, before) =
            (Vec::from_iter(items.iter().flat_map(names_in_sandbox)), items.clone());
        let mut sources = BTreeMap::new();
        for (index, item) in items.iter_mut().enumerate() {
            let Some(path) = item["uri"]
                .as_str()
                .filter(|uri| !uri.contains("://") && !uri.starts_with('/') && !uri.is_empty())
            else {
                continue;
            };
            let name = item["destPath"]
                .as_str()
                .map(str::to_owned)
                .or(Path::new(path).file_name().map(|it| it.display().to_string()));
            let extracts = item["extract"] != false;
            let at = format!("{}/{field}/{index}", task.at);
            if let Some(other) =
                sources.insert(name.clone(), path.to_owned()).filter(|other| other != path)
            {
                self.mistakes.push(task.definition.mistake(
                    &at,
                    &format!("would replace {other} in the sandbox; give one of them a destPath"),
                ));
            }
            if let (Some(Value::Object(own)), Value::Object(fields)) =
                (self.entry(task, &at, path, &name.unwrap_or_default(), extracts), item)
            {
                fields.extend(own);
            }
        }
        for (at, path, is_read_only) in &task.mounts {
            let Some(name) = relative(path)
                .filter(|_| !path.is_empty())
                .or(path.starts_with("../").then(|| path.clone()))
            else {
                continue;
            };
            if name.is_empty() && *is_read_only && path.starts_with("./") {
                if fetched.is_empty() && task.volumes.is_empty() {
                    let entry = self.entry(task, at, path, WHOLE_FOLDER, false);
                    items.extend(entry.filter(|entry| !items.contains(entry)));
                    renamed.push(at.clone());
                } else {
                    let warning = "is the sandbox, since the task has other files there; to send files, mount a subfolder";
                    session.warn(&task.definition.mistake(at, warning).to_string());
                }
                continue;
            }
            let overlaps = |other: &String| {
                Path::new(&name).starts_with(other) || Path::new(other).starts_with(&name)
            };
            if fetched.iter().chain(&task.volumes).any(overlaps) {
                continue;
            }
            let may_be_unpacked = fetched.iter().any(|name| is_archive(name))
                || fields["labels"].get(VOLUMES_OF.name).is_some();
            let warning = match (
                task.folder.has(path),
                is_read_only,
                path.starts_with("./") || path.starts_with("../"),
            ) {
                (true, true, true) if ["stdout", "stderr"].contains(&name.as_str()) => {
                    "is the task's output; rename the file".to_owned()
                }
                (true, true, true) => {
                    let entry = self.entry(task, at, path, &name, false);
                    items.extend(entry.filter(|entry| !items.contains(entry)));
                    continue;
                }
                (true, true, false) => {
                    format!(
                        "is a path in the sandbox; write ./{path} to send the one beside this file"
                    )
                }
                (true, false, true) => "is not sent, since only read-only mounts are".to_owned(),
                (false, true, _) if !may_be_unpacked => {
                    "is neither beside this file nor fetched, so the task gets an empty folder"
                        .to_owned()
                }
                _ => continue,
            };
            session.warn(&task.definition.mistake(at, &warning).to_string());
        }
        (items != before).then_some(items)
    }

    /// The fields of an entry that puts the local `path` at `name` in the sandbox.
    fn entry(
        &mut self,
        task: &Task,
        at: &str,
        path: &str,
        name: &str,
        extracts: bool,
    ) -> Option<Value> {
        let key = (task.folder.shown(path), name.to_owned());
        if !self.packed.contains_key(&key) {
            let fills = task.definition.value["labels"][FILL.name].as_str().unwrap_or_default();
            let is_data = fills.lines().filter_map(Fill::parse).any(|fill| fill.source == name);
            match task.folder.pack(path, name, is_data) {
                Ok(packed) => drop(self.packed.insert(key.clone(), packed)),
                Err(cause) => self.mistakes.push(task.definition.mistake(at, &cause)),
            }
        }
        let Packed { blob, is_folder, is_executable, .. } = self.packed.get(&key)?;
        let mut entry = match is_folder {
            true => {
                json!({ "destPath": format!("{}.tar", if name.is_empty() { "files" } else { name }), "extract": true, "executable": false })
            }
            false => json!({ "destPath": name, "extract": extracts }),
        };
        entry["uri"] = file_uri(blob.digest).into();
        // On the file systems of Windows, each file is executable.
        if *is_executable && !(extracts && is_archive(name)) {
            entry["executable"] = true.into();
        }
        Some(entry)
    }
}

fn find_tasks<'a>(
    definition: &'a Definition,
    folder: &'a Folder,
    at: String,
    tasks: &mut Vec<Task<'a>>,
) {
    let Some(value) = definition.value.pointer(&at) else { return };
    let text = |value: &Value| value.as_str().map(str::to_owned);
    for list in ["apps", "pods", "groups"] {
        (0..items_of(value, list).len()).for_each(|index| {
            find_tasks(definition, folder, format!("{at}/{list}/{index}"), tasks)
        });
    }
    let of_pod = items_of(value, "volumes");
    let all_mounts = || {
        items_of(value, "containers")
            .iter()
            .flat_map(|container| items_of(container, "volumeMounts"))
    };
    for (index, container) in items_of(value, "containers").iter().enumerate() {
        let mount = |(index, volume): (usize, &Value)| {
            items_of(container, "volumeMounts")
                .iter()
                .find(|mount| mount["name"] == volume["name"])?;
            let is_read_only = all_mounts()
                .filter(|mount| mount["name"] == volume["name"])
                .all(|mount| mount["readOnly"] == true);
            Some((format!("{at}/volumes/{index}/host"), text(&volume["host"])?, is_read_only))
        };
        let volumes = of_pod
            .iter()
            .filter(|it| it.get("persistent").is_some())
            .filter_map(|it| text(&it["name"]))
            .collect();
        let mounts = of_pod.iter().enumerate().filter_map(mount).collect();
        tasks.push(Task {
            definition,
            folder,
            at: format!("{at}/containers/{index}"),
            list: "artifacts",
            mounts,
            volumes,
        });
    }
    let all = items_of(&value["container"], "volumes");
    let mount = |(index, volume): (usize, &Value)| {
        let is_read_only =
            volume["mode"].as_str().is_some_and(|mode| mode.eq_ignore_ascii_case("RO"));
        Some((
            format!("{at}/container/volumes/{index}/hostPath"),
            text(&volume["hostPath"])?,
            is_read_only,
        ))
    };
    let volumes = all
        .iter()
        .filter(|it| it["hostPath"].as_str().is_none_or(str::is_empty))
        .filter_map(|it| relative(it["containerPath"].as_str()?));
    let (mounts, volumes) = (all.iter().enumerate().filter_map(mount).collect(), volumes.collect());
    tasks.push(Task { definition, folder, at, list: "fetch", mounts, volumes });
}

fn items_of<'a>(value: &'a Value, field: &str) -> &'a [Value] {
    value[field].as_array().map_or(&[], Vec::as_slice)
}

/// The path of a fetched file, and for an archive also the folder that it probably has.
fn names_in_sandbox(item: &Value) -> Vec<String> {
    let name = item["destPath"]
        .as_str()
        .or(item["uri"].as_str().map(|uri| last_part(uri.trim_end_matches('/'))))
        .and_then(relative);
    let name = name.filter(|name| !name.is_empty());
    let stem = name
        .as_ref()
        .and_then(|name| ARCHIVES.iter().find_map(|end| name.strip_suffix(end)))
        .map(str::to_owned);
    name.into_iter().chain(stem).collect()
}

fn last_part(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

fn is_archive(name: &str) -> bool {
    ARCHIVES.iter().any(|end| name.ends_with(end))
}
