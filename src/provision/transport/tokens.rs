//! Expands tokens (`%h`), environment variables (`${HOME}`) and `~` in settings of OpenSSH. `ssh
//! -G` prints them unexpanded.

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::LazyLock;

use mesoform_hostfiles::{User, users};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};

/// The values of tokens for one host (ssh_config(5), "TOKENS").
#[derive(Debug, Clone, Default)]
pub(crate) struct Tokens {
    /// `%n`: the name for which the configuration was read.
    pub original: String,
    /// `%h`
    pub address: String,
    /// `%p`
    pub port: u16,
    /// `%r`
    pub user: String,
    /// `%k`. If this is `None`, `%k` has the value of `%n`.
    pub host_key_alias: Option<String>,
    /// `%j`
    pub jump: String,
}

impl Tokens {
    /// Expands the name of a file.
    pub fn path(&self, text: &str) -> PathBuf {
        PathBuf::from(self.expand(&variables(&tilde(text))))
    }

    /// Expands an argument of a command that runs without a shell.
    pub fn argument(&self, text: &str) -> String {
        self.expand(&variables(text))
    }

    /// Replaces tokens. Unknown ones stay as they are.
    pub fn expand(&self, text: &str) -> String {
        let mut expanded = String::with_capacity(text.len());
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('%') {
            expanded.push_str(before);
            let Some(letter) = after.chars().next() else {
                expanded.push('%');
                return expanded;
            };
            match self.value(letter) {
                Some(value) => expanded.push_str(&value),
                None => expanded.extend(['%', letter]),
            }
            rest = &after[letter.len_utf8()..];
        }
        expanded + rest
    }

    fn value(&self, letter: char) -> Option<String> {
        Some(match letter {
            '%' => "%".to_owned(),
            'h' => self.address.clone(),
            'n' => self.original.clone(),
            'p' => self.port.to_string(),
            'r' => self.user.clone(),
            'j' => self.jump.clone(),
            'k' => self.host_key_alias.clone().unwrap_or_else(|| self.original.clone()),
            'd' => home(),
            'u' => local_user(),
            'i' => uid().to_string(),
            'l' => mesoform_platform::host_name(),
            'L' => mesoform_platform::host_name().split('.').next().unwrap_or_default().to_owned(),
            'C' => self.hash(),
            _ => return None,
        })
    }

    /// SHA-1 of `%l%h%p%r%j`.
    fn hash(&self) -> String {
        let text = self.expand("%l%h%p%r%j");
        hex::encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, text.as_bytes()))
    }
}

/// Replaces `~`, `~/` and `~user/`.
pub(crate) fn tilde(text: &str) -> String {
    let Some(rest) = text.strip_prefix('~') else { return text.to_owned() };
    let (name, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let folder = if name.is_empty() { Some(home()) } else { home_of(|user| user.name == name) };
    folder.map_or_else(|| text.to_owned(), |folder| folder + path)
}

/// Replaces `${NAME}`. A variable that is not set stays in the text, so that the path matches no file.
fn variables(text: &str) -> String {
    let mut expanded = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("${") {
        expanded.push_str(before);
        let Some((name, after_name)) = after.split_once('}') else {
            return expanded + "${" + after;
        };
        match std::env::var(name) {
            Ok(value) => expanded.push_str(&value),
            Err(_) => expanded.extend(["${", name, "}"]),
        }
        rest = after_name;
    }
    expanded + rest
}

/// The home folder of this user in /etc/passwd, as in OpenSSH. `$HOME` is only a fallback.
fn home() -> String {
    static HOME: LazyLock<String> = LazyLock::new(|| {
        let own_uid = uid();
        // Users of a directory service such as LDAP are not in /etc/passwd.
        home_of(|user| user.uid == own_uid)
            .unwrap_or_else(|| std::env::home_dir().unwrap_or_default().display().to_string())
    });
    HOME.clone()
}

/// The home folder of the user for whom `is_wanted` returns true. See [`find_user`].
fn home_of(is_wanted: impl Fn(&User) -> bool) -> Option<String> {
    find_user(is_wanted).map(|user| user.home)
}

/// The first user in /etc/passwd for whom `is_wanted` returns true.
fn find_user(is_wanted: impl Fn(&User) -> bool) -> Option<User> {
    users(&String::from_utf8_lossy(&std::fs::read("/etc/passwd").ok()?)).find(is_wanted)
}

/// The shell in which OpenSSH runs `ProxyCommand` and `Match exec`.
pub(crate) fn local_shell() -> OsString {
    std::env::var_os("SHELL").filter(|shell| !shell.is_empty()).unwrap_or_else(|| "/bin/sh".into())
}

/// The name of this process's user. Falls back to /etc/passwd, since services and containers may not set `USER`.
pub(crate) fn local_user() -> String {
    let mut names = ["USER", "LOGNAME"].iter().filter_map(|name| std::env::var(name).ok());
    names.find(|name| !name.is_empty()).unwrap_or_else(|| user_name(uid()))
}

/// Returns the user name from /etc/passwd, or else the numeric uid.
fn user_name(uid: u32) -> String {
    match find_user(|user| user.uid == uid) {
        Some(user) => user.name,
        None if uid == 0 => "root".to_owned(),
        None => uid.to_string(),
    }
}

pub(crate) fn uid() -> u32 {
    nix::unistd::geteuid().as_raw()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_expanded_like_openssh() {
        let tokens = Tokens {
            original: "web".to_owned(),
            address: "10.0.0.7".to_owned(),
            port: 2222,
            user: "ann".to_owned(),
            ..Tokens::default()
        };
        let home = home();
        for (text, expected) in [
            ("~/.ssh/keys/%r@%h", format!("{home}/.ssh/keys/ann@10.0.0.7")),
            ("%d/%n_%k_%p", format!("{home}/web_web_2222")),
            ("${HOME}/100%%", format!("{}/100%", std::env::var("HOME").unwrap())),
            ("${NOT_SET_ANYWHERE}/x", "${NOT_SET_ANYWHERE}/x".to_owned()),
            ("/%x/%", "/%x/%".to_owned()),
            ("~nobody-here/key", "~nobody-here/key".to_owned()),
            ("~root/%h", "/root/10.0.0.7".to_owned()),
        ] {
            assert_eq!(tokens.path(text), PathBuf::from(expected), "{text}");
        }
        assert_eq!(tokens.expand("%C").len(), 40);
    }

    #[test]
    fn only_user_0_is_root() {
        assert_eq!(user_name(0), "root");
        assert_eq!(user_name(4_000_000_000), "4000000000");
    }
}
