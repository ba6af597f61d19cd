//! The installed version of ansible-core, and those that the tests run: see `tests/oracles/ansible.sh`.

use super::Python;
use crate::Dialect;
use serde_json::{Value, json};

const OLDEST: (u32, u32) = (2, 14);
const NEWEST: (u32, u32) = (2, 22);
const FIRST_WITH_TYPED_TEMPLATES: (u32, u32) = (2, 19);
/// The version that playbooks see on a machine without a matching ansible-core.
const DEFAULT: &str = "2.19.3";

impl Python {
    /// The variable `ansible_version`. This starts Python. Playbooks check it to refuse templates with another meaning, so
    /// only the legacy dialect reports a version whose templates return text.
    pub(crate) fn ansible_version(&self, dialect: Dialect) -> Value {
        let oldest = if dialect == Dialect::Legacy { OLDEST } else { FIRST_WITH_TYPED_TEMPLATES };
        let reply: Value = self.lock().call("describe", json!({})).unwrap_or_default();
        let installed = reply["version"].as_str().filter(|text| release(text) >= Some(oldest));
        version_variable(installed.unwrap_or(DEFAULT))
    }

    /// A warning if an untested version is in use. This does not start Python.
    pub(crate) fn version_warning(&self) -> Option<String> {
        let mut state = self.lock();
        state.process.as_ref()?;
        let reply: Value = state.call("describe", json!({})).ok()?;
        warning(reply["version"].as_str()?)
    }
}

/// The value of `ansible_version` until a template reads it, which avoids starting Python.
pub fn default_ansible_version() -> Value {
    version_variable(DEFAULT)
}

/// As in Ansible, a part such as `0rc1` stays a text.
fn version_variable(version: &str) -> Value {
    let part = |index| {
        let text = version.split('.').nth(index).unwrap_or("0");
        text.parse::<u32>().map_or_else(|_| json!(text), Value::from)
    };
    json!({ "full": version, "major": part(0), "minor": part(1), "revision": part(2), "string": version })
}

/// The major and minor version.
fn release(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.').map_while(|part| part.parse().ok());
    numbers.next().zip(numbers.next())
}

fn warning(version: &str) -> Option<String> {
    let is_tested = release(version).is_some_and(|it| (OLDEST..=NEWEST).contains(&it));
    let [oldest, newest] = [OLDEST, NEWEST].map(|(major, minor)| format!("{major}.{minor}"));
    (!is_tested).then(|| format!(
            "ansible-core {version} is untested, so its modules and plugins may fail or show secrets; \
             install a version from {oldest} to {newest}"
))
}

#[cfg(test)]
mod tests {
    use super::warning;

    #[test]
    fn untested_versions_are_named() {
        assert_eq!((warning("2.14.0"), warning("2.22.9rc1")), (None, None));
        for version in ["2.9.27", "2.23.0.dev0", "3.0.0"] {
            assert!(warning(version).unwrap().contains(&format!("{version} is untested")));
        }
    }
}
