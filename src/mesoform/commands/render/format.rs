use crate::cli::RenderArgs;
use mesoform_plan::Plan;
use mesoform_render::{BootConfig, Dialect, FileTree, RenderContext, document, tree};

/// The output format of `mesoform render`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// A boot document (user data), with its maximum size in bytes.
    Document(Dialect, usize),
    /// A folder with systemd units and the files that they need.
    Units,
    /// The plan of the host as JSON.
    Plan,
}

/// The output for one host.
pub enum Rendered {
    Text(String),
    Tree(FileTree),
}

impl Format {
    pub fn of(args: &RenderArgs) -> Self {
        let format = &args.format;
        let document = |dialect| Self::Document(dialect, args.limit());
        if format.cloud_config {
            document(Dialect::CloudConfig)
        } else if format.ignition {
            document(Dialect::Ignition)
        } else if format.coreos {
            document(Dialect::Coreos)
        } else if format.units {
            Self::Units
        } else {
            Self::Plan
        }
    }

    /// File extension, or `None` for a folder.
    pub fn extension(self) -> Option<&'static str> {
        match self {
            Self::Document(Dialect::CloudConfig | Dialect::Coreos, _) => Some("yaml"),
            Self::Document(Dialect::Ignition, _) => Some("ign"),
            Self::Plan => Some("json"),
            Self::Units => None,
        }
    }

    /// # Errors
    /// The output exceeds the size limit, or the format does not support a part of the plan.
    pub fn render(
        self,
        plan: &Plan,
        boot: &BootConfig,
        context: &RenderContext,
    ) -> anyhow::Result<Rendered> {
        Ok(match self {
            Self::Document(dialect, limit) => {
                Rendered::Text(document(dialect, boot, context, Some(limit))?)
            }
            Self::Units => Rendered::Tree(tree(boot)),
            Self::Plan => Rendered::Text(format!("{}\n", serde_json::to_string_pretty(plan)?)),
        })
    }
}
