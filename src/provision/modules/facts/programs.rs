//! The facts that programs of the host report, if they are installed.

use super::{Facts, object};
use crate::{Command, System};
use serde_json::{Map, Value, json};

/// Prints the version and the kind of Python as JSON. The module `json` would double the time of the start.
const DESCRIBE_PYTHON: &str = r#"import sys
print('[[%d, %d, %d, "%s", %d], "%s"]' % (*sys.version_info, sys.implementation.name))"#;

/// The output of a program that has succeeded.
fn output(program: &str, args: &[&str], system: &System) -> Option<String> {
    let path = system.which(program)?.display().to_string();
    let output = system.query(&Command::new(&path).args(args)).ok()?;
    output.is_success().then(|| output.text())
}

/// The Python in which modules run. Without Python, the facts are empty.
pub fn python(system: &System) -> Facts {
    let describe = || {
        let path = crate::python::find_interpreter(system)?.display().to_string();
        let text = output(&path, &["-I", "-S", "-c", DESCRIBE_PYTHON], system)?;
        let (info, kind): ([Value; 5], String) = serde_json::from_str(&text).ok()?;
        let [major, minor, micro, level, serial] = &info;
        Some(json!({
            "python_version": format!("{major}.{minor}.{micro}"),
            "python": {
                "executable": path, "has_sslcontext": true, "type": kind, "version_info": info,
                "version": {
                    "major": major, "minor": minor, "micro": micro, "releaselevel": level, "serial": serial,
                },
            },
        }))
    };
    object(describe().unwrap_or_else(|| json!({ "python": {}, "python_version": "" })))
}

pub fn systemd(system: &System) -> Facts {
    let describe = || {
        std::fs::metadata("/run/systemd/system").ok()?;
        let text = output("systemctl", &["--version"], system)?;
        let version: u32 = text.split_whitespace().nth(1)?.parse().ok()?;
        Some(json!({ "systemd": { "version": version, "features": text.lines().nth(1)? } }))
    };
    describe().map(object).unwrap_or_default()
}

/// The capabilities of this process, in the words of `capsh`.
pub fn capabilities(system: &System) -> Facts {
    let text = output("capsh", &["--print"], system).unwrap_or_default();
    let current = text.lines().find_map(|line| line.strip_prefix("Current:")).map(str::trim);
    let (enforced, names) = match current {
        None => ("N/A", json!("N/A")),
        Some("=ep") => ("False", json!([])),
        Some(text) => {
            ("True", text.split('=').nth(1).unwrap_or_default().split(',').map(str::trim).collect())
        }
    };
    object(json!({ "system_capabilities_enforced": enforced, "system_capabilities": names }))
}

/// The volumes and volume groups of LVM, with sizes in GiB. Only root can list them.
pub fn lvm(system: &System) -> Facts {
    // Each column of the program, with the name of its fact. The first column names the entries.
    let list = |program: &str, key: &str, columns: &[(&str, &str)]| -> Option<Map<String, Value>> {
        let names: Vec<&str> =
            [key].into_iter().chain(columns.iter().map(|(name, _)| *name)).collect();
        let options = ["--noheadings", "--nosuffix", "--units", "g", "--separator", ",", "-o"];
        let text = output(program, &[&options[..], &[&names.join(",")]].concat(), system)?;
        let entry = |line: &str| {
            let mut fields = line.trim().split(',');
            let name = fields.next()?.to_owned();
            let facts = columns
                .iter()
                .zip(fields)
                .map(|((_, fact), text)| ((*fact).to_owned(), json!(text)));
            Some((name, Value::Object(facts.collect())))
        };
        Some(text.lines().filter_map(entry).collect())
    };
    let describe = || {
        let groups = [
            ("vg_size", "size_g"),
            ("vg_free", "free_g"),
            ("lv_count", "num_lvs"),
            ("pv_count", "num_pvs"),
        ];
        let disks = [("pv_size", "size_g"), ("pv_free", "free_g"), ("vg_name", "vg")];
        Some(json!({
            "vgs": list("vgs", "vg_name", &groups)?,
            "lvs": list("lvs", "lv_name", &[("lv_size", "size_g"), ("vg_name", "vg")])?,
            "pvs": list("pvs", "pv_name", &disks)?,
        }))
    };
    object(json!({ "lvm": describe().unwrap_or_else(|| json!("N/A")) }))
}
