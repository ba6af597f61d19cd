//! Finds the tools that cargo needs to build for a target.

use super::Checkout;
use crate::{ArtifactError, Target};
use std::collections::BTreeSet;
use std::process::{Command, Stdio};

/// The linker, which also determines the compiler for C code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Linker {
    /// Rust's built-in linker for static binaries, with an installed C compiler.
    BuiltIn,
    /// `cargo zigbuild`, which supports all targets.
    Zig,
}

/// The installed tools.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tools {
    pub linker: Linker,
    has_cargo: bool,
    has_rustup: bool,
    has_apt: bool,
    is_root: bool,
    /// Targets with an installed standard library.
    libraries: BTreeSet<Target>,
    /// Targets with an installed C compiler and the headers of the C library.
    compilers: BTreeSet<Target>,
}

/// One or more missing tools, and the command that installs them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MissingTools {
    pub what: String,
    pub remedy: String,
}

impl From<MissingTools> for ArtifactError {
    fn from(MissingTools { what, remedy }: MissingTools) -> Self {
        Self::MissingTools { what, remedy }
    }
}

impl Tools {
    pub fn find(checkout: &Checkout, targets: &[Target]) -> Self {
        let has_library = |target: &&Target| library_exists(checkout, **target);
        let zig = succeeds(&["cargo-zigbuild", "--version"])
            && (std::env::var_os("CARGO_ZIGBUILD_ZIG_PATH").is_some()
                || succeeds(&["zig", "version"])
                || succeeds(&["python3", "-m", "ziglang", "version"]));
        Self {
            linker: if zig { Linker::Zig } else { Linker::BuiltIn },
            has_cargo: succeeds(&["cargo", "--version"]),
            has_rustup: succeeds(&["rustup", "--version"]),
            has_apt: succeeds(&["apt-get", "--version"]),
            is_root: nix::unistd::geteuid().is_root(),
            libraries: targets.iter().filter(has_library).copied().collect(),
            compilers: targets.iter().filter(|target| has_compiler(**target)).copied().collect(),
        }
    }

    /// Returns the missing tools for `targets`. If cargo is missing, reports nothing else.
    pub fn missing(&self, targets: &[Target]) -> Option<MissingTools> {
        if !self.has_cargo {
            let remedy = "curl https://sh.rustup.rs | sh".to_owned();
            return Some(MissingTools { what: "cargo".to_owned(), remedy });
        }
        let (mut what, mut remedies) = (Vec::new(), Vec::new());
        let libraries: Vec<String> = targets
            .iter()
            .filter(|t| !self.libraries.contains(t))
            .map(ToString::to_string)
            .collect();
        if !libraries.is_empty() {
            what.push(format!("Rust's standard library for {}", libraries.join(" and ")));
            let names = libraries.join(" ");
            remedies.push(match self.has_rustup {
                true => format!("rustup target add {names}"),
                // Rust packages of distributions support only some targets.
                false => format!("curl https://sh.rustup.rs | sh -s -- --target {names}"),
            });
        }
        let compilers: BTreeSet<&str> = match self.linker {
            Linker::Zig => BTreeSet::new(),
            Linker::BuiltIn => {
                let missing = targets.iter().filter(|target| !self.compilers.contains(target));
                missing.map(|target| target.arch).collect()
            }
        };
        if !compilers.is_empty() {
            let archs: Vec<&str> = compilers.iter().copied().collect();
            what.push(format!("a C compiler with headers for {}", archs.join(" and ")));
            remedies.push(self.compiler_install_command(&archs));
        }
        (!what.is_empty())
            .then(|| MissingTools { what: what.join(", and "), remedy: remedies.join(" && ") })
    }

    fn compiler_install_command(&self, archs: &[&str]) -> String {
        if !self.has_apt {
            return "pip install cargo-zigbuild ziglang".to_owned();
        }
        let packages: Vec<&str> =
            archs.iter().flat_map(|arch| debian_packages(arch)).copied().collect();
        let sudo = if self.is_root { "" } else { "sudo " };
        format!("{sudo}apt-get install -y {}", packages.join(" "))
    }
}

/// The packages of Debian with a C compiler for `arch`, and with the headers of the C library.
fn debian_packages(arch: &str) -> &'static [&'static str] {
    match (arch == std::env::consts::ARCH, arch) {
        (true, _) => &["gcc", "libc6-dev"],
        (false, "aarch64") => &["gcc-aarch64-linux-gnu", "libc6-dev-arm64-cross"],
        (false, _) => &["gcc-x86-64-linux-gnu", "libc6-dev-amd64-cross"],
    }
}

/// Environment variables that name the C compiler for build scripts, and the linker for cargo.
/// Omits variables that the user has set.
pub(super) fn compiler_variables(target: &str) -> Vec<(String, String)> {
    let (arch, suffix) = (target.split('-').next().unwrap_or_default(), target.replace('-', "_"));
    let compiler = compiler(arch);
    let mut variables = vec![(format!("CC_{suffix}"), compiler.clone())];
    if target.ends_with("-gnu") {
        variables.push((format!("CARGO_TARGET_{}_LINKER", suffix.to_uppercase()), compiler));
    }
    variables.retain(|(name, _)| std::env::var_os(name).is_none());
    variables
}

fn compiler(arch: &str) -> String {
    if arch == std::env::consts::ARCH { "gcc".to_owned() } else { format!("{arch}-linux-gnu-gcc") }
}

fn library_exists(checkout: &Checkout, target: Target) -> bool {
    let target = target.to_string();
    let output = Command::new("rustc")
        .args(["--print", "target-libdir", "--target", &target])
        // The checkout may contain a `rust-toolchain` file.
        .current_dir(&checkout.root)
        .stderr(Stdio::null())
        .output();
    output.is_ok_and(|output| {
        let folder = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        output.status.success() && std::path::Path::new(&folder).is_dir()
    })
}

/// Whether both a C compiler and the headers of the C library are installed for `target`.
fn has_compiler(target: Target) -> bool {
    let variable = format!("CC_{}", target.to_string().replace('-', "_"));
    let compiler = std::env::var(variable).unwrap_or_else(|_| compiler(target.arch));
    // On a Mac, `gcc` is Apple's clang, which has no headers for Linux.
    (mesoform_platform::IS_LINUX || compiler != "gcc")
        && succeeds(&[&compiler, "-E", "-x", "c", "-include", "stdlib.h", "/dev/null"])
}

fn succeeds(args: &[&str]) -> bool {
    let Some((program, arguments)) = args.split_first() else { return false };
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A machine without libraries and compilers for any target.
    fn minimal() -> Tools {
        Tools {
            linker: Linker::BuiltIn,
            has_cargo: true,
            has_rustup: true,
            has_apt: true,
            is_root: false,
            libraries: BTreeSet::new(),
            compilers: BTreeSet::new(),
        }
    }

    fn other_arch() -> Target {
        let other_arch = |target: &Target| target.arch != std::env::consts::ARCH;
        Target::STATIC.into_iter().find(other_arch).unwrap()
    }

    #[test]
    fn one_command_installs_all_missing_tools() {
        let without_cargo =
            Tools { has_cargo: false, ..minimal() }.missing(&[other_arch()]).unwrap();
        assert_eq!(without_cargo.remedy, "curl https://sh.rustup.rs | sh");
        let missing = minimal().missing(&[other_arch()]).unwrap();
        assert!(
            missing
                .remedy
                .starts_with(&format!("rustup target add {} && sudo apt-get", other_arch()))
        );
        assert!(missing.remedy.contains("-cross"), "{}", missing.remedy);
        let all = Target::STATIC.into_iter().collect::<BTreeSet<_>>();
        let complete = Tools { libraries: all.clone(), compilers: all, ..minimal() };
        assert_eq!(complete.missing(&Target::STATIC), None);
    }

    #[test]
    fn zig_is_suggested_without_apt() {
        let libraries: BTreeSet<_> = Target::STATIC.into_iter().collect();
        let zig = Tools { linker: Linker::Zig, libraries: libraries.clone(), ..minimal() };
        assert_eq!(zig.missing(&Target::STATIC), None);
        let missing =
            Tools { has_apt: false, libraries, ..minimal() }.missing(&Target::STATIC).unwrap();
        assert_eq!(missing.remedy, "pip install cargo-zigbuild ziglang");
    }
}
