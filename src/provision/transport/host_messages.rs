//! Collects the messages that a host sends before the login, for error messages.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::one_line::one_line;

/// Only this many of the latest messages are kept, since a ProxyCommand may print debug messages as
/// long as it runs.
const MAX_TEXTS: usize = 5;

/// Messages with which the `ssh` in a ProxyCommand reports a permanent failure. mesoform does not
/// retry after these messages, since hosts block clients that try too often.
const REFUSALS: [&str; 3] =
    ["Permission denied", "Host key verification failed", "Too many authentication failures"];

/// Messages of a host or its ProxyCommand before the login succeeds: banners, errors, and the reason for ending the
/// connection.
#[derive(Debug, Clone, Default)]
pub(crate) struct HostMessages {
    texts: Arc<Mutex<Vec<String>>>,
    /// Reads the errors of a ProxyCommand.
    reader: Arc<Mutex<Option<JoinHandle<()>>>>,
}

impl HostMessages {
    /// Sets the task that reads the errors of a ProxyCommand.
    pub fn set_reader(&self, reader: JoinHandle<()>) {
        *self.reader.lock().unwrap_or_else(PoisonError::into_inner) = Some(reader);
    }

    /// Waits for the last errors of a ProxyCommand that has ended.
    pub async fn wait_for_reader(&self) {
        let reader = self.reader.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(reader) = reader {
            let _ = timeout(Duration::from_secs(1), reader).await;
        }
    }

    pub fn add(&self, text: &str) {
        let text = one_line(text);
        let mut texts = self.texts.lock().unwrap_or_else(PoisonError::into_inner);
        if text.is_empty() || texts.contains(&text) {
            return;
        }
        if texts.len() == MAX_TEXTS {
            texts.remove(0);
        }
        texts.push(text);
    }

    /// Whether a ProxyCommand was refused by its jump host.
    pub fn contain_refusal(&self) -> bool {
        let texts = self.texts.lock().unwrap_or_else(PoisonError::into_inner);
        texts.iter().any(|text| REFUSALS.iter().any(|refusal| text.contains(refusal)))
    }

    pub fn text(&self) -> String {
        self.texts.lock().unwrap_or_else(PoisonError::into_inner).join(" / ")
    }

    /// The messages in parentheses, for the end of an error; empty if there are none.
    pub fn quoted(&self) -> String {
        let text = self.text();
        if text.is_empty() { text } else { format!(" (messages: {text})") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_texts_are_kept() {
        let messages = HostMessages::default();
        (0..100).for_each(|line| messages.add(&format!("line {line}\n")));
        messages.add("line 99");
        assert_eq!(
            messages.quoted(),
            " (messages: line 95 / line 96 / line 97 / line 98 / line 99)"
        );
    }
}
