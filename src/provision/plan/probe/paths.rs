//! Reads the states of files and folders from the output of the probe script.

use super::content::Encoding;
use super::records::Record;
use crate::{FileKind, PathState, PlanError};
use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;

/// The script prints each path once. Later lines refer to paths by index, since no tool prints all
/// file names unambiguously.
#[derive(Default)]
pub struct Paths {
    names: Vec<PathBuf>,
    states: BTreeMap<usize, PathState>,
    /// Indexes of the paths whose `stat` lines come next.
    existing: VecDeque<usize>,
    /// Indexes of the paths whose `sha` lines come next.
    hashed: VecDeque<usize>,
    /// The last line that was read, for errors.
    line: usize,
}

/// States of paths, and public certificates in PEM format, both by path.
type PathsAndCertificates = (BTreeMap<PathBuf, PathState>, BTreeMap<PathBuf, String>);

impl Paths {
    pub fn read(&mut self, record: &Record<'_>, encoding: Encoding) -> Result<(), PlanError> {
        self.line = record.line;
        match record.kind {
            "path" => self.names.push(decode_path(record)?),
            "existing" => self.existing = record.indexes()?.into(),
            "hashed" => self.hashed = record.indexes()?.into(),
            "stat" => self.read_stat(record)?,
            "sha" => self.read_hash(record)?,
            "link" => self.state_of(record)?.target = Some(encoding.target(record)?.into()),
            // The only other kind is `text`.
            _ => self.state_of(record)?.text = encoding.text(record)?,
        }
        Ok(())
    }

    pub fn finish(self) -> Result<PathsAndCertificates, PlanError> {
        if !self.existing.is_empty() || !self.hashed.is_empty() {
            let cause =
                "a file was removed while the script read it; run the command again".to_owned();
            return Err(PlanError::Probe { line: self.line, cause });
        }
        let mut paths = BTreeMap::new();
        let mut certificates = BTreeMap::new();
        for (id, state) in self.states {
            let Some(path) = self.names.get(id) else { continue };
            let pem = state.text.clone().filter(|text| is_certificate(text));
            certificates.extend(pem.map(|pem| (path.clone(), pem)));
            paths.insert(path.clone(), state);
        }
        Ok((paths, certificates))
    }

    fn read_stat(&mut self, record: &Record<'_>) -> Result<(), PlanError> {
        let id = self
            .existing
            .pop_front()
            .ok_or_else(|| record.error("there is no path for this line"))?;
        let (mode, uid, gid, user, group) = stat_fields(record.rest)
            .ok_or_else(|| record.error("expected mode, user and group ids and names"))?;
        let bits = u32::from_str_radix(mode, 16).map_err(|e| record.error(e.to_string()))?;
        // `stat` prints UNKNOWN for an id without a name.
        let name = |name: &str, number: &str| {
            if name == "UNKNOWN" { number.to_owned() } else { name.to_owned() }
        };
        let state = PathState {
            kind: FileKind::from_mode(bits),
            user: name(user, uid),
            group: name(group, gid),
            mode: bits & 0o7777,
            sha256: None,
            target: None,
            text: None,
        };
        self.states.insert(id, state);
        Ok(())
    }

    fn read_hash(&mut self, record: &Record<'_>) -> Result<(), PlanError> {
        let id = self
            .hashed
            .pop_front()
            .ok_or_else(|| record.error("there is no file for this hash"))?;
        // `sha256sum` prints a backslash first if it has escaped the file's name.
        let digits = record.rest.trim_start_matches('\\').get(..64);
        let is_hash = |d: &&str| d.bytes().all(|c| c.is_ascii_hexdigit());
        let hash = digits.filter(is_hash).ok_or_else(|| record.error("expected a hash"))?;
        let state = self
            .states
            .get_mut(&id)
            .ok_or_else(|| record.error("there is no path with this index"))?;
        state.sha256 = Some(hash.to_owned());
        Ok(())
    }

    fn state_of(&mut self, record: &Record<'_>) -> Result<&mut PathState, PlanError> {
        let id = record.indexes()?.first().copied();
        let state = id.and_then(|id| self.states.get_mut(&id));
        state.ok_or_else(|| record.error("there is no path with this index"))
    }
}

impl FileKind {
    /// Converts the file type bits of `st_mode`.
    pub fn from_mode(mode: u32) -> Self {
        match mode & 0o170_000 {
            0o100_000 => Self::File,
            0o040_000 => Self::Directory,
            0o120_000 => Self::Link,
            _ => Self::Other,
        }
    }
}

/// Splits `MODE UID GID USER:GROUP`. The names may contain spaces, for example `domain users`.
fn stat_fields(text: &str) -> Option<(&str, &str, &str, &str, &str)> {
    let mut fields = text.splitn(4, ' ');
    let (mode, uid, gid) = (fields.next()?, fields.next()?, fields.next()?);
    let (user, group) = fields.next()?.split_once(':')?;
    Some((mode, uid, gid, user, group))
}

/// Decodes a hex-encoded path.
fn decode_path(record: &Record<'_>) -> Result<PathBuf, PlanError> {
    let bytes = hex::decode(record.rest).map_err(|e| record.error(e.to_string()))?;
    let path = String::from_utf8(bytes).map_err(|e| record.error(e.to_string()))?;
    Ok(path.into())
}

fn is_certificate(text: &str) -> bool {
    text.trim_start().starts_with("-----BEGIN CERTIFICATE-----")
}
