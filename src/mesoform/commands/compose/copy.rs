//! `mesoform compose cp`: sends a tar archive through `exec`, with the rules of `docker cp` for the paths.

use super::project::Deployed;
use crate::cli::{CopyArgs, ProcessOptions};
use crate::commands::app::exec;
use crate::exit::{CommandError, Exit};
use anyhow::{Context as _, bail, ensure};
use std::fs::{self, File};
use std::io::Seek as _;
use std::path::{Component, Path};
use tokio::io::{AsyncRead, AsyncWrite, empty, sink};

/// Writes the file or folder `$2` of the folder `$1`.
const PACK: &str = r#"cd "$1" && exec tar -cf - "./$2""#;
/// Reads into the folder `$1`; `$2` may be tar's option to ignore the owners.
const UNPACK: &str = r#"cd "$1" && exec tar -x $2 -f -"#;
/// The exit codes of `exec` for a program that cannot be run.
const NO_PROGRAM: [u8; 2] = [126, 127];

pub async fn run(project: &Deployed, args: &CopyArgs) -> anyhow::Result<Exit> {
    match (remote(&args.source), remote(&args.destination)) {
        (Some((service, path)), None) => {
            let service = project.service(service)?;
            let first = service.instances().first().map(|(number, _)| *number);
            let id = service.target(args.index.or(first))?;
            download(&Instance { project, id }, &path, &args.destination).await?;
        }
        (None, Some((service, path))) => {
            let service = project.service(service)?;
            let mut ids = Vec::from_iter(service.app.instances().iter().map(|it| it.id.clone()));
            if args.index.is_some() || ids.is_empty() {
                ids = vec![service.target(args.index)?];
            }
            project.check_origin().await?;
            project.session.client.begin_change().await?;
            let input = if args.source == "-" { Some(save_input().await?) } else { None };
            for id in ids {
                upload(&Instance { project, id }, args, input.as_ref(), &path).await?;
            }
        }
        _ => {
            bail!(CommandError::Usage("write exactly one of the two paths as SERVICE:PATH".into()))
        }
    }
    Ok(Exit::Success)
}

/// The service and the absolute path. A path on this machine with a colon begins with `/` or `.`.
fn remote(text: &str) -> Option<(&str, String)> {
    let (service, path) = text.split_once(':').filter(|_| !text.starts_with(['/', '.']))?;
    Some((service, format!("/{}", path.trim_start_matches('/'))))
}

/// The folder, and the name in it. `FOLDER/.` means the content of the folder, and has the name `.`.
fn split(path: &str) -> (&str, &str) {
    match path.trim_end_matches('/').rsplit_once('/') {
        Some(("", name)) => ("/", name),
        Some(pair) => pair,
        None if path.starts_with('/') => ("/", "."),
        None => (".", path.trim_end_matches('/')),
    }
}

struct Instance<'a> {
    project: &'a Deployed,
    id: String,
}

impl Instance<'_> {
    /// Runs as root, as `docker cp` does. Returns whether the script has succeeded.
    async fn run(
        &self,
        script: &str,
        arguments: [&str; 2],
        input: impl AsyncRead + Unpin,
        output: impl AsyncWrite + Unpin,
    ) -> anyhow::Result<bool> {
        let words = ["sh", "-c", script, "sh"].into_iter().chain(arguments);
        let command = Vec::from_iter(words.map(str::to_owned));
        let process = ProcessOptions { user: Some("0".to_owned()), ..ProcessOptions::default() };
        let client = &self.project.session.client;
        let code = exec::run_with(client, &self.id, &command, &process, input, output).await?;
        ensure!(
            !NO_PROGRAM.contains(&code),
            "`cp` needs sh and tar in the image; `mesoform volume export` reads a volume without them"
        );
        Ok(code == 0)
    }
}

fn temporary_file() -> anyhow::Result<File> {
    tempfile::tempfile().context("cannot create a temporary file; TMPDIR selects its folder")
}

fn reopen(file: &File) -> std::io::Result<File> {
    let mut same = file.try_clone()?;
    same.rewind().map(|()| same)
}

/// Each instance needs the archive on standard input.
async fn save_input() -> anyhow::Result<File> {
    let mut file = temporary_file()?;
    let save = move || std::io::copy(&mut std::io::stdin(), &mut file).map(|_| file);
    tokio::task::spawn_blocking(save).await?.context("cannot read standard input")
}

async fn download(instance: &Instance<'_>, source: &str, destination: &str) -> anyhow::Result<()> {
    let ((folder, name), archive) = (split(source), temporary_file()?);
    let output: Box<dyn AsyncWrite + Unpin> = match destination {
        "-" => Box::new(tokio::io::stdout()),
        _ => Box::new(tokio::fs::File::from_std(archive.try_clone()?)),
    };
    let is_read = instance.run(PACK, [folder, name], empty(), output).await?;
    ensure!(is_read, "cannot read {source} in the instance");
    if destination == "-" {
        return Ok(());
    }
    unpack(reopen(&archive)?, name, destination)
        .with_context(|| format!("cannot write {destination}"))
}

/// The instance chooses the content of the archive, so it may write only `name`.
fn unpack(archive: File, name: &str, destination: &str) -> anyhow::Result<()> {
    let target = Path::new(destination);
    if name == "." && !target.exists() {
        fs::create_dir(target)?;
    }
    // A copy with another name is unpacked beside its place, and then moved there.
    let beside =
        (name != "." && !target.is_dir()).then(|| tempfile::tempdir_in(split(destination).0));
    let beside = beside.transpose()?;
    let folder = beside.as_ref().map_or(target, |it| it.path());
    for entry in tar::Archive::new(archive).entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        let first = path.components().find(|part| *part != Component::CurDir);
        let is_asked = name == "." || first == Some(Component::Normal(name.as_ref()));
        ensure!(is_asked, "the instance has sent {}, which was not asked for", path.display());
        if first.is_some() {
            ensure!(entry.unpack_in(folder)?, "the instance has sent {}", path.display());
        }
    }
    if let Some(beside) = &beside {
        let copy = beside.path().join(name);
        ensure!(copy.is_dir() || !destination.ends_with('/'), "the folder does not exist");
        fs::rename(copy, target)?;
    }
    Ok(())
}

async fn upload(
    instance: &Instance<'_>,
    args: &CopyArgs,
    input: Option<&File>,
    destination: &str,
) -> anyhow::Result<()> {
    let is_folder = instance.run(r#"test -d "$1""#, [destination, ""], empty(), sink()).await?;
    let (folder, archive) = match input {
        Some(archive) => (destination, reopen(archive)?),
        None => {
            let source = Path::new(&args.source);
            let (folder, name) = match split(&args.source).1 {
                ".." if is_folder => (destination, "."),
                name if is_folder => (destination, name),
                _ => split(destination),
            };
            let may_create = is_folder || source.is_dir() || !destination.ends_with('/');
            ensure!(may_create, "the instance has no folder {destination}");
            (folder, pack(source, name).with_context(|| format!("cannot read {}", args.source))?)
        }
    };
    let (owners, archive) =
        (if args.archive { "" } else { "-o" }, tokio::fs::File::from_std(archive));
    let is_written = instance.run(UNPACK, [folder, owners], archive, sink()).await?;
    ensure!(is_written, "cannot write {destination} in the instance");
    Ok(())
}

/// With the name `.`, the archive has only the content, so that the destination keeps its mode.
fn pack(source: &Path, name: &str) -> anyhow::Result<File> {
    let mut entries = vec![(source.to_owned(), Path::new(name).to_owned())];
    if name == "." {
        let all = fs::read_dir(source)?.map(|it| it.map(|it| (it.path(), it.file_name().into())));
        entries = all.collect::<Result<_, _>>()?;
    }
    let mut archive = tar::Builder::new(temporary_file()?);
    archive.follow_symlinks(false);
    archive.sparse(false);
    for (path, name) in entries {
        if fs::symlink_metadata(&path)?.is_dir() {
            archive.append_dir_all(name, path)?;
        } else {
            archive.append_path_with_name(path, name)?;
        }
    }
    Ok(reopen(&archive.into_inner()?)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_can_write_only_what_was_asked_for() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("secret"), "new").unwrap();
        let target = folder.path().join("target");
        fs::create_dir(&target).unwrap();
        let archive = || pack(&folder.path().join("secret"), ".profile").unwrap();
        let error = unpack(archive(), "app.log", target.to_str().unwrap()).unwrap_err();
        assert!(error.to_string().contains("not asked for"), "{error}");
        assert_eq!(fs::read_dir(&target).unwrap().count(), 0);
        unpack(archive(), ".profile", target.join("copy").to_str().unwrap()).unwrap();
        assert_eq!(fs::read_to_string(target.join("copy")).unwrap(), "new");
    }
}
