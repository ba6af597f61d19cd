//! Virtual machines of Vagrant, as defined in the Vagrantfile. This module runs `vagrant`, and parses its output.

mod cloud_box;
mod cloud_image;
mod output;

pub use cloud_image::check_box_url;

use crate::program::{self, Program, TAR, run_with_progress};
use crate::{
    Backend, BackendFuture, Binary, Event, Machine, MachineError, Report, SavedOptions, State,
};
use cloud_box::{BoxFormat, QEMU_IMG};
use cloud_image::CloudImage;
use output::Line;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs::{DirEntry, read_dir};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

const VAGRANT: Program = Program { name: "vagrant", package: "vagrant" };
/// The provider qemu passes the addresses of the machines to cloud-init on a CD, which this program writes. On
/// macOS, Vagrant uses `hdiutil`.
const MKISOFS: Program = Program { name: "mkisofs", package: "genisoimage" };
/// The file from which the Vagrantfile reads the name of the box that was made from a cloud image.
const CLOUD_BOX_FILE: &str = ".vagrant/cloud_box";
/// The folder in which a box is made. `/tmp` may be too small for it.
const NEW_BOX_FOLDER: &str = ".vagrant/new_box";
/// Ubuntu has no package of Vagrant since 24.04.
const INSTALLATION: &str = "Debian: apt-get install vagrant vagrant-libvirt libvirt-daemon-system qemu-system; \
                            Ubuntu and others: https://developer.hashicorp.com/vagrant/install";
/// Maximum time without output. Vagrant prints nothing while an emulated machine boots.
const SILENCE_LIMIT: Duration = Duration::from_secs(45 * 60);
const ALTERNATIVES: &str = "Without virtual machines: `mesoform vagrant --backend nspawn` starts containers (on Linux, \
                            as root), and `mesoform up` starts a cluster on this machine alone";

pub(crate) struct Vagrant {
    folder: PathBuf,
    options: SavedOptions,
}

/// The output of a `vagrant` command.
struct VagrantOutput {
    lines: Vec<Line>,
    /// Only `vagrant status` needs the addresses, so other commands ignore this error.
    addresses: Result<BTreeMap<String, Ipv4Addr>, MachineError>,
    /// `None` with a changed Vagrantfile of an older version, which chooses the box alone.
    box_settings: Option<BoxSettings>,
}

/// The settings of the Vagrantfile for the box, including the options of the command line.
#[derive(Deserialize)]
struct BoxSettings {
    #[serde(rename = "box")]
    name: Option<String>,
    #[serde(rename = "box_url")]
    url: Option<String>,
}

impl VagrantOutput {
    /// The first value of each line of this kind.
    fn values(&self, kind: &str) -> impl Iterator<Item = &str> {
        let lines = self.lines.iter().filter(move |line| line.kind == kind);
        lines.filter_map(|line| line.data.first()).map(String::as_str)
    }
}

impl Vagrant {
    pub fn new(folder: &Path, options: SavedOptions) -> Self {
        Self { folder: folder.to_owned(), options }
    }

    /// Runs `vagrant` with these arguments, and reports its messages about machines.
    async fn call(
        &self,
        arguments: &[&str],
        report: Report<'_>,
    ) -> Result<VagrantOutput, MachineError> {
        if VAGRANT.find().is_none() {
            let remedy = format!("install it and a provider ({INSTALLATION}). {ALTERNATIVES}");
            return Err(MachineError::MissingPrograms { programs: vec![VAGRANT], remedy });
        }
        let mut command = VAGRANT.command();
        command.args(arguments).arg("--machine-readable").current_dir(&self.folder);
        let file = self.folder.join(".addresses.json");
        command.env("VAGRANT_CHECKPOINT_DISABLE", "1").env("MESOFORM_ADDRESSES", &file);
        let box_file = self.folder.join(".box.json");
        command.env("MESOFORM_BOX", &box_file);
        // The user may have set these variables for another project.
        command.env_remove("VAGRANT_CWD").env_remove("VAGRANT_VAGRANTFILE");
        let mut lines = Vec::new();
        let result = run_with_progress(&mut command, SILENCE_LIMIT, |text| {
            let Some(line) = Line::parse(text) else { return };
            if let Some((machine, text)) = line.progress() {
                report(Event::progress(machine, text));
            }
            lines.push(line);
        });
        let (result, addresses) = (result.await?, self.take_addresses(&file));
        let box_settings = take_json(&box_file).ok();
        if result.success {
            return Ok(VagrantOutput { lines, addresses, box_settings });
        }
        Err(match lines.iter().find_map(Line::error) {
            Some((class, message)) => MachineError::Vagrant(with_remedy(class, message)),
            None => MachineError::Command {
                command: result.command,
                cause: with_remedy("", &result.last_lines.join("\n")),
            },
        })
    }

    /// Reads and deletes the file with the addresses, which the Vagrantfile writes.
    fn take_addresses(&self, path: &Path) -> Result<BTreeMap<String, Ipv4Addr>, MachineError> {
        take_json(path).map_err(|cause| MachineError::File {
            path: self.folder.join("Vagrantfile"),
            cause: format!(
                "it does not write the machines' addresses to the file that MESOFORM_ADDRESSES names ({cause}); run \
                 `mesoform vagrant validate` in an empty folder to get a new Vagrantfile, and copy its definition of \
                 `machines` and its code that writes the addresses"
            ),
        })
    }

    async fn read_machines(&self) -> Result<Vec<Machine>, MachineError> {
        let VagrantOutput { lines, addresses, .. } = self.call(&["status"], &|_| {}).await?;
        let addresses = addresses?;
        let states = lines.iter().filter(|line| line.kind == "state");
        let machine = |line: &Line| {
            let address = *addresses.get(&line.machine)?;
            Some(Machine {
                name: line.machine.clone(),
                address,
                state: state(line.data.first()?),
                resources: None,
            })
        };
        Ok(states.filter_map(machine).collect())
    }

    async fn bring_up(&self, machines: &[Machine], report: Report<'_>) -> Result<(), MachineError> {
        // Vagrant keeps the machines' private keys there.
        let state = self.folder.join(".vagrant");
        std::fs::create_dir_all(&state)
            .and_then(|()| mesoform_files::hide_folder_from_git(&state))
            .map_err(MachineError::file(&state))?;
        if machines.iter().all(|machine| machine.state == State::Running) {
            return Ok(());
        }
        self.check_programs()?;
        if machines.iter().any(|machine| machine.state == State::Missing) {
            self.provide_box(report).await?;
        }
        let mut arguments = vec!["up"];
        if let Some(provider) = &self.options.provider {
            arguments.extend(["--provider", provider]);
        }
        self.call(&arguments, report).await.map(drop)
    }

    fn check_programs(&self) -> Result<(), MachineError> {
        match self.options.provider.as_deref() {
            Some("qemu") if mesoform_platform::IS_LINUX => {
                program::require(vec![MKISOFS], ALTERNATIVES)
            }
            _ => Ok(()),
        }
    }

    /// Makes the box for new machines from a cloud image, unless Vagrant already has this box, or
    /// the user has chosen another one.
    async fn provide_box(&self, report: Report<'_>) -> Result<(), MachineError> {
        let status = self.call(&["status"], &|_| {}).await?;
        let Some(image) = self.cloud_image(status.box_settings.as_ref())? else { return Ok(()) };
        let provider = status.values("provider-name").next().unwrap_or_default();
        let format = BoxFormat::of(provider).map_err(|cause| image.error(cause))?;
        let name = cloud_box::name(&image, format);
        let boxes = self.call(&["box", "list"], &|_| {}).await?;
        if !boxes.values("box-name").any(|known| known == name) {
            program::require(vec![QEMU_IMG, TAR], ALTERNATIVES)?;
            let result = self.add_box(&name, &image, format, report).await;
            let _ = std::fs::remove_dir_all(self.folder.join(NEW_BOX_FOLDER));
            result?;
        }
        let file = self.folder.join(CLOUD_BOX_FILE);
        let created = std::fs::create_dir_all(self.folder.join(".vagrant"));
        created.and_then(|()| std::fs::write(&file, name)).map_err(MachineError::file(&file))
    }

    /// The image from which the box must be made, if any.
    fn cloud_image(
        &self,
        settings: Option<&BoxSettings>,
    ) -> Result<Option<CloudImage>, MachineError> {
        let invalid = |cause: &str| MachineError::File {
            path: self.folder.join("Vagrantfile"),
            cause: cause.to_owned(),
        };
        let url = match settings {
            None if self.options.box_url.is_some() => {
                return Err(invalid(
                    "it has no setting `box_url`, so --box-url has no effect; rename it, run the command again to \
                     get a new one, and copy your changes",
                ));
            }
            None | Some(BoxSettings { name: Some(_), url: None }) => return Ok(None),
            Some(BoxSettings { name: None, url: None }) => cloud_image::default_url(),
            Some(BoxSettings { url: Some(url), .. }) => url.clone(),
        };
        let image = CloudImage::at(&url);
        match (image, settings.and_then(|settings| settings.name.as_ref())) {
            (Some(image), Some(name)) => Err(image
                .error(format!("the box {name:?} is chosen, too, by --box or in the Vagrantfile"))),
            (image, _) => Ok(image),
        }
    }

    async fn add_box(
        &self,
        name: &str,
        image: &CloudImage,
        format: BoxFormat,
        report: Report<'_>,
    ) -> Result<(), MachineError> {
        let folder = self.folder.join(NEW_BOX_FOLDER);
        // A process that was killed may have left files.
        let _ = std::fs::remove_dir_all(&folder);
        std::fs::create_dir_all(&folder).map_err(MachineError::file(&folder))?;
        report(Event::Notice(format!("making the box {name} from {image} (only once)")));
        let file = cloud_box::make(image, format, &folder, report).await?;
        report(Event::progress(cloud_image::PROGRESS_NAME, "adding it to Vagrant"));
        // Vagrant reads the path as a URL, so it must not contain the user's folder names.
        let file = format!("{NEW_BOX_FOLDER}/{file}");
        self.call(&["box", "add", "--force", "--name", name, &file], report).await.map(drop)
    }

    async fn read_ssh_config(&self) -> Result<String, MachineError> {
        let output = self.call(&["ssh-config"], &|_| {}).await?;
        Ok(output.values("ssh-config").map(|text| format!("{}\n\n", text.trim())).collect())
    }
}

impl Backend for Vagrant {
    fn validate(&self) -> BackendFuture<'_, ()> {
        Box::pin(async move {
            self.call(&["validate"], &|_| {}).await?;
            self.check_programs()
        })
    }

    fn machines(&self) -> BackendFuture<'_, Vec<Machine>> {
        Box::pin(self.read_machines())
    }

    /// Ignores the binary: the Vagrantfile copies it, together with the boot documents (user data).
    fn start<'a>(
        &'a self,
        machines: &'a [Machine],
        _: Option<&'a Binary>,
        report: Report<'a>,
    ) -> BackendFuture<'a, ()> {
        Box::pin(self.bring_up(machines, report))
    }

    fn ssh_config(&self) -> BackendFuture<'_, String> {
        Box::pin(self.read_ssh_config())
    }

    fn halt<'a>(&'a self, report: Report<'a>) -> BackendFuture<'a, ()> {
        Box::pin(async move { self.call(&["halt"], report).await.map(drop) })
    }

    fn destroy<'a>(&'a self, report: Report<'a>) -> BackendFuture<'a, ()> {
        Box::pin(async move {
            self.call(&["destroy", "--force"], report).await?;
            let remaining = created_machines(&self.folder);
            if !remaining.is_empty() {
                return Err(MachineError::UndefinedMachines(
                    remaining.into_iter().map(|it| it.name).collect(),
                ));
            }
            let path = self.folder.join(".vagrant");
            match std::fs::remove_dir_all(&path) {
                Err(error) if path.exists() => Err(MachineError::file(path)(error)),
                _ => Ok(()),
            }
        })
    }
}

/// Reads and deletes a file that the Vagrantfile has written.
fn take_json<T: serde::de::DeserializeOwned>(path: &Path) -> Result<T, String> {
    let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
    let _ = std::fs::remove_file(path);
    serde_json::from_str(&text?).map_err(|error| error.to_string())
}

/// A machine in Vagrant's records.
pub(crate) struct CreatedMachine {
    pub name: String,
    pub provider: String,
}

/// The machines that exist, whether or not the Vagrantfile still defines them: `.vagrant/machines/NAME/PROVIDER/id`.
pub(crate) fn created_machines(folder: &Path) -> Vec<CreatedMachine> {
    let entries = |path: PathBuf| read_dir(path).into_iter().flatten().flatten();
    let name = |entry: &DirEntry| entry.file_name().to_string_lossy().into_owned();
    let mut created = Vec::new();
    for machine in entries(folder.join(".vagrant/machines")) {
        let exists = |provider: &DirEntry| provider.path().join("id").exists();
        for provider in entries(machine.path()).filter(exists) {
            created.push(CreatedMachine { name: name(&machine), provider: name(&provider) });
        }
    }
    created.sort_by(|one, other| one.name.cmp(&other.name));
    created
}

/// The provider of the existing machines.
pub(crate) fn provider(folder: &Path) -> Option<String> {
    created_machines(folder).pop().map(|machine| machine.provider)
}

/// Converts the state that Vagrant prints. Only `not_created` and `running` have the same name for
/// all providers.
fn state(name: &str) -> State {
    match name {
        "not_created" => State::Missing,
        "running" => State::Running,
        other => State::Stopped(other.replace('_', " ")),
    }
}

/// The message of an error of Vagrant, with a remedy if there is one.
fn with_remedy(class: &str, message: &str) -> String {
    let remedy = match class.rsplit("::").next().unwrap_or_default() {
        "ProviderNotFound"
        | "ProviderNotFoundSuggestion"
        | "ProviderNotUsable"
        | "NoDefaultProvider" => {
            "Providers: libvirt (apt-get install libvirt-daemon-system qemu-system, and on Debian vagrant-libvirt; on \
             Ubuntu also libvirt-dev and build-essential, then vagrant plugin install vagrant-libvirt), \
             virtualbox (install VirtualBox), vmware_desktop (install VMware and its Vagrant utility, and vagrant plugin \
             install vagrant-vmware-desktop) and qemu (vagrant plugin install vagrant-qemu); choose one with --provider"
        }
        _ if message.contains("type=kvm") => {
            "This computer has no hardware virtualisation, or does not allow it: --emulate works without it, slowly"
        }
        _ if message.contains("org.libvirt.unix.manage")
            || message.contains("libvirt-sock': Permission denied") =>
        {
            "Your user may not use libvirt: run `sudo usermod --append --groups libvirt $USER`, and log in again"
        }
        _ if message.contains("libvirt-sock") => {
            "libvirt does not run: apt-get install libvirt-daemon-system, or systemctl start libvirtd"
        }
        _ => return message.trim().to_owned(),
    };
    format!("{}\n{remedy}. {ALTERNATIVES}", message.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_for_missing_provider_lists_packages() {
        let text =
            with_remedy("Vagrant::Errors::NoDefaultProvider", "No usable default provider\n");
        assert!(text.starts_with("No usable default provider\nProviders: libvirt"), "{text}");
        assert!(text.contains("--backend nspawn"), "{text}");
        assert_eq!(with_remedy("Vagrant::Errors::BoxNotFound", "no box\n"), "no box");
    }

    /// Errors of libvirt 9.
    #[test]
    fn common_errors_of_libvirt_have_remedies() {
        for (message, remedy) in [
            (
                "Call to virDomainDefineXML failed: invalid argument: could not get preferred machine for \
                 /usr/bin/qemu-system-x86_64 type=kvm",
                "--emulate",
            ),
            (
                "Call to virConnectOpen failed: Failed to connect socket to '/var/run/libvirt/libvirt-sock': \
                 Permission denied",
                "usermod",
            ),
            (
                "Call to virConnectOpen failed: Failed to connect socket to '/var/run/libvirt/libvirt-sock': No such \
                 file or directory",
                "systemctl start libvirtd",
            ),
        ] {
            let text = with_remedy("", message);
            assert!(text.starts_with(message) && text.contains(remedy), "{text}");
        }
    }
}
