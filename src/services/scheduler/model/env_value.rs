use super::Problems;
use super::read::Object;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

/// The value of an environment variable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum EnvValue {
    Text(String),
    /// The name of one of the app's secrets.
    Secret {
        secret: String,
    },
}

impl EnvValue {
    /// The text; `None` for a secret.
    pub fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Secret { .. } => None,
        }
    }

    /// Reads the variables in the field `name`. Numbers and booleans are converted to text.
    pub(super) fn read_all(
        object: &Object<'_>,
        name: &str,
        problems: &mut Problems,
    ) -> Option<BTreeMap<String, Self>> {
        let env = object.object(name, problems)?;
        let mut values = BTreeMap::new();
        for name in env.names() {
            let value = if env.get(name).is_some_and(Value::is_object) {
                let reference = env.object(name, problems);
                let secret = reference.and_then(|object| object.required("secret", problems));
                secret.map(|secret| Self::Secret { secret })
            } else {
                env.text(name, problems).map(Self::Text)
            };
            values.extend(value.map(|value| (name.to_owned(), value)));
        }
        Some(values)
    }
}

/// The name of a stored secret, or of a file in the schedulers' folder for secrets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretSource {
    pub source: String,
}

impl SecretSource {
    /// Maximum size of a secret, in bytes.
    pub const MAX_BYTES: usize = 256 * 1024;

    /// The path relative to the folder for secrets; `None` if it would be outside of that folder.
    pub fn relative_path(&self) -> Option<PathBuf> {
        let path = Path::new(self.source.trim_start_matches('/'));
        let inside = path.components().all(|part| matches!(part, Component::Normal(_)));
        (inside && !self.source.contains('\0') && path.file_name().is_some())
            .then(|| path.to_owned())
    }

    /// The name among all secrets of the cluster.
    pub fn name(&self) -> String {
        Vec::from_iter(self.source.split('/').filter(|part| !matches!(*part, "" | "."))).join("/")
    }

    /// Reads the field `secrets`.
    pub(super) fn read_all(
        object: &Object<'_>,
        problems: &mut Problems,
    ) -> Option<BTreeMap<String, Self>> {
        let secrets = object.object("secrets", problems)?;
        let mut sources = BTreeMap::new();
        for name in secrets.names() {
            let Some(secret) = secrets.object(name, problems) else { continue };
            let Some(source) = secret.required("source", problems) else { continue };
            let source = Self { source };
            if source.relative_path().is_none() {
                let message = "must be the path of a file below the schedulers' folder of secrets";
                problems.add(&secret.path("source"), message);
            }
            sources.insert(name.to_owned(), source);
        }
        Some(sources)
    }
}
