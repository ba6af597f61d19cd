use crate::cache::Cache;
use crate::download::{Downloader, Progress};
use crate::root_dir::RelativePath;
use crate::sandbox::{Owner, Sandbox};
use crate::source::{self, Source};
use crate::unpack::{self, Kind};
use crate::{Cause, FetchError, InvalidItem, Limits, Proxies};
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

/// A file for a task, as in Mesos' `CommandInfo.URI`.
#[derive(Clone, PartialEq, Eq)]
pub struct Item {
    pub uri: String,
    /// Make the file executable instead of unpacking it.
    pub executable: bool,
    /// Unpack archives and compressed files into the sandbox.
    pub extract: bool,
    /// Keep the download in the cache for other tasks.
    pub cache: bool,
    /// The path in the sandbox. By default the last part of the URI.
    pub output_file: Option<String>,
}

/// Settings of a [`Fetcher`].
#[derive(Debug, Clone, Default)]
pub struct Settings {
    /// The cache folder, which must not contain other files. `None`: no cache.
    pub cache: Option<PathBuf>,
    /// Maximum size of the cache, in bytes.
    pub cache_bytes: u64,
    /// The folder that has the stored files, each named by its digest in hexadecimal.
    pub stored: PathBuf,
    pub proxies: Proxies,
    pub limits: Limits,
}

#[derive(Debug)]
pub struct Fetcher {
    downloader: Downloader,
    cache: Option<Cache>,
    stored: PathBuf,
    limits: Limits,
}

/// How to fetch a valid item.
struct Plan {
    display_uri: String,
    source: Source,
    name: String,
    target: RelativePath,
    mode: u32,
    unpack: Option<Kind>,
    cache: bool,
}

impl Fetcher {
    /// # Errors
    /// The TLS settings or the URL of a proxy are invalid.
    pub fn new(settings: Settings) -> Result<Self, FetchError> {
        let Settings { cache, cache_bytes, stored, proxies, limits } = settings;
        let downloader = Downloader::new(&proxies, limits.clone())?;
        let cache = cache.map(|folder| Cache::new(folder, cache_bytes));
        Ok(Self { downloader, cache, stored, limits })
    }

    /// Fetches `items` into `directory`, one after the other. The directory and its new files belong to `owner` (user
    /// and group; `None`: those of this process). Files of the host are read with the owner's permissions. `progress`
    /// receives messages for users.
    ///
    /// # Errors
    /// Either all invalid items, or the first one that could not be fetched.
    pub async fn fetch(
        &self,
        items: &[Item],
        directory: &Path,
        owner: Option<(u32, u32)>,
        progress: &(dyn Fn(String) + Sync),
    ) -> Result<(), FetchError> {
        let plans = plan(items)?;
        let owner = owner.and_then(Owner::new);
        let sandbox = Sandbox::open(directory, owner, &self.limits)
            .map_err(|source| FetchError::Directory { path: directory.to_owned(), source })?;
        for plan in plans {
            let uri = plan.display_uri.clone();
            let fetched = self.fetch_item(plan, &sandbox, progress).await;
            fetched.map_err(|cause| FetchError::Item { uri, cause })?;
        }
        Ok(())
    }

    async fn fetch_item(
        &self,
        plan: Plan,
        sandbox: &Sandbox,
        report: &(dyn Fn(String) + Sync),
    ) -> Result<(), Cause> {
        let Plan { source, name, target, mode, unpack, cache, .. } = plan;
        let progress = Progress::new(&name, report);
        let cached = match (&source, &self.cache) {
            (Source::Http(url), Some(cache_dir)) if cache => {
                Some(cache_dir.get(&self.downloader, url, &progress).await?)
            }
            (Source::Stored(digest), _) => File::open(self.stored.join(digest.hex())).ok(),
            _ => None,
        };
        let file = match (cached, source) {
            // As in Mesos, archives in the cache are unpacked without a copy in the sandbox.
            (Some(file), _) if unpack.is_some() => file,
            (Some(file), _) => {
                copy(Original::Cached(file), target, mode, sandbox, &self.limits).await?
            }
            (None, Source::Stored(_)) => return Err(write_error(io::ErrorKind::NotFound.into())),
            (None, Source::File(path)) => {
                copy(Original::OnHost(path), target, mode, sandbox, &self.limits).await?
            }
            (None, Source::Http(url)) => {
                let file = sandbox
                    .run(move |folder, _| folder.create_file(&target, mode).map_err(write_error))
                    .await?;
                let destination = file.try_clone().map_err(write_error)?;
                let fetched = self.downloader.get(&url, destination, None, &progress).await;
                if fetched.is_err() {
                    // The task will not start, so free the disk space.
                    let _ = file.set_len(0);
                }
                fetched.map(|_| file)?
            }
        };
        let Some(kind) = unpack else { return Ok(()) };
        report(format!("unpacking {name}"));
        sandbox.run(move |folder, budget| unpack::unpack(file, &kind, folder, budget)).await
    }
}

/// Validates the items. Reports all invalid items, not only the first.
fn plan(items: &[Item]) -> Result<Vec<Plan>, FetchError> {
    let mut invalid = Vec::new();
    let mut plans = Vec::new();
    for item in items {
        match item.plan() {
            Ok(plan) => plans.push(plan),
            Err(cause) => {
                invalid.push(InvalidItem { uri: source::redact(item.uri.trim_start()), cause });
            }
        }
    }
    if invalid.is_empty() { Ok(plans) } else { Err(FetchError::Invalid(invalid)) }
}

impl Item {
    fn plan(&self) -> Result<Plan, String> {
        // As in Mesos, only leading whitespace is ignored.
        let uri = self.uri.trim_start();
        let source = Source::parse(uri)?;
        let output = self.output_file.as_deref().filter(|output| !output.is_empty());
        let path = output.map_or_else(|| source::file_name(uri), Ok)?;
        let target = RelativePath::parse(path.as_bytes()).ok().filter(|_| !path.starts_with('/'));
        let target = target.ok_or_else(|| {
            format!("{path:?} is not a path below the sandbox; set a relative one (\"destPath\")")
        })?;
        let name = path.rsplit('/').next().unwrap_or(path);
        let unpack = (self.extract && !self.executable).then(|| Kind::of(name)).flatten();
        Ok(Plan {
            display_uri: source::redact(uri),
            source,
            // The name appears in messages, so remove the query, which may contain credentials.
            name: name.split('?').next().unwrap_or_default().to_owned(),
            target,
            mode: if self.executable { 0o755 } else { 0o644 },
            unpack,
            cache: self.cache,
        })
    }
}

/// A file to copy into the sandbox.
enum Original {
    Cached(File),
    /// A file of the host. It is opened with the permissions of the task's user.
    OnHost(PathBuf),
}

async fn copy(
    original: Original,
    target: RelativePath,
    mode: u32,
    sandbox: &Sandbox,
    limits: &Limits,
) -> Result<File, Cause> {
    let limit = limits.file_bytes;
    let work = move |folder: &mut crate::root_dir::RootDir, _: &mut _| {
        let source = match original {
            Original::Cached(file) => file,
            Original::OnHost(path) => open(path)?,
        };
        let mut copy = folder.create_file(&target, mode).map_err(write_error)?;
        let size = io::copy(&mut source.take(limit.saturating_add(1)), &mut copy);
        match size {
            Ok(size) if size <= limit => return Ok(copy),
            Ok(_) => {}
            Err(source) => return Err(write_error(source)),
        }
        let _ = copy.set_len(0);
        Err(Cause::FileTooLarge { limit })
    };
    sandbox.run(work).await
}

/// Opens a regular file. Reading devices or pipes may never end.
fn open(path: PathBuf) -> Result<File, Cause> {
    let file =
        OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK | libc::O_NOCTTY).open(path);
    let file = file.map_err(Cause::Read)?;
    if file.metadata().map_err(Cause::Read)?.is_file() { Ok(file) } else { Err(Cause::NotAFile) }
}

fn write_error(source: io::Error) -> Cause {
    Cause::Write { path: "the sandbox".into(), source }
}
