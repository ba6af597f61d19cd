//! Ansible's fact cache `jsonfile`.
//!
//! Up to ansible-core 2.18, the file `PREFIX` + `HOST` has the facts as JSON. Since 2.19, the file `PREFIX` + `s1_HOST` has
//! them as a string of JSON in the field `__payload__`, where objects with `__ansible_type` stand for values with metadata.
//! mesoform reads the newer of the two files, and writes both.

use crate::model::Vars;
use crate::run::facts::{fact_vars, facts_of};
use crate::yaml::{UNSAFE, VAULT};
use mesoform_files::{folder_of, write_atomic};
use mesoform_inventory::FactCaching;
use mesoform_modules::{JsonStyle, read_json};
use mesoform_value::Value as Typed;
use mesoform_value::stored::plain_text;
use serde_json::{Map, Value, json};
use std::collections::HashMap;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fs, io};

const PAYLOAD: &str = "__payload__";
/// Marks the files that mesoform has written. If one of them is alone, Ansible has flushed its cache.
const OWN_END: &str = "\t\n";
const TYPE: &str = "__ansible_type";

pub struct FactCache<'a> {
    setting: &'a FactCaching,
    /// The content of the files as variables, by host. As in Ansible, facts do not expire during a run.
    known: Mutex<HashMap<String, Vars>>,
}

impl<'a> FactCache<'a> {
    pub fn new(setting: &'a FactCaching) -> Self {
        Self { setting, known: Mutex::default() }
    }

    /// Reads the files of those hosts that are not known yet.
    pub fn load<'h>(&self, hosts: impl Iterator<Item = &'h str>) -> Result<(), String> {
        let FactCaching::JsonFiles { timeout, .. } = self.setting else { return Ok(()) };
        for host in hosts.filter(|host| !self.lock().contains_key(*host)) {
            let with_time = |path: PathBuf| Some((path.metadata().ok()?.modified().ok()?, path));
            let files: Vec<_> =
                self.paths(host).into_iter().flatten().filter_map(with_time).collect();
            let is_own = |path| fs::read_to_string(path).is_ok_and(|text| text.ends_with(OWN_END));
            let is_flushed = matches!(&files[..], [(_, path)] if is_own(path));
            let vars = match files.into_iter().max_by_key(|(time, _)| *time).filter(|_| !is_flushed)
            {
                Some((time, path))
                    if timeout.is_zero() || time.elapsed().unwrap_or_default() <= *timeout =>
                {
                    fact_vars(&read(&path).map_err(|cause| {
                        format!(
                            "{}: cannot read these cached facts: {cause}; remove the file",
                            path.display()
                        )
                    })?)
                }
                _ => Map::new(),
            };
            self.lock().insert(host.to_owned(), Arc::new(vars));
        }
        Ok(())
    }

    /// The variables for the facts that [`Self::load`] has read.
    pub fn get(&self, host: &str) -> Vars {
        self.lock().get(host).cloned().unwrap_or_default()
    }

    /// Writes the facts of a host, unless it still has those of [`Self::get`]. Without facts, removes its files.
    pub fn save(&self, host: &str, vars: &Vars) -> Result<(), String> {
        let Some(paths) = self.paths(host) else { return Ok(()) };
        let before = self.lock().insert(host.to_owned(), Arc::clone(vars));
        if before.is_some_and(|before| Arc::ptr_eq(&before, vars)) {
            return Ok(());
        }
        let saved = match vars.is_empty() {
            true => paths.iter().filter(|path| path.exists()).try_for_each(fs::remove_file),
            false => write(&paths, &facts_of(vars).into()),
        };
        saved.map_err(|error| {
            let folder = folder_of(&paths[0]).display();
            format!(
                "{folder}: cannot cache the facts of {host}: {error}; check fact_caching_connection"
            )
        })
    }

    /// The files of a host in the old and the new format. `None` without a cache.
    fn paths(&self, host: &str) -> Option<[PathBuf; 2]> {
        let FactCaching::JsonFiles { folder, prefix, .. } = self.setting else { return None };
        // With `add_host`, another host can choose the name.
        let name = host.replace('/', "%2F");
        Some(["", "s1_"].map(|schema| folder.join(format!("{prefix}{schema}{name}"))))
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Vars>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read(path: &Path) -> Result<Map<String, Value>, String> {
    let parse = |text: &str| read_json(text).map_err(|error| error.to_string());
    let mut content = parse(&fs::read_to_string(path).map_err(|error| error.to_string())?)?;
    if let Some(payload) = content[PAYLOAD].as_str() {
        content = parse(payload)?;
    }
    match decoded(&content) {
        Some(Value::Object(facts)) => Ok(facts),
        _ => Err("a value has an unsupported type".to_owned()),
    }
}

/// The stored form of a cached value, without Ansible's metadata.
fn decoded(value: &Value) -> Option<Value> {
    match (value, value[TYPE].as_str()) {
        (_, Some(name)) if name.starts_with("_AnsibleTagged") => decoded(value.get("value")?),
        (_, Some(_)) => mesoform_yaml::timestamp(value["iso8601"].as_str()?)?.to_stored().ok(),
        (Value::Object(map), _) if map.contains_key(VAULT) => None,
        (Value::Object(map), _) if map.contains_key(UNSAFE) => map.get(UNSAFE).cloned(),
        (Value::Object(map), _) => {
            map.iter().map(|(key, item)| Some((key, decoded(item)?))).collect()
        }
        (Value::Array(items), _) => items.iter().map(decoded).collect(),
        _ => Some(value.clone()),
    }
}

fn write([old, new]: &[PathBuf; 2], facts: &Value) -> io::Result<()> {
    let style = JsonStyle { indent: None, is_sorted: false, keeps_unicode: false };
    let [plain, typed] = [false, true].map(|has_types| style.write(&encoded(facts, has_types)));
    fs::DirBuilder::new().recursive(true).mode(0o700).create(folder_of(old))?;
    write_atomic(old, (plain + OWN_END).as_bytes(), 0o600)?;
    write_atomic(new, (json!({ PAYLOAD: typed }).to_string() + OWN_END).as_bytes(), 0o600)
}

fn encoded(value: &Value, has_types: bool) -> Value {
    match value {
        Value::Object(map) => {
            // With these keys, a host could mark its text as a template that Ansible trusts.
            let data = map.iter().map(|(key, item)| (plain_text(key), item));
            let data = data.filter(|(key, _)| ![PAYLOAD, TYPE, UNSAFE, VAULT].contains(key));
            data.map(|(key, item)| (key, encoded(item, has_types))).collect()
        }
        Value::Array(items) => items.iter().map(|item| encoded(item, has_types)).collect(),
        Value::String(text) if has_types => match Typed::from_stored_key(text) {
            Typed::Date(_) => {
                json!({ "iso8601": plain_text(text), TYPE: "AnsibleSerializableDate" })
            }
            Typed::DateTime(..) => {
                json!({ "iso8601": plain_text(text), "fold": 0, TYPE: "AnsibleSerializableDateTime" })
            }
            _ => value.clone(),
        },
        other => other.clone(),
    }
}
