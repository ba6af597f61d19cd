//! Checks the length of documents and their links.

use super::markdown::Document;
use super::repository;
use super::variables::constants;
use std::path::{Path, PathBuf};

/// The documents that are checked in addition to the pages below `docs/`.
const DOCUMENTS: [&str; 6] = [
    "README.md",
    "ARCHITECTURE.md",
    "CONTRIBUTING.md",
    "CHANGELOG.md",
    "benches/README.md",
    "tests/README.md",
];

/// The folders with pages for users.
pub const MANUAL: [&str; 7] = [
    "docs",
    "docs/start",
    "docs/apps",
    "docs/operate",
    "docs/provision",
    "docs/mesos",
    "docs/reference",
];
const DESIGN: &str = "docs/design";

#[test]
fn overviews_are_short() {
    for (overview, max_lines) in [("README.md", 120), ("ARCHITECTURE.md", 150)] {
        let lines = Document::read(overview).text.lines().count();
        assert!(lines <= max_lines, "{overview} has {lines} lines; the limit is {max_lines}");
    }
}

#[test]
fn indexes_link_to_every_page() {
    let manual = MANUAL.into_iter().map(|folder| ("docs/README.md", folder));
    for (name, folder) in manual.chain([("ARCHITECTURE.md", DESIGN)]) {
        let index = Document::read(name);
        let (base, links) = (index.path.parent().unwrap(), index.links());
        for page in Document::pages(folder).iter().filter(|page| page.path != index.path) {
            let is_linked = links.iter().any(|link| base.join(link) == page.path);
            assert!(is_linked, "{name} has no link to {}", page.path.display());
        }
    }
}

#[test]
fn links_are_valid() {
    let pages = MANUAL.into_iter().chain([DESIGN]).flat_map(Document::pages);
    let documents = DOCUMENTS.into_iter().map(Document::read).chain(pages);
    let broken: Vec<String> = documents.flat_map(|document| broken_links(&document)).collect();
    assert!(broken.is_empty(), "these links are broken:\n{}", broken.join("\n"));
}

/// A link to a folder needs all files in it.
#[test]
fn links_of_the_packaged_manual_are_valid() {
    let manifest = Document::read("src/mesoform/Cargo.toml").text;
    let (deb, rpm) = manifest.split_once("[package.metadata.generate-rpm]").unwrap();
    let lists = ["DOC_FILES", "DOC_FOLDERS"].into_iter();
    let names = lists.flat_map(|list| constants("src/provision/artifact/bundle/archive.rs", list));
    let archive: Vec<PathBuf> = names.flat_map(|name| files_at(&repository().join(name))).collect();
    let mut broken = Vec::new();
    for (package, files) in [("archive", archive), ("deb", assets(deb)), ("rpm", assets(rpm))] {
        assert!(files.iter().any(|file| file.ends_with("docs/README.md")), "{package}");
        for page in files.iter().filter(|file| file.extension().is_some_and(|end| end == "md")) {
            for link in Document::read(page).links() {
                if link.starts_with('#') || link.contains("://") {
                    continue;
                }
                let target = page.parent().unwrap().join(link.split('#').next().unwrap());
                if !target.exists() || !files_at(&target).iter().all(|file| files.contains(file)) {
                    broken.push(format!("{package}: {}: {link}", page.display()));
                }
            }
        }
    }
    assert!(broken.is_empty(), "the packages lack these targets:\n{}", broken.join("\n"));
}

/// The files that a package's part of the manifest installs as the manual, at their paths in the repository.
fn assets(manifest: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for line in manifest.lines().filter(|line| line.contains("usr/share/doc/")) {
        let source = Path::new(line.split('"').nth(1).unwrap().trim_start_matches("../../"));
        let folder = source.parent().unwrap();
        assert!(line.contains(&format!("doc/mesoform/{}", folder.display())), "{line}");
        let Some((_, suffix)) = source.to_str().unwrap().split_once('*') else {
            files.extend(files_at(&repository().join(source)));
            continue;
        };
        // `*` does not match files in subfolders.
        let folder = repository().join(folder).canonicalize().unwrap();
        files.extend(files_at(&folder).into_iter().filter(|file| {
            file.parent() == Some(folder.as_path()) && file.to_string_lossy().ends_with(suffix)
        }));
    }
    files
}

/// The canonical path of a file, or those of all files below a folder that are not hidden.
fn files_at(path: &Path) -> Vec<PathBuf> {
    if !path.is_dir() {
        return vec![path.canonicalize().unwrap()];
    }
    let entries = path.read_dir().unwrap().map(Result::unwrap);
    let visible = entries.filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
    visible.flat_map(|entry| files_at(&entry.path())).collect()
}

fn broken_links(document: &Document) -> Vec<String> {
    let links = document.links().into_iter();
    let local = links.filter(|link| !link.starts_with("https://") && !link.starts_with("http://"));
    let broken = local.filter(|link| !target_exists(document, link));
    broken.map(|link| format!("{}: {link}", document.path.display())).collect()
}

fn target_exists(document: &Document, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let folder = document.path.parent().unwrap_or(Path::new(""));
    let target = if file.is_empty() { document.path.clone() } else { folder.join(file) };
    if !repository().join(&target).exists() {
        return false;
    }
    anchor.is_empty() || Document::read(target).anchors().iter().any(|known| known == anchor)
}
