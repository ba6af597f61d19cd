//! Reads files into a [`Playbook`].
//!
//! Everything that is known before the run is resolved here: `import_*`, roles with their dependencies, and inherited
//! keywords. Arguments without templates are checked. All errors are collected.

mod action_plugins;
mod ad_hoc;
mod block;
mod call;
mod early;
mod files;
mod include;
mod keywords;
mod mistakes;
mod module_defaults;
mod old_syntax;
mod play;
mod plugins;
mod python_modules;
mod role;
mod role_entry;
mod role_paths;
mod task;

pub use crate::{Gathering, LoadOptions, Tags};
pub use ad_hoc::{AdHocTask, load_ad_hoc};
pub(crate) use call::{VARIABLE_PARAMS, short_name, split_arguments};
pub(crate) use files::files_below;
pub use files::read_vars;
pub use include::{add_included_role, add_included_tasks};

use crate::local::{Lookups, render_early, replaced_plugins};
use crate::model::{ACTIONS, Vars};
use crate::paths::module_name;
use crate::tags::warnings_about_tags;
use crate::template::{Layer, OMIT, is_template};
use crate::{Dialect, Playbook, PlaybookError, PlaybookErrors, Program, SourceLocation};
use mesoform_modules::imports_module_utils;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Maximum depth of files that include each other, and of roles that depend on each other.
const MAX_DEPTH: usize = 50;

/// Keys whose values are Jinja2 expressions without `{{ }}`.
const CONDITIONS: &[&str] = &["changed_when", "failed_when", "that", "until", "when"];

/// Reads playbooks and everything that they import.
///
/// # Errors
/// All errors, each with its location.
pub fn load(files: &[PathBuf], options: &LoadOptions) -> Result<Playbook, PlaybookErrors> {
    let mut loader = Loader::new(options);
    loader.checked_includes = Some(BTreeSet::new());
    let mut plays = Vec::new();
    for file in files {
        let name = file.to_str().filter(|_| !file.exists());
        let of_collection = name.and_then(|name| loader.playbook_of_collection(name));
        let file = of_collection.as_ref().unwrap_or(file);
        loader.playbook_dir = mesoform_files::folder_of(file).to_owned();
        loader.find_extensions(&loader.playbook_dir.clone());
        let location = SourceLocation::new(&Path::new("command line").into(), 1, 1);
        let mut file_plays = loader.read_playbook(file, &location, 0);
        if let Some(first) = file_plays.first_mut() {
            first.begins_playbook = true;
        }
        plays.extend(file_plays);
    }
    let dialect = options.dialect.unwrap_or(match loader.old_syntax {
        Some(_) => Dialect::Legacy,
        None => Dialect::Modern,
    });
    if dialect == Dialect::Legacy && options.dialect.is_none() {
        // Reload, since the dialect also affects the files that were read before the legacy syntax was found.
        return load(files, &LoadOptions { dialect: Some(dialect), ..options.clone() });
    }
    if dialect == Dialect::Modern {
        loader.refuse_old_syntax();
    }
    for play in &mut plays {
        Arc::make_mut(&mut play.program).dialect = dialect;
        Arc::make_mut(&mut play.program).replaced_plugins = replaced_plugins(options);
    }
    loader.check_plugins();
    loader.fail_on_errors()?;
    let Loader { old_syntax, mut warnings, python_uses, .. } = loader;
    warnings.extend(mistakes::warnings_about_handlers(&plays));
    warnings.extend(mistakes::warnings_about_variables(options));
    warnings.extend(options.python.version_warning());
    warnings.extend(warnings_about_tags(&plays, &options.tags));
    Ok(Playbook { plays, dialect, old_syntax, warnings, python_uses: python_uses.notes() })
}

/// Reads files, and collects the errors in all of them.
pub(crate) struct Loader<'a> {
    options: &'a LoadOptions,
    errors: Vec<PlaybookError>,
    warnings: Vec<String>,
    /// The location and description of the first use of legacy syntax.
    old_syntax: Option<(SourceLocation, String)>,
    playbook_dir: PathBuf,
    /// The variables of the `import_playbook` entries that lead to the current playbook.
    import_vars: Vars,
    /// The modules in `library/` folders by name, and whether they import Ansible's Python library.
    custom_modules: BTreeMap<String, bool>,
    /// Python modules in `library/` that have the name of a built-in one.
    replaced_modules: BTreeMap<String, PathBuf>,
    python_uses: plugins::PythonUses,
    /// The members of the groups for `module_defaults` that Python was asked for.
    python_groups: BTreeMap<String, Vec<String>>,
    /// The keyword `collections` of each role, by its folder.
    role_collections: BTreeMap<PathBuf, Vec<Value>>,
    /// Names of unsupported modules for which a warning was already issued.
    missing_modules: BTreeSet<String>,
    /// The file, line and column of each task whose included files were checked. `None` during the
    /// run, when includes are not checked in advance.
    checked_includes: Option<BTreeSet<(PathBuf, u32, u32)>>,
}

/// Builds the program of one play.
pub(crate) struct Builder<'l, 'a> {
    loader: &'l mut Loader<'a>,
    program: Program,
    /// The include depth of the file that is being read.
    depth: usize,
}

impl<'a> Loader<'a> {
    fn new(options: &'a LoadOptions) -> Self {
        let mut loader = Self {
            options,
            errors: Vec::new(),
            warnings: Vec::new(),
            old_syntax: None,
            playbook_dir: PathBuf::new(),
            import_vars: Vars::default(),
            custom_modules: BTreeMap::new(),
            replaced_modules: BTreeMap::new(),
            python_uses: plugins::PythonUses::default(),
            python_groups: BTreeMap::new(),
            role_collections: BTreeMap::new(),
            missing_modules: BTreeSet::new(),
            checked_includes: None,
        };
        options.python.configure(&options.settings.plugins, &options.secrets);
        options.module_path.iter().for_each(|folder| loader.find_custom_modules(folder));
        loader
    }

    /// Returns the errors, sorted by position, if there are any.
    fn fail_on_errors(&mut self) -> Result<(), PlaybookErrors> {
        let mut errors = std::mem::take(&mut self.errors);
        errors.sort_by(PlaybookError::by_position);
        errors.dedup();
        if errors.is_empty() { Ok(()) } else { Err(PlaybookErrors(errors)) }
    }

    /// Records syntax that only old versions of Ansible accept.
    fn record_old_syntax(&mut self, location: &SourceLocation, what: &str) {
        self.old_syntax.get_or_insert_with(|| (location.clone(), what.to_owned()));
    }

    /// Reports an error if there is syntax that only old versions of Ansible accept.
    fn refuse_old_syntax(&mut self) {
        let Some((location, what)) = self.old_syntax.clone() else { return };
        let cause =
            format!("{what} is not known to current versions of Ansible; use --dialect legacy");
        self.report(&location, cause);
    }

    /// Reports a [`PlaybookError::Other`].
    fn report(&mut self, location: &SourceLocation, cause: String) {
        self.errors.push(PlaybookError::Other { location: location.clone(), cause });
    }

    /// Reports a value of the wrong type.
    fn report_wrong_type(&mut self, node: &crate::yaml::Node, what: &str, expected: &'static str) {
        let (location, found) = (node.location.clone(), node.kind());
        self.errors.push(PlaybookError::WrongType {
            location,
            what: what.to_owned(),
            expected,
            found,
        });
    }

    /// Finds the modules and plugins in the folder of a playbook or role.
    fn find_extensions(&mut self, folder: &Path) {
        self.find_custom_modules(&folder.join("library"));
        self.options.python.add_folder(folder);
    }

    fn find_custom_modules(&mut self, folder: &Path) {
        let Ok(entries) = std::fs::read_dir(folder) else { return };
        for entry in entries.flatten() {
            let path = entry.path();
            let Some(name) = module_name(&path) else { continue };
            // A compiled program cannot be read as text. It is treated as empty, since it needs no
            // Python library.
            let text = std::fs::read_to_string(&path).unwrap_or_default();
            let (name, is_python) = (name.to_owned(), imports_module_utils(&text));
            if is_python && is_supported(&name) {
                self.replaced_modules.entry(name).or_insert(path);
            } else {
                self.custom_modules.entry(name).or_insert(is_python);
            }
        }
    }

    /// Renders a string that must be known before the run. Templates can use the variables of `-e`
    /// and `vars`. Later entries of `vars` have priority over earlier ones.
    fn render_early(&self, text: &str, vars: &[&Vars]) -> Result<String, String> {
        self.early_value(&json!(text), vars).map(|value| mesoform_modules::text_of(&value))
    }

    /// Like [`Self::render_early`], for a value of any type.
    fn early_value(&self, value: &Value, vars: &[&Vars]) -> Result<Value, String> {
        if !is_template(&value.to_string()) {
            return Ok(value.clone());
        }
        let folder = std::path::absolute(&self.playbook_dir);
        let folder = folder.unwrap_or_else(|_| self.playbook_dir.clone());
        let magic = [
            ("playbook_dir".to_owned(), json!(folder.display().to_string())),
            ("omit".to_owned(), json!(OMIT)),
        ];
        let mut layers = vec![Layer::template(&self.options.extra_vars)];
        layers.extend(vars.iter().rev().map(|vars| Layer::template(vars)));
        layers.push(Layer::plain(&Arc::new(magic.into_iter().collect())));
        let (folder, lookups) = (&self.playbook_dir, Lookups::ReadOnly);
        render_early(value, &layers, folder, self.options, lookups)
    }
}

/// Whether mesoform has a module or an action with this name.
pub(crate) fn is_supported(name: &str) -> bool {
    mesoform_modules::find(name).is_some() || ACTIONS.contains(&name)
}
