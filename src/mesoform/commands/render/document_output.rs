//! Writes boot documents (user data) to standard output, with a heading if there are several, or to
//! one file per host.

use super::format::{Format, Rendered};
use crate::cli::RenderArgs;
use crate::render::print_result;
use anyhow::{Context as _, bail};
use mesoform_identity::write_secret;
use mesoform_render::{Entry, FileTree};
use std::fs;
use std::path::{Path, PathBuf};

pub struct DocumentOutput {
    /// `None`: standard output.
    folder: Option<PathBuf>,
    format: Format,
    has_several_hosts: bool,
    document_count: usize,
    /// Whether the documents contain join tokens. If so, only the owner may read the files.
    has_tokens: bool,
}

impl DocumentOutput {
    pub fn of(args: &RenderArgs, format: Format, host_count: usize, has_tokens: bool) -> Self {
        Self {
            folder: args.dir.clone(),
            format,
            has_several_hosts: host_count > 1,
            document_count: 0,
            has_tokens,
        }
    }

    /// # Errors
    /// The output cannot be written to.
    pub fn write(&mut self, host: &str, rendered: Rendered) -> anyhow::Result<()> {
        match &self.folder {
            Some(folder) => self.write_file(folder, host, rendered)?,
            None => self.print(host, rendered)?,
        }
        self.document_count += 1;
        Ok(())
    }

    /// Ends the JSON object with the documents of several hosts.
    ///
    /// # Errors
    /// The output cannot be written to.
    pub fn finish(&self) -> anyhow::Result<()> {
        if self.folder.is_none() && self.has_several_hosts && self.is_json() {
            print_result("\n}\n")?;
        }
        Ok(())
    }

    fn is_json(&self) -> bool {
        matches!(self.format.extension(), Some("ign" | "json"))
    }

    fn print(&self, host: &str, rendered: Rendered) -> std::io::Result<()> {
        match rendered {
            Rendered::Tree(tree) => print_result(&tree_text(host, &tree)),
            Rendered::Text(text) if !self.has_several_hosts => print_result(&text),
            // One JSON object with a key for each host.
            Rendered::Text(text) if self.is_json() => {
                let before = if self.document_count == 0 { "{\n" } else { ",\n" };
                let text = text.trim_end().replace('\n', "\n  ");
                print_result(&format!("{before}  {}: {text}", serde_json::Value::from(host)))
            }
            Rendered::Text(text) => print_result(&format!("--- # {host}\n{text}")),
        }
    }

    fn write_file(&self, folder: &Path, host: &str, rendered: Rendered) -> anyhow::Result<()> {
        if host.contains('/') || host.starts_with('.') {
            bail!("{host:?} cannot be used as a file name; render this host with --host");
        }
        let error_text = |path: &Path| format!("cannot write {}", path.display());
        fs::create_dir_all(folder).with_context(|| error_text(folder))?;
        if self.has_tokens {
            let name = self.format.extension().map_or(host.to_owned(), |it| format!("{host}.{it}"));
            mesoform_files::hide_if_in_checkout(&folder.join(name))
                .with_context(|| error_text(&folder.join(".gitignore")))?;
        }
        match (rendered, self.format.extension()) {
            (Rendered::Text(text), extension) => {
                let path = folder.join(format!("{host}.{}", extension.unwrap_or_default()));
                match self.has_tokens {
                    true => Ok(write_secret(&path, text.as_bytes())?),
                    false => fs::write(&path, text).with_context(|| error_text(&path)),
                }
            }
            (Rendered::Tree(tree), _) => super::folder::write_tree(folder, host, &tree),
        }
    }
}

/// All files of a tree in one text, each with a heading.
fn tree_text(host: &str, tree: &FileTree) -> String {
    let mut text = String::new();
    for (path, entry) in &tree.0 {
        let path = path.display();
        text.push_str(&match entry {
            Entry::Link { target } => format!("### {host}: {path} -> {}\n", target.display()),
            Entry::File { ownership, content } => {
                let name = |name: &'_ str| if name.is_empty() { "root" } else { name }.to_owned();
                let (user, group) = (name(&ownership.user), name(&ownership.group));
                let end = if content.ends_with('\n') { "" } else { "\n" };
                format!(
                    "### {host}: {path} ({:04o} {user}:{group})\n{content}{end}",
                    ownership.mode
                )
            }
        });
    }
    text
}
