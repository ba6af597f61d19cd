//! A real sshd with its files in a temporary folder. The test accepts each connection and passes it
//! to `sshd -i`. So no port conflicts occur, and the test can cut connections at any point.

use std::fs;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use mesoform_transport::{Auth, Connection, Target, TransportError};
use tempfile::TempDir;

pub struct Sshd {
    pub dir: TempDir,
    pub port: u16,
    connections: Arc<Mutex<Vec<(TcpStream, Child)>>>,
}

/// Ends a test if a required tool is not installed.
#[macro_export]
macro_rules! sshd_or_return {
    ($kinds:expr, $options:expr) => {
        match $crate::kit::Sshd::start($kinds, $options) {
            Some(sshd) => sshd,
            None => return,
        }
    };
    () => {
        $crate::sshd_or_return!(&["ed25519"], "")
    };
}

impl Sshd {
    /// Starts sshd with host keys of these types and additional configuration lines.
    pub fn start(kinds: &[&str], options: &str) -> Option<Self> {
        mesoform_skip::needs("sshd");
        let Some(binary) = find_program("sshd") else {
            mesoform_skip::skip_outside_ci("sshd is not installed (Debian: openssh-server)");
            return None;
        };
        let dir = TempDir::new().unwrap();
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
        if current_user() == "root" {
            fs::create_dir_all("/run/sshd").unwrap();
        }
        let mut config = format!(
            "UsePAM no\nStrictModes no\nPidFile none\nLogLevel ERROR\nPermitRootLogin yes\n\
             PasswordAuthentication no\nAuthorizedKeysFile {0}/authorized_keys\n{options}\n",
            dir.path().display()
        );
        for kind in kinds {
            let key = generate_key(dir.path(), &format!("host_{kind}"), kind, "");
            config += &format!("HostKey {}\n", key.display());
        }
        fs::write(dir.path().join("sshd_config"), config).unwrap();
        let user_key = generate_key(dir.path(), "user", "ed25519", "");
        authorize(dir.path(), &user_key);
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let connections = Arc::new(Mutex::new(Vec::new()));
        serve(listener, binary, dir.path().join("sshd_config"), connections.clone());
        let sshd = Self { dir, port, connections };
        let known: String = kinds.iter().map(|kind| sshd.known_line(kind)).collect();
        sshd.write_known_hosts(&known);
        Some(sshd)
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// The public host key of this type: "ssh-ed25519 AAAA…".
    pub fn host_key(&self, kind: &str) -> String {
        let text = fs::read_to_string(self.path(&format!("host_{kind}.pub"))).unwrap();
        text.split_whitespace().take(2).collect::<Vec<_>>().join(" ")
    }

    /// The name of the host in known_hosts.
    pub fn lookup(&self) -> String {
        format!("[127.0.0.1]:{}", self.port)
    }

    /// The line for the host key of this type in known_hosts.
    pub fn known_line(&self, kind: &str) -> String {
        format!("{} {}\n", self.lookup(), self.host_key(kind))
    }

    pub fn write_known_hosts(&self, text: &str) {
        fs::write(self.path("known_hosts"), text).unwrap();
    }

    /// The content of known_hosts.
    pub fn known_hosts(&self) -> String {
        fs::read_to_string(self.path("known_hosts")).unwrap_or_default()
    }

    /// A target with a known host key and the right user key.
    pub fn target(&self) -> Target {
        let mut target = Target::ssh("h1", "127.0.0.1", self.port, &current_user());
        target.keys = vec![self.path("user")];
        target.known_hosts = vec![self.path("known_hosts")];
        // The timeout is long, since the test machine may be busy.
        target.timeout = Duration::from_secs(60);
        target
    }

    pub async fn connect(&self) -> Connection {
        self.open(&self.target()).await.unwrap()
    }

    pub async fn open(&self, target: &Target) -> Result<Connection, TransportError> {
        Connection::open(target, &Auth::default()).await
    }

    /// Closes the TCP connections of all clients.
    pub fn cut_connections(&self) {
        for (stream, _) in self.connections.lock().unwrap().iter() {
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

impl Drop for Sshd {
    fn drop(&mut self) {
        self.cut_connections();
        for (_, child) in self.connections.lock().unwrap().iter_mut() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// An ssh-agent of the test.
pub struct Agent {
    pub socket: PathBuf,
    process: Child,
}

impl Agent {
    pub fn start(dir: &Path, keys: &[&Path]) -> Self {
        let socket = dir.join("agent.sock");
        let mut agent = Command::new("ssh-agent");
        let process = agent.args(["-D", "-a"]).arg(&socket).stdout(Stdio::null()).spawn().unwrap();
        let agent = Self { socket, process };
        // Exit code 2 means that the agent does not listen yet.
        while agent.command("ssh-add").arg("-l").output().unwrap().status.code() == Some(2) {
            std::thread::yield_now();
        }
        for key in keys {
            run(agent.command("ssh-add").arg("-q").arg(key));
        }
        agent
    }

    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.env("SSH_AUTH_SOCK", &self.socket);
        command
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn serve(
    listener: TcpListener,
    binary: PathBuf,
    config: PathBuf,
    connections: Arc<Mutex<Vec<(TcpStream, Child)>>>,
) {
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let fd = |stream: &TcpStream| OwnedFd::from(stream.try_clone().unwrap());
            let mut log = fs::File::options();
            let log =
                log.create(true).append(true).open(config.with_file_name("sshd.log")).unwrap();
            let child = Command::new(&binary)
                .args(["-i", "-e", "-f"])
                .arg(&config)
                .stdin(Stdio::from(fd(&stream)))
                .stdout(Stdio::from(fd(&stream)))
                .stderr(log)
                .spawn();
            match child {
                Ok(child) => connections.lock().unwrap().push((stream, child)),
                Err(_) => return,
            }
        }
    });
}

pub fn find_program(program: &str) -> Option<PathBuf> {
    let path = std::env::var("PATH").unwrap_or_default() + ":/usr/sbin:/sbin";
    path.split(':').map(|dir| Path::new(dir).join(program)).find(|path| path.is_file())
}

pub fn current_user() -> String {
    let output = Command::new("id").arg("-un").output().unwrap();
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Generates a key pair with ssh-keygen.
pub fn generate_key(dir: &Path, name: &str, kind: &str, passphrase: &str) -> PathBuf {
    let path = dir.join(name);
    run(Command::new("ssh-keygen")
        .args(["-q", "-N", passphrase, "-t", kind, "-C", name, "-f"])
        .arg(&path));
    path
}

/// Adds a key to authorized_keys.
pub fn authorize(dir: &Path, key: &Path) {
    let public = fs::read_to_string(key.with_extension("pub")).unwrap();
    let file = dir.join("authorized_keys");
    let before = fs::read_to_string(&file).unwrap_or_default();
    fs::write(file, before + &public).unwrap();
}

pub fn run(command: &mut Command) -> String {
    let output = command.stdin(Stdio::null()).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {stderr}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}
