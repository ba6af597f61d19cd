use super::error::{BundleError, Result, read};
use super::generated_files::GeneratedFiles;
use flate2::Compression;
use flate2::write::GzEncoder;
use std::io;
use std::path::Path;
use tar::{Builder, EntryType, Header};

/// Files in every release, in addition to those in the folders [`DOC_FOLDERS`].
const DOC_FILES: &[&str] = &[
    "README.md",
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "benches/README.md",
    "tests/README.md",
];
const DOC_FOLDERS: &[&str] = &["docs", "examples", "playbooks", "templates"];

/// Returns a gzipped tar archive with the folder `name`, which contains the binary and the
/// documentation. Files have no mtime or owner, so that the archive is reproducible.
pub(super) fn create(
    name: &str,
    binary: &[u8],
    sbom: &str,
    generated: &GeneratedFiles,
    root: &Path,
) -> Result<Vec<u8>> {
    let mut archive = Archive::new(name);
    let mut add = |path: &str, content: &[u8], mode| {
        archive.add(path, content, mode).map_err(BundleError::io("write", Path::new(name)))
    };
    add("mesoform", binary, 0o755)?;
    add("mesoform.cdx.json", sbom.as_bytes(), 0o644)?;
    for &file in DOC_FILES {
        add(file, &read(&root.join(file))?, 0o644)?;
    }
    for page in doc_pages(root)? {
        let content = read(&root.join(&page))?;
        add(&page, &content, if content.starts_with(b"#!") { 0o755 } else { 0o644 })?;
    }
    for (path, text) in generated.files() {
        add(path, text.as_bytes(), 0o644)?;
    }
    archive.finish().map_err(BundleError::io("write", Path::new(name)))
}

/// The pages of the documentation and the files that they use, sorted for reproducible archives.
fn doc_pages(root: &Path) -> Result<Vec<String>> {
    let mut pages = Vec::new();
    let mut folders: Vec<String> = DOC_FOLDERS.iter().copied().map(str::to_owned).collect();
    while let Some(folder) = folders.pop() {
        let path = root.join(&folder);
        let entries = std::fs::read_dir(&path).and_then(Iterator::collect::<io::Result<Vec<_>>>);
        for entry in entries.map_err(BundleError::io("read", &path))? {
            let name = entry.file_name().to_string_lossy().into_owned();
            // Skips hidden files: running an example can leave private keys in `.mesoform/`.
            if !name.starts_with('.') {
                let list = if entry.path().is_dir() { &mut folders } else { &mut pages };
                list.push(format!("{folder}/{name}"));
            }
        }
    }
    pages.sort();
    Ok(pages)
}

struct Archive {
    builder: Builder<GzEncoder<Vec<u8>>>,
    folder: String,
}

impl Archive {
    fn new(folder: &str) -> Self {
        let encoder = GzEncoder::new(Vec::new(), Compression::best());
        Self { builder: Builder::new(encoder), folder: folder.to_owned() }
    }

    fn add(&mut self, path: &str, content: &[u8], mode: u32) -> io::Result<()> {
        let mut header = Header::new_ustar();
        header.set_entry_type(EntryType::Regular);
        header.set_size(content.len() as u64);
        header.set_mode(mode);
        header.set_mtime(0);
        self.builder.append_data(&mut header, format!("{}/{path}", self.folder), content)
    }

    fn finish(self) -> io::Result<Vec<u8>> {
        self.builder.into_inner()?.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_pages_of_the_documentation_are_readable_files() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
        let pages = doc_pages(&root).unwrap();
        for page in ["docs/up.svg", "docs/design/quorum.md", "playbooks/templates/motd.j2"] {
            assert!(pages.iter().any(|name| name == page), "{pages:?}");
        }
        assert!(pages.iter().all(|page| read(&root.join(page)).is_ok()), "{pages:?}");
    }
}
