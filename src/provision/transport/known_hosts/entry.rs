use russh::keys::PublicKey;

use super::pattern::Names;
use crate::file_line::FileLine;

/// Purpose of the key in a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Marker {
    /// A host key.
    Host,
    /// `@cert-authority`: a CA key for host certificates.
    Authority,
    /// `@revoked`: a key that must not be accepted.
    Revoked,
}

/// A line of a known_hosts file.
#[derive(Debug, Clone)]
pub struct KnownHost {
    pub marker: Marker,
    pub key: PublicKey,
    pub at: FileLine,
    names: Names,
}

impl KnownHost {
    /// Returns `None` for blank lines, comments, and lines that OpenSSH ignores as invalid.
    pub(super) fn parse(line: &str, at: FileLine) -> Option<Self> {
        let line = line.trim_start_matches([' ', '\t']);
        if line.is_empty() || line.starts_with('#') {
            return None;
        }
        let (marker, line) = match line.strip_prefix('@') {
            None => (Marker::Host, line),
            Some(marked) => {
                let (word, rest) = marked.split_once([' ', '\t'])?;
                let marker = match word {
                    "cert-authority" => Marker::Authority,
                    "revoked" => Marker::Revoked,
                    _ => return None,
                };
                (marker, rest.trim_start_matches([' ', '\t']))
            }
        };
        let mut fields = line.split([' ', '\t']).filter(|field| !field.is_empty());
        let (names, kind, key) = (fields.next()?, fields.next()?, fields.next()?);
        let key = PublicKey::from_openssh(&format!("{kind} {key}")).ok()?;
        Some(Self { marker, key, at, names: Names::parse(names)? })
    }

    /// Whether the line applies to this name (from [`crate::Target::lookup_name`]).
    pub fn applies_to(&self, name: &str) -> bool {
        self.names.match_name(name)
    }
}
