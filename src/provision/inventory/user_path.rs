//! Paths in settings, which can begin with `~` and contain environment variables.

use std::path::{Path, PathBuf};

/// Expands `~` and environment variables in a path, and resolves it relative to `folder`.
pub(crate) fn resolved(path: &str, folder: &Path) -> PathBuf {
    let path = expand_env_vars(path);
    let path = match (path.strip_prefix("~/"), std::env::var_os("HOME")) {
        (Some(rest), Some(home)) => Path::new(&home).join(rest),
        _ => folder.join(path),
    };
    // Removes interior `.` components.
    path.components().collect()
}

/// Expands the environment variables `$NAME` and `${NAME}`. Unset variables are left unexpanded.
pub fn expand_env_vars(text: &str) -> String {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let mut parts = text.split('$');
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = match part.strip_prefix('{').and_then(|part| part.split_once('}')) {
            Some(found) => found,
            None => part.split_at(part.find(|c| !is_word(c)).unwrap_or(part.len())),
        };
        match std::env::var(name) {
            Ok(value) if !name.is_empty() => expanded.extend([value.as_str(), rest]),
            _ => expanded.extend(["$", part]),
        }
    }
    expanded
}

#[cfg(test)]
mod tests {
    use super::resolved;
    use std::path::{Path, PathBuf};

    #[test]
    fn variables_and_tilde_are_expanded() {
        let home = PathBuf::from(std::env::var("HOME").unwrap());
        let key = home.join(".ssh/id");
        for path in ["$HOME/.ssh/id", "${HOME}/.ssh/./id", "~/.ssh/id"] {
            assert_eq!(resolved(path, Path::new("/srv")), key, "{path}");
        }
        assert_eq!(
            resolved("./$mesoform_unset/a$", Path::new("/srv")),
            Path::new("/srv/$mesoform_unset/a$")
        );
    }
}
