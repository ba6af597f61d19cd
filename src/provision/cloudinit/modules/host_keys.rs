//! `ssh_keys`: the host keys of sshd. They are validated in advance, since a host with a damaged key may refuse all logins.

use super::{Distro, Module, sshd};
use crate::fields::Fields;
use crate::host::HostReader;
use crate::{Action, Command, FileAction, Result};
use russh::keys::{HashAlg, PublicKey, decode_secret_key};
use std::path::PathBuf;

/// Each algorithm with its fields.
const ALGORITHMS: [[&str; 4]; 3] = [
    ["rsa", "rsa_private", "rsa_public", "rsa_certificate"],
    ["ecdsa", "ecdsa_private", "ecdsa_public", "ecdsa_certificate"],
    ["ed25519", "ed25519_private", "ed25519_public", "ed25519_certificate"],
];
const DSA_FIELDS: [&str; 3] = ["dsa_private", "dsa_public", "dsa_certificate"];
/// sshd refuses shorter keys.
const MIN_RSA_BITS: u32 = 1024;

#[derive(Default)]
struct HostKeys {
    /// Each private key with its fingerprint.
    private: Vec<(FileAction, String)>,
    /// Public keys and certificates.
    public: Vec<FileAction>,
    certificate_paths: Vec<String>,
    has_dsa: bool,
    deletes_others: bool,
}

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let mut keys = HostKeys {
        deletes_others: fields.flag("ssh_deletekeys") == Some(true),
        ..HostKeys::default()
    };
    let mut has_private = false;
    if let Some(mut given) = fields.mapping("ssh_keys") {
        for names @ [_, private, ..] in ALGORITHMS {
            has_private |= given.node(private).is_some();
            keys.read_algorithm(&mut given, names);
        }
        keys.has_dsa = DSA_FIELDS.map(|name| given.node(name)).iter().any(Option::is_some);
        given.finish();
    }
    // With `ssh_keys`, cloud-init generates no keys either.
    let generates = fields.texts("ssh_genkeytypes").is_some_and(|types| !types.is_empty());
    for (key, is_set) in [("ssh_deletekeys", keys.deletes_others), ("ssh_genkeytypes", generates)] {
        if is_set && !has_private {
            fields.invalid(
                key,
                "needs new host keys, which mesoform does not generate",
                "remove it, or add a private key to ssh_keys",
            );
        }
    }
    (keys.has_dsa || !keys.public.is_empty()).then(|| Box::new(keys) as _)
}

fn path(algorithm: &str, suffix: &str) -> String {
    format!("/etc/ssh/ssh_host_{algorithm}_key{suffix}")
}

/// The public part of a private key that sshd can load.
fn public_key(algorithm: &str, private: &str) -> Option<PublicKey> {
    let key = decode_secret_key(private, None).ok()?.public_key().clone();
    let is_usable = match algorithm {
        "rsa" => key.key_data().rsa().is_some_and(|rsa| rsa.key_size() >= MIN_RSA_BITS),
        "ecdsa" => key.key_data().is_ecdsa(),
        _ => key.key_data().is_ed25519() && private.starts_with("-----BEGIN OPENSSH "),
    };
    let is_framed = private.starts_with("-----BEGIN ") && private.ends_with(" PRIVATE KEY-----\n");
    (is_usable && is_framed).then_some(key)
}

impl HostKeys {
    fn read_algorithm(&mut self, fields: &mut Fields<'_>, names: [&'static str; 4]) {
        let [algorithm, private_name, public_name, certificate_name] = names;
        let file = |suffix, text: String| FileAction {
            mode: 0o600,
            ..FileAction::new(path(algorithm, suffix), text)
        };
        if let Some(certificate) = fields.text(certificate_name) {
            if !certificate.contains("-cert-v01@openssh.com ") {
                fields.invalid(
                    certificate_name,
                    "is not an SSH certificate",
                    "use the line that `ssh-keygen -h -s` writes",
                );
            }
            self.public.push(file("-cert.pub", certificate));
            self.certificate_paths.push(path(algorithm, "-cert.pub"));
        }
        let public = fields.text(public_name);
        let Some(private) = fields.text(private_name) else {
            if public.is_some() {
                fields.invalid(public_name, "has no private key", &format!("add {private_name}"));
            }
            return;
        };
        // sshd needs the last line break, and accepts no indentation.
        let private: String = private.trim().lines().flat_map(|line| [line.trim(), "\n"]).collect();
        let Some(key) = public_key(algorithm, &private) else {
            let remedy = format!(
                "use all lines of a key without a passphrase from `ssh-keygen -t {algorithm}`"
            );
            return fields.invalid(private_name, "is not a key that sshd can use", &remedy);
        };
        let line = key.to_openssh().unwrap_or_default();
        if public
            .as_ref()
            .is_some_and(|public| public.split_whitespace().take(2).ne(line.split(' ').take(2)))
        {
            fields.invalid(
                public_name,
                &format!("does not match {private_name}"),
                "correct or remove it",
            );
        }
        self.private.push((file("", private), key.fingerprint(HashAlg::Sha256).to_string()));
        self.public.push(match public {
            Some(public) => file(".pub", public),
            None => FileAction::new(path(algorithm, ".pub"), format!("{line} root@localhost\n")),
        });
    }

    fn files(&self) -> impl Iterator<Item = &FileAction> {
        self.private.iter().map(|(file, _)| file).chain(&self.public)
    }
}

impl Module for HostKeys {
    /// cloud-init's module `ssh` also adds the authorized keys.
    fn name(&self) -> &'static str {
        "ssh_keys"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let is_old = Distro::of(reader)?.has_old_cloud_init();
        let action = |file: &FileAction| {
            let mode = if !is_old && self.public.contains(file) { 0o644 } else { file.mode };
            Action::File(FileAction { mode, ..file.clone() })
        };
        let mut actions: Vec<Action> = self.files().map(action).collect();
        for (file, fingerprint) in &self.private {
            if reader.bytes(&file.path)?.as_ref() != Some(&file.content) {
                actions.push(Action::Note(format!(
                    "ssh_keys: clients need the new host key {fingerprint} in known_hosts"
                )));
            }
        }
        if self.has_dsa {
            actions.push(Action::Note(
                "ssh_keys: the DSA key is skipped, since sshd does not use it".to_owned(),
            ));
        }
        if self.deletes_others {
            let algorithms = ALGORITHMS.iter().map(|[algorithm, ..]| *algorithm).chain(["dsa"]);
            let all = algorithms.flat_map(|algorithm| {
                ["", ".pub", "-cert.pub"].map(|suffix| PathBuf::from(path(algorithm, suffix)))
            });
            actions.extend(
                all.filter(|path| self.files().all(|file| file.path != *path)).map(Action::Remove),
            );
        }
        if !self.certificate_paths.is_empty() {
            actions.extend(sshd::add_certificates(reader, &self.certificate_paths)?);
        }
        if reader.which("restorecon").is_some() {
            // New files have the SELinux type of their folder, and not `sshd_key_t`.
            actions.push(Action::Run(Command::after_changes("restorecon", &["-R", "/etc/ssh"])));
        }
        actions.push(sshd::restart_after_changes(reader)?);
        Ok(actions)
    }
}
