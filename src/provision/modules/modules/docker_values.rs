//! Converts task arguments to Docker API values, and compares them with those of existing objects.

use crate::error::Result;
use crate::{ModuleError, text_of};
use serde_json::{Map, Value, json};

/// How a setting is compared with that of an existing container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Compare {
    /// The container has exactly these values.
    Same,
    /// The container may have more values, for example from its image.
    Contains,
    /// The container may have any value.
    Ignored,
}

/// Whether `existing`, a value that the Docker Engine has reported, matches `wanted`. An empty
/// value matches a missing field.
pub fn matches_wanted(wanted: &Value, existing: &Value, compare: Compare) -> bool {
    match (wanted, existing) {
        _ if compare == Compare::Ignored => true,
        (Value::Array(wanted), Value::Array(existing)) if compare == Compare::Contains => wanted
            .iter()
            .all(|wanted| existing.iter().any(|item| matches_wanted(wanted, item, compare))),
        (Value::Object(wanted), Value::Object(existing)) => {
            let exists = |(name, value): (&String, &Value)| {
                matches_wanted(value, existing.get(name).unwrap_or(&Value::Null), compare)
            };
            let is_wanted =
                |(name, value): (&String, &Value)| wanted.contains_key(name) || is_empty(value);
            wanted.iter().all(exists)
                && (compare == Compare::Contains || existing.iter().all(is_wanted))
        }
        _ => wanted == existing || (is_empty(wanted) && is_empty(existing)),
    }
}

/// Whether a container's list or map has an entry that neither the task nor the image sets.
pub fn has_extra(wanted: &Value, image_value: &Value, existing: &Value) -> bool {
    let name = |item: &Value| text_of(item).split('=').next().unwrap_or_default().to_owned();
    match existing {
        Value::Array(existing) => {
            let known = [wanted, image_value];
            let known = known.iter().filter_map(|items| items.as_array()).flatten();
            let known: Vec<String> = known.map(name).collect();
            existing.iter().any(|item| !known.contains(&name(item)))
        }
        Value::Object(existing) => {
            existing.keys().any(|key| wanted.get(key).is_none() && image_value.get(key).is_none())
        }
        _ => false,
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        Value::Number(number) => number.as_f64() == Some(0.0),
        Value::Bool(true) => false,
    }
}

/// Converts the map's values to strings, as the engine requires.
pub fn with_text_values(map: Map<String, Value>) -> Map<String, Value> {
    let text = |value: &Value| match value {
        Value::Bool(truth) => truth.to_string(),
        other => text_of(other),
    };
    map.into_iter().map(|(name, value)| (name, text(&value).into())).collect()
}

/// Parses a size such as `512m`, `1g` or `unlimited`, and returns it in bytes. -1 means no limit.
pub fn parse_size(text: &str) -> Result<i64> {
    if matches!(text, "unlimited" | "-1") {
        return Ok(-1);
    }
    let lower = text.to_lowercase();
    let number = lower.strip_suffix('b').unwrap_or(&lower);
    let number = number.strip_suffix('i').unwrap_or(number);
    let unit = number.chars().last().and_then(|unit| "kmgtp".find(unit));
    let power = unit.map_or(0, |at| at + 1);
    let number = if power > 0 { &number[..number.len() - 1] } else { number };
    let size = number.trim().parse::<f64>().ok().filter(|size| *size >= 0.0);
    let factor = 1024_f64.powi(i32::try_from(power).unwrap_or(0));
    size.map(|size| (size * factor) as i64)
        .ok_or_else(|| ModuleError::new(format!("Failed to convert {text} to bytes")))
}

/// Appends `/tcp` to a port without a protocol: `80` becomes `80/tcp`.
pub fn with_protocol(port: &str) -> String {
    if port.contains('/') { port.to_owned() } else { format!("{port}/tcp") }
}

/// Parses `8080:80`, `127.0.0.1:8080:80/udp`, `9000-9001:8000-8001`, or `80` for any free port. Returns the ports of
/// the container, each with its address and port on the host.
pub fn port_bindings(text: &str, default_address: &str) -> Result<Vec<(String, Value)>> {
    let bad = || ModuleError::new(format!("Invalid port description \"{text}\""));
    let (ports, protocol) = text.rsplit_once('/').unwrap_or((text, "tcp"));
    let (rest, container_ports) = ports.rsplit_once(':').unwrap_or(("", ports));
    // An IPv6 address is in brackets.
    let (address, host_ports) = match rest.rsplit_once(':') {
        Some((address, port)) if !rest.ends_with(']') => (address, port),
        _ if rest.contains(['.', '[']) => (rest, ""),
        _ => (default_address, rest),
    };
    let range = |text: &str| -> Option<Vec<u16>> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        let ports: Vec<u16> = (first.parse().ok()?..=last.parse().ok()?).collect();
        (!ports.is_empty()).then_some(ports)
    };
    let container_ports = range(container_ports).ok_or_else(bad)?;
    let host_ports: Vec<String> = match host_ports {
        "" => vec![String::new(); container_ports.len()],
        host_ports => range(host_ports).ok_or_else(bad)?.iter().map(u16::to_string).collect(),
    };
    if container_ports.len() != host_ports.len() {
        return Err(ModuleError::new(format!("Port ranges don't match in length: \"{text}\"")));
    }
    let address = address.trim_matches(['[', ']']);
    let binding = |(port, host_port): (&u16, &String)| {
        (format!("{port}/{protocol}"), json!({ "HostIp": address, "HostPort": host_port }))
    };
    Ok(container_ports.iter().zip(&host_ports).map(binding).collect())
}

/// Converts the argument `healthcheck` to the API field `Healthcheck`. Without `test`, health
/// checks are disabled, including the image's own.
pub fn health_check(check: &Map<String, Value>) -> Result<Value> {
    let test = match check.get("test") {
        Some(Value::Array(words)) => words.iter().map(text_of).collect(),
        Some(line) if !matches!(text_of(line).as_str(), "" | "NONE") => {
            vec!["CMD-SHELL".to_owned(), text_of(line)]
        }
        _ => return Ok(json!({ "Test": ["NONE"] })),
    };
    let mut fields = Map::new();
    fields.insert("Test".to_owned(), json!(test));
    for (name, field) in
        [("interval", "Interval"), ("timeout", "Timeout"), ("start_period", "StartPeriod")]
    {
        if let Some(time) = check.get(name).map(text_of) {
            let parsed = time.parse::<jiff::SignedDuration>();
            let parsed = parsed.map_err(|_| ModuleError::new(format!("invalid time {time}")))?;
            fields.insert(field.to_owned(), json!(i64::try_from(parsed.as_nanos()).unwrap_or(0)));
        }
    }
    if let Some(retries) = check.get("retries").and_then(|n| text_of(n).parse::<i64>().ok()) {
        fields.insert("Retries".to_owned(), json!(retries));
    }
    Ok(fields.into())
}

/// The options of an item of the argument `mounts`, and the fields of the engine that they set.
const MOUNT_OPTIONS: &[(&str, &[&str])] = &[
    ("consistency", &["Consistency"]),
    ("create_mountpoint", &["BindOptions", "CreateMountpoint"]),
    ("labels", &["VolumeOptions", "Labels"]),
    ("no_copy", &["VolumeOptions", "NoCopy"]),
    ("non_recursive", &["BindOptions", "NonRecursive"]),
    ("propagation", &["BindOptions", "Propagation"]),
    ("read_only", &["ReadOnly"]),
    ("read_only_force_recursive", &["BindOptions", "ReadOnlyForceRecursive"]),
    ("read_only_non_recursive", &["BindOptions", "ReadOnlyNonRecursive"]),
    ("source", &["Source"]),
    ("subpath", &["VolumeOptions", "Subpath"]),
    ("target", &["Target"]),
    ("tmpfs_mode", &["TmpfsOptions", "Mode"]),
    ("tmpfs_options", &["TmpfsOptions", "Options"]),
    ("tmpfs_size", &["TmpfsOptions", "SizeBytes"]),
    ("type", &["Type"]),
    ("volume_driver", &["VolumeOptions", "DriverConfig", "Name"]),
    ("volume_options", &["VolumeOptions", "DriverConfig", "Options"]),
];

/// Converts an item of the argument `mounts`, such as `{source: /data, target: /data, type: bind}`,
/// to an item of the API field `Mounts`.
pub fn mount_object(mount: &Value) -> Result<Value> {
    let text = |name: &str| mount.get(name).map(text_of).unwrap_or_default();
    if text("target").is_empty() {
        return Err(ModuleError::new("mounts: 'target' is missing"));
    }
    let mut fields = json!({ "Type": "volume", "ReadOnly": false });
    for (name, option_value) in mount.as_object().into_iter().flatten() {
        let option = MOUNT_OPTIONS.iter().find(|(known, _)| known == name);
        let unknown = || ModuleError::new(format!("mounts: there is no option '{name}'"));
        let (_, path) = option.ok_or_else(unknown)?;
        // As in Ansible, `volume_options` has no effect without `volume_driver`.
        let is_ignored = name == "volume_options" && text("volume_driver").is_empty();
        if text(name).is_empty() || is_ignored {
            continue;
        }
        let value: Value = match name.as_str() {
            "labels" | "volume_options" => {
                with_text_values(option_value.as_object().cloned().unwrap_or_default()).into()
            }
            "tmpfs_mode" => {
                let mode = u32::from_str_radix(&text(name), 8);
                let bad = |_| ModuleError::new(format!("mounts: '{name}' is not an octal number"));
                mode.map_err(bad)?.into()
            }
            // For example, `[{uid: '1000'}, {noexec: null}]`
            "tmpfs_options" => {
                let maps =
                    option_value.as_array().into_iter().flatten().filter_map(Value::as_object);
                let words = |(name, value): (&String, &Value)| match value {
                    Value::Null => json!([name]),
                    value => json!([name, text_of(value)]),
                };
                maps.flatten().map(words).collect()
            }
            "tmpfs_size" => parse_size(&text(name))?.into(),
            "consistency" | "propagation" | "source" | "subpath" | "target" | "type"
            | "volume_driver" => text(name).into(),
            _ => crate::to_bool(option_value).unwrap_or(false).into(),
        };
        let is_image = name == "subpath" && text("type") == "image";
        let path: &[&str] = if is_image { &["ImageOptions", "Subpath"] } else { path };
        *path.iter().fold(&mut fields, |field, name| &mut field[*name]) = value;
    }
    Ok(fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_and_sizes_are_parsed() {
        let bind = |text| port_bindings(text, "0.0.0.0").unwrap();
        let any = json!({ "HostIp": "0.0.0.0", "HostPort": "8080" });
        assert_eq!(bind("8080:80"), [("80/tcp".to_owned(), any)]);
        assert_eq!(bind("53:53/udp")[0].0, "53/udp");
        let second = json!({ "HostIp": "127.0.0.1", "HostPort": "2" });
        assert_eq!(bind("127.0.0.1:1-2:3-4")[1].1, second);
        assert_eq!(bind("[::1]:8080:80")[0].1, json!({ "HostIp": "::1", "HostPort": "8080" }));
        assert_eq!(bind("80")[0].1["HostPort"], "");
        for wrong in ["1-2:3", "x", "9-8"] {
            assert!(port_bindings(wrong, "").is_err(), "{wrong}");
        }
        assert_eq!(parse_size("512m").unwrap(), 512 << 20);
        assert_eq!(parse_size("1GiB").unwrap(), 1 << 30);
        assert_eq!(parse_size("100").unwrap(), 100);
        assert!(["much", "1gbb", "1kk"].iter().all(|text| parse_size(text).is_err()));
    }

    #[test]
    fn mounts_have_all_options_of_the_task() {
        let mount = |options: Value| mount_object(&options).map_err(|error| error.to_string());
        let labels = json!({ "use": "site" });
        let volume = json!({ "target": "/a", "source": "a", "no_copy": true, "labels": labels });
        let expected = json!({
            "Type": "volume", "ReadOnly": false, "Target": "/a", "Source": "a",
            "VolumeOptions": { "NoCopy": true, "Labels": labels },
        });
        assert_eq!(mount(volume), Ok(expected));
        let tmpfs = json!({
            "target": "/a", "type": "tmpfs", "tmpfs_mode": "1770", "tmpfs_size": "1k", "source": null,
            "tmpfs_options": [{ "uid": "7" }, { "noexec": null }],
        });
        let options = &mount(tmpfs).unwrap()["TmpfsOptions"];
        let expected =
            json!({ "Mode": 0o1770, "SizeBytes": 1024, "Options": [["uid", "7"], ["noexec"]] });
        assert_eq!(*options, expected);
        let driver =
            json!({ "target": "/a", "volume_driver": "nfs", "volume_options": { "a": 1 } });
        let expected = json!({ "DriverConfig": { "Name": "nfs", "Options": { "a": "1" } } });
        assert_eq!(mount(driver).unwrap()["VolumeOptions"], expected);
        for wrong in [
            json!({ "source": "a" }),
            json!({ "target": "/a", "readonly": true }),
            json!({ "target": "/a", "tmpfs_mode": "0888" }),
        ] {
            assert!(mount(wrong.clone()).is_err(), "{wrong}");
        }
    }

    #[test]
    fn values_are_compared_as_the_engine_stores_them() {
        let check =
            |wanted: Value, existing: Value, compare| matches_wanted(&wanted, &existing, compare);
        assert!(check(json!([]), Value::Null, Compare::Same));
        assert!(!check(json!(["a"]), json!(["a", "b"]), Compare::Same));
        assert!(check(json!(["a"]), json!(["a", "b"]), Compare::Contains));
        assert!(check(json!({ "a": "1", "b": 0 }), json!({ "a": "1", "c": "" }), Compare::Same));
        assert!(!check(json!({ "a": "1" }), json!({ "a": "2" }), Compare::Contains));
        assert!(check(json!("a"), json!("b"), Compare::Ignored));
        assert!(!has_extra(&json!(["A=1"]), &json!(["PATH=/bin"]), &json!(["A=1", "PATH=/bin"])));
        assert!(has_extra(&json!(["A=1"]), &Value::Null, &json!(["A=1", "B=2"])));
    }
}
