//! The options of `mesoform vagrant up`. They are saved in `machines.json`, so that later calls use them again. The
//! Vagrantfile reads this file, too.

use crate::MachineError;
use crate::network::Network;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The default number of machines. The Vagrantfile contains the same number.
pub(crate) const DEFAULT_COUNT: u8 = 3;
/// The maximum number of machines. Their addresses end with 11 to 210.
pub(crate) const MAX_COUNT: u8 = 200;
/// The minimum memory of a machine in MiB, as on the command line.
const MIN_MEMORY: u32 = 256;

/// Options without a value have their defaults in the Vagrantfile or in the backend.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedOptions {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backend: Option<BackendKind>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<u8>,
    /// MiB for each machine
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpus: Option<u16>,
    #[serde(rename = "box", skip_serializing_if = "Option::is_none")]
    pub image_box: Option<String>,
    /// Vagrant: the URL of a box, or of a cloud image from which a box is made
    #[serde(skip_serializing_if = "Option::is_none")]
    pub box_url: Option<String>,
    /// Vagrant's name of the provider
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// nspawn: a root file system, as a folder or a tarball
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<PathBuf>,
    /// Vagrant: let QEMU emulate the processors
    #[serde(skip_serializing_if = "Option::is_none")]
    pub emulate: Option<bool>,
    /// nspawn: give the machines a route out of their network
    #[serde(skip_serializing_if = "Option::is_none")]
    pub internet: Option<bool>,
    /// Whether the machines get a container engine. Machines of older versions have no value, and
    /// stay without one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub engine: Option<bool>,
    /// Whether the cluster has balancers and an overlay network. Clusters of older versions have no
    /// value, and stay without them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub discovery: Option<bool>,
    /// nspawn: the network, which is chosen when the machines are created. Its stored name is
    /// `site`.
    #[serde(rename = "site", skip_serializing_if = "Option::is_none")]
    pub network: Option<Network>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BackendKind {
    Vagrant,
    Nspawn,
}

impl BackendKind {
    pub fn name(self) -> &'static str {
        match self {
            Self::Vagrant => "vagrant",
            Self::Nspawn => "nspawn",
        }
    }

    /// Whether the ssh_config has the machines' host keys. Vagrant does not know them.
    pub(crate) fn has_host_keys(self) -> bool {
        self == Self::Nspawn
    }
}

impl SavedOptions {
    /// Checks options from `machines.json`, which the user can change.
    ///
    /// # Errors
    /// Names the invalid option.
    pub(crate) fn validated(self) -> Result<Self, String> {
        match self {
            Self { count: Some(count), .. } if !(1..=MAX_COUNT).contains(&count) => {
                Err(format!("count is {count}, not 1 to {MAX_COUNT}"))
            }
            Self { memory: Some(memory), .. } if memory < MIN_MEMORY => {
                Err(format!("memory is {memory}, but each machine needs at least {MIN_MEMORY} MiB"))
            }
            Self { cpus: Some(0), .. } => {
                Err("cpus is 0, but each machine needs at least one".to_owned())
            }
            _ => Ok(self),
        }
    }

    /// Overrides these options with the ones that are set in `new`.
    ///
    /// # Errors
    /// Machines exist, and `new` changes an option that is fixed once they are created.
    pub(crate) fn updated(self, new: Self, has_machines: bool) -> Result<Self, MachineError> {
        if has_machines {
            self.check_fixed(&new)?;
        }
        check_backend(&new, new.backend.unwrap_or(self.backend()))?;
        // A name and a URL belong together, so a new box replaces both.
        let (image_box, box_url) = match (new.image_box, new.box_url) {
            (name, url) if has_machines || (name.is_none() && url.is_none()) => {
                (self.image_box, self.box_url)
            }
            new => new,
        };
        Ok(Self {
            backend: new.backend.or(self.backend),
            count: new.count.or(self.count),
            memory: new.memory.or(self.memory),
            cpus: new.cpus.or(self.cpus),
            image_box,
            box_url,
            provider: new.provider.or(self.provider),
            image: new.image.or(self.image),
            emulate: new.emulate.or(self.emulate),
            internet: new.internet.or(self.internet),
            engine: self.engine.or((!has_machines).then_some(true)),
            discovery: self.discovery.or((!has_machines).then_some(true)),
            network: self.network,
        })
    }

    /// Refuses changes that would have no effect on existing machines.
    fn check_fixed(&self, new: &Self) -> Result<(), MachineError> {
        let refuse = |option, present: String| Err(MachineError::FixedOption { option, present });
        let or_default =
            |present: Option<String>| present.unwrap_or_else(|| "the default".to_owned());
        let backend = self.backend();
        if new.backend.is_some_and(|new| new != backend) {
            return refuse("--backend", backend.name().to_owned());
        }
        let count = self.count.unwrap_or(DEFAULT_COUNT);
        if new.count.is_some_and(|new| new < count) {
            return refuse("a smaller --count", count.to_string());
        }
        if is_changed(&new.image, &self.image) {
            let image = self.image.as_ref().map(|image| image.display().to_string());
            return refuse("another --image", or_default(image));
        }
        if is_changed(&new.image_box, &self.image_box) {
            return refuse("another --box", or_default(self.image_box.clone()));
        }
        if is_changed(&new.box_url, &self.box_url) {
            return refuse("another --box-url", or_default(self.box_url.clone()));
        }
        if is_changed(&new.provider, &self.provider) {
            return refuse("another --provider", or_default(self.provider.clone()));
        }
        if is_changed(&new.emulate, &self.emulate) {
            return refuse("--emulate", "no emulation".to_owned());
        }
        Ok(())
    }

    pub fn backend(&self) -> BackendKind {
        self.backend.unwrap_or(BackendKind::Vagrant)
    }

    /// Whether QEMU emulates the processors, so that the machines are slow.
    pub fn is_emulated(&self) -> bool {
        self.emulate.unwrap_or_default()
    }

    pub(crate) fn has_internet(&self) -> bool {
        self.internet.unwrap_or_default()
    }
}

/// Refuses options that would have no effect with `backend`.
fn check_backend(new: &SavedOptions, backend: BackendKind) -> Result<(), MachineError> {
    let (option, reason) = match backend {
        BackendKind::Vagrant if new.internet.is_some() => {
            ("--internet", "virtual machines always have a route out")
        }
        BackendKind::Nspawn if new.box_url.is_some() => {
            ("--box-url", "--image sets the root file system of containers")
        }
        _ => return Ok(()),
    };
    Err(MachineError::WrongBackend { option, backend: backend.name(), reason })
}

fn is_changed<T: PartialEq>(new: &Option<T>, present: &Option<T>) -> bool {
    new.is_some() && new != present
}

#[cfg(test)]
mod tests {
    use super::*;

    const MACHINES_EXIST: bool = true;

    #[test]
    fn later_options_replace_earlier_ones() {
        let first = SavedOptions { count: Some(3), memory: Some(512), ..SavedOptions::default() };
        let more = SavedOptions { count: Some(5), ..SavedOptions::default() };
        let merged = first.clone().updated(more, MACHINES_EXIST).unwrap();
        assert_eq!((merged.count, merged.memory), (Some(5), Some(512)));
        assert_eq!(first.clone().updated(SavedOptions::default(), MACHINES_EXIST).unwrap(), first);
    }

    #[test]
    fn only_new_machines_get_an_engine() {
        let none = SavedOptions::default;
        let created = none().updated(none(), !MACHINES_EXIST).unwrap();
        assert_eq!(created.updated(none(), MACHINES_EXIST).unwrap().engine, Some(true));
        assert_eq!(none().updated(none(), MACHINES_EXIST).unwrap().engine, None);
    }

    #[test]
    fn new_box_replaces_both_name_and_url() {
        let none = SavedOptions::default;
        let name = SavedOptions { image_box: Some("my/box".to_owned()), ..none() };
        let url = SavedOptions { box_url: Some("http://a/b.qcow2".to_owned()), ..none() };
        assert_eq!(name.clone().updated(url.clone(), !MACHINES_EXIST).unwrap().image_box, None);
        assert_eq!(url.clone().updated(name, !MACHINES_EXIST).unwrap().box_url, None);
        assert_eq!(url.clone().updated(none(), !MACHINES_EXIST).unwrap().box_url, url.box_url);
    }

    #[test]
    fn options_of_the_other_backend_are_refused() {
        let none = SavedOptions::default;
        let nspawn = SavedOptions { backend: Some(BackendKind::Nspawn), ..none() };
        let internet = SavedOptions { internet: Some(true), ..none() };
        let url = SavedOptions { box_url: Some("http://a/b.box".to_owned()), ..none() };
        let error = none().updated(internet.clone(), !MACHINES_EXIST).unwrap_err().to_string();
        assert!(error.starts_with("--internet has no effect with --backend vagrant"), "{error}");
        let error = nspawn.clone().updated(url, !MACHINES_EXIST).unwrap_err().to_string();
        assert!(error.starts_with("--box-url has no effect with --backend nspawn"), "{error}");
        assert!(nspawn.updated(internet, MACHINES_EXIST).unwrap().has_internet());
    }

    #[test]
    fn options_without_effect_on_existing_machines_are_refused() {
        let present = SavedOptions {
            count: Some(5),
            provider: Some("libvirt".to_owned()),
            ..SavedOptions::default()
        };
        let none = SavedOptions::default;
        for (new, option) in [
            (SavedOptions { backend: Some(BackendKind::Nspawn), ..none() }, "--backend"),
            (SavedOptions { count: Some(3), ..none() }, "--count"),
            (SavedOptions { image: Some("/srv/debian".into()), ..none() }, "--image"),
            (SavedOptions { image_box: Some("my/box".to_owned()), ..none() }, "--box"),
            (SavedOptions { box_url: Some("http://a/b.box".to_owned()), ..none() }, "--box-url"),
            (SavedOptions { provider: Some("virtualbox".to_owned()), ..none() }, "--provider"),
            (SavedOptions { emulate: Some(true), ..none() }, "--emulate"),
        ] {
            let error =
                present.clone().updated(new.clone(), MACHINES_EXIST).unwrap_err().to_string();
            assert!(error.contains(option) && error.contains("vagrant destroy"), "{error}");
            present.clone().updated(new, !MACHINES_EXIST).unwrap();
        }
        present.clone().updated(present.clone(), MACHINES_EXIST).unwrap();
    }
}
