//! Filters for paths and URLs.

use super::{Filter, list};
use crate::template::environment::Arguments;
use mesoform_modules::text_of;
use percent_encoding::percent_decode_str;
use serde_json::{Value as Json, json};
use std::path::{Component, Path, PathBuf};

pub const FILTERS: &[(&str, Filter)] = &[
    ("basename", |value, _| {
        Ok(part_of(&value, |path| path.rsplit('/').next().unwrap_or_default().to_owned()))
    }),
    ("commonpath", |value, _| {
        value.as_array().ok_or("commonpath takes a list")?;
        let paths: Vec<PathBuf> = texts(&value).into_iter().map(PathBuf::from).collect();
        let mut common = paths.first().cloned().unwrap_or_default();
        while !paths.iter().all(|path| path.starts_with(&common)) && common.pop() {}
        Ok(common.display().to_string().into())
    }),
    ("dirname", |value, _| {
        Ok(part_of(&value, |path| match path.rsplit_once('/') {
            Some(("", _)) => "/".to_owned(),
            Some((folder, _)) => folder.trim_end_matches('/').to_owned(),
            None => String::new(),
        }))
    }),
    ("normpath", |value, _| {
        let text = text_of(&value);
        let path = text_of_path(&clean(Path::new(&text)));
        // In POSIX, exactly two leading slashes are implementation-defined, so keep them.
        let has_two_slashes = text.starts_with("//") && !text.starts_with("///");
        let path = if has_two_slashes { format!("/{path}") } else { path };
        Ok(path.into())
    }),
    ("path_join", |value, call_args| {
        if !value.is_string() && !value.is_array() {
            return Err("path_join takes a text or a list".to_owned());
        }
        let mut path = PathBuf::new();
        let parts = list(Some(&value)).into_iter().chain(call_args.values.iter().cloned());
        parts.for_each(|part| path.push(text_of(&part)));
        Ok(path.display().to_string().into())
    }),
    ("relpath", |value, call_args| {
        let start = call_args.text(0, "start").unwrap_or_else(|| ".".to_owned());
        let (path, start) = (clean(Path::new(&text_of(&value))), clean(Path::new(&start)));
        let common = path.components().zip(start.components()).take_while(|(a, b)| a == b).count();
        let mut relative: PathBuf =
            start.components().skip(common).map(|_| Component::ParentDir).collect();
        relative.extend(path.components().skip(common));
        Ok(text_of_path(&relative).into())
    }),
    ("splitext", |value, _| {
        let text = text_of(&value);
        let name = text.rsplit('/').next().unwrap_or_default();
        let at = name.rfind('.').filter(|at| name[..*at].chars().any(|c| c != '.'));
        let at = at.map_or(text.len(), |at| text.len() - name.len() + at);
        Ok(json!([&text[..at], &text[at..]]))
    }),
    ("urldecode", |value, _| {
        let text = text_of(&value).replace('+', " ");
        Ok(percent_decode_str(&text).decode_utf8_lossy().into())
    }),
    ("urlsplit", urlsplit),
    ("win_basename", |value, _| Ok(part_of(&value, |path| split_windows_path(path).1.to_owned()))),
    ("win_dirname", |value, _| Ok(part_of(&value, |path| split_windows_path(path).0.to_owned()))),
    ("win_splitdrive", |value, _| {
        let text = text_of(&value);
        Ok(json!(split_drive(&text)))
    }),
];

fn part_of(value: &Json, part: impl Fn(&str) -> String) -> Json {
    part(&text_of(value)).into()
}

/// Splits a Windows path into folder and name, like Python's `ntpath.split`.
fn split_windows_path(path: &str) -> (&str, &str) {
    const SLASHES: [char; 2] = ['\\', '/'];
    let (drive, rest) = split_drive(path);
    let (folder, name) = rest.split_at(rest.rfind(SLASHES).map_or(0, |at| at + 1));
    // The root keeps its slashes.
    let trimmed = folder.trim_end_matches(SLASHES);
    let folder = if trimmed.is_empty() { folder } else { trimmed };
    (&path[..drive.len() + folder.len()], name)
}

/// Splits a Windows path into the drive (`c:` or `\\server\share`) and the rest, like Python's `ntpath.splitdrive`.
fn split_drive(path: &str) -> (&str, &str) {
    let normal = path.replace('/', r"\");
    let end = if normal.starts_with(r"\\") {
        let has_prefix =
            normal.get(..8).is_some_and(|start| start.eq_ignore_ascii_case(r"\\?\UNC\"));
        let next = |from: usize| normal[from..].find('\\').map(|at| from + at);
        let share = next(if has_prefix { 8 } else { 2 });
        share.and_then(|at| next(at + 1)).unwrap_or(path.len())
    } else {
        let colon = path.char_indices().nth(1).filter(|(_, c)| *c == ':');
        colon.map_or(0, |(at, _)| at + 1)
    };
    path.split_at(end)
}

fn texts(value: &Json) -> Vec<String> {
    list(Some(value)).iter().map(text_of).collect()
}

fn urlsplit(value: Json, call_args: &Arguments) -> Result<Json, String> {
    let text = text_of(&value);
    let (rest, fragment) = text.split_once('#').unwrap_or((&text, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (scheme, rest) = rest.split_once("://").unwrap_or(("", rest));
    let (netloc, path) = match rest.find('/') {
        Some(at) if !scheme.is_empty() => rest.split_at(at),
        None if !scheme.is_empty() => (rest, ""),
        _ => ("", rest),
    };
    let (login, host) = netloc.rsplit_once('@').unwrap_or(("", netloc));
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let (name, port) = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|b| b.is_ascii_digit()) => {
            (name, port.parse::<u16>().ok())
        }
        _ => (host, None),
    };
    // IPv6 addresses are in brackets.
    let name = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).unwrap_or(name);
    let some = |text: &str| if text.is_empty() { Json::Null } else { json!(text) };
    let parts = json!({
        "fragment": fragment, "hostname": some(&name.to_lowercase()), "netloc": netloc, "password": some(password),
        "path": path, "port": port, "query": query, "scheme": scheme, "username": some(user),
    });
    match call_args.text(0, "query") {
        Some(part) => parts
            .get(&part)
            .cloned()
            .ok_or_else(|| format!("urlsplit: unknown URL component: {part}")),
        None => Ok(parts),
    }
}

/// The text of a path, with `.` for the current folder.
fn text_of_path(path: &Path) -> String {
    let text = path.display().to_string();
    if text.is_empty() { ".".to_owned() } else { text }
}

/// Removes `.` and `..` from a path.
fn clean(path: &Path) -> PathBuf {
    let mut clean = PathBuf::new();
    for part in path.components() {
        match part {
            Component::ParentDir if clean.file_name().is_some() => drop(clean.pop()),
            // The parent of `/` is `/`.
            Component::ParentDir if clean.has_root() => {}
            Component::CurDir => {}
            other => clean.push(other),
        }
    }
    clean
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Expected values are from ansible-core 2.19.
    #[test]
    fn paths_of_windows_are_split_as_in_python() {
        let call_args = Arguments { values: Vec::new(), named: serde_json::Map::new() };
        let filter = |name: &str, path: &str| {
            let (_, filter) = FILTERS.iter().find(|(known, _)| *known == name).unwrap();
            filter(json!(path), &call_args).unwrap()
        };
        for (path, folder, name, drive) in [
            (r"c:\dir\file.txt", r"c:\dir", "file.txt", "c:"),
            (r"c:\file", r"c:\", "file", "c:"),
            ("c:file", "c:", "file", "c:"),
            (r"é:\ü", r"é:\", "ü", "é:"),
            (r"\\srv\share\a\b", r"\\srv\share\a", "b", r"\\srv\share"),
            (r"\\srv\share", r"\\srv\share", "", r"\\srv\share"),
            (r"\\?\UNC\s\h\x", r"\\?\UNC\s\h\", "x", r"\\?\UNC\s\h"),
            ("//a//b", "//a//", "b", "//a/"),
            (r"a/b\c//", r"a/b\c", "", ""),
            ("/x", "/", "x", ""),
            ("", "", "", ""),
        ] {
            assert_eq!(filter("win_dirname", path), folder, "{path}");
            assert_eq!(filter("win_basename", path), name, "{path}");
            let parts = json!([drive, &path[drive.len()..]]);
            assert_eq!(filter("win_splitdrive", path), parts, "{path}");
        }
    }
}
