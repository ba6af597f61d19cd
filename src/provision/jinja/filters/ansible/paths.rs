//! Python's `os.path` and `ntpath`. Files are those of the operator's machine.

use super::arguments::{given, no_other_options, sequence, supported_str, text_of};
use crate::environment::Env;
use crate::filters::{Filter, Table, Test};
use mesoform_value::{Args, Error, Result, Value};
use std::rc::Rc;

pub const FILTERS: Table<Filter> = &[
    ("basename", |_, value, args| Ok(split(&path(&value, args)?, &['/']).1.into())),
    ("commonpath", commonpath),
    ("dirname", |_, value, args| Ok(split(&path(&value, args)?, &['/']).0.into())),
    ("expanduser", |env, value, args| match path(&value, args)? {
        path if path.starts_with('~') => resolve(env, "expanduser", &path),
        path => Ok(path.into()),
    }),
    ("expandvars", |env, value, args| match path(&value, args)? {
        path if path.contains('$') => resolve(env, "expandvars", &path),
        path => Ok(path.into()),
    }),
    ("fileglob", |env, value, args| lookup(env, "fileglob", &path(&value, args)?).map(Value::from)),
    ("normpath", normpath),
    ("path_join", path_join),
    ("realpath", |env, value, args| {
        no_other_options(&args)?;
        resolve(env, "realpath", &path(&value, args)?)
    }),
    ("relpath", relpath),
    ("splitext", |_, value, args| pair(&value, args, split_extension)),
    ("win_basename", |_, value, args| {
        Ok(split(split_drive(&path(&value, args)?).1, SLASHES).1.into())
    }),
    ("win_dirname", |_, value, args| {
        let path = path(&value, args)?;
        let (drive, rest) = split_drive(&path);
        Ok([drive, split(rest, SLASHES).0].concat().into())
    }),
    ("win_splitdrive", |_, value, args| pair(&value, args, split_drive)),
];

macro_rules! file_test {
    ($name:literal) => {
        ($name, |env, value, args| {
            args.none().and_then(|()| env.test_path($name, &[supported_str(&value)?]))
        })
    };
}

pub const TESTS: Table<Test> = &[
    ("abs", is_absolute),
    ("is_abs", is_absolute),
    ("is_same_file", is_same_file),
    ("same_file", is_same_file),
    file_test!("directory"),
    file_test!("exists"),
    file_test!("file"),
    file_test!("is_dir"),
    file_test!("is_file"),
    file_test!("is_link"),
    file_test!("is_mount"),
    file_test!("link"),
    file_test!("link_exists"),
    file_test!("mount"),
    file_test!("vaulted_file"),
];

const SLASHES: &[char] = &['\\', '/'];

/// The input of a filter that takes no arguments.
fn path(value: &Value, args: Args) -> Result<String> {
    args.none()?;
    match value {
        Value::Str(_) | Value::Markup(_) | Value::Bytes(_) => text_of(value),
        _ => Err(value.wrong_type("a path")),
    }
}

fn pair(value: &Value, args: Args, split: fn(&str) -> (&str, &str)) -> Result<Value> {
    let part = |part: &str| match value {
        Value::Bytes(_) => Value::Bytes(mesoform_value::text::to_bytes(part).into()),
        _ => part.into(),
    };
    Ok(Value::tuple(<[&str; 2]>::from(split(&path(value, args)?)).map(part)))
}

fn lookup(env: &Env, name: &str, path: &str) -> Result<Vec<Value>> {
    Rc::clone(env).lookup(name, Args::new(vec![path.into()]))
}

fn resolve(env: &Env, name: &str, path: &str) -> Result<Value> {
    Ok(lookup(env, name, path)?.pop().into())
}

fn is_absolute(_: &Env, value: Value, args: Args) -> Result<bool> {
    Ok(path(&value, args)?.starts_with('/'))
}

fn is_same_file(env: &Env, value: Value, args: Args) -> Result<bool> {
    let ([other], []) = args.bind(["f2"], [])?;
    env.test_path("same_file", &[supported_str(&value)?, supported_str(&other)?])
}

/// The folder and the name. Only the root keeps the slashes at its end.
fn split<'p>(path: &'p str, slashes: &[char]) -> (&'p str, &'p str) {
    let (folder, name) = path.split_at(path.rfind(slashes).map_or(0, |at| at + 1));
    match folder.trim_end_matches(slashes) {
        "" => (folder, name),
        trimmed => (trimmed, name),
    }
}

fn split_extension(path: &str) -> (&str, &str) {
    let name = split(path, &['/']).1.trim_start_matches('.');
    path.split_at(path.len() - name.rfind('.').map_or(0, |at| name.len() - at))
}

fn names(path: &str) -> Vec<&str> {
    path.split('/').filter(|name| !matches!(*name, "" | ".")).collect()
}

/// Like [`names`], with `..` only at the start of a relative path.
fn normal_names(path: &str) -> Vec<&str> {
    let mut normal = Vec::new();
    for name in names(path) {
        if name == ".." && normal.last().map_or(path.starts_with('/'), |last| *last != "..") {
            normal.pop();
        } else {
            normal.push(name);
        }
    }
    normal
}

fn common_length(a: &[&str], b: &[&str]) -> usize {
    a.iter().zip(b).take_while(|(a, b)| a == b).count()
}

fn or_dot(path: String) -> Value {
    if path.is_empty() { ".".into() } else { path.into() }
}

fn normpath(_: &Env, value: Value, args: Args) -> Result<Value> {
    let path = path(&value, args)?;
    // In POSIX, exactly two leading slashes can have a meaning of their own.
    let slashes = path.bytes().take_while(|byte| *byte == b'/').count();
    Ok(or_dot("/".repeat(if slashes > 2 { 1 } else { slashes }) + &normal_names(&path).join("/")))
}

fn relpath(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [start]) = args.bind([], ["start"])?;
    let start = given(start).unwrap_or_else(|| ".".into());
    let mut paths = [supported_str(&value)?, start.require_str()?].map(str::to_owned);
    if paths[0].is_empty() {
        return Err(Error::failed("the path is empty"));
    }
    let leaves_folder = paths.iter().any(|path| normal_names(path).first() == Some(&".."));
    if leaves_folder || paths[0].starts_with('/') != paths[1].starts_with('/') {
        let folder = resolve(env, "realpath", ".")?.to_text()?;
        paths = paths.map(|path| joined(folder.clone(), &path));
    }
    let (path, start) = (normal_names(&paths[0]), normal_names(&paths[1]));
    let common = common_length(&path, &start);
    Ok(or_dot([&vec![".."; start.len() - common], &path[common..]].concat().join("/")))
}

fn joined(folder: String, path: &str) -> String {
    match folder.chars().last() {
        _ if path.starts_with('/') => path.to_owned(),
        None | Some('/') => folder + path,
        Some(_) => folder + "/" + path,
    }
}

/// The strings of a list that is not empty.
fn paths(value: &Value) -> Result<Vec<String>> {
    match &sequence(value)?[..] {
        [] => Err(Error::failed("the list of paths is empty")),
        paths => paths.iter().map(|path| supported_str(path).map(str::to_owned)).collect(),
    }
}

fn path_join(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    if value.as_str().is_some() {
        return Ok(value);
    }
    Ok(paths(&value)?.iter().map(String::as_str).fold(String::new(), joined).into())
}

fn commonpath(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    let paths = paths(&value)?;
    let (mut common, is_absolute) = (names(&paths[0]), paths[0].starts_with('/'));
    for path in &paths {
        if path.starts_with('/') != is_absolute {
            return Err(Error::failed("cannot mix absolute and relative paths"));
        }
        common.truncate(common_length(&common, &names(path)));
    }
    Ok(format!("{}{}", if is_absolute { "/" } else { "" }, common.join("/")).into())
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
