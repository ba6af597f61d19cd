use std::fmt;
use std::str::FromStr;

/// A Rust target for which releases contain a binary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    /// The architecture as in `uname -m`.
    pub arch: &'static str,
    pub libc: Libc,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Libc {
    /// Static; runs on all Linux hosts.
    Musl,
    /// Linked with the C library of the host.
    Gnu,
}

const ARCHS: [&str; 2] = ["x86_64", "aarch64"];

impl Target {
    /// The targets for hosts.
    pub const STATIC: [Self; 2] =
        [Self { arch: ARCHS[0], libc: Libc::Musl }, Self { arch: ARCHS[1], libc: Libc::Musl }];

    pub fn is_static(self) -> bool {
        self.libc == Libc::Musl
    }

    /// Name of the architecture in container images.
    pub fn image_arch(self) -> &'static str {
        if self.arch == "x86_64" { "amd64" } else { "arm64" }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let libc = if self.is_static() { "musl" } else { "gnu" };
        write!(f, "{}-unknown-linux-{libc}", self.arch)
    }
}

impl FromStr for Target {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let all = ARCHS
            .into_iter()
            .flat_map(|arch| [Libc::Musl, Libc::Gnu].map(|libc| Self { arch, libc }));
        let names: Vec<String> = all.clone().map(|target| target.to_string()).collect();
        all.into_iter()
            .find(|target| target.to_string() == text)
            .ok_or_else(|| format!("use one of {}", names.join(", ")))
    }
}

/// The Rust target of the static binary for hosts of `arch`. Accepts any architecture.
pub fn static_target(arch: &str) -> String {
    format!("{arch}-unknown-linux-musl")
}

/// File name of the static binary for hosts of `arch` in a release.
pub fn binary_name(arch: &str) -> String {
    format!("mesoform-{}-{}", env!("CARGO_PKG_VERSION"), static_target(arch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn target_round_trips() {
        for target in Target::STATIC {
            assert_eq!(target.to_string().parse(), Ok(target));
            assert_eq!(target.to_string(), static_target(target.arch));
        }
        let gnu: Target = "aarch64-unknown-linux-gnu".parse().unwrap();
        assert!(!gnu.is_static());
        let error = "riscv64gc-unknown-linux-musl".parse::<Target>().unwrap_err();
        assert!(error.contains("x86_64-unknown-linux-musl"), "{error}");
    }
}
