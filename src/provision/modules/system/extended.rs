//! Reads and sets SELinux contexts and `chattr` flags by running the host's programs.

use super::{Command, FileState, System};
use crate::ModuleError;
use crate::error::Result;
use std::path::Path;

/// The parts of a file's SELinux context that a task sets. `None` keeps the current value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Context {
    pub user: Option<String>,
    pub role: Option<String>,
    pub kind: Option<String>,
    pub level: Option<String>,
}

/// Placeholder for the default from the host's SELinux policy.
const FROM_POLICY: &str = "_default";

/// Flags that describe how the file system stores a file. `chattr` cannot change them.
const READ_ONLY_FLAGS: &str = "BEINVZeh";

impl Context {
    fn parts(&self) -> [Option<&str>; 4] {
        [&self.user, &self.role, &self.kind, &self.level].map(Option::as_deref)
    }

    fn is_empty(&self) -> bool {
        self.parts().iter().all(Option::is_none)
    }

    /// The context `user:role:type:level` after the task. `policy` is the policy's default context
    /// for the path.
    fn applied(&self, current: &str, policy: &str) -> String {
        let defaults = policy.splitn(4, ':').chain(std::iter::repeat(""));
        let parts = current.splitn(4, ':').zip(self.parts()).zip(defaults);
        let part = |((current, wanted), default): ((&str, Option<&str>), &str)| match wanted {
            Some(FROM_POLICY) if !default.is_empty() => default.to_owned(),
            Some(FROM_POLICY) | None => current.to_owned(),
            Some(wanted) => wanted.to_owned(),
        };
        parts.map(part).collect::<Vec<_>>().join(":")
    }
}

impl System {
    /// Sets parts of a file's SELinux context. Returns whether the context has changed. As in
    /// Ansible, does nothing on hosts without SELinux.
    pub(super) fn set_context(
        &self,
        path: &Path,
        file: &FileState,
        context: &Context,
    ) -> Result<bool> {
        if !self.has_selinux || context.is_empty() || file.is_predicted {
            return Ok(false);
        }
        let Some(current) = self.context(path)? else { return Ok(false) };
        let policy = match context.parts().contains(&Some(FROM_POLICY)) {
            true => self.first_word(&Command::new("matchpathcon").args(["-n"]), path)?,
            false => None,
        };
        let wanted = context.applied(&current, &policy.unwrap_or_default());
        if wanted != current {
            self.run_change(&Command::new("chcon").args([
                "-h",
                &wanted,
                &path.display().to_string(),
            ]))?;
        }
        Ok(wanted != current)
    }

    /// The SELinux context of a file. `None` without SELinux, or if the file system has no contexts.
    ///
    /// # Errors
    /// The program `stat` is not installed, or exceeds the time limit.
    pub fn context(&self, path: &Path) -> Result<Option<String>> {
        if !self.has_selinux {
            return Ok(None);
        }
        let word = self.first_word(&Command::new("stat").args(["-c", "%C"]), path)?;
        Ok(word.filter(|context| context.contains(':')))
    }

    /// Sets the context of a file that was just written: to `old`, the context of the file that it
    /// replaces, or else to the policy's default.
    pub(super) fn restore_context(&self, path: &Path, old: Option<&str>) {
        if !self.has_selinux {
            return;
        }
        let path_text = path.display().to_string();
        let command = match old {
            Some(old) => Command::new("chcon").args([old, &path_text]),
            None => Command::new("restorecon").args([&path_text]),
        };
        // Errors are ignored, since some file systems have no contexts.
        drop(self.run(&command));
    }

    /// Sets flags such as `+i`. Returns whether they have changed.
    pub(super) fn set_flags(&self, path: &Path, file: &FileState, wanted: &str) -> Result<bool> {
        let current = match file.is_predicted {
            true => String::new(),
            false => {
                self.first_word(&Command::new("lsattr").args(["-d"]), path)?.ok_or_else(|| {
                    ModuleError::new(format!("lsattr cannot read the flags of {}", path.display()))
                })?
            }
        };
        let options = flag_options(&current, wanted);
        if !options.is_empty() {
            let path_text = path.display().to_string();
            self.run_change(&Command::new("chattr").args(&options).args([&path_text]))?;
        }
        Ok(!options.is_empty())
    }

    /// The first word that a program prints about a path. `None` if it fails.
    fn first_word(&self, command: &Command, path: &Path) -> Result<Option<String>> {
        let output = self.query(&command.clone().args([&path.display().to_string()]))?;
        let text = output.text();
        let word = text.split_whitespace().next().map(str::to_owned);
        Ok(word.filter(|_| output.is_success()))
    }
}

/// The options with which `chattr` changes the current flags. `wanted` has the flags to add (`+i`),
/// the flags to remove (`-i`), or all flags that the file should have (`i`).
fn flag_options(current: &str, wanted: &str) -> Vec<String> {
    let (operator, letters) = match wanted.chars().next() {
        Some(operator @ ('+' | '-' | '=')) => (operator, &wanted[1..]),
        _ => ('=', wanted),
    };
    let added = letters.chars().filter(|flag| operator != '-' && !current.contains(*flag));
    let removed = current.chars().filter(|flag| match operator {
        '-' => *flag != '-' && letters.contains(*flag),
        '=' => *flag != '-' && !letters.contains(*flag) && !READ_ONLY_FLAGS.contains(*flag),
        _ => false,
    });
    let option = |sign: char, flags: String| (!flags.is_empty()).then(|| format!("{sign}{flags}"));
    option('+', added.collect()).into_iter().chain(option('-', removed.collect())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_context_keeps_the_parts_that_a_task_does_not_set() {
        let kind = |name: &str| Context { kind: Some(name.to_owned()), ..Context::default() };
        let current = "system_u:object_r:etc_t:s0:c1,c2";
        assert_eq!(kind("httpd_t").applied(current, ""), "system_u:object_r:httpd_t:s0:c1,c2");
        let policy = "system_u:object_r:shadow_t:s0";
        assert_eq!(
            kind("_default").applied(current, policy),
            "system_u:object_r:shadow_t:s0:c1,c2"
        );
        assert_eq!(kind("_default").applied("u:r:t", ""), "u:r:t");
    }

    #[test]
    fn flags_change_only_where_they_differ() {
        for (current, wanted, options) in [
            ("--------------e-------", "+i", vec!["+i"]),
            ("----i---------e-------", "+i", vec![]),
            ("----i---------e-------", "-i", vec!["-i"]),
            ("----ia--------e-------", "i", vec!["-a"]),
            ("-----a--------e-------", "=i", vec!["+i", "-a"]),
            ("--------------e-------", "-i", vec![]),
        ] {
            assert_eq!(flag_options(current, wanted), options, "{current} {wanted}");
        }
    }
}
