use super::Api;
use super::sandbox::{self, AccessError};
use crate::paths::AgentPaths;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use mesoform_http::error_response;
use mesoform_mesosapi::{OperatorCall, views};
use nix::unistd::{Gid, Group, Uid, User};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::Metadata;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Maximum number of entries in a response.
const MAX_ENTRIES: usize = 10_000;

#[derive(Debug, Deserialize)]
pub struct BrowseQuery {
    path: String,
}

/// An entry of the response, as in Mesos.
#[derive(Debug, Serialize)]
struct Entry {
    gid: String,
    mode: String,
    mtime: f64,
    nlink: u64,
    path: String,
    size: u64,
    uid: String,
}

/// `/files/browse`: the entries of a folder in a sandbox.
pub async fn browse(State(api): State<Arc<Api>>, Query(query): Query<BrowseQuery>) -> Response {
    let paths = api.paths.clone();
    match tokio::task::spawn_blocking(move || list(&paths, &query.path, Entry::from_metadata)).await
    {
        Ok(Ok((entries, count))) => {
            api.responses.build(move || response(axum::Json(entries), count)).await
        }
        Ok(Err(error)) => error.response(),
        Err(error) => error_response(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()),
    }
}

/// The response to LIST_FILES. It blocks.
pub fn list_files(paths: &AgentPaths, path: &str, call: &OperatorCall) -> Response {
    let file_info = |metadata: &Metadata, path: &Path| {
        let mut info = json!(Entry::from_metadata(metadata, path));
        (info["mode"], info["mtime"]) =
            (metadata.mode().into(), views::time(metadata.mtime() as f64));
        info
    };
    match list(paths, path, file_info) {
        Ok((infos, count)) => response(call.respond(json!({ "file_infos": infos })), count),
        Err(error) => error.response(),
    }
}

/// Builds the response. `count` is the total number of entries in the folder. Adds a `Warning`
/// header if the response does not list all of them.
fn response(entries: impl IntoResponse, count: usize) -> Response {
    if count <= MAX_ENTRIES {
        return entries.into_response();
    }
    let warning =
        format!("299 mesoform \"only the first {MAX_ENTRIES} of {count} files are listed\"");
    ([(header::WARNING, warning)], entries).into_response()
}

/// Returns up to [`MAX_ENTRIES`] entries of a folder, and the total number of entries.
fn list<T>(
    paths: &AgentPaths,
    path: &str,
    describe: fn(&Metadata, &Path) -> T,
) -> Result<(Vec<T>, usize), AccessError> {
    let sandbox_file = sandbox::open(paths, path)?;
    // Uses the file descriptor, since the path may have changed.
    let folder = PathBuf::from(format!("/proc/self/fd/{}", sandbox_file.file.as_raw_fd()));
    let (names, count) = first_names(&folder, MAX_ENTRIES)?;
    let entry = |name: &OsString| {
        let metadata = std::fs::symlink_metadata(folder.join(name)).ok()?;
        Some(describe(&metadata, &Path::new(path).join(name)))
    };
    Ok((names.iter().filter_map(entry).collect(), count))
}

/// Returns the first `limit` names in sorted order, and the total count. Keeps only `limit` names in memory.
fn first_names(folder: &Path, limit: usize) -> std::io::Result<(BTreeSet<OsString>, usize)> {
    let (mut names, mut count) = (BTreeSet::new(), 0);
    for entry in std::fs::read_dir(folder)?.flatten() {
        count += 1;
        names.insert(entry.file_name());
        if names.len() > limit {
            names.pop_last();
        }
    }
    Ok((names, count))
}

impl Entry {
    fn from_metadata(metadata: &Metadata, path: &Path) -> Self {
        Self {
            gid: group(metadata.gid()),
            mode: mode(metadata),
            mtime: metadata.mtime() as f64,
            nlink: metadata.nlink(),
            path: path.display().to_string(),
            size: metadata.size(),
            uid: user(metadata.uid()),
        }
    }
}

fn user(uid: u32) -> String {
    let entry = User::from_uid(Uid::from_raw(uid)).ok().flatten();
    entry.map_or_else(|| uid.to_string(), |user| user.name)
}

fn group(gid: u32) -> String {
    let entry = Group::from_gid(Gid::from_raw(gid)).ok().flatten();
    entry.map_or_else(|| gid.to_string(), |group| group.name)
}

/// The format of `ls -l`: `-rw-r--r--`.
fn mode(metadata: &Metadata) -> String {
    let kind = metadata.file_type();
    let first = if kind.is_dir() {
        'd'
    } else if kind.is_symlink() {
        'l'
    } else {
        '-'
    };
    let bits = metadata.mode();
    // Bit 8 is the owner's `r`, and bit 0 the `x` of others.
    let letter =
        |bit: u32| if (bits >> bit) & 1 == 1 { ['x', 'w', 'r'][bit as usize % 3] } else { '-' };
    std::iter::once(first).chain((0..9).rev().map(letter)).collect()
}

#[cfg(test)]
mod tests {
    use super::first_names;

    #[test]
    fn the_first_files_of_a_large_folder_are_listed() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["d", "b", "a", "c"] {
            std::fs::write(folder.path().join(name), "").unwrap();
        }
        let (names, count) = first_names(folder.path(), 2).unwrap();
        assert_eq!((Vec::from_iter(names), count), (vec!["a".into(), "b".into()], 4));
    }
}
