use super::error::{BundleError, Result, read};
use super::generated_files::GeneratedFiles;
use super::release_dir::ReleaseDir;
use crate::Target;
use crate::checkout::{Checkout, MissingTools, Profile};
use std::collections::BTreeSet;
use std::process::{Command, Stdio};

/// A Linux package format. The Cargo.toml of the `mesoform` crate lists the package contents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PackageFormat {
    Deb,
    Rpm,
}

impl PackageFormat {
    /// The program that builds the package, which is also the name of its crate.
    fn tool(self) -> &'static str {
        match self {
            Self::Deb => "cargo-deb",
            Self::Rpm => "cargo-generate-rpm",
        }
    }

    fn arguments(self) -> &'static [&'static str] {
        match self {
            Self::Deb => &["deb", "--no-build", "--no-strip", "--package", "mesoform"],
            Self::Rpm => &["generate-rpm", "--package", "src/mesoform"],
        }
    }

    fn extension(self) -> &'static str {
        match self {
            Self::Deb => "deb",
            Self::Rpm => "rpm",
        }
    }
}

pub(super) fn missing_tools(formats: &BTreeSet<PackageFormat>) -> Option<MissingTools> {
    let is_installed = |format: &&PackageFormat| {
        let mut command = Command::new(format.tool());
        // Some versions do not support `--version`.
        command.arg("--help").stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command.status().is_ok_and(|status| status.success())
    };
    let missing: Vec<&str> =
        formats.iter().filter(|format| !is_installed(format)).map(|format| format.tool()).collect();
    let remedy = format!("cargo install {}", missing.join(" "));
    (!missing.is_empty()).then(|| MissingTools { what: missing.join(" and "), remedy })
}

/// Builds a package from the binary for `target`.
pub(super) async fn build(
    format: PackageFormat,
    checkout: &Checkout,
    target: Target,
    name: &str,
    generated: &GeneratedFiles,
    release_dir: &mut ReleaseDir,
) -> Result<()> {
    let folder = checkout.binary_path(target, Profile::Dist).with_file_name("bundle");
    generated.write_to(&folder)?;
    let package = folder.join(format!("{name}.{}", format.extension()));
    let (triple, path) = (target.to_string(), package.to_string_lossy().into_owned());
    let mut args = format.arguments().to_vec();
    // With `--profile`, cargo-deb and cargo-generate-rpm replace `target/release/` in Cargo.toml by
    // the folder of the profile.
    args.extend(["--profile", Profile::Dist.name()]);
    args.extend(["--target", &triple, "--output", &path]);
    let output = checkout.cargo(Profile::Dist, &args).output().await;
    let failed =
        |cause: String| BundleError::Tool { command: format!("cargo {}", args.join(" ")), cause };
    let output = output.map_err(|error| failed(error.to_string()))?;
    if !output.status.success() {
        return Err(failed(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
    }
    release_dir.put(&format!("{name}.{}", format.extension()), &read(&package)?, 0o644)
}
