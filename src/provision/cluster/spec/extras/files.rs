//! Reads `mesoform_extra_files`.

use super::{ExtrasReader, FILES, step_path, text_field};
use mesoform_inventory::{Value, Var};
use mesoform_plan::{ContainerEngine, Ownership, Registries, Step};
use std::collections::BTreeSet;
use std::path::PathBuf;

impl ExtrasReader<'_> {
    pub(super) fn files(&mut self, var: &Var) -> Vec<Step> {
        let Some(items) = var.value.as_array() else {
            let remedy = "write a list of files: - {path: /etc/motd, content: hello, mode: '0644'}";
            self.report_invalid(var, format!("{FILES} is not a list"), remedy);
            return Vec::new();
        };
        let steps: Vec<Step> = items.iter().filter_map(|item| self.file(var, item)).collect();
        let mut paths = BTreeSet::new();
        for path in steps.iter().filter_map(step_path) {
            if !paths.insert(path) {
                let cause = format!("{FILES} contains {} twice", path.display());
                self.report_invalid(var, cause, "remove one of them");
            }
        }
        steps
    }

    /// Adds `registries` to Docker's settings file, if the operator provides it. Otherwise each run
    /// would restore the operator's content, and then add the registries again.
    pub(super) fn add_registries(
        &mut self,
        var: &Var,
        registries: &Registries,
        steps: &mut [Step],
    ) {
        if registries.is_empty() {
            return;
        }
        for step in steps {
            let Step::File { path, content, .. } = step else { continue };
            if ContainerEngine::Docker.settings_file() != Some(path.as_path()) {
                continue;
            }
            match registries.add_to(content) {
                Ok(merged) => *content = merged,
                Err(cause) => {
                    let cause = format!(
                        "the registries of mesoform_docker_registries cannot be added to {}: {cause}",
                        path.display()
                    );
                    self.report_invalid(var, cause, "correct its content");
                }
            }
        }
    }

    fn file(&mut self, var: &Var, item: &Value) -> Option<Step> {
        const KEYS: [&str; 7] = ["path", "content", "src", "directory", "mode", "owner", "group"];
        let unknown_key = |map: &serde_json::Map<String, Value>| {
            map.keys().find(|key| !KEYS.contains(&key.as_str())).cloned()
        };
        let Some(path) = item.get("path").and_then(Value::as_str) else {
            self.report_invalid(
                var,
                format!("a file in {FILES} has no path"),
                "add the path: /etc/…",
            );
            return None;
        };
        if let Some(key) = item.as_object().and_then(unknown_key) {
            let cause = format!("{path} in {FILES} has the unknown key {key:?}");
            self.report_invalid(var, cause, &format!("valid keys are {}", KEYS.join(", ")));
        }
        let is_folder = item.get("directory").is_some_and(|value| value == true);
        let mode = self.mode(var, path, item, if is_folder { 0o755 } else { 0o644 });
        let owner = text_field(item, "owner").unwrap_or_else(|| "root".to_owned());
        let group = text_field(item, "group").unwrap_or_else(|| owner.clone());
        let ownership = Ownership::new(owner, group, mode);
        let target = PathBuf::from(path);
        let step = match is_folder {
            true => Step::Directory { path: target, ownership },
            false => {
                let content = self.content(var, path, item)?;
                Step::File { path: target, ownership, content }
            }
        };
        self.check_step(var, path, &step).then_some(step)
    }

    /// The mode must be in quotes (`'0644'`), since YAML may parse a number as octal.
    fn mode(&mut self, var: &Var, path: &str, item: &Value, default: u32) -> u32 {
        let mode = match item.get("mode") {
            None | Some(Value::Null) => return default,
            Some(Value::String(text)) => u32::from_str_radix(text, 8).ok(),
            Some(_) => None,
        };
        mode.unwrap_or_else(|| {
            let cause = format!("the mode of {path} in {FILES} is not valid");
            self.report_invalid(var, cause, "write it as '0644'");
            default
        })
    }
}
