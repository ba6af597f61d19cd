use crate::document_error::Mistake;

/// When a script runs. The variants are in cloud-init's order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ScriptKind {
    Boothook,
    PerOnce,
    PerBoot,
    PerInstance,
    User,
}

/// A part of a document that is a program.
#[derive(Clone)]
pub struct Script {
    pub kind: ScriptKind,
    /// A file name that needs no quotes in a unit.
    pub name: String,
    pub text: String,
    pub line: usize,
}

impl Script {
    /// Cleans the name and the text as cloud-init does.
    pub fn new(kind: ScriptKind, name: &str, text: &str, line: usize) -> Result<Self, Mistake> {
        let mut name = match kind {
            ScriptKind::Boothook | ScriptKind::User => name.replace('/', "_"),
            _ => name.rsplit('/').next().unwrap_or(name).to_owned(),
        };
        name.retain(|c| c.is_ascii_alphanumeric() || "_-.()".contains(c));
        if name.trim_matches('.').is_empty() || name.len() > 200 {
            return Err(Mistake::new(
                "the script has no valid file name",
                "use up to 200 letters, digits and -._",
            ));
        }
        let has_crlf = text.split_once('\n').is_some_and(|(first, _)| first.ends_with('\r'));
        let text = match kind {
            ScriptKind::Boothook => {
                text.strip_prefix("#cloud-boothook").unwrap_or(text).trim_start()
            }
            _ => text,
        };
        if !text.starts_with("#!") {
            return Err(Mistake::new(
                "the script does not begin with #!",
                "begin it with a line such as #!/bin/sh",
            ));
        }
        let text = if has_crlf { text.replace("\r\n", "\n") } else { text.to_owned() };
        Ok(Self { kind, name, text, line })
    }
}
