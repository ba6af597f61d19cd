//! The user of a task, and the command that starts a process as this user.

use crate::error::Result;
use crate::{ModuleError, split_words};
use serde::{Deserialize, Serialize};

/// The password prompt that sudo is told to print.
pub(crate) const SUDO_PROMPT: &str = "[password for mesoform]";

/// The user of a task, and the method to become this user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Become {
    pub user: String,
    /// `sudo`, `su`, `sudosu` or `doas`.
    pub method: String,
    pub password: Option<String>,
    /// `become_exe`: replaces the method's program.
    pub exe: Option<String>,
    /// `become_flags`: replaces the default options of the program.
    pub flags: Option<String>,
}

impl Become {
    /// The program and arguments that run the shell command `line` as this user.
    pub(crate) fn command(&self, line: &str) -> Result<Vec<String>> {
        let words =
            |text: &Option<String>, default| split_words(text.as_deref().unwrap_or(default));
        let owned =
            |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
        let with_sh = owned(&["-u", &self.user, "/bin/sh", "-c", line]);
        let with_su = owned(&[&self.user, "-c", line]);
        let mut command = match self.method.as_str() {
            "sudo" => {
                let exe = words(&self.exe, "sudo")?;
                // `become_exe: sudo su -` is common with either method.
                match exe.iter().any(|word| word == "su") {
                    true => [exe, words(&self.flags, "")?, with_su].concat(),
                    false => [exe, words(&self.flags, "-H")?, with_sh].concat(),
                }
            }
            "su" => [words(&self.exe, "su")?, words(&self.flags, "")?, with_su].concat(),
            "sudosu" => {
                let su = owned(&["su", "-l"]);
                [words(&self.exe, "sudo")?, words(&self.flags, "-H")?, su, with_su].concat()
            }
            // doas reads passwords from terminals only.
            "doas" => [words(&self.exe, "doas")?, owned(&["-n"]), words(&self.flags, "")?, with_sh]
                .concat(),
            other => {
                let cause = format!("become_method {other} is not supported; use sudo, su or doas");
                return Err(ModuleError::new(cause));
            }
        };
        if self.method == "sudo" || command[0].ends_with("sudo") {
            command.retain(|word| word != "-n" && word != "--non-interactive");
            let options = match self.password {
                // `-k` keeps sudo from remembering the password for other children of this process.
                Some(_) => owned(&["-k", "-S", "-p", SUDO_PROMPT]),
                None => owned(&["-n"]),
            };
            command.splice(1..1, options);
        }
        Ok(command)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_have_the_program_and_flags_of_the_task() {
        for (method, exe, flags, password, expected) in [
            ("sudo", None, None, None, "sudo -n -H -u db /bin/sh -c id"),
            ("sudo", None, Some("-i -n"), Some("x"), "sudo -k -S -p PROMPT -i -u db /bin/sh -c id"),
            ("sudo", Some("sudo su -"), None, None, "sudo -n su - db -c id"),
            ("su", None, Some("-s /bin/sh"), Some("x"), "su -s /bin/sh db -c id"),
            ("sudosu", None, None, None, "sudo -n -H su -l db -c id"),
            ("doas", None, None, None, "doas -n -u db /bin/sh -c id"),
        ] {
            let [exe, flags, password] = [exe, flags, password].map(|text| text.map(str::to_owned));
            let user = Become { user: "db".into(), method: method.into(), password, exe, flags };
            let command = user.command("id").unwrap().join(" ");
            assert_eq!(command.replace(SUDO_PROMPT, "PROMPT"), expected);
        }
    }
}
