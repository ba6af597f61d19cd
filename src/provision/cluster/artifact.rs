//! Finds the binaries for the hosts of a run.

use crate::spec::ArtifactUrl;
use crate::{RunEvent, RunObserver};
use async_recursion::async_recursion as boxed;
use mesoform_artifact::{
    Artifact, ArtifactError, BuildEvent, ExplicitBinaries, ReleaseServer, Search, SearchScope,
    cache_folder,
};

/// Finds the binary for hosts of `arch` with [`Search::find`], and downloads it from `url` if this
/// machine has none and `scope` allows it. Reports builds and downloads to `observer`.
///
/// # Errors
/// Same as [`Search::find`].
#[boxed(?Send)]
pub async fn find_artifact(
    arch: &str,
    explicit_binaries: &ExplicitBinaries,
    url: Option<&ArtifactUrl>,
    scope: SearchScope,
    observer: &dyn RunObserver,
) -> Result<Artifact, ArtifactError> {
    // The hash of the binary is not known here, so a URL that needs it cannot be used.
    let url = url.and_then(|url| url.without_hash(arch));
    let remote = url.zip(cache_folder()).map(|(url, cache)| ReleaseServer { url, cache });
    let search = Search { explicit_binaries, remote: remote.as_ref(), scope };
    search.find(arch, &build_reporter(observer)).await
}

/// Returns a callback that forwards the progress of cargo to `observer`.
pub fn build_reporter(observer: &dyn RunObserver) -> impl Fn(BuildEvent) + Sync {
    move |event| {
        observer.on_event(match event {
            BuildEvent::Notice(message) => RunEvent::Notice { message },
            // The progress display has one line per host. The build gets its own line under the
            // placeholder host name "binary".
            BuildEvent::Progress(text) => RunEvent::Host { host: "binary".into(), text },
        });
    }
}
