//! Receives notifications (sd_notify) on one socket per process, in a folder that only the current
//! user can access.

use crate::SuperviseError;
use crate::core::{Input, Notification};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use tokio::net::UnixDatagram;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;

/// Maximum path length of a Unix socket, without the terminating NUL.
const MAX_PATH_LENGTH: usize = 107;

/// In bytes. Longer messages are truncated.
const MAX_MESSAGE_LENGTH: usize = 8192;

/// In characters. The rest of a longer status is dropped.
const MAX_STATUS_LENGTH: usize = 500;

/// The folder with the sockets.
pub(crate) struct NotifySockets {
    folder: PathBuf,
    /// Used if the path of the data folder is too long for a socket.
    _temporary: Option<TempDir>,
}

impl NotifySockets {
    /// Uses a folder in `directory`, or a temporary folder if the path would be too long.
    pub fn prepare(directory: &Path, longest_name: usize) -> Result<Self, SuperviseError> {
        let folder =
            std::path::absolute(directory).unwrap_or_else(|_| directory.into()).join("notify");
        let failed = |source| SuperviseError::Io { path: folder.clone(), source };
        let length = folder.as_os_str().len() + "/.sock".len() + longest_name;
        if length > MAX_PATH_LENGTH {
            let private = PermissionsExt::from_mode(0o700);
            let temporary = tempfile::Builder::new()
                .prefix("mesoform-")
                .permissions(private)
                .tempdir()
                .map_err(failed)?;
            return Ok(Self { folder: temporary.path().to_owned(), _temporary: Some(temporary) });
        }
        std::fs::create_dir_all(&folder).map_err(failed)?;
        std::fs::set_permissions(&folder, PermissionsExt::from_mode(0o700)).map_err(failed)?;
        Ok(Self { folder, _temporary: None })
    }

    pub fn path_of(&self, unit: &str) -> PathBuf {
        self.folder.join(format!("{unit}.sock"))
    }

    /// Creates a new socket for each process, so that late messages of an earlier process are
    /// ignored.
    pub fn listen(
        &self,
        name: &str,
        unit: usize,
        generation: u64,
        inputs: mpsc::Sender<Input>,
    ) -> io::Result<AbortHandle> {
        let path = self.path_of(name);
        match std::fs::remove_file(&path) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
            _ => {}
        }
        let socket = UnixDatagram::bind(&path)?;
        let listen = async move {
            let mut buffer = vec![0; MAX_MESSAGE_LENGTH];
            while let Ok(length) = socket.recv(&mut buffer).await {
                for notification in parse(&buffer[..length]) {
                    if inputs
                        .send(Input::Notified { unit, generation, notification })
                        .await
                        .is_err()
                    {
                        return;
                    }
                }
            }
        };
        Ok(tokio::spawn(listen).abort_handle())
    }
}

/// Parses the supported parts of a message.
fn parse(message: &[u8]) -> Vec<Notification> {
    let text = String::from_utf8_lossy(message);
    let notification = |line: &str| match line.split_once('=')? {
        ("READY", "1") => Some(Notification::Ready),
        ("STOPPING", "1") => Some(Notification::Stopping),
        ("STATUS", text) => Some(Notification::Status(printable(text))),
        _ => None,
    };
    text.lines().filter_map(notification).collect()
}

/// Removes control characters and limits the length, since terminals show this text.
fn printable(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(MAX_STATUS_LENGTH).collect()
}

#[cfg(test)]
mod tests {
    use super::{Notification, parse};

    #[test]
    fn notifications_are_parsed() {
        let all = parse(
            b"STATUS=waits for\x1b[31m a leader\nMAINPID=7\nREADY=1\nSTOPPING=1\nREADY=0\nx\n",
        );
        let status = Notification::Status("waits for[31m a leader".to_owned());
        assert_eq!(all, [status, Notification::Ready, Notification::Stopping]);
        assert_eq!(parse(&[0xff, b'=', b'\n']), []);
    }
}
