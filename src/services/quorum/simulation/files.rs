use super::power_switch::PowerSwitch;
use mesoform_checks::SeededRng;
use redb::{BackendError, StorageBackend};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

/// The content of a simulated file.
#[derive(Debug, Default)]
pub struct FileContent {
    /// The flushed content.
    durable: Vec<u8>,
    /// The content that the process reads.
    view: Vec<u8>,
    /// Writes since the last flush.
    pending: Vec<Write>,
    /// Incremented by each open and each power cut. An [`OpenFile`] of an older generation fails.
    generation: u64,
}

#[derive(Debug)]
enum Write {
    /// The offset, and the bytes that are written there.
    Bytes(u64, Vec<u8>),
    /// The new length of the file.
    Length(u64),
}

impl Write {
    fn apply(&self, bytes: &mut Vec<u8>) {
        match self {
            Self::Bytes(offset, data) => {
                let start = usize::try_from(*offset).unwrap();
                if bytes.len() < start + data.len() {
                    bytes.resize(start + data.len(), 0);
                }
                bytes[start..start + data.len()].copy_from_slice(data);
            }
            Self::Length(length) => bytes.resize(usize::try_from(*length).unwrap(), 0),
        }
    }
}

impl FileContent {
    /// Simulates a power cut: keeps only a random subset of the unflushed writes.
    pub fn lose_unflushed(&mut self, rng: &mut SeededRng) {
        let kept_percent = match rng.between(0, 4) {
            0 | 1 => 0,
            2 => 50,
            _ => 95,
        };
        for write in std::mem::take(&mut self.pending) {
            // A change of the file's length is never lost, so a file can have zeros in the place of
            // lost bytes.
            if matches!(write, Write::Length(_)) || rng.percent(kept_percent) {
                write.apply(&mut self.durable);
            }
        }
        // Closes the file for the stopped voter.
        self.generation += 1;
    }
}

/// A simulated file that a voter has opened.
#[derive(Debug)]
pub struct OpenFile {
    content: Arc<Mutex<FileContent>>,
    generation: u64,
    power: PowerSwitch,
    /// False with [`super::bug::SimulatedBug::IgnoredFlushes`].
    flushes: bool,
}

impl OpenFile {
    pub fn open(content: &Arc<Mutex<FileContent>>, power: PowerSwitch, flushes: bool) -> Self {
        let mut inner = content.lock().unwrap();
        inner.generation += 1;
        inner.view = inner.durable.clone();
        inner.pending.clear();
        Self { content: content.clone(), generation: inner.generation, power, flushes }
    }

    fn content(&self) -> io::Result<MutexGuard<'_, FileContent>> {
        let content = self.content.lock().unwrap();
        if self.power.is_off() || content.generation != self.generation {
            return Err(io::Error::other("the power is off"));
        }
        Ok(content)
    }

    fn change(&self, write: Write) -> io::Result<()> {
        let mut content = self.content()?;
        write.apply(&mut content.view);
        content.pending.push(write);
        Ok(())
    }
}

impl StorageBackend for OpenFile {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.content()?.view.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let content = self.content()?;
        let start = usize::try_from(offset).unwrap();
        let bytes = content.view.get(start..start + out.len());
        out.copy_from_slice(bytes.ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?);
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        Ok(self.change(Write::Length(length))?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        // Fail if the file is closed or the power is off, before `count_flush` counts this flush.
        drop(self.content()?);
        self.power.count_flush()?;
        let mut content = self.content()?;
        if !self.flushes {
            return Ok(());
        }
        for write in std::mem::take(&mut content.pending) {
            write.apply(&mut content.durable);
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.change(Write::Bytes(offset, data.to_vec()))?)
    }
}
