use crate::Result;
use crate::host::HostReader;
use mesoform_hostfiles::OsRelease;
use std::path::Path;

/// The distribution of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Distro {
    /// `ID` of os-release.
    pub id: String,
    /// `VERSION_CODENAME` of os-release; may be empty.
    pub codename: String,
    pub family: Family,
    /// Whether systemd runs on the host.
    pub has_systemd: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Family {
    Debian,
    RedHat,
    Alpine,
    Other,
}

impl Distro {
    /// Whether this is Debian up to 12 or Ubuntu up to 22.04, whose cloud-init has older defaults.
    pub fn has_old_defaults(&self) -> bool {
        ["", "stretch", "buster", "bullseye", "bookworm", "xenial", "bionic", "focal", "jammy"]
            .contains(&self.codename.as_str())
    }

    /// Whether the distribution has stayed with cloud-init 22.4 or older. Others update it within a release.
    pub fn has_old_cloud_init(&self) -> bool {
        self.id == "debian" && self.has_old_defaults()
    }

    /// # Errors
    /// The state of the host cannot be read.
    pub fn of(reader: &dyn HostReader) -> Result<Self> {
        let text =
            OsRelease::PATHS.iter().find_map(|path| reader.text(Path::new(path)).transpose());
        let release = OsRelease::parse(&text.transpose()?.unwrap_or_default());
        let value = |name| release.get(name).unwrap_or_default().to_lowercase();
        let (id, like) = (value("ID"), value("ID_LIKE"));
        let has_systemd = reader.exists(Path::new("/run/systemd/system"));
        Ok(Self {
            family: family(&id, &like),
            id,
            codename: value("VERSION_CODENAME"),
            has_systemd,
        })
    }
}

fn family(id: &str, like: &str) -> Family {
    let ids = || std::iter::once(id).chain(like.split_whitespace());
    let is = |names: &[&str]| ids().any(|word| names.contains(&word));
    if is(&["debian", "ubuntu"]) {
        Family::Debian
    } else if is(&["rhel", "fedora", "centos", "rocky", "almalinux"]) {
        Family::RedHat
    } else if is(&["alpine"]) {
        Family::Alpine
    } else {
        Family::Other
    }
}
