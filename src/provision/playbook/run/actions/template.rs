//! The file that the module `template` writes.

use super::{Fields, Result};
use crate::run::cursor::TaskPosition;
use crate::run::interpreter::Interpreter;
use crate::run::{ControllerRequest, FileKind};
use crate::template::{EvalError, Scope, TemplateOptions, file_vars};
use mesoform_jinja::encoded;
use mesoform_modules::{Attachment, text_of};
use mesoform_value::text::from_bytes;
use std::sync::Arc;

impl Interpreter<'_> {
    /// Renders the template. The module receives the rendered text as an attachment, in the same
    /// way as `copy` receives its source file.
    pub(super) fn render_template(
        &self,
        at: &TaskPosition,
        scope: &Arc<Scope>,
        args: &Fields,
    ) -> Result<Attachment> {
        let name = args.get("src").map(text_of).unwrap_or_default();
        let request =
            ControllerRequest::File { task: at.task, kind: FileKind::Template, name: name.clone() };
        let (path, file) = self.answer(request)?.into_file().map_err(EvalError::Failed)?;
        let text = from_bytes(file.content.as_deref().unwrap_or_default());
        let (options, text) = TemplateOptions::read(args, &text)
            .map_err(|cause| EvalError::Failed(format!("{path}, line 1: {cause}")))?;
        let dest = args.get("dest").map(text_of).unwrap_or_default();
        let mut vars = file_vars(scope.context.dialect, &name, &path);
        vars.insert("template_destpath".to_owned(), dest.into());
        let rendered =
            scope.with_separate_lookups().with(vars).render_file(&path, text, &options)?;
        let encoding = args.get("output_encoding").map(text_of).filter(|name| !name.is_empty());
        let encoding = encoding.as_deref().unwrap_or("utf-8");
        let content = Some(encoded(&rendered, encoding).map_err(EvalError::Failed)?);
        Ok(Attachment { content, ..file })
    }
}
