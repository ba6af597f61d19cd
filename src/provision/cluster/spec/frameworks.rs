//! Reads the variables for other frameworks: libmesos' protocol, ZooKeeper, and the time-out of offers.

use super::Options;
use super::paths::resolve_path;
use super::reader::Reader;
use mesoform_identity::{Secret, read_secret};
use mesoform_settings::{FrameworkSettings, LibmesosSettings, ZooKeeperSettings};
use std::path::{Path, PathBuf};

const CREDENTIALS: &str = "mesoform_libmesos_credentials";
const PORT: &str = "mesoform_libmesos_port";
const ZOOKEEPER: &str = "mesoform_zookeeper";

#[derive(Debug, Clone, Default)]
pub struct FrameworkOptions {
    /// Without `libmesos`, which depends on the host.
    pub settings: FrameworkSettings,
    /// The operator's file, and its content.
    pub credentials: Option<(PathBuf, Secret)>,
}

/// The port of libmesos' protocol, if it is on.
pub(super) fn port(reader: &mut Reader, options: &Options) -> Option<u16> {
    let mut port = 5058;
    reader.port(PORT, &mut port);
    let origin = reader.origin(&[PORT, CREDENTIALS]);
    if reader.hosts.iter().all(|host| host.var(CREDENTIALS).is_none()) {
        reader.get(PORT)?;
        reader.spec_errors.add(
            &origin,
            format!("{PORT} is set without {CREDENTIALS}"),
            "set both, or neither",
        );
    } else if let Some((.., other)) = options.ports.all().iter().find(|(other, ..)| *other == port)
    {
        reader.spec_errors.add(
            &origin,
            format!("{PORT} and mesoform_{other} are both {port}"),
            "use different ports",
        );
    }
    Some(port)
}

/// `folder` is that of the inventory.
pub(super) fn read(reader: &mut Reader, folder: &Path) -> FrameworkOptions {
    let mut settings = FrameworkSettings::default();
    reader.number("mesoform_offer_timeout_ms", 0..=86_400_000, &mut settings.offer_timeout_ms);
    if (1..1000).contains(&settings.offer_timeout_ms)
        && let Some(var) = reader.get("mesoform_offer_timeout_ms")
    {
        reader.report_invalid(
            "mesoform_offer_timeout_ms",
            var,
            "at least 1000, or to 0 for no time-out",
        );
    }
    if let Some(var) = reader.get(ZOOKEEPER) {
        settings.zookeeper = var.as_text().as_deref().and_then(zookeeper);
        if settings.zookeeper.is_none() {
            // The value may contain a password.
            let remedy = "write zk://HOST:PORT,HOST:PORT/PATH, without credentials";
            reader.spec_errors.add(&var.origin, format!("{ZOOKEEPER} is invalid"), remedy);
        }
    }
    FrameworkOptions { settings, credentials: credentials(reader, folder) }
}

fn credentials(reader: &mut Reader, folder: &Path) -> Option<(PathBuf, Secret)> {
    let var = reader.get(CREDENTIALS)?;
    // Services of a local cluster run in other folders.
    let path = resolve_path(var.as_text().unwrap_or_default().trim(), folder);
    let path = std::path::absolute(&path).unwrap_or(path);
    let read = read_secret(&path).map_err(|error| error.to_string()).and_then(|content| {
        LibmesosSettings::parse_credentials(content.expose())
            .map_err(|cause| format!("{}: {cause}", path.display()))?;
        Ok((path, content))
    });
    let remedy = format!("set {CREDENTIALS} to a file with lines of the form PRINCIPAL SECRET");
    read.map_err(|cause| reader.spec_errors.add(&var.origin, cause, remedy)).ok()
}

fn zookeeper(url: &str) -> Option<ZooKeeperSettings> {
    let (servers, path) =
        url.trim().trim_end_matches('/').strip_prefix("zk://")?.split_once('/')?;
    let has_port = |server: &str| {
        server
            .rsplit_once(':')
            .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
    };
    let is_valid = !servers.contains(['@', ' '])
        && servers.split(',').all(has_port)
        && path.split('/').all(|name| !matches!(name, "" | "." | ".."));
    is_valid.then(|| ZooKeeperSettings { servers: servers.to_owned(), path: format!("/{path}") })
}
