//! Evaluates ssh_config files like OpenSSH (readconf.c), for machines without OpenSSH.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::SshConfig;
use crate::known_hosts::matches_wildcards;
use crate::ssh_arguments::SshArguments;
use crate::tokens::{Tokens, local_shell, local_user, tilde};

/// Maximum nesting depth of `Include`, as in OpenSSH.
const MAX_DEPTH: usize = 16;
/// Keywords that may have several values. For all others, the first value wins.
const REPEATABLE: [&str; 4] = ["identityfile", "certificatefile", "sendenv", "setenv"];
const DEFAULTS: [(&str, &str); 3] = [
    ("stricthostkeychecking", "ask"),
    ("userknownhostsfile", "~/.ssh/known_hosts ~/.ssh/known_hosts2"),
    ("globalknownhostsfile", "/etc/ssh/ssh_known_hosts /etc/ssh/ssh_known_hosts2"),
];
const DEFAULT_KEYS: [&str; 5] =
    ["id_rsa", "id_ecdsa", "id_ecdsa_sk", "id_ed25519", "id_ed25519_sk"];

/// Evaluates the options and the configuration files for a host.
///
/// # Errors
/// A file that the options name cannot be read, or files include each other.
pub(super) fn read(host: &str, arguments: &[String]) -> Result<SshConfig, String> {
    let arguments = SshArguments::parse(arguments.iter().cloned());
    let arguments = arguments.ok_or("the last option of ssh has no value")?;
    let mut reader = Reader { original_host: host.to_owned(), ..Reader::default() };
    if let Some(flag) = arguments.flags.iter().rfind(|flag| matches!(flag, 'A' | 'a')) {
        reader.set("forwardagent", if *flag == 'A' { "yes" } else { "no" }.to_owned());
    }
    let mut file = None;
    for (option, value) in arguments.options {
        match option {
            'o' => reader.set_option(&value),
            'F' => file = Some(value),
            // OpenSSH ignores `-i` with a missing file.
            'i' if Path::new(&tilde(&value)).exists() => reader.set("identityfile", value),
            'b' => reader.set("bindaddress", value),
            'l' => reader.set("user", value),
            'p' => reader.set("port", value),
            'J' => reader.set("proxyjump", value),
            'I' => reader.set("pkcs11provider", value),
            _ => {}
        }
    }
    reader.read_files(file.as_deref())?;
    if reader.has_match_final {
        reader.is_second_pass = true;
        reader.read_files(file.as_deref())?;
    }
    Ok(reader.into_config())
}

#[derive(Default)]
struct Reader {
    /// The name of the host for which the configuration is read, as given to `ssh`.
    original_host: String,
    settings: Vec<(String, String)>,
    /// Whether there is a `Match final` block, for which the files are read a second time.
    has_match_final: bool,
    /// Whether the files are read for the second time.
    is_second_pass: bool,
}

impl Reader {
    /// Reads the file of the option `-F`, or else the files of the user and the system.
    fn read_files(&mut self, file_option: Option<&str>) -> Result<(), String> {
        let folder = PathBuf::from(tilde("~/.ssh"));
        match file_option {
            Some("none") => Ok(()),
            Some(file) => {
                let file = PathBuf::from(tilde(file));
                let text = std::fs::read(&file);
                let text = text.map_err(|error| format!("{}: {error}", file.display()))?;
                self.read_text(&String::from_utf8_lossy(&text), &folder, 0)
            }
            None => {
                self.read_file(&folder.join("config"), &folder, 0)?;
                self.read_file(Path::new("/etc/ssh/ssh_config"), Path::new("/etc/ssh"), 0)
            }
        }
    }

    /// Missing files are ignored.
    fn read_file(&mut self, file: &Path, folder: &Path, depth: usize) -> Result<(), String> {
        if depth > MAX_DEPTH {
            return Err(format!("{}: too many nested Include files", file.display()));
        }
        match std::fs::read(file) {
            Ok(text) => self.read_text(&String::from_utf8_lossy(&text), folder, depth),
            Err(_) => Ok(()),
        }
    }

    /// Evaluates the text of a configuration file. Relative paths in an `Include` are resolved
    /// against `folder`.
    fn read_text(&mut self, text: &str, folder: &Path, depth: usize) -> Result<(), String> {
        // Whether the lines belong to a block for this host, or to no block.
        let mut applies = true;
        for line in text.trim_start_matches('\u{feff}').lines() {
            let Some((keyword, words)) = split_line(line) else { continue };
            match keyword.as_str() {
                "host" => applies = host_matches(&words, &self.original_host),
                "match" => applies = self.matches(&words),
                "include" if applies => {
                    for file in words.iter().flat_map(|word| included_files(word, folder)) {
                        self.read_file(&file, folder, depth + 1)?;
                    }
                }
                "setenv" if applies => words.into_iter().for_each(|pair| self.set("setenv", pair)),
                _ if applies => self.set(&keyword, words.join(" ")),
                _ => {}
            }
        }
        Ok(())
    }

    /// `-o Keyword=value`
    fn set_option(&mut self, text: &str) {
        if let Some((keyword, words)) = split_line(text) {
            self.set(&keyword, words.join(" "));
        }
    }

    /// Sets a keyword. Has no effect if the keyword already has a value, unless it is one of
    /// [`REPEATABLE`].
    fn set(&mut self, keyword: &str, value: String) {
        // ProxyJump and ProxyCommand exclude each other: whichever comes first wins.
        let alternative = match keyword {
            "proxyjump" => "proxycommand",
            "proxycommand" => "proxyjump",
            _ => keyword,
        };
        let is_repeatable = REPEATABLE.contains(&keyword);
        let is_set = self.settings.iter().any(|(known, old)| {
            (known == keyword || known == alternative) && (!is_repeatable || *old == value)
        });
        if !is_set {
            self.settings.push((keyword.to_owned(), value));
        }
    }

    fn get(&self, keyword: &str) -> Option<&str> {
        let found = self.settings.iter().find(|(known, _)| known == keyword);
        found.map(|(_, value)| value.as_str())
    }

    fn tokens(&self) -> Tokens {
        let address = self.get("hostname").unwrap_or("%h").replace("%h", &self.original_host);
        Tokens {
            original: self.original_host.clone(),
            address: address.replace("%%", "%").to_lowercase(),
            port: self.get("port").and_then(|port| port.parse().ok()).unwrap_or(22),
            user: self.get("user").map_or_else(local_user, str::to_owned),
            host_key_alias: self.get("hostkeyalias").map(str::to_owned),
            jump: self.get("proxyjump").unwrap_or_default().to_owned(),
        }
    }

    /// Whether all criteria of a `Match` line are met. An unsupported criterion is never met, even if negated.
    fn matches(&mut self, words: &[String]) -> bool {
        let mut words = words.iter();
        let mut all_met = true;
        while let Some(word) = words.next() {
            let (negated, criterion) = match word.strip_prefix('!') {
                Some(criterion) => (true, criterion),
                None => (false, word.as_str()),
            };
            let met = match criterion.to_lowercase().as_str() {
                "all" => Some(true),
                // As in OpenSSH, `canonical` is met in the second pass, even without
                // `CanonicalizeHostname`.
                "canonical" => Some(self.is_second_pass),
                "final" => {
                    self.has_match_final = true;
                    Some(self.is_second_pass)
                }
                criterion => {
                    let Some(value) = words.next() else { return false };
                    // The command of an `exec` criterion runs only if all earlier criteria are met.
                    if all_met { self.is_met(criterion, value) } else { None }
                }
            };
            all_met &= met.is_some_and(|met| met != negated);
        }
        all_met
    }

    /// Returns `None` for unsupported criteria.
    fn is_met(&self, criterion: &str, value: &str) -> Option<bool> {
        let tokens = self.tokens();
        Some(match criterion {
            "host" => list_matches(&value.to_lowercase(), &tokens.address),
            "originalhost" => {
                list_matches(&value.to_lowercase(), &self.original_host.to_lowercase())
            }
            "user" => list_matches(value, &tokens.user),
            "localuser" => list_matches(value, &local_user()),
            "exec" => {
                let mut shell = Command::new(local_shell());
                shell.args(["-c", &tokens.expand(value)]);
                shell.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
                shell.status().is_ok_and(|status| status.success())
            }
            _ => return None,
        })
    }

    /// Adds OpenSSH's defaults for the missing settings.
    fn into_config(mut self) -> SshConfig {
        let Tokens { address, user, port, .. } = self.tokens();
        self.settings.retain(|(keyword, _)| keyword != "hostname");
        self.set("hostname", address);
        self.set("user", user);
        self.set("port", port.to_string());
        DEFAULTS.iter().for_each(|(keyword, value)| self.set(keyword, (*value).to_owned()));
        if self.get("identityfile").is_none() {
            DEFAULT_KEYS.iter().for_each(|key| self.set("identityfile", format!("~/.ssh/{key}")));
        }
        let mut config = SshConfig::default();
        for (keyword, value) in &self.settings {
            config.set(keyword, value);
        }
        config
    }
}

/// Splits `Keyword value "a value"` or `Keyword=value`. Returns `None` for comments and lines without a value.
fn split_line(line: &str) -> Option<(String, Vec<String>)> {
    let line = line.trim();
    let end = line.find(|c: char| c.is_whitespace() || c == '=')?;
    let (keyword, rest) = line.split_at(end);
    if keyword.starts_with('#') {
        return None;
    }
    let keyword = keyword.trim_matches('"').to_lowercase();
    let rest = rest.trim_start();
    let rest = rest.strip_prefix('=').unwrap_or(rest).trim_start();
    // The rest of the line is the command, with its quotes.
    if ["proxycommand", "knownhostscommand"].contains(&keyword.as_str()) {
        return Some((keyword, vec![rest.to_owned()]));
    }
    let words = words(rest);
    (!words.is_empty()).then_some((keyword, words))
}

/// Splits at white space outside of quotes. A word that starts with `#` begins a comment.
fn words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut chars = text.chars().peekable();
    loop {
        while chars.next_if(|letter| letter.is_whitespace()).is_some() {}
        if chars.peek().is_none_or(|letter| *letter == '#') {
            return words;
        }
        let (mut word, mut quote) = (String::new(), None);
        while let Some(letter) = chars.next_if(|c| quote.is_some() || !c.is_whitespace()) {
            match letter {
                '\\' if chars.peek().is_some_and(|next| "\"'\\".contains(*next)) => {
                    word.extend(chars.next());
                }
                '"' | '\'' if quote.is_none() => quote = Some(letter),
                _ if quote == Some(letter) => quote = None,
                _ => word.push(letter),
            }
        }
        words.push(word);
    }
}

/// Whether the patterns of a `Host` line match `host`. A negated pattern that matches excludes the
/// host.
fn host_matches(patterns: &[String], host: &str) -> bool {
    let matches = |pattern: &str| matches_wildcards(pattern.as_bytes(), host.as_bytes());
    let is_excluded = patterns.iter().filter_map(|pattern| pattern.strip_prefix('!')).any(matches);
    !is_excluded && patterns.iter().any(|pattern| !pattern.starts_with('!') && matches(pattern))
}

/// Same as [`host_matches`], for a comma-separated list of patterns.
fn list_matches(patterns: &str, text: &str) -> bool {
    let patterns: Vec<String> = patterns.split(',').map(str::to_owned).collect();
    host_matches(&patterns, text)
}

/// The files of an `Include`, in alphabetical order. Wildcards are possible in each part of the path.
fn included_files(pattern: &str, folder: &Path) -> Vec<PathBuf> {
    let pattern = folder.join(tilde(pattern));
    let mut found = vec![PathBuf::new()];
    for part in pattern.components() {
        let text = part.as_os_str().to_string_lossy();
        if !text.contains(['*', '?']) {
            found.iter_mut().for_each(|path| path.push(part));
            continue;
        }
        let matching_entries = |path: PathBuf| {
            let names = std::fs::read_dir(&path).into_iter().flatten().flatten();
            let names = names.map(|entry| entry.file_name().to_string_lossy().into_owned());
            let mut names: Vec<String> = names
                .filter(|name| !name.starts_with('.') || text.starts_with('.'))
                .filter(|name| matches_wildcards(text.as_bytes(), name.as_bytes()))
                .collect();
            names.sort();
            names.into_iter().map(move |name| path.join(name))
        };
        found = found.into_iter().flat_map(matching_entries).collect();
    }
    found
}
