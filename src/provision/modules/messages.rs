//! Messages between the processes of a play: from the operator's machine to a host, and from there to the process of
//! another user.
//!
//! A frame is a length of four bytes, big-endian, and that many bytes. A message is one frame with JSON. The content of a
//! file is any number of frames, an empty frame, and a message that says whether the file is complete.
//!
//! The client sends requests. Before its reply, the server can ask for files of the operator's machine.

use crate::OperatorFiles;
use crate::operator_files::copy_stream;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::AsFd as _;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The line that separates the frames from the output of a login shell, or from a password that sudo did not read.
const START_LINE: &[u8] = b"mesoform-messages\n";
/// Maximum number of bytes before [`START_LINE`].
const MAX_PREAMBLE: u64 = 64 * 1024;
/// Maximum size of a message in bytes.
const MAX_MESSAGE: usize = 256 * 1024 * 1024;

/// One end of a connection between two processes.
pub struct Messages {
    reader: Box<dyn BufRead + Send>,
    writer: Box<dyn Write + Send>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum FromServer<T> {
    Reply(T),
    Checksum { path: String, size: u64 },
    Read { path: String, size: u64 },
    Write { path: String, size: u64 },
}

/// The result of an operation on a file, with the text of the error.
type Status<T = ()> = Result<T, String>;

impl Messages {
    pub fn new(reader: impl Read + Send + 'static, writer: impl Write + Send + 'static) -> Self {
        Self { reader: Box::new(BufReader::new(reader)), writer: Box::new(writer) }
    }

    /// The server's end on standard input and output. Returns when the client has started, too.
    pub fn accept_on_stdio() -> io::Result<Self> {
        // Without the line buffer of `Stdout`.
        let output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
        let mut messages = Self::new(io::stdin(), output);
        messages.send_start_line()?;
        messages.skip_to_start_line()?;
        Ok(messages)
    }

    /// Waits until the server has started.
    pub fn connect(&mut self) -> io::Result<()> {
        self.skip_to_start_line()?;
        self.send_start_line()
    }

    fn send_start_line(&mut self) -> io::Result<()> {
        self.writer.write_all(START_LINE)?;
        self.writer.flush()
    }

    fn skip_to_start_line(&mut self) -> io::Result<()> {
        let (mut preamble, mut reader) = (Vec::new(), (&mut self.reader).take(MAX_PREAMBLE));
        while !preamble.ends_with(START_LINE) {
            if reader.read_until(b'\n', &mut preamble)? == 0 {
                return Err(io::Error::other("mesoform did not start"));
            }
        }
        Ok(())
    }

    pub fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        self.send_frame(&serde_json::to_vec(message)?)
    }

    pub fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let (length, mut bytes) = (self.receive_length()?, Vec::new());
        if (&mut self.reader).take(length as u64).read_to_end(&mut bytes)? < length {
            return Err(closed());
        }
        Ok(serde_json::from_slice(&bytes)?)
    }

    pub fn send_reply(&mut self, reply: &impl Serialize) -> io::Result<()> {
        self.send(&FromServer::Reply(reply))
    }

    /// Waits for the next reply, and serves the requests for `files` that precede it.
    pub fn receive_reply<T: DeserializeOwned>(
        &mut self,
        files: &dyn OperatorFiles,
    ) -> io::Result<T> {
        loop {
            match self.receive()? {
                FromServer::Reply(reply) => return Ok(reply),
                FromServer::Checksum { path, size } => {
                    self.send(&status(files.checksum(&path, size)))?;
                }
                FromServer::Read { path, size } => {
                    self.send_content(|to| files.read(&path, size, to))?;
                }
                FromServer::Write { path, size } => {
                    let written = self.receive_content(|from| files.write(&path, size, from))?;
                    self.send(&written)?;
                }
            }
        }
    }

    fn send_frame(&mut self, bytes: &[u8]) -> io::Result<()> {
        let length = u32::try_from(bytes.len()).ok().filter(|_| bytes.len() <= MAX_MESSAGE);
        // One write, so that a small message is one packet.
        self.writer
            .write_all(&[&length.ok_or_else(too_large)?.to_be_bytes()[..], bytes].concat())?;
        self.writer.flush()
    }

    fn receive_length(&mut self) -> io::Result<usize> {
        let mut length = [0; 4];
        self.reader.read_exact(&mut length).map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => closed(),
            _ => error,
        })?;
        let length = u32::from_be_bytes(length) as usize;
        if length > MAX_MESSAGE { Err(too_large()) } else { Ok(length) }
    }

    /// Sends what `produce` writes. Its error goes to the other end.
    fn send_content(
        &mut self,
        produce: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        let produced = status(produce(&mut ContentWriter(self)));
        self.send_frame(&[])?;
        self.send(&produced)
    }

    /// Lets `consume` read a content, and returns its result. Skips what it leaves unread.
    fn receive_content(
        &mut self,
        consume: impl FnOnce(&mut dyn Read) -> io::Result<()>,
    ) -> io::Result<Status> {
        let mut content = ContentReader { messages: self, rest_of_frame: 0, end: None };
        let consumed = status(consume(&mut content));
        match io::copy(&mut content, &mut io::sink()) {
            Err(error) if content.end.is_none() => Err(error),
            _ => Ok(consumed),
        }
    }
}

fn status<T>(result: io::Result<T>) -> Status<T> {
    result.map_err(|error| error.to_string())
}

fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the connection was closed")
}

fn too_large() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, "a message is larger than 256 MiB")
}

struct ContentWriter<'a>(&'a mut Messages);

impl Write for ContentWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // An empty frame would end the content.
        if !bytes.is_empty() {
            self.0.send_frame(bytes)?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads a content. An incomplete one is an error, and never looks like the end of the file.
struct ContentReader<'a> {
    messages: &'a mut Messages,
    rest_of_frame: usize,
    end: Option<Status>,
}

impl Read for ContentReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.rest_of_frame == 0 && self.end.is_none() {
            self.rest_of_frame = self.messages.receive_length()?;
            if self.rest_of_frame == 0 {
                self.end = Some(self.messages.receive()?);
            }
        }
        if let Some(end) = &self.end {
            return end.clone().map(|()| 0).map_err(io::Error::other);
        }
        let wanted = buffer.len().min(self.rest_of_frame);
        match self.messages.reader.read(&mut buffer[..wanted])? {
            0 if wanted > 0 => Err(closed()),
            read => {
                self.rest_of_frame -= read;
                Ok(read)
            }
        }
    }
}

/// The files of the operator's machine for a server, which asks its client for them.
pub struct ForwardedFiles(Mutex<Messages>);

impl ForwardedFiles {
    pub fn new(messages: Messages) -> Self {
        Self(Mutex::new(messages))
    }

    /// The connection, for requests and replies.
    pub fn messages(&self) -> MutexGuard<'_, Messages> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl OperatorFiles for ForwardedFiles {
    fn checksum(&self, path: &str, size: u64) -> io::Result<Option<String>> {
        let mut messages = self.messages();
        messages.send(&FromServer::<()>::Checksum { path: path.to_owned(), size })?;
        messages.receive::<Status<_>>()?.map_err(io::Error::other)
    }

    fn read(&self, path: &str, size: u64, to: &mut dyn Write) -> io::Result<()> {
        let mut messages = self.messages();
        messages.send(&FromServer::<()>::Read { path: path.to_owned(), size })?;
        messages.receive_content(|from| copy_stream(from, to))?.map_err(io::Error::other)
    }

    fn write(&self, path: &str, size: u64, from: &mut dyn Read) -> io::Result<()> {
        let mut messages = self.messages();
        messages.send(&FromServer::<()>::Write { path: path.to_owned(), size })?;
        messages.send_content(|to| copy_stream(from, to))?;
        messages.receive::<Status>()?.map_err(io::Error::other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Call, FETCH_MODULE, OfferedFiles};
    use serde_json::json;
    use std::fs;
    use std::os::unix::net::UnixStream;

    /// Runs `work` in a server whose client offers these files.
    fn with_server(offered: &OfferedFiles, work: impl FnOnce(&ForwardedFiles) + Send) {
        let (one, other) = UnixStream::pair().unwrap();
        let end = |socket: UnixStream| Messages::new(socket.try_clone().unwrap(), socket);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                let files = ForwardedFiles::new(end(other));
                work(&files);
                files.messages().send_reply(&"done").unwrap();
            });
            assert_eq!(end(one).receive_reply::<String>(offered).unwrap(), "done");
        });
    }

    /// If sudo needs no password, the server receives it.
    #[test]
    fn text_before_the_start_line_is_skipped() {
        let input = [&b"secret\nWelcome!"[..], START_LINE, b"\0\0\0\x0242"].concat();
        let mut messages = Messages::new(io::Cursor::new(input), io::sink());
        messages.connect().unwrap();
        assert_eq!(messages.receive::<u8>().unwrap(), 42);
        assert!(Messages::new(io::repeat(b'\n'), io::sink()).connect().is_err());
    }

    #[test]
    fn only_offered_files_are_read_and_errors_keep_the_connection_usable() {
        let folder = tempfile::tempdir().unwrap();
        let [offered, other] =
            ["a", "b"].map(|name| folder.path().join(name).display().to_string());
        let content: Vec<u8> = (0..700_000_u32).map(|number| number as u8).collect();
        [&offered, &other].iter().for_each(|path| fs::write(path, &content).unwrap());
        with_server(&OfferedFiles::readable([offered.clone()]), |files| {
            let error = files.read(&other, 0, &mut Vec::new()).unwrap_err();
            assert_eq!(error.to_string(), "the task does not name this file");
            assert!(files.checksum(&other, 700_000).is_err());
            assert!(files.write(&offered, 0, &mut &content[..]).is_err());
            // As with a full disk.
            assert!(files.read(&offered, 0, &mut &mut [0; 10][..]).is_err());
            let mut received = Vec::new();
            files.read(&offered, 0, &mut received).unwrap();
            assert!(received == content);
            assert_eq!(files.checksum(&offered, 700_000).unwrap(), Some(crate::sha1_hex(&content)));
        });
    }

    #[test]
    fn an_incomplete_file_does_not_replace_the_old_one() {
        let folder = tempfile::tempdir().unwrap();
        let dest = folder.path().join("new/file").display().to_string();
        let arguments = json!({ "dest": dest }).as_object().cloned().unwrap();
        let call = Call { module: FETCH_MODULE.to_owned(), arguments, ..Call::default() };
        with_server(&OfferedFiles::of_call(&call), |files| {
            files.write(&dest, 3, &mut &b"old"[..]).unwrap();
            // Reading a folder fails.
            let mut failing = (&b"new"[..]).chain(File::open(folder.path()).unwrap());
            assert!(files.write(&dest, 3, &mut failing).is_err());
        });
        assert_eq!(fs::read(&dest).unwrap(), b"old");
        assert_eq!(fs::read_dir(folder.path().join("new")).unwrap().count(), 1);
    }
}
