//! The order in which keys are offered. It matters, because hosts limit the number of attempts
//! (`MaxAuthTries`).

use russh::keys::agent::AgentIdentity;
use russh::keys::{Certificate, PublicKey};

use super::keys::{KeyFile, Keys, Private};

/// A key or certificate that can be offered to a host.
pub(super) struct Identity<'a> {
    /// The description of the key in messages.
    pub label: String,
    /// `None` if the public key is known only after decryption.
    pub offer: Option<AgentIdentity>,
    pub signer: Signer<'a>,
}

pub(super) enum Signer<'a> {
    /// The agent signs with this key.
    Agent(Box<AgentIdentity>),
    File(&'a KeyFile),
}

/// Returns the keys of the inventory first. The rest has OpenSSH's order (`pubkey_prepare` in
/// sshconnect2.c): certificates of the configuration, keys of the agent that the configuration
/// names, other keys of the agent, other key files.
pub(super) fn identities_to_offer<'a>(
    keys: &'a Keys,
    agent: &[AgentIdentity],
    identities_only: bool,
) -> Vec<Identity<'a>> {
    let mut list = IdentityList { agent, identities: Vec::new() };
    for file in &keys.from_inventory {
        list.add_file(file);
    }
    let files = || keys.from_inventory.iter().chain(&keys.configured);
    for (path, certificate) in &keys.certificates {
        let label = format!("certificate {}", path.display());
        list.add_certificate(
            label,
            certificate,
            files().find(|file| belongs_to(file, certificate)),
        );
    }
    let is_named = |identity: &AgentIdentity| {
        let key = identity.public_key();
        files().filter_map(|file| file.public.as_ref()).any(|file_key| is_same_key(file_key, &key))
    };
    let (named, others): (Vec<_>, Vec<_>) = agent.iter().partition(|identity| is_named(identity));
    let others = others.into_iter().filter(|_| !identities_only);
    for identity in named.into_iter().chain(others) {
        let label = format!("agent's key {}", identity.comment());
        list.add(label, Some(identity.clone()), Signer::Agent(Box::new(identity.clone())));
    }
    for file in &keys.configured {
        list.add_file(file);
    }
    list.identities
}

/// The key files whose private key is neither in the file nor in the agent, as with hardware keys
/// and smart cards.
pub(super) fn files_without_private_key<'a>(
    keys: &'a Keys,
    agent: &[AgentIdentity],
) -> Vec<&'a KeyFile> {
    let is_in_agent =
        |key: &PublicKey| agent.iter().any(|identity| is_same_key(&identity.public_key(), key));
    let files = keys.from_inventory.iter().chain(&keys.configured);
    let unusable = files.filter(|file| {
        matches!(file.private, Private::External) && !file.public.as_ref().is_some_and(is_in_agent)
    });
    unusable.collect()
}

struct IdentityList<'a, 'b> {
    agent: &'b [AgentIdentity],
    identities: Vec<Identity<'a>>,
}

impl<'a> IdentityList<'a, '_> {
    /// Adds the certificate and the key of a file, if the agent or the file has the private key.
    fn add_file(&mut self, file: &'a KeyFile) {
        if let Some(certificate) = &file.certificate {
            let label = format!("certificate {}-cert.pub", file.path.display());
            self.add_certificate(label, certificate, Some(file));
        }
        let signer = file.public.as_ref().and_then(|key| self.find_in_agent(key));
        let signer = match (signer, &file.private) {
            (Some(identity), _) => Signer::Agent(Box::new(identity)),
            (None, Private::External) => return,
            (None, _) => Signer::File(file),
        };
        let offer = file.public.clone().map(AgentIdentity::from);
        self.add(format!("key {}", file.path.display()), offer, signer);
    }

    fn add_certificate(
        &mut self,
        label: String,
        certificate: &Certificate,
        file: Option<&'a KeyFile>,
    ) {
        let key = PublicKey::new(certificate.public_key().clone(), "");
        let signer = match (self.find_in_agent(&key), file) {
            (Some(identity), _) => Signer::Agent(Box::new(identity)),
            (None, Some(file)) if !matches!(file.private, Private::External) => Signer::File(file),
            _ => return,
        };
        self.add(label, Some(AgentIdentity::from(certificate.clone())), signer);
    }

    /// Returns the agent's identity for this key: the plain key, or else a certificate.
    fn find_in_agent(&self, key: &PublicKey) -> Option<AgentIdentity> {
        let mut matching =
            self.agent.iter().filter(|identity| is_same_key(&identity.public_key(), key));
        let plain = |identity: &&AgentIdentity| matches!(identity, AgentIdentity::PublicKey { .. });
        matching.clone().find(plain).or_else(|| matching.next()).cloned()
    }

    fn add(&mut self, label: String, offer: Option<AgentIdentity>, signer: Signer<'a>) {
        let is_duplicate = |offer: &AgentIdentity| {
            self.identities.iter().filter_map(|identity| identity.offer.as_ref()).any(|other| {
                std::mem::discriminant(other) == std::mem::discriminant(offer)
                    && is_same_key(&other.public_key(), &offer.public_key())
            })
        };
        if !offer.as_ref().is_some_and(is_duplicate) {
            self.identities.push(Identity { label, offer, signer });
        }
    }
}

fn belongs_to(file: &KeyFile, certificate: &Certificate) -> bool {
    file.public.as_ref().is_some_and(|key| key.key_data() == certificate.public_key())
}

/// Compares keys without their comments.
fn is_same_key(one: &PublicKey, other: &PublicKey) -> bool {
    one.key_data() == other.key_data()
}
