use crate::document_error::{DocumentErrors, ErrorCollector};
use crate::fields::Fields;
use crate::host::HostReader;
use crate::modules::{self, Module};
use crate::user_data::UserData;

/// Parsed user data without unsupported parts.
pub struct Document {
    /// Hash of the content, used like an instance id in cloud-init.
    pub id: String,
    /// The parts that have no effect, each with its place.
    pub warnings: Vec<String>,
    modules: Vec<Box<dyn Module>>,
}

impl Document {
    /// Parses a document, and renders its templates for `host`. `file` is its name in messages.
    ///
    /// # Errors
    /// All errors, including unsupported keys.
    pub fn parse(file: &str, text: &str, host: &dyn HostReader) -> Result<Self, DocumentErrors> {
        Self::read(file, text, Some(host))
    }

    /// Checks a document without a host. If it has templates, only its syntax is checked.
    ///
    /// # Errors
    /// All errors that do not depend on the host.
    pub fn check(file: &str, text: &str) -> Result<(), DocumentErrors> {
        Self::read(file, text, None).map(drop)
    }

    fn read(file: &str, text: &str, host: Option<&dyn HostReader>) -> Result<Self, DocumentErrors> {
        let errors = ErrorCollector::default();
        let data = UserData::read(text, host, &errors);
        let mut modules = Vec::new();
        if !data.is_incomplete
            && let Some(mut fields) = Fields::of(&data.config, "", &errors)
        {
            modules = modules::read(&mut fields, data.scripts);
            fields.finish();
        }
        Ok(Self { id: data.id, warnings: errors.finish(file)?, modules })
    }

    /// The requested modules in cloud-init's order.
    pub fn modules(&self) -> &[Box<dyn Module>] {
        &self.modules
    }
}

impl std::fmt::Debug for Document {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names: Vec<_> = self.modules.iter().map(|module| module.name()).collect();
        f.debug_struct("Document").field("id", &self.id).field("modules", &names).finish()
    }
}
