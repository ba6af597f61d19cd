//! Checks that each rendered document (a machine's user data, for example a cloud-config) matches
//! the plan that it was rendered from.

mod equal;
mod joins;
mod limits;
mod plans;
mod tree;

use crate::{BootConfig, Compressor, Dialect, RenderContext, document};
use mesoform_plan::{PackageManager, Plan};
use mesoform_template::Templates;
use serde_json::Value;

pub fn templates() -> Templates {
    Templates::embedded().unwrap()
}

/// The context for a host with a download URL.
pub fn context<'a>(templates: &'a Templates, compressor: &'a Compressor) -> RenderContext<'a> {
    RenderContext {
        templates,
        compressor,
        artifact_url: Some("http://192.0.2.1/m%20m"),
        join: None,
        address: None,
        package_manager: PackageManager::Apt,
        extra_cloud_config: None,
    }
}

pub fn boot(plan: &Plan) -> BootConfig {
    BootConfig::of(plan, &context(&templates(), &Compressor::default())).unwrap()
}

pub fn text(dialect: Dialect, boot: &BootConfig, limit: Option<usize>) -> String {
    document(dialect, boot, &context(&templates(), &Compressor::default()), limit).unwrap()
}

pub fn yaml(text: &str) -> Value {
    serde_saphyr::from_str(text).unwrap()
}
