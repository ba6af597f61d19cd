//! The format of the files: age, after gzip if the name says so. Both block their thread.

use crate::Key;
use flate2::read::GzDecoder;
use std::io::{self, BufRead, Read, Write};

const COMPRESSED: &str = ".gz.age";

/// Returns the size before compression.
pub fn encrypt(
    file: &str,
    recipient: &str,
    fill: impl FnOnce(&mut dyn Write) -> io::Result<u64>,
    output: impl Write,
) -> io::Result<u64> {
    let mut encrypted = encryptor(recipient)?.wrap_output(output)?;
    let bytes = if file.ends_with(COMPRESSED) {
        crate::gzip::compress(&mut encrypted, fill)?
    } else {
        fill(&mut encrypted)?
    };
    encrypted.finish().map(|_| bytes)
}

/// The reader fails if the file was changed or cut.
pub fn decrypt(
    file: &str,
    key: &Key,
    source: impl BufRead + Send + 'static,
) -> io::Result<Box<dyn Read + Send>> {
    let plain = age::Decryptor::new_buffered(source)
        .and_then(|it| it.decrypt(std::iter::once(&key.0 as _)));
    let plain = plain.map_err(|error| match error {
        age::DecryptError::NoMatchingKeys => {
            io::Error::other(format!("{file} was encrypted for another key"))
        }
        error => io::Error::other(format!("{file}: {error}")),
    })?;
    let plain = Checked { file: file.to_owned(), plain };
    Ok(if file.ends_with(COMPRESSED) { Box::new(GzDecoder::new(plain)) } else { Box::new(plain) })
}

/// Says what a failed decryption means.
struct Checked<R> {
    file: String,
    plain: R,
}

impl<R: Read> Read for Checked<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.plain.read(buffer).map_err(|error| match error.kind() {
            kind @ (io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof) => io::Error::new(
                kind,
                format!("{} is damaged ({error}); --at takes an earlier backup", self.file),
            ),
            _ => error,
        })
    }
}

#[expect(
    deprecated,
    reason = "the `age` of most distributions cannot open files for post-quantum keys"
)]
pub fn encryptor(recipient: &str) -> io::Result<age::Encryptor> {
    let recipient: age::x25519::Recipient =
        recipient.parse().map_err(|_| io::Error::other("the recipient is no public key of age"))?;
    age::Encryptor::with_recipients(std::iter::once(&recipient as _)).map_err(io::Error::other)
}
