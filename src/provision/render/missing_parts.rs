use std::fmt;
use std::ops::AddAssign;

/// Counts the parts of the plan that the document (the user data) does not contain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MissingParts {
    /// The number of hosts whose document has no download URL for the mesoform binary.
    pub binaries: usize,
    /// Certificates cannot be included: the host must create their keys, and the CA must sign them.
    pub certificates: usize,
    pub credentials: usize,
}

impl MissingParts {
    pub fn is_empty(self) -> bool {
        self == Self::default()
    }
}

impl AddAssign for MissingParts {
    fn add_assign(&mut self, other: Self) {
        self.binaries += other.binaries;
        self.certificates += other.certificates;
        self.credentials += other.credentials;
    }
}

impl fmt::Display for MissingParts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |number: usize, singular: &str, plural: &str| match number {
            0 => None,
            1 => Some(singular.to_owned()),
            _ => Some(format!("{number} {plural}")),
        };
        let all = [
            count(self.binaries, "the binary", "binaries"),
            count(self.certificates, "a certificate with its key", "certificates with their keys"),
            count(self.credentials, "a secret file", "secret files"),
        ];
        let all: Vec<String> = all.into_iter().flatten().collect();
        f.write_str(&all.join(", "))
    }
}
