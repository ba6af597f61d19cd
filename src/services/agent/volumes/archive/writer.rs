//! Writes the entries of an archive.

use super::{BEGIN, REMOVAL, XATTR, XATTR_IN_BASE64, end_record};
use crate::volumes::inode::{Inode, InodeId, Kind, Status};
use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use mesoform_streams::transfer::CHUNK_SIZE;
use std::collections::HashMap;
use std::io::{self, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use tar::{Builder, EntryType, GnuExtSparseHeader, GnuSparseHeader, Header};

/// Fills a buffer with the content of a file at an offset.
type Content<'a> = &'a dyn Fn(&mut [u8], u64) -> io::Result<()>;

pub struct Writer<'a> {
    archive: Builder<Checksummed<'a>>,
    /// The first name of each inode with several.
    first_names: HashMap<InodeId, PathBuf>,
    buffer: Vec<u8>,
}

struct Checksummed<'a>(&'a mut dyn Write, crc32fast::Hasher);

impl Write for Checksummed<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.1.update(bytes);
        self.0.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl<'a> Writer<'a> {
    pub fn begin(output: &'a mut dyn Write) -> io::Result<Self> {
        let archive = Builder::new(Checksummed(output, crc32fast::Hasher::new()));
        let mut writer = Self { archive, first_names: HashMap::new(), buffer: vec![0; CHUNK_SIZE] };
        writer.add_comment(|_| BEGIN.to_owned()).map(|()| writer)
    }

    pub fn finish(mut self) -> io::Result<()> {
        self.add_comment(end_record)?;
        self.archive.finish()
    }

    /// Adds a hard link and returns true if the inode had another name in an earlier call.
    pub fn link_to_first_name(&mut self, name: &Path, status: &Status) -> io::Result<bool> {
        if !status.has_other_names {
            return Ok(false);
        }
        let first = self.first_names.entry(status.id).or_insert_with(|| name.to_owned());
        if first == name {
            return Ok(false);
        }
        self.archive.append_link(&mut header(status, EntryType::Link), name, first).map(|()| true)
    }

    pub fn add(&mut self, name: &Path, inode: &Inode, content: Content<'_>) -> io::Result<()> {
        let kind = match inode.status.kind {
            Kind::Link => return self.add_symbolic_link(name, inode),
            Kind::File => EntryType::Regular,
            Kind::Folder => EntryType::Directory,
            Kind::Pipe => EntryType::Fifo,
        };
        self.add_attributes(inode)?;
        let mut header = header(&inode.status, kind);
        if kind != EntryType::Regular {
            return self.archive.append_data(&mut header, name, io::empty());
        }
        let size = inode.extents.iter().map(|extent| extent.end - extent.start).sum();
        header.set_size(size);
        let mut map = Vec::new();
        if size < inode.status.size {
            map = sparse_map(&mut header, &inode.extents, inode.status.size);
        }
        self.archive.append_data(&mut header, name, &map[..])?;
        for extent in &inode.extents {
            for start in extent.clone().step_by(CHUNK_SIZE) {
                let part = &mut self.buffer[..(extent.end - start).min(CHUNK_SIZE as u64) as usize];
                content(part, start)?;
                self.archive.get_mut().write_all(part)?;
            }
        }
        self.archive.get_mut().write_all(&[0; 512][..(size.next_multiple_of(512) - size) as usize])
    }

    pub fn add_removal(&mut self, name: &Path) -> io::Result<()> {
        let mut header = Header::new_gnu();
        header.set_entry_type(EntryType::new(REMOVAL));
        header.set_size(0);
        self.archive.append_data(&mut header, name, io::empty())
    }

    fn add_symbolic_link(&mut self, name: &Path, inode: &Inode) -> io::Result<()> {
        let mut header = header(&inode.status, EntryType::Symlink);
        // `append_link` would normalise a short target.
        match header.set_link_name_literal(inode.link_target.as_encoded_bytes()) {
            Ok(()) => self.archive.append_data(&mut header, name, io::empty()),
            Err(_) => self.archive.append_link(&mut header, name, &inode.link_target),
        }
    }

    /// The length of `record` must not depend on the checksum.
    fn add_comment(&mut self, record: impl Fn(&crc32fast::Hasher) -> String) -> io::Result<()> {
        let (mut header, output) = (Header::new_ustar(), self.archive.get_mut());
        header.set_path("pax_global_header")?;
        header.set_entry_type(EntryType::XGlobalHeader);
        header.set_size(record(&output.1).len() as u64);
        header.set_cksum();
        output.write_all(header.as_bytes())?;
        output.write_all(format!("{:\0<512}", record(&output.1)).as_bytes())
    }

    fn add_attributes(&mut self, inode: &Inode) -> io::Result<()> {
        let mut records = Vec::new();
        for (name, value) in &inode.attributes {
            records.push(if value.contains(&b'\n') {
                (format!("{XATTR_IN_BASE64}{name}"), BASE64_STANDARD_NO_PAD.encode(value).into())
            } else {
                (format!("{XATTR}{name}"), value.clone())
            });
        }
        if let (seconds @ 1.., nanos @ 1..) = inode.status.modified {
            records.push(("mtime".to_owned(), format!("{seconds}.{nanos:09}").into_bytes()));
        }
        self.archive
            .append_pax_extensions(records.iter().map(|(key, value)| (key.as_str(), &value[..])))
    }
}

fn header(status: &Status, kind: EntryType) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_size(0);
    header.set_mode(status.permissions);
    header.set_uid(status.user.into());
    header.set_gid(status.group.into());
    header.set_mtime(status.modified.0.try_into().unwrap_or(0));
    header
}

/// Puts the first extents into `header`, and returns the blocks with the others.
fn sparse_map(header: &mut Header, extents: &[Range<u64>], size: u64) -> Vec<u8> {
    let mut extents = extents.iter();
    let mut fill = |slots: &mut [GnuSparseHeader]| {
        for (slot, extent) in slots.iter_mut().zip(&mut extents) {
            slot.set_offset(extent.start);
            slot.set_length(extent.end - extent.start);
        }
        extents.len() > 0
    };
    header.set_entry_type(EntryType::GNUSparse);
    let Some(gnu) = header.as_gnu_mut() else { return Vec::new() };
    let (mut has_more, mut blocks) = (fill(&mut gnu.sparse), Vec::new());
    gnu.set_real_size(size);
    gnu.set_is_extended(has_more);
    while has_more {
        let mut block = GnuExtSparseHeader::new();
        has_more = fill(block.sparse_mut());
        block.set_is_extended(has_more);
        blocks.extend(block.as_bytes());
    }
    blocks
}
