//! Command lines of package managers, for plans and for `#cloud-config` documents.
//!
//! To add a package manager, add a variant, its place in [`PackageManager::ALL`], and its commands.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::str::FromStr;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PackageManager {
    /// Debian, Ubuntu.
    Apt,
    /// Fedora, RHEL and their derivatives.
    Dnf,
    /// The dnf of Amazon Linux, which has other packages.
    #[serde(rename = "dnf-amazon")]
    DnfAmazon,
    /// The predecessor of dnf.
    Yum,
    /// Alpine.
    Apk,
}

impl PackageManager {
    /// In the order of detection.
    pub const ALL: [Self; 5] = [Self::Apt, Self::DnfAmazon, Self::Dnf, Self::Yum, Self::Apk];

    /// An environment variable that disables apt's prompts, and its value.
    pub const ENVIRONMENT: (&'static str, &'static str) = ("DEBIAN_FRONTEND", "noninteractive");

    /// The program to run. Its presence identifies the package manager, together with
    /// [`Self::release_file`].
    pub fn program(self) -> &'static str {
        match self {
            Self::Apt => "apt-get",
            Self::Dnf | Self::DnfAmazon => "dnf",
            Self::Yum => "yum",
            Self::Apk => "apk",
        }
    }

    /// A file that only the distribution of this package manager has, if others use the same program.
    pub fn release_file(self) -> Option<&'static str> {
        (self == Self::DnfAmazon).then_some("/etc/amazon-linux-release")
    }

    /// Arguments that update the package lists.
    pub fn update_arguments(self) -> Vec<String> {
        self.arguments(match self {
            Self::Dnf | Self::DnfAmazon | Self::Yum => &["makecache"],
            Self::Apt | Self::Apk => &["update"],
        })
    }

    /// Arguments that upgrade all packages.
    pub fn upgrade_arguments(self) -> Vec<String> {
        self.arguments(match self {
            Self::Apt => &["dist-upgrade"],
            Self::Dnf | Self::DnfAmazon | Self::Yum => &["upgrade"],
            Self::Apk => &["upgrade", "--update-cache", "--available"],
        })
    }

    /// Arguments that install `packages`.
    pub fn install_arguments(self, packages: &[String]) -> Vec<String> {
        let mut arguments = self.arguments(&[if self == Self::Apk { "add" } else { "install" }]);
        arguments.extend(packages.iter().cloned());
        arguments
    }

    /// The same, but the command fails if it would remove another package. Only apt does that without being asked.
    pub fn add_arguments(self, packages: &[String]) -> Vec<String> {
        let option = (self == Self::Apt).then(|| "--no-remove".to_owned());
        option.into_iter().chain(self.install_arguments(packages)).collect()
    }

    fn arguments(self, last: &[&str]) -> Vec<String> {
        let first: &[&str] = match self {
            Self::Apt => &[
                "--option=Dpkg::Options::=--force-confold",
                "--option=Dpkg::Options::=--force-unsafe-io",
                // Another apt process may run, for example at the first boot of an image.
                "--option=DPkg::Lock::Timeout=300",
                "--assume-yes",
                "--quiet",
            ],
            Self::Dnf | Self::DnfAmazon => &["-y"],
            // Without -t, yum stops at an unknown name.
            Self::Yum => &["-t", "-y"],
            Self::Apk => &["--quiet"],
        };
        first.iter().chain(last).map(|word| (*word).to_owned()).collect()
    }

    /// The command that prints the state of `package`, for [`PackageManager::parse_state`]. It
    /// fails if the package is unknown.
    pub fn query_command(self, package: &str) -> Vec<String> {
        let args: &[&str] = match self {
            Self::Apt => &["dpkg-query", "-W", "-f", "${db:Status-Status} ${Version}", "--"],
            Self::Dnf | Self::DnfAmazon | Self::Yum => {
                &["rpm", "-q", "--qf", "%{VERSION}-%{RELEASE}", "--"]
            }
            Self::Apk => &["apk", "info", "-e"],
        };
        args.iter().copied().chain([package]).map(str::to_owned).collect()
    }

    /// Parses the output of a successful [`PackageManager::query_command`].
    pub fn parse_state(self, output: &str) -> PackageState {
        let output = output.trim_matches('\n');
        match self {
            Self::Apt => match output.split_once(' ') {
                Some(("installed", version)) => PackageState::Installed(version.trim().to_owned()),
                Some(("not-installed" | "config-files", _)) | None => PackageState::Absent,
                _ => PackageState::Unfinished,
            },
            Self::Dnf | Self::DnfAmazon | Self::Yum => {
                PackageState::Installed(output.trim().to_owned())
            }
            // The output has no version.
            Self::Apk => PackageState::Installed(String::new()),
        }
    }
}

impl FromStr for PackageManager {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        let named = |manager: &Self| {
            name == manager.name()
                || (name == manager.program() && manager.release_file().is_none())
        };
        Self::ALL.into_iter().find(named).ok_or(())
    }
}

impl PackageManager {
    /// The name in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Apt => "apt",
            Self::DnfAmazon => "dnf-amazon",
            other => other.program(),
        }
    }
}

/// State of a package on a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PackageState {
    /// The version; empty for apk.
    Installed(String),
    /// The installation was interrupted.
    Unfinished,
    Absent,
}

/// Names of the same packages in different distributions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PackageNames {
    pub apt: Vec<String>,
    /// Also for yum and Amazon Linux.
    pub dnf: Vec<String>,
    pub apk: Vec<String>,
}

impl PackageNames {
    pub fn of(&self, manager: PackageManager) -> Vec<String> {
        // Amazon Linux has Podman only in an extra repository.
        let for_amazon = |name: &String| match name.as_str() {
            "podman-docker" => "docker".to_owned(),
            _ => name.clone(),
        };
        match manager {
            PackageManager::Apt => self.apt.clone(),
            PackageManager::Dnf | PackageManager::Yum => self.dnf.clone(),
            PackageManager::DnfAmazon => self.dnf.iter().map(for_amazon).collect(),
            PackageManager::Apk => self.apk.clone(),
        }
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &String> {
        [&self.apt, &self.dnf, &self.apk].into_iter().flatten()
    }

    /// Adds the packages of `other` that are missing here.
    pub(crate) fn add(&mut self, other: &Self) {
        for (existing, additional) in
            [(&mut self.apt, &other.apt), (&mut self.dnf, &other.dnf), (&mut self.apk, &other.apk)]
        {
            for name in additional {
                if !existing.contains(name) {
                    existing.push(name.clone());
                }
            }
        }
    }
}

/// The packages of a host, as far as known.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packages {
    /// `None` if the host has no supported package manager, or the query did not ask.
    pub manager: Option<PackageManager>,
    /// States of the requested packages that the package manager knows.
    pub states: BTreeMap<String, PackageState>,
}

impl Packages {
    pub fn is_installed(&self, name: &str) -> bool {
        matches!(self.states.get(name), Some(PackageState::Installed(_)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn package_states_are_parsed() {
        let installed = |version: &str| PackageState::Installed(version.to_owned());
        for (manager, output, state) in [
            (PackageManager::Apt, "installed 20.10-1", installed("20.10-1")),
            (PackageManager::Apt, "half-configured 20.10-1", PackageState::Unfinished),
            (PackageManager::Apt, "unpacked 20.10-1", PackageState::Unfinished),
            (PackageManager::Apt, "config-files 20.10-1", PackageState::Absent),
            (PackageManager::Apt, "not-installed ", PackageState::Absent),
            (PackageManager::Apt, "", PackageState::Absent),
            (PackageManager::Dnf, "5.2-1.fc41\n", installed("5.2-1.fc41")),
            (PackageManager::Apk, "docker\n", installed("")),
        ] {
            assert_eq!(manager.parse_state(output), state, "{manager:?}: {output:?}");
        }
    }

    #[test]
    fn package_manager_is_found_by_its_name_and_program() {
        for manager in PackageManager::ALL {
            assert_eq!(manager.name().parse(), Ok(manager));
            assert_eq!(
                manager.program().parse().map(PackageManager::program),
                Ok(manager.program())
            );
            let json = serde_json::to_value(manager).unwrap();
            assert_eq!(json, manager.name());
        }
        assert_eq!("dnf".parse(), Ok(PackageManager::Dnf));
        assert!("pacman".parse::<PackageManager>().is_err());
    }
}
