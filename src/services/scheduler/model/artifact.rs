use super::Problems;
use super::read::Object;
use super::unknown_fields::warn_unknown;
use serde::{Deserialize, Serialize};

/// The fields of an element of `fetch`.
const FIELDS: [&str; 5] = ["uri", "extract", "executable", "cache", "destPath"];
/// Extensions of files that agents unpack: those of Mesos' fetcher, and `.tar.zst`.
const ARCHIVES: [&str; 10] =
    [".tar", ".tar.gz", ".tar.bz2", ".tar.xz", ".tar.zst", ".gz", ".tgz", ".tbz2", ".txz", ".zip"];
/// The supported URI schemes.
const SCHEMES: [&str; 3] = ["http", "https", "file"];
const MAX_LENGTH: usize = 1024;

/// A file that is fetched into the sandbox before the task starts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Artifact {
    pub uri: String,
    pub extract: bool,
    pub executable: bool,
    pub cache: bool,
    /// The name in the sandbox; `None`: the last part of the URI.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dest_path: Option<String>,
}

impl Artifact {
    /// Reads the field `fetch`, or the older field `uris`. For an element of `uris`, `extract` is
    /// set only if the name has the extension of an archive.
    pub(super) fn read_all(object: &Object<'_>, problems: &mut Problems) -> Option<Vec<Self>> {
        let uris = object.text_list("uris", problems).filter(|uris| !uris.is_empty());
        let fetch = object.objects("fetch", problems);
        let fetch: Option<Vec<Self>> =
            fetch.map(|items| items.iter().filter_map(|item| Self::read(item, problems)).collect());
        let Some(uris) = uris else { return fetch };
        let fetch = fetch.unwrap_or_default();
        // The responses of Marathon 1.4 and earlier contain both `fetch` and `uris`.
        if fetch.iter().map(|artifact| &artifact.uri).eq(&uris) {
            return Some(fetch);
        }
        if !fetch.is_empty() {
            problems.add(&object.path("uris"), "may not be set in conjunction with fetch");
        }
        let mut artifacts = Vec::new();
        for (index, uri) in uris.into_iter().enumerate() {
            check_uri(&uri, &format!("{}({index})", object.path("uris")), problems);
            let extract = is_archive(&uri);
            artifacts.push(Self { uri, extract, executable: false, cache: false, dest_path: None });
        }
        Some(artifacts)
    }

    pub(super) fn read(item: &Object<'_>, problems: &mut Problems) -> Option<Self> {
        warn_unknown(item, &FIELDS, problems);
        let uri = item.required("uri", problems);
        let mut flag = |name, default| item.boolean(name, problems).unwrap_or(default);
        let (extract, executable) = (flag("extract", true), flag("executable", false));
        let cache = flag("cache", false);
        let dest_path = item.string("destPath", problems);
        let uri = uri?;
        check_uri(&uri, &item.path("uri"), problems);
        Some(Self { uri, extract, executable, cache, dest_path })
    }
}

fn is_archive(uri: &str) -> bool {
    let path = uri.split(['?', '#']).next().unwrap_or_default();
    ARCHIVES.iter().any(|end| path.ends_with(end))
}

fn check_uri(uri: &str, path: &str, problems: &mut Problems) {
    let is_invalid = |c: char| c.is_control() || " \"<>\\^`{|}".contains(c);
    if uri.is_empty() || uri.chars().any(is_invalid) {
        return problems.add(path, "URI has invalid syntax.");
    }
    if uri.len() > MAX_LENGTH {
        return problems.add(path, format!("must not be longer than {MAX_LENGTH} characters"));
    }
    if let Some(message) = fetch_problem(uri) {
        problems.warn(path, &message);
    }
}

/// Why agents cannot fetch `uri`. They treat a string without `://` as a path on their host.
fn fetch_problem(uri: &str) -> Option<String> {
    if mesoform_oci::file_digest(uri).is_some() {
        return None;
    }
    let Some((scheme, _)) = uri.split_once("://") else {
        let message = "is neither a URL nor an absolute path; tasks will fail";
        return (!uri.starts_with('/')).then(|| message.to_owned());
    };
    let is_supported = SCHEMES.iter().any(|known| known.eq_ignore_ascii_case(scheme));
    (!is_supported).then(|| {
        format!("agents cannot fetch '{scheme}:'; tasks will fail. They fetch http, https and file")
    })
}
