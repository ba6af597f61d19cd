//! Passwords, and the prompts of hosts (keyboard-interactive).

use std::sync::Arc;

use mesoform_secret::Secret;
use russh::MethodKind;
use russh::client::{AuthResult, Handler, KeyboardInteractiveAuthResponse, Prompt as Question};

use super::Prompt;
use super::login::{Login, LoginResult, RESPONSE_TIMEOUT, with_timeout};
use crate::auth_restriction::AuthRestriction;
use crate::one_line::one_line;

/// How often the operator may type a password, as in OpenSSH (`NumberOfPasswordPrompts`).
const ATTEMPTS: usize = 3;
/// Maximum number of keyboard-interactive rounds in one attempt.
const MAX_ROUNDS: usize = 8;

impl<H: Handler> Login<'_, H> {
    /// Tries the password of the inventory only once, since hosts lock accounts after repeated
    /// failures. For a jump host, asks the operator for the password.
    pub(super) async fn try_passwords(&mut self) -> LoginResult {
        if self.target.password.is_some()
            && !(self.target.allows_password_auth || self.target.allows_keyboard_interactive)
        {
            self.tried.push("(no password, since the OpenSSH configuration forbids it)".to_owned());
        }
        let attempts = if self.operator_types_password() { ATTEMPTS } else { 1 };
        for _ in 0..attempts {
            if self.try_password_once().await? {
                return Ok(true);
            }
            if self.stop_trying || self.handle.is_closed() {
                break;
            }
        }
        Ok(false)
    }

    /// Tries keyboard-interactive before the password method, as OpenSSH does.
    async fn try_password_once(&mut self) -> LoginResult {
        let mut password = self.target.password.clone();
        if self.try_prompts(&mut password).await? {
            return Ok(true);
        }
        if self.stop_trying {
            return Ok(false);
        }
        // `try_password` sets this flag again if the host accepts the password but wants another
        // method.
        self.needs_another_method = false;
        if self.try_password(password).await? {
            return Ok(true);
        }
        // The host has accepted the password and wants a second factor.
        Ok(self.needs_another_method && self.try_prompts(&mut None).await?)
    }

    async fn try_password(&mut self, password: Option<Secret>) -> LoginResult {
        if !self.target.allows_password_auth || !self.accepts(MethodKind::Password) {
            return Ok(false);
        }
        let is_typed = password.is_none();
        let password = match password {
            Some(password) => password,
            None if self.operator_types_password() => {
                let Some(password) = self.typed_password("'s password: ").await else {
                    self.stop_trying = true;
                    return Ok(false);
                };
                password
            }
            None => return Ok(false),
        };
        self.tried.push("the password".to_owned());
        let request = self.handle.authenticate_password(&self.target.user, password.expose());
        let answer = with_timeout(RESPONSE_TIMEOUT, request).await?;
        let succeeds = self.record_auth_result(answer);
        if is_typed && !succeeds && !self.needs_another_method {
            self.forget_password().await;
        }
        Ok(succeeds)
    }

    /// Tries keyboard-interactive. Hosts with PAM often accept a password only as the answer to a
    /// prompt, and may ask for a second factor. Sets `password` to `None` if a prompt has used it.
    async fn try_prompts(&mut self, password: &mut Option<Secret>) -> LoginResult {
        let knows_methods = self.methods.as_ref().is_some_and(|methods| !methods.is_empty());
        let can_answer =
            password.is_some() || self.needs_another_method || self.operator_types_password();
        let is_possible = self.target.allows_keyboard_interactive
            && self.accepts(MethodKind::KeyboardInteractive);
        if !(knows_methods && can_answer && is_possible) {
            return Ok(false);
        }
        self.tried.push("answers to its prompts".to_owned());
        let user = self.target.user.clone();
        let start = self.handle.authenticate_keyboard_interactive_start(user, None::<String>);
        let mut response = with_timeout(RESPONSE_TIMEOUT, start).await?;
        for _ in 0..MAX_ROUNDS {
            let (instructions, prompts) = match response {
                KeyboardInteractiveAuthResponse::Success => return Ok(true),
                KeyboardInteractiveAuthResponse::Failure { remaining_methods, partial_success } => {
                    if !partial_success {
                        self.forget_password().await;
                    }
                    return Ok(self.record_auth_result(AuthResult::Failure {
                        remaining_methods,
                        partial_success,
                    }));
                }
                KeyboardInteractiveAuthResponse::InfoRequest { instructions, prompts, .. } => {
                    (instructions, prompts)
                }
            };
            let texts = prompts.iter().map(|question| question.prompt.as_str());
            let message = texts.fold(instructions.clone(), |message, text| message + " " + text);
            if AuthRestriction::find(&message) == Some(AuthRestriction::PasswordExpired) {
                (self.stop_trying, self.refusal) = (true, Some(message));
                return Ok(false);
            }
            let mut answers = Vec::with_capacity(prompts.len());
            for question in &prompts {
                let answer = if password.is_some() && self.is_for_password(question) {
                    password.take()
                } else {
                    self.answer(&instructions, question).await
                };
                if answer.is_none() && self.operator_types_password() {
                    // There is no terminal, so another attempt would fail, too.
                    self.stop_trying = true;
                    return Ok(false);
                }
                // The host expects an answer to each prompt, so send an empty one if there is none.
                answers.push(answer.map_or_else(String::new, |answer| answer.expose().to_owned()));
            }
            let request_with_answers =
                self.handle.authenticate_keyboard_interactive_respond(answers);
            response = with_timeout(RESPONSE_TIMEOUT, request_with_answers).await?;
        }
        // russh ignores other requests until the host's last prompt is answered, so no other method
        // can be tried.
        self.stop_trying = true;
        Ok(false)
    }

    /// Whether a prompt asks for the password. Any prompt without echo counts as a password prompt,
    /// unless the host also accepts the password method. In that case the prompt must contain
    /// "assword", as in `sshpass`.
    fn is_for_password(&self, question: &Question) -> bool {
        !question.echo
            && (question.prompt.contains("assword") || !self.accepts(MethodKind::Password))
    }

    /// Asks the operator. The strings come from the host, so control characters are stripped.
    /// Takes `&mut self`, since the ssh-agent connection is not `Sync` and the future must be `Send`.
    async fn answer(&mut self, instructions: &str, question: &Question) -> Option<Secret> {
        let text = format!("{} {}", one_line(instructions), one_line(&question.prompt));
        let text = text.trim_start();
        if self.operator_types_password() && !question.echo && text.contains("assword") {
            return self.typed_password(&format!(": {text} ")).await;
        }
        let question = format!("({}) {text} ", self.target.name);
        let prompt = self.prompt()?;
        prompt.ask_operator(question).await
    }

    /// Whether the operator types the password. True only for jump hosts, since inventories have no password for them.
    fn operator_types_password(&self) -> bool {
        self.target.may_ask_for_password
            && self.target.password.is_none()
            && self.prompt().is_some()
    }

    async fn typed_password(&mut self, question: &str) -> Option<Secret> {
        let (prompt, login) = (self.prompt()?, self.login_name());
        prompt.password(&login, &format!("{login}{question}")).await
    }

    async fn forget_password(&mut self) {
        let login = self.login_name();
        if let Some(prompt) = self.prompt() {
            prompt.forget_password(&login).await;
        }
    }

    fn login_name(&self) -> String {
        format!("{}@{}", self.target.user, self.target.name)
    }

    /// `None` if the operator cannot be asked.
    pub(super) fn prompt(&self) -> Option<Arc<Prompt>> {
        self.auth.prompt.clone().filter(|_| !self.target.batch_mode)
    }
}
