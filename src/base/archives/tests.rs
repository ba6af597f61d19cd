use super::*;
use std::io::{Cursor, Write as _};

const COMPRESSIONS: [&str; 5] = ["gzip", "bzip2", "xz", "zstd", "pzstd"];
const TWO_FILES: &str = "a=text b=text ";

/// A tar archive with these files. Each entry has 1024 bytes.
fn tar_of(names: &[&str]) -> Vec<u8> {
    let mut archive = ::tar::Builder::new(Vec::new());
    for name in names {
        let mut header = ::tar::Header::new_gnu();
        header.set_mode(0o644);
        header.set_size(4);
        archive.append_data(&mut header, name, &b"text"[..]).unwrap();
    }
    archive.into_inner().unwrap()
}

fn compress(format: &str, mut bytes: &[u8]) -> Vec<u8> {
    let read_all = |encoder: &mut dyn Read| {
        let mut output = Vec::new();
        encoder.read_to_end(&mut output).unwrap();
        output
    };
    match format {
        "gzip" => read_all(&mut flate2::read::GzEncoder::new(bytes, Default::default())),
        "bzip2" => read_all(&mut bzip2::read::BzEncoder::new(bytes, bzip2::Compression::fast())),
        "xz" => {
            let options = lzma_rust2::XzOptions::with_preset(0);
            let mut encoder = lzma_rust2::XzWriter::new(Vec::new(), options).unwrap();
            io::copy(&mut bytes, &mut encoder).unwrap();
            encoder.finish().unwrap()
        }
        "zstd" => {
            ruzstd::encoding::compress_to_vec(bytes, ruzstd::encoding::CompressionLevel::Fastest)
        }
        // pzstd writes a skippable frame with the size of each frame before that frame.
        _ => {
            let frame = compress("zstd", bytes);
            let skippable = [0x184d_2a50, 4, frame.len() as u32].map(u32::to_le_bytes);
            [skippable.concat(), frame].concat()
        }
    }
}

/// The files `a` and `b` in two frames. The first one has `length` bytes of the tar archive.
fn two_frames(format: &str, length: usize) -> [Vec<u8>; 2] {
    let archive = tar_of(&["a", "b"]);
    [&archive[..length], &archive[length..]].map(|part| compress(format, part))
}

/// Returns one byte per read, so that a buffer ends at each position of the archive.
struct SingleBytes<'a>(Cursor<&'a [u8]>);

impl Read for SingleBytes<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.by_ref().take(1).read(buffer)
    }
}

impl Seek for SingleBytes<'_> {
    fn seek(&mut self, position: io::SeekFrom) -> io::Result<u64> {
        self.0.seek(position)
    }
}

/// The names and contents of the files, or the error.
fn files(archive: &[u8]) -> Result<String, String> {
    let mut text = String::new();
    let result = read_entries(
        SingleBytes(Cursor::new(archive)),
        1 << 27,
        |error| error,
        |entry| {
            if let EntryKind::File(content) = entry.kind {
                text += &format!("{}={} ", entry.path.display(), io::read_to_string(content)?);
            }
            Ok(())
        },
    );
    result.map(|_| text).map_err(|error| error.to_string())
}

#[test]
fn all_frames_are_read() {
    for format in COMPRESSIONS {
        // The first frame is empty, ends within a file, or ends between the files.
        for length in [0, 514, 1024] {
            let archive = two_frames(format, length).concat();
            assert_eq!(files(&archive).as_deref(), Ok(TWO_FILES), "{format}, {length}");
        }
    }
}

#[test]
fn truncated_archives_are_refused() {
    for length in [0, 100, 514, 1024, 1100, 2048] {
        assert!(files(&tar_of(&["a", "b"])[..length]).is_err(), "{length}");
    }
    for format in COMPRESSIONS {
        let archive = two_frames(format, 1024).concat();
        for length in 0..archive.len() {
            assert!(files(&archive[..length]).is_err(), "{format}, {length}");
        }
    }
}

#[test]
fn corrupt_archives_never_give_other_files() {
    let mut zeroed = tar_of(&["a", "b"]);
    zeroed[1024..1536].fill(0);
    assert_eq!(files(&zeroed).unwrap_err(), "the archive is corrupt: a header has only zeros");
    for format in COMPRESSIONS {
        let archive = two_frames(format, 1024).concat();
        for at in 0..archive.len() {
            let mut corrupt = archive.clone();
            corrupt[at] ^= 0x10;
            // Some bytes have no effect, such as the time in a gzip header.
            if let Ok(files) = files(&corrupt) {
                assert_eq!(files, TWO_FILES, "{format}, {at}");
            }
        }
    }
}

#[test]
fn data_may_follow_a_complete_archive() {
    for format in ["gzip", "bzip2"] {
        for end in [&[0; 101][..], b"signature"] {
            let archive = [&compress(format, &tar_of(&["a", "b"])), end].concat();
            assert_eq!(files(&archive).as_deref(), Ok(TWO_FILES), "{format}");
        }
    }
    // In a single file, such data could be a corrupt member.
    let file = [&compress("gzip", b"text")[..], b"signature"].concat();
    assert!(io::read_to_string(gunzip(&file[..])).is_err());
}

#[test]
fn the_name_of_the_first_file_is_no_magic_number() {
    for name in ["PKG-INFO", "BZh9"] {
        assert_eq!(files(&tar_of(&[name])), Ok(format!("{name}=text ")));
    }
}

#[test]
fn the_checksums_of_zip_archives_are_verified() {
    let mut archive = ::zip::ZipWriter::new(Cursor::new(Vec::new()));
    let options = ::zip::write::SimpleFileOptions::default();
    archive.start_file("a", options.compression_method(::zip::CompressionMethod::Stored)).unwrap();
    archive.write_all(b"text").unwrap();
    let mut archive = archive.finish().unwrap().into_inner();
    assert_eq!(files(&archive).as_deref(), Ok("a=text "));
    let at = archive.windows(4).position(|bytes| bytes == b"text").unwrap();
    archive[at] = b'n';
    assert!(files(&archive).is_err());
}
