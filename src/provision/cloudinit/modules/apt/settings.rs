//! `conf`, the proxies, and `debconf_selections`.

use crate::fields::{Fields, text};
use crate::host::HostReader;
use crate::modules::package_manager::{Package, PackageActions};
use crate::{Action, Command, FileAction};
use mesoform_download::Proxies;
use mesoform_plan::{ChangeKind, ResourceKind};
use std::collections::BTreeSet;

const CONF_FILE: &str = "/etc/apt/apt.conf.d/94cloud-init-config";
const PROXY_FILE: &str = "/etc/apt/apt.conf.d/90cloud-init-aptproxy";
/// Each key with its protocol.
const PROXIES: [(&str, &str); 4] =
    [("proxy", "http"), ("http_proxy", "http"), ("ftp_proxy", "ftp"), ("https_proxy", "https")];
const ANSWER_TYPES: [&str; 10] = [
    "boolean",
    "error",
    "multiselect",
    "note",
    "password",
    "seen",
    "select",
    "string",
    "text",
    "title",
];

pub struct Settings {
    conf: Option<String>,
    /// Protocols and URLs.
    proxies: Vec<(&'static str, String)>,
    /// The input of `debconf-set-selections`, which may have passwords.
    answers: String,
}

impl Settings {
    pub fn read(fields: &mut Fields<'_>) -> Self {
        let mut proxies = Vec::new();
        for (key, protocol) in PROXIES {
            let Some(url) = fields.text(key).map(|url| url.trim().to_owned()) else { continue };
            let is_url =
                url.contains("://") && !url.contains(|c: char| c == '"' || c.is_whitespace());
            if !is_url && !["", "DIRECT", "false"].contains(&url.as_str()) {
                fields.invalid(
                    key,
                    "is not a URL",
                    "write http://HOST:PORT, and percent-encode a password",
                );
            }
            proxies.push((protocol, url));
        }
        Self { conf: fields.text("conf"), proxies, answers: read_answers(fields) }
    }

    /// The proxies, for downloads of keys. As in apt, that for HTTP is the default for HTTPS.
    pub fn proxies(&self) -> Proxies {
        Proxies::from_env(|variable| {
            let wanted =
                if variable == "all_proxy" { "http" } else { variable.strip_suffix("_proxy")? };
            let (_, url) = self.proxies.iter().rfind(|(protocol, _)| *protocol == wanted)?;
            url.contains("://").then(|| url.clone())
        })
    }

    pub fn actions(&self, reader: &dyn HostReader, apt: PackageActions) -> Vec<Action> {
        let file = |path: &str, text: String| match text.is_empty() {
            true => Action::Remove(path.into()),
            false => Action::File(FileAction::package_settings(path, text)),
        };
        let mut actions = Vec::new();
        if !self.proxies.is_empty() {
            let used = self.proxies.iter().filter(|(_, url)| !url.is_empty());
            let lines =
                used.map(|(protocol, url)| format!("Acquire::{protocol}::Proxy \"{url}\";\n"));
            actions.push(file(PROXY_FILE, lines.collect()));
        }
        actions.extend(self.conf.clone().map(|text| file(CONF_FILE, text)));
        if !self.answers.is_empty() {
            let command =
                Command::new(ChangeKind::Run, ResourceKind::Command, "debconf_selections");
            let command = command.program::<&str>("debconf-set-selections", &[]);
            actions.push(Action::Run(command.with_input(self.answers.clone())));
        }
        let packages: BTreeSet<&str> =
            answer_words(&self.answers).filter_map(|mut words| words.next()).collect();
        for name in packages {
            if apt.is_installed(reader, &Package { name: name.to_owned(), version: None }) {
                actions.push(Action::Note(format!(
                    "debconf_selections: {name} is already installed; add `dpkg-reconfigure -f noninteractive {name}` to runcmd \
                     if it needs new answers"
                )));
            }
        }
        actions
    }
}

/// Joins the sets in the order of their names. Checks the lines, since debconf would print a wrong one with its password.
fn read_answers(fields: &mut Fields<'_>) -> String {
    let mut sets = Vec::new();
    for entry in fields.entries_of("debconf_selections") {
        let location = format!("apt: debconf_selections: {}", entry.key);
        let set =
            text(&entry.node, &location, fields.errors).unwrap_or_default().replace("\\\n", "");
        if !answer_words(&set)
            .all(|mut words| words.nth(2).is_some_and(|kind| ANSWER_TYPES.contains(&kind)))
        {
            let remedy =
                "write PACKAGE QUESTION TYPE VALUE, with a type such as string, boolean or select";
            fields.errors.add(entry.line, format!("{location} has an invalid line"), remedy);
        }
        sets.push(set + "\n");
    }
    sets.concat()
}

fn answer_words(text: &str) -> impl Iterator<Item = std::str::SplitWhitespace<'_>> {
    let lines =
        text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(str::split_whitespace)
}
