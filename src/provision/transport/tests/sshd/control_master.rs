//! Connections that `ssh` holds open (`ControlMaster`). Mesoform uses them if a host refuses a new
//! login, for example because the host requires a second factor.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use mesoform_transport::{Auth, Connection, Exit, TargetOptions, TransportError};

use crate::kit::current_user;
use crate::sshd_or_return;

/// An `ssh` that holds a connection open.
struct Master(Child);

impl Master {
    fn open(config: &Path, host: &str, socket: &Path) -> Self {
        let mut ssh = Command::new("ssh");
        ssh.args(["-o", "BatchMode=yes", "-M", "-N", "-F"]).arg(config).arg(host);
        let mut master = Self(ssh.stdin(Stdio::null()).spawn().unwrap());
        while !socket.exists() {
            assert_eq!(master.0.try_wait().unwrap(), None, "ssh has ended");
            std::thread::yield_now();
        }
        master
    }
}

impl Drop for Master {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

async fn open(config: &Path, host: &str) -> Result<Connection, TransportError> {
    let ssh_arguments = vec!["-F".to_owned(), config.display().to_string()];
    let name = host.to_owned();
    let options = TargetOptions { name, ssh_arguments, ..TargetOptions::default() };
    Connection::open(&options.resolve().await?, &Auth::default()).await
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn control_master_connection_is_used_if_the_login_is_refused() {
    let (sshd, second) = (sshd_or_return!(), sshd_or_return!());
    let (config, socket) = (sshd.path("ssh_config"), sshd.path("socket"));
    std::fs::write(sshd.path("both_known"), sshd.known_hosts() + &second.known_hosts()).unwrap();
    let text = format!(
        "Host box\n Port {}\n IdentityFile {dir}/user\n ControlPath {}\n\
         Host behind\n Port {}\n IdentityFile {}\n ProxyJump box\n\
         Host *\n HostName 127.0.0.1\n User {}\n IdentitiesOnly yes\n ConnectTimeout 60\n\
         \x20UserKnownHostsFile {dir}/both_known\n GlobalKnownHostsFile none\n",
        sshd.port,
        socket.display(),
        second.port,
        second.path("user").display(),
        current_user(),
        dir = sshd.dir.path().display(),
    );
    std::fs::write(&config, text).unwrap();
    let master = Master::open(&config, "box", &socket);
    std::fs::remove_file(sshd.path("authorized_keys")).unwrap();
    for host in ["box", "behind"] {
        let connection = open(&config, host).await.unwrap();
        let output = connection.exec("cat; echo ' on'; exit 3", b"input").await.unwrap();
        assert_eq!((output.text().as_str(), &output.exit), ("input on", &Exit::Code(3)), "{host}");
    }
    drop(master);
    // The socket of the killed `ssh` still exists, and must not be used.
    let error = open(&config, "box").await.unwrap_err();
    assert!(matches!(error, TransportError::Authentication { .. }), "{error}");
}
