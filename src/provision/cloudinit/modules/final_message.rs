use super::placeholders::{self, Values};
use super::{DeferredStep, Module};
use crate::fields::Fields;
use crate::host::HostReader;
use crate::{Action, Result};
use std::path::Path;

const KEY: &str = "final_message";

/// A text for the operator, shown when the whole document is applied.
struct FinalMessage(String);

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let text = fields.text(KEY)?.trim().to_owned();
    if let Err(error) = placeholders::render(KEY, &text, &values("0")) {
        fields.invalid(KEY, &format!("is invalid: {}", error.failure().cause), "correct it");
    }
    (!text.is_empty()).then(|| Box::new(FinalMessage(text)) as _)
}

fn values(uptime: &str) -> Values {
    Values::from([
        ("UPTIME", uptime.to_owned()),
        ("TIMESTAMP", jiff::Timestamp::now().strftime("%a, %d %b %Y %H:%M:%S +0000").to_string()),
        ("VERSION", env!("CARGO_PKG_VERSION").to_owned()),
        ("DATASOURCE", "mesoform".to_owned()),
    ])
}

impl Module for FinalMessage {
    fn name(&self) -> &'static str {
        KEY
    }

    fn actions(&self, _: &dyn HostReader) -> Result<Vec<Action>> {
        Ok(Vec::new())
    }

    fn deferred_steps(&self) -> Vec<&dyn DeferredStep> {
        vec![self]
    }

    fn needs_success(&self) -> bool {
        true
    }
}

impl DeferredStep for FinalMessage {
    fn resource_name(&self) -> &str {
        KEY
    }

    fn actions(&self, reader: &dyn HostReader, is_check: bool) -> Result<Vec<Action>> {
        if is_check {
            return Ok(Vec::new());
        }
        let times = reader.text(Path::new("/proc/uptime"))?.unwrap_or_default();
        let values = values(times.split(' ').next().unwrap_or_default());
        let text = placeholders::render(KEY, &self.0, &values)?;
        Ok(text.lines().map(|line| Action::Note(line.to_owned())).collect())
    }
}
