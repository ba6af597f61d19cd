use super::stat::file_fields;
use crate::error::Result;
use crate::system::{FileKind, FileState, Mode, System, file_id, path_of, text_of_path};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Pattern, checksum, text_of};
use mesoform_value::text::from_bytes;
use serde_json::{Map, Value};
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Finds files by name, age, size and content.
pub struct Find;

impl Module for Find {
    fn names(&self) -> &'static [&'static str] {
        &["find"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const TYPES: &[&str] = &["any", "directory", "file", "link"];
        const ALL: &[&[Argument]] = &[&[
            Argument::list("paths").aliases(&["name", "path"]).required(),
            Argument::list("patterns").aliases(&["pattern"]),
            Argument::list("excludes").aliases(&["exclude"]),
            Argument::text("contains"),
            Argument::text("file_type").default("file").one_of(TYPES),
            Argument::text("age"),
            Argument::text("age_stamp").default("mtime").one_of(&["atime", "ctime", "mtime"]),
            Argument::text("size"),
            Argument::flag("recurse"),
            Argument::flag("hidden"),
            Argument::flag("follow"),
            Argument::flag("get_checksum"),
            Argument::text("checksum_algorithm")
                .default("sha1")
                .aliases(&["checksum", "checksum_algo"]),
            Argument::flag("use_regex"),
            Argument::flag("read_whole_file"),
            crate::argument::ENCODING,
            Argument::any("mode"),
            Argument::flag("exact_mode").default("yes"),
            Argument::integer("depth"),
            Argument::integer("limit"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let conditions = Conditions::new(arguments)?;
        let max_depth = match (arguments.flag("recurse"), arguments.integer("depth")) {
            (false, _) => 1,
            (true, Some(depth @ 1..)) => usize::try_from(depth).unwrap_or(usize::MAX),
            (true, _) => usize::MAX,
        };
        let limit = arguments.integer("limit").and_then(|limit| usize::try_from(limit).ok());
        let (mut files, mut examined, mut skipped) = (Vec::new(), 0, Map::new());
        'search: for path in arguments.list("paths") {
            let path = crate::system::expand_path(&path, &system.home);
            if system.stat(&path)?.is_none_or(|file| file.kind != FileKind::Folder) {
                let path_text = path.display().to_string();
                skipped
                    .insert(path_text.clone(), format!("'{path_text}' is not a directory").into());
                continue;
            }
            let mut pending = vec![(path, 1)];
            while let Some((folder, depth)) = pending.pop() {
                let paths = match system.paths(&folder) {
                    Ok(paths) => paths,
                    Err(error) => {
                        skipped.insert(folder.display().to_string(), error.to_string().into());
                        continue;
                    }
                };
                for path in paths {
                    if limit.is_some_and(|limit| files.len() >= limit) {
                        break 'search;
                    }
                    examined += 1;
                    let name = text_of_path(path.file_name().unwrap_or_default());
                    let Ok(Some(file)) = system.lstat(&path) else { continue };
                    let is_folder = match file.kind {
                        FileKind::Folder => true,
                        FileKind::Link(_) => {
                            arguments.flag("follow") && links_to_non_ancestor_folder(&path)
                        }
                        _ => false,
                    };
                    // As in Ansible, hidden folders are searched, too.
                    if is_folder && depth < max_depth {
                        pending.push((path.clone(), depth + 1));
                    } else if is_folder && arguments.flag("recurse") {
                        // Ansible also counts the first level below `depth`.
                        examined += system.names(&path).map_or(0, |names| names.len());
                    }
                    let is_hidden = name.starts_with('.') && !arguments.flag("hidden");
                    if !is_hidden && conditions.are_met(&name, &path, &file, system) {
                        // Another program can remove the file meanwhile.
                        files.extend(result_entry(&path, &file, arguments));
                    }
                }
            }
        }
        let message = match (limit, skipped.is_empty()) {
            (Some(limit), _) if files.len() >= limit => "Limit of matches reached",
            (_, true) => "All paths examined",
            _ => "Not all paths examined, check warnings for details",
        };
        let mut outcome = Outcome::new(false);
        for (path, cause) in &skipped {
            let cause = text_of(cause);
            let warning = format!("Skipped '{path}' path due to this access issue: {cause}\n");
            outcome = outcome.with_warning(warning);
        }
        let outcome = outcome.with("matched", files.len()).with("files", files);
        let outcome = outcome.with("examined", examined).with("skipped_paths", skipped);
        Ok(outcome.with("msg", message))
    }
}

/// Whether a symlink points to a folder that is not one of its ancestors. Following a link to an
/// ancestor would cause an endless loop.
pub fn links_to_non_ancestor_folder(link: &Path) -> bool {
    let id = |path: &Path| {
        let found = fs::metadata(path).ok()?;
        found.is_dir().then(|| file_id(&found))
    };
    let target = id(link);
    target.is_some() && link.ancestors().skip(1).all(|folder| id(folder) != target)
}

/// The conditions for the files in the result.
struct Conditions {
    kind: String,
    patterns: Vec<Glob>,
    excludes: Vec<Glob>,
    contains: Option<Pattern>,
    reads_whole_files: bool,
    /// The mode, and whether a file's mode must equal it. If not, one shared permission bit is
    /// enough.
    mode: Option<(Mode, bool)>,
    /// The minimum age in seconds or, if negative, the maximum.
    age: Option<i64>,
    /// The timestamp that determines the age: `atime`, `ctime` or `mtime`.
    age_stamp: String,
    /// The minimum size of files in bytes or, if negative, the maximum.
    size: Option<i64>,
}

impl Conditions {
    fn new(arguments: &Arguments) -> Result<Self> {
        let globs = |name: &str| -> Result<Vec<Glob>> {
            // As in Ansible, a regular expression must match from the beginning of the name.
            let make = |text: String| match arguments.flag("use_regex") {
                true => Pattern::new(&format!("^(?:{text})")).map(Glob::Regex),
                false => Ok(Glob::new(&text)),
            };
            arguments.list(name).into_iter().map(make).collect()
        };
        let number = |name: &str, units: &[(char, i64)]| {
            arguments.text(name).map(|text| parse_number(&text, units)).transpose()
        };
        const AGES: &[(char, i64)] =
            &[('s', 1), ('m', 60), ('h', 3600), ('d', 86_400), ('w', 604_800)];
        const SIZES: &[(char, i64)] =
            &[('b', 1), ('k', 1 << 10), ('m', 1 << 20), ('g', 1 << 30), ('t', 1 << 40)];
        let kind = arguments.value("file_type");
        Ok(Self {
            patterns: globs("patterns")?,
            excludes: globs("excludes")?,
            // As in Ansible, `contains` must match at the start of a line or, with
            // `read_whole_file`, anywhere. It has an effect only with `file_type: file`.
            contains: match arguments.text("contains").filter(|_| kind == "file") {
                Some(text) if arguments.flag("read_whole_file") => Some(Pattern::new(&text)?),
                Some(text) => Some(Pattern::new(&format!("^(?:{text})"))?),
                None => None,
            },
            reads_whole_files: arguments.flag("read_whole_file"),
            mode: match arguments.any("mode") {
                Some(mode) => Some((Mode::parse(mode)?, arguments.flag("exact_mode"))),
                None => None,
            },
            age: number("age", AGES)?,
            age_stamp: arguments.value("age_stamp"),
            size: number("size", SIZES)?,
            kind,
        })
    }

    fn are_met(&self, name: &str, path: &Path, file: &FileState, system: &System) -> bool {
        let is_kind = match self.kind.as_str() {
            "any" => true,
            "directory" => file.kind == FileKind::Folder,
            "link" => matches!(file.kind, FileKind::Link(_)),
            _ => file.kind == FileKind::File,
        };
        let size = i64::try_from(file.size).unwrap_or(i64::MAX);
        let is_within = |value: i64, limit: i64| {
            if limit < 0 { value <= limit.saturating_neg() } else { value >= limit }
        };
        let contains_text = |pattern: &Pattern| {
            let bytes = system.read(path).ok().flatten().unwrap_or_default();
            let text = from_bytes(&bytes);
            match self.reads_whole_files {
                true => pattern.is_match(&text),
                false => text.lines().any(|line| pattern.is_match(line)),
            }
        };
        let has_mode = |(wanted, is_exact): &(Mode, bool)| {
            // As in Ansible, `u+x` is compared as the mode 0100.
            let (no_permissions, is_folder, umask) = (0, false, 0);
            let wanted = wanted.apply(no_permissions, is_folder, umask);
            if *is_exact { file.mode == wanted } else { file.mode & wanted != 0 }
        };
        is_kind
            && (self.patterns.is_empty() || self.patterns.iter().any(|glob| glob.is_match(name)))
            && !self.excludes.iter().any(|glob| glob.is_match(name))
            && self.age.is_none_or(|limit| is_within(self.age_of(path, file), limit))
            && self.size.is_none_or(|limit| file.kind != FileKind::File || is_within(size, limit))
            && self.mode.as_ref().is_none_or(has_mode)
            && self.contains.as_ref().is_none_or(contains_text)
    }

    /// Seconds since the file's time stamp. In check mode, files that earlier tasks would create have age 0.
    fn age_of(&self, path: &Path, file: &FileState) -> i64 {
        let found = fs::symlink_metadata(path).ok().filter(|_| !file.is_predicted);
        let Some(found) = found else { return 0 };
        let time = match self.age_stamp.as_str() {
            "atime" => found.atime(),
            "ctime" => found.ctime(),
            _ => found.mtime(),
        };
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        i64::try_from(now.as_secs()).unwrap_or(i64::MAX) - time
    }
}

/// Parses a number with a unit, such as `-2w` or `10k`. `units` has the factor of each unit.
fn parse_number(text: &str, units: &[(char, i64)]) -> Result<i64> {
    let bad = || ModuleError::new(format!("failed to process '{text}' as an age or size"));
    let unit = text.chars().last().ok_or_else(bad)?.to_ascii_lowercase();
    let (number, factor) = match units.iter().find(|(name, _)| *name == unit) {
        Some((_, factor)) => (&text[..text.len() - 1], *factor),
        None => (text, 1),
    };
    number.trim().parse::<i64>().map(|number| number.saturating_mul(factor)).map_err(|_| bad())
}

/// The description of a file in the result. `None` if it does not exist any more.
fn result_entry(path: &Path, file: &FileState, arguments: &Arguments) -> Option<Value> {
    let mut fields = file_fields(path, file).ok()?;
    if arguments.flag("get_checksum") && file.kind == FileKind::File {
        let sum = checksum::of_file(&arguments.value("checksum_algorithm"), path);
        let sum = sum.and_then(std::io::Result::ok);
        fields.extend(sum.map(|sum| ("checksum".to_owned(), sum.into())));
    }
    Some(Value::Object(fields))
}

/// The existing paths that match an absolute glob, such as `/opt/app-*`.
pub fn matching_paths(pattern: &Path, system: &System) -> Vec<PathBuf> {
    let mut found = vec![PathBuf::from("/")];
    for part in pattern.components().skip(1) {
        let part = text_of_path(part);
        let mut next = Vec::new();
        for folder in found {
            if !part.contains(['*', '?', '[']) {
                let path = folder.join(path_of(&part));
                let exists = system.lstat(&path).is_ok_and(|file| file.is_some());
                next.extend(exists.then_some(path));
                continue;
            }
            let glob = Glob::new(&part);
            // As in a shell, `*` does not match hidden files.
            let is_match = |name: &&String| {
                glob.is_match(name) && (!name.starts_with('.') || part.starts_with('.'))
            };
            let names = system.names(&folder).unwrap_or_default();
            next.extend(names.iter().filter(is_match).map(|name| folder.join(name)));
        }
        found = next;
    }
    found
}

/// A pattern for file names: a shell glob or, with `use_regex`, a regular expression.
pub enum Glob {
    Regex(Pattern),
    /// An invalid glob, which is compared literally.
    Exact(String),
}

impl Glob {
    pub fn new(glob: &str) -> Self {
        let mut regex = String::from("^");
        let mut in_class = false;
        for c in glob.chars() {
            match c {
                '[' if !in_class => {
                    regex.push('[');
                    in_class = true;
                }
                '!' if regex.ends_with('[') => regex.push('^'),
                ']' if in_class => {
                    regex.push(']');
                    in_class = false;
                }
                '*' if !in_class => regex.push_str(".*"),
                '?' if !in_class => regex.push('.'),
                c if in_class || c.is_alphanumeric() || matches!(c, '_' | '-' | ' ' | '/') => {
                    regex.push(c);
                }
                c => regex.extend(['\\', c]),
            }
        }
        regex.push_str(r"\Z");
        Pattern::new(&regex).map_or_else(|_| Self::Exact(glob.to_owned()), Self::Regex)
    }

    pub fn is_match(&self, name: &str) -> bool {
        match self {
            Self::Regex(pattern) => pattern.is_match(name),
            Self::Exact(text) => text == name,
        }
    }
}
