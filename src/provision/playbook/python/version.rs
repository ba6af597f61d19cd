//! The versions of ansible-core that the tests run: see `tests/oracles/ansible.sh`.

use super::Python;
use serde_json::{Value, json};

const OLDEST: (u32, u32) = (2, 14);
const NEWEST: (u32, u32) = (2, 22);

impl Python {
    /// A warning if an untested version is in use. This does not start Python.
    pub(crate) fn version_warning(&self) -> Option<String> {
        let mut state = self.lock();
        state.process.as_ref()?;
        let reply: Value = state.call("describe", json!({})).ok()?;
        warning(reply["version"].as_str()?)
    }
}

fn warning(version: &str) -> Option<String> {
    let mut numbers = version.split('.').map_while(|part| part.parse::<u32>().ok());
    let is_tested =
        numbers.next().zip(numbers.next()).is_some_and(|it| (OLDEST..=NEWEST).contains(&it));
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
