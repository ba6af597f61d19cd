//! Reads the definitions of apps and groups from JSON and YAML, and finds the lines of their fields.

use crate::cli::Example;
use mesoform_inventory::decode_text;
use mesoform_yaml::{Data, Node, YamlError};
use serde::Serialize;
use serde_json::Value;
use std::fmt;
use std::io::Read as _;
use std::path::{Path, PathBuf};

const TEXT_FIELDS_OF_JOBS: [&str; 4] = ["command", "arguments", "parents", "environmentVariables"];
/// The scheduler's limit for a request.
const MAX_BYTES: u64 = 16 << 20;
/// Fields whose values are text, although YAML would read `8080`, `1.10` or `yes` as other types.
const TEXT_FIELDS: [&str; 12] = [
    "id",
    "name",
    "cmd",
    "args",
    "shell",
    "argv",
    "user",
    "env",
    "environment",
    "labels",
    "constraints",
    "parameters",
];

/// An app, a pod, a group or a job.
#[derive(Clone)]
pub struct Definition {
    pub value: Value,
    /// Where its relative paths begin; `None` if it is not from the user's files.
    pub folder: Option<PathBuf>,
    /// Whether it is the translation of a service, whose user knows neither its fields nor its sandbox.
    pub is_translated: bool,
    file: String,
    /// The positions, relative to the line after `lines_before`.
    node: Option<Node>,
    lines_before: usize,
}

#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Mistake {
    file: Option<String>,
    line: Option<usize>,
    field: Option<String>,
    message: String,
}

impl Mistake {
    fn new(file: &str, line: Option<usize>, message: impl Into<String>) -> Self {
        Self { file: Some(file.to_owned()), line, field: None, message: message.into() }
    }
}

impl From<mesoform_compose::Remark> for Mistake {
    fn from(mesoform_compose::Remark { at, message }: mesoform_compose::Remark) -> Self {
        let text = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
        Self {
            file: text(&at.file),
            line: Some(at.line).filter(|line| *line > 0),
            field: text(&at.key),
            message,
        }
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.file, self.line) {
            (Some(file), Some(line)) => write!(f, "{file}:{line}: ")?,
            (Some(file), None) => write!(f, "{file}: ")?,
            (None, _) => {}
        }
        self.field.iter().try_for_each(|field| write!(f, "{field}: "))?;
        f.write_str(&self.message)
    }
}

fn example_file(example: Example) -> (&'static str, &'static str) {
    match example {
        Example::Hello => ("hello.json", include_str!("../../../../examples/hello.json")),
        Example::Nginx => ("nginx.yml", include_str!("../../../../examples/nginx.yml")),
        Example::Shop => ("shop.yml", include_str!("../../../../examples/shop.yml")),
    }
}

/// Reads a file, or else standard input.
pub fn read_text(path: Option<&Path>) -> Result<String, String> {
    if path.is_some_and(Path::is_dir) {
        return Err("is a folder; name the files in it".to_owned());
    }
    let mut bytes = Vec::new();
    let read = match path {
        Some(path) => std::fs::File::open(path)
            .and_then(|file| file.take(MAX_BYTES + 1).read_to_end(&mut bytes)),
        None => std::io::stdin().take(MAX_BYTES + 1).read_to_end(&mut bytes),
    };
    if read.map_err(|error| format!("cannot be read: {error}"))? as u64 > MAX_BYTES {
        return Err(format!("is larger than {} MiB; split it", MAX_BYTES >> 20));
    }
    decode_text(&bytes).ok_or_else(|| "is not text; save it as UTF-8".to_owned())
}

/// The definitions that can be read, and the mistakes of the others.
#[derive(Default)]
pub struct Files {
    pub definitions: Vec<Definition>,
    /// The jobs beside apps.
    pub jobs: Vec<Definition>,
    pub mistakes: Vec<Mistake>,
    pub warnings: Vec<Mistake>,
    has_jobs: bool,
}

impl Files {
    pub fn read(paths: &[PathBuf], example: Option<Example>) -> Self {
        let mut files = Self::default().with_files(paths);
        if let Some((name, text)) = example.map(example_file) {
            files.add_file(name, text);
        }
        files
    }

    pub fn read_jobs(paths: &[PathBuf]) -> Self {
        Self { has_jobs: true, ..Self::default() }.with_files(paths)
    }

    fn with_files(mut self, paths: &[PathBuf]) -> Self {
        for path in paths {
            let is_stdin = path.as_os_str() == "-";
            let name =
                if is_stdin { "standard input".to_owned() } else { path.display().to_string() };
            let (apps, jobs) = (self.definitions.len(), self.jobs.len());
            match read_text((!is_stdin).then_some(path.as_path())) {
                // The export of a Chronos without jobs, after that of Marathon.
                Ok(text) if text.trim() == "[]" && apps + jobs > 0 => {}
                Ok(text) => self.add_file(&name, &text),
                Err(message) => self.mistakes.push(Mistake::new(&name, None, message)),
            }
            for definition in self.definitions[apps..].iter_mut().chain(&mut self.jobs[jobs..]) {
                definition.folder = Some(mesoform_files::folder_of(path).to_owned());
            }
        }
        self
    }

    fn add_file(&mut self, file: &str, text: &str) {
        let before = (self.definitions.len(), self.jobs.len(), self.mistakes.len());
        if text.contains("services") && mesoform_compose::is_compose(text) {
            let message = "is a Compose file; give it to `mesoform app deploy` as the first file, by its name, and without definitions of apps";
            return self.mistakes.push(Mistake::new(file, None, message));
        }
        // JSON is read as such, since YAML 1.1 differs in numbers and escapes.
        match serde_json::from_str(text) {
            Ok(value) => {
                let node = self.parse_yaml(file, text, 0).ok().flatten();
                self.add(Definition { node, ..Definition::new(file, value) });
            }
            Err(error) if file.to_lowercase().ends_with(".json") && !text.trim().is_empty() => {
                let message = error.to_string();
                let cause = message.split(" at line ").next().unwrap_or_default();
                let message = format!("invalid JSON in column {}: {cause}", error.column().max(1));
                self.mistakes.push(Mistake::new(file, Some(error.line()), message));
            }
            Err(_) => documents(text).for_each(|(lines, text)| self.add_yaml(file, text, lines)),
        }
        if before == (self.definitions.len(), self.jobs.len(), self.mistakes.len()) {
            let message =
                if self.has_jobs { "defines no job" } else { "defines no app and no group" };
            self.mistakes.push(Mistake::new(file, None, message));
        }
    }

    fn add_yaml(&mut self, file: &str, text: &str, lines_before: usize) {
        match self.parse_yaml(file, text, lines_before) {
            Ok(None) => {}
            Ok(Some(node)) => {
                let value = value_of(&node, false);
                self.add(Definition {
                    node: Some(node),
                    lines_before,
                    ..Definition::new(file, value)
                });
            }
            Err(YamlError { at, cause }) => {
                let message = format!("invalid YAML in column {}: {cause}", at.column);
                self.mistakes.push(Mistake::new(file, Some(lines_before + at.line), message));
            }
        }
    }

    /// Also warns about duplicate keys. As in Marathon, the last one counts.
    fn parse_yaml(
        &mut self,
        file: &str,
        text: &str,
        offset: usize,
    ) -> Result<Option<Node>, YamlError> {
        let Some(document) = mesoform_yaml::document(text, |_, _| None)? else { return Ok(None) };
        // Names that start with an underscore are comments.
        for duplicate in document.duplicates.into_iter().filter(|it| !it.key.starts_with('_')) {
            let message = format!("overrides the value in line {}", offset + duplicate.first.line);
            let mistake = Mistake::new(file, Some(offset + duplicate.second.line), message);
            self.warnings.push(Mistake { field: Some(duplicate.key), ..mistake });
        }
        Ok(Some(document.top))
    }

    /// Unpacks lists, and saved answers of `GET /v2/apps`, `GET /v2/apps/ID` and `app show`.
    fn add(&mut self, mut found: Definition) {
        if let (false, Some(jobs)) =
            (self.has_jobs, found.value.get("jobs").and_then(Value::as_array))
        {
            let list = found.part("jobs");
            self.jobs.extend((0..jobs.len()).map(|index| list.part(&index.to_string())));
            found.value.as_object_mut().map(|fields| fields.shift_remove("jobs"));
            if ["id", "apps"].iter().all(|name| found.value.get(name).is_none()) {
                return;
            }
        }
        let has = |name: &str| found.value.get(name).is_some();
        let wrapper = if self.has_jobs { "job" } else { "app" };
        if found.value.get(wrapper).is_some_and(Value::is_object) {
            self.definitions.push(found.part(wrapper));
        } else if has("apps") && found.value["apps"].is_array() && !has("id") && !has("groups") {
            self.add(found.part("apps"));
        } else if let Some(items) = found.value.as_array() {
            (0..items.len()).for_each(|index| self.add_one(found.part(&index.to_string())));
        } else {
            self.add_one(found);
        }
    }

    fn add_one(&mut self, mut found: Definition) {
        unwrap_pods(&mut found.value);
        let has = |name: &str| found.value.get(name).is_some();
        let is_job =
            has("name") && !has("id") && ["command", "schedule", "parents"].into_iter().any(has);
        if is_job && !self.has_jobs { self.jobs.push(found) } else { self.definitions.push(found) }
    }
}

/// Marathon exports the status of a pod, with the definition inside.
fn unwrap_pods(value: &mut Value) {
    if value["spec"]["containers"].is_array() && value["id"].is_string() {
        *value = value["spec"].take();
    }
    for list in ["pods", "groups"] {
        value
            .get_mut(list)
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten()
            .for_each(unwrap_pods);
    }
}

impl Definition {
    /// `file` says where it is from.
    pub fn new(file: &str, value: Value) -> Self {
        Self {
            value,
            folder: None,
            is_translated: false,
            file: file.to_owned(),
            node: None,
            lines_before: 0,
        }
    }

    /// The member or item `step`.
    fn part(&self, step: &str) -> Self {
        let value = self.value.pointer(&format!("/{step}")).cloned().unwrap_or_default();
        let node = self.node.as_ref().and_then(|node| child(node, step));
        let node = node.map(|(node, _)| node.clone());
        Self {
            value,
            folder: None,
            is_translated: false,
            file: self.file.clone(),
            node,
            lines_before: self.lines_before,
        }
    }

    /// `path` is a JSON pointer.
    pub fn mistake(&self, path: &str, message: &str) -> Mistake {
        let steps = || path.split('/').skip(1);
        let name = |step: &str| {
            if step.parse::<usize>().is_ok() { format!("[{step}]") } else { format!(".{step}") }
        };
        let field = steps().map(name).collect::<String>();
        Mistake {
            field: Some(field.trim_start_matches('.').to_owned()),
            ..Mistake::new(&self.file, self.line_of(steps()), message)
        }
    }

    /// The line of a field, or of the nearest field around it that the file has.
    fn line_of<'a>(&self, steps: impl Iterator<Item = &'a str>) -> Option<usize> {
        let mut node = self.node.as_ref()?;
        let mut line = node.at.line;
        for step in steps {
            let Some(found) = child(node, step) else { break };
            (node, line) = found;
        }
        Some(self.lines_before + line)
    }
}

/// A member or an item, with its line.
fn child<'a>(node: &'a Node, step: &str) -> Option<(&'a Node, usize)> {
    match &node.data {
        Data::Map(entries) => {
            entries.iter().find(|entry| entry.key == step).map(|entry| (&entry.node, entry.at.line))
        }
        Data::List(items) => {
            items.get(step.parse::<usize>().ok()?).map(|item| (item, item.at.line))
        }
        Data::Plain(_) => None,
    }
}

/// Translates the scheduler's `path` in the list of all `definitions`, such as `(2)/fetch(0)/uri`.
pub fn locate(definitions: &[Definition], path: &str, message: &str) -> Mistake {
    let message = in_words(message);
    let parts = path.strip_prefix('(').and_then(|rest| rest.split_once(')'));
    let found = parts
        .and_then(|(index, rest)| Some((definitions.get(index.parse::<usize>().ok()?)?, rest)));
    let Some((definition, path)) = found else { return Mistake { message, ..Mistake::default() } };
    let line = definition.line_of(path.split(['/', '(', ')']).filter(|step| !step.is_empty()));
    let field = path.trim_matches('/').replace('/', ".").replace('(', "[").replace(')', "]");
    let field = Some(field).filter(|field| !field.is_empty());
    Mistake { field, ..Mistake::new(&definition.file, line, message) }
}

/// Marathon's clients expect the codes of its JSON library.
fn in_words(message: &str) -> String {
    let words = match message {
        "error.path.missing" => "is missing",
        "error.expected.jsobject" => "must be a mapping of names to values",
        "error.expected.jsarray" => "must be a list",
        "error.expected.jsstring" => "must be text",
        "error.expected.jsnumber" => "must be a number",
        "error.expected.jsboolean" => "must be true or false",
        other if other.starts_with("AppDefinition must either contain one of 'cmd' or 'args'") => {
            "an app needs cmd, args or a container, and not both cmd and args"
        }
        other => other,
    };
    words.to_owned()
}

/// The documents of a YAML file, each with the number of lines before it.
fn documents(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let (mut starts, mut offset, mut has_content) = (vec![(0, 0)], 0, false);
    for (number, line) in text.split_inclusive('\n').enumerate() {
        let rest = line.strip_prefix("---");
        if has_content
            && rest.is_some_and(|rest| rest.chars().next().is_none_or(char::is_whitespace))
        {
            starts.push((number, offset));
        }
        // Comments and directives belong to the first document.
        has_content |= !(line.trim().is_empty() || line.starts_with(['#', '%']));
        offset += line.len();
    }
    let ends: Vec<usize> = starts.iter().skip(1).map(|(_, start)| *start).chain([offset]).collect();
    starts.into_iter().zip(ends).map(move |((lines, start), end)| (lines, &text[start..end]))
}

/// With `as_text`, numbers and booleans keep their spelling.
fn value_of(node: &Node, as_text: bool) -> Value {
    match (&node.data, &node.source_text) {
        (Data::Plain(value), Some(source)) if as_text && !value.is_null() => {
            if value.is_string() {
                value.clone()
            } else {
                (&**source).into()
            }
        }
        (Data::Plain(value), _) => value.clone(),
        (Data::List(items), _) => items.iter().map(|item| value_of(item, as_text)).collect(),
        (Data::Map(entries), _) => {
            let members = entries.iter().map(|entry| {
                let key = entry.non_text_source.as_deref().unwrap_or(&entry.key);
                let is_text = TEXT_FIELDS.contains(&key) || TEXT_FIELDS_OF_JOBS.contains(&key);
                (key.to_owned(), value_of(&entry.node, as_text || is_text))
            });
            Value::Object(members.collect())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::json;

    fn parse(file: &str, text: &str) -> (Vec<Definition>, Vec<String>) {
        let mut reader = Files::default();
        reader.add_file(file, text);
        (
            reader.definitions,
            reader.mistakes.iter().chain(&reader.warnings).map(Mistake::to_string).collect(),
        )
    }

    fn values(file: &str, text: &str) -> Value {
        let (definitions, mistakes) = parse(file, text);
        assert_eq!(mistakes, [""; 0]);
        definitions.into_iter().map(|definition| definition.value).collect()
    }

    #[test]
    fn lists_documents_and_saved_answers_are_unpacked() {
        for (file, text) in [
            ("a.json", "[{\"id\": \"a\"},\n\t{\"id\": \"b\"}]"),
            ("a.json", r#"{"apps": [{"id": "a"}, {"id": "b"}]}"#),
            ("a.yml", "%YAML 1.1\n# Two apps\n---\nid: a\n--- # the second\napp: {id: b}\n---\n"),
            ("standard input", "- id: a\n- id: b"),
        ] {
            assert_eq!(values(file, text), json!([{ "id": "a" }, { "id": "b" }]), "{text}");
        }
        let group = json!({ "id": "g", "apps": [] });
        assert_eq!(values("g.json", &group.to_string()), json!([group]));
    }

    #[test]
    fn yaml_keeps_the_spelling_of_text() {
        let text = "mem: 64\nenv: {NO: yes, V: 1.10, P: {secret: db}}\nargs: [sleep, 010]";
        let env = json!({ "NO": "yes", "V": "1.10", "P": { "secret": "db" } });
        assert_eq!(
            values("a.yml", text),
            json!([{ "mem": 64, "env": env, "args": ["sleep", "010"] }])
        );
    }

    #[test]
    fn mistakes_name_file_line_and_field() {
        for (file, text, mistake) in [
            ("a.json", "{\n\"id\": 1,\n}", "a.json:3: invalid JSON in column 1: trailing comma"),
            ("a.json", " \n", "a.json: defines no app and no group"),
            ("a.yml", "id: a\n---\nmem: 1\nmem: 2", "a.yml:4: mem: overrides the value in line 3"),
        ] {
            assert_eq!(parse(file, text).1, [mistake]);
        }
        let (found, _) = parse("a.yml", "id: a\n---\nid: b\nfetch:\n  - uri: x\n  - cache: true\n");
        let located = |path| locate(&found, path, "error.path.missing").to_string();
        assert_eq!(located("(1)/fetch(1)/uri"), "a.yml:6: fetch[1].uri: is missing");
        assert_eq!([located("(0)"), located("/")], ["a.yml:1: is missing", "is missing"]);
    }

    proptest! {
        #[test]
        fn every_file_has_a_definition_or_a_mistake(text in "(---|apps?|id|[-:\\[\\]{},\"é1 \n]){0,30}") {
            let (definitions, mistakes) = parse("a.yml", &text);
            prop_assert!(!definitions.is_empty() || !mistakes.is_empty());
            prop_assert_eq!(documents(&text).map(|(_, part)| part).collect::<String>(), text);
        }
    }
}
