use std::io;
use std::path::PathBuf;
use thiserror::Error;

/// An error while fetching the files of a task. No message contains credentials from a URI.
#[derive(Debug, Error)]
pub enum FetchError {
    #[error("{}", lines(.0))]
    Invalid(Vec<InvalidItem>),
    #[error("cannot create the agent's HTTP client: {0}")]
    Client(mesoform_download::ClientError),
    #[error("cannot use {}: {source}", path.display())]
    Directory { path: PathBuf, source: io::Error },
    #[error("{uri}: {cause}")]
    Item { uri: String, cause: Cause },
}

/// An item that can never be fetched.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{uri}: {cause}")]
pub struct InvalidItem {
    pub uri: String,
    pub cause: String,
}

/// The reason why an item could not be fetched.
#[derive(Debug, Error)]
pub enum Cause {
    /// The server has rejected the request.
    #[error("{0}")]
    Refused(String),
    #[error("{cause} ({attempts} attempts)")]
    Connection { cause: String, attempts: u32 },
    #[error("{cause}")]
    Certificate { cause: String },
    #[error("the file is larger than {}, the limit for one file", format_bytes(*.limit))]
    FileTooLarge { limit: u64 },
    #[error("the unpacked files are larger than {}, the limit for all archives of a task", format_bytes(*.limit))]
    TooLarge { limit: u64 },
    #[error("the archive has more than {limit} entries, the limit for all archives of a task")]
    TooManyEntries { limit: u64 },
    #[error("cannot unpack the archive: {0}; set \"extract\": false to keep it as it is")]
    Archive(String),
    #[error(
        "unpacking the archive needs more memory than the task has; increase \"mem\", or compress the archive at a lower level"
    )]
    Memory,
    #[error(
        "the entry {entry} is outside of the sandbox; pack it with a path below the archive's root"
    )]
    Escape { entry: String },
    #[error("the entry {entry} is a {kind}, which cannot be unpacked; remove it from the archive")]
    Special { entry: String, kind: &'static str },
    #[error("{path}: {source}")]
    Write { path: String, source: io::Error },
    #[error("cannot read the file as the task's user: {0}")]
    Read(io::Error),
    #[error("not a regular file")]
    NotAFile,
    #[error("cannot use the fetch cache {}: {source}", path.display())]
    Cache { path: PathBuf, source: io::Error },
    #[error("cannot switch to the task's user {uid}: {source}")]
    SwitchUser { uid: u32, source: io::Error },
    #[error("cannot start a thread to write the files: {0}")]
    Thread(io::Error),
    #[error("fetching was cancelled")]
    Cancelled,
}

fn lines(items: &[InvalidItem]) -> String {
    let lines: Vec<String> = items.iter().map(ToString::to_string).collect();
    lines.join("\n")
}

/// Formats a size, such as `1.5 GB`.
pub fn format_bytes(bytes: u64) -> String {
    let units = [(1_000_000_000_000, "TB"), (1_000_000_000, "GB"), (1_000_000, "MB"), (1000, "kB")];
    match units.into_iter().find(|(size, _)| bytes >= *size) {
        Some((size, unit)) => {
            let tenths = bytes / (size / 10);
            match tenths % 10 {
                0 => format!("{} {unit}", tenths / 10),
                tenth => format!("{}.{tenth} {unit}", tenths / 10),
            }
        }
        None => format!("{bytes} bytes"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_readable() {
        let amounts = [0, 999, 1000, 1_540_000, 100_000_000_000, u64::MAX].map(format_bytes);
        assert_eq!(amounts.join(", "), "0 bytes, 999 bytes, 1 kB, 1.5 MB, 100 GB, 18446744 TB");
    }
}
