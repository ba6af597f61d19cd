use crate::document_error::{DocumentErrors, ErrorCollector};
use crate::fields::Fields;
use crate::modules::{self, Module};
use crate::yaml;

/// Maximum size of a document. Cloud providers allow 16 to 64 KiB.
pub const MAX_DOCUMENT_SIZE: usize = 4 * 1024 * 1024;

/// A parsed `#cloud-config` without unsupported parts.
pub struct Document {
    /// Hash of the text, used like an instance id in cloud-init.
    pub id: String,
    modules: Vec<Box<dyn Module>>,
}

impl Document {
    /// Parses a document. `file` is its name in messages.
    ///
    /// # Errors
    /// All errors, including unsupported keys.
    pub fn parse(file: &str, text: &str) -> Result<Self, DocumentErrors> {
        let errors = ErrorCollector::default();
        let id = mesoform_plan::sha256_hex(text);
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let mut modules = Vec::new();
        if is_cloud_config(text, &errors)
            && let Some(node) = yaml::document(text, &errors)
            && let Some(mut fields) = Fields::of(&node, "", &errors)
        {
            modules = modules::read(&mut fields);
            fields.finish();
        }
        errors.into_result(file, Self { id, modules })
    }

    /// The requested modules in cloud-init's order.
    pub fn modules(&self) -> &[Box<dyn Module>] {
        &self.modules
    }
}

/// Checks the first line that is not empty, which identifies the format. Like cloud-init, ignores its letter case.
fn is_cloud_config(text: &str, errors: &ErrorCollector) -> bool {
    let first = text.trim_start().lines().next().unwrap_or_default().trim_end();
    let (cause, remedy) = match first {
        _ if text.len() > MAX_DOCUMENT_SIZE => {
            ("the document has more than 4 MiB", "download the files with runcmd")
        }
        _ if first.eq_ignore_ascii_case("#cloud-config") => return true,
        "## template: jinja" | "## template:jinja" => {
            ("cloud-init templates are not supported", "write the rendered document")
        }
        _ if first.starts_with("#!") => ("this is a script", "call it from runcmd"),
        _ if first.to_lowercase().starts_with("content-type:") => {
            ("documents with several parts are not supported", "use only the #cloud-config")
        }
        _ if is_ignition(text) => {
            ("this is a document for Ignition", "write its files and units in a #cloud-config")
        }
        _ => ("this is not a #cloud-config", "start the first line with #cloud-config"),
    };
    errors.add(1, cause, remedy);
    false
}

/// Whether this is the JSON that Ignition reads, or the YAML from which Butane creates it.
fn is_ignition(text: &str) -> bool {
    let is_json = text.trim_start().starts_with('{') && text.contains("\"ignition\"");
    is_json || text.lines().any(|line| line.starts_with("variant:"))
}

impl std::fmt::Debug for Document {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names: Vec<_> = self.modules.iter().map(|module| module.name()).collect();
        f.debug_struct("Document").field("id", &self.id).field("modules", &names).finish()
    }
}
