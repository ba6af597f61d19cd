//! Runs Debian's `etcd` and `etcdctl`.

use crate::Port;
use mesoform_settings::PkiPaths;
use std::fs::File;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// Whether both programs are installed. In CI, missing programs are a failure.
pub fn is_installed() -> bool {
    mesoform_skip::has_program("etcd") && mesoform_skip::has_program("etcdctl")
}

/// The settings of a member.
pub struct Member<'m> {
    pub name: &'m str,
    pub data: &'m Path,
    /// The TLS files for clients; `None` for plain HTTP.
    /// Members always use plain HTTP among themselves.
    pub keys: Option<&'m PkiPaths>,
    pub client: SocketAddr,
    pub peer: SocketAddr,
    /// The address at which other members reach `peer`.
    pub advertised: SocketAddr,
    /// All members: `name=http://address,…`.
    pub all: &'m str,
}

impl Member<'_> {
    /// The command that starts this member, with etcd's default timeouts.
    pub fn command(&self) -> Command {
        let scheme = if self.keys.is_some() { "https" } else { "http" };
        let client = format!("{scheme}://{}", self.client);
        let mut command = Command::new("etcd");
        command
            .args(["--name", self.name, "--data-dir"])
            .arg(self.data)
            .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
            .args(["--listen-peer-urls", &format!("http://{}", self.peer)])
            .args(["--initial-advertise-peer-urls", &format!("http://{}", self.advertised)])
            .args(["--initial-cluster", self.all]);
        if let Some(keys) = self.keys {
            command.arg("--client-cert-auth").arg("--cert-file").arg(&keys.cert);
            command.arg("--key-file").arg(&keys.key).arg("--trusted-ca-file").arg(&keys.ca);
        }
        command
    }
}

/// A cluster of one member, which is killed on drop.
pub struct Server(Child);

impl Server {
    /// Starts etcd with its data and log in `dir`. The ports are for clients and for other members.
    pub fn start(dir: &Path, keys: &PkiPaths, ports: &[Port; 2], options: &[&str]) -> Self {
        let [client, peer] = ports.each_ref().map(Port::address);
        let (data, all) = (dir.join("etcd"), format!("m0=http://{peer}"));
        let member = Member {
            name: "m0",
            data: &data,
            keys: Some(keys),
            client,
            peer,
            advertised: peer,
            all: &all,
        };
        let log = File::create(dir.join("etcd.log")).unwrap();
        let mut command = member.command();
        Self(command.args(options).stdout(Stdio::null()).stderr(log).spawn().unwrap())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs `etcdctl` with this input, and returns its output.
///
/// # Errors
/// The command failed. The error is its stderr.
pub fn ctl(
    endpoints: &[String],
    keys: &PkiPaths,
    arguments: &[&str],
    input: &[u8],
) -> Result<String, String> {
    let endpoints: Vec<_> = endpoints.iter().map(|one| format!("https://{one}")).collect();
    let mut process = Command::new("etcdctl")
        .env("ETCDCTL_API", "3")
        .args(["--endpoints", &endpoints.join(",")])
        .args([Path::new("--cacert"), &keys.ca, Path::new("--cert"), &keys.cert])
        .args([Path::new("--key"), &keys.key])
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // Ignore write errors: a command that needs no input may exit without reading it.
    let _ = process.stdin.take().unwrap().write_all(input);
    let done = process.wait_with_output().unwrap();
    match done.status.success() {
        true => Ok(String::from_utf8(done.stdout).unwrap()),
        false => Err(String::from_utf8_lossy(&done.stderr).into_owned()),
    }
}
