//! Renders the boot document (user data) of a host.

use super::format::{Format, Rendered};
use super::join_tokens::JoinTokens;
use mesoform_cluster::{BinaryRef, HostSpec, PlanBuilder};
use mesoform_plan::{Plan, Step};
use mesoform_render::{
    BootConfig, Compressor, JoinTicket, MissingParts, RenderContext, RenderError,
};
use std::collections::BTreeMap;

/// Settings for all documents.
pub struct DocumentRenderer<'a> {
    pub format: Format,
    pub plans: &'a PlanBuilder<'a>,
    /// The binaries by architecture. A binary can be missing if the documents do not need it.
    pub binaries: &'a BTreeMap<String, BinaryRef>,
    /// `None` if the documents contain no join tokens.
    pub join_tokens: Option<&'a JoinTokens<'a>>,
    /// If true, rendering fails when a document with its token is too large. If false, such a document omits its
    /// settings or its token. Machines that are not in the inventory can only join with a token.
    pub needs_token: bool,
}

pub struct Document {
    pub rendered: Rendered,
    /// Parts that the document lacks for other reasons than its size, such as keys.
    pub missing: MissingParts,
    pub omitted: Omitted,
}

/// Parts that were omitted because of the size limit.
pub enum Omitted {
    Nothing,
    /// The host's settings files. `mesoform serve` sends them together with the certificates.
    Settings,
    /// The join token; the document still contains the settings. Holds the size error message.
    Token(String),
}

impl DocumentRenderer<'_> {
    /// # Errors
    /// The document exceeds the size limit even without the optional parts, or its format does not
    /// support a part of the plan.
    pub fn render(&self, host: &HostSpec, compressor: &Compressor) -> anyhow::Result<Document> {
        // This placeholder is used only without a download URL: `mesoform up` then installs the
        // binary.
        let placeholder = BinaryRef { sha256: String::new(), size: 0 };
        let binary = self.binaries.get(&host.arch).unwrap_or(&placeholder);
        let mut plan = self.plans.host(host, binary)?;
        if binary.sha256.is_empty() {
            remove_links_to_binary(&mut plan);
        }
        let url = self.plans.spec.options.artifact_url.as_ref();
        let url = url.map(|url| url.at(&host.arch, &binary.sha256));
        let context = RenderContext {
            templates: self.plans.templates,
            compressor,
            artifact_url: url.as_deref(),
            join: None,
            address: host.address.parse().ok(),
            package_manager: host.package_manager,
            extra_cloud_config: host.extra_cloud_config.as_ref(),
        };
        let Some(join) =
            self.join_tokens.map(|tokens| tokens.for_host(&plan)).transpose()?.flatten()
        else {
            return self.render_with(&plan, &context, Omitted::Nothing);
        };
        let full = self.render_with(
            &plan,
            &RenderContext { join: Some(&join), ..context },
            Omitted::Nothing,
        );
        if self.needs_token || !full.as_ref().is_err_and(is_too_large) {
            return full;
        }
        let smaller = match self.join_tokens.is_some_and(JoinTokens::server_has_settings) {
            true => {
                // The document tells the host to ask the server for the settings.
                let join = JoinTicket { servers_send_settings: true, ..join };
                self.render_with(
                    &plan,
                    &RenderContext { join: Some(&join), ..context },
                    Omitted::Settings,
                )
            }
            false => full,
        };
        match smaller {
            Err(error) if is_too_large(&error) => {
                self.render_with(&plan, &context, Omitted::Token(error.to_string()))
            }
            other => other,
        }
    }

    fn render_with(
        &self,
        plan: &Plan,
        context: &RenderContext,
        omitted: Omitted,
    ) -> anyhow::Result<Document> {
        let boot = BootConfig::of(plan, context)?;
        let rendered = self.format.render(plan, &boot, context)?;
        Ok(Document { rendered, missing: boot.missing_parts, omitted })
    }
}

/// Removes the symlinks to the binary from the plan. `mesoform up` creates them when it installs
/// the binary.
fn remove_links_to_binary(plan: &mut Plan) {
    let binary = plan.steps.iter().find_map(|step| match step {
        Step::Binary { path, .. } => Some(path.clone()),
        _ => None,
    });
    let is_link_to_binary = |step: &Step| matches!((step, &binary), (Step::Link { target, .. }, Some(binary)) if target == binary);
    plan.steps.retain(|step| !is_link_to_binary(step));
}

fn is_too_large(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(RenderError::TooLarge { .. }))
}
