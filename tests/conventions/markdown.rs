//! A minimal Markdown parser for these checks.

use super::repository;
use std::path::{Path, PathBuf};

/// A document of the repository.
pub struct Document {
    /// Relative to the repository.
    pub path: PathBuf,
    pub text: String,
}

impl Document {
    pub fn read(path: impl Into<PathBuf>) -> Self {
        let path = path.into();
        let text = std::fs::read_to_string(repository().join(&path));
        let text = text.unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        Self { path, text }
    }

    /// The pages in `folder`, without subfolders.
    pub fn pages(folder: &str) -> Vec<Self> {
        let entries = std::fs::read_dir(repository().join(folder)).unwrap();
        let names = entries.map(|entry| Path::new(folder).join(entry.unwrap().file_name()));
        let pages = names.filter(|path| path.extension().is_some_and(|end| end == "md"));
        let mut pages: Vec<Self> = pages.map(Self::read).collect();
        pages.sort_by(|a, b| a.path.cmp(&b.path));
        pages
    }

    /// Lines outside of code blocks.
    fn prose(&self) -> impl Iterator<Item = &str> {
        let mut in_code = false;
        self.text.lines().filter(move |line| {
            let is_fence = line.trim_start().starts_with("```");
            in_code ^= is_fence;
            !in_code && !is_fence
        })
    }

    /// Targets of links and images.
    pub fn links(&self) -> Vec<String> {
        let prose = self.prose().map(without_code).collect::<Vec<_>>().join("\n");
        let ends = prose.match_indices("](").map(|(at, _)| &prose[at + 2..]);
        ends.filter_map(|rest| rest.split(')').next()).map(str::to_owned).collect()
    }

    /// Anchors of headings, as on GitHub.
    pub fn anchors(&self) -> Vec<String> {
        let headings = self.prose().filter(|line| line.starts_with('#'));
        headings.map(|line| anchor(line.trim_start_matches('#').trim())).collect()
    }

    /// Cells of all table rows except headers.
    pub fn rows(&self) -> Vec<Vec<&str>> {
        let lines: Vec<&str> = self.prose().collect();
        let is_body = |at: usize| !lines.get(at + 1).is_some_and(|next| next.starts_with("|--"));
        let rows = lines
            .iter()
            .enumerate()
            .filter(|(at, line)| line.starts_with('|') && !line.starts_with("|--") && is_body(*at));
        rows.map(|(_, line)| line.trim_matches('|').split('|').map(str::trim).collect()).collect()
    }
}

/// Inline code in a line.
pub fn code(line: &str) -> impl Iterator<Item = &str> {
    line.split('`').skip(1).step_by(2)
}

fn without_code(line: &str) -> String {
    line.split('`').step_by(2).collect::<Vec<_>>().join("`")
}

fn anchor(heading: &str) -> String {
    let kept = |c: &char| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_');
    heading.to_lowercase().chars().filter(kept).collect::<String>().replace(' ', "-")
}
