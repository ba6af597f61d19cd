use super::text::is_directional_formatting;
use mesoform_cluster::{RunEvent, RunObserver};
use std::io::Write;

/// Prints one JSON object per line to standard output.
pub struct Json;

impl RunObserver for Json {
    fn on_event(&self, event: RunEvent) {
        print(&event);
    }
}

/// Prints one object. Ignores errors, so that a closed pipe does not stop a run.
pub fn print(value: &impl serde::Serialize) {
    if let Ok(line) = text(value) {
        let _ = writeln!(std::io::stdout().lock(), "{line}");
    }
}

/// One line of JSON. It also escapes the characters that JSON allows but a terminal interprets, such
/// as the C1 controls.
pub fn text(value: &impl serde::Serialize) -> serde_json::Result<String> {
    let json = serde_json::to_string(value)?;
    let mut text = String::with_capacity(json.len());
    for character in json.chars() {
        match character.is_control() || is_directional_formatting(character) {
            true => text.push_str(&format!("\\u{:04x}", u32::from(character))),
            false => text.push(character),
        }
    }
    Ok(text)
}
