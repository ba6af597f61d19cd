use mesoform_plan::PlanError;
use mesoform_template::TemplateError;
use std::fmt;
use thiserror::Error;

/// A plan cannot be written as a document (a machine's user data).
#[derive(Debug, Error)]
pub enum RenderError {
    #[error(transparent)]
    Template(#[from] TemplateError),
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error("template {name}: {cause}")]
    DocumentTemplate { name: String, cause: String },
    #[error(
        "{host}: the document has {size} bytes, {} more than the limit of {limit}; the largest \
         parts are: {largest}; remove something (mesoform_extra_files, \
         mesoform_extra_cloud_config), or use a higher limit if the provider allows it \
         (--target, --limit-bytes)", size - limit
    )]
    TooLarge { host: String, size: usize, limit: usize, largest: LargestParts },
    #[error("the document cannot be written as JSON: {0}")]
    Json(#[from] serde_json::Error),
    #[error("a file cannot be compressed: {0}")]
    Compress(#[from] std::io::Error),
}

/// Parts of a document and their sizes in bytes, starting with the largest.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LargestParts(pub Vec<(String, usize)>);

impl fmt::Display for LargestParts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, (part, bytes)) in self.0.iter().enumerate() {
            let comma = if number > 0 { ", " } else { "" };
            write!(f, "{comma}{part} ({bytes})")?;
        }
        Ok(())
    }
}
