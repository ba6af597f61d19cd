use super::{Distro, Family, Module};
use crate::document_error::ErrorCollector;
use crate::fields::{Fields, sorted, texts, wrong_type};
use crate::host::HostReader;
use crate::yaml::{Entry, Value};
use crate::{Action, FileAction, Result};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The first line of the files that a later document may replace.
const HEADER: &str = "# Created by mesoform\n";

/// The content of each repository's file.
struct YumRepos(BTreeMap<PathBuf, String>);

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let folder = fields.text("yum_repo_dir").unwrap_or_else(|| "/etc/yum.repos.d".to_owned());
    if !folder.starts_with('/') || folder.split('/').any(|part| part == "..") {
        fields.invalid(
            "yum_repo_dir",
            "is not an absolute path",
            "use an absolute path without ..",
        );
    }
    let mut files = BTreeMap::new();
    for repository in fields.entries_of("yum_repos") {
        let id = repository.key.replace(' ', "-");
        let report = |cause: &str, remedy: &str| {
            fields.errors.add(repository.line, format!("yum_repos: {id:?} {cause}"), remedy);
        };
        if !is_name(&id) {
            report("is not a valid id", "use letters, digits and -_.:");
        }
        let text = format!("{HEADER}[{id}]\n{}\n", settings(repository, fields.errors));
        if files.insert(Path::new(&folder).join(format!("{id}.repo")), text).is_some() {
            report("is defined twice", "rename one of them");
        }
    }
    (!files.is_empty()).then(|| Box::new(YumRepos(files)) as _)
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.:".contains(c))
}

/// The lines of a repository's section. dnf and its plugins define the settings, so any name is accepted.
fn settings(repository: &Entry, errors: &ErrorCollector) -> String {
    let location = format!("yum_repos: {}", repository.key);
    let Value::Map(entries) = &repository.node.value else {
        wrong_type(errors, &repository.node, &location, "a mapping");
        return String::new();
    };
    let (mut lines, mut has_url) = (String::new(), false);
    for Entry { key, line, node } in sorted(entries) {
        let name = key.trim().to_lowercase().replace('-', "_");
        if !is_name(&name) {
            errors.add(
                *line,
                format!("{location}: {key:?} is not a valid setting"),
                "use letters, digits and _",
            );
        }
        has_url |= ["baseurl", "metalink", "mirrorlist"].contains(&name.as_str());
        let value = match node.value {
            Value::Bool(flag) => u8::from(flag).to_string(),
            _ => texts(node, &format!("{location}: {key}"), errors).unwrap_or_default().join("\n"),
        };
        // An indented line continues the value.
        lines += &format!("{name} = {}\n", value.replace(['\n', '\r'], "\n\t"));
    }
    if !has_url {
        errors.add(
            repository.line,
            format!("{location} has no URL"),
            "add baseurl, metalink or mirrorlist",
        );
    }
    lines
}

impl Module for YumRepos {
    fn name(&self) -> &'static str {
        "yum_add_repo"
    }

    fn changes_package_sources(&self) -> bool {
        true
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let has_program = ["dnf", "yum"].iter().any(|program| reader.which(program).is_some());
        if !has_program && Distro::of(reader)?.family != Family::RedHat {
            let text = "yum_repos has no effect, since the host has neither dnf nor yum";
            return Ok(vec![Action::Note(text.to_owned())]);
        }
        let action = |(path, text): (&PathBuf, &String)| {
            Ok(match reader.text(path)? {
                Some(present) if !present.starts_with(HEADER) => Action::Note(format!(
                    "yum_repos: {} stays as it is, since mesoform did not create it; use write_files to replace it",
                    path.display()
                )),
                _ => Action::File(FileAction::package_settings(path, text.as_str())),
            })
        };
        self.0.iter().map(action).collect()
    }
}
