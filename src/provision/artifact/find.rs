use crate::checkout::{BuildEvent, Checkout, MissingTools, Profile, Tools};
use crate::{
    Artifact, ArtifactError, ExplicitBinaries, ReleaseServer, Target, binary_name, elf,
    static_target,
};
use object::read::ReadCache;
use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// What to do if there is no binary on this machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SearchScope {
    /// Only search on this machine.
    Local,
    /// Same as [`Self::Local`], and never run cargo. Where a build is needed, fail if its tools are missing.
    Inspect,
    /// Also download the binary, if a release server is configured.
    Fetch,
    /// Also build the binary, if this program was built in a checkout; otherwise same as
    /// [`Self::Fetch`].
    Build,
}

/// Where to search for the binaries for hosts, in addition to the fixed places in [`Self::find`].
#[derive(Debug, Clone, Copy)]
pub struct Search<'a> {
    pub explicit_binaries: &'a ExplicitBinaries,
    /// Where to download the binary if [`Self::scope`] allows it.
    pub remote: Option<&'a ReleaseServer>,
    pub scope: SearchScope,
}

impl Search<'_> {
    /// Returns the binary for hosts of `arch`. The order of the search is: binaries that the
    /// operator named; files beside this executable; `dist/` in the checkout; this executable
    /// itself, if it is static; the last build in the checkout. If there is none, builds or
    /// downloads it as [`Self::scope`] allows, and reports the progress to `on_event`.
    ///
    /// If `MESOFORM_DIST` is set, only that folder is searched. The current folder is never
    /// searched, since the binary runs as root on the hosts.
    ///
    /// # Errors
    /// There is no binary. The message explains how to get one.
    pub async fn find(
        &self,
        arch: &str,
        on_event: &(dyn Fn(BuildEvent) + Sync),
    ) -> Result<Artifact, ArtifactError> {
        if let Some(named) = self.explicit_binaries.get(arch) {
            return named;
        }
        let name = binary_name(arch);
        if let Some(dist) = std::env::var_os("MESOFORM_DIST") {
            let path = Path::new(&dist).join(&name);
            let found = first_for_arch(arch, [path.clone()]).await?;
            return found.ok_or_else(|| ArtifactError::NotInDist { arch: arch.to_owned(), path });
        }
        let executable = std::env::current_exe().ok();
        let checkout = executable.as_deref().and_then(Checkout::from_executable);
        let target = static_target(arch).parse::<Target>().ok();
        let beside_executable =
            executable.as_deref().and_then(Path::parent).map(|folder| folder.join(&name));
        let in_dist = checkout.as_ref().map(|checkout| checkout.dist().join(&name));
        let paths = [beside_executable, in_dist, executable].into_iter().flatten();
        if let Some(found) = first_for_arch(arch, paths).await? {
            return Ok(found);
        }
        match (checkout, target, self.remote) {
            (Some(checkout), Some(target), _) if self.scope == SearchScope::Inspect => {
                inspect(checkout, target).await
            }
            (Some(checkout), Some(target), _)
                if self.scope == SearchScope::Build
                    || checkout.up_to_date_binary(target, Profile::Release).is_some() =>
            {
                // If the binary is up to date, cargo compiles nothing.
                build(&checkout, target, on_event).await
            }
            (_, _, Some(remote))
                if matches!(self.scope, SearchScope::Fetch | SearchScope::Build) =>
            {
                Artifact::load(arch, &remote.download(arch, on_event).await?).await
            }
            (checkout, ..) => {
                let checkout = checkout.map(|checkout| checkout.root);
                Err(ArtifactError::Missing { arch: arch.to_owned(), checkout })
            }
        }
    }
}

async fn inspect(checkout: Checkout, target: Target) -> Result<Artifact, ArtifactError> {
    if let Some(path) = checkout.up_to_date_binary(target, Profile::Release) {
        return Artifact::load(target.arch, &path).await;
    }
    Err(match Tools::find(&checkout, &[target]).missing(&[target]) {
        Some(missing) => missing.into(),
        None => {
            ArtifactError::Missing { arch: target.arch.to_owned(), checkout: Some(checkout.root) }
        }
    })
}

async fn build(
    checkout: &Checkout,
    target: Target,
    on_event: &(dyn Fn(BuildEvent) + Sync),
) -> Result<Artifact, ArtifactError> {
    let tools = Tools::find(checkout, &[target]);
    if let Some(missing) = tools.missing(&[target]) {
        let path = last_build(checkout, target, missing, on_event)?;
        return Artifact::load(target.arch, &path).await;
    }
    let path = checkout.binary_path(target, Profile::Release);
    let reason = match path.exists() {
        true => "the source has changed since the last build",
        false => "hosts need a static binary",
    };
    checkout.build(&[target], Profile::Release, tools.linker, reason, on_event).await?;
    Artifact::load(target.arch, &path).await
}

/// Falls back to the last build when build tools are missing. Fails unless that build is up to date.
fn last_build(
    checkout: &Checkout,
    target: Target,
    missing: MissingTools,
    on_event: &(dyn Fn(BuildEvent) + Sync),
) -> Result<PathBuf, ArtifactError> {
    let Some(path) = checkout.up_to_date_binary(target, Profile::Release) else {
        return Err(missing.into());
    };
    on_event(BuildEvent::Notice(format!(
        "using {}, which is newer than its sources; cargo cannot confirm this, because this \
         machine does not have {}",
        path.display(),
        missing.what
    )));
    Ok(path)
}

/// The first file that is a static binary for `arch`.
async fn first_for_arch(
    arch: &str,
    paths: impl IntoIterator<Item = PathBuf>,
) -> Result<Option<Artifact>, ArtifactError> {
    for path in paths {
        if static_arch_of(&path)? == Some(arch) {
            return Artifact::load(arch, &path).await.map(Some);
        }
    }
    Ok(None)
}

/// Architecture of a static binary. `None` if the file is missing or not a static binary.
///
/// # Errors
/// The file cannot be read.
fn static_arch_of(path: &Path) -> Result<Option<&'static str>, ArtifactError> {
    match File::open(path) {
        Ok(file) => Ok(elf::static_arch(&ReadCache::new(file)).ok()),
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(None),
        Err(source) => Err(ArtifactError::Read { path: path.to_owned(), source }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::sync::Mutex;

    #[test]
    fn an_up_to_date_build_is_used_without_a_compiler() {
        let dir = tempfile::tempdir().unwrap();
        let (root, target_dir) = (dir.path().to_owned(), dir.path().join("target"));
        let checkout = Checkout { root, target_dir };
        let notices = Mutex::new(Vec::new());
        let on_event = |event: BuildEvent| notices.lock().unwrap().push(event);
        let target = Target::STATIC[0];
        let find = || {
            let missing = MissingTools { what: "cargo".into(), remedy: "install it".into() };
            last_build(&checkout, target, missing, &on_event)
        };
        let error = find().unwrap_err().to_string();
        assert!(error.starts_with("the build needs cargo"), "{error}");

        let sources = ["main.rs", "Cargo.toml", "Cargo.lock"].map(|name| dir.path().join(name));
        sources.iter().for_each(|path| fs::write(path, "").unwrap());
        let binary = checkout.binary_path(target, Profile::Release);
        fs::create_dir_all(binary.parent().unwrap()).unwrap();
        let rule = format!("{}: {}\n", binary.display(), sources[0].display());
        fs::write(binary.with_extension("d"), rule).unwrap();
        fs::write(&binary, "").unwrap();
        assert_eq!(find().unwrap(), binary);
        let notices = notices.lock().unwrap();
        let [BuildEvent::Notice(notice)] = &notices[..] else { panic!("{notices:?}") };
        assert!(notice.contains("does not have cargo"), "{notice}");
    }

    #[test]
    fn only_static_executables_are_accepted() {
        let dir = tempfile::tempdir().unwrap();
        let text = dir.path().join("text");
        std::fs::write(&text, "#!/bin/sh\n").unwrap();
        assert_eq!(static_arch_of(&text).unwrap(), None);
        assert_eq!(static_arch_of(&dir.path().join("missing")).unwrap(), None);
        assert_eq!(static_arch_of(Path::new("/bin/sh")).unwrap(), None, "/bin/sh is dynamic");
    }
}
