use std::io::{self, Read, Seek};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Zip,
    Tar,
    TarGzip,
    TarBzip2,
    TarXz,
    TarZstd,
}

impl Format {
    /// Detects the format by its magic number, and rewinds `source`. A tar archive begins with the name of a file,
    /// such as `PKG-INFO`, so the first letters of a magic number are not enough.
    pub(crate) fn of(source: &mut (impl Read + Seek)) -> io::Result<Self> {
        let mut start = Vec::new();
        source.rewind()?;
        source.by_ref().take(6).read_to_end(&mut start)?;
        source.rewind()?;
        Ok(match start[..] {
            [] => return Err(io::Error::other("the file is empty")),
            [b'P', b'K', 1..=8, ..] | [b'P', b'K', b'0', b'0', b'P', b'K'] => Self::Zip,
            [0x1f, 0x8b, ..] => Self::TarGzip,
            [b'B', b'Z', b'h', _, 0x31, 0x41] | [b'B', b'Z', b'h', _, 0x17, 0x72] => Self::TarBzip2,
            [0xfd, b'7', b'z', b'X', b'Z', 0] => Self::TarXz,
            // The second one is a skippable frame, with which the output of `pzstd` begins.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Self::TarZstd,
            _ => Self::Tar,
        })
    }
}
