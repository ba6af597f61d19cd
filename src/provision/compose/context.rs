//! The files of a build. mesoform packs them itself, since an engine would also read the keys of the cluster.

use regex::Regex;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

const MAX_DEPTH: usize = 200;
/// For a Dockerfile that is not in the context.
const ADDED_DOCKERFILE: &str = ".mesoform.Dockerfile";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Build {
    /// An absolute path, or a URL that the engine reads.
    pub context: String,
    pub dockerfile: Dockerfile,
    /// Of `docker build`.
    pub options: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Dockerfile {
    /// Relative to the context.
    Path(PathBuf),
    Inline(String),
}

/// A line of `.dockerignore`.
struct Rule {
    pattern: Regex,
    /// For a line with `!`: its part before the first wildcard.
    exception: Option<String>,
}

struct Packer<'a, W: Write> {
    root: &'a Path,
    rules: Vec<Rule>,
    secrets: Option<PathBuf>,
    tar: tar::Builder<W>,
}

pub fn is_url(context: &str) -> bool {
    context.contains("://") || context.starts_with("git@")
}

impl Build {
    pub fn is_remote(&self) -> bool {
        is_url(&self.context)
    }

    /// For the option `--file`.
    pub fn dockerfile_name(&self) -> PathBuf {
        let context = Path::new(&self.context);
        match &self.dockerfile {
            Dockerfile::Path(path) if self.is_remote() => path.clone(),
            Dockerfile::Path(path) => mesoform_files::normalize(&context.join(path))
                .strip_prefix(context)
                .map_or(ADDED_DOCKERFILE.into(), Path::to_owned),
            Dockerfile::Inline(_) => ADDED_DOCKERFILE.into(),
        }
    }

    /// Writes the context as a tar file, without the folder `secrets`, the credentials of clusters and the keys of backups.
    /// # Errors
    /// A file cannot be read, or `.dockerignore` is invalid.
    pub fn pack(&self, secrets: Option<&Path>, writer: impl Write) -> io::Result<()> {
        let root = Path::new(&self.context)
            .canonicalize()
            .map_err(|error| at(Path::new(&self.context), &error))?;
        let (dockerfile, own_rules) = match &self.dockerfile {
            Dockerfile::Inline(text) => (text.clone().into_bytes(), None),
            Dockerfile::Path(path) => {
                let path = root.join(path);
                (
                    std::fs::read(&path).map_err(|error| at(&path, &error))?,
                    Some(PathBuf::from(format!("{}.dockerignore", path.display()))),
                )
            }
        };
        let file =
            own_rules.into_iter().chain([root.join(".dockerignore")]).find(|file| file.is_file());
        let text = file
            .map(std::fs::read)
            .transpose()?
            .and_then(|bytes| mesoform_inventory::decode_text(&bytes))
            .unwrap_or_default();
        let name = self.dockerfile_name();
        let mut rules = text
            .lines()
            .filter_map(Rule::parse)
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| io::Error::other(format!(".dockerignore: {error}")))?;
        rules.extend(
            Regex::new(&format!("^{}$", regex::escape(&name.to_string_lossy())))
                .map(|pattern| Rule { pattern, exception: None }),
        );
        let mut packer = Packer {
            root: &root,
            rules,
            secrets: secrets.and_then(|it| it.canonicalize().ok()),
            tar: tar::Builder::new(writer),
        };

        packer.add_content(Path::new(""))?;
        let mut header = tar::Header::new_gnu();
        header.set_size(dockerfile.len() as u64);
        header.set_mode(0o644);
        packer.tar.append_data(&mut header, name, &dockerfile[..])?;
        packer.tar.into_inner()?.flush()
    }
}

impl<W: Write> Packer<'_, W> {
    /// All files belong to root, as when an engine reads the folder itself. BuildKit keeps the owners of an archive.
    fn add_entry(&mut self, path: &Path, name: &Path) -> io::Result<()> {
        let (metadata, mut header) = (path.symlink_metadata()?, tar::Header::new_gnu());
        header.set_metadata(&metadata);
        header.set_uid(0);
        header.set_gid(0);
        if metadata.is_symlink() {
            self.tar.append_link(&mut header, name, path.read_link()?)
        } else if metadata.is_dir() {
            self.tar.append_data(&mut header, name, io::empty())
        } else {
            self.tar.append_data(
                &mut header,
                name,
                io::Read::take(std::fs::File::open(path)?, metadata.len()),
            )
        }
    }

    fn add_content(&mut self, folder: &Path) -> io::Result<()> {
        let whole = self.root.join(folder);
        if folder.iter().count() > MAX_DEPTH {
            return Err(at(&whole, &io::Error::other("it is nested too deeply")));
        }
        let mut entries = whole
            .read_dir()
            .and_then(Iterator::collect::<io::Result<Vec<_>>>)
            .map_err(|error| at(&whole, &error))?;
        entries.sort_by_key(std::fs::DirEntry::file_name);
        for entry in entries {
            let (path, name, kind) =
                (entry.path(), folder.join(entry.file_name()), entry.file_type()?);
            let is_secret = entry.file_name().eq_ignore_ascii_case(".mesoform")
                || self.secrets.as_ref() == Some(&path)
                || path.join("operator.key").exists()
                || mesoform_files::is_backup_key(&path);
            if is_secret || !(kind.is_dir() || kind.is_file() || kind.is_symlink()) {
                continue;
            }
            let text = name.to_string_lossy();
            let is_sent = self
                .rules
                .iter()
                .rfind(|rule| rule.pattern.is_match(&text))
                .is_none_or(|rule| rule.exception.is_some());
            if is_sent {
                self.add_entry(&path, &name).map_err(|error| at(&path, &error))?;
            }
            let mut exceptions = self.rules.iter().filter_map(|rule| rule.exception.as_deref());
            if kind.is_dir()
                && (is_sent
                    || exceptions.any(|start| start.starts_with(&*text) || text.starts_with(start)))
            {
                self.add_content(&name)?;
            }
        }
        Ok(())
    }
}

impl Rule {
    /// The pattern also matches what is in a matching folder.
    fn parse(line: &str) -> Option<Result<Self, regex::Error>> {
        let line = Some(line.trim()).filter(|it| !it.is_empty() && !line.starts_with('#'))?;
        let parts = line
            .trim_start_matches('!')
            .trim()
            .split('/')
            .filter(|part| !matches!(*part, "" | "."));
        let glob = Some(Vec::from_iter(parts).join("/")).filter(|glob| !glob.is_empty())?;
        let (mut pattern, mut rest) = (String::new(), glob.as_str());
        while let Some(first) = rest.chars().next() {
            let wildcards = [("**/", "(?:.*/)?"), ("**", ".*"), ("*", "[^/]*"), ("?", "[^/]")];
            let class = rest
                .find(']')
                .filter(|_| first == '[')
                .and_then(|end| rest.get(..=end))
                .map(|class| (class, class));
            let (length, part) = match wildcards
                .into_iter()
                .find(|(wildcard, _)| rest.starts_with(wildcard))
                .or(class)
            {
                Some((wildcard, part)) => (wildcard.len(), part.to_owned()),
                None if first == '\\' => rest.chars().nth(1).map_or((1, String::new()), |it| {
                    (1 + it.len_utf8(), regex::escape(&it.to_string()))
                }),
                None => (first.len_utf8(), regex::escape(&first.to_string())),
            };
            pattern += &part;
            rest = rest.get(length..).unwrap_or_default();
        }
        let exception = line
            .starts_with('!')
            .then(|| glob.split(['*', '?', '[', '\\']).next().unwrap_or_default().to_owned());
        Some(
            Regex::new(&format!("(?s)^{pattern}(?:/.*)?$"))
                .map(|pattern| Self { pattern, exception }),
        )
    }
}

fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
