//! The formats that a binary can read. The binary is not run, since it may be for another
//! architecture.

use crate::ArtifactError;
use object::read::elf::ElfFile64;
use object::{Endianness, Object, ObjectSection, ReadCache};
use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::path::Path;

/// The ELF section with the list of formats.
const SECTION: &str = ".mesoform.formats";
/// The lists of the two releases without this section. Only the second one has a version marker.
const FIRST_RELEASE: &str = "quorum=3 agent.json=2";
const SECOND_RELEASE: &str = "quorum=3 scheduler=2 agent.json=2 task.json=2 plan=2";
const VERSION_MARKER_START: &[u8] = b"\nmesoform binary, version ";

/// The newest format of each kind of data that a binary can read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SupportedFormats(BTreeMap<String, u32>);

impl SupportedFormats {
    /// Parses a list such as `quorum=3 scheduler=2`.
    pub fn parse(list: &str) -> Self {
        let entry = |word: &str| {
            let (kind, format) = word.split_once('=')?;
            Some((kind.to_owned(), format.parse().ok()?))
        };
        Self(list.split_whitespace().filter_map(entry).collect())
    }

    /// Reads the list of a binary.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn of_binary(path: &Path) -> Result<Self, ArtifactError> {
        let unreadable = |source| ArtifactError::Read { path: path.to_owned(), source };
        if let Some(list) = read_section(File::open(path).map_err(unreadable)?) {
            return Ok(Self::parse(&list));
        }
        let content = std::fs::read(path).map_err(unreadable)?;
        let mut windows = content.windows(VERSION_MARKER_START.len());
        let has_marker = windows.any(|bytes| bytes == VERSION_MARKER_START);
        Ok(Self::parse(if has_marker { SECOND_RELEASE } else { FIRST_RELEASE }))
    }

    /// The newest format of `kind`. A binary ignores data of a kind that it does not know, which is
    /// safe only for format 1.
    pub fn newest(&self, kind: &str) -> u32 {
        self.0.get(kind).copied().unwrap_or(1)
    }
}

/// The list that [`SupportedFormats::parse`] reads.
impl fmt::Display for SupportedFormats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(kind, format)| writeln!(f, "{kind}={format}"))
    }
}

fn read_section(file: File) -> Option<String> {
    let file = ReadCache::new(file);
    let elf = ElfFile64::<Endianness, _>::parse(&file).ok()?;
    let content = elf.section_by_name(SECTION)?.data().ok()?;
    Some(String::from_utf8_lossy(content).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::VERSION_MARKER;
    use crate::elf::tests::{X86_64, header};

    #[test]
    fn a_binary_without_a_list_has_the_formats_of_its_release() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (marker, newest) in [("", 1), (VERSION_MARKER, 2)] {
            std::fs::write(&file, [&header(X86_64), marker.as_bytes()].concat()).unwrap();
            let formats = SupportedFormats::of_binary(file.path()).unwrap();
            assert_eq!((formats.newest("scheduler"), formats.newest("quorum")), (newest, 3));
        }
    }
}
