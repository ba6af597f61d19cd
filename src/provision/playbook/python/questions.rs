//! The messages of Python, and the questions that it may ask before it replies.

use super::Python;
use mesoform_inventory::{UNSAFE, VaultPasswords};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use std::collections::HashSet;

#[derive(Deserialize)]
enum Message<T> {
    Ok(T),
    Err(String),
    Ask(Question),
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    /// Whether the operator has written this text, so that a plugin may evaluate it.
    IsOwnText(String),
    CommandLine,
    PasswordCount,
    /// A password of Ansible Vault, by its index.
    Password(usize),
}

/// The operator's input that questions refer to.
#[derive(Default)]
pub struct OperatorInput {
    pub vault: VaultPasswords,
    command_line: Map<String, Value>,
    /// The strings of playbooks, roles and inventories.
    texts: HashSet<String>,
}

impl OperatorInput {
    pub fn answer(&self, question: Question) -> Value {
        match question {
            Question::IsOwnText(text) => json!(self.has_text(&text)),
            Question::CommandLine => json!(self.command_line),
            Question::PasswordCount => json!(self.vault.passwords().len()),
            Question::Password(index) => json!(self.vault.passwords().nth(index).flatten()),
        }
    }

    /// Whether the text is a whole string, or a whole literal in one. Other parts could have another meaning.
    fn has_text(&self, text: &str) -> bool {
        let literals = [format!("'{text}'"), format!("\"{text}\"")];
        self.texts.contains(text)
            || self.texts.iter().any(|own| literals.iter().any(|literal| own.contains(literal)))
    }
}

impl Python {
    /// Sets the options of the run, with the names of Ansible's `CLIARGS`.
    pub(crate) fn set_command_line(&self, options: Map<String, Value>) {
        self.lock().input.command_line = options;
    }

    /// Lets plugins evaluate a text of the operator.
    pub(crate) fn trust_text(&self, text: &str) {
        self.lock().input.texts.insert(text.trim().to_owned());
    }

    /// Like [`Self::trust_text`], for all strings in a variable that are not marked as unsafe.
    pub(crate) fn trust_value(&self, value: &Value) {
        match value {
            Value::String(text) => self.trust_text(text),
            Value::Array(items) => items.iter().for_each(|item| self.trust_value(item)),
            Value::Object(map) if !map.contains_key(UNSAFE) => {
                map.values().for_each(|item| self.trust_value(item));
            }
            _ => {}
        }
    }
}

/// Sends a message, and answers questions until the reply arrives. `exchange` writes a line, and reads one.
pub fn reply_to<T: DeserializeOwned>(
    mut message: Value,
    mut exchange: impl FnMut(&str) -> Result<String, String>,
    answer: impl Fn(Question) -> Value,
) -> Result<T, String> {
    loop {
        let reply = serde_json::from_str(&exchange(&format!("{message}\n"))?);
        message = match reply.map_err(|error| format!("invalid reply of Python: {error}"))? {
            Message::Ok(value) => return Ok(value),
            Message::Err(cause) => return Err(cause),
            Message::Ask(question) => answer(question),
        };
    }
}
