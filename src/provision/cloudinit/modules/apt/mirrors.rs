//! `primary` and `security`: the servers of the distribution's own packages.

use super::entries::{self, DISABLED, FOLDER, MAIN_FILE};
use super::key::Key;
use crate::fields::{Fields, items};
use crate::host::HostReader;
use crate::modules::Distro;
use crate::modules::placeholders::Values;
use crate::{CloudInitError, Result};
use std::path::Path;
use url::Url;

pub struct Mirrors(Vec<Mirror>);

struct Mirror {
    /// `primary` or `security`.
    kind: &'static str,
    arches: Vec<String>,
    uri: Option<String>,
    /// Without `uri`, the first of these whose host name resolves.
    search: Vec<String>,
    key: Option<Key>,
}

/// The file with the distribution's sources in the format deb822.
pub fn deb822_file(distro: &Distro) -> String {
    format!("{FOLDER}/{}.sources", distro.id)
}

impl Mirrors {
    pub fn read(apt: &mut Fields<'_>) -> Self {
        let mut all = Vec::new();
        for kind in ["primary", "security"] {
            let Some(node) = apt.node(kind) else { continue };
            let location = apt.location_of(kind);
            for (number, item) in items(node, &location, apt.errors).iter().enumerate() {
                let fields = Fields::of(item, format!("{location}[{number}]"), apt.errors);
                all.extend(fields.map(|fields| Mirror::read(kind, fields)));
            }
        }
        Self(all)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Each key with the kind of its mirror.
    pub fn keys(&self) -> impl Iterator<Item = (&str, &Key)> {
        self.0.iter().filter_map(|mirror| Some((mirror.kind, mirror.key.as_ref()?)))
    }

    /// The values of the placeholders. Mirrors that the document does not name are those that the host uses.
    ///
    /// # Errors
    /// The state of the host cannot be read, or a search finds no mirror.
    pub fn values(&self, reader: &dyn HostReader, distro: &Distro) -> Result<Values> {
        let arch = reader.query("dpkg", &["--print-architecture"]).unwrap_or_default();
        let chosen = |kind| {
            let with_arch = |arch: &str| {
                self.0.iter().find(|mirror| {
                    mirror.kind == kind && mirror.arches.iter().any(|name| name == arch)
                })
            };
            with_arch(arch.trim())
                .or(with_arch("default"))
                .map(|mirror| mirror.url(reader))
                .transpose()
        };
        let primary = chosen("primary")?;
        let security = chosen("security")?.or(primary.clone());
        let primary = primary.or(present_mirror(reader, distro, "")?);
        let security = security.or(present_mirror(reader, distro, "-security")?);
        let release = Some(distro.codename.clone()).filter(|name| !name.is_empty());
        let all = [
            ("RELEASE", &release),
            ("CODENAME", &release),
            ("MIRROR", &primary),
            ("PRIMARY", &primary),
            ("SECURITY", &security),
        ];
        Ok(all.into_iter().filter_map(|(name, value)| Some((name, value.clone()?))).collect())
    }
}

/// The host's mirror for the suite of its release with this suffix.
fn present_mirror(
    reader: &dyn HostReader,
    distro: &Distro,
    suffix: &str,
) -> Result<Option<String>> {
    let suite = format!("{}{suffix}", distro.codename);
    for path in [&deb822_file(distro), MAIN_FILE] {
        let text = reader.text(Path::new(path))?.unwrap_or_default().replace(DISABLED, "");
        let mut all = entries::parse(&text).into_iter().flatten();
        if let Some(entry) =
            all.find(|entry| entry.suites.contains(&suite.as_str()) && !entry.uri.is_empty())
        {
            return Ok(Some(entry.uri.to_owned()));
        }
    }
    Ok(None)
}

impl Mirror {
    fn read(kind: &'static str, mut fields: Fields<'_>) -> Self {
        let arches = fields.texts("arches").unwrap_or_default();
        if arches.is_empty() {
            fields.invalid("arches", "is missing", "add `arches: [default]`");
        }
        let (uri, search) = (fields.text("uri"), fields.texts("search").unwrap_or_default());
        for (key, urls) in [("uri", uri.as_slice()), ("search", &search)] {
            if urls.iter().any(|url| Url::parse(url).is_err() || url.contains(char::is_whitespace))
            {
                fields.invalid(key, "has an invalid URL", "write http://HOST/PATH");
            }
        }
        // cloud-init searches the DNS only if `uri` and `search` give no mirror.
        let searches_dns = fields.flag("search_dns") == Some(true);
        if uri.is_none() && search.is_empty() {
            let (key, cause) = if searches_dns {
                ("search_dns", "is not supported")
            } else {
                ("uri", "is missing")
            };
            fields.invalid(key, cause, "name the mirror in uri or search");
        }
        let key = Key::read(&mut fields);
        fields.finish();
        Self { kind, arches, uri, search, key }
    }

    fn url(&self, reader: &dyn HostReader) -> Result<String> {
        let resolves = |url: &&String| {
            Url::parse(url).is_ok_and(|url| {
                url.domain()
                    .is_none_or(|name| reader.query("getent", &["hosts", "--", name]).is_some())
            })
        };
        self.uri.as_ref().or_else(|| self.search.iter().find(resolves)).cloned().ok_or_else(|| {
            CloudInitError::host(
                format!("apt: {}", self.kind),
                "no host name in search resolves",
                "correct the names, or set uri",
            )
        })
    }
}
