use super::find::Glob;
use crate::error::Result;
use crate::system::Attributes;
use crate::{Argument, Arguments, Diff, Module, ModuleError, Outcome, System};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mesoform_value::text::to_bytes;
use ring::hmac;
use ring::rand::{SecureRandom as _, SystemRandom};

/// Adds or removes the keys of a host in a `known_hosts` file of SSH.
pub struct KnownHosts;

impl Module for KnownHosts {
    fn names(&self) -> &'static [&'static str] {
        &["known_hosts"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").aliases(&["host"]).required(),
            Argument::text("key"),
            Argument::path("path").default("~/.ssh/known_hosts"),
            Argument::flag("hash_host"),
            Argument::text("state").default("present").one_of(&["absent", "present"]),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let host = arguments.value("name").to_lowercase();
        if host.contains(',') {
            return Err(ModuleError::new("name must be one host; use a loop for several"));
        }
        let path = arguments.required_path("path")?;
        let key = arguments.text("key").filter(|key| !key.trim().is_empty());
        let is_present = arguments.value("state") == "present";
        if is_present && key.is_none() {
            return Err(ModuleError::new("No key specified when adding a host"));
        }
        // The argument `key` can be the whole output of `ssh-keyscan`, including comment lines.
        let text = key.clone().unwrap_or_default();
        let mut wanted = Vec::new();
        for line in text.lines().map(str::trim).filter(|l| !l.is_empty() && !l.starts_with('#')) {
            let entry = Entry::parse(line);
            let entry = entry.ok_or_else(|| ModuleError::new(format!("invalid key: {line}")))?;
            if !entry.is_for(&host) {
                let message = "Host parameter does not match hashed host field in supplied key";
                return Err(ModuleError::new(message));
            }
            let hosts = if arguments.flag("hash_host") { hashed_host(&host)? } else { entry.hosts };
            wanted.push(Entry { hosts, ..entry });
        }
        let old = system.read_text(&path)?.unwrap_or_default();
        let mut new = without_outdated_keys(&old, &host, &wanted, is_present);
        if is_present {
            for entry in &wanted {
                let exists =
                    |line| Entry::parse(line).is_some_and(|other| other.is_same(entry, &host));
                if !new.lines().any(exists) {
                    if !new.is_empty() && !new.ends_with('\n') {
                        new.push('\n');
                    }
                    let words =
                        [&entry.marker, &entry.hosts, &entry.kind, &entry.key, &entry.comment];
                    let words: Vec<&str> = words
                        .map(String::as_str)
                        .into_iter()
                        .filter(|word| !word.is_empty())
                        .collect();
                    new.push_str(&format!("{}\n", words.join(" ")));
                }
            }
        }
        let changed = new != old;
        if changed {
            system.write(&path, &to_bytes(&new), &Attributes::default())?;
        }
        let header = path.display().to_string();
        let diff =
            Diff { before: old, after: new, before_header: header.clone(), after_header: header };
        let outcome = Outcome::new(changed).with_single_diff(Some(diff));
        Ok(outcome
            .with("name", arguments.value("name"))
            .with("key", key)
            .with("path", path.display().to_string())
            .with("hash_host", arguments.flag("hash_host")))
    }
}

/// Removes the host's keys that a wanted key of the same type replaces. For `state: absent`, removes the keys of
/// the given types, or all of the host's keys if none are given.
fn without_outdated_keys(text: &str, host: &str, wanted: &[Entry], is_present: bool) -> String {
    let is_outdated = |line: &str| {
        let Some(existing) = Entry::parse(line.trim()).filter(|entry| entry.is_for(host)) else {
            return false;
        };
        // A host can have several authorities and revoked keys, which only their own lines remove.
        let has_kind = |entry: &Entry| entry.marker.is_empty() && entry.kind == existing.kind;
        let is_named = existing.marker.is_empty() && wanted.iter().any(has_kind);
        let is_same = wanted.iter().any(|entry| existing.is_same(entry, host));
        match is_present {
            true => is_named && !is_same,
            false => is_named || is_same || (wanted.is_empty() && existing.marker.is_empty()),
        }
    };
    text.split_inclusive('\n').filter(|line| !is_outdated(line)).collect()
}

/// A line of `known_hosts`: `@marker host,address type key comment`. The marker and the comment may be empty.
struct Entry {
    marker: String,
    hosts: String,
    kind: String,
    key: String,
    comment: String,
}

impl Entry {
    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split_whitespace().map(str::to_owned).peekable();
        let marker = words.next_if(|word| word.starts_with('@')).unwrap_or_default();
        let (hosts, kind, key) = (words.next()?, words.next()?, words.next()?);
        let comment = words.collect::<Vec<_>>().join(" ");
        (!hosts.starts_with('#')).then_some(Self { marker, hosts, kind, key, comment })
    }

    fn is_for(&self, host: &str) -> bool {
        // Only lines with markers are matched by their patterns, such as `*.example.com`.
        let is_pattern_of =
            |known: &str| !self.marker.is_empty() && Glob::new(known).is_match(host);
        let mut hosts = self.hosts.split(',');
        hosts.any(|known| {
            known.to_lowercase() == host || is_hash_of(known, host) || is_pattern_of(known)
        })
    }

    /// Whether both entries have the same key and the same hosts.
    fn is_same(&self, other: &Self, host: &str) -> bool {
        let same_hosts = self.hosts == other.hosts
            || (is_hash_of(&self.hosts, host) && is_hash_of(&other.hosts, host));
        same_hosts
            && self.marker == other.marker
            && self.kind == other.kind
            && self.key == other.key
    }
}

/// Whether `text` is the hashed form of `host`: `|1|salt|hash`, where `hash` is an HMAC-SHA1.
fn is_hash_of(text: &str, host: &str) -> bool {
    let parts = text.strip_prefix("|1|").and_then(|rest| rest.split_once('|'));
    let decoded = parts.map(|(salt, hash)| (STANDARD.decode(salt), STANDARD.decode(hash)));
    let Some((Ok(salt), Ok(hash))) = decoded else { return false };
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &salt);
    hmac::verify(&key, host.as_bytes(), &hash).is_ok()
}

fn hashed_host(host: &str) -> Result<String> {
    let mut salt = [0; 20];
    let filled = SystemRandom::new().fill(&mut salt);
    filled.map_err(|_| ModuleError::new("the system's random number generator failed"))?;
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &salt);
    let hash = hmac::sign(&key, host.as_bytes());
    Ok(format!("|1|{}|{}", STANDARD.encode(salt), STANDARD.encode(hash)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashed_hosts_are_found() {
        // Written by `ssh-keygen -H`.
        let field = "|1|3yzoY1v0zxq4Sd6knZIxJYeZO4Q=|NhemhAWHHOsKEgoVgRzdIa+qMXs=";
        assert!(is_hash_of(field, "h1") && !is_hash_of(field, "h2"));
        assert!(is_hash_of(&hashed_host("h2").unwrap(), "h2"));
        let line = format!("{field} ssh-ed25519 AAAA");
        let is_present = false;
        let without_keys_of = |host| without_outdated_keys(&line, host, &[], is_present);
        assert_eq!(without_keys_of("h1"), "");
        assert_eq!(without_keys_of("h2"), line);
    }
}
