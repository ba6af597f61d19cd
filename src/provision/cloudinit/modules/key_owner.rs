//! An item of `ssh_import_id`: an account whose public keys GitHub or Launchpad publishes.

use crate::fields::Fields;
use crate::host::HostReader;
use mesoform_download::Proxies;
use mesoform_hostfiles::AuthorizedKey;
use serde::Deserialize;
use std::path::Path;

pub const KEY: &str = "ssh_import_id";
/// The settings of the program `ssh-import-id`, which may name a server in place of Launchpad.
const SETTINGS: &str = "/etc/ssh/ssh_import_id";

/// `gh:NAME` or `lp:NAME`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyOwner(pub String);

impl KeyOwner {
    pub fn read_all(fields: &mut Fields<'_>) -> Vec<Self> {
        let texts = fields.texts(KEY).unwrap_or_default();
        let ids = texts.iter().flat_map(|text| text.split(',')).map(str::trim);
        let parse = |id: &str| {
            let (service, name) = id.split_once(':').unwrap_or(("lp", id));
            let is_name = name.starts_with(|c: char| c.is_ascii_alphanumeric())
                && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.+".contains(c));
            if !is_name || !["gh", "lp"].contains(&service) {
                fields.invalid(
                    KEY,
                    &format!("has the invalid id {id:?}"),
                    "write gh:NAME or lp:NAME",
                );
            }
            Self(format!("{service}:{name}"))
        };
        ids.filter(|id| !id.is_empty()).map(parse).collect()
    }

    /// The lines for `authorized_keys`, with the comment by which `ssh-import-id --remove` finds them.
    ///
    /// # Errors
    /// The cause, if there is no key.
    pub fn download(&self, reader: &dyn HostReader) -> Result<Vec<String>, String> {
        let lines = match self.0.split_once(':').unwrap_or_default() {
            ("gh", name) => from_github(reader, name)?,
            (_, name) => from_launchpad(reader, name)?,
        };
        let keys =
            lines.lines().filter_map(AuthorizedKey::parse).filter(|key| key.options.is_empty());
        let lines: Vec<_> = keys.map(|key| format!("{key} # ssh-import-id {}", self.0)).collect();
        if lines.is_empty() { Err("the account has no keys".to_owned()) } else { Ok(lines) }
    }
}

fn from_github(reader: &dyn HostReader, name: &str) -> Result<String, String> {
    #[derive(Deserialize)]
    struct Item {
        id: u64,
        key: String,
    }
    let body = reader.download(
        &format!("https://api.github.com/users/{name}/keys"),
        &Proxies::of_this_process(),
    )?;
    let items: Vec<Item> =
        serde_json::from_slice(&body).map_err(|_| "the response is not a list of keys")?;
    let line = |Item { id, key }| format!("{key} {name}@github/{id}\n");
    Ok(items.into_iter().map(line).collect())
}

fn from_launchpad(reader: &dyn HostReader, name: &str) -> Result<String, String> {
    let pattern = match reader.text(Path::new(SETTINGS)).map_err(|error| error.to_string())? {
        Some(text) => {
            let settings: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
            settings["URL"].as_str().ok_or_else(|| format!("{SETTINGS} has no URL"))?.to_owned()
        }
        None => "https://launchpad.net/~%s/+sshkeys".to_owned(),
    };
    let body = reader
        .download(&pattern.replace("%s", &name.replace('+', "%2B")), &Proxies::of_this_process())?;
    Ok(String::from_utf8_lossy(&body).into_owned())
}
