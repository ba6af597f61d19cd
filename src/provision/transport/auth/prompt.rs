use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use mesoform_secret::Secret;
use russh::keys::PrivateKey;
use tokio::sync::Mutex;

/// How often the operator may type a passphrase, as in OpenSSH (`NumberOfPasswordPrompts`).
const ATTEMPTS: usize = 3;

type AskFn = dyn Fn(&str) -> Option<Secret> + Send + Sync;

/// Asks the operator questions. The passphrase of a key and the password of a jump host are asked for only once,
/// regardless of the number of hosts.
pub struct Prompt {
    ask: Box<AskFn>,
    /// Held while a question is open. Several hosts may need an answer at the same time.
    question_lock: Arc<Mutex<()>>,
    /// Decrypted keys; `None` if the operator did not know the passphrase.
    keys: Mutex<HashMap<PathBuf, Option<Arc<PrivateKey>>>>,
    /// Typed passwords, by user and host.
    passwords: Mutex<HashMap<String, Secret>>,
}

static INSTALLED: OnceLock<Arc<Prompt>> = OnceLock::new();

impl Prompt {
    /// `ask` shows a question and returns the answer, or `None` without a terminal. It may block.
    pub fn new(ask: impl Fn(&str) -> Option<Secret> + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self {
            ask: Box::new(ask),
            question_lock: Arc::default(),
            keys: Mutex::default(),
            passwords: Mutex::default(),
        })
    }

    /// Sets the prompt of [`crate::Auth::from_environment`]. Only the first call has an effect.
    pub fn install(prompt: Arc<Self>) {
        let _ = INSTALLED.set(prompt);
    }

    pub(super) fn installed() -> Option<Arc<Self>> {
        INSTALLED.get().cloned()
    }

    /// Asks a question, after all earlier ones are answered.
    pub(super) async fn ask_operator(self: &Arc<Self>, question: String) -> Option<Secret> {
        let question_lock = Arc::clone(&self.question_lock).lock_owned().await;
        let prompt = Arc::clone(self);
        let prompt_task = tokio::task::spawn_blocking(move || {
            let answer = (prompt.ask)(&question);
            // The prompt stays on the terminal even if the caller is cancelled, so hold the lock until it is answered.
            drop(question_lock);
            answer
        });
        prompt_task.await.ok().flatten().filter(|answer| !answer.expose().is_empty())
    }

    /// Asks for the password of a login, or returns the one that was typed before.
    pub(super) async fn password(self: &Arc<Self>, login: &str, question: &str) -> Option<Secret> {
        let mut passwords = self.passwords.lock().await;
        if let Some(cached) = passwords.get(login) {
            return Some(cached.clone());
        }
        let typed = self.ask_operator(question.to_owned()).await?;
        passwords.insert(login.to_owned(), typed.clone());
        Some(typed)
    }

    /// Removes a password that the host has refused from the cache.
    pub(super) async fn forget_password(&self, login: &str) {
        self.passwords.lock().await.remove(login);
    }

    /// Decrypts a key with `decrypt`, which returns `None` for a wrong passphrase.
    pub(super) async fn unlock(
        self: &Arc<Self>,
        path: &Path,
        decrypt: impl Fn(&Secret) -> Option<PrivateKey> + Clone + Send + 'static,
    ) -> Option<Arc<PrivateKey>> {
        let mut keys = self.keys.lock().await;
        if let Some(cached) = keys.get(path) {
            return cached.clone();
        }
        let mut key = None;
        for _ in 0..ATTEMPTS {
            let question = format!("Enter passphrase for key '{}': ", path.display());
            let Some(passphrase) = self.ask_operator(question).await else { break };
            let decrypt = decrypt.clone();
            // The key derivation takes up to a second.
            let decrypt_task = tokio::task::spawn_blocking(move || decrypt(&passphrase));
            key = decrypt_task.await.ok().flatten().map(Arc::new);
            if key.is_some() {
                break;
            }
        }
        keys.insert(path.to_path_buf(), key.clone());
        key
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn questions_are_asked_one_after_the_other() {
        let open_questions = AtomicUsize::new(0);
        let prompt = Prompt::new(move |question| {
            assert_eq!(open_questions.fetch_add(1, Ordering::SeqCst), 0, "{question}");
            std::thread::sleep(Duration::from_millis(2));
            open_questions.fetch_sub(1, Ordering::SeqCst);
            Some(Secret::new(question))
        });
        let hosts: Vec<String> = (0..8).map(|host| format!("h{host}")).collect();
        let questions = hosts.iter().map(|host| prompt.ask_operator(host.clone()));
        let answers = futures::future::join_all(questions).await;
        let answers: Vec<_> = answers.iter().flatten().map(Secret::expose).collect();
        assert_eq!(answers, hosts);
    }
}
