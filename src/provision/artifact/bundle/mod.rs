//! Builds reproducible releases from a checkout.

mod archive;
mod error;
mod generated_files;
mod packages;
mod project;
mod release_dir;
mod sbom;

pub use error::BundleError;
pub use packages::PackageFormat;
pub use release_dir::ReleaseFile;

use crate::checkout::{BuildEvent, Checkout, Profile, Tools};
use crate::{ArtifactError, Target, elf};
use async_recursion::async_recursion as boxed;
use error::{Result, read};
use generated_files::GeneratedFiles;
use project::Project;
use release_dir::ReleaseDir;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::PathBuf;

#[derive(Debug, Clone)]
pub struct BundleOptions {
    pub targets: Vec<Target>,
    /// Output folder. Default: `dist/` in the checkout.
    pub dist: Option<PathBuf>,
    pub packages: BTreeSet<PackageFormat>,
}

/// Builds a release. `on_event` receives the progress, since this may take minutes.
///
/// # Errors
/// A required tool is missing, a build fails, or the folder cannot be written to. Missing tools are
/// reported before the build starts.
#[boxed(?Send)]
pub async fn bundle(
    checkout: &Checkout,
    options: &BundleOptions,
    on_event: &(dyn Fn(BuildEvent) + Sync),
) -> Result<Vec<ReleaseFile>> {
    let tools = Tools::find(checkout, &options.targets);
    if let Some(missing) =
        tools.missing(&options.targets).or_else(|| packages::missing_tools(&options.packages))
    {
        return Err(ArtifactError::from(missing).into());
    }
    // Build all targets together: linking uses only one core, so other targets compile meanwhile.
    let reason = "the release needs an up-to-date binary";
    checkout.build(&options.targets, Profile::Dist, tools.linker, reason, on_event).await?;
    let binary_paths: Vec<_> =
        options.targets.iter().map(|target| checkout.binary_path(*target, Profile::Dist)).collect();
    let mut binaries = Vec::new();
    for (target, path) in options.targets.iter().zip(&binary_paths) {
        let content = read(path)?;
        if target.is_static() && elf::static_arch(&*content) != Ok(target.arch) {
            return Err(BundleError::NotStatic { path: path.clone(), target: *target });
        }
        binaries.push((*target, content));
    }
    let generated = GeneratedFiles::create(&binary_paths)?;
    let mut release_dir =
        ReleaseDir::in_folder(options.dist.clone().unwrap_or_else(|| checkout.dist()))?;
    // The version is the same for all targets.
    let mut version = String::new();
    for (target, content) in &binaries {
        let project = Project::of(checkout, *target)?;
        let name = format!("mesoform-{}-{target}", project.version);
        let sbom = sbom::create(&project);
        release_dir.put(&name, content, 0o755)?;
        release_dir.put(&format!("{name}.cdx.json"), sbom.as_bytes(), 0o644)?;
        let archive = archive::create(&name, content, &sbom, &generated, &checkout.root)?;
        release_dir.put(&format!("{name}.tar.gz"), &archive, 0o644)?;
        for format in &options.packages {
            packages::build(*format, checkout, *target, &name, &generated, &mut release_dir)
                .await?;
        }
        version = project.version;
    }
    for (path, text) in generated.files() {
        release_dir.put(path, text.as_bytes(), 0o644)?;
    }
    if let Some(containerfile) = containerfile(&version, &options.targets) {
        release_dir.put("Containerfile", containerfile.as_bytes(), 0o644)?;
    }
    release_dir.finish()
}

/// A Containerfile for `docker build` or `podman build` in the release folder. The image contains
/// only the static binary of each architecture. Returns `None` without static binaries.
fn containerfile(version: &str, targets: &[Target]) -> Option<String> {
    let static_targets = targets.iter().filter(|target| target.is_static());
    let arch = static_targets.clone().next()?.image_arch();
    let mut text = format!(
        "# docker build -f Containerfile -t mesoform:{version} .   (for another architecture: --build-arg TARGETARCH=arm64)\n\
         ARG TARGETARCH={arch}\n"
    );
    for target in static_targets {
        let arch = target.image_arch();
        let _ =
            write!(text, "\nFROM scratch AS {arch}\nCOPY mesoform-{version}-{target} /mesoform\n");
    }
    Some(
        text + "\nFROM ${TARGETARCH}\n# This creates /tmp, which an empty image does not \
            have.\nWORKDIR /tmp\nENTRYPOINT [\"/mesoform\"]\n",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_static_binary_has_a_stage() {
        let containerfile = containerfile("1.2.3", &Target::STATIC).unwrap();
        assert!(containerfile.contains(
            "FROM scratch AS arm64\nCOPY mesoform-1.2.3-aarch64-unknown-linux-musl /mesoform"
        ));
        assert!(containerfile.contains("ARG TARGETARCH=amd64\n"), "{containerfile}");
        let gnu = "x86_64-unknown-linux-gnu".parse().unwrap();
        assert_eq!(super::containerfile("1.2.3", &[gnu]), None);
    }
}
