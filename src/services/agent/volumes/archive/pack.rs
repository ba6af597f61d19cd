//! Writes archives of a folder that a task may change meanwhile.

use super::Writer;
use crate::volumes::at;
use crate::volumes::inode::{Kind, Status};
use crate::volumes::walk::{read_at, walk};
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;

pub struct Packer {
    root: PathBuf,
    /// What the receiver has. An entry without a status is sent again in any case.
    sent: HashMap<PathBuf, Option<Status>>,
}

impl Packer {
    pub fn new(root: PathBuf) -> Self {
        Self { root, sent: HashMap::new() }
    }

    /// Writes all files, or what has changed since the last call. `now` is in seconds since 1970.
    pub fn pack(&mut self, output: &mut dyn Write, now: i64) -> io::Result<()> {
        // A write to a mapped page changes the time of its file only if the page was clean.
        nix::unistd::syncfs(File::open(&self.root).map_err(at(&self.root))?)?;
        let (mut writer, mut earlier) = (Writer::begin(output)?, std::mem::take(&mut self.sent));
        walk(&self.root, &mut |entry| {
            let is_unchanged =
                |old: &Option<Status>| old.is_some_and(|old| old.matches(&entry.status));
            let read = if earlier.get(entry.name).is_some_and(is_unchanged) {
                None
            } else {
                let Some(read) = entry.read()? else { return Ok(()) };
                Some(read)
            };
            let status = read.as_ref().map_or(entry.status, |(inode, _)| inode.status);
            let is_link = writer.link_to_first_name(entry.name, &status)?;
            let is_settled = !is_link && status.kind != Kind::Folder && status.is_settled(now);
            earlier.remove(entry.name);
            self.sent.insert(entry.name.to_owned(), is_settled.then_some(status));
            match read {
                Some((inode, file)) if !is_link => {
                    writer.add(entry.name, &inode, &|buffer, offset| {
                        file.as_ref().map_or(Ok(()), |file| read_at(file, buffer, offset))
                    })
                }
                _ => Ok(()),
            }
        })?;
        earlier.keys().try_for_each(|name| writer.add_removal(name))?;
        writer.finish()
    }
}
