//! Gives a folder in a persistent volume its first content. The content is written beside the folder and then
//! renamed, so a crash leaves no half of it, and a folder with data is never written.
//!
//! The engine writes the files, through a container that never starts. So they get their owners even if the agent is
//! not root, or the engine maps its users.

use super::image::Image;
use super::{create, owner};
use crate::container::{Container, ManagedFolder};
use crate::engine::{Engine, EngineError, RETRY_PAUSE, SLOW_REQUEST_TIMEOUT, containers};
use crate::executor::events::{Event, EventSender};
use bollard::models::{ContainerCreateBody, HostConfig};
use bollard::query_parameters::{
    DownloadFromContainerOptionsBuilder, UploadToContainerOptionsBuilder,
};
use futures::StreamExt as _;
use mesoform_oci::{Digest, OWNERS_SUFFIX, Owners};
use nix::fcntl::{Flock, FlockArg};
use std::fs::{self, File};
use std::io::{self, Seek as _, Write as _};
use std::path::{Component, Path, PathBuf};
use std::time::Duration;
use tar::{Archive, Builder, EntryType, Header};

const REPORT_INTERVAL: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(3600);
/// Where the container has the volume.
const MOUNT: &str = "/.mesoform-volume";

struct Filler<'a> {
    engine: &'a Engine,
    container: &'a Container,
    image: &'a Image,
    sandbox: &'a Path,
    /// Of the container that never starts.
    name: String,
}

/// # Errors
/// A message for users.
pub async fn all(
    engine: &Engine,
    container: &Container,
    image: &Image,
    sandbox: &Path,
    events: &EventSender,
) -> Result<(), String> {
    let filler =
        Filler { engine, container, image, sandbox, name: format!("{}-fill", container.name) };
    let work = async {
        for (folder, source) in
            container.fills.iter().filter(|(folder, source)| is_due(folder, source))
        {
            let result = filler.fill(folder, source).await;
            let _ = containers::remove(engine, &filler.name).await;
            result.map_err(|error| {
                format!("a volume cannot get the content of '{source}': {error}")
            })?;
        }
        Ok(())
    };
    let report = async {
        for round in 1..TIMEOUT.as_secs() / REPORT_INTERVAL.as_secs() {
            tokio::time::sleep(REPORT_INTERVAL).await;
            events
                .send(Event::Progress(format!(
                    "filling its volumes for {} s",
                    round * REPORT_INTERVAL.as_secs()
                )))
                .await;
        }
    };
    tokio::select! {
        result = work => result,
        () = report => Err("filling its volumes has taken an hour".to_owned()),
    }
}

/// As in Docker, an image also fills a folder that exists, if that is empty.
fn is_due(folder: &ManagedFolder, source: &str) -> bool {
    let path = folder.root.join(&folder.subfolder);
    match path.symlink_metadata() {
        Ok(found) => {
            source.starts_with('/')
                && found.is_dir()
                && path.read_dir().is_ok_and(|mut it| it.next().is_none())
        }
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    }
}

impl Filler<'_> {
    async fn fill(&self, folder: &ManagedFolder, source: &str) -> io::Result<()> {
        let volume = loop {
            match Flock::lock(File::open(&folder.root)?, FlockArg::LockExclusiveNonblock) {
                Ok(volume) => break volume,
                Err(_) => tokio::time::sleep(RETRY_PAUSE / 10).await,
            }
        };
        if !is_due(folder, source) {
            return Ok(());
        }
        self.create_container(&folder.root).await.map_err(io::Error::other)?;
        let (mut original, target) =
            (tempfile::tempfile_in(&folder.root)?, folder.root.join(&folder.subfolder));
        let is_from_image = source.starts_with('/') && self.download(source, &mut original).await?;
        // Another container may have mounted a folder that exists, so that is not replaced.
        let is_new = !target.exists();
        if !is_from_image && !is_new {
            return Ok(());
        }
        let temporary = format!(
            ".fill-{}",
            Digest::of(format!("{} {source} {}", self.image.id, target.display()).as_bytes())
                .short()
        );
        let name = if is_new { PathBuf::from(temporary) } else { folder.subfolder.clone() };
        let user = [self.container.body.user.as_deref(), self.image.config.user.as_deref()]
            .into_iter()
            .flatten()
            .find(|it| !it.is_empty());
        let owner = if is_from_image {
            None
        } else {
            owner::resolve(self.engine, &self.name, user.unwrap_or("0:0")).await
        };
        let is_sent = !source.is_empty() && !source.starts_with('/');
        let sent = is_sent.then(|| self.sandbox.join(source));
        let (renamed, top) = (tempfile::tempfile_in(&folder.root)?, name.clone());
        let source = PathBuf::from(source);
        let list = self.sandbox.join(format!("{}{OWNERS_SUFFIX}", source.display()));
        let prepare = move || {
            // A container that starts as root may change to any user, so the files keep the owners that they had.
            let is_root = owner.is_some_and(|(uid, _)| uid == 0) && sent.is_some();
            let owners = if is_root { read_owners(&list)? } else { Owners::new() };
            let owner_of = |path: &Path| {
                let path = PathBuf::from_iter(source.iter().chain(path));
                owners.get(&*path.to_string_lossy()).copied().or(owner)
            };
            sent.map_or(Ok(()), |folder| pack(&folder, &mut original))?;
            rename_entries(original, renamed, &top, owner_of)
        };
        self.upload(tokio::task::spawn_blocking(prepare).await??).await?;
        let written = folder.root.join(name);
        let finish = move || {
            nix::unistd::syncfs(&*volume)?;
            fs::rename(written, target)?;
            volume.sync_all()
        };
        tokio::task::spawn_blocking(finish).await?
    }

    /// Its labels let the agent remove it if this executor ends meanwhile.
    async fn create_container(&self, volume: &Path) -> Result<(), EngineError> {
        let bind = format!(
            "{}:{MOUNT}:rw{}",
            volume.display(),
            if self.container.selinux { ",z" } else { "" }
        );
        // Podman copies into the volumes that an image defines only at a start. A tmpfs keeps it from creating them.
        let of_image =
            self.image.config.volumes.iter().flatten().map(|path| (path.clone(), String::new()));
        let tmpfs = self.engine.is_podman().await?.then(|| of_image.collect());
        let request = ContainerCreateBody {
            image: Some(self.image.id.clone()),
            labels: self.container.body.labels.clone(),
            cmd: Some(vec!["none".into()]),
            user: Some("0".into()),
            host_config: Some(HostConfig {
                binds: Some(vec![bind]),
                tmpfs,
                network_mode: Some("none".into()),
                ..HostConfig::default()
            }),
            ..ContainerCreateBody::default()
        };
        containers::remove(self.engine, &self.name).await?;
        create::take_or_create(
            self.engine,
            &self.name,
            async { request },
            create::EarlyContainer::TakeOver,
        )
        .await
    }

    /// Returns false if the image has no folder at `path`.
    async fn download(&self, path: &str, archive: &mut File) -> io::Result<bool> {
        // The dot follows a link.
        for path in [path.to_owned(), format!("{path}/.")] {
            let options = DownloadFromContainerOptionsBuilder::default().path(&path).build();
            let mut chunks =
                self.engine.docker().download_from_container(&self.name, Some(options));
            while let Some(chunk) =
                tokio::time::timeout(SLOW_REQUEST_TIMEOUT, chunks.next()).await?
            {
                match chunk.map_err(|error| self.engine.error(&error)) {
                    Ok(chunk) => archive.write_all(&chunk)?,
                    Err(EngineError::NotFound { .. }) if archive.stream_position()? == 0 => {
                        return Ok(false);
                    }
                    Err(error) => return Err(io::Error::other(error)),
                }
            }
            archive.rewind()?;
            if Archive::new(&*archive)
                .entries()?
                .next()
                .transpose()?
                .is_some_and(|top| top.header().entry_type().is_dir())
            {
                return Ok(true);
            }
            archive.set_len(0)?;
            archive.rewind()?;
        }
        Ok(false)
    }

    async fn upload(&self, archive: File) -> io::Result<()> {
        let options =
            UploadToContainerOptionsBuilder::default().path(MOUNT).copy_uidgid("false").build();
        let body = bollard::body_try_stream(tokio_util::io::ReaderStream::with_capacity(
            tokio::fs::File::from_std(archive),
            1 << 20,
        ));
        let docker = self.engine.docker().clone().with_timeout(TIMEOUT);
        docker
            .upload_to_container(&self.name, Some(options), body)
            .await
            .map_err(|error| io::Error::other(self.engine.error(&error)))
    }
}

/// Empty if the sender has listed none.
fn read_owners(list: &Path) -> io::Result<Owners> {
    if !list.symlink_metadata().is_ok_and(|it| it.is_file()) {
        return Ok(Owners::new());
    }
    Ok(serde_json::from_reader(io::BufReader::new(File::open(list)?))?)
}

fn pack(folder: &Path, archive: &mut File) -> io::Result<()> {
    if !folder.symlink_metadata()?.is_dir() {
        return Err(io::Error::other("it is no folder in the sandbox"));
    }
    let mut builder = Builder::new(archive);
    builder.follow_symlinks(false);
    builder.sparse(false);
    builder.append_dir_all("top", folder)?;
    builder.finish()
}

/// Copies the archive of a folder, which is its first entry, and calls that `top`. An empty archive gives an empty folder.
/// `owner_of` gets the paths within the folder.
fn rename_entries(
    mut original: File,
    renamed: File,
    top: &Path,
    owner_of: impl Fn(&Path) -> Option<(u32, u32)>,
) -> io::Result<File> {
    original.rewind()?;
    let (mut archive, mut builder, mut depth) = (
        Archive::new(io::BufReader::new(original)),
        Builder::new(io::BufWriter::new(renamed)),
        None,
    );
    let with_owner = |mut header: Header, path: &Path| {
        if let Some((uid, gid)) = owner_of(path) {
            header.set_uid(uid.into());
            header.set_gid(gid.into());
        }
        header
    };
    let parts = |path: &Path| {
        PathBuf::from_iter(path.components().filter(|it| matches!(it, Component::Normal(_))))
    };
    for entry in archive.entries()? {
        let mut entry = entry?;
        let (path, old) = (parts(&entry.path()?), entry.header());
        let depth = *depth.get_or_insert(path.iter().count());
        let below_top =
            |path: &Path| PathBuf::from_iter(top.iter().chain(parts(path).iter().skip(depth)));
        let header =
            header_of(old.entry_type(), old.mode()?, (old.uid()?, old.gid()?), old.mtime()?);
        let mut header = with_owner(header, &PathBuf::from_iter(path.iter().skip(depth)));
        match (old.entry_type(), entry.link_name()?.map(|it| it.into_owned())) {
            (EntryType::Link, Some(target)) => {
                builder.append_link(&mut header, below_top(&path), below_top(&target))?
            }
            (EntryType::Symlink, Some(target)) => {
                builder.append_link(&mut header, below_top(&path), target)?
            }
            (EntryType::Regular | EntryType::Directory, _) => {
                header.set_size(entry.size());
                builder.append_data(&mut header, below_top(&path), &mut entry)?;
            }
            _ => {}
        }
    }
    if depth.is_none() {
        builder.append_data(
            &mut with_owner(header_of(EntryType::Directory, 0o755, (0, 0), 0), Path::new("")),
            top,
            io::empty(),
        )?;
    }
    let mut file = builder.into_inner()?.into_inner()?;
    file.rewind().map(|()| file)
}

fn header_of(kind: EntryType, mode: u32, (uid, gid): (u64, u64), time: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_uid(uid);
    header.set_gid(gid);
    header.set_mtime(time);
    header.set_size(0);
    header
}
