use crate::program::Program;
use std::path::PathBuf;
use std::time::Duration;
use thiserror::Error;

/// Why the machines cannot be started, stopped or removed.
#[derive(Debug, Error)]
pub enum MachineError {
    #[error("{} not installed; {remedy}", names_and_verb(programs))]
    MissingPrograms { programs: Vec<Program>, remedy: String },
    #[error(
        "systemd-nspawn needs root; run `mesoform vagrant` with sudo, and later commands for this cluster, too"
    )]
    NotRoot,
    #[error("systemd-nspawn needs Linux; use `mesoform vagrant --backend vagrant`")]
    NotLinux,
    /// `option` is the change that the user asked for, such as "a smaller --count".
    #[error(
        "{option} is not possible while machines exist (present value: {present}); `mesoform vagrant destroy` removes them"
    )]
    FixedOption { option: &'static str, present: String },
    #[error("{option} has no effect with --backend {backend}: {reason}")]
    WrongBackend { option: &'static str, backend: &'static str, reason: &'static str },
    #[error("another `mesoform vagrant` is running in {}; wait until it has finished", .0.display())]
    Busy(PathBuf),
    #[error(
        "cannot write to {}: {cause}; use a folder of your own, or sudo if the machines were started with it",
        path.display()
    )]
    Folder { path: PathBuf, cause: String },
    #[error("{}: {cause}", path.display())]
    File { path: PathBuf, cause: String },
    #[error("`{command}` failed: {cause}")]
    Command { command: String, cause: String },
    #[error("`{command}` printed nothing for {} s and was stopped", limit.as_secs())]
    OutputTimeout { command: String, limit: Duration },
    #[error(
        "cannot make a box from {url}: {cause}; run the command again, or choose another image with --box-url, or a \
         box with --box"
    )]
    CloudImage { url: String, cause: String },
    #[error("vagrant: {0}")]
    Vagrant(String),
    #[error(
        "the Vagrantfile does not define these machines, so they were not removed: {}; increase its `count`, and run \
         `mesoform vagrant destroy` again",
        .0.join(", ")
    )]
    UndefinedMachines(Vec<String>),
    #[error("the image {} has no {missing}; use a root file system with systemd, systemd-networkd and sshd, for example from debootstrap", image.display())]
    Image { image: PathBuf, missing: &'static str },
    #[error("{machine} failed to start: {cause}; its console output:\n{console}")]
    Boot { machine: String, cause: String, console: String },
    #[error("{machine} failed to stop: {cause}")]
    Stop { machine: String, cause: String },
    #[error("all networks from 10.213.0.0/24 to 10.213.255.0/24 are in use on this machine")]
    NoNetwork,
}

impl MachineError {
    pub(crate) fn file(path: impl Into<PathBuf>) -> impl FnOnce(std::io::Error) -> Self {
        let path = path.into();
        move |error| Self::File { path, cause: error.to_string() }
    }
}

/// `a is`, or `a, b are`.
fn names_and_verb(programs: &[Program]) -> String {
    let list: Vec<&str> = programs.iter().map(|program| program.name).collect();
    format!("{} {}", list.join(", "), if list.len() == 1 { "is" } else { "are" })
}
