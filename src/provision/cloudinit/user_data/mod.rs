//! Turns user data into one merged configuration and a list of scripts.

mod encoding;
mod instance_data;
mod merge;
mod mime;
mod script;
mod template;

pub use encoding::{MAX_DOCUMENT_SIZE, unpack};
pub use instance_data::record_renaming;
pub use script::{Script, ScriptKind};

use crate::document_error::{ErrorCollector, Mistake};
use crate::host::HostReader;
use crate::yaml::{self, Node};
use mesoform_plan::sha256_hex;
use mime::{PLAIN, Part};

const CONFIG: &str = "text/cloud-config";
const TEMPLATE: &str = "text/jinja2";
const SCRIPT: &str = "text/x-shellscript";
const BOOTHOOK: &str = "text/cloud-boothook";

/// How the texts of each type begin. The first match counts.
const HEADERS: [(&str, &str); 8] = [
    ("#cloud-config-archive", "text/cloud-config-archive"),
    ("#cloud-config-jsonp", "text/cloud-config-jsonp"),
    ("#cloud-config", CONFIG),
    ("#cloud-boothook", BOOTHOOK),
    ("#!", SCRIPT),
    ("## template: jinja", TEMPLATE),
    ("#include", "text/x-include-url"),
    ("#part-handler", "text/part-handler"),
];

pub struct UserData {
    /// Hash of the text, or of its MIME parts, since their boundary is often random.
    pub id: String,
    pub config: Node,
    /// In the order of the parts.
    pub scripts: Vec<Script>,
    /// Whether a template is left out, since there is no host.
    pub is_incomplete: bool,
}

impl UserData {
    pub fn read(text: &str, host: Option<&dyn HostReader>, errors: &ErrorCollector) -> Self {
        let mut data = Self {
            id: sha256_hex(text),
            config: Node::mapping(1),
            scripts: Vec::new(),
            is_incomplete: false,
        };
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let result = encoding::check_size(text.len()).and_then(|()| match mime::is_message(text) {
            true => data.add_message(text, host, errors),
            false => data.add(&Part::plain(text), 0, host, errors),
        });
        errors.report(1, result);
        data
    }

    fn add_message(
        &mut self,
        text: &str,
        host: Option<&dyn HostReader>,
        errors: &ErrorCollector,
    ) -> Result<(), Mistake> {
        let parts = mime::parts(text)?;
        let values = parts.iter().flat_map(|p| [&p.name, &p.content_type, &p.merge_type, &p.text]);
        self.id = sha256_hex(values.map(sha256_hex).collect::<String>());
        for part in parts.iter().filter(|part| !part.text.trim().is_empty()) {
            let offset = errors.add_part(&part.name);
            errors.report(offset + 1, self.add(part, offset, host, errors));
        }
        Ok(())
    }

    /// `offset` is added to the lines of the part.
    fn add(
        &mut self,
        part: &Part,
        offset: usize,
        host: Option<&dyn HostReader>,
        errors: &ErrorCollector,
    ) -> Result<(), Mistake> {
        let (declared, detected) = (part.content_type.as_str(), detect_type(&part.text));
        let is_vague = [PLAIN, SCRIPT, "text/x-not-multipart"].contains(&declared);
        let content_type = detected.filter(|_| is_vague).unwrap_or(declared);
        if content_type != TEMPLATE {
            if detected == Some(TEMPLATE) {
                let cause = format!("a part of the type {declared} is not rendered");
                errors.warn(offset + 1, cause, "use the type text/jinja2");
            }
            return self.add_text(part, content_type, &part.text, offset, errors);
        }
        let template = template::Template::parse(&part.text)?;
        let Some(host) = host else {
            self.is_incomplete = true;
            return Ok(());
        };
        let text = template.render(&part.name, host)?;
        encoding::check_size(text.len())?;
        if text.trim().is_empty() {
            return Ok(());
        }
        let content_type = detect_type(&text).ok_or_else(|| {
            Mistake::new(
                "the rendered template has no header",
                "write #cloud-config or #! in the second line",
            )
        })?;
        // The rendered text lacks the first line.
        self.add_text(part, content_type, &text, offset + 1, errors)
    }

    fn add_text(
        &mut self,
        part: &Part,
        content_type: &str,
        text: &str,
        offset: usize,
        errors: &ErrorCollector,
    ) -> Result<(), Mistake> {
        let kind = match content_type {
            CONFIG => {
                let Some(node) = yaml::document(text, offset, errors) else { return Ok(()) };
                return merge::merge(&mut self.config, node, &part.merge_type, errors);
            }
            BOOTHOOK => ScriptKind::Boothook,
            SCRIPT => ScriptKind::User,
            "text/x-shellscript-per-once" => ScriptKind::PerOnce,
            "text/x-shellscript-per-boot" => ScriptKind::PerBoot,
            "text/x-shellscript-per-instance" => ScriptKind::PerInstance,
            PLAIN => return Err(unknown_format(text)),
            other => {
                let remedy =
                    "write its content as a #cloud-config, a script, or MIME parts with these";
                return Err(Mistake::new(format!("the type {other} is not supported"), remedy));
            }
        };
        self.scripts.push(Script::new(kind, &part.name, text, offset + 1)?);
        Ok(())
    }
}

/// Like cloud-init, ignores leading blanks and the letter case.
fn detect_type(text: &str) -> Option<&'static str> {
    let first = text.trim_start().lines().next()?.to_lowercase();
    HEADERS.iter().find(|(header, _)| first.starts_with(header)).map(|(_, name)| *name)
}

fn unknown_format(text: &str) -> Mistake {
    let start = text.trim_start().to_lowercase();
    // The JSON that Ignition reads, or the YAML from which Butane creates it.
    let is_ignition = (start.starts_with('{') && text.contains("\"ignition\""))
        || text.lines().any(|line| line.starts_with("variant:"));
    if is_ignition {
        Mistake::new(
            "this is a document for Ignition",
            "write its files and units in a #cloud-config",
        )
    } else if start.starts_with("content-type:") || start.starts_with("mime-version:") {
        let remedy = "write Content-Type and `MIME-Version: 1.0` in the first two lines";
        Mistake::new("this is not a MIME message that cloud-init reads", remedy)
    } else {
        let remedy = "start the first line with #cloud-config, #! or `## template: jinja`";
        Mistake::new("this is not a #cloud-config", remedy)
    }
}
