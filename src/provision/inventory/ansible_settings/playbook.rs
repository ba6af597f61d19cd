//! Settings for playbooks, by the names that the lookup `config` uses.

use super::FactCaching;
use super::lookup::Lookup;
use super::plugins::PluginSettings;
use crate::Value;
use crate::key_value::unquote;
use crate::user_path::resolved;
use crate::var::parse_bool;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The name of a setting, its environment variable without `ANSIBLE_`, its section and key, and its default as JSON.
/// The default also gives the type.
type Setting = (&'static str, &'static str, (&'static str, &'static str), &'static str);

const SETTINGS: &[Setting] = &[
    (
        "ALLOW_BROKEN_CONDITIONALS",
        "ALLOW_BROKEN_CONDITIONALS",
        ("defaults", "allow_broken_conditionals"),
        "false",
    ),
    ("ANY_ERRORS_FATAL", "ANY_ERRORS_FATAL", ("defaults", "any_errors_fatal"), "false"),
    ("DEFAULT_BECOME", "BECOME", ("privilege_escalation", "become"), "false"),
    (
        "DEFAULT_BECOME_METHOD",
        "BECOME_METHOD",
        ("privilege_escalation", "become_method"),
        r#""sudo""#,
    ),
    ("DEFAULT_BECOME_USER", "BECOME_USER", ("privilege_escalation", "become_user"), r#""root""#),
    ("DEFAULT_EXECUTABLE", "EXECUTABLE", ("defaults", "executable"), r#""/bin/sh""#),
    ("DEFAULT_FORCE_HANDLERS", "FORCE_HANDLERS", ("defaults", "force_handlers"), "false"),
    ("DEFAULT_FORKS", "FORKS", ("defaults", "forks"), "5"),
    ("DEFAULT_GATHERING", "GATHERING", ("defaults", "gathering"), r#""implicit""#),
    ("DEFAULT_HASH_BEHAVIOUR", "HASH_BEHAVIOUR", ("defaults", "hash_behaviour"), r#""replace""#),
    ("DEFAULT_NO_LOG", "NO_LOG", ("defaults", "no_log"), "false"),
    ("DEFAULT_PRIVATE_ROLE_VARS", "PRIVATE_ROLE_VARS", ("defaults", "private_role_vars"), "false"),
    ("DEFAULT_REMOTE_USER", "REMOTE_USER", ("defaults", "remote_user"), "null"),
    ("DEFAULT_STRATEGY", "STRATEGY", ("defaults", "strategy"), r#""linear""#),
    ("DEFAULT_TIMEOUT", "TIMEOUT", ("defaults", "timeout"), "10"),
    ("DEFAULT_TRANSPORT", "TRANSPORT", ("defaults", "transport"), r#""ssh""#),
    ("DEFAULT_VERBOSITY", "VERBOSITY", ("defaults", "verbosity"), "0"),
    (
        "DISPLAY_SKIPPED_HOSTS",
        "DISPLAY_SKIPPED_HOSTS",
        ("defaults", "display_skipped_hosts"),
        "true",
    ),
    ("DIFF_ALWAYS", "DIFF_ALWAYS", ("diff", "always"), "false"),
    (
        "ERROR_ON_MISSING_HANDLER",
        "ERROR_ON_MISSING_HANDLER",
        ("defaults", "error_on_missing_handler"),
        "true",
    ),
    ("HOST_KEY_CHECKING", "HOST_KEY_CHECKING", ("defaults", "host_key_checking"), "true"),
    (
        "HOST_PATTERN_MISMATCH",
        "HOST_PATTERN_MISMATCH",
        ("inventory", "host_pattern_mismatch"),
        r#""warning""#,
    ),
    ("INJECT_FACTS_AS_VARS", "INJECT_FACT_VARS", ("defaults", "inject_facts_as_vars"), "true"),
    ("INTERPRETER_PYTHON", "PYTHON_INTERPRETER", ("defaults", "interpreter_python"), r#""auto""#),
    ("TAGS_RUN", "RUN_TAGS", ("tags", "run"), "[]"),
    ("TAGS_SKIP", "SKIP_TAGS", ("tags", "skip"), "[]"),
    ("TASK_TIMEOUT", "TASK_TIMEOUT", ("defaults", "task_timeout"), "0"),
    (
        "TRANSFORM_INVALID_GROUP_CHARS",
        "TRANSFORM_INVALID_GROUP_CHARS",
        ("defaults", "force_valid_group_names"),
        r#""never""#,
    ),
];

/// Settings that change the values of variables, and of which only the default is supported: the environment variable, the
/// key in `[defaults]`, and the default.
const FIXED_SETTINGS: &[(&str, &str, &str)] = &[
    ("ANSIBLE_FACTS_MODULES", "facts_modules", "smart"),
    ("ANSIBLE_PLAYBOOK_VARS_ROOT", "playbook_vars_root", "top"),
    (
        "ANSIBLE_PRECEDENCE",
        "precedence",
        "all_inventory,groups_inventory,all_plugins_inventory,all_plugins_play,groups_plugins_inventory,groups_plugins_play",
    ),
    ("ANSIBLE_YAML_FILENAME_EXT", "yaml_valid_extensions", ".yml,.yaml,.json"),
];

/// What `facts_modules = smart` selects for servers.
const SETUP: &[&str] = &["ansible.builtin.setup", "ansible.legacy.setup", "setup"];

/// Keys of the section `[defaults]` that Ansible's own code reads when it finds modules and plugins for mesoform.
const READ_IN_PYTHON: &[&str] = &["inventory_plugins", "module_utils", "run_vars_plugins"];

/// Keys that only tune the speed or the decoration of Ansible, or switch off what mesoform does not do.
const HARMLESS: &[&str] = &[
    "bin_ansible_callbacks",
    "command_warnings",
    "control_path",
    "control_path_dir",
    "cow_selection",
    "deprecation_warnings",
    "internal_poll_interval",
    "nocows",
    "pipelining",
    "retry_files_enabled",
    "retry_files_save_path",
    "scp_if_ssh",
    "system_warnings",
    "transfer_method",
];

/// Environment variables that change a run of Ansible, and have no effect here.
const UNSUPPORTED_VARIABLES: &[&str] = &[
    "ANSIBLE_ASYNC_DIR",
    "ANSIBLE_BECOME_ALLOW_SAME_USER",
    "ANSIBLE_CALLBACKS_ENABLED",
    "ANSIBLE_DUPLICATE_YAML_DICT_KEY",
    "ANSIBLE_UNSAFE_WRITES",
];

/// The values of the settings that the environment or `ansible.cfg` sets.
#[derive(Clone, Debug, Default)]
pub struct PlaybookSettings {
    values: BTreeMap<&'static str, Value>,
    pub plugins: PluginSettings,
    /// Warnings about settings that have no effect.
    pub warnings: Vec<String>,
    /// Settings with which a playbook cannot run.
    pub errors: Vec<String>,
    pub fact_caching: FactCaching,
    /// Whether results are printed as YAML, and not as JSON.
    pub prints_yaml: bool,
    pub log_path: Option<PathBuf>,
}

impl PlaybookSettings {
    /// Reads the settings. This must come last, since it also lists the keys that `lookup` has not been asked for.
    pub(super) fn read(lookup: &Lookup<'_>) -> Self {
        let mut settings = Self { plugins: PluginSettings::read(lookup), ..Self::default() };
        for (name, variable, key, default) in SETTINGS {
            let Some(found) = lookup.find(&[&format!("ANSIBLE_{variable}")], &[*key]) else {
                continue;
            };
            match parse(&found.text, default) {
                Some(value) => drop(settings.values.insert(name, value)),
                None => settings.warnings.push(format!(
                    "{}: '{}' is no value for {}, so its default {default} applies",
                    found.origin, found.text, key.1
                )),
            }
        }
        settings.log_path = lookup.paths("ANSIBLE_LOG_PATH", "log_path", '\n', resolved).pop();
        for key in ["callback_result_format", "stdout_callback"] {
            let variable = format!("ANSIBLE_{}", key.to_uppercase());
            let Some(found) = lookup.find(&[&variable], &[("defaults", key)]) else { continue };
            match unquote(&found.text).to_lowercase().rsplit('.').next() {
                Some("yaml") => settings.prints_yaml = true,
                Some("default") => {}
                Some("json") if key == "callback_result_format" => {}
                _ => settings
                    .warnings
                    .push(format!("{}: {key} = {} has no effect", found.origin, found.text)),
            }
        }
        match FactCaching::read(lookup) {
            Ok(caching) => settings.fact_caching = caching,
            Err(error) => settings.errors.push(error),
        }
        if let FactCaching::Unsupported(plugin) = &settings.fact_caching {
            settings.warnings.push(format!("the fact cache {plugin} is neither read nor changed"));
        }
        for (variable, key, default) in FIXED_SETTINGS {
            if let Some(found) = lookup.find(&[variable], &[("defaults", key)])
                && found.text.replace(' ', "") != *default
                && !(*key == "facts_modules" && SETUP.contains(&found.text.trim()))
            {
                let origin = found.origin;
                settings
                    .errors
                    .push(format!("{origin}: {key} can only be '{default}'; remove this setting"));
            }
        }
        if lookup.config.text("defaults", "ansible_managed").is_some_and(|text| text.contains("{{"))
        {
            let path = lookup.config.path.display();
            settings.warnings.push(format!(
                "{path}: templates in ansible_managed are not rendered; set it as a variable"
            ));
        }
        let unused = lookup.config.unused_keys().into_iter();
        let unused: Vec<&str> =
            unused.filter(|key| !READ_IN_PYTHON.contains(key) && !HARMLESS.contains(key)).collect();
        if !unused.is_empty() {
            let (path, keys) = (lookup.config.path.display(), unused.join(", "));
            settings.warnings.push(format!("{path}: these settings have no effect: {keys}"));
        }
        let variables =
            UNSUPPORTED_VARIABLES.iter().filter(|name| (lookup.environment)(name).is_some());
        settings.warnings.extend(variables.map(|name| format!("{name} has no effect")));
        settings
    }

    /// The value of a setting, unless it is not set.
    pub fn explicit(&self, name: &str) -> Option<&Value> {
        self.values.get(name)
    }

    /// The value of a setting, or its default. `None` for an unknown name.
    pub fn get(&self, name: &str) -> Option<Value> {
        let (.., default) = SETTINGS.iter().find(|(known, ..)| *known == name)?;
        self.explicit(name).cloned().or_else(|| default.parse().ok())
    }

    pub fn is_on(&self, name: &str) -> bool {
        self.get(name) == Some(Value::Bool(true))
    }
}

fn parse(text: &str, default: &str) -> Option<Value> {
    Some(match default.parse().ok()? {
        Value::Bool(_) => parse_bool(text)?.into(),
        Value::Number(_) => text.parse::<u32>().ok()?.into(),
        Value::Array(_) => text.split(',').map(str::trim).map(unquote).collect(),
        _ => text.into(),
    })
}
