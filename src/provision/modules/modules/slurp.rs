use crate::error::Result;
use crate::system::FileKind;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// Returns the content of a file. `fetch` also uses this module.
pub struct Slurp;

impl Module for Slurp {
    fn names(&self) -> &'static [&'static str] {
        &["slurp"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[Argument::path("src").aliases(&["path"]).required()]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let path = arguments.required_path("src")?;
        let path_text = arguments.display_path("src");
        if system.stat(&path)?.is_some_and(|file| file.kind == FileKind::Folder) {
            let message = format!("Source is a directory and must be a file: {path_text}");
            return Err(ModuleError::new(message));
        }
        let content = system
            .read(&path)?
            .ok_or_else(|| ModuleError::new(format!("File not found: {path_text}")))?;
        let outcome = Outcome::new(false).with("content", STANDARD.encode(content));
        Ok(outcome.with("source", path.display().to_string()).with("encoding", "base64"))
    }
}
