//! Files, folders, units and dependencies that the operator adds to hosts.

mod files;
mod units;

use super::SpecErrors;
use crate::Service;
use crate::graph::{self, GraphError, UnitDependencies};
use mesoform_inventory::{Host, Value, Var};
use mesoform_plan::{ContainerEngine, Plan, Registries, Step, paths};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

const FILES: &str = "mesoform_extra_files";
const UNITS: &str = "mesoform_extra_units";
const NEEDS: &str = "mesoform_unit_needs";
/// Folders that only mesoform uses.
const RESERVED_FOLDERS: [&str; 3] = ["/opt/mesoform", "/etc/mesoform", "/var/lib/mesoform"];

/// Prefix of mesoform's units.
const RESERVED_UNIT_PREFIX: &str = "mesoform-";

/// Extra files, units and dependencies that the operator has configured for a host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Extras {
    /// Folders and files, in the order of the inventory.
    pub files: Vec<Step>,
    pub units: Vec<ExtraUnit>,
    /// Dependencies by service or unit.
    pub needs: BTreeMap<String, Vec<String>>,
}

/// A unit of the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExtraUnit {
    pub name: String,
    pub content: String,
    pub enabled: bool,
}

impl Extras {
    /// All dependencies on a host that runs `services`. A service is identified by its name, an
    /// extra unit by its unit name. Omits dependencies on services of other hosts.
    pub(crate) fn unit_dependencies(&self, services: &BTreeSet<Service>) -> Vec<UnitDependencies> {
        let mesoform_units = services.iter().map(|service| {
            let needs = graph::needs(*service).into_iter().map(|need| need.name().to_owned());
            (service.name().to_owned(), needs.collect::<Vec<_>>())
        });
        let extra = self.units.iter().map(|unit| (unit.name.clone(), Vec::new()));
        let mut all: Vec<UnitDependencies> = mesoform_units
            .chain(extra)
            .map(|(name, needs)| UnitDependencies { name, needs })
            .collect();
        let known: BTreeSet<String> = all.iter().map(|unit| unit.name.clone()).collect();
        for unit in &mut all {
            unit.needs.extend(self.needs.get(&unit.name).into_iter().flatten().cloned());
            unit.needs.retain(|need| known.contains(need));
        }
        all
    }
}

/// Reads the extras of `host`. `registries` belong to the host's container engine. Resolves relative
/// paths against `folder`.
pub(super) fn read(
    host: &Host,
    services: &BTreeSet<Service>,
    registries: Option<&Registries>,
    folder: &Path,
    spec_errors: &mut SpecErrors,
) -> Extras {
    let mut reader = ExtrasReader { folder, spec_errors };
    let mut extras = Extras::default();
    if let Some(var) = host.non_null_var(FILES) {
        extras.files = reader.files(var);
        if let Some(registries) = registries {
            reader.add_registries(var, registries, &mut extras.files);
        }
    }
    if let Some(var) = host.non_null_var(UNITS) {
        extras.units = reader.units(var);
    }
    if let Some(var) = host.non_null_var(NEEDS) {
        extras.needs = reader.needs(var, &extras.units);
        let waves = graph::start_order(&extras.unit_dependencies(services));
        if let Err(GraphError::Cycle(cycle)) = waves {
            let cause = format!("{NEEDS} contains a cycle: {}", cycle.join(" -> "));
            spec_errors.add(&var.origin, cause, "remove one of these dependencies");
        }
    }
    extras
}

struct ExtrasReader<'a> {
    folder: &'a Path,
    spec_errors: &'a mut SpecErrors,
}

impl ExtrasReader<'_> {
    fn report_invalid(&mut self, var: &Var, cause: String, remedy: &str) {
        self.spec_errors.add(&var.origin, cause, remedy);
    }

    /// Refuses steps that are unsafe, or that conflict with mesoform's own files.
    fn check_step(&mut self, var: &Var, name: &str, step: &Step) -> bool {
        // The names of the cluster and the host do not matter for the validation.
        if let Err(error) = Plan::new("c", "h", vec![step.clone()]).validate() {
            let text = error.to_string();
            let cause = text.strip_prefix("step 0: ").unwrap_or(&text);
            self.report_invalid(var, format!("{name}: {cause}"), "use valid names and paths");
            return false;
        }
        // Check that `down` could remove the path. It removes only files and keeps folders.
        let removal = match step {
            Step::File { path, .. } => Some(Step::Absent { path: path.clone(), recursive: false }),
            _ => None,
        };
        if removal.is_some_and(|step| Plan::new("c", "h", vec![step]).validate().is_err()) {
            let cause = format!("{name} is directly below /, where `down` removes nothing");
            self.report_invalid(var, cause, "put it into a folder, for example /etc");
            return false;
        }
        if step_path(step).is_some_and(|path| is_reserved(path)) {
            let remedy = "use another path; to change a unit, add a drop-in \
                (mesoform-agent.service.d/…)";
            self.report_invalid(var, format!("{name} belongs to mesoform"), remedy);
            return false;
        }
        true
    }

    /// Returns the inline `content`, or reads the file named by `src`.
    fn content(&mut self, var: &Var, name: &str, item: &Value) -> Option<String> {
        match (item.get("content").and_then(Value::as_str), text_field(item, "src")) {
            (Some(content), None) => Some(content.to_owned()),
            (None, Some(src)) => {
                let path = crate::spec::paths::resolve_path(&src, self.folder);
                let read = std::fs::read_to_string(&path);
                read.map_err(|e| {
                    let cause = format!("{}: {e}", path.display());
                    self.report_invalid(var, cause, "use a readable text file");
                })
                .ok()
            }
            _ => {
                let remedy = "set either content or src (a file beside the inventory)";
                self.report_invalid(
                    var,
                    format!("{name} needs exactly one source of content"),
                    remedy,
                );
                None
            }
        }
    }
}

fn is_reserved(path: &Path) -> bool {
    let name = path.file_name().and_then(OsStr::to_str).unwrap_or_default();
    let is_mesoform_unit = path.parent() == Some(Path::new(paths::SYSTEMD_UNIT_DIR))
        && name.starts_with(RESERVED_UNIT_PREFIX)
        // The operator may create a folder for drop-ins.
        && !name.ends_with(".d");
    is_mesoform_unit
        // Docker's settings file is not reserved: Docker has no drop-in files, so the operator may
        // need this file for other options.
        || ContainerEngine::Podman.settings_file() == Some(path)
        || RESERVED_FOLDERS.iter().any(|folder| path.starts_with(folder))
}

fn step_path(step: &Step) -> Option<&PathBuf> {
    match step {
        Step::File { path, .. } | Step::Directory { path, .. } => Some(path),
        _ => None,
    }
}

fn text_field(item: &Value, key: &str) -> Option<String> {
    item.get(key).and_then(Value::as_str).map(str::to_owned)
}
