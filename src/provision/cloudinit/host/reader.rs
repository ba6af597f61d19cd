use super::{FileStatus, HostReader, PathKind, is_kernel_file};
use crate::{CloudInitError, Result};
use mesoform_apply::{CommandLine, CommandRunner as _, SystemCommands};
use mesoform_download::Proxies;
use std::fs::{self, Metadata};
use std::io::{self, Read as _};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// Maximum size of a file that is read. Documents do not manage larger files.
const MAX_BYTES: u64 = 64 * 1024 * 1024;

/// Folders in which programs are searched for.
const PROGRAM_FOLDERS: [&str; 6] =
    ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/// Reads the state of this machine.
#[derive(Debug, Clone, Copy, Default)]
pub struct LocalReader;

impl HostReader for LocalReader {
    fn status(&self, path: &Path) -> Result<Option<FileStatus>> {
        match fs::symlink_metadata(path) {
            Ok(metadata) => Ok(Some(file_status(path, &metadata)?)),
            Err(error) if is_missing(&error) => Ok(None),
            Err(error) => Err(CloudInitError::io("reading", path)(error)),
        }
    }

    fn bytes(&self, path: &Path) -> Result<Option<Vec<u8>>> {
        // Reading a device or pipe may never end. Not even root can read the kernel's write-only files.
        let is_write_only =
            |metadata: &Metadata| is_kernel_file(path) && metadata.mode() & 0o444 == 0;
        if !fs::metadata(path).is_ok_and(|metadata| metadata.is_file() && !is_write_only(&metadata))
        {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        let file = fs::File::open(path).map_err(CloudInitError::io("reading", path))?;
        let read = file.take(MAX_BYTES + 1).read_to_end(&mut bytes);
        let read = read.map_err(CloudInitError::io("reading", path))?;
        if read as u64 > MAX_BYTES {
            let error = io::Error::other("it has more than 64 MiB");
            return Err(CloudInitError::io("reading", path)(error));
        }
        Ok(Some(bytes))
    }

    fn which(&self, program: &str) -> Option<PathBuf> {
        let is_executable = |path: &PathBuf| {
            fs::metadata(path).is_ok_and(|f| f.is_file() && f.permissions().mode() & 0o111 != 0)
        };
        if program.contains('/') {
            return Some(PathBuf::from(program)).filter(is_executable);
        }
        PROGRAM_FOLDERS.iter().map(|folder| Path::new(folder).join(program)).find(is_executable)
    }

    fn query(&self, program: &str, args: &[&str]) -> Option<String> {
        let output = SystemCommands.run(&CommandLine::new(program, args)).ok()?;
        (output.code == Some(0)).then_some(output.stdout)
    }

    fn download(&self, url: &str, proxies: &Proxies) -> Result<Vec<u8>, String> {
        super::download::get(url, proxies)
    }

    fn canonicalize(&self, path: &Path) -> Option<PathBuf> {
        fs::canonicalize(path).ok()
    }

    fn free_bytes(&self, path: &Path) -> Option<u64> {
        let existing = path.ancestors().find(|folder| folder.exists())?;
        let stats = nix::sys::statvfs::statvfs(existing).ok()?;
        #[allow(clippy::useless_conversion, reason = "the types differ between C libraries")]
        Some(u64::from(stats.blocks_free()).saturating_mul(u64::from(stats.fragment_size())))
    }
}

fn file_status(path: &Path, metadata: &Metadata) -> Result<FileStatus> {
    let kind = match metadata.file_type() {
        kind if kind.is_file() => PathKind::File,
        kind if kind.is_dir() => PathKind::Folder,
        kind if kind.is_symlink() => {
            PathKind::Link(fs::read_link(path).map_err(CloudInitError::io("reading", path))?)
        }
        kind if kind.is_block_device() => PathKind::Device,
        _ => PathKind::Other,
    };
    let mode = metadata.mode() & 0o7777;
    Ok(FileStatus { kind, uid: metadata.uid(), gid: metadata.gid(), mode })
}

fn is_missing(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}
