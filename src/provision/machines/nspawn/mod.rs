//! Containers of systemd-nspawn. They need Linux and root.
//!
//! Each machine boots systemd from an overlay over a common base image. All machines use a bridge in a separate network
//! namespace, which a veth pair connects to the host. The routing and the firewall of the host do not change, so the
//! machines reach other networks only through the optional [`gateway`].

mod cgroup;
mod container;
mod detached;
mod disk;
mod gateway;
mod image;
mod keys;
mod ssh_config;

use crate::network::{IP, Network};
use crate::options::{DEFAULT_COUNT, MAX_COUNT};
use crate::program::{self, Program, TAR};
use crate::{
    Backend, BackendFuture, Binary, Event, Machine, MachineError, Report, Resources, SavedOptions,
    State,
};
use container::Container;
use disk::DiskContent;
use futures::future::{join_all, try_join_all};
use gateway::Gateway;
use keys::Keys;
use std::path::{Path, PathBuf};
use std::time::Instant;

/// The default number of CPUs of a machine.
const DEFAULT_CPUS: u16 = 2;
/// The default memory of a machine in MiB.
const DEFAULT_MEMORY: u32 = 1024;

const NSPAWN: Program = Program { name: "systemd-nspawn", package: "systemd-container" };
const SSH_KEYGEN: Program = Program { name: "ssh-keygen", package: "openssh-client" };
const NSENTER: Program = Program { name: "nsenter", package: "util-linux" };
const SETSID: Program = Program { name: "setsid", package: "util-linux" };
const DEBOOTSTRAP: Program = Program { name: "debootstrap", package: "debootstrap" };
const SLIRP: Program = Program { name: "slirp4netns", package: "slirp4netns" };

const ALTERNATIVES: &str = "Alternatives: `mesoform vagrant --backend vagrant` starts virtual machines, and \
                            `mesoform up` starts a cluster on this machine alone";

pub(crate) struct Nspawn {
    dir: PathBuf,
    options: SavedOptions,
}

impl Nspawn {
    pub fn new(folder: &Path, options: SavedOptions) -> Self {
        Self { dir: folder.join(".nspawn"), options }
    }

    fn network(&self) -> Network {
        self.options.network.clone().unwrap_or_default()
    }

    fn containers(&self) -> Vec<Container> {
        let (network, count) = (self.network(), self.options.count.unwrap_or(DEFAULT_COUNT));
        (1..=count).map(|number| Container::new(&self.dir, &network, number)).collect()
    }

    /// All containers, including those that still exist after the user has reduced `count` in `machines.json`.
    fn all_containers(&self) -> Vec<Container> {
        let (network, mut containers) = (self.network(), self.containers());
        let others = (1..=MAX_COUNT).skip(containers.len());
        let others = others.map(|number| Container::new(&self.dir, &network, number));
        containers.extend(others.filter(Container::exists));
        containers
    }

    /// Checks that the required programs are installed, that the user is root, and that the
    /// folder's path has no whitespace.
    fn check(&self) -> Result<(), MachineError> {
        let mut needed = vec![NSPAWN, IP, SSH_KEYGEN, NSENTER, SETSID];
        match &self.options.image {
            _ if image::is_chosen(&self.dir) => {}
            None if !image::has_default() => needed.push(DEBOOTSTRAP),
            Some(image) if !image.is_dir() => needed.push(TAR),
            _ => {}
        }
        needed.extend(self.options.has_internet().then_some(SLIRP));
        program::require(needed, ALTERNATIVES)?;
        require_root()?;
        // OpenSSH separates the names of known_hosts files with spaces.
        if self.dir.to_string_lossy().contains(char::is_whitespace) {
            let cause = "--backend nspawn does not support spaces in the path; use another folder";
            return Err(MachineError::File { path: self.dir.clone(), cause: cause.to_owned() });
        }
        Ok(())
    }

    async fn bring_up(
        &self,
        binary: Option<&Binary>,
        report: Report<'_>,
    ) -> Result<(), MachineError> {
        self.check()?;
        let network = self.network();
        std::fs::create_dir_all(&self.dir)
            .and_then(|()| mesoform_files::hide_folder_from_git(&self.dir))
            .map_err(MachineError::file(&self.dir))?;
        let image = image::base_image(&self.dir, self.options.image.as_deref(), report);
        let base = timed("", "base image", image).await?;
        let keys = timed("", "operator's key", Keys::load_or_generate(&self.dir)).await?;
        timed("", "network", network.connect()).await?;
        let (gateway, has_internet) =
            (Gateway::new(&self.dir, &network), self.options.has_internet());
        match has_internet {
            true => timed("", "gateway", gateway.start()).await?,
            false => gateway.stop().await?,
        }
        if !self.containers().iter().any(Container::exists) {
            self.report_limitations(report);
        }
        let content = DiskContent { base: &base, keys: &keys, binary };
        let start = |container: Container| {
            let (content, network) = (&content, &network);
            async move {
                match container.is_running() {
                    // The container may be shutting down. If it stops, boot it again.
                    true => match container.wait_for_sshd().await {
                        Err(_) if !container.is_running() => {
                            boot(&container, content, network, report).await?
                        }
                        result => result?,
                    },
                    false => boot(&container, content, network, report).await?,
                }
                container.use_gateway(network, has_internet).await?;
                report(Event::progress(&container.name, "sshd answers"));
                Ok::<(), MachineError>(())
            }
        };
        try_join_all(self.containers().into_iter().map(start)).await.map(drop)
    }

    /// Says what new machines still need to run images of a public registry.
    fn report_limitations(&self, report: Report<'_>) {
        let notice = if !self.has_engine() {
            "the image has no container engine; to install one, write `mesoform_docker: yes` to \
             vagrant/group_vars/all.yml, and run `mesoform vagrant --internet`"
        } else if self.options.internet.is_none() {
            "the machines reach only this computer; to pull images from other registries, run \
             `mesoform vagrant --internet`"
        } else {
            return;
        };
        report(Event::Notice(notice.to_owned()));
    }

    /// Whether the base image contains a container engine. False before the first start.
    pub fn has_engine(&self) -> bool {
        image::has_engine(&self.dir)
    }

    async fn shut_down(&self, report: Report<'_>) -> Result<(), MachineError> {
        require_root()?;
        let halt = |container: Container| async move {
            report(Event::progress(&container.name, "shutting down"));
            container.halt().await?;
            report(Event::progress(&container.name, "stopped"));
            Ok(())
        };
        let halted = join_all(self.all_containers().into_iter().map(halt)).await;
        halted.into_iter().collect::<Result<(), MachineError>>()?;
        Gateway::new(&self.dir, &self.network()).stop().await
    }

    async fn remove(&self, report: Report<'_>) -> Result<(), MachineError> {
        require_root()?;
        let remove = |container: Container| async move {
            report(Event::progress(&container.name, "removing"));
            container.kill().await
        };
        let removed = join_all(self.all_containers().into_iter().map(remove)).await;
        removed.into_iter().collect::<Result<(), _>>()?;
        Gateway::new(&self.dir, &self.network()).stop().await?;
        self.network().disconnect().await?;
        match std::fs::remove_dir_all(&self.dir) {
            Err(error) if self.dir.exists() => Err(MachineError::file(&self.dir)(error)),
            _ => Ok(()),
        }
    }
}

impl Backend for Nspawn {
    fn validate(&self) -> BackendFuture<'_, ()> {
        Box::pin(async move {
            self.check()?;
            self.options.image.as_deref().map_or(Ok(()), image::check)
        })
    }

    fn machines(&self) -> BackendFuture<'_, Vec<Machine>> {
        let resources = Resources {
            cpus: self.options.cpus.unwrap_or(DEFAULT_CPUS),
            memory: self.options.memory.unwrap_or(DEFAULT_MEMORY),
        };
        let machine = |container: Container| Machine {
            state: match (container.is_running(), container.exists()) {
                (true, _) => State::Running,
                (false, true) => State::Stopped("off".to_owned()),
                (false, false) => State::Missing,
            },
            name: container.name,
            address: container.address,
            resources: Some(resources),
        };
        let machines = self.containers().into_iter().map(machine).collect();
        Box::pin(async move { Ok(machines) })
    }

    fn start<'a>(
        &'a self,
        _: &'a [Machine],
        binary: Option<&'a Binary>,
        report: Report<'a>,
    ) -> BackendFuture<'a, ()> {
        Box::pin(self.bring_up(binary, report))
    }

    fn ssh_config(&self) -> BackendFuture<'_, String> {
        Box::pin(async move { ssh_config::ssh_config(&self.dir, &self.containers()) })
    }

    fn halt<'a>(&'a self, report: Report<'a>) -> BackendFuture<'a, ()> {
        Box::pin(self.shut_down(report))
    }

    fn destroy<'a>(&'a self, report: Report<'a>) -> BackendFuture<'a, ()> {
        Box::pin(self.remove(report))
    }
}

pub(crate) fn require_root() -> Result<(), MachineError> {
    if !mesoform_platform::IS_LINUX {
        return Err(MachineError::NotLinux);
    }
    if nix::unistd::geteuid().is_root() { Ok(()) } else { Err(MachineError::NotRoot) }
}

async fn boot(
    container: &Container,
    content: &DiskContent<'_>,
    network: &Network,
    report: Report<'_>,
) -> Result<(), MachineError> {
    report(Event::progress(&container.name, "booting"));
    timed(&container.name, "disk", container.prepare_disk(content)).await?;
    network.remove_interface(&container.machine).await;
    container.boot(network)?;
    timed(&container.name, "boot", container.wait_for_sshd()).await
}

/// Logs how long a step takes. `machine` is empty for steps that are common to all machines.
async fn timed<T>(machine: &str, step: &str, work: impl Future<Output = T>) -> T {
    let begin = Instant::now();
    let result = work.await;
    tracing::debug!(machine, step, time = ?begin.elapsed());
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If `all_containers` omitted a machine whose number is above `count`, `destroy` would delete
    /// its files and leave it running.
    #[test]
    fn machines_beyond_the_count_are_removed() {
        let folder = tempfile::tempdir().unwrap();
        let machines = folder.path().join(".nspawn/machines");
        for name in ["node1", "node4"] {
            std::fs::create_dir_all(machines.join(name)).unwrap();
        }
        let options = SavedOptions { count: Some(2), ..SavedOptions::default() };
        let all = Nspawn::new(folder.path(), options).all_containers();
        let names: Vec<&str> = all.iter().map(|container| container.name.as_str()).collect();
        assert_eq!(names, ["node1", "node2", "node4"]);
    }
}
