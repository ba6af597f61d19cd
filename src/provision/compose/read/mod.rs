//! Finds the services of a project, as `docker compose config` does.

mod find;
mod long_forms;
mod merge;
mod summary;
mod variables;
mod yaml;

pub use find::FILE_NAMES;
pub use yaml::is_compose;

use crate::node::{Fields, Map, Node, Value};
use crate::remarks::{Found, Place, Remarks, VariableUse};
pub(crate) use long_forms::{Paths, WRITTEN_SOURCE};
use merge::merge;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use variables::Variables;

const MAX_FILE_BYTES: u64 = 4 << 20;
/// For `include` and `extends` together. This also ends their cycles.
const MAX_STEPS: usize = 1000;
const MAX_DEPTH: usize = 20;

#[derive(Debug, Clone, Default)]
pub struct Sources {
    /// Later ones are merged into the first.
    pub files: Vec<PathBuf>,
    /// In place of the first file's folder.
    pub folder: Option<PathBuf>,
    /// By service: the number of instances, in place of the files' number.
    pub replicas: BTreeMap<String, u32>,
    /// In place of `.env`.
    pub env_files: Vec<PathBuf>,
    pub name: Option<String>,
    pub profiles: Vec<String>,
    /// The profiles of these services are selected, too.
    pub services: Vec<String>,
    /// That of the process.
    pub environment: Variables,
}

#[derive(Debug)]
pub struct Project {
    pub name: String,
    /// That of the first file, as an absolute path.
    pub folder: PathBuf,
    pub(crate) top: Node,
    /// Those of the selected profiles, with `env_file` merged into `environment`.
    pub(crate) services: Map,
    /// The names of the others.
    pub(crate) inactive: BTreeSet<String>,
    pub(crate) variables: Variables,
    pub(crate) variable_uses: Vec<VariableUse>,
    pub(crate) has_env_file: bool,
    /// The used variables whose values come from the environment, and from no file.
    pub(crate) from_environment: BTreeSet<String>,
    /// Those of [`Sources::env_files`], without their folders.
    pub(crate) env_file_names: Vec<String>,
    /// Whether nothing but its folder gives it a name.
    pub is_named_by_folder: bool,
    /// Those of [`Sources::files`], without their folders.
    pub(crate) file_names: Vec<String>,
}

struct Reader<'a> {
    remarks: &'a Remarks,
    steps: Cell<usize>,
}

impl Sources {
    /// The file that Compose merges by itself, such as `compose.override.yaml`.
    pub fn find_override(&self) -> Option<PathBuf> {
        let [file] = &self.files[..] else { return None };
        let stem = file
            .file_stem()?
            .to_str()
            .filter(|stem| ["compose", "docker-compose"].contains(stem))?;
        ["yaml", "yml"]
            .map(|end| file.with_file_name(format!("{stem}.override.{end}")))
            .into_iter()
            .find(|it| it.is_file())
    }
}

impl Project {
    /// It is incomplete if `remarks` has errors.
    pub fn read(sources: &Sources, remarks: &Remarks) -> Self {
        let reader = Reader { remarks, steps: Cell::new(0) };
        let of_file = sources.files.first().map(|file| mesoform_files::folder_of(file));
        let folder = sources.folder.as_deref().or(of_file).unwrap_or(Path::new("."));
        let folder = mesoform_files::normalize(&std::path::absolute(folder).unwrap_or_default());
        let mut variables = reader.variables(&folder, &sources.env_files, &sources.environment);
        // Variables may have the name, so the files are read twice.
        let in_files = || {
            Reader { remarks: &Remarks::default(), steps: Cell::new(0) }
                .files(&sources.files, &folder, &variables, 0)
                .text_at("name")
                .map(str::to_owned)
        };
        let name = sources
            .name
            .clone()
            .or(variables.get("COMPOSE_PROJECT_NAME").cloned())
            .filter(|name| !name.is_empty())
            .or_else(in_files);
        let is_named_by_folder = name.is_none();
        let name = name
            .unwrap_or_else(|| folder.file_name().unwrap_or_default().display().to_string())
            .to_lowercase();
        let name = name
            .replace(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c), "")
            .trim_start_matches(['-', '_'])
            .to_owned();
        variables.insert("COMPOSE_PROJECT_NAME".into(), name.clone());

        let mut top = reader.files(&sources.files, &folder, &variables, 0);
        let of_variable = variables.get("COMPOSE_PROFILES").filter(|_| sources.profiles.is_empty());
        let mut profiles = Vec::from_iter(
            sources.profiles.iter().chain(of_variable).flat_map(|it| it.split(',')).map(str::trim),
        );
        let (mut services, mut inactive) = (Map::new(), BTreeSet::new());
        let all = top.map_mut().and_then(|top| top.remove("services")).unwrap_or_default();
        let implied = sources.services.iter().filter_map(|name| all.get(name)?.get("profiles"));
        profiles.extend(implied.flat_map(Node::items).filter_map(Node::as_text));
        for (name, service) in all.entries(remarks) {
            let own = service.get("profiles").map_or(&[][..], Node::items);
            if own.is_empty()
                || profiles.contains(&"*")
                || own.iter().filter_map(Node::as_text).any(|it| profiles.contains(&it))
            {
                let mut service = reader.with_env_files(service.clone(), &variables);
                long_forms::resolve_bound_volumes(
                    &mut service,
                    &top,
                    &Paths { folder: &folder, home: variables.get("HOME") },
                );
                services.insert(name.to_owned(), service);
            } else {
                inactive.insert(name.to_owned());
            }
        }
        for (name, count) in &sources.replicas {
            match services.get_mut(name) {
                Some(service) => set_replicas(service, *count),
                None => remarks.error(&top.at, format!("has no service '{name}' to scale")),
            }
        }
        for profile in &sources.profiles {
            let has_it = |(_, service): &(&str, &Node)| {
                service
                    .get("profiles")
                    .is_some_and(|it| it.items().iter().any(|it| it.as_text() == Some(profile)))
            };
            if !profile.contains(['*', ',']) && !all.entries(remarks).iter().any(has_it) {
                remarks.warn(&top.at, format!("no service has the profile {profile}"));
            }
        }
        let mut variable_uses = Vec::from_iter(remarks.take_variable_uses());
        // Pipelines pass a missing secret as an empty variable.
        let is_missing = |it: &&mut VariableUse| {
            it.found == Found::EmptyValue && sources.environment.contains_key(&it.name)
        };
        variable_uses.iter_mut().filter(is_missing).for_each(|it| it.found = Found::Nothing);
        let used = variable_uses.iter().filter(|it| it.found == Found::Value).map(|it| &it.name);
        let from_environment =
            used.filter(|name| sources.environment.contains_key(*name)).cloned().collect();
        let has_env_file = !sources.env_files.is_empty() || folder.join(".env").is_file();
        Self {
            name,
            folder,
            top,
            services,
            inactive,
            file_names: names_of(&sources.files),
            env_file_names: names_of(&sources.env_files),
            variables,
            variable_uses,
            has_env_file,
            from_environment,
            is_named_by_folder,
        }
    }
}

impl Reader<'_> {
    /// `named_at` is where the file is named.
    fn text(&self, path: &Path, named_at: Option<&Place>) -> Option<(Place, String)> {
        let shown = std::env::current_dir()
            .ok()
            .and_then(|here| path.strip_prefix(here).ok())
            .unwrap_or(path)
            .display()
            .to_string();
        let place = Place { file: shown.as_str().into(), ..Place::default() };
        let text = read_limited(path).and_then(|bytes| {
            mesoform_inventory::decode_text(&bytes)
                .ok_or("is not text; save it as UTF-8".to_owned())
        });
        let text = match named_at {
            Some(at) => self.remarks.check(at, text.map_err(|cause| format!("{shown} {cause}"))),
            None => self.remarks.check(&place, text),
        };
        Some((place, text?.replace("\r\n", "\n").replace('\r', "\n")))
    }

    fn variables(&self, folder: &Path, files: &[PathBuf], outer: &Variables) -> Variables {
        let default = Some(folder.join(".env")).filter(|file| files.is_empty() && file.is_file());
        let mut own = Variables::new();
        for (place, text) in files.iter().chain(&default).filter_map(|file| self.text(file, None)) {
            variables::read_file(&place, &text, outer, &mut own, self.remarks);
        }
        own.extend(outer.clone());
        own
    }

    fn may_follow(&self, at: &Place, depth: usize) -> bool {
        self.steps.set(self.steps.get() + 1);
        let is_allowed = self.steps.get() <= MAX_STEPS && depth <= MAX_DEPTH;
        if !is_allowed {
            self.remarks.error(
                at,
                format!(
                    "leads back to itself, or through more than {MAX_STEPS} files and services"
                ),
            );
        }
        is_allowed
    }

    fn file(
        &self,
        path: &Path,
        named_at: Option<&Place>,
        folder: &Path,
        variables: &Variables,
    ) -> Option<Node> {
        let (place, text) = self.text(path, named_at)?;
        let mut top = yaml::parse(&place, &text, variables, self.remarks)?;
        long_forms::rewrite(&mut top, &Paths { folder, home: variables.get("HOME") }, self.remarks);
        Some(top)
    }

    fn files(&self, paths: &[PathBuf], folder: &Path, variables: &Variables, depth: usize) -> Node {
        let mut all = Node::default();
        for mut top in paths.iter().filter_map(|path| self.file(path, None, folder, variables)) {
            let original = top.clone();
            for (name, service) in top
                .map_mut()
                .and_then(|top| top.get_mut("services")?.map_mut())
                .into_iter()
                .flatten()
            {
                match self.extended(&original, name, variables, depth) {
                    Some(extended) => *service = extended,
                    None => drop(service.map_mut().map(|it| it.remove("extends"))),
                }
            }
            for entry in
                top.map_mut().and_then(|top| top.remove("include")).unwrap_or_default().items()
            {
                if let Some(included) = self.included(entry, folder, variables, depth) {
                    merge(&mut all, included);
                }
            }
            merge(&mut all, top);
        }
        all
    }

    /// An included file has its own folder and `.env`.
    fn included(
        &self,
        entry: &Node,
        folder: &Path,
        outer: &Variables,
        depth: usize,
    ) -> Option<Node> {
        let paths = Paths { folder, home: outer.get("HOME") };
        let mut fields = Fields::of(Some(entry).filter(|it| it.as_text().is_none()), self.remarks);
        let files = Vec::from_iter(
            entry.as_text().into_iter().chain(fields.texts("path")).map(|it| paths.absolute(it)),
        );
        let env_files =
            Vec::from_iter(fields.texts("env_file").into_iter().map(|it| paths.absolute(it)));
        let folder = fields
            .text("project_directory")
            .map(|it| paths.absolute(it))
            .or(files.first().map(|it| mesoform_files::folder_of(it).to_owned()))?;
        let mut top = self.may_follow(&entry.at, depth).then(|| {
            self.files(&files, &folder, &self.variables(&folder, &env_files, outer), depth + 1)
        })?;
        top.map_mut()?.remove("name");
        Some(top)
    }

    fn extended(
        &self,
        top: &Node,
        name: &str,
        variables: &Variables,
        depth: usize,
    ) -> Option<Node> {
        let mut service = top.get("services")?.get(name)?.clone();
        let Some(extends) = service.map_mut().and_then(|it| it.remove("extends")) else {
            return Some(service);
        };
        let mut fields = Fields::of(Some(&extends), self.remarks);
        let (name, file) =
            (fields.text("service").unwrap_or_default(), fields.text("file").map(Path::new));
        self.may_follow(&extends.at, depth).then_some(())?;
        let other = match file {
            Some(file) => Some(self.file(
                file,
                Some(&extends.at),
                mesoform_files::folder_of(file),
                variables,
            )?),
            None => None,
        };
        let top = other.as_ref().unwrap_or(top);
        self.remarks.check(
            &extends.at,
            top.get("services")
                .and_then(|all| all.get(name))
                .ok_or(format!("there is no service '{name}'")),
        )?;
        let mut base = self.extended(top, name, variables, depth + 1)?;
        base.at = service.at.clone();
        merge(&mut base, service);
        Some(base)
    }

    fn with_env_files(&self, mut service: Node, variables: &Variables) -> Node {
        let files = service.map_mut().and_then(|it| it.remove("env_file")).unwrap_or_default();
        let mut own = Variables::new();
        for file in files.items() {
            let mut fields = Fields::of(Some(file), self.remarks);
            let (path, is_optional, is_raw) = (
                Path::new(fields.text("path").unwrap_or_default()),
                fields.flag("required") == Some(false),
                fields.text("format") == Some("raw"),
            );
            if let Some(name) = path.file_name().and_then(|it| it.to_str()).filter(|_| is_optional)
            {
                self.remarks.note_variable(
                    &file.at,
                    &format!("the file {name}"),
                    path.exists().then_some(name),
                    false,
                );
            }
            match (!is_optional || path.exists()).then(|| self.text(path, Some(&file.at))).flatten()
            {
                Some((_, text)) if is_raw => {
                    let pairs = text
                        .lines()
                        .map(str::trim_start)
                        .filter(|line| !line.starts_with('#'))
                        .filter_map(|line| line.split_once('='));
                    own.extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
                }
                Some((place, text)) => {
                    variables::read_file(&place, &text, variables, &mut own, self.remarks)
                }
                None => {}
            }
        }
        for (name, value) in &own {
            self.remarks.note_variable(
                &files.at,
                &format!("{}{name}", crate::remarks::FROM_FILE),
                Some(value),
                false,
            );
        }
        let mut all =
            Map::from_iter(own.into_iter().map(|(name, value)| (name, files.with_text(value))));
        for (name, node) in
            service.get("environment").map(|it| it.entries(self.remarks)).unwrap_or_default()
        {
            if matches!(node.value, Value::Null) {
                self.remarks.note_variable(
                    &node.at,
                    name,
                    variables.get(name).map(String::as_str),
                    false,
                );
            }
            match (&node.value, variables.get(name)) {
                (Value::Null, Some(value)) => all.insert(name.to_owned(), node.with_text(value)),
                (Value::Null, None) => all.remove(name),
                _ => all.insert(name.to_owned(), node.clone()),
            };
        }
        let environment = service.with(Value::Map(all));
        service.map_mut().map(|it| it.insert("environment".into(), environment));
        service
    }
}

fn names_of(files: &[PathBuf]) -> Vec<String> {
    files.iter().filter_map(|file| Some(file.file_name()?.display().to_string())).collect()
}

fn set_replicas(service: &mut Node, count: u32) {
    let replicas = Map::from([("replicas".to_owned(), service.with_text(count.to_string()))]);
    let deploy = Map::from([("deploy".to_owned(), service.with(Value::Map(replicas)))]);
    let change = service.with(Value::Map(deploy));
    merge(service, change);
}

/// The error continues a sentence that begins with the path.
pub fn read_limited(path: &Path) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path)
        .and_then(|file| file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes));
    match read.map_err(|error| format!("cannot be read: {error}"))? as u64 {
        ..=MAX_FILE_BYTES => Ok(bytes),
        _ => Err(format!("is larger than {} MiB", MAX_FILE_BYTES >> 20)),
    }
}
