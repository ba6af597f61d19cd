use crate::{Artifact, ArtifactError, elf};
use std::hint::black_box;
use std::path::{Path, PathBuf};

/// Identifies binaries of this version of mesoform without running them.
pub const VERSION_MARKER: &str =
    concat!("\nmesoform binary, version ", env!("CARGO_PKG_VERSION"), "\n");

/// Binaries that were given explicitly. They take precedence over the search.
#[derive(Debug, Clone, Default)]
pub struct ExplicitBinaries {
    /// The binaries passed with `--binary`. If there are any, the search is skipped.
    named: Vec<Artifact>,
    /// The binary that was preinstalled on the disks of new machines.
    installed: Option<Artifact>,
}

impl ExplicitBinaries {
    /// # Errors
    /// A file is not a static binary of this version. The error lists all such files, with the reasons.
    pub async fn load(files: &[PathBuf]) -> Result<Self, ArtifactError> {
        let (mut named, mut unusable) = (Vec::new(), Vec::new());
        for file in files {
            match usable_arch(file) {
                Ok(arch) => named.push(Artifact::load(arch, file).await?),
                Err(cause) => unusable.push((file.clone(), cause)),
            }
        }
        if !unusable.is_empty() {
            return Err(ArtifactError::Unusable { files: unusable });
        }
        Ok(Self { named, installed: None })
    }

    /// Records that hosts were created with `artifact` preinstalled, which avoids finding it again.
    #[must_use]
    pub fn with_installed(self, artifact: Artifact) -> Self {
        Self { installed: Some(artifact), ..self }
    }

    /// Whether hosts of `arch` were created with the binary on their disks.
    fn is_installed(&self, arch: &str) -> bool {
        self.installed.as_ref().is_some_and(|artifact| artifact.arch == arch)
    }

    /// The binary for hosts of `arch`. `None` if the caller has to search for it.
    pub(crate) fn get(&self, arch: &str) -> Option<Result<Artifact, ArtifactError>> {
        if self.is_installed(arch) {
            return self.installed.clone().map(Ok);
        }
        if self.named.is_empty() {
            return None;
        }
        let found = self.named.iter().find(|artifact| artifact.arch == arch);
        let path_and_arch = |it: &Artifact| (it.binary.path().to_owned(), it.arch.clone());
        Some(found.cloned().ok_or_else(|| ArtifactError::OtherArch {
            arch: arch.to_owned(),
            named: self.named.iter().map(path_and_arch).collect(),
        }))
    }
}

/// The architecture of a static binary of this version, or why hosts cannot use the file.
fn usable_arch(file: &Path) -> Result<&'static str, String> {
    let content = std::fs::read(file).map_err(|error| error.to_string())?;
    let arch = elf::static_arch(&*content).map_err(|cause| cause.to_string())?;
    match contains_marker(&content) {
        true => Ok(arch),
        false => Err(format!("it is not mesoform {}", env!("CARGO_PKG_VERSION"))),
    }
}

fn contains_marker(content: &[u8]) -> bool {
    // Without `black_box`, the compiler could inline the comparison and remove the
    // marker from this binary.
    let marker = black_box(VERSION_MARKER).as_bytes();
    content.windows(marker.len()).any(|bytes| bytes == marker)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::elf::tests::{RISCV, X86_64};

    /// Writes a file with an ELF header for `machine` and this content.
    fn write(folder: &Path, name: &str, machine: u8, content: &str) -> PathBuf {
        let path = folder.join(name);
        std::fs::write(&path, [&elf::tests::header(machine), content.as_bytes()].concat()).unwrap();
        path
    }

    #[tokio::test]
    async fn each_host_gets_the_binary_of_its_architecture() {
        let folder = tempfile::tempdir().unwrap();
        let file = write(folder.path(), "x86", X86_64, VERSION_MARKER);
        let named = ExplicitBinaries::load(std::slice::from_ref(&file)).await.unwrap();
        assert_eq!(named.get("x86_64").unwrap().unwrap().binary.path(), file);
        let error = named.get("aarch64").unwrap().unwrap_err().to_string();
        assert!(error.contains("x86 (x86_64)") && error.contains("aarch64 hosts"), "{error}");
        assert!(ExplicitBinaries::default().get("x86_64").is_none());

        let artifact = named.get("x86_64").unwrap().unwrap();
        let installed = ExplicitBinaries::default().with_installed(artifact);
        assert_eq!(installed.get("x86_64").unwrap().unwrap().binary.path(), file);
        assert!(installed.get("aarch64").is_none(), "a binary for other hosts is searched");
    }

    #[tokio::test]
    async fn unusable_binaries_are_reported_together() {
        let folder = tempfile::tempdir().unwrap();
        let files = [
            write(folder.path(), "busybox", X86_64, ""),
            write(folder.path(), "riscv", RISCV, VERSION_MARKER),
            "/bin/sh".into(),
            folder.path().join("none"),
        ];
        let error = ExplicitBinaries::load(&files).await.unwrap_err().to_string();
        let causes = ["is not mesoform", "not a Linux executable", "dynamically linked", "No such"];
        for (file, cause) in files.iter().zip(causes) {
            let file = file.display().to_string();
            let line = error.lines().find(|line| line.contains(&file)).unwrap();
            assert!(line.contains(cause), "{line}");
        }
    }
}
