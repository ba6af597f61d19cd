//! The values of secrets, which are read when a task is launched: from encrypted records, or else from files on the
//! schedulers' hosts. No value is in a log or a response.

mod keys;

use crate::core::{SecretChange, SecretRecords};
use crate::model::{AppDefinition, EnvValue, PreviousValue, SecretRecord, SecretSource};
use keys::KeyRing;
use mesoform_settings::StoreSettings;
use std::fs::File;
use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

/// The number of values that [`Secrets::remember`] keeps.
const MAX_RECENT: usize = 100;

#[derive(Debug, Clone)]
pub struct Secrets {
    /// The folder with the files.
    dir: PathBuf,
    keys: KeyRing,
    recent: Arc<Mutex<Vec<SecretRecord>>>,
}

/// The secrets of one app.
#[derive(Debug, Clone, Copy)]
pub struct AppSecrets<'a> {
    secrets: &'a Secrets,
    records: &'a SecretRecords,
    app: &'a AppDefinition,
}

impl Secrets {
    pub fn new(dir: PathBuf) -> Self {
        Self { dir, keys: KeyRing::default(), recent: Arc::default() }
    }

    pub fn with_keys(self, store: Option<&StoreSettings>) -> Self {
        Self { keys: store.map(KeyRing::of).unwrap_or_default(), ..self }
    }

    pub fn of<'a>(&'a self, app: &'a AppDefinition, records: &'a SecretRecords) -> AppSecrets<'a> {
        AppSecrets { secrets: self, records, app }
    }

    /// # Errors
    /// A message for users.
    pub fn read(&self, source: &SecretSource, records: &SecretRecords) -> Result<Vec<u8>, String> {
        match records
            .get(source.name().as_str())
            .and_then(|record| Some((record, record.sealed.as_ref()?)))
        {
            Some((record, sealed)) => self.keys.get(&record.key)?.open(&record.name, sealed),
            None => self.read_file(source),
        }
    }

    /// The value before the current one, if it is kept and can be decrypted.
    pub fn previous(&self, record: &SecretRecord) -> Option<Vec<u8>> {
        self.keys.get(&record.key).ok()?.open(&record.name, &record.previous.as_ref()?.sealed).ok()
    }

    pub fn has_old_key(&self, record: &SecretRecord) -> bool {
        record.sealed.is_some() && self.keys.current().is_ok_and(|key| key.id != record.key)
    }

    /// Keeps a copy of the current key, with which a later key can replace it.
    pub fn has_key(&self) -> bool {
        self.keys.current().is_ok()
    }

    /// What makes the record of `name` describe `value`, with the current key; `None` if it does.
    /// # Errors
    /// This scheduler has no key.
    pub fn change(
        &self,
        name: &str,
        value: &[u8],
        is_stored: bool,
        records: &SecretRecords,
    ) -> Result<Option<SecretChange>, String> {
        let (key, before) = (self.keys.current()?, records.get(name).cloned());
        let has_new_value = match &before {
            Some(before) => self
                .keys
                .get(&before.key)
                .map_or(is_stored, |old| old.fingerprint(name, value) != before.fingerprint),
            None => is_stored,
        };
        if !has_new_value
            && before
                .as_ref()
                .is_some_and(|it| it.key == key.id && it.sealed.is_some() == is_stored)
        {
            return Ok(None);
        }
        let (fingerprint, sealed) =
            (key.fingerprint(name, value), is_stored.then(|| key.seal(name, value)).transpose()?);
        let mut after = SecretRecord {
            name: name.to_owned(),
            key: key.id.clone(),
            sealed,
            fingerprint,
            ..SecretRecord::default()
        };
        if let Some(before) = before.as_ref().filter(|_| is_stored) {
            let (previous, previous_at) =
                (self.previous(before), before.previous.as_ref().and_then(|it| it.changed_at));
            let is_return = has_new_value && previous.as_deref() == Some(value);
            after.earlier_period = match is_return {
                true => {
                    Some(previous_at.unwrap_or_default()..before.changed_at.unwrap_or_default())
                }
                false => before.earlier_period.clone().filter(|_| !has_new_value),
            };
            let (kept, changed_at) = match has_new_value {
                true => (
                    self.read(&SecretSource { source: name.to_owned() }, records).ok(),
                    before.changed_at,
                ),
                false => (previous, previous_at),
            };
            let sealed = kept.map(|kept| key.seal(name, &kept)).transpose()?;
            after.previous = sealed.map(|sealed| PreviousValue { sealed, changed_at });
        }
        let replaced = before.as_ref().and_then(|it| it.before_release.as_deref());
        if let Some(replaced) = replaced.filter(|_| !has_new_value) {
            after.before_release = Some(Box::new(self.with_current_key(replaced)));
        }
        Ok(Some(SecretChange { before, after, has_new_value }))
    }

    /// `record` itself, if its value cannot be read.
    fn with_current_key(&self, record: &SecretRecord) -> SecretRecord {
        let records =
            SecretRecords::from_iter([(record.name.as_str().into(), record.clone().into())]);
        match self.updates([record.name.clone()].into_iter(), &records).pop() {
            Some(change) => SecretRecord { changed_at: record.changed_at, ..change.after },
            None => record.clone(),
        }
    }

    /// Notes the values of an accepted release. An undo deletes them, but the output of its tasks may still show them.
    pub fn remember(&self, records: impl Iterator<Item = SecretRecord>) {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        recent.extend(records);
        let excess = recent.len().saturating_sub(MAX_RECENT);
        recent.drain(..excess);
    }

    /// The values of `name` that a task may have had: the current, the previous and the remembered ones.
    pub fn known_values(&self, name: &str, records: &SecretRecords) -> Vec<Vec<u8>> {
        let recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        let remembered = recent.iter().filter(|it| it.name == name).filter_map(|record| {
            self.keys.get(&record.key).ok()?.open(name, record.sealed.as_ref()?).ok()
        });
        let current = self.read(&SecretSource { source: name.to_owned() }, records);
        let previous = records.get(name).and_then(|record| self.previous(record));
        remembered.chain(current).chain(previous).collect()
    }

    /// The changes that note new values in files, and encrypt stored values with the current key.
    pub fn updates(
        &self,
        names: impl Iterator<Item = String>,
        records: &SecretRecords,
    ) -> Vec<SecretChange> {
        let Ok(key) = self.keys.current() else { return Vec::new() };
        let update = |source: SecretSource| {
            let stored =
                records.get(source.source.as_str()).filter(|record| record.sealed.is_some());
            let value = stored
                .is_none_or(|it| it.key != key.id)
                .then(|| self.read(&source, records))?
                .ok()?;
            self.change(&source.source, &value, stored.is_some(), records).ok()?
        };
        names.filter_map(|source| update(SecretSource { source })).collect()
    }

    fn read_file(&self, source: &SecretSource) -> Result<Vec<u8>, String> {
        let relative = source.relative_path().ok_or("its source is not a file path")?;
        let path = self.dir.join(relative);
        let failed = |cause: io::Error| {
            let path = path.display();
            match cause.kind() {
                io::ErrorKind::NotFound => format!(
                    "{name} is not set; run `mesoform secret set {name}`, or add it to the folder of mesoform_secrets and run `mesoform up`",
                    name = source.name()
                ),
                _ => {
                    format!("{path}: {cause}; each scheduler needs this file, readable by its user")
                }
            }
        };
        // Check the file type before opening the file, since opening a pipe waits until another
        // process writes to it.
        if !std::fs::metadata(&path).map_err(failed)?.is_file() {
            return Err(format!("{} is not a regular file", path.display()));
        }
        let file = File::open(&path).map_err(failed)?;
        let mut bytes = Vec::new();
        let limit = SecretSource::MAX_BYTES;
        file.take(limit as u64 + 1).read_to_end(&mut bytes).map_err(failed)?;
        if bytes.len() > limit {
            return Err(format!("{} has more than {limit} bytes", path.display()));
        }
        Ok(bytes)
    }
}

impl AppSecrets<'_> {
    /// The value of the app's secret `name`.
    /// # Errors
    /// A message for users with the cause.
    pub fn bytes(&self, name: &str) -> Result<Vec<u8>, String> {
        let source = self.app.secrets.get(name);
        let source = source.ok_or_else(|| format!("the secret '{name}' is not defined"))?;
        self.secrets
            .read(source, self.records)
            .map_err(|cause| format!("the secret '{name}': {cause}"))
    }

    /// The value of a variable.
    /// # Errors
    /// As for [`AppSecrets::text`].
    pub fn value(&self, value: &EnvValue) -> Result<String, String> {
        match value {
            EnvValue::Text(text) => Ok(text.clone()),
            EnvValue::Secret { secret } => self.text(secret),
        }
    }

    /// The value as text, without the trailing newline that editors add.
    /// # Errors
    /// As for [`AppSecrets::bytes`], or the value is not valid text.
    pub fn text(&self, name: &str) -> Result<String, String> {
        let text = String::from_utf8(self.bytes(name)?).ok().filter(|text| !text.contains('\0'));
        let text = text.ok_or_else(|| {
            format!("the secret '{name}' is not valid UTF-8, or contains a zero character")
        })?;
        Ok(text.strip_suffix('\n').unwrap_or(&text).to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_outlast_a_new_key_and_only_new_ones_count_as_changes() {
        let dir = tempfile::tempdir().unwrap();
        let store = StoreSettings {
            dir: dir.path().into(),
            limit_mib: 0,
            peers: Vec::new(),
            secrets_key: dir.path().join("key"),
        };
        let (secrets, mut records) =
            (Secrets::new(dir.path().into()).with_keys(Some(&store)), SecretRecords::default());
        let read = |name: &str, records: &SecretRecords| {
            secrets.read(&SecretSource { source: name.into() }, records)
        };
        let update = |records: &mut SecretRecords| {
            let changes = secrets.updates(["db", "file"].map(String::from).into_iter(), records);
            changes.iter().for_each(|it| {
                drop(records.insert(it.after.name.as_str().into(), Arc::new(it.after.clone())))
            });
            Vec::from_iter(
                changes.iter().map(|it| format!("{} {}", it.after.name, it.has_new_value)),
            )
        };
        assert!(
            secrets.change("db", b"hunter2", true, &records).unwrap_err().contains("has no key")
        );
        std::fs::write(&store.secrets_key, "first").unwrap();
        let record = secrets.change("db", b"hunter2", true, &records).unwrap().unwrap().after;
        records.insert(
            "other".into(),
            Arc::new(SecretRecord { name: "other".into(), ..record.clone() }),
        );
        records.insert("db".into(), Arc::new(record));
        assert_eq!(secrets.change("db", b"hunter2", true, &records), Ok(None));
        assert!(read("other", &records).unwrap_err().contains("damaged"));

        for (content, changes) in
            [("1", vec!["file false"]), ("1", vec![]), ("2", vec!["file true"])]
        {
            std::fs::write(dir.path().join("file"), content).unwrap();
            assert_eq!(update(&mut records), changes);
        }
        std::fs::write(&store.secrets_key, "second").unwrap();
        assert_eq!(update(&mut records), ["db false", "file false"]);
        std::fs::remove_dir_all(dir.path().join("keys")).unwrap();
        assert_eq!(read("/db", &records).unwrap(), b"hunter2");

        let typo = secrets.change("db", b"typo", true, &records).unwrap().unwrap().after;
        records.insert("db".into(), Arc::new(typo));
        std::fs::write(&store.secrets_key, "third").unwrap();
        update(&mut records);
        std::fs::remove_dir_all(dir.path().join("keys")).unwrap();
        assert_eq!(secrets.previous(records.get("db").unwrap()).unwrap(), b"hunter2");
    }
}
