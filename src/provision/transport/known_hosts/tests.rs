use std::path::Path;

use proptest::prelude::*;
use russh::keys::PublicKey;

use super::pattern::{hashed, matches_wildcards};
use super::*;

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILIG2T/B0l0gaqj3puu510tu9N1OkQ4znY3LYuEm5zCF";
const OTHER: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJfkNV4OS33ImTXvorZr72q4v5XhVEQKfvqsxOEJ/XaR";

/// Values of `HashKnownHosts`.
const PLAIN: bool = false;
const HASHED: bool = true;

fn key(text: &str) -> PublicKey {
    PublicKey::from_openssh(text).unwrap()
}

fn known(text: &str, name: &str) -> KnownHosts {
    let mut known = KnownHosts::default();
    known.add(text, Path::new("known_hosts"), name);
    known
}

fn status(text: &str, name: &str) -> String {
    match known(text, name).check(key(KEY).key_data()) {
        KeyStatus::Known => "known".to_owned(),
        KeyStatus::Unknown => "unknown".to_owned(),
        KeyStatus::Changed(entry) => format!("changed at {}", entry.at),
        KeyStatus::Revoked(at) => format!("revoked at {at}"),
    }
}

#[test]
fn host_patterns_match() {
    for (names, name, matches) in [
        ("web", "web", true),
        ("WEB", "web", true),
        ("web", "web2", false),
        ("web?", "web2", true),
        ("*.example.org,!db.example.org", "web.example.org", true),
        ("*.example.org,!db.example.org", "db.example.org", false),
        ("!db,*", "db", false),
        ("[web]:2222", "[web]:2222", true),
        ("web", "[web]:2222", false),
        ("[*]:2222", "[web]:2222", true),
        ("2001:db8::1", "2001:db8::1", true),
        ("", "web", false),
        (",,", "web", false),
    ] {
        let expected = if matches { "known" } else { "unknown" };
        assert_eq!(status(&format!("{names} {KEY}"), name), expected, "{names} for {name}");
    }
}

#[test]
fn changed_and_revoked_keys_are_reported_with_file_and_line() {
    let text = format!("# first\n\nweb {OTHER}\n");
    assert_eq!(status(&text, "web"), "changed at known_hosts:3");
    assert_eq!(status(&format!("{text}web {KEY}\n"), "web"), "known");
    assert_eq!(status(&format!("web {KEY}\n@revoked * {KEY}"), "web"), "revoked at known_hosts:2");
}

#[test]
fn hashed_host_names_match() {
    let line = format!("{} {KEY}", hashed("web", &[7; 20]));
    assert_eq!(status(&line, "web"), "known");
    assert_eq!(status(&line, "web2"), "unknown");
}

#[test]
fn ca_keys_are_not_host_keys() {
    let known = known(&format!("@cert-authority *.org {KEY}"), "web.org");
    assert!(matches!(known.check(key(KEY).key_data()), KeyStatus::Unknown));
    assert_eq!(known.authorities().count(), 1);
}

#[test]
fn new_key_is_appended_once() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("deep/known_hosts");
    assert!(append(&file, "one", &key(KEY), PLAIN).unwrap());
    let text = std::fs::read_to_string(&file).unwrap();
    // The next entry must not continue a last line without a trailing newline.
    std::fs::write(&file, text.trim_end()).unwrap();
    assert!(!append(&file, "one", &key(KEY), HASHED).unwrap());
    assert!(append(&file, "two", &key(OTHER), HASHED).unwrap());
    let text = std::fs::read_to_string(&file).unwrap();
    assert_eq!(text.lines().count(), 2, "{text}");
    assert_eq!(status(&text, "one"), "known");
    assert_eq!(status(&text, "two"), "changed at known_hosts:2");
}

proptest! {
    #[test]
    fn any_known_hosts_line_does_not_panic(text in "\\PC{0,200}", marker in "(@[a-z-]{0,16} )?") {
        let _ = status(&text, "web");
        let _ = status(&format!("{marker}{text} {KEY}"), "web");
    }

    /// Compares the matcher with a simple recursive one.
    #[test]
    fn wildcards_match_reference(pattern in "[ab*?]{0,8}", name in "[ab]{0,8}") {
        let (pattern, name) = (pattern.as_bytes(), name.as_bytes());
        prop_assert_eq!(matches_wildcards(pattern, name), reference(pattern, name));
    }
}

fn reference(pattern: &[u8], name: &[u8]) -> bool {
    match (pattern.split_first(), name.split_first()) {
        (None, None) => true,
        (Some((b'*', rest)), _) => {
            reference(rest, name) || (!name.is_empty() && reference(pattern, &name[1..]))
        }
        (Some((p, rest)), Some((n, names))) if *p == b'?' || p == n => reference(rest, names),
        _ => false,
    }
}
